//! The steps that a history is made of.

use crate::template::{Dialect, Template};
use crate::wire::Request;

/// Sessions of a history.
pub const SESSIONS: usize = 3;

/// A session, counted from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionId(pub usize);

impl SessionId {
    /// The session that changes the schema. It is always a superuser.
    pub const OWNER: SessionId = SessionId(0);

    /// All sessions but this one.
    pub fn others(self) -> impl Iterator<Item = SessionId> {
        (0..SESSIONS).map(SessionId).filter(move |other| *other != self)
    }
}

/// One step of a history. Any subsequence of a history can be run.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Commits the session's open transaction, if any, and begins one.
    Begin(SessionId, Isolation),
    /// Runs a statement.
    Run(SessionId, Statement),
    /// Compares the rows of all tables.
    CompareTables,
    /// Kills the subject and starts it again. This and the following steps end all sessions.
    Crash,
    /// Stops the subject, runs `cambium check` and starts it again.
    Check,
    /// Dumps the subject's database, and goes on in a database restored from the dump.
    Dump,
}

/// An isolation level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// What the runner and the comparison need to know of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// A query, whose rows come in any order.
    Read,
    /// A query whose ORDER BY leaves only one order.
    OrderedRead,
    /// Changes or locks rows.
    Write,
    /// Writes only inside jsonb columns, in a table that allows path locks.
    PathWrite,
    /// Changes the schema. Other sessions commit first.
    Definition,
    /// Changes the state of the session or its transaction.
    Control,
}

impl Effect {
    /// Whether it leaves the data and the session as they are.
    pub fn is_read(self) -> bool {
        matches!(self, Effect::Read | Effect::OrderedRead)
    }
}

/// How a statement is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// As a simple query.
    Simple,
    /// With parameters, as the unnamed prepared statement.
    Unnamed,
    /// With parameters, as a statement that each connection prepares once.
    Named,
}

/// A statement of a history.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    pub template: Template,
    pub effect: Effect,
    pub protocol: Protocol,
    /// Whether transactions that it waits for commit. Otherwise they roll back.
    pub commits_blockers: bool,
}

impl Statement {
    /// A simple query.
    pub fn new(effect: Effect, text: &str) -> Statement {
        Statement {
            template: Template::parse(text),
            effect,
            protocol: Protocol::Simple,
            commits_blockers: true,
        }
    }

    /// What is sent for it.
    pub fn request(&self, dialect: Dialect) -> Request {
        let (text, parameters) = match self.protocol {
            Protocol::Simple => (self.template.text(dialect), Vec::new()),
            Protocol::Unnamed | Protocol::Named => self.template.bound(dialect),
        };
        Request {
            text,
            parameters,
            protocol: self.protocol,
        }
    }
}
