//! Row-level security: the policies of a table become a filter on its scan, and checks of the rows that are written.
//!
//! Invariants
//!  RLS1  No condition of the user's that may raise an error, or has an effect, sees a row before the policies have passed it.
//!        They are wrapped in a call that the optimizer cannot look into and puts first among such conditions.
//!  RLS2  A plan is bound for one role and one version of the catalog, so its policies are those in force whenever it runs.

use std::sync::Arc;

use sqlparser::ast as sql;
use storage::Datum;

use super::Binder;
use super::coerce::literal;
use super::context::Context;
use super::position::Source;
use super::scope::{Item, ItemColumn};
use crate::bound::{ColumnId, Expr, ExprKind, Rel};
use crate::catalog::acl::PUBLIC_ROLE;
use crate::catalog::{PolicyCommand, Relation};
use crate::functions::{Function, internal};
use crate::{SqlError, SqlResult, SqlState, Type, parse};

/// Its argument.
static FILTER: Function = internal(1, "row_security", |_, args| Ok(args[0].clone()));

/// True, or 42501 with the second argument as its message.
static DEMAND: Function = internal(2, "row_security_check", |_, args| match args {
    [Datum::Bool(true), _] => Ok(Datum::Bool(true)),
    _ => Err(SqlError::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        crate::types::as_str(&args[1])?,
    )),
});

/// A row of a table: the positions and ids of its columns.
pub(super) type RowIds<'a> = &'a [(u16, ColumnId)];

/// What a row is checked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Clause {
    /// USING, of a row that exists.
    Using,
    /// WITH CHECK, or USING without that.
    Check,
    /// USING, of a new row that the statement also reads.
    Visible,
}

/// Whether a condition has to be tested before others that may raise (RLS1).
pub fn is_policy_filter(condition: &Expr) -> bool {
    matches!(condition.kind, ExprKind::Call { function, .. } if std::ptr::eq(function, &FILTER))
}

/// The condition in the stored query of a policy, and the name that it calls the table by.
///
/// # Errors
/// XX001 if it is no such query.
pub fn policy_condition(query: &str) -> SqlResult<(sql::Expr, String)> {
    let parts = |statement: &parse::Parsed| {
        let sql::Statement::Query(query) = statement.ast.tree()? else {
            return None;
        };
        let select = query.body.as_select()?;
        let sql::TableFactor::Table { name, alias, .. } = &select.from.first()?.relation else {
            return None;
        };
        let name = alias.as_ref().map(|alias| &alias.name).or(name.0.last()?.as_ident())?;
        Some((select.selection.clone()?, name.value.clone()))
    };
    let found = parse::parse(query)?.first().and_then(parts);
    found.ok_or_else(|| SqlError::new(SqlState::DATA_CORRUPTED, "a stored policy has no condition"))
}

pub(super) fn boolean(kind: ExprKind) -> Expr {
    Expr {
        kind,
        ty: Type::BOOL,
        position: None,
    }
}

/// A condition that is tested before the user's (RLS1). Its comparisons also stand beside it, where indexes can serve them.
pub(super) fn guarding(condition: Expr) -> Expr {
    if let ExprKind::And(parts) = condition.kind {
        return boolean(ExprKind::And(parts.into_iter().map(guarding).collect()));
    }
    if !condition.may_raise() {
        return condition;
    }
    let is_comparison = match &condition.kind {
        ExprKind::Call { function, args } => !function.is_routine() && args.len() == 2,
        kind => matches!(kind, ExprKind::ArrayCompare { .. }),
    };
    let copy = (is_comparison && !condition.has_subquery() && !condition.is_volatile()).then(|| condition.clone());
    let filter = boolean(ExprKind::Call {
        function: &FILTER,
        args: vec![condition],
    });
    boolean(ExprKind::And([filter].into_iter().chain(copy).collect()))
}

/// The query of a view with `security_barrier`.
pub(super) fn behind_barrier(mut query: Rel) -> Rel {
    if let Rel::Project { input, .. } = &mut query
        && let Rel::Filter { input, predicate } = &mut **input
        && matches!(**input, Rel::Scan(_))
    {
        *predicate = guarding(predicate.clone());
        return query;
    }
    // No condition moves below an OFFSET.
    let offset = Some(literal(Datum::Int8(0), Type::INT8));
    Rel::Limit {
        input: Box::new(query),
        limit: None,
        offset,
        with_ties: false,
    }
}

