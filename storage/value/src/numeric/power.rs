//! Powers, with PostgreSQL's special cases and result scales.

use num_bigint::BigInt;
use num_integer::Integer;
use num_traits::ToPrimitive;

use super::{
    DISPLAY_SCALE_MAX, INTEGER_DIGITS_MAX, Numeric, NumericError, NumericResult, RESULT_SCALE_MAX,
    SIGNIFICANT_DIGITS_MIN, integer,
};

/// Digits computed beyond those of a whole power. Rounding errors grow with the exponent, which has up to ten.
const GUARD_DIGITS: u64 = 48;

impl Numeric {
    /// `self ^ exponent`
    ///
    /// # Errors
    /// [`NumericError::ZeroToNegativePower`], [`NumericError::ComplexPower`], [`NumericError::Overflow`]
    pub fn pow(&self, exponent: &Numeric) -> NumericResult {
        if self.is_nan() {
            return Ok(if exponent.is_zero() { Numeric::ONE } else { Numeric::NAN });
        }
        if exponent.is_nan() {
            return Ok(if *self == Numeric::ONE {
                Numeric::ONE
            } else {
                Numeric::NAN
            });
        }
        if self.is_zero() && exponent.is_negative() {
            return Err(NumericError::ZeroToNegativePower);
        }
        if self.is_negative() && !exponent.is_integral() {
            return Err(NumericError::ComplexPower);
        }
        if self.is_infinite() || exponent.is_infinite() {
            return Ok(power_of_infinity(self, exponent));
        }
        match exponent.to_i64_exact().and_then(|whole| i32::try_from(whole).ok()) {
            Some(whole) => self.power_whole(whole),
            None => self.power_general(exponent),
        }
    }

    /// A whole power has the scale of its base, and at least sixteen places.
    fn power_whole(&self, exponent: i32) -> NumericResult {
        let scale = i64::from(self.scale()).clamp(SIGNIFICANT_DIGITS_MIN, DISPLAY_SCALE_MAX);
        let Some((mantissa, own_scale)) = self.big_parts().filter(|_| !self.is_zero()) else {
            return Ok(Numeric::from(i64::from(exponent == 0)).with_scale(scale as i32));
        };
        let base = Scaled {
            mantissa,
            scale: i64::from(own_scale),
        };
        let whole_digits = f64::from(exponent) * base.log10();
        if whole_digits > INTEGER_DIGITS_MAX as f64 + 1.0 {
            return Err(NumericError::Overflow);
        }
        if whole_digits < -(scale as f64) - 2.0 {
            return Ok(Numeric::small(0, scale as u32));
        }
        // A square is exact, since its digits may come arbitrarily close to a tie.
        let exact_square = 2 * integer::digit_count(base.mantissa.magnitude());
        let keep = exact_square.max((scale as f64 + whole_digits.max(0.0)) as u64 + GUARD_DIGITS);
        let power = base.raise(exponent.unsigned_abs(), keep);
        if exponent < 0 {
            power.invert(scale)
        } else {
            Numeric::big(power.round_to(scale), scale as u32).within_limits()
        }
    }

