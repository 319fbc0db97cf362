//! GROUP BY and aggregates, with grouping sets.
//!
//! Once the table of groups is full it takes no more. Its groups go on taking their rows, and rows of other groups are spilled
//! by the hash of their key. Each partition is then aggregated like the input. So no state is ever written out, and every group
//! sees its rows in input order. A state that grows with its rows, as that of `array_agg` does, must fit the node's budget.
//! The rows that a call with DISTINCT or ORDER BY buffers are spilled by themselves (`SpilledArguments`).
//!
//! Expressions may be volatile, so a spilled row holds their values:
//! ```text
//!   grouping set ‖ keys ‖ group values ‖ for each aggregate: whether the row counts ‖ arguments and sort keys
//! ```

use std::sync::Arc;

use ahash::AHashMap;
use async_trait::async_trait;
use storage::Datum;

use crate::SqlResult;
use crate::eval::order::KeyValues;
use crate::eval::{Layout, Program};
use crate::relational::accumulate::{AggregateProgram, GroupState};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Partitions, Run, SpilledArguments};

/// A compiled aggregation.
#[derive(Debug)]
pub struct AggregatePlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// Values of the group columns.
    pub groups: Vec<Program>,
    /// What makes group values equal.
    pub keys: Vec<Program>,
    /// Grouping sets, as positions in `groups`.
    pub sets: Vec<Vec<usize>>,
    /// Aggregates.
    pub aggregates: Vec<AggregateProgram>,
    /// GROUPING(…): the positions in `groups` that each looks at.
    pub groupings: Vec<Vec<usize>>,
    /// Subqueries of all expressions.
    pub subplans: SubPlans,
    /// Output: groups, aggregates, groupings.
    pub layout: Layout,
    /// Whether statistics show so many groups that merging partial results would cost more than it saves.
    pub has_many_groups: bool,
}

