//! The cluster version: which node protocol and which stored format all nodes may use (`docs/upgrade.md`).
//!
//! A binary runs a range of versions. Each node stores two numbers, and the meta leader raises them in two steps:
//!
//! ```text
//!                       prepared  active
//!   older nodes remain     13       13     the previous binary can be put back
//!   all run 14             14       13     this directory is closed to it, and no such node may join
//!   all are prepared       14       14     messages and records of version 14 are used
//! ```
//!
//! # Invariants
//!
//! - **V1** active ≤ prepared ≤ the newest version that the process runs. Neither number ever falls.
//! - **V2** A version is active on some node only after every member has prepared it durably.
//! - **V3** The directory has the format of a version before that version is prepared.
//! - **V4** Members exchange both numbers in the hello and adopt the higher ones before any request. So a node that joins, was
//!   rebuilt or was rolled back is prepared before it receives anything new.
//!
//! # Why this way
//!
//! With one step, a node could go back to the old binary between its consent and the decision, and then meet a log entry that it
//! cannot decode. The decision needs no Raft entry: "every member is prepared" stays true once it is.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use storage::Engine;
use tokio::sync::watch;

use crate::ConsensusError;
use crate::rpc::Refusal;

/// Key in local metadata of the prepared and the active version.
pub(crate) const KEY: &[u8] = b"cluster-version";

/// A version of the node protocol, and of the stored format that goes with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Version(pub u32);

impl Version {
    /// The last version without negotiation, and that of every directory which records none. Format 8.
    pub const V13: Version = Version(13);
    /// Adds the negotiation of versions. Format 9.
    pub const V14: Version = Version(14);
    /// Adds shard keys and statistics of JSON paths. Format 10.
    pub const V15: Version = Version(15);
    /// Adds GIN and HNSW indexes, constraints on paths, SQL/JSON and vectors. Format 11.
    pub const V16: Version = Version(16);
    /// Adds parallel commits. Format 12.
    pub const V17: Version = Version(17);
    /// Adds PL/pgSQL, triggers, row security, and more types and extensions. Format 13.
    pub const V18: Version = Version(18);
    /// Adds exclusion constraints, GiST and BRIN definitions, and the types `citext`, `hstore` and `ltree`. Format 14.
    pub const V19: Version = Version(19);

    /// The oldest version that this binary runs.
    pub const OLDEST: Version = Version::V13;
    /// The newest version that this binary runs.
    pub const NEWEST: Version = Version::V19;

    /// The format of a data directory that may hold what this version writes.
    pub fn format(self) -> u32 {
        match self.0 {
            ..=13 => 8,
            14 => 9,
            15 => 10,
            16 => 11,
            17 => 12,
            18 => 13,
            19.. => 14,
        }
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}

/// What a node says about versions in its hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Offer {
    pub(crate) oldest: Version,
    /// The newest version of the binary, or the one that the node is held at.
    pub(crate) newest: Version,
    pub(crate) prepared: Version,
    /// As it is stored: below `oldest` in a new directory, and in one that has skipped a version.
    pub(crate) active: Version,
}

impl Offer {
    /// The offer of a node that runs one version only.
    pub(crate) fn exactly(version: Version) -> Offer {
        Offer {
            oldest: version,
            newest: version,
            prepared: version,
            active: version,
        }
    }

    /// The version that the node runs at.
    pub(crate) fn running(self) -> Version {
        self.active.max(self.oldest)
    }

    /// Returns the protocol of a connection: the newest that both sides speak. Both sides get the same result.
    ///
    /// # Errors
    /// One side cannot run the cluster's version.
    pub(crate) fn negotiate(self, theirs: Offer) -> Result<Version, Refusal> {
        let cluster = self.active.max(theirs.active).max(self.oldest.min(theirs.oldest));
        let (oldest, newest) = (self.oldest.max(theirs.oldest), self.newest.min(theirs.newest));
        if newest < cluster {
            return Err(Refusal::Outdated { cluster, newest });
        }
        if oldest > cluster {
            return Err(Refusal::Ahead { cluster, oldest });
        }
        Ok(newest)
    }
}

/// A node's knowledge of the cluster version.
#[derive(Debug)]
pub struct ClusterVersion {
    held: Option<Version>,
    offer: watch::Sender<Offer>,
    /// Where the numbers are stored, if they are. Locked while they are raised.
    engine: Mutex<Option<Weak<Engine>>>,
}

