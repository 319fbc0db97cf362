//! Candidates: which function or operator of a name a call means.
//!
//! The rules are those of the PostgreSQL manual, sections 10.2 and 10.3, under "Look for the best match". Each is a score, and
//! only the candidates with the highest score go on to the next.

use std::collections::BTreeSet;

use crate::types::{self, oid};

use super::coerce::can_coerce_all;

/// A function or operator that could be meant, with the argument types it would be called with.
#[derive(Clone)]
pub(super) struct Candidate<T> {
    pub target: T,
    pub args: Vec<u32>,
}

/// Why no candidate was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoChoice {
    /// None fits.
    Missing,
    /// Several fit equally.
    Ambiguous,
}

/// The category of string types.
const STRING: u8 = b'S';

/// Chooses the candidate whose arguments the inputs fit best without being exactly of its types.
pub(super) fn choose<T: Clone>(inputs: &[u32], candidates: &[Candidate<T>]) -> Result<Candidate<T>, NoChoice> {
    let mut left: Vec<&Candidate<T>> = candidates
        .iter()
        .filter(|candidate| can_coerce_all(inputs, &candidate.args))
        .collect();
    keep_best(&mut left, |args| known_matches(inputs, args, |input, arg| input == arg));
    keep_best(&mut left, |args| {
        known_matches(inputs, args, |input, arg| {
            input == arg || types::is_preferred(arg) && types::category(arg) == types::category(input)
        })
    });
    let unknown = (0..inputs.len()).filter(|&at| inputs[at] == oid::UNKNOWN);
    let guesses: Option<Vec<Guess>> = unknown.map(|at| Guess::new(at, &left)).collect();
    if let Some(guesses) = guesses {
        keep_best(&mut left, |args| guesses.iter().all(|guess| guess.admits(args)));
    }
    if let Some(assumed) = all_of_the_known_type(inputs) {
        keep_best(&mut left, |args| can_coerce_all(&assumed, args));
    }
    match left.as_slice() {
        [] => Err(NoChoice::Missing),
        [one] => Ok((*one).clone()),
        _ => Err(NoChoice::Ambiguous),
    }
}

/// Keeps the candidates whose arguments have the highest score.
fn keep_best<T, S: Ord>(candidates: &mut Vec<&Candidate<T>>, score: impl Fn(&[u32]) -> S) {
    if candidates.len() > 1 {
        let best = candidates.iter().map(|candidate| score(&candidate.args)).max();
        candidates.retain(|candidate| Some(score(&candidate.args)) == best);
    }
}

/// The number of inputs of known type that match their argument.
fn known_matches(inputs: &[u32], args: &[u32], matches: impl Fn(u32, u32) -> bool) -> usize {
    let pairs = inputs.iter().zip(args);
    pairs
        .filter(|&(&input, &arg)| input != oid::UNKNOWN && matches(input, arg))
        .count()
}

/// The kind of type that an input of unknown type is taken for.
struct Guess {
    position: usize,
    category: u8,
    /// Whether some candidate takes the category's preferred type there, so that all must.
    is_preferred: bool,
}

impl Guess {
    /// The string category if any candidate takes it, else the category that all take; `None` if they differ.
    fn new<T>(position: usize, candidates: &[&Candidate<T>]) -> Option<Guess> {
        let mut taken = candidates.iter().map(|candidate| candidate.args[position]);
        let categories: BTreeSet<u8> = taken.clone().map(types::category).collect();
        let only = categories.first().filter(|_| categories.len() == 1);
        let category = *categories.get(&STRING).or(only)?;
        Some(Guess {
            position,
            category,
            is_preferred: taken.any(|ty| types::category(ty) == category && types::is_preferred(ty)),
        })
    }

    fn admits(&self, args: &[u32]) -> bool {
        let ty = args[self.position];
        types::category(ty) == self.category && (types::is_preferred(ty) || !self.is_preferred)
    }
}

/// The inputs with the unknown ones taken for the type of the others, if those have just one.
fn all_of_the_known_type(inputs: &[u32]) -> Option<Vec<u32>> {
    let mut known = inputs.iter().filter(|&&input| input != oid::UNKNOWN);
    let first = known.next()?;
    known.all(|other| other == first).then(|| vec![*first; inputs.len()])
}
