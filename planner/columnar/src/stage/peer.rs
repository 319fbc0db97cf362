//! Peer: a node that takes part in a query, and the batches that come from there.

use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use tokio::runtime::Handle;
use txn::{Transport, TransportError};

use super::message::{Answer, Ask, Counts, SERVICE, decode, encode, unpack};
use crate::turns::Sink;
use crate::{SqlError, SqlResult, SqlState};

/// Time between two looks whether a node is there that has not answered yet.
const GREETING_PAUSE: Duration = Duration::from_millis(500);

/// How long it may take to say so.
const SILENCE_MAX: Duration = Duration::from_millis(1500);

/// A node that takes part in a query; it may be this one.
#[derive(Clone)]
pub(super) struct Peer {
    transport: Arc<dyn Transport>,
    node: u64,
}

impl Peer {
    pub(super) fn new(transport: &Arc<dyn Transport>, node: u64) -> Self {
        Self {
            transport: transport.clone(),
            node,
        }
    }

    /// Asks, and waits for the answer as long as the node says that it is there.
    pub(super) async fn ask(&self, ask: &Ask) -> Result<Answer, TransportError> {
        let body = match encode(ask) {
            Ok(body) => body,
            Err(error) => return Ok(Answer::Failed(error)),
        };
        let answer = tokio::select! {
            answer = self.transport.ask(self.node, SERVICE, body) => answer,
            silent = self.silence() => Err(silent),
        };
        read(answer)
    }

    /// Waits until a node does not even say that it is there: it may take long to answer, but not for that. Its connection
    /// counts as lost much later, when the server would not repeat the statement any more.
    async fn silence(&self) -> TransportError {
        loop {
            tokio::time::sleep(GREETING_PAUSE).await;
            let Ok(greeting) = encode(&Ask::Greet) else { continue };
            let greeted = self.transport.ask(self.node, SERVICE, greeting);
            if !matches!(tokio::time::timeout(SILENCE_MAX, greeted).await, Ok(Ok(_))) {
                return TransportError::Unreachable(format!("node {} is silent", self.node));
            }
        }
    }

    /// Takes the batches of a run, from the question that begins it on; of this schema, or of that which they come with. Gives
    /// what was scanned for them, or `None` if the node has begun nothing.
    ///
    /// # Errors
    /// What the run raised; 40001 if the node is lost in the middle of it.
    pub(super) async fn draw(
        &self,
        mut ask: Ask,
        schema: Option<&SchemaRef>,
        batches: &Sink,
    ) -> SqlResult<Option<Counts>> {
        let mut rest = Rest {
            peer: self,
            number: None,
        };
        loop {
            let answer = match self.ask(&ask).await {
                Ok(answer) => answer,
                Err(error) if rest.number.is_none() => {
                    tracing::info!(node = self.node, %error, "a node takes no part in a query");
                    return Ok(None);
                }
                Err(error) => {
                    tracing::info!(node = self.node, %error, "a node is lost in the middle of a query");
                    return Err(self.lost());
                }
            };
            match answer {
                Answer::Some(number, bytes) => {
                    rest.number = Some(number);
                    for batch in unpack(schema, &bytes)? {
                        if batches.send(batch).await.is_err() {
                            return Ok(Some((0, 0)));
                        }
                    }
                    ask = Ask::Next(number);
                }
                Answer::Last(bytes, scanned, removed) => {
                    rest.number = None;
                    for batch in unpack(schema, &bytes)? {
                        if batches.send(batch).await.is_err() {
                            break;
                        }
                    }
                    return Ok(Some((scanned, removed)));
                }
                Answer::NotHere => return Ok(None),
                Answer::Failed(error) => return Err(self.raised(error)),
                Answer::Done | Answer::Counts(_) => return Err(unexpected()),
            }
        }
    }

    /// What the statement ends with if the node answers with an error.
    pub(super) fn raised(&self, error: SqlError) -> SqlError {
        // The node shuts down: this one does not.
        match error.code() == SqlState::ADMIN_SHUTDOWN {
            true => self.lost(),
            false => error,
        }
    }

    /// What the statement ends with if the node is gone.
    pub(super) fn lost(&self) -> SqlError {
        again(format!("node {} was lost while it took part in the query", self.node))
    }
}

/// What a node has answered; an error only if it is not there.
fn read(answer: Result<Bytes, TransportError>) -> Result<Answer, TransportError> {
    match answer {
        Ok(answer) => Ok(decode(&answer).unwrap_or_else(Answer::Failed)),
        // It would not do better the next time: a message is too large.
        Err(TransportError::Failed(reason)) => {
            let message = "nodes cannot tell each other what the query needs";
            let error = SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
            Ok(Answer::Failed(error.detail(reason)))
        }
        Err(lost @ TransportError::Unreachable(_)) => Err(lost),
    }
}

/// What a node says that is asked for what it has given up.
pub(super) fn forgotten() -> SqlError {
    again("a node gave up its part of the query, because nobody asked for it".to_owned())
}

fn again(message: String) -> SqlError {
    SqlError::new(SqlState::SERIALIZATION_FAILURE, message).hint("Run the query again.")
}

/// What a node says that was asked something else.
pub(super) fn unexpected() -> SqlError {
    SqlError::new(SqlState::INTERNAL_ERROR, "a node answered what it was not asked")
}

/// What a node has still to give, if somebody wants it.
struct Rest<'p> {
    peer: &'p Peer,
    number: Option<u64>,
}

impl Drop for Rest<'_> {
    fn drop(&mut self) {
        let (Some(number), Ok(runtime)) = (self.number, Handle::try_current()) else {
            return;
        };
        let peer = self.peer.clone();
        runtime.spawn(async move {
            // If it does not hear of it, it gives up by itself.
            let _ = peer.ask(&Ask::End(number)).await;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_refuses_is_not_lost() {
        let refused = read(Err(TransportError::Failed("an answer is too large".into())));
        let Ok(Answer::Failed(error)) = refused else {
            panic!("{refused:?}")
        };
        assert_eq!(error.code(), SqlState::PROGRAM_LIMIT_EXCEEDED);
        assert!(read(Err(TransportError::Unreachable("the connection is lost".into()))).is_err());
    }
}
