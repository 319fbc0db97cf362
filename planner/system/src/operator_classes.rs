//! Operator classes: pg_opclass, pg_opfamily.

use std::collections::BTreeSet;

use storage::Datum;

use super::builder::{Builder, id, text};
use super::schema::BTREE;
use crate::SystemContext;
use crate::catalog::{BOOTSTRAP_ROLE, IndexMethod, OperatorClass, PG_CATALOG};
use crate::types::{self, oid, reg};

/// OID of the access method `hash`.
const HASH: u32 = 405;

/// The access method, the type, the class's OID and name, and its family's.
#[rustfmt::skip]
const CLASSES: &[(u32, u32, u32, &str, u32, &str)] = &[
    (BTREE, oid::ANYARRAY, 10000, "array_ops", 397, "array_ops"),
    (BTREE, oid::BOOL, 10003, "bool_ops", 424, "bool_ops"),
    (BTREE, oid::BPCHAR, 10004, "bpchar_ops", 426, "bpchar_ops"),
    (BTREE, oid::BYTEA, 10006, "bytea_ops", 428, "bytea_ops"),
    (BTREE, oid::CHAR, 10007, "char_ops", 429, "char_ops"),
    (BTREE, oid::DATE, 3122, "date_ops", 434, "datetime_ops"),
    (BTREE, oid::ANYENUM, 10069, "enum_ops", 3522, "enum_ops"),
    (BTREE, oid::FLOAT4, 10012, "float4_ops", 1970, "float_ops"),
    (BTREE, oid::FLOAT8, 3123, "float8_ops", 1970, "float_ops"),
    (BTREE, oid::INT2, 1979, "int2_ops", 1976, "integer_ops"),
    (BTREE, oid::INT4, 1978, "int4_ops", 1976, "integer_ops"),
    (BTREE, oid::INT8, 3124, "int8_ops", 1976, "integer_ops"),
    (BTREE, oid::INTERVAL, 10022, "interval_ops", 1982, "interval_ops"),
    (BTREE, oid::JSONB, 10088, "jsonb_ops", 4033, "jsonb_ops"),
    (BTREE, oid::NAME, 10028, "name_ops", 1994, "text_ops"),
    (BTREE, oid::NUMERIC, 3125, "numeric_ops", 1988, "numeric_ops"),
    (BTREE, oid::OID, 1981, "oid_ops", 1989, "oid_ops"),
    (BTREE, oid::OIDVECTOR, 10032, "oidvector_ops", 1991, "oidvector_ops"),
    (BTREE, oid::RECORD, 10034, "record_ops", 2994, "record_ops"),
    (BTREE, oid::TEXT, 3126, "text_ops", 1994, "text_ops"),
    (BTREE, oid::TID, 10050, "tid_ops", 2789, "tid_ops"),
    (BTREE, oid::TIME, 10038, "time_ops", 1996, "time_ops"),
    (BTREE, oid::TIMESTAMP, 3128, "timestamp_ops", 434, "datetime_ops"),
    (BTREE, oid::TIMESTAMPTZ, 3127, "timestamptz_ops", 434, "datetime_ops"),
    (BTREE, oid::TIMETZ, 10041, "timetz_ops", 2000, "timetz_ops"),
    (BTREE, oid::UUID, 10065, "uuid_ops", 2968, "uuid_ops"),
    (BTREE, oid::XID8, 10053, "xid8_ops", 5067, "xid8_ops"),
    (HASH, oid::ANYARRAY, 10001, "array_ops", 627, "array_ops"),
    (HASH, oid::BOOL, 10048, "bool_ops", 2222, "bool_ops"),
    (HASH, oid::BPCHAR, 10005, "bpchar_ops", 427, "bpchar_ops"),
    (HASH, oid::BYTEA, 10049, "bytea_ops", 2223, "bytea_ops"),
    (HASH, oid::CHAR, 10008, "char_ops", 431, "char_ops"),
    (HASH, oid::DATE, 10011, "date_ops", 435, "date_ops"),
    (HASH, oid::ANYENUM, 10070, "enum_ops", 3523, "enum_ops"),
    (HASH, oid::FLOAT4, 10013, "float4_ops", 1971, "float_ops"),
    (HASH, oid::FLOAT8, 10014, "float8_ops", 1971, "float_ops"),
    (HASH, oid::INT2, 10019, "int2_ops", 1977, "integer_ops"),
    (HASH, oid::INT4, 10020, "int4_ops", 1977, "integer_ops"),
    (HASH, oid::INT8, 10021, "int8_ops", 1977, "integer_ops"),
    (HASH, oid::INTERVAL, 10023, "interval_ops", 1983, "interval_ops"),
    (HASH, oid::JSONB, 10089, "jsonb_ops", 4034, "jsonb_ops"),
    (HASH, oid::NAME, 10029, "name_ops", 1995, "text_ops"),
    (HASH, oid::NUMERIC, 10030, "numeric_ops", 1998, "numeric_ops"),
    (HASH, oid::OID, 10031, "oid_ops", 1990, "oid_ops"),
    (HASH, oid::OIDVECTOR, 10033, "oidvector_ops", 1992, "oidvector_ops"),
    (HASH, oid::RECORD, 10035, "record_ops", 6194, "record_ops"),
    (HASH, oid::TEXT, 10037, "text_ops", 1995, "text_ops"),
    (HASH, oid::TID, 10055, "tid_ops", 2227, "tid_ops"),
    (HASH, oid::TIME, 10039, "time_ops", 1997, "time_ops"),
    (HASH, oid::TIMESTAMP, 10046, "timestamp_ops", 2040, "timestamp_ops"),
    (HASH, oid::TIMESTAMPTZ, 10040, "timestamptz_ops", 1999, "timestamptz_ops"),
    (HASH, oid::TIMETZ, 10042, "timetz_ops", 2001, "timetz_ops"),
    (HASH, oid::UUID, 10066, "uuid_ops", 2969, "uuid_ops"),
    (HASH, oid::XID8, 10052, "xid8_ops", 5032, "xid8_ops"),
    (BTREE, oid::BIT, 10002, "bit_ops", 423, "bit_ops"),
    (BTREE, oid::INET, 10015, "inet_ops", 1974, "network_ops"),
    (BTREE, oid::MACADDR, 10024, "macaddr_ops", 1984, "macaddr_ops"),
    (BTREE, oid::MACADDR8, 10026, "macaddr8_ops", 3371, "macaddr8_ops"),
    (BTREE, oid::VARBIT, 10043, "varbit_ops", 2002, "varbit_ops"),
    (BTREE, oid::MONEY, 10047, "money_ops", 2099, "money_ops"),
    (BTREE, oid::TSVECTOR, 10071, "tsvector_ops", 3626, "tsvector_ops"),
    (BTREE, oid::TSQUERY, 10074, "tsquery_ops", 3683, "tsquery_ops"),
    (BTREE, oid::ANYRANGE, 10076, "range_ops", 3901, "range_ops"),
    (BTREE, oid::ANYMULTIRANGE, 10080, "multirange_ops", 4199, "multirange_ops"),
    (HASH, oid::INET, 10016, "inet_ops", 1975, "network_ops"),
    (HASH, oid::MACADDR, 10025, "macaddr_ops", 1985, "macaddr_ops"),
    (HASH, oid::MACADDR8, 10027, "macaddr8_ops", 3372, "macaddr8_ops"),
    (HASH, oid::ANYRANGE, 10077, "range_ops", 3903, "range_ops"),
    (HASH, oid::ANYMULTIRANGE, 10081, "multirange_ops", 4225, "multirange_ops"),
];

