//! HTTP: health, readiness and metrics of this node; [`super::admin`] has the pages about the cluster.
//!
//! The port has a thread of its own, so that probes are answered whatever the session threads do.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use anyhow::Context;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Router, middleware};
use futures::FutureExt;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use txn::Node;
use txn::cluster::Readiness;
use txn::threads::run_on;

use super::authorize::authorize;
use super::http_port::HttpPort;
use super::overload::add_disk_warning;
use super::{Authentication, Server};
use crate::session::registry::Registry;

/// Upper bounds of a histogram's buckets, in seconds: from a commit in memory to a lock that somebody forgot.
const BUCKETS: [f64; 12] = [0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 60.0];
/// Histograms keep every value until they are asked for, or tidied up.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// How long `/ready` waits for the session threads. Their own check takes a second at most.
const READY_TIMEOUT: Duration = Duration::from_secs(2);

/// What the pages show.
#[derive(Clone)]
pub struct Pages {
    /// Damage and rebuilds of the node.
    pub repairs: txn::cluster::Repairs,
    /// Whether clients are served.
    pub is_ready: Arc<AtomicBool>,
    /// Metrics.
    pub metrics: PrometheusHandle,
    /// Sessions.
    pub registry: Arc<Registry>,
    /// The node, once it is open.
    pub node: Arc<OnceLock<Weak<Node>>>,
    /// What connections share, once the catalog is read.
    pub server: Arc<OnceLock<Weak<Server>>>,
    /// Whether passwords are demanded.
    pub authentication: Authentication,
    /// Whether `/metrics` needs none even so.
    pub has_public_metrics: bool,
}

impl Pages {
    /// The node, while it is open.
    pub fn node(&self) -> Option<Arc<Node>> {
        self.node.get()?.upgrade()
    }

    /// What connections share, while the node serves.
    pub fn server(&self) -> Option<Arc<Server>> {
        self.server.get()?.upgrade()
    }
}

/// The process's metrics. There is one recorder, however many nodes a test starts.
///
/// # Errors
/// When something else in the process records metrics.
pub fn metrics() -> anyhow::Result<PrometheusHandle> {
    static HANDLE: Mutex<Option<PrometheusHandle>> = Mutex::new(None);
    let mut handle = HANDLE.lock();
    match &*handle {
        Some(handle) => Ok(handle.clone()),
        None => {
            let new = PrometheusBuilder::new()
                .set_buckets(&BUCKETS)?
                .install_recorder()
                .context("cannot install the metrics recorder")?;
            Ok(handle.insert(new).clone())
        }
    }
}

/// Serves the pages on a thread of their own, until the returned task is aborted. Without a port, the metrics still need their
/// upkeep.
///
/// # Errors
/// The system gives no thread.
pub fn start(port: Option<HttpPort>, pages: Pages) -> anyhow::Result<JoinHandle<()>> {
    let (metrics, router) = (pages.metrics.clone(), router(pages));
    let (running, stopped) = oneshot::channel::<()>();
    if let Some(port) = port {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .thread_name("http")
            .enable_all()
            .build()?;
        std::thread::Builder::new().name("http".into()).spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    Err(error) = port.serve(router) => tracing::error!(%error, "the HTTP port is closed"),
                    _ = stopped => {}
                }
            });
        })?;
    }
    Ok(tokio::spawn(async move {
        let _running = running;
        loop {
            tokio::time::sleep(UPKEEP_INTERVAL).await;
            metrics.run_upkeep();
        }
    }))
}

/// Health, readiness and metrics are answered by the port's thread, and all else by the caller's: the session threads.
fn router(pages: Pages) -> Router {
    let sessions = Handle::current();
    let guard = middleware::from_fn_with_state(pages.clone(), authorize);
    let metrics_route = match pages.has_public_metrics {
        true => get(metrics_page),
        false => get(metrics_page).route_layer(guard.clone()),
    };
    Router::new()
        .merge(super::admin::router().route_layer(guard))
        .merge(crate::console::router(&pages))
        .merge(crate::api::router(&pages))
        .layer(middleware::from_fn_with_state(sessions.clone(), on_session_threads))
        .route("/health", get(health))
        .route(
            "/ready",
            get(move |State(pages): State<Pages>| ready(pages, sessions.clone())),
        )
        .route("/metrics", metrics_route)
        .with_state(pages)
}

async fn on_session_threads(State(sessions): State<Handle>, request: Request, next: Next) -> Response {
    let response = run_on(&sessions, next.run(request)).await;
    response.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

/// Whether the process is worth keeping: its storage has not failed.
async fn health(State(pages): State<Pages>) -> impl IntoResponse {
    let failure = pages.node().and_then(|node| node.failed().now_or_never());
    let version = env!("CARGO_PKG_VERSION");
    let mut page = serde_json::json!({ "status": "ok", "version": version });
    if let Some(node) = pages.node() {
        add_disk_warning(&node, &mut page);
    }
    if super::repair::add_to_health(pages.repairs.status(), &mut page) {
        return (StatusCode::SERVICE_UNAVAILABLE, axum::Json(page));
    }
    if let Some(page) = pages.node().and_then(|node| super::damage::health(&node)) {
        return (StatusCode::SERVICE_UNAVAILABLE, axum::Json(page));
    }
    match failure {
        None => (StatusCode::OK, axum::Json(page)),
        Some(error) => (
            StatusCode::SERVICE_UNAVAILABLE,
            axum::Json(serde_json::json!({ "status": "failed", "version": version, "error": error })),
        ),
    }
}

/// Whether clients are served, and linearizable reads are possible; which shards cannot be read.
async fn ready(pages: Pages, sessions: Handle) -> impl IntoResponse {
    let checked = match pages.node() {
        Some(node) if pages.is_ready.load(Ordering::Acquire) => {
            let checked = run_on(&sessions, async move { node.readiness().await });
            tokio::time::timeout(READY_TIMEOUT, checked)
                .await
                .ok()
                .and_then(Result::ok)
        }
        // It starts, or stops.
        Some(_) | None => Some(Readiness::default()),
    };
    let is_overloaded = checked.is_none();
    let Readiness { is_ready, missing } = checked.unwrap_or_default();
    let status = if is_ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let mut page = serde_json::json!({ "ready": is_ready, "shards_missing": missing });
    if is_overloaded {
        page["overloaded"] = true.into();
    }
    if let Some(node) = pages.node() {
        add_disk_warning(&node, &mut page);
    }
    (status, axum::Json(page))
}

async fn metrics_page(State(pages): State<Pages>) -> Response {
    // It reads RocksDB, which may take longer than a probe can wait.
    match tokio::task::spawn_blocking(move || render_metrics(&pages)).await {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

fn render_metrics(pages: &Pages) -> String {
    // Gauges get a recorder of their own for each page: the one that stays would show for ever what was true once.
    let now = PrometheusBuilder::new().build_recorder();
    ::metrics::with_local_recorder(&now, || {
        ::metrics::gauge!("cambium_connections").set(pages.registry.count() as f64);
        super::repair::gauges(&pages.repairs.status());
        if let Some(node) = pages.node() {
            super::admin::gauges(&node);
            for part in node.memory_use() {
                ::metrics::gauge!("cambium_memory_used_bytes", "part" => part.part).set(part.used_bytes as f64);
                ::metrics::gauge!("cambium_memory_limit_bytes", "part" => part.part).set(part.limit_bytes as f64);
            }
        }
    });
    pages.metrics.render() + &now.handle().render() + &super::gauges::render(pages)
}
