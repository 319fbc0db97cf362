//! Stream: a TCP connection between two nodes, plain or with TLS.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use rustls_pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use tonic::transport::server::Connected;

use super::lobby::Seat;
use super::security::{Certificates, Security};
use crate::types::NodeId;

/// How long a connection may take to be made, TLS included.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a caller that has begun to speak keeps its seat when others wait for one.
const SPEAKING_GRACE: Duration = Duration::from_secs(5);

/// A connection.
pub(crate) struct Stream {
    socket: Socket,
    /// Resolves with a reason when the connection has to end; reads fail from then on.
    ending: BoxFuture<'static, String>,
    greeted: Arc<Notify>,
}

enum Socket {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// What is known of who called.
#[derive(Clone, Debug, Default)]
pub(crate) struct Caller {
    pub(crate) address: Option<SocketAddr>,
    /// Signed by our authority.
    pub(crate) certificate: Option<CertificateDer<'static>>,
    /// Notified when it has proved to be a member, which frees its seat.
    pub(crate) greeted: Arc<Notify>,
}

impl Stream {
    /// Checks the peer's certificate, and goes on watching it. With a seat, the connection ends when that is lost.
    fn new(socket: Socket, certificates: Option<Arc<Certificates>>, seat: Option<Seat>) -> io::Result<Stream> {
        let chain = socket.peer_chain().to_vec();
        if let Some(certificates) = &certificates {
            certificates.check_peer(&chain).map_err(io::Error::other)?;
        }
        let refused = async move {
            let Some(certificates) = certificates else {
                return std::future::pending().await;
            };
            let reason = certificates.until_refused(&chain).await;
            tracing::warn!(reason, "a connection to another node is closed");
            reason
        };
        let greeted = Arc::new(Notify::new());
        let greeting = greeted.clone();
        let unseated = async move {
            if let Some(seat) = seat
                && seat.keep_for(greeting.notified()).await.is_none()
            {
                return "no hello of a member in time".to_owned();
            }
            std::future::pending().await
        };
        let ending = async {
            tokio::select! {
                reason = refused => reason,
                reason = unseated => reason,
            }
        };
        Ok(Stream {
            socket,
            ending: ending.boxed(),
            greeted,
        })
    }

    /// Connects to a node, or to any node of the cluster.
    ///
    /// # Errors
    /// Nobody answers, or not who should.
    pub(crate) async fn dial(address: &str, security: &Security, target: Option<NodeId>) -> io::Result<Stream> {
        let dialled = async {
            let candidates: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
            for candidate in &candidates {
                security.check(*candidate).map_err(io::Error::other)?;
            }
            let stream = TcpStream::connect(&candidates[..]).await?;
            stream.set_nodelay(true)?;
            let Some(certificates) = security.tls() else {
                return Stream::new(Socket::Plain(stream), None, None);
            };
            let name = certificates.expected(security.numbered().and(target));
            let connector = TlsConnector::from(certificates.client());
            let stream = connector.connect(name.map_err(io::Error::other)?, stream).await?;
            let socket = Socket::Tls(Box::new(TlsStream::Client(stream)));
            Stream::new(socket, Some(certificates.clone()), None)
        };
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer in time");
        tokio::time::timeout(CONNECT_TIMEOUT, dialled)
            .await
            .map_err(timed_out)?
    }

    /// Takes a call; `None` if the caller says nothing.
    ///
    /// # Errors
    /// The caller has no valid certificate, or is no TLS client.
    pub(crate) async fn accept(stream: TcpStream, security: &Security, seat: Seat) -> io::Result<Option<Stream>> {
        stream.set_nodelay(true)?;
        if !matches!(seat.keep_for(stream.peek(&mut [0])).await, Some(Ok(1))) {
            return Ok(None);
        }
        seat.protect(SPEAKING_GRACE);
        let Some(certificates) = security.tls() else {
            return Stream::new(Socket::Plain(stream), None, Some(seat)).map(Some);
        };
        let accepting = TlsAcceptor::from(certificates.server()).accept(stream);
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "no TLS handshake in time");
        let stream = tokio::time::timeout(CONNECT_TIMEOUT, accepting)
            .await
            .map_err(timed_out)??;
        let socket = Socket::Tls(Box::new(TlsStream::Server(stream)));
        Stream::new(socket, Some(certificates.clone()), Some(seat)).map(Some)
    }
}

impl Socket {
    fn peer_chain(&self) -> &[CertificateDer<'static>] {
        match self {
            Socket::Plain(_) => &[],
            Socket::Tls(stream) => stream.get_ref().1.peer_certificates().unwrap_or_default(),
        }
    }
}

impl Connected for Stream {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        let stream = match &self.socket {
            Socket::Plain(stream) => stream,
            Socket::Tls(stream) => stream.get_ref().0,
        };
        Caller {
            address: stream.peer_addr().ok(),
            certificate: self.socket.peer_chain().first().cloned(),
            greeted: self.greeted.clone(),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if let Poll::Ready(reason) = this.ending.poll_unpin(context) {
            this.ending = std::future::ready(reason.clone()).boxed();
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason)));
        }
        match &mut this.socket {
            Socket::Plain(stream) => Pin::new(stream).poll_read(context, buffer),
            Socket::Tls(stream) => Pin::new(stream.as_mut()).poll_read(context, buffer),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.get_mut().socket {
            Socket::Plain(stream) => Pin::new(stream).poll_write(context, bytes),
            Socket::Tls(stream) => Pin::new(stream.as_mut()).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut self.get_mut().socket {
            Socket::Plain(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            Socket::Tls(stream) => Pin::new(stream.as_mut()).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match &self.socket {
            Socket::Plain(stream) => stream.is_write_vectored(),
            Socket::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().socket {
            Socket::Plain(stream) => Pin::new(stream).poll_flush(context),
            Socket::Tls(stream) => Pin::new(stream.as_mut()).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().socket {
            Socket::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            Socket::Tls(stream) => Pin::new(stream.as_mut()).poll_shutdown(context),
        }
    }
}
