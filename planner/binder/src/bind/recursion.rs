//! Where a query names tables, and the rules for where a recursive WITH item may name itself.

use std::ops::ControlFlow;

use sqlparser::ast::{self as sql, JoinOperator, SetOperator, SetQuantifier, TableFactor, Visit, Visitor};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::binder::grow;
use crate::parse::forms;
use crate::{SqlError, SqlResult, SqlState};

/// The construct that a table name is inside of.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// The only place for a recursive reference.
    Plain,
    NonRecursiveTerm,
    Subquery,
    /// The nullable side.
    OuterJoin,
    Intersect,
    Except,
}

impl Place {
    /// The place inside another construct, if `applies`. The outermost one is reported.
    fn within(self, inner: Place, applies: bool) -> Place {
        if applies && self == Place::Plain { inner } else { self }
    }

    fn description(self) -> Option<&'static str> {
        match self {
            Place::Plain => None,
            Place::NonRecursiveTerm => Some("within its non-recursive term"),
            Place::Subquery => Some("within a subquery"),
            Place::OuterJoin => Some("within an outer join"),
            Place::Intersect => Some("within INTERSECT"),
            Place::Except => Some("within EXCEPT"),
        }
    }
}

/// The unqualified table names of a query, except those that its own WITH clauses define.
#[derive(Default)]
pub(super) struct References {
    found: Vec<(String, Span, Place)>,
    /// The WITH items in scope.
    defined: Vec<String>,
}

impl References {
    pub(super) fn of(query: &sql::Query) -> Self {
        let mut references = Self::default();
        references.query(query, Place::Plain);
        references
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.found.iter().any(|(found, ..)| found == name)
    }

    fn query(&mut self, query: &sql::Query, place: Place) {
        let mark = self.defined.len();
        self.with(query.with.as_ref(), place);
        self.body(&query.body, place);
        self.subqueries(&query.order_by);
        self.subqueries(&query.limit_clause);
        self.defined.truncate(mark);
    }

    fn with(&mut self, with: Option<&sql::With>, place: Place) {
        let Some(with) = with else { return };
        let name = |cte: &sql::Cte| cte.alias.name.value.clone();
        if with.recursive {
            self.defined.extend(with.cte_tables.iter().map(name));
        }
        for cte in &with.cte_tables {
            self.query(&cte.query, place);
            self.defined.push(name(cte));
        }
    }

    fn body(&mut self, body: &sql::SetExpr, place: Place) {
        grow(|| match body {
            sql::SetExpr::Select(select) => {
                select.from.iter().for_each(|tables| self.joined(tables, place));
                self.subqueries(&select.distinct);
                self.subqueries(&select.projection);
                self.subqueries(&select.selection);
                self.subqueries(&select.group_by);
                self.subqueries(&select.having);
                self.subqueries(&select.named_window);
            }
            sql::SetExpr::Query(query) => self.query(query, place),
            sql::SetExpr::SetOperation {
                left,
                op,
                set_quantifier,
                right,
            } => {
                let is_all = *set_quantifier == SetQuantifier::All;
                let is_except = *op == SetOperator::Except;
                let place = place.within(Place::Intersect, is_all && *op == SetOperator::Intersect);
                self.body(left, place.within(Place::Except, is_except && is_all));
                self.body(right, place.within(Place::Except, is_except));
            }
            sql::SetExpr::Values(values) => self.subqueries(values),
            statement => {
                let _ = sql::visit_relations(statement, |name| {
                    self.name(name, place);
                    ControlFlow::<()>::Continue(())
                });
            }
        });
    }

    fn joined(&mut self, tables: &sql::TableWithJoins, place: Place) {
        use JoinOperator as J;
        let pads_left =
            |join: &sql::Join| matches!(join.join_operator, J::Right(_) | J::RightOuter(_) | J::FullOuter(_));
        let last_padding = tables.joins.iter().rposition(pads_left);
        self.factor(&tables.relation, place.within(Place::OuterJoin, last_padding.is_some()));
        for (index, join) in tables.joins.iter().enumerate() {
            let is_nullable = matches!(join.join_operator, J::Left(_) | J::LeftOuter(_) | J::FullOuter(_))
                || last_padding.is_some_and(|last| index < last);
            self.factor(&join.relation, place.within(Place::OuterJoin, is_nullable));
            self.subqueries(&join.join_operator);
        }
    }

    fn factor(&mut self, factor: &TableFactor, place: Place) {
        grow(|| match factor {
            TableFactor::Table { name, args: None, .. } => self.name(name, place),
            TableFactor::Derived { subquery, .. } => self.query(subquery, place),
            TableFactor::NestedJoin { table_with_joins, .. } => self.joined(table_with_joins, place),
            function => self.subqueries(function),
        });
    }

    fn name(&mut self, name: &sql::ObjectName, place: Place) {
        if let (_, [part]) = forms::only(name)
            && let Some(ident) = part.as_ident()
            && !self.defined.contains(&ident.value)
        {
            self.found.push((ident.value.clone(), ident.span, place));
        }
    }

    /// Looks into the subqueries of expressions.
    fn subqueries(&mut self, node: &impl Visit) {
        let _ = node.visit(&mut Subqueries {
            references: self,
            depth: 0,
        });
    }
}

/// Hands the outermost queries of a tree to [`References`].
struct Subqueries<'a> {
    references: &'a mut References,
    depth: usize,
}

impl Visitor for Subqueries<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &sql::Query) -> ControlFlow<()> {
        if self.depth == 0 {
            self.references.query(query, Place::Subquery);
        }
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &sql::Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }
}

impl Binder<'_> {
    /// Whether the rules for recursive queries are enforced. They are not in a view, which an earlier release may have accepted.
    pub(super) fn checks_recursion(&self) -> bool {
        self.views.is_empty()
    }

    /// 42P19 unless an item names itself just once, in the FROM clause of its recursive term.
    pub(super) fn check_self_references(
        &self,
        name: &str,
        with: Option<&sql::With>,
        [first, next]: [&sql::SetExpr; 2],
    ) -> SqlResult<()> {
        let mut references = References::default();
        references.with(with, Place::Subquery);
        references.body(first, Place::NonRecursiveTerm);
        references.body(next, Place::Plain);
        let own = references.found.iter().filter(|(found, ..)| found == name);
        for (index, (_, span, place)) in own.enumerate() {
            if let Some(fault) = place.description().or((index > 0).then_some("more than once"))
                && self.checks_recursion()
            {
                let message = format!("recursive reference to query \"{name}\" must not appear {fault}");
                return Err(SqlError::new(SqlState::INVALID_RECURSION, message).at(self.at(*span)));
            }
        }
        Ok(())
    }
}
