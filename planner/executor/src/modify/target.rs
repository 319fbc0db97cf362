//! Target: locks the row that a statement changes, and reads its newest state (PROTOCOL.md L3, L4, L5).
//!
//! ```text
//!   resolve writes against the newest row ─► request ─► read again ─► other paths now? once more
//! ```
//! Paths are resolved under a row lock too: they decide what the delta holds, and which unapplied commits the answer waits for.

use storage::path::Parts;
use storage::{Datum, Path, Row, Step};
use txn::{AddIncrement, Isolation, Key, LockName, LockRequest, LockedRead, Mode, RowPart};

use super::add::Addition;
use super::derive::{self, PathWrite, PathWriteKind};
use super::footprint::{Derived, Extent};
use super::run::Runner;
use super::writer::{is_elsewhere, moved_away, row_lock};
use crate::{SqlError, SqlResult, SqlState};

/// Values of the additions' amounts, and the parts of documents that are enough (`None`: all).
pub(super) type Needs<'a> = (&'a [Datum], Option<&'a Parts>);

/// A row under its locks.
pub(super) struct LockedTarget {
    /// Its key: another one than asked for if the row was moved.
    pub key: Key,
    /// The newest row.
    pub row: Row,
    /// Number of its columns that are stored.
    pub stored_width: usize,
    /// Whether it changed since the statement's snapshot.
    pub changed: bool,
    /// Assignments (by their place among those derived) that are made as additions.
    pub additions: Vec<(usize, AddIncrement)>,
}

/// What was found under a key.
pub(super) enum Place {
    /// No row.
    Gone,
    /// A row, which was put there at this time (0 if that is not known).
    Locked { target: LockedTarget, put_at: u64 },
    /// The row went on under another key, at this time.
    Moved { key: Key, at: u64 },
}

