//! Founding: shards for databases with a number of replicas of their own, on the leader of the meta group.
//!
//! ```text
//!   a database asks ─► numbers and founders (recorded) ─► each founder opens a replica ─► all are led ─► they own ranges (recorded)
//!                                                            with exactly these voters, and is told again until they are led
//! ```
//! Who leads the meta group next goes on, and founds what was recorded: founders that were chosen anew could elect a second leader.
//! Only shards that nobody can lead any more get other founders, with another number.
//!
//! From its record on a new group is also the reconciler's: nobody is decommissioned who may be its only replica.

use std::collections::BTreeMap;
use std::sync::Arc;

use consensus::reconcile::{self, Cluster};
use consensus::{GroupId, NodeId};
use futures::future::join_all;

use super::manager::{STEP_TIMEOUT, ask, record};
use super::message::{Answer, Ask};
use super::records::{ClusterChange, Recorded};
use super::splitting::{ShardView, change};
use crate::TxnError;
use crate::node::NodeInner;
use crate::routing::placement::{META, ShardId};
use crate::routing::shard_map::{Founding, ShardMap};
use crate::shard_set::ShardSet;
use crate::timestamp::oracle::clock_ms;

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// A founder that answers is to open its replica.
    Found(NodeId, Founding),
    /// Nobody can lead the shard any more.
    Replace(ShardId),
    /// All shards of the set are led.
    Finish(ShardSet),
    /// A replica of a shard that was given up.
    Close(NodeId, ShardId),
}

/// What comes next.
fn plan(map: &ShardMap, views: &BTreeMap<ShardId, ShardView>, can_found: impl Fn(&[NodeId]) -> bool) -> Vec<Step> {
    let holders = |shard: ShardId| views.get(&shard).map_or(&[][..], |view| &view.nodes);
    let is_led = |founding: &Founding| views.get(&founding.shard).is_some_and(|view| view.leader.is_some());
    let mut steps = Vec::new();
    for set in ShardSet::ALL {
        let (led, open): (Vec<&Founding>, Vec<&Founding>) = map
            .unfounded()
            .filter(|founding| founding.set == set)
            .partition(|founding| is_led(founding));
        if open.is_empty() && !led.is_empty() {
            steps.push(Step::Finish(set));
        }
        for founding in open {
            if !can_found(&founding.founders) {
                steps.push(Step::Replace(founding.shard));
                continue;
            }
            // Every node that answers has a replica of the meta group.
            let there = founding.founders.iter().filter(|node| holders(META).contains(node));
            steps.extend(there.map(|node| Step::Found(*node, founding.clone())));
        }
    }
    for shard in map.given_up() {
        steps.extend(holders(*shard).iter().map(|node| Step::Close(*node, *shard)));
    }
    steps
}

/// One round; `cluster` is missing while the node is alone. Whether the next one should come soon.
pub(super) async fn round(
    node: &Arc<NodeInner>,
    recorded: &Recorded,
    cluster: Option<&Cluster>,
) -> Result<bool, TxnError> {
    let map = recorded.shards(&node.placement).map;
    let can_found = |founders: &[NodeId]| cluster.is_none_or(|cluster| reconcile::can_found(cluster, founders));
    let steps = plan(&map, &node.cluster.shard_views(), can_found);
    // Without a step a founder is waited for that does not answer.
    let is_busy = !steps.is_empty();
    let mut orders = Vec::new();
    for step in steps {
        match step {
            Step::Found(target, founding) => orders.push((target, Ask::Found(founding))),
            Step::Close(target, shard) => orders.push((target, close(shard))),
            Step::Replace(shard) => replace(node, recorded, &map, shard).await?,
            Step::Finish(set) => finish(node, set).await?,
        }
    }
    give(node, orders).await;
    Ok(is_busy)
}

fn close(shard: ShardId) -> Ask {
    Ask::Close {
        group: GroupId(u64::from(shard)),
        // No membership counts: nobody may ever use this group.
        membership_index: u64::MAX,
    }
}

async fn replace(node: &Arc<NodeInner>, recorded: &Recorded, map: &ShardMap, shard: ShardId) -> Result<(), TxnError> {
    let replicas = map.set_of(shard).replicas().unwrap_or_default();
    let chosen = choose(node, recorded, replicas, &[map.next_number()]);
    let Some(founders) = chosen.and_then(|founders| founders.into_iter().next()) else {
        return Ok(());
    };
    tracing::warn!(shard, ?founders, "a shard lost its founders, and is founded by others");
    change(node, |map| {
        map.replace(shard, founders);
        Ok(())
    })
    .await
}

async fn finish(node: &Arc<NodeInner>, set: ShardSet) -> Result<(), TxnError> {
    node.crash_point("founding: finish").await;
    change(node, |map| {
        map.finish_founding(set);
        Ok(())
    })
    .await?;
    tracing::info!(?set, shards = ?node.placement.map().owners(set), "a set of shards is founded");
    Ok(())
}

