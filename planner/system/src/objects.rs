//! Databases and roles: pg_database, pg_authid, pg_roles, pg_user, pg_auth_members, pg_tablespace.

use storage::Datum;

use super::SystemContext;
use super::builder::{Builder, access, id, maybe, oids, text};
use super::schema::catalog_oid;
use crate::catalog::role::READ_ALL_DATA;
use crate::catalog::{BOOTSTRAP_ROLE, REPLICAS_SETTING, Role, SettingList};
use crate::types::oid;

/// OID of the tablespace `pg_default`.
const PG_DEFAULT: u32 = 1663;
/// OID of the tablespace `pg_global`.
const PG_GLOBAL: u32 = 1664;
/// PostgreSQL's number of the encoding UTF8.
const UTF8: i32 = 6;

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    match name {
        "pg_database" => databases(rows, context),
        "pg_authid" => authorizations(rows, context),
        "pg_roles" => roles(rows, context),
        "pg_user" | "pg_shadow" => users(rows, context),
        "pg_group" => groups(rows, context),
        "pg_shdescription" => descriptions(rows, context),
        "pg_auth_members" => members(rows, context),
        "pg_default_acl" => default_acls(rows, context),
        "pg_db_role_setting" => settings(rows, context),
        "pg_tablespace" => {
            for (number, name) in [(PG_DEFAULT, "pg_default"), (PG_GLOBAL, "pg_global")] {
                rows.row([
                    ("oid", id(number)),
                    ("spcname", text(name)),
                    ("spcowner", id(BOOTSTRAP_ROLE)),
                ]);
            }
        }
        _ => return false,
    }
    true
}

fn databases(rows: &mut Builder, context: &SystemContext<'_>) {
    for database in context.catalog.databases.values() {
        rows.row([
            ("oid", id(database.id)),
            ("datname", text(&database.name)),
            ("datdba", id(database.owner)),
            ("encoding", Datum::Int4(UTF8)),
            ("datlocprovider", text("c")),
            ("datallowconn", Datum::Bool(true)),
            ("datconnlimit", Datum::Int4(-1)),
            ("dattablespace", id(PG_DEFAULT)),
            ("datcollate", text("C")),
            ("datctype", text("C")),
            ("datacl", access(context.catalog, database.acl.as_ref())),
        ]);
    }
}

/// Verifiers are shown to those who may read `pg_authid` itself, and not through another's view of it.
fn password(role: &Role, context: &SystemContext<'_>) -> Datum {
    let me = context.session.current_user_oid();
    maybe(
        role.password
            .as_ref()
            .filter(|_| context.catalog.has_role(me, READ_ALL_DATA)),
    )
}

