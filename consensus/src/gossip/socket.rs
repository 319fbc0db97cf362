//! Socket: carries chitchat's messages as questions to a service, as a datagram would: nobody waits for one to arrive.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use chitchat::transport::Socket;
use chitchat::{ChitchatMessage, Deserializable, Serializable};
use parking_lot::RwLock;
use tokio::sync::mpsc;

use crate::groups::Groups;
use crate::transport::{Service, ServiceId, Transport, TransportError};
use crate::types::NodeId;

/// The service that takes messages.
const SERVICE: ServiceId = ServiceId(2);

/// How long a message may be on its way.
const PATIENCE: Duration = Duration::from_secs(2);

/// Messages that wait to be read; what comes beyond is lost.
const WAITING_MAX: usize = 256;

type Parcel = (SocketAddr, ChitchatMessage);

/// The node's network as chitchat sees it.
pub(super) struct Network {
    transport: Arc<dyn Transport>,
    inbox: Arc<Inbox>,
}

#[derive(Default)]
struct Inbox {
    reader: RwLock<Option<mpsc::Sender<Parcel>>>,
}

struct Open {
    transport: Arc<dyn Transport>,
    parcels: mpsc::Receiver<Parcel>,
}

/// The address by which chitchat knows a node: a private one that stands for its number, whatever its real ones are.
pub(super) fn address(node: NodeId) -> SocketAddr {
    let [a, b, c, d] = [48, 32, 16, 0].map(|shift| (node >> shift) as u16);
    (Ipv6Addr::new(0xfd00, 0, 0, 0, a, b, c, d), 1).into()
}

/// The node that such an address stands for.
pub(super) fn node_at(address: SocketAddr) -> Option<NodeId> {
    match address.ip() {
        IpAddr::V6(ip) if ip.segments()[..4] == [0xfd00, 0, 0, 0] => Some(ip.to_bits() as u64),
        _ => None,
    }
}

impl Network {
    /// Makes the node take messages.
    pub(super) fn of(groups: &Groups) -> Network {
        let inbox = Arc::<Inbox>::default();
        groups.serve(SERVICE, inbox.clone());
        Network {
            transport: groups.transport().clone(),
            inbox,
        }
    }
}

#[async_trait]
impl chitchat::transport::Transport for Network {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let (reader, parcels) = mpsc::channel(WAITING_MAX);
        *self.inbox.reader.write() = Some(reader);
        let transport = self.transport.clone();
        Ok(Box::new(Open { transport, parcels }))
    }
}

#[async_trait]
impl Socket for Open {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        if let Some(target) = node_at(to) {
            let transport = self.transport.clone();
            let body = Bytes::from(message.serialize_to_vec());
            tokio::spawn(async move {
                // Who does not answer grows silent by itself.
                let _ = tokio::time::timeout(PATIENCE, transport.ask(target, SERVICE, body)).await;
            });
        }
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<Parcel> {
        match self.parcels.recv().await {
            Some(parcel) => Ok(parcel),
            // The node is shut down: its services are gone.
            None => std::future::pending().await,
        }
    }
}

#[async_trait]
impl Service for Inbox {
    fn is_nonblocking(&self) -> bool {
        true
    }

    async fn answer(&self, from: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let message = ChitchatMessage::deserialize(&mut &body[..])
            .map_err(|error| TransportError::Failed(format!("malformed: {error}")))?;
        if let Some(reader) = &*self.reader.read() {
            let _ = reader.try_send((address(from), message));
        }
        Ok(Bytes::new())
    }
}
