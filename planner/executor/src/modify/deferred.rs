//! Deferred constraints: what is looked at when the transaction commits, or when SET CONSTRAINTS … IMMEDIATE says so.
//!
//! ```text
//!   end of a statement ─► deferred? ─ no ─► looked at now
//!                             └ yes ─► waiting ─► COMMIT, SET CONSTRAINTS … IMMEDIATE: newest state, under its locks
//! ```
//!
//! Invariants
//!  - D1 A check says which value has to be looked at, not which row: whatever became of the row since, the newest state decides.
//!    So one check is enough for a value, however many rows have it.
//!  - D2 The locks of a check are taken when it is made and held until the commit, so nothing can break the constraint between.
//!  - D3 ROLLBACK TO forgets the checks that came after the savepoint, and what was looked at after it waits again.

use std::future::ready;

use ahash::{AHashMap, AHashSet};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use storage::Datum;
use storage::key::{KeyOrder, encode_columns};

use super::fire::RowEvent;
use super::foreign_key::Pending;
use super::index::as_key;
use super::writer::Writer;
use crate::Executor;
use crate::catalog::{Catalog, ConstraintKind, Deferral, Relation};
use crate::eval::SessionView;

use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};

/// What waits for the end of a transaction, and what SET CONSTRAINTS said in it.
#[derive(Debug, Default)]
pub struct Deferred {
    modes: Modes,
    waiting: Vec<Waiting>,
    /// Those of `waiting` that were not looked at yet.
    known: AHashSet<(u32, Bytes)>,
    /// Places in `waiting`, in the order in which they were looked at.
    looked_at: Vec<usize>,
}

/// What SET CONSTRAINTS said: deferred or not.
#[derive(Clone, Debug, Default)]
struct Modes {
    all: Option<bool>,
    named: AHashMap<u32, bool>,
}

/// A place to roll back to.
#[derive(Debug)]
pub struct DeferredMark {
    modes: Modes,
    waiting_count: usize,
    looked_at_count: usize,
}

#[derive(Debug)]
struct Waiting {
    constraint: u32,
    /// Tells the value from others of the constraint; empty for one too long to tell.
    name: Bytes,
    check: Check,
    is_done: bool,
}

/// Something to look at.
#[derive(Clone, Debug)]
pub(super) enum Check {
    /// If a row of the table has these values, they need a parent.
    Child { table: u32, values: Vec<Datum> },
    /// A row of `table`, the parent or a partition of it, lost these values: no child may need them.
    Parent {
        child: u32,
        parent: u32,
        table: u32,
        old: Vec<Datum>,
        is_update: bool,
    },
    /// Only one row of the table may have this value of a unique index.
    Unique {
        table: u32,
        value: Bytes,
        values: Vec<Datum>,
    },
    /// No row of the table may conflict with this one, if it still exists.
    Exclusion { table: u32, key: Bytes },
    /// A constraint trigger is due.
    Trigger(RowEvent),
}

impl Check {
    /// The table whose rows it is about.
    fn table(&self) -> u32 {
        match self {
            Check::Child { table, .. }
            | Check::Parent { table, .. }
            | Check::Unique { table, .. }
            | Check::Exclusion { table, .. } => *table,
            Check::Trigger(due) => due.triggers.table.id,
        }
    }
}

impl Deferred {
    /// Whether something waits to be looked at.
    pub fn has_waiting(&self) -> bool {
        !self.known.is_empty()
    }

    /// A new transaction begins.
    pub fn clear(&mut self) {
        if !self.waiting.is_empty() || self.modes.all.is_some() || !self.modes.named.is_empty() {
            *self = Deferred::default();
        }
    }

    /// A place to roll back to.
    pub fn mark(&self) -> DeferredMark {
        DeferredMark {
            modes: self.modes.clone(),
            waiting_count: self.waiting.len(),
            looked_at_count: self.looked_at.len(),
        }
    }

    /// Forgets what came after a mark (D3).
    pub fn roll_back_to(&mut self, mark: &DeferredMark) {
        self.modes = mark.modes.clone();
        for at in self.looked_at.drain(mark.looked_at_count..) {
            let waiting = &mut self.waiting[at];
            waiting.is_done = false;
            self.known.insert((waiting.constraint, waiting.name.clone()));
        }
        for waiting in self.waiting.drain(mark.waiting_count..) {
            self.known.remove(&(waiting.constraint, waiting.name));
        }
        // A value that waited before the mark may have been looked at and have come again behind it.
        let open = self.waiting.iter().filter(|waiting| !waiting.is_done);
        self.known
            .extend(open.map(|waiting| (waiting.constraint, waiting.name.clone())));
    }

