//! `FOR UPDATE OF t PATH (doc->'a', …)`: a locking clause that names paths of a row.

use sqlparser::ast::{self as sql, Spanned};

use super::Binder;
use super::scope::{LockTarget, Lockable};
use crate::bound::visit::for_each_input;
use crate::bound::{ColumnId, Expr, ExprKind, LockedPath, Rel, RowLockStrength, Subscript};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState};

/// The list after PATH; empty if the clause has none.
pub(super) fn read_paths(
    binder: &Binder<'_>,
    clause: &sql::LockClause,
    strength: RowLockStrength,
    table_count: usize,
) -> SqlResult<Vec<sql::Expr>> {
    let Some(sql::ObjectNamePart::Function(list)) = clause.of.as_ref().and_then(|name| name.0.last()) else {
        return Ok(Vec::new());
    };
    let refused = |message: &str| SqlError::new(SqlState::SYNTAX_ERROR, message).at(binder.at(list.name.span));
    if strength == RowLockStrength::KeyShare {
        return Err(refused("FOR KEY SHARE cannot have a PATH"));
    }
    let path = |arg: &sql::FunctionArg| match arg {
        sql::FunctionArg::Unnamed(sql::FunctionArgExpr::Expr(expr)) => Some(expr.clone()),
        _ => None,
    };
    let paths: Option<Vec<_>> = list.args.iter().map(path).collect();
    let paths = paths.filter(|paths| !paths.is_empty() && table_count == 1);
    paths.ok_or_else(|| refused("PATH needs one table and at least one path"))
}

impl Binder<'_> {
    /// Binds a path of the table `entry`, whose scan is in `rel`.
    pub(super) fn bind_locked_path(&mut self, rel: &Rel, entry: &Lockable, path: &sql::Expr) -> SqlResult<LockedPath> {
        let position = self.at(path.span());
        if self.meanings.is_some() {
            return Err(SqlError::unsupported("locking a path in the query of a view").at(position));
        }
        let LockTarget::Table(scan) = &entry.target else {
            return Err(SqlError::unsupported("locking a path of a view or subquery").at(position));
        };
        let mut steps = Vec::new();
        let column = take_apart(self.bind_expr(path)?, &mut steps).and_then(|id| column_name(rel, scan.row_key, id));
        let Some(column) = column else {
            let message = format!("PATH must be a path in a jsonb column of \"{}\"", entry.alias);
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                .hint("Write it with ->, #> or subscripts.")
                .at(position));
        };
        if steps
            .iter()
            .any(|step| step.has_subquery() || step.is_volatile() || !step.columns().is_empty())
        {
            return Err(SqlError::unsupported("a locked path whose keys depend on a row").at(position));
        }
        Ok(LockedPath { column, steps })
    }
}

/// The jsonb column under a chain of accessors, whose keys are added to `steps`.
fn take_apart(path: Expr, steps: &mut Vec<Expr>) -> Option<ColumnId> {
    let is_accessor = |name: &str| {
        let name = name.strip_suffix("_text").unwrap_or(name);
        ["jsonb_object_field", "jsonb_array_element", "jsonb_extract_path"].contains(&name)
    };
    let (base, keys) = match path.kind {
        ExprKind::Column(id) if path.ty.oid == oid::JSONB => return Some(id),
        ExprKind::Call { function, args } if is_accessor(function.name) && !function.is_routine() => {
            let [base, key] = <[Expr; 2]>::try_from(args).ok()?;
            (base, vec![key])
        }
        ExprKind::Subscript { base, subscripts } if base.ty.oid == oid::JSONB => {
            let key = |subscript| match subscript {
                Subscript::Index(key) => Some(key),
                Subscript::Slice(..) => None,
            };
            (*base, subscripts.into_iter().map(key).collect::<Option<_>>()?)
        }
        _ => return None,
    };
    let column = crate::depth::grow(|| take_apart(base, steps))?;
    steps.extend(keys);
    Some(column)
}

/// The name in its table of a column of the scan that has a row key.
fn column_name(rel: &Rel, row_key: ColumnId, id: ColumnId) -> Option<String> {
    if let Rel::Scan(scan) = rel {
        let columns = scan.columns.iter().filter(|_| scan.row_key == Some(row_key));
        let (_, position) = columns.into_iter().find(|(column, _)| column.id == id)?;
        return Some(scan.table.columns[usize::from(*position)].name.clone());
    }
    let mut found = None;
    for_each_input(rel, &mut |input| {
        found = found.take().or_else(|| column_name(input, row_key, id))
    });
    found
}