/// The columns that `pg_authid` and `pg_roles` share.
fn attributes(role: &Role) -> [(&'static str, Datum); 10] {
    let limit = role.connection_limit.map_or(-1, |limit| limit as i32);
    [
        ("oid", id(role.id)),
        ("rolname", text(&role.name)),
        ("rolsuper", Datum::Bool(role.superuser)),
        ("rolinherit", Datum::Bool(!role.no_inherit)),
        ("rolcreaterole", Datum::Bool(role.create_role)),
        ("rolcreatedb", Datum::Bool(role.create_database)),
        ("rolcanlogin", Datum::Bool(role.login)),
        ("rolbypassrls", Datum::Bool(role.bypasses_rls())),
        ("rolconnlimit", Datum::Int4(limit)),
        (
            "rolvaliduntil",
            role.valid_until.map_or(Datum::Null, Datum::TimestampTz),
        ),
    ]
}

fn authorizations(rows: &mut Builder, context: &SystemContext<'_>) {
    for role in context.catalog.roles.values() {
        rows.row(
            attributes(role)
                .into_iter()
                .chain([("rolpassword", password(role, context))]),
        );
    }
}

fn roles(rows: &mut Builder, context: &SystemContext<'_>) {
    for role in context.catalog.roles.values() {
        rows.row(attributes(role).into_iter().chain([
            ("rolpassword", text("********")),
            ("rolconfig", role.settings.get(&0).map_or(Datum::Null, assignments)),
        ]));
    }
}

fn users(rows: &mut Builder, context: &SystemContext<'_>) {
    for role in context.catalog.roles.values().filter(|role| role.login) {
        rows.row([
            ("usename", text(&role.name)),
            ("usesysid", id(role.id)),
            ("usecreatedb", Datum::Bool(role.create_database)),
            ("usesuper", Datum::Bool(role.superuser)),
            ("usebypassrls", Datum::Bool(role.bypasses_rls())),
            ("passwd", text("********")),
            ("valuntil", role.valid_until.map_or(Datum::Null, Datum::TimestampTz)),
            ("useconfig", role.settings.get(&0).map_or(Datum::Null, assignments)),
        ]);
    }
}

/// Those of this database; nothing refers to their numbers.
fn default_acls(rows: &mut Builder, context: &SystemContext<'_>) {
    let here = context.catalog.session_database(context.session);
    let roles = context.catalog.roles.values();
    let known = roles.flat_map(|role| role.default_acls.iter().map(|known| (role.id, known)));
    for (number, (role, known)) in known.enumerate() {
        let is_there = known.schema == 0 || context.catalog.schemas.contains_key(&known.schema);
        if known.database != here || !is_there {
            continue;
        }
        rows.row([
            ("oid", id(number as u32 + 1)),
            ("defaclrole", id(role)),
            ("defaclnamespace", id(known.schema)),
            ("defaclobjtype", text(known.class.letter())),
            ("defaclacl", access(context.catalog, Some(&known.acl))),
        ]);
    }
}

/// Settings as PostgreSQL lists them: `work_mem=4MB`.
fn assignments(settings: &SettingList) -> Datum {
    let texts = settings.iter().map(|(name, value)| text(format!("{name}={value}")));
    Datum::array(oid::TEXT, texts.collect())
}

fn settings(rows: &mut Builder, context: &SystemContext<'_>) {
    let databases = context.catalog.databases.values();
    let of_databases = databases.map(|database| {
        let replicas = database
            .replicas
            .map(|count| (REPLICAS_SETTING.to_owned(), count.to_string()));
        (
            database.id,
            0,
            database
                .settings
                .iter()
                .cloned()
                .chain(replicas)
                .collect::<SettingList>(),
        )
    });
    let of_roles = context.catalog.roles.values().flat_map(|role| {
        let settings = role.settings.iter();
        settings.map(|(database, settings)| (*database, role.id, settings.clone()))
    });
    // Those of a database that was dropped are nobody's.
    let is_there = |id: u32| id == 0 || context.catalog.databases.contains_key(&id);
    for (database, role, settings) in of_databases.chain(of_roles) {
        if !settings.is_empty() && is_there(database) {
            rows.row([
                ("setdatabase", id(database)),
                ("setrole", id(role)),
                ("setconfig", assignments(&settings)),
            ]);
        }
    }
}

fn members(rows: &mut Builder, context: &SystemContext<'_>) {
    for role in context.catalog.roles.values() {
        for group in context.catalog.groups_of(role) {
            rows.row([
                ("roleid", id(group)),
                ("member", id(role.id)),
                (
                    "grantor",
                    id(role.grantors.get(&group).copied().unwrap_or(BOOTSTRAP_ROLE)),
                ),
                ("admin_option", Datum::Bool(role.admin_of.contains(&group))),
            ]);
        }
    }
}

fn groups(rows: &mut Builder, context: &SystemContext<'_>) {
    let roles = || context.catalog.roles.values();
    for group in roles().filter(|role| !role.login) {
        let members = roles().filter(|role| role.member_of.contains(&group.id));
        rows.row([
            ("groname", text(&group.name)),
            ("grosysid", id(group.id)),
            ("grolist", oids(members.map(|role| role.id))),
        ]);
    }
}

fn descriptions(rows: &mut Builder, context: &SystemContext<'_>) {
    let databases = context.catalog.databases.values();
    let databases = databases.map(|database| ("pg_database", database.id, &database.comment));
    let roles = context.catalog.roles.values();
    for (class, object, comment) in databases.chain(roles.map(|role| ("pg_authid", role.id, &role.comment))) {
        if let Some(comment) = comment {
            rows.row([
                ("objoid", id(object)),
                ("classoid", id(catalog_oid(class))),
                ("description", text(comment)),
            ]);
        }
    }
}
