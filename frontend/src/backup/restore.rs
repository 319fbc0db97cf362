//! `cambium restore`: finds the backup and the timestamp for a moment, and builds a data directory from its chain.

use std::io::Write;

use anyhow::{Context, Result, anyhow, ensure};
use indicatif::ProgressBar;
use txn::backup::{self, MetaState, Restored, Section, State};

use super::archive::{Archive, Chain};
use super::manifest::{Manifest, Number};
use super::options::Restore;
use super::store::Store;
use super::target::Target;
use super::time::Time;
use super::{catalog, files, inspect, progress};

pub(super) fn run(archive: &mut Archive, options: &Restore) -> Result<()> {
    let number = match (options.at, options.number()) {
        (Some(time), _) => covering(archive, time)?,
        (None, Some(number)) => {
            ensure!(archive.numbers.contains(&number), "there is no backup {number}");
            number
        }
        (None, None) => archive.newest().context("there is no backup")?,
    };
    let chain = archive.chain(number)?;
    let newest = archive.manifest(number)?;
    let time = options.at.unwrap_or(newest.snapshot.time);

    let target = Target::claim(&options.data)?;
    let shard_count = options.shards.unwrap_or(newest.shard_count);
    let restored = build(&archive.store, &chain, time, (&target, shard_count))?;
    let data = options.data.display();
    target.finish().with_context(|| format!("cannot finish {data}"))?;
    writeln!(
        std::io::stdout(),
        "{data}: restored {time} from backup {number}; {} rows, {} index entries\n\
         Start it with `cambium start --data {data}`; further nodes join it with --join.",
        restored.rows,
        restored.entries
    )?;
    Ok(())
}

/// The backup that covers a time. Where two meet, that is the earlier one, which needs fewer files.
fn covering(archive: &mut Archive, time: Time) -> Result<Number> {
    let mut fault = None;
    for number in archive.numbers.clone() {
        match archive.manifest(number) {
            Ok(backup) if backup.covers(time) => return Ok(number),
            Ok(_) => archive.keep_only(&Chain::new()),
            Err(error) => fault = Some(error),
        }
    }
    let coverage = inspect::coverage(archive).join(", ");
    Err(match fault {
        Some(fault) => fault.context(format!("no readable backup covers {time}")),
        None => anyhow!("no backup covers {time}; restorable: {coverage}"),
    })
}

fn build(store: &Store, chain: &Chain, time: Time, (target, shard_count): (&Target, u32)) -> Result<Restored> {
    let (newest, ancestors) = chain.split_last().expect("a chain is never empty");
    let bar = progress::bar("Restoring", chain.iter().map(|backup| backup.size()).sum());
    // Most are not needed, but then a restore and `cambium backup verify` agree on what is intact.
    for backup in ancestors {
        for entry in &backup.catalog {
            files::read_checked(store, &backup.folder, entry)?;
            bar.inc(entry.size);
        }
    }
    let at = timestamp(store, newest, time)?;
    let mut meta = MetaState::read(files::read(store, newest, Section::Catalog, &bar), at)?;
    let decoded = catalog::decode(&mut meta)?;
    if let Some(parent) = ancestors.last().filter(|_| at < newest.snapshot.timestamp) {
        let unseen = ProgressBar::hidden();
        let section = files::read(store, parent, Section::Catalog, &unseen);
        catalog::fill_in(
            &mut meta,
            MetaState::read(section, parent.snapshot.timestamp)?,
            &decoded,
        );
    }
    let layout = backup::Layout {
        row_format: newest.row_format,
        ..catalog::layout(&decoded, shard_count)
    };
    let state = State::open(files::read_data(store, chain, &bar), at)?;
    Ok(backup::restore(&target.work(), meta, &layout, state)?)
}

/// The timestamp of a time that a backup covers.
fn timestamp(store: &Store, backup: &Manifest, time: Time) -> Result<u64> {
    if time == backup.snapshot.time {
        return Ok(backup.snapshot.timestamp);
    }
    let unseen = ProgressBar::hidden();
    let timestamp = backup::timestamp_at(files::read(store, backup, Section::Catalog, &unseen), time.0)?;
    Ok(timestamp.clamp(backup.earliest.timestamp, backup.snapshot.timestamp))
}
