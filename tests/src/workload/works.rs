//! Works: the transactions of clients.

use std::sync::atomic::{AtomicBool, Ordering};

use checkers::lists::Step;
use parking_lot::Mutex;
use rand::Rng;
use rand::rngs::StdRng;
use tokio_postgres::{Client, Error};

use super::{ACCOUNTS, DOCUMENTS, Done, History, PAIRS, PATHS};

/// What a client is at.
pub(super) struct Attempt {
    work: Work,
    is_committing: AtomicBool,
    /// What it has seen so far.
    seen: Mutex<Vec<i64>>,
    steps: Mutex<Vec<Step>>,
}

enum Work {
    Transfer { id: i64, from: i32, to: i32, amount: i32 },
    Lists(Vec<ListStep>),
    Count { id: i32, path: &'static str },
    Withdraw { id: i32, side: i32, amount: i32 },
    Sum,
    Pairs,
}

struct ListStep {
    id: i32,
    path: &'static str,
    /// What is appended; nothing if it is only read.
    value: Option<u64>,
}

impl ListStep {
    fn key(&self) -> String {
        format!("{}/{}", self.id, self.path)
    }
}

impl Attempt {
    /// Something to do.
    pub(super) fn choose(history: &History, dice: &mut StdRng) -> Attempt {
        let path = |dice: &mut StdRng| PATHS[dice.random_range(0..PATHS.len())];
        let work = match dice.random_range(0..20) {
            0..7 => {
                let from = dice.random_range(1..=ACCOUNTS);
                Work::Transfer {
                    id: history.number() as i64,
                    from,
                    to: 1 + (from + dice.random_range(0..ACCOUNTS - 1)) % ACCOUNTS,
                    amount: dice.random_range(1..10),
                }
            }
            7..12 => {
                let step_count = dice.random_range(1..5);
                let mut step = || ListStep {
                    id: dice.random_range(1..=DOCUMENTS),
                    path: path(dice),
                    value: dice.random_bool(0.5).then(|| history.number()),
                };
                Work::Lists((0..step_count).map(|_| step()).collect())
            }
            12..16 => Work::Count {
                id: dice.random_range(1..=DOCUMENTS),
                path: path(dice),
            },
            16..18 => Work::Withdraw {
                id: dice.random_range(1..=PAIRS),
                side: dice.random_range(0..2),
                amount: dice.random_range(20..90),
            },
            18 => Work::Sum,
            _ => Work::Pairs,
        };
        Attempt {
            work,
            is_committing: AtomicBool::new(false),
            seen: Mutex::default(),
            steps: Mutex::default(),
        }
    }

    /// Whether it has been asked to commit.
    pub(super) fn is_committing(&self) -> bool {
        self.is_committing.load(Ordering::Relaxed)
    }

    /// What was done, as far as it came.
    pub(super) fn done(self) -> Done {
        let seen = self.seen.into_inner();
        match self.work {
            Work::Transfer { id, .. } => Done::Transfer { id },
            Work::Lists(_) => Done::Lists {
                steps: self.steps.into_inner(),
            },
            Work::Count { id, path } => Done::Count {
                key: format!("{id}/{path}"),
            },
            Work::Withdraw { .. } => Done::Withdraw,
            Work::Sum => Done::Sum { balances: seen },
            Work::Pairs => Done::Pairs { sums: seen },
        }
    }

    async fn commit(&self, client: &Client) -> Result<(), Error> {
        self.is_committing.store(true, Ordering::Relaxed);
        client.batch_execute("COMMIT").await
    }

    /// A statement that commits by itself.
    async fn execute(&self, client: &Client, statement: &str) -> Result<(), Error> {
        self.is_committing.store(true, Ordering::Relaxed);
        client.batch_execute(statement).await
    }
}

/// Does it.
pub(super) async fn run(attempt: &Attempt, client: &Client) -> Result<(), Error> {
    match &attempt.work {
        Work::Transfer { id, from, to, amount } => {
            let move_money = format!(
                "BEGIN;
                 UPDATE account SET doc['balance'] = to_jsonb((doc->>'balance')::int - {amount}) WHERE id = {from};
                 UPDATE account SET doc['balance'] = to_jsonb((doc->>'balance')::int + {amount}) WHERE id = {to};
                 INSERT INTO ledger VALUES ({id}, 'transfer {id}', {from})"
            );
            client.batch_execute(&move_money).await?;
            attempt.commit(client).await
        }
        Work::Lists(steps) => append(attempt, client, steps).await,
        Work::Count { id, path } => {
            let add = format!("UPDATE counter SET doc['{path}'] = to_jsonb((doc['{path}'])::int + 1) WHERE id = {id}");
            attempt.execute(client, &add).await
        }
        Work::Withdraw { id, side, amount } => withdraw(attempt, client, (*id, *side), *amount).await,
        Work::Sum => {
            let rows = client
                .query("SELECT (doc->>'balance')::bigint FROM account", &[])
                .await?;
            *attempt.seen.lock() = rows.iter().map(|row| row.get(0)).collect();
            Ok(())
        }
        Work::Pairs => {
            let rows = client
                .query("SELECT sum(amount)::bigint FROM pair GROUP BY id", &[])
                .await?;
            *attempt.seen.lock() = rows.iter().map(|row| row.get(0)).collect();
            Ok(())
        }
    }
}

async fn append(attempt: &Attempt, client: &Client, steps: &[ListStep]) -> Result<(), Error> {
    client.batch_execute("BEGIN ISOLATION LEVEL SERIALIZABLE").await?;
    for step in steps {
        let ListStep { id, path, value } = step;
        match value {
            Some(value) => {
                // First: if it is never answered, it may have happened all the same.
                attempt.steps.lock().push(Step::Append(step.key(), *value));
                let append = format!("UPDATE list SET doc['{path}'] = doc['{path}'] || '{value}' WHERE id = {id}");
                client.batch_execute(&append).await?;
            }
            None => {
                let read = format!("SELECT doc['{path}'] FROM list WHERE id = {id}");
                let list: serde_json::Value = client.query_one(&read, &[]).await?.get(0);
                attempt.steps.lock().push(Step::Read(step.key(), numbers(&list)));
            }
        }
    }
    attempt.commit(client).await
}

/// A JSON array of numbers.
pub(super) fn numbers(list: &serde_json::Value) -> Vec<u64> {
    let members = list.as_array().map(Vec::as_slice).unwrap_or_default();
    members.iter().filter_map(serde_json::Value::as_u64).collect()
}

/// Takes from one side if both together have enough, otherwise fills it up: two that take from different sides at once must
/// not both believe what they read.
async fn withdraw(attempt: &Attempt, client: &Client, (id, side): (i32, i32), amount: i32) -> Result<(), Error> {
    client.batch_execute("BEGIN ISOLATION LEVEL SERIALIZABLE").await?;
    let sum = format!("SELECT sum(amount)::int FROM pair WHERE id = {id}");
    let both: i32 = client.query_one(&sum, &[]).await?.get(0);
    let change = if both >= amount { -amount } else { 100 };
    let update = format!("UPDATE pair SET amount = amount + {change} WHERE id = {id} AND side = {side}");
    client.batch_execute(&update).await?;
    attempt.commit(client).await
}
