//! Shards on other nodes: three nodes of one process, a coordinator that leads the meta group and nothing else.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use consensus::{LocalTransport, Transport};

use super::*;
use crate::commit::{Attempt, Decision, HORIZON_MS, Message};
use crate::node::ClusterConfig;
use crate::node::housekeeping::horizon_ms;
use crate::remote::ShardRef;
use crate::remote::message::{Answer, ShardAsk};
use crate::replica::command::Writes;
use crate::routing::placement::META;
use crate::timestamp::oracle::clock_ms;
use crate::{Conditions, LockedRead, RowFilter, Selection, TransactionOutcome};

pub(super) struct Cluster {
    pub(super) nodes: Vec<Arc<Node>>,
    pub(super) network: Arc<LocalTransport>,
    _directories: Vec<TempDir>,
}

impl Cluster {
    /// Three nodes with replicas of everything.
    pub(super) async fn new() -> Cluster {
        Cluster::over(|_, end| end).await
    }

    /// As [`Self::new`], with something between each node and its end of the network.
    pub(super) async fn over(between: impl Fn(u64, Arc<dyn Transport>) -> Arc<dyn Transport>) -> Cluster {
        let network = LocalTransport::new();
        let voters: BTreeSet<u64> = [1, 2, 3].into();
        let directories: Vec<TempDir> = voters.iter().map(|_| tempfile::tempdir().unwrap()).collect();
        let opened = voters.iter().zip(&directories).map(|(node, directory)| {
            let connected = network.clone();
            let cluster = ClusterConfig {
                node: *node,
                transport: between(*node, network.end(*node)),
                connect: Arc::new(move |groups| connected.connect(groups)),
                members: consensus::Members::Voters(voters.clone()),
            };
            Node::open(NodeConfig {
                cluster: Some(cluster),
                shard_count: 3,
                ..config(directory.path())
            })
        });
        let nodes = futures::future::join_all(opened).await;
        Cluster {
            nodes: nodes.into_iter().map(Result::unwrap).collect(),
            network,
            _directories: directories,
        }
    }

