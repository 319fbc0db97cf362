//! Damage is refused without a change, a crash is not, and a salvage keeps what can be read (E4).

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::files::Kind;
use super::tests::{get, put, small};
use super::{Batch, Damage, Durability, Engine, EngineError, Salvage, ScrubOptions, numbering};

fn open() -> (TempDir, Arc<Engine>) {
    let directory = tempfile::tempdir().unwrap();
    let engine = Engine::open(directory.path(), small()).unwrap();
    (directory, engine)
}

fn log(engine: &Engine, numbers: std::ops::Range<u8>) {
    for number in numbers {
        let mut batch = Batch::new();
        batch.put(engine.log(), &[number], &[number; 100]);
        engine.write(batch, Durability::Logged).unwrap();
    }
}

fn logged(engine: &Engine) -> Vec<u8> {
    let view = engine.log().newest();
    (0..100).filter(|key| view.get(&[*key]).unwrap().is_some()).collect()
}

/// Fills and flushes a shard, which also begins a new write-ahead log. Returns the table file.
fn fill(engine: &Engine, shard: u64) -> PathBuf {
    for number in 0..300 {
        put(engine, shard, &format!("key{number:03}"), &"v".repeat(100));
    }
    engine.flush(&engine.family(shard).unwrap()).unwrap();
    newest(engine.path(), Kind::Table)
}

fn all(path: &Path, kind: Kind) -> Vec<PathBuf> {
    let db_path = path.join("db");
    let numbers = kind.list(&db_path).unwrap();
    numbers.into_iter().map(|number| kind.path(&db_path, number)).collect()
}

fn newest(path: &Path, kind: Kind) -> PathBuf {
    all(path, kind).pop().unwrap()
}

fn copy(path: &Path) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    crash_image::copy(path, copy.path());
    copy
}

/// The files of an engine as its death would leave them. Closing it would flush what the write-ahead logs hold.
fn crash(engine: &Engine) -> TempDir {
    engine.watermark.sync().unwrap();
    copy(engine.path())
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[at] ^= 0x10;
    fs::write(path, bytes).unwrap();
}

fn size(path: &Path) -> usize {
    fs::metadata(path).unwrap().len() as usize
}

fn cut(path: &Path, size: usize) {
    fs::write(path, &fs::read(path).unwrap()[..size]).unwrap();
}

fn content(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(path).unwrap() {
        let path = entry.unwrap().path();
        files.insert(path.clone(), fs::read(&path).unwrap_or_default());
        if path.is_dir() {
            files.extend(content(&path));
        }
    }
    files
}

#[track_caller]
fn assert_refused(path: &Path, damaged: &Path) {
    let before = content(path);
    match Engine::open(path, small()).err() {
        Some(EngineError::Damaged { file, reason }) => assert_eq!(file, damaged, "{reason}"),
        other => panic!("{}: {other:?}", damaged.display()),
    }
    assert!(content(path) == before, "{}: the directory changed", damaged.display());
}

fn salvage(path: &Path) -> (Arc<Engine>, super::Losses) {
    let before = content(&path.join("db")).into_values().collect::<Vec<_>>();
    let salvage = Salvage::begin(path, small()).unwrap();
    let losses = salvage.losses().clone();
    let aside = salvage.finish().unwrap();
    assert!(
        content(&aside.join("db")).into_values().eq(before),
        "the old files are kept"
    );
    (Engine::open(path, small()).unwrap(), losses)
}

/// Thirty synced batches in three write-ahead logs, and two flushed shards.
fn prepared() -> TempDir {
    let (_directory, engine) = open();
    engine.local_put(b"node", b"1").unwrap();
    for shard in 1..=2 {
        log(&engine, shard * 10 - 10..shard * 10);
        fill(&engine, shard.into());
    }
    log(&engine, 20..30);
    engine.sync_log().unwrap();
    crash(&engine)
}

