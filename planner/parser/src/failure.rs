//! Why a statement has no tree, before locations are converted to positions in its text.

use sqlparser::parser::ParserError;
use sqlparser::tokenizer::Location;

use crate::dialect::CambiumDialect;
use crate::{SqlError, errors};

/// The failure of a parse function.
#[derive(Debug)]
pub(crate) enum Failure {
    /// sqlparser does not read an expression, a type name or a query.
    Embedded(ParserError),
    /// The token at this location is valid PostgreSQL that no production expects.
    Unexpected(Location),
    /// The statement is understood and refused, at a location if one is to be shown.
    Refused(SqlError, Option<Location>),
}

impl Failure {
    /// Converts it to the client's error; `text` and `dialect` are those of the failed parse.
    pub(crate) fn into_error(self, text: &str, dialect: &CambiumDialect) -> SqlError {
        match self {
            Failure::Embedded(error) => errors::unread(text, &error, dialect),
            Failure::Unexpected(at) => errors::unread_at(text, at.max(dialect.furthest())),
            Failure::Refused(error, at) => error.at(at.and_then(|at| errors::position_of(text, at))),
        }
    }
}

impl From<ParserError> for Failure {
    fn from(error: ParserError) -> Self {
        Failure::Embedded(error)
    }
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        Failure::Refused(error, None)
    }
}
