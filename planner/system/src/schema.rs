//! Schemas, relations and comments: pg_namespace, pg_class, pg_description, and the views that list relations.

use storage::Datum;

use super::builder::{Builder, access, id, is_system_view, maybe, text};
use super::calls::last_value;
use super::{SystemContext, attributes, constraints, deparse, partition, query, statistics};
use crate::SqlResult;
use crate::catalog::{
    ConstraintKind, Index, Relation, RelationKind, ReplicaIdentity, Schema, UserType, ViewCheck, acl,
};

/// OID of the access method `heap`; psql shows tables by it.
const HEAP: u32 = 2;
/// OID of the access method `btree`.
pub(super) const BTREE: u32 = 403;

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    match name {
        "pg_namespace" => namespaces(rows, context),
        "pg_class" => classes(rows, context),
        "pg_attribute" => attributes::attributes(rows, context),
        "pg_attrdef" => attributes::defaults(rows, context),
        "pg_index" => constraints::indexes(rows, context),
        "pg_constraint" => {
            constraints::constraints(rows, context);
            super::triggers::constraints(rows, context);
        }
        "pg_sequence" => sequences(rows, context),
        "pg_description" => descriptions(rows, context),
        "pg_tables" => tables(rows, context),
        "pg_views" => views(rows, context),
        "pg_matviews" => materialized_views(rows, context),
        "pg_indexes" => index_definitions(rows, context),
        "pg_inherits" => partition::inherits(rows, context),
        "pg_partitioned_table" => partition::partitioned_tables(rows, context),
        _ => return false,
    }
    true
}

/// The relations of the session's database and the system ones, as far as the scan wants them.
pub(super) fn visible<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = &'a Relation> {
    let database = context.catalog.session_database(context.session);
    let relations = &context.catalog.relations;
    let all = context.only.is_none().then(|| relations.values());
    let some = context.only.iter().flatten().filter_map(|id| relations.get(id));
    (all.into_iter().flatten().chain(some))
        .map(AsRef::as_ref)
        .filter(move |relation| {
            context
                .catalog
                .schemas
                .get(&relation.schema)
                .is_some_and(|schema| schema.database == database || schema.database == 0)
        })
}

pub(super) fn user<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = &'a Relation> {
    visible(context).filter(|relation| relation.kind != RelationKind::System)
}

/// The domains and enums of the session's database.
pub(super) fn own_types<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = &'a UserType> {
    let database = context.catalog.session_database(context.session);
    let types = context.catalog.types.values().map(AsRef::as_ref);
    types.filter(move |user: &&UserType| {
        let schema = context.catalog.schemas.get(&user.schema);
        schema.is_some_and(|schema| schema.database == database)
    })
}

pub(super) fn schema_name(context: &SystemContext<'_>, schema: u32) -> Datum {
    maybe(context.catalog.schemas.get(&schema).map(|schema| &schema.name))
}

pub(super) fn role_name(context: &SystemContext<'_>, role: u32) -> Datum {
    maybe(context.catalog.roles.get(&role).map(|role| &role.name))
}

fn namespaces(rows: &mut Builder, context: &SystemContext<'_>) {
    let database = context.catalog.session_database(context.session);
    for schema in context
        .catalog
        .schemas
        .values()
        .filter(|schema| schema.database == database || schema.database == 0)
    {
        rows.row([
            ("oid", id(schema.id)),
            ("nspname", text(&schema.name)),
            ("nspowner", id(schema.owner)),
            (
                "nspacl",
                access(context.catalog, schema.acl.as_ref().filter(|_| schema.database != 0)),
            ),
        ]);
    }
}

fn relation_kind(relation: &Relation) -> &'static str {
    match relation.kind {
        RelationKind::Table if relation.is_materialized() => "m",
        RelationKind::Table if relation.is_partitioned() => "p",
        RelationKind::Table => "r",
        RelationKind::View => "v",
        RelationKind::Sequence => "S",
        RelationKind::Composite => "c",
        // PostgreSQL's catalogs are tables; information_schema and pg_tables and the like are views.
        RelationKind::System if is_system_view(relation) => "v",
        RelationKind::System => "r",
    }
}

