//! Aggregates over pairs (Y, X): correlation, covariance, linear regression.

use storage::Datum;

use super::moments::{Series, accumulate};
use super::{at, float};
use crate::Accumulator;
use crate::SqlResult;

/// Which relation between the two.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "the measures of their names")]
pub enum Relation {
    Count,
    SquaresX,
    SquaresY,
    Products,
    AverageX,
    AverageY,
    Correlation,
    Covariance,
    PopulationCovariance,
    Determination,
    Slope,
    Intercept,
}

/// Sums over pairs, updated as Youngs and Cramer do.
pub struct Pairs {
    x: Series,
    y: Series,
    squares_x: f64,
    squares_y: f64,
    products: f64,
    relation: Relation,
}

impl Pairs {
    pub fn new(relation: Relation) -> Self {
        Self {
            x: Series::default(),
            y: Series::default(),
            squares_x: 0.0,
            squares_y: 0.0,
            products: 0.0,
            relation,
        }
    }
}

impl Accumulator for Pairs {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let y = self.y.push(float(at(args, 0)?)?)?;
        let x = self.x.push(float(at(args, 1)?)?)?;
        let weight = self.x.divisor().recip();
        accumulate(&mut self.squares_x, x * x * weight)?;
        accumulate(&mut self.squares_y, y * y * weight)?;
        accumulate(&mut self.products, x * y * weight)
    }

    fn finish(&self) -> SqlResult<Datum> {
        if let Relation::Count = self.relation {
            return Ok(Datum::Int8(self.x.count as i64));
        }
        let least = if let Relation::Covariance = self.relation {
            2.0
        } else {
            1.0
        };
        if self.x.count < least {
            return Ok(Datum::Null);
        }
        let is_vertical = self.squares_x == 0.0;
        Ok(Datum::Float8(match self.relation {
            Relation::Count => self.x.count,
            Relation::SquaresX => self.squares_x,
            Relation::SquaresY => self.squares_y,
            Relation::Products => self.products,
            Relation::AverageX => self.x.mean(),
            Relation::AverageY => self.y.mean(),
            Relation::Correlation if is_vertical || self.squares_y == 0.0 => return Ok(Datum::Null),
            Relation::Correlation => self.products / (self.squares_x * self.squares_y).sqrt(),
            Relation::Covariance => self.products / (self.x.count - 1.0),
            Relation::PopulationCovariance => self.products / self.x.count,
            Relation::Determination | Relation::Slope | Relation::Intercept if is_vertical => return Ok(Datum::Null),
            // A horizontal line fits itself.
            Relation::Determination if self.squares_y == 0.0 => 1.0,
            Relation::Determination => self.products * self.products / (self.squares_x * self.squares_y),
            Relation::Slope => self.products / self.squares_x,
            Relation::Intercept => (self.y.sum - self.x.sum * self.products / self.squares_x) / self.x.count,
        }))
    }
}
