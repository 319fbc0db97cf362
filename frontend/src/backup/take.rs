//! Takes backups: chooses what one builds on, stores its sections, and publishes its manifest.

use std::cell::Cell;
use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use indicatif::{HumanBytes, ProgressBar};
use txn::backup::{Blocks, Description, Differences, Older, ROW_FORMAT, Section, State, time_us};

use super::archive::{Archive, Chain, UNFINISHED};
use super::files::{self, CHAIN_MAX};
use super::manifest::{FORMAT, FileEntry, Manifest, Moment, Number, Parent};
use super::progress;
use super::remote::Remote;
use super::routes::ScanRequest;
use super::store::Store;
use super::time::Time;
use crate::tools::http_client::Asked;

const CATALOG: &str = "catalog";
const DATA: &str = "data";

/// What is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Full,
    Incremental,
}

/// Takes one backup, and then an incremental one at each interval if there is one. Only a failure of the first is returned.
pub(super) fn run(mut archive: Archive, node: Asked, kind: Kind, every: Option<Duration>) -> Result<()> {
    let node = Arc::new(node);
    let mut began = Instant::now();
    // The last snapshot keeps the versions after it until the next backup has them.
    let mut held = take(&mut archive, &node, kind)?;
    while let Some(every) = every {
        std::thread::sleep(every.saturating_sub(began.elapsed()));
        began = Instant::now();
        match (archive.refresh()).and_then(|()| take(&mut archive, &node, Kind::Incremental)) {
            Ok(next) => drop(std::mem::replace(&mut held, next)),
            Err(error) => eprintln!("cambium: this backup failed, and the next one is still tried: {error:#}"),
        }
    }
    Ok(())
}

fn take(archive: &mut Archive, node: &Arc<Asked>, kind: Kind) -> Result<Remote> {
    let newest = archive.newest();
    let number = newest.map_or(Some(1), |newest| newest.0.checked_add(1));
    let number = Number(number.context("the location has run out of backup numbers")?);
    let mut chain = match (newest, kind) {
        (Some(newest), Kind::Incremental) => (archive.chain(newest))
            .context("the newest backup cannot be built on, so take a full one without --incremental")?,
        (None, _) | (_, Kind::Full) => Chain::new(),
    };
    // A full backup does not depend on the previous one, which may be damaged.
    let previous = newest.and_then(|newest| archive.manifest(newest).ok());
    if chain.len() >= CHAIN_MAX {
        chain.clear();
    }
    archive.keep_only(&chain);

    let remote = Remote::open(node)?;
    let since = since(&remote.description, previous.as_deref(), &chain)?;
    let attempt = Attempt {
        store: &archive.store,
        remote: &remote,
        folder: number.new_folder(),
        chain,
        since,
        safe_point: Cell::new(0),
    };
    let manifest = attempt.run(number)?;
    report(&manifest, previous.as_deref())?;
    Ok(remote)
}

/// Where the history in a backup begins: at the previous backup, so that their coverage has no gap.
fn since(snapshot: &Description, previous: Option<&Manifest>, chain: &Chain) -> Result<Moment> {
    ensure!(
        snapshot.row_format <= ROW_FORMAT,
        "the node runs a newer version of Cambium; take the backup with that version"
    );
    let Some(previous) = previous else {
        return Ok(moment_of(snapshot));
    };
    ensure!(
        previous.cluster == snapshot.cluster,
        "the location has backups of another cluster; a restored or recovered cluster needs a location of its own"
    );
    if previous.snapshot.timestamp < snapshot.timestamp {
        return Ok(previous.snapshot);
    }
    ensure!(
        chain.is_empty(),
        "the cluster is older than backup {}, so take a full one without --incremental",
        previous.number
    );
    Ok(moment_of(snapshot))
}

fn moment_of(snapshot: &Description) -> Moment {
    Moment {
        timestamp: snapshot.timestamp,
        time: Time(snapshot.time_us),
    }
}

fn report(manifest: &Manifest, previous: Option<&Manifest>) -> Result<()> {
    let (number, earliest, snapshot) = (manifest.number, manifest.earliest, manifest.snapshot);
    let size = HumanBytes(manifest.size());
    let mut out = std::io::stdout();
    write!(out, "Backup {number} ({}, {size}) restores ", manifest.kind())?;
    match earliest == snapshot {
        true => writeln!(out, "{}", snapshot.time)?,
        false => writeln!(out, "any moment from {} to {}", earliest.time, snapshot.time)?,
    }
    if let Some(previous) = previous.filter(|previous| previous.snapshot.timestamp < earliest.timestamp) {
        writeln!(
            out,
            "The time between {} and {} is not covered: its row versions are gone. See --every and --retention-seconds.",
            previous.snapshot.time, earliest.time
        )?;
    }
    Ok(())
}

/// One backup that is being written.
struct Attempt<'a> {
    store: &'a Store,
    remote: &'a Remote,
    folder: String,
    /// Empty for a full backup.
    chain: Chain,
    since: Moment,
    /// The highest that a shard has reported.
    safe_point: Cell<u64>,
}

