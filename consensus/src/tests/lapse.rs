//! A leader whose lease lapses keeps the commands that it has accepted.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster::Cluster;
use super::network::Network;
use super::{PATIENCE, options, serving, set, value};
use crate::proposer::Submission;
use crate::types::Command;
use crate::{ConsensusError, Group, LAPSE_MAX, Members, Proposal};

/// Three voters of which the first leads, and its term. Nobody stands for election.
async fn led_by_the_first() -> (Cluster, u64) {
    let mut cluster = Cluster::start(Network::in_memory(), [1]).await;
    let term = serving(cluster.group(1)).await.term;
    for id in [2, 3] {
        cluster.open(id, Members::Unknown).await;
        cluster.group(1).add_learner(id).await.unwrap();
    }
    // A busy machine may lose the lease even here.
    while cluster.group(1).change_voters(BTreeSet::from([1, 2, 3])).await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // Not earlier: a new replica allows itself elections when it has caught up.
    for id in [2, 3] {
        cluster.caught_up(id, 1).await;
        cluster.group(id).raft.runtime_config().elect(false);
    }
    until(|| cluster.group(1).is_lease_open() && !cluster.group(1).is_alone()).await;
    (cluster, term)
}

async fn until(condition: impl Fn() -> bool) {
    let waited = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waited).await.expect("in time");
}

/// Cuts the leader off until openraft refuses its commands.
async fn isolate_until_refusing(cluster: &Cluster) {
    cluster.network.isolate(1);
    until(|| !cluster.group(1).is_lease_open()).await;
    // openraft was told of unanswered heartbeats for as long as our lease lasted.
    tokio::time::sleep(options(1).election_max * 2).await;
    let refused = cluster.group(1).propose(set("probe", 0)).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { .. })), "{refused:?}");
}

fn submit_late(group: &Group, term: u64, count: u32) -> Vec<Proposal> {
    let admit = |number| {
        let command = Command(set("k", number), None);
        let (completion, proposal) = group.admit(command.0.len(), false).unwrap();
        let submission = Submission {
            term,
            command,
            completion,
        };
        (submission, proposal)
    };
    let (submissions, proposals) = (0..count).map(admit).unzip();
    group.proposer.submit_late(submissions);
    proposals
}

async fn assert_applied_in_order(group: &Group, proposals: Vec<Proposal>) {
    let last = proposals.len() - 1;
    let applied = futures::future::try_join_all(proposals).await.unwrap();
    assert!(applied.is_sorted_by_key(|applied| applied.index), "{applied:?}");
    assert_eq!(value(group, "k"), Some(last.to_string()));
}

#[tokio::test(flavor = "multi_thread")]
async fn q1_commands_proposed_just_after_the_lease_lapsed_are_applied_in_order() {
    let (cluster, term) = led_by_the_first().await;
    let leader = cluster.group(1);
    let propose = |number| leader.try_propose_in(term, set("k", number), false, None).unwrap();
    cluster.network.isolate(1);
    until(|| !leader.is_lease_open()).await;
    let proposals = (0..50).map(propose).collect();
    cluster.network.heal();
    assert_applied_in_order(leader, proposals).await;
    assert_eq!(*leader.refusals().borrow(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn q1_commands_that_openraft_returns_are_applied_in_order() {
    let (cluster, term) = led_by_the_first().await;
    let leader = cluster.group(1);
    isolate_until_refusing(&cluster).await;
    let refusals = *leader.refusals().borrow();
    let proposals = submit_late(leader, term, 5);
    leader.raft.with_raft_state(|_| ()).await.unwrap();
    cluster.network.heal();
    assert_applied_in_order(leader, proposals).await;
    assert_eq!(*leader.refusals().borrow(), refusals);
}

#[tokio::test(flavor = "multi_thread")]
async fn q2_a_held_command_is_refused_when_another_node_leads() {
    let (cluster, term) = led_by_the_first().await;
    isolate_until_refusing(&cluster).await;
    let held = submit_late(cluster.group(1), term, 1).remove(0);
    tokio::time::sleep(LAPSE_MAX).await;
    let late = cluster.group(1).try_propose_in(term, set("k", 1), false, None);
    assert!(matches!(late, Err(ConsensusError::NotLeader { .. })));
    cluster.group(2).raft.runtime_config().elect(true);
    cluster.group(3).raft.runtime_config().elect(true);
    let next = cluster.leader_among(&[2, 3]).await;
    cluster.network.heal();
    assert!(matches!(held.await, Err(ConsensusError::NotLeader { .. })));
    assert_eq!(value(cluster.group(next), "k"), None);
}
