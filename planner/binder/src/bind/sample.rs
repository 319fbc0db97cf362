//! TABLESAMPLE, as a filter over a table's scan. There are no blocks to draw, so SYSTEM draws rows as BERNOULLI does.

use sqlparser::ast::{self as sql, Spanned};
use storage::Datum;

use super::Binder;
use super::coerce::literal;
use super::context::Context;
use crate::bound::{Expr, ExprKind, Rel};
use crate::{SqlError, SqlResult, SqlState, Type};

/// The arguments of a TABLESAMPLE clause.
pub(super) struct Sample {
    percent: Expr,
    seed: Option<Expr>,
}

impl Binder<'_> {
    /// Binds the clause. Its table must not be in scope yet.
    pub(super) fn bind_sample(&mut self, clause: &sql::TableSampleKind) -> SqlResult<Sample> {
        let syntax = || SqlError::new(SqlState::SYNTAX_ERROR, "syntax error at or near \"TABLESAMPLE\"");
        let sql::TableSampleKind::AfterTableAlias(clause) = clause else {
            return Err(syntax());
        };
        // The parser takes an unknown method for a function that gives the percentage.
        if let (None, Some(sql::Expr::Function(method))) =
            (&clause.name, clause.quantity.as_ref().map(|quantity| &quantity.value))
        {
            let message = format!("tablesample method {} does not exist", method.name);
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message).at(self.at(method.name.span())));
        }
        let sql::TableSample {
            modifier: sql::TableSampleModifier::TableSample,
            name: Some(sql::TableSampleMethod::Bernoulli | sql::TableSampleMethod::System),
            quantity:
                Some(sql::TableSampleQuantity {
                    parenthesized: true,
                    value,
                    unit: None,
                }),
            seed:
                seed @ (None
                | Some(sql::TableSampleSeed {
                    modifier: sql::TableSampleSeedModifier::Repeatable,
                    ..
                })),
            bucket: None,
            offset: None,
        } = &**clause
        else {
            return Err(syntax());
        };
        let percent = self.bind_in(Context::FromFunction, value)?;
        let percent = self.coerce_to_named(percent, Type::FLOAT4, "TABLESAMPLE")?;
        let (level, mut is_varying) = (self.level(), percent.is_volatile());
        crate::bound::visit::walk_expr(&percent, &mut |part| {
            is_varying |= matches!(part.kind, ExprKind::Column(id) if self.facts(id).level == level);
        });
        if is_varying {
            let error =
                SqlError::unsupported("TABLESAMPLE with a percentage that is volatile or depends on another table");
            return Err(error.at(self.at(value.span())));
        }
        let mut bind_seed = |seed: &sql::TableSampleSeed| {
            let seed = self.bind_in(Context::FromFunction, &sql::Expr::Value(seed.value.clone()))?;
            self.coerce_to_named(seed, Type::FLOAT8, "REPEATABLE")
        };
        let seed = seed.as_ref().map(&mut bind_seed).transpose()?;
        Ok(Sample { percent, seed })
    }

    /// Keeps the sampled rows of a relation that was bound from a name.
    pub(super) fn sampled(&mut self, rel: Rel, sample: Sample, position: Option<u32>) -> SqlResult<Rel> {
        let Rel::Scan(scan) = &rel else {
            let message = "TABLESAMPLE clause can only be applied to tables and materialized views";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).at(position));
        };
        let (key, table) = scan
            .row_key
            .zip(scan.table_oid)
            .expect("a scan has both until it is pruned");
        let column = |id, ty| Expr {
            kind: ExprKind::Column(id),
            ty,
            position: None,
        };
        let own_seed = || literal(Datum::Int4(self.next_column_id() as i32), Type::INT4);
        let seed = sample.seed.unwrap_or_else(own_seed);
        let args = vec![column(key, Type::BYTEA), column(table, Type::OID), sample.percent, seed];
        Ok(Rel::Filter {
            predicate: self.call_function("cambium.is_sampled", args, None)?,
            input: Box::new(rel),
        })
    }
}
