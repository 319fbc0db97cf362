//! FOR and FOREACH.

use std::sync::Arc;

use storage::{Array, Datum, Row};

use super::{Frame, Scope};
use crate::parse::command::{ALL, Direction};
use crate::parse::plpgsql::{Source, SqlId, Target, VariableId};
use crate::routine::caller::{Outcome, Take, row_type};
use crate::routine::host::host;
use crate::{SqlError, SqlResult, SqlState, Type, types};

/// A loop that is running.
pub(super) struct Loop {
    values: Values,
    has_run: bool,
}

/// What is left to loop over.
enum Values {
    Count {
        next: i64,
        last: i64,
        step: i64,
    },
    Rows {
        rows: std::vec::IntoIter<Row>,
        outcome: Box<Outcome>,
    },
    /// A cursor, and the rows that were fetched ahead because COMMIT would close it.
    Cursor {
        name: Arc<str>,
        ahead: Option<std::vec::IntoIter<Row>>,
        ty: Type,
    },
    /// Elements or slices, and their type.
    Elements(std::vec::IntoIter<Datum>, Type),
}

impl Frame<'_> {
    fn begin_loop(&mut self, values: Values) {
        self.scopes.push(Scope::Loop(Loop { values, has_run: false }));
    }

    pub(super) fn end_loop(&mut self, ended: Loop) {
        self.values[self.found.0] = Datum::Bool(ended.has_run);
        if let (Values::Cursor { name, .. }, Some(host)) = (ended.values, self.caller.context.session.host()) {
            // COMMIT may have closed it.
            let _ = host.close_cursor(&name);
        }
    }

    async fn bound(&mut self, value: SqlId, what: &str) -> SqlResult<i64> {
        let value = self.value_as(value, Type::INT4).await?.as_i64();
        value.ok_or_else(|| {
            SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                format!("{what} of FOR loop cannot be null"),
            )
        })
    }

    pub(super) async fn begin_count(
        &mut self,
        [from, to]: [SqlId; 2],
        step: Option<SqlId>,
        is_reverse: bool,
    ) -> SqlResult<()> {
        let (next, last) = (
            self.bound(from, "lower bound").await?,
            self.bound(to, "upper bound").await?,
        );
        let step = match step {
            Some(step) => self.bound(step, "BY value").await?,
            None => 1,
        };
        if step <= 0 {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "BY value of FOR loop must be greater than zero",
            ));
        }
        self.begin_loop(Values::Count {
            next,
            last,
            step: if is_reverse { -step } else { step },
        });
        Ok(())
    }

    pub(super) async fn begin_rows(&mut self, source: &Source) -> SqlResult<()> {
        let take = if self.caller.may_commit() {
            Take::All
        } else {
            Take::Stream
        };
        let (mut outcome, _) = self.rows_of(source, take).await?;
        self.begin_loop(Values::Rows {
            rows: std::mem::take(&mut outcome.rows).into_iter(),
            outcome: Box::new(outcome),
        });
        Ok(())
    }

    pub(super) fn begin_cursor_rows(&mut self, cursor: VariableId) -> SqlResult<()> {
        let (name, reads_ahead) = (self.cursor_name(cursor)?, self.caller.may_commit());
        let (columns, rows) =
            host(&self.caller.context)?.fetch(&name, Direction::Forward(if reads_ahead { ALL } else { 0 }))?;
        self.begin_loop(Values::Cursor {
            name,
            ahead: reads_ahead.then(|| rows.into_iter()),
            ty: row_type(&columns),
        });
        Ok(())
    }

    pub(super) async fn begin_elements(&mut self, array: SqlId, slice: usize) -> SqlResult<()> {
        let (value, ty) = self.value(array).await?;
        let (Datum::Array(array), Some(element)) = (&value, types::element_of(ty.oid)) else {
            return Err(match value {
                Datum::Null => SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "FOREACH expression must not be null"),
                _ => SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    format!(
                        "FOREACH expression must yield an array, not type {}",
                        self.type_name(ty)
                    ),
                ),
            });
        };
        let Some(outer_count) = array.dimensions.len().checked_sub(slice) else {
            let message = format!(
                "slice dimension ({slice}) is out of the valid range 0..{}",
                array.dimensions.len()
            );
            return Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
        };
        let dimensions = &array.dimensions[outer_count..];
        let piece = |elements: &[Datum]| {
            Datum::Array(Arc::new(Array {
                element_type: array.element_type,
                dimensions: dimensions.to_vec(),
                elements: elements.to_vec(),
            }))
        };
        let (values, ty): (Vec<Datum>, Type) = match slice {
            0 => (array.elements.clone(), Type::with_modifier(element, ty.modifier)),
            _ => (
                array
                    .elements
                    .chunks(dimensions.iter().map(|(length, _)| *length as usize).product())
                    .map(piece)
                    .collect(),
                ty,
            ),
        };
        self.begin_loop(Values::Elements(values.into_iter(), ty));
        Ok(())
    }

    /// Assigns the next value of the innermost loop; `false` if there is none.
    pub(super) async fn next_round(&mut self, targets: &[Target]) -> SqlResult<bool> {
        let Some(Scope::Loop(Loop { values, has_run })) = self.scopes.last_mut() else {
            unreachable!("a loop was begun")
        };
        let (row, ty) = match values {
            Values::Count { next, last, step } => {
                let is_inside = (*last - *next) * step.signum() >= 0;
                if is_inside {
                    (self.values[targets[0].variable.0], *has_run) = (Datum::Int4(*next as i32), true);
                    *next += *step;
                }
                return Ok(is_inside);
            }
            Values::Elements(values, ty) => {
                let (Some(value), ty) = (values.next(), *ty) else {
                    return Ok(false);
                };
                *has_run = true;
                return self.assign_element_of_array(targets, value, ty).map(|()| true);
            }
            Values::Rows { rows, outcome } => {
                if rows.len() == 0 {
                    *rows = Box::pin(outcome.more()).await?.into_iter();
                }
                (rows.next(), outcome.row_type)
            }
            Values::Cursor {
                ahead: Some(rows), ty, ..
            } => (rows.next(), *ty),
            Values::Cursor { name, ahead: None, ty } => (
                host(&self.caller.context)?.fetch(name, Direction::Forward(1))?.1.pop(),
                *ty,
            ),
        };
        let is_there = row.is_some();
        // A loop without rows leaves NULLs in its targets, any other its last row.
        if !std::mem::replace(has_run, *has_run || is_there) || is_there {
            self.assign_row(targets, row, ty)?;
        }
        Ok(is_there)
    }

    fn assign_element_of_array(&mut self, targets: &[Target], value: Datum, ty: Type) -> SqlResult<()> {
        let mismatch = |message| Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        let is_array = |ty: Type| types::element_of(ty.oid).is_some();
        let takes_array =
            matches!(targets, [Target { variable, field: None }] if is_array(self.declared[variable.0].ty));
        match (targets, value) {
            ([Target { field: None, .. }, ..], _) if takes_array != is_array(ty) => match takes_array {
                true => mismatch("FOREACH loop variable must not be of an array type"),
                false => mismatch("FOREACH ... SLICE loop variable must be of an array type"),
            },
            ([target], value) => self.assign(target, value, ty),
            (_, Datum::Record(fields)) => self.assign_row(targets, Some(fields.to_vec()), ty),
            (_, Datum::Null) => self.assign_row(targets, None, ty),
            _ => mismatch("cannot assign non-composite value to a row variable"),
        }
    }
}
