//! The columns by which rows of a system relation are found without computing all of them.
//!
//! Each names the table, view or sequence that the row is made from, or one of its indexes. That only narrows the rows: the scan
//! still tests its conditions.

use storage::Datum;

use super::{CAMBIUM_SCHEMA, Catalog, INFORMATION_SCHEMA, Relation, RelationKind};
use crate::types;

/// How a column names a relation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SystemKey {
    /// By its OID.
    Oid,
    /// By the OID of its row type, or of the array of that.
    TypeOid,
    /// By its OID, if that is not the OID of another kind of object.
    ObjectOid,
    /// By its name.
    Name,
}

/// The relations that a scan is restricted to.
#[derive(Clone, Debug)]
pub struct SystemLookup {
    /// How the values name them.
    pub key: SystemKey,
    /// Any of these.
    pub values: Vec<Datum>,
}

impl SystemKey {
    /// How a column of a system relation names relations, if it does.
    pub fn of(relation: &Relation, column: &str) -> Option<SystemKey> {
        if relation.kind != RelationKind::System || relation.schema == CAMBIUM_SCHEMA {
            return None;
        }
        let is_standard = relation.schema == INFORMATION_SCHEMA;
        Some(match (relation.name.as_str(), column) {
            ("tables" | "columns" | "views" | "table_constraints" | "key_column_usage", "table_name")
                if is_standard =>
            {
                SystemKey::Name
            }
            ("pg_class", "oid")
            | ("pg_attribute", "attrelid")
            | ("pg_attrdef", "adrelid")
            | ("pg_index", "indrelid" | "indexrelid")
            | ("pg_constraint", "conrelid")
            | ("pg_sequence", "seqrelid")
            | ("pg_inherits", "inhrelid")
            | ("pg_partitioned_table", "partrelid") => SystemKey::Oid,
            ("pg_description", "objoid") => SystemKey::ObjectOid,
            ("pg_type", "oid") => SystemKey::TypeOid,
            ("pg_class", "relname")
            | ("pg_tables" | "pg_indexes" | "pg_stats", "tablename")
            | ("pg_indexes", "indexname")
            | ("pg_views", "viewname")
            | ("pg_matviews", "matviewname")
            | ("pg_sequences", "sequencename") => SystemKey::Name,
            _ => return None,
        })
    }
}

impl SystemLookup {
    /// The OIDs of the relations, ascending; among them those that no relation has. `None` if all are needed.
    pub fn oids(&self, catalog: &Catalog) -> Option<Vec<u32>> {
        let mut oids = Vec::new();
        for value in self.values.iter().filter(|value| !value.is_null()) {
            match (self.key, value) {
                (SystemKey::Oid | SystemKey::ObjectOid, Datum::Oid(id)) => {
                    let id = catalog.index_tables.get(id).unwrap_or(id);
                    if self.key == SystemKey::ObjectOid && !catalog.relations.contains_key(id) {
                        return None;
                    }
                    oids.push(*id);
                }
                (SystemKey::TypeOid, Datum::Oid(id)) => oids.extend([*id].into_iter().chain(types::element_of(*id))),
                (SystemKey::Name, Datum::Text(name)) => {
                    let mut key = (0, name.to_string());
                    for schema in catalog.schemas.keys() {
                        key.0 = *schema;
                        oids.extend(catalog.names.get(&key));
                        oids.extend(catalog.index_names.get(&key).map(|(table, _)| table));
                    }
                }
                _ => return None,
            }
        }
        oids.sort_unstable();
        oids.dedup();
        Some(oids)
    }
}
