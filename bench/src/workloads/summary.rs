//! Sets of queries, each alone with one client: their rates, the geometric mean and the worst.

use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::{Pair, Plan};
use crate::pgbench::{self, Length, Load, Script};
use crate::report::Report;

/// A query that answers faster than this is repeated for a second; a slower one runs three times.
const QUICK_SECONDS: f64 = 0.3;

/// Measures named queries, and reports them under the name of their set.
pub(super) fn compare(
    plan: &Plan,
    pair: &Pair,
    set: &str,
    queries: &[(String, String)],
    report: &mut Report,
) -> Result<()> {
    let mut all = Vec::new();
    for (name, query) in queries {
        let rates = measure(plan, pair, query).with_context(|| name.clone())?;
        report.pairs(&format!("{set}: {name}"), "/s", rates.clone(), true, None);
        all.push(rates);
    }
    let of_round = |round: usize| all.iter().map(move |rates| rates[round]);
    let mean = |round: usize| {
        let logs = of_round(round).fold((0.0, 0.0), |sums, rates| (sums.0 + rates.0.ln(), sums.1 + rates.1.ln()));
        ((logs.0 / all.len() as f64).exp(), (logs.1 / all.len() as f64).exp())
    };
    let worst = |round: usize| of_round(round).min_by(|a, b| (a.1 / a.0).total_cmp(&(b.1 / b.0)));
    let (means, worsts) = ((0..plan.rounds).map(mean), (0..plan.rounds).filter_map(worst));
    report.pairs(&format!("{set}: geometric mean"), "/s", means.collect(), true, None);
    report.pairs(&format!("{set}: worst"), "/s", worsts.collect(), true, None);
    Ok(())
}

/// The rates of both servers in each round.
fn measure(plan: &Plan, pair: &Pair, query: &str) -> Result<Vec<(f64, f64)>> {
    let started = Instant::now();
    let (postgres, cambium) = (pair.postgres.sql(query)?, pair.cambium.sql(query)?);
    ensure!(postgres == cambium, "the answers differ:\n{postgres}\nand\n{cambium}");
    let load = Load {
        length: match started.elapsed().as_secs_f64() < QUICK_SECONDS {
            true => Length::Seconds(1),
            false => Length::Transactions(3),
        },
        ..plan.load(1, "simple", Script::Text(query.into()))
    };
    let rate = |server| pgbench::run(server, &load).map(|run| run.rate);
    (0..plan.rounds)
        .map(|_| Ok((rate(&pair.postgres)?, rate(&pair.cambium)?)))
        .collect()
}
