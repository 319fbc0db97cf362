//! Prepared statements: of the protocol and of PREPARE, which share one name space.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use planner::cached::Meaning;
use planner::catalog::Catalog;
use planner::parse::lexer::Fingerprint;
use planner::session::StatementInfo;
use planner::statement::{Parsed, Prepared, ResultColumn};
use planner::types::session::SessionFacts;
use planner::types::{self, oid};
use planner::{SqlError, SqlResult, SqlState, Type};
use sqlparser::ast;
use storage::Datum;

use super::block::Block;
use super::cursor::cursor_query;
use super::rows::{Answer, Complete};
use super::shared::now;
use super::variables::show_columns;
use super::{Body, Session, Statement, no_statement};
use planner::parse;
use planner::parse::command::{Command, Explain};

/// A prepared statement.
pub struct PreparedStatement {
    /// The statement.
    pub statement: Statement,
    /// What its executions are counted under.
    pub fingerprint: Fingerprint,
    /// When it was prepared, microseconds since 2000.
    pub prepared_at: i64,
    /// Whether PREPARE made it rather than the protocol.
    pub is_from_sql: bool,
    /// Types the client gave; 0 leaves one open.
    declared: Vec<u32>,
    /// How it was bound first: what the client was told.
    first: Option<Prepared>,
    /// How it is bound now, and for which settings.
    plan: Mutex<Option<(Prepared, Option<Meaning>)>>,
    execution_count: AtomicU64,
}

impl PreparedStatement {
    /// Types of its parameters.
    pub fn parameters(&self) -> &[Type] {
        self.first.as_ref().map_or(&[], |first| &first.parameters)
    }

    /// Whether it is a query that changes and locks nothing.
    pub fn only_reads(&self) -> bool {
        matches!(self.statement.body, Body::Query(_)) && self.first.as_ref().is_some_and(Prepared::only_reads)
    }

    /// Its row in `pg_prepared_statements`.
    pub(super) fn info(&self, name: &str) -> StatementInfo {
        StatementInfo {
            name: name.to_owned(),
            text: self.statement.query_string(),
            prepared_at: self.prepared_at,
            parameter_types: self.parameters().iter().map(|ty| ty.oid).collect(),
            is_from_sql: self.is_from_sql,
            execution_count: self.execution_count.load(Ordering::Relaxed),
        }
    }

    /// Binds anew at the next use.
    pub fn forget_plan(&self) {
        *self.plan.lock() = None;
    }
}

impl Session {
    /// Makes a prepared statement; the caller stores it.
    ///
    /// # Errors
    /// What binding raises.
    pub async fn prepare(
        &mut self,
        mut statement: Statement,
        declared: Vec<u32>,
        is_from_sql: bool,
    ) -> SqlResult<PreparedStatement> {
        if let Body::Query(parsed) = &statement.body
            && let Cow::Owned(parsed) = self.written_out(parsed)?
        {
            statement.body = Body::Query(parsed);
        }
        let first = match &statement.body {
            Body::Query(parsed) => {
                let bound = self.bind(parsed, statement.offset, &declared).await?;
                if let Some((meaning, _)) = self.plans_apply() {
                    let planner = &self.services.planner;
                    planner.learn_prepared(meaning, &statement.text, &declared, (parsed, &bound));
                }
                Some(bound)
            }
            Body::Planned(_) => None,
            Body::Command(command) => {
                self.check_not_failed(command)?;
                match &**command {
                    // The parameters of DECLARE are those of its query.
                    Command::Declare(declare) => {
                        let query = Statement::new(&declare.query, statement.offset);
                        Some(self.bind(cursor_query(&query)?, query.offset, &declared).await?)
                    }
                    _ => None,
                }
            }
            Body::Empty => None,
        };
        let meaning = self.plans_apply().map(|(meaning, _)| meaning);
        let plan = Mutex::new(first.clone().map(|first| (first, meaning)));
        Ok(PreparedStatement {
            fingerprint: Fingerprint::of(&statement.text),
            statement,
            prepared_at: now(),
            is_from_sql,
            declared,
            first,
            plan,
            execution_count: AtomicU64::new(0),
        })
    }

