//! ALTER COLUMN TYPE. Columns that one statement gives other types are changed together, because USING speaks of rows as they
//! were:
//!
//! ```text
//!   ALTER a TYPE text USING b, ALTER b TYPE text USING a
//!     rows: (a, b) becomes (b, a)  ─►  indexes that read a or b are filled anew  ─►  NOT NULL, checks, foreign keys
//! ```

use txn::RowWrite;

use super::Ddl;
use super::alter_table::column_at;
use super::create_table::check_column_type;
use super::identity::check_identity_type;
use super::known_paths::forget_column;
use crate::bind::Purpose;
use crate::catalog::{Column, ConstraintKind, Index, IndexKey, IndexSource, Relation};
use crate::modify::program::{RowProgram, row_program};
use crate::parse::ddl::{AlterTableAction, ColumnChange, SequenceOptions};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type, domain, stored};

/// What a column is to be.
pub(super) struct NewType {
    pub(super) at: u16,
    pub(super) ty: Type,
    pub(super) domain: Option<u32>,
    /// What the values are made of; by default they are cast.
    pub(super) using: Option<String>,
}

impl NewType {
    /// Whether the values stay as they are, and only have more or less room.
    fn keeps_values(&self, column: &Column) -> bool {
        let is_integer = |ty: Type| matches!(ty.oid, oid::INT2 | oid::INT4 | oid::INT8);
        self.using.is_none() && is_integer(column.ty) && is_integer(self.ty)
    }
}

