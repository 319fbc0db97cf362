//! Expressions in FROM that are written like functions, such as `COALESCE(a, b)` and `CURRENT_DATE`: one row of one column.
//! JSON_TABLE is written like them too.

use std::sync::Arc;

use sqlparser::ast::{self as sql, FunctionArguments, TableFactor};

use crate::SqlResult;
use crate::bound::Rel;
use crate::types::keywords::{self, Category};
use crate::types::sql_json::Kind;

use super::Binder;
use super::context::Context;
use super::from::{Source, function_call};
use super::scope::LockTarget;

impl Binder<'_> {
    /// Binds a FROM item if it is such an expression.
    pub(super) fn bind_expression_table(&mut self, factor: &TableFactor) -> SqlResult<Option<Source>> {
        let (name, args, alias) = match factor {
            TableFactor::Table {
                name,
                args,
                alias,
                with_ordinality: false,
                ..
            } => (name, args.as_ref().map(|args| &args.args), alias),
            TableFactor::Function {
                name,
                args,
                alias,
                with_ordinality: false,
                ..
            } => (name, Some(args), alias),
            _ => return Ok(None),
        };
        let mut call = function_call(name.clone(), Vec::new());
        match (&mut call.args, args) {
            (FunctionArguments::List(list), Some(args)) => list.args.clone_from(args),
            (absent, _) => *absent = FunctionArguments::None,
        }
        let word = match (self.json_construct(&call)?, name.0.as_slice()) {
            (Some(table), _) if table.kind() == Kind::Table => {
                return self.bind_json_table(table, alias.as_ref()).map(Some);
            }
            (Some(construct), _) => construct.kind().name(),
            (None, [sql::ObjectNamePart::Identifier(word)]) if word.quote_style.is_none() => {
                let word = word.value.as_str();
                let is_reserved = keywords::find(word).is_some_and(|keyword| keyword.category == Category::Reserved);
                let has_list = args.is_some() && matches!(word, "coalesce" | "nullif" | "greatest" | "least");
                if !is_reserved && !has_list {
                    return Ok(None);
                }
                word
            }
            _ => return Ok(None),
        };
        let lateral_active = std::mem::replace(&mut self.scope().lateral_active, true);
        let sets = self.scope().no_sets.replace("an expression in FROM");
        let value = self.bind_in(Context::FromFunction, &sql::Expr::Function(call));
        self.scope().lateral_active = lateral_active;
        self.scope().no_sets = sets;
        let value = value?;
        let shown: Arc<str> = alias.as_ref().map_or(word, |alias| alias.name.value.as_str()).into();
        let columns = vec![self.column_for(&shown, &value)];
        let mut item = self.aliased_item(&columns, alias.as_ref(), &shown)?;
        item.is_scalar_function = true;
        self.add_lockable(&shown, LockTarget::Other("a function"));
        Ok(Some(Source {
            rel: Rel::Values {
                rows: vec![vec![value]],
                columns,
            },
            items: vec![item],
            whole: 0,
        }))
    }
}
