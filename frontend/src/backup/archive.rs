//! The backups in one location: their numbers, manifests and chains.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};

use super::files::check_present;
use super::manifest::{Manifest, Number};
use super::store::Store;

/// The file that marks a folder without a manifest as an attempt (A3).
pub(super) const UNFINISHED: &str = "UNFINISHED";
/// Enough for the files of several terabytes.
const MANIFEST_BYTES_MAX: u64 = 1 << 30;

/// A full backup and the incremental ones that build on it, oldest first. Never empty.
pub(super) type Chain = Vec<Arc<Manifest>>;

/// A listing of a location.
pub(super) struct Archive {
    pub(super) store: Store,
    /// The finished backups, including those that have lost their manifest.
    pub(super) numbers: BTreeSet<Number>,
    /// The folders of backups, and of attempts that are running or were interrupted.
    folders: Vec<(Number, String)>,
    manifests: BTreeMap<Number, Arc<Manifest>>,
    /// The backups whose files were seen since the location was listed.
    present: BTreeSet<Number>,
}

impl Archive {
    pub(super) fn open(store: Store) -> Result<Archive> {
        let mut archive = Archive {
            store,
            numbers: BTreeSet::new(),
            folders: Vec::new(),
            manifests: BTreeMap::new(),
            present: BTreeSet::new(),
        };
        archive.refresh()?;
        Ok(archive)
    }

    /// Lists the location again.
    pub(super) fn refresh(&mut self) -> Result<()> {
        let names = self.store.list("")?;
        let published: BTreeSet<Number> = names.iter().filter_map(|name| Number::of_manifest(name)).collect();
        (self.manifests).retain(|number, manifest| published.contains(number) && names.contains(&manifest.folder));
        self.numbers.clone_from(&published);
        self.present.clear();
        let folders = names
            .into_iter()
            .filter_map(|name| Some((Number::of_folder(&name)?, name)));
        self.folders = folders.collect();
        for (number, folder) in self.folders.iter().filter(|(number, _)| !published.contains(number)) {
            let files = self.store.list(folder)?;
            if !files.is_empty() && files.iter().all(|file| file != UNFINISHED) {
                self.numbers.insert(*number);
            }
        }
        Ok(())
    }

    /// The folders that are known to belong to no backup.
    pub(super) fn unfinished(&mut self) -> Vec<String> {
        let mut folders = self.folders.clone();
        folders.retain(|(number, folder)| {
            !self.numbers.contains(number) || self.manifest(*number).is_ok_and(|backup| backup.folder != *folder)
        });
        folders.into_iter().map(|(_, folder)| folder).collect()
    }

    pub(super) fn newest(&self) -> Option<Number> {
        self.numbers.last().copied()
    }

    pub(super) fn manifest(&mut self, number: Number) -> Result<Arc<Manifest>> {
        if let Some(manifest) = self.manifests.get(&number) {
            return Ok(manifest.clone());
        }
        let name = number.manifest_name();
        let bytes = self.store.read(&name, MANIFEST_BYTES_MAX)?;
        let bytes = bytes.with_context(|| format!("{}: the file is missing", self.store.show(&name)))?;
        let manifest = Arc::new(Manifest::decode(&bytes, number).with_context(|| self.store.show(&name))?);
        self.manifests.insert(number, manifest.clone());
        Ok(manifest)
    }

    /// The backups that are needed to restore one, ending with itself. Their files are there and have their sizes.
    pub(super) fn chain(&mut self, number: Number) -> Result<Chain> {
        let mut chain = vec![self.manifest(number)?];
        while let Some(wanted) = chain.last().and_then(|child| child.parent.clone()) {
            let parent = self.manifest(wanted.number)?;
            ensure!(
                parent.folder == wanted.folder,
                "{}: this is not the backup that backup {number} builds on",
                self.store.show(&wanted.number.manifest_name())
            );
            chain.push(parent);
        }
        chain.reverse();
        for backup in &chain {
            if !self.present.contains(&backup.number) {
                check_present(&self.store, backup)?;
                self.present.insert(backup.number);
            }
        }
        Ok(chain)
    }

    /// Forgets the manifests that were read, except those of a chain.
    pub(super) fn keep_only(&mut self, chain: &Chain) {
        self.manifests = chain.iter().map(|kept| (kept.number, kept.clone())).collect();
    }
}
