//! Scans: which columns are copied, which conditions are checked, which access path is taken.

use std::sync::Arc;

use storage::Datum;

use super::index_use::value_program;
use super::join::equality;
use super::system::system_condition;
use super::{Builder, Built, Needed};
use crate::bound::{Expr, Rel, Scan};
use crate::catalog::Relation;
use crate::eval::{Layout, OuterScope, Program};
use crate::relational::access::Access;
use crate::relational::covering::Covering;
use crate::relational::evaluator::next_plan_number;
use crate::relational::operators::hashed_scan::HashedScanPlan;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::operators::system_scan::{SystemAccess, SystemScanPlan};
use crate::relational::plan::Plan;
use crate::{SqlError, SqlResult, SqlState};

/// Where a scan's columns are in the extended stored row (see [`ScanPlan`]).
struct Stored {
    layout: Layout,
    slots: Vec<usize>,
    /// Output.
    output: Layout,
}

impl Stored {
    fn of(scan: &Scan, needed: &Needed) -> Self {
        let width = scan.table.columns.len();
        let columns = scan
            .columns
            .iter()
            .map(|(column, position)| (column.id, *position as usize));
        let hidden = scan.row_key.map(|column| (column, width)).into_iter();
        let hidden = hidden.chain(scan.table_oid.map(|column| (column, width + 1)));
        let columns: Vec<_> = columns.chain(hidden).collect();
        let (mut slots, mut output) = (Vec::new(), Layout::default());
        for (column, slot) in columns.iter().filter(|(column, _)| needed.contains(column)) {
            slots.push(*slot);
            output.push(*column);
        }
        Self {
            layout: Layout::with_slots(columns),
            slots,
            output,
        }
    }
}

/// Positions of the stored columns, `width` in all, that a scan reads.
fn wanted(width: usize, slots: &[usize], filter: &[Program]) -> Arc<[u16]> {
    let mut wanted = slots.to_vec();
    for condition in filter {
        condition.root.for_each_slot(&mut |slot| wanted.push(slot));
    }
    wanted.sort_unstable();
    wanted.dedup();
    let stored = wanted.into_iter().filter(|slot| *slot < width);
    stored.filter_map(|slot| u16::try_from(slot).ok()).collect()
}

