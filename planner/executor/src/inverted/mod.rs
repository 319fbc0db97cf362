//! Inverted indexes (`USING gin`), over documents and arrays.
//!
//! A row has one entry for each scalar of its document. An entry lies beside its row, as those of other non-unique indexes do:
//!
//! ```text
//!   {"a": 1, "t": ["x", "x"]}      value  names  position
//!                                  1      a      -
//!                                  "x"    t      [0]
//!                                  "x"    t      [1]
//! ```
//! All three parts are hashes (`storage/FORMAT.md`). A search reads the entries that begin with a value and its names, and the
//! scan checks its conditions on the rows that they name.
//!
//! Invariants
//!  GIN1  No two places of a document share an entry. So the lock on a path also protects the entries below it: entries have no
//!        locks of their own, and writers of different paths do not meet.
//!  GIN2  An update writes the entries of the places that differ between the old and the new value. Both may be read in parts,
//!        as long as the written paths are whole.
//!  GIN3  A search names every row that satisfies its condition, and may name others.
//!
//! PostgreSQL keeps one posting for each distinct term of a row. Two paths with the same value would then share it, and neither
//! writer could remove it without reading the other's path.

mod lookup;
mod search;
pub mod terms;

pub(crate) use lookup::candidates;
pub(crate) use search::holding;
pub use search::{InvertedAccess, Search, Test};
