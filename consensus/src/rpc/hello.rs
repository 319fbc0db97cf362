//! Hello: what two nodes say first, and why one may refuse the other.
//!
//! Both say who they are; both check the other, and tell it if they refuse. A node is refused if it is of another cluster,
//! cannot run the cluster's version, is not who was called or not who its certificate says, has a number that another process
//! uses, or a clock that is far off.
//!
//! ```text
//!   hello = "cambium\0" ‖ version u32 ‖ postcard(member, boot, address, clock) ‖ postcard(Offer)
//! ```
//!
//! The version is the one that the sender runs at, not its newest. Protocol 13 demands 13 there, sends no offer, and ignores
//! what follows the clock. Later versions may likewise add fields only at the end.

use std::time::Duration;

use crate::types::NodeId;
use crate::version::{Offer, Version};

/// How far clocks may be apart. Timestamps stay in order whatever clocks do; but after a change of the meta leader they
/// could run ahead of real time by as much, and staleness and expiry are measured in them.
pub const CLOCK_OFFSET_MAX: Duration = Duration::from_millis(500);

/// How long a hello may be on its way.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

const MAGIC: &[u8; 8] = b"cambium\0";

/// Number of a cluster, made with its first node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct ClusterId(pub [u8; 16]);

impl ClusterId {
    /// A new one.
    pub fn random() -> ClusterId {
        ClusterId(uuid::Uuid::new_v4().into_bytes())
    }
}

impl std::fmt::Display for ClusterId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        uuid::Uuid::from_bytes(self.0).fmt(formatter)
    }
}

impl std::fmt::Debug for ClusterId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{self}")
    }
}

/// Who a process is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hello {
    /// `None` before it has joined.
    pub(crate) member: Option<(ClusterId, NodeId)>,
    /// Made when the process started.
    pub(crate) boot: u64,
    /// Where others reach it.
    pub(crate) address: String,
    /// Its clock, in milliseconds since 1970.
    pub(crate) clock_ms: u64,
    /// The versions that it runs.
    pub(crate) offer: Offer,
    /// Whether the offer was sent. If not, the process is of protocol 13 or older.
    pub(crate) negotiates: bool,
}

/// Why a node refuses another. Both ends log it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum Refusal {
    /// Something else listens, or calls.
    #[error("what is at the other end is not a Cambium node")]
    Stranger,
    /// The two have no protocol in common, and one of them does not negotiate.
    #[error(
        "node protocols {0} and {1} do not work together: upgrade the older node; nodes with a protocol before 13 must all \
         be stopped before the first of them is upgraded"
    )]
    Protocol(u32, u32),
    /// The address is of a node of another cluster, or the data directory is.
    #[error("node of another cluster: {ours} here, {theirs} there")]
    OtherCluster {
        /// Of who refuses.
        ours: ClusterId,
        /// Of who is refused.
        theirs: ClusterId,
    },
    /// Not yet a member, or not any more.
    #[error("the node is no member of this cluster")]
    NotMember,
    /// The address now belongs to another node.
    #[error("node {expected} was called and node {found} answered: the address has changed hands")]
    OtherNode {
        /// Called.
        expected: NodeId,
        /// Answered.
        found: NodeId,
    },
    /// Two processes with one identity.
    #[error("node {node} already runs at {address}: two processes use the same identity (a copied data directory?)")]
    Duplicate {
        /// Who.
        node: NodeId,
        /// Where the first one is.
        address: String,
    },
    /// The certificate is for another node or cluster.
    #[error("the certificate is not for node {node} of this cluster")]
    Certificate {
        /// Who it says it is.
        node: NodeId,
    },
    /// The clocks differ.
    #[error("clocks are {offset_ms} ms apart, allowed are {max_ms}: synchronise them (NTP)")]
    Clock {
        /// By how much, at least.
        offset_ms: u64,
        /// Allowed.
        max_ms: u64,
    },
    /// One of the two is too old for the cluster. Since protocol 14.
    #[error(
        "the cluster is upgraded to version {cluster}, and a node that runs at most version {newest} cannot take part: start \
         it with a newer binary and without --hold-version"
    )]
    Outdated {
        /// The cluster version.
        cluster: Version,
        /// The newest version of the older node.
        newest: Version,
    },
    /// One of the two is too new for the cluster. Since protocol 14.
    #[error(
        "the cluster is at version {cluster}, and a node that needs at least version {oldest} cannot take part: finish the \
         upgrade to version {oldest} first"
    )]
    Ahead {
        /// The cluster version.
        cluster: Version,
        /// The oldest version of the newer node.
        oldest: Version,
    },
    /// One of the two has failed to store the version of the other. Since protocol 14.
    #[error("the cluster version cannot be recorded: {0}")]
    Unprepared(String),
}

