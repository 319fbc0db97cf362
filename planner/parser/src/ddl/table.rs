//! CREATE TABLE, CREATE TABLE AS and SELECT INTO.

use sqlparser::ast::{self, Expr, Ident, ObjectName, Query, SetExpr};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, unsupported};
use super::{ColumnDef, Ddl, Parameter, PartitionBy, PartitionOf, TableConstraint};
use crate::{SqlError, SqlState};

/// CREATE TABLE with a list of columns, or as a partition.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    /// The new table.
    pub name: ObjectName,
    /// TEMPORARY
    pub temporary: bool,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// Columns, constraints and LIKE clauses, in the order written.
    pub elements: Vec<TableElement>,
    /// INHERITS
    pub inherits: Vec<ObjectName>,
    /// PARTITION OF
    pub partition_of: Option<PartitionOf>,
    /// PARTITION BY
    pub partition_by: Option<PartitionBy>,
    /// Storage parameters.
    pub parameters: Vec<Parameter>,
    /// ON COMMIT
    pub on_commit: Option<OnCommit>,
}

/// An entry in the parentheses of CREATE TABLE.
#[derive(Clone, Debug, PartialEq)]
pub enum TableElement {
    /// A column.
    Column(ColumnDef),
    /// A table constraint.
    Constraint(TableConstraint),
    /// `LIKE source [INCLUDING …]`
    Like(ObjectName, LikeOptions),
}

/// What LIKE copies besides the columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "each field is the INCLUDING option of its name")]
pub struct LikeOptions {
    pub comments: bool,
    pub constraints: bool,
    pub defaults: bool,
    pub generated: bool,
    pub identity: bool,
    pub indexes: bool,
}

/// The ON COMMIT clause of a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the action of its name")]
pub enum OnCommit {
    PreserveRows,
    DeleteRows,
    Drop,
}

/// CREATE TABLE AS, and SELECT INTO, which means the same.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTableAs {
    /// The new table.
    pub name: ObjectName,
    /// TEMPORARY
    pub temporary: bool,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// Names for the first columns of the query.
    pub columns: Vec<Ident>,
    /// Storage parameters.
    pub parameters: Vec<Parameter>,
    /// ON COMMIT
    pub on_commit: Option<OnCommit>,
    /// The query that gives the columns and rows.
    pub query: Box<Query>,
    /// False for WITH NO DATA.
    pub with_data: bool,
}

/// Converts SELECT INTO, which sqlparser reads as a query; `None` for any other statement.
pub(crate) fn select_into(statement: &ast::Statement) -> Option<Ddl> {
    let ast::Statement::Query(query) = statement else {
        return None;
    };
    let SetExpr::Select(select) = &*query.body else {
        return None;
    };
    let into = select.into.as_ref()?;
    let name = match into.targets.as_slice() {
        [Expr::Identifier(name)] => vec![name.clone()],
        [Expr::CompoundIdentifier(parts)] => parts.clone(),
        _ => return None,
    };
    let mut query = query.clone();
    if let SetExpr::Select(select) = &mut *query.body {
        select.into = None;
    }
    Some(Ddl::CreateTableAs(CreateTableAs {
        name: name.into(),
        temporary: into.temporary,
        if_not_exists: false,
        columns: Vec::new(),
        parameters: Vec::new(),
        on_commit: None,
        query,
        with_data: true,
    }))
}

impl Reader<'_, '_> {
    pub(super) fn create_table(&mut self, temporary: bool) -> Parse<Ddl> {
        let if_not_exists = self.eat("if not exists");
        let name = self.name()?;
        self.refuse(&[("of", "a typed table (CREATE TABLE OF)")])?;
        let (elements, partition_of) = if self.eat("partition of") {
            let parent = self.name()?;
            let elements = self.optional_list(Self::partition_element)?;
            let bound = self.partition_bound()?;
            (elements, Some(PartitionOf { parent, bound }))
        } else if self.is_at_table_elements() {
            (self.parenthesized_list(Self::table_element)?, None)
        } else {
            let create = self.create_table_as(name, temporary, if_not_exists)?;
            return Ok(Ddl::CreateTableAs(create));
        };
        let inherits = self.list_clause("inherits", Self::name)?;
        let partition_by = self.clause("partition by", Self::partition_by)?;
        let (parameters, on_commit) = self.table_storage()?;
        Ok(Ddl::CreateTable(CreateTable {
            name,
            temporary,
            if_not_exists,
            elements,
            inherits,
            partition_of,
            partition_by,
            parameters,
            on_commit,
        }))
    }

