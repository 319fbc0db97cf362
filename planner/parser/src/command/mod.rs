//! Command: statements about the session itself — transactions, settings, prepared statements, cursors, COPY.
//!
//! sqlparser accepts other databases' spellings of these, misses PostgreSQL's, and wants the data of COPY FROM STDIN inside the
//! text, so they are read here by recursive descent. A query inside one (`DECLARE … FOR query`, `PREPARE … AS statement`,
//! `COPY (query) TO`) becomes a [`Parsed`] of its own, whose offset counts from the start of the command.

mod copy;
mod cursor;
mod explain;
mod reader;
mod set;
mod transaction;

use sqlparser::ast::Expr;
use sqlparser::tokenizer::Token;

use crate::{Parsed, SqlResult};
pub use copy::{CopyOption, CopySource, CopyStatement, CopyTarget, CopyValue};
pub use cursor::{ALL, Declare, Direction};
pub(crate) use explain::explain;
pub use explain::{Explain, ExplainOption};
pub(crate) use reader::Reader;
pub use set::{Scope, SetValue};
pub use transaction::{IsolationLevel, Modes};

/// A statement about the session.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// BEGIN, START TRANSACTION
    Begin {
        /// Modes.
        modes: Modes,
        /// Command tag: `BEGIN` or `START TRANSACTION`.
        tag: &'static str,
    },
    /// COMMIT, END
    Commit {
        /// AND CHAIN
        chain: bool,
    },
    /// ROLLBACK, ABORT
    Rollback {
        /// AND CHAIN
        chain: bool,
    },
    /// SAVEPOINT
    Savepoint(String),
    /// RELEASE
    Release(String),
    /// ROLLBACK TO
    RollbackTo(String),
    /// SET TRANSACTION
    SetTransaction(Modes),
    /// SET SESSION CHARACTERISTICS
    SetCharacteristics(Modes),
    /// PREPARE TRANSACTION and what belongs to it: the statement's name.
    TwoPhase(&'static str),
    /// SET
    Set {
        /// Name.
        name: String,
        /// Value.
        value: SetValue,
        /// SESSION or LOCAL.
        scope: Scope,
    },
    /// SET ROLE; `None` is NONE.
    SetRole(Option<String>, Scope),
    /// SET SESSION AUTHORIZATION; `None` is DEFAULT.
    SetAuthorization(Option<String>, Scope),
    /// SET CONSTRAINTS
    SetConstraints {
        /// Schema and name of each; `None` is ALL.
        names: Option<Vec<(Option<String>, String)>>,
        /// DEFERRED
        is_deferred: bool,
    },
    /// SHOW; `None` is ALL.
    Show(Option<String>),
    /// RESET; `None` is ALL.
    Reset(Option<String>),
    /// DISCARD ALL, PLANS, SEQUENCES, TEMP.
    Discard(Discard),
    /// PREPARE
    Prepare {
        /// Name.
        name: String,
        /// Types of the parameters as written.
        types: Vec<String>,
        /// The statement.
        statement: Parsed,
    },
    /// EXECUTE
    Execute {
        /// Name.
        name: String,
        /// Arguments.
        arguments: Vec<Expr>,
    },
    /// DEALLOCATE; `None` is ALL.
    Deallocate(Option<String>),
    /// DECLARE … CURSOR
    Declare(Declare),
    /// FETCH, MOVE
    Fetch {
        /// Cursor.
        cursor: String,
        /// Which rows.
        direction: Direction,
        /// MOVE returns no rows.
        is_move: bool,
    },
    /// CLOSE; `None` is ALL.
    Close(Option<String>),
    /// LISTEN
    Listen(String),
    /// UNLISTEN; `None` is `*`.
    Unlisten(Option<String>),
    /// NOTIFY
    Notify {
        /// Channel.
        channel: String,
        /// Payload.
        payload: String,
    },
    /// COPY
    Copy(Box<CopyStatement>),
    /// DO
    Do {
        /// The block.
        body: String,
        /// LANGUAGE
        language: Option<String>,
    },
    /// CHECKPOINT
    Checkpoint,
    /// SET TRANSACTION SNAPSHOT
    SetSnapshot(String),
}

