//! Three replicas of a group in one process, over the transport in memory and over sockets: elections, hand-over, catching
//! up, leases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use openraft::raft::VoteRequest;
use openraft::vote::RaftVote;
use parking_lot::Mutex;
use storage::{Engine, EngineError, EngineOptions};
use tempfile::TempDir;

use super::network::Network;
use super::{Counting, PATIENCE, options, serving, set, value, wait_for};
use crate::types::{TypeConfig, Vote};
use crate::{
    ConsensusError, Group, GroupId, Groups, GroupsOptions, Members, NodeId, Request, Response, Role, ServiceId,
    Transport, TransportError,
};

const GROUP: GroupId = GroupId(3);

pub(super) struct Node {
    pub(super) groups: Arc<Groups>,
    pub(super) group: Arc<Group>,
    pub(super) machine: Arc<Counting>,
}

pub(super) struct Cluster {
    pub(super) network: Network,
    directories: BTreeMap<NodeId, TempDir>,
    pub(super) nodes: BTreeMap<NodeId, Node>,
}

impl Cluster {
    pub(super) async fn start(network: Network, ids: impl IntoIterator<Item = NodeId>) -> Cluster {
        let ids: BTreeSet<NodeId> = ids.into_iter().collect();
        let directories = ids.iter().map(|id| (*id, tempfile::tempdir().unwrap())).collect();
        let mut cluster = Cluster {
            network,
            directories,
            nodes: BTreeMap::new(),
        };
        for id in &ids {
            cluster.open(*id, Members::Voters(ids.clone())).await;
        }
        cluster
    }

    pub(super) async fn open(&mut self, id: NodeId, members: Members) {
        self.open_with(options(id), members).await;
    }

    async fn open_with(&mut self, options: GroupsOptions, members: Members) {
        let transport = self.network.end(options.node).await;
        self.open_over(transport, options, members).await;
    }

    pub(super) async fn open_over(&mut self, transport: Arc<dyn Transport>, options: GroupsOptions, members: Members) {
        let id = options.node;
        let directory = self
            .directories
            .entry(id)
            .or_insert_with(|| tempfile::tempdir().unwrap());
        let groups = Groups::open(reopen(directory.path()).await, transport, options).unwrap();
        self.network.connect(&groups);
        let machine = Arc::new(Counting::default());
        let group = groups.open_group(GROUP, machine.clone(), members).await.unwrap();
        self.nodes.insert(id, Node { groups, group, machine });
    }

    pub(super) async fn close(&mut self, id: NodeId) {
        let node = self.nodes.remove(&id).unwrap();
        node.groups.shutdown(false).await.unwrap();
        self.network.disconnect(id);
    }

    pub(super) fn group(&self, id: NodeId) -> &Arc<Group> {
        &self.nodes[&id].group
    }

    /// Waits until one of these nodes serves.
    pub(super) async fn leader_among(&self, ids: &[NodeId]) -> NodeId {
        let waits = ids.iter().map(|id| {
            Box::pin(async move {
                serving(self.group(*id)).await;
                *id
            })
        });
        futures::future::select_all(waits).await.0
    }

    /// Takes a snapshot, and waits until only it has the first entries.
    pub(super) async fn purge(&self, id: NodeId) {
        let group = self.group(id);
        group.snapshot(PATIENCE).await.unwrap();
        group.raft.trigger().purge_log(group.applied_index()).await.unwrap();
        let purged =
            |metrics: &openraft::RaftMetrics<TypeConfig>| metrics.purged.is_some_and(|purged| purged.index > 10);
        let waiting = group.raft.wait(Some(PATIENCE));
        waiting.metrics(purged, "purged").await.unwrap();
    }

    /// Waits until a node has applied as much as another has now.
    pub(super) async fn caught_up(&self, id: NodeId, with: NodeId) {
        let index = self.group(with).applied_index();
        let applied = |metrics: &openraft::RaftMetrics<TypeConfig>| {
            metrics.last_applied.is_some_and(|applied| applied.index >= index)
        };
        self.group(id)
            .raft
            .wait(Some(PATIENCE))
            .metrics(applied, "caught up")
            .await
            .unwrap();
    }

    /// Waits until a leader knows that a replica has all of its log.
    async fn matched(&self, id: NodeId, leader: NodeId) {
        let matched = async {
            while self.group(leader).membership().lags.get(&id) != Some(&0) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(PATIENCE, matched).await.expect("in time");
    }
}

/// The tests, over both transports.
macro_rules! over_both {
    ($($name:ident),+ $(,)?) => {
        mod in_memory {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $name() {
                Box::pin(super::$name(super::Network::in_memory())).await;
            })+
        }
        mod over_sockets {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $name() {
                Box::pin(super::$name(super::Network::over_sockets())).await;
            })+
        }
    };
}

