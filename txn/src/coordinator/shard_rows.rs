//! Parts of a scan: rows of one shard by themselves, for who needs no order between shards and reads them where they lie.
//!
//! ```text
//!   Transaction::parts   ─► ShardRows of every shard, from this node's replicas
//!   Transaction::shares  ─► Shares: node 1 reads shards 1 4, node 2 reads 2 5, node 3 reads 3
//!                               └─ Share ── travels ──► Node::open_share ─► ShardRows, where the shards are led
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::{NodeId, Transport};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use storage::StorageError;
use storage::mvcc::{self, RowRef, Segment, Stretch, Walked};

use crate::coordinator::interrupt::Interrupt;
use crate::coordinator::transaction::Inner;
use crate::locks::Owner;
use crate::node::NodeInner;
use crate::remote::client::LAG_MAX;
use crate::remote::message::Reach;
use crate::replica::command::Timestamp;
use crate::replica::shard::asker::Asker;
use crate::replica::shard::stored::Stored;
use crate::routing::placement::ShardId;
use crate::timestamp::closed::Reader;
use crate::{KeyRange, Node, TableId, TxnError};

/// Parts that a scan has at least, if there are so many rows: for as many threads.
const PARTS_MIN: usize = 8;

static PROCESSORS: std::sync::LazyLock<usize> =
    std::sync::LazyLock::new(|| std::thread::available_parallelism().map_or(1, |count| count.get()));

/// How long a node waits for its replica when it was given a share as the leader, and another one leads by now. Unlike other
/// scans, a share cannot be fetched in pages.
const SHARE_LAG_MAX: Duration = Duration::from_secs(5);

/// Rows that are counted without a break. What is read at once of larger ones counts for as many.
const ROWS_COUNTED: usize = 8192;

/// Fewer rows at the end of a range are not cached, so that the bounds of queries do not cut a table into crumbs.
const SEGMENT_ROWS_MIN: usize = 128;

/// What is left of some of a shard's rows in a range of a table, at the snapshot of the statement that asked for it.
#[derive(Clone)]
pub struct ShardRows {
    pub(super) stored: Stored,
    /// `None` if the statement runs on another node, which keeps its snapshot and stops who reads for it.
    scan: Option<Arc<OpenScan>>,
    pub(super) table: TableId,
    pub(super) at: Timestamp,
    from: Bytes,
    to: Bytes,
}

/// Keeps the snapshot of a statement while one of its scans is read.
struct OpenScan(Arc<Inner>);

impl Drop for OpenScan {
    fn drop(&mut self) {
        self.0.state.lock().open_scans -= 1;
    }
}

/// What one node reads of a scan: these shards' rows in ranges of a table, at a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    owner: Owner,
    table: TableId,
    /// Version of the table that the statement was planned for.
    planned: Option<u64>,
    at: Timestamp,
    /// Whether the snapshot is one of the past, for which nobody is waited for.
    is_past: bool,
    ranges: Vec<(Bytes, Bytes)>,
    shards: Vec<ShardId>,
}

/// A scan that several nodes share. Keeps the statement's snapshot.
pub struct Shares {
    /// By node, in order.
    by_node: Vec<(NodeId, Share)>,
    scan: Arc<OpenScan>,
}

/// Whether the rows of one shard are opened in several parts.
#[derive(Clone, Copy)]
enum Cut {
    ForThreads,
    Never,
}

/// Why a visit ended early.
enum Stop<E> {
    Storage(StorageError),
    Visitor(E),
}

impl<E> From<StorageError> for Stop<E> {
    fn from(error: StorageError) -> Self {
        Stop::Storage(error)
    }
}

