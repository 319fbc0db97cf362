//! What a text search configuration makes of tokens: lower case, no stop words, and Snowball's stems.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use rust_stemmers::{Algorithm, Stemmer};
use storage::Datum;

use super::tokens;
use crate::types::search::{LEXEME_SIZE_MAX, configuration_name};
use crate::types::{oid, reg};
use crate::{CallContext, SqlError, SqlResult, SqlState};

/// Each language with its stemmer, and its code in `stop_words` if PostgreSQL has stop words for it.
const LANGUAGES: [(&str, Algorithm, Option<&str>); 17] = [
    ("arabic", Algorithm::Arabic, None),
    ("danish", Algorithm::Danish, Some("da")),
    ("dutch", Algorithm::Dutch, Some("nl")),
    ("english", Algorithm::English, Some("en")),
    ("finnish", Algorithm::Finnish, Some("fi")),
    ("french", Algorithm::French, Some("fr")),
    ("german", Algorithm::German, Some("de")),
    ("greek", Algorithm::Greek, None),
    ("hungarian", Algorithm::Hungarian, Some("hu")),
    ("italian", Algorithm::Italian, Some("it")),
    ("norwegian", Algorithm::Norwegian, Some("no")),
    ("portuguese", Algorithm::Portuguese, Some("pt")),
    ("romanian", Algorithm::Romanian, None),
    ("russian", Algorithm::Russian, Some("ru")),
    ("spanish", Algorithm::Spanish, Some("es")),
    ("swedish", Algorithm::Swedish, Some("sv")),
    ("turkish", Algorithm::Turkish, Some("tr")),
];

/// The halves of contractions that the library's English list has and PostgreSQL's has not.
const KEPT_IN_ENGLISH: &str = "ain aren couldn d didn doesn hadn hasn haven isn ll m ma mightn mustn needn o re shan shouldn ve wasn weren won wouldn y";

/// Longer words are not stemmed.
const STEMMED_SIZE_MAX: usize = 1000;

/// A configuration.
#[derive(Default)]
pub(super) struct Language {
    stemmer: Option<Stemmer>,
    stop_words: HashSet<String>,
}

static BY_NAME: LazyLock<HashMap<&str, Language>> = LazyLock::new(|| {
    let load = |(name, algorithm, code): (&'static str, Algorithm, Option<&str>)| {
        let listed = code
            .into_iter()
            .flat_map(|code| stop_words::get(code).iter())
            .map(|word| word.to_string());
        let stop_words = listed
            .filter(|word| name != "english" || !KEPT_IN_ENGLISH.split(' ').any(|kept| kept == word))
            .collect();
        (
            name,
            Language {
                stemmer: Some(Stemmer::create(algorithm)),
                stop_words,
            },
        )
    };
    LANGUAGES
        .into_iter()
        .map(load)
        .chain([("simple", Language::default())])
        .collect()
});

/// The session's configuration.
pub(super) fn current(context: &CallContext<'_>) -> SqlResult<u32> {
    let name = context.session.setting("default_text_search_config");
    reg::parse(oid::REGCONFIG, name.as_deref().unwrap_or("english"), context.session)
}

impl Language {
    /// The configuration that a call names first, or else the session's, and the other arguments.
    pub(super) fn of_call<'a>(
        context: &CallContext<'_>,
        args: &'a [Datum],
    ) -> SqlResult<(&'static Language, &'a [Datum])> {
        let (id, rest) = match args {
            [Datum::Oid(id), rest @ ..] => (*id, rest),
            _ => (current(context)?, args),
        };
        let language = configuration_name(id).and_then(|name| BY_NAME.get(name));
        let missing = || {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("text search configuration {id} does not exist"),
            )
        };
        Ok((language.ok_or_else(missing)?, rest))
    }

    /// Calls `found` with each lexeme of a text and its position, and returns the number of positions.
    pub(super) fn lexemes(&self, text: &str, mut found: impl FnMut(String, u32)) -> u32 {
        let mut count = 0;
        tokens::scan(text, |token| {
            let lower = token.text.to_lowercase();
            if lower.len() > LEXEME_SIZE_MAX {
                return;
            }
            count += 1;
            match self
                .stemmer
                .as_ref()
                .filter(|_| token.is_word && lower.len() <= STEMMED_SIZE_MAX)
            {
                Some(_) if self.stop_words.contains(&lower) => {}
                Some(stemmer) => found(
                    Some(stemmer.stem(&lower).into_owned())
                        .filter(|stem| !stem.is_empty())
                        .unwrap_or(lower),
                    count,
                ),
                None => found(lower, count),
            }
        });
        count
    }
}