#[test]
fn every_file_is_refused_when_it_is_flipped_cut_or_removed() {
    let directory = prepared();
    let mut files = ["VERSION", "SYNCED", "db/CURRENT", "db/IDENTITY"]
        .map(|name| directory.path().join(name))
        .to_vec();
    files.extend(
        [Kind::Manifest, Kind::Table, Kind::Wal]
            .iter()
            .flat_map(|kind| all(directory.path(), *kind)),
    );
    let faults: [fn(&Path); 4] = [
        |file| flip(file, 5),
        |file| cut(file, size(file) / 2),
        |file| cut(file, 0),
        |file| fs::remove_file(file).unwrap(),
    ];
    for file in files {
        let sound = fs::read(&file).unwrap();
        for fault in faults {
            fault(&file);
            assert_refused(directory.path(), &file);
            fs::write(&file, &sound).unwrap();
        }
    }
    assert_eq!(logged(&Engine::open(directory.path(), small()).unwrap()).len(), 30);
}

#[test]
fn a_flipped_bit_anywhere_in_a_table_file_is_refused_or_harmless() {
    let (directory, engine) = open();
    put(&engine, 1, "key", "value");
    engine.flush_all().unwrap();
    let table = newest(directory.path(), Kind::Table);
    drop(engine);
    for at in (0..size(&table)).rev().step_by(13) {
        flip(&table, at);
        match Engine::verify(directory.path(), u64::MAX) {
            Err(EngineError::Damaged { file, reason }) => assert_eq!(file, table, "byte {at}: {reason}"),
            Err(error) => panic!("byte {at}: {error}"),
            Ok(()) => {
                let copy = copy(directory.path());
                let engine = Engine::open(copy.path(), small()).unwrap();
                assert_eq!(get(&engine, 1, "key").as_deref(), Some("value"), "byte {at}");
            }
        }
        flip(&table, at);
    }
}

#[test]
fn a_database_that_is_missing_older_or_foreign_is_refused() {
    let directory = prepared();
    let (older, db_path) = (copy(directory.path()), directory.path().join("db"));
    drop(Engine::open(directory.path(), small()).unwrap());
    fs::remove_dir_all(&db_path).unwrap();
    fs::remove_file(directory.path().join("LOCK")).unwrap();
    assert_refused(directory.path(), &db_path);
    fs::rename(older.path().join("db"), &db_path).unwrap();
    assert_refused(directory.path(), &db_path.join("CURRENT"));

    let (young, engine) = open();
    drop(engine);
    fs::remove_dir_all(young.path().join("db")).unwrap();
    fs::rename(&db_path, young.path().join("db")).unwrap();
    assert!(matches!(
        Engine::open(young.path(), small()),
        Err(EngineError::Damaged { .. })
    ));
}

#[test]
fn a_log_that_ends_between_two_records_is_refused() {
    let (directory, engine) = open();
    log(&engine, 0..5);
    let wal = newest(directory.path(), Kind::Wal);
    let earlier = size(&wal);
    log(&engine, 5..6);
    engine.sync_log().unwrap();
    let directory = crash(&engine);
    let wal = newest(directory.path(), Kind::Wal);
    cut(&wal, earlier);
    assert_refused(directory.path(), &wal);
}

#[test]
fn unsynced_batches_may_be_torn_in_any_way() {
    let (directory, engine) = open();
    log(&engine, 0..5);
    engine.sync_log().unwrap();
    let synced = size(&newest(directory.path(), Kind::Wal));
    log(&engine, 5..10);
    let directory = crash(&engine);
    for at in [0, 3, 20, 200, 400] {
        for fault in [cut, flip] {
            let copy = copy(directory.path());
            fault(&newest(copy.path(), Kind::Wal), synced + at);
            let found = logged(&Engine::open(copy.path(), small()).unwrap());
            assert!(
                found.len() >= 5 && found.iter().copied().eq(0..found.len() as u8),
                "{found:?}"
            );
        }
    }
}

