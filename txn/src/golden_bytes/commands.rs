//! Golden bytes of every command of a shard's log, and of the tokens that place rows on shards.

use bytes::Bytes;
use consensus::reconcile::NodeState;

use super::samples::{self, TABLE, attempt, division, parties, writes};
use super::{pin, pin_enum};
use crate::ShardSet;
use crate::commit::Logged;
use crate::locks::TxnId;
use crate::replica::command::{Body, Command, Decision, Divided, Epoch, SplitStep};
use crate::routing::placement::token;
use crate::routing::shard_map::ShardMap;

fn bodies() -> Vec<Body> {
    vec![
        Body::OnePhase {
            transaction: 11,
            started_ms: 4_000,
            timestamp: 500,
            writes: writes(),
        },
        samples::step(Logged::Prepare(attempt(11), parties()), writes()),
        samples::stage(),
        Body::Unstage { transaction: 11 },
        Body::Horizon { started_ms: 4_000 },
        Body::Fold {
            keys: vec![Bytes::from_static(b"key")],
        },
        Body::Collect {
            safe_point: 500,
            keys: vec![Bytes::from_static(b"key")],
            clears: vec![(TABLE, 400)],
        },
        samples::sequence(),
        Body::Bound { timestamp: 500 },
        samples::paths(),
        Body::Cluster(samples::cluster_changes().remove(0)),
        Body::Split(SplitStep::Copy(division())),
    ]
}

#[test]
fn commands() {
    golden::check("src/golden_bytes/commands.txt", |golden| {
        let command = Command {
            epoch: Epoch { term: 7, generation: 2 },
            sequence: 300,
            bodies: vec![Body::Unstage { transaction: 11 }, Body::Bound { timestamp: 500 }],
        };
        let encoded = Command::encode(command.epoch, command.sequence, command.bodies.iter()).unwrap();
        golden.value("Command", &command, encoded, |bytes| Command::decode(bytes).unwrap());

        pin_enum(golden, "Body", bodies());
        let commit = Decision::Commit(500);
        pin_enum(golden, "Decision", [commit, Decision::Abort]);
        let logged = [
            Logged::Prepare(attempt(11), parties()),
            Logged::Decide(attempt(11), commit, parties()),
            Logged::Finish(attempt(11), commit),
            Logged::ForgetByNumber(vec![TxnId(11), TxnId(12)]),
            Logged::Forget(vec![(attempt(11), commit), (attempt(12), Decision::Abort)]),
            Logged::PrepareAt(attempt(11), parties(), 500),
        ];
        pin_enum(golden, "Logged", logged);
        let empty = SplitStep::Empty { safe_point: 500 };
        pin_enum(
            golden,
            "SplitStep",
            [SplitStep::Copy(division()), SplitStep::Cut(division()), empty],
        );
        pin_enum(
            golden,
            "Divided",
            [Divided::Copying(division()), Divided::Cut(division())],
        );
        pin_enum(golden, "ClusterChange", samples::cluster_changes());
        let states = [
            NodeState::Joining,
            NodeState::Active,
            NodeState::Draining,
            NodeState::Leaving,
            NodeState::Decommissioned,
        ];
        pin_enum(golden, "NodeState", states);
        pin_enum(golden, "ShardSet", ShardSet::ALL);
    });
}

#[test]
fn placement() {
    golden::check("src/golden_bytes/placement.txt", |golden| {
        // XXH3 has another algorithm for each of these lengths.
        for size in [0, 5, 13, 125, 237, 2_000] {
            let key: Vec<u8> = (0..size).map(|at| at as u8).collect();
            golden.bytes(&format!("token of {size} bytes"), token(TABLE, &key).to_be_bytes());
        }
        // Until its first split a directory stores the number of its shards, and not their ranges.
        pin(golden, "ranges of seven shards", &ShardMap::new(7));
        for set in ShardSet::ALL {
            let table = (20_000..).find_map(|number| set.table(number)).unwrap();
            golden.bytes(&format!("table id in {set:?}"), table.to_be_bytes());
        }
    });
}
