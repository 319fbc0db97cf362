//! From the printed form of a tree back to SQL that clients can send, for `pg_get_viewdef` and so for dumps.
//!
//! Each marker is replaced by the words that it was parsed from. Operands keep their own parentheses, so none are added.

use std::fmt::Display;
use std::ops::Range;

use sqlparser::tokenizer::Token;

use super::{Exclusion, LockStrength, Marker};
use crate::lexer::{self, Lexeme};
use crate::sql_json::{Hole, words_of};
use crate::types::quote_ident;

/// Prints a tree, or a stored text, as SQL without markers.
pub fn to_sql(tree: &impl Display) -> String {
    let text = tree.to_string();
    let Ok(lexemes) = lexer::tokenize(&text) else {
        return text;
    };
    let mut editor = Editor {
        text: &text,
        lexemes: &lexemes,
        edits: Vec::new(),
    };
    for (at, lexeme) in lexemes.iter().enumerate() {
        match (&lexeme.token.token, editor.marker(at)) {
            (_, Some(marker)) => {
                // A marker that lacks its operands stays as it is.
                let _ = editor.replace_marker(at, marker);
            }
            (Token::Word(word), None) if word.quote_style == Some('`') => editor.replace(at, quote_ident(&word.value)),
            _ if lexeme.word() == Some("sets") => editor.unwrap_nested_sets(at + 1),
            _ => {}
        }
    }
    editor.finish()
}

struct Editor<'a> {
    text: &'a str,
    lexemes: &'a [Lexeme],
    /// Bytes and their replacements. An edit inside an earlier one is dropped.
    edits: Vec<(Range<usize>, String)>,
}

