//! Splitting: which shards are split, and what comes next, on the leader of the meta group (PROTOCOL.md §6).
//!
//! ```text
//!   too large, or asked for ─► begin (recorded) ─► Copy ─► every replica has copied ─► Cut ─► both halves are led ─► done (recorded)
//!                                  └── nothing is recorded of what is between: it follows from what the replicas report
//! ```
//! So whoever leads the meta group next goes on, and a step that was lost or done twice does no harm, as with moves of replicas.
//! The record of the end is the new shard map: from then on transactions ask the halves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use consensus::{GroupId, NodeId};
use tokio::time::Instant;

use super::manager::{STEP_TIMEOUT, ask, record};
use super::message::{Answer, Ask, Divide, Report, Stage};
use super::records::{ClusterChange, Recorded};
use super::transfer::DRAIN_BUDGET;
use crate::TxnError;
use crate::node::NodeInner;
use crate::routing::placement::{META, ShardId};
use crate::routing::shard_map::{ShardMap, Split};
use crate::timestamp::oracle::clock_ms;

/// Shards that are split at a time because they are too large. Those that wait until nobody is in their way hold up no others.
const SPLITS_MAX: usize = 1;
/// Time between two looks at halves that nobody leads yet: transactions wait for them.
const HALVES_PAUSE: Duration = Duration::from_millis(10);

/// A shard as its replicas report it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ShardView {
    /// Who leads and serves.
    pub(super) leader: Option<NodeId>,
    /// What the leader says.
    pub(super) stage: Stage,
    /// Whether every replica that was heard of has copied.
    pub(super) is_copied: bool,
    /// Bytes of the leader's replica.
    pub(super) bytes: u64,
    /// Who has a replica.
    pub(super) nodes: Vec<NodeId>,
}

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Begin {
        shard: ShardId,
        is_patient: bool,
    },
    Order(NodeId, Split, Divide),
    Finish(ShardId),
    /// The halves will be led in a moment.
    Await,
}

/// The shards of all reports that came in the last round.
pub(super) fn views<'a>(reports: impl Iterator<Item = (NodeId, &'a Report)>) -> BTreeMap<ShardId, ShardView> {
    let mut views: BTreeMap<ShardId, ShardView> = BTreeMap::new();
    let mut terms: BTreeMap<ShardId, u64> = BTreeMap::new();
    for (node, report) in reports {
        for replica in &report.replicas {
            let Ok(shard) = ShardId::try_from(replica.group.0) else {
                continue;
            };
            let view = views.entry(shard).or_insert_with(|| ShardView {
                is_copied: true,
                ..ShardView::default()
            });
            view.nodes.push(node);
            view.is_copied &= replica.stage >= Stage::Copied;
            let term = terms.entry(shard).or_default();
            if replica.membership.is_some() && replica.term >= *term {
                *term = replica.term;
                view.leader = Some(node);
                view.stage = replica.stage;
                view.bytes = replica.bytes;
            }
        }
    }
    views
}

/// What comes next. Shards of more than `split_above` bytes are split, and those of more than `bytes_max` urgently.
/// `may_split` tells of shards that nothing else is done with.
pub(super) fn plan(
    map: &ShardMap,
    (split_above, bytes_max): (u64, u64),
    views: &BTreeMap<ShardId, ShardView>,
    may_split: impl Fn(ShardId) -> bool,
) -> Vec<Step> {
    let leader = |shard: ShardId| views.get(&shard).and_then(|view| view.leader);
    let is_too_large = |shard: ShardId| views.get(&shard).is_some_and(|view| view.bytes > bytes_max);
    // It may have grown since it began.
    let is_patient = |split: &Split| split.is_patient() && !is_too_large(split.shard);
    let mut steps: Vec<Step> = Vec::new();
    for split in map.in_progress() {
        let Some(view) = views.get(&split.shard) else { continue };
        let Some(node) = view.leader else { continue };
        match view.stage {
            Stage::Whole => steps.push(Step::Order(node, *split, Divide::Copy)),
            Stage::Copying | Stage::Copied if view.is_copied => {
                let is_patient = is_patient(split);
                steps.push(Step::Order(node, *split, Divide::Cut { is_patient }));
            }
            Stage::Copying | Stage::Copied => {}
            Stage::Cut if split.into.iter().all(|half| leader(*half).is_some()) => {
                steps.push(Step::Finish(split.shard))
            }
            Stage::Cut => steps.push(Step::Await),
        }
    }
    let is_large = |shard: &ShardId| {
        views
            .get(shard)
            .is_some_and(|view| view.leader.is_some() && view.bytes > split_above)
    };
    let mut large: Vec<ShardId> = map.shards().into_iter().filter(is_large).collect();
    large.retain(|shard| map.in_progress().all(|split| split.shard != *shard) && may_split(*shard));
    large.sort_by_key(|shard| std::cmp::Reverse(views[shard].bytes));
    let mut count = map.in_progress().count();
    let mut urgent_count = map.in_progress().filter(|split| !is_patient(split)).count();
    for shard in large {
        let is_patient = !is_too_large(shard);
        let ahead = match is_patient {
            true => count,
            false => urgent_count,
        };
        if ahead < SPLITS_MAX {
            steps.push(Step::Begin { shard, is_patient });
            count += 1;
            urgent_count += usize::from(!is_patient);
        }
    }
    steps
}

