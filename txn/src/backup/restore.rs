//! Restore: makes the data directory of the first node of a new cluster from a backup's state.
//!
//! Every row becomes one version at the restored timestamp. The replicas get no log, as after `cambium recover`, so nodes that
//! join later are sent snapshots.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use consensus::rpc::ClusterId;
use consensus::{GroupId, NodeId, recover as raft};
use storage::engine::{Batch, Durability, Family, Loader};
use storage::key::{parse_index_key, parse_row_key};
use storage::version::{StoredVersion, Version};
use storage::{Datum, Engine, Shape, mvcc};

use super::block::malformed;
use super::meta::MetaState;
use super::state::State;
use crate::cluster::join::{Identity, Place};
use crate::cluster::records::{ClusterChange, Recorded, ShardsRecord};
use crate::node::{FOUNDED, shard_count};
use crate::replica::REPLICAS;
use crate::replica::command::{Timestamp, encode};
use crate::replica::machine::records::{self, Record};
use crate::routing::placement::{META, Placement, ShardId, token};
use crate::routing::shard_map::ShardMap;
use crate::{IndexId, IndexPlace, Node, NodeConfig, ShardSet, TableId, TxnError};

const NODE: NodeId = 1;

/// What the restored catalog says about the data. Keys of other tables and indexes are left out.
#[derive(Debug, Default)]
pub struct Layout {
    /// Shards of each set.
    pub shard_count: u32,
    /// The data format that the backup records.
    pub row_format: u32,
    /// The sets that databases use.
    pub sets: BTreeSet<ShardSet>,
    /// All tables, with the positions of their jsonb columns.
    pub tables: HashMap<TableId, Vec<u16>, ahash::RandomState>,
    /// All indexes.
    pub indexes: HashMap<IndexId, IndexPlace, ahash::RandomState>,
}

/// What a restore wrote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// Rows of users' tables.
    pub rows: u64,
    /// Index entries.
    pub entries: u64,
}

/// Creates a data directory at `data`, which must be new. Blocks the thread. The directory is closed and durable on return.
///
/// # Errors
/// What the streams or the device report. The caller must then delete the directory, which would open with data missing.
pub fn restore(data: &Path, mut meta: MetaState, layout: &Layout, state: State<'_>) -> Result<Restored, TxnError> {
    let engine = Node::open_engine(&NodeConfig {
        data: data.to_path_buf(),
        ..NodeConfig::default()
    })?;
    assert!(engine.shards()?.is_empty(), "the directory is new");
    let versions = [
        consensus::Version::V19,
        consensus::Version::V18,
        consensus::Version::V16,
        consensus::Version::V15,
    ];
    if let Some(needed) = versions
        .into_iter()
        .find(|version| layout.row_format >= version.format())
    {
        // Older binaries and held nodes must refuse the directory.
        let version = consensus::ClusterVersion::load(&engine, None);
        version
            .and_then(|version| version.activate(needed))
            .map_err(crate::replica::from_consensus)?;
    }
    let at = state.timestamp();
    let shards = shards(shard_count(&engine, layout.shard_count)?, layout)?;
    let ids: Vec<ShardId> = std::iter::once(META).chain(shards.map.shards()).collect();
    assert!(ids.iter().copied().eq(0..ids.len() as u32), "ids index the families");
    let families = ids.iter().map(|id| engine.family(u64::from(*id)));
    let families = families.collect::<Result<Vec<Family>, _>>()?;

    let has_documents =
        |table: &TableId, column: &u16| layout.tables.get(table).is_some_and(|all| all.contains(column));
    meta.paths.retain(|(table, column), _| has_documents(table, column));
    let restored = engine.load(&families, |loader| {
        load(loader, state, (layout, &shards.map), &mut meta.paths)
    })?;
    write_meta(&engine, &families[0], &meta, shards, at)?;
    found_cluster(&engine, &ids)?;
    Ok(restored)
}

/// The shard map of a new node on which every needed set is founded.
fn shards(count: u32, layout: &Layout) -> Result<ShardsRecord, TxnError> {
    let mut shards = Recorded::default().shards(&Placement::new(count));
    let of_tables = layout.tables.keys().map(|table| ShardSet::of(*table));
    let sets: BTreeSet<ShardSet> = layout.sets.iter().copied().chain(of_tables).collect();
    for set in sets {
        let founders = vec![vec![NODE]; count as usize];
        shards.map.found(set, founders, 0).map_err(TxnError::Limit)?;
        shards.map.finish_founding(set);
    }
    Ok(shards)
}

