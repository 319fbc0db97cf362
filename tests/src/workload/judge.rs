//! Judge: what is there in the end, against what clients were told.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use checkers::lists::{self, Outcome};
use checkers::{counters, definitions, skew, sums, writes};
use tokio_postgres::Client;

use super::works::numbers;
use super::{ACCOUNTS, BALANCE, Done, History, PATHS};

/// What clients did, by kind and outcome.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    counts: BTreeMap<&'static str, [u64; 3]>,
    errors: BTreeMap<String, u64>,
}

impl Tally {
    /// Of a history.
    pub fn of(history: &History) -> Tally {
        let mut counts: BTreeMap<&'static str, [u64; 3]> = BTreeMap::new();
        for event in history.events() {
            counts.entry(event.done.kind()).or_default()[event.outcome as usize] += 1;
        }
        Tally {
            counts,
            errors: history.errors(),
        }
    }
}

impl std::fmt::Display for Tally {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (kind, [committed, aborted, unknown]) in &self.counts {
            writeln!(
                f,
                "  {kind:9} {committed:6} committed {aborted:5} aborted {unknown:4} unknown"
            )?;
        }
        for (error, count) in &self.errors {
            writeln!(f, "  {count:5} × {error}")?;
        }
        Ok(())
    }
}

/// Checks a history against what a connection shows, once nobody works any more.
///
/// # Errors
/// The first promise that was not kept.
pub async fn judge(client: &Client, history: &History) -> Result<Tally> {
    check_definitions(history)?;
    check_transfers(client, history).await?;
    check_lists(client, history).await?;
    check_counters(client, history).await?;
    check_pairs(client, history).await?;
    Ok(Tally::of(history))
}

fn check_definitions(history: &History) -> Result<()> {
    let (mut changes, mut looks) = (Vec::new(), Vec::new());
    for event in history.events() {
        let (began, ended, outcome) = (event.began, event.ended, event.outcome);
        match event.done {
            Done::Table { number, is_made } => changes.push(definitions::Change {
                table: number,
                is_made,
                began,
                ended,
                outcome,
            }),
            Done::Look { number, is_there } => looks.push(definitions::Look {
                table: number,
                is_there,
                began,
                ended,
            }),
            _ => {}
        }
    }
    if let Err(wrong) = definitions::check(&changes, &looks) {
        bail!("definitions: {wrong:?}");
    }
    Ok(())
}

async fn check_transfers(client: &Client, history: &History) -> Result<()> {
    let mut transfers = BTreeMap::new();
    let mut readings = Vec::new();
    for event in history.events() {
        match event.done {
            Done::Transfer { id } => drop(transfers.insert(id as u64, event.outcome.into())),
            Done::Sum { balances } if event.outcome == Outcome::Committed => readings.push(balances),
            _ => {}
        }
    }
    let rows = client.query("SELECT id FROM ledger", &[]).await?;
    let found = rows.iter().map(|row| row.get::<_, i64>(0) as u64);
    if let Err(wrong) = writes::check(&transfers, found) {
        bail!("transfers: {wrong:?}");
    }
    let rows = client
        .query("SELECT (doc->>'balance')::bigint FROM account", &[])
        .await?;
    readings.push(rows.iter().map(|row| row.get(0)).collect());
    let expected = i128::from(ACCOUNTS) * i128::from(BALANCE);
    if let Err(wrong) = sums::check(expected, readings.iter().map(Vec::as_slice)) {
        bail!("balances: {wrong:?} instead of {expected}");
    }
    Ok(())
}

async fn check_lists(client: &Client, history: &History) -> Result<()> {
    let mut transactions = Vec::new();
    for event in history.events() {
        if let Done::Lists { steps } = event.done {
            transactions.push(lists::Transaction {
                began: event.began,
                ended: event.ended,
                outcome: event.outcome,
                steps,
            });
        }
    }
    let mut last = BTreeMap::new();
    for row in client.query("SELECT id, doc FROM list", &[]).await? {
        let (id, document): (i32, serde_json::Value) = (row.get(0), row.get(1));
        for path in PATHS {
            last.insert(format!("{id}/{path}"), numbers(&document[path]));
        }
    }
    if let Err(anomaly) = lists::check(&transactions, &last) {
        bail!("lists: {}", lists::explain(&transactions, &anomaly));
    }
    Ok(())
}

async fn check_counters(client: &Client, history: &History) -> Result<()> {
    let mut found = BTreeMap::new();
    for row in client.query("SELECT id, doc FROM counter", &[]).await? {
        let (id, document): (i32, serde_json::Value) = (row.get(0), row.get(1));
        for path in PATHS {
            found.insert(format!("{id}/{path}"), document[path].as_u64().unwrap_or_default());
        }
    }
    let events = history.events();
    let additions = events.iter().filter_map(|event| match &event.done {
        Done::Count { key } => Some((key.as_str(), event.outcome.into())),
        _ => None,
    });
    if let Err(wrong) = counters::check(additions, &found) {
        bail!("counters: {wrong:?}");
    }
    Ok(())
}

async fn check_pairs(client: &Client, history: &History) -> Result<()> {
    let rows = client
        .query("SELECT sum(amount)::bigint FROM pair GROUP BY id", &[])
        .await?;
    let last: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
    let events = history.events();
    let readings = events.iter().filter_map(|event| match &event.done {
        Done::Pairs { sums } => Some(sums.as_slice()),
        _ => None,
    });
    if let Err(overdrawn) = skew::check(readings.chain([last.as_slice()])) {
        bail!("write skew: {overdrawn:?}");
    }
    Ok(())
}
