//! Values and their encodings: datums, jsonb, numeric, keys, path operations, path schemas and row versions.
//!
//! Pure code without RocksDB, so that the SQL layers can use it without linking the engine. `storage` re-exports all of it.

pub mod datum;
pub mod error;
pub mod jsonb;
pub mod key;
pub mod memory;
pub mod numeric;
pub mod path;
pub mod shape;
pub mod version;

#[cfg(test)]
mod golden_bytes;

pub use datum::{Array, Datum, Interval, Row};
pub use error::{StorageError, StorageResult};
pub use jsonb::{JsonBuilder, JsonError, JsonKind, JsonRef, JsonValue, Jsonb};
pub use numeric::{Numeric, NumericError, NumericResult};
pub use path::{Action, Path, PathOp, Step};
pub use shape::Shape;
