//! Row cache: the newest versions of rows that were read by key. One cache serves all replicas of the process.

use std::hash::BuildHasher;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use quick_cache::Weighter;
use quick_cache::unsync::Cache;
use smallvec::SmallVec;

use super::{ReadCache, Written, next_id};
use crate::StorageError;
use crate::engine::View;
use crate::memory::{self, caches};
use crate::mvcc::chain::{Chain, Unapplied, is_base};
use crate::mvcc::row::{RowState, Wanted, state};

const STRIPE_COUNT: usize = 64;
/// Bytes of the versions of one row, at most: each write copies them.
const CHAIN_BYTES_MAX: usize = 8 << 10;
/// What an entry costs beside its key and versions.
const ENTRY_BYTES: usize = 160;
/// Timestamp and size in front of each packed version.
const HEADER_BYTES: usize = 10;

#[derive(Clone)]
struct Size;

impl Weighter<Box<[u8]>, Bytes> for Size {
    fn weight(&self, name: &Box<[u8]>, packed: &Bytes) -> u64 {
        (name.len() + packed.len() + ENTRY_BYTES) as u64
    }
}

struct Stripe {
    /// Versions, newest first, down to a base or to the end of the key's versions.
    chains: Cache<Box<[u8]>, Bytes, Size>,
    /// The ticket of this stripe's rows (RC2).
    write_count: u64,
}

static STRIPES: LazyLock<Vec<Mutex<Stripe>>> = LazyLock::new(|| {
    let stripe = |_| Stripe {
        chains: Cache::with_weighter((memory::limits().row_cache / STRIPE_COUNT) as u64, Size),
        write_count: 0,
    };
    (0..STRIPE_COUNT).map(stripe).map(Mutex::new).collect()
});

pub(super) fn size() -> usize {
    STRIPES
        .iter()
        .map(|stripe| stripe.lock().chains.weight() as usize)
        .sum()
}

pub(super) fn clear() {
    for stripe in STRIPES.iter() {
        let chains = &mut stripe.lock().chains;
        *chains = Cache::with_weighter(chains.capacity(), Size);
    }
}

/// One replica's share of the cache: the entries whose names begin with its number.
pub(super) struct Rows(AtomicU64);

impl Default for Rows {
    fn default() -> Self {
        Rows(AtomicU64::new(next_id()))
    }
}

impl Rows {
    /// Gives up all entries; they are evicted in time.
    pub(super) fn forget(&self) {
        self.0.store(next_id(), Ordering::SeqCst);
    }

    fn place(&self, key: &[u8]) -> (SmallVec<[u8; 64]>, &'static Mutex<Stripe>) {
        const HASHER: ahash::RandomState = ahash::RandomState::with_seeds(1, 2, 3, 4);
        let mut name = SmallVec::from_slice(&self.0.load(Ordering::SeqCst).to_le_bytes());
        name.extend_from_slice(key);
        (
            name,
            &STRIPES[BuildHasher::hash_one(&HASHER, key) as usize % STRIPE_COUNT],
        )
    }

    pub(super) fn add(&self, write: &Written) {
        let (name, stripe) = self.place(&write.key);
        let mut stripe = stripe.lock();
        stripe.write_count += 1;
        let Some(added) = stripe.chains.peek(&name[..]).map(|packed| with_version(packed, write)) else {
            return;
        };
        match added {
            Some(packed) => stripe.chains.insert(name[..].into(), packed),
            None => drop(stripe.chains.remove(&name[..])),
        }
    }

    pub(super) fn remove(&self, key: &[u8]) {
        let (name, stripe) = self.place(key);
        let mut stripe = stripe.lock();
        stripe.write_count += 1;
        stripe.chains.remove(&name[..]);
    }

