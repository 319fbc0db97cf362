//! Draft: what a definition statement changes, until it is known to stand.
//!
//! A statement begins with the catalog as it is then. By the time it has its locks, whoever had them before may have changed the
//! same definition. So it looks again after every lock, and begins anew if something is not as its catalog says:
//!
//! ```text
//!   catalog ─► the statement: table locks, rows, ─► claims of all that ─► rows of the registry,
//!      ▲       new objects into the draft           it changes            in the transaction's buffer
//!      └─ newest ◄── undo, but keep the locks ◄────────┴ changed meanwhile
//! ```
//!
//! Invariants
//!  - D1 Whoever changes an object of the registry, or makes one, has claimed it and its names until the transaction ends. Its
//!    schema, its owner and those it grants something stay as long.
//!  - D2 What is written was made from the newest committed state of what is claimed.
//!  - D3 Who claims the definition of a table or view has a lock on it already, and so has who stores a query that reads it.
//!    Others that want to change it wait for that, and not for the claim with the table in their hands: whoever has the claim may
//!    want to write to the table next.
//!
//! Claims come last, because only the statement itself finds out what it changes: names that are free, views that use what is
//! renamed, all that a CASCADE meets. That costs little where there is much to do twice: the locks on tables that go with a
//! change of their definition exclude each other, and come first. A schema that goes is claimed at once, because the locks on
//! its tables come next.
//!
//! Temporary objects are removed without claims when they end: nobody but their session changes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use txn::{Key, KeyRange, Mode, RowWrite};

use super::concurrent_index::Stage;
use super::{Command, Ddl};
use crate::Executor;
use crate::catalog::registry::{Object, REGISTRY};
use crate::catalog::{Catalog, Claim, Relation, RelationKind};
use crate::statement::{Execution, Parsed, StatementContext};
use crate::{Severity, SqlError, SqlResult, SqlState, Type};

/// What a running statement has come to.
#[derive(Default)]
pub(super) struct Draft {
    /// Rows of the registry.
    rows: Vec<(Key, RowWrite)>,
    /// Relations as they are there; `None` is one that goes.
    relations: BTreeMap<u32, Option<Arc<Relation>>>,
    /// Names of relations and indexes that go, with their schemas.
    freed: Vec<(u32, String)>,
    claims: Vec<Claim>,
    /// Relations that the statement has locked itself.
    locked: Vec<u32>,
    /// Foreign keys to validate when the statement has made all its changes: table and constraint.
    references: Vec<(u32, u32)>,
    notices: Vec<(Severity, SqlError)>,
    /// The transaction's own catalog, as it was read to look again.
    own: Option<Arc<Catalog>>,
    /// The catalog to begin anew with: the statement's own is not true any more.
    newer: Option<Arc<Catalog>>,
}

/// Runs `command`, which is the tree of `statement` and has parameters of these types.
///
/// # Errors
/// PostgreSQL's, with position where it gives one; 0A000 for what is not supported.
pub fn run<'a>(
    planner: &'a Arc<Executor>,
    context: &'a StatementContext,
    statement: &'a Parsed,
    command: &'a Command,
    parameters: &'a [Type],
) -> BoxFuture<'a, SqlResult<Execution>> {
    // Boxed here, so that the crates above do not compile the future's code.
    let ddl = Ddl::new(planner, context, statement, command);
    match command {
        Command::CreateIndex(create) if ddl.is_concurrent(create) => {
            Box::pin(async move { ddl.create_index_concurrently().await })
        }
        _ => Box::pin(attempt_until_settled(
            planner,
            context,
            statement,
            command,
            parameters,
            Stage::Whole,
        )),
    }
}