/// How splits stand after a round.
pub(super) struct Progress {
    /// The next round should come soon.
    pub(super) is_busy: bool,
    /// A shard is cut, and its halves are not in the map yet.
    pub(super) is_switching: bool,
}

/// One round.
pub(super) async fn round(node: &Arc<NodeInner>, recorded: &Recorded) -> Result<Progress, TxnError> {
    let shards = recorded.shards(&node.placement);
    let views = node.cluster.shard_views();
    let is_moving = |shard: ShardId| recorded.moves.contains_key(&GroupId(u64::from(shard)));
    let nodes: BTreeSet<NodeId> = views.values().flat_map(|view| view.nodes.iter().copied()).collect();
    let limits = (shards.split_above(nodes.len()), shards.bytes_max);
    let steps = plan(&shards.map, limits, &views, |shard| !is_moving(shard));
    let (mut is_held_up, began) = (false, Instant::now());
    let mut is_switching = steps.iter().any(|step| matches!(step, Step::Await | Step::Finish(_)));
    for step in steps {
        match step {
            Step::Begin { shard, is_patient } => {
                tracing::info!(shard, bytes = views[&shard].bytes, "a shard is too large");
                if let Err(error) = begin(node, shard, is_patient).await {
                    tracing::warn!(shard, %error, "a shard that is too large is not split");
                }
            }
            // A drain would delay the new map, and wait for transactions that wait for that map.
            Step::Order(_, _, Divide::Cut { .. }) if is_switching || began.elapsed() >= DRAIN_BUDGET => {}
            Step::Order(target, split, divide) => {
                let point = match divide {
                    Divide::Copy => "split: copy",
                    Divide::Cut { .. } => "split: cut",
                };
                node.crash_point(point).await;
                let order = ask(node, target, Ask::Divide(split, divide));
                let answer = tokio::time::timeout(STEP_TIMEOUT, order)
                    .await
                    .ok()
                    .and_then(Result::ok);
                let (group, is_cut) = (GroupId(u64::from(split.shard)), divide != Divide::Copy);
                let is_postponed = is_cut && node.cluster.postponed.note(group, "a split", answer.as_ref());
                if matches!(answer, Some(Answer::Done)) {
                    is_switching |= is_cut;
                    // The next step need not wait for the next round.
                    node.cluster.wake.notify_one();
                } else if !is_postponed {
                    tracing::debug!(?split, ?divide, ?answer, "a step of a split is to be done again");
                    is_held_up = true;
                }
            }
            Step::Finish(shard) => {
                node.crash_point("split: finish").await;
                change(node, |map| {
                    map.finish(shard);
                    Ok(())
                })
                .await?;
                tracing::info!(shard, halves = ?node.placement.map().halves(shard), "a shard was split");
            }
            Step::Await => {
                tokio::time::sleep(HALVES_PAUSE).await;
                node.cluster.wake.notify_one();
            }
        }
    }
    Ok(Progress {
        is_busy: !is_held_up && node.placement.map().in_progress().next().is_some(),
        is_switching,
    })
}

/// Begins to split a shard, on the leader of the meta group; if that is patient, it delays transactions for less long.
///
/// # Errors
/// [`TxnError::Limit`] with the reason if it cannot be split.
pub(super) async fn begin(node: &Arc<NodeInner>, shard: ShardId, is_patient: bool) -> Result<(), TxnError> {
    let begin = match is_patient {
        true => ShardMap::begin_patiently,
        false => ShardMap::begin,
    };
    change(node, |map| begin(map, shard, clock_ms()).map(drop)).await?;
    tracing::info!(shard, "a shard begins to be split");
    node.cluster.wake.notify_one();
    Ok(())
}

/// Changes the shard map.
pub(super) async fn change(
    node: &Arc<NodeInner>,
    change: impl FnOnce(&mut ShardMap) -> Result<(), String>,
) -> Result<(), TxnError> {
    let _one_at_a_time = node.cluster.changing.lock().await;
    let meta = node.local_leader(META).ok_or(TxnError::Unavailable)?;
    let mut shards = Recorded::read(&meta.view())?.shards(&node.placement);
    change(&mut shards.map).map_err(TxnError::Limit)?;
    record(node, ClusterChange::Shards(shards)).await
}

