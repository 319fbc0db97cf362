//! Keeps out of the registry what a node of the previous version could not read, until the upgrade is finished.

use txn::Version;

use super::Ddl;
use crate::catalog::ConstraintKind;
use crate::catalog::registry::Object;
use crate::types::extension::Extension;
use crate::types::function as functions;
use crate::types::special::{is_special, is_special_function};
use crate::{SqlError, SqlResult, SqlState, types};

/// Parts of the stored form of the definitions that came with version 16: members, and the words of stored expressions.
const SINCE_16: &[&str] = &[
    "\"method\":",
    "\"is_building\":",
    "\"key_paths\":",
    "\"vector_extension\":",
    "sql/json ",
    " IS JSON",
    " IS NOT JSON",
    "pg_catalog.\\\"json_array",
    "pg_catalog.\\\"json_exists\\\"",
    "pg_catalog.\\\"json_query\\\"",
    "pg_catalog.\\\"json_scalar\\\"",
    "pg_catalog.\\\"json_serialize\\\"",
    "pg_catalog.\\\"json_value\\\"",
    "_agg_strict\\\"",
    "_agg_unique",
    "\\\"jsonb_matches_schema\\\"",
    "\\\"jsonb_populate_record_valid\\\"",
    "cambium.jsonpath_query",
];

/// The same for version 18.
const SINCE_18: &[&str] = &[
    "\"traits\":",
    "\"of_domain\":",
    "\"Atomic\":",
    "\"Aggregate\":",
    "\"triggers\":",
    "\"row_security\":",
    "\"column_acl\":",
    "\"extensions\":",
    "\"Lexemes\"",
    "::TSVECTOR",
    "::TSQUERY",
    "::BIT",
    "::VARBIT",
    "AS TSVECTOR",
    "AS TSQUERY",
    "AS BIT",
    "AS VARBIT",
    "B'0",
    "B'1",
];

/// The same for version 19.
const SINCE_19: &[&str] = &[
    "\"declared\":",
    "\"replica_identity\":",
    "\"extension\":\"Btree",
    "\"extension\":\"Citext",
    "\"extension\":\"Hstore",
    "\"extension\":\"Ltree",
];

/// Whether a stored definition has a type that came with version 18, or calls a function that did.
fn has_special_type(text: &str) -> bool {
    let mut types = types::all()
        .iter()
        .filter(|info| is_special(types::element_of(info.oid).unwrap_or(info.oid)));
    let is_new = |name: &str| {
        functions::by_name(name)
            .iter()
            .all(|function| is_special_function(function) && Extension::owning(function.oid).is_none())
    };
    let has_type = |info: &types::TypeInfo| {
        let is_named = |rest: &str| !rest.starts_with(|letter: char| letter.is_alphanumeric() || letter == '_');
        text.contains(&format!("\"oid\":{},", info.oid))
            || text.split(&format!("pg_catalog.{}", info.name)).skip(1).any(is_named)
    };
    let calls = |name: &str| is_new(name) && text.contains(&format!("pg_catalog.\\\"{name}\\\"("));
    let has_hex_bits = text
        .split("X'")
        .skip(1)
        .any(|rest| rest.starts_with(|digit: char| digit.is_ascii_hexdigit()));
    has_hex_bits || types.any(has_type) || functions::all().iter().any(|function| calls(function.name))
}

fn needs(version: Version) -> SqlError {
    let message = format!("this definition needs cluster version {version}");
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint("Finish the upgrade.")
}

impl Ddl<'_> {
    /// 55000 if an object needs a newer cluster version.
    pub(super) fn check_cluster_version(&self, object: &Object) -> SqlResult<()> {
        if self.planner.node.allows(Version::V19) {
            return Ok(());
        }
        let text = object.json()?;
        let has_unproven_domain =
            matches!(object, Object::Type(user) if user.checks().iter().any(|check| check.is_unproven));
        if has_unproven_domain || SINCE_19.iter().any(|part| text.contains(part)) {
            return Err(needs(Version::V19));
        }
        if self.planner.node.allows(Version::V18) {
            return Ok(());
        }
        if SINCE_18.iter().any(|part| text.contains(part)) || has_special_type(&text) {
            return Err(needs(Version::V18));
        }
        if self.planner.node.allows(Version::V16) {
            return Ok(());
        }
        let has_unique_expression = match object {
            Object::Relation(table) => table
                .indexes
                .iter()
                .filter(|index| index.has_expressions())
                .any(|index| {
                    let owned = ConstraintKind::Unique { index: index.id };
                    table.constraints.iter().any(|constraint| constraint.kind == owned)
                }),
            _ => false,
        };
        match has_unique_expression || SINCE_16.iter().any(|part| text.contains(part)) {
            true => Err(needs(Version::V16)),
            false => Ok(()),
        }
    }
}
