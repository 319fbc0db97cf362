//! JSON_TABLE in FROM.

use std::collections::HashSet;
use std::sync::Arc;

use sqlparser::ast as sql;

use super::operand::{check_format, is_json};
use super::query::{check_clauses, syntax_error};
use super::{Written, arguments};
use crate::bind::Binder;
use crate::bind::context::Context;
use crate::bind::from::Source;
use crate::bind::scope::LockTarget;
use crate::bound::shape::record_type;
use crate::bound::{Expr, FunctionCall, OutputColumn, Rel};
use crate::types::sql_json::{Behavior, Column, Kind};
use crate::{SqlError, SqlResult, SqlState, Type, functions, types};

/// What binding the columns collects.
struct Collected {
    /// Columns and paths share their names.
    names: HashSet<String>,
    operands: Vec<Expr>,
}

impl Collected {
    fn name(&mut self, name: Option<&String>) -> SqlResult<()> {
        match name.filter(|name| !self.names.insert((*name).clone())) {
            Some(name) => {
                let message = format!("duplicate JSON_TABLE column or path name: {name}");
                Err(SqlError::new(SqlState::DUPLICATE_ALIAS, message))
            }
            None => Ok(()),
        }
    }
}

impl Written<'_> {
    pub(in crate::bind) fn kind(&self) -> Kind {
        self.form.kind
    }
}

impl Binder<'_> {
    pub(in crate::bind) fn bind_json_table(
        &mut self,
        mut written: Written<'_>,
        alias: Option<&sql::TableAlias>,
    ) -> SqlResult<Source> {
        if !matches!(
            written.form.output.on_error,
            None | Some(Behavior::Error | Behavior::EmptyArray)
        ) {
            return Err(syntax_error("invalid ON ERROR behavior")
                .detail("Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.")
                .at(written.position));
        }
        let scope = self.scope();
        let before = (scope.lateral_active, scope.context, scope.no_sets);
        (scope.lateral_active, scope.context, scope.no_sets) = (true, Context::FromFunction, Some("JSON_TABLE"));
        let bound = self.bind_table_parts(&mut written);
        let scope = self.scope();
        (scope.lateral_active, scope.context, scope.no_sets) = before;
        let (operands, columns) = bound?;
        if let Some(alias) = alias.filter(|alias| alias.columns.len() > columns.len()) {
            let (available, specified) = (columns.len(), alias.columns.len());
            let message =
                format!("JSON_TABLE function has {available} columns available but {specified} columns specified");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
        }
        self.keep_words(&mut written)?;
        let call = FunctionCall {
            function: &functions::sql_json().table,
            args: arguments(&written.form, operands),
            ty: record_type(columns.iter().map(|column| (column.name.clone(), column.ty)).collect()),
        };
        let shown: Arc<str> = alias.map_or("json_table", |alias| alias.name.value.as_str()).into();
        let item = self.aliased_item(&columns, alias, &shown)?;
        self.add_lockable(&shown, LockTarget::Other("a table function"));
        Ok(Source {
            rel: Rel::FunctionScan {
                calls: vec![(call, columns)],
                ordinality: None,
            },
            items: vec![item],
            whole: 0,
        })
    }

    fn bind_table_parts(&mut self, written: &mut Written<'_>) -> SqlResult<(Vec<Expr>, Vec<OutputColumn>)> {
        let mut collected = Collected {
            names: HashSet::new(),
            operands: self.bind_path_operands(written)?,
        };
        collected.name(written.form.path_name.as_ref())?;
        let mut entries = std::mem::take(&mut written.form.columns);
        let columns = self.bind_table_columns(written, &mut entries, &mut collected)?;
        written.form.columns = entries;
        if columns.len() > crate::bind::binder::TARGETS_MAX {
            let message = format!(
                "JSON_TABLE can have at most {} columns",
                crate::bind::binder::TARGETS_MAX
            );
            return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
        }
        Ok((collected.operands, columns))
    }

    /// The columns of one path, followed by those of the paths nested in it.
    fn bind_table_columns(
        &mut self,
        written: &Written<'_>,
        entries: &mut [Column],
        collected: &mut Collected,
    ) -> SqlResult<Vec<OutputColumn>> {
        if entries
            .iter()
            .filter(|entry| matches!(entry, Column::Ordinality(_)))
            .count()
            > 1
        {
            return Err(syntax_error("only one FOR ORDINALITY column is allowed").at(written.position));
        }
        let (mut own, mut nested) = (Vec::new(), Vec::new());
        for entry in entries {
            match entry {
                Column::Ordinality(name) => {
                    collected.name(Some(name))?;
                    own.push(self.new_column(name, Type::INT4));
                }
                Column::Computed {
                    name,
                    kind,
                    path,
                    output,
                } => {
                    collected.name(Some(name))?;
                    let ty = self.bind_json_output(written, output, Type::TEXT)?;
                    let is_document = is_json(ty) || types::is_row(ty.oid) || types::element_of(ty.oid).is_some();
                    let has_clause =
                        output.format.is_some() || output.wrapper.is_some() || output.omits_quotes.is_some();
                    if *kind == Kind::Value && (is_document || has_clause) {
                        *kind = Kind::Query;
                    }
                    check_clauses(*kind, output, Some(name))?;
                    check_format(output, ty)?;
                    let member = || format!("$.{}", storage::Jsonb::string(name));
                    functions::canonical_jsonpath(path.get_or_insert_with(member))?;
                    self.bind_defaults(written, output, ty, &mut collected.operands)?;
                    let column = self.new_column(name, ty);
                    self.set_domain(column.id, output.domain);
                    own.push(column);
                }
                Column::Nested { path, name, columns } => {
                    collected.name(name.as_ref())?;
                    functions::canonical_jsonpath(path)?;
                    nested.extend(self.bind_table_columns(written, columns, collected)?);
                }
            }
        }
        own.append(&mut nested);
        Ok(own)
    }
}
