//! Columns whose values come from a sequence or an expression: what ALTER TABLE makes of them.

use sqlparser::ast::ObjectName;

use super::Ddl;
use super::sequence::SequenceBuilder;
use crate::catalog::{Column, Identity, Relation};
use crate::parse::ddl::{Generated, IdentityChange, SequenceOptions};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

impl Ddl<'_> {
    /// ADD GENERATED … AS IDENTITY
    pub(super) async fn add_identity(
        &self,
        table: &mut Relation,
        at: u16,
        generated: Generated,
        options: &SequenceOptions,
    ) -> SqlResult<()> {
        let column = &table.columns[usize::from(at)];
        let builder = identity_builder(column.ty, options)?;
        let refuse = |what: &str| {
            let message = format!("column \"{}\" of relation \"{}\" {what}", column.name, table.name);
            Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message))
        };
        if !column.not_null {
            return refuse("must be declared NOT NULL before identity can be added");
        }
        if column.identity.is_some() {
            return refuse("is already an identity column");
        }
        if column.default.is_some() {
            return refuse("already has a default value");
        }
        let name = column.name.clone();
        let sequence = self
            .identity_sequence(table, (&name, at), builder, options.name.as_ref())
            .await?;
        let column = &mut table.columns[usize::from(at)];
        column.default = Some(format!("nextval('{sequence}'::regclass)"));
        column.identity = Some(identity(generated));
        Ok(())
    }

    /// Creates the sequence of an identity column, under the name of SEQUENCE NAME if one is given.
    pub(super) async fn identity_sequence(
        &self,
        table: &Relation,
        (column, at): (&str, u16),
        builder: SequenceBuilder,
        name: Option<&ObjectName>,
    ) -> SqlResult<u32> {
        let owner = Some((table.id, at));
        let Some(name) = name else {
            return self.owned_sequence(table, column, builder, owner).await;
        };
        let (schema, name) = self.split(name)?;
        let schema = schema.map(|schema| self.catalog().schema_of(&*self.context.session, &schema));
        if schema.is_some_and(|schema| schema.is_none_or(|schema| schema.id != table.schema)) {
            return Err(SqlError::unsupported("SEQUENCE NAME outside the schema of the table"));
        }
        let drafted = self.relations_so_far(|other| other.schema == table.schema && other.name == name);
        if name == table.name || !drafted.is_empty() || self.is_taken(table.schema, &name) {
            let message = format!("relation \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DUPLICATE_TABLE, message));
        }
        self.named_sequence(table, name, builder, owner).await
    }

    /// SET GENERATED, SET and RESTART of the column's sequence, DROP IDENTITY, DROP EXPRESSION
    pub(super) async fn alter_identity(&self, table: &mut Relation, at: u16, change: &IdentityChange) -> SqlResult<()> {
        let column = &mut table.columns[usize::from(at)];
        let (is_one, what, if_exists) = match change {
            IdentityChange::DropIdentity { if_exists } => (column.identity.is_some(), "an identity", *if_exists),
            IdentityChange::DropExpression { if_exists } => (column.generated, "a stored generated", *if_exists),
            IdentityChange::Set { .. } => (column.identity.is_some(), "an identity", false),
        };
        if !is_one {
            let message = format!(
                "column \"{}\" of relation \"{}\" is not {what} column",
                column.name, table.name
            );
            if if_exists {
                self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        match change {
            IdentityChange::DropExpression { .. } => {
                column.generated = false;
                column.default = None;
            }
            IdentityChange::DropIdentity { .. } => {
                column.identity = None;
                column.default = None;
                for sequence in self.owned_sequences(table.id, Some(at)) {
                    self.remove(crate::catalog::registry::Object::Relation(Box::new(Relation::clone(
                        &sequence,
                    ))))?;
                }
            }
            IdentityChange::Set { generated, options } => {
                if let Some(generated) = generated {
                    column.identity = Some(identity(*generated));
                }
                if **options == SequenceOptions::default() {
                    return Ok(());
                }
                for sequence in self.owned_sequences(table.id, Some(at)) {
                    self.change_sequence(&sequence, None, options).await?;
                }
            }
        }
        Ok(())
    }
}

/// The sequence of an identity column of this type.
pub(super) fn identity_builder(ty: Type, options: &SequenceOptions) -> SqlResult<SequenceBuilder> {
    check_identity_type(ty)?;
    let mut builder = SequenceBuilder::of(ty);
    builder.apply(options);
    Ok(builder)
}

/// 22023 for a type that a sequence has no values of.
pub(super) fn check_identity_type(ty: Type) -> SqlResult<()> {
    match ty.oid {
        oid::INT2 | oid::INT4 | oid::INT8 => Ok(()),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "identity column type must be smallint, integer, or bigint",
        )),
    }
}

pub(super) fn identity(generated: Generated) -> Identity {
    match generated {
        Generated::Always => Identity::Always,
        Generated::ByDefault => Identity::ByDefault,
    }
}

/// 42601 for SET DEFAULT and DROP DEFAULT of a column whose values come from elsewhere.
pub(super) fn refuse_default(column: &Column, table: &str, is_set: bool) -> SqlResult<()> {
    let (what, instead) = match (column.identity, column.generated) {
        (Some(_), _) => ("an identity", "IDENTITY"),
        (None, true) => ("a generated", "EXPRESSION"),
        (None, false) => return Ok(()),
    };
    let message = format!("column \"{}\" of relation \"{table}\" is {what} column", column.name);
    let error = SqlError::new(SqlState::SYNTAX_ERROR, message);
    Err(match is_set {
        true => error,
        false => error.hint(format!("Use ALTER TABLE ... ALTER COLUMN ... DROP {instead} instead.")),
    })
}
