//! Who leads a group, whether it may serve, and for how long it may read without asking.
//!
//! A leader is *elected* when a quorum granted its term, and *serving* once its first entry is applied: only then has it
//! applied whatever its predecessors committed (**C4**). While it serves, the lease gate is open up to a deadline: a quorum
//! confirmed leadership so recently that no other node can have been elected. One atomic load answers on the hot path; a
//! passed deadline is moved on by whoever finds it passed. With one voter it is always open.
//!
//! A replica confirms by answering an append, and as of when that was *sent*. openraft counts these times too, but an answer that
//! comes late stands there for what was sent meanwhile and has not arrived: a lease made of that may outlive the election of
//! another leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use openraft::ServerState;
use openraft::metrics::RaftServerMetrics;
use parking_lot::Mutex;
use storage::EngineError;
use storage::engine::Family;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::types::{LogId, NodeId, TypeConfig};

/// What this node is in a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Follows, or looks for a leader.
    #[default]
    Follower,
    /// Leads, but must first apply what was committed before: it may propose and must not read.
    Elected,
    /// Leads and may serve.
    Serving,
    /// The group is shut down or has failed.
    Stopped,
}

/// Who leads a group, as this node knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The newest term seen. A leader of a term leads it alone.
    pub term: u64,
    /// Who leads, if known.
    pub leader: Option<NodeId>,
    /// What this node is.
    pub role: Role,
}

const CLOSED: u64 = 0;
const ALWAYS_OPEN: u64 = u64::MAX;

/// What the replicas have confirmed.
#[derive(Default)]
struct Heard {
    /// The term in which.
    term: u64,
    /// When the newest append was sent that a replica has answered, in nanoseconds since `started`.
    sent: BTreeMap<NodeId, u64>,
    /// The voters; during a change of them two sets, each of which has to agree.
    voters: Vec<BTreeSet<NodeId>>,
}

/// What openraft's metrics said last.
#[derive(Default)]
struct Known {
    leadership: Leadership,
    is_leader: bool,
    is_voter: bool,
    is_single_voter: bool,
    is_stopped: bool,
    /// The term in which another node was told to take over from this one.
    given_away: Option<u64>,
    /// Hand-overs that are being prepared: nobody was told yet.
    hand_overs: usize,
}

/// A hand-over that is being prepared: the gate is closed. With its end the gate is again what it was, unless the term was given
/// away.
pub(crate) struct HandOver<'a>(&'a Shared);

impl HandOver<'_> {
    /// Another node was told to take over, which may happen at any time from then on, however long it is waited for: the gate
    /// stays closed for the rest of the term.
    pub(crate) fn give_away(self) {
        let mut known = self.0.known.lock();
        known.given_away = Some(known.leadership.term);
    }
}

impl Drop for HandOver<'_> {
    fn drop(&mut self) {
        let mut known = self.0.known.lock();
        known.hand_overs -= 1;
        self.0.publish(&mut known);
    }
}

/// State of a group that openraft's tasks write and everybody reads.
pub struct Shared {
    node: NodeId,
    lease: Duration,
    started: Instant,
    /// Nanoseconds since `started` until which the lease holds, or one of the two constants.
    lease_deadline: AtomicU64,
    /// Term in which this node serves, as long as the gate is open. Written while it is closed.
    serving_term: AtomicU64,
    /// Leadership of this term was given away, or is about to be: nothing is read or proposed in it.
    is_given_away: AtomicBool,
    /// The group is being shut down.
    is_closing: AtomicBool,
    applied_term: AtomicU64,
    applied_index: AtomicU64,
    family: ArcSwapOption<Family>,
    known: Mutex<Known>,
    published: watch::Sender<Leadership>,
    heard: Mutex<Heard>,
    failure: OnceLock<EngineError>,
}

impl Shared {
    /// A group nothing is known of yet. `lease` is openraft's; we use 80 % of it, because clocks run differently.
    pub fn new(node: NodeId, lease: Duration) -> Shared {
        Shared {
            node,
            lease: lease * 4 / 5,
            started: Instant::now(),
            lease_deadline: AtomicU64::new(CLOSED),
            serving_term: AtomicU64::new(0),
            is_given_away: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            applied_term: AtomicU64::new(0),
            applied_index: AtomicU64::new(0),
            family: ArcSwapOption::empty(),
            known: Mutex::default(),
            published: watch::Sender::new(Leadership::default()),
            heard: Mutex::default(),
            failure: OnceLock::new(),
        }
    }

