//! Peers: the sessions of all nodes as one, so that a client need not know which node it is connected to.
//!
//! ```text
//!   pg_stat_activity                      any node ── Activities ──► all nodes
//!   pg_cancel_backend, CancelRequest      any node ── Signal, Cancel ──► the session's node: its number says which
//!   advisory locks, NOTIFY                any node ── Home ──► home ── Held, Deliver ──► all nodes
//! ```
//! The home is the node that leads the meta group ([`txn::Node::home_term`]). A node that is alone asks nobody.

pub mod message;
mod post;
mod service;
mod temporary;

use std::sync::Arc;
use std::time::Duration;

use planner::catalog::role::SIGNAL_BACKEND;
use planner::system::Activity;
use txn::{ServiceId, TxnError, node_of_session};

use crate::session::Services;
use crate::session::shared::{Shared, Stop};
use message::{Answer, Ask, HomeAsk, Signalled};

pub use post::{Posts, notify};

/// The service of these messages.
const SERVICE: ServiceId = ServiceId(31);
/// How long a node is given to answer what never waits.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long a home is looked for.
const PATIENCE: Duration = Duration::from_secs(10);

/// Begins to answer other nodes, and to look after what their sessions leave behind.
pub fn start(services: &Arc<Services>) {
    service::start(services);
    crate::session::advisory::start(services);
    temporary::start(services);
}

/// Asks a node something it answers at once.
///
/// # Errors
/// [`TxnError::Unavailable`] if it does not.
pub(crate) async fn ask(services: &Services, peer: u64, ask: Ask) -> Result<Answer, TxnError> {
    let asked = services.planner.node.ask_peer(peer, SERVICE, encode(&ask)?, TIMEOUT);
    decode(&asked.await.map_err(|_| TxnError::Unavailable)?)
}

/// Asks the home, which may take its time.
///
/// # Errors
/// [`TxnError::NoLeader`] if there is none.
pub(crate) async fn ask_home(services: &Services, ask: HomeAsk) -> Result<Answer, TxnError> {
    let body = encode(&Ask::Home(ask))?;
    decode(&services.planner.node.ask_home(SERVICE, body, PATIENCE).await?)
}

fn encode<T: serde::Serialize>(message: &T) -> Result<bytes::Bytes, TxnError> {
    let encoded = serde_json::to_vec(message);
    encoded
        .map(Into::into)
        .map_err(|error| TxnError::Limit(format!("a message cannot be encoded: {error}")))
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, TxnError> {
    serde_json::from_slice(bytes)
        .map_err(|error| TxnError::Corrupted(format!("a message of another node is damaged: {error}")))
}

/// What the sessions of all nodes do. Who does not answer is left out; `pg_stat_activity` says so.
pub async fn activities(services: &Services) -> Vec<Activity> {
    let mut activities = activities_here(services);
    let peers = services.planner.node.peers();
    let asked = peers.into_iter().map(|peer| ask(services, peer, Ask::Activities));
    for answer in futures::future::join_all(asked).await {
        if let Ok(Answer::Activities(found)) = answer {
            activities.extend(found);
        }
    }
    activities
}

fn activities_here(services: &Services) -> Vec<Activity> {
    let sessions = services.registry.all();
    sessions.iter().map(|session| session.as_activity()).collect()
}

/// Cancels the statement of a session of any node, or ends the session.
///
/// # Errors
/// [`TxnError::Unavailable`] if its node does not answer.
pub async fn signal(services: &Services, by: &Shared, session: u32, stop: Stop) -> Result<Signalled, TxnError> {
    let role = (!by.is_superuser()).then(|| by.roles().current());
    if is_here(services, session) {
        return Ok(signal_here(services, session, stop, role));
    }
    let signal = Ask::Signal {
        session,
        is_final: stop == Stop::Terminate,
        role,
    };
    match ask(services, node_of_session(session), signal).await? {
        Answer::Signal(signalled) => Ok(signalled),
        other => Err(other.unexpected()),
    }
}

/// Whether a session could be of this node, or of no node there is.
fn is_here(services: &Services, session: u32) -> bool {
    let node = &services.planner.node;
    node.has_numbered(session) || !node.peers().contains(&node_of_session(session))
}

fn signal_here(services: &Services, session: u32, stop: Stop, role: Option<u32>) -> Signalled {
    let Some(target) = services.registry.get(session) else {
        return Signalled::Nobody;
    };
    let (catalog, owner) = (
        services.planner.last_catalog().unwrap_or_default(),
        target.roles().authenticated,
    );
    let may_signal = |role| catalog.has_role(role, owner) || catalog.has_role(role, SIGNAL_BACKEND);
    if role.is_some_and(|role| catalog.is_superuser(owner) || !may_signal(role)) {
        return Signalled::Forbidden;
    }
    target.stop(stop);
    if stop == Stop::Cancel {
        services.planner.node.cancel(session);
    }
    Signalled::Sent
}

/// Carries out a client's cancel request, which may have come to another node than the session's. It is ignored unless the
/// secret is right.
pub async fn cancel(services: &Services, session: u32, secret: &[u8]) {
    if is_here(services, session) {
        cancel_here(services, session, secret);
        return;
    }
    let secret = secret.to_vec();
    let cancelled = ask(services, node_of_session(session), Ask::Cancel { session, secret });
    if let Err(error) = cancelled.await {
        tracing::debug!(session, %error, "a cancel request does not reach its session");
    }
}

fn cancel_here(services: &Services, session: u32, secret: &[u8]) {
    if services.registry.cancel(session, secret) {
        services.planner.node.cancel(session);
    }
}
