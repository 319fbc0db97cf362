//! Service: computes shares for statements of other nodes.
//!
//! A run goes on between two questions, a few batches ahead. It ends when the asker goes away while he waits for an answer, says
//! that he wants no more, or does not come back. Runs of tasks end with their query at the latest.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use txn::{Node, Service, TransportError};

use super::message::{Answer, Ask, Counts, Errand, Opening, SERVICE, TaskId, cut, decode, encode, pack, size};
use super::peer::forgotten;
use super::task::Task;
use crate::Executor;
use crate::SqlResult;
use crate::explain::node::Measure;
use crate::turns::{Running, run};

/// Bytes of batches after which an answer is sent.
const ANSWER_BYTES: usize = 1 << 20;

/// How long a run, or a task, waits for whoever asked for it.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// A share, or a part of a stage, being computed.
struct Run {
    batches: Running,
    /// What did not fit into the last answer.
    rest: Option<RecordBatch>,
    schema: SchemaRef,
    measure: Arc<Measure>,
    /// The query it ends with, if it is of a task.
    query: Option<u128>,
    /// When something of it was wanted last.
    asked: Instant,
}

/// What is computed for others.
#[derive(Default)]
struct Kept {
    runs: Mutex<HashMap<u64, Run>>,
    tasks: Mutex<HashMap<TaskId, Arc<Task>>>,
}

struct Stages {
    executor: Weak<Executor>,
    kept: Arc<Kept>,
    newest: AtomicU64,
}

/// Begins to answer other nodes.
pub fn serve(executor: &Arc<Executor>) {
    let kept = Arc::<Kept>::default();
    tokio::spawn(forget(Arc::downgrade(&kept)));
    let stages = Stages {
        executor: Arc::downgrade(executor),
        kept,
        newest: AtomicU64::new(0),
    };
    executor.node.serve(SERVICE, Arc::new(stages));
}

/// Ends what nobody comes back for, as long as there is somebody to answer.
async fn forget(kept: Weak<Kept>) {
    loop {
        tokio::time::sleep(IDLE_MAX / 4).await;
        let Some(kept) = kept.upgrade() else { return };
        kept.tasks.lock().retain(|_, task| !task.is_forgotten(IDLE_MAX));
        let is_wanted = |run: &Run| match run.query {
            Some(query) => kept.has(query),
            None => run.asked.elapsed() < IDLE_MAX,
        };
        kept.runs.lock().retain(|_, run| is_wanted(run));
    }
}

impl Kept {
    fn has(&self, query: u128) -> bool {
        self.tasks.lock().keys().any(|task| task.query == query)
    }

    fn task(&self, id: TaskId) -> SqlResult<Arc<Task>> {
        self.tasks.lock().get(&id).cloned().ok_or_else(forgotten)
    }

    /// The tasks of a query.
    fn tasks(&self, query: u128) -> Vec<Arc<Task>> {
        let tasks = self.tasks.lock();
        let of_query = tasks.iter().filter(|(id, _)| id.query == query);
        of_query.map(|(_, task)| task.clone()).collect()
    }

    /// What the tasks of a query have read of each scan.
    fn counts(&self, query: u128) -> Vec<Counts> {
        let mut sums: Vec<Counts> = Vec::new();
        for counts in self.tasks(query).iter().map(|task| task.counts()) {
            sums.resize(counts.len(), (0, 0));
            for (sum, count) in sums.iter_mut().zip(counts) {
                *sum = (sum.0 + count.0, sum.1 + count.1);
            }
        }
        sums
    }

    fn close(&self, query: u128) {
        self.tasks.lock().retain(|task, _| task.query != query);
        self.runs.lock().retain(|_, run| run.query != Some(query));
    }
}

#[async_trait]
impl Service for Stages {
    async fn answer(&self, _: u64, body: Bytes) -> Result<Bytes, TransportError> {
        let stopping = || TransportError::Unreachable("the node is shutting down".into());
        let executor = self.executor.upgrade().ok_or_else(stopping)?;
        let answer = match decode(&body) {
            Ok(ask) => self.answer_to(&executor.node, ask).await,
            Err(error) => Err(error),
        };
        let answer = answer.unwrap_or_else(Answer::Failed);
        encode(&answer).map_err(|error| TransportError::Failed(error.to_string()))
    }
}

