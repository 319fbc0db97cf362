//! Relation: a table, view, sequence, index host; its columns, constraints and indexes as the registry stores them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use storage::Datum;
use storage::key::{KeyOrder, ShardPart};

use super::acl::Acl;
use super::family::{Family, Origin};
use super::statistics::TableStatistics;
use super::{IndexMethod, KeyPath, OperatorClass};
use crate::{SqlResult, Type};

/// First OID of user objects, as in PostgreSQL.
pub const FIRST_USER_OID: u32 = 16384;

/// What a relation is (`pg_class.relkind`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RelationKind {
    /// An ordinary table.
    Table,
    /// A view.
    View,
    /// A sequence.
    Sequence,
    /// The row type that CREATE TYPE … AS makes; it has no rows.
    Composite,
    /// A relation whose rows the server computes: pg_catalog, information_schema, cambium.
    System,
}

/// What COMMIT does to a temporary table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnCommit {
    /// PRESERVE ROWS
    #[default]
    PreserveRows,
    /// DELETE ROWS
    DeleteRows,
    /// DROP
    Drop,
}

/// A relation as the registry stores it. Expressions are SQL text, bound again when needed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Relation {
    /// `pg_class.oid`; also the table id in keys.
    pub id: u32,
    /// OID of the schema.
    pub schema: u32,
    /// Name without schema.
    pub name: String,
    /// What it is.
    pub kind: RelationKind,
    /// Owning role.
    pub owner: u32,
    /// All columns ever, dropped ones included; position = attnum - 1.
    pub columns: Vec<Column>,
    /// Primary key, unique, check and foreign key constraints.
    pub constraints: Vec<Constraint>,
    /// Indexes, those of constraints included. The primary key has an entry but no stored entries: it is the row key.
    pub indexes: Vec<Index>,
    /// Query text of a view; of a table, it keeps what this query gave: a materialized view.
    pub view: Option<String>,
    /// Whether a materialized view was never filled, and cannot be read.
    #[serde(default)]
    pub is_unpopulated: bool,
    /// WITH CHECK OPTION of a view.
    #[serde(default)]
    pub check_option: Option<ViewCheck>,
    /// Parameters of a sequence.
    pub sequence: Option<Sequence>,
    /// COMMENT ON the relation.
    pub comment: Option<String>,
    /// ON COMMIT of a temporary table.
    #[serde(default)]
    pub on_commit: OnCommit,
    /// The option `lock_granularity`, if it was set; [`Catalog::lock_granularity`](super::Catalog::lock_granularity) has the one
    /// in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock_granularity: Option<super::LockGranularity>,
    /// The option `shard_key`: the leading columns of the primary key that place a row.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shard_key: Vec<u16>,
    /// Its place among its relatives: INHERITS, PARTITION BY, PARTITION OF.
    #[serde(default)]
    pub family: Family,
    /// Who may do what with it; the default list if there is none.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// What ANALYZE found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub statistics: Option<Arc<TableStatistics>>,
    /// Triggers.
    #[serde(default, skip_serializing_if = "super::Triggers::is_default")]
    pub triggers: super::Triggers,
    /// Policies, and the security options of a view.
    #[serde(default, skip_serializing_if = "super::RowSecurity::is_default")]
    pub row_security: super::RowSecurity,
    /// REPLICA IDENTITY, unless it is DEFAULT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica_identity: Option<ReplicaIdentity>,
    /// Version for plan caches and apply checks; grows with every DDL on the relation.
    pub version: u64,
}

/// WITH CHECK OPTION
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewCheck {
    /// LOCAL: what the view itself demands.
    Local,
    /// CASCADED: what the views below demand too.
    Cascaded,
}

/// A column of a relation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Column {
    /// Name.
    pub name: String,
    /// Type and modifier; of a domain, the type it is made of.
    pub ty: Type,
    /// The domain whose checks the values pass.
    #[serde(default)]
    pub domain: Option<u32>,
    /// NOT NULL (a primary key column is NOT NULL too).
    pub not_null: bool,
    /// DEFAULT, or the generation expression, as SQL text.
    pub default: Option<String>,
    /// GENERATED ALWAYS AS (…) STORED.
    pub generated: bool,
    /// GENERATED … AS IDENTITY.
    pub identity: Option<Identity>,
    /// Dropped columns keep their position.
    pub dropped: bool,
    /// Value of rows written before the column was added (text form; see `pg_attribute.attmissingval`).
    pub missing: Option<String>,
    /// COMMENT ON COLUMN.
    pub comment: Option<String>,
    /// Whether documents may only have paths that are known (`SET (closed = true)`).
    #[serde(default)]
    pub closed: bool,
    /// Privileges on this column alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column_acl: Option<Acl>,
    /// What it has of its parents' columns.
    #[serde(default)]
    pub origin: Origin,
}