async fn give(node: &Arc<NodeInner>, orders: Vec<(NodeId, Ask)>) {
    if !orders.is_empty() {
        node.crash_point("founding: order").await;
    }
    let given = orders.into_iter().map(|(target, order)| async move {
        let answer = tokio::time::timeout(STEP_TIMEOUT, ask(node, target, order)).await;
        if !matches!(answer, Ok(Ok(Answer::Done))) {
            tracing::debug!(target, ?answer, "a step of founding shards is to be done again");
        }
    });
    join_all(given).await;
}

/// Founders of shards of these numbers. `None` while too little is known of the nodes.
fn choose(node: &NodeInner, recorded: &Recorded, replicas: u32, shards: &[ShardId]) -> Option<Vec<Vec<NodeId>>> {
    if recorded.nodes.len() < 2 {
        return Some(vec![vec![node.groups.node()]; shards.len()]);
    }
    let (cluster, is_known) = node.cluster.view(node, recorded);
    let groups: Vec<GroupId> = shards.iter().map(|shard| GroupId(u64::from(*shard))).collect();
    let founders = reconcile::founders(&cluster, &groups, replicas as usize);
    (is_known && founders.iter().all(|founders| !founders.is_empty())).then_some(founders)
}

/// Begins to found a set unless it is there, on the leader of the meta group: as many shards as the cluster began with.
pub(super) async fn begin(node: &Arc<NodeInner>, set: ShardSet) -> Result<Answer, TxnError> {
    let Some(replicas) = set.replicas() else {
        return Ok(Answer::Done);
    };
    let _one_at_a_time = node.cluster.changing.lock().await;
    let meta = node.local_leader(META).ok_or(TxnError::Unavailable)?;
    let recorded = Recorded::read(&meta.view())?;
    let mut shards = recorded.shards(&node.placement);
    let next = shards.map.next_number();
    let numbers: Vec<ShardId> = (next..next + node.placement.founded_count()).collect();
    let Some(founders) = choose(node, &recorded, replicas, &numbers) else {
        // A leader that is new asks the nodes first: the next question finds it wiser.
        return Ok(Answer::NotLeader(None));
    };
    let before = shards.map.clone();
    shards.map.found(set, founders, clock_ms()).map_err(TxnError::Limit)?;
    if shards.map != before {
        record(node, ClusterChange::Shards(shards)).await?;
        node.crash_point("founding: begun").await;
        node.cluster.wake.notify_one();
    }
    Ok(Answer::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(leader: Option<NodeId>, nodes: &[NodeId]) -> ShardView {
        ShardView {
            leader,
            nodes: nodes.to_vec(),
            ..ShardView::default()
        }
    }

    #[test]
    fn founders_are_told_until_all_shards_of_the_set_are_led() {
        let mut map = ShardMap::new(1);
        map.found(ShardSet::Three, vec![vec![1, 2, 3], vec![2, 3, 4]], 0)
            .unwrap();
        let [first, second] = [0, 1].map(|at| map.unfounded().nth(at).unwrap().clone());
        let mut views = BTreeMap::from([(META, view(Some(1), &[1, 2, 4]))]);
        let found = |node, founding: &Founding| Step::Found(node, founding.clone());
        let next = |map: &ShardMap, views: &BTreeMap<ShardId, ShardView>| plan(map, views, |_| true);
        let all = [found(1, &first), found(2, &first), found(2, &second), found(4, &second)];
        assert_eq!(next(&map, &views), all, "node 3 does not answer");
        views.insert(first.shard, view(Some(1), &[1, 2]));
        assert_eq!(next(&map, &views), all[2..]);
        views.insert(second.shard, view(Some(4), &[2, 4]));
        assert_eq!(next(&map, &views), [Step::Finish(ShardSet::Three)]);
        map.finish_founding(ShardSet::Three);
        assert!(next(&map, &views).is_empty());
    }

    #[test]
    fn a_shard_whose_founders_are_lost_is_given_up_and_its_replicas_are_closed() {
        let mut map = ShardMap::new(1);
        map.found(ShardSet::One, vec![vec![1], vec![2]], 0).unwrap();
        let mut views = BTreeMap::from([(META, view(Some(1), &[1])), (2, view(Some(1), &[1]))]);
        let next = |map: &ShardMap, views: &BTreeMap<ShardId, ShardView>| plan(map, views, |founders| founders != [2]);
        assert_eq!(next(&map, &views), [Step::Replace(3)]);
        map.replace(3, vec![1]);
        let new = map.unfounded().find(|founding| founding.shard == 4).unwrap().clone();
        views.insert(3, view(None, &[2]));
        assert_eq!(next(&map, &views), [Step::Found(1, new), Step::Close(2, 3)]);
    }
}
