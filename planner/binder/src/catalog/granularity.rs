//! The table option `lock_granularity`: how much of a row an UPDATE locks (PROTOCOL.md L2).

use serde::{Deserialize, Serialize};

use super::{Catalog, Relation};

/// How much of a row an UPDATE locks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockGranularity {
    /// Paths if the statement writes only paths inside of jsonb values, and otherwise the row.
    #[default]
    Path,
    /// The row, as PostgreSQL does.
    Row,
    /// Paths and columns.
    Column,
}

impl LockGranularity {
    /// The option's name.
    pub const OPTION: &str = "lock_granularity";

    /// Returns the value as it is written in SQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Path => "path",
            Self::Row => "row",
            Self::Column => "column",
        }
    }

    /// Reads a value, in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        let all = [Self::Path, Self::Row, Self::Column];
        all.into_iter().find(|one| one.name().eq_ignore_ascii_case(name))
    }
}

impl Catalog {
    /// The granularity in force for a table. A partition without its own has that of the nearest table above it.
    pub fn lock_granularity(&self, table: &Relation) -> LockGranularity {
        if table.lock_granularity.is_some() || !table.is_partition() {
            return table.lock_granularity.unwrap_or_default();
        }
        let mut ancestors = self.ancestors_of(table.id).into_iter();
        let inherited = ancestors.find_map(|ancestor| self.relations.get(&ancestor)?.lock_granularity);
        inherited.unwrap_or_default()
    }
}
