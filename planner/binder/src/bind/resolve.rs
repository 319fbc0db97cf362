//! Resolve: the text of a definition, rewritten so that it means the same in every session and at any later time.
//!
//! A definition is bound when it is made. What binding chose is written into the text that the catalog keeps:
//!
//! ```text
//!   lower(name)         pg_catalog."lower"(name)                   no user's function can take its place
//!   fee(total)          Routine(16400).fee(total)                  that function, whatever it is renamed to
//!   at > '1/2/2025'     at > CAST('2025-01-31 15:00:00+00' AS …)   read with the maker's TimeZone and DateStyle
//!   nextval('s')        nextval('16402'::regclass)                 that object, whatever it is renamed to
//!   x::mood             x::public.mood
//! ```
//! Queries also get their relations, columns and stars written out (see `meaning`). Operators and casts are all built in, and
//! follow from the types of their operands.
//!
//! Invariants
//!  STORED1  Binding a resolved text reads neither `search_path`, nor a format setting, nor the clock.
//!  STORED2  Resolving a resolved text does not change it.
//!
//! Not chosen: storing the bound tree, which would make the binder's types a stored format. Nor a binder mode for stored text,
//! which every reader of the catalog would have to remember.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use sqlparser::ast::{self as sql, Ident, VisitMut, VisitorMut};
use sqlparser::tokenizer::Span;
use storage::Datum;

use super::meaning::Meanings;
use super::position::Source;
use super::{Binder, Purpose, Renaming};
use crate::bound::{Expr, ExprKind};
use crate::catalog::{Catalog, FIRST_USER_OID, Relation, Routine};
use crate::depth::Depth;
use crate::eval::SessionView;
use crate::functions::Function;
use crate::parse::forms::call_of;
use crate::parse::marker::{Marker, quoted_ident};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type, parse, stored};

