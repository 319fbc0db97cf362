//! Parts: what an UPDATE needs of a large document, so that the change of one leaf does not put the whole together.
//!
//! What expressions read is derived for the locks already, and what is read must be enough to compute with (PROTOCOL.md L3). So the
//! parts are the paths that are locked, and the paths that programs of the table look at whether they change or not.

use planner_binder::foreign_key::Key;
use storage::Path;
use storage::path::Parts;

use super::derive::{self, PathWrite, PathWriteKind};
use super::footprint::Derived;
use super::program::TableProgram;
use crate::types::oid;

/// The parts of the target row that an UPDATE of these paths needs; `None` if there is no document to take apart.
pub(super) fn of_update(program: &TableProgram, derived: &[Derived<'_>], read: &[Path]) -> Option<Parts> {
    let table = &program.table;
    if !table.live_columns().any(|(_, column)| column.ty.oid == oid::JSONB) {
        return None;
    }
    let mut parts = Parts::new();
    read.iter().for_each(|path| parts.add(path));
    for derived in derived {
        for write in &derived.paths {
            add_write(&mut parts, derived.column, write);
        }
        if let Some((_, addition)) = &derived.addition {
            parts.add(&addition.path);
        } else if derived.paths.is_empty() && !derived.is_generated {
            // Only the difference from the old value is stored.
            parts.add(&Path::column(derived.column));
        }
    }
    let programs = program.generated.iter().map(|(_, program)| program);
    let programs = programs.chain(program.checks.iter().map(|(_, program)| program));
    for path in programs.flat_map(|program| &program.reads) {
        parts.add(path);
    }
    for path in program.indexes.iter().flat_map(|index| index.reads()) {
        parts.add(path);
    }
    for path in program.inverted.iter().flat_map(|index| index.whole_reads(table)) {
        parts.add(&path);
    }
    // Of a key that is one path, only the values that are written are looked at.
    let keys = table
        .constraints
        .iter()
        .filter_map(|constraint| Key::of(&constraint.kind));
    for path in keys
        .filter(|key| key.columns.len() > 1 || key.paths.is_empty())
        .flat_map(Key::reads)
    {
        parts.add(&path);
    }
    let mut whole: Vec<u16> = program.primary_key.clone();
    whole.extend(
        table
            .live_columns()
            .filter(|(_, column)| column.domain.is_some())
            .map(|(at, _)| at),
    );
    whole.into_iter().for_each(|column| parts.add(&Path::column(column)));
    for array in derived.iter().filter_map(|derived| derived.appended.as_ref()) {
        parts.skip_elements(array);
    }
    Some(parts)
}

/// Adds what a write resolves against, and the values it leaves as they are where it writes.
pub fn add_write(parts: &mut Parts, column: u16, write: &PathWrite) {
    if write
        .steps
        .iter()
        .any(|text| !text.starts_with('-') && derive::step(text).is_none())
    {
        return parts.add(&write.reach(column));
    }
    let path = Path::new(
        column,
        write
            .steps
            .iter()
            .map(|step| storage::Step::Member(step.as_str().into())),
    );
    match write.kind {
        PathWriteKind::Set | PathWriteKind::SetWithParents => parts.add(&path),
        PathWriteKind::Shift | PathWriteKind::Member => parts.add_moving(&path),
    }
}
