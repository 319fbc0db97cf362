//! Stored expressions and queries: SQL text kept in the registry (defaults, checks, index keys, views), bound when needed.
//!
//! The text is resolved when it is stored (see `bind::resolve`), so every session binds it alike.

mod resolved;
mod sites;

pub(crate) use resolved::name_type;
pub use resolved::{References, calls, names_relation, routine_of, text_sql, tree_sql, value_text, with_routine_names};
pub use sites::{Rewrite, rewrite_relation, rewrite_routine, rewrite_type};

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use sqlparser::ast::{self, ObjectName, Visit, VisitMut, Visitor, VisitorMut};

use crate::bind::{Binder, OverRelation, Purpose, written};
use crate::bound::visit::{for_each_input, for_each_own_expr};
use crate::bound::{Expr, ExprKind, Rel};
use crate::catalog::{Catalog, Column, Relation};
use crate::depth::Depth;
use crate::eval::SessionView;
use crate::parse::marker::{Marker, quoted_ident};
use crate::{SqlError, SqlResult, SqlState, Type, parse, types};

/// Binds an expression over a table's row, converted to `target` if there is one.
///
/// # Errors
/// What binding reports.
pub fn expression_over(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Relation,
    text: &str,
    purpose: Purpose,
    target: Option<Type>,
) -> SqlResult<OverRelation> {
    Depth::of_definition(text).run(|| {
        Binder::new(catalog, session, &[]).bind_expression_over(&Arc::new(table.clone()), text, purpose, target)
    })
}

/// Binds a column's default.
///
/// # Errors
/// What binding reports; 42804 if the value cannot be assigned to the column.
pub fn default(catalog: &Catalog, session: &dyn SessionView, text: &str, column: &Column) -> SqlResult<Expr> {
    let nothing = Relation::system_placeholder();
    let bound =
        expression_over(catalog, session, &nothing, text, Purpose::Default, Some(column.ty)).map_err(|error| {
            if error.code() == SqlState::DATATYPE_MISMATCH {
                error
                    .with_message(|message| message.replacen("column is", &format!("column \"{}\" is", column.name), 1))
            } else {
                error
            }
        })?;
    Ok(bound.expr)
}

/// The type a column definition names.
///
/// # Errors
/// 42704 for an unknown type, 0A000 for one that columns cannot have.
pub fn column_type(catalog: &Catalog, session: &dyn SessionView, data_type: &ast::DataType) -> SqlResult<Type> {
    Binder::new(catalog, session, &[]).type_of(data_type)
}

/// Accepts the collations that order by bytes.
///
/// # Errors
/// 42704 for an unknown collation.
pub fn check_collation(collation: &ast::ObjectName) -> SqlResult<()> {
    let name = collation
        .0
        .last()
        .and_then(|part| part.as_ident())
        .map(|ident| ident.value.clone())
        .unwrap_or_default();
    match name.as_str() {
        "C" | "POSIX" | "default" | "ucs_basic" => Ok(()),
        _ => Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("collation \"{name}\" for encoding \"UTF8\" does not exist"),
        )),
    }
}

/// The relations a stored query names. Its names are qualified, so binding finds the ones it was made with.
///
/// # Errors
/// What parsing reports.
pub fn relations_of(catalog: &Catalog, session: &dyn SessionView, text: &str) -> SqlResult<HashSet<u32>> {
    Depth::of_definition(text).run(|| {
        struct Names<'a> {
            catalog: &'a Catalog,
            session: &'a dyn SessionView,
            found: HashSet<u32>,
        }
        impl Visitor for Names<'_> {
            type Break = ();
            fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<()> {
                let parts: Vec<String> = name
                    .0
                    .iter()
                    .filter_map(|part| part.as_ident())
                    .map(crate::parse::fold)
                    .collect();
                let (schema, name) = match parts.as_slice() {
                    [.., schema, name] => (Some(schema.as_str()), name.as_str()),
                    [name] => (None, name.as_str()),
                    [] => return ControlFlow::Continue(()),
                };
                self.found.extend(
                    self.catalog
                        .relation(self.session, schema, name)
                        .map(|relation| relation.id),
                );
                ControlFlow::Continue(())
            }
        }
        let mut names = Names {
            catalog,
            session,
            found: HashSet::new(),
        };
        for statement in parse::parse(text)? {
            let _ = statement.ast.tree().map(|tree| tree.visit(&mut names));
        }
        Ok(names.found)
    })
}

