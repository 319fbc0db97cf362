//! WITH: common table expressions, recursive and data-modifying ones.

use std::collections::HashSet;

use sqlparser::ast as sql;

use crate::bound::{Cte, CteId, OutputColumn, Query, RecursiveTerm, Rel};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

use super::Binder;
use super::recursion::References;
use super::traversal::{self, Clauses, WithItem};

/// A WITH item in reach.
#[derive(Clone)]
pub(super) struct CteEntry {
    pub name: String,
    pub id: CteId,
    pub columns: Vec<OutputColumn>,
    /// Its own recursive term is being bound.
    pub is_working_table: bool,
    /// A data-modifying statement without RETURNING has no rows to read.
    pub no_rows: bool,
}

impl Binder<'_> {
    /// Binds the items of a WITH clause; they stay in reach until the caller takes them away.
    pub(super) fn bind_with(&mut self, with: &sql::With) -> SqlResult<Vec<Cte>> {
        let mut names = HashSet::new();
        let items = traversal::items(with);
        for item in &items {
            let name = &item.cte.alias.name;
            if !names.insert(name.value.as_str()) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_ALIAS,
                    format!("WITH query name \"{}\" specified more than once", name.value),
                )
                .at(self.at(name.span)));
            }
        }
        let order = if with.recursive {
            self.recursive_order(&items)?
        } else {
            (0..items.len()).collect()
        };
        // Each item comes after those that it reads.
        let mut bound = Vec::with_capacity(items.len());
        for index in order {
            let cte = self.bind_cte(items[index], with.recursive, &mut bound)?;
            bound.push(cte);
        }
        Ok(bound)
    }

    /// The order in which recursive items can be bound: each after those it refers to.
    fn recursive_order(&self, items: &[WithItem<'_>]) -> SqlResult<Vec<usize>> {
        let uses: Vec<HashSet<usize>> = items
            .iter()
            .map(|item| {
                let named = References::of(&item.cte.query);
                (0..items.len())
                    .filter(|&i| named.contains(&items[i].cte.alias.name.value))
                    .collect()
            })
            .collect();
        let mut order: Vec<usize> = Vec::with_capacity(items.len());
        while order.len() < items.len() {
            let ready = (0..items.len())
                .find(|i| !order.contains(i) && uses[*i].iter().all(|used| used == i || order.contains(used)));
            let Some(ready) = ready else {
                let first = (0..items.len()).find(|i| !order.contains(i)).unwrap_or(0);
                return Err(SqlError::new(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    "mutual recursion between WITH items is not implemented",
                )
                .at(self.at(items[first].cte.alias.name.span)));
            };
            order.push(ready);
        }
        Ok(order)
    }

    /// Binds one item. The items of a WITH inside a recursive one are added to `earlier`, where both terms can read them.
    fn bind_cte(
        &mut self,
        WithItem { cte: item, clauses }: WithItem<'_>,
        recursive: bool,
        earlier: &mut Vec<Cte>,
    ) -> SqlResult<Cte> {
        let name = item.alias.name.value.clone();
        let id = self.new_cte();
        let self_referring = recursive && References::of(&item.query).contains(&name);
        let modifying = matches!(
            *item.query.body,
            sql::SetExpr::Insert(_) | sql::SetExpr::Update(_) | sql::SetExpr::Delete(_)
        );
        if matches!(*item.query.body, sql::SetExpr::Merge(_)) {
            return Err(
                SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "MERGE not supported in WITH query")
                    .at(self.at(item.alias.name.span)),
            );
        }
        if modifying && (self.is_in_cte || !self.scopes.is_empty()) {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "WITH clause containing a data-modifying statement must be at the top level",
            )
            .at(self.at(item.alias.name.span)));
        }
        if modifying && self_referring {
            let message = format!("recursive query \"{name}\" must not contain data-modifying statements");
            return Err(SqlError::new(SqlState::INVALID_RECURSION, message).at(self.at(item.alias.name.span)));
        }
        if !self_referring && !clauses.is_empty() {
            return Err(
                SqlError::new(SqlState::SYNTAX_ERROR, "WITH query is not recursive").at(self.at(item.alias.name.span))
            );
        }
        let is_in_cte = std::mem::replace(&mut self.is_in_cte, true);
        let bound = if self_referring {
            self.bind_recursive(item, clauses, id, earlier)
        } else {
            self.bind_subquery(&item.query).map(|query| (query, None))
        };
        self.is_in_cte = is_in_cte;
        let (query, recursive) = bound?;
        let columns = self.cte_columns(item, &query)?;
        if recursive.is_none() {
            self.enter_cte(&name, id, &columns, modifying && columns.is_empty());
        }
        Ok(Cte {
            id,
            name,
            columns,
            rel: query.rel,
            recursive,
            materialized: item
                .materialized
                .as_ref()
                .map(|m| matches!(m, sql::CteAsMaterialized::Materialized)),
            reference_count: 0,
        })
    }

    fn enter_cte(&mut self, name: &str, id: CteId, columns: &[OutputColumn], no_rows: bool) {
        self.ctes.push(CteEntry {
            name: name.to_owned(),
            id,
            columns: columns.to_vec(),
            is_working_table: false,
            no_rows,
        });
    }

    /// The columns of an item under its alias list's names.
    fn cte_columns(&self, item: &sql::Cte, query: &Query) -> SqlResult<Vec<OutputColumn>> {
        let aliases = &item.alias.columns;
        if aliases.len() > query.columns.len() {
            return Err(SqlError::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!(
                    "WITH query \"{}\" has {} columns available but {} columns specified",
                    item.alias.name.value,
                    query.columns.len(),
                    aliases.len()
                ),
            )
            .at(self.at(item.alias.name.span)));
        }
        let mut columns = query.columns.clone();
        for (column, alias) in columns.iter_mut().zip(aliases) {
            column.name.clone_from(&alias.name.value);
        }
        Ok(columns)
    }

    /// A recursive item: the non-recursive term gives the columns, the recursive one refers to them.
    fn bind_recursive(
        &mut self,
        item: &sql::Cte,
        clauses: Clauses<'_>,
        id: CteId,
        earlier: &mut Vec<Cte>,
    ) -> SqlResult<(Query, Option<RecursiveTerm>)> {
        let name = &item.alias.name;
        let not_union = || {
            SqlError::new(
                SqlState::INVALID_RECURSION,
                format!(
                    "recursive query \"{}\" does not have the form non-recursive-term UNION [ALL] recursive-term",
                    name.value
                ),
            )
            .at(self.at(name.span))
        };
        let mut union = &*item.query;
        while let (sql::SetExpr::Query(inner), None) = (&*union.body, &union.with) {
            self.check_no_tail(union)?;
            union = inner;
        }
        let (left, all, right) = match &*union.body {
            sql::SetExpr::SetOperation {
                left,
                op: sql::SetOperator::Union,
                set_quantifier,
                right,
            } => (left, matches!(set_quantifier, sql::SetQuantifier::All), right),
            _ => return Err(not_union()),
        };
        self.check_no_tail(union)?;
        self.check_self_references(&name.value, union.with.as_ref(), [left, right])?;
        let mark = self.ctes.len();
        if let Some(with) = &union.with {
            earlier.extend(self.bind_with(with)?);
        }
        let result = self.bind_terms((item, clauses), id, left, all, right);
        self.ctes.truncate(mark);
        let (query, term) = result?;
        let columns = self.cte_columns(item, &query)?;
        self.enter_cte(&name.value, id, &columns, false);
        Ok((query, Some(term)))
    }

    /// 0A000 for a clause after the UNION of a recursive item.
    fn check_no_tail(&self, query: &sql::Query) -> SqlResult<()> {
        let tail = self.read_tail(query)?;
        let (clause, expr) = match (tail.order_by.first(), tail.offset, tail.limit) {
            (Some(key), ..) => ("ORDER BY", Some(&key.expr)),
            (_, Some(offset), _) => ("OFFSET", Some(offset)),
            (_, _, Some(limit)) => ("LIMIT", Some(limit)),
            _ if !tail.locks.is_empty() => ("FOR UPDATE/SHARE", None),
            _ => return Ok(()),
        };
        let message = format!("{clause} in a recursive query is not implemented");
        Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).at(expr.and_then(|expr| self.start(expr))))
    }

    fn bind_terms(
        &mut self,
        (item, clauses): (&sql::Cte, Clauses<'_>),
        id: CteId,
        left: &sql::SetExpr,
        all: bool,
        right: &sql::SetExpr,
    ) -> SqlResult<(Query, RecursiveTerm)> {
        let (first, next) = (left, right);
        let mut left = self.bind_subquery(&as_query(left))?;
        let own_count = left.columns.len();
        let traversal = match clauses.is_empty() {
            true => None,
            false => {
                check_sides(first, next)?;
                left.columns = self.cte_columns(item, &left)?;
                let traversal = self.bind_traversal(clauses, &left.columns)?;
                left = self.begin_traversal(&traversal, left)?;
                Some(traversal)
            }
        };
        let columns = self.cte_columns(item, &left)?;
        self.enter_cte(&item.alias.name.value, id, &columns, false);
        if let Some(entry) = self.ctes.last_mut() {
            entry.is_working_table = true;
        }
        let mut right_query = self.bind_query_with(&as_query(right), true)?;
        if right_query.columns.len() != own_count {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "each UNION query must have the same number of columns",
            ));
        }
        let mut types = Vec::with_capacity(left.columns.len());
        for (index, (column, other)) in left.columns.iter().zip(&right_query.columns).enumerate() {
            let overall = self.common_type(&[(column.ty, None), (other.ty, None)], "UNION")?;
            let has_modifier =
                column.ty.modifier >= 0 && !types::is_row(column.ty.oid) && column.ty.oid != oid::RECORD_ARRAY;
            let loses_modifier = has_modifier && overall.modifier != column.ty.modifier && self.checks_recursion();
            if (overall.oid != column.ty.oid || loses_modifier) && other.ty.oid != oid::UNKNOWN {
                let own = if has_modifier {
                    types::format_type(column.ty)
                } else {
                    self.type_name(column.ty)
                };
                return Err(SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    format!(
                        "recursive query \"{}\" column {} has type {} in non-recursive term but type {} overall",
                        item.alias.name.value,
                        index + 1,
                        own,
                        self.type_name(overall)
                    ),
                )
                .hint("Cast the output of the non-recursive term to the correct type.")
                .at(self.target_position(first, index)));
            }
            types.push(Type::new(column.ty.oid));
        }
        self.retype(&mut right_query, &types, "UNION")?;
        if let Some(traversal) = &traversal {
            right_query = self.continue_traversal(traversal, id, right_query)?;
        }
        if !all {
            for column in &left.columns {
                self.require_equality(column.ty, None)?;
            }
        }
        let term = RecursiveTerm {
            columns: right_query.columns.iter().map(|column| column.id).collect(),
            rel: right_query.rel,
            all,
        };
        Ok((left, term))
    }

    /// The WITH item a name means.
    pub(super) fn find_cte(&self, name: &str) -> Option<CteEntry> {
        self.ctes.iter().rev().find(|entry| entry.name == name).cloned()
    }

    /// A reference to a WITH item: fresh columns of it.
    pub(super) fn reference_cte(&mut self, entry: &CteEntry, alias: &std::sync::Arc<str>) -> (Rel, Vec<OutputColumn>) {
        *self.cte_references.entry(entry.id.0).or_default() += 1;
        self.scope().reads_working_table |= entry.is_working_table;
        let mut columns = Vec::with_capacity(entry.columns.len());
        for source in &entry.columns {
            let column = self.new_column_of(Some(alias), &source.name, source.ty, self.facts(source.id).origin);
            self.set_domain(column.id, self.domain_of_column(source.id));
            columns.push(column);
        }
        (
            Rel::CteRef {
                cte: entry.id,
                columns: columns.clone(),
            },
            columns,
        )
    }
}

