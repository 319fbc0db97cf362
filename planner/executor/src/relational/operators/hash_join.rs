//! Joins with equalities: the right side is hashed by them.
//!
//! If an index can find the right rows, they are looked up for one batch of left rows after the other. Only when the left
//! side has turned out too large for that is the right side read, so a wrong estimate costs at most twice the better way.
//!
//! If the right side does not fit into memory, both sides are spilled by the hash of their keys, and each pair of partitions is
//! joined like the inputs (a Grace hash join). Rows that all have one key cannot be divided, and must fit the node's budget.

use std::sync::Arc;

use ahash::AHashMap;
use async_trait::async_trait;
use smallvec::SmallVec;
use storage::Datum;

use crate::SqlResult;
use crate::bound::JoinKind;
use crate::eval::order::KeyValues;
use crate::eval::{Layout, Program};
use crate::relational::adaptive::Begun;
use crate::relational::batch::{BATCH_BYTES, BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Partitions, Run};

/// A demand for at most so many rows comes from a LIMIT, and no more left rows are read than it asks for.
const FEW_ROWS: usize = 256;

/// Left rows that are read ahead at most, to see whether they are too many for look-ups.
const READ_AHEAD_ROWS_MAX: usize = 8192;

/// What a right row costs in the table beside its values.
const ENTRY_BYTES: usize = size_of::<(KeyValues, SmallVec<[u32; 2]>)>();

/// A compiled hash join.
#[derive(Debug)]
pub struct HashJoinPlan {
    /// Which join.
    pub kind: JoinKind,
    /// Left input.
    pub left: Arc<dyn Plan>,
    /// Right input.
    pub right: Arc<dyn Plan>,
    /// Equal keys of both sides, over their own rows.
    pub left_keys: Vec<Program>,
    /// As `left_keys`.
    pub right_keys: Vec<Program>,
    /// Other conditions, over the left row followed by the right row.
    pub on: Vec<Program>,
    /// Subqueries of all of these.
    pub subplans: SubPlans,
    /// Reads the right rows for one value of each left key, given as the frame.
    pub lookup: Option<Arc<dyn Plan>>,
    /// Left rows up to which the right ones are looked up. With [`usize::MAX`] the output has the order of the left side.
    pub lookup_rows_max: usize,
    /// Outer values that the lookup takes beside the keys: slots of this plan's frame.
    pub lookup_outer: Vec<usize>,
    /// Whether statistics show that the left side has fewer rows. The columnar engine then hashes that one.
    pub is_left_smaller: bool,
    /// Output.
    pub layout: Layout,
}

