//! Server: the listeners, what connections share, and how it all ends.

pub mod access;
pub mod admin;
pub(crate) mod authorize;
mod auto_analyze;
mod bounds;
pub mod credentials;
pub mod damage;
pub(crate) mod expiry;
mod gauges;
pub mod http;
pub mod http_port;
mod initial_password;
mod leaving;
pub mod log;
pub mod memory;
pub(crate) mod node_credentials;
pub mod node_port;
pub mod options;
pub mod overload;
mod own_session;
mod reload;
pub mod repair;
pub mod run;
pub(crate) mod secrets;
pub mod tls;

use std::sync::Arc;
use std::time::Duration;

use crate::session::Services;

pub use options::{Options, Start};
pub use run::{check, run};

/// How clients without a password are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authentication {
    /// Trusted if they come over loopback.
    Trust,
    /// Refused.
    Scram,
}

/// What connections share.
pub struct Server {
    /// What sessions share.
    pub services: Arc<Services>,
    /// Policy.
    pub authentication: Authentication,
    /// How long a client may take to log in.
    pub authentication_timeout: Duration,
    /// TLS, if there is a certificate.
    pub tls: Option<Arc<tls::Tls>>,
}
