//! Log: what a process says on standard error, a line for each event, which names the node.
//!
//! ```text
//!   n2 2026-12-23T10:15:02.113470Z  INFO txn::replica: leads shard=3 term=7
//!   {"timestamp":"2026-12-23T10:15:02.113470Z","level":"INFO","node":2,"target":"txn::replica","fields":{"message":"leads","shard":3,"term":7}}
//! ```
//! The JSON is laid out as that of `tracing-subscriber`, which has no place for a field of all events but spans, and those end
//! where a task begins.

use std::fmt;
use std::io::IsTerminal;
use std::sync::OnceLock;

use clap::ValueEnum;
use serde_json::{Map, Value, json};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::FmtContext;
use tracing_subscriber::fmt::format::{self, FormatEvent, FormatFields, Writer};
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::registry::LookupSpan;

/// What is logged unless `RUST_LOG` says otherwise: what goes wrong, and what happens to a cluster. Raft warns of each heartbeat
/// that a dead node does not answer, and calls it an error if nobody waits for an answer any more; that a node is dead, or a group
/// has stopped, is said once elsewhere.
const LOGGED: &str = "warn,openraft=error,openraft::raft=off,txn::cluster=info,txn::replica=info,frontend::connection::log=info,\
     frontend::server::reload=info";

/// The node of this process, once it has a number.
static NODE: OnceLock<u64> = OnceLock::new();

/// Values of `--log-format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// For people.
    Text,
    /// For programs.
    Json,
}

/// Logs from now on.
pub fn start(format: LogFormat) {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(LOGGED));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .event_format(format)
        .init();
}

/// Says which node logs.
pub fn name_node(id: u64) {
    // In tests a process may have several: the first one counts.
    let _ = NODE.set(id);
}

impl<S, N> FormatEvent<S, N> for LogFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        match self {
            LogFormat::Text => {
                if let Some(node) = NODE.get() {
                    write!(writer, "n{node} ")?;
                }
                format::format().format_event(context, writer, event)
            }
            LogFormat::Json => {
                let mut timestamp = String::new();
                SystemTime.format_time(&mut Writer::new(&mut timestamp))?;
                let mut fields = Fields(Map::new());
                event.record(&mut fields);
                let line = json!({
                    "timestamp": timestamp,
                    "level": event.metadata().level().as_str(),
                    "node": NODE.get(),
                    "target": event.metadata().target(),
                    "fields": fields.0,
                });
                writeln!(writer, "{line}")
            }
        }
    }
}

/// Fields of an event.
struct Fields(Map<String, Value>);

impl Fields {
    fn put(&mut self, field: &Field, value: impl Into<Value>) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

impl Visit for Fields {
    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_a_line_of_json_with_its_fields() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let log = tracing_subscriber::fmt()
            .with_writer(std::fs::File::create(&path).unwrap())
            .event_format(LogFormat::Json)
            .finish();
        tracing::subscriber::with_default(log, || {
            tracing::info!(shard = 3, is_led = true, error = %"a \"quoted\"\nword", "moves");
            tracing::warn!("more");
        });
        let written = std::fs::read_to_string(&path).unwrap();
        let lines: Vec<&str> = written.lines().collect();
        assert_eq!(lines.len(), 2);
        let event: Value = serde_json::from_str(lines[0]).unwrap();
        let fields = json!({ "message": "moves", "shard": 3, "is_led": true, "error": "a \"quoted\"\nword" });
        assert_eq!((&event["fields"], &event["level"]), (&fields, &json!("INFO")));
        assert!(event.get("node").is_some() && event["timestamp"].is_string());
    }
}
