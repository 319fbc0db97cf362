//! Why an UPDATE locks more than the paths that it names, for EXPLAIN (LOCKS).

use storage::{Datum, Jsonb, Path, Row};

use super::derive::{self, PathWrite};
use super::footprint::{Derived, Extent};
use super::run::Runner;
use crate::catalog::{LockGranularity, acl};
use crate::types::oid;

impl Runner<'_> {
    /// The reasons for one row. A statement that assigns no document has none.
    pub(super) fn reasons(&self, derived: &[Derived<'_>], row: &Row) -> Vec<String> {
        let table = &self.program.table;
        let assigned = || derived.iter().filter(|derived| !derived.is_generated);
        let is_document = |derived: &Derived<'_>| table.columns[usize::from(derived.column)].ty.oid == oid::JSONB;
        if !assigned().any(is_document) {
            return Vec::new();
        }
        let extent = self.extent(derived);
        if extent == Extent::Row {
            return vec!["the statement assigns a column of the primary key or the partition key".to_owned()];
        }
        if self.granularity() == LockGranularity::Row {
            return vec![format!("table {} has lock_granularity = row", table.name)];
        }
        let mut reasons = Vec::new();
        for derived in assigned().filter(|derived| derived.paths.is_empty()) {
            let name = &table.columns[usize::from(derived.column)].name;
            if is_document(derived) {
                reasons.push(format!(
                    "{name} is assigned whole, not by path functions whose paths are known beforehand"
                ));
            } else if extent == Extent::Data {
                reasons.push(format!("{name} is not a jsonb column, and assigning it locks the row"));
            }
        }
        if extent == Extent::Data {
            return reasons;
        }
        // These tell what the row holds.
        for derived in assigned().filter(|_| acl::may_show(&*self.context.session, table)) {
            let name = &table.columns[usize::from(derived.column)].name;
            reasons.extend(
                derived
                    .paths
                    .iter()
                    .filter_map(|write| match &row[usize::from(derived.column)] {
                        Datum::Jsonb(document) => widened(name, document, write),
                        _ => Some(format!("{name} is NULL")),
                    }),
            );
        }
        let is_written = |path: &Path| derived.iter().any(|derived| derived.touches(path));
        let is_covered = |path: &Path| {
            let writes = derived
                .iter()
                .flat_map(|it| it.paths.iter().map(|write| write.reach(it.column)));
            writes.into_iter().any(|written| written.covers(path))
        };
        let dependents = self.program.dependents.iter();
        for dependent in dependents.filter(|dependent| dependent.is_touched(is_written)) {
            if dependent.generates.is_some() || !dependent.reads.iter().all(is_covered) {
                reasons.push(format!("{} reads a written path", dependent.name));
            }
        }
        reasons
    }
}

/// Why a write resolves to less than its whole path, if it does.
fn widened(column: &str, document: &Jsonb, write: &PathWrite) -> Option<String> {
    let steps = write.steps.get(..derive::resolve(document.view(), write).len())?;
    if steps.len() == write.steps.len() {
        return None;
    }
    let place = [&[column.to_owned()], steps].concat().join("/");
    Some(match document.view().path(steps) {
        None => format!("{place} does not exist"),
        Some(value) if value.is_array() => format!("{place} is an array whose elements may move"),
        Some(_) => format!("{place} is a scalar"),
    })
}
