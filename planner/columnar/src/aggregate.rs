//! Aggregates of the functions table as DataFusion aggregates, with fast states for the common ones.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, BooleanArray};
use arrow::datatypes::{DataType, Float64Type, Int16Type, Int32Type, Int64Type};
use bytes::Bytes;
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, Signature, Volatility,
};
use parking_lot::Mutex;
use storage::version::{decode_datum, encode_datum};
use storage::{Datum, Numeric};

use crate::decimal::Sum;
use crate::form::{ArrayBuilder, Form, Reader};
use crate::relational::accumulate::{AggregateProgram, GroupState};
use crate::relational::run_context::RunContext;
use crate::vector::outward;
use crate::{SqlError, SqlState};

/// An aggregate call as a DataFusion aggregate over arrays of known forms.
pub(crate) struct AggregateCall {
    /// The call; `None` takes the first value of each group.
    program: Option<AggregateProgram>,
    args: Arc<[Form]>,
    result: Form,
    /// Whether its states travel between a partial and a final aggregation.
    is_parted: bool,
    context: Arc<RunContext>,
    signature: Signature,
}

impl AggregateCall {
    #[allow(
        clippy::new_ret_no_self,
        reason = "DataFusion takes the call in its own wrapper only"
    )]
    pub(crate) fn new(
        program: Option<&AggregateProgram>,
        args: Vec<Form>,
        result: Form,
        is_parted: bool,
        context: &Arc<RunContext>,
    ) -> Arc<AggregateUDF> {
        let signature = Signature::variadic_any(Volatility::Volatile);
        let call = Self {
            program: program.cloned(),
            args: args.into(),
            result,
            is_parted,
            context: context.clone(),
            signature,
        };
        Arc::new(AggregateUDF::new_from_impl(call))
    }

    /// What [`new`](Self::new) takes, but for the context: another node has its own.
    pub(crate) fn parts(&self) -> (Option<&AggregateProgram>, &[Form], Form, bool) {
        (self.program.as_ref(), &self.args, self.result, self.is_parted)
    }
}

/// Aggregates whose result over some rows is to the whole as a row is.
const SELF_SIMILAR: [&str; 8] = [
    "min", "max", "bool_and", "bool_or", "every", "bit_and", "bit_or", "bit_xor",
];

/// Whether an aggregate over arguments of these forms can be computed in parts.
pub(crate) fn has_partial_state(program: &AggregateProgram, args: &[Form]) -> bool {
    match States::of(Some(program), args) {
        States::Rows(_) => {
            !program.distinct && program.order.is_empty() && SELF_SIMILAR.contains(&program.function.name)
        }
        _ => true,
    }
}

impl States {
    fn of(program: Option<&AggregateProgram>, args: &[Form]) -> States {
        let Some(program) = program else {
            return States::First(Vec::new());
        };
        if program.distinct || !program.order.is_empty() {
            return States::Rows(Vec::new());
        }
        match (program.function.name, args) {
            ("count", _) => States::Count(Vec::new()),
            ("sum", [Form::Int2 | Form::Int4]) => States::SumInt(Vec::new()),
            ("sum", [Form::Int8]) => States::SumBig {
                sums: Vec::new(),
                is_average: false,
            },
            ("avg", [Form::Int2 | Form::Int4 | Form::Int8]) => States::SumBig {
                sums: Vec::new(),
                is_average: true,
            },
            ("sum", [Form::Numeric]) => States::SumNumeric {
                sums: Vec::new(),
                is_average: false,
            },
            ("avg", [Form::Numeric]) => States::SumNumeric {
                sums: Vec::new(),
                is_average: true,
            },
            ("sum", [Form::Float8]) => States::SumFloat(Vec::new()),
            _ => States::Rows(Vec::new()),
        }
    }
}

impl fmt::Debug for AggregateCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.program)
    }
}

impl PartialEq for AggregateCall {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for AggregateCall {}

impl Hash for AggregateCall {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::hash(self, state);
    }
}

