//! Inserts rows that do not come from an INSERT: COPY FROM and CREATE TABLE AS.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use storage::Datum;
use txn::RowNumber;

use super::Executor;
use crate::bound::{ColumnId, Modify, ModifyKind, OutputColumn, Query, Rel};
use crate::catalog::Relation;
use crate::modify::fire::TriggerQueue;
use crate::modify::foreign_key::ForeignKeyQueue;
use crate::modify::load::Load;
use crate::modify::writer::{StatementWrites, Writer};
use crate::modify::{self, ModifyPlan, TableProgram};
use crate::statement::StatementContext;
use crate::{SqlResult, stored};

/// A COPY FROM between two of its batches.
pub struct CopyIn {
    /// An INSERT without rows, for the defaults and constraints.
    modify: Modify,
    plan: ModifyPlan,
    /// Children whose parents have not come yet.
    orphans: ForeignKeyQueue,
    /// The triggers that fire at the end.
    triggers: TriggerQueue,
    load: Load,
}

impl CopyIn {
    /// The number of the row that the last error is about, if it is about one.
    pub fn failed_row(&self) -> Option<u64> {
        self.load.failed.map(|number| number.0)
    }
}

impl Executor {
    /// Begins a COPY FROM into some columns of a table.
    ///
    /// # Errors
    /// What compiling the table's expressions raises.
    pub fn begin_copy(self: &Arc<Self>, context: &StatementContext, table: u32, columns: &[u16]) -> SqlResult<CopyIn> {
        let modify = self.insert_into(context, table, columns)?;
        Ok(CopyIn {
            plan: ModifyPlan::new(self, context, &modify, &self.scope(context))?,
            modify,
            orphans: ForeignKeyQueue::default(),
            triggers: TriggerQueue::default(),
            load: Load::default(),
        })
    }

    /// Inserts decoded rows, with defaults and constraints as INSERT does. Each has a number for errors.
    ///
    /// # Errors
    /// As INSERT.
    pub fn copy_in<'a>(
        self: &'a Arc<Self>,
        context: &'a StatementContext,
        copy: &'a mut CopyIn,
        rows: Vec<Vec<Datum>>,
        numbers: Vec<RowNumber>,
    ) -> BoxFuture<'a, SqlResult<u64>> {
        let insert = async move {
            let scope = self.scope(context);
            let writes = &scope.runtime().writes;
            writes.lock().orphans = Some(std::mem::take(&mut copy.orphans));
            writes.lock().triggers = std::mem::take(&mut copy.triggers);
            copy.load.numbers = numbers.into_iter();
            let planned = (&copy.modify, &copy.plan);
            let count = modify::run::insert_given(self, context, planned, &scope, rows, &mut copy.load).await?;
            copy.orphans = writes.lock().orphans.take().unwrap_or_default();
            copy.triggers = std::mem::take(&mut writes.lock().triggers);
            Ok(count)
        };
        insert.boxed()
    }

    /// Ends a COPY FROM: by now all parents of its rows have to be there.
    ///
    /// # Errors
    /// 23503, 23505, and what locks raise.
    pub fn finish_copy<'a>(
        &'a self,
        context: &'a StatementContext,
        copy: &'a mut CopyIn,
    ) -> BoxFuture<'a, SqlResult<()>> {
        let finish = async move {
            // A COPY without rows fires its statement triggers too.
            self.shared().copy_in(context, copy, Vec::new(), Vec::new()).await?;
            let writes = Arc::new(parking_lot::Mutex::new(StatementWrites::default()));
            writes.lock().triggers = std::mem::take(&mut copy.triggers);
            let mut writer = Writer::of_part(self, context, writes);
            writer.finish_load(&mut copy.load).await?;
            writer.queue_orphans(std::mem::take(&mut copy.orphans));
            writer.finish().await
        };
        finish.boxed()
    }

    fn insert_into(&self, context: &StatementContext, table: u32, columns: &[u16]) -> SqlResult<Modify> {
        let relation = self.relation(context, table)?;
        let output = |at: &u16| OutputColumn {
            id: ColumnId(u32::from(*at)),
            name: relation.columns[*at as usize].name.clone(),
            ty: relation.columns[*at as usize].ty,
        };
        let outputs: Vec<OutputColumn> = columns.iter().map(output).collect();
        let mut defaults = Vec::new();
        for (at, column) in relation
            .live_columns()
            .filter(|(at, column)| !column.generated && !columns.contains(at))
        {
            if let Some(text) = context.catalog.default_of(column) {
                defaults.push((at, stored::default(&context.catalog, &*context.session, text, column)?));
            }
        }
        Ok(Modify {
            table: relation.clone(),
            alias: relation.name.clone(),
            kind: ModifyKind::Insert {
                source: Query {
                    rel: Rel::Values {
                        rows: Vec::new(),
                        columns: outputs.clone(),
                    },
                    columns: outputs,
                },
                targets: columns.to_vec(),
                defaults,
                on_conflict: None,
            },
            returning: Vec::new(),
            check_options: Vec::new(),
            row_columns: Vec::new(),
            table_oid: None,
            xmax: None,
            source_oid: None,
        })
    }

    /// Fills a new table from a query (CREATE TABLE AS).
    pub async fn fill_table(
        self: &Arc<Self>,
        context: &StatementContext,
        table: &Relation,
        rel: &Rel,
        columns: &[ColumnId],
    ) -> SqlResult<u64> {
        let program = Arc::new(TableProgram::new(
            &context.catalog,
            &*context.session,
            &Arc::new(table.clone()),
        )?);
        let (mut writer, mut load) = (Writer::new(self, context), Load::default());
        let mut count = 0;
        let mut rows = self.scope(context).run(rel, columns)?;
        while let Some(batch) = rows.next().await {
            let numbered = |row| (load.next_number(), program.clone(), row);
            let rows: Vec<_> = batch?.into_iter().map(numbered).collect();
            count += rows.len() as u64;
            writer.load(&mut load, rows).await?;
        }
        writer.finish_load(&mut load).await?;
        Ok(count)
    }
}
