//! Binder: from a syntax tree to a typed tree over the catalog, and the programs that evaluate its expressions.
//!
//! ```text
//!   syntax tree ─ bind ─► bound::{Rel, Expr} ─┬─ eval ─────► Program
//!                  ▲                          ├─ derive ───► the paths that an expression reads and writes
//!               catalog                       └─ deparse ──► SQL text
//! ```
//! Nothing here runs a transaction or reads storage.

pub mod bind;
pub mod bound;
pub mod catalog;
pub mod deparse;
pub mod depth;
pub mod derive;
pub mod domain;
pub mod eval;
pub mod foreign_key;
pub mod immutable;
pub mod inline;
pub mod key_values;
pub mod partition;
pub mod row_program;
pub mod stored;

use planner_parser as parse;
use planner_types::{self as types, SqlError, SqlResult, SqlState, Type, error, function as functions};
