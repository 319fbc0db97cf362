//! Whether the result of a path can depend on the session's time zone, which keeps it out of indexes.

use super::syntax::{Condition, Expr, Head, Step};
use crate::SqlResult;
use crate::types::oid;

/// What kind of date or time an expression gives.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Time {
    None,
    Local,
    Zoned,
    /// The document decides.
    Either,
}

/// Whether a path is mutable when its variables have these types.
///
/// # Errors
/// What parsing the path reports.
pub fn is_mutable(path: &str, variables: &[(&str, u32)]) -> SqlResult<bool> {
    let mut analysis = Analysis {
        variables,
        is_mutable: false,
    };
    analysis.expr(&super::parser::parse(path)?.expr, Time::None);
    Ok(analysis.is_mutable)
}

struct Analysis<'a> {
    variables: &'a [(&'a str, u32)],
    is_mutable: bool,
}

impl Analysis<'_> {
    fn expr(&mut self, expr: &Expr, current: Time) -> Time {
        let head = match &expr.head {
            Head::Current => current,
            Head::Variable(name) => match self.variables.iter().find(|(known, _)| *known == &**name) {
                Some((_, oid::DATE | oid::TIME | oid::TIMESTAMP)) => Time::Local,
                Some((_, oid::TIMETZ | oid::TIMESTAMPTZ)) => Time::Zoned,
                _ => Time::None,
            },
            Head::Arithmetic(_, left, right) => self.operands([&**left, &**right], current),
            Head::Sign { operand, .. } => self.operands([&**operand], current),
            Head::Condition(condition) => {
                self.condition(condition, current);
                Time::None
            }
            Head::Root | Head::Last | Head::Literal(_) | Head::Number(_) => Time::None,
        };
        expr.steps.iter().fold(head, |time, step| match step {
            Step::Filter(condition) => {
                self.condition(condition, time);
                time
            }
            Step::Elements(subscripts) => {
                self.operands(
                    subscripts
                        .iter()
                        .flat_map(|(from, to)| [Some(from), to.as_ref()])
                        .flatten(),
                    current,
                );
                time
            }
            Step::AnyElement | Step::AnyDepth(..) => time,
            Step::DateTime(None) => Time::Either,
            Step::DateTime(Some(template)) if super::template::has_zone(template) => Time::Zoned,
            Step::DateTime(Some(_)) => Time::Local,
            Step::Temporal(target, _) => {
                self.is_mutable = true;
                if target.is_zoned() { Time::Zoned } else { Time::Local }
            }
            Step::Member(_) | Step::AnyMember | Step::Method(_) | Step::Convert(..) => Time::None,
        })
    }

    /// The operands of something that gives no date or time.
    fn operands<'e>(&mut self, operands: impl IntoIterator<Item = &'e Expr>, current: Time) -> Time {
        for operand in operands {
            self.expr(operand, current);
        }
        Time::None
    }

    fn condition(&mut self, condition: &Condition, current: Time) {
        let mut pending = vec![condition];
        while let Some(condition) = pending.pop() {
            match condition {
                Condition::And(left, right) | Condition::Or(left, right) => pending.extend([&**left, &**right]),
                Condition::Not(inner) | Condition::IsUnknown(inner) => pending.push(inner),
                Condition::Exists(operand) | Condition::LikeRegex(operand, _) | Condition::StartsWith(operand, _) => {
                    self.expr(operand, current);
                }
                Condition::Compare(_, left, right) => {
                    let times = [self.expr(left, current), self.expr(right, current)];
                    self.is_mutable |=
                        !times.contains(&Time::None) && (times[0] != times[1] || times[0] == Time::Either);
                }
            }
        }
    }
}