    /// Whether column definitions come next, as opposed to the bare names of CREATE TABLE AS.
    fn is_at_table_elements(&self) -> bool {
        let is_bare_name = matches!(
            (self.peek(1), self.peek(2)),
            (Token::Word(_), Token::Comma | Token::RParen)
        );
        *self.peek(0) == Token::LParen && !is_bare_name
    }

    fn create_table_as(&mut self, name: ObjectName, temporary: bool, if_not_exists: bool) -> Parse<CreateTableAs> {
        let columns = self.optional_list(Self::ident)?;
        let (parameters, on_commit) = self.table_storage()?;
        self.expect("as")?;
        self.refuse(&[("execute", "CREATE TABLE AS EXECUTE")])?;
        Ok(CreateTableAs {
            name,
            temporary,
            if_not_exists,
            columns,
            parameters,
            on_commit,
            query: self.query()?,
            with_data: self.with_data(),
        })
    }

    /// `[WITH [NO] DATA]`
    pub(super) fn with_data(&mut self) -> bool {
        self.choose(&[("with data", true), ("with no data", false)]) != Some(false)
    }

    /// `[USING heap] [WITH (…) | WITHOUT OIDS] [ON COMMIT …] [TABLESPACE …]`
    fn table_storage(&mut self) -> Parse<(Vec<Parameter>, Option<OnCommit>)> {
        self.table_access_method()?;
        self.skip("without oids");
        let parameters = self.list_clause("with", Self::parameter)?;
        let on_commit = self.choose(&[
            ("on commit preserve rows", OnCommit::PreserveRows),
            ("on commit delete rows", OnCommit::DeleteRows),
            ("on commit drop", OnCommit::Drop),
        ]);
        self.tablespace("tablespace")?;
        Ok((parameters, on_commit))
    }

    /// `[USING heap]`
    pub(super) fn table_access_method(&mut self) -> Parse<()> {
        match self.clause("using", Self::ident)? {
            Some(method) if method.value != "heap" => unsupported(format!("access method \"{}\"", method.value)),
            _ => Ok(()),
        }
    }

    /// `[phrase pg_default]`: no other tablespace exists.
    pub(super) fn tablespace(&mut self, phrase: &str) -> Parse<()> {
        match self.clause(phrase, Self::ident)? {
            Some(name) if name.value != "pg_default" => {
                let message = format!("tablespace \"{}\" does not exist", name.value);
                Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message).into())
            }
            _ => Ok(()),
        }
    }

    fn table_element(&mut self) -> Parse<TableElement> {
        if self.eat("like") {
            return Ok(TableElement::Like(self.name()?, self.like_options()?));
        }
        match self.is_at_table_constraint() {
            true => self.new_table_constraint(),
            false => self.column_def().map(TableElement::Column),
        }
    }

    fn partition_element(&mut self) -> Parse<TableElement> {
        match self.is_at_table_constraint() {
            true => self.new_table_constraint(),
            false => self.inherited_column().map(TableElement::Column),
        }
    }

    /// A new table has no rows, so its constraints are valid even if they are marked NOT VALID.
    fn new_table_constraint(&mut self) -> Parse<TableElement> {
        let (constraint, _not_valid) = self.table_constraint()?;
        Ok(TableElement::Constraint(constraint))
    }

    fn like_options(&mut self) -> Parse<LikeOptions> {
        let mut options = LikeOptions::default();
        while let Some(is_included) = self.choose(&[("including", true), ("excluding", false)]) {
            // STATISTICS, STORAGE and COMPRESSION match no field: a table keeps none of these.
            let option = self.ident()?.value;
            for (name, field) in [
                ("comments", &mut options.comments),
                ("constraints", &mut options.constraints),
                ("defaults", &mut options.defaults),
                ("generated", &mut options.generated),
                ("identity", &mut options.identity),
                ("indexes", &mut options.indexes),
            ] {
                if option == name || option == "all" {
                    *field = is_included;
                }
            }
        }
        Ok(options)
    }
}
