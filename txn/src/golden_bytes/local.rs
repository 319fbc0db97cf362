//! Golden keys and values of a node's local metadata.

use super::pin;
use crate::cluster::recover::{FINISHED, RECOVERED, UNFINISHED, was_recovered};
use crate::node::at_rest::{COMPLETE, Complete};
use crate::node::{FOUNDED, SHARD_COUNT, START, begin_incarnation, shard_count};
use crate::replica::{REPLICAS, joined};
use crate::routing::placement::ShardId;

#[test]
fn local_metadata() {
    golden::check("src/golden_bytes/local.txt", |golden| {
        golden.bytes("complete key", COMPLETE);
        pin(
            golden,
            "complete value",
            &Complete::from([(1, (300, 500)), (2, (7, 600))]),
        );
        golden.bytes("replicas key", REPLICAS);
        pin::<Vec<ShardId>>(golden, "replicas value", &vec![0, 300]);
        golden.bytes("joined key", joined(300));
        golden.bytes("founded key", FOUNDED);
        golden.bytes("may-found key", crate::network::seeds::MAY_FOUND);
        golden.bytes("recovered key", RECOVERED);

        let directory = tempfile::tempdir().unwrap();
        let engine = storage::Engine::open(directory.path(), Default::default()).unwrap();
        for (name, value, is_finished) in [("unfinished", UNFINISHED, None), ("finished", FINISHED, Some(true))] {
            golden.bytes(&format!("recovered value, {name}"), value);
            engine.local_put(RECOVERED, value).unwrap();
            assert_eq!(was_recovered(&engine).ok(), is_finished);
        }

        shard_count(&engine, 8).unwrap();
        golden.bytes("shard-count key", SHARD_COUNT);
        golden.bytes("shard-count value", engine.local_get(SHARD_COUNT).unwrap().unwrap());
        assert_eq!(shard_count(&engine, 1).unwrap(), 8);

        // A previous start far in the future keeps the clock out of the next one.
        engine.local_put(START, &[0xF0, 0, 0, 0, 0, 0, 0, 1]).unwrap();
        begin_incarnation(&engine, 1).unwrap();
        golden.bytes("start key", START);
        golden.bytes("start value", engine.local_get(START).unwrap().unwrap());
    });
}
