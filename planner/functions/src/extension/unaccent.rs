//! `unaccent`: Latin and Greek letters lose their marks, and ligatures and typographic signs become ASCII.

use unicode_normalization::UnicodeNormalization;

fn is_accent(letter: char) -> bool {
    matches!(letter, '\u{300}'..='\u{362}')
}

/// What Unicode gives no decomposition for.
#[rustfmt::skip]
fn replacement(letter: char) -> Option<&'static str> {
    Some(match letter {
        'Æ' => "AE", 'æ' => "ae", 'Œ' => "OE", 'œ' => "oe", 'ß' => "ss", 'ẞ' => "SS", 'Þ' => "TH", 'þ' => "th",
        'Ð' | 'Đ' => "D", 'ð' | 'đ' => "d", 'Ħ' => "H", 'ħ' => "h", 'Ł' | 'Ŀ' => "L", 'ł' | 'ŀ' => "l", 'ı' => "i",
        'Ŋ' => "N", 'ŋ' => "n", 'Ø' => "O", 'ø' => "o", 'Ŧ' => "T", 'ŧ' => "t", 'ĸ' => "q", 'ƒ' => "f",
        'Ё' => "Е", 'ё' => "е", '©' => "(C)", '®' => "(R)", '«' => "<<", '»' => ">>", '‹' => "<", '›' => ">",
        '‘' | '’' | '‛' | '′' | 'ʼ' => "'", '“' | '”' | '‟' | '″' => "\"", '‐'..='―' | '−' => "-",
        '¡' => "!", '¿' => "?", '×' => "*", '÷' | '⁄' => "/", '±' => "+/-",
        _ => return None,
    })
}

pub(super) fn unaccent(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for letter in text.chars().filter(|letter| !is_accent(*letter)) {
        let decomposes = matches!(letter, 'À'..='ɏ' | 'Ά'..='ώ' | 'Ḁ'..='ῼ' | '…' | 'ﬀ'..='ﬆ' | '！'..='～');
        match replacement(letter) {
            Some(ascii) => plain.push_str(ascii),
            None if decomposes => plain.extend(letter.nfkd().filter(|part| !is_accent(*part))),
            None => plain.push(letter),
        }
    }
    plain
}
