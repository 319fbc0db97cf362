//! An index that was built after a scan's snapshot has no entries there. The scan reads the table in its place.

use std::sync::Arc;

use futures::StreamExt;
use txn::{IndexId, Key, KeyRange, Selection};

use crate::modify::TableProgram;
use crate::modify::index::write_entry;
use crate::relational::memory::Reservation;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::runtime::Runtime;
use crate::{SqlError, SqlResult, SqlState};

/// The keys of the rows that ranges of an index would name, in its order.
pub(crate) async fn ordered_keys(
    runtime: &Arc<Runtime>,
    plan: &ScanPlan,
    index: IndexId,
    ranges: &[KeyRange],
) -> SqlResult<Vec<Key>> {
    let gone = || SqlError::new(SqlState::INTERNAL_ERROR, format!("index {index} is gone"));
    let catalog = runtime.session.catalog().ok_or_else(gone)?;
    let program = TableProgram::new(&catalog, &*runtime.session, &plan.table)?;
    let index = program
        .indexes
        .iter()
        .find(|own| own.index.id == index)
        .ok_or_else(gone)?;
    let context = crate::eval::EvalContext {
        session: &*runtime.session,
        parameters: &[],
        outer: &[],
    };
    let (mut entries, mut value, mut reservation) = (Vec::new(), Vec::new(), Reservation::new(runtime));
    let mut rows = runtime
        .source
        .scan(plan.table.id, &Selection::default(), KeyRange::default(), false);
    while let Some(batch) = rows.next().await {
        for (key, mut row) in batch? {
            program.complete(&mut row);
            let holds = |range: &KeyRange, value: &[u8]| {
                range.from.as_deref().is_none_or(|from| from <= value)
                    && range.to.as_deref().is_none_or(|to| value < to)
            };
            if write_entry(&mut value, index, &row, &context)?.is_some()
                && ranges.iter().any(|range| holds(range, &value))
            {
                reservation.count(value.len() + key.len() + 2 * size_of::<Key>());
                entries.push((value.clone(), Key::copy_from_slice(&key)));
            }
        }
        reservation.require()?;
        runtime.breathe().await?;
    }
    entries.sort_unstable();
    if plan.access.is_reverse() {
        entries.reverse();
    }
    Ok(entries.into_iter().map(|(_, key)| key).collect())
}
