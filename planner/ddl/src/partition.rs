//! ATTACH and DETACH PARTITION, INHERIT and NO INHERIT.

use std::sync::Arc;

use sqlparser::ast::ObjectName;
use txn::Mode;

use super::Ddl;
use super::inherit::is_same_type;
use super::inherit_rules::check_mergeable;
use crate::catalog::{BoundText, Catalog, ConstraintKind, Origin, Relation};
use crate::eval::EvalContext;
use crate::modify::deferred::check_unused;
use crate::modify::violation::name_table;
use crate::parse::ddl::{HierarchyChange, PartitionBound};
use crate::{SqlError, SqlResult, SqlState};
use planner_binder::partition::routing::decode;
use planner_binder::partition::{Bounds, Mapping, PartitionConstraint, Routing};

impl Ddl<'_> {
    pub(super) async fn change_hierarchy(&self, table: &ObjectName, change: &HierarchyChange) -> SqlResult<()> {
        match change {
            HierarchyChange::Attach(partition, bound) => self.attach_partition(table, partition, bound).await,
            HierarchyChange::Detach(partition) => self.detach_partition(table, partition).await,
            HierarchyChange::Inherit(parent) => self.inherit(table, parent).await,
            HierarchyChange::NoInherit(parent) => self.disinherit(table, parent).await,
        }
    }

    async fn attach_partition(&self, parent: &ObjectName, name: &ObjectName, values: &PartitionBound) -> SqlResult<()> {
        let found = self.find_table_of_alter(parent)?;
        if !found.is_partitioned() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!(
                    "ALTER action ATTACH PARTITION cannot be performed on relation \"{}\"",
                    found.name
                ),
            )
            .detail("This operation is not supported for tables."));
        }
        let parent = found;
        self.lock_table(&parent, Mode::AccessExclusive).await?;
        let found = self.find_table(name)?.clone();
        self.check_owner(&found)?;
        if found.is_materialized() {
            let message = format!(
                "ALTER action ATTACH PARTITION cannot be performed on relation \"{}\"",
                found.name
            );
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
                .detail("This operation is not supported for materialized views."));
        }
        self.check_parent_persistence(&found, &parent, "attach")?;
        check_unused(self.context, &found, "ALTER TABLE")?;
        if found.is_partition() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is already a partition", found.name),
            ));
        }
        if !found.family.parents.is_empty() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "cannot attach inheritance child as partition",
            ));
        }
        if !found.is_partitioned() && !self.catalog().children_of(found.id).is_empty() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "cannot attach inheritance parent as partition",
            ));
        }
        if self.catalog().family_of(found.id).contains(&parent.id) {
            return Err(
                SqlError::new(SqlState::DUPLICATE_TABLE, "circular inheritance not allowed")
                    .detail(format!("\"{}\" is already a child of \"{}\".", parent.name, found.name)),
            );
        }
        for member in self.catalog().family_of(found.id) {
            self.lock_table(&self.relation_by_id(member)?.clone(), Mode::AccessExclusive)
                .await?;
        }
        let mut table = Relation::clone(&found);
        if let Some((_, extra)) = table
            .live_columns()
            .find(|(_, column)| !parent.live_columns().any(|(_, known)| known.name == column.name))
        {
            return Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "table \"{}\" contains column \"{}\" not found in parent \"{}\"",
                    table.name, extra.name, parent.name
                ),
            )
            .detail("The new partition may contain only the columns present in parent."));
        }
        self.adopt_columns(&mut table, &parent)?;

        let bound = self.read_bound(&parent, &table.name, values)?;
        self.check_bound(&parent, &table, &bound).await?;
        self.check_rows_of_partition(&parent, &table, &bound).await?;
        table.family.parents = vec![parent.id];
        table.family.bound = Some(bound);
        for column in table.columns.iter_mut().filter(|column| !column.dropped) {
            column.origin.is_only_inherited = true;
        }
        for constraint in &mut table.constraints {
            constraint.origin.is_only_inherited = constraint.origin.inherited > 0;
        }
        self.adopt_keys(table, &parent).await?;
        self.put_relation(&parent)
    }

    /// Every row of a table must be one that its new parent would send to it.
    async fn check_rows_of_partition(
        &self,
        parent: &Arc<Relation>,
        table: &Relation,
        bound: &BoundText,
    ) -> SqlResult<()> {
        let Some(key) = &parent.family.key else { return Ok(()) };
        let Some(routing) = Routing::new(self.catalog(), &*self.context.session, parent)? else {
            return Ok(());
        };
        let is_default = *bound == BoundText::Default;
        let own = Bounds::new(
            vec![decode(bound, key)?],
            key.parts.iter().map(|part| part.ty).collect(),
        );
        let context = EvalContext {
            session: &*self.context.session,
            parameters: &[],
            outer: &[],
        };
        let outer = PartitionConstraint::new(self.catalog(), &*self.context.session, parent)?;
        let leaves = planner_binder::partition::routing::members(self.catalog(), &Arc::new(table.clone()))?.tables;
        for leaf in leaves {
            let mapping = Mapping::between(parent, &leaf);
            self.for_each_row(&leaf, |_, row| {
                let row = mapping.to_parent(&row);
                let key = routing.key(&row, &context)?;
                // What another partition takes is nothing for the default one.
                let fits = match is_default {
                    true => routing.bounds.find(&key).is_none(),
                    false => own.find(&key).is_some(),
                };
                if fits && outer.holds(&row, &context)? {
                    return Ok(());
                }
                Err(SqlError::new(
                    SqlState::CHECK_VIOLATION,
                    format!(
                        "partition constraint of relation \"{}\" is violated by some row",
                        leaf.name
                    ),
                )
                .object(|object| name_table(object, &leaf, &*self.context.session)))
            })
            .await?;
        }
        Ok(())
    }

    /// A child must have its parent's columns and checks already.
    fn adopt_columns(&self, table: &mut Relation, parent: &Relation) -> SqlResult<()> {
        let mismatch = |message: String| SqlError::new(SqlState::DATATYPE_MISMATCH, message);
        for (_, wanted) in parent.live_columns() {
            let name = table.name.clone();
            let (at, found) = table
                .live_columns()
                .find(|(_, column)| column.name == wanted.name)
                .ok_or_else(|| mismatch(format!("child table is missing column \"{}\"", wanted.name)))?;
            if !is_same_type(found, wanted) {
                return Err(mismatch(format!(
                    "child table \"{name}\" has different type for column \"{}\"",
                    wanted.name
                )));
            }
            if wanted.not_null && !found.not_null {
                return Err(mismatch(format!(
                    "column \"{}\" in child table must be marked NOT NULL",
                    wanted.name
                )));
            }
            if wanted.generated && !found.generated {
                return Err(mismatch(format!(
                    "column \"{}\" in child table must be a generated column",
                    wanted.name
                )));
            }
            if let (true, Some(own), Some(other)) = (wanted.generated, &found.default, &wanted.default)
                && !self.is_same_expression((&*table, own.as_str()), (parent, other.as_str()))
            {
                return Err(mismatch(format!(
                    "column \"{}\" in child table has a conflicting generation expression",
                    wanted.name
                )));
            }
            table.columns[usize::from(at)].origin.inherited += 1;
        }
        for wanted in &parent.constraints {
            let ConstraintKind::Check { expression } = &wanted.kind else {
                continue;
            };
            if wanted.origin.no_inherit {
                continue;
            }
            let at = table
                .constraints
                .iter()
                .position(|known| known.name == wanted.name && matches!(known.kind, ConstraintKind::Check { .. }))
                .ok_or_else(|| mismatch(format!("child table is missing constraint \"{}\"", wanted.name)))?;
            if !self.is_same_check(table, at, (parent, expression)) {
                return Err(mismatch(format!(
                    "child table \"{}\" has different definition for check constraint \"{}\"",
                    table.name, wanted.name
                )));
            }
            let place = format!("child table \"{}\"", table.name);
            check_mergeable(&table.constraints[at], wanted.is_unproven, &place)?;
            table.constraints[at].origin.inherited += 1;
        }
        Ok(())
    }

    async fn detach_partition(&self, parent: &ObjectName, name: &ObjectName) -> SqlResult<()> {
        let parent = self.find_table_of_alter(parent)?;
        if !parent.is_partitioned() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!(
                    "ALTER action DETACH PARTITION cannot be performed on relation \"{}\"",
                    parent.name
                ),
            )
            .detail("This operation is not supported for tables."));
        }
        let found = self.find(name)?.clone();
        if found.family.parents.first() != Some(&parent.id) {
            return Err(SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!(
                    "relation \"{}\" is not a partition of relation \"{}\"",
                    found.name, parent.name
                ),
            ));
        }
        self.lock_table(&parent, Mode::AccessExclusive).await?;
        self.lock_table(&found, Mode::AccessExclusive).await?;
        self.check_no_deferred_reference(&parent)?;
        let mut table = Relation::clone(&found);
        table.family.parents.clear();
        table.family.bound = None;
        release(&mut table);
        for index in &mut table.indexes {
            index.origin = Origin::default();
        }
        for constraint in &mut table.constraints {
            constraint.origin.parent = None;
        }
        self.check_not_referred(&table, &self.catalog().ancestors_of(found.id))
            .await?;
        self.put_relation(&table)?;
        self.put_relation(&parent)
    }

    /// 55006 while a deferred check waits to look for children in a partitioned table: it would miss those that are detached.
    fn check_no_deferred_reference(&self, parent: &Relation) -> SqlResult<()> {
        for constraint in &parent.constraints {
            let ConstraintKind::Foreign { table, .. } = constraint.kind else {
                continue;
            };
            for member in self.catalog().family_of(table) {
                check_unused(self.context, self.relation_by_id(member)?, "ALTER TABLE")?;
            }
        }
        Ok(())
    }

    /// Refuses to take rows from a partitioned table that foreign keys refer to.
    async fn check_not_referred(&self, partition: &Relation, ancestors: &[u32]) -> SqlResult<()> {
        let mut catalog = Catalog::clone(self.catalog());
        catalog.add(Arc::new(partition.clone()));
        for ancestor in ancestors {
            // As a new version: what is known of the old one would go on to find the partition.
            catalog.add(Arc::new(self.relation_by_id(*ancestor)?.as_ref().clone()));
        }
        catalog.is_private = true;
        let catalog = Arc::new(catalog);
        for ancestor in ancestors {
            for child in self.catalog().referencing.get(ancestor).into_iter().flatten() {
                let child = self.relation_by_id(*child)?.clone();
                self.lock_table(&child, Mode::TableShare).await?;
                for (at, constraint) in child.constraints.iter().enumerate() {
                    if !matches!(constraint.kind, ConstraintKind::Foreign { table, .. } if table == *ancestor) {
                        continue;
                    }
                    let checked = self.check_references(&child, at, catalog.clone()).await;
                    checked.map_err(|error| match error.code() == SqlState::FOREIGN_KEY_VIOLATION {
                        true => error.with_message(|_| {
                            format!(
                                "removing partition \"{}\" violates foreign key constraint \"{}\"",
                                partition.name, constraint.name
                            )
                        }),
                        false => error,
                    })?;
                }
            }
        }
        Ok(())
    }

    async fn inherit(&self, name: &ObjectName, parent: &ObjectName) -> SqlResult<()> {
        let found = self.find_table_of_alter(name)?;

        let parent = self.inheritable(parent)?;
        if found.is_partition() || found.is_partitioned() {
            let what = if found.is_partition() {
                "a partition"
            } else {
                "partitioned table"
            };
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("cannot change inheritance of {what}"),
            ));
        }
        self.check_parent_persistence(&found, &parent, "attach")?;
        if found.family.parents.contains(&parent.id) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_TABLE,
                format!("relation \"{}\" would be inherited from more than once", parent.name),
            ));
        }
        if self.catalog().family_of(found.id).contains(&parent.id) {
            return Err(
                SqlError::new(SqlState::DUPLICATE_TABLE, "circular inheritance not allowed")
                    .detail(format!("\"{}\" is already a child of \"{}\".", parent.name, found.name)),
            );
        }
        self.lock_table(&parent, Mode::AccessExclusive).await?;
        self.lock_table(&found, Mode::AccessExclusive).await?;
        let mut table = Relation::clone(&found);
        self.adopt_columns(&mut table, &parent)?;
        table.family.parents.push(parent.id);
        self.put_relation(&table)?;
        self.put_relation(&parent)
    }

    async fn disinherit(&self, name: &ObjectName, parent: &ObjectName) -> SqlResult<()> {
        let found = self.find_table_of_alter(name)?;

        let parent = self.find(parent)?.clone();
        if found.is_partition() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "cannot change inheritance of a partition",
            ));
        }
        if !found.family.parents.contains(&parent.id) {
            return Err(SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!(
                    "relation \"{}\" is not a parent of relation \"{}\"",
                    parent.name, found.name
                ),
            ));
        }
        self.lock_table(&parent, Mode::AccessExclusive).await?;
        self.lock_table(&found, Mode::AccessExclusive).await?;
        let mut table = Relation::clone(&found);
        table.family.parents.retain(|id| *id != parent.id);
        let has = |name: &str| parent.live_columns().any(|(_, column)| column.name == name);
        for column in table.columns.iter_mut().filter(|column| has(&column.name)) {
            column.origin.inherited = column.origin.inherited.saturating_sub(1);
            column.origin.is_only_inherited &= column.origin.inherited > 0;
        }
        let is_given = |name: &str| {
            let mut checks = parent
                .constraints
                .iter()
                .filter(|known| matches!(known.kind, ConstraintKind::Check { .. }));
            checks.any(|known| known.name == name && !known.origin.no_inherit)
        };
        for constraint in table.constraints.iter_mut().filter(|own| is_given(&own.name)) {
            constraint.origin.inherited = constraint.origin.inherited.saturating_sub(1);
            constraint.origin.is_only_inherited &= constraint.origin.inherited > 0;
        }
        self.put_relation(&table)?;
        self.put_relation(&parent)
    }

    fn find_table_of_alter(&self, name: &ObjectName) -> SqlResult<Arc<Relation>> {
        let found = self.find_table(name)?.clone();
        self.check_owner(&found)?;
        Ok(found)
    }
}

/// What a table had of its parents is its own from here on.
fn release(table: &mut Relation) {
    for column in &mut table.columns {
        column.origin = Origin::default();
    }
    for constraint in &mut table.constraints {
        constraint.origin.inherited = 0;
        constraint.origin.is_only_inherited = false;
    }
}
