//! Tables with a number of replicas of their own lie in shards that are founded while the cluster runs, beside those of others.

use consensus::NodeId;

use super::growth::Cluster;
use super::split::{check_replicas, place_indexes, wait_for_shards};
use super::*;
use crate::ShardSet;
use crate::cluster::records::ClusterChange;
use crate::cluster::{Overview, ShardStatus};
use crate::replica::Replicas;
use crate::replica::command::{Body, decode, encode};
use crate::routing::placement::META;
use crate::routing::shard_map::Split;

/// Rows of each table.
const NAMES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
/// What each begins with.
const START: i64 = 100;

/// A table of a set.
fn table(set: ShardSet) -> u32 {
    (30_000..).find_map(|number| set.table(number)).unwrap()
}

async fn change(transaction: &Transaction, table: u32, name: &str, by: i64) -> Result<(), TxnError> {
    transaction.begin_statement(false).await?;
    let key = key(name);
    let part = RowPart::Row;
    let lock = LockName::Row {
        table,
        key: key.clone(),
        part,
    };
    let lock = vec![LockRequest::new(lock, Mode::Exclusive)];
    transaction.lock(lock, LockWait::Wait(None)).await?;
    let before = value_of(transaction.read_locked(table, &key, &[]).await?.row);
    transaction.write(table, &key, RowWrite::Put(row(name, before.unwrap_or(0) + by)))
}

/// Leaders move while a cluster settles. What that undoes is done again, as the server does it for its clients.
async fn patiently<T, F: Future<Output = Result<T, TxnError>>>(attempt: impl Fn() -> F) -> T {
    loop {
        match attempt().await {
            Err(error) if error.is_retryable() => {}
            done => return done.unwrap(),
        }
    }
}

async fn fill(node: &Arc<Node>, tables: &[u32]) {
    let filled = || async {
        let transaction = node.begin(TransactionOptions::default());
        for table in tables {
            for name in NAMES {
                change(&transaction, *table, name, START).await?;
            }
        }
        transaction.commit().await
    };
    patiently(filled).await;
}

/// Moves something from each row of one table to the same of another: one commit over the shards of both.
async fn transfer(node: &Arc<Node>, from: u32, to: u32) {
    let transferred = || async {
        let transaction = node.begin(TransactionOptions::default());
        for name in NAMES {
            change(&transaction, from, name, -1).await?;
            change(&transaction, to, name, 1).await?;
        }
        transaction.commit().await
    };
    patiently(transferred).await;
}

async fn sum(node: &Arc<Node>, table: u32) -> i64 {
    let read = || async {
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(true).await?;
        let mut rows = transaction.scan(table, KeyRange::default(), false);
        let mut values = Vec::new();
        while let Some(batch) = rows.next().await {
            values.extend(batch?.into_iter().filter_map(|(_, row)| value_of(Some(row))));
        }
        Ok(values)
    };
    let values = patiently(read).await;
    assert_eq!(values.len(), NAMES.len());
    values.into_iter().sum()
}

async fn found(node: &Arc<Node>, set: ShardSet) -> Result<(), TxnError> {
    node.begin(TransactionOptions::default()).found_shards(set).await
}

