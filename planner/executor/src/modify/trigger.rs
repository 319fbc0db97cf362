//! The triggers of a table, compiled, and the call of one of them.

use std::sync::Arc;

use storage::{Datum, Row};

use super::program::compile;
use crate::Executor;
use crate::bind::Binder;
use crate::catalog::{AppliedTrigger, Relation, Routine, Trigger, TriggerEvent, TriggerMode, TriggerTiming};
use crate::eval::order::KeyValues;
use crate::eval::{EvalContext, Layout, Program};
use crate::partition::Mapping;
use crate::routine::{self, TriggerCall};
use crate::statement::StatementContext;
use crate::types::{array, oid};
use crate::{SqlResult, parse};

/// The triggers that apply to a table, in the order in which they fire.
pub(crate) struct TableTriggers {
    pub(super) table: Arc<Relation>,
    pub(super) triggers: Vec<Compiled>,
}

pub(super) struct Compiled {
    pub(super) definition: Trigger,
    mode: TriggerMode,
    /// UPDATE OF, by name.
    columns: Vec<String>,
    /// WHEN, over the old row followed by the new one.
    condition: Option<Program>,
    /// `None` for `suppress_redundant_updates_trigger`, the only built-in one.
    routine: Option<Arc<Routine>>,
    /// The values of the trigger variables that are the same in every call.
    variables: Vec<Datum>,
    /// Whether it cannot read or write any table.
    pub(super) is_pure: bool,
}

/// What a trigger fires for.
#[derive(Clone, Copy)]
pub(super) struct Firing<'a> {
    pub(super) event: TriggerEvent,
    pub(super) old: Option<&'a Row>,
    pub(super) new: Option<&'a Row>,
}

/// The old and the new rows of a statement, as arrays.
pub(super) type Transition = [Datum; 2];

impl TableTriggers {
    /// Those of a table, if it may have any.
    pub(super) fn of(context: &StatementContext, table: &Arc<Relation>) -> SqlResult<Option<Arc<TableTriggers>>> {
        if table.triggers.own.is_empty() && !table.is_partition() {
            return Ok(None);
        }
        let found = context.calls.triggers(&context.catalog, table.id, || {
            let applied = context.catalog.triggers_of(table).into_iter();
            Ok(TableTriggers {
                table: table.clone(),
                triggers: applied
                    .map(|applied| Compiled::new(context, table, applied))
                    .collect::<SqlResult<_>>()?,
            })
        })?;
        Ok(Some(found).filter(|found| !found.triggers.is_empty()))
    }

    /// A row as a value of the table's row type.
    pub(super) fn record(table: &Relation, row: &Row) -> Datum {
        match table.columns.iter().any(|column| column.dropped) {
            true => Datum::Record(
                table
                    .live_columns()
                    .map(|(at, _)| row[usize::from(at)].clone())
                    .collect(),
            ),
            false => Datum::Record(row.as_slice().into()),
        }
    }

    /// Calls a trigger, and gives the row that it returns.
    pub(super) async fn call(
        &self,
        (executor, context): (&Executor, &StatementContext),
        at: usize,
        firing: Firing<'_>,
        transition: Option<&Transition>,
    ) -> SqlResult<Option<Row>> {
        let (trigger, table) = (&self.triggers[at], &*self.table);
        let Some(routine) = &trigger.routine else {
            let is_same = firing
                .old
                .zip(firing.new)
                .is_some_and(|(old, new)| KeyValues::exact(old) == KeyValues::exact(new));
            return Ok(firing.new.filter(|_| !is_same).cloned());
        };
        let mut variables = trigger.variables.clone();
        for (place, row) in [firing.new, firing.old].into_iter().enumerate() {
            variables[place] = row.map_or(Datum::Null, |row| Self::record(table, row));
        }
        variables[5] = Datum::text(firing.event.word());
        let names = [&trigger.definition.old_table, &trigger.definition.new_table]
            .into_iter()
            .zip(transition.into_iter().flatten());
        let tables = names
            .filter_map(|(name, rows)| Some((name.clone()?, rows.clone())))
            .collect();

        let call = TriggerCall {
            trigger: trigger.definition.id,
            routine,
            table,
            variables,
            tables,
        };
        let Datum::Record(fields) = routine::fire(executor, context, call).await? else {
            return Ok(None);
        };
        let mut row = vec![Datum::Null; table.columns.len()];
        for ((at, _), value) in table.live_columns().zip(fields.iter()) {
            row[usize::from(at)] = value.clone();
        }
        Ok(Some(row))
    }
}