/// Sets from how many bytes on a shard is split, on the leader of the meta group.
pub(crate) async fn limit(node: &Arc<NodeInner>, bytes_max: u64) -> Result<(), TxnError> {
    let _one_at_a_time = node.cluster.changing.lock().await;
    let meta = node.local_leader(META).ok_or(TxnError::Unavailable)?;
    let mut shards = Recorded::read(&meta.view())?.shards(&node.placement);
    shards.bytes_max = bytes_max;
    record(node, ClusterChange::Shards(shards)).await?;
    node.cluster.wake.notify_one();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(node: NodeId, stage: Stage, is_copied: bool) -> ShardView {
        ShardView {
            leader: Some(node),
            stage,
            is_copied,
            bytes: 100,
            nodes: vec![node],
        }
    }

    #[test]
    fn each_step_follows_from_the_record_and_from_what_replicas_report() {
        let mut map = ShardMap::new(2);
        let mut views = BTreeMap::from([(1, view(7, Stage::Whole, false)), (2, view(8, Stage::Whole, false))]);
        let next = |map: &ShardMap, views: &BTreeMap<ShardId, ShardView>| plan(map, (100, 200), views, |_| true);
        assert!(next(&map, &views).is_empty(), "nothing is above the limit");
        let split = map.begin_patiently(2, 0).unwrap();
        assert_eq!(next(&map, &views), [Step::Order(8, split, Divide::Copy)]);
        views.insert(2, view(8, Stage::Copied, false));
        assert!(next(&map, &views).is_empty(), "another replica copies");
        // Another leader, which has copied as well.
        views.insert(2, view(9, Stage::Copying, true));
        assert_eq!(
            next(&map, &views),
            [Step::Order(9, split, Divide::Cut { is_patient: true })]
        );
        views.insert(2, view(9, Stage::Cut, true));
        assert_eq!(next(&map, &views), [Step::Await]);
        views.insert(3, view(9, Stage::Whole, false));
        assert_eq!(next(&map, &views), [Step::Await], "one half has no leader yet");
        views.insert(4, view(7, Stage::Whole, false));
        assert_eq!(next(&map, &views), [Step::Finish(2)]);
        map.finish(2);
        assert!(next(&map, &views).is_empty());
        views.get_mut(&2).unwrap().leader = None;
        assert!(next(&map, &views).is_empty());
    }

    #[test]
    fn the_largest_shard_is_split_first_and_one_at_a_time() {
        let mut map = ShardMap::new(3);
        let of_bytes = |bytes| ShardView {
            bytes,
            ..view(1, Stage::Whole, false)
        };
        let mut views = BTreeMap::from([(1, of_bytes(101)), (2, of_bytes(300)), (3, of_bytes(200))]);
        let begin = |shard, is_patient| [Step::Begin { shard, is_patient }];
        assert_eq!(plan(&map, (100, 200), &views, |_| true), begin(2, false));
        assert_eq!(plan(&map, (100, 200), &views, |shard| shard != 2), begin(3, true));
        let split = map.begin(2, 0).unwrap();
        let next = |views: &BTreeMap<ShardId, ShardView>| plan(&map, (100, 200), views, |_| true);
        assert_eq!(next(&views), [Step::Order(1, split, Divide::Copy)]);
        // It is urgent by now.
        let (stage, is_copied) = (Stage::Copied, true);
        views.insert(
            2,
            ShardView {
                stage,
                is_copied,
                ..of_bytes(300)
            },
        );
        let cut = Divide::Cut { is_patient: false };
        assert_eq!(next(&views), [Step::Order(1, split, cut)]);
    }

    #[test]
    fn a_patient_split_holds_up_no_other_and_stays_patient() {
        let mut map = ShardMap::new(3);
        let view = |stage, bytes| ShardView {
            bytes,
            ..view(1, stage, true)
        };
        let mut views = BTreeMap::from([(1, view(Stage::Copied, 150)), (2, view(Stage::Whole, 150))]);
        let split = map.begin_patiently(1, 0).unwrap();
        let cut = |is_patient| Step::Order(1, split, Divide::Cut { is_patient });
        let next = |views: &BTreeMap<ShardId, ShardView>, split_above| plan(&map, (split_above, 200), views, |_| true);
        assert_eq!(next(&views, 100), [cut(true)], "another one that has time");
        // As if fewer nodes had answered.
        assert_eq!(next(&views, 200), [cut(true)]);
        views.insert(3, view(Stage::Whole, 201));
        let begin = Step::Begin {
            shard: 3,
            is_patient: false,
        };
        assert_eq!(next(&views, 100), [cut(true), begin]);
        views.insert(1, view(Stage::Copied, 201));
        assert_eq!(next(&views, 100), [cut(false)], "it has grown, and comes first");
    }
}
