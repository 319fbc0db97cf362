//! GIN indexes, and the conditions that they answer.

use crate::generate::schema::Kind;
use crate::generate::values::{ARRAY, KEY, MEMBER, PATCH};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;

pub const FEATURES: &[Feature] = &[feature("gin", 25, index), feature("containment", 200, search)];

const INDEXES_MAX: usize = 3;

fn is_searched(kind: Kind) -> bool {
    matches!(kind, Kind::Json | Kind::Array)
}

fn index(g: &mut Generator) {
    let position = g.table_index();
    let table = g.schema.tables[position].clone();
    let column = g.pick_any(table.columns.iter().filter(|column| is_searched(column.kind)));
    let Some(column) = column.filter(|_| table.indexes.len() < INDEXES_MAX) else {
        return;
    };
    let key = match (column.kind, g.index(5)) {
        (Kind::Json, 0) => format!("({} -> 'o')", column.name),
        (Kind::Json, 1) => format!("{} jsonb_path_ops", column.name),
        _ => column.name.clone(),
    };
    let (name, only) = (g.name("i"), g.maybe(15, || " WHERE id > 3".into()));
    let how = if !table.is_partitioned && g.chance(25) {
        "CONCURRENTLY "
    } else {
        ""
    };
    g.define(&format!(
        "CREATE INDEX {how}{name} ON public.{} USING gin ({key}){only}",
        table.name
    ));
    g.schema.tables[position].indexes.push(name);
}

fn search(g: &mut Generator) {
    let table = g.table();
    let Some(column) = g.pick_any(table.columns.iter().filter(|column| is_searched(column.kind))) else {
        return;
    };
    let test = || match column.kind {
        Kind::Json => document_test(g, &column.name),
        _ => format!(
            "{} {} {}::int[]",
            column.name,
            g.pick(&["@>", "<@", "&&", "="]),
            g.slot(&ARRAY)
        ),
    };
    let more = g.maybe(30, || format!(" {} {}", g.pick(&["AND", "OR"]), test()));
    let text = format!(
        "SELECT id FROM {} WHERE ({}{more}){}",
        table.name,
        test(),
        g.maybe(20, || " AND id > 3".into())
    );
    g.emit(Effect::Read, &text);
}

fn document_test(g: &Generator, column: &str) -> String {
    let path = g.pick(&["$.n", "$.m", "$.o.n", "$.l[*]", "$.l", "strict $.l[0]", "$.*", "$[*].n"]);
    match g.index(9) {
        0 | 1 => format!("{column} @> {}::jsonb", g.slot(&PATCH)),
        2 => format!(
            "{column} @> jsonb_build_object({}::text, {}::jsonb)",
            g.slot(&KEY),
            g.slot(&MEMBER)
        ),
        3 => format!("{column} @> '{{\"l\": [{}]}}'", g.number(0..=9)),
        4 => format!("{column} -> 'o' @> '{{\"n\": {}}}'", g.number(0..=9)),
        5 => format!("{column} ? {}", g.slot(&KEY)),
        6 => format!(
            "{column} {} ARRAY[{}, 'x']::text[]",
            g.pick(&["?|", "?&"]),
            g.slot(&KEY)
        ),
        7 => format!("{column} @? '{path} ? (@ == {})'", g.number(0..=9)),
        _ => format!("{column} @@ '{path} == {}'", g.number(0..=9)),
    }
}
