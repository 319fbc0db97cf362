//! Transaction commands: BEGIN, COMMIT, ROLLBACK and their modes.

use sqlparser::tokenizer::Token;

use super::{Command, Reader};
use crate::SqlResult;

/// Transaction modes; `None` leaves the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Modes {
    /// ISOLATION LEVEL
    pub isolation: Option<IsolationLevel>,
    /// READ ONLY, READ WRITE
    pub read_only: Option<bool>,
    /// DEFERRABLE
    pub deferrable: Option<bool>,
}

/// An isolation level as it is written. READ UNCOMMITTED behaves as READ COMMITTED, but SHOW tells them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the standard's levels")]
pub enum IsolationLevel {
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Modes {
    /// The isolation level as the setting `transaction_isolation` spells it.
    pub fn isolation_name(&self) -> Option<&'static str> {
        self.isolation.map(|isolation| match isolation {
            IsolationLevel::ReadUncommitted => "read uncommitted",
            IsolationLevel::ReadCommitted => "read committed",
            IsolationLevel::RepeatableRead => "repeatable read",
            IsolationLevel::Serializable => "serializable",
        })
    }
}

/// After BEGIN or START TRANSACTION.
pub(super) fn begin(reader: &mut Reader<'_>, tag: &'static str) -> SqlResult<Command> {
    if tag == "BEGIN" {
        reader.take_any(&["work", "transaction"]);
    }
    Ok(Command::Begin {
        modes: modes(reader, false)?,
        tag,
    })
}

/// After COMMIT or END.
pub(super) fn commit(reader: &mut Reader<'_>) -> SqlResult<Command> {
    if reader.take("prepared") {
        reader.text()?;
        return Ok(Command::TwoPhase("COMMIT PREPARED"));
    }
    reader.take_any(&["work", "transaction"]);
    Ok(Command::Commit { chain: chain(reader)? })
}

/// After ROLLBACK or ABORT.
pub(super) fn rollback(reader: &mut Reader<'_>) -> SqlResult<Command> {
    if reader.take("prepared") {
        reader.text()?;
        return Ok(Command::TwoPhase("ROLLBACK PREPARED"));
    }
    reader.take_any(&["work", "transaction"]);
    if reader.take("to") {
        return savepoint_name(reader).map(Command::RollbackTo);
    }
    Ok(Command::Rollback { chain: chain(reader)? })
}

/// `[SAVEPOINT] name`
pub(super) fn savepoint_name(reader: &mut Reader<'_>) -> SqlResult<String> {
    // On its own the word is the name.
    if *reader.peek_at(1) != Token::EOF {
        reader.expect("savepoint")?;
    }
    reader.name()
}

/// `AND [NO] CHAIN`
fn chain(reader: &mut Reader<'_>) -> SqlResult<bool> {
    if !reader.take("and") {
        return Ok(false);
    }
    let is_negated = reader.take("no");
    reader.expect("chain")?;
    Ok(!is_negated)
}

/// A list of modes, with or without commas; at least one if `is_required`.
pub(super) fn modes(reader: &mut Reader<'_>, is_required: bool) -> SqlResult<Modes> {
    let mut modes = Modes::default();
    if is_required && reader.at_end() {
        return Err(reader.error());
    }
    while !reader.at_end() {
        if reader.take("isolation") {
            reader.expect("level")?;
            modes.isolation = Some(isolation(reader)?);
        } else if reader.take("read") {
            modes.read_only = Some(match reader.take_any(&["only", "write"]) {
                Some("only") => true,
                Some(_) => false,
                None => return Err(reader.error()),
            });
        } else if reader.take("deferrable") {
            modes.deferrable = Some(true);
        } else if reader.take("not") {
            reader.expect("deferrable")?;
            modes.deferrable = Some(false);
        } else {
            return Err(reader.error());
        }
        if reader.take_token(&Token::Comma) && reader.at_end() {
            return Err(reader.error());
        }
    }
    Ok(modes)
}

fn isolation(reader: &mut Reader<'_>) -> SqlResult<IsolationLevel> {
    if reader.take("serializable") {
        return Ok(IsolationLevel::Serializable);
    }
    if reader.take("repeatable") {
        reader.expect("read")?;
        return Ok(IsolationLevel::RepeatableRead);
    }
    reader.expect("read")?;
    if reader.take("uncommitted") {
        return Ok(IsolationLevel::ReadUncommitted);
    }
    reader.expect("committed")?;
    Ok(IsolationLevel::ReadCommitted)
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse;
    use super::*;

    #[test]
    fn modes_are_read_in_any_order() {
        let text = "begin transaction isolation level repeatable read, read only not deferrable";
        let Command::Begin { modes, .. } = parse(text).unwrap() else {
            panic!()
        };
        assert_eq!(
            modes,
            Modes {
                isolation: Some(IsolationLevel::RepeatableRead),
                read_only: Some(true),
                deferrable: Some(false)
            }
        );
        assert!(parse("begin isolation level chaos").is_err());
        assert!(parse("begin read only,").is_err());
    }

    #[test]
    fn ends_of_transactions() {
        assert_eq!(parse("END WORK AND CHAIN").unwrap(), Command::Commit { chain: true });
        assert_eq!(parse("abort and no chain").unwrap(), Command::Rollback { chain: false });
        assert_eq!(
            parse("rollback work to savepoint \"S\"").unwrap(),
            Command::RollbackTo("S".into())
        );
        assert!(parse("abort to s").is_err());
    }
}
