//! Inserts rows that do not come from an INSERT: COPY FROM and CREATE TABLE AS.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use storage::Datum;

use super::Executor;
use crate::bound::{ColumnId, Expr, ExprKind, Modify, ModifyKind, OutputColumn, Query, Rel};
use crate::catalog::Relation;
use crate::modify::foreign_key::ForeignKeyQueue;
use crate::modify::writer::Writer;
use crate::modify::{self, TableProgram};
use crate::statement::StatementContext;
use crate::{SqlResult, stored};

impl Executor {
    /// Inserts rows that COPY FROM decoded (values in the order of `columns`), with defaults and constraints as INSERT. Those whose
    /// parents are not there yet are left in `orphans`, for [`Self::finish_copy`].
    ///
    /// # Errors
    /// As INSERT.
    pub fn copy_in<'a>(
        self: &'a Arc<Self>,
        context: &'a StatementContext,
        table: u32,
        columns: &'a [u16],
        rows: Vec<Vec<Datum>>,
        orphans: &'a mut ForeignKeyQueue,
    ) -> BoxFuture<'a, SqlResult<u64>> {
        self.insert_copied(context, table, columns, rows, orphans).boxed()
    }

    /// Ends a COPY FROM: by now all parents of its rows have to be there.
    ///
    /// # Errors
    /// 23503, and what locks raise.
    pub fn finish_copy<'a>(
        &'a self,
        context: &'a StatementContext,
        orphans: ForeignKeyQueue,
    ) -> BoxFuture<'a, SqlResult<()>> {
        let finish = async move {
            let mut writer = Writer::new(self, context);
            writer.queue_orphans(orphans);
            writer.finish().await
        };
        finish.boxed()
    }

    async fn insert_copied(
        self: &Arc<Self>,
        context: &StatementContext,
        table: u32,
        columns: &[u16],
        rows: Vec<Vec<Datum>>,
        orphans: &mut ForeignKeyQueue,
    ) -> SqlResult<u64> {
        let relation = self.relation(context, table)?;
        let output = |at: &u16| OutputColumn {
            id: ColumnId(u32::from(*at)),
            name: relation.columns[*at as usize].name.clone(),
            ty: relation.columns[*at as usize].ty,
        };
        let outputs: Vec<OutputColumn> = columns.iter().map(output).collect();
        let literal = |(value, at): (Datum, &u16)| Expr {
            kind: ExprKind::Literal(value),
            ty: relation.columns[*at as usize].ty,
            position: None,
        };
        let rows = rows
            .into_iter()
            .map(|row| row.into_iter().zip(columns).map(literal).collect())
            .collect();
        let mut defaults = Vec::new();
        for (at, column) in relation
            .live_columns()
            .filter(|(at, column)| !column.generated && !columns.contains(at))
        {
            if let Some(text) = context.catalog.default_of(column) {
                defaults.push((at, stored::default(&context.catalog, &*context.session, text, column)?));
            }
        }
        let modify = Modify {
            table: relation.clone(),
            alias: relation.name.clone(),
            kind: ModifyKind::Insert {
                source: Query {
                    rel: Rel::Values {
                        rows,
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
        };
        let scope = self.scope(context);
        let writes = &scope.runtime().writes;
        writes.lock().orphans = Some(std::mem::take(orphans));
        let count = modify::run(self, context, &modify, &scope).await?.count;
        *orphans = writes.lock().orphans.take().unwrap_or_default();
        Ok(count)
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
        let mut writer = Writer::new(self, context);
        let mut count = 0;
        let mut rows = self.scope(context).run(rel, columns)?;
        while let Some(batch) = rows.next().await {
            let rows: Vec<_> = batch?.into_iter().map(|row| (program.clone(), row)).collect();
            count += rows.len() as u64;
            writer.insert_all(rows).await?;
        }
        Ok(count)
    }
}
