//! The operator `@@`.

use std::collections::BTreeSet;

use crate::types::search::{Connective, Document, Position, Query, Term};

/// Gives the positions of each lexeme that a term names.
pub(super) type Lookup<'a, 'p> = &'a dyn Fn(&'p Term) -> Vec<&'p [Position]>;

pub(super) fn matches(document: &Document, query: Option<&Query>) -> bool {
    query.is_some_and(|query| holds(query, &|term| document.find(term).collect()))
}

pub(super) fn holds<'p>(query: &'p Query, lookup: Lookup<'_, 'p>) -> bool {
    stacker::maybe_grow(64 << 10, 1 << 20, || match query {
        Query::Term(term) => lookup(term)
            .iter()
            .any(|positions| positions.is_empty() || positions.iter().any(|one| term.admits(one.weight))),
        Query::Not(operand, _) => !holds(operand, lookup),
        Query::Both(Connective::And, operands, _) => operands.iter().all(|operand| holds(operand, lookup)),
        Query::Both(Connective::Or, operands, _) => operands.iter().any(|operand| holds(operand, lookup)),
        Query::Both(Connective::Phrase(_), ..) => {
            places(query, lookup).is_some_and(|places| places.is_inverted || !places.starts.is_empty())
        }
    })
}

/// Where a part of a phrase begins.
struct Places {
    starts: BTreeSet<i64>,
    /// Whether it begins everywhere else instead.
    is_inverted: bool,
    /// From its first word to its last.
    width: i64,
}

/// `None` if a lexeme has no positions.
fn places<'p>(query: &'p Query, lookup: Lookup<'_, 'p>) -> Option<Places> {
    stacker::maybe_grow(64 << 10, 1 << 20, || match query {
        Query::Term(term) => {
            let found = lookup(term);
            let starts = found
                .iter()
                .copied()
                .flatten()
                .filter(|one| term.admits(one.weight))
                .map(|one| one.at.into());
            found.iter().all(|positions| !positions.is_empty()).then(|| Places {
                starts: starts.collect(),
                is_inverted: false,
                width: 0,
            })
        }
        Query::Not(operand, _) => places(operand, lookup).map(|places| Places {
            is_inverted: !places.is_inverted,
            ..places
        }),
        Query::Both(connective, operands, _) => Some(combine(
            *connective,
            places(&operands[0], lookup)?,
            places(&operands[1], lookup)?,
        )),
    })
}

fn combine(connective: Connective, left: Places, right: Places) -> Places {
    let used_width = |side: &Places| {
        if side.is_inverted || !side.starts.is_empty() {
            side.width
        } else {
            0
        }
    };
    let (offset, width) = match connective {
        Connective::Phrase(distance) => (
            left.width + i64::from(distance),
            left.width + i64::from(distance) + right.width,
        ),
        Connective::And | Connective::Or => (0, used_width(&left).max(used_width(&right))),
    };
    let joined = |x: bool, y: bool| if connective == Connective::Or { x || y } else { x && y };
    let is_inverted = joined(left.is_inverted, right.is_inverted);
    let begins_at = |at: i64| {
        joined(
            left.starts.contains(&at) != left.is_inverted,
            right.starts.contains(&(at + offset)) != right.is_inverted,
        )
    };
    let listed = left
        .starts
        .iter()
        .copied()
        .chain(right.starts.iter().map(|at| at - offset));
    Places {
        starts: listed.filter(|at| begins_at(*at) != is_inverted).collect(),
        is_inverted,
        width,
    }
}
