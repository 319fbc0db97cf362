//! A place inside a document that a foreign key is declared on, and the values that a document has there.

use std::fmt::Write;

use serde::{Deserialize, Serialize};
use sqlparser::ast::{self as sql, BinaryOperator as Operator};
use storage::{JsonRef, Jsonb, Path, Step};

use crate::deparse::objects::quote_ident;
use crate::types::session::FixedSession;
use crate::types::{self, oid};
use crate::{SqlResult, Type, derive, functions};

/// The way from a jsonb column to the values of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPath {
    /// From the document down.
    pub steps: Vec<KeyStep>,
    /// Whether it is an SQL/JSON path, in lax mode, with any number of values. A chain of `->` has one.
    pub is_query: bool,
    /// The type that the text of a value is cast to.
    pub cast: Option<Type>,
}

/// One step of a [`KeyPath`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyStep {
    /// A member of an object.
    Member(String),
    /// `[*]`
    Each,
}

/// A value of a key, and the steps that lead to it.
pub type Located<'a> = (Vec<Step>, JsonRef<'a>);

impl KeyPath {
    /// The column and the path that an expression names, if it does nothing else. `type_of` resolves the type of a cast.
    ///
    /// # Errors
    /// What `type_of` reports, and 42601 for a malformed SQL/JSON path.
    pub fn of(
        expr: &sql::Expr,
        type_of: &dyn Fn(&sql::DataType) -> SqlResult<Type>,
    ) -> SqlResult<Option<(String, KeyPath)>> {
        let (operand, cast) = match bare(expr) {
            sql::Expr::Cast { expr, data_type, .. } => (bare(expr), Some(type_of(data_type)?)),
            other => (other, None),
        };
        let is_text = matches!(
            operand,
            sql::Expr::BinaryOp {
                op: Operator::LongArrow | Operator::HashLongArrow,
                ..
            }
        );
        // A jsonb string that is cast to text keeps its quotes.
        if cast.is_some_and(|ty| types::category(ty.oid) == b'S' && !is_text) {
            return Ok(None);
        }
        let Some((column, mut path)) = place(operand, true)? else {
            return Ok(None);
        };
        path.cast = cast.filter(|ty| *ty != Type::TEXT);
        let is_position = |step: &KeyStep| matches!(step, KeyStep::Member(name) if derive::is_position(name));
        Ok((!path.steps.iter().any(is_position)).then_some((column, path)))
    }

    /// The type of its values.
    pub fn ty(&self) -> Type {
        self.cast.unwrap_or(Type::TEXT)
    }

    /// The names of its members.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter_map(|step| match step {
            KeyStep::Member(name) => Some(name.as_str()),
            KeyStep::Each => None,
        })
    }

    /// The path of a row below which all its values lie.
    pub fn prefix(&self, column: u16) -> Path {
        let count = self.steps.iter().take_while(|step| **step != KeyStep::Each).count();
        Path::new(column, self.names().take(count).map(|name| Step::Member(name.into())))
    }

    /// Its values in a document.
    pub fn find<'a>(&self, document: JsonRef<'a>) -> Vec<Located<'a>> {
        let unwrap = |(steps, value): Located<'a>| match self.is_query && value.is_array() {
            true => (0..)
                .zip(value.elements())
                .map(|(at, element)| (below(&steps, Step::Element(at)), element))
                .collect(),
            false => vec![(steps, value)],
        };
        self.steps.iter().fold(vec![(Vec::new(), document)], |found, step| {
            let values = found.into_iter().flat_map(unwrap);
            let KeyStep::Member(name) = step else {
                return values.collect();
            };
            let member = |(steps, value): Located<'a>| {
                Some((below(&steps, Step::Member(name.as_str().into())), value.get(name)?))
            };
            values.filter_map(member).collect()
        })
    }

    /// The expression, as a constraint's definition shows it.
    pub fn sql(&self, column: &str) -> String {
        let literal = |text: &str| format!("'{}'", text.replace('\'', "''"));
        let mut text = quote_ident(column);
        if self.is_query {
            let mut path = String::from("$");
            for step in &self.steps {
                let _ = match step {
                    KeyStep::Member(name) => write!(path, ".{}", Jsonb::string(name)),
                    KeyStep::Each => write!(path, "[*]"),
                };
            }
            text = format!("jsonb_path_query({text}, {})", literal(&path));
        }
        if self.is_query && self.cast.is_some() || !self.is_query && self.steps.is_empty() {
            text = format!("({text} #>> '{{}}'::text[])");
        }
        for (number, name) in (1..).zip(self.names()).filter(|_| !self.is_query) {
            let operator = if number == self.steps.len() { "->>" } else { "->" };
            text = format!("({text} {operator} {}::text)", literal(name));
        }
        match self.cast {
            Some(ty) => format!("({text}::{})", types::format_type(ty)),
            None => text,
        }
    }
}

