//! What a function is: its signature, its body, and what the body is called with.

use std::fmt;

use storage::Datum;

use crate::{SessionFacts, SqlResult, Type};

/// What kind of function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "kinds of their names")]
pub enum FunctionKind {
    Scalar,
    Aggregate,
    Window,
    /// Set-returning.
    Set,
}

/// Volatility, as in PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "classes of their names")]
pub enum Volatility {
    Immutable,
    Stable,
    Volatile,
}

/// A function. `&'static`: the table of built-in ones is built once, and what users define is kept (see
/// `Routine::function` in the catalog).
pub struct Function {
    /// `pg_proc.oid` (PostgreSQL's where it has the function, from 9000 where it is ours).
    pub oid: u32,
    /// SQL name.
    pub name: &'static str,
    /// Argument types; polymorphic pseudo-types allowed.
    pub args: &'static [u32],
    /// Argument names, of functions that users defined.
    pub names: &'static [&'static str],
    /// Whether the last argument repeats (VARIADIC "any", or an array gathered by the binder).
    pub variadic: bool,
    /// Number of trailing arguments that may be left out, and their literal defaults.
    pub defaults: &'static [&'static str],
    /// Result type (of one row, for set-returning functions).
    pub returns: u32,
    /// Columns of a set-returning function with several: (name, type).
    pub columns: &'static [(&'static str, u32)],
    /// Kind.
    pub kind: FunctionKind,
    /// NULL in, NULL out: the implementation never sees NULL.
    pub strict: bool,
    /// Volatility.
    pub volatility: Volatility,
    /// Implementation.
    pub body: Body,
}

/// Implementation of a function.
#[derive(Clone, Copy)]
pub enum Body {
    /// A scalar function of its arguments.
    Scalar(fn(&mut CallContext<'_>, &[Datum]) -> SqlResult<Datum>),
    /// A set-returning function: rows of one or more columns.
    Set(fn(&mut CallContext<'_>, &[Datum]) -> SqlResult<Vec<Vec<Datum>>>),
    /// A set-returning function that makes its rows as they are asked for: LIMIT ends it, and no set need fit in memory.
    Rows(fn(&mut CallContext<'_>, &[Datum]) -> SqlResult<RowIterator>),
    /// An aggregate: makes a fresh accumulator.
    Aggregate(fn(&CallTypes<'_>) -> Box<dyn Accumulator>),
    /// A window function, computed by the window operator by name.
    Window,
    /// What a user defined: the catalog has its body under the function's OID.
    Routine,
}

/// Rows of a set-returning function, one at a time.
pub type RowIterator = Box<dyn Iterator<Item = SqlResult<Vec<Datum>>> + Send>;

/// Types at a call site, for polymorphic implementations.
#[derive(Clone, Copy, Debug)]
pub struct CallTypes<'a> {
    /// Argument types.
    pub args: &'a [Type],
    /// Result type.
    pub result: Type,
}

/// What an implementation may look at beyond its arguments.
pub struct CallContext<'a> {
    /// Types at the call site.
    pub types: CallTypes<'a>,
    /// Session facts: time zone, date style, current user, transaction time, random source, sequences.
    pub session: &'a dyn SessionFacts,
}

/// State of one aggregate over one group.
pub trait Accumulator: Send {
    /// Adds one row's arguments (the executor already applied FILTER, DISTINCT, ORDER BY; strict NULLs are skipped by it).
    fn add(&mut self, args: &[Datum]) -> SqlResult<()>;
    /// As [`Accumulator::add`], for aggregates whose result depends on the session (json_agg of a timestamptz). Executors
    /// call this one.
    fn add_with(&mut self, _session: &dyn SessionFacts, args: &[Datum]) -> SqlResult<()> {
        self.add(args)
    }
    /// Takes back the oldest row that was added, as a window frame moves on. `false` if that cannot be done exactly; then the
    /// state is of no more use.
    fn remove(&mut self, _args: &[Datum]) -> bool {
        false
    }
    /// The result; may be called repeatedly (window frames that only grow).
    fn finish(&self) -> SqlResult<Datum>;
    /// Tells the (descending, NULLs first) of each key of WITHIN GROUP, before the first row.
    fn set_order(&mut self, order: &[(bool, bool)]) {
        let _ = order;
    }
    /// Bytes held, for memory accounting.
    fn size(&self) -> usize {
        64
    }
}

impl Function {
    /// Whether it gives any number of rows, rather than one value.
    pub fn gives_rows(&self) -> bool {
        match self.body {
            Body::Set(_) | Body::Rows(_) => true,
            Body::Routine => self.kind == FunctionKind::Set,
            Body::Scalar(_) | Body::Aggregate(_) | Body::Window => false,
        }
    }

    /// Whether a user defined it.
    pub fn is_routine(&self) -> bool {
        matches!(self.body, Body::Routine)
    }

    /// Whether it is the check that the binder puts around a value of a domain.
    pub fn is_domain_check(&self) -> bool {
        self.oid == super::define::DOMAIN_CHECK_OID
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.name, self.oid)
    }
}
