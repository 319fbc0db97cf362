//! Body: a cursor over a message body that checks before it reads.

use bytes::{Buf, Bytes};
use planner_types::encoding::Encoding;
use planner_types::{SqlError, SqlResult, SqlState};

/// A cursor over the body of one message. Every method fails with 08P01 instead of reading past the end.
pub struct Body {
    bytes: Bytes,
    encoding: Encoding,
}

impl Body {
    /// A cursor at the start of a body whose strings are in UTF-8.
    pub fn new(bytes: Bytes) -> Self {
        Self::in_encoding(bytes, Encoding::UTF8)
    }

    /// A cursor at the start of a body whose strings are in `encoding`.
    pub fn in_encoding(bytes: Bytes, encoding: Encoding) -> Self {
        Self { bytes, encoding }
    }

    /// One byte.
    pub fn u8(&mut self) -> SqlResult<u8> {
        self.need(1)?;
        Ok(self.bytes.get_u8())
    }

    /// A 16-bit integer.
    pub fn i16(&mut self) -> SqlResult<i16> {
        self.need(2)?;
        Ok(self.bytes.get_i16())
    }

    /// A 32-bit integer.
    pub fn i32(&mut self) -> SqlResult<i32> {
        self.need(4)?;
        Ok(self.bytes.get_i32())
    }

    /// A 32-bit unsigned integer.
    pub fn u32(&mut self) -> SqlResult<u32> {
        self.need(4)?;
        Ok(self.bytes.get_u32())
    }

    /// The next `size` bytes.
    pub fn bytes(&mut self, size: usize) -> SqlResult<Bytes> {
        self.need(size)?;
        Ok(self.bytes.split_to(size))
    }

    /// Everything left.
    pub fn rest(&mut self) -> Bytes {
        std::mem::take(&mut self.bytes)
    }

    /// A string up to its zero byte; 22021 or 22P05 if it cannot be converted.
    pub fn text(&mut self) -> SqlResult<String> {
        let bytes = self.terminated()?;
        Ok(self.encoding.decode(&bytes)?.into_owned())
    }

    /// The bytes of a string, without its zero byte.
    pub fn terminated(&mut self) -> SqlResult<Bytes> {
        let end = self.bytes.iter().position(|byte| *byte == 0);
        let bytes = self
            .bytes
            .split_to(end.ok_or_else(|| violation("invalid string in message"))?);
        self.bytes.advance(1);
        Ok(bytes)
    }

    /// A count that is followed by at least `item_size` bytes per item, so that it may size an allocation.
    pub fn count(&mut self, item_size: usize) -> SqlResult<usize> {
        let count = self.i16()? as u16 as usize;
        self.need(count * item_size)?;
        Ok(count)
    }

    /// Fails unless the whole body was read.
    pub fn end(&self) -> SqlResult<()> {
        if self.bytes.is_empty() {
            Ok(())
        } else {
            Err(violation("invalid message format"))
        }
    }

    fn need(&self, size: usize) -> SqlResult<()> {
        if self.bytes.len() < size {
            Err(violation("insufficient data left in message"))
        } else {
            Ok(())
        }
    }
}

/// 08P01 with a message.
pub fn violation(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::PROTOCOL_VIOLATION, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_bodies_are_violations_not_panics() {
        let mut body = Body::new(Bytes::from_static(&[0, 9]));
        assert_eq!(body.count(4).unwrap_err().code(), SqlState::PROTOCOL_VIOLATION);
        assert_eq!(
            Body::new(Bytes::new()).u8().unwrap_err().code(),
            SqlState::PROTOCOL_VIOLATION
        );
        assert_eq!(
            Body::new(Bytes::from_static(b"no zero")).text().unwrap_err().code(),
            SqlState::PROTOCOL_VIOLATION
        );
    }

    #[test]
    fn invalid_utf8_names_the_bytes() {
        let error = Body::new(Bytes::from_static(b"a\xC3\x28\0")).text().unwrap_err();
        assert_eq!(
            error.fields().message,
            "invalid byte sequence for encoding \"UTF8\": 0xc3 0x28"
        );
    }
}
