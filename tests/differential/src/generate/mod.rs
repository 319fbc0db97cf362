//! Generates the steps of a history from a seed.
//!
//! Each turn runs one [`Feature`], chosen by weight. A seed leaves a random fifth of the features out, so that the rest
//! meet each other more often. The generator keeps a model of the schema, and learns from the run which definitions
//! failed; the model only has to be good enough for most statements to be valid.

mod expression;
mod features;
mod schema;
mod values;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::RangeInclusive;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use self::schema::{Schema, Table};
use crate::history::{Effect, Protocol, SESSIONS, SessionId, Statement, Step};
use crate::template::optional;

/// Statements that are kept for repeating.
const RECENT_MAX: usize = 24;

/// Something that histories do.
pub struct Feature {
    /// Its name in `CAMBIUM_WITHOUT`.
    name: &'static str,
    /// How often it is chosen, out of about 10,000 turns. With 0 it only modifies other features.
    weight: u32,
    /// Adds its steps. It may add none.
    generate: fn(&mut Generator),
}

const fn feature(name: &'static str, weight: u32, generate: fn(&mut Generator)) -> Feature {
    Feature { name, weight, generate }
}

/// The state of a history's generation.
pub struct Generator {
    /// In a cell, so that calls can be nested in one expression.
    random: RefCell<StdRng>,
    name_count: Cell<u32>,
    features: Vec<&'static Feature>,
    schema: Schema,
    /// The schema before the current turn.
    last_schema: Schema,
    /// The session whose turn it is.
    session: SessionId,
    is_open: [bool; SESSIONS],
    /// A table and a row that many statements use for a while, so that they meet.
    focus: (usize, u32),
    recent: VecDeque<Statement>,
    steps: Vec<Step>,
    is_set_up: bool,
}

impl Generator {
    /// A generator that never uses the named features.
    pub fn new(seed: u64, without: &[&str]) -> Generator {
        let mut random = StdRng::seed_from_u64(seed);
        let all = || features::ALL.iter().copied().flatten();
        for name in without {
            assert!(all().any(|feature| feature.name == *name), "there is no feature {name}");
        }
        let is_drawn = |feature: &&Feature| random.random_ratio(4, 5) || features::ESSENTIAL.contains(&feature.name);
        let features = all()
            .filter(is_drawn)
            .filter(|it| !without.contains(&it.name))
            .collect();
        Generator {
            random: RefCell::new(random),
            name_count: Cell::new(0),
            features,
            schema: Schema::default(),
            last_schema: Schema::default(),
            session: SessionId::OWNER,
            is_open: [false; SESSIONS],
            focus: (0, 1),
            recent: VecDeque::new(),
            steps: Vec::new(),
            is_set_up: false,
        }
    }

    /// Returns the steps of the next turn.
    pub fn next_steps(&mut self, is_open: impl Fn(SessionId) -> bool) -> Vec<Step> {
        self.is_open = std::array::from_fn(|index| is_open(SessionId(index)));
        self.last_schema.clone_from(&self.schema);
        if self.chance(30) {
            self.session = SessionId(self.index(SESSIONS));
        }
        if self.chance(8) {
            self.focus = (self.index(60), self.number(values::IDS));
        }
        if !std::mem::replace(&mut self.is_set_up, true) {
            features::set_up(self);
        } else if self.schema.tables.len() < 3 {
            features::create_table(self);
        } else {
            let mut rest = self.number(1..=self.features.iter().map(|feature| feature.weight).sum());
            let chosen = self.features.iter().find(|feature| {
                rest = rest.saturating_sub(feature.weight);
                rest == 0
            });
            (chosen.expect("the weights add up to the bound").generate)(self);
        }
        std::mem::take(&mut self.steps)
    }

    /// Takes note of a step that failed: a failed definition undoes the turn's changes of the model, and a failed statement
    /// is not repeated in later turns.
    pub fn has_failed(&mut self, step: &Step) {
        if let Step::Run(_, statement) = step {
            if statement.effect == Effect::Definition {
                self.schema.clone_from(&self.last_schema);
            }
            self.recent.retain(|recent| recent != statement);
        }
    }

    fn has(&self, name: &str) -> bool {
        self.features.iter().any(|feature| feature.name == name)
    }

    /// Adds a query or a write of the current session, in any protocol.
    fn emit(&mut self, effect: Effect, text: &str) {
        let mut statement = Statement::new(effect, text);
        statement.commits_blockers = self.chance(85);
        if self.has("parameters") && self.chance(45) {
            // When a literal of a prepared statement is read again, in another time zone, is not promised.
            let mut is_bound = true;
            statement
                .template
                .visit_slots(&mut |slot| is_bound &= slot.parameter_type.is_some());
            statement.protocol = if is_bound && self.chance(65) {
                Protocol::Named
            } else {
                Protocol::Unnamed
            };
        }
        self.recent.push_front(statement.clone());
        self.recent.truncate(RECENT_MAX);
        self.steps.push(Step::Run(self.session, statement));
    }

    /// Adds a command of the current session.
    fn control(&mut self, text: &str) {
        self.steps
            .push(Step::Run(self.session, Statement::new(Effect::Control, text)));
    }

    /// Adds a change of the schema, outside of any transaction block.
    fn define(&mut self, text: &str) {
        self.session = SessionId::OWNER;
        if std::mem::take(&mut self.is_open[self.session.0]) {
            self.control("COMMIT");
        }
        self.steps
            .push(Step::Run(self.session, Statement::new(Effect::Definition, text)));
    }

    /// A name that the history has not used.
    fn name(&self, prefix: &str) -> String {
        self.name_count.set(self.name_count.get() + 1);
        format!("{prefix}{}", self.name_count.get())
    }

    fn number(&self, range: RangeInclusive<u32>) -> u32 {
        self.random.borrow_mut().random_range(range)
    }

    fn index(&self, count: usize) -> usize {
        self.random.borrow_mut().random_range(0..count)
    }

    fn chance(&self, percent: u32) -> bool {
        self.number(1..=100) <= percent
    }

    fn pick<T: Clone>(&self, items: &[T]) -> T {
        items[self.index(items.len())].clone()
    }

    fn pick_any<T>(&self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        (!items.is_empty()).then(|| items.swap_remove(self.index(items.len())))
    }

    /// With some chance a clause that the shrinker may remove, and otherwise nothing.
    fn maybe(&self, percent: u32, clause: impl FnOnce() -> String) -> String {
        if self.chance(percent) {
            optional(&clause())
        } else {
            String::new()
        }
    }

    /// Position of a table in the model, mostly of the one in focus.
    fn table_index(&self) -> usize {
        let count = self.schema.tables.len();
        if self.chance(70) {
            self.focus.0 % count
        } else {
            self.index(count)
        }
    }

    fn table(&self) -> Table {
        self.schema.tables[self.table_index()].clone()
    }

    /// A table or a view.
    fn relation(&self) -> Table {
        let view = self.pick_any(&self.schema.views).filter(|_| self.chance(25));
        view.cloned().unwrap_or_else(|| self.table())
    }
}

#[test]
fn a_seed_decides_the_history() {
    let history = |seed| {
        let mut generator = Generator::new(seed, &[]);
        (0..2000)
            .flat_map(|_| generator.next_steps(|_| false))
            .collect::<Vec<_>>()
    };
    assert!(history(1) == history(1));
    assert!(history(1) != history(2));
}
