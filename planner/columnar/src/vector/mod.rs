//! Vectorised evaluation of programs: whole arrays for what cannot surprise, rows for the rest.
//!
//! A node is computed for all rows at once if that gives what computing it row by row gives: `kernels` has the functions for
//! which that is written, and `lazy` the nodes that skip operands. Any other subtree is computed row by row, by the same evaluator as
//! everywhere else.

mod kernels;
mod lazy;

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, BooleanArray};
use arrow::compute::kernels::{boolean, cmp, numeric};
use arrow::datatypes::{ArrowPrimitiveType, Int32Type, Int64Type};
use arrow::error::ArrowError;
use datafusion::error::{DataFusionError, Result};
use storage::Datum;

use crate::bound::Comparison;
use crate::decode::Columns;
use crate::eval::compile::plain_comparison;
use crate::eval::order::compare;
use crate::eval::program::{Arithmetic, Binary, Call, Node};
use crate::eval::{EvalContext, EvalState, Program};
use crate::form::{ArrayBuilder, Form, Reader};
use crate::functions::{CallContext, CallTypes};
use crate::memory::ColumnRoom;
use crate::{SqlError, SqlState, Type, scaled};

/// Elements of a list up to which each is compared with the whole array.
const LIST_COUNT_MAX: usize = 16;

/// Values of a node for all rows of a batch.
#[derive(Clone)]
pub(crate) enum Column {
    /// An array of a form.
    Array(ArrayRef, Form),
    /// Values one by one.
    Datums(Vec<Datum>),
    /// The same value for every row.
    Constant(Datum),
}

/// A batch and what programs may look at beside it.
pub(crate) struct Vectors<'a> {
    pub(crate) columns: &'a [ArrayRef],
    pub(crate) forms: &'a [Form],
    pub(crate) rows: usize,
    pub(crate) context: EvalContext<'a>,
}

/// Wraps an error for its way through DataFusion.
pub(crate) fn outward(error: SqlError) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}

impl<'a> Vectors<'a> {
    /// The rows that a scan has decoded.
    pub(crate) fn of(columns: &'a Columns, context: EvalContext<'a>) -> Self {
        Vectors {
            columns: &columns.arrays,
            forms: &columns.forms,
            rows: columns.rows,
            context,
        }
    }

    /// The values of a program as an array of a form.
    pub(crate) fn array(&self, program: &Program, form: Form) -> Result<ArrayRef> {
        match self.column(&program.root)? {
            Column::Array(array, known) if known == form => Ok(array),
            Column::Array(array, Form::Scaled(scale)) if form == Form::Numeric => {
                Ok(scaled::to_numerics(&array, scale))
            }
            Column::Array(array, known @ (Form::Int2 | Form::Int4)) if form == Form::Int8 => {
                Ok(kernels::widened(&array, known).expect("they are integers"))
            }
            Column::Array(array, known) => {
                let reader = Reader::new(&array, known);
                self.build(form, |row| Ok(reader.get(row)))
            }
            Column::Datums(values) => self.build(form, |row| Ok(values[row].clone())),
            Column::Constant(value) => self.build(form, |_| Ok(value.clone())),
        }
    }

    fn build(&self, form: Form, mut value: impl FnMut(usize) -> Result<Datum>) -> Result<ArrayRef> {
        let mut builder = ArrayBuilder::new(form, self.rows);
        let mut room = ColumnRoom::new();
        for row in 0..self.rows {
            builder.push(&room.take(value(row)?)?).map_err(outward)?;
        }
        Ok(builder.finish())
    }

