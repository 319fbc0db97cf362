//! A client's TCP socket, with keepalives that follow the session's `tcp_*` settings.
//!
//! TLS and the split into halves hide the socket from the connection, and a duplicate would cost a second file descriptor.
//! So the connection leaves new values in [`SocketOptions`], and the socket applies them before it next writes.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use crate::session::settings::Values;

/// A TCP stream with keepalives.
pub(super) struct Socket {
    stream: TcpStream,
    wanted: SocketOptions,
    applied: Timers,
    /// The system's defaults, read before they are first overridden.
    defaults: Option<Timers>,
}

/// The options that a [`Socket`] is to have.
#[derive(Clone, Default)]
pub(super) struct SocketOptions(Arc<Mutex<Timers>>);

/// The values of the `tcp_*` settings; 0 is the system's default.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Timers {
    idle_seconds: u64,
    interval_seconds: u64,
    probe_count: u64,
    user_timeout_ms: u64,
}

impl SocketOptions {
    /// Asks for the options that these settings describe.
    pub(super) fn follow(&self, values: &Values) {
        let number = |name| values.named(name).parse().unwrap_or(0);
        *self.0.lock() = Timers {
            idle_seconds: number("tcp_keepalives_idle"),
            interval_seconds: number("tcp_keepalives_interval"),
            probe_count: number("tcp_keepalives_count"),
            user_timeout_ms: number("tcp_user_timeout"),
        };
    }
}

impl Socket {
    /// Turns keepalives on, so that a client whose machine is gone does not hold its locks for ever.
    pub(super) fn new(stream: TcpStream) -> Socket {
        if let Err(error) = SockRef::from(&stream).set_keepalive(true) {
            tracing::warn!(%error, "cannot turn on TCP keepalives");
        }
        Socket {
            stream,
            wanted: SocketOptions::default(),
            applied: Timers::default(),
            defaults: None,
        }
    }

    /// A handle that changes its options.
    pub(super) fn options(&self) -> SocketOptions {
        self.wanted.clone()
    }

    fn apply(&mut self, wanted: Timers) -> io::Result<()> {
        let socket = SockRef::from(&self.stream);
        let defaults = match self.defaults {
            Some(defaults) => defaults,
            None => *self.defaults.insert(Timers {
                idle_seconds: socket.tcp_keepalive_time()?.as_secs(),
                interval_seconds: socket.tcp_keepalive_interval()?.as_secs(),
                probe_count: socket.tcp_keepalive_retries()?.into(),
                user_timeout_ms: 0,
            }),
        };
        let or = |value: u64, default: u64| if value == 0 { default } else { value };
        let keepalive = TcpKeepalive::new()
            .with_time(Duration::from_secs(or(wanted.idle_seconds, defaults.idle_seconds)))
            .with_interval(Duration::from_secs(or(
                wanted.interval_seconds,
                defaults.interval_seconds,
            )))
            .with_retries(or(wanted.probe_count, defaults.probe_count) as u32);
        socket.set_tcp_keepalive(&keepalive)?;
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(Duration::from_millis(wanted.user_timeout_ms)))?;
        Ok(())
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let wanted = *self.wanted.0.lock();
        if wanted != self.applied {
            self.applied = wanted;
            if let Err(error) = self.apply(wanted) {
                tracing::warn!(%error, "cannot set the TCP options of a client");
            }
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
