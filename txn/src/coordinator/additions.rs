//! Additions: reading a number that this transaction has only added to (PROTOCOL.md L5).
//!
//! Under A a transaction does not know what it adds to. Before it looks, the lock becomes X and the sum is written down as a
//! value. Without that two transactions could both add one and both read the same sum.
//!
//! That sum may include a commit that the statement's snapshot lacks. The statement would then see half of that transaction,
//! so it is refused and run again with a new snapshot. It keeps X, so the same number cannot refuse it twice.

use storage::path::{Parts, encode_operations, overlaps};
use storage::{Action, Datum, Path, PathOp, Row, Step};

use crate::{Isolation, Key, LockName, LockRequest, LockWait, LockedRead, Mode, TableId, Transaction, TxnError};

impl Transaction {
    /// Whether this transaction has added to numbers of the table; it may have read them since.
    pub fn has_additions(&self, table: TableId) -> bool {
        self.inner.state.lock().buffer.has_additions(table)
    }

    /// Whether a statement may be refused for the sake of [`take_restart`](Self::take_restart).
    pub fn may_restart(&self) -> bool {
        self.isolation() == Isolation::ReadCommitted && self.inner.state.lock().has_asked_to_add
    }

    /// Whether the last 40001 only asks for the statement to be [undone](Self::undo) and run again.
    pub fn take_restart(&self) -> bool {
        std::mem::take(&mut self.inner.state.lock().needs_restart)
    }

    /// Before these paths of a table's rows are read (of these rows; `None`: of any): additions to them become values.
    ///
    /// # Errors
    /// What waiting for X reports; [`TxnError::AddOutOfRange`] if the sum leaves its type;
    /// [`TxnError::Serialization`] if the sum is newer than the statement's snapshot.
    pub async fn settle_additions(
        &self,
        table: TableId,
        keys: Option<&[Key]>,
        paths: &[Path],
        wait: LockWait,
    ) -> Result<(), TxnError> {
        let mut open = {
            let state = self.inner.state.lock();
            state.buffer.additions(state.command, table)?
        };
        open.retain(|(key, path)| {
            keys.is_none_or(|keys| keys.contains(key)) && overlaps(std::slice::from_ref(path), paths)
        });
        if open.is_empty() {
            return Ok(());
        }
        let request = |(key, path): &(Key, Path)| {
            LockRequest::new(LockName::path(table, key.clone(), path.clone()), Mode::Exclusive)
        };
        let mut read = None;
        if let [one] = open.as_slice() {
            let what = LockedRead {
                table,
                key: &one.0,
                paths: std::slice::from_ref(&one.1),
                added: &[],
                parts: None,
            };
            read = self.try_lock_and_read(vec![request(one)], what, &mut |_| true).await?;
        }
        if read.is_none() {
            self.draw_snapshot().await?;
            self.lock(open.iter().map(request).collect(), wait).await?;
        }
        for (key, path) in open {
            let locked = match read.take() {
                Some(locked) => locked,
                None => self.read_locked(table, &key, std::slice::from_ref(&path)).await?,
            };
            let Some(row) = locked.row else { continue };
            if let Some(operation) = value_at(&row, path) {
                if locked.changed && self.isolation() == Isolation::ReadCommitted {
                    self.check_snapshot_agrees(table, &key, &operation).await?;
                }
                let mut state = self.inner.usable()?;
                let command = state.command;
                state.buffer.settle(command, table, &key, operation)?;
            }
        }
        Ok(())
    }

    /// Refuses the statement unless its snapshot shows the value that `settled` sets.
    async fn check_snapshot_agrees(&self, table: TableId, key: &Key, settled: &PathOp) -> Result<(), TxnError> {
        let mut parts = Parts::new();
        parts.add(&settled.path);
        let seen = self.get_parts(table, key, &parts).await?;
        let seen = seen.and_then(|row| value_at(&row, settled.path.clone()));
        if seen.is_some_and(|seen| encoded(&seen) == encoded(settled)) {
            return Ok(());
        }
        self.inner.usable()?.needs_restart = true;
        Err(TxnError::serialization(
            "another transaction incremented a number while this statement waited to read it",
        ))
    }
}

fn encoded(operation: &PathOp) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_operations(&mut bytes, std::slice::from_ref(operation));
    bytes
}

/// An operation that sets a path to what it holds.
fn value_at(row: &Row, path: Path) -> Option<PathOp> {
    let value = row.get(usize::from(path.column))?;
    let action = match value {
        Datum::Jsonb(document) if !path.steps.is_empty() => {
            let steps: Vec<String> = path.steps.iter().map(Step::to_string).collect();
            Action::Set {
                value: document.path(&steps)?,
                create_parents: false,
            }
        }
        value => Action::SetColumn(value.clone()),
    };
    Some(PathOp { path, action })
}
