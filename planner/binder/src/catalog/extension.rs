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
