//! Reading resolved text (see `bind::resolve`): the objects that it names by OID, and its form for clients.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::ControlFlow;
use std::sync::Arc;

use sqlparser::ast::{self, VisitMut, VisitorMut};
use storage::Datum;

use super::{EachName, Named, changed_by};
use crate::bind::written;
use crate::catalog::Catalog;
use crate::depth::Depth;
use crate::eval::SessionView;
use crate::eval::session::{FixedSession, SessionFacts};
use crate::parse::marker::{Marker, to_sql};
use crate::types::{self, Style, oid};
use crate::{SqlResult, Type, parse};

/// A value as text that every session reads back as that value.
///
/// # Errors
/// What the type's output reports.
pub fn value_text(ty: Type, value: &Datum, session: &dyn SessionView) -> SqlResult<String> {
    let ty = match types::element_of(ty.oid) {
        Some(element) if types::reg::is_reg(element) => Type::new(oid::OID_ARRAY),
        None if types::reg::is_reg(ty.oid) => Type::OID,
        _ => ty,
    };
    let mut text = String::new();
    types::output(ty, value, &DefaultFormats(session), &mut text)?;
    Ok(text)
}

/// A session's types, with the default formats and without the names of objects.
struct DefaultFormats<'a>(&'a dyn SessionView);

impl SessionFacts for DefaultFormats<'_> {
    fn setting(&self, name: &str) -> Option<String> {
        FixedSession::default().setting(name)
    }

    fn style(&self) -> Arc<Style> {
        Arc::default()
    }

    fn current_database(&self) -> String {
        self.0.current_database()
    }

    fn current_user(&self) -> String {
        self.0.current_user()
    }

    fn composite_columns(&self, row_type: u32) -> Option<Arc<[(String, Type)]>> {
        self.0.composite_columns(row_type)
    }

    fn enum_labels(&self, type_oid: u32) -> SqlResult<Vec<(u32, String)>> {
        self.0.enum_labels(type_oid)
    }
}

/// The reg* type, or array of one, that a cast names.
pub(crate) fn name_type(data_type: &ast::DataType) -> Option<Type> {
    let ty = types::parse_type(&data_type.to_string().to_ascii_lowercase()).ok()??;
    types::reg::is_reg(types::element_of(ty.oid).unwrap_or(ty.oid)).then_some(ty)
}

/// The text and type of `'16400'::regclass`.
fn name_literal(expr: &mut ast::Expr) -> Option<(&mut String, Type)> {
    let ast::Expr::Cast { expr, data_type, .. } = expr else {
        return None;
    };
    match &mut **expr {
        ast::Expr::Value(ast::ValueWithSpan {
            value: ast::Value::SingleQuotedString(text),
            ..
        }) => Some((text, name_type(data_type)?)),
        _ => None,
    }
}

/// The user's function that a resolved call names.
pub fn routine_of(name: &ast::ObjectName) -> Option<u32> {
    match Marker::of(name.0.first()?.as_ident()?) {
        Some(Marker::Routine(id)) => Some(id),
        _ => None,
    }
}

/// The objects that a stored text names, other than in FROM.
#[derive(Default)]
pub struct References {
    /// Functions of users.
    pub routines: BTreeSet<u32>,
    /// The names of built-in functions.
    pub built_in: BTreeSet<String>,
    /// Relations in regclass literals.
    pub relations: BTreeSet<u32>,
    /// Schema and name of the types of users.
    pub types: BTreeSet<(String, String)>,
}

impl References {
    /// Those of an expression or a query.
    ///
    /// # Errors
    /// What parsing reports.
    pub fn of(text: &str) -> SqlResult<References> {
        Depth::of_definition(text).run(|| {
            struct Literals<'a>(&'a mut BTreeSet<u32>);
            impl VisitorMut for Literals<'_> {
                type Break = ();
                fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
                    if let Some((text, Type::REGCLASS)) = name_literal(expr) {
                        self.0.extend(text.parse::<u32>());
                    }
                    ControlFlow::Continue(())
                }
            }
            let mut found = References::default();
            changed_by(text, &mut Literals(&mut found.relations))?;
            let mut names = EachName(
                |named: Named, name: &mut ast::ObjectName| match (named, name.0.as_slice()) {
                    (Named::Function, [.., ast::ObjectNamePart::Identifier(last)]) if routine_of(name).is_none() => {
                        found.built_in.insert(crate::parse::fold(last));
                    }
                    (Named::Function, _) => found.routines.extend(routine_of(name)),
                    (
                        Named::Type,
                        [
                            ast::ObjectNamePart::Identifier(schema),
                            ast::ObjectNamePart::Identifier(name),
                        ],
                    ) => {
                        found.types.insert((schema.value.clone(), name.value.clone()));
                    }
                    (Named::Type, _) => {}
                },
            );
            changed_by(text, &mut names)?;
            Ok(found)
        })
    }
}

