//! Foreign keys: looked at when the statement's rows are written, in the newest state, under their locks; and the unique values
//! of deferrable constraints. What is deferred waits in [`super::deferred`].
//!
//! ```text
//!   child written   ─► S on the parent's #key ─► the parent must exist
//!   parent deleted  ─► X on its row (held)    ─► the committed children: refuse, delete, or set their columns
//! ```
//! So the two sides meet at the parent's key. A deferred check takes its S when the transaction commits: until then the parent
//! can be deleted, and the COMMIT fails.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use planner_binder::foreign_key::{self, KeyPair, referenced_key};
use storage::{Datum, Row};
use txn::{Key, LockName, LockRequest, Mode, RowPart};

use super::index::{self, Entry};
use super::program::TableProgram;
use super::violation::{describe_values, name_table};
use super::writer::{Writer, primary_key, row_lock};
use crate::catalog::{Constraint, ConstraintKind, Index, Relation};
use crate::partition::Mapping;
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};

/// Deepest chain of cascades. PostgreSQL has no limit of its own; this one keeps a cycle from running for ever.
const CASCADES_MAX: usize = 1_000_000;

/// What is to be looked at when the statement ends.
#[derive(Default)]
pub struct ForeignKeyQueue {
    pending: VecDeque<Pending>,
}

pub(super) enum Pending {
    /// A child row with these values needs its parent.
    Child {
        program: Arc<TableProgram>,
        constraint: usize,
        values: Vec<Datum>,
    },
    /// A parent lost these values: the children of this constraint of this table must not need them, or follow.
    Parent {
        child: u32,
        constraint: u32,
        old: Vec<Datum>,
        new: Option<Vec<Datum>>,
        parent: Arc<Relation>,
        /// The table the row was in: the parent or a partition of it.
        table: Arc<Relation>,
    },
    /// A row got an entry in the index of a deferrable exclusion constraint.
    Exclusion {
        program: Arc<TableProgram>,
        index: u32,
        key: Key,
    },
    /// A row took this value of a unique index whose constraint is deferrable.
    Unique {
        program: Arc<TableProgram>,
        index: u32,
        value: Bytes,
        values: Vec<Datum>,
    },
}

impl ForeignKeyQueue {
    /// Takes over what another one has.
    pub(super) fn append(&mut self, other: &mut ForeignKeyQueue) {
        self.pending.append(&mut other.pending);
    }

    /// A row was inserted.
    ///
    /// # Errors
    /// What the cast in a foreign key on a path raises.
    pub fn inserted(&mut self, context: &StatementContext, program: &Arc<TableProgram>, row: &Row) -> SqlResult<()> {
        self.child(context, program, row, None)
    }

    /// Queues the references that are new at their place. One that only moved within an array is checked again: whoever
    /// searches for it meanwhile might miss it.
    fn child(
        &mut self,
        context: &StatementContext,
        program: &Arc<TableProgram>,
        row: &Row,
        old: Option<&Row>,
    ) -> SqlResult<()> {
        if program.table.triggers.skips_foreign_keys {
            return Ok(());
        }
        for (i, constraint) in program.table.constraints.iter().enumerate() {
            let Some(key) = foreign_key::Key::of(&constraint.kind) else {
                continue;
            };
            let new = if key.paths.is_empty() {
                let values = pick(row, key.columns);
                Vec::from_iter(old.is_none_or(|old| pick(old, key.columns) != values).then_some(values))
            } else {
                let before = old
                    .and_then(|old| key.references(old, &*context.session).ok())
                    .unwrap_or_default();
                let before: BTreeMap<_, _> = before.into_iter().map(|old| (old.places, old.values)).collect();
                let after = key.references(row, &*context.session)?.into_iter();
                after
                    .filter(|new| before.get(&new.places) != Some(&new.values))
                    .map(|new| new.values)
                    .collect()
            };
            for values in new {
                if values.iter().all(|value| !value.is_null()) || is_partly_null_and_full(constraint, &values) {
                    self.pending.push_back(Pending::Child {
                        program: program.clone(),
                        constraint: i,
                        values,
                    });
                }
            }
        }
        Ok(())
    }

