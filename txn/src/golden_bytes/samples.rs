//! The values that the golden commands and records are built from.

use bytes::Bytes;
use consensus::GroupId;
use consensus::reconcile::{Move, NodeState};
use consensus::ring::Wanted;
use storage::shape::Changes;

use crate::cluster::records::{ClusterChange, ClusterRecord, MoveRecord, ShardsRecord};
use crate::cluster::{NodeAddresses, NodeDescription, NodeRecord, Settings};
use crate::commit::{Attempt, Logged, Parties};
use crate::locks::{Incarnation, TxnId};
use crate::replica::command::{Body, Staged, Step, Write, Writes, decode};
use crate::routing::division::Division;
use crate::routing::shard_map::ShardMap;
use crate::{IndexPlace, ShardSet};

pub(super) const TABLE: u32 = 16_385;

pub(super) fn attempt(txn: u64) -> Attempt {
    Attempt {
        txn: TxnId(txn),
        coordinator: Incarnation { node: 2, start: 300 },
        started_ms: 4_000,
    }
}

pub(super) fn parties() -> Parties {
    Parties {
        anchor: 1,
        participants: vec![2, 3],
    }
}

pub(super) fn write() -> Write {
    Write {
        key: storage::mvcc::row_key(TABLE, b"key").into(),
        version: storage::version::Version::encode_tombstone().into(),
        fold: false,
    }
}

/// Writes that use every field.
pub(super) fn writes() -> Writes {
    Writes {
        versions: vec![write(), Write { fold: true, ..write() }],
        clears: vec![TABLE + 1],
        staged: Some(Staged {
            transaction: 11,
            started_ms: 4_000,
            parts: 2,
            ids: vec![TABLE],
        }),
        expects: vec![(TABLE, 5)],
        changes: vec![(TABLE + 2, 6)],
    }
}

pub(super) fn step(logged: Logged, writes: Writes) -> Body {
    Body::Step(Step {
        logged,
        writes,
        locks: Bytes::from_static(b"locks"),
        may_fold: true,
    })
}

pub(super) fn stage() -> Body {
    Body::Stage {
        transaction: 11,
        started_ms: 4_000,
        part: 1,
        versions: vec![write()],
    }
}

pub(super) fn sequence() -> Body {
    Body::Sequence {
        sequence: TABLE + 3,
        state: Bytes::from_static(b"state"),
    }
}

pub(super) fn paths() -> Body {
    Body::Paths {
        table: TABLE,
        column: 3,
        changes: Changes {
            cleared: vec![(vec![2], vec![3])],
            put: vec![(b"\x01a\0".to_vec(), 8)],
        },
    }
}

pub(super) fn division() -> Division {
    Division {
        at: 1 << 63,
        into: [4, 5],
        indexes: vec![IndexPlace {
            index: TABLE + 1,
            table: TABLE,
            is_global: true,
        }],
    }
}

/// Splits in every state, a set that is in use, and one whose first shard was given up.
fn shard_map() -> ShardMap {
    let mut map = ShardMap::new(3);
    map.begin(1, 1_000).unwrap();
    map.finish(1);
    map.begin(2, 2_000).unwrap();
    map.begin_patiently(3, 3_000).unwrap();
    map.found(ShardSet::One, vec![vec![1], vec![2]], 4_000).unwrap();
    map.finish_founding(ShardSet::One);
    let given_up = map.next_number();
    map.found(ShardSet::Three, vec![vec![1, 2, 3]], 5_000).unwrap();
    map.replace(given_up, vec![2, 3, 4]);
    map
}

pub(super) fn cluster_changes() -> Vec<ClusterChange> {
    let cluster = ClusterRecord {
        id: *b"cluster-uuid-001",
        shard_count: 8,
        settings: Settings {
            replicas: 3,
            dead_ms: 300_000,
            moves_max: 4,
            node_moves_max: 2,
        },
    };
    let node = NodeRecord {
        id: 2,
        description: NodeDescription {
            uuid: *b"node-uuid-000002",
            addresses: NodeAddresses {
                node: "n:1".into(),
                sql: "s:2".into(),
                http: "h:3".into(),
            },
            version: "0.1.0".into(),
            domain: Some("rack".into()),
            weight: 100,
        },
        state: NodeState::Active,
        registered_ms: 4_000,
    };
    let wanted = Wanted {
        replicas: vec![1, 2, 3],
        leader: Some(2),
    };
    let moved = Move {
        group: GroupId(6),
        add: [4].into(),
        remove: [1, 2].into(),
        is_learner: true,
    };
    // Only format 2 wrote this record, and nothing constructs it: one range of shard 1, no splits, a limit of 100 bytes.
    let shared = decode(&[1, 0, 1, 0, 100]).unwrap();
    vec![
        ClusterChange::Cluster(cluster),
        ClusterChange::Node(node),
        ClusterChange::Want(vec![(GroupId(6), wanted)]),
        ClusterChange::Begin(MoveRecord { moved, began_ms: 4_000 }),
        ClusterChange::End(GroupId(7)),
        ClusterChange::SharedShards(shared),
        ClusterChange::Shards(ShardsRecord {
            map: shard_map(),
            bytes_max: 1 << 30,
        }),
    ]
}
