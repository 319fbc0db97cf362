//! Faults of a disk, applied to the data directory of a node that does not run.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rand::Rng;
use rand::seq::IndexedRandom;

/// The kinds of files that hold a node's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// `VERSION`.
    Version,
    /// `SYNCED`.
    Watermark,
    /// `db/CURRENT`.
    Current,
    /// `db/IDENTITY`.
    Identity,
    /// `db/MANIFEST-*`.
    Manifest,
    /// `db/*.log`.
    Wal,
    /// `db/*.sst`.
    Table,
    /// `db/OPTIONS-*`.
    Options,
    /// All of `db`.
    Database,
}

/// What happens to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// One bit changes.
    Flip,
    /// Its end is cut off.
    Truncate,
    /// It is deleted.
    Remove,
    /// It is as it was in an older copy of the directory, or missing if that copy lacks it.
    RollBack,
}

/// A harm to one file of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fault(pub Target, pub Harm);

impl Target {
    fn matches(self, name: &str) -> bool {
        match self {
            Target::Version => name == "VERSION",
            Target::Watermark => name == "SYNCED",
            Target::Current => name == "db/CURRENT",
            Target::Identity => name == "db/IDENTITY",
            Target::Manifest => name.starts_with("db/MANIFEST-"),
            Target::Wal => name.starts_with("db/") && name.ends_with(".log"),
            Target::Table => name.starts_with("db/") && name.ends_with(".sst"),
            Target::Options => name.starts_with("db/OPTIONS-"),
            Target::Database => name == "db",
        }
    }

    /// The files of this kind that are not empty, relative to the data directory, oldest first.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn files(self, data: &Path) -> Result<Vec<PathBuf>> {
        let mut files = names(data)?;
        files.retain(|name| self.matches(&name.to_string_lossy()));
        files.retain(|name| self == Target::Database || data.join(name).metadata().is_ok_and(|file| file.len() > 0));
        Ok(files)
    }
}

impl Fault {
    /// Every harm to every kind of file.
    pub fn all() -> Vec<Fault> {
        use Target::{Current, Database, Identity, Manifest, Options, Table, Version, Wal, Watermark};
        let harms = [Harm::Flip, Harm::Truncate, Harm::Remove, Harm::RollBack];
        let files = [Version, Watermark, Current, Identity, Manifest, Wal, Table, Options].into_iter();
        let of_files = files.flat_map(|target| harms.map(|harm| Fault(target, harm)));
        let of_database = [Fault(Database, Harm::Remove), Fault(Database, Harm::RollBack)];
        of_files.chain(of_database).collect()
    }

    /// Harms a random file of the kind, and returns its path. `older` is an earlier copy of the directory.
    ///
    /// # Errors
    /// If there is no such file.
    pub fn inject(self, data: &Path, older: &Path, random: &mut impl Rng) -> Result<PathBuf> {
        let Fault(target, harm) = self;
        let files = target.files(data)?;
        let name = files.choose(random).with_context(|| format!("no file for {self:?}"))?;
        let (path, old) = (data.join(name), older.join(name));
        let size = fs::metadata(&path)?.len();
        match harm {
            Harm::Flip => flip(&path, random.random_range(0..size), random.random_range(0..8))?,
            Harm::Truncate => truncate(&path, random.random_range(0..size))?,
            Harm::Remove | Harm::RollBack if path.is_dir() => fs::remove_dir_all(&path)?,
            Harm::Remove | Harm::RollBack => fs::remove_file(&path)?,
        }
        if harm == Harm::RollBack && old.exists() {
            copy(&old, &path)?;
        }
        Ok(path)
    }
}

/// Inverts one bit of a file in place, so that a process that has it open sees that too.
///
/// # Errors
/// If the file is shorter.
pub fn flip(path: &Path, offset: u64, bit: u8) -> Result<()> {
    use std::os::unix::fs::FileExt;
    let file = fs::File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset)?;
    Ok(file.write_all_at(&[byte[0] ^ (1 << bit)], offset)?)
}

fn truncate(path: &Path, size: u64) -> Result<()> {
    Ok(fs::File::options().write(true).open(path)?.set_len(size)?)
}

/// Copies a file or a directory, with its modes, to a path that does not exist.
///
/// # Errors
/// If that fails.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    let status = Command::new("cp").arg("-a").args([from, to]).status()?;
    ensure!(status.success(), "{} cannot be copied", from.display());
    Ok(())
}

/// Every name under a directory, relative to it, in order.
fn names(root: &Path) -> Result<Vec<PathBuf>> {
    let (mut names, mut folders) = (Vec::new(), vec![root.to_path_buf()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            names.push(path.strip_prefix(root)?.to_path_buf());
            folders.extend(path.is_dir().then_some(path));
        }
    }
    names.sort();
    Ok(names)
}