fn persistence(context: &SystemContext<'_>, relation: &Relation) -> &'static str {
    let schema = context.catalog.schemas.get(&relation.schema);
    if schema.is_some_and(Schema::is_temporary) {
        "t"
    } else {
        "p"
    }
}

/// Options of a table or view, as `pg_class.reloptions` has them.
fn options(relation: &Relation) -> Datum {
    let mut options = Vec::new();
    options.extend(
        relation
            .lock_granularity
            .map(|granularity| format!("lock_granularity={}", granularity.name())),
    );
    if !relation.shard_key.is_empty() {
        let name = |at: &u16| deparse::quote_ident(&relation.columns[usize::from(*at)].name).to_string();
        let names: Vec<String> = relation.shard_key.iter().map(name).collect();
        options.push(format!("{}={}", Relation::SHARD_KEY_OPTION, names.join(", ")));
    }
    options.extend(relation.check_option.map(|check| match check {
        ViewCheck::Local => "check_option=local".to_owned(),
        ViewCheck::Cascaded => "check_option=cascaded".to_owned(),
    }));
    for (name, value) in [
        ("security_barrier", relation.row_security.barrier),
        ("security_invoker", relation.row_security.invoker),
    ] {
        options.extend(value.map(|value| format!("{name}={value}")));
    }
    option_list(options)
}

fn option_list(options: Vec<String>) -> Datum {
    match options.is_empty() {
        true => Datum::Null,
        false => Datum::array(crate::types::oid::TEXT, options.iter().map(text).collect()),
    }
}

/// Whether a table has triggers, or is at either end of a foreign key. PostgreSQL has triggers for that, and psql lists foreign keys only of
/// tables that say so.
fn has_triggers(context: &SystemContext<'_>, relation: &Relation) -> bool {
    let mut kinds = relation.constraints.iter().map(|constraint| &constraint.kind);
    context
        .catalog
        .relations
        .get(&relation.id)
        .is_some_and(|table| !context.catalog.triggers_of(table).is_empty())
        || context.catalog.referencing.contains_key(&relation.id)
        || kinds.any(|kind| matches!(kind, ConstraintKind::Foreign { .. }))
}

fn has_partitions(context: &SystemContext<'_>, table: &Relation, index: &Index) -> bool {
    let children = context.catalog.children_of(table.id).iter();
    let children = children.filter_map(|child| context.catalog.relations.get(child));
    children
        .flat_map(|child| &child.indexes)
        .any(|own| own.origin.parent == Some(index.id))
}

/// Whether a catalog table has the same rows in every database.
fn is_shared(relation: &Relation) -> bool {
    let shared = [
        "pg_auth",
        "pg_database",
        "pg_db_role_setting",
        "pg_parameter_acl",
        "pg_sh",
        "pg_tablespace",
    ];
    relation.kind == RelationKind::System
        && !is_system_view(relation)
        && shared.iter().any(|prefix| relation.name.starts_with(prefix))
}

fn classes(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in visible(context) {
        let checks = relation
            .constraints
            .iter()
            .filter(|one| matches!(one.kind, ConstraintKind::Check { .. }))
            .count()
            + relation.closed_columns().count();
        let kind = relation_kind(relation);
        rows.row([
            ("oid", id(relation.id)),
            ("relname", text(&relation.name)),
            ("relnamespace", id(relation.schema)),
            (
                "reltype",
                id(if relation.kind == RelationKind::Sequence {
                    0
                } else {
                    relation.id
                }),
            ),
            ("relowner", id(relation.owner)),
            ("relam", id(if matches!(kind, "r" | "m") { HEAP } else { 0 })),
            (
                "relfilenode",
                id(if matches!(kind, "r" | "m" | "S") {
                    relation.id
                } else {
                    0
                }),
            ),
            ("relpages", statistics::page_count(relation)),
            ("reltuples", statistics::row_count(relation)),
            ("relisshared", Datum::Bool(is_shared(relation))),
            ("relhasindex", Datum::Bool(!relation.indexes.is_empty())),
            ("relpersistence", text(persistence(context, relation))),
            ("relkind", text(kind)),
            ("relnatts", Datum::Int2(attributes::columns_of(relation).len() as i16)),
            ("relchecks", Datum::Int2(checks as i16)),
            ("relhasrules", Datum::Bool(relation.view.is_some())),
            ("relhastriggers", Datum::Bool(has_triggers(context, relation))),
            ("relrowsecurity", Datum::Bool(relation.row_security.is_enabled)),
            ("relforcerowsecurity", Datum::Bool(relation.row_security.is_forced)),
            ("relispopulated", Datum::Bool(!relation.is_unpopulated)),
            (
                "relreplident",
                text(match relation.replica_identity {
                    None if relation.kind == RelationKind::Table => "d",
                    None | Some(ReplicaIdentity::Nothing) => "n",
                    Some(ReplicaIdentity::Full) => "f",
                    Some(ReplicaIdentity::Index(_)) => "i",
                }),
            ),
            ("relispartition", Datum::Bool(relation.is_partition())),
            ("reloptions", options(relation)),
            ("relacl", access(context.catalog, relation.acl.as_ref())),
            (
                "relhassubclass",
                Datum::Bool(!context.catalog.children_of(relation.id).is_empty()),
            ),
            (
                "relpartbound",
                maybe(planner_binder::partition::text::bound(
                    context.catalog,
                    context.session,
                    relation,
                )),
            ),
        ]);
        for index in &relation.indexes {
            rows.row([
                ("oid", id(index.id)),
                ("relname", text(&index.name)),
                ("relnamespace", id(relation.schema)),
                ("relowner", id(relation.owner)),
                ("relam", id(index.shown_method().0)),
                (
                    "reloptions",
                    option_list(
                        deparse::index_parameters(index)
                            .iter()
                            .map(|(name, value)| format!("{name}={value}"))
                            .collect(),
                    ),
                ),
                ("relfilenode", id(if relation.is_partitioned() { 0 } else { index.id })),
                ("reltuples", statistics::entry_count(relation, index)),
                ("relhassubclass", Datum::Bool(has_partitions(context, relation, index))),
                ("relpersistence", text(persistence(context, relation))),
                ("relkind", text(if relation.is_partitioned() { "I" } else { "i" })),
                ("relispartition", Datum::Bool(index.origin.parent.is_some())),
                ("relnatts", Datum::Int2((index.keys.len() + index.include.len()) as i16)),
                ("relispopulated", Datum::Bool(true)),
                ("relreplident", text("n")),
            ]);
        }
    }
}

/// OID of what has none of its own: the default of a column, the condition of a domain.
pub(super) fn part_oid(owner: u32, position: u16) -> u32 {
    owner.wrapping_add((u32::from(position) + 1) << 20)
}

fn sequences(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        if let Some(sequence) = &relation.sequence {
            rows.row([
                ("seqrelid", id(relation.id)),
                ("seqtypid", id(sequence.ty.oid)),
                ("seqstart", Datum::Int8(sequence.start)),
                ("seqincrement", Datum::Int8(sequence.increment)),
                ("seqmax", Datum::Int8(sequence.max)),
                ("seqmin", Datum::Int8(sequence.min)),
                ("seqcache", Datum::Int8(sequence.cache)),
                ("seqcycle", Datum::Bool(sequence.cycle)),
            ]);
        }
    }
}

