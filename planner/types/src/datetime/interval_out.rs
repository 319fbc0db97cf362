//! Intervals as text, in the four styles of `IntervalStyle`.
//!
//! Every style prints a selection of one list of six amounts, from years to seconds.

use std::fmt::Write;

use storage::Interval;

use super::print::{write_fraction, write_seconds};
use crate::calendar::{MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};
use crate::style::IntervalFormat;

/// Prints an interval.
pub fn write_interval(value: &Interval, format: IntervalFormat, out: &mut String) {
    match format {
        IntervalFormat::Postgres => postgres(value, out),
        IntervalFormat::PostgresVerbose => verbose(value, out),
        IntervalFormat::SqlStandard => sql_standard(value, out),
        IntervalFormat::Iso8601 => iso8601(value, out),
    }
}

/// A number of one unit that is not zero.
#[derive(Clone, Copy)]
struct Amount {
    /// Millionths for seconds, else whole units.
    count: i64,
    name: &'static str,
    designator: char,
}

impl Amount {
    fn new(count: i64, name: &'static str, designator: char) -> Option<Amount> {
        (count != 0).then_some(Amount {
            count,
            name,
            designator,
        })
    }

    fn is_seconds(self) -> bool {
        self.designator == 'S'
    }

    fn write_number(self, out: &mut String) {
        if self.is_seconds() {
            let sign = if self.count < 0 { "-" } else { "" };
            let _ = write!(out, "{sign}{}", self.count.abs() / MICROS_PER_SECOND);
            write_fraction((self.count % MICROS_PER_SECOND) as i32, out);
        } else {
            let _ = write!(out, "{}", self.count);
        }
    }

    /// `1 day`, `-1 days`, but `-1 sec`.
    fn write_with_name(self, out: &mut String) {
        self.write_number(out);
        out.push(' ');
        out.push_str(self.name);
        let is_singular = if self.is_seconds() {
            self.count.abs() == MICROS_PER_SECOND
        } else {
            self.count == 1
        };
        if !is_singular {
            out.push('s');
        }
    }
}

fn date_amounts(value: &Interval) -> [Option<Amount>; 3] {
    [
        Amount::new((value.months / 12).into(), "year", 'Y'),
        Amount::new((value.months % 12).into(), "mon", 'M'),
        Amount::new(value.days.into(), "day", 'D'),
    ]
}

fn time_amounts(value: &Interval) -> [Option<Amount>; 3] {
    [
        Amount::new(value.micros / MICROS_PER_HOUR, "hour", 'H'),
        Amount::new(value.micros / MICROS_PER_MINUTE % 60, "min", 'M'),
        Amount::new(value.micros % MICROS_PER_MINUTE, "sec", 'S'),
    ]
}

/// `h:mm:ss.ffffff` without sign.
fn write_clock(micros: i64, hour_width: usize, out: &mut String) {
    let (hours, rest) = ((micros / MICROS_PER_HOUR).abs(), (micros % MICROS_PER_HOUR).abs());
    let _ = write!(out, "{hours:0hour_width$}:{:02}:", rest / MICROS_PER_MINUTE);
    write_seconds(
        (rest / MICROS_PER_SECOND % 60) as i32,
        (rest % MICROS_PER_SECOND) as i32,
        out,
    );
}

/// `1 year 2 mons -3 days +04:05:06.7`
fn postgres(value: &Interval, out: &mut String) {
    // A positive field after a negative one shows its sign.
    let separator = |previous: Option<i64>, next: i64| match previous {
        None => "",
        Some(..0) if next > 0 => " +",
        Some(_) => " ",
    };
    let mut previous = None;
    for amount in date_amounts(value).into_iter().flatten() {
        out.push_str(separator(previous.replace(amount.count), amount.count));
        amount.write_with_name(out);
    }
    if value.micros != 0 || previous.is_none() {
        out.push_str(separator(previous, value.micros));
        out.push_str(if value.micros < 0 { "-" } else { "" });
        write_clock(value.micros, 2, out);
    }
}

/// `@ 1 year 2 mons -3 days 4 hours 5 mins 6.7 secs ago`: `ago` takes the minus off the first amount.
fn verbose(value: &Interval, out: &mut String) {
    let amounts = date_amounts(value).into_iter().chain(time_amounts(value)).flatten();
    let Some(direction) = amounts.clone().next().map(|first| first.count.signum()) else {
        return out.push_str("@ 0");
    };
    out.push('@');
    for mut amount in amounts {
        amount.count *= direction;
        out.push(' ');
        amount.write_with_name(out);
    }
    out.push_str(if direction < 0 { " ago" } else { "" });
}

/// `1-2`, `3 4:05:06`, or `+1-2 +3 +4:05:06` for a value that the standard cannot express.
fn sql_standard(value: &Interval, out: &mut String) {
    let (years, months) = ((value.months / 12).abs(), (value.months % 12).abs());
    let days = value.days.unsigned_abs();
    let minus = |signum: i64| if signum < 0 { "-" } else { "" };
    let sign = |signum: i64| if signum < 0 { '-' } else { '+' };
    let signs = (
        i64::from(value.months.signum()),
        i64::from(value.days.signum()),
        value.micros.signum(),
    );
    let _ = match signs {
        (0, 0, 0) => return out.push('0'),
        (month, 0, 0) => return out.push_str(&format!("{}{years}-{months}", minus(month))),
        (0, 0, time) => write!(out, "{}", minus(time)),
        (0, day, time) if time != -day => write!(out, "{}{days} ", minus(day)),
        (month, day, time) => write!(
            out,
            "{}{years}-{months} {}{days} {}",
            sign(month),
            sign(day),
            sign(time)
        ),
    };
    write_clock(value.micros, 1, out);
}

/// `P1Y2M3DT4H5M6.7S`
fn iso8601(value: &Interval, out: &mut String) {
    let write_section = |amounts: [Option<Amount>; 3], out: &mut String| {
        for amount in amounts.into_iter().flatten() {
            amount.write_number(out);
            out.push(amount.designator);
        }
    };
    out.push('P');
    write_section(date_amounts(value), out);
    if value.micros != 0 {
        out.push('T');
        write_section(time_amounts(value), out);
    } else if value.months == 0 && value.days == 0 {
        out.push_str("T0S");
    }
}
