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

use std::fmt::Write as _;

use sqlparser::ast as sql;

use super::deparse::{quote_ident, relation_name};
use crate::bind::{Binder, ShownQuery};
use crate::bound::{Expr, ExprKind};
use crate::catalog::{Catalog, Relation};
use crate::eval::SessionView;
use crate::functions;
use crate::parse::forms;
use crate::parse::marker::{Marker, to_sql};
use planner_binder::deparse::bound::Deparser;
use planner_binder::deparse::names::Names;

/// Indentation of a query inside of another.
const STEP: usize = 8;
/// Indentation of joins and of the entries of a select list.
const HANGING: usize = 4;

/// The query of a view; as it is stored if it does not bind any more.
pub fn of_view(catalog: &Catalog, session: &dyn SessionView, view: &Relation, is_pretty: bool) -> Option<String> {
    let text = view.view.as_deref()?;
    let Some(shown) = Binder::new(catalog, session, &[]).shown_query(view) else {
        return Some(format!(" {}", to_sql(&text)));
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
    let columns: Vec<&str> = view.live_columns().map(|(_, column)| column.name.as_str()).collect();
    printer.query(&shown.query, Some(&columns));
    Some(printer.out)
}

/// The names a query gives its columns.
fn names_of(body: &sql::SetExpr) -> Vec<&str> {
    match body {
        sql::SetExpr::SetOperation { left, .. } => names_of(left),
        sql::SetExpr::Query(query) => names_of(&query.body),
        sql::SetExpr::Select(select) => {
            let names = select.projection.iter().map(|item| match item {
                sql::SelectItem::ExprWithAlias { alias, .. } => alias.value.as_str(),
                sql::SelectItem::UnnamedExpr(sql::Expr::Identifier(name)) => name.value.as_str(),
                sql::SelectItem::UnnamedExpr(sql::Expr::CompoundIdentifier(parts)) => {
                    parts.last().map_or("?column?", |name| name.value.as_str())
                }
                _ => "?column?",
            });
            names.collect()
        }
        _ => Vec::new(),
    }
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
    fn query(&mut self, query: &sql::Query, columns: Option<&[&str]>) {
        if let Some(with) = &query.with {
            self.with(with);
        }
        let is_union = matches!(&*query.body, sql::SetExpr::SetOperation { .. });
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
                match &key.expr {
                    sql::Expr::Identifier(name) if is_union => {
                        let place = columns.and_then(|columns| columns.iter().position(|column| *column == name.value));
                        let _ = write!(self.out, "{}", place.map_or(0, |place| place + 1));
                    }
                    key if is_union => {
                        self.out.push_str(&to_sql(&key));
                    }
                    key => self.key(key),
                }
                let is_descending = matches!(key.options.sort, Some(sql::OrderBySort::Desc));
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
                self.out.push_str(&to_sql(&offset.value));
            }
            if let Some(limit) = limit {
                self.line(" LIMIT ", 0);
                self.out.push_str(&to_sql(&limit));
            }
        }
        if let Some(fetch) = &query.fetch {
            let quantity = fetch.quantity.as_ref().map_or("1".to_owned(), to_sql);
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

    fn body(&mut self, body: &sql::SetExpr, columns: Option<&[&str]>) {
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
            sql::SetExpr::Query(query) => {
                let is_plain = query.with.is_none() && query.order_by.is_none() && query.limit_clause.is_none();
                if is_plain {
                    return self.body(&query.body, columns);
                }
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
                let is_nested = |side: &sql::SetExpr| matches!(side, sql::SetExpr::SetOperation { .. });
                let is_same = matches!(&**left, sql::SetExpr::SetOperation { op: inner, set_quantifier: quantifier, .. }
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
                let _ = write!(self.out, " {}", to_sql(other));
            }
        }
    }

    fn select(&mut self, select: &sql::Select, columns: Option<&[&str]>) {
        self.out.push_str(" SELECT");
        match &select.distinct {
            None | Some(sql::Distinct::All) => {}
            Some(sql::Distinct::Distinct) => self.out.push_str(" DISTINCT"),
            Some(sql::Distinct::On(keys)) => {
                self.out.push_str(" DISTINCT ON (");
                self.keys(keys);
                self.out.push(')');
            }
        }
        for (at, item) in select.projection.iter().enumerate() {
            match at {
                0 => self.out.push(' '),
                _ => {
                    self.out.push_str(", ");
                    self.line("", HANGING);
                }
            }
            let name = columns.and_then(|columns| columns.get(at).copied());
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
                self.line(" GROUP BY ", 1);
                self.keys(keys);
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
            self.out.push_str(&to_sql(&window));
        }
    }

    /// An entry of a select list, with its name unless it is a column of that name.
    fn entry(&mut self, item: &sql::SelectItem, name: Option<&str>) {
        let (expr, alias) = match item {
            sql::SelectItem::UnnamedExpr(expr) => (expr, None),
            sql::SelectItem::ExprWithAlias { expr, alias } => (expr, Some(alias.value.as_str())),
            other => {
                self.out.push_str(&to_sql(&other));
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
                    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
                    self.out.push_str(&to_sql(&format!(" USING ({})", names.join(", "))));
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
                ..
            } => {
                let relation = self.shown.relation(name).and_then(|id| self.catalog.relations.get(&id));
                let shown = match relation {
                    Some(relation) => relation_name(self.catalog, self.session, relation),
                    None => to_sql(&sql::ObjectName(forms::only(name).1.to_vec())),
                };
                let only = if forms::only(name).0 { "ONLY " } else { "" };
                let _ = write!(self.out, "{only}{shown}");
                self.alias(alias.as_ref());
            }
            sql::TableFactor::Table {
                name,
                alias,
                args: Some(_),
                ..
            } => {
                let mut call = factor.clone();
                if let sql::TableFactor::Table { name, alias, .. } = &mut call {
                    *alias = None;
                    self.shorten(name);
                }
                self.out.push_str(&to_sql(&call));
                if alias.is_some() || Marker::of_name(name).is_some() {
                    return self.alias(alias.as_ref());
                }
                let name = name.0.last().and_then(|part| part.as_ident());
                let name = name.map_or(String::new(), |name| name.value.clone());
                let is_scalar = functions::by_name(&name)
                    .iter()
                    .all(|function| function.columns.is_empty());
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
                self.out.push_str(&to_sql(&other));
            }
        }
    }

    /// Takes the schema from a function's name if the search path finds it without.
    fn shorten(&self, name: &mut sql::ObjectName) {
        let parts: Vec<&str> = name
            .0
            .iter()
            .filter_map(|part| Some(part.as_ident()?.value.as_str()))
            .collect();
        let [schema, function] = parts.as_slice() else {
            return;
        };
        let found = self.catalog.routines_named(self.session, None, function);
        let first = found.first().and_then(|found| self.catalog.routines.get(&found.oid));
        let home = first.and_then(|first| self.catalog.schemas.get(&first.schema));
        if home.is_some_and(|home| home.name == *schema) {
            name.0.remove(0);
        }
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

    fn keys(&mut self, keys: &[sql::Expr]) {
        for (at, key) in keys.iter().enumerate() {
            self.out.push_str(if at > 0 { ", " } else { "" });
            self.key(key);
        }
    }

    /// A key of GROUP BY, ORDER BY or DISTINCT ON: in parentheses unless it is a column.
    fn key(&mut self, key: &sql::Expr) {
        let is_column = match self.shown.expr(key) {
            Some(Expr {
                kind: ExprKind::Column(_),
                position: Some(position),
                ..
            }) => self.deparser.names.written.contains_key(position),
            _ => false,
        };
        let text = self.expr(key);
        match is_column {
            true => self.out.push_str(&text),
            false => {
                let _ = write!(self.out, "({text})");
            }
        }
    }

    fn text(&mut self, expr: &sql::Expr) {
        let text = self.expr(expr);
        self.out.push_str(&text);
    }

    fn expr(&self, written: &sql::Expr) -> String {
        let is_shown = |expr: &&Expr| !expr.has_subquery();
        let bound = self.shown.expr(written).filter(is_shown);
        let text = bound.map(|expr| self.deparser.text(expr));
        // What names do not tell: the definition of a window, the arguments of a set, that a row is a table's.
        let holes = ["OVER (?)", "(…)", "?column?", "ROW("];
        let is_whole = |text: &String| !holes.iter().any(|hole| text.contains(hole));
        text.filter(is_whole).unwrap_or_else(|| to_sql(written))
    }
}

/// A built-in type under its standard name, any other as it was written.
fn type_name(data_type: &sql::DataType) -> String {
    let written = to_sql(data_type);
    match crate::types::parse_type(&written) {
        Ok(Some(ty)) => crate::types::format_type(ty),
        Ok(None) | Err(_) => written,
    }
}
