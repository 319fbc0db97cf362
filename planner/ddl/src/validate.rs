//! What DDL does to rows that exist: checking them against new constraints, and rewriting columns.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt;
use storage::{Datum, Row};
use txn::{Key, KeyRange, Mode, RowWrite, Selection};

use super::Ddl;
use super::alter_table::value_at;
use crate::bind::Purpose;
use crate::breath::Breath;
use crate::catalog::{Constraint, ConstraintKind, Relation};
use crate::eval::EvalContext;
use crate::modify::derive;
use crate::modify::program::{TableProgram, row_program};
use crate::modify::violation::name_table;
use crate::{SqlError, SqlResult, SqlState, domain, stored};

impl Ddl<'_> {
    pub(super) fn eval_context(&self) -> EvalContext<'_> {
        EvalContext {
            session: &*self.context.session,
            parameters: &[],
            outer: &[],
        }
    }

    pub(super) fn program_of(&self, table: &Relation) -> SqlResult<TableProgram> {
        TableProgram::new(self.catalog(), &*self.context.session, &Arc::new(table.clone()))
    }

    /// Binds every stored expression of a table, so that a wrong one is refused now.
    pub(super) fn check_expressions(&self, table: &Relation) -> SqlResult<()> {
        let program = self.program_of(table)?;
        for (at, generated) in &program.generated {
            let is_generated = |path: &storage::Path| table.columns[path.column as usize].generated;
            if generated.reads.iter().any(is_generated) {
                let name = &table.columns[*at as usize].name;
                return Err(SqlError::new(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    format!("cannot use generated column \"{name}\" in column generation expression"),
                )
                .detail("A generated column cannot reference another generated column."));
            }
        }
        for (_, column) in table.live_columns().filter(|(_, column)| !column.generated) {
            if let Some(text) = &column.default {
                stored::default(self.catalog(), &*self.context.session, text, column)?;
            }
        }
        Ok(())
    }

    /// Whether an expression stored with a table reads a column of it.
    pub(super) fn expression_uses(&self, table: &Relation, text: &str, column: u16) -> bool {
        self.expression_over(table, text, Purpose::Using).is_ok_and(|bound| {
            derive::reads(&bound.expr, &bound.columns)
                .iter()
                .any(|path| path.column == column)
        })
    }

    /// Runs a check over every row of a table. As in PostgreSQL these are the newest ones, however old the snapshot is: others may
    /// have committed while the table's lock was waited for.
    pub(super) async fn for_each_row(
        &self,
        table: &Relation,
        visit: impl FnMut(&Key, Row) -> SqlResult<()> + Send,
    ) -> SqlResult<()> {
        self.for_each_row_of(table, None, visit).await
    }

    /// As [`Self::for_each_row`]; only the given columns need to be right.
    pub(super) async fn for_each_row_of(
        &self,
        table: &Relation,
        columns: Option<BTreeSet<u16>>,
        mut visit: impl FnMut(&Key, Row) -> SqlResult<()> + Send,
    ) -> SqlResult<()> {
        let selection = Selection {
            columns: columns.map(|columns| columns.into_iter().collect()),
            conditions: None,
        };
        let program = self.program_of(&Relation {
            constraints: Vec::new(),
            indexes: Vec::new(),
            ..table.clone()
        })?;
        let mut rows = self
            .context
            .transaction
            .scan_newest_selected(table.id, selection, KeyRange::default());
        let mut breath = Breath::new(&self.context.cancel);
        while let Some(batch) = rows.next().await {
            for (key, mut row) in batch? {
                program.complete(&mut row);
                visit(&key, row)?;
                breath.after_row().await?;
            }
        }
        Ok(())
    }

    /// Checks the rows that exist against the constraints from position `from` on, and fills their indexes.
    pub(super) async fn validate_added(&self, table: &mut Relation, from: usize) -> SqlResult<()> {
        for at in from..table.constraints.len() {
            self.validate_constraint(table, at).await?;
        }
        Ok(())
    }

    /// VALIDATE CONSTRAINT, of a table and of its children.
    pub(super) async fn prove(&self, table: &mut Relation, at: usize) -> SqlResult<()> {
        self.validate_constraint(table, at).await?;
        table.constraints[at].is_unproven = false;
        let proven = table.constraints[at].clone();
        let is_its = |own: &Constraint| match proven.kind {
            ConstraintKind::Check { .. } => own.name == proven.name && own.origin.inherited > 0,
            ConstraintKind::PrimaryKey { .. }
            | ConstraintKind::Unique { .. }
            | ConstraintKind::Exclusion { .. }
            | ConstraintKind::Foreign { .. } => own.origin.parent == Some(proven.id),
        };
        for child in self.catalog().children_of(table.id).to_vec() {
            let Some(child) = self.so_far(child) else { continue };
            if let Some(at) = child.constraints.iter().position(is_its) {
                let mut child = Relation::clone(&child);
                self.lock_table(&child, Mode::ShareRowExclusive).await?;
                Box::pin(self.prove(&mut child, at)).await?;
                self.put_remark(&child)?;
            }
        }
        Ok(())
    }

    pub(super) async fn validate_constraint(&self, table: &mut Relation, at: usize) -> SqlResult<()> {
        let constraint = table.constraints[at].clone();
        match &constraint.kind {
            ConstraintKind::PrimaryKey { index } => {
                let columns: Vec<u16> = table
                    .live_columns()
                    .filter(|(_, column)| column.not_null)
                    .map(|(at, _)| at)
                    .collect();
                for column in columns {
                    self.validate_not_null(table, column).await?;
                }
                let index = table.indexes.iter().find(|candidate| candidate.id == *index).cloned();
                if let Some(index) = index.filter(|index| index.deferrable) {
                    return self.fill_index(table, &index).await;
                }
                self.rekey_rows(table).await
            }
            ConstraintKind::Unique { index } | ConstraintKind::Exclusion { index } => {
                let index = table.indexes.iter().find(|candidate| candidate.id == *index).cloned();
                match index {
                    Some(index) => self.fill_index(table, &index).await,
                    None => Ok(()),
                }
            }
            ConstraintKind::Check { expression } => {
                let check = row_program(
                    self.catalog(),
                    &*self.context.session,
                    table,
                    expression,
                    Purpose::Check,
                    None,
                )?;
                let context = self.eval_context();
                self.for_each_row(table, |_, row| match check.program.eval(&row, &context)? {
                    Datum::Bool(false) => Err(SqlError::new(
                        SqlState::CHECK_VIOLATION,
                        format!(
                            "check constraint \"{}\" of relation \"{}\" is violated by some row",
                            constraint.name, table.name
                        ),
                    )
                    .object(|object| {
                        name_table(object, table, &*self.context.session);
                        object.constraint = Some(constraint.name.clone());
                    })),
                    _ => Ok(()),
                })
                .await
            }
            ConstraintKind::Foreign { .. } => {
                self.validate_later(table.id, constraint.id);
                Ok(())
            }
        }
    }

    pub(super) async fn validate_not_null(&self, table: &Relation, at: u16) -> SqlResult<()> {
        self.for_each_row_of(table, Some([at].into()), |_, row| {
            if !value_at(&row, at).is_null() {
                return Ok(());
            }
            let column = &table.columns[at as usize].name;
            Err(SqlError::new(
                SqlState::NOT_NULL_VIOLATION,
                format!(
                    "column \"{column}\" of relation \"{}\" contains null values",
                    table.name
                ),
            )
            .object(|object| {
                name_table(object, table, &*self.context.session);
                object.column = Some(column.clone());
            }))
        })
        .await
    }

    /// Sets the value rows written before now have in a new column. `false` if each row needs a value of its own (a
    /// volatile default, a generated column).
    pub(super) fn fill_missing(&self, table: &mut Relation, at: u16) -> SqlResult<bool> {
        let column = &table.columns[at as usize];
        let Some(text) = self.catalog().default_of(column) else {
            return Ok(true);
        };
        let bound = self.expression_over(table, text, Purpose::Generated)?;
        if column.generated || bound.expr.is_volatile() {
            return Ok(false);
        }
        let ty = column.ty;
        let value = self.planner.default_value(self.context, table, at)?;
        if !value.is_null() {
            table.columns[at as usize].missing = Some(stored::value_text(ty, &value, &*self.context.session)?);
        }
        Ok(true)
    }

    /// Computes a column anew for every row: its default or generation expression.
    pub(super) async fn rewrite_column(&self, table: &Relation, at: u16) -> SqlResult<()> {
        let column = &table.columns[at as usize];
        let Some(text) = self.catalog().default_of(column) else {
            return Ok(());
        };
        let program = row_program(
            self.catalog(),
            &*self.context.session,
            table,
            text,
            Purpose::Using,
            Some(column.ty),
        )?;
        let (context, transaction) = (self.eval_context(), &self.context.transaction);
        self.show_new_sequences();
        let rewritten = self.for_each_row(table, |key, mut row| {
            row[at as usize] = program.program.eval(&row, &context)?;
            self.learn_value(table.id, at, &row[at as usize]);
            Ok(transaction.write(table.id, key, RowWrite::Put(row))?)
        });
        let rewritten = rewritten.await;
        context.session.see(&self.context.catalog);
        rewritten?;
        // The steps that follow read the rows with their new values.
        transaction.next_command();
        Ok(())
    }

    /// Checks the values that rows have in a new column against its domain.
    pub(super) async fn validate_domain(&self, table: &Relation, at: u16) -> SqlResult<()> {
        let column = &table.columns[at as usize];
        let ty = column.ty.oid;
        if column.domain.is_none() && !crate::types::is_row(crate::types::element_of(ty).unwrap_or(ty)) {
            return Ok(());
        }
        let session = &*self.context.session;
        self.for_each_row(table, |_, row| {
            let value = value_at(&row, at);
            column.domain.map_or(Ok(()), |id| domain::check(session, id, &value))?;
            domain::check_within(session, ty, &value)
        })
        .await
    }
}
