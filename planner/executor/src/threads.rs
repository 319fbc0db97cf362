//! Threads of large queries.
//!
//! The tasks of the session threads answer in microseconds, and would wait behind one that computes for milliseconds. The
//! operating system shares processors more finely than tasks share a thread, and gives these threads a lower priority.

use std::future::Future;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

/// How long a query may finish its batch when the process ends.
const LAST_BATCH: Duration = Duration::from_secs(5);

struct Threads {
    handle: Handle,
    runtime: Mutex<Option<Runtime>>,
}

static THREADS: OnceLock<Option<Threads>> = OnceLock::new();

/// Runs a task on the threads of queries; among the others, if the system gives no more threads.
pub fn spawn<F>(work: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    let threads = THREADS.get_or_init(|| {
        let runtime = Builder::new_multi_thread()
            .thread_name("query")
            .on_thread_start(storage::priority::lower_this_thread)
            .enable_all()
            .build();
        let runtime = runtime.inspect_err(|error| tracing::warn!(%error, "queries get no threads of their own"));
        runtime.ok().map(|runtime| Threads {
            handle: runtime.handle().clone(),
            runtime: Mutex::new(Some(runtime)),
        })
    });
    match threads {
        Some(threads) => threads.handle.spawn(work),
        None => tokio::spawn(work),
    }
}

/// Ends the threads, before the process frees what they use. Not to be called from a task.
pub fn stop() {
    let threads = THREADS.get().and_then(Option::as_ref);
    if let Some(runtime) = threads.and_then(|threads| threads.runtime.lock().take()) {
        runtime.shutdown_timeout(LAST_BATCH);
    }
}
