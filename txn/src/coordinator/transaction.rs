//! Transaction: the coordinator's side, which the planner drives.
//!
//! ```text
//!   begin ─► begin_statement ─► get, scan            snapshot (READ COMMITTED: of the statement) + own writes
//!               ▲      │        lock ─► read_locked  newest state under the lock (PROTOCOL.md L4)
//!               │      ▼        write                into the buffer, seen from the next command on
//!               └── next statement ─► commit: one shard in one command, several in two phases
//! ```
//!
//! Isolation, in terms of what a read looks at:
//!
//! | level           | snapshot of get and scan                     | read_locked finds a newer row    |
//! |-----------------|----------------------------------------------|----------------------------------|
//! | READ COMMITTED  | drawn per statement                          | `changed`: evaluate it again     |
//! | REPEATABLE READ | drawn by the first statement                 | 40001 if a path read changed     |
//! | SERIALIZABLE    | drawn anew after locks were granted: what is | 40001 likewise; the locks that   |
//! |                 | read under S is the newest committed state   | the planner asked for prevent it |
//!
//! What waits is boxed by a function that is not itself `async`: an `async fn` is compiled where it is awaited, and without
//! such a border every crate above would compile commit, consensus and network once more. Reading or locking a row that
//! need not wait crosses no box.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use parking_lot::{Mutex, MutexGuard};
use storage::path::Parts;
use storage::{PathOp, Row};

use crate::coordinator::buffer::{Clear, FinalEntry};
use crate::coordinator::interrupt::Interrupt;
use crate::coordinator::reading::LockedRead;
use crate::coordinator::state::{self, Phase, State};
use crate::coordinator::{finish, locking, reading, scan, shard_rows};
use crate::node::NodeInner;
use crate::replica::command::{Timestamp, TransactionId};
use crate::replica::shard::asker::Asker;
use crate::replica::shard::read::Look;
use crate::routing::placement::ShardId;
use crate::{IndexId, Key, LockRequest, Selection, ShardRows, Shares, TableId, TxnError, WriteMark};

pub use txn_core::{DeadlockPolicy, Isolation, LockWait};

/// How a transaction starts.
#[derive(Clone, Debug, Default)]
pub struct TransactionOptions {
    /// Isolation.
    pub isolation: Isolation,
    /// READ ONLY
    pub read_only: bool,
    /// Session (backend) id shown in `pg_locks` and deadlock details.
    pub session: u32,
    /// Priority for wound_wait and wait_die: a retry keeps its first start timestamp.
    pub priority: Option<u64>,
}

/// A half-open range of encoded keys; `None` is unbounded.
#[derive(Clone, Debug, Default)]
pub struct KeyRange {
    /// First key.
    pub from: Option<Key>,
    /// First key beyond.
    pub to: Option<Key>,
}

/// A write to one row, kept in the coordinator's buffer until COMMIT.
#[derive(Clone, Debug)]
pub enum RowWrite {
    /// A new row, or a whole new version of it.
    Put(Row),
    /// Path operations on an existing row.
    Change(Vec<PathOp>),
    /// The row goes away.
    Delete,
    /// The row goes on under another key of its table, where it is put by another write.
    Move(Key),
}

/// A row read under its lock.
#[derive(Clone, Debug, Default)]
pub struct LockedRow {
    /// The newest state: committed, proposed by others, and this transaction's own writes of earlier commands.
    pub row: Option<Row>,
    /// Whether any path of it changed since this statement's snapshot (then qualifications are evaluated again).
    pub changed: bool,
    /// If another transaction has changed its key since: where it went on, and when.
    pub moved: Option<(Key, u64)>,
    /// When it was put as a whole, 0 if that is not known.
    pub put_at: u64,
}

/// A point to roll back to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavepointMark(pub u64);

/// Keys with their new rows; `None` is a deleted one.
pub type ChangedRows = Vec<(Key, Option<Row>)>;
/// Rows of a scan in key order, all shards merged, in batches of up to 1024.
pub type RowStream = BoxStream<'static, Result<Vec<(Key, Row)>, TxnError>>;
/// Entries of an index scan in value order: (value, primary key of the row).
pub type EntryStream = BoxStream<'static, Result<Vec<(Key, Key)>, TxnError>>;

