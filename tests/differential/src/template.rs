//! SQL text that knows its literals and how it can be shortened.
//!
//! The generator builds plain strings, with two kinds of marks in them:
//!
//! | mark | written by | meaning |
//! |---|---|---|
//! | `«pool¦type¦token»` | [`slot`] | a literal, which can be drawn again or sent as a parameter |
//! | `⟦key¦full¦short⟧` | [`choice`] | `full`, which the shrinker may replace by `short`, together with all of that key |
//!
//! The shrinker changes a statement only at these marks, so it cannot remove an ORDER BY that a LIMIT needs (D1).

use std::iter::Peekable;
use std::str::Chars;

use crate::wire::Parameter;

/// Key of the choices that are `full` for Cambium and `short` for PostgreSQL.
const DIALECT: &str = "dialect";

/// Marks a literal. Without a parameter type it has to stay in the text, as in `date '…'`.
pub fn slot(pool: &str, parameter_type: Option<u32>, token: &str) -> String {
    let parameter_type = parameter_type.map(|oid| oid.to_string()).unwrap_or_default();
    format!("«{pool}¦{parameter_type}¦{token}»")
}

/// Marks text with a shorter form. Choices with the same key, unless it is empty, are shortened together.
pub fn choice(key: &str, full: &str, short: &str) -> String {
    format!("⟦{key}¦{full}¦{short}⟧")
}

/// Marks text that the shrinker may remove.
pub fn optional(text: &str) -> String {
    choice("", text, "")
}

/// Marks text that differs between the two servers.
pub fn dialects(cambium: &str, postgres: &str) -> String {
    choice(DIALECT, cambium, postgres)
}

/// Joins items with commas. The shrinker may remove all but the first.
pub fn list(items: impl IntoIterator<Item = String>) -> String {
    let mut items = items.into_iter();
    let first = items.next().unwrap_or_default();
    items.fold(first, |text, item| text + &optional(&format!(", {item}")))
}

/// The server that a text is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Cambium,
    Postgres,
}

/// A parsed text with marks.
#[derive(Clone, Debug, PartialEq)]
pub struct Template(Vec<Part>);

#[derive(Clone, Debug, PartialEq)]
enum Part {
    Text(String),
    Slot(Slot),
    Choice {
        key: String,
        full: Template,
        short: Template,
    },
}

/// A literal of a statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Slot {
    /// Name of the pool that it was drawn from.
    pub pool: String,
    /// The type that a driver declares for it; 0 leaves it to the server.
    pub parameter_type: Option<u32>,
    /// A number, a quoted string or NULL.
    pub token: String,
}

impl Slot {
    fn value(&self) -> Option<String> {
        match self.token.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
            Some(quoted) => Some(quoted.replace("''", "'")),
            None => (self.token != "NULL").then(|| self.token.clone()),
        }
    }
}

impl Template {
    /// Parses a text with marks.
    pub fn parse(text: &str) -> Template {
        let mut rest = text.chars().peekable();
        let template = Self::parse_field(&mut rest);
        assert!(rest.next().is_none(), "unbalanced marks in {text}");
        template
    }

    /// Parses up to and including the end of a choice's field.
    fn parse_field(rest: &mut Peekable<Chars<'_>>) -> Template {
        let until = |rest: &mut Peekable<Chars<'_>>, end| rest.take_while(|next| *next != end).collect::<String>();
        let mut parts = Vec::new();
        while let Some(next) = rest.next() {
            match (next, parts.last_mut()) {
                ('¦' | '⟧', _) => break,
                ('«', _) => parts.push(Part::Slot(Slot {
                    pool: until(rest, '¦'),
                    parameter_type: until(rest, '¦').parse().ok(),
                    token: until(rest, '»'),
                })),
                ('⟦', _) => parts.push(Part::Choice {
                    key: until(rest, '¦'),
                    full: Self::parse_field(rest),
                    short: Self::parse_field(rest),
                }),
                (_, Some(Part::Text(text))) => text.push(next),
                _ => parts.push(Part::Text(next.into())),
            }
        }
        Template(parts)
    }

    /// The SQL with its literals in place.
    pub fn text(&self, dialect: Dialect) -> String {
        let mut text = String::new();
        self.write(dialect, &mut text, &mut |slot| slot.token.clone());
        text
    }

    /// The SQL with `$1`, `$2`… for the literals that can be parameters, and these.
    pub fn bound(&self, dialect: Dialect) -> (String, Vec<Parameter>) {
        let (mut text, mut parameters) = (String::new(), Vec::new());
        self.write(dialect, &mut text, &mut |slot| match slot.parameter_type {
            Some(oid) => {
                let value = slot.value();
                parameters.push(Parameter { oid, value });
                format!("${}", parameters.len())
            }
            None => slot.token.clone(),
        });
        (text, parameters)
    }

    fn write(&self, dialect: Dialect, text: &mut String, literal: &mut dyn FnMut(&Slot) -> String) {
        for part in &self.0 {
            match part {
                Part::Text(part) => text.push_str(part),
                Part::Slot(slot) => text.push_str(&literal(slot)),
                Part::Choice { key, short, .. } if key == DIALECT && dialect == Dialect::Postgres => {
                    short.write(dialect, text, literal);
                }
                Part::Choice { full, .. } => full.write(dialect, text, literal),
            }
        }
    }

    /// Visits the literals of the full text.
    pub fn visit_slots(&mut self, visit: &mut dyn FnMut(&mut Slot)) {
        for part in &mut self.0 {
            match part {
                Part::Text(_) => {}
                Part::Slot(slot) => visit(slot),
                Part::Choice { full, .. } => full.visit_slots(visit),
            }
        }
    }

    /// Returns a copy in which the choices that `is_short` accepts are shortened. It is called with the key of every choice
    /// of the full text, in the same order whatever it answers.
    pub fn shorten(&self, is_short: &mut dyn FnMut(&str) -> bool) -> Template {
        let mut parts = Vec::new();
        for part in &self.0 {
            match part {
                Part::Choice { key, full, short } if key != DIALECT => match (is_short(key), full.shorten(is_short)) {
                    (true, _) => parts.extend(short.0.iter().cloned()),
                    (false, full) => parts.push(Part::Choice {
                        key: key.clone(),
                        full,
                        short: short.clone(),
                    }),
                },
                part => parts.push(part.clone()),
            }
        }
        Template(parts)
    }
}

#[test]
fn literals_become_parameters_where_the_grammar_allows() {
    let (name, day) = (slot("text", Some(1043), "'it''s'"), slot("date", None, "'2024-02-29'"));
    let template = Template::parse(&format!("SELECT {name}, date {day}, {}", slot("int", Some(21), "NULL")));
    assert_eq!(
        template.text(Dialect::Cambium),
        "SELECT 'it''s', date '2024-02-29', NULL"
    );
    let (text, parameters) = template.bound(Dialect::Cambium);
    assert_eq!(text, "SELECT $1, date '2024-02-29', $2");
    let parameters: Vec<_> = parameters.iter().map(|p| (p.oid, p.value.as_deref())).collect();
    assert_eq!(parameters, [(1043, Some("it's")), (21, None)]);
}

#[test]
fn shortening_keeps_the_dialects() {
    let template = Template::parse(&format!("{}{}", list(["a".into(), "b".into()]), dialects(" x", " y")));
    assert_eq!(template.text(Dialect::Postgres), "a, b y");
    let short = template.shorten(&mut |_| true);
    assert_eq!(short.text(Dialect::Cambium), "a x");
    assert_eq!(short.text(Dialect::Postgres), "a y");
}
