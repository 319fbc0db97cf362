//! What belongs to what: pg_depend, pg_rewrite, pg_extension, as far as tools put objects in order by them.
//!
//! pg_dump writes a view behind what it reads, because the view's rule depends on that; and it leaves out what belongs to an
//! extension that comes with the server. That is how PostgreSQL's own additions stay out of dumps, and so does schema
//! `cambium`.

use storage::Datum;

use super::SystemContext;
use super::builder::{Builder, id, text};
use super::routines::namespace;
use super::schema::{catalog_oid, schema_name, user, visible};
pub use crate::catalog::system::EXTENSION_NAME;
use crate::catalog::system::{STATEMENTS_EXTENSION_NAME, VECTOR_EXTENSION_NAME, VECTOR_EXTENSION_VERSION};
use crate::catalog::{BOOTSTRAP_ROLE, CAMBIUM_SCHEMA, OperatorClass, PG_CATALOG};
use crate::stored;
use crate::types::extension::Extension as Optional;
use crate::types::oid;

/// OID of extension `cambium`: the server's own schema and what is in it.
const EXTENSION: u32 = 13_002;

/// An extension that comes with the server.
struct Extension {
    id: u32,
    name: &'static str,
    version: &'static str,
    schema: u32,
    comment: &'static str,
}

const EXTENSIONS: [Extension; 3] = [
    Extension {
        id: 13_004,
        name: "plpgsql",
        version: "1.0",
        schema: PG_CATALOG,
        comment: "PL/pgSQL procedural language",
    },
    Extension {
        id: EXTENSION,
        name: EXTENSION_NAME,
        version: env!("CARGO_PKG_VERSION"),
        schema: CAMBIUM_SCHEMA,
        comment: "the server's own views and functions",
    },
    Extension {
        id: 13_003,
        name: STATEMENTS_EXTENSION_NAME,
        // Tools choose the columns that they ask for by it.
        version: "1.10",
        schema: PG_CATALOG,
        comment: "calls, time and rows of the statements that this node has run",
    },
];

/// Where no database has created it, its id and its schema are 0.
const VECTOR: Extension = Extension {
    id: 0,
    name: VECTOR_EXTENSION_NAME,
    version: VECTOR_EXTENSION_VERSION,
    schema: 0,
    comment: "the type vector, its distances and the index method hnsw",
};

/// All extensions, as the session's database has them.
fn available(context: &SystemContext<'_>) -> impl Iterator<Item = Extension> {
    let home = context.catalog.vector_schema(context.session);
    let (id, schema) = home
        .and_then(|home| Some((home.vector_extension?, home.id)))
        .unwrap_or_default();
    let optional = Optional::ALL.map(|extension| {
        let (id, schema) = context
            .catalog
            .extension(context.session, extension)
            .map_or((0, 0), |(home, installed)| (installed.id, home.id));
        Extension {
            id,
            schema,
            ..not_created(extension)
        }
    });
    EXTENSIONS
        .into_iter()
        .chain([Extension { id, schema, ..VECTOR }])
        .chain(optional)
}

fn not_created(extension: Optional) -> Extension {
    let facts = extension.facts();
    Extension {
        id: 0,
        name: facts.name,
        version: facts.version,
        schema: 0,
        comment: facts.comment,
    }
}

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    match name {
        "pg_depend" => {
            super::structure::fill(rows, context);
            sequences(rows, context);
            super::definitions::dependencies(rows, context);
            views(rows, context);
            extension_members(rows, context);
        }
        "pg_shdepend" => super::structure::on_roles(rows, context),
        "pg_rewrite" => rules(rows, context),
        "pg_extension" => available(context)
            .filter(|known| known.id != 0)
            .for_each(|known| extension(rows, &known)),
        "pg_available_extensions" => available(context).for_each(|known| {
            rows.row([
                ("name", text(known.name)),
                ("default_version", text(known.version)),
                (
                    "installed_version",
                    super::builder::maybe((known.id != 0).then_some(known.version)),
                ),
                ("comment", text(known.comment)),
            ]);
        }),
        "pg_available_extension_versions" => available(context).for_each(|known| {
            rows.row([
                ("name", text(known.name)),
                ("version", text(known.version)),
                ("installed", Datum::Bool(known.id != 0)),
                ("schema", schema_name(context, known.schema)),
                ("comment", text(known.comment)),
            ]);
        }),
        _ => return false,
    }
    true
}

/// The rows of `pg_available_extensions()`.
pub fn available_extensions() -> Vec<Vec<Datum>> {
    let row = |known: &Extension| vec![text(known.name), text(known.version), text(known.comment)];
    EXTENSIONS
        .iter()
        .chain([&VECTOR])
        .chain(&Optional::ALL.map(not_created))
        .map(row)
        .collect()
}

fn class(name: &str) -> Datum {
    id(catalog_oid(name))
}