    fn column(&self, node: &Node) -> Result<Column> {
        match node {
            _ if self.rows == 0 => Ok(Column::Constant(Datum::Null)),
            Node::Slot(slot) => Ok(Column::Array(self.columns[*slot].clone(), self.forms[*slot])),
            Node::Literal(value) => Ok(Column::Constant(value.clone())),
            _ if is_constant(node) => self.constant(node),
            Node::Compare {
                comparison,
                left,
                right,
            } => {
                let (left, right) = (self.column(left)?, self.column(right)?);
                self.compare(*comparison, left, right)
            }
            Node::Int4 { operation, left, right } => {
                let (left, right) = (self.column(left)?, self.column(right)?);
                self.arithmetic::<Int32Type>(*operation, left, right, Form::Int4, node)
            }
            Node::Int8 { operation, left, right } => {
                let (left, right) = (self.column(left)?, self.column(right)?);
                self.arithmetic::<Int64Type>(*operation, left, right, Form::Int8, node)
            }
            Node::And(operands) => self.kleene(operands, true),
            Node::Or(operands) => self.kleene(operands, false),
            Node::Not(operand) => bools(boolean::not(&lazy::truth(self.column(operand)?, self.rows))?),
            Node::Case { branches, otherwise } => self.case(branches, otherwise),
            Node::Coalesce(args) => self.coalesce(args),
            Node::TrimBlanks(operand) => match self.column(operand)? {
                Column::Array(array, Form::Text) => Ok(Column::Array(kernels::trimmed(&array), Form::Text)),
                _ => self.row_by_row(node),
            },
            Node::ArrayCompare {
                operator,
                all,
                left,
                array,
            } if is_constant(array) => self
                .compare_list(operator, *all, left, array)?
                .map_or_else(|| self.row_by_row(node), Ok),
            Node::ConvertIo { base, from, to } if from.oid == crate::types::oid::TEXT => {
                self.parse(&self.column(base)?, *to)
            }
            Node::IsNull { operand, negated } => match self.column(operand)? {
                Column::Array(array, form) if form != Form::Stored => bools(if *negated {
                    boolean::is_not_null(&array)?
                } else {
                    boolean::is_null(&array)?
                }),
                _ => self.row_by_row(node),
            },
            Node::Call(call) if call.memo.is_none() => self.call(call),
            _ => self.row_by_row(node),
        }
    }

    fn constant(&self, node: &Node) -> Result<Column> {
        let program = Program::of_node(node.clone());
        Ok(Column::Constant(program.eval(&[], &self.context).map_err(outward)?))
    }

