//! How the `node`, `shard` and `backup` tools reach a node's HTTP port: with a role's password and TLS where it asks for them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clap::Args;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper::{Method, Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::server::http_port::host_of;
use crate::server::secrets;

/// How long an answer may take.
const TIMEOUT: Duration = Duration::from_secs(20);
pub(crate) const PASSWORD_VARIABLE: &str = "CAMBIUM_PASSWORD";

/// Whom to ask.
#[derive(Debug, Args)]
pub struct Asked {
    /// HTTP port of any node of the cluster; one that demands no password takes changes on its own machine only.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8080")]
    http: String,
    /// The role to log in as, where the node demands passwords; changes need a superuser.
    #[arg(long, value_name = "ROLE", default_value = "cambium")]
    user: String,
    /// A file with that role's password [default: $CAMBIUM_PASSWORD]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connects with TLS, and trusts this PEM file: the node's --tls-cert, or the authority that signed it.
    #[arg(long, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// Sends the password without TLS beyond loopback too: only where nobody else can read the network.
    #[arg(long, conflicts_with = "tls_ca")]
    insecure_http: bool,
    /// The file is read once: it may be a pipe.
    #[arg(skip)]
    password: std::sync::OnceLock<Password>,
}

/// A password, if there is one.
#[derive(Clone)]
struct Password(Option<String>);

impl std::fmt::Debug for Password {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("…")
    }
}

impl Asked {
    pub(super) async fn get(&self, path: &str) -> Result<Value> {
        self.ask(Method::GET, path, "").await
    }

    pub(super) async fn ask(&self, method: Method, path: &str, body: &str) -> Result<Value> {
        let answer = self.fetch(method, path, body, TIMEOUT).await?;
        Ok(serde_json::from_slice(&answer).unwrap_or_default())
    }

    /// Returns the body of a successful answer as it is.
    pub(crate) async fn fetch(&self, method: Method, path: &str, body: &str, timeout: Duration) -> Result<Bytes> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, &self.http)
            .header(header::CONTENT_TYPE, "application/json");
        if let Some(password) = self.password()? {
            let credentials = STANDARD.encode(format!("{}:{password}", self.user));
            request = request.header(header::AUTHORIZATION, format!("Basic {credentials}"));
        }
        let request = request.body(Full::new(Bytes::copy_from_slice(body.as_bytes())))?;
        let sent = tokio::time::timeout(timeout, Box::pin(self.send(request))).await;
        let (status, body) = sent.with_context(|| self.silence())??;
        if status == StatusCode::OK {
            return Ok(body);
        }
        let value: Value = serde_json::from_slice(&body).unwrap_or_default();
        // Where several orders were given, each has an answer.
        let reason = value["error"].as_str().or_else(|| value[0]["error"].as_str());
        let reason = reason.map_or_else(|| status.to_string(), str::to_owned);
        if status == StatusCode::UNAUTHORIZED {
            bail!("{reason}; give --user ROLE, and its password in --password-file FILE or {PASSWORD_VARIABLE}");
        }
        bail!("{reason}")
    }

    fn password(&self) -> Result<Option<&str>> {
        let password = match self.password.get() {
            Some(password) => password,
            None => {
                let read = secrets::line(self.password_file.as_deref(), secrets::read, PASSWORD_VARIABLE)?;
                self.password.get_or_init(|| Password(read))
            }
        };
        Ok(password.0.as_deref())
    }

    async fn send(&self, request: Request<Full<Bytes>>) -> Result<(StatusCode, Bytes)> {
        let stream = TcpStream::connect(&self.http).await.with_context(|| self.silence())?;
        let Some(authority) = &self.tls_ca else {
            let is_private = self.insecure_http || stream.peer_addr()?.ip().to_canonical().is_loopback();
            ensure!(
                is_private || self.password()?.is_none(),
                "the password would cross the network in the clear: give --tls-ca FILE, or --insecure-http"
            );
            return exchange(stream, request).await.with_context(|| self.silence());
        };
        let name = ServerName::try_from(host_of(&self.http).unwrap_or_default())?;
        let stream = connector(authority)?.connect(name, stream).await;
        let stream = stream.with_context(|| format!("no TLS connection to {}", self.http))?;
        exchange(stream, request).await.with_context(|| self.silence())
    }

    fn silence(&self) -> String {
        format!(
            "no node answers at {}; name the HTTP port of one with --http HOST:PORT",
            self.http
        )
    }
}

async fn exchange<S>(stream: S, request: Request<Full<Bytes>>) -> Result<(StatusCode, Bytes)>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // Ends with the answer; an error of it is the request's.
    tokio::spawn(connection);
    let answer = sender.send_request(request).await?;
    let status = answer.status();
    Ok((status, answer.into_body().collect().await?.to_bytes()))
}

pub(crate) fn connector(file: &Path) -> Result<TlsConnector> {
    let unusable = || format!("--tls-ca {}: expected PEM certificates", file.display());
    let listed: Result<Vec<_>, _> = CertificateDer::pem_file_iter(file).with_context(unusable)?.collect();
    let listed = listed.with_context(unusable)?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(listed.iter().cloned());
    let provider = Arc::new(ring::default_provider());
    let signed = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let signed = signed.build().with_context(unusable)?;
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(ListedOrSigned { listed, signed }))
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Accepts the very certificates of a file, and those that they have signed for the host. webpki alone refuses what
/// `openssl req -x509` makes, because that is marked as an authority.
#[derive(Debug)]
struct ListedOrSigned {
    listed: Vec<CertificateDer<'static>>,
    signed: Arc<WebPkiServerVerifier>,
}

impl ServerCertVerifier for ListedOrSigned {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.listed.iter().any(|listed| listed[..] == shown[..]) {
            true => Ok(ServerCertVerified::assertion()),
            false => self.signed.verify_server_cert(shown, intermediates, name, ocsp, now),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.signed.verify_tls12_signature(message, shown, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.signed.verify_tls13_signature(message, shown, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signed.supported_verify_schemes()
    }
}
