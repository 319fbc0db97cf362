//! The file `CLUSTER`: who a node is and where its peers are, kept outside RocksDB so that it survives damage there.
//!
//! A node without peers has none. The engine's local metadata is the original: a damaged file is ignored and written again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use consensus::NodeId;
use consensus::rpc::ClusterId;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::TxnError;

/// Name of the file in the data directory.
pub(super) const NAME: &str = "CLUSTER";

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberFile {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    /// Node addresses of the other nodes.
    pub(crate) peers: BTreeMap<NodeId, String>,
    /// Why the next start must not use the data.
    pub(crate) fault: Option<Fault>,
    pub(crate) rebuild_count: u64,
    /// The damage that caused the last rebuild.
    pub(crate) last_damage: Option<String>,
}

/// Why a node's data must be replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fault {
    /// It is damaged or rolled back, as the text says.
    Damaged(String),
    /// It is a new cluster, founded by mistake at the address of a member of an existing one.
    SecondCluster {
        /// A node of the existing cluster.
        join: String,
    },
}

impl MemberFile {
    /// The file of a node that has no peers and was never rebuilt.
    pub(crate) fn new(cluster: ClusterId, node: NodeId) -> MemberFile {
        MemberFile {
            cluster,
            node,
            peers: BTreeMap::new(),
            fault: None,
            rebuild_count: 0,
            last_damage: None,
        }
    }

    /// Reads the file of a data directory, if it is there and intact.
    pub(crate) fn read(data: &Path) -> Option<MemberFile> {
        let path = data.join(NAME);
        let file = Self::decode(&fs::read(&path).ok()?);
        if file.is_none() {
            tracing::warn!(file = %path.display(), "the file is damaged, and is ignored");
        }
        file
    }

    /// Replaces the file atomically and durably. Removes it if there is nothing to remember.
    pub(crate) fn write(&self, data: &Path) -> Result<(), TxnError> {
        let path = data.join(NAME);
        let written = match self.peers.is_empty() && self.fault.is_none() {
            true if !path.exists() => return Ok(()),
            true => fs::remove_file(&path),
            false => self.replace(&path),
        };
        let synced = written.and_then(|()| File::open(data)?.sync_all());
        synced.map_err(|error| TxnError::Io(format!("{}: {error}", path.display())))
    }

    fn replace(&self, path: &Path) -> io::Result<()> {
        let new = path.with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(self.encode()?.as_bytes())?;
        file.sync_all()?;
        fs::rename(new, path)
    }

    fn encode(&self) -> io::Result<String> {
        let json = serde_json::to_string(self)?;
        Ok(format!("{json}\n{:016x}\n", xxh3_64(json.as_bytes())))
    }

    fn decode(bytes: &[u8]) -> Option<MemberFile> {
        let (json, checksum) = str::from_utf8(bytes).ok()?.split_once('\n')?;
        let is_intact = checksum == format!("{:016x}\n", xxh3_64(json.as_bytes()));
        serde_json::from_str(json).ok().filter(|_| is_intact)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(fault: Fault) -> MemberFile {
        MemberFile {
            peers: BTreeMap::from([(1, "db1:7070".into())]),
            fault: Some(fault),
            rebuild_count: 4,
            last_damage: Some("earlier".into()),
            ..MemberFile::new(ClusterId(*b"cluster-uuid-001"), 300)
        }
    }

    #[test]
    fn golden_member_file() {
        golden::check("src/golden_bytes/member_file.txt", |golden| {
            let join = "db2:7070".to_owned();
            for (name, fault) in [
                ("damaged", Fault::Damaged("now".into())),
                ("second", Fault::SecondCluster { join }),
            ] {
                let file = sample(fault);
                golden.value(name, &file, file.encode().unwrap(), |bytes| {
                    MemberFile::decode(bytes).unwrap()
                });
            }
        });
    }

    #[test]
    fn every_flipped_bit_and_every_truncation_is_noticed() {
        let bytes = sample(Fault::Damaged("two\nlines".into()))
            .encode()
            .unwrap()
            .into_bytes();
        assert!(MemberFile::decode(&bytes).is_some());
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(MemberFile::decode(&flipped), None, "bit {bit}");
            assert_eq!(MemberFile::decode(&bytes[..bit / 8]), None);
        }
    }
}
