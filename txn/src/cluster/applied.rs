//! How far all replicas of a shard have applied its log, found by asking the other nodes.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::manager::ask;
use super::message::{Answer, Ask};
use crate::node::NodeInner;
use crate::replica::Replica;

/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_secs(1);

impl NodeInner {
    /// This node's replicas, each with an entry that all members of its group have applied; 0 if one does not answer.
    pub(crate) async fn applied_everywhere(self: &Arc<Self>) -> Vec<(Arc<Replica>, u64)> {
        let asked = self.peers().into_iter().map(|peer| async move {
            let answer = tokio::time::timeout(TIMEOUT, ask(self, peer, Ask::Report { safe_point: 0 })).await;
            (peer, answer)
        });
        let mut applied = HashMap::new();
        for (peer, answer) in futures::future::join_all(asked).await {
            if let Ok(Ok(Answer::Report(report))) = answer {
                applied.extend(
                    report
                        .replicas
                        .iter()
                        .map(|replica| ((peer, replica.group), replica.applied)),
                );
            }
        }
        let least = |replica: Arc<Replica>| {
            let (group, membership) = (replica.group.id(), replica.group.membership());
            let others = membership.nodes().filter(|member| *member != self.groups.node());
            let indexes = others.map(|member| applied.get(&(member, group)).copied().unwrap_or(0));
            let index = indexes.fold(replica.group.applied_index(), u64::min);
            (replica, index)
        };
        self.replicas.all().into_iter().map(least).collect()
    }
}
