//! ANALYZE and VACUUM.
//!
//! ANALYZE reads every row of a table to count them, keeps a bounded [`sample`], and stores what [`distribution`] makes of
//! it in the table's catalog entry. So statistics commit, roll back and go away with the table's definition. It takes SHARE
//! UPDATE EXCLUSIVE, which admits readers and writers.
//!
//! VACUUM has nothing to do, because old row versions are collected all the time. It checks its arguments, as scripts rely
//! on the errors.

mod distribution;
mod options;
mod paths;
mod sample;

use std::sync::Arc;

use txn::{LockName, LockRequest, LockWait, Mode, Version};

use self::options::Options;
use self::paths::PathSample;
use self::sample::Sample;
use super::Ddl;
use super::names::fold;
use crate::catalog::statistics::{ColumnStatistics, TableStatistics};
use crate::catalog::{Relation, RelationKind};
use crate::parse::ddl::{Maintain, MaintainedTable};
use crate::{Severity, SqlError, SqlResult, SqlState};

/// A table to analyze, with the names of the columns; none stands for all.
type Target = (Arc<Relation>, Vec<String>);

/// The samples of the jsonb columns, by their place among the sampled ones.
type PathSamples = std::collections::BTreeMap<usize, PathSample>;

impl Ddl<'_> {
    pub(super) async fn maintain(&self, maintain: &Maintain) -> SqlResult<()> {
        let options = Options::of(maintain)?;
        let verb = if maintain.is_vacuum { "vacuum" } else { "analyze" };
        let mut targets = Vec::new();
        for table in &maintain.tables {
            targets.extend(self.named_targets(table, verb)?);
        }
        if maintain.tables.is_empty() {
            targets = self.all_targets();
        }
        if !options.analyzes {
            return Ok(());
        }
        if self.context.session.setting("transaction_read_only").as_deref() == Some("on") {
            self.warn("statistics are not collected in a read-only transaction".to_owned());
            return Ok(());
        }
        // All locks come first: a wait may make the statement begin anew.
        let mut locked = Vec::new();
        for target in targets {
            if self.lock_to_analyze(&target.0, &options).await? {
                locked.push(target);
            }
        }
        for (table, columns) in &locked {
            self.analyze(table, columns, &options).await?;
        }
        Ok(())
    }

    /// Makes the row count of an emptied table unknown.
    pub(super) fn forget_row_count(&self, table: u32) -> SqlResult<()> {
        let Some(table) = self.so_far(table).filter(|table| table.analyzed_row_count().is_some()) else {
            return Ok(());
        };
        let mut table = Relation::clone(&table);
        if let Some(statistics) = &mut table.statistics {
            Arc::make_mut(statistics).row_count = None;
        }
        self.put_remark(&table)
    }

    fn warn(&self, message: String) {
        self.tell(Severity::Warning, SqlError::new(SqlState::WARNING, message));
    }

    fn may_maintain(&self, table: &Relation) -> bool {
        let database = self.catalog().database(&self.context.session.current_database());
        self.has_role(table.owner) || database.is_some_and(|database| self.has_role(database.owner))
    }

    /// The tables of the database that the role may analyze, but for the temporary ones of other sessions.
    fn all_targets(&self) -> Vec<Target> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let database = catalog.session_database(session);
        let is_reachable = |table: &Relation| {
            catalog.schemas.get(&table.schema).is_some_and(|schema| {
                schema.database == database && schema.temporary_session().is_none_or(|id| id == session.backend_pid())
            })
        };
        let tables = catalog.relations.values();
        tables
            .filter(|table| table.kind == RelationKind::Table && is_reachable(table) && self.may_maintain(table))
            .map(|table| (table.clone(), Vec::new()))
            .collect()
    }

    /// A named table and its partitions; none, with a warning, if it cannot be analyzed.
    fn named_targets(&self, named: &MaintainedTable, verb: &str) -> SqlResult<Vec<Target>> {
        let (schema, name) = self.split(&named.name)?;
        let skip = |why: String| {
            self.warn(format!("skipping \"{name}\" --- {why}"));
            Ok(Vec::new())
        };
        let is_index = self
            .catalog()
            .index(&*self.context.session, schema.as_deref(), &name)
            .is_some();
        let table = match self.find(&named.name) {
            // The rows of system relations are computed, and need no statistics.
            Ok(table) if table.kind == RelationKind::System => return Ok(Vec::new()),
            Ok(table) if table.kind == RelationKind::Table => table,
            Err(error) if !is_index => return Err(error),
            Ok(_) | Err(_) => return skip(format!("cannot {verb} non-tables or special system tables")),
        };
        if !self.may_maintain(table) {
            return skip(format!("only table or database owner can {verb} it"));
        }
        let columns: Vec<String> = named.columns.iter().map(fold).collect();
        check_columns(table, &columns)?;
        let family = match table.is_partitioned() {
            true => self.catalog().family_of(table.id),
            false => vec![table.id],
        };
        let target = |id: &u32| Ok((self.relation_by_id(*id)?.clone(), columns.clone()));
        family.iter().map(target).collect()
    }

    /// Locks a table and its descendants; `false` if SKIP_LOCKED leaves it out.
    async fn lock_to_analyze(&self, table: &Relation, options: &Options) -> SqlResult<bool> {
        let mode_of = |id: u32| {
            if id == table.id {
                Mode::ShareUpdateExclusive
            } else {
                Mode::AccessShare
            }
        };
        let family = self.catalog().family_of(table.id);
        if options.skips_locked {
            let requests = family
                .iter()
                .map(|id| LockRequest::new(LockName::Table(*id), mode_of(*id)));
            let requests: Vec<LockRequest> = requests.collect();
            if !self.context.transaction.lock(requests, LockWait::Skip).await? {
                self.warn(format!("skipping analyze of \"{}\" --- lock not available", table.name));
                return Ok(false);
            }
        }
        for id in family {
            self.lock_table(self.relation_by_id(id)?, mode_of(id)).await?;
        }
        Ok(true)
    }

    async fn analyze(&self, table: &Relation, names: &[String], options: &Options) -> SqlResult<()> {
        let is_wanted = |name: &String| names.is_empty() || names.contains(name);
        let columns = table.live_columns().filter(|(_, column)| is_wanted(&column.name));
        let columns: Vec<u16> = columns.map(|(at, _)| at).collect();
        let family = self.catalog().family_of(table.id);
        if names.is_empty() {
            self.context.session.note_analyzed(table.id);
        }
        let mut found = Vec::new();
        let mut row_count = 0;
        if family.len() > 1 {
            let (sample, paths) = self.sample(table, &columns, &family, options).await?;
            found.extend(describe(table, &columns, (&sample, &paths), true));
            row_count = sample.row_count();
        }
        if !table.is_partitioned() {
            let (sample, paths) = self.sample(table, &columns, &[table.id], options).await?;
            found.extend(describe(table, &columns, (&sample, &paths), false));
            row_count = sample.row_count();
        }

        // A table that is named twice keeps what the first time found of other columns.
        let mut table = Relation::clone(self.so_far(table.id).as_deref().unwrap_or(table));
        let key = |column: &ColumnStatistics| (column.is_inherited, column.position);
        let is_kept = |old: &&ColumnStatistics| found.iter().all(|new| key(new) != key(old));
        let mut columns: Vec<ColumnStatistics> = table.column_statistics().filter(is_kept).cloned().collect();
        columns.append(&mut found);
        columns.sort_by_key(key);
        table.statistics = Some(Arc::new(TableStatistics {
            row_count: Some(row_count),
            analyzed_at: self.context.session.clock_timestamp(),
            analyze_count: table.statistics.as_ref().map_or(0, |old| old.analyze_count) + 1,
            columns,
        }));
        self.put_remark(&table)
    }

    /// Samples some columns of a table from the rows of `members`, which are the table or its descendants.
    async fn sample(
        &self,
        table: &Relation,
        columns: &[u16],
        members: &[u32],
        options: &Options,
    ) -> SqlResult<(Sample, PathSamples)> {
        let columns: Vec<_> = columns.iter().map(|at| &table.columns[usize::from(*at)]).collect();
        let mut sample = Sample::new(columns.iter().map(|column| column.ty).collect());
        let has_paths = self.planner.node.allows(Version::V15);
        let documents = (0..columns.len()).filter(|at| has_paths && columns[*at].ty.oid == crate::types::oid::JSONB);
        let count = documents.clone().count();
        let mut paths: PathSamples = documents.map(|at| (at, PathSample::new(count))).collect();
        for id in members {
            let member = self.relation_by_id(*id)?;
            let position = |name: &String| {
                member
                    .live_columns()
                    .find(|(_, own)| own.name == *name)
                    .map(|(at, _)| at)
            };
            let positions: Vec<u16> = columns.iter().filter_map(|column| position(&column.name)).collect();
            assert_eq!(positions.len(), columns.len(), "a child has every column of its parent");
            self.for_each_row(member, |_, row| {
                sample.offer(positions.iter().map(|at| &row[usize::from(*at)]));
                for (at, paths) in &mut paths {
                    paths.offer(&row[usize::from(positions[*at])]);
                }
                Ok(())
            })
            .await?;
        }
        if options.is_verbose {
            let (rows, sampled) = (sample.row_count(), sample.rows().len());
            let message = format!("\"{}\": {rows} rows, {sampled} rows in sample", table.name);
            self.tell(Severity::Info, SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message));
        }
        Ok((sample, paths))
    }
}

/// The statistics of the sampled columns; a table without rows has none.
fn describe(
    table: &Relation,
    columns: &[u16],
    (sample, paths): (&Sample, &PathSamples),
    is_inherited: bool,
) -> Vec<ColumnStatistics> {
    let columns = columns.iter().enumerate().filter(|_| sample.row_count() > 0);
    let describe = |(index, position): (usize, &u16)| ColumnStatistics {
        position: *position,
        is_inherited,
        paths: paths.get(&index).map(PathSample::describe).unwrap_or_default(),
        ..distribution::of(sample, index, table.columns.len())
    };
    columns.map(describe).collect()
}

fn check_columns(table: &Relation, names: &[String]) -> SqlResult<()> {
    for (at, name) in names.iter().enumerate() {
        let column = format!("column \"{name}\" of relation \"{}\"", table.name);
        if table.live_columns().all(|(_, known)| known.name != *name) {
            return Err(SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("{column} does not exist"),
            ));
        }
        if names[..at].contains(name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("{column} appears more than once"),
            ));
        }
    }
    Ok(())
}
