//! A decommissioned node lets the open transactions of its sessions finish before it stops.

use std::time::Duration;

use crate::session::Services;

/// Time between two checks of the sessions.
const PAUSE: Duration = Duration::from_millis(50);

/// Ends each session when it is outside a transaction, and returns when that has been so for all.
pub(super) async fn finish_transactions(services: &Services) {
    let mut is_logged = false;
    loop {
        let mut sessions = services.registry.all();
        sessions.iter().for_each(|session| session.end_when_idle());
        sessions.retain(|session| !session.is_terminated());
        if sessions.is_empty() {
            return;
        }
        if !std::mem::replace(&mut is_logged, true) {
            let processes: Vec<u32> = sessions.iter().map(|session| session.identity.id).collect();
            tracing::warn!(
                ?processes,
                "the node is decommissioned, and waits for open transactions"
            );
        }
        drop(sessions);
        tokio::time::sleep(PAUSE).await;
    }
}
