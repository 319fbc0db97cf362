//! Typed expressions and conditions.
//!
//! No expression can fail, since the order in which they are evaluated is not promised (D1): arithmetic is done in wide
//! types, and casts and divisions stand under a CASE or NULLIF. Errors come from assignments and constraints.

use super::Generator;
use super::schema::{Kind, Table};
use super::values::{ID, INT, KEY, LARGE, NUMERIC, PATCH, PATH, PATTERN, POSITION, SMALL};
use crate::template::choice;

/// The columns that an expression may read.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub columns: Vec<(String, Kind)>,
    /// Whether the value must not depend on the session's time zone.
    pub is_immutable: bool,
}

impl Scope {
    /// The columns of a relation, qualified by an alias unless that is empty.
    pub fn of(table: &Table, alias: &str) -> Scope {
        Scope::default().and(table, alias)
    }

    /// Adds the columns of a relation.
    pub fn and(mut self, table: &Table, alias: &str) -> Scope {
        let dot = if alias.is_empty() { "" } else { "." };
        let columns = table.columns.iter();
        self.columns
            .extend(columns.map(|column| (format!("{alias}{dot}{}", column.name), column.kind)));
        self
    }

    pub fn immutable(mut self) -> Scope {
        self.is_immutable = true;
        self
    }
}

impl Generator {
    /// The kind of some column in scope.
    pub(super) fn kind_in(&self, scope: &Scope) -> Kind {
        self.pick(&scope.columns).1
    }

    /// A column of a kind. If there is none, a text is made of another column, and other kinds get a literal.
    pub(super) fn column(&self, scope: &Scope, kind: Kind) -> String {
        let of = |kind| self.pick_any(scope.columns.iter().filter(|column| column.1 == kind));
        match (of(kind), kind) {
            (Some((name, _)), _) => name.clone(),
            // PostgreSQL 15 fails with 42P22 on a function of a constant text in a generated column.
            (None, Kind::Text) => match of(Kind::Json) {
                Some((name, _)) => format!("({name} ->> 's')"),
                None => format!("{}::text", scope.columns[0].0),
            },
            (None, _) => self.literal(kind),
        }
    }

    /// An expression that reads a column, of any kind, in the form that can be grouped and sorted.
    pub(super) fn key(&self, scope: &Scope) -> (String, Kind) {
        let kind = if self.chance(80) {
            self.kind_in(scope)
        } else {
            self.pick(&[Kind::Int, Kind::Text, Kind::Bool])
        };
        (kind.canonical(&self.expression(scope, kind, 1)), kind)
    }

    /// An expression with at most `depth` levels of operators.
    pub(super) fn expression(&self, scope: &Scope, kind: Kind, depth: u32) -> String {
        let column = self.column(scope, kind);
        if depth == 0 || self.chance(40) {
            return column;
        }
        let same = || self.expression(scope, kind, depth - 1);
        let full = match self.index(12) {
            0 => format!("coalesce({}, {})", same(), self.literal(kind)),
            1 => format!(
                "CASE WHEN {} THEN {} ELSE {} END",
                self.test(scope),
                same(),
                self.literal(kind)
            ),
            2 => format!("nullif({}, {})", same(), self.literal(kind)),
            3 if kind != Kind::Json => format!("{}({}, {})", self.pick(&["least", "greatest"]), same(), same()),
            _ => self.operation(scope, kind, depth - 1),
        };
        choice("", &full, &column)
    }

