//! SET, SHOW, RESET, roles.

use std::sync::Arc;

use planner::eval::SessionFacts;
use planner::types::quote_ident;
use planner::{SqlError, SqlResult, SqlState};

use super::Session;
use super::block::Block;
use super::rows::{Answer, Complete, RowSet, RowTag, Rows, text, text_column};
use super::settings::{self, SETTINGS, Scope, table, value};
use super::shared::{Characteristics, Shared};
use planner::parse::command::{IsolationLevel, Modes, SetValue};

const SET: Answer = Answer::Done(Complete::Fixed("SET"));

impl Session {
    /// SET
    pub(super) async fn set(&mut self, name: &str, value: &SetValue, scope: Scope) -> SqlResult<Answer> {
        if scope == Scope::Local && self.block == Block::Idle {
            self.shared.warn(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "SET LOCAL can only be used in transaction blocks",
            );
        }
        let text = match value {
            SetValue::Current => return Ok(SET),
            SetValue::Default => None,
            SetValue::List(values) => Some(joined(name, values)?),
        };
        self.change(name, text.as_deref(), scope).await?;
        Ok(SET)
    }

    /// RESET
    pub(super) async fn reset(&mut self, name: Option<&str>) -> SqlResult<Answer> {
        match name {
            Some(name) => self.change(name, None, Scope::Session).await?,
            None => {
                self.begin_settings();
                self.shared.settings.lock().reset_all();
            }
        }
        Ok(Answer::Done(Complete::Fixed("RESET")))
    }

    /// SHOW
    pub(super) async fn show(&mut self, name: Option<&str>) -> SqlResult<Answer> {
        // `is_superuser` is looked up in it.
        self.catalog().await?;
        let (columns, rows) = match name {
            Some(name) => {
                let value = self.shared.show(name).ok_or_else(|| settings::unrecognized(name))?;
                (show_columns(Some(name)), vec![vec![text(value)]])
            }
            None => {
                let all = self.shared.settings.lock().show_all();
                let row = |(name, value): (String, String)| {
                    let shown = self.shared.show(&name).unwrap_or(value);
                    vec![text(name), text(shown), text("")]
                };
                (show_columns(None), all.into_iter().map(row).collect())
            }
        };
        Ok(Answer::Rows(RowSet {
            columns,
            rows: Rows::ready(rows),
            tag: RowTag::Fixed("SHOW"),
            is_binary: false,
        }))
    }

    /// SET SESSION CHARACTERISTICS
    pub(super) async fn set_characteristics(&mut self, modes: &Modes) -> SqlResult<Answer> {
        let on_off = |value: bool| if value { "on" } else { "off" };
        let changes = [
            ("default_transaction_isolation", modes.isolation_name()),
            ("default_transaction_read_only", modes.read_only.map(on_off)),
            ("default_transaction_deferrable", modes.deferrable.map(on_off)),
        ];
        for (name, value) in changes {
            if value.is_some() {
                self.change(name, value, Scope::Session).await?;
            }
        }
        Ok(SET)
    }

    /// SET ROLE; `None` is NONE.
    pub(super) async fn set_role(&mut self, role: Option<&str>, scope: Scope) -> SqlResult<Answer> {
        let value = SetValue::List(vec![role.unwrap_or("none").to_owned()]);
        self.set("role", &value, scope).await
    }

    /// SET SESSION AUTHORIZATION; `None` is DEFAULT.
    pub(super) async fn set_authorization(&mut self, role: Option<&str>, scope: Scope) -> SqlResult<Answer> {
        let value = role.map_or(SetValue::Default, |role| SetValue::List(vec![role.to_owned()]));
        self.set("session_authorization", &value, scope).await
    }

    async fn change(&mut self, name: &str, value: Option<&str>, scope: Scope) -> SqlResult<()> {
        if let Some(modes) = transaction_modes(name, value)? {
            return if self.block == Block::Idle {
                Ok(())
            } else {
                self.apply_modes(&modes)
            };
        }
        // What the role may set is decided by its attributes and memberships of this moment.
        let catalog = self.catalog().await?;
        // Outside a block a local change ends with its own statement.
        if scope == Scope::Local && self.block == Block::Idle {
            let mut tried = self.shared.settings.lock().clone();
            return tried.assign(name, value, scope, &catalog);
        }
        self.shared.assign(name, value, scope)
    }
}

