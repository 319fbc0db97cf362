//! PostgreSQL 15's keywords, as its `pg_get_keywords()` lists them.

use std::collections::HashMap;
use std::sync::LazyLock;

/// Every keyword as `word:category`, with `-` after those that cannot be a bare label.
const LIST: &str = include_str!("keywords.txt");

/// A keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keyword {
    /// The word in lower case.
    pub word: &'static str,
    /// What it may name without quotes.
    pub category: Category,
    /// Whether it can be a column label without AS.
    pub is_bare_label: bool,
}

/// What a keyword may name without quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Category {
    /// Anything.
    Unreserved,
    /// Anything but a function or a type.
    ColumnName,
    /// Only a function or a type.
    TypeOrFunctionName,
    /// Nothing.
    Reserved,
}

impl Category {
    const ALL: [Category; 4] = [
        Self::Unreserved,
        Self::ColumnName,
        Self::TypeOrFunctionName,
        Self::Reserved,
    ];

    /// Its letter in `pg_get_keywords()`.
    pub fn code(self) -> char {
        match self {
            Self::Unreserved => 'U',
            Self::ColumnName => 'C',
            Self::TypeOrFunctionName => 'T',
            Self::Reserved => 'R',
        }
    }
}

/// Every keyword, in alphabetical order.
pub fn all() -> impl Iterator<Item = Keyword> {
    LIST.split_ascii_whitespace().map(|entry| {
        let (word, rest) = entry.split_once(':').expect("every entry has a colon");
        let category = Category::ALL
            .into_iter()
            .find(|category| rest.starts_with(category.code()));
        Keyword {
            word,
            category: category.expect("every entry has a category"),
            is_bare_label: !rest.ends_with('-'),
        }
    })
}

/// The keyword that a word in lower case is.
pub fn find(word: &str) -> Option<Keyword> {
    static BY_WORD: LazyLock<HashMap<&str, Keyword>> =
        LazyLock::new(|| all().map(|keyword| (keyword.word, keyword)).collect());
    BY_WORD.get(word).copied()
}

/// Whether a word in lower case needs quotes to name a column or a table.
pub fn is_reserved(word: &str) -> bool {
    find(word).is_some_and(|keyword| matches!(keyword.category, Category::TypeOrFunctionName | Category::Reserved))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `SELECT catcode, count(*) FROM pg_get_keywords() GROUP BY 1` on PostgreSQL 15.
    #[test]
    fn categories_have_postgresqls_sizes() {
        let sizes = Category::ALL.map(|category| all().filter(|keyword| keyword.category == category).count());
        assert_eq!(sizes, [309, 51, 23, 77]);
        assert!(all().map(|keyword| keyword.word).is_sorted());
    }

    #[test]
    fn only_some_keywords_are_reserved() {
        assert!(is_reserved("select") && is_reserved("isnull"));
        assert!(!is_reserved("between") && !is_reserved("abort") && !is_reserved("system_user"));
    }
}