    fn is_deferred(&self, constraint: u32, deferral: Deferral) -> bool {
        let initially = match deferral {
            Deferral::Never => return false,
            Deferral::Immediate => false,
            Deferral::Deferred => true,
        };
        let named = self.modes.named.get(&constraint).copied();
        named.or(self.modes.all).unwrap_or(initially)
    }

    fn wait(&mut self, constraint: u32, name: Bytes, check: Check) {
        if name.is_empty() || self.known.insert((constraint, name.clone())) {
            self.known.insert((constraint, name.clone()));
            self.waiting.push(Waiting {
                constraint,
                name,
                check,
                is_done: false,
            });
        }
    }

    /// Lets a check wait if the constraint that owns an index is deferred, and says whether it is.
    fn wait_for_index(&mut self, table: &Relation, index: u32, name: Bytes, check: Check) -> bool {
        let owner = table
            .constraints
            .iter()
            .find(|constraint| constraint.kind.index() == Some(index));
        let owner = owner.filter(|owner| self.is_deferred(owner.id, owner.deferral));
        owner.map(|owner| self.wait(owner.id, name, check)).is_some()
    }

    /// What has to be looked at: its place, its constraint, and how.
    fn due(&self, is_due: impl Fn(u32) -> bool) -> Vec<(usize, u32, Check)> {
        let open = self.waiting.iter().enumerate().filter(|(_, waiting)| !waiting.is_done);
        open.filter(|(_, waiting)| is_due(waiting.constraint))
            .map(|(at, waiting)| (at, waiting.constraint, waiting.check.clone()))
            .collect()
    }

    fn looked_at(&mut self, places: impl Iterator<Item = usize>) {
        for at in places {
            if let Some(waiting) = self.waiting.get_mut(at) {
                waiting.is_done = true;
                self.looked_at.push(at);
            }
        }
        let open = self.waiting.iter().filter(|waiting| !waiting.is_done);
        self.known = open.map(|waiting| (waiting.constraint, waiting.name.clone())).collect();
    }

    fn waits_for(&self, table: u32) -> bool {
        let mut open = self.waiting.iter().filter(|waiting| !waiting.is_done);
        open.any(|waiting| waiting.check.table() == table)
    }
}

/// 55006 for a table that a check waits for, or that the statement around a function uses: DDL could take away what it needs.
///
/// # Errors
/// As said.
pub fn check_unused(context: &StatementContext, table: &Relation, verb: &str) -> SqlResult<()> {
    match context.session.deferred() {
        _ if context.transaction.is_in_use(table.id) => Err(SqlError::new(
            SqlState::OBJECT_IN_USE,
            format!(
                "cannot {verb} \"{}\" because it is being used by active queries in this session",
                table.name
            ),
        )),
        Some(deferred) if deferred.lock().waits_for(table.id) => Err(SqlError::new(
            SqlState::OBJECT_IN_USE,
            format!("cannot {verb} \"{}\" because it has pending trigger events", table.name),
        )),
        _ => Ok(()),
    }
}

impl Executor {
    /// Looks at everything that waits: COMMIT begins with it.
    ///
    /// # Errors
    /// 23503, 23505, and what locks raise.
    pub fn check_deferred<'a>(&'a self, context: &'a StatementContext) -> BoxFuture<'a, SqlResult<()>> {
        self.look_at_due(context, |_| true)
    }

    /// SET CONSTRAINTS: all, or those of these names (schema, name).
    ///
    /// # Errors
    /// 42704, 42809, and for IMMEDIATE what looking at the constraints raises.
    pub async fn set_constraints(
        &self,
        context: &StatementContext,
        names: Option<&[(Option<String>, String)]>,
        is_deferred: bool,
    ) -> SqlResult<()> {
        let Some(deferred) = context.session.deferred() else {
            return Ok(());
        };
        let mut changed = AHashSet::new();
        for (schema, name) in names.unwrap_or_default() {
            changed.extend(constraints_named(
                &context.catalog,
                &*context.session,
                schema.as_deref(),
                name,
            )?);
        }
        {
            let mut deferred = deferred.lock();
            match names {
                Some(_) => deferred.modes.named.extend(changed.iter().map(|id| (*id, is_deferred))),
                None => {
                    deferred.modes = Modes {
                        all: Some(is_deferred),
                        named: AHashMap::new(),
                    }
                }
            }
        }
        match is_deferred {
            true => Ok(()),
            false => {
                self.look_at_due(context, |id| names.is_none() || changed.contains(&id))
                    .await
            }
        }
    }

