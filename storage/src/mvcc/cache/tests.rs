//! Reads through the cache, against the same reads without it.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;

use super::{ReadCache, Stretch, Written};
use crate::engine::{Batch, Durability, Family};
use crate::mvcc::{self, Direction, Snapshot, Wanted};
use crate::version::Version;
use crate::{Datum, Engine, EngineOptions, PathOp, Row};

const TABLE: u32 = 7;
const KEY_COUNT: u16 = 300;

struct Store {
    cache: ReadCache,
    family: Family,
    engine: Arc<Engine>,
    now: u64,
    _directory: tempfile::TempDir,
}

fn key(number: u16) -> Vec<u8> {
    mvcc::row_key(TABLE, &number.to_be_bytes())
}

fn snapshot(at: u64) -> Snapshot<'static> {
    Snapshot {
        at,
        hidden_below: 0,
        columns: None,
    }
}

impl Store {
    fn new() -> Store {
        let directory = tempfile::tempdir().unwrap();
        let options = EngineOptions {
            block_cache_bytes: 1 << 20,
            write_buffers_bytes: 4 << 20,
            ..Default::default()
        };
        let engine = Engine::open(directory.path(), options).unwrap();
        let family = engine.family(1).unwrap();
        Store {
            cache: ReadCache::default(),
            family,
            engine,
            now: 1,
            _directory: directory,
        }
    }

    /// Commits one version for each key.
    fn commit(&mut self, numbers: impl IntoIterator<Item = u16>, version: &[u8]) {
        self.now += 1;
        let (mut batch, mut written) = (Batch::new(), Vec::new());
        for key in numbers.into_iter().map(key) {
            batch.put(&self.family, &mvcc::version_key(&key, self.now), version);
            written.push(Written {
                key: key.into(),
                timestamp: self.now,
                version: Bytes::copy_from_slice(version),
            });
        }
        self.engine.write(batch, Durability::Replayed).unwrap();
        self.cache.note_written(written);
    }

    fn put(&mut self, numbers: impl IntoIterator<Item = u16>) {
        self.commit(numbers, &Version::encode_full(&[Datum::Int8(self.now as i64)]));
    }

    fn delete(&mut self, numbers: impl IntoIterator<Item = u16>) {
        self.commit(numbers, &Version::encode_tombstone());
    }

    fn stored_row(&self, number: u16, at: u64) -> Option<Row> {
        mvcc::row_at(&self.family.newest(), &key(number), at, 0, Wanted::default())
            .unwrap()
            .row
    }

    fn cached_row(&self, number: u16, at: u64) -> Option<Row> {
        let view = || self.family.newest();
        self.cache
            .row_at(&view, &key(number), (at, 0), Wanted::default())
            .unwrap()
            .row
    }

