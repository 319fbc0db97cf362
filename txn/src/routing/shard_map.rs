//! Shard map: which shard owns which tokens, and which shards were split into which.
//!
//! ```text
//!   0               ¼               ½               ¾             2⁶⁴
//!   │ 1             │ 2             │ 3             │ 4             │      the shared set at first: equal ranges
//!   │ 1             │ 2             │ 5     │ 6     │ 4             │      3 was split into 5 and 6
//!   │ 7             │ 8             │ 9             │ 10            │      tables with one replica have shards of their own
//! ```
//!
//! Invariants
//!  M1  A shard owns one range of one set for its whole life. A split ends that: its range goes to two new shards of the set, and
//!      it owns nothing. So whoever asks a shard by an older map is refused by it, and needs no version of the map to be found out.
//!  M2  Numbers are never given twice: transactions name the shard that decides them for ever (PROTOCOL.md §6).
//!  M3  The ranges of a set cover all tokens, without gaps or overlaps, or there are none: then it was not founded.
//!  M4  Who founds a shard is recorded with its number and never changed: others would vote for another leader. If a majority of
//!      them is lost before they had one, the shard gets another number, and nobody ever uses the old one.

use consensus::NodeId;
use serde::{Deserialize, Serialize};

use crate::routing::placement::{NOWHERE, ShardId};
use crate::shard_set::ShardSet;

/// Most shards that own something; beyond it none is split.
const SHARDS_MAX: usize = 4096;

/// First token of each range, ascending from 0, and the shard that owns it.
type Ranges = Vec<(u64, ShardId)>;

/// Which shard owns which tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardMap {
    /// Of each set; nothing until it is founded.
    ranges: [Ranges; ShardSet::ALL.len()],
    /// Oldest first.
    splits: Vec<Split>,
    /// Shards of the sets that are not shared, in the order of their ranges.
    foundings: Vec<Founding>,
    /// Shards that nobody could found.
    given_up: Vec<ShardId>,
}

/// The map as it was written when there was one set (format 2).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SharedMap {
    ranges: Ranges,
    splits: Vec<Split>,
}

/// A shard that is being founded, or was, while the cluster ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Founding {
    pub(crate) shard: ShardId,
    pub(crate) set: ShardSet,
    /// Its first voters. The first of them looks for votes.
    pub(crate) founders: Vec<NodeId>,
    /// When it began, in milliseconds since 1970.
    pub(crate) began_ms: u64,
}

/// A shard that is being split, or was.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Split {
    pub(crate) shard: ShardId,
    /// First token of the second half.
    pub(crate) at: u64,
    /// The shards that own the halves from then on.
    pub(crate) into: [ShardId; 2],
    /// When it began, in milliseconds since 1970.
    pub(crate) began_ms: u64,
    progress: Progress,
}

/// How a split goes on. Records of before there were patient ones say whether it is done, as the same bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Progress {
    /// Soon, whoever uses the shard.
    Urgent,
    /// The halves own their ranges.
    Done,
    /// When nobody is in its way.
    Patient,
}

impl Split {
    /// Whether the halves own their ranges.
    fn is_done(&self) -> bool {
        self.progress == Progress::Done
    }

    /// Whether it waits until nobody is in its way.
    pub(crate) fn is_patient(&self) -> bool {
        self.progress == Progress::Patient
    }
}

impl ShardMap {
    /// Equal ranges of the shared set for shards `1..=shard_count`.
    pub(crate) fn new(shard_count: u32) -> ShardMap {
        assert!(shard_count > 0, "a node has at least one shard for user tables");
        let shared = equal(&(1..=shard_count).collect::<Vec<_>>());
        SharedMap {
            ranges: shared,
            splits: Vec::new(),
        }
        .into()
    }

