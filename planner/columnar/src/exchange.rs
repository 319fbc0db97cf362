//! Exchange: what of a plan the nodes that lead its tables' shards compute together, and what they send each other for it.
//!
//! ```text
//!   SELECT a.x, count(*) FROM a JOIN b USING (id) JOIN c USING (k) GROUP BY a.x         a and b are large, c is small
//!
//!   node 1    a₁ ─ by id ─╮╭─► a ⋈ b ─╮                                              session
//!             b₁ ─ by id ─┤│          ├─► ⋈ c ─► groups of these rows ─────────────► groups of all
//!             c₁ ─ copies ─┼┼─────────╯
//!   node 2    a₂ …        ╰╯            (the same)
//! ```
//! The sides of a join are exchanged by what has to be equal. Only of a small table all nodes get a copy, and the other side stays
//! where it is: how many rows a join or an aggregation gives is not known before. Groups are exchanged by their keys if there are
//! many; otherwise the session's node brings their parts together. What has to be equal are the arrays that joins and groups on one
//! node compare (`form::key_array`), as columns of their own: numerics of different scales, or integers of different widths, are
//! then bytes that are alike, wherever they are hashed.
//!
//! A plan is spread only if all of it can be: its scans are shared (`scan::shares`), its programs travel (`eval::portable`). It is
//! lowered as on one node; `stage` brings it to the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion_distributed::NetworkBoundaryExt;
use parking_lot::Mutex;

use crate::SqlResult;
use crate::adaptive::AdaptivePlan;
use crate::bound::JoinKind;
use crate::eval::Program;
use crate::explain::node::Measure;
use crate::form::Form;
use crate::join::{equalities, join};
use crate::lower::{forms_of, grouping_of, inward, is_columnar, row_plan, step_of};
use crate::relational::operators::aggregate::AggregatePlan;
use crate::relational::operators::filter::FilterPlan;
use crate::relational::operators::hash_join::HashJoinPlan;
use crate::relational::operators::project::ProjectPlan;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::plan::Plan;
use crate::relational::run_context::RunContext;
use crate::scan::{ColumnScan, ScanExec};
use crate::stage::Site;
use crate::step::Rows;

/// Operators above each other in a stage: it travels as protobuf, which is read to a depth of a hundred messages, two for each.
const HEIGHT_MAX: usize = 36;

/// Lowers what several nodes compute together.
pub(crate) struct Exchange<'a> {
    /// The whole of which it is a part.
    plan: &'a AdaptivePlan,
    context: Arc<RunContext>,
    pub(crate) site: Arc<Site>,
    /// What became of each plan that was asked for.
    known: Mutex<Vec<(Arc<dyn Plan>, Option<Spread>)>>,
}

/// Rows of which each node computes some.
#[derive(Clone)]
pub(crate) struct Spread {
    rows: Rows,
    /// Whether tables below have so many that other nodes are asked for them.
    is_large: bool,
    has_exchange: bool,
    notes: Vec<Note>,
}

/// What EXPLAIN is told.
#[derive(Clone)]
enum Note {
    /// A scan of this number is shared.
    Scan(usize, Arc<Measure>),
    /// For a step rows are exchanged.
    Step(&'static str, Arc<Measure>),
}

impl Spread {
    /// With another step that each node does.
    pub(crate) fn then(mut self, step: impl FnOnce(Rows) -> SqlResult<Rows>) -> SqlResult<Spread> {
        self.rows = step(self.rows)?;
        Ok(self)
    }

    /// Forms of the rows' columns.
    pub(crate) fn forms(&self) -> &Arc<[Form]> {
        &self.rows.1
    }

    /// Whether they are a small table's: then each node can have them all.
    fn is_small_table(&self) -> bool {
        !self.is_large && !self.has_exchange
    }
}

impl<'a> Exchange<'a> {
    /// Of what the nodes of a site compute for a plan.
    pub(crate) fn new(plan: &'a AdaptivePlan, site: Site, context: &Arc<RunContext>) -> Self {
        Self {
            plan,
            context: context.clone(),
            site: Arc::new(site),
            known: Mutex::default(),
        }
    }