impl ShardRows {
    /// Whether there are more than so many rows; a part that cannot be read has none. Large rows count for several, which would
    /// take as long to read.
    pub async fn has_more_than(&self, count: usize) -> bool {
        let (mut rest, mut seen) = (self.clone(), 0);
        loop {
            if let Some(segment) = rest.segment() {
                seen += segment.row_count();
                rest.from = segment.end().clone();
                if seen > count {
                    return true;
                }
                continue;
            }
            let wanted = (count - seen).saturating_add(1).min(ROWS_COUNTED);
            let mut found = 0;
            let mut visit = |_: &[u8], _: RowRef<'_>| {
                found += 1;
                Ok::<(), TxnError>(())
            };
            if !rest.visit(wanted, &mut visit).unwrap_or(false) {
                return false;
            }
            // It ended early: the rows are large.
            seen += if found < wanted { ROWS_COUNTED } else { found };
            if seen > count {
                return true;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Calls `visit` with the key and the row of the next rows, `count_max` at most; says whether there may be more.
    ///
    /// # Errors
    /// What reading or `visit` returns.
    pub fn visit<E: From<TxnError>>(
        &mut self,
        count_max: usize,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<bool, E> {
        let Some(next) = self.read((&self.from, &self.to), count_max, visit)?.next else {
            return Ok(false);
        };
        self.from = next;
        Ok(true)
    }

    fn read<E: From<TxnError>>(
        &self,
        range: (&[u8], &[u8]),
        count_max: usize,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<Walked, E> {
        self.check()?;
        let mut visit = |key: &[u8], row: RowRef<'_>| visit(key, row).map_err(Stop::Visitor);
        let walked = match self
            .stored
            .visit_rows(self.table, range, self.at, count_max, &mut visit)
        {
            Ok(walked) => walked,
            Err(Stop::Visitor(error)) => return Err(error),
            Err(Stop::Storage(error)) => return Err(TxnError::from(error).into()),
        };
        self.check()?;
        Ok(walked)
    }

    fn check(&self) -> Result<(), TxnError> {
        if let Some(scan) = &self.scan {
            scan.0.interrupt.check()?;
        }
        self.stored.check_snapshot(self.at)
    }

    /// Whether all rows were read.
    pub fn is_done(&self) -> bool {
        self.from >= self.to
    }

    /// The cached segment that the next rows are, if there is one.
    pub fn segment(&self) -> Option<Arc<Segment>> {
        match self.stored.facts.cache.stretch((&self.from, &self.to), self.at) {
            Stretch::Cached(segment) => Some(segment),
            Stretch::Until(_) => None,
        }
    }

    /// Moves behind what [`Self::segment`] gave. Its rows are visited if `visit` is given.
    ///
    /// # Errors
    /// As [`Self::visit`].
    pub fn pass<E: From<TxnError>>(
        &mut self,
        segment: &Segment,
        visit: Option<&mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>>,
    ) -> Result<(), E> {
        if let Some(visit) = visit {
            while let Some(next) = self.read((&self.from, segment.end()), usize::MAX, visit)?.next {
                self.from = next;
            }
        }
        self.from = segment.end().clone();
        Ok(self.check()?)
    }

    /// Visits the next rows, up to the next cached segment at most, and returns them as a new segment if they can be one.
    ///
    /// # Errors
    /// As [`Self::visit`].
    pub fn visit_segment<E: From<TxnError>>(
        &mut self,
        count_max: usize,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<Option<Arc<Segment>>, E> {
        let facts = &self.stored.facts;
        let ticket = facts.cache.ticket();
        let to = match facts.cache.stretch((&self.from, &self.to), self.at) {
            Stretch::Cached(segment) => segment.end().clone(),
            Stretch::Until(to) => to,
        };
        let mut count = 0;
        let walked = self.read((&self.from, &to), count_max, &mut |key, row| {
            count += 1;
            visit(key, row)
        })?;
        let is_current = !walked.has_newer && facts.clears.hidden_below(&[self.table], u64::MAX) <= self.at;
        let is_worth_it = walked.next.is_some() || count >= SEGMENT_ROWS_MIN;
        let from = std::mem::replace(&mut self.from, walked.next.unwrap_or(to));
        let add = || facts.cache.add_segment(ticket, (&from, &self.from), self.at, count);
        Ok((is_current && is_worth_it && from < self.from).then(add).flatten())
    }
}

/// Parts of ranges of a table; `None` if rows have to be merged with what the transaction wrote, or lie elsewhere.
pub(crate) async fn parts(
    inner: &Arc<Inner>,
    table: TableId,
    ranges: &[KeyRange],
) -> Result<Option<Vec<ShardRows>>, TxnError> {
    match whole(inner, table, ranges).await? {
        Some((whole, scan)) => {
            open(
                &inner.node,
                inner.asker(),
                &whole,
                Some(&scan),
                (LAG_MAX, Cut::ForThreads),
            )
            .await
        }
        None => Ok(None),
    }
}

/// The same, divided among the nodes that lead the shards (of a snapshot of the past: that are nearest); `None` also if that is
/// this one for all of them.
pub(crate) async fn shares(
    inner: &Arc<Inner>,
    table: TableId,
    ranges: &[KeyRange],
) -> Result<Option<Shares>, TxnError> {
    if inner.node.peers().is_empty() {
        return Ok(None);
    }
    let shares = divide(inner, table, ranges).await?;
    Ok(shares.filter(|shares| shares.by_node.iter().any(|(node, _)| *node != shares.here())))
}

async fn divide(inner: &Arc<Inner>, table: TableId, ranges: &[KeyRange]) -> Result<Option<Shares>, TxnError> {
    let Some((whole, scan)) = whole(inner, table, ranges).await? else {
        return Ok(None);
    };
    let here = inner.node.groups.node();
    let mut shards: BTreeMap<NodeId, Vec<ShardId>> = BTreeMap::new();
    for shard in &whole.shards {
        let reader = match whole.is_past {
            true => inner.node.nearest(*shard, whole.at),
            false => inner.node.leading(*shard),
        };
        if reader.is_none() && inner.node.replicas.get(*shard).is_none() {
            return Ok(None);
        }
        // Without a leader that is known this node looks for one.
        shards.entry(reader.unwrap_or(here)).or_default().push(*shard);
    }
    let share = |(node, shards)| {
        let share = Share {
            shards,
            ..whole.clone()
        };
        (node, share)
    };
    Ok(Some(Shares {
        by_node: shards.into_iter().map(share).collect(),
        scan,
    }))
}

/// All there is of ranges of a table, for a statement that neither locks what it reads nor has written to it.
async fn whole(
    inner: &Arc<Inner>,
    table: TableId,
    ranges: &[KeyRange],
) -> Result<Option<(Share, Arc<OpenScan>)>, TxnError> {
    if inner.reads_under_locks() || inner.usable()?.buffer.has_rows_of(table) {
        return Ok(None);
    }
    let at = inner.snapshot().await?;
    let (planned, is_past) = {
        let mut state = inner.usable()?;
        state.open_scans += 1;
        (state.planned_for(table), state.past_ms.is_some())
    };
    let scan = Arc::new(OpenScan(inner.clone()));
    let range = |range: &KeyRange| {
        let (from, to) = mvcc::row_range(table, range.from.as_deref(), range.to.as_deref());
        (from.into(), to.into())
    };
    let whole = Share {
        owner: inner.owner,
        table,
        planned,
        at,
        is_past,
        ranges: ranges.iter().map(range).collect(),
        shards: match ranges {
            [range] => inner.node.placement.range(table, range).into_vec(),
            _ => inner.node.placement.table(table).into_vec(),
        },
    };
    Ok(Some((whole, scan)))
}

/// Opens a share on this node, once its replicas have all there is at the snapshot; `None` if they have not, or there is none.
async fn open(
    node: &Arc<NodeInner>,
    asker: Asker<'_>,
    share: &Share,
    scan: Option<&Arc<OpenScan>>,
    how: (Duration, Cut),
) -> Result<Option<Vec<ShardRows>>, TxnError> {
    let mut share = share.clone();
    loop {
        match open_parts(node, asker, &share, scan, how).await {
            // It was split: the shards that own its rows now have all it had at the snapshot.
            Err(TxnError::Moved { shard }) => {
                let owners = node.placement.owners_after(shard, asker.interrupt).await?;
                share.shards.retain(|id| *id != shard);
                share.shards.extend(owners);
            }
            opened => return opened,
        }
    }
}

async fn open_parts(
    node: &Arc<NodeInner>,
    asker: Asker<'_>,
    share: &Share,
    scan: Option<&Arc<OpenScan>>,
    (lag_max, cut): (Duration, Cut),
) -> Result<Option<Vec<ShardRows>>, TxnError> {
    let mut parts = Vec::new();
    for (from, to) in &share.ranges {
        let wanted = |id: &ShardId| {
            let reach = Reach {
                table: share.table,
                planned: share.planned,
                index: None,
                from: from.clone(),
                to: to.clone(),
                at: share.at,
            };
            let reader = node.reader(*id, share.at, share.is_past);
            async move {
                match reader {
                    Reader::Replica(stored) => stored.check_version(reach.table, reach.planned).map(|()| Some(stored)),
                    Reader::Leader(shard) => shard.stored_at(asker, reach, lag_max).await,
                }
            }
        };
        // All at once: some are asked of other nodes.
        let found = try_join_all(share.shards.iter().map(wanted)).await?;
        let pieces = PARTS_MIN
            .max(2 * *PROCESSORS)
            .div_ceil((share.ranges.len() * share.shards.len()).max(1));
        for stored in found {
            let Some(stored) = stored else { return Ok(None) };
            let cuts = match cut {
                Cut::ForThreads => mvcc::cut_rows(&stored.view(), (from, to), pieces)?,
                Cut::Never => Vec::new(),
            };
            let mut cuts: Vec<Bytes> = cuts.iter().map(|cut| stored.facts.cache.align(cut)).collect();
            // Segments may have changed between two of them.
            cuts.retain(|cut| cut > from);
            cuts.sort_unstable();
            cuts.dedup();
            let ends = cuts.iter().chain([to]);
            parts.extend([from].into_iter().chain(&cuts).zip(ends).map(|(from, to)| ShardRows {
                stored: stored.clone(),
                scan: scan.cloned(),
                table: share.table,
                at: share.at,
                from: from.clone(),
                to: to.clone(),
            }));
        }
    }
    Ok(Some(parts))
}

impl Shares {
    /// The nodes that take part, and what each reads.
    pub fn by_node(&self) -> &[(NodeId, Share)] {
        &self.by_node
    }

    /// The node the statement runs on.
    pub fn here(&self) -> NodeId {
        self.scan.0.node.groups.node()
    }

    /// The way to the nodes.
    pub fn transport(&self) -> &Arc<dyn Transport> {
        self.scan.0.node.groups.transport()
    }

    /// Opens a share on this node, whoever it was meant for.
    ///
    /// # Errors
    /// What waiting for writers below the snapshot reports. `None`: this node has no replica, or it lags.
    pub async fn open(&self, share: &Share) -> Result<Option<Vec<ShardRows>>, TxnError> {
        let inner = &self.scan.0;
        open(
            &inner.node,
            inner.asker(),
            share,
            Some(&self.scan),
            (SHARE_LAG_MAX, Cut::ForThreads),
        )
        .await
    }

    /// As [`Self::open`], in one part for each shard.
    ///
    /// # Errors
    /// The same.
    pub async fn open_uncut(&self, share: &Share) -> Result<Option<Vec<ShardRows>>, TxnError> {
        let inner = &self.scan.0;
        open(
            &inner.node,
            inner.asker(),
            share,
            Some(&self.scan),
            (SHARE_LAG_MAX, Cut::Never),
        )
        .await
    }
}

impl crate::Transaction {
    /// As [`shares`](Self::shares) of a whole table, also if this node leads all its shards.
    ///
    /// # Errors
    /// What drawing the snapshot reports.
    pub async fn whole_shards(&self, table: TableId) -> Result<Option<Shares>, TxnError> {
        divide(&self.inner, table, &[KeyRange::default()]).await
    }

    /// The timestamp of the snapshot, which is drawn if there is none yet.
    ///
    /// # Errors
    /// What drawing it reports.
    pub async fn snapshot(&self) -> Result<u64, TxnError> {
        self.inner.snapshot().await
    }

    /// As [`parts`](Self::parts) of a whole table, in key order; `None` also if it has several shards.
    ///
    /// # Errors
    /// What waiting for writers below the snapshot reports.
    pub async fn ordered_parts(&self, table: TableId) -> Result<Option<Vec<ShardRows>>, TxnError> {
        if self.inner.node.placement.table(table).len() > 1 {
            return Ok(None);
        }
        let parts = parts(&self.inner, table, &[KeyRange::default()]).await?;
        // It may have been split meanwhile.
        Ok(parts.filter(|parts| parts.windows(2).all(|pair| pair[0].to == pair[1].from)))
    }
}

impl Node {
    /// Opens what a statement of another node wants this one to read.
    ///
    /// # Errors
    /// As [`Shares::open`].
    pub async fn open_share(&self, share: &Share) -> Result<Option<Vec<ShardRows>>, TxnError> {
        self.open_for_peer(share, Cut::ForThreads).await
    }

    /// As [`Self::open_share`], in one part for each shard.
    ///
    /// # Errors
    /// The same.
    pub async fn open_share_uncut(&self, share: &Share) -> Result<Option<Vec<ShardRows>>, TxnError> {
        self.open_for_peer(share, Cut::Never).await
    }

    async fn open_for_peer(&self, share: &Share, cut: Cut) -> Result<Option<Vec<ShardRows>>, TxnError> {
        let interrupt = Interrupt::default();
        let asker = Asker {
            owner: share.owner,
            interrupt: &interrupt,
        };
        open(&self.inner, asker, share, None, (SHARE_LAG_MAX, cut)).await
    }
}
