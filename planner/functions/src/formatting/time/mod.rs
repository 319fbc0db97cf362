//! Dates, times and intervals by templates: to_char, to_date and to_timestamp.
//!
//! A pattern is a row of a table: a *quantity* (the month, the ISO week) and a *notation* (two digits, a name). Printing asks
//! the value for each quantity and writes it in the notation. Reading collects quantities, and then resolves them to a date.

mod day;
mod pattern;
mod resolve;
mod scan;
mod subject;
mod template;
mod write;

use storage::Interval;

use crate::CallContext;
use crate::datetime::out_of_range;
use crate::types::calendar::{self, MICROS_PER_DAY, MICROS_PER_SECOND};
use crate::types::modifier::round_timestamp;
use crate::value::{Date, Timestamp, TimestampTz};
use crate::{SqlError, SqlResult, SqlState};
use subject::Subject;
use template::Template;

/// to_char(timestamp, text)
pub fn timestamp_to_char(value: Timestamp, template: &str) -> SqlResult<Option<String>> {
    if is_infinite(value.0) {
        return Ok(None);
    }
    to_char(&Subject::timestamp(value.0, 0, ""), template)
}

/// to_char(timestamptz, text)
pub fn timestamptz_to_char(
    context: &mut CallContext<'_>,
    value: TimestampTz,
    template: &str,
) -> SqlResult<Option<String>> {
    if is_infinite(value.0) {
        return Ok(None);
    }
    let zone = context.session.style().zone.at_utc(calendar::unix_seconds(value.0));
    to_char(&Subject::timestamp(value.0, -zone.west, &zone.abbreviation), template)
}

/// to_char(interval, text)
pub fn interval_to_char(value: Interval, template: &str) -> SqlResult<Option<String>> {
    to_char(&Subject::interval(value), template)
}

/// to_date(text, text)
pub fn to_date(text: &str, template: &str) -> SqlResult<Date> {
    let reading = resolve::resolve(&scan::scan(text, &Template::cached(template))?, text)?;
    reading.day.to_date().map(Date).ok_or_else(|| {
        let message = format!("date out of range: \"{text}\"");
        SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, message)
    })
}

/// to_timestamp(text, text)
pub fn to_timestamp(context: &mut CallContext<'_>, text: &str, template: &str) -> SqlResult<TimestampTz> {
    let facts = scan::scan(text, &Template::cached(template))?;
    let reading = resolve::resolve(&facts, text)?;
    let instant = || {
        let midnight = reading.day.since_2000().checked_mul(MICROS_PER_DAY)?;
        let local = midnight.checked_add(reading.micros)?;
        let zone = &context.session.style().zone;
        let session_east = || -i64::from(zone.west_at_local(calendar::unix_seconds(local)));
        let utc = local.checked_sub(reading.seconds_east.unwrap_or_else(session_east) * MICROS_PER_SECOND)?;
        calendar::is_valid_timestamp(utc).then_some(utc)
    };
    let micros = instant().ok_or_else(|| out_of_range("timestamp"))?;
    let rounded = facts.precision.map(|digits| round_timestamp(micros, digits as i32));
    Ok(TimestampTz(rounded.unwrap_or(micros)))
}

fn is_infinite(micros: i64) -> bool {
    micros == i64::MIN || micros == i64::MAX
}

/// NULL for an empty template.
fn to_char(subject: &Subject<'_>, template: &str) -> SqlResult<Option<String>> {
    if template.is_empty() {
        return Ok(None);
    }
    write::write(subject, &Template::cached(template)).map(Some)
}

/// 22007 with a message.
fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message)
}
