//! Watch: the home looks whether the nodes whose sessions hold advisory locks still know of them.
//!
//! ```text
//!   the table has locks of sessions of node 2 ── Held ──► node 2
//!   a lock in the table that node 2 does not know, twice      its answer was lost, or its session ended badly: it is free
//!   no answer for LOST_AFTER                                  all of node 2 are free
//!   node 2 answers again and still counts on some             they are taken again; where somebody else has one, its session ends
//! ```

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;
use txn::node_of_session;

use super::table::Hold;
use super::{LOST_AFTER, Services};
use crate::peers::message::{Answer, Ask};
use crate::session::shared::Stop;

/// How often nodes are asked.
const EVERY: Duration = Duration::from_secs(1);

/// What was found in earlier rounds.
#[derive(Default)]
struct Known {
    /// Since when nodes do not answer.
    silent: HashMap<u64, Instant>,
    /// Nodes whose locks were freed because of that.
    lost: BTreeSet<u64>,
    /// Locks in the table that their nodes did not know the last time.
    unknown: Vec<Hold>,
}

/// Starts the node's task.
pub(super) fn start(services: &Arc<Services>) {
    let services = Arc::downgrade(services);
    tokio::spawn(async move {
        let mut known = Known::default();
        loop {
            tokio::time::sleep(EVERY).await;
            let Some(services) = Weak::upgrade(&services) else {
                return;
            };
            round(&services, &mut known).await;
        }
    });
}

async fn round(services: &Arc<Services>, known: &mut Known) {
    let advisory = &services.registry.advisory;
    let node = &services.planner.node;
    let term = node.home_term();
    let term = term.filter(|term| *term == advisory.table_term.load(std::sync::atomic::Ordering::Acquire));
    let Some(term) = term else {
        *known = Known::default();
        return;
    };
    let mut of_node: BTreeMap<u64, Vec<Hold>> = known.lost.iter().map(|node| (*node, Vec::new())).collect();
    for hold in advisory.table.lock().holds() {
        if !node.has_numbered(hold.session) {
            of_node.entry(node_of_session(hold.session)).or_default().push(hold);
        }
    }
    let before = std::mem::take(&mut known.unknown);
    let asked = of_node
        .into_iter()
        .map(|(peer, held)| async move { (peer, crate::peers::ask(services, peer, Ask::Held(term)).await, held) });
    for (peer, answer, held) in futures::future::join_all(asked).await {
        let Ok(Answer::Held { holds, asking }) = answer else {
            let since = *known.silent.entry(peer).or_insert_with(Instant::now);
            if since.elapsed() >= LOST_AFTER && known.lost.insert(peer) {
                tracing::warn!(
                    node = peer,
                    "a node does not answer: advisory locks of its sessions are freed"
                );
                advisory.table.lock().free(|hold| node_of_session(hold.session) == peer);
            }
            continue;
        };
        known.silent.remove(&peer);
        let is_unknown = |hold: &Hold| !holds.contains(hold) && !asking.contains(&hold.session);
        for hold in held.into_iter().filter(is_unknown) {
            if before.contains(&hold) {
                advisory.table.lock().give(&hold);
            } else {
                known.unknown.push(hold);
            }
        }
        if known.lost.remove(&peer) {
            let lost: Vec<u32> = {
                let mut table = advisory.table.lock();
                let lost = holds.iter().filter(|hold| !table.try_take(hold));
                lost.map(|hold| hold.session).collect()
            };
            end_sessions(services, lost).await;
        }
    }
}

/// Ends sessions that count on a lock somebody else has (A3).
pub(super) async fn end_sessions(services: &Arc<Services>, lost: Vec<u32>) {
    for session in lost {
        tracing::warn!(session, "a session has lost an advisory lock, and is ended");
        if let Some(shared) = services.registry.get(session) {
            shared.stop(Stop::Terminate);
        } else if let Err(error) = crate::peers::ask(services, node_of_session(session), Ask::End(session)).await {
            // It is asked for its locks again by the next home.
            tracing::warn!(session, %error, "a session that lost an advisory lock does not know of it");
        }
    }
}