/// Kind of identity column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Identity {
    /// GENERATED ALWAYS
    Always,
    /// GENERATED BY DEFAULT
    ByDefault,
}

/// A constraint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Constraint {
    /// `pg_constraint.oid`
    pub id: u32,
    /// Name.
    pub name: String,
    /// What it demands.
    pub kind: ConstraintKind,
    /// DEFERRABLE.
    #[serde(default)]
    pub deferral: Deferral,
    /// NOT VALID: rows that were there before it may violate it.
    #[serde(default)]
    pub is_unproven: bool,
    /// COMMENT ON CONSTRAINT.
    pub comment: Option<String>,
    /// What it has of a parent's constraint.
    #[serde(default)]
    pub origin: Origin,
}

impl Constraint {
    /// What a child has of it, under an id of its own.
    pub fn inherited(&self, id: u32) -> Constraint {
        Constraint {
            id,
            name: self.name.clone(),
            kind: self.kind.clone(),
            deferral: self.deferral,
            is_unproven: self.is_unproven,
            comment: None,
            origin: Origin {
                inherited: 1,
                is_only_inherited: true,
                ..Origin::default()
            },
        }
    }
}

/// When a constraint is looked at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deferral {
    /// NOT DEFERRABLE: with every row (keys), or when a statement ends (foreign keys).
    #[default]
    Never,
    /// DEFERRABLE: when a statement ends, or the transaction if SET CONSTRAINTS says so.
    Immediate,
    /// DEFERRABLE INITIALLY DEFERRED: when the transaction ends, unless SET CONSTRAINTS says otherwise.
    Deferred,
}

/// What a constraint demands. Columns are positions (attnum - 1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConstraintKind {
    /// PRIMARY KEY, kept by the index of this id.
    PrimaryKey {
        /// Index id.
        index: u32,
    },
    /// UNIQUE, kept by the index of this id.
    Unique {
        /// Index id.
        index: u32,
    },
    /// EXCLUDE, kept by the index of this id, which has the operators.
    Exclusion {
        /// Index id.
        index: u32,
    },
    /// CHECK (expression).
    Check {
        /// The expression.
        expression: String,
    },
    /// FOREIGN KEY.
    Foreign {
        /// Referencing columns.
        columns: Vec<u16>,
        /// For each column, the path inside it that holds the value, if any; empty if all are whole columns.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        key_paths: Vec<Option<KeyPath>>,
        /// Referenced table.
        table: u32,
        /// Referenced columns.
        referenced: Vec<u16>,
        /// ON DELETE.
        on_delete: ReferentialAction,
        /// The columns listed after ON DELETE SET NULL or SET DEFAULT, as indexes into `columns`; empty means all.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        set_on_delete: Vec<usize>,
        /// ON UPDATE.
        on_update: ReferentialAction,
        /// MATCH FULL instead of MATCH SIMPLE.
        match_full: bool,
    },
}

impl ConstraintKind {
    /// The index that the constraint owns.
    pub fn index(&self) -> Option<u32> {
        match self {
            Self::PrimaryKey { index } | Self::Unique { index } | Self::Exclusion { index } => Some(*index),
            Self::Check { .. } | Self::Foreign { .. } => None,
        }
    }
}

/// REPLICA IDENTITY: the columns that identify a changed row to a subscriber.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaIdentity {
    /// All.
    Full,
    /// None.
    Nothing,
    /// Those of the index of this id.
    Index(u32),
}

/// What a foreign key does when its parent goes away.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReferentialAction {
    /// NO ACTION
    #[default]
    NoAction,
    /// RESTRICT
    Restrict,
    /// CASCADE
    Cascade,
    /// SET NULL
    SetNull,
    /// SET DEFAULT
    SetDefault,
}

