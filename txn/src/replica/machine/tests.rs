//! C1 and C8 at the state machine itself, with no leader in front of it.

use std::sync::Arc;

use bytes::Bytes;
use consensus::{CommandEntry, Machine as _};
use storage::engine::{Batch, Durability, Engine, EngineOptions, Family};
use storage::shape::Changes;
use storage::version::Version;
use storage::{Datum, PathOp, mvcc};

use super::{APPLIED, Machine, OUT_OF_ORDER, Outlet};
use crate::IndexPlace;
use crate::commit::{Attempt, Logged, Parties};
use crate::locks::{Incarnation, TxnId};
use crate::replica::command::{Body, Command, Decision, Epoch, SplitStep, Staged, Step, Write, Writes, encode};
use crate::replica::shard::Facts;
use crate::routing::division::Division;
use crate::routing::placement::Placement;
use crate::timestamp::oracle::clock_ms;

const TABLE: u32 = 20000;
const TERM: u64 = 3;

/// A family, and the machine that has it open.
struct Replica {
    engine: Arc<Engine>,
    family: Family,
    machine: Machine,
    _directory: tempfile::TempDir,
}

fn machine_of(engine: &Arc<Engine>, family: &Family) -> Machine {
    let outlet = Outlet {
        registry: tokio::sync::watch::Sender::new(0),
        placement: Arc::new(Placement::new(1)),
        births: tokio::sync::mpsc::unbounded_channel().0,
    };
    let machine = Machine::new(1, engine.clone(), Arc::new(Facts::default()), outlet);
    machine.load(family).unwrap();
    machine
}

impl Replica {
    fn new() -> Replica {
        let directory = tempfile::tempdir().unwrap();
        let engine = Engine::open(directory.path(), EngineOptions::default()).unwrap();
        let family = engine.family(1).unwrap();
        let machine = machine_of(&engine, &family);
        Replica {
            engine,
            family,
            machine,
            _directory: directory,
        }
    }

    /// What a process finds that starts after this one was killed.
    fn restart(&mut self) {
        self.machine = machine_of(&self.engine, &self.family);
    }

    /// Applies an entry, and gives the batch it would write.
    fn apply(&self, entry: &CommandEntry) -> (Bytes, Batch) {
        let mut batch = Batch::with_capacity(64);
        let reply = self.machine.apply(&self.family, entry, &mut batch).unwrap();
        (reply, batch)
    }

    fn write(&self, entry: &CommandEntry, batch: Batch) {
        self.engine.write(batch, Durability::Replayed).unwrap();
        self.machine.applied(entry);
    }

    /// Applies an entry whole.
    fn run(&self, entry: &CommandEntry) -> Bytes {
        let (reply, batch) = self.apply(entry);
        self.write(entry, batch);
        reply
    }

    fn contents(&self) -> Contents {
        contents(&self.family)
    }
}

/// All keys and values.
type Contents = Vec<(Vec<u8>, Vec<u8>)>;

fn contents(family: &Family) -> Contents {
    let mut cursor = family.newest().cursor(None, None).unwrap();
    let mut found = Vec::new();
    cursor.seek_to_first();
    while let Some((key, value)) = cursor.item() {
        found.push((key.to_vec(), value.to_vec()));
        cursor.next();
    }
    cursor.status().unwrap();
    found
}

/// Entries of one epoch, in order.
#[derive(Default)]
struct Log {
    entries: Vec<CommandEntry>,
}

impl Log {
    fn push(&mut self, bodies: Vec<Body>) -> &CommandEntry {
        let index = self.entries.len() as u64 + 1;
        let epoch = Epoch {
            term: TERM,
            generation: 1,
        };
        let command = Command::encode(epoch, index, bodies.iter()).unwrap();
        let term = TERM;
        self.entries.push(CommandEntry { term, index, command });
        self.entries.last().unwrap()
    }
}

fn key(row: u8) -> Bytes {
    mvcc::row_key(TABLE, &[row]).into()
}

fn full(row: u8, value: i64) -> Write {
    let version = Version::Full(vec![Datum::Int8(i64::from(row)), Datum::Int8(value)]);
    Write {
        key: key(row),
        version: version.encode().into(),
        fold: false,
    }
}

fn delta(row: u8, value: i64, fold: bool) -> Write {
    let version = Version::Delta(vec![PathOp::set_column(1, Datum::Int8(value))]);
    Write {
        key: key(row),
        version: version.encode().into(),
        fold,
    }
}

