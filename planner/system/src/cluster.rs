//! cambium.nodes, shards, replicas, moves and databases: the cluster as the leader of the meta group sees it, or as far as this node
//! knows (PROTOCOL.md C9).

use storage::Datum;
use txn::cluster::Overview;

use super::SystemContext;
use super::builder::{Builder, text};
use crate::types::calendar::from_unix_ms;
use crate::types::oid;
use crate::{SqlError, SqlResult};

fn number(value: u64) -> Datum {
    Datum::Int8(value as i64)
}

fn optional(value: Option<u64>) -> Datum {
    value.map_or(Datum::Null, number)
}

fn count(value: u32) -> Datum {
    Datum::Int4(value as i32)
}

fn numbers(values: &[u64]) -> Datum {
    Datum::array(oid::INT8, values.iter().copied().map(number).collect())
}

fn words(value: &str) -> Datum {
    if value.is_empty() { Datum::Null } else { text(value) }
}

/// Fills one of the relations.
pub(super) async fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> SqlResult<()> {
    let overview = context.transaction.cluster_overview().await.map_err(SqlError::from)?;
    match name {
        "nodes" => nodes(rows, &overview),
        "shards" => shards(rows, &overview),
        "replicas" => replicas(rows, &overview),
        "databases" => databases(rows, &overview, context),
        _ => moves(rows, &overview),
    }
    Ok(())
}

fn nodes(rows: &mut Builder, overview: &Overview) {
    let version = |version: Option<txn::Version>| version.map_or(Datum::Null, |version| count(version.0));
    for node in &overview.nodes {
        rows.row([
            ("node_id", number(node.id)),
            ("state", text(node.state.name())),
            ("is_alive", Datum::Bool(node.is_alive)),
            ("is_ready", node.is_ready.map_or(Datum::Null, Datum::Bool)),
            ("down_ms", optional(node.down_ms)),
            ("node_address", words(&node.addresses.node)),
            ("sql_address", words(&node.addresses.sql)),
            ("http_address", words(&node.addresses.http)),
            ("version", words(&node.version)),
            ("domain", node.domain.as_deref().map_or(Datum::Null, text)),
            ("weight", count(node.weight)),
            ("replicas", number(node.replica_count)),
            ("leaders", number(node.leader_count)),
            ("bytes", number(node.bytes)),
            ("cluster_version", version(node.versions.map(|of| of.cluster_version))),
            ("protocol_min", version(node.versions.map(|of| of.protocol_min))),
            ("protocol_max", version(node.versions.map(|of| of.protocol_max))),
            ("held_version", version(node.versions.and_then(|of| of.held_version))),
        ]);
    }
}

fn shards(rows: &mut Builder, overview: &Overview) {
    for shard in &overview.shards {
        let halves = match shard.split_into.as_slice() {
            [] => Datum::Null,
            halves => numbers(halves),
        };
        rows.row([
            ("shard_id", number(shard.shard)),
            ("leader", optional(shard.leader)),
            ("term", number(shard.term)),
            ("voters", numbers(&shard.voters)),
            ("learners", numbers(&shard.learners)),
            ("wanted", numbers(&shard.wanted)),
            ("wanted_leader", optional(shard.wanted_leader)),
            ("healthy", number(shard.healthy_count)),
            ("health", text(&shard.health)),
            ("split_into", halves),
            ("replicas", shard.replicas.map_or(Datum::Null, count)),
            ("is_shared", Datum::Bool(shard.is_shared)),
            ("waiting_for", shard.waiting_for.as_deref().map_or(Datum::Null, text)),
        ]);
    }
}

/// How often the rows of each database are kept. Its tables lie in the shards that say the same.
fn databases(rows: &mut Builder, overview: &Overview, context: &SystemContext<'_>) {
    for database in context.catalog.databases.values() {
        let own = database.shard_set().replicas();
        rows.row([
            ("database_id", Datum::Oid(database.id)),
            ("database_name", text(&database.name)),
            ("replicas", count(own.unwrap_or(overview.settings.replicas))),
            ("is_shared", Datum::Bool(own.is_none())),
        ]);
    }
}

fn replicas(rows: &mut Builder, overview: &Overview) {
    for replica in &overview.replicas {
        rows.row([
            ("shard_id", number(replica.shard)),
            ("node_id", number(replica.node)),
            ("role", text(&replica.role)),
            ("applied", optional(replica.applied)),
            ("lag", optional(replica.lag)),
            ("bytes", optional(replica.bytes)),
            ("is_healthy", Datum::Bool(replica.is_healthy)),
        ]);
    }
}

fn moves(rows: &mut Builder, overview: &Overview) {
    for moved in &overview.moves {
        rows.row([
            ("shard_id", number(moved.shard)),
            ("added", numbers(&moved.add)),
            ("removed", numbers(&moved.remove)),
            ("phase", text(&moved.phase)),
            ("lag", optional(moved.lag)),
            ("copied_bytes", optional(moved.copied.map(|copied| copied.bytes))),
            ("total_bytes", optional(moved.copied.map(|copied| copied.total_bytes))),
            ("began", Datum::TimestampTz(from_unix_ms(moved.began_ms))),
        ]);
    }
}
