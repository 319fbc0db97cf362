//! UPDATE, DELETE and row locks.

use crate::generate::expression::Scope;
use crate::generate::schema::{Column, Kind, Table};
use crate::generate::values::{ID, SMALL};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::list;

pub const FEATURES: &[Feature] = &[
    feature("update", 900, update),
    feature("update_from", 70, update_from),
    feature("increment_and_read", 40, increment_and_read),
    feature("update_key", 80, update_key),
    feature("delete", 200, delete),
    feature("row_lock", 80, row_lock),
];

/// A SET list, and what it locks. `alias` qualifies the target's columns, unless it is empty.
pub fn assignments(g: &Generator, table: &Table, alias: &str, scope: &Scope, is_one_row: bool) -> (String, Effect) {
    let mut candidates: Vec<&Column> = table.writable().filter(|it| is_one_row || !it.is_unique).collect();
    let mut chosen = Vec::new();
    while !candidates.is_empty() && (chosen.is_empty() || g.chance(25)) {
        chosen.push(candidates.swap_remove(g.index(candidates.len())));
    }
    // The shrinker keeps the first assignment, so the effect stays true.
    chosen.sort_by_key(|column| column.kind == Kind::Json);
    let old = |name: &str| {
        if alias.is_empty() {
            name.to_owned()
        } else {
            format!("{alias}.{name}")
        }
    };
    let Some(first) = chosen.first() else {
        return (format!("id = {}", old("id")), Effect::Write);
    };
    let effect = if first.kind == Kind::Json && !table.locks_rows {
        Effect::PathWrite
    } else {
        Effect::Write
    };
    (
        list(
            chosen
                .iter()
                .map(|column| assignment(g, column, &old(&column.name), scope)),
        ),
        effect,
    )
}

fn assignment(g: &Generator, column: &Column, old: &str, scope: &Scope) -> String {
    let (name, sign) = (&column.name, g.pick(&["+", "+", "-"]));
    match (column.kind, g.index(10)) {
        (Kind::Json, 0..=8) => super::paths::assignment(g, name, old),
        (Kind::Int, 0..=4) => format!("{name} = {old} {sign} {}", g.slot(&SMALL)),
        (Kind::Numeric | Kind::Float, 0..=3) => format!("{name} = {old} {sign} {}", g.bare(column.kind)),
        (_, 5) => format!("{name} = DEFAULT"),
        (_, 6..=7) => format!("{name} = {}", g.expression(scope, column.kind, 1)),
        _ => format!("{name} = {}", g.value(column)),
    }
}

pub fn returning(g: &Generator, table: &Table, alias: &str) -> String {
    let scope = Scope::of(table, alias);
    g.maybe(35, || match g.chance(50) && alias.is_empty() {
        true => " RETURNING *".into(),
        false => format!(" RETURNING {}", g.key(&scope).0),
    })
}

pub fn update(g: &mut Generator) {
    let table = g.table();
    let (scope, is_one_row) = (Scope::of(&table, ""), g.chance(75));
    let (set, effect) = assignments(g, &table, "", &scope, is_one_row);
    let condition = if is_one_row {
        g.by_id(&scope)
    } else {
        g.condition(&scope)
    };
    g.emit(
        effect,
        &format!(
            "UPDATE {} SET {set} WHERE {condition}{}",
            table.name,
            returning(g, &table, "")
        ),
    );
}

fn update_from(g: &mut Generator) {
    let (table, source) = (g.table(), g.table());
    // With two partners it would be open which one a row takes its values from.
    if !source.has_key {
        return;
    }
    let scope = Scope::of(&table, "a").and(&source, "b");
    let (set, effect) = assignments(g, &table, "a", &scope, false);
    let condition = format!("b.id = a.id::int8 + {} AND {}", g.slot(&SMALL), g.test(&scope));
    let returning = returning(g, &table, "a");
    g.emit(
        effect,
        &format!(
            "UPDATE {} a SET {set} FROM {} b WHERE {condition}{returning}",
            table.name, source.name
        ),
    );
}

/// An increment of several rows that reads the same column of a neighbour, which it may have incremented already.
fn increment_and_read(g: &mut Generator) {
    let table = g.table();
    let is_number = |column: &&Column| matches!(column.kind, Kind::Int | Kind::Numeric) && !column.is_unique;
    let (true, Some(Column { name, .. })) = (table.has_key, table.writable().find(is_number)) else {
        return;
    };
    let (table, amount, distance) = (&table.name, g.slot(&SMALL), g.slot(&SMALL));
    let neighbour = format!("SELECT b.{name} FROM {table} b WHERE b.id = a.id::int8 - {distance}");
    g.emit(
        Effect::Write,
        &format!("UPDATE {table} a SET {name} = a.{name} + {amount} RETURNING a.id, ({neighbour})"),
    );
}

fn update_key(g: &mut Generator) {
    let table = g.table();
    let (new, old) = (g.slot(&ID), g.slot(&ID));
    g.emit(
        Effect::Write,
        &format!(
            "UPDATE {} SET id = {new} WHERE id = {old}{}",
            table.name,
            returning(g, &table, "")
        ),
    );
}

fn delete(g: &mut Generator) {
    let table = g.table();
    let scope = Scope::of(&table, "");
    let condition = match g.index(10) {
        0 => format!("id > {} AND {}", g.slot(&ID), g.condition(&scope)),
        1 => "(id > 12 OR id <> round(id))".into(),
        _ => g.by_id(&scope),
    };
    g.emit(
        Effect::Write,
        &format!(
            "DELETE FROM {} WHERE {condition}{}",
            table.name,
            returning(g, &table, "")
        ),
    );
}

fn row_lock(g: &mut Generator) {
    let table = g.table();
    let scope = Scope::of(&table, "");
    let condition = if g.chance(75) { g.by_id(&scope) } else { g.test(&scope) };
    let mode = g.pick(&["UPDATE", "UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"]);
    g.emit(
        Effect::Write,
        &format!("SELECT * FROM {} WHERE {condition} FOR {mode}", table.name),
    );
}