fn writes(versions: Vec<Write>) -> Writes {
    Writes {
        versions,
        ..Writes::default()
    }
}

fn attempt(txn: u64, started_ms: u64) -> Attempt {
    Attempt {
        txn: TxnId(txn),
        coordinator: Incarnation { node: 1, start: 1 },
        started_ms,
    }
}

fn parties() -> Parties {
    Parties {
        anchor: 1,
        participants: vec![2],
    }
}

fn one_phase(transaction: u64, timestamp: u64, writes: Writes) -> Body {
    Body::OnePhase {
        transaction,
        started_ms: 1_000 + transaction,
        timestamp,
        writes,
    }
}

fn step(logged: Logged, writes: Writes) -> Body {
    Body::Step(Step {
        logged,
        writes,
        locks: Bytes::from_static(b"locks"),
        may_fold: true,
    })
}

/// A command of every kind, and some that are refused.
fn every_kind() -> Log {
    let mut log = Log::default();
    let mut changing = writes(vec![full(1, 10), full(2, 20)]);
    changing.changes = vec![(TABLE, 2)];
    log.push(vec![one_phase(1, 100, changing)]);
    let mut outdated = writes(vec![full(9, 9)]);
    outdated.expects = vec![(TABLE, 1)];
    log.push(vec![
        step(Logged::Prepare(attempt(2, 1_002), parties()), outdated),
        step(
            Logged::Prepare(attempt(3, 1_003), parties()),
            writes(vec![delta(1, 11, false)]),
        ),
    ]);
    log.push(vec![
        step(
            Logged::Finish(attempt(3, 1_003), Decision::Commit(110)),
            Writes::default(),
        ),
        one_phase(4, 120, writes(vec![delta(1, 12, true), delta(2, 22, false)])),
    ]);
    log.push(vec![Body::Fold { keys: vec![key(2)] }]);
    let decide = |txn, decision| Logged::Decide(attempt(txn, 1_000 + txn), decision, parties());
    log.push(vec![
        step(decide(5, Decision::Commit(130)), writes(vec![delta(1, 13, false)])),
        step(decide(6, Decision::Abort), Writes::default()),
        step(decide(5, Decision::Abort), Writes::default()),
    ]);
    log.push(vec![step(
        Logged::Finish(attempt(7, 1_007), Decision::Abort),
        Writes::default(),
    )]);
    let stage = |transaction, part, row| Body::Stage {
        transaction,
        started_ms: 1_000 + transaction,
        part,
        versions: vec![full(row, 0)],
    };
    log.push(vec![
        stage(8, 0, 30),
        stage(8, 1, 31),
        stage(9, 0, 32),
        stage(10, 0, 33),
    ]);
    let mut staged = writes(vec![full(34, 0)]);
    staged.staged = Some(Staged {
        transaction: 8,
        started_ms: 1_008,
        parts: 2,
        ids: vec![TABLE],
    });
    log.push(vec![one_phase(8, 140, staged), Body::Unstage { transaction: 9 }]);
    let mut emptied = writes(vec![full(40, 1)]);
    emptied.clears = vec![TABLE + 1];
    log.push(vec![one_phase(11, 150, emptied)]);
    log.push(vec![
        Body::Sequence {
            sequence: 7,
            state: Bytes::from_static(b"state"),
        },
        Body::Bound { timestamp: 9_000 },
        Body::Paths {
            table: TABLE,
            column: 1,
            changes: Changes {
                put: vec![(b"path".to_vec(), 3)],
                ..Changes::default()
            },
        },
    ]);
    log.push(vec![Body::Collect {
        safe_point: 145,
        keys: vec![key(1), key(2)],
        clears: vec![(TABLE + 1, 150)],
    }]);
    log.push(vec![
        Body::Horizon { started_ms: 1_010 },
        step(
            Logged::Forget(vec![(attempt(5, 1_005), Decision::Commit(130))]),
            Writes::default(),
        ),
        step(Logged::ForgetByNumber(vec![TxnId(6)]), Writes::default()),
    ]);
    log.push(vec![step(
        Logged::Prepare(attempt(12, 1_005), parties()),
        writes(vec![full(50, 1)]),
    )]);
    log
}

