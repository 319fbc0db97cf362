//! The session in which a table's stored expressions are evaluated when no client is connected.

use std::sync::Arc;

use crate::catalog::{Catalog, Relation, user_type};
use crate::eval::SessionView;
use crate::eval::session::{FixedSession, SessionFacts};
use crate::{SqlResult, Type};

/// Default settings, and the catalog: defaults and index keys may use enums, composite types and functions.
pub(super) struct CheckSession {
    fixed: FixedSession,
    catalog: Arc<Catalog>,
    database: String,
}

impl CheckSession {
    /// A session in the database of a table, where the names in its expressions are resolved.
    pub(super) fn new(catalog: &Arc<Catalog>, table: &Relation) -> CheckSession {
        let fixed = FixedSession::default();
        let schema = catalog.schemas.get(&table.schema);
        let database = schema.and_then(|schema| catalog.databases.get(&schema.database));
        CheckSession {
            database: database.map_or_else(|| fixed.current_database(), |database| database.name.clone()),
            catalog: catalog.clone(),
            fixed,
        }
    }
}

impl SessionFacts for CheckSession {
    fn setting(&self, name: &str) -> Option<String> {
        self.fixed.setting(name)
    }

    fn style(&self) -> Arc<crate::types::Style> {
        self.fixed.style()
    }

    fn current_database(&self) -> String {
        self.database.clone()
    }

    fn current_user(&self) -> String {
        self.fixed.current_user()
    }

    fn composite_columns(&self, row_type: u32) -> Option<Arc<[(String, Type)]>> {
        let columns = self.catalog.relations.get(&row_type)?.live_columns();
        Some(columns.map(|(_, column)| (column.name.clone(), column.ty)).collect())
    }

    fn composite_domains(&self, row_type: u32) -> Vec<Option<u32>> {
        let columns = self
            .catalog
            .relations
            .get(&row_type)
            .into_iter()
            .flat_map(|relation| relation.live_columns());
        columns.map(|(_, column)| column.domain).collect()
    }

    fn enum_labels(&self, type_oid: u32) -> SqlResult<Vec<(u32, String)>> {
        user_type::labels(type_oid, self)
    }
}

impl SessionView for CheckSession {
    fn catalog(&self) -> Option<Arc<Catalog>> {
        Some(self.catalog.clone())
    }
}