    /// This node.
    pub(crate) fn node(&self) -> NodeId {
        self.node
    }

    /// A replica has answered an append of a term that was sent then.
    pub(crate) fn set_heard(&self, replica: NodeId, term: u64, sent: Instant) {
        let sent = sent.saturating_duration_since(self.started).as_nanos() as u64;
        let mut heard = self.heard.lock();
        if term > heard.term {
            heard.term = term;
            heard.sent.clear();
        }
        if term == heard.term {
            let newest = heard.sent.entry(replica).or_default();
            *newest = sent.max(*newest);
        }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Leadership> {
        self.published.subscribe()
    }

    pub(crate) fn leadership(&self) -> Leadership {
        *self.published.borrow()
    }

    pub(crate) fn set_family(&self, family: Family) {
        self.family.store(Some(std::sync::Arc::new(family)));
    }

    pub(crate) fn family(&self) -> Option<Family> {
        self.family.load().as_deref().cloned()
    }

    pub(crate) fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::Acquire)
    }

    /// An entry was applied.
    pub(crate) fn set_applied(&self, applied: Option<LogId>) {
        let Some(applied) = applied else { return };
        self.applied_index.store(applied.index, Ordering::Release);
        let term = applied.leader_id.term;
        if self.applied_term.swap(term, Ordering::AcqRel) != term {
            self.publish(&mut self.known.lock());
        }
    }

    /// Whether a replica has answered what was sent to it in a term less than a lease ago.
    pub(crate) fn has_heard(&self, replica: NodeId, term: u64) -> bool {
        let heard = self.heard.lock();
        let sent = heard.sent.get(&replica).filter(|_| heard.term == term);
        sent.is_some_and(|sent| self.now() < sent + self.lease.as_nanos() as u64)
    }

    /// openraft's view of the group changed.
    pub(crate) fn set_server_metrics(&self, metrics: &RaftServerMetrics<TypeConfig>) {
        let mut known = self.known.lock();
        known.leadership.term = metrics.vote.leader_id().term;
        known.leadership.leader = metrics.current_leader;
        known.is_leader = metrics.state == ServerState::Leader && metrics.vote.is_committed();
        let membership = metrics.membership_config.membership();
        known.is_voter = membership.voter_ids().any(|id| id == self.node);
        known.is_single_voter = known.is_voter && membership.voter_ids().count() == 1;
        self.heard.lock().voters = membership.get_joint_config().clone();
        self.publish(&mut known);
    }

    /// The group is asked to stop.
    pub(crate) fn close(&self) {
        self.is_closing.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::SeqCst)
    }

    /// The group runs no more.
    pub(crate) fn stop(&self) {
        let mut known = self.known.lock();
        known.is_stopped = true;
        self.publish(&mut known);
    }

    /// Storage failed; the group will stop. The first failure is kept.
    pub(crate) fn fail(&self, error: EngineError) {
        let _ = self.failure.set(error);
    }

    pub(crate) fn failure(&self) -> Option<EngineError> {
        self.failure.get().cloned()
    }

    /// Closes the gate, before another node is told to take over.
    pub(crate) fn begin_hand_over(&self) -> HandOver<'_> {
        let mut known = self.known.lock();
        known.hand_overs += 1;
        self.publish(&mut known);
        HandOver(self)
    }

    pub(crate) fn is_given_away(&self) -> bool {
        self.is_given_away.load(Ordering::SeqCst)
    }

    /// Derives role and gate from all that is known, and tells.
    fn publish(&self, known: &mut Known) {
        let is_ready = self.applied_term.load(Ordering::Acquire) == known.leadership.term;
        known.leadership.role = match (known.is_stopped, known.is_leader, is_ready) {
            (true, _, _) => Role::Stopped,
            (false, true, true) => Role::Serving,
            (false, true, false) => Role::Elected,
            (false, false, _) => Role::Follower,
        };
        let is_given_away = known.hand_overs > 0 || known.given_away == Some(known.leadership.term);
        self.is_given_away.store(is_given_away, Ordering::SeqCst);
        // A leader that was removed hands over by openraft's doing, which waits for no lease.
        let is_serving = known.leadership.role == Role::Serving && !is_given_away && known.is_voter;
        let deadline = match (is_serving, known.is_single_voter) {
            (false, _) => CLOSED,
            (true, true) => ALWAYS_OPEN,
            (true, false) => self.confirmed_deadline(known.leadership.term),
        };
        let leadership = known.leadership;
        if is_serving && self.serving_term.load(Ordering::SeqCst) != leadership.term {
            // Who finds the gate open and then the old term has found it open in the old term.
            self.lease_deadline.store(CLOSED, Ordering::SeqCst);
            self.serving_term.store(leadership.term, Ordering::SeqCst);
        }
        self.lease_deadline.store(deadline, Ordering::SeqCst);
        self.published.send_if_modified(|published| {
            let is_changed = *published != leadership;
            *published = leadership;
            is_changed
        });
    }

    /// Whether no other node can lead now. If so, the newest applied state is the newest committed state of every command
    /// whose reply was sent.
    pub(crate) fn is_lease_open(&self) -> bool {
        let deadline = self.lease_deadline.load(Ordering::SeqCst);
        match deadline {
            ALWAYS_OPEN => true,
            CLOSED => false,
            deadline if self.now() < deadline => true,
            deadline => self.extend(deadline),
        }
    }

    /// As [`Self::is_lease_open`], and this node leads in `term`. What a leader keeps in memory belongs to one term: between
    /// two of them another node may have led.
    pub(crate) fn is_lease_open_in(&self, term: u64) -> bool {
        self.is_lease_open() && self.serving_term.load(Ordering::SeqCst) == term
    }

    /// Whether this node serves in `term`, and its lease is open or ended less than `lapse` ago.
    pub(crate) fn had_lease_within(&self, term: u64, lapse: Duration) -> bool {
        if self.is_lease_open_in(term) {
            return true;
        }
        let deadline = self.lease_deadline.load(Ordering::SeqCst);
        let is_recent = deadline != CLOSED && self.now() < deadline.saturating_add(lapse.as_nanos() as u64);
        is_recent && self.serving_term.load(Ordering::SeqCst) == term
    }

    /// Whether this node serves and nobody else votes.
    pub(crate) fn is_alone(&self) -> bool {
        self.lease_deadline.load(Ordering::SeqCst) == ALWAYS_OPEN
    }

    fn now(&self) -> u64 {
        self.started.elapsed().as_nanos() as u64
    }

    /// A passed deadline is moved on if a quorum has answered since.
    fn extend(&self, passed: u64) -> bool {
        let deadline = self.confirmed_deadline(self.serving_term.load(Ordering::SeqCst));
        // Not stored if the gate was closed meanwhile.
        let swapped = self
            .lease_deadline
            .compare_exchange(passed, deadline, Ordering::SeqCst, Ordering::SeqCst);
        swapped.is_ok() && self.now() < deadline
    }

    /// Until when the lease of a term holds that a quorum has confirmed last; never one of the constants.
    fn confirmed_deadline(&self, term: u64) -> u64 {
        let deadline = match self.confirmed(term) {
            0 => 0,
            sent => sent.saturating_add(self.lease.as_nanos() as u64),
        };
        deadline.clamp(CLOSED + 1, ALWAYS_OPEN - 1)
    }

    /// Whether a quorum has answered what was sent to it in a term since then: nobody led a later one at that time.
    pub(crate) fn is_confirmed_since(&self, asked: Instant, term: u64) -> bool {
        self.confirmed(term) >= asked.saturating_duration_since(self.started).as_nanos() as u64
    }

    /// Since when what was sent in a term is answered by a quorum, in nanoseconds since `started`; 0 if nothing is.
    fn confirmed(&self, term: u64) -> u64 {
        let heard = self.heard.lock();
        let sent = |node: &NodeId| match *node == self.node {
            true => u64::MAX,
            false if heard.term == term => heard.sent.get(node).copied().unwrap_or_default(),
            false => 0,
        };
        let confirmed = heard.voters.iter().map(|voters| {
            let mut times: Vec<u64> = voters.iter().map(sent).collect();
            times.sort_unstable();
            // So many voters are a quorum together with this one.
            times
                .len()
                .checked_sub(times.len() / 2 + 1)
                .map_or(0, |place| times[place])
        });
        confirmed.min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Five voters of which this one is the first, in term 3.
    fn shared() -> Shared {
        let shared = Shared::new(1, Duration::from_secs(10));
        shared.heard.lock().voters = vec![(1..=5).collect()];
        shared
    }

    fn deadline_after(shared: &Shared, sent: u64) -> u64 {
        sent + shared.lease.as_nanos() as u64
    }

    /// A quorum confirms that this node serves in a term.
    fn confirm(shared: &Shared, term: u64) {
        let mut known = shared.known.lock();
        known.leadership.term = term;
        known.is_leader = true;
        known.is_voter = true;
        shared.applied_term.store(term, Ordering::SeqCst);
        (2..=5).for_each(|replica| shared.set_heard(replica, term, Instant::now()));
        shared.publish(&mut known);
    }

    #[test]
    fn c4_a_lease_is_as_old_as_what_a_quorum_has_answered() {
        let shared = shared();
        let at = |seconds| shared.started + Duration::from_secs(seconds);
        shared.set_heard(2, 3, at(9));
        assert_eq!(shared.confirmed_deadline(3), CLOSED + 1, "two of five are no quorum");
        shared.set_heard(3, 3, at(7));
        shared.set_heard(4, 3, at(5));
        assert_eq!(shared.confirmed_deadline(3), deadline_after(&shared, 7_000_000_000));
        // An answer that comes late says nothing new.
        shared.set_heard(2, 3, at(1));
        assert_eq!(shared.confirmed_deadline(3), deadline_after(&shared, 7_000_000_000));
        // Two sets of voters have to agree.
        shared.heard.lock().voters.push([1, 4, 6].into());
        assert_eq!(shared.confirmed_deadline(3), deadline_after(&shared, 5_000_000_000));
    }

    #[test]
    fn c4_what_was_answered_in_another_term_is_no_lease() {
        let shared = shared();
        let now = shared.started + Duration::from_secs(1);
        (2..=5).for_each(|replica| shared.set_heard(replica, 3, now));
        assert_eq!(shared.confirmed_deadline(4), CLOSED + 1);
        shared.set_heard(2, 4, now);
        shared.set_heard(3, 3, now);
        assert_eq!(shared.confirmed_deadline(4), CLOSED + 1);
    }

    #[test]
    fn c4_who_has_given_leadership_away_has_no_lease_before_the_next_term() {
        let shared = shared();
        confirm(&shared, 3);
        assert!(shared.is_lease_open());
        shared.begin_hand_over().give_away();
        confirm(&shared, 3);
        assert!(!shared.is_lease_open(), "the other one may yet take over");
        confirm(&shared, 4);
        assert!(shared.is_lease_open());
    }

    #[test]
    fn c4_a_hand_over_of_which_nobody_was_told_leaves_the_gate_as_it_was() {
        let shared = shared();
        confirm(&shared, 3);
        let hand_overs = [shared.begin_hand_over(), shared.begin_hand_over()];
        for hand_over in hand_overs {
            assert!(!shared.is_lease_open(), "as long as one goes on");
            drop(hand_over);
        }
        assert!(shared.is_lease_open());
        shared.begin_hand_over().give_away();
        drop(shared.begin_hand_over());
        assert!(!shared.is_lease_open(), "who was told before may yet take over");
    }

    #[test]
    fn a_read_is_confirmed_by_what_was_sent_after_it_began() {
        let shared = shared();
        let at = |seconds| shared.started + Duration::from_secs(seconds);
        (2..=5).for_each(|replica| shared.set_heard(replica, 3, at(5)));
        assert!(shared.is_confirmed_since(at(5), 3));
        assert!(!shared.is_confirmed_since(at(6), 3), "heard lately is not enough");
        shared.set_heard(2, 3, at(7));
        assert!(!shared.is_confirmed_since(at(6), 3), "two of five are no quorum");
        shared.set_heard(3, 3, at(7));
        assert!(shared.is_confirmed_since(at(6), 3));
        assert!(!shared.is_confirmed_since(at(6), 4));
    }
}
