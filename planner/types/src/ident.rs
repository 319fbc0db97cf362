//! Identifiers in text: quoting them, and reading them back.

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

/// The quoted identifier that a text begins with, and what follows it.
pub(crate) fn take_quoted(text: &str) -> Option<(String, &str)> {
    let mut rest = text.strip_prefix('"')?;
    let mut name = String::new();
    loop {
        let (part, after) = rest.split_once('"')?;
        name.push_str(part);
        match after.strip_prefix('"') {
            Some(more) => rest = more,
            None => return Some((name, after)),
        }
        name.push('"');
    }
}

/// The identifier that a text begins with, unquoted or folded, and what follows it.
pub(crate) fn take(text: &str) -> (String, &str) {
    take_quoted(text).unwrap_or_else(|| {
        let end = text.find(|c: char| c == '.' || c.is_whitespace());
        let (name, rest) = text.split_at(end.unwrap_or(text.len()));
        (name.to_ascii_lowercase(), rest)
    })
}

/// The schema of a qualified name, if it has one, and the text after the dot.
pub(crate) fn split_schema(text: &str) -> (Option<String>, &str) {
    let (first, rest) = take(text.trim());
    match rest.trim_start().strip_prefix('.') {
        Some(name) => (Some(first), name.trim_start()),
        None => (None, text.trim()),
    }
}

/// A name without `pg_catalog.`, however that is spelled.
pub(crate) fn without_catalog(text: &str) -> &str {
    match split_schema(text) {
        (Some(schema), name) if schema == "pg_catalog" => name,
        _ => text.trim(),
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
