//! Holds: the advisory locks of this node's sessions, as often as each took them. What is held already is taken again, and
//! given back but for the last time, without asking anybody.

use std::collections::{HashMap, HashSet};

use super::Wish;
use super::table::{Hold, Place};

/// The advisory locks of this node's sessions.
#[derive(Default)]
pub struct Holds {
    of_session: HashMap<u32, Held>,
    /// Sessions that have asked the home for a lock and have not noted the answer.
    asking: HashSet<u32>,
    /// Newest term in which the home was told what is held here.
    told_in: u64,
}

#[derive(Default)]
struct Held {
    locks: Vec<Counted>,
    /// Locks of the running transaction in the order they were taken.
    of_transaction: Vec<(Place, bool)>,
}

struct Counted {
    hold: Hold,
    /// How often it was taken until the end of the session, and of the transaction.
    counts: [usize; 2],
}

impl Holds {
    /// Takes what a session has already once more; `false` if it does not have it.
    pub fn take_again(&mut self, session: u32, place: &Place, wish: Wish) -> bool {
        let Some(held) = self.of_session.get_mut(&session) else {
            return false;
        };
        let Some(counted) = held.find(place, wish.is_shared) else {
            return false;
        };
        counted.counts[usize::from(wish.of_transaction)] += 1;
        if wish.of_transaction {
            held.of_transaction.push((place.clone(), wish.is_shared));
        }
        true
    }

    /// A session asks the home, or does so no more.
    pub fn set_asking(&mut self, session: u32, is_asking: bool) {
        if is_asking {
            self.asking.insert(session);
        } else {
            self.asking.remove(&session);
        }
    }

    /// Sessions that ask the home at the moment.
    pub fn asking(&self) -> Vec<u32> {
        self.asking.iter().copied().collect()
    }

    /// Notes what the home of a term has granted; `false` if there is a newer home, which was not told of it.
    pub fn granted(&mut self, hold: Hold, wish: Wish, term: u64) -> bool {
        self.asking.remove(&hold.session);
        if term < self.told_in {
            return false;
        }
        let (session, place) = (hold.session, hold.place.clone());
        let held = self.of_session.entry(session).or_default();
        held.locks.push(Counted { hold, counts: [0, 0] });
        self.take_again(session, &place, wish)
    }

    /// Gives one back: `None` if there is none; what the home is to be told if it was the last.
    pub fn give(&mut self, session: u32, place: &Place, wish: Wish) -> Option<Option<Hold>> {
        let held = self.of_session.get_mut(&session)?;
        let at = held
            .locks
            .iter()
            .position(|counted| counted.hold.place == *place && counted.hold.is_shared == wish.is_shared)?;
        let counts = &mut held.locks[at].counts;
        let count = &mut counts[usize::from(wish.of_transaction)];
        *count = count.checked_sub(1)?;
        let is_last = *counts == [0, 0];
        let given = is_last.then(|| held.locks.swap_remove(at).hold);
        if held.locks.is_empty() {
            self.of_session.remove(&session);
        }
        Some(given)
    }

    /// Gives back all that a session holds beyond its transaction.
    pub fn give_all(&mut self, session: u32) -> Vec<Hold> {
        let Some(held) = self.of_session.get_mut(&session) else {
            return Vec::new();
        };
        held.locks.iter_mut().for_each(|counted| counted.counts[0] = 0);
        let given = held.locks.extract_if(.., |counted| counted.counts == [0, 0]);
        let given = given.map(|counted| counted.hold).collect();
        if held.locks.is_empty() {
            self.of_session.remove(&session);
        }
        given
    }

    /// Whether a session holds a lock that outlasts its transaction.
    pub fn has_lasting(&self, session: u32) -> bool {
        let held = self.of_session.get(&session);
        held.is_some_and(|held| held.locks.iter().any(|counted| counted.counts[0] > 0))
    }