impl Shared {
    /// Changes a setting as part of the present transaction, for SET, RESET and `set_config` alike.
    pub(super) fn assign(&self, name: &str, value: Option<&str>, scope: Scope) -> SqlResult<()> {
        let catalog = self.catalog.lock().clone();
        let mut settings = self.settings.lock();
        settings.begin_once();
        settings.assign(name, value, scope, &catalog)?;
        if name.eq_ignore_ascii_case("seed")
            && value.is_some()
            && let Ok(seed) = settings.current().named("seed").parse()
        {
            self.set_seed(seed);
        }
        Ok(())
    }

    /// `set_config` of a transaction mode. A query is running, so the only change still possible is to READ ONLY.
    pub(super) fn change_modes_in_query(&self, modes: &Modes) -> SqlResult<()> {
        let is_on = |name| self.show(name).as_deref() == Some("on");
        let mut current = Characteristics {
            isolation: self.show("transaction_isolation").unwrap_or_default(),
            is_read_only: is_on("transaction_read_only"),
            is_deferrable: is_on("transaction_deferrable"),
        };
        let late = |message: &str| Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        if modes.isolation_name().is_some_and(|level| level != current.isolation) {
            return late("SET TRANSACTION ISOLATION LEVEL must be called before any query");
        }
        if modes.deferrable.is_some() {
            return late("SET TRANSACTION [NOT] DEFERRABLE must be called before any query");
        }
        if modes.read_only == Some(false) && current.is_read_only {
            return late("transaction read-write mode must be set before any query");
        }
        current.is_read_only |= modes.read_only == Some(true);
        *self.characteristics.lock() = Some(current);
        Ok(())
    }
}

/// Columns of SHOW; `None` is ALL.
pub fn show_columns(name: Option<&str>) -> Arc<[planner::statement::ResultColumn]> {
    match name {
        Some(name) => {
            let name =
                table::find(name).map_or_else(|| name.to_lowercase(), |position| SETTINGS[position].name.to_owned());
            [text_column(&name)].into()
        }
        None => ["name", "setting", "description"].map(text_column).into(),
    }
}

/// The settings that are transaction modes by another name.
pub(super) fn transaction_modes(name: &str, value: Option<&str>) -> SqlResult<Option<Modes>> {
    let mut modes = Modes::default();
    let name = name.to_ascii_lowercase();
    let Some(position) = [
        "transaction_isolation",
        "transaction_read_only",
        "transaction_deferrable",
    ]
    .into_iter()
    .position(|known| known == name) else {
        return Ok(None);
    };
    let Some(value) = value else { return Ok(Some(modes)) };
    let setting = table::find(&name).map(|position| &SETTINGS[position]);
    let value = match setting {
        Some(setting) => value::canonical(setting, value)?,
        None => value.to_owned(),
    };
    match position {
        0 => {
            modes.isolation = Some(match value.as_str() {
                "serializable" => IsolationLevel::Serializable,
                "repeatable read" => IsolationLevel::RepeatableRead,
                "read uncommitted" => IsolationLevel::ReadUncommitted,
                _ => IsolationLevel::ReadCommitted,
            });
        }
        1 => modes.read_only = Some(value == "on"),
        _ => modes.deferrable = Some(value == "on"),
    }
    Ok(Some(modes))
}

pub(super) fn joined(name: &str, values: &[String]) -> SqlResult<String> {
    let kind = table::find(name).map(|position| &SETTINGS[position].kind);
    if kind == Some(&table::Kind::Names) {
        let names: Vec<String> = values.iter().map(|name| quote_ident(name)).collect();
        return Ok(names.join(", "));
    }
    if values.len() > 1 && kind != Some(&table::Kind::List) {
        return Err(value::invalid(format!("SET {name} takes only one argument")));
    }
    Ok(values.join(", "))
}
