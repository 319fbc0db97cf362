//! Conditions of a scan that the nodes which read its rows try there, so that others do not travel.
//!
//! The scan tries them again on what comes: a row is left out only where a condition is not true and none before it raises. So
//! conditions behind one that has to stay at home stay there, too.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use storage::Datum;
use txn::{Conditions, RowFilter};

use crate::eval::{EvalState, Program, portable};
use crate::relational::operators::scan::{ScanPlan, extend};
use crate::relational::run_context::Manner;
use crate::relational::run_context::RunContext;
use crate::relational::runtime::{Frame, Runtime};

/// Largest size of conditions that travel: they do with each page.
const BYTES_MAX: usize = 64 << 10;

/// The conditions of one run of a scan.
pub(crate) struct ScanConditions {
    plan: Arc<ScanPlan>,
    context: RunContext,
    encoded: OnceLock<Option<Bytes>>,
}

/// What other nodes are sent.
#[derive(Serialize, Deserialize)]
struct Travelling {
    table: u32,
    /// Values of columns that rows written before the column existed lack.
    #[serde(with = "portable::row")]
    missing: Vec<Datum>,
    conditions: Vec<Program>,
    manner: Manner,
}

impl ScanConditions {
    /// Those of a scan, if it has any.
    pub(crate) fn of(plan: &Arc<ScanPlan>, runtime: &Runtime, frame: &Frame) -> Option<Arc<dyn Conditions>> {
        if plan.filter.is_empty() {
            return None;
        }
        Some(Arc::new(Self {
            plan: plan.clone(),
            context: RunContext::of(runtime, frame),
            encoded: OnceLock::new(),
        }))
    }

    fn travelling(&self) -> Option<Bytes> {
        let filter = self.plan.filter.iter();
        let conditions: Vec<Program> = filter.take_while(|program| program.is_portable()).cloned().collect();
        if conditions.is_empty() {
            return None;
        }
        let travelling = Travelling {
            table: self.plan.table.id,
            missing: self.plan.missing.clone(),
            conditions,
            manner: Manner::of(&self.context),
        };
        let bytes = postcard::to_allocvec(&travelling).ok()?;
        (bytes.len() <= BYTES_MAX).then(|| bytes.into())
    }
}

impl Conditions for ScanConditions {
    fn encode(&self) -> Option<Bytes> {
        self.encoded.get_or_init(|| self.travelling()).clone()
    }

    fn removed(&self, rows: u64) {
        if let Some(measure) = &self.plan.measure {
            measure.remove(rows);
        }
    }
}

/// Makes a filter of the conditions of another node's scan.
pub(crate) fn open_filter(bytes: &[u8]) -> Option<RowFilter> {
    let Travelling {
        table,
        missing,
        conditions,
        manner,
    } = postcard::from_bytes(bytes).ok()?;
    let (context, mut state) = (manner.into_context(), EvalState::default());
    Some(Box::new(move |key, row| {
        let row = extend(table, &missing, key.clone(), row.clone());
        let context = context.eval_context();
        let mut tried = conditions
            .iter()
            .map(|condition| condition.is_true(&row, &context, &mut state));
        let decided = tried.find(|is_true| !matches!(is_true, Ok(true)));
        !matches!(decided, Some(Ok(false)))
    }))
}
