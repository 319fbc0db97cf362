//! Worker: a background thread that ends when its handle is dropped.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::EngineError;

/// A background thread. Dropping it interrupts the thread's pause, and waits for its end.
pub(crate) struct Worker {
    stop: Option<mpsc::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// What a worker's thread waits on.
pub(crate) struct Pause(mpsc::Receiver<()>);

impl Worker {
    pub(crate) fn start(name: &str, work: impl FnOnce(Pause) + Send + 'static) -> Result<Worker, EngineError> {
        let (stop, stopped) = mpsc::channel();
        let builder = std::thread::Builder::new().name(name.into());
        let thread = builder.spawn(move || work(Pause(stopped)));
        Ok(Worker {
            stop: Some(stop),
            thread: Some(thread.map_err(|error| EngineError::Io(format!("thread {name}: {error}")))?),
        })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            // A panic there was reported when it happened.
            let _ = thread.join();
        }
    }
}

impl Pause {
    /// Waits; returns false, at once, if the thread is to end.
    pub(crate) fn wait(&self, duration: Duration) -> bool {
        self.0.recv_timeout(duration) == Err(RecvTimeoutError::Timeout)
    }
}
