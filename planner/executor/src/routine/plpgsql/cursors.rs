//! OPEN, FETCH and MOVE. A cursor is the session's, so the client and other functions find it by its name.

use std::sync::Arc;

use storage::Datum;

use super::Frame;
use crate::parse::command::Direction;
use crate::parse::plpgsql::{Count, Source, Target, VariableId};
use crate::routine::caller::{Take, row_type};
use crate::routine::host::host;
use crate::session::CursorInfo;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

impl Frame<'_> {
    fn check_cursor(&self, cursor: VariableId) -> SqlResult<&str> {
        let name = &self.program.variables[cursor.0].name;
        match self.declared[cursor.0].ty.oid {
            oid::REFCURSOR => Ok(name),
            _ => Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!("variable \"{name}\" must be of type cursor or refcursor"),
            )),
        }
    }

    pub(super) fn cursor_name(&self, cursor: VariableId) -> SqlResult<Arc<str>> {
        match (self.check_cursor(cursor)?, &self.values[cursor.0]) {
            (_, Datum::Text(name)) => Ok(name.clone()),
            (variable, _) => Err(SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                format!("cursor variable \"{variable}\" is null"),
            )),
        }
    }

    pub(super) async fn open(&mut self, cursor: VariableId, source: &Source, scroll: Option<bool>) -> SqlResult<()> {
        self.check_cursor(cursor)?;
        let (outcome, text) = self.rows_of(source, Take::All).await?;
        let context = &self.caller.context;
        let info = CursorInfo {
            name: self
                .cursor_name(cursor)
                .map(|name| name.to_string())
                .unwrap_or_default(),
            text,
            is_held: false,
            is_binary: false,
            is_scrollable: scroll != Some(false),
            created_at: context.session.statement_timestamp(),
        };
        let name = host(context)?.open_cursor(info, outcome.columns.unwrap_or_default(), outcome.rows)?;
        self.values[cursor.0] = Datum::text(name);
        Ok(())
    }

    pub(super) async fn fetch(
        &mut self,
        cursor: VariableId,
        (direction, count): (fn(i64) -> Direction, &Count),
        targets: &[Target],
    ) -> SqlResult<()> {
        let name = self.cursor_name(cursor)?;
        let count = match count {
            Count::Fixed(count) => Some(*count),
            Count::Computed(count) => self.value_as(*count, Type::INT4).await?.as_i64(),
        };
        let count = count.ok_or_else(|| {
            SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "relative or absolute cursor position is null",
            )
        })?;
        let direction = match direction(count) {
            Direction::Forward(count @ ..0) => Direction::Backward(-count),
            Direction::Backward(count @ ..0) => Direction::Forward(-count),
            direction => direction,
        };
        let (columns, mut rows) = host(&self.caller.context)?.fetch(&name, direction)?;
        self.count_rows(rows.len() as u64);
        self.assign_row(targets, rows.pop(), row_type(&columns))
    }
}
