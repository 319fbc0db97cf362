//! Splits JSON text into documents: the elements of one array, or values that follow each other.

use anyhow::{Result, anyhow, bail, ensure};
use storage::{JsonError, Jsonb};

use super::source::{Format, RECORD_BYTES_MAX, Source, Text};

/// A valid document.
pub(super) struct Document {
    /// The line that it begins on.
    pub(super) line: u64,
    pub(super) text: String,
    pub(super) value: Jsonb,
}

/// The documents of a file.
pub(super) struct Documents {
    text: Text,
    /// Whether the next document is an element of the file's array.
    is_in_array: bool,
    is_first: bool,
}

impl Documents {
    pub(super) fn open(source: &Source, format: Format, label: &'static str) -> Result<Documents> {
        // A file that is called JSON Lines may still hold one array over many lines.
        let has_lines = format == Format::Jsonl && has_value_on_first_line(source.text(label)?)?;
        let mut text = source.text(label)?;
        text.peek_past_space()?;
        Ok(Documents {
            is_in_array: !has_lines && text.next_if(|byte| byte == b'[')?.is_some(),
            is_first: true,
            text,
        })
    }

    pub(super) fn next(&mut self) -> Result<Option<Document>> {
        if (self.is_in_array && !self.enter_element()?) || self.text.peek_past_space()?.is_none() {
            return Ok(None);
        }
        let line = self.text.line();
        let text = String::from_utf8(read_value(&mut self.text)?)?;
        let value = Jsonb::parse(&text).map_err(|error| invalid(line, &error))?;
        Ok(Some(Document { line, text, value }))
    }

    /// Passes the comma before an element; `false` at the end of the array.
    fn enter_element(&mut self) -> Result<bool> {
        if self.text.peek_past_space()? == Some(b']') {
            self.text.next()?;
            self.is_in_array = false;
            ensure!(
                self.text.peek_past_space()?.is_none(),
                "line {}: text follows the array; if each line is a document, give --format jsonl",
                self.text.line()
            );
            return Ok(false);
        }
        let is_separated = std::mem::take(&mut self.is_first) || self.text.next_if(|byte| byte == b',')?.is_some();
        match self.text.peek_past_space()? {
            None => bail!("line {}: the file ends inside its array", self.text.line()),
            Some(_) if !is_separated => bail!("line {}: a comma is missing in the array", self.text.line()),
            Some(b']') => bail!("line {}: the array ends in a comma", self.text.line()),
            Some(_) => Ok(true),
        }
    }
}

fn has_value_on_first_line(mut text: Text) -> Result<bool> {
    text.peek_past_space()?;
    let line = text.line();
    Ok(read_value(&mut text).is_ok() && text.line() == line)
}

/// Reads up to where brackets and quotes say that a value ends. Whether it is JSON is for the parser to tell.
fn read_value(text: &mut Text) -> Result<Vec<u8>> {
    let (line, mut value) = (text.line(), Vec::new());
    let (mut depth, mut is_in_string, mut is_escaped) = (0_usize, false, false);
    while let Some(byte) = text.next()? {
        value.push(byte);
        match byte {
            b'\n' if is_in_string => break,
            _ if is_escaped => is_escaped = false,
            b'\\' if is_in_string => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            b'{' | b'[' if !is_in_string => depth += 1,
            b'}' | b']' if !is_in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
        let is_boundary = |next: u8| next.is_ascii_whitespace() || b",]".contains(&next);
        if depth == 0 && !is_in_string && (b"}]\"".contains(&byte) || text.peek()?.is_none_or(is_boundary)) {
            break;
        }
        ensure!(
            value.len() <= RECORD_BYTES_MAX,
            "line {line}: the document is not closed, or has more than {RECORD_BYTES_MAX} bytes"
        );
    }
    Ok(value)
}

fn invalid(line: u64, error: &JsonError) -> anyhow::Error {
    let inner_line = error.context.as_deref().and_then(|context| {
        let (number, _) = context.strip_prefix("JSON data, line ")?.split_once(':')?;
        number.parse::<u64>().ok().filter(|number| *number > 1)
    });
    let noticed = inner_line.map(|inner| format!(" The parser stopped on line {}.", line + inner - 1));
    let cause = error.detail.as_ref().unwrap_or(&error.message);
    anyhow!("line {line}: invalid JSON. {cause}{}", noticed.unwrap_or_default())
}
