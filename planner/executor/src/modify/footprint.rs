//! Footprint: which paths of its target row a statement reads and writes, and how much of the row it locks for that
//! (PROTOCOL.md L2, L3, L5). It is derived from expressions alone: once a statement, and again for each row of a source that
//! supplies a path.

use storage::{Datum, Path};
use txn::{Isolation, Version};

use super::add::{self, Addition};
use super::derive::{self, PathWrite, Target, Writes};
use super::run::Runner;
use crate::bound::{Assignment, ColumnId, Expr};
use crate::catalog::{Constraint, ConstraintKind, LockGranularity};
use crate::partition::Mapping;
use crate::types::oid;

/// How much of a row a statement locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    /// The columns and paths that it reads and writes.
    Paths,
    /// All columns: PostgreSQL's FOR NO KEY UPDATE.
    Data,
    /// The row and its identity: FOR UPDATE.
    Row,
}

/// What one assignment writes.
pub(super) struct Derived<'e> {
    /// Its column.
    pub column: u16,
    /// Whether it is a generated column that follows from the assignments.
    pub is_generated: bool,
    /// Paths inside of the column; none means the whole column.
    pub paths: Vec<PathWrite>,
    /// The addition it is, with the place of its amount among the statement's amounts.
    pub addition: Option<(usize, Addition<'e>)>,
    /// The array that it only appends to, if nothing else of the statement or the table looks at that.
    pub appended: Option<Path>,
}

impl<'e> Derived<'e> {
    /// What it adds to a number.
    pub(super) fn amount(&self) -> Option<&'e Expr> {
        self.addition.as_ref()?.1.amount
    }

    /// Whether the assignment may change what lies at a path. An addition is no narrower than a plain write here: it may become
    /// one later, and `apply` relies on the answer that `derive` got.
    pub(super) fn touches(&self, path: &Path) -> bool {
        if self.column != path.column {
            return false;
        }
        self.paths.is_empty() || self.paths.iter().any(|write| write.reach(self.column).overlaps(path))
    }
}

/// What an assignment reads, and the paths that it writes; none if it writes its whole column.
fn effect(column: u16, value: &Expr, target: Target<'_>) -> Writes {
    derive::writes(column, value, target).unwrap_or_else(|| Writes {
        paths: Vec::new(),
        reads: derive::reads_with(value, target),
    })
}

