//! The rows that a transaction has written since a mark.

use super::{Buffer, CommandNumber, Undo};
use crate::locks::TxnId;
use crate::replica::command::TransactionId;
use crate::{ChangedRows, Key, TableId, TxnError, WriteMark};

impl Buffer {
    /// See [`crate::Transaction::written_since`].
    pub(crate) fn written_since(
        &self,
        transaction: TransactionId,
        table: TableId,
        since: Option<WriteMark>,
    ) -> Result<(WriteMark, Option<ChangedRows>), TxnError> {
        let now = WriteMark {
            transaction: TxnId(transaction),
            undo_count: self.undo_count,
            write_count: self.mark(),
        };
        let from = match since {
            None => Some(0),
            Some(mark) => {
                (mark.transaction == now.transaction && mark.undo_count == now.undo_count).then_some(mark.write_count)
            }
        };
        let from = from.and_then(|from| usize::try_from(from.checked_sub(self.spilled)?).ok());
        let Some(journal) = from.and_then(|from| self.journal.get(from..)) else {
            return Ok((now, None));
        };
        let keys = journal.iter().filter_map(|write| match write {
            Undo::Row(own, key) => (*own == table).then_some(key),
            Undo::Entry(_) | Undo::Clear | Undo::Load => None,
        });
        let mut keys: Vec<&Key> = keys.collect();
        keys.sort_unstable();
        keys.dedup();
        let mut rows = Vec::with_capacity(keys.len());
        for key in keys {
            match self.row(CommandNumber::MAX, table, key)? {
                Some(overlay) if overlay.hides_base => rows.push((key.clone(), overlay.over(None)?)),
                Some(_) | None => return Ok((now, None)),
            }
        }
        let is_loaded = self.loads.iter().any(|load| load.write.target.table() == table);
        let is_whole = !is_loaded && !self.hides_rows(CommandNumber::MAX, table);
        Ok((now, is_whole.then_some(rows)))
    }
}
