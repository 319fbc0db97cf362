//! Queries: lookups, filters, joins, subqueries and set operations.

use crate::generate::expression::Scope;
use crate::generate::schema::Kind;
use crate::generate::values::{ID, SMALL};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::{choice, list};

pub const FEATURES: &[Feature] = &[
    feature("table", 300, whole_table),
    feature("lookup", 500, lookup),
    feature("select", 450, select),
    feature("sorted", 250, sorted),
    feature("subqueries", 200, subquery),
    feature("set_operations", 80, set_operation),
    feature("joins", 0, |_| {}),
];

/// A FROM clause with its WHERE, and their scope.
pub fn source(g: &Generator) -> (String, Scope) {
    let first = g.relation();
    let (mut from, mut scope) = (format!("{} a", first.name), Scope::of(&first, "a"));
    if g.has("joins") && g.chance(35) {
        let second = g.relation();
        let inner = Scope::of(&second, "b");
        let kind = if g.chance(60) { Kind::Int } else { g.kind_in(&scope) };
        let on = format!("{} = {}", g.column(&scope, kind), g.expression(&inner, kind, 1));
        scope = scope.and(&second, "b");
        let more = g.maybe(30, || format!(" AND {}", g.test(&scope)));
        from += &match g.pick(&[
            "JOIN",
            "JOIN",
            "LEFT JOIN",
            "LEFT JOIN",
            "RIGHT JOIN",
            "FULL JOIN",
            "LATERAL",
        ]) {
            "LATERAL" => format!(
                " LEFT JOIN LATERAL (SELECT * FROM {} b WHERE {on}{more}) b ON true",
                second.name
            ),
            "FULL JOIN" => format!(" FULL JOIN {} b ON a.id = b.id{more}", second.name),
            join => format!(" {join} {} b ON {on}{more}", second.name),
        };
    } else if let Some((document, _)) = scope.columns.iter().find(|column| column.1 == Kind::Json)
        && g.chance(8)
    {
        from += &format!(
            ", jsonb_path_query({document}, 'lax $.{}') e (member)",
            g.pick(&["*", "l[*]"])
        );
        scope.columns.push(("e.member".into(), Kind::Json));
    }
    from += &g.maybe(55, || format!(" WHERE {}", g.condition(&scope)));
    (from, scope)
}

pub fn whole_table(g: &mut Generator) {
    g.emit(Effect::Read, &format!("SELECT * FROM {}", g.table().name));
}

pub fn lookup(g: &mut Generator) {
    let table = g.relation();
    let scope = Scope::of(&table, "");
    let output = if g.chance(50) {
        "*".into()
    } else {
        g.expression(&scope, g.kind_in(&scope), 2)
    };
    g.emit(
        Effect::Read,
        &format!("SELECT {output} FROM {} WHERE {}", table.name, g.by_id(&scope)),
    );
}

fn select(g: &mut Generator) {
    let (from, scope) = source(g);
    let outputs = list((0..g.number(1..=3)).map(|_| g.key(&scope).0));
    g.emit(
        Effect::Read,
        &format!("SELECT {}{outputs} FROM {from}", g.maybe(15, || "DISTINCT ".into())),
    );
}

/// A direction of a sort key.
pub fn direction(g: &Generator) -> String {
    g.maybe(50, || {
        g.pick(&[" DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"]).into()
    })
}

/// Sorts by all outputs, so that only equal rows can change places.
fn sorted(g: &mut Generator) {
    let (from, scope) = source(g);
    let (first, second, key) = (g.key(&scope).0, g.key(&scope).0, g.name("second"));
    let outputs = format!("{first} AS x{}", choice(&key, &format!(", {second} AS y"), ""));
    let order = format!("x{}{}", direction(g), choice(&key, &format!(", y{}", direction(g)), ""));
    let distinct = g.maybe(15, || "DISTINCT ON (x) ".into());
    let limit =
        g.maybe(60, || format!(" LIMIT {}", g.slot(&SMALL))) + &g.maybe(20, || format!(" OFFSET {}", g.slot(&SMALL)));
    g.emit(
        Effect::OrderedRead,
        &format!("SELECT {distinct}{outputs} FROM {from} ORDER BY {order}{limit}"),
    );
}

fn subquery(g: &mut Generator) {
    let (outer, inner) = (g.relation(), g.relation());
    let (a, b) = (Scope::of(&outer, "a"), Scope::of(&inner, "b"));
    let kind = if g.chance(60) { Kind::Int } else { g.kind_in(&a) };
    let (left, right, not) = (g.column(&a, kind), g.expression(&b, kind, 1), g.pick(&["", "NOT "]));
    let filter = g.maybe(50, || format!(" AND {}", g.test(&b.clone().and(&outer, "a"))));
    let (outer, inner) = (format!("{} a", outer.name), format!("{} b", inner.name));
    let correlated = format!("FROM {inner} WHERE {right} {} {left}{filter}", g.pick(&["=", "=", "<"]));
    let plain = format!("SELECT {right} FROM {inner} WHERE b.id < {}{filter}", g.slot(&ID));
    let text = match g.index(9) {
        0 => format!("SELECT a.id FROM {outer} WHERE {not}EXISTS (SELECT {correlated})"),
        1 => format!("SELECT a.id FROM {outer} WHERE {left} {not}IN ({plain})"),
        2 => format!(
            "SELECT a.id, {left} {} ({plain}) FROM {outer}",
            g.pick(&["> ALL", "<= ANY", "= ANY"])
        ),
        3 => format!(
            "SELECT a.id, (SELECT {} {correlated}) FROM {outer}",
            g.pick(&["count(*)", "max(b.id)"])
        ),
        4 => format!("SELECT a.id, ARRAY(SELECT b.id {correlated} ORDER BY 1 LIMIT 3) FROM {outer}"),
        5 => format!("SELECT {not}EXISTS (SELECT {correlated}), count(*) FROM {outer} GROUP BY 1"),
        6 => format!(
            "SELECT a.id FROM {outer} WHERE a.id {} (SELECT min(b.id) FROM {inner} WHERE b.id > {})",
            g.pick(&["=", "=", "<", ">="]),
            g.slot(&ID)
        ),
        7 => format!(
            "SELECT a.id FROM {outer} WHERE a.id IN (SELECT b.id FROM {inner} WHERE {})",
            g.by_id(&b)
        ),
        _ => {
            let materialized = g.maybe(50, || "MATERIALIZED ".into());
            let with = format!("WITH w AS {materialized}(SELECT {right} AS x FROM {inner})");
            format!("{with} SELECT a.id, (SELECT count(*) FROM w WHERE x = {left}) FROM {outer}")
        }
    };
    g.emit(Effect::Read, &text);
}

fn set_operation(g: &mut Generator) {
    let ((left, a), (right, b)) = (source(g), source(g));
    let (output, kind) = g.key(&a);
    let operator = format!("{}{}", g.pick(&["UNION", "INTERSECT", "EXCEPT"]), g.pick(&["", " ALL"]));
    let other = kind.canonical(&g.expression(&b, kind, 1));
    g.emit(
        Effect::Read,
        &format!("SELECT {output} FROM {left} {operator} SELECT {other} FROM {right}"),
    );
}
