//! The manifest of a backup: what it covers, what it builds on, and the checksums of its files.

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use txn::backup::{ROW_FORMAT, Section};

use super::time::Time;

/// The version of the files' layout that is written, and the newest that is read.
pub(super) const FORMAT: u32 = 1;
const SUFFIX: &str = ".manifest";

/// Counts the backups of a location from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Number(pub(super) u32);

/// The fields are described in `docs/backup.md`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    pub(super) row_format: u32,
    pub(super) number: Number,
    pub(super) cluster: String,
    pub(super) shard_count: u32,
    pub(super) folder: String,
    pub(super) parent: Option<Parent>,
    pub(super) earliest: Moment,
    pub(super) snapshot: Moment,
    pub(super) catalog: Vec<FileEntry>,
    pub(super) data: Vec<FileEntry>,
}

/// The backup that an incremental one builds on.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Parent {
    pub(super) number: Number,
    pub(super) folder: String,
}

/// One end of what a backup covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Moment {
    pub(super) timestamp: u64,
    pub(super) time: Time,
}

/// A file in a backup's folder.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FileEntry {
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) sha256: String,
}

impl Number {
    pub(super) fn manifest_name(self) -> String {
        format!("{:06}{SUFFIX}", self.0)
    }

    pub(super) fn of_manifest(name: &str) -> Option<Number> {
        let number = Number(name.strip_suffix(SUFFIX)?.parse().ok()?);
        (number.manifest_name() == name).then_some(number)
    }

    /// A name that no other attempt at this backup has.
    pub(super) fn new_folder(self) -> String {
        format!("{:06}-{:016x}", self.0, rand::random::<u64>())
    }

    pub(super) fn of_folder(name: &str) -> Option<Number> {
        let (number, random) = name.split_once('-')?;
        let is_ours = random.len() == 16 && random.bytes().all(|byte| byte.is_ascii_hexdigit());
        number.parse().ok().filter(|_| is_ours).map(Number)
    }
}

impl std::fmt::Display for Number {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(&self.0, formatter)
    }
}

/// SHA-256 in hex.
pub(super) fn checksum(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Manifest {
    pub(super) fn encode(&self) -> Result<String> {
        let json = serde_json::to_string(self)? + "\n";
        let sum = checksum(json.as_bytes());
        Ok(json + &sum + "\n")
    }

    /// Reads the manifest that is stored under a number.
    pub(super) fn decode(bytes: &[u8], number: Number) -> Result<Manifest> {
        #[derive(Deserialize)]
        struct Formats {
            format: u32,
            row_format: Option<u32>,
        }
        let json_size = bytes.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let (json, sum) = bytes.split_at(json_size);
        let is_intact = sum == (checksum(json) + "\n").as_bytes();
        ensure!(is_intact, "the file is damaged: its checksum does not match");
        let formats: Formats = serde_json::from_slice(json).context("it is no manifest")?;
        ensure!(
            formats.format <= FORMAT && formats.row_format <= Some(ROW_FORMAT),
            "a newer version of Cambium wrote this backup; use that version"
        );
        let manifest: Manifest = serde_json::from_slice(json).context("it is no manifest")?;
        ensure!(manifest.number == number, "it belongs to backup {}", manifest.number);
        ensure!(manifest.is_consistent(), "its fields contradict each other");
        Ok(manifest)
    }

    /// Also keeps all names inside the backup's folder.
    fn is_consistent(&self) -> bool {
        let is_plain = |file: &FileEntry| !file.name.contains('/') && !file.name.starts_with('.');
        Number::of_folder(&self.folder) == Some(self.number)
            && self.parent.as_ref().is_none_or(|parent| parent.number < self.number)
            && self.earliest.timestamp <= self.snapshot.timestamp
            && self.snapshot.timestamp <= u64::MAX / 2
            && self.catalog.iter().chain(&self.data).all(is_plain)
    }

    pub(super) fn files(&self, section: Section) -> &[FileEntry] {
        match section {
            Section::Catalog => &self.catalog,
            Section::Data => &self.data,
        }
    }

    /// Bytes of all its files.
    pub(super) fn size(&self) -> u64 {
        self.catalog.iter().chain(&self.data).map(|file| file.size).sum()
    }

    pub(super) fn covers(&self, time: Time) -> bool {
        (self.earliest.time..=self.snapshot.time).contains(&time)
    }

    pub(super) fn kind(&self) -> &'static str {
        if self.parent.is_some() { "incremental" } else { "full" }
    }
}
