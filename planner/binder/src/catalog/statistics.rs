//! Statistics: what ANALYZE found in a table, as the catalog stores it.
//!
//! Every field has a default, so that a later version can add some and still read these.

use serde::{Deserialize, Serialize};
use storage::Datum;

use super::Relation;
use crate::eval::session::FixedSession;
use crate::types::{self, reg};
use crate::{SqlResult, Type};

/// A table as its last ANALYZE found it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TableStatistics {
    /// Its rows, counted; of a partitioned table, those of its partitions. `None` since a TRUNCATE.
    pub row_count: Option<u64>,
    /// When, in microseconds since 2000.
    pub analyzed_at: i64,
    /// How often it was analyzed.
    pub analyze_count: u64,
    /// Its columns, as far as they had rows.
    pub columns: Vec<ColumnStatistics>,
}

/// The distribution of one column, estimated from a sample.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ColumnStatistics {
    /// The column (attnum - 1).
    pub position: u16,
    /// OID of the type it had.
    pub type_oid: u32,
    /// Whether the rows of child tables are included.
    pub is_inherited: bool,
    /// The share of rows that are NULL.
    pub null_fraction: f32,
    /// Mean bytes of the other values.
    pub width: u32,
    /// Number of distinct values; if negative, their share of the rows; 0 if the type has no order.
    pub distinct: f32,
    /// The most common values ([`encode`]) with their share of the rows, the commonest first.
    pub common: Vec<(String, f32)>,
    /// Ascending values that divide the remaining ones into groups of equal size.
    pub histogram: Vec<String>,
    /// Correlation between the order of the values and that of the rows' keys.
    pub correlation: Option<f32>,
    /// Of a jsonb column: its most frequent paths to scalars.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<PathStatistics>,
}

/// The distribution of the scalars at one path of a column's documents.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PathStatistics {
    /// Names of members, from the top.
    pub steps: Vec<String>,
    /// Numerics if all are numbers, and otherwise the texts that `->>` gives. Where there is no scalar, the value counts as NULL.
    pub values: ColumnStatistics,
}

impl Relation {
    /// The statistics of the columns that still exist and have the type they had.
    pub fn column_statistics(&self) -> impl Iterator<Item = &ColumnStatistics> {
        let all = self.statistics.iter().flat_map(|table| &table.columns);
        all.filter(|known| {
            let column = self.columns.get(usize::from(known.position));
            column.is_some_and(|column| !column.dropped && column.ty.oid == known.type_oid)
        })
    }

    /// The number of rows that ANALYZE counted.
    pub fn analyzed_row_count(&self) -> Option<u64> {
        self.statistics.as_ref()?.row_count
    }
}

/// The type whose text a value is stored in, so that no setting and no later renaming changes its meaning. There is none for
/// row types, and for arrays of anything whose text depends on the catalog.
fn stored_type(type_oid: u32) -> Option<Type> {
    let is_named = |type_oid| types::user::is_enum(type_oid) || reg::is_reg(type_oid);
    if is_named(type_oid) {
        return Some(Type::OID);
    }
    let element = types::element_of(type_oid).unwrap_or(type_oid);
    (types::info(element).is_some() && !is_named(element)).then_some(Type::new(type_oid))
}

/// A value as statistics store it; `None` if those of its type are not stored.
pub fn encode(type_oid: u32, value: &Datum) -> Option<String> {
    types::to_text(stored_type(type_oid)?, value, &FixedSession::default()).ok()?
}

/// The value that [`encode`] stored.
///
/// # Errors
/// What the type's input reports of a damaged text.
pub fn decode(type_oid: u32, text: &str) -> SqlResult<Datum> {
    types::input(
        stored_type(type_oid).unwrap_or(Type::TEXT),
        text,
        &FixedSession::default(),
    )
}
