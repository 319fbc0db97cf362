//! Scan: merges the pages of many shards into one sorted stream, and follows splits and changes of leader.

use std::cmp::Ordering;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::block::{Block, push, version_of};
use super::page::{Older, Page, PageRequest};
use crate::TxnError;
use crate::node::NodeInner;
use crate::remote::message::{Answer, ShardAsk};
use crate::replica::command::{Timestamp, decode, encode};
use crate::routing::placement::ShardId;

/// Bytes of one page from each shard together. A scan holds two such sets: it fetches one while it merges the other.
const PAGES_BYTES: usize = 16 << 20;
const PAGE_BYTES_MIN: usize = 8 << 10;
const PAGE_BYTES_MAX: usize = 1 << 20;
/// Pages that are read at a time.
const FETCHES_MAX: usize = 4;
const BATCH_BYTES: usize = 4 << 20;
/// A batch ends after this time even if it is small, so that the client can show progress.
const BATCH_TIME: Duration = Duration::from_secs(1);
/// How long a shard may go on failing.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a commit below the snapshot may take. One of many gigabytes takes minutes.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Consecutive records of a scan.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Batch {
    /// A block of records; it may be empty.
    pub records: Bytes,
    /// Whether the scan has ended.
    pub is_last: bool,
    /// The highest safe point of the pages so far (B2).
    pub safe_point: u64,
    /// Versions that the shards have read so far.
    pub read_count: u64,
    /// An estimate of all that they will read.
    pub total_count: u64,
}

impl Batch {
    /// Encodes it for the client.
    ///
    /// # Errors
    /// It is too large.
    pub fn encode(&self) -> Result<Bytes, TxnError> {
        encode(self)
    }

    /// Reverses [`encode`](Self::encode).
    ///
    /// # Errors
    /// The bytes are no batch.
    pub fn decode(bytes: &[u8]) -> Result<Batch, TxnError> {
        decode(bytes)
    }
}

/// A running scan of a snapshot.
pub struct Scan {
    node: Arc<NodeInner>,
    /// The request for a first page.
    request: PageRequest,
    permits: Arc<Semaphore>,
    sources: BinaryHeap<Source>,
    /// Every shard that was a source, with its estimated number of versions.
    totals: BTreeMap<ShardId, u64>,
    /// The last key that is no version. All shards of a table report the same clear.
    last_record: Vec<u8>,
    safe_point: Timestamp,
    read_count: u64,
}

/// One shard. Between two pages it sorts by where the next one begins, so that it is waited for exactly when it may be next.
struct Source {
    shard: ShardId,
    block: Option<Block>,
    from: Bytes,
    fetch: Option<JoinHandle<Result<Box<Page>, TxnError>>>,
}

impl Scan {
    pub(super) fn start(
        node: &Arc<NodeInner>,
        shards: &[ShardId],
        (since, at): (Timestamp, Timestamp),
        older: Older,
    ) -> Scan {
        let bytes_max = (PAGES_BYTES / shards.len().max(1)).clamp(PAGE_BYTES_MIN, PAGE_BYTES_MAX);
        let mut scan = Scan {
            node: node.clone(),
            request: PageRequest {
                from: Bytes::new(),
                since,
                at,
                older,
                bytes_max: bytes_max as u32,
            },
            permits: Arc::new(Semaphore::new(FETCHES_MAX)),
            sources: BinaryHeap::new(),
            totals: BTreeMap::new(),
            last_record: Vec::new(),
            safe_point: 0,
            read_count: 0,
        };
        shards.iter().for_each(|shard| scan.add(*shard, Bytes::new()));
        scan
    }

    /// Returns the next records. After an error, or if the future is dropped, the scan must be dropped too.
    ///
    /// # Errors
    /// A shard stays unavailable, or has collected what the snapshot needs.
    pub async fn next_batch(&mut self) -> Result<Batch, TxnError> {
        let deadline = Instant::now() + BATCH_TIME;
        let mut out = Vec::new();
        while let Some(source) = self.merge(&mut out)? {
            self.refill(source).await?;
            if Instant::now() >= deadline {
                break;
            }
        }
        Ok(Batch {
            records: out.into(),
            is_last: self.sources.is_empty(),
            safe_point: self.safe_point,
            read_count: self.read_count,
            total_count: self.totals.values().sum(),
        })
    }

