//! Planned changes (H1-H3): a split or a transfer of leadership waits for transactions, and ends none.

use futures::FutureExt;
use futures::future::FusedFuture;
use storage::mvcc::Wanted;

use super::remote::{Cluster, put};
use super::*;
use crate::remote::ShardRef;
use crate::replica::command::TransactionId;
use crate::replica::shard::Shard;
use crate::replica::shard::backoff::Urgency;
use crate::replica::shard::drain::NotChanged;
use crate::routing::placement::{META, ShardId};

const PAUSE: Duration = Duration::from_millis(5);

async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let looked = async {
        while !is_so().await {
            tokio::time::sleep(PAUSE).await;
        }
    };
    tokio::time::timeout(HANG, looked).await.expect(what);
}

/// Names of rows on a shard.
fn names_on(node: &Node, shard: ShardId) -> impl Iterator<Item = String> + use<> {
    let placement = node.inner.placement.clone();
    (0..)
        .map(|number: u32| format!("row{number}"))
        .filter(move |name| placement.row(TABLE, &key(name)) == shard)
}

fn name_on(node: &Node, shard: ShardId) -> String {
    names_on(node, shard).next().unwrap()
}

/// Waits until a change of a shard is postponed for a transaction.
async fn is_postponed_for(node: &Node, shard: &Shard, transaction: &Transaction) {
    until("the transaction is named", async || {
        match shard.drain(&node.inner, Urgency::High).await {
            Ok(_) => panic!("a shard is drained while it is used"),
            Err(NotChanged::Postponed(blockers)) => blockers.to_string().contains(&transaction.id().to_string()),
            Err(NotChanged::Failed(error)) => panic!("{error}"),
        }
    })
    .await;
}

async fn is_drained(node: &Node, shard: &Shard) {
    until("the shard is drained", async || {
        shard.drain(&node.inner, Urgency::High).await.is_ok()
    })
    .await;
}

