//! Small trees around expressions that were parsed elsewhere, such as the arguments of EXECUTE. The expressions keep their spans.

use sqlparser::ast::{self, Expr, SelectItem, SetExpr};
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use crate::{SqlResult, Statement, lexer};

/// `(value)::type`, with the type as SQL text.
///
/// # Errors
/// 0A000 if the text is no type name.
pub fn cast_of(value: Expr, type_name: &str) -> SqlResult<Expr> {
    let text = format!("NULL::{type_name}");
    // The client did not write these tokens, so no error may point at them.
    let tokens = lexer::tokenize(&text)?.into_iter();
    let tokens = tokens.map(|lexeme| TokenWithSpan::new(lexeme.token.token, Span::empty()));
    let mut cast = crate::expression_of(&text, tokens.collect())?;
    match &mut cast {
        Expr::Cast { expr, .. } => **expr = Expr::Nested(Box::new(value)),
        _ => return Err(crate::SqlError::unsupported(format!("a cast to {type_name}"))),
    }
    Ok(cast)
}

/// `SELECT values`
pub fn select_of(values: Vec<Expr>) -> Statement {
    let dialect = crate::CambiumDialect::new();
    let tokens = [Token::make_keyword("SELECT"), Token::Mul]
        .map(TokenWithSpan::wrap)
        .into();
    let mut query = crate::parser(&dialect, tokens)
        .parse_query()
        .expect("`SELECT *` is a query");
    let SetExpr::Select(select) = &mut *query.body else {
        unreachable!("the query begins with SELECT")
    };
    select.projection = values.into_iter().map(SelectItem::UnnamedExpr).collect();
    Statement::Query(Box::new(ast::Statement::Query(query)))
}

/// The value of `SELECT value`.
pub fn only_value(statement: &Statement) -> Option<&Expr> {
    let ast::Statement::Query(query) = statement.tree()? else {
        return None;
    };
    match query.body.as_select()?.projection.as_slice() {
        [SelectItem::UnnamedExpr(value)] => Some(value),
        _ => None,
    }
}
