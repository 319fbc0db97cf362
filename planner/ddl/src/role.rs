//! CREATE ROLE / USER and ALTER ROLE. Passwords are turned into SCRAM-SHA-256 verifiers here and kept nowhere.

use storage::Datum;

use super::Ddl;
use super::names::fold;
use crate::catalog::registry::Object;
use crate::catalog::{BOOTSTRAP_ROLE, FIRST_USER_OID, Role};
use crate::parse::ddl::{AlterRole, CreateRole, RoleChange, RoleOptions, RoleSpec};
use crate::{SqlError, SqlResult, SqlState, Type, scram, types};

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

    /// 42704 in a session whose role was dropped: nobody would own what it creates.
    pub(super) fn check_role_exists(&self) -> SqlResult<()> {
        let role = self.owner();
        match self.catalog().roles.contains_key(&role) {
            true => Ok(()),
            false => Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("role {role} was concurrently dropped"),
            )),
        }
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
        match self.catalog().roles.get(&self.owner()) {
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
        let mine = catalog.memberships_of(self.owner());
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
        if create.options.bypass_rls == Some(true) {
            self.check_superuser("must be superuser to create bypassrls users")?;
        }
        let name = fold(&create.name);
        if self.restores_bootstrap_role(create) {
            let message = format!("role \"{name}\" already exists, skipping");
            self.notice(SqlState::DUPLICATE_OBJECT, message);
            return Ok(());
        }
        check_not_reserved(&name)?;
        self.check_role_free(&name)?;
        let mut member_of = Vec::new();
        for group in &create.member_of {
            let group = self.role_named(&self.role_name(group))?;
            self.check_may_admin(group)?;
            member_of.push(group.id);
        }
        let mut role = Role {
            id: self.allocate_oid().await?,
            name,
            member_of,
            ..Role::default()
        };
        for group in role.member_of.clone() {
            note_grantor(&mut role, group, self.owner());
        }
        self.apply_role_options(&create.options, &mut role)?;
        self.put(Object::Role(role))
    }

    /// Whether this is how `pg_dumpall` creates the role that a new cluster has already.
    fn restores_bootstrap_role(&self, create: &CreateRole) -> bool {
        let catalog = self.catalog();
        self.role_id(&fold(&create.name))
            .is_ok_and(|role| role == BOOTSTRAP_ROLE)
            && create.options == RoleOptions::default()
            && create.member_of.is_empty()
            && catalog.is_superuser(self.owner())
            && catalog.relations.range(FIRST_USER_OID..).next().is_none()
    }

    /// COMMENT ON ROLE
    pub(super) fn comment_role(&self, name: &str, comment: Option<String>) -> SqlResult<()> {
        let role = self.role_named(name)?.clone();
        match role.superuser {
            true => self.check_superuser("must be superuser")?,
            false => self.check_may_change_roles("must have CREATEROLE privilege")?,
        }
        self.put(Object::Role(Role { comment, ..role }))
    }

    fn apply_role_options(&self, options: &RoleOptions, role: &mut Role) -> SqlResult<()> {
        if let Some(text) = &options.valid_until
            && let Datum::TimestampTz(end) = types::input(Type::TIMESTAMPTZ, text, &*self.context.session)?
        {
            role.valid_until = Some(end);
        }
        apply(options, role)
    }

    pub(super) fn alter_role(&self, alter: &AlterRole) -> SqlResult<()> {
        let mut role = self.role_named(&self.role_name(&alter.role))?.clone();
        match &alter.change {
            RoleChange::RenameTo(new) => {
                self.check_may_rename(&role)?;
                if role.is_predefined() {
                    check_not_reserved(&role.name)?;
                }
                role.name = fold(new);
                check_not_reserved(&role.name)?;
                self.check_role_free(&role.name)?;
            }
            RoleChange::Options(options) => {
                check_alterable(&role)?;
                self.check_may_alter(&role, options)?;
                self.apply_role_options(options, &mut role)?;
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

    /// As in PostgreSQL, a session cannot rename its own roles.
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
        if options.bypass_rls.is_some() {
            return self.check_superuser("must be superuser to change bypassrls attribute");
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

/// Records who made a role a member of a group.
pub(super) fn note_grantor(role: &mut Role, group: u32, grantor: u32) {
    match grantor {
        BOOTSTRAP_ROLE => role.grantors.remove(&group),
        _ => role.grantors.insert(group, grantor),
    };
}

/// 42939 for a predefined role.
pub(super) fn check_alterable(role: &Role) -> SqlResult<()> {
    match role.is_predefined() {
        true => Err(reserved(&role.name).detail("Cannot alter reserved roles.")),
        false => Ok(()),
    }
}

fn check_not_reserved(name: &str) -> SqlResult<()> {
    match name.starts_with("pg_") {
        true => Err(reserved(name).detail("Role names starting with \"pg_\" are reserved.")),
        false => Ok(()),
    }
}

fn reserved(name: &str) -> SqlError {
    SqlError::new(SqlState::RESERVED_NAME, format!("role name \"{name}\" is reserved"))
}

fn apply(options: &RoleOptions, role: &mut Role) -> SqlResult<()> {
    role.superuser = options.superuser.unwrap_or(role.superuser);
    role.login = options.login.unwrap_or(role.login);
    role.create_database = options.create_database.unwrap_or(role.create_database);
    role.create_role = options.create_role.unwrap_or(role.create_role);
    role.no_inherit = options.inherit.map_or(role.no_inherit, |inherit| !inherit);
    if let Some(bypasses) = options.bypass_rls {
        role.bypass_rls = None;
        role.bypass_rls = (bypasses != role.bypasses_rls()).then_some(bypasses);
    }
    if let Some(limit) = options.connection_limit {
        if limit < -1 {
            let message = format!("invalid connection limit: {limit}");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        role.connection_limit = u32::try_from(limit).ok();
    }
    if let Some(password) = &options.password {
        if password.as_deref().is_some_and(is_md5_hash) {
            return Err(SqlError::unsupported("a password given as an MD5 hash")
                .hint("Give the password itself, or its SCRAM-SHA-256 verifier."));
        }
        role.password = password.as_deref().and_then(verifier);
    }
    Ok(())
}

/// Whether a text is a password hash from an old dump. Taken for a password, it would let in whoever has read the dump.
fn is_md5_hash(text: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    text.strip_prefix("md5")
        .is_some_and(|digits| digits.len() == 32 && digits.bytes().all(is_digit))
}

/// The verifier to store; an empty password has none. A text that already is a verifier is kept, as PostgreSQL does.
fn verifier(password: &str) -> Option<String> {
    match password {
        "" => None,
        text if scram::is_verifier(text) => Some(text.to_owned()),
        text => Some(scram::verifier(text)),
    }
}
