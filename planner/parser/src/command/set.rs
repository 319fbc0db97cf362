//! SET, SHOW and RESET.

use sqlparser::tokenizer::Token;

use super::{Command, Reader, transaction};
use crate::SqlResult;

/// How long a change of a setting lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The session (from COMMIT on).
    Session,
    /// The transaction.
    Local,
}

/// The value of SET.
#[derive(Clone, Debug, PartialEq)]
pub enum SetValue {
    /// DEFAULT
    Default,
    /// FROM CURRENT has no meaning outside functions: the value stays.
    Current,
    /// Words, strings and numbers, each as its text.
    List(Vec<String>),
}

/// After SET.
pub(super) fn set(reader: &mut Reader<'_>) -> SqlResult<Command> {
    if reader.at("session") && reader.is_word_at(1, "characteristics") {
        reader.advance();
        reader.advance();
        reader.expect("as")?;
        reader.expect("transaction")?;
        return transaction::modes(reader, true).map(Command::SetCharacteristics);
    }
    let mut scope = Scope::Session;
    // `SET session = 1` would be a setting of that name; nothing is called that.
    if reader.take("local") {
        scope = Scope::Local;
    } else if !(reader.at("session") && reader.is_word_at(1, "authorization")) {
        reader.take("session");
    }
    if reader.take("transaction") {
        if reader.take("snapshot") {
            return reader.text().map(Command::SetSnapshot);
        }
        return transaction::modes(reader, true).map(Command::SetTransaction);
    }
    if reader.take("time") {
        reader.expect("zone")?;
        return Ok(Command::Set {
            name: "TimeZone".into(),
            value: time_zone(reader)?,
            scope,
        });
    }
    if reader.take("names") {
        let value = if reader.at_end() || reader.take("default") {
            SetValue::Default
        } else {
            SetValue::List(vec![reader.text()?])
        };
        return Ok(Command::Set {
            name: "client_encoding".into(),
            value,
            scope,
        });
    }
    if reader.at("schema") && reader.is_text_at(1) {
        reader.advance();
        return Ok(Command::Set {
            name: "search_path".into(),
            value: SetValue::List(vec![reader.text()?]),
            scope,
        });
    }
    if reader.at("constraints") {
        return constraints(reader);
    }
    if reader.at("role") && !is_assignment_at(reader, 1) {
        reader.advance();
        return Ok(Command::SetRole(role(reader, "none")?, scope));
    }
    if reader.take("session") {
        reader.expect("authorization")?;
        return Ok(Command::SetAuthorization(role(reader, "default")?, scope));
    }
    if reader.at("xml") {
        reader.advance();
        reader.expect("option")?;
        return Ok(Command::Set {
            name: "xmloption".into(),
            value: SetValue::List(vec![reader.name()?]),
            scope,
        });
    }
    let name = variable(reader)?;
    if reader.take("from") {
        reader.expect("current")?;
        return Ok(Command::Set {
            name,
            value: SetValue::Current,
            scope,
        });
    }
    if !reader.take("to") {
        reader.expect_token(&Token::Eq)?;
    }
    let value = if reader.take("default") {
        SetValue::Default
    } else {
        SetValue::List(reader.list(Reader::constant)?)
    };
    Ok(Command::Set { name, value, scope })
}

/// The name after SHOW or RESET, with the standard's own spellings of some.
pub(super) fn variable_or_all(reader: &mut Reader<'_>) -> SqlResult<Option<String>> {
    if reader.take("all") {
        return Ok(None);
    }
    if reader.take("time") {
        reader.expect("zone")?;
        return Ok(Some("TimeZone".into()));
    }
    if reader.at("transaction") && reader.is_word_at(1, "isolation") {
        reader.advance();
        reader.advance();
        reader.expect("level")?;
        return Ok(Some("transaction_isolation".into()));
    }
    if reader.at("session") && reader.is_word_at(1, "authorization") {
        reader.advance();
        reader.advance();
        return Ok(Some("session_authorization".into()));
    }
    variable(reader).map(Some)
}

/// A setting's name: identifiers joined by dots.
fn variable(reader: &mut Reader<'_>) -> SqlResult<String> {
    let mut name = reader.name()?;
    while reader.take_token(&Token::Period) {
        name.push('.');
        name.push_str(&reader.name()?);
    }
    Ok(name)
}

fn time_zone(reader: &mut Reader<'_>) -> SqlResult<SetValue> {
    if reader.take("local") || reader.take("default") {
        return Ok(SetValue::Default);
    }
    if reader.take("interval") {
        let text = reader.text()?;
        if reader.take("hour") && reader.take("to") {
            reader.expect("minute")?;
        }
        return Ok(SetValue::List(vec![hours(&text).ok_or_else(|| reader.error_before())?]));
    }
    Ok(SetValue::List(vec![reader.constant()?]))
}

