//! Admin API: the cluster over HTTP, on every node.
//!
//! ```text
//!   GET    /admin/cluster                     everything: nodes, shards, replicas, moves, settings
//!   GET    /admin/health                      what is not as it should be; 503 where a shard is not available
//!   GET    /admin/nodes[/ID[/health]]         POST /admin/nodes  registers one or a list (they still have to be started with --join)
//!   DELETE /admin/nodes/ID                    decommissions; POST /admin/nodes/ID/drain and /activate
//!   GET    /admin/shards[/ID[/health]]        GET /admin/moves
//!   POST   /admin/shards/ID/split             begins to split a shard in two
//!   GET    /admin/replicas[/SHARD/NODE]       PUT and DELETE /admin/replicas/SHARD/NODE  move one there, and away from there
//!   GET    /admin/settings                    PUT /admin/settings  {"replicas": 3, "dead_ms": 300000, …}
//!   POST   /admin/orders                      any of these at once: [{"drain": 2}, {"split": 1}, {"move": {"shard": 1, "to": 4}}, …]
//!   GET    /admin/digests                     this node's replicas, a hash each: equal wherever as much is applied
//!   POST   /admin/snapshots…                  what `cambium backup` reads; see `backup/routes.rs`
//! ```
//!
//! Who may use these routes is decided in `authorize.rs`.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use txn::cluster::{NewSettings, NodeAddresses, NodeDescription, NodeRecord, NodeStatus, Overview};
use txn::{Node, TxnError};

use super::http::Pages;
use crate::orders::{Move, Order};

/// The route that only looks, and is guarded like a change.
pub(super) const DIGESTS: &str = "/admin/digests";
/// The state of a node that is out of the cluster for ever.
const HAS_LEFT: &str = "decommissioned";

/// The routes, without a check of who asks.
pub(super) fn router() -> Router<Pages> {
    Router::new()
        .route("/admin/cluster", get(cluster))
        .route("/admin/health", get(health))
        .route("/admin/nodes", get(nodes).post(add_nodes))
        .route("/admin/nodes/{id}", get(node).delete(decommission))
        .route("/admin/nodes/{id}/health", get(node_health))
        .route("/admin/nodes/{id}/drain", post(drain))
        .route("/admin/nodes/{id}/activate", post(activate))
        .route("/admin/shards", get(shards))
        .route("/admin/shards/{id}", get(shard))
        .route("/admin/shards/{id}/health", get(shard_health))
        .route("/admin/shards/{id}/split", post(split))
        .route("/admin/replicas", get(replicas))
        .route(
            "/admin/replicas/{shard}/{node}",
            get(replica).put(add_replica).delete(remove_replica),
        )
        .route("/admin/moves", get(moves))
        .route("/admin/settings", get(settings).put(set_settings))
        .route("/admin/orders", post(orders))
        .route(DIGESTS, get(digests))
        .merge(crate::backup::routes::router())
}

/// Why a request is not answered.
pub(crate) struct Refusal(pub(crate) StatusCode, pub(crate) String);

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}

impl From<TxnError> for Refusal {
    fn from(error: TxnError) -> Refusal {
        let status = if error.is_retryable() || error.is_unavailable() {
            StatusCode::SERVICE_UNAVAILABLE
        } else {
            StatusCode::CONFLICT
        };
        Refusal(status, error.to_string())
    }
}

type Answer = Result<Json<Value>, Refusal>;

pub(crate) fn open_node(pages: &Pages) -> Result<Arc<Node>, Refusal> {
    let starting = || {
        Refusal(
            StatusCode::SERVICE_UNAVAILABLE,
            "the node is starting or stopping".into(),
        )
    };
    pages.node().ok_or_else(starting)
}

async fn overview(pages: &Pages) -> Result<Overview, Refusal> {
    let node = open_node(pages)?;
    let is_it = |record: &NodeRecord| record.id == node.id() && record.state.name() == HAS_LEFT;
    if node.nodes()?.iter().any(is_it) {
        // Nobody answers it any more, and whoever waits for that is to hear of it before it stops.
        return Ok(node.own_overview()?);
    }
    Ok(node.cluster_overview().await?)
}

