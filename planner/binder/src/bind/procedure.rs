//! CALL: a scan of the procedure's one row of outputs.

use sqlparser::ast as sql;

use super::Binder;
use super::context::Context;
use super::expr::{CallName, FunctionChoice};
use crate::bound::{FunctionCall, Query, Rel};
use crate::functions::Function;
use crate::{SqlError, SqlResult, SqlState};

impl Binder<'_> {
    pub(super) fn bind_call(&mut self, call: &sql::Function) -> SqlResult<Query> {
        self.with_scope(|binder| {
            binder.scope().context = Context::CallArgument;
            let CallName { name, position } = binder.call_name(call)?;
            let args = binder.bind_call_args(call)?;
            binder.expects_procedure = true;
            let FunctionChoice::Function { function, args, ty } =
                binder.resolve_function(&name, args, position, |_| true)?
            else {
                return Err(
                    SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("procedure {name} does not exist"))
                        .at(position),
                );
            };
            let fields = binder.fields_of(ty).unwrap_or_default();
            let columns: Vec<_> = fields.iter().map(|(name, ty)| binder.new_column(name, *ty)).collect();
            let scanned = if columns.is_empty() {
                vec![binder.new_column(&name, ty)]
            } else {
                columns.clone()
            };
            let calls = vec![(FunctionCall { function, args, ty }, scanned)];
            Ok(Query {
                rel: Rel::FunctionScan {
                    calls,
                    ordinality: None,
                },
                columns,
            })
        })
    }

    pub(super) fn is_procedure(&self, function: &Function) -> bool {
        self.catalog
            .routines
            .get(&function.oid)
            .is_some_and(|routine| routine.traits.is_procedure)
    }
}

/// 42809 for a procedure in an expression, or a function in CALL.
pub(super) fn wrong_kind(signature: &str, is_call: bool) -> SqlError {
    let (what, hint) = match is_call {
        true => ("is not a procedure", "To call a function, use SELECT."),
        false => ("is a procedure", "To call a procedure, use CALL."),
    };
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{signature} {what}")).hint(hint)
}
