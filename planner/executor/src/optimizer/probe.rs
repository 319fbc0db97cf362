//! Probes: the questions about parameter values that planning has asked, in a form that can be asked again for each execution.

use std::ops::Bound;
use std::sync::Arc;

use storage::Datum;

use super::comparisons::Prefix;
use super::distribution::Distribution;
use crate::eval::{EvalContext, Program};

/// Row counts within this factor of each other share a plan.
const CLASS_FACTOR: f64 = 4.0;

/// A restriction of one column by values that do not depend on any row.
#[derive(Debug)]
pub(crate) enum Test {
    Equal(Program),
    /// An array.
    AnyOf(Program),
    Range(Bound<Program>, Bound<Program>),
    Prefix(Prefix, Program),
}

impl Test {
    /// The share of rows that pass; `None` if a value cannot be computed.
    pub(crate) fn share(&self, column: &Distribution, context: &EvalContext<'_>) -> Option<f64> {
        let value = |program: &Program| program.eval(&[], context).ok();
        let bound = |bound: &Bound<Program>| match bound {
            Bound::Included(program) => value(program).map(Bound::Included),
            Bound::Excluded(program) => value(program).map(Bound::Excluded),
            Bound::Unbounded => Some(Bound::Unbounded),
        };
        let range = |(from, to): (Bound<Datum>, Bound<Datum>)| column.range((from.as_ref(), to.as_ref()));
        let share = match self {
            Test::Equal(program) => column.equal(&value(program)?),
            Test::AnyOf(program) => any_of(column, &value(program)?.as_array()?.elements),
            Test::Range(from, to) => range((bound(from)?, bound(to)?)),
            Test::Prefix(prefix, program) => range(prefix.range(value(program)?.as_str()?)?),
        };
        Some(share.clamp(0.0, 1.0))
    }
}

fn any_of(column: &Distribution, values: &[Datum]) -> f64 {
    const LOOKED_AT_MAX: usize = 32;
    let (first, rest) = values.split_at(values.len().min(LOOKED_AT_MAX));
    first.iter().map(|value| column.equal(value)).sum::<f64>() + rest.len() as f64 * column.mean()
}

/// Something that depends on parameters and may decide the plan.
#[derive(Debug)]
pub(crate) enum Probe {
    /// How many rows pass a test.
    Rows(Arc<Distribution>, Test),
    /// A LIMIT or OFFSET.
    Count(Program),
    /// Whether a partial index has the rows that are asked for.
    Guard(Program),
}

impl Probe {
    /// The answer for these parameters, coarse enough that a statement has few.
    pub(crate) fn class(&self, context: &EvalContext<'_>) -> Option<u8> {
        let of_rows = |rows: f64| rows.max(1.0).log(CLASS_FACTOR) as u8;
        match self {
            Probe::Rows(column, test) => Some(of_rows(test.share(column, context)? * column.rows)),
            Probe::Count(program) => Some(of_rows(program.eval(&[], context).ok()?.as_i64()? as f64)),
            Probe::Guard(program) => Some(u8::from(holds(program, context))),
        }
    }
}

/// Whether a condition without columns is true. One that raises an error is not.
pub(crate) fn holds(condition: &Program, context: &EvalContext<'_>) -> bool {
    matches!(condition.eval(&[], context), Ok(Datum::Bool(true)))
}
