//! `pg_trgm`: the share of trigrams that two texts have in common.

use std::collections::{BTreeSet, HashSet};

use storage::Datum;

use crate::call::argument;
use crate::types::oid;
use crate::types::trigram::{Trigram, of_words};
use crate::{CallContext, SqlResult};

/// What the first text is compared with.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    /// All of the second.
    Whole,
    /// Its most similar stretch.
    Any,
    /// Its most similar stretch of whole words.
    Words,
}

impl Extent {
    pub(super) fn threshold(self, context: &CallContext<'_>) -> SqlResult<f64> {
        let (name, default) = match self {
            Extent::Whole => ("pg_trgm.similarity_threshold", 0.3),
            Extent::Any => ("pg_trgm.word_similarity_threshold", 0.6),
            Extent::Words => ("pg_trgm.strict_word_similarity_threshold", 0.5),
        };
        let set = context.session.setting(name).filter(|text| !text.is_empty());
        set.map_or(Ok(default), |text| crate::types::number::parse_float8(&text))
    }

    /// The similarity of the argument at `first` to the other.
    pub(super) fn similarity(self, args: &[Datum], first: usize) -> SqlResult<f32> {
        let wanted: HashSet<Trigram> = of_words(argument(args, first)?).flatten().collect();
        let words = of_words(argument(args, 1 - first)?);
        let units: Vec<Vec<Trigram>> = match self {
            Extent::Whole => vec![words.flatten().collect()],
            Extent::Any => words.flatten().map(|trigram| vec![trigram]).collect(),
            Extent::Words => words.collect(),
        };
        let mut best = 0.0;
        for start in (0..units.len()).filter(|start| units[*start].iter().any(|trigram| wanted.contains(trigram))) {
            let (mut seen, mut common) = (HashSet::new(), 0);
            for unit in units[start..].iter().take(STRETCH_MAX) {
                common += unit
                    .iter()
                    .filter(|trigram| seen.insert(**trigram) && wanted.contains(*trigram))
                    .count();
                let all = (wanted.len() + seen.len() - common) as f32;
                best = f32::max(best, common as f32 / all);
                if wanted.len() as f32 / all <= best {
                    break;
                }
            }
        }
        Ok(best)
    }

    pub(super) fn is_similar(self, context: &CallContext<'_>, args: &[Datum], first: usize) -> SqlResult<Datum> {
        Ok(Datum::Bool(
            f64::from(self.similarity(args, first)?) >= self.threshold(context)?,
        ))
    }
}

/// The most trigrams or words of a stretch. It bounds the time for a text that repeats itself.
const STRETCH_MAX: usize = 1000;

pub(super) fn show(text: &str) -> Datum {
    let distinct: BTreeSet<Trigram> = of_words(text).flatten().collect();
    Datum::array(
        oid::TEXT,
        distinct
            .iter()
            .map(|trigram| Datum::text(String::from_iter(trigram)))
            .collect(),
    )
}
