//! Functions, operators, casts and aggregates: one table that binding resolves over, pg_proc and pg_operator show, and
//! both engines call.
//!
//! ```text
//!   family (integer, text, …)  static FUNCTIONS: &[Function]      define   constructors of the rows
//!   operator                   symbol, operand types → function   call     Rust functions over values as bodies
//!   cast                       source, target → function          value    Datum ↔ Rust types
//!                    └── registry: by_name, by_oid, operators, cast, equality, less ──► binder, catalogs
//! ```
//! OIDs are PostgreSQL's, so that a client that looks a function up in `pg_proc` finds what it expects. A body never sees
//! the wrong type: the binder put the casts in. If it does, that is a bug and raises XX000, not a panic.

mod aggregate;
pub mod array;
mod bits;
mod boolean;
mod call;
pub mod cast;
mod compare;
mod datetime;
mod enumeration;
mod extension;
mod float;
mod formatting;
mod integer;
mod introspection;
pub mod json;
mod money;
mod network;
mod numeric;
pub mod operator;
mod point;
mod range;
mod regex;
mod search;
mod series;
mod system;
#[cfg(test)]
mod tests;
mod text;
pub mod value;
mod vector;
mod wire;

pub use planner_types::function::*;
use planner_types::{self as types, SqlError, SqlResult, SqlState, Type};

/// Makes the built-in functions, operators and casts known to the binder. May be called any number of times.
pub fn install() {
    static BUILTINS: Builtins = Builtins {
        functions: FAMILIES,
        system_functions: system::FUNCTIONS,
        operators: operator::TABLES,
        casts: cast::CASTS,
        unlisted_casts: cast::VECTOR_CASTS,
        canonical_jsonpath: json::path::canonical,
        sql_json: &json::sql::FUNCTIONS,
    };
    planner_types::function::install(&BUILTINS);
}

/// Every family's table.
static FAMILIES: &[&[Function]] = &[
    aggregate::FUNCTIONS,
    array::FUNCTIONS,
    boolean::FUNCTIONS,
    compare::FUNCTIONS,
    datetime::FUNCTIONS,
    enumeration::FUNCTIONS,
    float::FUNCTIONS,
    formatting::FUNCTIONS,
    integer::FUNCTIONS,
    introspection::FUNCTIONS,
    numeric::FUNCTIONS,
    regex::FUNCTIONS,
    vector::FUNCTIONS,
    series::FUNCTIONS,
    system::FUNCTIONS,
    text::FUNCTIONS,
    wire::FUNCTIONS,
    wire::SPECIAL_FUNCTIONS,
    bits::FUNCTIONS,
    extension::FUNCTIONS,
    extension::TYPE_FUNCTIONS,
    money::FUNCTIONS,
    network::FUNCTIONS,
    point::FUNCTIONS,
    range::FUNCTIONS,
    search::FUNCTIONS,
    json::access::FUNCTIONS,
    json::aggregate::FUNCTIONS,
    json::change::FUNCTIONS,
    json::construct::FUNCTIONS,
    json::convert::FUNCTIONS,
    json::expand::FUNCTIONS,
    json::patch::FUNCTIONS,
    json::path::FUNCTIONS,
    json::populate::FUNCTIONS,
    json::rfc9535::FUNCTIONS,
    json::schema::FUNCTIONS,
];
