//! Resolves a literal to calendar fields and the offset of its zone.

use super::literal::{Literal, Target, ZoneSpec};
use super::numeral::{self, Clock};
use super::{Fault, iso};
use crate::calendar::{self, Fields, MICROS_PER_SECOND};
use crate::style::Style;
use crate::zone::Zone;

/// Start of the transaction, in microseconds since 2000 UTC: what `now` and `today` mean.
#[derive(Clone, Copy, Debug)]
pub struct CurrentTime(pub i64);

/// The value of a date or timestamp literal.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Decoded {
    /// A date and time with the offset of its zone (seconds west); the session's zone where the text named none.
    Fields(Fields, i32),
    /// `epoch`
    Epoch,
    /// `infinity`
    Infinity,
    /// `-infinity`
    NegativeInfinity,
}

/// Reads a date with or without time and zone.
pub fn date_and_time(text: &str, style: &Style, now: CurrentTime) -> Result<Decoded, Fault> {
    if let Some((fields, west)) = iso::date_and_time(text.as_bytes()) {
        let west = west.unwrap_or_else(|| offset_at(&fields, &style.zone));
        return Ok(Decoded::Fields(fields, west));
    }
    let literal = Literal::read(text, Target::Timestamp, style, now)?;
    if let Some(constant) = literal.constant {
        return Ok(constant);
    }
    let date = literal.date()?;
    let clock = literal.clock()?;
    let fields = clock.on(date.ok_or(Fault::Format)?);
    let west = west_at(&fields, literal.zone()?, style);
    Ok(Decoded::Fields(fields, west))
}

/// Reads a time of day with its zone (seconds west).
pub fn time_only(text: &str, style: &Style, now: CurrentTime) -> Result<(Fields, i32), Fault> {
    let today = || {
        let fields = super::local_fields(now.0, &style.zone).0;
        (fields.year, fields.month, fields.day)
    };
    let in_zone = |clock: Clock, date, zone| {
        let fields = clock.on(date);
        (fields, west_at(&fields, zone, style))
    };
    match iso::time(text.as_bytes()) {
        Some((clock, Some(west))) => return Ok((clock.on(NO_DATE), west)),
        Some((clock, None)) => return Ok(in_zone(clock, today(), None)),
        None => {}
    }
    let literal = Literal::read(text, Target::Time, style, now)?;
    let date = literal.date()?;
    let clock = literal.clock()?.within_day()?;
    if !literal.has_whole_time() {
        return Err(Fault::Format);
    }
    let zone = literal.zone()?;
    let constant_west = match zone {
        Some(ZoneSpec::Offset(west)) => Some(*west),
        Some(ZoneSpec::Named(zone)) => zone.fixed_west(),
        Some(ZoneSpec::Dynamic(..)) | None => None,
    };
    // An offset that changes needs a date. Today's stands in, but not for a zone given by its full name.
    match (constant_west, date) {
        (Some(west), _) => Ok((clock.on(NO_DATE), west)),
        (None, Some(date)) => Ok(in_zone(clock, date, zone)),
        (None, None) if literal.mentions_date() || matches!(zone, Some(ZoneSpec::Named(_))) => Err(Fault::Format),
        (None, None) => Ok(in_zone(clock, today(), zone)),
    }
}

/// The date fields of a time of day.
const NO_DATE: (i32, i32, i32) = (0, 0, 0);

/// Seconds west at local fields, in the zone of the literal or else of the session.
fn west_at(fields: &Fields, zone: Option<&ZoneSpec>, style: &Style) -> i32 {
    match zone {
        None => offset_at(fields, &style.zone),
        Some(ZoneSpec::Offset(west)) => *west,
        Some(ZoneSpec::Named(zone)) => offset_at(fields, zone),
        Some(ZoneSpec::Dynamic(name, zone)) => abbreviation_offset(fields, name, zone),
    }
}

/// Seconds west of a displacement such as `+05:30`; `None` if it is out of range or none.
pub fn displacement(text: &str) -> Option<i32> {
    numeral::signed_displacement(text).ok()
}

/// Offset (seconds west) of a zone at local fields.
pub fn offset_at(fields: &Fields, zone: &Zone) -> i32 {
    zone.west_at_local(local_seconds(fields))
}

/// Seconds since 1970, as if the fields were UTC.
fn local_seconds(fields: &Fields) -> i64 {
    let days = i64::from(calendar::julian_day(fields.year, fields.month, fields.day)) - calendar::UNIX_EPOCH_JULIAN;
    days * calendar::SECONDS_PER_DAY + calendar::micros_of_time(fields).div_euclid(MICROS_PER_SECOND)
}

/// Offset of an abbreviation that changed its meaning: the one it had last at or before the date, else the next one, else
/// the zone's own.
pub fn abbreviation_offset(fields: &Fields, name: &str, zone: &Zone) -> i32 {
    let local = local_seconds(fields);
    let own = zone.west_at_local(local);
    abbreviation_offset_at(local + i64::from(own), name, zone)
}

/// As [`abbreviation_offset`], at a moment in seconds since 1970 UTC.
pub fn abbreviation_offset_at(moment: i64, name: &str, zone: &Zone) -> i32 {
    const MONTH: i64 = 30 * calendar::SECONDS_PER_DAY;
    // Half a year reaches the other season; ten years the last use of an abbreviation that was retired.
    let back = (0..120).map(|step| moment - step * MONTH);
    let forward = (1..120).map(|step| moment + step * MONTH);
    back.chain(forward)
        .map(|candidate| zone.at_utc(candidate))
        .find(|found| found.abbreviation.eq_ignore_ascii_case(name))
        .map_or_else(|| zone.west_at_utc(moment), |found| found.west)
}
