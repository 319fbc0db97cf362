//! information_schema: the SQL standard's views.

mod constraints;
mod data_types;
mod grants;
mod routines;
mod usage;

use storage::Datum;

use super::attributes::has_default;
use super::builder::{Builder, is_system_view, maybe, text};
use super::schema::{role_name, schema_name};
use super::visibility::{ANY, ON_COLUMNS, OWNER_ONLY, granted, is_granted};
use super::{SystemContext, deparse, query};
use crate::catalog::{Acl, Identity, Relation, RelationKind, Schema, Sequence, UserTypeKind, ViewCheck, acl};
use crate::types::{self, oid};

type Values = Vec<(&'static str, Datum)>;

/// Fills one of these views.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) {
    match name {
        "schemata" => schemata(rows, context),
        "tables" => tables(rows, context),
        "columns" => columns(rows, context),
        "views" => views(rows, context),
        "sequences" => sequences(rows, context),
        "table_constraints" => constraints::table_constraints(rows, context),
        "key_column_usage" => constraints::key_column_usage(rows, context),
        "constraint_column_usage" => constraints::constraint_column_usage(rows, context),
        "referential_constraints" => constraints::referential_constraints(rows, context),
        "check_constraints" => constraints::check_constraints(rows, context),
        "table_privileges" | "role_table_grants" => privileges(context, |_, values| rows.row(values)),
        "column_privileges" | "role_column_grants" => column_privileges(rows, context),
        "routine_privileges" | "role_routine_grants" => grants::routines(rows, context),
        "usage_privileges" | "role_usage_grants" => grants::usage(rows, context),
        "udt_privileges" | "role_udt_grants" => grants::row_types(rows, context),
        "attributes" => data_types::attributes(rows, context),
        "user_defined_types" => data_types::composites(rows, context),
        "collations" | "collation_character_set_applicability" => {
            data_types::collations(rows, context, name == "collations")
        }
        "column_column_usage" => usage::generated_columns(rows, context),
        "column_domain_usage" => usage::column_domains(rows, context),
        "column_udt_usage" => usage::column_types(rows, context),
        "constraint_table_usage" => usage::constraint_tables(rows, context),
        "domain_constraints" => usage::domain_constraints(rows, context),
        "domain_udt_usage" => usage::domain_types(rows, context),
        "view_table_usage" => usage::view_tables(rows, context),
        "view_column_usage" => usage::view_columns(rows, context),
        "information_schema_catalog_name" => rows.row([("catalog_name", database(context))]),
        "administrable_role_authorizations" => {
            applicable_roles(rows, context);
            rows.retain("is_grantable", &text("YES"));
        }
        "domains" => data_types::domains(rows, context),
        "element_types" => data_types::element_types(rows, context),
        "routines" => routines::routines(rows, context),
        "parameters" => routines::parameters(rows, context),
        "applicable_roles" => applicable_roles(rows, context),
        "character_sets" => rows.row([
            ("character_set_name", text("UTF8")),
            ("character_repertoire", text("UCS")),
            ("form_of_use", text("UTF8")),
            ("default_collate_catalog", database(context)),
            ("default_collate_schema", text("pg_catalog")),
            ("default_collate_name", text("C")),
        ]),
        "enabled_roles" => {
            let (catalog, me) = (context.catalog, context.session.current_user_oid());
            for role in catalog.roles.values().filter(|role| catalog.has_role(me, role.id)) {
                rows.row([("role_name", text(&role.name))]);
            }
        }
        _ => {}
    }
}

fn database(context: &SystemContext<'_>) -> Datum {
    text(context.session.current_database())
}

/// The columns `…_catalog`, `…_schema` and `…_name` of an object.
fn qualified(context: &SystemContext<'_>, columns: [&'static str; 3], schema: u32, name: &str) -> Values {
    columns
        .into_iter()
        .zip([database(context), schema_name(context, schema), text(name)])
        .collect()
}

fn yes_no(value: bool) -> Datum {
    text(if value { "YES" } else { "NO" })
}

fn schemata(rows: &mut Builder, context: &SystemContext<'_>) {
    let id = context.catalog.session_database(context.session);
    for schema in
        context.catalog.schemas.values().filter(|schema| {
            schema.database == 0 || (schema.database == id && is_granted(context, schema.guarded(), ANY))
        })
    {
        rows.row([
            ("catalog_name", database(context)),
            ("schema_name", text(&schema.name)),
            ("schema_owner", role_name(context, schema.owner)),
        ]);
    }
}

/// Tables and views; sequences are not among them.
fn tables_of<'a>(context: &'a SystemContext<'_>, wanted: acl::Privileges) -> impl Iterator<Item = &'a Relation> {
    granted(context, wanted).filter(|relation| {
        !matches!(relation.kind, RelationKind::Sequence | RelationKind::Composite) && !relation.is_materialized()
    })
}

/// Bits of `pg_relation_is_updatable`.
const INSERT: i32 = 8;
const CHANGE: i32 = 4 | 16;

