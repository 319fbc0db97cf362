//! The first pass over a query's tokens. It tracks the clause that each token is in, to tell keywords from names that are
//! spelled like them, and to respell the forms that sqlparser reads in one spelling only.
//!
//! | written | passed on |
//! |---|---|
//! | `a AS table`, `t.rows`, `1 and,` | the same words, no longer keywords |
//! | `SELECT` without columns | `SELECT NoColumns` |
//! | `t.* IS NULL`, `t.* AS a` | `(t.*) IS NULL`, `t.*` |
//! | `GROUP BY DISTINCT a`, `GROUP BY ALL a` | `GROUP BY DistinctSets, a`, `GROUP BY a` |
//! | `GROUPING SETS (a, GROUPING SETS (b))` | `GROUPING SETS (a, b)` |
//! | `ROLLUP ((a) + b)` | `ROLLUP (((a) + b))` |
//! | `FETCH FIRST n ROWS ONLY` | `LIMIT n` |
//! | `FETCH FIRST (n) ROWS WITH TIES` | `LIMIT (n) FETCH FIRST ROWS WITH TIES` |
//! | `RANGE '1' PRECEDING` | `RANGE ('1') PRECEDING`, or sqlparser would read an interval |
//! | `COLLATION FOR (a)` | `pg_collation_for(a)` |
//! | `NCHAR`, `NATIONAL CHAR` | `CHAR` |
//! | `FOR READ ONLY` | nothing |

use sqlparser::keywords::Keyword as K;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use crate::marker::Marker;

/// Keywords of other SQL dialects, which sqlparser acts on in any dialect.
const FOREIGN_KEYWORDS: &[K] = &[
    K::TOP,
    K::MINUS,
    K::QUALIFY,
    K::PIVOT,
    K::UNPIVOT,
    K::SAMPLE,
    K::CONNECT,
    K::CONNECT_BY_ROOT,
    K::MATCH_RECOGNIZE,
    K::IGNORE,
    K::RESPECT,
    K::GLOBAL,
    K::OUTPUT,
    K::GLOB,
];

/// What the tokens between one pair of parentheses are part of.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Clause {
    /// A select list or RETURNING.
    Targets,
    GroupBy,
    /// The list of GROUPING SETS.
    GroupingSets,
    /// The list of ROLLUP or CUBE.
    GroupingParts,
    /// The WINDOW clause.
    Windows,
    /// The definition of one window.
    Window,
    /// The operands of COALESCE and its like, which sqlparser reads as a call.
    Operands,
    Other,
}

struct Level {
    clause: Clause,
    /// Whether the parentheses of this level are dropped.
    is_flattened: bool,
    /// Whether the current list item was given an opening parenthesis, which its end must close.
    is_item_wrapped: bool,
}

impl Level {
    fn new(clause: Clause) -> Self {
        Self {
            clause,
            is_flattened: false,
            is_item_wrapped: false,
        }
    }
}

/// Rewrites one statement's tokens.
pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut pass = Pass {
        out: Vec::with_capacity(tokens.len() + 4),
        input: tokens,
        at: 0,
        level: Level::new(Clause::Other),
        outer: Vec::new(),
    };
    while pass.at < pass.input.len() {
        pass.step();
    }
    pass.out
}

struct Pass {
    input: Vec<TokenWithSpan>,
    at: usize,
    out: Vec<TokenWithSpan>,
    level: Level,
    outer: Vec<Level>,
}

fn keyword_of(token: &Token) -> K {
    match token {
        Token::Word(word) if word.quote_style.is_none() => word.keyword,
        _ => K::NoKeyword,
    }
}

fn takes_operands(token: &Token) -> bool {
    matches!(token, Token::Word(word) if matches!(word.value.as_str(), "coalesce" | "nullif" | "greatest" | "least"))
}

/// Whether a token can follow the last entry of a select list.
fn ends_targets(token: &Token) -> bool {
    matches!(token, Token::RParen | Token::EOF)
        || matches!(
            keyword_of(token),
            K::FROM
                | K::INTO
                | K::WHERE
                | K::GROUP
                | K::HAVING
                | K::WINDOW
                | K::UNION
                | K::INTERSECT
                | K::EXCEPT
                | K::ORDER
                | K::LIMIT
                | K::OFFSET
                | K::FETCH
                | K::FOR
                | K::ON
                | K::RETURNING
        )
}

impl Pass {
    fn token(&self, ahead: usize) -> &Token {
        let token = self.input.get(self.at + ahead);
        token.map_or(&Token::EOF, |token| &token.token)
    }

    fn keyword(&self, ahead: usize) -> K {
        keyword_of(self.token(ahead))
    }

    /// The token written `back` places ago; 1 is the last.
    fn written(&self, back: usize) -> &Token {
        let at = self.out.len().checked_sub(back);
        at.map_or(&Token::EOF, |at| &self.out[at].token)
    }

