//! What a restore needs to know of the catalog: where the data goes, and what is left out.

use std::collections::HashSet;

use anyhow::{Result, anyhow};
use bytes::Bytes;
use futures::StreamExt;
use planner::catalog::registry::{self, Kind, REGISTRY};
use planner::catalog::{Catalog, FIRST_USER_OID, RelationKind};
use planner::types::oid::JSONB;
use txn::IndexPlace;
use txn::backup::{Layout, MetaState};

/// Decodes the catalog's rows. Temporary objects are removed from them first: their sessions are not restored.
pub(super) fn decode(meta: &mut MetaState) -> Result<Catalog> {
    let catalog = build(meta)?;
    let is_temporary = |id: u32| catalog.schemas.get(&id).is_some_and(|schema| schema.is_temporary());
    let schemas = catalog.schemas.keys().map(|id| (Kind::Schema, *id, *id));
    let relations = catalog.relations.values().map(|it| (Kind::Relation, it.id, it.schema));
    let types = catalog.types.values().map(|it| (Kind::Type, it.id, it.schema));
    let routines = catalog.routines.values().map(|it| (Kind::Routine, it.id, it.schema));
    let temporary: HashSet<Vec<u8>> = (schemas.chain(relations).chain(types).chain(routines))
        .filter(|(_, _, schema)| is_temporary(*schema))
        .map(|(kind, id, _)| std::iter::once(kind as u8).chain(id.to_be_bytes()).collect())
        .collect();
    if temporary.is_empty() {
        return Ok(catalog);
    }
    (meta.rows).retain(|(table, key, _)| *table != REGISTRY || !temporary.contains(&key[..]));
    build(meta)
}

fn build(meta: &MetaState) -> Result<Catalog> {
    let rows = meta.rows.iter().filter(|(table, ..)| *table == REGISTRY);
    let rows: Vec<_> = rows.map(|(_, key, row)| (key.clone(), row.clone())).collect();
    let catalog = registry::build(futures::stream::iter([Ok(rows)]).boxed(), 0, None);
    let catalog = tokio::runtime::Handle::current().block_on(catalog);
    catalog.map_err(|error| anyhow!("the backup's catalog cannot be read: {error}"))
}

pub(super) fn layout(catalog: &Catalog, shard_count: u32) -> Layout {
    let mut layout = Layout {
        shard_count,
        sets: catalog.databases.values().map(|it| it.shard_set()).collect(),
        ..Layout::default()
    };
    let relations = catalog.relations.range(FIRST_USER_OID..).map(|(_, relation)| relation);
    for table in relations.filter(|relation| relation.kind == RelationKind::Table) {
        let documents = table.live_columns().filter(|(_, column)| column.ty.oid == JSONB);
        layout.tables.insert(table.id, documents.map(|(at, _)| at).collect());
        for index in &table.indexes {
            let place = IndexPlace {
                index: index.id,
                table: table.id,
                is_global: index.unique,
            };
            layout.indexes.insert(index.id, place);
        }
    }
    layout
}

/// For a moment between two backups: takes from the earlier one what has no versions, and was undone by the time of the later.
pub(super) fn fill_in(meta: &mut MetaState, earlier: MetaState, catalog: &Catalog) {
    for (column, paths) in earlier.paths {
        meta.paths.entry(column).or_insert(paths);
    }
    for relation in catalog.relations.values() {
        let Some(sequence) = relation.sequence.as_ref().filter(|sequence| !sequence.cycle) else {
            continue;
        };
        let id = sequence.state.unwrap_or(relation.id);
        // How far a stored state is: the last value in the sequence's direction, and then whether it was handed out.
        let progress = |state: &Bytes| {
            let (last, is_called) = state.split_first_chunk::<8>()?;
            let last = i128::from(i64::from_be_bytes(*last)) * i128::from(sequence.increment.signum());
            Some((last, is_called == [1]))
        };
        if let Some(state) = earlier.sequences.get(&id)
            && progress(state) > meta.sequences.get(&id).and_then(progress)
        {
            meta.sequences.insert(id, state.clone());
        }
    }
}
