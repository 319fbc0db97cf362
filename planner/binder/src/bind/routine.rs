//! Functions that users defined: what they are called with, and their bodies bound over that.
//!
//! A body sees its arguments as parameters: by number, and by name where no column has it. A function in FROM whose body is
//! one query becomes part of the query around it, where PostgreSQL does that too; the rest are run (see [`crate::routine`]).

use std::sync::Arc;

use sqlparser::ast as sql;

use crate::bound::visit::{for_each_child_mut, for_each_input_mut, for_each_own_expr_mut};
use crate::bound::{Expr, ExprKind, FunctionCall, OutputColumn, Query, Rel};
use crate::catalog::Routine;
use crate::functions::{CastContext, Function, Volatility};
use crate::parse::Parsed;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

use super::Binder;
use super::coerce::is_row;
use super::context::Context;
use super::expr_column;
use super::position::Source;
use super::statement::BoundStatement;
use crate::depth::Depth;

/// Names by which a body may call its arguments.
#[derive(Clone, Debug)]
pub(super) struct Arguments {
    function: String,
    names: Vec<String>,
}

impl Arguments {
    fn of(routine: &Routine) -> Self {
        Self {
            function: routine.name.clone(),
            names: routine
                .inputs()
                .map(|arg| arg.name.clone().unwrap_or_default())
                .collect(),
        }
    }
}

