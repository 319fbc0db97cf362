//! The template of a date or time: fields, and the gaps of literal text around them.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use super::pattern::{PATTERNS, Pattern};
use crate::formatting::lexer::{Case, Lexer, UNIFORM};
use crate::types::number::is_space;

/// Parsed templates that a thread keeps, so that a query parses its template once and not for each row.
const CACHED_MAX: usize = 32;

/// A pattern with its modifiers.
#[derive(Clone, Copy, Debug)]
pub struct Field {
    /// The row of the table.
    pub pattern: &'static Pattern,
    /// How it was spelled.
    pub case: Case,
    /// `FM`, or `TM` before a name: no padding.
    pub is_compact: bool,
    /// The case of `TH`.
    pub ordinal: Option<Case>,
}

/// A character between fields.
#[derive(Clone, Copy, Debug)]
pub struct Literal {
    /// The character.
    pub value: char,
    /// Whether it is a blank or punctuation outside of quotes, which the input may leave out.
    pub is_separator: bool,
}

/// The part of a template that follows a gap.
#[derive(Clone, Copy, Debug)]
pub enum Stop {
    /// A field.
    Field(Field),
    /// `FX`: from here on the input is matched character by character.
    Exact,
    /// The end of the template.
    End,
}

/// A gap, which may be empty, and the stop behind it.
#[derive(Debug)]
pub struct Segment {
    /// The literal text.
    pub gap: Vec<Literal>,
    /// Its end.
    pub stop: Stop,
}

/// A parsed template. Any text is one.
#[derive(Debug)]
pub struct Template {
    /// The last segment, and no other, stops at [`Stop::End`].
    pub segments: Vec<Segment>,
}

impl Template {
    /// Parses a template, or finds it parsed.
    pub fn cached(text: &str) -> Rc<Template> {
        thread_local! {
            static PARSED: RefCell<HashMap<String, Rc<Template>>> = RefCell::default();
        }
        PARSED.with_borrow_mut(|parsed| {
            if let Some(template) = parsed.get(text) {
                return template.clone();
            }
            if parsed.len() == CACHED_MAX {
                parsed.clear();
            }
            let template = Rc::new(Template::parse(text));
            parsed.insert(text.to_owned(), template.clone());
            template
        })
    }

    fn parse(text: &str) -> Template {
        let mut lexer = Lexer(text);
        let mut segments = Vec::new();
        let mut gap = Vec::new();
        loop {
            if let Some(stop) = stop(&mut lexer) {
                let gap = std::mem::take(&mut gap);
                segments.push(Segment { gap, stop });
            } else if let Some(quoted) = lexer.quoted() {
                let is_separator = false;
                gap.extend(quoted.chars().map(|value| Literal { value, is_separator }));
            } else if let Some(value) = lexer.character() {
                let is_separator = is_separator(value);
                gap.push(Literal { value, is_separator });
            } else {
                segments.push(Segment { gap, stop: Stop::End });
                return Template { segments };
            }
        }
    }
}

impl Field {
    /// The pattern as it was spelled, for messages.
    pub fn name(&self) -> String {
        self.case.apply(self.pattern.spelling).collect()
    }
}

/// Whether a character is a blank or ASCII punctuation.
pub fn is_separator(c: char) -> bool {
    is_space(c) || c.is_ascii_punctuation()
}

/// Takes `[FM | TM] pattern [TH | SP]`. A prefix without a pattern is dropped.
fn stop(lexer: &mut Lexer<'_>) -> Option<Stop> {
    let prefix = ["FM", "TM"]
        .into_iter()
        .find(|word| lexer.word(word, UNIFORM).is_some());
    if lexer.word("FX", UNIFORM).is_some() {
        suffix(lexer);
        return Some(Stop::Exact);
    }
    let (pattern, case) = PATTERNS
        .iter()
        .find_map(|pattern| Some((pattern, lexer.word(pattern.spelling, pattern.cases())?)))?;
    Some(Stop::Field(Field {
        pattern,
        case,
        is_compact: prefix == Some("FM") || prefix.is_some() && pattern.is_name(),
        ordinal: suffix(lexer),
    }))
}

/// Takes a suffix, and returns the case of `TH`. The manual lists `SP` as not implemented: it has no effect.
fn suffix(lexer: &mut Lexer<'_>) -> Option<Case> {
    match lexer.word("SP", &[Case::Upper]) {
        Some(_) => None,
        None => lexer.word("TH", UNIFORM),
    }
}
