//! Pages: parts of scans that are read for other nodes. Of rows only those travel that pass the scan's conditions.

use std::time::Duration;

use bytes::Bytes;
use storage::mvcc::Direction;
use tokio::time::Instant;

use super::message::{Answer, PageAsk, row_to_wire};
use crate::TxnError;
use crate::coordinator::scan::BATCH_COUNT_MAX;
use crate::node::NodeInner;
use crate::replica::shard::stored::Stored;

/// How long rows are looked at for one page, if few pass.
const LOOK_MAX: Duration = Duration::from_millis(20);
/// Bytes of rows after which a page ends.
const BYTES_MAX: usize = 4 << 20;

/// Reads a page, once whoever may still write there below its timestamp was waited for.
pub(super) async fn read(node: &NodeInner, stored: &Stored, ask: PageAsk) -> Result<Answer, TxnError> {
    let direction = match ask.is_reverse {
        true => Direction::Reverse,
        false => Direction::Forward,
    };
    let Some(index) = ask.index else {
        return rows(node, stored, ask, direction).await;
    };
    let (range, count_max) = ((&*ask.from, &*ask.to), ask.count_max as usize);
    let chunk = stored.scan_entries(ask.table, index, range, direction, ask.at, count_max)?;
    Ok(Answer::IndexEntries {
        items: chunk.items,
        next: chunk.next,
    })
}

async fn rows(node: &NodeInner, stored: &Stored, mut ask: PageAsk, direction: Direction) -> Result<Answer, TxnError> {
    let open = |filter: &Bytes| node.open_filter.get().and_then(|open| open(filter));
    let mut filter = ask.filter.as_ref().and_then(open);
    let (began, count_max) = (Instant::now(), ask.count_max as usize);
    let mut chunk_count = count_max;
    let (mut items, mut bytes, mut removed, mut last_removed) = (Vec::new(), 0, 0, None);
    loop {
        let (range, snapshot) = ((&*ask.from, &*ask.to), (ask.at, ask.columns.as_deref()));
        let chunk = stored.scan_rows(ask.table, range, direction, snapshot, chunk_count)?;
        for (key, row) in chunk.items {
            if filter.as_mut().is_none_or(|passes| passes(&key, &row)) {
                let row = row_to_wire(&row);
                bytes += row.len();
                items.push((key, row));
            } else {
                removed += 1;
                last_removed = Some((key, row));
            }
        }
        let is_full = items.len() >= count_max || bytes >= BYTES_MAX || began.elapsed() >= LOOK_MAX;
        match (chunk.next, direction) {
            (Some(next), Direction::Forward) if !is_full => ask.from = next,
            (Some(next), Direction::Reverse) if !is_full => ask.to = next,
            (next, _) => {
                // A row says how far this shard has come: without one, the rows that others have found before it would have to
                // wait until one passes here.
                if let (true, Some(_), Some((key, row))) = (items.is_empty(), &next, last_removed) {
                    removed -= 1;
                    items.push((key, row_to_wire(&row)));
                }
                return Ok(Answer::Rows { items, next, removed });
            }
        }
        chunk_count = (2 * chunk_count).min(BATCH_COUNT_MAX);
        // This task is dropped here if nobody waits for the page any more.
        tokio::task::yield_now().await;
    }
}
