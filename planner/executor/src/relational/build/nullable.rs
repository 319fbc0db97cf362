//! Row locks below outer joins: a side that may have no row cannot be locked.

use ahash::AHashSet;

use crate::bound::visit::{for_each_child, for_each_input};
use crate::bound::{ColumnId, Expr, ExprKind, JoinKind, Rel, RowLock};
use crate::{SqlError, SqlResult, SqlState};

/// 0A000 for a lock on the nullable side of an outer join. As in PostgreSQL, that is no such side if a condition above does not
/// hold of the rows without it: `needed` are the columns of such conditions.
pub(super) fn check_locks(rel: &Rel, locks: &[RowLock], needed: &AHashSet<ColumnId>) -> SqlResult<()> {
    let mut needed = needed.clone();
    match rel {
        Rel::Filter { predicate, .. } => needed.extend(needed_by(predicate)),
        Rel::Project { columns, .. } => {
            let read = columns.iter().filter(|(column, _)| needed.contains(&column.id));
            let below: Vec<ColumnId> = read.flat_map(|(_, value)| needed_by(value)).collect();
            needed.extend(below);
        }
        Rel::Join {
            kind, left, right, on, ..
        } => {
            let mut is_outer = false;
            for (side, lacking) in [(left, JoinKind::Right), (right, JoinKind::Left)] {
                let columns = side.output_columns();
                if ![lacking, JoinKind::Full].contains(kind) || columns.iter().any(|column| needed.contains(column)) {
                    continue;
                }
                is_outer = true;
                let mut locked = locks.iter().filter(|lock| columns.contains(&lock.row_key));
                if let Some(strength) = locked.find_map(|lock| lock.strength) {
                    let message = format!(
                        "{} cannot be applied to the nullable side of an outer join",
                        strength.clause()
                    );
                    return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
                }
            }
            // An outer join also gives rows for which its condition does not hold, an anti join only those.
            if !is_outer && *kind != JoinKind::Anti {
                needed.extend(on.iter().flat_map(needed_by));
            }
        }
        _ => {}
    }
    let mut result = Ok(());
    for_each_input(rel, &mut |input| {
        if result.is_ok() {
            result = check_locks(input, locks, &needed);
        }
    });
    result
}

/// The columns that keep a condition from being true, or a value from being anything but NULL, when they are NULL.
fn needed_by(expr: &Expr) -> AHashSet<ColumnId> {
    let mut needed = AHashSet::new();
    match &expr.kind {
        ExprKind::Column(column) => {
            needed.insert(*column);
        }
        // To these, NULL is a value like others.
        ExprKind::IsNull(_) | ExprKind::IsDistinct { .. } | ExprKind::Coalesce(_) | ExprKind::Case { .. } => {}
        ExprKind::IsTruth { value, negated, .. } if value.is_some() == *negated => {}
        ExprKind::Call { function, .. } if !function.strict => {}
        ExprKind::Not(operand) => match &operand.kind {
            ExprKind::IsNull(operand) => needed = needed_by(operand),
            _ => needed = needed_by(operand),
        },
        ExprKind::Or(operands) => {
            let each: Vec<_> = operands.iter().map(needed_by).collect();
            if each.iter().all(|needed| !needed.is_empty()) {
                needed.extend(each.into_iter().flatten());
            }
        }
        _ => for_each_child(expr, &mut |child| needed.extend(needed_by(child))),
    }
    needed
}
