//! Writer: puts what the names of a query mean (see `meaning`) into its syntax tree.

use std::ops::ControlFlow;

use sqlparser::ast as sql;
use sqlparser::ast::{Ident, Spanned, VisitorMut};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::meaning::{Meanings, Reference, Renaming, written};
use super::target::column_name;
use crate::catalog::Relation;
use crate::parse::forms;
use crate::parse::marker::{Marker, quoted_ident};

/// Writes meanings into a query.
pub(super) struct Writer<'a, 'b> {
    pub binder: &'a Binder<'b>,
    pub meanings: &'a Meanings,
    pub renaming: Option<&'a Renaming<'a>>,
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

    /// The fields that `(row).*` stands for, each with its name.
    fn field_star(&self, expr: &sql::Expr) -> Option<Vec<(sql::Expr, &str)>> {
        let sql::Expr::CompoundFieldAccess { root, access_chain } = expr else {
            return None;
        };
        let (sql::AccessExpr::Dot(sql::Expr::Identifier(star)), before) = access_chain.split_last()? else {
            return None;
        };
        let names = self.meanings.field_stars.get(&self.position(Some(star))?)?;
        let field = |name: &str| {
            let last = sql::AccessExpr::Dot(sql::Expr::Identifier(written(name)));
            sql::Expr::CompoundFieldAccess {
                root: root.clone(),
                access_chain: before.iter().cloned().chain([last]).collect(),
            }
        };
        Some(names.iter().map(|name| (field(name), name.as_str())).collect())
    }

    /// The values that an argument of `ROW(…)` stands for, if it is a star.
    fn row_star(&self, arg: &sql::FunctionArg) -> Option<Vec<sql::Expr>> {
        use sql::FunctionArgExpr as A;
        match arg {
            sql::FunctionArg::Unnamed(A::QualifiedWildcard(name) | A::Expr(sql::Expr::QualifiedWildcard(name, _))) => {
                let references = self.meanings.stars.get(&self.position(name.0.first()?.as_ident())?)?;
                Some(references.iter().map(|reference| self.column(reference)).collect())
            }
            sql::FunctionArg::Unnamed(A::Expr(expr)) => {
                Some(self.field_star(expr)?.into_iter().map(|(field, _)| field).collect())
            }
            _ => None,
        }
    }

    /// Gives NATURAL joins their list of columns, which columns added later do not join.
    fn joins(&self, table: &mut sql::TableWithJoins) {
        use sql::JoinOperator as J;
        for join in &mut table.joins {
            let (J::Join(constraint)
            | J::Inner(constraint)
            | J::Left(constraint)
            | J::LeftOuter(constraint)
            | J::Right(constraint)
            | J::RightOuter(constraint)
            | J::FullOuter(constraint)) = &mut join.join_operator
            else {
                continue;
            };
            if *constraint != sql::JoinConstraint::Natural {
                continue;
            }
            let position = self.binder.at(join.relation.span());
            match position.and_then(|position| self.meanings.naturals.get(&position)) {
                None => {}
                Some(names) if names.is_empty() => {
                    *constraint = sql::JoinConstraint::On(sql::Expr::value(sql::Value::Boolean(true)));
                }
                Some(names) => {
                    let names = names.iter().map(|name| sql::ObjectName::from(vec![written(name)]));
                    *constraint = sql::JoinConstraint::Using(names.collect());
                }
            }
        }
    }

    /// Replaces aliases in GROUP BY by positions: a column that is added later would be preferred to an alias of its name.
    fn group_by_positions(&self, select: &mut sql::Select) {
        let sql::GroupByExpr::Expressions(keys, _) = &mut select.group_by else {
            return;
        };
        for key in keys {
            let sql::Expr::Identifier(name) = &*key else { continue };
            let position = self.position(Some(name));
            if position.is_none_or(|at| self.meanings.columns.contains_key(&at)) {
                continue;
            }
            let has_alias = |item: &sql::SelectItem| match item {
                sql::SelectItem::ExprWithAlias { alias, .. } => alias.value == name.value,
                _ => false,
            };
            if let Some(at) = select.projection.iter().position(has_alias) {
                *key = sql::Expr::value(sql::Value::Number((at + 1).to_string(), false));
            }
        }
    }

    /// Gives the field in `(row).field` its new name.
    fn rename_fields(&self, chain: &mut [sql::AccessExpr]) {
        let Some(Renaming::Column { of, old, new }) = self.renaming else {
            return;
        };
        for access in chain {
            if let sql::AccessExpr::Dot(sql::Expr::Identifier(field)) = access
                && field.value == *old
                && let Some(row) = self.position(Some(field)).and_then(|at| self.meanings.fields.get(&at))
                && of.contains(row)
            {
                *field = written(new);
            }
        }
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
        select.from.iter_mut().for_each(|table| self.joins(table));
        let items = std::mem::take(&mut select.projection);
        for item in items {
            if let sql::SelectItem::UnnamedExpr(expr) | sql::SelectItem::ExprWithAlias { expr, .. } = &item
                && let Some(fields) = self.field_star(expr)
            {
                let entries = fields.into_iter().map(|(field, name)| self.entry(field, name));
                select.projection.extend(entries);
                continue;
            }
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
        self.group_by_positions(select);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut sql::TableFactor) -> ControlFlow<()> {
        match factor {
            sql::TableFactor::NestedJoin { table_with_joins, .. } => self.joins(table_with_joins),
            sql::TableFactor::UNNEST {
                alias,
                array_exprs,
                with_ordinality,
                ..
            } if array_exprs.len() == 1 => *factor = unnest_call(array_exprs, alias.take(), *with_ordinality),
            _ => {}
        }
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
        match expr {
            sql::Expr::CompoundFieldAccess { root, access_chain } => {
                // `t.a[1]` arrives as the field a of t, and the whole name is about to take the place of t.
                if let sql::Expr::Identifier(first) = &**root
                    && self
                        .position(Some(first))
                        .is_some_and(|at| self.meanings.columns.contains_key(&at))
                {
                    let is_name =
                        |access: &&sql::AccessExpr| matches!(access, sql::AccessExpr::Dot(sql::Expr::Identifier(_)));
                    let count = access_chain.iter().take_while(is_name).count();
                    access_chain.drain(..count);
                }
                self.rename_fields(access_chain);
            }
            sql::Expr::Function(sql::Function {
                args: sql::FunctionArguments::List(list),
                ..
            }) => {
                for arg in std::mem::take(&mut list.args) {
                    match self.row_star(&arg) {
                        Some(values) => list.args.extend(values.into_iter().map(argument)),
                        None => list.args.push(arg),
                    }
                }
            }
            _ => {}
        }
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

fn argument(value: sql::Expr) -> sql::FunctionArg {
    sql::FunctionArg::Unnamed(sql::FunctionArgExpr::Expr(value))
}

/// UNNEST in FROM as a plain call, whose name can be resolved like any other.
fn unnest_call(arrays: &[sql::Expr], alias: Option<sql::TableAlias>, with_ordinality: bool) -> sql::TableFactor {
    sql::TableFactor::Table {
        name: sql::ObjectName::from(vec![quoted_ident("unnest")]),
        alias,
        args: Some(sql::TableFunctionArgs {
            args: arrays.iter().cloned().map(argument).collect(),
            settings: None,
        }),
        with_hints: Vec::new(),
        version: None,
        with_ordinality,
        partitions: Vec::new(),
        json_path: None,
        sample: None,
        index_hints: Vec::new(),
    }
}