/// C1: one replica applies the log once. Another dies at every entry, after applying it and before the batch is written, and
/// applies it again later in a process that knows nothing but the family. A clock, a fact that is not in the family, or
/// anything written beside the batch would make a difference.
#[test]
fn c1_applying_depends_on_the_family_and_the_command_alone() {
    let log = every_kind();
    let steady = Replica::new();
    let mut replies = Vec::new();
    let mut batches = Vec::new();
    let mut states = Vec::new();
    for entry in &log.entries {
        let (reply, batch) = steady.apply(entry);
        batches.push(batch.data());
        steady.write(entry, batch);
        replies.push(reply);
        states.push(steady.contents());
    }
    let before = clock_ms();
    while clock_ms() < before + 2 {
        std::hint::spin_loop();
    }
    let mut dying = Replica::new();
    for (at, entry) in log.entries.iter().enumerate() {
        let stood = dying.contents();
        let _lost = dying.apply(entry);
        // What a part of a large transaction writes ahead is the exception (S2): nobody reads it, and it is written again.
        if !writes_ahead(entry) {
            assert_eq!(dying.contents(), stood, "entry {at} wrote beside its batch");
        }
        dying.restart();
        let (reply, batch) = dying.apply(entry);
        assert_eq!(reply, replies[at], "entry {at}");
        assert_eq!(
            batch.data(),
            batches[at],
            "entry {at} writes something else the second time"
        );
        dying.write(entry, batch);
        assert_eq!(dying.contents(), states[at], "entry {at}");
        dying.restart();
    }
}

fn writes_ahead(entry: &CommandEntry) -> bool {
    let command = Command::decode(&entry.command).unwrap();
    let is_staged = |body: &Body| matches!(body, Body::OnePhase { writes, .. } if writes.staged.is_some());
    command.bodies.iter().any(is_staged)
}

/// C8: each way to commit is refused by apply itself once the table has a newer version. A leader's own check comes before
/// this one; a command proposed by a leader of before, or by one that has not applied the change yet, meets only this.
#[test]
fn c8_apply_refuses_what_is_for_an_older_version_of_a_table() {
    let mut log = Log::default();
    let replica = Replica::new();
    let planned_for = |version| {
        let mut writes = writes(vec![full(1, 1)]);
        writes.expects = vec![(TABLE, version)];
        writes
    };
    let mut change = writes(Vec::new());
    change.changes = vec![(TABLE, 2)];
    assert_eq!(&*replica.run(log.push(vec![one_phase(1, 100, change)])), APPLIED);
    let records = |record, txn| {
        let key = super::records::by_transaction(record, txn);
        replica
            .family
            .newest()
            .get(&key)
            .unwrap()
            .map(|value| Bytes::copy_from_slice(&value))
    };
    let has_row = || {
        let stored = mvcc::version_key(&key(1), 120);
        replica.family.newest().get(&stored).unwrap().is_some()
    };

    let prepare = |txn, version| {
        let logged = Logged::Prepare(attempt(txn, 1_000), parties());
        step(logged, planned_for(version))
    };
    replica.run(log.push(vec![prepare(2, 1), prepare(3, 2)]));
    assert_eq!(records(super::Record::Prepared, 2), None, "no vote");
    assert!(
        records(super::Record::Prepared, 3).is_some(),
        "a vote for the version there is"
    );

    let decide = |txn, version| {
        let logged = Logged::Decide(attempt(txn, 1_000), Decision::Commit(120), parties());
        step(logged, planned_for(version))
    };
    replica.run(log.push(vec![decide(4, 1)]));
    let decided: crate::replica::command::DecisionRecord =
        crate::replica::command::decode(&records(super::Record::Decision, 4).unwrap()).unwrap();
    assert_eq!(decided.decision, Decision::Abort);
    assert!(!has_row());

    // Last: what follows a refused command in its epoch is refused as well (T4).
    assert_eq!(
        &*replica.run(log.push(vec![one_phase(5, 120, planned_for(1))])),
        OUT_OF_ORDER
    );
    assert!(!has_row());
    assert_eq!(
        &*replica.run(log.push(vec![one_phase(6, 120, planned_for(2))])),
        OUT_OF_ORDER
    );
    assert!(encode(&planned_for(2)).is_ok());
}

/// Nothing comes late to a row that was put since. Changes of paths may be applied in another order than that of timestamps.
#[cfg(debug_assertions)]
#[test]
#[should_panic(expected = "T2")]
fn t2_a_row_has_its_versions_in_the_order_of_locks() {
    let (mut log, replica) = (Log::default(), Replica::new());
    replica.run(log.push(vec![one_phase(1, 100, writes(vec![full(1, 1), full(2, 1)]))]));
    replica.run(log.push(vec![one_phase(2, 130, writes(vec![delta(1, 2, false), full(2, 2)]))]));
    assert_eq!(
        &*replica.run(log.push(vec![one_phase(3, 120, writes(vec![delta(1, 3, false)]))])),
        APPLIED
    );
    replica.run(log.push(vec![one_phase(4, 110, writes(vec![delta(2, 3, false)]))]));
}

