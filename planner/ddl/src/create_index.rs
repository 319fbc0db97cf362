//! CREATE INDEX: keys over columns and expressions, filled from the rows that exist.

use sqlparser::ast::{Expr, Ident};
use txn::Mode;

use super::Ddl;
use super::alter_table::find_column;
use super::concurrent_index::{Building, Stage};
use super::index_method::{check_graph, method_of};
use super::names::fold;
use crate::bind::Purpose;
use crate::catalog::{Declared, DeclaredMethod, Index, IndexKey, IndexMethod, IndexSource, Relation};
pub(crate) use crate::catalog::{distinct_label, expression_label};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{CreateIndex, IndexElement, Parameter};
use crate::{SqlError, SqlResult, SqlState};

/// Most keys of an index, as in PostgreSQL.
const KEYS_MAX: usize = 32;
/// The lock on a table that gets an index. PostgreSQL's is SHARE, which two may have: but both would give the table a definition.
pub(super) const INDEXED: Mode = Mode::ShareRowExclusive;

/// What CREATE INDEX or an exclusion constraint says of an index.
pub(super) struct Shape<'a> {
    pub(super) method: Option<&'a Ident>,
    pub(super) unique: bool,
    pub(super) elements: &'a [IndexElement],
    /// Empty unless it is an exclusion constraint.
    pub(super) operators: &'a [String],
    pub(super) include: &'a [Ident],
    pub(super) parameters: &'a [Parameter],
    pub(super) predicate: Option<&'a Expr>,
}

impl Ddl<'_> {
    pub(super) async fn create_index(&self, create: &CreateIndex) -> SqlResult<()> {
        if let Stage::Publish(building) = self.stage {
            return self.publish_index(building).await;
        }
        let table = self.find_table(&create.table)?.clone();
        self.check_owner(&table)?;
        self.check_in_schema(table.schema)?;
        let (mut index, label) = self.define_index(
            &table,
            &Shape {
                method: create.method.as_ref(),
                unique: create.unique,
                elements: &create.elements,
                operators: &[],
                include: &create.include,
                parameters: &create.parameters,
                predicate: create.predicate.as_ref(),
            },
        )?;
        index.is_building = matches!(self.stage, Stage::Announce(_));
        index.nulls_not_distinct = create.nulls_not_distinct;
        index.name = match &create.name {
            Some(name) => fold(name),
            None => self.choose_name(table.schema, &table.name, &label, "idx", &[]),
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

    /// An index without an id or a name, and what a generated name calls its keys.
    pub(super) fn define_index(&self, table: &Relation, shape: &Shape<'_>) -> SqlResult<(Index, String)> {
        let has_vectors = self.catalog().vector_schema(&*self.context.session).is_some();
        let (method, access_method) = method_of(shape, has_vectors)?;
        if shape.elements.len() > KEYS_MAX {
            return Err(SqlError::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("cannot use more than {KEYS_MAX} columns in an index"),
            ));
        }
        let parameters = shape
            .parameters
            .iter()
            .filter(|_| !matches!(method, IndexMethod::Hnsw { .. }));
        let declared = Declared {
            access_method,
            classes: Vec::new(),
            operators: shape.operators.to_vec(),
            parameters: parameters
                .map(|parameter| (parameter.name.clone(), parameter.text().to_owned()))
                .collect(),
        };
        let mut index = Index {
            id: 0,
            name: String::new(),
            unique: shape.unique,
            method,
            is_building: false,
            primary: false,
            deferrable: false,
            nulls_not_distinct: false,
            keys: Vec::new(),
            include: Vec::new(),
            predicate: None,
            declared,
            comment: None,
            origin: Default::default(),
        };
        let mut labels = Vec::new();
        for element in shape.elements {
            let (key, label) = self.index_key(table, &element.expr)?;
            index.keys.push(IndexKey {
                descending: element.descending,
                nulls_first: element.nulls_first,
                ..key
            });
            labels.push(distinct_label(&labels, label));
        }
        self.choose_classes(&mut index, shape.elements)?;
        for name in shape.include.iter().map(fold) {
            index
                .include
                .push(find_column(table, &name).ok_or_else(|| missing_column(&name))?);
            labels.push(distinct_label(&labels, name));
        }
        if let Some(predicate) = shape.predicate {
            let text = self.text_over(table, predicate);
            self.expression_over(table, &text, Purpose::IndexPredicate)?;
            index.predicate = Some(text);
        }
        check_graph(&index)?;
        self.check_index_immutable(table, &index)?;
        // Until the upgrade is finished, what version 18 accepted is stored as it stored it.
        let is_old = matches!(access_method, None | Some(DeclaredMethod::Hash)) && !index.is_exclusion();
        if is_old && !self.planner.node.allows(txn::Version::V19) {
            index.declared = Declared::default();
        }
        Ok((index, labels.join("_")))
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

fn missing_column(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
}
