//! Planned statements: from a parsed statement to an answer, through the planner.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use planner::cached::{CachedStatement, Found};
use planner::catalog::Catalog;
use planner::eval::SessionView;
use planner::parse::ddl::Ddl;

use planner::session::ExecutionSession;
use planner::statement::{Execution, Parsed, Prepared, StatementContext, Verb};
use planner::{SqlError, SqlResult, SqlState, parse};

use storage::Datum;
use tokio_util::sync::CancellationToken;
use txn::{Isolation, LockName, LockRequest, LockWait, Mode, SavepointMark, Transaction};

use super::Session;
use super::block::{self, Block};
use super::rows::{Answer, RowSet, RowTag, Rows};

/// A statement with its plan, and the values of the literals in its text.
#[derive(Clone)]
pub struct Planned {
    /// The plan.
    pub statement: Arc<CachedStatement>,
    /// Values of its parameters.
    pub parameters: Arc<[Datum]>,
}

impl std::fmt::Debug for Planned {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Planned({:?}, {:?})", self.statement.parsed.text, self.parameters)
    }
}

impl Session {
    /// Looks for the plan of a simple query; what has none yet is remembered for `learn`.
    pub fn find_plan(&mut self, text: &str) -> Option<Planned> {
        self.unlearned = None;
        // A failed block refuses, and a transaction that changed the catalog has one of its own.
        if self.block == Block::Failed || self.has_own_catalog() {
            return None;
        }
        let planner = &self.services.planner;
        let catalog = planner.current_catalog()?;
        let meaning = self.shared.meaning(&planner.plans, &catalog)?;
        // Literals may be enum labels or names of tables.
        self.see(&catalog);
        match planner.find(&catalog, &*self.shared, meaning, text) {
            Found::Plan(statement, parameters) => Some(Planned { statement, parameters }),
            Found::Nothing(unknown) => {
                self.unlearned = unknown.map(|unknown| (text.to_owned(), unknown));
                None
            }
        }
    }

    /// Brings up to date what the values of parameters are read by: the clock and the catalog.
    pub(crate) fn expect_values(&self) {
        self.shared.arrive_values();
        if !self.has_own_catalog()
            && let Some(catalog) = self.services.planner.current_catalog()
        {
            self.see(&catalog);
        }
    }

    /// Makes a plan of the simple query that [`Self::find_plan`] had none for, once it was bound.
    pub(crate) fn learn(&mut self, prepared: &Prepared) {
        let Some((text, unknown)) = self.unlearned.take().filter(|_| prepared.is_cacheable()) else {
            return;
        };
        let catalog = self.shared.catalog.lock().clone();
        if !self.has_own_catalog() && catalog.version == prepared.catalog_version {
            self.services.planner.learn(&catalog, &*self.shared, &text, &unknown);
        }
    }

    /// Reads the one row that a query outside of a transaction names by its key, if that can be done at once.
    ///
    /// # Errors
    /// What the query raises.
    pub(crate) fn read_at_once(&mut self, prepared: &Prepared, parameters: &[Datum]) -> SqlResult<Option<Answer>> {
        if self.block != Block::Idle || self.transaction.is_some() || !self.portals.is_empty() {
            return Ok(None);
        }
        {
            let settings = self.shared.settings.lock();
            let current = settings.current();
            if current.defaults.isolation == Isolation::Serializable || current.read_staleness.is_some() {
                return Ok(None);
            }
        }
        let Some(columns) = &prepared.columns else {
            return Ok(None);
        };
        self.shared.start_transaction();
        let planner = &self.services.planner;
        let rows = prepared.read_by_key(planner, &*self.shared, parameters)?;
        Ok(rows.map(|rows| {
            Answer::Rows(RowSet {
                columns: columns.clone(),
                rows: Rows::ready(rows),
                tag: RowTag::of(Verb::Select),
                is_binary: false,
            })
        }))
    }

    /// The catalog that functions of the running statement see.
    pub(super) fn see(&self, catalog: &Arc<Catalog>) {
        self.shared.see(catalog);
    }

    /// The catalog statements see now.
    pub(crate) async fn catalog(&mut self) -> SqlResult<Arc<Catalog>> {
        self.hear_of_definitions();
        let planner = &self.services.planner;
        let catalog = match &self.transaction {
            Some(transaction) if self.has_catalog_changes => {
                let newest = planner.node.newest_registry_version();
                match self.own_catalog.take().filter(|own| own.version >= newest) {
                    Some(own) => own,
                    None => {
                        let known = self.shared.catalog.lock().clone();
                        planner.catalog_within(transaction, &known).await?
                    }
                }
            }
            _ => planner.catalog().await?,
        };
        self.own_catalog = Some(catalog.clone()).filter(|catalog| catalog.is_private);
        self.see(&catalog);
        Ok(catalog)
    }

    /// Takes note of the definitions that functions have changed.
    pub(super) fn hear_of_definitions(&mut self) {
        if self.shared.hosted.has_defined.swap(false, Ordering::Relaxed) {
            self.change_catalog();
            self.may_have_temporary = true;
        }
    }

