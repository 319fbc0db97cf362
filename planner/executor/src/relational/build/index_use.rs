//! What one index can do with the conditions of a scan: equalities on its leading keys, then one list or one range.

use super::conditions::{Condition, ConditionKind};
use super::internal;
use super::keys::IndexView;
use crate::bound::{ColumnId, Comparison, Expr, ExprKind};
use crate::eval::{Compiler, Layout, OuterScope, Program};
use crate::relational::access::IndexAccess;
use crate::relational::bounds::{Conversion, KeyBound};
use crate::types::oid;
use crate::{SqlResult, Type, functions};

/// How many rows an index leaves, as far as can be told without statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    OneRow,
    ListedRows,
    EqualValues,
    Interval,
    OpenInterval,
}

/// The conditions that an index uses.
pub(super) struct IndexUse<'c, 'e> {
    pub(super) view: &'c IndexView<'c>,
    /// Also IS NULL.
    pub(super) equal: Vec<&'c Condition<'e>>,
    pub(super) any_of: Option<&'c Condition<'e>>,
    lower: Option<&'c Condition<'e>>,
    upper: Option<&'c Condition<'e>>,
    starts_with: Option<&'c Condition<'e>>,
    not_null: Option<&'c Condition<'e>>,
}

impl<'c, 'e> IndexUse<'c, 'e> {
    pub(super) fn of(view: &'c IndexView<'c>, conditions: &'c [Condition<'e>]) -> Self {
        let mut used = IndexUse {
            view,
            equal: Vec::new(),
            any_of: None,
            lower: None,
            upper: None,
            starts_with: None,
            not_null: None,
        };
        for (position, key) in view.index.keys.iter().enumerate() {
            let of_key = |is_kind: &dyn Fn(&ConditionKind<'_>) -> bool| {
                let mut all = conditions.iter();
                all.find(|condition| is_kind(&condition.kind) && view.is_key(position, condition.value))
            };
            let is_null = || of_key(&|kind| matches!(kind, ConditionKind::IsNull) && !view.index.primary);
            if let Some(condition) = of_key(&|kind| kind.is_equal()).or_else(is_null) {
                used.equal.push(condition);
                continue;
            }
            used.any_of = of_key(&|kind| matches!(kind, ConditionKind::AnyOf(_)));
            if used.any_of.is_none() {
                used.lower = of_key(&|kind| kind.is_lower());
                used.upper = of_key(&|kind| kind.is_upper());
                // Keys of bpchar lack the trailing blanks that a pattern sees.
                let is_text = matches!(key.ty.oid, oid::TEXT | oid::VARCHAR);
                used.starts_with = of_key(&|kind| matches!(kind, ConditionKind::StartsWith(..)) && is_text);
                if used.lower.or(used.upper).or(used.starts_with).is_none() {
                    used.not_null = of_key(&|kind| matches!(kind, ConditionKind::NotNull));
                }
            }
            break;
        }
        used
    }

    /// The positions of the conditions, each once.
    pub(super) fn numbers(&self) -> Vec<usize> {
        let rest = [self.any_of, self.lower, self.upper, self.starts_with, self.not_null];
        let used = self.equal.iter().copied().chain(rest.into_iter().flatten());
        let mut numbers: Vec<usize> = used.map(|condition| condition.number).collect();
        numbers.sort_unstable();
        numbers.dedup();
        numbers
    }

    /// `None` if the conditions leave too many rows to fetch them one by one, as IS NOT NULL alone does.
    pub(super) fn reach(&self) -> Option<Reach> {
        let index = self.view.index;
        let value_count = self.equal.iter().filter(|condition| condition.kind.is_equal()).count();
        let is_unique_with = |more: usize| index.unique && value_count + more == index.keys.len();
        Some(match (self.any_of, self.lower, self.upper) {
            _ if is_unique_with(0) => Reach::OneRow,
            (Some(_), ..) if is_unique_with(1) => Reach::ListedRows,
            (Some(_), ..) => Reach::EqualValues,
            _ if value_count > 0 => Reach::EqualValues,
            (None, Some(_), Some(_)) => Reach::Interval,
            _ if self.starts_with.is_some() || index.predicate.is_some() => Reach::Interval,
            (None, None, None) if self.equal.is_empty() => return None,
            (None, ..) => Reach::OpenInterval,
        })
    }

    pub(super) fn compile(&self, scope: &mut OuterScope) -> SqlResult<IndexAccess> {
        let mut access = IndexAccess {
            index: self.view.index.id,
            equal: Vec::with_capacity(self.equal.len()),
            any_of: None,
            lower: self.lower.map(|lower| self.bound(lower, scope)).transpose()?,
            upper: self.upper.map(|upper| self.bound(upper, scope)).transpose()?,
            starts_with: None,
            not_null: self.not_null.is_some(),
            conditions: self.numbers(),
            reverse: false,
            ordered: false,
        };
        for condition in self.equal.iter().chain(&self.any_of).chain(&self.starts_with) {
            match condition.kind {
                ConditionKind::Compare(_, value) => access.equal.push(Some(value_program(value, scope)?)),
                ConditionKind::IsNull => access.equal.push(None),
                ConditionKind::AnyOf(array) => access.any_of = Some(value_program(array, scope)?),
                ConditionKind::StartsWith(prefix, text) => {
                    access.starts_with = Some((prefix, value_program(text, scope)?))
                }
                ConditionKind::CompareTime(..) | ConditionKind::CompareRows(..) | ConditionKind::NotNull => {
                    return Err(internal("a bound was taken for an equality"));
                }
            }
        }
        Ok(access)
    }

    fn bound(&self, condition: &Condition<'_>, scope: &mut OuterScope) -> SqlResult<KeyBound> {
        let includes = |comparison| !matches!(comparison, Comparison::Less | Comparison::Greater);
        let (first, keys) = (self.equal.len(), &self.view.index.keys);
        let (values, is_inclusive, conversion) = match condition.kind {
            ConditionKind::Compare(comparison, value) => (vec![value], includes(comparison), None),
            ConditionKind::CompareTime(_, value) => {
                (vec![value], true, Some(conversion(value.ty, condition.value.ty)?))
            }
            ConditionKind::CompareRows(comparison, sides) => {
                let is_next_key = |(position, (field, _)): &(usize, (&Expr, &Expr))| {
                    let key = keys.get(*position);
                    key.is_some_and(|key| key.descending == keys[first].descending)
                        && self.view.is_key(*position, field)
                };
                let fields = (first..).zip(sides.fields()).take_while(is_next_key);
                let values: Vec<&Expr> = fields.map(|(_, (_, known))| known).collect();
                // Rows that are equal in these fields may differ in the others.
                let is_inclusive = includes(comparison) || values.len() < sides.width;
                (values, is_inclusive, None)
            }
            ConditionKind::AnyOf(_)
            | ConditionKind::StartsWith(..)
            | ConditionKind::IsNull
            | ConditionKind::NotNull => {
                return Err(internal("a condition that is no comparison was taken for a bound"));
            }
        };
        let values = values.into_iter().map(|value| value_program(value, scope));
        Ok(KeyBound {
            values: values.collect::<SqlResult<_>>()?,
            is_inclusive,
            conversion,
        })
    }
}

/// Compiles a value that is known before the scan begins.
pub(super) fn value_program(value: &Expr, scope: &mut OuterScope) -> SqlResult<Program> {
    Compiler::new(&Layout::default(), scope, None).compile(value)
}

/// How a date or time becomes a bound for keys of another such type.
fn conversion(from: Type, key: Type) -> SqlResult<Conversion> {
    let cast = |to: u32| {
        let function = functions::cast(from.oid, to).and_then(|cast| cast.function());
        let function = function.ok_or_else(|| internal("there is a cast between any two types of time"))?;
        let typed = |kind, ty| Expr {
            kind,
            ty,
            position: None,
        };
        let args = vec![typed(ExprKind::Column(ColumnId(0)), from)];
        let call = typed(ExprKind::Call { function, args }, Type::new(to));
        Compiler::new(&Layout::new([ColumnId(0)]), &mut OuterScope::default(), None).compile(&call)
    };
    Ok(match from.oid {
        oid::TIMESTAMPTZ => Conversion::ToLocalTime(cast(oid::TIMESTAMP)?),
        _ => Conversion::Cast(cast(key.oid)?),
    })
}
