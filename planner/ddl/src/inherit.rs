//! What a new table has of its parents: columns and checks. The keys of a partition are in `partition_keys`.

use std::sync::Arc;

use sqlparser::ast::{DataType, ObjectName};
use txn::Mode;

use super::Ddl;
use super::inherit_rules::{check_merged_generation, check_partition_column};
use super::names::fold;
use crate::bind::Purpose;
use crate::catalog::{Column, Constraint, ConstraintKind, Origin, Relation};
use crate::eval::SessionView;
use crate::parse::ddl::{ColumnDef, CreateTable, TableConstraint};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, types};
use planner_binder::deparse::expression;

impl Ddl<'_> {
    /// The tables that a new one inherits from, locked.
    pub(super) async fn parents_of(&self, create: &CreateTable) -> SqlResult<Vec<Arc<Relation>>> {
        if let Some(partition) = &create.partition_of {
            let parent = self.find_partitioned(&partition.parent)?;
            self.lock_table(&parent, Mode::AccessExclusive).await?;
            return Ok(vec![parent]);
        }
        let mut parents: Vec<Arc<Relation>> = Vec::new();
        for name in &create.inherits {
            let parent = self.inheritable(name)?;
            if parents.iter().any(|known| known.id == parent.id) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_TABLE,
                    format!("relation \"{}\" would be inherited from more than once", parent.name),
                ));
            }
            self.lock_table(&parent, Mode::AccessExclusive).await?;
            parents.push(parent);
        }
        Ok(parents)
    }

    /// A table that others may inherit from, which only its owner has them do: who reads it reads them.
    pub(super) fn inheritable(&self, name: &ObjectName) -> SqlResult<Arc<Relation>> {
        let parent = self.find(name)?.clone();
        if parent.kind != crate::catalog::RelationKind::Table || parent.is_materialized() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("inherited relation \"{}\" is not a table or foreign table", parent.name),
            ));
        }
        self.check_owner(&parent)?;
        let refuse = |what: &str| {
            let message = format!("cannot inherit from {what} \"{}\"", parent.name);
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message))
        };
        match (parent.is_partitioned(), parent.is_partition()) {
            (true, _) => refuse("partitioned table"),
            (_, true) => refuse("partition"),
            _ => Ok(parent),
        }
    }

    /// Adds the parents' columns; those of one name become one.
    pub(super) fn inherit_columns(
        &self,
        table: &mut Relation,
        parents: &[Arc<Relation>],
        is_partition: bool,
    ) -> SqlResult<()> {
        for parent in parents {
            table.family.parents.push(parent.id);
            for (_, column) in parent.live_columns() {
                match table.columns.iter_mut().find(|known| known.name == column.name) {
                    Some(known) => {
                        self.notice(
                            SqlState::SUCCESSFUL_COMPLETION,
                            format!("merging multiple inherited definitions of column \"{}\"", column.name),
                        );
                        merge_types(known, column, "inherited column", &*self.context.session)?;
                        if known.generated != column.generated {
                            let message = format!("inherited column \"{}\" has a generation conflict", known.name);
                            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
                        }
                        if known.default.is_none() {
                            known.default = inherited(column, is_partition).default;
                        }
                        known.not_null |= column.not_null;
                        known.origin.inherited += 1;
                    }
                    None => table.columns.push(inherited(column, is_partition)),
                }
            }
        }
        Ok(())
    }

    /// Adds a column of the table's own, or what it says of one that it inherits.
    pub(super) async fn add_own_column(
        &self,
        table: &mut Relation,
        definition: &ColumnDef,
        parents: &[Arc<Relation>],
        pending: &mut Vec<TableConstraint>,
    ) -> SqlResult<()> {
        let name = fold(&definition.name);
        let known = table
            .columns
            .iter()
            .position(|column| column.name == name && column.origin.is_only_inherited);
        let is_untyped = definition.data_type.is_none();
        let Some(at) = known.filter(|_| !parents.is_empty()) else {
            return self.add_column(table, definition, pending).await;
        };
        let mut definition = definition.clone();
        if is_untyped {
            check_partition_column(&definition)?;
            definition.data_type = Some(DataType::Int(None));
        } else {
            self.notice(
                SqlState::SUCCESSFUL_COMPLETION,
                format!("merging column \"{name}\" with inherited definition"),
            );
        }
        // What it says is read as of a column by itself.
        let mut scratch = Relation {
            columns: table.columns[..at].to_vec(),
            ..table.clone()
        };
        let first = pending.len();
        self.add_column(&mut scratch, &definition, pending).await?;
        let Some(own) = scratch.columns.pop() else {
            return Ok(());
        };
        let column = &mut table.columns[at];
        if !is_untyped {
            merge_types(column, &own, "column", &*self.context.session)?;
        }
        check_merged_generation(column, &own)?;
        column.not_null |= own.not_null;
        if own.default.is_some() {
            column.default = own.default;
            column.generated = own.generated;
            column.identity = own.identity;
        }
        column.origin.is_only_inherited = is_untyped;
        debug_assert!(first <= pending.len(), "constraints are only added");
        Ok(())
    }

    /// Adds the parents' CHECK constraints; own ones of the same name and text become one with them.
    pub(super) async fn inherit_checks(
        &self,
        table: &mut Relation,
        parents: &[Arc<Relation>],
        pending: &mut Vec<TableConstraint>,
    ) -> SqlResult<()> {
        for parent in parents {
            for constraint in &parent.constraints {
                let ConstraintKind::Check { expression } = &constraint.kind else {
                    continue;
                };
                if constraint.origin.no_inherit {
                    continue;
                }
                let known = table.constraints.iter().position(|known| known.name == constraint.name);
                if let Some(at) = known {
                    if !self.is_same_check(table, at, (parent, expression)) {
                        return Err(SqlError::new(
                            SqlState::DUPLICATE_OBJECT,
                            format!(
                                "check constraint name \"{}\" appears multiple times but with different expressions",
                                constraint.name
                            ),
                        ));
                    }
                    table.constraints[at].origin.inherited += 1;
                    continue;
                }
                table.constraints.push(Constraint {
                    // The new table has no rows.
                    is_unproven: false,
                    ..constraint.inherited(self.allocate_oid().await?)
                });
            }
        }
        let mut merged = Vec::new();
        for (at, own) in pending.iter().enumerate() {
            let TableConstraint::Check(check) = own else { continue };
            let Some(name) = check.name.as_ref().map(fold) else {
                continue;
            };
            let text = self.text_over(table, &check.expr);
            let Some(known) = table.constraints.iter().position(|known| known.name == name) else {
                continue;
            };
            if self.is_same_check(table, known, (table, &text)) {
                self.notice(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("merging constraint \"{name}\" with inherited definition"),
                );
                table.constraints[known].origin.is_only_inherited =
                    parents.iter().any(|parent| parent.is_partitioned());
                merged.push(at);
            }
        }
        for at in merged.into_iter().rev() {
            pending.remove(at);
        }
        Ok(())
    }

    /// Whether a constraint of a table is a check that demands what another one does, of a table with the same columns.
    pub(super) fn is_same_check(&self, table: &Relation, at: usize, (other, text): (&Relation, &str)) -> bool {
        let ConstraintKind::Check { expression: own } = &table.constraints[at].kind else {
            return false;
        };
        self.is_same_expression((table, own), (other, text))
    }

    /// Whether two stored expressions mean the same, over tables with the same columns.
    pub(super) fn is_same_expression(&self, (table, own): (&Relation, &str), (other, text): (&Relation, &str)) -> bool {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let shown =
            |table: &Relation, text: &str| expression::over(catalog, session, table, text, Purpose::Using, false);
        // Older versions did not say which schemas functions and types are in.
        own == text || shown(table, own) == shown(other, text)
    }
}

