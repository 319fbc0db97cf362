//! Column definitions.

use sqlparser::ast::{self, DataType, Expr, Ident, ObjectName};
use sqlparser::tokenizer::{Span, Token};

use super::reader::{Parse, Reader, syntax_error};
use super::{SequenceOptions, TableConstraint};

/// A column of CREATE TABLE or ADD COLUMN.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDef {
    /// The column's name.
    pub name: Ident,
    /// `None` in PARTITION OF, where the type is the parent's.
    pub data_type: Option<DataType>,
    /// The clauses after the type, in the order written.
    pub options: Vec<ColumnOption>,
}

/// A clause of a column definition.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnOption {
    /// NULL
    Null,
    /// NOT NULL
    NotNull,
    /// DEFAULT
    Default(Box<Expr>),
    /// COLLATE
    Collation(ObjectName),
    /// COMPRESSION
    Compression(Ident),
    /// `GENERATED ALWAYS AS (…) STORED`
    Stored(Box<Expr>),
    /// `GENERATED … AS IDENTITY [(…)]`
    Identity(Generated, Box<SequenceOptions>),
    /// A key or check, as the table constraint over this column that it abbreviates.
    Constraint(TableConstraint),
}

/// When an identity column takes its value from the sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Generated {
    /// ALWAYS
    Always,
    /// BY DEFAULT
    ByDefault,
}

impl Reader<'_, '_> {
    pub(super) fn column_def(&mut self) -> Parse<ColumnDef> {
        let name = self.ident()?;
        let data_type = Some(self.data_type()?);
        let options = self.column_options(&name)?;
        Ok(ColumnDef {
            name,
            data_type,
            options,
        })
    }

    /// `name [WITH OPTIONS] option…`
    pub(super) fn inherited_column(&mut self) -> Parse<ColumnDef> {
        let name = self.ident()?;
        self.skip("with options");
        let options = self.column_options(&name)?;
        Ok(ColumnDef {
            name,
            data_type: None,
            options,
        })
    }

    fn column_options(&mut self, column: &Ident) -> Parse<Vec<ColumnOption>> {
        // The column's name is not part of a constraint's text, so errors about the constraint must not point at it.
        let column = Ident {
            span: Span::empty(),
            ..column.clone()
        };
        let mut options = Vec::new();
        while !matches!(self.peek(0), Token::Comma | Token::RParen | Token::EOF) {
            options.push(self.column_option(&column)?);
        }
        Ok(options)
    }

    fn column_option(&mut self, column: &Ident) -> Parse<ColumnOption> {
        // As in PostgreSQL 15, only keys and checks keep a name.
        let name = self.clause("constraint", Self::ident)?;
        let at = self.location();
        let misplaced = [
            "DEFERRABLE",
            "NOT DEFERRABLE",
            "INITIALLY DEFERRED",
            "INITIALLY IMMEDIATE",
        ];
        Ok(if self.eat("null") {
            ColumnOption::Null
        } else if self.eat("not null") {
            ColumnOption::NotNull
        } else if self.is_at("default") {
            ColumnOption::Default(Box::new(self.default_clause()?))
        } else if self.eat("collate") {
            ColumnOption::Collation(self.name()?)
        } else if self.eat("compression") {
            ColumnOption::Compression(self.ident()?)
        } else if self.eat("generated") {
            self.generated_option()?
        } else if let Some(clause) = misplaced.iter().find(|clause| self.is_at(clause)) {
            return syntax_error(format!("misplaced {clause} clause"), at);
        } else {
            ColumnOption::Constraint(self.column_constraint(name, column)?)
        })
    }

    /// `DEFAULT expression`, where a following NOT NULL or COLLATE is the next clause and no part of the expression.
    pub(super) fn default_clause(&mut self) -> Parse<Expr> {
        // This is sqlparser's only public way into the mode that ends an expression there.
        match self.embedded(|parser| Ok(parser.parse_optional_column_option()?))? {
            Some(ast::ColumnOption::Default(value)) => Ok(value),
            _ => self.unexpected(),
        }
    }

    fn generated_option(&mut self) -> Parse<ColumnOption> {
        let generated = self.generated()?;
        self.expect("as")?;
        if self.eat("identity") {
            return Ok(ColumnOption::Identity(generated, Box::new(self.identity_options()?)));
        }
        if generated != Generated::Always {
            return self.unexpected();
        }
        let expression = self.parenthesized(Self::expr)?;
        self.expect("stored")?;
        Ok(ColumnOption::Stored(Box::new(expression)))
    }

    /// `ALWAYS | BY DEFAULT`
    pub(super) fn generated(&mut self) -> Parse<Generated> {
        self.expect_one(&[("always", Generated::Always), ("by default", Generated::ByDefault)])
    }
}
