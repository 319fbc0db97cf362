//! Bind: from sqlparser's tree to the bound tree, by PostgreSQL's rules.
//!
//! ```text
//!   Statement ── query ──► from ─ where ─ group ─ having ─ window ─ select list ─ distinct ─ order ─ limit
//!       │                    │        └──── expr: names → scope, operators and functions → resolve, types → coerce
//!       └─ modify ──► insert, update, delete: a source query, assignments, RETURNING
//! ```
//! What binding decides: which column a name means, which function a call means, the type of every expression, every cast.
//! What it leaves alone: how to run it. WHERE stays one filter above the joins; subqueries stay subqueries.
//!
//! Invariants
//!  B1  Every [`ColumnId`](crate::bound::ColumnId) is produced by one relation of the tree, except that a Project may hand a
//!      column through under its own id.
//!  B2  No expression of the result has type `unknown`: literals were read as what their context wants, at the latest as text.
//!      The exception is a literal field of `ROW(…)`, which a cast to a composite type may still read as another type.
//!  B3  Arguments of a call have the function's argument types, casts included; polymorphic ones are resolved.
//!  B4  Names, functions and types are resolved in the order PostgreSQL resolves them, so that the first error is the same.
//!
//! Forms without a node of their own: simple CASE repeats its operand in every condition (the copies of a
//! volatile one are marked, and evaluated once); BETWEEN is two comparisons; IN lists are `= ANY` where all items have one
//! type, else OR; NATURAL and USING are an ON and merged columns.
//!
//! Positions: a bound expression carries the position of its leftmost token; where PostgreSQL points at an operator or a
//! cast, the place is looked up in the text when the error is made (see `position`), because sqlparser does not keep it.

mod binder;
mod candidate;
mod coerce;
mod common;
mod context;
mod cte;
pub(crate) mod ctid;
mod domain;
mod expr;
mod from;
mod from_expression;
mod group;
mod join;
mod lock;
mod locked_path;
mod meaning;
mod modify;
mod name;
mod order;
mod ordered_set;
mod permission;
mod policy;
mod polymorphic;
mod position;
mod procedure;
mod projection;
mod prune;
mod query;
mod recursion;
mod resolve;
mod routine;
pub mod same;
mod sample;
mod scope;
mod select;
mod setop;
mod sql_json;
mod srf;
mod statement;
mod subst;
mod target;
mod traversal;
mod trigger;
mod typename;
mod variables;
mod view;
mod window;
mod writer;

use expr::expr_column;
pub(crate) use expr::plain_args;
pub use target::column_name;

pub use binder::Binder;
pub use meaning::{Renaming, ShownQuery, StoredQuery, written};
pub use policy::{is_policy_filter, policy_condition};
pub use resolve::{Clock, Definition, Site};
pub use routine::give;
pub use statement::{BoundStatement, OverRelation, Purpose, StatementKind};
pub use trigger::TriggerCondition;
pub use variables::{VariableUse, Variables};

/// Built-in functions that a user's function of the same name hides. The first release lacks them, so applications
/// may have defined them in their own way.
pub(crate) const YIELDING: [&str; 19] = [
    "daterange",
    "int4range",
    "int8range",
    "numrange",
    "point",
    "tsrange",
    "tstzrange",
    "json_agg_strict",
    "json_object_agg_strict",
    "json_object_agg_unique",
    "json_object_agg_unique_strict",
    "jsonb_agg_strict",
    "jsonb_matches_schema",
    "jsonb_merge_patch",
    "jsonb_object_agg_strict",
    "jsonb_object_agg_unique",
    "jsonb_object_agg_unique_strict",
    "jsonb_patch",
    "jsonb_populate_record_valid",
];
