//! Accessors: each maps one value to a sequence of values.

use std::ops::RangeInclusive;

use super::cursor::Values;
use super::evaluate::{Fault, Scope, single_number};
use super::item::Value;
use super::syntax::{Expr, Step};
use super::{convert, datetime, temporal};
use crate::SqlState;

/// The results of an accessor.
pub(super) type Accessed<'s, 'a> = Result<Values<'s, 'a>, Fault>;

impl<'s, 'a> Scope<'s, 'a> {
    /// Applies an accessor, and becomes the scope of those behind it.
    pub(super) fn access(&mut self, step: &'s Step, value: Value<'a>) -> Accessed<'s, 'a> {
        match step {
            Step::Member(name) => self.member(name, &value),
            Step::AnyMember if value.item.is_object() => Ok(Values::children(value)),
            Step::AnyMember => self.structural(
                SqlState::SQL_JSON_OBJECT_NOT_FOUND,
                "jsonpath wildcard member accessor can only be applied to an object",
            ),
            Step::AnyElement if value.item.is_array() => Ok(Values::children(value)),
            Step::AnyElement if self.evaluator.lax => Ok(Values::One(value)),
            Step::AnyElement => self.structural(
                SqlState::SQL_JSON_ARRAY_NOT_FOUND,
                "jsonpath wildcard array accessor can only be applied to an array",
            ),
            Step::Elements(subscripts) => self.elements(subscripts, value),
            Step::AnyDepth(first, last) => {
                self.is_lenient = true;
                Ok(descendants(value, *first..=*last))
            }
            Step::Filter(condition) => {
                let current = &value;
                let truth = Scope { current, ..*self }.truth(condition)?;
                Ok(if truth == Some(true) {
                    Values::One(value)
                } else {
                    Values::Empty
                })
            }
            Step::Method(method) => self.method(*method, value),
            Step::DateTime(template) => datetime::parse(template.as_deref(), &value.item).map(Values::computed),
            Step::Convert(conversion, arguments) => {
                convert::convert(self.evaluator, *conversion, arguments, &value.item).map(Values::computed)
            }
            Step::Temporal(target, precision) => {
                temporal::read(self.evaluator, *target, precision.as_ref(), &value.item).map(Values::computed)
            }
        }
    }

    /// A structural error, or nothing where those are ignored.
    pub(super) fn structural(&self, code: SqlState, message: impl std::fmt::Display) -> Accessed<'s, 'a> {
        match self.is_lenient {
            true => Ok(Values::Empty),
            false => Err(Fault::soft(code, message.to_string())),
        }
    }

    fn member(&self, name: &str, value: &Value<'a>) -> Accessed<'s, 'a> {
        let code = SqlState::SQL_JSON_MEMBER_NOT_FOUND;
        if !value.item.is_object() {
            return self.structural(code, "jsonpath member accessor can only be applied to an object");
        }
        match value.item.part(|object| object.get(name)) {
            Some(member) => Ok(Values::One(value.part(member))),
            None => self.structural(code, format_args!("JSON object does not contain key \"{name}\"")),
        }
    }

    /// Lax mode takes any other value for an array of one element.
    fn elements(&mut self, subscripts: &'s [(Expr, Option<Expr>)], value: Value<'a>) -> Accessed<'s, 'a> {
        let Some(size) = value.item.array_size().or(self.evaluator.lax.then_some(1)) else {
            let message = "jsonpath array accessor can only be applied to an array";
            return self.structural(SqlState::SQL_JSON_ARRAY_NOT_FOUND, message);
        };
        self.last = size as i64 - 1;
        let scope = self.deeper()?;
        let (mut subscripts, mut indexes) = (subscripts.iter(), 0..0);
        Ok(Values::many(std::iter::from_fn(move || {
            while indexes.is_empty() {
                let (from, to) = subscripts.next()?;
                match scope.indexes(from, to.as_ref()) {
                    Ok(range) => indexes = range,
                    Err(fault) => return Some(Err(fault)),
                }
            }
            let index = indexes.next()?;
            Some(Ok(match value.item.is_array() {
                true => value.part(value.item.part(|array| array.element(index))?),
                false => value.clone(),
            }))
        })))
    }

    /// The indexes of `from to to` that the array has.
    fn indexes(self, from: &'s Expr, to: Option<&'s Expr>) -> Result<std::ops::Range<i64>, Fault> {
        let first = self.index(from)?;
        let end = to.map_or(Ok(first), |to| self.index(to))? + 1;
        let present = first.max(0)..end.min(self.last + 1);
        if !self.is_lenient && (present.is_empty() || present != (first..end)) {
            return Err(bad_subscript("is out of bounds"));
        }
        Ok(present)
    }

    fn index(self, expr: &'s Expr) -> Result<i64, Fault> {
        let number = single_number(&self.items(expr, false)?);
        let number = number.ok_or_else(|| bad_subscript("is not a single numeric value"))?;
        let index = number.trunc(0).to_i32_rounded();
        index
            .map(i64::from)
            .ok_or_else(|| bad_subscript("is out of integer range"))
    }
}

fn bad_subscript(problem: &str) -> Fault {
    let message = format!("jsonpath array subscript {problem}");
    Fault::soft(SqlState::INVALID_SQL_JSON_SUBSCRIPT, message)
}

/// `**`: the values at some levels below one, parents first. `**{last}` is the scalars at any level below it.
fn descendants<'s, 'a: 's>(root: Value<'a>, levels: RangeInclusive<u32>) -> Values<'s, 'a> {
    let wants_scalars = levels == (u32::MAX..=u32::MAX);
    let mut unvisited = vec![(root.item.clone(), 0)];
    Values::many(std::iter::from_fn(move || {
        loop {
            let (item, level) = unvisited.pop()?;
            if level < *levels.end() {
                unvisited.extend(item.children().into_iter().rev().map(|child| (child, level + 1)));
            }
            let is_scalar = !item.is_array() && !item.is_object();
            if levels.contains(&level) || wants_scalars && is_scalar && level > 0 {
                return Some(Ok(root.part(item)));
            }
        }
    }))
}
