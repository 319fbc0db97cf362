//! Markers: typed placeholders for what PostgreSQL writes in queries and sqlparser's tree has no node for.
//!
//! The parser puts a [`Marker`] where the tree has room for a name, and the binder reads it back with [`Marker::of`]. Operands
//! stay ordinary children in the tree, so that sqlparser's visitors reach them.
//!
//! | written | tree |
//! |---|---|
//! | `@- 5` | call `Prefix(5)` |
//! | `a <-> ANY (b)`, `a NOT LIKE ALL (b)` | call `Quantified(a, b)` |
//! | `a BETWEEN SYMMETRIC b AND c` | call `BetweenSymmetric(a, b, c)` |
//! | `f(VARIADIC a)` | argument `Variadic(a)` |
//! | `JSON_VALUE(a, b RETURNING int)` | call `Json(a, b, CAST(NULL AS int))` |
//! | `(row).*` | field `Star` |
//! | `SELECT` without columns or FROM | entry `NoColumns` |
//! | `GROUP BY DISTINCT a` | `GROUP BY DistinctSets, a` |
//! | `f(a)` once it is stored | call `Routine.f(a)` |
//! | `FROM ONLY t` | table `Only.t` |
//! | `ROWS FROM (f(), g())` | table function `RowsFrom(f(), g())` |
//! | `f() AS (a int)` | alias `NoAlias (a int)` |
//! | `USING (a) AS j` | `USING (a, UsingAlias.j)` |
//! | `OVER (w EXCLUDE TIES)` | base window `Exclude` |
//! | `FOR NO KEY UPDATE OF a, b` | `FOR UPDATE OF Lock.a.b` |
//! | `FOR UPDATE OF a PATH (p)` | `FOR UPDATE OF Lock.a.Subscript(p)` |
//! | `t AS (…) SEARCH …`, `CYCLE …` | WITH items `SearchDepth`, `SearchBreadth`, `Cycle` after `t` |
//! | `SET a[1] = …`, `SET a[:2] = …` | target `a.Subscript(1)`, `a.Subscript(Slice(Absent, 2))` |
//! | `ON CONFLICT (a) WHERE c` | constraint `Conflict(a).Where(c)` |
//! | MERGE's `INSERT DEFAULT VALUES` | `VALUES (DefaultValues)` |
//! | MERGE's `INSERT (a) OVERRIDING USER VALUE` | columns `(OverridingUser, a)` |
//!
//! Invariant
//!  MARKER1  No name that a client writes is a marker. A marker is an unquoted identifier whose text begins with a double quote.
//!           The lexer begins an unquoted word only at a letter, an underscore or a byte above 127, and records a quote style
//!           for every other name.
//!
//! `stored` says how markers are written in the catalog, and [`to_sql`] writes them as SQL again.

mod sql;
mod stored;
#[cfg(test)]
mod tests;

use sqlparser::ast::{Expr, Ident, ObjectName};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan, Word};

pub use sql::to_sql;
pub(crate) use stored::{ESCAPED_NAME_START, quote_style, restore};

/// A construct that sqlparser's tree has no node for. The module's table says where each one stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Marker {
    /// A prefix operator, by name.
    Prefix(String),
    /// An operator with ANY or ALL.
    Quantified {
        /// The operator's name.
        operator: String,
        /// ALL rather than ANY.
        is_all: bool,
    },
    /// BETWEEN SYMMETRIC
    BetweenSymmetric {
        /// NOT
        is_negated: bool,
    },
    /// VARIADIC before an argument.
    Variadic,
    /// An SQL/JSON construct, by its skeleton (see [`crate::sql_json`]).
    Json(String),
    /// The star in `(row).*`.
    Star,
    /// The empty select list of a query without FROM.
    NoColumns,
    /// DISTINCT after GROUP BY.
    DistinctSets,
    /// In the place of a schema: the OID of the function that a stored call means.
    Routine(u32),
    /// ONLY before a table.
    Only,
    /// ROWS FROM
    RowsFrom,
    /// The missing alias before a column definition list.
    NoAlias,
    /// AS after a USING list.
    UsingAlias,
    /// EXCLUDE of a window frame.
    Exclude {
        /// The rows that it leaves out.
        rows: Exclusion,
        /// The base window, whose place the marker takes.
        base: Option<String>,
    },
    /// The strength of a locking clause.
    Lock(LockStrength),
    /// SEARCH DEPTH FIRST
    SearchDepth,
    /// SEARCH BREADTH FIRST
    SearchBreadth,
    /// CYCLE
    Cycle,
    /// A subscript in the target of an assignment, or the paths of a locking clause.
    Subscript,
    /// A slice in such a subscript.
    Slice,
    /// An omitted bound of such a slice.
    Absent,
    /// The keys of ON CONFLICT.
    Conflict,
    /// The index predicate of ON CONFLICT.
    Where,
    /// DEFAULT VALUES in MERGE.
    DefaultValues,
    /// OVERRIDING SYSTEM VALUE in MERGE.
    OverridingSystem,
    /// OVERRIDING USER VALUE in MERGE.
    OverridingUser,
}

/// The rows that EXCLUDE leaves out of a window frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the words of the clause")]
pub enum Exclusion {
    CurrentRow,
    Group,
    Ties,
    NoOthers,
}

/// The strength of a locking clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the words of the clause")]
pub enum LockStrength {
    Update,
    NoKeyUpdate,
    Share,
    KeyShare,
}

impl Marker {
    /// The marker that an identifier is; `None` for a name.
    pub fn of(ident: &Ident) -> Option<Marker> {
        match ident.quote_style {
            None => stored::from_text(&ident.value),
            Some(_) => None,
        }
    }

    /// The marker that is the whole of a name, such as that of a call.
    pub fn of_name(name: &ObjectName) -> Option<Marker> {
        match name.0.as_slice() {
            [part] => Marker::of(part.as_ident()?),
            _ => None,
        }
    }

    /// Whether an identifier is this marker.
    pub fn is(&self, ident: &Ident) -> bool {
        Marker::of(ident).as_ref() == Some(self)
    }

    /// Whether an expression is just this marker.
    pub fn is_expr(&self, expr: &Expr) -> bool {
        matches!(expr, Expr::Identifier(ident) if self.is(ident))
    }

    /// The marker as an identifier.
    pub fn ident(&self, span: Span) -> Ident {
        Ident::with_span(span, stored::text(self))
    }

    /// The marker as a token.
    pub(crate) fn token(&self, span: Span) -> TokenWithSpan {
        let word = Word {
            value: stored::text(self),
            quote_style: None,
            keyword: Keyword::NoKeyword,
        };
        TokenWithSpan::new(Token::Word(word), span)
    }

    /// The marker as a call.
    pub(crate) fn call(&self, span: Span, operands: Vec<Expr>) -> Expr {
        crate::forms::call_of(self.ident(span), operands)
    }
}

/// A name as a quoted identifier that is still that name after it was stored and parsed again.
pub fn quoted_ident(name: &str) -> Ident {
    Ident::with_quote(quote_style(name), name)
}