    /// The shard that owns a token of a set; [`NOWHERE`] if the set is not founded.
    pub(crate) fn owner(&self, set: ShardSet, token: u64) -> ShardId {
        let ranges = &self.ranges[set as usize];
        let behind = ranges.partition_point(|(first, _)| *first <= token);
        behind.checked_sub(1).map_or(NOWHERE, |at| ranges[at].1)
    }

    /// Shards of a set that own something, ascending.
    pub(crate) fn owners(&self, set: ShardSet) -> Vec<ShardId> {
        let mut shards: Vec<ShardId> = self.ranges[set as usize].iter().map(|(_, shard)| *shard).collect();
        shards.sort_unstable();
        shards
    }

    /// Shards that own something, ascending.
    pub(crate) fn shards(&self) -> Vec<ShardId> {
        let mut shards: Vec<ShardId> = ShardSet::ALL.into_iter().flat_map(|set| self.owners(set)).collect();
        shards.sort_unstable();
        shards
    }

    /// The set of a shard that owns something, or did.
    pub(crate) fn set_of(&self, shard: ShardId) -> ShardSet {
        let first = std::iter::successors(Some(shard), |shard| self.parent(*shard)).last();
        let founding = self.foundings.iter().find(|founding| Some(founding.shard) == first);
        founding.map_or(ShardSet::Shared, |founding| founding.set)
    }

    /// All shards there ever were, ascending: those that were split keep what they know of transactions.
    pub(crate) fn all(&self) -> Vec<ShardId> {
        let split = self
            .splits
            .iter()
            .filter(|split| split.is_done())
            .map(|split| split.shard);
        let mut all: Vec<ShardId> = self.shards().into_iter().chain(split).collect();
        all.sort_unstable();
        all
    }

    /// Splits in progress.
    pub(crate) fn in_progress(&self) -> impl Iterator<Item = &Split> {
        self.splits.iter().filter(|split| !split.is_done())
    }

    /// The shards a shard was split into.
    pub(crate) fn halves(&self, shard: ShardId) -> Option<[ShardId; 2]> {
        let mut done = self.splits.iter().filter(|split| split.is_done());
        Some(done.find(|split| split.shard == shard)?.into)
    }

    /// The shard that one was made of, or is being.
    pub(crate) fn parent(&self, shard: ShardId) -> Option<ShardId> {
        let split = self.splits.iter().find(|split| split.into.contains(&shard))?;
        Some(split.shard)
    }

    /// The shards that own by now what a shard owned; itself, while it does.
    pub(crate) fn owners_after(&self, shard: ShardId) -> Vec<ShardId> {
        match self.halves(shard) {
            None => vec![shard],
            Some(halves) => halves.into_iter().flat_map(|half| self.owners_after(half)).collect(),
        }
    }

    /// Begins to split a shard in the middle of its range.
    ///
    /// # Errors
    /// Why it cannot be split.
    pub(crate) fn begin(&mut self, shard: ShardId, now_ms: u64) -> Result<Split, String> {
        let Some((set, place)) = self.place_of(shard) else {
            return Err(match self.halves(shard) {
                Some([first, second]) => format!("shard {shard} was split into {first} and {second}"),
                None if shard == 0 => "the meta group cannot be split".into(),
                None => format!("there is no shard {shard}"),
            });
        };
        if self.in_progress().any(|split| split.shard == shard) {
            return Err(format!("shard {shard} is being split"));
        }
        self.check_room(1)?;
        let ranges = &self.ranges[set as usize];
        let first = ranges[place].0;
        let end = ranges.get(place + 1).map_or(1 << 64, |(next, _)| u128::from(*next));
        let half = (end - u128::from(first)) / 2;
        if half == 0 {
            return Err(format!("shard {shard} owns a single token"));
        }
        let next = self.next_number();
        let split = Split {
            shard,
            at: (u128::from(first) + half) as u64,
            into: [next, next + 1],
            began_ms: now_ms,
            progress: Progress::Urgent,
        };
        self.splits.push(split);
        Ok(split)
    }

