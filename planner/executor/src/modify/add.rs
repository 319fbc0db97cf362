//! Additions: assignments that only add to a number, which take A instead of X (PROTOCOL.md L5).
//!
//! ```text
//!   n = n + 5                                              adds 5 to n
//!   doc['qty'] = to_jsonb((doc['qty'])::int - x.taken)     adds −taken to doc/qty
//! ```
//! Two transactions that add to one number both proceed: neither knows what it adds to, and the order does not matter. That
//! holds only if nothing else of the statement reads the number (RETURNING, WHERE, CHECK, an index …), which
//! `footprint` sees to, and if adding gives what the expression would have given: exact numbers, within their
//! type, with the digits the sum would have had.
//!
//! Under `lock_granularity = column`, `updated_at = now()` takes A too. It is stored as a plain write, and versions are ordered by
//! their commit timestamps, so the value of the transaction that commits last stays.

use storage::{Datum, Numeric, Path, Step};
use txn::AddIncrement;

use super::derive::{self, Target};
use crate::Type;
use crate::bound::{ColumnId, Expr, ExprKind};
use crate::types::oid;

/// An assignment that adds to the number at a path.
#[derive(Clone, Debug)]
pub struct Addition<'e> {
    /// Where.
    pub path: Path,
    /// What is added or taken away; reads nothing of the target row. `None` for a time stamp.
    pub amount: Option<&'e Expr>,
    /// Whether it is taken away.
    pub is_negative: bool,
    number: Number,
    /// What the operand needs each step of the path to lead out of.
    containers: Vec<Container>,
}

/// The kind of value that an accessor steps into: `-> 'a'` yields NULL on an array, and `-> 7` on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Container {
    Object,
    Array,
    Any,
}

/// What kind of number it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Number {
    /// A column, or a member read as one, of an integer type with these bounds.
    Integer(i64, i64),
    /// A numeric column, with its modifier.
    Numeric(i32),
    /// A jsonb number read as numeric.
    Json,
}

const PLUS: [&str; 10] = [
    "int2pl",
    "int24pl",
    "int28pl",
    "int4pl",
    "int42pl",
    "int48pl",
    "int8pl",
    "int82pl",
    "int84pl",
    "numeric_add",
];
const MINUS: [&str; 10] = [
    "int2mi",
    "int24mi",
    "int28mi",
    "int4mi",
    "int42mi",
    "int48mi",
    "int8mi",
    "int82mi",
    "int84mi",
    "numeric_sub",
];

const CLOCKS: [&str; 6] = [
    "now",
    "current_timestamp",
    "localtimestamp",
    "transaction_timestamp",
    "statement_timestamp",
    "clock_timestamp",
];

/// Greatest precision whose bounds are computed; wider columns are locked by X.
const PRECISION_MAX: u32 = 38;

/// An assignment as an addition, if its shape proves it.
pub fn addition<'e>(column: u16, ty: Type, value: &'e Expr, target: Target<'_>) -> Option<Addition<'e>> {
    let own = |id: ColumnId| target.columns.iter().any(|(at, known)| *at == column && *known == id);
    let found = match ty.oid {
        oid::JSONB => json_addition(column, value, target, &own)?,
        _ => column_addition(column, ty, value, &own)?,
    };
    let amount = found.amount?;
    let reads_target = !derive::reads_with(amount, target).is_empty();
    let is_fixed = !amount.has_subquery() && !amount.is_volatile();
    (is_fixed && !reads_target).then_some(found)
}

/// An assignment of the current time to a timestamp column.
pub fn time_stamp<'e>(column: u16, ty: Type, value: &Expr) -> Option<Addition<'e>> {
    (matches!(ty.oid, oid::TIMESTAMP | oid::TIMESTAMPTZ) && is_current_time(value)).then(|| Addition {
        path: Path::column(column),
        amount: None,
        is_negative: false,
        number: Number::Numeric(-1),
        containers: Vec::new(),
    })
}

fn is_current_time(value: &Expr) -> bool {
    match &value.kind {
        ExprKind::Coerce { base, .. } => is_current_time(base),
        ExprKind::Call { function, args } if !function.is_routine() => match (function.name, args.as_slice()) {
            ("timestamp" | "timestamptz", [time, ..]) => {
                is_current_time(time) && value.columns().is_empty() && !value.has_subquery()
            }
            ("timezone", [_, time]) => is_current_time(time) && value.columns().is_empty() && !value.has_subquery(),
            (name, _) => CLOCKS.contains(&name),
        },
        _ => false,
    }
}

fn column_addition<'e>(column: u16, ty: Type, value: &'e Expr, own: &dyn Fn(ColumnId) -> bool) -> Option<Addition<'e>> {
    let is_operand = |expr: &Expr| matches!(&expr.kind, ExprKind::Column(id) if own(*id));
    let (sum, number) = match ty.oid {
        oid::INT2 | oid::INT4 | oid::INT8 => (without_narrowing(value), Number::integer(ty.oid)?),
        oid::NUMERIC => (without_modifier(value), Number::Numeric(ty.modifier)),
        _ => return None,
    };
    let (amount, is_negative) = sum_of(sum, &is_operand)?;
    // An integer column plus a fraction is rounded.
    let is_exact = number == Number::Numeric(ty.modifier) || is_integer(sum.ty.oid);
    is_exact.then_some(Addition {
        path: Path::column(column),
        amount: Some(amount),
        is_negative,
        number,
        containers: Vec::new(),
    })
}