    fn operation(&self, scope: &Scope, kind: Kind, depth: u32) -> String {
        let of = |kind| self.expression(scope, kind, depth);
        let has = |kind| scope.columns.iter().any(|column| column.1 == kind);
        let (sign, zoned) = (self.pick(&["+", "-"]), !scope.is_immutable && has(Kind::Timestamptz));
        let unit = self.pick(&["day", "month", "hour"]);
        match (kind, self.index(8)) {
            (Kind::Int, 0) => format!("({}::int8 % {})", wrapped(of(kind)), self.slot(&SMALL)),
            (Kind::Int, 1) => format!("({}::int8 / nullif({}::int8, 0))", wrapped(of(kind)), wrapped(of(kind))),
            (Kind::Int, 2) if has(Kind::Text) => format!("length({})", of(Kind::Text)),
            (Kind::Int, 3) if zoned => format!("extract({unit} FROM {})::int", of(Kind::Timestamptz)),
            (Kind::Int, 4) if has(Kind::Array) => format!("({})[{}]", of(Kind::Array), self.slot(&SMALL)),
            (Kind::Int, 5) if !self.schema.functions.is_empty() => {
                format!("{}({}::int8)", self.pick(&self.schema.functions), wrapped(of(kind)))
            }
            (Kind::Int, 6) if has(Kind::Json) => {
                let (guard, number) = self.json_number(scope);
                format!("CASE WHEN {guard} THEN {number}::int8 END")
            }
            (Kind::Int, _) => format!("({}::int8 {sign} {})", wrapped(of(kind)), self.slot(&INT)),
            (Kind::Numeric, 0) => format!("round({} / {}, 2)", of(kind), self.slot(&SMALL)),
            (Kind::Numeric, 1) => format!("round({} * {}, 3)", of(kind), self.slot(&NUMERIC)),
            (Kind::Numeric, 2) => format!("{}::numeric", wrapped(of(Kind::Int))),
            (Kind::Numeric | Kind::Float, _) => format!("({} {sign} {})", of(kind), self.literal(kind)),
            (Kind::Text, 0) => format!("left({} || {}, 5)", of(kind), self.literal(kind)),
            (Kind::Text, 1) => format!("{}::text", wrapped(of(Kind::Int))),
            (Kind::Text, 2..=3) if has(Kind::Json) => format!("({} ->> {})", of(Kind::Json), self.slot(&KEY)),
            (Kind::Text, 4) if has(Kind::Json) => format!("({} #>> {}::text[])", of(Kind::Json), self.slot(&PATH)),
            (Kind::Text, 5) if zoned => format!("to_char({}, 'DD HH24')", of(Kind::Timestamptz)),
            (Kind::Text, _) => format!("{}({})", self.pick(&["lower", "lower", "btrim", "reverse"]), of(kind)),
            (Kind::Bool, _) => match self.test(scope) {
                // PostgreSQL 15.18 takes `NULL = ANY ('{}')` for NULL when it turns an outer join into an inner one.
                test if test.contains("= ANY (") => format!("coalesce({test}, NULL)"),
                test => format!("({test})"),
            },
            (Kind::Date, 0..=3) if zoned => format!("{}::date", wrapped(of(Kind::Timestamptz))),
            (Kind::Date, _) => format!("({} {sign} {})", of(kind), self.slot(&SMALL)),
            (Kind::Timestamp, 0..=2) if has(Kind::Timestamptz) => {
                format!("({} AT TIME ZONE 'Asia/Tokyo')", of(Kind::Timestamptz))
            }
            (Kind::Timestamptz, _) if scope.is_immutable => format!("({} AT TIME ZONE 'UTC')", of(Kind::Timestamp)),
            (Kind::Timestamptz, 0) => format!(
                "{}::timestamptz",
                wrapped(of(self.pick(&[Kind::Date, Kind::Timestamp])))
            ),
            (Kind::Timestamp | Kind::Timestamptz, 1..=3) => format!("date_trunc('{unit}', {})", of(kind)),
            (Kind::Timestamp | Kind::Timestamptz, _) => format!("({} {sign} {})", of(kind), of(Kind::Interval)),
            (Kind::Interval, _) => format!("({} + {})", of(kind), self.literal(kind)),
            (Kind::Json, 0) => format!("({} #> {}::text[])", of(kind), self.slot(&PATH)),
            (Kind::Json, 1) => format!("({} -> 'l' -> {})", of(kind), self.slot(&POSITION)),
            (Kind::Json, 2) => format!("({})[{}]", of(kind), self.slot(&KEY)),
            (Kind::Json, 3) => format!("({} || {}::jsonb)", of(kind), self.slot(&PATCH)),
            (Kind::Json, _) => format!("({} -> {})", of(kind), self.slot(&KEY)),
            (Kind::Array, 0..=3) => format!("({} || {})[1:3]", of(kind), self.literal(kind)),
            (Kind::Array, _) => format!("array_remove({}, {}::int)", of(kind), self.slot(&SMALL)),
        }
    }

