//! The type `point`, held as a [`Datum::Bytea`] with its binary form: two big-endian doubles. This is a stored format.

use storage::Datum;

use crate::invalid::{invalid_text, mismatch};
use crate::number::{parse_float8, trim, write_float8};
use crate::{SqlResult, SqlState};

/// Its x and y.
#[derive(Clone, Copy, Debug)]
pub struct Point(pub f64, pub f64);

impl Point {
    /// The value.
    pub fn datum(self) -> Datum {
        Datum::bytea([self.0.to_be_bytes(), self.1.to_be_bytes()].concat())
    }

    /// Reads a value.
    ///
    /// # Errors
    /// XX000 if it is no point.
    pub fn of(datum: &Datum) -> SqlResult<Point> {
        match datum.as_bytes().map(|bytes| bytes.as_chunks()) {
            Some(([x, y], [])) => Ok(Point(f64::from_be_bytes(*x), f64::from_be_bytes(*y))),
            _ => Err(mismatch("point", datum)),
        }
    }

    pub(crate) fn parse(text: &str) -> SqlResult<Point> {
        let body = trim(text);
        let inner = body.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        let (x, y) = inner
            .unwrap_or(body)
            .split_once(',')
            .ok_or_else(|| invalid_text("point", text))?;
        let read = |part| {
            parse_float8(part).map_err(|error| match error.code() {
                SqlState::INVALID_TEXT_REPRESENTATION => invalid_text("point", text),
                _ => error,
            })
        };
        Ok(Point(read(x)?, read(y)?))
    }

    pub(crate) fn write(self, extra_digits: i32, out: &mut String) {
        out.push('(');
        write_float8(self.0, extra_digits, out);
        out.push(',');
        write_float8(self.1, extra_digits, out);
        out.push(')');
    }
}