/// An index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Index {
    /// `pg_class.oid` of the index; also the index id in keys.
    pub id: u32,
    /// Name.
    pub name: String,
    /// Unique indexes are global (sharded by value); others live beside their rows.
    pub unique: bool,
    /// The access method.
    #[serde(default, skip_serializing_if = "IndexMethod::is_btree")]
    pub method: IndexMethod,
    /// Whether CREATE INDEX CONCURRENTLY has not finished it: writers maintain it, but it may lack entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_building: bool,
    /// Whether this is the primary key (no entries of its own).
    pub primary: bool,
    /// UNIQUE NULLS NOT DISTINCT
    pub nulls_not_distinct: bool,
    /// Whether a deferrable constraint owns it, so that a value may have several rows for a while. A deferrable primary key is
    /// such an index too: rows cannot be stored under it.
    #[serde(default)]
    pub deferrable: bool,
    /// What is indexed.
    pub keys: Vec<IndexKey>,
    /// Columns of INCLUDE (kept for the catalog; entries do not hold them).
    pub include: Vec<u16>,
    /// Partial index: WHERE as SQL text.
    pub predicate: Option<String>,
    /// What its definition says beyond this.
    #[serde(default, skip_serializing_if = "super::Declared::is_default")]
    pub declared: super::Declared,
    /// COMMENT ON INDEX.
    pub comment: Option<String>,
    /// The index of the partitioned table that this one belongs to.
    #[serde(default)]
    pub origin: Origin,
}

/// One key of an index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IndexKey {
    /// A column or an expression.
    pub source: IndexSource,
    /// Type of the key.
    pub ty: Type,
    /// DESC
    pub descending: bool,
    /// NULLS FIRST
    pub nulls_first: bool,
    /// Its operator class, unless the index is a B-tree.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<OperatorClass>,
    /// Its place in the table's shard key, as [`Relation::mark_shard_key`] sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard_part: Option<ShardPart>,
}

impl IndexKey {
    /// How its values are encoded.
    pub fn order(&self) -> KeyOrder {
        KeyOrder {
            descending: self.descending,
            nulls_first: self.nulls_first,
            shard_part: self.shard_part,
        }
    }
}

/// What an index key is computed from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum IndexSource {
    /// A column (attnum - 1).
    Column(u16),
    /// An expression over the row, as SQL text.
    Expression(String),
}

/// Parameters of a sequence (`pg_sequence`).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sequence {
    /// smallint, integer or bigint.
    pub ty: Type,
    /// START WITH
    pub start: i64,
    /// INCREMENT BY
    pub increment: i64,
    /// MINVALUE
    pub min: i64,
    /// MAXVALUE
    pub max: i64,
    /// CYCLE
    pub cycle: bool,
    /// CACHE
    pub cache: i64,
    /// OWNED BY table and column (attnum - 1).
    pub owned_by: Option<(u32, u16)>,
    /// What its state is kept under; its own id until the first RESTART. Drawn numbers are no part of a transaction, but which
    /// state they are drawn from is.
    #[serde(default)]
    pub state: Option<u32>,
}

impl IndexSource {
    /// The text of an expression.
    fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            IndexSource::Expression(text) => Some(text),
            IndexSource::Column(_) => None,
        }
    }
}

impl Index {
    /// The texts of its expressions: keys, predicate.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let keys = self.keys.iter_mut().filter_map(|key| key.source.text_mut());
        keys.chain(self.predicate.as_mut())
    }

    /// Whether a key of the index is this column (expressions are not looked into).
    pub fn uses_column(&self, column: u16) -> bool {
        self.keys
            .iter()
            .any(|key| matches!(key.source, IndexSource::Column(position) if position == column))
    }
}

impl Column {
    /// Whether the catalogs show a default or generation expression. DEFAULT NULL is none, unless it overrides a domain's or has
    /// a modifier to apply, as in PostgreSQL.
    pub fn has_default(&self) -> bool {
        let is_plain = self.domain.is_none() && self.ty.modifier < 0 && !self.generated;
        self.default.as_deref().is_some_and(|text| text != "NULL" || !is_plain)
    }

    /// A nullable column without default.
    pub fn new(name: String, ty: Type) -> Self {
        Self {
            name,
            ty,
            domain: None,
            not_null: false,
            default: None,
            generated: false,
            identity: None,
            dropped: false,
            missing: None,
            comment: None,
            closed: false,
            column_acl: None,
            origin: Origin::default(),
        }
    }
}

impl Relation {
    /// A relation without columns: what a default is bound over.
    pub fn system_placeholder() -> Self {
        Self {
            id: 0,
            schema: 0,
            name: String::new(),
            kind: RelationKind::System,
            owner: 0,
            columns: Vec::new(),
            constraints: Vec::new(),
            indexes: Vec::new(),
            view: None,
            is_unpopulated: false,
            statistics: None,
            acl: None,
            check_option: None,
            sequence: None,
            comment: None,
            on_commit: OnCommit::PreserveRows,
            lock_granularity: None,
            shard_key: Vec::new(),
            family: Family::default(),
            triggers: Default::default(),
            row_security: Default::default(),
            replica_identity: None,
            version: 0,
        }
    }