    /// Number of locks the session's transaction has taken.
    pub fn mark(&self, session: u32) -> usize {
        self.of_session
            .get(&session)
            .map_or(0, |held| held.of_transaction.len())
    }

    /// Gives back what the transaction has taken since a mark.
    pub fn roll_back_to(&mut self, session: u32, mark: usize) -> Vec<Hold> {
        let Some(held) = self.of_session.get_mut(&session) else {
            return Vec::new();
        };
        let undone = held.of_transaction.split_off(mark.min(held.of_transaction.len()));
        let give = |(place, is_shared)| {
            let wish = Wish {
                is_shared,
                of_transaction: true,
            };
            self.give(session, &place, wish).flatten()
        };
        undone.into_iter().filter_map(give).collect()
    }

    /// A session is gone.
    pub fn end(&mut self, session: u32) -> Vec<Hold> {
        self.asking.remove(&session);
        let held = self.of_session.remove(&session);
        let locks = held.into_iter().flat_map(|held| held.locks);
        locks.map(|counted| counted.hold).collect()
    }

    /// All of them, for the home of a term: what an earlier one grants is worth nothing from now on.
    pub fn tell(&mut self, term: u64) -> Vec<Hold> {
        self.told_in = self.told_in.max(term);
        let of_session = |held: &Held| -> Vec<Hold> { held.locks.iter().map(|counted| counted.hold.clone()).collect() };
        self.of_session.values().flat_map(of_session).collect()
    }
}

impl Held {
    fn find(&mut self, place: &Place, is_shared: bool) -> Option<&mut Counted> {
        let is_it = |counted: &&mut Counted| counted.hold.place == *place && counted.hold.is_shared == is_shared;
        self.locks.iter_mut().find(is_it)
    }
}

#[cfg(test)]
mod tests {
    use super::super::table::Key;
    use super::*;

    const OF_SESSION: Wish = Wish {
        is_shared: false,
        of_transaction: false,
    };
    const OF_TRANSACTION: Wish = Wish {
        is_shared: false,
        of_transaction: true,
    };

    fn hold(key: i64) -> Hold {
        Hold {
            session: 1,
            place: ("shop".into(), Key::One(key)),
            is_shared: false,
            ask: 1,
        }
    }

    #[test]
    fn a_lock_is_given_back_as_often_as_it_was_taken() {
        let (mut holds, one) = (Holds::default(), hold(7));
        assert!(!holds.take_again(1, &one.place, OF_SESSION));
        assert!(holds.granted(one.clone(), OF_SESSION, 1));
        assert!(holds.take_again(1, &one.place, OF_SESSION));
        assert_eq!(holds.give(1, &one.place, OF_SESSION), Some(None));
        assert_eq!(holds.give(1, &one.place, OF_TRANSACTION), None);
        assert_eq!(holds.give(1, &one.place, OF_SESSION), Some(Some(one.clone())));
        assert_eq!(holds.give(1, &one.place, OF_SESSION), None);
    }

    #[test]
    fn a_transaction_gives_its_locks_back_at_savepoint_and_end() {
        let mut holds = Holds::default();
        assert!(holds.granted(hold(1), OF_TRANSACTION, 1));
        let mark = holds.mark(1);
        assert!(holds.granted(hold(2), OF_TRANSACTION, 1));
        assert!(holds.granted(hold(3), OF_SESSION, 1));
        assert!(holds.take_again(1, &hold(3).place, OF_TRANSACTION));
        assert_eq!(holds.roll_back_to(1, mark), [hold(2)]);
        assert_eq!(holds.roll_back_to(1, 0), [hold(1)]);
        assert_eq!(holds.tell(2), [hold(3)]);
        assert!(
            !holds.granted(hold(4), OF_SESSION, 1),
            "granted by a home that is none any more"
        );
        assert_eq!(holds.end(1), [hold(3)]);
        assert!(holds.tell(2).is_empty());
    }
}
