//! Shrinks a failing history: removes steps, moves them to one session and the simple protocol, and shortens their text.

use std::collections::HashMap;

use crate::history::{Protocol, SessionId, Step};

/// Tells whether a history still fails, or `None` to end the search.
type Fails<'f> = &'f mut dyn FnMut(&[Step]) -> Option<bool>;

/// Returns a history that still fails, and from which no step or choice can be removed by itself.
pub fn shrink(mut history: Vec<Step>, fails: Fails<'_>) -> Vec<Step> {
    // Most steps are queries, and few failures need an earlier one.
    let is_read = |step: &Step| matches!(step, Step::Run(_, statement) if statement.effect.is_read());
    let mut reads: Vec<bool> = history.iter().map(is_read).collect();
    if let Some(last) = reads.last_mut() {
        *last = false;
    }
    let without_reads = remove_steps(&history, &reads);
    if without_reads.len() < history.len() && fails(&without_reads) == Some(true) {
        history = without_reads;
    }
    loop {
        let before = history.clone();
        history = apply_most(&history, history.len(), remove_steps, fails);
        history = apply_most(&history, 2 * history.len(), simplify_steps, fails);
        history = apply_most(
            &history,
            shorten_texts(&history, &[]).1,
            |all, on| shorten_texts(all, on).0,
            fails,
        );
        if history == before {
            return history;
        }
    }
}

/// Applies as many of `count` edits as keep the failure: tries them in ever smaller runs, the last ones first.
fn apply_most(history: &[Step], count: usize, edit: fn(&[Step], &[bool]) -> Vec<Step>, fails: Fails<'_>) -> Vec<Step> {
    let (mut applied, mut best) = (vec![false; count], history.to_vec());
    let mut width = count.next_power_of_two();
    while width > 0 {
        for start in (0..count).step_by(width).rev() {
            let mut tried = applied.clone();
            tried[start..count.min(start + width)].fill(true);
            if tried == applied {
                continue;
            }
            let candidate = edit(history, &tried);
            match if candidate == best {
                Some(true)
            } else {
                fails(&candidate)
            } {
                Some(true) => (applied, best) = (tried, candidate),
                Some(false) => {}
                None => return best,
            }
        }
        width /= 2;
    }
    best
}

fn remove_steps(history: &[Step], removed: &[bool]) -> Vec<Step> {
    let kept = history.iter().zip(removed).filter(|(_, is_removed)| !**is_removed);
    kept.map(|(step, _)| step.clone()).collect()
}

/// The first half of the edits chooses the simple protocol, and the second half the first session.
fn simplify_steps(history: &[Step], edits: &[bool]) -> Vec<Step> {
    let mut history = history.to_vec();
    let (is_simple, is_moved) = edits.split_at(history.len());
    for (index, step) in history.iter_mut().enumerate() {
        if let Step::Run(_, statement) = step
            && is_simple[index]
        {
            statement.protocol = Protocol::Simple;
        }
        if let Step::Run(session, _) | Step::Begin(session, _) = step
            && is_moved[index]
        {
            *session = SessionId::OWNER;
        }
    }
    history
}

/// Shortens the choices that `edits` selects, and counts all. Choices with one key are one edit.
fn shorten_texts(history: &[Step], edits: &[bool]) -> (Vec<Step>, usize) {
    let (mut count, mut keys) = (0, HashMap::new());
    let mut is_short = |key: &str| {
        let index = match key {
            "" => count,
            key => *keys.entry(key.to_owned()).or_insert(count),
        };
        count += usize::from(index == count);
        edits.get(index) == Some(&true)
    };
    let mut history = history.to_vec();
    for step in &mut history {
        if let Step::Run(_, statement) = step {
            statement.template = statement.template.shorten(&mut is_short);
        }
    }
    (history, count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Effect, Statement};
    use crate::template::{Dialect, choice, optional};

    fn step(session: usize, effect: Effect, text: &str) -> Step {
        Step::Run(SessionId(session), Statement::new(effect, text))
    }

    fn lines(history: &[Step]) -> Vec<String> {
        let line = |step: &Step| match step {
            Step::Run(session, statement) => format!("{} {}", session.0, statement.template.text(Dialect::Cambium)),
            other => format!("{other:?}"),
        };
        history.iter().map(line).collect()
    }

    #[test]
    fn only_the_steps_that_a_failure_needs_are_left() {
        let effect = |number| if number % 2 == 0 { Effect::Read } else { Effect::Write };
        let history = (0..1000).map(|number| step(0, effect(number), &number.to_string()));
        let needed = ["0 17", "0 400", "0 999"];
        let mut runs = 0;
        let shrunk = shrink(history.collect(), &mut |history| {
            runs += 1;
            let lines = lines(history);
            Some(needed.iter().all(|step| lines.iter().any(|line| line == step)))
        });
        assert_eq!(lines(&shrunk), needed);
        assert!(runs < 100, "{runs} runs");
    }

    #[test]
    fn a_column_goes_from_all_statements_at_once() {
        let (b, c) = (choice("b", " b", ""), choice("c", " c", ""));
        let history = vec![
            step(0, Effect::Definition, &format!("create a{b}{c}")),
            step(0, Effect::Write, &format!("insert a{b}{c}{}", optional(" returning"))),
        ];
        let shrunk = shrink(history, &mut |history| match lines(history).as_slice() {
            [create, insert] => {
                let is_valid = create.contains(" b") == insert.contains(" b");
                Some(is_valid && create.contains(" c") && insert.contains(" c"))
            }
            _ => Some(false),
        });
        assert_eq!(lines(&shrunk), ["0 create a c", "0 insert a c"]);
    }

    #[test]
    fn a_second_session_stays_only_if_it_is_needed() {
        let history = vec![step(1, Effect::Write, "a"), Step::Crash, step(2, Effect::Write, "b")];
        let shrunk = shrink(history, &mut |history| {
            let lines = lines(history);
            Some(lines.iter().any(|line| line.ends_with(" a")) && lines.contains(&"2 b".to_owned()))
        });
        assert_eq!(lines(&shrunk), ["0 a", "2 b"]);
    }
}
