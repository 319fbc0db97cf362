//! Encoded versions outside a family, as backups hold them: what each one does, and what a chain of them adds up to.

use bytes::Bytes;

use super::chain::Chain;
use super::encoded::{self, Kind};
use super::entry::{decode_entry, is_entry};
use crate::version::Version;
use crate::{StorageError, StorageResult};

/// What a version does to its row or index entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Sets all of it.
    Put,
    /// Changes what the older versions hold.
    Delta,
    /// Removes it.
    Removal,
}

/// Returns what an encoded version of a row or index entry does.
///
/// # Errors
/// [`StorageError::Corrupted`] if it is of no known kind.
pub fn effect_of(version: &[u8]) -> StorageResult<Effect> {
    if is_entry(version) {
        let is_present = decode_entry(version)?;
        return Ok(if is_present { Effect::Put } else { Effect::Removal });
    }
    Ok(match encoded::kind(version)? {
        Kind::Full | Kind::Consolidated => Effect::Put,
        Kind::Delta => Effect::Delta,
        Kind::Tombstone => Effect::Removal,
    })
}

/// Returns one plain version for a chain: deltas, newest first, and then a version whose effect is [`Effect::Put`].
///
/// # Errors
/// [`StorageError::Corrupted`] if a version cannot be decoded, or the chain has no such end.
pub fn flatten(versions: &[Bytes]) -> StorageResult<Bytes> {
    if let [only] = versions
        && (is_entry(only) || encoded::kind(only)? == Kind::Full)
    {
        return Ok(only.clone());
    }
    let mut chain = Chain::default();
    for version in versions {
        chain.push(0, version.clone())?;
    }
    let row = chain.fold()?;
    let row = row.ok_or_else(|| StorageError::corrupted("row version: deltas without a row"))?;
    Ok(Version::encode_full(&row).into())
}
