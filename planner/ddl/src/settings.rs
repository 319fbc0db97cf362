//! Settings of roles and databases: what their sessions begin with; owners of databases.

use sqlparser::ast::{AlterRoleOperation, Expr, Ident, ObjectName, ResetConfig, SetConfigValue};

use super::Ddl;
use super::names::{fold, parts};
use crate::catalog::registry::Object;
use crate::catalog::{Database, SettingList, acl};
use crate::parse::roles::{OF_DATABASE, OWNER};
use crate::statement::Tag;
use crate::{SqlError, SqlResult, SqlState};

/// What a statement does to a list of settings.
enum Change {
    Put(String, String),
    Take(String),
    TakeAll,
}

impl Ddl<'_> {
    /// ALTER ROLE … SET, RESET; ALTER DATABASE … SET, RESET.
    pub(super) fn alter_settings(&self, name: &Ident, operation: &AlterRoleOperation) -> SqlResult<Tag> {
        if let AlterRoleOperation::Set {
            config_name,
            config_value: SetConfigValue::Value(Expr::Value(role)),
            in_database: Some(database),
        } = operation
            && parts(config_name)? == [OWNER]
        {
            let role = role.value.clone().into_string().unwrap_or_default();
            return self.alter_database_owner(self.database_named(database)?, &role);
        }
        let (change, database) = self.change_of(operation)?;
        let database = database.map(|name| self.database_named(name)).transpose()?;
        let is_all = name.quote_style.is_none() && name.value == "all";
        match database {
            Some(database) if is_all || name.value == OF_DATABASE => {
                let mut database = database.clone();
                if !self.has_role(database.owner) {
                    return Err(acl::not_owner("database", &database.name));
                }
                change.apply(&mut database.settings);
                self.put(Object::Database(database))?;
            }
            _ if is_all => {
                return Err(SqlError::unsupported("ALTER ROLE ALL SET")
                    .hint("Set it for each role, or for a database: ALTER DATABASE ... SET."));
            }
            database => {
                let mut role = self.role_named(&fold(name))?.clone();
                if role.superuser {
                    self.check_superuser("must be superuser to alter superusers")?;
                }
                if self.owner() != role.id {
                    self.check_may_change_roles("permission denied")?;
                }
                let id = database.map_or(0, |database| database.id);
                let settings = role.settings.entry(id).or_default();
                change.apply(settings);
                if settings.is_empty() {
                    role.settings.remove(&id);
                }
                self.put(Object::Role(role))?;
            }
        }
        Ok(Tag::Text(if name.value == OF_DATABASE {
            "ALTER DATABASE"
        } else {
            "ALTER ROLE"
        }))
    }

    /// Its schema `public` goes with it: PostgreSQL has that belong to whoever owns the database.
    fn alter_database_owner(&self, database: &Database, role: &str) -> SqlResult<Tag> {
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &database.name));
        }
        let owner = match role {
            "current_user" | "current_role" | "session_user" => self.owner(),
            role => self.new_owner(role)?,
        };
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
        Ok(Tag::Text("ALTER DATABASE"))
    }

    pub(super) fn database_named(&self, name: &ObjectName) -> SqlResult<&Database> {
        let name = parts(name)?.pop().unwrap_or_default();
        self.catalog().database(&name).ok_or_else(|| {
            let message = format!("database \"{name}\" does not exist");
            SqlError::new(SqlState::INVALID_CATALOG_NAME, message)
        })
    }

    fn change_of<'o>(&self, operation: &'o AlterRoleOperation) -> SqlResult<(Change, Option<&'o ObjectName>)> {
        let session = &self.context.session;
        Ok(match operation {
            AlterRoleOperation::Set {
                config_name,
                config_value,
                in_database,
            } => {
                let name = parts(config_name)?.join(".");
                let value = match config_value {
                    SetConfigValue::Default => None,
                    SetConfigValue::FromCurrent => session.setting(&name),
                    SetConfigValue::Value(Expr::Value(value)) => value.value.clone().into_string(),
                    SetConfigValue::Value(other) => return Err(SqlError::unsupported(format!("the value {other}"))),
                };
                let name = session.check_setting(&name, value.as_deref())?;
                let change = match value {
                    Some(value) => Change::Put(name, value),
                    None => Change::Take(name),
                };
                (change, in_database.as_ref())
            }
            AlterRoleOperation::Reset {
                config_name,
                in_database,
            } => {
                let change = match config_name {
                    ResetConfig::ALL => Change::TakeAll,
                    ResetConfig::ConfigName(name) => {
                        Change::Take(session.check_setting(&parts(name)?.join("."), None)?)
                    }
                };
                (change, in_database.as_ref())
            }
            other => return Err(SqlError::unsupported(format!("ALTER ROLE {other}"))),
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
