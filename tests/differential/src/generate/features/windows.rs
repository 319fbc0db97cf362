//! Window functions and frames.

use super::aggregates::simple_aggregate;
use super::queries::{direction, source};
use crate::generate::expression::Scope;
use crate::generate::values::SMALL;
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;

pub const FEATURES: &[Feature] = &[
    feature("windows", 100, over_peers),
    feature("row_windows", 80, over_rows),
];

fn partition(g: &Generator, scope: &Scope) -> String {
    g.maybe(50, || format!("PARTITION BY {} ", g.key(scope).0))
}

fn frame(g: &Generator, unit: &str, exclusions: &[&str]) -> String {
    let start = g.pick(&[
        "UNBOUNDED PRECEDING".into(),
        format!("{} PRECEDING", g.slot(&SMALL)),
        "CURRENT ROW".into(),
    ]);
    let end = g.pick(&[
        "UNBOUNDED FOLLOWING".into(),
        format!("{} FOLLOWING", g.slot(&SMALL)),
        "CURRENT ROW".into(),
    ]);
    let exclude = g.maybe(30, || format!(" EXCLUDE {}", g.pick(exclusions)));
    g.maybe(70, || format!(" {unit} BETWEEN {start} AND {end}{exclude}"))
}

/// Functions that treat rows with equal sort keys alike.
fn over_peers(g: &mut Generator) {
    let (from, scope) = source(g);
    let call = match g.chance(35) {
        true => g
            .pick(&["rank()", "dense_rank()", "percent_rank()", "cume_dist()"])
            .into(),
        false => simple_aggregate(g, &scope),
    };
    let (key, unit) = if g.chance(30) {
        ("a.id".into(), "RANGE")
    } else {
        (g.key(&scope).0, "GROUPS")
    };
    let frame = frame(g, unit, &["CURRENT ROW", "GROUP", "TIES"]);
    let window = format!("{}ORDER BY {key}{}{frame}", partition(g, &scope), direction(g));
    g.emit(
        Effect::Read,
        &format!("SELECT a.id, {call} OVER ({window}) FROM {from}"),
    );
}

/// Functions that need one order of the rows.
fn over_rows(g: &mut Generator) {
    let table = g.table();
    if !table.has_key {
        return;
    }
    let scope = Scope::of(&table, "");
    let value = g.key(&scope).0;
    let call = match g.index(7) {
        0 => "row_number()".into(),
        1 => format!("ntile({})", g.slot(&SMALL)),
        2 => format!("{}({value}, {})", g.pick(&["lag", "lead"]), g.slot(&SMALL)),
        3 => format!("{}({value})", g.pick(&["first_value", "last_value"])),
        4 => format!("nth_value({value}, {})", g.slot(&SMALL)),
        _ => simple_aggregate(g, &scope),
    };
    let order = g.maybe(50, || format!("{}{}, ", g.key(&scope).0, direction(g)));
    let window = format!(
        "{}ORDER BY {order}id{}",
        partition(g, &scope),
        frame(g, "ROWS", &["CURRENT ROW"])
    );
    g.emit(
        Effect::Read,
        &format!("SELECT id, {call} OVER ({window}) FROM {}", table.name),
    );
}
