//! Foreign keys: every row's parent exists. The parent's keys are held as a set of 64-bit hashes, one foreign key at a time.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use futures::StreamExt;
use planner_binder::foreign_key::{Key, KeyPair, Reference, referenced_key};
use planner_binder::key_values::as_key;
use storage::Datum;

use super::Source;
use super::constraints::violated;
use super::session::CheckSession;
use crate::SqlResult;
use crate::catalog::{Catalog, ConstraintKind, Relation};
use crate::modify::program::TableProgram;
use crate::partition::Mapping;
use crate::partition::routing::members;
use crate::types::oid;

/// Verifies the foreign keys of a table, except those that are NOT VALID.
pub(super) async fn check(
    source: &Source<'_>,
    catalog: &Catalog,
    program: &TableProgram,
    session: &CheckSession,
    left_out: &mut Vec<String>,
) -> SqlResult<()> {
    let table = &program.table;
    // Each partition has its own copy of the foreign key.
    for constraint in table
        .constraints
        .iter()
        .filter(|constraint| !constraint.is_unproven && !table.is_partitioned())
    {
        let ConstraintKind::Foreign {
            columns,
            key_paths: paths,
            table: parent,
            referenced,
            match_full,
            ..
        } = &constraint.kind
        else {
            continue;
        };
        let violation = || {
            violated(
                table,
                &format!("violates foreign key constraint \"{}\"", constraint.name),
            )
        };
        let parent = catalog.relations.get(parent).ok_or_else(violation)?;
        let pairs = KeyPair::of(&constraint.kind, table, parent);
        let mut leave_out = |reason: &str| {
            let (name, table) = (&constraint.name, &table.name);
            left_out.push(format!(
                "foreign key \"{name}\" of table \"{table}\" is not verified: {reason}"
            ));
        };
        if pairs
            .iter()
            .any(|pair| (pair.child.oid == oid::TIMESTAMPTZ) != (pair.parent.oid == oid::TIMESTAMPTZ))
        {
            leave_out("it depends on the time zone");
            continue;
        }
        let Some(keys) = Keys::read(source, catalog, session, parent, referenced).await? else {
            leave_out("some of the referenced rows are on other nodes");
            continue;
        };
        let mut rows = source.rows(table.id);
        while let Some(batch) = rows.next().await {
            for (_, mut row) in batch? {
                program.complete(&mut row);
                for Reference { values, .. } in (Key { columns, paths }).references(&row, session)? {
                    let holds = match values.iter().any(Datum::is_null) {
                        true => !match_full || values.iter().all(Datum::is_null),
                        false => referenced_key(&pairs, &values, session).is_some_and(|key| keys.contains(&key)),
                    };
                    if !holds {
                        return Err(violation());
                    }
                }
            }
        }
    }
    Ok(())
}

/// The values that a table has in its referenced columns.
#[derive(Default)]
struct Keys {
    hasher: RandomState,
    hashes: HashSet<u64>,
}

impl Keys {
    /// `None` if the source does not have all rows of the table.
    async fn read(
        source: &Source<'_>,
        catalog: &Catalog,
        session: &CheckSession,
        parent: &Arc<Relation>,
        referenced: &[u16],
    ) -> SqlResult<Option<Keys>> {
        let tables = match parent.is_partitioned() {
            true => members(catalog, parent)?.tables,
            // A foreign key does not reach the tables that inherit from its parent.
            false => vec![parent.clone()],
        };
        if !tables.iter().all(|table| source.is_whole(table)) {
            return Ok(None);
        }
        let mut keys = Keys::default();
        for table in tables {
            let program = TableProgram::new(catalog, session, &table)?;
            let mapping = Mapping::between(parent, &table);
            let columns: Vec<usize> = referenced
                .iter()
                .filter_map(|at| mapping.place(*at))
                .map(usize::from)
                .collect();
            let mut rows = source.rows(table.id);
            while let Some(batch) = rows.next().await {
                for (_, mut row) in batch? {
                    program.complete(&mut row);
                    let value = |at: &usize| as_key(&row[*at], table.columns[*at].ty).into_owned();
                    let key: Vec<Datum> = columns.iter().map(value).collect();
                    keys.hashes.insert(keys.hasher.hash_one(key.as_slice()));
                }
            }
        }
        Ok(Some(keys))
    }

    fn contains(&self, key: &[Datum]) -> bool {
        self.hashes.contains(&self.hasher.hash_one(key))
    }
}