    /// Whether the transaction has a catalog of its own.
    pub(super) fn has_own_catalog(&self) -> bool {
        self.has_catalog_changes || self.shared.hosted.has_defined.load(Ordering::Relaxed)
    }

    /// The transaction has changed definitions: what it sees of them is read anew.
    pub(super) fn change_catalog(&mut self) {
        self.has_catalog_changes = true;
        self.own_catalog = None;
    }

    /// Binds a statement against the present catalog.
    ///
    /// # Errors
    /// What binding raises, with positions in the whole text.
    pub(crate) async fn bind(&mut self, parsed: &Parsed, offset: u32, types: &[u32]) -> SqlResult<Prepared> {
        if self.block == Block::Failed {
            return Err(block::aborted());
        }
        let catalog = self.catalog().await?;
        let shared = self.shared.clone();
        let services = self.services.clone();
        let prepare = |catalog| services.planner.prepare(catalog, &*shared, parsed, types);
        shared.start_transaction();
        shared.has_read_clock.store(false, Ordering::Relaxed);
        let prepared = match prepare(&catalog) {
            Err(error) => match Box::pin(self.newer_catalog(&catalog)).await? {
                Some(newer) => prepare(&newer),
                None => Err(error),
            },
            prepared => prepared,
        };
        let mut prepared = prepared.map_err(|error| error.shift(offset))?;
        prepared.has_read_clock = shared.has_read_clock.load(Ordering::Relaxed);
        Ok(prepared)
    }

    /// A newer catalog than a statement could not be bound against: another node may have told its client of a definition that
    /// has not come here yet.
    async fn newer_catalog(&mut self, known: &Arc<Catalog>) -> SqlResult<Option<Arc<Catalog>>> {
        if self.services.planner.node.peers().is_empty() {
            return Ok(None);
        }
        self.services.planner.newest_catalog().await?;
        let newest = self.catalog().await?;
        Ok((newest.version > known.version).then_some(newest))
    }

    /// Runs a bound statement in the block's transaction.
    ///
    /// # Errors
    /// What the statement raises; the caller then calls [`fail`](Self::fail).
    pub(crate) async fn run(
        &mut self,
        parsed: &Parsed,
        prepared: &Prepared,
        parameters: Arc<[Datum]>,
    ) -> SqlResult<Answer> {
        if self.block == Block::Failed {
            return Err(block::aborted());
        }
        self.check_place(&parsed.ast)?;
        self.read_ahead().await;
        if prepared.is_ddl {
            // What it creates may be there already, and what it changes may have changed, on another node.
            Box::pin(self.services.planner.newest_catalog()).await?;
        }
        // Alone in its transaction it is run again with that, and definitions look again themselves.
        let is_in_block = self.block != Block::Idle && !prepared.is_ddl;
        let mark = is_in_block.then(|| self.ensure_transaction().savepoint());
        let deferred = self.shared.deferred.lock().mark();
        loop {
            let result = self.run_once(parsed, prepared, parameters.clone()).await;
            let Some(mark) = mark else { return result };
            match result {
                Err(error) if error.code() == SqlState::SERIALIZATION_FAILURE => {
                    let transaction = self.ensure_transaction();
                    if transaction.take_restart() {
                        transaction.undo(mark)?;
                    } else if planner::modify::writer::is_moved_away(&error) || !Box::pin(self.go_back(mark)).await {
                        return Err(error);
                    }
                    self.shared.deferred.lock().roll_back_to(&deferred);
                    self.own_catalog = None;
                }
                result => {
                    self.ensure_transaction().forget(mark);
                    return result;
                }
            }
        }
    }

    /// After a statement was refused: if definitions have changed since it was planned, undoes it, so that it can be planned anew.
    /// It keeps its locks: nobody changes the tables again that it has come to.
    async fn go_back(&mut self, mark: SavepointMark) -> bool {
        let known = self.shared.catalog.lock().version;
        if self.services.planner.newest_catalog().await.is_err() {
            return false;
        }
        let newest = self.catalog().await;
        newest.is_ok_and(|newest| newest.version > known) && self.ensure_transaction().undo(mark).is_ok()
    }