    /// A row took a value of the unique index of a deferrable constraint.
    pub(super) fn took(&mut self, program: &Arc<TableProgram>, index: u32, entry: &Entry) {
        self.pending.push_back(Pending::Unique {
            program: program.clone(),
            index,
            value: entry.value.clone(),
            values: entry.values.clone(),
        });
    }

    /// A row got an entry in the index of a deferrable exclusion constraint.
    pub(super) fn entered(&mut self, program: &Arc<TableProgram>, index: u32, key: &Key) {
        self.pending.push_back(Pending::Exclusion {
            program: program.clone(),
            index,
            key: key.clone(),
        });
    }

    /// A row was deleted.
    pub fn deleted(&mut self, context: &StatementContext, program: &Arc<TableProgram>, _key: &Key, old: &Row) {
        self.parent(context, program, old, None);
    }

    /// A row was changed.
    ///
    /// # Errors
    /// As [`Self::inserted`].
    pub fn updated(
        &mut self,
        context: &StatementContext,
        program: &Arc<TableProgram>,
        _key: &Key,
        old: &Row,
        new: &Row,
    ) -> SqlResult<()> {
        // Actions come first: in a table that references itself they may change the values that need a parent.
        self.parent(context, program, old, Some(new));
        self.child(context, program, new, Some(old))
    }

    /// A row went from one partition to another. Whoever refers to the table both belong to sees it changed.
    pub fn moved(
        &mut self,
        context: &StatementContext,
        (from, old): (&Arc<TableProgram>, &Row),
        (to, new): (&Arc<TableProgram>, &Row),
    ) {
        self.parents(context, (&from.table, old), Some((&to.table, new)));
    }

    fn parent(&mut self, context: &StatementContext, program: &Arc<TableProgram>, old: &Row, new: Option<&Row>) {
        self.parents(context, (&program.table, old), new.map(|new| (&program.table, new)));
    }

    /// Foreign keys on a table and on the partitioned tables that it is a partition of.
    fn parents(
        &mut self,
        context: &StatementContext,
        (from, old): (&Arc<Relation>, &Row),
        new: Option<(&Arc<Relation>, &Row)>,
    ) {
        let catalog = &context.catalog;
        if catalog.referencing.is_empty() || from.triggers.skips_foreign_keys {
            return;
        }
        let mut named = vec![from.id];
        named.extend(catalog.ancestors_of(from.id));
        for parent in named.iter().filter_map(|id| catalog.relations.get(id)) {
            let Some(children) = catalog.referencing.get(&parent.id) else {
                continue;
            };
            let shaped = |table: &Relation, row: &Row| match table.id == parent.id {
                true => row.clone(),
                false => Mapping::between(parent, table).to_parent(row),
            };
            let before = shaped(from, old);
            // A row that left the table is deleted as far as this table goes.
            let after = new
                .filter(|(to, _)| to.id == parent.id || catalog.ancestors_of(to.id).contains(&parent.id))
                .map(|(to, row)| shaped(to, row));
            for child in children.iter().filter_map(|child| catalog.relations.get(child)) {
                for constraint in &child.constraints {
                    let ConstraintKind::Foreign { table, referenced, .. } = &constraint.kind else {
                        continue;
                    };
                    // What partitions have of the constraint of their parent is looked at there.
                    if *table != parent.id || constraint.origin.parent.is_some() {
                        continue;
                    }
                    let old = pick(&before, referenced);
                    let new = after.as_ref().map(|after| pick(after, referenced));
                    if new.as_ref().is_some_and(|new| is_unchanged(&old, new)) || old.iter().any(Datum::is_null) {
                        continue;
                    }
                    self.pending.push_back(Pending::Parent {
                        child: child.id,
                        constraint: constraint.id,
                        old,
                        new,
                        parent: parent.clone(),
                        table: from.clone(),
                    });
                }
            }
        }
    }
}

pub(super) fn pick(row: &[Datum], columns: &[u16]) -> Vec<Datum> {
    columns
        .iter()
        .map(|at| row.get(*at as usize).cloned().unwrap_or(Datum::Null))
        .collect()
}

