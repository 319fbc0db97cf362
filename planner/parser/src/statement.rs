//! A parsed statement with its place in the text.

use std::sync::Arc;

use sqlparser::ast;

use crate::command::{Command, Explain};
use crate::ddl::Ddl;

/// A statement.
#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// A query or a DML statement.
    Query(Box<ast::Statement>),
    /// One that the session runs by itself.
    Command(Arc<Command>),
    /// EXPLAIN
    Explain(Box<Explain>),
    /// One that defines, changes or drops objects.
    Ddl(Arc<Ddl>),
}

impl Statement {
    /// Its tree, if sqlparser read it.
    pub fn tree(&self) -> Option<&ast::Statement> {
        match self {
            Statement::Query(tree) => Some(tree),
            Statement::Command(_) | Statement::Explain(_) | Statement::Ddl(_) => None,
        }
    }
}

/// One statement of a text.
#[derive(Clone, Debug, PartialEq)]
pub struct Parsed {
    /// Syntax tree.
    pub ast: Arc<Statement>,
    /// The statement's own text, for `pg_stat_activity` and error positions.
    pub text: Arc<str>,
    /// Characters of the whole text before this statement (positions count from the whole text).
    pub offset: u32,
}
