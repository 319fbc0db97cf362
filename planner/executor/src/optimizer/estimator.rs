//! Estimator: what planning knows about the tables and the parameters of one query.
//!
//! A query is planned once without the values of its parameters. Whenever a value would have mattered, a [`Probe`] is recorded,
//! and `relational::variants` plans again for executions whose probes give other answers.
//!
//! Invariant
//!  - E1 A parameter's value changes estimates only, except through [`Estimator::assume`], which records the assumption.

use std::cell::RefCell;
use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use storage::Datum;

use super::comparisons::column_of;
use super::distribution::{Distribution, distinct_count};
use super::estimate::{LARGE_ROWS_MIN, rows_of_table};
use super::json_path::{has_same_order, path_of};
use super::probe::{Containment, Probe, Test, holds};
use crate::bound::visit::{for_each_expr, for_each_rel};
use crate::bound::{ColumnId, CteId, Expr, ExprKind, OutputColumn, Rel, RelationRef};
use crate::catalog::statistics::{ColumnStatistics, PathStatistics};
use crate::catalog::{Index, IndexSource};
use crate::eval::{Compiler, EvalContext, Layout, OuterScope, Program, SessionView};

/// Probes of a query at most: each is asked for every execution.
const PROBE_COUNT_MAX: usize = 32;

/// The stored column that a column of the query has its values from.
#[derive(Clone)]
pub(crate) struct Origin {
    pub(crate) table: RelationRef,
    position: u16,
    /// Tells the scans of one table apart: the first column of the scan.
    pub(crate) scan: ColumnId,
    is_inherited: bool,
    /// Which of the column's analyzed JSON paths it is, if it is not the whole column.
    path: Option<usize>,
}

impl Origin {
    pub(super) fn statistics(&self) -> Option<&ColumnStatistics> {
        self.table.analyzed_row_count()?;
        let mut columns = self.table.column_statistics();
        let column =
            columns.find(|column| column.position == self.position && column.is_inherited == self.is_inherited)?;
        Some(self.path.map_or(column, |path| &column.paths[path].values))
    }

    /// Whether two are the same value of the same scan.
    pub(super) fn is_same(&self, other: &Origin) -> bool {
        self.key() == other.key()
    }

    fn key(&self) -> OriginKey {
        (self.scan, self.position, self.path)
    }

    /// The number of distinct values, if the table was analyzed.
    pub(crate) fn distinct(&self) -> Option<f64> {
        distinct_count(self.statistics()?, rows_of_table(&self.table))
    }

    /// The indexes over all rows whose first key is this column.
    pub(crate) fn indexes(&self) -> impl Iterator<Item = &Index> {
        let leads = |index: &&Index| {
            let first = index.keys.first().map(|key| &key.source);
            index.is_complete_btree()
                && index.predicate.is_none()
                && matches!(first, Some(IndexSource::Column(column)) if *column == self.position)
        };
        self.table.indexes.iter().filter(|_| self.path.is_none()).filter(leads)
    }
}

/// Scan, column and path.
type OriginKey = (ColumnId, u16, Option<usize>);

/// What planning has asked about parameters.
#[derive(Default)]
pub(crate) struct Dependencies {
    pub(crate) probes: Vec<Probe>,
    /// The plan is right only while these hold (E1).
    pub(crate) assumptions: Vec<Program>,
    /// The columns and parameters that have a probe.
    probed: AHashSet<(Option<OriginKey>, Vec<usize>)>,
}

/// Estimates for one query.
pub(crate) struct Estimator<'a> {
    pub(crate) session: &'a dyn SessionView,
    parameters: Option<&'a [Datum]>,
    origins: AHashMap<ColumnId, Origin>,
    /// Whether any table of the query is analyzed and large.
    has_large_table: bool,
    distributions: RefCell<AHashMap<OriginKey, Arc<Distribution>>>,
    /// Rows of the CTEs that were optimized so far; inside a recursive one, of its working table.
    pub(super) cte_rows: RefCell<AHashMap<CteId, f64>>,
    dependencies: RefCell<Dependencies>,
}

impl<'a> Estimator<'a> {
    /// An estimator that knows of no column yet.
    pub(crate) fn new(session: &'a dyn SessionView, parameters: Option<&'a [Datum]>) -> Self {
        Estimator {
            session,
            parameters,
            origins: AHashMap::new(),
            has_large_table: false,
            distributions: RefCell::default(),
            cte_rows: RefCell::default(),
            dependencies: RefCell::default(),
        }
    }

    /// Learns where the columns of a relation and of its subqueries come from.
    pub(crate) fn learn(&mut self, rel: &Rel) {
        let mut copies = Vec::new();
        for_each_rel(rel, &mut |rel| match rel {
            Rel::Scan(scan) => {
                self.has_large_table |= is_large(&scan.table);
                for (column, position) in &scan.columns {
                    let origin = Origin {
                        table: scan.table.clone(),
                        position: *position,
                        scan: scan.columns[0].0.id,
                        is_inherited: scan.members.is_some(),
                        path: None,
                    };
                    self.origins.insert(column.id, origin);
                }
            }
            Rel::Project { columns, .. } | Rel::Aggregate { groups: columns, .. } => {
                let copy = |(column, value): &(OutputColumn, Expr)| Some((column.id, column_of(value)?));
                copies.extend(columns.iter().filter_map(copy));
            }
            _ => {}
        });
        // Inputs were visited after the relations that read them.
        for (copy, source) in copies.into_iter().rev() {
            if let Some(origin) = self.origins.get(&source).cloned() {
                self.origins.insert(copy, origin);
            }
        }
    }

