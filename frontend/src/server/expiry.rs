//! Expiry: when a certificate ends, as a metric and as a warning.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use chrono::{DateTime, TimeDelta, Utc};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use x509_certificate::X509Certificate;

/// How long before the end the warnings begin.
const WARNING_TIME: TimeDelta = TimeDelta::days(30);

/// The validity period of the first certificate in a file.
#[derive(Clone, Debug)]
pub(crate) struct Expiry {
    /// The metric's label.
    kind: &'static str,
    file: PathBuf,
    /// `None` if it cannot be read.
    period: Option<(DateTime<Utc>, DateTime<Utc>)>,
}

impl Expiry {
    pub(crate) fn of(kind: &'static str, file: &Path, pem: &[u8]) -> Expiry {
        let der = CertificateDer::from_pem_slice(pem).ok();
        let certificate = der.and_then(|der| X509Certificate::from_der(der).ok());
        Expiry {
            kind,
            file: file.to_owned(),
            period: certificate.map(|found| (found.validity_not_before(), found.validity_not_after())),
        }
    }

    pub(crate) fn end(&self) -> Option<DateTime<Utc>> {
        self.period.map(|(_, end)| end)
    }

    /// Fails if the certificate is not valid now.
    pub(crate) fn check(&self) -> Result<()> {
        let (file, now) = (self.file.display(), Utc::now());
        match self.period {
            Some((_, end)) if end < now => bail!("the certificate {file} expired at {end}"),
            Some((start, _)) if now < start => bail!("the certificate {file} is not valid before {start}"),
            Some(_) | None => Ok(()),
        }
    }

    /// Sets the metric, and logs a certificate that is not valid or soon will not be.
    pub(super) fn report(&self) {
        let file = self.file.display();
        let gauge = metrics::gauge!("cambium_certificate_expiry_timestamp_seconds", "certificate" => self.kind);
        gauge.set(self.end().map_or(f64::NAN, |end| end.timestamp() as f64));
        let advice = "replace it, and send the node SIGHUP";
        match (self.check(), self.end()) {
            (Err(error), _) => tracing::error!("{error}: {advice}"),
            (Ok(()), None) => tracing::warn!("cannot tell when the certificate {file} expires"),
            (Ok(()), Some(end)) if end - Utc::now() < WARNING_TIME => {
                tracing::warn!("the certificate {file} expires at {end}: {advice}");
            }
            (Ok(()), Some(_)) => {}
        }
    }
}
