//! Reads the tokens of a date or time into typed slots.
//!
//! The components of a literal may come in almost any order. Each has a slot that can be filled once, so that a
//! component given twice is a syntax error. Tokens are read from the left, and the first faulty one is reported.

use super::decode::{CurrentTime, Decoded};
use super::layout::{Era, Number, Part, Role, WrittenDate};
use super::lexer::{Sign, Token, tokenize};
use super::numeral::{self, Clock, Pair, fraction_micros, integer, split_digits, split_fraction};
use super::token::{self, Unit, Word};
use super::{Fault, local_fields};
use crate::abbreviation;
use crate::calendar::{self, MICROS_PER_DAY};
use crate::style::Style;
use crate::zone::{Zone, ZoneName};

/// The type that a literal is read for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A date or timestamp.
    Timestamp,
    /// A time of day, where a date can only lead and serves to find the zone's offset.
    Time,
}

/// The zone that a literal names.
#[derive(Clone, Debug)]
pub enum ZoneSpec {
    /// Seconds west.
    Offset(i32),
    /// A zone, whose offset depends on the date.
    Named(Zone),
    /// An abbreviation whose meaning depends on the date.
    Dynamic(String, Zone),
}

/// A word that says what the next number is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Label {
    /// `y2001`, `j2451187`
    Unit(Unit),
    /// `t040506`
    Time,
}

/// Where a literal says that daylight saving time holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Daylight {
    /// In the abbreviation: `cest`.
    Implied,
    /// In a word of its own: `cet dst`.
    Stated,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meridiem {
    Am,
    Pm,
}

/// The components of a date or time literal.
#[derive(Debug)]
pub struct Literal {
    /// `epoch` or an infinity.
    pub constant: Option<Decoded>,
    date: WrittenDate,
    era: Option<Era>,
    /// Never compared with the date.
    weekday: Option<i32>,
    hour: Option<i64>,
    minute: Option<i32>,
    second: Option<i32>,
    /// Filled by every form of a time but labelled fields with whole seconds.
    micros: Option<i32>,
    /// The fraction of a part of the date, as in `1999 1 8.5`. It counts as a fraction of the second.
    stray_micros: Option<i32>,
    meridiem: Option<Meridiem>,
    zone: Option<ZoneSpec>,
    daylight: Option<Daylight>,
}

fn fill<T>(slot: &mut Option<T>, value: T) -> Result<(), Fault> {
    require(slot.replace(value).is_none())
}

fn require(condition: bool) -> Result<(), Fault> {
    condition.then_some(()).ok_or(Fault::Format)
}

impl Literal {
    /// Reads a text. Ranges are checked later, by [`Literal::date`] and [`Literal::clock`].
    pub fn read(text: &str, target: Target, style: &Style, now: CurrentTime) -> Result<Literal, Fault> {
        let text = text.to_ascii_lowercase();
        let tokens = tokenize(&text)?;
        let mut literal = Literal {
            constant: None,
            date: WrittenDate::new(style.date_order),
            era: None,
            weekday: None,
            hour: None,
            minute: None,
            second: None,
            micros: None,
            stray_micros: None,
            meridiem: None,
            zone: None,
            daylight: None,
        };
        let mut rest = &tokens[..];
        if let (Target::Time, Some(date)) = (target, leading_date(rest)) {
            literal.joined_date(date)?;
            rest = &rest[1..];
        }
        let mut label = None;
        while let [token, following @ ..] = rest {
            rest = following;
            match *token {
                Token::Number(text) => literal.number(text, label.take(), target)?,
                Token::Compound(text) => literal.compound(text, label.take(), target)?,
                Token::Clock(text) => {
                    require(matches!(label.take(), None | Some(Label::Time)))?;
                    literal.set_clock(Clock::parse(text, Pair::HourMinute)?.within_day()?)?;
                }
                Token::Signed(sign, text) => literal.set_offset(numeral::displacement(sign, text)?)?,
                Token::SignedWord(Sign::Minus, "infinity") if target == Target::Timestamp => {
                    literal.set_constant(Decoded::NegativeInfinity)?;
                }
                Token::SignedWord(..) => return Err(Fault::Format),
                Token::Word(text) => match token::lookup(text) {
                    None => literal.zone_word(text)?,
                    Some(Word::Unit(unit)) => label = Some(Label::Unit(unit)),
                    Some(Word::IsoTime) => {
                        require(target == Target::Time || literal.date.is_complete())?;
                        require(matches!(
                            following,
                            [Token::Number(_) | Token::Clock(_) | Token::Compound(_), ..]
                        ))?;
                        label = Some(Label::Time);
                    }
                    Some(word) => literal.keyword(word, target, style, now)?,
                },
            }
        }
        Ok(literal)
    }

