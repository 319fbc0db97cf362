//! Listen: accepts connections on the node port, and logs those that fail the TLS handshake.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::STRANGERS_MAX;
use super::lobby::Lobby;
use super::security::Security;
use super::stream::Stream;

/// How long a silent connection keeps its seat when others wait for one.
const SILENT_GRACE: Duration = Duration::from_millis(250);
/// How long a connection lasts that is not of a member. A request to join is answered well within it.
const STRANGER_TIMEOUT: Duration = Duration::from_secs(30);
/// How often the same refusal is logged: a node that is refused tries again several times a second.
const REFUSALS_EVERY: Duration = Duration::from_secs(60);
/// Different refusals that are logged in that time, at most.
const REFUSALS_MAX: usize = 256;

/// When each host was last logged with each reason.
#[derive(Default)]
struct Refusals(Mutex<HashMap<(IpAddr, String), Instant>>);

impl Refusals {
    fn log(&self, address: SocketAddr, error: &std::io::Error) {
        metrics::counter!("cambium_failed_logins_total", "port" => "node").increment(1);
        let key = (address.ip(), error.to_string());
        let mut logged = self.0.lock();
        logged.retain(|_, at| at.elapsed() < REFUSALS_EVERY);
        if logged.len() < REFUSALS_MAX && !logged.contains_key(&key) {
            logged.insert(key, Instant::now());
            tracing::warn!(%address, %error, "connections to the node port are refused");
        }
    }
}

/// Takes connections; handshakes go on side by side.
pub(super) async fn listen(listener: TcpListener, security: Security, sender: mpsc::Sender<Stream>) {
    let lobby = Lobby::new(listener, STRANGERS_MAX, SILENT_GRACE, STRANGER_TIMEOUT);
    let refusals = Arc::new(Refusals::default());
    loop {
        let (stream, address, seat) = lobby.accept().await;
        let (security, sender, refusals) = (security.clone(), sender.clone(), refusals.clone());
        tokio::spawn(async move {
            match Stream::accept(stream, &security, seat).await {
                // Fails if the node is shutting down.
                Ok(Some(stream)) => drop(sender.send(stream).await),
                Ok(None) => {}
                Err(error) => refusals.log(address, &error),
            }
        });
    }
}