/// Whether the values of a source row may narrow what was derived without them: a document is assigned whole, from its old value.
pub(super) fn awaits_source(derived: &[Derived<'_>], assignments: &[Assignment], read: &[Path]) -> bool {
    let is_rewritten = |(derived, assignment): (&Derived<'_>, &Assignment)| {
        let is_read = read.iter().any(|path| path.column == derived.column);
        derived.paths.is_empty() && assignment.value.ty.oid == oid::JSONB && is_read
    };
    derived.iter().all(|derived| derived.amount().is_none()) && derived.iter().zip(assignments).any(is_rewritten)
}

impl Runner<'_> {
    /// As [`Self::derive`], for one row of a source: `values` are those of its columns `ids`. Gives what is written, and what
    /// that and the conditions read.
    pub(super) fn derive_for_source<'e, 'c>(
        &self,
        (assignments, conditions): (&'e [Assignment], impl IntoIterator<Item = &'c Expr>),
        columns: &[(u16, ColumnId)],
        (ids, values): (&[ColumnId], &[Datum]),
    ) -> (Vec<Derived<'e>>, Vec<Path>) {
        let is_other = |(id, _): &(ColumnId, &Datum)| columns.iter().all(|(_, own)| own != id);
        let source: Vec<_> = ids.iter().copied().zip(values).filter(is_other).collect();
        let target = Target {
            source: &source,
            ..Target::new(columns, &self.context.parameters)
        };
        let reads = conditions.into_iter().flat_map(|expr| derive::reads_with(expr, target));
        let mut read = reads.collect();
        (self.derive(assignments, target, &mut read), read)
    }

    /// What the assignments write, and (added to `read`) what they read of the target row.
    pub(super) fn derive<'e>(
        &self,
        assignments: &'e [Assignment],
        target: Target<'_>,
        read: &mut Vec<Path>,
    ) -> Vec<Derived<'e>> {
        let mut derived: Vec<Derived<'e>> = Vec::with_capacity(assignments.len());
        let is_by_column = self.granularity() == LockGranularity::Column;
        // An increment is a write like any other to REPEATABLE READ, unless the table asks otherwise.
        let may_add = self.context.transaction.isolation() != Isolation::RepeatableRead || is_by_column;
        // Amounts are compiled for the statement, not for a source row.
        let may_add = may_add && target.source.is_empty();
        let may_append = self.writer.executor.node.allows(Version::V16);
        let mut read_to_append = Vec::new();
        for Assignment { column, value, .. } in assignments {
            let ty = self.program.table.columns[usize::from(*column)].ty;
            let stamp = add::time_stamp(*column, ty, value).filter(|_| is_by_column);
            let addition = stamp.or_else(|| add::addition(*column, ty, value, target).filter(|_| may_add));
            let appended = derive::appended(*column, value, target).filter(|_| may_append);
            let Writes { paths, reads } = effect(*column, value, target);
            if addition.is_none() {
                for path in reads {
                    match appended.as_ref() == Some(&path) {
                        true => read_to_append.push(path),
                        false => read.push(path),
                    }
                }
            }
            derived.push(Derived {
                column: *column,
                is_generated: false,
                paths,
                addition: addition.map(|addition| (0, addition)),
                appended,
            });
        }
        for dependent in &self.program.dependents {
            if dependent.is_touched(|path| derived.iter().any(|derived| derived.touches(path))) {
                read.extend(dependent.reads.iter().cloned());
                derived.extend(dependent.generates.map(|column| Derived {
                    column,
                    is_generated: true,
                    paths: Vec::new(),
                    addition: None,
                    appended: None,
                }));
            }
        }
        if !self.modify.returning.is_empty() {
            let row_columns = self.row_columns.clone();
            let target = Target {
                columns: &row_columns,
                ..target
            };
            for (_, expr) in &self.modify.returning {
                read.extend(derive::reads_with(expr, target));
            }
        }
        if self.needs_whole_rows && !assignments.is_empty() {
            read.extend(self.program.table.live_columns().map(|(at, _)| Path::column(at)));
        }
        self.drop_seen_additions(&mut derived, assignments, target, read);
        self.drop_seen_appends(&mut derived, read);
        read.append(&mut read_to_append);
        // The primary key cannot change without X on the whole row, which every path lock excludes.
        read.retain(|path| !self.program.primary_key.contains(&path.column));
        *read = derive::minimal(std::mem::take(read));
        derived
    }

    /// Additions to what the statement or a constraint looks at become plain writes (PROTOCOL.md L5).
    fn drop_seen_additions<'e>(
        &self,
        derived: &mut [Derived<'e>],
        assignments: &'e [Assignment],
        target: Target<'_>,
        read: &mut Vec<Path>,
    ) {
        // One demotion reads more, which may demote another.
        while let Some(seen) = (0..derived.len()).find(|at| self.is_seen(derived, *at, read)) {
            derived[seen].addition = None;
            read.extend(effect(assignments[seen].column, &assignments[seen].value, target).reads);
        }
        let additions = derived.iter_mut().filter_map(|derived| derived.addition.as_mut());
        for (at, (place, _)) in additions.filter(|(_, addition)| addition.amount.is_some()).enumerate() {
            *place = at;
        }
    }

    /// Appends to an array that something else looks at, or writes into, become plain writes.
    fn drop_seen_appends(&self, derived: &mut [Derived<'_>], read: &[Path]) {
        for at in 0..derived.len() {
            let Some(array) = &derived[at].appended else { continue };
            let is_seen = read.iter().any(|path| path.overlaps(array))
                || derived.iter().filter(|other| other.column == array.column).count() > 1
                || self
                    .program
                    .dependents
                    .iter()
                    .any(|dependent| dependent.is_touched(|path| path.overlaps(array)))
                || self.is_key(array.column);
            if is_seen {
                derived[at].appended = None;
            }
        }
    }

    /// Whether anything looks at, or writes otherwise, what an addition adds to.
    fn is_seen(&self, derived: &[Derived<'_>], at: usize, read: &[Path]) -> bool {
        let Some((_, addition)) = &derived[at].addition else {
            return false;
        };
        let column = addition.path.column;
        let others = derived.iter().enumerate().filter(|(other, _)| *other != at);
        let is_written = others.into_iter().any(|(_, other)| other.column == column);
        let is_depended_on = self
            .program
            .dependents
            .iter()
            .any(|dependent| dependent.is_touched(|path| derived[at].touches(path)));
        is_written || is_depended_on || self.is_key(column) || read.iter().any(|path| path.overlaps(&addition.path))
    }

    /// Whether a whole column is part of the primary key, the partition key or a foreign key.
    fn is_key(&self, column: u16) -> bool {
        let references = |constraint: &Constraint| matches!(&constraint.kind, ConstraintKind::Foreign { columns, key_paths, .. } if key_paths.is_empty() && columns.contains(&column));
        self.program.primary_key.contains(&column)
            || self.partition_columns.contains(&column)
            || self.program.table.constraints.iter().any(references)
            || self.is_referenced(column)
    }

    /// Whether a foreign key of another table names the column.
    fn is_referenced(&self, column: u16) -> bool {
        let catalog = &self.context.catalog;
        let names = |table: u32, column: u16| {
            let children = catalog.referencing.get(&table).into_iter().flatten();
            children
                .filter_map(|child| catalog.relations.get(child))
                .flat_map(|child| &child.constraints)
                .any(|constraint| {
                    matches!(&constraint.kind, ConstraintKind::Foreign { table: parent, referenced, .. }
                        if *parent == table && referenced.contains(&column))
                })
        };
        let own = &self.program.table;
        let in_ancestor = |ancestor: u32| {
            let parent = catalog.relations.get(&ancestor);
            let place = parent.and_then(|parent| Mapping::between(parent, own).origin(column));
            place.is_some_and(|place| names(ancestor, place))
        };
        names(own.id, column) || catalog.ancestors_of(own.id).into_iter().any(in_ancestor)
    }

    /// Whether assignments may send a row to another place: under another key, or to another partition.
    pub(super) fn moves(&self, derived: &[Derived<'_>]) -> bool {
        let is_key =
            |column: &u16| self.program.primary_key.contains(column) || self.partition_columns.contains(column);
        derived.iter().any(|derived| is_key(&derived.column))
    }

    pub(super) fn granularity(&self) -> LockGranularity {
        self.context.catalog.lock_granularity(&self.program.table)
    }

    /// How much of a row the assignments lock (PROTOCOL.md L2).
    pub(super) fn extent(&self, derived: &[Derived<'_>]) -> Extent {
        let writes_paths = |derived: &Derived<'_>| derived.is_generated || !derived.paths.is_empty();
        match self.granularity() {
            _ if self.moves(derived) => Extent::Row,
            _ if self.needs_whole_rows => Extent::Data,
            LockGranularity::Column => Extent::Paths,
            LockGranularity::Path if derived.iter().all(writes_paths) => Extent::Paths,
            LockGranularity::Path | LockGranularity::Row => Extent::Data,
        }
    }
}

/// The paths a statement may write, as far as its text says: what SERIALIZABLE locks before it looks for rows.
pub(super) fn written_paths(derived: &[Derived<'_>]) -> Vec<Path> {
    let mut paths = Vec::new();
    for derived in derived.iter().filter(|derived| derived.addition.is_none()) {
        if derived.paths.is_empty() {
            paths.push(Path::column(derived.column));
        }
        for write in &derived.paths {
            let steps = write.steps.iter().map_while(|text| derive::step(text));
            paths.push(Path::new(derived.column, steps));
        }
    }
    derive::minimal(paths)
}
