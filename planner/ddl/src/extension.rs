//! CREATE and DROP EXTENSION. All extensions come with the server.

use sqlparser::ast::{Ident, ObjectName};

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, parts};
use crate::catalog::extension::Installed;
use crate::catalog::registry::Object;
use crate::catalog::system::{
    EXTENSION_NAME, STATEMENTS_EXTENSION_NAME, VECTOR_EXTENSION_NAME, VECTOR_EXTENSION_VERSION,
};
use crate::catalog::{IndexKey, Schema};
use crate::parse::ddl::CreateExtension;
use crate::types::extension::Extension;
use crate::types::function as functions;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn create_extension(&self, create: &CreateExtension) -> SqlResult<()> {
        let name = fold(&create.name);
        let is_there = match name.as_str() {
            EXTENSION_NAME | "plpgsql" => true,
            VECTOR_EXTENSION_NAME => self.catalog().vector_schema(&*self.context.session).is_some(),
            other => self.installed(other).is_some(),
        };
        if is_there {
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
        if let Some(extension) = Extension::named(&name) {
            return self.install(extension, create).await;
        }
        // Set-up scripts written for PostgreSQL create it, with or without IF NOT EXISTS.
        if name == STATEMENTS_EXTENSION_NAME {
            let message = format!("extension \"{name}\" is built into schema pg_catalog, skipping");
            self.notice(SqlState::DUPLICATE_OBJECT, message);
            return Ok(());
        }
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("extension \"{name}\" is not available"),
        )
        .hint("The view pg_available_extensions lists those that are built in."))
    }

    fn installed(&self, name: &str) -> Option<(&Schema, &Installed)> {
        self.catalog()
            .extension(&*self.context.session, Extension::named(name)?)
    }

    /// The schema that a new extension goes to.
    fn extension_home(&self, create: &CreateExtension, offered: &str) -> SqlResult<Schema> {
        if let Some(version) = create.version.as_ref().filter(|version| *version != offered) {
            let message = format!(
                "extension \"{}\" has no installation script nor update path for version \"{version}\"",
                fold(&create.name)
            );
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        self.check_in_database(crate::catalog::acl::CREATE)?;
        let name: Vec<Ident> = create.schema.iter().chain([&create.name]).cloned().collect();
        let (schema, _) = self.target(&name.into())?;
        if schema.database == 0 || schema.is_temporary() {
            return Err(SqlError::unsupported(format_args!(
                "an extension in schema {}",
                schema.name
            )));
        }
        Ok(schema.clone())
    }

    async fn install(&self, extension: Extension, create: &CreateExtension) -> SqlResult<()> {
        let mut home = self.extension_home(create, extension.facts().version)?;
        for function in functions::all()
            .iter()
            .filter(|function| Extension::owning(function.oid) == Some(extension))
        {
            let own = self
                .catalog()
                .routines_named(&*self.context.session, Some(&home.name), function.name);
            if own.iter().any(|own| own.args == function.args) {
                let message = format!("function \"{}\" already exists with same argument types", function.name);
                return Err(SqlError::new(SqlState("42723"), message));
            }
        }
        for name in extension
            .types()
            .iter()
            .filter_map(|ty| crate::types::info(*ty))
            .map(|info| info.name)
        {
            self.check_type_free(home.id, name)?;
        }
        home.extensions.push(Installed {
            extension,
            id: self.allocate_oid().await?,
            comment: None,
        });
        self.put(Object::Schema(home))
    }

    /// What calls a function of an extension, or is indexed with its operator class.
    pub(super) fn users_of_extension(&self, home: &Schema, extension: Extension) -> SqlResult<Vec<Dependent>> {
        let is_member = |name: &String| {
            let all = functions::by_name(name);
            !all.is_empty()
                && all
                    .iter()
                    .all(|function| Extension::owning(function.oid) == Some(extension))
        };
        let mut users =
            self.definitions_with(|text| Ok(crate::stored::References::of(text)?.built_in.iter().any(is_member)))?;
        for info in extension.types().iter().filter_map(|ty| crate::types::info(*ty)) {
            users.extend(self.users_of_type(info.oid, home.id, info.name)?);
        }
        for table in self.catalog().relations.values() {
            let uses_it =
                |key: &IndexKey| key.class.and_then(|class| Extension::owning(class.facts().oid)) == Some(extension);
            let indexes = table.indexes.iter().filter(|index| match extension {
                Extension::BtreeGist => {
                    (0..index.keys.len()).any(|key| super::index_classes::needs_btree_gist(index, key))
                }
                Extension::BtreeGin if index.declared.access_method.is_some() => false,
                _ => index.keys.iter().any(uses_it),
            });
            users.extend(indexes.map(|index| Dependent::Index(table.clone(), index.clone())));
        }
        // Every database has the members under the same names.
        let is_near = |schema: u32| {
            self.catalog()
                .schemas
                .get(&schema)
                .is_some_and(|other| other.database == home.database)
        };
        users.retain(|user| user.schema().is_none_or(is_near));
        Ok(users)
    }

    /// Takes the extensions among `doomed` from a schema that stays.
    pub(super) fn remove_extensions(&self, home: &Schema, doomed: &[Dependent]) -> SqlResult<()> {
        let mut home = home.clone();
        for one in doomed {
            match one {
                Dependent::Schema(schema) if schema.id == home.id => return Ok(()),
                Dependent::VectorExtension(schema) if schema.id == home.id => {
                    (home.vector_extension, home.vector_comment) = (None, None)
                }
                Dependent::Extension(_, gone) => home.extensions.retain(|installed| installed.id != gone.id),
                _ => {}
            }
        }
        self.put(Object::Schema(home))
    }

    async fn create_vector_extension(&self, create: &CreateExtension) -> SqlResult<()> {
        let (schema, name) = (
            self.extension_home(create, VECTOR_EXTENSION_VERSION)?,
            fold(&create.name),
        );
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
            ..schema
        }))
    }

    pub(super) fn comment_extension(&self, name: &str, comment: Option<String>) -> SqlResult<()> {
        if let Some((home, found)) = self.installed(name) {
            self.check_owned(home.owner, "extension", name)?;
            let mut home = home.clone();
            home.extensions
                .iter_mut()
                .filter(|installed| installed.id == found.id)
                .for_each(|installed| installed.comment.clone_from(&comment));
            return self.put(Object::Schema(home));
        }
        // Old dumps repeat the comment that it has.
        if name == "plpgsql" && comment.as_deref() == Some("PL/pgSQL procedural language") {
            return Ok(());
        }
        if [EXTENSION_NAME, STATEMENTS_EXTENSION_NAME, "plpgsql"].contains(&name) {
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
            vector_comment: comment,
            ..home.clone()
        }))
    }

    pub(super) async fn drop_extensions(&self, names: &[ObjectName], if_exists: bool, cascade: bool) -> SqlResult<()> {
        let mut doomed = Vec::new();
        for name in names {
            let name = parts(name)?.join(".");
            if let Some((home, installed)) = self.installed(&name) {
                self.check_owned(home.owner, "extension", &name)?;
                doomed.push(Dependent::Extension(home.clone(), installed.clone()));
                continue;
            }
            let home = self.catalog().vector_schema(&*self.context.session);
            let message = format!("extension \"{name}\" does not exist");
            match home.filter(|_| name == VECTOR_EXTENSION_NAME) {
                Some(home) => {
                    self.check_owned(home.owner, "extension", &name)?;
                    doomed.push(Dependent::VectorExtension(home.clone()));
                }
                None if [EXTENSION_NAME, STATEMENTS_EXTENSION_NAME, "plpgsql"].contains(&name.as_str()) => {
                    return Err(SqlError::unsupported(format_args!("DROP EXTENSION {name}")));
                }
                None if if_exists => self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping")),
                None => return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message)),
            }
        }
        self.drop_all(doomed, cascade).await
    }
}
