//! A parsed statement with its place in the text.

use std::sync::Arc;

use sqlparser::ast::Statement;

/// One statement of a text.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// Syntax tree.
    pub ast: Arc<Statement>,
    /// The statement's own text, for `pg_stat_activity` and error positions.
    pub text: Arc<str>,
    /// Characters of the whole text before this statement (positions count from the whole text).
    pub offset: u32,
}