impl Editor<'_> {
    fn marker(&self, at: usize) -> Option<Marker> {
        super::stored::from_text(self.lexemes.get(at)?.word()?)
    }

    fn replace(&mut self, at: usize, words: impl Into<String>) {
        self.replace_all(at, at, words);
    }

    fn replace_all(&mut self, first: usize, last: usize, words: impl Into<String>) {
        let bytes = self.lexemes[first].start..self.lexemes[last].end;
        self.edits.push((bytes, words.into()));
    }

    /// The tokens that end the items of the list which opens at `open`: its commas, then its closing parenthesis.
    fn item_ends(&self, open: usize) -> Option<Vec<usize>> {
        let (mut ends, mut depth) = (Vec::new(), 0usize);
        for (at, lexeme) in self.lexemes.iter().enumerate().skip(open + 1) {
            match lexeme.token.token {
                Token::RParen if depth == 0 => {
                    ends.push(at);
                    return Some(ends);
                }
                Token::Comma if depth == 0 => ends.push(at),
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket => depth = depth.checked_sub(1)?,
                _ => {}
            }
        }
        None
    }

    /// The name at a token, as SQL.
    fn name(&self, at: usize) -> Option<String> {
        match &self.lexemes.get(at)?.token.token {
            Token::Word(word) => Some(quote_ident(&word.value)),
            _ => None,
        }
    }

    fn replace_marker(&mut self, at: usize, marker: Marker) -> Option<()> {
        match marker {
            // The space keeps it apart from a sign before it.
            Marker::Prefix(operator) => self.call(at, &[&format!(" {operator} "), ""])?,
            Marker::Quantified { operator, is_all } => {
                let word = if is_all { "ALL" } else { "ANY" };
                self.call(at, &["", &format!(" {operator} {word} ("), ")"])?;
            }
            Marker::BetweenSymmetric { is_negated } => {
                let not = if is_negated { " NOT" } else { "" };
                self.call(at, &["", &format!("{not} BETWEEN SYMMETRIC "), " AND ", ""])?;
            }
            Marker::Variadic => self.call(at, &["VARIADIC ", ""])?,
            Marker::Json(skeleton) => self.json(at, &skeleton)?,
            Marker::Star => self.replace(at, "*"),
            Marker::Only => self.replace_all(at, at + 1, "ONLY "),
            // Only the catalog knows its schema.
            Marker::Routine(_) => self.replace_all(at, at + 1, ""),
            Marker::RowsFrom => self.replace(at, "ROWS FROM"),
            Marker::NoAlias | Marker::NoColumns => self.replace(at, ""),
            Marker::DistinctSets => self.replace_all(at, at + 1, "DISTINCT"),
            Marker::UsingAlias => {
                let alias = self.name(at + 2).filter(|_| at + 3 < self.lexemes.len())?;
                self.replace_all(at.checked_sub(1)?, at + 3, format!(") AS {alias}"));
            }
            Marker::Exclude { rows, base } => self.exclude(at, rows, base.as_deref())?,
            Marker::Lock(_) => self.lock(at)?,
            Marker::SearchDepth => self.search(at, "DEPTH")?,
            Marker::SearchBreadth => self.search(at, "BREADTH")?,
            Marker::Cycle => self.cycle(at)?,
            // No stored text modifies data.
            Marker::Subscript
            | Marker::Slice
            | Marker::Absent
            | Marker::Conflict
            | Marker::Where
            | Marker::DefaultValues
            | Marker::OverridingSystem
            | Marker::OverridingUser => return None,
        }
        Some(())
    }

    /// Removes the parentheses that sqlparser prints around ROLLUP and CUBE in the list of GROUPING SETS.
    fn unwrap_nested_sets(&mut self, open: usize) {
        let is_open = |at: usize| {
            self.lexemes
                .get(at)
                .is_some_and(|next| next.token.token == Token::LParen)
        };
        let ends = self.item_ends(open).filter(|_| is_open(open)).unwrap_or_default();
        let starts = std::iter::once(open).chain(ends.clone());
        let is_nested = |(start, end): &(usize, usize)| {
            is_open(start + 1)
                && is_open(start + 3)
                && matches!(self.lexemes[start + 2].word(), Some("rollup" | "cube"))
                && self.item_ends(start + 3).and_then(|mut ends| ends.pop()) == Some(end - 2)
        };
        let nested: Vec<_> = starts.zip(ends).filter(is_nested).collect();
        for (start, end) in nested {
            self.replace(start + 1, "");
            self.replace(end - 1, "");
        }
    }

    /// Puts `words` before, between and after the operands of a call.
    fn call(&mut self, at: usize, words: &[&str]) -> Option<()> {
        let ends = self.item_ends(at + 1).filter(|ends| ends.len() + 1 == words.len())?;
        self.replace_all(at, at + 1, words[0]);
        for (end, words) in ends.into_iter().zip(&words[1..]) {
            let is_comma = self.lexemes[end].token.token == Token::Comma;
            let next = if is_comma {
                self.lexemes[end + 1].start
            } else {
                self.lexemes[end].end
            };
            self.edits.push((self.lexemes[end].start..next, (*words).to_owned()));
        }
        Some(())
    }

    /// Puts the words of a skeleton around the operands of an SQL/JSON construct, and its types among them.
    fn json(&mut self, at: usize, skeleton: &str) -> Option<()> {
        let close = self.item_ends(at + 1)?.pop()?;
        let mut ends = self.item_ends(at + 1).filter(|_| close > at + 2).unwrap_or_default();
        let order = self.order_by(at + 2..close);
        if let Some(order) = order {
            ends.retain(|end| *end < order);
            ends.push(order);
        }
        let starts = std::iter::once(at + 1).chain(ends.clone());
        let mut items: Vec<Range<usize>> = starts.zip(ends).map(|(before, end)| before + 1..end).collect();
        let (_, holes) = words_of(skeleton, &vec![String::new(); items.len()])?;
        let value_count = holes.iter().filter(|hole| **hole != Hole::Order).count();
        // `CAST ( NULL AS type )`
        let type_of = |cast: &Range<usize>| {
            let bytes = self.lexemes.get(cast.start + 4)?.start..self.lexemes[cast.end - 1].start;
            self.text.get(bytes).map(str::to_owned)
        };
        let types: Vec<String> = items.get(value_count..)?.iter().map(type_of).collect::<Option<_>>()?;
        let (words, _) = words_of(skeleton, &types)?;
        items.truncate(value_count);
        items.extend(order.map(|order| order..close));
        let mut from = self.lexemes[at].start;
        for ((item, hole), words) in items.iter().zip(&holes).zip(&words) {
            let parentheses = usize::from(*hole == Hole::Query);
            self.edits
                .push((from..self.lexemes[item.start + parentheses].start, words.clone()));
            from = self.lexemes[item.end - 1 - parentheses].end;
        }
        self.edits.push((from..self.lexemes[close].end, words.last()?.clone()));
        Some(())
    }

    /// The token that begins an ORDER BY among these, outside brackets.
    fn order_by(&self, mut tokens: Range<usize>) -> Option<usize> {
        let mut depth = 0isize;
        tokens.find(|at| {
            match self.lexemes[*at].token.token {
                Token::LParen => depth += 1,
                Token::RParen => depth -= 1,
                _ => {}
            }
            depth == 0 && self.lexemes[*at].word() == Some("order") && self.lexemes[at + 1].word() == Some("by")
        })
    }

    fn exclude(&mut self, at: usize, rows: Exclusion, base: Option<&str>) -> Option<()> {
        let rows = match rows {
            Exclusion::CurrentRow => "CURRENT ROW",
            Exclusion::Group => "GROUP",
            Exclusion::Ties => "TIES",
            Exclusion::NoOthers => "NO OTHERS",
        };
        let close = self.item_ends(at)?.pop()?;
        self.replace(at, base.map(quote_ident).unwrap_or_default());
        self.replace(close, format!(" EXCLUDE {rows})"));
        Some(())
    }

    /// `UPDATE OF Lock.a.b`. Version 0.1 added a strength each time it stored a query again; the last one is the client's.
    fn lock(&mut self, first: usize) -> Option<()> {
        let (mut at, mut strength, mut tables) = (first, "", Vec::new());
        loop {
            match self.marker(at) {
                Some(Marker::Lock(LockStrength::Update)) => strength = "UPDATE",
                Some(Marker::Lock(LockStrength::NoKeyUpdate)) => strength = "NO KEY UPDATE",
                Some(Marker::Lock(LockStrength::Share)) => strength = "SHARE",
                Some(Marker::Lock(LockStrength::KeyShare)) => strength = "KEY SHARE",
                _ => tables.push(self.name(at)?),
            }
            if self
                .lexemes
                .get(at + 1)
                .is_none_or(|next| next.token.token != Token::Period)
            {
                break;
            }
            at += 2;
        }
        let of = if tables.is_empty() { "" } else { " OF " };
        self.replace_all(
            first.checked_sub(2)?,
            at,
            format!("{strength}{of}{}", tables.join(", ")),
        );
        Some(())
    }

    /// Of `, marker (names) AS (SELECT a, b)`: the names, the token of SELECT, and the tokens that end its two values.
    fn with_item(&self, at: usize) -> Option<(Vec<String>, usize, [usize; 2])> {
        let ends = self.item_ends(at + 1)?;
        let names = ends.iter().map(|end| self.name(end - 1)).collect::<Option<_>>()?;
        let open = ends.last()? + 2;
        Some((names, open + 1, self.item_ends(open)?.try_into().ok()?))
    }

    fn search(&mut self, at: usize, order: &str) -> Option<()> {
        let (mut by, _, [_, close]) = self.with_item(at)?;
        let sequence = by.pop()?;
        let clause = format!(" SEARCH {order} FIRST BY {} SET {sequence}", by.join(", "));
        self.replace_all(at.checked_sub(1)?, close, clause);
        Some(())
    }

    fn cycle(&mut self, at: usize) -> Option<()> {
        let (mut by, select, [comma, close]) = self.with_item(at)?;
        let (path, mark) = (by.pop()?, by.pop()?);
        self.replace_all(
            at.checked_sub(1)?,
            select,
            format!(" CYCLE {} SET {mark} TO", by.join(", ")),
        );
        self.replace(comma, " DEFAULT");
        self.replace(close, format!(" USING {path}"));
        Some(())
    }

    fn finish(mut self) -> String {
        self.edits.sort_by_key(|(bytes, _)| bytes.start);
        let (mut sql, mut copied) = (String::new(), 0);
        for (bytes, words) in self.edits {
            if bytes.start >= copied {
                sql.push_str(&self.text[copied..bytes.start]);
                sql.push_str(&words);
                copied = bytes.end;
            }
        }
        sql + &self.text[copied..]
    }
}
