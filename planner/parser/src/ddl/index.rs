//! CREATE, ALTER and DROP INDEX.

use sqlparser::ast::{Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, unsupported};
use super::{Parameter, TableRef};

/// CREATE INDEX
#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    /// `None` asks for a generated name.
    pub name: Option<Ident>,
    /// The indexed table.
    pub table: ObjectName,
    /// ONLY: the partitions get no index.
    pub only: bool,
    /// UNIQUE
    pub unique: bool,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// The access method after USING.
    pub method: Option<Ident>,
    /// The keys.
    pub elements: Vec<IndexElement>,
    /// INCLUDE
    pub include: Vec<Ident>,
    /// NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
    /// Storage parameters.
    pub parameters: Vec<Parameter>,
    /// WHERE
    pub predicate: Option<Expr>,
}

/// A key of an index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexElement {
    /// A column or an expression.
    pub expr: Expr,
    /// The operator class.
    pub operator_class: Option<ObjectName>,
    /// DESC
    pub descending: bool,
    /// NULLS FIRST, which is the default of a descending key.
    pub nulls_first: bool,
}

/// ALTER INDEX
#[derive(Clone, Debug, PartialEq)]
pub struct AlterIndex {
    /// The index.
    pub name: ObjectName,
    /// IF EXISTS
    pub if_exists: bool,
    /// What is done.
    pub change: IndexChange,
}

/// The action of ALTER INDEX.
#[derive(Clone, Debug, PartialEq)]
pub enum IndexChange {
    /// RENAME TO
    Rename(Ident),
    /// ATTACH PARTITION, which names an index of a partition.
    Attach(ObjectName),
    /// `SET (…)`
    SetParameters(Vec<Parameter>),
    /// `RESET (…)`
    ResetParameters(Vec<Parameter>),
    /// `ALTER COLUMN number SET STATISTICS target`
    SetStatistics(u16, i32),
    /// `SET TABLESPACE pg_default`, which holds for every index.
    DefaultTablespace,
}

/// REINDEX
#[derive(Clone, Debug, PartialEq)]
pub struct Reindex {
    /// What the name means.
    pub class: ReindexClass,
    /// The index, table, schema or database.
    pub name: ObjectName,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// The options in parentheses.
    pub options: Vec<Parameter>,
}

/// The word after REINDEX.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the word of its name")]
pub enum ReindexClass {
    Index,
    Table,
    Schema,
    Database,
    System,
}

/// DROP INDEX
#[derive(Clone, Debug, PartialEq)]
pub struct DropIndex {
    /// The indexes.
    pub names: Vec<ObjectName>,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// IF EXISTS
    pub if_exists: bool,
    /// CASCADE
    pub cascade: bool,
}

impl Reader<'_, '_> {
    pub(super) fn create_index(&mut self) -> Parse<CreateIndex> {
        let unique = self.eat("unique");
        self.expect("index")?;
        let concurrently = self.eat("concurrently");
        let if_not_exists = self.eat("if not exists");
        let name = (!self.is_at("on")).then(|| self.ident()).transpose()?;
        self.expect("on")?;
        let TableRef { name: table, only } = self.table_ref()?;
        let method = self.clause("using", Self::ident)?;
        let elements = self.parenthesized_list(Self::index_element)?;
        let include = self.list_clause("include", Self::ident)?;
        let nulls_not_distinct = self.nulls_not_distinct();
        let parameters = self.list_clause("with", Self::parameter)?;
        self.tablespace("tablespace")?;
        Ok(CreateIndex {
            name,
            table,
            only,
            unique,
            concurrently,
            if_not_exists,
            method,
            elements,
            include,
            nulls_not_distinct,
            parameters,
            predicate: self.clause("where", Self::expr)?,
        })
    }

    pub(super) fn index_element(&mut self) -> Parse<IndexElement> {
        let expr = self.key_expr()?;
        let is_keyword = ["asc", "desc", "nulls first", "nulls last", "with"]
            .iter()
            .any(|word| self.is_at(word));
        let has_class = !is_keyword && matches!(self.peek(0), Token::Word(_));
        let operator_class = has_class.then(|| self.name()).transpose()?;
        if *self.peek(0) == Token::LParen {
            return unsupported("an operator class with parameters");
        }
        let descending = self.choose(&[("asc", false), ("desc", true)]) == Some(true);
        let nulls_first = self.choose(&[("nulls first", true), ("nulls last", false)]);
        Ok(IndexElement {
            expr,
            operator_class,
            descending,
            nulls_first: nulls_first.unwrap_or(descending),
        })
    }

    /// The key of an index or a partitioned table: a column, a call or an expression in parentheses, with its collation.
    pub(super) fn key_expr(&mut self) -> Parse<Expr> {
        // A lone word is a column even if it could start an expression, as `position` and `interval` can.
        match (self.peek(0), self.peek(1)) {
            (Token::Word(_), Token::Comma | Token::RParen) => Ok(Expr::Identifier(self.ident()?)),
            (Token::Word(_), _) if self.is_ahead(1, "with") => Ok(Expr::Identifier(self.ident()?)),
            _ => self.expr(),
        }
    }

    pub(super) fn alter_index(&mut self) -> Parse<AlterIndex> {
        let if_exists = self.eat("if exists");
        let name = self.name()?;
        let change = if self.eat("rename to") {
            IndexChange::Rename(self.ident()?)
        } else if self.eat("attach partition") {
            IndexChange::Attach(self.name()?)
        } else if self.is_at("set tablespace") {
            self.tablespace("set tablespace")?;
            IndexChange::DefaultTablespace
        } else if self.eat("set") {
            IndexChange::SetParameters(self.parenthesized_list(Self::parameter)?)
        } else if self.eat("reset") {
            IndexChange::ResetParameters(self.parenthesized_list(Self::parameter)?)
        } else if self.eat("alter") {
            self.skip("column");
            let column = self.integer()?;
            self.expect("set statistics")?;
            IndexChange::SetStatistics(column, self.integer()?)
        } else {
            return unsupported("this form of ALTER INDEX");
        };
        Ok(AlterIndex {
            name,
            if_exists,
            change,
        })
    }

    pub(super) fn reindex(&mut self) -> Parse<Reindex> {
        Ok(Reindex {
            options: self.optional_list(Self::maintenance_option)?,
            class: self.expect_one(&[
                ("index", ReindexClass::Index),
                ("table", ReindexClass::Table),
                ("schema", ReindexClass::Schema),
                ("database", ReindexClass::Database),
                ("system", ReindexClass::System),
            ])?,
            concurrently: self.eat("concurrently"),
            name: self.name()?,
        })
    }

    pub(super) fn drop_index(&mut self) -> Parse<DropIndex> {
        Ok(DropIndex {
            concurrently: self.eat("concurrently"),
            if_exists: self.eat("if exists"),
            names: self.list(Self::name)?,
            cascade: self.cascade(),
        })
    }
}