/// A running transaction. All methods take `&self`: a statement's operators share it.
///
/// Dropping it without [`commit`](Self::commit) rolls it back.
pub struct Transaction {
    pub(crate) inner: Arc<Inner>,
}

/// What a transaction's streams and waits share with it.
pub(crate) struct Inner {
    pub(crate) node: Arc<NodeInner>,
    pub(crate) id: TransactionId,
    pub(crate) options: TransactionOptions,
    pub(crate) owner: crate::locks::Owner,
    pub(crate) interrupt: Interrupt,
    pub(crate) state: Mutex<State>,
    /// One lock request at a time, so that a transaction waits at one place.
    pub(crate) locking: tokio::sync::Mutex<()>,
    /// A timestamp at or below every snapshot in use, 0 if there is none; garbage collection stays below it.
    pub(crate) oldest_snapshot: std::sync::atomic::AtomicU64,
    /// It forgets paths at commit: what is known until then says nothing about what will be.
    pub(crate) forgets_paths: std::sync::atomic::AtomicBool,
    /// Columns whose paths its locks do not make known.
    pub(crate) closed: Mutex<Vec<crate::node::paths::Column>>,
}

impl Transaction {
    /// The data directory of the transaction's node, for temporary files and statistics.
    pub fn engine(&self) -> Arc<storage::Engine> {
        self.inner.node.engine.clone()
    }

    /// Number shown as the virtual transaction.
    pub fn id(&self) -> u64 {
        self.inner.id
    }

    /// Isolation level.
    pub fn isolation(&self) -> Isolation {
        self.inner.options.isolation
    }

    /// Whether what is read must be locked first: SERIALIZABLE, unless it is READ ONLY. That one reads at one snapshot, which
    /// is a place in the order of commits, and order of commits is the order of a serial execution.
    pub fn reads_under_locks(&self) -> bool {
        self.inner.reads_under_locks()
    }

    /// Starts a statement: a fresh snapshot under READ COMMITTED, and a new command number (a statement sees only the
    /// writes of earlier commands). With `needs_snapshot = false` no other node is asked for the snapshot: the first read that
    /// wants one draws it, or [`draw_snapshot`](Self::draw_snapshot).
    ///
    /// # Errors
    /// [`TxnError::Unavailable`], or what broke the transaction meanwhile (40001 after lost locks).
    pub async fn begin_statement(&self, needs_snapshot: bool) -> Result<(), TxnError> {
        self.inner.interrupt.begin_statement();
        {
            let mut state = self.inner.usable()?;
            state.next_command();
            state.writes_as_planned = false;
            let is_read_committed = self.inner.options.isolation == Isolation::ReadCommitted;
            if is_read_committed {
                (state.snapshot, state.past_ms) = (None, None);
            }
            // Also for who may do without: nothing older has to be kept for this transaction from here on.
            let is_drawn = (needs_snapshot || is_read_committed) && self.inner.snapshot_at_once(&mut state).is_some();
            if is_drawn || !needs_snapshot {
                return Ok(());
            }
        }
        self.inner.snapshot().await.map(drop)
    }

    /// Draws the statement's snapshot, unless it has one. To be called before a statement waits for locks that may read at a
    /// snapshot later: what was committed meanwhile is not for it.
    ///
    /// # Errors
    /// As [`begin_statement`](Self::begin_statement).
    pub async fn draw_snapshot(&self) -> Result<(), TxnError> {
        let has_snapshot = self.inner.state.lock().snapshot.is_some();
        match has_snapshot {
            true => Ok(()),
            false => self.inner.snapshot().await.map(drop),
        }
    }

    /// Whether [`get`](Self::get) and [`scan`](Self::scan) are sure to see what was committed at a timestamp.
    ///
    /// # Errors
    /// As [`begin_statement`](Self::begin_statement).
    pub async fn sees(&self, at: u64) -> Result<bool, TxnError> {
        Ok(self.reads_under_locks() || self.inner.snapshot().await? >= at)
    }