fn load(
    loader: &mut Loader<'_>,
    mut state: State<'_>,
    (layout, map): (&Layout, &ShardMap),
    paths: &mut BTreeMap<(TableId, u16), Shape>,
) -> Result<Restored, TxnError> {
    let mut restored = Restored::default();
    let mut key = Vec::new();
    while state.advance()? {
        state.key().clone_into(&mut key);
        key.extend_from_slice(&(!state.timestamp()).to_be_bytes());
        let version = state.version()?;
        let (table, hash) = if let Some(row) = parse_row_key(&key) {
            let Some(documents) = layout.tables.get(&row.table) else {
                continue;
            };
            learn_paths(paths, row.table, documents, &version)?;
            restored.rows += 1;
            (row.table, token(row.table, row.primary_key))
        } else {
            let entry = parse_index_key(&key).ok_or_else(malformed)?;
            let Some(place) = layout.indexes.get(&entry.index) else {
                continue;
            };
            restored.entries += 1;
            match place.is_global {
                true => (place.table, token(entry.index, entry.value)),
                false => (place.table, token(place.table, entry.primary_key)),
            }
        };
        loader.put(map.owner(ShardSet::of(table), hash) as usize, &key, &version)?;
    }
    Ok(restored)
}

/// Known paths have no versions: a later DROP or TRUNCATE has erased them, and a closed column would reject its own documents.
fn learn_paths(
    paths: &mut BTreeMap<(TableId, u16), Shape>,
    table: TableId,
    columns: &[u16],
    version: &Bytes,
) -> Result<(), TxnError> {
    if columns.is_empty() {
        return Ok(());
    }
    let row = StoredVersion::open_row(version)?.ok_or_else(malformed)?;
    for column in columns {
        if let Some(Datum::Jsonb(document)) = &row.column(usize::from(*column))? {
            let shape = paths.entry((table, *column)).or_default();
            if !shape.covers(document.view()) {
                shape.learn(document.view());
            }
        }
    }
    Ok(())
}

fn write_meta(
    engine: &Engine,
    family: &Family,
    meta: &MetaState,
    shards: ShardsRecord,
    at: Timestamp,
) -> Result<(), TxnError> {
    let mut batch = Batch::new();
    for (table, key, row) in &meta.rows {
        let key = mvcc::version_key(&mvcc::row_key(*table, key), at);
        batch.put(family, &key, &Version::encode_full(row));
    }
    for (id, state) in &meta.sequences {
        batch.put(family, &records::sequence(*id), state);
    }
    for ((table, column), shape) in &meta.paths {
        for (path, types) in shape.changes_from(&Shape::default()).put {
            batch.put(family, &records::path(*table, *column, &path), &[types]);
        }
    }
    batch.put(family, &records::single(Record::Registry), &at.to_be_bytes());
    // The oracle starts above it, even on a machine whose clock is behind.
    batch.put(family, &records::single(Record::Bound), &(at + 1).to_be_bytes());
    for (key, value) in ClusterChange::Shards(shards).writes()? {
        value.iter().for_each(|value| batch.put(family, &key, value));
    }
    Ok(engine.write(batch, Durability::Replayed)?)
}

/// Makes the node the only voter of all groups, in a cluster with a new id. A directory without a place could join another
/// cluster and bring these replicas along.
fn found_cluster(engine: &Arc<Engine>, shards: &[ShardId]) -> Result<(), TxnError> {
    for shard in shards {
        let group = GroupId(u64::from(*shard));
        raft::create_empty(engine, group, NODE)?;
        raft::purge_log(engine, group)?;
    }
    engine.local_put(REPLICAS, &encode(&shards)?)?;
    engine.local_put(FOUNDED, &[])?;
    let place = Place {
        cluster: ClusterId::random(),
        node: NODE,
        is_founder: true,
    };
    Identity::load(engine)?.settle(engine, place)?;
    Ok(engine.flush_all()?)
}
