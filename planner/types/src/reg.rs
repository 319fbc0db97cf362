//! The reg* types: OIDs that are read and printed as the names of what they point at.

use std::fmt::Write;

use super::number::{parse_oid, trim};
use super::{Type, format_type, ident, name, oid};
use crate::SessionFacts;
use crate::extension::{self, Extension};
use crate::function as functions;
use crate::{SqlError, SqlResult, SqlState};

/// Whether a type is one of the reg* types.
pub fn is_reg(type_oid: u32) -> bool {
    matches!(
        type_oid,
        oid::REGPROC
            | oid::REGPROCEDURE
            | oid::REGOPER
            | oid::REGOPERATOR
            | oid::REGCLASS
            | oid::REGTYPE
            | oid::REGNAMESPACE
            | oid::REGROLE
            | oid::REGCOLLATION
            | oid::REGCONFIG
            | oid::REGDICTIONARY
    )
}

/// Reads the name of an object, its number, or `-` for none.
///
/// # Errors
/// What PostgreSQL raises for a name that is not there: 42P01, 42704, 42883, 3F000.
pub fn parse(type_oid: u32, text: &str, session: &dyn SessionFacts) -> SqlResult<u32> {
    let body = trim(text);
    if body == "-" {
        return Ok(0);
    }
    if !body.is_empty() && body.bytes().all(|byte| byte.is_ascii_digit()) {
        return parse_oid(body, "oid");
    }
    match find(type_oid, body, session)? {
        Some(found) => Ok(found),
        None => Err(missing(type_oid, body)),
    }
}

/// Finds an object by name; `None` if there is none (`to_regclass` and its kin).
pub fn find(type_oid: u32, body: &str, session: &dyn SessionFacts) -> SqlResult<Option<u32>> {
    Ok(match type_oid {
        oid::REGTYPE => find_type(body, session)?,
        oid::REGPROC => {
            let found = built_in_functions(body, session);
            if found.len() > 1 {
                return Err(SqlError::new(
                    SqlState::AMBIGUOUS_FUNCTION,
                    format!("more than one function named \"{body}\""),
                ));
            }
            match found.first() {
                Some(function) => Some(function.oid),
                None => session.routine_oid(body, None)?,
            }
        }
        oid::REGPROCEDURE => procedure(body, session)?,
        oid::REGOPER => {
            let found = functions::operators(ident::without_catalog(body));
            if found.len() > 1 {
                return Err(SqlError::new(
                    SqlState::AMBIGUOUS_FUNCTION,
                    format!("more than one operator named {body}"),
                ));
            }
            found.first().map(|operator| operator.oid)
        }
        oid::REGOPERATOR => operator(body, session)?,
        oid::REGCONFIG => crate::search::configuration(body)?,
        oid::REGDICTIONARY => match ident::take(ident::split_schema(body).1).0 == "unaccent" {
            true => session
                .object_oid(extension::KIND, "unaccent")
                .map(|_| Extension::UNACCENT_DICTIONARY),
            false => return Err(SqlError::unsupported(format_args!("text search dictionary {body}"))),
        },
        oid::REGCOLLATION => match ident::without_catalog(body).trim_matches('"') {
            "default" => Some(100),
            "C" => Some(950),
            "POSIX" => Some(951),
            _ => None,
        },
        _ => session.object_oid(type_oid, body),
    })
}

