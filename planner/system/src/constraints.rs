//! Indexes and constraints: pg_index, pg_constraint.

use planner_binder::foreign_key::Key;
use storage::Datum;

use super::builder::{Builder, column_numbers, id, maybe, oid_vector, oids, text, vector};
use super::operator_classes::class_of_key;
use super::pg_type::Physical;
use super::schema::{own_types, part_oid, user};
use super::{SystemContext, expression, functions, stored};
use crate::bind::Purpose;
use crate::catalog::{
    Catalog, Constraint, ConstraintKind, Deferral, Index, IndexSource, ReferentialAction, Relation, UserTypeKind,
};

/// The columns among the keys of an index.
pub(super) fn key_columns(index: &Index) -> Vec<u16> {
    let columns = index.keys.iter().filter_map(|key| match key.source {
        IndexSource::Column(position) => Some(position),
        IndexSource::Expression(_) => None,
    });
    columns.collect()
}

/// The columns that an expression over a table's row reads, each once.
pub(super) fn columns_read(context: &SystemContext<'_>, table: &Relation, text: &str) -> Vec<u16> {
    // An expression that does not bind any more reads nothing; whoever writes to the table is told.
    let Ok(bound) = stored::expression_over(context.catalog, context.session, table, text, Purpose::Using, None) else {
        return Vec::new();
    };
    let mut columns = Vec::new();
    planner_binder::derive::for_each_read(&bound.expr, &[], &mut |read, _| {
        let found = bound
            .columns
            .iter()
            .find(|(at, id)| *id == read && !columns.contains(at));
        columns.extend(found.map(|(at, _)| *at));
    });
    columns
}

/// The columns that a constraint is about.
pub(super) fn constrained_columns(context: &SystemContext<'_>, table: &Relation, kind: &ConstraintKind) -> Vec<u16> {
    match kind {
        ConstraintKind::PrimaryKey { index }
        | ConstraintKind::Unique { index }
        | ConstraintKind::Exclusion { index } => {
            let index = table.indexes.iter().find(|candidate| candidate.id == *index);
            index.map(key_columns).unwrap_or_default()
        }
        ConstraintKind::Foreign { columns, .. } => columns.clone(),
        ConstraintKind::Check { expression } => columns_read(context, table, expression),
    }
}

/// The unique index of a parent that its foreign keys are looked up in.
pub(super) fn supporting_index<'a>(catalog: &'a Catalog, parent: u32, referenced: &[u16]) -> Option<&'a Index> {
    catalog.relations.get(&parent)?.indexes.iter().find(|index| {
        index.unique
            && !index.is_building
            && index.predicate.is_none()
            && index.keys.len() == referenced.len()
            && referenced.iter().all(|column| index.uses_column(*column))
    })
}

/// The expressions among the keys of an index or a partition key, with commas between; NULL if there are none.
pub(super) fn key_expressions<'a>(
    context: &SystemContext<'_>,
    table: &Relation,
    sources: impl Iterator<Item = &'a IndexSource>,
) -> Datum {
    let expressions = sources.filter_map(|source| match source {
        IndexSource::Expression(text) => Some(shown(context, table, text, Purpose::Index)),
        IndexSource::Column(_) => None,
    });
    maybe(expressions.reduce(|list, next| format!("{list}, {next}")))
}

fn shown(context: &SystemContext<'_>, table: &Relation, text: &str, purpose: Purpose) -> String {
    expression::over(context.catalog, context.session, table, text, purpose, false)
}

fn index_attributes(index: &Index) -> impl Iterator<Item = i16> {
    let keys = index.keys.iter().map(|key| match key.source {
        IndexSource::Column(position) => position as i16 + 1,
        IndexSource::Expression(_) => 0,
    });
    keys.chain(index.include.iter().map(|position| *position as i16 + 1))
}