over_both! {
    all_replicas_apply_the_same,
    a_follower_refuses_and_names_the_leader,
    an_isolated_leader_is_replaced_and_its_unanswered_proposal_is_not_answered_yes,
    a_follower_that_missed_what_was_purged_catches_up_by_a_snapshot,
    c5_a_follower_that_missed_less_than_a_snapshot_is_taken_after_is_sent_the_log,
    c4_leadership_is_handed_over_on_request_and_the_old_leader_reads_no_more,
    c4_a_leader_whose_successor_does_not_come_reads_no_more,
    a_leader_hands_over_to_nobody_who_lags,
    c4_a_restarted_voter_refuses_votes_for_one_lease,
    c4_a_restarted_voter_asks_for_no_votes_for_one_lease,
    replicas_are_added_and_removed,
    a_replica_without_anything_has_not_caught_up_with_a_short_log,
    c4_a_leader_that_is_removed_reads_no_more_when_another_leads,
}

async fn all_replicas_apply_the_same(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let proposals: Vec<_> = (0..200)
        .map(|number| cluster.group(leader).propose(set(number, number)))
        .collect();
    for proposal in proposals {
        proposal.await.unwrap();
    }
    let seen = cluster.nodes[&leader].machine.seen.lock().clone();
    for id in 1..=3 {
        cluster.caught_up(id, leader).await;
        assert_eq!(value(cluster.group(id), "199").as_deref(), Some("199"));
        assert_eq!(*cluster.nodes[&id].machine.seen.lock(), seen);
    }
}

async fn a_follower_refuses_and_names_the_leader(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let follower = (1..=3).find(|id| *id != leader).unwrap();
    wait_for(cluster.group(follower), |now| now.leader == Some(leader)).await;
    let refused = cluster.group(follower).propose(set("k", 1)).await;
    assert!(
        matches!(refused, Err(ConsensusError::NotLeader { leader: Some(hint) }) if hint == leader),
        "{refused:?}"
    );
    assert!(!cluster.group(follower).is_lease_open());
    assert!(matches!(
        cluster.group(follower).ensure_linearizable().await,
        Err(ConsensusError::NotLeader { .. })
    ));
    cluster.group(leader).ensure_linearizable().await.unwrap();
}

async fn an_isolated_leader_is_replaced_and_its_unanswered_proposal_is_not_answered_yes(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let old = cluster.leader_among(&[1, 2, 3]).await;
    cluster.group(old).propose(set("k", "before")).await.unwrap();
    assert!(wait_for_lease(cluster.group(old)).await);
    cluster.network.isolate(old);
    let lost = cluster.group(old).propose(set("k", "lost"));
    let others: Vec<NodeId> = (1..=3).filter(|id| *id != old).collect();
    let new = cluster.leader_among(&others).await;
    // C4: two leases never overlap.
    assert!(
        !cluster.group(old).is_lease_open(),
        "the old leader would read what the new one overwrites"
    );
    assert!(cluster.group(new).current_leadership().term > cluster.group(old).current_leadership().term);
    cluster.group(new).propose(set("k", "after")).await.unwrap();
    cluster.network.heal();
    let lost = tokio::time::timeout(PATIENCE, lost)
        .await
        .expect("answered once the truth is known");
    assert!(matches!(lost, Err(ConsensusError::OutcomeUnknown)), "{lost:?}");
    wait_for(cluster.group(old), |now| now.leader == Some(new)).await;
    cluster.caught_up(old, new).await;
    assert_eq!(value(cluster.group(old), "k").as_deref(), Some("after"));
}

