//! Queries of views as PostgreSQL shows them: a clause a line, every column with its table, the casts that binding put in.
//!
//! ```text
//!    SELECT c.name,
//!       count(*) AS count
//!      FROM customer c
//!        JOIN orders ON orders.customer = c.id
//!     WHERE c.age > 18::numeric
//!     GROUP BY c.name
//! ```
//! The clauses come from the query as it is stored, their expressions from what they were bound to. Where an expression has a
//! query inside, or a window function, it is shown as it is stored.
//!
//! Every query block has a left margin, and each of its lines a fixed distance from that. A block inside another has a margin
//! further right. `tests/psql/views.out` records the layout.

use std::fmt::{Display, Write as _};

use sqlparser::ast::{self as sql, VisitMut};

use super::deparse::{quote_ident, relation_name};
use super::query_form::{can_be_named, has_unbound_clause, is_plain, name_of, names_of, without_parentheses};
use crate::bind::{Binder, ShownQuery};
use crate::bound::{Expr, ExprKind};
use crate::catalog::{Catalog, Relation};
use crate::eval::SessionView;
use crate::parse::forms;
use crate::parse::marker::Marker;
use crate::types::oid;
use crate::{functions, stored};
use planner_binder::deparse::bound::Deparser;
use planner_binder::deparse::names::Names;
use planner_binder::depth::Depth;

/// Indentation of a query inside of another.
const STEP: usize = 8;
/// Indentation of joins and of the entries of a select list.
const HANGING: usize = 4;

/// The query of a view; as it is stored if it does not bind any more.
pub fn of_view(catalog: &Catalog, session: &dyn SessionView, view: &Relation, is_pretty: bool) -> Option<String> {
    let text = view.view.as_deref()?;
    Depth::of_definition(text).run(|| print(catalog, session, view, is_pretty))
}

fn print(catalog: &Catalog, session: &dyn SessionView, view: &Relation, is_pretty: bool) -> Option<String> {
    let text = view.view.as_deref()?;
    let Some(shown) = Binder::new(catalog, session, &[]).shown_query(view) else {
        return Some(format!(" {}", stored::text_sql(catalog, session, text)));
    };
    let mut names = Names::of_query(&shown.rel, false);
    names.written = shown.columns().collect();
    let mut deparser = Deparser::new(&names, session);
    deparser.pretty = is_pretty;
    deparser.at_aggregate = true;
    let mut printer = Printer {
        catalog,
        session,
        shown: &shown,
        deparser,
        margin: 0,
        out: String::new(),
    };
    let columns: Vec<String> = view.live_columns().map(|(_, column)| column.name.clone()).collect();
    if can_be_named(&shown.query, &columns) {
        printer.query(&shown.query, Some(&columns));
        return Some(printer.out);
    }
    let names: Vec<String> = columns.iter().map(|name| quote_ident(name)).collect();
    let entries: Vec<String> = names.iter().map(|name| format!("query.{name}")).collect();
    let _ = write!(printer.out, " SELECT {}", entries.join(",\n    "));
    printer.line(" FROM (", 2);
    printer.nested(|printer| printer.query(&shown.query, None));
    let _ = write!(printer.out, ") query({})", names.join(", "));
    Some(printer.out)
}

struct Printer<'a> {
    catalog: &'a Catalog,
    session: &'a dyn SessionView,
    shown: &'a ShownQuery,
    deparser: Deparser<'a>,
    margin: usize,
    out: String,
}

