//! Conversion between character encodings: `convert`, `convert_from`, `convert_to` and `length(bytea, name)`.

use crate::types::encoding::Encoding;
use crate::{SqlError, SqlResult, SqlState};

/// Encodings that PostgreSQL converts among directly. Any other conversion has UTF8 on one side.
const RELATED: [&[&str]; 3] = [
    &["KOI8R", "WIN1251", "WIN866", "ISO_8859_5"],
    &["EUC_JP", "SJIS"],
    &["LATIN2", "WIN1250"],
];

/// `convert_from`: bytes of an encoding as text.
pub fn convert_from(bytes: &[u8], from: &str) -> SqlResult<String> {
    Ok(named(from, "source ")?.decode(bytes)?.into_owned())
}

/// `convert_to`: text as bytes of an encoding.
pub fn convert_to(text: &str, to: &str) -> SqlResult<Vec<u8>> {
    Ok(named(to, "destination ")?.encode(text)?.into_owned())
}

/// `convert`: bytes of one encoding in another.
pub fn convert(bytes: &[u8], from: &str, to: &str) -> SqlResult<Vec<u8>> {
    let (from, to) = (named(from, "source ")?, named(to, "destination ")?);
    if bytes.is_empty() || from == to || from == Encoding::SQL_ASCII || to == Encoding::SQL_ASCII {
        let known = if from == Encoding::SQL_ASCII { to } else { from };
        known.count_characters(bytes)?;
        return Ok(bytes.to_vec());
    }
    let names = [from.name(), to.name()];
    let has_both = |family: &&[&str]| names.iter().all(|name| family.contains(name));
    if !from.is_native() && !to.is_native() && !RELATED.iter().any(has_both) {
        let [from, to] = names;
        let message = format!("default conversion function for encoding \"{from}\" to \"{to}\" does not exist");
        return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, message));
    }
    Ok(to.encode(&from.decode(bytes)?)?.into_owned())
}

/// `length`: the number of characters in bytes of an encoding.
pub fn length(bytes: &[u8], encoding: &str) -> SqlResult<i32> {
    Ok(named(encoding, "")?.count_characters(bytes)? as i32)
}

fn named(name: &str, role: &str) -> SqlResult<Encoding> {
    let unknown = || {
        let message = format!("invalid {role}encoding name \"{name}\"");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
    };
    Encoding::from_name(name).ok_or_else(unknown)?.supported()
}
