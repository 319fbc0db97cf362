//! The types of the extension `ltree`: paths of labels, and the two kinds of patterns for them.
//!
//! All three are held as their text. The dot sorts before every character of a label, so paths sort as their texts do.

use std::fmt;

use crate::{SqlError, SqlResult, SqlState, oid};

/// The most labels of a path or a pattern.
pub const LABELS_MAX: usize = 65_535;
/// The most characters of a label.
const LABEL_CHARACTERS_MAX: usize = 255;
/// The most operators and parentheses of an `ltxtquery`, which bounds its depth.
const OPERATORS_MAX: usize = 1000;

/// The labels of a path.
pub fn labels(path: &str) -> Vec<&str> {
    path.split('.').filter(|label| !label.is_empty()).collect()
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn syntax_error(kind: &str, text: &str) -> SqlError {
    SqlError::new(
        SqlState::SYNTAX_ERROR,
        format!("invalid input syntax for type {kind}: \"{text}\""),
    )
}

/// 54000 if a path has too many labels.
///
/// # Errors
/// As said.
pub fn check_count(count: usize) -> SqlResult<()> {
    match count > LABELS_MAX {
        true => Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("number of ltree labels ({count}) exceeds the maximum allowed ({LABELS_MAX})"),
        )),
        false => Ok(()),
    }
}

/// The text that a value of one of the types is held as.
pub(crate) fn canonical(type_oid: u32, text: &str) -> SqlResult<String> {
    check_count(text.split('.').count())?;
    if text
        .split(|letter| !is_letter(letter))
        .any(|label| label.len() > LABEL_CHARACTERS_MAX)
    {
        return Err(SqlError::new(SqlState("42622"), "label string is too long"));
    }
    let is_label = |label: &str| !label.is_empty() && label.chars().all(is_letter);
    match type_oid {
        oid::LQUERY => Ok(Pattern::parse(text)?
            .0
            .iter()
            .map(Level::to_string)
            .collect::<Vec<_>>()
            .join(".")),
        oid::LTXTQUERY => Ok(Search::parse(text)?.to_string()),
        _ if text.is_empty() || text.split('.').all(is_label) => Ok(text.to_owned()),
        _ => Err(syntax_error("ltree", text)),
    }
}

/// A label of a pattern, with its modifiers.
struct Word<'a> {
    text: &'a str,
    /// `%`: each of its parts between underscores has to match a part of the label.
    is_by_parts: bool,
    /// `@`
    ignores_case: bool,
    /// `*`
    is_prefix: bool,
}

impl<'a> Word<'a> {
    fn parse(written: &'a str) -> Option<Word<'a>> {
        let text = written.trim_end_matches(['%', '@', '*']);
        let has = |modifier| written[text.len()..].contains(modifier);
        (!text.is_empty() && text.chars().all(is_letter)).then(|| Word {
            text,
            is_by_parts: has('%'),
            ignores_case: has('@'),
            is_prefix: has('*'),
        })
    }

    fn matches(&self, label: &str) -> bool {
        let is_like = |wanted: &str, found: &str| {
            let found = if self.is_prefix {
                found.get(..wanted.len()).unwrap_or(found)
            } else {
                found
            };
            wanted == found || (self.ignores_case && wanted.eq_ignore_ascii_case(found))
        };
        match self.is_by_parts {
            true => self
                .text
                .split('_')
                .filter(|part| !part.is_empty())
                .all(|wanted| label.split('_').any(|found| is_like(wanted, found))),
            false => is_like(self.text, label),
        }
    }
}

impl fmt::Display for Word<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let modifiers = [(self.is_by_parts, '%'), (self.ignores_case, '@'), (self.is_prefix, '*')];
        write!(
            f,
            "{}{}",
            self.text,
            String::from_iter(modifiers.iter().filter(|(is_on, _)| *is_on).map(|(_, sign)| sign))
        )
    }
}

/// What stands between two dots of an `lquery`.
struct Level<'a> {
    /// Alternatives; none is `*`.
    words: Vec<Word<'a>>,
    is_negated: bool,
    /// The least and the most labels, if they are written.
    count: Option<(usize, usize)>,
}

impl<'a> Level<'a> {
    fn parse(text: &'a str) -> Option<Level<'a>> {
        let number = |text: &str, missing: usize| match text {
            "" => Some(missing),
            _ => text
                .parse()
                .ok()
                .filter(|number| *number <= LABELS_MAX && !text.starts_with('+')),
        };
        let (body, count) = match text.split_once('{') {
            None => (text, None),
            Some((body, rest)) => {
                let rest = rest.strip_suffix('}').filter(|rest| !rest.is_empty())?;
                let (least, most) = rest.split_once(',').unwrap_or((rest, rest));
                (
                    body,
                    Some(Some((number(least, 0)?, number(most, LABELS_MAX)?)).filter(|(least, most)| least <= most)?),
                )
            }
        };
        let words = match body {
            "*" => Vec::new(),
            _ => body
                .strip_prefix('!')
                .unwrap_or(body)
                .split('|')
                .map(Word::parse)
                .collect::<Option<_>>()?,
        };
        Some(Level {
            words,
            is_negated: body.starts_with('!'),
            count,
        })
    }

    fn bounds(&self) -> (usize, usize) {
        self.count
            .unwrap_or(if self.words.is_empty() { (0, LABELS_MAX) } else { (1, 1) })
    }

    fn matches(&self, label: &str) -> bool {
        self.words.is_empty() || self.words.iter().any(|word| word.matches(label)) != self.is_negated
    }
}

impl fmt::Display for Level<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<String> = self.words.iter().map(Word::to_string).collect();
        let sign = if words.is_empty() {
            "*"
        } else if self.is_negated {
            "!"
        } else {
            ""
        };
        write!(f, "{sign}{}", words.join("|"))?;
        match self.count {
            None => Ok(()),
            Some((0, LABELS_MAX)) => f.write_str(if words.is_empty() { "" } else { "{,}" }),
            Some((least, most)) if least == most => write!(f, "{{{least}}}"),
            Some((0, most)) => write!(f, "{{,{most}}}"),
            Some((least, LABELS_MAX)) => write!(f, "{{{least},}}"),
            Some((least, most)) => write!(f, "{{{least},{most}}}"),
        }
    }
}

