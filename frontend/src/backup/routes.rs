//! The routes by which `cambium backup` reads a snapshot. None uses a safe method, so `authorize.rs` guards all as changes.
//!
//! ```text
//!   POST   /admin/snapshots            takes a snapshot
//!   POST   /admin/snapshots/ID/scan    begins a scan of it, in place of the previous one
//!   POST   /admin/snapshots/ID/next    the next batch of that scan
//!   POST   /admin/snapshots/ID/renew   keeps it; without any request it is released after two minutes
//!   DELETE /admin/snapshots/ID         releases it
//! ```
//!
//! One long response would end whenever the client's storage stalls for longer than the port's timeout.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{delete, post};
use axum::{Extension, Json, Router};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use txn::TxnError;
use txn::backup::{Description, Older, Scan, Section, Snapshot};

use crate::server::admin::{Refusal, open_node};
use crate::server::http::Pages;

pub(super) const ROUTE: &str = "/admin/snapshots";
/// How long a client that has died holds garbage collection back.
pub(super) const LEASE: Duration = Duration::from_secs(120);
/// Snapshots of one node. Another one replaces the one that was used longest ago.
const SNAPSHOTS_MAX: usize = 8;

/// Names a snapshot on one node. It is random, so that it does not name another after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct SnapshotId(pub(super) u64);

/// The answer to a request for a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Opened {
    pub(super) id: SnapshotId,
    pub(super) description: Description,
}

/// The arguments of [`Snapshot::scan`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ScanRequest {
    pub(super) section: Section,
    pub(super) since: u64,
    pub(super) older: Older,
}

#[derive(Default)]
struct Leases(Mutex<HashMap<SnapshotId, Lease>>);

struct Lease {
    snapshot: Snapshot,
    scan: Option<Scan>,
    ends: Instant,
}

type Shared = Extension<Arc<Leases>>;

/// The routes, without a check of who asks.
pub(crate) fn router() -> Router<Pages> {
    Router::new()
        .route(ROUTE, post(open))
        .route("/admin/snapshots/{id}", delete(release))
        .route("/admin/snapshots/{id}/scan", post(scan))
        .route("/admin/snapshots/{id}/next", post(next))
        .route("/admin/snapshots/{id}/renew", post(renew))
        .layer(Extension(Arc::new(Leases::default())))
}

impl Leases {
    fn insert(&self, snapshot: Snapshot) -> SnapshotId {
        let id = SnapshotId(rand::random());
        let mut leases = self.0.lock();
        let oldest = leases.iter().min_by_key(|(_, lease)| lease.ends).map(|(id, _)| *id);
        if let Some(oldest) = oldest.filter(|_| leases.len() >= SNAPSHOTS_MAX) {
            leases.remove(&oldest);
        }
        let (scan, ends) = (None, Instant::now() + LEASE);
        leases.insert(id, Lease { snapshot, scan, ends });
        id
    }

    /// Renews a lease, and uses it.
    fn with<T>(&self, id: SnapshotId, action: impl FnOnce(&mut Lease) -> T) -> Result<T, Refusal> {
        let mut leases = self.0.lock();
        let Some(lease) = leases.get_mut(&id) else {
            let text = "the backup's snapshot is gone: the node has restarted, or has released it as unused";
            return Err(Refusal(StatusCode::NOT_FOUND, text.into()));
        };
        lease.ends = Instant::now() + LEASE;
        Ok(action(lease))
    }

    /// Releases a snapshot if its lease has ended; otherwise returns when it will.
    fn maybe_expire(&self, id: SnapshotId) -> Option<Instant> {
        let mut leases = self.0.lock();
        let ends = leases.get(&id)?.ends;
        if ends <= Instant::now() {
            tracing::warn!("a backup has gone silent, and its snapshot is released");
            leases.remove(&id);
        }
        Some(ends)
    }
}

async fn expire(leases: Weak<Leases>, id: SnapshotId) {
    while let Some(ends) = leases.upgrade().and_then(|leases| leases.maybe_expire(id)) {
        tokio::time::sleep_until(ends).await;
    }
}

async fn open(State(pages): State<Pages>, Extension(leases): Shared) -> Result<Json<Opened>, Refusal> {
    let node = open_node(&pages)?;
    let snapshot = Box::pin(Snapshot::open(&node)).await?;
    let description = snapshot.description().clone();
    let id = leases.insert(snapshot);
    tokio::spawn(expire(Arc::downgrade(&leases), id));
    Ok(Json(Opened { id, description }))
}

async fn scan(
    Extension(leases): Shared,
    Path(id): Path<SnapshotId>,
    Json(request): Json<ScanRequest>,
) -> Result<(), Refusal> {
    let begin = |lease: &mut Lease| -> Result<(), TxnError> {
        lease.scan = Some(lease.snapshot.scan(request.section, request.since, request.older)?);
        Ok(())
    };
    Ok(leases.with(id, begin)??)
}

async fn next(Extension(leases): Shared, Path(id): Path<SnapshotId>) -> Result<Bytes, Refusal> {
    // Taken out, so that a request that fails or is dropped ends the scan, and no later one skips records.
    let scan = leases.with(id, |lease| lease.scan.take())?;
    let mut scan = scan.ok_or_else(|| Refusal(StatusCode::CONFLICT, "no scan is running".into()))?;
    let batch = scan.next_batch().await?;
    leases.with(id, |lease| lease.scan = (!batch.is_last).then_some(scan))?;
    Ok(batch.encode()?)
}

async fn renew(Extension(leases): Shared, Path(id): Path<SnapshotId>) -> Result<(), Refusal> {
    leases.with(id, |_| ())
}

async fn release(Extension(leases): Shared, Path(id): Path<SnapshotId>) {
    leases.0.lock().remove(&id);
}