impl Attempt<'_> {
    fn run(&self, number: Number) -> Result<Manifest> {
        let manifest = self.write_files(number).inspect_err(|_| self.clean_up())?;
        self.publish(&manifest)?;
        if let Err(error) = self.store.remove(&self.folder, UNFINISHED) {
            eprintln!("cambium: the backup is complete, but its marker stays: {error:#}");
        }
        Ok(manifest)
    }

    fn write_files(&self, number: Number) -> Result<Manifest> {
        (self.store).write(&format!("{}/{UNFINISHED}", self.folder), Bytes::new())?;
        let catalog = self.scan(Section::Catalog, Older::Versions, ProgressBar::hidden())?;
        let catalog = files::write(self.store, (&self.folder, CATALOG), catalog, files::block_size(0))?;
        let data = self.write_data()?;
        let description = &self.remote.description;
        let snapshot = moment_of(description);
        let earliest = match self.safe_point.get() {
            timestamp if timestamp > self.since.timestamp => Moment {
                timestamp,
                time: Time(time_us(timestamp)).min(snapshot.time),
            },
            _ => self.since,
        };
        let parent = self.chain.last().map(|parent| Parent {
            number: parent.number,
            folder: parent.folder.clone(),
        });
        Ok(Manifest {
            format: FORMAT,
            row_format: description.row_format,
            number,
            cluster: description.cluster.clone(),
            shard_count: description.shard_count,
            folder: self.folder.clone(),
            parent,
            earliest,
            snapshot,
            catalog,
            data,
        })
    }

    fn write_data(&self) -> Result<Vec<FileEntry>> {
        let size = files::block_size(self.chain.len());
        let scan = |older| self.scan(Section::Data, older, progress::bar("Backing up", 1));
        if self.chain.is_empty() {
            return files::write(self.store, (&self.folder, DATA), scan(Older::Versions)?, size);
        }
        if !self.has_gap() {
            match files::write(self.store, (&self.folder, DATA), scan(Older::Nothing)?, size) {
                Err(_) if self.has_gap() => self.remove_files(|name| name.starts_with(DATA))?,
                written => return written,
            }
        }
        // B3 of `txn::backup`: some deletions have left no version.
        let unseen = ProgressBar::hidden();
        let parent = State::open(files::read_data(self.store, &self.chain, &unseen), self.since.timestamp)?;
        let differences = Differences::new(scan(Older::Keys)?, parent)?;
        files::write(self.store, (&self.folder, DATA), Box::new(differences), size)
    }

    /// Whether versions newer than `since` may have been collected.
    fn has_gap(&self) -> bool {
        self.safe_point.get() > self.since.timestamp
    }

    fn scan(&self, section: Section, older: Older, bar: ProgressBar) -> Result<Blocks<'_>> {
        let since = self.since.timestamp;
        let mut batches = self.remote.scan(&ScanRequest { section, since, older })?;
        let mut bytes = 0;
        let mut next = move || -> Result<Option<Bytes>> {
            let Some(batch) = batches.next_batch()? else {
                return Ok(None);
            };
            self.safe_point.set(self.safe_point.get().max(batch.safe_point));
            if older == Older::Nothing && self.has_gap() {
                bail!("the changes since the last backup are incomplete");
            }
            bytes += batch.records.len() as u64;
            bar.set_length(batch.total_count.max(batch.read_count));
            bar.set_position(batch.read_count);
            bar.set_message(format!("({} read)", HumanBytes(bytes)));
            Ok(Some(batch.records))
        };
        Ok(Box::new(std::iter::from_fn(move || {
            next().map_err(|error| files::stream_error(&error)).transpose()
        })))
    }

    /// A1. A write that reports a failure may have happened, so the files go only if the manifest is known not to be there.
    fn publish(&self, manifest: &Manifest) -> Result<()> {
        let (name, bytes) = (manifest.number.manifest_name(), Bytes::from(manifest.encode()?));
        let Err(error) = self.store.publish(&name, bytes.clone(), &self.folder) else {
            return Ok(());
        };
        match self.store.read(&name, bytes.len() as u64) {
            Ok(Some(found)) if found == bytes => Ok(()),
            Ok(Some(_)) => {
                self.clean_up();
                bail!("another backup into this location has finished first; run this one again")
            }
            Ok(None) => {
                self.clean_up();
                Err(error)
            }
            Err(_) => Err(error),
        }
    }

    /// Removes what it can. The marker goes last (A3).
    fn clean_up(&self) {
        let removed = self.remove_files(|name| name != UNFINISHED);
        let _ = removed.and_then(|()| self.store.remove(&self.folder, UNFINISHED));
    }

    fn remove_files(&self, is_meant: impl Fn(&str) -> bool) -> Result<()> {
        let names = self.store.list(&self.folder)?;
        let mut meant = names.iter().filter(|name| is_meant(name));
        meant.try_for_each(|name| self.store.remove(&self.folder, name))
    }
}
