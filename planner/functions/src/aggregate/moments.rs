//! Running sums for the variance and covariance of floats, by the updating formula of Youngs and Cramer (1971).
//!
//! With `n` values of sum `s`, the last one `x`, the sum of squared distances from the mean grows by
//! `(n x - s)² / (n (n - 1))`. An infinite value makes `n x - s` NaN, and so the result; any other infinity is an overflow.

use crate::SqlResult;
use crate::float::overflow;

/// The count and the sum of a column.
#[derive(Default)]
pub struct Series {
    /// The number of values.
    pub count: f64,
    /// Their sum.
    pub sum: f64,
}

impl Series {
    /// Adds a value, and returns `n x - s`.
    pub fn push(&mut self, value: f64) -> SqlResult<f64> {
        let sum = self.sum + value;
        if sum.is_infinite() && self.sum.is_finite() && value.is_finite() {
            return Err(overflow());
        }
        (self.count, self.sum) = (self.count + 1.0, sum);
        Ok(value * self.count - sum)
    }

    /// `n (n - 1)`; 1 for the first value, whose term is zero or NaN.
    pub fn divisor(&self) -> f64 {
        (self.count * (self.count - 1.0)).max(1.0)
    }

    /// The mean.
    pub fn mean(&self) -> f64 {
        self.sum / self.count
    }
}

/// Adds a term to a sum of squares or products.
pub fn accumulate(total: &mut f64, term: f64) -> SqlResult<()> {
    *total += term;
    if total.is_infinite() { Err(overflow()) } else { Ok(()) }
}