fn events(context: &SystemContext<'_>, relation: &Relation) -> i32 {
    super::calls::updatable_events(context.catalog, context.session, relation)
}

fn tables(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in tables_of(context, ANY) {
        let schema = context.catalog.schemas.get(&relation.schema);
        let kind = match relation.kind == RelationKind::View || is_system_view(relation) {
            _ if schema.is_some_and(Schema::is_temporary) => "LOCAL TEMPORARY",
            true => "VIEW",
            false => "BASE TABLE",
        };
        rows.row([
            ("table_catalog", database(context)),
            ("table_schema", schema_name(context, relation.schema)),
            ("table_name", text(&relation.name)),
            ("table_type", text(kind)),
            ("is_insertable_into", yes_no(events(context, relation) & INSERT != 0)),
            ("is_typed", text("NO")),
        ]);
    }
}

fn columns(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in tables_of(context, ON_COLUMNS) {
        let updatable = super::calls::updatable_columns(context.catalog, context.session, relation);
        for (position, column) in relation.live_columns() {
            // Of a domain, the type it is made of; an array over one is a type of its own.
            let array = column.domain.filter(|domain| types::user::is_array(*domain));
            let ty = array.map_or(column.ty, crate::Type::new);
            let domain = column.domain.and_then(|domain| context.catalog.types.get(&domain));
            let is_required =
                domain.is_some_and(|user| matches!(&user.kind, UserTypeKind::Domain(own) if own.not_null));
            let sequence = column
                .identity
                .and_then(|_| identity_sequence(context, relation.id, position));
            let number = |value: Option<i64>| maybe(value.map(|value| value.to_string()));
            let has_default = has_default(column) && !column.generated;
            let default = || deparse::default(context.catalog, context.session, relation, column);
            let values = [
                ("table_catalog", database(context)),
                ("table_schema", schema_name(context, relation.schema)),
                ("table_name", text(&relation.name)),
                ("column_name", text(&column.name)),
                ("ordinal_position", Datum::Int4(i32::from(position) + 1)),
                ("column_default", maybe(has_default.then(default))),
                ("is_nullable", yes_no(!column.not_null && !is_required)),
                ("domain_catalog", domain.map_or(Datum::Null, |_| database(context))),
                (
                    "domain_schema",
                    domain.map_or(Datum::Null, |domain| schema_name(context, domain.schema)),
                ),
                ("domain_name", maybe(domain.map(|domain| &domain.name))),
                ("dtd_identifier", text((position + 1).to_string())),
                ("is_self_referencing", text("NO")),
                ("is_identity", yes_no(column.identity.is_some())),
                (
                    "identity_generation",
                    maybe(column.identity.map(|identity| match identity {
                        Identity::Always => "ALWAYS",
                        Identity::ByDefault => "BY DEFAULT",
                    })),
                ),
                ("identity_start", number(sequence.map(|sequence| sequence.start))),
                (
                    "identity_increment",
                    number(sequence.map(|sequence| sequence.increment)),
                ),
                ("identity_maximum", number(sequence.map(|sequence| sequence.max))),
                ("identity_minimum", number(sequence.map(|sequence| sequence.min))),
                (
                    "identity_cycle",
                    yes_no(sequence.is_some_and(|sequence| sequence.cycle)),
                ),
                ("is_generated", text(if column.generated { "ALWAYS" } else { "NEVER" })),
                ("generation_expression", maybe(column.generated.then(default))),
                (
                    "is_updatable",
                    yes_no(updatable.get(usize::from(position)) == Some(&true)),
                ),
            ];
            rows.row(values.into_iter().chain(data_types::described(context, ty)));
        }
    }
}

/// The sequence behind an identity column.
fn identity_sequence<'a>(context: &'a SystemContext<'_>, table: u32, position: u16) -> Option<&'a Sequence> {
    let owned = Some((table, position));
    let mut sequences = context
        .catalog
        .relations
        .values()
        .filter_map(|relation| relation.sequence.as_ref());
    sequences.find(|sequence| sequence.owned_by == owned)
}

fn views(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in granted(context, ANY).filter(|relation| relation.kind == RelationKind::View) {
        let events = events(context, relation);
        let definition = query::of_view(context.catalog, context.session, relation, false)
            .filter(|_| is_granted(context, relation.guarded(), OWNER_ONLY));
        rows.row([
            ("table_catalog", database(context)),
            ("table_schema", schema_name(context, relation.schema)),
            ("table_name", text(&relation.name)),
            ("view_definition", maybe(definition.map(|text| format!("{text};")))),
            (
                "check_option",
                text(match relation.check_option {
                    None => "NONE",
                    Some(ViewCheck::Local) => "LOCAL",
                    Some(ViewCheck::Cascaded) => "CASCADED",
                }),
            ),
            ("is_updatable", yes_no(events & CHANGE == CHANGE)),
            ("is_insertable_into", yes_no(events & INSERT != 0)),
            ("is_trigger_updatable", text("NO")),
            ("is_trigger_deletable", text("NO")),
            ("is_trigger_insertable_into", text("NO")),
        ]);
    }
}

