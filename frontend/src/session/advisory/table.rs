//! Table: who holds which advisory key, and who waits for it. It is on the home, for the sessions of all nodes.
//!
//! Invariants
//!  - Two sessions never hold a key in conflicting modes.
//!  - A waiter at the head of a queue conflicts with a holder; nobody passes a waiter, except who holds the key already.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};

use planner::system::AdvisoryLock;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use txn::SessionWait;

/// A key: one bigint, or two integers; the two kinds never meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Key {
    /// `pg_advisory_lock(bigint)`
    One(i64),
    /// `pg_advisory_lock(int, int)`
    Two(i32, i32),
}

/// A key in a database.
pub type Place = (Arc<str>, Key);

/// One mode of a key that a session has, however often it took it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// Whose it is.
    pub session: u32,
    /// Database and key.
    #[serde(with = "place")]
    pub place: Place,
    /// Shared rather than exclusive.
    pub is_shared: bool,
    /// Which question it is the answer to: giving back what an earlier one got does not touch it.
    pub ask: u64,
}

/// `Arc<str>` travels as text.
mod place {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{Key, Place};

    pub fn serialize<S: Serializer>((database, key): &Place, serializer: S) -> Result<S::Ok, S::Error> {
        (&**database, key).serialize(serializer)
    }

    pub fn deserialize<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Place, D::Error> {
        let (database, key) = <(String, Key)>::deserialize(deserializer)?;
        Ok((database.into(), key))
    }
}

/// All advisory locks.
#[derive(Default)]
pub struct Table {
    locks: BTreeMap<Place, Lock>,
    /// Waits that have begun.
    ticket_count: u64,
}

/// How a waiter learns that its wait is over.
pub struct Signal {
    /// Which wait of the table it is.
    pub ticket: u64,
    /// Told when the key may be free for it, or `deadlock` is set.
    pub wake: Notify,
    /// Whom it waits for, once it is the victim of a deadlock.
    pub deadlock: OnceLock<u32>,
}

#[derive(Default)]
struct Lock {
    holders: Vec<Holder>,
    queue: VecDeque<Waiter>,
}

struct Holder {
    session: u32,
    is_shared: bool,
    ask: u64,
}

struct Waiter {
    session: u32,
    is_shared: bool,
    ask: u64,
    signal: Arc<Signal>,
}

impl Lock {
    /// Whether other holders let a session have a mode.
    fn is_free_for(&self, session: u32, is_shared: bool) -> bool {
        let conflicts = |holder: &Holder| holder.session != session && !(holder.is_shared && is_shared);
        !self.holders.iter().any(conflicts)
    }

    fn is_held_by(&self, session: u32) -> bool {
        self.holders.iter().any(|holder| holder.session == session)
    }

    /// Waiters that a session with this wish has to let go first.
    fn ahead_of(&self, session: u32) -> impl Iterator<Item = &Waiter> {
        self.queue.iter().take_while(move |waiter| waiter.session != session)
    }

    fn may_have(&self, session: u32, is_shared: bool) -> bool {
        let waits_for_queue =
            !self.is_held_by(session) && self.ahead_of(session).any(|waiter| !(waiter.is_shared && is_shared));
        self.is_free_for(session, is_shared) && !waits_for_queue
    }

    /// Who waits for whom next. All that a waiter has to let go first can be reached along these edges, of which there are about
    /// as many as waiters: an exclusive waiter stands for everybody before it.
    fn waits(&self, waits: &mut Vec<SessionWait>) {
        let mut last_exclusive = None;
        // Waiters since then: shared ones, and exclusive ones that hold the key already and so pass the queue.
        let mut since: [Vec<u32>; 2] = Default::default();
        for waiter in &self.queue {
            let (session, is_holder) = (waiter.session, self.is_held_by(waiter.session));
            let mut add = |blocker: u32| {
                waits.push(SessionWait {
                    waiter: session,
                    blocker,
                })
            };
            match last_exclusive.filter(|_| !is_holder) {
                Some(exclusive) => add(exclusive),
                None => {
                    let conflicts =
                        |holder: &&Holder| holder.session != session && !(holder.is_shared && waiter.is_shared);
                    self.holders
                        .iter()
                        .filter(conflicts)
                        .for_each(|holder| add(holder.session));
                }
            }
            if !is_holder {
                since[usize::from(waiter.is_shared)..]
                    .iter()
                    .flatten()
                    .copied()
                    .for_each(add);
            }
            if is_holder || waiter.is_shared {
                since[usize::from(!waiter.is_shared)].push(session);
            } else {
                (last_exclusive, since) = (Some(session), Default::default());
            }
        }
    }

