//! Reads the clauses of a search side by side, so that the rarest one decides how much is read of the others.

use std::collections::BTreeSet;

use futures::StreamExt;
use txn::transaction::EntryStream;
use txn::{IndexId, Key, KeyRange, TableId};

use crate::SqlResult;
use crate::relational::runtime::Runtime;

/// About as many entries are read in the time that one row is fetched.
const ENTRIES_PER_ROW: usize = 8;
/// So few rows are fetched without a look at the other clauses.
const FEW_ROWS: usize = 4;

struct Clause {
    ranges: std::vec::IntoIter<KeyRange>,
    stream: Option<EntryStream>,
    rows: BTreeSet<Key>,
    entry_count: usize,
}

/// The keys of the rows that may have an entry in every clause, in order; `None` if there are more than `count_max`.
pub(crate) async fn candidates(
    runtime: &Runtime,
    (table, index): (TableId, IndexId),
    clauses: Vec<Vec<KeyRange>>,
    count_max: usize,
) -> SqlResult<Option<Vec<Key>>> {
    let clause = |ranges: Vec<KeyRange>| Clause {
        ranges: ranges.into_iter(),
        stream: None,
        rows: BTreeSet::new(),
        entry_count: 0,
    };
    let mut open: Vec<Clause> = clauses.into_iter().map(clause).collect();
    let mut found: Option<BTreeSet<Key>> = None;
    while let Some((at, _)) = open.iter().enumerate().min_by_key(|(_, clause)| clause.entry_count) {
        let clause = &mut open[at];
        let is_enough =
            |found: &BTreeSet<Key>| found.len() <= FEW_ROWS || clause.entry_count > found.len() * ENTRIES_PER_ROW;
        if found.as_ref().is_some_and(is_enough) {
            break;
        }
        let entries = match &mut clause.stream {
            Some(stream) => stream.next().await.transpose()?,
            None => None,
        };
        if let Some(entries) = entries {
            clause.entry_count += entries.len();
            let rows = entries.into_iter().map(|(_, row)| row);
            clause
                .rows
                .extend(rows.filter(|row| found.as_ref().is_none_or(|found| found.contains(row))));
            if clause.rows.len() > count_max {
                open.remove(at);
            }
            runtime.breathe().await?;
        } else if let Some(range) = clause.ranges.next() {
            clause.stream = Some(runtime.source.scan_index(table, index, false, range, false));
        } else {
            let mut rows = open.remove(at).rows;
            rows.retain(|row| found.as_ref().is_none_or(|found| found.contains(row)));
            found = Some(rows);
        }
    }
    Ok(found.map(|found| found.into_iter().collect()))
}
