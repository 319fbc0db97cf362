//! Sequences: values reserved durably through the meta group, handed out from memory.
//!
//! PostgreSQL logs 32 values ahead, so that most calls of nextval write nothing; a crash skips what was reserved. So do
//! we. Sequences are not transactional: a rolled back transaction does not give its values back. RESTART is: it gives the
//! sequence another state, as PostgreSQL gives it another file, and the definition says which is the sequence's.
//!
//! In a cluster the home has the reserved values, and other nodes ask it for each (`home`): a value is greater than every one
//! given before, whatever the sessions' nodes.

mod home;

use std::collections::HashMap;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use txn::{Node, TxnError};

use crate::catalog::Sequence;
use crate::{SqlError, SqlResult, SqlState};
use home::{Answer, What};

pub(crate) use home::serve;

/// Values reserved at once beyond the sequence's own CACHE.
const RESERVED_AHEAD: i64 = 32;

/// The sequences of a node.
pub struct Sequences {
    node: Arc<Node>,
    reserved: Mutex<HashMap<u32, Arc<tokio::sync::Mutex<Reserved>>>>,
}

/// Values of one sequence that are ours to hand out.
#[derive(Default)]
struct Reserved {
    /// The term this node was the home in; in another one they are worth nothing.
    term: u64,
    next: i64,
    count: i64,
    /// The sequence as it was then.
    steps: Steps,
}

/// What says which values follow each other: INCREMENT, MINVALUE, MAXVALUE.
type Steps = (i64, i64, i64);

fn steps(parameters: &Sequence) -> Steps {
    (parameters.increment, parameters.min, parameters.max)
}

/// Durable state of a sequence: the last value given away and whether it was given at all.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct State {
    last: i64,
    is_called: bool,
}

impl State {
    fn decode(bytes: &[u8]) -> Result<State, TxnError> {
        match <[u8; 9]>::try_from(bytes) {
            Ok(bytes) => {
                let (last, called) = bytes.split_at(8);
                let last = last.try_into().map(i64::from_be_bytes).map_err(|_| corrupted())?;
                Ok(State {
                    last,
                    is_called: called == [1],
                })
            }
            Err(_) => Err(corrupted()),
        }
    }

    fn encode(self) -> Vec<u8> {
        let mut bytes = self.last.to_be_bytes().to_vec();
        bytes.push(u8::from(self.is_called));
        bytes
    }
}

fn corrupted() -> TxnError {
    TxnError::Corrupted("the state of a sequence cannot be decoded".into())
}

