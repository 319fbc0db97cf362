//! Nodes: which nodes of a cluster lead the shards that a statement reads or changes. A node that is alone says nothing.

use std::collections::BTreeSet;

use super::Explain;
use crate::SqlResult;
use crate::bound::{ColumnId, Expr, Modify, ModifyKind, Rel};
use crate::catalog::{Index, IndexKey, IndexSource};
use crate::eval::EvalContext;
use crate::relational::{KeyedPlan, plan_query};
use crate::statement::{DataPlan, StatementContext};

impl Explain {
    /// The nodes, in order; none if this one is alone.
    ///
    /// # Errors
    /// What planning and the expressions of a key raise.
    pub(super) fn nodes(&self, context: &StatementContext) -> SqlResult<Vec<String>> {
        let (transaction, session) = (&context.transaction, &*context.session);
        let rows = match self.statement.data_plan() {
            Some(DataPlan::Query(query)) => Some(query.plan(session)?.clone()),
            Some(DataPlan::Modify(_, modify, _)) => match source_alone(modify) {
                Some((source, row_key)) => Some(plan_query(source, &[row_key], session)?),
                None => None,
            },
            Some(DataPlan::ModifyWithin(..)) | None => None,
        };
        let mut nodes = BTreeSet::new();
        if let Some(keyed) = rows.as_ref().and_then(KeyedPlan::of) {
            let eval = EvalContext {
                session,
                parameters: &context.parameters,
                outer: &[],
            };
            if let Some(key) = keyed.key(&eval)? {
                nodes.extend(transaction.leaders_of(keyed.table().0, Some(&key)));
            }
        } else {
            for (table, _) in self.statement.tables().iter() {
                nodes.extend(transaction.leaders_of(*table, None));
            }
        }
        Ok(nodes.iter().map(u64::to_string).collect())
    }
}

/// What finds the rows that an UPDATE or DELETE changes, and their key in it, if nothing is read or written but on the shards
/// of those rows. Entries of unique indexes may lie on others, as may a row under a new key, and what subqueries read.
fn source_alone(modify: &Modify) -> Option<(&Rel, ColumnId)> {
    let (source, row_key, assignments) = match &modify.kind {
        ModifyKind::Update {
            source,
            row_key,
            assignments,
            ..
        } => (source, *row_key, Some(assignments)),
        ModifyKind::Delete { source, row_key, .. } => (source, *row_key, None),
        ModifyKind::Insert { .. } | ModifyKind::Merge { .. } => return None,
    };
    let table = &modify.table;
    let is_changed = |key: &IndexKey| match key.source {
        IndexSource::Column(at) => {
            let mut assigned = assignments.into_iter().flatten();
            table.columns[usize::from(at)].generated || assigned.any(|assignment| assignment.column == at)
        }
        IndexSource::Expression(_) => true,
    };
    let is_written = |index: &Index| match assignments {
        Some(_) => index.predicate.is_some() || index.keys.iter().any(is_changed),
        // The entry of a primary key is the row itself.
        None => !index.primary,
    };
    let assigned = assignments.into_iter().flatten().map(|assignment| &assignment.value);
    let mut values = assigned.chain(modify.returning.iter().map(|(_, value)| value));
    let is_elsewhere = table.indexes.iter().any(|index| index.unique && is_written(index));
    (!is_elsewhere && !values.any(Expr::has_subquery)).then_some((source, row_key))
}
