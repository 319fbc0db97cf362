//! The indexes, keys and foreign keys that a partition has of its parent, down through all levels.
//!
//! Each is a copy that names the parent's in `origin.parent`. One that the table has already is linked instead of copied.

use std::collections::HashMap;
use std::sync::Arc;

use planner_binder::partition::Mapping;
use txn::Mode;

use super::Ddl;
use super::create_index::INDEXED;
use super::like::Like;
use crate::SqlResult;
use crate::catalog::{Constraint, ConstraintKind, Index, IndexKey, IndexSource, Origin, Relation};

impl Ddl<'_> {
    /// Gives an attached table and its partitions, which are locked, the indexes and foreign keys of its new parent, and checks
    /// their rows.
    pub(super) async fn adopt_keys(&self, mut table: Relation, parent: &Arc<Relation>) -> SqlResult<()> {
        for index in &parent.indexes {
            self.extend_index(&mut table, parent, index).await?;
        }
        for at in self.inherit_foreign_keys(&mut table, parent).await? {
            self.validate_later(table.id, table.constraints[at].id);
        }
        self.put_relation(&table)?;
        let table = Arc::new(table);
        for child in self.catalog().children_of(table.id) {
            let mut child = Relation::clone(self.relation_by_id(*child)?);
            // A primary key may have made columns NOT NULL.
            for column in child.columns.iter_mut().filter(|column| !column.dropped) {
                column.not_null |= table
                    .live_columns()
                    .any(|(_, own)| own.name == column.name && own.not_null);
            }
            Box::pin(self.adopt_keys(child, &table)).await?;
        }
        Ok(())
    }

    /// Gives the partitions of a table its new index.
    pub(super) async fn index_partitions(&self, table: &Relation, index: &Index) -> SqlResult<()> {
        if !table.is_partitioned() {
            return Ok(());
        }
        let parent = Arc::new(table.clone());
        for child in self.catalog().children_of(table.id) {
            let mut child = Relation::clone(self.relation_by_id(*child)?);
            self.lock_table(&child, INDEXED).await?;
            let own = self.extend_index(&mut child, &parent, index).await?;
            self.put_relation(&child)?;
            Box::pin(self.index_partitions(&child, &own)).await?;
        }
        Ok(())
    }

    /// Gives a partition that may have rows an index of its parent, and returns the partition's.
    pub(super) async fn extend_index(
        &self,
        table: &mut Relation,
        parent: &Arc<Relation>,
        index: &Index,
    ) -> SqlResult<Index> {
        let (index_count, constraint_count) = (table.indexes.len(), table.constraints.len());
        let at = self.inherit_index(table, parent, index).await?;
        self.check_partition_keys(table)?;
        let own = table.indexes[at].clone();
        if table.constraints.len() > constraint_count {
            self.validate_added(table, constraint_count).await?;
        } else if at >= index_count {
            self.fill_index(table, &own).await?;
        }
        Ok(own)
    }

    /// Gives a new partition the indexes of its parent.
    pub(super) async fn inherit_indexes(&self, table: &mut Relation, parent: &Arc<Relation>) -> SqlResult<()> {
        for index in &parent.indexes {
            self.inherit_index(table, parent, index).await?;
        }
        Ok(())
    }

    /// Finds or defines the index of a partition that belongs to one of its parent, and returns its position.
    async fn inherit_index(&self, table: &mut Relation, parent: &Arc<Relation>, index: &Index) -> SqlResult<usize> {
        if let Some(at) = table.indexes.iter().position(|own| own.origin.parent == Some(index.id)) {
            return Ok(at);
        }
        let fits = |own: &Index| own.origin.parent.is_none() && self.can_attach((&*table, own), (&**parent, index));
        let at = match table.indexes.iter().position(fits) {
            Some(at) => at,
            None => {
                let mapping = Mapping::between(parent, table);
                let places: HashMap<u16, u16> = (0..parent.columns.len() as u16)
                    .filter_map(|at| Some((at, mapping.place(at)?)))
                    .collect();
                self.copy_index(table, &Like::parent(parent.clone(), places), index)
                    .await?;
                table.indexes.len() - 1
            }
        };
        let own = table.indexes[at].id;
        link_index((table, own), (&**parent, index.id));
        Ok(at)
    }

    /// Whether an index of a partition is what an index of its parent would be there.
    pub(super) fn can_attach(&self, (table, own): (&Relation, &Index), (parent, index): (&Relation, &Index)) -> bool {
        let mapping = Mapping::between(parent, table);
        let is_same = |own: &str, other: &str| self.is_same_expression((table, own), (parent, other));
        let is_key = |(own, other): (&IndexKey, &IndexKey)| {
            let is_source = match (&own.source, &other.source) {
                (IndexSource::Column(own), IndexSource::Column(other)) => mapping.place(*other) == Some(*own),
                (IndexSource::Expression(own), IndexSource::Expression(other)) => is_same(own, other),
                _ => false,
            };
            is_source
                && (own.descending, own.nulls_first, own.class) == (other.descending, other.nulls_first, other.class)
        };
        let has_predicate = match (&own.predicate, &index.predicate) {
            (Some(own), Some(other)) => is_same(own, other),
            (own, other) => own == other,
        };
        let has_constraint = constraint_of(table, own.id).is_some() || constraint_of(parent, index.id).is_none();
        has_predicate
            && has_constraint
            && !own.is_building
            && (own.unique, own.deferrable) == (index.unique, index.deferrable)
            && (table.is_primary(own) || !parent.is_primary(index))
            && own.nulls_not_distinct == index.nulls_not_distinct
            && own.keys.len() == index.keys.len()
            && own.keys.iter().zip(&index.keys).all(is_key)
    }

    /// Gives a partition the foreign keys of its parent. Returns the positions of those that its rows were not checked against.
    pub(super) async fn inherit_foreign_keys(&self, table: &mut Relation, parent: &Relation) -> SqlResult<Vec<usize>> {
        let mut added = Vec::new();
        for constraint in &parent.constraints {
            added.extend(self.inherit_foreign_key(table, parent, constraint).await?);
        }
        Ok(added)
    }

    /// As [`Self::inherit_foreign_keys`], for one constraint.
    pub(super) async fn inherit_foreign_key(
        &self,
        table: &mut Relation,
        parent: &Relation,
        constraint: &Constraint,
    ) -> SqlResult<Option<usize>> {
        let mapping = Mapping::between(parent, table);
        let mut kind = constraint.kind.clone();
        let ConstraintKind::Foreign { columns, table: to, .. } = &mut kind else {
            return Ok(None);
        };
        if table
            .constraints
            .iter()
            .any(|own| own.origin.parent == Some(constraint.id))
        {
            return Ok(None);
        }
        *columns = columns.iter().filter_map(|at| mapping.place(*at)).collect();
        for member in self.catalog().family_of(*to) {
            if member != table.id {
                self.lock_table(self.relation_by_id(member)?, Mode::ShareRowExclusive)
                    .await?;
            }
        }
        let is_alike = |own: &&mut Constraint| {
            own.origin.parent.is_none() && !own.is_unproven && own.deferral == constraint.deferral && own.kind == kind
        };
        if let Some(own) = table.constraints.iter_mut().find(is_alike) {
            own.origin = copy_of(constraint.id);
            return Ok(None);
        }
        let taken: Vec<String> = table.constraints.iter().map(|known| known.name.clone()).collect();
        let mut name = constraint.name.clone();
        if let (true, ConstraintKind::Foreign { columns, .. }) = (taken.contains(&name), &kind) {
            let names: Vec<&str> = columns
                .iter()
                .map(|at| table.columns[usize::from(*at)].name.as_str())
                .collect();
            name = self.choose_name(table.schema, &table.name, &names.join("_"), "fkey", &taken);
        }
        table.constraints.push(Constraint {
            id: self.allocate_oid().await?,
            name,
            kind,
            deferral: constraint.deferral,
            is_unproven: constraint.is_unproven,
            comment: None,
            origin: copy_of(constraint.id),
        });
        Ok(Some(table.constraints.len() - 1))
    }
}

/// Makes an index of a partition, and its constraint, belong to those of the parent.
pub(super) fn link_index((table, own): (&mut Relation, u32), (parent, index): (&Relation, u32)) {
    for known in table.indexes.iter_mut().filter(|known| known.id == own) {
        known.origin.parent = Some(index);
    }
    if let (Some(own), Some(other)) = (constraint_of(table, own), constraint_of(parent, index)) {
        table.constraints[own].origin = copy_of(parent.constraints[other].id);
    }
}

/// Position of the constraint that owns an index.
pub(super) fn constraint_of(table: &Relation, id: u32) -> Option<usize> {
    table.constraints.iter().position(|constraint| {
        matches!(constraint.kind, ConstraintKind::PrimaryKey { index } | ConstraintKind::Unique { index } | ConstraintKind::Exclusion { index } if index == id)
    })
}

fn copy_of(constraint: u32) -> Origin {
    Origin {
        parent: Some(constraint),
        inherited: 1,
        is_only_inherited: true,
        no_inherit: false,
    }
}
