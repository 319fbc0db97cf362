//! Drivers of INSERT, UPDATE and DELETE: from source rows to written rows and RETURNING (`merge` drives MERGE).

use std::sync::{Arc, OnceLock};

use ahash::AHashMap;
use futures::StreamExt;
use parking_lot::Mutex;
use storage::path::Parts;
use storage::{Datum, Path, Row};
use txn::{Isolation, Key, Mode, RowPart};

use super::apply::Applied;
use super::derive::{self, Target};
use super::footprint::{self, Derived, Extent};
use super::load::Load;
use super::parts;
use super::plan::{ChangePlace, InsertPlace, InsertSource, KindPlan, ModifyPlan};
use super::program::TableProgram;
use super::target::LockedTarget;
use super::upsert::Standing;
use super::violation;
use super::writer::{Arbiters, Inserted, StatementWrites, Writer};
use crate::Executor;
use crate::bound::{ColumnId, Modify, ModifyKind};
use crate::catalog::Relation;
use crate::partition::Mapping;
use crate::relational::batch::BATCH_ROWS;
use crate::relational::read_locks::{ScanTarget, Wants};
use crate::relational::{CompiledExprs, KeyedPlan, QueryPlan, QueryScope, RowEvaluator};
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};

/// New rows from which on they are written together. With fewer, a sequence stands where the row that failed has left it.
const TOGETHER_ROWS_MIN: usize = 32;

/// What a modifying statement did.
pub struct Outcome {
    /// Rows written.
    pub count: u64,
    /// RETURNING rows.
    pub returning: Vec<Vec<Datum>>,
}

/// Compiles and runs a modifying statement.
///
/// # Errors
/// As [`run_plan`].
pub async fn run(
    executor: &Executor,
    context: &StatementContext,
    modify: &Modify,
    scope: &QueryScope,
) -> SqlResult<Outcome> {
    let plan = ModifyPlan::new(executor, context, modify, scope)?;
    run_plan(executor, context, modify, &plan, scope).await
}

/// Runs a modifying statement to its end.
///
/// # Errors
/// What its expressions, constraints and locks raise; nothing is half-done then, because the session rolls back to its mark.
pub async fn run_plan(
    executor: &Executor,
    context: &StatementContext,
    modify: &Modify,
    plan: &ModifyPlan,
    scope: &QueryScope,
) -> SqlResult<Outcome> {
    let mut runner = Runner::new(executor, context, (modify, plan), scope);
    runner.begin_events().await?;
    match &plan.kind {
        KindPlan::Change { source, extra, .. } if modify.table.view.is_some() => {
            Box::pin(runner.change_view(source, extra)).await?
        }
        KindPlan::Insert {
            source,
            defaults,
            places,
        } => runner.insert(source, defaults, places).await?,
        KindPlan::Change {
            source,
            oid_at,
            places,
            extra,
        } => {
            let changes = Changes {
                oid_at: *oid_at,
                places,
                extra,
            };
            runner.change(source, &changes).await?;
        }
        KindPlan::Merge(merge) => {
            context.transaction.draw_snapshot().await?;
            runner.merge(merge).await?;
        }
    }
    runner.writer.finish().await?;
    Ok(runner.outcome)
}

/// Runs an INSERT for rows that the caller has, as a part of a load.
///
/// # Errors
/// As [`run_plan`].
pub(crate) async fn insert_given(
    executor: &Executor,
    context: &StatementContext,
    (modify, plan): (&Modify, &ModifyPlan),
    scope: &QueryScope,
    rows: Vec<Vec<Datum>>,
    load: &mut Load,
) -> SqlResult<u64> {
    let KindPlan::Insert {
        source,
        defaults,
        places,
    } = &plan.kind
    else {
        unreachable!("rows are given to an INSERT");
    };
    let mut runner = Runner::new(executor, context, (modify, plan), scope);
    let mut insert = runner.begin_insert(source, defaults, places).await?;
    runner.begin_events().await?;
    if runner.writer.may_insert_together(&modify.table)? {
        runner.load_rows(rows, &mut insert, load).await?;
    } else {
        for values in rows {
            load.failed = Some(load.next_number());
            runner.insert_row(values, &mut insert).await?;
        }
        load.failed = None;
    }
    runner.writer.finish().await?;
    Ok(runner.outcome.count)
}