    /// The node that leads a shard, once one does.
    pub(super) async fn leader(&self, shard: u32) -> &Arc<Node> {
        loop {
            if let Some(node) = self.nodes.iter().find(|node| node.leads(shard)) {
                return node;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Moves the leadership of a group to a node.
    pub(super) async fn lead(&self, shard: u32, node: u64) {
        loop {
            let leader = self.leader(shard).await;
            if leader.groups().node() == node {
                return;
            }
            let group = leader.groups().group(consensus::GroupId(u64::from(shard))).unwrap();
            let _ = group.transfer_leader(node, Duration::from_secs(5)).await;
        }
    }

    /// A node that leads nothing: node 1 leads the meta group, node 2 the shards.
    pub(super) async fn bystander(&self) -> &Arc<Node> {
        self.lead(0, 1).await;
        for shard in 1..=3 {
            self.lead(shard, 2).await;
        }
        &self.nodes[2]
    }
}

pub(super) async fn put(node: &Arc<Node>, rows: &[(&str, i64)]) {
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await.unwrap();
    for (name, value) in rows {
        lock_row(&transaction, name, Mode::Exclusive).await.unwrap();
        transaction
            .write(TABLE, &key(name), RowWrite::Put(row(name, *value)))
            .unwrap();
    }
    transaction.commit().await.unwrap();
}

pub(super) async fn value(node: &Arc<Node>, name: &str) -> Option<i64> {
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await.unwrap();
    value_of(transaction.get(TABLE, &key(name)).await.unwrap())
}

pub(super) const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_timestamp_is_above_all_drawn_before_on_any_node() {
    let cluster = Cluster::new().await;
    let mut newest = 0;
    for round in 0..6 {
        cluster.lead(0, round % 3 + 1).await;
        for node in cluster.nodes.iter().cycle().take(30) {
            let drawn = node.inner.draw().await.unwrap();
            assert!(drawn > newest, "{drawn} after {newest}");
            // Those that ask together share a request, and no timestamp.
            let together = futures::future::join_all((0..20).map(|_| node.inner.draw())).await;
            let together: BTreeSet<u64> = together.into_iter().map(Result::unwrap).collect();
            assert!(together.len() == 20 && *together.first().unwrap() > drawn);
            newest = *together.last().unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_meta_leader_that_was_cut_off_draws_nothing() {
    let cluster = Cluster::new().await;
    cluster.lead(0, 1).await;
    let old = &cluster.nodes[0];
    old.inner.draw().await.unwrap();
    cluster.network.isolate(1);
    // The others draw as soon as one of them leads; by then this one must have stopped.
    let drawn = cluster.nodes[1].inner.draw().await.unwrap();
    assert_eq!(old.inner.timestamps.draw_at_once(), None, "{drawn} was drawn elsewhere");
    cluster.network.heal();
    assert!(old.inner.draw().await.unwrap() > drawn);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_reads_locks_and_commits_on_shards_of_other_nodes() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    for shard in 0..=3 {
        assert!(matches!(node.inner.leader(shard), ShardRef::Remote(_)));
    }
    put(node, &NAMES.map(|name| (name, 1))).await;
    let transaction = node.begin(TransactionOptions::default());
    for name in NAMES {
        add(&transaction, name, 10).await.unwrap();
    }
    transaction.begin_statement(true).await.unwrap();
    assert_eq!(names(&transaction, KeyRange::default(), false).await, NAMES);
    // Somebody else waits for a lock there, and gets it when this one has committed.
    let second = node.begin(TransactionOptions::default());
    let waiter = {
        let (one, two) = (NAMES[0], NAMES[1]);
        tokio::spawn(async move {
            add(&second, one, 100).await?;
            add(&second, two, 100).await?;
            second.commit().await
        })
    };
    transaction.commit().await.unwrap();
    waiter.await.unwrap().unwrap();
    assert_eq!(value(node, "a").await, Some(111));
    assert_eq!(value(node, "f").await, Some(11));
    // What is rolled back is there for others again.
    let third = node.begin(TransactionOptions::default());
    add(&third, "c", 1).await.unwrap();
    let mark = third.savepoint();
    add(&third, "d", 1).await.unwrap();
    third.rollback_to(mark).await.unwrap();
    let fourth = node.begin(TransactionOptions::default());
    add(&fourth, "d", 5).await.unwrap();
    fourth.rollback().await;
    third.rollback().await;
    assert_eq!(value(node, "d").await, Some(11));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_that_arrives_twice_is_done_once() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    let transaction = node.begin(TransactionOptions::default());
    let ShardRef::Remote(shard) = node.inner.leader(1) else {
        panic!("the shard is led by another node");
    };
    let commit = || shard.commit_one_phase(transaction.inner.id, None, Writes::default());
    let mut answers = futures::future::join_all([commit(), commit(), commit()]).await;
    answers.push(commit().await);
    let is_unknown = |answer: &&Result<u64, TxnError>| matches!(answer, Err(TxnError::OutcomeUnknown));
    assert_eq!(answers.iter().flatten().count(), 1, "{answers:?}");
    // Whose answer is which the network decides: nobody may take a refusal for the end of the transaction.
    assert_eq!(answers.iter().filter(is_unknown).count(), 3, "{answers:?}");
    shard.resolve(transaction.inner.id).await.unwrap();
}

/// Its connection stands, but what it was asked is never answered.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_hangs_is_asked_again_and_a_commit_is_not_taken_for_aborted() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    *node.inner.remote.answer_timeout.lock() = Some(Duration::from_millis(500));
    let hang = || *cluster.nodes[1].inner.crash_at.lock() = Some("answer");
    let ShardRef::Remote(shard) = node.inner.leader(1) else {
        panic!("the shard is led by another node");
    };
    let transaction = node.begin(TransactionOptions::default());
    let id = transaction.id();
    let asked = async {
        hang();
        let led = node.inner.ask_shard(1, ShardAsk::Lead).await;
        assert!(matches!(led, Ok(Answer::Done)), "{led:?}");
        hang();
        let committed = shard.commit_one_phase(id, None, Writes::default()).await;
        assert_eq!(committed, Err(TxnError::OutcomeUnknown));
        shard.resolve(id).await.unwrap();
    };
    let asked = tokio::time::timeout(HANG, asked).await;
    asked.expect("answers are waited for without end");
}

/// Its leader cannot say whether another one has decided meanwhile, and must be asked again when it can.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_decision_that_a_leader_without_a_quorum_refuses_is_brought_again() {
    let cluster = Cluster::new().await;
    cluster.bystander().await;
    let node = &cluster.nodes[1];
    put(node, &NAMES.map(|name| (name, 1))).await;
    let transaction = node.begin(TransactionOptions::default());
    for name in NAMES {
        add(&transaction, name, 1).await.unwrap();
    }
    super::parallel::outlast_parallel_commits(&transaction).await;
    *node.inner.crash_at.lock() = Some("prepared");
    let commit = tokio::spawn(async move { transaction.commit().await });
    while node.inner.crash_at.lock().is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    cluster.network.isolate(2);
    while node.inner.local_leaders().iter().any(|shard| shard.has_lease()) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    node.inner.resumed.notify_one();
    tokio::time::sleep(Duration::from_millis(5)).await;
    cluster.network.heal();
    let committed = tokio::time::timeout(HANG, commit).await;
    let committed = committed.expect("the commit ends").unwrap();
    // Others may have elected another leader at that very moment: it knows of no mark.
    assert!(committed.is_ok() || is_serialization(&committed), "{committed:?}");
    assert_eq!(value(node, "a").await, Some(1 + i64::from(committed.is_ok())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_scan_reads_the_replica_of_its_own_node() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    let rows: Vec<String> = (0..400).map(|number| format!("{number:03}")).collect();
    for some in rows.chunks(100) {
        let some: Vec<(&str, i64)> = some.iter().map(|name| (name.as_str(), 1)).collect();
        put(node, &some).await;
        // What was committed last is there, however far the replica lags.
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(true).await.unwrap();
        let last = some.last().map(|(name, _)| *name);
        assert_eq!(
            names(&transaction, KeyRange::default(), false)
                .await
                .last()
                .map(String::as_str),
            last
        );
        let mut count = 0;
        for mut part in transaction.parts(TABLE, &[KeyRange::default()]).await.unwrap().unwrap() {
            let mut visit = |_: &[u8], _: storage::mvcc::RowRef<'_>| {
                count += 1;
                Ok::<(), TxnError>(())
            };
            while part.visit(50, &mut visit).unwrap() {}
        }
        assert_eq!(last.map(|last| last.parse::<usize>().unwrap() + 1), Some(count));
    }
}

/// Rows whose value is above a number, and how many others were left out.
#[derive(Default)]
struct Above(u8, AtomicU64);

impl Conditions for Above {
    fn encode(&self) -> Option<bytes::Bytes> {
        Some(vec![self.0].into())
    }

    fn removed(&self, rows: u64) {
        self.1.fetch_add(rows, Ordering::Relaxed);
    }
}

fn open_above(bytes: &[u8]) -> Option<RowFilter> {
    let above = i64::from(*bytes.first()?);
    Some(Box::new(move |_, row| value_of(Some(row.clone())) > Some(above)))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_that_fail_are_left_out_where_they_are_read_unless_they_were_changed() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    cluster.nodes.iter().for_each(|node| node.filter_rows_with(open_above));
    put(node, &NAMES.map(|name| (name, i64::from(name.as_bytes()[0] - b'a')))).await;
    let scan = async |transaction: &Transaction, above: u8, reverse: bool| {
        transaction.begin_statement(true).await.unwrap();
        let conditions = Arc::new(Above(above, AtomicU64::default()));
        let selection = Selection {
            columns: None,
            conditions: Some(conditions.clone()),
        };
        let mut rows = transaction.scan_selected(TABLE, selection, KeyRange::default(), reverse);
        let mut values = Vec::new();
        while let Some(batch) = rows.next().await {
            values.extend(batch.unwrap().into_iter().map(|(_, row)| value_of(Some(row)).unwrap()));
        }
        (values, conditions.1.load(Ordering::Relaxed))
    };
    let transaction = node.begin(TransactionOptions::default());
    assert_eq!(scan(&transaction, 2, false).await, (vec![3, 4, 5], 3));
    assert_eq!(scan(&transaction, 3, true).await, (vec![5, 4], 4));
    assert_eq!(scan(&transaction, 9, false).await, (vec![], 6));
    // What was changed may pass now: it comes, and what is before it.
    add(&transaction, "b", 10).await.unwrap();
    let (values, _) = scan(&transaction, 4, false).await;
    assert!(values.contains(&11) && values.contains(&5), "{values:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn locks_of_a_coordinator_that_is_gone_are_freed() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    put(node, &NAMES.map(|name| (name, 1))).await;
    let id = {
        let transaction = node.begin(TransactionOptions::default());
        add(&transaction, "a", 1).await.unwrap();
        let id = transaction.id();
        // It ends without a word.
        transaction.inner.state.lock().shards.clear();
        transaction.inner.state.lock().asked.clear();
        id
    };
    let shard = node.inner.placement.row(TABLE, &key("a"));
    let leader = cluster.leader(shard).await;
    let holds = || {
        leader
            .inner
            .local_leader(shard)
            .is_some_and(|shard| shard.transactions().contains(&id))
    };
    for _ in 0..HANG.as_millis() / 50 {
        if !holds() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(!holds());
    let _ = &cluster.network;
}

/// A row comes with its locks. Those that do not suit it are free again at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn locks_that_do_not_suit_their_row_are_given_back() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    put(node, &[("a", 1)]).await;
    let take = async |transaction: &Transaction, name: &str, suits: bool| {
        let read = LockedRead {
            table: TABLE,
            key: &key(name),
            paths: &[Path::column(1)],
            added: &[],
            parts: None,
        };
        let lock = row_lock(name, RowPart::Path(Path::column(1)), Mode::Exclusive);
        let taken = transaction.try_lock_and_read(vec![lock], read, &mut |_| suits).await;
        taken.unwrap().map(|locked| value_of(locked.row))
    };
    let [first, second] = [(); 2].map(|()| node.begin(TransactionOptions::default()));
    assert_eq!(take(&first, "a", false).await, None);
    assert_eq!(take(&first, "nobody", true).await, None);
    assert_eq!(take(&second, "a", true).await, Some(Some(1)));
    assert_eq!(take(&first, "a", true).await, None, "another transaction has it");
    second.rollback().await;
}

/// A commit that began long ago on one node, such as a bulk load that still sends its rows, is not too late on any other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_that_takes_long_holds_back_the_horizon_of_other_nodes() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    let now_ms = clock_ms();
    let horizon = || horizon_ms(&cluster.nodes[1].inner, now_ms);
    let hours_ago = now_ms - 3 * 3_600_000;
    let attempt = Attempt {
        started_ms: hours_ago,
        ..crate::coordinator::staging::begin_attempt(&node.inner, node.begin(TransactionOptions::default()).id())
    };
    let _replies = node.inner.live.coordinate(attempt);
    assert!(horizon() <= now_ms - HORIZON_MS);
    while horizon() != hours_ago {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    node.inner.live.coordinated(attempt.txn);
    while horizon() == hours_ago {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert!(horizon() > now_ms - 2 * HORIZON_MS && horizon() <= now_ms - HORIZON_MS);
}

/// Nobody is told that a transaction was aborted while it may still commit.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_whose_node_is_out_of_reach_is_in_progress_until_that_counts_as_dead() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    put(node, &[("a", 1)]).await;
    let transaction = node.begin(TransactionOptions::default());
    add(&transaction, "a", 1).await.unwrap();
    cluster.network.isolate(3);
    let outcome = || cluster.nodes[0].outcome(transaction.id());
    assert_eq!(outcome().await, Ok(Some(TransactionOutcome::InProgress)));
    while outcome().await != Ok(Some(TransactionOutcome::Aborted)) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.network.heal();
    transaction.commit().await.unwrap_err();
    assert_eq!(value(&cluster.nodes[0], "a").await, Some(1));
}

/// A leader that was cut off does not say that nothing was committed, because it cannot know.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_leader_that_was_cut_off_lacks_may_have_been_committed() {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    let shard = node.inner.placement.row(TABLE, &key("a"));
    let old = cluster.nodes[1].inner.local_leader(shard).unwrap();
    cluster.network.isolate(2);
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(false).await.unwrap();
    lock_row(&transaction, "a", Mode::Exclusive).await.unwrap();
    transaction.write(TABLE, &key("a"), RowWrite::Put(row("a", 1))).unwrap();
    transaction.commit().await.unwrap();
    let id = transaction.id();
    assert!(old.last_outcome(id).await.is_err());
    assert_eq!(node.outcome(id).await, Ok(Some(TransactionOutcome::Committed)));
}

/// The next leader may have the vote: its anchor must not forget the decision.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_was_cut_off_does_not_say_that_it_has_finished() {
    let cluster = Cluster::new().await;
    let coordinator = cluster.bystander().await;
    let old = &cluster.nodes[1].inner;
    let shard = old.placement.row(TABLE, &key("a"));
    let leader = old.local_leader(shard).unwrap();
    let transaction = coordinator.begin(TransactionOptions::default());
    let attempt = crate::coordinator::staging::begin_attempt(&coordinator.inner, transaction.id());
    let finish = async || {
        let ask = ShardAsk::Deliver {
            message: Message::Finish(attempt, Decision::Commit(1), META),
            writes: Writes::default(),
            epoch: None,
        };
        old.ask_shard(shard, ask).await
    };
    leader.confirm_lease().await.unwrap();
    let answer = finish().await;
    assert!(matches!(answer, Ok(Answer::Finished)), "{answer:?}");
    cluster.network.isolate(2);
    while leader.has_lease() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let answer = finish().await;
    assert!(matches!(answer, Ok(Answer::Delivered { .. })), "{answer:?}");
}

/// It held locks only, and they have stood.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_without_writes_waits_for_a_leader_that_is_not_sure_that_it_leads() {
    let cluster = Cluster::new().await;
    loop {
        cluster.bystander().await;
        let node = &cluster.nodes[1];
        let shard = node.inner.placement.row(TABLE, &key("a"));
        let leader = node.inner.local_leader(shard).unwrap();
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(false).await.unwrap();
        lock_row(&transaction, "a", Mode::Exclusive).await.unwrap();
        // Nobody else can be elected.
        [1, 3].into_iter().for_each(|other| cluster.network.isolate(other));
        while leader.has_lease() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        cluster.network.heal();
        let committed = transaction.commit().await;
        // On a busy machine another one may have been elected after all: then the locks are lost.
        let now = node.inner.local_leader(shard);
        if now.is_some_and(|now| Arc::ptr_eq(&now, &leader)) {
            committed.unwrap();
            return;
        }
    }
}

/// Each leader was waited for until it was given up, one after the other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn going_back_to_a_savepoint_succeeds_while_leaders_are_out_of_reach() {
    roll_back_while_cut_off().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_rollback_to_a_savepoint_while_cut_off() {
    let took = roll_back_while_cut_off().await;
    println!("rollback to a savepoint while cut off: {took:?}");
    assert!(took < Duration::from_secs(5));
}

/// Rolls back to a savepoint on a node that is cut off. Returns how long that took.
async fn roll_back_while_cut_off() -> Duration {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await;
    put(node, &NAMES.map(|name| (name, 1))).await;
    let transaction = node.begin(TransactionOptions::default());
    let mark = transaction.savepoint();
    for name in NAMES {
        add(&transaction, name, 1).await.unwrap();
    }
    cluster.network.isolate(3);
    let began = std::time::Instant::now();
    let went_back = tokio::time::timeout(HANG, transaction.rollback_to(mark)).await;
    went_back.expect("it does not wait").unwrap();
    began.elapsed()
}

/// Whoever reads has seen nothing yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_on_its_way_to_a_leader_that_dies_is_answered_by_the_next_one() {
    read_while_the_leader_dies(Duration::ZERO).await;
}

/// The time for which it had waited counted as time in which no leader was found.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_has_waited_long_for_a_lock_still_looks_for_the_next_leader() {
    read_while_the_leader_dies(crate::remote::client::PATIENCE).await;
}

/// A read waits for so long at a leader, which dies then.
async fn read_while_the_leader_dies(wait: Duration) {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await.clone();
    put(&node, &[("a", 1)]).await;
    let old = &cluster.nodes[1];
    let leader = old.inner.local_leader(node.inner.placement.row(TABLE, &key("a")));
    let leader = leader.unwrap();
    // The read waits there for whoever has the table for himself, and who dies too.
    let holder = old.begin(TransactionOptions::default());
    holder.begin_statement(false).await.unwrap();
    let table = LockRequest::new(LockName::Table(TABLE), Mode::AccessExclusive);
    holder.lock(vec![table], LockWait::Wait(None)).await.unwrap();
    let read = tokio::spawn(async move { value(&node, "a").await });
    while leader.waiter_count() == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    tokio::time::sleep(wait).await;
    cluster.network.isolate(2);
    assert_eq!(read.await.unwrap(), Some(1));
}

/// The node that tells the leader of the meta group about new paths leads it itself before it has an answer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paths_are_made_known_by_a_node_that_is_elected_meanwhile() {
    register_paths_across_an_election().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_registration_of_paths_across_an_election() {
    let took = register_paths_across_an_election().await;
    println!("registration of a path after an election: {took:?}");
    assert!(took < Duration::from_secs(10));
}

/// Registers a path on a node that becomes the meta leader meanwhile. Returns the time from its election to the response.
async fn register_paths_across_an_election() -> Duration {
    let cluster = Cluster::new().await;
    let node = cluster.bystander().await.clone();
    cluster.network.isolate(1);
    let telling = {
        let node = node.clone();
        tokio::spawn(async move {
            let transaction = node.begin(TransactionOptions::default());
            let mut shape = storage::Shape::default();
            shape.learn(storage::Jsonb::parse(r#"{"new": 1}"#).unwrap().view());
            transaction.register_paths(TABLE, 2, shape).await
        })
    };
    let meta = node.groups().group(consensus::GroupId(u64::from(META))).unwrap();
    while !telling.is_finished() && !node.leads(META) {
        // It is refused while the lease of the last leader may stand.
        let _ = meta.campaign().await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let elected = std::time::Instant::now();
    let told = tokio::time::timeout(HANG, telling).await;
    told.expect("it is told in time").unwrap().unwrap();
    let path = storage::Path::new(2, [Step::Member("new".into())]);
    let known = node.begin(TransactionOptions::default()).known_paths(TABLE, 2);
    assert!(known.covers_at(&path.steps, None));
    elected.elapsed()
}
