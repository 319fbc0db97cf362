//! Literals. They come from small pools, so that conditions match and unique values collide.

use std::ops::RangeInclusive;

use super::Generator;
use super::schema::{Column, Kind};
use crate::template::slot;

/// The usual values of `id`, which keep tables small.
pub const IDS: RangeInclusive<u32> = 1..=12;

/// A set of literals that can replace each other.
pub struct Pool {
    name: &'static str,
    /// The types that drivers declare for such a value; 0 is none.
    types: &'static [u32],
    draw: fn(&Generator) -> String,
}

const fn pool(name: &'static str, types: &'static [u32], draw: fn(&Generator) -> String) -> Pool {
    Pool { name, types, draw }
}

fn quoted(g: &Generator, values: &[&str]) -> String {
    format!("'{}'", g.pick(values))
}

const INTEGERS: &[u32] = &[21, 21, 23, 20];
const STRINGS: &[u32] = &[0, 25, 1043];
const DOCUMENTS: &[u32] = &[0, 114, 1043, 3802];

pub const ID: Pool = pool("id", &[0, 21, 23, 20], |g| {
    if g.chance(45) { g.focus.1 } else { g.number(IDS) }.to_string()
});
/// Keys that only some types of `id` can hold.
pub const ODD_ID: Pool = pool("odd id", &[1700], |g| {
    g.pick(&["2.5", "7.5", "40000", "3000000000"]).into()
});
pub const INT: Pool = pool("int", INTEGERS, |g| (i64::from(g.number(0..=11)) - 2).to_string());
pub const SMALL: Pool = pool("small", &[21, 23], |g| g.number(1..=4).to_string());
pub const LARGE: Pool = pool("large", &[20], |g| {
    g.pick(&["32767", "32766", "2147483647", "2147483646", "3000000000", "-32767"])
        .into()
});
pub const NUMERIC: Pool = pool("numeric", &[1700], |g| {
    g.pick(&["0", "1", "1.0", "1.50", "2.5", "-0.25", "3.125", "7", "99.95", "0.005"])
        .into()
});
/// Their sums are exact, in any order.
const FLOAT: Pool = pool("float", &[701], |g| {
    g.pick(&["0", "0.5", "1", "-1.25", "2", "8.75"]).into()
});
pub const TEXT: Pool = pool("text", STRINGS, |g| {
    quoted(
        g,
        &["", "a", "A", "ab", "Ab", "b", "b ", "it''s", "7", "öl", "x%", "abcde"],
    )
});
const LONG_TEXT: Pool = pool("long text", STRINGS, |g| {
    quoted(g, &["abcdef", "abc      ", "thirteen long"])
});
pub const PATTERN: Pool = pool("pattern", STRINGS, |g| {
    quoted(g, &["a%", "%b", "_", "%", "A_", "b%", "x\\%", "ab"])
});
const BOOL: Pool = pool("bool", &[0, 16], |g| quoted(g, &["t", "f"]));
const DAYS: &[&str] = &[
    "2023-12-31",
    "2024-01-01",
    "2024-01-31",
    "2024-02-29",
    "2024-03-10",
    "2024-11-03",
];
const TIMES: &[&str] = &["00:00", "00:00", "01:30", "02:30", "12:00:00.5", "20:00", "23:59:59"];
const DATE: Pool = pool("date", &[0, 1082], |g| quoted(g, DAYS));
const TIMESTAMP: Pool = pool("timestamp", &[0, 1114], |g| {
    format!("'{} {}'", g.pick(DAYS), g.pick(TIMES))
});
const TIMESTAMPTZ: Pool = pool("timestamptz", &[0, 1184], |g| {
    format!(
        "'{} {}{}'",
        g.pick(DAYS),
        g.pick(TIMES),
        g.pick(&["", "", "+00", "-08"])
    )
});
const INTERVAL: Pool = pool("interval", &[0, 1186], |g| {
    quoted(
        g,
        &[
            "0",
            "1 day",
            "24 hours",
            "2 days 03:00",
            "1 mon",
            "40 days",
            "90 minutes",
            "00:00:30.5",
        ],
    )
});
/// The number in `interval '3' day`.
const COUNT: Pool = pool("count", &[0], |g| quoted(g, &["0", "1", "2", "30", "90"]));
pub const ARRAY: Pool = pool("array", &[0, 1007], |g| {
    quoted(g, &["{}", "{1}", "{1,2}", "{2,1,2}", "{3,NULL}", "{5,7}"])
});
pub const KEY: Pool = pool("key", STRINGS, |g| quoted(g, &["n", "n", "m", "s", "o", "l", "7", "x"]));
pub const POSITION: Pool = pool("position", &[21, 23], |g| {
    g.pick(&["0", "0", "1", "1", "2", "-1", "4"]).into()
});
pub const PATH: Pool = pool("path", &[0, 1009, 1043], |g| format!("'{{{}}}'", g.path().join(",")));
/// Any JSON value, mostly a number.
pub const MEMBER: Pool = pool("member", DOCUMENTS, |g| match g.chance(60) {
    true => format!("'{}'", g.number(0..=9)),
    false => quoted(
        g,
        &[
            "\"a\"",
            "\"b\"",
            "null",
            "true",
            "2.5",
            "[]",
            "[1, 2]",
            "{}",
            "{\"a\": 1}",
        ],
    ),
});
/// An object with few members.
pub const PATCH: Pool = pool("patch", DOCUMENTS, |g| object(g, 20));
const DOCUMENT: Pool = pool("document", &[0, 3802], |g| match g.chance(94) {
    true => object(g, 80),
    false => quoted(g, &["[1, {\"n\": 2}]", "[]", "null", "3", "\"n\""]),
});

