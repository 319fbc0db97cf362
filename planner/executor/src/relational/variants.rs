//! Variants: several plans of one query, for parameter values that want different ones.
//!
//! Planning without values leaves [probes](Probe): how many rows `status = $1` matches, how large a LIMIT is, whether a partial
//! index applies. Each execution answers them from the statistics, and runs the plan that was made for the first execution with
//! the same answers. So a cached plan is never reused for a rare value because it suited a common one.

use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use smallvec::SmallVec;

use crate::SqlResult;
use crate::bound::{ColumnId, Rel};
use crate::eval::{Layout, Program};
use crate::optimizer::probe::{Probe, holds};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::scope::plan_folded;

/// Plans of one query at most. Executions with yet other answers run the generic plan.
const VARIANT_COUNT_MAX: usize = 16;

type Answers = SmallVec<[Option<u8>; 8]>;

struct Variant {
    answers: Answers,
    /// What the plan relies on.
    assumptions: Vec<Program>,
    plan: Arc<dyn Plan>,
}

/// A query whose plan depends on its parameters.
pub(crate) struct VariantsPlan {
    /// With its constants folded, and not yet optimized.
    rel: Rel,
    columns: Vec<ColumnId>,
    /// The plan that is right for any values.
    generic: Arc<dyn Plan>,
    probes: Vec<Probe>,
    variants: RwLock<Vec<Variant>>,
}

impl VariantsPlan {
    pub(crate) fn new(rel: Rel, columns: &[ColumnId], generic: Arc<dyn Plan>, probes: Vec<Probe>) -> Self {
        VariantsPlan {
            rel,
            columns: columns.to_vec(),
            generic,
            probes,
            variants: RwLock::default(),
        }
    }

    fn choose(&self, runtime: &Runtime, frame: &Frame) -> SqlResult<Arc<dyn Plan>> {
        let context = runtime.eval_context(frame);
        let answers: Answers = self.probes.iter().map(|probe| probe.class(&context)).collect();
        let suits = |variant: &&Variant| {
            variant.answers == answers && variant.assumptions.iter().all(|condition| holds(condition, &context))
        };
        let variants = self.variants.read();
        match variants.iter().find(suits) {
            Some(variant) => return Ok(variant.plan.clone()),
            None if variants.len() >= VARIANT_COUNT_MAX => return Ok(self.generic.clone()),
            None => drop(variants),
        }
        let parameters = Some(&*runtime.parameters);
        let (plan, dependencies) = plan_folded(self.rel.clone(), &self.columns, &*runtime.session, parameters, None)?;
        let mut variants = self.variants.write();
        // Another session may have planned the same meanwhile.
        if variants.len() < VARIANT_COUNT_MAX && !variants.iter().any(|variant| suits(&variant)) {
            variants.push(Variant {
                answers: answers.clone(),
                assumptions: dependencies.assumptions,
                plan: plan.clone(),
            });
        }
        Ok(plan)
    }
}

impl fmt::Debug for VariantsPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.generic.fmt(f)
    }
}

impl Plan for VariantsPlan {
    fn layout(&self) -> &Layout {
        self.generic.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        self.choose(runtime, frame)?.open(runtime, frame)
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.generic.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}
