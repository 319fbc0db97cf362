//! Conflicts of a load: keys or unique values that it has twice, or that its table has already.

use std::collections::VecDeque;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use storage::mvcc;

use super::sorted::{DISTINCT, Record, Sorted};
use super::{LoadTarget, RowNumber};
use crate::{Key, KeyRange, Selection, Transaction, TxnError};

/// Keys of a load that a batch of stored ones must decide to be worth reading.
const DECIDED_COUNT_MIN: usize = 8;
/// Keys that are looked up one by one after a batch that was not.
const LOOKUP_COUNT: usize = 256;

impl Transaction {
    /// The first row of a load whose key or unique value an earlier row of it has.
    ///
    /// # Errors
    /// The load cannot be read, or the statement was interrupted.
    pub async fn first_duplicate(&self, load: &Sorted) -> Result<Option<RowNumber>, TxnError> {
        self.find_conflict(load, None).await
    }

    /// As [`Self::first_duplicate`], and the newest rows of the table count as earlier ones. Other writers must be locked out.
    ///
    /// # Errors
    /// The same, and what reading the table reports.
    pub async fn first_conflict(&self, load: &Sorted) -> Result<Option<RowNumber>, TxnError> {
        let stored = Stored {
            transaction: self,
            target: load.target,
            batches: None,
            ahead: VecDeque::new(),
            is_done: false,
            decided_count: 0,
            lookup_count: 0,
        };
        self.find_conflict(load, Some(stored)).await
    }

    async fn find_conflict(
        &self,
        load: &Sorted,
        mut stored: Option<Stored<'_>>,
    ) -> Result<Option<RowNumber>, TxnError> {
        let (mut records, mut first, mut count) = (load.records(), DISTINCT, 0_usize);
        // The unique part of the last record, and the lowest number that has it.
        let (mut last, mut lowest) = (Vec::new(), DISTINCT);
        while let Some(record) = records.next()? {
            count += 1;
            if count.is_multiple_of(1024) {
                self.inner.interrupt.check()?;
                tokio::task::consume_budget().await;
            }
            if record.number == DISTINCT {
                continue;
            }
            let unique = unique_part(load.target, &record);
            if lowest != DISTINCT && unique == last {
                first = first.min(lowest.max(record.number));
                lowest = lowest.min(record.number);
                continue;
            }
            unique.clone_into(&mut last);
            lowest = record.number;
            if let Some(stored) = stored.as_mut().filter(|stored| !stored.is_exhausted())
                && stored.has(unique).await?
            {
                (first, lowest) = (first.min(record.number), 0);
            }
        }
        Ok((first != DISTINCT).then_some(RowNumber(first)))
    }
}

fn unique_part(target: LoadTarget, record: &Record) -> &[u8] {
    match target {
        LoadTarget::Rows(_) => &record.key[mvcc::HEADER_SIZE..],
        LoadTarget::Entries { .. } => mvcc::split_entry(&record.key).expect("the sorter encoded it").0,
    }
}

/// The keys or values that a table has, asked for in ascending order. They are scanned where the load is dense among them, and
/// looked up where it is not.
struct Stored<'a> {
    transaction: &'a Transaction,
    target: LoadTarget,
    batches: Option<BoxStream<'static, Result<Vec<Key>, TxnError>>>,
    ahead: VecDeque<Key>,
    is_done: bool,
    /// Questions that the last batch has answered.
    decided_count: usize,
    /// Questions that are still to be answered by a look-up.
    lookup_count: usize,
}

impl Stored<'_> {
    fn is_exhausted(&self) -> bool {
        self.is_done && self.ahead.is_empty()
    }

    async fn has(&mut self, key: &[u8]) -> Result<bool, TxnError> {
        loop {
            while self.ahead.pop_front_if(|next| &next[..] < key).is_some() {}
            if self.is_done || !self.ahead.is_empty() {
                self.decided_count += 1;
                return Ok(self.ahead.front().is_some_and(|next| next == key));
            }
            if self.batches.is_some() && std::mem::take(&mut self.decided_count) < DECIDED_COUNT_MIN {
                (self.batches, self.lookup_count) = (None, LOOKUP_COUNT);
            }
            if self.lookup_count > 0 {
                self.lookup_count -= 1;
                return self.look_up(&Bytes::copy_from_slice(key)).await;
            }
            let mut batches = self.batches.take().unwrap_or_else(|| self.scan_from(key));
            match batches.try_next().await? {
                Some(keys) => self.ahead = keys.into(),
                None => self.is_done = true,
            }
            self.batches = Some(batches);
        }
    }

    fn scan_from(&self, key: &[u8]) -> BoxStream<'static, Result<Vec<Key>, TxnError>> {
        let range = KeyRange {
            from: Some(Bytes::copy_from_slice(key)),
            to: None,
        };
        match self.target {
            LoadTarget::Rows(table) => {
                let only_keys = Selection {
                    columns: Some([].into()),
                    conditions: None,
                };
                let rows = self.transaction.scan_newest_selected(table, only_keys, range);
                rows.map_ok(|rows| rows.into_iter().map(|(key, _)| key).collect())
                    .boxed()
            }
            LoadTarget::Entries { table, index, global } => {
                let entries = self.transaction.scan_index_newest(table, index, global, range);
                entries
                    .map_ok(|entries| entries.into_iter().map(|(value, _)| value).collect())
                    .boxed()
            }
        }
    }

    async fn look_up(&mut self, key: &Key) -> Result<bool, TxnError> {
        match self.target {
            LoadTarget::Rows(table) => self.transaction.exists(table, key).await,
            LoadTarget::Entries { table, index, global } => {
                let holders = self.transaction.read_index_locked(table, index, global, key).await?;
                Ok(!holders.is_empty())
            }
        }
    }
}
