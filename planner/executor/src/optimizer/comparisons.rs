//! The operators that mean a range of ordered values, for estimates and for access paths alike.

use std::ops::Bound;

use storage::Datum;

use crate::bound::{ColumnId, Comparison, Expr, ExprKind};
use crate::eval::compile::plain_comparison;
use crate::functions::Function;
use crate::types::oid;

/// The comparison a function makes, if it agrees with the order of keys.
pub(crate) fn key_comparison(function: &Function) -> Option<Comparison> {
    plain_comparison(function).or(match function.name {
        _ if function.is_routine() => None,
        "bpchareq" | "enum_eq" | "citext_eq" | "ltree_eq" => Some(Comparison::Equal),
        "bpcharne" | "enum_ne" | "citext_ne" | "ltree_ne" => Some(Comparison::NotEqual),
        "jsonb_eq" => Some(Comparison::Equal),
        "jsonb_ne" => Some(Comparison::NotEqual),
        "jsonb_lt" => Some(Comparison::Less),
        "jsonb_le" => Some(Comparison::LessOrEqual),
        "jsonb_gt" => Some(Comparison::Greater),
        "jsonb_ge" => Some(Comparison::GreaterOrEqual),
        "bpcharlt" | "citext_lt" | "ltree_lt" => Some(Comparison::Less),
        "bpcharle" | "citext_le" | "ltree_le" => Some(Comparison::LessOrEqual),
        "bpchargt" | "citext_gt" | "ltree_gt" => Some(Comparison::Greater),
        "bpcharge" | "citext_ge" | "ltree_ge" => Some(Comparison::GreaterOrEqual),
        _ => None,
    })
}

/// The comparison a function makes between two different types of date, timestamp and timestamptz.
pub(crate) fn mixed_time_comparison(function: &Function) -> Option<Comparison> {
    let is_time = |name: &str| matches!(name, "date" | "timestamp" | "timestamptz");
    let (left, rest) = function.name.split_once('_')?;
    let (operator, right) = rest.split_once('_')?;
    match operator {
        _ if function.is_routine() || !is_time(left) || !is_time(right) => None,
        "eq" => Some(Comparison::Equal),
        "lt" => Some(Comparison::Less),
        "le" => Some(Comparison::LessOrEqual),
        "gt" => Some(Comparison::Greater),
        "ge" => Some(Comparison::GreaterOrEqual),
        _ => None,
    }
}

/// The column that an expression is, looking through casts that do not change the value.
pub(crate) fn column_of(expr: &Expr) -> Option<ColumnId> {
    match &expr.kind {
        ExprKind::Column(column) => Some(*column),
        ExprKind::ConvertIo(base) if expr.ty.oid == oid::TEXT && base.ty.oid == oid::VARCHAR => match base.kind {
            ExprKind::Column(column) => Some(column),
            _ => None,
        },
        _ => None,
    }
}

/// How the second argument of a function says what a text starts with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prefix {
    /// It is a LIKE pattern.
    Pattern,
    /// It is the prefix.
    Text,
}

impl Prefix {
    /// The kind of a function over text, if it is true only of values with a prefix.
    pub(crate) fn of(function: &Function) -> Option<Prefix> {
        match function.name {
            _ if function.is_routine() || function.args != [oid::TEXT, oid::TEXT] => None,
            "textlike" | "like" => Some(Prefix::Pattern),
            "starts_with" => Some(Prefix::Text),
            _ => None,
        }
    }

    /// The range of all texts that can match; `None` if there is no prefix.
    pub(crate) fn range(self, argument: &str) -> Option<(Bound<Datum>, Bound<Datum>)> {
        let prefix = match self {
            Prefix::Pattern => pattern_prefix(argument)?,
            Prefix::Text => argument.to_owned(),
        };
        let end = successor(&prefix).map_or(Bound::Unbounded, |end| Bound::Excluded(Datum::text(end)));
        (!prefix.is_empty()).then(|| (Bound::Included(Datum::text(prefix)), end))
    }
}

/// The characters before the first wildcard. A pattern that ends in its escape has none: the rows decide whether that is an error.
fn pattern_prefix(pattern: &str) -> Option<String> {
    let (mut prefix, mut characters) = (String::new(), pattern.chars());
    loop {
        match characters.next() {
            None | Some('%' | '_') => return Some(prefix),
            Some('\\') => prefix.push(characters.next()?),
            Some(character) => prefix.push(character),
        }
    }
}

/// The least text above all that start with a prefix.
fn successor(prefix: &str) -> Option<String> {
    let mut end = prefix.to_owned();
    loop {
        if let Some(next) = (end.pop()?..=char::MAX).nth(1) {
            end.push(next);
            return Some(end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_at_the_first_wildcard_and_its_range_at_the_next_text() {
        assert_eq!(pattern_prefix(r"a\%b\\_c%").as_deref(), Some(r"a%b\"));
        assert_eq!(pattern_prefix("a\\"), None);
        assert!(Prefix::Pattern.range("%a").is_none());
        assert_eq!(successor("ab").as_deref(), Some("ac"));
        assert_eq!(successor("a\u{d7ff}").as_deref(), Some("a\u{e000}"));
        assert_eq!(successor("a\u{10ffff}").as_deref(), Some("b"));
        assert_eq!(successor("\u{10ffff}"), None);
    }
}
