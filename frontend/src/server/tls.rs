//! TLS for SQL and HTTP clients: a certificate and key from PEM files, which can be read again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use parking_lot::RwLock;
use pgwire::api::auth::sasl::scram::ScramServerAuth;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;

use super::expiry::Expiry;
use super::options::Start;
use super::secrets;

/// TLS as the server offers it.
pub struct Tls {
    /// Whether clients without it are refused.
    pub is_required: bool,
    certificate: PathBuf,
    key: PathBuf,
    current: RwLock<Arc<Offer>>,
}

/// One reading of the files.
pub struct Offer {
    /// Accepts SQL connections.
    pub sql: TlsAcceptor,
    /// Accepts HTTP connections.
    pub http: TlsAcceptor,
    /// The certificates as PEM, for channel binding.
    pub certificate: Arc<[u8]>,
    pub(super) expiry: Expiry,
}

impl Tls {
    /// Reads the certificate chain and key that the options name, if they do.
    ///
    /// # Errors
    /// When a file cannot be read or is not PEM, the two do not fit, others can read the key, or TLS is required without them.
    pub fn of(start: &Start) -> Result<Option<Arc<Tls>>> {
        let is_required = start.access.require_tls;
        let (Some(certificate), Some(key)) = (&start.tls_cert, &start.tls_key) else {
            ensure!(!is_required, "--require-tls needs --tls-cert and --tls-key");
            return Ok(None);
        };
        Ok(Some(Arc::new(Tls {
            is_required,
            current: RwLock::new(Arc::new(Offer::read(certificate, key)?)),
            certificate: certificate.clone(),
            key: key.clone(),
        })))
    }

    /// What a new connection gets.
    pub fn offer(&self) -> Arc<Offer> {
        self.current.read().clone()
    }

    /// Reads the files again. After an error the old certificate stays in use.
    pub(super) fn reload(&self) -> Result<()> {
        let offer = Offer::read(&self.certificate, &self.key)?;
        offer.expiry.check()?;
        *self.current.write() = Arc::new(offer);
        Ok(())
    }
}

impl Offer {
    fn read(certificate: &Path, key: &Path) -> Result<Offer> {
        let pem = std::fs::read(certificate).with_context(|| format!("cannot read {}", certificate.display()))?;
        let not_pem = || format!("{} is not a PEM certificate", certificate.display());
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem).collect();
        let chain = chain.with_context(not_pem)?;
        ensure!(!chain.is_empty(), not_pem());
        let key = PrivateKeyDer::from_pem_slice(secrets::read_private(key)?.as_bytes())
            .with_context(|| format!("{} is not a PEM private key", key.display()))?;
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .context("the TLS certificate and key do not fit")?;
        if ScramServerAuth::new().configure_certificate(&pem).is_err() {
            tracing::warn!(
                "{}: channel binding (SCRAM-SHA-256-PLUS) is not offered, because it needs a certificate that is signed \
                 with RSA PKCS#1 or ECDSA; clients with channel_binding=require cannot connect",
                certificate.display()
            );
        }
        let acceptor = |protocols: &[&[u8]]| {
            let mut config = config.clone();
            config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
            TlsAcceptor::from(Arc::new(config))
        };
        Ok(Offer {
            sql: acceptor(&[b"postgresql"]),
            http: acceptor(&[b"http/1.1", b"http/1.0"]),
            expiry: Expiry::of("tls", certificate, &pem),
            certificate: pem.into(),
        })
    }
}
