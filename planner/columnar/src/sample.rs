//! Sample: the first rows of a shard, by which it is known whether groups are many.

use ahash::AHashSet;
use storage::mvcc::RowRef;
use storage::version::encode_datum;
use txn::{ShardRows, TxnError};

use crate::SqlResult;

/// Rows that are read at once, and fewest that say something.
const ROWS_MAX: usize = 4096;
const ROWS_MIN: usize = 1024;

/// How often that is done until there are so many: of large rows fewer come at once. Very large ones say nothing.
const VISITS_MAX: usize = 8;

/// Rows of a scan, whatever its conditions are.
pub(crate) struct Sample(ShardRows);

impl Sample {
    pub(crate) fn of(rows: ShardRows) -> Self {
        Self(rows)
    }

    /// Whether hardly any two rows are alike in all of these columns of the stored row. Then the table has several times more
    /// such groups than rows are looked at: keys are spread evenly.
    pub(crate) fn is_diverse(&self, columns: &[usize]) -> bool {
        let (mut rest, mut count, mut groups) = (self.0.clone(), 0, AHashSet::new());
        for _ in 0..VISITS_MAX {
            let mut visit = |_: &[u8], row: RowRef<'_>| -> SqlResult<()> {
                let mut group = Vec::new();
                for column in columns {
                    if let Some(value) = row.column(*column).map_err(TxnError::from)? {
                        encode_datum(&mut group, &value.to_datum());
                    }
                }
                groups.insert(group);
                count += 1;
                Ok(())
            };
            let is_more = rest.visit(ROWS_MAX, &mut visit).unwrap_or(false);
            if !is_more || count >= ROWS_MIN {
                break;
            }
        }
        count >= ROWS_MIN && groups.len() * 10 >= count * 9
    }
}

#[cfg(test)]
mod tests {
    use storage::Datum;
    use txn::{
        KeyRange, LockName, LockRequest, LockWait, Mode, Node, NodeConfig, RowPart, RowWrite, TransactionOptions,
    };

    use super::*;

    const TABLE: u32 = 20_000;

    #[tokio::test]
    async fn each_column_is_judged_by_enough_rows() {
        let directory = tempfile::tempdir().unwrap();
        let config = NodeConfig {
            data: directory.path().to_path_buf(),
            shard_count: 1,
            ..NodeConfig::default()
        };
        let node = Node::open(config).await.unwrap();
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(true).await.unwrap();
        // Fewer than needed are read at once.
        let text = "x".repeat(5000);
        for number in 0..1200_i32 {
            let mut key = Vec::new();
            storage::key::write_bytes(&mut key, &number.to_be_bytes());
            let key = txn::Key::from(key);
            let name = LockName::Row {
                table: TABLE,
                key: key.clone(),
                part: RowPart::Row,
            };
            let lock = vec![LockRequest::new(name, Mode::Exclusive)];
            transaction.lock(lock, LockWait::Wait(None)).await.unwrap();
            let row = vec![Datum::Int4(number % 5), Datum::Int4(number), Datum::from(&*text)];
            transaction.write(TABLE, &key, RowWrite::Put(row)).unwrap();
        }
        transaction.commit().await.unwrap();
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(true).await.unwrap();
        // So many ranges that none is divided.
        let ranges = vec![KeyRange::default(); 8];
        let mut parts = transaction.parts(TABLE, &ranges).await.unwrap().unwrap();
        let sample = Sample::of(parts.swap_remove(0));
        assert!(!sample.is_diverse(&[0]));
        assert!(sample.is_diverse(&[1]));
        assert!(sample.is_diverse(&[0, 1]));
        assert!(!sample.is_diverse(&[0, 2]));
    }
}
