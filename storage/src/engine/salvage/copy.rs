//! Copies the readable keys of a damaged RocksDB into a new engine.
//!
//! A family whose table files are all sound is read through the manifest. The table files of the others, or all of them if the
//! manifest is damaged, go through RocksDB's repair, which lists them anew and leaves out each file that has a bad block.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use rocksdb::{ReadOptions, ReadTier};

use super::Losses;
use super::preview::newest_manifest;
use crate::engine::files::{self, At, Kind};
use crate::engine::verify::check_manifest_content;
use crate::engine::watermark::Mark;
use crate::engine::{Batch, Db, Durability, Engine, EngineError, Family, LOCAL_FAMILY, LOG_FAMILY};
use crate::engine::{family, numbering, reader, record_types};

const BATCH_BYTES: usize = 1 << 20;

/// Copies the database in `db_path` into `target`. `work` is for temporary files.
pub(super) fn copy(db_path: &Path, mark: Option<&Mark>, work: &Path, target: &Engine) -> Result<Losses, EngineError> {
    let mut losses = Losses::default();
    if files::size(db_path)?.is_none() {
        losses.notes.push("all data is lost: the database is empty".into());
        return Ok(losses);
    }
    let source = Source::open(db_path, mark, work, &mut losses.notes)?;
    let mut generations = BTreeMap::new();
    let mut copier = Copier {
        source: &source,
        target,
        generations: &mut generations,
    };
    copier.family(LOCAL_FAMILY, &target.local)?;
    copier.family(LOG_FAMILY, &target.log)?;
    if !source.has_all_local_metadata(mark) {
        // Then the manifest knows better which shards there are. A shard's oldest family is current, and a later one staged.
        for (shard, generation) in source.families.iter().filter_map(|name| family::parse_name(name)) {
            let known = copier.generations.entry(shard).or_insert(generation);
            if !source.families.contains(&family::name(shard, *known)) {
                *known = generation.max(*known);
            }
        }
    }
    let mut dropped = source.unlisted.clone();
    for (shard, generation) in copier.generations.clone() {
        let (name, family) = (family::name(shard, generation), target.family(shard)?);
        // RocksDB's repair does not take ingested files. They hold a family's oldest data, so they go in first.
        for number in source
            .unlisted
            .iter()
            .filter(|number| source.owner(**number) == Some(&name))
        {
            let (file, link) = (Kind::Table.path(db_path, *number), Kind::Table.path(work, *number));
            if target.verify_files(std::slice::from_ref(&file)).is_ok() {
                files::link(&file, &link)?;
                target.ingest(&family, vec![link])?;
                dropped.remove(number);
            }
        }
        copier.family(&name, &family)?;
        if source.is_broken(&name) {
            losses.shards.insert(shard);
        }
    }
    losses.notes.extend(dropped.into_iter().map(|number| {
        let content = match source.owner(number).map(|name| (name, family::parse_name(name))) {
            Some((_, Some((shard, _)))) => format!(" of shard {shard}"),
            Some((name, None)) => format!(" of the column family {name}"),
            None => String::new(),
        };
        format!("dropped the table file {}{content}", Kind::Table.name(number))
    }));
    target.flush(&target.local)?;
    target.flush(&target.log)?;
    Ok(losses)
}

/// The readable parts of the damaged database.
struct Source {
    /// What the manifest lists, with every readable record of the write-ahead logs; `None` if the manifest is damaged.
    listed: Option<Db>,
    /// The Raft log up to the first missing batch, if the table files of both logged families are sound.
    prefix: Option<Db>,
    /// The sound table files of the broken families.
    repaired: Option<Db>,
    families: BTreeSet<String>,
    /// The families that `listed` cannot read to their end.
    broken: BTreeSet<String>,
    /// The family of each table file, as far as the manifest can be read.
    owners: BTreeMap<u64, String>,
    /// The table files of broken families that `repaired` lacks.
    unlisted: BTreeSet<u64>,
}

impl Source {
    fn open(db_path: &Path, mark: Option<&Mark>, work: &Path, notes: &mut Vec<String>) -> Result<Source, EngineError> {
        let mut source = Source {
            listed: None,
            prefix: None,
            repaired: None,
            families: BTreeSet::new(),
            broken: BTreeSet::new(),
            owners: BTreeMap::new(),
            unlisted: BTreeSet::new(),
        };
        let linked = work.join("listed");
        source.read_manifest(db_path, mark, &linked)?;
        let Some(listed) = &source.listed else {
            notes.push("the manifest is lost: the table files and logs were read without it".into());
            let tables = Kind::Table.list(db_path)?.into_iter().collect();
            source.repair(db_path, tables, &Kind::Wal.list(db_path)?, &work.join("repaired"))?;
            return Ok(source);
        };
        let unreadable = |name: &&String| reader::scan_all(listed, name).is_err();
        source.broken = source.families.iter().filter(unreadable).cloned().collect();
        if !source.is_broken(LOCAL_FAMILY) && !source.is_broken(LOG_FAMILY) {
            let prefix = reader::replay_prefix(&linked, db_path, &work.join("prefix"))?;
            match (&prefix, mark) {
                (Some(prefix), Some(mark)) => match prefix.numbers.short_of(mark.numbers) {
                    0 => {}
                    count => notes.push(format!("dropped the last {count} synced writes of the write-ahead log")),
                },
                _ => notes.push("dropped what follows a bad record of the write-ahead log, if there is one".into()),
            }
            source.prefix = prefix.map(|prefix| prefix.db);
        }
        let tables = source.owners.iter().filter(|(_, name)| source.broken.contains(*name));
        let tables = tables.map(|(number, _)| *number).collect();
        source.repair(db_path, tables, &[], &work.join("repaired"))?;
        Ok(source)
    }