impl AggregateUDFImpl for AggregateCall {
    fn name(&self) -> &str {
        // DataFusion knows `min` and `max` by name, and evaluates them after each batch, which would empty our states.
        "cambium_aggregate"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.result.data_type())
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(SingleGroup {
            states: Mutex::new(self.groups_accumulator()),
        }))
    }

    fn state_fields(&self, args: StateFieldsArgs<'_>) -> Result<Vec<arrow::datatypes::FieldRef>> {
        let name = format!("{}_state", args.name);
        Ok(vec![Arc::new(arrow::datatypes::Field::new(
            name,
            DataType::Binary,
            true,
        ))])
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(self.groups_accumulator()))
    }
}

impl AggregateCall {
    fn groups_accumulator(&self) -> Groups {
        Groups {
            states: States::of(self.program.as_ref(), &self.args),
            program: self.program.clone(),
            args: self.args.clone(),
            result: self.result,
            is_parted: self.is_parted,
            context: self.context.clone(),
            bytes: 0,
        }
    }
}

/// States of all groups.
enum States {
    Count(Vec<i64>),
    /// sum of smallint and integer: a bigint.
    SumInt(Vec<Option<i64>>),
    /// sum and avg of integers as numeric: exact sum and count.
    SumBig {
        sums: Vec<(i128, i64)>,
        is_average: bool,
    },
    SumFloat(Vec<Option<f64>>),
    SumNumeric {
        sums: Vec<Sum>,
        is_average: bool,
    },
    First(Vec<Option<Datum>>),
    /// Any other aggregate.
    Rows(Vec<GroupState>),
}

struct Groups {
    states: States,
    program: Option<AggregateProgram>,
    args: Arc<[Form]>,
    result: Form,
    is_parted: bool,
    context: Arc<RunContext>,
    bytes: usize,
}

/// Calls `visit` with (row, group) of the rows that count.
fn for_each_row(
    groups: &[usize],
    filter: Option<&BooleanArray>,
    mut visit: impl FnMut(usize, usize) -> Result<()>,
) -> Result<()> {
    for (row, group) in groups.iter().enumerate() {
        if filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row)) {
            visit(row, *group)?;
        }
    }
    Ok(())
}

fn add_integer(sum: &mut Option<i64>, value: i64) -> Result<()> {
    let added = sum.unwrap_or(0).checked_add(value);
    let out_of_range = || {
        outward(SqlError::new(
            SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            "bigint out of range",
        ))
    };
    *sum = Some(added.ok_or_else(out_of_range)?);
    Ok(())
}

fn add_float(sum: &mut Option<f64>, value: f64) -> Result<()> {
    let added = sum.map_or(value, |known| known + value);
    if added.is_infinite() && !value.is_infinite() && sum.is_none_or(f64::is_finite) {
        return Err(outward(SqlError::new(
            SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            "value out of range: overflow",
        )));
    }
    *sum = Some(added);
    Ok(())
}

