//! UPDATE and DELETE of a view whose INSTEAD OF triggers do the work. The source gives the view's whole row in place of a key.

use futures::StreamExt;
use storage::Datum;

use super::plan::ChangePlace;
use super::run::Runner;
use crate::SqlResult;
use crate::bound::{ColumnId, ModifyKind};
use crate::catalog::TriggerEvent;
use crate::relational::QueryPlan;

impl Runner<'_> {
    pub(super) async fn change_view(&mut self, source: &QueryPlan, extra: &[ColumnId]) -> SqlResult<()> {
        let (view, is_update) = (
            &self.modify.table,
            matches!(self.modify.kind, ModifyKind::Update { .. }),
        );
        let place = ChangePlace::new(self.modify, self.program.clone(), extra, self.scope)?;
        let mut values = place.values.evaluator(self.scope);
        let mut returning = place.returning.as_ref().map(|compiled| compiled.evaluator(self.scope));
        self.context.transaction.draw_snapshot().await?;
        let mut batches = self.scope.run_plan(source)?;
        while let Some(batch) = batches.next().await {
            for found in batch? {
                let [Datum::Record(old), others @ ..] = &found[..] else {
                    continue;
                };
                let (old, mut new) = (old.to_vec(), old.to_vec());
                for (assignment, value) in place
                    .assignments
                    .iter()
                    .zip(values.eval_all(&[&old, others].concat()).await?)
                {
                    new[usize::from(assignment.column)] = value;
                }
                let event = if is_update {
                    TriggerEvent::Update
                } else {
                    TriggerEvent::Delete
                };
                if self
                    .writer
                    .before_row(view, event, Some(&old), is_update.then_some(&mut new))
                    .await?
                    .is_some()
                {
                    self.finish_row(&mut returning, new, others, view.id).await?;
                }
            }
        }
        Ok(())
    }
}
