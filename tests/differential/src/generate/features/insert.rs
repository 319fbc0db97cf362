//! INSERT, upserts and MERGE.

use super::update::{assignments, returning};
use crate::generate::expression::Scope;
use crate::generate::schema::{Column, Table};
use crate::generate::values::{ID, ODD_ID};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::{choice, list};

pub const FEATURES: &[Feature] = &[
    feature("insert", 550, insert),
    feature("insert_select", 50, insert_select),
    feature("upsert", 450, upsert),
    feature("merge", 100, merge),
];

/// The values of all writable columns, each of which the shrinker removes with its column.
pub fn row(g: &Generator, table: &Table, id: &str) -> String {
    row_of(g, table, id, Generator::any_value)
}

fn row_of(g: &Generator, table: &Table, id: &str, value: fn(&Generator, &Column) -> String) -> String {
    let mut row = format!("({id}");
    for column in table.writable() {
        let value = if g.chance(12) {
            "DEFAULT".into()
        } else {
            value(g, column)
        };
        row += &choice(&column.name, &format!(", {value}"), "");
    }
    row + ")"
}

fn column_list(table: &Table) -> String {
    let names = table
        .writable()
        .map(|column| choice(&column.name, &format!(", {}", column.name), ""));
    format!("(id{})", names.collect::<String>())
}

/// An INSERT of rows made by [`row`].
pub fn values(table: &Table, rows: &[String]) -> String {
    format!(
        "INSERT INTO {} {} VALUES {}",
        table.name,
        column_list(table),
        list(rows.iter().cloned())
    )
}

/// A table with some of its columns, so that the others take their defaults.
fn some_columns(g: &Generator, table: &Table) -> Table {
    let (mut table, percent) = (table.clone(), g.pick(&[100, 100, 50]));
    table.columns.retain(|column| column.name == "id" || g.chance(percent));
    table
}

fn insert(g: &mut Generator) {
    let table = g.table();
    let named = some_columns(g, &table);
    let id = || g.slot(if g.chance(6) { &ODD_ID } else { &ID });
    let rows: Vec<_> = (0..g.pick(&[1, 1, 1, 2])).map(|_| row(g, &named, &id())).collect();
    let conflict = g.maybe(55, || " ON CONFLICT DO NOTHING".into());
    g.emit(
        Effect::Write,
        &format!("{}{conflict}{}", values(&named, &rows), returning(g, &table, "")),
    );
}

fn insert_select(g: &mut Generator) {
    let (table, source) = (some_columns(g, &g.table()), g.table());
    if !table.has_key || !source.has_key {
        return;
    }
    let scope = Scope::of(&source, "a");
    let output = |name: &str, kind| choice(name, &format!(", {}", g.expression(&scope, kind, 1)), "");
    let outputs: String = table
        .writable()
        .map(|column| output(&column.name, column.kind))
        .collect();
    let query = format!(
        "SELECT a.id{outputs} FROM {} a WHERE {} ORDER BY a.id",
        source.name,
        g.condition(&scope)
    );
    let text = format!(
        "INSERT INTO {} {} {query} ON CONFLICT DO NOTHING",
        table.name,
        column_list(&table)
    );
    g.emit(Effect::Write, &text);
}

fn upsert(g: &mut Generator) {
    let table = g.table();
    if !table.has_key {
        return;
    }
    let named = some_columns(g, &table);
    let target = g.pick_any(&table.conflict_targets).filter(|_| g.chance(40));
    let target = target.map_or("(id)", String::as_str);
    let scope = Scope::of(&table, &table.name).and(&table, "excluded");
    let (set, effect) = match g.pick_any(table.writable()).filter(|_| g.chance(35)) {
        Some(column) => (format!("{0} = excluded.{0}", column.name), Effect::Write),
        None => assignments(g, &table, &table.name, &scope, true),
    };
    let only = g.maybe(25, || match g.chance(25) {
        true => format!(" WHERE {}.* IS DISTINCT FROM excluded.*", table.name),
        false => format!(" WHERE {}", g.test(&scope)),
    });
    let insert = values(&named, &[row(g, &named, &g.slot(&ID))]);
    let returning = returning(g, &table, "");
    g.emit(
        effect,
        &format!("{insert} ON CONFLICT {target} DO UPDATE SET {set}{only}{returning}"),
    );
}

fn merge(g: &mut Generator) {
    let table = g.table();
    let scope = Scope::of(&table, "a");
    let (set, effect) = assignments(g, &table, "a", &scope, true);
    let delete = g.maybe(30, || format!(" WHEN MATCHED AND {} THEN DELETE", g.test(&scope)));
    let insert = g.maybe(70, || {
        format!(
            " WHEN NOT MATCHED THEN INSERT {} VALUES {}",
            column_list(&table),
            row_of(g, &table, "s.id", Generator::value)
        )
    });
    let source = format!("(VALUES ({}::int)) s (id) ON a.id = s.id", g.slot(&ID));
    let text = format!(
        "MERGE INTO {} a USING {source}{delete} WHEN MATCHED THEN UPDATE SET {set}{insert}",
        table.name
    );
    g.emit(effect, &text);
}
