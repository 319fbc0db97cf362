//! What is explored: without reductions where that is small, and with them where a crash, a change of a leader, loss and
//! repetition come together. `docs/verification.md` has the figures.
//!
//! The long forms (`make soak`) take at most `CAMBIUM_MODEL_STEPS` steps in each exploration, and a tenth of that at random.

use super::properties::*;
use super::rules::Rule;
use super::scenario::{self, Faults, Reductions, Scenario};
use super::search::{explore, find, walk};

/// More steps than any exploration in a run of the tests has; one that outgrows it fails instead of taking all of the
/// machine's memory and time.
const STEPS_MAX: usize = 600_000;

/// How many steps an exploration of a long form may have.
fn long_steps() -> usize {
    tests::amount("CAMBIUM_MODEL_STEPS", 20_000_000)
}

const NONE: Faults = Faults::NONE;
const A_LEADER_CHANGES: Faults = Faults { changes: 1, ..NONE };
const A_NODE_DIES: Faults = Faults { crashes: 1, ..NONE };
const A_PROPOSAL_IS_LOST: Faults = Faults { rejections: 1, ..NONE };
/// With reductions each message may also be lost, late and repeated, as often as it likes.
const EVERYTHING: Faults = Faults {
    crashes: 1,
    changes: 1,
    ..NONE
};
const EVERYTHING_AND_A_LATE_LOCK: Faults = Faults {
    late_locks: 1,
    ..EVERYTHING
};
const EVERY_FAULT: Faults = Faults {
    cancels: 1,
    rejections: 1,
    early_questions: 1,
    ..EVERYTHING_AND_A_LATE_LOCK
};

