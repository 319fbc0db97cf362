//! The HTTP port below its routes: the bound on connections, TLS, and the checks that every request passes.
//!
//! Plain text and TLS share the port, and the first byte tells them apart, so that probes keep working when TLS is turned on.

use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::ConnectInfo;
use axum::http::uri::Authority;
use axum::http::{Request, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tower_service::Service;
use txn::network::lobby::{Lobby, Seat};

use super::admin::Refusal;
use super::options::Start;
use super::tls::Tls;

/// How long a silent or idle connection keeps its seat when others wait for one.
const IDLE_GRACE: Duration = Duration::from_millis(250);
/// The same while a request arrives or a response leaves.
const TRANSFER_GRACE: Duration = Duration::from_secs(2);
/// Most bytes of a request before its body.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// The first byte of a TLS connection.
const HANDSHAKE_RECORD: u8 = 0x16;

/// The listener, and the rules for all requests.
pub struct HttpPort {
    /// Not tokio's: it is registered with the thread that serves it.
    listener: std::net::TcpListener,
    count_max: usize,
    timeout: Duration,
    rules: Arc<Rules>,
}

struct Rules {
    tls: Option<Arc<Tls>>,
    has_public_metrics: bool,
    /// Names beside those of loopback that a request over loopback may have as its Host.
    hosts: Vec<String>,
}

/// One connection.
struct Visit {
    rules: Arc<Rules>,
    router: Router,
    seat: Seat,
    peer: SocketAddr,
    is_loopback: bool,
}

impl HttpPort {
    /// A port with room for so many connections.
    ///
    /// # Errors
    /// The listener cannot leave its runtime.
    pub fn new(listener: TcpListener, count_max: usize, start: &Start, tls: Option<Arc<Tls>>) -> io::Result<HttpPort> {
        let own = std::iter::once(&start.http).chain(&start.advertise);
        let hosts = own.chain(&start.access.http_host).filter_map(|name| host_of(name));
        Ok(HttpPort {
            listener: listener.into_std()?,
            count_max,
            timeout: start.access.timeout(),
            rules: Arc::new(Rules {
                tls,
                has_public_metrics: start.access.public_metrics,
                hosts: hosts.collect(),
            }),
        })
    }

    /// Serves the routes. Their handlers find the client's address in `ConnectInfo<SocketAddr>`.
    pub(super) async fn serve(self, router: Router) -> io::Result<Infallible> {
        let listener = TcpListener::from_std(self.listener)?;
        let lobby = Lobby::new(listener, self.count_max, IDLE_GRACE, self.timeout);
        loop {
            let (stream, peer, seat) = lobby.accept().await;
            let Ok(local) = stream.local_addr() else { continue };
            let visit = Arc::new(Visit {
                rules: self.rules.clone(),
                router: router.clone(),
                seat,
                peer,
                is_loopback: local.ip().to_canonical().is_loopback(),
            });
            tokio::spawn(async move { visit.seat.keep_for(Box::pin(visit.serve(stream))).await });
        }
    }
}

impl Visit {
    async fn serve(self: &Arc<Self>, stream: TcpStream) {
        let mut first = [0];
        if !matches!(stream.peek(&mut first).await, Ok(1)) || stream.set_nodelay(true).is_err() {
            return;
        }
        self.seat.protect(TRANSFER_GRACE);
        match self.rules.tls.as_ref().filter(|_| first == [HANDSHAKE_RECORD]) {
            None => self.serve_requests(stream, false).await,
            Some(tls) => match tls.offer().http.accept(stream).await {
                Ok(stream) => self.serve_requests(stream, true).await,
                Err(error) => tracing::warn!(client = %self.peer, %error, "TLS handshake on the HTTP port failed"),
            },
        }
    }

    async fn serve_requests<S: AsyncRead + AsyncWrite + Unpin>(self: &Arc<Self>, stream: S, is_encrypted: bool) {
        let visit = self.clone();
        let service = service_fn(move |request| visit.clone().answer(request, is_encrypted));
        let connection = http1::Builder::new()
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        if let Err(error) = connection.await {
            tracing::debug!(client = %self.peer, %error, "an HTTP connection ends");
        }
    }

    /// Answers a request. The seat cannot be lost between the last byte of the request and the first of the response.
    async fn answer(self: Arc<Self>, request: Request<Incoming>, is_encrypted: bool) -> Result<Response, Infallible> {
        let mut request = request.map(|body| self.hold_after(Body::new(body)));
        request.extensions_mut().insert(ConnectInfo(self.peer));
        let checked = self.check(&request, is_encrypted);
        let response = match checked {
            Ok(()) => self.router.clone().call(request).await?,
            Err(refusal) => refusal.into_response(),
        };
        self.seat.renew(TRANSFER_GRACE);
        if response.body().size_hint().exact().is_some() {
            return Ok(response);
        }
        Ok(response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                self.seat.renew(TRANSFER_GRACE);
                frame
            }))
        }))
    }

    fn hold_after(self: &Arc<Self>, body: Body) -> Body {
        if body.is_end_stream() {
            self.seat.hold();
            return body;
        }
        self.seat.renew(TRANSFER_GRACE);
        let visit = self.clone();
        let end = futures::stream::once(async move {
            visit.seat.hold();
            Ok(Bytes::new())
        });
        Body::from_stream(body.into_data_stream().chain(end))
    }

    fn check(&self, request: &Request<Body>, is_encrypted: bool) -> Result<(), Refusal> {
        let hosts = request.headers().get_all(header::HOST).into_iter();
        let mut hosts = hosts
            .map(|host| host.to_str().unwrap_or_default())
            .chain(request.uri().authority().map(Authority::as_str));
        // A web page can point its own name at 127.0.0.1, and the browser then lets it read the answers.
        if self.is_loopback && !hosts.all(|host| self.rules.is_own(host)) {
            let text = "the Host of the request is not a name of this node; allow it with --http-host NAME";
            return Err(Refusal(StatusCode::FORBIDDEN, text.into()));
        }
        let is_public = match request.uri().path() {
            "/health" | "/ready" => true,
            "/metrics" => self.rules.has_public_metrics,
            _ => false,
        };
        if !is_encrypted && !is_public && self.rules.tls.as_ref().is_some_and(|tls| tls.is_required) {
            let text = "this node requires TLS: use https, or --tls-ca FILE with the cambium tools";
            super::credentials::log_failure(self.peer, "TLS is required");
            return Err(Refusal(StatusCode::FORBIDDEN, text.into()));
        }
        Ok(())
    }
}

impl Rules {
    fn is_own(&self, authority: &str) -> bool {
        host_of(authority).is_some_and(|host| {
            let is_local = |address: IpAddr| address.to_canonical().is_loopback() || address.is_unspecified();
            host == "localhost" || host.parse().is_ok_and(is_local) || self.hosts.contains(&host)
        })
    }
}

/// The host of `HOST[:PORT]` in lower case, without brackets or a final dot.
pub(crate) fn host_of(authority: &str) -> Option<String> {
    let authority: Authority = authority.parse().ok().filter(|_| !authority.contains('@'))?;
    let host = authority.host().trim_matches(['[', ']']).trim_end_matches('.');
    Some(host.to_ascii_lowercase())
}
