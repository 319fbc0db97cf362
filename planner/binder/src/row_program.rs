//! Stored expressions compiled to run over a table's row: defaults, checks, generated columns and index keys.

use storage::Path;

use crate::bind::Purpose;
use crate::bound::{ColumnId, Expr};
use crate::catalog::{Catalog, Relation};
use crate::depth::Depth;
use crate::eval::{Compiler, Layout, OuterScope, Program, SessionView};
use crate::inline::inline_fully;
use crate::{SqlError, SqlResult, SqlState, Type, derive, stored};

/// A program over the row, and what it reads of it.
pub struct RowProgram {
    /// The program.
    pub program: Program,
    /// Paths of the row it reads.
    pub reads: Vec<Path>,
}

/// Compiles an expression over a table's row.
///
/// # Errors
/// What binding reports.
pub fn row_program(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Relation,
    text: &str,
    purpose: Purpose,
    target: Option<Type>,
) -> SqlResult<RowProgram> {
    Depth::of_definition(text).run(|| {
        let mut bound = stored::expression_over(catalog, session, table, text, purpose, target)?;
        inline_fully(&mut bound.expr, catalog, session)?;
        let reads = derive::reads(&bound.expr, &bound.columns);
        Ok(RowProgram {
            program: compile(&bound.expr, &row_layout(table, &bound.columns))?,
            reads,
        })
    })
}

/// A layout whose slots are attribute positions.
pub fn row_layout(table: &Relation, columns: &[(u16, ColumnId)]) -> Layout {
    let unnamed = |at: usize| ColumnId(u32::MAX - at as u32);
    Layout::new((0..table.columns.len()).map(|at| {
        columns
            .iter()
            .find(|(position, _)| *position as usize == at)
            .map_or_else(|| unnamed(at), |(_, id)| *id)
    }))
}

/// Compiles an expression that has no subqueries.
///
/// # Errors
/// XX000 if it refers to a column that is not in the layout.
pub fn compile(expr: &Expr, layout: &Layout) -> SqlResult<Program> {
    let mut outer = OuterScope::default();
    let program = Compiler::new(layout, &mut outer, None).compile(expr)?;
    if !outer.columns().is_empty() {
        return Err(SqlError::new(
            SqlState::INTERNAL_ERROR,
            "an expression names a column that is not in its row",
        ));
    }
    Ok(program)
}
