//! Scrub: reads all table files at a bounded rate, so that damage is found before a statement needs the data.
//!
//! Each family is read through a [`reader`] of its own. The engine's block cache would answer for a file that has gone bad
//! since, and its iterators would keep replaced files and memtables alive for a whole pass.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::damage::{family_of, named_file};
use super::files::{Kind, Scratch};
use super::record_types::Readable;
use super::verify::is_unreadable;
use super::worker::{Pause, Worker};
use super::{Batch, Damage, Durability, Engine, EngineError, reader};

/// How often an idle scrub asks whether a compaction has failed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often and how fast table files are verified.
#[derive(Clone, Copy, Debug)]
pub struct ScrubOptions {
    /// Pause between two passes; `None` for no passes.
    pub interval: Option<Duration>,
    /// Most bytes of keys and values read in a second.
    pub bytes_per_second: u64,
}

/// A running scrub. It keeps its engine open, and ends when it is dropped.
pub struct Scrub {
    _worker: Worker,
}

impl Engine {
    /// Starts a scrub, which reports to [`damage`](Self::damage). Its first pass begins at once if opening the directory has not
    /// read all table files.
    ///
    /// # Errors
    /// Its thread cannot be started.
    pub fn scrub(self: &Arc<Self>, options: ScrubOptions) -> Result<Scrub, EngineError> {
        assert!(options.bytes_per_second > 0, "a scrub makes progress");
        let engine = self.clone();
        let worker = Worker::start("scrub", move |pause| {
            let _ = Scrubber { engine, options, pause }.run();
        })?;
        Ok(Scrub { _worker: worker })
    }
}

/// The scrub's thread. Its methods break when the scrub is to end.
struct Scrubber {
    engine: Arc<Engine>,
    options: ScrubOptions,
    pause: Pause,
}

impl Scrubber {
    fn run(&self) -> ControlFlow<()> {
        if self.engine.is_verified_whole || self.options.interval.is_none() {
            self.idle()?;
        }
        loop {
            match self.engine.db.live_files() {
                Ok(tables) => self.pass(tables.into_iter().map(|table| table.column_family_name).collect())?,
                Err(error) => tracing::warn!(%error, "the scrub cannot list the table files"),
            }
            self.idle()?;
        }
    }

    fn wait(&self, duration: Duration) -> ControlFlow<()> {
        match self.pause.wait(duration) {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    }

    /// Waits until the next pass is due.
    fn idle(&self) -> ControlFlow<()> {
        let (started, interval) = (Instant::now(), self.options.interval.unwrap_or(Duration::MAX));
        while let Some(left) = interval.checked_sub(started.elapsed()) {
            self.wait(left.min(POLL_INTERVAL))?;
            let failures = self.engine.db.property_int_value("rocksdb.background-errors");
            if failures.is_ok_and(|count| count > Some(0)) {
                // Only a write is told why a compaction failed, and it reports damage. Other errors reach the real writers.
                let _ = self.engine.write(Batch::new(), Durability::Replayed);
            }
        }
        ControlFlow::Continue(())
    }

    fn pass(&self, families: std::collections::BTreeSet<String>) -> ControlFlow<()> {
        for family in families {
            let empty = Scratch::create(self.engine.tmp().join("scrub"));
            match empty.and_then(|empty| Ok((Readable::of(self.engine.db.path(), &[Kind::Manifest])?, empty))) {
                Ok((files, empty)) => self.family(&family, &files, &empty)?,
                Err(error) => tracing::warn!(%error, family, "the scrub skips a column family"),
            }
        }
        metrics::counter!("cambium_scrub_passes_total").increment(1);
        ControlFlow::Continue(())
    }

    fn family(&self, family: &str, files: &Readable, empty: &Scratch) -> ControlFlow<()> {
        let mut options = reader::options();
        // There are no write-ahead logs to replay there.
        options.set_wal_dir(&empty.0);
        let (mut position, mut last_error) = (Vec::new(), None);
        while self.engine.db.cf_handle(family).is_some() {
            let mut began = Instant::now();
            let step = |bytes| {
                metrics::counter!("cambium_scrub_bytes_total").increment(bytes);
                let share = Duration::from_secs_f64(bytes as f64 / self.options.bytes_per_second as f64);
                self.wait(share.saturating_sub(began.elapsed()))?;
                began = Instant::now();
                ControlFlow::Continue(())
            };
            let opened = reader::open(&options, files.path(), &[family]);
            match opened.and_then(|db| reader::scan(&db, family, &mut position, step)) {
                Ok(flow) => return flow,
                // A compaction may have removed a file under the reader. Only damage fails the same way again.
                Err(error) if last_error.as_ref() == Some(&error) => {
                    self.report(family, &error);
                    break;
                }
                Err(error) => last_error = Some(error),
            }
            self.wait(Duration::ZERO)?;
        }
        ControlFlow::Continue(())
    }

    fn report(&self, family: &str, error: &rocksdb::Error) {
        let db = &self.engine.db;
        if !is_unreadable(error) {
            return tracing::warn!(%error, family, "the scrub skips a column family");
        }
        let file = named_file(error.as_ref());
        let damage = Damage {
            file: file.map_or_else(|| db.path().to_path_buf(), |file| db.path().join(file)),
            reason: error.to_string(),
            // The reader opens the manifest and local metadata too.
            family: file.map_or_else(|| Some(family.to_owned()), |file| family_of(db, file)),
        };
        self.engine.reports.report(db, damage, "scrub");
    }
}