const POOLS: &[Pool] = &[
    ID,
    ODD_ID,
    INT,
    SMALL,
    LARGE,
    NUMERIC,
    FLOAT,
    TEXT,
    LONG_TEXT,
    PATTERN,
    BOOL,
    DATE,
    TIMESTAMP,
    TIMESTAMPTZ,
    INTERVAL,
    COUNT,
    ARRAY,
    KEY,
    POSITION,
    PATH,
    MEMBER,
    PATCH,
    DOCUMENT,
];

fn object(g: &Generator, member_percent: u32) -> String {
    let n = || g.number(0..=9);
    let members = [
        format!("\"n\": {}", n()),
        format!(
            "\"m\": {}",
            if g.chance(80) {
                n().to_string()
            } else {
                "\"none\"".into()
            }
        ),
        format!("\"s\": \"{}\"", g.pick(&["a", "b", "7"])),
        format!("\"o\": {{\"a\": {}, \"b\": {}}}", n(), n()),
        format!("\"l\": [{}, {}, {{\"n\": {}}}]", n(), n(), n()),
        format!("\"7\": {}", n()),
    ];
    let mut members: Vec<_> = members.into_iter().filter(|_| g.chance(member_percent)).collect();
    // Of a document this large only the difference is stored when it is written whole.
    if g.chance(member_percent / 4) {
        members.push(format!("\"z\": \"{}\"", "z".repeat(1100)));
    }
    format!("'{{{}}}'", members.join(", "))
}

fn pool_of(kind: Kind) -> &'static Pool {
    match kind {
        Kind::Int => &INT,
        Kind::Numeric => &NUMERIC,
        Kind::Float => &FLOAT,
        Kind::Text => &TEXT,
        Kind::Bool => &BOOL,
        Kind::Date => &DATE,
        Kind::Timestamp => &TIMESTAMP,
        Kind::Timestamptz => &TIMESTAMPTZ,
        Kind::Interval => &INTERVAL,
        Kind::Json => &DOCUMENT,
        Kind::Array => &ARRAY,
    }
}

impl Generator {
    /// The steps of a path, which most documents have. Positions come in every spelling that PostgreSQL reads.
    pub(super) fn path(&self) -> Vec<&'static str> {
        let position = self.pick(&["0", "1", "1", "-1", "-2", "01", "+1", "5"]);
        match self.index(12) {
            0..=2 => vec!["n"],
            3..=4 => vec![self.pick(&["m", "s", "o", "l", "7", "x"])],
            5..=7 => vec!["o", self.pick(&["a", "a", "b", "c"])],
            8..=9 => vec!["l", position],
            10 => vec!["l", self.pick(&["2", "-1", "02"]), "n"],
            _ => vec![self.pick(&["x", "n", "0"]), self.pick(&["a", "0"])],
        }
    }

    /// A literal that stays the same when its statement is repeated.
    pub(super) fn token(&self, pool: &Pool) -> String {
        (pool.draw)(self)
    }

    /// A literal that may be drawn again or sent as a parameter.
    pub(super) fn slot(&self, pool: &Pool) -> String {
        self.slot_with(pool, &self.token(pool))
    }

    pub(super) fn slot_with(&self, pool: &Pool, token: &str) -> String {
        slot(pool.name, Some(self.pick(pool.types)), token)
    }

    /// Draws from the pool of a slot.
    pub(super) fn redraw(&self, pool: &str) -> String {
        self.token(POOLS.iter().find(|it| it.name == pool).expect("POOLS lists every pool"))
    }

    /// A literal for a place that gives it its type.
    pub(super) fn bare(&self, kind: Kind) -> String {
        self.slot(pool_of(kind))
    }

    /// A literal that has its type by itself.
    pub(super) fn literal(&self, kind: Kind) -> String {
        let (pool, name) = (pool_of(kind), kind.types()[0]);
        match (kind, self.index(4)) {
            (Kind::Int, _) => self.slot(pool),
            (Kind::Interval, 0) => {
                let field = self.pick(&["day", "hour", "minute", "month"]);
                format!("interval {} {field}", slot(COUNT.name, None, &self.token(&COUNT)))
            }
            (Kind::Date | Kind::Timestamp | Kind::Timestamptz | Kind::Interval | Kind::Json, 1) => {
                format!("{name} {}", slot(pool.name, None, &self.token(pool)))
            }
            (Kind::Numeric | Kind::Float, _) | (_, 2) => format!("CAST({} AS {name})", self.slot(pool)),
            _ => format!("{}::{name}", self.slot(pool)),
        }
    }

    /// A value that may not fit a column. It has to stand where it is certain to be used: PostgreSQL converts constants
    /// while it plans, and so fails even if no row is written.
    pub(super) fn any_value(&self, column: &Column) -> String {
        match column.kind {
            Kind::Int if self.chance(3) => self.slot(&LARGE),
            Kind::Text if self.chance(3) => self.slot(&LONG_TEXT),
            _ => self.value(column),
        }
    }

    /// A value that fits the type of a column.
    pub(super) fn value(&self, column: &Column) -> String {
        match self.index(50) {
            0..=3 => "NULL".into(),
            4..=19 if column.is_reference => "NULL".into(),
            _ if column.is_reference => self.slot(&ID),

            5 if column.kind == Kind::Int => self.slot(&NUMERIC),
            5..=14 => self.literal(column.kind),
            _ => self.bare(column.kind),
        }
    }
}
