//! The graph of one index on one replica, and how it follows the rows. One thread at a time changes it.

use std::collections::VecDeque;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use ahash::{AHashMap, AHashSet};
use parking_lot::RwLock;
use storage::Datum;
use storage::memory::{Grant, Purpose};
use txn::{ColumnFeed, ColumnValue, Key};
use usearch::{IndexOptions, MetricKind, ScalarKind};
use xxhash_rust::xxh3::xxh3_64;

use super::Definition;
use super::fanout::Found;
use super::precision::tolerates_rounding;
use crate::catalog::OperatorClass;
use crate::{SqlError, SqlResult, SqlState};

/// Rows that are read and linked at a time.
const BATCH_ROWS: usize = 2048;
/// The most changed rows that a search is given to fetch (HNSW2). With more, it reads the table.
const CHANGED_MAX: usize = 2000;
/// Searches of one graph at a time, beyond one for each processor. The library keeps a workspace for each.
const EXTRA_SEARCH_COUNT: usize = 8;
/// What a row costs beside its vector, its links and its key.
const ROW_BYTES: usize = 160;

/// What the library calls a row.
type Label = u64;

pub(super) struct Graph {
    pub(super) definition: Definition,
    pub(super) feed: ColumnFeed,
    /// `None` while it is built, so that searches never wait for that.
    state: RwLock<Option<State>>,
}

struct State {
    links: usearch::Index,
    /// With a hash of the vector, which tells whether a write changed it.
    labels: AHashMap<Key, (Label, u64)>,
    keys: AHashMap<Label, Key>,
    next_label: Label,
    key_bytes: usize,
    removed_count: usize,
    /// The rows whose vectors changed last, with the timestamps.
    recent: VecDeque<(Key, u64)>,
    /// `recent` has all changes after this timestamp.
    horizon: u64,
    memory: Grant,
}

/// A vector that is still to be linked.
type Addition = (Label, Vec<f32>);

fn failed(error: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::INTERNAL_ERROR, format!("hnsw: {error}"))
}

static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, |count| count.get()));

impl Graph {
    pub(super) fn new(definition: Definition, feed: ColumnFeed) -> Self {
        let state = RwLock::new(None);
        Self {
            definition,
            feed,
            state,
        }
    }

    /// Whether [`Self::read_table`] must run before it can answer.
    pub(super) fn is_stale(&self) -> bool {
        self.feed.pending(0).is_none() || self.state.read().as_ref().is_none_or(State::is_worn)
    }

    /// The nearest keys; `None` if it cannot answer for this snapshot.
    pub(super) fn search(&self, query: &[f32], count: usize, snapshot: u64) -> Option<Found> {
        // In this order: a change is acknowledged only after the state has it.
        let pending = self.feed.pending(CHANGED_MAX + 1)?;
        let state = self.state.read();
        let state = state
            .as_ref()
            .filter(|state| state.horizon <= snapshot && pending.len() <= CHANGED_MAX)?;
        let recent = state.recent.iter().filter(|(_, at)| *at > snapshot).cloned();
        // Links need not reach every vector, and a search that asks for all of them gains nothing from links.
        let matches = match count < state.keys.len() {
            true => state.links.search(query, count).ok()?,
            false => state.links.exact_search(query, state.keys.len().max(1)).ok()?,
        };
        let nearest = matches.distances.iter().zip(&matches.keys);
        Some(Found {
            nearest: nearest
                .filter_map(|(distance, label)| Some((*distance, state.keys.get(label)?.clone())))
                .collect(),
            changed: pending.into_iter().chain(recent).map(|(key, _)| key).collect(),
            row_count: state.keys.len(),
        })
    }

    /// Stops answering, and forgets the pending changes. [`Self::read_table`] follows, with what this returns.
    pub(super) fn suspend(&self) -> Suspended {
        let state = self.state.write().take();
        self.feed.restart();
        Suspended(state)
    }

    /// Brings the graph up to the newest rows. `horizon` is a timestamp that was drawn after [`Self::suspend`].
    pub(super) fn read_table(
        &self,
        Suspended(state): Suspended,
        horizon: u64,
        is_wanted: impl Fn() -> bool,
    ) -> SqlResult<()> {
        let mut state = state.map_or_else(|| State::new(&self.definition), Ok)?;
        let mut unseen: AHashSet<Key> = state.labels.keys().cloned().collect();
        let mut from = None;
        loop {
            let (rows, next) = self.feed.scan(from, BATCH_ROWS)?;
            let mut additions = Vec::new();
            for (key, value) in rows {
                unseen.remove(&key);
                state.replace(&self.definition, key, Some(value), &mut additions)?;
            }
            if next.is_none() {
                for key in unseen.drain() {
                    state.replace(&self.definition, key, None, &mut Vec::new())?;
                }
            }
            if state.is_worn() {
                (state, unseen, from) = (State::new(&self.definition)?, AHashSet::new(), None);
                continue;
            }
            state.link(&self.definition, &additions)?;
            from = next;
            match from {
                _ if !is_wanted() => return Ok(()),
                None => break,
                Some(_) => {}
            }
        }
        (state.recent, state.horizon) = (VecDeque::new(), horizon);
        *self.state.write() = Some(state);
        Ok(())
    }

