//! Partition keys and bounds.

use sqlparser::ast::{Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, syntax_error, unsupported};
use crate::failure::Failure;
use crate::{SqlError, SqlState};

/// `PARTITION BY strategy (key, …)`
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionBy {
    /// The grammar admits any name here.
    pub strategy: Ident,
    /// Columns and expressions.
    pub keys: Vec<Expr>,
}

/// `PARTITION OF parent … bound`
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionOf {
    /// The partitioned table.
    pub parent: ObjectName,
    /// The keys that the new partition holds.
    pub bound: PartitionBound,
}

/// The keys that a partition holds.
#[derive(Clone, Debug, PartialEq)]
pub enum PartitionBound {
    /// DEFAULT
    Default,
    /// `FOR VALUES IN (…)`
    List(Vec<Expr>),
    /// `FOR VALUES FROM (…) TO (…)`
    Range {
        /// Lower bound, inclusive.
        from: Vec<RangeValue>,
        /// Upper bound, exclusive.
        to: Vec<RangeValue>,
    },
    /// `FOR VALUES WITH (MODULUS m, REMAINDER r)`
    Hash {
        /// MODULUS
        modulus: u32,
        /// REMAINDER
        remainder: u32,
    },
}

/// One column's value in a range bound.
#[derive(Clone, Debug, PartialEq)]
pub enum RangeValue {
    /// MINVALUE
    Min,
    /// MAXVALUE
    Max,
    /// An expression.
    Value(Box<Expr>),
}

impl Reader<'_, '_> {
    pub(super) fn partition_by(&mut self) -> Parse<PartitionBy> {
        Ok(PartitionBy {
            strategy: self.ident()?,
            keys: self.parenthesized_list(Self::partition_key)?,
        })
    }

    fn partition_key(&mut self) -> Parse<Expr> {
        let key = self.key_expr()?;
        match self.peek(0) {
            Token::Word(_) => unsupported("an operator class in a partition key"),
            _ => Ok(key),
        }
    }

    pub(super) fn partition_bound(&mut self) -> Parse<PartitionBound> {
        if self.eat("default") {
            return Ok(PartitionBound::Default);
        }
        self.expect("for values")?;
        if self.eat("in") {
            return Ok(PartitionBound::List(self.parenthesized_list(Self::expr)?));
        }
        if self.eat("with") {
            return self.hash_bound();
        }
        self.expect("from")?;
        let from = self.parenthesized_list(Self::range_value)?;
        self.expect("to")?;
        let to = self.parenthesized_list(Self::range_value)?;
        Ok(PartitionBound::Range { from, to })
    }

    fn range_value(&mut self) -> Parse<RangeValue> {
        Ok(if self.eat("minvalue") {
            RangeValue::Min
        } else if self.eat("maxvalue") {
            RangeValue::Max
        } else {
            RangeValue::Value(Box::new(self.expr()?))
        })
    }

    fn hash_bound(&mut self) -> Parse<PartitionBound> {
        let (mut modulus, mut remainder) = (None, None);
        for (name, value) in self.parenthesized_list(|reader| Ok((reader.ident()?, reader.integer()?)))? {
            let at = name.span.start;
            let slot = match name.value.as_str() {
                "modulus" => &mut modulus,
                "remainder" => &mut remainder,
                other => {
                    return syntax_error(
                        format!("unrecognized hash partition bound specification \"{other}\""),
                        at,
                    );
                }
            };
            if slot.replace(value).is_some() {
                let message = format!("{} for hash partition provided more than once", name.value);
                return Err(Failure::Refused(
                    SqlError::new(SqlState::DUPLICATE_OBJECT, message),
                    Some(at),
                ));
            }
        }
        let missing = |name| {
            SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("{name} for hash partition must be specified"),
            )
        };
        Ok(PartitionBound::Hash {
            modulus: modulus.ok_or_else(|| missing("modulus"))?,
            remainder: remainder.ok_or_else(|| missing("remainder"))?,
        })
    }
}