    /// Makes this statement's earlier writes visible to the rest of it (data-modifying CTEs, AFTER actions of foreign keys).
    pub fn next_command(&self) {
        self.inner.state.lock().next_command();
    }

    /// Reads a row at the statement's snapshot with this transaction's own writes on top.
    pub async fn get(&self, table: TableId, key: &Key) -> Result<Option<Row>, TxnError> {
        reading::get(&self.inner, table, key, None).await
    }

    /// As [`get`](Self::get), but of large documents only these parts have to be there.
    pub async fn get_parts(&self, table: TableId, key: &Key, parts: &Parts) -> Result<Option<Row>, TxnError> {
        reading::get(&self.inner, table, key, Some(parts)).await
    }

    /// Columns (positions) of a row that this transaction has changed, as it has set them, others NULL. `None` unless it has set all
    /// of them: then nothing else need be known of the row, which is locked and there.
    ///
    /// # Errors
    /// What ended the transaction.
    pub fn own_columns(&self, table: TableId, key: &Key, columns: &[usize]) -> Result<Option<Row>, TxnError> {
        let state = self.inner.usable()?;
        match state.buffer.row(state.read_command(), table, key)? {
            Some(overlay) => overlay.columns(columns),
            None => Ok(None),
        }
    }

    /// The rows of a table that this transaction has put or deleted since an earlier call, or since it began, and the mark to
    /// go on from. There are no rows if they cannot be told: writes were undone, spilled, or change parts of rows.
    ///
    /// # Errors
    /// What ended the transaction.
    pub fn written_since(
        &self,
        table: TableId,
        since: Option<WriteMark>,
    ) -> Result<(WriteMark, Option<ChangedRows>), TxnError> {
        self.inner.usable()?.buffer.written_since(self.id(), table, since)
    }

    /// Scans rows in key order at the statement's snapshot with own writes on top.
    pub fn scan(&self, table: TableId, range: KeyRange, reverse: bool) -> RowStream {
        self.scan_selected(table, Selection::default(), range, reverse)
    }

    /// As [`scan`](Self::scan), of rows of which not everything is wanted.
    pub fn scan_selected(&self, table: TableId, selection: Selection, range: KeyRange, reverse: bool) -> RowStream {
        let at = scan::At::Snapshot;
        scan::rows(self.inner.clone(), (table, selection), range, reverse, at)
    }

    /// Ranges of a table shard by shard at the statement's snapshot, in no common order; `None` if the rows would have to be
    /// merged with this transaction's own writes, or locked.
    pub async fn parts(&self, table: TableId, ranges: &[KeyRange]) -> Result<Option<Vec<ShardRows>>, TxnError> {
        shard_rows::parts(&self.inner, table, ranges).await
    }

    /// As [`parts`](Self::parts), divided among the nodes that lead the shards; `None` also if that is this one alone.
    pub async fn shares(&self, table: TableId, ranges: &[KeyRange]) -> Result<Option<Shares>, TxnError> {
        shard_rows::shares(&self.inner, table, ranges).await
    }

    /// Scans index entries in value order at the snapshot with own writes on top; entries may be stale by one check: the
    /// caller re-evaluates the condition on the row it fetches.
    pub fn scan_index(
        &self,
        table: TableId,
        index: IndexId,
        global: bool,
        range: KeyRange,
        reverse: bool,
    ) -> EntryStream {
        scan::entries(
            self.inner.clone(),
            (table, index, global),
            range,
            reverse,
            scan::At::Snapshot,
        )
    }

    /// As [`scan`](Self::scan), but reads the newest committed state instead of the snapshot: for constraint checks, under
    /// locks that keep it as it is.
    pub fn scan_newest(&self, table: TableId, range: KeyRange, reverse: bool) -> RowStream {
        let at = scan::At::Newest;
        scan::rows(self.inner.clone(), (table, Selection::default()), range, reverse, at)
    }

    /// As [`scan_newest`](Self::scan_newest), of rows of which not everything is wanted.
    pub fn scan_newest_selected(&self, table: TableId, selection: Selection, range: KeyRange) -> RowStream {
        scan::rows(self.inner.clone(), (table, selection), range, false, scan::At::Newest)
    }

