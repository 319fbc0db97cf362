//! Client: one connection, to whatever node answers, and one transaction after the other on it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checkers::lists::Outcome;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, NoTls};

use super::works::{self, Attempt};
use super::{Clients, Endpoints, History};

/// How long a client waits for an answer before it goes to another node.
const PATIENCE: Duration = Duration::from_secs(20);
/// How long it waits for a connection.
const CONNECT_PATIENCE: Duration = Duration::from_secs(2);
/// Pause after a connection that was refused.
const PAUSE: Duration = Duration::from_millis(50);

/// Connects to one of the nodes.
pub(super) async fn connect(endpoints: &Endpoints, history: &History) -> Option<Client> {
    let (host, port) = endpoints.any()?;
    let database = endpoints.database;
    let parameters = format!("host={host} port={port} user=cambium dbname={database}");
    match tokio::time::timeout(CONNECT_PATIENCE, tokio_postgres::connect(&parameters, NoTls)).await {
        Ok(Ok((client, connection))) => {
            // An error of the connection reaches whoever waits for an answer.
            tokio::spawn(connection);
            Some(client)
        }
        Ok(Err(error)) => {
            history.note_error(&format!("connect: {}", text_of(&error)));
            None
        }
        Err(_) => {
            history.note_error("connect: no answer");
            None
        }
    }
}

/// An error in a line, with its code.
pub(super) fn text_of(error: &tokio_postgres::Error) -> String {
    match error.as_db_error() {
        Some(error) => format!("{} {}", error.code().code(), error.message()),
        None => error.to_string(),
    }
}

/// What an answer says of whether a transaction committed, if it was asked to.
pub(super) fn outcome_of(error: &tokio_postgres::Error, is_committing: bool) -> Outcome {
    outcome_of_code(error.code().map(SqlState::code), is_committing)
}

/// As [`outcome_of`], by the answer's code. Without one nobody has answered; 57P01 is about the server, and not about the commit
/// that it was asked for.
fn outcome_of_code(code: Option<&str>, is_committing: bool) -> Outcome {
    match code {
        None | Some("40003" | "08007" | "57P01") if is_committing => Outcome::Unknown,
        None | Some(_) => Outcome::Aborted,
    }
}

/// Works until it is told to stop.
pub(super) async fn work(
    number: usize,
    clients: Clients,
    endpoints: Arc<Endpoints>,
    history: Arc<History>,
    stop: Arc<AtomicBool>,
) {
    let mut dice = StdRng::seed_from_u64(clients.seed.wrapping_add(number as u64));
    let mut connected: Option<Client> = None;
    while !stop.load(Ordering::Relaxed) {
        drop(endpoints.gate.read().await);
        let Some(client) = connected.take().filter(|client| !client.is_closed()) else {
            connected = connect(&endpoints, &history).await;
            if connected.is_none() {
                tokio::time::sleep(PAUSE).await;
            }
            continue;
        };
        let attempt = Attempt::choose(&history, &mut dice);
        let began = history.now();
        let answer = tokio::time::timeout(PATIENCE, works::run(&attempt, &client)).await;
        let outcome = match &answer {
            Ok(Ok(())) => Outcome::Committed,
            Ok(Err(error)) => {
                history.note_error(&text_of(error));
                outcome_of(error, attempt.is_committing())
            }
            Err(_) => {
                history.note_error("no answer");
                match attempt.is_committing() {
                    true => Outcome::Unknown,
                    false => Outcome::Aborted,
                }
            }
        };
        // Who gave up leaves the connection as it is: the server ends what it finds open there.
        if answer.is_ok() {
            let is_clean = outcome == Outcome::Committed || client.batch_execute("ROLLBACK").await.is_ok();
            connected = Some(client).filter(|_| is_clean);
        }
        history.note(number, began, outcome, attempt.done());
        if !clients.pause_max.is_zero() {
            tokio::time::sleep(clients.pause_max.mul_f64(dice.random())).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_that_says_so_means_that_nothing_was_committed() {
        for code in [None, Some("40003"), Some("08007"), Some("57P01")] {
            assert_eq!(outcome_of_code(code, true), Outcome::Unknown, "{code:?}");
            assert_eq!(outcome_of_code(code, false), Outcome::Aborted, "{code:?}");
        }
        // A commit that had begun when it was cancelled is answered with 40003.
        for code in ["40001", "40P01", "57014", "57P03"] {
            assert_eq!(outcome_of_code(Some(code), true), Outcome::Aborted, "{code}");
        }
    }
}