impl GroupsAccumulator for Groups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        group_indices: &[usize],
        opt_filter: Option<&BooleanArray>,
        total_num_groups: usize,
    ) -> Result<()> {
        match &mut self.states {
            States::Count(counts) => {
                counts.resize(total_num_groups, 0);
                // count(*) has a constant argument.
                let nulls = self.args.first().and_then(|_| values[0].nulls());
                for_each_row(group_indices, opt_filter, |row, group| {
                    counts[group] += i64::from(nulls.is_none_or(|nulls| nulls.is_valid(row)));
                    Ok(())
                })
            }
            States::SumInt(sums) => {
                sums.resize(total_num_groups, None);
                let value = integers(&values[0], self.args[0]);
                for_each_row(group_indices, opt_filter, |row, group| match value(row) {
                    Some(value) => add_integer(&mut sums[group], value),
                    None => Ok(()),
                })
            }
            States::SumBig { sums, .. } => {
                sums.resize(total_num_groups, (0, 0));
                let value = integers(&values[0], self.args[0]);
                for_each_row(group_indices, opt_filter, |row, group| {
                    if let Some(value) = value(row) {
                        sums[group].0 += i128::from(value);
                        sums[group].1 += 1;
                    }
                    Ok(())
                })
            }
            States::SumFloat(sums) => {
                sums.resize(total_num_groups, None);
                let array = values[0].as_primitive::<Float64Type>();
                for_each_row(group_indices, opt_filter, |row, group| {
                    if array.is_valid(row) {
                        add_float(&mut sums[group], array.value(row))?;
                    }
                    Ok(())
                })
            }
            States::SumNumeric { sums, .. } => {
                sums.resize(total_num_groups, Sum::default());
                let array = values[0].as_binary::<i32>();
                for_each_row(group_indices, opt_filter, |row, group| match array.is_valid(row) {
                    true => sums[group].add(array.value(row)).map_err(|error| outward(error.into())),
                    false => Ok(()),
                })
            }
            States::First(firsts) => {
                firsts.resize(total_num_groups, None);
                let reader = Reader::new(&values[0], self.args[0]);
                for_each_row(group_indices, opt_filter, |row, group| {
                    if firsts[group].is_none() {
                        self.bytes += firsts[group].insert(reader.get(row)).size();
                    }
                    Ok(())
                })
            }
            States::Rows(states) => {
                let Some(program) = &self.program else { return Ok(()) };
                states.resize_with(total_num_groups, || GroupState::new(program));
                let readers: Vec<Reader<'_>> = values
                    .iter()
                    .zip(&*self.args)
                    .map(|(array, form)| Reader::new(array, *form))
                    .collect();
                let count = program.args.len();
                let mut row_args: Vec<Datum> = Vec::with_capacity(readers.len());
                for_each_row(group_indices, opt_filter, |row, group| {
                    row_args.clear();
                    row_args.extend(readers.iter().map(|reader| reader.get(row)));
                    if !program.function.strict || !row_args[..count].iter().any(Datum::is_null) {
                        self.bytes += states[group]
                            .add(program, &row_args, &*self.context.session)
                            .map_err(outward)?;
                    }
                    Ok(())
                })
            }
        }
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let context = self.context.eval_context();
        let values: Vec<Datum> = match &mut self.states {
            States::Count(counts) => emit_to.take_needed(counts).into_iter().map(Datum::Int8).collect(),
            States::SumInt(sums) => emit_to.take_needed(sums).into_iter().map(Datum::from).collect(),
            States::SumBig { sums, is_average } => {
                let sums = emit_to.take_needed(sums);
                let values = sums.into_iter().map(|(sum, count)| match (count, *is_average) {
                    (0, _) => Ok(Datum::Null),
                    (_, false) => Ok(Datum::Numeric(Numeric::from_i128(sum))),
                    (_, true) => Numeric::from_i128(sum)
                        .div(&Numeric::from_i64(count))
                        .map(Datum::Numeric),
                });
                values
                    .collect::<std::result::Result<_, _>>()
                    .map_err(|error| outward(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, error.to_string())))?
            }
            States::SumFloat(sums) => emit_to.take_needed(sums).into_iter().map(Datum::from).collect(),
            States::SumNumeric { sums, is_average } => {
                let sums = emit_to.take_needed(sums);
                let values = sums.iter().map(|sum| sum.finish(*is_average).map(Datum::from));
                values
                    .collect::<std::result::Result<_, _>>()
                    .map_err(|error| outward(error.into()))?
            }
            States::First(firsts) => emit_to
                .take_needed(firsts)
                .into_iter()
                .map(|first| first.unwrap_or(Datum::Null))
                .collect(),
            States::Rows(states) => {
                let Some(program) = &self.program else {
                    return Err(no_program());
                };
                let states = emit_to.take_needed(states);
                let values = states
                    .into_iter()
                    .map(|mut state| state.finish(program, &context).map_err(outward));
                values.collect::<Result<_>>()?
            }
        };
        let mut builder = ArrayBuilder::new(self.result, values.len());
        for value in &values {
            builder.push(value).map_err(outward)?;
        }
        Ok(builder.finish())
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        if !self.is_parted {
            // Asked for when an aggregation would spill: our accumulators keep values that have no form on disk.
            return Err(outward(crate::memory::outgrown()));
        }
        if matches!(emit_to, EmitTo::All) {
            self.bytes = 0;
        }
        let stored = |value: &Datum| {
            let mut bytes = Vec::new();
            encode_datum(&mut bytes, value);
            bytes
        };
        let array: BinaryArray = match &mut self.states {
            States::Count(counts) => (emit_to.take_needed(counts).into_iter())
                .map(|count| Some(count.to_le_bytes()))
                .collect(),
            States::SumInt(sums) => (emit_to.take_needed(sums).into_iter())
                .map(|sum| sum.map(i64::to_le_bytes))
                .collect(),
            States::SumFloat(sums) => (emit_to.take_needed(sums).into_iter())
                .map(|sum| sum.map(f64::to_le_bytes))
                .collect(),
            States::SumBig { sums, .. } => (emit_to.take_needed(sums).into_iter())
                .map(|(sum, count)| Some([&sum.to_le_bytes()[..], &count.to_le_bytes()].concat()))
                .collect(),
            States::SumNumeric { sums, .. } => (emit_to.take_needed(sums).iter())
                .map(|sum| Some(sum.to_state()))
                .collect(),
            States::First(firsts) => (emit_to.take_needed(firsts).iter())
                .map(|first| first.as_ref().map(stored))
                .collect(),
            States::Rows(states) => {
                let program = self.program.as_ref().ok_or_else(no_program)?;
                let context = self.context.eval_context();
                let results = emit_to.take_needed(states).into_iter().map(|mut state| {
                    let result = state.finish(program, &context).map_err(outward)?;
                    Ok((!result.is_null()).then(|| stored(&result)))
                });
                results.collect::<Result<Vec<_>>>()?.into_iter().collect()
            }
        };
        Ok(vec![Arc::new(array)])
    }

    fn merge_batch(&mut self, values: &[ArrayRef], groups: &[usize], total_num_groups: usize) -> Result<()> {
        let parts = values[0].as_binary::<i32>();
        let parts = groups
            .iter()
            .zip(parts)
            .filter_map(|(group, part)| Some((*group, part?)));
        match &mut self.states {
            States::Count(counts) => {
                counts.resize(total_num_groups, 0);
                for (group, part) in parts {
                    counts[group] += i64::from_le_bytes(number(part)?);
                }
            }
            States::SumInt(sums) => {
                sums.resize(total_num_groups, None);
                for (group, part) in parts {
                    add_integer(&mut sums[group], i64::from_le_bytes(number(part)?))?;
                }
            }
            States::SumFloat(sums) => {
                sums.resize(total_num_groups, None);
                for (group, part) in parts {
                    add_float(&mut sums[group], f64::from_le_bytes(number(part)?))?;
                }
            }
            States::SumBig { sums, .. } => {
                sums.resize(total_num_groups, (0, 0));
                for (group, part) in parts {
                    let (sum, count) = part.split_first_chunk().ok_or_else(damaged)?;
                    sums[group].0 += i128::from_le_bytes(*sum);
                    sums[group].1 += i64::from_le_bytes(number(count)?);
                }
            }
            States::SumNumeric { sums, .. } => {
                sums.resize(total_num_groups, Sum::default());
                for (group, part) in parts {
                    let sum = Sum::from_state(part).ok_or_else(damaged)?;
                    sums[group].merge(sum).map_err(|error| outward(error.into()))?;
                }
            }
            States::First(firsts) => {
                firsts.resize(total_num_groups, None);
                for (group, part) in parts {
                    if firsts[group].is_none() {
                        self.bytes += firsts[group].insert(value(part)?).size();
                    }
                }
            }
            States::Rows(states) => {
                let program = self.program.as_ref().ok_or_else(no_program)?;
                states.resize_with(total_num_groups, || GroupState::new(program));
                for (group, part) in parts {
                    let added = states[group].add(program, &[value(part)?], &*self.context.session);
                    self.bytes += added.map_err(outward)?;
                }
            }
        }
        Ok(())
    }

    /// Each row as a group of its own: asked for when there are nearly as many groups as rows.
    fn convert_to_state(&self, values: &[ArrayRef], opt_filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let mut alone = Groups {
            states: States::of(self.program.as_ref(), &self.args),
            program: self.program.clone(),
            args: self.args.clone(),
            context: self.context.clone(),
            bytes: 0,
            ..*self
        };
        let rows: Vec<usize> = (0..values[0].len()).collect();
        alone.update_batch(values, &rows, opt_filter, rows.len())?;
        alone.state(EmitTo::All)
    }

    fn size(&self) -> usize {
        let states = match &self.states {
            States::Count(states) => states.len() * 8,
            States::SumInt(states) => states.len() * 16,
            States::SumBig { sums, .. } => sums.len() * 32,
            States::SumFloat(states) => states.len() * 16,
            States::SumNumeric { sums, .. } => size_of_val(sums.as_slice()),
            States::First(states) => states.len() * 64,
            States::Rows(states) => states.len() * 128,
        };
        states + self.bytes
    }
}

