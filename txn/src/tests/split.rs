//! A shard is split while transactions run, and goes on being split after a crash at any step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::IndexPlace;

/// Rows of a test, on all shards.
const COUNT: usize = 40;
/// What each begins with.
const START: i64 = 100;

pub(super) fn place_indexes(node: &Node) {
    let place = |index, is_global| IndexPlace {
        index,
        table: TABLE,
        is_global,
    };
    node.place_indexes_with(Box::new(move || Ok(vec![place(INDEX, false), place(UNIQUE, true)])));
}

fn names() -> Vec<String> {
    (0..COUNT).map(|number| format!("account{number}")).collect()
}

/// An index value: the row's value, which others may have too.
fn of_value(value: i64) -> Key {
    Key::copy_from_slice(&value.to_be_bytes())
}

/// A unique index value: name and value.
fn of_both(name: &str, value: i64) -> Key {
    key(&format!("{name}:{value}"))
}

/// Puts a row with its entries.
fn put_entries(transaction: &Transaction, name: &str, value: i64, present: bool) -> Result<(), TxnError> {
    let row = key(name);
    transaction.write_index(TABLE, INDEX, false, &of_value(value), &row, present)?;
    transaction.write_index(TABLE, UNIQUE, true, &of_both(name, value), &row, present)
}

/// Adds to a row, and moves its entries.
async fn change(transaction: &Transaction, name: &str, by: i64) -> Result<(), TxnError> {
    transaction.begin_statement(false).await?;
    lock_row(transaction, name, Mode::Exclusive).await?;
    let locked = transaction.read_locked(TABLE, &key(name), &[]).await?;
    let value = value_of(locked.row).expect("the row is there");
    transaction.write(TABLE, &key(name), set_value(value + by))?;
    put_entries(transaction, name, value, false)?;
    put_entries(transaction, name, value + by, true)
}

async fn transfer(node: &Arc<Node>, from: &str, to: &str) -> Result<u64, TxnError> {
    let transaction = node.begin(TransactionOptions::default());
    change(&transaction, from, -1).await?;
    change(&transaction, to, 1).await?;
    transaction.commit().await
}

async fn fill(node: &Arc<Node>) {
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await.unwrap();
    for name in names() {
        lock_row(&transaction, &name, Mode::Exclusive).await.unwrap();
        let put = RowWrite::Put(row(&name, START));
        transaction.write(TABLE, &key(&name), put).unwrap();
        put_entries(&transaction, &name, START, true).unwrap();
    }
    transaction.commit().await.unwrap();
}

async fn rows(transaction: &Transaction) -> Result<BTreeMap<Key, i64>, TxnError> {
    let mut found = BTreeMap::new();
    let mut rows = transaction.scan(TABLE, KeyRange::default(), false);
    while let Some(batch) = rows.next().await {
        for (key, row) in batch? {
            let before = found.insert(key, value_of(Some(row)).expect("a row has a value"));
            assert_eq!(before, None, "a row comes twice");
        }
    }
    Ok(found)
}

/// Rows as one snapshot has them; their sum is what it was.
async fn check_sum(node: &Arc<Node>) -> Result<BTreeMap<Key, i64>, TxnError> {
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await?;
    let rows = rows(&transaction).await?;
    assert_eq!(rows.len(), COUNT);
    assert_eq!(rows.values().sum::<i64>(), COUNT as i64 * START);
    Ok(rows)
}

/// Rows and the entries of both indexes say the same, by scans and by keys.
async fn check_all(node: &Arc<Node>) {
    let rows = check_sum(node).await.unwrap();
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await.unwrap();
    for (index, global) in [(INDEX, false), (UNIQUE, true)] {
        let mut entries = BTreeSet::new();
        let mut found = transaction.scan_index(TABLE, index, global, KeyRange::default(), false);
        while let Some(batch) = found.next().await {
            for entry in batch.unwrap() {
                assert!(entries.insert(entry), "an entry comes twice");
            }
        }
        let wanted = names().into_iter().map(|name| {
            let value = rows[&key(&name)];
            let of_index = if global { of_both(&name, value) } else { of_value(value) };
            (of_index, key(&name))
        });
        assert_eq!(entries, wanted.collect(), "index {index}");
    }
    for name in names() {
        let value = rows[&key(&name)];
        assert_eq!(
            value_of(transaction.get(TABLE, &key(&name)).await.unwrap()),
            Some(value)
        );
        for (index, global, of_index) in [(UNIQUE, true, of_both(&name, value)), (INDEX, false, of_value(value))] {
            let found = transaction.read_index_locked(TABLE, index, global, &of_index).await;
            assert!(found.unwrap().contains(&key(&name)), "index {index}");
        }
    }
}

