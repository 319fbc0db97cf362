//! CREATE and ALTER SEQUENCE, and the options that they share with identity columns.

use sqlparser::ast::{DataType, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, set_once, unsupported};
use super::{AlterTable, Ddl, RelationClass};
use crate::{SqlError, SqlState};

/// CREATE SEQUENCE
#[derive(Clone, Debug, PartialEq)]
pub struct CreateSequence {
    /// The new sequence.
    pub name: ObjectName,
    /// TEMPORARY
    pub temporary: bool,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// Options, without `restart` and `name`.
    pub options: Box<SequenceOptions>,
}

/// ALTER SEQUENCE with options; its other forms are [`AlterTable`].
#[derive(Clone, Debug, PartialEq)]
pub struct AlterSequence {
    /// The sequence.
    pub name: ObjectName,
    /// IF EXISTS
    pub if_exists: bool,
    /// Options, without `name`.
    pub options: Box<SequenceOptions>,
}

/// The options of a sequence; `None` is an option that was not written. The parser refuses those that a statement cannot use.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SequenceOptions {
    /// AS
    pub data_type: Option<DataType>,
    /// INCREMENT
    pub increment: Option<i64>,
    /// MINVALUE; `Some(None)` is NO MINVALUE.
    pub min: Option<Option<i64>>,
    /// MAXVALUE; `Some(None)` is NO MAXVALUE.
    pub max: Option<Option<i64>>,
    /// START
    pub start: Option<i64>,
    /// RESTART
    pub restart: Option<Restart>,
    /// CACHE
    pub cache: Option<i64>,
    /// CYCLE or NO CYCLE
    pub cycle: Option<bool>,
    /// OWNED BY a column, or the name `none`.
    pub owned_by: Option<ObjectName>,
    /// SEQUENCE NAME of a new identity column.
    pub name: Option<ObjectName>,
}

/// The value that RESTART goes back to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// The sequence's START value.
    AtStart,
    /// The given value.
    At(i64),
}

impl Reader<'_, '_> {
    pub(super) fn create_sequence(&mut self, temporary: bool) -> Parse<CreateSequence> {
        let if_not_exists = self.eat("if not exists");
        let name = self.name()?;
        let options = self.sequence_options()?;
        if options.restart.is_some() {
            return unsupported("RESTART in CREATE SEQUENCE");
        }
        Ok(CreateSequence {
            name,
            temporary,
            if_not_exists,
            options,
        })
    }

    pub(super) fn alter_sequence(&mut self) -> Parse<Ddl> {
        let if_exists = self.eat("if exists");
        let name = self.name()?;
        if ["rename", "set", "owner"].iter().any(|word| self.is_at(word)) {
            return Ok(Ddl::AlterTable(AlterTable {
                class: RelationClass::Sequence,
                name,
                if_exists,
                only: false,
                actions: self.list(Self::alter_table_action)?,
            }));
        }
        let options = self.sequence_options()?;
        Ok(Ddl::AlterSequence(AlterSequence {
            name,
            if_exists,
            options,
        }))
    }

    fn sequence_options(&mut self) -> Parse<Box<SequenceOptions>> {
        let mut options = Box::<SequenceOptions>::default();
        while !self.is_at_end() {
            self.sequence_option(&mut options)?;
        }
        Ok(options)
    }

    /// `[( option… )]` after AS IDENTITY.
    pub(super) fn identity_options(&mut self) -> Parse<SequenceOptions> {
        let mut options = SequenceOptions::default();
        if !self.eat_token(&Token::LParen) {
            return Ok(options);
        }
        while !self.eat_token(&Token::RParen) {
            let at = self.location();
            self.refuse(&[("restart", "RESTART of a new identity column")])?;
            match self.clause("sequence name", Self::name)? {
                Some(name) => set_once(&mut options.name, name, at)?,
                None => self.identity_option(&mut options)?,
            }
        }
        Ok(options)
    }

    /// An option of an identity column's sequence, whose type and owner are the column's.
    pub(super) fn identity_option(&mut self, options: &mut SequenceOptions) -> Parse<()> {
        self.refuse(&[
            ("as", "AS among the options of an identity column"),
            ("owned by", "OWNED BY among the options of an identity column"),
        ])?;
        self.sequence_option(options)
    }

    fn sequence_option(&mut self, options: &mut SequenceOptions) -> Parse<()> {
        let at = self.location();
        if self.eat("as") {
            set_once(&mut options.data_type, self.data_type()?, at)
        } else if self.eat("increment by") || self.eat("increment") {
            set_once(&mut options.increment, self.sequence_value()?, at)
        } else if self.eat("minvalue") {
            set_once(&mut options.min, Some(self.sequence_value()?), at)
        } else if self.eat("no minvalue") {
            set_once(&mut options.min, None, at)
        } else if self.eat("maxvalue") {
            set_once(&mut options.max, Some(self.sequence_value()?), at)
        } else if self.eat("no maxvalue") {
            set_once(&mut options.max, None, at)
        } else if self.eat("start with") || self.eat("start") {
            set_once(&mut options.start, self.sequence_value()?, at)
        } else if self.eat("restart with") || self.eat("restart") {
            let restart = match self.peek(0) {
                Token::Number(..) | Token::Minus | Token::Plus => Restart::At(self.sequence_value()?),
                _ => Restart::AtStart,
            };
            set_once(&mut options.restart, restart, at)
        } else if self.eat("cache") {
            set_once(&mut options.cache, self.sequence_value()?, at)
        } else if let Some(cycle) = self.choose(&[("cycle", true), ("no cycle", false)]) {
            set_once(&mut options.cycle, cycle, at)
        } else if self.eat("owned by") {
            set_once(&mut options.owned_by, self.name()?, at)
        } else {
            self.unexpected()
        }
    }

    fn sequence_value(&mut self) -> Parse<i64> {
        let text = self.number()?;
        text.parse().map_err(|_| {
            let message = format!("invalid value for sequence option: {text}");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).into()
        })
    }
}