/// Where a stored text stands, which decides what it is bound over.
#[derive(Clone, Copy)]
pub enum Site<'a> {
    /// An expression over a table's row, and the type it is assigned to, if any.
    Row(&'a Relation, Option<Type>),
    /// A default of this type.
    Default(Type),
    /// The query of a view; `None` while the view is being made.
    Query(Option<&'a Relation>),
    /// The expression after a function's RETURN.
    Return(&'a Routine),
    /// WHEN of a trigger on this table.
    When(&'a Relation),
}

/// What happens to `'now'`, `'today'`, `'tomorrow'` and `'yesterday'`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Clock {
    /// They become the moment they mean now, as in PostgreSQL.
    Frozen,
    /// They are read at every use, as they were by the version that stored the text.
    Running,
}

/// What binding chose for the calls and literals of a text, by the character they begin at.
#[derive(Default)]
pub(super) struct Choices {
    calls: HashMap<u32, Callee>,
    /// `None` for a literal that was read as two different values, like the first operand of BETWEEN may be.
    literals: HashMap<u32, Option<(Datum, Type)>>,
}

#[derive(Clone, Copy)]
enum Callee {
    BuiltIn,
    Routine(u32),
}

impl Choices {
    /// The value that the untyped literal at a position got.
    pub(super) fn literal(&self, position: Option<u32>) -> Option<&(Datum, Type)> {
        self.literals.get(&position?)?.as_ref()
    }
}

/// A stored text, parsed and bound.
pub struct Definition {
    text: String,
    tree: Tree,
    source: Source,
    meanings: Box<Meanings>,
}

#[derive(Clone, PartialEq)]
enum Tree {
    Expr(Box<sql::Expr>),
    Query(Box<sql::Query>),
    /// `SELECT expression`
    Return(Box<sql::Query>),
}

impl Definition {
    /// Binds a text as a session reads it.
    ///
    /// # Errors
    /// What parsing and binding report, with positions in `text`.
    pub fn bind(catalog: &Catalog, session: &dyn SessionView, text: &str, site: Site<'_>) -> SqlResult<Definition> {
        Depth::of_definition(text).run(|| {
            let arguments = match site {
                Site::Return(routine) => routine.input_types(),
                Site::Row(..) | Site::Default(_) | Site::Query(_) | Site::When(_) => Vec::new(),
            };
            let mut binder = Binder::new(catalog, session, &arguments);
            binder.meanings = Some(Box::default());
            let tree = binder.bind_site(text, site)?;
            Ok(Definition {
                text: text.to_owned(),
                tree,
                meanings: binder.meanings.take().unwrap_or_default(),
                source: binder.source,
            })
        })
    }

    /// The text to store. Enum labels are written as `session` sees them.
    pub fn resolved(&self, catalog: &Catalog, session: &dyn SessionView, clock: Clock) -> String {
        Depth::of_definition(&self.text).run(|| {
            let mut resolver = Resolver {
                session,
                source: &self.source,
                choices: &self.meanings.choices,
                clock,
                typed: HashSet::new(),
            };
            let mut tree = self.tree.clone();
            match &mut tree {
                Tree::Expr(expr) => {
                    let _ = expr.visit(&mut resolver);
                    stored::qualify(catalog, session, expr);
                }
                Tree::Query(query) | Tree::Return(query) => {
                    **query = self.written(catalog, session, query, None);
                    let _ = query.visit(&mut resolver);
                    stored::qualify(catalog, session, query);
                }
            }
            self.text_of(&tree)
        })
    }

    /// The text after a relation or a column is renamed, which `catalog` does not know yet.
    pub fn renamed(&self, catalog: &Catalog, session: &dyn SessionView, renaming: &Renaming<'_>) -> String {
        Depth::of_definition(&self.text).run(|| {
            let mut tree = self.tree.clone();
            if let Tree::Query(query) | Tree::Return(query) = &mut tree {
                **query = self.written(catalog, session, query, Some(renaming));
            }
            self.text_of(&tree)
        })
    }

    fn written(
        &self,
        catalog: &Catalog,
        session: &dyn SessionView,
        query: &sql::Query,
        renaming: Option<&Renaming<'_>>,
    ) -> sql::Query {
        let mut binder = Binder::new(catalog, session, &[]);
        binder.source = self.source.clone();
        binder.written(query, &self.meanings, renaming)
    }

    fn text_of(&self, tree: &Tree) -> String {
        if *tree == self.tree {
            return self.text.clone();
        }
        match tree {
            Tree::Expr(expr) => parse::print(expr),
            Tree::Query(query) => parse::print(query),
            Tree::Return(query) => match query.body.as_select().map(|select| select.projection.as_slice()) {
                Some([sql::SelectItem::UnnamedExpr(expr) | sql::SelectItem::ExprWithAlias { expr, .. }]) => {
                    parse::print(expr)
                }
                _ => self.text.clone(),
            },
        }
    }

    /// The tables whose primary key lets it use columns that it does not group by.
    pub fn keyed_tables(&self) -> &BTreeSet<u32> {
        &self.meanings.keyed_tables
    }
}

impl Binder<'_> {
    fn bind_site(&mut self, text: &str, site: Site<'_>) -> SqlResult<Tree> {
        let (table, target) = match site {
            Site::Row(table, target) => (table.clone(), target),
            Site::Default(ty) => (Relation::system_placeholder(), Some(ty)),
            Site::Query(view) => {
                let (statement, query) = one_query(text)?;
                self.source = Source::statement(statement.text, 0);
                self.home_schema = view.map(|view| view.schema);
                self.views.extend(view.map(|view| view.id));
                self.bind_subquery(&query)?;
                return Ok(Tree::Query(query));
            }
            Site::When(table) => {
                let expr = parse::parse_expression(text)?;
                self.bind_trigger_condition(&Arc::new(table.clone()), &expr, Some((&text.into(), 0)))?;
                return Ok(Tree::Expr(Box::new(expr)));
            }
            Site::Return(routine) => {
                let (statement, query) = one_query(&format!("SELECT {text}"))?;
                self.bind_routine(routine, &statement, None, Some(0))?;
                return Ok(Tree::Return(query));
            }
        };
        let expr = parse::parse_expression(text)?;
        self.bind_ast_over(&Arc::new(table), &expr, &text.into(), 0, Purpose::Using, target)?;
        Ok(Tree::Expr(Box::new(expr)))
    }

    /// Notes the function that a call means; `None` is a cast written as a call.
    pub(super) fn mean_call(&mut self, position: Option<u32>, function: Option<&Function>) {
        if let (Some(position), Some(meanings)) = (position, &mut self.meanings) {
            let routine = function.filter(|function| function.is_routine());
            let callee = routine.map_or(Callee::BuiltIn, |routine| Callee::Routine(routine.oid));
            meanings.choices.calls.insert(position, callee);
        }
    }

    /// Notes the value that an untyped literal got.
    pub(super) fn mean_literal(&mut self, literal: &Expr) {
        let (Some(position), Some(meanings), ExprKind::Literal(value)) =
            (literal.position, &mut self.meanings, &literal.kind)
        else {
            return;
        };
        let entry = meanings.choices.literals.entry(position);
        let known = entry.or_insert_with(|| Some((value.clone(), literal.ty)));
        known.take_if(|(_, ty)| ty.oid != literal.ty.oid);
    }
}

fn one_query(text: &str) -> SqlResult<(parse::Parsed, Box<sql::Query>)> {
    if let Some(statement) = parse::parse(text)?.pop()
        && let Some(sql::Statement::Query(query)) = statement.ast.tree()
    {
        let query = query.clone();
        return Ok((statement, query));
    }
    Err(SqlError::new(SqlState::DATA_CORRUPTED, "a stored query is not a query"))
}

/// Why the text of a type's values may mean another value later.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// It depends on TimeZone, DateStyle, IntervalStyle or the clock.
    Temporal,
    /// It is the name of an object.
    Name,
    /// It has enum labels, or fields that may be of the other kinds.
    UserDefined,
}

