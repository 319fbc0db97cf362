//! Node port: where other nodes connect, and what they are told about this one.

use std::io::ErrorKind;
use std::net::SocketAddr;

use anyhow::{Result, bail};
use tokio::net::TcpListener;
use txn::cluster::NodeAddresses;
use txn::network::{NetworkConfig, NetworkError, Security};

use super::Authentication;
use super::access::OFF;
use super::options::Start;
use super::run::bind;

/// Where a node listens for others if nothing else is said.
const DEFAULT: &str = "127.0.0.1:7070";

/// What a node lacks that demands passwords and has an unprotected node port.
const NEEDS_CREDENTIAL: &str =
    "where passwords are demanded, nodes need --certs DIR or --cluster-secret-file FILE to talk to each other";

/// The port for other nodes, and its protection.
pub struct NodePort {
    /// `None` where it is switched off, lacks a credential, or a single node found it taken.
    listener: Option<TcpListener>,
    security: Security,
    lacks_credential: bool,
}

impl NodePort {
    /// Listens. A node that demands passwords and has no credential for this port leaves it closed: whoever joined would
    /// get all the data.
    ///
    /// # Errors
    /// With a sentence for the operator, unless the node may do without the port.
    pub async fn bind(start: &Start, security: Security, authentication: Authentication) -> Result<NodePort> {
        let demands_passwords = authentication == Authentication::Scram;
        let is_off = start.node.as_deref() == Some(OFF);
        let lacks_credential = !is_off && demands_passwords && matches!(security, Security::Loopback);
        let listener = if is_off || lacks_credential {
            match (!start.join.is_empty(), is_off) {
                (true, true) => bail!("--join and --node off exclude each other"),
                (true, false) => bail!("--join: {NEEDS_CREDENTIAL}"),
                (false, true) => {}
                (false, false) => tracing::warn!("the node port stays closed: {NEEDS_CREDENTIAL}"),
            }
            None
        } else {
            if demands_passwords && matches!(security, Security::Insecure) {
                tracing::warn!("--insecure-node-port: whoever reaches the node port gets all data without a password");
            }
            Self::listen(start).await?
        };
        Ok(NodePort {
            listener,
            security,
            lacks_credential,
        })
    }

    /// Returns a function that words an error of opening the node for the operator.
    pub fn explainer(&self) -> impl Fn(NetworkError) -> anyhow::Error + use<> {
        let lacks_credential = self.lacks_credential;
        move |error| match error {
            NetworkError::NoPort(node) if lacks_credential => {
                anyhow::anyhow!("the data directory is that of node {node} of a cluster: {NEEDS_CREDENTIAL}")
            }
            other => other.into(),
        }
    }

    async fn listen(start: &Start) -> Result<Option<TcpListener>> {
        if let Some(address) = &start.node {
            return Ok(Some(bind("node", address).await?));
        }
        match TcpListener::bind(DEFAULT).await {
            Ok(listener) => Ok(Some(listener)),
            // Several single nodes on a machine are common, and most of them never have company.
            Err(error) if error.kind() == ErrorKind::AddrInUse && start.join.is_empty() => {
                tracing::warn!(
                    "port {DEFAULT} is in use: no node can join this one; choose another port with --node HOST:PORT"
                );
                Ok(None)
            }
            Err(_) => Ok(Some(bind("node", DEFAULT).await?)),
        }
    }

    /// A node that nobody is to reach, and that reaches nobody.
    pub fn closed() -> NetworkConfig {
        NetworkConfig {
            listener: None,
            is_apart: true,
            addresses: NodeAddresses::default(),
            security: Security::Loopback,
            join: Vec::new(),
            repairs: Default::default(),
            domain: None,
            hold_version: None,
        }
    }

    /// What the cluster has to know of this node, which also listens at these addresses.
    ///
    /// # Errors
    /// An address that others could not dial.
    pub fn config(self, start: &Start, sql: SocketAddr, http: Option<SocketAddr>) -> Result<NetworkConfig> {
        let join: Vec<String> = start.join.iter().map(|seed| seed.trim().to_owned()).collect();
        if let Some(join) = join.iter().find(|join| !is_address(join)) {
            bail!("--join {join}: expected HOST:PORT");
        }
        let node = match &self.listener {
            Some(listener) => advertised(start.advertise.as_deref(), listener.local_addr()?)?,
            None => String::new(),
        };
        let host = node.rsplit_once(':').map_or("", |(host, _)| host);
        let elsewhere = |address: SocketAddr| {
            if address.ip().is_unspecified() && !host.is_empty() {
                format!("{host}:{}", address.port())
            } else {
                address.to_string()
            }
        };
        Ok(NetworkConfig {
            listener: self.listener,
            is_apart: false,
            addresses: NodeAddresses {
                sql: elsewhere(sql),
                http: http.map(elsewhere).unwrap_or_default(),
                node,
            },
            security: self.security,
            join,
            repairs: Default::default(),
            domain: start.domain.clone(),
            hold_version: start.hold_version.map(txn::Version),
        })
    }
}

/// Where others are told to connect.
fn advertised(wanted: Option<&str>, bound: SocketAddr) -> Result<String> {
    let Some(wanted) = wanted else {
        if bound.ip().is_unspecified() {
            bail!(
                "--node {bound}: other nodes cannot dial that; say where they reach this one with --advertise HOST:PORT"
            );
        }
        return Ok(bound.to_string());
    };
    match wanted.rsplit_once(':') {
        Some((host, "0")) if !host.is_empty() => Ok(format!("{host}:{}", bound.port())),
        Some(_) if is_address(wanted) => Ok(wanted.to_owned()),
        Some(_) | None => bail!("--advertise {wanted}: expected HOST:PORT"),
    }
}

/// Whether it looks like HOST:PORT; the host may get its address later.
fn is_address(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn others_are_told_an_address_they_can_dial() {
        let bound: SocketAddr = "10.0.0.1:7071".parse().unwrap();
        let anywhere: SocketAddr = "0.0.0.0:7071".parse().unwrap();
        assert_eq!(advertised(None, bound).unwrap(), "10.0.0.1:7071");
        assert_eq!(advertised(Some("db1:0"), anywhere).unwrap(), "db1:7071");
        assert_eq!(advertised(Some("[::1]:9"), anywhere).unwrap(), "[::1]:9");
        for wrong in [None, Some("db1"), Some(":7070"), Some("db1:port")] {
            assert!(advertised(wrong, anywhere).is_err(), "{wrong:?}");
        }
    }
}
