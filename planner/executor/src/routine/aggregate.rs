//! The state of an aggregate that a user defined (PostgreSQL manual, CREATE AGGREGATE).

use storage::Datum;

use crate::eval::SessionView;
use crate::functions::{Body, CallContext, CallTypes, Function};
use crate::relational::accumulate::AggregateProgram;
use crate::{SqlError, SqlResult, SqlState, Type, types};

/// One group's state, from its first row on.
#[derive(Default)]
pub struct Fold(Option<Box<Running>>);

struct Running {
    step: &'static Function,
    /// The final function, and the number of its arguments.
    finish: Option<(&'static Function, usize)>,
    /// Of the state and the inputs.
    types: Vec<Type>,
    state: Datum,
    /// Whether the first input becomes the state, if the step is strict.
    is_unset: bool,
}

impl Running {
    fn new(call: &AggregateProgram, session: &dyn SessionView) -> SqlResult<Running> {
        let gone = || {
            SqlError::new(
                SqlState::INTERNAL_ERROR,
                format!("cache lookup failed for aggregate {}", call.function.oid),
            )
        };
        let catalog = session.catalog().ok_or_else(gone)?;
        let routine = catalog.routines.get(&call.function.oid).ok_or_else(gone)?;
        let aggregate = routine.aggregate().ok_or_else(gone)?;
        let state = routine.concrete(aggregate.state, &call.arg_types);
        let types: Vec<Type> = [state].into_iter().chain(call.arg_types.iter().copied()).collect();
        let finish = aggregate
            .finish
            .map(|id| catalog.any_function(id).ok_or_else(gone))
            .transpose()?;
        Ok(Running {
            step: catalog.any_function(aggregate.step).ok_or_else(gone)?,
            finish: finish.map(|function| (function, if aggregate.has_extra { types.len() } else { 1 })),
            state: aggregate
                .initial
                .as_ref()
                .map_or(Ok(Datum::Null), |text| types::input(state, text, session))?,
            is_unset: aggregate.initial.is_none(),
            types,
        })
    }
}

impl Fold {
    fn running(&mut self, call: &AggregateProgram, session: &dyn SessionView) -> SqlResult<&mut Running> {
        let running = self
            .0
            .take()
            .map_or_else(|| Running::new(call, session).map(Box::new), Ok)?;
        Ok(self.0.insert(running))
    }

    /// Adds a row, and returns the bytes that the state has grown by.
    pub(crate) fn add(
        &mut self,
        call: &AggregateProgram,
        args: &[Datum],
        session: &dyn SessionView,
    ) -> SqlResult<usize> {
        let running = self.running(call, session)?;
        let before = running.state.estimated_size();
        if running.step.strict && args.iter().any(Datum::is_null) {
            return Ok(0);
        }
        if running.step.strict && std::mem::take(&mut running.is_unset) {
            running.state = args[0].clone();
        } else {
            let all: Vec<Datum> = [running.state.clone()]
                .into_iter()
                .chain(args.iter().cloned())
                .collect();
            running.state = apply(
                running.step,
                CallTypes {
                    args: &running.types,
                    result: running.types[0],
                },
                &all,
                session,
            )?;
        }
        Ok(running.state.estimated_size().saturating_sub(before))
    }

    pub(crate) fn finish(&mut self, call: &AggregateProgram, session: &dyn SessionView) -> SqlResult<Datum> {
        let running = self.running(call, session)?;
        let Some((finish, count)) = running.finish else {
            return Ok(running.state.clone());
        };
        let mut args = vec![running.state.clone()];
        args.resize(count, Datum::Null);
        apply(
            finish,
            CallTypes {
                args: &running.types[..count],
                result: call.result,
            },
            &args,
            session,
        )
    }
}

fn apply(function: &Function, types: CallTypes<'_>, args: &[Datum], session: &dyn SessionView) -> SqlResult<Datum> {
    match function.body {
        _ if function.strict && args.iter().any(Datum::is_null) => Ok(Datum::Null),
        Body::Scalar(body) => body(&mut CallContext { types, session }, args),
        _ => session.call_routine(function.oid, types, args),
    }
}