    fn look_at_due<'a>(
        &'a self,
        context: &'a StatementContext,
        is_due: impl Fn(u32) -> bool + Send + Sync + 'a,
    ) -> BoxFuture<'a, SqlResult<()>> {
        let Some(deferred) = context.session.deferred() else {
            return ready(Ok(())).boxed();
        };
        let mut due = deferred.lock().due(&is_due);
        if due.is_empty() {
            return ready(Ok(())).boxed();
        }
        let look = async move {
            // Triggers may make more that is due.
            while !due.is_empty() {
                deferred.lock().looked_at(due.iter().map(|(at, ..)| *at));
                context.transaction.next_command();
                let mut writer = Writer::new(self, context);
                for (_, constraint, check) in &due {
                    writer.look_at(*constraint, check).await?;
                }
                due = deferred.lock().due(&is_due);
            }
            Ok(())
        };
        look.boxed()
    }
}

/// The constraints that a name of SET CONSTRAINTS means: those of the first schema that has any, and what partitions have of
/// them.
fn constraints_named(
    catalog: &Catalog,
    session: &dyn SessionView,
    schema: Option<&str>,
    name: &str,
) -> SqlResult<Vec<u32>> {
    let schemas = match schema {
        Some(schema) => vec![
            catalog
                .schema_of(session, schema)
                .map(|found| found.id)
                .ok_or_else(|| {
                    SqlError::new(
                        SqlState::INVALID_SCHEMA_NAME,
                        format!("schema \"{schema}\" does not exist"),
                    )
                })?,
        ],
        None => catalog.search_path(session),
    };
    let mut found: Vec<(u32, Deferral)> = Vec::new();
    for schema in schemas {
        let own = catalog.relations.values().filter(|relation| relation.schema == schema);
        for relation in own {
            found.extend(
                relation
                    .constraints
                    .iter()
                    .filter(|own| own.name == name)
                    .map(|own| (own.id, own.deferral)),
            );
            let triggers = relation.triggers.own.iter().filter(|own| own.name == name);
            found.extend(triggers.filter_map(|own| Some((own.id, own.constraint?.0))));
        }
        if !found.is_empty() {
            break;
        }
    }
    if found.is_empty() {
        return Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("constraint \"{name}\" does not exist"),
        ));
    }
    if found.iter().any(|(_, deferral)| *deferral == Deferral::Never) {
        return Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("constraint \"{name}\" is not deferrable"),
        ));
    }
    let mut ids: Vec<u32> = found.iter().map(|(id, _)| *id).collect();
    let mut next = 0;
    while let Some(parent) = ids.get(next).copied() {
        next += 1;
        let all = catalog.relations.values().flat_map(|relation| &relation.constraints);
        ids.extend(
            all.filter(|constraint| constraint.origin.parent == Some(parent))
                .map(|constraint| constraint.id),
        );
    }
    Ok(ids)
}

