//! What a document must hold for a path to match, which an inverted index can look up.

use std::sync::Arc;

use storage::Jsonb;

use super::syntax::{Comparison, Condition, Expr, Head, Step};
use crate::SqlResult;
use crate::types::clauses::Clauses;
use crate::types::sql_json::Requirement;

/// Where the items of an expression lie.
#[derive(Clone)]
enum Place {
    /// Below these members, whatever arrays are between them.
    Named(Vec<Arc<str>>),
    Anywhere,
    /// They are computed.
    Nowhere,
}

/// The requirements of `@@` if `is_predicate`, else those of `@?`.
pub(in crate::json) fn requirements(path: &Arc<str>, is_predicate: bool) -> SqlResult<Clauses<Requirement>> {
    let path = super::parsed(path)?;
    Ok(match (&path.expr.head, is_predicate) {
        (Head::Condition(condition), true) if path.expr.steps.is_empty() => of_truth(condition, &Place::Nowhere),
        (_, true) => Clauses::always(),
        (_, false) => of_items(&path.expr, &Place::Nowhere).0,
    })
}

/// What is required for an expression to have an item, and where that lies.
fn of_items(expr: &Expr, current: &Place) -> (Clauses<Requirement>, Place) {
    let mut place = match expr.head {
        Head::Root => Place::Named(Vec::new()),
        Head::Current => current.clone(),
        _ => Place::Nowhere,
    };
    let mut required = Clauses::always();
    for step in &expr.steps {
        match (step, &mut place) {
            (Step::Filter(condition), _) => required = required.and(of_truth(condition, &place)),
            (Step::Member(name), Place::Named(names)) => {
                if names.is_empty() {
                    required = required.and(Clauses::of(Requirement::Key(name.clone())));
                }
                names.push(name.clone());
            }
            (Step::Member(_) | Step::AnyElement | Step::Elements(_), _) | (_, Place::Nowhere) => {}
            (Step::AnyMember | Step::AnyDepth(..), _) => place = Place::Anywhere,
            (Step::Method(_) | Step::DateTime(_) | Step::Convert(..) | Step::Temporal(..), _) => place = Place::Nowhere,
        }
    }
    (required, place)
}

fn of_truth(condition: &Condition, current: &Place) -> Clauses<Requirement> {
    stacker::maybe_grow(64 << 10, 1 << 20, || match condition {
        Condition::And(left, right) => of_truth(left, current).and(of_truth(right, current)),
        Condition::Or(left, right) => of_truth(left, current).or(of_truth(right, current)),
        Condition::Exists(operand) => of_items(operand, current).0,
        Condition::Compare(Comparison::Equal, left, right) => {
            let sides = [(left, right), (right, left)];
            let found = sides
                .into_iter()
                .find_map(|(operand, other)| Some((of_items(operand, current), literal(other)?)));
            match found {
                Some(((required, Place::Named(names)), value)) => {
                    Clauses::of(Requirement::Value(Some(names), value)).and(required)
                }
                Some(((required, Place::Anywhere), value)) => {
                    Clauses::of(Requirement::Value(None, value)).and(required)
                }
                Some(((_, Place::Nowhere), _)) | None => Clauses::always(),
            }
        }
        _ => Clauses::always(),
    })
}

fn literal(expr: &Expr) -> Option<Jsonb> {
    match &expr.head {
        _ if !expr.steps.is_empty() => None,
        Head::Literal(value) => Some(value.clone()),
        Head::Number(number) => Some(Jsonb::number(number)),
        _ => None,
    }
}