/// Whether a stored text calls a user's function.
///
/// # Errors
/// What parsing reports.
pub fn calls(text: &str, routine: u32) -> SqlResult<bool> {
    Ok(text.contains(&routine.to_string()) && References::of(text)?.routines.contains(&routine))
}

/// Whether a stored text has a relation in a regclass literal.
///
/// # Errors
/// What parsing reports.
pub fn names_relation(text: &str, relation: u32) -> SqlResult<bool> {
    Ok(text.contains(&relation.to_string()) && References::of(text)?.relations.contains(&relation))
}

/// The schema and name that a user's function has now.
fn qualified_routine(catalog: &Catalog, name: &ast::ObjectName) -> Option<[ast::Ident; 2]> {
    let routine = catalog.routines.get(&routine_of(name)?)?;
    let schema = catalog.schemas.get(&routine.schema)?;
    Some([written(&schema.name), written(&routine.name)])
}

/// A stored expression with users' functions called by name again, to be resolved for arguments of other types.
///
/// # Errors
/// What parsing reports.
pub fn with_routine_names(catalog: &Catalog, text: &str) -> SqlResult<String> {
    Depth::of_definition(text).run(|| {
        let mut names = EachName(|_: Named, name: &mut ast::ObjectName| {
            if let Some(parts) = qualified_routine(catalog, name) {
                *name = ast::ObjectName::from(parts.to_vec());
            }
        });
        changed_by(text, &mut names)
    })
}

/// Puts names in the place of OIDs, without a schema where the session finds them so.
struct ForClient<'a> {
    catalog: &'a Catalog,
    session: &'a dyn SessionView,
}

impl ForClient<'_> {
    fn function(&self, name: &mut ast::ObjectName) {
        let parts = match (qualified_routine(self.catalog, name), name.0.as_slice()) {
            (Some(parts), _) => parts,
            (
                None,
                [
                    ast::ObjectNamePart::Identifier(schema),
                    ast::ObjectNamePart::Identifier(last),
                ],
            ) if schema.value == "pg_catalog" => [schema.clone(), written(&last.value)],
            _ => return,
        };
        let [schema, last] = parts;
        let visible = self.catalog.routines_named(self.session, None, &last.value);
        let is_found = match routine_of(name) {
            Some(id) => matches!(visible.as_slice(), [only] if only.oid == id) && !is_built_in(&last.value),
            None => visible.is_empty(),
        };
        *name = ast::ObjectName::from(if is_found { vec![last] } else { vec![schema, last] });
    }
}

fn is_built_in(name: &str) -> bool {
    !crate::functions::by_name(name).is_empty()
}

impl VisitorMut for ForClient<'_> {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
        if let ast::Expr::Function(function) = expr {
            self.function(&mut function.name);
        } else if let Some((text, ty)) = name_literal(expr)
            && let Ok(value) = types::input(ty, text, self.session)
        {
            let mut name = String::new();
            if types::output(ty, &value, self.session, &mut name).is_ok() {
                *text = name;
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut ast::TableFactor) -> ControlFlow<()> {
        if let ast::TableFactor::Table {
            name, args: Some(_), ..
        }
        | ast::TableFactor::Function { name, .. } = factor
        {
            self.function(name);
        }
        ControlFlow::Continue(())
    }
}

/// A part of a stored tree as SQL that clients can send.
pub fn tree_sql<T: Clone + Display + VisitMut>(catalog: &Catalog, session: &dyn SessionView, tree: &T) -> String {
    let mut tree = tree.clone();
    let _ = tree.visit(&mut ForClient { catalog, session });
    to_sql(&parse::print(&tree))
}

/// A stored expression or query as SQL that clients can send, without binding it.
pub fn text_sql(catalog: &Catalog, session: &dyn SessionView, text: &str) -> String {
    Depth::of_definition(text).run(|| {
        let shown = changed_by(text, &mut ForClient { catalog, session });
        to_sql(&shown.as_deref().unwrap_or(text))
    })
}
