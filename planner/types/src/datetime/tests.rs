//! Input and output against the recorded answers of PostgreSQL 15.

use super::*;

/// Reads a text as a type, and prints the value.
fn round_trip(type_name: &str, text: &str, style: &Style) -> SqlResult<String> {
    let now = CurrentTime(0);
    let datum = match type_name {
        "date" => Datum::Date(parse_date(text, style, now)?),
        "timetz" => parse_timetz(text, style, now).map(|(micros, west)| Datum::TimeTz(micros, west))?,
        "timestamp" => Datum::Timestamp(parse_timestamp(text, style, now)?),
        "timestamptz" => Datum::TimestampTz(parse_timestamptz(text, style, now)?),
        "interval" => Datum::Interval(parse_interval(text, style, -1)?),
        _ => {
            let suffix = type_name.strip_prefix("interval").expect("a known type");
            let mut pieces = suffix.split(['(', ')']);
            let fields = pieces.next().unwrap_or_default();
            let precision = pieces.next().map(|digits| digits.parse().expect("a precision"));
            let modifier = interval::modifier_of(fields, precision).expect("a range of fields");
            Datum::Interval(parse_interval(text, style, modifier)?)
        }
    };
    let mut out = String::new();
    assert!(write(&datum, style, &mut out));
    Ok(out)
}

fn describe(error: &SqlError) -> String {
    let fields = error.fields();
    let hint = fields.hint.as_ref().map(|hint| format!(" HINT: {hint}"));
    format!("!{} {}{}", fields.code.0, fields.message, hint.unwrap_or_default())
}

#[test]
fn answers_are_those_of_postgresql() {
    let mut style = Style::default();
    let mut differences = Vec::new();
    for line in include_str!("answers.tsv")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let [first, second, third] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("not three columns: {line}");
        };
        if first == "set" {
            style.set(second, third).expect("a valid setting");
            continue;
        }
        let answer = round_trip(first, second, &style).unwrap_or_else(|error| describe(&error));
        if answer != third {
            differences.push(format!("{line}\n    but got {answer}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn the_number_and_size_of_tokens_are_bounded() {
    let read = |text: String| parse_date(&text, &Style::default(), CurrentTime(0)).is_ok();
    assert!(read(format!("2031-06-23{}", " at".repeat(24))));
    assert!(!read(format!("2031-06-23{}", " at".repeat(25))));
    assert!(read(format!("2031-06-23 17:42:09.{}", "0".repeat(100))));
    assert!(!read(format!("2031-06-23 17:42:09.{}", "0".repeat(200))));
}
