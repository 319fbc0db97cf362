//! Bulk loads in the write buffer. Each takes one place in the journal, and is read like the writes that were set aside.

use storage::mvcc;

use super::merge::Source;
use super::spill::{Spilled, Writes, prefix_end};
use super::{Buffer, Buffered, CommandNumber, Stored, Undo};
use crate::bulk::{LoadTarget, Sorted};
use crate::{Key, TableId, TxnError};

impl Buffer {
    pub(crate) fn load(&mut self, command: CommandNumber, load: Sorted) {
        if load.is_empty() {
            return;
        }
        if let LoadTarget::Entries { table, index, global } = load.target {
            self.entry_places.insert(index, (table, global));
        }
        let order = self.mark();
        self.loads.push(Buffered {
            command,
            order,
            write: load,
        });
        self.journal.push(Undo::Load);
    }

    /// What is outside of the maps between two encoded keys (half-open).
    pub(super) fn sources<W: Spilled>(&self, from: &[u8], to: &[u8], reverse: bool) -> Vec<Source<W>> {
        let spilled = self.spill.iter();
        let spilled = spilled.map(|spill| Source::Spill(spill.pages(spill.key(from), spill.key(to), reverse)));
        let loaded = self.loads.iter().filter(|load| {
            let (first, end) = match load.write.target {
                LoadTarget::Rows(table) => mvcc::row_range(table, None, None),
                LoadTarget::Entries { index, .. } => mvcc::entry_range(index, None, None),
            };
            from < &end[..] && &first[..] < to
        });
        let loaded = loaded.map(|load| {
            Source::Load(Buffered {
                command: load.command,
                order: load.order,
                write: load.write.between(from, to, reverse),
            })
        });
        spilled.chain(loaded).collect()
    }

    /// Whether any rows of a table were written, or it was emptied.
    pub(crate) fn has_rows_of(&self, table: TableId) -> bool {
        let first = self.rows.range((table, Key::new())..).next();
        first.is_some_and(|((own, _), _)| *own == table)
            || !self.is_in_memory(table)
            || self.hides_rows(CommandNumber::MAX, table)
    }

    /// Whether all writes to the rows of a table are in the map.
    pub(super) fn is_in_memory(&self, table: TableId) -> bool {
        !self.spilled_tables.contains(&table) && self.loads_of(table).next().is_none()
    }

    fn loads_of(&self, table: TableId) -> impl Iterator<Item = &Buffered<Sorted>> {
        let loads = self.loads.iter();
        loads.filter(move |load| load.write.target == LoadTarget::Rows(table))
    }

    /// All writes to a row, oldest first.
    pub(super) fn writes(&self, key: &(TableId, Key)) -> Result<Writes<Stored>, TxnError> {
        let mut writes: Writes<Stored> = match &self.spill {
            Some(spill) if self.spilled_tables.contains(&key.0) => spill.get(key)?,
            Some(_) | None => Writes::new(),
        };
        for load in self.loads_of(key.0) {
            let from = Stored::encode_key(key);
            if let Some(record) = load.write.between(&from, &prefix_end(&from), false).next()? {
                writes.push(Buffered {
                    command: load.command,
                    order: load.order,
                    write: Stored::Put(record.version),
                });
            }
        }
        writes.extend(self.rows.get(key).into_iter().flatten().cloned());
        writes.sort_by_key(|write| write.order);
        Ok(writes)
    }
}
