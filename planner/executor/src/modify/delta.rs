//! Delta: the path operations that an UPDATE stores.

use storage::jsonb::JsonBuilder;
use storage::path::difference;
use storage::{Action, Datum, Jsonb, Path, PathOp, Row, Step};

/// The path operations that give a row the values of `new` at the given paths. An unchanged value is written too: REPEATABLE
/// READ must see the conflict. An array at one of the paths `appended` gets the elements that `old` lacks.
pub fn operations(paths: &[Path], appended: &[Path], (old, new): (&Row, &Row)) -> Vec<PathOp> {
    let mut operations = Vec::with_capacity(paths.len());
    for path in paths {
        let after = &new[path.column as usize];
        let more = appended.contains(path).then(|| new_elements(path, old, new)).flatten();
        let action = match (more, after) {
            (Some(elements), _) => Action::Append(elements),
            (None, Datum::Jsonb(document)) if !path.steps.is_empty() => {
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

/// The end of the new array at a path; `None` unless both rows have an array there.
fn new_elements(path: &Path, old: &Row, new: &Row) -> Option<Jsonb> {
    let steps: Vec<String> = path.steps.iter().map(Step::to_string).collect();
    let [old, new] = [old, new].map(|row| match &row[usize::from(path.column)] {
        Datum::Jsonb(document) => document.view().path(&steps).filter(|value| value.is_array()),
        _ => None,
    });
    let (old, new) = (old?, new?);
    assert!(old.len() <= new.len(), "an append removes no element");
    let mut builder = JsonBuilder::new();
    builder.begin_array();
    new.elements()
        .skip(old.len())
        .for_each(|element| builder.value(element));
    builder.end();
    Some(builder.finish().expect("a part of a document is not too large"))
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
