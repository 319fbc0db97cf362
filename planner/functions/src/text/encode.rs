//! Encodings of bytes as text (hex, base64, escape), digests, and Unicode escapes.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};

use crate::types::bytes::{decode_escape, decode_hex, write_hex};
use crate::{SqlError, SqlResult, SqlState};

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// `encode`
pub fn encode(bytes: &[u8], format: &str) -> SqlResult<String> {
    let mut out = String::new();
    match format.to_ascii_lowercase().as_str() {
        "hex" => write_hex(bytes, &mut out),
        "base64" => encode_base64(bytes, &mut out),
        "escape" => {
            // Unlike bytea's output, only NUL, bytes beyond ASCII and backslashes are escaped.
            for &byte in bytes {
                match byte {
                    0 | 0x80.. => {
                        out.push('\\');
                        for shift in [6, 3, 0] {
                            out.push(char::from(b'0' + (byte >> shift & 7)));
                        }
                    }
                    b'\\' => out.push_str("\\\\"),
                    _ => out.push(char::from(byte)),
                }
            }
        }
        _ => return Err(invalid(format!("unrecognized encoding: \"{format}\""))),
    }
    Ok(out)
}

/// `decode`
pub fn decode(text: &str, format: &str) -> SqlResult<Vec<u8>> {
    match format.to_ascii_lowercase().as_str() {
        "hex" => decode_hex(text),
        "base64" => decode_base64(text),
        "escape" => decode_escape(text),
        _ => Err(invalid(format!("unrecognized encoding: \"{format}\""))),
    }
}

/// The bytes of a full line of base64, which has 76 characters as in MIME.
const BASE64_LINE_BYTES: usize = 57;

fn encode_base64(bytes: &[u8], out: &mut String) {
    for line in bytes.chunks(BASE64_LINE_BYTES) {
        STANDARD.encode_string(line, out);
        if line.len() == BASE64_LINE_BYTES {
            out.push('\n');
        }
    }
}

/// Decodes base64 with any line breaks. The first padded group fixes the number of bytes in all groups behind it.
fn decode_base64(text: &str) -> SqlResult<Vec<u8>> {
    let symbols = text.replace([' ', '\t', '\n', '\r'], "");
    let foreign = symbols
        .char_indices()
        .find(|&(_, c)| !c.is_ascii_alphanumeric() && !"+/=".contains(c));
    let padding = symbols[..foreign.map_or(symbols.len(), |(at, _)| at)].find('=');
    if padding.is_some_and(|at| at % 4 < 2) {
        return Err(invalid("unexpected \"=\" while decoding base64 sequence"));
    }
    if let Some((_, c)) = foreign {
        return Err(invalid(format!(
            "invalid symbol \"{c}\" found while decoding base64 sequence"
        )));
    }
    // With zeros for padding, only a missing symbol can make this fail.
    let mut bytes = STANDARD.decode(symbols.replace('=', "A")).map_err(|_| {
        invalid("invalid base64 end sequence")
            .hint("Input data is missing padding, is truncated, or is otherwise corrupted.")
    })?;
    if let Some(at) = padding {
        let padded = bytes.split_off(at / 4 * 3);
        bytes.extend(padded.chunks(3).flat_map(|group| &group[..at % 4 - 1]));
    }
    Ok(bytes)
}

/// `md5`
pub fn md5(bytes: &[u8]) -> String {
    let mut out = String::new();
    write_hex(&Md5::digest(bytes), &mut out);
    out
}

/// `to_ascii`: PostgreSQL only knows it for Latin encodings.
pub fn to_ascii(_text: &str) -> SqlResult<String> {
    Err(SqlError::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        "encoding conversion from UTF8 to ASCII not supported",
    ))
}

/// `unistr`: `\0061`, `\+000061`, `\u0061`, `\U00000061` and `\\`.
pub fn unescape_unicode(text: &str) -> SqlResult<String> {
    let fail = || {
        SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode escape")
            .hint("Unicode escapes must be \\XXXX, \\+XXXXXX, \\uXXXX, or \\UXXXXXXXX.")
    };
    let pair = || SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode surrogate pair");
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    let mut high: Option<u32> = None;
    while let Some(c) = rest.chars().next() {
        if c != '\\' {
            if high.is_some() {
                return Err(pair());
            }
            out.push(c);
            rest = &rest[c.len_utf8()..];
            continue;
        }
        let body = &rest[1..];
        if let Some(tail) = body.strip_prefix('\\') {
            if high.is_some() {
                return Err(pair());
            }
            out.push('\\');
            rest = tail;
            continue;
        }
        let (skip, width) = match body.chars().next() {
            Some('+') => (1, 6),
            Some('u') => (1, 4),
            Some('U') => (1, 8),
            _ => (0, 4),
        };
        let digits = body.get(skip..skip + width).ok_or_else(fail)?;
        if !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(fail());
        }
        let code = u32::from_str_radix(digits, 16).map_err(|_| fail())?;
        rest = &body[skip + width..];
        match (high.take(), code) {
            (Some(first), 0xdc00..=0xdfff) => {
                let joined = 0x10000 + ((first - 0xd800) << 10) + (code - 0xdc00);
                out.push(char::from_u32(joined).ok_or_else(pair)?);
            }
            (Some(_), _) | (None, 0xdc00..=0xdfff) => return Err(pair()),
            (None, 0xd800..=0xdbff) => high = Some(code),
            (None, 0) => return Err(SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode escape value")),
            (None, _) => out.push(
                char::from_u32(code)
                    .ok_or_else(|| SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode escape value"))?,
            ),
        }
    }
    if high.is_some() { Err(pair()) } else { Ok(out) }
}