    /// Appends records until the batch is full or a source needs its next page, and returns that source.
    fn merge(&mut self, out: &mut Vec<u8>) -> Result<Option<Source>, TxnError> {
        while out.len() < BATCH_BYTES {
            let Some(mut source) = self.sources.peek_mut() else {
                break;
            };
            let Some(block) = &mut source.block else {
                return Ok(Some(PeekMut::pop(source)));
            };
            if version_of(block.key()).is_some() {
                push(out, block.key(), block.value());
            } else if block.key() != self.last_record.as_slice() {
                push(out, block.key(), block.value());
                block.key().clone_into(&mut self.last_record);
            }
            if !block.advance()? {
                source.block = None;
                if source.fetch.is_none() {
                    PeekMut::pop(source);
                }
            }
        }
        Ok(None)
    }

    async fn refill(&mut self, mut source: Source) -> Result<(), TxnError> {
        let fetch = source.fetch.take().expect("a source without records has a fetch");
        let page = *fetch.await.map_err(|_| TxnError::Unavailable)??;
        self.safe_point = self.safe_point.max(page.safe_point);
        self.read_count += page.read_count;
        let total = if page.children.is_some() { 0 } else { page.total_count };
        self.totals.insert(source.shard, total);
        for child in page.children.into_iter().flatten() {
            if !self.totals.contains_key(&child) {
                self.add(child, source.from.clone());
            }
        }
        source.block = Block::open(page.records)?;
        if let Some(next) = page.next {
            source.fetch = Some(self.spawn_fetch(source.shard, next.clone()));
            source.from = next;
        }
        if source.block.is_some() || source.fetch.is_some() {
            self.sources.push(source);
        }
        Ok(())
    }

    fn add(&mut self, shard: ShardId, from: Bytes) {
        self.totals.insert(shard, 0);
        let fetch = Some(self.spawn_fetch(shard, from.clone()));
        self.sources.push(Source {
            shard,
            block: None,
            from,
            fetch,
        });
    }

    fn spawn_fetch(&self, shard: ShardId, from: Bytes) -> JoinHandle<Result<Box<Page>, TxnError>> {
        let (node, permits) = (self.node.clone(), self.permits.clone());
        let request = PageRequest {
            from,
            ..self.request.clone()
        };
        tokio::spawn(async move {
            let _permit = permits.acquire().await;
            fetch(&node, shard, request).await
        })
    }
}

impl Drop for Scan {
    fn drop(&mut self) {
        let fetches = self.sources.iter().filter_map(|source| source.fetch.as_ref());
        fetches.for_each(JoinHandle::abort);
    }
}

/// Gets a page from whoever leads a shard.
pub(super) async fn fetch(node: &Arc<NodeInner>, shard: ShardId, request: PageRequest) -> Result<Box<Page>, TxnError> {
    let (began, mut first_failure) = (Instant::now(), None);
    loop {
        let error = match node.ask_shard(shard, ShardAsk::Backup(request.clone())).await {
            Ok(Answer::Backup(Some(page))) => return Ok(page),
            Ok(Answer::Backup(None)) if began.elapsed() < COMMIT_TIMEOUT => continue,
            Ok(Answer::Backup(None)) => {
                return Err(TxnError::Limit(format!("a commit on shard {shard} stays undecided")));
            }
            Ok(other) => other.unexpected(),
            Err(error) => error,
        };
        let may_pass = error != TxnError::SnapshotTooOld && (error.is_retryable() || error.is_unavailable());
        let is_stopping = node.is_stopping.load(std::sync::atomic::Ordering::Acquire);
        if !may_pass || is_stopping || first_failure.get_or_insert_with(Instant::now).elapsed() >= FAILURE_TIMEOUT {
            return Err(error);
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

impl Source {
    fn key(&self) -> &[u8] {
        self.block.as_ref().map_or(&self.from[..], Block::key)
    }
}

/// Reversed, so that the heap yields the lowest key.
impl Ord for Source {
    fn cmp(&self, other: &Self) -> Ordering {
        other.key().cmp(self.key())
    }
}

impl PartialOrd for Source {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Source {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Source {}