    pub(crate) fn into_dependencies(self) -> Dependencies {
        self.dependencies.into_inner()
    }

    /// Whether statistics can make a difference to the plan.
    pub(crate) fn has_large_table(&self) -> bool {
        self.has_large_table
    }

    /// The stored column, or the analyzed JSON path in one, that an expression is.
    pub(crate) fn origin(&self, expr: &Expr) -> Option<Origin> {
        if let Some(column) = column_of(expr) {
            return self.origins.get(&column).cloned();
        }
        let (column, steps) = path_of(expr)?;
        let whole = self.origins.get(&column)?;
        let path = whole.statistics()?.paths.iter().position(|path| path.steps == steps)?;
        Some(Origin {
            path: Some(path),
            ..whole.clone()
        })
    }

    /// The share of rows whose `column` contains a document, if the statistics of its paths tell.
    pub(super) fn containing(&self, column: &Expr, document: &Expr) -> Option<f64> {
        let origin = self.origin(column)?;
        let (paths, rows) = (&origin.statistics()?.paths, rows_of_table(&origin.table));
        let decoded = |path: &PathStatistics| (path.steps.clone(), Distribution::of_path(&path.values, rows));
        let test = Containment {
            document: constant(document).filter(|_| !paths.is_empty())?,
            paths: paths.iter().map(decoded).collect(),
            rows,
        };
        let share = test.share(&self.context());
        if is_large(&origin.table) {
            self.record(Some(origin.key()), &[document], Probe::Contains(test));
        }
        share
    }

    /// The share of rows whose `column` passes a test with some values. `None` without statistics, or if a value is not known.
    pub(super) fn share(
        &self,
        column: &Expr,
        values: &[&Expr],
        test: impl FnOnce(Vec<Program>) -> Option<Test>,
    ) -> Option<f64> {
        let origin = self.origin(column)?;
        let statistics = origin.statistics()?;
        let programs: Option<Vec<Program>> = values.iter().map(|value| constant(value)).collect();
        let test = test(programs?)?;
        // Decoding would cost more than planning a look-up by key does.
        if matches!(test, Test::Equal(_)) && statistics.common.is_empty() {
            return None;
        }
        let is_ordered = matches!(test, Test::Range(..) | Test::Prefix(..));
        if origin.path.is_some() && is_ordered && !has_same_order(column.ty.oid, statistics.type_oid) {
            return None;
        }
        let decode = match origin.path {
            Some(_) => Distribution::of_path,
            None => Distribution::new,
        };
        let decoded = || Arc::new(decode(statistics, rows_of_table(&origin.table)));
        let key = origin.key();
        let distribution = self
            .distributions
            .borrow_mut()
            .entry(key)
            .or_insert_with(decoded)
            .clone();
        let share = test.share(&distribution, &self.context());
        if is_large(&origin.table) {
            self.record(Some(key), values, Probe::Rows(distribution, test));
        }
        share
    }

    /// The value of a LIMIT or OFFSET, if it is known.
    pub(crate) fn count(&self, value: &Expr) -> Option<f64> {
        let program = constant(value)?;
        let count = program.eval(&[], &self.context()).ok();
        if self.has_large_table {
            self.record(None, &[value], Probe::Count(program));
        }
        count.map(|count| count.as_i64().map_or(f64::INFINITY, |count| count.max(0) as f64))
    }

    /// Whether the plan may rely on an immutable condition without columns (E1).
    pub(crate) fn assume(&self, condition: &Expr) -> bool {
        let Some(program) = constant(condition) else {
            return false;
        };
        let is_true = holds(&program, &self.context());
        if parameters_of(&[condition]).is_empty() {
            return is_true;
        }
        let mut dependencies = self.dependencies.borrow_mut();
        if is_true {
            dependencies.assumptions.push(program.clone());
        }
        if dependencies.probes.len() < PROBE_COUNT_MAX {
            dependencies.probes.push(Probe::Guard(program));
        }
        is_true
    }

    /// Without values, every use of a parameter raises an error.
    fn context(&self) -> EvalContext<'a> {
        EvalContext {
            session: self.session,
            parameters: self.parameters.unwrap_or_default(),
            outer: &[],
        }
    }

    fn record(&self, column: Option<OriginKey>, values: &[&Expr], probe: Probe) {
        let (parameters, mut dependencies) = (parameters_of(values), self.dependencies.borrow_mut());
        let has_room = dependencies.probes.len() < PROBE_COUNT_MAX;
        if !parameters.is_empty() && has_room && dependencies.probed.insert((column, parameters)) {
            dependencies.probes.push(probe);
        }
    }
}

/// Whether a table is analyzed, and so large that the choice of a plan matters.
pub(crate) fn is_large(table: &RelationRef) -> bool {
    table
        .analyzed_row_count()
        .is_some_and(|rows| rows as f64 >= LARGE_ROWS_MIN)
}

/// Compiles an expression that can be evaluated before any row is read, and has no effect.
fn constant(expr: &Expr) -> Option<Program> {
    if expr.has_subquery() || expr.is_volatile() || !expr.columns().is_empty() {
        return None;
    }
    let mut scope = OuterScope::default();
    let program = Compiler::new(&Layout::default(), &mut scope, None).compile(expr);
    program.ok().filter(|program| !program.has_subquery())
}

fn parameters_of(values: &[&Expr]) -> Vec<usize> {
    let mut parameters = Vec::new();
    for value in values {
        for_each_expr(value, &mut |expr| {
            if let ExprKind::Parameter(index) = expr.kind {
                parameters.push(index);
            }
        });
    }
    parameters
}
