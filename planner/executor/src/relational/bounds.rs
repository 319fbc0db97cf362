//! Bounds of an index scan: from the values of conditions to a range of keys.
//!
//! A range may hold more rows than qualify, because the scan tests its conditions again.

use std::ops::Bound;

use storage::Datum;
use storage::key::{encode_column, prefix_end};
use txn::{Key, KeyRange};

use crate::SqlResult;
use crate::catalog::IndexKey;
use crate::eval::{EvalContext, Program};
use crate::optimizer::distribution::DAY;
use crate::relational::access::key_value;
use crate::types::oid;

/// More than any time zone has ever changed its offset by.
const OFFSET_CHANGE_MAX: i64 = DAY + DAY / 12;

/// One end of a range.
#[derive(Clone, Debug)]
pub struct KeyBound {
    /// Values of consecutive keys; several come from a row comparison.
    pub values: Vec<Program>,
    /// Whether rows with exactly these values are inside.
    pub is_inclusive: bool,
    /// How the value gets the key's type, if it has another.
    pub conversion: Option<Conversion>,
}

/// How a date or time bounds keys of another such type. The programs take the value as their row.
#[derive(Clone, Debug)]
pub enum Conversion {
    /// By a cast that keeps the order.
    Cast(Program),
    /// From timestamptz, by a cast to timestamp. Local time is out of order where the zone changes its offset.
    ToLocalTime(Program),
}

/// Which end of a range of values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Lower,
    Upper,
}

impl Conversion {
    /// `None` for a value that the key's type cannot hold.
    fn apply(&self, value: Datum, key: &IndexKey, end: End, context: &EvalContext<'_>) -> Option<Datum> {
        let (cast, moment) = match (self, value) {
            (Conversion::Cast(cast), value) => return cast.eval(&[value], context).ok(),
            (Conversion::ToLocalTime(cast), Datum::TimestampTz(moment)) => (cast, moment),
            (Conversion::ToLocalTime(_), _) => return None,
        };
        let with_offset_at =
            |distance: i64| match cast.eval(&[Datum::TimestampTz(moment.checked_add(distance)?)], context) {
                Ok(Datum::Timestamp(local)) => local.checked_sub(distance),
                _ => None,
            };
        let [before, now, after] = [-OFFSET_CHANGE_MAX, 0, OFFSET_CHANGE_MAX].map(with_offset_at);
        let local = match end {
            End::Lower => before?.min(now?).min(after?),
            End::Upper => before?.max(now?).max(after?),
        };
        match key.ty.oid {
            oid::DATE => i32::try_from(local.div_euclid(DAY)).ok().map(Datum::Date),
            _ => Some(Datum::Timestamp(local)),
        }
    }
}

/// The keys behind a prefix of equal values, as conditions on the next key narrow them.
pub(super) struct Narrowed<'a> {
    prefix: &'a [u8],
    /// From the next key on.
    keys: &'a [IndexKey],
    pub(super) range: KeyRange,
}

impl<'a> Narrowed<'a> {
    /// All values but NULL, which satisfies no comparison.
    pub(super) fn not_null(prefix: &'a [u8], keys: &'a [IndexKey]) -> Self {
        let mut null = prefix.to_vec();
        encode_column(&mut null, &Datum::Null, keys[0].order());
        let (from, to) = match keys[0].nulls_first {
            true => (prefix_end(&null), prefix_end(prefix)),
            false => (Some(prefix.to_vec()), Some(null)),
        };
        let range = KeyRange {
            from: from.map(Into::into),
            to: to.map(Into::into),
        };
        Narrowed { prefix, keys, range }
    }

    /// Applies a bound. Returns `false` if no row can satisfy it.
    pub(super) fn apply(&mut self, bound: &KeyBound, end: End, context: &EvalContext<'_>) -> SqlResult<bool> {
        let mut values = Vec::with_capacity(bound.values.len());
        for (program, key) in bound.values.iter().zip(self.keys) {
            let value = match program.eval(&[], context) {
                Ok(Datum::Null) if values.is_empty() => return Ok(false),
                Ok(value) => value,
                Err(error) if values.is_empty() => return Err(error),
                // A later field of a row is needed only for some rows.
                Err(_) => break,
            };
            let value = match &bound.conversion {
                Some(conversion) => conversion.apply(value, key, end, context),
                None => Some(value),
            };
            // A value that the key's type cannot hold, such as an integer out of range, bounds nothing.
            match value.and_then(|value| key_value(value, key.ty)) {
                Some(value) => values.push(value),
                None => break,
            }
        }
        if !values.is_empty() {
            self.cut(&values, bound.is_inclusive || values.len() < bound.values.len(), end);
        }
        Ok(true)
    }

    /// Applies a bound that has the key's type.
    pub(super) fn apply_value(&mut self, bound: Bound<Datum>, end: End) {
        match bound {
            Bound::Included(value) => self.cut(&[value], true, end),
            Bound::Excluded(value) => self.cut(&[value], false, end),
            Bound::Unbounded => {}
        }
    }

    fn cut(&mut self, values: &[Datum], is_inclusive: bool, end: End) {
        let mut edge = self.prefix.to_vec();
        for (value, key) in values.iter().zip(self.keys) {
            encode_column(&mut edge, value, key.order());
        }
        // In a descending column a lower bound of values is an upper bound of keys.
        let is_start = (end == End::Lower) != self.keys[0].descending;
        let edge: Option<Key> = if is_inclusive == is_start {
            Some(edge)
        } else {
            prefix_end(&edge)
        }
        .map(Into::into);
        let (known, tighter): (_, fn(Key, Key) -> Key) = match is_start {
            true => (&mut self.range.from, Ord::max),
            false => (&mut self.range.to, Ord::min),
        };
        *known = known.take().into_iter().chain(edge).reduce(tighter);
    }
}
