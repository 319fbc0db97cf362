//! CREATE TYPE, CREATE DOMAIN, ALTER TYPE, and their DROP: composite types, enums, domains.

use sqlparser::ast::{Ident, ObjectName};

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, ident_position};

use crate::catalog::registry::Object;
use crate::catalog::user_type::{LABEL_BASE, LABEL_GAP};
use crate::catalog::{Column, Domain, RelationKind, Schema, UserType, UserTypeKind};
use crate::parse::ddl::{AlterType, Attribute, CreateDomain, CreateType, LabelPosition, TypeChange, TypeDefinition};
use crate::types::{self, oid, user};
use crate::{SqlError, SqlResult, SqlState, stored};

/// Longest label of an enum in bytes, as in PostgreSQL.
const LABEL_BYTES_MAX: usize = 63;

impl Ddl<'_> {
    pub(super) async fn create_type(&self, create: &CreateType) -> SqlResult<()> {
        let (schema, name) = self.target(&create.name)?;
        self.check_type_free(schema.id, &name)?;
        match &create.definition {
            TypeDefinition::Composite(attributes) => self.create_composite(schema, name, attributes).await,
            TypeDefinition::Enum(labels) => {
                let labels = self.labels(labels)?;
                self.put_type(schema, name, user::ENUM, UserTypeKind::Enum { labels })
                    .await
            }
        }
    }

    /// 42710 if a type of this name exists: every relation has a row type of its name.
    pub(super) fn check_type_free(&self, schema: u32, name: &str) -> SqlResult<()> {
        let key = (schema, name.to_string());
        let catalog = self.catalog();
        if catalog.type_names.contains_key(&key) || catalog.names.contains_key(&key) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                format!("type \"{name}\" already exists"),
            ));
        }
        Ok(())
    }

    async fn create_composite(&self, schema: &Schema, name: String, attributes: &[Attribute]) -> SqlResult<()> {
        let mut relation = self.new_relation(schema, name, RelationKind::Composite).await?;
        for attribute in attributes {
            self.check_column_name(&relation, &fold(&attribute.name))?;
            relation.columns.push(self.attribute(attribute)?);
        }
        self.put_relation(&relation)
    }

    pub(super) fn attribute(&self, attribute: &Attribute) -> SqlResult<Column> {
        let name = fold(&attribute.name);
        let ty = self
            .column_type(&attribute.data_type)
            .map_err(|error| error.at(ident_position(&attribute.name)))?;
        if matches!(ty.oid, oid::UNKNOWN | oid::VOID | oid::RECORD) {
            return Err(SqlError::new(
                SqlState::INVALID_TABLE_DEFINITION,
                format!("column \"{name}\" has pseudo-type {}", types::format_type(ty)),
            ));
        }
        attribute.collation.iter().try_for_each(stored::check_collation)?;
        Ok(Column {
            domain: self.domain_of(&attribute.data_type),
            ..Column::new(name, ty)
        })
    }

    async fn put_type(&self, schema: &Schema, name: String, flag: u32, kind: UserTypeKind) -> SqlResult<()> {
        self.put(Object::Type(UserType {
            id: self.allocate_oid().await? | flag,
            schema: schema.id,
            name,
            owner: self.owner(),
            kind,
            comment: None,
        }))
    }

    fn labels(&self, written: &[String]) -> SqlResult<Vec<(u32, String)>> {
        let mut labels: Vec<(u32, String)> = Vec::with_capacity(written.len());
        for new in written {
            check_label(new)?;
            if labels.iter().any(|(_, label)| label == new) {
                return Err(SqlError::new(
                    SqlState::UNIQUE_VIOLATION,
                    "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"",
                ));
            }
            let number = u32::try_from(labels.len() + 1)
                .ok()
                .and_then(|count| count.checked_mul(LABEL_GAP)?.checked_add(LABEL_BASE))
                .ok_or_else(too_many_labels)?;
            labels.push((number, new.clone()));
        }
        Ok(labels)
    }

    pub(super) async fn create_domain(&self, create: &CreateDomain) -> SqlResult<()> {
        let (schema, name) = self.target(&create.name)?;
        self.check_type_free(schema.id, &name)?;
        let base = self.column_type(&create.data_type)?;
        if matches!(base.oid, oid::UNKNOWN | oid::VOID | oid::RECORD)
            || types::info(base.oid).is_some_and(types::TypeInfo::is_pseudo)
        {
            return Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!("\"{}\" is not a valid base type for a domain", types::format_type(base)),
            ));
        }
        create.collation.iter().try_for_each(stored::check_collation)?;
        let mut domain = Domain {
            base,
            parent: self.domain_of(&create.data_type),
            default: create.default.as_ref().map(|default| self.default_text(default, base)),
            not_null: create.not_null,
            checks: Vec::new(),
        };
        if let Some(default) = &domain.default {
            let column = Column::new(name.clone(), base);
            stored::default(self.catalog(), &*self.context.session, default, &column)?;
        }
        for check in &create.checks {
            self.add_domain_check(&name, &mut domain, check)?;
        }
        self.put_type(schema, name, user::DOMAIN, UserTypeKind::Domain(domain))
            .await?;
        Ok(())
    }

    pub(super) async fn alter_user_type(&self, alter: &AlterType) -> SqlResult<()> {
        let (schema, name) = self.split(&alter.name)?;
        let session = &*self.context.session;
        let Some(found) = self.catalog().user_type(session, schema.as_deref(), &name) else {
            return match self.catalog().relation(session, schema.as_deref(), &name) {
                Some(_) if alter.is_domain => Err(not_a_domain(&name)),
                Some(relation) => self.alter_composite(relation, &alter.change).await,
                None => Err(missing_type(&alter.name)),
            };
        };
        self.check_owned(found.owner, "type", &found.name)?;
        if alter.is_domain && !user::is_domain(found.id) {
            return Err(not_a_domain(&name));
        }
        let mut changed = UserType::clone(found);
        match (&alter.change, &mut changed.kind) {
            (TypeChange::RenameTo(new), _) => {
                let new = fold(new);
                self.check_type_free(changed.schema, &new)?;
                self.rename_type(changed.schema, &changed.name, (changed.schema, &new))?;
                changed.name = new;
            }
            (TypeChange::SetSchema(schema), _) => {
                changed.schema = self.move_type(found.schema, &name, &fold(schema))?
            }
            (TypeChange::Domain(change), UserTypeKind::Domain(domain)) => {
                self.alter_domain(found, domain, change).await?
            }
            (TypeChange::Domain(_), UserTypeKind::Enum { .. }) => return Err(not_a_domain(&name)),
            (TypeChange::Attributes(_), _) => {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_TABLE,
                    format!("relation \"{name}\" does not exist"),
                ));
            }
            (TypeChange::OwnerTo(role), _) => {
                changed.owner = self.new_owner_of(role)?;
                self.check_taker((found.owner, changed.owner), found.schema)?;
            }
            (TypeChange::AddValue { .. } | TypeChange::RenameValue { .. }, UserTypeKind::Domain(_)) => {
                return Err(not_an_enum(&name));
            }
            (
                TypeChange::AddValue {
                    label,
                    if_not_exists,
                    position,
                },
                UserTypeKind::Enum { labels },
            ) => {
                check_label(label)?;
                if labels.iter().any(|(_, known)| known == label) {
                    let message = format!("enum label \"{label}\" already exists");
                    if !if_not_exists {
                        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
                    }
                    self.notice(SqlState::DUPLICATE_OBJECT, format!("{message}, skipping"));
                    return Ok(());
                }
                add_label(labels, label, position)?;
            }
            (TypeChange::RenameValue { old, new }, UserTypeKind::Enum { labels }) => {
                check_label(new)?;
                let at = find_label(labels, old)?;
                if labels.iter().any(|(_, known)| known == new) {
                    let message = format!("enum label \"{new}\" already exists");
                    return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
                }
                labels[at].1.clone_from(new);
                self.rename_label(&changed, old)?;
            }
        }
        self.put(Object::Type(changed))
    }

    /// Has stored definitions name a type in another schema, and returns that schema.
    pub(super) fn move_type(&self, from: u32, name: &str, to: &str) -> SqlResult<u32> {
        let (target, _) = self.target(&vec![Ident::with_quote('"', to), Ident::with_quote('"', name)].into())?;
        if target.id == from {
            return Ok(from);
        }
        if target.is_temporary() || self.catalog().schemas.get(&from).is_some_and(Schema::is_temporary) {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot move objects into or out of temporary schemas",
            ));
        }
        self.check_type_free(target.id, name)
            .map_err(|error| error.with_message(|message| format!("{message} in schema \"{to}\"")))?;
        self.rename_type(from, name, (target.id, name))?;
        Ok(target.id)
    }

    /// DROP TYPE and DROP DOMAIN: `word` is the one that was written.
    pub(super) async fn drop_types(
        &self,
        names: &[ObjectName],
        word: &str,
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let mut doomed = Vec::new();
        for name in names {
            let (schema, type_name) = self.split(name)?;
            let session = &*self.context.session;
            let user = self
                .catalog()
                .user_type(session, schema.as_deref(), &type_name)
                .cloned();
            let relation = self.catalog().relation(session, schema.as_deref(), &type_name);
            let relation = relation
                .filter(|relation| relation.kind == RelationKind::Composite)
                .cloned();
            let (home, owner, found) = match (user, relation) {
                (Some(user), _) if word == "domain" && !user::is_domain(user.id) => {
                    return Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{type_name}\" is not a domain"),
                    ));
                }
                (Some(user), _) => (user.schema, user.owner, Dependent::Type(user)),
                (None, Some(relation)) if word != "domain" => {
                    (relation.schema, relation.owner, Dependent::Content(relation))
                }
                _ if if_exists => {
                    self.notice(
                        SqlState::SUCCESSFUL_COMPLETION,
                        format!("type \"{type_name}\" does not exist, skipping"),
                    );
                    continue;
                }
                _ => return Err(missing_type(name)),
            };
            if !self.owns_schema(home) {
                self.check_owned(owner, "type", &type_name)?;
            }
            doomed.push(found);
        }
        self.drop_all(doomed, cascade).await
    }

    /// The domain a column definition names.
    pub(super) fn domain_of(&self, data_type: &sqlparser::ast::DataType) -> Option<u32> {
        crate::bind::Binder::new(self.catalog(), &*self.context.session, &[]).domain_of(data_type)
    }
}

