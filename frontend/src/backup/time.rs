//! Times as operators write and read them.

use chrono::DateTime;
use serde::{Deserialize, Serialize};

/// Microseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Time(pub(super) u64);

impl Time {
    /// Reads RFC 3339, or a `timestamptz` as PostgreSQL prints it. The offset is required: a guess could be hours off.
    pub(super) fn parse(text: &str) -> Result<Time, String> {
        let text = text.trim().replace(" UTC", "Z").replacen('T', " ", 1);
        let formats = ["%Y-%m-%d %H:%M:%S%.f%#z", "%Y-%m-%d %H:%M%#z"];
        let time = formats
            .iter()
            .find_map(|format| DateTime::parse_from_str(&text, format).ok());
        let time = time.ok_or("expected a date, a time and an offset from UTC, such as '2026-03-01 14:30:00+01'")?;
        let time_us = u64::try_from(time.timestamp_micros());
        time_us.map(Time).map_err(|_| "it is before 1970".to_owned())
    }
}

impl std::fmt::Display for Time {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match i64::try_from(self.0).ok().and_then(DateTime::from_timestamp_micros) {
            Some(time) => write!(formatter, "{}", time.format("%Y-%m-%dT%H:%M:%S%.6fZ")),
            None => write!(formatter, "{} microseconds after 1970", self.0),
        }
    }
}
