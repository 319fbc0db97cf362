//! Conditions: three-valued logic, comparisons over sequences, starts with, like_regex.

use std::cmp::Ordering;

use storage::jsonb::JsonKind;

use super::datetime;
use super::evaluate::{Fault, Scope};
use super::item::{Item, Kind};
use super::regex::Pattern;
use super::syntax::{Comparison, Condition, Expr};

/// An outcome; `None` is unknown.
type Truth = Result<Option<bool>, Fault>;

impl<'s, 'a> Scope<'s, 'a> {
    /// The outcome of a condition. A soft error in its operands makes it unknown.
    pub(super) fn truth(self, condition: &'s Condition) -> Truth {
        let scope = self.deeper()?;
        let truth = match condition {
            Condition::And(..) => scope.connective(condition, false),
            Condition::Or(..) => scope.connective(condition, true),
            Condition::Not(inner) => scope.truth(inner).map(|truth| truth.map(|truth| !truth)),
            Condition::IsUnknown(inner) => scope.truth(inner).map(|truth| Some(truth.is_none())),
            Condition::Exists(expr) => scope.exists(expr).map(Some),
            Condition::Compare(comparison, left, right) => scope.comparison(*comparison, left, right),
            Condition::StartsWith(whole, prefix) => scope.starts_with(whole, prefix),
            Condition::LikeRegex(whole, pattern) => scope.like_regex(whole, pattern),
        };
        match truth {
            Err(Fault::Soft(_)) => Ok(None),
            other => other,
        }
    }

    /// AND, which is decided by false, or OR, by true. Chains nest on the left, so that side is followed in a loop.
    fn connective(self, mut chain: &'s Condition, decisive: bool) -> Truth {
        let mut operands = Vec::new();
        while let (Condition::And(left, right), false) | (Condition::Or(left, right), true) = (chain, decisive) {
            operands.push(&**right);
            chain = left;
        }
        operands.push(chain);
        let outcomes = operands.into_iter().rev().map(|operand| self.truth(operand));
        combine(outcomes, Some(!decisive), Some(decisive))
    }

    fn comparison(self, comparison: Comparison, left: &'s Expr, right: &'s Expr) -> Truth {
        let (lefts, rights) = (self.operand(left)?, self.operand(right)?);
        self.any(product(&lefts, &rights).map(|(left, right)| self.compare(comparison, left, right)))
    }

    fn starts_with(self, whole: &'s Expr, prefix: &'s Expr) -> Truth {
        let (wholes, prefixes) = (self.operand(whole)?, self.items(prefix, false)?);
        let texts = product(&wholes, &prefixes).map(|(whole, prefix)| whole.as_str().zip(prefix.as_str()));
        self.any(texts.map(|texts| Ok(texts.map(|(whole, prefix)| whole.starts_with(prefix)))))
    }

    fn like_regex(self, whole: &'s Expr, pattern: &Pattern) -> Truth {
        let matches = |item: &Item<'a>| item.as_str().map(|text| pattern.is_match(text)).transpose();
        self.any(
            self.operand(whole)?
                .iter()
                .map(|item| matches(item).map_err(Fault::Hard)),
        )
    }

    /// Whether a predicate holds for some value. In lax mode a true outcome outweighs an unknown one, in strict mode not.
    fn any(self, outcomes: impl Iterator<Item = Truth>) -> Truth {
        combine(outcomes, Some(false), self.evaluator.lax.then_some(true))
    }

    fn compare(self, comparison: Comparison, left: &Item<'a>, right: &Item<'a>) -> Truth {
        let order = match (left.kind(), right.kind()) {
            (Kind::DateTime, Kind::DateTime) => match datetime::compare(self.evaluator, left, right)? {
                Some(order) => order,
                None => return Ok(None),
            },
            (Kind::Json(a), Kind::Json(b)) if a == b => match a {
                JsonKind::Null => Ordering::Equal,
                JsonKind::Bool => {
                    let bool_of = |item: &Item<'a>| item.view().and_then(|value| value.as_bool());
                    bool_of(left).cmp(&bool_of(right))
                }
                JsonKind::Number => left.as_number().cmp(&right.as_number()),
                JsonKind::String => left.as_str().cmp(&right.as_str()),
                JsonKind::Array | JsonKind::Object => return Ok(None),
            },
            // Null differs from everything and orders with nothing; other types do not compare.
            (Kind::Json(JsonKind::Null), _) | (_, Kind::Json(JsonKind::Null)) => {
                return Ok(Some(comparison == Comparison::NotEqual));
            }
            _ => return Ok(None),
        };
        Ok(Some(match comparison {
            Comparison::Equal => order.is_eq(),
            Comparison::NotEqual => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }))
    }
}

/// Combines outcomes: `decisive` as soon as it occurs, else the third truth value if that occurs, else `neutral`.
fn combine(outcomes: impl Iterator<Item = Truth>, neutral: Option<bool>, decisive: Option<bool>) -> Truth {
    let mut result = neutral;
    for outcome in outcomes {
        match outcome? {
            outcome if outcome == decisive => return Ok(decisive),
            outcome if outcome != neutral => result = outcome,
            _ => {}
        }
    }
    Ok(result)
}

fn product<'t, T>(lefts: &'t [T], rights: &'t [T]) -> impl Iterator<Item = (&'t T, &'t T)> {
    lefts
        .iter()
        .flat_map(move |left| rights.iter().map(move |right| (left, right)))
}
