//! Settings: what SET changes, transactionally.
//!
//! ```text
//!   SET x        changes `current` and `lasting`       COMMIT     current = lasting
//!   SET LOCAL x  changes `current` only                ROLLBACK   both = as at BEGIN
//!   SAVEPOINT    remembers both                        ROLLBACK TO restores both
//! ```
//! The three states are shared maps, so that a transaction that sets nothing copies nothing.

mod describe;
mod function;
mod roles;
mod setting;
pub mod special;
pub mod table;
pub mod value;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use planner::catalog::Catalog;
pub use planner::parse::command::Scope;
use planner::types::Style;
use planner::{SqlError, SqlResult, SqlState};
use txn::Isolation;

pub use function::FunctionScope;
pub use roles::Roles;
pub use table::{Context, Position, SETTINGS, Setting};

/// Values that differ from the defaults.
#[derive(Clone, Debug, Default)]
pub struct Values {
    known: HashMap<Position, Arc<str>>,
    /// Settings with a dot in their name, which anybody may invent.
    custom: BTreeMap<String, Arc<str>>,
    /// `role` and `session_authorization`, by OID.
    pub roles: Roles,
    /// Whether any of the settings that log statements or their durations is on.
    pub logs_statements: bool,
    /// What is left out of the statistics.
    pub untracked: Untracked,
    /// Timeouts, read before every statement.
    pub timeouts: Timeouts,
    /// What values are printed by, parsed once per change.
    pub style: Arc<Style>,
    /// How transactions begin that do not say it themselves.
    pub defaults: TransactionDefaults,
    /// cambium.read_staleness
    pub read_staleness: Option<Duration>,
}

/// What a session's settings leave out of the statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Untracked {
    /// The counters of databases, tables and indexes.
    pub counts: bool,
    /// All statements.
    pub statements: bool,
    /// Statements other than queries and changes of data.
    pub utility: bool,
}

/// How transactions begin that do not say it themselves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionDefaults {
    /// default_transaction_isolation
    pub isolation: Isolation,
    /// default_transaction_read_only
    pub is_read_only: bool,
}

/// Settings in milliseconds that the connection acts on; `None` is never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timeouts {
    /// statement_timeout
    pub statement: Option<Duration>,
    /// idle_in_transaction_session_timeout
    pub idle_in_transaction: Option<Duration>,
    /// idle_session_timeout
    pub idle_session: Option<Duration>,
    /// lock_timeout
    pub lock: Option<Duration>,
}

/// Settings that change no statement's meaning, only how it is watched or reported.
const MEANINGLESS: [&str; 7] = [
    "application_name",
    "cambium.read_staleness",
    "client_min_messages",
    "idle_in_transaction_session_timeout",
    "idle_session_timeout",
    "lock_timeout",
    "statement_timeout",
];

/// Settings of one session.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    current: Arc<Values>,
    lasting: Arc<Values>,
    /// What RESET returns to: the defaults, changed by the startup packet.
    base: Arc<Values>,
    begun: Option<Saved>,
    marks: Vec<Saved>,
    /// The state before each operation that runs as an object's owner, innermost last.
    before_owner: Vec<Saved>,
    /// Transactions that have ended.
    end_count: u64,
    /// Where the values of `base` come from.
    sources: HashMap<Position, Source>,
}

/// Where a session's first value of a setting comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The server's options.
    Server,
    /// ALTER DATABASE … SET
    Database,
    /// ALTER ROLE … SET
    Role,
    /// ALTER ROLE … IN DATABASE … SET
    RoleInDatabase,
    /// The startup packet.
    Client,
}

#[derive(Clone, Debug)]
struct Saved {
    current: Arc<Values>,
    lasting: Arc<Values>,
}

impl Values {
    /// The kept form of a setting.
    pub fn get(&self, position: Position) -> &str {
        self.known
            .get(&position)
            .map_or(SETTINGS[position].default, |value| value)
    }

    /// The kept form of a setting of the table.
    ///
    /// # Panics
    /// If the table has no such setting.
    pub fn named(&self, name: &str) -> &str {
        self.get(position_of(name))
    }

    fn put(&mut self, position: Position, value: Option<Arc<str>>) {
        match value {
            Some(value) => self.known.insert(position, value),
            None => self.known.remove(&position),
        };
        self.refresh(position);
    }

