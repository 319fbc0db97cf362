//! A replica that catches up, by a snapshot or by a whole log, comes to what it would have had if it had been there.

use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use consensus::{GroupId, NodeId, Request, Response, ServiceId, Transport, TransportError};
use storage::engine::{Batch, Durability};
use storage::{Jsonb, Shape};

use super::growth::{Cluster, is_on};
use super::remote::{NAMES, put};
use super::split::{place_indexes, wait_for_shards};
use super::*;
use crate::replica::Replicas;
use crate::replica::births::{self, Birth};
use crate::replica::command::Body;
use crate::routing::placement::{META, ShardId};

/// Bytes of a log between two snapshots.
const SHORT_LOG: usize = 4096;

/// Tries something until it gives a value.
async fn eventually<T, F: Future<Output = Option<T>>>(what: &str, attempt: impl Fn() -> F) -> T {
    let tried = async {
        loop {
            match attempt().await {
                Some(value) => return value,
                None => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    };
    tokio::time::timeout(HANG, tried).await.expect(what)
}

/// Lets two nodes join, and waits until all three have everything.
async fn grow(cluster: &mut Cluster) -> Vec<Arc<Node>> {
    cluster.join().await;
    cluster.join().await;
    let what = "three replicas of everything";
    cluster.wait(0, what, |overview| is_on(overview, &[1, 2, 3])).await;
    let nodes: Vec<Arc<Node>> = cluster.nodes.iter().map(|(node, _)| node.clone()).collect();
    nodes.iter().for_each(|node| place_indexes(node));
    nodes
}

/// Logs commands that change nothing, until what a shard has logged by now is purged on these nodes.
async fn purge(nodes: &[Arc<Node>], shard: ShardId) {
    let pad = || async {
        let leader = nodes.iter().find_map(|node| node.inner.local_leader(shard))?;
        let keys = vec![storage::mvcc::row_key(TABLE, &key(&"x".repeat(SHORT_LOG))).into()];
        leader.keep_house(Body::Fold { keys }).ok()?.applied().await.ok()
    };
    for _ in 0..4 {
        eventually("the shard is led", pad).await;
        for node in nodes {
            let group = &node.inner.replicas.get(shard).unwrap().group;
            let built = || async { group.snapshot(Duration::from_millis(200)).await.ok() };
            eventually("a snapshot is built", built).await;
        }
    }
}

/// Makes some paths of a column known.
async fn register(node: &Arc<Node>, column: u16) -> Shape {
    let mut shape = Shape::default();
    shape.learn(Jsonb::parse(r#"{"a": {"b": 1}}"#).unwrap().view());
    let transaction = node.begin(TransactionOptions::default());
    transaction.register_paths(TABLE, column, shape.clone()).await.unwrap();
    shape
}

/// A node's end of the network that can keep the logs from node 3.
struct Withholding {
    end: Arc<dyn Transport>,
    is_on: Arc<AtomicBool>,
}

#[async_trait]
impl Transport for Withholding {
    async fn call(&self, target: NodeId, group: GroupId, request: Request) -> Result<Response, TransportError> {
        if target == 3 && self.is_on.load(Ordering::Acquire) {
            return Err(TransportError::Unreachable("withheld".into()));
        }
        self.end.call(target, group, request).await
    }

    async fn ask(&self, target: NodeId, service: ServiceId, body: Bytes) -> Result<Bytes, TransportError> {
        self.end.ask(target, service, body).await
    }
}

/// It reads its replica because of the paths of another node, and does not find its own there yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn k5_a_node_that_lags_knows_the_paths_it_has_registered() {
    let is_withheld = Arc::new(AtomicBool::new(false));
    let between = |_, end| -> Arc<dyn Transport> {
        let is_on = is_withheld.clone();
        Arc::new(Withholding { end, is_on })
    };
    let cluster = super::remote::Cluster::over(between).await;
    let node = cluster.bystander().await;
    register(&cluster.nodes[0], 1).await;
    node.catch_up().await;
    is_withheld.store(true, Ordering::Release);
    let shape = register(node, 2).await;
    assert_eq!(node.begin(TransactionOptions::default()).known_paths(TABLE, 2), shape);
}

/// A closed column refused on such a node what it took on the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn k5_paths_that_come_in_a_snapshot_are_known() {
    let mut cluster = Cluster::with_logs_of(SHORT_LOG).await;
    let first = cluster.nodes[0].0.clone();
    let shape = register(&first, 2).await;
    purge(&[first], META).await;
    for node in grow(&mut cluster).await {
        assert_eq!(node.begin(TransactionOptions::default()).known_paths(TABLE, 2), shape);
    }
    cluster.shutdown().await;
}

/// Two of three nodes are there all the time, but only one of the last two has seen the Cut.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn d7_a_node_that_missed_a_split_votes_for_the_halves() {
    let mut cluster = Cluster::with_logs_of(SHORT_LOG).await;
    put(&cluster.nodes[0].0, &NAMES.map(|name| (name, 1))).await;
    let nodes = grow(&mut cluster).await;
    let parent = nodes[0].inner.placement.row(TABLE, &key("a"));
    cluster.network.isolate(3);
    nodes[0].split_shard(parent).await.unwrap();
    wait_for_shards(&nodes[1], 5).await;
    purge(&nodes[..2], parent).await;
    nodes[0].shutdown().await;
    cluster.network.heal();
    let write = || async {
        let transaction = nodes[2].begin(TransactionOptions::default());
        add(&transaction, "a", 1).await.ok()?;
        transaction.commit().await.ok()
    };
    eventually("the half is led", write).await;
    cluster.nodes.remove(0);
    cluster.shutdown().await;
}

/// The parent and a half leave a node, and the parent comes back and makes its halves once more.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn d6_a_half_that_has_left_is_not_born_again() {
    let fixture = Fixture::new().await;
    let node = &fixture.node.inner;
    place_indexes(&fixture.node);
    fixture.node.split_shard(1).await.unwrap();
    wait_for_shards(&fixture.node, 5).await;
    let halves = node.placement.map().halves(1).unwrap();
    let parent = node.replicas.get(1).unwrap().group.family();
    for half in halves {
        Replicas::remove(node, half).await.unwrap();
        let (family, mut batch) = (node.engine.family(half.into()).unwrap(), Batch::default());
        consensus::found(&parent.newest(), &family, &mut batch).unwrap();
        node.engine.write(batch, Durability::Replayed).unwrap();
    }
    // The reconciler wants one of them back before it is born.
    Replicas::join(node, halves[0]).await.unwrap();
    assert!(node.replicas.get(halves[0]).unwrap().group.voters().is_empty());
    births::open(node, Birth { parent: 1, halves }).await.unwrap();
    assert!(node.replicas.get(halves[1]).is_none());
    assert!(!node.engine.has_family(halves[1].into()).unwrap());
}
