//! Policies and column privileges of the table that a statement changes.

use storage::Datum;

use super::Target;
use super::update::ChangeSource;
use crate::bind::Binder;
use crate::bind::coerce::literal;
use crate::bind::policy::{Clause, RowIds, boolean};
use crate::bound::{ColumnId, Expr, ExprKind, OnConflict, OutputColumn, Rel};
use crate::catalog::acl::{self, Privileges};
use crate::catalog::{IndexSource, PolicyCommand};
use crate::{SqlResult, Type};

impl Binder<'_> {
    /// Notes that a column of the named relation is given a value.
    pub(super) fn note_written(&mut self, target: &Target, name: &str, privilege: Privileges) {
        if let Some((at, _)) = target.named.live_columns().find(|(_, column)| column.name == name) {
            self.note_column(target.named.id, at, privilege);
        }
    }

    /// Whether the statement has referred to the target's row that is in scope.
    pub(super) fn reads_target(&mut self) -> bool {
        self.scope()
            .items
            .first()
            .is_some_and(|item| item.needs_if_read.is_empty())
    }

    /// The role that the target's policies hold for, if they do.
    pub(super) fn target_policy_role(&self, target: &Target) -> SqlResult<Option<u32>> {
        let reader = target
            .layers
            .last()
            .map_or_else(|| self.reader(), |layer| layer.view.reader());
        self.policy_role(&target.table, reader)
    }

    /// Lets an UPDATE or DELETE find only the rows that its policies pass, also when it looks again after a wait.
    pub(super) fn secure_source(&mut self, target: &Target, source: &mut ChangeSource, reads: bool) -> SqlResult<()> {
        let Some(role) = self.target_policy_role(target)? else {
            return Ok(());
        };
        let own = if target.verb == "DELETE" {
            PolicyCommand::Delete
        } else {
            PolicyCommand::Update
        };
        let commands = &[own, PolicyCommand::Select][..1 + usize::from(reads)];
        let mut scan = &mut source.rel;
        while let Rel::Filter { input, .. } | Rel::Join { left: input, .. } = scan {
            scan = input;
        }
        *scan = self.visible_rows(scan.clone(), role, commands)?;
        // Bound again, so that no column id is produced twice.
        let Rel::Filter { input, .. } = scan else {
            unreachable!("a table is scanned")
        };
        let Rel::Filter { predicate, .. } = self.visible_rows((**input).clone(), role, commands)? else {
            unreachable!("as above")
        };
        source.recheck = Some(boolean(ExprKind::And(
            [predicate].into_iter().chain(source.recheck.take()).collect(),
        )));
        Ok(())
    }

    /// What the policies demand of an updated row.
    pub(super) fn secure_updated(&mut self, target: &Target, row: RowIds<'_>, reads: bool) -> SqlResult<Option<Expr>> {
        let role = self.target_policy_role(target)?;
        role.map(|role| self.demand_of_new(target, row, role, (PolicyCommand::Update, reads)))
            .transpose()
    }

    fn demand_of_new(
        &mut self,
        target: &Target,
        row: RowIds<'_>,
        role: u32,
        (command, reads): (PolicyCommand, bool),
    ) -> SqlResult<Expr> {
        let checks = [(command, Clause::Check), (PolicyCommand::Select, Clause::Visible)];
        self.demand_policies((&target.table, row), role, &checks[..1 + usize::from(reads)])
    }

    /// What the policies demand of the row that an INSERT leaves. What they demand for DO UPDATE joins its condition.
    pub(super) fn secure_insert(
        &mut self,
        target: &Target,
        (row, xmax): (RowIds<'_>, ColumnId),
        conflict: Option<&mut OnConflict>,
        reads: bool,
    ) -> SqlResult<Option<Expr>> {
        let arbiters = conflict.as_ref().map_or(&[][..], |conflict| &conflict.arbiters);
        for key in target
            .table
            .indexes
            .iter()
            .filter(|index| arbiters.contains(&index.id))
            .flat_map(|index| &index.keys)
        {
            if let IndexSource::Column(at) = key.source {
                self.note_column(target.table.id, at, acl::SELECT);
            }
        }
        let Some(role) = self.target_policy_role(target)? else {
            return Ok(None);
        };
        let inserted = self.demand_of_new(target, row, role, (PolicyCommand::Insert, reads))?;
        let Some(update) = conflict.and_then(|conflict| conflict.update.as_mut()) else {
            return Ok(Some(inserted));
        };

        let proposed = self.demand_of_new(target, &update.excluded, role, (PolicyCommand::Insert, reads))?;
        let checks = [
            (PolicyCommand::Update, Clause::Using),
            (PolicyCommand::Select, Clause::Using),
        ];
        let existing = self.demand_policies((&target.table, &update.existing), role, &checks)?;
        // The user's condition comes last: it must not see a row that the policies hide (RLS1).
        update.predicate = Some(boolean(ExprKind::And(
            [proposed, existing]
                .into_iter()
                .chain(update.predicate.take())
                .collect(),
        )));

        let updated = self.demand_of_new(target, row, role, (PolicyCommand::Update, reads))?;
        let xmax = Expr {
            kind: ExprKind::Column(xmax),
            ty: Type::OID,
            position: None,
        };
        let is_new = self.call_function("oideq", vec![xmax, literal(Datum::Oid(0), Type::OID)], None)?;
        Ok(Some(boolean(ExprKind::Case {
            branches: vec![(is_new, inserted)],
            otherwise: Some(Box::new(updated)),
        })))
    }

    /// Has a written row checked, as CHECK OPTION does, and before that.
    pub(super) fn add_demand(
        &mut self,
        (checks, returning): (&mut Vec<String>, &mut Vec<(OutputColumn, Expr)>),
        target: &Target,
        demand: Expr,
    ) {
        returning.insert(
            returning.len() - checks.len(),
            (self.new_column("policies", Type::BOOL), demand),
        );
        checks.insert(0, target.table.name.clone());
    }
}
