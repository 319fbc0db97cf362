//! Sameness: whether two bound expressions are written alike, as GROUP BY, DISTINCT and ORDER BY need to know.
//!
//! Positions do not count, nor do the ids that two subqueries gave to their own columns.

use std::mem::discriminant;

use ahash::AHashMap;
use storage::Datum;

use crate::bound::{
    AggregateCall, ColumnId, Expr, ExprKind, FrameBound, FunctionCall, Rel, SortKey, Subquery, SubqueryKind, Subscript,
    WindowCall, visit,
};

/// Whether two expressions are written alike.
pub fn same(a: &Expr, b: &Expr) -> bool {
    a.ty == b.ty && same_kind(&a.kind, &b.kind)
}

/// As [`same`], but a column that was only relabelled (varchar as text) is still itself.
pub fn same_value(a: &Expr, b: &Expr) -> bool {
    match (&a.kind, &b.kind) {
        (ExprKind::Column(a), ExprKind::Column(b)) => a == b,
        (ExprKind::Literal(_) | ExprKind::Coerce { .. } | ExprKind::ConvertIo(_), _) => same(a, b),
        _ => same_kind(&a.kind, &b.kind),
    }
}

fn all_same(a: &[Expr], b: &[Expr]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b))
}

fn same_option(a: Option<&Expr>, b: Option<&Expr>) -> bool {
    match (a, b) {
        (None, None) => true,
        (Some(a), Some(b)) => same(a, b),
        _ => false,
    }
}

/// Whether two aggregate calls are written alike.
pub(super) fn same_call(a: &AggregateCall, b: &AggregateCall) -> bool {
    std::ptr::eq(a.function, b.function)
        && a.ty == b.ty
        && a.distinct == b.distinct
        && all_same(&a.args, &b.args)
        && same_keys(&a.order, &b.order)
        && same_option(a.filter.as_ref(), b.filter.as_ref())
        && a.function.volatility != crate::functions::Volatility::Volatile
}

/// Whether two lists of sort keys are written alike.
pub(super) fn same_keys(a: &[SortKey], b: &[SortKey]) -> bool {
    a.len() == b.len()
        && a.iter()
            .zip(b)
            .all(|(a, b)| a.descending == b.descending && a.nulls_first == b.nulls_first && same(&a.expr, &b.expr))
}

fn same_subscript(a: &Subscript, b: &Subscript) -> bool {
    match (a, b) {
        (Subscript::Index(a), Subscript::Index(b)) => same(a, b),
        (Subscript::Slice(la, ua), Subscript::Slice(lb, ub)) => {
            same_option(la.as_ref(), lb.as_ref()) && same_option(ua.as_ref(), ub.as_ref())
        }
        _ => false,
    }
}

/// Whether two constants are one value in one form.
fn same_datum(a: &Datum, b: &Datum) -> bool {
    match (a, b) {
        (Datum::Null, Datum::Null) => true,
        (Datum::Bool(a), Datum::Bool(b)) => a == b,
        (Datum::Int2(a), Datum::Int2(b)) => a == b,
        (Datum::Int4(a), Datum::Int4(b)) => a == b,
        (Datum::Int8(a), Datum::Int8(b)) => a == b,
        (Datum::Text(a), Datum::Text(b)) | (Datum::Json(a), Datum::Json(b)) => a == b,
        (Datum::Date(a), Datum::Date(b)) => a == b,
        (Datum::Timestamp(a), Datum::Timestamp(b)) | (Datum::TimestampTz(a), Datum::TimestampTz(b)) => a == b,
        (Datum::Time(a), Datum::Time(b)) => a == b,
        (Datum::Oid(a), Datum::Oid(b)) => a == b,
        (Datum::Uuid(a), Datum::Uuid(b)) => a == b,
        // Rarer values: their whole form tells.
        (a, b) => discriminant(a) == discriminant(b) && format!("{a:?}") == format!("{b:?}"),
    }
}

