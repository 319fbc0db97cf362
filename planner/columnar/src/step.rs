//! Steps: what the columnar engine does to the rows of one input. A step knows no plan, so that another node can do it too.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use datafusion::physical_expr::expressions::{Column, Literal};
use datafusion::physical_expr::{LexOrdering, PhysicalExpr, PhysicalSortExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use serde::{Deserialize, Serialize};

use crate::SqlResult;
use crate::aggregate::{AggregateCall, has_partial_state};
use crate::eval::Program;
use crate::expression::{ProgramExpr, RunContext, Yield};
use crate::form::Form;
use crate::lower::inward;
use crate::relational::accumulate::AggregateProgram;
use crate::relational::operators::sort::KeyProgram;
use crate::rows::schema_of;
use crate::types::oid;
use crate::vector::cannot_raise;

/// Rows as DataFusion computes them, with the forms of their columns.
pub(crate) type Rows = (Arc<dyn ExecutionPlan>, Arc<[Form]>);

/// What is done to rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Keeps those for which all of these are true, in order.
    Filter(Vec<Program>),
    /// Computes values; those that are no columns of the input are of these forms.
    Project(Vec<Program>, Vec<Form>),
    /// Sorts them, and keeps so many of the first.
    Sort(Vec<KeyProgram>, Option<usize>),
}

/// Groups and what is computed of each.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Grouping {
    /// Values of the group columns.
    pub(crate) groups: Vec<Program>,
    /// What makes group values equal.
    pub(crate) keys: Vec<Program>,
    pub(crate) aggregates: Vec<AggregateProgram>,
    /// Forms of the aggregates' results.
    pub(crate) results: Vec<Form>,
}

/// A grouping in DataFusion's terms.
struct Calls {
    group_by: PhysicalGroupBy,
    calls: Vec<Arc<AggregateFunctionExpr>>,
    filters: Vec<Option<Arc<dyn PhysicalExpr>>>,
    /// Where each output column is among DataFusion's: the keys, then the aggregates.
    places: Vec<usize>,
    output: Arc<[Form]>,
}

/// Form of a program's values: a bare slot has the form of its column.
pub(crate) fn form_of(program: &Program, forms: &[Form]) -> Form {
    match program.as_slot() {
        Some(slot) => forms[slot],
        None => Form::of(program.ty()),
    }
}

/// A program as an expression over columns of these forms.
pub(crate) fn expr(
    program: &Program,
    forms: &Arc<[Form]>,
    gives: Yield,
    context: &Arc<RunContext>,
) -> Arc<dyn PhysicalExpr> {
    let form = form_of(program, forms);
    match (program.as_slot(), gives) {
        (Some(slot), Yield::Value) => Arc::new(Column::new(&format!("c{slot}"), slot)),
        (Some(slot), Yield::Key) if form.is_ordered() => Arc::new(Column::new(&format!("c{slot}"), slot)),
        _ => ProgramExpr::new(program, form, forms, gives, context),
    }
}

/// Keeps the rows for which a condition holds. Batches are not put together again, as that counts only rows and not bytes.
pub(crate) fn filter_by(
    condition: Arc<dyn PhysicalExpr>,
    input: Arc<dyn ExecutionPlan>,
) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let filter = FilterExec::try_new(condition, input).and_then(|filter| filter.with_batch_size(1));
    Ok(Arc::new(filter.map_err(inward)?))
}

impl Step {
    /// The step over rows.
    pub(crate) fn over(&self, (input, forms): Rows, context: &Arc<RunContext>) -> SqlResult<Rows> {
        match self {
            Step::Filter(conditions) => {
                let mut input = input;
                for condition in conditions {
                    let condition = ProgramExpr::new(condition, Form::Bool, &forms, Yield::Value, context);
                    input = filter_by(condition, input)?;
                }
                Ok((input, forms))
            }
            Step::Project(values, _) => project(values, self.output(forms.clone()), (input, forms), context),
            Step::Sort(keys, fetch) => {
                let keys = keys.iter().map(|key| PhysicalSortExpr {
                    expr: expr(&key.value, &forms, Yield::Key, context),
                    options: arrow::compute::SortOptions {
                        descending: key.descending,
                        nulls_first: key.nulls_first,
                    },
                });
                let Some(ordering) = LexOrdering::new(keys.collect::<Vec<_>>()) else {
                    return Ok((input, forms));
                };
                Ok((Arc::new(SortExec::new(ordering, input).with_fetch(*fetch)), forms))
            }
        }
    }