    /// As [`Chain::read`].
    fn chain(&self, view: &dyn Fn() -> View, key: &[u8], at: u64, hidden_below: u64) -> Result<Chain, StorageError> {
        let (name, stripe) = self.place(key);
        let (cached, ticket) = {
            let stripe = stripe.lock();
            (stripe.chains.get(&name[..]).cloned(), stripe.write_count)
        };
        let newest = match cached {
            Some(packed) => unpack(&packed)?,
            None => {
                let newest = Chain::read(view().cursor(None, None)?, key, u64::MAX, 0)?;
                let versions = newest.links().map(|(timestamp, version)| (timestamp, &version[..]));
                if let Some(packed) = pack(&versions.collect::<Versions<'_>>()).filter(|_| caches::may_grow()) {
                    let mut stripe = stripe.lock();
                    if stripe.write_count == ticket {
                        stripe.chains.insert(name[..].into(), packed);
                    }
                }
                newest
            }
        };
        match newest.between(hidden_below, at) {
            Some(chain) => Ok(chain),
            None => Chain::read(view().cursor(None, None)?, key, at, hidden_below),
        }
    }
}

impl ReadCache {
    /// As [`row_at`](crate::mvcc::row_at).
    ///
    /// # Errors
    /// What reading the view reports.
    pub fn row_at(
        &self,
        view: &dyn Fn() -> View,
        key: &[u8],
        (at, hidden_below): (u64, u64),
        wanted: Wanted<'_>,
    ) -> Result<RowState, StorageError> {
        state(&self.rows.chain(view, key, at, hidden_below)?, wanted)
    }

    /// As [`newest_row`](crate::mvcc::newest_row).
    ///
    /// # Errors
    /// What reading the view reports.
    pub fn newest_row(
        &self,
        view: &dyn Fn() -> View,
        key: &[u8],
        hidden_below: u64,
        unapplied: &[Unapplied],
        wanted: Wanted<'_>,
    ) -> Result<RowState, StorageError> {
        let mut chain = self.rows.chain(view, key, u64::MAX, hidden_below)?;
        chain.merge(unapplied)?;
        state(&chain, wanted)
    }
}

type Versions<'a> = SmallVec<[(u64, &'a [u8]); 20]>;

/// `None` if they are too large to be cached.
fn pack(versions: &[(u64, &[u8])]) -> Option<Bytes> {
    let size: usize = versions.iter().map(|(_, version)| HEADER_BYTES + version.len()).sum();
    if size > CHAIN_BYTES_MAX {
        return None;
    }
    let mut packed = Vec::with_capacity(size);
    for (timestamp, version) in versions {
        packed.extend_from_slice(&timestamp.to_le_bytes());
        packed.extend_from_slice(&(version.len() as u16).to_le_bytes());
        packed.extend_from_slice(version);
    }
    Some(packed.into())
}

fn versions_of(mut packed: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    std::iter::from_fn(move || take_version(&mut packed))
}

// Inlined into an unrolled `collect`, its bounds checks keep LLVM's constraint elimination busy for many minutes.
#[inline(never)]
fn take_version<'a>(packed: &mut &'a [u8]) -> Option<(u64, &'a [u8])> {
    let (timestamp, rest) = packed.split_first_chunk()?;
    let (size, rest) = rest.split_first_chunk()?;
    let version;
    (version, *packed) = rest.split_at(usize::from(u16::from_le_bytes(*size)));
    Some((u64::from_le_bytes(*timestamp), version))
}

fn unpack(packed: &Bytes) -> Result<Chain, StorageError> {
    let mut chain = Chain::default();
    for (timestamp, version) in versions_of(packed) {
        chain.push(timestamp, packed.slice_ref(version))?;
    }
    Ok(chain)
}

/// A cached chain with one more version, which it may have already. `None` if the chain is not to be cached any more.
fn with_version(packed: &[u8], write: &Written) -> Option<Bytes> {
    let mut versions: Versions<'_> = versions_of(packed).collect();
    let place = versions.partition_point(|(timestamp, _)| *timestamp > write.timestamp);
    let is_known = versions.get(place).is_some_and(|(known, _)| *known == write.timestamp);
    let ends_chain = is_base(&write.version).ok()?;
    let is_hidden = place == versions.len()
        && versions
            .last()
            .is_some_and(|(_, last)| matches!(is_base(last), Ok(true)));
    if !is_hidden && ends_chain {
        versions.truncate(place);
        versions.push((write.timestamp, &write.version));
    } else if !is_hidden && !is_known {
        versions.insert(place, (write.timestamp, &write.version));
    }
    pack(&versions)
}