/// The B-tree classes that are no defaults, in the same form.
#[rustfmt::skip]
const NAMED_CLASSES: &[(u32, u32, u32, &str, u32, &str)] = &[
    (BTREE, oid::TEXT, 10044, "varchar_ops", 1994, "text_ops"),
    (BTREE, oid::TEXT, 4217, "text_pattern_ops", 2095, "text_pattern_ops"),
    (BTREE, oid::TEXT, 4218, "varchar_pattern_ops", 2095, "text_pattern_ops"),
    (BTREE, oid::BPCHAR, 4219, "bpchar_pattern_ops", 2097, "bpchar_pattern_ops"),
];

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    match name {
        "pg_opclass" => classes(rows),
        "pg_opfamily" => families(rows),
        _ => return false,
    }
    for class in OperatorClass::ALL.map(OperatorClass::facts) {
        let (method, schema) = match (class.input, context.catalog.vector_schema(context.session)) {
            (oid::VECTOR, None) => continue,
            (oid::VECTOR, Some(schema)) => (
                IndexMethod::Hnsw {
                    m: 0,
                    ef_construction: 0,
                }
                .oid(),
                schema.id,
            ),
            _ => match super::routines::home(context, class.oid) {
                Some(home) => (IndexMethod::Gin.oid(), home),
                None => continue,
            },
        };
        match name {
            "pg_opclass" => rows.row([
                ("oid", id(class.oid)),
                ("opcmethod", id(method)),
                ("opcname", text(class.name)),
                ("opcnamespace", id(schema)),
                ("opcowner", id(BOOTSTRAP_ROLE)),
                ("opcfamily", id(class.family)),
                ("opcintype", id(class.input)),
                ("opcdefault", Datum::Bool(class.is_default)),
            ]),
            _ => rows.row([
                ("oid", id(class.family)),
                ("opfmethod", id(method)),
                ("opfname", text(class.name)),
                ("opfnamespace", id(schema)),
                ("opfowner", id(BOOTSTRAP_ROLE)),
            ]),
        }
    }
    true
}

