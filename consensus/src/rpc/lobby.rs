//! Lobby: a bound on the connections of a port that have not logged in, or are idle.
//!
//! A bound alone would let silent connections shut everybody else out. So each [`Seat`] is protected for a short time only,
//! and is given up after that as soon as another client waits for one. Without such a client it lasts until the lobby's
//! timeout. Clients that wait for a seat stay in the kernel's backlog, where they cost no file descriptor.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// Pause after `accept` has failed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A listener with a fixed number of seats.
pub struct Lobby {
    listener: TcpListener,
    seats: Arc<Semaphore>,
    is_crowded: watch::Sender<bool>,
    grace: Duration,
    timeout: Duration,
}

/// A connection's place in a [`Lobby`]; free again when it is dropped.
pub struct Seat {
    _permit: OwnedSemaphorePermit,
    is_crowded: watch::Receiver<bool>,
    /// `None` while it cannot be lost.
    terms: watch::Sender<Option<Terms>>,
    timeout: Duration,
}

#[derive(Clone, Copy)]
struct Terms {
    protected_until: Instant,
    deadline: Instant,
}

impl Lobby {
    /// A new connection keeps its seat for at least `grace`, and at most `timeout`.
    ///
    /// # Panics
    /// If there is no seat.
    pub fn new(listener: TcpListener, seat_count: usize, grace: Duration, timeout: Duration) -> Lobby {
        assert!(seat_count > 0, "a lobby has a seat");
        Lobby {
            listener,
            seats: Arc::new(Semaphore::new(seat_count)),
            is_crowded: watch::Sender::new(false),
            grace,
            timeout,
        }
    }

    /// Waits for a connection and a seat for it.
    pub async fn accept(&self) -> (TcpStream, SocketAddr, Seat) {
        self.is_crowded.send_if_modified(std::mem::take);
        let (stream, address) = loop {
            match self.listener.accept().await {
                Ok(accepted) => break accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        };
        if self.seats.available_permits() == 0 {
            self.is_crowded.send_replace(true);
        }
        let permit = self.seats.clone().acquire_owned().await;
        let seat = Seat {
            _permit: permit.expect("the semaphore is never closed"),
            is_crowded: self.is_crowded.subscribe(),
            terms: watch::Sender::new(None),
            timeout: self.timeout,
        };
        seat.renew(self.grace);
        (stream, address, seat)
    }
}

impl Seat {
    /// Starts both times anew.
    pub fn renew(&self, grace: Duration) {
        let now = Instant::now();
        self.terms.send_replace(Some(Terms {
            protected_until: now + grace,
            deadline: now + self.timeout,
        }));
    }

    /// Protects it for this long from now on; the timeout stays.
    pub fn protect(&self, grace: Duration) {
        self.terms.send_modify(|terms| {
            if let Some(terms) = terms {
                terms.protected_until = Instant::now() + grace;
            }
        });
    }

    /// Keeps it until the next [`renew`](Self::renew).
    pub fn hold(&self) {
        self.terms.send_replace(None);
    }

    /// Runs a connection's work; `None` if the seat is lost first.
    pub async fn keep_for<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        // The work comes first: bytes that have arrived count, however late this task runs.
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.lost() => None,
        }
    }

    /// Waits until the seat has timed out, or is needed for another client.
    async fn lost(&self) {
        let mut changes = self.terms.subscribe();
        loop {
            let terms = *changes.borrow_and_update();
            let Some(terms) = terms else {
                // The sender is a part of `self`.
                let _ = changes.changed().await;
                continue;
            };
            let needed = async {
                sleep_until(terms.protected_until).await;
                // A lobby that is gone takes its connections along.
                let _ = self.is_crowded.clone().wait_for(|is_crowded| *is_crowded).await;
            };
            tokio::select! {
                biased;
                _ = changes.changed() => {}
                () = sleep_until(terms.deadline) => return,
                () = needed => return,
            }
        }
    }
}
