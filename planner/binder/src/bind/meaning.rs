//! Meanings: what the names of a query were bound to, by where they stand; so that it can be stored.
//!
//! A view goes on to mean what it meant when it was made: its tables get columns, and names that it uses are given to others.
//! So its query is stored with all said that was left open, and written anew when something in it is renamed:
//!
//! ```text
//!   SELECT *, lower(name) FROM a JOIN b USING (id)
//!     ─► SELECT a.id, a.name, b.size, lower(a.name) FROM public.a JOIN public.b USING (id)
//!     ─► SELECT a.id, a.title AS name, b.size, lower(a.title) FROM public.c AS a JOIN public.b USING (id)
//! ```
//!
//! Not chosen: oids in the place of names, as PostgreSQL's trees have them. Texts with names can be read, and restored by
//! themselves. Limit: a column that a join merges (USING, NATURAL) keeps its name.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use sqlparser::ast as sql;
use sqlparser::ast::{Ident, Spanned, VisitMut, VisitorMut};
use sqlparser::tokenizer::Span;

use crate::bound::{Expr, ExprKind, Rel};
use crate::catalog::Relation;
use crate::deparse::objects::quote_ident;
use crate::parse::forms;
use crate::parse::marker::{Marker, quoted_ident};
use crate::{SqlError, SqlResult, stored};

use super::Binder;
use super::position::Source;
use super::scope::ItemColumn;
use super::statement::BoundStatement;
use super::target::column_name;

/// What the names of one text mean, by the character they begin at.
#[derive(Default)]
pub(super) struct Meanings {
    /// Names in FROM that are relations.
    relations: HashMap<u32, u32>,
    columns: HashMap<u32, Reference>,
    /// What `*` and `t.*` stand for.
    stars: HashMap<u32, Vec<Reference>>,
    /// Columns that joins merge: relation and attnum.
    merged: Vec<(u32, i16)>,
    /// What clauses were given: entries of select lists, conditions, keys.
    exprs: HashMap<u32, Expr>,
}

/// A column, as the query can name it.
#[derive(Clone)]
struct Reference {
    /// The FROM item that has it; none where its name alone is enough.
    item: Option<Arc<str>>,
    column: Arc<str>,
    /// The relation, if it is a column of one under its own name.
    of: Option<u32>,
}

/// A query as it is stored.
pub struct StoredQuery {
    /// The text to store.
    pub text: String,
    /// The relations it names.
    pub relations: Vec<u32>,
}

/// A stored query, bound again to be shown.
pub struct ShownQuery {
    /// The syntax tree.
    pub query: sql::Query,
    /// The bound query.
    pub rel: Rel,
    meanings: Box<Meanings>,
    source: Source,
}

impl ShownQuery {
    /// What an expression of a clause was bound to.
    pub fn expr(&self, expr: &sql::Expr) -> Option<&Expr> {
        self.meanings.exprs.get(&self.source.position(expr.span().start)?)
    }

    /// Its columns as it names them, by where they stand.
    pub fn columns(&self) -> impl Iterator<Item = (u32, String)> {
        let columns = self.meanings.columns.iter();
        columns.map(|(position, reference)| {
            let column = quote_ident(&reference.column);
            let item = reference.item.as_deref().map(quote_ident);
            (
                *position,
                item.map_or(column.clone(), |item| format!("{item}.{column}")),
            )
        })
    }

    /// The relation that a name in FROM means.
    pub fn relation(&self, name: &sql::ObjectName) -> Option<u32> {
        let (_, plain) = forms::only(name);
        let ident = plain.first()?.as_ident()?;
        let position = self.source.position(ident.span.start)?;
        self.meanings.relations.get(&position).copied()
    }
}

/// What is renamed.
#[allow(missing_docs, reason = "the old and new names")]
pub enum Renaming<'a> {
    /// A relation has another name, perhaps in another schema.
    Relation { id: u32, schema: &'a str, name: &'a str },
    /// A column of a relation and of those that inherit it.
    Column { of: &'a [u32], old: &'a str, new: &'a str },
}