/// The class that a key of an index names, or else the one that it is stored with.
pub(super) fn class_of_key(index: &crate::catalog::Index, position: usize) -> u32 {
    let key = &index.keys[position];
    let named = NAMED_CLASSES
        .iter()
        .find(|class| Some(class.3) == index.declared.class(position));
    named
        .map(|class| class.2)
        .or(key.class.map(|class| class.facts().oid))
        .unwrap_or_else(|| btree_class(key.ty.oid))
}

/// The class that orders a type.
pub(super) fn btree_class(type_oid: u32) -> u32 {
    class(BTREE, type_oid)
}

/// The class that hashes a type.
pub(super) fn hash_class(type_oid: u32) -> u32 {
    class(HASH, type_oid)
}

fn class(method: u32, type_oid: u32) -> u32 {
    let input = match type_oid {
        oid::VARCHAR | oid::CITEXT | oid::LTREE => oid::TEXT,
        oid::CIDR => oid::INET,
        _ if types::range::element_as(oid::ANYRANGE, type_oid).is_some() => oid::ANYRANGE,
        _ if types::range::family_of(type_oid).is_some() => oid::ANYMULTIRANGE,
        oid::INT2VECTOR => oid::ANYARRAY,
        _ if reg::is_reg(type_oid) => oid::OID,
        _ if types::is_row(type_oid) => oid::RECORD,
        _ if types::user::is_enum(type_oid) => oid::ANYENUM,
        _ if types::element_of(type_oid).is_some() => oid::ANYARRAY,
        _ => type_oid,
    };
    let found = CLASSES.iter().find(|(of, ty, ..)| (*of, *ty) == (method, input));
    found.map_or(0, |(_, _, class, ..)| *class)
}

fn classes(rows: &mut Builder) {
    for (at, &(method, input, class, name, family, _)) in CLASSES.iter().chain(NAMED_CLASSES).enumerate() {
        rows.row([
            ("oid", id(class)),
            ("opcmethod", id(method)),
            ("opcname", text(name)),
            ("opcnamespace", id(PG_CATALOG)),
            ("opcowner", id(BOOTSTRAP_ROLE)),
            ("opcfamily", id(family)),
            ("opcintype", id(input)),
            ("opcdefault", Datum::Bool(at < CLASSES.len())),
        ]);
    }
}

fn families(rows: &mut Builder) {
    let families: BTreeSet<_> = CLASSES
        .iter()
        .chain(NAMED_CLASSES)
        .map(|&(method, .., family, name)| (family, method, name))
        .collect();
    for (family, method, name) in families {
        rows.row([
            ("oid", id(family)),
            ("opfmethod", id(method)),
            ("opfname", text(name)),
            ("opfnamespace", id(PG_CATALOG)),
            ("opfowner", id(BOOTSTRAP_ROLE)),
        ]);
    }
}
