//! CREATE ROLE / USER and ALTER ROLE. Passwords are turned into SCRAM-SHA-256 verifiers here and kept nowhere.

use std::collections::BTreeMap;

use super::Ddl;
use super::names::fold;
use crate::catalog::Role;
use crate::catalog::registry::Object;
use crate::parse::ddl::{AlterRole, CreateRole, RoleChange, RoleOptions, RoleSpec};
use crate::{SqlError, SqlResult, SqlState, scram};

impl Ddl<'_> {
    /// The name of the role that a statement refers to.
    pub(super) fn role_name(&self, role: &RoleSpec) -> String {
        match role {
            RoleSpec::Named(name) => fold(name),
            RoleSpec::CurrentUser => self.context.session.current_user(),
            RoleSpec::SessionUser => self.context.session.session_user(),
        }
    }

    pub(super) fn role_id(&self, name: &str) -> SqlResult<u32> {
        Ok(self.role_named(name)?.id)
    }

    pub(super) fn role_named(&self, name: &str) -> SqlResult<&Role> {
        let missing = || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"));
        self.catalog().role(name).ok_or_else(missing)
    }

    /// 42501 unless the current role is a superuser. Without it CREATEROLE would be as good: what is a superuser, or becomes
    /// one, is changed by superusers only.
    pub(super) fn check_superuser(&self, message: &str) -> SqlResult<()> {
        match self.catalog().is_superuser(self.owner()) {
            true => Ok(()),
            false => Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)),
        }
    }

    /// Only a superuser, or a role with CREATEROLE, changes roles.
    pub(super) fn check_may_change_roles(&self, message: &str) -> SqlResult<()> {
        let user = self.context.session.current_user();
        match self.catalog().role(&user) {
            Some(role) if role.superuser || role.create_role => Ok(()),
            _ => Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)),
        }
    }

    /// Only a superuser, or a role with CREATEDB, makes databases and gives them away.
    pub(super) fn check_may_create_databases(&self, message: &str) -> SqlResult<()> {
        match self.catalog().roles.get(&self.owner()) {
            Some(role) if role.superuser || role.create_database => Ok(()),
            _ => Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)),
        }
    }

    /// 42501 unless the current role may say who is a member of another one.
    pub(super) fn check_may_admin(&self, group: &Role) -> SqlResult<()> {
        if group.superuser {
            return self.check_superuser("must be superuser to alter superusers");
        }
        let catalog = self.catalog();
        let mine = catalog.roles_of(self.owner());
        let mut mine = mine.iter().filter_map(|role| catalog.roles.get(role));
        if mine.any(|role| role.admin_of.contains(&group.id)) {
            return Ok(());
        }
        self.check_may_change_roles(&format!("must have admin option on role \"{}\"", group.name))
    }

    pub(super) async fn create_role(&self, create: &CreateRole) -> SqlResult<()> {
        match create.options.superuser {
            Some(true) => self.check_superuser("must be superuser to create superusers")?,
            Some(false) | None => self.check_may_change_roles("permission denied to create role")?,
        }
        let name = fold(&create.name);
        self.check_role_free(&name)?;
        if name.starts_with("pg_") {
            return Err(
                SqlError::new(SqlState::RESERVED_NAME, format!("role name \"{name}\" is reserved"))
                    .detail("Role names starting with \"pg_\" are reserved."),
            );
        }
        let mut member_of = Vec::new();
        for group in &create.member_of {
            let group = self.role_named(&self.role_name(group))?;
            self.check_may_admin(group)?;
            member_of.push(group.id);
        }
        let mut role = Role {
            id: self.allocate_oid().await?,
            name,
            superuser: false,
            login: false,
            create_database: false,
            create_role: false,
            password: None,
            member_of,
            admin_of: Vec::new(),
            settings: BTreeMap::new(),
            default_acls: Vec::new(),
        };
        apply(&create.options, &mut role);
        self.put(Object::Role(role))
    }

    pub(super) fn alter_role(&self, alter: &AlterRole) -> SqlResult<()> {
        let mut role = self.role_named(&self.role_name(&alter.role))?.clone();
        match &alter.change {
            RoleChange::RenameTo(new) => {
                self.check_may_rename(&role)?;
                role.name = fold(new);
                self.check_role_free(&role.name)?;
            }
            RoleChange::Options(options) => {
                self.check_may_alter(&role, options)?;
                apply(options, &mut role);
            }
        }
        self.put(Object::Role(role))
    }

    fn check_role_free(&self, name: &str) -> SqlResult<()> {
        match self.catalog().role(name) {
            Some(_) => Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                format!("role \"{name}\" already exists"),
            )),
            None => Ok(()),
        }
    }

    /// Sessions know their roles by name, so nobody renames those of their own session.
    fn check_may_rename(&self, role: &Role) -> SqlResult<()> {
        let session = &self.context.session;
        for (user, which) in [(session.session_user(), "session"), (session.current_user(), "current")] {
            if user == role.name {
                return Err(SqlError::new(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    format!("{which} user cannot be renamed"),
                ));
            }
        }
        match role.superuser {
            true => self.check_superuser("must be superuser to rename superusers"),
            false => self.check_may_change_roles("permission denied to rename role"),
        }
    }

    /// Everybody may change their own password.
    fn check_may_alter(&self, role: &Role, options: &RoleOptions) -> SqlResult<()> {
        if role.superuser || options.superuser.is_some() {
            return self.check_superuser("must be superuser to alter superuser roles or change superuser attribute");
        }
        let password_only = RoleOptions {
            password: options.password.clone(),
            ..RoleOptions::default()
        };
        match role.id == self.owner() && *options == password_only {
            true => Ok(()),
            false => self.check_may_change_roles("permission denied"),
        }
    }
}

fn apply(options: &RoleOptions, role: &mut Role) {
    role.superuser = options.superuser.unwrap_or(role.superuser);
    role.login = options.login.unwrap_or(role.login);
    role.create_database = options.create_database.unwrap_or(role.create_database);
    role.create_role = options.create_role.unwrap_or(role.create_role);
    if let Some(password) = &options.password {
        role.password = password.as_deref().and_then(verifier);
    }
}

/// The verifier to store; an empty password has none. A text that already is a verifier is kept, as PostgreSQL does.
fn verifier(password: &str) -> Option<String> {
    match password {
        "" => None,
        text if scram::is_verifier(text) => Some(text.to_owned()),
        text => Some(scram::verifier(text)),
    }
}
