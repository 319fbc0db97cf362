//! Delta: the path operations that an UPDATE stores.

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
                    Some(value) => Action::Set {
                        value,
                        create_parents: true,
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
