//! Squashing: a row that a transaction changes again and again is read and committed with the net effect only.

use storage::{Action, PathOp, Step};

use super::{Buffer, Buffered, CommandNumber, Overlay, Stored};
use crate::{Key, TableId};

/// Writes of a row from which on they are squashed, and between two of its summaries.
pub(super) const WRITE_COUNT_MIN: usize = 16;
/// Operations that are searched for one on the same path, and that a summary may have.
const OPERATION_COUNT_MAX: usize = 64;
/// A sum of additions below this fits any integer that its terms were added to.
const SUM_MAX: f64 = 4e18;

/// What the first writes of a row amount to.
pub(super) struct Summary {
    write_count: usize,
    /// The newest command among them.
    command: CommandNumber,
    overlay: Overlay,
}

impl Buffer {
    /// Renews the summary of a row that is written often.
    pub(super) fn summarize(&mut self, key: (TableId, Key)) {
        let writes = &self.rows[&key];
        let mut summary = self.summaries.remove(&key).unwrap_or(Summary {
            write_count: 0,
            command: 0,
            overlay: Overlay::default(),
        });
        for write in &writes[summary.write_count..] {
            summary.overlay.push(&write.write, true);
            summary.command = summary.command.max(write.command);
        }
        summary.write_count = writes.len();
        if summary.overlay.operations.len() <= OPERATION_COUNT_MAX {
            self.summaries.insert(key, summary);
        }
    }

    /// What a command sees of a row's writes, if it sees all that its summary has.
    pub(super) fn summarized(
        &self,
        key: &(TableId, Key),
        writes: &[Buffered<Stored>],
        command: CommandNumber,
    ) -> Option<Overlay> {
        let summary = self.summaries.get(key).filter(|summary| summary.command < command)?;
        let mut overlay = summary.overlay.clone();
        let later = writes[summary.write_count..]
            .iter()
            .filter(|write| write.command < command);
        later.for_each(|write| overlay.push(&write.write, true));
        Some(overlay)
    }
}

/// Appends an operation, or merges it into the last ones on its path.
pub(super) fn push(operations: &mut Vec<PathOp>, mut operation: PathOp) {
    let mut place = operations.len();
    while let Some((at, merged)) = earlier(&operations[..place], &operation) {
        operations.remove(at);
        (place, operation.action) = (at, merged);
    }
    operations.insert(place, operation);
}

/// The last operation that a new one can move up to and merge with, and what the two amount to.
fn earlier(operations: &[PathOp], new: &PathOp) -> Option<(usize, Action)> {
    // Positions shift, and setting one past the end appends.
    let is_name = |step: &Step| matches!(step, Step::Member(name) if storage::jsonb::parse_index(name).is_none());
    if !new.path.steps.iter().all(is_name) {
        return None;
    }
    let creates = |operation: &PathOp| match operation.action {
        Action::Set { create_parents, .. } => Some(create_parents),
        _ => None,
    };
    for (at, old) in operations.iter().enumerate().rev().take(OPERATION_COUNT_MAX) {
        // Whether a parent exists depends on the order of an operation that creates it and one that does not.
        if old.path.column == new.path.column && creates(old).zip(creates(new)).is_some_and(|(a, b)| a != b) {
            return None;
        }
        if !old.path.overlaps(&new.path) {
            continue;
        }
        let merged = match (&old.action, &new.action) {
            _ if old.path != new.path => None,
            (Action::SetColumn(_) | Action::Add(_), Action::SetColumn(_))
            | (Action::Set { .. } | Action::Add(_), Action::Set { .. }) => Some(new.action.clone()),
            (Action::Add(first), Action::Add(second)) => {
                let sum = first.add(second).ok();
                sum.filter(|sum| sum.to_f64_lossy().abs() < SUM_MAX).map(Action::Add)
            }
            _ => None,
        };
        return merged.map(|merged| (at, merged));
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use storage::path::apply_all;
    use storage::{Datum, Jsonb, Numeric, Path};

    use super::*;

    fn operation() -> impl Strategy<Value = PathOp> {
        let steps = prop::collection::vec(prop::sample::select(&["a", "b", "0"][..]), 1..3);
        let values = prop::sample::select(&["1", "{}", r#"{"a": 2}"#, "[5]"][..]);
        (0..8u8, steps, values).prop_map(|(kind, steps, value)| {
            let value = Jsonb::parse(value).unwrap();
            let inside = Path {
                column: 1,
                steps: steps.into_iter().map(Step::from_text).collect(),
            };
            let add = Action::Add(Numeric::from(3i64));
            let (path, action) = match kind {
                0 => (Path::column(0), add),
                1 => (Path::column(0), Action::SetColumn(Datum::Int4(7))),
                2 => (inside, add),
                3 => (inside, Action::Remove),
                _ => {
                    let create_parents = kind % 2 == 0;
                    (inside, Action::Set { value, create_parents })
                }
            };
            PathOp { path, action }
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5000))]
        #[test]
        fn squashed_operations_have_the_same_effect(operations in prop::collection::vec(operation(), 1..12)) {
            let mut squashed = Vec::new();
            operations.iter().for_each(|operation| push(&mut squashed, operation.clone()));
            let result = |operations: &[PathOp]| {
                let mut row = vec![Datum::Int4(0), Datum::Jsonb(Jsonb::parse(r#"{"b": {"a": 1}}"#).unwrap())];
                apply_all(&mut row, operations).unwrap();
                row
            };
            prop_assert_eq!(result(&squashed), result(&operations));
        }
    }

    #[test]
    fn repeated_changes_of_some_paths_leave_one_operation_each() {
        let mut squashed = Vec::new();
        for number in 0..100 {
            let action = match number % 2 {
                0 => Action::SetColumn(Datum::Int4(number)),
                _ => Action::Add(Numeric::from(1i64)),
            };
            let path = Path::column(number as u16 % 2);
            push(&mut squashed, PathOp { path, action });
        }
        assert_eq!(squashed.len(), 2);
    }
}