fn no_program() -> DataFusionError {
    DataFusionError::Internal("this aggregate has no function, or runs in one phase".to_owned())
}

fn damaged() -> DataFusionError {
    DataFusionError::Internal("the state of an aggregate is damaged".to_owned())
}

/// Eight bytes of a state.
fn number(bytes: &[u8]) -> Result<[u8; 8]> {
    bytes.try_into().map_err(|_| damaged())
}

/// A value of a state.
fn value(bytes: &[u8]) -> Result<Datum> {
    decode_datum(&Bytes::copy_from_slice(bytes)).map_err(|_| damaged())
}

fn integers(array: &ArrayRef, form: Form) -> Box<dyn Fn(usize) -> Option<i64> + '_> {
    match form {
        Form::Int2 => {
            let array = array.as_primitive::<Int16Type>();
            Box::new(move |row| array.is_valid(row).then(|| i64::from(array.value(row))))
        }
        Form::Int4 => {
            let array = array.as_primitive::<Int32Type>();
            Box::new(move |row| array.is_valid(row).then(|| i64::from(array.value(row))))
        }
        _ => {
            let array = array.as_primitive::<Int64Type>();
            Box::new(move |row| array.is_valid(row).then(|| array.value(row)))
        }
    }
}

/// An aggregation without GROUP BY. DataFusion wants it to be shareable, which accumulators are not: hence the lock.
struct SingleGroup {
    states: Mutex<Groups>,
}

