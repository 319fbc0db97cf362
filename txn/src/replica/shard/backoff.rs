//! Backoff: whether a shard is drained now, and for how long. A pure core: the caller passes the time.
//!
//! A drain delays new transactions, so it is tried only when it may succeed. Transactions that have outlasted one window
//! are *blockers*, and no drain begins while one of them is left. If they turn out to have been short after all, the next
//! window is twice as long: a stream of overlapping transactions meets a window that they fit in.

use std::fmt;
use std::time::Duration;

use tokio::time::Instant;

use crate::replica::command::TransactionId;

/// The first window.
const WINDOW_MIN: Duration = Duration::from_millis(500);
/// After a drain in vain the shard stays open so many times as long as it was closed.
const REST_FACTOR: u32 = 3;
/// Transactions that a message names.
const NAMED_MAX: usize = 3;

/// How much delay of new transactions a change is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// It only improves the balance.
    Low,
    /// An operator waits for it, or a limit is exceeded.
    High,
}

impl Urgency {
    fn window_max(self) -> Duration {
        match self {
            Urgency::Low => Duration::from_secs(2),
            Urgency::High => Duration::from_secs(4),
        }
    }
}

/// A transaction that depends on the epoch of a shard's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct User {
    pub(crate) transaction: TransactionId,
    /// Its process id; 0 if an earlier leader has prepared it.
    pub(crate) session: u32,
    /// When it first used the shard.
    pub(crate) since: Instant,
}

/// The transactions that a change waits for, oldest first. None if it only waits for its next attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Blockers(Vec<User>);

impl fmt::Display for Blockers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return write!(f, "its next attempt");
        }
        for (index, user) in self.0.iter().take(NAMED_MAX).enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}transaction {}", user.transaction)?;
            if user.session != 0 {
                write!(f, " of process {}", user.session)?;
            }
        }
        match self.0.len().saturating_sub(NAMED_MAX) {
            0 => Ok(()),
            count => write!(f, " and {count} more"),
        }
    }
}

/// What earlier drains of a shard have shown.
pub(super) struct Backoff {
    window: Duration,
    blockers: Blockers,
    not_before: Option<Instant>,
}

impl Default for Backoff {
    fn default() -> Backoff {
        Backoff {
            window: WINDOW_MIN,
            blockers: Blockers::default(),
            not_before: None,
        }
    }
}

impl Backoff {
    /// Returns the window of a drain that begins now, or else what it waits for.
    pub(super) fn plan(&mut self, now: Instant, users: &[User], urgency: Urgency) -> Result<Duration, Blockers> {
        let is_left = |blocker: &&User| users.iter().any(|user| user.transaction == blocker.transaction);
        let left: Vec<User> = self.blockers.0.iter().filter(is_left).copied().collect();
        if !left.is_empty() {
            return Err(Blockers(left));
        }
        let window_max = urgency.window_max();
        if let Some(oldest) = std::mem::take(&mut self.blockers).0.first() {
            let was_short = now.saturating_duration_since(oldest.since) <= 2 * window_max;
            self.window = if was_short { 2 * self.window } else { WINDOW_MIN };
        }
        self.window = self.window.min(window_max);
        let is_old = |user: &&User| now.saturating_duration_since(user.since) > self.window;
        let old: Vec<User> = users.iter().filter(is_old).copied().collect();
        if !old.is_empty() {
            return Err(self.block(old));
        }
        match self.not_before {
            Some(not_before) if now < not_before => Err(Blockers::default()),
            Some(_) | None => Ok(self.window),
        }
    }

    /// Notes transactions that have outlasted the window.
    pub(super) fn block(&mut self, mut users: Vec<User>) -> Blockers {
        users.sort_unstable_by_key(|user| (user.since, user.transaction));
        self.blockers = Blockers(users);
        self.blockers.clone()
    }

    /// Notes that the shard was closed for a time, and is open again.
    pub(super) fn reopened(&mut self, closed_at: Instant, now: Instant) {
        self.not_before = Some(now + REST_FACTOR * now.saturating_duration_since(closed_at));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn user(transaction: TransactionId, since: Instant) -> User {
        User {
            transaction,
            session: 7,
            since,
        }
    }

    #[test]
    fn a_long_transaction_delays_others_once_at_most() {
        let (mut backoff, start) = (Backoff::default(), Instant::now());
        let long = [user(1, start)];
        assert_eq!(backoff.plan(start, &long, Urgency::High), Ok(WINDOW_MIN));
        backoff.block(long.into());
        backoff.reopened(start, start + WINDOW_MIN);
        for seconds in [1, 5, 3600] {
            let waited = backoff.plan(start + ms(seconds * 1000), &long, Urgency::High);
            assert_eq!(waited.unwrap_err().to_string(), "transaction 1 of process 7");
        }
        let after = backoff.plan(start + ms(3_601_000), &[], Urgency::High);
        assert_eq!(after, Ok(WINDOW_MIN), "a longer window would not have helped");
    }

    #[test]
    fn the_window_grows_until_overlapping_transactions_fit() {
        let (mut backoff, start) = (Backoff::default(), Instant::now());
        // One begins every 100 ms, and each takes 1.5 s.
        let window = (15..100).find_map(|tick| {
            let users: Vec<User> = (tick - 14..=tick).map(|id| user(id, start + ms(id * 100))).collect();
            backoff.plan(start + ms(tick * 100), &users, Urgency::Low).ok()
        });
        assert_eq!(window, Some(ms(2000)));
    }

    #[test]
    fn a_shard_stays_open_for_most_of_the_time() {
        let (mut backoff, start) = (Backoff::default(), Instant::now());
        backoff.reopened(start, start + ms(500));
        let resting = backoff.plan(start + ms(1999), &[], Urgency::High);
        assert_eq!(resting.unwrap_err().to_string(), "its next attempt");
        assert!(backoff.plan(start + ms(2000), &[], Urgency::High).is_ok());
    }

    #[test]
    fn the_oldest_blockers_are_named() {
        let start = Instant::now();
        let users = (1..=5).rev().map(|id| user(id, start + ms(id))).collect();
        let text = Backoff::default().block(users).to_string();
        assert!(text.starts_with("transaction 1 of process 7, transaction 2 "), "{text}");
        assert!(text.ends_with("transaction 3 of process 7 and 2 more"), "{text}");
    }
}
