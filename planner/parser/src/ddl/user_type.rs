//! CREATE and ALTER of types and domains.

use sqlparser::ast::{DataType, Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::RoleSpec;
use super::reader::{Parse, Reader};
use crate::{SqlError, SqlState};

/// CREATE TYPE
#[derive(Clone, Debug, PartialEq)]
pub struct CreateType {
    /// The new type.
    pub name: ObjectName,
    /// Its attributes or labels.
    pub definition: TypeDefinition,
}

/// The kinds of types that CREATE TYPE makes.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeDefinition {
    /// `AS (attribute, …)`
    Composite(Vec<Attribute>),
    /// `AS ENUM (label, …)`
    Enum(Vec<String>),
}

/// An attribute of a composite type.
#[derive(Clone, Debug, PartialEq)]
pub struct Attribute {
    /// The attribute's name.
    pub name: Ident,
    /// Its type.
    pub data_type: DataType,
    /// COLLATE
    pub collation: Option<ObjectName>,
}

/// CREATE DOMAIN
#[derive(Clone, Debug, PartialEq)]
pub struct CreateDomain {
    /// The new domain.
    pub name: ObjectName,
    /// The base type.
    pub data_type: DataType,
    /// COLLATE
    pub collation: Option<ObjectName>,
    /// DEFAULT
    pub default: Option<Expr>,
    /// NOT NULL
    pub not_null: bool,
    /// Check constraints, in the order written.
    pub checks: Vec<DomainCheck>,
}

/// A check constraint of a domain.
#[derive(Clone, Debug, PartialEq)]
pub struct DomainCheck {
    /// The name after CONSTRAINT.
    pub name: Option<Ident>,
    /// The condition on VALUE.
    pub expr: Expr,
}

/// ALTER TYPE or ALTER DOMAIN.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterType {
    /// The type.
    pub name: ObjectName,
    /// Whether the statement says DOMAIN.
    pub is_domain: bool,
    /// The action.
    pub change: TypeChange,
}

/// An action of ALTER TYPE or ALTER DOMAIN.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum TypeChange {
    RenameTo(Ident),
    OwnerTo(RoleSpec),
    SetSchema(Ident),
    Domain(DomainChange),
    Attributes(Vec<AttributeChange>),
    AddValue {
        label: String,
        if_not_exists: bool,
        position: LabelPosition,
    },
    RenameValue {
        old: String,
        new: String,
    },
}

/// An action that only a domain has.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum DomainChange {
    /// SET DEFAULT, or DROP DEFAULT.
    Default(Option<Box<Expr>>),
    /// SET NOT NULL, or DROP NOT NULL.
    NotNull(bool),
    AddCheck {
        check: Box<DomainCheck>,
        not_valid: bool,
    },
    DropConstraint {
        name: Ident,
        if_exists: bool,
    },
    RenameConstraint {
        old: Ident,
        new: Ident,
    },
    ValidateConstraint(Ident),
}

/// An action on an attribute of a composite type.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum AttributeChange {
    Add(Attribute),
    Drop {
        name: Ident,
        if_exists: bool,
        cascade: bool,
    },
    SetType(Attribute),
    Rename {
        old: Ident,
        new: Ident,
    },
}

/// Where ADD VALUE puts a label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LabelPosition {
    /// After all others.
    Last,
    /// BEFORE
    Before(String),
    /// AFTER
    After(String),
}

impl Reader<'_, '_> {
    pub(super) fn create_type(&mut self) -> Parse<CreateType> {
        let name = self.name()?;
        let refuse = |kind| SqlError::unsupported(kind).hint("Composite types, enums and domains are supported.");
        let definition = if self.eat("as enum") {
            TypeDefinition::Enum(self.parenthesized_list(Self::string)?)
        } else if self.eat("as range") {
            return Err(refuse("a range type").into());
        } else if self.eat("as") {
            TypeDefinition::Composite(self.parenthesized_list(Self::attribute)?)
        } else if *self.peek(0) == Token::LParen {
            return Err(refuse("a base type").into());
        } else {
            return Err(refuse("a shell type").into());
        };
        Ok(CreateType { name, definition })
    }

    fn attribute(&mut self) -> Parse<Attribute> {
        Ok(Attribute {
            name: self.ident()?,
            data_type: self.data_type()?,
            collation: self.clause("collate", Self::name)?,
        })
    }

