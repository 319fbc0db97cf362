//! SQL/JSON. PostgreSQL 15 lacks it, and gets an expression that means the same.

use crate::generate::schema::Kind;
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::dialects;

pub const FEATURES: &[Feature] = &[feature("sql_json", 150, query)];

fn query(g: &mut Generator) {
    let table = g.table();
    let Some(column) = g.pick_any(table.columns.iter().filter(|column| column.kind == Kind::Json)) else {
        return;
    };
    let (doc, name) = (&column.name, &table.name);
    let path = g.pick(&[
        "$",
        "$.n",
        "$.s",
        "$.o",
        "$.o.n",
        "$.l",
        "$.l[*]",
        "$.l[1]",
        "$.*",
        "$.* ? (@ > 4)",
    ]);
    let items = format!("jsonb_path_query_array({doc}, '{path}')");
    let only = format!("(CASE WHEN jsonb_array_length({items}) = 1 THEN {items} -> 0 END)");
    let each = |ours: &str, theirs: &str| format!("SELECT id, {} FROM {name}", dialects(ours, theirs));
    let text = match g.index(9) {
        0 => each(
            &format!("JSON_EXISTS({doc}, '{path}')"),
            &format!("jsonb_path_exists({doc}, '{path}')"),
        ),
        1 => each(&format!("JSON_QUERY({doc}, '{path}')"), &only),
        2 => each(
            &format!("JSON_QUERY({doc}, '{path}' WITH WRAPPER)"),
            &format!("nullif({items}, '[]')"),
        ),
        3 => each(
            &format!("JSON_VALUE({doc}, '{path}' RETURNING jsonb)"),
            &format!("CASE WHEN jsonb_typeof({only}) IN ('number', 'string', 'boolean') THEN {only} END"),
        ),
        4 => each(
            &format!("{doc} IS JSON OBJECT"),
            &format!("jsonb_typeof({doc}) = 'object'"),
        ),
        5 => each(
            &format!("JSON_OBJECT('id': id, 'n': {doc} -> 'n')"),
            &format!("jsonb_build_object('id', id, 'n', {doc} -> 'n')"),
        ),
        6 => each(
            &format!("JSON_ARRAY(id, {doc} NULL ON NULL)"),
            &format!("jsonb_build_array(id, {doc})"),
        ),
        7 => {
            let ours = format!("JSON_ARRAYAGG({doc} -> 'n' ORDER BY ({doc} -> 'n')::text NULL ON NULL)");
            let theirs = format!("jsonb_agg({doc} -> 'n' ORDER BY ({doc} -> 'n')::text)");
            format!("SELECT {} FROM {name}", dialects(&ours, &theirs))
        }
        _ => {
            let ours = format!("JSON_TABLE({doc}, '{path}' COLUMNS (j_item jsonb PATH '$', j_at FOR ORDINALITY)) j");
            let theirs = format!("jsonb_path_query({doc}, '{path}') WITH ORDINALITY j (j_item, j_at)");
            format!("SELECT id, j_item, j_at::int FROM {name}, {}", dialects(&ours, &theirs))
        }
    };
    let aliased = text.replacen(" FROM ", " AS value FROM ", 1);
    g.emit(Effect::Read, &aliased);
}
