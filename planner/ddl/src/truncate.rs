//! TRUNCATE.

use std::sync::Arc;

use txn::Mode;

use super::Ddl;
use super::known_paths::forget_documents;
use crate::catalog::{Relation, TriggerTiming, acl};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::Truncate;
use crate::{Severity, SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn truncate(&self, truncate: &Truncate) -> SqlResult<()> {
        let mut tables: Vec<Arc<Relation>> = Vec::new();
        for target in &truncate.tables {
            let table = self.find_table(&target.name)?.clone();
            self.check_not_system(&table)?;
            self.check_privilege(table.guarded(), &table.name, acl::TRUNCATE)?;
            if target.only && table.is_partitioned() {
                return Err(
                    SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot truncate only a partitioned table")
                        .hint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly."),
                );
            }
            let family = match target.only {
                true => vec![table.id],
                false => self.catalog().family_of(table.id),
            };
            for member in family {
                if !tables.iter().any(|known| known.id == member) {
                    tables.push(self.relation_by_id(member)?.clone());
                }
            }
        }

        let mut next = 0;
        while let Some(table) = tables.get(next).cloned() {
            next += 1;
            // Who refers to a partitioned table refers to its partitions.
            let referred = self.catalog().ancestors_of(table.id).into_iter().chain([table.id]);
            let referencing = referred.filter_map(|id| self.catalog().referencing.get(&id));
            for child in referencing.flatten() {
                let child = self.relation_by_id(*child)?.clone();
                if tables.iter().any(|known| known.id == child.id) {
                    continue;
                }
                if !truncate.cascade {
                    return Err(SqlError::new(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        "cannot truncate a table referenced in a foreign key constraint",
                    )
                    .detail(format!("Table \"{}\" references \"{}\".", child.name, table.name))
                    .hint(format!(
                        "Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.",
                        child.name
                    )));
                }
                self.check_privilege(child.guarded(), &child.name, acl::TRUNCATE)?;
                // Partitions have the foreign key too; tables that inherit do not, and keep their rows.
                let members = match child.is_partitioned() {
                    true => self.catalog().family_of(child.id),
                    false => vec![child.id],
                };
                for member in members {
                    if !tables.iter().any(|known| known.id == member) {
                        let member = self.relation_by_id(member)?.clone();
                        let message = format!("truncate cascades to table \"{}\"", member.name);
                        self.tell(
                            Severity::Notice,
                            SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message),
                        );
                        tables.push(member);
                    }
                }
            }
        }
        for table in &tables {
            self.lock_table(table, Mode::AccessExclusive).await?;
            check_unused(self.context, table, "TRUNCATE")?;
        }
        for table in &tables {
            self.planner
                .fire_truncate(self.context, table, TriggerTiming::Before)
                .await?;
        }
        for table in &tables {
            self.context.transaction.clear_table(table.id)?;
            forget_documents(&self.context.transaction, table);
            for index in table.indexes.iter().filter(|index| !index.primary) {
                self.context.transaction.clear_index(table.id, index.id)?;
            }
        }
        if truncate.restart_identity {
            for table in &tables {
                self.restart_sequences(table).await?;
            }
        }
        for table in &tables {
            self.planner
                .fire_truncate(self.context, table, TriggerTiming::After)
                .await?;
        }
        tables.iter().try_for_each(|table| self.forget_row_count(table.id))
    }

    async fn restart_sequences(&self, table: &Relation) -> SqlResult<()> {
        let sequences = self.owned_sequences(table.id, None);
        for sequence in &sequences {
            self.check_owner(sequence)?;
            if let Some(parameters) = sequence.sequence.clone() {
                let start = parameters.start;
                self.restart(sequence, parameters, start).await?;
            }
        }
        // Rows with numbers that another node still draws from the old state are planned for an older table, and refused.
        match sequences.is_empty() {
            true => Ok(()),
            false => self.put_relation(table),
        }
    }
}
