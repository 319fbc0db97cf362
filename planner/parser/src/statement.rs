//! A parsed statement with its place in the text.

use std::sync::Arc;

use sqlparser::ast::{self, SetExpr};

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
    /// Its name, if a read-only transaction refuses it.
    pub fn writes(&self) -> Option<&'static str> {
        match self {
            Statement::Query(tree) => writes(tree),
            Statement::Explain(explain) if explain.analyzes() => explain.statement.writes(),
            Statement::Explain(_) | Statement::Command(_) => None,
            Statement::Ddl(ddl) => (!matches!(**ddl, Ddl::Lock(_) | Ddl::Maintain(_))).then(|| ddl.tag()),
        }
    }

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

/// The command a read-only transaction refuses, if the statement is one.
pub fn writes(statement: &ast::Statement) -> Option<&'static str> {
    match statement {
        ast::Statement::Query(query) => query_writes(query),
        ast::Statement::Insert(_) => Some("INSERT"),
        ast::Statement::Update(_) => Some("UPDATE"),
        ast::Statement::Delete(_) => Some("DELETE"),
        ast::Statement::Merge(_) => Some("MERGE"),
        _ => None,
    }
}

fn query_writes(query: &ast::Query) -> Option<&'static str> {
    let of_body = |body: &SetExpr| match body {
        SetExpr::Insert(_) => Some("INSERT"),
        SetExpr::Update(_) => Some("UPDATE"),
        SetExpr::Delete(_) => Some("DELETE"),
        SetExpr::Merge(_) => Some("MERGE"),
        SetExpr::Select(select) if select.into.is_some() => Some("SELECT INTO"),
        _ => None,
    };
    let in_with = query
        .with
        .iter()
        .flat_map(|with| &with.cte_tables)
        .find_map(|cte| query_writes(&cte.query));
    of_body(&query.body)
        .or(in_with)
        .or_else(|| (!query.locks.is_empty()).then_some("SELECT FOR UPDATE"))
}
