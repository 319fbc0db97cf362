//! The conditions of a scan that an index or a partition bound can use.

use storage::Datum;

use crate::bound::visit::for_each_expr;
use crate::bound::{Comparison, Expr, ExprKind, RowPair, Scan};
use crate::optimizer::comparisons::{Prefix, key_comparison, mixed_time_comparison};
use crate::types::{self, oid};

/// A condition `value op known` whose known side stands before the scan begins.
pub(super) struct Condition<'e> {
    /// Position among the scan's conditions.
    pub(super) number: usize,
    /// What an index may have as a key.
    pub(super) value: &'e Expr,
    pub(super) kind: ConditionKind<'e>,
}

#[derive(Clone, Copy)]
pub(super) enum ConditionKind<'e> {
    Compare(Comparison, &'e Expr),
    /// With another of the types date, timestamp and timestamptz.
    CompareTime(Comparison, &'e Expr),
    /// Of rows; the value is their first field.
    CompareRows(Comparison, RowSides<'e>),
    AnyOf(&'e Expr),
    StartsWith(Prefix, &'e Expr),
    IsNull,
    NotNull,
}

/// The fields of a row comparison.
#[derive(Clone, Copy)]
pub(super) struct RowSides<'e> {
    /// As far as they can be bounds of an index.
    pairs: &'e [RowPair],
    is_known_left: bool,
    /// The number of all fields.
    pub(super) width: usize,
}

impl<'e> RowSides<'e> {
    /// Each field of the scan, with the known value that it is compared with.
    pub(super) fn fields(self) -> impl Iterator<Item = (&'e Expr, &'e Expr)> {
        self.pairs.iter().map(move |pair| match self.is_known_left {
            true => (&pair.right, &pair.left),
            false => (&pair.left, &pair.right),
        })
    }
}

impl ConditionKind<'_> {
    pub(super) fn is_equal(&self) -> bool {
        matches!(self, ConditionKind::Compare(Comparison::Equal, _))
    }

    pub(super) fn is_lower(&self) -> bool {
        self.bounds_like(Comparison::Greater, Comparison::GreaterOrEqual)
    }

    pub(super) fn is_upper(&self) -> bool {
        self.bounds_like(Comparison::Less, Comparison::LessOrEqual)
    }

    fn bounds_like(&self, strict: Comparison, inclusive: Comparison) -> bool {
        match *self {
            ConditionKind::CompareTime(Comparison::Equal, _) => true,
            ConditionKind::Compare(comparison, _)
            | ConditionKind::CompareTime(comparison, _)
            | ConditionKind::CompareRows(comparison, _) => comparison == strict || comparison == inclusive,
            ConditionKind::AnyOf(_)
            | ConditionKind::StartsWith(..)
            | ConditionKind::IsNull
            | ConditionKind::NotNull => false,
        }
    }
}

/// The usable ones among the conjuncts of a scan.
pub(super) fn conditions_of<'e>(conjuncts: &'e [Expr], scan: &Scan) -> Vec<Condition<'e>> {
    let conditions = conjuncts.iter().enumerate();
    conditions
        .filter_map(|(number, conjunct)| condition_of(number, conjunct, scan))
        .collect()
}

