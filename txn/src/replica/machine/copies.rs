//! Copies: a replica makes the halves of its shard while it goes on, so that cutting it takes no longer than copying what was
//! written in the last moment.
//!
//! ```text
//!   Copy applied   the family as it is now ──files──► two staged families ◄── what was written since, again and again
//!   Cut applied    what is left is copied · records · members ─► both are current ─► the batch of the entry itself
//! ```
//!
//! Invariants
//!  D1  What the halves are follows from the family before the Cut and from its command (PROTOCOL.md C1), whether all of it was
//!      copied before, or some, or nothing (after a crash, say).
//!  D2  The halves are current, durably, before the batch of the Cut is written: a replica that has applied it has them. They
//!      run only when that batch is durable too ([`crate::replica::births`]), so that no replay makes them a second time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use ahash::HashSet;
use bytes::Bytes;
use consensus::Copied;
use parking_lot::Mutex;
use storage::engine::{Batch, Durability, Engine, EngineError, Family, View};
use storage::mvcc;

use super::records::{self, Record};
use crate::IndexId;
use crate::routing::division::{DATA, Division, IndexPlace};

/// Bytes of keys and values of one file.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// Copying so many keys holds up nobody.
const FEW_KEYS: usize = 1000;
/// With more keys left to copy, a cut would hold up the shard's transactions for long.
const BACKLOG_KEYS_MAX: usize = 20_000;
/// Time between two looks at what was written.
const PAUSE: Duration = Duration::from_millis(50);
/// Pause after copying has failed.
const RETRY: Duration = Duration::from_secs(5);
/// How long a cut waits before it tries a full device again.
const FULL_DEVICE_RETRY: Duration = Duration::from_millis(200);

/// Records that the halves need as well: what hides rows, which definitions are old, what is forgotten.
const COMMON: [Record; 4] = [Record::Clear, Record::TableVersion, Record::SafePoint, Record::Horizon];

const GO_ON: u8 = 0;
const FINISH: u8 = 1;
const STOP: u8 = 2;

/// Keys noted at most; if more are written while a family is copied, it is copied anew. The result is the same (D1).
pub(super) fn keys_max() -> usize {
    (storage::memory::limits().total / 2048).min(1 << 20)
}

/// The halves of a shard, being made.
#[derive(Default)]
pub(crate) struct Copies {
    running: Mutex<Option<Running>>,
    is_on: AtomicBool,
    #[cfg(test)]
    pub(crate) was_behind_at_cut: AtomicBool,
}

struct Running {
    division: Division,
    shared: Arc<Shared>,
    thread: JoinHandle<Result<[Family; 2], EngineError>>,
}

/// What the thread and apply tell each other.
#[derive(Default)]
struct Shared {
    /// Keys, without timestamp, written since the copy began. More than [`keys_max`] stand for any keys.
    written: Mutex<HashSet<Bytes>>,
    is_ready: AtomicBool,
    /// A large commit is not copied yet. Changed under the lock of `written`, unless copying has failed.
    is_behind: AtomicBool,
    order: AtomicU8,
    /// Bytes and keys of the family when the copy began, roughly, and how many keys were copied.
    total_bytes: AtomicU64,
    key_count: AtomicU64,
    copied_count: AtomicU64,
}

impl Copies {
    /// Begins to copy a family as it is now. Called between two entries; from the next one on, what is written is noted.
    pub(super) fn start(&self, engine: &Arc<Engine>, family: &Family, division: Division) -> Result<(), EngineError> {
        self.stop();
        if !missing(engine, &division)?.is_empty() {
            let shared = Arc::new(Shared::default());
            let view = family.at(&engine.snapshot());
            let copying = (engine.clone(), division.clone(), shared.clone());
            let thread = std::thread::Builder::new()
                .name("copies".into())
                .spawn(move || copy(&copying.0, &copying.1, &copying.2, view))
                .map_err(|error| EngineError::Io(format!("a thread cannot be started: {error}")))?;
            // Otherwise it would depend on how fast the thread is when the shard is cut.
            while consensus::is_single_threaded() && !shared.is_ready.load(Ordering::Acquire) && !thread.is_finished() {
                std::thread::sleep(Duration::from_millis(1));
            }
            *self.running.lock() = Some(Running {
                division,
                shared,
                thread,
            });
            self.is_on.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Whether what is written has to be noted.
    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Acquire)
    }

