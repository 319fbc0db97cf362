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
use crate::catalog::system::STATEMENTS_EXTENSION_NAME;
use crate::catalog::{BOOTSTRAP_ROLE, CAMBIUM_SCHEMA, PG_CATALOG};
use crate::stored;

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

const EXTENSIONS: [Extension; 2] = [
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
        "pg_extension" => EXTENSIONS.iter().for_each(|known| extension(rows, known)),
        "pg_available_extensions" => EXTENSIONS.iter().for_each(|known| {
            rows.row([
                ("name", text(known.name)),
                ("default_version", text(known.version)),
                ("installed_version", text(known.version)),
                ("comment", text(known.comment)),
            ]);
        }),
        "pg_available_extension_versions" => EXTENSIONS.iter().for_each(|known| {
            rows.row([
                ("name", text(known.name)),
                ("version", text(known.version)),
                ("installed", Datum::Bool(true)),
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
    EXTENSIONS.iter().map(row).collect()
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
    for (catalog, member) in [("pg_namespace", CAMBIUM_SCHEMA)].into_iter().chain(members) {
        rows.row([
            ("classid", class(catalog)),
            ("objid", id(member)),
            ("refclassid", class("pg_extension")),
            ("refobjid", id(EXTENSION)),
            ("deptype", text("e")),
        ]);
    }
}
