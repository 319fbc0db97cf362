//! Renamed types and labels: defaults, conditions, keys and views are stored as text, which names them.

use std::sync::Arc;

use super::Ddl;
use crate::bind::{Binder, Purpose};
use crate::catalog::registry::Object;
use crate::catalog::{Catalog, FIRST_USER_OID, Relation, RelationKind, Routine, RoutineBody, UserType, UserTypeKind};
use crate::{SqlError, SqlResult, Type, domain, parse, stored, types};
use planner_binder::deparse::expression;

impl Ddl<'_> {
    /// Writes a type's new name wherever the old one is stored.
    pub(super) fn rename_type(&self, schema: u32, old: &str, new: &str) -> SqlResult<()> {
        let catalog = self.catalog();
        let Some(home) = catalog.schemas.get(&schema) else {
            return Ok(());
        };
        let is_near = |schema: u32| {
            catalog
                .schemas
                .get(&schema)
                .is_some_and(|near| near.database == home.database)
        };
        let rename = |text: &mut String| -> SqlResult<bool> {
            let renamed = stored::rename_type(text, (&home.name, old), new)?;
            Ok(renamed.map(|renamed| *text = renamed).is_some())
        };
        for relation in catalog.relations.values().filter(|relation| is_near(relation.schema)) {
            let mut relation = Relation::clone(relation);
            let is_changed = relation.change_texts(rename)?;
            match relation.kind {
                _ if !is_changed => {}
                RelationKind::View => self.put_relation(&relation)?,
                // It means what it meant: nobody's plan is wrong.
                _ => self.put_remark(&relation)?,
            }
        }
        for user in catalog.types.values().filter(|user| is_near(user.schema)) {
            let mut changed = UserType::clone(user);
            if changed.change_texts(rename)? {
                self.put(Object::Type(changed))?;
            }
        }
        for routine in catalog.routines.values().filter(|routine| is_near(routine.schema)) {
            let mut routine = Routine::clone(routine);
            // Bodies in quotes stay as they were written, as in PostgreSQL.
            if let RoutineBody::Return(text) = &mut routine.body
                && rename(text)?
            {
                self.put(Object::Routine(routine))?;
            }
        }
        Ok(())
    }

    /// Writes the new name of an enum's label wherever the old one is stored: `renamed` is the enum as it is to be.
    pub(super) fn rename_label(&self, renamed: &UserType, old: &str) -> SqlResult<()> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let mut newer = Catalog::clone(catalog);
        newer.add_type(Arc::new(renamed.clone()));
        let newer = Arc::new(newer);
        let quoted = old.replace('\'', "''");
        // What an expression was bound to is written with the labels that the session sees.
        let follow = |over: &Relation, text: &mut String, target: Option<Type>| -> SqlResult<bool> {
            if !text.contains(&quoted) {
                return Ok(false);
            }
            let bound = stored::expression_over(catalog, session, over, text, Purpose::Using, target)?;
            let write = || expression::written(session, over, &bound, false);
            let (before, after) = (write(), self.seeing(&newer, write));
            if before == after {
                return Ok(false);
            }
            let mut expr = parse::parse_expression(&after)?;
            stored::qualify(catalog, session, &mut expr);
            *text = expr.to_string();
            Ok(true)
        };
        let database = |schema: u32| catalog.schemas.get(&schema).map(|schema| schema.database);
        let is_near = |schema: u32| database(schema) == database(renamed.schema);
        let nothing = Relation::system_placeholder();
        for relation in catalog.relations.values().filter(|relation| is_near(relation.schema)) {
            let mut changed = Relation::clone(relation);
            let mut is_changed = false;
            for text in changed.row_texts_mut() {
                is_changed |= follow(relation, text, None)?;
            }
            for column in changed.columns.iter_mut().filter(|column| !column.dropped) {
                if let Some(text) = column.default.as_mut().filter(|_| !column.generated) {
                    is_changed |= follow(&nothing, text, Some(column.ty))?;
                }
                // The value of rows that are older than the column.
                if let Some(text) = column.missing.as_mut().filter(|_| column.ty.oid >= FIRST_USER_OID) {
                    let value = types::input(column.ty, text, session)?;
                    let mut after = String::new();
                    self.seeing(&newer, || types::output(column.ty, &value, session, &mut after))?;
                    is_changed |= *text != after;
                    *text = after;
                }
            }
            if let Some(query) = relation.view.as_deref().filter(|query| query.contains(&quoted)) {
                let bind = || -> SqlResult<()> {
                    for statement in parse::parse(query)? {
                        Binder::new(&newer, session, &[]).bind_statement(&statement)?;
                    }
                    Ok(())
                };
                if self.seeing(&newer, bind).is_err() {
                    let (word, name) = (relation.word(), &relation.name);
                    let what = format!("renaming label \"{old}\", which {word} \"{name}\" names,");
                    return Err(SqlError::unsupported(what));
                }
            }
            if is_changed {
                self.put_remark(&changed)?;
            }
        }
        for user in catalog.types.values().filter(|user| is_near(user.schema)) {
            let mut user = UserType::clone(user);
            if let UserTypeKind::Domain(domain) = &mut user.kind {
                let (value, mut is_changed) = (domain::value_row(domain.base), false);
                for check in &mut domain.checks {
                    is_changed |= follow(&value, &mut check.expression, None)?;
                }
                if let Some(default) = &mut domain.default {
                    is_changed |= follow(&nothing, default, Some(domain.base))?;
                }
                if is_changed {
                    self.put(Object::Type(user))?;
                }
            }
        }
        Ok(())
    }

    /// Does something as if another catalog was the session's.
    fn seeing<T>(&self, catalog: &Arc<Catalog>, act: impl FnOnce() -> T) -> T {
        self.context.session.see(catalog);
        let done = act();
        self.context.session.see(&self.context.catalog);
        done
    }
}