fn json_addition<'e>(
    column: u16,
    value: &'e Expr,
    target: Target<'_>,
    own: &dyn Fn(ColumnId) -> bool,
) -> Option<Addition<'e>> {
    let ExprKind::Call { function, args } = &value.kind else {
        return None;
    };
    if !matches!(function.name, "jsonb_set" | "jsonb_subscript_set") {
        return None;
    }
    let [document, path, new, flags @ ..] = args.as_slice() else {
        return None;
    };
    let is_given = |flag: &Expr| matches!(&flag.kind, ExprKind::Literal(value) if !value.is_null());
    flags.iter().all(is_given).then_some(())?;
    matches!(&document.kind, ExprKind::Column(id) if own(*id)).then_some(())?;
    let texts = derive::constant_path(path, target.parameters)?;
    let steps: Vec<Step> = texts.iter().map(|text| derive::step(text)).collect::<Option<_>>()?;
    let sum = number_as_jsonb(new).filter(|_| !steps.is_empty())?;
    let is_place = |expr: &Expr| {
        derive::place_of(expr, target.parameters).is_some_and(|(id, at)| own(id) && at == steps)
            // A place ends before a position without a lock name, and the accessors go on.
            && containers_of(expr, target).is_some_and(|containers| containers.len() == steps.len())
    };
    let is_operand = |expr: &Expr| match &without_default(expr).kind {
        // The sum has the operand's type: a wider one would have other bounds.
        ExprKind::Call { function, args } if matches!(function.name, "int2" | "int4" | "int8" | "numeric") => {
            expr.ty.oid == sum.ty.oid && args.len() == 1 && args[0].ty.oid == oid::JSONB && is_place(&args[0])
        }
        ExprKind::ConvertIo(text) => expr.ty.oid == sum.ty.oid && text.ty.oid == oid::TEXT && is_place(text),
        _ => false,
    };
    let (amount, is_negative) = sum_of(sum, &is_operand)?;
    let number = match sum.ty.oid {
        oid::NUMERIC => Number::Json,
        other => Number::integer(other)?,
    };
    let containers = containers_of(accessor_of(sum, amount)?, target)?;
    Some(Addition {
        path: Path::new(column, steps),
        amount: Some(amount),
        is_negative,
        number,
        containers,
    })
}

/// The number in `to_jsonb(number)` or `number::text::jsonb`.
fn number_as_jsonb(value: &Expr) -> Option<&Expr> {
    match &value.kind {
        ExprKind::Call { function, args } if function.name == "to_jsonb" && args.len() == 1 => args.first(),
        ExprKind::ConvertIo(text) if matches!(text.ty.oid, oid::TEXT | oid::VARCHAR) => match &text.kind {
            ExprKind::ConvertIo(number) => Some(number),
            _ => None,
        },
        _ => None,
    }
}

/// The first argument of `coalesce(number, constant)`. Where the number is missing, the assignment is a plain write anyway.
fn without_default(operand: &Expr) -> &Expr {
    let is_constant = |default: &Expr| default.columns().is_empty() && !default.has_subquery();
    match &operand.kind {
        ExprKind::Coalesce(args) if args.len() == 2 && is_constant(&args[1]) && args[0].ty == operand.ty => &args[0],
        _ => operand,
    }
}

/// The accessor under the cast in the operand of a sum that is not its amount.
fn accessor_of<'e>(sum: &'e Expr, amount: &Expr) -> Option<&'e Expr> {
    let ExprKind::Call { args, .. } = &sum.kind else {
        return None;
    };
    match &without_default(args.iter().find(|arg| !std::ptr::eq(*arg, amount))?).kind {
        ExprKind::Call { args, .. } => args.first(),
        ExprKind::ConvertIo(text) => Some(text),
        _ => None,
    }
}

/// What each step of a chain of accessors needs.
fn containers_of(accessor: &Expr, target: Target<'_>) -> Option<Vec<Container>> {
    let (base, container, count) = match &accessor.kind {
        ExprKind::Column(_) => return Some(Vec::new()),
        ExprKind::Subscript { base, subscripts } => (&**base, Container::Any, subscripts.len()),
        ExprKind::Call { function, args } => match (function.name, args.as_slice()) {
            ("jsonb_object_field" | "jsonb_object_field_text", [base, _]) => (base, Container::Object, 1),
            ("jsonb_array_element" | "jsonb_array_element_text", [base, _]) => (base, Container::Array, 1),
            (_, [base, path]) => (
                base,
                Container::Any,
                derive::constant_path(path, target.parameters)?.len(),
            ),
            _ => return None,
        },
        _ => return None,
    };
    let mut containers = containers_of(base, target)?;
    containers.extend(std::iter::repeat_n(container, count));
    Some(containers)
}

