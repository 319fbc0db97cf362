//! The differential tester: generated histories run on Cambium and on a reference, and every answer is compared.
//!
//! ```text
//!   seed → generate → step → run ─┬─ subject:   Cambium in the seed's variant ─┬─ compare ─ difference → shrink → SQL
//!             ↑                   └─ reference: PostgreSQL, or plain Cambium  ─┘     │
//!             └───────────── open transactions, failed definitions ──────────────────┘
//! ```
//!
//! Invariants
//!  D1  A history has one right outcome. The generator writes nothing that depends on the order of rows or of evaluation.
//!  D2  Before each step both servers hold the same data and the same open transactions. After an explained difference
//!      the runner restores that, or ends the history.
//!  D3  At most one statement waits for a lock, so there are no deadlocks, and no outcome depends on elapsed time.
//!
//! `docs/verification.md` says how to run, replay and extend it.

mod campaign;
mod compare;
mod generate;
mod history;
mod run;
mod servers;
mod shrink;
mod template;
mod wire;
mod writes;

use anyhow::Result;
use tests::{SEED, amount, fresh_seed};

use crate::campaign::Campaign;

#[test]
fn fixed_seeds_show_no_unexplained_difference() -> Result<()> {
    let campaign = Campaign {
        first_seed: SEED,
        statements: 8_000,
        history_statements: 500,
    };
    campaign.run()
}

#[test]
#[ignore = "run by make soak"]
fn long_fresh_seeds_show_no_unexplained_difference() -> Result<()> {
    let campaign = Campaign {
        first_seed: fresh_seed(),
        statements: amount("CAMBIUM_STATEMENTS", 1_000_000),
        history_statements: 2_500,
    };
    campaign.run()
}
