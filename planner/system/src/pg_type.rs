//! Types: pg_type, pg_enum.

use storage::Datum;

use super::builder::{Builder, id, letter, maybe, text};
use super::schema::{own_types, visible};
use super::{SystemContext, expression, functions};
use crate::Type;
use crate::catalog::user_type::{LABEL_BASE, LABEL_GAP};
use crate::catalog::{BOOTSTRAP_ROLE, Domain, RelationKind, UserTypeKind};
use crate::types::{self, oid};

type Values = Vec<(&'static str, Datum)>;

/// How PostgreSQL would hold the values of a type, and their collation.
pub(super) struct Physical {
    /// `typlen`
    pub length: i16,
    /// `typalign`
    pub align: u8,
    /// `typstorage`
    pub storage: u8,
    /// `typcollation`
    pub collation: u32,
}

impl Physical {
    /// Of a type that is no domain.
    pub(super) fn of(type_oid: u32) -> Physical {
        let (length, align, storage, collation) = match (types::info(type_oid), types::element_of(type_oid)) {
            (Some(info), _) => (info.length, info.align, info.storage, info.collation),
            (None, Some(element)) => return Physical::of(element).array(),
            (None, None) if types::user::is_enum(type_oid) => (4, b'i', b'p', 0),
            (None, None) => (-1, b'd', b'x', 0),
        };
        Physical {
            length,
            align,
            storage,
            collation,
        }
    }

    fn array(&self) -> Physical {
        Physical {
            length: -1,
            align: if self.align == b'd' { b'd' } else { b'i' },
            storage: b'x',
            collation: self.collation,
        }
    }

    /// `typbyval`
    pub(super) fn is_by_value(&self) -> bool {
        matches!(self.length, 1 | 2 | 4 | 8)
    }
}

/// The type that a domain was declared over.
pub(super) fn declared_base(domain: &Domain) -> Type {
    domain.parent.map_or(domain.base, Type::new)
}

/// The default of a domain as it is shown.
pub(super) fn shown_default(context: &SystemContext<'_>, type_oid: u32, domain: &Domain) -> Datum {
    let default = context.catalog.domain_default(type_oid);
    maybe(default.map(|text| expression::default(context.catalog, context.session, text, domain.base, false)))
}

/// pg_type
pub(super) fn fill(rows: &mut Builder, context: &SystemContext<'_>) {
    let is_wanted = |id: u32| context.only.as_ref().is_none_or(|only| only.binary_search(&id).is_ok());
    let vector_schema = context.catalog.vector_schema(context.session);
    for info in types::all().iter().filter(|info| is_wanted(info.oid)) {
        let schema = match (types::vector::is_among([info.oid]), vector_schema) {
            (false, _) => match super::routines::home(context, info.oid) {
                Some(home) => home,
                None => continue,
            },
            (true, Some(home)) => home.id,
            (true, None) => continue,
        };
        let mut values = common(info.oid, info.name, (schema, BOOTSTRAP_ROLE), &Physical::of(info.oid));
        values.extend(functions_of(info.oid));
        values.extend([
            ("typtype", letter(info.kind)),
            ("typcategory", letter(info.category)),
            ("typispreferred", Datum::Bool(info.preferred)),
            ("typelem", id(info.element)),
        ]);
        rows.row(values);
    }
    for relation in visible(context).filter(|relation| relation.kind != RelationKind::Sequence) {
        let own = vec![("typtype", text("c")), ("typrelid", id(relation.id))];
        let home = (relation.schema, relation.owner);
        user_type(rows, (relation.id, relation.id), &relation.name, home, own);
    }
    for user in own_types(context).filter(|user| is_wanted(user.id)) {
        let (base, own) = match &user.kind {
            UserTypeKind::Enum { .. } => (user.id, vec![("typtype", text("e"))]),
            UserTypeKind::Domain(domain) => (domain.base.oid, of_domain(context, user.id, domain)),
        };
        user_type(rows, (user.id, base), &user.name, (user.schema, user.owner), own);
    }
}

fn common(type_oid: u32, name: &str, (schema, owner): (u32, u32), physical: &Physical) -> Values {
    vec![
        ("oid", id(type_oid)),
        ("typname", text(name)),
        ("typnamespace", id(schema)),
        ("typowner", id(owner)),
        ("typlen", Datum::Int2(physical.length)),
        ("typbyval", Datum::Bool(physical.is_by_value())),
        ("typisdefined", Datum::Bool(true)),
        ("typdelim", text(",")),
        ("typarray", id(types::array_of(type_oid).unwrap_or(0))),
        ("typalign", letter(physical.align)),
        ("typstorage", letter(physical.storage)),
        ("typtypmod", Datum::Int4(-1)),
        ("typcollation", id(physical.collation)),
    ]
}

/// Adds a type whose values are those of `base`, and the array type over it.
fn user_type(rows: &mut Builder, (type_oid, base): (u32, u32), name: &str, home: (u32, u32), own: Values) {
    let physical = Physical::of(base);
    let mut values = common(type_oid, name, home, &physical);
    values.extend(functions_of(base));
    values.push(("typcategory", letter(types::category(base))));
    values.extend(own);
    rows.row(values);

    let Some(array) = types::array_of(type_oid) else { return };
    let mut values = common(array, &format!("_{name}"), home, &physical.array());
    values.extend(functions_of(array));
    values.extend([
        ("typtype", text("b")),
        ("typcategory", text("A")),
        ("typelem", id(type_oid)),
    ]);
    rows.row(values);
}

fn of_domain(context: &SystemContext<'_>, type_oid: u32, domain: &Domain) -> Values {
    let (base, default) = (declared_base(domain), shown_default(context, type_oid, domain));
    vec![
        ("typtype", text("d")),
        ("typinput", function("domain_in")),
        ("typreceive", function("domain_recv")),
        ("typmodin", id(0)),
        ("typmodout", id(0)),
        ("typsubscript", id(0)),
        ("typnotnull", Datum::Bool(domain.not_null)),
        ("typbasetype", id(base.oid)),
        ("typtypmod", Datum::Int4(base.modifier)),
        (
            "typndims",
            Datum::Int4(i32::from(types::element_of(base.oid).is_some())),
        ),
        ("typdefaultbin", default.clone()),
        ("typdefault", default),
    ]
}

/// The OID of a built-in function; 0 if there is none of the name.
fn function(name: &str) -> Datum {
    id(functions::by_name(name).first().map_or(0, |function| function.oid))
}

/// The functions that read, write and subscript a type. Their names are made from the type's.
fn functions_of(type_oid: u32) -> Values {
    let element = types::element_of(type_oid);
    let stem = match types::info(type_oid) {
        _ if element.is_some() => "array",
        Some(_) if type_oid == oid::REFCURSOR => "text",
        Some(_) if type_oid == oid::MONEY => "cash",
        Some(_) if type_oid == oid::LTXTQUERY => "ltxtq",
        Some(info) if info.kind == b'r' => "range",
        Some(info) if info.kind == b'm' => "multirange",
        Some(info) => info.name,
        None if types::user::is_enum(type_oid) => "enum",
        None => "record",
    };
    let is_joined = !functions::by_name(&format!("{stem}in")).is_empty();
    let named = |action: &str| function(&format!("{stem}{}{action}", if is_joined { "" } else { "_" }));
    let modified = types::info(element.unwrap_or(type_oid)).map_or("", |info| info.name);
    let subscript = match type_oid {
        oid::JSONB => "jsonb_subscript_handler",
        oid::NAME => "raw_array_subscript_handler",
        _ if element.or(types::vector_element(type_oid)).is_some() => "array_subscript_handler",
        _ => "",
    };
    vec![
        ("typinput", named("in")),
        ("typoutput", named("out")),
        ("typreceive", named("recv")),
        ("typsend", named("send")),
        ("typmodin", function(&format!("{modified}typmodin"))),
        ("typmodout", function(&format!("{modified}typmodout"))),
        ("typsubscript", function(subscript)),
    ]
}

/// pg_enum
pub(super) fn enums(rows: &mut Builder, context: &SystemContext<'_>) {
    for user in own_types(context) {
        if let UserTypeKind::Enum { labels } = &user.kind {
            for (number, label) in labels {
                rows.row([
                    ("oid", id(*number)),
                    ("enumtypid", id(user.id)),
                    (
                        "enumsortorder",
                        Datum::Float4((f64::from(*number) - f64::from(LABEL_BASE)) as f32 / LABEL_GAP as f32),
                    ),
                    ("enumlabel", text(label)),
                ]);
            }
        }
    }
}
