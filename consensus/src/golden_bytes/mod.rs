//! Golden bytes of the Raft log, and of this crate's keys in shards and in local metadata (`storage/FORMAT.md`, sections 4 to 6).
//! Golden layouts of Raft's messages.

use bytes::Bytes;
use openraft::entry::RaftEntry;
use openraft::impls::leader_id_std::LeaderId;
use openraft::vote::RaftVote;
use storage::engine::{Batch, Durability};

use crate::log::codec;
use crate::rpc::Directory;
use crate::tests::engine;
use crate::types::{Command, Entry, Payload, StoredMembership, Vote, log_id};
use crate::{GroupId, Groups};

/// A joint configuration with a learner.
fn membership() -> Payload {
    let voters = vec![[1, 2, 3].into(), [1, 2, 300].into()];
    Payload::Membership(openraft::Membership::new_with_defaults(voters, [5]))
}

#[test]
fn log() {
    golden::check("src/golden_bytes/log.txt", |golden| {
        let group = GroupId(0x0102);
        golden.bytes("vote key", codec::vote_key(group));
        golden.bytes("committed key", codec::committed_key(group));
        golden.bytes("purged key", codec::purged_key(group));
        golden.value("entry key", &772, codec::entry_key(group, 772), |key| {
            codec::entry_index(key).unwrap()
        });

        let id = log_id(7, 772);
        golden.value("log id", &id, codec::encode_log_id(&id), |bytes| {
            codec::decode_log_id(bytes).unwrap()
        });
        for (name, is_committed) in [("vote", false), ("committed vote", true)] {
            let vote = Vote::from_leader_id(LeaderId { term: 7, voted_for: 3 }, is_committed);
            golden.value(name, &vote, codec::encode_vote(&vote), |bytes| {
                codec::decode_vote(bytes).unwrap()
            });
        }
        let command = Payload::Normal(Command(Bytes::from_static(b"command"), None));
        for payload in [Payload::Blank, command, membership()] {
            let name = match payload {
                Payload::Blank => "blank entry",
                Payload::Normal(_) => "command entry",
                Payload::Membership(_) => "membership entry",
            };
            let (entry, mut encoded) = (Entry::new(id, payload), Vec::new());
            codec::encode_entry(&entry, &mut encoded).unwrap();
            golden.bytes(name, &encoded);
            assert_eq!(codec::decode_entry(772, &encoded).unwrap(), entry);
        }
    });
}

#[test]
fn metadata() {
    golden::check("src/golden_bytes/metadata.txt", |golden| {
        let directory = tempfile::tempdir().unwrap();
        let engine = engine(directory.path());

        let Payload::Membership(members) = membership() else {
            unreachable!()
        };
        let stored = StoredMembership::new(Some(log_id(7, 772)), members);
        let encoded = postcard::to_stdvec(&stored).unwrap();
        golden.value("membership", &stored, &encoded, |bytes| {
            postcard::from_bytes(bytes).unwrap()
        });

        // A child of a split reads its parent's membership, and writes both keys.
        let (parent, child) = (engine.family(1).unwrap(), engine.family(2).unwrap());
        let mut batch = Batch::with_capacity(64);
        batch.put(&parent, b"\0membership", &encoded);
        engine.write(batch, Durability::Replayed).unwrap();
        let mut batch = Batch::with_capacity(64);
        crate::found(&parent.newest(), &child, &mut batch).unwrap();
        engine.write(batch, Durability::Replayed).unwrap();
        for key in ["applied", "membership"] {
            let value = child
                .newest()
                .get(format!("\0{key}").as_bytes())
                .unwrap()
                .unwrap()
                .to_vec();
            golden.bytes(&format!("{key} of a new child shard"), value);
        }

        Directory::load(engine.clone())
            .unwrap()
            .set(300, "example.invalid:7070");
        golden.bytes("local directory", engine.local_get(b"directory").unwrap().unwrap());
        let address = Directory::load(engine.clone()).unwrap().get(300);
        assert_eq!(address.as_deref(), Some("example.invalid:7070"));

        engine.local_put(b"node", &[0, 0, 0, 0, 0, 0, 1, 44]).unwrap();
        assert_eq!(Groups::recorded_node(&engine).unwrap(), Some(300));

        let key = crate::catch_up::key(GroupId(0x0102));
        crate::catch_up::save(&engine, GroupId(0x0102), 772).unwrap();
        golden.bytes("catch-up key", &key);
        golden.bytes("catch-up value", engine.local_get(&key).unwrap().unwrap());
        assert_eq!(crate::catch_up::load(&engine, GroupId(0x0102)).unwrap(), 772);

        let version = crate::ClusterVersion::load(&engine, None).unwrap();
        version.prepare(crate::Version::V14).unwrap();
        golden.bytes("cluster-version key", crate::version::KEY);
        golden.bytes(
            "cluster-version value",
            engine.local_get(crate::version::KEY).unwrap().unwrap(),
        );
    });
}

#[test]
fn messages() {
    golden::Layouts::default()
        .of::<crate::Request>()
        .of::<crate::Response>()
        .of::<crate::rpc::Refusal>()
        .check("src/golden_bytes/messages.txt");
}