impl Sequences {
    /// The sequences of a node.
    pub fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            reserved: Mutex::default(),
        }
    }

    fn reserved(&self, sequence: u32) -> Arc<tokio::sync::Mutex<Reserved>> {
        self.reserved.lock().entry(sequence).or_default().clone()
    }

    /// The next value.
    ///
    /// # Errors
    /// 2200H when a sequence without CYCLE is exhausted.
    pub async fn next(&self, sequence: u32, name: &str, parameters: &Sequence) -> SqlResult<i64> {
        let Answer::Next(next) = self.ask(sequence, parameters, What::Next).await? else {
            return Err(corrupted().into());
        };
        next.ok_or_else(|| {
            let (word, bound) = if parameters.increment > 0 {
                ("maximum", parameters.max)
            } else {
                ("minimum", parameters.min)
            };
            SqlError::new(
                SqlState("2200H"),
                format!("nextval: reached {word} value of sequence \"{name}\" ({bound})"),
            )
        })
    }

    /// The last value handed out and whether it was: what `SELECT last_value, is_called FROM sequence` shows.
    ///
    /// # Errors
    /// What reading it reports.
    pub async fn state(&self, sequence: u32, parameters: &Sequence) -> SqlResult<(i64, bool)> {
        Ok(self.row(sequence, parameters).await?.0)
    }

    /// As [`state`](Self::state), and how many values are reserved.
    ///
    /// # Errors
    /// What reading it reports.
    pub async fn row(&self, sequence: u32, parameters: &Sequence) -> SqlResult<((i64, bool), i64)> {
        match self.ask(sequence, parameters, What::Row).await? {
            Answer::Row(state, reserved) => Ok((state, reserved)),
            _ => Err(corrupted().into()),
        }
    }

    /// setval: the value, and whether the next call gives the one after it.
    ///
    /// # Errors
    /// 22003 outside of the sequence's bounds.
    pub async fn set(&self, sequence: u32, parameters: &Sequence, value: i64, is_called: bool) -> SqlResult<()> {
        if value < parameters.min || value > parameters.max {
            return Err(SqlError::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!(
                    "setval: value {value} is out of bounds for sequence ({}..{})",
                    parameters.min, parameters.max
                ),
            ));
        }
        let state = State { last: value, is_called };
        self.ask(sequence, parameters, What::Set(state)).await.map(drop)
    }

    /// Asks the home, which may be here.
    async fn ask(&self, sequence: u32, parameters: &Sequence, what: What) -> SqlResult<Answer> {
        let sequence = parameters.state.unwrap_or(sequence);
        match self.node.home_term() {
            Some(term) => Ok(self.answer_here(term, sequence, parameters, what).await?),
            None => home::ask(&self.node, sequence, parameters, what).await,
        }
    }

    /// Answers as the home of a term.
    async fn answer_here(
        &self,
        term: u64,
        sequence: u32,
        parameters: &Sequence,
        what: What,
    ) -> Result<Answer, TxnError> {
        let reserved = self.reserved(sequence);
        let mut reserved = reserved.lock().await;
        if reserved.term != term {
            *reserved = Reserved {
                term,
                ..Reserved::default()
            };
        }
        let steps = steps(parameters);
        if reserved.count > 0 && reserved.steps != steps {
            // It was altered: other values follow the last one that was handed out.
            let last = reserved.next - reserved.steps.0;
            let state = State { last, is_called: true };
            self.node.advance_sequence(sequence, &|_| Ok(state.encode())).await?;
            reserved.count = 0;
        }
        match what {
            What::Next => {
                if reserved.count == 0 {
                    let Some((next, count)) = self.reserve(sequence, parameters).await? else {
                        return Ok(Answer::Next(None));
                    };
                    *reserved = Reserved {
                        term,
                        next,
                        count,
                        steps,
                    };
                }
                let value = reserved.next;
                reserved.count -= 1;
                if reserved.count > 0 {
                    reserved.next += parameters.increment;
                }
                Ok(Answer::Next(Some(value)))
            }
            What::Row if reserved.count > 0 => {
                let state = (reserved.next - parameters.increment, true);
                Ok(Answer::Row(state, reserved.count))
            }
            What::Row => Ok(Answer::Row(self.durable(sequence, parameters).await?, 0)),
            What::Set(state) => {
                reserved.count = 0;
                self.node.advance_sequence(sequence, &|_| Ok(state.encode())).await?;
                Ok(Answer::Set)
            }
        }
    }

    /// Reserves values: the first and how many, `None` if there are no more.
    async fn reserve(&self, sequence: u32, parameters: &Sequence) -> Result<Option<(i64, i64)>, TxnError> {
        let wanted = RESERVED_AHEAD + parameters.cache;
        let first = Mutex::new(None);
        let p = parameters.clone();
        let advance = |bytes: Option<Vec<u8>>| {
            let state = bytes.map(|bytes| State::decode(&bytes)).transpose()?;
            *first.lock() = None;
            let Some(start) = following(state, &p) else {
                return Ok(state.map_or_else(Vec::new, State::encode));
            };
            let room = if p.increment > 0 {
                (i128::from(p.max) - i128::from(start)) / i128::from(p.increment)
            } else {
                (i128::from(p.min) - i128::from(start)) / i128::from(p.increment)
            };
            let count = i64::try_from(room + 1).unwrap_or(i64::MAX).min(wanted).max(1);
            *first.lock() = Some((start, count));
            Ok(State {
                last: start + (count - 1) * p.increment,
                is_called: true,
            }
            .encode())
        };
        self.node.advance_sequence(sequence, &advance).await?;
        Ok(first.into_inner())
    }

    /// The state as it is written down: nothing is reserved.
    async fn durable(&self, sequence: u32, parameters: &Sequence) -> Result<(i64, bool), TxnError> {
        let found = Mutex::new((parameters.start, false));
        // The state is read where it is changed; writing what is there already changes nothing.
        let read = |bytes: Option<Vec<u8>>| {
            let state = match bytes {
                Some(bytes) => State::decode(&bytes)?,
                None => State {
                    last: parameters.start,
                    is_called: false,
                },
            };
            *found.lock() = (state.last, state.is_called);
            Ok(state.encode())
        };
        self.node.advance_sequence(sequence, &read).await?;
        Ok(found.into_inner())
    }
}