#[test]
fn a_decision_stands_until_the_horizon_though_its_record_is_forgotten() {
    let decided = [(1, Decision::Commit(100)), (2, Decision::Abort)];
    let decided = decided.map(|(txn, decision)| (attempt(txn, 1_000), decision));
    check_forgotten(Logged::Forget(decided.into()));
}

#[test]
fn a_parallel_commit_is_decided_beyond_the_horizon_and_a_late_poll_leaves_no_tombstone() {
    let (mut log, replica) = (Log::default(), Replica::new());
    let parties = Parties {
        anchor: 1,
        participants: vec![1, 2],
    };
    let get = |record, txn| {
        let key = super::records::by_transaction(record, txn);
        replica.family.newest().get(&key).unwrap().map(|bytes| bytes.to_vec())
    };
    let mut run = |body| replica.run(log.push(vec![body]));
    let (old, young) = (attempt(1, 1_000), attempt(2, 3_000));
    for attempt in [old, young] {
        run(step(Logged::PrepareAt(attempt, parties.clone(), 90), Writes::default()));
    }
    let vote = get(super::Record::Prepared, 1).unwrap();
    let (_, timestamp) = crate::replica::command::PreparedRecord::decode_at(&vote).unwrap();
    assert_eq!((timestamp, vote.last()), (Some(90), Some(&90)));
    run(Body::Horizon { started_ms: 2_000 });
    run(step(
        Logged::Decide(old, Decision::Commit(100), parties),
        Writes::default(),
    ));
    assert!(get(super::Record::Decision, 1).is_some());
    run(step(Logged::Finish(young, Decision::Commit(100)), Writes::default()));
    run(step(Logged::Finish(young, Decision::Abort), Writes::default()));
    assert_eq!(get(super::Record::Tombstone, 2), None);
}

/// Seconds of decisions are forgotten by one command, and all others wait for it.
#[test]
fn what_is_forgotten_need_not_be_read() {
    let (mut log, replica) = (Log::default(), Replica::new());
    let forget = Logged::Forget(vec![(attempt(1, 1_000), Decision::Commit(100))]);
    replica.run(log.push(vec![step(forget, Writes::default())]));
    let committed = super::records::committed(1_000, 1);
    let outcome = super::records::number_at(&replica.family.newest(), &committed).unwrap();
    assert_eq!(outcome, Some(100), "though there is no record of the decision");
}

#[test]
fn what_older_logs_forget_by_number_is_looked_up() {
    let forget = Logged::ForgetByNumber(vec![TxnId(1), TxnId(2)]);
    assert_eq!(*encode(&forget).unwrap(), [3, 2, 1, 2], "as it lies in logs");
    check_forgotten(forget);
}

/// COMMIT of transaction 1 and ABORT of transaction 2 stand until the horizon, though their records go.
fn check_forgotten(forget: Logged) {
    let (mut log, replica) = (Log::default(), Replica::new());
    let decide = |txn, decision| {
        let logged = Logged::Decide(attempt(txn, 1_000), decision, parties());
        step(logged, Writes::default())
    };
    let keys = || {
        let by_transaction = |record| [1, 2].map(|txn| super::records::by_transaction(record, txn).to_vec());
        let committed = super::records::committed(1_000, 1).to_vec();
        let [_, aborted] = by_transaction(super::Record::Tombstone);
        let has = |key: &Vec<u8>| replica.family.newest().get(key).unwrap().is_some();
        let records = by_transaction(super::Record::Decision);
        (records.iter().any(has), has(&committed), has(&aborted))
    };
    replica.run(log.push(vec![decide(1, Decision::Commit(100)), decide(2, Decision::Abort)]));
    assert_eq!(keys(), (true, false, false));
    replica.run(log.push(vec![step(forget, Writes::default())]));
    assert_eq!(keys(), (false, true, true));
    // Who asks late, or repeats what it wants, finds what was decided: there is no other record.
    replica.run(log.push(vec![decide(1, Decision::Abort), decide(2, Decision::Commit(110))]));
    assert_eq!(keys(), (false, true, true));
    replica.run(log.push(vec![Body::Horizon { started_ms: 1_001 }]));
    assert_eq!(keys(), (false, false, false));
}

