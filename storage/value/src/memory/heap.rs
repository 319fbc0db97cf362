//! The real size of the heap, counted by the allocator.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering};

use super::limits;

/// How far a thread's own count may drift before it is added to the shared one, which all threads would contend for.
const DRIFT_BYTES_MAX: isize = 128 << 10;

/// Bytes allocated. It may be negative for a moment, when one thread frees what another has not reported.
static ALLOCATED: AtomicIsize = AtomicIsize::new(0);

/// Bytes set aside for allocations under way. Until those end they may be in [`ALLOCATED`] too, so only admissions count
/// them: otherwise one large value would make the heap look exhausted to every other statement.
static ADMITTED: AtomicUsize = AtomicUsize::new(0);

/// What a thread has allocated and not yet reported.
struct Drift(Cell<isize>);

impl Drop for Drift {
    fn drop(&mut self) {
        ALLOCATED.fetch_add(self.0.get(), Ordering::Relaxed);
    }
}

thread_local! {
    static DRIFT: Drift = const { Drift(Cell::new(0)) };
}

#[inline(always)]
fn count(bytes: isize) {
    let counted = DRIFT.try_with(|drift| {
        let sum = drift.0.get() + bytes;
        if sum > -DRIFT_BYTES_MAX && sum < DRIFT_BYTES_MAX {
            drift.0.set(sum);
        } else {
            drift.0.set(0);
            ALLOCATED.fetch_add(sum, Ordering::Relaxed);
        }
    });
    // The thread is exiting.
    if counted.is_err() {
        ALLOCATED.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// An allocator that counts what another one allocates.
pub struct Counted<A>(pub A);

// SAFETY: every call is passed on unchanged, and counting neither allocates nor panics.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Counted<A> {
    #[inline(always)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promises are passed on.
        let block = unsafe { self.0.alloc(layout) };
        if !block.is_null() {
            count(layout.size() as isize);
        }
        block
    }

    #[inline(always)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promises are passed on.
        let block = unsafe { self.0.alloc_zeroed(layout) };
        if !block.is_null() {
            count(layout.size() as isize);
        }
        block
    }

    #[inline(always)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        // SAFETY: the caller's promises are passed on.
        unsafe { self.0.dealloc(block, layout) }
    }

    #[inline(always)]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller's promises are passed on.
        let block = unsafe { self.0.realloc(block, layout, size) };
        if !block.is_null() {
            count(size as isize - layout.size() as isize);
        }
        block
    }
}

/// Bytes on the heap. Zero in a program whose allocator is not [`Counted`].
pub fn allocated() -> usize {
    usize::try_from(ALLOCATED.load(Ordering::Relaxed)).unwrap_or(0)
}

/// Whether the heap could grow by so many bytes within the budget. The caches are emptied if that makes the room.
pub fn has_room(bytes: usize) -> bool {
    let lacking = || allocated().saturating_add(bytes).saturating_sub(limits().heap);
    match lacking() {
        0 => true,
        bytes => super::caches::give_up(bytes) && lacking() == 0,
    }
}

/// Room on the heap that other admissions cannot count on until this is dropped.
#[derive(Debug, Default)]
#[must_use = "the room is given up when this is dropped"]
pub struct Admission(usize);

/// Sets room aside for an allocation that is about to be made; `None` if there is none.
pub fn admit(bytes: usize) -> Option<Admission> {
    let add = |admitted: usize| admitted.checked_add(bytes).filter(|sum| has_room(*sum));
    let added = ADMITTED.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
    added.ok().map(|_| Admission(bytes))
}

impl Drop for Admission {
    fn drop(&mut self) {
        if self.0 != 0 {
            ADMITTED.fetch_sub(self.0, Ordering::Relaxed);
        }
    }
}
