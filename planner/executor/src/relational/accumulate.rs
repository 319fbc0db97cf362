//! Aggregate calls: arguments, FILTER, DISTINCT and ORDER BY around a function's accumulator.

use ahash::AHashSet;
use serde::{Deserialize, Serialize};
use storage::Datum;

use crate::eval::order::{KeyValues, compare};
use crate::eval::{EvalContext, Program, SessionView, portable};
use crate::functions::{Accumulator, Body, CallTypes, Function};
use crate::relational::evaluator::Evaluator;
use crate::relational::operators::sort::{KeyProgram, compare_keys};
use crate::routine::Fold;
use crate::{SqlError, SqlResult, Type};

/// A compiled aggregate call. Another node can be sent one without DISTINCT and ORDER BY.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "AggregateWire", try_from = "AggregateWire")]
pub struct AggregateProgram {
    /// The function.
    pub function: &'static Function,
    /// Makes a fresh accumulator.
    pub make: fn(&CallTypes<'_>) -> Box<dyn Accumulator>,
    /// Argument programs.
    pub args: Vec<Program>,
    /// Argument types.
    pub arg_types: Vec<Type>,
    /// Result type.
    pub result: Type,
    /// DISTINCT
    pub distinct: bool,
    /// ORDER BY inside of the call.
    pub order: Vec<KeyProgram>,
    /// FILTER
    pub filter: Option<Program>,
    /// Whether rows are only counted: count(*) and count(x).
    pub counts: bool,
}

/// An [`AggregateProgram`] on its way.
#[derive(Serialize, Deserialize)]
struct AggregateWire {
    function: u32,
    args: Vec<Program>,
    arg_types: Vec<Type>,
    result: Type,
    filter: Option<Program>,
    counts: bool,
}

impl From<AggregateProgram> for AggregateWire {
    fn from(program: AggregateProgram) -> Self {
        AggregateWire {
            function: program.function.oid,
            args: program.args,
            arg_types: program.arg_types,
            result: program.result,
            filter: program.filter,
            counts: program.counts,
        }
    }
}

impl TryFrom<AggregateWire> for AggregateProgram {
    type Error = SqlError;

    fn try_from(wire: AggregateWire) -> SqlResult<Self> {
        let function = portable::function(wire.function)?;
        Ok(AggregateProgram {
            function,
            make: Self::maker(function).ok_or_else(|| portable::unexpected(function))?,
            args: wire.args,
            arg_types: wire.arg_types,
            result: wire.result,
            distinct: false,
            order: Vec::new(),
            filter: wire.filter,
            counts: wire.counts,
        })
    }
}

impl AggregateProgram {
    /// The accumulator maker of an aggregate function.
    pub fn maker(function: &'static Function) -> Option<fn(&CallTypes<'_>) -> Box<dyn Accumulator>> {
        match function.body {
            Body::Aggregate(make) => Some(make),
            Body::Routine => Some(|_| unreachable!("a user's aggregate has a Fold")),
            Body::Scalar(_) | Body::Set(_) | Body::Rows(_) | Body::Window => None,
        }
    }

    /// Arguments of one row, followed by the sort keys; `None` if the row does not count.
    pub async fn arguments(&self, evaluator: &mut Evaluator, row: &[Datum]) -> SqlResult<Option<Vec<Datum>>> {
        if let Some(filter) = &self.filter
            && !evaluator.is_true(filter, row).await?
        {
            return Ok(None);
        }
        let mut values = Vec::with_capacity(self.args.len() + self.order.len());
        evaluator.eval_into(&self.args, row, &mut values).await?;
        if self.function.strict && values.iter().any(Datum::is_null) {
            return Ok(None);
        }
        for key in &self.order {
            values.push(evaluator.eval(&key.value, row).await?);
        }
        Ok(Some(values))
    }

    /// What DISTINCT compares. Trailing blanks of a `character` value do not count.
    pub(crate) fn distinct_key(&self, args: &[Datum]) -> KeyValues {
        let key = |(value, ty): (&Datum, &Type)| planner_binder::key_values::as_key(value, *ty).into_owned();
        args.iter().zip(&self.arg_types).map(key).collect()
    }

    /// Whether its rows are kept until the end, to be sorted or made distinct.
    pub(crate) fn is_buffered(&self) -> bool {
        self.distinct || !self.order.is_empty()
    }

