//! The path operations that turn one JSON value into another.

use super::{Action, Path, PathOp, STEPS_MAX, Step};
use crate::jsonb::JsonRef;

/// Each operation is applied again by every reader until the row is consolidated, so there may not be many.
const OPERATION_COUNT_MAX: usize = 256;
/// A container of less is written whole.
const CONTAINER_BYTES_MIN: usize = 256;
/// About what an operation takes beside its value and the names in its path.
const OPERATION_BYTES: usize = 16;

/// Operations that turn `old` at a path into `new`; `None` if they would not be much smaller than `new`.
///
/// There is always at least one, so that an unchanged value counts as written.
pub fn difference(path: &Path, old: JsonRef<'_>, new: JsonRef<'_>) -> Option<Vec<PathOp>> {
    let mut difference = Difference {
        path: path.clone(),
        operations: Vec::new(),
        bytes_left: new.as_bytes().len() / 2,
    };
    difference.compare(old, new)?;
    if difference.operations.is_empty() {
        difference.touch(new)?;
    }
    Some(difference.operations)
}

struct Difference {
    /// The place that is being compared.
    path: Path,
    operations: Vec<PathOp>,
    bytes_left: usize,
}

/// Whether two values are stored alike but for the order of members. Equality would miss a change from 1.0 to 1.00.
fn is_same(old: JsonRef<'_>, new: JsonRef<'_>) -> bool {
    let (old_bytes, new_bytes) = (old.as_bytes(), new.as_bytes());
    old_bytes == new_bytes || (old_bytes.len() == new_bytes.len() && old.to_string() == new.to_string())
}

fn element(position: usize) -> Step {
    Step::Element(u32::try_from(position).expect("a document has fewer elements than bytes"))
}

impl Difference {
    fn can_open(&self, value: JsonRef<'_>) -> bool {
        !value.is_scalar() && value.as_bytes().len() >= CONTAINER_BYTES_MIN && self.path.steps.len() < STEPS_MAX
    }

    fn below(&mut self, step: Step, work: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.path.steps.push(step);
        work(self)?;
        self.path.steps.pop();
        Some(())
    }

    fn push(&mut self, value_bytes: usize, action: impl FnOnce() -> Action) -> Option<()> {
        let names = self.path.steps.iter().map(|step| match step {
            Step::Member(name) => name.len(),
            Step::Element(_) => 0,
        });
        let bytes = OPERATION_BYTES + names.sum::<usize>() + value_bytes;
        self.bytes_left = self.bytes_left.checked_sub(bytes)?;
        (self.operations.len() < OPERATION_COUNT_MAX).then(|| {
            let (path, action) = (self.path.clone(), action());
            self.operations.push(PathOp { path, action });
        })
    }

    fn set(&mut self, value: JsonRef<'_>) -> Option<()> {
        self.push(value.as_bytes().len(), || Action::Set {
            value: value.to_owned(),
            create_parents: false,
        })
    }

    fn compare(&mut self, old: JsonRef<'_>, new: JsonRef<'_>) -> Option<()> {
        if old.as_bytes() == new.as_bytes() {
            return Some(());
        }
        if old.kind() != new.kind() || !self.can_open(new) {
            return if is_same(old, new) { Some(()) } else { self.set(new) };
        }
        match new.is_object() {
            true => self.compare_members(old, new),
            false => self.compare_elements(old, new),
        }
    }

    fn compare_members(&mut self, old: JsonRef<'_>, new: JsonRef<'_>) -> Option<()> {
        let mut kept_count = 0;
        for (key, value) in new.members() {
            let before = old.get(key);
            kept_count += usize::from(before.is_some());
            match before {
                Some(before) if before.as_bytes() == value.as_bytes() => {}
                Some(before) => self.below(Step::Member(key.into()), |this| this.compare(before, value))?,
                None => self.below(Step::Member(key.into()), |this| this.set(value))?,
            }
        }
        let removed = old.members().filter(|(key, _)| new.get(key).is_none());
        for (key, _) in removed.take(old.len() - kept_count) {
            self.below(Step::Member(key.into()), |this| this.push(0, || Action::Remove))?;
        }
        Some(())
    }