/// Looks at what the parts of a statement under WITH have left to its end.
///
/// # Errors
/// As [`Writer::finish`].
pub(crate) async fn finish(
    executor: &Executor,
    context: &StatementContext,
    writes: &Arc<Mutex<StatementWrites>>,
) -> SqlResult<()> {
    Writer::of_part(executor, context, writes.clone()).finish().await
}

pub(super) struct Runner<'a> {
    pub(super) context: &'a StatementContext,
    pub(super) modify: &'a Modify,
    plan: &'a ModifyPlan,
    pub(super) scope: &'a QueryScope,
    /// The table of the row at hand: the named one, or one that comes from it.
    pub(super) program: Arc<TableProgram>,
    /// Ids under which RETURNING names its columns.
    pub(super) row_columns: Arc<[(u16, ColumnId)]>,
    /// Columns of it that decide whether it may hold a row.
    pub(super) partition_columns: Vec<u16>,
    /// Whether an UPDATE of it has triggers that are given its rows.
    pub(super) needs_whole_rows: bool,
    /// The command that the statement began in.
    pub(super) began: txn::CommandId,
    pub(super) writer: Writer<'a>,
    pub(super) outcome: Outcome,
}

/// The tables whose rows an UPDATE or DELETE changes.
struct Changes<'a> {
    oid_at: Option<usize>,
    places: &'a [(Arc<Relation>, OnceLock<ChangePlace>)],
    extra: &'a [ColumnId],
}

impl<'a> Runner<'a> {
    fn new(
        executor: &'a Executor,
        context: &'a StatementContext,
        (modify, plan): (&'a Modify, &'a ModifyPlan),
        scope: &'a QueryScope,
    ) -> Self {
        plan.program.keep_closed(&context.transaction);
        Runner {
            context,
            modify,
            plan,
            scope,
            program: plan.program.clone(),
            row_columns: modify.row_columns.as_slice().into(),
            partition_columns: Vec::new(),
            needs_whole_rows: false,
            began: context.transaction.command(),
            writer: Writer::of_part(executor, context, scope.runtime().writes.clone()),
            outcome: Outcome {
                count: 0,
                returning: Vec::new(),
            },
        }
    }

    /// Tells the writer what the statement does, which fires BEFORE STATEMENT triggers.
    async fn begin_events(&mut self) -> SqlResult<()> {
        let table = &self.modify.table;
        if table.triggers.own.is_empty()
            && !table.is_partition()
            && self.context.catalog.children_of(table.id).is_empty()
        {
            return Ok(());
        }
        let (events, assigned) = self.modify.events();
        // A generated column counts as assigned if what it is computed from is.
        let generated = self
            .plan
            .program
            .generated
            .iter()
            .filter(|(_, program)| program.reads.iter().any(|path| assigned.contains(&path.column)));
        let columns = assigned.iter().chain(generated.map(|(at, _)| at));
        self.writer.armed.assigned = columns.map(|at| table.columns[usize::from(*at)].name.clone()).collect();
        for event in events {
            Box::pin(self.writer.begin_event(table, event)).await?;
        }
        Ok(())
    }

    /// Turns to the rows of a table that an UPDATE may change.
    pub(super) fn turn_to(&mut self, program: Arc<TableProgram>) -> SqlResult<()> {
        self.needs_whole_rows = self.writer.needs_whole_rows(&program.table)?;
        self.program = program;
        Ok(())
    }

    fn returning(&self, compiled: Option<&CompiledExprs>) -> Option<RowEvaluator> {
        compiled.map(|compiled| compiled.evaluator(self.scope))
    }

