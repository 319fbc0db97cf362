//! Fragment: a scan and the steps above it that every node does for its own share.

use std::sync::Arc;

use datafusion::physical_plan::ExecutionPlan;
use serde::{Deserialize, Serialize};
use txn::ShardRows;

use crate::SqlResult;
use crate::explain::node::Measure;
use crate::form::Form;
use crate::relational::run_context::RunContext;
use crate::scan::{ColumnScan, ScanExec};
use crate::step::{Grouping, Rows, Step};

/// What each node does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Fragment {
    scan: ColumnScan,
    steps: Vec<Step>,
    /// What the rows are aggregated by, as far as that can be done without those of other nodes.
    grouping: Option<Grouping>,
}

impl Fragment {
    /// A scan alone.
    pub(crate) fn of(scan: ColumnScan) -> Self {
        Self {
            scan,
            steps: Vec::new(),
            grouping: None,
        }
    }

    /// With another step above.
    pub(crate) fn then(mut self, step: Step) -> Self {
        self.steps.push(step);
        self
    }

    /// With the rows aggregated in the end.
    pub(crate) fn grouped(mut self, grouping: Grouping) -> Self {
        self.grouping = Some(grouping);
        self
    }

    /// Forms of the rows' columns, before they are aggregated.
    pub(crate) fn forms(&self) -> Arc<[Form]> {
        let scanned = Arc::from(self.scan.forms());
        self.steps.iter().fold(scanned, |forms, step| step.output(forms))
    }

    /// The fragment over some of the table's rows.
    pub(super) fn over(
        &self,
        parts: Vec<ShardRows>,
        measure: Option<Arc<Measure>>,
        context: &Arc<RunContext>,
    ) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let scan = ScanExec::new(Arc::new(self.scan.clone()), parts, measure, context);
        let rows: Rows = (Arc::new(scan), self.scan.forms().into());
        let rows = self
            .steps
            .iter()
            .try_fold(rows, |rows, step| step.over(rows, context))?;
        match &self.grouping {
            Some(grouping) => grouping.part(rows, context),
            None => Ok(rows.0),
        }
    }
}