    /// Year, month and day, if the literal has all three.
    pub fn date(&self) -> Result<Option<(i32, i32, i32)>, Fault> {
        self.date.resolve(self.era)
    }

    /// Whether the literal has any part of a date.
    pub fn mentions_date(&self) -> bool {
        !self.date.is_empty()
    }

    /// The time on a clock of 24 hours; missing fields are zero.
    pub fn clock(&self) -> Result<Clock, Fault> {
        let hour = match (self.hour.unwrap_or(0), self.meridiem) {
            (hour, None) => hour,
            (13.., Some(_)) => return Err(Fault::Field),
            (hour, Some(Meridiem::Am)) => hour % 12,
            (hour, Some(Meridiem::Pm)) => hour % 12 + 12,
        };
        Ok(Clock {
            hour,
            minute: self.minute.unwrap_or(0),
            second: self.second.unwrap_or(0),
            micros: self.stray_micros.or(self.micros).unwrap_or(0),
        })
    }

    /// Whether every field of the time is given.
    pub fn has_whole_time(&self) -> bool {
        self.hour.is_some() && self.minute.is_some() && self.micros.is_some()
    }

    /// The zone, if the literal names one. Only a fixed offset can take `dst`.
    pub fn zone(&self) -> Result<Option<&ZoneSpec>, Fault> {
        require(self.daylight.is_none() || matches!(self.zone, Some(ZoneSpec::Offset(_))))?;
        Ok(self.zone.as_ref())
    }

    fn mentions_time(&self) -> bool {
        self.hour.is_some() || self.minute.is_some() || self.second.is_some()
    }

    fn set_clock(&mut self, clock: Clock) -> Result<(), Fault> {
        require(!self.mentions_time())?;
        (self.hour, self.minute, self.second) = (Some(clock.hour), Some(clock.minute), Some(clock.second));
        (self.micros, self.stray_micros) = (Some(clock.micros), None);
        Ok(())
    }

    fn set_offset(&mut self, west: i32) -> Result<(), Fault> {
        fill(&mut self.zone, ZoneSpec::Offset(west))
    }

    /// A constant takes the place of date, time and zone.
    fn set_constant(&mut self, constant: Decoded) -> Result<(), Fault> {
        self.constant = Some(constant);
        self.date.set_julian(0)?;
        self.set_clock(Clock::default())?;
        self.set_offset(0)
    }

    fn number(&mut self, text: &str, label: Option<Label>, target: Target) -> Result<(), Fault> {
        let (digits, fraction) = split_fraction(text);
        match (label, target) {
            (Some(Label::Unit(unit)), _) => return self.labelled(unit, integer(digits)?, fraction),
            (Some(Label::Time), _) => return integer::<i32>(digits).and_then(|_| self.compact_time(text)),
            (None, Target::Time) => return self.compact_time(text),
            (None, Target::Timestamp) => {}
        }
        // Six characters or more are fields run together, unless a time and part of a date are there: then a year.
        let is_compact = text.len() >= 6 && !(self.mentions_date() && self.mentions_time());
        match (digits.len(), fraction) {
            (_, Some(_)) if self.date.is_empty() => self.joined_date(text),
            (0 | 3.., Some(_)) => self.compact_time(text),
            (_, Some(_)) if is_compact => Err(Fault::Format),
            _ if is_compact && self.date.is_complete() => self.compact_time(text),
            _ if is_compact => self.compact_date(digits),
            _ => {
                let value = integer(digits)?;
                if self.date.is_complete() {
                    return self.compact_time(text);
                }
                self.stray_micros = fraction.map(fraction_micros).transpose()?.or(self.stray_micros);
                let width = text.len();
                self.date.push(Part::Bare(Number { value, width }))
            }
        }
    }

