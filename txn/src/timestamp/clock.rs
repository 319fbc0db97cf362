//! Clock: the time of day, for whoever writes it down. Durations are measured by `tokio::time`.
//!
//! Both can be those of a simulation: tokio's clock stands still while a paused runtime has work, and the time of day is
//! then told by whoever runs it.

use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

static SIMULATED: OnceLock<fn() -> u64> = OnceLock::new();

/// From now on the time of day is what `clock` says: milliseconds since 1970. For simulations; the first call counts.
pub fn simulate(clock: fn() -> u64) {
    // A process simulates with one clock or none.
    let _ = SIMULATED.set(clock);
}

/// Milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    if let Some(clock) = SIMULATED.get() {
        return clock();
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_millis() as u64
}

/// Microseconds since 1970.
pub(crate) fn now_us() -> u64 {
    if let Some(clock) = SIMULATED.get() {
        return clock() * 1000;
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_micros() as u64
}
