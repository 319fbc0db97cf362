//! CREATE DATABASE, ALTER DATABASE with options, CREATE SCHEMA, and whether a database is in use.

use std::time::{Duration, Instant};

use sqlparser::ast::Ident;
use storage::Datum;
use txn::ShardSet;

use super::Ddl;
use super::names::{fold, ident_position};
use crate::catalog::registry::Object;
use crate::catalog::{Acl, Database, FIRST_DATABASE, REPLICAS_SETTING, RelationKind, Schema, acl};
use crate::parse::ddl::{AlterDatabase, CreateDatabase, CreateSchema, DatabaseChange, DatabaseOption, SettingChange};
use crate::{Severity, SqlError, SqlResult, SqlState};

/// How long DROP DATABASE waits for sessions to leave, as in PostgreSQL.
const LEAVING_MAX: Duration = Duration::from_secs(5);
/// Between two looks at who is still there.
const LEAVING_PAUSE: Duration = Duration::from_millis(20);

/// Options of PostgreSQL's that every database has, with the values they have here, and whether ALTER DATABASE knows them.
const FIXED: &[(&str, &[&str], bool)] = &[
    // Both are empty, as a new database is.
    ("template", &["template0", "template1"], false),
    ("encoding", &["UTF8", "UTF-8", "unicode", "6"], false),
    ("locale", &["C", "POSIX"], false),
    ("lc_collate", &["C", "POSIX"], false),
    ("lc_ctype", &["C", "POSIX"], false),
    ("locale_provider", &["libc"], false),
    ("tablespace", &["pg_default"], false),
    ("allow_connections", &["true", "on", "1"], true),
    ("connection_limit", &["-1"], true),
    ("is_template", &["false", "off", "0"], true),
];

/// What options ask for.
#[derive(Default)]
struct Wishes {
    owner: Option<u32>,
    /// `Some(None)`: as many as the cluster's settings say.
    replicas: Option<Option<u32>>,
}