fn of_set(overview: &Overview, replicas: u32) -> Vec<&ShardStatus> {
    let shards = overview.shards.iter().filter(|shard| !shard.is_shared);
    let own: Vec<&ShardStatus> = shards.filter(|shard| shard.replicas == Some(replicas)).collect();
    assert!(own.len() >= 4, "{overview:#?}");
    own
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_alone_founds_what_is_asked_for_with_one_replica() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    let (one, five) = (table(ShardSet::One), table(ShardSet::Five));
    found(&fixture.node, ShardSet::One).await.unwrap();
    found(&fixture.node, ShardSet::Five).await.unwrap();
    fill(&fixture.node, &[TABLE, one, five]).await;
    transfer(&fixture.node, TABLE, five).await;
    let map = fixture.node.inner.placement.map();
    assert_eq!(map.owners(ShardSet::One), [5, 6, 7, 8]);
    let rows = NAMES.map(|name| fixture.node.inner.placement.row(one, &key(name)));
    assert!(rows.iter().all(|shard| map.owners(ShardSet::One).contains(shard)));
    // A shard is split within its set, and its rows are found in the halves.
    fixture.node.split_shard(rows[0]).await.unwrap();
    wait_for_shards(&fixture.node, 13).await;
    let map = fixture.node.inner.placement.map();
    assert_eq!(map.owners(ShardSet::One).len(), 5);
    assert_eq!(
        (map.owners(ShardSet::Shared).len(), map.owners(ShardSet::Five).len()),
        (4, 4)
    );
    let fixture = fixture.reopen().await;
    for (table, by) in [(TABLE, -1), (one, 0), (five, 1)] {
        assert_eq!(sum(&fixture.node, table).await, (START + by) * NAMES.len() as i64);
    }
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founding_goes_on_after_a_crash_at_any_step() {
    for point in ["founding: begun", "founding: order", "founding: finish"] {
        let fixture = Fixture::new().await;
        *fixture.node.inner.crash_at.lock() = Some(point);
        let asked = {
            let node = fixture.node.clone();
            tokio::spawn(async move { found(&node, ShardSet::One).await })
        };
        while fixture.node.inner.crash_at.lock().is_some() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        asked.abort();
        let fixture = fixture.crash().await;
        wait_for_shards(&fixture.node, 8).await;
        assert_eq!(
            fixture.node.inner.placement.map().owners(ShardSet::One),
            [5, 6, 7, 8],
            "{point}"
        );
        fill(&fixture.node, &[table(ShardSet::One)]).await;
        let fixture = fixture.crash().await;
        assert_eq!(
            sum(&fixture.node, table(ShardSet::One)).await,
            START * NAMES.len() as i64
        );
        fixture.check().await;
    }
}

/// Format 2 knew one set, and wrote less.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_map_of_the_older_format_is_read_and_written_anew() {
    let fixture = Fixture::new().await;
    let ranges = vec![(0u64, 4u32), (1 << 62, 3), (1 << 63, 2), (3 << 62, 1)];
    let splits: Vec<Split> = Vec::new();
    let older = encode(&((ranges, splits), 1u64 << 40)).unwrap();
    let change = ClusterChange::SharedShards(decode(&older).unwrap());
    let meta = fixture.node.inner.local_leader(META).unwrap();
    let written = meta.keep_house(Body::Cluster(change)).unwrap();
    written.applied().await.unwrap();
    drop(meta);
    fill(&fixture.node, &[TABLE]).await;
    let fixture = fixture.crash().await;
    let first = |fixture: &Fixture| fixture.node.inner.placement.map().owner(ShardSet::Shared, 0);
    assert_eq!(first(&fixture), 4);
    found(&fixture.node, ShardSet::Three).await.unwrap();
    let fixture = fixture.reopen().await;
    assert_eq!(first(&fixture), 4);
    assert!(fixture.node.inner.placement.map().is_founded(ShardSet::Three));
    assert_eq!(sum(&fixture.node, TABLE).await, START * NAMES.len() as i64);
    assert_eq!(fixture.node.cluster_overview().await.unwrap().shard_bytes_max, 1 << 40);
}

/// A replica that left has forgotten its votes: alone, as it was founded, it would elect itself beside the leader there is.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_order_to_found_a_shard_that_comes_late_is_refused() {
    let fixture = Fixture::new().await;
    let inner = &fixture.node.inner;
    Replicas::found(inner, 77, &[1]).await.unwrap();
    inner.replicas.get(77).unwrap().leading().await.unwrap();
    // Told again before anybody knows that it is led.
    Replicas::found(inner, 77, &[1]).await.unwrap();
    Replicas::remove(inner, 77).await.unwrap();
    assert!(matches!(
        Replicas::found(inner, 77, &[1]).await,
        Err(TxnError::Limit(_))
    ));
    Replicas::join(inner, 78).await.unwrap();
    assert!(matches!(
        Replicas::found(inner, 78, &[1]).await,
        Err(TxnError::Limit(_))
    ));
    assert!(inner.replicas.get(78).unwrap().group.voters().is_empty());
}

