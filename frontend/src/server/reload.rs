//! Reload: reads all certificates again on SIGHUP, and keeps reporting when they expire.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;

use super::node_credentials::CertificateFiles;
use super::tls::Tls;

/// Time between two warnings about the same certificate.
const REPORT_INTERVAL: Duration = Duration::from_secs(12 * 3600);

/// Reports the certificates now, and watches them until the task is aborted.
pub(super) fn watch(tls: Option<Arc<Tls>>, mut node: Option<CertificateFiles>) -> Result<JoinHandle<()>> {
    let mut hangup = signal(SignalKind::hangup())?;
    report(tls.as_deref(), node.as_ref());
    Ok(tokio::spawn(async move {
        loop {
            let mut results = Vec::new();
            if tokio::time::timeout(REPORT_INTERVAL, hangup.recv()).await.is_ok() {
                // Each by itself: a bad file of one kind does not hold back the other.
                results.extend(tls.as_ref().map(|tls| ("tls", tls.reload())));
                results.extend(node.as_mut().map(|node| ("node", node.reload())));
            }
            report(tls.as_deref(), node.as_ref());
            for (certificate, result) in results {
                let gauge = metrics::gauge!("cambium_certificate_reload_failed", "certificate" => certificate);
                gauge.set(f64::from(u8::from(result.is_err())));
                match result {
                    Ok(()) => tracing::info!(certificate, "certificates are reloaded"),
                    Err(error) => {
                        let error = format!("{error:#}");
                        tracing::error!(certificate, error, "certificates are not reloaded; the old ones stay");
                    }
                }
            }
        }
    }))
}

fn report(tls: Option<&Tls>, node: Option<&CertificateFiles>) {
    if let Some(tls) = tls {
        tls.offer().expiry.report();
    }
    for expiry in node.iter().flat_map(|node| &node.expiries) {
        expiry.report();
    }
}
