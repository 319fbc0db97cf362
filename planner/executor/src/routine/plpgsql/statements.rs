//! Embedded SQL: expressions, statements, and EXECUTE.

use std::sync::Arc;

use storage::Datum;

use super::Frame;
use crate::bind::{Binder, BoundStatement, VariableUse, Variables, give};
use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind, Rel};
use crate::eval::{EvalContext, Layout, Program, waits_for_lock};
use crate::parse::ddl::Ddl;
use crate::parse::plpgsql::{Conflict, Into, Names, Source, Sql, SqlId, SqlKind, Target};
use crate::parse::{self, Statement};
use crate::routine::caller::{Action, Outcome, Plan, Take};
use crate::routine::calls::Site;
use crate::routine::instance::text_of;
use crate::statement::{DataPlan, Parsed, Verb};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Adds the statement that an error is in: as its internal query if it has a position there, and else as context.
fn in_sql(error: SqlError, text: &str, kind: &SqlKind, prefix: u32) -> SqlError {
    match kind {
        _ if error.fields().position.is_some() => error.in_internal(text, prefix),
        SqlKind::Statement => error.within(format!("SQL statement \"{text}\"")),
        SqlKind::Expression => error.within(format!("SQL expression \"{text}\"")),
        SqlKind::Assigned(whole) => error.within(format!("PL/pgSQL assignment \"{whole}\"")),
        SqlKind::PartOf(_) => error.within(format!("PL/pgSQL assignment \"{text}\"")),
    }
}

/// The one value of a query that reads nothing.
fn only_value(bound: &BoundStatement) -> Option<&Expr> {
    match &bound.query.rel {
        Rel::Project { input, columns } if matches!(**input, Rel::OneRow) && columns.len() == 1 => {
            Some(&columns[0].1).filter(|value| !value.has_subquery())
        }
        _ => None,
    }
}