    /// What this session's statements mean to the plan cache, and the catalog; `None` if it must do without now.
    fn plans_apply(&self) -> Option<(Meaning, Arc<Catalog>)> {
        if self.has_own_catalog() {
            return None;
        }
        let planner = &self.services.planner;
        let catalog = planner.current_catalog()?;
        Some((self.shared.meaning(&planner.plans, &catalog)?, catalog))
    }

    /// A prepared statement of a text that some session prepared before, without parsing and binding it again.
    pub fn prepare_known(&mut self, text: &str, declared: &[u32]) -> Option<PreparedStatement> {
        if self.block == Block::Failed {
            return None;
        }
        let (meaning, catalog) = self.plans_apply()?;
        let known = self.services.planner.find_prepared(&catalog, meaning, text, declared)?;
        Some(PreparedStatement {
            statement: Statement {
                text: known.parsed.text.clone(),
                offset: 0,
                query_string: (*known.parsed.text != *text).then(|| text.into()),
                body: Body::Query(known.parsed.clone()),
            },
            fingerprint: known.fingerprint.clone(),
            prepared_at: now(),
            is_from_sql: false,
            declared: declared.to_vec(),
            first: Some(known.prepared.clone()),
            plan: Mutex::new(Some((known.prepared.clone(), Some(meaning)))),
            execution_count: AtomicU64::new(0),
        })
    }

    /// Stores a statement under a name; the unnamed one is replaced.
    ///
    /// # Errors
    /// 42P05 if the name is taken.
    pub fn store_statement(&mut self, name: &str, statement: PreparedStatement) -> SqlResult<()> {
        if !name.is_empty() && self.shared.statements.get(name).is_some() {
            return Err(taken(name));
        }
        self.shared.statements.insert(name, statement);
        Ok(())
    }

    /// A statement by name.
    ///
    /// # Errors
    /// 26000
    pub fn statement(&self, name: &str) -> SqlResult<Arc<PreparedStatement>> {
        let missing = || match name {
            "" => SqlError::new(
                SqlState::INVALID_SQL_STATEMENT_NAME,
                "unnamed prepared statement does not exist",
            ),
            name => no_statement(name),
        };
        self.shared.statements.get(name).ok_or_else(missing)
    }

    /// Forgets a statement; a missing one is fine.
    pub fn close_statement(&mut self, name: &str) {
        self.shared.statements.remove(name);
    }

    /// The present plan of a statement, bound again if the catalog moved on.
    ///
    /// # Errors
    /// 0A000 if its columns are no longer what the client was told.
    pub(crate) async fn plan(&mut self, prepared: &PreparedStatement) -> SqlResult<Option<Prepared>> {
        let (Body::Query(parsed), Some(first)) = (&prepared.statement.body, &prepared.first) else {
            return Ok(None);
        };
        prepared.execution_count.fetch_add(1, Ordering::Relaxed);
        let known = self.plans_apply();
        if let Some((meaning, catalog)) = &known
            && let Some((plan, bound_for)) = &*prepared.plan.lock()
            && plan.catalog_version == catalog.version
            && *bound_for == Some(*meaning)
        {
            self.see(catalog);
            return Ok(Some(plan.clone()));
        }
        let meaning = known.map(|(meaning, _)| meaning);
        let mut types: Vec<u32> = first.parameters.iter().map(|ty| ty.oid).collect();
        types.extend(prepared.declared.iter().skip(types.len()));
        let plan = self.bind(parsed, prepared.statement.offset, &types).await?;
        if !same_columns(plan.columns.as_deref(), first.columns.as_deref()) {
            return Err(changed_result());
        }
        *prepared.plan.lock() = Some((plan.clone(), meaning));
        Ok(Some(plan))
    }

    /// Columns a statement answers with; `None` if it returns no rows.
    pub fn columns_of(&self, prepared: &PreparedStatement) -> Option<Arc<[ResultColumn]>> {
        match &prepared.statement.body {
            Body::Query(_) => prepared.first.as_ref().and_then(|first| first.columns.clone()),
            Body::Planned(_) => None,
            Body::Command(command) => self.columns_of_command(command),
            Body::Empty => None,
        }
    }

