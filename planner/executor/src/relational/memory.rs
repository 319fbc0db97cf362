//! Reservation: the memory that one operator holds, drawn from the node's [budget](storage::memory).

use std::mem::{Discriminant, discriminant};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use ahash::AHashSet;
use storage::Datum;
use storage::memory::{Grant, Purpose, heap};

use crate::eval::SessionView;
use crate::relational::runtime::Runtime;
use crate::relational::source::RowSource;
use crate::types::size::out_of_memory;
use crate::{SqlError, SqlResult, SqlState};

/// `work_mem` of a session that has no settings.
pub const WORK_BYTES_DEFAULT: usize = 4 << 20;

/// The least `work_mem`. Below it the settings are not read, so small statements do not pay for that.
const WORK_BYTES_MIN: usize = 64 << 10;

/// Values from this size on are recognized when they come again.
const SHARED_BYTES_MIN: usize = 2 << 10;

/// How much the heap must have grown during a statement for the statement to be blamed when the heap is exhausted.
const BLAMED_BYTES_MIN: usize = 1 << 20;

/// The kind, address and length of a large value. Equal identities mean equal values for as long as the value is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Identity(Discriminant<Datum>, usize, usize);

impl Identity {
    /// `None` for a value that is cheap to copy.
    pub(crate) fn of(value: &Datum) -> Option<Identity> {
        let (address, length) = match value {
            Datum::Text(text) | Datum::Json(text) => (text.as_ptr().addr(), text.len()),
            Datum::Bytea(bytes) => (bytes.as_ptr().addr(), bytes.len()),
            Datum::Jsonb(document) => (document.as_bytes().as_ptr().addr(), document.as_bytes().len()),
            Datum::Array(array) => (Arc::as_ptr(array).addr(), value.estimated_size()),
            Datum::Record(fields) => (fields.as_ptr().addr(), value.estimated_size()),
            _ => return None,
        };
        (length >= SHARED_BYTES_MIN).then(|| Identity(discriminant(value), address, length))
    }
}

/// The size of the heap when some work started.
pub(crate) struct HeapWatch(usize);

impl HeapWatch {
    pub(crate) fn start() -> HeapWatch {
        HeapWatch(heap::allocated())
    }

    /// Fails if the heap is exhausted and has grown meanwhile. This catches whatever has no reservation.
    pub(crate) fn check(&self) -> SqlResult<()> {
        if heap::allocated() > self.0 + BLAMED_BYTES_MIN && !heap::has_room(0) {
            return Err(out_of_memory("The node's memory is exhausted."));
        }
        Ok(())
    }
}

/// The limits that the operators of one statement share.
pub struct Budget {
    session: Arc<dyn SessionView>,
    pub(crate) source: Arc<dyn RowSource>,
    settings: OnceLock<Settings>,
    heap: HeapWatch,
    /// Bytes in the statement's temporary files.
    temporary_bytes: AtomicU64,
}

/// What the session's settings allow, in bytes.
struct Settings {
    work: usize,
    hash: usize,
    temporary: Option<usize>,
}

/// Parses a size as SHOW prints it; `None` for -1.
fn size_setting(session: &dyn SessionView, name: &str) -> Option<usize> {
    let text = session.setting(name)?;
    let units = [("kB", 10), ("MB", 20), ("GB", 30), ("TB", 40), ("", 10)];
    let (number, shift) = units
        .iter()
        .find_map(|(unit, shift)| Some((text.strip_suffix(unit)?, shift)))?;
    Some(number.parse::<usize>().ok()? << shift)
}

impl Budget {
    /// The budget of a statement that starts now.
    pub fn new(session: Arc<dyn SessionView>, source: Arc<dyn RowSource>) -> Arc<Budget> {
        Arc::new(Budget {
            session,
            source,
            settings: OnceLock::new(),
            heap: HeapWatch::start(),
            temporary_bytes: AtomicU64::new(0),
        })
    }

    /// `work_mem` in bytes.
    pub fn work_bytes(&self) -> usize {
        self.settings().work
    }

