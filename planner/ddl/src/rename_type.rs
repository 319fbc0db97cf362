//! Renamed types and labels: defaults, conditions, keys and views are stored as text, which names them.

use std::sync::Arc;

use super::Ddl;
use crate::bind::{Clock, Definition, Site};
use crate::catalog::registry::Object;
use crate::catalog::{Catalog, FIRST_USER_OID, Relation, RelationKind, UserType};
use crate::{SqlResult, stored, types};

impl Ddl<'_> {
    /// Writes a type's new schema and name wherever the old ones are stored.
    pub(super) fn rename_type(&self, schema: u32, old: &str, (target, new): (u32, &str)) -> SqlResult<()> {
        let catalog = self.catalog();
        let Some((home, target)) = catalog.schemas.get(&schema).zip(catalog.schemas.get(&target)) else {
            return Ok(());
        };
        let new = (target.name.as_str(), new);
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
            let mut rename = |text: &str, _: Site<'_>| stored::rename_type(text, (&home.name, old), new);
            if let Some(routine) = stored::rewrite_routine(routine, &mut rename)? {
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
        // What a text was bound to is written with the labels that the session sees.
        let mut follow = |text: &str, site: Site<'_>| -> SqlResult<Option<String>> {
            // In an array or a row, quotes and backslashes are escaped once more.
            if !text.contains(&quoted) && !old.contains(['"', '\\']) {
                return Ok(None);
            }
            let definition = Definition::bind(catalog, session, text, site).ok();
            let write = |definition: Definition| definition.resolved(catalog, session, Clock::Running);
            Ok(definition.map(|definition| self.seeing(&newer, || write(definition))))
        };
        let database = |schema: u32| catalog.schemas.get(&schema).map(|schema| schema.database);
        let is_near = |schema: u32| database(schema) == database(renamed.schema);
        for relation in catalog.relations.values().filter(|relation| is_near(relation.schema)) {
            let rewritten = stored::rewrite_relation(relation, &mut follow)?;
            let mut is_changed = rewritten.is_some();
            let mut changed = rewritten.unwrap_or_else(|| Relation::clone(relation));
            for column in changed.columns.iter_mut().filter(|column| !column.dropped) {
                // The value of rows that are older than the column.
                if let Some(text) = column.missing.as_mut().filter(|_| column.ty.oid >= FIRST_USER_OID) {
                    let value = types::input(column.ty, text, session)?;
                    let after = self.seeing(&newer, || stored::value_text(column.ty, &value, session))?;
                    is_changed |= *text != after;
                    *text = after;
                }
            }
            if is_changed {
                self.put_remark(&changed)?;
            }
        }
        for user in catalog.types.values().filter(|user| is_near(user.schema)) {
            if let Some(user) = stored::rewrite_type(user, &mut follow)? {
                self.put(Object::Type(user))?;
            }
        }
        for routine in catalog.routines.values().filter(|routine| is_near(routine.schema)) {
            if let Some(routine) = stored::rewrite_routine(routine, &mut follow)? {
                self.put(Object::Routine(routine))?;
            }
        }
        Ok(())
    }

    /// Does something as if another catalog was the session's.
    pub(super) fn seeing<T>(&self, catalog: &Arc<Catalog>, act: impl FnOnce() -> T) -> T {
        self.context.session.see(catalog);
        let done = act();
        self.context.session.see(&self.context.catalog);
        done
    }
}
