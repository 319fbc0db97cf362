//! Raft's own threads, which no query and no write stall blocks.
//!
//! ```text
//!   Raft threads      elections, heartbeats, replication, leases, gossip, connections between nodes
//!   session threads   sessions, services that other nodes ask, applying entries, Raft of a group without other members
//! ```
//! The session threads are those of the runtime that opens the [`Groups`](crate::Groups). A program that does not call
//! [`start`] runs everything on them, as tests and simulations do.
//!
//! # Invariants
//!
//! - **H1** A task on the Raft threads waits for neither RocksDB nor a lock of the layers above.
//! - **H2** A group's tasks move to the Raft threads when it first talks to another node. Until then it cannot lose an
//!   election, and its commits are spared two changes of thread.

mod placement;
mod runtime;

use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::sync::OnceLock;

use tokio::runtime::{Builder, EnterGuard, Handle, Runtime};
use tokio::task::{JoinError, JoinHandle};

pub(crate) use placement::{Placement, isolate_this_group, stay_on_session_threads};
pub use runtime::RaftRuntime;

static RAFT: OnceLock<Handle> = OnceLock::new();

thread_local! {
    static IS_RAFT_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// Starts the Raft threads of this process. They end when the result is dropped.
///
/// # Errors
/// The system gives no threads, or they were started before.
pub fn start() -> io::Result<Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let runtime = Builder::new_multi_thread()
        .worker_threads((cores / 2).clamp(1, 16))
        .thread_name("raft")
        .on_thread_start(|| IS_RAFT_THREAD.set(true))
        .enable_all()
        .build()?;
    RAFT.set(runtime.handle().clone())
        .map_err(|_| io::Error::other("the Raft threads are started once"))?;
    Ok(runtime)
}

/// While the result lives, new tasks, timers and sockets belong to the Raft threads.
pub(crate) fn enter() -> Option<EnterGuard<'static>> {
    RAFT.get().map(Handle::enter)
}

/// As [`enter`], for whatever a future makes.
pub(crate) async fn entered<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    std::future::poll_fn(|context| {
        let _entered = enter();
        future.as_mut().poll(context)
    })
    .await
}

/// Whether the caller runs on a Raft thread.
pub(crate) fn is_raft_thread() -> bool {
    IS_RAFT_THREAD.get()
}

/// Runs a future on the threads of another runtime. Dropping the result cancels it.
///
/// # Errors
/// It has panicked, or that runtime ends.
pub async fn run_on<T: Send + 'static>(
    runtime: &Handle,
    future: impl Future<Output = T> + Send + 'static,
) -> Result<T, JoinError> {
    struct Owned<T>(JoinHandle<T>);

    impl<T> Drop for Owned<T> {
        fn drop(&mut self) {
            self.0.abort();
        }
    }

    let mut task = Owned(runtime.spawn(future));
    (&mut task.0).await
}