/// Sets the type of the record that begins at `at`.
fn retype(path: &Path, at: usize, record_type: u8) {
    let mut bytes = fs::read(path).unwrap();
    assert_eq!(bytes[at + 6], 1, "a whole record begins here");
    bytes[at + 6] = record_type;
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_record_that_claims_to_be_of_a_recycled_log_is_a_bad_record() {
    let (directory, engine) = open();
    let end = || size(&newest(directory.path(), Kind::Wal));
    log(&engine, 0..3);
    let synced = end();
    log(&engine, 3..5);
    engine.sync_log().unwrap();
    log(&engine, 5..7);
    let unsynced = end();
    log(&engine, 7..10);
    let directory = crash(&engine);
    for record_type in [5, 6, 7, 8, 11, 131] {
        let torn = copy(directory.path());
        retype(&newest(torn.path(), Kind::Wal), unsynced, record_type);
        for _ in 0..2 {
            assert_eq!(
                logged(&Engine::open(torn.path(), small()).unwrap()),
                [0, 1, 2, 3, 4, 5, 6]
            );
        }
    }

    let damaged = copy(directory.path());
    let wal = newest(damaged.path(), Kind::Wal);
    retype(&wal, synced, 5);
    assert_refused(damaged.path(), &wal);
    let preview = Salvage::verify_data(damaged.path(), u64::MAX);
    assert!(matches!(preview, Err(EngineError::Damaged { file, .. }) if file == wal));
    assert_eq!(logged(&salvage(damaged.path()).0), [0, 1, 2]);

    let manifest = newest(directory.path(), Kind::Manifest);
    let bytes = fs::read(&manifest).unwrap();
    retype(&manifest, 7 + usize::from(u16::from_le_bytes([bytes[4], bytes[5]])), 5);
    assert_refused(directory.path(), &manifest);
    let (_, losses) = salvage(directory.path());
    assert!(
        losses.notes[0].starts_with("the manifest is lost"),
        "{:?}",
        losses.notes
    );
}

#[test]
fn unsynced_batches_behind_a_gap_are_not_replayed() {
    let (directory, engine) = open();
    engine.family(1).unwrap();
    log(&engine, 0..5);
    engine.sync_log().unwrap();
    let wal = newest(directory.path(), Kind::Wal);
    let (synced, mark) = (size(&wal), fs::read(directory.path().join("SYNCED")).unwrap());
    log(&engine, 5..10);
    fill(&engine, 1);
    log(&engine, 10..15);
    let directory = crash(&engine);
    let wal = directory.path().join("db").join(wal.file_name().unwrap());
    fs::write(directory.path().join("SYNCED"), mark).unwrap();
    cut(&wal, synced);
    for _ in 0..2 {
        assert_eq!(
            logged(&Engine::open(directory.path(), small()).unwrap()),
            [0, 1, 2, 3, 4]
        );
    }
}

#[test]
fn an_interrupted_first_start_is_finished() {
    for lacking in ["db/CURRENT", "SYNCED", "LOCK"] {
        let (directory, engine) = open();
        drop(engine);
        fs::rename(directory.path().join("VERSION"), directory.path().join("CREATING")).unwrap();
        fs::remove_file(directory.path().join(lacking)).unwrap();
        assert!(!Engine::is_initialised(directory.path()));
        drop(Engine::open(directory.path(), small()).unwrap());
        Engine::verify(directory.path(), u64::MAX).unwrap();
    }
}

#[test]
fn a_directory_without_a_watermark_opens_unless_a_record_is_corrupt() {
    let (_directory, engine) = open();
    let mut batch = Batch::new();
    for family in [&engine.log, &engine.local] {
        batch.delete(family, &numbering::key(0));
    }
    engine.write_batch(batch, Durability::Logged).unwrap();
    for key in 0..10 {
        engine.db.put_cf(engine.log.handle(), [key], [key; 100]).unwrap();
    }
    let directory = crash(&engine);
    fs::remove_file(directory.path().join("SYNCED")).unwrap();
    fs::write(directory.path().join("VERSION"), "cambium 5\n").unwrap();
    let wal = newest(directory.path(), Kind::Wal);
    flip(&wal, 500);
    assert_refused(directory.path(), &wal);
    flip(&wal, 500);
    cut(&wal, size(&wal) - 1);
    assert_eq!(logged(&Engine::open(directory.path(), small()).unwrap()).len(), 9);
    fs::remove_file(directory.path().join("SYNCED")).unwrap();
    assert_refused(directory.path(), &directory.path().join("SYNCED"));
}

#[test]
fn a_directory_is_closed_to_other_users() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("data");
    for _ in 0..2 {
        drop(Engine::open(&path, small()).unwrap());
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o700);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

fn await_damage(engine: &Engine) -> Damage {
    let started = Instant::now();
    loop {
        if let Some(damage) = engine.damage().borrow().clone() {
            return damage;
        }
        assert!(started.elapsed() < Duration::from_secs(180), "no damage is reported");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn scrub_options(interval: Option<Duration>) -> ScrubOptions {
    ScrubOptions {
        interval,
        bytes_per_second: 1 << 30,
    }
}

#[test]
fn the_scrub_finds_damage_that_the_cache_hides() {
    let (_directory, engine) = open();
    let table = fill(&engine, 7);
    assert!(get(&engine, 7, "key150").is_some());
    flip(&table, size(&table) / 2);
    let _scrub = engine.scrub(scrub_options(Some(Duration::from_millis(1)))).unwrap();
    let damage = await_damage(&engine);
    assert_eq!((damage.shard(), damage.file), (Some(7), table));
}

#[test]
fn the_scrub_reads_at_once_what_opening_has_left_out() {
    let (directory, engine) = open();
    fill(&engine, 1);
    let table = fill(&engine, 2);
    drop(engine);
    flip(&table, size(&table) / 2);
    let mut options = small();
    options.verify_bytes_max = 0;
    let engine = Engine::open(directory.path(), options).unwrap();
    let _scrub = engine.scrub(scrub_options(Some(Duration::MAX))).unwrap();
    assert_eq!(await_damage(&engine).file, table);
}

#[test]
fn a_read_reports_damage_until_the_family_is_replaced() {
    let (_directory, engine) = open();
    let table = fill(&engine, 7);
    flip(&table, 100);
    let old = engine.family(7).unwrap().newest();
    assert!(matches!(old.get(b"key000").err(), Some(EngineError::Corrupted(_))));
    let damage = engine.damage().borrow().clone().unwrap();
    assert_eq!((damage.shard(), damage.file), (Some(7), table));
    engine.switch_family(&engine.stage_family(7).unwrap()).unwrap();
    assert!(old.get(b"key000").is_err());
    assert_eq!(*engine.damage().borrow(), None);
}

#[test]
fn a_compaction_reports_damage() {
    let (_directory, engine) = open();
    let table = fill(&engine, 7);
    flip(&table, size(&table) / 2);
    // The fourth file of level 0 starts a compaction.
    for _ in 0..2 {
        fill(&engine, 7);
    }
    put(&engine, 7, "key150", "last");
    // The compaction may fail before this returns.
    let flushed = engine.flush(&engine.family(7).unwrap());
    assert!(
        matches!(flushed, Ok(()) | Err(EngineError::Corrupted(_))),
        "{flushed:?}"
    );
    let _scrub = engine.scrub(scrub_options(None)).unwrap();
    let damage = await_damage(&engine);
    assert_eq!((damage.shard(), damage.file), (Some(7), table));
}

#[test]
fn a_damaged_file_of_another_node_is_rejected() {
    let (_directory, engine) = open();
    fill(&engine, 1);
    let view = engine.family(1).unwrap().newest();
    let files = engine.export(&view, &engine.tmp().join("in"), 20_000).unwrap();
    engine.verify_files(&files).unwrap();
    for at in [size(&files[0]) / 3, size(&files[0]) - 1] {
        flip(&files[0], at);
        assert!(matches!(engine.verify_files(&files), Err(EngineError::Corrupted(_))));
        flip(&files[0], at);
    }
    assert_eq!(*engine.damage().borrow(), None);
}

#[test]
fn a_salvage_keeps_the_log_up_to_its_damage_and_all_shards() {
    let faults: [fn(&Path); 2] = [|wal| flip(wal, 5), |wal| fs::remove_file(wal).unwrap()];
    for fault in faults {
        let directory = prepared();
        fault(&all(directory.path(), Kind::Wal)[1]);
        let (engine, losses) = salvage(directory.path());
        assert_eq!(logged(&engine), Vec::from_iter(0..10));
        assert_eq!(
            losses.notes,
            ["dropped the last 21 synced writes of the write-ahead log"]
        );
        assert!(get(&engine, 1, "key299").is_some() && losses.shards.is_empty());
    }
}

#[test]
fn a_salvage_loses_nothing_with_the_small_files_or_the_manifest() {
    let original = prepared();
    let manifest = newest(original.path(), Kind::Manifest);
    let manifest = manifest.strip_prefix(original.path()).unwrap().to_str().unwrap();
    for name in ["VERSION", "SYNCED", "db/CURRENT", "db/IDENTITY", manifest] {
        let directory = copy(original.path());
        flip(&directory.path().join(name), 5);
        let (engine, _) = salvage(directory.path());
        assert_eq!(logged(&engine).len(), 30, "{name}");
        assert_eq!(engine.local_get(b"node").unwrap().as_deref(), Some(&b"1"[..]));
        assert!((1..=2).all(|shard| get(&engine, shard, "key299").is_some()), "{name}");
    }
}

#[test]
fn a_salvage_drops_a_damaged_table_file_and_no_other() {
    let (directory, engine) = open();
    put(&engine, 1, "ingested", "kept");
    let files = engine.export(&engine.family(1).unwrap().newest(), &engine.tmp().join("in"), 1000);
    let staged = engine.stage_family(1).unwrap();
    engine.ingest(&staged, files.unwrap()).unwrap();
    engine.switch_family(&staged).unwrap();
    let table = fill(&engine, 1);
    put(&engine, 1, "later", "kept");
    engine.flush_all().unwrap();
    drop((staged, engine));
    flip(&table, size(&table) / 2);
    let (engine, losses) = salvage(directory.path());
    let name = table.file_name().unwrap().display();
    assert_eq!(losses.notes, [format!("dropped the table file {name} of shard 1")]);
    assert_eq!(Vec::from_iter(losses.shards), [1]);
    let found = ["ingested", "key000", "later"].map(|key| get(&engine, 1, key).is_some());
    assert_eq!(found, [true, false, true]);
}

#[test]
fn an_interrupted_salvage_is_undone_or_finished() {
    let directory = prepared();
    let path = directory.path();
    fs::remove_file(path.join("db/CURRENT")).unwrap();
    let before = content(path);
    let salvage = Salvage::begin(path, small()).unwrap();
    salvage.engine().flush_all().unwrap();
    let built = copy(salvage.engine().path());
    drop(salvage);
    assert!(content(path) == before);

    fs::rename(built.path(), path.join("salvage.done")).unwrap();
    fs::create_dir(path.join("salvage.done/old")).unwrap();
    fs::rename(path.join("db"), path.join("salvage.done/old/db")).unwrap();
    assert_eq!(logged(&Engine::open(path, small()).unwrap()).len(), 30);
    assert!(path.join("damaged-1/db/IDENTITY").exists() && !path.join("salvage.done").exists());
}
