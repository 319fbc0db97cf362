//! DDL: the syntax tree of every statement that defines, changes or drops an object, and its parser.
//!
//! ```text
//!   tokens ── parse ──► Ddl::CreateTable(CreateTable { name, elements, … })
//!               │
//!               └─ expressions, type names and queries: sqlparser
//! ```
//!
//! Each file holds the nodes of one family of statements and the functions that parse them by recursive descent. A new
//! statement needs a variant of [`Ddl`] with its tag, a parse function, and a handler.
//!
//! The text has passed the grammar check, so syntax that is not recognized here is valid PostgreSQL and raises 0A000.
//!
//! Invariants
//!  - DDL1 Every field of the tree is read by its handler. Hints without an effect on results (`UNLOGGED`, `COST`) are
//!    consumed by the parser and leave no field.
//!  - DDL2 No name has a special meaning: a statement is identified by its variant alone.

mod alter_table;
mod column;
mod comment;
mod constraint;
mod database;
mod dispatch;
mod drop;
mod function;
mod index;
mod lock;
mod maintenance;
mod parameter;
mod partition;
mod privilege;
mod reader;
mod role;
mod schema;
mod sequence;
mod table;
#[cfg(test)]
mod tests;
mod trigger;
mod user_type;
mod view;

pub use alter_table::{
    AlterTable, AlterTableAction, ColumnChange, HierarchyChange, IdentityChange, RelationClass, ReplicaIdentity,
};
pub use column::{ColumnDef, ColumnOption, Generated};
pub use comment::{Comment, CommentTarget};
pub use constraint::{
    CheckConstraint, Deferral, ExclusionConstraint, ForeignKeyConstraint, KeyConstraint, KeyPart, KeyUsingIndex,
    ReferentialAction, TableConstraint,
};
pub use database::{AlterDatabase, CreateDatabase, DatabaseChange, DatabaseOption, DropDatabase};
pub(crate) use dispatch::parse;
pub use drop::{DropClass, DropObjects};
pub use function::{
    AlterFunction, ArgumentMode, CreateAggregate, CreateFunction, DropFunction, FunctionArgument, FunctionBody,
    FunctionChange, FunctionName, FunctionOptions, FunctionResult, LIKE_COLUMN, Parallel, RoutineClass, Volatility,
};
pub use index::{AlterIndex, CreateIndex, DropIndex, IndexChange, IndexElement, Reindex, ReindexClass};
pub use lock::{Lock, LockMode, TableRef, Truncate};
pub use maintenance::{Maintain, MaintainedTable};
pub use parameter::Parameter;
pub use partition::{PartitionBound, PartitionBy, PartitionOf, RangeValue};
pub use privilege::{DefaultClass, DefaultPrivileges, Grant, GrantAction, GrantRole, GrantTarget, PrivilegeList};
pub use trigger::{
    CreateTrigger, DefinePolicy, DropPart, PartClass, PolicyCommand, TablePart, TriggerChoice, TriggerEvent,
    TriggerMode, TriggerTiming,
};

pub use role::{
    AlterRole, AlterRoleSetting, CreateRole, DropOwned, DropRole, ReassignOwned, RoleChange, RoleOptions, RoleSpec,
    SettingChange,
};
pub use schema::{AlterSchema, CreateExtension, CreateSchema, SchemaChange};
pub use sequence::{AlterSequence, CreateSequence, Restart, SequenceOptions};
pub(crate) use table::select_into;
pub use table::{CreateTable, CreateTableAs, LikeOptions, OnCommit, TableElement};
pub use user_type::{
    AlterType, Attribute, AttributeChange, CreateDomain, CreateType, DomainChange, DomainCheck, LabelPosition,
    TypeChange, TypeDefinition,
};
pub use view::{CreateMaterializedView, CreateView, Refresh};

/// A DDL statement.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "each variant is the command of its name")]
pub enum Ddl {
    AlterDatabase(AlterDatabase),
    AlterDefaultPrivileges(DefaultPrivileges),
    AlterFunction(AlterFunction),
    AlterPolicy(Box<DefinePolicy>),
    AlterRole(AlterRole),
    AlterRoleSetting(AlterRoleSetting),
    AlterSchema(AlterSchema),
    AlterSequence(AlterSequence),
    AlterTable(AlterTable),
    AlterType(AlterType),
    Comment(Comment),
    CreateAggregate(Box<CreateAggregate>),
    CreateDatabase(CreateDatabase),
    CreateDomain(Box<CreateDomain>),
    CreateExtension(CreateExtension),
    CreateFunction(Box<CreateFunction>),
    CreateIndex(Box<CreateIndex>),
    CreateMaterializedView(CreateMaterializedView),
    CreatePolicy(Box<DefinePolicy>),
    CreateRole(CreateRole),
    CreateSchema(CreateSchema),
    CreateSequence(CreateSequence),
    CreateTable(CreateTable),
    CreateTableAs(CreateTableAs),
    CreateTrigger(Box<CreateTrigger>),
    CreateType(CreateType),
    CreateView(CreateView),
    Drop(DropObjects),
    DropDatabase(DropDatabase),
    DropFunction(DropFunction),
    DropIndex(DropIndex),
    DropOwned(DropOwned),
    DropPart(DropPart),
    DropRole(DropRole),
    Grant(Grant),
    GrantRole(GrantRole),
    Lock(Lock),
    Maintain(Maintain),
    ReassignOwned(ReassignOwned),
    Refresh(Refresh),
    Reindex(Reindex),
    RenamePart(TablePart, sqlparser::ast::Ident),
    AlterIndex(AlterIndex),
    Truncate(Truncate),
}

