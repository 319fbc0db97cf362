//! The views of constraints. The standard counts NOT NULL among the checks.

use storage::Datum;

use super::{Values, database, tables_of, yes_no};
use crate::builder::{Builder, maybe, text};
use crate::catalog::acl::Privileges;
use crate::catalog::{Constraint, ConstraintKind, Deferral, ReferentialAction, Relation, RelationKind, UserTypeKind};
use crate::constraints::{constrained_columns, key_columns, supporting_index};
use crate::schema::{own_types, schema_name, user};
use crate::visibility::{ON_COLUMNS, ON_CONSTRAINTS, OWNER_ONLY, is_granted};
use crate::{SystemContext, deparse, expression};

fn all<'a>(context: &'a SystemContext<'_>, wanted: Privileges) -> impl Iterator<Item = (&'a Relation, &'a Constraint)> {
    tables_of(context, wanted).flat_map(|table| table.constraints.iter().map(move |constraint| (table, constraint)))
}

/// Each NOT NULL of a table: the name that it is shown under, and the column's.
fn not_nulls<'a>(
    context: &'a SystemContext<'_>,
    wanted: Privileges,
) -> impl Iterator<Item = (&'a Relation, String, &'a str)> {
    let tables = tables_of(context, wanted).filter(|table| table.kind == RelationKind::Table);
    tables.flat_map(|table| {
        table
            .live_columns()
            .filter(|(_, column)| column.not_null)
            .map(move |(at, column)| {
                (
                    table,
                    format!("{}_{}_{}_not_null", table.schema, table.id, at + 1),
                    column.name.as_str(),
                )
            })
    })
}

fn constraint_name(context: &SystemContext<'_>, schema: u32, name: &str) -> Values {
    vec![
        ("constraint_catalog", database(context)),
        ("constraint_schema", schema_name(context, schema)),
        ("constraint_name", text(name)),
    ]
}

/// The names of a constraint in `schema`, and of a table.
fn with_table(context: &SystemContext<'_>, schema: u32, name: &str, table: &Relation) -> Values {
    let mut values = constraint_name(context, schema, name);
    values.extend([
        ("table_catalog", database(context)),
        ("table_schema", schema_name(context, table.schema)),
        ("table_name", text(&table.name)),
    ]);
    values
}

pub(super) fn table_constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    let mut add = |table: &Relation, name: &str, kind: &str, deferral: Deferral, nulls_distinct: Option<bool>| {
        rows.row(with_table(context, table.schema, name, table).into_iter().chain([
            ("constraint_type", text(kind)),
            ("is_deferrable", yes_no(deferral != Deferral::Never)),
            ("initially_deferred", yes_no(deferral == Deferral::Deferred)),
            ("enforced", text("YES")),
            ("nulls_distinct", nulls_distinct.map_or(Datum::Null, yes_no)),
        ]));
    };
    for (table, constraint) in all(context, ON_CONSTRAINTS) {
        let (kind, unique) = match constraint.kind {
            ConstraintKind::PrimaryKey { .. } => ("PRIMARY KEY", None),
            ConstraintKind::Exclusion { .. } => continue,
            ConstraintKind::Unique { index } => ("UNIQUE", table.indexes.iter().find(|own| own.id == index)),
            ConstraintKind::Check { .. } => ("CHECK", None),
            ConstraintKind::Foreign { .. } => ("FOREIGN KEY", None),
        };
        add(
            table,
            &constraint.name,
            kind,
            constraint.deferral,
            unique.map(|index| !index.nulls_not_distinct),
        );
    }
    for (table, name, _) in not_nulls(context, ON_CONSTRAINTS) {
        add(table, &name, "CHECK", Deferral::Never, None);
    }
}

pub(super) fn key_column_usage(rows: &mut Builder, context: &SystemContext<'_>) {
    for (table, constraint) in all(context, ON_COLUMNS) {
        let in_parent = match &constraint.kind {
            ConstraintKind::Check { .. } => continue,
            kind if crate::constraints::is_on_expression(table, kind) => continue,
            ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } | ConstraintKind::Exclusion { .. } => {
                Vec::new()
            }
            ConstraintKind::Foreign { table, referenced, .. } => {
                let keys = supporting_index(context.catalog, *table, referenced)
                    .map(key_columns)
                    .unwrap_or_default();
                referenced
                    .iter()
                    .filter_map(|column| keys.iter().position(|key| key == column))
                    .collect()
            }
        };
        let number = |at: usize| Datum::Int4(at as i32 + 1);
        for (at, position) in constrained_columns(context, table, &constraint.kind)
            .into_iter()
            .enumerate()
        {
            rows.row(
                with_table(context, table.schema, &constraint.name, table)
                    .into_iter()
                    .chain([
                        ("column_name", text(&table.columns[usize::from(position)].name)),
                        ("ordinal_position", number(at)),
                        (
                            "position_in_unique_constraint",
                            in_parent.get(at).copied().map_or(Datum::Null, number),
                        ),
                    ]),
            );
        }
    }
}