impl Hello {
    /// Its bytes.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = [&MAGIC[..], &self.offer.running().0.to_le_bytes()].concat();
        let fields = (self.member, self.boot, &self.address, self.clock_ms, self.offer);
        // A vector grows as it must: nothing can fail.
        bytes.extend(postcard::to_allocvec(&fields).unwrap_or_default());
        bytes
    }

    /// Reads what another process said.
    ///
    /// # Errors
    /// It is not a node, or of a version whose hello has other fields.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Hello, Refusal> {
        let rest = bytes.strip_prefix(MAGIC).ok_or(Refusal::Stranger)?;
        let (version, rest) = rest.split_first_chunk::<4>().ok_or(Refusal::Stranger)?;
        let version = Version(u32::from_le_bytes(*version));
        let unreadable = |_| match (Version::OLDEST..=Version::NEWEST).contains(&version) {
            true => Refusal::Stranger,
            false => Refusal::Protocol(Version::NEWEST.0, version.0),
        };
        let ((member, boot, address, clock_ms), rest) = postcard::take_from_bytes(rest).map_err(unreadable)?;
        let negotiates = !rest.is_empty();
        Ok(Hello {
            member,
            boot,
            address,
            clock_ms,
            offer: match negotiates {
                true => postcard::from_bytes(rest).map_err(unreadable)?,
                false => Offer::exactly(version),
            },
            negotiates,
        })
    }

    /// Returns the protocol of the connection with the other.
    ///
    /// # Errors
    /// There is none; the refusal is one that the other can decode.
    pub(crate) fn negotiate(&self, theirs: &Hello) -> Result<Version, Refusal> {
        let mut ours = self.offer;
        if theirs.member.is_none() {
            // A prepared node admits no older one, or the members would never all be prepared.
            ours.active = ours.prepared;
        }
        ours.negotiate(theirs.offer).map_err(|refusal| match theirs.negotiates {
            true => refusal,
            false => Refusal::Protocol(ours.running().0, theirs.offer.newest.0),
        })
    }

    /// Whether the other is of the same cluster.
    ///
    /// # Errors
    /// It is not, or has not joined any.
    pub(crate) fn check_cluster(&self, theirs: &Hello) -> Result<(), Refusal> {
        match (self.member, theirs.member) {
            (Some((ours, _)), Some((theirs, _))) if ours != theirs => Err(Refusal::OtherCluster { ours, theirs }),
            _ => Ok(()),
        }
    }

    /// Whether the other's clock, read at some time between the two readings of ours, is near it.
    ///
    /// # Errors
    /// It cannot be.
    pub(crate) fn check_clock(&self, before_ms: u64, after_ms: u64) -> Result<(), Refusal> {
        let max_ms = CLOCK_OFFSET_MAX.as_millis() as u64;
        let behind = before_ms.saturating_sub(self.clock_ms);
        let ahead = self.clock_ms.saturating_sub(after_ms);
        let offset_ms = behind.max(ahead);
        if offset_ms > max_ms {
            return Err(Refusal::Clock { offset_ms, max_ms });
        }
        Ok(())
    }
}

impl Refusal {
    /// Whether that happens when nodes leave or are replaced, and nobody has to do anything about it.
    pub(crate) fn is_ordinary(&self) -> bool {
        match self {
            Refusal::NotMember | Refusal::OtherNode { .. } => true,
            Refusal::Stranger
            | Refusal::Protocol(..)
            | Refusal::OtherCluster { .. }
            | Refusal::Duplicate { .. }
            | Refusal::Certificate { .. }
            | Refusal::Clock { .. }
            | Refusal::Outdated { .. }
            | Refusal::Ahead { .. }
            | Refusal::Unprepared(_) => false,
        }
    }

