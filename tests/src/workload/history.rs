//! History: what clients did, when, and what they were told.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use checkers::lists::{Outcome, Step};
use parking_lot::Mutex;

use crate::PATIENCE;

/// What a client did.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "what the fields are is said where the variant is")]
pub enum Done {
    /// Money moved, and a row with this number written to the ledger.
    Transfer { id: i64 },
    /// Lists read and appended to.
    Lists { steps: Vec<Step> },
    /// One added to a path.
    Count { key: String },
    /// Taken from, or given to, one side of a pair.
    Withdraw,
    /// All balances read, as they were.
    Sum { balances: Vec<i64> },
    /// Both sides of each pair read, as they were.
    Pairs { sums: Vec<i64> },
    /// A table with this number made, or dropped.
    Table { number: u64, is_made: bool },
    /// Another definition changed.
    Define,
    /// Such a table looked for, with its row, on whatever node answered.
    Look { number: u64, is_there: bool },
}

impl Done {
    /// What kind of work it is.
    pub fn kind(&self) -> &'static str {
        match self {
            Done::Transfer { .. } => "transfer",
            Done::Lists { .. } => "append",
            Done::Count { .. } => "count",
            Done::Withdraw => "withdraw",
            Done::Sum { .. } => "sum",
            Done::Pairs { .. } => "pairs",
            Done::Table { .. } | Done::Define => "define",
            Done::Look { .. } => "look",
        }
    }
}

/// One transaction of a client.
#[derive(Clone, Debug)]
pub struct Event {
    /// Which client.
    pub client: usize,
    /// When it was begun, in nanoseconds since the history began.
    pub began: u64,
    /// When it was answered.
    pub ended: u64,
    /// With what.
    pub outcome: Outcome,
    /// What it was.
    pub done: Done,
}

/// Errors after which a client may try again. Not all of class 40: after 40003 it might do the same twice.
const RETRYABLE: [&str; 6] = ["40001", "40P01", "57P01", "57P03", "55P03", "53300"];

/// All that clients did.
pub struct History {
    start: Instant,
    /// In the order in which they ended.
    events: Mutex<Vec<Event>>,
    clients: Mutex<BTreeSet<usize>>,
    errors: Mutex<BTreeMap<String, u64>>,
    numbers: AtomicU64,
}

impl Default for History {
    fn default() -> History {
        History {
            start: Instant::now(),
            events: Mutex::default(),
            clients: Mutex::default(),
            errors: Mutex::default(),
            numbers: AtomicU64::new(1),
        }
    }
}

impl History {
    /// The time, in nanoseconds since it began.
    pub fn now(&self) -> u64 {
        self.start.elapsed().as_nanos() as u64
    }

    /// A number nobody else has.
    pub fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Adds what a client did, which ends now.
    pub fn note(&self, client: usize, began: u64, outcome: Outcome, done: Done) {
        self.clients.lock().insert(client);
        let mut events = self.events.lock();
        events.push(Event {
            client,
            began,
            // Under the lock, so that they are in order.
            ended: self.now(),
            outcome,
            done,
        });
    }

    /// Counts an error by its text, without what differs each time.
    pub fn note_error(&self, text: &str) {
        let without_numbers = |word: &str| match is_code(word) {
            true => word.to_owned(),
            false => word.replace(|character: char| character.is_ascii_digit(), ""),
        };
        let text: Vec<String> = text.split(' ').map(without_numbers).collect();
        *self.errors.lock().entry(text.join(" ")).or_default() += 1;
    }

    /// How often which error came.
    pub fn errors(&self) -> BTreeMap<String, u64> {
        self.errors.lock().clone()
    }

    /// Those after which a client cannot just try again. One without a code is a connection that ended: it goes to another node.
    pub fn worse_errors(&self) -> Vec<String> {
        let is_allowed = |error: &String| code_of(error).is_none_or(|code| RETRYABLE.contains(&code));
        self.errors().into_keys().filter(|error| !is_allowed(error)).collect()
    }

    /// All events until now.
    pub fn events(&self) -> Vec<Event> {
        self.events.lock().clone()
    }

