//! REINDEX: writes the entries of indexes anew from the rows, and finishes an index that a failed concurrent build left.

use txn::Mode;

use super::Ddl;
use super::names::parts;
use crate::catalog::{Index, Relation, RelationKind, acl};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{Reindex, ReindexClass};
use crate::{Severity, SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn reindex(&self, reindex: &Reindex) -> SqlResult<()> {
        let is_verbose = is_verbose(reindex)?;
        for (table, index) in self.reindexed(reindex)? {
            let Some(table) = self.so_far(table) else { continue };
            let mut changed = Relation::clone(&table);
            let is_meant = |own: &Index| index.is_none_or(|index| own.id == index);
            self.lock_table(&table, Mode::AccessExclusive).await?;
            check_unused(self.context, &table, "REINDEX INDEX")?;
            changed
                .indexes
                .iter_mut()
                .filter(|own| is_meant(own))
                .for_each(|own| own.is_building = false);
            let indexes: Vec<Index> = changed.indexes.iter().filter(|own| is_meant(own)).cloned().collect();
            self.refill(&changed, &indexes).await?;
            self.put_relation(&changed)?;
            for index in indexes.iter().filter(|_| is_verbose) {
                self.tell(
                    Severity::Info,
                    SqlError::new(
                        SqlState::SUCCESSFUL_COMPLETION,
                        format!("index \"{}\" was reindexed", index.name),
                    ),
                );
            }
        }
        Ok(())
    }

    /// The tables that the statement means, each with one index or with all.
    fn reindexed(&self, reindex: &Reindex) -> SqlResult<Vec<(u32, Option<u32>)>> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let name = parts(&reindex.name)?.join(".");
        let schemas: Vec<u32> = match reindex.class {
            ReindexClass::Index => return self.index_family(reindex),
            ReindexClass::Table => {
                let table = self.find(&reindex.name)?;
                if table.kind == RelationKind::System {
                    return Ok(Vec::new());
                }
                if table.kind != RelationKind::Table {
                    return Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a table or materialized view", table.name),
                    ));
                }
                self.check_owner(table)?;
                if table.indexes.is_empty() && !table.is_partitioned() {
                    self.notice(
                        SqlState::SUCCESSFUL_COMPLETION,
                        format!("table \"{}\" has no indexes to reindex", table.name),
                    );
                }
                let family = if table.is_partitioned() {
                    catalog.family_of(table.id)
                } else {
                    vec![table.id]
                };
                return Ok(family.into_iter().map(|id| (id, None)).collect());
            }
            ReindexClass::Schema => {
                let missing = || {
                    SqlError::new(
                        SqlState::INVALID_SCHEMA_NAME,
                        format!("schema \"{name}\" does not exist"),
                    )
                };
                let schema = catalog.schema_of(session, &name).ok_or_else(missing)?;
                self.check_owned(schema.owner, "schema", &name)?;
                vec![schema.id]
            }
            ReindexClass::Database | ReindexClass::System => {
                let database = catalog.database(&name).filter(|_| name == session.current_database());
                let database = database.ok_or_else(|| {
                    SqlError::new(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        "can only reindex the currently open database",
                    )
                })?;
                if !self.has_role(database.owner) {
                    return Err(acl::not_owner("database", &name));
                }
                // The system catalogs have no stored indexes.
                let schemas = catalog
                    .schemas
                    .values()
                    .filter(|_| reindex.class == ReindexClass::Database);
                schemas
                    .filter(|schema| schema.database == database.id && !schema.is_temporary())
                    .map(|schema| schema.id)
                    .collect()
            }
        };
        let tables = catalog
            .relations
            .values()
            .filter(|table| schemas.contains(&table.schema) && !table.indexes.is_empty());
        Ok(tables.map(|table| (table.id, None)).collect())
    }

    /// An index, and those of partitions that belong to it.
    fn index_family(&self, reindex: &Reindex) -> SqlResult<Vec<(u32, Option<u32>)>> {
        if let Ok(other) = self.find(&reindex.name) {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not an index", other.name),
            ));
        }
        let (table, index) = self.find_index(&reindex.name)?;
        self.check_owned(table.owner, "index", &index.name)?;
        let mut found = vec![(table.id, Some(index.id))];
        for member in self.catalog().family_of(table.id) {
            for own in &self.relation_by_id(member)?.indexes {
                if found.iter().any(|(_, parent)| *parent == own.origin.parent) {
                    found.push((member, Some(own.id)));
                }
            }
        }
        Ok(found)
    }
}

/// Checks the options, and says whether VERBOSE is on.
fn is_verbose(reindex: &Reindex) -> SqlResult<bool> {
    let mut is_verbose = false;
    for option in &reindex.options {
        let is_on = || {
            crate::types::number::parse_bool(option.text()).ok_or_else(|| {
                SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("{} requires a Boolean value", option.name),
                )
            })
        };
        match option.name.as_str() {
            "verbose" => is_verbose = is_on()?,
            "concurrently" => drop(is_on()?),
            "tablespace" if option.text() == "pg_default" => {}
            "tablespace" => return Err(SqlError::unsupported("a tablespace other than pg_default")),
            other => {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("unrecognized REINDEX option \"{other}\""),
                ));
            }
        }
    }
    Ok(is_verbose)
}
