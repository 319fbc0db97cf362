//! Transaction blocks, which stay open while other sessions take their turns, and races for one row.

use crate::generate::{Feature, Generator, feature};
use crate::history::{Isolation, Step};

pub const FEATURES: &[Feature] = &[
    feature("begin", 200, begin),
    feature("commit", 1200, end),
    feature("savepoints", 200, savepoint),
    feature("races", 300, race),
    feature("repeatable_read", 0, |_| {}),
    feature("serializable", 0, |_| {}),
];

fn begin(g: &mut Generator) {
    let isolation = match g.index(4) {
        0 if g.has("repeatable_read") => Isolation::RepeatableRead,
        1 if g.has("serializable") => Isolation::Serializable,
        _ => Isolation::ReadCommitted,
    };
    g.steps.push(Step::Begin(g.session, isolation));
}

fn end(g: &mut Generator) {
    if g.is_open[g.session.0] {
        g.control(if g.chance(80) { "COMMIT" } else { "ROLLBACK" });
    }
}

fn savepoint(g: &mut Generator) {
    if !g.is_open[g.session.0] {
        return;
    }
    g.control("SAVEPOINT s");
    write(g);
    g.control(g.pick(&["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"]));
}

fn write(g: &mut Generator) {
    if g.chance(50) {
        super::paths::update(g)
    } else {
        super::update::update(g)
    }
}

/// Two transactions take turns on the row in focus.
fn race(g: &mut Generator) {
    let sessions = [
        g.session,
        g.pick_any(g.session.others()).expect("there are several sessions"),
    ];
    for session in sessions {
        g.session = session;
        begin(g);
    }
    let mut first = None;
    for turn in 0..g.number(2..=5) {
        g.session = sessions[turn as usize % 2];
        match (g.index(6), g.recent.front().cloned()) {
            (0, _) => super::queries::lookup(g),
            (1..=2, Some(last)) if turn > 0 => g.steps.push(Step::Run(g.session, last)),
            _ => write(g),
        }
        first = first.or_else(|| g.steps.last().filter(|step| matches!(step, Step::Run(..))).cloned());
    }
    g.control("COMMIT");
    // The first statement again, to see what has changed under it.
    g.steps.extend(first);
    g.session = if g.session == sessions[0] {
        sessions[1]
    } else {
        sessions[0]
    };
    g.control("COMMIT");
}