/// Puts a label at its place, with a number between those of its neighbours.
fn add_label(labels: &mut Vec<(u32, String)>, value: &str, place: &LabelPosition) -> SqlResult<()> {
    let at = match place {
        LabelPosition::Last => labels.len(),
        LabelPosition::Before(neighbour) => find_label(labels, neighbour)?,
        LabelPosition::After(neighbour) => find_label(labels, neighbour)? + 1,
    };
    let before = at.checked_sub(1).map(|at| labels[at].0);
    let after = labels.get(at).map(|(after, _)| *after);
    let number = match (before, after) {
        (Some(before), Some(after)) => before + (after - before) / 2,
        (Some(before), None) => before.checked_add(LABEL_GAP).ok_or_else(too_many_labels)?,
        (None, Some(after)) => after.checked_sub(LABEL_GAP).ok_or_else(too_many_labels)?,
        (None, None) => LABEL_BASE + LABEL_GAP,
    };
    if Some(number) == before {
        return Err(too_many_labels());
    }
    labels.insert(at, (number, value.to_owned()));
    Ok(())
}

fn find_label(labels: &[(u32, String)], wanted: &str) -> SqlResult<usize> {
    labels.iter().position(|(_, label)| label == wanted).ok_or_else(|| {
        let message = format!("\"{wanted}\" is not an existing enum label");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
    })
}

fn check_label(label: &str) -> SqlResult<()> {
    if label.len() > LABEL_BYTES_MAX {
        return Err(
            SqlError::new(SqlState::INVALID_NAME, format!("invalid enum label \"{label}\""))
                .detail("Labels must be 63 bytes or less."),
        );
    }
    Ok(())
}

fn too_many_labels() -> SqlError {
    SqlError::new(
        SqlState::PROGRAM_LIMIT_EXCEEDED,
        "an enum has no room for another label here",
    )
}

pub(super) fn not_a_domain(name: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{name} is not a domain"))
}

pub(super) fn not_an_enum(name: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{name} is not an enum"))
}

fn missing_type(name: &ObjectName) -> SqlError {
    let shown = super::names::parts(name).unwrap_or_default().join(".");
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{shown}\" does not exist"))
}
