//! `uuid-ossp`

use std::time::{SystemTime, UNIX_EPOCH};

use sha2::Digest;
use uuid::Builder;

use crate::value::Uuid;

/// Tenths of microseconds from the start of the Gregorian calendar to 1970.
const UNIX_EPOCH_TICKS: u64 = 122_192_928_000_000_000;

pub(super) fn constant(uuid: uuid::Uuid) -> Uuid {
    Uuid(uuid.into_bytes())
}

/// Version 1, with a random multicast address in place of the machine's.
pub(super) fn of_time() -> Uuid {
    let ticks = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_nanos()
        / 100;
    let mut node: [u8; 6] = rand::random();
    node[0] |= 3;
    constant(Builder::from_gregorian_timestamp(UNIX_EPOCH_TICKS + ticks as u64, rand::random(), &node).into_uuid())
}

/// Version 3.
pub(super) fn of_md5(namespace: Uuid, name: &str) -> Uuid {
    let hash = md5::Md5::new().chain_update(namespace.0).chain_update(name).finalize();
    constant(Builder::from_md5_bytes(hash.into()).into_uuid())
}

/// Version 5.
pub(super) fn of_sha1(namespace: Uuid, name: &str) -> Uuid {
    let hash = sha1::Sha1::new()
        .chain_update(namespace.0)
        .chain_update(name)
        .finalize();
    constant(Builder::from_sha1_bytes(std::array::from_fn(|at| hash[at])).into_uuid())
}
