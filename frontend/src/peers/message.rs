//! Messages between the sessions of different nodes.

use planner::system::Activity;
use serde::{Deserialize, Serialize};
use txn::TxnError;

use crate::session::advisory::{Hold, Overview, Taken};
use crate::session::notify::Post;

/// What is asked of a node. All of it may be repeated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Ask {
    /// What do your sessions do?
    Activities,
    /// Cancels a session's statement, or ends the session.
    Signal {
        /// The session.
        session: u32,
        /// End it.
        is_final: bool,
        /// OID of the role that asks, unless it is a superuser.
        role: Option<u32>,
    },
    /// A client's cancel request.
    Cancel {
        /// The session.
        session: u32,
        /// What the client was told when it connected.
        secret: Vec<u8>,
    },
    /// Which of these sessions are gone?
    Gone(Vec<u32>),
    /// Which advisory locks do your sessions hold? From the home of this term.
    Held(u64),
    /// Ends a session that has lost an advisory lock.
    End(u32),
    /// Notifications, in the order of their posts.
    Deliver(Post),
    /// Something only the home answers.
    Home(HomeAsk),
}

/// What is asked of the home.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum HomeAsk {
    /// Takes an advisory lock, waiting if it says so.
    Take(Hold, bool),
    /// Gives advisory locks back.
    Give(Vec<Hold>),
    /// All advisory locks.
    Advisory,
    /// Delivers notifications to all nodes.
    Notify(Post),
}

/// An answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// Nothing is to be said.
    Done,
    /// To [`Ask::Activities`].
    Activities(Vec<Activity>),
    /// To [`Ask::Signal`].
    Signal(Signalled),
    /// To [`Ask::Gone`].
    Gone(Vec<u32>),
    /// To [`Ask::Held`].
    Held {
        /// What they hold.
        holds: Vec<Hold>,
        /// Sessions that wait for an answer about another lock.
        asking: Vec<u32>,
    },
    /// To [`HomeAsk::Take`].
    Taken(Taken),
    /// To [`HomeAsk::Advisory`].
    Advisory(Overview),
}

/// What became of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Signalled {
    /// The session has it.
    Sent,
    /// There is no such session.
    Nobody,
    /// The role may not.
    Forbidden,
}

impl Answer {
    /// What is said about an answer that does not fit its question.
    pub fn unexpected(self) -> TxnError {
        TxnError::Corrupted(format!("an answer of another node does not fit: {self:?}"))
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
            .check("src/peers/golden_messages.txt");
    }
}
