//! Runs one history per seed until enough statements have run, reports failures, and prints a summary.

use std::collections::BTreeMap;
use std::fmt::Write;

use anyhow::{Result, ensure};
use tests::amount;
use tests::postgres::Postgres;

use crate::generate::Generator;
use crate::history::{SessionId, Step};
use crate::run::{Run, Stop, Tally};
use crate::servers::{Node, PLAIN, pairing};
use crate::shrink::shrink;
use crate::template::Dialect;

/// A number of histories on consecutive seeds.
pub struct Campaign {
    pub first_seed: u64,
    /// Statements to run at least.
    pub statements: u64,
    /// Steps of one history.
    pub history_statements: usize,
}

/// A history that ends in an unexplained difference.
struct Failure {
    history: Vec<Step>,
    kind: String,
    /// The history as SQL, and the two answers.
    report: String,
}

impl Campaign {
    /// Runs it.
    ///
    /// # Errors
    /// If there is an unexplained difference, or a server cannot be started.
    pub fn run(&self) -> Result<()> {
        if tests::is_client_missing("pg_dump") || tests::is_client_missing("psql") {
            return Ok(());
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let Some(server) = runtime.block_on(Postgres::start())? else {
            return Ok(());
        };
        let mut postgres = Node::postgres(server.port())?;
        let without = std::env::var("CAMBIUM_WITHOUT").unwrap_or_default();
        let without: Vec<&str> = without.split_terminator(',').collect();
        let (mut tally, mut failures, mut seed) = (Tally::default(), 0, self.first_seed);
        while tally.statements < self.statements && failures < amount("CAMBIUM_FAILURES", 1) {
            let (variant, dialect) = pairing(seed);
            let mut subject = Node::cambium(variant)?;
            let mut twin = (dialect == Dialect::Cambium)
                .then(|| Node::cambium(PLAIN))
                .transpose()?;
            let reference = twin.as_mut().unwrap_or(&mut postgres);
            let run = Run::new(&mut subject, reference, &mut tally)?;
            if let Some(failure) = self.explore(seed, &without, run) {
                failures += 1;
                let (kind, step) = (&failure.kind, failure.history.len());
                println!(
                    "\n-- CAMBIUM_SEED={seed}, step {step}: {kind}\n-- subject {variant:?}, reference {dialect:?}"
                );
                if let Some(panic) = subject.panic() {
                    println!("-- {panic}");
                }
                println!("{}", minimal(failure, &mut subject, reference).report);
            }
            println!("-- seed {seed} done, {} statements so far", tally.statements);
            seed = seed.wrapping_add(1);
        }
        print_summary(&tally, seed.wrapping_sub(self.first_seed));
        ensure!(failures == 0, "{failures} histories end in an unexplained difference");
        Ok(())
    }

    /// Generates a history while it runs.
    fn explore(&self, seed: u64, without: &[&str], mut run: Run<'_>) -> Option<Failure> {
        let mut generator = Generator::new(seed, without);
        let mut history = Vec::new();
        let mut is_last = false;
        while !is_last {
            is_last = history.len() >= self.history_statements;
            let steps = match is_last {
                // Dumps are dear, and the one with the most to lose is the last.
                true if seed % 8 == 1 && !without.contains(&"dump") => {
                    vec![Step::Dump, Step::CompareTables, Step::Check]
                }
                true => vec![Step::CompareTables, Step::Check],
                false => generator.next_steps(|session| run.is_open(session)),
            };
            for step in steps {
                let result = run.step(&step);
                if let Ok(false) = result {
                    generator.has_failed(&step);
                }
                history.push(step);
                if let Err(stop) = result {
                    return failure(stop, history, &run);
                }
            }
        }
        None
    }
}

fn failure(stop: Stop, history: Vec<Step>, run: &Run<'_>) -> Option<Failure> {
    let Stop::Differs { kind, detail } = stop else {
        return None;
    };
    let mut sessions = run.transcript.iter().filter_map(|(session, _)| *session);
    let has_sessions = sessions.any(|session| session != SessionId::OWNER);
    let mut report = String::new();
    for (session, line) in &run.transcript {
        let label = session
            .filter(|_| has_sessions)
            .map(|id| format!("/* session {} */ ", id.0));
        let _ = writeln!(report, "{}{line}", label.unwrap_or_default());
    }
    for line in detail.lines() {
        let _ = writeln!(report, "-- {line}");
    }
    Some(Failure { history, kind, report })
}

/// Shrinks a failure as far as `CAMBIUM_SHRINK_RUNS` replays allow.
fn minimal(mut best: Failure, subject: &mut Node, reference: &mut Node) -> Failure {
    let mut runs = 0..amount("CAMBIUM_SHRINK_RUNS", 500);
    shrink(best.history.clone(), &mut |history| {
        runs.next()?;
        let Some(found) = replay(history, subject, reference).filter(|found| found.kind == best.kind) else {
            return Some(false);
        };
        best = found;
        Some(true)
    });
    best
}

fn replay(history: &[Step], subject: &mut Node, reference: &mut Node) -> Option<Failure> {
    // The last history may have ended the server.
    if subject.connect().is_err() {
        subject.kill();
    }
    let mut tally = Tally::default();
    let mut run = Run::new(subject, reference, &mut tally).ok()?;
    let stop = history.iter().find_map(|step| run.step(step).err())?;
    failure(stop, history.to_vec(), &run)
}

fn print_summary(tally: &Tally, histories: u64) {
    let failed: u64 = tally.errors.values().sum();
    println!("{} statements in {histories} histories", tally.statements);
    println!("{} waited on both servers", tally.waits);
    println!("{failed} failed on both: {:?}", tally.errors);
    println!("explained differences: {:?}", tally.rules);
    let mut unsupported = BTreeMap::<String, u64>::new();
    for (message, count) in &tally.unsupported {
        *unsupported.entry(message.replace(char::is_numeric, "")).or_default() += count;
    }
    for (message, count) in unsupported {
        println!("{count:>8} × 0A000 {message}");
    }
}
