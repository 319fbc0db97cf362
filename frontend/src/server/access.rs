//! Options of `cambium start` that say who may connect, and how.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;

/// The value of `--http` and `--node` that closes the port.
pub const OFF: &str = "off";
/// PostgreSQL's default of `superuser_reserved_connections`.
const RESERVED_DEFAULT: usize = 3;

/// Credentials, TLS and bounds on connections.
#[derive(Clone, Debug, Args)]
pub struct Access {
    /// Gives the role `cambium` the password in this file, if it has none [default: $CAMBIUM_INITIAL_PASSWORD]
    #[arg(long, value_name = "FILE")]
    pub initial_password_file: Option<PathBuf>,
    /// A secret that all nodes share, in place of --certs [default: $CAMBIUM_CLUSTER_SECRET]
    #[arg(long, value_name = "FILE")]
    pub cluster_secret_file: Option<PathBuf>,
    /// Refuses SQL sessions and HTTP requests without TLS, except /health and /ready.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_value_t = false, default_missing_value = "true",
          action = clap::ArgAction::Set)]
    pub require_tls: bool,
    /// Serves /metrics without a password, and without TLS.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_value_t = false, default_missing_value = "true",
          action = clap::ArgAction::Set)]
    pub public_metrics: bool,
    /// More names that HTTP requests over loopback may have as their Host, such as that of a proxy.
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    pub http_host: Vec<String>,
    /// Connections of --max-connections that only superusers get [default: 3, or fewer to leave one for others]
    #[arg(long, value_name = "COUNT")]
    pub superuser_reserved_connections: Option<usize>,
    /// Seconds after which a SQL client that has not logged in, or an idle HTTP connection, is closed.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub authentication_timeout: u64,
}

impl Access {
    /// Returns `--authentication-timeout`.
    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.authentication_timeout)
    }

    /// Returns how many of so many sessions are kept for superusers.
    ///
    /// # Errors
    /// If the option leaves none for other roles.
    pub fn reserved_count(&self, session_count: usize) -> Result<usize> {
        let Some(reserved) = self.superuser_reserved_connections else {
            return Ok(RESERVED_DEFAULT.min(session_count.saturating_sub(1)));
        };
        ensure!(
            reserved < session_count,
            "--superuser-reserved-connections {reserved} must be less than --max-connections {session_count}"
        );
        Ok(reserved)
    }
}
