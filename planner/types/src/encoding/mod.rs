//! Character encodings of clients and files. Inside the server all text is UTF-8.
//!
//! ```text
//!   bytes ─ form: where a character ends, and whether it is well-formed (22021) ─► code ─ table (22P05) ─► char
//! ```
//! The tables come from `encoding_rs`, which implements the WHATWG Encoding Standard. PostgreSQL's differ in a few places:
//! its LATIN1 is not windows-1252, and it leaves more codes unassigned. `corrections.rs` lists the differences.
//!
//! Invariants
//!  E1  A byte below 0x80 at the start of a character is that ASCII character, in every encoding. Later bytes of a character
//!      may look like ASCII too, so text is converted before anything searches it for quotes, backslashes or delimiters.
//!  E2  Decoded text never contains a zero byte.

mod corrections;
mod form;
mod list;
mod table;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fmt;

use crate::{SqlError, SqlResult, SqlState};
use list::{Definition, ENCODINGS, Mapping};
use table::Table;

/// One of PostgreSQL's encodings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Encoding(u8);

impl Default for Encoding {
    fn default() -> Self {
        Encoding::UTF8
    }
}

impl fmt::Debug for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Encoding {
    /// Declares that nothing is known about the bytes. They are not converted, so they must be UTF-8 to become text.
    pub const SQL_ASCII: Encoding = Encoding(0);
    /// The server's encoding.
    pub const UTF8: Encoding = Encoding(6);