    /// `yymmdd`, with two digits of year or more.
    fn compact_date(&mut self, digits: &str) -> Result<(), Fault> {
        let (year, month_day) = digits.split_at(digits.len() - 4);
        let year = Number {
            value: integer(year)?,
            width: year.len(),
        };
        self.date
            .set(year, integer(&month_day[..2])?, integer(&month_day[2..])?)
    }

    /// `hhmm` or `hhmmss`, perhaps with a fraction of the second.
    fn compact_time(&mut self, text: &str) -> Result<(), Fault> {
        let (digits, fraction) = split_fraction(text);
        let micros = fraction.map(fraction_micros).transpose()?.or(self.stray_micros);
        self.set_clock(Clock {
            micros: micros.unwrap_or(0),
            ..Clock::parse_compact(digits)?
        })
    }

    fn labelled(&mut self, unit: Unit, value: i32, fraction: Option<&str>) -> Result<(), Fault> {
        let part = |role| Part::Labelled(role, Number::in_full(value));
        match (unit, fraction) {
            (Unit::Year, None) => self.date.push(part(Role::Year)),
            // `y2001m12d27h04m05`: the second `m` is the minute.
            (Unit::Month, None) if self.date.has(Role::Month) && self.hour.is_some() => fill(&mut self.minute, value),
            (Unit::Month, None) => self.date.push(part(Role::Month)),
            (Unit::Day, None) => self.date.push(part(Role::Day)),
            (Unit::Hour, None) => fill(&mut self.hour, value.into()),
            (Unit::Minute, None) => fill(&mut self.minute, value),
            (Unit::Second, None) => fill(&mut self.second, value),
            (Unit::Second, Some(fraction)) => {
                (self.micros, self.stray_micros) = (Some(fraction_micros(fraction)?), None);
                fill(&mut self.second, value)
            }
            (Unit::Julian, None) => self.date.set_julian(value),
            (Unit::Julian, Some(fraction)) => {
                self.date.set_julian(value)?;
                let micros = numeral::fraction(fraction)? * MICROS_PER_DAY as f64;
                self.set_clock(Clock::of(&calendar::time_fields_of(micros as i64)))
            }
            _ => Err(Fault::Format),
        }
    }

    /// A compound is the date while month or day is missing. After that it is a zone, or a number with an offset.
    fn compound(&mut self, text: &str, label: Option<Label>, target: Target) -> Result<(), Fault> {
        let (digits, offset) = split_digits(text);
        let lacks_day = !(self.date.has(Role::Month) && self.date.has(Role::Day));
        match (target, label) {
            (Target::Timestamp, None) if lacks_day => self.joined_date(text),
            (Target::Timestamp, Some(Label::Unit(Unit::Julian))) => {
                let (day, west) = (integer(digits)?, numeral::signed_displacement(offset)?);
                self.date.set_julian(day)?;
                self.set_clock(Clock::default())?;
                self.set_offset(west)
            }
            (Target::Timestamp, Some(Label::Unit(_))) => Err(Fault::Format),
            (Target::Timestamp, Some(Label::Time)) if digits.is_empty() => Err(Fault::Format),
            _ if digits.is_empty() => {
                let zone = Zone::named(text).ok_or_else(|| Fault::Zone(text.to_owned()))?;
                fill(&mut self.zone, ZoneSpec::Named(zone))
            }
            _ => {
                require(!self.has_whole_time())?;
                self.set_offset(numeral::signed_displacement(offset)?)?;
                require(digits.len() < 6 || target == Target::Time || self.date.is_complete())?;
                self.compact_time(digits)
            }
        }
    }

    /// A date in one token: `1999-01-08`, `8-jan-99`, `1999.008`.
    fn joined_date(&mut self, text: &str) -> Result<(), Fault> {
        let mut name = None;
        let mut numbers = Vec::new();
        for piece in pieces(text)? {
            match token::lookup(piece) {
                Some(Word::Month(month)) => fill(&mut name, month)?,
                Some(Word::Ignored) => {}
                _ if split_digits(piece).1.is_empty() => numbers.push(piece),
                _ => return Err(Fault::Format),
            }
        }
        let numbers = numbers.into_iter().map(|digits| {
            let width = digits.len();
            integer(digits).map(|value| Number { value, width })
        });
        self.date.push_joined(name, numbers)?;
        // Nothing but a zone in standard time may come before such a date.
        require(!self.mentions_time() && self.meridiem.is_none() && self.daylight.is_none())?;
        require(self.era.is_none() && self.weekday.is_none())
    }

