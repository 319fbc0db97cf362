//! The syntax of CSV, for reading and writing.
//!
//! The `csv` crate would not tell `""` from an empty field, which is NULL, and takes an unclosed quote to the end of the file
//! without an error.

use anyhow::{Result, bail, ensure};

use super::source::{RECORD_BYTES_MAX, Text};

/// Most fields of a record: ten times as many as a table has columns.
const FIELD_COUNT_MAX: usize = 16_000;

/// A field. One without quotes has lost the white space around it.
#[derive(Clone)]
pub(super) struct Field {
    pub(super) text: String,
    pub(super) is_quoted: bool,
}

/// The fields of a line, or of several if a quoted field has line breaks.
#[derive(Clone)]
pub(super) struct Record {
    /// The line that it begins on.
    pub(super) line: u64,
    pub(super) fields: Vec<Field>,
}

impl Record {
    pub(super) fn is_blank(&self) -> bool {
        self.fields.iter().all(|field| field.text.is_empty())
    }
}

/// Reads a record; `None` at the end of the file.
pub(super) fn read_record(text: &mut Text, delimiter: u8) -> Result<Option<Record>> {
    if text.peek()?.is_none() {
        return Ok(None);
    }
    let (line, mut fields, mut bytes_left) = (text.line(), Vec::new(), RECORD_BYTES_MAX);
    loop {
        let field = read_field(text, delimiter, bytes_left)?;
        bytes_left -= field.text.len();
        fields.push(field);
        ensure!(fields.len() <= FIELD_COUNT_MAX, "line {line} has too many fields");
        match text.next()? {
            Some(byte) if byte == delimiter => continue,
            Some(b'\r') => drop(text.next_if(|byte| byte == b'\n')?),
            Some(b'\n') | None => {}
            Some(_) => bail!(
                "line {}: text follows a closing quote; write a quote in a field as \"\"",
                text.line()
            ),
        }
        return Ok(Some(Record { line, fields }));
    }
}

fn read_field(text: &mut Text, delimiter: u8, bytes_max: usize) -> Result<Field> {
    let is_padding = |byte: u8| byte != delimiter && matches!(byte, b' ' | b'\t');
    while text.next_if(is_padding)?.is_some() {}
    let (line, mut bytes) = (text.line(), Vec::new());
    let is_quoted = text.next_if(|byte| byte == b'"')?.is_some();
    loop {
        let byte = match is_quoted {
            false => text.next_if(|byte| byte != delimiter && !matches!(byte, b'\r' | b'\n'))?,
            true => match text.next()? {
                Some(b'"') => text.next_if(|byte| byte == b'"')?,
                None => bail!("line {line}: a quote is not closed"),
                byte => byte,
            },
        };
        let Some(byte) = byte else { break };
        ensure!(
            bytes.len() < bytes_max,
            "line {line}: a quote is not closed, or the record has more than {RECORD_BYTES_MAX} bytes"
        );
        bytes.push(byte);
    }
    while text.next_if(is_padding)?.is_some() {}
    let mut text = String::from_utf8(bytes)?;
    if !is_quoted && text.trim().len() < text.len() {
        text = text.trim().to_owned();
    }
    Ok(Field { text, is_quoted })
}

/// Appends a field that [`read_record`] reads as the same text, whichever of the usual delimiters it tries.
pub(super) fn write_field(out: &mut String, text: &str) {
    if text.is_empty() || text.trim().len() < text.len() || text.contains([',', ';', '|', '\t', '"', '\r', '\n']) {
        out.push('"');
        out.push_str(&text.replace('"', "\"\""));
        out.push('"');
    } else {
        out.push_str(text);
    }
}

/// Whether a spreadsheet would take a text for a formula, once any apostrophes before it are gone. Export puts one more
/// apostrophe before such a text, and import takes one away.
pub(super) fn is_formula(text: &str) -> bool {
    let text = text.trim_start_matches('\'');
    let is_number = || text.bytes().any(|byte| byte.is_ascii_digit()) && text.parse::<f64>().is_ok();
    text.starts_with(['=', '+', '-', '@', '\t', '\r']) && !is_number()
}
