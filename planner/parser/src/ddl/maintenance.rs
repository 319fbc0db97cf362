//! VACUUM and ANALYZE.

use sqlparser::ast::{Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::Parameter;
use super::reader::{Parse, Reader};

/// VACUUM or ANALYZE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Maintain {
    /// VACUUM rather than ANALYZE.
    pub is_vacuum: bool,
    /// The options, in parentheses or as bare words.
    pub options: Vec<Parameter>,
    /// The tables; none stands for all of the database.
    pub tables: Vec<MaintainedTable>,
}

/// `name [(column, …)]`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MaintainedTable {
    /// The table.
    pub name: ObjectName,
    /// Its columns; none stands for all.
    pub columns: Vec<Ident>,
}

impl Reader<'_, '_> {
    pub(super) fn maintain(&mut self) -> Parse<Maintain> {
        let is_vacuum = self.expect_one(&[("vacuum", true), ("analyze", false), ("analyse", false)])?;
        let mut options = self.optional_list(Self::maintenance_option)?;
        while ["full", "freeze", "verbose", "analyze", "analyse"]
            .iter()
            .any(|word| self.is_at(word))
        {
            options.push(self.option_name()?);
        }
        let tables = match self.is_at_end() {
            true => Vec::new(),
            false => self.list(Self::maintained_table)?,
        };
        Ok(Maintain {
            is_vacuum,
            options,
            tables,
        })
    }

    fn option_name(&mut self) -> Parse<Parameter> {
        let name = self.ident()?.value;
        Ok(Parameter {
            namespace: None,
            name: if name == "analyse" { "analyze".to_owned() } else { name },
            value: None,
        })
    }

    /// `name [value]`
    pub(super) fn maintenance_option(&mut self) -> Parse<Parameter> {
        let mut option = self.option_name()?;
        if !matches!(self.peek(0), Token::Comma | Token::RParen) {
            option.value = Some(self.option_value()?);
        }
        Ok(option)
    }

    fn maintained_table(&mut self) -> Parse<MaintainedTable> {
        Ok(MaintainedTable {
            name: self.name()?,
            columns: self.optional_list(Self::ident)?,
        })
    }
}