    /// Its bytes.
    pub(crate) fn encode(&self) -> Vec<u8> {
        postcard::to_allocvec(self).unwrap_or_default()
    }

    /// Reads what another process said.
    pub(crate) fn decode(bytes: &[u8]) -> Refusal {
        postcard::from_bytes(bytes).unwrap_or(Refusal::Stranger)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello() -> Hello {
        Hello {
            member: Some((ClusterId([1; 16]), 3)),
            boot: 9,
            address: "db3:7070".into(),
            clock_ms: 10_000,
            offer: Offer {
                newest: Version(14),
                ..Offer::exactly(Version(13))
            },
            negotiates: true,
        }
    }

    /// The hello of a binary that does not negotiate.
    fn without_offer(version: u32) -> Vec<u8> {
        let hello = hello();
        let fields = postcard::to_allocvec(&(hello.member, hello.boot, hello.address, hello.clock_ms)).unwrap();
        [&MAGIC[..], &version.to_le_bytes(), &fields].concat()
    }

    #[test]
    fn golden_hellos() {
        golden::check("src/golden_bytes/hello.txt", |golden| {
            golden.bytes("hello of protocol 13", without_offer(13));
            let offer = Offer {
                oldest: Version(14),
                newest: Version(17),
                prepared: Version(16),
                active: Version(15),
            };
            let hello = Hello { offer, ..hello() };
            golden.value("hello", &hello, hello.encode(), |bytes| Hello::decode(bytes).unwrap());
        });
    }

    #[test]
    fn protocol_13_is_answered_in_its_own_terms() {
        assert!(hello().encode().starts_with(&without_offer(13)));
        let older = |version| Hello::decode(&without_offer(version)).unwrap();
        assert_eq!(hello().negotiate(&older(13)), Ok(Version(13)));
        assert_eq!(hello().negotiate(&older(10)), Err(Refusal::Protocol(13, 10)));
        let mut upgraded = hello();
        (upgraded.offer.prepared, upgraded.offer.active) = (Version(14), Version(14));
        assert_eq!(upgraded.negotiate(&older(13)), Err(Refusal::Protocol(14, 13)));
    }

    #[test]
    fn a_hello_is_read_back_and_anything_else_is_not_one() {
        assert_eq!(Hello::decode(&hello().encode()), Ok(hello()));
        assert_eq!(Hello::decode(b"GET / HTTP/1.1"), Err(Refusal::Stranger));
        let extended = [hello().encode(), vec![1, 2, 3]].concat();
        assert_eq!(Hello::decode(&extended), Ok(hello()));
        let unknown = Hello::decode(&without_offer(99)[..14]);
        assert_eq!(unknown, Err(Refusal::Protocol(Version::NEWEST.0, 99)));
        let refusal = Refusal::Duplicate {
            node: 3,
            address: "db3:7070".into(),
        };
        assert_eq!(Refusal::decode(&refusal.encode()), refusal);
    }

    #[test]
    fn clocks_are_compared_with_the_time_the_hello_took() {
        assert_eq!(hello().check_clock(9_900, 10_100), Ok(()));
        assert_eq!(hello().check_clock(10_500, 10_600), Ok(()));
        assert_eq!(hello().check_clock(5_000, 12_000), Ok(()), "a slow hello says little");
        let refused = Refusal::Clock {
            offset_ms: 501,
            max_ms: 500,
        };
        assert_eq!(hello().check_clock(10_501, 10_600), Err(refused.clone()));
        assert_eq!(hello().check_clock(9_000, 9_499), Err(refused));
    }

    #[test]
    fn another_cluster_is_refused_and_no_cluster_is_not() {
        let other = Hello {
            member: Some((ClusterId([2; 16]), 3)),
            ..hello()
        };
        assert!(matches!(
            hello().check_cluster(&other),
            Err(Refusal::OtherCluster { .. })
        ));
        let none = Hello {
            member: None,
            ..hello()
        };
        assert_eq!(hello().check_cluster(&none), Ok(()));
    }
}
