//! Signatures: functions as `\df`, `pg_get_functiondef` and messages show them.

use std::fmt::Write as _;

use super::expression;
use super::objects::quote_ident;
use crate::Type;
use crate::catalog::{ArgMode, Catalog, Routine, RoutineArg, RoutineBody};
use crate::eval::SessionView;
use crate::functions::{self, Function};
use crate::stored;
use crate::types::{format_type, oid, reg};
use crate::{SqlError, SqlResult, SqlState};

/// A type's name, those of users included.
pub fn type_name(session: &dyn SessionView, ty: Type) -> String {
    let mut name = String::new();
    reg::write(oid::REGTYPE, ty.oid, session, &mut name);
    name
}

/// A function's name, with its schema unless the search path finds it without.
pub fn name(catalog: &Catalog, session: &dyn SessionView, routine: &Routine) -> String {
    let types: Vec<u32> = routine.call_args().map(|arg| arg.ty.oid).collect();
    let mut visible = catalog.routines_named(session, None, &routine.name).into_iter();
    let first = visible.find(|function| function.args == types);
    match catalog.schemas.get(&routine.schema) {
        Some(schema) if first.is_none_or(|first| first.oid != routine.id) => {
            format!("{}.{}", quote_ident(&schema.name), quote_ident(&routine.name))
        }
        _ => quote_ident(&routine.name),
    }
}

/// `f(integer, text)`
pub fn signature(catalog: &Catalog, session: &dyn SessionView, routine: &Routine) -> String {
    let types = routine.inputs().map(|arg| type_name(session, arg.declared()));
    let types: Vec<String> = types.collect();
    format!("{}({})", name(catalog, session, routine), types.join(","))
}