    /// Finds one run of inserted or removed elements, between the equal ones at both ends.
    fn compare_elements(&mut self, old: JsonRef<'_>, new: JsonRef<'_>) -> Option<()> {
        let (old, new): (Vec<_>, Vec<_>) = (old.elements().collect(), new.elements().collect());
        let is_kept = |(old, new): &(&JsonRef<'_>, &JsonRef<'_>)| is_same(**old, **new);
        let start = old.iter().zip(&new).take_while(is_kept).count();
        let from_end = old[start..].iter().rev().zip(new[start..].iter().rev());
        let end_count = from_end.take_while(is_kept).count();
        let (old_end, new_end) = (old.len() - end_count, new.len() - end_count);
        let paired_end = old_end.min(new_end);
        for at in start..paired_end {
            self.below(element(at), |this| this.compare(old[at], new[at]))?;
        }
        for (at, value) in new.iter().enumerate().take(new_end).skip(paired_end) {
            let insert = || Action::Insert(JsonRef::to_owned(*value));
            self.below(element(at), |this| this.push(value.as_bytes().len(), insert))?;
        }
        (paired_end..old_end).try_for_each(|_| self.below(element(paired_end), |this| this.push(0, || Action::Remove)))
    }

    /// Writes a small part of an unchanged value again.
    fn touch(&mut self, value: JsonRef<'_>) -> Option<()> {
        if !self.can_open(value) {
            return self.set(value);
        }
        let size = |part: &JsonRef<'_>| part.as_bytes().len();
        let (step, part) = match value.members().min_by_key(|(_, part)| size(part)) {
            Some((key, part)) => (Step::Member(key.into()), part),
            None => (element(0), value.element(0)?),
        };
        self.below(step, |this| this.touch(part))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::path::apply_all;
    use crate::{Datum, Jsonb};

    /// Few different values, so that two documents have much in common, and large ones, so that they are opened.
    fn document() -> impl Strategy<Value = String> {
        let long = |letter: &str| format!("\"{}\"", letter.repeat(300));
        let leaves = vec![long("x"), long("x"), long("x"), long("y"), "1.0".into(), "1.00".into()];
        prop::sample::select(leaves).prop_recursive(3, 30, 6, |inner| {
            let member = (prop::sample::select(vec!["a", "b", "0", "1"]), inner.clone());
            let member = member.prop_map(|(key, value)| format!("\"{key}\": {value}"));
            prop_oneof![
                prop::collection::vec(inner, 0..6).prop_map(|elements| format!("[{}]", elements.join(","))),
                prop::collection::vec(member, 0..6).prop_map(|members| format!("{{{}}}", members.join(","))),
            ]
        })
    }

    fn between(old: &str, new: &str) -> Option<Vec<PathOp>> {
        let (old, new) = (Jsonb::parse(old).unwrap(), Jsonb::parse(new).unwrap());
        let operations = difference(&Path::column(0), old.view(), new.view())?;
        let mut row = vec![Datum::Jsonb(old)];
        apply_all(&mut row, &operations).unwrap();
        assert!(matches!(&row[0], Datum::Jsonb(made) if made.to_string() == new.to_string()));
        Some(operations)
    }

    proptest! {
        #[test]
        fn a_difference_turns_the_old_value_into_the_new(old in document(), new in document()) {
            let ballast = "z".repeat(200_000);
            let [old, new] = [old, new].map(|value| format!(r#"{{"ballast": "{ballast}", "value": {value}}}"#));
            prop_assert!(between(&old, &new).is_some_and(|operations| !operations.is_empty()));
        }
    }

    #[test]
    fn one_element_more_or_less_is_one_operation() {
        let array = |numbers: std::ops::Range<u32>| format!("{:?}", numbers.collect::<Vec<_>>());
        for changed in [5..1001, 4..1000, 6..1000, 5..999, 5..1000] {
            assert_eq!(between(&array(5..1000), &array(changed)).unwrap().len(), 1);
        }
        assert!(between(&array(5..1000), &array(2000..3000)).is_none());
    }
}