    /// As [`scan_index`](Self::scan_index), but reads the newest committed state instead of the snapshot.
    pub fn scan_index_newest(&self, table: TableId, index: IndexId, global: bool, range: KeyRange) -> EntryStream {
        scan::entries(
            self.inner.clone(),
            (table, index, global),
            range,
            false,
            scan::At::Newest,
        )
    }

    /// Takes all locks in one request per shard, sorted; on return all are held, or none of the new ones (`Skip`: `false`).
    pub async fn lock(&self, requests: Vec<LockRequest>, wait: LockWait) -> Result<bool, TxnError> {
        locking::lock(&self.inner, requests, wait).await
    }

    /// Reads the newest state of a row whose lock is held (PROTOCOL.md L4). Under REPEATABLE READ and SERIALIZABLE fails with
    /// [`TxnError::Serialization`] if one of `read_paths` (empty: any path) changed since the snapshot.
    pub async fn read_locked(
        &self,
        table: TableId,
        key: &Key,
        read_paths: &[storage::Path],
    ) -> Result<LockedRow, TxnError> {
        let read = LockedRead {
            table,
            key,
            paths: read_paths,
            added: &[],
            parts: None,
        };
        self.read_locked_to_add(read).await
    }

    /// As [`read_locked`](Self::read_locked) for a statement that may add under A: additions of others to those paths are no
    /// conflict (PROTOCOL.md §1).
    ///
    /// # Errors
    /// [`TxnError::Serialization`] likewise.
    pub async fn read_locked_to_add(&self, read: LockedRead<'_>) -> Result<LockedRow, TxnError> {
        reading::read_locked(&self.inner, read, None).await
    }

    /// Takes locks on a row that are free, and reads it: one question where another node leads its shard. `None` if one of them is
    /// not free, the row is not there, or the locks do not suit it, as `suits` finds; nothing new is held then.
    ///
    /// # Errors
    /// As [`lock`](Self::lock) and [`read_locked`](Self::read_locked).
    pub async fn try_lock_and_read(
        &self,
        requests: Vec<LockRequest>,
        read: LockedRead<'_>,
        suits: &mut (dyn FnMut(&mut Row) -> bool + Send),
    ) -> Result<Option<LockedRow>, TxnError> {
        locking::try_lock_and_read(&self.inner, requests, read, suits).await
    }

    /// Reads the newest state of a row, own writes on top, whatever the snapshot, under a lock that keeps it as it is.
    pub async fn read_newest(&self, table: TableId, key: &Key) -> Result<Option<Row>, TxnError> {
        reading::read_newest(&self.inner, table, key, Look::Whole, None).await
    }

    /// Whether a row is there in the newest state, own writes included, under a lock that keeps it there.
    pub async fn exists(&self, table: TableId, key: &Key) -> Result<bool, TxnError> {
        let nothing = Parts::new();
        let row = reading::read_newest(&self.inner, table, key, Look::Existence, Some(&nothing)).await?;
        Ok(row.is_some())
    }

    /// As [`read_newest`](Self::read_newest) without the row's lock: it only says what to lock and read again, and no answer of
    /// a statement may rest on it. It may be old at once, and what another transaction has committed over several shards may not
    /// show yet, though its client was told. Of large documents only `parts` have to be there, if it names any.
    pub async fn look_newest(&self, table: TableId, key: &Key, parts: Option<&Parts>) -> Result<Option<Row>, TxnError> {
        let (row, _) = reading::look_newest(&self.inner, table, key, Look::Whole, parts).await?;
        Ok(row)
    }

    /// Entries of one index value in the newest state (uniqueness and foreign key checks, under the value's lock).
    pub async fn read_index_locked(
        &self,
        table: TableId,
        index: IndexId,
        global: bool,
        value: &Key,
    ) -> Result<Vec<Key>, TxnError> {
        reading::read_index_locked(&self.inner, table, index, global, value).await
    }

