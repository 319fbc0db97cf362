//! ALTER INDEX. With ATTACH PARTITION a dump assembles the indexes of a partitioned table.

use std::sync::Arc;

use sqlparser::ast::ObjectName;

use super::Ddl;
use super::create_index::INDEXED;
use super::names::fold;
use super::partition_keys::{constraint_of, link_index};
use super::storage_parameters::{self, Holder};
use crate::catalog::{Index, IndexMethod, IndexSource, Relation};
use crate::parse::ddl::{AlterIndex, IndexChange, Parameter};
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn alter_index(&self, alter: &AlterIndex) -> SqlResult<()> {
        let (table, index) = match self.find_index(&alter.name) {
            Err(error) if alter.if_exists && error.code() == SqlState::UNDEFINED_TABLE => {
                let name = self.split(&alter.name)?.1;
                let message = format!("relation \"{name}\" does not exist, skipping");
                self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
                return Ok(());
            }
            found => found?,
        };
        match &alter.change {
            IndexChange::Rename(name) => self.rename_index(table, index, &fold(name)),
            IndexChange::Attach(name) => self.attach_index(table, index, name).await,
            IndexChange::SetParameters(parameters) => {
                storage_parameters::check(Holder::index(index.method, index.declared.access_method), parameters)?;
                self.change_parameters(table, index, parameters, parameters)
            }
            IndexChange::ResetParameters(parameters) => {
                storage_parameters::check_reset(parameters)?;
                self.change_parameters(table, index, parameters, &[])
            }
            IndexChange::SetStatistics(column, target) => {
                self.check_owned(table.owner, "index", &index.name)?;
                storage_parameters::check_statistics(*target)?;
                check_expression_key(table, index, *column)
            }
            IndexChange::DefaultTablespace => self.check_owned(table.owner, "index", &index.name),
        }
    }

    fn change_parameters(
        &self,
        table: &Relation,
        index: &Index,
        removed: &[Parameter],
        added: &[Parameter],
    ) -> SqlResult<()> {
        self.check_owned(table.owner, "index", &index.name)?;
        if matches!(index.method, IndexMethod::Hnsw { .. }) {
            return Err(
                SqlError::unsupported("changing the parameters of an hnsw index").hint("Create the index again.")
            );
        }
        let mut changed = table.clone();
        for own in changed.indexes.iter_mut().filter(|own| own.id == index.id) {
            let parameters = &mut own.declared.parameters;
            parameters.retain(|(name, _)| removed.iter().all(|parameter| parameter.name != *name));
            parameters.extend(
                added
                    .iter()
                    .map(|parameter| (parameter.name.clone(), parameter.text().to_owned())),
            );
        }
        self.put_remark(&changed)
    }

    /// An index by name with its table, or 42P01.
    pub(super) fn find_index(&self, name: &ObjectName) -> SqlResult<(&Arc<Relation>, &Index)> {
        let (schema, name) = self.split(name)?;
        let found = self.catalog().index(&*self.context.session, schema.as_deref(), &name);
        found.ok_or_else(|| SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")))
    }

    pub(super) fn rename_index(&self, table: &Relation, index: &Index, name: &str) -> SqlResult<()> {
        self.check_owned(table.owner, "index", &index.name)?;
        self.check_in_schema(table.schema)?;
        self.check_free(table.schema, name, false)?;
        let mut changed = table.clone();
        for own in changed.indexes.iter_mut().filter(|own| own.id == index.id) {
            name.clone_into(&mut own.name);
        }
        if let Some(at) = constraint_of(table, index.id) {
            changed.constraints[at].name = self.constraint_name(table, Some(name.to_owned()), "", "")?;
        }
        self.put_remark(&changed)
    }

    async fn attach_index(&self, parent: &Relation, index: &Index, name: &ObjectName) -> SqlResult<()> {
        self.check_owned(parent.owner, "index", &index.name)?;
        if !parent.is_partitioned() {
            let message = format!(
                "ALTER action ATTACH PARTITION cannot be performed on relation \"{}\"",
                index.name
            );
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
                .detail("This operation is not supported for indexes."));
        }
        let (table, own) = self.find_index(name)?;
        self.check_owned(table.owner, "index", &own.name)?;
        self.lock_table(parent, INDEXED).await?;
        self.lock_table(table, INDEXED).await?;
        if own.origin.parent == Some(index.id) {
            return Ok(());
        }
        let refuse = |code, detail: String| {
            let message = format!(
                "cannot attach index \"{}\" as a partition of index \"{}\"",
                own.name, index.name
            );
            Err(SqlError::new(code, message).detail(detail))
        };
        let state = SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE;
        if table.indexes.iter().any(|other| other.origin.parent == Some(index.id)) {
            return refuse(
                state,
                format!("Another index is already attached for partition \"{}\".", table.name),
            );
        }
        if own.origin.parent.is_some() {
            return refuse(
                state,
                format!("Index \"{}\" is already attached to another index.", own.name),
            );
        }
        if !table.family.parents.contains(&parent.id) {
            let (own, parent) = (&own.name, &parent.name);
            return refuse(
                state,
                format!("Index \"{own}\" is not an index on any partition of table \"{parent}\"."),
            );
        }
        if !self.can_attach((table, own), (parent, index)) {
            return refuse(
                SqlState::INVALID_OBJECT_DEFINITION,
                "The index definitions do not match.".to_owned(),
            );
        }
        let mut table = Relation::clone(table);
        link_index((&mut table, own.id), (parent, index.id));
        self.put_relation(&table)?;
        self.put_relation(parent)
    }
}

/// Only an expression of an index has a statistics target of its own. `number` counts from 1.
fn check_expression_key(table: &Relation, index: &Index, number: u16) -> SqlResult<()> {
    let (key, name) = (
        usize::from(number).checked_sub(1).and_then(|at| index.keys.get(at)),
        &index.name,
    );
    match key.map(|key| &key.source) {
        Some(IndexSource::Expression(_)) => Ok(()),
        Some(IndexSource::Column(at)) => {
            let column = &table.columns[usize::from(*at)].name;
            let message = format!("cannot alter statistics on non-expression column \"{column}\" of index \"{name}\"");
            Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                .hint("Alter statistics on table column instead."))
        }
        None => Err(SqlError::new(
            SqlState::UNDEFINED_COLUMN,
            format!("column number {number} of relation \"{name}\" does not exist"),
        )),
    }
}
