//! Functions and procedures in LANGUAGE sql: their statements, one after the other.

use std::sync::Arc;

use storage::{Datum, Row};

use super::RoutineCall;
use super::caller::{Action, Caller, Outcome, Plan, Take};
use super::instance::Instance;
use crate::bind::Binder;
use crate::catalog::{Catalog, Routine};
use crate::eval::SessionView;
use crate::statement::Parsed;
use crate::types::{is_row, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Binds the queries of a body; `origin` characters stand before it in the client's text, if it is there.
///
/// # Errors
/// What binding reports; 42P13 if they do not give what the function was declared to return.
pub fn check_statements(
    catalog: &Catalog,
    session: &dyn SessionView,
    routine: &Routine,
    origin: Option<u32>,
) -> SqlResult<()> {
    let statements = routine
        .statements()
        .map_err(|error| error.shifted(origin.unwrap_or(0)))?;
    check_last(routine, &statements)?;
    for (number, statement) in (1..)
        .zip(&statements)
        .filter(|(_, statement)| statement.ast.tree().is_some())
    {
        let result = (number == statements.len()).then(|| routine.result());
        Binder::new(catalog, session, &routine.input_types())
            .inspecting()
            .bind_routine(routine, statement, result, origin)?;
    }
    Ok(())
}

fn check_last(routine: &Routine, statements: &[Parsed]) -> SqlResult<()> {
    if routine.returns.oid == oid::VOID || statements.last().is_some_and(|last| last.ast.tree().is_some()) {
        return Ok(());
    }
    let message = format!(
        "return type mismatch in function declared to return {}",
        crate::types::format_type(routine.returns)
    );
    Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
        .detail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING."))
}

/// A body at work.
struct Body {
    caller: Caller,
    instance: Arc<Instance>,
    parameters: Arc<[Datum]>,
    call: RoutineCall,
}

pub(super) async fn run(
    caller: Caller,
    instance: Arc<Instance>,
    statements: &[Parsed],
    mut call: RoutineCall,
) -> SqlResult<Vec<Row>> {
    let routine = instance.routine.clone();
    let mut body = Body {
        caller,
        instance,
        parameters: std::mem::take(&mut call.args).into(),
        call,
    };
    check_last(&routine, statements).map_err(|error| body.during(error, "during startup"))?;
    let mut rows = Vec::new();
    for (at, statement) in statements.iter().enumerate() {
        rows = body.statement(at, statement, at + 1 == statements.len()).await?.rows;
    }

    let result = body.call.result;
    if !routine.is_set {
        rows.truncate(1);
        let is_whole = |row: &[Datum]| matches!(row, [Datum::Record(_)]);
        rows = vec![match rows.pop().filter(|_| result.oid != oid::VOID) {
            None => vec![Datum::Null],
            Some(row) if is_row(result.oid) && !is_whole(&row) => vec![Datum::Record(row.into())],
            Some(row) => row,
        }];
    }
    if let Some(domain) = routine.traits.result_domain {
        rows.iter()
            .try_for_each(|row| crate::domain::check(&*body.caller.context.session, domain, &row[0]))?;
    }
    Ok(rows)
}

impl Body {
    fn during(&self, error: SqlError, what: &str) -> SqlError {
        error
            .with_position(|_| None)
            .within(format!("SQL function \"{}\" {what}", self.instance.routine.name))
    }

    async fn statement(&mut self, at: usize, statement: &Parsed, is_last: bool) -> SqlResult<Outcome> {
        let take = match self.instance.routine.is_set {
            _ if !is_last || self.call.result.oid == oid::VOID => Take::Count,
            true => Take::All,
            false => Take::First(1),
        };
        loop {
            self.caller.refresh().await?;
            self.instance.renew(&self.caller.context);
            let plan = self
                .plan(at, statement, is_last)
                .map_err(|error| self.during(error, "during startup"))?;
            let outcome = self
                .caller
                .run((statement, &plan), self.parameters.clone(), take, (None, false))
                .await;
            if let Some(outcome) = outcome.map_err(|error| self.during(error, &format!("statement {}", at + 1)))? {
                return Ok(outcome);
            }
        }
    }

    fn plan(&self, at: usize, statement: &Parsed, is_last: bool) -> SqlResult<Arc<Plan>> {
        let (slot, context) = (&self.instance.slots[at].first, &self.caller.context);
        if let Some(plan) = slot.get() {
            return Ok(plan.clone());
        }
        let plan = match statement.ast.tree() {
            None => Plan::new(statement, Action::Utility(self.call.types.clone(), None), Vec::new()),
            Some(_) => {
                let types: Vec<u32> = self.call.types.iter().map(|ty| ty.oid).collect();
                let result: Option<Type> = is_last.then_some(self.call.result);
                let bound = Binder::new(&context.catalog, &*context.session, &types).bind_routine(
                    &self.instance.routine,
                    statement,
                    result,
                    None,
                )?;
                Plan::of_bound(statement, bound, Vec::new())
            }
        };
        Ok(slot.get_or_init(|| Arc::new(plan)).clone())
    }
}