impl Plan for AggregatePlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let input = self.input.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        let reservation = Reservation::new(runtime);
        Ok(Box::new(AggregateOperator {
            plan: self,
            input: Some(input),
            evaluator,
            output: Vec::new().into_iter(),
            reservation,
            waiting: Vec::new(),
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.input.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct AggregateOperator {
    plan: Arc<AggregatePlan>,
    input: Option<Box<dyn Operator>>,
    evaluator: Evaluator,
    output: std::vec::IntoIter<(usize, Group)>,
    reservation: Reservation,
    /// Spilled partitions still to be aggregated, each with how often its rows were partitioned.
    waiting: Vec<(Run, u32)>,
}

struct Group {
    values: Vec<Datum>,
    states: Vec<GroupState>,
}

/// What a group costs beside its values, and what each of its states does.
const GROUP_BYTES: usize = size_of::<(KeyValues, usize)>() + size_of::<Group>();
const STATE_BYTES: usize = size_of::<GroupState>() + 32;

/// Groups of one grouping set, in order of their first row.
#[derive(Default)]
struct Groups {
    positions: AHashMap<KeyValues, usize>,
    groups: Vec<Group>,
}

/// One pass over the input or over a partition.
struct Pass {
    sets: Vec<Groups>,
    depth: u32,
    /// Where the rows of new groups go once the table is full.
    overflow: Option<Partitions>,
    /// Memory of the rows that states buffer.
    buffered: Reservation,
    /// What they have spilled, with the position of each aggregate.
    arguments: Vec<(usize, SpilledArguments)>,
}

impl Pass {
    /// Moves the buffered rows of all groups to the sorters of their aggregates.
    async fn spill_arguments(&mut self, plan: &AggregatePlan, runtime: &Arc<Runtime>) -> SqlResult<()> {
        if self.arguments.is_empty() {
            let buffering = plan
                .aggregates
                .iter()
                .enumerate()
                .filter(|(_, call)| call.is_buffered());
            self.arguments = buffering
                .map(|(at, call)| (at, SpilledArguments::new(call, runtime)))
                .collect();
        }
        let set_count = self.sets.len();
        for (at, arguments) in &mut self.arguments {
            for (set, groups) in self.sets.iter_mut().enumerate() {
                for (position, group) in groups.groups.iter_mut().enumerate() {
                    let number = position * set_count + set;
                    arguments
                        .take(&plan.aggregates[*at], number, &mut group.states[*at])
                        .await?;
                }
            }
        }
        self.buffered.release();
        Ok(())
    }
}

/// What the expressions give for one input row.
#[derive(Default)]
struct Evaluated {
    keys: Vec<Datum>,
    /// Values of the group columns; empty until a new group needs them.
    values: Vec<Datum>,
    /// Arguments of each aggregate that the row counts for.
    args: Vec<Option<Vec<Datum>>>,
}

impl Evaluated {
    fn key(&self, set: &[usize]) -> KeyValues {
        set.iter().map(|position| self.keys[*position].clone()).collect()
    }

    fn to_spilled(&self, set: usize) -> Vec<Datum> {
        let mut row = [&[Datum::Int8(set as i64)], &self.keys[..], &self.values[..]].concat();
        for args in &self.args {
            row.push(Datum::Bool(args.is_some()));
            row.extend(args.iter().flatten().cloned());
        }
        row
    }

    /// Takes the values of a spilled row, and gives its grouping set.
    fn restore(&mut self, row: Vec<Datum>, plan: &AggregatePlan) -> usize {
        let mut row = row.into_iter();
        let set = row.next().and_then(|set| set.as_i64());
        self.keys.clear();
        self.keys.extend(row.by_ref().take(plan.keys.len()));
        self.values.clear();
        self.values.extend(row.by_ref().take(plan.groups.len()));
        self.args.clear();
        for aggregate in &plan.aggregates {
            let counts = matches!(row.next(), Some(Datum::Bool(true)));
            let width = aggregate.args.len() + aggregate.order.len();
            self.args.push(counts.then(|| row.by_ref().take(width).collect()));
        }
        set.expect("a spilled row begins with its grouping set") as usize
    }
}

#[async_trait]
impl Operator for AggregateOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let Some(input) = self.input.take() {
            self.aggregate_input(input).await?;
        }
        if self.output.len() == 0 {
            self.output = Vec::new().into_iter();
            self.reservation.release();
            let Some((run, depth)) = self.waiting.pop() else {
                return Ok(None);
            };
            self.aggregate_partition(run, depth).await?;
        }
        let plan = self.plan.clone();
        self.evaluator.runtime.check()?;
        let mut batch = Batch::with_capacity(plan.layout.width(), self.output.len().min(rows_max));
        let context = self.evaluator.runtime.eval_context(&self.evaluator.frame);
        while !batch.is_full(rows_max)
            && let Some((set, group)) = self.output.next()
        {
            let mut row = group.values;
            for (mut state, aggregate) in group.states.into_iter().zip(&plan.aggregates) {
                row.push(state.finish(aggregate, &context)?);
            }
            for grouping in &plan.groupings {
                let mask = grouping.iter().fold(0i32, |mask, position| {
                    (mask << 1) | i32::from(!plan.sets[set].contains(position))
                });
                row.push(Datum::Int4(mask));
            }
            batch.push(row);
        }
        Ok(Some(batch))
    }
}

impl AggregateOperator {
    async fn aggregate_input(&mut self, mut input: Box<dyn Operator>) -> SqlResult<()> {
        let plan = self.plan.clone();
        let mut pass = self.start_pass(0);
        // A set without columns has its one group even over no rows.
        for (set, groups) in plan.sets.iter().zip(&mut pass.sets) {
            if set.is_empty() {
                groups.positions.insert(KeyValues::of(&[]), 0);
                groups.groups.push(Group {
                    values: vec![Datum::Null; plan.groups.len()],
                    states: plan.fresh_states(),
                });
            }
        }
        let mut evaluated = Evaluated::default();
        while let Some(batch) = input.next(BATCH_ROWS).await? {
            for row in batch.rows() {
                evaluated.keys.clear();
                evaluated.values.clear();
                evaluated.args.clear();
                self.evaluator.eval_into(&plan.keys, row, &mut evaluated.keys).await?;
                for aggregate in &plan.aggregates {
                    let args = aggregate.arguments(&mut self.evaluator, row).await?;
                    evaluated.args.push(args);
                }
                for (set, columns) in plan.sets.iter().enumerate() {
                    let key = evaluated.key(columns);
                    let position = pass.sets[set].positions.get(&key).copied();
                    if position.is_none() && evaluated.values.is_empty() {
                        let values = &mut evaluated.values;
                        self.evaluator.eval_into(&plan.groups, row, values).await?;
                    }
                    self.add(&mut pass, (set, position), key, &evaluated)?;
                }
                if !pass.buffered.fits(Allowance::Hash) {
                    pass.spill_arguments(&plan, &self.evaluator.runtime).await?;
                }
            }
            self.evaluator.runtime.breathe().await?;
        }
        self.end_pass(pass).await
    }

    async fn aggregate_partition(&mut self, run: Run, depth: u32) -> SqlResult<()> {
        let mut pass = self.start_pass(depth);
        let mut evaluated = Evaluated::default();
        let (mut rows, mut count) = (run.into_reader(), 0_usize);
        while let Some(row) = rows.next_row()? {
            let set = evaluated.restore(row, &self.plan);
            let key = evaluated.key(&self.plan.sets[set]);
            let position = pass.sets[set].positions.get(&key).copied();
            self.add(&mut pass, (set, position), key, &evaluated)?;
            if !pass.buffered.fits(Allowance::Hash) {
                pass.spill_arguments(&self.plan, &self.evaluator.runtime).await?;
            }
            count += 1;
            if count % 64 == 0 {
                self.evaluator.runtime.breathe().await?;
            }
        }
        self.end_pass(pass).await
    }

    fn start_pass(&self, depth: u32) -> Pass {
        Pass {
            sets: self.plan.sets.iter().map(|_| Groups::default()).collect(),
            depth,
            overflow: None,
            buffered: Reservation::new(&self.evaluator.runtime),
            arguments: Vec::new(),
        }
    }

    /// Adds a row to its group in one grouping set. If that has no position yet, it is created or the row is spilled.
    fn add(
        &mut self,
        pass: &mut Pass,
        (set, position): (usize, Option<usize>),
        key: KeyValues,
        row: &Evaluated,
    ) -> SqlResult<()> {
        let position = match (position, &mut pass.overflow) {
            (Some(position), _) => position,
            (None, Some(overflow)) => return overflow.push(&key, &row.to_spilled(set)),
            (None, None) => self.create_group(&mut pass.sets[set], set, key, row),
        };
        let (states, session) = (
            &mut pass.sets[set].groups[position].states,
            &self.evaluator.runtime.session,
        );
        for ((state, args), aggregate) in states.iter_mut().zip(&row.args).zip(&self.plan.aggregates) {
            if let Some(args) = args {
                let bytes = state.add(aggregate, args, &**session)?;
                match aggregate.is_buffered() {
                    true => pass.buffered.count(bytes),
                    false => self.reservation.count(bytes),
                }
            }
        }
        if pass.overflow.is_some() || self.plan.groups.is_empty() {
            return self.reservation.require();
        }
        if !self.reservation.fits(Allowance::Hash) {
            pass.overflow = Some(Partitions::new(self.reservation.budget(), pass.depth)?);
        }
        Ok(())
    }

    /// Gives the position of the new group.
    fn create_group(&mut self, groups: &mut Groups, set: usize, key: KeyValues, row: &Evaluated) -> usize {
        let columns = &self.plan.sets[set];
        let value = |(position, value): (usize, &Datum)| match columns.contains(&position) {
            true => value.clone(),
            false => Datum::Null,
        };
        let values: Vec<Datum> = row.values.iter().enumerate().map(value).collect();
        // A state such as that of max() keeps one argument; the first stands for it.
        let args: usize = row.args.iter().flatten().flatten().map(Datum::estimated_size).sum();
        self.reservation
            .count(GROUP_BYTES + row.args.len() * STATE_BYTES + args);
        self.reservation.count_values(key.values());
        self.reservation.count_values(&values);
        groups.positions.insert(key, groups.groups.len());
        groups.groups.push(Group {
            values,
            states: self.plan.fresh_states(),
        });
        groups.groups.len() - 1
    }

    /// Makes the groups of a pass the output, and queues what it has spilled.
    async fn end_pass(&mut self, mut pass: Pass) -> SqlResult<()> {
        let (runtime, set_count) = (&self.evaluator.runtime, pass.sets.len());
        if !pass.arguments.is_empty() {
            pass.spill_arguments(&self.plan, runtime).await?;
        }
        for (at, arguments) in pass.arguments {
            let fed = arguments.feed(&self.plan.aggregates[at], &mut self.reservation, runtime);
            for (number, state) in fed.await? {
                pass.sets[number % set_count].groups[number / set_count].states[at] = state;
            }
        }
        self.reservation.count(pass.buffered.bytes());
        if let Some(overflow) = pass.overflow {
            let runs = overflow.finish()?.into_iter().filter(|run| !run.is_empty());
            self.waiting.extend(runs.map(|run| (run, pass.depth + 1)));
        }
        let sets = pass.sets.into_iter().enumerate();
        let groups = sets.flat_map(|(set, groups)| groups.groups.into_iter().map(move |group| (set, group)));
        self.output = groups.collect::<Vec<_>>().into_iter();
        Ok(())
    }
}

impl AggregatePlan {
    fn fresh_states(&self) -> Vec<GroupState> {
        self.aggregates.iter().map(GroupState::new).collect()
    }
}
