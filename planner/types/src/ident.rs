//! Quoting of identifiers.

use crate::keywords::{self, Category};

/// An identifier, quoted if it must be.
pub fn quote_ident(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_lowercase() || c == '_')
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
        && keywords::find(name).is_none_or(|keyword| keyword.category == Category::Unreserved);
    if is_plain {
        name.to_string()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

#[cfg(test)]
mod tests {
    use super::quote_ident;

    #[test]
    fn names_are_quoted_as_postgresql_quotes_them() {
        for name in ["t", "_t1", "abort", "json_table"] {
            assert_eq!(quote_ident(name), name);
        }
        for name in ["", "T", "1t", "a$", "é", "select", "left", "between", "xmltable"] {
            assert_eq!(quote_ident(name), format!("\"{name}\""));
        }
        assert_eq!(quote_ident("a\"b"), "\"a\"\"b\"");
    }
}