    /// Whether another node can do it.
    pub(crate) fn is_portable(&self) -> bool {
        match self {
            Step::Filter(programs) | Step::Project(programs, _) => programs.iter().all(Program::is_portable),
            Step::Sort(keys, _) => keys.iter().all(|key| key.value.is_portable()),
        }
    }

    /// Forms of its output over columns of these.
    pub(crate) fn output(&self, forms: Arc<[Form]>) -> Arc<[Form]> {
        match self {
            Step::Filter(_) | Step::Sort(..) => forms,
            // DataFusion's projection of no columns loses the number of rows in places: keep one.
            Step::Project(values, _) if values.is_empty() => forms,
            Step::Project(values, computed) => {
                let form = |(value, form): (&Program, &Form)| value.as_slot().map_or(*form, |slot| forms[slot]);
                values.iter().zip(computed).map(form).collect()
            }
        }
    }
}

fn project(
    values: &[Program],
    output: Arc<[Form]>,
    (input, forms): Rows,
    context: &Arc<RunContext>,
) -> SqlResult<Rows> {
    if values.is_empty() {
        return Ok((input, forms));
    }
    let values = values.iter().zip(&*output).enumerate().map(|(slot, (value, form))| {
        let expr: Arc<dyn PhysicalExpr> = match value.as_slot() {
            Some(input_slot) => Arc::new(Column::new(&format!("c{input_slot}"), input_slot)),
            None => ProgramExpr::new(value, *form, &forms, Yield::Value, context),
        };
        (expr, format!("c{slot}"))
    });
    let projection = ProjectionExec::try_new(values.collect::<Vec<_>>(), input).map_err(inward)?;
    Ok((Arc::new(projection), output))
}

impl Grouping {
    /// Aggregates all rows there are.
    pub(crate) fn whole(&self, (input, forms): Rows, context: &Arc<RunContext>) -> SqlResult<Rows> {
        let schema = input.schema();
        let calls = self.calls(&forms, &schema, false, context)?;
        let Calls {
            group_by,
            calls,
            filters,
            places,
            output,
        } = calls;
        let exec =
            AggregateExec::try_new(AggregateMode::Single, group_by, calls, filters, input, schema).map_err(inward)?;
        arrange(exec, places, output)
    }

    /// Aggregates some of the rows: gives a row of keys and states for each group.
    pub(crate) fn part(&self, (input, forms): Rows, context: &Arc<RunContext>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let schema = schema_of(&forms);
        let calls = self.calls(&forms, &schema, true, context)?;
        let mode = AggregateMode::Partial;
        let exec = AggregateExec::try_new(mode, calls.group_by, calls.calls, calls.filters, input, schema);
        Ok(Arc::new(exec.map_err(inward)?))
    }

    /// Brings together what [`part`](Self::part) gave, on any nodes, over rows of these forms.
    pub(crate) fn finish(
        &self,
        parts: Arc<dyn ExecutionPlan>,
        forms: &Arc<[Form]>,
        context: &Arc<RunContext>,
    ) -> SqlResult<Rows> {
        let schema = schema_of(forms);
        let calls = self.calls(forms, &schema, true, context)?;
        let group_by = calls.group_by.as_final();
        let filters = vec![None; calls.calls.len()];
        let exec = AggregateExec::try_new(AggregateMode::Final, group_by, calls.calls, filters, parts, schema);
        arrange(exec.map_err(inward)?, calls.places, calls.output)
    }