fn same_kind(a: &ExprKind, b: &ExprKind) -> bool {
    use ExprKind as K;
    match (a, b) {
        (K::Literal(a), K::Literal(b)) => same_datum(a, b),
        (K::Parameter(a), K::Parameter(b)) => a == b,
        (K::Column(a), K::Column(b)) => a == b,
        (K::Call { function: fa, args: a }, K::Call { function: fb, args: b }) => {
            std::ptr::eq(*fa, *fb) && all_same(a, b)
        }
        (K::And(a), K::And(b)) | (K::Or(a), K::Or(b)) | (K::Coalesce(a), K::Coalesce(b)) | (K::Row(a), K::Row(b)) => {
            all_same(a, b)
        }
        (K::Not(a), K::Not(b))
        | (K::IsNull(a), K::IsNull(b))
        | (K::IsNotNull(a), K::IsNotNull(b))
        | (K::ConvertIo(a), K::ConvertIo(b)) => same(a, b),
        (
            K::IsTruth {
                operand: a,
                value: va,
                negated: na,
            },
            K::IsTruth {
                operand: b,
                value: vb,
                negated: nb,
            },
        ) => va == vb && na == nb && same(a, b),
        (
            K::IsDistinct {
                equal: ea,
                left: la,
                right: ra,
                negated: na,
            },
            K::IsDistinct {
                equal: eb,
                left: lb,
                right: rb,
                negated: nb,
            },
        ) => std::ptr::eq(*ea, *eb) && na == nb && same(la, lb) && same(ra, rb),
        (
            K::Case {
                branches: a,
                otherwise: oa,
            },
            K::Case {
                branches: b,
                otherwise: ob,
            },
        ) => {
            a.len() == b.len()
                && a.iter().zip(b).all(|(a, b)| same(&a.0, &b.0) && same(&a.1, &b.1))
                && same_option(oa.as_deref(), ob.as_deref())
        }
        (
            K::NullIf {
                equal: ea,
                left: la,
                right: ra,
            },
            K::NullIf {
                equal: eb,
                left: lb,
                right: rb,
            },
        ) => std::ptr::eq(*ea, *eb) && same(la, lb) && same(ra, rb),
        (K::Extreme { greatest: ga, args: a }, K::Extreme { greatest: gb, args: b }) => ga == gb && all_same(a, b),
        (
            K::ArrayCompare {
                operator: oa,
                all: aa,
                left: la,
                array: ra,
            },
            K::ArrayCompare {
                operator: ob,
                all: ab,
                left: lb,
                array: rb,
            },
        ) => std::ptr::eq(*oa, *ob) && aa == ab && same(la, lb) && same(ra, rb),
        (
            K::Array {
                elements: a,
                nested: na,
            },
            K::Array {
                elements: b,
                nested: nb,
            },
        ) => na == nb && all_same(a, b),
        (
            K::RowCompare {
                comparison: ca,
                pairs: a,
            },
            K::RowCompare {
                comparison: cb,
                pairs: b,
            },
        ) => {
            ca == cb
                && a.len() == b.len()
                && a.iter()
                    .zip(b)
                    .all(|(a, b)| same(&a.left, &b.left) && same(&a.right, &b.right))
        }
        (
            K::Subscript {
                base: ba,
                subscripts: a,
            },
            K::Subscript {
                base: bb,
                subscripts: b,
            },
        ) => same(ba, bb) && a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same_subscript(a, b)),
        (K::Field { base: a, index: ia }, K::Field { base: b, index: ib }) => ia == ib && same(a, b),
        (K::ConvertArray { base: a, element: ea }, K::ConvertArray { base: b, element: eb }) => {
            same(a, b) && same(ea, eb)
        }
        (K::Placeholder, K::Placeholder) => true,
        (K::Subquery(a), K::Subquery(b)) => same_subquery(a, b),
        (K::Coerce { base: a, explicit: ea }, K::Coerce { base: b, explicit: eb }) => ea == eb && same(a, b),
        _ => false,
    }
}

/// Whether two calls of set-returning functions are written alike.
pub(super) fn same_set_call(a: &FunctionCall, b: &FunctionCall) -> bool {
    std::ptr::eq(a.function, b.function) && a.ty == b.ty && all_same(&a.args, &b.args)
}

/// Whether two calls of window functions are written alike.
pub(super) fn same_window_call(a: &WindowCall, b: &WindowCall) -> bool {
    let same_bound = |a: &FrameBound, b: &FrameBound| match (a, b) {
        (FrameBound::Preceding(a), FrameBound::Preceding(b)) | (FrameBound::Following(a), FrameBound::Following(b)) => {
            same(a, b)
        }
        _ => discriminant(a) == discriminant(b),
    };
    same_call(&a.call, &b.call)
        && all_same(&a.partition, &b.partition)
        && same_keys(&a.order, &b.order)
        && (a.frame.units, a.frame.exclude) == (b.frame.units, b.frame.exclude)
        && same_bound(&a.frame.start, &b.frame.start)
        && same_bound(&a.frame.end, &b.frame.end)
}

