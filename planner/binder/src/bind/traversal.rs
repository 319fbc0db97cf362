//! Traversal: SEARCH and CYCLE of a recursive WITH item, columns in which it keeps the way that it came.
//!
//! ```text
//!                             first rows               each next row, from the one it came from
//!   SEARCH DEPTH … SET o      [(a, b)]                 o || (a, b)
//!   SEARCH BREADTH … SET o    (0, a, b)                (depth of o + 1, a, b)
//!   CYCLE … SET c … USING p   c: no, p: [(a, b)]       c: (a, b) is in p, p: p || (a, b); none from a row that is one
//! ```
//! As in PostgreSQL both terms get a projection around them, and the recursive one hands up what it read of these columns.

use sqlparser::ast as sql;
use storage::Datum;

use crate::bound::{CteId, Expr, ExprKind, OutputColumn, Query, Rel, visit};
use crate::parse::marker::Marker;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

use super::Binder;
use super::coerce::literal;
use super::expr::take_field;

/// The clauses of an item, which the parser keeps as items behind it (see `parse::traversal`).
#[derive(Clone, Copy, Default)]
pub(super) struct Clauses<'a> {
    search: Option<&'a sql::Cte>,
    cycle: Option<&'a sql::Cte>,
}

/// A WITH item and its clauses.
#[derive(Clone, Copy)]
pub(super) struct WithItem<'a> {
    pub(super) cte: &'a sql::Cte,
    pub(super) clauses: Clauses<'a>,
}

/// The items of a WITH clause with what belongs to each.
pub(super) fn items(with: &sql::With) -> Vec<WithItem<'_>> {
    let mut items: Vec<WithItem<'_>> = Vec::with_capacity(with.cte_tables.len());
    for cte in &with.cte_tables {
        let last = items.last_mut().map(|item| &mut item.clauses);
        match (Marker::of(&cte.alias.name), last) {
            (Some(Marker::SearchDepth | Marker::SearchBreadth), Some(clauses)) => clauses.search = Some(cte),
            (Some(Marker::Cycle), Some(clauses)) => clauses.cycle = Some(cte),
            _ => items.push(WithItem {
                cte,
                clauses: Clauses::default(),
            }),
        }
    }
    items
}

/// What is kept of the way, bound.
pub(super) struct Traversal {
    search: Option<Search>,
    cycle: Option<Cycle>,
}

struct Search {
    is_breadth: bool,
    /// Places of the columns it goes by.
    by: Vec<usize>,
    sequence: String,
}

struct Cycle {
    by: Vec<usize>,
    mark: String,
    /// The mark of a row that was there before, and that of others.
    values: [Expr; 2],
    path: String,
}

impl Clauses<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.search.is_none() && self.cycle.is_none()
    }
}