/// Sequences but for those behind identity columns.
fn sequences(rows: &mut Builder, context: &SystemContext<'_>) {
    let is_identity = |(table, position): (u32, u16)| {
        let table = context.catalog.relations.get(&table);
        table
            .and_then(|table| table.columns.get(usize::from(position)))
            .is_some_and(|column| column.identity.is_some())
    };
    for relation in granted(context, ANY) {
        let sequence = relation.sequence.as_ref();
        if let Some(sequence) = sequence.filter(|sequence| !sequence.owned_by.is_some_and(is_identity)) {
            let bits = match sequence.ty.oid {
                oid::INT2 => 16,
                oid::INT4 => 32,
                _ => 64,
            };
            rows.row([
                ("sequence_catalog", database(context)),
                ("sequence_schema", schema_name(context, relation.schema)),
                ("sequence_name", text(&relation.name)),
                ("data_type", text(types::format_type(sequence.ty))),
                ("numeric_precision", Datum::Int4(bits)),
                ("numeric_precision_radix", Datum::Int4(2)),
                ("numeric_scale", Datum::Int4(0)),
                ("start_value", text(sequence.start.to_string())),
                ("minimum_value", text(sequence.min.to_string())),
                ("maximum_value", text(sequence.max.to_string())),
                ("increment", text(sequence.increment.to_string())),
                ("cycle_option", yes_no(sequence.cycle)),
            ]);
        }
    }
}

/// Who may do what with tables and views, as far as it is the asking role's business.
fn privileges(context: &SystemContext<'_>, mut visit: impl FnMut(&Relation, Values)) {
    for relation in tables_of(context, ANY).filter(|relation| relation.kind != RelationKind::System) {
        let acl = relation
            .acl
            .clone()
            .unwrap_or_else(|| Acl::default_of(relation.guarded().class, relation.owner));
        grants(context, relation, &acl, &mut visit);
    }
}

fn grants(context: &SystemContext<'_>, relation: &Relation, acl: &Acl, mut visit: impl FnMut(&Relation, Values)) {
    let catalog = context.catalog;
    let me = catalog.role_id(&context.session.current_user());
    let is_mine = |role: u32| catalog.has_role(me, role);

    for item in &acl.0 {
        let is_public = item.grantee == acl::PUBLIC_ROLE;
        if !(is_mine(item.grantor) || is_mine(item.grantee) || is_public) {
            continue;
        }
        for privilege in acl::names(item.privileges) {
            let is_grantable = item.grantee == relation.owner
                || acl::privilege(privilege).is_some_and(|bit| item.grantable & bit != 0);
            let yes = |is_true| text(if is_true { "YES" } else { "NO" });
            visit(
                relation,
                vec![
                    ("grantor", role_name(context, item.grantor)),
                    (
                        "grantee",
                        if is_public {
                            text("PUBLIC")
                        } else {
                            role_name(context, item.grantee)
                        },
                    ),
                    ("table_catalog", text(context.session.current_database())),
                    ("table_schema", schema_name(context, relation.schema)),
                    ("table_name", text(&relation.name)),
                    ("privilege_type", text(privilege)),
                    ("is_grantable", yes(is_grantable)),
                    ("with_hierarchy", yes(privilege == "SELECT")),
                ],
            );
        }
    }
}

/// A column has its own privileges, and those of its table that columns can have.
fn column_privileges(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in tables_of(context, ANY) {
        for (column, acl) in relation
            .live_columns()
            .filter_map(|(_, column)| Some((column, column.column_acl.as_ref()?)))
        {
            grants(context, relation, acl, |_, values| {
                rows.row(
                    values
                        .into_iter()
                        .filter(|(name, _)| *name != "with_hierarchy")
                        .chain([("column_name", text(&column.name))]),
                );
            });
        }
    }
    privileges(context, |relation, mut values| {
        values.retain(|(name, _)| *name != "with_hierarchy");
        let is_of_columns = values.iter().any(|value| {
            matches!(value, ("privilege_type", Datum::Text(name)) if matches!(&**name, "INSERT" | "SELECT" | "UPDATE" | "REFERENCES"))
        });
        for (_, column) in relation.live_columns().filter(|_| is_of_columns) {
            rows.row(values.iter().cloned().chain([("column_name", text(&column.name))]));
        }
    });
}

/// The memberships of the roles whose rights the asking role has.
fn applicable_roles(rows: &mut Builder, context: &SystemContext<'_>) {
    let me = context.session.current_user_oid();
    for role in context
        .catalog
        .roles
        .values()
        .filter(|role| context.catalog.has_role(me, role.id))
    {
        for group in &role.member_of {
            rows.row([
                ("grantee", text(&role.name)),
                ("role_name", role_name(context, *group)),
                ("is_grantable", yes_no(role.admin_of.contains(group))),
            ]);
        }
    }
}
