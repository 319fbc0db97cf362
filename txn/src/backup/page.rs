//! Pages: what a shard's leader reads for a backup (B1, B2, B4, B5).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use storage::engine::View;
use storage::mvcc::{self, Clears, Effect};
use tokio::time::Instant;

use super::block::{push, version_of};
use super::meta;
use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::command::{Divided, Timestamp};
use crate::replica::machine::records::{self, Record};
use crate::replica::shard::Shard;
use crate::routing::division::{DATA, Division};
use crate::routing::placement::{META, ShardId};

/// How long one request waits for commits that are on their way.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);
const SETTLE_PAUSE: Duration = Duration::from_millis(5);
/// Bytes that one page reads at most, however few it returns.
const READ_BYTES_MAX: usize = 16 << 20;

/// What a scan returns of the versions at or below `since`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Older {
    /// Those that make up the state at `since`.
    Versions,
    /// One record without a value, at `since`, for each key that has any.
    Keys,
    /// Nothing.
    Nothing,
}

/// A request for the records from a key on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PageRequest {
    /// Empty for the first page.
    pub(crate) from: Bytes,
    pub(crate) since: Timestamp,
    pub(crate) at: Timestamp,
    pub(crate) older: Older,
    pub(crate) bytes_max: u32,
}

/// Consecutive records of one shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) records: Bytes,
    /// Where the next page begins, if there is one.
    pub(crate) next: Option<Bytes>,
    pub(crate) safe_point: Timestamp,
    /// If the shard was split: the shards that have the rest of its keys from `from` on.
    pub(crate) children: Option<[ShardId; 2]>,
    /// Versions read for this page, and an estimate of all that the shard has.
    pub(crate) read_count: u64,
    pub(crate) total_count: u64,
}

/// Reads a page. Returns `None` if a commit at or below its timestamp is still undecided.
pub(crate) async fn answer(
    node: &NodeInner,
    shard: &Arc<Shard>,
    request: PageRequest,
) -> Result<Option<Box<Page>>, TxnError> {
    if !settle(shard, request.at).await? {
        return Ok(None);
    }
    let mut head = Vec::new();
    if shard.id == META && request.from.is_empty() {
        meta::push_clock(&mut head, &node.timestamps.oracle().ahead().after(request.since));
    }
    let shard = shard.clone();
    let read = tokio::task::spawn_blocking(move || -> Result<Page, TxnError> {
        let mut page = read(&shard.view(), &shard.facts.clears, &request, head)?;
        page.total_count = shard.group.family().key_count_estimate();
        page.safe_point = shard.safe_point();
        match page.safe_point > request.at {
            true => Err(TxnError::SnapshotTooOld),
            false => Ok(page),
        }
    });
    let page = read.await.map_err(|_| TxnError::Unavailable)??;
    Ok(Some(Box::new(page)))
}

/// B1. Unlike a query, it does not wait for ACCESS EXCLUSIVE: an open DDL transaction has committed nothing.
async fn settle(shard: &Shard, at: Timestamp) -> Result<bool, TxnError> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    while Instant::now() < deadline {
        shard.confirm_lease().await?;
        shard.core().check_leads()?;
        if shard.is_cut() || shard.close(at).is_some_and(|(closed, _)| closed >= at) {
            return Ok(true);
        }
        shard.group.hurry();
        tokio::time::sleep(SETTLE_PAUSE).await;
    }
    Ok(false)
}

/// Appends a page of a family to `out`.
pub(super) fn read(view: &View, clears: &Clears, request: &PageRequest, mut out: Vec<u8>) -> Result<Page, TxnError> {
    let cut = match records::get(view, &records::single(Record::Divided))? {
        Some(Divided::Cut(division)) => Some(division),
        Some(Divided::Copying(_)) | None => None,
    };
    if request.from.is_empty() {
        push_records(view, request, &mut out)?;
    }
    let ranges = match &cut {
        Some(division) => dropped_indexes(division, clears),
        None => vec![(DATA.0.to_vec(), DATA.1.to_vec(), request.at)],
    };
    let mut walk = Walk {
        request,
        clears,
        out,
        read_count: 0,
        read_bytes: 0,
    };
    let mut next = None;
    for (from, to, until) in &ranges {
        let from = from.as_slice().max(&request.from[..]);
        if next.is_none() && from < to.as_slice() {
            next = walk.range(view, (from, to), request.at.min(*until))?;
        }
    }
    Ok(Page {
        records: walk.out.into(),
        next,
        children: cut.map(|division| division.into),
        read_count: walk.read_count,
        ..Page::default()
    })
}

