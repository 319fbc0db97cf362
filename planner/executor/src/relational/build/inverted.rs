//! What an inverted index can do with the conditions of a scan.

use super::conditions::is_known;
use super::index_use::value_program;
use super::keys::IndexView;
use crate::SqlResult;
use crate::bound::{Expr, ExprKind, Scan};
use crate::eval::OuterScope;
use crate::inverted::{InvertedAccess, Search, Test};

/// The search for all conjuncts that the index serves, if there is one.
pub(super) fn access(
    view: &IndexView<'_>,
    scan: &Scan,
    conjuncts: &[Expr],
    scope: &mut OuterScope,
) -> SqlResult<Option<InvertedAccess>> {
    let (mut searches, mut conditions) = (Vec::new(), Vec::new());
    for (number, conjunct) in conjuncts.iter().enumerate() {
        if let Some(search) = search(view, scan, conjunct, scope)? {
            searches.push(search);
            conditions.push(number);
        }
    }
    Ok((!searches.is_empty()).then(|| InvertedAccess {
        index: view.index.id,
        search: Search::All(searches),
        conditions,
    }))
}

fn search(view: &IndexView<'_>, scan: &Scan, condition: &Expr, scope: &mut OuterScope) -> SqlResult<Option<Search>> {
    let mut each = |parts: &[Expr]| {
        let searches = parts
            .iter()
            .map(|part| planner_binder::depth::grow(|| search(view, scan, part, scope)));
        searches.collect::<SqlResult<Vec<Option<Search>>>>()
    };
    let (function, left, right) = match &condition.kind {
        ExprKind::Or(arms) => return Ok(each(arms)?.into_iter().collect::<Option<_>>().map(Search::Any)),
        ExprKind::And(parts) => {
            let served: Vec<Search> = each(parts)?.into_iter().flatten().collect();
            return Ok((!served.is_empty()).then_some(Search::All(served)));
        }
        ExprKind::Call { function, args } if args.len() == 2 => (function, &args[0], &args[1]),
        _ => return Ok(None),
    };
    for (position, key) in view.index.keys.iter().enumerate() {
        for (operand, value, is_key_left) in [(left, right, true), (right, left, false)] {
            if let Some(test) = Test::of(function, is_key_left).filter(|test| test.is_served_by(key.class))
                && view.is_key(position, operand)
                && is_known(value, scan)
            {
                return Ok(Some(Search::Test(position, test, value_program(value, scope)?)));
            }
        }
    }
    Ok(None)
}
