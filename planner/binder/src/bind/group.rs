//! GROUP BY: plain keys, GROUPING SETS, ROLLUP and CUBE, GROUPING(), and columns a primary key determines.

use std::collections::{BTreeSet, HashSet};

use sqlparser::ast as sql;

use crate::bound::{Expr, ExprKind, OutputColumn, Rel, visit};
use crate::functions;
use crate::parse::marker::Marker;
use crate::{SqlError, SqlResult, SqlState};

use super::Binder;
use super::context::Context;
use super::ordered_set::Calls;
use super::projection::project;
use super::same::same_value;
use super::subst::Grouping;
use super::target::Target;

/// Most grouping sets, as in PostgreSQL.
const SETS_MAX: usize = 4096;

/// GROUP BY, bound.
pub(super) struct Groups {
    /// The entries of the select list that are grouped by. Two with the same expression are two keys.
    pub keys: Vec<usize>,
    /// The grouping sets, as positions in `keys`.
    pub sets: Vec<Vec<usize>>,
}

impl Binder<'_> {
    /// Binds GROUP BY; `None` if there is none.
    pub(super) fn bind_groups(
        &mut self,
        group_by: &sql::GroupByExpr,
        targets: &mut Vec<Target>,
    ) -> SqlResult<Option<Groups>> {
        let items = match group_by {
            sql::GroupByExpr::Expressions(items, modifiers) if modifiers.is_empty() => items,
            sql::GroupByExpr::Expressions(..) => return Err(SqlError::unsupported("this form of GROUP BY")),
            sql::GroupByExpr::All(_) => {
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, "syntax error at end of input"));
            }
        };
        if items.is_empty() {
            return Ok(None);
        }
        let mut groups = Groups {
            keys: vec![],
            sets: vec![vec![]],
        };
        let is_distinct = Marker::DistinctSets.is_expr(&items[0]);
        for item in &items[usize::from(is_distinct)..] {
            let sets = self.bind_group_item(item, targets, &mut groups.keys)?;
            if groups.sets.len() * sets.len() > SETS_MAX {
                return Err(too_many_sets());
            }
            // Items multiply: every set of one with every set of the others.
            let mut product = Vec::with_capacity(groups.sets.len() * sets.len());
            for left in &groups.sets {
                for right in &sets {
                    let mut set = left.clone();
                    set.extend(right.iter().filter(|index| !left.contains(index)));
                    product.push(set);
                }
            }
            groups.sets = product;
        }
        if is_distinct {
            let mut seen = HashSet::new();
            groups
                .sets
                .retain(|set| seen.insert(set.iter().copied().collect::<BTreeSet<usize>>()));
        }
        Ok(Some(groups))
    }

    /// The sets one item of GROUP BY stands for.
    fn bind_group_item(
        &mut self,
        item: &sql::Expr,
        targets: &mut Vec<Target>,
        entries: &mut Vec<usize>,
    ) -> SqlResult<Vec<Vec<usize>>> {
        match item {
            sql::Expr::GroupingSets(sets) => {
                let mut all = Vec::new();
                for set in sets {
                    match nested_item(set) {
                        Some(nested) => all.extend(self.bind_group_item(&nested, targets, entries)?),
                        None => all.push(self.bind_group_list(set, targets, entries)?),
                    }
                    if all.len() > SETS_MAX {
                        return Err(too_many_sets());
                    }
                }
                Ok(all)
            }
            sql::Expr::Rollup(parts) => {
                let parts = self.bind_group_parts(parts, targets, entries)?;
                Ok((0..=parts.len()).rev().map(|length| union(&parts[..length])).collect())
            }
            sql::Expr::Cube(parts) => {
                if parts.len() > 12 {
                    return Err(
                        SqlError::new(SqlState::TOO_MANY_COLUMNS, "CUBE is limited to 12 elements")
                            .at(self.start(item)),
                    );
                }
                let parts = self.bind_group_parts(parts, targets, entries)?;
                let masks = (0..1usize << parts.len()).rev();
                let pick = |mask: usize| -> Vec<Vec<usize>> {
                    let chosen = parts
                        .iter()
                        .enumerate()
                        .filter(|(i, _)| mask >> (parts.len() - 1 - i) & 1 == 1);
                    chosen.map(|(_, part)| part.clone()).collect()
                };
                Ok(masks.map(|mask| union(&pick(mask))).collect())
            }
            // `(a, b)` groups by a and b, `()` by nothing.
            sql::Expr::Tuple(items) => Ok(vec![self.bind_group_list(items, targets, entries)?]),
            other => Ok(vec![vec![self.bind_group_key(other, targets, entries)?]]),
        }
    }

    fn bind_group_parts(
        &mut self,
        parts: &[Vec<sql::Expr>],
        targets: &mut Vec<Target>,
        entries: &mut Vec<usize>,
    ) -> SqlResult<Vec<Vec<usize>>> {
        parts
            .iter()
            .map(|part| self.bind_group_list(part, targets, entries))
            .collect()
    }

    fn bind_group_list(
        &mut self,
        items: &[sql::Expr],
        targets: &mut Vec<Target>,
        entries: &mut Vec<usize>,
    ) -> SqlResult<Vec<usize>> {
        let mut set = Vec::with_capacity(items.len());
        for item in items {
            let keys = match item {
                sql::Expr::Tuple(inner) => self.bind_group_list(inner, targets, entries)?,
                key => vec![self.bind_group_key(key, targets, entries)?],
            };
            set.extend(keys.into_iter().filter(|key| !set.contains(key)).collect::<Vec<_>>());
        }
        Ok(set)
    }

    fn bind_group_key(
        &mut self,
        key: &sql::Expr,
        targets: &mut Vec<Target>,
        entries: &mut Vec<usize>,
    ) -> SqlResult<usize> {
        let position = self.start(key);
        let index = self.find_target(targets, key, Context::GroupBy)?;
        let expr = self.unknown_to_text(targets[index].expr.clone())?;
        targets[index].expr = expr.clone();
        self.check_group_key(&expr, position)?;
        if let Some(known) = entries.iter().position(|known| *known == index) {
            return Ok(known);
        }
        entries.push(index);
        Ok(entries.len() - 1)
    }

    fn check_group_key(&mut self, expr: &Expr, position: Option<u32>) -> SqlResult<()> {
        // By position or alias one may name an entry that holds an aggregate.
        let scope = self.scope();
        let mut aggregate = false;
        let mut window = false;
        crate::bound::visit::walk_expr(expr, &mut |part| {
            if let ExprKind::Column(id) = part.kind {
                aggregate |= scope.aggregates.iter().any(|(column, _)| column.id == id);
                aggregate |= scope.groupings.iter().any(|(column, ..)| column.id == id);
                window |= scope.windows.iter().any(|(column, _)| column.id == id);
            }
        });
        if aggregate {
            return Err(SqlError::new(
                SqlState::GROUPING_ERROR,
                "aggregate functions are not allowed in GROUP BY",
            )
            .at(expr.position.or(position)));
        }
        if window {
            return Err(SqlError::new(
                SqlState::WINDOWING_ERROR,
                "window functions are not allowed in GROUP BY",
            )
            .at(expr.position.or(position)));
        }
        if functions::equality(expr.ty.oid).is_none() {
            return Err(SqlError::new(
                SqlState::UNDEFINED_FUNCTION,
                format!(
                    "could not identify an equality operator for type {}",
                    self.type_name(expr.ty)
                ),
            )
            .at(expr.position.or(position)));
        }
        Ok(())
    }

    /// Puts the aggregation of the current level over its input, and makes what stands above it speak of its columns.
    pub(super) fn aggregate(
        &mut self,
        input: Rel,
        groups: Option<Groups>,
        targets: &mut [Target],
        having: &mut Option<Expr>,
    ) -> SqlResult<Rel> {
        let groups = groups.unwrap_or(Groups {
            keys: vec![],
            sets: vec![vec![]],
        });
        let exprs: Vec<Expr> = groups.keys.iter().map(|index| targets[*index].expr.clone()).collect();
        let input = self.sets_below(input, exprs.iter());
        let level = self.level();
        let mut columns = Vec::with_capacity(exprs.len());
        for expr in &exprs {
            let name = match expr.kind {
                ExprKind::Column(id) => self.facts(id).name.to_string(),
                _ => "?column?".to_owned(),
            };
            columns.push(self.column_for(&name, expr));
        }
        for (index, column) in groups.keys.iter().zip(&columns) {
            targets[*index].expr.kind = ExprKind::Column(column.id);
        }
        let scope = self.scope();
        let aggregates = std::mem::take(&mut scope.aggregates);
        let mut windows = std::mem::take(&mut scope.windows);
        let mut sets = std::mem::take(&mut scope.sets);
        let groupings = std::mem::take(&mut scope.groupings);
        let mut produced: HashSet<u32> = aggregates.iter().map(|(column, _)| column.id.0).collect();
        produced.extend(windows.iter().map(|(column, _)| column.id.0));
        produced.extend(sets.iter().map(|(_, _, column)| column.id.0));
        produced.extend(groupings.iter().map(|(column, ..)| column.id.0));
        produced.extend(columns.iter().map(|column| column.id.0));
        let is_in_all_sets = |at: &usize| groups.sets.iter().all(|set| set.contains(at));
        let common = (0..exprs.len()).filter(is_in_all_sets).map(|at| &exprs[at]);
        let keyed_columns = determined_by_key(common, self.primary_keys_in_scope());
        let mut grouping = Grouping {
            level,
            groups: columns.into_iter().zip(exprs).collect(),
            determined: vec![],
            produced,
            keyed_columns,
        };
        let mut above: Vec<&mut Expr> = targets
            .iter_mut()
            .map(|target| &mut target.expr)
            .chain(having)
            .collect();
        for (_, call) in &mut windows {
            visit::window_exprs_mut(call, &mut |expr| above.push(expr));
        }
        above.extend(sets.iter_mut().flat_map(|(_, call, _)| &mut call.args));
        for expr in &mut above {
            self.substitute(expr, &mut grouping)?;
        }
        let groupings = self.grouping_masks(groupings, &grouping.groups)?;
        let mut calls = Calls { aggregates, groupings };
        for (replaced, value) in self.group_direct_arguments(&mut calls, &mut grouping, &groups.sets)? {
            for expr in &mut above {
                visit::walk_expr_mut(expr, &mut |part| {
                    if matches!(part.kind, ExprKind::Column(id) if id == replaced) {
                        part.kind = value.kind.clone();
                    }
                });
            }
        }
        let mut sets_of_groups = groups.sets;
        let mut group_columns = grouping.groups;
        for determined in grouping.determined {
            for set in &mut sets_of_groups {
                set.push(group_columns.len());
            }
            group_columns.push(determined);
        }
        let scope = self.scope();
        scope.windows = windows;
        scope.sets = sets;
        let input = self.compute_volatile_keys(input, &mut group_columns, &calls);
        Ok(Rel::Aggregate {
            input: Box::new(input),
            groups: group_columns,
            sets: sets_of_groups,
            aggregates: calls.aggregates,
            groupings: calls.groupings,
        })
    }

    /// Computes volatile keys below the aggregation, which evaluates a key once to find its group and once to show it.
    fn compute_volatile_keys(&mut self, input: Rel, groups: &mut [(OutputColumn, Expr)], calls: &Calls) -> Rel {
        let mut columns = Vec::new();
        for (group, key) in groups.iter_mut().filter(|(_, key)| key.is_volatile()) {
            let column = self.new_column(&group.name, key.ty);
            let value = std::mem::replace(key, super::expr_column(&column));
            columns.push((column, value));
        }
        if columns.is_empty() {
            return input;
        }
        let mut above: Vec<&Expr> = groups.iter().map(|(_, key)| key).collect();
        for (_, call) in &calls.aggregates {
            visit::aggregate_exprs(call, &mut |expr| above.push(expr));
        }
        self.carry_inputs(&input, above.into_iter(), &mut columns);
        project(input, columns)
    }

    /// The groups each GROUPING(…) looks at.
    fn grouping_masks(
        &self,
        groupings: Vec<(OutputColumn, Vec<Expr>, Option<u32>)>,
        groups: &[(OutputColumn, Expr)],
    ) -> SqlResult<Vec<(OutputColumn, Vec<usize>)>> {
        let mut masks = Vec::with_capacity(groupings.len());
        for (column, args, position) in groupings {
            let mut mask = Vec::with_capacity(args.len());
            for arg in &args {
                let Some(index) = groups.iter().position(|(_, group)| same_value(group, arg)) else {
                    return Err(SqlError::new(
                        SqlState::GROUPING_ERROR,
                        "arguments to GROUPING must be grouping expressions of the associated query level",
                    )
                    .at(arg.position.or(position)));
                };
                mask.push(index);
            }
            masks.push((column, mask));
        }
        Ok(masks)
    }

    /// For each table in FROM with a primary key: the key's column ids, and then all of its column ids.
    pub(super) fn primary_keys_in_scope(&self) -> Vec<(HashSet<u32>, HashSet<u32>)> {
        let Some(scope) = self.scopes.last() else { return vec![] };
        let mut keys = Vec::new();
        for item in &scope.items {
            let Some(relation) = &item.relation else { continue };
            let Some(primary) = relation.primary_key() else {
                continue;
            };
            let ids: Vec<Option<u32>> = item
                .columns
                .iter()
                .map(|column| match column.expr.kind {
                    ExprKind::Column(id) => Some(id.0),
                    _ => None,
                })
                .collect();
            let live: Vec<u16> = relation.live_columns().map(|(position, _)| position).collect();
            let mut key = HashSet::new();
            for part in &primary.keys {
                let crate::catalog::IndexSource::Column(position) = part.source else {
                    continue;
                };
                if let Some(id) = live
                    .iter()
                    .position(|&p| p == position)
                    .and_then(|i| ids.get(i).copied().flatten())
                {
                    key.insert(id);
                }
            }
            if key.len() == primary.keys.len() {
                let row_key = item.row_key.map(|id| id.0);
                keys.push((key, ids.into_iter().flatten().chain(row_key).collect()));
            }
        }
        keys
    }
}