impl Compiled {
    fn new(context: &StatementContext, table: &Arc<Relation>, applied: AppliedTrigger<'_>) -> SqlResult<Compiled> {
        let (catalog, trigger) = (&context.catalog, applied.trigger);
        let routine = catalog.routines.get(&trigger.function).cloned();
        // A body that does not compile says so when it is called.
        let is_pure = routine.as_deref().is_none_or(|routine| {
            routine::compile(routine).is_ok_and(|program| {
                !program.runs_queries
                    && !catalog
                        .routines
                        .values()
                        .any(|other| program.called_names.contains(&other.name))
            })
        });
        let schema = catalog.schemas.get(&table.schema).map_or("", |schema| &schema.name);
        let arguments: Vec<Datum> = trigger
            .arguments
            .iter()
            .map(|text| Datum::text(text.as_str()))
            .collect();
        let variables = vec![
            Datum::Null,
            Datum::Null,
            Datum::text(trigger.name.as_str()),
            Datum::text(trigger.timing.words()),
            Datum::text(if trigger.is_row { "ROW" } else { "STATEMENT" }),
            Datum::Null,
            Datum::Oid(table.id),
            Datum::text(table.name.as_str()),
            Datum::text(table.name.as_str()),
            Datum::text(schema),
            Datum::Int4(arguments.len() as i32),
            if arguments.is_empty() {
                Datum::Null
            } else {
                array::zero_based(oid::TEXT, arguments)
            },
        ];
        assert_eq!(variables.len(), parse::plpgsql::TRIGGER_VARIABLES.len());
        Ok(Compiled {
            definition: trigger.clone(),
            mode: applied.mode,
            columns: trigger
                .columns
                .iter()
                .map(|at| applied.origin.columns[usize::from(*at)].name.clone())
                .collect(),
            condition: trigger
                .condition
                .as_ref()
                .map(|text| condition(context, table, applied.origin, text))
                .transpose()?,
            routine,
            variables,
            is_pure,
        })
    }

    /// Whether it fires for an event; `assigned` are the columns that an UPDATE names.
    pub(super) fn is_for(&self, event: TriggerEvent, assigned: &[String], is_replica: bool) -> bool {
        let is_enabled = match self.mode {
            TriggerMode::Origin => !is_replica,
            TriggerMode::Replica => is_replica,
            TriggerMode::Always => true,
            TriggerMode::Disabled => false,
        };
        let names_column = event != TriggerEvent::Update
            || self.columns.is_empty()
            || self.columns.iter().any(|name| assigned.contains(name));
        is_enabled && self.definition.events.contains(&event) && names_column
    }

    pub(super) fn is(&self, timing: TriggerTiming, is_row: bool) -> bool {
        (self.definition.timing, self.definition.is_row) == (timing, is_row)
    }

    /// Whether WHEN holds.
    pub(super) fn holds(&self, context: &StatementContext, firing: Firing<'_>) -> SqlResult<bool> {
        let Some(condition) = &self.condition else {
            return Ok(true);
        };
        // WHEN names only rows that the event has, so one may stand in for the other.
        let rows = [firing.old.or(firing.new), firing.new.or(firing.old)];
        let both: Row = rows.into_iter().flatten().flatten().cloned().collect();
        let value = condition.eval(
            &both,
            &EvalContext {
                session: &*context.session,
                parameters: &[],
                outer: &[],
            },
        )?;
        Ok(matches!(value, Datum::Bool(true)))
    }
}

/// Compiles WHEN of a trigger of `origin` for the rows of `table`, which may be a partition with another order of columns.
fn condition(context: &StatementContext, table: &Relation, origin: &Arc<Relation>, text: &str) -> SqlResult<Program> {
    planner_binder::depth::Depth::of_definition(text).run(|| {
        let mut binder = Binder::new(&context.catalog, &*context.session, &[]).inspecting();
        let mut bound = binder.bind_trigger_condition(origin, &parse::parse_expression(text)?, None)?;
        routine::inline_expr(&mut bound.expr, &*context.session)?;
        let mapping = Mapping::between(origin, table);
        let slots = |ids, first: usize| {
            mapping
                .columns(ids)
                .into_iter()
                .map(move |(at, id)| (id, first + usize::from(at)))
        };
        compile(
            &bound.expr,
            &Layout::with_slots(slots(&bound.old, 0).chain(slots(&bound.new, table.columns.len()))),
        )
    })
}
