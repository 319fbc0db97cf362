//! COMMENT ON.

use sqlparser::ast::{ObjectName, ObjectNamePart};

use super::Ddl;
use super::create_type::not_a_domain;
use super::names::{fold, parts};
use crate::catalog::registry::Object;
use crate::catalog::{Relation, RelationKind, UserType, UserTypeKind};
use crate::parse::ddl::{Comment, CommentTarget};
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) fn comment(&self, statement: &Comment) -> SqlResult<()> {
        // COMMENT … IS '' removes the comment, as IS NULL does.
        let comment = statement.text.clone().filter(|text| !text.is_empty());
        match &statement.target {
            CommentTarget::Table(name) => self.comment_relation(name, RelationKind::Table, "table", comment),
            CommentTarget::View(name) => self.comment_relation(name, RelationKind::View, "view", comment),
            CommentTarget::MaterializedView(name) => {
                self.comment_relation(name, RelationKind::Table, "materialized view", comment)
            }
            CommentTarget::Sequence(name) => self.comment_relation(name, RelationKind::Sequence, "sequence", comment),
            CommentTarget::Index(name) => self.comment_index(name, comment),
            CommentTarget::Column(name) => self.comment_column(name, comment),
            CommentTarget::Constraint { name, table } => self.comment_constraint(&fold(name), table, comment),
            CommentTarget::Type(name) => self.comment_type(self.commented_type(name)?, comment),
            CommentTarget::Domain(name) => match self.commented_type(name)? {
                user if matches!(user.kind, UserTypeKind::Domain(_)) => self.comment_type(user, comment),
                user => Err(not_a_domain(&format!("\"{}\"", user.name))),
            },
            CommentTarget::Function(function) => self.comment_function(function, comment),
            CommentTarget::Part(part) => self.comment_part(part, comment),
            CommentTarget::Extension(name) => self.comment_extension(&fold(name), comment),
            CommentTarget::Schema(name) => self.comment_schema(&fold(name), comment),
            CommentTarget::Role(name) => self.comment_role(&fold(name), comment),
            CommentTarget::Database(name) => {
                let mut database = self.database_named(name)?.clone();
                self.check_owned(database.owner, "database", &database.name)?;
                database.comment = comment;
                self.put(Object::Database(database))
            }
        }
    }

    fn comment_schema(&self, name: &str, comment: Option<String>) -> SqlResult<()> {
        let database = self.catalog().session_database(&*self.context.session);
        let mut schema = self.catalog().schema(database, name).cloned().ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{name}\" does not exist"),
            )
        })?;
        self.check_owned(schema.owner, "schema", name)?;
        schema.comment = comment;
        self.put(Object::Schema(schema))
    }

    fn comment_relation(
        &self,
        name: &ObjectName,
        kind: RelationKind,
        word: &str,
        comment: Option<String>,
    ) -> SqlResult<()> {
        let mut relation = Relation::clone(self.find(name)?);
        self.check_owner(&relation)?;
        if relation.kind != kind {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a {word}", relation.name),
            ));
        }
        relation.comment = comment;
        self.put_remark(&relation)
    }

    fn commented_type(&self, name: &ObjectName) -> SqlResult<UserType> {
        let (schema, name) = self.split(name)?;
        let found = self
            .catalog()
            .user_type(&*self.context.session, schema.as_deref(), &name);
        found
            .map(|found| UserType::clone(found))
            .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist")))
    }

    fn comment_type(&self, mut user: UserType, comment: Option<String>) -> SqlResult<()> {
        self.check_owned(user.owner, "type", &user.name)?;
        user.comment = comment;
        self.put(Object::Type(user))
    }

    fn comment_column(&self, name: &ObjectName, comment: Option<String>) -> SqlResult<()> {
        let column = parts(name)?.pop().unwrap_or_default();
        let table: Vec<ObjectNamePart> = name.0[..name.0.len() - 1].to_vec();
        if table.is_empty() {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "column name must be qualified"));
        }
        let mut relation = Relation::clone(self.find(&ObjectName(table))?);
        self.check_owner(&relation)?;
        let table_name = relation.name.clone();
        let found = relation
            .columns
            .iter_mut()
            .find(|candidate| !candidate.dropped && candidate.name == column);
        let found = found.ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{column}\" of relation \"{table_name}\" does not exist"),
            )
        })?;
        found.comment = comment;
        self.put_remark(&relation)
    }

    fn comment_constraint(&self, constraint: &str, table: &ObjectName, comment: Option<String>) -> SqlResult<()> {
        let mut relation = Relation::clone(self.find(table)?);
        self.check_owner(&relation)?;
        let table_name = relation.name.clone();
        let found = relation.constraints.iter_mut().find(|known| known.name == constraint);
        let found = found.ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("constraint \"{constraint}\" for table \"{table_name}\" does not exist"),
            )
        })?;
        found.comment = comment;
        self.put_remark(&relation)
    }

    fn comment_index(&self, name: &ObjectName, comment: Option<String>) -> SqlResult<()> {
        let (schema, index_name) = self.split(name)?;
        let (table, index) = self
            .catalog()
            .index(&*self.context.session, schema.as_deref(), &index_name)
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_TABLE,
                    format!("relation \"{index_name}\" does not exist"),
                )
            })?;
        self.check_owned(table.owner, "index", &index_name)?;
        let id = index.id;
        let mut relation = Relation::clone(table);
        for index in relation.indexes.iter_mut().filter(|index| index.id == id) {
            index.comment.clone_from(&comment);
        }
        self.put_remark(&relation)
    }
}
