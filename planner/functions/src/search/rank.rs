//! `ts_rank` and `ts_rank_cd`, which give PostgreSQL's figures.

use std::collections::BTreeMap;

use storage::{Array, Datum};

use super::Question;
use super::matching::holds;
use crate::call::argument;
use crate::types::search::{Connective, Document, POSITION_MAX, Position, Query, Term, Weight};
use crate::{SqlError, SqlResult, SqlState};

/// What D, C, B and A count.
struct Weights([f32; 4]);

const DEFAULT_WEIGHTS: [f32; 4] = [0.1, 0.2, 0.4, 1.0];

/// Stands for the positions of a lexeme that has none.
const NOWHERE: &[Position] = &[Position {
    at: POSITION_MAX,
    weight: Weight(0),
}];

impl Weights {
    fn of(given: &Array) -> SqlResult<Weights> {
        if given.dimensions.len() != 1 || given.elements.len() < 4 {
            return Err(SqlError::new(SqlState("2202E"), "array of weight is too short"));
        }
        let mut weights = DEFAULT_WEIGHTS;
        for (weight, given) in weights.iter_mut().zip(&given.elements) {
            match given {
                Datum::Float4(given) if *given > 1.0 => {
                    return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "weight out of range"));
                }
                Datum::Float4(given) if *given >= 0.0 => *weight = *given,
                Datum::Float4(_) => {}
                _ => {
                    return Err(SqlError::new(
                        SqlState::NULL_VALUE_NOT_ALLOWED,
                        "array of weight must not contain nulls",
                    ));
                }
            }
        }
        Ok(Weights(weights))
    }

    fn at(&self, position: &Position) -> f32 {
        self.0[usize::from(position.weight.0)]
    }
}

/// The arguments are weights if there are any, the document, the query, and perhaps flags of normalization.
pub(super) fn rank(args: &[Datum], by_covers: bool) -> SqlResult<Datum> {
    let (weights, args) = match args {
        [Datum::Array(weights), rest @ ..] => (Weights::of(weights)?, rest),
        _ => (Weights(DEFAULT_WEIGHTS), args),
    };
    let (document, flags) = (
        argument::<Document>(args, 0)?,
        argument::<Option<i32>>(args, 2)?.unwrap_or(0),
    );
    let Some(query) = argument::<Question>(args, 1)?.0.filter(|_| !document.0.is_empty()) else {
        return Ok(Datum::Float4(0.0));
    };
    let (mut rank, spread) = match by_covers {
        true => by_cover_density(&document, &query, &weights),
        false => (f64::from(by_frequency(&document, &query, &weights)), 1.0),
    };
    let length = document
        .0
        .values()
        .map(|positions| positions.len().max(1))
        .sum::<usize>() as f64;
    let distinct = document.0.len() as f64;
    let logarithm = if by_covers {
        (length + 1.0).ln()
    } else {
        (length + 1.0).log2()
    };
    for (flag, divisor) in [
        (1, logarithm),
        (2, length),
        (4, spread),
        (8, distinct),
        (16, (distinct + 1.0).log2()),
    ] {
        if flags & flag != 0 {
            rank /= divisor;
        }
    }
    Ok(Datum::Float4(if flags & 32 == 0 {
        rank as f32
    } else if by_covers {
        (rank / (rank + 1.0)) as f32
    } else {
        rank as f32 / (rank as f32 + 1.0)
    }))
}