/// Nodes that belong to the cluster: who has left is silent for ever.
fn members(overview: &Overview) -> impl Iterator<Item = &NodeStatus> {
    overview.nodes.iter().filter(|node| node.state.name() != HAS_LEFT)
}

fn encoded(value: impl serde::Serialize) -> Answer {
    let failed = |error: serde_json::Error| Refusal(StatusCode::INTERNAL_SERVER_ERROR, error.to_string());
    serde_json::to_value(value).map(Json).map_err(failed)
}

fn found(value: Option<impl serde::Serialize>, what: &str) -> Answer {
    match value {
        Some(value) => encoded(value),
        None => Err(Refusal(StatusCode::NOT_FOUND, format!("there is no such {what}"))),
    }
}

/// A uuid as people write it.
fn uuid_text(uuid: [u8; 16]) -> String {
    let hex: String = uuid.iter().map(|byte| format!("{byte:02x}")).collect();
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

fn uuid_from(text: &str) -> Option<[u8; 16]> {
    let digits: Vec<u8> = text.bytes().filter(|byte| *byte != b'-').collect();
    let digits = std::str::from_utf8(&digits).ok().filter(|digits| digits.len() == 32)?;
    u128::from_str_radix(digits, 16).ok().map(u128::to_be_bytes)
}

// ---- looking ----

async fn cluster(State(pages): State<Pages>) -> Answer {
    let overview = overview(&pages).await?;
    let id = overview.cluster.map(uuid_text);
    let mut value = encoded(overview)?;
    value["cluster"] = json!(id);
    Ok(value)
}

async fn health(State(pages): State<Pages>) -> Result<(StatusCode, Json<Value>), Refusal> {
    let overview = overview(&pages).await?;
    let silent = members(&overview).filter(|node| !node.is_alive);
    let silent: Vec<u64> = silent.map(|node| node.id).collect();
    let of_health = |health: &str| -> Vec<u64> {
        let shards = overview.shards.iter().filter(|shard| shard.health == health);
        shards.map(|shard| shard.shard).collect()
    };
    let (degraded, unavailable) = (of_health("degraded"), of_health("unavailable"));
    let is_served = unavailable.is_empty() && overview.is_complete;
    let status = if is_served {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let value = json!({
        "is_complete": overview.is_complete,
        "nodes_down": silent,
        "shards_degraded": degraded,
        "shards_unavailable": unavailable,
        "moves": overview.moves.len(),
    });
    Ok((status, Json(value)))
}

async fn nodes(State(pages): State<Pages>) -> Answer {
    encoded(overview(&pages).await?.nodes)
}

async fn node(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    let nodes = overview(&pages).await?.nodes;
    found(nodes.into_iter().find(|node| node.id == id), "node")
}

async fn node_health(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    let overview = overview(&pages).await?;
    let unhealthy = overview
        .replicas
        .iter()
        .filter(|replica| replica.node == id && !replica.is_healthy);
    let unhealthy: Vec<u64> = unhealthy.map(|replica| replica.shard).collect();
    let health = |node: &txn::cluster::NodeStatus| json!({ "is_alive": node.is_alive, "state": node.state, "down_ms": node.down_ms, "replicas_behind": unhealthy });
    found(overview.nodes.iter().find(|node| node.id == id).map(health), "node")
}

async fn shards(State(pages): State<Pages>) -> Answer {
    encoded(overview(&pages).await?.shards)
}

async fn shard(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    let shards = overview(&pages).await?.shards;
    found(shards.into_iter().find(|shard| shard.shard == id), "shard")
}

async fn shard_health(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    let overview = overview(&pages).await?;
    let health = |shard: &txn::cluster::ShardStatus| {
        let of_shard = overview.replicas.iter().filter(|replica| replica.shard == id);
        let replicas: Vec<Value> = of_shard
            .map(|replica| json!({ "node": replica.node, "lag": replica.lag, "is_healthy": replica.is_healthy }))
            .collect();
        json!({ "health": shard.health, "leader": shard.leader, "replicas": replicas })
    };
    found(
        overview.shards.iter().find(|shard| shard.shard == id).map(health),
        "shard",
    )
}

async fn replicas(State(pages): State<Pages>) -> Answer {
    encoded(overview(&pages).await?.replicas)
}

async fn replica(State(pages): State<Pages>, Path((shard, node)): Path<(u64, u64)>) -> Answer {
    let replicas = overview(&pages).await?.replicas;
    let replica = replicas
        .into_iter()
        .find(|replica| replica.shard == shard && replica.node == node);
    found(replica, "replica")
}

async fn moves(State(pages): State<Pages>) -> Answer {
    encoded(overview(&pages).await?.moves)
}

async fn settings(State(pages): State<Pages>) -> Answer {
    encoded_settings(&overview(&pages).await?)
}

fn encoded_settings(overview: &Overview) -> Answer {
    let Json(mut settings) = encoded(overview.settings)?;
    settings["shard_bytes_max"] = json!(overview.shard_bytes_max);
    Ok(Json(settings))
}

async fn digests(State(pages): State<Pages>) -> Answer {
    let node = open_node(&pages)?;
    let digests = tokio::task::spawn_blocking(move || node.digests()).await;
    let digests = digests.map_err(|error| Refusal(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))??;
    let value = |digest: &txn::digests::ShardDigest| {
        let txn::digests::ShardDigest { shard, applied, hash } = digest;
        // As text: a number of 64 bits is rounded by whatever reads numbers as JavaScript does.
        json!({ "shard": shard, "applied": applied, "hash": format!("{hash:016x}") })
    };
    Ok(Json(digests.iter().map(value).collect()))
}

// ---- changing ----

/// Gives an order about a node, and shows the node.
async fn order_node(pages: &Pages, id: u64, order: Order) -> Answer {
    order.give(&*open_node(pages)?).await?;
    let nodes = overview(pages).await?.nodes;
    found(nodes.into_iter().find(|node| node.id == id), "node")
}

async fn drain(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    order_node(&pages, id, Order::Drain(id)).await
}

async fn activate(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    order_node(&pages, id, Order::Activate(id)).await
}

async fn decommission(State(pages): State<Pages>, Path(id): Path<u64>) -> Answer {
    order_node(&pages, id, Order::Decommission(id)).await
}

async fn split(State(pages): State<Pages>, Path(id): Path<u32>) -> Answer {
    Order::Split(id).give(&*open_node(&pages)?).await?;
    let moves = overview(&pages).await?.moves;
    encoded(moves.into_iter().find(|moved| moved.shard == u64::from(id)))
}

/// Has a replica moved, and shows its shard, which tells where its replicas are wanted now.
async fn move_replica(pages: Pages, moved: Move) -> Answer {
    Order::Move(moved).give(&*open_node(&pages)?).await?;
    shard(State(pages), Path(u64::from(moved.shard))).await
}

async fn add_replica(State(pages): State<Pages>, Path((shard, node)): Path<(u32, u64)>) -> Answer {
    let (from, to) = (None, Some(node));
    move_replica(pages, Move { shard, from, to }).await
}

async fn remove_replica(State(pages): State<Pages>, Path((shard, node)): Path<(u32, u64)>) -> Answer {
    let (from, to) = (Some(node), None);
    move_replica(pages, Move { shard, from, to }).await
}

/// Gives orders one after the other, and says of each whether it was refused.
async fn orders(
    State(pages): State<Pages>,
    Json(orders): Json<Vec<Order>>,
) -> Result<(StatusCode, Json<Value>), Refusal> {
    let node = open_node(&pages)?;
    let mut status = StatusCode::OK;
    let mut answers = Vec::new();
    for order in orders {
        let refusal = order.give(&node).await.err().map(Refusal::from);
        let error = refusal.map(|Refusal(refused, text)| {
            status = refused;
            text
        });
        answers.push(json!({ "order": order, "error": error }));
    }
    Ok((status, Json(Value::Array(answers))))
}

/// What a registration says.
#[derive(serde::Deserialize)]
struct NewNode {
    uuid: String,
    node: String,
    #[serde(default)]
    sql: String,
    #[serde(default)]
    http: String,
    domain: Option<String>,
    #[serde(default = "ordinary_weight")]
    weight: u32,
}

fn ordinary_weight() -> u32 {
    100
}

async fn add_nodes(State(pages): State<Pages>, Json(new): Json<Value>) -> Answer {
    let node = open_node(&pages)?;
    let Value::Array(list) = new else {
        return register(&node, new).await.map(Json);
    };
    let mut registered = Vec::new();
    for new in list {
        registered.push(register(&node, new).await?);
    }
    Ok(Json(Value::Array(registered)))
}

async fn register(node: &Node, new: Value) -> Result<Value, Refusal> {
    let bad = |text: String| Refusal(StatusCode::BAD_REQUEST, text);
    let new: NewNode = serde_json::from_value(new).map_err(|error| bad(error.to_string()))?;
    let description = NodeDescription {
        uuid: uuid_from(&new.uuid).ok_or_else(|| bad(format!("not a uuid: {}", new.uuid)))?,
        addresses: NodeAddresses {
            node: new.node,
            sql: new.sql,
            http: new.http,
        },
        version: String::new(),
        domain: new.domain,
        weight: new.weight,
    };
    let registered = node.register_node(description, None).await?;
    Ok(json!({ "node": registered.node, "cluster": uuid_text(registered.cluster) }))
}

async fn set_settings(State(pages): State<Pages>, Json(new): Json<NewSettings>) -> Answer {
    Order::Set(new).give(&*open_node(&pages)?).await?;
    encoded_settings(&overview(&pages).await?)
}

// ---- metrics ----

/// Sets the gauges about this node's replicas, and how many nodes it takes to be alive; on the leader of the meta group also those
/// about the cluster.
pub fn gauges(node: &Arc<Node>) {
    let Ok(overview) = node.own_overview() else { return };
    let own = node.id();
    for replica in overview.replicas.iter().filter(|replica| replica.node == own) {
        let shard = replica.shard.to_string();
        let is_leader = f64::from(u8::from(replica.role == "leader"));
        metrics::gauge!("cambium_replica_leads", "shard" => shard.clone()).set(is_leader);
        metrics::gauge!("cambium_replica_applied_index", "shard" => shard.clone())
            .set(replica.applied.unwrap_or(0) as f64);
        metrics::gauge!("cambium_replica_bytes", "shard" => shard).set(replica.bytes.unwrap_or(0) as f64);
    }
    let alive = overview.nodes.iter().filter(|node| node.is_alive).count();
    metrics::gauge!("cambium_nodes_alive").set(alive as f64);
    if !overview.is_complete {
        return;
    }
    for node in members(&overview) {
        let is_alive = f64::from(u8::from(node.is_alive));
        metrics::gauge!("cambium_node_up", "node" => node.id.to_string()).set(is_alive);
    }
    for shard in &overview.shards {
        let (name, healthy) = (shard.shard.to_string(), shard.healthy_count as f64);
        metrics::gauge!("cambium_shard_healthy_voters", "shard" => name.clone()).set(healthy);
        let lags = overview.replicas.iter().filter(|replica| replica.shard == shard.shard);
        let lag = lags.filter_map(|replica| replica.lag).max().unwrap_or(0);
        metrics::gauge!("cambium_shard_lag_entries", "shard" => name).set(lag as f64);
    }
    metrics::gauge!("cambium_moves").set(overview.moves.len() as f64);
}
