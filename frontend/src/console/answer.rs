//! The answer to one text of SQL, collected from the server's messages within bounds on rows and bytes.

use std::io;

use fallible_iterator::FallibleIterator;
use planner::SqlState;
use postgres_protocol::message::backend::{self, ErrorFields, Message};
use serde::Serialize;

/// Most rows kept of one result. The statement still runs to its end: stopping it would undo what it wrote.
const ROWS_MAX: usize = 10_000;
/// Most bytes of rows and notices kept of one answer.
const BYTES_MAX: usize = 8 << 20;

/// What a text of SQL produced.
#[derive(Debug, Default, Serialize)]
pub(super) struct Answer {
    /// One for each statement that succeeded.
    results: Vec<ResultSet>,
    notices: Vec<Report>,
    pub(super) error: Option<Report>,
    /// The session's state afterwards.
    pub(super) status: Status,
    /// Whether rows or notices were left out.
    is_truncated: bool,
    pub(super) elapsed_ms: f64,
    #[serde(skip)]
    current: ResultSet,
    #[serde(skip)]
    kept_bytes: usize,
}

/// The state of a session between two texts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    Idle,
    Transaction,
    Failed,
    #[default]
    Closed,
}

#[derive(Debug, Default, Serialize)]
struct ResultSet {
    columns: Vec<Column>,
    /// The first rows, as text.
    rows: Vec<Vec<Option<String>>>,
    /// All rows, kept or not.
    row_count: usize,
    tag: String,
}

#[derive(Debug, Serialize)]
struct Column {
    name: String,
    type_oid: u32,
}

/// An error or a notice.
#[derive(Debug, Default, Serialize)]
pub(super) struct Report {
    severity: String,
    pub(super) code: String,
    message: String,
    detail: Option<String>,
    hint: Option<String>,
    /// In characters of the text, from 1.
    position: Option<u32>,
}

impl Report {
    pub(super) fn error(code: SqlState, message: impl Into<String>) -> Report {
        Report {
            severity: "ERROR".into(),
            code: code.0.into(),
            message: message.into(),
            ..Report::default()
        }
    }

    fn read(mut fields: ErrorFields<'_>) -> io::Result<Report> {
        let mut report = Report::default();
        while let Some(field) = fields.next()? {
            let value = text(field.value_bytes());
            match field.type_() {
                b'V' => report.severity = value,
                b'C' => report.code = value,
                b'M' => report.message = value,
                b'D' => report.detail = Some(value),
                b'H' => report.hint = Some(value),
                b'P' => report.position = value.parse().ok(),
                _ => {}
            }
        }
        Ok(report)
    }
}

impl Answer {
    /// Accounts for a message by its header, and says whether to read it. Any other is skipped without being buffered.
    pub(super) fn admit(&mut self, tag: u8, size: usize) -> bool {
        let fits = self.kept_bytes + size <= BYTES_MAX;
        let is_kept = match tag {
            backend::DATA_ROW_TAG | backend::COPY_DATA_TAG => {
                // The rows that are kept have no gaps.
                let is_next = self.current.rows.len() == self.current.row_count;
                self.current.row_count += 1;
                fits && is_next && self.current.row_count <= ROWS_MAX
            }
            backend::ROW_DESCRIPTION_TAG | backend::NOTICE_RESPONSE_TAG | backend::NOTIFICATION_RESPONSE_TAG => fits,
            backend::ERROR_RESPONSE_TAG if size > BYTES_MAX => {
                let message = "the statement failed with a message that is too long to show";
                self.error = Some(Report::error(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
                false
            }
            _ => size <= BYTES_MAX,
        };
        match is_kept {
            true => self.kept_bytes += size,
            false => self.is_truncated = true,
        }
        is_kept
    }

    /// Adds a message that was admitted.
    pub(super) fn add(&mut self, message: Message) -> io::Result<()> {
        match message {
            Message::RowDescription(body) => {
                let columns = body.fields().map(|field| {
                    Ok(Column {
                        name: field.name().into(),
                        type_oid: field.type_oid(),
                    })
                });
                self.current.columns = columns.collect()?;
            }
            Message::DataRow(body) => {
                let values = body
                    .ranges()
                    .map(|range| Ok(range.map(|range| text(&body.buffer()[range]))));
                self.current.rows.push(values.collect()?);
            }
            Message::CopyOutResponse(_) => self.current.columns.push(Column {
                name: "line".into(),
                type_oid: planner::types::oid::TEXT,
            }),
            Message::CopyData(body) => {
                let line = body.data().strip_suffix(b"\n").unwrap_or(body.data());
                self.current.rows.push(vec![Some(text(line))]);
            }
            Message::CommandComplete(body) => {
                self.current.tag = body.tag()?.into();
                self.results.push(std::mem::take(&mut self.current));
            }
            Message::ErrorResponse(body) => self.error = Some(Report::read(body.fields())?),
            Message::NoticeResponse(body) => self.notices.push(Report::read(body.fields())?),
            Message::NotificationResponse(body) => self.notices.push(Report {
                severity: "NOTIFY".into(),
                code: "00000".into(),
                message: format!("{}: {}", body.channel()?, body.message()?),
                ..Report::default()
            }),
            Message::ReadyForQuery(body) => {
                self.status = match body.status() {
                    b'I' => Status::Idle,
                    b'T' => Status::Transaction,
                    _ => Status::Failed,
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Only binary cursors and binary COPY send anything but UTF-8.
fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
