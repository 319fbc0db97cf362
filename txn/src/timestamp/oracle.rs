//! Oracle: where commit and snapshot timestamps come from (PROTOCOL.md T1).
//!
//! A timestamp is 44 bits of milliseconds since 1970 and a 20-bit counter, drawn from one atomic, so that each is above
//! every earlier one of the node. None is handed out at or above the *bound*, which the meta group keeps durable ahead
//! of the clock; a restart begins at the bound, hence above everything handed out before.
//!
//! The counter starts at the clock's microsecond ([`super::wall`]).
//!
//! Only the leader of the meta group draws from it; [`crate::timestamp::timestamps`] is where everybody asks.
//!
//! ```text
//!   last ──► drawn so far        near the bound the clock is no longer followed, only counted,
//!   ...........................  so that a draw never has to wait for the disk: the counter has
//!   clock ─►            bound ─► room for a billion draws while the next bound is on its way
//! ```
//!
//! Invariants
//!  T1a  `last < bound`, and `bound` is durable before it is installed.
//!  T1b  A draw returns more than every draw that returned before it was called.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::clock::now_us;
use super::wall::{self, Ahead};

/// Bits of a timestamp that count within one millisecond.
pub(crate) const COUNTER_BITS: u32 = 20;
/// How far ahead of the clock the bound is leased.
const LEASE_MS: u64 = 10_000;
/// The bound is extended when the clock comes this close to it.
const EXTEND_MS: u64 = 5_000;
/// The clock is followed up to this distance from the bound.
const FOLLOW_MS: u64 = 1_000;

/// Hands out timestamps. A new one hands out nothing before [`Self::install`].
#[derive(Default)]
pub(crate) struct Oracle {
    last: AtomicU64,
    bound: AtomicU64,
    extending: AtomicBool,
    ahead: Ahead,
}

/// The clock in milliseconds since 1970.
pub(crate) fn clock_ms() -> u64 {
    crate::timestamp::clock::now_ms()
}

/// The clock in timestamp units.
pub(crate) fn clock() -> u64 {
    clock_ms() << COUNTER_BITS
}

impl Oracle {
    /// Begins above a durable bound read back: whatever was handed out is below.
    pub(crate) fn begin_at(&self, bound: u64) {
        self.last.fetch_max(bound, Ordering::AcqRel);
        self.bound.fetch_max(bound, Ordering::AcqRel);
    }

    /// So many timestamps in a row, above every one drawn before: the first of them. `None` if the lease is used up (the meta
    /// group does not answer).
    pub(crate) fn draw(&self, count: u32) -> Option<u64> {
        let before_us = now_us();
        let first = self.draw_at(wall::timestamp(before_us), count)?;
        if wall::time_us(first) > before_us {
            self.ahead.maybe_note(first + u64::from(count.max(1)) - 1, now_us());
        }
        Some(first)
    }

    /// Whether the bound is far enough ahead for timestamps to follow the clock.
    pub(crate) fn follows_clock(&self) -> bool {
        clock() + ((FOLLOW_MS + EXTEND_MS / 2) << COUNTER_BITS) < self.bound.load(Ordering::Acquire)
    }

    /// When timestamps that ran ahead of the clock were allocated.
    pub(crate) fn ahead(&self) -> &Ahead {
        &self.ahead
    }

    fn draw_at(&self, clock: u64, count: u32) -> Option<u64> {
        let rest = u64::from(count.max(1)) - 1;
        let bound = self.bound.load(Ordering::Acquire);
        let follow = bound.saturating_sub(FOLLOW_MS << COUNTER_BITS);
        let mut last = self.last.load(Ordering::Acquire);
        loop {
            let next = if clock < follow {
                (last + 1).max(clock)
            } else {
                last + 1
            };
            if next + rest >= bound {
                return None;
            }
            match self
                .last
                .compare_exchange_weak(last, next + rest, Ordering::AcqRel, Ordering::Acquire)
            {
                Ok(_) => return Some(next),
                Err(newer) => last = newer,
            }
        }
    }

    /// Another node has drawn this one.
    pub(crate) fn observe(&self, drawn: u64) {
        self.last.fetch_max(drawn, Ordering::AcqRel);
    }

    /// The newest timestamp drawn, or heard of: whatever is drawn from now on is above it.
    pub(crate) fn newest(&self) -> u64 {
        self.last.load(Ordering::Acquire)
    }

    /// The bound to make durable next, if it is time and nobody else is at it. The caller must call [`Self::install`] or
    /// [`Self::extension_failed`].
    pub(crate) fn next_bound(&self) -> Option<u64> {
        let clock = clock().max(self.newest());
        if clock + (EXTEND_MS << COUNTER_BITS) < self.bound.load(Ordering::Acquire) {
            return None;
        }
        if self.extending.swap(true, Ordering::AcqRel) {
            return None;
        }
        Some(clock + (LEASE_MS << COUNTER_BITS))
    }

    /// Makes a durable bound the limit.
    pub(crate) fn install(&self, bound: u64) {
        self.bound.fetch_max(bound, Ordering::AcqRel);
        self.extending.store(false, Ordering::Release);
    }

    /// The bound could not be made durable; somebody may try again.
    pub(crate) fn extension_failed(&self) {
        self.extending.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_drawn_before_a_bound_is_durable() {
        let oracle = Oracle::default();
        oracle.begin_at(7);
        assert_eq!(oracle.draw(1), None);
        let bound = oracle.next_bound().expect("no bound is installed");
        assert_eq!(oracle.next_bound(), None, "one extension at a time");
        oracle.install(bound);
        assert!(
            oracle
                .draw(1)
                .is_some_and(|timestamp| timestamp > 7 && timestamp < bound)
        );
        assert_eq!(oracle.next_bound(), None, "the new bound is far enough ahead");
    }

    #[test]
    fn a_clock_that_goes_back_or_runs_ahead_never_repeats_a_timestamp() {
        let oracle = Oracle::default();
        oracle.install(100_000 << COUNTER_BITS);
        let first = oracle.draw_at(50_000 << COUNTER_BITS, 1).unwrap();
        let second = oracle.draw_at(10 << COUNTER_BITS, 3).unwrap();
        let third = oracle.draw_at(99_999 << COUNTER_BITS, 1).unwrap();
        assert_eq!((second, third), (first + 1, first + 4));
        assert_eq!(oracle.draw_at(60_000 << COUNTER_BITS, 1), Some(60_000 << COUNTER_BITS));
    }

    #[test]
    fn a_restart_begins_above_everything_handed_out() {
        let oracle = Oracle::default();
        oracle.install(oracle.next_bound().unwrap());
        let newest = (0..1000).filter_map(|_| oracle.draw(1)).max().unwrap();
        let durable = oracle.bound.load(Ordering::Acquire);
        let restarted = Oracle::default();
        restarted.begin_at(durable);
        restarted.install(restarted.next_bound().unwrap());
        assert!(restarted.draw(1).unwrap() > newest);
    }
}
