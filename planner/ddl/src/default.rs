//! Expressions as they are stored: resolved (see `bind::resolve`), and immutable where rows or index entries keep their values.

use planner_binder::immutable::is_immutable;
use planner_binder::inline::inline_expr;
use sqlparser::ast::Expr;

use super::Ddl;
use crate::bind::{Clock, Definition, Purpose, Site};
use crate::bound::ExprKind;
use crate::catalog::{Index, IndexSource, Relation};
use crate::{SqlError, SqlResult, SqlState, Type, parse, stored};

impl Ddl<'_> {
    /// A text as it is to be stored. One that does not bind stays as it is: the caller binds it for its purpose, and reports why.
    pub(super) fn resolved(&self, text: &str, site: Site<'_>) -> String {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        match Definition::bind(catalog, session, text, site) {
            Ok(definition) => definition.resolved(catalog, session, Clock::Frozen),
            Err(_) => text.to_owned(),
        }
    }

    /// The text that a default of a type is stored as.
    pub(super) fn default_text(&self, expression: &Expr, ty: Type) -> String {
        let text = self.resolved(&parse::print(expression), Site::Default(ty));
        let bound = self.expression_over(&Relation::system_placeholder(), &text, Purpose::Default);
        match bound.map(|bound| (bound.expr.kind, bound.expr.ty)) {
            Ok((ExprKind::Literal(value), own)) if value.is_null() && own == Type::new(ty.oid) => "NULL".to_owned(),
            _ => text,
        }
    }

    /// The text that an expression over a table's row is stored as.
    pub(super) fn text_over(&self, table: &Relation, expression: &Expr) -> String {
        let mut expression = expression.clone();
        stored::shorten(&mut expression, &table.name);
        self.resolved(&parse::print(&expression), Site::Row(table, None))
    }

    /// Resolves and checks a new generated column, once the table has all the columns that it may name.
    pub(super) fn resolve_generated(&self, table: &mut Relation, at: usize) -> SqlResult<()> {
        let column = &table.columns[at];
        let Some(text) = column.default.as_deref().filter(|_| column.generated) else {
            return Ok(());
        };
        let text = self.resolved(text, Site::Row(table, Some(column.ty)));
        self.check_immutable(
            table,
            &text,
            Purpose::Generated,
            "generation expression is not immutable",
        )?;
        table.columns[at].default = Some(text);
        Ok(())
    }

    /// Resolves anew the checks and indexes that read columns whose types have changed, as PostgreSQL does.
    pub(super) fn resolve_retyped(&self, table: &mut Relation, old: &Relation, columns: &[u16]) -> SqlResult<()> {
        let new = table.clone();
        for text in table.condition_and_key_texts_mut() {
            if columns.iter().any(|at| self.expression_uses(old, text, *at)) {
                let named = stored::with_routine_names(self.catalog(), text)?;
                *text = self.resolved(&named, Site::Row(&new, None));
            }
        }
        Ok(())
    }

    /// 42P17 unless the keys and the predicate of an index are immutable.
    pub(super) fn check_index_immutable(&self, table: &Relation, index: &Index) -> SqlResult<()> {
        if let Some(text) = &index.predicate {
            let message = "functions in index predicate must be marked IMMUTABLE";
            self.check_immutable(table, text, Purpose::IndexPredicate, message)?;
        }
        for key in &index.keys {
            if let IndexSource::Expression(text) = &key.source {
                let message = "functions in index expression must be marked IMMUTABLE";
                self.check_immutable(table, text, Purpose::Index, message)?;
            }
        }
        Ok(())
    }

    /// 42P17 with a message, unless an expression is immutable. A function of one expression counts as that expression.
    pub(super) fn check_immutable(
        &self,
        table: &Relation,
        text: &str,
        purpose: Purpose,
        message: &str,
    ) -> SqlResult<()> {
        let mut expr = self.expression_over(table, text, purpose)?.expr;
        inline_expr(&mut expr, &*self.context.session)?;
        match is_immutable(&expr) {
            true => Ok(()),
            false => Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)),
        }
    }
}
