//! Apply: turns the values that an UPDATE assigns to a locked row into a delta.
//!
//! The locks so far are for the paths that the statement names. A write can turn out wider: `jsonb_set(doc, '{a}', NULL)` makes
//! the whole document NULL, and `doc || '{"a": 1}'` appends to an array. Generated columns, indexes and constraints on other
//! paths of the document must then follow, so their locks are taken here, and the row is read again.

use storage::{Datum, Path, Row};
use txn::{Key, Mode, RowPart, TxnError};

use super::delta::operations;
use super::derive;
use super::footprint::{Derived, Extent};
use super::run::Runner;
use super::target::{self, LockedTarget};
use super::writer::{Change, row_lock};
use crate::bound::Assignment;
use crate::eval::order::KeyValues;
use crate::{SqlError, SqlResult, SqlState};

/// A row before and after an UPDATE, and where they differ.
struct Rewrite {
    old: Row,
    new: Row,
    paths: Vec<Path>,
    /// The arrays that were only appended to. Both rows may lack the elements that they had.
    appended: Vec<Path>,
}

/// What became of an UPDATE of one row.
pub(super) enum Applied {
    /// It was written, and is this now.
    Written(Row),
    /// A trigger has skipped it.
    Skipped,
    /// Nothing was written, because the new row belongs to another partition.
    Elsewhere { key: Key, old: Row, new: Row },
}

/// The columns in which two rows differ.
pub(super) fn differing<'r>(old: &'r Row, new: &'r Row) -> impl Iterator<Item = u16> + 'r {
    let exact = |value| KeyValues::exact(std::slice::from_ref(value));
    (0..)
        .zip(old.iter().zip(new))
        .filter(move |(_, (old, new))| exact(*old) != exact(*new))
        .map(|(at, _)| at)
}