/// What PostgreSQL demands of the terms of a query with SEARCH or CYCLE.
fn check_sides(left: &sql::SetExpr, right: &sql::SetExpr) -> SqlResult<()> {
    fn is_union(side: &sql::SetExpr) -> bool {
        match side {
            sql::SetExpr::SetOperation { .. } => true,
            sql::SetExpr::Query(query) => is_union(&query.body),
            _ => false,
        }
    }
    let refuse = |code: SqlState, side: &str| {
        let message = format!("with a SEARCH or CYCLE clause, the {side} side of the UNION must be a SELECT");
        Err(SqlError::new(code, message))
    };
    match (is_union(left), is_union(right)) {
        (true, _) => refuse(SqlState::FEATURE_NOT_SUPPORTED, "left"),
        (_, true) => refuse(SqlState::SYNTAX_ERROR, "right"),
        _ => Ok(()),
    }
}

/// A body as a query without anything around it.
fn as_query(body: &sql::SetExpr) -> sql::Query {
    if let sql::SetExpr::Query(query) = body {
        return (**query).clone();
    }
    sql::Query {
        with: None,
        body: Box::new(body.clone()),
        order_by: None,
        limit_clause: None,
        fetch: None,
        locks: vec![],
        for_clause: None,
        settings: None,
        format_clause: None,
        pipe_operators: vec![],
    }
}