impl Binder<'_> {
    /// Binds a query of a statement, and writes it as it is to be stored.
    pub fn bind_to_store(
        &mut self,
        query: &sql::Query,
        text: &Arc<str>,
        offset: u32,
    ) -> SqlResult<(BoundStatement, StoredQuery)> {
        self.meanings = Some(Box::default());
        let bound = self.bind_query(query, text, offset)?;
        let meanings = self.meanings.take().unwrap_or_default();
        let mut written = self.written(query, &meanings, None);
        stored::qualify(self.catalog, self.session, &mut written);
        let text = written.to_string();
        let mut relations: Vec<u32> = meanings.relations.into_values().collect();
        relations.sort_unstable();
        relations.dedup();
        Ok((bound, StoredQuery { text, relations }))
    }

    /// The query of a view after something is renamed, which the catalog does not know yet; `None` if it does not bind.
    ///
    /// # Errors
    /// 0A000 for a column that a join of the view merges.
    pub fn renamed_query(&mut self, view: &Relation, renaming: &Renaming<'_>) -> SqlResult<Option<String>> {
        let Some(ShownQuery { query, meanings, .. }) = self.shown_query(view) else {
            return Ok(None);
        };
        if let Renaming::Column { of, old, .. } = renaming {
            let is_old = |(id, at): &(u32, i16)| {
                let relation = self.catalog.relations.get(id).filter(|_| of.contains(id));
                let column = relation.and_then(|relation| relation.columns.get((*at - 1).max(0) as usize));
                column.is_some_and(|column| column.name == *old)
            };
            if meanings.merged.iter().any(is_old) {
                return Err(SqlError::unsupported(format!(
                    "renaming column \"{old}\", which a join in view \"{}\" merges,",
                    view.name
                ))
                .hint("Drop the view, and create it again after the column is renamed."));
            }
        }
        Ok(Some(self.written(&query, &meanings, Some(renaming)).to_string()))
    }

    /// Binds a view's query with all that is to be known of it; `None` if it does not bind any more.
    pub fn shown_query(&mut self, view: &Relation) -> Option<ShownQuery> {
        let text: Arc<str> = view.view.as_deref()?.into();
        let parsed = crate::parse::parse(&text).ok()?;
        let sql::Statement::Query(query) = parsed.first()?.ast.tree()? else {
            return None;
        };
        self.source = Source::statement(text, 0);
        self.home_schema = Some(view.schema);
        self.views.push(view.id);
        self.meanings = Some(Box::default());
        let bound = self.bind_subquery(query);
        let meanings = self.meanings.take().unwrap_or_default();
        self.views.pop();
        Some(ShownQuery {
            query: sql::Query::clone(query),
            rel: bound.ok()?.rel,
            meanings,
            source: self.source.clone(),
        })
    }

    fn written(&self, query: &sql::Query, meanings: &Meanings, renaming: Option<&Renaming<'_>>) -> sql::Query {
        let mut query = query.clone();
        let _ = query.visit(&mut Writer {
            binder: self,
            meanings,
            renaming,
        });
        query
    }

    /// Notes the relation that a name in FROM means.
    pub(super) fn mean_relation(&mut self, position: Option<u32>, relation: u32) {
        if let (Some(position), Some(meanings)) = (position, &mut self.meanings) {
            meanings.relations.insert(position, relation);
        }
    }

    /// Notes the column that a name means.
    pub(super) fn mean_column(&mut self, position: Option<u32>, level: usize, (item, column): (usize, usize)) {
        let Some(position) = position.filter(|_| self.meanings.is_some()) else {
            return;
        };
        let reference = self.reference(level, &self.scopes[level].items[item].columns[column]);
        if let (Some(reference), Some(meanings)) = (reference, &mut self.meanings) {
            meanings.columns.insert(position, reference);
        }
    }

    /// Notes the columns that a star stands for.
    pub(super) fn mean_star(&mut self, position: Option<u32>, level: usize, columns: &[ItemColumn]) {
        let Some(position) = position.filter(|_| self.meanings.is_some()) else {
            return;
        };
        let references = columns.iter().map(|column| self.reference(level, column)).collect();
        if let (Some(references), Some(meanings)) = (references, &mut self.meanings) {
            meanings.stars.insert(position, references);
        }
    }

    /// Notes what an expression of a clause was bound to.
    pub(super) fn mean_expr(&mut self, written: &sql::Expr, bound: &Expr) {
        if self.meanings.is_none() {
            return;
        }
        let position = self.start(written);
        let bound = self.unknown_to_text(bound.clone());
        if let (Some(position), Ok(bound), Some(meanings)) = (position, bound, &mut self.meanings) {
            meanings.exprs.insert(position, bound);
        }
    }

    /// Notes the columns that a join makes one of.
    pub(super) fn mean_merged(&mut self, sides: [&Expr; 2]) {
        for side in sides {
            if let ExprKind::Column(id) = side.kind {
                let origin = self.facts(id).origin;
                if let Some(meanings) = &mut self.meanings {
                    meanings.merged.push(origin);
                }
            }
        }
    }

    /// How a column can be named so that no other is ever meant; `None` if it can only be named as it is.
    fn reference(&self, level: usize, column: &ItemColumn) -> Option<Reference> {
        let ExprKind::Column(id) = column.expr.kind else {
            return Some(Reference {
                item: None,
                column: column.name.clone(),
                of: None,
            });
        };
        let is_it = |own: &&ItemColumn| matches!(own.expr.kind, ExprKind::Column(other) if other == id);
        let owner = self.scopes[level].items.iter().enumerate().find_map(|(at, item)| {
            let own = item.columns.iter().find(is_it).filter(|_| item.relation_visible)?;
            Some((at, item, own.name.clone()))
        });
        let (at, item, column) = owner?;
        let alias = item.name.as_ref()?;
        // The alias may be another one's, further in.
        let found = self.find_relation(None, alias, None).ok().flatten()?;
        let is_unique = item.columns.iter().filter(|own| own.name == column).count() == 1;
        if !is_unique || (found.level, found.item) != (level, at) {
            return None;
        }
        let (table, attribute) = self.facts(id).origin;
        let relation = item.relation.as_ref().filter(|relation| relation.id == table);
        let own = relation.and_then(|relation| relation.columns.get((attribute - 1).max(0) as usize));
        Some(Reference {
            item: Some(alias.clone()),
            of: own.filter(|own| own.name == *column).map(|_| table),
            column,
        })
    }
}

