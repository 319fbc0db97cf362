//! Types as the standard describes them: the columns that several views share, and the views of types and collations.

use storage::Datum;

use super::routines::{specific_name, usable_routines};
use super::{Values, database, qualified, tables_of};
use crate::attributes::declared_type;
use crate::builder::{Builder, maybe, text};
use crate::catalog::{PG_CATALOG, RelationKind, UserTypeKind};
use crate::pg_type::{Physical, declared_base, shown_default};
use crate::schema::{own_types, schema_name, user};
use crate::types::{self, standard};
use crate::visibility::ON_COLUMNS;
use crate::{SystemContext, Type};

/// OID of the collation `C`.
const C_COLLATION: u32 = 950;

/// The standard's name of a type, its schema, and its name there.
pub(super) fn names(context: &SystemContext<'_>, type_oid: u32) -> [Datum; 3] {
    let element = types::element_of(type_oid);
    if let Some(info) = types::info(type_oid) {
        let home = crate::routines::home(context, type_oid).unwrap_or(PG_CATALOG);
        let standard = match element.or(types::vector_element(type_oid)) {
            Some(_) => "ARRAY".to_owned(),
            None if home != PG_CATALOG => "USER-DEFINED".to_owned(),
            None => types::format_type(Type::new(type_oid)),
        };
        return [text(standard), schema_name(context, home), text(info.name)];
    }
    let (catalog, id) = (context.catalog, element.unwrap_or(type_oid));
    let user = catalog.types.get(&id).map(|user| (user.schema, &user.name));
    let row = || catalog.relations.get(&id).map(|row| (row.schema, &row.name));
    let Some((schema, name)) = user.or_else(row) else {
        return [Datum::Null, Datum::Null, Datum::Null];
    };
    let (standard, prefix) = if element.is_some() {
        ("ARRAY", "_")
    } else {
        ("USER-DEFINED", "")
    };
    [
        text(standard),
        schema_name(context, schema),
        text(format!("{prefix}{name}")),
    ]
}

/// `data_type` and the `udt_` columns.
pub(super) fn named(context: &SystemContext<'_>, type_oid: u32) -> Values {
    let [standard, schema, name] = names(context, type_oid);
    vec![
        ("data_type", standard),
        ("udt_catalog", database(context)),
        ("udt_schema", schema),
        ("udt_name", name),
    ]
}

/// As [`named`], with the type's measures and collation.
pub(super) fn described(context: &SystemContext<'_>, ty: Type) -> Values {
    let number = |measure: fn(Type) -> Option<i32>| measure(ty).map_or(Datum::Null, Datum::Int4);
    let mut values = named(context, ty.oid);
    values.extend([
        ("character_maximum_length", number(standard::length)),
        ("character_octet_length", number(standard::octet_length)),
        ("numeric_precision", number(standard::precision)),
        ("numeric_precision_radix", number(standard::radix)),
        ("numeric_scale", number(standard::scale)),
        ("datetime_precision", number(standard::datetime_precision)),
        ("interval_type", maybe(standard::interval_fields(ty))),
    ]);
    if types::info(ty.oid).is_some() && Physical::of(ty.oid).collation == C_COLLATION {
        values.extend([
            ("collation_catalog", database(context)),
            ("collation_schema", text("pg_catalog")),
            ("collation_name", text("C")),
        ]);
    }
    values
}

pub(super) fn domains(rows: &mut Builder, context: &SystemContext<'_>) {
    for user in own_types(context) {
        let UserTypeKind::Domain(domain) = &user.kind else {
            continue;
        };
        let base = declared_base(domain);
        let mut values = described(context, base);
        // Unlike the other views, this one spells out an array of a built-in type.
        if types::info(base.oid).is_some() {
            values.push(("data_type", text(types::format_type(Type::new(base.oid)))));
        }
        values.extend([
            ("domain_catalog", database(context)),
            ("domain_schema", schema_name(context, user.schema)),
            ("domain_name", text(&user.name)),
            ("domain_default", shown_default(context, user.id, domain)),
            ("dtd_identifier", text("1")),
        ]);
        rows.row(values);
    }
}