impl Runner<'_> {
    /// Writes the new values of a locked row.
    pub(super) async fn apply(
        &mut self,
        locked: LockedTarget,
        derived: &[Derived<'_>],
        assignments: &[Assignment],
        values: Vec<Datum>,
    ) -> SqlResult<Applied> {
        let LockedTarget {
            key,
            row: old,
            stored_width,
            mut additions,
            ..
        } = locked;
        // A time stamp is only locked as an addition.
        additions.retain(|(at, _)| derived[*at].amount().is_some());
        let appended: Vec<Path> = derived.iter().filter_map(|derived| derived.appended.clone()).collect();
        let mut new = old.clone();
        for (assignment, value) in assignments.iter().zip(values) {
            new[assignment.column as usize] = value;
        }
        self.context.transaction.explain_locks(|| self.reasons(derived, &old));
        let paths = target::resolve_all(derived, Some(&old), &additions);
        let mut rewrite = Rewrite {
            old,
            new,
            paths,
            appended,
        };
        if derived.iter().any(|derived| !derived.paths.is_empty()) {
            self.widen(&key, derived, &mut rewrite).await?;
        }
        let Rewrite {
            old,
            mut new,
            mut paths,
            appended,
        } = rewrite;
        let program = self.program.clone();
        let mut by_trigger = Vec::new();
        if self.needs_whole_rows {
            let assigned = new.clone();
            let fired = Box::pin(
                self.writer
                    .before_change(&program.table, (&key, self.began), &old, Some(&mut new)),
            )
            .await?;
            if fired.is_none() {
                return Ok(Applied::Skipped);
            }
            by_trigger.extend(differing(&assigned, &new));
        }
        if !by_trigger.is_empty() {
            if by_trigger
                .iter()
                .any(|at| program.primary_key.contains(at) || self.partition_columns.contains(at))
            {
                self.writer
                    .lock(vec![row_lock(program.table.id, &key, RowPart::Row, Mode::Exclusive)])
                    .await?;
            }
            let generated = program.generated.iter().map(|(at, _)| *at);
            paths.extend(by_trigger.iter().copied().chain(generated).map(Path::column));
            paths = derive::minimal(paths);
        }
        program.generate(&mut new, &self.writer.eval_context())?;
        let mut changed = assignments.iter().map(|assignment| assignment.column).chain(by_trigger);
        if changed.any(|at| self.partition_columns.contains(&at)) && !self.writer.belongs(&program, &new)? {
            return Ok(Applied::Elsewhere { key, old, new });
        }
        program.check(&new, &self.writer.eval_context()).map_err(|error| {
            super::violation::with_assigned(error, assignments, &program.table, &new, &self.writer.eval_context())
        })?;
        let change = Change {
            paths: &paths,
            appended: &appended,
            additions: &target::added(derived, &additions),
            old: &old,
            stored_width,
            new: new.clone(),
        };
        self.writer.update(&program, &key, change).await?;
        Ok(Applied::Written(new))
    }

    /// Extends a write to what it changes beyond the paths that the statement names.
    async fn widen(&self, key: &Key, derived: &[Derived<'_>], rewrite: &mut Rewrite) -> SqlResult<()> {
        let Rewrite { old, new, paths, .. } = rewrite;
        let becomes_null = |at: usize| new[at].is_null() && !old[at].is_null();
        let nulled = derived
            .iter()
            .filter(|derived| !derived.paths.is_empty() && becomes_null(usize::from(derived.column)));
        let mut written: Vec<Path> = nulled.map(|derived| Path::column(derived.column)).collect();
        let mut read = Vec::new();
        for dependent in &self.program.dependents {
            let is_foreseen = dependent.is_touched(|path| derived.iter().any(|derived| derived.touches(path)));
            let is_written = |path: &Path| paths.iter().chain(&written).any(|written| written.overlaps(path));
            if !is_foreseen && dependent.is_touched(is_written) {
                read.extend(dependent.reads.iter().cloned());
                written.extend(dependent.generates.map(Path::column));
            }
        }
        if written.is_empty() && read.is_empty() {
            return Ok(());
        }
        *paths = derive::minimal(paths.iter().chain(&written).cloned().collect());
        // An inverted index needs all of what is lost, and the row may have been read in parts.
        if self.extent(derived) == Extent::Paths || !self.program.inverted.is_empty() {
            Box::pin(self.lock_and_rebase(key, &written, &read, rewrite)).await?;
        }
        Ok(())
    }

    /// Locks more paths of a row, and makes the same change to the row as it is then (PROTOCOL.md L4).
    async fn lock_and_rebase(
        &self,
        key: &Key,
        written: &[Path],
        read: &[Path],
        rewrite: &mut Rewrite,
    ) -> SqlResult<()> {
        let table = self.program.table.id;
        let is_covered = |path: &&Path| rewrite.paths.iter().any(|written| derive::covers(written, path));
        let mut read = derive::resolve_reads(read, |_| true);
        read.retain(|path| !is_covered(&path));
        let exclusive = written.iter().map(|path| (path, Mode::Exclusive));
        let requests = exclusive.chain(read.iter().map(|path| (path, Mode::Shared)));
        let requests = requests.map(|(path, mode)| row_lock(table, key, RowPart::Path(path.clone()), mode));
        self.writer.lock(requests.collect()).await?;
        let looked_at = derive::minimal(read.iter().chain(&rewrite.paths).cloned().collect());
        let newest = self.context.transaction.read_locked(table, key, &looked_at).await?;
        // A lock that was converted from A did not hold the row meanwhile.
        let mut old = newest.row.ok_or_else(|| {
            SqlError::new(
                SqlState::SERIALIZATION_FAILURE,
                "could not serialize access due to concurrent delete",
            )
        })?;
        self.program.complete(&mut old);
        let mut new = old.clone();
        let operations = operations(&rewrite.paths, &rewrite.appended, (&rewrite.old, &rewrite.new));
        storage::path::apply_all(&mut new, &operations).map_err(TxnError::from)?;
        (rewrite.old, rewrite.new) = (old, new);
        Ok(())
    }
}
