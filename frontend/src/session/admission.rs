//! Admission control: the slots that bound how many long statements compute at once.
//!
//! [`crate::connection::turns`] decides when a statement needs a slot.
//!
//! Invariants
//!  A1  A statement that waits for a lock, its client or time gives its slot back within `IDLE_MAX`. So whoever holds a slot
//!      depends on nobody who waits for one.
//!  A2  Slots are given in the order in which they are asked for. One more is kept for superusers.

use std::cell::RefCell;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How long a statement keeps its slot without computing: longer than another node usually takes to answer.
pub(crate) const IDLE_MAX: Duration = Duration::from_millis(50);

/// Slots for each processor, unless their number is given.
const SLOTS_PER_CORE: usize = 4;

thread_local! {
    /// The slot of the statement that this thread runs.
    static HELD: RefCell<Option<Slot>> = const { RefCell::new(None) };
}

/// The slots of a node.
pub struct Admission {
    slot_count: usize,
    slots: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
    waiting_count: AtomicUsize,
}

/// The right to compute, until it is dropped.
pub(crate) struct Slot {
    _permit: OwnedSemaphorePermit,
}

/// What admission control knows of the statement that a session runs.
#[derive(Debug, Default)]
pub struct Pacing {
    /// Its time is being measured; parts of it are not measured again.
    pub(crate) is_measured: AtomicBool,
    /// It commits or rolls back, and needs no slot: others may wait for its locks.
    pub(crate) is_ending: AtomicBool,
}

/// Counts a waiting statement until it is dropped.
struct Waiting<'a>(&'a AtomicUsize, Instant);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
        metrics::histogram!("cambium_admission_wait_seconds").record(self.1.elapsed());
    }
}

impl Admission {
    /// With so many slots, or a number that suits the machine.
    ///
    /// # Panics
    /// Without a slot.
    pub fn new(slot_count: Option<usize>) -> Admission {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let slot_count = slot_count.unwrap_or(cores * SLOTS_PER_CORE);
        assert!(slot_count > 0, "long statements need a slot");
        Admission {
            slot_count,
            slots: Arc::new(Semaphore::new(slot_count)),
            reserved: Arc::new(Semaphore::new(1)),
            waiting_count: AtomicUsize::new(0),
        }
    }

    /// Waits for a slot (A2).
    pub(crate) async fn acquire(&self, is_superuser: bool) -> Slot {
        if let Ok(permit) = self.slots.clone().try_acquire_owned() {
            return Slot { _permit: permit };
        }
        self.waiting_count.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting_count, Instant::now());
        let permit = tokio::select! {
            biased;
            permit = self.slots.clone().acquire_owned() => permit,
            permit = self.reserved.clone().acquire_owned(), if is_superuser => permit,
        };
        Slot {
            _permit: permit.expect("the semaphores are never closed"),
        }
    }

    /// Whether a statement waits for a slot.
    pub(crate) fn has_waiters(&self) -> bool {
        self.waiting_count.load(Ordering::Relaxed) > 0
    }

    /// Records the gauges of the slots.
    pub(crate) fn gauges(&self) {
        let free_count = self.slots.available_permits() + self.reserved.available_permits();
        metrics::gauge!("cambium_admission_slots").set(self.slot_count as f64);
        metrics::gauge!("cambium_admission_running").set((self.slot_count + 1 - free_count) as f64);
        metrics::gauge!("cambium_admission_waiting").set(self.waiting_count.load(Ordering::Relaxed) as f64);
    }
}

impl Pacing {
    /// The statement commits or rolls back from here on.
    pub(crate) fn begin_ending(&self) {
        self.is_ending.store(true, Ordering::Relaxed);
    }
}

/// Lets this thread hold a slot, or none, in place of the one it holds.
pub(crate) fn hold(slot: Option<Slot>) {
    HELD.set(slot);
}

/// Whether this thread holds a slot.
pub(crate) fn holds_slot() -> bool {
    HELD.with_borrow(Option::is_some)
}

/// Waits for a future inside a function that cannot be suspended. Other tasks move to another thread meanwhile, and the
/// statement's slot is given back if it takes long (A1).
pub(super) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let waited = async {
        let mut future = pin!(future);
        if holds_slot() {
            match tokio::time::timeout(IDLE_MAX, &mut future).await {
                Ok(output) => return output,
                Err(_) => hold(None),
            }
        }
        future.await
    };
    tokio::task::block_in_place(|| Handle::current().block_on(waited))
}
