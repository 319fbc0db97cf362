//! Settings as `pg_settings` shows them: numbers in their base unit, with bounds and origin.

use std::sync::Arc;

use planner::system::SettingInfo;

use super::table::{Context, Effect, Kind};
use super::{Position, SETTINGS, Settings, Source, value};

impl Settings {
    /// Describes the listed settings.
    pub fn describe(&self) -> Vec<SettingInfo> {
        let listed = (0..SETTINGS.len()).filter(|position| SETTINGS[*position].is_listed);
        listed.map(|position| self.describe_one(position)).collect()
    }

    fn describe_one(&self, position: Position) -> SettingInfo {
        let setting = &SETTINGS[position];
        let (kind, unit, range, words) = match setting.kind {
            Kind::Bool => ("bool", None, None, None),
            Kind::Integer(min, max, unit) => ("integer", Some(unit), Some((min.to_string(), max.to_string())), None),
            Kind::Real(min, max, unit) => ("real", Some(unit), Some((real(min), real(max))), None),
            Kind::Enum(words) => ("enum", None, None, Some(words)),
            Kind::Text | Kind::List | Kind::Names => ("string", None, None, None),
        };
        SettingInfo {
            name: setting.name.to_owned(),
            value: self.current.get(position).to_owned(),
            unit: unit.and_then(value::unit_name).map(str::to_owned),
            description: match setting.effect {
                Effect::Acts => None,
                Effect::Hint => Some("A tuning hint without effect."),
                Effect::Only(_) => Some("Takes only the values that describe how the server works."),
            },
            context: match setting.context {
                Context::User => "user",
                Context::Superuser => "superuser",
                Context::Start => "postmaster",
                Context::Fixed => "internal",
            },
            kind,
            source: self.source(position),
            range,
            words,
            boot_value: setting.default,
            reset_value: self.base.get(position).to_owned(),
        }
    }

    fn source(&self, position: Position) -> &'static str {
        // RESET shares the text of `base`, whereas SET makes a new one even for the same value.
        let base = self.base.known.get(&position);
        let is_changed = |current: &Arc<str>| base.is_none_or(|base| !Arc::ptr_eq(base, current));
        if self.current.known.get(&position).is_some_and(is_changed) {
            return "session";
        }
        match self.sources.get(&position) {
            None => "default",
            Some(Source::Server) => "command line",
            Some(Source::Database) => "database",
            Some(Source::Role) => "user",
            Some(Source::RoleInDatabase) => "database user",
            Some(Source::Client) => "client",
        }
    }
}

fn real(bound: f64) -> String {
    match bound == f64::MAX {
        true => "1.79769e+308".to_owned(),
        false => bound.to_string(),
    }
}
