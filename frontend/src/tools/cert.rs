//! `cambium cert`: an authority for the nodes of one cluster, and a certificate for each of them.
//!
//! ```text
//!   cambium cert create-ca --cluster shop       cambium-certs/{ca.crt, ca.key}     the key stays where certificates are made
//!   cambium cert create-node 2                  cambium-certs/node-2/{ca.crt, node.crt, node.key}     copied to node 2
//!   cambium start --certs DIR                   DIR is that folder
//!   cambium cert revoke node-2/node.crt         cambium-certs/revoked.txt          copied to all nodes, then SIGHUP
//! ```
//!
//! Certificates name the cluster and the node's number, not hosts: a node may move. What they are checked for is said in
//! `consensus::rpc::security`. Revocation is a list of serial numbers and no signed CRL: a node trusts its directory anyway,
//! and authorities of earlier releases may not sign CRLs.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, Subcommand};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use txn::network::certificates::{
    CA_CERTIFICATE_FILE, NODE_CERTIFICATE_FILE, NODE_KEY_FILE, REVOKED_FILE, cluster_name, cluster_of_authority, names,
    node_name, serial_number,
};

use crate::server::expiry::Expiry;
use crate::server::node_credentials::read_revoked;
use crate::server::secrets;

/// The authority's key.
const CA_KEY_FILE: &str = "ca.key";
/// A certificate is valid from so long before it is made, for clocks that are behind.
const BACKDATING: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// `cambium cert …`
#[derive(Debug, Subcommand)]
pub enum Cert {
    /// Makes the authority that signs the certificates of a cluster's nodes.
    CreateCa(CreateCa),
    /// Makes a node's certificate and key.
    CreateNode(CreateNode),
    /// Adds a node's certificate to the list of those that nodes refuse.
    Revoke(Revoke),
}

/// Options of `cambium cert create-ca`.
#[derive(Debug, Args)]
pub struct CreateCa {
    /// Name of the cluster: letters, digits and hyphens.
    #[arg(long, value_name = "NAME", default_value = "cambium")]
    cluster: String,
    /// Where the authority is kept; made if missing.
    #[arg(long, value_name = "DIR", default_value = "./cambium-certs")]
    certs: PathBuf,
    /// Days until the authority expires.
    #[arg(long, value_name = "DAYS", default_value_t = 3650, value_parser = clap::value_parser!(u32).range(1..=36500))]
    days: u32,
}

/// Options of `cambium cert create-node`.
#[derive(Debug, Args)]
pub struct CreateNode {
    /// Number the node has, or is to get.
    #[arg(value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..1024))]
    node: u64,
    /// Where the authority is kept.
    #[arg(long, value_name = "DIR", default_value = "./cambium-certs")]
    certs: PathBuf,
    /// Where the node's files go [default: node-NUMBER beside the authority]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Days until the certificate expires; it does not outlast the authority.
    #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=36500))]
    days: u32,
}

/// Options of `cambium cert revoke`.
#[derive(Debug, Args)]
pub struct Revoke {
    /// The certificate: a node.crt.
    #[arg(value_name = "FILE")]
    certificate: PathBuf,
    /// Where the authority is kept.
    #[arg(long, value_name = "DIR", default_value = "./cambium-certs")]
    certs: PathBuf,
}

/// Does it, and says what was made.
///
/// # Errors
/// With a sentence for the operator; nothing that exists is written over.
pub fn run(command: &Cert) -> Result<()> {
    match command {
        Cert::CreateCa(options) => create_ca(options),
        Cert::CreateNode(options) => create_node(options),
        Cert::Revoke(options) => revoke(options),
    }
}

fn create_ca(options: &CreateCa) -> Result<()> {
    let CreateCa { cluster, certs, days } = options;
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '-';
    ensure!(
        !cluster.is_empty() && cluster.len() <= 40 && cluster.chars().all(is_name),
        "--cluster {cluster}: a name has up to 40 letters, digits and hyphens"
    );
    let key = KeyPair::generate()?;
    let parameters = valid_until(authority_parameters(cluster)?, SystemTime::now() + DAY * *days);
    let certificate = parameters.self_signed(&key)?;
    write(certs, CA_KEY_FILE, &key.serialize_pem(), true)?;
    write(certs, CA_CERTIFICATE_FILE, &certificate.pem(), false)?;
    println!(
        "The authority of cluster {cluster} is in {}; keep {CA_KEY_FILE} there. Next: cambium cert create-node 1",
        certs.display()
    );
    Ok(())
}