impl Binder<'_> {
    /// Binds the clauses of an item with these columns.
    pub(super) fn bind_traversal(&mut self, clauses: Clauses<'_>, columns: &[OutputColumn]) -> SqlResult<Traversal> {
        let mut taken: Vec<(&str, String)> = Vec::new();
        let search = match clauses.search {
            None => None,
            Some(clause) => {
                let mut names = names_of(clause);
                let sequence = names.pop().unwrap_or_default();
                let by = self.columns_by("search", &names, columns, clause)?;
                taken.push(("search sequence", sequence.clone()));
                let is_breadth = Marker::SearchBreadth.is(&clause.alias.name);
                Some(Search {
                    is_breadth,
                    by,
                    sequence,
                })
            }
        };
        let cycle = match clauses.cycle {
            None => None,
            Some(clause) => {
                let mut names = names_of(clause);
                let path = names.pop().unwrap_or_default();
                let mark = names.pop().unwrap_or_default();
                let by = self.columns_by("cycle", &names, columns, clause)?;
                taken.push(("cycle mark", mark.clone()));
                taken.push(("cycle path", path.clone()));
                let values = self.cycle_marks(clause)?;
                Some(Cycle { by, mark, values, path })
            }
        };
        let position = clauses
            .cycle
            .or(clauses.search)
            .and_then(|clause| self.at(clause.alias.name.span));
        let refuse = |message: String| Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(position));
        for (at, (what, name)) in taken.iter().enumerate() {
            if columns.iter().any(|column| column.name == *name) {
                return refuse(format!(
                    "{what} column name \"{name}\" already used in WITH query column list"
                ));
            }
            if let Some((other, _)) = taken[..at].iter().find(|(_, other)| other == name) {
                return refuse(format!("{other} column name and {what} column name are the same"));
            }
        }
        Ok(Traversal { search, cycle })
    }

    fn columns_by(
        &self,
        what: &str,
        names: &[String],
        columns: &[OutputColumn],
        clause: &sql::Cte,
    ) -> SqlResult<Vec<usize>> {
        let position = self.at(clause.alias.name.span);
        let mut places = Vec::with_capacity(names.len());
        for name in names {
            let Some(place) = columns.iter().position(|column| column.name == *name) else {
                let message = format!("{what} column \"{name}\" not in WITH query column list");
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(position));
            };
            if places.contains(&place) {
                let message = format!("{what} column \"{name}\" specified more than once");
                return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message).at(position));
            }
            places.push(place);
        }
        Ok(places)
    }

    fn cycle_marks(&mut self, clause: &sql::Cte) -> SqlResult<[Expr; 2]> {
        let sql::SetExpr::Select(select) = &*clause.query.body else {
            return Err(SqlError::unsupported("this form of CYCLE"));
        };
        let mut values = Vec::with_capacity(2);
        for item in &select.projection {
            if let sql::SelectItem::UnnamedExpr(expr) = item {
                values.push(self.bind_expr(expr)?);
            }
        }
        let (values, ty) = self.unify(values, "CYCLE")?;
        self.require_equality(ty, None)?;
        <[Expr; 2]>::try_from(values).map_err(|_| SqlError::unsupported("this form of CYCLE"))
    }

    /// The non-recursive term with the columns of a way that begins.
    pub(super) fn begin_traversal(&mut self, traversal: &Traversal, query: Query) -> SqlResult<Query> {
        let mut added = Vec::new();
        if let Some(search) = &traversal.search {
            let value = match search.is_breadth {
                true => self.step_of(&query.columns, &search.by, Some(literal(Datum::Int8(0), Type::INT8)))?,
                false => self.way_of(&query.columns, &search.by)?,
            };
            added.push((search.sequence.as_str(), value));
        }
        if let Some(cycle) = &traversal.cycle {
            added.push((&cycle.mark, cycle.values[1].clone()));
            added.push((&cycle.path, self.way_of(&query.columns, &cycle.by)?));
        }
        Ok(self.with_added(query, added))
    }

    /// The recursive term with the columns of a way that goes on from the rows it reads of the item.
    pub(super) fn continue_traversal(
        &mut self,
        traversal: &Traversal,
        id: CteId,
        mut query: Query,
    ) -> SqlResult<Query> {
        let known = reference_to(&query.rel, id).unwrap_or_default();
        let count = usize::from(traversal.search.is_some()) + 2 * usize::from(traversal.cycle.is_some());
        let before = known.get(known.len().saturating_sub(count)..).unwrap_or_default();
        let is_handed_up = |column: &OutputColumn| super::lock::expose_key(&mut query.rel, column.id, column.ty);
        if before.len() != count || !before.iter().all(is_handed_up) {
            return Err(SqlError::unsupported(
                "SEARCH or CYCLE over a recursive term of this form",
            ));
        }
        let mut before = before.iter().map(super::expr_column);
        let mut added = Vec::new();
        if let Some(search) = &traversal.search
            && let Some(sequence) = before.next()
        {
            let value = match search.is_breadth {
                true => {
                    let depth = take_field(sequence, 0, Type::INT8);
                    let one = literal(Datum::Int8(1), Type::INT8);
                    let depth = self.binary_operator("+", depth, one, |_| None)?;
                    self.step_of(&query.columns, &search.by, Some(depth))?
                }
                false => {
                    let way = self.way_of(&query.columns, &search.by)?;
                    self.binary_operator("||", sequence, way, |_| None)?
                }
            };
            added.push((search.sequence.as_str(), value));
        }
        if let Some(cycle) = &traversal.cycle
            && let (Some(mark), Some(path)) = (before.next(), before.next())
        {
            let [found, other] = &cycle.values;
            let predicate = self.binary_operator("<>", mark, found.clone(), |_| None)?;
            let input = std::mem::replace(&mut query.rel, Rel::OneRow);
            query.rel = Rel::Filter {
                input: Box::new(input),
                predicate,
            };
            let step = self.step_of(&query.columns, &cycle.by, None)?;
            let is_known = self.array_operator("=", false, step, path.clone(), |_| None)?;
            let value = Expr {
                kind: ExprKind::Case {
                    branches: vec![(is_known, found.clone())],
                    otherwise: Some(Box::new(other.clone())),
                },
                ty: other.ty,
                position: None,
            };
            added.push((&cycle.mark, value));
            let way = self.way_of(&query.columns, &cycle.by)?;
            added.push((&cycle.path, self.binary_operator("||", path, way, |_| None)?));
        }
        Ok(self.with_added(query, added))
    }

    /// The columns gone by as a row, perhaps with something in front.
    fn step_of(&mut self, columns: &[OutputColumn], by: &[usize], first: Option<Expr>) -> SqlResult<Expr> {
        let values = by.iter().map(|at| super::expr_column(&columns[*at]));
        self.make_row(first.into_iter().chain(values).collect(), None)
    }

    /// A way of one step.
    fn way_of(&mut self, columns: &[OutputColumn], by: &[usize]) -> SqlResult<Expr> {
        let step = self.step_of(columns, by, None)?;
        Ok(Expr {
            kind: ExprKind::Array {
                elements: vec![step],
                nested: false,
            },
            ty: Type::new(oid::RECORD_ARRAY),
            position: None,
        })
    }

    fn with_added(&mut self, query: Query, added: Vec<(&str, Expr)>) -> Query {
        let own = query
            .columns
            .iter()
            .map(|column| (column.name.as_str(), super::expr_column(column)));
        let columns: Vec<(OutputColumn, Expr)> = own
            .chain(added)
            .map(|(name, value)| (self.new_column(name, value.ty), value))
            .collect();
        Query {
            columns: columns.iter().map(|(column, _)| column.clone()).collect(),
            rel: Rel::Project {
                input: Box::new(query.rel),
                columns,
            },
        }
    }
}

/// The names in the list of a clause.
fn names_of(clause: &sql::Cte) -> Vec<String> {
    let columns = clause.alias.columns.iter();
    columns.map(|column| column.name.value.clone()).collect()
}

/// The columns under which a relation reads a WITH item.
fn reference_to(rel: &Rel, id: CteId) -> Option<Vec<OutputColumn>> {
    if let Rel::CteRef { cte, columns } = rel
        && *cte == id
    {
        return Some(columns.clone());
    }
    let mut found = None;
    visit::for_each_input(rel, &mut |input| {
        if found.is_none() {
            found = reference_to(input, id);
        }
    });
    found
}
