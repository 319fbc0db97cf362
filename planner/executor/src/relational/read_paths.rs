//! Read paths: which paths of a table's rows a query looks at, so that SERIALIZABLE locks those and no others.
//!
//! ```text
//!   SELECT doc->>'a' FROM orders WHERE doc->'b'->>'c' = 'x'        orders: doc/a, doc/b/c
//! ```
//! Found from the relation the plan was made of, when a scan first has to lock: other levels of isolation never ask.

use ahash::AHashMap;
use storage::{Datum, Path, Step};

use crate::bound::{ColumnId, Rel};
use crate::modify::derive;
pub use crate::modify::derive::{for_each_read, for_each_read_of_rel};

/// The relation of a planned query, and the columns it gives.
#[derive(Debug)]
pub struct QueryReads {
    /// The relation, rewritten as it was planned.
    pub rel: Rel,
    /// Columns of its rows that are given away as they are.
    pub outputs: Vec<ColumnId>,
}

/// Places inside of columns that are read, by column.
pub type ColumnReads = AHashMap<ColumnId, Vec<Vec<Step>>>;

impl QueryReads {
    /// Everything the query reads, for these parameter values (which may be steps of paths).
    pub fn by_column(&self, parameters: &[Datum]) -> ColumnReads {
        let mut reads = ColumnReads::default();
        let mut note = |column: ColumnId, steps: Vec<Step>| reads.entry(column).or_default().push(steps);
        for column in &self.outputs {
            note(*column, Vec::new());
        }
        for_each_read_of_rel(&self.rel, parameters, &mut note);
        reads
    }
}

/// The paths of a scan's rows that are read. `columns` are the scan's: position and id.
pub fn of_scan(reads: &ColumnReads, columns: &[(u16, ColumnId)]) -> Vec<Path> {
    let paths = columns.iter().flat_map(|(position, id)| {
        let places = reads.get(id).into_iter().flatten();
        places.map(|steps| Path::new(*position, steps.iter().cloned()))
    });
    derive::minimal(paths.collect())
}
