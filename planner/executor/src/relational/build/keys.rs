//! Index keys in the terms of a scan: columns, and expressions bound over the scan's columns.

use ahash::AHashMap;

use crate::bind::Purpose;
use crate::bind::same::{same, same_value};
use crate::bound::visit::for_each_child_mut;
use crate::bound::{ColumnId, Comparison, Expr, ExprKind, Scan};
use crate::catalog::{Index, IndexMethod, IndexSource};
use crate::eval::SessionView;
use crate::optimizer::comparisons::{column_of, key_comparison};
use crate::optimizer::estimator::Estimator;
use crate::optimizer::fold::{split_conjuncts, substitute};
use crate::routine::inline_expr;
use crate::types::{self, oid};
use crate::{Type, functions, stored};

/// An index as a scan sees it.
pub(super) struct IndexView<'s> {
    pub(super) index: &'s Index,
    scan: &'s Scan,
    /// Expressions of the keys that are expressions.
    expressions: Vec<Option<Expr>>,
    /// Conditions of a partial index.
    predicate: Vec<Expr>,
}

impl<'s> IndexView<'s> {
    /// The B-trees of a scan's table.
    pub(super) fn all(scan: &'s Scan, session: &dyn SessionView) -> Vec<IndexView<'s>> {
        Self::of_method(scan, session, IndexMethod::is_btree)
    }

    /// The complete indexes of some methods; those with expressions that cannot be bound here are left out.
    pub(super) fn of_method(
        scan: &'s Scan,
        session: &dyn SessionView,
        is_wanted: fn(&IndexMethod) -> bool,
    ) -> Vec<IndexView<'s>> {
        if session.setting("cambium.index_scans").as_deref() == Some("off") {
            return Vec::new();
        }
        let indexes = scan
            .table
            .indexes
            .iter()
            .filter(|index| is_wanted(&index.method) && !index.is_building);
        indexes.filter_map(|index| Self::of(index, scan, session)).collect()
    }

    fn of(index: &'s Index, scan: &'s Scan, session: &dyn SessionView) -> Option<Self> {
        let mut expressions = Vec::with_capacity(index.keys.len());
        for key in &index.keys {
            expressions.push(match &key.source {
                IndexSource::Column(_) => None,
                IndexSource::Expression(text) => Some(bound(text, scan, session)?),
            });
        }
        let predicate = match &index.predicate {
            None => Vec::new(),
            Some(text) => split_conjuncts(bound(text, scan, session)?),
        };
        Some(Self {
            index,
            scan,
            expressions,
            predicate,
        })
    }

    /// Whether an expression is the key at a position.
    pub(super) fn is_key(&self, position: usize, expr: &Expr) -> bool {
        match (&self.index.keys[position].source, &self.expressions[position]) {
            (IndexSource::Column(column), _) => self.column(expr) == Some(*column),
            (IndexSource::Expression(_), Some(key)) => same_value(key, expr),
            (IndexSource::Expression(_), None) => false,
        }
    }

    /// Position of a column of the scan, looking through casts that do not change the value.
    fn column(&self, expr: &Expr) -> Option<u16> {
        let column = column_of(expr)?;
        let columns = self.scan.columns.iter();
        columns
            .clone()
            .find(|(output, _)| output.id == column)
            .map(|(_, position)| *position)
    }

    /// If the index has every row that conditions leave, the positions of those that imply its predicate.
    pub(super) fn covers(&self, conjuncts: &[Expr], estimator: &Estimator<'_>) -> Option<Vec<usize>> {
        let implying = |condition: &Expr| {
            let by_value = |conjunct: &Expr| implies_by_value(conjunct, condition, estimator);
            let by_form = conjuncts.iter().position(|conjunct| implies(conjunct, condition));
            by_form.or_else(|| conjuncts.iter().position(by_value))
        };
        self.predicate.iter().map(implying).collect()
    }

    /// Whether the key at a position is never NULL.
    pub(super) fn is_not_null(&self, position: usize) -> bool {
        match self.index.keys[position].source {
            IndexSource::Column(column) => self.scan.table.columns[column as usize].not_null,
            IndexSource::Expression(_) => false,
        }
    }

    /// Whether no key is ever NULL.
    pub(super) fn has_no_nulls(&self) -> bool {
        (0..self.index.keys.len()).all(|position| self.is_not_null(position))
    }
}

