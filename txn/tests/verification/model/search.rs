//! Searches: through all states of a scenario, for what a rule keeps out, or along random walks.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use stateright::{Checker, Chooser, HasDiscoveries, Model};

use super::machine::Happening;
use super::scenario::{End, Scenario};
use super::state::State;

/// What an exploration came to.
pub struct Explored {
    /// Different states.
    pub states: usize,
    /// What all can come to.
    pub ends: BTreeSet<End>,
}

/// Explores everything, depth first: the search keeps prints of what it has seen, and of states only those on its way. No
/// property fails, and what is to be seen is seen. Panics after `limit` steps.
pub fn explore(name: &str, mut scenario: Scenario, seen: &[&'static str], limit: usize) -> Explored {
    let started = Instant::now();
    let ends = Arc::new(Mutex::new(BTreeSet::new()));
    scenario.ends = Some(Arc::clone(&ends));
    let checker = scenario
        .checker()
        .threads(1)
        .target_state_count(limit)
        .spawn_dfs()
        .join();
    let (states, steps) = (checker.unique_state_count(), checker.state_count());
    let ends = ends.lock().expect("no thread panicked").clone();
    println!(
        "{name}: {states} states, {steps} steps, depth {}, {} ends, {:.1} s",
        checker.max_depth(),
        ends.len(),
        started.elapsed().as_secs_f64()
    );
    report_failures(name, &checker);
    for property in seen {
        assert!(checker.discovery(property).is_some(), "{name}: never seen: {property}");
    }
    assert!(steps < limit, "{name}: stopped at {states} states");
    Explored { states, ends }
}

/// Panics with the way to a state in which a property does not hold.
fn report_failures(name: &str, checker: &impl Checker<Scenario>) {
    for (property, path) in checker.discoveries() {
        if checker.model().property(property).expectation.discovery_is_failure() {
            println!("{:#?}", path.last_state());
            for action in path.into_actions() {
                println!("  {action:?}");
            }
            panic!("{name}: not so: {property}");
        }
    }
}

/// Looks for a state in which a property does not hold: a certain one, or any. Breadth first, so that the way there is short.
/// Panics if there is none within `limit` steps.
pub fn find(name: &str, scenario: Scenario, property: Option<&'static str>, limit: usize) {
    let started = Instant::now();
    let wanted = match property {
        Some(property) => HasDiscoveries::AnyOf([property].into()),
        None => HasDiscoveries::AnyFailures,
    };
    let checker = scenario
        .checker()
        .threads(1)
        .finish_when(wanted)
        .target_state_count(limit)
        .spawn_bfs()
        .join();
    let is_failure = |name: &'static str| checker.model().property(name).expectation.discovery_is_failure();
    let mut found = checker.discoveries().into_iter();
    let found = found.find(|(name, _)| property.map_or_else(|| is_failure(name), |property| property == *name));
    let (states, seconds) = (checker.unique_state_count(), started.elapsed().as_secs_f64());
    let Some((property, path)) = found else {
        panic!("{name}: nothing is found in {states} states");
    };
    println!("{name}: after {states} states, {seconds:.1} s, not so: {property}");
    for action in path.into_actions() {
        println!("  {action:?}");
    }
}

/// Walks at random, for so many steps in all. No property fails on the way.
pub fn walk(name: &str, scenario: Scenario, seed: u64, steps: usize) {
    let started = Instant::now();
    let walker = Walker(scenario.clone());
    let checker = scenario
        .checker()
        .threads(1)
        .target_state_count(steps)
        .target_max_depth(400)
        .spawn_simulation(seed, walker)
        .join();
    println!(
        "{name}: walked {} steps, the longest way {}, {:.1} s",
        checker.state_count(),
        checker.max_depth(),
        started.elapsed().as_secs_f64()
    );
    report_failures(name, &checker);
}

/// Chooses steps that change something. Faults are one in twelve, or all of them would happen before anything else has.
#[derive(Clone)]
struct Walker(Scenario);

impl Chooser<Scenario> for Walker {
    type State = StdRng;

    fn new_state(&self, seed: u64) -> StdRng {
        StdRng::seed_from_u64(seed)
    }

    fn choose_initial_state(&self, _: &mut StdRng, _: &[State]) -> usize {
        0
    }

    fn choose_action(&self, random: &mut StdRng, state: &State, actions: &[Happening]) -> usize {
        let wants_fault = random.random_range(0..12) == 0;
        let first = random.random_range(0..actions.len());
        let in_turn = || (0..actions.len()).map(|next| (first + next) % actions.len());
        let changes = |&at: &usize| self.0.next_state(state, actions[at].clone()).is_some();
        let wanted = in_turn()
            .filter(|&at| actions[at].is_fault() == wants_fault)
            .find(changes);
        wanted.or_else(|| in_turn().find(changes)).unwrap_or(first)
    }
}