fn find_type(body: &str, session: &dyn SessionFacts) -> SqlResult<Option<u32>> {
    let built_in = name::parse_type(body)?.map(|ty| ty.oid);
    let is_newer = |ty: u32| crate::special::is_special(super::element_of(ty).unwrap_or(ty));
    if built_in.is_some_and(|ty| !is_newer(ty)) {
        return Ok(built_in);
    }
    let (element, is_array) = name::split_array(body)?;
    let user = session.object_oid(oid::REGTYPE, element);
    // Users could define `inet` or `money` before version 18, and those names keep their meaning.
    if built_in.is_some() && user.is_none_or(|user| session.is_table_or_view(user)) {
        return Ok(built_in);
    }
    let user = if is_array { user.and_then(super::array_of) } else { user };
    // `_name` is the array type over `name`.
    let by_array_name = || {
        let (schema, name) = ident::split_schema(element);
        let schema = schema.map_or_else(String::new, |schema| ident::quote_ident(&schema) + ".");
        let name = ident::quote_ident(ident::take(name).0.strip_prefix('_')?);
        super::array_of(session.object_oid(oid::REGTYPE, &(schema + &name))?)
    };
    Ok(user.or_else(by_array_name).or_else(|| name::lacking_type(body)))
}

/// The built-in functions of a name, which may be quoted or qualified.
fn built_in_functions(text: &str, session: &dyn SessionFacts) -> Vec<&'static functions::Function> {
    let (schema, name) = ident::split_schema(text);
    let (name, "") = ident::take(name) else {
        return Vec::new();
    };
    let (found, is_core) = match schema.as_deref() {
        None | Some("pg_catalog") => (functions::by_name(&name), true),
        Some("information_schema") if name.starts_with("_pg_") => (functions::by_name(&name), true),
        Some(schema) => match functions::by_name(&format!("{schema}.{name}")) {
            [] => (functions::by_name(&name), false),
            found => (found, true),
        },
    };
    let exists = |function: &&functions::Function| match Extension::owning(function.oid) {
        Some(owner) => {
            let prefix = schema
                .as_deref()
                .map_or_else(String::new, |schema| ident::quote_ident(schema) + ".");
            session
                .object_oid(extension::KIND, &(prefix + &ident::quote_ident(owner.facts().name)))
                .is_some()
        }
        None => is_core,
    };
    found.iter().copied().filter(exists).collect()
}

/// `name(type, …)`
fn procedure(body: &str, session: &dyn SessionFacts) -> SqlResult<Option<u32>> {
    let Some((function_name, args)) = body.strip_suffix(')').and_then(|body| body.split_once('(')) else {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "expected a left parenthesis"));
    };
    let args = type_list(args, session)?;
    let mut built_in = built_in_functions(function_name, session).into_iter();
    match built_in.find(|function| function.args == args) {
        Some(function) => Ok(Some(function.oid)),
        None => session.routine_oid(function_name.trim(), Some(&args)),
    }
}

/// `+(type, type)`; NONE stands for the missing operand of a prefix operator.
fn operator(body: &str, session: &dyn SessionFacts) -> SqlResult<Option<u32>> {
    let Some((symbol, args)) = body.strip_suffix(')').and_then(|body| body.split_once('(')) else {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "expected a left parenthesis"));
    };
    let args = type_list(args, session)?;
    let &[left, right] = args.as_slice() else {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "missing argument")
            .hint("Use NONE to denote the missing argument of a unary operator."));
    };
    let found = functions::operators(ident::without_catalog(symbol.trim()));
    Ok(found
        .iter()
        .find(|operator| operator.left == left && operator.right == right)
        .map(|operator| operator.oid))
}

fn type_list(text: &str, session: &dyn SessionFacts) -> SqlResult<Vec<u32>> {
    if text.trim().is_empty() {
        return Ok(Vec::new());
    }
    // A comma inside of parentheses belongs to a modifier.
    let mut depth = 0;
    let is_separator = |c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ',' && depth == 0
    };
    text.split(is_separator)
        .map(|part| {
            let part = part.trim();
            if part.eq_ignore_ascii_case("none") {
                return Ok(0);
            }
            find(oid::REGTYPE, part, session)?.ok_or_else(|| missing(oid::REGTYPE, part))
        })
        .collect()
}