    fn settings(&self) -> &Settings {
        self.settings.get_or_init(|| {
            let work = size_setting(&*self.session, "work_mem").unwrap_or(WORK_BYTES_DEFAULT);
            let multiplier = self.session.setting("hash_mem_multiplier");
            let multiplier: f64 = multiplier.and_then(|text| text.parse().ok()).unwrap_or(2.0);
            Settings {
                work,
                hash: (work as f64 * multiplier) as usize,
                temporary: size_setting(&*self.session, "temp_file_limit"),
            }
        })
    }

    /// As [`HeapWatch::check`], since the statement started.
    pub(crate) fn check_heap(&self) -> SqlResult<()> {
        self.heap.check()
    }

    /// Counts bytes that are written to a temporary file.
    ///
    /// # Errors
    /// 53400 beyond `temp_file_limit`; the bytes count all the same.
    pub(crate) fn add_temporary(&self, bytes: u64) -> SqlResult<()> {
        let total = self.temporary_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        match self.settings().temporary {
            Some(limit) if total > limit as u64 => Err(SqlError::new(
                SqlState::CONFIGURATION_LIMIT_EXCEEDED,
                format!("temporary file size exceeds temp_file_limit ({}kB)", limit >> 10),
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Takes back the bytes of a temporary file that is gone.
    pub(crate) fn remove_temporary(&self, bytes: u64) {
        self.temporary_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

/// Which setting limits an operator that can spill.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Allowance {
    /// `work_mem`
    Rows,
    /// `work_mem` times `hash_mem_multiplier`
    Hash,
}

/// The memory that one operator holds, given back when dropped.
///
/// The operator counts what it keeps. Then it asks whether that `fits` if it can spill, and
/// `require`s it if it cannot.
pub struct Reservation {
    budget: Arc<Budget>,
    grant: Grant,
    bytes: usize,
    /// Large values that were counted. A document joined to many rows is held once.
    shared: Option<AHashSet<Identity>>,
}

impl Reservation {
    /// An empty reservation.
    pub fn new(runtime: &Runtime) -> Self {
        Self {
            budget: runtime.budget.clone(),
            grant: Grant::new(Purpose::Queries),
            bytes: 0,
            shared: None,
        }
    }

    /// The statement's budget.
    pub(crate) fn budget(&self) -> &Arc<Budget> {
        &self.budget
    }

    /// Bytes counted.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts bytes.
    pub(crate) fn count(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Counts values that the operator keeps until it releases the reservation.
    pub(crate) fn count_values(&mut self, values: &[Datum]) {
        for value in values {
            self.bytes += match Identity::of(value) {
                Some(identity) if !self.shared.get_or_insert_default().insert(identity) => size_of::<Datum>(),
                Some(_) | None => value.size(),
            };
        }
    }

    /// Whether an operator that can spill may keep what it has counted.
    pub(crate) fn fits(&mut self, allowance: Allowance) -> bool {
        if self.bytes <= WORK_BYTES_MIN {
            return true;
        }
        let limit = match allowance {
            Allowance::Rows => self.budget.settings().work,
            Allowance::Hash => self.budget.settings().hash,
        };
        let fits = self.bytes <= limit && self.grant.try_resize_fairly(self.bytes);
        // It is held either way, until the operator has spilled it.
        self.grant.resize(self.bytes);
        fits
    }

    /// Takes what was counted from the node's budget.
    ///
    /// # Errors
    /// 53200 if that has no room.
    pub(crate) fn require(&mut self) -> SqlResult<()> {
        if self.grant.try_resize(self.bytes) {
            return Ok(());
        }
        let detail = format!("An operation that cannot spill to disk needs {} bytes.", self.bytes);
        Err(out_of_memory(detail))
    }

    /// Counts values and requires their memory.
    ///
    /// # Errors
    /// As [`require`](Self::require).
    pub(crate) fn hold(&mut self, values: &[Datum]) -> SqlResult<()> {
        self.count_values(values);
        self.require()
    }

    /// Gives all bytes back.
    pub(crate) fn release(&mut self) {
        self.bytes = 0;
        self.shared = None;
        self.grant.resize(0);
    }
}
