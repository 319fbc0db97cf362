//! Lacking: what PostgreSQL 15 has and Cambium has not, by what it belongs to, so that it is refused by name (0A000) instead of
//! being called unknown.

use crate::SqlError;

/// What it belongs to, its types, and its functions.
pub const LACKING: [(&str, &str, &str); 5] = [
    (
        "Some functions of text search",
        "",
        "querytree ts_debug ts_headline ts_lexize ts_parse ts_rewrite ts_stat ts_token_type",
    ),
    (
        "Geometric types other than point",
        "line lseg box path polygon circle",
        "line lseg box path polygon circle area center diagonal diameter height width radius npoints isclosed \
         isopen pclose popen bound_box",
    ),
    (
        "XML functions",
        "xml",
        "xml xmlagg xmlcomment xmlelement xmlforest xmlconcat xmlparse xmlpi xmlroot xmlserialize xmltable xmlexists \
         xml_is_well_formed xml_is_well_formed_content xml_is_well_formed_document xpath xpath_exists \
         query_to_xml table_to_xml schema_to_xml database_to_xml cursor_to_xml",
    ),
    ("Half-precision and sparse vectors", "halfvec sparsevec", ""),
    (
        "Large objects",
        "",
        "lo_create lo_creat lo_open lo_close lo_get lo_put lo_from_bytea lo_import lo_export lo_unlink lo_lseek lo_tell \
         lo_truncate loread lowrite",
    ),
];

/// The OID, the array type's OID and the printed name of the types that are lacking.
const TYPES: &[(u32, u32, &str)] = &[
    (142, 143, "xml"),
    (601, 1018, "lseg"),
    (602, 1019, "path"),
    (603, 1020, "box"),
    (604, 1027, "polygon"),
    (628, 629, "line"),
    (718, 719, "circle"),
    (2970, 2949, "txid_snapshot"),
    (5038, 5039, "pg_snapshot"),
];

/// The OIDs of a lacking type and of the array over it.
pub fn type_oids(name: &str) -> Option<(u32, u32)> {
    let found = TYPES.iter().find(|(_, _, known)| *known == name);
    found.map(|(type_oid, array, _)| (*type_oid, *array))
}

/// The name of a lacking type, or of the array over one.
pub fn type_name(type_oid: u32) -> Option<String> {
    let (_, array, name) = TYPES
        .iter()
        .find(|(plain, array, _)| [*plain, *array].contains(&type_oid))?;
    Some(format!("{name}{}", if *array == type_oid { "[]" } else { "" }))
}

fn among(names: &str, name: &str) -> bool {
    names.split_ascii_whitespace().any(|known| known == name)
}

fn refuse(what: &str, belongs_to: &str) -> SqlError {
    SqlError::unsupported(what).hint(format!("{belongs_to} are not in Cambium yet."))
}

/// 0A000 for a type of PostgreSQL's that Cambium lacks.
pub fn of_type(name: &str) -> Option<SqlError> {
    let found = LACKING.iter().find(|(_, types, _)| among(types, name))?;
    Some(refuse(&format!("type {name}"), found.0))
}

/// 0A000 for a function of PostgreSQL's that Cambium lacks.
pub fn of_function(name: &str) -> Option<SqlError> {
    let found = LACKING.iter().find(|(_, _, functions)| among(functions, name))?;
    Some(refuse(&format!("function {name}"), found.0))
}
