//! Placement: which threads the tasks of a group run on (H2). A task moves between two polls.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::RAFT;

tokio::task_local! {
    static TASK: Arc<Task>;
}

/// Where the tasks of one group run.
pub(crate) struct Placement {
    sessions: Handle,
    /// Whether the group has talked to another node.
    is_isolated: AtomicBool,
}

/// One task of a group.
struct Task {
    group: Arc<Placement>,
    /// Whether it stays on the session threads, wherever the others run.
    is_pinned: AtomicBool,
}

impl Placement {
    /// For a group that begins on the threads of the caller.
    pub(crate) fn new() -> Arc<Placement> {
        Arc::new(Placement {
            sessions: Handle::current(),
            is_isolated: AtomicBool::new(false),
        })
    }

    /// Runs a future. The tasks that openraft spawns in it are this group's, and so are theirs.
    pub(crate) fn scope<F: Future>(self: &Arc<Self>, future: F) -> impl Future<Output = F::Output> + use<F> {
        TASK.scope(Task::of(self), future)
    }

    /// Moves the group's tasks to the Raft threads, each when it is next woken.
    pub(crate) fn isolate(&self) {
        self.is_isolated.store(true, Ordering::Relaxed);
    }
}

impl Task {
    fn of(group: &Arc<Placement>) -> Arc<Task> {
        Arc::new(Task {
            group: group.clone(),
            is_pinned: AtomicBool::new(false),
        })
    }

    fn belongs_on_raft_threads(&self) -> bool {
        self.group.is_isolated.load(Ordering::Relaxed) && !self.is_pinned.load(Ordering::Relaxed)
    }
}

/// As [`Placement::isolate`], for the group of the calling task.
pub(crate) fn isolate_this_group() {
    // A test may call without a group.
    let _ = TASK.try_with(|task| task.group.isolate());
}

/// Moves the calling task of a group to the session threads, for good: it is about to use RocksDB (H1).
pub(crate) async fn stay_on_session_threads() {
    let pinned = TASK.try_with(|task| task.is_pinned.store(true, Ordering::Relaxed));
    if pinned.is_ok() && super::is_raft_thread() {
        tokio::task::yield_now().await;
    }
}

/// Spawns a task in the group of the calling task.
pub(super) fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    match (RAFT.get(), TASK.try_with(|parent| Task::of(&parent.group))) {
        (Some(raft), Ok(task)) => run(raft, task.clone(), TASK.scope(task, future).boxed()),
        (None, _) | (_, Err(_)) => tokio::spawn(future),
    }
}

/// Runs a task where it belongs. When that changes, it goes on as a new task there, which the old one waits for.
fn run<T: Send + 'static>(raft: &'static Handle, task: Arc<Task>, mut future: BoxFuture<'static, T>) -> JoinHandle<T> {
    let is_on_raft = task.belongs_on_raft_threads();
    let runtime = if is_on_raft { raft } else { &task.group.sessions }.clone();
    runtime.spawn(async move {
        let until_moved = std::future::poll_fn(|context| match task.belongs_on_raft_threads() == is_on_raft {
            true => future.poll_unpin(context).map(Some),
            false => Poll::Ready(None),
        });
        if let Some(output) = until_moved.await {
            return output;
        }
        match run(raft, task, future).await.map_err(|error| error.try_into_panic()) {
            Ok(output) => output,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The other runtime has ended, and this one is next.
            Err(Err(_)) => std::future::pending().await,
        }
    })
}