impl Ddl {
    /// Returns the command tag, which also names the statement in errors.
    pub fn tag(&self) -> &'static str {
        match self {
            Ddl::AlterDatabase(_) => "ALTER DATABASE",
            Ddl::AlterDefaultPrivileges(_) => "ALTER DEFAULT PRIVILEGES",
            Ddl::AlterFunction(alter) => match alter.function.class {
                RoutineClass::Function => "ALTER FUNCTION",
                RoutineClass::Procedure => "ALTER PROCEDURE",
                RoutineClass::Aggregate => "ALTER AGGREGATE",
                RoutineClass::Routine => "ALTER ROUTINE",
            },
            Ddl::RenamePart(part, _) if part.class == PartClass::Trigger => "ALTER TRIGGER",
            Ddl::AlterPolicy(_) | Ddl::RenamePart(..) => "ALTER POLICY",
            Ddl::CreateAggregate(_) => "CREATE AGGREGATE",
            Ddl::CreatePolicy(_) => "CREATE POLICY",
            Ddl::CreateTrigger(_) => "CREATE TRIGGER",
            Ddl::DropPart(drop) if drop.part.class == PartClass::Trigger => "DROP TRIGGER",
            Ddl::DropPart(_) => "DROP POLICY",
            Ddl::CreateFunction(create) if create.is_procedure => "CREATE PROCEDURE",
            Ddl::AlterRole(_) | Ddl::AlterRoleSetting(_) => "ALTER ROLE",
            Ddl::AlterSchema(_) => "ALTER SCHEMA",
            Ddl::AlterSequence(_) => "ALTER SEQUENCE",
            Ddl::AlterTable(alter) => alter.class.tag(),
            Ddl::AlterType(alter) if alter.is_domain => "ALTER DOMAIN",
            Ddl::AlterType(_) => "ALTER TYPE",
            Ddl::Comment(_) => "COMMENT",
            Ddl::CreateDatabase(_) => "CREATE DATABASE",
            Ddl::CreateDomain(_) => "CREATE DOMAIN",
            Ddl::CreateExtension(_) => "CREATE EXTENSION",
            Ddl::CreateFunction(_) => "CREATE FUNCTION",
            Ddl::CreateIndex(_) => "CREATE INDEX",
            Ddl::CreateMaterializedView(_) => "CREATE MATERIALIZED VIEW",
            Ddl::CreateRole(_) => "CREATE ROLE",
            Ddl::CreateSchema(_) => "CREATE SCHEMA",
            Ddl::CreateSequence(_) => "CREATE SEQUENCE",
            Ddl::CreateTable(_) => "CREATE TABLE",
            Ddl::CreateTableAs(_) => "CREATE TABLE AS",
            Ddl::CreateType(_) => "CREATE TYPE",
            Ddl::CreateView(_) => "CREATE VIEW",
            Ddl::Drop(drop) => drop.class.tag(),
            Ddl::DropDatabase(_) => "DROP DATABASE",
            Ddl::DropFunction(drop) => match drop.functions[0].class {
                RoutineClass::Function => "DROP FUNCTION",
                RoutineClass::Procedure => "DROP PROCEDURE",
                RoutineClass::Aggregate => "DROP AGGREGATE",
                RoutineClass::Routine => "DROP ROUTINE",
            },
            Ddl::DropIndex(_) => "DROP INDEX",
            Ddl::DropOwned(_) => "DROP OWNED",
            Ddl::DropRole(_) => "DROP ROLE",
            Ddl::Grant(grant) if grant.action.is_grant() => "GRANT",
            Ddl::Grant(_) => "REVOKE",
            Ddl::GrantRole(grant) if grant.action.is_grant() => "GRANT ROLE",
            Ddl::GrantRole(_) => "REVOKE ROLE",
            Ddl::Lock(_) => "LOCK TABLE",
            Ddl::Maintain(maintain) if maintain.is_vacuum => "VACUUM",
            Ddl::Maintain(_) => "ANALYZE",
            Ddl::ReassignOwned(_) => "REASSIGN OWNED",
            Ddl::Refresh(_) => "REFRESH MATERIALIZED VIEW",
            Ddl::AlterIndex(_) => "ALTER INDEX",
            Ddl::Reindex(_) => "REINDEX",
            Ddl::Truncate(_) => "TRUNCATE TABLE",
        }
    }

    /// Returns the command's name if it may not run inside a transaction block.
    pub fn forbidden_in_block(&self) -> Option<&'static str> {
        match self {
            Ddl::CreateDatabase(_) | Ddl::DropDatabase(_) => Some(self.tag()),
            Ddl::Maintain(maintain) if maintain.is_vacuum => Some("VACUUM"),
            Ddl::CreateIndex(create) if create.concurrently => Some("CREATE INDEX CONCURRENTLY"),
            Ddl::DropIndex(drop) if drop.concurrently => Some("DROP INDEX CONCURRENTLY"),
            Ddl::Reindex(reindex) => match reindex.class {
                _ if reindex.concurrently => Some("REINDEX CONCURRENTLY"),
                ReindexClass::Index | ReindexClass::Table => None,
                ReindexClass::Schema => Some("REINDEX SCHEMA"),
                ReindexClass::Database => Some("REINDEX DATABASE"),
                ReindexClass::System => Some("REINDEX SYSTEM"),
            },
            _ => None,
        }
    }

    /// Returns the query that fills a new table or materialized view, which is what EXPLAIN shows of the statement.
    pub fn source_query(&self) -> Option<&sqlparser::ast::Query> {
        match self {
            Ddl::CreateTableAs(create) => Some(&create.query),
            Ddl::CreateMaterializedView(create) => Some(&create.query),
            _ => None,
        }
    }
}
