//! Words for true and false.

/// The word for true in several languages, since Excel writes booleans in the user's language.
const TRUE_WORDS: &[&str] =
    &["true", "wahr", "vrai", "verdadero", "verdadeiro", "vero", "waar", "sant", "sand", "prawda"];
const FALSE_WORDS: &[&str] = &["false", "falsch", "faux", "falso", "onwaar", "falskt", "falsk", "usann", "fałsz"];
const YES_WORDS: &[&str] = &["yes", "y", "t", "ja", "oui"];
const NO_WORDS: &[&str] = &["no", "n", "f", "nein", "non", "nej", "nee"];

/// Parses text that is known to be a flag: a word for true, false, yes or no, `on`, `off`, `1` or `0`.
#[must_use]
pub fn parse_flag(text: &str) -> Option<bool> {
    // A data frame writes a column with gaps as floats.
    match_boolean_words(text, &["1", "1.0", "on"], &["0", "0.0", "off"])
        .or_else(|| parse_boolean(text))
        .or_else(|| parse_yes_or_no(text))
}

/// Parses a word for true or false.
#[must_use]
pub fn parse_boolean(text: &str) -> Option<bool> {
    match_boolean_words(text, TRUE_WORDS, FALSE_WORDS)
}

/// Parses a word or letter for yes or no. Such a cell may also be a name or a code: `NO` is Norway.
#[must_use]
pub fn parse_yes_or_no(text: &str) -> Option<bool> {
    match_boolean_words(text, YES_WORDS, NO_WORDS)
}

fn match_boolean_words(text: &str, true_words: &[&str], false_words: &[&str]) -> Option<bool> {
    let is_one_of =
        |words: &[&str]| words.iter().any(|word| text.chars().flat_map(char::to_lowercase).eq(word.chars()));
    if is_one_of(true_words) { Some(true) } else { is_one_of(false_words).then_some(false) }
}
