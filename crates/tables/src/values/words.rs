//! The words that spreadsheets and databases write for true, false, a missing value and an error.

/// The word for true in several languages, since Excel writes booleans in the user's language.
const TRUE_WORDS: &[&str] =
    &["true", "wahr", "vrai", "verdadero", "verdadeiro", "vero", "waar", "sant", "sand", "prawda"];
const FALSE_WORDS: &[&str] = &["false", "falsch", "faux", "falso", "onwaar", "falskt", "falsk", "usann", "fałsz"];
const YES_WORDS: &[&str] = &["yes", "y", "t", "ja", "oui"];
const NO_WORDS: &[&str] = &["no", "n", "f", "nein", "non", "nej", "nee"];
/// Placeholders for a missing value. Compared case-sensitively, because Null and Nan are also people's names.
const MISSING_VALUE_WORDS: &[&str] = &["NULL", "null", "\\N", "NaN", "N/A", "n/a", "#N/A"];
const FORMULA_ERRORS: &[&str] =
    &["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!", "#SPILL!", "#CALC!"];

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

/// Whether a cell is a placeholder for a missing value.
#[must_use]
pub fn is_missing(text: &str) -> bool {
    MISSING_VALUE_WORDS.contains(&text)
}

/// Whether a cell is the result of a failed formula.
#[must_use]
pub fn is_formula_error(text: &str) -> bool {
    text.starts_with('#') && FORMULA_ERRORS.contains(&text)
}

/// Whether the text shows that it was once decoded with the wrong encoding: it has a replacement character, or UTF-8
/// that was read as Windows-1252 (`Ã©` for `é`).
#[must_use]
pub fn is_garbled(text: &str) -> bool {
    let is_mojibake = |rest: &str| rest.starts_with(|next: char| ('\u{a1}'..='\u{bf}').contains(&next));
    !text.is_ascii() && (text.contains(char::REPLACEMENT_CHARACTER) || text.split('Ã').skip(1).any(is_mojibake))
}
