//! Statistics of JSON paths: the distribution of each of the most frequent scalars in a column's documents.

use std::collections::HashMap;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use storage::jsonb::JsonRef;
use storage::{Datum, Numeric};

use super::distribution;
use super::sample::Sample;
use crate::Type;
use crate::catalog::statistics::PathStatistics;

/// Most documents that are sampled of a table, in all its jsonb columns.
const DOCUMENTS_MAX: usize = 5000;
/// Most members that are looked at in a document.
const MEMBERS_MAX: usize = 64;
/// Most steps of a path.
const STEPS_MAX: usize = 4;
/// Most paths that are told apart in a column.
const SEEN_MAX: usize = 1024;
/// Most paths that get statistics in a table.
const PATHS_MAX: usize = 32;
/// Paths in a smaller share of the documents get none.
const SHARE_MIN: f64 = 0.01;
/// Longer names are skipped, and longer texts cut.
const TEXT_BYTES_MAX: usize = 64;

/// A scalar, with the number of its path.
type Leaf = (usize, Datum);

/// The scalars of documents that were chosen with equal probability.
pub(super) struct PathSample {
    /// The number of each path, by the number of its parent and its last step.
    numbers: HashMap<(Option<usize>, String), usize>,
    paths: Vec<Vec<String>>,
    documents: Vec<Vec<Leaf>>,
    /// How many jsonb columns share the limits.
    column_count: usize,
    offered_count: u64,
    random: StdRng,
}

impl PathSample {
    pub(super) fn new(column_count: usize) -> PathSample {
        PathSample {
            numbers: HashMap::new(),
            paths: Vec::new(),
            documents: Vec::new(),
            column_count,
            offered_count: 0,
            random: StdRng::seed_from_u64(0),
        }
    }

    /// Counts a row, and perhaps keeps its scalars in place of another's.
    pub(super) fn offer(&mut self, value: &Datum) {
        self.offered_count += 1;
        let place = match self.documents.len() < DOCUMENTS_MAX / self.column_count {
            true => self.documents.len(),
            false => self.random.random_range(0..self.offered_count) as usize,
        };
        if place >= DOCUMENTS_MAX / self.column_count {
            return;
        }
        let mut leaves = Vec::new();
        if let Datum::Jsonb(document) = value {
            self.collect(document.view(), &mut leaves);
        }
        match self.documents.get_mut(place) {
            Some(replaced) => *replaced = leaves,
            None => self.documents.push(leaves),
        }
    }

    /// Breadth first, so that a large inner object does not crowd out the outer members.
    fn collect(&mut self, document: JsonRef<'_>, leaves: &mut Vec<Leaf>) {
        let mut objects = std::collections::VecDeque::from([(None, document)]);
        let mut room = MEMBERS_MAX;
        while let Some((parent, object)) = objects.pop_front().filter(|(_, object)| object.is_object()) {
            for (name, value) in object.members().take(room) {
                room -= 1;
                let Some(number) = self.number(parent, name) else {
                    continue;
                };
                if value.is_object() && self.paths[number].len() < STEPS_MAX {
                    objects.push_back((Some(number), value));
                }
                leaves.extend(scalar(value).map(|value| (number, value)));
            }
        }
    }

    fn number(&mut self, parent: Option<usize>, name: &str) -> Option<usize> {
        let key = (name.len() <= TEXT_BYTES_MAX).then(|| (parent, name.to_owned()))?;
        if self.paths.len() == SEEN_MAX {
            return self.numbers.get(&key).copied();
        }
        Some(*self.numbers.entry(key).or_insert_with(|| {
            let above = parent.map_or(&[][..], |parent| &self.paths[parent]);
            self.paths.push([above, &[name.to_owned()]].concat());
            self.paths.len() - 1
        }))
    }

    /// The statistics, ordered by path.
    pub(super) fn describe(&self) -> Vec<PathStatistics> {
        let mut counts = vec![0usize; self.paths.len()];
        self.documents
            .iter()
            .flatten()
            .for_each(|(number, _)| counts[*number] += 1);
        let is_frequent = |number: &usize| counts[*number] as f64 >= SHARE_MIN * self.documents.len() as f64;
        let mut chosen: Vec<usize> = (0..counts.len()).filter(is_frequent).collect();
        chosen.sort_by_key(|number| std::cmp::Reverse(counts[*number]));
        chosen.truncate(PATHS_MAX.div_ceil(self.column_count));
        chosen.sort_by_key(|number| &self.paths[*number]);
        chosen.into_iter().map(|number| self.describe_path(number)).collect()
    }

    fn describe_path(&self, number: usize) -> PathStatistics {
        let values = self.documents.iter().map(|leaves| {
            let found = leaves.iter().find(|(own, _)| *own == number);
            found.map_or(&Datum::Null, |(_, value)| value)
        });
        let is_numeric = values.clone().all(|value| !matches!(value, Datum::Text(_)));
        let values = values.map(|value| match value {
            Datum::Numeric(number) if !is_numeric => Datum::text(number.to_string()),
            _ => value.clone(),
        });
        let ty = if is_numeric { Type::NUMERIC } else { Type::TEXT };
        let sample = Sample::of_values(ty, values, self.offered_count);
        PathStatistics {
            steps: self.paths[number].clone(),
            values: crate::catalog::statistics::ColumnStatistics {
                correlation: None,
                ..distribution::of(&sample, 0, 2 * PATHS_MAX)
            },
        }
    }
}

/// A number, or the text of another scalar.
fn scalar(value: JsonRef<'_>) -> Option<Datum> {
    if !value.is_scalar() {
        return None;
    }
    if let Some(number) = value.as_number().filter(|number: &Numeric| number.heap_size() == 0) {
        return Some(Datum::Numeric(number));
    }
    let text = value.to_text()?;
    let end = (0..=text.len().min(TEXT_BYTES_MAX)).rfind(|end| text.is_char_boundary(*end))?;
    Some(Datum::text(&text[..end]))
}