fn reading_of(ty: Type) -> Option<Reading> {
    match types::element_of(ty.oid).unwrap_or(ty.oid) {
        oid::DATE | oid::TIME | oid::TIMETZ | oid::TIMESTAMP | oid::TIMESTAMPTZ | oid::INTERVAL => {
            Some(Reading::Temporal)
        }
        element if types::reg::is_reg(element) => Some(Reading::Name),
        element => (element >= FIRST_USER_OID).then_some(Reading::UserDefined),
    }
}

/// Writes choices into a tree.
struct Resolver<'a> {
    session: &'a dyn SessionView,
    source: &'a Source,
    choices: &'a Choices,
    clock: Clock,
    /// Positions of literals that have their type written beside them.
    typed: HashSet<u32>,
}

impl Resolver<'_> {
    fn position(&self, span: Span) -> Option<u32> {
        self.source.position(span.start)
    }

    fn call(&self, name: &mut sql::ObjectName) {
        let (Some(first), Some(last)) = (
            name.0.first().and_then(|part| part.as_ident()),
            name.0.last().and_then(|part| part.as_ident()),
        ) else {
            return;
        };
        let schema = match self.position(first.span).and_then(|at| self.choices.calls.get(&at)) {
            None => return,
            Some(Callee::BuiltIn) => Ident::new("pg_catalog"),
            Some(Callee::Routine(id)) => Marker::Routine(*id).ident(Span::empty()),
        };
        *name = sql::ObjectName::from(vec![schema, quoted_ident(&last.value)]);
    }

    /// `t.f` or `(row).f` as a call, if f is a function. Its name keeps the position that the choice is noted at.
    fn as_call(&self, expr: &sql::Expr) -> Option<sql::Expr> {
        let is_called = |name: &Ident| {
            self.position(name.span)
                .is_some_and(|at| self.choices.calls.contains_key(&at))
        };
        match expr {
            sql::Expr::CompoundIdentifier(parts) if is_called(parts.first()?) => {
                let (name, table) = parts.split_last()?;
                let star = sql::helpers::attached_token::AttachedToken::empty();
                let row = sql::Expr::QualifiedWildcard(sql::ObjectName::from(table.to_vec()), star);
                Some(call_of(
                    Ident {
                        span: parts[0].span,
                        ..name.clone()
                    },
                    vec![row],
                ))
            }
            sql::Expr::CompoundFieldAccess { root, access_chain } => {
                let (at, name) = access_chain
                    .iter()
                    .enumerate()
                    .rev()
                    .find_map(|(at, access)| match access {
                        sql::AccessExpr::Dot(sql::Expr::Identifier(name)) if is_called(name) => Some((at, name)),
                        _ => None,
                    })?;
                let access = |root: sql::Expr, chain: &[sql::AccessExpr]| match chain {
                    [] => root,
                    _ => sql::Expr::CompoundFieldAccess {
                        root: Box::new(root),
                        access_chain: chain.to_vec(),
                    },
                };
                let call = call_of(name.clone(), vec![access(sql::Expr::clone(root), &access_chain[..at])]);
                Some(access(sql::Expr::Nested(Box::new(call)), &access_chain[at + 1..]))
            }
            _ => None,
        }
    }

    /// Whether a call is `nextval('s')`, which stays as serial columns store it. Nothing can shadow it: its argument has exactly
    /// the type of the built-in function's.
    fn is_next_value(&self, function: &sql::Function) -> bool {
        let sql::FunctionArguments::List(list) = &function.args else {
            return false;
        };
        let argument = match list.args.as_slice() {
            [sql::FunctionArg::Unnamed(sql::FunctionArgExpr::Expr(argument))] => argument,
            _ => return false,
        };
        let literal = match argument {
            sql::Expr::Cast {
                expr,
                data_type: sql::DataType::Regclass,
                ..
            } => bare_literal(expr),
            other => bare_literal(other),
        };
        let literal = literal.and_then(|literal| self.unsettled(literal));
        function.name.to_string() == "nextval" && literal.is_some_and(|(_, ty, _)| ty.oid == oid::REGCLASS)
    }

    /// A string literal whose text may mean another value later: its value, its type, and why.
    fn unsettled(&self, literal: &sql::ValueWithSpan) -> Option<(&Datum, Type, Reading)> {
        let (value, ty) = self.choices.literal(self.position(literal.span))?;
        let reading = reading_of(*ty).filter(|_| !value.is_null())?;
        Some((value, *ty, reading))
    }

    fn is_running(&self, literal: &sql::ValueWithSpan, reading: Reading) -> bool {
        let text = literal.to_string().to_ascii_lowercase();
        let words = ["now", "today", "tomorrow", "yesterday"];
        self.clock == Clock::Running && reading == Reading::Temporal && words.iter().any(|word| text.contains(word))
    }

    /// A literal with its type, which it keeps if a column that it is compared with gets another one.
    fn with_type(&self, literal: &sql::ValueWithSpan) -> Option<sql::Expr> {
        let (_, ty, reading) = self.unsettled(literal)?;
        let value = sql::Expr::Value(literal.clone());
        if self.is_running(literal, reading) {
            return cast(cast(value, Type::TEXT, sql::CastKind::Cast)?, ty, sql::CastKind::Cast);
        }
        match reading {
            _ if self.typed.contains(&self.position(literal.span)?) => None,
            // sqlparser reads no `::` after a string that is the bound of a window frame.
            Reading::Temporal => cast(value, ty, sql::CastKind::Cast),
            Reading::Name => cast(value, ty, sql::CastKind::DoubleColon),
            Reading::UserDefined => None,
        }
    }
}