    /// An abbreviation, or a zone whose name is one word.
    fn zone_word(&mut self, text: &str) -> Result<(), Fault> {
        let zone = match abbreviation::lookup(text) {
            Some(ZoneName::Abbreviation(west, is_daylight)) => {
                if is_daylight {
                    fill(&mut self.daylight, Daylight::Implied)?;
                }
                ZoneSpec::Offset(west)
            }
            Some(ZoneName::Dynamic(zone)) => ZoneSpec::Dynamic(text.to_owned(), zone),
            Some(ZoneName::Zone(_)) | None => ZoneSpec::Named(Zone::named(text).ok_or(Fault::Format)?),
        };
        fill(&mut self.zone, zone)
    }

    fn keyword(&mut self, word: Word, target: Target, style: &Style, now: CurrentTime) -> Result<(), Fault> {
        let local = || local_fields(now.0, &style.zone);
        let today = || {
            let (fields, _) = local();
            calendar::julian_day(fields.year, fields.month, fields.day)
        };
        match (word, target) {
            (Word::Ignored, _) => Ok(()),
            (Word::Month(month), _) => self.date.push(Part::Name(month)),
            (Word::DayOfWeek(day), _) => fill(&mut self.weekday, day),
            (Word::Am, _) => fill(&mut self.meridiem, Meridiem::Am),
            (Word::Pm, _) => fill(&mut self.meridiem, Meridiem::Pm),
            (Word::Ad, _) => fill(&mut self.era, Era::Ad),
            (Word::Bc, _) => fill(&mut self.era, Era::Bc),
            (Word::DaylightModifier, _) => {
                if let Some(ZoneSpec::Offset(west)) = &mut self.zone {
                    *west -= 3600;
                }
                fill(&mut self.daylight, Daylight::Stated)
            }
            (Word::Zulu, _) => self.set_clock(Clock::default()).and_then(|()| self.set_offset(0)),
            (Word::Now, Target::Time) => self.set_clock(Clock::of(&local().0)),
            (Word::Now, Target::Timestamp) => {
                let (fields, west) = local();
                self.date.set_julian(today())?;
                self.set_clock(Clock::of(&fields))?;
                self.set_offset(west)
            }
            (Word::Yesterday, Target::Timestamp) => self.date.set_julian(today() - 1),
            (Word::Today, Target::Timestamp) => self.date.set_julian(today()),
            (Word::Tomorrow, Target::Timestamp) => self.date.set_julian(today() + 1),
            (Word::Epoch, Target::Timestamp) => self.set_constant(Decoded::Epoch),
            (Word::Infinity, Target::Timestamp) => self.set_constant(Decoded::Infinity),
            (Word::Yesterday | Word::Today | Word::Tomorrow | Word::Epoch | Word::Infinity, Target::Time)
            | (Word::Unit(_) | Word::IsoTime, _) => Err(Fault::Format),
        }
    }
}

/// The date before a time of day: `2003-04-12 04:05`, `2003.102 040506 europe/oslo`.
fn leading_date<'a>(tokens: &[Token<'a>]) -> Option<&'a str> {
    match *tokens {
        [Token::Compound(date), Token::Clock(_), ..] | [Token::Compound(date), .., Token::Compound(_)] => Some(date),
        [Token::Number(date), .., Token::Compound(_)] if date.contains('.') => Some(date),
        _ => None,
    }
}

/// The runs of digits or letters in a date. The character that ends a run separates, whatever it is.
fn pieces(mut text: &str) -> Result<Vec<&str>, Fault> {
    let mut pieces = Vec::new();
    while !text.is_empty() {
        let start = text.find(|c: char| c.is_ascii_alphanumeric()).ok_or(Fault::Format)?;
        let run = &text.as_bytes()[start..];
        let is_same_kind =
            |byte: &&u8| byte.is_ascii_alphanumeric() && byte.is_ascii_digit() == run[0].is_ascii_digit();
        let end = start + run.iter().take_while(is_same_kind).count();
        pieces.push(&text[start..end]);
        text = text.get(end + 1..).unwrap_or_default();
    }
    Ok(pieces)
}
