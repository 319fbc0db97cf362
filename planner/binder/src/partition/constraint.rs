//! The partition constraint of a table: its own bound and those of the tables above it.

use storage::Datum;

use super::{Mapping, Routing};
use crate::SqlResult;
use crate::catalog::{Catalog, Relation};
use crate::eval::{EvalContext, SessionView};

/// Tells whether a table may hold a row. A table that is no partition may hold any.
pub struct PartitionConstraint {
    levels: Vec<Level>,
}

/// An ancestor, and the partition of it that rows must be routed to.
struct Level {
    routing: Routing,
    mapping: Mapping,
    partition: u32,
}

impl PartitionConstraint {
    /// Compiles the constraint of a table of the catalog.
    ///
    /// # Errors
    /// As [`Routing::new`].
    pub fn new(catalog: &Catalog, session: &dyn SessionView, table: &Relation) -> SqlResult<Self> {
        let mut levels = Vec::new();
        let mut partition = table.id;
        let ancestors = catalog.ancestors_of(table.id);
        for ancestor in ancestors.iter().filter_map(|id| catalog.relations.get(id)) {
            levels.extend(Routing::new(catalog, session, ancestor)?.map(|routing| Level {
                routing,
                mapping: Mapping::between(ancestor, table),
                partition,
            }));
            partition = ancestor.id;
        }
        Ok(PartitionConstraint { levels })
    }

    /// Whether a row of the table is within all bounds.
    ///
    /// # Errors
    /// What the partition keys' expressions raise.
    pub fn holds(&self, row: &[Datum], context: &EvalContext<'_>) -> SqlResult<bool> {
        for level in &self.levels {
            let found = level.routing.find(&level.mapping.to_parent(row), context)?;
            if found.map(|(partition, _)| partition) != Some(level.partition) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