    /// As [`begin`](Self::begin), for a shard that may as well stay as it is for now.
    ///
    /// # Errors
    /// As there.
    pub(crate) fn begin_patiently(&mut self, shard: ShardId, now_ms: u64) -> Result<Split, String> {
        self.begin(shard, now_ms)?;
        let split = self.splits.last_mut().expect("one has just begun");
        split.progress = Progress::Patient;
        Ok(*split)
    }

    /// The halves of a shard own their ranges from now on. Without effect if they do.
    pub(crate) fn finish(&mut self, shard: ShardId) {
        let is_open = |split: &&mut Split| split.shard == shard && !split.is_done();
        let Some(split) = self.splits.iter_mut().find(is_open) else {
            return;
        };
        split.progress = Progress::Done;
        let (at, [first, second]) = (split.at, split.into);
        let (set, place) = self
            .place_of(shard)
            .expect("a shard that is being split owns its range: M1");
        let ranges = &mut self.ranges[set as usize];
        ranges[place].1 = first;
        ranges.insert(place + 1, (at, second));
    }

    /// The split of a shard, in progress or done.
    pub(crate) fn split_of(&self, shard: ShardId) -> Option<Split> {
        self.splits.iter().find(|split| split.shard == shard).copied()
    }

    /// For recovery: records a split of an owner that began without this map knowing. Without effect if it knows one.
    pub(crate) fn adopt_split(&mut self, shard: ShardId, at: u64, into: [ShardId; 2]) {
        if self.split_of(shard).is_none() {
            self.splits.push(Split {
                shard,
                at,
                into,
                began_ms: 0,
                progress: Progress::Urgent,
            });
        }
    }

    /// For recovery: gives a shard its range back, with its split in progress. Splits of its children are forgotten.
    pub(crate) fn reopen_split(&mut self, shard: ShardId) {
        let Some(halves) = self.halves(shard) else { return };
        for half in halves {
            self.reopen_split(half);
            self.splits.retain(|split| split.shard != half);
        }
        let (set, place) = self
            .place_of(halves[0])
            .expect("a child without a split owns its range: M1");
        let ranges = &mut self.ranges[set as usize];
        ranges[place].1 = shard;
        ranges.remove(place + 1);
        let splits = self.splits.iter_mut().filter(|split| split.shard == shard);
        splits.for_each(|split| split.progress = Progress::Urgent);
    }

    /// Where the range of a shard stands in its set.
    fn place_of(&self, shard: ShardId) -> Option<(ShardSet, usize)> {
        let place = |set: ShardSet| {
            let ranges = &self.ranges[set as usize];
            Some((set, ranges.iter().position(|(_, owner)| *owner == shard)?))
        };
        ShardSet::ALL.into_iter().find_map(place)
    }

    /// A number that no shard had (M2); those above it are free as well.
    pub(crate) fn next_number(&self) -> ShardId {
        let halves = self.splits.iter().flat_map(|split| split.into);
        let founded = self.foundings.iter().map(|founding| founding.shard);
        let named = halves.chain(founded).chain(self.given_up.iter().copied());
        named.chain(self.shards()).max().unwrap_or(0) + 1
    }

    fn check_room(&self, more: usize) -> Result<(), String> {
        let count = self.shards().len() + self.in_progress().count() + self.unfounded().count();
        match count + more <= SHARDS_MAX {
            true => Ok(()),
            false => Err(format!("there are {SHARDS_MAX} shards, and cannot be more")),
        }
    }

    // ---- sets ----

    /// Whether the shards of a set can be used.
    pub(crate) fn is_founded(&self, set: ShardSet) -> bool {
        !self.ranges[set as usize].is_empty()
    }

    /// Shards that are being founded: none of their set is used yet.
    pub(crate) fn unfounded(&self) -> impl Iterator<Item = &Founding> {
        self.foundings.iter().filter(|founding| !self.is_founded(founding.set))
    }

