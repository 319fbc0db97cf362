//! Proves that one condition implies another, which decides whether ON CONFLICT may use a partial index.
//!
//! ```text
//!   NOT (n <= 6 OR NOT ok)  ─►  All[n > 6, ok]     implies  n > 5,  ok,  n IS NOT NULL
//! ```
//! Both conditions are brought into a form without NOT over AND, OR and comparisons. The proof is sound but not complete:
//! "no" means that none was found.

use std::cmp::Ordering;

use storage::Datum;

use crate::bind::same::{same, same_value};
use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind};
use crate::eval::order::{compare, integer};
use crate::eval::{EvalContext, Layout, SessionView};
use crate::functions::{Function, Volatility, operators};
use crate::key_values::as_key;
use crate::types::{self, oid};
use crate::{Type, row_program};

/// Whether `wanted` is true for every row for which `given` is.
pub(super) fn implies(given: &Expr, wanted: &Expr, session: &dyn SessionView) -> bool {
    let reader = Reader { session };
    reader.read(given, false).implies(&reader.read(wanted, false))
}

/// The outcomes for which a comparison is true.
#[derive(Clone, Copy)]
struct Outcomes {
    less: bool,
    equal: bool,
    greater: bool,
}

impl Outcomes {
    /// Those of a comparison operator's function, or of its negation.
    fn of(function: &Function, is_negated: bool) -> Option<Outcomes> {
        let is_its = |name: &&str| operators(name).iter().any(|known| known.function == function.oid);
        let name = ["=", "<>", "<", "<=", ">", ">="].into_iter().find(is_its)?;
        (function.volatility == Volatility::Immutable).then_some(Outcomes {
            less: name.contains('<') != is_negated,
            equal: name.contains('=') != is_negated,
            greater: name.contains('>') != is_negated,
        })
    }

    fn swapped(self) -> Outcomes {
        Outcomes {
            less: self.greater,
            equal: self.equal,
            greater: self.less,
        }
    }

    /// Whether these outcomes against one value imply `wanted` against another; `order` compares the first value with it.
    fn imply(self, wanted: Outcomes, order: Ordering) -> bool {
        match order {
            Ordering::Less => !self.greater && wanted.less,
            Ordering::Greater => !self.less && wanted.greater,
            Ordering::Equal => {
                (!self.less || wanted.less) && (!self.equal || wanted.equal) && (!self.greater || wanted.greater)
            }
        }
    }
}