/// What DISCARD forgets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the words of DISCARD")]
pub enum Discard {
    All,
    Plans,
    Sequences,
    Temp,
}

/// Reads what follows the first word of a command.
pub(crate) type ReadCommand = fn(&mut Reader<'_>) -> SqlResult<Command>;

/// The function that reads the command which begins with a word; `None` if no command does.
pub(crate) fn starting_with(word: &str) -> Option<ReadCommand> {
    Some(match word {
        "begin" => |reader| transaction::begin(reader, "BEGIN"),
        "start" => |reader| {
            reader.expect("transaction")?;
            transaction::begin(reader, "START TRANSACTION")
        },
        "commit" | "end" => transaction::commit,
        "rollback" | "abort" => transaction::rollback,
        "savepoint" => |reader| reader.name().map(Command::Savepoint),
        "release" => |reader| transaction::savepoint_name(reader).map(Command::Release),
        "set" => set::set,
        "show" => |reader| set::variable_or_all(reader).map(Command::Show),
        "reset" => |reader| set::variable_or_all(reader).map(Command::Reset),
        "discard" => discard,
        "prepare" => prepare,
        "execute" => execute,
        "deallocate" => deallocate,
        "declare" => cursor::declare,
        "fetch" => |reader| cursor::fetch(reader, false),
        "move" => |reader| cursor::fetch(reader, true),
        "close" => |reader| reader.name_or_all().map(Command::Close),
        "listen" => |reader| reader.name().map(Command::Listen),
        "unlisten" => unlisten,
        "notify" => notify,
        "copy" => copy::copy,
        "do" => anonymous_block,
        "checkpoint" => |_| Ok(Command::Checkpoint),
        _ => return None,
    })
}

fn anonymous_block(reader: &mut Reader<'_>) -> SqlResult<Command> {
    let (mut body, mut language) = (None, None);
    let syntax = |message: &str| crate::SqlError::new(crate::SqlState::SYNTAX_ERROR, message);
    while !reader.at_end() {
        let repeated = match reader.take("language") {
            true => language.replace(reader.constant()?),
            false => body.replace(reader.text()?),
        };
        if repeated.is_some() {
            return Err(syntax("conflicting or redundant options"));
        }
    }
    let body = body.ok_or_else(|| syntax("no inline code specified"))?;
    Ok(Command::Do { body, language })
}

fn discard(reader: &mut Reader<'_>) -> SqlResult<Command> {
    Ok(Command::Discard(match reader.name()?.as_str() {
        "all" => Discard::All,
        "plans" => Discard::Plans,
        "sequences" => Discard::Sequences,
        "temp" | "temporary" => Discard::Temp,
        _ => return Err(reader.error_before()),
    }))
}

fn prepare(reader: &mut Reader<'_>) -> SqlResult<Command> {
    if reader.is_text_at(1) && reader.take("transaction") {
        reader.text()?;
        return Ok(Command::TwoPhase("PREPARE TRANSACTION"));
    }
    let name = reader.name()?;
    let types = reader.maybe_list(Reader::type_name)?.unwrap_or_default();
    reader.expect("as")?;
    let statement = reader.separate_statement()?;
    Ok(Command::Prepare { name, types, statement })
}

fn execute(reader: &mut Reader<'_>) -> SqlResult<Command> {
    let name = reader.name()?;
    let arguments = reader.maybe_list(Reader::expression)?.unwrap_or_default();
    Ok(Command::Execute { name, arguments })
}

fn deallocate(reader: &mut Reader<'_>) -> SqlResult<Command> {
    // On its own the word is the statement's name.
    if *reader.peek_at(1) != Token::EOF {
        reader.expect("prepare")?;
    }
    reader.name_or_all().map(Command::Deallocate)
}

fn unlisten(reader: &mut Reader<'_>) -> SqlResult<Command> {
    if reader.take_token(&Token::Mul) {
        return Ok(Command::Unlisten(None));
    }
    Ok(Command::Unlisten(Some(reader.name()?)))
}

fn notify(reader: &mut Reader<'_>) -> SqlResult<Command> {
    let channel = reader.name()?;
    let payload = match reader.take_token(&Token::Comma) {
        true => reader.text()?,
        false => String::new(),
    };
    Ok(Command::Notify { channel, payload })
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::{Statement, parse_input};

    /// The command that a text is.
    pub(super) fn parse(text: &str) -> SqlResult<Command> {
        match &*parse_input(text)?[0].ast {
            Statement::Command(command) => Ok(Command::clone(command)),
            other => panic!("{other:?}"),
        }
    }

    fn ours(text: &str) -> Command {
        parse(text).unwrap()
    }

    #[test]
    fn only_the_first_word_makes_a_command() {
        for text in [
            "select 1",
            "(select 1)",
            "/* begin */ insert into t values (1)",
            "create table begin ()",
        ] {
            assert!(
                !matches!(*parse_input(text).unwrap()[0].ast, Statement::Command(_)),
                "{text}"
            );
        }
    }

    #[test]
    fn statements_split_at_semicolons_outside_of_quotes_and_comments() {
        let texts = |text: &str| -> Vec<String> {
            parse_input(text)
                .unwrap()
                .iter()
                .map(|parsed| parsed.text.to_string())
                .collect()
        };
        assert_eq!(texts("select 1; ;\n-- a;b\nselect ';' ;"), ["select 1", "select ';'"]);
        assert_eq!(
            texts("select $q$;$q$, $$;$$, \";\", E'\\';' /* ; /* ; */ */; end"),
            ["select $q$;$q$, $$;$$, \";\", E'\\';'", "end"]
        );
        assert_eq!(texts(" -- nothing\n;;"), [""; 0]);
    }

    #[test]
    fn prepare_keeps_the_text_and_offset_of_its_statement() {
        let Command::Prepare { name, types, statement } = ours("PREPARE é (int,\n numeric(5,2)[]) AS SELECT\n$1")
        else {
            panic!()
        };
        assert_eq!(
            (name.as_str(), &*statement.text, statement.offset),
            ("é", "SELECT\n$1", 36)
        );
        assert_eq!(types, ["int", "numeric(5,2)[]"]);
    }

    #[test]
    fn arguments_split_at_outer_commas() {
        let Command::Execute { arguments, .. } = ours("execute p (1, f(2, 3), 'a,b)', array[4, 5])") else {
            panic!()
        };
        let arguments: Vec<String> = arguments.iter().map(Expr::to_string).collect();
        assert_eq!(arguments, ["1", "f(2, 3)", "'a,b)'", "ARRAY[4, 5]"]);
    }

    #[test]
    fn syntax_errors_point_at_the_token() {
        let error = parse("SAVEPOINT 1").unwrap_err();
        assert_eq!(
            (error.fields().message.as_str(), error.fields().position),
            ("syntax error at or near \"1\"", Some(11))
        );
        assert_eq!(parse("COMMIT extra").unwrap_err().fields().position, Some(8));
        assert_eq!(
            parse("RELEASE").unwrap_err().fields().message,
            "syntax error at end of input"
        );
    }

    #[test]
    fn small_commands() {
        assert_eq!(ours("DEALLOCATE PREPARE ALL"), Command::Deallocate(None));
        assert_eq!(
            ours("notify Chan, 'hello'"),
            Command::Notify {
                channel: "chan".into(),
                payload: "hello".into()
            }
        );
        assert_eq!(ours("unlisten *"), Command::Unlisten(None));
        assert_eq!(ours("discard temporary"), Command::Discard(Discard::Temp));
        assert_eq!(
            ours("prepare transaction 'x'"),
            Command::TwoPhase("PREPARE TRANSACTION")
        );
    }
}
