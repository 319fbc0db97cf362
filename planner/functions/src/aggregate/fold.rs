//! Aggregates whose state is their result so far: count, min, max, and, or, xor.

use storage::Datum;

use super::at;
use crate::CallTypes;
use crate::SqlResult;
use crate::types::character::{compared, is_loose};
use crate::types::invalid::mismatch;
use crate::types::oid;
use crate::{Accumulator, compare};

/// count
pub struct Count(pub i64);

impl Accumulator for Count {
    fn add(&mut self, _args: &[Datum]) -> SqlResult<()> {
        self.0 += 1;
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(Datum::Int8(self.0))
    }
}

/// min and max of any type with an order.
pub struct Extreme {
    best: Option<Datum>,
    is_max: bool,
    type_oid: u32,
}

impl Extreme {
    pub fn new(types: &CallTypes<'_>, is_max: bool) -> Self {
        Self {
            best: None,
            is_max,
            type_oid: types.args.first().map_or(oid::UNKNOWN, |ty| ty.oid),
        }
    }
}

impl Accumulator for Extreme {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let value = at(args, 0)?;
        let is_better = match (&self.best, value) {
            (None, _) => true,
            (Some(Datum::Text(best)), Datum::Text(value)) => {
                let order = compared(self.type_oid, value).cmp(&compared(self.type_oid, best));
                if self.is_max { order.is_gt() } else { order.is_lt() }
            }
            (Some(best), value) => {
                let order = compare::datums(value, best)?;
                if self.is_max { order.is_gt() } else { order.is_lt() }
            }
        };
        if is_better {
            self.best = Some(value.clone());
        }
        Ok(())
    }

    fn remove(&mut self, args: &[Datum]) -> bool {
        let is_other = |(best, value)| compare::datums(best, value).is_ok_and(|order| order.is_ne());
        !is_loose(self.type_oid) && self.best.as_ref().zip(args.first()).is_some_and(is_other)
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.best.clone().unwrap_or(Datum::Null))
    }
}

/// Combines values two by two.
pub struct Fold {
    state: Option<Datum>,
    combine: fn(&Datum, &Datum) -> SqlResult<Datum>,
}

impl Fold {
    pub fn new(combine: fn(&Datum, &Datum) -> SqlResult<Datum>) -> Self {
        Self { state: None, combine }
    }
}

impl Accumulator for Fold {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let value = at(args, 0)?;
        self.state = Some(match &self.state {
            Some(state) => (self.combine)(state, value)?,
            None => value.clone(),
        });
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.state.clone().unwrap_or(Datum::Null))
    }
}

/// bool_and and bool_or.
pub struct Logical {
    false_count: i64,
    true_count: i64,
    is_and: bool,
}

impl Logical {
    pub fn new(is_and: bool) -> Self {
        Self {
            false_count: 0,
            true_count: 0,
            is_and,
        }
    }

    fn count(&mut self, args: &[Datum], by: i64) -> SqlResult<()> {
        match at(args, 0)? {
            Datum::Bool(true) => self.true_count += by,
            Datum::Bool(false) => self.false_count += by,
            other => return Err(mismatch("boolean", other)),
        }
        Ok(())
    }
}

impl Accumulator for Logical {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        self.count(args, 1)
    }

    fn remove(&mut self, args: &[Datum]) -> bool {
        self.count(args, -1).is_ok()
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(match (self.false_count, self.true_count) {
            (0, 0) => Datum::Null,
            (false_count, _) if self.is_and => Datum::Bool(false_count == 0),
            (_, true_count) => Datum::Bool(true_count > 0),
        })
    }
}

/// A bit operation on two integers of one width.
pub fn bits(a: &Datum, b: &Datum, operation: fn(i64, i64) -> i64) -> SqlResult<Datum> {
    match (a, b) {
        (Datum::Int2(a), Datum::Int2(b)) => Ok(Datum::Int2(operation(i64::from(*a), i64::from(*b)) as i16)),
        (Datum::Int4(a), Datum::Int4(b)) => Ok(Datum::Int4(operation(i64::from(*a), i64::from(*b)) as i32)),
        (Datum::Int8(a), Datum::Int8(b)) => Ok(Datum::Int8(operation(*a, *b))),
        (_, other) => Err(mismatch("integer", other)),
    }
}

/// Combines values two by two with the body of a scalar function.
pub struct Reduce {
    state: Option<Datum>,
    step: fn(&[Datum]) -> SqlResult<Datum>,
}

impl Reduce {
    pub fn by(step: fn(&[Datum]) -> SqlResult<Datum>) -> Box<dyn Accumulator> {
        Box::new(Reduce { state: None, step })
    }
}

impl Accumulator for Reduce {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let value = at(args, 0)?.clone();
        self.state = Some(match self.state.take() {
            Some(state) => (self.step)(&[state, value])?,
            None => value,
        });
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.state.clone().unwrap_or(Datum::Null))
    }
}