impl fmt::Debug for SingleGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.states.lock().program)
    }
}

impl Accumulator for SingleGroup {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let rows = values.first().map_or(0, |array| array.len());
        self.states.get_mut().update_batch(values, &vec![0; rows], None, 1)
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let array = self.one_group()?.evaluate(EmitTo::All)?;
        ScalarValue::try_from_array(&array, 0)
    }

    fn size(&self) -> usize {
        self.states.lock().size()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let arrays = self.one_group()?.state(EmitTo::All)?;
        arrays
            .iter()
            .map(|array| ScalarValue::try_from_array(array, 0))
            .collect()
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let rows = states.first().map_or(0, |array| array.len());
        self.states.get_mut().merge_batch(states, &vec![0; rows], 1)
    }
}

impl SingleGroup {
    /// The group, which there is over no rows too.
    fn one_group(&mut self) -> Result<&mut Groups> {
        let groups = self.states.get_mut();
        let none: Vec<ArrayRef> = groups
            .args
            .iter()
            .map(|form| ArrayBuilder::new(*form, 0).finish())
            .collect();
        groups.update_batch(&none, &[], None, 1)?;
        Ok(groups)
    }
}

#[cfg(test)]
mod tests {
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::Type;
    use crate::eval::session::FixedSession;
    use crate::functions;
    use crate::types::oid;

    fn groups(program: &AggregateProgram, args: &[Form], result: Form, context: &Arc<RunContext>) -> Groups {
        Groups {
            states: States::of(Some(program), args),
            program: Some(program.clone()),
            args: args.into(),
            result,
            is_parted: true,
            context: context.clone(),
            bytes: 0,
        }
    }

