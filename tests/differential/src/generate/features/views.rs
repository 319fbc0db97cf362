//! Views, materialized views and SQL functions, and objects of the same names in the schema `side`.

use crate::generate::expression::Scope;
use crate::generate::schema::{Column, Kind, Table};
use crate::generate::values::INT;
use crate::generate::{Feature, Generator, feature};
use crate::template::choice;

pub const FEATURES: &[Feature] = &[
    feature("views", 18, view),
    feature("functions", 6, function),
    feature("shadows", 8, shadow),
];

const VIEWS_MAX: usize = 3;

fn view(g: &mut Generator) {
    if g.schema.views.len() >= VIEWS_MAX {
        let view = g.schema.views.remove(0);
        let kind = if view.name.ends_with('m') {
            "MATERIALIZED VIEW"
        } else {
            "VIEW"
        };
        return g.define(&format!("DROP {kind} public.{}", view.name));
    }
    let (from, scope) = match (g.table(), g.table(), g.chance(30)) {
        (a, b, true) => {
            let from = format!("public.{} a LEFT JOIN public.{} b ON b.id = a.id + 1", a.name, b.name);
            (from, Scope::of(&a, "a").and(&b, "b"))
        }
        (a, _, false) => (format!("public.{} a", a.name), Scope::of(&a, "a")),
    };
    let is_materialized = g.chance(10);
    let mut view = Table {
        name: g.name("v") + if is_materialized { "m" } else { "" },
        columns: vec![Column::new("id".into(), Kind::Int)],
        ..Table::default()
    };
    let (mut outputs, mut nulls) = (String::new(), String::new());
    for _ in 0..g.number(1..=3) {
        let column = Column::new(g.name("c"), g.kind_in(&scope));
        let output = format!(", {} AS {}", g.expression(&scope, column.kind, 2), column.name);
        outputs += &choice(&column.name, &output, "");
        nulls += &choice(&column.name, ", NULL", "");
        view.columns.push(column);
    }
    let only = g.maybe(50, || format!(" WHERE {}", g.condition(&scope)));
    let more = g.maybe(15, || format!(" UNION ALL SELECT 0{nulls}"));
    let kind = if is_materialized { "MATERIALIZED VIEW" } else { "VIEW" };
    g.define(&format!(
        "CREATE {kind} public.{} AS SELECT a.id{outputs} FROM {from}{only}{more}",
        view.name
    ));
    g.schema.views.push(view);
}

fn function_definition(g: &Generator, name: &str) -> String {
    let test = format!("x > {}", g.token(&INT));
    let body = format!("SELECT CASE WHEN {test} THEN x % 5 ELSE {} END", g.number(0..=9));
    let strict = g.maybe(50, || " STRICT".into());
    format!("CREATE FUNCTION {name}(x int8) RETURNS int8 LANGUAGE sql IMMUTABLE{strict} AS $${body}$$")
}

fn function(g: &mut Generator) {
    let name = g.name("f");
    g.define(&function_definition(g, &format!("public.{name}")));
    g.schema.functions.push(name);
}

/// Defines a name again, so that the same text means something else under another search path.
fn shadow(g: &mut Generator) {
    let text = match (g.index(3), g.pick_any(&g.schema.functions)) {
        (0, Some(name)) => function_definition(g, &format!("side.{name}")),
        (1, _) => {
            let (name, result, body) = g.pick(&[("lower", "text", "$1 || '!'"), ("length", "int", "3")]);
            format!("CREATE FUNCTION side.{name}(varchar) RETURNS {result} LANGUAGE sql IMMUTABLE AS $$SELECT {body}$$")
        }
        _ => {
            let table = g.table();
            let (name, with) = (&table.name, super::tables::options(&table));
            format!("CREATE TABLE side.{name} (LIKE public.{name} INCLUDING ALL){with}")
        }
    };
    g.define(&text);
}