    /// Applies some pending changes, and says whether there were any.
    pub(super) fn follow(&self) -> SqlResult<bool> {
        let pending = self.feed.pending(BATCH_ROWS).unwrap_or_default();
        for (key, at) in &pending {
            let value = self.feed.get(key)?;
            let mut guard = self.state.write();
            let Some(state) = &mut *guard else { return Ok(false) };
            let mut additions = Vec::new();
            let is_changed = state.replace(&self.definition, key.clone(), value, &mut additions)?;
            // The value may be that of a later write, which then seems to change nothing.
            match state.recent.iter_mut().rev().find(|(recent, _)| recent == key) {
                Some((_, known)) => *known = (*known).max(*at),
                None if is_changed => state.remember((key.clone(), *at)),
                None => {}
            }
            if let Err(error) = state.link(&self.definition, &additions) {
                *guard = None;
                return Err(error);
            }
        }
        self.feed.acknowledge(pending.len());
        Ok(!pending.is_empty())
    }
}

/// The state of a graph that does not answer.
pub(super) struct Suspended(Option<State>);

fn empty_links(definition: &Definition, quantization: ScalarKind) -> SqlResult<usearch::Index> {
    let options = IndexOptions {
        dimensions: definition.dimensions,
        metric: match definition.class {
            OperatorClass::VectorInnerProduct => MetricKind::IP,
            OperatorClass::VectorCosine => MetricKind::Cos,
            _ => MetricKind::L2sq,
        },
        quantization,
        connectivity: definition.m.into(),
        expansion_add: definition.ef_construction.into(),
        // A search keeps at least as many candidates as it asks for.
        expansion_search: 1,
        multi: false,
    };
    usearch::Index::new(&options).map_err(failed)
}

impl State {
    fn new(definition: &Definition) -> SqlResult<State> {
        Ok(State {
            links: empty_links(definition, ScalarKind::F32)?,
            labels: AHashMap::new(),
            keys: AHashMap::new(),
            next_label: 0,
            key_bytes: 0,
            removed_count: 0,
            recent: VecDeque::new(),
            horizon: u64::MAX,
            memory: Grant::new(Purpose::Indexes),
        })
    }

    /// The library reuses the place of a removed vector without repairing the links to it, so recall falls with each removal.
    fn is_worn(&self) -> bool {
        self.removed_count > self.keys.len() / 2
    }

    /// Gives a row another value, `None` if it is gone. Says whether that changes the graph.
    fn replace(
        &mut self,
        definition: &Definition,
        key: Key,
        value: Option<ColumnValue>,
        additions: &mut Vec<Addition>,
    ) -> SqlResult<bool> {
        let bytes = match &value {
            Some(Some(Datum::Bytea(bytes))) => Some(&bytes[..]),
            Some(None) => definition.missing.as_deref(),
            _ => None,
        };
        let new = bytes.and_then(|bytes| Some((definition.elements(bytes)?, xxh3_64(bytes))));
        if self.labels.get(&key).map(|(_, hash)| hash) == new.as_ref().map(|(_, hash)| hash) {
            return Ok(false);
        }
        if let Some((label, _)) = self.labels.remove(&key) {
            self.keys.remove(&label);
            self.key_bytes -= key.len();
            self.removed_count += 1;
            self.links.remove(label).map_err(failed)?;
        }
        if let Some((elements, hash)) = new {
            self.next_label += 1;
            self.key_bytes += key.len();
            self.labels.insert(key.clone(), (self.next_label, hash));
            self.keys.insert(self.next_label, key);
            additions.push((self.next_label, elements));
        }
        Ok(true)
    }

    /// Links new vectors, on all processors if there are many.
    fn link(&mut self, definition: &Definition, additions: &[Addition]) -> SqlResult<()> {
        let count = self.keys.len();
        if self.links.size() == 0 {
            let sample: Vec<&[f32]> = additions.iter().map(|(_, elements)| elements.as_slice()).collect();
            if tolerates_rounding(&sample, definition.class == OperatorClass::VectorCosine) {
                self.links = empty_links(definition, ScalarKind::BF16)?;
            }
        }
        let element_bytes = if self.links.scalar_kind() == ScalarKind::BF16 {
            2
        } else {
            4
        };
        let row_bytes = element_bytes * definition.dimensions + 8 * usize::from(definition.m) + ROW_BYTES;
        if !self.memory.try_resize(count * row_bytes + self.key_bytes) {
            return Err(SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")
                .detail(format!(
                    "An hnsw index of {count} vectors does not fit into the memory budget."
                ))
                .hint("Raise --memory, or add nodes."));
        }
        if count > self.links.capacity() {
            let threads = *PROCESSORS + EXTRA_SEARCH_COUNT;
            self.links
                .reserve_capacity_and_threads(2 * count, threads)
                .map_err(failed)?;
        }
        let next = AtomicUsize::new(0);
        let work = || {
            while let Some((label, elements)) = additions.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.links.add(*label, elements).map_err(failed)?;
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let helpers: Vec<_> = (1..PROCESSORS.min(additions.len() / 64))
                .map(|_| scope.spawn(work))
                .collect();
            let own = work();
            helpers
                .into_iter()
                .map(|helper| helper.join().expect("linking does not panic"))
                .fold(own, Result::and)
        })
    }

    fn remember(&mut self, change: (Key, u64)) {
        if self.recent.len() == CHANGED_MAX
            && let Some((_, forgotten)) = self.recent.pop_front()
        {
            self.horizon = self.horizon.max(forgotten);
        }
        self.recent.push_back(change);
    }
}