/// A conjunct as a condition on a value of the scan.
pub(super) fn condition_of<'e>(number: usize, conjunct: &'e Expr, scan: &Scan) -> Option<Condition<'e>> {
    let (value, kind) = match &conjunct.kind {
        ExprKind::Call { function, args } => {
            let [left, right] = args.as_slice() else { return None };
            let (value, known, is_known_left) = sides(left, right, scan)?;
            let oriented = |comparison: Comparison| {
                if is_known_left {
                    comparison.commuted()
                } else {
                    comparison
                }
            };
            let kind = match (key_comparison(function), mixed_time_comparison(function)) {
                (Some(Comparison::NotEqual), _) => return None,
                (Some(comparison), _) => ConditionKind::Compare(oriented(comparison), known),
                (None, Some(comparison)) => ConditionKind::CompareTime(oriented(comparison), known),
                (None, None) if is_known_left => return None,
                (None, None) => starts_with(Prefix::of(function)?, known)?,
            };
            (value, kind)
        }
        ExprKind::RowCompare { comparison, pairs } => compare_rows(*comparison, pairs, scan)?,
        ExprKind::ArrayCompare {
            operator,
            all: false,
            left,
            array,
        } if key_comparison(operator) == Some(Comparison::Equal) && reads_scan(left, scan) && is_known(array, scan) => {
            (&**left, ConditionKind::AnyOf(array))
        }
        ExprKind::IsNull(value) if reads_scan(value, scan) && is_scalar(value) => (&**value, ConditionKind::IsNull),
        ExprKind::IsNotNull(value) if reads_scan(value, scan) => (&**value, ConditionKind::NotNull),
        _ => return None,
    };
    Some(Condition { number, value, kind })
}

/// The operand that reads the scan, the known one, and whether that is the left.
fn sides<'e>(left: &'e Expr, right: &'e Expr, scan: &Scan) -> Option<(&'e Expr, &'e Expr, bool)> {
    if reads_scan(left, scan) && is_known(right, scan) {
        return Some((left, right, false));
    }
    (reads_scan(right, scan) && is_known(left, scan)).then_some((right, left, true))
}

fn starts_with(prefix: Prefix, argument: &Expr) -> Option<ConditionKind<'_>> {
    match &argument.kind {
        ExprKind::Literal(Datum::Text(text)) if prefix.range(text).is_none() => None,
        _ => Some(ConditionKind::StartsWith(prefix, argument)),
    }
}

fn compare_rows<'e>(
    comparison: Comparison,
    pairs: &'e [RowPair],
    scan: &Scan,
) -> Option<(&'e Expr, ConditionKind<'e>)> {
    let known_side = |pair: &'e RowPair| {
        let is_ordered = key_comparison(pair.less) == Some(Comparison::Less);
        sides(&pair.left, &pair.right, scan).filter(|_| is_ordered)
    };
    if matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
        return None;
    }
    let (value, _, is_known_left) = known_side(pairs.first()?)?;
    let is_alike = |pair: &&'e RowPair| known_side(pair).is_some_and(|(.., side)| side == is_known_left);
    let fields = RowSides {
        pairs: &pairs[..pairs.iter().take_while(is_alike).count()],
        is_known_left,
        width: pairs.len(),
    };
    let comparison = if is_known_left {
        comparison.commuted()
    } else {
        comparison
    };
    Some((value, ConditionKind::CompareRows(comparison, fields)))
}

/// IS NULL is also true of a row whose fields are all NULL.
fn is_scalar(value: &Expr) -> bool {
    let type_oid = value.ty.oid;
    (types::info(type_oid).is_some() && type_oid != oid::RECORD) || types::user::is_enum(type_oid)
}

fn reads_scan(value: &Expr, scan: &Scan) -> bool {
    names_scan(value, scan) && !value.has_subquery() && !value.is_volatile()
}

/// Whether a value is known before the scan begins.
pub(super) fn is_known(value: &Expr, scan: &Scan) -> bool {
    !runs_query(value) && !value.is_volatile() && !names_scan(value, scan)
}

/// Whether only an operator can compute a value: it has a subquery, or calls an SQL function that was not inlined.
pub(super) fn runs_query(value: &Expr) -> bool {
    let mut found = false;
    for_each_expr(value, &mut |expr| match &expr.kind {
        ExprKind::Subquery(_) => found = true,
        ExprKind::Call { function, .. } => found |= function.is_routine(),
        _ => {}
    });
    found
}

/// Whether an expression names a column of the scan.
pub(super) fn names_scan(value: &Expr, scan: &Scan) -> bool {
    let columns = value.columns();
    let own = scan.columns.iter().map(|(column, _)| column.id);
    own.chain(scan.row_key)
        .chain(scan.table_oid)
        .any(|column| columns.contains(&column))
}
