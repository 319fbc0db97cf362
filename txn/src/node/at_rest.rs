//! At rest: a node's replicas as they were at one moment, for who checks them while the node talks to nobody.
//!
//! ```text
//!   shard 1 ═══════●═══════════╡ applied      A node's replicas stop at different places: a commit over both shards
//!   shard 2 ═══════●═══╡                      may be there in one and missing in the other.
//!                  └── the newest timestamp at which both have everything: there rows and index entries agree
//! ```
//! Up to which timestamp a replica has everything is known from its leader, and stays true for ever ([`crate::timestamp::closed`], O1). So
//! a node that stops writes it down.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::StreamExt;
use futures::stream::BoxStream;
use storage::engine::View;
use storage::mvcc::{self, Chunk, Direction};

use crate::cluster::records::Recorded;
use crate::coordinator::transaction::{EntryStream, RowStream};
use crate::node::NodeInner;
use crate::replica::Replica;
use crate::replica::command::{DecisionRecord, PreparedRecord, Timestamp, decode, encode};
use crate::replica::machine::records::{self, Record};
use crate::replica::machine::staged;
use crate::replica::shard::stored::Stored;
use crate::routing::placement::{META, Placement, ShardId};
use crate::{IndexId, Node, TableId, TxnError};

/// Key in local metadata of what the replicas here are known to have.
pub(crate) const COMPLETE: &[u8] = b"complete";
/// Rows or entries that are read in one go.
const READ_AT_ONCE: usize = 1024;

/// By shard: an entry of its log, and the timestamp up to which a replica has everything that has applied it.
pub(crate) type Complete = BTreeMap<ShardId, (u64, Timestamp)>;

/// Replicas of one node at the newest timestamp at which all of them have everything.
pub struct AtRest {
    placement: Arc<Placement>,
    at: Timestamp,
    /// That of the meta group is always there.
    replicas: BTreeMap<ShardId, Stored>,
    missing: Vec<ShardId>,
}

impl NodeInner {
    fn complete(&self) -> Result<Complete, TxnError> {
        match self.engine.local_get(COMPLETE)? {
            None => Ok(Complete::new()),
            Some(bytes) => decode(&bytes),
        }
    }

    /// Writes down up to where this node's replicas have everything, once they apply nothing more.
    pub(crate) fn keep_complete(&self) -> Result<(), TxnError> {
        let before = self.complete()?;
        let of_replica = |replica: &Arc<Replica>| {
            let applied = replica.group.applied_index();
            let reached = self.closed.reached(replica.id, applied).map(|at| (applied, at));
            // A node that heard of no leader knows what it knew.
            let known = reached.or_else(|| before.get(&replica.id).copied())?;
            Some((replica.id, known))
        };
        let complete: Complete = self.replicas.all().iter().filter_map(of_replica).collect();
        if complete != before {
            self.engine.local_put(COMPLETE, &encode(&complete)?)?;
        }
        Ok(())
    }
}

impl Node {
    /// Checks each of this node's replicas by itself: whatever it holds can be read. Reads everything and blocks the thread.
    ///
    /// # Errors
    /// A description of the first violation.
    pub fn check_replicas(&self) -> Result<(), String> {
        for replica in self.inner.replicas.all() {
            let stored = replica.stored();
            let view = stored.view();
            check_records(&stored, &view)
                .map_err(|error| error.to_string())
                .and_then(|()| mvcc::check_family(&view, stored.safe_point()))
                .map_err(|error| format!("shard {}: {error}", replica.id))?;
        }
        Ok(())
    }

