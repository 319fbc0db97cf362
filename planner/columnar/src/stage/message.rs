//! Messages of stages between nodes, and how batches travel in them.

use std::io::Cursor;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::SchemaRef;
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use txn::{ServiceId, Share};

use super::Fragment;
use crate::lower::inward;
pub(crate) use crate::relational::run_context::Manner;
use crate::{SqlError, SqlResult, SqlState};

/// The service that computes shares.
pub(super) const SERVICE: ServiceId = ServiceId(32);

/// Bytes of a batch beyond which it is cut: a message has a largest size.
const BATCH_BYTES_MAX: usize = 32 << 20;

/// What a node is asked. New questions go to the end: those of older nodes keep their numbers.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Ask {
    /// Computes a share; the answer has the first batches.
    Begin(Box<Errand>),
    /// The next batches.
    Next(u64),
    /// Nobody wants the rest.
    End(u64),
    /// Are you there?
    Greet,
    /// Opens what a task reads.
    Open(Box<Opening>),
    /// Keeps the plan of a stage for a task.
    Plan(TaskId, u32, Bytes),
    /// Computes rows of a stage for a task of the stage above; the answer has the first batches.
    Run(TaskId, Output),
    /// The query goes on.
    Keep(u128),
    /// How much the tasks of a query here have read.
    Counts(u128),
    /// The query is over.
    Close(u128),
}

/// What one node computes of a query that several compute together. A node may have more than one such task, in place of
/// another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TaskId {
    pub(super) query: u128,
    /// Which of the query's tasks, from 0.
    pub(super) number: usize,
}

/// What a task has to know before the first plan.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Opening {
    pub(super) task: TaskId,
    /// Tasks of the query.
    pub(super) task_count: usize,
    /// What it reads of each scan; `None`: nothing.
    pub(super) shares: Vec<Option<Share>>,
    pub(super) manner: Manner,
}

/// Rows that are wanted of a stage.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Output {
    pub(super) stage: u32,
    pub(super) division: Division,
    /// Which part, from 0.
    pub(super) part: usize,
}

/// How the rows of a stage are divided among those who want them.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Division {
    /// One wants them all.
    Whole,
    /// So many want them all.
    Copies(usize),
    /// By what is in these columns, into so many parts. All nodes have to hash alike: a test of `exchange` says if that changes.
    Hash(Vec<usize>, usize),
}

/// A share, and what to do with it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Errand {
    pub(super) share: Share,
    pub(super) fragment: Fragment,
    pub(super) manner: Manner,
}

/// An answer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    /// Batches; there may be more, under this number.
    Some(u64, Bytes),
    /// The last batches, and how many rows were scanned and rejected.
    Last(Bytes, u64, u64),
    /// This node has no replica of a shard, or one that lags.
    NotHere,
    Failed(SqlError),
    Done,
    /// Of each scan of a query.
    Counts(Vec<Counts>),
}

/// Rows that were scanned, and how many of them conditions rejected.
pub(super) type Counts = (u64, u64);

pub(super) fn encode<T: Serialize>(message: &T) -> SqlResult<Bytes> {
    let encoded = postcard::to_allocvec(message);
    encoded.map(Into::into).map_err(malformed)
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> SqlResult<T> {
    postcard::from_bytes(bytes).map_err(malformed)
}

fn malformed(error: postcard::Error) -> SqlError {
    SqlError::new(
        SqlState::INTERNAL_ERROR,
        format!("a message of a stage is malformed: {error}"),
    )
}

/// Bytes of a batch's rows, without those of rows that it was cut from.
pub(super) fn size(batch: &RecordBatch) -> usize {
    // Known for all types that values have here.
    let size = |column: &ArrayRef| column.to_data().get_slice_memory_size().unwrap_or_default();
    batch.columns().iter().map(size).sum()
}

/// The first rows of a batch, as many as fit into a message but at least one, and the others.
pub(super) fn cut(batch: &RecordBatch) -> (RecordBatch, Option<RecordBatch>) {
    let mut rows = batch.num_rows();
    while rows > 1 && size(&batch.slice(0, rows)) > BATCH_BYTES_MAX {
        rows = rows.div_ceil(2);
    }
    let rest = batch.num_rows() - rows;
    (batch.slice(0, rows), (rest > 0).then(|| batch.slice(rows, rest)))
}

/// Batches of one schema as Arrow's stream format has them.
pub(super) fn pack(schema: &SchemaRef, batches: &[RecordBatch]) -> SqlResult<Bytes> {
    let pack = || {
        let mut writer = StreamWriter::try_new(Vec::new(), schema)?;
        for batch in batches {
            writer.write(batch)?;
        }
        writer.into_inner()
    };
    pack()
        .map(Bytes::from)
        .map_err(|error: ArrowError| inward(error.into()))
}

/// What [`pack`] packed. Columns go by position: the schema may be the reader's own.
pub(super) fn unpack(schema: Option<&SchemaRef>, bytes: &Bytes) -> SqlResult<Vec<RecordBatch>> {
    let unpack = || {
        let batches = StreamReader::try_new(Cursor::new(bytes), None)?.map(|batch| {
            let batch = batch?;
            let Some(schema) = schema else { return Ok(batch) };
            let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
            RecordBatch::try_new_with_options(schema.clone(), batch.columns().to_vec(), &options)
        });
        batches.collect::<Result<Vec<_>, ArrowError>>()
    };
    unpack().map_err(|error| inward(error.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        planner_functions::install();
        let oid = |name| crate::functions::by_name(name)[0].oid;
        golden::Layouts::default()
            .with_number("CallWire", oid("abs"))
            .with_number("BinaryWire", oid("abs"))
            .with_number("AggregateWire", oid("sum"))
            .of::<Ask>()
            .of::<Answer>()
            .of::<crate::expression::Yield>()
            .check("src/stage/golden_messages.txt");
    }
}