impl Printer<'_> {
    /// Begins a line with a word, some columns right of the margin.
    fn line(&mut self, word: &str, columns: usize) {
        self.out.truncate(self.out.trim_end_matches(' ').len());
        self.out.push('\n');
        self.out.push_str(&" ".repeat(self.margin + columns));
        self.out.push_str(word);
    }

    /// Prints a block inside the current one.
    fn nested(&mut self, print: impl FnOnce(&mut Self)) {
        self.margin += STEP;
        print(self);
        self.margin -= STEP;
    }

    /// Prints a block in parentheses, on lines of its own.
    fn enclosed(&mut self, print: impl FnOnce(&mut Self)) {
        self.out.push('(');
        self.line("", STEP);
        self.nested(print);
    }

    /// A query; `columns` are the names that a view gives its columns.
    fn query(&mut self, query: &sql::Query, columns: Option<&[String]>) {
        if let Some(with) = &query.with {
            self.with(with);
        }
        let is_union = matches!(without_parentheses(&query.body), sql::SetExpr::SetOperation { .. });
        let own = names_of(&query.body);
        let columns = match columns {
            Some(columns) => Some(columns),
            // All of a union have the names of the first.
            None if is_union => Some(own.as_slice()),
            None => None,
        };
        self.body(&query.body, columns);
        if let Some(sql::OrderBy {
            kind: sql::OrderByKind::Expressions(keys),
            ..
        }) = &query.order_by
        {
            self.line(" ORDER BY ", 1);
            for (at, key) in keys.iter().enumerate() {
                self.out.push_str(if at > 0 { ", " } else { "" });
                self.key(&key.expr, &own, is_union);
                let is_descending = match &key.options.sort {
                    Some(sql::OrderBySort::Desc) => true,
                    Some(sql::OrderBySort::Using(operator)) => operator.to_string().contains('>'),
                    Some(sql::OrderBySort::Asc) | None => false,
                };
                self.out.push_str(match (is_descending, key.options.nulls_first) {
                    (false, Some(true)) => " NULLS FIRST",
                    (false, _) => "",
                    (true, Some(false)) => " DESC NULLS LAST",
                    (true, _) => " DESC",
                });
            }
        }
        if let Some(sql::LimitClause::LimitOffset { limit, offset, .. }) = &query.limit_clause {
            if let Some(offset) = offset {
                self.line(" OFFSET ", 0);
                self.out.push_str(&self.sql(&offset.value));
            }
            if let (Some(limit), Some(_)) = (limit, &query.fetch) {
                self.line(" FETCH FIRST ", 0);
                let count = if matches!(limit, sql::Expr::Nested(_)) {
                    self.sql(limit)
                } else {
                    format!("({})", self.sql(limit))
                };
                let _ = write!(self.out, "{count} ROWS WITH TIES");
            } else if let Some(limit) = limit {
                self.line(" LIMIT ", 0);
                self.out.push_str(&self.sql(limit));
            }
        }
        let has_count = matches!(
            query.limit_clause,
            Some(sql::LimitClause::LimitOffset { limit: Some(_), .. })
        );
        if let Some(fetch) = query.fetch.as_ref().filter(|_| !has_count) {
            let quantity = fetch
                .quantity
                .as_ref()
                .map_or("1".to_owned(), |quantity| self.sql(quantity));
            match fetch.with_ties {
                true => {
                    self.line(" FETCH FIRST ", 0);
                    let _ = write!(self.out, "({quantity}) ROWS WITH TIES");
                }
                false => {
                    self.line(" LIMIT ", 0);
                    self.out.push_str(&quantity);
                }
            }
        }
        for lock in &query.locks {
            self.line(&format!(" {}", self.sql(lock)), 0);
        }
    }

    fn with(&mut self, with: &sql::With) {
        self.out
            .push_str(if with.recursive { " WITH RECURSIVE " } else { " WITH " });
        for (at, cte) in with.cte_tables.iter().enumerate() {
            if self.traversal(cte) {
                continue;
            }
            self.out.push_str(if at > 0 { ", " } else { "" });
            self.out.push_str(&quote_ident(&cte.alias.name.value));
            self.columns(&cte.alias);
            self.out.push_str(match cte.materialized {
                None => " AS ",
                Some(sql::CteAsMaterialized::Materialized) => " AS MATERIALIZED ",
                Some(sql::CteAsMaterialized::NotMaterialized) => " AS NOT MATERIALIZED ",
            });
            self.enclosed(|printer| printer.query(&cte.query, None));
            self.line(")", STEP);
        }
        self.line("", 0);
    }

    /// SEARCH or CYCLE, if an item of WITH stands for it.
    fn traversal(&mut self, cte: &sql::Cte) -> bool {
        let names: Vec<String> = cte
            .alias
            .columns
            .iter()
            .map(|column| quote_ident(&column.name.value))
            .collect();
        let order = match (Marker::of(&cte.alias.name), names.as_slice()) {
            (Some(Marker::SearchDepth), _) => "DEPTH",
            (Some(Marker::SearchBreadth), _) => "BREADTH",
            (Some(Marker::Cycle), [by @ .., mark, path]) => {
                let _ = write!(self.out, " CYCLE {} SET {mark}", by.join(", "));
                if let sql::SetExpr::Select(select) = &*cte.query.body
                    && let [found, other] = select.projection.as_slice()
                    && (found.to_string(), other.to_string()) != ("true".into(), "false".into())
                {
                    let (found, other) = (self.sql(found), self.sql(other));
                    let _ = write!(self.out, " TO {found} DEFAULT {other}");
                }
                let _ = write!(self.out, " USING {path}");
                return true;
            }
            _ => return false,
        };
        if let [by @ .., sequence] = names.as_slice() {
            let _ = write!(self.out, " SEARCH {order} FIRST BY {} SET {sequence}", by.join(", "));
        }
        true
    }

    fn body(&mut self, body: &sql::SetExpr, columns: Option<&[String]>) {
        match body {
            sql::SetExpr::Select(select) => self.select(select, columns),
            sql::SetExpr::Values(values) => {
                self.out.push_str(" VALUES ");
                for (at, row) in values.rows.iter().enumerate() {
                    self.out.push_str(if at > 0 { ", (" } else { "(" });
                    for (at, value) in row.content.iter().enumerate() {
                        self.out.push_str(if at > 0 { "," } else { "" });
                        self.text(value);
                    }
                    self.out.push(')');
                }
            }
            sql::SetExpr::Query(query) if is_plain(query) => self.body(&query.body, columns),
            sql::SetExpr::Query(query) => {
                self.out.push('(');
                self.query(query, columns);
                self.out.push(')');
            }
            sql::SetExpr::SetOperation {
                left,
                op,
                set_quantifier,
                right,
            } => {
                let (left, right) = (without_parentheses(left), without_parentheses(right));
                let is_nested = |side: &sql::SetExpr| matches!(side, sql::SetExpr::SetOperation { .. });
                let is_same = matches!(left, sql::SetExpr::SetOperation { op: inner, set_quantifier: quantifier, .. }
                    if inner == op && quantifier == set_quantifier);
                if is_nested(left) && !is_same {
                    self.enclosed(|printer| printer.body(left, columns));
                    self.line(") ", 0);
                } else {
                    self.body(left, columns);
                    self.line("", 0);
                }
                let all = match set_quantifier {
                    sql::SetQuantifier::All => "ALL ",
                    _ => "",
                };
                let _ = write!(self.out, "{op} {all}");
                if is_nested(right) {
                    self.enclosed(|printer| printer.body(right, columns));
                    self.line(")", 0);
                } else {
                    self.line("", 0);
                    self.body(right, columns);
                }
            }
            other => {
                let _ = write!(self.out, " {}", self.sql(other));
            }
        }
    }

    fn select(&mut self, select: &sql::Select, columns: Option<&[String]>) {
        self.out.push_str(" SELECT");
        let own: Vec<String> = select.projection.iter().map(name_of).collect();
        // A star that could not be written out stands for several columns.
        let columns = columns.filter(|columns| columns.len() == own.len());
        match &select.distinct {
            None | Some(sql::Distinct::All) => {}
            Some(sql::Distinct::Distinct) => self.out.push_str(" DISTINCT"),
            Some(sql::Distinct::On(keys)) => {
                self.out.push_str(" DISTINCT ON (");
                self.keys(keys, &own);
                self.out.push(')');
            }
        }
        let is_entry = |item: &&sql::SelectItem| !matches!(item, sql::SelectItem::UnnamedExpr(expr) if Marker::NoColumns.is_expr(expr));
        for (at, item) in select.projection.iter().filter(is_entry).enumerate() {
            match at {
                0 => self.out.push(' '),
                _ => {
                    self.out.push_str(", ");
                    self.line("", HANGING);
                }
            }
            let name = columns.and_then(|columns| columns.get(at).map(String::as_str));
            self.entry(item, name);
        }
        for (at, from) in select.from.iter().enumerate() {
            match at {
                0 => self.line(" FROM ", 2),
                _ => {
                    self.out.push_str(", ");
                    self.line("", HANGING);
                }
            }
            self.joined(from);
        }
        if let Some(condition) = &select.selection {
            self.line(" WHERE ", 1);
            self.text(condition);
        }
        match &select.group_by {
            sql::GroupByExpr::Expressions(keys, _) if !keys.is_empty() => {
                let is_distinct = Marker::DistinctSets.is_expr(&keys[0]);
                self.line(
                    if is_distinct {
                        " GROUP BY DISTINCT "
                    } else {
                        " GROUP BY "
                    },
                    1,
                );
                self.keys(&keys[usize::from(is_distinct)..], &own);
            }
            _ => {}
        }
        if let Some(condition) = &select.having {
            self.line(" HAVING ", 0);
            self.text(condition);
        }
        for (at, window) in select.named_window.iter().enumerate() {
            match at {
                0 => self.line(" WINDOW ", 1),
                _ => self.out.push_str(", "),
            }
            self.out.push_str(&self.sql(window));
        }
    }

    /// An entry of a select list, with its name unless it is a column of that name.
    fn entry(&mut self, item: &sql::SelectItem, name: Option<&str>) {
        let (expr, alias) = match item {
            sql::SelectItem::UnnamedExpr(expr) => (expr, None),
            sql::SelectItem::ExprWithAlias { expr, alias } => (expr, Some(alias.value.as_str())),
            other => {
                self.out.push_str(&self.sql(other));
                return;
            }
        };
        let own = match expr {
            sql::Expr::Identifier(column) => Some(column.value.as_str()),
            sql::Expr::CompoundIdentifier(parts) => parts.last().map(|column| column.value.as_str()),
            _ => None,
        };
        self.text(expr);
        let derived = crate::bind::column_name(expr);
        let name = name.or(alias).or(derived.as_deref()).unwrap_or("?column?");
        if own != Some(name) {
            let _ = write!(self.out, " AS {}", quote_ident(name));
        }
    }

    fn joined(&mut self, from: &sql::TableWithJoins) {
        // All that could be left out is written unless a person reads it.
        let (open, close) = if self.deparser.pretty { ("", "") } else { ("(", ")") };
        self.out.push_str(&open.repeat(from.joins.len()));
        self.factor(&from.relation, false);
        for join in &from.joins {
            use sql::JoinOperator as J;
            let (word, constraint) = match &join.join_operator {
                J::Join(constraint) | J::Inner(constraint) => (" JOIN ", constraint),
                J::Left(constraint) | J::LeftOuter(constraint) => (" LEFT JOIN ", constraint),
                J::Right(constraint) | J::RightOuter(constraint) => (" RIGHT JOIN ", constraint),
                J::FullOuter(constraint) => (" FULL JOIN ", constraint),
                J::CrossJoin(constraint) => (" CROSS JOIN ", constraint),
                _ => return,
            };
            let is_natural = matches!(constraint, sql::JoinConstraint::Natural);
            self.line(&format!("{}{word}", if is_natural { " NATURAL" } else { "" }), HANGING);
            self.factor(&join.relation, true);
            match constraint {
                sql::JoinConstraint::On(condition) => {
                    let _ = write!(self.out, " ON {open}");
                    self.text(condition);
                    self.out.push_str(close);
                }
                sql::JoinConstraint::Using(names) => {
                    let names: Vec<String> = names.iter().map(crate::parse::print).collect();
                    let clause = format!(" USING ({})", names.join(", "));
                    self.out.push_str(&crate::parse::marker::to_sql(&clause));
                }
                sql::JoinConstraint::Natural | sql::JoinConstraint::None => {}
            }
            self.out.push_str(close);
        }
    }

    fn factor(&mut self, factor: &sql::TableFactor, is_right: bool) {
        match factor {
            sql::TableFactor::Table {
                name,
                alias,
                args: None,
                sample,
                ..
            } => {
                let relation = self.shown.relation(name).and_then(|id| self.catalog.relations.get(&id));
                let shown = match relation {
                    Some(relation) => relation_name(self.catalog, self.session, relation),
                    None => self.sql(&sql::ObjectName(forms::only(name).1.to_vec())),
                };
                let only = if forms::only(name).0 { "ONLY " } else { "" };
                let _ = write!(self.out, "{only}{shown}");
                self.alias(alias.as_ref());
                if let Some(sql::TableSampleKind::AfterTableAlias(sample)) = sample {
                    self.sample(sample);
                }
            }
            sql::TableFactor::Table {
                name,
                alias,
                args: Some(_),
                ..
            } => {
                let mut call = factor.clone();
                if let sql::TableFactor::Table { alias, .. } = &mut call {
                    *alias = None;
                }
                self.out.push_str(&self.sql(&call));
                if alias.is_some() || Marker::of_name(name).is_some() {
                    return self.alias(alias.as_ref());
                }
                let is_built_in = stored::routine_of(name).is_none();
                let name = name.0.last().and_then(|part| part.as_ident());
                let name = name.map_or(String::new(), |name| name.value.clone());
                let gives_value = |function: &&functions::Function| {
                    function.columns.is_empty() && !matches!(function.returns, oid::RECORD | oid::ANYELEMENT)
                };
                let is_scalar = is_built_in && functions::by_name(&name).iter().all(gives_value);
                let name = quote_ident(&name);
                let _ = match is_scalar {
                    true => write!(self.out, " {name}({name})"),
                    false => write!(self.out, " {name}"),
                };
            }
            sql::TableFactor::Derived {
                lateral,
                subquery,
                alias,
                ..
            } => {
                self.out.push_str(if *lateral { "LATERAL (" } else { "(" });
                self.nested(|printer| printer.query(subquery, None));
                self.out.push(')');
                self.alias(alias.as_ref());
            }
            sql::TableFactor::NestedJoin {
                table_with_joins,
                alias,
            } => {
                let needs_own = self.deparser.pretty && (is_right || alias.is_some());
                let (open, close) = if needs_own { ("(", ")") } else { ("", "") };
                self.out.push_str(open);
                self.joined(table_with_joins);
                self.out.push_str(close);
                self.alias(alias.as_ref());
            }
            other => {
                self.out.push_str(&self.sql(other));
            }
        }
    }

    fn sample(&mut self, sample: &sql::TableSample) {
        let (method, percent) = sample
            .name
            .as_ref()
            .zip(sample.quantity.as_ref())
            .expect("the binder demands both");
        let (method, percent) = (method.to_string().to_lowercase(), self.sql(&percent.value));
        let _ = write!(self.out, " TABLESAMPLE {method} ({percent})");
        if let Some(seed) = &sample.seed {
            let _ = write!(self.out, " {seed}");
        }
    }

    /// A part of the query as it is stored, with names in the place of OIDs.
    fn sql<T: Clone + Display + VisitMut>(&self, tree: &T) -> String {
        stored::tree_sql(self.catalog, self.session, tree)
    }

    fn alias(&mut self, alias: Option<&sql::TableAlias>) {
        if let Some(alias) = alias {
            let _ = match Marker::NoAlias.is(&alias.name) {
                true => write!(self.out, " AS "),
                false => write!(self.out, " {}", quote_ident(&alias.name.value)),
            };
            self.columns(alias);
        }
    }

    fn columns(&mut self, alias: &sql::TableAlias) {
        let columns = alias.columns.iter().map(|column| match &column.data_type {
            Some(data_type) => format!("{} {}", quote_ident(&column.name.value), type_name(data_type)),
            None => quote_ident(&column.name.value),
        });
        let columns: Vec<String> = columns.collect();
        if !columns.is_empty() {
            let _ = write!(self.out, "({})", columns.join(", "));
        }
    }

    fn keys(&mut self, keys: &[sql::Expr], entries: &[String]) {
        for (at, key) in keys.iter().enumerate() {
            self.out.push_str(if at > 0 { ", " } else { "" });
            self.key(key, entries, false);
        }
    }

    /// A key of GROUP BY, ORDER BY or DISTINCT ON, over a select list whose entries have these names: in parentheses unless it
    /// is a column.
    fn key(&mut self, key: &sql::Expr, entries: &[String], is_union: bool) {
        use sql::Expr as E;
        let bound = match key {
            E::GroupingSets(_) | E::Cube(_) | E::Rollup(_) | E::Tuple(_) => None,
            _ if is_union => None,
            // A constant would be read as a position.
            _ => self
                .bound(key)
                .filter(|bound| !matches!(bound.kind, ExprKind::Literal(_))),
        };
        let text = match (bound, key) {
            (Some(bound), _) => {
                let text = self.deparser.text(bound);
                let is_written = |position: u32| self.deparser.names.written.contains_key(&position);
                match matches!(bound.kind, ExprKind::Column(_)) && bound.position.is_some_and(is_written) {
                    true => text,
                    false => format!("({text})"),
                }
            }
            // The entry may be printed under the name that the view gives it.
            (None, E::Identifier(name)) => match entries.iter().position(|entry| *entry == name.value) {
                Some(place) => (place + 1).to_string(),
                None => self.sql(key),
            },
            (None, _) => self.sql(key),
        };
        self.out.push_str(&text);
    }

    fn text(&mut self, expr: &sql::Expr) {
        let text = self.expr(expr);
        self.out.push_str(&text);
    }

    fn expr(&self, written: &sql::Expr) -> String {
        match self.bound(written) {
            Some(bound) => self.deparser.text(bound),
            None => self.sql(written),
        }
    }

    /// What an expression was bound to, if that can be printed in its place.
    fn bound(&self, written: &sql::Expr) -> Option<&Expr> {
        let bound = self.shown.expr(written)?;
        (self.deparser.is_faithful(bound) && !has_unbound_clause(written)).then_some(bound)
    }
}

/// A built-in type under its standard name, any other as it was written.
fn type_name(data_type: &sql::DataType) -> String {
    let written = crate::parse::marker::to_sql(&crate::parse::print(data_type));
    match crate::types::parse_type(&written) {
        Ok(Some(ty)) => crate::types::format_type(ty),
        Ok(None) | Err(_) => written,
    }
}
