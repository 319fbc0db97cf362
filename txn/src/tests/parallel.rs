//! Parallel commits on three nodes of one process.

use tokio::task::JoinHandle;

use super::remote::{Cluster, NAMES, put, value};
use super::*;
use crate::TransactionOutcome;
use crate::coordinator::parallel::AGE_MS_MAX;
use crate::node::outcome::began_ms;
use crate::timestamp::oracle::clock_ms;

/// Waits until a transaction is too old for a parallel commit.
pub(super) async fn outlast_parallel_commits(transaction: &Transaction) {
    while clock_ms() <= began_ms(transaction.id()) + AGE_MS_MAX {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Sets every row to 2, and stops when all votes are logged, before anything is concluded.
async fn vote(node: &Arc<Node>) -> (u64, JoinHandle<Result<u64, TxnError>>) {
    // On a slow machine a transaction may get too old, and commit in two phases.
    for _ in 0..20 {
        put(node, &NAMES.map(|name| (name, 1))).await;
        let transaction = node.begin(TransactionOptions::default());
        for name in NAMES {
            add(&transaction, name, 1).await.unwrap();
        }
        *node.inner.crash_at.lock() = Some("voted");
        let id = transaction.id();
        let commit = tokio::spawn(async move { transaction.commit().await });
        while node.inner.crash_at.lock().is_some() && !commit.is_finished() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        if node.inner.crash_at.lock().take().is_none() {
            return (id, commit);
        }
    }
    panic!("nothing commits in parallel");
}

/// A transaction is in progress until its coordinator counts as dead, even if a poll has committed it by then.
async fn outlast_coordinator(node: &Node, id: u64) {
    while node.outcome(id).await == Ok(Some(TransactionOutcome::InProgress)) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn expect_committed(node: &Arc<Node>, id: u64) {
    for name in NAMES {
        assert_eq!(value(node, name).await, Some(2), "{name}");
    }
    assert_eq!(node.outcome(id).await, Ok(Some(TransactionOutcome::Committed)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_parallel_commit_is_visible_and_known_as_soon_as_it_is_answered() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    let (id, commit) = vote(node).await;
    node.inner.resumed.notify_one();
    commit.await.unwrap().unwrap();
    assert_eq!(node.outcome(id).await, Ok(Some(TransactionOutcome::Committed)));
    expect_committed(&cluster.nodes[0], id).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logged_votes_commit_without_their_coordinator() {
    let cluster = Cluster::new().await;
    let (id, _commit) = vote(cluster.bystander().await).await;
    cluster.network.isolate(3);
    outlast_coordinator(&cluster.nodes[0], id).await;
    expect_committed(&cluster.nodes[0], id).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logged_votes_commit_without_their_coordinator_and_their_leaders() {
    let cluster = Cluster::new().await;
    cluster.bystander().await;
    let node = &cluster.nodes[1];
    let (id, commit) = vote(node).await;
    cluster.network.isolate(2);
    let survivor = &cluster.nodes[0];
    while !(1..=3).all(|shard| survivor.leads(shard) || cluster.nodes[2].leads(shard)) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    outlast_coordinator(survivor, id).await;
    expect_committed(survivor, id).await;
    // The poll has found the timestamp that the client is told.
    node.inner.resumed.notify_one();
    let timestamp = commit.await.unwrap().unwrap();
    let shard = survivor.inner.placement.row(TABLE, &key("a"));
    let leader = [survivor, &cluster.nodes[2]].map(|node| node.inner.local_leader(shard));
    let view = leader.into_iter().flatten().next().unwrap().view();
    let version = storage::mvcc::version_key(&storage::mvcc::row_key(TABLE, &key("a")), timestamp);
    assert!(view.get(&version).unwrap().is_some());
}