/// Comments: (object, catalog it is in, column number, text).
pub(crate) fn comments<'a>(context: &'a SystemContext<'_>) -> Vec<(u32, &'static str, i32, &'a str)> {
    let mut comments = Vec::new();
    let database = context.catalog.session_database(context.session);
    let is_here = |schema: u32| {
        context
            .catalog
            .schemas
            .get(&schema)
            .is_some_and(|schema| schema.database == database)
    };
    for schema in context.catalog.schemas.values().filter(|schema| is_here(schema.id)) {
        comments.extend(
            schema
                .comment
                .as_deref()
                .map(|comment| (schema.id, "pg_namespace", 0, comment)),
        );
        let extension = schema.vector_extension.zip(schema.vector_comment.as_deref());
        comments.extend(extension.map(|(id, comment)| (id, "pg_extension", 0, comment)));
        comments.extend(
            schema
                .extensions
                .iter()
                .filter_map(|installed| Some((installed.id, "pg_extension", 0, installed.comment.as_deref()?))),
        );
    }
    let routines = context
        .catalog
        .routines
        .values()
        .filter(|routine| is_here(routine.schema));
    let of_routines = routines.map(|routine| (routine.id, "pg_proc", 0, routine.comment.as_deref()));
    let of_types = own_types(context).map(|user| (user.id, "pg_type", 0, user.comment.as_deref()));
    let all = of_routines.chain(of_types);
    comments.extend(all.filter_map(|(id, class, number, comment)| Some((id, class, number, comment?))));
    for relation in visible(context) {
        comments.extend(
            relation
                .comment
                .as_deref()
                .map(|comment| (relation.id, "pg_class", 0, comment)),
        );
        for (position, column) in relation.live_columns() {
            let number = i32::from(position) + 1;
            comments.extend(
                column
                    .comment
                    .as_deref()
                    .map(|comment| (relation.id, "pg_class", number, comment)),
            );
        }
        for index in &relation.indexes {
            comments.extend(
                index
                    .comment
                    .as_deref()
                    .map(|comment| (index.id, "pg_class", 0, comment)),
            );
        }
        let triggers = relation
            .triggers
            .own
            .iter()
            .map(|own| (own.id, "pg_trigger", &own.comment));
        let policies = relation
            .row_security
            .policies
            .iter()
            .map(|own| (own.id, "pg_policy", &own.comment));
        comments.extend(
            triggers
                .chain(policies)
                .filter_map(|(id, class, comment)| Some((id, class, 0, comment.as_deref()?))),
        );
        for constraint in &relation.constraints {
            comments.extend(
                constraint
                    .comment
                    .as_deref()
                    .map(|comment| (constraint.id, "pg_constraint", 0, comment)),
            );
        }
    }
    comments
}