/// The element type of every array that a column, a domain or a function has.
pub(super) fn element_types(rows: &mut Builder, context: &SystemContext<'_>) {
    let mut add = |schema: u32, name: &str, kind: &str, identifier: usize, type_oid: u32| {
        let Some(element) = types::element_of(type_oid) else {
            return;
        };
        rows.row(named(context, element).into_iter().chain([
            ("object_catalog", database(context)),
            ("object_schema", schema_name(context, schema)),
            ("object_name", text(name)),
            ("object_type", text(kind)),
            ("collection_type_identifier", text(identifier.to_string())),
            ("dtd_identifier", text(format!("a{identifier}"))),
        ]));
    };
    let composites = user(context).filter(|relation| relation.kind == RelationKind::Composite);
    for relation in tables_of(context, ON_COLUMNS).chain(composites) {
        let kind = if relation.kind == RelationKind::Composite {
            "USER-DEFINED TYPE"
        } else {
            "TABLE"
        };
        for (at, column) in relation.live_columns() {
            add(
                relation.schema,
                &relation.name,
                kind,
                usize::from(at) + 1,
                declared_type(column).oid,
            );
        }
    }
    for user in own_types(context) {
        if let UserTypeKind::Domain(domain) = &user.kind {
            add(user.schema, &user.name, "DOMAIN", 1, declared_base(domain).oid);
        }
    }
    for routine in usable_routines(context) {
        let types = [routine.returns]
            .into_iter()
            .chain(routine.args.iter().map(|arg| arg.ty));
        for (number, ty) in types.enumerate() {
            add(routine.schema, &specific_name(routine), "ROUTINE", number, ty.oid);
        }
    }
}

/// The attributes of composite types.
pub(super) fn attributes(rows: &mut Builder, context: &SystemContext<'_>) {
    for composite in user(context).filter(|relation| relation.kind == RelationKind::Composite) {
        for (at, column) in composite.live_columns() {
            let own = described(context, declared_type(column))
                .into_iter()
                .map(|(name, value)| match name {
                    "udt_catalog" => ("attribute_udt_catalog", value),
                    "udt_schema" => ("attribute_udt_schema", value),
                    "udt_name" => ("attribute_udt_name", value),
                    _ => (name, value),
                });
            rows.row(
                own.chain(qualified(
                    context,
                    ["udt_catalog", "udt_schema", "udt_name"],
                    composite.schema,
                    &composite.name,
                ))
                .chain([
                    ("attribute_name", text(&column.name)),
                    ("ordinal_position", Datum::Int4(i32::from(at) + 1)),
                    ("is_nullable", text("YES")),
                    ("dtd_identifier", text((at + 1).to_string())),
                    ("is_derived_reference_attribute", text("NO")),
                ]),
            );
        }
    }
}

/// The view `user_defined_types`.
pub(super) fn composites(rows: &mut Builder, context: &SystemContext<'_>) {
    const NAME: [&str; 3] = [
        "user_defined_type_catalog",
        "user_defined_type_schema",
        "user_defined_type_name",
    ];
    for composite in user(context).filter(|relation| relation.kind == RelationKind::Composite) {
        let facts = [
            ("user_defined_type_category", text("STRUCTURED")),
            ("is_instantiable", text("YES")),
        ];
        rows.row(
            qualified(context, NAME, composite.schema, &composite.name)
                .into_iter()
                .chain(facts),
        );
    }
}

/// The collations, with their padding or else with their character set.
pub(super) fn collations(rows: &mut Builder, context: &SystemContext<'_>, has_padding: bool) {
    for name in ["default", "C", "POSIX"] {
        let fact = if has_padding {
            ("pad_attribute", text("NO PAD"))
        } else {
            ("character_set_name", text("UTF8"))
        };
        rows.row(
            qualified(
                context,
                ["collation_catalog", "collation_schema", "collation_name"],
                PG_CATALOG,
                name,
            )
            .into_iter()
            .chain([fact]),
        );
    }
}