impl Builder<'_> {
    pub(super) fn scan(&mut self, scan: &Scan, conjuncts: &[Expr], needed: &Needed, scope: &mut OuterScope) -> Built {
        match self.hoist(scan, conjuncts).or_else(|| self.hoist_vector(conjuncts)) {
            Some(hoisted) => self.hoisted_scan(scan, &hoisted, needed, scope),
            None => self.scan_as_written(scan, conjuncts, needed, scope),
        }
    }

    /// A scan whose subqueries stay in its conditions.
    pub(super) fn scan_as_written(
        &mut self,
        scan: &Scan,
        conjuncts: &[Expr],
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        if let Some(members) = &scan.members {
            return self.append(scan, members, conjuncts, needed, scope);
        }
        let access = self.choose_access(scan, conjuncts, scope)?;
        let access = self.nearest_access(scan, conjuncts, &access, scope)?.unwrap_or(access);
        self.scan_by(scan, conjuncts, access, needed, scope)
    }

    /// A scan by a chosen access path.
    pub(super) fn scan_by(
        &mut self,
        scan: &Scan,
        conjuncts: &[Expr],
        access: Access,
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        if scan.table.is_unpopulated {
            return Err(SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("materialized view \"{}\" has not been populated", scan.table.name),
            )
            .hint("Use the REFRESH MATERIALIZED VIEW command."));
        }
        let Stored { layout, slots, output } = Stored::of(scan, needed);
        let missing = self.missing_values(&scan.table)?;
        let mut expressions = self.expressions(&layout, scope);
        let filter = expressions.programs(conjuncts)?;
        let subplans = expressions.finish();
        let wanted = subplans.is_empty().then(|| wanted(missing.len(), &slots, &filter));
        let covering = match (&access, &wanted) {
            (Access::Index(access), Some(wanted)) if scan.row_key.is_none() => {
                Covering::of(&scan.table, access.index, wanted)
            }
            _ => None,
        };
        Ok(Arc::new(ScanPlan {
            covering,
            table: scan.table.clone(),
            alias: scan.alias.clone(),
            layout: output,
            slots,
            wanted,
            missing,
            access,
            filter,
            subplans,
            row_key: scan.row_key,
            measure: self.measure(),
            columns: scan.columns.iter().map(|(column, at)| (*at, column.id)).collect(),
            reads: self.reads.clone(),
        }))
    }

    pub(super) fn system_scan(
        &mut self,
        scan: &Scan,
        conjuncts: &[Expr],
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        let Stored { layout, slots, output } = Stored::of(scan, needed);
        let mut expressions = self.expressions(&layout, scope);
        let filter = expressions.programs(conjuncts)?;
        let subplans = expressions.finish();
        let access = system_condition(scan, conjuncts)
            .map(|(test, key, value)| value_program(value, scope).map(|value| SystemAccess { key, test, value }));
        Ok(Arc::new(SystemScanPlan {
            access: access.transpose()?,
            measure: self.measure(),
            relation: scan.table.clone(),
            alias: scan.alias.clone(),
            layout: output,
            slots,
            filter,
            subplans,
        }))
    }

    /// A scan of a correlated subquery that is hashed by its equalities with the outer row, if no index has them.
    pub(super) fn hashed_scan(
        &mut self,
        input: &Rel,
        conjuncts: &[Expr],
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> SqlResult<Option<Arc<dyn Plan>>> {
        let (Rel::Scan(scan) | Rel::SystemScan(scan), 1..) = (input, self.depth) else {
            return Ok(None);
        };
        let is_plain = |conjunct: &Expr| !conjunct.has_subquery() && !conjunct.is_volatile();
        if self.nearest.is_some() || scan.members.is_some() || scan.row_key.is_some() || !conjuncts.iter().all(is_plain)
        {
            return Ok(None);
        }
        let own = Layout::new(input.output_columns());
        let named: Needed = conjuncts.iter().flat_map(Expr::columns).collect();
        let outer = Layout::new(named.into_iter().filter(|column| !own.contains(*column)));
        let is_local = |conjunct: &Expr| conjunct.columns().iter().all(|column| own.contains(*column));
        let (mut pairs, mut local, mut rest) = (Vec::new(), Vec::new(), Vec::new());
        for conjunct in conjuncts {
            match equality(conjunct, &outer, &own) {
                // It would be tested on rows that the subquery never asks for.
                _ if conjunct.may_raise() => rest.push(conjunct.clone()),
                Some(pair) => pairs.push(pair),
                None if is_local(conjunct) => local.push(conjunct.clone()),
                None => rest.push(conjunct.clone()),
            }
        }
        let access = self.choose_access(scan, conjuncts, &mut OuterScope::default())?;
        let is_keyed = system_condition(scan, conjuncts).is_some_and(|(.., value)| !value.columns().is_empty());
        if pairs.is_empty() || is_keyed || access.conditions().iter().any(|number| !is_local(&conjuncts[*number])) {
            return Ok(None);
        }
        let mut needed = needed.clone();
        needed.extend(
            pairs
                .iter()
                .map(|pair| &pair.right)
                .chain(&rest)
                .flat_map(Expr::columns),
        );
        let mut scan_with = |conjuncts: &[Expr]| match input {
            Rel::Scan(_) => self.scan_as_written(scan, conjuncts, &needed, scope),
            _ => self.system_scan(scan, conjuncts, &needed, scope),
        };
        let (scan, all) = (scan_with(conjuncts)?, scan_with(&local)?);
        let mut expressions = self.expressions(all.layout(), scope);
        let keys = pairs
            .iter()
            .map(|pair| expressions.key(&pair.right))
            .collect::<SqlResult<_>>()?;
        let values = pairs
            .iter()
            .map(|pair| expressions.key(&pair.left))
            .collect::<SqlResult<_>>()?;
        let conditions = expressions.programs(&rest)?;
        let subplans = expressions.finish();
        Ok(Some(Arc::new(HashedScanPlan {
            scan,
            all,
            keys,
            values,
            conditions,
            subplans,
            number: next_plan_number(),
        })))
    }

    /// What rows that are shorter than the table hold in the columns they lack.
    fn missing_values(&self, table: &Relation) -> SqlResult<Vec<Datum>> {
        table
            .columns
            .iter()
            .map(|column| match &column.missing {
                Some(text) if !column.dropped => crate::types::input(column.ty, text, self.session),
                _ => Ok(Datum::Null),
            })
            .collect()
    }
}
