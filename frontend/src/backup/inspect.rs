//! `cambium backup list` and `cambium backup verify`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, bail};
use indicatif::HumanBytes;

use super::archive::Archive;
use super::manifest::Number;
use super::time::Time;
use super::{files, progress};

/// Prints the backups and the times that they cover. Reads manifests and the sizes of files only.
pub(super) fn list(archive: &mut Archive) -> Result<()> {
    let mut out = std::io::stdout();
    let mut faults = BTreeSet::new();
    let row = |cells: [String; 6]| {
        let [number, kind, parent, size, earliest, snapshot] = cells;
        format!("{number:>6}  {kind:<11}  {parent:>6}  {size:>11}  {earliest:<27}  {snapshot}")
    };
    let heads = ["backup", "kind", "parent", "size", "covers from", "taken at"];
    writeln!(out, "{}", row(heads.map(String::from)))?;
    for number in archive.numbers.clone() {
        if let Err(error) = archive.chain(number) {
            writeln!(out, "{number:>6}  cannot be restored")?;
            faults.insert(format!("{error:#}"));
            continue;
        }
        let backup = archive.manifest(number)?;
        let parent = backup.parent.as_ref().map(|parent| parent.number.to_string());
        let cells = [
            number.to_string(),
            backup.kind().to_owned(),
            parent.unwrap_or_default(),
            HumanBytes(backup.size()).to_string(),
            backup.earliest.time.to_string(),
            backup.snapshot.time.to_string(),
        ];
        writeln!(out, "{}", row(cells))?;
    }
    writeln!(out, "Restorable: {}", coverage(archive).join("\n            "))?;
    for folder in archive.unfinished() {
        let folder = archive.store.show(&folder);
        writeln!(out, "Unfinished: {folder} can be deleted unless a backup is running")?;
    }
    fail_on(&faults)
}

/// The ranges of time that can be restored, oldest first.
pub(super) fn coverage(archive: &mut Archive) -> Vec<String> {
    let mut ranges: Vec<(Time, Time)> = Vec::new();
    for number in archive.numbers.clone() {
        let backup = archive.chain(number).ok().and_then(|mut chain| chain.pop());
        ranges.extend(backup.map(|backup| (backup.earliest.time, backup.snapshot.time)));
    }
    ranges.sort_unstable();
    ranges.dedup_by(|next, joined| {
        let touches = next.0 <= joined.1;
        if touches {
            joined.1 = joined.1.max(next.1);
        }
        touches
    });
    let text = |(from, to): (Time, Time)| match from == to {
        true => from.to_string(),
        false => format!("{from} to {to}"),
    };
    ranges.into_iter().map(text).collect()
}

/// Checks every file of every backup, and says which backups can be restored.
pub(super) fn verify(archive: &mut Archive) -> Result<()> {
    let numbers = archive.numbers.clone();
    let backups = numbers.iter().filter_map(|number| archive.manifest(*number).ok());
    let backups: Vec<_> = backups.collect();
    let bar = progress::bar("Verifying", backups.iter().map(|backup| backup.size()).sum());
    let mut damaged: BTreeMap<Number, Vec<String>> = BTreeMap::new();
    for backup in &backups {
        for entry in backup.catalog.iter().chain(&backup.data) {
            if let Err(error) = files::read_checked(&archive.store, &backup.folder, entry) {
                damaged.entry(backup.number).or_default().push(format!("{error:#}"));
            }
            bar.inc(entry.size);
        }
    }
    drop(bar);
    let mut faults: BTreeSet<String> = damaged.values().flatten().cloned().collect();
    for number in numbers {
        let is_intact = match archive.chain(number) {
            Ok(chain) => chain.iter().all(|backup| !damaged.contains_key(&backup.number)),
            Err(error) => {
                faults.insert(format!("{error:#}"));
                false
            }
        };
        let verdict = if is_intact { "is intact" } else { "cannot be restored" };
        writeln!(std::io::stdout(), "Backup {number} {verdict}")?;
    }
    fail_on(&faults)
}

fn fail_on(faults: &BTreeSet<String>) -> Result<()> {
    if !faults.is_empty() {
        bail!("{}", faults.iter().cloned().collect::<Vec<_>>().join("\n"));
    }
    Ok(())
}