fn missing(type_oid: u32, body: &str) -> SqlError {
    let (code, message) = match type_oid {
        oid::REGCLASS => (SqlState::UNDEFINED_TABLE, format!("relation \"{body}\" does not exist")),
        oid::REGTYPE => (SqlState::UNDEFINED_OBJECT, format!("type \"{body}\" does not exist")),
        oid::REGNAMESPACE => (
            SqlState::INVALID_SCHEMA_NAME,
            format!("schema \"{body}\" does not exist"),
        ),
        oid::REGCONFIG => (
            SqlState::UNDEFINED_OBJECT,
            format!("text search configuration \"{body}\" does not exist"),
        ),
        oid::REGDICTIONARY => (
            SqlState::UNDEFINED_OBJECT,
            format!("text search dictionary \"{body}\" does not exist"),
        ),
        oid::REGROLE => (SqlState::UNDEFINED_OBJECT, format!("role \"{body}\" does not exist")),
        oid::REGCOLLATION => (
            SqlState::UNDEFINED_OBJECT,
            format!("collation \"{body}\" for encoding \"UTF8\" does not exist"),
        ),
        oid::REGOPER | oid::REGOPERATOR => (SqlState::UNDEFINED_FUNCTION, format!("operator does not exist: {body}")),
        _ => (
            SqlState::UNDEFINED_FUNCTION,
            format!("function \"{body}\" does not exist"),
        ),
    };
    SqlError::new(code, message)
}

/// Prints the name of an object, or its number if it is not there.
pub fn write(type_oid: u32, value: u32, session: &dyn SessionFacts, out: &mut String) {
    if value == 0 {
        out.push('-');
        return;
    }
    let found = match type_oid {
        oid::REGTYPE if super::info(value).is_some() => {
            crate::vector::qualified_name(Type::new(value), session).or_else(|| Some(format_type(Type::new(value))))
        }
        oid::REGTYPE if super::user::is_array(value) => super::element_of(value)
            .and_then(|element| session.object_name(oid::REGTYPE, element))
            .map(|name| format!("{name}[]")),
        oid::REGTYPE => session
            .object_name(oid::REGTYPE, value)
            .or_else(|| functions::lacking::type_name(value)),
        oid::REGPROC => functions::by_oid(value)
            .map(|function| match functions::by_name(function.name).len() {
                1 => function.name.to_owned(),
                _ if Extension::owning(function.oid).is_some() => function.name.to_owned(),
                // The name alone would not be read back.
                _ => format!("pg_catalog.{}", function.name),
            })
            .or_else(|| session.object_name(oid::REGPROC, value)),
        oid::REGPROCEDURE if functions::by_oid(value).is_none() => session.object_name(oid::REGPROCEDURE, value),
        oid::REGPROCEDURE => functions::by_oid(value).map(|function| {
            let type_name = |arg: &u32| {
                let mut name = String::new();
                write(oid::REGTYPE, *arg, session, &mut name);
                name
            };
            let args: Vec<String> = function.args.iter().map(type_name).collect();
            format!("{}({})", function.name, args.join(","))
        }),
        oid::REGOPER => functions::operator_by_oid(value).map(|operator| operator.name.to_owned()),
        oid::REGOPERATOR => functions::operator_by_oid(value).map(|operator| {
            let name_of = |arg| {
                if arg == 0 {
                    "NONE".to_owned()
                } else {
                    format_type(Type::new(arg))
                }
            };
            format!(
                "{}({},{})",
                operator.name,
                name_of(operator.left),
                name_of(operator.right)
            )
        }),
        oid::REGCOLLATION => match value {
            100 => Some("\"default\"".to_owned()),
            950 => Some("\"C\"".to_owned()),
            951 => Some("\"POSIX\"".to_owned()),
            _ => None,
        },
        oid::REGCONFIG => crate::search::configuration_name(value).map(str::to_owned),
        oid::REGDICTIONARY => (value == Extension::UNACCENT_DICTIONARY).then(|| "unaccent".to_owned()),
        _ => session.object_name(type_oid, value),
    };
    match found {
        Some(found) => out.push_str(&found),
        None => {
            let _ = write!(out, "{value}");
        }
    }
}