    /// Computes a subtree by the row evaluator.
    fn row_by_row(&self, node: &Node) -> Result<Column> {
        let program = Program::of_node(node.clone());
        let mut used = Vec::new();
        node.for_each_slot(&mut |slot| {
            if !used.contains(&slot) {
                used.push(slot);
            }
        });
        let readers: Vec<(usize, Reader<'_>)> = used
            .iter()
            .map(|slot| (*slot, Reader::new(&self.columns[*slot], self.forms[*slot])))
            .collect();
        let mut row = vec![Datum::Null; self.columns.len()];
        let mut state = EvalState::default();
        let (mut values, mut room) = (Vec::with_capacity(self.rows), ColumnRoom::new());
        for index in 0..self.rows {
            for (slot, reader) in &readers {
                row[*slot] = reader.get(index);
            }
            values.push(room.take(program.eval_with(&row, &self.context, &mut state).map_err(outward)?)?);
        }
        Ok(Column::Datums(values))
    }

    /// `left op ANY (array)` or ALL, as one comparison for each element, if the array is short and those have kernels.
    fn compare_list(&self, operator: &Binary, all: bool, left: &Node, array: &Node) -> Result<Option<Column>> {
        let Column::Constant(Datum::Array(array)) = self.column(array)? else {
            return Ok(None);
        };
        let function = operator.function();
        let has_kernel = plain_comparison(function).is_some() || kernels::is_comparison(function.name);
        if !has_kernel || !(1..=LIST_COUNT_MAX).contains(&array.elements.len()) {
            return Ok(None);
        }
        let (left, mut result) = (
            self.column(left)?,
            lazy::truth(Column::Constant(Datum::Bool(all)), self.rows),
        );
        for element in &array.elements {
            let element = Column::Constant(element.clone());
            let found = match plain_comparison(function) {
                Some(comparison) => self.compare_arrays(comparison, &left, &element)?,
                None => kernels::call(function.name, &[&left, &element], self.rows)?
                    .map(|found| lazy::truth(found, self.rows)),
            };
            let Some(found) = found else { return Ok(None) };
            result = match all {
                true => boolean::and_kleene(&result, &found)?,
                false => boolean::or_kleene(&result, &found)?,
            };
        }
        bools(result).map(Some)
    }

    /// Converts texts to a type.
    fn parse(&self, texts: &Column, ty: Type) -> Result<Column> {
        let (mut results, mut room) = (Vec::with_capacity(self.rows), ColumnRoom::new());
        let mut push = |text: Option<&str>| -> Result<()> {
            let value = text.map(|text| crate::types::input(ty, text, self.context.session));
            results.push(room.take(value.transpose().map_err(outward)?.unwrap_or_default())?);
            Ok(())
        };
        match (texts, Values::of(texts)) {
            (Column::Array(array, Form::Text), _) => array.as_string::<i32>().iter().try_for_each(push)?,
            (_, values) => (0..self.rows).try_for_each(|row| push(values.get(row).as_str()))?,
        }
        Ok(Column::Datums(results))
    }

    fn compare(&self, comparison: Comparison, left: Column, right: Column) -> Result<Column> {
        if let Some(result) = self.compare_arrays(comparison, &left, &right)? {
            return bools(result);
        }
        let (left, right) = (Values::of(&left), Values::of(&right));
        let result: BooleanArray = (0..self.rows)
            .map(|row| {
                let (left, right) = (left.get(row), right.get(row));
                (!left.is_null() && !right.is_null()).then(|| comparison.holds(compare(&left, &right)))
            })
            .collect();
        bools(result)
    }

    /// Compares by Arrow's kernels if both sides have the same ordered form.
    fn compare_arrays(&self, comparison: Comparison, left: &Column, right: &Column) -> Result<Option<BooleanArray>> {
        let single = |value: &Datum, form: Form| -> Option<ArrayRef> {
            let mut builder = ArrayBuilder::new(form, 1);
            builder.push(value).ok()?;
            Some(builder.finish())
        };
        let (result, _kept);
        match (left, right) {
            (Column::Array(left, form), Column::Array(right, other)) if form == other && form.is_ordered() => {
                result = kernel(comparison, left, right)?;
            }
            (Column::Array(array, form), Column::Constant(value)) if form.is_ordered() => {
                let Some(constant) = single(value, *form) else {
                    return Ok(None);
                };
                _kept = arrow::array::Scalar::new(constant);
                result = kernel(comparison, array, &_kept)?;
            }
            (Column::Constant(value), Column::Array(array, form)) if form.is_ordered() => {
                let Some(constant) = single(value, *form) else {
                    return Ok(None);
                };
                _kept = arrow::array::Scalar::new(constant);
                result = kernel(comparison, &_kept, array)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(result))
    }

    fn arithmetic<T: ArrowPrimitiveType>(
        &self,
        operation: Arithmetic,
        left: Column,
        right: Column,
        form: Form,
        node: &Node,
    ) -> Result<Column> {
        let operand = |column: &Column| -> Option<(ArrayRef, bool)> {
            match column {
                Column::Array(array, known) if *known == form => Some((array.clone(), false)),
                Column::Constant(value) => {
                    let mut builder = ArrayBuilder::new(form, 1);
                    builder.push(value).ok()?;
                    Some((builder.finish(), true))
                }
                _ => None,
            }
        };
        let (Some((left, left_single)), Some((right, right_single))) = (operand(&left), operand(&right)) else {
            return self.row_by_row(node);
        };
        if left_single && right_single {
            return self.row_by_row(node);
        }
        let apply = |left: &dyn arrow::array::Datum, right: &dyn arrow::array::Datum| match operation {
            Arithmetic::Add => numeric::add(left, right),
            Arithmetic::Subtract => numeric::sub(left, right),
            Arithmetic::Multiply => numeric::mul(left, right),
        };
        let result = match (left_single, right_single) {
            (true, _) => apply(&arrow::array::Scalar::new(left), &right.as_primitive::<T>()),
            (_, true) => apply(&left.as_primitive::<T>(), &arrow::array::Scalar::new(right)),
            _ => apply(&left.as_primitive::<T>(), &right.as_primitive::<T>()),
        };
        match result {
            Ok(array) => Ok(Column::Array(array, form)),
            Err(ArrowError::ArithmeticOverflow(_)) => {
                let text = if form == Form::Int4 {
                    "integer out of range"
                } else {
                    "bigint out of range"
                };
                Err(outward(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, text)))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// A call for all rows: arguments as columns, then the function row by row, without walking the tree again.
    fn call(&self, call: &Call) -> Result<Column> {
        let args = call
            .args
            .iter()
            .map(|arg| self.column(arg))
            .collect::<Result<Vec<_>>>()?;
        if let Some(column) = kernels::call(call.function.name, &args.iter().collect::<Vec<_>>(), self.rows)? {
            return Ok(column);
        }
        let values: Vec<Values<'_>> = args.iter().map(Values::of).collect();
        let types = CallTypes {
            args: &call.types,
            result: call.result,
        };
        let mut context = CallContext {
            types,
            session: self.context.session,
        };
        let mut row_args: Vec<Datum> = Vec::with_capacity(values.len());
        let (mut results, mut room) = (Vec::with_capacity(self.rows), ColumnRoom::new());
        for row in 0..self.rows {
            row_args.clear();
            row_args.extend(values.iter().map(|value| value.get(row)));
            if call.strict && row_args.iter().any(Datum::is_null) {
                results.push(Datum::Null);
            } else {
                results.push(room.take((call.body)(&mut context, &row_args).map_err(outward)?)?);
            }
        }
        Ok(Column::Datums(results))
    }
}

pub(crate) fn kernel(
    comparison: Comparison,
    left: &dyn arrow::array::Datum,
    right: &dyn arrow::array::Datum,
) -> Result<BooleanArray> {
    Ok(match comparison {
        Comparison::Equal => cmp::eq(left, right)?,
        Comparison::NotEqual => cmp::neq(left, right)?,
        Comparison::Less => cmp::lt(left, right)?,
        Comparison::LessOrEqual => cmp::lt_eq(left, right)?,
        Comparison::Greater => cmp::gt(left, right)?,
        Comparison::GreaterOrEqual => cmp::gt_eq(left, right)?,
    })
}

fn bools(array: BooleanArray) -> Result<Column> {
    Ok(Column::Array(Arc::new(array), Form::Bool))
}

/// Whether evaluating a node for a row that would not have needed it is harmless.
pub(crate) fn cannot_raise(node: &Node) -> bool {
    match node {
        Node::Literal(_) | Node::Parameter(_) | Node::Slot(_) | Node::Outer(_) => true,
        Node::Compare { left, right, .. } => cannot_raise(left) && cannot_raise(right),
        Node::And(operands) | Node::Or(operands) => operands.iter().all(cannot_raise),
        Node::Not(operand) | Node::IsNull { operand, .. } | Node::IsTruth { operand, .. } => cannot_raise(operand),
        Node::Call(call) => kernels::is_comparison(call.function.name) && call.args.iter().all(cannot_raise),
        _ => false,
    }
}

/// Whether a node has one value for all rows of a batch.
fn is_constant(node: &Node) -> bool {
    match node {
        Node::Literal(_) | Node::Parameter(_) | Node::Outer(_) => true,
        Node::Slot(_) | Node::Inner(_) | Node::Placeholder | Node::Subquery(_) => false,
        Node::Call(call) if call.memo.is_some() => false,
        _ => {
            let mut is_same = true;
            node.for_each_child(&mut |child| is_same = is_same && is_constant(child));
            is_same
        }
    }
}

/// Values of a column, one by one.
enum Values<'a> {
    Array(Reader<'a>),
    Datums(&'a [Datum]),
    Constant(&'a Datum),
}

impl<'a> Values<'a> {
    fn of(column: &'a Column) -> Self {
        match column {
            Column::Array(array, form) => Values::Array(Reader::new(array, *form)),
            Column::Datums(values) => Values::Datums(values),
            Column::Constant(value) => Values::Constant(value),
        }
    }

    fn get(&self, row: usize) -> Datum {
        match self {
            Values::Array(reader) => reader.get(row),
            Values::Datums(values) => values[row].clone(),
            Values::Constant(value) => (*value).clone(),
        }
    }
}