    /// Whether little is left to be copied.
    pub(crate) fn is_ready(&self) -> bool {
        let running = self.running.lock();
        running
            .as_ref()
            .is_some_and(|running| running.shared.is_ready.load(Ordering::Acquire) && !running.shared.is_behind())
    }

    /// Whether a large commit has still to be copied.
    pub(crate) fn is_behind(&self) -> bool {
        let running = self.running.lock();
        running.as_ref().is_some_and(|running| running.shared.is_behind())
    }

    /// How much of the shard its halves have, roughly; `None` while they are not being made.
    pub(crate) fn copied(&self) -> Option<Copied> {
        let running = self.running.lock();
        running.as_ref().map(|running| running.shared.copied())
    }

    /// These keys were written, and can be read.
    pub(super) fn note(&self, keys: Vec<Bytes>) {
        if let Some(running) = self.running.lock().as_ref() {
            let (mut written, keys_max) = (running.shared.written.lock(), keys_max());
            for key in keys {
                if written.len() > keys_max {
                    break;
                }
                written.insert(key);
            }
            if written.len() > BACKLOG_KEYS_MAX.min(keys_max) {
                running.shared.is_behind.store(true, Ordering::Release);
            }
        }
    }

    /// Gives up what was copied.
    fn stop(&self) {
        self.is_on.store(false, Ordering::Release);
        if let Some(running) = self.running.lock().take() {
            // It stops at the next key; what it leaves is replaced, or dropped when the directory is opened.
            let _ = running.end(STOP);
        }
    }

    /// Makes the halves of a family as it is now current, unless they are. Returns when they are durable. A full device is
    /// waited for: what waits here is promised already.
    pub(super) fn finish(&self, engine: &Engine, family: &Family, division: &Division) -> Result<(), EngineError> {
        consensus::aside(|| self.make(engine, family, division))
    }

    fn make(&self, engine: &Engine, family: &Family, division: &Division) -> Result<(), EngineError> {
        #[cfg(test)]
        self.was_behind_at_cut.store(self.is_behind(), Ordering::Release);
        self.is_on.store(false, Ordering::Release);
        let running = self.running.lock().take();
        let mut copied = running.and_then(|running| {
            let is_same = (running.division.at, running.division.into) == (division.at, division.into);
            let indexes = running.division.indexes.clone();
            match running.end(if is_same { FINISH } else { STOP }) {
                Ok(halves) => Some((halves, indexes)),
                Err(error) => {
                    tracing::warn!(%error, "the halves of a shard are copied anew");
                    None
                }
            }
        });
        loop {
            match cut(engine, family, division, copied.take()) {
                Err(error) if error.is_retryable() => {
                    tracing::error!(%error, "a split waits for space on the device");
                    std::thread::sleep(FULL_DEVICE_RETRY);
                }
                done => return done,
            }
        }
    }
}

impl Drop for Copies {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Running {
    /// Ends the thread, and gives what it has made.
    fn end(self, order: u8) -> Result<[Family; 2], EngineError> {
        self.shared.order.store(order, Ordering::Release);
        self.thread.thread().unpark();
        let ended = self.thread.join();
        ended.unwrap_or_else(|_| Err(EngineError::Io("the thread that copies a shard has failed".into())))
    }
}

impl Shared {
    fn is_behind(&self) -> bool {
        self.is_behind.load(Ordering::Acquire)
    }

    /// A copy of the whole family begins.
    fn begin(&self, family: &Family) {
        self.is_ready.store(false, Ordering::Release);
        self.total_bytes.store(family.size_bytes(), Ordering::Relaxed);
        self.key_count.store(family.key_count_estimate(), Ordering::Relaxed);
        self.copied_count.store(0, Ordering::Relaxed);
    }

