//! Distribution: a column's statistics in decoded form, and the share of rows that a value or a range of values has.

use std::cmp::Ordering;
use std::ops::{Bound, RangeBounds};

use planner_binder::key_values::as_key;
use storage::Datum;

use crate::Type;
use crate::catalog::statistics::{ColumnStatistics, decode};
use crate::types::oid;

/// Microseconds of a day.
pub(crate) const DAY: i64 = 86_400_000_000;

/// What ANALYZE found in a column. Shares are of all rows of the table.
#[derive(Debug)]
pub(crate) struct Distribution {
    pub(crate) rows: f64,
    nulls: f64,
    distinct: f64,
    common: Vec<(Datum, f64)>,
    histogram: Vec<Datum>,
    /// Of a JSON path: the type that values are converted to before they are looked up.
    path_type: Option<u32>,
    /// Whether trailing blanks do not count, as in `char(n)`.
    is_padded: bool,
}

/// The number of distinct values of a column, if its type has an order.
pub(crate) fn distinct_count(statistics: &ColumnStatistics, rows: f64) -> Option<f64> {
    let distinct = f64::from(statistics.distinct);
    let count = if distinct < 0.0 { -distinct * rows } else { distinct };
    (distinct != 0.0).then(|| count.max(1.0))
}

impl Distribution {
    /// Values that cannot be decoded are left out: they only make the estimate worse.
    pub(crate) fn new(statistics: &ColumnStatistics, rows: f64) -> Distribution {
        let is_padded = statistics.type_oid == oid::BPCHAR;
        let value = |text: &String| {
            let text = if is_padded { text.trim_end_matches(' ') } else { text };
            decode(statistics.type_oid, text).ok()
        };
        let common = statistics.common.iter();
        let common = common.filter_map(|(text, share)| Some((value(text)?, f64::from(*share))));
        Distribution {
            rows,
            nulls: f64::from(statistics.null_fraction),
            distinct: distinct_count(statistics, rows).unwrap_or(rows.max(1.0)),
            common: common.collect(),
            histogram: statistics.histogram.iter().filter_map(value).collect(),
            path_type: None,
            is_padded,
        }
    }

    /// As [`Self::new`], for the values at a JSON path.
    pub(crate) fn of_path(statistics: &ColumnStatistics, rows: f64) -> Distribution {
        Distribution {
            path_type: Some(statistics.type_oid),
            ..Distribution::new(statistics, rows)
        }
    }

    /// A value in the form of those in the statistics; `None` if it has none.
    pub(crate) fn comparable(&self, value: Datum) -> Option<Datum> {
        match self.path_type {
            Some(ty) => super::json_path::as_stored(&value, ty),
            None if self.is_padded => Some(as_key(&value, Type::new(oid::BPCHAR)).into_owned()),
            None => Some(value),
        }
    }

    /// The share of a value that is not known yet.
    pub(crate) fn mean(&self) -> f64 {
        (1.0 - self.nulls) / self.distinct
    }

    /// The share of a value.
    pub(crate) fn equal(&self, value: &Datum) -> f64 {
        if value.is_null() {
            return 0.0;
        }
        let mut common = self.common.iter();
        let found = common.find(|(known, _)| compare(known, value).is_eq());
        found.map_or_else(|| self.uncommon_value(), |(_, share)| *share)
    }

    /// The share of a range of values.
    pub(crate) fn range(&self, range: (Bound<&Datum>, Bound<&Datum>)) -> f64 {
        let edge = |bound: Bound<&Datum>, open: f64| match bound {
            Bound::Included(value) | Bound::Excluded(value) => (!value.is_null()).then(|| self.below(value)),
            Bound::Unbounded => Some(open),
        };
        let (Some(from), Some(to)) = (edge(range.0, 0.0), edge(range.1, 1.0)) else {
            return 0.0;
        };
        let contains = |value: &Datum| {
            let order = |bound: Bound<&Datum>| bound.map(|bound| compare(bound, value));
            (order(range.0), order(range.1)).contains(&Ordering::Equal)
        };
        let common = self.common.iter().filter(|(value, _)| contains(value));
        let common: f64 = common.map(|(_, share)| share).sum();
        common + ((to - from) * self.uncommon()).max(self.uncommon_value())
    }

    /// The share of all values that are not listed as common.
    fn uncommon(&self) -> f64 {
        (1.0 - self.nulls - self.common.iter().map(|(_, share)| share).sum::<f64>()).max(0.0)
    }

    fn uncommon_value(&self) -> f64 {
        self.uncommon() / (self.distinct - self.common.len() as f64).max(1.0)
    }

    /// The part of the histogram that lies below a value.
    fn below(&self, value: &Datum) -> f64 {
        let bounds = &self.histogram;
        if bounds.len() < 2 {
            return 0.5;
        }
        let above = bounds.partition_point(|bound| compare(bound, value).is_le());
        let (Some(low), Some(high)) = (above.checked_sub(1).map(|at| &bounds[at]), bounds.get(above)) else {
            return if above == 0 { 0.0 } else { 1.0 };
        };
        let within = match (magnitude(low), magnitude(value), magnitude(high)) {
            (Some(low), Some(value), Some(high)) => (value - low) / (high - low),
            _ => 0.5,
        };
        let within = if within.is_finite() {
            within.clamp(0.0, 1.0)
        } else {
            0.5
        };
        ((above - 1) as f64 + within) / (bounds.len() - 1) as f64
    }
}

/// Orders values of one type, and dates among timestamps.
fn compare(left: &Datum, right: &Datum) -> Ordering {
    if std::mem::discriminant(left) != std::mem::discriminant(right)
        && let (Some(left), Some(right)) = (magnitude(left), magnitude(right))
    {
        return left.total_cmp(&right);
    }
    left.compare(right)
}

/// A value as a number, for interpolation.
fn magnitude(value: &Datum) -> Option<f64> {
    match value {
        Datum::Numeric(number) => Some(number.to_f64_lossy()),
        Datum::Date(days) => Some(f64::from(*days) * DAY as f64),
        Datum::Time(micros) | Datum::Timestamp(micros) | Datum::TimestampTz(micros) => Some(*micros as f64),
        _ => value.as_i64().map(|number| number as f64).or_else(|| value.as_f64()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Bound::{Excluded, Included, Unbounded};

    #[test]
    fn shares_come_from_common_values_and_the_histogram() {
        // A tenth is NULL, half is 7, and the rest is spread over 0 to 400.
        let column = Distribution {
            rows: 1000.0,
            path_type: None,
            is_padded: false,
            nulls: 0.1,
            distinct: 401.0,
            common: vec![(Datum::Int4(7), 0.5)],
            histogram: [0, 100, 200, 300, 400].map(Datum::Int4).into(),
        };
        let rows = |share: f64| (share * column.rows).round();
        let [seven, fifty, far] = [7, 50, 9999].map(Datum::Int8);
        assert_eq!(rows(column.equal(&seven)), 500.0);
        assert_eq!(rows(column.equal(&fifty)), 1.0);
        assert_eq!(rows(column.equal(&Datum::Null)), 0.0);
        assert_eq!(rows(column.range((Unbounded, Excluded(&fifty)))), 550.0);
        assert_eq!(rows(column.range((Excluded(&seven), Included(&fifty)))), 43.0);
        assert_eq!(rows(column.range((Included(&far), Unbounded))), 1.0);
        assert_eq!(rows(column.range((Included(&Datum::Null), Unbounded))), 0.0);
    }
}
