//! CREATE TABLE with defaults, constraints, foreign keys, generated columns and partitions, and the domains it uses.

use crate::generate::expression::Scope;
use crate::generate::schema::{Column, Kind, Table};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::{choice, dialects, optional};

pub const FEATURES: &[Feature] = &[
    feature("create_table", 8, create_table),
    feature("domains", 4, create_domain),
    feature("checks", 0, |_| {}),
    feature("foreign_keys", 0, |_| {}),
    feature("generated", 0, |_| {}),
    feature("partitions", 0, |_| {}),
    feature("row_locks", 0, |_| {}),
];

const TABLES_MAX: usize = 4;

/// Creates a table and fills it. If there are enough, drops one instead.
pub fn create_table(g: &mut Generator) {
    if g.schema.tables.len() >= TABLES_MAX {
        let table = g.schema.tables.remove(g.index(TABLES_MAX));
        g.define(&format!("DROP TABLE public.{} CASCADE", table.name));
        g.schema.views.clear();
        g.recent.clear();
        return;
    }
    let mut table = Table {
        name: g.name("t"),
        columns: vec![Column::new("id".into(), Kind::Int)],
        has_key: g.chance(85),
        is_partitioned: g.has("partitions") && g.chance(25),
        locks_rows: g.chance(30) && g.has("row_locks"),
        ..Table::default()
    };
    table.columns[0].is_unique = table.has_key;
    let key = if table.has_key {
        g.pick(&[" PRIMARY KEY", " PRIMARY KEY", " NOT NULL UNIQUE"])
    } else {
        ""
    };
    let mut elements = format!("id {}{key}", g.pick(&["int", "int", "int8", "int2", "numeric"]));
    for number in 0..g.number(2..=5) {
        let kind = if number == 0 && g.chance(75) {
            Kind::Json
        } else {
            g.pick(Kind::WEIGHTED)
        };
        let (name, definition) = add_column(g, &mut table, kind);
        elements += &choice(&name, &format!(", {definition}"), "");
    }
    if g.has("checks") {
        elements += &g.maybe(25, || {
            format!(", CHECK ({})", mild_condition(g, &Scope::of(&table, "")))
        });
    }
    match table.is_partitioned {
        true => create_partitioned(g, &mut table, &elements),
        false => g.define(&format!(
            "CREATE TABLE public.{} ({elements}){}",
            table.name,
            options(&table)
        )),
    }
    for id in (1..=9).step_by(2) {
        let rows = [id, id + 1].map(|id| super::insert::row(g, &table, &id.to_string()));
        let text = super::insert::values(&table, &rows);
        g.emit(Effect::Write, &text);
    }
    g.schema.tables.push(table);
}

/// The WITH clause of a table that stores rows.
pub fn options(table: &Table) -> String {
    if table.locks_rows {
        dialects(" WITH (lock_granularity = 'row')", "")
    } else {
        String::new()
    }
}

fn create_partitioned(g: &mut Generator, table: &mut Table, elements: &str) {
    let (method, bounds) = g.pick(&[
        (
            "RANGE",
            ["FOR VALUES FROM (MINVALUE) TO (5)", "FOR VALUES FROM (5) TO (12)"],
        ),
        ("RANGE", ["FOR VALUES FROM (3) TO (8)", "DEFAULT"]),
        ("LIST", ["FOR VALUES IN (1, 2, 3, 7)", "DEFAULT"]),
        (
            "HASH",
            [
                "FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
                "FOR VALUES WITH (MODULUS 2, REMAINDER 1)",
            ],
        ),
    ]);
    // Hash partitions of numeric keys are documented to differ.
    let elements = if method == "HASH" {
        elements.replacen("id numeric", "id int", 1)
    } else {
        elements.into()
    };
    let parent = table.name.clone();
    g.define(&format!(
        "CREATE TABLE public.{parent} ({elements}) PARTITION BY {method} (id)"
    ));
    for bound in bounds {
        let (name, with) = (g.name("t"), options(table));
        if g.chance(25) {
            // A partition with a partition of its own, made apart and then attached.
            let like = format!("LIKE public.{parent} INCLUDING CONSTRAINTS INCLUDING GENERATED");
            g.define(&format!("CREATE TABLE public.{name} ({like}) PARTITION BY RANGE (id)"));
            g.define(&format!(
                "CREATE TABLE public.{} PARTITION OF public.{name} DEFAULT{with}",
                g.name("t")
            ));
            g.define(&format!(
                "ALTER TABLE public.{parent} ATTACH PARTITION public.{name} {bound}"
            ));
        } else {
            g.define(&format!(
                "CREATE TABLE public.{name} PARTITION OF public.{parent} {bound}{with}"
            ));
        }
        table.partitions.push((name, bound.into()));
    }
}