impl Binder<'_> {
    /// Binds the condition of CREATE POLICY, to find what is wrong with it.
    ///
    /// # Errors
    /// What binding reports.
    pub fn check_policy(
        mut self,
        table: &Arc<Relation>,
        condition: &sql::Expr,
        statement: &parse::Parsed,
    ) -> SqlResult<()> {
        (self.source, self.is_inspected) = (Source::statement(statement.text.clone(), statement.offset), true);
        self.with_scope(|binder| {
            let (_, item) = binder.make_scan(table, &table.name.as_str().into(), false);
            binder.scope().items.push(item);
            binder.bind_condition(Context::Policy, condition, "POLICY").map(drop)
        })
    }

    /// The role that a table's policies hold for, if they hold for the text that is being bound.
    pub(super) fn policy_role(&self, table: &Relation, reader: Option<u32>) -> SqlResult<Option<u32>> {
        if !table.row_security.is_enabled || self.meanings.is_some() || self.is_inspected {
            return Ok(None);
        }
        let role = reader.unwrap_or_else(|| self.session.current_user_oid());
        if !self.catalog.has_row_security(role, table) {
            return Ok(None);
        }
        if self.session.setting("row_security").as_deref() == Some("off") {
            let message = format!(
                "query would be affected by row-level security policy for table \"{}\"",
                table.name
            );
            let error = SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message);
            return Err(match self.catalog.has_role(role, table.owner) {
                true => error
                    .hint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY."),
                false => error,
            });
        }
        Ok(Some(role))
    }

    /// The rows of a scan that pass the policies of all these commands.
    pub(super) fn visible_rows(&mut self, rel: Rel, role: u32, commands: &[PolicyCommand]) -> SqlResult<Rel> {
        let Rel::Scan(scan) = &rel else { return Ok(rel) };
        let ids: Vec<_> = scan.columns.iter().map(|(column, at)| (*at, column.id)).collect();
        let mut all = Vec::new();
        for command in commands {
            let conditions = self.policy_conditions((&scan.table, &ids), role, *command, Clause::Using)?;
            all.extend(conditions.into_iter().map(|(_, condition)| guarding(condition)));
        }
        Ok(Rel::Filter {
            input: Box::new(rel),
            predicate: boolean(ExprKind::And(all)),
        })
    }

    /// True for a row that passes the policies of all these commands, and 42501 for any other.
    pub(super) fn demand_policies(
        &mut self,
        row: (&Arc<Relation>, RowIds<'_>),
        role: u32,
        checks: &[(PolicyCommand, Clause)],
    ) -> SqlResult<Expr> {
        let mut all = Vec::new();
        for (command, clause) in checks {
            for (name, condition) in self.policy_conditions(row, role, *command, *clause)? {
                let name = name.map(|name| format!(" \"{name}\"")).unwrap_or_default();
                let part = if *clause == Clause::Using {
                    " (USING expression)"
                } else {
                    ""
                };
                let message = format!(
                    "new row violates row-level security policy{name}{part} for table \"{}\"",
                    row.0.name
                );
                all.push(boolean(ExprKind::Call {
                    function: &DEMAND,
                    args: vec![condition, literal(Datum::text(message), Type::TEXT)],
                }));
            }
        }
        Ok(boolean(ExprKind::And(all)))
    }

    /// That a permissive policy passes a row; then each restrictive one, with its name.
    fn policy_conditions(
        &mut self,
        row: (&Arc<Relation>, RowIds<'_>),
        role: u32,
        command: PolicyCommand,
        clause: Clause,
    ) -> SqlResult<Vec<(Option<String>, Expr)>> {
        let roles = self.catalog.roles_of(role);
        let (mut permissive, mut conditions) = (Vec::new(), Vec::new());
        for policy in &row.0.row_security.policies {
            let is_for_role = policy
                .roles
                .iter()
                .any(|role| *role == PUBLIC_ROLE || roles.contains(role));
            let text = policy
                .check
                .as_ref()
                .filter(|_| clause == Clause::Check)
                .or(policy.using.as_ref());
            if let Some(text) = text.filter(|_| is_for_role && [PolicyCommand::All, command].contains(&policy.command))
            {
                let condition = self.bind_policy(row, text)?;
                match policy.is_restrictive {
                    true => conditions.push((Some(policy.name.clone()), condition)),
                    false => permissive.push(condition),
                }
            }
        }
        let any = match permissive.len() {
            0 => literal(Datum::Bool(false), Type::BOOL),
            1 => permissive.remove(0),
            _ => boolean(ExprKind::Or(permissive)),
        };
        conditions.insert(0, (None, any));
        Ok(conditions)
    }

    /// Binds a stored condition over a row, which is all that it sees.
    fn bind_policy(&mut self, (table, ids): (&Arc<Relation>, RowIds<'_>), text: &str) -> SqlResult<Expr> {
        if self.securing.contains(&table.id) {
            let message = format!("infinite recursion detected in policy for relation \"{}\"", table.name);
            return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
        let (condition, name) = policy_condition(text)?;
        let columns = ids.iter().map(|(at, id)| {
            let column = &table.columns[usize::from(*at)];
            ItemColumn {
                name: column.name.as_str().into(),
                expr: Expr {
                    kind: ExprKind::Column(*id),
                    ty: column.ty,
                    position: None,
                },
            }
        });
        // Without a relation, so that reading its columns needs no privilege.
        let mut item = Item::new(Some(&name), columns.collect());
        item.row_type = Type::new(table.id);

        let items = std::mem::replace(&mut self.scope().items, vec![item]);
        let source = std::mem::replace(&mut self.source, Source::stored(text));
        let floor = std::mem::replace(&mut self.scope_floor, self.scopes.len() - 1);
        let (ctes, arguments) = (std::mem::take(&mut self.ctes), self.arguments.take());
        self.securing.push(table.id);
        let bound =
            crate::depth::Depth::of_text(text).run(|| self.bind_condition(Context::Policy, &condition, "POLICY"));
        self.securing.pop();
        (self.ctes, self.arguments, self.scope_floor, self.source) = (ctes, arguments, floor, source);
        self.scope().items = items;
        bound
    }
}