fn entry(index: u32, value: u8, row: u8, is_present: bool) -> Write {
    Write {
        key: mvcc::entry_key(index, &[value], &[row]).into(),
        version: Bytes::from_static(mvcc::encode_entry(is_present)),
        fold: false,
    }
}

/// A shard that is copied, goes on, and is cut: rows change and are collected meanwhile, an index is dropped, another one made.
/// `copied_at` is where it was to be cut when it was copied.
fn cut_in_the_end(copied_at: u64) -> Log {
    let place = |index, is_global| IndexPlace {
        index,
        table: TABLE,
        is_global,
    };
    let (dropped, kept, made) = (place(TABLE + 1, false), place(TABLE + 2, true), place(TABLE + 3, false));
    let division = |at, indexes: [IndexPlace; 2]| Division {
        at,
        into: [2, 3],
        indexes: indexes.into(),
    };
    let mut log = every_kind();
    let rows = (0..100).flat_map(|row| {
        [
            full(row, 1),
            entry(TABLE + 1, row / 2, row, true),
            entry(TABLE + 2, row, row, true),
        ]
    });
    log.push(vec![one_phase(20, 200, writes(rows.collect()))]);
    log.push(vec![Body::Split(SplitStep::Copy(division(copied_at, [dropped, kept])))]);
    let changes = (0..50).flat_map(|row| {
        let moved = [
            entry(TABLE + 2, row, row, false),
            entry(TABLE + 2, row + 100, row, true),
        ];
        moved
            .into_iter()
            .chain([delta(row, 2, row % 2 == 0), entry(TABLE + 3, 7, row, true)])
    });
    log.push(vec![one_phase(21, 210, writes(changes.collect()))]);
    log.push(vec![Body::Collect {
        safe_point: 210,
        keys: (0..60).map(key).collect(),
        clears: Vec::new(),
    }]);
    log.push(vec![Body::Split(SplitStep::Cut(division(1 << 63, [kept, made])))]);
    log
}

/// D1, and D3: the halves are made of what was copied before, of a copy begun after a restart, and of nothing, and each time a
/// crash comes after they are made and before the entry is written.
#[test]
fn d1_the_halves_of_a_shard_are_the_same_however_much_was_copied_before() {
    let cut = |log: Log, is_restarted: bool| {
        let mut replica = Replica::new();
        let (cut, before) = log.entries.split_last().unwrap();
        for entry in before {
            assert_eq!(&*replica.run(entry), APPLIED);
        }
        if is_restarted {
            replica.restart();
        }
        let _lost = replica.apply(cut);
        replica.restart();
        assert_eq!(&*replica.run(cut), APPLIED);
        replica
    };
    let halves = |replica: &Replica| [2, 3].map(|shard| contents(&replica.engine.family(shard).unwrap()));
    let copied = cut(cut_in_the_end(1 << 63), false);
    let [first, second] = halves(&copied);
    assert_eq!(
        halves(&cut(cut_in_the_end(1 << 63), true)),
        [first.clone(), second.clone()]
    );
    assert_eq!(
        halves(&cut(cut_in_the_end(1 << 62), false)),
        [first.clone(), second.clone()]
    );
    // Every row and entry is in one of them, but for those of the index that was dropped; and each has its share.
    let data = |contents: &Contents| -> Contents {
        let is_data = |(key, _): &&(Vec<u8>, Vec<u8>)| mvcc::id_of(key).is_some_and(|id| id != TABLE + 1);
        contents.iter().filter(is_data).cloned().collect()
    };
    let mut together = [data(&first), data(&second)].concat();
    assert!(data(&first).len() > 50 && data(&second).len() > 50);
    together.sort_unstable();
    assert_eq!(together, data(&copied.contents()));
    assert!(consensus::is_new_born(&copied.engine.family(2).unwrap()).unwrap());

    let mut log = cut_in_the_end(1 << 63);
    assert_eq!(
        &*copied.run(log.push(vec![Body::Split(SplitStep::Empty { safe_point: 300 })])),
        APPLIED
    );
    assert!(data(&copied.contents()).is_empty());
    let committed = super::records::committed(1_020, 20);
    assert!(
        copied.family.newest().get(&committed).unwrap().is_some(),
        "it remembers"
    );
    assert_eq!(halves(&copied), [first, second]);
    let refused = log.push(vec![one_phase(22, 310, writes(vec![full(1, 1)]))]);
    assert_eq!(&*copied.run(refused), OUT_OF_ORDER, "others own the row");
}