/// Appends the clears, and the sequences and known paths of the meta group. A node holds all of these in memory anyway.
fn push_records(view: &View, request: &PageRequest, out: &mut Vec<u8>) -> Result<(), TxnError> {
    let is_wanted = |rest: &[u8]| {
        let timestamp = rest.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        timestamp <= request.at && (timestamp > request.since || request.older != Older::Nothing)
    };
    for kind in [Record::Clear, Record::Sequence, Record::Path] {
        for (rest, value) in records::all(view, kind)? {
            if kind != Record::Clear || is_wanted(&rest) {
                push(out, &[&records::single(kind)[..], &rest[..]].concat(), &value);
            }
        }
    }
    Ok(())
}

/// B5: the key ranges of indexes that a split has left behind, each with the last timestamp before it was dropped.
fn dropped_indexes(division: &Division, clears: &Clears) -> Vec<(Vec<u8>, Vec<u8>, Timestamp)> {
    let mut dropped = clears.until(Timestamp::MAX);
    dropped.retain(|(id, _)| division.indexes.iter().all(|place| place.index != *id));
    dropped.sort_unstable();
    let range = |(id, timestamp): (u32, Timestamp)| {
        let (from, to) = mvcc::entry_range(id, None, None);
        (from, to, timestamp.saturating_sub(1))
    };
    dropped.into_iter().map(range).collect()
}

/// A page in the making.
struct Walk<'a> {
    request: &'a PageRequest,
    clears: &'a Clears,
    out: Vec<u8>,
    read_count: u64,
    read_bytes: usize,
}

impl Walk<'_> {
    /// Appends the versions of a range up to a timestamp. Returns where to go on if the page is full.
    fn range(&mut self, view: &View, (from, to): (&[u8], &[u8]), until: Timestamp) -> Result<Option<Bytes>, TxnError> {
        let mut cursor = view.bulk_cursor(Some(from), Some(to))?;
        let mut current = Vec::new();
        let (mut needs_older, mut may_end) = (true, true);
        cursor.seek_to_first();
        while let Some((versioned, version)) = cursor.item() {
            if let Some((key, timestamp)) = version_of(versioned) {
                if key != current.as_slice() {
                    key.clone_into(&mut current);
                    (needs_older, may_end) = (true, true);
                }
                if may_end && self.is_full() {
                    return Ok(Some(Bytes::copy_from_slice(versioned)));
                }
                may_end = false;
                if timestamp <= until && timestamp > self.request.since {
                    push(&mut self.out, versioned, version);
                    // B4
                    may_end = mvcc::effect_of(version)? != Effect::Delta;
                } else if timestamp <= until && needs_older {
                    needs_older = self.push_older(versioned, (key, timestamp), version)?;
                }
            }
            self.read_count += 1;
            self.read_bytes += versioned.len() + version.len();
            cursor.next();
        }
        cursor.status()?;
        Ok(None)
    }

    /// Handles a version at or below `since`, and returns whether the next older one is needed too.
    fn push_older(
        &mut self,
        versioned: &[u8],
        (key, timestamp): (&[u8], Timestamp),
        version: &[u8],
    ) -> Result<bool, TxnError> {
        let since = self.request.since;
        match self.request.older {
            Older::Nothing => Ok(false),
            Older::Keys => {
                push(&mut self.out, &mvcc::version_key(key, since), &[]);
                Ok(false)
            }
            Older::Versions => {
                let effect = mvcc::effect_of(version)?;
                if effect == Effect::Removal || timestamp < self.clears.hidden_below(mvcc::id_of(key).as_slice(), since)
                {
                    return Ok(false);
                }
                push(&mut self.out, versioned, version);
                Ok(effect == Effect::Delta)
            }
        }
    }

    fn is_full(&self) -> bool {
        let is_large = self.out.len() >= self.request.bytes_max as usize || self.read_bytes >= READ_BYTES_MAX;
        is_large && self.read_count > 0
    }
}