async fn a_follower_that_missed_what_was_purged_catches_up_by_a_snapshot(network: Network) {
    let mut cluster = Cluster::start(network, 1..=3).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let behind = (1..=3).find(|id| *id != leader).unwrap();
    cluster.group(leader).propose(set("early", "bird")).await.unwrap();
    cluster.close(behind).await;
    for number in 0..300 {
        cluster.group(leader).propose(set(number, number)).await.unwrap();
    }
    cluster.purge(leader).await;
    // What is applied after the snapshot comes by the log.
    cluster.group(leader).propose(set("late", "worm")).await.unwrap();
    cluster.open(behind, Members::Unknown).await;
    cluster.caught_up(behind, leader).await;
    for (key, expected) in [("early", "bird"), ("0", "0"), ("299", "299"), ("late", "worm")] {
        assert_eq!(value(cluster.group(behind), key).as_deref(), Some(expected));
    }
    assert!(
        cluster.nodes[&behind].machine.seen.lock().len() < 250,
        "the snapshot replaced most of the log"
    );
    assert!(
        cluster.group(behind).family().shard().unwrap().1 > 1,
        "installed into a new family"
    );
    // And it survives a restart: the switch was durable.
    cluster.close(behind).await;
    cluster.open(behind, Members::Unknown).await;
    cluster.caught_up(behind, leader).await;
    assert_eq!(value(cluster.group(behind), "299").as_deref(), Some("299"));
}

async fn c5_a_follower_that_missed_less_than_a_snapshot_is_taken_after_is_sent_the_log(network: Network) {
    let mut cluster = Cluster::start(network, []).await;
    for id in 1..=3 {
        let small = GroupsOptions {
            snapshot_bytes: 100_000,
            ..options(id)
        };
        cluster.open_with(small, Members::Voters([1, 2, 3].into())).await;
    }
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let behind = (1..=3).find(|id| *id != leader).unwrap();
    // With its head an entry takes 130 bytes: a snapshot is taken after 770 of them, and a few that come with the last.
    let write = async |cluster: &Cluster, count: usize| {
        let value = "x".repeat(102);
        for _ in 0..count / 50 {
            let proposals = (0..50).map(|_| cluster.group(leader).propose(set("k", &value)));
            futures::future::try_join_all(proposals).await.unwrap();
        }
    };
    let snapshot_after = async |cluster: &Cluster, index: u64| {
        let is_built =
            |metrics: &openraft::RaftMetrics<TypeConfig>| metrics.snapshot.is_some_and(|built| built.index > index);
        let waiting = cluster.group(leader).raft.wait(Some(PATIENCE));
        waiting.metrics(is_built, "snapshot").await.unwrap();
    };
    write(&cluster, 1200).await;
    snapshot_after(&cluster, 0).await;
    cluster.caught_up(behind, leader).await;
    let missed_from = cluster.group(leader).applied_index();
    cluster.close(behind).await;
    write(&cluster, 700).await;
    snapshot_after(&cluster, missed_from + 100).await;
    cluster.open(behind, Members::Unknown).await;
    cluster.caught_up(behind, leader).await;
    let generation = cluster.group(behind).family().shard().unwrap().1;
    assert_eq!(generation, 1, "no other family was installed");
}

async fn c4_leadership_is_handed_over_on_request_and_the_old_leader_reads_no_more(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let old = cluster.leader_among(&[1, 2, 3]).await;
    cluster.group(old).propose(set("k", 1)).await.unwrap();
    let new = (1..=3).find(|id| *id != old).unwrap();
    cluster.matched(new, old).await;
    cluster.group(old).transfer_leader(new, PATIENCE).await.unwrap();
    assert!(!cluster.group(old).is_lease_open());
    serving(cluster.group(new)).await;
    cluster.group(new).propose(set("k", 2)).await.unwrap();
    assert!(matches!(
        cluster.group(old).propose(set("k", 3)).await,
        Err(ConsensusError::NotLeader { .. })
    ));
    // Asked of a node that does not lead.
    let refused = cluster.group(old).transfer_leader(new, PATIENCE).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { .. })));
}

async fn c4_a_leader_whose_successor_does_not_come_reads_no_more(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let old = cluster.leader_among(&[1, 2, 3]).await;
    assert!(wait_for_lease(cluster.group(old)).await);
    let away = (1..=3).find(|id| *id != old).unwrap();
    cluster.matched(away, old).await;
    cluster.network.isolate(away);
    let handed = cluster.group(old).transfer_leader(away, Duration::from_millis(1)).await;
    assert!(matches!(handed, Err(ConsensusError::NoQuorum)), "{handed:?}");
    assert!(!cluster.group(old).is_lease_open(), "the order may be on its way");
    let third = 6 - old - away;
    wait_for(cluster.group(old), |now| now.leader == Some(third)).await;
}

/// Entries for a node wait as long as its disk is busy.
struct Disks {
    whole: Arc<dyn Transport>,
    busy: Arc<BTreeMap<NodeId, tokio::sync::Mutex<()>>>,
}

#[async_trait]
impl Transport for Disks {
    async fn call(&self, target: NodeId, group: GroupId, request: Request) -> Result<Response, TransportError> {
        if matches!(request, Request::Append(_)) {
            // They go on in the order in which they came.
            drop(self.busy[&target].lock().await);
        }
        self.whole.call(target, group, request).await
    }

