//! Columns whose values come from a sequence or an expression: what ALTER TABLE makes of them.

use sqlparser::ast::{GeneratedAs, SequenceOptions};

use super::Ddl;
use super::sequence::SequenceBuilder;
use crate::catalog::{Column, Identity, Relation};
use crate::parse::identity::Change;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

impl Ddl<'_> {
    /// ADD GENERATED … AS IDENTITY
    pub(super) async fn add_identity(
        &self,
        table: &mut Relation,
        at: u16,
        generated_as: Option<GeneratedAs>,
        options: &[SequenceOptions],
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
        let sequence = self.owned_sequence(table, &name, builder, Some((table.id, at))).await?;
        let column = &mut table.columns[usize::from(at)];
        column.default = Some(format!("nextval('{sequence}'::regclass)"));
        column.identity = Some(identity(generated_as));
        Ok(())
    }

    /// SET GENERATED, SET and RESTART of the column's sequence, DROP IDENTITY, DROP EXPRESSION
    pub(super) async fn alter_identity(&self, table: &mut Relation, at: u16, change: Change) -> SqlResult<()> {
        let column = &mut table.columns[usize::from(at)];
        let (is_one, what, if_exists) = match &change {
            Change::DropIdentity { if_exists } => (column.identity.is_some(), "an identity", *if_exists),
            Change::DropExpression { if_exists } => (column.generated, "a stored generated", *if_exists),
            Change::Set { .. } => (column.identity.is_some(), "an identity", false),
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
            Change::DropExpression { .. } => {
                column.generated = false;
                column.default = None;
            }
            Change::DropIdentity { .. } => {
                column.identity = None;
                column.default = None;
                for sequence in self.owned_sequences(table.id, Some(at)) {
                    self.remove(crate::catalog::registry::Object::Relation(Box::new(Relation::clone(
                        &sequence,
                    ))))?;
                }
            }
            Change::Set { generated, options } => {
                if generated.is_some() {
                    column.identity = Some(identity(generated));
                }
                if options.is_empty() {
                    return Ok(());
                }
                for sequence in self.owned_sequences(table.id, Some(at)) {
                    self.change_sequence(&sequence, None, &options, None).await?;
                }
            }
        }
        Ok(())
    }
}

/// The sequence of an identity column of this type.
pub(super) fn identity_builder(ty: Type, options: &[SequenceOptions]) -> SqlResult<SequenceBuilder> {
    check_identity_type(ty)?;
    let mut builder = SequenceBuilder::of(ty);
    builder.apply(options)?;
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

fn identity(generated_as: Option<GeneratedAs>) -> Identity {
    match generated_as {
        Some(GeneratedAs::ByDefault) => Identity::ByDefault,
        _ => Identity::Always,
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