    fn columns_of_command(&self, command: &Command) -> Option<Arc<[ResultColumn]>> {
        match command {
            Command::Show(name) => Some(show_columns(name.as_deref())),
            Command::Execute { name, .. } => {
                // Only queries can be executed by name. Following a command could lead back to this one.
                let target = self.shared.statements.get(name)?;
                let is_query = matches!(target.statement.body, Body::Query(_));
                target.first.as_ref().filter(|_| is_query)?.columns.clone()
            }
            Command::Fetch {
                cursor, is_move: false, ..
            } => self.portals.get(cursor).map_or_else(
                || self.shared.hosted.cursors.columns(cursor),
                super::cursor::Portal::columns,
            ),
            _ => None,
        }
    }

    /// PREPARE
    pub(super) async fn prepare_by_name(
        &mut self,
        name: &str,
        types: &[String],
        inner: Statement,
    ) -> SqlResult<Answer> {
        if let Body::Command(_) | Body::Empty | Body::Planned(_) = inner.body {
            return Err(
                SqlError::new(SqlState::SYNTAX_ERROR, "utility statements cannot be prepared")
                    .at(Some(inner.offset + 1)),
            );
        }
        if self.shared.statements.get(name).is_some() {
            return Err(taken(name));
        }
        let declared = self.type_oids(types).await?;
        let statement = self.prepare(inner, declared, true).await?;
        if let Some(position) = statement.parameters().iter().position(|ty| ty.oid == oid::UNKNOWN) {
            return Err(SqlError::new(
                SqlState::INDETERMINATE_DATATYPE,
                format!("could not determine data type of parameter ${}", position + 1),
            ));
        }
        self.store_statement(name, statement)?;
        Ok(Answer::Done(Complete::Fixed("PREPARE")))
    }

    /// EXECUTE
    pub(super) async fn execute_by_name(
        &mut self,
        name: &str,
        arguments: &[ast::Expr],
        execute: &Statement,
    ) -> SqlResult<Answer> {
        let prepared = self.shared.statements.get(name).ok_or_else(|| no_statement(name))?;
        let Body::Query(parsed) = &prepared.statement.body else {
            return Err(SqlError::unsupported("EXECUTE of a session command"));
        };
        let Some(plan) = self.plan(&prepared).await? else {
            return Err(no_statement(name));
        };
        let parameters = self.arguments(name, &prepared, arguments, execute).await?;
        self.run(parsed, &plan, parameters).await
    }

    /// EXPLAIN EXECUTE as EXPLAIN of what was prepared, its parameters replaced by the arguments; other statements as they are.
    ///
    /// # Errors
    /// 26000, 42601
    pub(crate) fn written_out<'a>(&self, parsed: &'a Parsed) -> SqlResult<Cow<'a, Parsed>> {
        let parse::Statement::Explain(explain) = &*parsed.ast else {
            return Ok(Cow::Borrowed(parsed));
        };
        let parse::Statement::Command(command) = &explain.statement else {
            return Ok(Cow::Borrowed(parsed));
        };
        let Command::Execute { name, arguments } = &**command else {
            return Ok(Cow::Borrowed(parsed));
        };
        let prepared = self.shared.statements.get(name).ok_or_else(|| no_statement(name))?;
        let Body::Query(query) = &prepared.statement.body else {
            return Err(SqlError::unsupported("EXPLAIN of a session command"));
        };
        let arguments = cast_arguments(name, arguments, prepared.parameters(), &*self.shared)?;
        let mut statement = parse::Statement::clone(&query.ast);
        if let parse::Statement::Query(explained) = &mut statement {
            let _ = ast::VisitMut::visit(&mut **explained, &mut Arguing(arguments));
        }
        let options = explain.options.clone();
        Ok(Cow::Owned(Parsed {
            ast: Arc::new(parse::Statement::Explain(Box::new(Explain { options, statement }))),
            text: query.text.clone(),
            offset: query.offset,
        }))
    }

    /// DEALLOCATE
    pub(super) fn deallocate(&mut self, name: Option<&str>) -> SqlResult<Answer> {
        match name {
            Some(name) => {
                self.shared.statements.remove(name).ok_or_else(|| no_statement(name))?;
                Ok(Answer::Done(Complete::Fixed("DEALLOCATE")))
            }
            None => {
                self.shared.statements.clear();
                Ok(Answer::Done(Complete::Fixed("DEALLOCATE ALL")))
            }
        }
    }

    /// Evaluates the arguments of EXECUTE: they are expressions, so a query computes them in the parameters' types.
    async fn arguments(
        &mut self,
        name: &str,
        prepared: &PreparedStatement,
        arguments: &[ast::Expr],
        execute: &Statement,
    ) -> SqlResult<Arc<[Datum]>> {
        let values = cast_arguments(name, arguments, prepared.parameters(), &*self.shared)?;
        if values.is_empty() {
            return Ok([].into());
        }
        // The arguments' spans count in the text of EXECUTE, so errors point at what the client wrote.
        let query = Parsed {
            ast: Arc::new(parse::select_of(values)),
            text: execute.text.clone(),
            offset: 0,
        };
        let placed = |error: SqlError| error.shift(execute.offset);
        let plan = self.bind(&query, execute.offset, &[]).await?;
        match self.run(&query, &plan, [].into()).await.map_err(placed)? {
            Answer::Rows(mut set) => Ok(set.rows.next().await.map_err(placed)?.unwrap_or_default().into()),
            Answer::Done(_) => Ok([].into()),
        }
    }

    /// Resolves type names as casts do, so that the catalog's types are found too.
    async fn type_oids(&mut self, names: &[String]) -> SqlResult<Vec<u32>> {
        let mut oids = Vec::new();
        for name in names {
            oids.push(match types::parse_type(name)? {
                Some(ty) => ty.oid,
                None => {
                    let parsed = self.services.planner.parse(&format!("SELECT CAST($1 AS {name})"))?;
                    let bound = self.bind(&parsed[0], 0, &[]).await;
                    bound
                        .map_err(|error| SqlError::new(error.code(), error.fields().message.clone()))?
                        .parameters[0]
                        .oid
                }
            });
        }
        Ok(oids)
    }
}

