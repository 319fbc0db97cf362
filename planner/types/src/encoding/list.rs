//! PostgreSQL's encodings: their numbers, names and aliases, and the WHATWG encoding that each is derived from.

use encoding_rs as whatwg;

use super::corrections::{BIG5, Corrections, EUC_CN, EUC_JP, EUC_KR, GB18030, GBK, KOI8U, NONE, SJIS, UHC, WIN1255};
use super::form::Form;
use Mapping::{Identity, Latin, Missing, Plain, Windows};

/// Facts about one encoding.
pub(super) struct Definition {
    pub name: &'static str,
    /// Separated by spaces.
    pub aliases: &'static str,
    pub character_size_max: usize,
    pub form: Form,
    pub mapping: Mapping,
}

/// Where an encoding's characters come from.
#[derive(Clone, Copy)]
pub(super) enum Mapping {
    /// The bytes are not converted.
    Identity,
    /// `encoding_rs` has no table for it.
    Missing,
    /// A part of ISO 8859: 0x80 to 0x9f are control characters, where WHATWG may have a Windows code page's.
    Latin(&'static whatwg::Encoding),
    /// A Windows code page: the gaps that WHATWG fills with control characters are unassigned.
    Windows(&'static whatwg::Encoding, &'static Corrections),
    /// Any other.
    Plain(&'static whatwg::Encoding, &'static Corrections),
}

pub(super) const ENCODING_COUNT: usize = 42;

/// An encoding's position is its number.
#[rustfmt::skip]
pub(super) static ENCODINGS: [Definition; ENCODING_COUNT] = [
    single("SQL_ASCII", "", Identity),
    multi("EUC_JP", "", 3, Form::EucJapanese, Plain(&whatwg::EUC_JP_INIT, &EUC_JP)),
    multi("EUC_CN", "", 3, Form::Euc, Plain(&whatwg::GBK_INIT, &EUC_CN)),
    multi("EUC_KR", "", 3, Form::Euc, Plain(&whatwg::EUC_KR_INIT, &EUC_KR)),
    multi("EUC_TW", "", 4, Form::Euc, Missing),
    multi("EUC_JIS_2004", "", 3, Form::EucJapanese, Missing),
    multi("UTF8", "unicode", 4, Form::Utf8, Identity),
    multi("MULE_INTERNAL", "", 4, Form::DoubleByte, Missing),
    single("LATIN1", "iso88591", Latin(&whatwg::WINDOWS_1252_INIT)),
    single("LATIN2", "iso88592", Latin(&whatwg::ISO_8859_2_INIT)),
    single("LATIN3", "iso88593", Latin(&whatwg::ISO_8859_3_INIT)),
    single("LATIN4", "iso88594", Latin(&whatwg::ISO_8859_4_INIT)),
    single("LATIN5", "iso88599", Latin(&whatwg::WINDOWS_1254_INIT)),
    single("LATIN6", "iso885910", Latin(&whatwg::ISO_8859_10_INIT)),
    single("LATIN7", "iso885913", Latin(&whatwg::ISO_8859_13_INIT)),
    single("LATIN8", "iso885914", Latin(&whatwg::ISO_8859_14_INIT)),
    single("LATIN9", "iso885915", Latin(&whatwg::ISO_8859_15_INIT)),
    single("LATIN10", "iso885916", Latin(&whatwg::ISO_8859_16_INIT)),
    single("WIN1256", "windows1256", Windows(&whatwg::WINDOWS_1256_INIT, &NONE)),
    single("WIN1258", "windows1258 abc tcvn tcvn5712 vscii", Windows(&whatwg::WINDOWS_1258_INIT, &NONE)),
    single("WIN866", "windows866 alt", Plain(&whatwg::IBM866_INIT, &NONE)),
    single("WIN874", "windows874", Windows(&whatwg::WINDOWS_874_INIT, &NONE)),
    single("KOI8R", "koi8", Plain(&whatwg::KOI8_R_INIT, &NONE)),
    single("WIN1251", "windows1251 win", Windows(&whatwg::WINDOWS_1251_INIT, &NONE)),
    single("WIN1252", "windows1252", Windows(&whatwg::WINDOWS_1252_INIT, &NONE)),
    single("ISO_8859_5", "", Latin(&whatwg::ISO_8859_5_INIT)),
    single("ISO_8859_6", "", Latin(&whatwg::ISO_8859_6_INIT)),
    single("ISO_8859_7", "", Latin(&whatwg::ISO_8859_7_INIT)),
    single("ISO_8859_8", "", Latin(&whatwg::ISO_8859_8_INIT)),
    single("WIN1250", "windows1250", Windows(&whatwg::WINDOWS_1250_INIT, &NONE)),
    single("WIN1253", "windows1253", Windows(&whatwg::WINDOWS_1253_INIT, &NONE)),
    single("WIN1254", "windows1254", Windows(&whatwg::WINDOWS_1254_INIT, &NONE)),
    single("WIN1255", "windows1255", Windows(&whatwg::WINDOWS_1255_INIT, &WIN1255)),
    single("WIN1257", "windows1257", Windows(&whatwg::WINDOWS_1257_INIT, &NONE)),
    single("KOI8U", "", Plain(&whatwg::KOI8_U_INIT, &KOI8U)),
    multi("SJIS", "shiftjis mskanji win932 windows932", 2, Form::ShiftJis, Plain(&whatwg::SHIFT_JIS_INIT, &SJIS)),
    multi("BIG5", "win950 windows950", 2, Form::DoubleByte, Plain(&whatwg::BIG5_INIT, &BIG5)),
    multi("GBK", "win936 windows936", 2, Form::DoubleByte, Plain(&whatwg::GBK_INIT, &GBK)),
    multi("UHC", "win949 windows949", 2, Form::DoubleByte, Plain(&whatwg::EUC_KR_INIT, &UHC)),
    multi("GB18030", "", 4, Form::Gb18030, Plain(&whatwg::GB18030_INIT, &GB18030)),
    multi("JOHAB", "", 3, Form::DoubleByte, Missing),
    multi("SHIFT_JIS_2004", "", 2, Form::ShiftJis, Missing),
];

const fn single(name: &'static str, aliases: &'static str, mapping: Mapping) -> Definition {
    multi(name, aliases, 1, Form::SingleByte, mapping)
}

const fn multi(
    name: &'static str,
    aliases: &'static str,
    character_size_max: usize,
    form: Form,
    mapping: Mapping,
) -> Definition {
    Definition {
        name,
        aliases,
        character_size_max,
        form,
        mapping,
    }
}
