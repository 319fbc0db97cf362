//! Golden keys and values of every record kind, as the state machine writes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use consensus::{CommandEntry, Machine as _};
use storage::engine::{Batch, Durability, Engine, EngineOptions};

use super::samples::{self, TABLE, attempt, parties, step};
use crate::commit::Logged;
use crate::replica::command::{Body, Command, Decision, Epoch, SplitStep, Writes};
use crate::replica::machine::records::{self, Record};
use crate::replica::machine::{APPLIED, Machine, Outlet};
use crate::replica::shard::Facts;
use crate::routing::placement::{META, Placement};

/// All kinds. The match does not compile until a new kind joins the chain.
fn kinds() -> impl Iterator<Item = Record> {
    std::iter::successors(Some(Record::Position), |previous| {
        Some(match previous {
            Record::Position => Record::Prepared,
            Record::Prepared => Record::Decision,
            Record::Decision => Record::Tombstone,
            Record::Tombstone => Record::Clear,
            Record::Clear => Record::Sequence,
            Record::Sequence => Record::Bound,
            Record::Bound => Record::SafePoint,
            Record::SafePoint => Record::Registry,
            Record::Registry => Record::Horizon,
            Record::Horizon => Record::Staged,
            Record::Staged => Record::TableVersion,
            Record::TableVersion => Record::Path,
            Record::Path => Record::Committed,
            Record::Committed => Record::Cluster,
            Record::Cluster => Record::Node,
            Record::Node => Record::Wanted,
            Record::Wanted => Record::Move,
            Record::Move => Record::SharedShards,
            Record::SharedShards => Record::Divided,
            Record::Divided => Record::Shards,
            Record::Shards => return None,
        })
    })
}

/// Commands that write a record of every kind.
fn bodies() -> Vec<Body> {
    let writes = || Writes {
        versions: vec![samples::write()],
        clears: vec![TABLE + 1],
        changes: vec![(TABLE + 2, 6)],
        ..Writes::default()
    };
    let mut bodies = vec![
        Body::OnePhase {
            transaction: 10,
            started_ms: 4_000,
            timestamp: 500,
            writes: writes(),
        },
        samples::stage(),
        step(Logged::Prepare(attempt(12), parties()), writes()),
        step(
            Logged::Decide(attempt(13), Decision::Commit(600), parties()),
            Writes::default(),
        ),
        step(Logged::Finish(attempt(14), Decision::Abort), Writes::default()),
        samples::sequence(),
        samples::paths(),
        Body::Bound { timestamp: 700 },
        Body::Horizon { started_ms: 3_000 },
        Body::Collect {
            safe_point: 400,
            keys: Vec::new(),
            clears: Vec::new(),
        },
    ];
    bodies.extend(samples::cluster_changes().into_iter().map(Body::Cluster));
    bodies.push(Body::Split(SplitStep::Copy(samples::division())));
    bodies
}

#[tokio::test(flavor = "multi_thread")]
async fn records() {
    let directory = tempfile::tempdir().unwrap();
    let engine = Engine::open(directory.path(), EngineOptions::default()).unwrap();
    let family = engine.family(META.into()).unwrap();
    let outlet = Outlet {
        registry: tokio::sync::watch::Sender::new(0),
        placement: Arc::new(Placement::new(1)),
        births: tokio::sync::mpsc::unbounded_channel().0,
    };
    let machine = Machine::new(META, engine.clone(), Arc::new(Facts::default()), outlet);
    machine.load(&family).unwrap();

    // The first record of each kind: later commands replace some.
    let mut written = BTreeMap::new();
    let epoch = Epoch { term: 7, generation: 2 };
    for (index, body) in (1..).zip(bodies()) {
        let entry = CommandEntry {
            term: epoch.term,
            index,
            command: Command::encode(epoch, index, [&body].into_iter()).unwrap(),
        };
        let mut batch = Batch::with_capacity(64);
        let reply = machine.apply(&family, &entry, &mut batch).unwrap();
        assert!(reply.starts_with(APPLIED), "{body:?}");
        engine.write(batch, Durability::Replayed).unwrap();
        machine.applied(&entry);
        for kind in kinds() {
            if let Some(record) = records::all(&family.newest(), kind).unwrap().pop() {
                written.entry(kind as u8).or_insert(record);
            }
        }
    }
    golden::check("src/golden_bytes/records.txt", |golden| {
        for kind in kinds() {
            let (rest, value) = written
                .get(&(kind as u8))
                .unwrap_or_else(|| panic!("no {kind:?} is written"));
            golden.bytes(&format!("{kind:?} key"), [&records::single(kind)[..], rest].concat());
            golden.bytes(&format!("{kind:?} value"), value);
        }
    });
}
