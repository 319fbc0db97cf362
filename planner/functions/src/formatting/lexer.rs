//! The lexical rules that all templates share: letter case of patterns, quotes and backslashes.

/// How a pattern was spelled, which is also how its words are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// `MONTH`
    Upper,
    /// `Month`
    Title,
    /// `month`
    Lower,
}

impl Case {
    /// The characters of an ASCII word in this case.
    pub fn apply(self, word: &str) -> impl Iterator<Item = char> {
        word.char_indices().map(move |(at, c)| match (self, at) {
            (Case::Upper, _) | (Case::Title, 0) => c.to_ascii_uppercase(),
            (Case::Title | Case::Lower, _) => c.to_ascii_lowercase(),
        })
    }
}

/// The cases in which most patterns can be spelled.
pub const UNIFORM: &[Case] = &[Case::Upper, Case::Lower];

/// The unread rest of a template.
pub struct Lexer<'a>(pub &'a str);

impl Lexer<'_> {
    /// Takes a word if it comes next in one of `cases`.
    pub fn word(&mut self, word: &str, cases: &[Case]) -> Option<Case> {
        let (head, rest) = self.0.split_at_checked(word.len())?;
        let case = cases.iter().find(|case| case.apply(word).eq(head.chars()))?;
        self.0 = rest;
        Some(*case)
    }

    /// Takes a string in double quotes, in which a backslash escapes any character. The closing quote may be missing.
    pub fn quoted(&mut self) -> Option<String> {
        let mut chars = self.0.strip_prefix('"')?.chars();
        let mut text = String::new();
        while let Some(c) = chars.next().filter(|&c| c != '"') {
            text.push(if c == '\\' { chars.next().unwrap_or(c) } else { c });
        }
        self.0 = chars.as_str();
        Some(text)
    }

    /// Takes one character outside of quotes, where `\"` is the only escape.
    pub fn character(&mut self) -> Option<char> {
        let mut chars = self.0[usize::from(self.0.starts_with("\\\""))..].chars();
        let c = chars.next()?;
        self.0 = chars.as_str();
        Some(c)
    }
}