impl Frame<'_> {
    /// Whether the variables still have the types that a plan was made for.
    #[inline]
    fn fits(&self, plan: &Plan) -> bool {
        plan.uses.iter().all(|used| self.types[used.variable.0] == used.ty)
    }

    /// The program of an expression, if it is known and needs no statement.
    #[inline]
    fn program_of(&self, id: SqlId) -> Option<&Program> {
        match self.instance.slots[id.0].first.get().map(|plan| (&plan.action, plan)) {
            Some((Action::Evaluate(program), plan)) if self.fits(plan) => Some(program),
            _ => None,
        }
    }

    #[inline]
    fn evaluate(&self, program: &Program) -> SqlResult<(Datum, Type)> {
        let context = EvalContext {
            session: &*self.caller.context.session,
            parameters: &self.values,
            outer: &[],
        };
        Ok((program.eval(&[], &context)?, program.ty()))
    }

    /// The value of an expression, and its type.
    pub(super) async fn value(&mut self, id: SqlId) -> SqlResult<(Datum, Type)> {
        let Some(program) = self.program_of(id) else {
            return Box::pin(self.value_by_plan(id)).await;
        };
        let value = self.evaluate(program);
        // `set_config` may have changed the role or the search path.
        if program.is_volatile() {
            self.instance.renew(&self.caller.context);
        }
        value
    }

    pub(super) async fn value_as(&mut self, id: SqlId, wanted: Type) -> SqlResult<Datum> {
        let (value, ty) = self.value(id).await?;
        self.convert(value, ty, wanted)
    }

    pub(super) async fn is_true(&mut self, id: SqlId) -> SqlResult<bool> {
        Ok(matches!(self.value_as(id, Type::BOOL).await?, Datum::Bool(true)))
    }

    /// The text form of an expression's value; `None` for NULL.
    pub(super) async fn text(&mut self, id: SqlId) -> SqlResult<Option<String>> {
        let (value, ty) = self.value(id).await?;
        (!value.is_null())
            .then(|| text_of(&self.caller.context, &value, ty))
            .transpose()
    }

    /// Whether evaluating an expression has no effect.
    pub(super) async fn is_repeatable(&mut self, id: SqlId) -> SqlResult<bool> {
        if self.instance.slots[id.0].first.get().is_none() {
            Box::pin(self.plan(id)).await?;
        }
        Ok(self.program_of(id).is_some_and(|program| !program.is_volatile()))
    }

    async fn value_by_plan(&mut self, id: SqlId) -> SqlResult<(Datum, Type)> {
        if let Action::Evaluate(program) = &self.plan(id).await?.action {
            let value = self.evaluate(program);
            self.instance.renew(&self.caller.context);
            return value;
        }
        let mut outcome = self.query(id, Take::First(2)).await?;
        let problem = match outcome.types().collect::<Vec<_>>()[..] {
            [ty] if outcome.rows.len() <= 1 => {
                return Ok((
                    outcome.rows.pop().and_then(|mut row| row.pop()).unwrap_or(Datum::Null),
                    ty,
                ));
            }
            [_] => SqlError::new(SqlState::CARDINALITY_VIOLATION, "query returned more than one row"),
            ref types => SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("query returned {} columns", types.len()),
            ),
        };
        Err(problem.within(format!("query: {}", self.program.sql[id.0].text)))
    }

    /// The plan of a statement for the catalog, the settings and the types of this moment.
    async fn plan(&mut self, id: SqlId) -> SqlResult<Arc<Plan>> {
        let sql = &self.program.sql[id.0];
        loop {
            self.renew().await?;
            let slot = &self.instance.slots[id.0];
            let known = slot.first.get().filter(|plan| self.fits(plan)).cloned();
            if let Some(plan) = known.or_else(|| slot.other.lock().clone().filter(|plan| self.fits(plan))) {
                return Ok(plan);
            }
            let error = match sql
                .parsed
                .as_ref()
                .map_err(Clone::clone)
                .and_then(|parsed| self.bind(parsed, Some(sql), &[]))
            {
                Ok(plan) => {
                    let plan = Arc::new(plan);
                    *slot.other.lock() = slot.first.set(plan.clone()).err();
                    return Ok(plan);
                }
                Err(error) => error,
            };
            if !self.caller.finds_newer_catalog().await {
                return Err(in_sql(error, &sql.text, &sql.kind, sql.prefix));
            }
        }
    }

    fn variables(&self, names: Option<Names>, parameter_count: usize) -> Arc<Variables> {
        let set = || Conflict::named(&self.caller.context.session.setting("plpgsql.variable_conflict")?);
        Arc::new(Variables {
            program: self.program.clone(),
            types: self.types.clone(),
            conflict: self.program.conflict.or_else(set).unwrap_or(Conflict::Error),
            tables: self.tables.clone(),
            names,
            parameter_count,
        })
    }

    /// Binds a statement of the body, or one of EXECUTE with parameters of these types.
    fn bind(&self, parsed: &Parsed, sql: Option<&Sql>, given: &[Type]) -> SqlResult<Plan> {
        let (context, oids) = (&self.caller.context, given.iter().map(|ty| ty.oid).collect::<Vec<_>>());
        let variables = self.variables(sql.map(|sql| sql.names), given.len());
        let mut binder =
            Binder::new(&context.catalog, &*context.session, &oids).with_variables(Some(variables.clone()));
        let bound = match (&*parsed.ast, sql.map(|sql| &sql.kind)) {
            (_, Some(SqlKind::PartOf(target))) => binder.bind_part_assignment(parsed, target)?,
            (Statement::Query(_), _) => binder.bind_statement(parsed)?,
            (other, _) => {
                // Its query is bound again when it runs, and names the same variables in the same order.
                if let Statement::Ddl(command) = other
                    && let Ddl::CreateTableAs(create) = &**command
                {
                    binder.bind_query(&create.query, &parsed.text, parsed.offset)?;
                }
                return Ok(Plan::new(
                    parsed,
                    Action::Utility(given.to_vec(), Some(variables)),
                    binder.used_variables().to_vec(),
                ));
            }
        };
        let uses = binder.used_variables().to_vec();
        let value = only_value(&bound).filter(|_| sql.is_some_and(|sql| !matches!(sql.kind, SqlKind::Statement)));
        let is_plain = value.is_some();
        let program = value
            .map(|value| bound.depth.run(|| self.compile(value.clone(), &uses)))
            .transpose()?;
        let mut plan = match program.flatten() {
            Some(program) => Plan::new(parsed, Action::Evaluate(program), uses),
            None => Plan::of_bound(parsed, bound, uses),
        };
        plan.is_plain = is_plain;
        Ok(plan)
    }

    /// Compiles an expression over the variables themselves, unless it calls something that has to be awaited.
    fn compile(&self, mut value: Expr, uses: &[VariableUse]) -> SqlResult<Option<Program>> {
        let session = &*self.caller.context.session;
        crate::routine::inline_expr(&mut value, session)?;
        let mut waits = false;
        for_each_expr(
            &value,
            &mut |part| waits |= matches!(part.kind, ExprKind::Call { function, .. } if function.is_routine() || waits_for_lock(function)),
        );
        if waits {
            return Ok(None);
        }
        crate::optimizer::constants::fold(&mut value, session)?;
        let read = |used: &VariableUse| {
            let whole = Expr {
                kind: ExprKind::Parameter(used.variable.0),
                ty: used.ty,
                position: None,
            };
            match used.field.zip(self.fields(used.ty)) {
                Some((index, fields)) => Expr {
                    kind: ExprKind::Field {
                        base: Box::new(whole),
                        index,
                    },
                    ty: fields[index].1.ty,
                    position: None,
                },
                None => whole,
            }
        };
        let ty = value.ty;
        give(&mut value, &uses.iter().map(read).collect::<Vec<_>>());
        value.ty = ty;
        planner_binder::row_program::compile(&value, &Layout::default()).map(Some)
    }

    fn read(&self, used: &VariableUse) -> Datum {
        match (used.field, &self.values[used.variable.0]) {
            (None, value) => value.clone(),
            (Some(at), Datum::Record(fields)) => fields.get(at).cloned().unwrap_or(Datum::Null),
            (Some(_), _) => Datum::Null,
        }
    }

    /// Runs a plan once; `None` if it has to be planned anew.
    async fn attempt(
        &mut self,
        (parsed, plan): (&Parsed, &Plan),
        given: &[Datum],
        take: Take,
        text: Option<Arc<str>>,
    ) -> SqlResult<Option<Outcome>> {
        let parameters = given
            .iter()
            .cloned()
            .chain(plan.uses.iter().map(|used| self.read(used)))
            .collect();
        let site = Site {
            outer: self.caller.context.calls.site.clone(),
            function: self.instance.name.clone(),
            line: self.at.line,
            statement: self.at.statement,
            sql: text,
        };
        let may_commit = self.caller.may_commit() && !self.is_in_subtransaction() && self.at.statement != "EXECUTE";
        let outcome = self
            .caller
            .run((parsed, plan), parameters, take, (Some(Arc::new(site)), may_commit))
            .await?;
        self.renew().await?;
        Ok(outcome)
    }

    /// Runs a statement of the body.
    pub(super) async fn query(&mut self, id: SqlId, take: Take) -> SqlResult<Outcome> {
        let sql = &self.program.sql[id.0];
        loop {
            let plan = self.plan(id).await?;
            let parsed = sql.parsed.as_ref().expect("it has a plan");
            let outcome = self
                .attempt((parsed, &plan), &[], take, (!plan.is_plain).then(|| sql.text.clone()))
                .await;
            if let Some(outcome) = outcome.map_err(|error| {
                if plan.is_plain {
                    error
                } else {
                    in_sql(error, &sql.text, &sql.kind, sql.prefix)
                }
            })? {
                return Ok(outcome);
            }
        }
    }

    /// Runs a statement that is written out, or those of a computed text. Gives the outcome of the last, and the text.
    pub(super) async fn run_source(&mut self, source: &Source, take: Take) -> SqlResult<(Option<Outcome>, Arc<str>)> {
        match source {
            Source::Static(id) => Ok((Some(self.query(*id, take).await?), self.program.sql[id.0].text.clone())),
            Source::Dynamic(text, arguments) => Box::pin(self.run_computed(*text, arguments, take)).await,
        }
    }

    async fn run_computed(
        &mut self,
        text: SqlId,
        arguments: &[SqlId],
        take: Take,
    ) -> SqlResult<(Option<Outcome>, Arc<str>)> {
        let null = || {
            SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "query string argument of EXECUTE is null",
            )
        };
        let text: Arc<str> = self.text(text).await?.ok_or_else(null)?.into();
        let (mut values, mut types, mut last) = (Vec::new(), Vec::new(), None);
        for argument in arguments {
            let (value, ty) = self.value(*argument).await?;
            values.push(value);
            types.push(ty);
        }
        let placed = |error| in_sql(error, &text, &SqlKind::Statement, 0);
        let statements = parse::parse_input(&text).map_err(placed)?;
        for (number, parsed) in (1..).zip(&statements) {
            last = None;
            while last.is_none() {
                self.renew().await?;
                let take = if number == statements.len() { take } else { Take::Count };
                last = match self.bind(parsed, None, &types) {
                    Ok(plan) => self
                        .attempt((parsed, &plan), &values, take, Some(text.clone()))
                        .await
                        .map_err(placed)?,
                    Err(_) if self.caller.finds_newer_catalog().await => None,
                    Err(error) => return Err(placed(error)),
                };
            }
        }
        Ok((last, text))
    }

    /// As [`Self::run_source`], for a statement that has to return rows.
    pub(super) async fn rows_of(&mut self, source: &Source, take: Take) -> SqlResult<(Outcome, Arc<str>)> {
        match self.run_source(source, take).await? {
            (Some(outcome), text) if outcome.columns.is_some() => Ok((outcome, text)),
            (_, text) => {
                let verb = text.split_whitespace().next().unwrap_or("empty").to_uppercase();
                Err(SqlError::new(
                    SqlState::INVALID_CURSOR_DEFINITION,
                    format!("cannot open {verb} query as cursor"),
                ))
            }
        }
    }

    /// A statement, or EXECUTE.
    pub(super) async fn execute(&mut self, source: &Source, into: Option<&Into>) -> SqlResult<()> {
        let is_static = matches!(source, Source::Static(_));
        let take = match into {
            Some(into) if is_static => Take::First(1 + usize::from(into.is_strict)),
            Some(_) => Take::All,
            None => Take::Count,
        };
        let (Some(mut outcome), _) = self.run_source(source, take).await? else {
            return Ok(());
        };
        if let (Source::Static(call), Some(Verb::Call)) = (source, outcome.verb) {
            return self.assign_outputs(*call, outcome).await;
        }
        let is_query = outcome.verb == Some(Verb::Select);
        self.row_count = if is_static && is_query {
            outcome.count.min(1)
        } else {
            outcome.count
        };
        if is_static && outcome.verb.is_some() {
            self.values[self.found.0] = Datum::Bool(outcome.count > 0);
        }

        let syntax = |message| SqlError::new(SqlState::SYNTAX_ERROR, message);
        let into = match (into, &outcome.columns) {
            (None, Some(_)) if is_static => {
                let error = syntax("query has no destination for result data");
                return Err(if is_query {
                    error.hint("If you want to discard the results of a SELECT, use PERFORM instead.")
                } else {
                    error
                });
            }
            (None, _) => return Ok(()),
            (Some(_), None) => return Err(syntax("INTO used with a command that cannot return data")),
            (Some(into), Some(_)) => into,
        };
        let changes_rows = is_static && !is_query && outcome.verb.is_some();
        let problem = match outcome.rows.len() {
            0 if into.is_strict => SqlError::new(SqlState::NO_DATA_FOUND, "query returned no rows"),
            2.. if into.is_strict || changes_rows => {
                let error = SqlError::new(SqlState::TOO_MANY_ROWS, "query returned more than one row");
                if is_static {
                    error.hint("Make sure the query returns a single row, or use LIMIT 1.")
                } else {
                    error
                }
            }
            _ => return self.assign_row(&into.targets, outcome.rows.drain(..).next(), outcome.row_type),
        };
        Err(self.with_parameters(problem, source).await?)
    }

    /// Adds the values of a statement's variables to an error of STRICT, if `print_strict_params` asks for them.
    async fn with_parameters(&mut self, error: SqlError, source: &Source) -> SqlResult<SqlError> {
        let is_set = || {
            self.caller
                .context
                .session
                .setting("plpgsql.print_strict_params")
                .as_deref()
                == Some("on")
        };
        let (Source::Static(id), true) = (source, self.program.prints_strict_parameters.unwrap_or_else(is_set)) else {
            return Ok(error);
        };
        let mut shown = Vec::new();
        for used in self.plan(*id).await?.uses.iter().filter(|used| used.field.is_none()) {
            let Some(variable) = self.program.variables.get(used.variable.0) else {
                continue;
            };
            shown.push(match self.read(used) {
                Datum::Null => format!("{} = NULL", variable.name),
                value => format!(
                    "{} = '{}'",
                    variable.name,
                    text_of(&self.caller.context, &value, used.ty)?.replace('\'', "''")
                ),
            });
        }
        Ok(if shown.is_empty() {
            error
        } else {
            error.detail(format!("parameters: {}", shown.join(", ")))
        })
    }

    /// Assigns the outputs of a CALL to the variables that stand in their places.
    async fn assign_outputs(&mut self, call: SqlId, mut outcome: Outcome) -> SqlResult<()> {
        let (plan, Some(row)) = (self.plan(call).await?, outcome.rows.pop()) else {
            return Ok(());
        };
        let Action::Data(data) = &plan.action else {
            unreachable!("CALL is bound")
        };
        let DataPlan::ModifyWithin(
            _,
            crate::bound::Query {
                rel: Rel::FunctionScan { calls, .. },
                ..
            },
        ) = &data.plan
        else {
            unreachable!("CALL is bound to a scan")
        };
        let routine = self.caller.context.catalog.routines[&calls[0].0.function.oid].clone();
        let outputs = (1..)
            .zip(&routine.args)
            .zip(&calls[0].0.args)
            .filter(|((_, declared), _)| declared.mode.is_output());
        for (((number, declared), arg), (value, ty)) in outputs.zip(row.into_iter().zip(outcome.types())) {
            let target = parameter_of(arg).and_then(|at| {
                let used = plan.uses[at];
                let field = used
                    .field
                    .zip(self.fields(used.ty))
                    .map(|(at, fields)| fields[at].0.clone());
                (!self.program.variables[used.variable.0].is_constant).then_some(Target {
                    variable: used.variable,
                    field,
                })
            });
            let Some(target) = target else {
                let name = declared
                    .name
                    .as_ref()
                    .map_or(number.to_string(), |name| format!("\"{name}\""));
                let message = format!(
                    "procedure parameter {name} is an output parameter but corresponding argument is not writable"
                );
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
            };
            self.assign(&target, value, ty)?;
        }
        Ok(())
    }
}

/// The parameter that an argument is, behind the cast to the declared type.
fn parameter_of(arg: &Expr) -> Option<usize> {
    match &arg.kind {
        ExprKind::Parameter(at) => Some(*at),
        ExprKind::Call { function, args }
            if crate::functions::cast(args.first()?.ty.oid, arg.ty.oid)?
                .function()?
                .oid
                == function.oid =>
        {
            parameter_of(&args[0])
        }
        _ => None,
    }
}
