//! Delta: the path operations that an UPDATE stores.

use storage::path::difference;
use storage::{Action, Datum, Path, PathOp, Row, Step};

/// The path operations that give a row the values of `new` at the given paths. An unchanged value is written too: REPEATABLE
/// READ must see the conflict.
pub fn operations(paths: &[Path], new: &Row) -> Vec<PathOp> {
    let mut operations = Vec::with_capacity(paths.len());
    for path in paths {
        let after = &new[path.column as usize];
        let action = match (path.steps.is_empty(), after) {
            (false, Datum::Jsonb(document)) => {
                let steps: Vec<String> = path.steps.iter().map(Step::to_string).collect();
                match document.path(&steps) {
                    // A resolved path has its parents. Creating them would count as a write of the whole column.
                    Some(value) => Action::Set {
                        value,
                        create_parents: false,
                    },
                    None => Action::Remove,
                }
            }
            _ => Action::SetColumn(after.clone()),
        };
        operations.push(PathOp {
            path: path.clone(),
            action,
        });
    }
    operations
}

/// A value of less is stored whole, which is cheaper to read than a difference.
const DIFFERENCE_BYTES_MIN: usize = 1024;

/// Replaces each operation that stores a large value by its difference from the old one, where that is much smaller.
/// `is_whole` tells the columns of which `old` has all that lies below the written paths.
pub(super) fn narrowed(operations: Vec<PathOp>, old: &Row, is_whole: impl Fn(u16) -> bool) -> Vec<PathOp> {
    let narrow = |PathOp { path, action }: &PathOp| {
        let (Action::Set { value, .. } | Action::SetColumn(Datum::Jsonb(value))) = action else {
            return None;
        };
        let is_worthwhile = value.size() >= DIFFERENCE_BYTES_MIN && is_whole(path.column);
        let Datum::Jsonb(document) = old.get(usize::from(path.column)).filter(|_| is_worthwhile)? else {
            return None;
        };
        let steps: Vec<String> = path.steps.iter().map(Step::to_string).collect();
        difference(path, document.view().path(&steps)?, value.view())
    };
    let mut narrowed = Vec::with_capacity(operations.len());
    for operation in operations {
        match narrow(&operation) {
            Some(smaller) => narrowed.extend(smaller),
            None => narrowed.push(operation),
        }
    }
    narrowed
}