impl ClusterVersion {
    /// Returns the newest version, for nodes that share a process.
    pub fn newest() -> Arc<ClusterVersion> {
        Self::new(None, (Version::NEWEST, Version::NEWEST), None)
    }

    /// Returns the version of a node that has no data directory open, and learns it from others.
    pub fn unknown(held: Option<Version>) -> Arc<ClusterVersion> {
        Self::new(held, (Version::V13, Version::V13), None)
    }

    /// Reads the version of a data directory, and stores changes there. With `held`, the node runs no newer version than that.
    ///
    /// # Errors
    /// The directory is prepared for a newer version than the node runs, or storage failed.
    pub fn load(engine: &Arc<Engine>, held: Option<Version>) -> Result<Arc<ClusterVersion>, ConsensusError> {
        let damaged = || ConsensusError::Configuration("the cluster version in local metadata is damaged".into());
        let (prepared, active) = match engine.local_get(KEY)? {
            Some(bytes) => decode(&bytes).ok_or_else(damaged)?,
            None => (Version::V13, Version::V13),
        };
        let newest = held.unwrap_or(Version::NEWEST);
        if prepared > newest {
            let advice = match prepared > Version::NEWEST {
                true => "start it with a newer binary",
                false => "start it without --hold-version",
            };
            return Err(ConsensusError::Configuration(format!(
                "the data directory is upgraded to version {prepared}, and cannot go back to version {newest}: {advice}"
            )));
        }
        Ok(Self::new(held, (prepared, active), Some(Arc::downgrade(engine))))
    }

    fn new(held: Option<Version>, (prepared, active): (Version, Version), engine: Option<Weak<Engine>>) -> Arc<Self> {
        let newest = held.unwrap_or(Version::NEWEST);
        assert!((Version::OLDEST..=Version::NEWEST).contains(&newest), "no such version");
        assert!(active <= prepared && prepared <= newest, "V1");
        let offer = Offer {
            oldest: Version::OLDEST,
            newest,
            prepared,
            active,
        };
        Arc::new(ClusterVersion {
            held,
            offer: watch::Sender::new(offer),
            engine: Mutex::new(engine),
        })
    }

    /// Whether every node understands the messages and records that `version` added. Once true, it stays true.
    pub fn allows(&self, version: Version) -> bool {
        self.active() >= version
    }

    /// The cluster version, as far as this node knows.
    pub fn active(&self) -> Version {
        self.offer().running()
    }

    /// The newest version that this node runs: that of the binary, unless it is held.
    pub fn limit(&self) -> Version {
        self.offer().newest
    }

    /// The version that the operator holds this node at.
    pub fn held(&self) -> Option<Version> {
        self.held
    }

    /// The format that the data directory must have before Raft groups write to it.
    pub fn format(&self) -> u32 {
        self.offer().prepared.max(Version::OLDEST).format()
    }

    /// Promises never to run an older version again. Durable on return; may be repeated.
    ///
    /// # Errors
    /// The node does not run that version, or storage failed.
    pub fn prepare(&self, version: Version) -> Result<(), ConsensusError> {
        self.raise(version, Version::V13)
    }

    /// Allows what a version added. The caller knows that every member has prepared it (V2).
    ///
    /// # Errors
    /// As [`prepare`](Self::prepare).
    pub fn activate(&self, version: Version) -> Result<(), ConsensusError> {
        self.raise(version, version)
    }

    pub(crate) fn offer(&self) -> Offer {
        *self.offer.borrow()
    }

    /// Takes over the numbers of another member, with which the negotiation has succeeded (V4).
    pub(crate) fn adopt(&self, theirs: Offer) -> Result<(), Refusal> {
        let prepared = theirs.prepared.min(self.limit()).max(theirs.active);
        self.raise(prepared, theirs.active)
            .map_err(|error| Refusal::Unprepared(error.to_string()))
    }

    /// Waits until a condition holds for this node's numbers.
    pub(crate) async fn until(&self, is_so: impl FnMut(&Offer) -> bool) {
        // Cannot fail: `self` has the sender.
        let _ = self.offer.subscribe().wait_for(is_so).await;
    }