    /// Scans through the cache, in chunks.
    fn cached_scan(&self, (from, to): (u16, u16), direction: Direction, at: u64, chunk: usize) -> Vec<(Bytes, Row)> {
        let (view, mut rows) = (|| self.family.newest(), Vec::new());
        let (mut from, mut to) = (Bytes::from(key(from)), Bytes::from(key(to)));
        loop {
            let found = self
                .cache
                .scan_rows(&view, (&from, &to), direction, snapshot(at), chunk)
                .unwrap();
            rows.extend(found.items);
            match (found.next, direction) {
                (None, _) => return rows,
                (Some(next), Direction::Forward) => from = next,
                (Some(next), Direction::Reverse) => to = next,
            }
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Put(u16, u16),
    Delete(u16, u16),
    Change(u16),
    Get {
        number: u16,
        age: u64,
    },
    Scan {
        range: (u16, u16),
        is_reverse: bool,
        age: u64,
        chunk: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let age = || prop_oneof![3 => Just(0), 1 => 0..12_u64];
    // Few keys, so that reads meet what they have cached.
    let number = || (0..KEY_COUNT / 30).prop_map(|number| number * 30);
    prop_oneof![
        2 => (number(), 1..3_u16).prop_map(|(from, count)| Step::Put(from, count)),
        1 => (0..KEY_COUNT, 1..90_u16).prop_map(|(from, count)| Step::Put(from, count)),
        3 => (0..KEY_COUNT, 1..120_u16).prop_map(|(from, count)| Step::Delete(from, count)),
        2 => number().prop_map(Step::Change),
        5 => (number(), age()).prop_map(|(number, age)| Step::Get { number, age }),
        6 => (0..KEY_COUNT, 1..KEY_COUNT, any::<bool>(), age(), 1..50_usize).prop_map(|(from, count, is_reverse, age, chunk)| {
            Step::Scan { range: (from, from + count), is_reverse, age, chunk }
        }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn the_cache_changes_no_read(steps in prop::collection::vec(step(), 40..120)) {
        let mut store = Store::new();
        for step in steps {
            match step {
                Step::Put(from, count) => store.put(from..from + count),
                Step::Delete(from, count) => store.delete(from..from + count),
                Step::Change(number) if store.stored_row(number, store.now).is_some() => {
                    let change = PathOp::set_column(0, Datum::Int8(-(store.now as i64)));
                    store.commit([number], &Version::encode_delta(&[change]));
                }
                Step::Change(number) => store.put([number]),
                Step::Get { number, age } => {
                    let at = store.now.saturating_sub(age);
                    prop_assert_eq!(store.cached_row(number, at), store.stored_row(number, at));
                }
                Step::Scan { range, is_reverse, age, chunk } => {
                    let direction = if is_reverse { Direction::Reverse } else { Direction::Forward };
                    let (at, from, to) = (store.now.saturating_sub(age), key(range.0), key(range.1));
                    let stored = mvcc::scan_rows(&store.family.newest(), (&from, &to), direction, snapshot(at), 1000);
                    prop_assert_eq!(store.cached_scan(range, direction, at, chunk), stored.unwrap().items);
                }
            }
        }
    }
}

#[test]
fn a_cached_row_is_read_without_the_family_even_after_a_write() {
    let mut store = Store::new();
    store.put([1]);
    store.cached_row(1, store.now);
    store.put([1]);
    let view = || panic!("the family was read");
    let cached = store.cache.row_at(&view, &key(1), (store.now, 0), Wanted::default());
    assert_eq!(cached.unwrap().row, store.stored_row(1, store.now));
}

#[test]
fn the_consumed_head_of_a_queue_stays_a_few_gaps() {
    let mut store = Store::new();
    let end = 5000;
    store.put(0..=end);
    for head in 0..end {
        let view = || store.family.newest();
        let first = (store.cache).scan_rows(
            &view,
            (&key(0), &key(end + 1)),
            Direction::Forward,
            snapshot(store.now),
            1,
        );
        assert_eq!(first.unwrap().items[0].0[..], head.to_be_bytes());
        store.delete([head]);
    }
    let ranges = store.cache.ranges.lock();
    assert!((1..=20).contains(&ranges.gaps.len()), "{} gaps", ranges.gaps.len());
    let (start, _) = (ranges.gaps).first_piece((&key(0).into(), &key(end).into()), Direction::Forward, store.now);
    assert!(start > key(end - 40), "a scan starts at {start:?}");
}

#[test]
fn a_segment_ends_with_the_first_write_into_it() {
    let mut store = Store::new();
    store.put(0..100);
    let (from, to) = (Bytes::from(key(10)), Bytes::from(key(20)));
    let add = |store: &Store, ticket| store.cache.add_segment(ticket, (&from, &to), store.now, 10).is_some();
    let is_cached = |store: &Store, at| matches!(store.cache.stretch((&from, &to), at), Stretch::Cached(_));

    let ticket = store.cache.ticket();
    store.put([19]);
    assert!(!add(&store, ticket), "it was written to while it was read");
    let ticket = store.cache.ticket();
    store.put([9, 20]);
    assert!(add(&store, ticket));
    assert!(is_cached(&store, store.now) && !is_cached(&store, store.now - 1));
    store.delete([10]);
    assert!(!is_cached(&store, store.now));
}