/// pg_index
pub(super) fn indexes(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        for index in &relation.indexes {
            let keys = || index.keys.iter();
            let options = keys().map(|key| i16::from(key.descending) + 2 * i16::from(key.nulls_first));
            let predicate = index.predicate.as_ref();
            rows.row([
                ("indexrelid", id(index.id)),
                ("indrelid", id(relation.id)),
                ("indnatts", Datum::Int2((index.keys.len() + index.include.len()) as i16)),
                ("indnkeyatts", Datum::Int2(index.keys.len() as i16)),
                ("indisunique", Datum::Bool(index.unique)),
                ("indnullsnotdistinct", Datum::Bool(index.nulls_not_distinct)),
                ("indisprimary", Datum::Bool(relation.is_primary(index))),
                ("indisexclusion", Datum::Bool(index.is_exclusion())),
                (
                    "indisreplident",
                    Datum::Bool(relation.replica_identity == Some(crate::catalog::ReplicaIdentity::Index(index.id))),
                ),
                ("indimmediate", Datum::Bool(!index.deferrable)),
                (
                    "indisvalid",
                    Datum::Bool(context.catalog.is_valid_index(relation, index)),
                ),
                ("indisready", Datum::Bool(true)),
                ("indislive", Datum::Bool(true)),
                ("indkey", vector(index_attributes(index))),
                (
                    "indcollation",
                    oid_vector(keys().map(|key| Physical::of(key.ty.oid).collation)),
                ),
                (
                    "indclass",
                    oid_vector((0..index.keys.len()).map(|key| class_of_key(index, key))),
                ),
                ("indoption", vector(options)),
                (
                    "indexprs",
                    key_expressions(context, relation, keys().map(|key| &key.source)),
                ),
                (
                    "indpred",
                    maybe(predicate.map(|text| shown(context, relation, text, Purpose::IndexPredicate))),
                ),
            ]);
        }
    }
}

/// pg_constraint
pub(super) fn constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    domain_constraints(rows, context);
    for relation in user(context) {
        for (at, name) in relation.closed_columns() {
            rows.row(
                common(part_oid(relation.id, at), &name, relation.schema)
                    .into_iter()
                    .chain([
                        ("contype", text("c")),
                        ("conrelid", id(relation.id)),
                        ("conkey", column_numbers(&[at])),
                    ]),
            );
        }
        for constraint in &relation.constraints {
            let origin = &constraint.origin;
            let mut values = common(constraint.id, &constraint.name, relation.schema);
            values.extend([
                ("condeferrable", Datum::Bool(constraint.deferral != Deferral::Never)),
                ("condeferred", Datum::Bool(constraint.deferral == Deferral::Deferred)),
                ("convalidated", Datum::Bool(!constraint.is_unproven)),
                ("conrelid", id(relation.id)),
                ("conislocal", Datum::Bool(!origin.is_only_inherited)),
                ("coninhcount", Datum::Int4(i32::from(origin.inherited))),
                ("conparentid", id(origin.parent.unwrap_or(0))),
                ("conkey", key_numbers(context, relation, &constraint.kind)),
            ]);
            values.extend(of_kind(context, relation, constraint));
            rows.row(values);
        }
    }
}

/// The index of a unique or exclusion constraint that has expressions.
fn expression_index<'a>(table: &'a Relation, kind: &ConstraintKind) -> Option<&'a Index> {
    let mut indexes = table.indexes.iter();
    indexes.find(|index| kind.index() == Some(index.id) && index.has_expressions())
}

/// Whether a key has a part that is no column, so that the standard's views cannot describe it.
pub(super) fn is_on_expression(table: &Relation, kind: &ConstraintKind) -> bool {
    expression_index(table, kind).is_some() || Key::of(kind).is_some_and(|key| !key.paths.is_empty())
}

/// `conkey`, with zero for a part that is no column, as in PostgreSQL's exclusion constraints.
fn key_numbers(context: &SystemContext<'_>, table: &Relation, kind: &ConstraintKind) -> Datum {
    let numbers: Vec<i16> = match (expression_index(table, kind), Key::of(kind)) {
        (Some(index), _) => index_attributes(index).take(index.keys.len()).collect(),
        (_, Some(key)) => key
            .columns
            .iter()
            .enumerate()
            .map(|(part, at)| key.path(part).map_or(*at as i16 + 1, |_| 0))
            .collect(),
        _ => return column_numbers(&constrained_columns(context, table, kind)),
    };
    Datum::Array(std::sync::Arc::new(storage::Array {
        element_type: crate::types::oid::INT2,
        dimensions: vec![(numbers.len() as i32, 1)],
        elements: numbers.into_iter().map(Datum::Int2).collect(),
    }))
}

/// What every constraint has, unless a later value of the row says otherwise.
fn common(oid: u32, name: &str, schema: u32) -> Vec<(&'static str, Datum)> {
    vec![
        ("oid", id(oid)),
        ("conname", text(name)),
        ("connamespace", id(schema)),
        ("confupdtype", text(" ")),
        ("confdeltype", text(" ")),
        ("confmatchtype", text(" ")),
        ("conislocal", Datum::Bool(true)),
    ]
}