impl Writer<'_> {
    /// Lets something wait if its constraint is deferred; gives it back if it has to be looked at now.
    pub(super) fn put_off(&self, pending: Pending) -> SqlResult<Option<Pending>> {
        let Some(deferred) = self.context.session.deferred().filter(|_| !self.is_immediate) else {
            return Ok(Some(pending));
        };
        let catalog = &self.context.catalog;
        let (constraint, types, check) = match &pending {
            Pending::Child {
                program,
                constraint,
                values,
            } => {
                let table = &program.table;
                let constraint = &table.constraints[*constraint];
                let Some(key) = planner_binder::foreign_key::Key::of(&constraint.kind) else {
                    return Ok(Some(pending));
                };
                let check = Check::Child {
                    table: table.id,
                    values: values.clone(),
                };
                (constraint, key.types(table), check)
            }
            Pending::Parent {
                child,
                constraint,
                old,
                new,
                parent,
                table,
            } => {
                let found = catalog.relations.get(child).and_then(|child| {
                    let mut all = child.constraints.iter();
                    all.find(|known| known.id == *constraint)
                });
                let Some(constraint) = found else {
                    return Ok(Some(pending));
                };
                let ConstraintKind::Foreign {
                    referenced,
                    on_delete,
                    on_update,
                    ..
                } = &constraint.kind
                else {
                    return Ok(Some(pending));
                };
                let action = if new.is_some() { on_update } else { on_delete };
                // Only NO ACTION can wait; the others act when the statement ends.
                if *action != crate::catalog::ReferentialAction::NoAction {
                    return Ok(Some(pending));
                }
                let check = Check::Parent {
                    child: *child,
                    parent: parent.id,
                    table: table.id,
                    old: old.clone(),
                    is_update: new.is_some(),
                };
                (
                    constraint,
                    referenced
                        .iter()
                        .map(|at| parent.columns[usize::from(*at)].ty)
                        .collect(),
                    check,
                )
            }
            Pending::Unique {
                program,
                index,
                value,
                values,
            } => {
                let check = Check::Unique {
                    table: program.table.id,
                    value: value.clone(),
                    values: values.clone(),
                };
                let waits = deferred
                    .lock()
                    .wait_for_index(&program.table, *index, value.clone(), check);
                return Ok((!waits).then_some(pending));
            }
            Pending::Exclusion { program, index, key } => {
                let check = Check::Exclusion {
                    table: program.table.id,
                    key: key.clone(),
                };
                let waits = deferred
                    .lock()
                    .wait_for_index(&program.table, *index, key.clone(), check);
                return Ok((!waits).then_some(pending));
            }
        };
        if !deferred.lock().is_deferred(constraint.id, constraint.deferral) {
            return Ok(Some(pending));
        }
        let (Check::Child { values, .. } | Check::Parent { old: values, .. } | Check::Unique { values, .. }) = &check
        else {
            unreachable!("made above")
        };
        let keys: Vec<_> = values.iter().zip(types).map(|(value, ty)| as_key(value, ty)).collect();
        let orders = vec![KeyOrder::default(); keys.len()];
        // A value too long for a key waits once for every row that has it.
        let mut name = encode_columns(keys.iter().map(|key| &**key), &orders).unwrap_or_default();
        if !name.is_empty() {
            name.push(u8::from(matches!(check, Check::Parent { .. })));
        }
        deferred.lock().wait(constraint.id, Bytes::from(name), check);
        Ok(None)
    }

    /// As [`Self::put_off`], for an AFTER trigger.
    pub(super) fn put_off_trigger(&self, due: RowEvent) -> Option<RowEvent> {
        let trigger = &due.triggers.triggers[due.at].definition;
        match self.context.session.deferred().zip(trigger.constraint) {
            Some((deferred, (deferral, _))) if deferred.lock().is_deferred(trigger.id, deferral) => {
                deferred.lock().wait(trigger.id, Bytes::new(), Check::Trigger(due));
                None
            }
            _ => Some(due),
        }
    }

    /// Looks at something that waited. What became of its table or constraint since makes it void.
    async fn look_at(&mut self, constraint: u32, check: &Check) -> SqlResult<()> {
        let relation = |id: &u32| self.context.catalog.relations.get(id).cloned();
        match check {
            Check::Child { table, values } => {
                if relation(table).is_none() {
                    return Ok(());
                }
                let program = self.executor.program(&self.context, *table)?;
                let mut all = program.table.constraints.iter();
                let Some(at) = all.position(|known| known.id == constraint) else {
                    return Ok(());
                };
                self.check_remaining(&program, at, values).await
            }
            Check::Parent {
                child,
                parent,
                table,
                old,
                is_update,
            } => {
                let (Some(parent), Some(table), Some(_)) = (relation(parent), relation(table), relation(child)) else {
                    return Ok(());
                };
                let new = is_update.then(Vec::new);
                self.check_parent(*child, constraint, old, new, (&parent, &table))
                    .await
                    .map(drop)
            }
            Check::Trigger(due) => {
                let table = relation(&due.triggers.table.id);
                match table.is_some_and(|table| {
                    self.context
                        .catalog
                        .triggers_of(&table)
                        .iter()
                        .any(|applied| applied.trigger.id == constraint)
                }) {
                    true => due.fire(self.executor, &self.context, None).await,
                    false => Ok(()),
                }
            }
            Check::Unique { table, .. } | Check::Exclusion { table, .. } => {
                if relation(table).is_none() {
                    return Ok(());
                }
                let program = self.executor.program(&self.context, *table)?;
                let owner = program.table.constraints.iter().find(|known| known.id == constraint);
                match (owner.and_then(|owner| owner.kind.index()), check) {
                    (Some(index), Check::Unique { value, values, .. }) => {
                        self.check_unique(&program, index, value, values).await
                    }
                    (Some(index), Check::Exclusion { key, .. }) => self.check_exclusion(&program, index, key).await,
                    _ => Ok(()),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn child(value: i32) -> Check {
        Check::Child {
            table: 1,
            values: vec![Datum::Int4(value)],
        }
    }

    #[test]
    fn a_value_waits_once_and_again_after_it_was_looked_at() {
        let mut deferred = Deferred::default();
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        let due = deferred.due(|_| true);
        assert_eq!(due.len(), 1);
        deferred.looked_at(due.iter().map(|(at, ..)| *at));
        assert!(!deferred.has_waiting() && !deferred.waits_for(1));
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        assert!(deferred.has_waiting());
    }

    #[test]
    fn rolling_back_forgets_what_came_later_and_looks_again_at_what_was_done() {
        let mut deferred = Deferred::default();
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        let mark = deferred.mark();
        let due = deferred.due(|_| true);
        deferred.looked_at(due.iter().map(|(at, ..)| *at));
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        deferred.wait(7, Bytes::from_static(b"b"), child(2));
        deferred.roll_back_to(&mark);
        assert_eq!(deferred.due(|_| true).len(), 1);
        deferred.wait(7, Bytes::from_static(b"a"), child(1));
        assert_eq!(deferred.due(|_| true).len(), 1);
    }
}