/// OID of a system catalog by name.
pub(crate) fn catalog_oid(name: &str) -> u32 {
    super::relations()
        .iter()
        .find(|relation| relation.name == name)
        .map_or(0, |relation| relation.id)
}

fn descriptions(rows: &mut Builder, context: &SystemContext<'_>) {
    for (object, class, number, comment) in comments(context) {
        rows.row([
            ("objoid", id(object)),
            ("classoid", id(catalog_oid(class))),
            ("objsubid", Datum::Int4(number)),
            ("description", text(comment)),
        ]);
    }
}

fn tables(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in visible(context).filter(|relation| matches!(relation_kind(relation), "r" | "p")) {
        rows.row([
            ("schemaname", schema_name(context, relation.schema)),
            ("tablename", text(&relation.name)),
            ("tableowner", role_name(context, relation.owner)),
            ("hasindexes", Datum::Bool(!relation.indexes.is_empty())),
            ("rowsecurity", Datum::Bool(relation.row_security.is_enabled)),
            ("hastriggers", Datum::Bool(has_triggers(context, relation))),
        ]);
    }
}

fn views(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context).filter(|relation| relation.kind == RelationKind::View) {
        rows.row([
            ("schemaname", schema_name(context, relation.schema)),
            ("viewname", text(&relation.name)),
            ("viewowner", role_name(context, relation.owner)),
            (
                "definition",
                maybe(query::of_view(context.catalog, context.session, relation, false).map(|text| format!("{text};"))),
            ),
        ]);
    }
}

fn materialized_views(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context).filter(|relation| relation.is_materialized()) {
        rows.row([
            ("schemaname", schema_name(context, relation.schema)),
            ("matviewname", text(&relation.name)),
            ("matviewowner", role_name(context, relation.owner)),
            ("hasindexes", Datum::Bool(!relation.indexes.is_empty())),
            ("ispopulated", Datum::Bool(!relation.is_unpopulated)),
            (
                "definition",
                maybe(query::of_view(context.catalog, context.session, relation, false).map(|text| format!("{text};"))),
            ),
        ]);
    }
}

fn index_definitions(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        for index in &relation.indexes {
            rows.row([
                ("schemaname", schema_name(context, relation.schema)),
                ("tablename", text(&relation.name)),
                ("indexname", text(&index.name)),
                (
                    "indexdef",
                    text(deparse::index(context.catalog, context.session, relation, index, false)),
                ),
            ]);
        }
    }
}

/// pg_sequences
pub(super) fn sequence_parameters(rows: &mut Builder, context: &SystemContext<'_>) -> SqlResult<()> {
    let role = context.session.current_user_oid();
    for relation in user(context) {
        if let Some(sequence) = &relation.sequence {
            let last = match context.catalog.may(role, relation.guarded(), acl::SELECT | acl::USAGE) {
                true => last_value(context.session, relation)?,
                false => Datum::Null,
            };
            rows.row([
                ("schemaname", schema_name(context, relation.schema)),
                ("sequencename", text(&relation.name)),
                ("sequenceowner", role_name(context, relation.owner)),
                ("data_type", id(sequence.ty.oid)),
                ("start_value", Datum::Int8(sequence.start)),
                ("min_value", Datum::Int8(sequence.min)),
                ("max_value", Datum::Int8(sequence.max)),
                ("increment_by", Datum::Int8(sequence.increment)),
                ("cycle", Datum::Bool(sequence.cycle)),
                ("cache_size", Datum::Int8(sequence.cache)),
                ("last_value", last),
            ]);
        }
    }
    Ok(())
}
