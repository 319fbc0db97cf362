//! Estimates a column's distribution from a sample: NULLs, distinct values, common values, histogram and correlation.

use storage::Datum;

use super::sample::Sample;
use crate::catalog::statistics::{ColumnStatistics, encode};
use crate::types::{self, function as functions};

/// Most common values, and most groups of a histogram.
const ENTRIES_MAX: usize = 100;
/// Bytes of values stored for a table's columns together: its catalog entry is read again after every DDL statement.
const TABLE_BYTES_MAX: usize = 64 << 10;
/// Beyond this share of the rows, the number of distinct values is taken to grow with the table.
const GROWING_SHARE: f64 = 0.1;

/// A value, and the place of its row in the scan.
type Placed<'a> = (&'a Datum, u64);

/// The statistics of one column of a sample that has rows; the table has `column_count` columns.
pub(super) fn of(sample: &Sample, column: usize, column_count: usize) -> ColumnStatistics {
    let sampled = sample.rows().len();
    assert!(sampled > 0, "an empty table has no distribution");
    let cells = sample.rows().iter().map(|row| (&row.cells[column], row.index));
    let present: Vec<_> = cells
        .filter(|(cell, _)| !matches!(cell.value, Some(Datum::Null)))
        .collect();
    let bytes: usize = present.iter().map(|(cell, _)| cell.width).sum();
    let type_oid = sample.type_of(column).oid;
    let fixed_width = types::info(type_oid).and_then(|info| usize::try_from(info.length).ok());
    let mut statistics = ColumnStatistics {
        type_oid,
        null_fraction: share(sampled - present.len(), sampled),
        width: bytes.checked_div(present.len()).or(fixed_width).unwrap_or(0) as u32,
        ..ColumnStatistics::default()
    };
    if present.is_empty() || functions::less(type_oid).is_none() {
        return statistics;
    }

    let kept = present
        .iter()
        .filter_map(|(cell, index)| Some((cell.value.as_ref()?, *index)));
    let mut sorted: Vec<Placed<'_>> = kept.collect();
    sorted.sort_by(|a, b| a.0.compare(b.0).then(a.1.cmp(&b.1)));
    let groups: Vec<&[Placed<'_>]> = sorted.chunk_by(|a, b| a.0.compare(b.0).is_eq()).collect();
    let repeated = groups.iter().filter(|group| group.len() > 1).count();
    // A value that was too large to keep is taken to be unique.
    let unique = groups.len() - repeated + (present.len() - sorted.len());
    statistics.distinct = distinct(sample, present.len(), unique, repeated);
    statistics.correlation = correlation(&sorted);

    let mut entries = ENTRIES_MAX;
    // If no value was seen just once, the sample probably has all that there are.
    let is_complete = sample.row_count() == sampled as u64 || (unique == 0 && repeated <= ENTRIES_MAX);
    while entries > 0 {
        let (common, rest) = split_common(&groups, entries, is_complete);
        let text = |value: &Datum| encode(type_oid, value);
        let common = common
            .iter()
            .map(|group| Some((text(group[0].0)?, share(group.len(), sampled))));
        let common: Vec<(String, f32)> = common.flatten().collect();
        let histogram: Vec<String> = bounds(&rest, entries).into_iter().filter_map(text).collect();
        let texts = common.iter().map(|(text, _)| text).chain(&histogram);
        if texts.map(String::len).sum::<usize>() <= TABLE_BYTES_MAX / column_count {
            (statistics.common, statistics.histogram) = (common, histogram);
            break;
        }
        entries /= 2;
    }
    statistics
}

fn share(part: usize, whole: usize) -> f32 {
    (part as f64 / whole as f64) as f32
}

/// The number of distinct values in the table, of `present` sampled values that are not NULL.
fn distinct(sample: &Sample, present: usize, unique: usize, repeated: usize) -> f32 {
    let rows = sample.row_count() as f64;
    let sampled_share = sample.rows().len() as f64 / rows;
    let seen = (unique + repeated) as f64;
    // The first-order jackknife: the more values were seen just once, the more were missed.
    let missed = (1.0 - sampled_share) * unique as f64 / present as f64;
    let estimate = (seen / (1.0 - missed)).round();
    match repeated == 0 || estimate > GROWING_SHARE * rows {
        true => -(estimate / rows).min(1.0) as f32,
        false => estimate as f32,
    }
}

/// Up to `entries` groups of equal values that stand out, the largest first; and the others in ascending order.
fn split_common<'a, 'v>(
    groups: &[&'a [Placed<'v>]],
    entries: usize,
    is_complete: bool,
) -> (Vec<&'a [Placed<'v>]>, Vec<&'a [Placed<'v>]>) {
    let mean = groups.iter().map(|group| group.len()).sum::<usize>() as f64 / groups.len() as f64;
    // In a partial sample a count up to three standard deviations above the mean may be chance.
    let by_chance = if is_complete { 1.0 } else { mean + 3.0 * mean.sqrt() };
    let mut chosen: Vec<usize> = (0..groups.len())
        .filter(|at| groups[*at].len() as f64 > by_chance)
        .collect();
    chosen.sort_by_key(|at| std::cmp::Reverse(groups[*at].len()));
    chosen.truncate(entries);
    let rest = (0..groups.len()).filter(|at| !chosen.contains(at));
    (
        chosen.iter().map(|at| groups[*at]).collect(),
        rest.map(|at| groups[at]).collect(),
    )
}

/// The first and last value of ascending groups, and evenly spaced ones between them.
fn bounds<'v>(groups: &[&[Placed<'v>]], entries: usize) -> Vec<&'v Datum> {
    let steps = groups.len().saturating_sub(1).min(entries);
    if steps == 0 {
        return Vec::new();
    }
    let values: Vec<&Datum> = groups
        .iter()
        .flat_map(|group| group.iter().map(|(value, _)| *value))
        .collect();
    (0..=steps)
        .map(|step| values[step * (values.len() - 1) / steps])
        .collect()
}

/// Spearman's coefficient between the order of the values and the order of the scan.
fn correlation(sorted: &[Placed<'_>]) -> Option<f32> {
    let mut ranks: Vec<usize> = (0..sorted.len()).collect();
    ranks.sort_by_key(|rank| sorted[*rank].1);
    let squares: f64 = ranks
        .iter()
        .enumerate()
        .map(|(at, rank)| (at.abs_diff(*rank) as f64).powi(2))
        .sum();
    let count = sorted.len() as f64;
    (sorted.len() > 1).then(|| (1.0 - 6.0 * squares / (count * (count * count - 1.0))) as f32)
}
