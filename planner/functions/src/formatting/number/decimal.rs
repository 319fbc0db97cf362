//! The digits of a number in fixed and in scientific notation, before a template is applied.

use num_bigint::BigUint;
use storage::Numeric;

use crate::SqlResult;

/// A number to print.
pub enum Number<'a> {
    /// A numeric or an integer. Ties round away from zero.
    Exact(&'a Numeric),
    /// A float. Ties round to even.
    Float {
        /// Its value.
        value: f64,
        /// The significant digits of its type; no fraction is printed beyond them.
        precision: usize,
    },
}

/// A number in fixed notation.
pub struct Decimal {
    /// Whether it has a minus sign, as a float that rounds to zero may.
    pub is_negative: bool,
    /// The digits before the point, or `NaN` or `Infinity`.
    pub whole: String,
    /// The digits behind the point.
    pub fraction: String,
    /// The length that the fraction of a finite number has.
    pub scale: usize,
}

impl Number<'_> {
    /// The nearest integer, if there is one in range.
    pub fn rounded(&self) -> Option<i64> {
        match self {
            Number::Exact(value) => value.to_i64_rounded(),
            Number::Float { value, .. } => value.is_finite().then(|| value.round_ties_even() as i64),
        }
    }

    /// The number times 10^`shift`, rounded to at most `scale` places.
    pub fn fixed(&self, shift: usize, scale: usize) -> SqlResult<Decimal> {
        let (text, scale) = match *self {
            Number::Exact(value) if shift == 0 => (value.round(scale as i32)?.to_string(), scale),
            Number::Exact(value) => {
                let factor = Numeric::from(10i64).pow(&Numeric::from(shift as i64))?;
                (value.mul(&factor)?.round(scale as i32)?.to_string(), scale)
            }
            Number::Float { value, precision } => {
                let value = value * 10f64.powi(shift as i32);
                let print = |value: f64, scale: usize| format!("{value:.scale$}").replace("inf", "Infinity");
                let scale = scale.min(precision.saturating_sub(print(value.abs(), 0).len()));
                (print(value, scale), scale)
            }
        };
        let unsigned = text.trim_start_matches('-');
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        Ok(Decimal {
            is_negative: text.starts_with('-'),
            whole: whole.to_owned(),
            fraction: fraction.to_owned(),
            scale,
        })
    }

    /// `-d.dde+xx` with `scale` places and a blank in place of a plus sign; `None` for NaN and the infinities.
    pub fn scientific(&self, scale: usize) -> Option<String> {
        let (is_negative, mantissa, exponent) = match *self {
            Number::Exact(value) => {
                let (mantissa, exponent) = normalize(value, scale)?;
                (value.is_negative(), mantissa, exponent)
            }
            Number::Float { value, .. } => {
                // A float has fewer digits than this, and `format!` refuses a very large precision.
                let places = scale.min(1100);
                let text = format!("{:.places$e}", value.abs());
                let (mantissa, exponent) = text.split_once('e')?;
                let mantissa = mantissa.to_owned() + &"0".repeat(scale - places);
                (value.is_sign_negative(), mantissa, exponent.parse().ok()?)
            }
        };
        let sign = if is_negative { '-' } else { ' ' };
        Some(format!("{sign}{mantissa}e{exponent:+03}"))
    }
}

/// The unsigned mantissa and the exponent. The exponent is fixed before rounding, so 9.99 with one place is 10.0.
fn normalize(value: &Numeric, scale: usize) -> Option<(String, i64)> {
    let (coefficient, own_scale) = value.big_parts()?;
    let digits = coefficient.magnitude().to_string();
    let exponent = match value.is_zero() {
        true => 0,
        false => digits.len() as i64 - 1 - i64::from(own_scale),
    };
    let leading: String = digits.chars().chain(std::iter::repeat('0')).take(scale + 2).collect();
    let rounded = ((leading.parse::<BigUint>().ok()? + 5u8) / 10u8).to_string();
    let mut mantissa = "0".repeat((scale + 1).saturating_sub(rounded.len())) + &rounded;
    if scale > 0 {
        mantissa.insert(mantissa.len() - scale, '.');
    }
    Some((mantissa, exponent))
}
