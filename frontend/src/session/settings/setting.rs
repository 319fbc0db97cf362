//! The definition of one setting: its values, who may change it, and what it does.

/// Who may change a setting, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Context {
    /// Any session, any time.
    User,
    /// Superusers.
    Superuser,
    /// Only at server start.
    Start,
    /// Never.
    Fixed,
}

/// What values a setting takes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// on and off.
    Bool,
    /// An integer in a range, of a unit.
    Integer(i64, i64, Unit),
    /// A float in a range, of a unit.
    Real(f64, f64, Unit),
    /// One of these words.
    Enum(&'static [&'static str]),
    /// Any text.
    Text,
    /// A comma-separated list of words (DateStyle).
    List,
    /// A comma-separated list of identifiers (search_path).
    Names,
}

/// Base unit of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the units of their names")]
pub enum Unit {
    None,
    Bytes,
    Kilobytes,
    /// 8 kB
    Blocks,
    Megabytes,
    Milliseconds,
    Seconds,
    Minutes,
}

/// What the value of a setting does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It acts as in PostgreSQL, or states a fact about the server.
    Acts,
    /// Nothing: it tunes a part of PostgreSQL that Cambium lacks, and no value can change an answer.
    Hint,
    /// These values describe how the server works; all others raise 0A000. A final `*` matches any ending.
    Only(&'static [&'static str]),
}

/// A setting.
#[derive(Debug)]
pub struct Setting {
    /// Name as SHOW spells it.
    pub name: &'static str,
    /// Values.
    pub kind: Kind,
    /// Default.
    pub default: &'static str,
    /// Who may change it.
    pub context: Context,
    /// Whether the client is told of changes (ParameterStatus).
    pub is_reported: bool,
    /// Whether SHOW ALL and `pg_settings` list it.
    pub is_listed: bool,
    /// What its value does.
    pub effect: Effect,
}

impl Setting {
    pub(super) const fn reported(mut self) -> Self {
        self.is_reported = true;
        self
    }

    pub(super) const fn unlisted(mut self) -> Self {
        self.is_listed = false;
        self
    }

    pub(super) const fn hint(mut self) -> Self {
        self.effect = Effect::Hint;
        self
    }

    pub(super) const fn only(mut self, values: &'static [&'static str]) -> Self {
        self.effect = Effect::Only(values);
        self
    }
}

/// A setting that anybody may change.
pub(super) const fn user(name: &'static str, kind: Kind, default: &'static str) -> Setting {
    Setting {
        name,
        kind,
        default,
        context: Context::User,
        is_reported: false,
        is_listed: true,
        effect: Effect::Acts,
    }
}

/// A tuning hint that anybody may change.
pub(super) const fn hint(name: &'static str, kind: Kind, default: &'static str) -> Setting {
    user(name, kind, default).hint()
}

pub(super) const fn superuser(name: &'static str, kind: Kind, default: &'static str) -> Setting {
    Setting {
        context: Context::Superuser,
        ..user(name, kind, default)
    }
}

pub(super) const fn start(name: &'static str, kind: Kind, default: &'static str) -> Setting {
    Setting {
        context: Context::Start,
        ..user(name, kind, default)
    }
}

pub(super) const fn fixed(name: &'static str, kind: Kind, default: &'static str) -> Setting {
    Setting {
        context: Context::Fixed,
        ..user(name, kind, default)
    }
}