impl Ddl<'_> {
    pub(super) async fn create_database(&self, create: &CreateDatabase) -> SqlResult<()> {
        let name = fold(&create.name);
        let wishes = self.wishes(&create.options, true)?;
        if let Some(existing) = self.catalog().database(&name) {
            let message = format!("database \"{name}\" already exists");
            if self.restores_first_database(create, existing) {
                self.notice(SqlState::DUPLICATE_DATABASE, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, message));
        }
        self.check_may_create_databases("permission denied to create database")?;
        let owner = wishes.owner.unwrap_or_else(|| self.owner());
        let database = Database {
            id: self.allocate_oid().await?,
            name,
            owner,
            acl: None,
            comment: None,
            settings: Vec::new(),
            replicas: wishes.replicas.flatten(),
        };
        self.context.transaction.found_shards(database.shard_set()).await?;
        let public = Schema {
            id: self.allocate_oid().await?,
            database: database.id,
            name: "public".into(),
            owner,
            acl: Some(Acl::open_schema(owner)),
            comment: Some("standard public schema".into()),
            vector_extension: None,
            vector_comment: None,
            extensions: Vec::new(),
        };
        self.put(Object::Database(database))?;
        self.put(Object::Schema(public))?;
        Ok(())
    }

    /// Whether this is how a dump creates the database that a new cluster has already, and that is still empty.
    fn restores_first_database(&self, create: &CreateDatabase, existing: &Database) -> bool {
        let catalog = self.catalog();
        let has_option = |name: &str| create.options.iter().any(|option| fold(&option.name) == name);
        let mut schemas = catalog.schemas.values().filter(|schema| schema.database == existing.id);
        existing.id == FIRST_DATABASE
            && has_option("template")
            && !has_option("owner")
            && !has_option("replicas")
            && catalog.is_superuser(self.owner())
            && schemas.all(|schema| catalog.inside(schema.id).next().is_none())
    }

    pub(super) async fn alter_database(&self, alter: &AlterDatabase) -> SqlResult<()> {
        let replicas = |value: Option<String>| {
            let name = Ident::new("replicas");
            [DatabaseOption { name, value }]
        };
        match &alter.change {
            DatabaseChange::Setting(SettingChange::Set(name, values)) if name == REPLICAS_SETTING => {
                self.alter_database_options(&alter.name, &replicas(Some(values.join(","))))
                    .await
            }
            DatabaseChange::Setting(SettingChange::Reset(name)) if name == REPLICAS_SETTING => {
                self.alter_database_options(&alter.name, &replicas(None)).await
            }
            DatabaseChange::RenameTo(name) => self.rename_database(&alter.name, fold(name)).await,
            DatabaseChange::Options(options) => self.alter_database_options(&alter.name, options).await,
            DatabaseChange::OwnerTo(role) => self.alter_database_owner(self.database_named(&alter.name)?, role),
            DatabaseChange::Setting(change) => self.alter_database_setting(&alter.name, change),
        }
    }

    async fn rename_database(&self, old: &Ident, name: String) -> SqlResult<()> {
        let database = self.database_named(old)?;
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &database.name));
        }
        self.check_may_create_databases("permission denied to rename database")?;
        if self.catalog().database(&name).is_some() {
            return Err(SqlError::new(
                SqlState::DUPLICATE_DATABASE,
                format!("database \"{name}\" already exists"),
            ));
        }
        if database.name == self.context.session.current_database() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "current database cannot be renamed",
            ));
        }
        self.await_unused(&database.name, false).await?;
        self.put(Object::Database(Database {
            name,
            ..database.clone()
        }))
    }

    /// ALTER DATABASE … WITH options. A table says by its id in which shards it lies, so only a database without tables can
    /// change that. One that is being created meanwhile stays where it was begun.
    async fn alter_database_options(&self, name: &Ident, options: &[DatabaseOption]) -> SqlResult<()> {
        let mut database = self.database_named(name)?.clone();
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &database.name));
        }
        if let Some(replicas) = self.wishes(options, false)?.replicas
            && replicas != database.replicas
        {
            self.check_without_tables(&database)
                .map_err(|error| error.at(options.first().and_then(|option| ident_position(&option.name))))?;
            database.replicas = replicas;
            self.context.transaction.found_shards(database.shard_set()).await?;
            self.put(Object::Database(database))?;
        }
        Ok(())
    }

    /// 55006 while others use a database, unless they leave it in a moment, which `is_forced` has them do.
    pub(super) async fn await_unused(&self, database: &str, is_forced: bool) -> SqlResult<()> {
        if is_forced {
            for session in self.sessions_in(database).await {
                let session = [Datum::Int4(session)];
                self.context.session.catalog_call("pg_terminate_backend", &session)?;
            }
        }
        let end = Instant::now() + LEAVING_MAX;
        loop {
            let count = self.sessions_in(database).await.len();
            if count == 0 {
                return Ok(());
            }
            if Instant::now() >= end {
                let message = format!("database \"{database}\" is being accessed by other users");
                return Err(SqlError::new(SqlState::OBJECT_IN_USE, message).detail(match count {
                    1 => "There is 1 other session using the database.".to_owned(),
                    count => format!("There are {count} other sessions using the database."),
                }));
            }
            tokio::time::sleep(LEAVING_PAUSE).await;
        }
    }

    async fn sessions_in(&self, database: &str) -> Vec<i32> {
        let mut sessions = self.context.session.activities().await;
        sessions.retain(|session| session.database == database);
        sessions.iter().map(|session| session.pid).collect()
    }

    fn check_without_tables(&self, database: &Database) -> SqlResult<()> {
        let catalog = self.catalog();
        let is_in = |schema: u32| {
            let schema = catalog.schemas.get(&schema);
            schema.is_some_and(|schema| schema.database == database.id && !schema.is_temporary())
        };
        let mut tables = catalog.relations.values();
        match tables.find(|relation| relation.kind == RelationKind::Table && is_in(relation.schema)) {
            None => Ok(()),
            Some(table) => Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot change the number of replicas of a database that has tables",
            )
            .detail(format!("Database \"{}\" has table \"{}\".", database.name, table.name))
            .hint("Create another database with that number of replicas, and copy this one with pg_dump.")),
        }
    }

    fn wishes(&self, options: &[DatabaseOption], is_new: bool) -> SqlResult<Wishes> {
        let mut wishes = Wishes::default();
        for (place, option) in options.iter().enumerate() {
            let name = fold(&option.name);
            let error = |code, message: String| Err(SqlError::new(code, message).at(ident_position(&option.name)));
            if options[..place].iter().any(|earlier| fold(&earlier.name) == name) {
                return error(SqlState::SYNTAX_ERROR, "conflicting or redundant options".into());
            }
            let fixed = FIXED
                .iter()
                .find(|(fixed, _, can_change)| *fixed == name && (is_new || *can_change));
            match (name.as_str(), option.value.as_deref()) {
                ("replicas", value) => {
                    let replicas = replicas(value).map_err(|error| error.at(ident_position(&option.name)))?;
                    wishes.replicas = Some(replicas);
                }
                // Dumps of the first release ask for it.
                ("lc_ctype", Some(value)) if is_new && value.eq_ignore_ascii_case("C.UTF-8") => {
                    let message = format!("the database has lc_ctype \"C\" instead of \"{value}\"");
                    let warning = SqlError::new(SqlState::WARNING, message);
                    let detail = "Case conversion and character classes know ASCII letters only.";
                    self.tell(Severity::Warning, warning.detail(detail));
                }
                ("owner", None) if is_new => {}
                ("owner", Some(role)) if is_new => wishes.owner = Some(self.new_owner(role)?),
                (_, value) => match fixed {
                    None => {
                        let message = format!("option \"{name}\" not recognized");
                        return error(SqlState::SYNTAX_ERROR, message);
                    }
                    Some((_, values, _)) => {
                        if let Some(value) = value
                            && !values.iter().any(|known| known.eq_ignore_ascii_case(value))
                        {
                            let message = format!("{name} \"{value}\" of a database is not supported");
                            return error(SqlState::FEATURE_NOT_SUPPORTED, message)
                                .map_err(|error| error.hint(format!("It is \"{}\" for all databases.", values[0])));
                        }
                    }
                },
            }
        }
        Ok(wishes)
    }

    pub(super) async fn create_schema(&self, create: &CreateSchema) -> SqlResult<()> {
        let owner = self.new_owner_of(&create.owner)?;
        let name = create.name.as_ref().map_or_else(|| self.role_name(&create.owner), fold);
        if name.starts_with("pg_") {
            return Err(
                SqlError::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
                    .detail("The prefix \"pg_\" is reserved for system schemas."),
            );
        }
        let database = self.catalog().session_database(&*self.context.session);
        if self.catalog().schema(database, &name).is_some() {
            let message = format!("schema \"{name}\" already exists");
            if create.if_not_exists {
                self.notice(SqlState::DUPLICATE_SCHEMA, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::DUPLICATE_SCHEMA, message));
        }
        self.check_in_database(acl::CREATE)?;
        let id = self.allocate_oid().await?;
        self.put(Object::Schema(Schema {
            id,
            database,
            name,
            owner,
            acl: None,
            comment: None,
            vector_extension: None,
            vector_comment: None,
            extensions: Vec::new(),
        }))?;
        Ok(())
    }
}

/// The number of replicas that an option says; `None` is DEFAULT.
fn replicas(value: Option<&str>) -> SqlResult<Option<u32>> {
    let Some(value) = value else { return Ok(None) };
    let number: i64 = value
        .parse()
        .map_err(|_| SqlError::new(SqlState::SYNTAX_ERROR, "replicas requires an integer value"))?;
    let set = u32::try_from(number).ok().and_then(ShardSet::with_replicas);
    set.map(ShardSet::replicas).ok_or_else(|| {
        SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("invalid number of replicas: {number}"),
        )
        .hint("Rows can be kept 1, 3, 5 or 7 times.")
    })
}
