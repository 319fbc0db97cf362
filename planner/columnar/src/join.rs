//! Joins as DataFusion computes them, over any inputs.

use std::sync::Arc;

use datafusion::common::{JoinSide, JoinType, NullEquality};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::utils::{ColumnIndex, JoinFilter};
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;

use crate::bound::JoinKind;
use crate::eval::Program;
use crate::expression::{ProgramExpr, RunContext, Yield};
use crate::form::Form;
use crate::lower::inward;
use crate::relational::operators::hash_join::HashJoinPlan;
use crate::rows::schema_of;
use crate::step::{Rows, expr, filter_by, form_of};
use crate::{SqlResult, Type};

/// What has to be equal: expressions over the left and over the right rows, as arrays that are equal if the values are.
pub(crate) type Equalities = Vec<(Arc<dyn PhysicalExpr>, Arc<dyn PhysicalExpr>)>;

/// The equalities of a join of rows of these forms.
pub(crate) fn equalities(
    plan: &HashJoinPlan,
    left: &Arc<[Form]>,
    right: &Arc<[Form]>,
    context: &Arc<RunContext>,
) -> Equalities {
    let keys = plan.left_keys.iter().zip(&plan.right_keys);
    let equality = |(left_key, right_key): (&Program, &Program)| {
        let gives = match form_of(left_key, left) == form_of(right_key, right) {
            true => Yield::Key,
            false => Yield::Widened,
        };
        (
            expr(left_key, left, gives, context),
            expr(right_key, right, gives, context),
        )
    };
    keys.map(equality).collect()
}

/// The input of a join that is put into the hash table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hashed {
    Left,
    /// As in the row engine, so the output has the order of the left side.
    Right,
}

/// Joins rows. Behind their own columns, of the forms given, they may have others for the equalities.
pub(crate) fn join(
    plan: &HashJoinPlan,
    (left, left_forms): Rows,
    (right, right_forms): Rows,
    (on, hashed): (Equalities, Hashed),
    context: &Arc<RunContext>,
) -> SqlResult<Rows> {
    // DataFusion hashes its left input. To hash the right one the sides are exchanged, and the columns put back in order.
    let is_exchanged = hashed == Hashed::Right;
    let kind = match plan.kind {
        JoinKind::Inner | JoinKind::Cross => JoinType::Inner,
        JoinKind::Left => JoinType::Left,
        JoinKind::Right => JoinType::Right,
        JoinKind::Full => JoinType::Full,
        JoinKind::Semi => JoinType::LeftSemi,
        JoinKind::Anti => JoinType::LeftAnti,
    };
    let both: Arc<[Form]> = left_forms.iter().chain(&*right_forms).copied().collect();
    let filter = filter(&plan.on, &both, (left_forms.len(), hashed), context);
    let (left_width, right_width) = (left.schema().fields().len(), right.schema().fields().len());
    let (left, right) = (
        narrow(left, &left_forms, context)?,
        narrow(right, &right_forms, context)?,
    );
    let (build, probe, on, kind) = match is_exchanged {
        true => (
            right,
            left,
            on.into_iter().map(|(left, right)| (right, left)).collect(),
            kind.swap(),
        ),
        false => (left, right, on, kind),
    };
    let join = HashJoinExec::try_new(
        build,
        probe,
        on,
        filter,
        &kind,
        None,
        PartitionMode::CollectLeft,
        NullEquality::NullEqualsNothing,
        false,
    )
    .map_err(inward)?;
    let join: Arc<dyn ExecutionPlan> = Arc::new(join);
    let joined = join.schema();
    let (forms, first_left, first_right) = match plan.kind {
        JoinKind::Semi | JoinKind::Anti => (left_forms.clone(), 0, 0),
        _ if is_exchanged => (both, right_width, 0),
        _ => (both, 0, left_width),
    };
    let right_columns = first_right..first_right + forms.len() - left_forms.len();
    let order = (first_left..first_left + left_forms.len()).chain(right_columns);
    // Columns are named by their position, which holds only while they all come from one side.
    let is_in_order = right_width == 0 || matches!(plan.kind, JoinKind::Semi | JoinKind::Anti);
    if forms.is_empty() || (is_in_order && forms.len() == joined.fields().len()) {
        return Ok((join, forms));
    }
    let columns = order.enumerate().map(|(slot, source)| {
        let column: Arc<dyn PhysicalExpr> = Arc::new(Column::new(joined.field(source).name(), source));
        (column, format!("c{slot}"))
    });
    let columns: Vec<_> = columns.collect();
    Ok((Arc::new(ProjectionExec::try_new(columns, join).map_err(inward)?), forms))
}

/// An input that ends the run at a row which is too wide to be copied for each of its partners.
fn narrow(
    input: Arc<dyn ExecutionPlan>,
    forms: &Arc<[Form]>,
    context: &Arc<RunContext>,
) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let is_fixed = |form: &Form| *form == Form::Bool || form.data_type().is_primitive();
    if forms.iter().all(is_fixed) {
        return Ok(input);
    }
    let always = Program::literal(storage::Datum::Bool(true), Type::BOOL);
    filter_by(
        ProgramExpr::new(&always, Form::Bool, forms, Yield::Narrow, context),
        input,
    )
}

/// Conditions beyond the equalities, over the left row followed by the right row.
fn filter(
    on: &[Program],
    both: &Arc<[Form]>,
    (left_width, hashed): (usize, Hashed),
    context: &Arc<RunContext>,
) -> Option<JoinFilter> {
    if on.is_empty() {
        return None;
    }
    let left = if hashed == Hashed::Left {
        JoinSide::Left
    } else {
        JoinSide::Right
    };
    let indices = (0..both.len()).map(|slot| match slot < left_width {
        true => ColumnIndex {
            index: slot,
            side: left,
        },
        false => ColumnIndex {
            index: slot - left_width,
            side: left.negate(),
        },
    });
    let condition = Program::all(on);
    let expr = ProgramExpr::new(&condition, Form::Bool, both, Yield::Value, context);
    Some(JoinFilter::new(expr, indices.collect(), schema_of(both)))
}