    fn refresh(&mut self, position: Position) {
        let mut style = Style::clone(&self.style);
        if style.set(SETTINGS[position].name, self.get(position)).is_some() {
            self.style = Arc::new(style);
        }
        let timeout = |name: &str| {
            let value = table::find(name)
                .and_then(|position| self.get(position).parse::<u64>().ok())
                .unwrap_or(0);
            (value > 0).then(|| Duration::from_millis(value))
        };
        let read_staleness = timeout("cambium.read_staleness");
        self.timeouts = Timeouts {
            statement: timeout("statement_timeout"),
            idle_in_transaction: timeout("idle_in_transaction_session_timeout"),
            idle_session: timeout("idle_session_timeout"),
            lock: timeout("lock_timeout"),
        };
        self.read_staleness = read_staleness;
        let default = |name: &str| table::find(name).map_or("", |position| self.get(position));
        let logs_statements = default("log_statement") != "none"
            || default("log_duration") == "on"
            || default("log_min_duration_statement") != "-1";
        let untracked = Untracked {
            counts: default("track_counts") == "off",
            statements: default("pg_stat_statements.track") == "none" || default("compute_query_id") == "off",
            utility: default("pg_stat_statements.track_utility") == "off",
        };
        self.defaults = TransactionDefaults {
            isolation: isolation(default("default_transaction_isolation")),
            is_read_only: default("default_transaction_read_only") == "on",
        };
        self.logs_statements = logs_statements;
        self.untracked = untracked;
    }

    /// Everything that differs from the defaults and may change what a statement means, as a text.
    pub fn meaning(&self) -> String {
        let mut known: Vec<_> = self.known.iter().collect();
        known.sort();
        let mut text = String::new();
        for (position, value) in known {
            let name = SETTINGS[*position].name;
            if !MEANINGLESS.contains(&name) {
                text.extend([name, "=", value, "\n"]);
            }
        }
        text
    }
}

fn position_of(name: &str) -> Position {
    table::find(name).expect("the server names only settings of its table")
}

/// An isolation level by its name.
pub fn isolation(name: &str) -> Isolation {
    match name {
        "serializable" => Isolation::Serializable,
        "repeatable read" => Isolation::RepeatableRead,
        _ => Isolation::ReadCommitted,
    }
}

impl Settings {
    /// The values in force.
    pub fn current(&self) -> &Arc<Values> {
        &self.current
    }

    /// What SHOW prints; `None` for an unknown name.
    pub fn show(&self, name: &str) -> Option<String> {
        match table::find(name) {
            Some(position) => Some(value::shown(&SETTINGS[position], self.current.get(position))),
            None => self
                .current
                .custom
                .get(&name.to_lowercase())
                .map(|value| value.to_string()),
        }
    }

    /// Names and values SHOW ALL lists, custom ones last.
    pub fn show_all(&self) -> Vec<(String, String)> {
        let listed = SETTINGS.iter().enumerate().filter(|(_, setting)| setting.is_listed);
        let known = listed.map(|(position, setting)| {
            (
                setting.name.to_owned(),
                value::shown(setting, self.current.get(position)),
            )
        });
        known
            .chain(
                self.current
                    .custom
                    .iter()
                    .map(|(name, value)| (name.clone(), value.to_string())),
            )
            .collect()
    }

    /// Sets any setting as the current role; `None` is the value that RESET gives.
    ///
    /// # Errors
    /// 42704 for an unknown name, 22023 for a bad value, 55P02 for what cannot change, 42501 without the right, 0A000 for a
    /// value that the server cannot honour.
    pub fn assign(&mut self, name: &str, text: Option<&str>, scope: Scope, catalog: &Catalog) -> SqlResult<()> {
        let is_superuser = catalog.is_superuser(self.current.roles.current());
        self.assign_as(name, text, scope, catalog, is_superuser)
    }

    fn assign_as(
        &mut self,
        name: &str,
        text: Option<&str>,
        scope: Scope,
        catalog: &Catalog,
        is_superuser: bool,
    ) -> SqlResult<()> {
        match name.to_ascii_lowercase().as_str() {
            "role" => self.set_role(text, scope, catalog),
            "session_authorization" => self.set_authorization(text, scope, catalog),
            _ => self.set(name, text, scope, is_superuser),
        }
    }