fn too_many_sets() -> SqlError {
    SqlError::new(
        SqlState::STATEMENT_TOO_COMPLEX,
        format!("too many grouping sets present (maximum {SETS_MAX})"),
    )
}

/// ROLLUP or CUBE as an item of GROUPING SETS, where sqlparser reads them as calls.
fn nested_item(set: &[sql::Expr]) -> Option<sql::Expr> {
    let [sql::Expr::Function(call)] = set else { return None };
    let parts = super::expr::plain_args(call).ok()?;
    let parts = parts.into_iter().map(|part| vec![part.clone()]).collect();
    match call.name.to_string().as_str() {
        "rollup" => Some(sql::Expr::Rollup(parts)),
        "cube" => Some(sql::Expr::Cube(parts)),
        _ => None,
    }
}

/// Columns of the tables all of whose primary key is grouped by. `tables` has each table's key and all of its columns.
fn determined_by_key<'e>(
    groups: impl Iterator<Item = &'e Expr>,
    tables: Vec<(HashSet<u32>, HashSet<u32>)>,
) -> HashSet<u32> {
    let grouped: HashSet<u32> = groups
        .filter_map(|group| match group.kind {
            ExprKind::Column(id) => Some(id.0),
            _ => None,
        })
        .collect();
    let determined = tables.into_iter().filter(|(key, _)| key.is_subset(&grouped));
    determined.flat_map(|(_, columns)| columns).collect()
}

/// The union of some sets, in order.
fn union(parts: &[Vec<usize>]) -> Vec<usize> {
    let mut all = Vec::new();
    for index in parts.iter().flatten() {
        if !all.contains(index) {
            all.push(*index);
        }
    }
    all
}