    /// Before a statement runs that was planned for these versions of tables: waits for whoever has one of them in ACCESS
    /// EXCLUSIVE, so that the statement can be planned anew if there is a newer version by then. From here on what reads a
    /// table that has a newer version fails with [`TxnError::Serialization`] (PROTOCOL.md C8).
    ///
    /// # Errors
    /// What interrupts waiting.
    pub async fn await_tables(&self, planned: &Arc<[(TableId, u64)]>) -> Result<(), TxnError> {
        let inner = &self.inner;
        inner.interrupt.begin_statement();
        inner.usable()?.planned = planned.clone();
        match inner.node.live.has_exclusive_tables() {
            true => inner.await_visible(planned).await,
            false => Ok(()),
        }
    }

    /// As [`await_tables`](Self::await_tables), without waiting: the statement was planned anew.
    pub fn plan_for(&self, planned: &Arc<[(TableId, u64)]>) {
        self.inner.state.lock().planned = planned.clone();
    }

    /// The running statement writes rows: from here on it is given locks only while none of the tables it was planned for has a
    /// newer version. Otherwise asking for them fails with [`TxnError::Serialization`], where the commit would be refused; the
    /// statement can be undone and planned anew.
    pub fn write_as_planned(&self) {
        self.inner.state.lock().writes_as_planned = true;
    }

    /// Says for which version of a table the writes to it are made. When the table has a newer one by the time they are
    /// applied, the commit is refused with [`TxnError::Serialization`] (PROTOCOL.md C8).
    pub fn expect_table(&self, table: TableId, version: u64) {
        state::note_version(&mut self.inner.state.lock().expects, table, version);
    }

    /// Gives a table a new version at commit: its definition is changed. Needs a lock that keeps out other such changes.
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn change_table(&self, table: TableId, version: u64) -> Result<(), TxnError> {
        let mut state = self.inner.writable(None)?;
        state::note_version(&mut state.changes, table, version);
        Ok(())
    }

    /// Whether a new row under this key would be on a shard that the transaction has locks on, or it has none yet. Where the key
    /// may be chosen, such a one spares the commit a shard.
    pub fn is_at_hand(&self, table: TableId, key: &Key) -> bool {
        let shards = &self.inner.state.lock().shards;
        let owner = self.inner.node.placement.row(table, key);
        shards.is_empty() || shards.iter().any(|used| used.shard == owner)
    }

    /// Buffers a write.
    ///
    /// # Errors
    /// [`TxnError::DiskFull`] below the free-space reserve, or what ended the transaction.
    pub fn write(&self, table: TableId, key: &Key, write: RowWrite) -> Result<(), TxnError> {
        super::staging::check_encodable(&write)?;
        let mut state = self
            .inner
            .writable((!matches!(write, RowWrite::Delete)).then_some(table))?;
        let command = state.command;
        state.buffer.write_row(command, table, key, write);
        self.inner.bound(&mut state)
    }

    /// Buffers an index entry, or its removal.
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn write_index(
        &self,
        table: TableId,
        index: IndexId,
        global: bool,
        value: &Key,
        row: &Key,
        present: bool,
    ) -> Result<(), TxnError> {
        let mut state = self.inner.writable(present.then_some(table))?;
        let command = state.command;
        let (value, row) = (value.clone(), row.clone());
        state.buffer.write_entry(
            command,
            FinalEntry {
                table,
                index,
                global,
                value,
                row,
                present,
            },
        );
        self.inner.bound(&mut state)
    }

    /// Deletes every row and index entry of a table at commit (TRUNCATE, DROP TABLE); needs ACCESS EXCLUSIVE. The space of
    /// index entries is reclaimed only if their indexes are cleared by [`clear_index`](Self::clear_index) too.
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn clear_table(&self, table: TableId) -> Result<(), TxnError> {
        let mut state = self.inner.writable(None)?;
        let command = state.command;
        state.buffer.clear(command, Clear::Table(table));
        Ok(())
    }

    /// Deletes every entry of an index at commit (DROP INDEX).
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn clear_index(&self, table: TableId, index: IndexId) -> Result<(), TxnError> {
        let mut state = self.inner.writable(None)?;
        let command = state.command;
        state.buffer.clear(command, Clear::Index(table, index));
        Ok(())
    }

    /// Marks a point.
    pub fn savepoint(&self) -> SavepointMark {
        self.inner.state.lock().savepoint()
    }

