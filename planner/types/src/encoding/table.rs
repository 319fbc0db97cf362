//! Conversion tables in both directions, built from `encoding_rs`'s decoders when an encoding is first used.
//!
//! Its encoders are not used, except for GB18030's supplementary planes: they choose differently than PostgreSQL among
//! duplicate codes, and search linearly for CJK ideographs.

use std::sync::OnceLock;

use ahash::AHashMap;

use super::Encoding;
use super::corrections::{Corrections, NONE};
use super::form::Form;
use super::list::{Definition, ENCODING_COUNT, Mapping};

/// The characters outside ASCII of one encoding. A code is a character's bytes read as a big-endian number.
pub(super) struct Table {
    form: Form,
    characters: AHashMap<u32, char>,
    codes: AHashMap<char, u32>,
}

impl Table {
    /// The table of an encoding. It is empty for one without a mapping.
    pub(super) fn of(encoding: Encoding) -> &'static Table {
        static TABLES: [OnceLock<Table>; ENCODING_COUNT] = [const { OnceLock::new() }; ENCODING_COUNT];
        TABLES[usize::from(encoding.0)].get_or_init(|| Table::build(encoding.definition()))
    }

    /// The character of a complete byte sequence.
    pub(super) fn character(&self, sequence: &[u8]) -> Option<char> {
        match sequence {
            [byte @ 1..=0x7f] => Some(char::from(*byte)),
            [0x90..=0xe3, _, _, _] if self.form == Form::Gb18030 => whatwg_character(encoding_rs::GB18030, sequence),
            _ => self.characters.get(&code_of(sequence)).copied(),
        }
    }

    /// Appends the bytes of a character; `false` if the encoding lacks it.
    pub(super) fn append(&self, character: char, bytes: &mut Vec<u8>) -> bool {
        if character.is_ascii() {
            bytes.push(character as u8);
        } else if let Some(code) = self.codes.get(&character) {
            bytes.extend(&code.to_be_bytes()[code.leading_zeros() as usize / 8..]);
        } else if self.form == Form::Gb18030 && character > '\u{ffff}' {
            bytes.extend_from_slice(&encoding_rs::GB18030.encode(character.encode_utf8(&mut [0; 4])).0);
        } else {
            return false;
        }
        true
    }

    fn build(definition: &Definition) -> Table {
        let form = definition.form;
        let mut assigned = Vec::new();
        form.for_each_sequence(|sequence| {
            assigned.extend(assigned_character(definition, sequence).map(|character| (code_of(sequence), character)));
        });
        if form == Form::ShiftJis {
            assigned.sort_by_key(|(code, _)| shift_jis_preference(*code));
        }
        let mut codes = AHashMap::new();
        codes.extend(corrections_of(definition.mapping).fallbacks.iter().copied());
        for (code, character) in &assigned {
            codes.entry(*character).or_insert(*code);
        }
        Table {
            form,
            characters: assigned.into_iter().collect(),
            codes,
        }
    }
}

/// The character that PostgreSQL reads a well-formed sequence as.
fn assigned_character(definition: &Definition, sequence: &[u8]) -> Option<char> {
    let code = code_of(sequence);
    let corrections = corrections_of(definition.mapping);
    if corrections.unassigned.iter().any(|codes| codes.contains(&code)) {
        return None;
    }
    corrections.replacement(code).or_else(|| match definition.mapping {
        Mapping::Identity | Mapping::Missing => None,
        Mapping::Latin(_) if code < 0xa0 => char::from_u32(code),
        Mapping::Latin(source) => whatwg_character(source, sequence),
        Mapping::Windows(source, _) => whatwg_character(source, sequence).filter(|character| !character.is_control()),
        // WHATWG maps user-defined codes to the private use area. PostgreSQL does only where a standard demands it.
        Mapping::Plain(source, _) => whatwg_character(source, sequence)
            .filter(|character| definition.form == Form::Gb18030 || !('\u{e000}'..='\u{f8ff}').contains(character)),
    })
}

fn corrections_of(mapping: Mapping) -> &'static Corrections {
    match mapping {
        Mapping::Identity | Mapping::Missing | Mapping::Latin(_) => &NONE,
        Mapping::Windows(_, corrections) | Mapping::Plain(_, corrections) => corrections,
    }
}

fn whatwg_character(source: &'static encoding_rs::Encoding, sequence: &[u8]) -> Option<char> {
    let text = source.decode_without_bom_handling_and_without_replacement(sequence)?;
    let mut characters = text.chars();
    characters.next().filter(|_| characters.next().is_none())
}

/// Orders the codes of a character that Shift JIS has several times: the standard's, then IBM's, then NEC's.
fn shift_jis_preference(code: u32) -> u8 {
    match code >> 8 {
        0xfa..=0xfc => 1,
        0x87 | 0xed | 0xee => 2,
        _ => 0,
    }
}

fn code_of(sequence: &[u8]) -> u32 {
    sequence.iter().fold(0, |code, byte| (code << 8) | u32::from(*byte))
}
