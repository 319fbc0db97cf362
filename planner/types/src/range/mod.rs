//! Ranges and multiranges. Both are sets of values: sorted [`Span`]s that do not touch.
//!
//! A value is held as a [`Datum::Record`] that sorts as the type does and has no NULL field. A range has three fields for each of
//! its two [`Cut`]s, or only -1 if it is empty. A multirange has `true` and then its ranges. This is a stored format.

pub(crate) mod binary;
pub(crate) mod text;

use std::cmp::Ordering;

use storage::Datum;

use crate::invalid::{mismatch, out_of_range};
use crate::oid::{self, *};
use crate::{SqlError, SqlResult, SqlState};

/// A range type with the types that belong to it.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// The type of the bounds.
    pub element: u32,
    /// The range type.
    pub range: u32,
    /// The multirange type.
    pub multirange: u32,
}

const fn family(element: u32, range: u32, multirange: u32) -> Family {
    Family {
        element,
        range,
        multirange,
    }
}

/// Every range type.
pub const FAMILIES: [Family; 6] = [
    family(INT4, INT4RANGE, INT4MULTIRANGE),
    family(NUMERIC, NUMRANGE, NUMMULTIRANGE),
    family(TIMESTAMP, TSRANGE, TSMULTIRANGE),
    family(TIMESTAMPTZ, TSTZRANGE, TSTZMULTIRANGE),
    family(DATE, DATERANGE, DATEMULTIRANGE),
    family(INT8, INT8RANGE, INT8MULTIRANGE),
];

/// The family of a range or multirange type.
pub fn family_of(type_oid: u32) -> Option<Family> {
    FAMILIES
        .into_iter()
        .find(|family| family.range == type_oid || family.multirange == type_oid)
}

/// The element type of a type that is given for `anyrange` or `anymultirange`, if it fits.
pub fn element_as(declared: u32, actual: u32) -> Option<u32> {
    family_of(actual)
        .filter(|family| (family.range == actual) == (declared == oid::ANYRANGE))
        .map(|family| family.element)
}

/// What `anyrange` or `anymultirange` is over an element type.
pub fn over(declared: u32, element: u32) -> Option<u32> {
    let family = FAMILIES.into_iter().find(|family| family.element == element)?;
    Some(if declared == oid::ANYRANGE {
        family.range
    } else {
        family.multirange
    })
}

/// A place between values.
#[derive(Clone, Debug)]
pub enum Cut {
    /// Below all.
    Bottom,
    /// Just before a value, or just after it.
    At {
        /// The value.
        value: Datum,
        /// Which side.
        is_after: bool,
    },
    /// Above all.
    Top,
}

impl Cut {
    fn rank(&self) -> i16 {
        match self {
            Cut::Bottom => 0,
            Cut::At { .. } => 1,
            Cut::Top => 2,
        }
    }

    /// The value that it is beside.
    pub fn value(&self) -> Option<&Datum> {
        match self {
            Cut::At { value, .. } => Some(value),
            _ => None,
        }
    }

    /// Whether it is on this side of a value.
    pub fn is_beside(&self, after: bool) -> bool {
        matches!(self, Cut::At { is_after, .. } if *is_after == after)
    }

    /// In a discrete type, after one value is before the next.
    fn canonical(self) -> SqlResult<Cut> {
        let Cut::At { value, is_after: true } = &self else {
            return Ok(self);
        };
        let value = match *value {
            Datum::Int4(number) => Datum::Int4(
                number
                    .checked_add(1)
                    .ok_or_else(|| out_of_range("integer out of range"))?,
            ),
            Datum::Int8(number) => Datum::Int8(
                number
                    .checked_add(1)
                    .ok_or_else(|| out_of_range("bigint out of range"))?,
            ),
            Datum::Date(i32::MIN | i32::MAX) => return Ok(self),
            Datum::Date(days) if crate::calendar::is_valid_date(days + 1) => Datum::Date(days + 1),
            Datum::Date(_) => return Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "date out of range")),
            _ => return Ok(self),
        };
        Ok(Cut::At { value, is_after: false })
    }

    fn fields(&self) -> [Datum; 3] {
        [
            Datum::Int2(self.rank()),
            self.value().cloned().unwrap_or(Datum::Bool(false)),
            Datum::Bool(self.is_beside(true)),
        ]
    }

    fn of(fields: &[Datum]) -> Option<Cut> {
        match fields {
            [Datum::Int2(0), ..] => Some(Cut::Bottom),
            [Datum::Int2(1), value, Datum::Bool(is_after)] => Some(Cut::At {
                value: value.clone(),
                is_after: *is_after,
            }),
            [Datum::Int2(2), ..] => Some(Cut::Top),
            _ => None,
        }
    }
}

