//! Converts COPY data to UTF-8 before it is split into lines, wherever the client cut it.

use planner_types::encoding::Encoding;
use planner_types::{SqlError, SqlResult};

/// Converts a stream. It stops at the first bad character, and keeps the error until the lines before it have been read.
pub(super) struct Transcoder {
    encoding: Encoding,
    /// The start of a character whose end has not arrived.
    incomplete: Vec<u8>,
    failure: Option<SqlError>,
}

impl Transcoder {
    pub(super) fn new(encoding: Encoding) -> Self {
        Self {
            encoding,
            incomplete: Vec::new(),
            failure: None,
        }
    }

    /// Passes the complete characters of the next chunk to `sink`.
    pub(super) fn push(&mut self, chunk: &[u8], sink: impl FnOnce(&str)) {
        if self.failure.is_some() {
            return;
        }
        let mut joined = std::mem::take(&mut self.incomplete);
        let bytes = if joined.is_empty() {
            chunk
        } else {
            joined.extend_from_slice(chunk);
            &joined[..]
        };
        let (text, rest) = self.encoding.decode_prefix(bytes);
        sink(&text);
        if self.encoding.is_incomplete(rest) {
            self.incomplete = rest.to_vec();
        } else {
            self.failure = Some(self.encoding.decode_error(rest));
        }
    }

    /// Fails if the stream cannot go on after the text passed so far. With `is_last` no more chunks come.
    pub(super) fn check(&self, is_last: bool) -> SqlResult<()> {
        match &self.failure {
            Some(error) => Err(error.clone()),
            None if is_last && !self.incomplete.is_empty() => Err(self.encoding.decode_error(&self.incomplete)),
            None => Ok(()),
        }
    }
}