    fn after(&self, back: usize) -> K {
        keyword_of(self.written(back))
    }

    fn span(&self) -> Span {
        let token = self.input.get(self.at).or(self.out.last());
        token.map_or(Span::empty(), |token| token.span)
    }

    fn push(&mut self, token: Token) {
        self.out.push(TokenWithSpan::new(token, self.span()));
    }

    fn copy(&mut self) {
        let token = std::mem::replace(&mut self.input[self.at].token, Token::EOF);
        self.push(token);
        self.at += 1;
    }

    fn ends_entry(&self, ahead: usize) -> bool {
        self.token(ahead) == &Token::Comma || ends_targets(self.token(ahead))
    }

    /// The distance to the token after the parentheses that open at a distance.
    fn after_parentheses(&self, mut ahead: usize) -> usize {
        let mut depth = 0usize;
        loop {
            match self.token(ahead) {
                Token::LParen => depth += 1,
                Token::RParen if depth > 1 => depth -= 1,
                Token::RParen | Token::EOF => return ahead + 1,
                _ => {}
            }
            ahead += 1;
        }
    }

    fn step(&mut self) {
        match self.token(0) {
            Token::LParen => self.open(),
            Token::RParen => self.close(),
            Token::Comma => {
                self.end_item();
                self.copy();
            }
            Token::Mul if self.written(1) == &Token::Period => self.star(),
            Token::SingleQuotedString(_) if self.starts_frame_bound() => {
                self.push(Token::LParen);
                self.copy();
                self.push(Token::RParen);
            }
            Token::Word(word) if word.keyword != K::NoKeyword && word.quote_style.is_none() => {
                if !self.is_name() {
                    return self.keyword_step();
                }
                if let Token::Word(word) = &mut self.input[self.at].token {
                    word.keyword = K::NoKeyword;
                }
                self.copy();
            }
            _ => self.copy(),
        }
    }

    /// Whether the current word is a name, although sqlparser knows it as a keyword.
    fn is_name(&self) -> bool {
        let keyword = self.keyword(0);
        let is_call = self.token(1) == &Token::LParen;
        let is_qualified = self.token(1) == &Token::Period || (self.written(1) == &Token::Period && !is_call);
        let in_targets = self.level.clause == Clause::Targets;
        if is_qualified || (in_targets && self.after(1) == K::AS) || FOREIGN_KEYWORDS.contains(&keyword) {
            return true;
        }
        if self.level.clause == Clause::Window && self.written(1) == &Token::LParen {
            return !matches!(keyword, K::PARTITION | K::ORDER | K::RANGE | K::ROWS | K::GROUPS);
        }
        match keyword {
            K::CUBE | K::ROLLUP => !is_call,
            K::CONFLICT => self.after(1) != K::ON,
            // An operator without its right operand is a label.
            K::AND | K::OR | K::NOT | K::BETWEEN | K::IN | K::IS | K::LIKE | K::ILIKE | K::SIMILAR => {
                in_targets && self.ends_entry(1)
            }
            K::AT | K::COLLATE | K::OPERATOR | K::TABLE | K::SELECT => in_targets && self.ends_entry(1),
            _ => false,
        }
    }

    fn keyword_step(&mut self) {
        match (self.keyword(0), self.keyword(1)) {
            (K::SELECT, _) => self.select(),
            (K::RETURNING, _) => self.begin(Clause::Targets),
            (K::WINDOW, _) => self.begin(Clause::Windows),
            (K::GROUP, K::BY) => self.group_by(),
            (K::GROUPING, K::SETS) if self.level.clause == Clause::GroupingSets => {
                self.at += 3;
                self.enter(Clause::GroupingSets);
                self.level.is_flattened = true;
            }
            (K::FETCH, K::FIRST | K::NEXT) => self.fetch(),
            (K::FOR, K::READ) if self.keyword(2) == K::ONLY => self.at += 3,
            (K::COLLATION, K::FOR) if self.token(2) == &Token::LParen => {
                self.push(Token::make_word("pg_collation_for", None));
                self.at += 2;
            }
            (K::NCHAR, next) if next == K::VARYING || self.is_type_name() => {
                self.push(Token::make_word("char", None));
                self.at += 1;
            }
            (K::NATIONAL, K::CHARACTER | K::CHAR) => self.at += 1,
            // These are parts of expressions, or of DISTINCT ON.
            (K::FROM, _) if self.after(1) == K::DISTINCT && matches!(self.after(2), K::IS | K::NOT) => self.copy(),
            (K::GROUP, _) => self.copy(),
            (K::ORDER, _) if self.level.clause == Clause::Window => self.copy(),
            (K::ON, _) if self.after(1) == K::DISTINCT => self.copy(),
            _ if ends_targets(self.token(0)) => self.begin(Clause::Other),
            _ => self.copy(),
        }
    }

    fn begin(&mut self, clause: Clause) {
        self.level.clause = clause;
        self.copy();
    }

