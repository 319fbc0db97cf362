//! Selection: what a scan wants of a table's rows, as far as the nodes that read them can tell.
//!
//! ```text
//!   node of the session                        node that reads
//!   Conditions ── encoded, with each Page ──► RowFilter
//!   tries them again ◄── what does not fail ── on each row
//! ```
//! A filter only saves rows the way: whoever scans tries the conditions himself on those that come. So a node may send rows that
//! fail, and must send those on which a condition raises.

use std::sync::Arc;

use bytes::Bytes;
use storage::Row;

use crate::Key;

/// What is wanted of the rows of a scan.
#[derive(Clone, Default)]
pub struct Selection {
    /// Positions of the columns, ascending: others may come as NULL, and the rows may end behind the last one wanted. `None` is
    /// all.
    pub columns: Option<Arc<[u16]>>,
    /// What the rows are tried for; those that fail may come all the same.
    pub conditions: Option<Arc<dyn Conditions>>,
}

/// Conditions on the rows of a scan. The layer above knows what they mean.
pub trait Conditions: Send + Sync {
    /// What [`OpenFilter`] makes a filter of on another node; `None` if nothing of them can be tried there. Asked for with each
    /// page that another node reads.
    fn encode(&self) -> Option<Bytes>;

    /// Hears of rows that failed there.
    fn removed(&self, rows: u64);
}

/// Whether a row of a key does not fail.
pub type RowFilter = Box<dyn FnMut(&Key, &Row) -> bool + Send>;

/// Makes a filter of conditions of another node; `None` if they cannot be read.
pub type OpenFilter = fn(&[u8]) -> Option<RowFilter>;
