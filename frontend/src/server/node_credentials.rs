//! What a node proves to others that it belongs to their cluster with: certificate files, or a shared secret.
//!
//! The secret never travels. It is stretched into the key of a certificate authority, with which each node signs a
//! certificate for itself at start, and the rest is the same mutual TLS as with files. Anybody who can connect sees such a
//! certificate and can test guesses against it offline, which is why a short secret is refused.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use pgwire::api::auth::sasl::scram::gen_salted_password;
use rcgen::{Issuer, KeyPair};
use txn::network::certificates::{CA_CERTIFICATE_FILE, NODE_CERTIFICATE_FILE, NODE_KEY_FILE, REVOKED_FILE};
use txn::network::{Certificates, Security};

use super::expiry::Expiry;
use super::options::Start;
use super::secrets;
use crate::tools::cert::{authority_parameters, node_parameters};

const SECRET_VARIABLE: &str = "CAMBIUM_CLUSTER_SECRET";
const SECRET_BYTES_MIN: usize = 32;
// All nodes must derive the same authority: these three and its name are a part of the node protocol.
const SECRET_CLUSTER: &str = "shared-secret";
const SECRET_SALT: &[u8] = b"cambium cluster secret";
const SECRET_ITERATIONS: usize = 4096;
/// What precedes the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410).
const ED25519_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// Reads the protection that the options ask for, and the files to watch.
pub(super) fn read(start: &Start) -> Result<(Security, Option<CertificateFiles>)> {
    let file = start.access.cluster_secret_file.as_deref();
    let secret = secrets::line(file, secrets::read_private, SECRET_VARIABLE)?;
    match (&start.certs, secret, start.insecure_node_port) {
        (None, None, false) => Ok((Security::Loopback, None)),
        (None, None, true) => Ok((Security::Insecure, None)),
        (None, Some(secret), false) => Ok((Security::Secret(Arc::new(derive(&secret)?)), None)),
        (Some(directory), None, false) => {
            let (certificates, expiries) = read_directory(directory)?;
            let files = CertificateFiles {
                directory: directory.clone(),
                certificates: Arc::new(certificates),
                expiries,
            };
            Ok((Security::Certificates(files.certificates.clone()), Some(files)))
        }
        (Some(_), None, true) => bail!("--certs and --insecure-node-port exclude each other"),
        (_, Some(_), _) => bail!("a cluster secret excludes --certs and --insecure-node-port"),
    }
}

/// The directory of `--certs`.
pub(super) struct CertificateFiles {
    directory: PathBuf,
    certificates: Arc<Certificates>,
    /// Of the node's certificate and of the authority's.
    pub(super) expiries: [Expiry; 2],
}

impl CertificateFiles {
    /// Reads the files again. After an error the old certificates stay in use.
    pub(super) fn reload(&mut self) -> Result<()> {
        let (certificates, expiries) = read_directory(&self.directory)?;
        self.certificates.replace(&certificates)?;
        self.expiries = expiries;
        Ok(())
    }
}

fn read_directory(directory: &Path) -> Result<(Certificates, [Expiry; 2])> {
    let read = |kind, name| {
        let path = directory.join(name);
        let pem = std::fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        anyhow::Ok((Expiry::of(kind, &path, &pem), pem))
    };
    let (authority_expiry, authority) = read("authority", CA_CERTIFICATE_FILE)?;
    let (expiry, certificate) = read("node", NODE_CERTIFICATE_FILE)?;
    expiry.check()?;
    let key = secrets::read_private(&directory.join(NODE_KEY_FILE))?;
    let revoked = read_revoked(directory)?;
    let certificates = Certificates::from_pem(&authority, &certificate, key.as_bytes())
        .and_then(|certificates| certificates.revoking(&revoked))
        .with_context(|| format!("--certs {}", directory.display()))?;
    Ok((certificates, [expiry, authority_expiry]))
}

/// Reads the list of revoked certificates in a directory; it is empty if there is none.
pub(crate) fn read_revoked(directory: &Path) -> Result<String> {
    let path = directory.join(REVOKED_FILE);
    match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        result => result.with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Derives the authority of a secret, and signs a new key with it. The key lives in this process only, and needs no expiry.
fn derive(secret: &str) -> Result<Certificates> {
    ensure!(
        secret.len() >= SECRET_BYTES_MIN,
        "the cluster secret is shorter than {SECRET_BYTES_MIN} bytes: make one with openssl rand -hex 32"
    );
    let seed = gen_salted_password(secret, SECRET_SALT, SECRET_ITERATIONS);
    let authority_key = KeyPair::try_from([&ED25519_PREFIX[..], &seed].concat())?;
    let parameters = authority_parameters(SECRET_CLUSTER)?;
    let authority = parameters.self_signed(&authority_key)?.pem();
    let key = KeyPair::generate()?;
    let certificate = node_parameters(0, SECRET_CLUSTER)?.signed_by(&key, &Issuer::new(parameters, authority_key))?;
    Ok(Certificates::from_pem(
        authority.as_bytes(),
        certificate.pem().as_bytes(),
        key.serialize_pem().as_bytes(),
    )?)
}