pub(super) fn constraint_column_usage(rows: &mut Builder, context: &SystemContext<'_>) {
    let constraints = user(context).flat_map(|table| table.constraints.iter().map(move |own| (table, own)));
    for (relation, constraint) in constraints {
        let (table, columns) = match &constraint.kind {
            ConstraintKind::Foreign { table, referenced, .. } => match context.catalog.relations.get(table) {
                Some(parent) => (parent.as_ref(), referenced.clone()),
                None => continue,
            },
            kind => (relation, constrained_columns(context, relation, kind)),
        };
        if !is_granted(context, table.guarded(), OWNER_ONLY) {
            continue;
        }
        for position in columns {
            let column = ("column_name", text(&table.columns[usize::from(position)].name));
            rows.row(
                with_table(context, relation.schema, &constraint.name, table)
                    .into_iter()
                    .chain([column]),
            );
        }
    }
}

fn rule(action: ReferentialAction) -> Datum {
    text(match action {
        ReferentialAction::NoAction => "NO ACTION",
        ReferentialAction::Restrict => "RESTRICT",
        ReferentialAction::Cascade => "CASCADE",
        ReferentialAction::SetNull => "SET NULL",
        ReferentialAction::SetDefault => "SET DEFAULT",
    })
}

pub(super) fn referential_constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    for (relation, constraint) in all(context, ON_CONSTRAINTS) {
        let ConstraintKind::Foreign {
            table,
            referenced,
            on_delete,
            on_update,
            match_full,
            ..
        } = &constraint.kind
        else {
            continue;
        };
        let supporting = supporting_index(context.catalog, *table, referenced).map(|index| index.id);
        // A unique index without a constraint has no name here.
        let unique = context.catalog.relations.get(table).and_then(|parent| {
            let key = parent.constraints.iter().find(|known| {
                matches!(known.kind, ConstraintKind::PrimaryKey { index } | ConstraintKind::Unique { index }
                    if Some(index) == supporting)
            });
            key.map(|key| (parent.schema, &key.name))
        });
        rows.row(
            constraint_name(context, relation.schema, &constraint.name)
                .into_iter()
                .chain([
                    (
                        "unique_constraint_catalog",
                        unique.map_or(Datum::Null, |_| database(context)),
                    ),
                    (
                        "unique_constraint_schema",
                        unique.map_or(Datum::Null, |(schema, _)| schema_name(context, schema)),
                    ),
                    ("unique_constraint_name", maybe(unique.map(|(_, name)| name))),
                    ("match_option", text(if *match_full { "FULL" } else { "NONE" })),
                    ("update_rule", rule(*on_update)),
                    ("delete_rule", rule(*on_delete)),
                ]),
        );
    }
}

pub(super) fn check_constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    // The copies that children have of a check are one row.
    let mut checks = std::collections::BTreeSet::new();
    for (table, constraint) in all(context, OWNER_ONLY) {
        if matches!(constraint.kind, ConstraintKind::Check { .. }) {
            let definition = deparse::constraint(context.catalog, context.session, table, constraint, false);
            checks.insert((
                table.schema,
                constraint.name.clone(),
                definition.trim_start_matches("CHECK ").to_owned(),
            ));
        }
    }
    let role = context.session.current_user_oid();
    for user in own_types(context).filter(|user| context.catalog.has_role(role, user.owner)) {
        let UserTypeKind::Domain(domain) = &user.kind else {
            continue;
        };
        for check in &domain.checks {
            let condition =
                expression::over_value(context.catalog, context.session, domain.base, &check.expression, false);
            checks.insert((user.schema, check.name.clone(), format!("({condition})")));
        }
    }
    checks.extend(
        not_nulls(context, OWNER_ONLY)
            .map(|(table, name, column)| (table.schema, name, format!("{column} IS NOT NULL"))),
    );
    for (schema, name, clause) in checks {
        rows.row(
            constraint_name(context, schema, &name)
                .into_iter()
                .chain([("check_clause", text(clause))]),
        );
    }
}
