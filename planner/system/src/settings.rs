//! The rows of `pg_settings` and `pg_show_all_settings()`.

use planner_executor::session::{ExecutionSession, SettingInfo};
use storage::Datum;

use super::builder::{maybe, text};
use crate::types::oid;

/// Returns a row for each setting, in the order of the columns of `pg_settings`.
pub fn rows(session: &dyn ExecutionSession) -> Vec<Vec<Datum>> {
    session.settings().into_iter().map(row).collect()
}

fn row(setting: SettingInfo) -> Vec<Datum> {
    let (min, max) = setting.range.unzip();
    let words = |words: &[&str]| Datum::array(oid::TEXT, words.iter().map(text).collect());
    let (category, extra_description, source_file, source_line) = (Datum::Null, Datum::Null, Datum::Null, Datum::Null);
    let is_restart_pending = Datum::Bool(false);
    vec![
        text(setting.name),
        text(setting.value),
        maybe(setting.unit),
        category,
        maybe(setting.description),
        extra_description,
        text(setting.context),
        text(setting.kind),
        text(setting.source),
        maybe(min),
        maybe(max),
        setting.words.map_or(Datum::Null, words),
        text(setting.boot_value),
        text(setting.reset_value),
        source_file,
        source_line,
        is_restart_pending,
    ]
}
