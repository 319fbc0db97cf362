//! CREATE and ALTER SCHEMA, and CREATE EXTENSION.

use sqlparser::ast::Ident;

use super::RoleSpec;
use super::reader::{Parse, Reader, unsupported};

/// CREATE SCHEMA
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateSchema {
    /// `None` names the schema after its owner.
    pub name: Option<Ident>,
    /// AUTHORIZATION, or the current role.
    pub owner: RoleSpec,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
}

/// ALTER SCHEMA
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterSchema {
    /// The schema.
    pub name: Ident,
    /// The action.
    pub change: SchemaChange,
}

/// An action of ALTER SCHEMA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaChange {
    /// RENAME TO
    RenameTo(Ident),
    /// OWNER TO
    OwnerTo(RoleSpec),
}

/// CREATE EXTENSION
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateExtension {
    /// The extension.
    pub name: Ident,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// SCHEMA
    pub schema: Option<Ident>,
    /// VERSION
    pub version: Option<String>,
}

impl Reader<'_, '_> {
    pub(super) fn create_schema(&mut self) -> Parse<CreateSchema> {
        let if_not_exists = self.eat("if not exists");
        let name = (!self.is_at("authorization")).then(|| self.ident()).transpose()?;
        let owner = self.clause("authorization", Self::role_spec)?;
        if !self.is_at_end() {
            return unsupported("a statement inside CREATE SCHEMA");
        }
        Ok(CreateSchema {
            name,
            owner: owner.unwrap_or(RoleSpec::CurrentUser),
            if_not_exists,
        })
    }

    pub(super) fn alter_schema(&mut self) -> Parse<AlterSchema> {
        let name = self.ident()?;
        let change = if self.eat("rename to") {
            SchemaChange::RenameTo(self.ident()?)
        } else {
            self.expect("owner to")?;
            SchemaChange::OwnerTo(self.role_spec()?)
        };
        Ok(AlterSchema { name, change })
    }

    pub(super) fn create_extension(&mut self) -> Parse<CreateExtension> {
        let if_not_exists = self.eat("if not exists");
        let name = self.ident()?;
        self.skip("with");
        let (mut schema, mut version) = (None, None);
        while !self.is_at_end() {
            if self.eat("schema") {
                schema = Some(self.ident()?);
            } else if self.eat("version") {
                version = Some(self.option_value()?);
            } else {
                // No extension needs another.
                self.expect("cascade")?;
            }
        }
        Ok(CreateExtension {
            name,
            if_not_exists,
            schema,
            version,
        })
    }
}