/// A function of an OID, built in or not.
pub enum Described<'a> {
    /// Built in.
    BuiltIn(&'static Function),
    /// A user's.
    Routine(&'a Routine),
}

impl<'a> Described<'a> {
    /// Finds a function.
    pub fn find(catalog: &'a Catalog, id: u32) -> Option<Self> {
        let built_in = functions::by_oid(id).map(Described::BuiltIn);
        built_in.or_else(|| catalog.routines.get(&id).map(|routine| Described::Routine(routine)))
    }

    /// `pg_get_function_arguments`, and without defaults `pg_get_function_identity_arguments`.
    pub fn arguments(&self, catalog: &Catalog, session: &dyn SessionView, with_defaults: bool) -> String {
        match self {
            Described::BuiltIn(function) => built_in_arguments(function),
            Described::Routine(routine) => {
                let args = routine.args.iter().filter(|arg| arg.mode != ArgMode::Table);
                let args = args.map(|arg| {
                    let mode = if routine.traits.is_procedure && arg.mode == ArgMode::In {
                        "IN "
                    } else {
                        ""
                    };
                    format!("{mode}{}", argument(catalog, session, arg, with_defaults))
                });
                args.collect::<Vec<_>>().join(", ")
            }
        }
    }

    /// `pg_get_function_result`
    pub fn result(&self, catalog: &Catalog, session: &dyn SessionView) -> String {
        let (ty, is_set) = match self {
            Described::BuiltIn(function) => (Type::new(function.returns), function.gives_rows()),
            Described::Routine(routine) => {
                let columns = routine.args.iter().filter(|arg| arg.mode == ArgMode::Table);
                let columns: Vec<String> = columns.map(|arg| argument(catalog, session, arg, false)).collect();
                if !columns.is_empty() {
                    return format!("TABLE({})", columns.join(", "));
                }
                (routine.declared_result(), routine.is_set)
            }
        };
        format!("{}{}", if is_set { "SETOF " } else { "" }, type_name(session, ty))
    }

    /// `pg_get_functiondef`
    pub fn definition(&self, catalog: &Catalog, session: &dyn SessionView) -> String {
        let (arguments, result) = (self.arguments(catalog, session, true), self.result(catalog, session));
        let is_procedure = matches!(self, Described::Routine(routine) if routine.traits.is_procedure);
        let (word, returns) = if is_procedure {
            ("PROCEDURE", String::new())
        } else {
            ("FUNCTION", format!(" RETURNS {result}\n"))
        };
        let head = |schema: &str, name: &str, language: &str| {
            format!(
                "CREATE OR REPLACE {word} {}.{}({arguments})\n{returns} LANGUAGE {language}\n",
                quote_ident(schema),
                quote_ident(name)
            )
        };
        match self {
            Described::BuiltIn(function) => {
                let name = function.name;
                format!(
                    "{}AS $function${name}$function$\n",
                    head("pg_catalog", name, "internal")
                )
            }
            Described::Routine(routine) => {
                let schema = catalog
                    .schemas
                    .get(&routine.schema)
                    .map_or("", |schema| schema.name.as_str());
                let mut text = head(schema, &routine.name, routine.language());
                let options = [
                    (routine.volatility == 'i', " IMMUTABLE"),
                    (routine.volatility == 's', " STABLE"),
                    (routine.parallel == 's', " PARALLEL SAFE"),
                    (routine.parallel == 'r', " PARALLEL RESTRICTED"),
                    (routine.strict, " STRICT"),
                    (routine.traits.is_definer, " SECURITY DEFINER"),
                    (routine.traits.is_leakproof, " LEAKPROOF"),
                ];
                let mut options: String = options
                    .iter()
                    .filter(|(is_set, _)| *is_set)
                    .map(|(_, text)| *text)
                    .collect();
                options.extend(
                    routine
                        .traits
                        .cost
                        .filter(|cost| *cost != 100.0)
                        .map(|cost| format!(" COST {cost}")),
                );
                options.extend(
                    routine
                        .traits
                        .rows
                        .filter(|rows| *rows != 1000.0)
                        .map(|rows| format!(" ROWS {rows}")),
                );
                if !options.is_empty() {
                    let _ = writeln!(text, "{options}");
                }
                for (name, value) in &routine.traits.settings {
                    let values = if name == "search_path" {
                        crate::catalog::split_identifiers(value)
                    } else {
                        vec![value.clone()]
                    };
                    let values: Vec<String> = values
                        .iter()
                        .map(|value| format!("'{}'", value.replace('\'', "''")))
                        .collect();
                    let _ = writeln!(
                        text,
                        " SET {} TO {}",
                        quote_ident(name),
                        if values.is_empty() {
                            "''".into()
                        } else {
                            values.join(", ")
                        }
                    );
                }
                let _ = match sql_body(catalog, session, routine) {
                    Some(body) => writeln!(text, "{body}"),
                    None => {
                        let (mut tag, body) = (format!("${}", word.to_lowercase()), routine.source());
                        while body.contains(&tag) {
                            tag.push('x');
                        }
                        writeln!(text, "AS {tag}${body}{tag}$")
                    }
                };
                text
            }
        }
    }
}

/// `RETURN …` or `BEGIN ATOMIC … END`, of a function that was written so.
pub fn sql_body(catalog: &Catalog, session: &dyn SessionView, routine: &Routine) -> Option<String> {
    let sql = |text: &str| stored::text_sql(catalog, session, text);
    match &routine.body {
        RoutineBody::Return(expression) => Some(format!("RETURN {}", sql(expression))),
        RoutineBody::Atomic(statements) => {
            let lines: Vec<String> = statements.iter().map(|text| format!(" {};\n", sql(text))).collect();
            Some(format!("BEGIN ATOMIC\n{}END", lines.concat()))
        }
        RoutineBody::Statements(_) | RoutineBody::Aggregate(_) => None,
    }
}

/// `OUT total numeric`, `VARIADIC parts text[]`, `rate numeric DEFAULT 0.5`
fn argument(catalog: &Catalog, session: &dyn SessionView, arg: &RoutineArg, with_default: bool) -> String {
    let mut text = String::from(match arg.mode {
        ArgMode::In | ArgMode::Table => "",
        ArgMode::Out => "OUT ",
        ArgMode::InOut => "INOUT ",
        ArgMode::Variadic => "VARIADIC ",
    });
    if let Some(name) = &arg.name {
        let _ = write!(text, "{} ", quote_ident(name));
    }
    text.push_str(&type_name(session, arg.declared()));
    if let Some(default) = arg.default.as_ref().filter(|_| with_default) {
        let default = expression::default(catalog, session, default, arg.ty, false);
        let _ = write!(text, " DEFAULT {default}");
    }
    text
}

fn built_in_arguments(function: &Function) -> String {
    let last = function.args.len().saturating_sub(1);
    let one = |(position, ty): (usize, &u32)| {
        let name = format_type(Type::new(*ty));
        if function.variadic && position == last {
            format!("VARIADIC {name}")
        } else {
            name
        }
    };
    function.args.iter().enumerate().map(one).collect::<Vec<_>>().join(", ")
}

/// A function that a user defined, by its name and what it is called with.
///
/// # Errors
/// 42725 if no arguments are given and several functions have the name.
pub fn routine_oid(name: &str, args: Option<&[u32]>, session: &dyn SessionView) -> SqlResult<Option<u32>> {
    let Some(catalog) = session.catalog().filter(|catalog| !catalog.routines.is_empty()) else {
        return Ok(None);
    };
    let parts = crate::catalog::split_name(name);
    let (schema, function) = match parts.as_slice() {
        [function] => (None, function),
        [schema, function] => (Some(schema.as_str()), function),
        _ => return Ok(None),
    };
    let mut found = catalog.routines_named(session, schema, function);
    let declared = |function: &Function| {
        catalog.routines[&function.oid]
            .inputs()
            .map(|arg| arg.declared().oid)
            .collect::<Vec<_>>()
    };
    found.retain(|function| args.is_none_or(|args| function.args == args || declared(function) == args));
    if found.len() > 1 && args.is_none() {
        return Err(SqlError::new(
            SqlState::AMBIGUOUS_FUNCTION,
            format!("more than one function named \"{name}\""),
        ));
    }
    Ok(found.first().map(|function| function.oid))
}
