//! RAISE, ASSERT, GET DIAGNOSTICS, and which handler takes an error.

use planner_types::{Severity, conditions};
use storage::Datum;

use super::{Frame, Scope};
use crate::parse::plpgsql::{Diagnostic, Handler, Raise, SqlId, Target, VariableId};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Whether a handler names a code, or its class.
pub(super) fn handles(handler: &Handler, code: SqlState) -> bool {
    handler.conditions.iter().any(|condition| match condition {
        None => ![SqlState::QUERY_CANCELED, SqlState::ASSERT_FAILURE].contains(&code),
        Some(named) => {
            *named == code
                || named
                    .0
                    .strip_suffix("000")
                    .is_some_and(|class| code.0.starts_with(class))
        }
    })
}

fn option_name(option: Diagnostic) -> String {
    format!("{option:?}").to_uppercase()
}

impl Frame<'_> {
    /// The error of the innermost handler that is running; `what` needs it.
    pub(super) fn caught(&self, what: &str) -> SqlResult<&SqlError> {
        let found = self.scopes.iter().rev().find_map(|scope| match scope {
            Scope::Handling(error) => Some(error),
            _ => None,
        });
        found.ok_or_else(|| {
            SqlError::new(
                SqlState::NO_ACTIVE_HANDLER,
                format!("{what} cannot be used outside an exception handler"),
            )
        })
    }

    /// Fills SQLSTATE, and SQLERRM after it.
    pub(super) fn show_caught(&mut self, state: VariableId) {
        let error = self.caught("SQLSTATE").expect("a handler has begun").fields();
        let (code, message) = (Datum::text(error.code.0), Datum::text(error.message.as_str()));
        self.give(state, Type::TEXT.into(), code);
        self.give(VariableId(state.0 + 1), Type::TEXT.into(), message);
    }

    /// Lines of context, followed by the places that this call was made from.
    fn with_callers(&self, inner: String) -> String {
        [inner]
            .into_iter()
            .chain(self.caller.context.calls.stack())
            .collect::<Vec<_>>()
            .join("\n")
    }

    pub(super) async fn raise(&mut self, raise: &Raise) -> SqlResult<()> {
        let mut message = raise.pieces.first().cloned();
        for (argument, piece) in raise.arguments.iter().zip(raise.pieces.iter().skip(1)) {
            let text = self.text(*argument).await?;
            message
                .get_or_insert_default()
                .extend([text.as_deref().unwrap_or("<NULL>"), piece]);
        }
        let mut options = Vec::from_iter(message.map(|message| (Diagnostic::Message, message)));
        options.extend(
            raise
                .condition
                .iter()
                .map(|(name, _)| (Diagnostic::Errcode, name.clone())),
        );
        for (option, value) in &raise.options {
            let null = || {
                SqlError::new(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "RAISE statement option cannot be null",
                )
            };
            let value = self.text(*value).await?.ok_or_else(null)?;
            if options.iter().any(|(known, _)| known == option) {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("RAISE option already specified: {}", option_name(*option)),
                ));
            }
            options.push((*option, value));
        }

        let given = |option| {
            options
                .iter()
                .find(|(known, _)| *known == option)
                .map(|(_, value)| value.clone())
        };
        let code = match (given(Diagnostic::Errcode), raise.severity) {
            (Some(name), _) => conditions::code(&name)?
                .or_else(|| conditions::named(&name).next())
                .ok_or_else(|| conditions::unrecognized(&name))?,
            (None, Severity::Error) => SqlState::RAISE_EXCEPTION,
            (None, Severity::Warning) => SqlState::WARNING,
            (None, _) => SqlState::SUCCESSFUL_COMPLETION,
        };
        let message = given(Diagnostic::Message)
            .or_else(|| given(Diagnostic::Errcode))
            .unwrap_or_else(|| code.0.to_owned());
        let mut error = SqlError::new(code, message).object(|object| {
            object.column = given(Diagnostic::Column);
            object.constraint = given(Diagnostic::Constraint);
            object.data_type = given(Diagnostic::Datatype);
            object.table = given(Diagnostic::Table);
            object.schema = given(Diagnostic::Schema);
        });
        error = given(Diagnostic::Detail).into_iter().fold(error, SqlError::detail);
        error = given(Diagnostic::Hint).into_iter().fold(error, SqlError::hint);
        if raise.severity == Severity::Error {
            return Err(error);
        }
        self.caller
            .context
            .session
            .notice(raise.severity, error.within(self.with_callers(self.place())));
        Ok(())
    }

    pub(super) async fn assert(&mut self, condition: SqlId, message: Option<SqlId>) -> SqlResult<()> {
        if self.caller.context.session.setting("plpgsql.check_asserts").as_deref() == Some("off")
            || self.is_true(condition).await?
        {
            return Ok(());
        }
        let message = match message {
            Some(message) => self.text(message).await?,
            None => None,
        };
        Err(SqlError::new(
            SqlState::ASSERT_FAILURE,
            message.unwrap_or_else(|| "assertion failed".into()),
        ))
    }

    pub(super) fn diagnostics(&mut self, is_stacked: bool, items: &[(Target, Diagnostic)]) -> SqlResult<()> {
        let error = is_stacked
            .then(|| self.caught("GET STACKED DIAGNOSTICS").cloned())
            .transpose()?;
        for (target, item) in items {
            let text = match (item, error.as_ref().map(SqlError::fields)) {
                (Diagnostic::RowCount, _) => {
                    self.assign(target, Datum::Int8(self.row_count as i64), Type::INT8)?;
                    continue;
                }
                (Diagnostic::Context, _) | (_, None) => Some(self.with_callers(self.place())),
                (Diagnostic::Errcode, Some(error)) => Some(error.code.0.to_owned()),
                (Diagnostic::Message, Some(error)) => Some(error.message.clone()),
                (Diagnostic::Detail, Some(error)) => error.detail.clone(),
                (Diagnostic::Hint, Some(error)) => error.hint.clone(),
                (Diagnostic::ErrorContext, Some(error)) => error.context.clone().map(|inner| self.with_callers(inner)),
                (Diagnostic::Column, Some(error)) => error.object.column.clone(),
                (Diagnostic::Constraint, Some(error)) => error.object.constraint.clone(),
                (Diagnostic::Datatype, Some(error)) => error.object.data_type.clone(),
                (Diagnostic::Table, Some(error)) => error.object.table.clone(),
                (Diagnostic::Schema, Some(error)) => error.object.schema.clone(),
            };
            self.assign(target, Datum::text(text.unwrap_or_default()), Type::TEXT)?;
        }
        Ok(())
    }
}
