//! Tables: PostgreSQL 15's grammar as bison made tables of it, and the file they are in.
//!
//! `planner/build.rs` writes `tables.bin`. All numbers are little-endian: four `i16`, the first four fields below;
//! eight tables, each a `u32` count and its numbers, `i32` in the first and `i16` in the others; a `u32` count of names, each
//! a `u8` length, its bytes, and the `i16` of its symbol.

use std::collections::HashMap;
use std::sync::LazyLock;

/// The one set of tables.
pub(super) static TABLES: LazyLock<Tables> =
    LazyLock::new(|| Tables::read(include_bytes!(concat!(env!("OUT_DIR"), "/tables.bin"))));

/// What to do in a state when a symbol comes.
pub(super) enum Action {
    /// Take the symbol, and go to a state.
    Shift(i16),
    /// The rule of this number ends before the symbol.
    Reduce(i16),
    /// No statement goes on like this.
    Refuse,
}

/// bison's tables; the names in its C files stand behind each.
pub(super) struct Tables {
    /// The state in which all is read: `YYFINAL`.
    pub(super) accepting: i16,
    /// Symbols below this are tokens: `YYNTOKENS`.
    token_count: i16,
    /// Marks states that look at no symbol: `YYPACT_NINF`.
    blind: i16,
    /// Marks refused symbols in `entries`: `YYTABLE_NINF`.
    refused: i16,
    /// Where a state's actions begin in `entries`: `yypact`.
    rows: Vec<i32>,
    /// A state's rule for all symbols that have no entry, or 0: `yydefact`.
    defaults: Vec<i16>,
    /// Where a rule's head has its next states in `entries`: `yypgoto`.
    gotos: Vec<i16>,
    /// Its next state where it has no entry: `yydefgoto`.
    default_gotos: Vec<i16>,
    /// Rows laid over each other: `yytable`.
    entries: Vec<i16>,
    /// Which symbol or state each entry is for: `yycheck`.
    owners: Vec<i16>,
    /// What a rule defines: `yyr1`.
    heads: Vec<i16>,
    /// Of how many symbols: `yyr2`.
    lengths: Vec<i16>,
    /// Keywords in lower case, characters, and the scanner's names of other tokens.
    symbols: HashMap<&'static str, i16>,
}

impl Tables {
    fn read(bytes: &'static [u8]) -> Self {
        let mut file = File(bytes);
        let [accepting, token_count, blind, refused] = std::array::from_fn(|_| file.short());
        let rows = (0..file.count()).map(|_| i32::from_le_bytes(file.take())).collect();
        let [defaults, gotos, default_gotos, entries, owners, heads, lengths] =
            std::array::from_fn(|_| (0..file.count()).map(|_| file.short()).collect());
        let symbols = (0..file.count()).map(|_| (file.name(), file.short())).collect();
        Self {
            accepting,
            token_count,
            blind,
            refused,
            rows,
            defaults,
            gotos,
            default_gotos,
            entries,
            owners,
            heads,
            lengths,
            symbols,
        }
    }

    /// The symbol of a keyword, a character or another token.
    pub(super) fn symbol(&self, name: &str) -> Option<i16> {
        self.symbols.get(name).copied()
    }

    pub(super) fn action(&self, state: i16, symbol: i16) -> Action {
        let row = self.rows[state as usize];
        let entry = match row == i32::from(self.blind) {
            true => None,
            false => self.entry(row, symbol),
        };
        match entry {
            Some(refused) if refused == self.refused => Action::Refuse,
            Some(next) if next > 0 => Action::Shift(next),
            Some(rule) => Action::Reduce(-rule),
            None => match self.defaults[state as usize] {
                0 => Action::Refuse,
                rule => Action::Reduce(rule),
            },
        }
    }

    /// How many symbols a rule puts together.
    pub(super) fn length(&self, rule: i16) -> usize {
        self.lengths[rule as usize] as usize
    }

    /// The state behind what a rule defines, coming from a state.
    pub(super) fn behind(&self, rule: i16, state: i16) -> i16 {
        let head = (self.heads[rule as usize] - self.token_count) as usize;
        let entry = self.entry(i32::from(self.gotos[head]), state);
        entry.unwrap_or(self.default_gotos[head])
    }

    fn entry(&self, row: i32, owner: i16) -> Option<i16> {
        let at = usize::try_from(row + i32::from(owner)).ok()?;
        (*self.owners.get(at)? == owner).then(|| self.entries[at])
    }
}

/// What is left of the file.
struct File(&'static [u8]);

impl File {
    fn take<const SIZE: usize>(&mut self) -> [u8; SIZE] {
        let (taken, rest) = self.0.split_first_chunk().expect("the file is whole: a test reads it");
        self.0 = rest;
        *taken
    }

    fn short(&mut self) -> i16 {
        i16::from_le_bytes(self.take())
    }

    fn count(&mut self) -> u32 {
        u32::from_le_bytes(self.take())
    }

    fn name(&mut self) -> &'static str {
        let [size] = self.take();
        let (name, rest) = self.0.split_at(usize::from(size));
        self.0 = rest;
        std::str::from_utf8(name).expect("names are ASCII: a test reads them")
    }
}
