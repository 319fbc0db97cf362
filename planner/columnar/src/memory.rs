//! The memory of the columnar engine, and when a plan has outgrown it.
//!
//! DataFusion cannot spill a hash join or our aggregates, and it bounds batches in rows only. Arrow also copies a value into
//! every row that a join pairs it with. So this engine never spills: a run whose data is too large or too wide for it ends with
//! [`outgrown`], and the row engine, which shares values and spills, runs the plan instead. That is always possible, because
//! the root of every plan is a sort or an aggregation, which reads all its input before it gives a row.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::memory_pool::{MemoryPool, MemoryReservation};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use parking_lot::Mutex;
use storage::Datum;
use storage::memory::{self, Grant, Purpose};

use crate::rows::ARROW_ROWS;
use crate::vector::outward;
use crate::{SqlError, SqlResult, SqlState};

/// How many times `work_mem` all operators of a run may hold together. Past that it is worth starting again.
const WORK_MEM_FACTOR: usize = 256;

/// Arrow's offsets have 32 bits, and a join puts its whole build side into one array per column.
const RUN_BYTES_MAX: usize = i32::MAX as usize;

const OUTGROWN: &str = "out of memory in the columnar engine";

/// The error that makes the row engine take over.
pub(crate) fn outgrown() -> SqlError {
    SqlError::new(SqlState::OUT_OF_MEMORY, OUTGROWN)
}

/// Whether an error is [`outgrown`], from any node. A 53200 of a row operator below is not: that operator cannot go on.
pub(crate) fn is_outgrown(error: &SqlError) -> bool {
    error.code() == SqlState::OUT_OF_MEMORY && error.fields().message == OUTGROWN
}

/// Bytes that a batch may have.
pub(crate) fn batch_bytes_max() -> usize {
    (memory::limits().pool / 32).clamp(8 << 20, 128 << 20)
}

/// Bytes that a row may have where a whole batch may be filled with its like.
pub(crate) fn row_bytes_max() -> usize {
    batch_bytes_max() / ARROW_ROWS
}

/// Fails if a join could make too large a batch of the widest values of these columns.
pub(crate) fn check_width(columns: &[ArrayRef]) -> SqlResult<()> {
    let widest = |array: &ArrayRef| {
        let offsets = match array.data_type() {
            DataType::Utf8 => array.as_string::<i32>().value_offsets(),
            DataType::Binary => array.as_binary::<i32>().value_offsets(),
            _ => return 0,
        };
        offsets.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0) as usize
    };
    match columns.iter().map(widest).sum::<usize>() > row_bytes_max() {
        true => Err(outgrown()),
        false => Ok(()),
    }
}

/// Bytes that the values of one column of a batch may still take.
pub(crate) struct ColumnRoom(usize);

impl ColumnRoom {
    pub(crate) fn new() -> Self {
        Self(batch_bytes_max())
    }

    /// Counts a value.
    pub(crate) fn take(&mut self, value: Datum) -> Result<Datum> {
        let left = self.0.checked_sub(value.estimated_size());
        self.0 = left.ok_or_else(|| outward(outgrown()))?;
        Ok(value)
    }
}

/// DataFusion's memory pool for one run: a fair share of the node's budget.
#[derive(Debug)]
pub(crate) struct RunPool {
    bytes_max: usize,
    held: Mutex<(usize, Grant)>,
    is_finishing: AtomicBool,
}

impl RunPool {
    /// A pool for a session with this `work_mem`.
    pub(crate) fn new(work_bytes: usize) -> Arc<RunPool> {
        Arc::new(RunPool {
            bytes_max: work_bytes.saturating_mul(WORK_MEM_FACTOR).min(RUN_BYTES_MAX),
            held: Mutex::new((0, Grant::new(Purpose::Queries))),
            is_finishing: AtomicBool::new(false),
        })
    }

    /// Notes that rows have been given. It is too late to start again then, and the run holds less and less anyway.
    pub(crate) fn finish(&self) {
        self.is_finishing.store(true, Ordering::Relaxed);
    }

    /// An environment with this pool and no disk.
    pub(crate) fn environment(self: &Arc<Self>) -> Arc<RuntimeEnv> {
        static WITHOUT_DISK: LazyLock<RuntimeEnv> = LazyLock::new(|| {
            let disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
            let environment = RuntimeEnvBuilder::new().with_disk_manager_builder(disk).build();
            environment.expect("an environment without a disk opens nothing")
        });
        let mut environment = WITHOUT_DISK.clone();
        environment.memory_pool = self.clone();
        Arc::new(environment)
    }
}

impl fmt::Display for RunPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} bytes", self.reserved(), self.bytes_max)
    }
}

impl MemoryPool for RunPool {
    fn name(&self) -> &str {
        "run"
    }

    fn grow(&self, _: &MemoryReservation, more: usize) {
        let (bytes, grant) = &mut *self.held.lock();
        *bytes += more;
        grant.resize(*bytes);
    }

    fn shrink(&self, _: &MemoryReservation, less: usize) {
        let (bytes, grant) = &mut *self.held.lock();
        *bytes -= less;
        grant.resize(*bytes);
    }

    fn try_grow(&self, reservation: &MemoryReservation, more: usize) -> Result<()> {
        if self.is_finishing.load(Ordering::Relaxed) {
            self.grow(reservation, more);
            return Ok(());
        }
        let (bytes, grant) = &mut *self.held.lock();
        let wanted = *bytes + more;
        if wanted > self.bytes_max || !grant.try_resize_fairly(wanted) {
            // In this form a partial aggregation understands it, and gives its groups early.
            return Err(datafusion::error::DataFusionError::ResourcesExhausted(
                OUTGROWN.to_owned(),
            ));
        }
        *bytes = wanted;
        Ok(())
    }

    fn reserved(&self) -> usize {
        self.held.lock().0
    }
}
