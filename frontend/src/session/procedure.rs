//! CALL and DO. Outside of a transaction block they may commit and roll back, which the session does for them.

use std::sync::atomic::Ordering;

use planner::SqlResult;
use planner::routine::{self, EndRequest};
use planner::statement::StatementContext;

use super::Session;
use super::block::Block;
use super::rows::{Answer, Complete};

impl Session {
    /// DO
    pub(super) async fn run_block(&mut self, body: &str, language: Option<&str>) -> SqlResult<Answer> {
        self.read_ahead().await;
        let (context, planner) = (self.context([].into()).await?, self.services.planner.clone());
        context.transaction.plan_for(&[].into());
        self.serving(context, |context| async move {
            routine::run_block(&planner, &context, body, language).await
        })
        .await?;
        Ok(Answer::Done(Complete::Fixed("DO")))
    }

    /// Runs a CALL or DO, and ends transactions as it asks.
    pub(super) async fn serving<T, F: Future<Output = SqlResult<T>>>(
        &mut self,
        mut context: StatementContext,
        work: impl FnOnce(StatementContext) -> F,
    ) -> SqlResult<T> {
        if self.block != Block::Idle {
            return work(context).await;
        }
        let (calls, mut requests) = context.calls.ending();
        let cancel = context.cancel.clone();
        context.calls = calls;
        let mut work = Box::pin(work(context));
        loop {
            tokio::select! {
                biased;
                result = &mut work => return result,
                Some(EndRequest { commits, chain, reply }) = requests.recv() => {
                    let result = self.end_inside(commits, chain).await;
                    *self.shared.cancel.lock() = cancel.clone();
                    // The work is alive, and waits for this.
                    let _ = reply.send(result);
                }
            }
        }
    }

    /// Ends the transaction, and begins the next one of the same statement.
    async fn end_inside(&mut self, commits: bool, chain: bool) -> SqlResult<()> {
        let modes = chain.then(|| self.characteristics());
        if commits {
            self.commit().await?;
            self.shared.has_committed_inside.store(true, Ordering::Relaxed);
        } else {
            self.abort().await;
        }
        self.shared.pacing.is_ending.store(false, Ordering::Relaxed);
        *self.shared.characteristics.lock() = modes;
        let transaction = self.ensure_transaction();
        self.shared
            .transaction_time
            .store(super::shared::now(), Ordering::Relaxed);
        transaction.begin_statement(false).await?;
        self.lend_cursors();
        self.catalog().await.map(drop)
    }
}
