//! HNSW indexes: approximate nearest neighbours, by the library `usearch`.
//!
//! An index stores nothing. The node that leads a shard builds a graph of the shard's vectors in memory, and follows the
//! replica's writes in the background. So commits cost nothing more, and restarts, failovers and splits need no recovery.
//!
//! ```text
//!   scan ── fanout ──► each shard's graph: its nearest keys, and the keys that changed since the snapshot
//!     └── fetches rows in the merged order until enough pass its conditions; the sort above orders them exactly
//! ```
//!
//! Invariants
//!  HNSW1  A graph only proposes keys. Rows and distances come from the snapshot.
//!  HNSW2  A row whose vector differs between the snapshot and the graph is proposed to every search.
//!  HNSW3  A scan gives fewer rows than its LIMIT only after it has read the whole table.
//!
//! Whenever a graph cannot answer, the scan reads the table, which is exact: while a graph is built, at SERIALIZABLE, after the
//! transaction has written to the table, and for a snapshot that is older than the graph's memory of changes.

mod fanout;
mod graph;
mod graphs;
mod precision;
mod search;

use serde::{Deserialize, Serialize};
use storage::Datum;
use txn::{IndexId, TableId};

use crate::SqlResult;
use crate::catalog::{Index, IndexMethod, IndexSource, OperatorClass, Relation};
use crate::eval::SessionView;
use crate::functions::Function;

pub(crate) use fanout::serve;
pub use fanout::{Found, Question};
pub(crate) use graphs::Graphs;
pub use search::NearestAccess;
pub(crate) use search::{Nearest, Next};

/// All that decides what a graph holds. It travels with a search, since the other node may not know the index yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub(crate) table: TableId,
    pub(crate) index: IndexId,
    column: u16,
    dimensions: usize,
    class: OperatorClass,
    m: u16,
    ef_construction: u16,
    /// The vector of the rows that were stored before the table had the column.
    missing: Option<Vec<u8>>,
}

impl Definition {
    /// `None` for an index of another method.
    ///
    /// # Errors
    /// XX001 or 22P02 if the catalog is damaged.
    pub fn of(table: &Relation, index: &Index, session: &dyn SessionView) -> SqlResult<Option<Definition>> {
        let (IndexMethod::Hnsw { m, ef_construction }, [key]) = (index.method, index.keys.as_slice()) else {
            return Ok(None);
        };
        let (&IndexSource::Column(column), Some(class)) = (&key.source, key.class) else {
            return Ok(None);
        };
        let missing = table.columns[usize::from(column)].missing.as_ref();
        let missing = match missing
            .map(|text| crate::types::input(key.ty, text, session))
            .transpose()?
        {
            Some(Datum::Bytea(bytes)) => Some(bytes.to_vec()),
            _ => None,
        };
        Ok(Some(Definition {
            table: table.id,
            index: index.id,
            column,
            dimensions: key.ty.modifier.max(0) as usize,
            class,
            m,
            ef_construction,
            missing,
        }))
    }

    /// The elements of a vector, if it has a distance to others.
    fn elements(&self, bytes: &[u8]) -> Option<Vec<f32>> {
        let elements = crate::types::vector::decode(bytes);
        let has_direction = self.class != OperatorClass::VectorCosine || elements.iter().any(|element| *element != 0.0);
        (elements.len() == self.dimensions && has_direction).then_some(elements)
    }
}

/// The operator class whose distance a function is.
pub fn class_of(function: &Function) -> Option<OperatorClass> {
    match function.name {
        _ if function.is_routine() => None,
        "l2_distance" => Some(OperatorClass::VectorL2),
        "vector_negative_inner_product" => Some(OperatorClass::VectorInnerProduct),
        "cosine_distance" => Some(OperatorClass::VectorCosine),
        _ => None,
    }
}
