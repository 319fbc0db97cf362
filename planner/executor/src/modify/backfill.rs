//! Writes the entries of existing rows into an index that others maintain already (CREATE INDEX CONCURRENTLY).

use storage::Datum;
use txn::{IndexId, Key, LockWait};

use super::index;
use super::program::TableProgram;
use super::writer::{Writer, value_lock};
use crate::SqlResult;
use crate::inverted::terms;

/// What became of some rows.
pub enum Backfilled {
    /// Their entries are written.
    Done,
    /// Another transaction has locked one of their values.
    Busy,
    /// Two rows have these values of a unique index.
    Duplicate(Vec<Datum>),
}

impl Writer<'_> {
    /// Writes the entries of rows that are locked in shared mode. An entry that exists is written again.
    ///
    /// # Errors
    /// What the index's expressions raise.
    pub async fn backfill(&mut self, program: &TableProgram, index: IndexId, keys: &[Key]) -> SqlResult<Backfilled> {
        let (table, transaction) = (program.table.id, self.context.transaction.clone());
        let ordered = program.indexes.iter().find(|own| own.index.id == index);
        let inverted = program.inverted.iter().find(|own| own.index.id == index);
        let mut entries = Vec::new();
        for key in keys {
            let Some(mut row) = transaction.read_newest(table, key).await? else {
                continue;
            };
            program.complete(&mut row);
            let context = self.eval_context();
            if let Some(inverted) = inverted {
                let mut write = |value: Key, _| Ok(transaction.write_index(table, index, false, &value, key, true)?);
                terms::change(inverted, (None, Some(&row)), &context, &mut write)?;
            }
            if let Some(ordered) = ordered {
                entries.extend(index::entry(ordered, &row, &context)?.map(|entry| (&ordered.index, entry, key)));
            }
        }
        let unique = entries
            .iter()
            .filter(|(index, entry, _)| index.unique && !entry.is_distinct);
        let requests: Vec<_> = unique
            .map(|(index, entry, key)| value_lock(&program.table, index, entry, key))
            .collect();
        if !requests.is_empty() && !transaction.lock(requests, LockWait::Skip).await? {
            return Ok(Backfilled::Busy);
        }
        for (index, entry, key) in entries {
            if index.unique
                && !entry.is_distinct
                && self
                    .holder(table, index, &entry)
                    .await?
                    .is_some_and(|other| other != key)
            {
                return Ok(Backfilled::Duplicate(entry.values));
            }
            self.write_entry(table, index, &entry, key, true)?;
        }
        Ok(Backfilled::Done)
    }
}