impl VisitorMut for Resolver<'_> {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut sql::Select) -> ControlFlow<()> {
        // A cast would give the column its type's name.
        for item in &mut select.projection {
            if let sql::SelectItem::UnnamedExpr(expr) = item
                && bare_literal(expr).is_some_and(|literal| self.with_type(literal).is_some())
            {
                *item = sql::SelectItem::ExprWithAlias {
                    expr: expr.clone(),
                    alias: quoted_ident("?column?"),
                };
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut sql::TableFactor) -> ControlFlow<()> {
        if let sql::TableFactor::Table {
            name, args: Some(_), ..
        }
        | sql::TableFactor::Function { name, .. } = factor
        {
            self.call(name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut sql::Expr) -> ControlFlow<()> {
        if let Some(call) = self.as_call(expr) {
            *expr = call;
        }
        if let sql::Expr::TypedString(typed) = expr
            && let Some((.., reading)) = self.unsettled(&typed.value)
            && (reading == Reading::Name || self.is_running(&typed.value, reading))
        {
            *expr = sql::Expr::Cast {
                kind: sql::CastKind::DoubleColon,
                expr: Box::new(sql::Expr::Value(typed.value.clone())),
                data_type: typed.data_type.clone(),
                format: None,
            };
        }
        let (operand, is_built_in) = match expr {
            // CURRENT_USER and its like are keywords.
            sql::Expr::Function(function) if function.args != sql::FunctionArguments::None => {
                if !self.is_next_value(function) {
                    self.call(&mut function.name);
                }
                return ControlFlow::Continue(());
            }
            sql::Expr::Cast {
                expr: operand,
                data_type,
                ..
            } => (operand, stored::name_type(data_type).is_some()),
            sql::Expr::Interval(interval) => (&mut interval.value, false),
            _ => return ControlFlow::Continue(()),
        };
        // An OID is shown as a name again only right under a cast to a reg* type, which a domain over one is not.
        if let sql::Expr::Value(literal) = &**operand
            && let Some((.., reading)) = self.unsettled(literal)
            && (is_built_in || reading != Reading::Name)
        {
            self.typed.extend(self.source.position(literal.span.start));
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_value(&mut self, literal: &mut sql::ValueWithSpan) -> ControlFlow<()> {
        if let Some((value, ty, reading)) = self.unsettled(literal)
            && !self.is_running(literal, reading)
            && let Ok(text) = stored::value_text(ty, value, self.session)
        {
            literal.value = sql::Value::SingleQuotedString(text);
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut sql::Expr) -> ControlFlow<()> {
        if let sql::Expr::Value(literal) = expr
            && let Some(typed) = self.with_type(literal)
        {
            *expr = typed;
        }
        ControlFlow::Continue(())
    }
}

/// The literal behind parentheses.
fn bare_literal(expr: &sql::Expr) -> Option<&sql::ValueWithSpan> {
    match expr {
        sql::Expr::Value(literal) => Some(literal),
        sql::Expr::Nested(inner) => bare_literal(inner),
        _ => None,
    }
}

/// A cast to a built-in type, without its modifier.
fn cast(value: sql::Expr, ty: Type, kind: sql::CastKind) -> Option<sql::Expr> {
    match parse::cast_of(value.clone(), &types::format_type(Type::new(ty.oid))).ok()? {
        sql::Expr::Cast { data_type, format, .. } => Some(sql::Expr::Cast {
            kind,
            expr: Box::new(value),
            data_type,
            format,
        }),
        _ => None,
    }
}