/// A stored expression over the scan's columns.
fn bound(text: &str, scan: &Scan, session: &dyn SessionView) -> Option<Expr> {
    let catalog = session.catalog()?;
    let mut over = stored::expression_over(&catalog, session, &scan.table, text, Purpose::Index, None).ok()?;
    // As the conditions are that it is compared with.
    inline_expr(&mut over.expr, session).ok()?;
    // Earlier versions made such indexes. Their entries depend on the sessions that wrote them.
    if !planner_binder::immutable::is_immutable(&over.expr) {
        return None;
    }
    let mut columns = AHashMap::new();
    for (position, id) in &over.columns {
        // A column that the query does not read stays unknown, and so does not match anything in it.
        if let Some((output, _)) = scan.columns.iter().find(|(_, at)| at == position) {
            let column = Expr {
                kind: ExprKind::Column(output.id),
                ty: output.ty,
                position: None,
            };
            columns.insert(*id, column);
        } else {
            let unknown = Expr {
                kind: ExprKind::Column(ColumnId(u32::MAX - 1_000)),
                ty: Type::UNKNOWN,
                position: None,
            };
            columns.insert(*id, unknown);
        }
    }
    let mut expr = over.expr;
    substitute(&mut expr, &columns);
    // Conditions of the query were folded, so the keys must be as well.
    crate::optimizer::constants::fold(&mut expr, session).ok()?;
    Some(expr)
}

/// Whether every row for which a condition of a query holds satisfies a condition of an index.
fn implies(conjunct: &Expr, condition: &Expr) -> bool {
    if same(conjunct, condition) {
        return true;
    }
    match (&condition.kind, &conjunct.kind) {
        // A strict comparison that is true has no NULL on either side.
        (ExprKind::IsNotNull(value), ExprKind::Call { function, args }) => {
            function.strict && args.iter().any(|arg| same_value(arg, value))
        }
        (ExprKind::IsNotNull(value), ExprKind::ArrayCompare { operator, left, .. }) => {
            operator.strict && same_value(left, value)
        }
        _ => false,
    }
}

/// As [`implies`], for a comparison with a constant or a parameter: `state = $1` implies `state <> 'done'` if `$1 <> 'done'`.
fn implies_by_value(conjunct: &Expr, condition: &Expr, estimator: &Estimator<'_>) -> bool {
    let Some((operand, comparison, value)) = compared(conjunct) else {
        return false;
    };
    let bound = compared(condition).filter(|(own, _, limit)| same_value(own, operand) && limit.ty.oid == value.ty.oid);
    let is_below = |comparison| matches!(comparison, Comparison::Less | Comparison::LessOrEqual);
    let is_above = |comparison: Comparison| is_below(comparison.commuted());
    let holds_for_value = || {
        let mut condition = condition.clone();
        replace(&mut condition, operand, value);
        operand.ty.oid == value.ty.oid && estimator.assume(&condition)
    };
    let is_equal_to = |limit: &Expr| {
        let equality = functions::equality(value.ty.oid).map(|function| Expr {
            kind: ExprKind::Call {
                function,
                args: vec![value.clone(), limit.clone()],
            },
            ty: Type::BOOL,
            position: None,
        });
        equality.is_some_and(|equality| estimator.assume(&equality))
    };
    match bound {
        Some((_, own, limit)) if own == comparison && is_equal_to(limit) => true,
        Some((_, own, _)) if (is_below(own) && is_below(comparison)) || (is_above(own) && is_above(comparison)) => {
            holds_for_value()
        }
        Some(_) => comparison == Comparison::Equal && holds_for_value(),
        None => comparison == Comparison::Equal && is_identified_by_equality(operand.ty) && holds_for_value(),
    }
}

/// A condition as `operand op value`, where only the value is free of columns.
fn compared(condition: &Expr) -> Option<(&Expr, Comparison, &Expr)> {
    let ExprKind::Call { function, args } = &condition.kind else {
        return None;
    };
    let ([left, right], Some(comparison)) = (args.as_slice(), key_comparison(function)) else {
        return None;
    };
    match (left.columns().is_empty(), right.columns().is_empty()) {
        (false, true) => Some((left, comparison, right)),
        (true, false) => Some((right, comparison.commuted(), left)),
        _ => None,
    }
}

/// Whether no function can tell equal values of a type apart, as one can 1.0 and 1.00.
fn is_identified_by_equality(ty: Type) -> bool {
    let is_listed = matches!(
        ty.oid,
        oid::BOOL | oid::INT2 | oid::INT4 | oid::INT8 | oid::TEXT | oid::DATE | oid::UUID
    );
    is_listed || types::user::is_enum(ty.oid)
}

fn replace(expr: &mut Expr, operand: &Expr, value: &Expr) {
    match same_value(expr, operand) {
        true => *expr = value.clone(),
        false => for_each_child_mut(expr, &mut |child| replace(child, operand, value)),
    }
}