    /// Forgets the newest point: nobody goes back to it any more.
    pub fn forget(&self, mark: SavepointMark) {
        self.inner.state.lock().forget(mark);
    }

    /// Undoes writes and restores the locks of the mark (PROTOCOL.md L7).
    ///
    /// # Errors
    /// What ended the transaction as a whole.
    pub fn rollback_to(&self, mark: SavepointMark) -> BoxFuture<'_, Result<(), TxnError>> {
        self.inner.interrupt.begin_statement();
        locking::roll_back_to(&self.inner, mark).boxed()
    }

    /// Undoes writes as [`rollback_to`](Self::rollback_to) does, and keeps all locks: what was undone is about to be done anew.
    ///
    /// # Errors
    /// What interrupts the statement, or ended the transaction.
    pub fn undo(&self, mark: SavepointMark) -> Result<(), TxnError> {
        self.inner.usable()?.roll_back_to(mark)
    }

    /// Waits until everything this transaction was shown is durable: a read under a lock sees commits that are still on
    /// their way to the disk (PROTOCOL.md T4), and nobody outside may learn of them before. To be awaited before an answer or an
    /// error of a statement leaves the server; [`commit`](Self::commit) includes it.
    ///
    /// # Errors
    /// [`TxnError::Serialization`] if something it was shown was lost.
    pub async fn settle(&self) -> Result<(), TxnError> {
        if !self.inner.state.lock().has_dependency() {
            return Ok(());
        }
        self.inner.settle().await
    }

    /// Commits; on return the transaction is durable. Returns the commit timestamp (0 if nothing was written).
    ///
    /// # Errors
    /// The transaction is rolled back, except after [`TxnError::OutcomeUnknown`].
    pub fn commit(&self) -> BoxFuture<'_, Result<u64, TxnError>> {
        finish::commit(&self.inner).boxed()
    }

    /// Whether [`Self::commit`] has gone so far that giving it up does not undo it: nobody here knows what became of it then.
    pub fn is_past_return(&self) -> bool {
        matches!(self.inner.state.lock().phase, Phase::Deciding | Phase::Ended)
    }

    /// Rolls back; a no-op after commit.
    pub async fn rollback(&self) {
        finish::roll_back(&self.inner);
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        finish::roll_back(&self.inner);
    }
}

impl Inner {
    /// See [`Transaction::reads_under_locks`].
    pub(crate) fn reads_under_locks(&self) -> bool {
        self.options.isolation == Isolation::Serializable && !self.options.read_only
    }