    /// As large a part of its bytes as of its keys: files of the halves are seen only when they are full.
    fn copied(&self) -> Copied {
        let total_bytes = self.total_bytes.load(Ordering::Relaxed);
        let [copied, all] = [&self.copied_count, &self.key_count].map(|count| count.load(Ordering::Relaxed) as f64);
        let share = match self.is_ready.load(Ordering::Acquire) {
            true => 1.0,
            false => (copied / all.max(1.0)).min(1.0),
        };
        Copied {
            bytes: (total_bytes as f64 * share) as u64,
            total_bytes,
        }
    }
}

/// Positions of the halves that this node does not have.
fn missing(engine: &Engine, division: &Division) -> Result<Vec<usize>, EngineError> {
    let mut missing = Vec::new();
    for (half, shard) in division.into.iter().enumerate() {
        if !engine.has_family(u64::from(*shard))? {
            missing.push(half);
        }
    }
    Ok(missing)
}

fn stage(engine: &Engine, division: &Division) -> Result<[Family; 2], EngineError> {
    let [first, second] = division.into.map(|shard| engine.stage_family(u64::from(shard)));
    Ok([first?, second?])
}

/// The thread: makes the halves until it is told to end.
fn copy(engine: &Engine, division: &Division, shared: &Shared, mut view: View) -> Result<[Family; 2], EngineError> {
    let family = view.family().clone();
    loop {
        if shared.order.load(Ordering::Acquire) == STOP {
            return Err(stopped());
        }
        let halves = stage(engine, division)?;
        match fill(engine, (&halves, division), shared, view) {
            Ok(true) => return Ok(halves),
            Ok(false) => {
                tracing::warn!("much was written while a shard was copied: it is copied anew");
                abandon(engine, &halves)?;
            }
            Err(error) => {
                // Otherwise it is dropped when the directory is opened.
                let _ = abandon(engine, &halves);
                // The cut copies by itself.
                shared.is_behind.store(false, Ordering::Release);
                if shared.order.load(Ordering::Acquire) != GO_ON {
                    return Err(error);
                }
                tracing::error!(%error, "a shard that is to be split cannot be copied; it is tried again");
                std::thread::park_timeout(RETRY);
            }
        }
        // What was noted until now can be read, and what is written from here on is noted.
        shared.written.lock().clear();
        view = family.at(&engine.snapshot());
    }
}

fn stopped() -> EngineError {
    EngineError::Io("copying was stopped".into())
}

/// Copies all there is in a view, then what was written since. `false` if that is too much.
fn fill(
    engine: &Engine,
    (halves, division): (&[Family; 2], &Division),
    shared: &Shared,
    view: View,
) -> Result<bool, EngineError> {
    let check = || match shared.order.load(Ordering::Relaxed) {
        STOP => Err(stopped()),
        _ => Ok(()),
    };
    let family = view.family().clone();
    shared.begin(&family);
    let mut choose = |key: &[u8]| {
        shared.copied_count.fetch_add(1, Ordering::Relaxed);
        check().map(|()| division.half_of(key))
    };
    engine.distribute(&view, DATA, (halves, FILE_BYTES_MAX), &mut choose)?;
    drop(view);
    loop {
        // Before the keys are taken: all that apply has noted before it gave the order is among them.
        let order = shared.order.load(Ordering::Acquire);
        let written = std::mem::take(&mut *shared.written.lock());
        if written.len() > keys_max() {
            return Ok(false);
        }
        for key in &written {
            check()?;
            copy_key(engine, &family, (halves, division), key)?;
        }
        if order == FINISH {
            return Ok(true);
        }
        if written.len() <= FEW_KEYS {
            let backlog = shared.written.lock();
            let is_behind = backlog.len() > BACKLOG_KEYS_MAX.min(keys_max());
            shared.is_behind.store(is_behind, Ordering::Release);
            drop(backlog);
            shared.is_ready.store(true, Ordering::Release);
            std::thread::park_timeout(PAUSE);
        }
        check()?;
    }
}

/// All versions of a row or entry.
fn versions(view: &View, key: &[u8]) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, EngineError> {
    let mut found = BTreeMap::new();
    let mut cursor = view.cursor(Some(&mvcc::version_key(key, u64::MAX)), None)?;
    cursor.seek_to_first();
    while let Some((versioned, version)) = cursor.item() {
        if mvcc::split_version_key(versioned).is_none_or(|(found, _)| found != key) {
            return Ok(found);
        }
        found.insert(versioned.to_vec(), version.to_vec());
        cursor.next();
    }
    cursor.status()?;
    Ok(found)
}

/// Makes the versions of a key in its half what they are in the family.
fn copy_key(
    engine: &Engine,
    family: &Family,
    (halves, division): (&[Family; 2], &Division),
    key: &[u8],
) -> Result<(), EngineError> {
    let Some(half) = division.half_of(&mvcc::version_key(key, 0)) else {
        return Ok(());
    };
    let half = &halves[half];
    let (now, copied) = (versions(&family.newest(), key)?, versions(&half.newest(), key)?);
    let mut batch = Batch::new();
    for versioned in copied.keys().filter(|versioned| !now.contains_key(*versioned)) {
        batch.delete(half, versioned);
    }
    let is_new = |(versioned, version): &(&Vec<u8>, &Vec<u8>)| copied.get(*versioned) != Some(*version);
    for (versioned, version) in now.iter().filter(is_new) {
        batch.put(half, versioned, version);
    }
    if !batch.is_empty() {
        engine.write(batch, Durability::Replayed)?;
    }
    Ok(())
}

/// Makes the halves of a family that nobody writes to, from what was copied with these indexes if anything was.
fn cut(
    engine: &Engine,
    family: &Family,
    division: &Division,
    copied: Option<([Family; 2], Vec<IndexPlace>)>,
) -> Result<(), EngineError> {
    let missing = missing(engine, division)?;
    if missing.is_empty() {
        // Made before a crash, or the node got them as replicas of groups that others have begun.
        return copied.map_or(Ok(()), |(halves, _)| abandon(engine, &halves));
    }
    let view = family.newest();
    let mut choose = |key: &[u8]| Ok(division.half_of(key));
    let halves = match copied {
        Some((halves, indexes)) => {
            for index in changed(&indexes, &division.indexes) {
                let (from, to) = mvcc::entry_range(index, None, None);
                let mut batch = Batch::new();
                halves.iter().for_each(|half| batch.delete_range(half, &from, &to));
                engine.write(batch, Durability::Replayed)?;
                engine.distribute(&view, (&from, &to), (&halves, FILE_BYTES_MAX), &mut choose)?;
            }
            halves
        }
        None => {
            let halves = stage(engine, division)?;
            engine.distribute(&view, DATA, (&halves, FILE_BYTES_MAX), &mut choose)?;
            halves
        }
    };
    for half in &halves {
        let mut batch = Batch::new();
        for record in COMMON {
            for (rest, value) in records::all(&view, record).map_err(super::stop)? {
                batch.put(half, &[&records::single(record)[..], &rest].concat(), &value);
            }
        }
        consensus::found(&view, half, &mut batch)?;
        engine.write(batch, Durability::Replayed)?;
    }
    for (place, half) in halves.iter().enumerate() {
        match missing.contains(&place) {
            true => engine.switch_family(half)?,
            false => abandon(engine, [half])?,
        }
    }
    Ok(())
}

fn abandon<'a>(engine: &Engine, halves: impl IntoIterator<Item = &'a Family>) -> Result<(), EngineError> {
    halves.into_iter().try_for_each(|half| engine.abandon_family(half))
}

/// Indexes that were made or dropped between two lists of all there are.
fn changed(before: &[IndexPlace], now: &[IndexPlace]) -> Vec<IndexId> {
    let differs = |list: &[IndexPlace], place: &IndexPlace| !list.contains(place);
    let gone = before.iter().filter(|place| differs(now, place));
    let new = now.iter().filter(|place| differs(before, place));
    gone.chain(new).map(|place| place.index).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_copied_grows_with_the_keys_to_the_size_of_the_shard() {
        let shared = Shared::default();
        assert_eq!(shared.copied().bytes, 0);
        shared.total_bytes.store(1000, Ordering::Relaxed);
        shared.key_count.store(4, Ordering::Relaxed);
        let after = |count| {
            shared.copied_count.store(count, Ordering::Relaxed);
            shared.copied().bytes
        };
        // Their number is an estimate, and may be too low or too high.
        assert_eq!([0, 1, 3, 5].map(after), [0, 250, 750, 1000]);
        assert_eq!(after(3), 750);
        shared.is_ready.store(true, Ordering::Release);
        assert_eq!(after(3), 1000);
    }
}