    /// Opens the newest manifest through links in `linked`, where `CURRENT` can be written anew.
    fn read_manifest(&mut self, db_path: &Path, mark: Option<&Mark>, linked: &Path) -> Result<(), EngineError> {
        let Some(manifest) = newest_manifest(db_path, mark)? else {
            return Ok(());
        };
        link_all(db_path, linked, Kind::Manifest, &[manifest])?;
        link_all(db_path, linked, Kind::Table, &Kind::Table.list(db_path)?)?;
        link_all(db_path, linked, Kind::Wal, &Kind::Wal.list(db_path)?)?;
        files::replace(linked, "CURRENT", (Kind::Manifest.name(manifest) + "\n").as_bytes())?;
        let mut options = reader::options();
        // Opens in spite of table files that do not, and of bad records in the write-ahead logs.
        options.set_paranoid_checks(false);
        let families = Db::list_cf(&options, linked).unwrap_or_default();
        let Ok(db) = reader::open(&options, linked, &families) else {
            return Ok(());
        };
        self.owners = tables(&db)?;
        self.families = families.into_iter().collect();
        let is_whole = check_manifest_content(db_path, manifest, mark).is_ok() && self.families.contains(LOG_FAMILY);
        self.listed = is_whole.then_some(db);
        Ok(())
    }

    /// Lets RocksDB build a database of these files in `path`.
    fn repair(&mut self, db_path: &Path, wanted: BTreeSet<u64>, wals: &[u64], path: &Path) -> Result<(), EngineError> {
        let mut present = Kind::Table.list(db_path)?;
        present.retain(|number| wanted.contains(number));
        self.unlisted = wanted;
        if present.is_empty() && wals.is_empty() {
            return Ok(());
        }
        link_all(db_path, path, Kind::Table, &present)?;
        link_all(db_path, path, Kind::Wal, wals)?;
        let options = reader::options();
        Db::repair(&options, path)?;
        let families = Db::list_cf(&options, path)?;
        let db = reader::open(&options, path, &families)?;
        let kept = tables(&db)?;
        self.unlisted
            .retain(|number| !(present.contains(number) && kept.contains_key(number)));
        self.families.extend(families);
        self.repaired = Some(db);
        Ok(())
    }

    fn has_all_local_metadata(&self, mark: Option<&Mark>) -> bool {
        let synced = mark.map_or(0, |mark| mark.numbers.local);
        let found = self.listed.as_ref().and_then(|db| numbering::read(db).ok());
        !self.is_broken(LOCAL_FAMILY)
            && found.is_some_and(|found| found.family_count == 2 && !found.has_gap && found.complete.local >= synced)
    }

    fn is_broken(&self, family: &str) -> bool {
        self.listed.is_none() || self.broken.contains(family)
    }

    fn owner(&self, table: u64) -> Option<&String> {
        self.owners.get(&table)
    }
}

fn link_all(from: &Path, to: &Path, kind: Kind, numbers: &[u64]) -> Result<(), EngineError> {
    fs::create_dir_all(to).at(to)?;
    (numbers.iter()).try_for_each(|number| record_types::link(from, to, kind, *number))
}

/// The table files of a database, each with its family.
fn tables(db: &Db) -> Result<BTreeMap<u64, String>, EngineError> {
    let numbered = db.live_files()?.into_iter().filter_map(|table| {
        let number = Kind::Table.number(table.name.trim_start_matches('/'))?;
        Some((number, table.column_family_name))
    });
    Ok(numbered.collect())
}

struct Copier<'a> {
    source: &'a Source,
    target: &'a Engine,
    /// The current generation of each shard in the source, noted while local metadata is copied.
    generations: &'a mut BTreeMap<u64, u32>,
}

impl Copier<'_> {
    fn family(&mut self, name: &str, family: &Family) -> Result<(), EngineError> {
        let source = self.source;
        if source.is_broken(name) {
            self.keys(source.repaired.as_ref(), name, ReadTier::All, family)?;
            // What the write-ahead logs hold is newer than any table file.
            return self.keys(source.listed.as_ref(), name, ReadTier::Memtable, family);
        }
        // The Raft log ends at the first missing batch for all groups alike. Local metadata keeps every record it can.
        let prefix = source.prefix.as_ref().filter(|_| name == LOG_FAMILY);
        self.keys(prefix.or(source.listed.as_ref()), name, ReadTier::All, family)
    }

    fn keys(&mut self, db: Option<&Db>, name: &str, tier: ReadTier, family: &Family) -> Result<(), EngineError> {
        let Some((db, handle)) = db.and_then(|db| Some((db, db.cf_handle(name)?))) else {
            return Ok(());
        };
        let mut options = ReadOptions::default();
        options.set_read_tier(tier);
        if family.shard().is_none() {
            // The new engine numbers its own batches.
            options.set_iterate_upper_bound(numbering::PREFIX);
        }
        let mut entries = db.raw_iterator_cf_opt(&handle, options);
        entries.seek_to_first();
        let mut batch = Batch::new();
        while let Some((key, value)) = entries.item() {
            match family::parse_local_entry((key, value)).filter(|_| name == LOCAL_FAMILY) {
                Some((shard, generation)) => drop(self.generations.insert(shard, generation)),
                None => batch.put(family, key, value),
            }
            if batch.bytes() >= BATCH_BYTES {
                self.target.write(std::mem::take(&mut batch), Durability::Replayed)?;
            }
            entries.next();
        }
        entries.status()?;
        self.target.write(batch, Durability::Replayed)
    }
}
