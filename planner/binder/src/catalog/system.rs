//! The system relations that every catalog holds. Their rows are computed by `planner-system`.

use std::sync::{Arc, LazyLock};

use super::monitoring_columns::MONITORING;
use super::system_columns::DEFINITIONS;
use super::{BOOTSTRAP_ROLE, CAMBIUM_SCHEMA, Column, INFORMATION_SCHEMA, PG_CATALOG, Relation, RelationKind};
use crate::Type;
use crate::types::{self, oid};

/// Name of the extension that holds the server's own schema. It is always installed.
pub const EXTENSION_NAME: &str = "cambium";
/// Name of the extension with statistics of statements, which is always installed too.
pub const STATEMENTS_EXTENSION_NAME: &str = "pg_stat_statements";

/// The extension that a database creates to use vectors.
pub const VECTOR_EXTENSION_NAME: &str = "vector";

/// The version of pgvector whose interface it has.
pub const VECTOR_EXTENSION_VERSION: &str = "0.8.1";

/// Every system relation of this build.
pub fn relations() -> &'static [Arc<Relation>] {
    static RELATIONS: LazyLock<Vec<Arc<Relation>>> = LazyLock::new(|| {
        DEFINITIONS
            .lines()
            .chain(MONITORING.lines())
            .chain(super::usage_columns::USAGE.lines())
            .filter_map(define)
            .map(Arc::new)
            .collect()
    });
    &RELATIONS
}

fn define(line: &str) -> Option<Relation> {
    let mut words = line.split_whitespace();
    let (schema, name) = words.next()?.split_once('.')?;
    let id = words.next()?.parse().ok()?;
    let columns = words.filter_map(|word| word.split_once(':')).map(|(column, ty)| {
        let mut column = Column::new(column.to_string(), Type::new(column_type(ty)));
        column.not_null = column.name == "oid";
        column
    });
    Some(Relation {
        id,
        schema: match schema {
            "pg_catalog" => PG_CATALOG,
            "information_schema" => INFORMATION_SCHEMA,
            _ => CAMBIUM_SCHEMA,
        },
        name: name.to_string(),
        kind: RelationKind::System,
        owner: BOOTSTRAP_ROLE,
        columns: columns.collect(),
        constraints: Vec::new(),
        indexes: Vec::new(),
        view: None,
        is_unpopulated: false,
        statistics: None,
        acl: None,
        check_option: None,
        sequence: None,
        comment: None,
        on_commit: crate::catalog::OnCommit::PreserveRows,
        lock_granularity: None,
        shard_key: Vec::new(),
        family: crate::catalog::Family::default(),
        triggers: Default::default(),
        row_security: Default::default(),
        replica_identity: None,
        version: 0,
    })
}

/// A sequence as the relation of one row it can be read as.
pub fn sequence_row(sequence: &Relation) -> Relation {
    let column = |name: &str, ty| Column {
        not_null: true,
        ..Column::new(name.into(), ty)
    };
    Relation {
        columns: vec![
            column("last_value", Type::INT8),
            column("log_cnt", Type::INT8),
            column("is_called", Type::BOOL),
        ],
        ..sequence.clone()
    }
}

/// Types this server does not have are shown as text.
fn column_type(name: &str) -> u32 {
    match name {
        "pg_node_tree" => oid::PG_NODE_TREE,
        "inet" | "anyarray" | "pg_lsn" => oid::TEXT,
        "xid" => oid::INT8,
        name => types::lookup_name(name).unwrap_or(oid::TEXT),
    }
}
