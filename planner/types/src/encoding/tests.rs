//! Every table against PostgreSQL's, and the errors of conversion.

use super::*;

/// Recorded from PostgreSQL 15: the encoding, the number of sequences outside ASCII that `convert_from` accepts, their
/// [`digest`], and the digest of `convert_to` over the Basic Multilingual Plane.
const RECORDED: &[(&str, usize, u32, u32)] = &[
    ("LATIN1", 128, 0x524d6759, 0x524d6759),
    ("LATIN2", 128, 0x9865d852, 0x7a3a290c),
    ("LATIN3", 121, 0x59a2b1e0, 0xeaa44e6d),
    ("LATIN4", 128, 0xdb848fe3, 0xf3826f72),
    ("LATIN5", 128, 0xea1b3a52, 0xa5811945),
    ("LATIN6", 128, 0x8e8d09f8, 0xeb42754d),
    ("LATIN7", 128, 0x2fc355d3, 0xa70f3739),
    ("LATIN8", 128, 0xe960e127, 0x839e8f2e),
    ("LATIN9", 128, 0xcf5bdfbf, 0xba54c6ad),
    ("LATIN10", 128, 0x82da1bf0, 0xbab5d400),
    ("WIN1256", 128, 0x2b3efbf0, 0x794c5936),
    ("WIN1258", 119, 0xa59c8a2b, 0xbaa11b39),
    ("WIN866", 128, 0x14e3160f, 0x8e756bfb),
    ("WIN874", 97, 0x6cf35b4d, 0x27bb1649),
    ("KOI8R", 128, 0x996a0870, 0xfb756c29),
    ("WIN1251", 127, 0x97718114, 0x6ac5ea6d),
    ("WIN1252", 123, 0xb1aae59b, 0x3ad257ed),
    ("ISO_8859_5", 128, 0xe8364165, 0x30df5f7f),
    ("ISO_8859_6", 83, 0x374d5336, 0x4f521cf2),
    ("ISO_8859_7", 125, 0x624208bc, 0xb35acc4c),
    ("ISO_8859_8", 92, 0x8af7db4e, 0x3830f72c),
    ("WIN1250", 123, 0xc8a027b8, 0xbc7b7e91),
    ("WIN1253", 111, 0x4fac41ff, 0xb7d0aa9f),
    ("WIN1254", 121, 0x09d499d7, 0x0c27cf24),
    ("WIN1255", 105, 0xa08b49af, 0x34551e74),
    ("WIN1257", 116, 0xf0b3bd70, 0xdb6b87f6),
    ("KOI8U", 128, 0xc832c724, 0xd67d046c),
    ("EUC_JP", 13197, 0x292fe463, 0x78da216b),
    ("EUC_CN", 7445, 0x6d95c0ea, 0x2b6cabad),
    ("EUC_KR", 8227, 0x1b91ff12, 0x8f676956),
    ("SJIS", 7787, 0x4eee46dd, 0x34a6ae8e),
    ("BIG5", 13717, 0xfc015ba8, 0x2b8cb975),
    ("GBK", 21791, 0x3e32f741, 0x9d623af0),
    ("UHC", 17237, 0x71b4b534, 0xea8500b1),
    ("GB18030", 63360, 0x9376d033, 0x42bd8146),
];

/// A checksum of a mapping that does not depend on the order of its pairs.
fn digest(pairs: &[(u64, u64)]) -> u32 {
    let mix = |(from, to): &(u64, u64)| {
        ((from.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ to).wrapping_mul(0xff51_afd7_ed55_8ccd) >> 16) as u32
    };
    pairs.iter().map(mix).fold(0, u32::wrapping_add)
}

fn code(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |code, byte| (code << 8) | u64::from(*byte))
}

fn named(name: &str) -> Encoding {
    Encoding::from_name(name).unwrap()
}

#[test]
fn every_table_is_postgresqls_in_both_directions() {
    for (name, count, decoding, encoding) in RECORDED {
        let tested = named(name);
        let mut decoded = Vec::new();
        tested.definition().form.for_each_sequence(|sequence| {
            let (text, _) = tested.decode_prefix(sequence);
            decoded.extend(text.chars().map(|character| (code(sequence), u64::from(character))));
        });
        assert_eq!((decoded.len(), digest(&decoded)), (*count, *decoding), "from {name}");
        let table = Table::of(tested);
        let encode = |character: char| {
            let mut bytes = Vec::new();
            table
                .append(character, &mut bytes)
                .then(|| (u64::from(character), code(&bytes)))
        };
        let encoded: Vec<_> = ('\u{80}'..='\u{ffff}').filter_map(encode).collect();
        assert_eq!(digest(&encoded), *encoding, "to {name}");
    }
    let supported = (0..)
        .map_while(Encoding::from_number)
        .filter(|one| one.supported().is_ok());
    assert_eq!(supported.filter(|one| !one.is_native()).count(), RECORDED.len());
}

#[test]
fn a_split_character_waits_for_its_end() {
    for (name, bytes, text) in [
        ("SJIS", &b"\x95\x5c"[..], "表"),
        ("GB18030", b"\x94\x39\xfc\x36", "\u{1f600}"),
        ("SQL_ASCII", b"\xe2\x82\xac", "€"),
    ] {
        let encoding = named(name);
        for size in 1..bytes.len() {
            let (decoded, rest) = encoding.decode_prefix(&bytes[..size]);
            assert!(decoded.is_empty() && encoding.is_incomplete(rest), "{name} {size}");
        }
        assert_eq!(encoding.decode(bytes).unwrap(), text);
        assert_eq!(encoding.encode(text).unwrap(), bytes);
    }
}

#[test]
fn lossy_encoding_marks_what_is_missing() {
    assert_eq!(named("latin1").encode_lossy("é€x"), &b"\xe9?x"[..]);
}
