//! The newest values of one column on one replica, and their changes, for an index that is kept in memory.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use consensus::{Group, Role};
use storage::mvcc::{self, RowRef, Watch};
use storage::{Datum, StorageError};

use super::shard_rows::ShardRows;
use crate::replica::shard::Facts;
use crate::replica::shard::stored::Stored;
use crate::{Key, TableId, TxnError};

/// The value of a row; `None` if the row was stored before the table had the column.
pub type ColumnValue = Option<Datum>;

/// It does not keep its replica open.
pub struct ColumnFeed {
    group: Weak<Group>,
    facts: Weak<Facts>,
    table: TableId,
    column: u16,
    watch: Arc<Watch>,
}

impl ShardRows {
    /// Begins to follow a column of the table on this replica.
    pub fn feed(&self, column: u16) -> ColumnFeed {
        ColumnFeed {
            group: Arc::downgrade(&self.stored.group),
            facts: Arc::downgrade(&self.stored.facts),
            table: self.table,
            column,
            watch: self.stored.facts.cache.watch(self.table),
        }
    }

    /// The timestamp of the snapshot.
    pub fn snapshot(&self) -> u64 {
        self.at
    }
}

impl ColumnFeed {
    /// Whether it follows the replica and the table of these rows.
    pub fn is_of(&self, rows: &ShardRows) -> bool {
        self.table == rows.table && std::ptr::eq(self.facts.as_ptr(), Arc::as_ptr(&rows.stored.facts))
    }

    /// Whether this node leads the shard; `None` if the replica is closed or was split.
    pub fn is_led_here(&self) -> Option<bool> {
        self.stored()
            .ok()
            .map(|stored| stored.group.current_leadership().role == Role::Serving)
    }

    /// Forgets the pending changes. To be called before [`Self::scan`] begins.
    pub fn restart(&self) {
        self.watch.restart();
    }

    /// The oldest rows that were written and not acknowledged, with the timestamps; `None` if the table must be read again.
    pub fn pending(&self, count_max: usize) -> Option<Vec<(Key, u64)>> {
        let pending = self.watch.pending(count_max)?.into_iter();
        Some(
            pending
                .map(|(encoded, at)| (encoded.slice(mvcc::HEADER_SIZE..), at))
                .collect(),
        )
    }

    /// Forgets the oldest pending changes.
    pub fn acknowledge(&self, count: usize) {
        self.watch.acknowledge(count);
    }

    /// The next rows in key order, from where the last call ended, and where to go on.
    ///
    /// # Errors
    /// The replica is gone or cannot be read.
    pub fn scan(
        &self,
        from: Option<Bytes>,
        count_max: usize,
    ) -> Result<(Vec<(Key, ColumnValue)>, Option<Bytes>), TxnError> {
        let (start, to) = mvcc::row_range(self.table, None, None);
        let mut rows = Vec::new();
        let mut visit = |key: &[u8], row: RowRef<'_>| {
            rows.push((
                Key::copy_from_slice(key),
                row.column(self.column.into())?.map(|value| value.to_datum()),
            ));
            Ok::<(), StorageError>(())
        };
        let range = (from.as_deref().unwrap_or(&start), &to[..]);
        let walked = self
            .stored()?
            .visit_rows(self.table, range, u64::MAX, count_max, &mut visit)?;
        Ok((rows, walked.next))
    }

    /// The value of one row; `None` if there is no such row.
    ///
    /// # Errors
    /// As [`Self::scan`].
    pub fn get(&self, key: &Key) -> Result<Option<ColumnValue>, TxnError> {
        let row = self
            .stored()?
            .read_row((self.table, None, key), u64::MAX, Default::default())?;
        Ok(row.map(|row| row.into_iter().nth(self.column.into())))
    }

    fn stored(&self) -> Result<Stored, TxnError> {
        let (group, facts) = self
            .group
            .upgrade()
            .zip(self.facts.upgrade())
            .ok_or(TxnError::Unavailable)?;
        match facts.is_cut.load(std::sync::atomic::Ordering::Acquire) {
            true => Err(TxnError::Unavailable),
            false => Ok(Stored { group, facts }),
        }
    }
}