/// Compares subqueries after giving the second the column ids of the first.
fn same_subquery(a: &Subquery, b: &Subquery) -> bool {
    let produced = |rel: &Rel| {
        let mut columns = Vec::new();
        visit::for_each_rel(rel, &mut |rel| columns.extend(rel.output_columns()));
        columns
    };
    let (of_a, of_b) = (produced(&a.rel), produced(&b.rel));
    if of_a.len() != of_b.len() || discriminant(&a.kind) != discriminant(&b.kind) {
        return false;
    }
    let ids: AHashMap<ColumnId, ColumnId> = of_b.into_iter().zip(of_a).collect();
    let mut rename = |expr: &mut Expr| {
        if let ExprKind::Column(id) = &mut expr.kind {
            *id = ids.get(id).copied().unwrap_or(*id);
        }
    };
    let mut b = b.clone();
    visit::walk_rel_mut(&mut b.rel, &mut rename);
    if let (
        SubqueryKind::Quantified { all, test },
        SubqueryKind::Quantified {
            all: all_b,
            test: test_b,
        },
    ) = (&a.kind, &mut b.kind)
    {
        visit::walk_expr_mut(test_b, &mut rename);
        if *all != *all_b || !same(test, test_b) {
            return false;
        }
    }
    a.columns.iter().map(Some).eq(b.columns.iter().map(|id| ids.get(id))) && same_rel(&a.rel, &b.rel)
}

fn same_rel(a: &Rel, b: &Rel) -> bool {
    fn parts(rel: &Rel) -> (Vec<&Expr>, Vec<&Rel>) {
        let (mut exprs, mut inputs) = (Vec::new(), Vec::new());
        visit::for_each_own_expr(rel, &mut |expr| exprs.push(expr));
        visit::for_each_input(rel, &mut |input| inputs.push(input));
        (exprs, inputs)
    }
    let ((exprs_a, inputs_a), (exprs_b, inputs_b)) = (parts(a), parts(b));
    same_operator(a, b)
        && pairwise(&exprs_a, &exprs_b, |a, b| same(a, b))
        && pairwise(&inputs_a, &inputs_b, |a, b| same_rel(a, b))
}

fn pairwise<T>(a: &[T], b: &[T], is_same: impl Fn(&T, &T) -> bool) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b))
}

/// Whether two relations agree in all but their inputs and plain expressions.
fn same_operator(a: &Rel, b: &Rel) -> bool {
    use Rel as R;
    match (a, b) {
        (R::Scan(a), R::Scan(b)) | (R::SystemScan(a), R::SystemScan(b)) => {
            a.table.id == b.table.id
                && a.members.is_some() == b.members.is_some()
                && pairwise(&a.columns, &b.columns, |a, b| a.1 == b.1)
        }
        (R::FunctionScan { calls: a, .. }, R::FunctionScan { calls: b, .. }) => {
            pairwise(a, b, |a, b| same_set_call(&a.0, &b.0))
        }
        (R::ProjectSet { calls: a, .. }, R::ProjectSet { calls: b, .. }) => {
            pairwise(a, b, |a, b| same_set_call(&a.0, &b.0))
        }
        (R::Join { kind: a, .. }, R::Join { kind: b, .. }) => a == b,
        (
            R::Aggregate {
                sets: sa,
                aggregates: a,
                groupings: ga,
                ..
            },
            R::Aggregate {
                sets: sb,
                aggregates: b,
                groupings: gb,
                ..
            },
        ) => sa == sb && pairwise(a, b, |a, b| same_call(&a.1, &b.1)) && pairwise(ga, gb, |a, b| a.1 == b.1),
        (R::Window { calls: a, .. }, R::Window { calls: b, .. }) => pairwise(a, b, |a, b| same_window_call(&a.1, &b.1)),
        (R::Sort { keys: a, .. }, R::Sort { keys: b, .. }) => same_keys(a, b),
        (
            R::Limit {
                limit: a,
                with_ties: ta,
                ..
            },
            R::Limit {
                limit: b,
                with_ties: tb,
                ..
            },
        ) => ta == tb && a.is_some() == b.is_some(),
        (R::SetOperation { kind: a, all: aa, .. }, R::SetOperation { kind: b, all: ab, .. }) => (a, aa) == (b, ab),
        (R::CteRef { cte: a, .. }, R::CteRef { cte: b, .. }) => a == b,
        (R::With { ctes: a, .. }, R::With { ctes: b, .. }) => pairwise(a, b, |a, b| a.id == b.id),
        (R::Values { rows: a, .. }, R::Values { rows: b, .. }) => a.len() == b.len(),
        (R::OneRow | R::Filter { .. } | R::Project { .. } | R::Distinct { .. }, _) => {
            discriminant(a) == discriminant(b)
        }
        _ => false,
    }
}
