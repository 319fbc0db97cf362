//! The byte structure of encodings: how long a character is, and which sequences are well-formed.

/// How an encoding lays out its characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    SingleByte,
    Utf8,
    /// Two bytes from 0xa1 to 0xfe.
    Euc,
    /// As `Euc`, and half-width katakana after 0x8e, and JIS X 0212 after 0x8f.
    EucJapanese,
    ShiftJis,
    /// Any byte from 0x80 begins a pair.
    DoubleByte,
    Gb18030,
}

impl Form {
    /// The size of the character that `bytes` begins with, judged by as much of it as is there. At least 1.
    pub(super) fn character_size(self, bytes: &[u8]) -> usize {
        match (self, bytes) {
            (Form::SingleByte, _) | (_, [] | [..=0x7f, ..]) | (Form::ShiftJis, [0xa1..=0xdf, ..]) => 1,
            (Form::Utf8, [0xc0..=0xdf, ..]) => 2,
            (Form::Utf8, [0xe0..=0xef, ..]) | (Form::Euc | Form::EucJapanese, [0x8f, ..]) => 3,
            (Form::Utf8, [0xf0..=0xf7, ..]) | (Form::Gb18030, [_, b'0'..=b'9', ..]) => 4,
            (Form::Utf8, _) => 1,
            (Form::Euc | Form::EucJapanese | Form::ShiftJis | Form::DoubleByte | Form::Gb18030, _) => 2,
        }
    }

    /// Whether `sequence` is one well-formed character. It need not be assigned.
    pub(super) fn is_well_formed(self, sequence: &[u8]) -> bool {
        if let [byte @ ..=0x7f] = sequence {
            return *byte != 0;
        }
        match self {
            Form::SingleByte => sequence.len() == 1,
            Form::Utf8 => std::str::from_utf8(sequence).is_ok(),
            Form::Euc => matches!(sequence, [0xa1..=0xfe, 0xa1..=0xfe]),
            Form::EucJapanese => matches!(
                sequence,
                [0xa1..=0xfe, 0xa1..=0xfe] | [0x8e, 0xa1..=0xdf] | [0x8f, 0xa1..=0xfe, 0xa1..=0xfe]
            ),
            Form::ShiftJis => matches!(
                sequence,
                [0xa1..=0xdf] | [0x81..=0x9f | 0xe0..=0xfc, 0x40..=0x7e | 0x80..=0xfc]
            ),
            // PostgreSQL also rejects this one pair as malformed.
            Form::DoubleByte => matches!(sequence, [0x80..=0xff, 1..=0xff]) && sequence != [0x8d, b' '],
            Form::Gb18030 => matches!(
                sequence,
                [0x81..=0xfe, 0x40..=0x7e | 0x80..=0xfe] | [0x81..=0xfe, b'0'..=b'9', 0x81..=0xfe, b'0'..=b'9']
            ),
        }
    }

    /// Visits, in order of size and then of value, the well-formed sequences outside ASCII that may encode a character of the
    /// Basic Multilingual Plane.
    pub(super) fn for_each_sequence(self, mut visit: impl FnMut(&[u8])) {
        let mut offer = |sequence: &[u8]| {
            if self.is_well_formed(sequence) {
                visit(sequence);
            }
        };
        (0x80..=0xff_u8).for_each(|byte| offer(&[byte]));
        if self == Form::SingleByte {
            return;
        }
        (0x8000..=0xffff_u16).for_each(|code| offer(&code.to_be_bytes()));
        if self == Form::EucJapanese {
            (0x8f_a1a1..=0x8f_fefe_u32).for_each(|code| offer(&code.to_be_bytes()[1..]));
        }
        if self == Form::Gb18030 {
            let pairs = |last: u8| (0x81..=last).flat_map(|byte| (b'0'..=b'9').map(move |digit| (byte, digit)));
            for (first, second) in pairs(0x84) {
                pairs(0xfe).for_each(|(third, fourth)| offer(&[first, second, third, fourth]));
            }
        }
    }
}