impl Ddl<'_> {
    /// The new types that the operations of an ALTER TABLE name.
    pub(super) fn new_types(&self, table: &Relation, operations: &[&AlterTableAction]) -> SqlResult<Vec<NewType>> {
        let mut changes: Vec<NewType> = Vec::new();
        for operation in operations {
            let AlterTableAction::AlterColumn {
                name,
                change:
                    ColumnChange::SetType {
                        data_type,
                        collation,
                        using,
                    },
            } = operation
            else {
                continue;
            };
            self.check_inherited(table, operation)?;
            let at = column_at(table, name)?;
            collation.iter().try_for_each(stored::check_collation)?;
            if changes.iter().any(|change| change.at == at) {
                let name = &table.columns[usize::from(at)].name;
                let message = format!("cannot alter type of column \"{name}\" twice");
                return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
            changes.push(NewType {
                at,
                ty: self.column_type(data_type)?,
                domain: self.domain_of(data_type),
                using: using.as_ref().map(crate::parse::print),
            });
        }
        Ok(changes)
    }

    /// Gives columns of a table other types. `old` is the table as its rows are stored.
    pub(super) async fn alter_types(&self, table: &mut Relation, old: &Relation, changes: &[NewType]) -> SqlResult<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let mut programs = Vec::with_capacity(changes.len());
        for change in changes {
            self.check_new_type(table, change)?;
            programs.push(self.conversion(old, change)?);
            self.check_default_converts(table, &table.columns[usize::from(change.at)], change.ty)?;
        }
        // Rows are stored under their key: with another type they get another one.
        let key = table.primary_key();
        let is_key = key.is_some_and(|index| changes.iter().any(|change| index.uses_column(change.at)));
        let (context, transaction) = (self.eval_context(), &self.context.transaction);
        for change in changes {
            forget_column(transaction, old, change.at);
            let column = &mut table.columns[usize::from(change.at)];
            column.closed &= change.ty.oid == oid::JSONB;
            column.ty = change.ty;
            column.domain = change.domain;
            column.missing = None;
        }
        let retyped: Vec<u16> = changes.iter().map(|change| change.at).collect();
        self.resolve_retyped(table, old, &retyped)?;
        let mut moved = Vec::new();
        self.for_each_row(old, |key, row| {
            let mut new = row.clone();
            for (change, conversion) in changes.iter().zip(&programs) {
                let value = conversion.program.eval(&row, &context)?;
                if let Some(domain) = change.domain {
                    domain::check(context.session, domain, &value)?;
                }
                domain::check_within(context.session, change.ty.oid, &value)?;
                self.learn_value(old.id, change.at, &value);
                new[usize::from(change.at)] = value;
            }
            if is_key {
                transaction.write(old.id, key, RowWrite::Delete)?;
                moved.push(new);
                return Ok(());
            }
            Ok(transaction.write(old.id, key, RowWrite::Put(new))?)
        })
        .await?;
        transaction.next_command();
        let stale = self.change_key_types(table, old, changes)?;
        match is_key {
            true => self.store_anew(table, moved).await?,
            false => self.refill(table, &stale).await?,
        }
        self.check_expressions(table)?;
        self.follow_types(table, old, changes).await
    }

    /// Refuses to change the type of a column that something else was made for.
    fn check_new_type(&self, table: &Relation, change: &NewType) -> SqlResult<()> {
        self.check_not_partitioned_by(table, change.at, "alter")?;
        let column = &table.columns[usize::from(change.at)];
        let name = &column.name;
        if column.identity.is_some() {
            check_identity_type(change.ty)?;
        }
        if column.generated && change.using.is_some() {
            let message = "cannot specify USING when altering type of generated column";
            return Err(SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, message)
                .detail(format!("Column \"{name}\" is a generated column.")));
        }
        check_column_type(name, change.ty)?;
        let refuse =
            |message: &str, detail: String| Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).detail(detail));
        if let Some((_, user)) = self.generated_from(table, change.at).first() {
            return refuse(
                "cannot alter type of a column used by a generated column",
                format!("Column \"{name}\" is used by generated column \"{user}\"."),
            );
        }
        if let Some(view) = self.views_of_column(table.id, change.at)?.first() {
            let view = self.describe_relation(view);
            return refuse(
                "cannot alter type of a column used by a view or rule",
                format!("rule _RETURN on {view} depends on column \"{name}\""),
            );
        }
        if let Some(part @ super::dependents::Dependent::Part(_, which)) =
            self.parts_of_column(table.id, change.at)?.first()
        {
            let message = format!("cannot alter type of a column used in a {} definition", which.word());
            return refuse(
                &message,
                format!("{} depends on column \"{name}\"", self.describe(part)),
            );
        }
        self.check_row_type_unused(table)
    }

    /// 42804 unless a column's default or generation expression can be assigned to its new type; USING does not apply to it.
    fn check_default_converts(&self, table: &Relation, column: &Column, ty: Type) -> SqlResult<()> {
        let Some(text) = &column.default else { return Ok(()) };
        match stored::expression_over(
            self.catalog(),
            &*self.context.session,
            table,
            text,
            Purpose::Using,
            Some(ty),
        ) {
            Err(error) if error.code() == SqlState::DATATYPE_MISMATCH => {
                let what = if column.generated {
                    "generation expression"
                } else {
                    "default"
                };
                let (name, ty) = (&column.name, types::format_type(ty));
                let message = format!("{what} for column \"{name}\" cannot be cast automatically to type {ty}");
                Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message))
            }
            bound => bound.map(drop),
        }
    }

    /// Generated columns that are made from a column: position and name.
    pub(super) fn generated_from(&self, table: &Relation, at: u16) -> Vec<(u16, String)> {
        let is_from = |(user, column): &(u16, &Column)| {
            let text = column.default.as_deref().filter(|_| column.generated && *user != at);
            text.is_some_and(|text| self.expression_uses(table, text, at))
        };
        let users = table.live_columns().filter(is_from);
        users.map(|(user, column)| (user, column.name.clone())).collect()
    }

    /// The values of a column as they are to be, over the row as it is.
    fn conversion(&self, old: &Relation, change: &NewType) -> SqlResult<RowProgram> {
        let name = &old.columns[usize::from(change.at)].name;
        let text = match &change.using {
            Some(using) => using.clone(),
            None => format!("\"{}\"", name.replace('"', "\"\"")),
        };
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let program = row_program(catalog, session, old, &text, Purpose::Using, Some(change.ty));
        program.map_err(|error| match error.code() {
            SqlState::DATATYPE_MISMATCH => {
                let ty = types::format_type(change.ty);
                let (what, hint) = match change.using {
                    Some(_) => (
                        "result of USING clause for column",
                        "You might need to add an explicit cast.".to_owned(),
                    ),
                    None => ("column", format!("You might need to specify \"USING {name}::{ty}\".")),
                };
                let message = format!("{what} \"{name}\" cannot be cast automatically to type {ty}");
                SqlError::new(SqlState::DATATYPE_MISMATCH, message).hint(hint)
            }
            _ => error,
        })
    }

    /// Gives the keys of indexes the types that they have now, and says which indexes have other values.
    fn change_key_types(&self, table: &mut Relation, old: &Relation, changes: &[NewType]) -> SqlResult<Vec<Index>> {
        let mut indexes = table.indexes.clone();
        let mut stale = Vec::new();
        for index in &mut indexes {
            // Its expressions are resolved for the new types by now.
            if !changes
                .iter()
                .any(|change| self.reads_column(table, index, change.at) || self.reads_column(old, index, change.at))
            {
                continue;
            }
            for key in &mut index.keys {
                key.ty = match &key.source {
                    IndexSource::Column(at) => table.columns[usize::from(*at)].ty,
                    IndexSource::Expression(text) => self.expression_over(table, text, Purpose::Index)?.expr.ty,
                };
                if key.class.is_some_and(|class| class.facts().is_default) {
                    key.class = Some(self.default_class(index.method, key.ty)?);
                }
                super::index_method::check_key(index.method, key)?;
            }
            self.check_index_immutable(table, index)?;
            stale.push(index.clone());
        }
        table.indexes = indexes;
        Ok(stale)
    }

    /// Whether an index has a column for a key, or reads it for one or for its predicate.
    pub(super) fn reads_column(&self, table: &Relation, index: &Index, at: u16) -> bool {
        let reads = |text: &str| self.expression_uses(table, text, at);
        let is_from = |key: &IndexKey| match &key.source {
            IndexSource::Column(column) => *column == at,
            IndexSource::Expression(text) => reads(text),
        };
        index.keys.iter().any(is_from) || index.predicate.as_deref().is_some_and(reads)
    }

    /// Checks what the table demands of columns that have other values now, and has their sequences follow them.
    async fn follow_types(&self, table: &mut Relation, old: &Relation, changes: &[NewType]) -> SqlResult<()> {
        for change in changes
            .iter()
            .filter(|change| table.columns[usize::from(change.at)].identity.is_some())
        {
            for sequence in self.owned_sequences(table.id, Some(change.at)) {
                self.change_sequence(&sequence, Some(change.ty), &SequenceOptions::default())
                    .await?;
            }
        }
        let is_new = |change: &&NewType| !change.keeps_values(&old.columns[usize::from(change.at)]);
        let changed: Vec<u16> = changes.iter().filter(is_new).map(|change| change.at).collect();
        for at in &changed {
            if table.columns[usize::from(*at)].not_null {
                self.validate_not_null(table, *at).await?;
            }
        }
        self.revalidate_referring(table, &changed).await?;
        for at in 0..table.constraints.len() {
            let own: &Relation = table;
            let constraint = &own.constraints[at];
            let is_concerned = match &constraint.kind {
                ConstraintKind::Check { expression } => changed
                    .iter()
                    .any(|column| self.expression_uses(own, expression, *column)),
                ConstraintKind::Foreign { columns, .. } => {
                    if columns.iter().any(|column| changed.contains(column)) {
                        self.validate_later(own.id, constraint.id);
                    }
                    false
                }
                // Their indexes were filled anew.
                ConstraintKind::PrimaryKey { .. }
                | ConstraintKind::Unique { .. }
                | ConstraintKind::Exclusion { .. } => false,
            };
            if is_concerned && !constraint.is_unproven {
                self.validate_constraint(table, at).await?;
            }
        }
        Ok(())
    }
}