    async fn ask(&self, target: NodeId, service: ServiceId, body: Bytes) -> Result<Bytes, TransportError> {
        self.whole.ask(target, service, body).await
    }
}

async fn a_leader_hands_over_to_nobody_who_lags(network: Network) {
    let mut cluster = Cluster::start(network, []).await;
    let disks = (1..=3).map(|id| (id, tokio::sync::Mutex::new(())));
    let busy: Arc<BTreeMap<NodeId, _>> = Arc::new(disks.collect());
    for id in 1..=3 {
        let whole = cluster.network.end(id).await;
        let busy = busy.clone();
        let members = Members::Voters([1, 2, 3].into());
        cluster
            .open_over(Arc::new(Disks { whole, busy }), options(id), members)
            .await;
    }
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let slow = (1..=3).find(|id| *id != leader).unwrap();
    cluster.matched(slow, leader).await;
    let group = cluster.group(leader);
    let term = group.current_leadership().term;
    let disk = busy[&slow].lock().await;
    group.propose(set("k", 1)).await.unwrap();
    let refused = group.transfer_leader(slow, PATIENCE).await;
    assert!(
        matches!(refused, Err(ConsensusError::Lagging(node)) if node == slow),
        "{refused:?}"
    );
    assert!(!group.membership().prompt.contains(&slow));
    group.propose(set("k", 2)).await.unwrap();
    assert_eq!(group.current_leadership().term, term, "it leads on");
    drop(disk);
    cluster.matched(slow, leader).await;
    group.transfer_leader(slow, PATIENCE).await.unwrap();
}

