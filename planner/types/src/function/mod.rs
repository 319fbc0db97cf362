//! Functions, operators and casts as the binder and both engines see them: definitions, and lookups by name and OID.
//!
//! The built-in ones are implemented in `planner-functions`, which [`install`]s its tables here. No crate between the two
//! depends on the implementations, so an edit to a function does not recompile the binder or the executor.

mod casts;
mod convert;
pub mod define;
mod definition;
pub mod lacking;
mod operator;
mod registry;

pub use casts::{Cast, CastContext, CastMethod};
pub use convert::convert;
pub use define::{domain_check, internal};
pub use definition::*;
pub use operator::Operator;
pub use registry::{
    Builtins, all, all_casts, all_operators, by_name, by_oid, canonical_jsonpath, cast, equality, install, is_portable,
    less, operator_by_oid, operator_on, operators, prefix_operators, sql_json,
};
