//! The buffer's additions: numbers that were only added to, and their replacement by values.
//!
//! A statement may read a table after it has itself added to some rows, as a join or a subquery does. It does not see those
//! additions, so they need no value, and a value that it writes for earlier ones must not hide them.

use std::ops::Bound;

use storage::{Action, Path, PathOp};

use super::{Buffer, Buffered, CommandNumber, Stored};
use crate::{Key, RowWrite, TableId, TxnError};

impl Buffer {
    /// Whether there may be [`additions`](Self::additions).
    pub(crate) fn has_additions(&self, table: TableId) -> bool {
        self.added_to.contains(&table)
    }

    /// Numbers of a table that commands before this one have added to, and that were not written otherwise since.
    pub(crate) fn additions(&self, command: CommandNumber, table: TableId) -> Result<Vec<(Key, Path)>, TxnError> {
        let range = (
            Bound::Included((table, Key::new())),
            Bound::Excluded((table + 1, Key::new())),
        );
        let of_rows = self.between(&self.rows, range, false, usize::MAX, |(_, key), writes| {
            let open = visible_additions(writes, command);
            (!open.is_empty()).then(|| (key.clone(), open))
        })?;
        let flat = of_rows
            .into_iter()
            .flat_map(|(key, open)| open.into_iter().map(move |path| (key.clone(), path)));
        Ok(flat.collect())
    }

    /// Writes the value that `command` sees of a number in [`additions`](Self::additions), as of the command before.
    pub(crate) fn settle(
        &mut self,
        command: CommandNumber,
        table: TableId,
        key: &Key,
        value: PathOp,
    ) -> Result<(), TxnError> {
        let writes = self.writes(&(table, key.clone()))?;
        // The statement may have overwritten the number while its value was read.
        if !visible_additions(&writes, command).contains(&value.path) {
            return Ok(());
        }
        let own = writes.iter().filter(|write| write.command >= command);
        let own = own.flat_map(|write| match &write.write {
            Stored::Change(operations) => operations.as_slice(),
            Stored::Put(_) | Stored::Delete | Stored::Move(_) => &[],
        });
        let own: Vec<PathOp> = (own.filter(|own| is_addition(own) && own.path == value.path).cloned()).collect();
        self.write_row(command.saturating_sub(1), table, key, RowWrite::Change(vec![value]));
        // Writes take effect in the order in which they were made, so the value has replaced these.
        if !own.is_empty() {
            self.write_row(command, table, key, RowWrite::Change(own));
        }
        Ok(())
    }
}

/// The open additions of a row that a command sees and has not overwritten.
fn visible_additions(writes: &[Buffered<Stored>], command: CommandNumber) -> Vec<Path> {
    let still_open = open_additions(writes.iter());
    let mut open = open_additions(writes.iter().filter(|write| write.command < command));
    open.retain(|path| still_open.contains(path));
    open
}

/// Paths of a row that were added to and not written otherwise since.
fn open_additions<'a>(writes: impl Iterator<Item = &'a Buffered<Stored>>) -> Vec<Path> {
    let mut open: Vec<Path> = Vec::new();
    for write in writes {
        match &write.write {
            Stored::Put(_) | Stored::Delete | Stored::Move(_) => open.clear(),
            Stored::Change(operations) => {
                for operation in operations.iter().filter(|operation| operation.is_visible()) {
                    open.retain(|path| !operation.path.covers(path));
                    if is_addition(operation) {
                        open.push(operation.path.clone());
                    }
                }
            }
        }
    }
    open
}

pub(super) fn is_addition(operation: &PathOp) -> bool {
    matches!(operation.action, Action::Add(_))
}
