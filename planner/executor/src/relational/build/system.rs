//! Which condition narrows the scan of a system relation.

use super::conditions::is_known;
use crate::bound::{Comparison, Expr, ExprKind, Rel, Scan};
use crate::catalog::system_key::SystemKey;
use crate::functions::Function;
use crate::optimizer::comparisons::{column_of, key_comparison};
use crate::optimizer::selectivity::conjuncts_of;
use crate::relational::operators::system_scan::SystemTest;

/// A system scan, with the conditions of a filter directly above it.
pub(crate) fn filtered_system_scan(rel: &Rel) -> Option<(&Scan, &[Expr])> {
    match rel {
        Rel::SystemScan(scan) => Some((scan, &[])),
        Rel::Filter { input, predicate } => match &**input {
            Rel::SystemScan(scan) => Some((scan, conjuncts_of(predicate))),
            _ => None,
        },
        _ => None,
    }
}

/// The narrowest condition on a key of a system scan, and its known side.
pub(crate) fn system_condition<'e>(scan: &Scan, conjuncts: &'e [Expr]) -> Option<(SystemTest, SystemKey, &'e Expr)> {
    let usable = |conjunct: &'e Expr| {
        let (column, test, value) = match &conjunct.kind {
            ExprKind::Call { function, args } if !function.is_routine() => match (function.name, args.as_slice()) {
                ("nameregexeq" | "textregexeq", [column, pattern]) => (column, SystemTest::Matches, pattern),
                (_, [value, column]) if is_equality(function) && is_known(value, scan) => {
                    (column, SystemTest::Equal, value)
                }
                (_, [column, value]) if is_equality(function) => (column, SystemTest::Equal, value),
                _ => return None,
            },
            ExprKind::ArrayCompare {
                operator,
                all: false,
                left,
                array,
            } if is_equality(operator) => (&**left, SystemTest::AnyOf, &**array),
            _ => return None,
        };
        let id = column_of(column)?;
        let (_, position) = scan.columns.iter().find(|(own, _)| own.id == id)?;
        let key = SystemKey::of(&scan.table, &scan.table.columns.get(usize::from(*position))?.name)?;
        is_known(value, scan).then_some((test, key, value))
    };
    conjuncts
        .iter()
        .filter_map(usable)
        .min_by_key(|(test, key, _)| (*test, *key))
}

fn is_equality(function: &Function) -> bool {
    let is_of_names = matches!(function.name, "nameeq" | "nameeqtext" | "texteqname");
    !function.is_routine() && (is_of_names || key_comparison(function) == Some(Comparison::Equal))
}
