//! The extensions that a database has created, other than `vector`.

use serde::{Deserialize, Serialize};

use super::{Catalog, RelationKind, Schema};
use crate::eval::SessionView;
use crate::types::extension::Extension;
use crate::types::{self, quote_ident};

/// An extension in a schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Installed {
    /// Which one.
    pub extension: Extension,
    /// `pg_extension.oid`
    pub id: u32,
    /// COMMENT ON EXTENSION.
    pub comment: Option<String>,
}

impl Catalog {
    /// An extension with its schema, if the session's database has it.
    pub fn extension(&self, session: &dyn SessionView, extension: Extension) -> Option<(&Schema, &Installed)> {
        let mut all = self
            .schemas
            .values()
            .flat_map(|schema| schema.extensions.iter().map(move |installed| (schema, installed)));
        all.find(|(schema, installed)| {
            installed.extension == extension && schema.database == self.session_database(session)
        })
    }

    /// The extension of an OID.
    pub fn extension_by_id(&self, id: u32) -> Option<&Installed> {
        self.schemas
            .values()
            .flat_map(|schema| &schema.extensions)
            .find(|installed| installed.id == id)
    }

    /// The schema and OID of an extension's type or array type. Without a schema it is found whatever the search path is.
    pub fn extension_type(
        &self,
        session: &dyn SessionView,
        schema: Option<&str>,
        name: &str,
    ) -> Option<(&Schema, u32)> {
        let (owner, info) = types::all()
            .iter()
            .filter(|info| info.name == name)
            .find_map(|info| Some((Extension::owning(info.oid)?, info)))?;
        let (home, _) = self.extension(session, owner)?;
        schema
            .is_none_or(|schema| schema == home.name)
            .then_some((home, info.oid))
    }

    /// The name of an extension's type, with the schema if that is not on the search path.
    pub fn extension_type_name(&self, session: &dyn SessionView, type_oid: u32) -> Option<String> {
        Some(self.member_name(session, Extension::owning(type_oid)?, types::info(type_oid)?.sql_name))
    }

    /// The name of a member of an extension, with the schema if that is not on the search path.
    pub fn member_name(&self, session: &dyn SessionView, extension: Extension, name: &str) -> String {
        match self.extension(session, extension) {
            Some((home, _)) if !self.search_path(session).contains(&home.id) => {
                format!("{}.{name}", quote_ident(&home.name))
            }
            _ => name.to_owned(),
        }
    }

    /// Whether a name without a schema means a user's type, although a built-in one has it too. Users could define `money` or
    /// `inet` before version 18, and their SQL keeps its meaning.
    pub fn hides_built_in_type(&self, session: &dyn SessionView, name: &str) -> bool {
        let is_composite = || {
            self.relation(session, None, name)
                .is_some_and(|relation| relation.kind == RelationKind::Composite)
        };
        types::lookup_name(name).is_some_and(types::special::is_special)
            && (self.user_type(session, None, name).is_some() || is_composite())
    }
}