async fn c4_a_restarted_voter_refuses_votes_for_one_lease(network: Network) {
    let mut cluster = Cluster::start(network, 1..=3).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let restarted = (1..=3).find(|id| *id != leader).unwrap();
    cluster.close(restarted).await;
    let lease = Duration::from_secs(3);
    // It hears nothing, so that only its own promise can make it refuse.
    cluster.network.isolate(restarted);
    let slow = GroupsOptions {
        election_min: lease / 2,
        election_max: lease,
        ..options(restarted)
    };
    let before = Instant::now();
    cluster.open_with(slow, Members::Unknown).await;
    let candidate = openraft::impls::leader_id_std::LeaderId {
        term: 1000,
        voted_for: 9,
    };
    let last = cluster.group(restarted).log.ends().1;
    let ask = |request: fn(VoteRequest<TypeConfig>) -> Request| {
        let groups = cluster.nodes[&restarted].groups.clone();
        let vote = VoteRequest::<TypeConfig>::new(Vote::from_leader_id(candidate, false), last);
        async move {
            match groups.handle(GROUP, request(vote)).await.unwrap() {
                Response::Vote(response) => response.vote_granted,
                other => panic!("{other:?}"),
            }
        }
    };
    let until_it_votes = async {
        loop {
            let (would_vote, has_voted) = (ask(Request::PreVote).await, ask(Request::Vote).await);
            let waited = before.elapsed();
            assert!(
                !(would_vote || has_voted) || waited >= lease,
                "it agreed after {waited:?}"
            );
            if has_voted {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, until_it_votes)
        .await
        .expect("afterwards it votes");
}

/// Notes when votes are asked for.
struct Canvass {
    whole: Arc<dyn Transport>,
    asked: Mutex<Vec<Instant>>,
}

#[async_trait]
impl Transport for Canvass {
    async fn call(&self, target: NodeId, group: GroupId, request: Request) -> Result<Response, TransportError> {
        if matches!(request, Request::Vote(_) | Request::PreVote(_)) {
            self.asked.lock().push(Instant::now());
        }
        self.whole.call(target, group, request).await
    }

    async fn ask(&self, target: NodeId, service: ServiceId, body: Bytes) -> Result<Bytes, TransportError> {
        self.whole.ask(target, service, body).await
    }
}

async fn c4_a_restarted_voter_asks_for_no_votes_for_one_lease(network: Network) {
    let mut cluster = Cluster::start(network, 1..=3).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let restarted = (1..=3).find(|id| *id != leader).unwrap();
    wait_for(cluster.group(restarted), |now| now.leader == Some(leader)).await;
    cluster.close(restarted).await;
    cluster.network.isolate(restarted);
    let lease = Duration::from_secs(1);
    let slow = GroupsOptions {
        election_min: lease / 2,
        election_max: lease,
        ..options(restarted)
    };
    let canvass = Arc::new(Canvass {
        whole: cluster.network.end(restarted).await,
        asked: Mutex::default(),
    });
    let before = Instant::now();
    cluster.open_over(canvass.clone(), slow, Members::Unknown).await;
    // Its own vote would be one of two that a leader counts on.
    cluster.group(restarted).campaign().await.unwrap();
    let asked = async {
        loop {
            let first = canvass.asked.lock().first().copied();
            match first {
                Some(first) => break first,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    };
    let first = tokio::time::timeout(PATIENCE, asked).await.expect("afterwards it asks");
    assert!(first - before >= lease, "it asked after {:?}", first - before);
}

async fn a_replica_without_anything_has_not_caught_up_with_a_short_log(network: Network) {
    let mut cluster = Cluster::start(network, [1]).await;
    serving(cluster.group(1)).await;
    cluster.group(1).propose(set("k", "v")).await.unwrap();
    cluster.group(1).admit_learner(2).await.unwrap();
    assert!(!cluster.group(1).membership().caught_up.contains(&2));
    cluster.open(2, Members::Unknown).await;
    let caught_up = async {
        while !cluster.group(1).membership().caught_up.contains(&2) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, caught_up).await.expect("in time");
}

async fn replicas_are_added_and_removed(network: Network) {
    let mut cluster = Cluster::start(network, [1]).await;
    serving(cluster.group(1)).await;
    cluster.group(1).propose(set("k", "v")).await.unwrap();
    for id in [2, 3] {
        cluster.open(id, Members::Unknown).await;
        cluster.group(1).add_learner(id).await.unwrap();
    }
    cluster.group(1).change_voters([1, 2, 3].into()).await.unwrap();
    assert_eq!(cluster.group(1).voters(), [1, 2, 3].into());
    cluster.caught_up(3, 1).await;
    assert_eq!(value(cluster.group(3), "k").as_deref(), Some("v"));
    assert!(wait_for_lease(cluster.group(1)).await);
    // The gate is no longer always open: without the others it closes.
    cluster.network.isolate(1);
    let closed = tokio::time::timeout(PATIENCE, async {
        while cluster.group(1).is_lease_open() {
            tokio::task::yield_now().await;
        }
    });
    closed.await.unwrap();
    cluster.network.heal();
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let rest: BTreeSet<NodeId> = [1, 2, 3].into_iter().filter(|id| *id != leader % 3 + 1).collect();
    cluster.group(leader).change_voters(rest.clone()).await.unwrap();
    assert_eq!(cluster.group(leader).voters(), rest);
    assert_eq!(cluster.group(leader).current_leadership().role, Role::Serving);
    // The one that was removed is forgotten, and may come back as if it had never been there.
    let removed = leader % 3 + 1;
    cluster.nodes[&removed].groups.remove_group(GROUP).await.unwrap();
    cluster.close(removed).await;
    cluster.open(removed, Members::Unknown).await;
    assert_eq!(cluster.group(removed).log.ends(), (None, None));
    assert_eq!(value(cluster.group(removed), "k"), None);
    cluster.group(leader).add_learner(removed).await.unwrap();
    cluster.caught_up(removed, leader).await;
    assert_eq!(value(cluster.group(removed), "k").as_deref(), Some("v"));
}

async fn c4_a_leader_that_is_removed_reads_no_more_when_another_leads(network: Network) {
    let cluster = Cluster::start(network, 1..=3).await;
    let old = cluster.leader_among(&[1, 2, 3]).await;
    assert!(wait_for_lease(cluster.group(old)).await);
    let others: Vec<NodeId> = (1..=3).filter(|id| *id != old).collect();
    let rest = others.iter().copied().collect();
    // Whoever leads next may answer first.
    let _ = cluster.group(old).change_voters(rest).await;
    cluster.leader_among(&others).await;
    assert!(!cluster.group(old).is_lease_open());
}

/// Opens a directory as soon as requests that others had in flight to the node have let go of it.
async fn reopen(path: &std::path::Path) -> Arc<Engine> {
    let opened = async {
        loop {
            match Engine::open(path, EngineOptions::default()) {
                Err(EngineError::InUse { .. }) => tokio::task::yield_now().await,
                result => break result.unwrap(),
            }
        }
    };
    tokio::time::timeout(PATIENCE, opened).await.unwrap()
}

async fn wait_for_lease(group: &Group) -> bool {
    let open = async {
        while !group.is_lease_open() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(PATIENCE, open).await.is_ok()
}