fn below(steps: &[Step], step: Step) -> Vec<Step> {
    steps.iter().cloned().chain([step]).collect()
}

fn bare(mut expr: &sql::Expr) -> &sql::Expr {
    while let sql::Expr::Nested(inner) = expr {
        expr = inner;
    }
    expr
}

/// A string constant, under any cast.
fn string(expr: &sql::Expr) -> Option<&str> {
    match bare(expr) {
        sql::Expr::Cast { expr, .. } => string(expr),
        sql::Expr::Value(sql::ValueWithSpan {
            value: sql::Value::SingleQuotedString(text),
            ..
        }) => Some(text),
        _ => None,
    }
}

/// An accessor that gives text may only be the last.
fn place(expr: &sql::Expr, is_last: bool) -> SqlResult<Option<(String, KeyPath)>> {
    let (base, names): (&sql::Expr, Option<Vec<String>>) = match bare(expr) {
        sql::Expr::Identifier(column) => {
            let path = KeyPath {
                steps: Vec::new(),
                is_query: false,
                cast: None,
            };
            return Ok(Some((crate::parse::fold(column), path)));
        }
        sql::Expr::Function(call) => return query(call),
        sql::Expr::BinaryOp {
            op: Operator::LongArrow | Operator::HashLongArrow,
            ..
        } if !is_last => return Ok(None),
        sql::Expr::BinaryOp {
            left,
            op: Operator::Arrow | Operator::LongArrow,
            right,
        } => (left, string(right).map(|name| vec![name.to_owned()])),
        sql::Expr::BinaryOp {
            left,
            op: Operator::HashArrow | Operator::HashLongArrow,
            right,
        } => (left, string(right).and_then(text_array)),
        sql::Expr::CompoundFieldAccess { root, access_chain } => {
            let name = |access: &sql::AccessExpr| match access {
                sql::AccessExpr::Subscript(sql::Subscript::Index { index }) => string(index).map(str::to_owned),
                _ => None,
            };
            (root, access_chain.iter().map(name).collect())
        }
        _ => return Ok(None),
    };
    let found = crate::depth::grow(|| place(base, false))?.zip(names);
    // A member of a query's result is not looked for inside an array, as a step of the query would be.
    Ok(found
        .filter(|((_, path), names)| !path.is_query || names.is_empty())
        .map(|((column, mut path), names)| {
            path.steps.extend(names.into_iter().map(KeyStep::Member));
            (column, path)
        }))
}

fn text_array(literal: &str) -> Option<Vec<String>> {
    let array = types::input(Type::new(oid::TEXT_ARRAY), literal, &FixedSession::default()).ok()?;
    array
        .as_array()?
        .elements
        .iter()
        .map(|name| types::as_str(name).ok().map(str::to_owned))
        .collect()
}

/// `jsonb_path_query(column, '$.a[*].b')`
fn query(call: &sql::Function) -> SqlResult<Option<(String, KeyPath)>> {
    let name = call.name.to_string().replace('"', "");
    let arguments = crate::bind::plain_args(call)?;
    let ("jsonb_path_query" | "pg_catalog.jsonb_path_query", [sql::Expr::Identifier(column), path]) =
        (name.as_str(), arguments.as_slice())
    else {
        return Ok(None);
    };
    let Some(path) = string(path).map(functions::canonical_jsonpath).transpose()? else {
        return Ok(None);
    };
    let path = steps_of(&path).map(|steps| KeyPath {
        steps,
        is_query: true,
        cast: None,
    });
    Ok(path.map(|path| (crate::parse::fold(column), path)))
}

/// The steps of a path in its normal form, in which every member is quoted.
fn steps_of(path: &str) -> Option<Vec<KeyStep>> {
    let (mut rest, mut steps) = (path.strip_prefix('$')?, Vec::new());
    while !rest.is_empty() {
        if let Some(next) = rest.strip_prefix("[*]") {
            steps.push(KeyStep::Each);
            rest = next;
            continue;
        }
        rest = rest.strip_prefix('.')?;
        let mut lexer = storage::jsonb::Lexer::new(rest, true);
        let storage::jsonb::Token::String(name) = lexer.next_token().ok()? else {
            return None;
        };
        steps.push(KeyStep::Member(name.into_owned()));
        rest = &rest[lexer.range().end..];
    }
    Some(steps)
}
