//! Asks the graph of every shard, on the node that leads it, and merges the answers.

use std::sync::{Arc, Weak};

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use txn::{Key, Service, ServiceId, ShardRows, Share, Transaction, TransportError};

use super::Definition;
use crate::{Executor, SqlError, SqlResult, SqlState};

const SERVICE: ServiceId = ServiceId(33);

/// What is asked of the graphs of an index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Build, and answer then.
    Build,
    /// So many of the keys that are nearest to a vector.
    Nearest(Vec<f32>, usize),
}

/// What graphs have found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Found {
    /// Distances and keys, nearest first.
    pub(super) nearest: Vec<(f32, Key)>,
    /// The rows whose vectors may differ between the graphs and the snapshot (HNSW2).
    pub(super) changed: Vec<Key>,
    /// The number of vectors in the graphs.
    pub(super) row_count: usize,
}

#[derive(Serialize, Deserialize)]
struct Ask {
    share: Share,
    definition: Definition,
    question: Question,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    /// `None` if some graph cannot answer.
    Found(Option<Found>),
    /// A build ran out of memory, with this detail.
    TooLarge(String),
}

/// `None` if any part is.
fn merge(parts: Vec<Option<Found>>, question: &Question) -> Option<Found> {
    let mut all = Found::default();
    for part in parts {
        let mut part = part?;
        all.nearest.append(&mut part.nearest);
        all.changed.append(&mut part.changed);
        all.row_count += part.row_count;
    }
    if let Question::Nearest(_, count) = question {
        all.nearest.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        // Beyond this, a shard may have nearer keys than those it gave.
        all.nearest.truncate(*count);
    }
    Some(all)
}

impl Executor {
    /// Asks all graphs of an index at a transaction's snapshot; `None` if the table must be read instead.
    ///
    /// # Errors
    /// What waiting for writers reports, and 53200 if a build does not fit into memory.
    pub async fn ask_graphs(
        self: &Arc<Self>,
        transaction: &Transaction,
        definition: &Definition,
        question: &Question,
    ) -> SqlResult<Option<Found>> {
        let Some(shares) = transaction.whole_shards(definition.table).await? else {
            return Ok(None);
        };
        let shares = &shares;
        let ask = |(node, share): &(txn::NodeId, Share)| {
            let (node, share) = (*node, share.clone());
            async move {
                if node == shares.here() {
                    return self
                        .ask_here(shares.open_uncut(&share).await?, definition, question)
                        .await;
                }
                let ask = Ask {
                    share,
                    definition: definition.clone(),
                    question: question.clone(),
                };
                let body = postcard::to_allocvec(&ask).expect("a question has no type that postcard lacks");
                let answer = shares.transport().ask(node, SERVICE, body.into()).await.ok();
                match answer.and_then(|bytes| postcard::from_bytes(&bytes).ok()) {
                    Some(Answer::Found(found)) => Ok(found),
                    Some(Answer::TooLarge(detail)) => {
                        Err(SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory").detail(detail))
                    }
                    None => Ok(None),
                }
            }
        };
        Ok(merge(try_join_all(shares.by_node().iter().map(ask)).await?, question))
    }

    async fn ask_here(
        self: &Arc<Self>,
        shards: Option<Vec<ShardRows>>,
        definition: &Definition,
        question: &Question,
    ) -> SqlResult<Option<Found>> {
        let Some(shards) = shards else { return Ok(None) };
        let graphs: Vec<_> = shards
            .into_iter()
            .map(|rows| (self.graph(definition, &rows), rows.snapshot()))
            .collect();
        let Question::Nearest(query, count) = question else {
            let built = try_join_all(graphs.iter().map(|(kept, _)| kept.built())).await;
            // Whatever else went wrong is tried again when the index is used.
            return built
                .err()
                .filter(|error| error.code() == SqlState::OUT_OF_MEMORY)
                .map_or(Ok(None), Err);
        };
        let found = graphs
            .iter()
            .map(|(kept, snapshot)| kept.graph.search(query, *count, *snapshot));
        Ok(merge(found.collect(), question))
    }
}

struct Answering(Weak<Executor>);

/// Begins to answer other nodes.
pub(crate) fn serve(executor: &Arc<Executor>) {
    executor
        .node
        .serve(SERVICE, Arc::new(Answering(Arc::downgrade(executor))));
}

#[async_trait]
impl Service for Answering {
    async fn answer(&self, _: txn::NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let executor = self.0.upgrade();
        let executor = executor.ok_or_else(|| TransportError::Unreachable("the node is shutting down".into()))?;
        let failed = |error: postcard::Error| TransportError::Failed(error.to_string());
        let ask: Ask = postcard::from_bytes(&body).map_err(failed)?;
        let shards = executor.node.open_share_uncut(&ask.share).await.ok().flatten();
        let answer = match executor.ask_here(shards, &ask.definition, &ask.question).await {
            Ok(found) => Answer::Found(found),
            Err(error) => Answer::TooLarge(error.fields().detail.clone().unwrap_or_default()),
        };
        Ok(postcard::to_allocvec(&answer).map_err(failed)?.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Ask>()
            .of::<Answer>()
            .check("src/vector/golden_messages.txt");
    }
}
