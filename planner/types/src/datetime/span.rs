//! Quantities of units, and their sum as an interval.
//!
//! A fraction spills into the smaller parts as the manual's "Interval Input" describes: from years into whole months
//! only, from months into days at 30 a month, from weeks into days, and from days into time at 24 hours a day.

use storage::Interval;

use super::Fault;
use super::token::Unit;
use crate::calendar::MICROS_PER_DAY;

/// A number of units. Both parts have the same sign.
#[derive(Clone, Copy, Debug)]
pub struct Quantity {
    pub whole: i64,
    pub fraction: f64,
}

impl Quantity {
    pub fn whole(whole: i64) -> Quantity {
        Quantity { whole, fraction: 0.0 }
    }
}

/// A length of time, wider than an interval so that computing it cannot overflow.
///
/// Years are apart from months because each has its own limit, with another error than the limit of their sum.
#[derive(Clone, Copy, Debug, Default)]
pub struct Span {
    years: i128,
    months: i128,
    days: i128,
    micros: i128,
}

impl Span {
    /// The length of a quantity of a unit.
    pub fn of(quantity: Quantity, unit: Unit) -> Result<Span, Fault> {
        let Quantity { whole, fraction } = quantity;
        let mut span = Span::default();
        let whole = i128::from(whole);
        let spill = match (unit, unit.micros(), unit.months()) {
            (_, Some(length), _) => {
                span.micros = whole * i128::from(length);
                Span::of_micros(round(fraction * length as f64))
            }
            (Unit::Day, ..) => {
                span.days = whole;
                Span::of_days(fraction)
            }
            (Unit::Week, ..) => {
                span.days = whole * 7;
                Span::of_days(fraction * 7.0)
            }
            (Unit::Month, ..) => {
                span.months = whole;
                Span::of_days(fraction * 30.0)
            }
            (_, _, Some(months)) if months >= 12 => {
                let years = months / 12;
                span.years = whole * i128::from(years);
                Span {
                    months: (fraction * f64::from(years) * 12.0).round_ties_even() as i128,
                    ..Span::default()
                }
            }
            _ => return Err(Fault::Format),
        };
        Ok(span.checked()?.sum(spill))
    }

    pub fn of_micros(micros: i128) -> Span {
        Span {
            micros,
            ..Span::default()
        }
    }

    fn of_days(days: f64) -> Span {
        Span {
            days: days as i128,
            ..Span::of_micros(round(days.fract() * MICROS_PER_DAY as f64))
        }
    }

    /// The sum, if each of its parts is in range.
    pub fn plus(self, other: Span) -> Result<Span, Fault> {
        self.sum(other).checked()
    }

    /// The negative, if each of its parts is in range.
    pub fn negated(self) -> Result<Span, Fault> {
        let negative = Span {
            years: -self.years,
            months: -self.months,
            days: -self.days,
            micros: -self.micros,
        };
        negative.checked()
    }

    pub fn into_interval(self) -> Result<Interval, Fault> {
        let out_of_range = |_| Fault::Range;
        Ok(Interval {
            months: (self.years * 12 + self.months).try_into().map_err(out_of_range)?,
            days: self.days.try_into().map_err(out_of_range)?,
            micros: self.micros.try_into().map_err(out_of_range)?,
        })
    }

    fn sum(self, other: Span) -> Span {
        Span {
            years: self.years + other.years,
            months: self.months + other.months,
            days: self.days + other.days,
            micros: self.micros + other.micros,
        }
    }

    /// This span, if each of its parts is in range.
    pub fn checked(self) -> Result<Span, Fault> {
        let fits = |part: i128| i32::try_from(part).is_ok();
        let is_valid = fits(self.years) && fits(self.months) && fits(self.days) && i64::try_from(self.micros).is_ok();
        is_valid.then_some(self).ok_or(Fault::Field)
    }
}

/// Rounds to whole microseconds, a half toward zero.
fn round(micros: f64) -> i128 {
    (micros.abs() - 0.5).ceil().copysign(micros) as i128
}