/// Writes meanings into a query.
struct Writer<'a, 'b> {
    binder: &'a Binder<'b>,
    meanings: &'a Meanings,
    renaming: Option<&'a Renaming<'a>>,
}

impl Writer<'_, '_> {
    fn position(&self, ident: Option<&Ident>) -> Option<u32> {
        ident.and_then(|ident| self.binder.at(ident.span))
    }

    fn column(&self, reference: &Reference) -> sql::Expr {
        let renamed = match self.renaming {
            Some(Renaming::Column { of, old, new }) => {
                let is_it = reference.of.is_some_and(|id| of.contains(&id)) && *reference.column == **old;
                is_it.then_some(*new)
            }
            _ => None,
        };
        let column = written(renamed.unwrap_or(&reference.column));
        match &reference.item {
            Some(item) => sql::Expr::CompoundIdentifier(vec![written(item), column]),
            None => sql::Expr::Identifier(column),
        }
    }

    /// An entry of a select list; its name stays what it was.
    fn entry(&self, expr: sql::Expr, name: &str) -> sql::SelectItem {
        match column_name(&expr) {
            Some(same) if same == name => sql::SelectItem::UnnamedExpr(expr),
            _ => sql::SelectItem::ExprWithAlias {
                expr,
                alias: written(name),
            },
        }
    }

