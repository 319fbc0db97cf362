//! Access paths: which keys of a table or index a scan reads, from conditions on key columns.

use storage::Datum;
use storage::key::{KeyOrder, encode_column, prefix_end};
use txn::{IndexId, Key, KeyRange};

use crate::catalog::{Index, IndexKey, Relation};
use crate::eval::{EvalContext, Program};
use crate::inverted::InvertedAccess;
use crate::optimizer::comparisons::Prefix;
use crate::relational::bounds::{End, KeyBound, Narrowed};
use crate::vector::NearestAccess;
use crate::{SqlError, SqlResult};

pub use planner_binder::key_values::key_value;

/// Which rows a scan reads. Programs see no row: constants, parameters and outer columns only.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "one per scan, and most scans use an index")]
pub enum Access {
    /// All rows.
    Full,
    /// Rows by a condition on the leading columns of an index (the primary key is one).
    Index(IndexAccess),
    /// Rows by the terms of an inverted index.
    Inverted(InvertedAccess),
    /// Enough of the rows that are nearest to a vector for the sort above; all rows if the index cannot answer.
    Nearest(Box<NearestAccess>),
    /// The rows of several paths, each row once: the arms of an OR.
    Union {
        /// The paths.
        arms: Vec<Arm>,
        /// Which of the scan's conditions the OR is.
        condition: usize,
    },
}

/// One arm of an OR.
#[derive(Clone, Debug)]
pub struct Arm {
    /// Its conditions that need no row. It has rows only if they are true.
    pub gates: Vec<Program>,
    /// How its rows are found; `None` is by reading the table.
    pub access: Option<IndexAccess>,
}

/// A condition on the leading columns of an index.
#[derive(Clone, Debug)]
pub struct IndexAccess {
    /// Index id.
    pub index: u32,
    /// Values of the leading columns; `None` is IS NULL.
    pub equal: Vec<Option<Program>>,
    /// Values any of which the next column has: an array.
    pub any_of: Option<Program>,
    /// Bounds of the next column.
    pub lower: Option<KeyBound>,
    /// As `lower`.
    pub upper: Option<KeyBound>,
    /// What the next column starts with.
    pub starts_with: Option<(Prefix, Program)>,
    /// Which of the scan's conditions these are, by position.
    pub conditions: Vec<usize>,
    /// Only values that are not NULL, of the key behind the equal ones.
    pub not_null: bool,
    /// Read from the end.
    pub reverse: bool,
    /// Somebody relies on the index's order.
    pub ordered: bool,
}

/// What an access path means for given values.
pub enum Target {
    /// No row can qualify.
    Nothing,
    /// Rows of ranges of primary keys, in the order in which they are read.
    Ranges(Vec<KeyRange>),
    /// Rows by primary key.
    Keys(Vec<Key>),
    /// Rows by ranges of index values, in the order in which they are read.
    IndexRanges {
        /// Index.
        index: IndexId,
        /// Whether it is sharded by value.
        global: bool,
        /// Ranges of encoded values.
        ranges: Vec<KeyRange>,
    },
    /// Rows that have an entry of an inverted index in every clause.
    Inverted {
        /// Index.
        index: IndexId,
        /// The ranges of each clause.
        clauses: Vec<Vec<KeyRange>>,
    },
    /// The rows of several other targets, each row once.
    Union(Vec<Target>),
}

impl Target {
    /// All rows.
    pub fn all() -> Target {
        Target::Ranges(vec![KeyRange::default()])
    }
}

/// How an index orders its keys' bytes.
pub fn key_orders(index: &Index) -> Vec<KeyOrder> {
    index.keys.iter().map(IndexKey::order).collect()
}

impl Access {
    /// Whether rows are read from the end.
    pub fn is_reverse(&self) -> bool {
        matches!(self, Access::Index(access) if access.reverse)
    }

    /// Whether somebody relies on the order of the rows.
    pub fn is_ordered(&self) -> bool {
        matches!(self, Access::Index(access) if access.ordered)
    }

    /// Which of the scan's conditions it uses, by position.
    pub fn conditions(&self) -> &[usize] {
        match self {
            Access::Full | Access::Nearest(_) => &[],
            Access::Index(access) => &access.conditions,
            Access::Inverted(access) => &access.conditions,
            Access::Union { condition, .. } => std::slice::from_ref(condition),
        }
    }

    /// The indexes that it reads, each once.
    pub fn indexes(&self) -> Vec<IndexId> {
        let mut indexes: Vec<IndexId> = match self {
            Access::Full => Vec::new(),
            Access::Index(access) => vec![access.index],
            Access::Inverted(access) => vec![access.index],
            Access::Nearest(access) => vec![access.definition.index],
            Access::Union { arms, .. } => arms
                .iter()
                .flat_map(|arm| &arm.access)
                .map(|access| access.index)
                .collect(),
        };
        indexes.sort_unstable();
        indexes.dedup();
        indexes
    }

    /// The rows to read, for the values that the programs have now.
    pub fn targets(&self, table: &Relation, context: &EvalContext<'_>) -> SqlResult<Target> {
        match self {
            Access::Full | Access::Nearest(_) => Ok(Target::all()),
            Access::Index(access) => access.targets(table, context),
            Access::Inverted(access) => Ok(access.targets(index_of(table, access.index)?, context)),
            Access::Union { arms, .. } => Ok(union_targets(arms, table, context)),
        }
    }
}