fn sequences(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context) {
        let Some((table, column)) = relation.sequence.as_ref().and_then(|sequence| sequence.owned_by) else {
            continue;
        };
        let owner = context.catalog.relations.get(&table);
        let owner = owner.and_then(|owner| owner.columns.get(usize::from(column)));
        // An identity column's sequence is part of it, a serial one's only goes with it.
        let is_identity = owner.is_some_and(|owner| owner.identity.is_some());
        rows.row([
            ("classid", class("pg_class")),
            ("objid", id(relation.id)),
            ("refclassid", class("pg_class")),
            ("refobjid", id(table)),
            ("refobjsubid", Datum::Int4(i32::from(column) + 1)),
            ("deptype", text(if is_identity { "i" } else { "a" })),
        ]);
    }
}

/// The rule of a view has the view's OID: catalogs number their rows each for itself.
fn rules(rows: &mut Builder, context: &SystemContext<'_>) {
    for view in user(context).filter(|relation| relation.view.is_some()) {
        rows.row([
            ("oid", id(view.id)),
            ("rulename", text("_RETURN")),
            ("ev_class", id(view.id)),
            ("ev_type", text("1")),
            ("ev_enabled", text("O")),
            ("is_instead", Datum::Bool(true)),
        ]);
    }
}

/// A view's rule is part of the view, and reads other relations.
fn views(rows: &mut Builder, context: &SystemContext<'_>) {
    for view in user(context) {
        let Some(query) = view.view.as_deref() else {
            continue;
        };
        // A query that cannot be read any more depends on nothing; who uses the view will be told.
        let read = stored::relations_of(context.catalog, context.session, query).unwrap_or_default();
        let read = read
            .into_iter()
            .filter(|relation| *relation != view.id)
            .map(|relation| (relation, "n"));
        let mut read: Vec<(u32, &str)> = read.collect();
        read.sort_unstable();
        for (relation, kind) in [(view.id, "i")].into_iter().chain(read) {
            rows.row([
                ("classid", class("pg_rewrite")),
                ("objid", id(view.id)),
                ("refclassid", class("pg_class")),
                ("refobjid", id(relation)),
                ("deptype", text(kind)),
            ]);
        }
    }
}

fn extension(rows: &mut Builder, known: &Extension) {
    rows.row([
        ("oid", id(known.id)),
        ("extname", text(known.name)),
        ("extowner", id(BOOTSTRAP_ROLE)),
        ("extnamespace", id(known.schema)),
        ("extversion", text(known.version)),
    ]);
}

fn extension_members(rows: &mut Builder, context: &SystemContext<'_>) {
    let inside = visible(context).filter(|relation| relation.schema == CAMBIUM_SCHEMA);
    let members = inside.map(|relation| ("pg_class", relation.id));
    let functions = crate::functions::all()
        .iter()
        .filter(|function| namespace(function.name) == CAMBIUM_SCHEMA);
    let members = members.chain(functions.map(|function| ("pg_proc", function.oid)));
    let mut members: Vec<_> = [("pg_namespace", CAMBIUM_SCHEMA)]
        .into_iter()
        .chain(members)
        .map(|member| (EXTENSION, member))
        .collect();
    members.push((EXTENSIONS[0].id, ("pg_language", super::routines::PLPGSQL_LANGUAGE)));
    if let Some(extension) = context
        .catalog
        .vector_schema(context.session)
        .and_then(|home| home.vector_extension)
    {
        let classes = OperatorClass::ALL
            .map(OperatorClass::facts)
            .into_iter()
            .filter(|class| class.input == oid::VECTOR);
        let classes = classes.flat_map(|class| [("pg_opclass", class.oid), ("pg_opfamily", class.family)]);
        let types = [("pg_type", oid::VECTOR), ("pg_type", oid::VECTOR_ARRAY)];
        members.extend(classes.chain(types).map(|member| (extension, member)));
    }
    let classes = OperatorClass::ALL
        .map(OperatorClass::facts)
        .into_iter()
        .flat_map(|class| [("pg_opclass", class.oid), ("pg_opfamily", class.family)]);
    let operators = crate::functions::all_operators()
        .iter()
        .map(|operator| ("pg_operator", operator.oid));
    let built_in = crate::functions::all()
        .iter()
        .map(|function| ("pg_proc", function.oid))
        .chain(operators)
        .chain(crate::types::all().iter().map(|info| ("pg_type", info.oid)))
        .chain(classes);
    members.extend(built_in.filter_map(|member| {
        Some((
            context
                .catalog
                .extension(context.session, Optional::owning(member.1)?)?
                .1
                .id,
            member,
        ))
    }));
    for (extension, (catalog, member)) in members {
        rows.row([
            ("classid", class(catalog)),
            ("objid", id(member)),
            ("refclassid", class("pg_extension")),
            ("refobjid", id(extension)),
            ("deptype", text("e")),
        ]);
    }
}