pub(super) async fn attempt_until_settled(
    planner: &Arc<Executor>,
    context: &StatementContext,
    statement: &Parsed,
    command: &Command,
    parameters: &[Type],
    stage: Stage<'_>,
) -> SqlResult<Execution> {
    let mut context = context.clone();
    let mark = context.transaction.savepoint();
    loop {
        let (ended, draft) = {
            let ddl = Ddl {
                parameters,
                stage,
                ..Ddl::new(planner, &context, statement, command)
            };
            (ddl.attempt().await, ddl.draft.into_inner())
        };
        let Some(newer) = draft.newer else {
            for (severity, notice) in draft.notices {
                context.session.notice(severity, notice);
            }
            context.transaction.forget(mark);
            return ended;
        };
        context.transaction.undo(mark)?;
        // Rows that a query of the statement reads are as new as what it knows of their tables.
        context.transaction.begin_statement(true).await?;
        context.session.see(&newer);
        context.catalog = newer;
    }
}

impl Ddl<'_> {
    /// Runs the statement, and writes what it has changed if that may stand.
    async fn attempt(&self) -> SqlResult<Execution> {
        let tag = self.run().boxed().await?;
        self.complete().boxed().await?;
        let (rows, claims, unlocked) = {
            let mut draft = self.draft.lock();
            let mut claims = std::mem::take(&mut draft.claims);
            claims.sort_unstable();
            claims.dedup();
            let changed = claims.iter().filter_map(Claim::relation);
            let unlocked = changed.filter(|id| self.can_lock(*id) && !draft.locked.contains(id));
            let unlocked: Vec<u32> = unlocked.collect();
            (std::mem::take(&mut draft.rows), claims, unlocked)
        };
        self.lock_relations(&unlocked, Mode::ShareUpdateExclusive).await?;
        self.claim(&claims).await?;
        let execution = match rows.is_empty() {
            true => Execution::Done(tag),
            false => Execution::Defined(tag),
        };
        for (key, write) in rows {
            self.context.transaction.write(REGISTRY, &key, write)?;
        }
        Ok(execution)
    }

    /// Does what needs all changes of the statement: values of changed row types, and the rows of foreign keys.
    async fn complete(&self) -> SqlResult<()> {
        self.reshape_values().await?;
        let references = std::mem::take(&mut self.draft.lock().references);
        self.validate_references(&references).await
    }

    /// Writes what was dropped at COMMIT, without claims and without notices.
    pub(super) async fn write_unclaimed(&self) -> SqlResult<()> {
        self.complete().boxed().await?;
        let rows = std::mem::take(&mut self.draft.lock().rows);
        for (key, write) in rows {
            self.context.transaction.write(REGISTRY, &key, write)?;
        }
        Ok(())
    }

    /// Has a foreign key validated at the end of the statement: until then the referenced table may lack partitions or keys.
    pub(super) fn validate_later(&self, table: u32, constraint: u32) {
        let references = &mut self.draft.lock().references;
        if !references.contains(&(table, constraint)) {
            references.push((table, constraint));
        }
    }

    /// The relations that the statement has made or changed so far.
    pub(super) fn drafted(&self) -> Vec<Arc<Relation>> {
        self.draft.lock().relations.values().flatten().cloned().collect()
    }

    /// The catalog with the relations that the statement has made or changed so far.
    pub(super) fn catalog_so_far(&self) -> Arc<Catalog> {
        let mut catalog = Catalog::clone(self.catalog());
        self.drafted().into_iter().for_each(|relation| catalog.add(relation));
        catalog.is_private = true;
        Arc::new(catalog)
    }

    /// Whether it is a relation that others lock when they read or change it.
    fn can_lock(&self, relation: u32) -> bool {
        let relation = self.catalog().relations.get(&relation);
        relation.is_some_and(|relation| matches!(relation.kind, RelationKind::Table | RelationKind::View))
    }

    /// Claims what the statement is about to change.
    pub(super) async fn claim(&self, claims: &[Claim]) -> SqlResult<()> {
        if claims.is_empty() {
            return Ok(());
        }
        let requests = claims.iter().map(Claim::lock).collect();
        let transaction = &self.context.transaction;
        transaction.lock(requests, self.context.lock_wait()).await?;
        self.look_again(claims).await
    }

    /// Has the statement begin anew if one of these, which are locked by now, is not as its catalog says.
    pub(super) async fn look_again(&self, claims: &[Claim]) -> SqlResult<()> {
        let (transaction, known) = (&self.context.transaction, self.catalog());
        // Locks pass on when a commit is proposed (PROTOCOL.md T4); a scan waits until it is applied.
        let mut committed = transaction.scan_newest(REGISTRY, KeyRange::default(), false);
        committed.next().await.transpose()?;
        drop(committed);
        let mut newest = self.planner.newest_catalog().await?;
        if newest.version <= known.version {
            return Ok(());
        }
        if known.is_private {
            let own = self.draft.lock().own.clone();
            newest = match own.filter(|own| own.version >= newest.version) {
                Some(own) => own,
                None => self.planner.catalog_within(transaction, known).await?,
            };
            self.draft.lock().own = Some(newest.clone());
        }
        if Claim::are_same(claims, known, &newest) {
            return Ok(());
        }
        self.draft.lock().newer = Some(newest);
        Err(SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            "a definition was changed while the statement waited",
        ))
    }

    /// Writes an object, once the statement stands.
    pub(super) fn put(&self, object: Object) -> SqlResult<()> {
        self.check_cluster_version(&object)?;
        let row = RowWrite::Put(object.row()?);
        let mut draft = self.draft.lock();
        draft.claims.extend(Claim::of_put(self.catalog(), &object));
        draft.rows.push((object.key(), row));
        if let Object::Relation(relation) = object {
            draft.relations.insert(relation.id, Some(relation.into()));
        }
        Ok(())
    }

    /// A relation as the statement has left it so far, `None` if it goes. What may be changed in several steps is changed from
    /// there: the catalog does not know of the steps before.
    pub(super) fn so_far(&self, relation: u32) -> Option<Arc<Relation>> {
        match self.draft.lock().relations.get(&relation) {
            Some(drafted) => drafted.clone(),
            None => self.catalog().relations.get(&relation).cloned(),
        }
    }

    /// Relations of a kind as the statement has left them so far, with those that it has made.
    pub(super) fn relations_so_far(&self, is_wanted: impl Fn(&Relation) -> bool) -> Vec<Arc<Relation>> {
        let draft = self.draft.lock();
        let known = self.catalog().relations.values();
        let unchanged = known.filter(|relation| !draft.relations.contains_key(&relation.id));
        let all = unchanged.chain(draft.relations.values().flatten());
        all.filter(|relation| is_wanted(relation)).cloned().collect()
    }

    /// Has functions find the sequences that the statement has made, until the session sees its catalog again: the default of a
    /// new column may draw from one for the rows that are there.
    pub(super) fn show_new_sequences(&self) {
        let known = &self.catalog().relations;
        let is_new = |relation: &Relation| relation.kind == RelationKind::Sequence && !known.contains_key(&relation.id);
        let new = self.relations_so_far(is_new);
        if new.is_empty() {
            return;
        }
        let mut catalog = Catalog::clone(self.catalog());
        new.into_iter().for_each(|sequence| catalog.add(sequence));
        self.context.session.see(&Arc::new(catalog));
    }

    /// Removes an object, once the statement stands.
    pub(super) fn remove(&self, object: Object) -> SqlResult<()> {
        let mut draft = self.draft.lock();
        draft.claims.push(Claim::Removed(object.kind(), object.id()));
        draft.rows.push((object.key(), RowWrite::Delete));
        if let Object::Relation(relation) = object {
            draft.relations.insert(relation.id, None);
            draft.freed.push((relation.schema, relation.name));
        }
        Ok(())
    }

    /// Notes that an index goes: what the statement makes next may have its name.
    pub(super) fn free_name(&self, schema: u32, name: &str) {
        self.draft.lock().freed.push((schema, name.to_owned()));
    }

    /// Whether the statement has set a name free.
    pub(super) fn is_freed(&self, name: &(u32, String)) -> bool {
        self.draft.lock().freed.contains(name)
    }

    /// Notes that the statement has a lock on a relation.
    pub(super) fn note_locked(&self, relation: u32) {
        self.draft.lock().locked.push(relation);
    }

    /// Tells the client something, once the statement stands or has failed.
    pub(super) fn tell(&self, severity: Severity, notice: SqlError) {
        self.draft.lock().notices.push((severity, notice));
    }
}
