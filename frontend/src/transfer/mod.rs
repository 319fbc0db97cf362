//! `cambium import` and `cambium export`: SQL clients that move a table from or to a file.
//!
//! ```text
//!   file ─► source (gzip, encoding) ─┬─ json ─► documents ──────────────┬─► load: one transaction, one COPY
//!                                    └─ csv ─► layout ─► cells ─► rows ─┘
//! ```
//! A file is never held in memory. It is read twice where its columns or their types must be known first.
//!
//! Invariants
//!  I1  An import commits all of a file or nothing, a new table included.
//!  I2  A value that can be read in two ways is read by what the rest of the file proves, or refused with its line.

mod cells;
mod connect;
mod csv;
mod documents;
mod export;
mod import;
mod json;
mod layout;
mod load;
mod rows;
mod source;
mod table;

pub use export::Export;
pub use import::Import;
