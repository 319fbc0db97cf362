//! Index builds, and storing a table under new keys. Both sort what they write, and find duplicates in that order.

use futures::StreamExt;
use planner_executor::inverted::terms;
use storage::{Datum, Row};
use txn::{KeyRange, LoadTarget, RowNumber, Sorter};

use super::Ddl;
use crate::breath::Breath;
use crate::catalog::{Index, Relation};
use crate::modify::index;
use crate::modify::program::{IndexProgram, TableProgram};
use crate::modify::violation::{describe_values, name_table};
use crate::modify::writer::Writer;
use crate::{SqlError, SqlResult, SqlState};
use planner_binder::deparse::objects::index_keys;

/// The rows of a table on their way to new keys.
struct Rekeyed<'a> {
    program: TableProgram,
    writer: Writer<'a>,
    sorter: Sorter,
    row_count: u64,
    breath: Breath,
}

impl Rekeyed<'_> {
    async fn push(&mut self, mut row: Row) -> SqlResult<()> {
        self.breath.after_row().await?;
        self.program.complete(&mut row);
        let key = self.writer.row_key(&self.program, &row).await?;
        self.row_count += 1;
        Ok(self.sorter.push_row(&key, &row, RowNumber(self.row_count))?)
    }
}

impl Ddl<'_> {
    /// Writes the entries of a new index for the rows that exist, and checks uniqueness.
    pub(super) async fn fill_index(&self, table: &Relation, index: &Index) -> SqlResult<()> {
        if index.method != crate::catalog::IndexMethod::Gin && !index.method.is_btree() {
            return self.build_graphs(table, index).await;
        }
        let program = self.program_of(table)?;
        let Some(target) = program
            .indexes
            .iter()
            .chain(&program.inverted)
            .find(|candidate| candidate.index.id == index.id)
        else {
            return Ok(());
        };
        self.validate_exclusion(table, target).await?;
        let (transaction, context) = (&self.context.transaction, self.eval_context());
        let mut sorter = transaction.sorter(LoadTarget::Entries {
            table: table.id,
            index: index.id,
            global: index.unique,
        });
        let (mut value, mut count) = (Vec::new(), 0);
        let columns = target.reads().map(|path| path.column).collect();
        self.for_each_row_of(table, Some(columns), |key, row| {
            count += 1;
            if !index.method.is_btree() {
                let mut push = |value: txn::Key, _| Ok(sorter.push_entry(&value, key, None)?);
                return terms::change(target, (None, Some(&row)), &context, &mut push);
            }
            if let Some(is_distinct) = index::write_entry(&mut value, target, &row, &context)? {
                sorter.push_entry(&value, key, (!is_distinct).then_some(RowNumber(count)))?;
            }
            Ok(())
        })
        .await?;
        let entries = sorter.finish().await?;
        if index.unique
            && let Some(number) = transaction.first_duplicate(&entries).await?
        {
            return Err(self.duplicated(table, index, &self.values_at(table, target, number).await?));
        }
        Ok(transaction.load(entries)?)
    }

    /// The index values of a table's row, counted from 1.
    async fn values_at(&self, table: &Relation, index: &IndexProgram, number: RowNumber) -> SqlResult<Vec<Datum>> {
        let (mut count, mut values) = (0, Vec::new());
        self.for_each_row(table, |_, row| {
            count += 1;
            if count == number.0 {
                values.extend(
                    index::entry(index, &row, &self.eval_context())?
                        .into_iter()
                        .flat_map(|entry| entry.values),
                );
            }
            Ok(())
        })
        .await?;
        Ok(values)
    }

    /// Writes all entries of indexes anew.
    pub(super) async fn refill(&self, table: &Relation, indexes: &[Index]) -> SqlResult<()> {
        // The entries of a primary key are the rows themselves.
        for index in indexes.iter().filter(|index| !index.primary) {
            self.context.transaction.clear_index(table.id, index.id)?;
            self.fill_index(table, index).await?;
        }
        Ok(())
    }

    /// Stores the rows of a table under its primary key, which was just added, or under row ids, because it has none any more.
    pub(super) async fn rekey_rows(&self, table: &Relation) -> SqlResult<()> {
        let (transaction, mut rekeyed) = (&self.context.transaction, self.rekeyed(table)?);
        let mut rows = transaction.scan_newest(table.id, KeyRange::default(), false);
        while let Some(batch) = rows.next().await {
            for (_, row) in batch? {
                rekeyed.push(row).await?;
            }
        }
        if rekeyed.row_count > 0 {
            transaction.clear_table(table.id)?;
        }
        self.store(table, rekeyed).await
    }

    /// Stores rows, whose old keys are gone, under those that the table gives them.
    pub(super) async fn store_anew(&self, table: &Relation, rows: Vec<Row>) -> SqlResult<()> {
        let mut rekeyed = self.rekeyed(table)?;
        for row in rows {
            rekeyed.push(row).await?;
        }
        self.store(table, rekeyed).await
    }

    fn rekeyed(&self, table: &Relation) -> SqlResult<Rekeyed<'_>> {
        Ok(Rekeyed {
            program: self.program_of(&Relation {
                constraints: Vec::new(),
                indexes: table.indexes.iter().filter(|index| index.primary).cloned().collect(),
                ..table.clone()
            })?,
            writer: Writer::new(self.planner, self.context),
            sorter: self.context.transaction.sorter(LoadTarget::Rows(table.id)),
            row_count: 0,
            breath: Breath::new(&self.context.cancel),
        })
    }

    /// Entries of indexes name rows by their keys: a new one may be another row's old one, so all entries go before any is written.
    async fn store(&self, table: &Relation, rekeyed: Rekeyed<'_>) -> SqlResult<()> {
        if rekeyed.row_count == 0 {
            return Ok(());
        }
        let (transaction, rows) = (&self.context.transaction, rekeyed.sorter.finish().await?);
        if let Some(number) = transaction.first_duplicate(&rows).await? {
            let found = rows
                .rows()
                .find(|found| !matches!(found, Ok((other, ..)) if *other != number));
            let (Some((_, _, row)), Some(primary)) = (found.transpose()?, table.primary_key()) else {
                return Err(SqlError::new(SqlState::INTERNAL_ERROR, "two rows have the same number"));
            };
            let values = rekeyed
                .program
                .primary_key
                .iter()
                .map(|at| row[usize::from(*at)].clone());
            return Err(self.duplicated(table, primary, &values.collect::<Vec<_>>()));
        }
        transaction.load(rows)?;
        transaction.next_command();
        self.refill(table, &table.indexes).await
    }

    /// 23505 for values that two rows have.
    pub(super) fn duplicated(&self, table: &Relation, index: &Index, values: &[Datum]) -> SqlError {
        let columns = index_keys(self.catalog(), &*self.context.session, table, index);
        let values = describe_values(
            values.iter().zip(index.keys.iter().map(|key| key.ty)),
            &self.eval_context(),
        );
        SqlError::new(
            SqlState::UNIQUE_VIOLATION,
            format!("could not create unique index \"{}\"", index.name),
        )
        .detail(format!("Key ({columns})=({values}) is duplicated."))
        .object(|object| {
            name_table(object, table, &*self.context.session);
            object.constraint = Some(index.name.clone());
        })
    }
}
