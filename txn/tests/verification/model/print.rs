//! Print: 64 bits by which a search knows a state again. It keeps nothing else of what it has seen.
//!
//! With `reductions`, states get one print that differ only in what nothing can come of:
//!
//! - *timestamps* count by their order. Those of transactions that were aborted leave gaps that mean nothing;
//! - *deadlines* are the same for all: they end when something went wrong, and then all have ended;
//! - *epochs and numbers of commands* count as they stand to those of the shard ([`Shard::tell`](super::shard::Shard::tell));
//! - *nodes* count while one can die. After that they differ in nothing: whichever leads, two of three live and store
//!   all that is applied;
//! - *what a transaction has seen* counts while its writes can still come, and for good once it has committed.
//!
//! How many states may share a print by accident: of 10 million, with a probability below 10⁻⁵, one pair.

use std::hash::{BuildHasher, Hash, Hasher};

use txn::commit::{Decision, Message};
use txn::locks::TxnId;

use super::scenario::Scenario;
use super::state::{ORIGIN, Packet, State};

/// The print of a state.
pub fn of(scenario: &Scenario, state: &State) -> u64 {
    let mut print = ahash::RandomState::with_seeds(1, 2, 3, 4).build_hasher();
    if !scenario.is_reduced() {
        (&state.sessions, &state.shards, &state.network).hash(&mut print);
        (state.timestamp, state.up, state.left, state.faults).hash(&mut print);
        return print.finish();
    }
    let mut timestamps = Timestamps::default();
    tell(scenario, state, &mut timestamps);
    timestamps.0.sort_unstable();
    timestamps.0.dedup();
    let mut renamed = Renamed {
        timestamps: &timestamps.0,
        print,
    };
    tell(scenario, state, &mut renamed);
    renamed.finish()
}

fn tell(scenario: &Scenario, state: &State, hasher: &mut impl Hasher) {
    (state.left, &state.network).hash(hasher);
    let may_die = state.left.crashes > 0;
    may_die.then_some(state.up).hash(hasher);
    for shard in &state.shards {
        shard.tell(hasher);
        may_die.then_some(shard.leader).hash(hasher);
    }
    for (at, session) in state.sessions.iter().enumerate() {
        (&session.phase, session.answer, session.drawn).hash(hasher);
        let txn = TxnId(at as u64 + 1);
        let speaks = !session.is_over() || state.network.iter().any(|packet| brings_writes(packet, txn));
        let has_committed = state.shards.iter().any(|shard| {
            let has_voted = shard.durable.prepared.get(&txn).is_some_and(|vote| vote.at.is_some());
            has_voted || matches!(shard.durable.outcomes.get(&txn), Some(Decision::Commit(_)))
        });
        if speaks || has_committed || scenario.is_snapshot(at) {
            session.seen.hash(hasher);
        }
        if speaks {
            for (shard, epoch) in state.shards.iter().zip(session.epochs) {
                epoch.map(|epoch| epoch == shard.epoch).hash(hasher);
            }
            for &(id, epoch, sequence) in &session.seen_proposals {
                let shard = &state.shards[id as usize - 1];
                let number = (epoch == shard.epoch).then(|| sequence.wrapping_sub(shard.applied()));
                (id, number).hash(hasher);
            }
        }
    }
}

/// Whether a message takes along what its transaction writes.
fn brings_writes(packet: &Packet, txn: TxnId) -> bool {
    let does = match packet {
        Packet::ToShard(_, Message::Prepare(..) | Message::Mark(..) | Message::Decide(..)) | Packet::OnePhase(..) => {
            true
        }
        Packet::ToShard(..) | Packet::ToCoordinator(..) => false,
    };
    does && packet.attempt().txn == txn
}

/// Deadlines lie between this number and [`ORIGIN`].
const DEADLINES: u64 = 1_000;

/// Finds the timestamps of what it is told.
#[derive(Default)]
struct Timestamps(Vec<u64>);

impl Hasher for Timestamps {
    fn write(&mut self, _: &[u8]) {}

    fn write_u64(&mut self, number: u64) {
        if number >= ORIGIN && !self.0.contains(&number) {
            self.0.push(number);
        }
    }

    fn finish(&self) -> u64 {
        0
    }
}

/// Takes timestamps by their order, and deadlines as one.
struct Renamed<'a, H> {
    timestamps: &'a [u64],
    print: H,
}

impl<H: Hasher> Hasher for Renamed<'_, H> {
    fn write(&mut self, bytes: &[u8]) {
        self.print.write(bytes);
    }

    fn write_u8(&mut self, number: u8) {
        self.print.write_u8(number);
    }

    fn write_u32(&mut self, number: u32) {
        self.print.write_u32(number);
    }

    fn write_usize(&mut self, number: usize) {
        self.print.write_usize(number);
    }

    fn write_u64(&mut self, number: u64) {
        self.print.write_u64(match number {
            ORIGIN.. => ORIGIN + self.timestamps.partition_point(|&other| other < number) as u64,
            DEADLINES.. => DEADLINES,
            _ => number,
        });
    }

    fn finish(&self) -> u64 {
        self.print.finish()
    }
}
