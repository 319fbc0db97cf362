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

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use sqlparser::ast as sql;
use sqlparser::ast::{Ident, Spanned, VisitMut};

use crate::bound::{ColumnId, Expr, ExprKind, Rel};
use crate::catalog::Relation;
use crate::deparse::objects::quote_ident;
use crate::parse::forms;
use crate::parse::marker::quoted_ident;
use crate::types::oid;
use crate::{SqlError, SqlResult, Type, parse};

use super::Binder;
use super::position::Source;
use super::resolve::{Choices, Clock, Definition, Site};
use super::scope::ItemColumn;
use super::statement::BoundStatement;
use super::writer::Writer;
use crate::depth::Depth;

/// What the names of one text mean, by the character they begin at.
#[derive(Default)]
pub(super) struct Meanings {
    /// Names in FROM that are relations.
    pub(super) relations: HashMap<u32, u32>,
    pub(super) columns: HashMap<u32, Reference>,
    /// What `*` and `t.*` stand for.
    pub(super) stars: HashMap<u32, Vec<Reference>>,
    /// Columns that joins merge: relation and attnum.
    merged: Vec<(u32, i16)>,
    /// What clauses were given: entries of select lists, conditions, keys.
    exprs: HashMap<u32, Expr>,
    /// The fields that the star of `(row).*` stands for.
    pub(super) field_stars: HashMap<u32, Vec<String>>,
    /// The row type that the field in `(row).field` is of.
    pub(super) fields: HashMap<u32, u32>,
    /// The columns that a NATURAL join merges, by where its right side begins.
    pub(super) naturals: HashMap<u32, Vec<Arc<str>>>,
    /// Tables whose primary key is grouped by, and determines other columns that are used.
    pub(super) keyed_tables: BTreeSet<u32>,
    pub(super) choices: Choices,
}

/// A column, as the query can name it.
#[derive(Clone)]
pub(super) struct Reference {
    /// The FROM item that has it; none where its name alone is enough.
    pub(super) item: Option<Arc<str>>,
    pub(super) column: Arc<str>,
    /// The relation, if it is a column of one under its own name.
    pub(super) of: Option<u32>,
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
        let written = parse::print(&self.written(query, &meanings, None));
        // Binding the printed query also proves that the view can be read.
        let definition =
            Definition::bind(self.catalog, self.session, &written, Site::Query(None)).map_err(|error| {
                SqlError::unsupported("storing this query")
                    .detail(format!("Read back, it gives: {}", error.fields().message))
            })?;
        let text = definition.resolved(self.catalog, self.session, Clock::Frozen);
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
        Depth::of_definition(view.view.as_deref().unwrap_or_default()).run(|| {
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
            Ok(Some(parse::print(&self.written(&query, &meanings, Some(renaming)))))
        })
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
        let mut meanings = self.meanings.take().unwrap_or_default();
        self.views.pop();
        // An untyped literal gets its type later, from the other branches of a UNION or the other rows of VALUES.
        for expr in meanings.exprs.values_mut().filter(|expr| expr.ty.oid == oid::UNKNOWN) {
            match meanings.choices.literal(expr.position) {
                Some((value, ty)) => (expr.kind, expr.ty) = (ExprKind::Literal(value.clone()), *ty),
                None => expr.ty = Type::TEXT,
            }
        }
        Some(ShownQuery {
            query: sql::Query::clone(query),
            rel: bound.ok()?.rel,
            meanings,
            source: self.source.clone(),
        })
    }

    pub(super) fn written(
        &self,
        query: &sql::Query,
        meanings: &Meanings,
        renaming: Option<&Renaming<'_>>,
    ) -> sql::Query {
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
        if let (Some(position), Some(meanings)) = (self.start(written), &mut self.meanings) {
            meanings.exprs.insert(position, bound.clone());
        }
    }

    /// Notes the columns that the star in `ROW(t.*)` stands for.
    pub(super) fn mean_row_star(&mut self, parts: &[Ident]) {
        let ([first, ..], Some((table, schema)), Some(_)) = (parts, parts.split_last(), &self.meanings) else {
            return;
        };
        let schema = schema.last().map(|schema| schema.value.as_str());
        if let Ok(Some(found)) = self.find_relation(schema, &table.value, None) {
            let columns = self.scopes[found.level].items[found.item].columns.clone();
            self.mean_star(self.at(first.span), found.level, &columns);
        }
    }

    /// Notes the fields that the star in `(row).*` stands for, if their names tell them apart.
    pub(super) fn mean_fields(&mut self, star: Option<&sql::AccessExpr>, fields: &[(String, Type)]) {
        let Some(sql::AccessExpr::Dot(sql::Expr::Identifier(star))) = star else {
            return;
        };
        if let (Some(position), Some(meanings)) = (self.at(star.span), &mut self.meanings) {
            let names: Vec<String> = fields.iter().map(|(name, _)| name.clone()).collect();
            if names.iter().collect::<BTreeSet<_>>().len() == names.len() {
                meanings.field_stars.insert(position, names);
            }
        }
    }

    /// Notes the row type that a field is taken from.
    pub(super) fn mean_field(&mut self, field: &Ident, row: Type) {
        if let (Some(position), Some(meanings)) = (self.at(field.span), &mut self.meanings) {
            meanings.fields.insert(position, row.oid);
        }
    }

    /// Notes the columns that the sides of a NATURAL join have in common.
    pub(super) fn mean_natural(&mut self, join: &sql::Join, left: &[ItemColumn], right: &[ItemColumn]) {
        if self.meanings.is_none() {
            return;
        }
        if let (Some(position), Some(meanings)) = (self.at(join.relation.span()), &mut self.meanings) {
            let names = left.iter().map(|column| column.name.clone());
            let common = names.filter(|name| right.iter().any(|other| other.name == *name));
            meanings.naturals.insert(position, common.collect());
        }
    }

    /// Notes that a column is used because its table's primary key is grouped by.
    pub(super) fn mean_keyed(&mut self, column: ColumnId) {
        let (table, _) = self.facts(column).origin;
        if let Some(meanings) = self.meanings.as_mut().filter(|_| !self.source.is_hidden()) {
            meanings.keyed_tables.insert(table);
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

/// A name as it is written in a stored query; it stands nowhere.
pub fn written(name: &str) -> Ident {
    match quote_ident(name) == name {
        true => Ident::new(name),
        false => quoted_ident(name),
    }
}
