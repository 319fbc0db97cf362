//! Literals that read the clock, in expressions whose value does not depend on it.

use crate::generate::values::{ID, SMALL};
use crate::generate::{Feature, Generator, feature};
use crate::history::{Effect, Protocol, Step};

pub const FEATURES: &[Feature] = &[feature("clock", 50, clock)];

fn clock(g: &mut Generator) {
    let (word, ty, same) = g.pick(&[
        ("now", "timestamptz", "now()"),
        ("now", "timestamptz", "current_timestamp"),
        ("now", "timestamp", "localtimestamp"),
        ("today", "date", "current_date"),
        ("tomorrow", "date", "(current_date + 1)"),
    ]);
    let literal = g.pick(&[
        format!("{ty} '{word}'"),
        format!("'{word}'::{ty}"),
        format!("coalesce('{word}', {same})"),
    ]);
    let text = match g.chance(50) {
        true => format!("SELECT {literal} - {same}, {}", g.slot(&SMALL)),
        false => format!(
            "SELECT id FROM {} WHERE id >= {} AND {literal} = {same}",
            g.table().name,
            g.slot(&ID)
        ),
    };
    g.emit(Effect::Read, &text);
    // A prepared statement keeps the time at which it was parsed.
    if let (Some(Step::Run(_, sent)), Some(kept)) = (g.steps.last_mut(), g.recent.front_mut())
        && sent.protocol == Protocol::Named
    {
        (sent.protocol, kept.protocol) = (Protocol::Unnamed, Protocol::Unnamed);
    }
}
