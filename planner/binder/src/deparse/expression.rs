//! Stored expressions as PostgreSQL shows them: bound again, and written out with their casts.
//!
//! `balance >= 0` over a numeric column is `(balance >= (0)::numeric)`, and `balance >= 0::numeric` for readers.

use std::sync::Arc;

use sqlparser::ast as sql;

use super::forms;
use crate::bind::{Binder, OverRelation, Purpose};
use crate::catalog::{Catalog, Relation};
use crate::deparse::bound::Deparser;
use crate::deparse::names::Names;
use crate::depth::Depth;
use crate::eval::SessionView;
use crate::{Type, parse, stored};

/// An expression over a table's row. What does not bind any more is shown as it is stored.
pub fn over(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Relation,
    text: &str,
    purpose: Purpose,
    is_pretty: bool,
) -> String {
    Depth::of_definition(text).run(|| match bound_to_show(catalog, session, table, text, purpose, None) {
        Some(bound) => written(session, table, &bound, is_pretty),
        None => stored::text_sql(catalog, session, text),
    })
}

/// What a text is bound to, unless it does not bind or would be printed with another meaning.
fn bound_to_show(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Relation,
    text: &str,
    purpose: Purpose,
    target: Option<Type>,
) -> Option<OverRelation> {
    // Positions tell the constants that were written from those that binding adds.
    let (table, tree) = (Arc::new(table.clone()), parse::parse_expression(text).ok()?);
    let bound = Binder::new(catalog, session, &[]).bind_ast_over(&table, &tree, &text.into(), 0, purpose, target);
    bound.ok().filter(|bound| !forms::loses_meaning(&bound.expr))
}

/// A bound expression over a table's row.
fn written(session: &dyn SessionView, table: &Relation, bound: &OverRelation, is_pretty: bool) -> String {
    let named = bound
        .columns
        .iter()
        .map(|(position, id)| (*id, &table.columns[*position as usize]))
        .map(|(id, column)| (id, column.name.clone(), column.ty));
    let names = Names::of_row(named);
    let mut deparser = Deparser::new(&names, session);
    deparser.pretty = is_pretty;
    deparser.text(&bound.expr)
}

/// WHEN of a trigger on a table.
pub fn trigger_condition(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Arc<Relation>,
    text: &str,
    is_pretty: bool,
) -> String {
    Depth::of_definition(text).run(|| {
        let bind =
            |tree| Binder::new(catalog, session, &[]).bind_trigger_condition(table, &tree, Some((&text.into(), 0)));
        let bound = parse::parse_expression(text).and_then(bind).ok().filter(|bound| {
            let mut has_row = false;
            crate::bound::visit::for_each_expr(&bound.expr, &mut |part| has_row |= part.ty.oid == table.id);
            !has_row && !forms::loses_meaning(&bound.expr)
        });
        let Some(bound) = bound else {
            let written = stored::text_sql(catalog, session, text);
            return if is_pretty { written } else { format!("({written})") };
        };
        let names = Names::default();
        for (row, columns) in [("old", &bound.old), ("new", &bound.new)] {
            for (at, id) in columns {
                names.set_late(
                    *id,
                    format!(
                        "{row}.{}",
                        crate::types::quote_ident(&table.columns[usize::from(*at)].name)
                    ),
                );
            }
        }
        let mut deparser = Deparser::new(&names, session);
        deparser.pretty = is_pretty;
        deparser.text(&bound.expr)
    })
}

/// The condition in the stored query of a policy.
pub fn policy(catalog: &Catalog, session: &dyn SessionView, table: &Relation, query: &str) -> String {
    Depth::of_definition(query).run(|| {
        let Ok((condition, _)) = crate::bind::policy_condition(query) else {
            return query.to_owned();
        };
        match bound_to_show(catalog, session, table, &parse::print(&condition), Purpose::Check, None) {
            Some(bound) => written(session, table, &bound, false),
            None => format!("({})", stored::tree_sql(catalog, session, &condition)),
        }
    })
}

/// A condition of a domain over this type.
pub fn over_value(catalog: &Catalog, session: &dyn SessionView, base: Type, text: &str, is_pretty: bool) -> String {
    Depth::of_definition(text).run(|| {
        let row = crate::domain::value_row(base);
        let Some(bound) = bound_to_show(catalog, session, &row, text, Purpose::Check, None) else {
            return stored::text_sql(catalog, session, text);
        };
        let names = Names::default();
        for (_, id) in &bound.columns {
            names.set_late(*id, "VALUE".into());
        }
        let mut deparser = Deparser::new(&names, session);
        deparser.pretty = is_pretty;
        deparser.text(&bound.expr)
    })
}

/// A column's default; a bare string has the column's type.
pub fn default(catalog: &Catalog, session: &dyn SessionView, text: &str, column: Type, is_pretty: bool) -> String {
    Depth::of_definition(text).run(|| {
        let nothing = Relation::system_placeholder();
        let find = |target| bound_to_show(catalog, session, &nothing, text, Purpose::Default, target);
        let is_untyped = parse::parse_expression(text).is_ok_and(|tree| is_untyped_constant(&tree));
        let bound = find(is_untyped.then(|| Type::new(column.oid)));
        let Some(bound) = bound else {
            return stored::text_sql(catalog, session, text);
        };
        let names = Names::of_row([]);
        let mut deparser = Deparser::new(&names, session);
        deparser.pretty = is_pretty;
        deparser.text(&bound.expr)
    })
}

/// Whether an expression is a string or NULL without a cast, in any number of parentheses.
fn is_untyped_constant(tree: &sql::Expr) -> bool {
    match tree {
        sql::Expr::Nested(inner) => is_untyped_constant(inner),
        sql::Expr::Value(constant) => matches!(
            constant.value,
            sql::Value::SingleQuotedString(_) | sql::Value::DollarQuotedString(_) | sql::Value::Null
        ),
        _ => false,
    }
}