impl Stages {
    async fn answer_to(&self, node: &Node, ask: Ask) -> SqlResult<Answer> {
        let kept = &self.kept;
        let (number, run) = match ask {
            Ask::Begin(errand) => match begin(node, *errand).await? {
                Some(run) => (self.newest.fetch_add(1, Ordering::Relaxed), run),
                None => return Ok(Answer::NotHere),
            },
            Ask::Run(task, output) => {
                let (batches, schema) = kept.task(task)?.run(&output)?;
                let run = Run {
                    batches,
                    rest: None,
                    schema,
                    measure: Arc::default(),
                    query: Some(task.query),
                    asked: Instant::now(),
                };
                (self.newest.fetch_add(1, Ordering::Relaxed), run)
            }
            Ask::Next(number) => {
                // Taken out: if the asker goes away, the run goes with this answer.
                let run = kept.runs.lock().remove(&number);
                (number, run.ok_or_else(forgotten)?)
            }
            Ask::End(number) => {
                kept.runs.lock().remove(&number);
                return Ok(Answer::Done);
            }
            Ask::Greet => return Ok(Answer::Done),
            Ask::Open(opening) => return self.open(node, *opening).await,
            Ask::Plan(task, stage, plan) => {
                kept.task(task)?.keep(stage, &plan)?;
                return Ok(Answer::Done);
            }
            Ask::Keep(query) => {
                kept.tasks(query).iter().for_each(|task| task.hear());
                return Ok(Answer::Done);
            }
            Ask::Counts(query) => return Ok(Answer::Counts(kept.counts(query))),
            Ask::Close(query) => {
                kept.close(query);
                return Ok(Answer::Done);
            }
        };
        let (answer, rest) = run.next(number).await?;
        if let Some(rest) = rest.filter(|run| run.query.is_none_or(|query| kept.has(query))) {
            kept.runs.lock().insert(number, rest);
        }
        Ok(answer)
    }

    async fn open(&self, node: &Node, opening: Opening) -> SqlResult<Answer> {
        let id = opening.task;
        Ok(match Task::open(node, opening).await? {
            Some(task) => {
                self.kept.tasks.lock().insert(id, Arc::new(task));
                Answer::Done
            }
            None => Answer::NotHere,
        })
    }
}

async fn begin(node: &Node, errand: Errand) -> SqlResult<Option<Run>> {
    let Some(parts) = node.open_share(&errand.share).await? else {
        return Ok(None);
    };
    let (context, measure) = (Arc::new(errand.manner.into_context()), Arc::new(Measure::default()));
    let exec = errand.fragment.over(parts, Some(measure.clone()), &context)?;
    let schema = exec.schema();
    Ok(Some(Run {
        batches: Running::start(|batches| run(exec, batches)),
        rest: None,
        schema,
        measure,
        query: None,
        asked: Instant::now(),
    }))
}

impl Run {
    /// The next batches, and the run if it goes on.
    async fn next(mut self, number: u64) -> SqlResult<(Answer, Option<Run>)> {
        let (mut batches, mut bytes) = (Vec::new(), 0);
        while bytes < ANSWER_BYTES {
            let batch = match self.rest.take() {
                Some(rest) => Some(rest),
                None => self.batches.next().await?,
            };
            let Some(batch) = batch else {
                let last = pack(&self.schema, &batches)?;
                return Ok((Answer::Last(last, self.measure.rows(), self.measure.removed()), None));
            };
            let (first, rest) = cut(&batch);
            bytes += size(&first);
            batches.push(first);
            self.rest = rest;
        }
        self.asked = Instant::now();
        Ok((Answer::Some(number, pack(&self.schema, &batches)?), Some(self)))
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::BinaryArray;

    use super::super::message::unpack;
    use super::*;
    use crate::form::Form;
    use crate::rows::schema_of;

    #[tokio::test]
    async fn a_batch_of_large_documents_takes_several_answers() {
        let schema = schema_of(&[Form::Jsonb]);
        let documents = BinaryArray::from_iter_values(vec![vec![0_u8; 10 << 20]; 9]);
        let batch = RecordBatch::try_new(schema.clone(), vec![Arc::new(documents)]).unwrap();
        let batches = Running::start(|batches| async move {
            let _ = batches.send(batch).await;
            Ok(())
        });
        let mut run = Some(Run {
            batches,
            rest: None,
            schema,
            measure: Arc::default(),
            query: None,
            asked: Instant::now(),
        });
        let mut rows = Vec::new();
        while let Some(running) = run.take() {
            let (answer, rest) = running.next(0).await.unwrap();
            let (Answer::Some(_, bytes) | Answer::Last(bytes, ..)) = answer else {
                panic!("{answer:?}")
            };
            assert!(bytes.len() < 40 << 20, "{} bytes in one answer", bytes.len());
            rows.extend(unpack(None, &bytes).unwrap().iter().map(RecordBatch::num_rows));
            run = rest;
        }
        assert_eq!(rows.iter().sum::<usize>(), 9, "{rows:?}");
    }
}