    /// The longest time in which one of the first so many clients got nothing done, of those that touch a span of time.
    pub fn longest_pause(&self, clients: usize, span: Range<u64>) -> Duration {
        let (events, mut last) = (self.events.lock(), BTreeMap::new());
        let committed = events
            .iter()
            .filter(|event| event.client < clients && event.outcome == Outcome::Committed);
        let pauses = committed.filter_map(|event| {
            let before = last.insert(event.client, event.ended)?;
            (event.ended > span.start && before < span.end).then_some(event.ended - before)
        });
        Duration::from_nanos(pauses.max().unwrap_or_default())
    }

    /// Waits until so many more transactions have committed.
    ///
    /// # Errors
    /// If commits stop.
    pub async fn await_commits(&self, count: usize) -> Result<()> {
        let mut next = self.events.lock().len();
        for _ in 0..count {
            let is_committed = |event: &Event| event.outcome == Outcome::Committed;
            let found = poll(|| self.events.lock()[next..].iter().position(is_committed)).await;
            next += 1 + found.with_context(|| format!("nothing commits: {:?}", self.errors()))?;
        }
        Ok(())
    }

    /// Waits until a transaction of each kind that writes has committed, so that every checker has something to check.
    ///
    /// # Errors
    /// If one kind never commits.
    pub async fn await_each_kind(&self) -> Result<()> {
        for kind in ["transfer", "append", "count", "withdraw", "define"] {
            let is_wanted = |event: &Event| event.outcome == Outcome::Committed && event.done.kind() == kind;
            let found = poll(|| self.events.lock().iter().position(is_wanted)).await;
            found.with_context(|| format!("no {kind} commits: {:?}", self.errors()))?;
        }
        Ok(())
    }

    /// Waits until each of the first so many clients has committed a transaction begun after a moment. Returns how long
    /// after the moment that was, for each.
    ///
    /// # Errors
    /// If one never does.
    pub async fn await_recovery(&self, moment: u64, clients: usize) -> Result<Vec<Duration>> {
        let of_all = || {
            let gaps = self.gaps_after(moment);
            (0..clients).map(|client| *gaps.get(&client)?).collect()
        };
        let gaps = poll(of_all).await;
        gaps.with_context(|| format!("clients do not succeed any more: {:?}", self.gaps_after(moment)))
    }

    /// As [`await_recovery`](Self::await_recovery), from now on and for all that have ever worked, the DDL client among
    /// them. Returns the longest wait.
    ///
    /// # Errors
    /// If one never succeeds.
    pub async fn await_everybody(&self) -> Result<Duration> {
        let moment = self.now();
        let gaps = poll(|| self.gaps_after(moment).into_values().collect::<Option<Vec<_>>>()).await;
        let gaps = gaps.with_context(|| format!("clients do not succeed any more: {:?}", self.gaps_after(moment)))?;
        Ok(gaps.into_iter().max().unwrap_or_default())
    }

    /// How long after a moment each client succeeded again with something it began after it; `None` if it has not.
    fn gaps_after(&self, moment: u64) -> BTreeMap<usize, Option<Duration>> {
        let mut gaps: BTreeMap<usize, Option<Duration>> =
            self.clients.lock().iter().map(|client| (*client, None)).collect();
        for event in self
            .events
            .lock()
            .iter()
            .rev()
            .take_while(|event| event.ended >= moment)
        {
            if event.outcome == Outcome::Committed && event.began >= moment {
                // The last one written is the first that happened.
                gaps.insert(event.client, Some(Duration::from_nanos(event.ended - moment)));
            }
        }
        gaps
    }
}

/// Calls a function until it returns something. `None` once the hang guard has run out.
async fn poll<T>(mut look: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let found = look();
        if found.is_some() || Instant::now() > deadline {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Whether a word is an SQLSTATE.
fn is_code(word: &str) -> bool {
    let is_part = |byte: u8| byte.is_ascii_digit() || byte.is_ascii_uppercase();
    word.len() == 5
        && word.bytes().all(is_part)
        && word.starts_with(|first: char| first.is_ascii_digit() || first == 'X')
}

/// The SQLSTATE in an error's text, if there is one.
fn code_of(text: &str) -> Option<&str> {
    text.split(' ').find(|word| is_code(word))
}
