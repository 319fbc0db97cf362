//! Numbers and dates as different countries write them, and the type of a column of such values.

use chrono::{NaiveDate, NaiveTime};
use clap::ValueEnum;

/// What separates a number's fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Decimal {
    /// 1,234.5
    #[value(alias = ".")]
    Point,
    /// 1.234,5
    #[value(alias = ",")]
    Comma,
}

/// How to read 01/02/2024.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum DateOrder {
    /// Day, month, year.
    Dmy,
    /// Month, day, year.
    Mdy,
}

/// One of two ways to write a kind of value.
pub(super) trait Convention: Copy + PartialEq + 'static {
    const BOTH: [Self; 2];
    /// The options that choose.
    const OPTIONS: &str;

    /// The value as SQL reads it; `None` if it is none by this convention.
    fn read(self, text: &str) -> Option<String>;
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

impl Convention for Decimal {
    const BOTH: [Decimal; 2] = [Decimal::Point, Decimal::Comma];
    const OPTIONS: &str = "--decimal point or --decimal comma";

    fn read(self, text: &str) -> Option<String> {
        let (point, group) = match self {
            Decimal::Point => ('.', ','),
            Decimal::Comma => (',', '.'),
        };
        let (sign, text) = text.strip_prefix(['-', '−']).map_or(("", text), |rest| ("-", rest));
        let (text, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
        let power = exponent
            .get(1..)
            .map(|power| power.strip_prefix(['+', '-']).unwrap_or(power));
        let (whole, fraction) = text
            .split_once(point)
            .map_or((text, None), |(whole, rest)| (whole, Some(rest)));
        let groups: Vec<&str> = whole.split([group, ' ', '\u{a0}', '\u{202f}', '\'', '’']).collect();
        let is_whole = match &groups[..] {
            [""] => fraction.is_some(),
            [only] => is_digits(only),
            [first, rest @ ..] => {
                let is_full = |group: &&str| group.len() == 3 && is_digits(group);
                is_digits(first) && first.len() <= 3 && !first.starts_with('0') && rest.iter().all(is_full)
            }
            [] => false,
        };
        let is_power = |power: &str| is_digits(power) && power.len() <= 3;
        (is_whole && fraction.is_none_or(is_digits) && power.is_none_or(is_power)).then(|| {
            let point = if fraction.is_some() { "." } else { "" };
            [sign, &groups.concat(), point, fraction.unwrap_or_default(), exponent].concat()
        })
    }
}

impl Convention for DateOrder {
    const BOTH: [DateOrder; 2] = [DateOrder::Dmy, DateOrder::Mdy];
    const OPTIONS: &str = "--date-order dmy or --date-order mdy";

