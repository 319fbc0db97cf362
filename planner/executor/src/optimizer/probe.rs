//! Probes: the questions about parameter values that planning has asked, in a form that can be asked again for each execution.

use std::ops::Bound;
use std::sync::Arc;

use storage::{Datum, JsonRef};

use super::selectivity::EQUAL;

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
        let single = |program: &Program| column.comparable(value(program)?);
        let bound = |bound: &Bound<Program>| match bound {
            Bound::Included(program) => single(program).map(Bound::Included),
            Bound::Excluded(program) => single(program).map(Bound::Excluded),
            Bound::Unbounded => Some(Bound::Unbounded),
        };
        let range = |(from, to): (Bound<Datum>, Bound<Datum>)| column.range((from.as_ref(), to.as_ref()));
        let share = match self {
            Test::Equal(program) => column.equal(&single(program)?),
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
    let share = |value: &Datum| {
        column
            .comparable(value.clone())
            .map_or(column.mean(), |value| column.equal(&value))
    };
    first.iter().map(share).sum::<f64>() + rest.len() as f64 * column.mean()
}

/// `column @> document`, with the statistics of the column's paths.
#[derive(Debug)]
pub(crate) struct Containment {
    pub(crate) document: Program,
    pub(crate) paths: Vec<(Vec<String>, Distribution)>,
    pub(crate) rows: f64,
}

impl Containment {
    /// The share of rows that have the document's values; `None` if it has no analyzed path. Its other values, such as those in
    /// arrays, count as one more equality.
    pub(crate) fn share(&self, context: &EvalContext<'_>) -> Option<f64> {
        let Datum::Jsonb(document) = self.document.eval(&[], context).ok()? else {
            return None;
        };
        let shares = self.paths.iter().filter_map(|(steps, values)| {
            let wanted = values.comparable(Datum::Jsonb(document.path(steps)?))?;
            Some(values.equal(&wanted))
        });
        let shares: Vec<f64> = shares.collect();
        let unknown = if scalar_count(document.view()) > shares.len() {
            EQUAL
        } else {
            1.0
        };
        (!shares.is_empty()).then(|| unknown * shares.iter().product::<f64>())
    }
}

fn scalar_count(document: JsonRef<'_>) -> usize {
    let (mut count, mut open) = (0, vec![document]);
    while let Some(value) = open.pop() {
        count += usize::from(value.is_scalar());
        open.extend(value.elements().chain(value.members().map(|(_, member)| member)));
    }
    count
}

/// Something that depends on parameters and may decide the plan.
#[derive(Debug)]
pub(crate) enum Probe {
    /// How many rows pass a test.
    Rows(Arc<Distribution>, Test),
    /// How many rows contain a document.
    Contains(Containment),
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
            Probe::Contains(test) => Some(of_rows(test.share(context)? * test.rows)),
            Probe::Count(program) => Some(of_rows(program.eval(&[], context).ok()?.as_i64()? as f64)),
            Probe::Guard(program) => Some(u8::from(holds(program, context))),
        }
    }
}

/// Whether a condition without columns is true. One that raises an error is not.
pub(crate) fn holds(condition: &Program, context: &EvalContext<'_>) -> bool {
    matches!(condition.eval(&[], context), Ok(Datum::Bool(true)))
}
