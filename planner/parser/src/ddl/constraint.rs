//! Table constraints, and the column constraints that abbreviate them.

use sqlparser::ast::{Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, syntax_error};
use super::{IndexElement, Parameter};
use crate::{SqlError, SqlState};

/// A constraint over one or more columns of a table.
#[derive(Clone, Debug, PartialEq)]
pub enum TableConstraint {
    /// PRIMARY KEY
    PrimaryKey(KeyConstraint),
    /// UNIQUE
    Unique(KeyConstraint),
    /// CHECK
    Check(CheckConstraint),
    /// FOREIGN KEY or REFERENCES
    ForeignKey(ForeignKeyConstraint),
    /// EXCLUDE
    Exclusion(ExclusionConstraint),
}

/// An exclusion constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct ExclusionConstraint {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// The access method after USING.
    pub method: Option<Ident>,
    /// The keys.
    pub elements: Vec<IndexElement>,
    /// The operator after WITH, for each key.
    pub operators: Vec<String>,
    /// INCLUDE
    pub include: Vec<Ident>,
    /// Storage parameters of the index.
    pub parameters: Vec<Parameter>,
    /// WHERE
    pub predicate: Option<Box<Expr>>,
    /// When it is checked.
    pub deferral: Deferral,
}

/// A column of a key, or an expression in its place.
#[derive(Clone, Debug, PartialEq)]
pub enum KeyPart {
    /// A column.
    Column(Ident),
    /// A call, an expression in parentheses, or `column 'path'` as a call of `jsonb_path_query`.
    Expression(Box<Expr>),
}

/// A primary key or a unique constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyConstraint {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// The key's parts. Those of a primary key are columns.
    pub columns: Vec<KeyPart>,
    /// INCLUDE
    pub include: Vec<Ident>,
    /// NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
    /// Storage parameters of the index.
    pub parameters: Vec<Parameter>,
    /// When it is checked.
    pub deferral: Deferral,
}

/// A primary key or a unique constraint that takes over an index.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyUsingIndex {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// PRIMARY KEY rather than UNIQUE.
    pub is_primary: bool,
    /// The index.
    pub index: Ident,
    /// When it is checked.
    pub deferral: Deferral,
}

/// A check constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckConstraint {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// The condition.
    pub expr: Box<Expr>,
    /// NO INHERIT
    pub no_inherit: bool,
}

/// A foreign key.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyConstraint {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// The referencing columns or paths.
    pub columns: Vec<KeyPart>,
    /// The referenced table.
    pub table: ObjectName,
    /// The referenced columns; empty for the primary key.
    pub referenced: Vec<Ident>,
    /// MATCH FULL
    pub match_full: bool,
    /// ON DELETE
    pub on_delete: ReferentialAction,
    /// The columns listed after ON DELETE SET NULL or SET DEFAULT.
    pub set_on_delete: Vec<KeyPart>,
    /// ON UPDATE
    pub on_update: ReferentialAction,
    /// When it is checked.
    pub deferral: Deferral,
}

/// The action of ON DELETE or ON UPDATE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the action of its name")]
pub enum ReferentialAction {
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

/// When a constraint is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferral {
    /// NOT DEFERRABLE
    Never,
    /// DEFERRABLE INITIALLY IMMEDIATE
    Immediate,
    /// DEFERRABLE INITIALLY DEFERRED
    Deferred,
}

/// The clauses that may follow any constraint, in any order.
struct Attributes {
    deferral: Deferral,
    not_valid: bool,
    no_inherit: bool,
}

impl TableConstraint {
    /// Stores the attributes, and refuses those that this kind of constraint cannot have.
    fn with(mut self, attributes: &Attributes) -> Parse<Self> {
        let not_valid = attributes.not_valid.then_some("NOT VALID");
        let no_inherit = attributes.no_inherit.then_some("NO INHERIT");
        let (kind, refused) = match &self {
            Self::PrimaryKey(_) => ("PRIMARY KEY", not_valid.or(no_inherit)),
            Self::Unique(_) => ("UNIQUE", not_valid.or(no_inherit)),
            Self::ForeignKey(_) => ("FOREIGN KEY", no_inherit),
            Self::Exclusion(_) => ("EXCLUDE", not_valid.or(no_inherit)),
            Self::Check(_) => (
                "CHECK",
                (attributes.deferral != Deferral::Never).then_some("DEFERRABLE"),
            ),
        };
        if let Some(attribute) = refused {
            let message = format!("{kind} constraints cannot be marked {attribute}");
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
        }
        match &mut self {
            Self::PrimaryKey(key) | Self::Unique(key) => key.deferral = attributes.deferral,
            Self::ForeignKey(key) => key.deferral = attributes.deferral,
            Self::Exclusion(exclusion) => exclusion.deferral = attributes.deferral,
            Self::Check(check) => check.no_inherit = attributes.no_inherit,
        }
        Ok(self)
    }
}

