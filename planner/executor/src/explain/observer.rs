//! Observer: plans the queries of a statement with notes for EXPLAIN.

use std::sync::Arc;

use parking_lot::Mutex;
use storage::Datum;

use super::node;
use crate::SqlResult;
use crate::bound::{ColumnId, Rel};
use crate::eval::SessionView;
use crate::relational::QueryPlan;
use crate::relational::plan::Plan;
use crate::relational::scope::plan_noted;

/// Plans the queries of a statement under EXPLAIN, and keeps the plans that data-modifying statements ran.
pub struct Observer {
    /// The session that plans.
    pub session: Arc<dyn SessionView>,
    /// Whether the notes name the output of every step.
    pub verbose: bool,
    /// Plans by where their relation stands.
    pub plans: Mutex<Vec<(usize, Arc<dyn Plan>)>>,
}

impl Observer {
    /// Plans a query with notes, and keeps the plan.
    pub fn plan(&self, rel: &Rel, columns: &[ColumnId], parameters: &[Datum]) -> SqlResult<QueryPlan> {
        let plan = plan_noted(rel, columns, &*self.session, parameters, self.verbose)?;
        self.plans.lock().push((node::address(rel), plan.plan.clone()));
        Ok(plan)
    }
}