    /// The texts of the expressions over its row: generated columns, checks, keys of indexes and partitions, and WHEN of triggers.
    pub fn row_texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let generated = self.columns.iter_mut().filter(|column| column.generated);
        let others = condition_and_key_texts(&mut self.constraints, &mut self.indexes, &mut self.family);
        let conditions = self
            .triggers
            .own
            .iter_mut()
            .filter_map(|trigger| trigger.condition.as_mut());
        generated
            .filter_map(|column| column.default.as_mut())
            .chain(others)
            .chain(conditions)
    }

    /// As [`Self::row_texts_mut`], without generated columns and triggers.
    pub fn condition_and_key_texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        condition_and_key_texts(&mut self.constraints, &mut self.indexes, &mut self.family)
    }

    /// Shows every text it is stored with, and says whether any was changed.
    ///
    /// # Errors
    /// What `change` reports.
    pub fn change_texts(&mut self, mut change: impl FnMut(&mut String) -> SqlResult<bool>) -> SqlResult<bool> {
        let mut is_changed = false;
        let plain = self.columns.iter_mut().filter(|column| !column.generated);
        for text in plain.filter_map(|column| column.default.as_mut()) {
            is_changed |= change(text)?;
        }
        for text in self.row_texts_mut() {
            is_changed |= change(text)?;
        }
        for query in self.view.iter_mut().chain(self.row_security.texts_mut()) {
            is_changed |= change(query)?;
        }
        Ok(is_changed)
    }

    /// The columns that exist, with their positions.
    pub fn live_columns(&self) -> impl Iterator<Item = (u16, &Column)> {
        self.columns
            .iter()
            .enumerate()
            .filter(|(_, column)| !column.dropped)
            .map(|(i, column)| (i as u16, column))
    }

    /// Closed columns, with the names of the constraints they are shown as.
    ///
    /// A dump must close a column behind the rows it brings: what it writes there are constraints that are not validated.
    pub fn closed_columns(&self) -> impl Iterator<Item = (u16, String)> {
        let closed = self.live_columns().filter(|(_, column)| column.closed);
        closed.map(|(at, column)| (at, format!("{}_{}_closed", self.name, column.name)))
    }

    /// Whether it is a materialized view: a table that only REFRESH changes.
    pub fn is_materialized(&self) -> bool {
        self.kind == RelationKind::Table && self.view.is_some()
    }

    /// What it is, as messages name it.
    pub fn word(&self) -> &'static str {
        match self.kind {
            RelationKind::Table if self.view.is_some() => "materialized view",
            RelationKind::Table | RelationKind::System => "table",
            RelationKind::View => "view",
            RelationKind::Sequence => "sequence",
            RelationKind::Composite => "type",
        }
    }

    /// Whether an index keeps the primary key, deferrable or not.
    pub fn is_primary(&self, index: &Index) -> bool {
        let is_key =
            |kind: &ConstraintKind| matches!(kind, ConstraintKind::PrimaryKey { index: id } if *id == index.id);
        index.primary || self.constraints.iter().any(|constraint| is_key(&constraint.kind))
    }

    /// The index that rows are stored under, if the table has a primary key that is not deferrable.
    pub fn primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| index.primary)
    }
}

fn condition_and_key_texts<'a>(
    constraints: &'a mut [Constraint],
    indexes: &'a mut [Index],
    family: &'a mut Family,
) -> impl Iterator<Item = &'a mut String> {
    let checks = constraints
        .iter_mut()
        .filter_map(|constraint| match &mut constraint.kind {
            ConstraintKind::Check { expression } => Some(expression),
            ConstraintKind::PrimaryKey { .. }
            | ConstraintKind::Unique { .. }
            | ConstraintKind::Exclusion { .. }
            | ConstraintKind::Foreign { .. } => None,
        });
    let parts = family.key.iter_mut().flat_map(|key| &mut key.parts);
    checks
        .chain(indexes.iter_mut().flat_map(Index::texts_mut))
        .chain(parts.filter_map(|part| part.source.text_mut()))
}

/// Rows of a system relation, computed when it is scanned.
pub type SystemRows = Vec<Vec<Datum>>;

impl From<&sqlparser::ast::ReferentialAction> for ReferentialAction {
    fn from(action: &sqlparser::ast::ReferentialAction) -> Self {
        use sqlparser::ast::ReferentialAction as Ast;
        match action {
            Ast::Restrict => Self::Restrict,
            Ast::Cascade => Self::Cascade,
            Ast::SetNull => Self::SetNull,
            Ast::NoAction => Self::NoAction,
            Ast::SetDefault => Self::SetDefault,
        }
    }
}