impl Reader<'_, '_> {
    pub(super) fn is_at_table_constraint(&self) -> bool {
        // EXCLUDE is not reserved: it may name a column.
        let is_exclusion = self.is_at("exclude using") || self.is_at("exclude") && *self.peek(1) == Token::LParen;
        let starts = ["constraint", "primary", "unique", "check", "foreign"];
        is_exclusion || starts.iter().any(|word| self.is_at(word))
    }

    pub(super) fn is_at_key_using_index(&self) -> bool {
        let skipped = if self.is_at("constraint") { 2 } else { 0 };
        self.is_ahead(skipped, "primary key using index") || self.is_ahead(skipped, "unique using index")
    }

    pub(super) fn key_using_index(&mut self) -> Parse<KeyUsingIndex> {
        let name = self.clause("constraint", Self::ident)?;
        let is_primary = self.expect_one(&[("primary key using index", true), ("unique using index", false)])?;
        Ok(KeyUsingIndex {
            name,
            is_primary,
            index: self.ident()?,
            deferral: self.deferral_of(if is_primary { "PRIMARY KEY" } else { "UNIQUE" })?,
        })
    }

    /// The attributes of a constraint of this kind, where only DEFERRABLE and INITIALLY are allowed.
    pub(super) fn deferral_of(&mut self, kind: &str) -> Parse<Deferral> {
        let attributes = self.attributes()?;
        let attribute = match (attributes.not_valid, attributes.no_inherit) {
            (true, _) => "NOT VALID",
            (_, true) => "NO INHERIT",
            (false, false) => return Ok(attributes.deferral),
        };
        let message = format!("{kind} constraints cannot be marked {attribute}");
        Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into())
    }

    /// Returns the constraint, and whether it is marked NOT VALID.
    pub(super) fn table_constraint(&mut self) -> Parse<(TableConstraint, bool)> {
        if self.is_at_key_using_index() {
            let message = "cannot use an existing index in CREATE TABLE";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
        }
        let name = self.clause("constraint", Self::ident)?;
        let constraint = if self.eat("exclude") {
            TableConstraint::Exclusion(self.exclusion(name)?)
        } else if self.eat("primary key") {
            TableConstraint::PrimaryKey(self.key(name, None)?)
        } else if self.eat("unique") {
            TableConstraint::Unique(self.key(name, None)?)
        } else if self.eat("foreign key") {
            let columns = self.parenthesized_list(Self::key_part)?;
            TableConstraint::ForeignKey(self.references(name, columns)?)
        } else {
            TableConstraint::Check(self.check(name)?)
        };
        let attributes = self.attributes()?;
        Ok((constraint.with(&attributes)?, attributes.not_valid))
    }

    pub(super) fn column_constraint(&mut self, name: Option<Ident>, column: &Ident) -> Parse<TableConstraint> {
        let constraint = if self.eat("primary key") {
            TableConstraint::PrimaryKey(self.key(name, Some(column))?)
        } else if self.eat("unique") {
            TableConstraint::Unique(self.key(name, Some(column))?)
        } else if self.is_at("references") {
            TableConstraint::ForeignKey(self.references(name, vec![KeyPart::Column(column.clone())])?)
        } else {
            let mut check = self.check(name)?;
            check.no_inherit = self.eat("no inherit");
            return Ok(TableConstraint::Check(check));
        };
        constraint.with(&self.attributes()?)
    }

    /// The rest of PRIMARY KEY or UNIQUE; `column` is given for a column constraint.
    fn key(&mut self, name: Option<Ident>, column: Option<&Ident>) -> Parse<KeyConstraint> {
        let nulls_not_distinct = self.nulls_not_distinct();
        let columns = match column {
            Some(column) => vec![KeyPart::Column(column.clone())],
            None => self.parenthesized_list(Self::key_part)?,
        };
        let include = self.list_clause("include", Self::ident)?;
        let parameters = self.list_clause("with", Self::parameter)?;
        self.tablespace("using index tablespace")?;
        Ok(KeyConstraint {
            name,
            columns,
            include,
            nulls_not_distinct,
            parameters,
            deferral: Deferral::Never,
        })
    }

    fn exclusion(&mut self, name: Option<Ident>) -> Parse<ExclusionConstraint> {
        let method = self.clause("using", Self::ident)?;
        let pairs = self.parenthesized_list(|reader| Ok((reader.index_element()?, reader.exclusion_operator()?)))?;
        let (elements, operators) = pairs.into_iter().unzip();
        let include = self.list_clause("include", Self::ident)?;
        let parameters = self.list_clause("with", Self::parameter)?;
        self.tablespace("using index tablespace")?;
        let predicate = self.clause("where", |reader| reader.parenthesized(Self::expr))?;
        Ok(ExclusionConstraint {
            name,
            method,
            elements,
            operators,
            include,
            parameters,
            predicate: predicate.map(Box::new),
            deferral: Deferral::Never,
        })
    }

    /// `WITH symbol` or `WITH OPERATOR(schema.symbol)`. Operators are found whatever their schema is.
    fn exclusion_operator(&mut self) -> Parse<String> {
        fn symbol(reader: &mut Reader<'_, '_>) -> Parse<String> {
            if *reader.peek(1) == Token::Period {
                reader.ident()?;
                reader.expect_token(&Token::Period)?;
            }
            Ok(reader.parser.next_token().token.to_string())
        }
        self.expect("with")?;
        match self.eat("operator") {
            true => self.parenthesized(symbol),
            false => symbol(self),
        }
    }

    fn key_part(&mut self) -> Parse<KeyPart> {
        let expr = match (self.peek(0), self.peek(1)) {
            (Token::Word(_), Token::Comma | Token::RParen) => return Ok(KeyPart::Column(self.ident()?)),
            (Token::Word(_), Token::SingleQuotedString(_)) => {
                let operands = vec![Expr::Identifier(self.ident()?), self.expr()?];
                crate::forms::call_of(Ident::new("jsonb_path_query"), operands)
            }
            _ => self.expr()?,
        };
        Ok(KeyPart::Expression(Box::new(expr)))
    }

    /// `[NULLS [NOT] DISTINCT]`
    pub(super) fn nulls_not_distinct(&mut self) -> bool {
        self.choose(&[("nulls distinct", false), ("nulls not distinct", true)]) == Some(true)
    }

    fn check(&mut self, name: Option<Ident>) -> Parse<CheckConstraint> {
        self.expect("check")?;
        Ok(CheckConstraint {
            name,
            expr: Box::new(self.parenthesized(Self::expr)?),
            no_inherit: false,
        })
    }

    fn references(&mut self, name: Option<Ident>, columns: Vec<KeyPart>) -> Parse<ForeignKeyConstraint> {
        self.expect("references")?;
        let table = self.name()?;
        let referenced = self.optional_list(Self::ident)?;
        self.refuse(&[("match partial", "MATCH PARTIAL")])?;
        let match_full = self.choose(&[("match full", true), ("match simple", false)]) == Some(true);
        let (mut on_delete, mut on_update) = (ReferentialAction::NoAction, ReferentialAction::NoAction);
        let mut set_on_delete = Vec::new();
        loop {
            if self.eat("on delete") {
                (on_delete, set_on_delete) = self.referential_action()?;
            } else if self.eat("on update") {
                let (action, columns) = self.referential_action()?;
                if !columns.is_empty() {
                    let word = if action == ReferentialAction::SetNull {
                        "NULL"
                    } else {
                        "DEFAULT"
                    };
                    let message = format!("a column list with SET {word} is only supported for ON DELETE actions");
                    return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
                }
                on_update = action;
            } else {
                break;
            }
        }
        Ok(ForeignKeyConstraint {
            name,
            columns,
            table,
            referenced,
            match_full,
            on_delete,
            set_on_delete,
            on_update,
            deferral: Deferral::Never,
        })
    }

    /// An action, and the columns that it lists.
    fn referential_action(&mut self) -> Parse<(ReferentialAction, Vec<KeyPart>)> {
        let action = self.expect_one(&[
            ("no action", ReferentialAction::NoAction),
            ("restrict", ReferentialAction::Restrict),
            ("cascade", ReferentialAction::Cascade),
            ("set null", ReferentialAction::SetNull),
            ("set default", ReferentialAction::SetDefault),
        ])?;
        match action {
            ReferentialAction::SetNull | ReferentialAction::SetDefault => {
                Ok((action, self.optional_list(Self::key_part)?))
            }
            ReferentialAction::NoAction | ReferentialAction::Restrict | ReferentialAction::Cascade => {
                Ok((action, Vec::new()))
            }
        }
    }

    fn attributes(&mut self) -> Parse<Attributes> {
        let (mut is_deferrable, mut is_deferred) = (None, None);
        let (mut not_valid, mut no_inherit) = (false, false);
        loop {
            let at = self.location();
            if let Some(value) = self.choose(&[("deferrable", true), ("not deferrable", false)]) {
                if is_deferrable.replace(value).is_some() {
                    return syntax_error("multiple DEFERRABLE/NOT DEFERRABLE clauses not allowed", at);
                }
            } else if let Some(value) = self.choose(&[("initially deferred", true), ("initially immediate", false)]) {
                if is_deferred.replace(value).is_some() {
                    return syntax_error("multiple INITIALLY IMMEDIATE/DEFERRED clauses not allowed", at);
                }
            } else if self.eat("not valid") {
                not_valid = true;
            } else if self.eat("no inherit") {
                no_inherit = true;
            } else {
                break;
            }
            if (is_deferrable, is_deferred) == (Some(false), Some(true)) {
                return syntax_error("constraint declared INITIALLY DEFERRED must be DEFERRABLE", at);
            }
        }
        let deferral = match (is_deferrable, is_deferred) {
            (_, Some(true)) => Deferral::Deferred,
            (Some(true), _) => Deferral::Immediate,
            _ => Deferral::Never,
        };
        Ok(Attributes {
            deferral,
            not_valid,
            no_inherit,
        })
    }
}