impl Runner<'_> {
    /// As [`Self::lock_row`], without waiting, and without looking at the row first: its locks are taken as the text of the statement
    /// says, and the row is read with them. `None` if that is not enough, or they are not free: nothing new is locked then, and
    /// whether the row is there is not known.
    pub(super) async fn lock_as_written(
        &self,
        key: &Key,
        derived: &[Derived<'_>],
        read: &[Path],
        whole: bool,
        (amounts, parts): Needs<'_>,
    ) -> SqlResult<Option<LockedTarget>> {
        let (table, program) = (self.program.table.id, &self.program);
        let extent = if whole { Extent::Row } else { self.extent(derived) };
        let whole = extent == Extent::Row;
        let additions = match whole {
            true => Vec::new(),
            false => additions_of(derived, amounts),
        };
        let written = match whole {
            true => Some(Vec::new()),
            false => written_as_said(derived, &additions),
        };
        let Some(written) = written else { return Ok(None) };
        let added = added(derived, &additions);
        let (derived_read, read) = (read, &resolve_reads(read, None)[..]);
        let requests = if whole {
            vec![row_lock(table, key, RowPart::Row, Mode::Exclusive)]
        } else if extent == Extent::Data {
            vec![row_lock(table, key, RowPart::Data, Mode::Exclusive)]
        } else {
            let is_read = |path: &&Path| !written.iter().any(|held| derive::covers(held, path));
            let exclusive = written.iter().map(|path| (path, Mode::Exclusive));
            let shared = read.iter().filter(is_read).map(|path| (path, Mode::Shared));
            let plain = exclusive.chain(shared);
            let plain = plain.map(|(path, mode)| row_lock(table, key, RowPart::Path(path.clone()), mode));
            let adding = added.iter().cloned();
            let adding = adding.map(|(path, increment)| add_lock(table, key, path, increment));
            adding.chain(plain).collect()
        };
        let mut stored_width = 0;
        let mut suits = |row: &mut Row| {
            stored_width = program.complete(row);
            let fits = |addition| is_addition(derived, addition, row, extent);
            whole
                || (additions.iter().all(fits)
                    && resolve_all(derived, Some(row), &additions) == written
                    && resolve_reads(derived_read, Some(row)) == read)
        };
        let reads = self.looked_at(read, &written, extent);
        let paths: Vec<Path> = added.iter().map(|(path, _)| path.clone()).collect();
        let read = LockedRead {
            table,
            key,
            paths: &reads,
            added: &paths,
            parts,
        };
        let transaction = &self.context.transaction;
        let locked = transaction.try_lock_and_read(requests, read, &mut suits).await?;
        Ok(locked.and_then(|locked| {
            Some(LockedTarget {
                key: key.clone(),
                row: locked.row?,
                stored_width,
                changed: locked.changed,
                additions,
            })
        }))
    }

    /// Locks what the statement reads and writes of a row, and reads the newest row. `None` if the row is gone. A row whose
    /// key another transaction changed is followed, as PostgreSQL's EvalPlanQual follows the chain of its versions.
    pub(super) async fn lock_row(
        &mut self,
        key: &Key,
        derived: &[Derived<'_>],
        read: &[Path],
        whole: bool,
        needs: Needs<'_>,
    ) -> SqlResult<Option<LockedTarget>> {
        let mut place = self.lock_place(key, derived, read, whole, needs).await?;
        loop {
            let (key, since) = match place {
                Place::Gone => return Ok(None),
                Place::Locked { target, .. } => return Ok(Some(target)),
                Place::Moved { key, .. } if is_elsewhere(&key) => return Err(moved_away()),
                Place::Moved { key, at } => (key, at),
            };
            place = self.lock_place(&key, derived, read, whole, needs).await?;
            match &mut place {
                // Another row has the key by now.
                Place::Locked { put_at, .. } if *put_at > since => return Ok(None),
                Place::Locked { target, .. } => target.changed = true,
                Place::Moved { .. } | Place::Gone => {}
            }
        }
    }

    /// Locks what lies under one key; again if the row then shows that other paths are written.
    pub(super) async fn lock_place(
        &mut self,
        key: &Key,
        derived: &[Derived<'_>],
        read: &[Path],
        whole: bool,
        (amounts, parts): Needs<'_>,
    ) -> SqlResult<Place> {
        let table = self.program.table.id;
        let extent = if whole { Extent::Row } else { self.extent(derived) };
        let whole = extent == Extent::Row;
        let mut additions = additions_of(derived, amounts);
        let mut held: Vec<Path> = Vec::new();
        let mut added: Vec<Path> = Vec::new();
        let mut shared: Vec<Path> = Vec::new();
        let mut seen = if whole || !has_paths(derived) {
            None
        } else {
            // What is found here only says what to lock: what the answer rests on is noted under the lock.
            let newest = self.context.transaction.look_newest(table, key, parts).await?;
            newest.map(|mut row| {
                self.program.complete(&mut row);
                row
            })
        };
        let (mut changed, mut put_at, mut stored_width) = (false, 0, 0);
        loop {
            let mut requests: Vec<LockRequest> = Vec::new();
            if whole {
                requests.push(row_lock(table, key, RowPart::Row, Mode::Exclusive));
            } else {
                additions.retain(|addition| {
                    seen.as_ref()
                        .is_some_and(|row| is_addition(derived, addition, row, extent))
                });
                for (at, increment) in &additions {
                    let Some(addition) = addition_of(derived, *at) else {
                        continue;
                    };
                    if !added.contains(&addition.path) {
                        added.push(addition.path.clone());
                        requests.push(add_lock(table, key, addition.path.clone(), increment.clone()));
                    }
                }
                for path in resolve_all(derived, seen.as_ref(), &additions) {
                    if !held.iter().any(|held| derive::covers(held, &path)) {
                        requests.push(row_lock(table, key, RowPart::Path(path.clone()), Mode::Exclusive));
                        held.push(path);
                    }
                }
                for path in resolve_reads(read, seen.as_ref()) {
                    if !held.iter().chain(&shared).any(|held| derive::covers(held, &path)) {
                        requests.push(row_lock(table, key, RowPart::Path(path.clone()), Mode::Shared));
                        shared.push(path);
                    }
                }
            }
            if requests.is_empty() {
                break;
            }
            if extent == Extent::Data {
                requests = vec![row_lock(table, key, RowPart::Data, Mode::Exclusive)];
            }
            self.writer.lock(requests).await?;
            let reads = self.looked_at(&shared, &held, extent);
            let transaction = &self.context.transaction;
            let locked = transaction
                .read_locked_to_add(LockedRead {
                    table,
                    key,
                    paths: &reads,
                    added: &added,
                    parts,
                })
                .await?;
            let Some(mut row) = locked.row else {
                if locked.changed && transaction.isolation() != Isolation::ReadCommitted {
                    return Err(gone());
                }
                let moved = locked.moved.map(|(key, at)| Place::Moved { key, at });
                return Ok(moved.unwrap_or(Place::Gone));
            };
            stored_width = self.program.complete(&mut row);
            changed |= locked.changed;
            put_at = locked.put_at;
            seen = Some(row);
            if whole {
                break;
            }
        }
        if whole {
            additions.clear();
        }
        Ok(seen.map_or(Place::Gone, |row| Place::Locked {
            target: LockedTarget {
                key: key.clone(),
                row,
                stored_width,
                changed,
                additions,
            },
            put_at,
        }))
    }

    /// The paths whose change since the snapshot REPEATABLE READ refuses, and that the statement's answer rests on; none means
    /// the whole row.
    fn looked_at(&self, read: &[Path], written: &[Path], extent: Extent) -> Vec<Path> {
        let is_repeatable = self.context.transaction.isolation() == Isolation::RepeatableRead;
        match extent {
            Extent::Row => Vec::new(),
            Extent::Data if is_repeatable => Vec::new(),
            Extent::Data | Extent::Paths => derive::minimal(read.iter().chain(written).cloned().collect()),
        }
    }
}

/// 40001 for a row of the snapshot that is no more.
fn gone() -> SqlError {
    SqlError::new(
        SqlState::SERIALIZATION_FAILURE,
        "could not serialize access due to concurrent delete",
    )
}

/// Whether what is written depends on the row, so that it is looked at before it is locked.
fn has_paths(derived: &[Derived<'_>]) -> bool {
    derived
        .iter()
        .any(|derived| !derived.paths.is_empty() || derived.addition.is_some())
}

fn addition_of<'d, 'e>(derived: &'d [Derived<'e>], at: usize) -> Option<&'d Addition<'e>> {
    derived[at].addition.as_ref().map(|(_, addition)| addition)
}

/// Whether an assignment can be made as an addition to this row. Under A the lock table checks the sum. Under a row lock a sum
/// out of range is a plain write, because its error reveals the number.
fn is_addition(derived: &[Derived<'_>], (at, increment): &(usize, AddIncrement), row: &Row, extent: Extent) -> bool {
    addition_of(derived, *at).is_some_and(|addition| match extent {
        Extent::Paths => addition.fits(row),
        Extent::Data | Extent::Row => addition.has_room(row, increment),
    })
}

/// The additions whose amounts make them such: position among `derived`, and the increment.
fn additions_of(derived: &[Derived<'_>], amounts: &[Datum]) -> Vec<(usize, AddIncrement)> {
    let with_amount = |(at, derived): (usize, &Derived<'_>)| {
        let (place, addition) = derived.addition.as_ref()?;
        Some((at, addition.increment(amounts.get(*place))?))
    };
    derived.iter().enumerate().filter_map(with_amount).collect()
}

/// Paths and increments of additions.
pub(super) fn added(derived: &[Derived<'_>], additions: &[(usize, AddIncrement)]) -> Vec<(Path, AddIncrement)> {
    let with_path = |(at, increment): &(usize, AddIncrement)| {
        let addition = addition_of(derived, *at)?;
        Some((addition.path.clone(), increment.clone()))
    };
    additions.iter().filter_map(with_path).collect()
}

fn add_lock(table: u32, key: &Key, path: Path, increment: AddIncrement) -> LockRequest {
    LockRequest {
        name: LockName::path(table, key.clone(), path),
        mode: Mode::Add,
        add: Some(increment),
    }
}

/// The paths to lock by S, given the row as it stands.
fn resolve_reads(read: &[Path], row: Option<&Row>) -> Vec<Path> {
    derive::resolve_reads(read, |path| match row.map(|row| &row[usize::from(path.column)]) {
        Some(Datum::Jsonb(document)) => {
            let steps: Vec<String> = path.steps.iter().map(Step::to_string).collect();
            document.view().path(&steps).is_some_and(|value| value.is_array())
        }
        _ => false,
    })
}

/// The paths to lock by X and write, given the row as it stands; additions are not among them.
pub(super) fn resolve_all(
    derived: &[Derived<'_>],
    row: Option<&Row>,
    additions: &[(usize, AddIncrement)],
) -> Vec<Path> {
    let mut paths = Vec::new();
    for (at, derived) in derived.iter().enumerate() {
        if additions.iter().any(|(addition, _)| *addition == at) {
            continue;
        }
        let document = match row.and_then(|row| row.get(derived.column as usize)) {
            Some(Datum::Jsonb(document)) if !derived.paths.is_empty() => document,
            _ => {
                paths.push(Path::column(derived.column));
                continue;
            }
        };
        for write in &derived.paths {
            let steps: Vec<Step> = derive::resolve(document.view(), write);
            paths.push(Path::new(derived.column, steps));
        }
    }
    derive::minimal(paths)
}

/// The paths to lock by X and write if the documents have them; `None` if what a document holds makes too much of a difference.
fn written_as_said(derived: &[Derived<'_>], additions: &[(usize, AddIncrement)]) -> Option<Vec<Path>> {
    let is_plain = |write: &PathWrite| {
        let names_members = !write.steps.iter().any(|step| derive::is_position(step));
        names_members && matches!(write.kind, PathWriteKind::Set | PathWriteKind::SetWithParents)
    };
    let mut paths = Vec::new();
    for (at, derived) in derived.iter().enumerate() {
        if additions.iter().any(|(addition, _)| *addition == at) {
            continue;
        }
        if derived.paths.is_empty() {
            paths.push(Path::column(derived.column));
        }
        for write in &derived.paths {
            paths.push(is_plain(write).then(|| write.reach(derived.column))?);
        }
    }
    Some(derive::minimal(paths))
}
