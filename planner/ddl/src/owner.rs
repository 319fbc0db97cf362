//! ALTER SCHEMA.

use super::Ddl;
use super::names::fold;
use crate::bind::Site;
use crate::catalog::registry::Object;
use crate::catalog::{Relation, Schema, UserType, acl};
use crate::parse::ddl::{AlterSchema, SchemaChange};
use crate::{SqlError, SqlResult, SqlState, stored};

impl Ddl<'_> {
    /// OWNER TO, RENAME TO
    pub(super) fn alter_schema(&self, alter: &AlterSchema) -> SqlResult<()> {
        let name = fold(&alter.name);
        let database = self.catalog().session_database(&*self.context.session);
        let found = self.catalog().schema(database, &name).cloned();
        let mut schema = found.ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{name}\" does not exist"),
            )
        })?;
        if schema.database == 0 {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for schema {name}"),
            ));
        }
        self.check_owned(schema.owner, "schema", &name)?;
        self.check_in_database(acl::CREATE)?;
        match &alter.change {
            SchemaChange::OwnerTo(role) => acl::give(&mut schema.owner, schema.acl.as_mut(), self.new_owner_of(role)?),
            SchemaChange::RenameTo(new) => {
                let new = fold(new);
                if self.catalog().schema(database, &new).is_some() {
                    return Err(SqlError::new(
                        SqlState::DUPLICATE_SCHEMA,
                        format!("schema \"{new}\" already exists"),
                    ));
                }
                if new.starts_with("pg_") {
                    return Err(
                        SqlError::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{new}\""))
                            .detail("The prefix \"pg_\" is reserved for system schemas."),
                    );
                }
                self.rename_schema(&schema, &new)?;
                schema.name = new;
            }
        }
        self.put(Object::Schema(schema))?;
        Ok(())
    }

    /// Writes a schema's new name wherever the old one is stored. What names it another way refuses it.
    fn rename_schema(&self, schema: &Schema, new: &str) -> SqlResult<()> {
        let (catalog, old) = (self.catalog(), schema.name.as_str());
        let rename = |text: &mut String, what: &str, name: &str| -> SqlResult<bool> {
            if !stored::names_schema(text, old)? {
                return Ok(false);
            }
            *text = stored::rename_schema(text, old, new)?;
            match stored::names_schema(text, old)? {
                true => Err(SqlError::unsupported(format!(
                    "renaming schema \"{old}\", which {what} \"{name}\" names,"
                ))),
                false => Ok(true),
            }
        };
        let is_near = |schema_id: u32| {
            let own = catalog.schemas.get(&schema_id);
            own.is_some_and(|own| own.database == schema.database)
        };
        for relation in catalog.relations.values().filter(|relation| is_near(relation.schema)) {
            let mut changed = Relation::clone(relation);
            let is_changed = changed.change_texts(|text| rename(text, relation.word(), &relation.name))?;
            // What is inside has another name from now on, which plans of statements were found by.
            if relation.schema == schema.id || is_changed {
                self.put_remark(&changed)?;
            }
        }
        for user in catalog.types.values().filter(|user| is_near(user.schema)) {
            let mut changed = UserType::clone(user);
            if changed.change_texts(|text| rename(text, "domain", &user.name))? {
                self.put(Object::Type(changed))?;
            }
        }
        for routine in catalog.routines.values().filter(|routine| is_near(routine.schema)) {
            let mut rewrite = |text: &str, _: Site<'_>| -> SqlResult<Option<String>> {
                let mut text = text.to_owned();
                Ok(rename(&mut text, "function", &routine.name)?.then_some(text))
            };
            if let Some(routine) = stored::rewrite_routine(routine, &mut rewrite)? {
                self.put(Object::Routine(routine))?;
            }
        }
        Ok(())
    }
}
