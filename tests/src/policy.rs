//! Rules that all tests share: the hang guard, skipping, seeds, sizes of long runs, and bounds on time.
//!
//! | name of a test | run by | may fail on |
//! |---|---|---|
//! | `long_…`, ignored | `make soak` | outcome and order; seeds are fresh |
//! | `timed_…`, ignored | `make bench` | elapsed time too |
//! | any other | `make test` | outcome and order; seeds are fixed |

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::Duration;

/// Guards against hangs. No wait of a passing test comes near it, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(180);

/// Seed of the short forms.
pub const SEED: u64 = 1;

/// Returns the seed of a long form, and prints it: `CAMBIUM_SEED`, or a random one.
pub fn fresh_seed() -> u64 {
    let seed = amount("CAMBIUM_SEED", rand::random());
    println!("CAMBIUM_SEED={seed}");
    seed
}

/// Returns the number in an environment variable, or a default if it is not set.
///
/// # Panics
/// If it is set to anything but a number.
pub fn amount<T: std::str::FromStr>(variable: &str, default: T) -> T {
    match std::env::var(variable) {
        Ok(text) => text
            .parse()
            .unwrap_or_else(|_| panic!("{variable}={text} is not a number")),
        Err(_) => default,
    }
}

/// Reports that the running test lacks a prerequisite. `scripts/test` counts it as skipped.
///
/// # Panics
/// Where `CI` is set: there every prerequisite has to be present.
pub fn skip(missing: &str) {
    let is_ci = std::env::var("CI").is_ok_and(|value| !matches!(value.as_str(), "" | "0" | "false"));
    assert!(!is_ci, "this test needs {missing} (scripts/install tests)");
    let thread = std::thread::current();
    let line = format!("\nSKIPPED {}: needs {missing}\n", thread.name().unwrap_or("a test"));
    // The test harness hides what `eprintln!` prints in a passing test, but not what is written to the handle.
    let written = std::io::stderr().write_all(line.as_bytes());
    written.expect("standard error is open");
}

/// Runs a command that succeeds where a prerequisite is installed. If it fails, calls [`skip`] and returns true.
pub fn is_missing(prerequisite: &str, probe: &mut Command) -> bool {
    let status = probe.stdout(Stdio::null()).stderr(Stdio::null()).status();
    let is_missing = !status.is_ok_and(|status| status.success());
    if is_missing {
        skip(prerequisite);
    }
    is_missing
}

/// As [`is_missing`], for a client program of PostgreSQL, which has to be of version 15.
pub fn is_client_missing(program: &str) -> bool {
    let version = Command::new(program).arg("--version").output();
    let is_missing = !version.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(") 15."));
    if is_missing {
        skip(&format!("{program} of PostgreSQL 15"));
    }
    is_missing
}

/// Prints a measured time with its bound. For `timed_…` tests only.
///
/// # Panics
/// If the time is above the bound.
#[track_caller]
pub fn within(what: &str, took: Duration, bound: Duration) {
    println!("{took:>10.1?} of at most {bound:?}: {what}");
    assert!(took <= bound, "{what}: {took:?} is more than {bound:?}");
}