    /// Finds an encoding by its name or an alias. Case and punctuation are ignored.
    pub fn from_name(name: &str) -> Option<Encoding> {
        fn letters(name: &str) -> impl Iterator<Item = u8> + '_ {
            let letters = name.bytes().filter(u8::is_ascii_alphanumeric);
            letters.map(|letter| letter.to_ascii_lowercase())
        }
        let matches = |known: &str| letters(known).eq(letters(name));
        let has_name = |known: &Definition| matches(known.name) || known.aliases.split_whitespace().any(matches);
        ENCODINGS.iter().position(has_name).map(|number| Encoding(number as u8))
    }

    /// Finds an encoding by its number in `pg_database.encoding`.
    pub fn from_number(number: i32) -> Option<Encoding> {
        let number = u8::try_from(number).ok()?;
        (usize::from(number) < ENCODINGS.len()).then_some(Encoding(number))
    }

    /// Its number in `pg_database.encoding`.
    pub fn number(self) -> i32 {
        self.0.into()
    }

    /// Its canonical name.
    pub fn name(self) -> &'static str {
        self.definition().name
    }

    /// Most bytes of one character.
    pub fn character_size_max(self) -> usize {
        self.definition().character_size_max
    }

    /// Returns the encoding if text can be converted to and from it.
    ///
    /// # Errors
    /// 0A000 if there is no table for it.
    pub fn supported(self) -> SqlResult<Encoding> {
        match self.definition().mapping {
            Mapping::Missing => Err(SqlError::unsupported(format_args!(
                "conversion between {} and UTF8",
                self.name()
            ))),
            Mapping::Identity | Mapping::Latin(_) | Mapping::Windows(..) | Mapping::Plain(..) => Ok(self),
        }
    }

    /// Whether text has the same bytes in it as in the server.
    pub fn is_native(self) -> bool {
        self == Encoding::UTF8 || self == Encoding::SQL_ASCII
    }

    /// The size that the first character of `bytes` claims to have. It may exceed `bytes`.
    pub fn character_size(self, bytes: &[u8]) -> usize {
        self.definition().form.character_size(bytes)
    }

    /// Counts the characters of `bytes`, whether or not Unicode has them.
    ///
    /// # Errors
    /// 22021 for malformed bytes.
    pub fn count_characters(self, mut bytes: &[u8]) -> SqlResult<usize> {
        self.supported()?;
        let mut count = 0;
        while !bytes.is_empty() {
            bytes = &bytes[self.first_character(bytes)?.len()..];
            count += 1;
        }
        Ok(count)
    }

    /// Converts bytes to text.
    ///
    /// # Errors
    /// 22021 for malformed bytes and for a zero byte, 22P05 for a character that Unicode lacks.
    pub fn decode(self, bytes: &[u8]) -> SqlResult<Cow<'_, str>> {
        match self.decode_prefix(bytes) {
            (text, []) => Ok(text),
            (_, rest) => Err(self.decode_error(rest)),
        }
    }

    /// Converts as many characters as possible. Returns them and the rest, which begins with an incomplete or a bad character.
    pub fn decode_prefix(self, bytes: &[u8]) -> (Cow<'_, str>, &[u8]) {
        if self.is_native() || bytes.is_ascii() {
            let valid = std::str::from_utf8(bytes)
                .unwrap_or_else(|_| bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid()));
            let text = &valid[..valid.find('\0').unwrap_or(valid.len())];
            return (Cow::Borrowed(text), &bytes[text.len()..]);
        }
        let table = Table::of(self);
        let (mut text, mut rest) = (String::with_capacity(bytes.len()), bytes);
        while let Some(sequence) = rest.get(..self.character_size(rest)) {
            let Some(character) = table.character(sequence) else {
                break;
            };
            text.push(character);
            rest = &rest[sequence.len()..];
        }
        (Cow::Owned(text), rest)
    }

    /// Whether more bytes could complete the `rest` that [`Self::decode_prefix`] left.
    pub fn is_incomplete(self, rest: &[u8]) -> bool {
        rest.len() < self.validated_as().character_size(rest)
    }

    /// Explains why [`Self::decode_prefix`] stopped at `rest`.
    pub fn decode_error(self, rest: &[u8]) -> SqlError {
        match self.validated_as().first_character(rest) {
            Ok(sequence) => untranslatable(sequence, self, Encoding::UTF8),
            Err(error) => error,
        }
    }

    /// Converts text to bytes.
    ///
    /// # Errors
    /// 22P05 for a character that the encoding lacks.
    pub fn encode(self, text: &str) -> SqlResult<Cow<'_, [u8]>> {
        if self.is_native() || text.is_ascii() {
            return Ok(Cow::Borrowed(text.as_bytes()));
        }
        let table = Table::of(self);
        let mut bytes = Vec::with_capacity(text.len());
        match text.chars().find(|character| !table.append(*character, &mut bytes)) {
            None => Ok(Cow::Owned(bytes)),
            Some(character) => Err(untranslatable(character.to_string().as_bytes(), Encoding::UTF8, self)),
        }
    }

    /// Converts text to bytes, with `?` for each character that the encoding lacks. For messages that cannot fail.
    pub fn encode_lossy(self, text: &str) -> Cow<'_, [u8]> {
        self.encode(text).unwrap_or_else(|_| {
            let table = Table::of(self);
            let mut bytes = Vec::with_capacity(text.len());
            for character in text.chars() {
                if !table.append(character, &mut bytes) {
                    bytes.push(b'?');
                }
            }
            Cow::Owned(bytes)
        })
    }

    fn definition(self) -> &'static Definition {
        &ENCODINGS[usize::from(self.0)]
    }

    /// The encoding whose rules bytes must obey to become text.
    fn validated_as(self) -> Encoding {
        if self.is_native() { Encoding::UTF8 } else { self }
    }

    fn first_character(self, bytes: &[u8]) -> SqlResult<&[u8]> {
        let size = self.character_size(bytes);
        let sequence = &bytes[..size.min(bytes.len())];
        if sequence.len() == size && self.definition().form.is_well_formed(sequence) {
            return Ok(sequence);
        }
        let (name, sequence) = (self.name(), hexadecimal(sequence));
        let message = format!("invalid byte sequence for encoding \"{name}\": {sequence}");
        Err(SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
    }
}

fn untranslatable(sequence: &[u8], from: Encoding, to: Encoding) -> SqlError {
    let message = format!(
        "character with byte sequence {} in encoding \"{}\" has no equivalent in encoding \"{}\"",
        hexadecimal(sequence),
        from.name(),
        to.name()
    );
    SqlError::new(SqlState::UNTRANSLATABLE_CHARACTER, message)
}

fn hexadecimal(bytes: &[u8]) -> String {
    let bytes: Vec<String> = bytes.iter().map(|byte| format!("0x{byte:02x}")).collect();
    bytes.join(" ")
}