    /// Sets anything but the two roles.
    fn set(&mut self, name: &str, text: Option<&str>, scope: Scope, is_superuser: bool) -> SqlResult<()> {
        let Some(position) = table::find(name) else {
            return self.set_custom(name, text, scope);
        };
        let setting = &SETTINGS[position];
        check_context(setting, is_superuser)?;
        let new = match text {
            Some(text) => Some(self.check(position, text)?),
            None => self.base.known.get(&position).cloned(),
        };
        self.change(scope, |values| values.put(position, new.clone()));
        Ok(())
    }

    /// Sets what the server itself decides (user, database facts) as the value RESET returns to.
    pub fn set_base(&mut self, name: &str, text: &str) {
        if let Some(position) = table::find(name) {
            let text: Arc<str> = text.into();
            self.change(Scope::Session, |values| values.put(position, Some(text.clone())));
            self.base = self.lasting.clone();
            self.sources.insert(position, Source::Server);
        }
    }

    /// Sets a value that the session starts with, and that RESET returns to.
    ///
    /// # Errors
    /// As [`assign`](Self::assign).
    pub fn set_startup(&mut self, name: &str, text: &str, source: Source, catalog: &Catalog) -> SqlResult<()> {
        // The right to store a setting in the catalog was checked when it was stored.
        let may_set_all = source != Source::Client || catalog.is_superuser(self.current.roles.authenticated);
        self.assign_as(name, Some(text), Scope::Session, catalog, may_set_all)?;
        self.base = self.lasting.clone();
        self.sources
            .extend(table::find(name).map(|position| (position, source)));
        Ok(())
    }

    /// RESET ALL, which leaves the roles as they are.
    pub fn reset_all(&mut self) {
        let base = self.base.clone();
        self.change(Scope::Session, |values| {
            let old = std::mem::replace(values, Values::clone(&base));
            values.roles = old.roles;
            for position in roles::SHOWN_IN.map(position_of) {
                values.put(position, old.known.get(&position).cloned());
            }
            // A custom setting stays defined once it was set.
            for name in old.custom.into_keys() {
                values.custom.entry(name).or_insert_with(|| "".into());
            }
        });
    }

    /// Begins a transaction block.
    pub fn begin(&mut self) {
        self.begun = Some(Saved {
            current: self.current.clone(),
            lasting: self.lasting.clone(),
        });
        self.marks.clear();
    }

    /// Begins one unless one is open: an implicit block begins with its first SET.
    pub fn begin_once(&mut self) {
        if self.begun.is_none() {
            self.begin();
        }
    }

    /// Ends a transaction block.
    pub fn end(&mut self, is_committed: bool) {
        let begun = self.begun.take();
        self.end_count += 1;
        self.marks.clear();
        if is_committed {
            self.current = self.lasting.clone();
        } else {
            if let Some(saved) = begun {
                self.lasting = saved.lasting;
            }
            self.current = self.lasting.clone();
        }
    }

    /// Remembers the state at a savepoint; savepoints are numbered from 0 outwards in.
    pub fn mark(&mut self) {
        self.marks.push(Saved {
            current: self.current.clone(),
            lasting: self.lasting.clone(),
        });
    }

    /// Restores the state of the savepoint at a depth, which stays.
    pub fn rollback_to(&mut self, depth: usize) {
        self.marks.truncate(depth + 1);
        if let Some(saved) = self.marks.last() {
            (self.current, self.lasting) = (saved.current.clone(), saved.lasting.clone());
        }
    }

    /// The number of savepoints.
    pub fn depth(&self) -> usize {
        self.marks.len()
    }

    /// Forgets savepoints from a depth on.
    pub fn release(&mut self, depth: usize) {
        self.marks.truncate(depth);
    }