enum Condition<'e> {
    All(Vec<Condition<'e>>),
    Any(Vec<Condition<'e>>),
    /// An expression compared with a constant that is not NULL.
    Bounded(&'e Expr, Outcomes, Datum, Type),
    /// Two expressions compared with each other.
    Compared(&'e Expr, Outcomes, &'e Expr),
    Null(&'e Expr),
    NotNull(&'e Expr),
    /// Any other expression, and the truth value that it has.
    Is(&'e Expr, bool),
}

impl Condition<'_> {
    fn implies(&self, wanted: &Condition<'_>) -> bool {
        use Condition::{All, Any};
        match (self, wanted) {
            (_, All(parts)) => parts.iter().all(|part| self.implies(part)),
            (Any(cases), _) => cases.iter().all(|case| case.implies(wanted)),
            (All(parts), Any(cases)) => {
                cases.iter().any(|case| self.implies(case)) || parts.iter().any(|part| part.implies(wanted))
            }
            (All(parts), _) => parts.iter().any(|part| part.implies(wanted)),
            (_, Any(cases)) => cases.iter().any(|case| self.implies(case)),
            _ => self.implies_term(wanted),
        }
    }

    fn implies_term(&self, wanted: &Condition<'_>) -> bool {
        use Condition::{Bounded, Compared, Is, NotNull, Null};
        match (self, wanted) {
            (Bounded(own, outcomes, value, ty), Bounded(other, wanted, bound, bound_type)) => {
                let is_ordered = ty.oid == bound_type.oid || integer(value).and(integer(bound)).is_some();
                is_ordered && same_value(own, other) && outcomes.imply(*wanted, compare(value, bound))
            }
            (Compared(left, outcomes, right), Compared(first, wanted, second)) => {
                let imply = |outcomes: Outcomes| outcomes.imply(*wanted, Ordering::Equal);
                (same(left, first) && same(right, second) && imply(*outcomes))
                    || (same(left, second) && same(right, first) && imply(outcomes.swapped()))
            }
            (Is(own, truth), Is(other, wanted)) => truth == wanted && same(own, other),
            (Null(own), Null(other)) => same_value(own, other),
            (Bounded(own, ..) | Is(own, _) | NotNull(own), NotNull(other)) => is_null_with(own, other),
            (Compared(left, _, right), NotNull(other)) => is_null_with(left, other) || is_null_with(right, other),
            _ => false,
        }
    }
}

/// Whether an expression is NULL whenever `part` is.
fn is_null_with(expr: &Expr, part: &Expr) -> bool {
    if same_value(expr, part) {
        return true;
    }
    match &expr.kind {
        ExprKind::Call { function, args } => function.strict && args.iter().any(|arg| is_null_with(arg, part)),
        ExprKind::ConvertIo(base) | ExprKind::Coerce { base, .. } => is_null_with(base, part),
        _ => false,
    }
}

/// Turns bound expressions into conditions.
struct Reader<'a> {
    session: &'a dyn SessionView,
}

impl Reader<'_> {
    fn read<'e>(&self, expr: &'e Expr, is_negated: bool) -> Condition<'e> {
        let each = |parts: &'e [Expr]| parts.iter().map(|part| self.read(part, is_negated)).collect();
        let null_test = |operand: &'e Expr, is_null: bool| {
            // The two tests of a row are not each other's negation.
            let is_row = operand.ty.oid == oid::RECORD || types::is_row(operand.ty.oid);
            (!is_row).then_some(match is_null {
                true => Condition::Null(operand),
                false => Condition::NotNull(operand),
            })
        };
        let known = match &expr.kind {
            ExprKind::Not(operand) => Some(self.read(operand, !is_negated)),
            ExprKind::And(parts) => Some(junction(each(parts), !is_negated)),
            ExprKind::Or(parts) => Some(junction(each(parts), is_negated)),
            ExprKind::IsNull(operand) => null_test(operand, !is_negated),
            ExprKind::IsNotNull(operand) => null_test(operand, is_negated),
            ExprKind::Call { function, args } => self.comparison(function, args, is_negated),
            ExprKind::ArrayCompare {
                operator,
                all,
                left,
                array,
            } => Outcomes::of(operator, is_negated)
                .and_then(|outcomes| self.elements(left, outcomes, array))
                .map(|parts| junction(parts, *all != is_negated)),
            _ => None,
        };
        known.unwrap_or(Condition::Is(expr, !is_negated))
    }

    fn comparison<'e>(&self, function: &Function, args: &'e [Expr], is_negated: bool) -> Option<Condition<'e>> {
        let [left, right] = args else { return None };
        let outcomes = Outcomes::of(function, is_negated)?;
        let (operand, outcomes, value, ty) = match (self.constant(left), self.constant(right)) {
            (_, Some(value)) => (left, outcomes, value, right.ty),
            (Some(value), None) => (right, outcomes.swapped(), value, left.ty),
            (None, None) => return Some(Condition::Compared(left, outcomes, right)),
        };
        match value {
            // `= true`, `<> false` and the like.
            Datum::Bool(truth) if outcomes.less == outcomes.greater => {
                Some(self.read(operand, truth != outcomes.equal))
            }
            value => bounded(operand, outcomes, &value, ty),
        }
    }

    /// The comparisons of an operand with each element of a constant array.
    fn elements<'e>(&self, operand: &'e Expr, outcomes: Outcomes, array: &Expr) -> Option<Vec<Condition<'e>>> {
        let ty = Type::new(types::element_of(array.ty.oid)?);
        let Datum::Array(array) = self.constant(array)? else {
            return None;
        };
        let elements = array.elements.iter();
        elements.map(|value| bounded(operand, outcomes, value, ty)).collect()
    }

    /// The value of an expression that is the same for all rows and statements.
    fn constant(&self, expr: &Expr) -> Option<Datum> {
        let mut varies = false;
        for_each_expr(expr, &mut |part| {
            varies |= match &part.kind {
                ExprKind::Column(_) | ExprKind::Parameter(_) | ExprKind::Subquery(_) => true,
                ExprKind::Call { function, .. } => function.volatility != Volatility::Immutable,
                _ => false,
            };
        });
        if varies {
            return None;
        }
        let context = EvalContext {
            session: self.session,
            parameters: &[],
            outer: &[],
        };
        let program = row_program::compile(expr, &Layout::default()).ok()?;
        program.eval(&[], &context).ok()
    }
}

fn bounded<'e>(operand: &'e Expr, outcomes: Outcomes, value: &Datum, ty: Type) -> Option<Condition<'e>> {
    (!value.is_null()).then(|| Condition::Bounded(operand, outcomes, as_key(value, ty).into_owned(), ty))
}

fn junction(parts: Vec<Condition<'_>>, is_conjunction: bool) -> Condition<'_> {
    match is_conjunction {
        true => Condition::All(parts),
        false => Condition::Any(parts),
    }
}