/// Three nodes with replicas of everything.
async fn three() -> (Cluster, Vec<Arc<Node>>) {
    let mut cluster = Cluster::alone().await;
    cluster.join().await;
    cluster.join().await;
    let is_settled = |overview: &Overview| super::growth::is_on(overview, &[1, 2, 3]);
    cluster.wait(0, "three replicas of everything", is_settled).await;
    let nodes: Vec<Arc<Node>> = cluster.nodes.iter().map(|(node, _)| node.clone()).collect();
    nodes.iter().for_each(|node| place_indexes(node));
    (cluster, nodes)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn tables_with_one_replica_lie_beside_those_with_three() {
    let (cluster, nodes) = three().await;
    let one = table(ShardSet::One);
    // Both ask for the same, which is founded once.
    let (first, second) = tokio::join!(found(&nodes[1], ShardSet::One), found(&nodes[2], ShardSet::One));
    first.and(second).unwrap();
    found(&nodes[0], ShardSet::One).await.unwrap();
    fill(&nodes[0], &[TABLE, one]).await;
    for node in &nodes {
        transfer(node, TABLE, one).await;
        transfer(node, one, TABLE).await;
        transfer(node, TABLE, one).await;
    }
    let total = START * NAMES.len() as i64;
    for node in &nodes {
        assert_eq!(sum(node, TABLE).await, total - 3 * NAMES.len() as i64);
        assert_eq!(sum(node, one).await, total + 3 * NAMES.len() as i64);
    }
    let is_spread = |overview: &Overview| {
        let own = of_set(overview, 1);
        let on = |node: NodeId| own.iter().filter(|shard| shard.voters == [node]).count();
        let shared = overview
            .shards
            .iter()
            .filter(|shard| shard.is_shared && shard.split_into.is_empty());
        shared.clone().all(|shard| shard.voters == [1, 2, 3]) && (1..=3).all(|node| (1..=2).contains(&on(node)))
    };
    cluster
        .wait(0, "each node has one or two shards of the set", is_spread)
        .await;

    let shard = nodes[0].inner.placement.row(one, &key("a"));
    nodes[1].split_shard(shard).await.unwrap();
    for node in &nodes {
        wait_for_shards(node, 9).await;
        assert_eq!(node.inner.placement.map().owners(ShardSet::One).len(), 5);
        assert_eq!(sum(node, one).await, total + 3 * NAMES.len() as i64);
    }
    transfer(&nodes[2], one, TABLE).await;
    // Who is cut off takes with it what is there once, and nothing else.
    cluster.network.isolate(3);
    assert_eq!(sum(&nodes[0], TABLE).await, total - 2 * NAMES.len() as i64);
    cluster.network.heal();
    assert_eq!(sum(&nodes[0], one).await, total + 2 * NAMES.len() as i64);
    drop(nodes);
    cluster.shutdown().await;
}

/// The first commit is in the log of one node only, the second in those of three: it must not outlive what it has seen.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_commit_that_others_log_waits_until_what_it_has_seen_is_durable() {
    let (cluster, nodes) = three().await;
    let (node, one) = (&nodes[0], table(ShardSet::One));
    found(node, ShardSet::One).await.unwrap();
    let is_led_as_wanted = |overview: &Overview| {
        let mut shards = overview.shards.iter().filter(|shard| shard.shard > 0);
        overview.moves.is_empty() && shards.all(|shard| shard.leader == shard.wanted_leader)
    };
    cluster
        .wait(0, "leaders are where they should be", is_led_as_wanted)
        .await;
    let led_here = |table| {
        let shard = |name: &String| node.inner.local_leader(node.inner.placement.row(table, &key(name)));
        let mut names = (0..1000).map(|number| number.to_string());
        names.find_map(|name| Some((shard(&name)?, name))).unwrap()
    };
    let ((alone, seen), (replicated, written)) = (led_here(one), led_here(TABLE));
    for _ in 0..50 {
        let [first, second] = [(); 2].map(|()| node.begin(TransactionOptions::default()));
        let (first_id, second_id) = (first.id(), second.id());
        change(&first, one, &seen, 1).await.unwrap();
        change(&second, TABLE, &written, 1).await.unwrap();
        let first = tokio::spawn(async move { first.commit().await });
        // The lock passes on when the commit is proposed.
        change(&second, one, &seen, 0).await.unwrap();
        let second = tokio::spawn(async move { second.commit().await });
        while !second.is_finished() {
            let is_begun = replicated.core().pending.contains(second_id);
            assert!(!is_begun || !alone.core().pending.contains(first_id));
            tokio::task::yield_now().await;
        }
        first.await.unwrap().unwrap();
        second.await.unwrap().unwrap();
    }
    drop((alone, replicated, nodes));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn another_leader_of_the_meta_group_goes_on_with_the_same_founders() {
    for point in ["founding: begun", "founding: finish"] {
        let (cluster, nodes) = three().await;
        let leader = nodes.iter().position(|node| node.leads(0)).unwrap();
        *nodes[leader].inner.crash_at.lock() = Some(point);
        let asked = {
            let node = nodes[(leader + 1) % 3].clone();
            tokio::spawn(async move { found(&node, ShardSet::Five).await })
        };
        while nodes[leader].inner.crash_at.lock().is_some() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        asked.abort();
        cluster.network.isolate(nodes[leader].id());
        let others = [&nodes[(leader + 1) % 3], &nodes[(leader + 2) % 3]];
        for node in others {
            wait_for_shards(node, 8).await;
            let map = node.inner.placement.map();
            assert_eq!(map.owners(ShardSet::Five), [5, 6, 7, 8]);
            assert!(map.given_up().is_empty(), "other founders were chosen");
        }
        fill(others[0], &[table(ShardSet::Five)]).await;
        transfer(others[1], table(ShardSet::Five), TABLE).await;
        cluster.network.heal();
        check_replicas(&nodes).await;
        drop(nodes);
        cluster.shutdown().await;
    }
}
