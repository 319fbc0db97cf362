//! What triggers and policies share: DROP, RENAME, COMMENT, and what they depend on.

use std::sync::Arc;

use sqlparser::ast::Ident;
use txn::Mode;

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, parts};
use crate::catalog::{FIRST_USER_OID, Policy, Relation, Trigger};
use crate::parse::ddl::{DropPart, PartClass, TablePart};
use crate::{SqlError, SqlResult, SqlState, stored};

/// A trigger or a policy of some table.
#[derive(Clone)]
pub(super) struct Part {
    pub(super) class: PartClass,
    pub(super) id: u32,
    pub(super) name: String,
}

impl Part {
    pub(super) fn word(&self) -> &'static str {
        word(self.class)
    }

    pub(super) fn remove_from(&self, table: &mut Relation) {
        table.triggers.own.retain(|trigger| trigger.id != self.id);
        table.row_security.policies.retain(|policy| policy.id != self.id);
    }

    /// Its name and its comment in a table that has it.
    fn labels<'t>(&self, table: &'t mut Relation) -> (&'t mut String, &'t mut Option<String>) {
        let triggers = table
            .triggers
            .own
            .iter_mut()
            .map(|own| (own.id, (&mut own.name, &mut own.comment)));
        let policies = table
            .row_security
            .policies
            .iter_mut()
            .map(|own| (own.id, (&mut own.name, &mut own.comment)));
        triggers
            .chain(policies)
            .find(|(id, _)| *id == self.id)
            .expect("found in this table")
            .1
    }
}

fn word(class: PartClass) -> &'static str {
    match class {
        PartClass::Trigger => "trigger",
        PartClass::Policy => "policy",
    }
}

/// The triggers and the policies of a table that something is true of.
pub(super) fn parts_where(
    table: &Arc<Relation>,
    of_trigger: impl Fn(&Trigger) -> SqlResult<bool>,
    of_policy: impl Fn(&str) -> SqlResult<bool>,
) -> SqlResult<Vec<Dependent>> {
    let part = |class, id, name: &String| {
        Dependent::Part(
            table.clone(),
            Part {
                class,
                id,
                name: name.clone(),
            },
        )
    };
    let mut found = Vec::new();
    for trigger in &table.triggers.own {
        found.extend(of_trigger(trigger)?.then(|| part(PartClass::Trigger, trigger.id, &trigger.name)));
    }
    for policy in &table.row_security.policies {
        let is_it = Policy::texts(policy).try_fold(false, |is_it, text| SqlResult::Ok(is_it || of_policy(text)?))?;
        found.extend(is_it.then(|| part(PartClass::Policy, policy.id, &policy.name)));
    }
    Ok(found)
}

/// 42710
pub(super) fn part_exists(class: PartClass, name: &str, table: &Relation) -> SqlError {
    let of = if class == PartClass::Trigger {
        "relation"
    } else {
        "table"
    };
    SqlError::new(
        SqlState::DUPLICATE_OBJECT,
        format!("{} \"{name}\" for {of} \"{}\" already exists", word(class), table.name),
    )
}

/// 42704
pub(super) fn no_part(class: PartClass, name: &str, table: &Relation) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("{} \"{name}\" for table \"{}\" does not exist", word(class), table.name),
    )
}