/// What the authority's certificate says; the same for each cluster, so that the authority can be made again from its name
/// and key.
pub(crate) fn authority_parameters(cluster: &str) -> Result<CertificateParams> {
    let mut parameters = CertificateParams::new([cluster_name(cluster)])?;
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    parameters
        .distinguished_name
        .push(DnType::CommonName, format!("Cambium cluster {cluster}"));
    Ok(parameters)
}

/// What a node's certificate says.
pub(crate) fn node_parameters(node: u64, cluster: &str) -> Result<CertificateParams> {
    let mut parameters = CertificateParams::new([node_name(node, cluster), cluster_name(cluster)])?;
    parameters
        .distinguished_name
        .push(DnType::CommonName, format!("Cambium cluster {cluster}, node {node}"));
    Ok(parameters)
}

fn valid_until(mut parameters: CertificateParams, end: SystemTime) -> CertificateParams {
    parameters.not_before = (SystemTime::now() - BACKDATING).into();
    parameters.not_after = end.into();
    parameters
}

/// Reads the authority's certificate, and the name of its cluster.
fn read_authority(certs: &Path) -> Result<(String, String)> {
    let path = certs.join(CA_CERTIFICATE_FILE);
    let advice = "make an authority first with cambium cert create-ca, or name its folder with --certs DIR";
    let pem = fs::read_to_string(&path).with_context(|| format!("{}: {advice}", path.display()))?;
    match cluster_of_authority(pem.as_bytes()) {
        Some(cluster) => Ok((pem, cluster)),
        None => bail!("{}: not made by cambium cert create-ca", path.display()),
    }
}

fn create_node(options: &CreateNode) -> Result<()> {
    let CreateNode { node, certs, out, days } = options;
    let (authority, cluster) = read_authority(certs)?;
    let expiry = Expiry::of("authority", &certs.join(CA_CERTIFICATE_FILE), authority.as_bytes());
    expiry.check()?;
    let wanted = SystemTime::now() + DAY * *days;
    let end = expiry.end().map_or(wanted, |end| wanted.min(end.into()));
    let authority_key = KeyPair::from_pem(&secrets::read_private(&certs.join(CA_KEY_FILE))?)?;
    let issuer = Issuer::new(authority_parameters(&cluster)?, authority_key);
    let key = KeyPair::generate()?;
    let certificate = valid_until(node_parameters(*node, &cluster)?, end).signed_by(&key, &issuer)?;
    let revoked = read_revoked(certs)?;
    let folder = out.clone().unwrap_or_else(|| certs.join(format!("node-{node}")));
    write(&folder, NODE_KEY_FILE, &key.serialize_pem(), true)?;
    write(&folder, NODE_CERTIFICATE_FILE, &certificate.pem(), false)?;
    write(&folder, CA_CERTIFICATE_FILE, &authority, false)?;
    if !revoked.is_empty() {
        write(&folder, REVOKED_FILE, &revoked, false)?;
    }
    println!(
        "The certificate of node {node} is in {}, valid until {}; copy that folder to the node: cambium start --certs DIR",
        folder.display(),
        chrono::DateTime::<chrono::Utc>::from(end).date_naive()
    );
    Ok(())
}

fn revoke(options: &Revoke) -> Result<()> {
    let (_, cluster) = read_authority(&options.certs)?;
    let foreign = || {
        format!(
            "{}: not a node certificate of cluster {cluster}",
            options.certificate.display()
        )
    };
    let certificate = CertificateDer::from_pem_file(&options.certificate).with_context(foreign)?;
    let named = names(&certificate).filter(|(_, named)| *named == cluster);
    let ((node, _), serial) = named.zip(serial_number(&certificate)).with_context(foreign)?;
    let (path, listed) = (options.certs.join(REVOKED_FILE), read_revoked(&options.certs)?);
    if !listed.lines().any(|line| line.starts_with(&serial)) {
        let file = OpenOptions::new().append(true).create(true).open(&path);
        let mut file = file.with_context(|| format!("cannot write {}", path.display()))?;
        let line_break = if listed.is_empty() || listed.ends_with('\n') {
            ""
        } else {
            "\n"
        };
        writeln!(file, "{line_break}{serial} # node {node}")?;
        file.sync_all()?;
    }
    println!(
        "The certificate of node {node} is listed in {}; copy that file to the --certs of every node, and send each SIGHUP",
        path.display()
    );
    Ok(())
}

/// Writes a new file; a secret one can be read by its owner only.
fn write(folder: &Path, name: &str, text: &str, is_secret: bool) -> Result<()> {
    let path = folder.join(name);
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let mode = if is_secret { 0o600 } else { 0o644 };
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(&path)
        .with_context(|| format!("cannot write {}", path.display()))?;
    file.write_all(text.as_bytes())?;
    Ok(file.sync_all()?)
}