    fn read(self, text: &str) -> Option<String> {
        let (date, time) = text.split_at(text.find([' ', 'T']).unwrap_or(text.len()));
        let (year, month, day) = match date_parts(date)? {
            [year, month, day] if year.len() == 4 => (year, month, day),
            [.., year] if year.len() != 4 => return None,
            // Nobody writes the month first between points.
            [day, month, year] if self == DateOrder::Dmy || date.contains('.') => (year, month, day),
            [month, day, year] => (year, month, day),
        };
        let date = NaiveDate::from_ymd_opt(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)?;
        (time.is_empty() || has_zone(&time[1..]).is_some()).then(|| format!("{date}{time}"))
    }
}

fn date_parts(date: &str) -> Option<[&str; 3]> {
    let separator = date.chars().find(|c| ['-', '/', '.'].contains(c))?;
    let parts: [&str; 3] = date.split(separator).collect::<Vec<_>>().try_into().ok()?;
    parts.iter().all(|part| is_digits(part)).then_some(parts)
}

/// Whether a text begins with three numbers, the first of them no year. The server would read it by its DateStyle.
pub(super) fn needs_date_order(text: &str) -> bool {
    let date = text.split([' ', 'T']).next().unwrap_or_default();
    date_parts(date).is_some_and(|[first, ..]| first.len() < 4)
}

/// Whether a time of day has an offset from UTC; `None` if the text is no time.
fn has_zone(text: &str) -> Option<bool> {
    let (time, zone) = text.split_at(text.find(['+', '-', 'Z']).unwrap_or(text.len()));
    let forms = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"];
    let is_time = forms
        .iter()
        .any(|form| NaiveTime::parse_from_str(time.trim_end(), form).is_ok());
    let is_zone = matches!(zone, "" | "Z") || (zone.len() <= 6 && zone[1..].split(':').all(is_digits));
    (is_time && is_zone).then_some(!zone.is_empty())
}

/// What the values of a column show about their convention.
#[derive(Clone, Default)]
pub(super) struct Evidence {
    /// For each convention, whether some value is none by it.
    is_refuted: [bool; 2],
    /// The first value that the conventions read differently, with its line.
    pub(super) doubt: Option<(u64, String)>,
    /// The first value that only one of them reads.
    pub(super) proof: Option<(u64, String)>,
}

impl Evidence {
    /// Takes a value into account, and gives a reading of it.
    fn add<C: Convention>(&mut self, line: u64, text: &str) -> Option<String> {
        let readings = C::BOTH.map(|convention| convention.read(text));
        let slot = match &readings {
            [Some(one), Some(other)] => (one != other).then_some(&mut self.doubt),
            [None, None] => None,
            _ => Some(&mut self.proof),
        };
        if let Some(slot) = slot {
            slot.get_or_insert_with(|| (line, text.to_owned()));
        }
        for (is_refuted, reading) in self.is_refuted.iter_mut().zip(&readings) {
            *is_refuted |= reading.is_none();
        }
        readings.into_iter().flatten().next()
    }

    /// Whether some convention reads all values.
    pub(super) fn is_possible(&self) -> bool {
        self.is_refuted.contains(&false)
    }

    /// The convention that alone reads all values.
    pub(super) fn proved<C: Convention>(&self) -> Option<C> {
        match self.is_refuted {
            [false, true] => Some(C::BOTH[0]),
            [true, false] => Some(C::BOTH[1]),
            _ => None,
        }
    }
}

/// What all values of a column have in common.
#[derive(Clone, Default)]
pub(super) struct Survey {
    pub(super) numbers: Evidence,
    pub(super) dates: Evidence,
    /// The line of the first value.
    pub(super) first_line: Option<u64>,
    pub(super) has_comma: bool,
    has_other_than_boolean: bool,
    has_other_than_bigint: bool,
    /// As in a postal code.
    has_leading_zero: bool,
    has_time: bool,
    has_zone: bool,
}

impl Survey {
    pub(super) fn add(&mut self, line: u64, text: &str) {
        self.first_line.get_or_insert(line);
        self.has_comma |= text.contains(',');
        self.has_other_than_boolean |= !["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word));
        if self.numbers.is_possible()
            && let Some(number) = self.numbers.add::<Decimal>(line, text)
        {
            self.has_other_than_bigint |= number.parse::<i64>().is_err();
            self.has_leading_zero |= matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..]);
        }
        if self.dates.is_possible()
            && let Some(date) = self.dates.add::<DateOrder>(line, text)
            && let Some((_, time)) = date.split_once([' ', 'T'])
        {
            self.has_time = true;
            self.has_zone |= has_zone(time) == Some(true);
        }
    }

    /// The type of a new column with these values.
    pub(super) fn type_name(&self) -> &'static str {
        // Without any comma, 10.100.200.250 is an address.
        let is_dotted = self.numbers.proved() == Some(Decimal::Comma) && !self.has_comma;
        let is_number = self.numbers.is_possible() && !self.has_leading_zero && !is_dotted;
        match () {
            () if self.first_line.is_none() => "text",
            () if !self.has_other_than_boolean => "boolean",
            () if is_number && !self.has_other_than_bigint && self.numbers.doubt.is_none() => "bigint",
            () if is_number => "numeric",
            () if !self.dates.is_possible() => "text",
            () if self.has_zone => "timestamptz",
            () if self.has_time => "timestamp",
            () => "date",
        }
    }
}