    /// Whether there is a part of a plan for which rows should be exchanged.
    ///
    /// # Errors
    /// What DataFusion reports of its operators.
    pub(crate) fn pays(&self, plan: &Arc<dyn Plan>) -> SqlResult<bool> {
        if self.lower(plan)?.is_some() {
            return Ok(true);
        }
        let plan = row_plan(plan);
        if !is_columnar(&*plan) {
            return Ok(false);
        }
        for input in plan.inputs() {
            if self.pays(&input)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lowers a plan that the nodes should compute together; `None` if they cannot, or need no exchange for it.
    ///
    /// # Errors
    /// As [`pays`](Self::pays).
    pub(crate) fn lower(&self, plan: &Arc<dyn Plan>) -> SqlResult<Option<Spread>> {
        let spread = self.spread(plan)?;
        Ok(spread.filter(|spread| spread.is_large && spread.has_exchange))
    }

    /// Brings rows to this node.
    ///
    /// # Errors
    /// As [`pays`](Self::pays).
    pub(crate) fn collect(&self, spread: Spread) -> SqlResult<Rows> {
        let mut scans = Vec::new();
        for note in spread.notes {
            let nodes = self.site.nodes().to_vec();
            match note {
                Note::Scan(number, measure) => {
                    // Rows that were read to choose the engine are read again.
                    measure.restart();
                    measure.set_nodes(nodes);
                    scans.push((number, measure));
                }
                Note::Step(exchange, measure) => {
                    measure.set_nodes(nodes);
                    measure.set_exchange(exchange);
                }
            }
        }
        let (exec, forms) = spread.rows;
        Ok((self.site.collect(exec, scans)?, forms))
    }

    /// Rows of a plan, lowered once: whoever lowers the plans above asks at every step.
    fn spread(&self, plan: &Arc<dyn Plan>) -> SqlResult<Option<Spread>> {
        let measure = self.measure(plan);
        let plan = row_plan(plan);
        let is_it = |(known, _): &&(Arc<dyn Plan>, Option<Spread>)| Arc::ptr_eq(known, &plan);
        if let Some((_, spread)) = self.known.lock().iter().find(is_it) {
            return Ok(spread.clone());
        }
        let spread = self.spread_anew(&plan, measure)?;
        self.known.lock().push((plan, spread.clone()));
        Ok(spread)
    }

    fn spread_anew(&self, plan: &Arc<dyn Plan>, measure: Option<Arc<Measure>>) -> SqlResult<Option<Spread>> {
        let any = plan.as_any();
        let spread = if let Some(scan) = any.downcast_ref::<ScanPlan>() {
            self.scan(plan, scan)
        } else if !is_columnar(&**plan) {
            None
        } else if let Some((input, step)) = step_of(&**plan, &self.plan.types) {
            match self.spread(input)?.filter(|_| step.is_portable()) {
                Some(input) => Some(input.then(|rows| step.over(rows, &self.context))?),
                None => None,
            }
        } else if let Some(join) = any.downcast_ref::<HashJoinPlan>() {
            self.join(join, measure)?
        } else if let Some(aggregate) = any.downcast_ref::<AggregatePlan>() {
            self.groups(aggregate, measure)?
        } else {
            None
        };
        Ok(spread.filter(|spread| height(&spread.rows.0) <= HEIGHT_MAX))
    }

    /// The counters of a plan, if EXPLAIN asks.
    fn measure(&self, plan: &Arc<dyn Plan>) -> Option<Arc<Measure>> {
        let adaptive = match Arc::ptr_eq(plan, &self.plan.rows) {
            true => Some(self.plan),
            false => plan.as_any().downcast_ref::<AdaptivePlan>(),
        };
        match adaptive {
            Some(adaptive) => adaptive.measure.clone(),
            None => Some(plan.described()?.measure.clone()),
        }
    }

    fn scan(&self, plan: &Arc<dyn Plan>, scan: &ScanPlan) -> Option<Spread> {
        let (number, shared) = self.site.scan(plan)?;
        let forms = forms_of(plan.layout(), &self.plan.types);
        let exec = ScanExec::elsewhere(number, ColumnScan::of(scan, &forms), &self.context);
        let note = plan.described().map(|node| Note::Scan(number, node.measure.clone()));
        Some(Spread {
            rows: (Arc::new(exec), forms),
            is_large: shared.is_large,
            has_exchange: false,
            notes: note.into_iter().collect(),
        })
    }

    fn join(&self, hash_join: &HashJoinPlan, measure: Option<Arc<Measure>>) -> SqlResult<Option<Spread>> {
        let keys = hash_join.left_keys.iter().chain(&hash_join.right_keys);
        if !keys.chain(&hash_join.on).all(Program::is_portable) {
            return Ok(None);
        }
        let (Some(left), Some(right)) = (self.spread(&hash_join.left)?, self.spread(&hash_join.right)?) else {
            return Ok(None);
        };
        let (can_copy_left, can_copy_right) = (left.is_small_table(), right.is_small_table());
        let ((mut left_exec, left_forms), (mut right_exec, right_forms)) = (left.rows, right.rows);
        let mut on = equalities(hash_join, &left_forms, &right_forms, &self.context);
        let exchange = match hash_join.kind {
            // Each left row meets all right ones at one node.
            JoinKind::Inner | JoinKind::Cross | JoinKind::Left | JoinKind::Semi | JoinKind::Anti if can_copy_right => {
                right_exec = self.site.copies(right_exec)?;
                "copies of the inner side"
            }
            JoinKind::Inner | JoinKind::Cross | JoinKind::Right if can_copy_left => {
                left_exec = self.site.copies(left_exec)?;
                "copies of the outer side"
            }
            _ => {
                let (left_keys, right_keys) = on.into_iter().unzip();
                let (left_rows, left_keys) = with_columns(left_exec, left_keys)?;
                let (right_rows, right_keys) = with_columns(right_exec, right_keys)?;
                left_exec = self.site.by_keys(left_rows, left_keys.clone())?;
                right_exec = self.site.by_keys(right_rows, right_keys.clone())?;
                on = left_keys.into_iter().zip(right_keys).collect();
                "both sides by key"
            }
        };
        let (left_rows, right_rows) = ((left_exec, left_forms), (right_exec, right_forms));
        Ok(Some(Spread {
            rows: join(
                hash_join,
                left_rows,
                right_rows,
                (on, crate::join::Hashed::Right),
                &self.context,
            )?,
            is_large: left.is_large || right.is_large,
            has_exchange: true,
            notes: notes([left.notes, right.notes], exchange, measure),
        }))
    }

    /// Groups, each of them whole at one node.
    fn groups(&self, aggregate: &AggregatePlan, measure: Option<Arc<Measure>>) -> SqlResult<Option<Spread>> {
        let grouping = grouping_of(aggregate, &self.plan.types);
        let input = self.spread(&aggregate.input)?;
        let can_be_parted = |input: &Spread| !grouping.keys.is_empty() && grouping.has_parts(input.forms());
        let Some(input) = input.filter(can_be_parted) else {
            return Ok(None);
        };
        let forms = input.forms().clone();
        let parts = grouping.part(input.rows, &self.context)?;
        // Those come first.
        let schema = parts.schema();
        let keys = (0..grouping.keys.len()).map(|at| column(schema.field(at).name(), at));
        let parts = self.site.by_keys(parts, keys.collect())?;
        Ok(Some(Spread {
            rows: grouping.finish(parts, &forms, &self.context)?,
            is_large: input.is_large && self.has_many(aggregate),
            has_exchange: true,
            notes: notes([input.notes, Vec::new()], "groups by key", measure),
        }))
    }

    /// Whether there are many groups, to judge by the columns that they have of any table.
    fn has_many(&self, aggregate: &AggregatePlan) -> bool {
        let slots = aggregate.groups.iter().filter_map(Program::as_slot);
        let mut columns: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (scan, column) in slots.filter_map(|slot| self.origin(&aggregate.input, slot)) {
            columns.entry(scan).or_default().push(column);
        }
        let mut scans = columns.iter();
        scans.any(|(scan, columns)| self.site.is_diverse(*scan, columns))
    }

    /// The scan, and the column of its stored rows, that a column of a plan comes from; `None` if it is computed.
    fn origin(&self, plan: &Arc<dyn Plan>, slot: usize) -> Option<(usize, usize)> {
        let plan = row_plan(plan);
        let any = plan.as_any();
        if let Some(scan) = any.downcast_ref::<ScanPlan>() {
            Some((self.site.scan(&plan)?.0, scan.slots[slot]))
        } else if let Some(filter) = any.downcast_ref::<FilterPlan>() {
            self.origin(&filter.input, slot)
        } else if let Some(project) = any.downcast_ref::<ProjectPlan>() {
            self.origin(&project.input, project.values[slot].as_slot()?)
        } else {
            let join = any.downcast_ref::<HashJoinPlan>()?;
            let left_width = join.left.layout().width();
            match slot.checked_sub(left_width) {
                Some(slot) => self.origin(&join.right, slot),
                None => self.origin(&join.left, slot),
            }
        }
    }
}

/// What EXPLAIN is told of a step, and of those below.
fn notes(below: [Vec<Note>; 2], exchange: &'static str, measure: Option<Arc<Measure>>) -> Vec<Note> {
    let note = measure.map(|measure| Note::Step(exchange, measure));
    below.into_iter().flatten().chain(note).collect()
}

fn column(name: &str, at: usize) -> Arc<dyn PhysicalExpr> {
    Arc::new(Column::new(name, at))
}

/// Rows with the values of expressions among their columns, computed ones behind the others; and those columns.
fn with_columns(
    rows: Arc<dyn ExecutionPlan>,
    exprs: Vec<Arc<dyn PhysicalExpr>>,
) -> SqlResult<(Arc<dyn ExecutionPlan>, Vec<Arc<dyn PhysicalExpr>>)> {
    let schema = rows.schema();
    let names = schema.fields().iter().map(|field| field.name().clone());
    let mut outputs: Vec<_> = names.enumerate().map(|(at, name)| (column(&name, at), name)).collect();
    let mut columns = Vec::with_capacity(exprs.len());
    for expr in exprs {
        if expr.is::<Column>() {
            columns.push(expr);
            continue;
        }
        let (at, name) = (outputs.len(), format!("c{}", outputs.len()));
        columns.push(column(&name, at));
        outputs.push((expr, name));
    }
    if outputs.len() == schema.fields().len() {
        return Ok((rows, columns));
    }
    Ok((
        Arc::new(ProjectionExec::try_new(outputs, rows).map_err(inward)?),
        columns,
    ))
}

/// Operators above each other in the last stage of a plan.
fn height(plan: &Arc<dyn ExecutionPlan>) -> usize {
    match plan.is_network_boundary() {
        true => 1,
        false => 1 + plan.children().into_iter().map(height).max().unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use std::slice::from_ref;

    use arrow::record_batch::RecordBatch;
    use datafusion::physical_expr::Partitioning;
    use datafusion::physical_plan::metrics::Time;
    use datafusion::physical_plan::repartition::BatchPartitioner;
    use storage::{Datum, Numeric};
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::Type;
    use crate::eval::session::FixedSession;
    use crate::expression::Yield;
    use crate::form::ArrayBuilder;
    use crate::rows::schema_of;
    use crate::step::expr;
    use crate::types::oid;

    /// Where some keys go, wherever and with whatever versions this is built; as the test that compares them prints it.
    const PLACES: [usize; 8] = [7096, 42440, 15251, 34775, 54028, 57776, 0, 97319];

    /// Where a key of some columns goes, of many places.
    fn place(key: &[(Datum, Type)], gives: Yield) -> usize {
        let context = Arc::new(RunContext {
            session: Arc::new(FixedSession::default()),
            parameters: [].into(),
            outer: [].into(),
            cancel: CancellationToken::new(),
        });
        let forms: Arc<[Form]> = key.iter().map(|(_, ty)| Form::of(*ty)).collect();
        let array = |((value, _), form): (&(Datum, Type), &Form)| {
            let mut array = ArrayBuilder::new(*form, 1);
            array.push(value).unwrap();
            array.finish()
        };
        let arrays = key.iter().zip(&*forms).map(array).collect();
        let batch = RecordBatch::try_new(schema_of(&forms), arrays).unwrap();
        let columns = key.iter().enumerate();
        let columns = columns.map(|(slot, (_, ty))| expr(&Program::slot(slot, *ty), &forms, gives, &context));
        let hashed = Partitioning::Hash(columns.collect(), 100_003);
        let mut partitioner = BatchPartitioner::try_new(hashed, Time::new(), 0, 1).unwrap();
        let mut place = None;
        let found = partitioner.partition(batch, |at, _| {
            place = Some(at);
            Ok(())
        });
        found.unwrap();
        place.unwrap()
    }

    #[test]
    fn equal_keys_come_to_the_same_node() {
        let numeric = |mantissa, scale| {
            (
                Datum::Numeric(Numeric::from_parts(mantissa, scale).unwrap()),
                Type::NUMERIC,
            )
        };
        let float = |value| (Datum::Float8(value), Type::FLOAT8);
        let pairs = [
            (numeric(1, 0), numeric(100, 2)),
            (numeric(-25, 1), numeric(-2500, 3)),
            (float(0.0), float(-0.0)),
            (float(f64::NAN), float(-f64::NAN)),
            ((Datum::Int4(-7), Type::INT4), (Datum::Int8(-7), Type::INT8)),
            ((Datum::Int2(7), Type::new(oid::INT2)), (Datum::Int4(7), Type::INT4)),
            ((Datum::Float4(0.5), Type::new(oid::FLOAT4)), float(0.5)),
            ((Datum::Null, Type::INT4), (Datum::Null, Type::INT8)),
        ];
        for (left, right) in pairs {
            let gives = match Form::of(left.1) == Form::of(right.1) {
                true => Yield::Key,
                false => Yield::Widened,
            };
            let places = [&left, &right].map(|key| place(from_ref(key), gives));
            assert_eq!(places[0], places[1], "{left:?} and {right:?}");
        }
        assert_ne!(place(&[numeric(1, 0)], Yield::Key), place(&[numeric(1, 1)], Yield::Key));
    }

    #[test]
    fn keys_come_to_the_same_node_in_every_build() {
        let keys = [
            (Datum::Bool(true), Type::BOOL),
            (Datum::Int4(7), Type::INT4),
            (Datum::Int8(-7), Type::INT8),
            (Datum::Float8(0.5), Type::FLOAT8),
            (Datum::Numeric(Numeric::from_parts(125, 2).unwrap()), Type::NUMERIC),
            (Datum::from("cambium"), Type::TEXT),
            (Datum::Null, Type::TEXT),
        ];
        let alone = keys.iter().map(|key| place(from_ref(key), Yield::Key));
        let places: Vec<usize> = alone.chain([place(&keys, Yield::Key)]).collect();
        assert_eq!(
            places, PLACES,
            "nodes with another hash lose rows: gate the new one by the cluster version"
        );
    }
}
