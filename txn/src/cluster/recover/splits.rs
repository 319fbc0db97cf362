//! Aligns the shard map with the surviving replicas. Each Raft group stopped at its own point, so the meta group may know of a
//! split that a shard has not seen, or the other way round. The map follows the replicas, where the rows are.

use std::collections::BTreeMap;

use storage::Engine;
use storage::engine::{Batch, Durability};

use crate::TxnError;
use crate::replica::command::{Divided, encode};
use crate::replica::machine::records::{self, Record};
use crate::routing::division::Division;
use crate::routing::placement::ShardId;
use crate::routing::shard_map::{ShardMap, Split};

/// Changes the map. Returns the splits whose parents must be [marked](mark_cut). The keys of `here` are the local replicas.
pub(super) fn align(
    engine: &Engine,
    map: &mut ShardMap,
    here: &BTreeMap<ShardId, u64>,
) -> Result<Vec<Split>, TxnError> {
    let mut local = BTreeMap::new();
    for shard in here.keys() {
        let view = engine.family((*shard).into())?.newest();
        local.insert(*shard, records::get(&view, &records::single(Record::Divided))?);
    }
    Ok(follow_replicas(map, &local))
}

fn follow_replicas(map: &mut ShardMap, local: &BTreeMap<ShardId, Option<Divided>>) -> Vec<Split> {
    let mut cuts = Vec::new();
    let mut next = 0;
    // Ascending, so that parents come before their children.
    while let Some(shard) = map.all().into_iter().find(|shard| *shard >= next) {
        next = shard + 1;
        let divided = local.get(&shard).and_then(Option::as_ref);
        if let Some(Divided::Copying(division) | Divided::Cut(division)) = divided {
            map.adopt_split(shard, division.at, division.into);
        }
        let Some(split) = map.split_of(shard) else { continue };
        let mut descendants = split
            .into
            .into_iter()
            .flat_map(|half| map.owners_after(half).into_iter().chain([half]));
        if matches!(divided, Some(Divided::Cut(_))) {
            map.finish(shard);
        } else if descendants.any(|half| local.contains_key(&half)) || !local.contains_key(&shard) {
            map.finish(shard);
            cuts.push(split);
        } else {
            map.reopen_split(shard);
        }
    }
    cuts
}

/// Marks parents as split that have not applied the split themselves.
pub(super) fn mark_cut(engine: &Engine, splits: Vec<Split>) -> Result<(), TxnError> {
    for Split { shard, at, into, .. } in splits {
        let indexes = Vec::new();
        let record = encode(&Divided::Cut(Division { at, into, indexes }))?;
        let mut batch = Batch::new();
        batch.put(
            &engine.family(shard.into())?,
            &records::single(Record::Divided),
            &record,
        );
        engine.write(batch, Durability::Replayed)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Shard 1 was split into 2 and 3, and 3 into 4 and 5.
    fn split_twice() -> ShardMap {
        let mut map = ShardMap::new(1);
        for shard in [1, 3] {
            map.begin(shard, 0).unwrap();
            map.finish(shard);
        }
        map
    }

    fn cut(shard: ShardId) -> Option<Divided> {
        let Split { at, into, .. } = split_twice().split_of(shard).unwrap();
        let indexes = Vec::new();
        Some(Divided::Cut(Division { at, into, indexes }))
    }

    #[test]
    fn a_map_that_is_behind_learns_of_splits() {
        let mut map = ShardMap::new(1);
        let local = BTreeMap::from([(1, cut(1)), (2, None), (3, cut(3)), (4, None), (5, None)]);
        assert_eq!(follow_replicas(&mut map, &local), []);
        assert_eq!(map, split_twice());
    }

    #[test]
    fn a_replica_that_is_behind_keeps_its_rows_and_is_split_again() {
        let mut map = split_twice();
        assert_eq!(follow_replicas(&mut map, &BTreeMap::from([(1, None)])), []);
        assert_eq!(map.all(), [1]);
        assert_eq!(map.in_progress().map(|split| split.into).collect::<Vec<_>>(), [[2, 3]]);
    }

    #[test]
    fn parents_without_a_replica_are_marked() {
        let mut map = split_twice();
        let cuts = follow_replicas(&mut map, &BTreeMap::from([(4, None)]));
        assert_eq!(cuts.iter().map(|split| split.shard).collect::<Vec<_>>(), [1, 3]);
        assert_eq!(map, split_twice());
    }
}