/// Explores a scenario step by step and with reductions: both come to the same ends.
fn explore_twice(name: &str, scenario: Scenario, seen: &[&'static str], states_min: usize) {
    let whole = explore(name, scenario.clone(), seen, STEPS_MAX);
    assert!(whole.states >= states_min, "{name}: only {} states", whole.states);
    for reductions in [Reductions::Some, Reductions::All] {
        let name = format!("{name}, {reductions:?} reductions");
        let reduced = explore(&name, scenario.clone().reduced(reductions), seen, STEPS_MAX);
        assert_eq!(whole.ends, reduced.ends, "{name}");
    }
}

#[test]
fn transfers_in_opposite_orders_end_whole() {
    let seen = [ALL_COMMIT, SOMEBODY_ABORTS, CROSS_CYCLE];
    explore_twice("transfers", scenario::transfers(), &seen[..2], 20_000);
}

#[test]
fn write_skew_is_kept_out() {
    let (scenario, seen) = (scenario::write_skew(), [ALL_COMMIT, SOMEBODY_ABORTS]);
    explore_twice("write skew", scenario.clone(), &seen, 1_000);
    let two = scenario.only(&[0, 1]).with(A_LEADER_CHANGES);
    explore_twice("write skew of two, a leader changes", two, &seen, 1_000);
}

#[test]
fn snapshots_see_all_or_nothing_of_a_commit() {
    explore_twice("snapshots", scenario::snapshots(), &[ALL_COMMIT], 4_000);
}

#[test]
fn paths_of_one_document_are_consolidated_without_loss() {
    explore_twice("one document", scenario::one_document(), &[ALL_COMMIT], 5_000);
}

#[test]
fn a_hot_path_survives_each_fault() {
    let (scenario, seen) = (scenario::hot_path(), [ALL_COMMIT, SOMEBODY_ABORTS]);
    explore_twice(
        "hot path, a proposal is lost",
        scenario.clone().with(A_PROPOSAL_IS_LOST),
        &seen,
        2_000,
    );
    explore_twice(
        "hot path, a leader changes",
        scenario.clone().with(A_LEADER_CHANGES),
        &seen,
        1_000,
    );
    explore_twice(
        "hot path, a node dies",
        scenario.with(A_NODE_DIES),
        &[ALL_COMMIT],
        1_000,
    );
}

/// A crash, a change of a leader, loss and repetition, over two shards of three replicas.
#[test]
fn everything_that_may_go_wrong() {
    let seen = [ALL_COMMIT, SOMEBODY_ABORTS, OUTLIVES_COORDINATOR, OUTLIVES_LEADER];
    let scenario = scenario::transfers().with(EVERYTHING).reduced(Reductions::All);
    explore("transfers, everything", scenario, &seen, STEPS_MAX);
}

#[test]
fn parallel_commits_come_to_the_same_ends_with_reductions() {
    let seen = [ALL_COMMIT];
    explore_twice("parallel snapshots", scenario::snapshots().parallel(), &seen, 1_000);
    let one = scenario::transfers().only(&[0]).parallel().with(EVERYTHING);
    let ends = |reductions| {
        let name = format!("a parallel transfer, everything, {reductions:?} reductions");
        explore(&name, one.clone().reduced(reductions), &seen, STEPS_MAX).ends
    };
    assert_eq!(ends(Reductions::Some), ends(Reductions::All));
}

/// The client is answered with the last vote (R2), so a coordinator that dies later shows as a Conclude that is lost.
#[test]
fn parallel_commits_survive_everything_that_may_go_wrong() {
    let seen = [ALL_COMMIT, SOMEBODY_ABORTS, OUTLIVES_LEADER];
    let scenario = scenario::snapshots().parallel().reduced(Reductions::All);
    let two = scenario.only(&[0, 2]).with(EVERYTHING);
    explore("a parallel transfer and a snapshot, everything", two, &seen, STEPS_MAX);
}

#[test]
#[ignore = "long: make soak"]
fn long_exploration_of_a_parallel_commit_with_every_fault() {
    let scenario = scenario::transfers().only(&[0]).parallel().with(EVERY_FAULT);
    let name = "a parallel transfer, every fault";
    explore(name, scenario.reduced(Reductions::All), &[ALL_COMMIT], long_steps());
}

/// All scenarios, with fewer reductions too; more faults; and with two transactions every fault there is.
#[test]
#[ignore = "long: make soak"]
fn long_exploration_of_all_scenarios() {
    let steps = long_steps();
    for (name, scenario) in scenario::all() {
        let reduce = |reductions| {
            let name = format!("{name}, everything, {reductions:?} reductions");
            let scenario = scenario.clone().with(EVERYTHING).reduced(reductions);
            explore(&name, scenario, &[], steps)
        };
        assert_eq!(reduce(Reductions::Some).ends, reduce(Reductions::All).ends, "{name}");
    }
    let scenario = scenario::one_of_each().reduced(Reductions::All);
    let late = scenario.clone().with(EVERYTHING_AND_A_LATE_LOCK);
    explore("one of each, everything and a late lock", late, &[], steps);
    let two = scenario.only(&[0, 2]).with(EVERY_FAULT);
    explore("two of each, every fault", two, &[], steps);
}

/// At random and without reductions.
#[test]
fn walks_with_every_fault() {
    walk_with_every_fault(tests::SEED, 5_000);
}

#[test]
#[ignore = "long: make soak"]
fn long_walks_with_every_fault() {
    walk_with_every_fault(tests::fresh_seed(), long_steps() / 10);
}

fn walk_with_every_fault(seed: u64, steps: usize) {
    let faults = Faults {
        losses: 1,
        duplicates: 1,
        ..EVERY_FAULT
    };
    walk("one of each", scenario::one_of_each().with(faults), seed, steps);
    let parallel = scenario::one_of_each().parallel().with(faults);
    walk("one of each, in parallel", parallel, seed, steps);
}

/// Each rule switched off, while everything else may go wrong too. Two transactions are enough to show what it keeps out; a
/// long run takes all.
#[test]
fn each_rule_is_missed() {
    miss_each_rule(None);
}

#[test]
#[ignore = "long: make soak"]
fn long_search_without_each_rule() {
    miss_each_rule(Some(long_steps()));
}

fn miss_each_rule(long_steps: Option<usize>) {
    for (rule, faults, two, property) in [
        (Rule::Epoch, EVERYTHING, [0, 2], NO_LOST_UPDATE),
        (Rule::Order, A_PROPOSAL_IS_LOST, [0, 1], NO_LOST_UPDATE),
        (Rule::MarkThenDraw, EVERYTHING, [0, 3], SNAPSHOTS),
        (Rule::SnapshotsWait, EVERYTHING, [0, 3], SNAPSHOTS),
        (Rule::Confirm, EVERYTHING, [1, 2], SERIALIZABLE),
        (Rule::SeenIsApplied, EVERYTHING, [1, 2], NO_DIRTY_READ),
        (Rule::Tombstones, EVERYTHING_AND_A_LATE_LOCK, [0, 2], ABORT_STANDS),
        (Rule::ConsolidationGuard, EVERYTHING, [0, 1], NO_LOST_UPDATE),
        (Rule::Detection, EVERYTHING, [1, 2], EVERYTHING_ENDS),
        (Rule::FreshCores, A_PROPOSAL_IS_LOST, [0, 2], EVERYTHING_ENDS),
        (Rule::AskAgain, EVERYTHING, [0, 2], EVERYTHING_ENDS),
        (Rule::Poll, EVERYTHING, [0, 3], CLIENTS_ARE_TOLD),
    ] {
        let mut scenario = scenario::one_of_each().with(faults).without(rule);
        scenario.is_parallel = rule == Rule::Poll;
        let (scenario, limit) = match long_steps {
            None => (scenario.only(&two), STEPS_MAX),
            Some(steps) => (scenario, steps),
        };
        let name = format!("without {rule:?}");
        find(&name, scenario.reduced(Reductions::All), Some(property), limit);
    }
}