/// Every name under a directory with its bytes, to show that nothing has changed.
///
/// # Errors
/// If it cannot be read.
pub fn content(root: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let read = |name: PathBuf| match root.join(&name) {
        path if path.is_dir() => Ok((name, Vec::new())),
        path => Ok((name, fs::read(path)?)),
    };
    names(root)?.into_iter().map(read).collect()
}

/// Records what a server syncs, so that everything else can be taken away after it was killed.
pub struct PowerCut {
    library: PathBuf,
    journal: PathBuf,
    hold: PathBuf,
}

impl PowerCut {
    /// Keeps its files in `folder`. Without a C compiler, calls [`skip`](crate::skip) and returns `None`.
    pub fn prepare(folder: &Path) -> Option<PowerCut> {
        Some(PowerCut {
            library: crate::shim("syncs", folder)?,
            journal: folder.join("syncs"),
            hold: folder.join("hold"),
        })
    }

    /// The environment of the server, from the first start of its directory on.
    pub fn environment(&self) -> [(&'static str, &Path); 3] {
        [
            ("LD_PRELOAD", &self.library),
            ("CAMBIUM_SYNCS", &self.journal),
            ("CAMBIUM_HOLD", &self.hold),
        ]
    }

    /// From now on no sync of a write-ahead log returns.
    ///
    /// # Errors
    /// If the folder is gone.
    pub fn hold_log(&self) -> Result<()> {
        Ok(fs::write(&self.hold, "")?)
    }

    /// Lets syncs return again.
    ///
    /// # Errors
    /// If the log is not held.
    pub fn release_log(&self) -> Result<()> {
        Ok(fs::remove_file(&self.hold)?)
    }

    /// Whether a sync is being held, and a write-ahead log has bytes that are not synced.
    ///
    /// # Errors
    /// If the log is not held.
    pub fn has_held_bytes(&self, data: &Path) -> Result<bool> {
        let is_waiting = fs::metadata(&self.hold)?.len() > 0;
        let (synced, data) = (self.synced()?, data.canonicalize()?);
        let mut wals = Target::Wal.files(&data)?.into_iter().map(|name| data.join(name));
        let is_ahead = |wal: PathBuf| wal.metadata().is_ok_and(|file| Some(&file.len()) > synced.get(&wal));
        Ok(is_waiting && wals.any(is_ahead))
    }

    /// The size of each file at its last sync.
    fn synced(&self) -> Result<BTreeMap<PathBuf, u64>> {
        let mut synced = BTreeMap::new();
        let journal = fs::read_to_string(&self.journal)?;
        // The last line may be on its way.
        for line in journal.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
            let (size, path) = line.split_once(' ').context("a line has a size and a path")?;
            // Two threads may sync one file.
            let known = synced.entry(PathBuf::from(path)).or_insert(0);
            *known = size.parse::<u64>()?.max(*known);
        }
        Ok(synced)
    }

    /// Harms the unsynced ends of the files in `data`, which is the directory `original` of the killed server or a copy of it.
    /// Each end is cut short. In a write-ahead log the rest may also be zeros or garbage. The watermark, which is overwritten in
    /// place, may be put back to that of `older`. Returns how many bytes were not synced.
    ///
    /// # Errors
    /// If the server has synced nothing.
    pub fn inject(&self, data: &Path, original: &Path, older: &Path, random: &mut impl Rng) -> Result<u64> {
        let synced = self.synced()?;
        let (original, mut unsynced) = (original.canonicalize()?, 0);
        ensure!(
            synced.keys().any(|path| path.starts_with(&original)),
            "no sync was recorded"
        );
        for target in [Target::Manifest, Target::Wal, Target::Table] {
            for name in target.files(data)? {
                let path = data.join(&name);
                let mut bytes = fs::read(&path)?;
                // An ingested table file was synced under another name.
                let unknown = if target == Target::Table { bytes.len() as u64 } else { 0 };
                let safe = *synced.get(&original.join(&name)).unwrap_or(&unknown) as usize;
                unsynced += (bytes.len() - safe) as u64;
                let intact = if random.random() {
                    safe
                } else {
                    random.random_range(safe..=bytes.len())
                };
                match random.random_range(0..3) {
                    0 if target == Target::Wal => bytes[intact..].fill(0),
                    1 if target == Target::Wal => random.fill(&mut bytes[intact..]),
                    _ => bytes.truncate(intact),
                }
                fs::write(&path, bytes)?;
            }
        }
        if random.random() {
            fs::copy(older.join("SYNCED"), data.join("SYNCED"))?;
        }
        Ok(unsynced)
    }
}