/// Whether a stored query reads a column of a table.
///
/// # Errors
/// What binding reports.
pub fn uses_column(
    catalog: &Catalog,
    session: &dyn SessionView,
    text: &str,
    table: u32,
    column: u16,
) -> SqlResult<bool> {
    Depth::of_definition(text).run(|| {
        if !relations_of(catalog, session, text)?.contains(&table) {
            return Ok(false);
        }
        for statement in parse::parse(text)? {
            let bound = Binder::new(catalog, session, &[])
                .inspecting()
                .bind_statement(&statement)?;
            if scans_column(&bound.query.rel, table, column) {
                return Ok(true);
            }
        }
        Ok(false)
    })
}

fn scans_column(rel: &Rel, table: u32, column: u16) -> bool {
    if let Rel::Scan(scan) = rel
        && scan.table.id == table
        && scan.columns.iter().any(|(_, position)| *position == column)
    {
        return true;
    }
    let mut found = false;
    for_each_input(rel, &mut |input| found |= scans_column(input, table, column));
    for_each_own_expr(rel, &mut |expr| {
        crate::bound::visit::for_each_expr(expr, &mut |part| {
            if let ExprKind::Subquery(subquery) = &part.kind {
                found |= scans_column(&subquery.rel, table, column);
            }
        });
    });
    found
}

/// What a name in a text is of.
#[derive(Clone, Copy)]
enum Named {
    Type,
    Function,
}

/// Shows the names of types and functions to something that may change them.
struct EachName<F>(F);

impl<F: FnMut(Named, &mut ObjectName)> EachName<F> {
    fn ty(&mut self, ty: &mut ast::DataType) {
        match ty {
            ast::DataType::Array(ast::ArrayElemTypeDef::SquareBracket(element, _)) => self.ty(element),
            ast::DataType::Custom(name, _) => (self.0)(Named::Type, name),
            _ => {}
        }
    }
}

