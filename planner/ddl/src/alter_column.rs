//! The actions of ALTER COLUMN. New types are in `column_type`, identity in `identity`.

use sqlparser::ast::Ident;

use super::Ddl;
use super::alter_table::{check_not_in_key, column_at};
use super::identity::refuse_default;
use super::names::fold;
use super::storage_parameters::{self, Holder};
use crate::catalog::Relation;
use crate::parse::ddl::ColumnChange;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn alter_column(
        &self,
        table: &mut Relation,
        name: &Ident,
        change: &ColumnChange,
    ) -> SqlResult<()> {
        let (folded, at) = (fold(name), column_at(table, name)?);
        let column = &mut table.columns[at as usize];
        match change {
            ColumnChange::SetNotNull => {
                column.not_null = true;
                self.validate_not_null(table, at).await
            }
            ColumnChange::DropNotNull => {
                if column.identity.is_some() {
                    return Err(SqlError::new(
                        SqlState::SYNTAX_ERROR,
                        format!(
                            "column \"{folded}\" of relation \"{}\" is an identity column",
                            table.name
                        ),
                    ));
                }
                check_not_in_key(table, at)?;
                table.columns[at as usize].not_null = false;
                Ok(())
            }
            ColumnChange::SetDefault(value) => {
                refuse_default(column, &table.name, true)?;
                column.default = Some(self.default_text(value, column.ty));
                self.check_expressions(table)
            }
            ColumnChange::DropDefault => {
                refuse_default(column, &table.name, false)?;
                column.default = None;
                Ok(())
            }
            // All of a statement are changed together.
            ColumnChange::SetType { .. } => Ok(()),
            ColumnChange::AddIdentity(generated, options) => self.add_identity(table, at, *generated, options).await,
            ColumnChange::Identity(change) => self.alter_identity(table, at, change).await,
            ColumnChange::SetStatistics(target) => storage_parameters::check_statistics(*target),
            ColumnChange::SetStorage(mode) => storage_parameters::check_storage(mode),
            ColumnChange::SetCompression(method) => storage_parameters::check_compression(method),
            ColumnChange::SetOptions(options) => {
                storage_parameters::check(Holder::Column, options)?;
                match storage_parameters::closed(options) {
                    Some(closed) => self.alter_closed(table, at, closed).await,
                    None => Ok(()),
                }
            }
            ColumnChange::ResetOptions(options) => {
                storage_parameters::check_reset(options)?;
                match storage_parameters::closed(options) {
                    Some(_) => self.alter_closed(table, at, false).await,
                    None => Ok(()),
                }
            }
        }
    }
}