    fn raise(&self, prepared: Version, active: Version) -> Result<(), ConsensusError> {
        let raised = |now: Offer| Offer {
            prepared: now.prepared.max(prepared),
            active: now.active.max(active),
            ..now
        };
        let now = self.offer();
        if prepared > now.newest {
            let text = format!("the node runs no newer version than {}", now.newest);
            return Err(ConsensusError::Configuration(text));
        }
        if raised(now) == now {
            return Ok(());
        }
        crate::aside(|| {
            let engine = self.engine.lock();
            let (before, after) = (self.offer(), raised(self.offer()));
            assert!(after.active <= after.prepared, "V1");
            if let Some(engine) = engine.as_ref().map(Weak::upgrade) {
                let engine = engine.ok_or_else(|| ConsensusError::Configuration("the node has stopped".into()))?;
                engine.raise_format(after.prepared.format())?;
                engine.local_put(KEY, &encode(after))?;
            }
            self.offer.send_replace(after);
            if after.active > before.active {
                tracing::debug!(version = after.active.0, "this node runs at a new cluster version");
            }
            Ok(())
        })
    }
}

fn encode(offer: Offer) -> Vec<u8> {
    [offer.prepared.0.to_be_bytes(), offer.active.0.to_be_bytes()].concat()
}

fn decode(bytes: &[u8]) -> Option<(Version, Version)> {
    let both = u64::from_be_bytes(bytes.try_into().ok()?);
    let (prepared, active) = (Version((both >> 32) as u32), Version(both as u32));
    (active <= prepared).then_some((prepared, active))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(oldest: u32, newest: u32, active: u32) -> Offer {
        Offer {
            oldest: Version(oldest),
            newest: Version(newest),
            ..Offer::exactly(Version(active))
        }
    }

    #[test]
    fn neighbours_agree_and_others_are_told_what_to_do() {
        let outdated = |cluster, newest| {
            let (cluster, newest) = (Version(cluster), Version(newest));
            Err(Refusal::Outdated { cluster, newest })
        };
        let ahead = |cluster, oldest| {
            let (cluster, oldest) = (Version(cluster), Version(oldest));
            Err(Refusal::Ahead { cluster, oldest })
        };
        for (case, one, other, expected) in [
            ("during an upgrade", offer(13, 14, 13), offer(13, 13, 13), Ok(13)),
            ("before it is finished", offer(13, 14, 13), offer(13, 14, 13), Ok(14)),
            ("after it", offer(13, 14, 14), offer(13, 13, 13), outdated(14, 13)),
            ("the next upgrade", offer(13, 14, 14), offer(14, 15, 14), Ok(14)),
            ("a new, newer node", offer(13, 14, 14), offer(14, 15, 13), Ok(14)),
            ("a new, older node", offer(13, 14, 13), offer(14, 15, 14), Ok(14)),
            (
                "an unfinished upgrade",
                offer(13, 14, 13),
                offer(14, 15, 13),
                ahead(13, 14),
            ),
            ("a skipped version", offer(13, 13, 13), offer(14, 15, 13), ahead(13, 14)),
            ("all nodes skip it", offer(14, 15, 13), offer(14, 15, 13), Ok(15)),
        ] {
            assert_eq!(one.negotiate(other), expected.clone().map(Version), "{case}");
            assert_eq!(other.negotiate(one), expected.map(Version), "{case}");
        }
    }

    #[tokio::test]
    async fn the_version_rises_in_two_durable_steps_and_never_falls() {
        let directory = tempfile::tempdir().unwrap();
        let engine = crate::tests::engine(directory.path());
        let load = |held| ClusterVersion::load(&engine, held);
        let format = || std::fs::read_to_string(directory.path().join("VERSION")).unwrap();

        let held = load(Some(Version::OLDEST)).unwrap();
        assert!(held.prepare(Version::NEWEST).is_err());
        assert_eq!(format(), format!("cambium {}\n", Version::OLDEST.format()));

        load(None).unwrap().prepare(Version::NEWEST).unwrap();
        assert_eq!(format(), format!("cambium {}\n", Version::NEWEST.format()));
        assert!(!load(None).unwrap().allows(Version::NEWEST));
        let refused = load(Some(Version::OLDEST)).unwrap_err().to_string();
        assert!(refused.contains("without --hold-version"), "{refused}");

        load(None).unwrap().activate(Version::NEWEST).unwrap();
        load(None).unwrap().activate(Version::OLDEST).unwrap();
        assert!(load(None).unwrap().allows(Version::NEWEST));

        engine.local_put(KEY, &encode(Offer::exactly(Version(99)))).unwrap();
        let refused = load(None).unwrap_err().to_string();
        assert!(refused.contains("a newer binary"), "{refused}");
    }
}