/// Waits until the split of a shard is postponed for a transaction.
pub(super) async fn split_waits_for(node: &Node, shard: ShardId, transaction: TransactionId) {
    until("the split names the transaction", async || {
        let shards = node.cluster_overview().await.unwrap().shards;
        let status = shards.iter().find(|status| status.shard == u64::from(shard)).unwrap();
        assert!(status.split_into.is_empty(), "a shard is split while it is used");
        status
            .waiting_for
            .as_ref()
            .is_some_and(|text| text.contains(&transaction.to_string()))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn h1_a_transaction_that_has_given_its_locks_back_still_uses_the_shard() {
    let cluster = Cluster::new().await;
    let bystander = cluster.bystander().await;
    let leader = &cluster.nodes[1];
    for (shard, coordinator) in [(1, leader), (2, bystander)] {
        let name = name_on(leader, shard);
        put(coordinator, &[(&name, 1)]).await;
        let transaction = coordinator.begin(TransactionOptions::default());
        let mark = transaction.savepoint();
        add(&transaction, &name, 1).await.unwrap();
        transaction.rollback_to(mark).await.unwrap();
        let shard = leader.inner.shard(shard).unwrap();
        is_postponed_for(leader, &shard, &transaction).await;
        add(&transaction, &name, 1).await.unwrap();
        transaction.commit().await.unwrap();
        is_drained(leader, &shard).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn h1_a_split_waits_for_rows_that_are_staged_without_locks() {
    let fixture = Fixture::new().await;
    split::place_indexes(&fixture.node);
    let names: Vec<String> = names_on(&fixture.node, 1).take(6).collect();
    let transaction = fixture.begin();
    for name in &names {
        let large = vec![Datum::from("x".repeat(1 << 20).as_str()), Datum::Int8(7)];
        transaction.write(TABLE, &key(name), RowWrite::Put(large)).unwrap();
    }
    let id = transaction.id();
    *fixture.node.inner.crash_at.lock() = Some("staged");
    let commit = tokio::spawn(async move { transaction.commit().await });
    until("the rows are staged", async || {
        fixture.node.inner.crash_at.lock().is_none()
    })
    .await;
    fixture.node.split_shard(1).await.unwrap();
    split_waits_for(&fixture.node, 1, id).await;
    fixture.node.inner.resumed.notify_one();
    commit.await.unwrap().unwrap();
    split::wait_for_shards(&fixture.node, 5).await;
    for name in &names {
        assert_eq!(fixture.value(name).await, Some(7));
    }
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn h2_a_drain_admits_whom_a_user_waits_for_and_nobody_else() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    cluster.lead(2, 1).await;
    let (drained, other): (Vec<String>, Vec<String>) =
        (names_on(node, 1).take(3).collect(), names_on(node, 2).take(2).collect());
    let [user, awaited, unrelated] = [(); 3].map(|()| node.begin(TransactionOptions::default()));
    lock_row(&user, &drained[0], Mode::Exclusive).await.unwrap();
    lock_row(&awaited, &other[0], Mode::Exclusive).await.unwrap();
    lock_row(&unrelated, &other[1], Mode::Exclusive).await.unwrap();
    let leader = &cluster.nodes[1];
    let shard = leader.inner.shard(1).unwrap();
    // Only the wait-for graph can end this drain in time.
    let mut drain = shard.drain_for(&leader.inner, 2 * HANG).boxed();
    assert!(futures::poll!(&mut drain).is_pending());
    let mut delayed = lock_row(&unrelated, &drained[2], Mode::Exclusive).boxed();
    let finish = async |transaction: &Transaction, name: &str| {
        lock_row(transaction, name, Mode::Exclusive).await.unwrap();
        transaction.commit().await.unwrap();
    };
    let all = futures::future::join3(drain, finish(&user, &other[0]), finish(&awaited, &drained[1]));
    let drain = tokio::select! {
        ended = tokio::time::timeout(HANG, all) => ended.expect("the cycle is broken").0.unwrap(),
        granted = &mut delayed => panic!("it has passed the drain: {granted:?}"),
    };
    drop(drain);
    assert_eq!(delayed.await, Ok(true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn h3_requests_that_meet_a_leader_that_steps_down_go_to_the_next_one() {
    let cluster = Cluster::new().await;
    cluster.bystander().await;
    let (node, name) = (&cluster.nodes[1], name_on(&cluster.nodes[1], 1));
    put(node, &[(&name, 1)]).await;
    let shard = node.inner.shard(1).unwrap();
    let drained = shard.drain_for(&node.inner, HANG).await.unwrap();
    let increment = async |node: &Arc<Node>| {
        let transaction = node.begin(TransactionOptions::default());
        add(&transaction, &name, 1).await.unwrap();
        transaction.commit().await.unwrap();
    };
    let transfer = drained.leave(async {
        assert!(matches!(node.inner.leader(1), ShardRef::Remote(_)));
        loop {
            match shard.group.transfer_leader(1, HANG).await {
                Err(consensus::ConsensusError::Lagging(_)) => {}
                transferred => return transferred,
            }
        }
    });
    futures::join!(increment(node), increment(&cluster.nodes[2]), transfer)
        .2
        .unwrap();
    // Whoever has found the leader just before.
    let reader = node.begin(TransactionOptions::default());
    let at = node.inner.draw().await.unwrap();
    let wanted = Wanted { parts: None, own: &[] };
    let (old, key) = (ShardRef::Local(shard.clone()), key(&name));
    let row = old
        .read_row(reader.inner.asker(), (TABLE, None, &key), at, wanted)
        .await;
    assert_eq!(value_of(row.unwrap()), Some(3));
}

/// A lock on a new path of a document writes to the meta group first, as `nextval` does.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn h3_paths_and_sequences_are_written_while_the_meta_group_changes_its_leader() {
    let cluster = Cluster::new().await;
    cluster.bystander().await;
    let node = &cluster.nodes[0];
    let meta = node.inner.shard(META).unwrap();
    let mut transfer = cluster.lead(META, 3).boxed().fuse();
    // The transfer goes on only when it is polled, so the lease stays closed.
    while !meta.group.is_given_away() && futures::poll!(&mut transfer).is_pending() {
        tokio::task::yield_now().await;
    }
    let transaction = node.begin(TransactionOptions::default());
    let lock = lock_path(&transaction, "a", member("new"), Mode::Exclusive);
    let advance = |_| Ok(vec![7]);
    let written = futures::future::join(lock, node.advance_sequence(1, &advance));
    let rest = async {
        if !transfer.is_terminated() {
            transfer.await;
        }
    };
    let ((locked, advanced), ()) = futures::join!(written, rest);
    assert_eq!((locked, advanced), (Ok(true), Ok(vec![7])));
    assert!(transaction.known_paths(TABLE, 2).covers_at(&member("new").steps, None));
}