impl Binder<'_> {
    /// The argument of a name, if a function's body is bound; `function` is what stands before the dot.
    pub(super) fn argument(&mut self, function: Option<&str>, name: &str, position: Option<u32>) -> Option<Expr> {
        let arguments = self.arguments.as_ref()?;
        if function.is_some_and(|function| function != arguments.function) {
            return None;
        }
        let at = arguments.names.iter().position(|known| known == name)?;
        Some(Expr {
            ty: self.parameter(at)?,
            kind: ExprKind::Parameter(at),
            position,
        })
    }

    /// The default of an argument that a call leaves out.
    pub(in crate::bind) fn routine_default(&mut self, function: &Function, index: usize) -> SqlResult<Expr> {
        let routine = self.catalog.routines.get(&function.oid);
        let argument = routine.and_then(|routine| routine.call_args().nth(index));
        let text = argument
            .and_then(|argument| argument.default.as_deref())
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_FUNCTION,
                    format!("function {} lacks an argument", function.name),
                )
            })?;
        let ast = crate::parse::parse_expression(text)?;
        let source = std::mem::replace(&mut self.source, Source::stored(text));
        let floor = std::mem::replace(&mut self.scope_floor, self.scopes.len());
        let bound = self.with_scope(|binder| binder.bind_in(Context::ColumnDefault, &ast));
        self.scope_floor = floor;
        self.source = source;
        self.coerce_implicit(bound?, Type::new(function.args[index]))
    }

    /// Binds a statement of a function's body. The last one gives the result, of type `result`. If the body is part of the
    /// client's text, `origin` characters stand before it there.
    ///
    /// # Errors
    /// What binding reports, with a position in the client's text only; 42P13 if it does not give the result.
    pub fn bind_routine(
        &mut self,
        routine: &Routine,
        statement: &Parsed,
        result: Option<Type>,
        origin: Option<u32>,
    ) -> SqlResult<BoundStatement> {
        Depth::of_definition(&statement.text).run(|| {
            let known = self.parameter_types()?.len();
            self.arguments = Some(Arguments::of(routine));
            self.source = match origin {
                Some(origin) => Source::statement(statement.text.clone(), origin + statement.offset),
                None => Source::stored(&statement.text),
            };
            let mut bound = self.bind_any(super::statement::tree_of(statement)?)?;
            if bound.parameters.len() > known {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_PARAMETER,
                    format!("there is no parameter ${}", known + 1),
                ));
            }
            if let Some(result) = result.filter(|result| result.oid != oid::VOID) {
                if !bound.returns_rows {
                    return Err(self
                        .mismatch(routine)
                        .detail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING."));
                }
                let query = Query {
                    rel: std::mem::replace(&mut bound.query.rel, Rel::OneRow),
                    columns: std::mem::take(&mut bound.query.columns),
                };
                bound.query = self.convert_result(query, routine, result)?;
            }
            Ok(bound)
        })
    }

    /// The value of a function whose body is one expression.
    pub(crate) fn bind_expression_body(&mut self, routine: &Routine, result: Type) -> SqlResult<Option<Expr>> {
        let statements = routine.statements()?;
        let [statement] = statements.as_slice() else {
            return Ok(None);
        };
        if !matches!(statement.ast.tree(), Some(sql::Statement::Query(_)))
            || is_row(result.oid)
            || result.oid == oid::VOID
        {
            return Ok(None);
        }
        let bound = self.bind_routine(routine, statement, None, None)?;
        let Rel::Project { input, mut columns } = bound.query.rel else {
            return Ok(None);
        };
        match (&*input, columns.pop()) {
            (Rel::OneRow, Some((_, value))) if columns.is_empty() && !value.has_subquery() => {
                let ty = value.ty;
                let value = self.try_coerce(value, result, CastContext::Assignment)?;
                value.map(Some).ok_or_else(|| self.mismatch_of(routine, ty))
            }
            _ => Ok(None),
        }
    }

    fn mismatch(&self, routine: &Routine) -> SqlError {
        let declared = self.type_name(routine.returns);
        SqlError::new(
            SqlState::INVALID_FUNCTION_DEFINITION,
            format!("return type mismatch in function declared to return {declared}"),
        )
    }

    fn mismatch_of(&self, routine: &Routine, actual: Type) -> SqlError {
        self.mismatch(routine)
            .detail(format!("Actual return type is {}.", self.type_name(actual)))
    }

    /// The rows of a body's last statement in the types the function was declared with.
    fn convert_result(&mut self, query: Query, routine: &Routine, result: Type) -> SqlResult<Query> {
        let fields = self.fields_of(result);
        let is_whole = |column: &OutputColumn| is_row(column.ty.oid) && is_row(result.oid);
        if let ([one], Some(fields)) = (query.columns.as_slice(), &fields)
            && is_whole(one)
            && fields.len() != 1
        {
            return Ok(query);
        }
        let targets: Vec<Type> = match fields {
            Some(fields) => fields.iter().map(|(_, ty)| *ty).collect(),
            // A record of which only the caller knows the columns.
            None if is_row(result.oid) => return Ok(query),
            None => vec![result],
        };
        if query.columns.len() != targets.len() {
            let detail = match (query.columns.len() < targets.len(), targets.len()) {
                (_, 1) => "Final statement must return exactly one column.",
                (true, _) => "Final statement returns too few columns.",
                (false, _) => "Final statement returns too many columns.",
            };
            return Err(self.mismatch(routine).detail(detail));
        }
        if query
            .columns
            .iter()
            .zip(&targets)
            .all(|(column, target)| column.ty == *target)
        {
            return Ok(query);
        }
        let mut columns = Vec::with_capacity(targets.len());
        for (at, (column, target)) in query.columns.iter().zip(targets).enumerate() {
            let value = self.try_coerce(expr_column(column), target, CastContext::Assignment)?;
            let value = value.ok_or_else(|| match routine.columns().len() {
                0 | 1 if !is_row(result.oid) => self.mismatch_of(routine, column.ty),
                _ => self.mismatch(routine).detail(format!(
                    "Final statement returns {} instead of {} at column {}.",
                    self.type_name(column.ty),
                    self.type_name(target),
                    at + 1
                )),
            })?;
            columns.push((self.new_column(&column.name, target), value));
        }
        Ok(Query {
            columns: columns.iter().map(|(column, _)| column.clone()).collect(),
            rel: Rel::Project {
                input: Box::new(query.rel),
                columns,
            },
        })
    }

    /// The query of a function in FROM in place of its call, if it is one that PostgreSQL would put there: then conditions
    /// reach what it reads.
    pub(super) fn inline_call(&mut self, call: &FunctionCall, columns: &[OutputColumn]) -> SqlResult<Option<Rel>> {
        let function = call.function;
        let is_settled = |arg: &Expr| !arg.is_volatile() && !arg.has_subquery();
        if !function.is_routine()
            || !function.gives_rows()
            || function.strict
            || function.volatility == Volatility::Volatile
            || self.inlining.contains(&function.oid)
            || !call.args.iter().all(is_settled)
        {
            return Ok(None);
        }
        let Some(routine) = self
            .catalog
            .routines
            .get(&function.oid)
            .filter(|routine| routine.can_be_inlined())
            .map(Arc::clone)
        else {
            return Ok(None);
        };
        let statements = routine.statements()?;
        let query = match statements.as_slice() {
            [statement] => match statement.ast.tree() {
                Some(sql::Statement::Query(query)) if query.with.is_none() && query.locks.is_empty() => {
                    (statement, query)
                }
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let bound = self.bind_in_place(&routine, query.0, query.1, call)?;
        if bound.columns.len() != columns.len() {
            return Ok(None);
        }
        let mut rel = bound.rel;
        give_rel(&mut rel, &call.args);
        let values = bound.columns.iter().map(expr_column);
        Ok(Some(Rel::Project {
            input: Box::new(rel),
            columns: columns.iter().cloned().zip(values).collect(),
        }))
    }

    /// Binds a body inside of the statement that calls it. It sees neither the statement's names nor its parameters.
    fn bind_in_place(
        &mut self,
        routine: &Routine,
        statement: &Parsed,
        query: &sql::Query,
        call: &FunctionCall,
    ) -> SqlResult<Query> {
        let mut parameters = call.args.iter().map(|arg| Some(arg.ty)).collect();
        self.swap_parameters(&mut parameters);
        let source = std::mem::replace(&mut self.source, Source::stored(&statement.text));
        let floor = std::mem::replace(&mut self.scope_floor, self.scopes.len());
        let ctes = std::mem::take(&mut self.ctes);
        let schema = self.home_schema.take();
        let arguments = self.arguments.replace(Arguments::of(routine));
        // The body has the caller's privileges, not those of a view around the call.
        let views = std::mem::take(&mut self.views);
        self.inlining.push(routine.id);
        let query = self
            .bind_subquery(query)
            .and_then(|query| self.convert_result(query, routine, call.ty));
        self.inlining.pop();
        self.views = views;
        self.arguments = arguments;
        self.home_schema = schema;
        self.ctes = ctes;
        self.scope_floor = floor;
        self.source = source;
        self.swap_parameters(&mut parameters);
        query
    }
}

/// Puts arguments in the place of a body's parameters.
pub fn give(expr: &mut Expr, args: &[Expr]) {
    // An argument may hold parameters of the statement around: those are not looked at again.
    if let ExprKind::Parameter(index) = expr.kind {
        if let Some(arg) = args.get(index) {
            *expr = arg.clone();
        }
        return;
    }
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        give_rel(&mut subquery.rel, args);
    }
    for_each_child_mut(expr, &mut |child| give(child, args));
}

fn give_rel(rel: &mut Rel, args: &[Expr]) {
    for_each_own_expr_mut(rel, &mut |expr| give(expr, args));
    for_each_input_mut(rel, &mut |input| give_rel(input, args));
}
