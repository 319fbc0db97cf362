//! Aggregates with DISTINCT, ORDER BY and FILTER, over groups and grouping sets.

use super::queries::{direction, source};
use crate::generate::expression::Scope;
use crate::generate::schema::Kind;
use crate::generate::values::{INT, SMALL};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::list;

pub const FEATURES: &[Feature] = &[
    feature("aggregates", 400, grouped),
    feature("grouping_sets", 70, grouping_sets),
    feature("hypothetical_ranks", 0, |_| {}),
    feature("sorted_strings", 0, |_| {}),
];

/// A call whose result does not depend on the order of rows. It can also stand before OVER.
pub fn simple_aggregate(g: &Generator, scope: &Scope) -> String {
    let (value, kind) = g.key(scope);
    let function = match kind {
        Kind::Int | Kind::Numeric => g.pick(&["sum", "sum", "avg", "min", "max", "count"]),
        Kind::Float | Kind::Interval => g.pick(&["sum", "min", "max"]),
        Kind::Bool => g.pick(&["bool_and", "bool_or"]),
        Kind::Json => "count",
        Kind::Text | Kind::Date | Kind::Timestamp | Kind::Timestamptz | Kind::Array => g.pick(&["min", "max", "count"]),
    };
    let call = if g.chance(15) {
        "count(*)".into()
    } else {
        format!("{function}({value})")
    };
    call + &g.maybe(25, || format!(" FILTER (WHERE {})", g.test(scope)))
}

fn aggregate(g: &Generator, scope: &Scope) -> String {
    let (value, kind) = g.key(scope);
    // The argument and the sort key have to be the same expression, also as parameters.
    let (column, column_kind) = g.pick(&scope.columns);
    let (column, order) = (column_kind.canonical(&column), direction(g));
    let (number, distinct) = (g.column(scope, Kind::Int), g.maybe(50, || "DISTINCT ".into()));
    match g.index(14) {
        0 => format!("count(DISTINCT {value})"),
        1 if column_kind == Kind::Text && g.has("sorted_strings") => {
            format!("string_agg({distinct}{column}, ',' ORDER BY {column}{order})")
        }
        1..=2 if column_kind != Kind::Array => {
            format!(
                "{}({distinct}{column} ORDER BY {column}{order})",
                g.pick(&["array_agg", "jsonb_agg"])
            )
        }
        3 if kind != Kind::Array => format!("percentile_disc(0.5) WITHIN GROUP (ORDER BY {value}{order})"),
        4 if g.has("hypothetical_ranks") => {
            let (function, probe) = (g.pick(&["rank", "dense_rank", "cume_dist"]), g.token(&INT));
            format!("{function}({probe}) WITHIN GROUP (ORDER BY {number}{order})")
        }
        // FILTER guards an argument that would fail.
        5 => format!("sum(100 / {number}::int8) FILTER (WHERE {number}::int8 <> 0)"),
        6 if scope.columns.iter().any(|column| column.1 == Kind::Json) => {
            let (guard, number) = g.json_number(scope);
            format!("sum({number}) FILTER (WHERE {guard})")
        }
        _ => simple_aggregate(g, scope),
    }
}

fn grouped(g: &mut Generator) {
    let (from, scope) = source(g);
    let calls = list((0..g.number(1..=3)).map(|_| aggregate(g, &scope)));
    let having = g.maybe(20, || format!(" HAVING count(*) >= {}", g.slot(&SMALL)));
    let text = match g.index(4) {
        0 => format!("SELECT {calls} FROM {from}{having}"),
        1 => format!(
            "SELECT {}, {}, {calls} FROM {from} GROUP BY 1, 2{having}",
            g.key(&scope).0,
            g.key(&scope).0
        ),
        _ => format!("SELECT {}, {calls} FROM {from} GROUP BY 1{having}", g.key(&scope).0),
    };
    g.emit(Effect::Read, &text);
}

fn grouping_sets(g: &mut Generator) {
    let (from, scope) = source(g);
    let ((x, x_kind), (y, y_kind)) = (g.key(&scope), g.key(&scope));
    let sets = g.pick(&[
        "ROLLUP (x, y)",
        "CUBE (x, y)",
        "x, ROLLUP (y)",
        "GROUPING SETS ((x), (y), ())",
    ]);
    let inner = Scope {
        columns: vec![("n".into(), Kind::Int), ("x".into(), x_kind), ("y".into(), y_kind)],
        is_immutable: false,
    };
    // OFFSET keeps PostgreSQL from merging x and y where they are the same expression.
    let rows = format!("SELECT {x} AS x, {y} AS y, a.id AS n FROM {from} OFFSET 0");
    let outputs = list(["x, y".into(), "grouping(x, y)".into(), aggregate(g, &inner)]);
    g.emit(
        Effect::Read,
        &format!("SELECT {outputs} FROM ({rows}) s GROUP BY {sets}"),
    );
}
