//! SpilledArguments: the rows that an aggregate with DISTINCT or ORDER BY has buffered, sorted outside memory.
//!
//! ```text
//!   sort keys                                          values
//!   group ‖ keys of ORDER BY ‖ arguments if DISTINCT   group ‖ arguments
//! ```
//! Equal arguments of a group end up next to each other, so duplicates need no hash table.

use std::sync::Arc;

use storage::Datum;

use super::Sorter;
use crate::eval::Program;
use crate::eval::order::KeyValues;
use crate::relational::accumulate::{AggregateProgram, GroupState};
use crate::relational::batch::BATCH_ROWS;
use crate::relational::memory::Reservation;
use crate::relational::operators::sort::KeyProgram;
use crate::relational::runtime::Runtime;
use crate::{SqlResult, Type};

/// The spilled rows of one aggregate, of all groups.
pub(crate) struct SpilledArguments {
    keys: Vec<KeyProgram>,
    sorter: Sorter,
}

impl SpilledArguments {
    pub(crate) fn new(aggregate: &AggregateProgram, runtime: &Arc<Runtime>) -> SpilledArguments {
        let mut keys = vec![KeyProgram::ascending(Program::slot(0, Type::INT8))];
        keys.extend(aggregate.order.iter().cloned());
        if aggregate.distinct {
            keys.extend(aggregate.args.iter().cloned().map(KeyProgram::ascending));
        }
        SpilledArguments {
            keys,
            sorter: Sorter::new(runtime, None),
        }
    }

    /// Takes the buffered rows out of the state of a group.
    pub(crate) async fn take(
        &mut self,
        aggregate: &AggregateProgram,
        group: usize,
        state: &mut GroupState,
    ) -> SqlResult<()> {
        let GroupState::Buffered { rows, .. } = std::mem::replace(state, GroupState::new(aggregate)) else {
            unreachable!("only aggregates that buffer their rows spill them");
        };
        let group = [Datum::Int8(group as i64)];
        for row in rows {
            let (args, order) = row.split_at(aggregate.args.len());
            let distinct = aggregate.distinct.then(|| aggregate.distinct_key(args));
            let distinct = distinct.as_ref().map_or(&[][..], KeyValues::values);
            let row = [&group[..], order, distinct, &group, args].concat();
            self.sorter.push(row, &self.keys).await?;
        }
        Ok(())
    }

    /// Feeds the rows in order to new accumulators. Gives those, each with its group.
    pub(crate) async fn feed(
        self,
        aggregate: &AggregateProgram,
        memory: &mut Reservation,
        runtime: &Runtime,
    ) -> SqlResult<Vec<(usize, GroupState)>> {
        let mut sorted = self.sorter.finish(&self.keys).await?;
        let mut states: Vec<(usize, GroupState)> = Vec::new();
        let mut last: Option<(usize, KeyValues)> = None;
        while let Some(batch) = sorted.next(BATCH_ROWS, &self.keys)? {
            for row in batch.rows() {
                let group = row[0].as_i64().expect("a spilled row begins with its group") as usize;
                if aggregate.distinct && last.replace((group, aggregate.distinct_key(&row[1..]))) == last {
                    continue;
                }
                if states.last().is_none_or(|(known, _)| *known != group) {
                    states.push((group, aggregate.direct()));
                }
                let (_, state) = states.last_mut().expect("the group has a state: it was just added");
                memory.count(state.add(aggregate, &row[1..], &*runtime.session)?);
            }
            memory.require()?;
            runtime.breathe().await?;
        }
        Ok(states)
    }
}