    /// Aggregates values in two parts that meet in a third, and all at once: both give the same.
    fn compare(name: &str, ty: Type, result: Type, values: &[Datum]) {
        let known = functions::by_name(name).iter();
        let function = known.copied().find(|function| function.args == [ty.oid]);
        let function = function.expect("a known aggregate");
        let program = AggregateProgram {
            function,
            make: AggregateProgram::maker(function).expect("an aggregate"),
            args: vec![crate::eval::Program::slot(0, ty)],
            arg_types: vec![ty],
            result,
            distinct: false,
            order: Vec::new(),
            filter: None,
            counts: false,
        };
        let program: AggregateProgram = postcard::from_bytes(&postcard::to_allocvec(&program).unwrap()).unwrap();
        let context = Arc::new(RunContext {
            session: Arc::new(FixedSession::default()),
            parameters: [].into(),
            outer: [].into(),
            cancel: CancellationToken::new(),
        });
        let (form, result) = (Form::of(ty), Form::of(result));
        assert!(has_partial_state(&program, &[form]), "{name} of {ty:?}");
        let made = || groups(&program, &[form], result, &context);
        let array = |values: &[Datum]| {
            let mut builder = ArrayBuilder::new(form, values.len());
            values.iter().for_each(|value| builder.push(value).unwrap());
            vec![builder.finish()]
        };
        let of = |count: usize| (0..count).map(|row| row % 3).collect::<Vec<_>>();
        let (mut whole, mut merged) = (made(), made());
        whole.update_batch(&array(values), &of(values.len()), None, 4).unwrap();
        // A multiple of three: each value is in the same group as before.
        let (left, right) = values.split_at(values.len() / 6 * 3);
        for part in [left, right] {
            let mut states = made();
            states.update_batch(&array(part), &of(part.len()), None, 4).unwrap();
            let states = states.state(EmitTo::All).unwrap();
            merged.merge_batch(&states, &[0, 1, 2, 3], 4).unwrap();
        }
        let mut converted = made();
        let states = converted.convert_to_state(&array(values), None).unwrap();
        converted.merge_batch(&states, &of(values.len()), 4).unwrap();
        let [whole, merged, converted] =
            [whole, merged, converted].map(|mut groups| groups.evaluate(EmitTo::All).unwrap());
        let text = |array: &ArrayRef| {
            let reader = Reader::new(array, result);
            (0..array.len())
                .map(|row| format!("{:?}", reader.get(row)))
                .collect::<Vec<_>>()
        };
        assert_eq!(text(&whole), text(&merged), "{name} of {ty:?}");
        assert_eq!(text(&whole), text(&converted), "{name} of {ty:?}, row by row");
    }

    #[test]
    fn parts_give_what_the_whole_gives() {
        planner_functions::install();
        let numbers = |make: fn(i32) -> Datum| {
            let value = |number: i32| {
                if number % 5 == 0 {
                    Datum::Null
                } else {
                    make(number * 7 - 90)
                }
            };
            (0..30).map(value).collect::<Vec<_>>()
        };
        let integers = numbers(Datum::Int4);
        compare("sum", Type::INT4, Type::INT8, &integers);
        compare("avg", Type::INT4, Type::NUMERIC, &integers);
        compare("bit_xor", Type::INT4, Type::INT4, &integers);
        let large = numbers(|number| Datum::Int8(i64::MAX / 200 * i64::from(number)));
        compare("sum", Type::INT8, Type::NUMERIC, &large);
        compare("max", Type::INT8, Type::INT8, &large);
        let exact =
            numbers(|number| Datum::Numeric(Numeric::from_parts(number.into(), number.unsigned_abs() % 4).unwrap()));
        compare("sum", Type::NUMERIC, Type::NUMERIC, &exact);
        compare("avg", Type::NUMERIC, Type::NUMERIC, &exact);
        compare("min", Type::NUMERIC, Type::NUMERIC, &exact);
        compare(
            "sum",
            Type::FLOAT8,
            Type::FLOAT8,
            &numbers(|number| Datum::Float8(f64::from(number) / 4.0)),
        );
        compare(
            "max",
            Type::new(oid::TEXT),
            Type::TEXT,
            &numbers(|number| Datum::text(number.to_string())),
        );
        compare(
            "bool_and",
            Type::BOOL,
            Type::BOOL,
            &numbers(|number| Datum::Bool(number > 0)),
        );
    }
}
