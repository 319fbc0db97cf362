//! Definitions: a client that makes, changes and drops tables while others work, and looks for them on other nodes at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checkers::lists::Outcome;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

use super::client::{connect, outcome_of, text_of};
use super::{Done, Endpoints, History};

/// How long a change may wait for those who use a table.
const PATIENCE: Duration = Duration::from_secs(20);
/// Between two changes.
const PAUSE: Duration = Duration::from_millis(700);
/// Number of this client in the history, and of whoever looks for what it has done.
const CLIENT: usize = usize::MAX;
const LOOKER: usize = usize::MAX - 1;

/// Works until it is told to stop.
pub(super) async fn work(endpoints: Arc<Endpoints>, history: Arc<History>, stop: Arc<AtomicBool>) {
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        drop(endpoints.gate.read().await);
        tokio::time::sleep(PAUSE).await;
        let Some(client) = connect(&endpoints, &history).await else {
            continue;
        };
        number += 1;
        let made = |is_made| Done::Table { number, is_made };
        let statements = [
            (
                format!(
                    "CREATE TABLE side{number} (id int PRIMARY KEY, doc jsonb);
                     INSERT INTO side{number} VALUES (1, '{{}}')"
                ),
                made(true),
            ),
            (
                format!("ALTER TABLE ledger ADD COLUMN extra{number} int DEFAULT {number}"),
                Done::Define,
            ),
            (format!("ALTER TABLE ledger DROP COLUMN extra{number}"), Done::Define),
            (format!("DROP TABLE side{number}"), made(false)),
        ];
        for (statement, done) in statements {
            let is_seen = matches!(done, Done::Table { .. });
            if !change(&client, &history, &statement, done).await {
                break;
            }
            if is_seen {
                look(&endpoints, &history, number).await;
            }
        }
    }
}

async fn change(client: &Client, history: &History, statement: &str, done: Done) -> bool {
    let began = history.now();
    let answer = tokio::time::timeout(PATIENCE, client.batch_execute(statement)).await;
    let outcome = match &answer {
        Ok(Ok(())) => Outcome::Committed,
        Ok(Err(error)) => {
            history.note_error(&format!("define: {}", text_of(error)));
            outcome_of(error, true)
        }
        Err(_) => {
            history.note_error("define: no answer");
            Outcome::Unknown
        }
    };
    history.note(CLIENT, began, outcome, done);
    outcome == Outcome::Committed
}

/// Looks for a table, with its row, on whatever node answers.
async fn look(endpoints: &Endpoints, history: &History, number: u64) {
    let Some(client) = connect(endpoints, history).await else {
        return;
    };
    let began = history.now();
    let read = format!("SELECT id FROM side{number}");
    let is_there = match tokio::time::timeout(PATIENCE, client.query(&read, &[])).await {
        Ok(Ok(rows)) => rows.len() == 1,
        Ok(Err(error)) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => false,
        Ok(Err(error)) => return history.note_error(&format!("look: {}", text_of(&error))),
        Err(_) => return history.note_error("look: no answer"),
    };
    history.note(LOOKER, began, Outcome::Committed, Done::Look { number, is_there });
}