    /// This node's replicas as they were at one moment.
    ///
    /// # Errors
    /// Local metadata cannot be read.
    pub fn at_rest(&self) -> Result<AtRest, TxnError> {
        let node = &self.inner;
        let complete = node.complete()?;
        let meta = node.replicas.get(META).ok_or(TxnError::Unavailable)?.stored();
        let of_owner = |shard: &ShardId| {
            let (applied, at) = *complete.get(shard)?;
            let stored = node.replicas.get(*shard)?.stored();
            // After a crash less may be applied than before; and what was cut is others' by now.
            let has_it = stored.group.applied_index() >= applied && !stored.facts.is_cut.load(Ordering::Acquire);
            has_it.then_some((*shard, at, stored))
        };
        let owners = node.placement.map().shards();
        let mut known: Vec<(ShardId, Timestamp, Stored)> = owners.iter().filter_map(of_owner).collect();
        // Below a safe point, some of what was there is gone.
        let safe_points = known.iter().map(|(_, _, stored)| stored.safe_point());
        let safe_point = safe_points.fold(meta.safe_point(), Timestamp::max);
        known.retain(|(_, at, _)| *at >= safe_point);
        let at = known.iter().map(|(_, at, _)| *at).min().unwrap_or(Timestamp::MAX);
        let mut replicas: BTreeMap<ShardId, Stored> =
            known.into_iter().map(|(shard, _, stored)| (shard, stored)).collect();
        let is_missing = |shard: &ShardId| !replicas.contains_key(shard);
        let missing: Vec<ShardId> = owners.into_iter().filter(is_missing).collect();
        replicas.insert(META, meta);
        Ok(AtRest {
            placement: node.placement.clone(),
            at,
            replicas,
            missing,
        })
    }
}

impl AtRest {
    /// Shards of tables that are not among them: this node has no replica, or does not know what it lacks.
    pub fn missing(&self) -> &[u32] {
        &self.missing
    }

    /// Whether some of a table's shards are among them.
    pub fn has_part_of(&self, table: TableId) -> bool {
        !self.shards_of(table).is_empty()
    }

    /// Whether all of a table's shards are among them.
    pub fn has_all_of(&self, table: TableId) -> bool {
        self.shards_of(table).len() == self.placement.table(table).len()
    }

    /// Whether a table has a newer version than this one on some shard: it was changed since, or this node lacks its definition.
    pub fn has_changed(&self, table: TableId, version: u64) -> bool {
        let is_newer = |stored: &Stored| stored.has_newer_version(&[(table, version)]);
        self.shards_of(table).iter().any(is_newer)
    }

    /// The rows of a table, shard by shard.
    pub fn rows(&self, table: TableId) -> RowStream {
        let at = self.at;
        let range = mvcc::row_range(table, None, None);
        self.read(table, range, move |stored, range| {
            stored.scan_rows(table, range, Direction::Forward, (at, None), READ_AT_ONCE)
        })
    }

    /// The entries of an index, shard by shard.
    pub fn entries(&self, table: TableId, index: IndexId) -> EntryStream {
        let at = self.at;
        let range = mvcc::entry_range(index, None, None);
        self.read(table, range, move |stored, range| {
            stored.scan_entries(table, index, range, Direction::Forward, at, READ_AT_ONCE)
        })
    }

    fn shards_of(&self, table: TableId) -> Vec<Stored> {
        let shards = self.placement.table(table);
        let here = shards.iter().filter_map(|shard| self.replicas.get(shard));
        here.cloned().collect()
    }

    fn read<T: Send + 'static>(
        &self,
        table: TableId,
        (from, to): (Vec<u8>, Vec<u8>),
        scan: impl Fn(&Stored, (&[u8], &[u8])) -> Result<Chunk<T>, TxnError> + Send + 'static,
    ) -> BoxStream<'static, Result<Vec<T>, TxnError>> {
        let mut left = self.shards_of(table);
        let mut next = from.clone();
        let batches = std::iter::from_fn(move || {
            let chunk = scan(left.last()?, (next.as_slice(), to.as_slice()));
            let chunk = match chunk {
                Ok(chunk) => chunk,
                Err(error) => {
                    left.clear();
                    return Some(Err(error));
                }
            };
            next = match chunk.next {
                Some(next) => next.to_vec(),
                None => {
                    left.pop();
                    from.clone()
                }
            };
            Some(Ok(chunk.items))
        });
        futures::stream::iter(batches).boxed()
    }
}

/// Reads the records that were not read when the replica was opened.
fn check_records(stored: &Stored, view: &View) -> Result<(), TxnError> {
    for (_, record) in records::all(view, Record::Prepared)? {
        PreparedRecord::decode_at(&record)?;
    }
    for (_, record) in records::all(view, Record::Decision)? {
        decode::<DecisionRecord>(&record)?;
    }
    staged::all(&stored.group.family())?;
    Recorded::read(view)?;
    Ok(())
}
