//! LOCK and TRUNCATE: the statements over a list of tables with their descendants.

use sqlparser::ast::ObjectName;
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader};

/// `[ONLY] name [*]`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRef {
    /// The table.
    pub name: ObjectName,
    /// ONLY: without its descendants.
    pub only: bool,
}

/// LOCK TABLE
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    /// The tables.
    pub tables: Vec<TableRef>,
    /// ACCESS EXCLUSIVE unless another is written.
    pub mode: LockMode,
    /// NOWAIT
    pub nowait: bool,
}

/// A table lock mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the mode of its name")]
pub enum LockMode {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

/// TRUNCATE
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Truncate {
    /// The tables.
    pub tables: Vec<TableRef>,
    /// RESTART IDENTITY
    pub restart_identity: bool,
    /// CASCADE
    pub cascade: bool,
}

impl Reader<'_, '_> {
    pub(super) fn table_ref(&mut self) -> Parse<TableRef> {
        let only = self.eat("only");
        let name = match self.peek(0) {
            Token::LParen => self.parenthesized(Self::name)?,
            _ => self.name()?,
        };
        self.eat_token(&Token::Mul);
        Ok(TableRef { name, only })
    }

    pub(super) fn lock(&mut self) -> Parse<Lock> {
        self.skip("table");
        let tables = self.list(Self::table_ref)?;
        let mode = self.choose(&[
            ("in access share mode", LockMode::AccessShare),
            ("in row share mode", LockMode::RowShare),
            ("in row exclusive mode", LockMode::RowExclusive),
            ("in share update exclusive mode", LockMode::ShareUpdateExclusive),
            ("in share mode", LockMode::Share),
            ("in share row exclusive mode", LockMode::ShareRowExclusive),
            ("in exclusive mode", LockMode::Exclusive),
            ("in access exclusive mode", LockMode::AccessExclusive),
        ]);
        Ok(Lock {
            tables,
            mode: mode.unwrap_or(LockMode::AccessExclusive),
            nowait: self.eat("nowait"),
        })
    }

    pub(super) fn truncate(&mut self) -> Parse<Truncate> {
        self.skip("table");
        Ok(Truncate {
            tables: self.list(Self::table_ref)?,
            restart_identity: self.choose(&[("restart identity", true), ("continue identity", false)]) == Some(true),
            cascade: self.cascade(),
        })
    }
}
