//! CREATE and DROP EXTENSION. All extensions come with the server; `vector` is the only one that a database can be without.

use sqlparser::ast::{Ident, ObjectName};

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, parts};
use crate::catalog::Schema;
use crate::catalog::registry::Object;
use crate::catalog::system::{
    EXTENSION_NAME, STATEMENTS_EXTENSION_NAME, VECTOR_EXTENSION_NAME, VECTOR_EXTENSION_VERSION,
};
use crate::parse::ddl::CreateExtension;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn create_extension(&self, create: &CreateExtension) -> SqlResult<()> {
        let name = fold(&create.name);
        if name == EXTENSION_NAME
            || name == "plpgsql"
            || name == VECTOR_EXTENSION_NAME && self.catalog().vector_schema(&*self.context.session).is_some()
        {
            let message = format!("extension \"{name}\" already exists");
            if !create.if_not_exists {
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
            }
            self.notice(SqlState::DUPLICATE_OBJECT, format!("{message}, skipping"));
            return Ok(());
        }
        if name == VECTOR_EXTENSION_NAME {
            return self.create_vector_extension(create).await;
        }
        // Set-up scripts written for PostgreSQL create it, with or without IF NOT EXISTS.
        if name == STATEMENTS_EXTENSION_NAME {
            let message = format!("extension \"{name}\" is built into schema pg_catalog, skipping");
            self.notice(SqlState::DUPLICATE_OBJECT, message);
            return Ok(());
        }
        let hint = match name.as_str() {
            "pgcrypto" => "gen_random_uuid(), md5(), sha224(), sha256(), sha384() and sha512() are built in.",
            "uuid-ossp" => "gen_random_uuid() is built in, and gives what uuid_generate_v4() does.",

            "citext" => "Compare lower(x), and index it: CREATE UNIQUE INDEX ON t (lower(x)).",
            "hstore" => "Use jsonb.",
            _ => "Nothing but what is built in can be used.",
        };
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("extension \"{name}\" is not available"),
        )
        .hint(hint))
    }

    async fn create_vector_extension(&self, create: &CreateExtension) -> SqlResult<()> {
        if let Some(version) = create
            .version
            .as_ref()
            .filter(|version| *version != VECTOR_EXTENSION_VERSION)
        {
            let message =
                format!("extension \"vector\" has no installation script nor update path for version \"{version}\"");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        self.check_in_database(crate::catalog::acl::CREATE)?;
        let name: Vec<Ident> = create
            .schema
            .iter()
            .cloned()
            .chain([Ident::new(VECTOR_EXTENSION_NAME)])
            .collect();
        let (schema, name) = self.target(&name.into())?;
        if schema.database == 0 || schema.is_temporary() {
            return Err(SqlError::unsupported(format_args!(
                "an extension in schema {}",
                schema.name
            )));
        }
        let session = &*self.context.session;
        if self.catalog().user_type(session, Some(&schema.name), &name).is_some() || self.is_taken(schema.id, &name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                "type \"vector\" already exists",
            ));
        }
        let vector_extension = Some(self.allocate_oid().await?);
        self.put(Object::Schema(Schema {
            vector_extension,
            ..schema.clone()
        }))
    }

    pub(super) fn comment_extension(&self, name: &str, vector_comment: Option<String>) -> SqlResult<()> {
        if [EXTENSION_NAME, STATEMENTS_EXTENSION_NAME].contains(&name) {
            return Err(SqlError::unsupported(format_args!("COMMENT ON EXTENSION {name}")));
        }
        let home = self.catalog().vector_schema(&*self.context.session);
        let home = home.filter(|_| name == VECTOR_EXTENSION_NAME);
        let home = home.ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("extension \"{name}\" does not exist"),
            )
        })?;
        self.check_owned(home.owner, "extension", name)?;
        self.put(Object::Schema(Schema {
            vector_comment,
            ..home.clone()
        }))
    }

    pub(super) async fn drop_extensions(&self, names: &[ObjectName], if_exists: bool, cascade: bool) -> SqlResult<()> {
        let mut doomed = None;
        for name in names {
            let name = parts(name)?.join(".");
            let home = self.catalog().vector_schema(&*self.context.session);
            let message = format!("extension \"{name}\" does not exist");
            match home.filter(|_| name == VECTOR_EXTENSION_NAME) {
                Some(home) => {
                    self.check_owned(home.owner, "extension", &name)?;
                    doomed = Some(Dependent::VectorExtension(home.clone()));
                }
                None if [EXTENSION_NAME, STATEMENTS_EXTENSION_NAME].contains(&name.as_str()) => {
                    return Err(SqlError::unsupported(format_args!("DROP EXTENSION {name}")));
                }
                None if if_exists => self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping")),
                None => return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message)),
            }
        }
        self.drop_all(doomed.into_iter().collect(), cascade).await
    }
}
