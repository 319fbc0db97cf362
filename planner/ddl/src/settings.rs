//! Settings of roles and databases: what their sessions begin with; owners of databases.

use sqlparser::ast::Ident;

use super::Ddl;
use super::names::fold;
use crate::catalog::registry::Object;
use crate::catalog::{Database, SettingList, acl};
use crate::parse::ddl::{AlterRoleSetting, RoleSpec, SettingChange};
use crate::types::quote_ident;
use crate::{SqlError, SqlResult, SqlState};

/// What a statement does to a list of settings.
enum Change {
    Put(String, String),
    Take(String),
    TakeAll,
}

impl Ddl<'_> {
    /// ALTER DATABASE … SET, RESET.
    pub(super) fn alter_database_setting(&self, name: &Ident, change: &SettingChange) -> SqlResult<()> {
        let change = self.change_of(change)?;
        let mut database = self.database_named(name)?.clone();
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &database.name));
        }
        change.apply(&mut database.settings);
        self.put(Object::Database(database))
    }

    /// ALTER ROLE … SET, RESET.
    pub(super) fn alter_role_setting(&self, alter: &AlterRoleSetting) -> SqlResult<()> {
        let Some(role) = &alter.role else {
            return match &alter.database {
                Some(database) => self.alter_database_setting(database, &alter.change),
                None => Err(SqlError::unsupported("ALTER ROLE ALL SET")
                    .hint("Set it for each role, or for a database: ALTER DATABASE ... SET.")),
            };
        };
        let change = self.change_of(&alter.change)?;
        let database = alter.database.as_ref().map(|name| self.database_named(name));
        let id = database.transpose()?.map_or(0, |database| database.id);
        let mut role = self.role_named(&self.role_name(role))?.clone();
        super::role::check_alterable(&role)?;
        if role.superuser {
            self.check_superuser("must be superuser to alter superusers")?;
        }
        if self.owner() != role.id {
            self.check_may_change_roles("permission denied")?;
        }
        let settings = role.settings.entry(id).or_default();
        change.apply(settings);
        if settings.is_empty() {
            role.settings.remove(&id);
        }
        self.put(Object::Role(role))
    }

    /// Its schema `public` goes with it: PostgreSQL has that belong to whoever owns the database.
    pub(super) fn alter_database_owner(&self, database: &Database, role: &RoleSpec) -> SqlResult<()> {
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &database.name));
        }
        let owner = self.new_owner_of(role)?;
        let (mut database, old) = (database.clone(), database.owner);
        if owner != old {
            self.check_may_create_databases("permission denied to change owner of database")?;
        }
        acl::give(&mut database.owner, database.acl.as_mut(), owner);
        let public = self.catalog().schema(database.id, "public");
        if let Some(mut public) = public.filter(|public| public.owner == old).cloned() {
            acl::give(&mut public.owner, public.acl.as_mut(), owner);
            self.put(Object::Schema(public))?;
        }
        self.put(Object::Database(database))?;
        Ok(())
    }

    pub(super) fn database_named(&self, name: &Ident) -> SqlResult<&Database> {
        let name = fold(name);
        self.catalog().database(&name).ok_or_else(|| {
            let message = format!("database \"{name}\" does not exist");
            SqlError::new(SqlState::INVALID_CATALOG_NAME, message)
        })
    }

    /// Checks the name and the value of a setting.
    fn change_of(&self, written: &SettingChange) -> SqlResult<Change> {
        let session = &self.context.session;
        let (name, value) = match written {
            // As in PostgreSQL the names of a search path are kept quoted, and other lists as they are.
            SettingChange::Set(name, schemas) if name.eq_ignore_ascii_case("search_path") => {
                let quoted: Vec<_> = schemas.iter().map(|schema| quote_ident(schema)).collect();
                (name, Some(quoted.join(", ")))
            }
            SettingChange::Set(name, values) => (name, Some(values.join(", "))),
            SettingChange::FromCurrent(name) => (name, session.setting(name)),
            SettingChange::Reset(name) => (name, None),
            SettingChange::ResetAll => return Ok(Change::TakeAll),
        };
        let name = session.check_setting(name, value.as_deref())?;
        Ok(match value {
            Some(value) => Change::Put(name, value),
            None => Change::Take(name),
        })
    }
}

impl Change {
    fn apply(self, settings: &mut SettingList) {
        match self {
            Change::Put(name, value) => match settings.iter_mut().find(|(known, _)| *known == name) {
                Some(known) => known.1 = value,
                None => settings.push((name, value)),
            },
            Change::Take(name) => settings.retain(|(known, _)| *known != name),
            Change::TakeAll => settings.clear(),
        }
    }
}
