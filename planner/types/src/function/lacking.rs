//! Lacking: what PostgreSQL 15 has and Cambium has not, by what it belongs to, so that it is refused by name (0A000) instead of
//! being called unknown.

use crate::SqlError;

/// What it belongs to, its types, and its functions.
pub const LACKING: [(&str, &str, &str); 9] = [
    (
        "Range types",
        "int4range int8range numrange tsrange tstzrange daterange \
         int4multirange int8multirange nummultirange tsmultirange tstzmultirange datemultirange",
        "int4range int8range numrange tsrange tstzrange daterange \
         int4multirange int8multirange nummultirange tsmultirange tstzmultirange datemultirange multirange \
         isempty lower_inc lower_inf upper_inc upper_inf range_merge range_agg range_intersect_agg",
    ),
    (
        "Text search types",
        "tsvector tsquery",
        "to_tsvector to_tsquery plainto_tsquery phraseto_tsquery websearch_to_tsquery array_to_tsvector json_to_tsvector \
         jsonb_to_tsvector tsvector_to_array tsquery_phrase querytree numnode setweight strip get_current_ts_config \
         ts_debug ts_delete ts_filter ts_headline ts_lexize ts_parse ts_rank ts_rank_cd ts_rewrite ts_stat ts_token_type",
    ),
    (
        "Geometric types",
        "point line lseg box path polygon circle",
        "point line lseg box path polygon circle area center diagonal diameter height width radius slope npoints isclosed \
         isopen pclose popen bound_box",
    ),
    (
        "Network addresses",
        "inet cidr macaddr macaddr8",
        "abbrev broadcast family host hostmask netmask network masklen set_masklen inet_merge inet_same_family \
         macaddr8_set7bit",
    ),
    (
        "XML functions",
        "xml",
        "xml xmlagg xmlcomment xmlelement xmlforest xmlconcat xmlparse xmlpi xmlroot xmlserialize xmltable xmlexists \
         xml_is_well_formed xml_is_well_formed_content xml_is_well_formed_document xpath xpath_exists \
         query_to_xml table_to_xml schema_to_xml database_to_xml cursor_to_xml",
    ),
    ("Half-precision and sparse vectors", "halfvec sparsevec", ""),
    ("Bit strings", "bit varbit", ""),
    ("Amounts of money", "money", "cash_words"),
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
    (600, 1017, "point"),
    (601, 1018, "lseg"),
    (602, 1019, "path"),
    (603, 1020, "box"),
    (604, 1027, "polygon"),
    (628, 629, "line"),
    (650, 651, "cidr"),
    (718, 719, "circle"),
    (774, 775, "macaddr8"),
    (790, 791, "money"),
    (829, 1040, "macaddr"),
    (869, 1041, "inet"),
    (1560, 1561, "bit"),
    (1562, 1563, "bit varying"),
    (2970, 2949, "txid_snapshot"),
    (3614, 3643, "tsvector"),
    (3615, 3645, "tsquery"),
    (3904, 3905, "int4range"),
    (3906, 3907, "numrange"),
    (3908, 3909, "tsrange"),
    (3910, 3911, "tstzrange"),
    (3912, 3913, "daterange"),
    (3926, 3927, "int8range"),
    (4451, 6150, "int4multirange"),
    (4532, 6151, "nummultirange"),
    (4533, 6152, "tsmultirange"),
    (4534, 6153, "tstzmultirange"),
    (4535, 6155, "datemultirange"),
    (4536, 6157, "int8multirange"),
    (5038, 5039, "pg_snapshot"),
];

/// The OIDs of a lacking type and of the array over it.
pub fn type_oids(name: &str) -> Option<(u32, u32)> {
    let name = if name == "varbit" { "bit varying" } else { name };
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
