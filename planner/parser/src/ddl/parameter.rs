//! Storage parameters and other options in parentheses: `(fillfactor = 70, toast.autovacuum_enabled)`.

use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader};

/// `[namespace.]name [= value]`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// The part before the dot.
    pub namespace: Option<String>,
    /// The parameter's name.
    pub name: String,
    /// The value as text, without quotes.
    pub value: Option<String>,
}

impl Parameter {
    /// Returns the value; a parameter without one is `true`.
    pub fn text(&self) -> &str {
        self.value.as_deref().unwrap_or("true")
    }
}

impl Reader<'_, '_> {
    pub(super) fn parameter(&mut self) -> Parse<Parameter> {
        let first = self.ident()?.value;
        let (namespace, name) = match self.eat_token(&Token::Period) {
            true => (Some(first), self.ident()?.value),
            false => (None, first),
        };
        let value = self.eat_token(&Token::Eq).then(|| self.option_value()).transpose()?;
        Ok(Parameter { namespace, name, value })
    }
}
