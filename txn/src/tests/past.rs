//! Reads in the past (O1 to O3): from replicas, without their leaders, and never half of a commit.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use consensus::GroupId;

use super::remote::{Cluster, NAMES, put};
use super::*;

/// Any age will do.
const LONG: Duration = Duration::from_secs(3600);
/// At so many moments each reader sees the accounts while money moves.
const MOMENTS: usize = 3;

/// A transaction whose statement reads the past, as soon as the node can.
async fn past_of(node: &Arc<Node>, not_before: u64) -> Transaction {
    loop {
        let transaction = node.begin(TransactionOptions::default());
        let moment = transaction.begin_in_past(&[].into(), LONG, not_before).unwrap();
        if moment.is_some() {
            return transaction;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn values(transaction: &Transaction) -> Vec<i64> {
    let mut values = Vec::new();
    let mut rows = transaction.scan(TABLE, KeyRange::default(), false);
    while let Some(batch) = rows.next().await {
        values.extend(batch.unwrap().into_iter().map(|(_, row)| value_of(Some(row)).unwrap()));
    }
    values
}

async fn transfer(node: &Arc<Node>, (from, to): (&str, &str), amount: i64) -> Result<(), TxnError> {
    let transaction = node.begin(TransactionOptions::default());
    add(&transaction, from, -amount).await?;
    add(&transaction, to, amount).await?;
    transaction.commit().await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_is_neither_made_nor_lost_in_the_past() {
    let cluster = Arc::new(Cluster::new().await);
    put(cluster.bystander().await, &NAMES.map(|name| (name, 100))).await;
    let running = Arc::new(AtomicU32::new(3));
    // The past moves on by the clock, however fast writers are: they go on while a reader has seen too little.
    let unsatisfied = Arc::new(AtomicU32::new(3));
    let writers = (0..3).map(|at| {
        let (cluster, running, unsatisfied) = (cluster.clone(), running.clone(), unsatisfied.clone());
        tokio::spawn(async move {
            for round in (0..).take_while(|round| *round < 60 || unsatisfied.load(Ordering::Acquire) > 0) {
                let pair = (NAMES[(at + round) % 6], NAMES[(at + round * 5 + 1) % 6]);
                if pair.0 != pair.1 {
                    // Leaders change meanwhile: some fail, whole.
                    let _ = transfer(&cluster.nodes[at], pair, round as i64).await;
                }
            }
            running.fetch_sub(1, Ordering::AcqRel);
        })
    });
    let writers: Vec<_> = writers.collect();
    let readers = (0..3).map(|at| {
        let (cluster, running, unsatisfied) = (cluster.clone(), running.clone(), unsatisfied.clone());
        tokio::spawn(async move {
            let node = &cluster.nodes[at];
            let (mut newest, mut moments) = (0, BTreeSet::new());
            let first = past_of(node, 0).await;
            // Before the accounts were opened there are none.
            let opened = values(&first).await.len() == NAMES.len();
            while running.load(Ordering::Acquire) > 0 {
                let transaction = past_of(node, newest).await;
                let at = transaction.inner.state.lock().snapshot.unwrap();
                assert!(at >= newest, "it goes back from {newest} to {at}");
                newest = at;
                let scanned = values(&transaction).await;
                if scanned.is_empty() {
                    assert!(!opened);
                    continue;
                }
                if moments.insert(at) && moments.len() == MOMENTS {
                    unsatisfied.fetch_sub(1, Ordering::AcqRel);
                }
                assert_eq!(scanned.iter().sum::<i64>(), 600, "at {at}: {scanned:?}");
                for (name, value) in NAMES.iter().zip(&scanned) {
                    let row = transaction.get(TABLE, &key(name)).await.unwrap();
                    assert_eq!(value_of(row), Some(*value), "{name} at {at}");
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        })
    });
    let readers: Vec<_> = readers.collect();
    for node in [3, 1] {
        for shard in 1..=3 {
            cluster.lead(shard, node).await;
        }
    }
    let ended = futures::future::try_join_all(writers.into_iter().chain(readers));
    // A commit whose participant's leader moved to the coordinator's node was waited for for ever.
    let in_time = tokio::time::timeout(HANG, ended).await;
    let ended = in_time.expect("the past moves on, and no commit is forgotten, whoever leads");
    ended.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_cut_off_reads_on_at_the_last_moment_it_knows() {
    read_while_cut_off().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_stale_reads_of_a_node_that_is_cut_off() {
    let slowest = read_while_cut_off().await;
    println!("stale read of a node that is cut off: {slowest:?}");
    assert!(slowest < Duration::from_secs(1));
}

/// Reads on a follower and on a leader that are cut off. Returns the duration of the slower read.
async fn read_while_cut_off() -> Duration {
    let cluster = Cluster::new().await;
    let bystander = cluster.bystander().await;
    put(bystander, &NAMES.map(|name| (name, 1))).await;
    let written = bystander.inner.draw().await.unwrap();
    let mut slowest = Duration::ZERO;
    for (cut, leads) in [(3, false), (2, true)] {
        let node = &cluster.nodes[cut as usize - 1];
        drop(past_of(node, written).await);
        cluster.network.isolate(cut);
        let other = &cluster.nodes[0];
        // Where the leader of the shards is cut off another one has to be elected first.
        while other.leader_of(1).is_none_or(|leader| leader == cut) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        while transfer(other, ("a", "b"), 1).await.is_err() {}
        let began = Instant::now();
        let transaction = past_of(node, written).await;
        assert_eq!(values(&transaction).await.len(), NAMES.len(), "leads: {leads}");
        slowest = slowest.max(began.elapsed());
        // How old it is, it knows: what was good enough a moment ago is not for ever.
        let age_max = Duration::from_millis(1500);
        loop {
            let transaction = node.begin(TransactionOptions::default());
            if transaction.begin_in_past(&[].into(), age_max, 0).unwrap().is_none() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let before = values(&past_of(node, written).await).await;
        cluster.network.heal();
        let newer = other.inner.draw().await.unwrap();
        let after = values(&past_of(node, newer).await).await;
        assert_ne!(before, after, "it has heard of the transfer");
    }
    slowest
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_replica_asks_the_others_and_not_only_the_leader() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    put(node, &NAMES.map(|name| (name, 7))).await;
    for shard in 1..=3 {
        let group = cluster
            .leader(shard)
            .await
            .groups()
            .group(GroupId(u64::from(shard)))
            .unwrap();
        group.change_voters([1, 2].into()).await.unwrap();
        node.remove_replica(shard).await.unwrap();
    }
    let written = node.inner.draw().await.unwrap();
    drop(past_of(node, written).await);
    // The leader of all shards goes, and the other replica cannot lead alone.
    cluster.network.isolate(2);
    let transaction = past_of(node, written).await;
    assert_eq!(values(&transaction).await, [7; 6]);
    assert_eq!(value_of(transaction.get(TABLE, &key("c")).await.unwrap()), Some(7));
    let parts = transaction.parts(TABLE, &[KeyRange::default()]).await.unwrap();
    assert!(parts.is_none(), "the rows are not here");
}

#[tokio::test]
async fn who_has_written_or_locked_reads_the_newest_state() {
    let cluster = Cluster::new().await;
    let node = &cluster.nodes[0];
    put(node, &NAMES.map(|name| (name, 1))).await;
    drop(past_of(node, 0).await);
    let planned = [].into();
    let transaction = node.begin(TransactionOptions::default());
    add(&transaction, "a", 1).await.unwrap();
    assert_eq!(transaction.begin_in_past(&planned, LONG, 0).unwrap(), None);
    let serializable = node.begin(TransactionOptions {
        isolation: Isolation::Serializable,
        ..TransactionOptions::default()
    });
    assert_eq!(serializable.begin_in_past(&planned, LONG, 0).unwrap(), None);
    // Of REPEATABLE READ all statements read at one moment.
    let repeatable = node.begin(TransactionOptions {
        isolation: Isolation::RepeatableRead,
        read_only: true,
        ..TransactionOptions::default()
    });
    let moment = repeatable.begin_in_past(&planned, LONG, 0).unwrap();
    assert!(moment.is_some());
    let written = node.inner.draw().await.unwrap();
    drop(past_of(node, written).await);
    assert_eq!(repeatable.begin_in_past(&planned, LONG, 0).unwrap(), moment);
    repeatable.begin_statement(true).await.unwrap();
    assert_eq!(repeatable.reads_past_of(), moment);
}
