//! The standard's views of what uses what. Each shows the uses of objects that the current role owns.

use super::data_types::named;
use super::{Values, qualified, tables_of};
use crate::builder::{Builder, text};
use crate::catalog::{ConstraintKind, Relation, RelationKind, UserTypeKind};
use crate::constraints::columns_read;
use crate::pg_type::declared_base;
use crate::schema::{own_types, user};
use crate::visibility::OWNER_ONLY;
use crate::{SystemContext, stored};

const DOMAIN: [&str; 3] = ["domain_catalog", "domain_schema", "domain_name"];
const CONSTRAINT: [&str; 3] = ["constraint_catalog", "constraint_schema", "constraint_name"];

fn is_mine(context: &SystemContext<'_>, owner: u32) -> bool {
    context.catalog.has_role(context.session.current_user_oid(), owner)
}

fn table(context: &SystemContext<'_>, relation: &Relation) -> Values {
    qualified(
        context,
        ["table_catalog", "table_schema", "table_name"],
        relation.schema,
        &relation.name,
    )
}

fn column(context: &SystemContext<'_>, relation: &Relation, at: u16) -> Values {
    [
        table(context, relation),
        vec![("column_name", text(&relation.columns[usize::from(at)].name))],
    ]
    .concat()
}

fn udt(context: &SystemContext<'_>, type_oid: u32) -> Values {
    named(context, type_oid)
        .into_iter()
        .filter(|(name, _)| *name != "data_type")
        .collect()
}

pub(super) fn generated_columns(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in tables_of(context, OWNER_ONLY) {
        for (_, generated) in relation.live_columns().filter(|(_, column)| column.generated) {
            for read in columns_read(context, relation, generated.default.as_deref().unwrap_or_default()) {
                rows.row(
                    column(context, relation, read)
                        .into_iter()
                        .chain([("dependent_column", text(&generated.name))]),
                );
            }
        }
    }
}

pub(super) fn column_domains(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context).filter(|relation| matches!(relation.word(), "table" | "view")) {
        for (at, own) in relation.live_columns() {
            if let Some(domain) = own
                .domain
                .and_then(|id| context.catalog.types.get(&id))
                .filter(|domain| is_mine(context, domain.owner))
            {
                rows.row(
                    [
                        qualified(context, DOMAIN, domain.schema, &domain.name),
                        column(context, relation, at),
                    ]
                    .concat(),
                );
            }
        }
    }
}

pub(super) fn column_types(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in tables_of(context, OWNER_ONLY) {
        for (at, own) in relation.live_columns() {
            rows.row([udt(context, own.ty.oid), column(context, relation, at)].concat());
        }
    }
}

pub(super) fn constraint_tables(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        for constraint in &relation.constraints {
            let used = match &constraint.kind {
                ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } => relation.id,
                ConstraintKind::Foreign { table, .. } => *table,
                ConstraintKind::Check { .. } | ConstraintKind::Exclusion { .. } => continue,
            };
            if let Some(used) = context
                .catalog
                .relations
                .get(&used)
                .filter(|used| is_mine(context, used.owner))
            {
                rows.row(
                    [
                        table(context, used),
                        qualified(context, CONSTRAINT, relation.schema, &constraint.name),
                    ]
                    .concat(),
                );
            }
        }
    }
}

pub(super) fn domain_constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    for domain in own_types(context) {
        for check in domain.checks() {
            let names = [
                qualified(context, CONSTRAINT, domain.schema, &check.name),
                qualified(context, DOMAIN, domain.schema, &domain.name),
            ];
            rows.row(
                names
                    .concat()
                    .into_iter()
                    .chain([("is_deferrable", text("NO")), ("initially_deferred", text("NO"))]),
            );
        }
    }
}

pub(super) fn domain_types(rows: &mut Builder, context: &SystemContext<'_>) {
    for own in own_types(context).filter(|own| is_mine(context, own.owner)) {
        if let UserTypeKind::Domain(domain) = &own.kind {
            rows.row(
                [
                    udt(context, declared_base(domain).oid),
                    qualified(context, DOMAIN, own.schema, &own.name),
                ]
                .concat(),
            );
        }
    }
}

/// Shows each view, by its names and its query, with each relation that it reads.
fn each_read(context: &SystemContext<'_>, mut visit: impl FnMut(Values, &str, &Relation)) {
    for view in user(context).filter(|relation| relation.kind == RelationKind::View) {
        let query = view.view.as_deref().unwrap_or_default();
        let read = stored::relations_of(context.catalog, context.session, query).unwrap_or_default();
        for used in tables_of(context, OWNER_ONLY).filter(|used| used.id != view.id && read.contains(&used.id)) {
            visit(
                qualified(
                    context,
                    ["view_catalog", "view_schema", "view_name"],
                    view.schema,
                    &view.name,
                ),
                query,
                used,
            );
        }
    }
}

pub(super) fn view_tables(rows: &mut Builder, context: &SystemContext<'_>) {
    each_read(context, |view, _, used| rows.row([view, table(context, used)].concat()));
}

pub(super) fn view_columns(rows: &mut Builder, context: &SystemContext<'_>) {
    each_read(context, |view, query, used| {
        for (at, _) in used.live_columns() {
            if stored::uses_column(context.catalog, context.session, query, used.id, at).unwrap_or(false) {
                rows.row([view.clone(), column(context, used, at)].concat());
            }
        }
    });
}