/// Adds a column to the model, and returns its name and definition.
pub fn add_column(g: &Generator, table: &mut Table, kind: Kind) -> (String, String) {
    let mut column = Column::new(g.name("c"), kind);
    let parent = g.pick_any(g.schema.tables.iter().filter(|it| it.has_key && it.name != table.name));
    let mut plain = table.clone();
    plain.columns.retain(|column| column.generated.is_none());
    let definition = match (parent, g.index(8)) {
        (Some(parent), 0) if g.has("foreign_keys") => {
            (column.kind, column.is_reference) = (Kind::Int, true);
            let default = g.maybe(30, || " DEFAULT 1".into());
            format!(
                "{}{default}{}",
                g.pick(Kind::Int.types()),
                optional(&references(g, parent))
            )
        }
        (_, 1) if g.has("generated") && table.columns.len() > 1 => {
            let scope = stored_scope(g, &plain);
            let kind = if g.chance(50) {
                g.pick(&[Kind::Text, Kind::Int])
            } else {
                g.kind_in(&scope)
            };
            let expression = g.expression(&scope, kind, 2);
            let definition = format!("{} GENERATED ALWAYS AS ({expression}) STORED", kind.types()[0]);
            (column.kind, column.generated) = (kind, Some(expression));
            definition
        }
        _ => {
            let domain = g.pick_any(g.schema.domains.iter().filter(|domain| domain.1 == kind));
            let base = g.pick(kind.types());
            let domain = domain
                .filter(|_| g.chance(50))
                .map(|domain| choice("", &domain.0, base));
            let default = g.maybe(45, || {
                format!(" DEFAULT {}{}", g.bare(kind), g.maybe(25, || " NOT NULL".into()))
            });
            column.is_unique = table.has_key && !table.is_partitioned && g.chance(4);
            let unique = if column.is_unique {
                optional(" UNIQUE")
            } else {
                String::new()
            };
            let percent = if g.has("checks") { 15 } else { 0 };
            let check = g.maybe(percent, || format!(" CHECK ({})", bound(g, &column.name, kind)));
            format!("{}{default}{unique}{check}", domain.unwrap_or(base.into()))
        }
    };
    let name = column.name.clone();
    table.columns.push(column);
    (name.clone(), format!("{name} {definition}"))
}

fn references(g: &Generator, parent: &Table) -> String {
    let action = || g.pick(&["CASCADE", "CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT"]);
    let on_delete = g.maybe(75, || format!(" ON DELETE {}", action()));
    let on_update = g.maybe(60, || format!(" ON UPDATE {}", action()));
    let deferred = g.maybe(10, || " DEFERRABLE INITIALLY DEFERRED".into());
    format!(
        " REFERENCES public.{} (id){on_delete}{on_update}{deferred}",
        parent.name
    )
}

/// The scope of an index or a generated column. Some expressions over it are not immutable, and have to be refused.
pub fn stored_scope(g: &Generator, table: &Table) -> Scope {
    let scope = Scope::of(table, "");
    if g.chance(70) { scope.immutable() } else { scope }
}

/// A condition that most rows meet.
pub fn mild_condition(g: &Generator, scope: &Scope) -> String {
    let scope = scope.clone().immutable();
    let (column, kind) = g.pick(&scope.columns);
    format!(
        "{} OR {} OR {}",
        bound(g, &column, kind),
        g.test(&scope),
        g.test(&scope)
    )
}

/// A condition on one value that few values break, and that increments can reach.
fn bound(g: &Generator, value: &str, kind: Kind) -> String {
    match (kind, g.index(3)) {
        (Kind::Int | Kind::Numeric, 0) => format!("{value} >= -1"),
        (Kind::Int | Kind::Numeric, _) => format!("{value} <= {}", g.number(8..=12)),
        (Kind::Json, 0) => format!("jsonb_typeof({value}) = 'object'"),
        (Kind::Json, 1) => format!("{value} -> 'n' <= '{}'", g.number(8..=12)),
        (Kind::Json, _) => format!("{value} -> 'n' <> {value} #> '{{o,a}}'"),
        (Kind::Text, 0) => format!("length({value}) < 5"),
        (Kind::Bool, _) => format!("{value} IS NOT NULL"),
        _ => format!("{value} <> {}", g.bare(kind)),
    }
}

pub fn create_domain(g: &mut Generator) {
    let (name, kind) = (
        format!("public.{}", g.name("d")),
        g.pick(&[Kind::Int, Kind::Int, Kind::Json, Kind::Text]),
    );
    let default = g.maybe(40, || format!(" DEFAULT {}", g.bare(kind)));
    let check = g.maybe(90, || format!(" CHECK ({})", bound(g, "VALUE", kind)));
    let not_null = g.maybe(10, || " NOT NULL".into());
    g.define(&format!(
        "CREATE DOMAIN {name} AS {}{default}{not_null}{check}",
        g.pick(kind.types())
    ));
    g.schema.domains.push((name, kind));
}