    /// Shards that nobody could found, and nobody may use.
    pub(crate) fn given_up(&self) -> &[ShardId] {
        &self.given_up
    }

    /// Begins to found a set: its shards are numbered from [`next_number`](Self::next_number) on, and have these founders.
    ///
    /// # Errors
    /// There are too many shards.
    pub(crate) fn found(&mut self, set: ShardSet, founders: Vec<Vec<NodeId>>, now_ms: u64) -> Result<(), String> {
        if self.is_founded(set) || self.unfounded().any(|founding| founding.set == set) {
            return Ok(());
        }
        self.check_room(founders.len())?;
        for (shard, founders) in (self.next_number()..).zip(founders) {
            self.foundings.push(Founding {
                shard,
                set,
                founders,
                began_ms: now_ms,
            });
        }
        Ok(())
    }

    /// Gives up a shard that cannot be founded any more: another one takes its place, with other founders (M4).
    pub(crate) fn replace(&mut self, shard: ShardId, founders: Vec<NodeId>) {
        let next = self.next_number();
        let unfounded = self.unfounded().any(|founding| founding.shard == shard);
        if let Some(founding) = self.foundings.iter_mut().find(|founding| founding.shard == shard)
            && unfounded
        {
            (founding.shard, founding.founders) = (next, founders);
            self.given_up.push(shard);
        }
    }

    /// All shards of a set have a leader: they own their ranges from now on. Without effect if they do.
    pub(crate) fn finish_founding(&mut self, set: ShardSet) {
        let of_set = self.unfounded().filter(|founding| founding.set == set);
        let shards: Vec<ShardId> = of_set.map(|founding| founding.shard).collect();
        if !shards.is_empty() {
            self.ranges[set as usize] = equal(&shards);
        }
    }
}

/// Equal ranges for these shards.
fn equal(shards: &[ShardId]) -> Ranges {
    let first = |place: usize| ((place as u128) << 64).div_ceil(shards.len() as u128) as u64;
    let ranges = shards.iter().enumerate();
    ranges.map(|(place, shard)| (first(place), *shard)).collect()
}

