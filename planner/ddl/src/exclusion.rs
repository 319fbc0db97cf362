//! New exclusion constraints, and checking the rows that exist against one.

use planner_executor::modify::exclusion::{EXCLUSION_VIOLATION, describe_pair};

use super::Ddl;
use super::constraint::deferral_of;
use super::create_index::Shape;
use super::names::fold;
use crate::breath::Breath;
use crate::catalog::{Constraint, ConstraintKind, DeclaredMethod, Deferral, Index, Origin, Relation};
use crate::modify::index::{self, Entry};
use crate::modify::program::IndexProgram;
use crate::modify::violation::name_table;
use crate::parse::ddl::ExclusionConstraint;
use crate::types::{self, function as functions};
use crate::{SqlError, SqlResult, SqlState, Type};

impl Ddl<'_> {
    pub(super) async fn add_exclusion(&self, table: &mut Relation, written: &ExclusionConstraint) -> SqlResult<()> {
        if table.is_partitioned() {
            let message = "exclusion constraints are not supported on partitioned tables";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let shape = Shape {
            method: written.method.as_ref(),
            unique: false,
            elements: &written.elements,
            operators: &written.operators,
            include: &written.include,
            parameters: &written.parameters,
            predicate: written.predicate.as_deref(),
        };
        let (mut index, label) = self.define_index(table, &shape)?;
        check_operators(&index)?;
        let name = self.constraint_name(table, written.name.as_ref().map(fold), &label, "excl")?;
        self.check_index_name(table, &name)?;
        let deferral = deferral_of(written.deferral);
        (index.id, index.name, index.deferrable) =
            (self.allocate_oid().await?, name.clone(), deferral != Deferral::Never);
        table.constraints.push(Constraint {
            id: self.allocate_oid().await?,
            name,
            kind: ConstraintKind::Exclusion { index: index.id },
            deferral,
            is_unproven: false,
            comment: None,
            origin: Origin::default(),
        });
        table.indexes.push(index);
        table.mark_shard_key();
        Ok(())
    }

    /// 23P01 if two rows of a table conflict. Their keys are held in memory.
    pub(super) async fn validate_exclusion(&self, table: &Relation, index: &IndexProgram) -> SqlResult<()> {
        let Some(exclusion) = &index.exclusion else {
            return Ok(());
        };
        let (context, mut entries) = (self.eval_context(), Vec::new());
        self.for_each_row(table, |_, row| {
            if let Some(entry) = index::entry(index, &row, &context)?.filter(|entry| !entry.is_distinct) {
                entries.push((
                    index::encode(&index.index, &entry.values[..exclusion.equal_count])?,
                    entry,
                ));
            }
            Ok(())
        })
        .await?;
        entries.sort_by(|a, b| a.1.value.cmp(&b.1.value));
        let reach = if exclusion.is_chain { 1 } else { usize::MAX };
        let mut breath = Breath::new(&self.context.cancel);
        for (at, (group, entry)) in entries.iter().enumerate() {
            for (other_group, other) in entries[at + 1..].iter().take(reach) {
                if other_group != group {
                    break;
                }
                if exclusion.holds(&entry.values, &other.values, &context)? {
                    return Err(self.conflicting(table, &index.index, [entry, other]));
                }
                breath.after_row().await?;
            }
        }
        Ok(())
    }

    fn conflicting(&self, table: &Relation, index: &Index, pair: [&Entry; 2]) -> SqlError {
        let detail = match describe_pair(
            self.catalog(),
            (table, index),
            pair.map(|entry| &entry.values[..]),
            &self.eval_context(),
        ) {
            Some([one, other]) => format!("Key {one} conflicts with key {other}."),
            None => "Key conflicts exist.".to_owned(),
        };
        SqlError::new(
            EXCLUSION_VIOLATION,
            format!("could not create exclusion constraint \"{}\"", index.name),
        )
        .detail(detail)
        .object(|object| {
            name_table(object, table, &*self.context.session);
            object.constraint = Some(index.name.clone());
        })
    }
}

/// An operator has to give the same for its operands in either order, and to belong to the index's method.
fn check_operators(index: &Index) -> SqlResult<()> {
    let is_spatial = matches!(
        index.declared.access_method,
        Some(DeclaredMethod::Gist | DeclaredMethod::Spgist)
    );
    for (key, symbol) in index.keys.iter().zip(&index.declared.operators) {
        let ty = types::format_type(Type::new(key.ty.oid));
        let Some(operator) = functions::operator_on(symbol, key.ty.oid) else {
            return Err(SqlError::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("operator does not exist: {ty} {symbol} {ty}"),
            ));
        };
        let operand = types::format_type(Type::new(operator.left));
        let (problem, detail) = match symbol.as_str() {
            _ if operator.commutator != operator.oid => (
                "is not commutative".to_owned(),
                "Only commutative operators can be used in exclusion constraints.",
            ),
            "=" => continue,
            "<>" | "&&" | "-|-" | "~=" if is_spatial && operator.result == types::oid::BOOL => continue,
            _ => (
                format!(
                    "is not a member of an operator family of access method \"{}\"",
                    index.shown_method().1
                ),
                "The exclusion operator must be related to the index operator class for the constraint.",
            ),
        };
        return Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("operator {symbol}({operand},{operand}) {problem}"),
        )
        .detail(detail));
    }
    Ok(())
}
