//! Nodes of one process that gossip, on a clock of their own.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;

use super::socket::{address, node_at};
use super::{Gossip, ROUND};
use crate::tests::{engine, options};
use crate::{Groups, LocalTransport, NodeId};

struct Talker {
    groups: Arc<Groups>,
    gossip: Gossip,
    _data: TempDir,
}

struct World {
    network: Arc<LocalTransport>,
    nodes: Vec<Talker>,
}

impl Talker {
    async fn start(network: &Arc<LocalTransport>, id: NodeId, start: u64) -> Talker {
        let data = tempfile::tempdir().unwrap();
        let groups = Groups::open(engine(data.path()), network.end(id), options(id)).unwrap();
        let gossip = Gossip::start(&groups, start, format!("node {id}, start {start}")).await;
        network.connect(&groups);
        Talker {
            groups,
            gossip: gossip.unwrap(),
            _data: data,
        }
    }
}

impl World {
    /// Node 1 knows all others; they know nobody.
    async fn new(count: u64) -> World {
        let network = LocalTransport::new();
        let mut nodes = Vec::new();
        for id in 1..=count {
            nodes.push(Talker::start(&network, id, 1).await);
        }
        World { network, nodes }
    }

    fn gossip(&self, id: NodeId) -> &Gossip {
        &self.nodes[id as usize - 1].gossip
    }

    async fn pass(&self, time: Duration) {
        let all: BTreeSet<NodeId> = (1..=self.nodes.len() as u64).collect();
        for _ in 0..time.as_secs() {
            tokio::time::sleep(ROUND).await;
            for id in &all {
                let others = if *id == 1 { all.clone() } else { BTreeSet::new() };
                self.gossip(*id).round(&others).await;
            }
        }
    }

    /// Whom a node takes to be alive.
    fn living(&self, id: NodeId) -> Vec<NodeId> {
        let heard = self.gossip(id).heard();
        let living = heard.into_iter().filter(|(_, heard)| heard.is_alive);
        living.map(|(node, _)| node).collect()
    }
}

#[test]
fn an_address_stands_for_a_node() {
    for node in [1, 2, 0x1234_5678_9abc_def0, u64::MAX] {
        assert_eq!(node_at(address(node)), Some(node));
    }
    assert_eq!(node_at(([127, 0, 0, 1], 1).into()), None);
}

#[tokio::test(start_paused = true)]
async fn all_hear_of_all_and_who_is_cut_off_is_taken_for_dead_until_it_is_over() {
    let world = World::new(4).await;
    world.pass(Duration::from_secs(6)).await;
    for id in 1..=4 {
        assert_eq!(world.living(id), [1, 2, 3, 4]);
        assert_eq!(world.gossip(id).heard()[&3].about, "node 3, start 1");
    }
    world.gossip(3).say("node 3 says more".into()).await;
    world.pass(Duration::from_secs(5)).await;
    assert_eq!(world.gossip(4).heard()[&3].about, "node 3 says more");

    world.network.isolate(3);
    world.pass(Duration::from_secs(20)).await;
    for id in [1, 2, 4] {
        let heard = world.gossip(id).heard().remove(&3).unwrap();
        assert_eq!(world.living(id), [1, 2, 4]);
        assert!(heard.silent > Duration::from_secs(15), "{heard:?}");
        assert_eq!(heard.about, "node 3 says more", "what it said is remembered");
    }
    assert_eq!(world.living(3), [3]);

    world.network.heal();
    world.pass(Duration::from_secs(10)).await;
    for id in 1..=4 {
        assert_eq!(world.living(id), [1, 2, 3, 4]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_again_replaces_what_it_was() {
    let mut world = World::new(3).await;
    world.pass(Duration::from_secs(5)).await;
    world.nodes[2].groups.shutdown(false).await.unwrap();
    world.nodes[2] = Talker::start(&world.network, 3, 2).await;
    world.pass(Duration::from_secs(10)).await;
    for id in 1..=3 {
        let heard = &world.gossip(id).heard()[&3];
        assert_eq!((heard.start, heard.is_alive), (2, true));
        assert_eq!(heard.about, "node 3, start 2");
    }
}

/// The library encodes gossip, and a new version of it may do so differently.
#[test]
fn the_first_message_of_a_round_keeps_its_bytes() {
    use chitchat::{ChitchatMessage, Deserializable, Serializable};

    let header = [0x53, 0xb0, 0, 0];
    let ip = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 44];
    let node = [&[3, 0][..], b"300", &7u64.to_le_bytes(), &[6], &ip, &[1, 0]].concat();
    let versions = [1u64, 2, 3].map(u64::to_le_bytes).concat();
    let syn = [&header[..], &[1, 0], &node, &versions, &[7, 0], b"cambium"].concat();
    let message = ChitchatMessage::deserialize(&mut &syn[..]).unwrap();
    assert!(
        format!("{message:?}").contains(&address(300).to_string()),
        "{message:?}"
    );
    assert_eq!(message.serialize_to_vec(), syn);
}
