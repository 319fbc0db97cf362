//! A cast: how one type converts to another and when, as in `pg_cast`.

use super::{Function, by_oid};

/// When a cast is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CastContext {
    /// Anywhere.
    Implicit,
    /// In assignments to a column, and explicitly.
    Assignment,
    /// Only where written.
    Explicit,
}

/// How a cast converts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CastMethod {
    /// By this function; one with further arguments takes the modifier, and whether the cast is explicit.
    Function(u32),
    /// The value is taken as it is.
    Binary,
    /// Through its text.
    Text,
}

/// A cast.
#[derive(Clone, Copy, Debug)]
pub struct Cast {
    /// Source type.
    pub source: u32,
    /// Target type.
    pub target: u32,
    /// How.
    pub method: CastMethod,
    /// When.
    pub context: CastContext,
}

impl Cast {
    /// The converting function, if there is one.
    pub fn function(&self) -> Option<&'static Function> {
        match self.method {
            CastMethod::Function(oid) => by_oid(oid),
            CastMethod::Binary | CastMethod::Text => None,
        }
    }
}