impl<F: FnMut(Named, &mut ObjectName)> VisitorMut for EachName<F> {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
        match expr {
            ast::Expr::Cast { data_type, .. } => self.ty(data_type),
            ast::Expr::TypedString(string) => self.ty(&mut string.data_type),
            ast::Expr::Function(function) if Marker::of_name(&function.name).is_none() => {
                (self.0)(Named::Function, &mut function.name);
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut ast::TableFactor) -> ControlFlow<()> {
        if let ast::TableFactor::Table {
            name, args: Some(_), ..
        }
        | ast::TableFactor::Function { name, .. } = factor
        {
            (self.0)(Named::Function, name);
        }
        if let ast::TableFactor::Table { alias: Some(alias), .. }
        | ast::TableFactor::Function { alias: Some(alias), .. } = factor
        {
            let types = alias.columns.iter_mut().filter_map(|column| column.data_type.as_mut());
            types.for_each(|ty| self.ty(ty));
        }
        ControlFlow::Continue(())
    }
}

/// Says where the types are that a text names, other than the built-in ones that are always found first.
pub(crate) fn qualify(catalog: &Catalog, session: &dyn SessionView, node: &mut impl VisitMut) {
    let home_of = |name: &str| {
        let relation = |name: &str| Some(catalog.relation(session, None, name)?.schema);
        let user = || Some(catalog.user_type(session, None, name)?.schema);
        let home = relation(name)
            .or_else(user)
            .or_else(|| relation(name.strip_prefix('_')?))
            .or_else(|| Some(catalog.extension_type(session, None, name)?.0.id));
        let home = match types::lookup_name(name) {
            Some(_) if catalog.hides_built_in_type(session, name) => home,
            // A type that a user makes later must not change what the text means.
            Some(found) => types::special::is_special(found).then_some(crate::catalog::PG_CATALOG),
            None => home,
        };
        catalog.schemas.get(&home?)
    };
    let mut names = EachName(|named: Named, name: &mut ObjectName| {
        if let (Named::Type, [ast::ObjectNamePart::Identifier(ident)]) = (named, name.0.as_slice())
            && let Some(home) = home_of(&crate::parse::fold(ident))
        {
            name.0.insert(0, ast::ObjectNamePart::Identifier(written(&home.name)));
        }
    });
    let _ = VisitMut::visit(node, &mut names);
}

/// A statement of BEGIN ATOMIC, with the schemas of the tables, types and users' functions that it names.
pub fn qualified_statement(catalog: &Catalog, session: &dyn SessionView, statement: &ast::Statement) -> String {
    struct WithNames(HashSet<String>);
    impl Visitor for WithNames {
        type Break = ();
        fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
            self.0.extend(
                query
                    .with
                    .iter()
                    .flat_map(|with| &with.cte_tables)
                    .map(|cte| cte.alias.name.value.clone()),
            );
            ControlFlow::Continue(())
        }
    }
    let (mut statement, mut local) = (statement.clone(), WithNames(HashSet::new()));
    let _ = Visit::visit(&statement, &mut local);
    let add_schema = |name: &mut ObjectName, home_of: &dyn Fn(&str) -> Option<u32>| {
        if let [ast::ObjectNamePart::Identifier(ident)] = name.0.as_slice()
            && let Some(home) = home_of(&ident.value).and_then(|id| catalog.schemas.get(&id))
        {
            name.0.insert(0, ast::ObjectNamePart::Identifier(written(&home.name)));
        }
    };
    let of_function = |name: &str| {
        let found = catalog.routines_named(session, None, name);
        let mut homes = found.iter().map(|function| catalog.routines[&function.oid].schema);
        homes.next().filter(|first| {
            homes.all(|home| home == *first)
                && crate::functions::by_name(name)
                    .iter()
                    .all(|known| types::extension::Extension::owning(known.oid).is_some())
        })
    };
    let _ = VisitMut::visit(
        &mut statement,
        &mut EachName(|named: Named, name: &mut ObjectName| {
            if let Named::Function = named {
                add_schema(name, &of_function);
            }
        }),
    );
    let _ = ast::visit_relations_mut(&mut statement, |name| {
        add_schema(name, &|name| {
            Some(
                catalog
                    .relation(session, None, name)
                    .filter(|_| !local.0.contains(name))?
                    .schema,
            )
        });
        ControlFlow::<()>::Continue(())
    });
    qualify(catalog, session, &mut statement);
    parse::print(&statement)
}

/// Takes a table's name from its columns in an expression over its row: the table may get another name, and its children have
/// others.
pub fn shorten(expr: &mut ast::Expr, table: &str) {
    struct Shorten<'a>(&'a str);
    impl VisitorMut for Shorten<'_> {
        type Break = ();
        fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
            if let ast::Expr::CompoundIdentifier(parts) = expr
                && let [.., table, column] = parts.as_slice()
                && crate::parse::fold(table) == self.0
            {
                *expr = ast::Expr::Identifier(column.clone());
            }
            ControlFlow::Continue(())
        }
    }
    let _ = VisitMut::visit(expr, &mut Shorten(table));
}

/// A stored text, which is an expression or a query, with what a visitor makes of it.
fn changed_by(text: &str, visitor: &mut impl VisitorMut<Break = ()>) -> SqlResult<String> {
    // An expression is no statement.
    if let Ok(mut expr) = parse::parse_expression(text) {
        let _ = VisitMut::visit(&mut expr, visitor);
        return Ok(parse::print(&expr));
    }
    let parsed = parse::parse(text)?;
    let Some(mut ast) = parsed.last().and_then(|statement| statement.ast.tree()).cloned() else {
        return Ok(text.to_owned());
    };
    let _ = VisitMut::visit(&mut ast, visitor);
    Ok(parse::print(&ast))
}