fn of_kind(context: &SystemContext<'_>, table: &Relation, constraint: &Constraint) -> Vec<(&'static str, Datum)> {
    let is_own = constraint.origin.parent.is_none();
    let key = |kind: &str, index: u32| {
        vec![
            ("contype", text(kind)),
            ("conindid", id(index)),
            ("connoinherit", Datum::Bool(is_own)),
        ]
    };
    match &constraint.kind {
        ConstraintKind::PrimaryKey { index } => key("p", *index),
        // Of this kind, pg_dump and psql show the definition. Of a unique constraint they would list the columns.
        ConstraintKind::Unique { index } if is_on_expression(table, &constraint.kind) => key("x", *index),
        ConstraintKind::Unique { index } => key("u", *index),
        ConstraintKind::Exclusion { index } => {
            let own = table.indexes.iter().filter(|own| own.id == *index);
            let keys = own.flat_map(|own| own.keys.iter().zip(&own.declared.operators));
            let operators =
                keys.map(|(key, symbol)| functions::operator_on(symbol, key.ty.oid).map_or(0, |operator| operator.oid));
            [key("x", *index), vec![("conexclop", oids(operators))]].concat()
        }
        ConstraintKind::Check { expression } => vec![
            ("contype", text("c")),
            ("connoinherit", Datum::Bool(constraint.origin.no_inherit)),
            ("conbin", text(shown(context, table, expression, Purpose::Check))),
        ],
        ConstraintKind::Foreign {
            columns,
            table: parent,
            referenced,
            on_delete,
            on_update,
            match_full,
            set_on_delete,
            ..
        } => {
            let index = supporting_index(context.catalog, *parent, referenced);
            let types = |table: &Relation, positions: &[u16]| -> Vec<u32> {
                positions
                    .iter()
                    .map(|at| table.columns[usize::from(*at)].ty.oid)
                    .collect()
            };
            let own = Key::of(&constraint.kind)
                .map(|key| key.types(table))
                .unwrap_or_default();
            let own: Vec<u32> = own.iter().map(|ty| ty.oid).collect();
            let set_columns: Vec<u16> = set_on_delete.iter().map(|at| columns[*at]).collect();
            let of_parent = context.catalog.relations.get(parent);
            let of_parent = of_parent.map_or_else(Vec::new, |parent| types(parent, referenced));
            let equal = |left: &[u32], right: &[u32]| oids(left.iter().zip(right).map(|(a, b)| equality(*a, *b)));
            vec![
                ("contype", text("f")),
                ("conindid", id(index.map_or(0, |index| index.id))),
                ("connoinherit", Datum::Bool(is_own && !table.is_partitioned())),
                ("confrelid", id(*parent)),
                ("confkey", column_numbers(referenced)),
                ("confupdtype", action(*on_update)),
                ("confdeltype", action(*on_delete)),
                ("confdelsetcols", column_numbers(&set_columns)),
                ("confmatchtype", text(if *match_full { "f" } else { "s" })),
                ("conpfeqop", equal(&of_parent, &own)),
                ("conppeqop", equal(&of_parent, &of_parent)),
                ("conffeqop", equal(&own, &own)),
            ]
        }
    }
}

/// The operator `=` between two types, or else that of the left one.
fn equality(left: u32, right: u32) -> u32 {
    let all = || functions::operators("=").iter();
    let exact = all().find(|operator| (operator.left, operator.right) == (left, right));
    let own = functions::equality(left).map(|function| function.oid);
    let found = exact.or_else(|| all().find(|operator| Some(operator.function) == own));
    found.map_or(0, |operator| operator.oid)
}

fn action(action: ReferentialAction) -> Datum {
    text(match action {
        ReferentialAction::NoAction => "a",
        ReferentialAction::Restrict => "r",
        ReferentialAction::Cascade => "c",
        ReferentialAction::SetNull => "n",
        ReferentialAction::SetDefault => "d",
    })
}

fn domain_constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    for user in own_types(context) {
        let UserTypeKind::Domain(domain) = &user.kind else {
            continue;
        };
        for (check, position) in domain.checks.iter().zip(0..) {
            let condition =
                expression::over_value(context.catalog, context.session, domain.base, &check.expression, false);
            rows.row(
                common(part_oid(user.id, position), &check.name, user.schema)
                    .into_iter()
                    .chain([
                        ("contype", text("c")),
                        ("convalidated", Datum::Bool(!check.is_unproven)),
                        ("contypid", id(user.id)),
                        ("conbin", text(condition)),
                    ]),
            );
        }
    }
}