impl Plan for HashJoinPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let left = self.left.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        Ok(Box::new(HashJoin {
            plan: self,
            left,
            evaluator,
            table: None,
            early: Vec::new().into_iter(),
            looked_up: 0,
            has_more_lookups: false,
            batch: Batch::default(),
            left_at: 0,
            match_at: 0,
            current: None,
            unmatched_at: None,
            reservation: Reservation::new(runtime),
            waiting: Vec::new(),
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.left.clone(), self.right.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

/// The right side by key.
#[derive(Default)]
struct Table {
    rows: Batch,
    buckets: AHashMap<KeyValues, SmallVec<[u32; 2]>>,
    /// Which right rows found a partner (Right and Full joins).
    matched: Vec<bool>,
}

struct HashJoin {
    plan: Arc<HashJoinPlan>,
    left: Box<dyn Operator>,
    evaluator: Evaluator,
    table: Option<Table>,
    /// Left batches read while it was decided how the right side is read.
    early: std::vec::IntoIter<Batch>,
    /// Left rows whose partners were looked up.
    looked_up: usize,
    /// The table serves the early batches only, and more left rows may follow.
    has_more_lookups: bool,
    batch: Batch,
    left_at: usize,
    match_at: usize,
    /// Key of the current left row (`None`: it has a NULL), and whether it found a partner.
    current: Option<(Option<KeyValues>, bool)>,
    unmatched_at: Option<usize>,
    reservation: Reservation,
    /// Spilled partitions still to be joined.
    waiting: Vec<Partition>,
}

/// The rows of both sides whose keys hash alike.
struct Partition {
    left: Run,
    right: Run,
    /// How often these rows were partitioned; `None` if the last time did not divide them.
    depth: Option<u32>,
}

/// An input without rows.
struct Ended;

#[async_trait]
impl Operator for Ended {
    async fn next(&mut self, _: usize) -> SqlResult<Option<Batch>> {
        Ok(None)
    }
}

async fn key_of(evaluator: &mut Evaluator, programs: &[Program], row: &[Datum]) -> SqlResult<Option<KeyValues>> {
    let mut values: SmallVec<[Datum; 2]> = SmallVec::with_capacity(programs.len());
    let mut has_null = false;
    for program in programs {
        let value = evaluator.eval(program, row).await?;
        has_null |= value.is_null();
        values.push(value);
    }
    Ok((!has_null).then(|| values.into_iter().collect()))
}

#[async_trait]
impl Operator for HashJoin {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        loop {
            if self.table.is_none() {
                self.table = Some(self.build(rows_max).await?);
            }
            if let Some(batch) = self.probe(rows_max).await? {
                return Ok(Some(batch));
            }
            self.table = Some(Table::default());
            self.reservation.release();
            if std::mem::take(&mut self.has_more_lookups) {
                (self.table, self.unmatched_at) = (None, None);
                continue;
            }
            let Some(partition) = self.waiting.pop() else {
                return Ok(None);
            };
            self.left = Box::new(partition.left.into_reader());
            self.unmatched_at = None;
            self.table = Some(
                self.load(Box::new(partition.right.into_reader()), partition.depth)
                    .await?,
            );
        }
    }
}

impl HashJoin {
    /// Joins the next left rows to the table.
    async fn probe(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let plan = self.plan.clone();
        let Some(table) = &mut self.table else { return Ok(None) };
        let (left_width, right_width) = (plan.left.layout().width(), plan.right.layout().width());
        let paired = !matches!(plan.kind, JoinKind::Semi | JoinKind::Anti);
        let mut out = Batch::new(plan.layout.width());
        let mut pair: Vec<Datum> = Vec::new();
        while self.unmatched_at.is_none() {
            if self.left_at == self.batch.len() {
                self.evaluator.runtime.breathe().await?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
                let batch = match self.early.next() {
                    Some(batch) => Some(batch),
                    None if self.has_more_lookups => None,
                    None => self.left.next(rows_max).await?,
                };
                match batch {
                    Some(batch) => (self.batch, self.left_at) = (batch, 0),
                    None => {
                        self.unmatched_at = Some(0);
                        break;
                    }
                }
            }
            let left = self.batch.row(self.left_at);
            let (key, mut found) = match self.current.take() {
                Some(current) => current,
                None => (key_of(&mut self.evaluator, &plan.left_keys, left).await?, false),
            };
            let bucket = key.as_ref().and_then(|key| table.buckets.get(key));
            let matches: &[u32] = bucket.map_or(&[], |bucket| bucket);
            let mut is_full = false;
            while self.match_at < matches.len() {
                let right_at = matches[self.match_at] as usize;
                self.match_at += 1;
                let right_row = table.rows.row(right_at);
                let mut holds = true;
                if !plan.on.is_empty() {
                    pair.clear();
                    pair.extend_from_slice(left);
                    pair.extend_from_slice(right_row);
                    for condition in &plan.on {
                        if !self.evaluator.is_true(condition, &pair).await? {
                            holds = false;
                            break;
                        }
                    }
                }
                if holds {
                    found = true;
                    if let Some(matched) = table.matched.get_mut(right_at) {
                        *matched = true;
                    }
                    if !paired {
                        break;
                    }
                    out.push_pair(left, right_row);
                    if out.is_full(rows_max) {
                        is_full = true;
                        break;
                    }
                }
            }
            if is_full {
                self.current = Some((key, found));
                return Ok(Some(out));
            }
            match plan.kind {
                JoinKind::Left | JoinKind::Full if !found => out.push_padded(left, right_width),
                JoinKind::Semi if found => out.push_slice(left),
                JoinKind::Anti if !found => out.push_slice(left),
                _ => {}
            }
            self.left_at += 1;
            self.match_at = 0;
            if out.is_full(rows_max) {
                return Ok(Some(out));
            }
        }
        while let Some(at) = self
            .unmatched_at
            .filter(|at| *at < table.matched.len() && out.len() < rows_max)
        {
            if !table.matched[at] {
                out.push_left_padded(left_width, table.rows.row(at));
            }
            self.unmatched_at = Some(at + 1);
        }
        Ok((!out.is_empty()).then_some(out))
    }

    async fn build(&mut self, rows_max: usize) -> SqlResult<Table> {
        let plan = self.plan.clone();
        if plan.lookup.is_some() && !matches!(plan.kind, JoinKind::Right | JoinKind::Full) {
            let allowed = plan.lookup_rows_max - self.looked_up;
            let (early, has_ended) = self.read_ahead(rows_max, allowed).await?;
            let count: usize = early.iter().map(Batch::len).sum();
            let found = match count <= allowed {
                true => self.look_up(&early).await?,
                false => None,
            };
            let served = found.as_ref().map_or(count, |(_, served)| *served);
            self.looked_up += served;
            self.has_more_lookups = found.is_some() && (!has_ended || served < count);
            self.early = match served < count {
                true => vec![self.put_back(early, served)].into_iter(),
                false => early.into_iter(),
            };
            if let Some((table, _)) = found {
                return Ok(table);
            }
        }
        let right = plan
            .right
            .clone()
            .open(&self.evaluator.runtime, &self.evaluator.frame)?;
        self.load(right, Some(0)).await
    }

    /// Returns the first `kept` left rows. The others are read again.
    fn put_back(&mut self, early: Vec<Batch>, kept: usize) -> Batch {
        let mut first = Batch::new(self.plan.left.layout().width());
        early.into_iter().for_each(|batch| first.append(batch));
        let rest = Some(std::mem::replace(&mut self.left, Box::new(Ended)));
        let rows = first.split_off(kept);
        self.left = Box::new(Begun { rows, rest });
        first
    }

    /// The next left rows, and whether they are the last: as many as are wanted, or one more than is `allowed` for look-ups.
    async fn read_ahead(&mut self, rows_max: usize, allowed: usize) -> SqlResult<(Vec<Batch>, bool)> {
        let is_limited = rows_max <= FEW_ROWS || self.plan.lookup_rows_max == usize::MAX;
        let wanted = if is_limited {
            1
        } else {
            allowed.min(READ_AHEAD_ROWS_MAX) + 1
        };
        let (mut early, mut count, mut bytes) = (Vec::new(), 0, 0);
        while count < wanted && bytes < BATCH_BYTES {
            let asked = if is_limited {
                rows_max
            } else {
                rows_max.min(wanted - count)
            };
            let Some(batch) = self.left.next(asked).await? else {
                self.left = Box::new(Ended);
                return Ok((early, true));
            };
            count += batch.len();
            bytes += batch.values().iter().map(Datum::estimated_size).sum::<usize>();
            early.push(batch);
        }
        Ok((early, false))
    }

    /// Hashes right rows. If they do not fit and have a depth, both sides are spilled and the table is empty.
    async fn load(&mut self, mut right: Box<dyn Operator>, depth: Option<u32>) -> SqlResult<Table> {
        let mut table = Table {
            rows: Batch::new(self.plan.right.layout().width()),
            ..Table::default()
        };
        while let Some(batch) = right.next(BATCH_ROWS).await? {
            self.add(&mut table, batch).await?;
            match depth {
                Some(_) if self.reservation.fits(Allowance::Hash) => {}
                Some(depth) => {
                    drop(table.buckets);
                    Box::pin(self.spill(table.rows, right, depth)).await?;
                    return Ok(Table::default());
                }
                None => self.reservation.require()?,
            }
            self.evaluator.runtime.breathe().await?;
        }
        if matches!(self.plan.kind, JoinKind::Right | JoinKind::Full) {
            table.matched = vec![false; table.rows.len()];
        }
        Ok(table)
    }

    /// Adds right rows to the table.
    async fn add(&mut self, table: &mut Table, batch: Batch) -> SqlResult<()> {
        self.reservation.count_values(batch.values());
        let plan = self.plan.clone();
        for (index, row) in batch.rows().enumerate() {
            // A row with a NULL key has no partner; an outer join still gives it, padded.
            if let Some(key) = key_of(&mut self.evaluator, &plan.right_keys, row).await? {
                let bucket = table.buckets.entry(key).or_insert_with_key(|key| {
                    self.reservation
                        .count(ENTRY_BYTES - size_of_val(key.values()).min(ENTRY_BYTES));
                    self.reservation.count_values(key.values());
                    SmallVec::new()
                });
                bucket.push((table.rows.len() + index) as u32);
            }
        }
        table.rows.append(batch);
        Ok(())
    }

    /// Partitions the right rows that were read, the rest of them, and the whole left side.
    async fn spill(&mut self, read: Batch, right: Box<dyn Operator>, depth: u32) -> SqlResult<()> {
        let plan = self.plan.clone();
        let rights = self.partition(vec![read], right, &plan.right_keys, depth).await?;
        self.reservation.release();
        let early = self.early.by_ref().collect();
        let left = std::mem::replace(&mut self.left, Box::new(Ended));
        let lefts = self.partition(early, left, &plan.left_keys, depth).await?;
        let right_count: usize = rights.iter().map(Run::len).sum();
        let keeps_right = matches!(plan.kind, JoinKind::Right | JoinKind::Full);
        for (left, right) in lefts.into_iter().zip(rights) {
            if keeps_right || !left.is_empty() {
                let depth = (right.len() < right_count).then_some(depth + 1);
                self.waiting.push(Partition { left, right, depth });
            }
        }
        Ok(())
    }

    /// Spills some batches and the rest of their input.
    async fn partition(
        &mut self,
        read: Vec<Batch>,
        mut rest: Box<dyn Operator>,
        keys: &[Program],
        depth: u32,
    ) -> SqlResult<Vec<Run>> {
        let mut partitions = Partitions::new(self.reservation.budget(), depth)?;
        let mut read = read.into_iter();
        loop {
            let batch = match read.next() {
                Some(batch) => Some(batch),
                None => rest.next(BATCH_ROWS).await?,
            };
            let Some(batch) = batch else { return partitions.finish() };
            for (index, row) in batch.rows().enumerate() {
                match key_of(&mut self.evaluator, keys, row).await? {
                    Some(key) => partitions.push(&key, row)?,
                    None => partitions.push_anywhere(row)?,
                }
                if index % BATCH_ROWS == 0 {
                    self.evaluator.runtime.breathe().await?;
                }
            }
        }
    }

    /// Reads the partners of as many left rows as fit into memory, and returns that number too. `None` if those of the first key
    /// do not fit.
    async fn look_up(&mut self, left: &[Batch]) -> SqlResult<Option<(Table, usize)>> {
        let plan = self.plan.clone();
        let mut table = Table {
            rows: Batch::new(plan.right.layout().width()),
            ..Table::default()
        };
        let Some(lookup) = &plan.lookup else { return Ok(None) };
        let mut seen = ahash::AHashSet::new();
        let runtime = self.evaluator.runtime.clone();
        for (served, row) in left.iter().flat_map(Batch::rows).enumerate() {
            let Some(key) = key_of(&mut self.evaluator, &plan.left_keys, row).await? else {
                continue;
            };
            if !seen.insert(key.clone()) {
                continue;
            }
            let mut outer = key.values().to_vec();
            outer.extend(
                plan.lookup_outer
                    .iter()
                    .map(|slot| self.evaluator.frame.outer[*slot].clone()),
            );
            let mut operator = lookup.clone().open(&runtime, &self.evaluator.frame.with_outer(outer))?;
            while let Some(batch) = operator.next(BATCH_ROWS).await? {
                self.add(&mut table, batch).await?;
                if plan.lookup_rows_max == usize::MAX {
                    // Spilling would lose the order.
                    self.reservation.require()?;
                } else if !self.reservation.fits(Allowance::Hash) {
                    if seen.len() > 1 {
                        return Ok(Some((table, served)));
                    }
                    self.reservation.release();
                    return Ok(None);
                }
            }
            runtime.breathe().await?;
        }
        Ok(Some((table, left.iter().map(Batch::len).sum())))
    }
}