/// The value after a state; `None` when the sequence is exhausted.
fn following(state: Option<State>, parameters: &Sequence) -> Option<i64> {
    match state {
        None => Some(parameters.start),
        Some(State { last, is_called: false }) => Some(last),
        Some(State { last, is_called: true }) => {
            match last
                .checked_add(parameters.increment)
                .filter(|next| (parameters.min..=parameters.max).contains(next))
            {
                Some(next) => Some(next),
                None if parameters.cycle && parameters.increment > 0 => Some(parameters.min),
                None if parameters.cycle => Some(parameters.max),
                None => None,
            }
        }
    }
}

/// A counter without bounds of its own, reserved in blocks: OIDs and row ids.
pub(crate) struct Counter {
    id: u32,
    block: u32,
    reserved: tokio::sync::Mutex<(i64, i64)>,
}

impl Counter {
    pub(crate) fn new(id: u32, block: u32) -> Self {
        Self {
            id,
            block,
            reserved: tokio::sync::Mutex::new((0, 0)),
        }
    }

    /// The next value, `first` or above.
    pub(crate) async fn next(&self, node: &Node, first: i64) -> SqlResult<i64> {
        Ok(self.take(node, first, 1).await?.start)
    }

    /// The next values: at least one, and `count_max` at most.
    pub(crate) async fn take(&self, node: &Node, first: i64, count_max: u32) -> SqlResult<std::ops::Range<i64>> {
        let mut reserved = self.reserved.lock().await;
        if reserved.0 == reserved.1 {
            let start = Mutex::new(first);
            let advance = |bytes: Option<Vec<u8>>| {
                let state = bytes.map(|bytes| State::decode(&bytes)).transpose()?;
                let next = state.map_or(first, |state| state.last + 1);
                *start.lock() = next;
                Ok(State {
                    last: next + i64::from(self.block) - 1,
                    is_called: true,
                }
                .encode())
            };
            node.advance_sequence(self.id, &advance).await?;
            let start = start.into_inner();
            *reserved = (start, start + i64::from(self.block));
        }
        let start = reserved.0;
        reserved.0 = reserved.1.min(start + i64::from(count_max));
        Ok(start..reserved.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Type;

    #[test]
    fn golden_state() {
        for (last, is_called, stored) in [(258, true, "000000000000010201"), (-2, false, "fffffffffffffffe00")] {
            let state = State { last, is_called };
            assert_eq!(golden::hex(&state.encode()), stored);
            assert_eq!(State::decode(&state.encode()).unwrap(), state);
        }
    }

    fn parameters(increment: i64, cycle: bool) -> Sequence {
        Sequence {
            ty: Type::INT8,
            start: 5,
            increment,
            min: 1,
            max: 10,
            cycle,
            cache: 1,
            owned_by: None,
            state: None,
        }
    }

    #[test]
    fn a_sequence_starts_at_start_and_ends_at_its_bound() {
        assert_eq!(following(None, &parameters(3, false)), Some(5));
        let at = |last| Some(State { last, is_called: true });
        assert_eq!(following(at(5), &parameters(3, false)), Some(8));
        assert_eq!(following(at(8), &parameters(3, false)), None);
        assert_eq!(following(at(8), &parameters(3, true)), Some(1));
        assert_eq!(following(at(2), &parameters(-3, true)), Some(10));
        assert_eq!(
            following(
                Some(State {
                    last: 7,
                    is_called: false
                }),
                &parameters(1, false)
            ),
            Some(7)
        );
    }

    #[test]
    fn state_survives_encoding() {
        let state = State {
            last: -42,
            is_called: true,
        };
        assert_eq!(State::decode(&state.encode()).expect("decodes"), state);
    }
}
