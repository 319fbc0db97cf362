//! What the server logs about its clients, as the `log_*` settings ask: statements, durations, errors and refused logins.

use std::net::SocketAddr;
use std::time::Instant;

use planner::eval::SessionFacts;
use planner::parse::command::Command;
use planner::{Severity, SqlError, parse};
use sqlparser::ast;

use crate::session::settings::Values;
use crate::session::shared::Shared;

/// The levels of `log_min_messages` in ascending order. Unlike for clients, `log` ranks above `error`.
const LEVELS: [&str; 12] = [
    "debug5", "debug4", "debug3", "debug2", "debug1", "info", "notice", "warning", "error", "log", "fatal", "panic",
];

/// A running statement whose duration may be logged.
#[derive(Default)]
pub(super) struct Statement(Option<(String, Instant)>);

impl Statement {
    /// Logs a statement if `log_statement` asks for it.
    pub(super) fn begin(shared: &Shared, text: &str) -> Statement {
        let values = {
            let settings = shared.settings.lock();
            if !settings.current().logs_statements {
                return Statement(None);
            }
            settings.current().clone()
        };
        if !reaches(&values, "log", "log_min_messages") {
            return Statement(None);
        }
        let statement = without_password(text);
        if is_logged(values.named("log_statement"), text) {
            let (session, role) = (shared.identity.id, shared.current_user());
            tracing::info!(session, role, statement, "statement");
        }
        Statement(Some((statement.to_owned(), Instant::now())))
    }

    /// Logs the duration of a statement that has succeeded, if the settings ask for it.
    pub(super) fn end(self, shared: &Shared) {
        let Some((statement, began)) = self.0 else { return };
        let values = shared.settings.lock().current().clone();
        let (session, duration_ms) = (shared.identity.id, began.elapsed().as_micros() as f64 / 1000.0);
        // -1, which turns it off, is no u32.
        let slow_ms = values.named("log_min_duration_statement").parse::<u32>();
        if slow_ms.is_ok_and(|slow_ms| duration_ms >= f64::from(slow_ms)) {
            tracing::info!(session, duration_ms, statement, "duration");
        } else if values.named("log_duration") == "on" {
            tracing::info!(session, duration_ms, "duration");
        }
    }
}

/// Logs an error or notice of a session that reaches `log_min_messages`.
pub(super) fn report(shared: &Shared, error: &SqlError, severity: Severity) {
    let level = match severity {
        Severity::Debug => "debug1",
        Severity::Log => "log",
        Severity::Info => "info",
        Severity::Notice => "notice",
        Severity::Warning => "warning",
        Severity::Error => "error",
        Severity::Fatal => "fatal",
    };
    let values = shared.settings.lock().current().clone();
    if !reaches(&values, level, "log_min_messages") {
        return;
    }
    let (fields, verbosity) = (error.fields(), values.named("log_error_verbosity"));
    let (query, role) = (shared.activity.lock().query.clone(), shared.current_user());
    tracing::info!(
        session = shared.identity.id,
        role,
        severity = level,
        code = (verbosity == "verbose").then_some(fields.code.0),
        text = fields.message.as_str(),
        detail = fields.detail.as_deref().filter(|_| verbosity != "terse"),
        hint = fields.hint.as_deref().filter(|_| verbosity != "terse"),
        statement = reaches(&values, level, "log_min_error_statement").then(|| without_password(&query)),
        "report"
    );
}

/// Logs a client that got no session.
pub(super) fn refusal(client: SocketAddr, error: &SqlError) {
    tracing::info!(%client, text = error.fields().message.as_str(), "connection refused");
}

/// Whether a level is at least that of a setting.
fn reaches(values: &Values, level: &str, setting: &str) -> bool {
    let rank = |level: &str| LEVELS.iter().position(|known| *known == level);
    rank(level) >= rank(values.named(setting))
}

/// Whether a value of `log_statement` covers any statement of a text.
fn is_logged(wanted: &str, text: &str) -> bool {
    if matches!(wanted, "none" | "all") {
        return wanted == "all";
    }
    let statements = parse::parse_input(text).unwrap_or_default();
    statements.iter().any(|parsed| is_covered(&parsed.ast, wanted == "mod"))
}

/// Whether a statement changes the schema, or data if `with_data`. EXECUTE counts as a change of data, whatever was prepared.
fn is_covered(statement: &parse::Statement, with_data: bool) -> bool {
    match statement {
        parse::Statement::Ddl(ddl) => match **ddl {
            parse::ddl::Ddl::Truncate(_) => with_data,
            parse::ddl::Ddl::Lock(_) | parse::ddl::Ddl::Maintain(_) => false,
            _ => true,
        },
        parse::Statement::Explain(explain) => explain.analyzes() && is_covered(&explain.statement, with_data),
        parse::Statement::Query(tree) => with_data && changes_data(tree),
        parse::Statement::Command(command) => {
            with_data && matches!(**command, Command::Copy(_) | Command::Execute { .. })
        }
    }
}

fn changes_data(statement: &ast::Statement) -> bool {
    planner::parse::writes(statement).is_some_and(|verb| !verb.starts_with("SELECT"))
}

/// A statement about a role up to the word PASSWORD, so that no password reaches the log; any other as it is.
fn without_password(text: &str) -> &str {
    const WORD: &str = "password";
    let folded = text.to_ascii_lowercase();
    let role = ["role", "user", "group"]
        .iter()
        .filter_map(|word| folded.find(word))
        .min();
    let is_definition = folded.contains("create") || folded.contains("alter");
    match role
        .filter(|_| is_definition)
        .and_then(|role| Some(role + folded[role..].find(WORD)?))
    {
        Some(at) => &text[..at + WORD.len()],
        None => text,
    }
}