    fn set_custom(&mut self, name: &str, text: Option<&str>, scope: Scope) -> SqlResult<()> {
        let name = name.to_lowercase();
        if !name.contains('.') {
            return Err(unrecognized(&name));
        }
        let valid = name.split('.').all(|part| {
            part.starts_with(|c: char| c.is_alphabetic() || c == '_')
                && part.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '$')
        });
        if !valid {
            return Err(SqlError::new(
                SqlState::INVALID_NAME,
                format!("invalid configuration parameter name \"{name}\""),
            )
            .detail("Custom parameter names must be two or more simple identifiers separated by dots."));
        }
        let text: Option<Arc<str>> = text.map(Into::into).or_else(|| self.base.custom.get(&name).cloned());
        self.change(scope, |values| {
            match &text {
                Some(text) => values.custom.insert(name.clone(), text.clone()),
                None => values.custom.insert(name.clone(), "".into()),
            };
        });
        Ok(())
    }

    fn check(&self, position: Position, text: &str) -> SqlResult<Arc<str>> {
        let setting = &SETTINGS[position];
        let value = value::canonical(setting, text)?;
        Ok(special::check(setting, &value, self.current.get(position))?.into())
    }

    fn change(&mut self, scope: Scope, change: impl Fn(&mut Values)) {
        change(Arc::make_mut(&mut self.current));
        if scope == Scope::Session {
            change(Arc::make_mut(&mut self.lasting));
        }
    }
}

/// 42704
pub fn unrecognized(name: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("unrecognized configuration parameter \"{name}\""),
    )
}

fn check_context(setting: &Setting, is_superuser: bool) -> SqlResult<()> {
    let name = setting.name;
    match setting.context {
        Context::User => Ok(()),
        Context::Superuser if is_superuser => Ok(()),
        Context::Superuser => Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied to set parameter \"{name}\""),
        )),
        Context::Start => Err(SqlError::new(
            SqlState::CANT_CHANGE_RUNTIME_PARAM,
            format!("parameter \"{name}\" cannot be changed without restarting the server"),
        )),
        Context::Fixed => Err(SqlError::new(
            SqlState::CANT_CHANGE_RUNTIME_PARAM,
            format!("parameter \"{name}\" cannot be changed"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn show(settings: &Settings, name: &str) -> String {
        settings.show(name).unwrap()
    }

    #[test]
    fn set_survives_commit_and_not_rollback() {
        let mut settings = Settings::default();
        settings.begin();
        settings.set("work_mem", Some("8MB"), Scope::Session, true).unwrap();
        settings.end(false);
        assert_eq!(show(&settings, "work_mem"), "4MB");
        settings.begin();
        settings.set("work_mem", Some("8MB"), Scope::Session, true).unwrap();
        settings
            .set("statement_timeout", Some("1s"), Scope::Local, true)
            .unwrap();
        assert_eq!(settings.current().timeouts.statement, Some(Duration::from_secs(1)));
        settings.end(true);
        assert_eq!(
            (show(&settings, "work_mem"), show(&settings, "statement_timeout")),
            ("8MB".into(), "0".into())
        );
        assert_eq!(settings.current().timeouts.statement, None);
    }

    #[test]
    fn rollback_to_restores_the_savepoint() {
        let mut settings = Settings::default();
        settings.begin();
        settings.set("work_mem", Some("8MB"), Scope::Local, true).unwrap();
        settings.mark();
        settings.set("work_mem", Some("9MB"), Scope::Session, true).unwrap();
        settings.rollback_to(0);
        assert_eq!(show(&settings, "work_mem"), "8MB");
        settings.end(true);
        assert_eq!(show(&settings, "work_mem"), "4MB");
    }

    #[test]
    fn custom_names_need_a_dot() {
        let mut settings = Settings::default();
        settings.set("my.Var", Some("x"), Scope::Session, false).unwrap();
        assert_eq!(show(&settings, "MY.var"), "x");
        let error = settings.set("nonsense", Some("x"), Scope::Session, false).unwrap_err();
        assert_eq!(
            error.fields().message,
            "unrecognized configuration parameter \"nonsense\""
        );
        assert_eq!(
            settings
                .set("a.1b", Some("x"), Scope::Session, false)
                .unwrap_err()
                .code(),
            SqlState::INVALID_NAME
        );
    }

    #[test]
    fn fixed_and_superuser_settings_are_guarded() {
        let mut settings = Settings::default();
        let code = |result: SqlResult<()>| result.unwrap_err().code();
        assert_eq!(
            code(settings.set("server_version", Some("16"), Scope::Session, true)),
            SqlState::CANT_CHANGE_RUNTIME_PARAM
        );
        assert_eq!(
            code(settings.set("deadlock_timeout", Some("2s"), Scope::Session, false)),
            SqlState::INSUFFICIENT_PRIVILEGE
        );
    }
}