fn is_partly_null_and_full(constraint: &Constraint, values: &[Datum]) -> bool {
    matches!(constraint.kind, ConstraintKind::Foreign { match_full: true, .. })
        && values.iter().any(|value| !value.is_null())
}

impl Writer<'_> {
    /// Looks at everything queued, and at what that queues in turn. A part of a statement leaves that to the end of the whole.
    pub(super) async fn check_keys(&mut self) -> SqlResult<()> {
        if self.leaves_queue() {
            return Ok(());
        }
        // Also for who goes on in the same command, as COPY does with its next rows.
        self.context.transaction.next_command();
        if self.queue.pending.is_empty() {
            return Ok(());
        }
        // A new constraint is validated whatever the session's replication role.
        if !self.is_immediate && !self.context.session.enforces_foreign_keys() {
            self.queue
                .pending
                .retain(|pending| matches!(pending, Pending::Unique { .. } | Pending::Exclusion { .. }));
        }
        // While the statement waited for locks, somebody may have made other tables refer to the rows, or be partitions.
        if !self.context.catalog.is_private {
            self.context.catalog = self.executor.catalog().await?;
        }
        let mut orphans = self.writes.lock().orphans.take();
        // An action may change or delete a row whose check is still queued.
        let mut has_acted = false;
        let mut left = self.queue.pending.len() + CASCADES_MAX;
        while let Some(pending) = self.queue.pending.pop_front() {
            left -= 1;
            if left == 0 {
                return Err(SqlError::new(
                    SqlState::STATEMENT_TOO_COMPLEX,
                    "too many cascading foreign key actions",
                ));
            }
            let Some(pending) = self.put_off(pending)? else {
                continue;
            };
            match pending {
                Pending::Exclusion { program, index, key } => self.check_exclusion(&program, index, &key).await?,
                Pending::Unique {
                    program,
                    index,
                    value,
                    values,
                } => self.check_unique(&program, index, &value, &values).await?,
                Pending::Child {
                    program,
                    constraint,
                    values,
                } => {
                    let checked = match has_acted {
                        true => self.check_remaining(&program, constraint, &values).await,
                        false => self.check_child(&program, constraint, &values).await,
                    };
                    match (checked, &mut orphans) {
                        (Err(error), Some(orphans)) if error.code() == SqlState::FOREIGN_KEY_VIOLATION => {
                            orphans.pending.push_back(Pending::Child {
                                program,
                                constraint,
                                values,
                            });
                        }
                        (checked, _) => checked?,
                    }
                }
                Pending::Parent {
                    child,
                    constraint,
                    old,
                    new,
                    parent,
                    table,
                } => {
                    has_acted |= self
                        .check_parent(child, constraint, &old, new, (&parent, &table))
                        .await?;
                }
            }
        }
        self.writes.lock().orphans = orphans;
        Ok(())
    }

    /// As [`Self::check_child`], for values that may be gone from the table since.
    pub(super) async fn check_remaining(
        &mut self,
        program: &Arc<TableProgram>,
        constraint: usize,
        values: &[Datum],
    ) -> SqlResult<()> {
        let checked = self.check_child(program, constraint, values).await;
        let (Err(error), Some(key)) = (
            &checked,
            foreign_key::Key::of(&program.table.constraints[constraint].kind),
        ) else {
            return checked;
        };
        if error.code() == SqlState::FOREIGN_KEY_VIOLATION && !self.has_row_with(program, key, values).await? {
            return Ok(());
        }
        checked
    }

    async fn check_child(&mut self, program: &TableProgram, constraint: usize, values: &[Datum]) -> SqlResult<()> {
        let constraint = &program.table.constraints[constraint];
        let (ConstraintKind::Foreign { table, referenced, .. }, Some(own)) =
            (&constraint.kind, foreign_key::Key::of(&constraint.kind))
        else {
            return Ok(());
        };
        let parent = self.executor.program(&self.context, *table)?;
        let has_null = values.iter().any(Datum::is_null);
        let pairs = KeyPair::of(&constraint.kind, &program.table, &parent.table);
        if !has_null
            && let Some(key) = referenced_key(&pairs, values, &*self.context.session)
            && self.find_parent(&parent, referenced, &key).await?
        {
            return Ok(());
        }
        let error = SqlError::new(
            SqlState::FOREIGN_KEY_VIOLATION,
            format!(
                "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                program.table.name, constraint.name
            ),
        )
        .object(|object| {
            name_table(object, &program.table, &*self.context.session);
            object.constraint = Some(constraint.name.clone());
        });
        if has_null {
            return Err(error.detail("MATCH FULL does not allow mixing of null and nonnull key values."));
        }
        let column = |part: usize| program.table.columns[usize::from(own.columns[part])].name.clone();
        let names = own.names(&program.table).into_iter().enumerate();
        let names: Vec<String> = names
            .map(|(part, sql)| own.path(part).map_or_else(|| column(part), |_| sql))
            .collect();
        let types = own.types(&program.table);
        let shown = describe_values(values.iter().zip(types), &self.eval_context());
        let key = super::violation::key(&program.table, &names.join(", "), &shown, &self.eval_context());
        Err(error.detail(format!("{key} is not present in table \"{}\".", parent.table.name)))
    }

    /// Locks the parent's identity and says whether it exists. `values` have the parent's types.
    pub(super) async fn find_parent(
        &mut self,
        parent: &Arc<TableProgram>,
        referenced: &[u16],
        values: &[Datum],
    ) -> SqlResult<bool> {
        let mut row = vec![Datum::Null; parent.table.columns.len()];
        for (at, value) in referenced.iter().zip(values) {
            row[*at as usize] = value.clone();
        }
        // A unique key of a partitioned table has the partition key in it.
        let leaf;
        let mut parent = parent;
        let mut referenced = referenced;
        let placed: Vec<u16>;
        if parent.routing.is_some() {
            let Some((found, shaped)) = self.try_route(parent, row)? else {
                return Ok(false);
            };
            let mapping = Mapping::between(&parent.table, &found.table);
            placed = referenced.iter().filter_map(|at| mapping.place(*at)).collect();
            (leaf, row) = (found, shaped);
            (parent, referenced) = (&leaf, &placed);
        }
        let mut sorted = referenced.to_vec();
        sorted.sort_unstable();
        let mut primary = parent.primary_key.clone();
        primary.sort_unstable();
        if primary == sorted {
            let key = primary_key(parent, &row)?;
            self.lock(vec![row_lock(parent.table.id, &key, RowPart::Identity, Mode::Shared)])
                .await?;
            return Ok(self.context.transaction.exists(parent.table.id, &key).await?);
        }
        let unique = parent
            .indexes
            .iter()
            .find(|index| index.index.unique && is_index_on(&index.index, referenced));
        let Some(unique) = unique else {
            return Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                "a foreign key's unique index is gone",
            ));
        };
        let Some(entry) = index::entry(unique, &row, &self.eval_context())? else {
            return Ok(false);
        };
        // The value is locked first, so that the row it names cannot lose it between the look-up and the row lock.
        let name = LockName::IndexValue {
            table: parent.table.id,
            index: unique.index.id,
            global: true,
            value: entry.value.clone(),
            row: None,
        };
        self.lock(vec![LockRequest {
            name,
            mode: Mode::Shared,
            add: None,
        }])
        .await?;
        let rows = self
            .context
            .transaction
            .read_index_locked(parent.table.id, unique.index.id, true, &entry.value)
            .await?;
        let Some(key) = rows.first() else { return Ok(false) };
        self.lock(vec![row_lock(parent.table.id, key, RowPart::Identity, Mode::Shared)])
            .await?;
        Ok(true)
    }
}

fn is_index_on(index: &Index, columns: &[u16]) -> bool {
    index.is_complete_btree()
        && index.predicate.is_none()
        && index.keys.len() == columns.len()
        && columns.iter().all(|at| index.uses_column(*at))
}

/// Whether an update left a key as it was written: 4.0 and 4.00 are equal, but a cascade copies the difference.
fn is_unchanged(old: &[Datum], new: &[Datum]) -> bool {
    old.iter().zip(new).all(|pair| match pair {
        (Datum::Numeric(old), Datum::Numeric(new)) => old.to_string() == new.to_string(),
        (old, new) => old == new,
    })
}
