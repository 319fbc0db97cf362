//! COPY: the three formats as pure cores, and the options that shape them.
//!
//! ```text
//!   CopyData ─► transcode.rs ─► lines.rs ─► text.rs │ csv.rs ─► fields ─► values ─► Planner::copy_in
//!            └► binary.rs ────────────────────────────────────► fields ─┘
//!   rows ─► encode.rs ─► CopyData
//! ```
//! Decoders take bytes as they come, however the client cut them, and give back whole rows.

pub mod binary;
pub mod csv;
pub mod decode;
pub mod encode;
pub mod lines;
pub mod options;
pub mod text;
mod transcode;

pub use decode::{Decoder, Field, Line, Record};
pub use encode::Encoder;
pub use options::{CopyOptions, Format, Header};

use planner_types::encoding::Encoding;
use planner_types::{SqlError, SqlResult, SqlState};

/// 22P04
pub fn bad_format(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}

/// A field of text. Escapes in the data can produce any bytes, so they are checked again.
fn text_field(bytes: Vec<u8>) -> SqlResult<Field> {
    match String::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => Ok(Field::Text(text)),
        Ok(_) => Err(Encoding::UTF8.decode_error(&[0])),
        Err(error) => Err(Encoding::UTF8.decode_error(&error.as_bytes()[error.utf8_error().valid_up_to()..])),
    }
}

/// Parses a COPY statement.
#[cfg(test)]
fn copy_statement(text: &str) -> planner_parser::command::CopyStatement {
    use planner_parser::command::Command;
    if let planner_parser::Statement::Command(command) = &*planner_parser::parse_input(text).unwrap()[0].ast
        && let Command::Copy(copy) = &**command
    {
        return (**copy).clone();
    }
    panic!("not a COPY statement: {text}")
}
