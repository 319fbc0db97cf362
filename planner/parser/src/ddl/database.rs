//! CREATE, ALTER and DROP DATABASE.
//!
//! PostgreSQL's grammar takes any word as the name of an option, so Cambium's own (`REPLICAS`) need no syntax.

use sqlparser::ast::Ident;
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader};
use super::{RoleSpec, SettingChange};

/// CREATE DATABASE
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateDatabase {
    /// The new database.
    pub name: Ident,
    /// Its options.
    pub options: Vec<DatabaseOption>,
}

/// `name [=] value`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseOption {
    /// The option; CONNECTION LIMIT is `connection_limit`.
    pub name: Ident,
    /// `None` is DEFAULT.
    pub value: Option<String>,
}

/// ALTER DATABASE
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterDatabase {
    /// The database.
    pub name: Ident,
    /// The action.
    pub change: DatabaseChange,
}

/// An action of ALTER DATABASE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseChange {
    /// `[WITH] option …`
    Options(Vec<DatabaseOption>),
    /// OWNER TO
    OwnerTo(RoleSpec),
    /// RENAME TO
    RenameTo(Ident),
    /// SET or RESET.
    Setting(SettingChange),
}

/// DROP DATABASE
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropDatabase {
    /// The database.
    pub name: Ident,
    /// IF EXISTS
    pub if_exists: bool,
    /// WITH (FORCE)
    pub force: bool,
}

impl Reader<'_, '_> {
    pub(super) fn create_database(&mut self) -> Parse<CreateDatabase> {
        Ok(CreateDatabase {
            name: self.ident()?,
            options: self.database_options()?,
        })
    }

    pub(super) fn alter_database(&mut self) -> Parse<AlterDatabase> {
        let name = self.ident()?;
        self.refuse(&[
            ("set tablespace", "ALTER DATABASE SET TABLESPACE"),
            ("refresh collation version", "ALTER DATABASE REFRESH COLLATION VERSION"),
        ])?;
        let change = if self.eat("rename to") {
            DatabaseChange::RenameTo(self.ident()?)
        } else if self.eat("owner to") {
            DatabaseChange::OwnerTo(self.role_spec()?)
        } else if self.is_at("set") || self.is_at("reset") {
            DatabaseChange::Setting(self.setting_change()?)
        } else {
            DatabaseChange::Options(self.database_options()?)
        };
        Ok(AlterDatabase { name, change })
    }

    fn database_options(&mut self) -> Parse<Vec<DatabaseOption>> {
        self.skip("with");
        let mut options = Vec::new();
        while !self.is_at_end() {
            let mut name = self.ident()?;
            if name.value == "connection" && self.eat("limit") {
                name.value = "connection_limit".into();
            }
            self.eat_token(&Token::Eq);
            let value = (!self.eat("default")).then(|| self.option_value()).transpose()?;
            options.push(DatabaseOption { name, value });
        }
        Ok(options)
    }

    pub(super) fn drop_database(&mut self) -> Parse<DropDatabase> {
        let if_exists = self.eat("if exists");
        let name = self.ident()?;
        self.skip("with");
        let force = !self.optional_list(|reader| reader.expect("force"))?.is_empty();
        Ok(DropDatabase { name, if_exists, force })
    }
}
