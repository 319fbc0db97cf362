//! Columns and their defaults: pg_attribute, pg_attrdef.

use std::borrow::Cow;

use storage::Datum;

use super::builder::{Builder, id, letter, text};
use super::pg_type::Physical;
use super::schema::{part_oid, user, visible};
use super::{SystemContext, deparse, sequence_row};
use crate::catalog::{Column, Identity, Index, IndexSource, Relation, RelationKind};
use crate::{Type, catalog, parse, types};

/// The columns that a query of the relation has, dropped ones included.
pub(super) fn columns_of(relation: &Relation) -> Cow<'_, [Column]> {
    match relation.kind {
        RelationKind::Sequence => sequence_row(relation).columns.into(),
        RelationKind::Table | RelationKind::View | RelationKind::Composite | RelationKind::System => {
            relation.columns.as_slice().into()
        }
    }
}

/// The type that a column was declared with: its domain, if it has one.
pub(super) fn declared_type(column: &Column) -> Type {
    column.domain.map_or(column.ty, Type::new)
}

/// Whether a column has a default or a generation expression of its own.
pub(super) fn has_default(column: &Column) -> bool {
    column.has_default() && column.identity.is_none()
}

/// pg_attribute
pub(super) fn attributes(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in visible(context) {
        for (number, column) in (1..).zip(columns_of(relation).iter()) {
            attribute(rows, context, relation.id, number, column);
        }
        for index in &relation.indexes {
            for (number, column) in (1..).zip(index_columns(relation, index)) {
                attribute(rows, context, index.id, number, &column);
            }
        }
    }
}

fn attribute(rows: &mut Builder, context: &SystemContext<'_>, relation: u32, number: i16, column: &Column) {
    let physical = Physical::of(column.ty.oid);
    let ty = declared_type(column);
    let identity = match column.identity {
        Some(Identity::Always) => "a",
        Some(Identity::ByDefault) => "d",
        None => "",
    };
    rows.row([
        ("attrelid", id(relation)),
        ("attname", text(&column.name)),
        (
            "attacl",
            super::builder::access(context.catalog, column.column_acl.as_ref()),
        ),
        ("atttypid", id(if column.dropped { 0 } else { ty.oid })),
        ("attstattarget", Datum::Int4(if column.dropped { 0 } else { -1 })),
        ("attlen", Datum::Int2(physical.length)),
        ("attnum", Datum::Int2(number)),
        ("attndims", Datum::Int4(i32::from(types::element_of(ty.oid).is_some()))),
        ("attcacheoff", Datum::Int4(-1)),
        ("atttypmod", Datum::Int4(ty.modifier)),
        ("attbyval", Datum::Bool(physical.is_by_value())),
        ("attalign", letter(physical.align)),
        ("attstorage", letter(physical.storage)),
        ("attnotnull", Datum::Bool(column.not_null)),
        ("atthasdef", Datum::Bool(has_default(column))),
        ("atthasmissing", Datum::Bool(column.missing.is_some())),
        (
            "attmissingval",
            column
                .missing
                .as_deref()
                .map_or(Datum::Null, |value| array_text([value])),
        ),
        ("attidentity", text(identity)),
        ("attgenerated", text(if column.generated { "s" } else { "" })),
        ("attisdropped", Datum::Bool(column.dropped)),
        ("attislocal", Datum::Bool(!column.origin.is_only_inherited)),
        ("attinhcount", Datum::Int4(i32::from(column.origin.inherited))),
        ("attcollation", id(physical.collation)),
    ]);
}

/// The text of an array of values that are given as texts: what stands for a column of type `anyarray`.
pub(super) fn array_text<'a>(values: impl IntoIterator<Item = &'a str>) -> Datum {
    let array = Datum::array(types::oid::TEXT, values.into_iter().map(text).collect());
    let session = crate::eval::session::FixedSession::default();
    let written = types::to_text(Type::new(types::oid::TEXT_ARRAY), &array, &session);
    written.expect("an array of texts has a text").map_or(Datum::Null, text)
}

/// The keys of an index and its INCLUDE columns.
fn index_columns(relation: &Relation, index: &Index) -> Vec<Column> {
    let like = |name: String, position: u16| {
        let column = &relation.columns[usize::from(position)];
        Column {
            domain: column.domain,
            ..Column::new(name, column.ty)
        }
    };
    let keys = key_names(relation, index).into_iter().zip(&index.keys);
    let keys = keys.map(|(name, key)| match key.source {
        IndexSource::Column(position) => like(name, position),
        IndexSource::Expression(_) => Column::new(name, key.ty),
    });
    let included = index
        .include
        .iter()
        .map(|at| like(relation.columns[usize::from(*at)].name.clone(), *at));
    keys.chain(included).collect()
}

/// Names of an index's keys, made different from each other as PostgreSQL does: `expr`, `expr1`, ….
fn key_names(relation: &Relation, index: &Index) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for key in &index.keys {
        let base = match &key.source {
            IndexSource::Column(position) => relation.columns[*position as usize].name.clone(),
            IndexSource::Expression(text) => parse::parse_expression(text).map_or_else(
                |_| "expr".to_string(),
                |expression| catalog::expression_label(&expression),
            ),
        };
        names.push(catalog::distinct_label(&names, base));
    }
    names
}

/// pg_attrdef
pub(super) fn defaults(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        for (position, column) in relation.live_columns().filter(|(_, column)| has_default(column)) {
            rows.row([
                ("oid", id(part_oid(relation.id, position))),
                ("adrelid", id(relation.id)),
                ("adnum", Datum::Int2(position as i16 + 1)),
                (
                    "adbin",
                    text(deparse::default(context.catalog, context.session, relation, column)),
                ),
            ]);
        }
    }
}
