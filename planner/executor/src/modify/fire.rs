//! When triggers fire (PostgreSQL manual, chapter 39).
//!
//! ```text
//!   BEFORE STATEMENT ─► for each row: lock ─► BEFORE ROW ─► constraints ─► write ─► queue
//!                    ─► foreign keys and their actions ─► AFTER ROW, in order ─► AFTER STATEMENT
//! ```
//! Invariants
//!  TG1  A row trigger is given the whole row, so an UPDATE that fires one locks and reads all of its columns.
//!  TG2  A statement trigger fires once for a table and an event, however many parts and cascades of the statement meet it.

use std::sync::Arc;

use storage::{Datum, Row};
use txn::{CommandId, Key};

use super::trigger::{Firing, TableTriggers, Transition};
use super::writer::Writer;
use crate::Executor;
use crate::catalog::{Relation, TriggerEvent, TriggerTiming};
use crate::partition::Mapping;
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};

/// What fires when a statement ends.
#[derive(Default)]
pub(crate) struct TriggerQueue {
    rows: Vec<RowEvent>,
    statements: Vec<StatementEvent>,
}

/// An AFTER ROW trigger that is due.
#[derive(Clone)]
pub(super) struct RowEvent {
    pub(super) triggers: Arc<TableTriggers>,
    pub(super) at: usize,
    event: TriggerEvent,
    old: Option<Row>,
    new: Option<Row>,
}

struct StatementEvent {
    triggers: Arc<TableTriggers>,
    event: TriggerEvent,
    assigned: Vec<String>,
    /// Its old and its new rows, if a trigger has transition tables.
    rows: Option<[Vec<Datum>; 2]>,
}

/// What a writer knows of triggers.
#[derive(Default)]
pub(super) struct Armed {
    /// Whether any fire: not for the rows that DDL writes.
    pub(super) is_on: bool,
    /// The table whose transition tables take the rows that are written.
    pub(super) root: Option<Arc<Relation>>,
    /// The columns that an UPDATE names.
    pub(super) assigned: Vec<String>,
    /// Whether a row is on its way to another partition, which counts as an UPDATE in transition tables.
    pub(super) is_moving: bool,
    /// `session_replication_role`, once it was needed.
    is_replica: std::sync::OnceLock<bool>,
}

impl std::fmt::Debug for RowEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} on {}", self.event, self.triggers.table.name)
    }
}

impl RowEvent {
    pub(super) async fn fire(
        &self,
        executor: &Executor,
        context: &StatementContext,
        transition: Option<&Transition>,
    ) -> SqlResult<()> {
        let firing = Firing {
            event: self.event,
            old: self.old.as_ref(),
            new: self.new.as_ref(),
        };
        self.triggers
            .call((executor, context), self.at, firing, transition)
            .await
            .map(drop)
    }
}

impl Executor {
    /// Fires the TRUNCATE triggers of a table.
    ///
    /// # Errors
    /// What they raise.
    pub async fn fire_truncate(
        &self,
        context: &StatementContext,
        table: &Arc<Relation>,
        timing: TriggerTiming,
    ) -> SqlResult<()> {
        match TableTriggers::of(context, table)? {
            Some(triggers) => {
                Writer::new(self, context)
                    .fire_for_statement(&triggers, (timing, TriggerEvent::Truncate), &[], None)
                    .await
            }
            None => Ok(()),
        }
    }
}

