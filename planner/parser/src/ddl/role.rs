//! CREATE, ALTER and DROP ROLE, the settings of roles and databases, REASSIGN OWNED and DROP OWNED.

use sqlparser::ast::Ident;
use sqlparser::tokenizer::Token;

use super::Ddl;
use super::reader::{Parse, Reader, set_once, unsupported};

/// A reference to a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleSpec {
    /// A name; among grantees, `public` means every role.
    Named(Ident),
    /// CURRENT_USER or CURRENT_ROLE.
    CurrentUser,
    /// SESSION_USER
    SessionUser,
}

/// CREATE ROLE, USER or GROUP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateRole {
    /// The new role.
    pub name: Ident,
    /// Its attributes; CREATE USER implies LOGIN.
    pub options: RoleOptions,
    /// IN ROLE
    pub member_of: Vec<RoleSpec>,
}

/// The attributes of a role; `None` is an attribute that was not written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleOptions {
    /// SUPERUSER
    pub superuser: Option<bool>,
    /// LOGIN
    pub login: Option<bool>,
    /// CREATEDB
    pub create_database: Option<bool>,
    /// CREATEROLE
    pub create_role: Option<bool>,
    /// INHERIT
    pub inherit: Option<bool>,
    /// BYPASSRLS
    pub bypass_rls: Option<bool>,
    /// CONNECTION LIMIT; -1 is none.
    pub connection_limit: Option<i32>,
    /// VALID UNTIL
    pub valid_until: Option<String>,
    /// PASSWORD; `Some(None)` is PASSWORD NULL.
    pub password: Option<Option<String>>,
}

/// ALTER ROLE or USER, other than SET and RESET.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterRole {
    /// The role.
    pub role: RoleSpec,
    /// The action.
    pub change: RoleChange,
}

/// An action of ALTER ROLE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleChange {
    /// RENAME TO
    RenameTo(Ident),
    /// New attributes.
    Options(RoleOptions),
}

/// `ALTER ROLE … [IN DATABASE …] SET | RESET`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterRoleSetting {
    /// `None` is ALL.
    pub role: Option<RoleSpec>,
    /// IN DATABASE
    pub database: Option<Ident>,
    /// The action.
    pub change: SettingChange,
}

/// A change of the settings that sessions start with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingChange {
    /// `SET name TO value, …`
    Set(String, Vec<String>),
    /// `SET name FROM CURRENT`
    FromCurrent(String),
    /// `RESET name` or `SET name TO DEFAULT`.
    Reset(String),
    /// RESET ALL
    ResetAll,
}

/// DROP ROLE, USER or GROUP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropRole {
    /// The roles.
    pub names: Vec<Ident>,
    /// IF EXISTS
    pub if_exists: bool,
}

/// DROP OWNED
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropOwned {
    /// The roles after BY.
    pub roles: Vec<RoleSpec>,
    /// CASCADE
    pub cascade: bool,
}

/// REASSIGN OWNED
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReassignOwned {
    /// The owners so far.
    pub old: Vec<RoleSpec>,
    /// The new owner.
    pub new: RoleSpec,
}

/// Options that nothing enforces.
const UNSUPPORTED_OPTIONS: &[&str] = &["ADMIN", "REPLICATION", "ROLE", "SYSID", "USER"];

impl Reader<'_, '_> {
    pub(super) fn role_spec(&mut self) -> Parse<RoleSpec> {
        Ok(if self.eat("current_user") || self.eat("current_role") {
            RoleSpec::CurrentUser
        } else if self.eat("session_user") {
            RoleSpec::SessionUser
        } else {
            RoleSpec::Named(self.ident()?)
        })
    }

    pub(super) fn create_role(&mut self) -> Parse<CreateRole> {
        let name = self.ident()?;
        self.skip("with");
        let (mut options, mut member_of) = (RoleOptions::default(), None);
        while !self.is_at_end() {
            let at = self.location();
            match self.eat("in role") || self.eat("in group") {
                true => set_once(&mut member_of, self.list(Self::role_spec)?, at)?,
                false => self.role_option(&mut options)?,
            }
        }
        Ok(CreateRole {
            name,
            options,
            member_of: member_of.unwrap_or_default(),
        })
    }