/// A parent's column as a child has it.
pub(super) fn inherited(column: &Column, is_partition: bool) -> Column {
    Column {
        not_null: column.not_null,
        domain: column.domain,
        // A row that is written to a partition directly gets no number: identity is the partitioned table's.
        default: column
            .default
            .clone()
            .filter(|_| column.identity.is_none() || !is_partition && column.generated),
        generated: column.generated,
        closed: column.closed,
        origin: Origin {
            inherited: 1,
            is_only_inherited: true,
            ..Origin::default()
        },
        ..Column::new(column.name.clone(), column.ty)
    }
}

pub(super) fn merge_types(known: &Column, other: &Column, what: &str, session: &dyn SessionView) -> SqlResult<()> {
    if is_same_type(known, other) {
        return Ok(());
    }
    let name = |column: &Column| {
        let domain = column
            .domain
            .and_then(|domain| session.object_name(oid::REGTYPE, domain));
        domain.unwrap_or_else(|| types::format_type(column.ty))
    };
    Err(SqlError::new(
        SqlState::DATATYPE_MISMATCH,
        format!("{what} \"{}\" has a type conflict", known.name),
    )
    .detail(format!("{} versus {}", name(known), name(other))))
}

/// Whether two columns have one type, modifier and domain.
pub(super) fn is_same_type(one: &Column, other: &Column) -> bool {
    (one.ty, one.domain) == (other.ty, other.domain)
}