    fn is_unused(&self) -> bool {
        self.holders.is_empty() && self.queue.is_empty()
    }

    /// Wakes those that may have the key now.
    fn wake(&self) {
        let mut is_behind_exclusive = false;
        for (position, waiter) in self.queue.iter().enumerate() {
            let is_next =
                position == 0 || (waiter.is_shared && !is_behind_exclusive) || self.is_held_by(waiter.session);
            if is_next && self.is_free_for(waiter.session, waiter.is_shared) {
                waiter.signal.wake.notify_one();
            }
            is_behind_exclusive |= !waiter.is_shared;
        }
    }
}

impl Table {
    /// Takes a lock if it is free. Taking it again changes nothing.
    pub fn try_take(&mut self, hold: &Hold) -> bool {
        let (session, is_shared) = (hold.session, hold.is_shared);
        let lock = self.locks.entry(hold.place.clone()).or_default();
        let has_taken = lock.may_have(session, is_shared);
        if has_taken {
            let same = |holder: &&mut Holder| holder.session == session && holder.is_shared == is_shared;
            match lock.holders.iter_mut().find(same) {
                Some(holder) => holder.ask = hold.ask,
                None => lock.holders.push(Holder {
                    session,
                    is_shared,
                    ask: hold.ask,
                }),
            }
        } else if lock.is_unused() {
            self.locks.remove(&hold.place);
        }
        has_taken
    }

    /// Gives back what a question got.
    pub fn give(&mut self, hold: &Hold) {
        let Some(lock) = self.locks.get_mut(&hold.place) else {
            return;
        };
        let is_it = |holder: &Holder| {
            holder.session == hold.session && holder.is_shared == hold.is_shared && holder.ask == hold.ask
        };
        lock.holders.retain(|holder| !is_it(holder));
        lock.wake();
        if lock.is_unused() {
            self.locks.remove(&hold.place);
        }
    }

    /// Stands in the queue of a key.
    pub fn queue(&mut self, hold: &Hold) -> Arc<Signal> {
        self.ticket_count += 1;
        let signal = Arc::new(Signal {
            ticket: self.ticket_count,
            wake: Notify::new(),
            deadlock: OnceLock::new(),
        });
        let lock = self.locks.entry(hold.place.clone()).or_default();
        lock.queue.push_back(Waiter {
            session: hold.session,
            is_shared: hold.is_shared,
            ask: hold.ask,
            signal: signal.clone(),
        });
        signal
    }

    /// Leaves the queue.
    pub fn leave_queue(&mut self, hold: &Hold) {
        let Some(lock) = self.locks.get_mut(&hold.place) else {
            return;
        };
        lock.queue
            .retain(|waiter| (waiter.session, waiter.ask) != (hold.session, hold.ask));
        lock.wake();
        if lock.is_unused() {
            self.locks.remove(&hold.place);
        }
    }

    /// Frees everything that such sessions hold; those that wait are told by themselves.
    pub fn free(&mut self, is_gone: impl Fn(&Hold) -> bool) {
        self.locks.retain(|place, lock| {
            let before = lock.holders.len();
            lock.holders.retain(|holder| !is_gone(&holder.hold(place)));
            if lock.holders.len() < before {
                lock.wake();
            }
            !lock.is_unused()
        });
    }

