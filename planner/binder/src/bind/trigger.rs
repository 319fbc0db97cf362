//! The WHEN condition of a trigger.

use std::sync::Arc;

use sqlparser::ast as sql;

use super::Binder;
use super::context::Context;
use super::position::Source;
use crate::SqlResult;
use crate::bound::{ColumnId, Expr};
use crate::catalog::Relation;

/// A condition over the rows `old` and `new`.
pub struct TriggerCondition {
    /// The condition.
    pub expr: Expr,
    /// Positions and ids of the live columns of the old row.
    pub old: Vec<(u16, ColumnId)>,
    /// The same of the new row.
    pub new: Vec<(u16, ColumnId)>,
}

impl Binder<'_> {
    /// Binds WHEN. Positions count in `source`, the client's text and its offset, if that is given.
    ///
    /// # Errors
    /// What binding reports.
    pub fn bind_trigger_condition(
        &mut self,
        table: &Arc<Relation>,
        condition: &sql::Expr,
        source: Option<(&Arc<str>, u32)>,
    ) -> SqlResult<TriggerCondition> {
        self.source = source.map_or_else(
            || Source::stored(""),
            |(text, offset)| Source::statement(text.clone(), offset),
        );
        self.with_scope(|binder| {
            let [old, new] = ["old", "new"].map(|name| {
                let (item, ids) = binder.base_item(table, &name.into());
                binder.scope().items.push(item);
                ids
            });
            Ok(TriggerCondition {
                expr: binder.bind_condition(Context::TriggerWhen, condition, "WHEN")?,
                old,
                new,
            })
        })
    }
}
