//! Takes values through a chain of accessors, depth first and without recursion.
//!
//! An accessor maps one value to a sequence. The cursor keeps a stack of the sequences that are partly read, so results and
//! errors come in document order, and nothing is computed beyond the last result that is asked for.

use super::evaluate::{Fault, Scope};
use super::item::{Item, Value};
use super::syntax::{Method, Step};

/// The results of a head or an accessor. The common cases need no allocation.
pub(super) enum Values<'s, 'a> {
    Empty,
    One(Value<'a>),
    Many(Box<dyn Iterator<Item = Result<Value<'a>, Fault>> + 's>),
}

impl<'s, 'a: 's> Values<'s, 'a> {
    /// One value that is no part of an object.
    pub(super) fn computed(item: Item<'a>) -> Self {
        Self::One(Value::computed(item))
    }

    pub(super) fn many(values: impl Iterator<Item = Result<Value<'a>, Fault>> + 's) -> Self {
        Self::Many(Box::new(values))
    }

    /// The elements of an array or the values of an object.
    pub(super) fn children(parent: Value<'a>) -> Self {
        let children = parent.item.children().into_iter();
        Self::many(children.map(move |child| Ok(parent.part(child))))
    }
}

impl<'a> Iterator for Values<'_, 'a> {
    type Item = Result<Value<'a>, Fault>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Self::Many(values) = self {
            return values.next();
        }
        match std::mem::replace(self, Self::Empty) {
            Self::One(value) => Some(Ok(value)),
            Self::Empty | Self::Many(_) => None,
        }
    }
}

/// A sequence whose values have the same accessors still ahead.
struct Stage<'s, 'a> {
    values: Values<'s, 'a>,
    steps: &'s [Step],
    scope: Scope<'s, 'a>,
    /// Whether the values are the elements of an array that lax mode unwrapped, which it does only once for each accessor.
    is_unwrapped: bool,
}

/// The values of an expression.
pub(super) struct Cursor<'s, 'a> {
    top: Stage<'s, 'a>,
    suspended: Vec<Stage<'s, 'a>>,
}

impl<'s, 'a> Cursor<'s, 'a> {
    pub(super) fn new(scope: Scope<'s, 'a>, values: Values<'s, 'a>, steps: &'s [Step]) -> Self {
        let top = Stage {
            values,
            steps,
            scope,
            is_unwrapped: false,
        };
        let suspended = Vec::new();
        Self { top, suspended }
    }

    fn advance(&mut self) -> Result<Option<Value<'a>>, Fault> {
        loop {
            let Some(value) = self.top.values.next().transpose()? else {
                let Some(stage) = self.suspended.pop() else {
                    return Ok(None);
                };
                self.top = stage;
                continue;
            };
            let Some((step, rest)) = self.top.steps.split_first() else {
                return Ok(Some(value));
            };
            let mut scope = self.top.scope;
            let is_unwrapped =
                scope.evaluator.lax && !self.top.is_unwrapped && !takes_arrays(step) && value.item.is_array();
            let (values, steps) = match is_unwrapped {
                true => (Values::children(value), self.top.steps),
                false => (scope.access(step, value)?, rest),
            };
            let stage = Stage {
                values,
                steps,
                scope,
                is_unwrapped,
            };
            let parent = std::mem::replace(&mut self.top, stage);
            if matches!(parent.values, Values::Many(_)) {
                self.suspended.push(parent);
            }
        }
    }
}

impl<'a> Iterator for Cursor<'_, 'a> {
    type Item = Result<Value<'a>, Fault>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance().transpose()
    }
}

fn takes_arrays(step: &Step) -> bool {
    match step {
        Step::Elements(_) | Step::AnyElement | Step::AnyDepth(..) => true,
        Step::Method(method) => matches!(method, Method::Size | Method::Type),
        Step::Member(_) | Step::AnyMember | Step::Filter(_) | Step::DateTime(_) => false,
        Step::Convert(..) | Step::Temporal(..) => false,
    }
}