impl Ord for Cut {
    fn cmp(&self, other: &Cut) -> Ordering {
        match (self.value(), other.value()) {
            (Some(own), Some(theirs)) => own
                .compare(theirs)
                .then(self.is_beside(true).cmp(&other.is_beside(true))),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PartialOrd for Cut {
    fn partial_cmp(&self, other: &Cut) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Cut {
    fn eq(&self, other: &Cut) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Cut {}

/// The values between two cuts. The first is below the second.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    /// Where it begins.
    pub low: Cut,
    /// Where it ends.
    pub high: Cut,
}

/// A bound as it is written: its value, NULL for none, and whether that is included.
pub type Bound = (Datum, bool);

impl Span {
    /// The span between two cuts, unless it is empty.
    pub fn between(low: Cut, high: Cut) -> Option<Span> {
        (low < high).then_some(Span { low, high })
    }

    /// The span between two bounds, unless it is empty.
    ///
    /// # Errors
    /// 22000 if they are in the wrong order; 22003 or 22008 if a discrete type has no next value.
    pub fn of_bounds(lower: Bound, upper: Bound) -> SqlResult<Option<Span>> {
        if !lower.0.is_null() && !upper.0.is_null() && lower.0.compare(&upper.0).is_gt() {
            return Err(SqlError::new(
                SqlState("22000"),
                "range lower bound must be less than or equal to range upper bound",
            ));
        }
        let cut = |value: Datum, is_after, none| {
            if value.is_null() {
                none
            } else {
                Cut::At { value, is_after }
            }
        };
        match Span::between(cut(lower.0, !lower.1, Cut::Bottom), cut(upper.0, upper.1, Cut::Top)) {
            Some(span) => Ok(Span::between(span.low.canonical()?, span.high.canonical()?)),
            None => Ok(None),
        }
    }
}

/// The range of a span, or the empty one.
pub fn range(span: Option<&Span>) -> Datum {
    match span {
        Some(span) => Datum::record([span.low.fields(), span.high.fields()].concat()),
        None => Datum::record([Datum::Int2(-1)]),
    }
}

/// Sorts spans, and joins those that overlap or touch.
pub fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort();
    spans.dedup_by(|next, kept| {
        let touches = next.low <= kept.high;
        if touches && next.high > kept.high {
            kept.high = next.high.clone();
        }
        touches
    });
    spans
}

/// The multirange of any spans.
pub fn multirange(spans: Vec<Span>) -> Datum {
    let spans = merged(spans);
    Datum::record(
        [Datum::Bool(true)]
            .into_iter()
            .chain(spans.iter().map(|span| range(Some(span))))
            .collect::<Vec<_>>(),
    )
}

/// The spans of a range or a multirange.
///
/// # Errors
/// XX000 for another value.
pub fn spans(datum: &Datum) -> SqlResult<Vec<Span>> {
    let span = |range: &Datum| match range {
        Datum::Record(fields) if fields.len() == 6 => Some(Span {
            low: Cut::of(&fields[..3])?,
            high: Cut::of(&fields[3..])?,
        }),
        _ => None,
    };
    let found = match datum {
        Datum::Record(fields) => match &fields[..] {
            [Datum::Int2(-1)] => Some(Vec::new()),
            [Datum::Bool(true), ranges @ ..] => ranges.iter().map(span).collect(),
            _ => span(datum).map(|span| vec![span]),
        },
        _ => None,
    };
    found.ok_or_else(|| mismatch("range", datum))
}