    /// A condition, and a number in a document whose cast can fail unless the condition holds.
    pub(super) fn json_number(&self, scope: &Scope) -> (String, String) {
        let (document, key) = (self.column(scope, Kind::Json), self.pick(&["n", "m", "s"]));
        let guard = format!("jsonb_typeof({document} -> '{key}') = 'number'");
        (guard, format!("({document} ->> '{key}')::numeric"))
    }

    /// A condition on one value.
    pub(super) fn test(&self, scope: &Scope) -> String {
        let kind = self.kind_in(scope);
        let (value, bare) = (self.expression(scope, kind, u32::from(self.chance(40))), || {
            self.bare(kind)
        });
        let (operator, not) = (
            self.pick(&["=", "=", "<", "<=", ">", ">=", "<>"]),
            self.pick(&["", "", "NOT "]),
        );
        match (kind, self.index(14)) {
            (_, 0) => format!("{value} IS {not}NULL"),
            (_, 1) => format!("{value} IS {not}DISTINCT FROM {}", self.column(scope, kind)),
            (Kind::Json, 2..=3) => format!("{value} @> {}::jsonb", self.slot(&PATCH)),
            (Kind::Json, 4..=5) => format!("{value} ? {}", self.slot(&KEY)),
            (Kind::Json, 6) => format!("{value} @? '$.l[*] ? (@ > {})'", self.token(&SMALL)),
            (Kind::Json, 7..=9) => format!("{value} ->> 's' {operator} {}", self.bare(Kind::Text)),
            (Kind::Json, _) => format!("{value} -> 'n' {operator} '{}'", self.token(&INT)),
            (Kind::Array, 2..=7) => format!("{} = ANY ({value})", self.slot(&SMALL)),
            (Kind::Array, _) => format!("{value} {} {}", self.pick(&["@>", "&&", "=", "<"]), bare()),
            (_, 2) => format!(
                "{value} {not}IN ({}, {}{})",
                bare(),
                bare(),
                self.pick(&["", "", ", NULL"])
            ),
            (_, 3) => format!("{value} {not}BETWEEN {} AND {}", bare(), bare()),
            (_, 4) => format!("{value} {operator} {}", self.column(scope, kind)),
            (_, 12) => {
                let (id, known) = (&scope.columns[0], self.literal(scope.columns[0].1));
                format!("({value}, {}) {operator} ({}, {known})", id.0, self.literal(kind))
            }
            (Kind::Int, 5) => format!("{value} {operator} {}", self.slot(self.pick(&[&NUMERIC, &LARGE]))),
            (Kind::Int, 6) => format!("{value} = ANY ({})", self.literal(Kind::Array)),
            (Kind::Text, 5..=7) => format!("{value} {not}LIKE {}", self.slot(&PATTERN)),
            (Kind::Bool, 5..=9) => format!("{not}{value}"),
            (Kind::Date | Kind::Timestamp | Kind::Timestamptz, 5..=6) if !scope.is_immutable => {
                let other = self.pick(&[Kind::Date, Kind::Timestamp, Kind::Timestamptz]);
                format!("{value} {operator} {}", self.literal(other))
            }
            (_, 8..=11) => format!("{value} {operator} {}", self.literal(kind)),
            _ => format!("{value} {operator} {}", bare()),
        }
    }

    /// A condition on one value or several.
    pub(super) fn condition(&self, scope: &Scope) -> String {
        let first = self.test(scope);
        match self.index(8) {
            0..=1 => choice("", &format!("{} AND {first}", self.test(scope)), &first),
            2 => choice("", &format!("({} OR {first})", self.test(scope)), &first),
            3 => choice("", &format!("NOT ({} AND {first})", self.test(scope)), &first),
            _ => first,
        }
    }

    /// A condition that names one `id`, and may ask more.
    pub(super) fn by_id(&self, scope: &Scope) -> String {
        let more = self.maybe(15, || format!(" AND {}", self.test(scope)));
        format!("{} = {}{more}", scope.columns[0].0, self.slot(&ID))
    }
}

/// Puts an operand of `::` in parentheses, unless it is a column.
fn wrapped(expression: String) -> String {
    match expression
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || letter == '.')
    {
        true => expression,
        false => format!("({expression})"),
    }
}
