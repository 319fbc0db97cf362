//! Trigrams, as the extension `pg_trgm` defines them. Indexes store them, so they must not change.

/// Three characters in a row.
pub type Trigram = [char; 3];

/// The trigrams of each word of a text, in order. A word is in lower case, with two spaces before it and one after it.
pub fn of_words(text: &str) -> impl Iterator<Item = Vec<Trigram>> {
    let words = text
        .split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty());
    words.map(|word| windows("  ".chars().chain(word.chars()).chain([' '])))
}

/// Trigrams that every text has which matches a pattern of LIKE or ILIKE.
pub fn of_pattern(pattern: &str) -> impl Iterator<Item = Trigram> {
    // Outside ASCII, ILIKE's lower case can depend on the neighbours.
    pattern
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .flat_map(|run| windows(run.chars()))
}

fn windows(letters: impl Iterator<Item = char>) -> Vec<Trigram> {
    let lower: Vec<char> = letters.filter_map(|letter| letter.to_lowercase().next()).collect();
    lower.windows(3).map(|three| [three[0], three[1], three[2]]).collect()
}