    pub(super) async fn finish_row(
        &mut self,
        returning: &mut Option<RowEvaluator>,
        mut row: Row,
        extra: &[Datum],
        table: u32,
    ) -> SqlResult<()> {
        self.outcome.count += 1;
        if let Some(returning) = returning {
            row.extend_from_slice(extra);
            if self.modify.table_oid.is_some() {
                row.push(Datum::Oid(table));
            }
            let mut values = returning.eval_all(&row).await?;
            let shown = self.modify.returned().len();
            for (view, holds) in self.modify.check_options.iter().zip(&values[shown..]) {
                if !matches!(holds, Datum::Bool(true)) {
                    // An inserted row is shown as the named table has it.
                    let table = match self.modify.kind {
                        ModifyKind::Insert { .. } => &self.modify.table,
                        _ => &self.program.table,
                    };
                    row.truncate(table.columns.len());
                    let context = self.writer.eval_context();
                    return Err(violation::check_option(table, view, &row, &context));
                }
            }
            values.truncate(shown);
            if shown > 0 {
                self.outcome.returning.push(values);
            }
        }
        Ok(())
    }

    async fn begin_insert(
        &mut self,
        source: &InsertSource,
        defaults: &CompiledExprs,
        places: &'a Mutex<AHashMap<u32, Arc<InsertPlace>>>,
    ) -> SqlResult<Inserting<'a>> {
        let insert = Inserting {
            defaults: defaults.evaluator(self.scope),
            returning: self.returning(self.plan.returning.as_ref()),
            places,
        };
        if self.reads_to_insert(source, defaults) {
            self.context.transaction.draw_snapshot().await?;
        }
        Ok(insert)
    }

    async fn insert(
        &mut self,
        source: &InsertSource,
        defaults: &CompiledExprs,
        places: &'a Mutex<AHashMap<u32, Arc<InsertPlace>>>,
    ) -> SqlResult<()> {
        let mut insert = self.begin_insert(source, defaults, places).await?;
        let mut load = match self.writer.writes.lock().is_in_parts() {
            // The other parts have yet to read, and must not see these rows.
            true => Load::unsorted(),
            false => Load::default(),
        };
        match source {
            InsertSource::Values(compiled) => {
                let mut values = compiled.evaluator(self.scope);
                let ModifyKind::Insert { targets, .. } = &self.modify.kind else {
                    return Ok(());
                };
                let width = targets.len();
                // A row of no columns (DEFAULT VALUES) is one row all the same.
                let count = values.len().checked_div(width).unwrap_or(1);
                let mut batch = Vec::with_capacity(count.min(BATCH_ROWS));
                for first in (0..count).map(|row| row * width) {
                    let mut row = Vec::with_capacity(width);
                    for at in first..first + width {
                        row.push(values.eval(at, &[]).await?);
                    }
                    if count < TOGETHER_ROWS_MIN {
                        self.insert_row(row, &mut insert).await?;
                        continue;
                    }
                    batch.push(row);
                    if batch.len() == BATCH_ROWS {
                        self.insert_rows(std::mem::take(&mut batch), &mut insert, &mut load)
                            .await?;
                    }
                }
                self.insert_rows(batch, &mut insert, &mut load).await?;
            }
            InsertSource::Query(plan) => {
                let mut rows = self.scope.run_plan(plan)?;
                while let Some(batch) = rows.next().await {
                    self.insert_rows(batch?, &mut insert, &mut load).await?;
                }
            }
        }
        match load.is_sorting() {
            true => Box::pin(self.writer.finish_load(&mut load)).await,
            false => Ok(()),
        }
    }

    /// Whether an INSERT may look at other rows than those that its constraints name.
    fn reads_to_insert(&self, source: &InsertSource, defaults: &CompiledExprs) -> bool {
        let is_computed = matches!(source, InsertSource::Values(values) if !values.has_subquery());
        let is_plain = matches!(&self.modify.kind, ModifyKind::Insert { on_conflict: None, .. });
        !is_computed || !is_plain || defaults.has_subquery() || looks_up(self.plan.returning.as_ref())
    }

    async fn insert_rows(
        &mut self,
        rows: Vec<Vec<Datum>>,
        insert: &mut Inserting<'_>,
        load: &mut Load,
    ) -> SqlResult<()> {
        let is_plain =
            matches!(&self.modify.kind, ModifyKind::Insert { on_conflict: None, .. }) && insert.returning.is_none();
        if !is_plain
            || (rows.len() < TOGETHER_ROWS_MIN && !load.is_sorting())
            || !self.writer.may_insert_together(&self.modify.table)?
        {
            for values in rows {
                self.insert_row(values, insert).await?;
            }
            return Ok(());
        }
        Box::pin(self.load_rows(rows, insert, load)).await
    }

    async fn load_rows(&mut self, rows: Vec<Vec<Datum>>, insert: &mut Inserting<'_>, load: &mut Load) -> SqlResult<()> {
        let (mut new, mut failure) = (Vec::with_capacity(rows.len()), None);
        for values in rows {
            let number = load.next_number();
            match self.new_row(values, insert).await {
                Ok(row) => new.extend(row.map(|row| (number, self.program.clone(), row))),
                Err(error) => {
                    failure = Some((number, error));
                    break;
                }
            }
        }
        self.outcome.count += new.len() as u64;
        // What is wrong with rows before it is said first.
        self.writer.load(load, new).await?;
        load.failed = failure.as_ref().map(|(number, _)| *number);
        failure.map_or(Ok(()), |(_, error)| Err(error))
    }

    /// A new row, complete, as its table has it; `None` if a trigger skips it.
    async fn new_row(&mut self, values: Vec<Datum>, insert: &mut Inserting<'_>) -> SqlResult<Option<Row>> {
        let ModifyKind::Insert { targets, defaults, .. } = &self.modify.kind else {
            return Ok(Some(values));
        };
        let (mut row, width) = (values, self.plan.program.table.columns.len());
        if row.len() != width || !targets.iter().map(|at| usize::from(*at)).eq(0..width) {
            let values = std::mem::replace(&mut row, vec![Datum::Null; width]);
            for (at, value) in targets.iter().zip(values) {
                row[*at as usize] = value;
            }
        }
        for (i, (at, _)) in defaults.iter().enumerate() {
            row[*at as usize] = insert.defaults.eval(i, &[]).await?;
        }
        self.place_new(row).await
    }

    async fn insert_row(&mut self, values: Vec<Datum>, insert: &mut Inserting<'_>) -> SqlResult<()> {
        let ModifyKind::Insert { on_conflict, .. } = &self.modify.kind else {
            return Ok(());
        };
        let Some(row) = self.new_row(values, insert).await? else {
            return Ok(());
        };
        let program = self.program.clone();
        if program.table.view.is_some() {
            return self
                .finish_row(&mut insert.returning, row, &[Datum::Oid(0)], program.table.id)
                .await;
        }
        if insert.returning.is_none() && on_conflict.is_none() {
            self.writer.insert(&program, row, Arbiters::None).await?;
            self.outcome.count += 1;
            return Ok(());
        }
        let place = self.insert_place(insert.places)?;
        let arbiters = match on_conflict {
            None => Arbiters::None,
            Some(on_conflict) if on_conflict.arbiters.is_empty() => Arbiters::All,
            Some(_) => Arbiters::Indexes(&place.arbiters),
        };
        // Otherwise the conflict is found under the lock of a new row, which also excludes those who only refer to the old one.
        let looks_first = match self.context.transaction.isolation() {
            Isolation::ReadCommitted | Isolation::RepeatableRead => on_conflict.is_some(),
            Isolation::Serializable => false,
        };
        if looks_first
            && let Some(standing) = self.find_standing(&program, &row, arbiters).await?
            && self.meet(&place, &standing, &row, &mut insert.returning).await?
        {
            return Ok(());
        }
        let does_nothing = place.conflict.is_none() && on_conflict.is_some();
        let mark = does_nothing.then(|| self.context.transaction.savepoint());
        let inserted = self.writer.insert(&program, row.clone(), arbiters).await?;
        if let (Inserted::Conflict { key }, Some(mark)) = (&inserted, mark) {
            self.check_visible(key).await?;
            // Nothing was written: who wants to change the other row need not wait for this transaction.
            self.context.transaction.rollback_to(mark).await?;
        }
        if let Some(mark) = mark {
            self.context.transaction.forget(mark);
        }
        match inserted {
            Inserted::Written(_) => {
                let row = place.to_named(row);
                self.finish_row(&mut insert.returning, row, &[Datum::Oid(0)], program.table.id)
                    .await?;
            }
            Inserted::Conflict { key } => {
                let returning = &mut insert.returning;
                if !self
                    .update_conflicting(&place, &Standing::locked(key), row, returning)
                    .await?
                {
                    return Err(SqlError::new(
                        SqlState::SERIALIZATION_FAILURE,
                        "could not serialize access due to concurrent delete",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Turns to the table that a new row of the named table goes to, and completes the row as that table has it.
    pub(super) async fn place_new(&mut self, mut row: Row) -> SqlResult<Option<Row>> {
        let root = &self.plan.program;
        self.program = root.clone();
        if root.routing.is_some() {
            if root.table.is_partition() && !self.writer.belongs(root, &row)? {
                return Err(violation::partition(&root.table, &row, &self.writer.eval_context()));
            }
            (self.program, row) = self.writer.route(root, row)?;
        }
        let has_triggers = !self.program.table.triggers.own.is_empty() || self.program.table.is_partition();
        if has_triggers
            && !Box::pin(
                self.writer
                    .before_insert(&self.program, &mut row, root.routing.is_some()),
            )
            .await?
        {
            return Ok(None);
        }
        self.program.generate(&mut row, &self.writer.eval_context())?;
        let (table, context) = (&self.program.table, self.writer.eval_context());
        let checked = self.program.check(&row, &context);
        checked.map_err(|error| violation::with_inserted(error, self.modify, table, &row, &context))?;
        if root.routing.is_none() && root.table.is_partition() && !self.writer.belongs(root, &row)? {
            return Err(violation::partition(&root.table, &row, &self.writer.eval_context()));
        }
        Ok(Some(row))
    }

    /// What is compiled for the table of the row at hand.
    fn insert_place(&self, places: &Mutex<AHashMap<u32, Arc<InsertPlace>>>) -> SqlResult<Arc<InsertPlace>> {
        let table = self.program.table.id;
        if let Some(place) = places.lock().get(&table) {
            return Ok(place.clone());
        }
        let place = Arc::new(InsertPlace::new(self.modify, &self.program, self.scope)?);
        places.lock().insert(table, place.clone());
        Ok(place)
    }

    /// UPDATE (with assignments) or DELETE (without) of the rows of a source.
    async fn change(&mut self, source: &QueryPlan, changes: &Changes<'a>) -> SqlResult<()> {
        let (ModifyKind::Update { row_key, .. } | ModifyKind::Delete { row_key, .. }) = &self.modify.kind else {
            return Ok(());
        };
        let mut known: AHashMap<u32, Changing<'a>> = AHashMap::new();
        let transaction = &self.context.transaction;
        let keyed = KeyedPlan::of(source).filter(|keyed| {
            !transaction.reads_under_locks() && !transaction.has_additions(keyed.table().0) && !self.scope.is_observed()
        });
        if let Some(keyed) = keyed {
            keyed.count_scan(&*self.context.session);
            // Whether the newest state changed before it was locked the snapshot does not tell: it is always looked at again.
            let is_unsure = transaction.isolation() == Isolation::ReadCommitted && keyed.width() == 1;
            let mut row = None;
            if is_unsure {
                let mut change = self.enter(keyed.table().0, changes, &mut known)?;
                if looks_up(change.place.returning.as_ref()) {
                    transaction.draw_snapshot().await?;
                }
                // A row that is free needs no snapshot: its newest state counts.
                if keyed.only_names_row() {
                    row = self.lock_named(&keyed, &mut change).await?;
                }
                if row.is_none() {
                    transaction.draw_snapshot().await?;
                    row = keyed.look(self.context).await?;
                }
                known.insert(keyed.table().0, change);
            }
            if row.is_none() {
                row = keyed.run(self.context).await?;
            }
            return match row {
                Some(row) => self.change_row(row, changes, &mut known, is_unsure).await,
                None => Ok(()),
            };
        }
        transaction.draw_snapshot().await?;
        let wants = self.wants_of_targets(changes, &mut known)?;
        let scope = self.scope.for_target(ScanTarget {
            row_key: *row_key,
            wants,
            wait: self.context.lock_wait(),
        });
        let mut rows = scope.run_plan(source)?;
        while let Some(batch) = rows.next().await {
            for row in batch? {
                self.change_row(row, changes, &mut known, false).await?;
            }
        }
        Ok(())
    }

    /// The key of the row that a statement names, if that could be locked at once.
    async fn lock_named(&self, keyed: &KeyedPlan<'_>, change: &mut Changing<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(key) = keyed.key(&self.writer.eval_context())? else {
            return Ok(None);
        };
        let mut amounts = Vec::new();
        if !change.amounts.is_empty() {
            amounts = change
                .amounts
                .eval_all(&vec![Datum::Null; self.program.table.columns.len()])
                .await?;
        }
        let (derived, read, parts) = (&change.derived, &change.read, change.parts.as_ref());
        let is_delete = matches!(self.modify.kind, ModifyKind::Delete { .. });
        change.locked = self
            .lock_as_written(&key, derived, read, is_delete, (&amounts, parts))
            .await?;
        Ok(change.locked.is_some().then(|| vec![Datum::Bytea(key)]))
    }

    /// What will be asked for of each row that the source finds.
    fn wants_of_targets(&mut self, changes: &Changes<'a>, known: &mut AHashMap<u32, Changing<'a>>) -> SqlResult<Wants> {
        let whole = Wants::Part(RowPart::Row, Mode::Exclusive);
        if matches!(self.modify.kind, ModifyKind::Delete { .. }) || changes.places.is_empty() {
            return Ok(whole);
        }
        // Nobody asks but SERIALIZABLE, for whose sake not every partition is compiled elsewhere.
        if changes.oid_at.is_some() && !self.context.transaction.reads_under_locks() {
            return Ok(whole);
        }
        let mut wants = None;
        for (table, _) in changes.places {
            let change = self.enter(table.id, changes, known)?;
            let (extent, is_same) = (self.extent(&change.derived), change.place.is_same);
            let paths = footprint::written_paths(&change.derived);
            known.insert(table.id, change);
            if extent == Extent::Row || !is_same {
                return Ok(whole);
            }
            if extent == Extent::Data {
                wants = Some(Wants::Part(RowPart::Data, Mode::Exclusive));
            }
            wants.get_or_insert(Wants::Paths(paths));
        }
        Ok(wants.unwrap_or(whole))
    }

    /// Turns to a row of a table: the one the statement names, or one that comes from it.
    fn enter(
        &mut self,
        table: u32,
        changes: &Changes<'a>,
        known: &mut AHashMap<u32, Changing<'a>>,
    ) -> SqlResult<Changing<'a>> {
        if let Some(change) = known.remove(&table) {
            self.turn_to(change.place.program.clone())?;
            self.row_columns = change.place.row_columns.clone();
            self.partition_columns.clone_from(&change.partition_columns);
            return Ok(change);
        }
        let found = changes.places.iter().find(|(place, _)| place.id == table);
        let Some((_, place)) = found else {
            return Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                "a row is of no table that the statement changes",
            ));
        };
        let place: &'a ChangePlace = match place.get() {
            Some(place) => place,
            None => {
                let program = self.writer.executor.program(self.context, table)?;
                let compiled = ChangePlace::new(self.modify, program, changes.extra, self.scope)?;
                place.get_or_init(|| compiled)
            }
        };
        self.turn_to(place.program.clone())?;
        self.row_columns = place.row_columns.clone();
        self.partition_columns = self.writer.partition_columns(&self.program)?;
        let (ModifyKind::Update { recheck, .. } | ModifyKind::Delete { recheck, .. }) = &self.modify.kind else {
            return Err(SqlError::new(SqlState::INTERNAL_ERROR, "no UPDATE or DELETE"));
        };
        let parameters = self.context.parameters.clone();
        let target = Target::new(&place.old_columns, &parameters);
        let mut read = recheck
            .as_ref()
            .map(|recheck| derive::reads_with(recheck, target))
            .unwrap_or_default();
        let derived = self.derive(&place.assignments, target, &mut read);
        let amounts = place.amounts.of(&derived, self.scope)?;
        let moves = self.moves(&derived);
        let is_delete = matches!(self.modify.kind, ModifyKind::Delete { .. });
        Ok(Changing {
            awaits_source: !moves
                && !changes.extra.is_empty()
                && footprint::awaits_source(&derived, &place.assignments, &read),
            parts: match is_delete || moves {
                true => None,
                false => parts::of_update(&self.program, &derived, &read),
            },
            locked: None,
            partition_columns: self.partition_columns.clone(),
            derived,
            read,
            values: place.values.evaluator(self.scope),
            amounts: amounts.evaluator(self.scope),
            condition: recheck.is_some().then(|| place.condition.evaluator(self.scope)),
            returning: self.returning(place.returning.as_ref()),
            place,
        })
    }

    /// Changes or deletes the target row of one row of the source. `is_unsure`: it was found in a state that may have changed
    /// without a trace before it was locked.
    async fn change_row(
        &mut self,
        mut source_row: Vec<Datum>,
        changes: &Changes<'a>,
        known: &mut AHashMap<u32, Changing<'a>>,
        is_unsure: bool,
    ) -> SqlResult<()> {
        let Some(Datum::Bytea(key)) = source_row.first().cloned() else {
            // An outer join's missing side: no target row.
            return Ok(());
        };
        let others = source_row.split_off(1);
        let table = match changes.oid_at.map(|at| &others[at]) {
            Some(Datum::Oid(table)) => *table,
            _ => self.modify.table.id,
        };
        let mut change = self.enter(table, changes, known)?;
        if let (true, ModifyKind::Update { recheck, .. }) = (change.awaits_source, &self.modify.kind) {
            let (exprs, columns) = ((&change.place.assignments[..], recheck), &change.place.old_columns);
            (change.derived, change.read) = self.derive_for_source(exprs, columns, (changes.extra, &others));
            change.parts = parts::of_update(&self.program, &change.derived, &change.read);
        }
        let result = self.change_known(&key, &others, &mut change, is_unsure).await;
        known.insert(table, change);
        result
    }

    async fn change_known(
        &mut self,
        key: &Key,
        others: &[Datum],
        change: &mut Changing<'a>,
        is_unsure: bool,
    ) -> SqlResult<()> {
        let is_delete = matches!(self.modify.kind, ModifyKind::Delete { .. });
        let table = self.program.table.id;
        if self.writer.written(table, key).is_some() {
            // PostgreSQL changes a row once in a statement, whichever source row comes first.
            return Ok(());
        }
        let locked = match change.locked.take() {
            Some(locked) => Some(locked),
            None => {
                let mut amounts = Vec::new();
                if !change.amounts.is_empty() {
                    let mut whole = vec![Datum::Null; self.program.table.columns.len()];
                    whole.extend_from_slice(others);
                    amounts = change.amounts.eval_all(&whole).await?;
                }
                let (derived, read) = (&change.derived, &change.read);
                let needs = (amounts.as_slice(), change.parts.as_ref());
                // What a statement names was tried already.
                let tries = !is_unsure && self.context.transaction.isolation() == Isolation::ReadCommitted;
                let locked = match tries {
                    true => self.lock_as_written(key, derived, read, is_delete, needs).await?,
                    false => None,
                };
                match locked {
                    Some(locked) => Some(locked),
                    None => self.lock_row(key, derived, read, is_delete, needs).await?,
                }
            }
        };
        let Some(locked) = locked else { return Ok(()) };
        if locked.key != *key && self.writer.written(self.program.table.id, &locked.key).is_some() {
            return Ok(());
        }
        let mut whole = locked.row.clone();
        whole.extend_from_slice(others);
        if let (true, Some(condition)) = (locked.changed || is_unsure, &mut change.condition)
            && !matches!(condition.eval(0, &whole).await?, Datum::Bool(true))
        {
            return Ok(());
        }
        if is_delete {
            let program = self.program.clone();
            if !self
                .writer
                .delete(&program, (&locked.key, self.began), &locked.row)
                .await?
            {
                return Ok(());
            }
            return self.finish_row(&mut change.returning, locked.row, others, table).await;
        }
        let values = change.values.eval_all(&whole).await?;
        let key = locked.key.clone();
        let written = match self
            .apply(locked, &change.derived, &change.place.assignments, values)
            .await
        {
            Ok(applied) => self.place_changed(applied).await?,
            Err(error) => return Err(self.violation_of_whole(&key, others, change, error).await?),
        };
        match written {
            Some((table, new)) => self.finish_row(&mut change.returning, new, others, table).await,
            None => Ok(()),
        }
    }

    /// A violation that shows its row, of which only parts were read: the same, of the whole row.
    async fn violation_of_whole(
        &self,
        key: &Key,
        others: &[Datum],
        change: &mut Changing<'_>,
        error: SqlError,
    ) -> SqlResult<SqlError> {
        let shows_row = [SqlState::NOT_NULL_VIOLATION, SqlState::CHECK_VIOLATION].contains(&error.code());
        if change.parts.is_none() || !shows_row || self.needs_whole_rows {
            return Ok(error);
        }
        let table = self.program.table.id;
        let Some(mut row) = self.context.transaction.read_newest(table, key).await? else {
            return Ok(error);
        };
        self.program.complete(&mut row);
        let mut whole = row.clone();
        whole.extend_from_slice(others);
        let values = change.values.eval_all(&whole).await?;
        for (assignment, value) in change.place.assignments.iter().zip(values) {
            row[assignment.column as usize] = value;
        }
        let context = self.writer.eval_context();
        self.program.generate(&mut row, &context)?;
        Ok(self.program.check(&row, &context).err().unwrap_or(error))
    }

    /// Moves a changed row to another partition if it belongs there. Gives its table, and the row as its old one has it; `None` if
    /// a trigger has skipped it.
    pub(super) async fn place_changed(&mut self, applied: Applied) -> SqlResult<Option<(u32, Row)>> {
        let program = self.program.clone();
        let (key, old, new) = match applied {
            Applied::Written(row) => return Ok(Some((program.table.id, row))),
            Applied::Skipped => return Ok(None),
            Applied::Elsewhere { key, old, new } => (key, old, new),
        };
        let root = self.plan.program.clone();
        if root.routing.is_none() {
            return Err(violation::partition(&program.table, &new, &self.writer.eval_context()));
        }
        let Some((target, written)) = Box::pin(self.writer.move_row(&root, &program, &key, &old, &new)).await? else {
            return Ok(None);
        };
        let row = Mapping::between(&root.table, &target.table).to_parent(&written);
        let row = Mapping::between(&root.table, &program.table).to_child(row);
        Ok(Some((target.table.id, row)))
    }
}