fn by_frequency(document: &Document, query: &Query, weights: &Weights) -> f32 {
    let terms: BTreeMap<&str, &Term> = query.terms().map(|term| (term.lexeme.as_str(), term)).collect();
    let found = |term| {
        document
            .find(term)
            .map(|positions| if positions.is_empty() { NOWHERE } else { positions })
            .collect()
    };
    let found: Vec<Vec<&[Position]>> = terms.into_values().map(found).collect();
    if found.len() > 1 && matches!(query, Query::Both(Connective::And | Connective::Phrase(_), ..)) {
        return by_nearness(&found, weights);
    }
    let add = |rank: f32, positions: &&[Position]| {
        // Later occurrences count less and less, except for the heaviest one.
        let damped = |at: usize| weights.at(&positions[at]) / ((at + 1) * (at + 1)) as f32;
        let heaviest = (0..positions.len())
            .rev()
            .max_by(|x, y| weights.at(&positions[*x]).total_cmp(&weights.at(&positions[*y])))
            .unwrap_or(0);
        let sum = weights.at(&positions[heaviest]) + (0..positions.len()).map(damped).sum::<f32>() - damped(heaviest);
        (f64::from(rank) + f64::from(sum) / (std::f64::consts::PI.powi(2) / 6.0)) as f32
    };
    found.iter().flatten().fold(0.0, add) / found.len() as f32
}

/// Each pair of occurrences of two terms is a chance that grows as they come closer. The rank is the chance that any pair hits.
fn by_nearness(found: &[Vec<&[Position]>], weights: &Weights) -> f32 {
    let nearness = |distance: u32| match distance {
        1..=100 => (1.0 / (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp())) as f32,
        _ => 1e-30,
    };
    let mut rank = None::<f32>;
    for (at, lexemes) in found.iter().enumerate() {
        let earlier = || found[..at].iter().filter_map(|lexemes| lexemes.last());
        for (own, other) in lexemes.iter().flat_map(|own| earlier().map(move |other| (own, other))) {
            let pairs = own.iter().flat_map(|x| other.iter().map(move |y| (x, y)));
            for (x, y) in pairs.filter(|(x, y)| x.at != y.at || x.at == POSITION_MAX) {
                let chance = (weights.at(x) * weights.at(y) * nearness(x.at.abs_diff(y.at))).sqrt();
                rank = Some(rank.map_or(chance, |rank| {
                    (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(chance))) as f32
                }));
            }
        }
    }
    rank.unwrap_or(1e-20)
}

/// The sum over the shortest stretches that satisfy the query, and the harmonic mean of their distances.
fn by_cover_density(document: &Document, query: &Query, weights: &Weights) -> (f64, f64) {
    let admitted = |term: &Term| {
        let mut positions: Vec<Position> = document
            .find(term)
            .flatten()
            .copied()
            .filter(|one| term.admits(one.weight))
            .collect();
        positions.sort_unstable();
        positions
    };
    let by_term: BTreeMap<&Term, Vec<Position>> = query.terms().map(|term| (term, admitted(term))).collect();
    let mut hits: Vec<Position> = by_term.values().flatten().copied().collect();
    hits.sort_unstable();
    hits.dedup_by_key(|hit| hit.at);
    let covers = |first: usize, last: usize| {
        holds(query, &|term| {
            let all = &by_term[term];
            let inside = &all[all.partition_point(|one| one.at < hits[first].at)
                ..all.partition_point(|one| one.at <= hits[last].at)];
            Some(inside).filter(|inside| !inside.is_empty()).into_iter().collect()
        })
    };
    let (mut rank, mut middles, mut from) = (0.0, Vec::new(), 0);
    while let Some(last) = (from..hits.len()).find(|last| covers(from, *last)) {
        let first = (from..=last).rev().find(|first| covers(*first, last)).unwrap_or(from);
        let cover = &hits[first..=last];
        let mean_weight = cover.len() as f64 / cover.iter().map(|hit| 1.0 / f64::from(weights.at(hit))).sum::<f64>();
        let other_words = hits[last].at - hits[first].at - (last - first) as u32;
        rank += mean_weight / f64::from(1 + other_words);
        middles.push(f64::from(hits[first].at + hits[last].at) / 2.0);
        from = first + 1;
    }
    let closeness: f64 = middles
        .windows(2)
        .filter(|pair| pair[1] > pair[0])
        .map(|pair| 1.0 / (pair[1] - pair[0]))
        .sum();
    (
        rank,
        if closeness > 0.0 {
            middles.len() as f64 / closeness
        } else {
            1.0
        },
    )
}