/// The arguments of EXECUTE, each cast to the type of its parameter.
fn cast_arguments(
    name: &str,
    arguments: &[ast::Expr],
    types: &[Type],
    session: &dyn SessionFacts,
) -> SqlResult<Vec<ast::Expr>> {
    check_count(name, types.len(), arguments.len())?;
    let cast = |(argument, ty): (&ast::Expr, &Type)| {
        let mut type_name = types::format_type(*ty);
        if types::info(types::element_of(ty.oid).unwrap_or(ty.oid)).is_none() {
            // Only the session knows the catalog's types, and whether their names need a schema.
            type_name.clear();
            types::reg::write(oid::REGTYPE, ty.oid, session, &mut type_name);
        }
        parse::cast_of(argument.clone(), &type_name)
    };
    arguments.iter().zip(types).map(cast).collect()
}

fn check_count(name: &str, expected: usize, given: usize) -> SqlResult<()> {
    if given == expected {
        return Ok(());
    }
    Err(SqlError::new(
        SqlState::SYNTAX_ERROR,
        format!("wrong number of parameters for prepared statement \"{name}\""),
    )
    .detail(format!("Expected {expected} parameters but got {given}.")))
}

/// Puts the arguments of EXECUTE in the place of a statement's parameters.
struct Arguing(Vec<ast::Expr>);

impl ast::VisitorMut for Arguing {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<()> {
        if let ast::Expr::Value(value) = expr
            && let ast::Value::Placeholder(name) = &value.value
            && let Some(number) = name.strip_prefix('$').and_then(|digits| digits.parse::<usize>().ok())
            && let Some(argument) = number.checked_sub(1).and_then(|at| self.0.get(at))
        {
            *expr = argument.clone();
        }
        ControlFlow::Continue(())
    }
}

fn taken(name: &str) -> SqlError {
    SqlError::new(
        SqlState::DUPLICATE_PREPARED_STATEMENT,
        format!("prepared statement \"{name}\" already exists"),
    )
}

/// 42P02: a simple query has no parameters.
pub(crate) fn no_parameter(position: usize) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_PARAMETER,
        format!("there is no parameter ${}", position + 1),
    )
}

/// 0A000: the client was told of other columns.
pub(crate) fn changed_result() -> SqlError {
    SqlError::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        "cached plan must not change result type",
    )
}

/// Whether two statements answer with the same columns.
pub(crate) fn same_columns(new: Option<&[ResultColumn]>, old: Option<&[ResultColumn]>) -> bool {
    match (new, old) {
        (None, None) => true,
        (Some(new), Some(old)) => {
            new.len() == old.len()
                && new
                    .iter()
                    .zip(old)
                    .all(|(new, old)| new.ty == old.ty && new.name == old.name)
        }
        (Some(_), None) | (None, Some(_)) => false,
    }
}
