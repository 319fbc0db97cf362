//! Turns: a long statement leaves the session threads, and computes in turns with the other long ones.
//!
//! ```text
//!   session threads ── 10 ms of computing ──► waits for storage, if it is a bulk writer, and for a slot ◄─┐
//!                                                               ▼                                         │
//!                                             a turn on a thread of its own, at low priority ── others wait, or it is idle
//! ```
//! So short statements pay two looks at the clock, and the session threads stay free for them and for the requests of other
//! nodes, however long a sort goes without yielding.
//!
//! A turn is a scoped thread, because the statement borrows its session and because a thread cannot get its priority back. The
//! thread belongs to no runtime: the tasks that the statement spawns, and its timers, stay with the session threads.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Notify;

use super::Work;
use super::guard::receive;
use crate::session::admission::{self, Admission, IDLE_MAX, Slot};
use crate::session::shared::Shared;

/// How long a statement computes before it is long.
const SHORT_MAX: Duration = Duration::from_millis(10);
/// The length of a turn while others wait, and while nobody does. A turn ends only when the statement yields.
const TURN_MIN: Duration = Duration::from_millis(100);
const TURN_MAX: Duration = Duration::from_secs(1);

type Deadline = Option<tokio::time::Instant>;
type Statement<'a, T> = Pin<&'a mut (dyn Future<Output = Work<T>> + Send + 'a)>;

/// Runs a statement, or a part of one, under admission control.
///
/// # Errors
/// What the work raises; 57014 or fatal 57P01 if it must stop while it waits for a turn.
pub(super) async fn paced<T: Send>(shared: &Shared, deadline: Deadline, mut work: Statement<'_, T>) -> Work<T> {
    // A part that waited for a slot while the whole holds one could wait for ever.
    if shared.pacing.is_measured.swap(true, Ordering::Relaxed) {
        return work.await;
    }
    let _measured = Measured(shared);
    shared.pacing.is_ending.store(false, Ordering::Relaxed);
    let mut used = Duration::ZERO;
    let while_short = std::future::poll_fn(|context| {
        let began = Instant::now();
        if let Poll::Ready(result) = work.as_mut().poll(context) {
            return Poll::Ready(Some(result));
        }
        used += began.elapsed();
        if used < SHORT_MAX {
            Poll::Pending
        } else {
            Poll::Ready(None)
        }
    });
    match while_short.await {
        Some(result) => result,
        None => Box::pin(in_turns(shared, deadline, work)).await,
    }
}

/// Ends the measuring of a statement when it is dropped.
struct Measured<'a>(&'a Shared);

impl Drop for Measured<'_> {
    fn drop(&mut self) {
        self.0.pacing.is_measured.store(false, Ordering::Relaxed);
    }
}

/// Why a turn ended.
enum End<T> {
    Done(Work<T>),
    /// The statement can go on.
    Preempted,
    /// It waits to be woken.
    Idle,
}

async fn in_turns<T: Send>(shared: &Shared, deadline: Deadline, mut work: Statement<'_, T>) -> Work<T> {
    let runtime = Handle::current();
    let services = shared.services.upgrade();
    let Some(services) = services.filter(|_| runtime.runtime_flavor() == RuntimeFlavor::MultiThread) else {
        return work.await;
    };
    let (admission, signal) = (&services.registry.admission, Arc::new(Signal::default()));
    metrics::counter!("cambium_long_statements_total").increment(1);
    loop {
        let slot = match shared.pacing.is_ending.load(Ordering::Relaxed) {
            true => None,
            false => Some(await_turn(shared, deadline, admission).await?),
        };
        let turn = Turn {
            runtime: &runtime,
            admission,
            signal: &signal,
        };
        match tokio::task::block_in_place(|| turn.take_on_thread(slot, work.as_mut())) {
            End::Done(result) => return result,
            // The runtime can end this task only between two polls.
            End::Preempted => tokio::task::yield_now().await,
            End::Idle => signal.woken().await,
        }
    }
}

/// Waits for storage and for a slot, unless the statement must stop.
async fn await_turn(shared: &Shared, deadline: Deadline, admission: &Admission) -> Work<Slot> {
    let transaction = shared.transaction.lock().upgrade();
    let slot = async {
        if let Some(transaction) = transaction {
            transaction.pace_writes().await;
        }
        Ok(admission.acquire(shared.is_superuser()).await)
    };
    let slot = receive(shared, deadline, slot).await;
    // Tasks that the statement has started are told that it stops.
    slot.inspect_err(|_| shared.cancel.lock().cancel())
}

/// One turn of a statement.
struct Turn<'a> {
    runtime: &'a Handle,
    admission: &'a Admission,
    signal: &'a Arc<Signal>,
}

impl Turn<'_> {
    /// Takes the turn on a new thread, or on this one if the system gives none.
    fn take_on_thread<T: Send>(&self, mut slot: Option<Slot>, mut work: Statement<'_, T>) -> End<T> {
        let joined = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name("statement".into());
            let spawned = thread.spawn_scoped(scope, || {
                if slot.is_some() {
                    storage::priority::lower_this_thread();
                }
                self.take(slot.take(), work.as_mut())
            });
            spawned.map(std::thread::ScopedJoinHandle::join)
        });
        match joined {
            Ok(Ok(end)) => end,
            Ok(Err(panic)) => std::panic::resume_unwind(panic),
            Err(_) => self.take(slot, work),
        }
    }

    fn take<T>(&self, slot: Option<Slot>, mut work: Statement<'_, T>) -> End<T> {
        let (began, needs_slot) = (Instant::now(), slot.is_some());
        let waker = Waker::from(self.signal.clone());
        admission::hold(slot);
        let end = loop {
            self.signal.clear();
            // Each `block_on` is a new budget for tokio's cooperative scheduling.
            let poll = async { work.as_mut().poll(&mut Context::from_waker(&waker)) };
            if let Poll::Ready(result) = self.runtime.block_on(poll) {
                break End::Done(result);
            }
            if !self.signal.wait_for(IDLE_MAX) {
                break End::Idle;
            }
            let is_wanted = needs_slot && self.admission.has_waiters();
            let length = if is_wanted { TURN_MIN } else { TURN_MAX };
            if began.elapsed() >= length || (needs_slot && !admission::holds_slot()) {
                break End::Preempted;
            }
        };
        admission::hold(None);
        end
    }
}

/// The waker of a long statement. Its turn's thread waits for it, and between turns its task does.
#[derive(Default)]
struct Signal {
    is_set: Mutex<bool>,
    thread: Condvar,
    task: Notify,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        *self.is_set.lock() = true;
        self.thread.notify_one();
        self.task.notify_one();
    }
}

impl Signal {
    fn clear(&self) {
        *self.is_set.lock() = false;
    }

    /// Blocks until it is set, at most so long. Returns whether it is.
    fn wait_for(&self, timeout: Duration) -> bool {
        let mut is_set = self.is_set.lock();
        self.thread.wait_while_for(&mut is_set, |is_set| !*is_set, timeout);
        *is_set
    }

    /// Waits until it is set, and clears it.
    async fn woken(&self) {
        while !std::mem::take(&mut *self.is_set.lock()) {
            self.task.notified().await;
        }
    }
}
