//! Identifiers as names of objects.

use sqlparser::ast::Ident;

use crate::lexer::truncate_name;

/// The name that an identifier stands for: in lower case unless it is quoted, and cut to the longest name.
pub fn fold(ident: &Ident) -> String {
    match ident.quote_style {
        Some(_) => truncate_name(&ident.value).to_owned(),
        None => truncate_name(&ident.value.to_lowercase()).to_owned(),
    }
}
