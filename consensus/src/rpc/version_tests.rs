//! Nodes of different versions over sockets (N6, V4).

use super::*;
use crate::Service;
use crate::tests::{PATIENCE, engine, options};

const ECHO: ServiceId = ServiceId(900);

struct Echo;

#[async_trait]
impl Service for Echo {
    async fn answer(&self, _: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        Ok(body)
    }
}

struct Member {
    rpc: Arc<Rpc>,
    version: Arc<ClusterVersion>,
    _groups: Arc<Groups>,
    _data: tempfile::TempDir,
}

impl Member {
    async fn start(directory: &Arc<Directory>, node: NodeId, held: Option<Version>) -> Member {
        let data = tempfile::tempdir().unwrap();
        let engine = engine(data.path());
        let version = ClusterVersion::load(&engine, held).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let rpc_options = RpcOptions {
            cluster: ClusterId([1; 16]),
            node,
            advertise: listener.local_addr().unwrap().to_string(),
            security: Security::Loopback,
            directory: directory.clone(),
            clock: system_clock(),
            version: version.clone(),
        };
        let rpc = Rpc::start(listener, rpc_options).unwrap();
        let groups = Groups::open(engine, rpc.clone(), options(node)).unwrap();
        groups.serve(ECHO, Arc::new(Echo));
        groups.serve(JOIN, Arc::new(Echo));
        rpc.connect(&groups);
        Member {
            rpc,
            version,
            _groups: groups,
            _data: data,
        }
    }

    async fn reaches(&self, node: NodeId) -> bool {
        self.rpc.ask(node, ECHO, Bytes::new()).await.is_ok()
    }

    /// Calls a node until one of the two refuses the other.
    async fn refusal(&self, node: NodeId) -> Refusal {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let PeerState::Refused(refusal) = self.rpc.call_until(node, deadline).await {
                return refusal;
            }
            assert!(Instant::now() < deadline, "node {node} is not refused");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_node_cannot_join_once_a_version_is_prepared_nor_stay_once_it_is_active() {
    let directory = Directory::new();
    let new = Member::start(&directory, 1, None).await;
    let old = Member::start(&directory, 2, Some(Version::OLDEST)).await;
    let join = async |held| {
        let (address, version) = (directory.get(1).unwrap(), ClusterVersion::unknown(held));
        ask_to_join(
            &address,
            &Security::Loopback,
            system_clock(),
            version,
            Bytes::new(),
            PATIENCE,
        )
        .await
    };
    let outdated = Refusal::Outdated {
        cluster: Version::NEWEST,
        newest: Version::OLDEST,
    };
    join(Some(Version::OLDEST)).await.unwrap();

    new.version.prepare(Version::NEWEST).unwrap();
    assert!(new.reaches(2).await && old.reaches(1).await);
    let refused = join(Some(Version::OLDEST)).await;
    assert_eq!(refused, Err(TransportError::Failed(outdated.to_string())));
    join(None).await.unwrap();

    new.version.activate(Version::NEWEST).unwrap();
    assert_eq!(
        (new.refusal(2).await, old.refusal(1).await),
        (outdated.clone(), outdated)
    );
    assert_eq!(old.version.active(), Version::OLDEST);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_version_is_adopted_before_the_first_request_in_either_direction() {
    let directory = Directory::new();
    let upgraded = Member::start(&directory, 1, None).await;
    upgraded.version.activate(Version::NEWEST).unwrap();
    let caller = Member::start(&directory, 2, None).await;
    let called = Member::start(&directory, 3, None).await;
    assert!(caller.reaches(1).await && caller.version.allows(Version::NEWEST));
    assert!(upgraded.reaches(3).await && called.version.allows(Version::NEWEST));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_request_fails_and_the_connection_stays() {
    let directory = Directory::new();
    let one = Member::start(&directory, 1, None).await;
    let _two = Member::start(&directory, 2, None).await;
    let peer = one.rpc.peer(2);
    let link = peer.link().unwrap();
    let unknown = one.rpc.ask(2, ServiceId(999), Bytes::new()).await;
    assert_eq!(unknown, Err(TransportError::no_service(ServiceId(999))));
    let variant = Bytes::from_static(&[99]);
    let unknown = peer
        .request(Lane::Urgent(GroupId(1)), To::Group(GroupId(1)), variant)
        .await;
    assert!(matches!(unknown, Err(TransportError::Failed(_))), "{unknown:?}");
    assert!(one.reaches(2).await && !link.is_ended());
}
