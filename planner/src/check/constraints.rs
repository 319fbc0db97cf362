//! The constraints that each row satisfies by itself: NOT NULL, CHECK, domains, generated columns and partition bounds.
//!
//! An expression that is not immutable is left out: it may have been true when the row was written, and be false now.

use storage::Datum;

use crate::bind::Purpose;
use crate::bound::ExprKind;
use crate::bound::visit::for_each_expr;
use crate::catalog::{Catalog, ConstraintKind, Relation, UserTypeKind};
use crate::eval::{EvalContext, SessionView};
use crate::modify::program::{RowProgram, TableProgram};
use crate::partition::PartitionConstraint;
use crate::routine::inline_fully;
use crate::types::function::Volatility;
use crate::{SqlError, SqlResult, SqlState, domain, stored, types};

/// What is verified of each row of one table.
pub(super) struct RowConstraints<'a> {
    table: &'a Relation,
    checks: Vec<&'a (String, RowProgram)>,
    generated: Vec<&'a (u16, RowProgram)>,
    /// The columns whose values are checked against the domains in their types.
    domain_columns: Vec<u16>,
    partition: PartitionConstraint,
}

impl<'a> RowConstraints<'a> {
    /// Selects what can be verified, and says in `left_out` what cannot.
    pub(super) fn new(
        catalog: &Catalog,
        session: &dyn SessionView,
        program: &'a TableProgram,
        left_out: &mut Vec<String>,
    ) -> SqlResult<Self> {
        let table = &*program.table;
        let mut own = RowConstraints {
            table,
            checks: Vec::new(),
            generated: Vec::new(),
            domain_columns: Vec::new(),
            partition: PartitionConstraint::new(catalog, session, table)?,
        };
        let mut leave_out = |what: &str, name: &str| {
            let table = &table.name;
            left_out.push(format!(
                "{what} \"{name}\" of table \"{table}\" is not verified: it is not immutable, or not validated"
            ));
        };
        for constraint in table.constraints.iter().filter(|constraint| !constraint.is_unproven) {
            let ConstraintKind::Check { expression } = &constraint.kind else {
                continue;
            };
            match is_immutable(catalog, session, table, expression)? {
                true => own
                    .checks
                    .extend(program.checks.iter().find(|(name, _)| *name == constraint.name)),
                false => leave_out("check constraint", &constraint.name),
            }
        }
        for generated in &program.generated {
            let column = &table.columns[usize::from(generated.0)];
            match is_immutable(catalog, session, table, column.default.as_deref().unwrap_or_default())? {
                true => own.generated.push(generated),
                false => leave_out("generated column", &column.name),
            }
        }
        for (at, column) in table.live_columns() {
            match has_verifiable_checks(
                catalog,
                session,
                column.domain.unwrap_or(column.ty.oid),
                &mut Vec::new(),
            )? {
                true => own.domain_columns.push(at),
                false => leave_out("the domain of column", &column.name),
            }
        }
        Ok(own)
    }

    /// XX001 that names the first constraint that a complete row violates.
    pub(super) fn check(&self, row: &[Datum], context: &EvalContext<'_>) -> SqlResult<()> {
        let table = self.table;
        for (at, column) in table.live_columns() {
            if column.not_null && row[usize::from(at)].is_null() {
                return Err(violated(
                    table,
                    &format!("has NULL in column \"{}\", which is NOT NULL", column.name),
                ));
            }
        }
        for at in &self.domain_columns {
            let (column, value) = (&table.columns[usize::from(*at)], &row[usize::from(*at)]);
            let own = column
                .domain
                .map_or(Ok(()), |id| domain::check(context.session, id, value));
            if let Err(error) = own.and_then(|()| domain::check_within(context.session, column.ty.oid, value)) {
                return Err(violated(
                    table,
                    &format!("has a wrong value in column \"{}\": {error}", column.name),
                ));
            }
        }
        for (name, check) in &self.checks {
            if matches!(check.program.eval(row, context), Ok(Datum::Bool(false)) | Err(_)) {
                return Err(violated(table, &format!("violates check constraint \"{name}\"")));
            }
        }
        for (at, generated) in &self.generated {
            let at = usize::from(*at);
            if !generated.program.eval(row, context).is_ok_and(|value| value == row[at]) {
                let name = &table.columns[at].name;
                return Err(violated(
                    table,
                    &format!("has a wrong value in generated column \"{name}\""),
                ));
            }
        }
        match self.partition.holds(row, context)? {
            true => Ok(()),
            false => Err(violated(table, "is outside the bounds of its partition")),
        }
    }
}

/// XX001 about a row of a table.
pub(super) fn violated(table: &Relation, what: &str) -> SqlError {
    SqlError::new(
        SqlState::DATA_CORRUPTED,
        format!("a row of table \"{}\" {what}", table.name),
    )
}

fn is_immutable(catalog: &Catalog, session: &dyn SessionView, table: &Relation, text: &str) -> SqlResult<bool> {
    let mut bound = stored::expression_over(catalog, session, table, text, Purpose::Using, None)?.expr;
    inline_fully(&mut bound, catalog, session)?;
    // Dates and times are read and written by the session's settings.
    let is_styled = |ty: u32| matches!(types::category(ty), b'D' | b'T');
    let mut varies = false;
    for_each_expr(&bound, &mut |part| {
        varies |= match &part.kind {
            ExprKind::Call { function, .. } => function.volatility != Volatility::Immutable,
            ExprKind::ConvertIo(value) => is_styled(value.ty.oid) || is_styled(part.ty.oid),
            _ => false,
        };
    });
    Ok(!varies)
}

/// Whether the conditions of a domain, or of the domains inside of a type, are all immutable and validated.
fn has_verifiable_checks(
    catalog: &Catalog,
    session: &dyn SessionView,
    ty: u32,
    visited: &mut Vec<u32>,
) -> SqlResult<bool> {
    let ty = types::element_of(ty).unwrap_or(ty);
    // Older releases let a row type contain itself.
    if visited.contains(&ty) {
        return Ok(true);
    }
    visited.push(ty);
    let mut inner = Vec::new();
    if let Some(UserTypeKind::Domain(own)) = catalog.types.get(&ty).map(|user| &user.kind) {
        for check in &own.checks {
            if check.is_unproven || !is_immutable(catalog, session, &domain::value_row(own.base), &check.expression)? {
                return Ok(false);
            }
        }
        inner.push(own.parent.unwrap_or(own.base.oid));
    } else if let Some(relation) = catalog.relations.get(&ty).filter(|_| types::is_row(ty)) {
        inner.extend(
            relation
                .live_columns()
                .map(|(_, field)| field.domain.unwrap_or(field.ty.oid)),
        );
    }
    for ty in inner {
        if !has_verifiable_checks(catalog, session, ty, visited)? {
            return Ok(false);
        }
    }
    Ok(true)
}
