//! The extension `vector`. Its type and functions are built in, and a database sees them once it has created the extension.

use super::{Catalog, Schema};
use crate::eval::SessionView;
use crate::types::quote_ident;

impl Catalog {
    /// The schema that the session's database has the extension in, if any.
    pub fn vector_schema(&self, session: &dyn SessionView) -> Option<&Schema> {
        let mut homes = self
            .schemas
            .values()
            .filter(|schema| schema.vector_extension.is_some())
            .peekable();
        homes.peek()?;
        let database = self.session_database(session);
        homes.find(|schema| schema.database == database)
    }

    /// Whether a name means the type. Like its operators, it is found without a schema whatever the search path is.
    pub fn is_vector_type(&self, session: &dyn SessionView, schema: Option<&str>, name: &str) -> bool {
        name == "vector"
            && self
                .vector_schema(session)
                .is_some_and(|home| schema.is_none_or(|schema| schema == home.name))
    }

    /// The name of one of its objects, with the schema if that is not on the search path.
    pub fn vector_name(&self, session: &dyn SessionView, name: &str) -> String {
        match self.vector_schema(session) {
            Some(home) if !self.search_path(session).contains(&home.id) => {
                format!("{}.{name}", quote_ident(&home.name))
            }
            _ => name.to_owned(),
        }
    }
}