impl Arm {
    /// `None` if the table must be read.
    fn targets(&self, table: &Relation, context: &EvalContext<'_>) -> SqlResult<Option<Target>> {
        for gate in &self.gates {
            if gate.eval(&[], context)?.as_bool() != Some(true) {
                return Ok(Some(Target::Nothing));
            }
        }
        self.access
            .as_ref()
            .map(|access| access.targets(table, context))
            .transpose()
    }
}

fn union_targets(arms: &[Arm], table: &Relation, context: &EvalContext<'_>) -> Target {
    let mut targets = Vec::new();
    for arm in arms {
        match arm.targets(table, context) {
            Ok(Some(Target::Nothing)) => {}
            Ok(Some(target)) => targets.push(target),
            // The error is raised again if a row gets as far as this arm.
            Err(_) | Ok(None) => return Target::all(),
        }
    }
    match targets.len() {
        0 => Target::Nothing,
        1 => targets.remove(0),
        _ => Target::Union(targets),
    }
}

impl IndexAccess {
    /// The one primary key that the values name; `None` if no row can have it. For an access by the whole primary key,
    /// whose columns are all in plain order.
    pub fn primary_key(&self, index: &Index, context: &EvalContext<'_>) -> SqlResult<Option<Key>> {
        let mut key = Vec::with_capacity(16 * self.equal.len());
        for (program, column) in self.equal.iter().zip(&index.keys) {
            let Some(value) = equal_value(program.as_ref(), column, context)? else {
                return Ok(None);
            };
            encode_column(&mut key, &value, column.order());
        }
        Ok(Some(key.into()))
    }

    fn targets(&self, table: &Relation, context: &EvalContext<'_>) -> SqlResult<Target> {
        let index = index_of(table, self.index)?;
        let orders = key_orders(index);
        let mut prefix = Vec::new();
        for (position, program) in self.equal.iter().enumerate() {
            let Some(value) = equal_value(program.as_ref(), &index.keys[position], context)? else {
                return Ok(Target::Nothing);
            };
            encode_column(&mut prefix, &value, orders[position]);
        }
        let position = self.equal.len();
        if let Some(any_of) = &self.any_of {
            return self.any_targets(index, &orders, prefix, &any_of.eval(&[], context)?);
        }
        if self.lower.is_none() && self.upper.is_none() && self.starts_with.is_none() && !self.not_null {
            if index.primary && position == index.keys.len() {
                return Ok(Target::Keys(vec![prefix.into()]));
            }
            return Ok(target(index, vec![prefix_range(prefix)]));
        }
        self.range_target(index, &prefix, context)
    }

    fn range_target(&self, index: &Index, prefix: &[u8], context: &EvalContext<'_>) -> SqlResult<Target> {
        let mut keys = Narrowed::not_null(prefix, &index.keys[self.equal.len()..]);
        for (bound, end) in [(&self.lower, End::Lower), (&self.upper, End::Upper)] {
            if let Some(bound) = bound
                && !keys.apply(bound, end, context)?
            {
                return Ok(Target::Nothing);
            }
        }
        if let Some((kind, program)) = &self.starts_with {
            let Datum::Text(text) = program.eval(&[], context)? else {
                return Ok(Target::Nothing);
            };
            match kind.range(&text) {
                Some((from, to)) => {
                    keys.apply_value(from, End::Lower);
                    keys.apply_value(to, End::Upper);
                }
                None if self.conditions.len() == 1 && !self.ordered && index.predicate.is_none() => {
                    return Ok(Target::all());
                }
                None => {}
            }
        }
        Ok(target(index, vec![keys.range]))
    }

    fn any_targets(&self, index: &Index, orders: &[KeyOrder], prefix: Vec<u8>, array: &Datum) -> SqlResult<Target> {
        let Datum::Array(array) = array else {
            return Ok(Target::Nothing);
        };
        let position = self.equal.len();
        let completes = index.primary && position + 1 == index.keys.len();
        let mut keys = std::collections::BTreeSet::new();
        for element in &array.elements {
            if let Some(value) = key_value(element.clone(), index.keys[position].ty) {
                let mut key = prefix.clone();
                encode_column(&mut key, &value, orders[position]);
                keys.insert(Key::from(key));
            }
        }
        Ok(if keys.is_empty() {
            Target::Nothing
        } else if completes {
            Target::Keys(keys.into_iter().collect())
        } else {
            let mut ranges: Vec<KeyRange> = keys.into_iter().map(|key| prefix_range(key.to_vec())).collect();
            if self.reverse {
                ranges.reverse();
            }
            target(index, ranges)
        })
    }
}

fn index_of(table: &Relation, id: IndexId) -> SqlResult<&Index> {
    let found = table.indexes.iter().find(|index| index.id == id);
    found.ok_or_else(|| SqlError::new(crate::SqlState::INTERNAL_ERROR, format!("index {id} is gone")))
}

/// The value that a key must have; `None` if it cannot.
fn equal_value(program: Option<&Program>, key: &IndexKey, context: &EvalContext<'_>) -> SqlResult<Option<Datum>> {
    match program {
        Some(program) => Ok(key_value(program.eval(&[], context)?, key.ty)),
        None => Ok(Some(Datum::Null)),
    }
}

fn target(index: &Index, ranges: Vec<KeyRange>) -> Target {
    match index.primary {
        true => Target::Ranges(ranges),
        false => Target::IndexRanges {
            index: index.id,
            global: index.unique,
            ranges,
        },
    }
}

/// All keys that begin with a prefix.
pub fn prefix_range(prefix: Vec<u8>) -> KeyRange {
    let to = prefix_end(&prefix).map(Into::into);
    KeyRange {
        from: Some(prefix.into()),
        to,
    }
}
