//! Certificates: required TLS, private keys, expiry, reload and revocation.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use rcgen::{CertificateParams, KeyPair};
use tests::cluster::Cluster;
use tokio_postgres::error::SqlState;

use crate::secured::{PASSWORD, basic, demanding_passwords, file, log_in, metric, refuses, start, tool, until};

const DAY_SECONDS: f64 = 86_400.0;

/// Writes a self-signed certificate for 127.0.0.1 that ends with a year, and its key. Returns their paths.
fn self_signed(folder: &Path, year: i32) -> Result<(String, String)> {
    let (key, mut parameters) = (KeyPair::generate()?, CertificateParams::new(["127.0.0.1".to_owned()])?);
    parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
    Ok((
        file(folder, "tls.crt", &parameters.self_signed(&key)?.pem(), 0o644)?,
        file(folder, "tls.key", &key.serialize_pem(), 0o600)?,
    ))
}

async fn expiry(cluster: &Cluster, node: usize, kind: &str) -> Result<f64> {
    let name = format!("certificate_expiry_timestamp_seconds{{certificate=\"{kind}\"");
    metric(cluster, node, &name).await?.context("no metric of the expiry")
}

/// Sends SIGHUP, and waits until the outcome, which differs from the last one, shows in the metrics.
async fn reload(cluster: &Cluster, node: usize, has_failed: bool) -> Result<()> {
    cluster.hang_up(node)?;
    let expected = Some(f64::from(u8::from(has_failed)));
    until("a reload", async || {
        Ok(metric(cluster, node, "certificate_reload_failed").await? == expected)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_can_be_required_and_its_certificate_replaced() -> Result<()> {
    let mut cluster = demanding_passwords()?;
    let folder = cluster.directory().to_owned();
    let (certificate, key) = self_signed(&folder, 2001)?;
    let options = [
        "--tls-cert",
        &certificate,
        "--tls-key",
        &key,
        "--require-tls",
        "--public-metrics",
    ];
    // A certificate that has expired is served: clients decide whether they mind.
    start(&mut cluster, &options).await?;
    ensure!(expiry(&cluster, 1, "tls").await? == 978_307_200.0);
    let refused = log_in(cluster.sql_port(1), "cambium", PASSWORD).await.err();
    ensure!(refused.is_some_and(|error| error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)));
    let root = basic("cambium", PASSWORD);
    ensure!(cluster.page_with(1, "GET", "/admin/nodes", &root, "").await?.0 == 403);

    let old = file(&folder, "old.crt", &fs::read_to_string(&certificate)?, 0o644)?;
    self_signed(&folder, 2100)?;
    reload(&cluster, 1, false).await?;
    ensure!(expiry(&cluster, 1, "tls").await? == 4_102_444_800.0);
    let new = file(&folder, "new.crt", &fs::read_to_string(&certificate)?, 0o644)?;
    fs::write(&certificate, "half a file")?;
    reload(&cluster, 1, true).await?;
    let http = format!("127.0.0.1:{}", cluster.http_port(1));
    let list = |trusted: &str| tool(&["node", "list", "--http", &http, "--tls-ca", trusted], Some(PASSWORD));
    ensure!(list(&new)?.contains("active") && list(&old).is_err());
    if !tests::is_client_missing("psql") {
        let port = cluster.sql_port(1);
        let target = format!("host=127.0.0.1 port={port} user=cambium sslmode=require channel_binding=require");
        let mut psql = Command::new("psql");
        let output = psql
            .args(["-XAtc", "SHOW ssl", &target])
            .env("PGPASSWORD", PASSWORD)
            .output()?;
        ensure!(output.stdout == b"on\n", "{output:?}");
    }

    self_signed(&folder, 2100)?;
    file(&folder, "tls.key", &fs::read_to_string(&key)?, 0o644)?;
    refuses(&mut cluster, &options, "tls.key has group or world access").await?;
    refuses(&mut cluster, &["--require-tls"], "needs --tls-cert").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn node_certificates_are_renewed_and_revoked_while_nodes_run() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    cluster.options = vec!["--shards".into(), "1".into()];
    let folder = cluster.directory().join("certs");
    let path = |name: &str| folder.join(name).display().to_string();
    let copy = |from: &str, to: &str| fs::copy(path(from), path(to));
    let cert = |arguments: &[&str]| tool(&[&["cert"], arguments, &["--certs", &path("")]].concat(), None);
    let days_left = async |cluster: &Cluster, node, kind| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64();
        anyhow::Ok(((expiry(cluster, node, kind).await? - now) / DAY_SECONDS).round())
    };
    cert(&["create-ca", "--days", "500"])?;
    for node in ["1", "2", "3"] {
        cert(&["create-node", node])?;
    }
    start(&mut cluster, &["--certs", &path("node-1")]).await?;
    let first = cluster.node_address(1);
    for name in ["node-2", "node-3"] {
        start(&mut cluster, &["--certs", &path(name), "--join", &first]).await?;
    }
    cluster.settle().await?;
    ensure!(days_left(&cluster, 3, "node").await? == 365.0 && days_left(&cluster, 3, "authority").await? == 500.0);

    // The connections that are open end too, or the node would not be missed.
    cert(&["revoke", &path("node-3/node.crt")])?;
    for node in [1, 2] {
        copy("revoked.txt", &format!("node-{node}/revoked.txt"))?;
        reload(&cluster, node, false).await?;
    }
    until("node 3 is shut out", async || {
        let is_missed = cluster.get(1, "/admin/nodes/3").await?.1["is_alive"] == false;
        Ok(is_missed
            && metric(&cluster, 1, "failed_logins_total{port=\"node\"")
                .await?
                .is_some())
    })
    .await?;

    // Another node's certificate is not taken. A new one of its own lets the node back in.
    for name in ["node.crt", "node.key"] {
        copy(&format!("node-2/{name}"), &format!("node-3/{name}"))?;
    }
    reload(&cluster, 3, true).await?;
    cert(&["create-node", "3", "--days", "900", "--out", &path("renewed")])?;
    for name in ["node.crt", "node.key", "revoked.txt"] {
        copy(&format!("renewed/{name}"), &format!("node-3/{name}"))?;
    }
    reload(&cluster, 3, false).await?;
    ensure!(days_left(&cluster, 3, "node").await? == 500.0);
    cluster.settle().await?;

    let certs = ["--certs", &path("renewed")];
    fs::write(path("renewed/revoked.txt"), "node 3\n")?;
    refuses(&mut cluster, &certs, "revoked.txt:1").await?;
    let mut expired = CertificateParams::default();
    expired.not_after = (SystemTime::now() - Duration::from_secs(60)).into();
    fs::write(
        path("renewed/node.crt"),
        expired.self_signed(&KeyPair::generate()?)?.pem(),
    )?;
    refuses(&mut cluster, &certs, "node.crt expired at").await?;
    file(
        &folder,
        "node-2/node.key",
        &fs::read_to_string(path("node-2/node.key"))?,
        0o604,
    )?;
    refuses(&mut cluster, &["--certs", &path("node-2")], "chmod 600").await?;
    cluster.finish().await
}
