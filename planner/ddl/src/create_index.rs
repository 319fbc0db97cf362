//! CREATE INDEX: keys over columns and expressions, filled from the rows that exist.

use sqlparser::ast::{Expr, ObjectName};
use txn::Mode;

use super::Ddl;
use super::concurrent_index::{Building, Stage};
use super::index_method::{check_graph, check_key, class_of, method_of};
use super::names::{fold, parts};
use crate::bind::Purpose;
use crate::catalog::{Index, IndexKey, IndexMethod, IndexSource, Relation};
pub(crate) use crate::catalog::{distinct_label, expression_label};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::CreateIndex;
use crate::{SqlError, SqlResult, SqlState};

/// Most keys of an index, as in PostgreSQL.
const KEYS_MAX: usize = 32;
/// The lock on a table that gets an index. PostgreSQL's is SHARE, which two may have: but both would give the table a definition.
pub(super) const INDEXED: Mode = Mode::ShareRowExclusive;

/// The stems of PostgreSQL's operator classes for btree and hash (`text_ops`) that order a type as its default class does. The
/// pattern classes compare bytes, as every collation here does.
const OPERATOR_CLASSES: &[&str] = &[
    "array",
    "bit",
    "bool",
    "bpchar",
    "bpchar_pattern",
    "bytea",
    "char",
    "date",
    "enum",
    "float4",
    "float8",
    "int2",
    "int4",
    "int8",
    "interval",
    "jsonb",
    "name",
    "numeric",
    "oid",
    "oidvector",
    "record",
    "text",
    "text_pattern",
    "time",
    "timestamp",
    "timestamptz",
    "timetz",
    "uuid",
    "varbit",
    "varchar",
    "varchar_pattern",
];

impl Ddl<'_> {
    pub(super) async fn create_index(&self, create: &CreateIndex) -> SqlResult<()> {
        if let Stage::Publish(building) = self.stage {
            return self.publish_index(building).await;
        }
        let table = self.find_table(&create.table)?.clone();
        self.check_owner(&table)?;
        self.check_in_schema(table.schema)?;
        let method = create.method.as_ref().map_or_else(|| "btree".to_owned(), fold);
        let has_vectors = self.catalog().vector_schema(&*self.context.session).is_some();
        let access_method = method_of(create, &method, has_vectors)?;
        if create.elements.len() > KEYS_MAX {
            return Err(SqlError::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("cannot use more than {KEYS_MAX} columns in an index"),
            ));
        }
        let mut index = Index {
            id: 0,
            name: String::new(),
            unique: create.unique,
            method: access_method,
            is_building: matches!(self.stage, Stage::Announce(_)),
            primary: false,
            deferrable: false,
            nulls_not_distinct: create.nulls_not_distinct,
            keys: Vec::new(),
            include: Vec::new(),
            predicate: None,
            comment: None,
            origin: Default::default(),
        };
        let mut labels = Vec::new();
        for element in &create.elements {
            let (key, label) = self.index_key(&table, &element.expr)?;
            let mut key = IndexKey {
                descending: element.descending,
                nulls_first: element.nulls_first,
                ..key
            };
            match (&element.operator_class, index.method) {
                (None, IndexMethod::Btree) => {}
                (Some(class), IndexMethod::Btree) => check_operator_class(class, &method)?,
                (class, method) => key.class = Some(class_of(method, class.as_ref(), key.ty)?),
            }
            check_key(index.method, &key)?;
            index.keys.push(key);
            labels.push(distinct_label(&labels, label));
        }
        for ident in &create.include {
            let name = fold(ident);
            let found = table
                .live_columns()
                .find(|(_, column)| column.name == name)
                .map(|(position, _)| position);
            index.include.push(found.ok_or_else(|| missing_column(&name))?);
            labels.push(distinct_label(&labels, name));
        }
        if let Some(predicate) = &create.predicate {
            let text = self.text_over(&table, predicate);
            self.expression_over(&table, &text, Purpose::IndexPredicate)?;
            index.predicate = Some(text);
        }
        check_graph(&index)?;
        self.check_index_immutable(&table, &index)?;
        index.name = match &create.name {
            Some(name) => fold(name),
            None => self.choose_name(table.schema, &table.name, &labels.join("_"), "idx", &[]),
        };
        if !self.check_free(table.schema, &index.name, create.if_not_exists)? {
            return Ok(());
        }
        if create.concurrently && (table.is_partitioned() || !self.planner.node.allows(txn::Version::V16)) {
            let message = format!(
                "writers of table \"{}\" wait until index \"{}\" is built",
                table.name, index.name
            );
            self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
        }
        let mode = if index.is_building {
            Mode::ShareUpdateExclusive
        } else {
            INDEXED
        };
        self.lock_table(&table, mode).await?;
        check_unused(self.context, &table, "CREATE INDEX")?;
        index.id = self.allocate_oid().await?;
        let mut changed = Relation::clone(&table);
        changed.indexes.push(index.clone());
        changed.mark_shard_key();
        self.check_partition_keys(&changed)?;
        if let Stage::Announce(announced) = self.stage {
            *announced.lock() = Some(Building {
                table: table.id,
                index: index.id,
                has_entries: !matches!(index.method, crate::catalog::IndexMethod::Hnsw { .. }),
            });
            return self.put_remark(&changed);
        }
        self.fill_index(&changed, &index).await?;
        self.put_relation(&changed)?;
        match create.only {
            true => Ok(()),
            false => self.index_partitions(&changed, &index).await,
        }
    }

    /// An ascending key, and what the index's name calls it.
    pub(super) fn index_key(&self, table: &Relation, expr: &Expr) -> SqlResult<(IndexKey, String)> {
        let (source, ty, label) = match expr {
            Expr::Identifier(ident) => {
                let name = fold(ident);
                let (at, column) = table
                    .live_columns()
                    .find(|(_, column)| column.name == name)
                    .ok_or_else(|| missing_column(&name))?;
                (IndexSource::Column(at), column.ty, name)
            }
            expression => {
                let text = match expression {
                    Expr::Nested(inner) => self.text_over(table, inner),
                    other => self.text_over(table, other),
                };
                let bound = self.expression_over(table, &text, Purpose::Index)?;
                let label = expression_label(expression);
                (IndexSource::Expression(text), bound.expr.ty, label)
            }
        };
        Ok((
            IndexKey {
                source,
                ty,
                descending: false,
                nulls_first: false,
                class: None,
                shard_part: None,
            },
            label,
        ))
    }
}

/// 42704 for an operator class that is not one of [`OPERATOR_CLASSES`].
fn check_operator_class(class: &ObjectName, method: &str) -> SqlResult<()> {
    let name = parts(class)?.join(".");
    let stem = name.strip_prefix("pg_catalog.").unwrap_or(&name).strip_suffix("_ops");
    if stem.is_some_and(|stem| OPERATOR_CLASSES.contains(&stem)) {
        return Ok(());
    }
    let message = format!("operator class \"{name}\" does not exist for access method \"{method}\"");
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message))
}

fn missing_column(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
}