    /// The state, if the transaction can go on.
    pub(crate) fn usable(&self) -> Result<MutexGuard<'_, State>, TxnError> {
        let state = self.state.lock();
        // Under the mutex, so that no commit begins after `wound` has decided to release the locks.
        self.interrupt.check()?;
        match state.phase {
            Phase::Active => Ok(state),
            Phase::Committing | Phase::Deciding | Phase::Ended => {
                Err(TxnError::serialization("the transaction has ended"))
            }
        }
    }

    /// Dooms the transaction and releases its locks at once: its client may be idle, and others wait for them. A commit that
    /// has begun ends by itself.
    pub(crate) fn wound(&self, error: TxnError) {
        self.interrupt.doom(error);
        let shards = {
            let state = self.state.lock();
            if state.phase != Phase::Active {
                return;
            }
            // They stay listed, so that the rollback releases what a request in flight is still granted.
            state.all_shards()
        };
        for id in shards {
            self.node.leader(id).release(self.id);
        }
    }

    /// As [`Self::usable`], for a write that adds something to a table or does not.
    pub(crate) fn writable(&self, added_to: Option<TableId>) -> Result<MutexGuard<'_, State>, TxnError> {
        let state = self.usable()?;
        self.node.check_space(added_to)?;
        Ok(state)
    }

    /// Sets the writes of a large transaction aside.
    fn bound(&self, state: &mut State) -> Result<(), TxnError> {
        if state.buffer.must_spill() {
            state.buffer.set_aside(&self.node.engine, self.id)?;
        }
        Ok(())
    }

    /// On whose behalf shards are asked.
    pub(crate) fn asker(&self) -> Asker<'_> {
        Asker {
            owner: self.owner,
            interrupt: &self.interrupt,
        }
    }

    /// The snapshot that reads of the current statement use, if there is one.
    fn drawn_snapshot(&self, state: &State) -> Option<Timestamp> {
        let is_stale = state.snapshot_is_stale && self.reads_under_locks();
        state.snapshot.filter(|_| !is_stale)
    }

    /// The snapshot that reads of the current statement use, drawn if there is none; `None` if it must be asked for
    /// ([`Self::snapshot`]).
    pub(crate) fn snapshot_at_once(&self, state: &mut State) -> Option<Timestamp> {
        if let Some(snapshot) = self.drawn_snapshot(state) {
            return Some(snapshot);
        }
        self.hold_back_garbage(state, self.node.timestamps.newest().max(1));
        let snapshot = self.node.timestamps.draw_at_once()?;
        state.snapshot = Some(snapshot);
        state.snapshot_is_stale = false;
        Some(snapshot)
    }

    /// The snapshot that reads of the current statement use, drawn if there is none.
    pub(crate) fn snapshot(&self) -> BoxFuture<'_, Result<Timestamp, TxnError>> {
        self.draw_snapshot().boxed()
    }

    async fn draw_snapshot(&self) -> Result<Timestamp, TxnError> {
        let grant_count = {
            let mut state = self.usable()?;
            if let Some(snapshot) = self.snapshot_at_once(&mut state) {
                return Ok(snapshot);
            }
            state.grant_count
        };
        let snapshot = tokio::select! {
            drawn = self.node.draw() => drawn?,
            error = self.interrupt.interrupted() => return Err(error),
        };
        let mut state = self.usable()?;
        // Another part of the statement may have drawn meanwhile: all of it reads at one.
        if let Some(drawn) = self.drawn_snapshot(&state) {
            return Ok(drawn);
        }
        state.snapshot = Some(snapshot);
        // What was granted meanwhile may protect what is younger.
        state.snapshot_is_stale = state.grant_count != grant_count;
        Ok(snapshot)
    }

    /// A shard was split: the shards that own by now what it owned, once this node knows.
    pub(crate) fn owners_after(&self, shard: ShardId) -> BoxFuture<'_, Result<Vec<ShardId>, TxnError>> {
        self.node.placement.owners_after(shard, &self.interrupt).boxed()
    }

    /// Waits until nothing the transaction was shown can be lost any more.
    fn settle(&self) -> BoxFuture<'_, Result<(), TxnError>> {
        reading::settle(self).boxed()
    }

    /// Waits for whoever has one of the tables in ACCESS EXCLUSIVE.
    fn await_visible<'a>(&'a self, tables: &'a [(TableId, u64)]) -> BoxFuture<'a, Result<(), TxnError>> {
        let visible = async move {
            for (table, _) in tables {
                for id in self.node.placement.table(*table) {
                    // Elsewhere the read itself waits, and is told if it was planned for another version.
                    let Some(shard) = self.node.local_leader(id) else {
                        continue;
                    };
                    if shard.hides_table(*table, self.id) {
                        let mark = shard.transfer_mark();
                        match shard.wait_for_table(self.asker(), *table).await {
                            // Whoever had the table there has lost it.
                            Ok(()) | Err(TxnError::Moved { .. }) => {}
                            Err(error) if shard.is_superseded(mark, &error) => {}
                            Err(error) => return Err(error),
                        }
                    }
                }
            }
            Ok(())
        };
        visible.boxed()
    }

    /// Garbage collection looks at this, and must not overtake the snapshot that is used next, which is `at` or above.
    pub(crate) fn hold_back_garbage(&self, state: &State, at: Timestamp) {
        use std::sync::atomic::Ordering;
        let oldest = self.oldest_snapshot.load(Ordering::Relaxed);
        let is_in_use = state.open_scans > 0 || !state.exported.is_empty();
        let keeps_older = oldest != 0 && (is_in_use || self.options.isolation == Isolation::RepeatableRead);
        if !keeps_older || at < oldest {
            self.oldest_snapshot.store(at, Ordering::SeqCst);
        }
    }
}
