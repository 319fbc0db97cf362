//! Automatic ANALYZE of the tables that this node's sessions have changed much.
//!
//! It takes no lock that it would have to wait for, and gives up as soon as anybody waits for it. The table is then tried again
//! in the next round.

use std::sync::Arc;
use std::time::Duration;

use planner::catalog::{Catalog, Relation};
use planner::{SqlError, SqlResult, SqlState};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::own_session::{OwnSession, quoted};
use crate::session::{Services, statistics};

/// A table is due after this many changed rows, and a tenth of those it had. Smaller tables are planned by rule anyway.
const CHANGED_ROWS_MIN: u64 = 1000;
/// Time between two looks for sessions that wait for a running ANALYZE.
const YIELD_INTERVAL: Duration = Duration::from_millis(200);

/// The task of a node.
pub(super) struct AutoAnalyze {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl AutoAnalyze {
    pub(super) fn start(services: &Arc<Services>, interval: Duration) -> AutoAnalyze {
        let (services, stop) = (Arc::downgrade(services), CancellationToken::new());
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            while stopped
                .run_until_cancelled(tokio::time::sleep(interval))
                .await
                .is_some()
                && let Some(services) = services.upgrade()
            {
                round(&services, &stopped).await;
            }
        });
        AutoAnalyze { stop, task }
    }

    /// Makes a running ANALYZE give up its session.
    pub(super) fn stop(&self) {
        self.stop.cancel();
    }
}

impl Drop for AutoAnalyze {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn round(services: &Arc<Services>, stop: &CancellationToken) {
    for (table, changed_count) in statistics::changed_rows(&services.registry) {
        let Some(catalog) = services.planner.last_catalog().filter(|_| !stop.is_cancelled()) else {
            return;
        };
        let Some(table) = catalog.relations.get(&table) else {
            continue;
        };
        if changed_count >= CHANGED_ROWS_MIN + table.analyzed_row_count().unwrap_or(0) / 10
            && let Err(error) = analyze(services, &catalog, table, stop).await
        {
            tracing::info!(table = table.name, %error, "automatic ANALYZE is put off");
            // It may have been counted as done.
            statistics::restore_changed_rows(&services.registry, table.id, changed_count);
        }
    }
}

async fn analyze(
    services: &Arc<Services>,
    catalog: &Arc<Catalog>,
    table: &Relation,
    stop: &CancellationToken,
) -> SqlResult<()> {
    let schema = catalog.schemas.get(&table.schema);
    let schema = schema.filter(|schema| schema.temporary_session().is_none());
    let Some((schema, database)) = schema.and_then(|schema| Some((schema, catalog.databases.get(&schema.database)?)))
    else {
        return Ok(());
    };
    let mut session = OwnSession::open(services, catalog, &database.name)?;
    let (id, text) = (
        session.id(),
        format!("ANALYZE (SKIP_LOCKED) {}.{}", quoted(&schema.name), quoted(&table.name)),
    );
    let canceled = |why: &str| Err(SqlError::new(SqlState::QUERY_CANCELED, why));
    let work = tokio::select! {
        work = session.run(&text) => work,
        () = until_waited_for(services, id) => canceled("a session waits for the table"),
        () = stop.cancelled() => canceled("the node stops"),
    };
    session.close(work).await
}

async fn until_waited_for(services: &Services, session: u32) {
    loop {
        tokio::time::sleep(YIELD_INTERVAL).await;
        let waits = services.planner.node.waits().await.found;
        if waits.iter().any(|wait| wait.blocker == session) {
            return;
        }
    }
}
