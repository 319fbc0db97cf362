//! Told: explores what a variable says, so that a question about the protocol costs no new test.
//!
//! ```text
//! CAMBIUM_MODEL='transfers crashes=1 changes=1' cargo test -p txn --test verification -- told --ignored --nocapture
//! ```
//!
//! First a scenario; then, in any order, faults with their number, `only=0,2` (some of its transactions), `whole` or `some`
//! (without reductions, or with some), `off=Epoch` (a rule), `find` (stop where something fails), `walk=1000000` (random
//! steps), `limit=5000000` (steps before it gives up).

use super::rules::Rule;
use super::scenario::{self, Reductions, Scenario};
use super::search::{explore, find, walk};

#[test]
#[ignore = "explores what CAMBIUM_MODEL says"]
fn told() {
    let text = std::env::var("CAMBIUM_MODEL").unwrap_or_else(|_| "transfers".to_owned());
    let mut words = text.split_whitespace();
    let name = words.next().unwrap_or_default();
    let all = scenario::all();
    let named = all.into_iter().find(|(known, _)| *known == name);
    let mut scenario: Scenario = named.expect("a scenario of scenario::all").1.reduced(Reductions::All);
    let (mut limit, mut steps, mut is_search) = (50_000_000, None, false);
    for word in words {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        let count = || value.parse::<usize>().expect("a number");
        let faults = &mut scenario.faults;
        match key {
            "crashes" => faults.crashes = count() as u8,
            "changes" => faults.changes = count() as u8,
            "rejections" => faults.rejections = count() as u8,
            "losses" => faults.losses = count() as u8,
            "cancels" => faults.cancels = count() as u8,
            "early_questions" => faults.early_questions = count() as u8,
            "duplicates" => faults.duplicates = count() as u8,
            "late_locks" => faults.late_locks = count() as u8,
            "whole" => scenario.reductions = Reductions::None,
            "some" => scenario.reductions = Reductions::Some,
            "find" => is_search = true,
            "limit" => limit = count(),
            "walk" => steps = Some(count()),
            "off" => {
                let rule = Rule::ALL.into_iter().find(|rule| format!("{rule:?}") == value);
                scenario = scenario.without(rule.expect("a rule of rules::Rule"));
            }
            "only" => {
                let chosen = value.split(',').map(|at| at.parse().expect("a number"));
                scenario = scenario.only(&chosen.collect::<Vec<_>>());
            }
            _ => panic!("unknown word: {word}"),
        }
    }
    match steps {
        Some(steps) => walk(&text, scenario, 1, steps),
        None if is_search => find(&text, scenario, None, limit),
        None => drop(explore(&text, scenario, &[], limit)),
    }
}