    fn enter(&mut self, clause: Clause) {
        self.outer.push(std::mem::replace(&mut self.level, Level::new(clause)));
    }

    fn open(&mut self) {
        let in_list = matches!(self.level.clause, Clause::GroupingSets | Clause::GroupingParts);
        let starts_item = in_list && matches!(self.written(1), Token::LParen | Token::Comma);
        if starts_item && !self.level.is_item_wrapped {
            let is_query = matches!(self.keyword(1), K::SELECT | K::WITH);
            if is_query || !matches!(self.token(self.after_parentheses(0)), Token::Comma | Token::RParen) {
                self.push(Token::LParen);
                self.level.is_item_wrapped = true;
            }
        }
        let clause = match (self.level.clause, self.after(1)) {
            (Clause::GroupBy, K::SETS) => Clause::GroupingSets,
            (Clause::GroupBy, K::ROLLUP | K::CUBE) => Clause::GroupingParts,
            (Clause::Windows, K::AS) | (_, K::OVER) => Clause::Window,
            _ if takes_operands(self.written(1)) => Clause::Operands,
            _ => Clause::Other,
        };
        self.copy();
        self.enter(clause);
    }

    fn close(&mut self) {
        self.end_item();
        match self.level.is_flattened {
            true => self.at += 1,
            false => self.copy(),
        }
        self.level = self.outer.pop().unwrap_or(Level::new(Clause::Other));
    }

    fn end_item(&mut self) {
        if std::mem::take(&mut self.level.is_item_wrapped) {
            self.push(Token::RParen);
        }
    }

    fn select(&mut self) {
        self.begin(Clause::Targets);
        if self.keyword(0) == K::ALL {
            self.copy();
        }
        if ends_targets(self.token(0)) && self.keyword(0) != K::FROM {
            self.out.push(Marker::NoColumns.token(self.span()));
        }
    }

    fn group_by(&mut self) {
        self.begin(Clause::GroupBy);
        self.copy();
        match self.keyword(0) {
            K::ALL => self.at += 1,
            K::DISTINCT => {
                self.out.push(Marker::DistinctSets.token(self.span()));
                self.push(Token::Comma);
                self.at += 1;
            }
            _ => {}
        }
    }

    /// The star of `t.*`. At the start of an entry or an argument, sqlparser reads no operator or label after it.
    fn star(&mut self) {
        let mut length = 0;
        while self.written(length + 1) == &Token::Period && matches!(self.written(length + 2), Token::Word(_)) {
            length += 2;
        }
        let is_name = length > 0 && self.written(length + 1) != &Token::Period;
        self.copy();
        if !is_name || (self.ends_entry(0) && self.level.clause != Clause::Operands) {
            return;
        }
        let is_word = matches!(self.token(0), Token::Word(_));
        let is_bare_label = is_word && self.keyword(0) == K::NoKeyword && self.ends_entry(1);
        if self.level.clause == Clause::Targets && self.keyword(0) == K::AS {
            // PostgreSQL ignores the label of an entry that is only a star.
            if matches!(self.written(length + 2), Token::Comma) || self.after(length + 2) == K::SELECT {
                self.at += 2;
            }
        } else if !is_bare_label {
            let start = self.out.len() - length - 1;
            let open = TokenWithSpan::new(Token::LParen, self.out[start].span);
            self.out.insert(start, open);
            self.push(Token::RParen);
        }
    }

    fn is_type_name(&self) -> bool {
        self.written(1) == &Token::DoubleColon || matches!(self.token(1), Token::SingleQuotedString(_))
    }

    fn starts_frame_bound(&self) -> bool {
        self.level.clause == Clause::Window
            && matches!(self.after(1), K::RANGE | K::ROWS | K::GROUPS | K::BETWEEN | K::AND)
    }

    /// FETCH, whose count sqlparser reads only if it is a literal.
    fn fetch(&mut self) {
        self.level.clause = Clause::Other;
        let mut unit = 2;
        while !matches!(self.keyword(unit), K::ROW | K::ROWS) {
            unit = match self.token(unit) {
                Token::EOF => return self.copy(),
                Token::LParen => self.after_parentheses(unit),
                _ => unit + 1,
            };
        }
        let is_simple = unit == 2 || (unit == 3 && matches!(self.token(2), Token::Number(..) | Token::Placeholder(_)));
        let with_ties = self.keyword(unit + 1) == K::WITH;
        if with_ties && is_simple {
            return self.copy();
        }
        let span = self.span();
        let word = |text: &str| TokenWithSpan::new(Token::make_keyword(text), span);
        let unit_at = self.at + unit;
        if with_ties {
            self.input.splice(unit_at..unit_at, [word("FETCH"), word("FIRST")]);
        } else {
            self.input.drain(unit_at..self.input.len().min(unit_at + 2));
        }
        self.out.push(word("LIMIT"));
        if unit == 2 {
            self.push(Token::Number("1".into(), false));
        }
        self.at += 2;
    }
}