    fn star(&self, item: &sql::SelectItem) -> Option<&Vec<Reference>> {
        let position = match item {
            sql::SelectItem::Wildcard(options) => self.binder.at(options.wildcard_token.0.span),
            sql::SelectItem::QualifiedWildcard(sql::SelectItemQualifiedWildcardKind::ObjectName(name), _)
            | sql::SelectItem::UnnamedExpr(sql::Expr::QualifiedWildcard(name, _)) => {
                self.position(name.0.first().and_then(|part| part.as_ident()))
            }
            _ => None,
        };
        self.meanings.stars.get(&position?)
    }

    /// The relation that a name in FROM means, and what it is called from now on.
    fn relation(&self, name: &sql::ObjectName) -> Option<(&Relation, &str, &str)> {
        let (_, plain) = forms::only(name);
        let position = self.position(plain.first().and_then(|part| part.as_ident()))?;
        let relation = self
            .binder
            .catalog
            .relations
            .get(self.meanings.relations.get(&position)?)?;
        if let Some(Renaming::Relation { id, schema, name }) = self.renaming
            && *id == relation.id
        {
            return Some((relation, schema, name));
        }
        let schema = self.binder.catalog.schemas.get(&relation.schema)?;
        Some((relation, &schema.name, &relation.name))
    }
}

impl VisitorMut for Writer<'_, '_> {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut sql::Select) -> ControlFlow<()> {
        let items = std::mem::take(&mut select.projection);
        for item in items {
            if let Some(references) = self.star(&item) {
                let entries = references
                    .iter()
                    .map(|reference| self.entry(self.column(reference), &reference.column));
                select.projection.extend(entries);
                continue;
            }
            select.projection.push(match (item, self.renaming) {
                (sql::SelectItem::UnnamedExpr(expr), Some(Renaming::Column { old, .. }))
                    if column_name(&expr).as_deref() == Some(*old) =>
                {
                    sql::SelectItem::ExprWithAlias {
                        expr,
                        alias: written(old),
                    }
                }
                (item, _) => item,
            });
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut sql::TableFactor) -> ControlFlow<()> {
        let sql::TableFactor::Table { name, alias, .. } = factor else {
            return ControlFlow::Continue(());
        };
        let Some((relation, _, new)) = self.relation(name) else {
            return ControlFlow::Continue(());
        };
        // The columns are named with it.
        if alias.is_none() && relation.name != new {
            *alias = Some(sql::TableAlias {
                explicit: true,
                name: written(&relation.name),
                columns: Vec::new(),
                at: None,
            });
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &mut sql::ObjectName) -> ControlFlow<()> {
        if let Some((_, schema, relation)) = self.relation(name) {
            let (is_only, _) = forms::only(name);
            let mark = is_only.then(|| Marker::Only.ident(Span::empty()));
            let parts = mark.into_iter().chain([written(schema), written(relation)]);
            *name = sql::ObjectName::from(parts.collect::<Vec<Ident>>());
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut sql::Expr) -> ControlFlow<()> {
        let first = match expr {
            sql::Expr::Identifier(ident) => Some(&*ident),
            sql::Expr::CompoundIdentifier(parts) => parts.first(),
            _ => None,
        };
        let position = self.position(first);
        if let Some(reference) = position.and_then(|position| self.meanings.columns.get(&position)) {
            *expr = self.column(reference);
        }
        ControlFlow::Continue(())
    }
}

/// A name as it is written in a stored query; it stands nowhere.
pub fn written(name: &str) -> Ident {
    match quote_ident(name) == name {
        true => Ident::new(name),
        false => quoted_ident(name),
    }
}