    pub(super) fn create_domain(&mut self) -> Parse<CreateDomain> {
        let name = self.name()?;
        self.skip("as");
        let data_type = self.data_type()?;
        let (mut collation, mut default, mut not_null, mut checks) = (None, None, None, Vec::new());
        let conflict = |message: &str| Err(SqlError::new(SqlState::SYNTAX_ERROR, message).into());
        while !self.is_at_end() {
            let name = self.clause("constraint", Self::ident)?;
            if self.eat("collate") {
                collation = Some(self.name()?);
            } else if self.is_at("default") {
                if default.replace(self.default_clause()?).is_some() {
                    return conflict("multiple default expressions");
                }
            } else if let Some(value) = self.choose(&[("not null", true), ("null", false)]) {
                if not_null.replace(value) == Some(!value) {
                    return conflict("conflicting NULL/NOT NULL constraints");
                }
            } else {
                self.expect("check")?;
                let expr = self.parenthesized(Self::expr)?;
                checks.push(DomainCheck { name, expr });
            }
        }
        Ok(CreateDomain {
            name,
            data_type,
            collation,
            default,
            not_null: not_null == Some(true),
            checks,
        })
    }

    pub(super) fn alter_type(&mut self, is_domain: bool) -> Parse<AlterType> {
        let name = self.name()?;
        let change = if self.eat("rename to") {
            TypeChange::RenameTo(self.ident()?)
        } else if self.eat("owner to") {
            TypeChange::OwnerTo(self.role_spec()?)
        } else if self.eat("set schema") {
            TypeChange::SetSchema(self.ident()?)
        } else if is_domain {
            TypeChange::Domain(self.domain_change()?)
        } else if self.eat("add value") {
            TypeChange::AddValue {
                if_not_exists: self.eat("if not exists"),
                label: self.string()?,
                position: self.label_position()?,
            }
        } else if self.eat("rename value") {
            let old = self.string()?;
            self.expect("to")?;
            let new = self.string()?;
            TypeChange::RenameValue { old, new }
        } else {
            self.refuse(&[("set", "ALTER TYPE SET")])?;
            TypeChange::Attributes(self.list(Self::attribute_change)?)
        };
        Ok(AlterType {
            name,
            is_domain,
            change,
        })
    }

    fn domain_change(&mut self) -> Parse<DomainChange> {
        Ok(if self.eat("set default") {
            DomainChange::Default(Some(Box::new(self.expr()?)))
        } else if self.eat("drop default") {
            DomainChange::Default(None)
        } else if let Some(not_null) = self.choose(&[("set not null", true), ("drop not null", false)]) {
            DomainChange::NotNull(not_null)
        } else if self.eat("drop constraint") {
            let (if_exists, name) = (self.eat("if exists"), self.ident()?);
            // Nothing can depend on a check.
            self.cascade();
            DomainChange::DropConstraint { name, if_exists }
        } else if self.eat("rename constraint") {
            let old = self.ident()?;
            self.expect("to")?;
            DomainChange::RenameConstraint {
                old,
                new: self.ident()?,
            }
        } else if self.eat("validate constraint") {
            DomainChange::ValidateConstraint(self.ident()?)
        } else {
            self.expect("add")?;
            let name = self.clause("constraint", Self::ident)?;
            self.expect("check")?;
            let check = Box::new(DomainCheck {
                name,
                expr: self.parenthesized(Self::expr)?,
            });
            DomainChange::AddCheck {
                check,
                not_valid: self.eat("not valid"),
            }
        })
    }

    fn attribute_change(&mut self) -> Parse<AttributeChange> {
        let change = if self.eat("add attribute") {
            AttributeChange::Add(self.attribute()?)
        } else if self.eat("drop attribute") {
            AttributeChange::Drop {
                if_exists: self.eat("if exists"),
                name: self.ident()?,
                cascade: self.cascade(),
            }
        } else if self.eat("rename attribute") {
            let old = self.ident()?;
            self.expect("to")?;
            AttributeChange::Rename {
                old,
                new: self.ident()?,
            }
        } else {
            self.expect("alter attribute")?;
            let name = self.ident()?;
            self.skip("set data");
            self.expect("type")?;
            AttributeChange::SetType(Attribute {
                name,
                data_type: self.data_type()?,
                collation: self.clause("collate", Self::name)?,
            })
        };
        // Here CASCADE reaches only typed tables, of which there are none.
        self.cascade();
        Ok(change)
    }

    fn label_position(&mut self) -> Parse<LabelPosition> {
        Ok(if self.eat("before") {
            LabelPosition::Before(self.string()?)
        } else if self.eat("after") {
            LabelPosition::After(self.string()?)
        } else {
            LabelPosition::Last
        })
    }
}