impl Ddl<'_> {
    fn part_named(&self, table: &Arc<Relation>, class: PartClass, name: &str) -> Option<Part> {
        let id = match class {
            PartClass::Trigger => {
                self.catalog()
                    .triggers_of(table)
                    .iter()
                    .find(|applied| applied.trigger.name == name)?
                    .trigger
                    .id
            }
            PartClass::Policy => {
                table
                    .row_security
                    .policies
                    .iter()
                    .find(|policy| policy.name == name)?
                    .id
            }
        };
        Some(Part {
            class,
            id,
            name: name.to_owned(),
        })
    }

    /// The part that a statement names, and its table, which the current role owns.
    pub(super) fn find_part(&self, named: &TablePart) -> SqlResult<(Arc<Relation>, Part)> {
        let (table, name) = (self.find(&named.table)?, fold(&named.name));
        let part = self
            .part_named(table, named.class, &name)
            .ok_or_else(|| no_part(named.class, &name, table))?;
        self.check_not_system(table)?;
        self.check_owned(
            table.owner,
            if named.class == PartClass::Trigger {
                "relation"
            } else {
                "table"
            },
            &table.name,
        )?;
        Ok((table.clone(), part))
    }

    /// The table that a partition has a trigger from.
    fn inherited_from(&self, table: &Arc<Relation>, part: &Part) -> Option<Arc<Relation>> {
        let mut all = self.catalog().triggers_of(table).into_iter();
        all.find(|applied| applied.trigger.id == part.id && applied.origin.id != table.id)
            .map(|applied| applied.origin.clone())
    }

    /// Stores a table whose triggers or policies have changed. Its partitions are planned for anew too.
    pub(super) async fn put_with_partitions(&self, table: &Relation, mode: Mode) -> SqlResult<()> {
        self.lock_table(table, mode).await?;
        self.put_relation(table)?;
        self.renew_partitions(table, mode).await
    }

    pub(super) async fn renew_partitions(&self, table: &Relation, mode: Mode) -> SqlResult<()> {
        let family = if table.is_partitioned() {
            self.catalog().family_of(table.id)
        } else {
            Vec::new()
        };
        for partition in family
            .into_iter()
            .filter(|id| *id != table.id)
            .filter_map(|id| self.so_far(id))
        {
            self.lock_table(&partition, mode).await?;
            self.put_relation(&partition)?;
        }
        Ok(())
    }

    pub(super) async fn drop_part(&self, drop: &DropPart) -> SqlResult<()> {
        let (table, part) = match self.find_part(&drop.part) {
            Err(error)
                if drop.if_exists
                    && matches!(
                        error.code(),
                        SqlState::UNDEFINED_OBJECT | SqlState::UNDEFINED_TABLE | SqlState::INVALID_SCHEMA_NAME
                    ) =>
            {
                let missing = match error.code() {
                    SqlState::UNDEFINED_OBJECT => format!(
                        "{} \"{}\" for relation \"{}\" does not exist",
                        word(drop.part.class),
                        fold(&drop.part.name),
                        parts(&drop.part.table)?.join(".")
                    ),
                    _ => error.fields().message.clone(),
                };
                self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{missing}, skipping"));
                return Ok(());
            }
            found => found?,
        };
        if let Some(origin) = self.inherited_from(&table, &part) {
            let [own, parents] =
                [&table, &origin].map(|table| format!("trigger {} on {}", part.name, self.describe_relation(table)));
            let error = SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop {own} because {parents} requires it"),
            );
            return Err(error.hint(format!("You can drop {parents} instead.")));
        }
        let mut table = Relation::clone(&table);
        part.remove_from(&mut table);
        self.put_with_partitions(&table, Mode::AccessExclusive).await
    }

    pub(super) async fn rename_part(&self, named: &TablePart, name: &Ident) -> SqlResult<()> {
        let ((found, part), name) = (self.find_part(named)?, fold(name));
        if let Some(origin) = self.inherited_from(&found, &part) {
            let error = SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("cannot rename trigger \"{}\" on table \"{}\"", part.name, found.name),
            );
            return Err(error.hint(format!(
                "Rename the trigger on the partitioned table \"{}\" instead.",
                origin.name
            )));
        }
        if self
            .part_named(&found, part.class, &name)
            .is_some_and(|other| other.id != part.id)
        {
            return Err(part_exists(part.class, &name, &found));
        }
        let mut table = Relation::clone(&found);
        *part.labels(&mut table).0 = name;
        table
            .row_security
            .policies
            .sort_by(|one, other| one.name.cmp(&other.name));
        self.put_with_partitions(&table, Mode::AccessExclusive).await
    }

    pub(super) fn comment_part(&self, named: &TablePart, comment: Option<String>) -> SqlResult<()> {
        let (found, part) = self.find_part(named)?;
        if self.inherited_from(&found, &part).is_some() {
            return Err(SqlError::unsupported(
                "a comment on a trigger that a partition inherits",
            ));
        }
        let mut table = Relation::clone(&found);
        *part.labels(&mut table).1 = comment;
        self.put_remark(&table)
    }

    /// As [`parts_where`], in all tables of the session's database.
    pub(super) fn all_parts_where(
        &self,
        of_trigger: impl Fn(&Relation, &Trigger) -> bool,
        of_policy: impl Fn(&str) -> SqlResult<bool>,
    ) -> SqlResult<Vec<Dependent>> {
        let (catalog, mut found) = (self.catalog(), Vec::new());
        let here = catalog.session_database(&*self.context.session);
        for (_, table) in catalog.relations.range(FIRST_USER_OID..) {
            if catalog
                .schemas
                .get(&table.schema)
                .is_some_and(|schema| schema.database == here)
            {
                found.extend(parts_where(
                    table,
                    |trigger| Ok(of_trigger(table, trigger)),
                    &of_policy,
                )?);
            }
        }
        Ok(found)
    }

    /// The triggers and policies that name a column.
    pub(super) fn parts_of_column(&self, table: u32, at: u16) -> SqlResult<Vec<Dependent>> {
        let names_it = |host: &Relation, trigger: &Trigger| {
            host.id == table && (trigger.columns.contains(&at) || self.condition_uses(host, trigger, at))
        };
        self.all_parts_where(names_it, |text| {
            stored::uses_column(self.catalog(), &*self.context.session, text, table, at)
        })
    }
}
