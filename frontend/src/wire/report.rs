//! Report: errors and notices as protocol fields.

use bytes::BufMut;
use planner::{Severity, SqlError};

use super::output::{Output, put_text};

/// PostgreSQL's word for a severity.
fn word(severity: Severity) -> &'static str {
    match severity {
        Severity::Debug => "DEBUG",
        Severity::Log => "LOG",
        Severity::Info => "INFO",
        Severity::Notice => "NOTICE",
        Severity::Warning => "WARNING",
        Severity::Error => "ERROR",
        Severity::Fatal => "FATAL",
    }
}

/// Appends an ErrorResponse, or a NoticeResponse below ERROR.
///
/// An ERROR that the client's encoding cannot express is replaced by 22P05, as in PostgreSQL. Other reports cannot fail a
/// statement any more, and get question marks.
pub fn encode(report: &SqlError, severity: Severity, output: &mut Output) {
    let encoding = output.encoding;
    let mut sent = fields(report, severity);
    if severity == Severity::Error
        && let Some(error) = sent.iter().find_map(|(_, text)| encoding.encode(text).err())
    {
        sent = fields(&error, severity);
    }
    let tag = if severity >= Severity::Error { b'E' } else { b'N' };
    output.message(tag, |buffer| {
        for (tag, text) in &sent {
            buffer.put_u8(*tag);
            put_text(buffer, encoding.encode_lossy(text));
        }
        buffer.put_u8(0);
    });
}

fn fields(report: &SqlError, severity: Severity) -> Vec<(u8, String)> {
    let report = report.fields();
    let mut fields = vec![
        (b'S', word(severity).to_owned()),
        (b'V', word(severity).to_owned()),
        (b'C', report.code.0.to_owned()),
        (b'M', clean(&report.message)),
    ];
    let mut optional = |tag: u8, value: &Option<String>| fields.extend(value.as_ref().map(|value| (tag, clean(value))));
    optional(b'D', &report.detail);
    optional(b'H', &report.hint);
    optional(b'P', &report.position.map(|position| position.to_string()));
    optional(
        b'p',
        &report.internal.as_ref().map(|(_, position)| position.to_string()),
    );
    optional(b'q', &report.internal.as_ref().map(|(query, _)| query.clone()));
    optional(b'W', &report.context);
    optional(b's', &report.object.schema);
    optional(b't', &report.object.table);
    optional(b'c', &report.object.column);
    optional(b'd', &report.object.data_type);
    optional(b'n', &report.object.constraint);
    fields
}

/// A field ends at its first zero byte, so a message that quotes one must not carry it on.
fn clean(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use planner::SqlState;

    #[test]
    fn an_error_carries_its_fields() {
        let error = SqlError::new(SqlState::UNIQUE_VIOLATION, "duplicate key")
            .detail("Key (id)=(1) already exists.")
            .at(Some(7))
            .object(|object| object.constraint = Some("t_pkey".into()));
        let mut output = Output::default();
        encode(&error, Severity::Error, &mut output);
        let buffer = output.pending();
        let text = String::from_utf8_lossy(&buffer[5..]).into_owned();
        assert_eq!(buffer[0], b'E');
        for field in [
            "SERROR\0",
            "C23505\0",
            "Mduplicate key\0",
            "DKey (id)=(1) already exists.\0",
            "P7\0",
            "nt_pkey\0",
        ] {
            assert!(text.contains(field), "{field:?} in {text:?}");
        }
    }
}
