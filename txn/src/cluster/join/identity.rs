//! Identity: which node of which cluster a data directory belongs to.

use consensus::rpc::ClusterId;
use consensus::{Groups, NodeId};
use serde::{Deserialize, Serialize};
use storage::Engine;

use crate::TxnError;
use crate::replica::command::{decode, encode};
use crate::replica::from_consensus;

/// Key in local metadata.
const IDENTITY: &[u8] = b"identity";

/// Who a data directory is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// Its own, from its first start on.
    pub(crate) uuid: [u8; 16],
    /// Its place, once it has one.
    pub(crate) place: Option<Place>,
}

/// A node's place in the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    /// Whether the cluster began here. Others never make groups of their own (P2).
    pub(crate) is_founder: bool,
}

impl Identity {
    /// That of a directory; a new one is durable on return (P1).
    pub(crate) fn load(engine: &Engine) -> Result<Identity, TxnError> {
        if let Some(bytes) = engine.local_get(IDENTITY)? {
            return decode(&bytes);
        }
        // Directories of earlier versions know their number only.
        let number = Groups::recorded_node(engine).map_err(from_consensus)?;
        let identity = Identity {
            uuid: ClusterId::random().0,
            place: number.map(|node| Place {
                cluster: ClusterId::random(),
                node,
                is_founder: true,
            }),
        };
        identity.save(engine)?;
        Ok(identity)
    }

    /// Takes a place for ever.
    pub(crate) fn settle(&mut self, engine: &Engine, place: Place) -> Result<(), TxnError> {
        if self.place == Some(place) {
            return Ok(());
        }
        self.place = Some(place);
        self.save(engine)
    }

    /// Makes it durable.
    pub(crate) fn save(&self, engine: &Engine) -> Result<(), TxnError> {
        Ok(engine.local_put(IDENTITY, &encode(self)?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_identity() {
        let place = Place {
            cluster: ClusterId(*b"cluster-uuid-001"),
            node: 300,
            is_founder: true,
        };
        let identity = Identity {
            uuid: *b"node-uuid-000002",
            place: Some(place),
        };
        golden::check("src/golden_bytes/identity.txt", |golden| {
            golden.bytes("key", IDENTITY);
            crate::golden_bytes::pin(golden, "value", &identity);
        });
    }
}