/// Waits until a node knows so many shards, or more.
pub(super) async fn wait_for_shards(node: &Node, count: usize) {
    for _ in 0..HANG.as_millis() / 50 {
        if node.inner.placement.map().shards().len() >= count {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{:?}", node.inner.placement.map());
}

/// Transfers and readers on these nodes, until they are told to stop; the number of transfers.
fn work(nodes: &[Arc<Node>], stop: &Arc<AtomicBool>) -> Vec<tokio::task::JoinHandle<usize>> {
    let worker = |(number, node): (usize, Arc<Node>)| {
        let stop = stop.clone();
        tokio::spawn(async move {
            let (names, mut state, mut done) = (names(), number as u64 + 1, 0);
            while !stop.load(Ordering::Relaxed) {
                state = state
                    .wrapping_mul(6364136223846793005)
                    .wrapping_add(1442695040888963407);
                let from = (state >> 33) as usize % COUNT;
                let to = (from + 1 + (state >> 50) as usize % (COUNT - 1)) % COUNT;
                let ended = match number % 4 {
                    0 => check_sum(&node).await.map(drop),
                    _ => transfer(&node, &names[from], &names[to]).await.map(drop),
                };
                match ended {
                    Ok(()) => done += 1,
                    Err(error) => {
                        // Transfers lock in any order. In a cluster a busy machine may cause an election; a split aborts nobody.
                        let may_have_elected = !node.peers().is_empty() && error.is_retryable();
                        assert!(
                            may_have_elected || matches!(error, TxnError::Deadlock { .. }),
                            "{error:?}"
                        );
                    }
                }
            }
            done
        })
    };
    nodes.iter().cycle().take(8).cloned().enumerate().map(worker).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_are_split_while_transactions_run_and_nothing_is_lost() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    fill(&fixture.node).await;
    let stop = Arc::new(AtomicBool::new(false));
    let workers = work(std::slice::from_ref(&fixture.node), &stop);
    for shard in 1..=4 {
        fixture.node.split_shard(shard).await.unwrap();
    }
    let again = fixture.node.split_shard(1).await;
    assert!(matches!(again, Err(TxnError::Limit(_))), "{again:?}");
    wait_for_shards(&fixture.node, 8).await;
    // A half is split like any other shard.
    fixture.node.split_shard(5).await.unwrap();
    wait_for_shards(&fixture.node, 9).await;
    stop.store(true, Ordering::Relaxed);
    for worker in workers {
        assert!(worker.await.unwrap() > 0);
    }
    check_all(&fixture.node).await;
    fixture.check().await;
    let shards = fixture.node.cluster_overview().await.unwrap().shards;
    let first = shards.iter().find(|shard| shard.shard == 1).unwrap();
    assert_eq!(first.split_into.len(), 2);
    // What was decided before is still known, by the shards that decided it.
    let fixture = fixture.reopen().await;
    check_all(&fixture.node).await;
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shard_that_is_too_large_is_split_by_itself() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    fill(&fixture.node).await;
    let limit = |bytes_max| crate::cluster::splitting::limit(&fixture.node.inner, bytes_max);
    limit(1).await.unwrap();
    wait_for_shards(&fixture.node, 6).await;
    limit(u64::MAX).await.unwrap();
    while fixture.node.inner.placement.map().in_progress().next().is_some() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    check_all(&fixture.node).await;
    let too_low = crate::cluster::NewSettings {
        shard_bytes_max: Some(1),
        ..Default::default()
    };
    assert!(fixture.node.set_cluster(too_low).await.is_err(), "memtables are larger");
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_goes_on_after_a_crash_at_any_step() {
    for point in ["split: copy", "split: cut", "split: birth", "split: finish"] {
        let fixture = Fixture::new().await;
        place_indexes(&fixture.node);
        fill(&fixture.node).await;
        *fixture.node.inner.crash_at.lock() = Some(point);
        fixture.node.split_shard(2).await.unwrap();
        while fixture.node.inner.crash_at.lock().is_some() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let fixture = fixture.crash().await;
        place_indexes(&fixture.node);
        wait_for_shards(&fixture.node, 5).await;
        check_all(&fixture.node).await;
        transfer(&fixture.node, "account1", "account2").await.unwrap();
        fixture.check().await;
        let fixture = fixture.crash().await;
        check_all(&fixture.node).await;
        fixture.check().await;
    }
}

/// Otherwise the Cut would copy it while all transactions wait.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_commit_that_a_split_waited_for_is_copied_before_the_cut() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    fill(&fixture.node).await;
    let placement = &fixture.node.inner.placement;
    let all = (0..).map(|number| format!("new{number}"));
    let added: Vec<String> = all
        .filter(|name| placement.row(TABLE, &key(name)) == 3)
        .take(25_000)
        .collect();
    let transaction = fixture.begin();
    transaction.begin_statement(true).await.unwrap();
    for name in &added {
        lock_row(&transaction, name, Mode::Exclusive).await.unwrap();
        transaction
            .write(TABLE, &key(name), RowWrite::Put(row(name, 0)))
            .unwrap();
    }
    let shard = fixture.node.inner.local_leader(3).unwrap();
    fixture.node.split_shard(3).await.unwrap();
    super::planned::split_waits_for(&fixture.node, 3, transaction.id()).await;
    transaction.commit().await.unwrap();
    wait_for_shards(&fixture.node, 5).await;
    assert!(!shard.facts.copies.was_behind_at_cut.load(Ordering::Acquire));
    assert_eq!(rows(&fixture.begin()).await.unwrap().len(), COUNT + added.len());
}

/// Its coordinator hangs after the first Prepare: nobody knows whether it will commit until its shards have asked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_waits_for_the_decision_of_what_was_prepared() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    fill(&fixture.node).await;
    *fixture.node.inner.crash_at.lock() = Some("prepared");
    let transaction = fixture.begin();
    for name in names() {
        change(&transaction, &name, 7).await.unwrap();
    }
    commit_until_crash_point(&fixture.node, &transaction).await;
    fixture.node.split_shard(3).await.unwrap();
    tokio::time::sleep(Duration::from_millis(700)).await;
    assert_eq!(fixture.node.inner.placement.map().shards().len(), 4, "it is undecided");
    let dead = crate::locks::TxnId(transaction.id());
    fixture.node.inner.live.coordinated(dead);
    wait_for_shards(&fixture.node, 5).await;
    check_all(&fixture.node).await;
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_read_or_locked_during_a_split_is_as_it_would_be_without() {
    let fixture = Fixture::new().await;
    place_indexes(&fixture.node);
    let many: Vec<String> = (0..1000).map(|number| format!("{number:04}")).collect();
    for some in many.chunks(200) {
        let some: Vec<(&str, i64)> = some.iter().map(|name| (name.as_str(), 1)).collect();
        fixture.put(&some).await;
    }
    let shard_of = |name: &str| fixture.node.inner.placement.row(TABLE, &key(name));
    let shard = shard_of("0000");
    let on_shard: Vec<&String> = many.iter().filter(|name| shard_of(name) == shard).collect();
    // A scan that has begun, and a snapshot that reads later.
    let reader = fixture.begin_at(Isolation::RepeatableRead);
    reader.begin_statement(true).await.unwrap();
    let mut scan = reader.scan(TABLE, KeyRange::default(), false);
    let mut seen = scan.next().await.unwrap().unwrap().len();
    // Somebody who sits on a lock for longer than a drain lasts, and somebody who waits for it.
    let holder = fixture.begin();
    add(&holder, on_shard[0], 1).await.unwrap();
    let waiter = {
        let (node, name) = (fixture.node.clone(), on_shard[0].clone());
        tokio::spawn(async move {
            let transaction = node.begin(TransactionOptions::default());
            add(&transaction, &name, 10).await?;
            transaction.commit().await
        })
    };
    fixture.node.split_shard(shard).await.unwrap();
    super::planned::split_waits_for(&fixture.node, shard, holder.id()).await;
    holder.commit().await.unwrap();
    waiter.await.unwrap().unwrap();
    wait_for_shards(&fixture.node, 5).await;
    while let Some(batch) = scan.next().await {
        seen += batch.unwrap().len();
    }
    assert_eq!(seen, many.len());
    drop(scan);
    reader.begin_statement(true).await.unwrap();
    for name in on_shard.iter().take(20) {
        assert_eq!(value_of(reader.get(TABLE, &key(name)).await.unwrap()), Some(1));
    }
    assert_eq!(super::names(&reader, KeyRange::default(), true).await.len(), many.len());
    assert_eq!(fixture.value(on_shard[0]).await, Some(12));
    drop(reader);
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rows_of_a_shard_that_was_split_go_when_nobody_reads_them_and_decisions_stay() {
    use crate::TransactionOutcome::Committed;
    let fixture = super::garbage::forgetful().await;
    place_indexes(&fixture.node);
    fill(&fixture.node).await;
    let alone = fixture.begin();
    change(&alone, "account1", 0).await.unwrap();
    alone.commit().await.unwrap();
    let old = fixture.node.inner.placement.row(TABLE, &key("account1"));
    let reader = fixture.begin_at(Isolation::RepeatableRead);
    reader.begin_statement(true).await.unwrap();
    let mut scan = reader.scan(TABLE, KeyRange::default(), false);
    let seen = scan.next().await.unwrap().unwrap().len();
    fixture.node.split_shard(old).await.unwrap();
    wait_for_shards(&fixture.node, 5).await;
    let shard = fixture.node.inner.shard(old).unwrap();
    let empty = async || {
        tokio::time::sleep(Duration::from_millis(2)).await;
        // The clock moves timestamps on.
        fixture.node.inner.draw().await.unwrap();
        shard.empty(&fixture.node.inner).await.unwrap();
        !shard.has_data().unwrap()
    };
    assert!(!empty().await && !empty().await, "somebody reads at an old snapshot");
    let rest = scan.next().await.map_or(0, |batch| batch.unwrap().len());
    assert_eq!(seen + rest, COUNT);
    drop((scan, reader));
    assert!(empty().await || empty().await);
    assert_eq!(fixture.node.outcome(alone.id()).await.unwrap(), Some(Committed));
    check_all(&fixture.node).await;
    fixture.check().await;
}

/// Replicas that have applied the same are the same, those of the halves too.
pub(super) async fn check_replicas(nodes: &[Arc<Node>]) {
    for _ in 0..HANG.as_millis() / 50 {
        let of_nodes: Vec<_> = nodes.iter().map(|node| node.digests().unwrap()).collect();
        let are_equal = of_nodes.iter().all(|digests| *digests == of_nodes[0]);
        if are_equal {
            return;
        }
        let mut known: BTreeMap<(u32, u64), u64> = BTreeMap::new();
        for digest in of_nodes.iter().flatten() {
            let hash = *known.entry((digest.shard, digest.applied)).or_insert(digest.hash);
            assert_eq!(hash, digest.hash, "{digest:?}");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("a replica lags");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_shard_of_a_cluster_is_split_under_load_and_who_missed_it_gets_the_halves() {
    let mut cluster = super::growth::Cluster::alone().await;
    cluster.join().await;
    cluster.join().await;
    let is_settled = |overview: &crate::cluster::Overview| super::growth::is_on(overview, &[1, 2, 3]);
    cluster.wait(0, "three replicas of everything", is_settled).await;
    let nodes: Vec<Arc<Node>> = cluster.nodes.iter().map(|(node, _)| node.clone()).collect();
    nodes.iter().for_each(|node| place_indexes(node));
    fill(&nodes[0]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let workers = work(&nodes, &stop);
    nodes[1].split_shard(1).await.unwrap();
    nodes[2].split_shard(2).await.unwrap();
    for node in &nodes {
        wait_for_shards(node, 6).await;
    }
    stop.store(true, Ordering::Relaxed);
    for worker in workers {
        assert!(worker.await.unwrap() > 0);
    }
    for node in &nodes {
        check_all(node).await;
    }
    cluster.wait(0, "the halves have three replicas", is_settled).await;
    check_replicas(&nodes).await;

    cluster.network.isolate(3);
    nodes[0].split_shard(3).await.unwrap();
    wait_for_shards(&nodes[0], 7).await;
    transfer(&nodes[1], "account1", "account2").await.unwrap();
    cluster.network.heal();
    wait_for_shards(&nodes[2], 7).await;
    cluster.wait(0, "node 3 has the halves", is_settled).await;
    check_all(&nodes[2]).await;
    check_replicas(&nodes).await;
    drop(nodes);
    cluster.shutdown().await;
}
