//! The graphs of a node. Each has a task that builds it, keeps it up to date, and drops it when it is of no more use.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;
use txn::{ShardRows, TransactionOptions};

use super::Definition;
use super::graph::Graph;
use crate::{Executor, SqlError, SqlResult, SqlState};

/// The time between two looks for changes. Until then searches fetch the changed rows themselves.
const PAUSE: Duration = Duration::from_millis(20);
/// The time after which a graph that could not be built is tried again.
const RETRY: Duration = Duration::from_secs(30);
/// How long an unused graph is kept after another node has taken over its shard.
const IDLE_MAX: Duration = Duration::from_secs(600);
/// How long a graph is kept whose index is not in the catalog: CREATE INDEX may not have committed yet.
const UNKNOWN_MAX: Duration = Duration::from_secs(10);

/// See the module.
#[derive(Default)]
pub(crate) struct Graphs(Mutex<Vec<Arc<Kept>>>);

pub(super) struct Kept {
    pub(super) graph: Graph,
    used: Mutex<Instant>,
    /// The outcome of the last build.
    built: watch::Sender<Option<SqlResult<()>>>,
}

impl Kept {
    /// Waits for the first build.
    pub(super) async fn built(&self) -> SqlResult<()> {
        let mut outcomes = self.built.subscribe();
        let outcome = outcomes.wait_for(Option::is_some).await;
        outcome.ok().and_then(|outcome| outcome.clone()).unwrap_or(Ok(()))
    }
}

impl Executor {
    /// The graph of an index on the replica of some rows. A new one starts to be built.
    pub(super) fn graph(self: &Arc<Self>, definition: &Definition, rows: &ShardRows) -> Arc<Kept> {
        let mut all = self.graphs.0.lock();
        if let Some(kept) = all
            .iter()
            .find(|kept| kept.graph.definition == *definition && kept.graph.feed.is_of(rows))
        {
            *kept.used.lock() = Instant::now();
            return kept.clone();
        }
        let kept = Arc::new(Kept {
            graph: Graph::new(definition.clone(), rows.feed(definition.column)),
            used: Mutex::new(Instant::now()),
            built: watch::Sender::new(None),
        });
        all.push(kept.clone());
        tokio::spawn(maintain(Arc::downgrade(self), kept.clone()));
        kept
    }

    fn has_use_for(&self, kept: &Kept) -> bool {
        let Definition {
            table,
            index,
            dimensions,
            ..
        } = kept.graph.definition;
        let catalog = self.last_catalog();
        let mut indexes = catalog
            .iter()
            .filter_map(|catalog| catalog.relations.get(&table))
            .flat_map(|table| &table.indexes);
        let is_defined = indexes.any(|known| known.id == index && known.keys[0].ty.modifier as usize == dimensions);
        let mut used = kept.used.lock();
        if kept.built.receiver_count() > 0 {
            *used = Instant::now();
        }
        let is_recent = used.elapsed() < if is_defined { IDLE_MAX } else { UNKNOWN_MAX };
        kept.graph
            .feed
            .is_led_here()
            .is_some_and(|is_led| is_led && is_defined || is_recent)
    }
}

async fn maintain(executor: Weak<Executor>, kept: Arc<Kept>) {
    let mut retry_at = Instant::now();
    while executor.upgrade().is_some_and(|executor| executor.has_use_for(&kept)) {
        let outcome = if kept.graph.is_stale() && retry_at <= Instant::now() {
            let outcome = build(&executor, &kept).await;
            kept.built.send_replace(Some(outcome.clone()));
            outcome.map(|()| false)
        } else if !kept.graph.is_stale() && kept.graph.feed.pending(1).is_some_and(|pending| !pending.is_empty()) {
            let kept = kept.clone();
            aside(move || kept.graph.follow()).await
        } else {
            Ok(false)
        };
        if let Err(error) = &outcome {
            tracing::warn!(index = kept.graph.definition.index, %error, "an hnsw index is not used for now");
            retry_at = Instant::now() + RETRY;
            drop(kept.graph.suspend());
        }
        if !matches!(outcome, Ok(true)) {
            tokio::time::sleep(PAUSE).await;
        }
    }
    kept.built.send_replace(Some(Ok(())));
    if let Some(executor) = executor.upgrade() {
        executor.graphs.0.lock().retain(|other| !Arc::ptr_eq(other, &kept));
    }
}

async fn build(executor: &Weak<Executor>, kept: &Arc<Kept>) -> SqlResult<()> {
    // A build uses all processors.
    static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let _turn = TURN.lock().await;
    let suspended = kept.graph.suspend();
    let Some(transaction) = executor
        .upgrade()
        .map(|executor| executor.node.begin(TransactionOptions::default()))
    else {
        return Ok(());
    };
    let horizon = transaction.snapshot().await?;
    drop(transaction);
    let (executor, kept) = (executor.clone(), kept.clone());
    let read = move || {
        let is_wanted = || executor.upgrade().is_some_and(|executor| executor.has_use_for(&kept));
        kept.graph.read_table(suspended, horizon, is_wanted)
    };
    aside(read).await
}

async fn aside<T: Send + 'static>(work: impl FnOnce() -> SqlResult<T> + Send + 'static) -> SqlResult<T> {
    let ended = tokio::task::spawn_blocking(work).await;
    ended.map_err(|error| SqlError::new(SqlState::INTERNAL_ERROR, error.to_string()))?
}
