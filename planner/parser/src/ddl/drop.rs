//! DROP of the objects that need no clause of their own.

use sqlparser::ast::ObjectName;

use super::reader::{Parse, Reader};

/// `DROP class [IF EXISTS] name, … [CASCADE]`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropObjects {
    /// The kind of the objects.
    pub class: DropClass,
    /// The objects.
    pub names: Vec<ObjectName>,
    /// IF EXISTS
    pub if_exists: bool,
    /// CASCADE
    pub cascade: bool,
}

/// The word after DROP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the kind of its name")]
pub enum DropClass {
    Table,
    View,
    MaterializedView,
    Sequence,
    Schema,
    Type,
    Domain,
    Extension,
}

impl DropClass {
    pub(super) fn tag(self) -> &'static str {
        match self {
            DropClass::Table => "DROP TABLE",
            DropClass::View => "DROP VIEW",
            DropClass::MaterializedView => "DROP MATERIALIZED VIEW",
            DropClass::Sequence => "DROP SEQUENCE",
            DropClass::Schema => "DROP SCHEMA",
            DropClass::Type => "DROP TYPE",
            DropClass::Domain => "DROP DOMAIN",
            DropClass::Extension => "DROP EXTENSION",
        }
    }
}

impl Reader<'_, '_> {
    pub(super) fn drop_objects(&mut self, class: DropClass) -> Parse<DropObjects> {
        Ok(DropObjects {
            class,
            if_exists: self.eat("if exists"),
            names: self.list(Self::name)?,
            cascade: self.cascade(),
        })
    }
}