impl Writer<'_> {
    fn triggers_of(&self, table: &Arc<Relation>) -> SqlResult<Option<Arc<TableTriggers>>> {
        match self.armed.is_on {
            true => TableTriggers::of(&self.context, table),
            false => Ok(None),
        }
    }

    fn is_replica(&self) -> bool {
        *self
            .armed
            .is_replica
            .get_or_init(|| !self.context.session.enforces_foreign_keys())
    }

    /// The positions of the row triggers of a timing that fire for an event.
    fn row_triggers<'t>(
        &'t self,
        triggers: &'t TableTriggers,
        timing: TriggerTiming,
        event: TriggerEvent,
    ) -> impl Iterator<Item = usize> + 't {
        let all = triggers.triggers.iter().enumerate();
        all.filter(move |(_, trigger)| {
            trigger.is(timing, true) && trigger.is_for(event, &self.armed.assigned, self.is_replica())
        })
        .map(|(at, _)| at)
    }

    /// Whether an UPDATE of a table needs whole rows for its triggers (TG1).
    pub(super) fn needs_whole_rows(&self, table: &Arc<Relation>) -> SqlResult<bool> {
        let fires = |triggers: Arc<TableTriggers>| {
            [TriggerTiming::Before, TriggerTiming::After].into_iter().any(|timing| {
                self.row_triggers(&triggers, timing, TriggerEvent::Update)
                    .next()
                    .is_some()
            })
        };
        Ok(self.armed.root.is_some() || self.triggers_of(table)?.is_some_and(fires))
    }

    /// Whether new rows of a table may all pass their BEFORE triggers before any of them is written.
    pub(super) fn may_insert_together(&self, table: &Arc<Relation>) -> SqlResult<bool> {
        let catalog = &self.context.catalog;
        let members = if table.is_partitioned() {
            catalog.family_of(table.id)
        } else {
            vec![table.id]
        };
        for member in members.iter().filter_map(|id| catalog.relations.get(id)) {
            if let Some(triggers) = self.triggers_of(member)?
                && self
                    .row_triggers(&triggers, TriggerTiming::Before, TriggerEvent::Insert)
                    .any(|at| !triggers.triggers[at].is_pure)
            {
                return Ok(false);
            }
        }
        Ok(table.view.is_none())
    }

    /// Begins to write rows of a table by an event: fires BEFORE STATEMENT, and queues AFTER STATEMENT (TG2).
    pub(super) async fn begin_event(&mut self, table: &Arc<Relation>, event: TriggerEvent) -> SqlResult<()> {
        let Some(triggers) = self.triggers_of(table)? else {
            return Ok(());
        };
        let captures = triggers
            .triggers
            .iter()
            .map(|trigger| &trigger.definition)
            .any(|trigger| {
                trigger.events.contains(&event) && (trigger.old_table.is_some() || trigger.new_table.is_some())
            });
        if captures {
            self.armed.root = Some(table.clone());
        }
        {
            let statements = &mut self.writes.lock().triggers.statements;
            if let Some(known) = statements
                .iter_mut()
                .find(|known| (known.triggers.table.id, known.event) == (table.id, event))
            {
                let more: Vec<String> = self
                    .armed
                    .assigned
                    .iter()
                    .filter(|name| !known.assigned.contains(name))
                    .cloned()
                    .collect();
                known.assigned.extend(more);
                return Ok(());
            }
            statements.push(StatementEvent {
                triggers: triggers.clone(),
                event,
                assigned: self.armed.assigned.clone(),
                rows: captures.then(Default::default),
            });
        }
        self.fire_for_statement(&triggers, (TriggerTiming::Before, event), &self.armed.assigned, None)
            .await
    }

    async fn fire_for_statement(
        &self,
        triggers: &TableTriggers,
        (timing, event): (TriggerTiming, TriggerEvent),
        assigned: &[String],
        transition: Option<&Transition>,
    ) -> SqlResult<()> {
        let firing = Firing {
            event,
            old: None,
            new: None,
        };
        for (at, trigger) in triggers.triggers.iter().enumerate() {
            if trigger.is(timing, false)
                && trigger.is_for(event, assigned, self.is_replica())
                && trigger.holds(&self.context, firing)?
            {
                let returned = triggers
                    .call((self.executor, &self.context), at, firing, transition)
                    .await?;
                if returned.is_some() && timing == TriggerTiming::Before {
                    return Err(SqlError::new(
                        SqlState::TRIGGER_PROTOCOL_VIOLATED,
                        "BEFORE STATEMENT trigger cannot return a value",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Fires the BEFORE or INSTEAD OF triggers of a row, which may replace `new`. `None` if one skips the row; else whether any
    /// has fired.
    pub(super) async fn before_row(
        &self,
        table: &Arc<Relation>,
        event: TriggerEvent,
        old: Option<&Row>,
        mut new: Option<&mut Row>,
    ) -> SqlResult<Option<bool>> {
        let Some(triggers) = self.triggers_of(table)? else {
            return Ok(Some(false));
        };
        let timing = if table.view.is_some() {
            TriggerTiming::InsteadOf
        } else {
            TriggerTiming::Before
        };
        let mut has_fired = false;
        for at in self.row_triggers(&triggers, timing, event) {
            let firing = Firing {
                event,
                old,
                new: new.as_deref(),
            };
            if triggers.triggers[at].holds(&self.context, firing)? {
                let Some(row) = triggers.call((self.executor, &self.context), at, firing, None).await? else {
                    return Ok(None);
                };
                if let Some(new) = &mut new {
                    **new = row;
                }
                has_fired = true;
            }
        }
        Ok(Some(has_fired))
    }

    /// As [`Self::before_row`], for a stored row: 27000 if a trigger has changed it after a command.
    pub(super) async fn before_change(
        &self,
        table: &Arc<Relation>,
        (key, since): (&Key, CommandId),
        old: &Row,
        new: Option<&mut Row>,
    ) -> SqlResult<Option<bool>> {
        let (event, done) = if new.is_some() {
            (TriggerEvent::Update, "updated")
        } else {
            (TriggerEvent::Delete, "deleted")
        };
        let fired = self.before_row(table, event, Some(old), new).await?;
        if fired == Some(true) && self.context.transaction.wrote_after(since, table.id, key)? {
            let message =
                format!("tuple to be {done} was already modified by an operation triggered by the current command");
            return Err(SqlError::new(SqlState::TRIGGERED_DATA_CHANGE_VIOLATION, message).hint(
                "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.",
            ));
        }
        Ok(fired)
    }

    /// Queues the AFTER triggers of a row that was written.
    pub(super) fn after_row(
        &self,
        table: &Arc<Relation>,
        event: TriggerEvent,
        old: Option<&Row>,
        new: Option<&Row>,
    ) -> SqlResult<()> {
        if let Some(root) = &self.armed.root {
            let counts_as = if self.armed.is_moving {
                TriggerEvent::Update
            } else {
                event
            };
            let mut writes = self.writes.lock();
            let found = writes
                .triggers
                .statements
                .iter_mut()
                .find(|known| (known.triggers.table.id, known.event) == (root.id, counts_as));
            for (rows, row) in found
                .and_then(|found| found.rows.as_mut())
                .into_iter()
                .flatten()
                .zip([old, new])
            {
                rows.extend(row.map(|row| match root.id == table.id {
                    true => TableTriggers::record(root, row),
                    false => TableTriggers::record(root, &Mapping::between(root, table).to_parent(row)),
                }));
            }
        }
        let Some(triggers) = self.triggers_of(table)? else {
            return Ok(());
        };
        for at in self.row_triggers(&triggers, TriggerTiming::After, event) {
            if triggers.triggers[at].holds(&self.context, Firing { event, old, new })? {
                let due = RowEvent {
                    triggers: triggers.clone(),
                    at,
                    event,
                    old: old.cloned(),
                    new: new.cloned(),
                };
                self.writes.lock().triggers.rows.push(due);
            }
        }
        Ok(())
    }

    /// Ends a statement: looks at its foreign keys, then fires its AFTER triggers. A part of a statement, and a batch of COPY,
    /// leave that to the end of the whole.
    ///
    /// # Errors
    /// 23503, and what locks, cascades, constraints and triggers raise.
    pub async fn finish(&mut self) -> SqlResult<()> {
        self.check_keys().await?;
        let queue = {
            let mut writes = self.writes.lock();
            if writes.is_in_parts()
                || writes.orphans.is_some()
                || (writes.triggers.statements.is_empty() && writes.triggers.rows.is_empty())
            {
                return Ok(());
            }
            std::mem::take(&mut writes.triggers)
        };
        Box::pin(self.fire_queued(queue)).await
    }

    async fn fire_queued(&self, mut queue: TriggerQueue) -> SqlResult<()> {
        let arrays = |statement: &mut StatementEvent| {
            Some(
                statement
                    .rows
                    .take()?
                    .map(|rows| Datum::array(statement.triggers.table.id, rows)),
            )
        };
        let transitions: Vec<Option<Transition>> = queue.statements.iter_mut().map(arrays).collect();
        let mut breath = crate::breath::Breath::new(&self.context.cancel);
        for due in queue.rows {
            let own = queue
                .statements
                .iter()
                .position(|known| (known.triggers.table.id, known.event) == (due.triggers.table.id, due.event));
            if let Some(due) = self.put_off_trigger(due) {
                due.fire(
                    self.executor,
                    &self.context,
                    own.and_then(|at| transitions[at].as_ref()),
                )
                .await?;
            }
            breath.after_row().await?;
        }
        // In the reverse order of their BEFORE triggers, as for ON CONFLICT and MERGE in PostgreSQL.
        for (statement, transition) in queue.statements.iter().zip(&transitions).rev() {
            self.fire_for_statement(
                &statement.triggers,
                (TriggerTiming::After, statement.event),
                &statement.assigned,
                transition.as_ref(),
            )
            .await?;
        }
        Ok(())
    }
}