/// `-08:30` as decimal hours.
fn hours(text: &str) -> Option<String> {
    let (sign, digits) = match text.trim().strip_prefix('-') {
        Some(digits) => (-1.0, digits),
        None => (1.0, text.trim().trim_start_matches('+')),
    };
    let (hours, minutes) = digits.split_once(':').unwrap_or((digits, "0"));
    Some((sign * (hours.parse::<f64>().ok()? + minutes.parse::<f64>().ok()? / 60.0)).to_string())
}

fn constraints(reader: &mut Reader<'_>) -> SqlResult<Command> {
    reader.advance();
    let names = match reader.take("all") {
        true => None,
        false => Some(reader.list(Reader::qualified_name)?),
    };
    match reader.take_any(&["deferred", "immediate"]) {
        Some(word) => Ok(Command::SetConstraints {
            names,
            is_deferred: word == "deferred",
        }),
        None => Err(reader.error()),
    }
}

fn role(reader: &mut Reader<'_>, absent: &str) -> SqlResult<Option<String>> {
    if reader.take(absent) {
        return Ok(None);
    }
    match reader.is_text_at(0) {
        true => reader.text().map(|name| if name == absent { None } else { Some(name) }),
        false => reader.name().map(Some),
    }
}

fn is_assignment_at(reader: &Reader<'_>, ahead: usize) -> bool {
    *reader.peek_at(ahead) == Token::Eq || reader.is_word_at(ahead, "to")
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse;
    use super::*;

    fn set_of(text: &str) -> (String, SetValue, Scope) {
        match parse(text).unwrap() {
            Command::Set { name, value, scope } => (name, value, scope),
            other => panic!("{other:?}"),
        }
    }

    fn list(values: &[&str]) -> SetValue {
        SetValue::List(values.iter().map(|value| (*value).to_owned()).collect())
    }

    #[test]
    fn values_are_constants_or_lists() {
        assert_eq!(
            set_of("SET search_path TO a, \"B c\", 'd'"),
            ("search_path".into(), list(&["a", "B c", "d"]), Scope::Session)
        );
        assert_eq!(
            set_of("set local work_mem = '64MB'"),
            ("work_mem".into(), list(&["64MB"]), Scope::Local)
        );
        assert_eq!(
            set_of("set session x.y to -1.5"),
            ("x.y".into(), list(&["-1.5"]), Scope::Session)
        );
        assert_eq!(set_of("set enable_sort = off").1, list(&["off"]));
        assert_eq!(set_of("set jit to default").1, SetValue::Default);
        assert_eq!(set_of("set datestyle = iso, dmy").1, list(&["iso", "dmy"]));
    }

    #[test]
    fn standard_spellings_name_settings() {
        assert_eq!(
            set_of("set time zone 'UTC'"),
            ("TimeZone".into(), list(&["UTC"]), Scope::Session)
        );
        assert_eq!(
            set_of("set time zone interval '-08:30' hour to minute").1,
            list(&["-8.5"])
        );
        assert_eq!(set_of("set time zone local").1, SetValue::Default);
        assert_eq!(set_of("set names 'utf8'").0, "client_encoding");
        assert_eq!(
            set_of("set schema 'S'"),
            ("search_path".into(), list(&["S"]), Scope::Session)
        );
        assert_eq!(
            parse("show transaction isolation level").unwrap(),
            Command::Show(Some("transaction_isolation".into()))
        );
        assert_eq!(parse("show all").unwrap(), Command::Show(None));
    }

    #[test]
    fn roles_and_transactions_are_their_own_commands() {
        assert_eq!(parse("set role none").unwrap(), Command::SetRole(None, Scope::Session));
        assert_eq!(
            parse("set local role Ann").unwrap(),
            Command::SetRole(Some("ann".into()), Scope::Local)
        );
        assert_eq!(
            parse("set session authorization default").unwrap(),
            Command::SetAuthorization(None, Scope::Session)
        );
        assert!(matches!(
            parse("set transaction read only").unwrap(),
            Command::SetTransaction(_)
        ));
        assert!(matches!(
            parse("set session characteristics as transaction isolation level serializable").unwrap(),
            Command::SetCharacteristics(_)
        ));
        assert_eq!(
            parse("set constraints all deferred").unwrap(),
            Command::SetConstraints {
                names: None,
                is_deferred: true
            }
        );
        assert_eq!(
            parse("set constraints A, s.\"B\" immediate").unwrap(),
            Command::SetConstraints {
                names: Some(vec![(None, "a".into()), (Some("s".into()), "B".into())]),
                is_deferred: false
            }
        );
    }
}
