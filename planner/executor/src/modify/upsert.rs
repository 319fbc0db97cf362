//! ON CONFLICT: what an INSERT does with the row that has a new row's key or unique value.

use storage::path::Parts;
use storage::{Datum, Row};
use txn::{Isolation, Key, Mode, RowPart};

use super::apply::Applied;
use super::derive::{self, Target};
use super::footprint::awaits_source;
use super::index::{self, Entry};
use super::plan::InsertPlace;
use super::program::{IndexProgram, TableProgram};
use super::run::Runner;
use super::target::Place;
use super::writer::{Arbiters, primary_key, row_lock};
use crate::catalog::{Index, IndexKey, IndexSource, LockGranularity, Relation};
use crate::relational::RowEvaluator;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState};

/// A row that seemed to conflict with a new one before anything was locked.
pub(super) struct Standing<'p> {
    key: Key,
    /// The unique value that it had, unless it was found by its primary key.
    value: Option<(&'p IndexProgram, Entry)>,
}

impl Standing<'_> {
    /// A row that was found under the lock of the conflicting value.
    pub(super) fn locked(key: Key) -> Self {
        Standing { key, value: None }
    }
}

/// Whether only a transaction that locks the whole row can change a value of an index, unless columns are locked.
fn is_row_key(table: &Relation, index: &Index) -> bool {
    let is_plain = |key: &IndexKey| match key.source {
        IndexSource::Column(at) => key.ty.oid != oid::JSONB && !table.columns[usize::from(at)].generated,
        IndexSource::Expression(_) => false,
    };
    index.unique && !index.deferrable && index.predicate.is_none() && index.keys.iter().all(is_plain)
}

impl Runner<'_> {
    /// The row that an arbiter would find for a new one. Nothing is locked yet: others may refer to that row, and what is done
    /// with it need not wait for them, as a new row would.
    pub(super) async fn find_standing<'p>(
        &mut self,
        program: &'p TableProgram,
        row: &[Datum],
        arbiters: Arbiters<'_>,
    ) -> SqlResult<Option<Standing<'p>>> {
        let table = &program.table;
        if !program.primary_key.is_empty() && table.primary_key().is_some_and(|primary| arbiters.contains(primary)) {
            let key = primary_key(program, row)?;
            if self.writer.written(table.id, &key).is_some() {
                return Ok(None);
            }
            let found = self
                .context
                .transaction
                .look_newest(table.id, &key, Some(&Parts::new()))
                .await?;
            if found.is_some() {
                return Ok(Some(Standing { key, value: None }));
            }
        }
        for arbiter in program
            .indexes
            .iter()
            .filter(|own| arbiters.contains(&own.index) && own.index.unique)
        {
            if self.granularity() == LockGranularity::Column || !is_row_key(table, &arbiter.index) {
                return Ok(None);
            }
            let entry = index::entry(arbiter, row, &self.writer.eval_context())?;
            let Some(entry) = entry.filter(|entry| !entry.is_distinct) else {
                continue;
            };
            if let Some(key) = self.writer.holder(table.id, &arbiter.index, &entry).await? {
                let value = Some((arbiter, entry));
                return Ok(self
                    .writer
                    .written(table.id, &key)
                    .is_none()
                    .then_some(Standing { key, value }));
            }
        }
        Ok(None)
    }

    /// Whether a locked row still has the value that it was found by. The index cannot tell: it may be on another shard, which
    /// has not yet heard of the commit that the lock waited for.
    fn has_value(&self, standing: &Standing<'_>, row: &[Datum]) -> SqlResult<bool> {
        let Some((index, entry)) = &standing.value else {
            return Ok(true);
        };
        let now = index::entry(index, row, &self.writer.eval_context())?;
        Ok(now.is_some_and(|now| now.value == entry.value))
    }

    /// Whether a row whose identity is locked still conflicts.
    async fn is_standing(&self, standing: &Standing<'_>) -> SqlResult<bool> {
        let (transaction, table) = (&self.context.transaction, self.program.table.id);
        if standing.value.is_none() {
            return Ok(transaction.exists(table, &standing.key).await?);
        }
        let Some(mut row) = transaction.read_newest(table, &standing.key).await? else {
            return Ok(false);
        };
        self.program.complete(&mut row);
        self.has_value(standing, &row)
    }

    /// Does what ON CONFLICT says with a row that seemed to conflict; `false` if it does so no longer.
    pub(super) async fn meet(
        &mut self,
        place: &InsertPlace,
        standing: &Standing<'_>,
        excluded: &Row,
        returning: &mut Option<RowEvaluator>,
    ) -> SqlResult<bool> {
        let (transaction, key) = (self.context.transaction.clone(), &standing.key);
        let is_update = place.conflict.is_some();
        if is_update && transaction.isolation() == Isolation::ReadCommitted {
            return self
                .update_conflicting(place, standing, excluded.clone(), returning)
                .await;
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
        let is_there = self.is_standing(standing).await?;
        let is_updated = is_there && is_update;
        if is_there && !is_update {
            self.check_visible(key).await?;
        }
        if !is_updated {
            transaction.rollback_to(mark).await?;
        }
        transaction.forget(mark);
        if is_updated {
            return self
                .update_conflicting(place, standing, excluded.clone(), returning)
                .await;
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
        standing: &Standing<'_>,
        excluded: Row,
        returning: &mut Option<RowEvaluator>,
    ) -> SqlResult<bool> {
        let Some((update, compiled)) = &place.conflict else {
            return Ok(true);
        };
        let key = &standing.key;
        let mut compiled = compiled.evaluator(self.scope);
        self.turn_to(self.program.clone())?;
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
        let target = Target::new(&update.existing, &parameters);
        let mut read = Vec::new();
        if let Some(expr) = &update.predicate {
            read.extend(derive::reads_with(expr, target));
        }
        let mut derived = self.derive(&update.assignments, target, &mut read);
        if awaits_source(&derived, &update.assignments, &read) {
            let source = update.excluded.iter();
            let (ids, values): (Vec<_>, Vec<_>) = source.map(|(at, id)| (*id, excluded[*at as usize].clone())).unzip();
            let exprs = (&update.assignments[..], &update.predicate);
            (derived, read) = self.derive_for_source(exprs, &update.existing, (&ids, &values));
        }
        // Without their amounts, additions are made as plain writes. A row that went on under another key is in nobody's way.
        let found = self.lock_place(key, &derived, &read, false, (&[], None)).await?;
        let Place::Locked { target: locked, .. } = found else {
            return Ok(false);
        };
        if !self.has_value(standing, &locked.row)? {
            return Ok(false);
        }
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
        let new = match self.apply(locked, &derived, &update.assignments, values).await? {
            Applied::Written(new) => new,
            Applied::Skipped => return Ok(true),
            Applied::Elsewhere { .. } => {
                return Err(
                    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "invalid ON UPDATE specification")
                        .detail("The result tuple would appear in a different partition than the original tuple."),
                );
            }
        };
        let table = self.program.table.id;
        // The low 31 bits of the transaction's id, because clients cast it to integer; 0 would mean that the row is new.
        let xmax = Datum::Oid((self.context.transaction.id() as u32 & (u32::MAX >> 1)).max(1));
        self.finish_row(returning, place.to_named(new), &[xmax], table).await?;
        Ok(true)
    }
}
