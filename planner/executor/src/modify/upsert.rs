//! ON CONFLICT: what an INSERT does with the row that has a new row's key or unique value.

use storage::{Datum, Row};
use txn::{Isolation, Key, Mode, RowPart};

use super::derive::{self, Target};
use super::plan::InsertPlace;
use super::run::Runner;
use super::target::Place;
use super::writer::row_lock;
use crate::catalog::LockGranularity;
use crate::relational::RowEvaluator;
use crate::{SqlError, SqlResult, SqlState};

impl Runner<'_> {
    /// Does what ON CONFLICT says with a row that has the key of a new one; `false` if it is there no longer.
    pub(super) async fn meet(
        &mut self,
        place: &InsertPlace,
        key: &Key,
        excluded: &Row,
        returning: &mut Option<RowEvaluator>,
    ) -> SqlResult<bool> {
        let transaction = self.context.transaction.clone();
        let is_update = place.conflict.is_some();
        if is_update && transaction.isolation() == Isolation::ReadCommitted {
            return self.update_conflicting(place, key, excluded.clone(), returning).await;
        }
        // A row that was deleted meanwhile is in nobody's way, whatever the snapshot shows.
        let (part, mode) = match (is_update, transaction.isolation()) {
            (true, _) => (RowPart::Data, Mode::Exclusive),
            (false, Isolation::ReadCommitted) => (RowPart::Identity, Mode::Shared),
            // An open update decides whether the snapshot still shows the row.
            (false, Isolation::RepeatableRead | Isolation::Serializable) => (RowPart::Row, Mode::Shared),
        };
        let (table, mark) = (self.program.table.id, transaction.savepoint());
        self.writer.lock(vec![row_lock(table, key, part, mode)]).await?;
        let is_there = transaction.exists(table, key).await?;
        let is_updated = is_there && is_update;
        if is_there && !is_update {
            self.check_visible(key).await?;
        }
        if !is_updated {
            transaction.rollback_to(mark).await?;
        }
        transaction.forget(mark);
        if is_updated {
            return self.update_conflicting(place, key, excluded.clone(), returning).await;
        }
        Ok(is_there)
    }

    /// DO NOTHING because of a row that the transaction's snapshot does not show is an anomaly under REPEATABLE READ.
    pub(super) async fn check_visible(&self, key: &Key) -> SqlResult<()> {
        let transaction = &self.context.transaction;
        let table = self.program.table.id;
        if transaction.isolation() == Isolation::ReadCommitted || self.writer.written(table, key).is_some() {
            return Ok(());
        }
        if transaction.isolation() == Isolation::RepeatableRead && self.granularity() != LockGranularity::Column {
            // Refuses a row that was updated since the snapshot.
            transaction.read_locked(table, key, &[]).await?;
        }
        match transaction.get(table, key).await? {
            Some(_) => Ok(()),
            None => Err(SqlError::new(
                SqlState::SERIALIZATION_FAILURE,
                "could not serialize access due to concurrent update",
            )),
        }
    }

    /// DO UPDATE; `false` if the row is not there any longer.
    pub(super) async fn update_conflicting(
        &mut self,
        place: &InsertPlace,
        key: &Key,
        excluded: Row,
        returning: &mut Option<RowEvaluator>,
    ) -> SqlResult<bool> {
        let Some((update, compiled)) = &place.conflict else {
            return Ok(true);
        };
        let mut compiled = compiled.evaluator(self.scope);
        self.row_columns = place.mapping.columns(&self.modify.row_columns).into();
        self.partition_columns = self.writer.partition_columns(&self.program)?;
        if self.writer.written(self.program.table.id, key).is_some() {
            return Err(SqlError::new(
                SqlState::CARDINALITY_VIOLATION,
                "ON CONFLICT DO UPDATE command cannot affect row a second time",
            )
            .hint(
                "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
            ));
        }
        let parameters = self.context.parameters.clone();
        let target = Target {
            columns: &update.existing,
            parameters: &parameters,
        };
        let mut read = Vec::new();
        if let Some(expr) = &update.predicate {
            read.extend(derive::reads_with(expr, target));
        }
        let derived = self.derive(&update.assignments, target, &mut read);
        // Without their amounts, additions are made as plain writes. A row that went on under another key is in nobody's way.
        let found = self.lock_place(key, &derived, &read, false, (&[], None)).await?;
        let Place::Locked { target: locked, .. } = found else {
            return Ok(false);
        };
        let mut both = locked.row.clone();
        both.extend(excluded);
        let count = update.assignments.len();
        if update.predicate.is_some() && !matches!(compiled.eval(count, &both).await?, Datum::Bool(true)) {
            return Ok(true);
        }
        let mut values = Vec::with_capacity(count);
        for i in 0..count {
            values.push(compiled.eval(i, &both).await?);
        }
        let new = self.apply(locked, &derived, &update.assignments, values).await?;
        let Some((_, new)) = new else {
            return Err(
                SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "invalid ON UPDATE specification")
                    .detail("The result tuple would appear in a different partition than the original tuple."),
            );
        };
        let table = self.program.table.id;
        // The low 31 bits of the transaction's id, because clients cast it to integer; 0 would mean that the row is new.
        let xmax = Datum::Oid((self.context.transaction.id() as u32 & (u32::MAX >> 1)).max(1));
        self.finish_row(returning, place.to_named(new), &[xmax], table).await?;
        Ok(true)
    }
}
