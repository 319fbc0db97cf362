//! CREATE SEQUENCE, and the parameters shared with serial and identity columns.

use sqlparser::ast::ObjectName;

use super::Ddl;
use super::names::parts;
use crate::catalog::{Relation, RelationKind, Sequence};
use crate::parse::ddl::{AlterSequence, CreateSequence, Restart, SequenceOptions};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

/// Parameters of a sequence while its clauses are read.
pub(super) struct SequenceBuilder {
    ty: Type,
    start: Option<i64>,
    increment: i64,
    min: Option<i64>,
    max: Option<i64>,
    cycle: bool,
    cache: i64,
}

impl SequenceBuilder {
    /// The defaults for an integer type.
    pub(super) fn of(ty: Type) -> Self {
        Self {
            ty,
            start: None,
            increment: 1,
            min: None,
            max: None,
            cycle: false,
            cache: 1,
        }
    }

    /// Takes over the options that are numbers, and CYCLE.
    pub(super) fn apply(&mut self, options: &SequenceOptions) {
        self.increment = options.increment.unwrap_or(self.increment);
        self.min = options.min.unwrap_or(self.min);
        self.max = options.max.unwrap_or(self.max);
        self.start = options.start.or(self.start);
        self.cache = options.cache.unwrap_or(self.cache);
        self.cycle = options.cycle.unwrap_or(self.cycle);
    }

    /// The parameters of a sequence that is altered. Bounds that are those of its type follow the type.
    pub(super) fn from_existing(sequence: &Sequence, ty: Option<Type>) -> Self {
        let mut builder = Self {
            ty: ty.unwrap_or(sequence.ty),
            start: Some(sequence.start),
            increment: sequence.increment,
            min: Some(sequence.min),
            max: Some(sequence.max),
            cycle: sequence.cycle,
            cache: sequence.cache,
        };
        if let (Some(ty), Some((least, greatest))) = (ty, type_bounds(sequence.ty))
            && ty.oid != sequence.ty.oid
        {
            let ascending = sequence.increment > 0;
            if (ascending && sequence.max == greatest) || (!ascending && sequence.max == -1) {
                builder.max = None;
            }
            if (ascending && sequence.min == 1) || (!ascending && sequence.min == least) {
                builder.min = None;
            }
        }
        builder
    }

    /// Checks the parameters against each other, with PostgreSQL's texts.
    pub(super) fn build(self) -> SqlResult<Sequence> {
        let invalid = |message: String| Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        if self.increment == 0 {
            return invalid("INCREMENT must not be zero".into());
        }
        let Some((least, greatest)) = type_bounds(self.ty) else {
            return invalid("sequence type must be smallint, integer, or bigint".into());
        };
        let ascending = self.increment > 0;
        let max = self.max.unwrap_or(if ascending { greatest } else { -1 });
        let min = self.min.unwrap_or(if ascending { 1 } else { least });
        if max < least || max > greatest {
            let ty = crate::types::format_type(self.ty);
            return invalid(format!("MAXVALUE ({max}) is out of range for sequence data type {ty}"));
        }
        if min < least || min > greatest {
            let ty = crate::types::format_type(self.ty);
            return invalid(format!("MINVALUE ({min}) is out of range for sequence data type {ty}"));
        }
        if min >= max {
            return invalid(format!("MINVALUE ({min}) must be less than MAXVALUE ({max})"));
        }
        let start = self.start.unwrap_or(if ascending { min } else { max });
        if start < min {
            return invalid(format!("START value ({start}) cannot be less than MINVALUE ({min})"));
        }
        if start > max {
            return invalid(format!("START value ({start}) cannot be greater than MAXVALUE ({max})"));
        }
        if self.cache <= 0 {
            return invalid(format!("CACHE ({}) must be greater than zero", self.cache));
        }
        Ok(Sequence {
            ty: self.ty,
            start,
            increment: self.increment,
            min,
            max,
            cycle: self.cycle,
            cache: self.cache,
            owned_by: None,
            state: None,
        })
    }
}

fn type_bounds(ty: Type) -> Option<(i64, i64)> {
    Some(match ty.oid {
        oid::INT2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
        oid::INT4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
        oid::INT8 => (i64::MIN, i64::MAX),
        _ => return None,
    })
}