    async fn run_once(&mut self, parsed: &Parsed, prepared: &Prepared, parameters: Arc<[Datum]>) -> SqlResult<Answer> {
        let age_max = self.shared.settings.lock().current().read_staleness;
        let past = match age_max {
            // Boxed, because almost nobody asks for it.
            Some(age_max) => Box::pin(self.context_in_past(age_max, prepared, &parameters)).await?,
            None => None,
        };
        let context = match past {
            Some(context) => context,
            None => {
                let transaction = self.ensure_transaction();
                transaction.await_tables(prepared.tables()).await?;
                // At the other levels the first statement decides what the whole transaction sees.
                let is_late = prepared.draws_snapshot() && transaction.isolation() == Isolation::ReadCommitted;
                transaction.begin_statement(!is_late).await?;
                let catalog = self.catalog().await?;
                self.context_of(transaction, catalog, parameters)
            }
        };
        let rebound;
        let prepared = if prepared.catalog_version == context.catalog.version {
            prepared
        } else {
            rebound = self.rebind(parsed, prepared, &context)?;
            &rebound
        };
        let execution = match prepared.is_call() {
            true => {
                let planner = self.services.planner.clone();
                Box::pin(self.serving(context.clone(), |context| async move {
                    planner.execute(&context, prepared).await
                }))
                .await?
            }
            false => self.services.planner.execute(&context, prepared).await?,
        };
        Ok(match execution {
            Execution::Rows { columns, rows, verb } => {
                let mut rows = Rows::stream(rows);
                if context.transaction.may_restart() {
                    // A statement cannot be run again once the client has some of its rows.
                    rows.complete().await?;
                } else if self.block != Block::Idle && !self.services.planner.node.peers().is_empty() {
                    // Only now other nodes tell whether their tables are what the statement was planned for.
                    rows.begin().await?;
                }
                Answer::Rows(RowSet {
                    columns,
                    rows,
                    tag: RowTag::of(verb),
                    is_binary: false,
                })
            }
            Execution::Ready { columns, rows, verb } => Answer::Rows(RowSet {
                columns,
                rows: Rows::ready(rows),
                tag: RowTag::of(verb),
                is_binary: false,
            }),
            Execution::Done(tag) => Answer::Done(tag.into()),
            Execution::Defined(tag) => {
                self.change_catalog();
                self.may_have_temporary = true;
                Answer::Done(tag.into())
            }
        })
    }

    /// Binds a statement again, because the catalog moved on between its plan and its execution: it may have waited for the
    /// change of a table. Never is a plan run against another catalog than it was made for (PROTOCOL.md C8).
    fn rebind(&self, parsed: &Parsed, prepared: &Prepared, context: &StatementContext) -> SqlResult<Prepared> {
        let types: Vec<u32> = prepared.parameters.iter().map(|ty| ty.oid).collect();
        let planner = &self.services.planner;
        let rebound = planner.prepare(&context.catalog, &*self.shared, parsed, &types)?;
        // One change at a time is waited for; whoever makes another one meanwhile is noticed by the shards.
        context.transaction.plan_for(rebound.tables());
        Ok(rebound)
    }

    /// Keeps a table as it is defined until the transaction ends, for rows that come only once: they cannot be planned for anew.
    ///
    /// # Errors
    /// What waiting for the lock reports.
    pub(crate) async fn hold_table(&mut self, table: u32) -> SqlResult<()> {
        let transaction = self.ensure_transaction();
        transaction.begin_statement(false).await?;
        let request = LockRequest::new(LockName::Table(table), Mode::RowExclusive);
        let wait = LockWait::Wait(self.shared.lock_timeout());
        transaction.lock(vec![request], wait).await?;
        // Whoever had it before may have told only its own client what it is now.
        self.services.planner.newest_catalog().await?;
        Ok(())
    }

    /// What a statement runs in: the block's transaction with a fresh statement begun.
    pub(crate) async fn context(&mut self, parameters: Arc<[Datum]>) -> SqlResult<StatementContext> {
        let transaction = self.ensure_transaction();
        transaction.begin_statement(true).await?;
        let catalog = self.catalog().await?;
        Ok(self.context_of(transaction, catalog, parameters))
    }

    /// As [`Self::context`], where the statement was begun.
    pub(super) fn context_of(
        &mut self,
        transaction: Arc<Transaction>,
        catalog: Arc<Catalog>,
        parameters: Arc<[Datum]>,
    ) -> StatementContext {
        self.has_queried = true;
        let cancel = CancellationToken::new();
        *self.shared.cancel.lock() = cancel.clone();
        StatementContext {
            transaction,
            catalog,
            session: self.shared.clone(),
            parameters,
            cancel,
            calls: self.shared.hosted.calls.clone(),
        }
    }

    /// Rows that portals and cursors have not read yet no longer depend on the snapshot after this (S2).
    pub(super) async fn read_ahead(&mut self) {
        for portal in self.portals.values_mut() {
            portal.read_ahead().await;
        }
        self.lend_cursors();
    }

    /// Refuses statements where PostgreSQL refuses them: writes in READ ONLY, some inside blocks, some outside.
    fn check_place(&self, statement: &parse::Statement) -> SqlResult<()> {
        if let parse::Statement::Ddl(ddl) = statement {
            self.check_block(ddl)?;
        }
        if let Some(what) = statement.writes()
            && self.is_read_only()
        {
            return Err(SqlError::new(
                SqlState::READ_ONLY_SQL_TRANSACTION,
                format!("cannot execute {what} in a read-only transaction"),
            ));
        }
        Ok(())
    }

    /// Refuses DDL that commits by itself inside a block, and LOCK outside of one.
    fn check_block(&self, ddl: &Ddl) -> SqlResult<()> {
        match (ddl.forbidden_in_block(), self.block == Block::Idle) {
            (Some(what), false) => Err(block::forbids_block(what)),
            (None, true) if matches!(ddl, Ddl::Lock(_)) => Err(block::needs_block(ddl.tag())),
            _ => Ok(()),
        }
    }
}