    /// Any other power is `exp(exponent × ln base)`. Its scale gives it about sixteen digits. Which of two scales a result
    /// next to a power of ten gets, as `100 ^ 0.5`, follows from taking the logarithm to eight digits.
    fn power_general(&self, exponent: &Numeric) -> NumericResult {
        if self.is_zero() {
            return Ok(Numeric::small(0, SIGNIFICANT_DIGITS_MIN as u32));
        }
        let odd = exponent.to_big_integer().is_some_and(|whole| whole.is_odd());
        let negate = self.is_negative() && odd;
        let base = self.abs();
        let ln_weight = base.ln_weight();
        let rough = base.ln_to_scale((8 - ln_weight).max(0)).mul(exponent)?.to_f64_lossy();
        if rough.abs() > RESULT_SCALE_MAX as f64 * 3.01 {
            if rough > 0.0 {
                return Err(NumericError::Overflow);
            }
            return Ok(Numeric::small(0, DISPLAY_SCALE_MAX as u32));
        }
        let weight = rough * std::f64::consts::LOG10_E;
        let scale = (SIGNIFICANT_DIGITS_MIN - weight as i64)
            .max(i64::from(self.scale()))
            .max(i64::from(exponent.scale()))
            .clamp(0, DISPLAY_SCALE_MAX);
        // The error of ln is multiplied by the exponent and by the result's size.
        let exponent_digits = exponent.exponent().max(0);
        let ln_scale = (scale + weight as i64 + exponent_digits + 12).max(16);
        let ln_power = base.ln_to_scale(ln_scale).mul(exponent)?;
        let result = ln_power.exp_to_scale(scale)?;
        Ok(if negate { result.neg() } else { result })
    }
}

/// A floating decimal: the scale may be negative.
struct Scaled {
    mantissa: BigInt,
    scale: i64,
}

impl Scaled {
    /// The decimal logarithm of the absolute value, which is not zero.
    fn log10(&self) -> f64 {
        let dropped = integer::digit_count(self.mantissa.magnitude()).saturating_sub(f64::DIGITS.into());
        let leading = (&self.mantissa / integer::power_of_ten(dropped)).to_f64();
        leading.map_or(0.0, f64::abs).log10() + (dropped as i64 - self.scale) as f64
    }

    /// A power by halving the exponent, with products rounded to `keep` digits.
    fn raise(&self, exponent: u32, keep: u64) -> Scaled {
        if exponent == 0 {
            let mantissa = BigInt::from(1);
            return Scaled { mantissa, scale: 0 };
        }
        let root = self.raise(exponent / 2, keep);
        let square = root.times(&root, keep);
        if exponent.is_odd() {
            square.times(self, keep)
        } else {
            square
        }
    }

    fn times(&self, other: &Scaled, keep: u64) -> Scaled {
        let mut mantissa = &self.mantissa * &other.mantissa;
        let mut scale = self.scale + other.scale;
        let excess = integer::digit_count(mantissa.magnitude()).saturating_sub(keep);
        if excess > 0 {
            mantissa = integer::divide_rounded(&mantissa, &integer::power_of_ten(excess));
            scale -= excess as i64;
        }
        Scaled { mantissa, scale }
    }

    fn round_to(&self, scale: i64) -> BigInt {
        let shift = scale - self.scale;
        let power = integer::power_of_ten(shift.unsigned_abs());
        if shift >= 0 {
            &self.mantissa * power
        } else {
            integer::divide_rounded(&self.mantissa, &power)
        }
    }

    fn invert(&self, scale: i64) -> NumericResult {
        let shift = scale + self.scale;
        let one = integer::power_of_ten(shift.max(0) as u64);
        let divisor = &self.mantissa * integer::power_of_ten((-shift).max(0) as u64);
        Numeric::big(integer::divide_rounded(&one, &divisor), scale as u32).within_limits()
    }
}

/// Power where base or exponent is infinite; the checks for zero and complex results have been made.
fn power_of_infinity(base: &Numeric, exponent: &Numeric) -> Numeric {
    if *base == Numeric::ONE || exponent.is_zero() {
        return Numeric::ONE;
    }
    if base.is_zero() {
        return Numeric::ZERO;
    }
    if exponent.is_infinite() {
        if base.abs() == Numeric::ONE {
            return Numeric::ONE;
        }
        let grows = (base.abs() > Numeric::ONE) == (exponent.signum() > 0);
        return if grows { Numeric::INFINITY } else { Numeric::ZERO };
    }
    if exponent.is_negative() {
        return Numeric::ZERO;
    }
    let odd = exponent.to_big_integer().is_some_and(|whole| whole.is_odd());
    if base.is_negative() && odd {
        Numeric::NEGATIVE_INFINITY
    } else {
        Numeric::INFINITY
    }
}