/// Whether RETURNING reads tables, which it does after the statement may have waited for locks.
fn looks_up(returning: Option<&CompiledExprs>) -> bool {
    returning.is_some_and(CompiledExprs::has_subquery)
}

/// What an INSERT evaluates row by row.
struct Inserting<'a> {
    defaults: RowEvaluator,
    returning: Option<RowEvaluator>,
    places: &'a Mutex<AHashMap<u32, Arc<InsertPlace>>>,
}

/// What an UPDATE or DELETE evaluates row by row, for the rows of one table.
struct Changing<'a> {
    place: &'a ChangePlace,
    derived: Vec<Derived<'a>>,
    read: Vec<Path>,
    /// Whether `derived`, `read` and `parts` are made anew for each row of the source.
    awaits_source: bool,

    partition_columns: Vec<u16>,
    /// Which parts of documents are enough, if not all are needed.
    parts: Option<Parts>,
    /// The row, if it is locked already.
    locked: Option<LockedTarget>,
    values: RowEvaluator,
    amounts: RowEvaluator,
    condition: Option<RowEvaluator>,
    returning: Option<RowEvaluator>,
}

impl InsertPlace {
    /// A row of the table as the named one has it.
    pub(super) fn to_named(&self, row: Row) -> Row {
        match self.mapping.is_same() {
            true => row,
            false => self.mapping.to_parent(&row),
        }
    }
}
