//! The entry points of a call: from an expression, from DO, and from a trigger.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use planner_binder::depth::grow_for_call;
use storage::{Datum, Row};

use super::caller::Caller;
use super::calls::instance;
use super::host::host;
use super::instance::{Code, Instance};
use super::plpgsql::Frame;
use crate::Executor;
use crate::catalog::{Language, Relation, Routine, RoutineBody, RoutineTraits};
use crate::statement::StatementContext;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type, parse};

/// Most calls inside of each other.
const DEPTH_MAX: u32 = 1000;

/// A call of a user's function.
pub struct RoutineCall {
    /// OID of the function.
    pub routine: u32,
    /// Types of its arguments.
    pub types: Vec<Type>,
    /// Their values.
    pub args: Vec<Datum>,
    /// Type of the result, or of one row of it.
    pub result: Type,
}

/// A call of a trigger's function.
pub(crate) struct TriggerCall<'a> {
    pub(crate) trigger: u32,
    pub(crate) routine: &'a Arc<Routine>,
    pub(crate) table: &'a Relation,
    /// The values of [`parse::plpgsql::TRIGGER_VARIABLES`].
    pub(crate) variables: Vec<Datum>,
    /// Transition tables: names, and arrays of rows.
    pub(crate) tables: Vec<(String, Datum)>,
}

/// A call that is polled and dropped with enough stack left (F3).
struct Nested<'a, T>(Option<BoxFuture<'a, T>>);

impl<T> Future for Nested<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        grow_for_call(|| self.0.as_mut().expect("taken only by drop").poll_unpin(context))
    }
}

impl<T> Drop for Nested<'_, T> {
    fn drop(&mut self) {
        grow_for_call(|| drop(self.0.take()));
    }
}

/// What the statements of a routine run in, and the role and settings that it has until that is dropped.
fn enter(
    executor: &Arc<Executor>,
    outer: &StatementContext,
    routine: &Routine,
) -> SqlResult<(Caller, Option<Box<dyn Send + Sync>>)> {
    if outer.calls.depth >= DEPTH_MAX {
        return Err(parse::too_deep());
    }
    let traits = &routine.traits;
    let has_scope = traits.is_definer || !traits.settings.is_empty();
    let scope = has_scope
        .then(|| host(outer)?.enter_function(traits.is_definer.then_some(routine.owner), &traits.settings))
        .transpose()?;
    let mut context = outer.clone();
    context.catalog = outer.session.catalog().unwrap_or(context.catalog);
    context.calls.depth += 1;
    context.calls.variables = None;
    context
        .calls
        .ender
        .take_if(|_| has_scope || !traits.is_procedure || traits.language == Language::Sql);
    Ok((Caller::new(executor.clone(), context, routine.volatility == 'v'), scope))
}

/// Runs a call. A set is given as it is, anything else as one row of one value.
///
/// # Errors
/// What the statements raise; 54001 for too many calls inside of each other.
pub fn run<'a>(
    executor: &'a Arc<Executor>,
    context: &'a StatementContext,
    mut call: RoutineCall,
) -> impl Future<Output = SqlResult<Vec<Row>>> + Send + 'a {
    Nested(Some(Box::pin(async move {
        let routine = context.catalog.routines.get(&call.routine);
        let routine = routine.ok_or_else(|| {
            SqlError::new(
                SqlState::INTERNAL_ERROR,
                format!("cache lookup failed for function {}", call.routine),
            )
        })?;
        if routine.returns.oid == oid::TRIGGER {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "trigger functions can only be called as triggers",
            ));
        }
        if routine.traits.is_procedure {
            let given = routine.args.iter().zip(call.types.drain(..).zip(call.args.drain(..)));
            (call.types, call.args) = given
                .filter(|(declared, _)| declared.mode.is_input())
                .map(|(_, given)| given)
                .unzip();
        }
        for (domain, value) in routine
            .inputs()
            .zip(&call.args)
            .filter_map(|(arg, value)| Some((arg.of_domain?, value)))
        {
            crate::domain::check(&*context.session, domain, value)?;
        }

        let (caller, _scope) = enter(executor, context, routine)?;
        let instance = instance(
            &caller.context,
            routine,
            0,
            call.types.iter().copied().chain([call.result]),
        )?;
        match instance.code.clone() {
            Code::Sql(statements) => Box::pin(super::sql::run(caller, instance, &statements, call)).await,
            Code::Plpgsql(program) => Frame::new(caller, instance, &program).call(call).await,
        }
    })))
}

/// Runs the block of a DO.
///
/// # Errors
/// What it raises.
pub fn run_block<'a>(
    executor: &'a Arc<Executor>,
    context: &'a StatementContext,
    body: &'a str,
    language: Option<&'a str>,
) -> impl Future<Output = SqlResult<()>> + Send + 'a {
    Nested(Some(Box::pin(async move {
        match language.unwrap_or("plpgsql") {
            "plpgsql" => {}
            name @ ("sql" | "c" | "internal") => {
                return Err(SqlError::new(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    format!("language \"{name}\" does not support inline code execution"),
                ));
            }
            name => {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("language \"{name}\" does not exist"),
                ));
            }
        }
        let routine = Arc::new(Routine {
            id: 0,
            schema: 0,
            name: "inline_code_block".into(),
            owner: 0,
            args: Vec::new(),
            returns: Type::VOID,
            is_set: false,
            volatility: 'v',
            strict: false,
            parallel: 'u',
            body: RoutineBody::Statements(body.to_owned()),
            acl: None,
            comment: None,
            traits: RoutineTraits {
                language: Language::Plpgsql,
                is_procedure: true,
                ..RoutineTraits::default()
            },
        });
        let program = Arc::new(super::compile(&routine).map_err(|error| error.in_internal(body, 0))?);
        let (caller, _scope) = enter(executor, context, &routine)?;
        let instance = Arc::new(Instance::new(&caller.context, routine, Code::Plpgsql(program.clone())));
        let call = RoutineCall {
            routine: 0,
            types: Vec::new(),
            args: Vec::new(),
            result: Type::VOID,
        };
        Frame::new(caller, instance, &program).call(call).await.map(drop)
    })))
}

/// Runs a trigger's function, and gives the record that it returns.
pub(crate) fn fire<'a>(
    executor: &'a Executor,
    context: &'a StatementContext,
    call: TriggerCall<'a>,
) -> impl Future<Output = SqlResult<Datum>> + Send + 'a {
    Nested(Some(Box::pin(async move {
        let _counted = context.calls.enter_trigger();
        let (caller, _scope) = enter(&executor.shared(), context, call.routine)?;
        let instance = instance(
            &caller.context,
            call.routine,
            call.trigger,
            [Type::new(call.table.id)].into_iter(),
        )?;
        let Code::Plpgsql(program) = instance.code.clone() else {
            unreachable!("no function in SQL returns trigger")
        };
        Frame::new(caller, instance, &program).fire(call).await
    })))
}