impl Ddl<'_> {
    pub(super) async fn create_sequence(&self, create: &CreateSequence) -> SqlResult<()> {
        let (schema, name) = self.target_of(&create.name, create.temporary).await?;
        if !self.check_free(schema.id, &name, create.if_not_exists)? {
            return Ok(());
        }
        let ty = create.options.data_type.as_ref().map(|ty| self.column_type(ty));
        let mut builder = SequenceBuilder::of(ty.transpose()?.unwrap_or(Type::INT8));
        builder.apply(&create.options);
        let mut parameters = builder.build()?;
        if let Some(owner) = &create.options.owned_by {
            parameters.owned_by = self.owner_column(owner, (schema.id, self.owner()))?;
        }
        let mut sequence = self.new_relation(&schema, name, RelationKind::Sequence).await?;
        sequence.sequence = Some(parameters);
        self.put_relation(&sequence)?;
        Ok(())
    }

    /// ALTER SEQUENCE with options
    pub(super) async fn alter_sequence(&self, alter: &AlterSequence) -> SqlResult<()> {
        let AlterSequence {
            name,
            if_exists,
            options,
        } = alter;
        let found = match self.find(name) {
            Ok(found) => found.clone(),
            Err(error) if *if_exists && error.code() == SqlState::UNDEFINED_TABLE => {
                let name = self.split(name)?.1;
                self.notice(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("relation \"{name}\" does not exist, skipping"),
                );
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        self.check_owner(&found)?;
        let ty = options.data_type.as_ref().map(|ty| self.column_type(ty)).transpose()?;
        self.change_sequence(&found, ty, options).await?;
        Ok(())
    }

    /// Gives a sequence other parameters. What it has handed out stands, unless RESTART says otherwise.
    pub(super) async fn change_sequence(
        &self,
        found: &Relation,
        ty: Option<Type>,
        options: &SequenceOptions,
    ) -> SqlResult<()> {
        let Some(old) = &found.sequence else {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a sequence", found.name),
            ));
        };
        let mut builder = SequenceBuilder::from_existing(old, ty);
        builder.apply(options);
        let mut parameters = builder.build()?;
        parameters.owned_by = match &options.owned_by {
            Some(owner) => self.owner_column(owner, (found.schema, found.owner))?,
            None => old.owned_by,
        };
        parameters.state = old.state;
        // What follows is told by its state from here on, and no more by START, if no value was drawn yet.
        let (last, _) = self.planner.sequences.state(found.id, old).await?;
        let restart = options.restart.map(|restart| match restart {
            Restart::AtStart => parameters.start,
            Restart::At(value) => value,
        });
        let last = restart.unwrap_or(last);
        if last < parameters.min {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!(
                    "RESTART value ({last}) cannot be less than MINVALUE ({})",
                    parameters.min
                ),
            ));
        }
        if last > parameters.max {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!(
                    "RESTART value ({last}) cannot be greater than MAXVALUE ({})",
                    parameters.max
                ),
            ));
        }
        match restart {
            Some(value) => self.restart(found, parameters, value).await,
            None => self.put_relation(&Relation {
                sequence: Some(parameters),
                ..found.clone()
            }),
        }
    }

    /// Has a sequence begin at a value: it gets a state of its own, which others draw from once the transaction is committed. A
    /// node that has not heard of that yet draws from the old one a moment longer.
    pub(super) async fn restart(&self, found: &Relation, mut parameters: Sequence, value: i64) -> SqlResult<()> {
        let state = self.allocate_oid().await?;
        parameters.state = Some(state);
        let sequences = &self.planner.sequences;
        sequences.set(state, &parameters, value, false).await?;
        self.put_relation(&Relation {
            sequence: Some(parameters),
            ..found.clone()
        })
    }

    /// 0A000 for a sequence that belongs to a table: it has that table's owner.
    pub(super) fn check_unlinked(&self, sequence: &Relation) -> SqlResult<()> {
        let Some((table, _)) = sequence.sequence.as_ref().and_then(|sequence| sequence.owned_by) else {
            return Ok(());
        };
        let (name, table) = (&sequence.name, &self.relation_by_id(table)?.name);
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("cannot change owner of sequence \"{name}\""),
        )
        .detail(format!("Sequence \"{name}\" is linked to table \"{table}\".")))
    }

    /// The column that a sequence of this schema and role is to belong to.
    fn owner_column(&self, owner: &ObjectName, (schema_id, role): (u32, u32)) -> SqlResult<Option<(u32, u16)>> {
        let mut names = parts(owner)?;
        if names.len() == 1 && names[0] == "none" {
            return Ok(None);
        }
        if names.len() == 1 {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "invalid OWNED BY option")
                .hint("Specify OWNED BY table.column or OWNED BY NONE."));
        }
        let column = names.pop().unwrap_or_default();
        let (table, schema) = (names.pop().unwrap_or_default(), names.pop());
        let relation = self
            .catalog()
            .relation(&*self.context.session, schema.as_deref(), &table)
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_TABLE,
                    format!("relation \"{table}\" does not exist"),
                )
            })?;
        if relation.owner != role {
            return Err(SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "sequence must have same owner as table it is linked to",
            ));
        }
        if relation.schema != schema_id {
            return Err(SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "sequence must be in same schema as table it is linked to",
            ));
        }
        let position = relation
            .live_columns()
            .find(|(_, candidate)| candidate.name == column)
            .map(|(position, _)| position);
        let position = position.ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{column}\" of relation \"{table}\" does not exist"),
            )
        })?;
        Ok(Some((relation.id, position)))
    }
}