impl From<SharedMap> for ShardMap {
    fn from(SharedMap { ranges, splits }: SharedMap) -> ShardMap {
        let mut map = ShardMap {
            ranges: Default::default(),
            splits,
            foundings: Vec::new(),
            given_up: Vec::new(),
        };
        map.ranges[ShardSet::Shared as usize] = ranges;
        map
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tokens at and beside the borders of all ranges, and some between.
    fn tokens(map: &ShardMap) -> Vec<u64> {
        let borders = map.ranges.iter().flatten().map(|(first, _)| *first);
        let near = borders.flat_map(|first| [first.wrapping_sub(1), first, first + 1]);
        near.chain((0..1000).map(|n: u64| n.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
            .collect()
    }

    #[test]
    fn tokens_are_where_they_were_before_there_was_a_map() {
        for count in [1, 2, 3, 4, 7, 8, 100, 256] {
            let map = ShardMap::new(count);
            for token in tokens(&map) {
                let before = 1 + ((u128::from(token) * u128::from(count)) >> 64) as ShardId;
                assert_eq!(map.owner(ShardSet::Shared, token), before, "{token} of {count}");
            }
        }
    }

    #[test]
    fn a_split_gives_each_half_to_a_new_shard_and_changes_nothing_else() {
        let before = ShardMap::new(4);
        let mut map = before.clone();
        let split = map.begin(3, 7).unwrap();
        assert_eq!((split.shard, split.into, split.at), (3, [5, 6], 5 << 61));
        assert!(
            tokens(&map)
                .iter()
                .all(|token| map.owner(ShardSet::Shared, *token) == before.owner(ShardSet::Shared, *token))
        );
        assert_eq!(map.parent(6), Some(3));
        assert!(map.begin(3, 8).unwrap_err().contains("is being split"));
        // Another one meanwhile gets other numbers.
        assert_eq!(map.begin(1, 8).unwrap().into, [7, 8]);
        map.finish(3);
        map.finish(3);
        for token in tokens(&map) {
            let owner = match before.owner(ShardSet::Shared, token) {
                3 if token < split.at => 5,
                3 => 6,
                other => other,
            };
            assert_eq!(map.owner(ShardSet::Shared, token), owner);
        }
        assert_eq!(map.shards(), [1, 2, 4, 5, 6]);
        assert_eq!(map.all(), [1, 2, 3, 4, 5, 6]);
        assert!(map.begin(3, 9).unwrap_err().contains("into 5 and 6"));
        assert!(map.begin(0, 9).is_err() && map.begin(99, 9).is_err());
    }

    #[test]
    fn records_of_before_there_were_patient_splits_are_read() {
        for (was_done, progress) in [(false, Progress::Urgent), (true, Progress::Done)] {
            let recorded = crate::replica::command::encode(&was_done).unwrap();
            assert_eq!(
                crate::replica::command::decode::<Progress>(&recorded).unwrap(),
                progress
            );
        }
    }

    #[test]
    fn who_owns_what_a_shard_owned_is_found_over_several_splits() {
        let mut map = ShardMap::new(1);
        for shard in [1, 2, 5] {
            map.begin(shard, 0).unwrap();
            map.finish(shard);
        }
        assert_eq!(map.owners_after(1), [4, 6, 7, 3]);
        assert_eq!(map.owners_after(3), [3]);
        // Halves of halves, until there is one token.
        let mut map = ShardMap::new(1);
        for _ in 0..64 {
            let last = map.owner(ShardSet::Shared, u64::MAX);
            map.begin(last, 0).unwrap();
            map.finish(last);
        }
        assert!(
            map.begin(map.owner(ShardSet::Shared, u64::MAX), 0)
                .unwrap_err()
                .contains("a single token")
        );
    }

    #[test]
    fn a_set_is_used_when_all_of_it_is_founded_and_split_like_any_other() {
        let mut map = ShardMap::new(2);
        let before = map.clone();
        let founders = || vec![vec![1], vec![2], vec![3]];
        map.found(ShardSet::One, founders(), 7).unwrap();
        map.found(ShardSet::One, founders(), 8).unwrap();
        assert_eq!(
            map.unfounded().map(|founding| founding.shard).collect::<Vec<_>>(),
            [3, 4, 5]
        );
        assert_eq!(map.owner(ShardSet::One, 0), NOWHERE);
        assert!(map.begin(4, 9).is_err(), "it is not there yet");
        // Its founder is lost: another one gets another number, in the same place.
        map.replace(4, vec![3]);
        assert_eq!(map.given_up(), [4]);
        assert_eq!(map.begin(1, 9).unwrap().into, [7, 8]);
        map.finish_founding(ShardSet::One);
        map.finish_founding(ShardSet::One);
        map.replace(6, vec![1]);
        assert_eq!(map.unfounded().count(), 0);
        assert_eq!(map.owners(ShardSet::One), [3, 5, 6]);
        assert_eq!(
            [0, 1 << 63, u64::MAX].map(|token| map.owner(ShardSet::One, token)),
            [3, 6, 5]
        );
        map.begin(6, 9).unwrap();
        map.finish(6);
        assert_eq!(map.owners(ShardSet::One), [3, 5, 9, 10]);
        assert_eq!(
            [2, 6, 10].map(|shard| map.set_of(shard)),
            [ShardSet::Shared, ShardSet::One, ShardSet::One]
        );
        assert_eq!(
            map.owners(ShardSet::Shared),
            before.owners(ShardSet::Shared),
            "shard 1 is not cut yet"
        );
        for token in tokens(&map) {
            assert_eq!(
                map.owner(ShardSet::Shared, token),
                before.owner(ShardSet::Shared, token)
            );
        }
    }
}