    fn role_option(&mut self, options: &mut RoleOptions) -> Parse<()> {
        let at = self.location();
        for (on, off, slot) in [
            ("superuser", "nosuperuser", &mut options.superuser),
            ("login", "nologin", &mut options.login),
            ("createdb", "nocreatedb", &mut options.create_database),
            ("createrole", "nocreaterole", &mut options.create_role),
            ("inherit", "noinherit", &mut options.inherit),
            ("bypassrls", "nobypassrls", &mut options.bypass_rls),
        ] {
            if let Some(value) = self.choose(&[(on, true), (off, false)]) {
                return set_once(slot, value, at);
            }
        }
        if self.eat("password") || self.eat("encrypted password") {
            let password = (!self.eat("null")).then(|| self.string()).transpose()?;
            return set_once(&mut options.password, password, at);
        }
        if self.eat("connection limit") {
            return set_once(&mut options.connection_limit, self.integer()?, at);
        }
        if self.eat("valid until") {
            return set_once(&mut options.valid_until, self.string()?, at);
        }
        // That holds for every role.
        if self.eat("noreplication") {
            return Ok(());
        }
        match UNSUPPORTED_OPTIONS.iter().find(|option| self.is_at(option)) {
            Some(option) => unsupported(format!("role option {option}")),
            None => self.unexpected(),
        }
    }

    pub(super) fn alter_role(&mut self) -> Parse<Ddl> {
        let role = (!self.eat("all")).then(|| self.role_spec()).transpose()?;
        let is_setting = ["in database", "set", "reset"].iter().any(|word| self.is_at(word));
        match role {
            Some(role) if !is_setting => {
                let change = self.role_change()?;
                Ok(Ddl::AlterRole(AlterRole { role, change }))
            }
            role => Ok(Ddl::AlterRoleSetting(AlterRoleSetting {
                role,
                database: self.clause("in database", Self::ident)?,
                change: self.setting_change()?,
            })),
        }
    }

    fn role_change(&mut self) -> Parse<RoleChange> {
        if self.eat("rename to") {
            return Ok(RoleChange::RenameTo(self.ident()?));
        }
        self.skip("with");
        let mut options = RoleOptions::default();
        while !self.is_at_end() {
            self.role_option(&mut options)?;
        }
        Ok(RoleChange::Options(options))
    }

    /// `SET …` or `RESET …`
    pub(super) fn setting_change(&mut self) -> Parse<SettingChange> {
        if self.eat("reset all") {
            return Ok(SettingChange::ResetAll);
        }
        if self.eat("reset time zone") || self.eat("set time zone local") || self.eat("set time zone default") {
            return Ok(SettingChange::Reset("timezone".into()));
        }
        if self.eat("reset") {
            return Ok(SettingChange::Reset(self.setting_name()?));
        }
        if self.eat("set time zone") {
            return Ok(SettingChange::Set("timezone".into(), vec![self.option_value()?]));
        }
        self.expect("set")?;
        let name = self.setting_name()?;
        if self.eat("from current") {
            return Ok(SettingChange::FromCurrent(name));
        }
        if !self.eat("to") {
            self.expect_token(&Token::Eq)?;
        }
        Ok(match self.eat("default") {
            true => SettingChange::Reset(name),
            false => SettingChange::Set(name, self.list(Self::option_value)?),
        })
    }

    fn setting_name(&mut self) -> Parse<String> {
        let mut name = self.ident()?.value;
        while self.eat_token(&Token::Period) {
            name = format!("{name}.{}", self.ident()?.value);
        }
        Ok(name)
    }

    pub(super) fn drop_role(&mut self) -> Parse<DropRole> {
        Ok(DropRole {
            if_exists: self.eat("if exists"),
            names: self.list(Self::ident)?,
        })
    }

    pub(super) fn reassign_owned(&mut self) -> Parse<ReassignOwned> {
        let old = self.list(Self::role_spec)?;
        self.expect("to")?;
        let new = self.role_spec()?;
        Ok(ReassignOwned { old, new })
    }

    pub(super) fn drop_owned(&mut self) -> Parse<DropOwned> {
        Ok(DropOwned {
            roles: self.list(Self::role_spec)?,
            cascade: self.cascade(),
        })
    }
}
