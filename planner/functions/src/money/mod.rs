//! Functions of the type `money`.

mod table;

use storage::{Datum, Numeric};

use crate::types::invalid::out_of_range;
use crate::types::money::Cents;
use crate::value::{Argument, Return};
use crate::{SqlError, SqlResult, SqlState};

pub(crate) use table::FUNCTIONS;

impl Argument<'_> for Cents {
    fn read(datum: &Datum) -> SqlResult<Self> {
        Cents::of(datum)
    }
}

impl Return for Cents {
    fn put(self) -> SqlResult<Datum> {
        Ok(self.datum())
    }
}

fn checked(cents: Option<i64>) -> SqlResult<Cents> {
    cents.map(Cents).ok_or_else(|| out_of_range("money out of range"))
}

fn rounded(cents: f64) -> SqlResult<Cents> {
    let cents = cents.round_ties_even();
    checked(
        (i64::MIN as f64..i64::MAX as f64)
            .contains(&cents)
            .then_some(cents as i64),
    )
}

fn divisor<T: Default + PartialEq>(number: T) -> SqlResult<T> {
    (number != T::default())
        .then_some(number)
        .ok_or_else(|| SqlError::new(SqlState::DIVISION_BY_ZERO, "division by zero"))
}

fn add(left: Cents, right: Cents) -> SqlResult<Cents> {
    checked(left.0.checked_add(right.0))
}

/// Multiplies by any integer or float.
fn multiply(amount: Cents, by: &Datum) -> SqlResult<Cents> {
    match by {
        Datum::Float4(by) => rounded(amount.0 as f64 * f64::from(*by)),
        Datum::Float8(by) => rounded(amount.0 as f64 * by),
        _ => checked(by.as_i64().and_then(|by| amount.0.checked_mul(by))),
    }
}

/// Divides by any integer, which truncates, or float, which rounds.
fn divide(amount: Cents, by: &Datum) -> SqlResult<Cents> {
    match by {
        Datum::Float4(by) => rounded(amount.0 as f64 / f64::from(divisor(*by)?)),
        Datum::Float8(by) => rounded(amount.0 as f64 / divisor(*by)?),
        _ => checked(amount.0.checked_div(divisor(by.as_i64().unwrap_or_default())?)),
    }
}

fn of_numeric(number: &Numeric) -> SqlResult<Cents> {
    let cents = number.mul(&Numeric::from_i64(100))?.to_i64_rounded();
    cents.map(Cents).ok_or_else(|| out_of_range("bigint out of range"))
}

fn number_words(number: u64) -> String {
    const SMALL: &str = "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen seventeen eighteen nineteen";
    const TENS: &str = "twenty thirty forty fifty sixty seventy eighty ninety";
    let word = |list: &str, at: u64| list.split(' ').nth(at as usize).unwrap_or_default().to_owned();
    match (number, number % 100, number % 10) {
        (..20, ..) => word(SMALL, number),
        (..100, _, 0) => word(TENS, number / 10 - 2),
        (..100, _, ones) => format!("{} {}", word(TENS, number / 10 - 2), word(SMALL, ones)),
        (_, 0, _) => format!("{} hundred", word(SMALL, number / 100)),
        (_, rest, _) => format!(
            "{} hundred {}{}",
            word(SMALL, number / 100),
            if rest < 20 { "and " } else { "" },
            number_words(rest)
        ),
    }
}

fn words(amount: Cents) -> String {
    let (dollars, cents) = (amount.0.unsigned_abs() / 100, amount.0.unsigned_abs() % 100);
    let mut text = String::from(if amount.0 < 0 { "minus " } else { "" });
    for (power, scale) in (0..6).rev().zip([
        " quadrillion ",
        " trillion ",
        " billion ",
        " million ",
        " thousand ",
        "",
    ]) {
        let group = dollars / 1000u64.pow(power) % 1000;
        if group != 0 || dollars == 0 && power == 0 {
            text.extend([&number_words(group), scale]);
        }
    }
    let plural = |count| if count == 1 { "" } else { "s" };
    let text = format!(
        "{text} dollar{} and {} cent{}",
        plural(dollars),
        number_words(cents),
        plural(cents)
    );
    text[..1].to_uppercase() + &text[1..]
}