/// An `lquery`: a pattern for a whole path.
pub struct Pattern<'a>(Vec<Level<'a>>);

impl<'a> Pattern<'a> {
    /// Reads a pattern.
    ///
    /// # Errors
    /// 42601.
    pub fn parse(text: &'a str) -> SqlResult<Pattern<'a>> {
        text.split('.')
            .map(Level::parse)
            .collect::<Option<_>>()
            .map(Pattern)
            .ok_or_else(|| syntax_error("lquery", text))
    }

    /// Whether it matches a path. It takes one pass over the labels for each level, without backtracking.
    pub fn matches(&self, labels: &[&str]) -> bool {
        // How many of the prefixes up to each length the levels so far match.
        let mut reached = vec![1_usize; labels.len() + 1];
        for level in &self.0 {
            let (least, most) = level.bounds();
            let (mut run, mut sum, mut next) = (0, 0, Vec::with_capacity(reached.len()));
            for end in 0..=labels.len() {
                run = if end > 0 && level.matches(labels[end - 1]) {
                    most.min(run + 1)
                } else {
                    0
                };
                let before = (end - run).checked_sub(1).map_or(0, |at| reached[at]);
                sum += usize::from(run >= least && reached[end - least] > before);
                next.push(sum);
            }
            if sum == 0 {
                return false;
            }
            reached = next;
        }
        reached[labels.len()] > labels.len().checked_sub(1).map_or(0, |at| reached[at])
    }
}

/// An `ltxtquery`: words that a path has or lacks anywhere.
pub struct Search<'a>(Node<'a>);

enum Node<'a> {
    Word(Word<'a>),
    Not(Box<Node<'a>>),
    /// `&` or `|`, and its operands.
    Both(char, Box<[Node<'a>; 2]>),
}

impl<'a> Search<'a> {
    /// Reads a query.
    ///
    /// # Errors
    /// 42601, and 54001 for one with too many operators.
    pub fn parse(text: &'a str) -> SqlResult<Search<'a>> {
        if text.matches(['!', '(', '&', '|']).count() > OPERATORS_MAX {
            return Err(SqlError::new(
                SqlState::STATEMENT_TOO_COMPLEX,
                format!("an ltxtquery has at most {OPERATORS_MAX} operators"),
            ));
        }
        let mut rest = text;
        Node::chain(&mut rest, '|')
            .filter(|_| rest.trim_ascii().is_empty())
            .map(Search)
            .ok_or_else(|| syntax_error("ltxtquery", text))
    }

    /// Whether a path satisfies it.
    pub fn matches(&self, labels: &[&str]) -> bool {
        self.0.matches(labels)
    }
}

fn eat(rest: &mut &str, sign: char) -> bool {
    *rest = rest.trim_ascii_start();
    rest.strip_prefix(sign).map(|after| *rest = after).is_some()
}

impl<'a> Node<'a> {
    fn chain(rest: &mut &'a str, sign: char) -> Option<Node<'a>> {
        let operand = |rest: &mut &'a str| {
            if sign == '|' {
                Node::chain(rest, '&')
            } else {
                Node::operand(rest)
            }
        };
        let mut left = operand(rest)?;
        while eat(rest, sign) {
            left = Node::Both(sign, Box::new([left, operand(rest)?]));
        }
        Some(left)
    }

    fn operand(rest: &mut &'a str) -> Option<Node<'a>> {
        if eat(rest, '!') {
            return Some(Node::Not(Box::new(Node::operand(rest)?)));
        }
        if eat(rest, '(') {
            return Node::chain(rest, '|').filter(|_| eat(rest, ')'));
        }
        let word;
        (word, *rest) = rest.split_at(
            rest.find(|letter| !is_letter(letter) && !"%@*".contains(letter))
                .unwrap_or(rest.len()),
        );
        Word::parse(word).map(Node::Word)
    }

    fn matches(&self, labels: &[&str]) -> bool {
        match self {
            Node::Word(word) => labels.iter().any(|label| word.matches(label)),
            Node::Not(inner) => !inner.matches(labels),
            Node::Both('&', both) => both.iter().all(|one| one.matches(labels)),
            Node::Both(_, both) => both.iter().any(|one| one.matches(labels)),
        }
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, is_enclosed: bool) -> fmt::Result {
        f.write_str(if is_enclosed { "( " } else { "" })?;
        match self {
            Node::Word(word) => write!(f, "{word}")?,
            Node::Not(inner) => {
                f.write_str("!")?;
                inner.write(f, !matches!(**inner, Node::Word(_)))?;
            }
            Node::Both(sign, both) => {
                both[0].write(f, matches!(both[0], Node::Both('|', _)))?;
                write!(f, " {sign} ")?;
                both[1].write(f, matches!(both[1], Node::Both('|', _)))?;
            }
        }
        f.write_str(if is_enclosed { " )" } else { "" })
    }
}

impl fmt::Display for Search<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write(f, false)
    }
}