    /// Everything that is held.
    pub fn holds(&self) -> impl Iterator<Item = Hold> {
        let of_lock = |(place, lock): (&Place, &Lock)| -> Vec<Hold> {
            lock.holders.iter().map(|holder| holder.hold(place)).collect()
        };
        self.locks.iter().flat_map(of_lock)
    }

    /// Who waits for whom next.
    pub fn waits(&self) -> Vec<SessionWait> {
        let mut waits = Vec::new();
        self.locks.values().for_each(|lock| lock.waits(&mut waits));
        waits
    }

    /// The waiting sessions, oldest first.
    pub fn waiters(&self) -> Vec<(u32, Arc<Signal>)> {
        let waiters = self.locks.values().flat_map(|lock| &lock.queue);
        let mut waiters: Vec<_> = waiters.map(|waiter| (waiter.session, waiter.signal.clone())).collect();
        waiters.sort_unstable_by_key(|(_, signal)| signal.ticket);
        waiters
    }

    /// All locks, for `pg_locks`.
    pub fn entries(&self) -> Vec<AdvisoryLock> {
        let mut entries = Vec::new();
        for ((database, key), lock) in &self.locks {
            let mut push = |session: u32, is_shared: bool, granted: bool| {
                let (class, object, parts) = match *key {
                    Key::One(key) => ((key >> 32) as u32, key as u32, 1),
                    Key::Two(class, object) => (class as u32, object as u32, 2),
                };
                entries.push(AdvisoryLock {
                    database: database.to_string(),
                    class,
                    object,
                    parts,
                    session,
                    is_shared,
                    granted,
                });
            };
            for holder in &lock.holders {
                push(holder.session, holder.is_shared, true);
            }
            for waiter in &lock.queue {
                push(waiter.session, waiter.is_shared, false);
            }
        }
        entries
    }
}

impl Holder {
    fn hold(&self, place: &Place) -> Hold {
        Hold {
            session: self.session,
            place: place.clone(),
            is_shared: self.is_shared,
            ask: self.ask,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hold(session: u32, key: i64, is_shared: bool) -> Hold {
        Hold {
            session,
            place: ("shop".into(), Key::One(key)),
            is_shared,
            ask: u64::from(session),
        }
    }

    #[test]
    fn readers_share_and_a_writer_does_not() {
        let mut table = Table::default();
        assert!(table.try_take(&hold(1, 7, true)));
        assert!(table.try_take(&hold(2, 7, true)));
        assert!(!table.try_take(&hold(1, 7, false)));
        table.give(&hold(2, 7, true));
        assert!(table.try_take(&hold(1, 7, false)));
        assert!(!table.try_take(&hold(2, 7, true)));
    }

    #[test]
    fn keys_of_one_and_of_two_numbers_never_meet() {
        let mut table = Table::default();
        let two = Hold {
            place: ("shop".into(), Key::Two(1, 2)),
            ..hold(1, 0, false)
        };
        assert!(table.try_take(&two));
        assert!(table.try_take(&hold(2, (1 << 32) | 2, false)));
    }

    #[test]
    fn nobody_passes_a_waiter_except_who_holds_the_key() {
        let mut table = Table::default();
        assert!(table.try_take(&hold(1, 7, true)));
        table.queue(&hold(2, 7, false));
        assert!(!table.try_take(&hold(3, 7, true)));
        assert!(table.try_take(&hold(1, 7, true)));
        let waits = table.waits();
        assert_eq!((waits.len(), waits[0].waiter, waits[0].blocker), (1, 2, 1));
    }

    #[test]
    fn what_comes_late_gives_back_nothing_newer() {
        let mut table = Table::default();
        let first = hold(1, 7, false);
        assert!(table.try_take(&first));
        let second = Hold {
            ask: 9,
            ..first.clone()
        };
        assert!(table.try_take(&second));
        table.give(&first);
        assert!(!table.try_take(&hold(2, 7, false)));
        table.give(&second);
        assert!(table.entries().is_empty());
    }
}