/// A stored expression with a column renamed.
///
/// # Errors
/// What parsing reports.
pub fn rename_column(text: &str, old: &str, new: &str) -> SqlResult<String> {
    Depth::of_definition(text).run(|| {
        struct Rename<'a>(&'a str, &'a str);
        impl VisitorMut for Rename<'_> {
            type Break = ();
            fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
                let ident = match expr {
                    ast::Expr::Identifier(ident) => Some(ident),
                    ast::Expr::CompoundIdentifier(parts) => parts.last_mut(),
                    _ => None,
                };
                if let Some(ident) = ident
                    && crate::parse::fold(ident) == self.0
                {
                    *ident = quoted_ident(self.1);
                }
                ControlFlow::Continue(())
            }
        }
        let mut expr = parse::parse_expression(text)?;
        let _ = VisitMut::visit(&mut expr, &mut Rename(old, new));
        Ok(parse::print(&expr))
    })
}

/// A stored query or expression with a schema renamed, where it names relations, types and functions.
///
/// # Errors
/// What parsing reports.
pub fn rename_schema(text: &str, old: &str, new: &str) -> SqlResult<String> {
    Depth::of_definition(text).run(|| {
        let replace = |part: Option<&mut ast::ObjectNamePart>| {
            if let Some(ast::ObjectNamePart::Identifier(ident)) = part
                && crate::parse::fold(ident) == old
            {
                *ident = quoted_ident(new);
            }
        };
        struct Relations<F>(F);
        impl<F: FnMut(Option<&mut ast::ObjectNamePart>)> VisitorMut for Relations<F> {
            type Break = ();
            fn pre_visit_relation(&mut self, name: &mut ObjectName) -> ControlFlow<()> {
                (self.0)(name.0.iter_mut().rev().nth(1));
                ControlFlow::Continue(())
            }
            fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
                // schema.table.column
                if let ast::Expr::CompoundIdentifier(parts) = expr
                    && let [schema, _, _] = parts.as_mut_slice()
                {
                    let mut part = ast::ObjectNamePart::Identifier(schema.clone());
                    (self.0)(Some(&mut part));
                    if let ast::ObjectNamePart::Identifier(renamed) = part {
                        *schema = renamed;
                    }
                }
                ControlFlow::Continue(())
            }
        }
        let renamed = changed_by(text, &mut Relations(replace))?;
        let mut names = EachName(|_: Named, name: &mut ObjectName| replace(name.0.iter_mut().rev().nth(1)));
        changed_by(&renamed, &mut names)
    })
}

/// A stored query or expression with a type renamed, which is given with its schema; `None` if it does not name it.
///
/// # Errors
/// What parsing reports.
pub fn rename_type(text: &str, old: (&str, &str), new: (&str, &str)) -> SqlResult<Option<String>> {
    Depth::of_definition(text).run(|| {
        if !text.contains(old.1) {
            return Ok(None);
        }
        let mut is_found = false;
        let mut names = EachName(|named: Named, name: &mut ObjectName| {
            let parts: Vec<String> = name
                .0
                .iter()
                .filter_map(|part| part.as_ident())
                .map(crate::parse::fold)
                .collect();
            let is_it = match (named, parts.as_slice()) {
                // Without a schema it may be a built-in one.
                (Named::Type, [name]) => name == old.1 && types::lookup_name(name).is_none(),
                (Named::Type, [schema, name]) => (schema.as_str(), name.as_str()) == old,
                _ => false,
            };
            if let Some(last) = name.0.last_mut().filter(|_| is_it) {
                *last = ast::ObjectNamePart::Identifier(quoted_ident(new.1));
                is_found = true;
            }
            if is_it && new.0 != old.0 {
                *name = vec![quoted_ident(new.0), quoted_ident(new.1)].into();
            }
        });
        let renamed = changed_by(text, &mut names)?;
        Ok(is_found.then_some(renamed))
    })
}

/// Whether a text has a schema's name before a dot.
///
/// # Errors
/// What reading its tokens reports.
pub fn names_schema(text: &str, schema: &str) -> SqlResult<bool> {
    Depth::of_definition(text).run(|| parse::qualifies(text, schema))
}