    /// Whether other nodes can do it in parts, over rows of these forms.
    pub(crate) fn has_parts(&self, forms: &[Form]) -> bool {
        let is_parted = |aggregate: &AggregateProgram| {
            let args: Vec<Form> = aggregate.args.iter().map(|arg| form_of(arg, forms)).collect();
            has_partial_state(aggregate, &args)
        };
        let is_portable = |aggregate: &AggregateProgram| {
            let mut programs = aggregate.args.iter().chain(&aggregate.filter);
            programs.all(Program::is_portable)
        };
        self.groups.iter().chain(&self.keys).all(Program::is_portable)
            && self
                .aggregates
                .iter()
                .all(|aggregate| is_parted(aggregate) && is_portable(aggregate))
    }

    fn calls(
        &self,
        forms: &Arc<[Form]>,
        schema: &SchemaRef,
        is_parted: bool,
        context: &Arc<RunContext>,
    ) -> SqlResult<Calls> {
        let (mut keys, mut calls, mut filters, mut output) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let mut places: Vec<usize> = Vec::new();
        for (position, (value, key)) in self.groups.iter().zip(&self.keys).enumerate() {
            let form = form_of(value, forms);
            let key_form = form_of(key, forms);
            keys.push((expr(key, forms, Yield::Key, context), format!("k{position}")));
            output.push(form);
            let is_own_key = form.is_ordered() && key_form == form && value.ty().oid != oid::BPCHAR && !key.trims();
            if is_own_key {
                places.push(position);
                continue;
            }
            // Equal keys may stand for values that print differently: PostgreSQL shows the first one's.
            places.push(self.groups.len() + calls.len());
            let first = AggregateCall::new(None, vec![form], form, is_parted, context);
            let value = vec![expr(value, forms, Yield::Value, context)];
            calls.push(call(first, value, schema, calls.len())?);
            filters.push(None);
        }
        for (aggregate, result) in self.aggregates.iter().zip(&self.results) {
            let mut arg_forms: Vec<Form> = aggregate.args.iter().map(|arg| form_of(arg, forms)).collect();
            // DataFusion computes the arguments of a grouped aggregate for all rows, and applies FILTER afterwards.
            let value = |program: &Program| match aggregate.filter.as_ref().filter(|_| !cannot_raise(&program.root)) {
                Some(filter) => expr(&program.guarded_by(filter), forms, Yield::Value, context),
                None => expr(program, forms, Yield::Value, context),
            };
            let mut args: Vec<_> = aggregate.args.iter().map(value).collect();
            for key in &aggregate.order {
                arg_forms.push(form_of(&key.value, forms));
                args.push(value(&key.value));
            }
            if args.is_empty() {
                let any = datafusion::common::ScalarValue::Boolean(Some(true));
                args.push(Arc::new(Literal::new(any)));
            }
            output.push(*result);
            places.push(self.groups.len() + calls.len());
            let function = AggregateCall::new(Some(aggregate), arg_forms, *result, is_parted, context);
            calls.push(call(function, args, schema, calls.len())?);
            let condition = |filter: &Program| ProgramExpr::new(filter, Form::Bool, forms, Yield::Value, context);
            filters.push(aggregate.filter.as_ref().map(condition));
        }
        Ok(Calls {
            group_by: PhysicalGroupBy::new_single(keys),
            calls,
            filters,
            places,
            output: output.into(),
        })
    }
}

/// The output columns in their order.
fn arrange(exec: AggregateExec, places: Vec<usize>, output: Arc<[Form]>) -> SqlResult<Rows> {
    let grouped = exec.schema();
    let columns = places.into_iter().enumerate().map(|(slot, place)| {
        let column: Arc<dyn PhysicalExpr> = Arc::new(Column::new(grouped.field(place).name(), place));
        (column, format!("c{slot}"))
    });
    let exec = ProjectionExec::try_new(columns.collect::<Vec<_>>(), Arc::new(exec)).map_err(inward)?;
    Ok((Arc::new(exec), output))
}

fn call(
    function: Arc<datafusion::logical_expr::AggregateUDF>,
    args: Vec<Arc<dyn PhysicalExpr>>,
    schema: &SchemaRef,
    number: usize,
) -> SqlResult<Arc<AggregateFunctionExpr>> {
    let builder = AggregateExprBuilder::new(function, args)
        .schema(schema.clone())
        .alias(format!("a{number}"));
    Ok(Arc::new(builder.build().map_err(inward)?))
}
