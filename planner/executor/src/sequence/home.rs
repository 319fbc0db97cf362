//! Home of sequences: other nodes ask the home for values, so that sessions see them in one order wherever they are.
//!
//! A request that is repeated because its answer was lost skips a value, as a crash does.

use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use txn::{Node, Service, ServiceId, TransportError, TxnError};

use super::{State, corrupted};
use crate::Executor;
use crate::catalog::Sequence;
use crate::{SqlError, SqlResult, SqlState};

/// The service that answers.
const SERVICE: ServiceId = ServiceId(30);
/// How long a home is looked for.
const PATIENCE: Duration = Duration::from_secs(10);

/// What is asked of a sequence.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum What {
    /// The next value.
    Next,
    /// The state, and how many values are reserved.
    Row,
    /// This state from now on.
    Set(State),
}

/// A question, with the sequence's parameters: the home may not know yet what the asker's transaction has made.
#[derive(Debug, Serialize, Deserialize)]
struct Ask {
    sequence: u32,
    parameters: Sequence,
    what: What,
}

/// An answer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    /// `None`: there is no further value.
    Next(Option<i64>),
    Row((i64, bool), i64),
    Set,
    Failed(TxnError),
}

/// Asks the home.
pub(super) async fn ask(node: &Node, sequence: u32, parameters: &Sequence, what: What) -> SqlResult<Answer> {
    let ask = Ask {
        sequence,
        parameters: parameters.clone(),
        what,
    };
    let body = serde_json::to_vec(&ask).map_err(|error| SqlError::new(SqlState::INTERNAL_ERROR, error.to_string()))?;
    let answer = node.ask_home(SERVICE, body.into(), PATIENCE).await?;
    match serde_json::from_slice(&answer).map_err(|_| corrupted())? {
        Answer::Failed(error) => Err(error.into()),
        answer => Ok(answer),
    }
}

struct Home(Weak<Executor>);

/// Begins to answer other nodes.
pub(crate) fn serve(executor: &Arc<Executor>) {
    executor.node.serve(SERVICE, Arc::new(Home(Arc::downgrade(executor))));
}

#[async_trait]
impl Service for Home {
    async fn answer(&self, _: u64, body: Bytes) -> Result<Bytes, TransportError> {
        let executor = self.0.upgrade();
        let executor = executor.ok_or_else(|| TransportError::Unreachable("the node is shutting down".into()))?;
        let term = executor.node.home_term();
        let term = term.ok_or_else(|| TransportError::Unreachable("another node is the home".into()))?;
        let failed = |error: serde_json::Error| TransportError::Failed(error.to_string());
        let ask: Ask = serde_json::from_slice(&body).map_err(failed)?;
        let answer = executor
            .sequences
            .answer_here(term, ask.sequence, &ask.parameters, ask.what)
            .await;
        let answer = answer.unwrap_or_else(Answer::Failed);
        Ok(serde_json::to_vec(&answer).map_err(failed)?.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Ask>()
            .of::<Answer>()
            .check("src/sequence/golden_messages.txt");
    }
}
