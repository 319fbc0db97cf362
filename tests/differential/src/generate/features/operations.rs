//! Restarts, dumps and comparisons of all tables.

use crate::generate::{Feature, Generator, feature};
use crate::history::{SESSIONS, Step};

pub const FEATURES: &[Feature] = &[
    feature("compare_tables", 20, |g| g.steps.push(Step::CompareTables)),
    feature("restart", 3, |g| reconnect(g, g.pick(&[Step::Crash, Step::Check]))),
    feature("dump", 3, |g| reconnect(g, Step::Dump)),
];

fn reconnect(g: &mut Generator, step: Step) {
    g.steps.extend([step, Step::CompareTables]);
    g.is_open = [false; SESSIONS];
    super::sessions::configure(g);
}
