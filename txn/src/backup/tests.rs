//! Chains of backups of one family against a model, with writes, consolidations and collections between the pages.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use storage::engine::{Batch, Durability, Family};
use storage::mvcc::{self, Clears};
use storage::version::Version;
use storage::{Datum, Engine, EngineOptions, PathOp};

use super::page::{self, PageRequest};
use super::{Blocks, Differences, Older, State, regroup};
use crate::replica::machine::records;

const TABLE: u32 = 20_000;
const KEY_COUNT: u8 = 6;

/// Each row has two numbers; a delta sets the second.
type Rows = BTreeMap<Vec<u8>, (i64, i64)>;

struct World {
    engine: Arc<Engine>,
    family: Family,
    clears: Clears,
    random: StdRng,
    /// The rows at each timestamp.
    history: Vec<Rows>,
    safe_point: u64,
}

fn blocks(blocks: &[Bytes]) -> Blocks<'_> {
    Box::new(blocks.iter().cloned().map(Ok))
}

fn state(chain: &[Vec<Bytes>], at: u64) -> State<'_> {
    State::open(chain.iter().map(|backup| blocks(backup)).collect(), at).unwrap()
}

fn restored(chain: &[Vec<Bytes>], at: u64) -> Rows {
    let (mut state, mut rows) = (state(chain, at), Rows::new());
    while state.advance().unwrap() {
        let Version::Full(row) = Version::decode(&state.version().unwrap()).unwrap() else {
            panic!("a restored row is a full one");
        };
        let [Datum::Int8(first), Datum::Int8(second)] = &row[..] else {
            panic!("{row:?}");
        };
        rows.insert(state.key().to_vec(), (*first, *second));
    }
    rows
}

impl World {
    /// Allocates a timestamp at which nothing is written.
    fn draw(&mut self) -> u64 {
        self.history.push(self.history.last().cloned().unwrap_or_default());
        self.history.len() as u64 - 1
    }

    /// Does something at random. The safe point stays at or below `held`.
    fn step(&mut self, held: u64) {
        let now = self.draw();
        let key = mvcc::row_key(TABLE, &[self.random.random_range(0..KEY_COUNT)]);
        let (versioned, value) = (mvcc::version_key(&key, now), now as i64);
        let (mut batch, view) = (Batch::new(), self.family.newest());
        let rows = self.history.last_mut().unwrap();
        match (self.random.random_range(0..40), rows.get(&key).copied()) {
            (0, _) => {
                batch.put(&self.family, &records::clear(TABLE, now), &[]);
                self.clears.add(TABLE, now);
                rows.clear();
            }
            (1..3, _) => self.collect(held.min(now), &mut batch),
            (3..9, Some(_)) => {
                let hidden_below = self.clears.hidden_below(&[TABLE], now);
                if let Some((key, version)) = mvcc::consolidate(&view, &key, hidden_below, &[]).unwrap() {
                    batch.put(&self.family, &key, &version);
                }
            }
            (9..15, Some(_)) => {
                batch.put(&self.family, &versioned, &Version::encode_tombstone());
                rows.remove(&key);
            }
            (15..36, Some((first, _))) => {
                let delta = Version::encode_delta(&[PathOp::set_column(1, Datum::Int8(value))]);
                batch.put(&self.family, &versioned, &delta);
                rows.insert(key, (first, value));
            }
            _ => {
                let row = Version::encode_full(&[Datum::Int8(value), Datum::Int8(0)]);
                batch.put(&self.family, &versioned, &row);
                rows.insert(key, (value, 0));
            }
        }
        self.engine.write(batch, Durability::Replayed).unwrap();
    }

    fn collect(&mut self, safe_point: u64, batch: &mut Batch) {
        self.safe_point = safe_point;
        let hidden_below = self.clears.hidden_below(&[TABLE], safe_point);
        for key in (0..KEY_COUNT).map(|number| mvcc::row_key(TABLE, &[number])) {
            let garbage = mvcc::collect_key(&self.family.newest(), &key, safe_point, hidden_below).unwrap();
            garbage.iter().for_each(|key| batch.delete(&self.family, key));
        }
        self.clears.forget(TABLE, safe_point);
        let (from, to) = (records::clear(TABLE, 0), records::clear(TABLE, safe_point + 1));
        batch.delete_range(&self.family, &from, &to);
    }

    /// Reads pages that are as small as possible. Returns them with the last safe point.
    fn scan(&mut self, since: u64, at: u64, older: Older) -> (Vec<Bytes>, u64) {
        let mut request = PageRequest {
            from: Bytes::new(),
            since,
            at,
            older,
            bytes_max: 1,
        };
        let mut pages = Vec::new();
        loop {
            let page = page::read(&self.family.newest(), &self.clears, &request, Vec::new()).unwrap();
            pages.push(page.records);
            let Some(next) = page.next else {
                return (pages, self.safe_point);
            };
            request.from = next;
            self.step(at);
        }
    }
}

#[test]
fn every_covered_timestamp_is_restored_as_it_was() {
    let directory = tempfile::tempdir().unwrap();
    let engine = Engine::open(directory.path(), EngineOptions::default()).unwrap();
    let mut world = World {
        family: engine.family(1).unwrap(),
        engine,
        clears: Clears::default(),
        random: StdRng::seed_from_u64(1),
        history: Vec::new(),
        safe_point: 0,
    };
    let mut chain: Vec<Vec<Bytes>> = Vec::new();
    let (mut since, mut plain_count, mut compared_count) = (world.draw(), 0, 0);
    for round in 0..300 {
        (0..round % 13).for_each(|_| world.step(u64::MAX));
        if round % 8 == 0 {
            chain.clear();
        }
        let at = world.draw();
        let older = if chain.is_empty() {
            Older::Versions
        } else {
            Older::Nothing
        };
        let (mut backup, mut safe_point) = world.scan(since, at, older);
        if older == Older::Nothing && safe_point > since {
            (backup, safe_point) = world.scan(since, at, Older::Keys);
            let differences = Differences::new(blocks(&backup), state(&chain, since)).unwrap();
            let regrouped: Result<Vec<Bytes>, _> = regroup(Box::new(differences), 50).unwrap().collect();
            backup = regrouped.unwrap();
            compared_count += 1;
        } else {
            plain_count += usize::from(older == Older::Nothing);
        }
        chain.push(backup);
        for moment in since.max(safe_point)..=at {
            assert_eq!(restored(&chain, moment), world.history[moment as usize], "at {moment}");
        }
        since = at;
    }
    assert!(
        plain_count > 30 && compared_count > 30,
        "{plain_count}, {compared_count}"
    );
}

#[test]
fn a_record_that_overruns_its_block_is_an_error() {
    for block in [&[3, 0, b'a'][..], &[1], &[0x80]] {
        assert!(State::open(vec![blocks(&[Bytes::copy_from_slice(block)])], 1).is_err());
    }
}