    /// An empty state that takes rows as they come.
    pub(crate) fn direct(&self) -> GroupState {
        if self.function.is_routine() {
            return GroupState::User(Fold::default());
        }
        let mut accumulator = (self.make)(&CallTypes {
            args: &self.arg_types,
            result: self.result,
        });
        let order: Vec<_> = self.order.iter().map(|key| (key.descending, key.nulls_first)).collect();
        accumulator.set_order(&order);
        GroupState::Direct(accumulator)
    }
}

/// State of one aggregate over one group.
pub enum GroupState {
    /// Rows counted.
    Count(i64),
    /// Rows fed as they come.
    Direct(Box<dyn Accumulator>),
    /// The same, of an aggregate that a user defined.
    User(Fold),
    /// Rows kept until the end, because they have to be sorted or made distinct first.
    Buffered {
        /// Arguments and sort keys of each row.
        rows: Vec<Vec<Datum>>,
        /// Rows already seen (DISTINCT).
        seen: AHashSet<KeyValues>,
    },
}

impl GroupState {
    /// An empty state.
    pub fn new(aggregate: &AggregateProgram) -> Self {
        if aggregate.is_buffered() {
            GroupState::Buffered {
                rows: Vec::new(),
                seen: AHashSet::new(),
            }
        } else if aggregate.counts {
            GroupState::Count(0)
        } else {
            aggregate.direct()
        }
    }

    /// Adds a row's arguments; returns the bytes it holds more.
    pub fn add(&mut self, aggregate: &AggregateProgram, args: &[Datum], session: &dyn SessionView) -> SqlResult<usize> {
        match self {
            GroupState::Count(count) => {
                *count += 1;
                Ok(0)
            }
            GroupState::Direct(accumulator) => {
                let before = accumulator.size();
                accumulator.add_with(session, args)?;
                Ok(accumulator.size().saturating_sub(before))
            }
            GroupState::User(fold) => fold.add(aggregate, args, session),
            GroupState::Buffered { rows, seen } => {
                let count = aggregate.args.len();
                if aggregate.distinct && !seen.insert(aggregate.distinct_key(&args[..count])) {
                    return Ok(0);
                }
                rows.push(args.to_vec());
                let key = usize::from(aggregate.distinct) * size_of::<KeyValues>();
                Ok(size_of::<Vec<Datum>>() + key + args.iter().map(Datum::size).sum::<usize>())
            }
        }
    }

    /// As [`Accumulator::remove`].
    pub fn remove(&mut self, args: &[Datum]) -> bool {
        match self {
            GroupState::Count(count) => {
                *count -= 1;
                true
            }
            GroupState::Direct(accumulator) => accumulator.remove(args),
            GroupState::User(_) | GroupState::Buffered { .. } => false,
        }
    }

    /// The result.
    pub fn finish(&mut self, aggregate: &AggregateProgram, context: &EvalContext<'_>) -> SqlResult<Datum> {
        match self {
            GroupState::Count(count) => Ok(Datum::Int8(*count)),
            GroupState::Direct(accumulator) => accumulator.finish(),
            GroupState::User(fold) => fold.finish(aggregate, context.session),
            GroupState::Buffered { rows, .. } => {
                let count = aggregate.args.len();
                if aggregate.distinct {
                    // DISTINCT sorts by the arguments, as PostgreSQL does: array_agg(DISTINCT x) comes out sorted.
                    rows.sort_by(|left, right| {
                        left.iter()
                            .zip(right)
                            .map(|(left, right)| compare(left, right))
                            .find(|ordering| ordering.is_ne())
                            .unwrap_or(std::cmp::Ordering::Equal)
                    });
                }
                if !aggregate.order.is_empty() {
                    rows.sort_by(|left, right| compare_keys(&left[count..], &right[count..], &aggregate.order));
                }
                let mut state = aggregate.direct();
                for row in rows.iter() {
                    state.add(aggregate, &row[..count], context.session)?;
                }
                state.finish(aggregate, context)
            }
        }
    }
}

impl AggregateProgram {
    /// Whether the order in which rows come makes a difference to the result.
    pub fn depends_on_order(&self) -> bool {
        self.keeps_rows() && !self.is_buffered()
    }

    fn keeps_rows(&self) -> bool {
        self.function.name.ends_with("agg") || self.function.is_routine()
    }
}
