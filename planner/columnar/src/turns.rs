//! Running: a task that makes batches ahead of whoever takes them, and how they come to an operator of DataFusion.

use std::sync::Arc;

use arrow::record_batch::RecordBatch;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::ExecutionPlan;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, stream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::adaptive::task_context;
use crate::lower::inward;
use crate::vector::outward;
use crate::{SqlError, SqlResult, SqlState, threads};

/// Batches of one task that wait to be taken.
const BATCHES_AHEAD: usize = 2;

/// Takes a task's batches. It fails when nobody wants them any more.
pub(crate) type Sink = mpsc::Sender<RecordBatch>;

/// A task that makes batches; it ends with this.
pub(crate) struct Running {
    batches: mpsc::Receiver<RecordBatch>,
    task: JoinHandle<SqlResult<()>>,
    /// How the task has ended, once it was joined.
    outcome: Option<SqlResult<()>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Running {
    /// Starts a task on the threads of queries.
    pub(crate) fn start<F>(work: impl FnOnce(Sink) -> F) -> Running
    where
        F: Future<Output = SqlResult<()>> + Send + 'static,
    {
        let (sink, batches) = mpsc::channel(BATCHES_AHEAD);
        let task = threads::spawn(work(sink));
        Running {
            batches,
            task,
            outcome: None,
        }
    }

    /// The next batch; `None` once the task has done all its work. Its end or error is repeated if asked again.
    pub(crate) async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        if let Some(batch) = self.batches.recv().await {
            return Ok(Some(batch));
        }
        let outcome = match self.outcome.take() {
            Some(outcome) => outcome,
            None => (&mut self.task)
                .await
                .unwrap_or_else(|error| Err(SqlError::new(SqlState::INTERNAL_ERROR, error.to_string()))),
        };
        self.outcome.insert(outcome).clone().map(|()| None)
    }

    /// Its batches for an operator of DataFusion.
    pub(crate) fn into_stream(self) -> BoxStream<'static, Result<RecordBatch>> {
        batches_of(self, |running| running.next().boxed())
    }
}

/// What `next` gives of something until it gives `None`, for an operator of DataFusion.
pub(crate) fn batches_of<S: Send + 'static>(
    source: S,
    next: fn(&mut S) -> BoxFuture<'_, SqlResult<Option<RecordBatch>>>,
) -> BoxStream<'static, Result<RecordBatch>> {
    let batches = stream::try_unfold(source, move |mut source| async move {
        let batch = next(&mut source).await.map_err(outward)?;
        Ok::<_, DataFusionError>(batch.map(|batch| (batch, source)))
    });
    batches.boxed()
}

/// Computes all there is, unless nobody wants it any more.
pub(crate) async fn run(exec: Arc<dyn ExecutionPlan>, batches: Sink) -> SqlResult<()> {
    hand_on(exec.execute(0, task_context()).map_err(inward)?, batches).await
}

/// Takes all batches of a stream, unless nobody wants them any more.
pub(crate) async fn hand_on(mut stream: SendableRecordBatchStream, batches: Sink) -> SqlResult<()> {
    while let Some(batch) = stream.next().await {
        if batches.send(batch.map_err(inward)?).await.is_err() {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_may_be_asked_again_after_its_end() {
        let mut done = Running::start(|_| async { Ok(()) });
        let mut failed = Running::start(|_| async { Err(SqlError::unsupported("this")) });
        for _ in 0..2 {
            assert!(futures::executor::block_on(done.next()).unwrap().is_none());
            assert!(futures::executor::block_on(failed.next()).is_err());
        }
    }
}
