//! The objects that depend on something because their stored expressions or queries name it.

use std::sync::Arc;

use super::Ddl;
use super::dependents::Dependent;
use crate::bind::{Definition, Purpose, Renaming, Site};
use crate::catalog::registry::Object;
use crate::catalog::{
    ConstraintKind, FIRST_USER_OID, IndexSource, Relation, Routine, RoutineBody, UserType, UserTypeKind,
};
use crate::{SqlError, SqlResult, stored};

impl Ddl<'_> {
    /// The views, parts of tables, domains and functions with a stored text that something is true of.
    pub(super) fn definitions_with(&self, is_it: impl Fn(&str) -> SqlResult<bool>) -> SqlResult<Vec<Dependent>> {
        let catalog = self.catalog();
        let has = |text: Option<&str>| text.map_or(Ok(false), &is_it);
        let mut found = Vec::new();
        for (_, relation) in catalog.relations.range(FIRST_USER_OID..) {
            if has(relation.view.as_deref())? {
                found.push(Dependent::View(relation.clone()));
                continue;
            }
            found.extend(self.parts_with(relation, |text, _| is_it(text))?);
        }
        for user in catalog.types.values() {
            let UserTypeKind::Domain(domain) = &user.kind else {
                continue;
            };
            if has(domain.default.as_deref())? {
                found.push(Dependent::Type(user.clone()));
            }
            for check in &domain.checks {
                if is_it(&check.expression)? {
                    found.push(Dependent::DomainCheck(user.clone(), check.name.clone()));
                }
            }
        }
        for routine in catalog.routines.values() {
            for text in routine
                .args
                .iter()
                .filter_map(|arg| arg.default.as_ref())
                .chain(&routine.body_queries())
            {
                if is_it(text)? {
                    found.push(Dependent::Routine(routine.clone()));
                }
            }
        }
        Ok(found)
    }

    /// The parts of a table with an expression that something is true of: its text, and what it is for.
    pub(super) fn parts_with(
        &self,
        table: &Arc<Relation>,
        is_it: impl Fn(&str, Purpose) -> SqlResult<bool>,
    ) -> SqlResult<Vec<Dependent>> {
        let is_in_condition = |text: &str| is_it(text, Purpose::Check);
        let mut found = super::part::parts_where(
            table,
            |trigger| trigger.condition.as_deref().map_or(Ok(false), is_in_condition),
            is_in_condition,
        )?;
        for (at, column) in table.live_columns() {
            match &column.default {
                Some(text) if column.generated && is_it(text, Purpose::Generated)? => {
                    found.push(Dependent::Column(table.clone(), at));
                }
                Some(text) if !column.generated && is_it(text, Purpose::Default)? => {
                    found.push(Dependent::Default(table.clone(), at));
                }
                _ => {}
            }
        }
        for constraint in &table.constraints {
            if let ConstraintKind::Check { expression } = &constraint.kind
                && is_it(expression, Purpose::Check)?
            {
                found.push(Dependent::Constraint(table.clone(), constraint.clone()));
            }
        }
        for part in table.family.key.iter().flat_map(|key| &key.parts) {
            if let IndexSource::Expression(text) = &part.source
                && is_it(text, Purpose::Index)?
            {
                found.push(Dependent::Child(table.clone()));
            }
        }
        for index in &table.indexes {
            let mut is_user = match &index.predicate {
                Some(predicate) => is_it(predicate, Purpose::IndexPredicate)?,
                None => false,
            };
            for key in &index.keys {
                if let IndexSource::Expression(text) = &key.source {
                    is_user = is_user || is_it(text, Purpose::Index)?;
                }
            }
            if is_user {
                found.push(Dependent::Index(table.clone(), index.clone()));
            }
        }
        Ok(found)
    }

    /// The views that group by a table's primary key, and use other columns of the table.
    pub(super) fn views_grouping_by_key(&self, table: u32) -> Vec<Dependent> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let needs_key = |view: &Arc<Relation>| {
            let text = view.view.as_deref().unwrap_or_default();
            let reads = stored::relations_of(catalog, session, text).is_ok_and(|read| read.contains(&table));
            let bind = || Definition::bind(catalog, session, text, Site::Query(Some(view)));
            reads && bind().is_ok_and(|definition| definition.keyed_tables().contains(&table))
        };
        self.views()
            .into_iter()
            .filter(needs_key)
            .map(Dependent::View)
            .collect()
    }

    /// The functions of the session's database.
    fn routines_here(&self) -> impl Iterator<Item = &Arc<Routine>> {
        let catalog = self.catalog();
        let here = catalog.session_database(&*self.context.session);
        catalog.routines.values().filter(move |routine| {
            catalog
                .schemas
                .get(&routine.schema)
                .is_some_and(|schema| schema.database == here)
        })
    }

    fn names_table(&self, query: &str, relation: u32) -> bool {
        stored::relations_of(self.catalog(), &*self.context.session, query).is_ok_and(|read| read.contains(&relation))
    }

    /// The functions whose RETURN or BEGIN ATOMIC names a relation.
    pub(super) fn routines_reading(&self, relation: u32) -> Vec<Dependent> {
        let readers = self.routines_here().filter(|routine| {
            routine
                .body_queries()
                .iter()
                .any(|query| self.names_table(query, relation))
        });
        readers.cloned().map(Dependent::Routine).collect()
    }

    /// Writes the new name of a relation or a column into the functions whose RETURN uses it. BEGIN ATOMIC cannot follow.
    pub(super) fn rename_in_routines(&self, renaming: &Renaming<'_>) -> SqlResult<()> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let is_affected = |text: &String| match renaming {
            Renaming::Relation { id, .. } => self.names_table(text, *id),
            Renaming::Column { of, old, .. } => text.contains(old) && of.iter().any(|id| self.names_table(text, *id)),
        };
        for routine in self.routines_here() {
            match &routine.body {
                RoutineBody::Return(text) => {
                    let Ok(definition) = Definition::bind(catalog, session, text, Site::Return(routine)) else {
                        continue;
                    };
                    let renamed = definition.renamed(catalog, session, renaming);
                    if renamed != *text {
                        self.put(Object::Routine(Routine {
                            body: RoutineBody::Return(renamed),
                            ..Routine::clone(routine)
                        }))?;
                    }
                }
                RoutineBody::Atomic(statements) if statements.iter().any(is_affected) => {
                    let error = SqlError::unsupported(format!(
                        "renaming what BEGIN ATOMIC of {} names",
                        self.describe_routine(routine)
                    ));
                    return Err(error.hint("Drop the function, and create it again after the renaming."));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Takes from a domain all of its checks that are doomed, unless it is doomed itself.
    pub(super) fn remove_domain_checks(&self, user: &UserType, doomed: &[Dependent]) -> SqlResult<()> {
        let mut changed = user.clone();
        let UserTypeKind::Domain(domain) = &mut changed.kind else {
            return Ok(());
        };
        for one in doomed {
            match one {
                Dependent::Type(gone) if gone.id == user.id => return Ok(()),
                Dependent::DomainCheck(of, name) if of.id == user.id => {
                    domain.checks.retain(|check| check.name != *name)
                }
                _ => {}
            }
        }
        self.put(Object::Type(changed))
    }
}