/// The other operand of an addition to what `is_operand` knows, and whether it is taken away.
fn sum_of<'e>(sum: &'e Expr, is_operand: &dyn Fn(&Expr) -> bool) -> Option<(&'e Expr, bool)> {
    let ExprKind::Call { function, args } = &sum.kind else {
        return None;
    };
    let [left, right] = args.as_slice() else { return None };
    if PLUS.contains(&function.name) {
        if is_operand(left) {
            return Some((right, false));
        }
        return is_operand(right).then_some((left, false));
    }
    (MINUS.contains(&function.name) && is_operand(left)).then_some((right, true))
}

fn is_integer(ty: u32) -> bool {
    matches!(ty, oid::INT2 | oid::INT4 | oid::INT8)
}

/// An integer without the cast that assignment puts around it: out of range there is out of range here.
fn without_narrowing(value: &Expr) -> &Expr {
    match &value.kind {
        ExprKind::Call { function, args }
            if matches!(function.name, "int2" | "int4" | "int8") && args.len() == 1 && is_integer(args[0].ty.oid) =>
        {
            &args[0]
        }
        _ => value,
    }
}

/// A numeric without the rounding to the column's scale; [`Addition::increment`] sees that there is nothing to round.
fn without_modifier(value: &Expr) -> &Expr {
    match &value.kind {
        ExprKind::Coerce { base, .. } if base.ty.oid == oid::NUMERIC => base,
        _ => value,
    }
}

impl Number {
    fn integer(ty: u32) -> Option<Number> {
        match ty {
            oid::INT2 => Some(Number::Integer(i16::MIN.into(), i16::MAX.into())),
            oid::INT4 => Some(Number::Integer(i32::MIN.into(), i32::MAX.into())),
            oid::INT8 => Some(Number::Integer(i64::MIN, i64::MAX)),
            _ => None,
        }
    }
}

impl Addition<'_> {
    /// What is added to a row, for the amount's value; `None` if that makes it no addition after all.
    pub fn increment(&self, amount: Option<&Datum>) -> Option<AddIncrement> {
        let amount = match self.amount {
            Some(_) => number_of(amount?).filter(Numeric::is_finite)?,
            None => Numeric::from_i64(0),
        };
        let by = if self.is_negative { amount.neg() } else { amount };
        let increment = |min, max| AddIncrement {
            by: by.clone(),
            min,
            max,
        };
        match self.number {
            Number::Integer(min, max) => {
                (by.scale() == 0).then(|| increment(Some(Numeric::from_i64(min)), Some(Numeric::from_i64(max))))
            }
            Number::Numeric(-1) => Some(increment(None, None)),
            Number::Numeric(modifier) => {
                let packed = (modifier - 4) as u32;
                let (precision, scale) = (packed >> 16, packed & 0x7ff);
                if precision > PRECISION_MAX || scale > precision || by.scale() > scale {
                    return None;
                }
                let most = Numeric::from_parts(10i128.pow(precision) - 1, scale)?;
                Some(increment(Some(most.neg()), Some(most)))
            }
            // Who reads the number as an integer must not find a fraction that somebody adds meanwhile.
            Number::Json => (by.scale() == 0).then(|| increment(None, None)),
        }
    }

    /// Whether the row holds a number that may be added to.
    pub fn fits(&self, row: &[Datum]) -> bool {
        self.amount.is_none() || self.operand(row).is_some()
    }

    /// Whether the row holds such a number, and the sum is within the increment's bounds.
    pub fn has_room(&self, row: &[Datum], increment: &AddIncrement) -> bool {
        let sum = self.operand(row).and_then(|number| number.add(&increment.by).ok());
        sum.is_some_and(|sum| {
            increment.min.as_ref().is_none_or(|min| sum >= *min) && increment.max.as_ref().is_none_or(|max| sum <= *max)
        })
    }

    fn operand(&self, row: &[Datum]) -> Option<Numeric> {
        let number = match row.get(self.path.column as usize)? {
            Datum::Jsonb(document) if !self.path.steps.is_empty() => {
                let mut place = document.view();
                for (step, container) in self.path.steps.iter().zip(&self.containers) {
                    let Step::Member(name) = step else { return None };
                    let is_readable = match container {
                        Container::Object => place.is_object(),
                        Container::Array => place.is_array(),
                        Container::Any => true,
                    };
                    place = place.step(name).filter(|_| is_readable)?;
                }
                place.as_number()
            }
            column => number_of(column),
        };
        number.filter(Numeric::is_finite).filter(|number| match self.number {
            Number::Integer(min, max) => {
                number.scale() == 0 && *number >= Numeric::from_i64(min) && *number <= Numeric::from_i64(max)
            }
            Number::Numeric(_) | Number::Json => true,
        })
    }
}

fn number_of(value: &Datum) -> Option<Numeric> {
    match value {
        Datum::Numeric(number) => Some(number.clone()),
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) => value.as_i64().map(Numeric::from_i64),
        _ => None,
    }
}
