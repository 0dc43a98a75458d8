//! The words that spreadsheets and databases write for true, false, a missing value and an error.

pub use belfry_domain::written::words::{parse_boolean, parse_yes_or_no};

/// Placeholders for a missing value. Compared case-sensitively, because Null and Nan are also people's names.
const MISSING_VALUE_WORDS: &[&str] = &["NULL", "null", "\\N", "NaN", "N/A", "n/a", "#N/A"];
const FORMULA_ERRORS: &[&str] =
    &["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!", "#SPILL!", "#CALC!"];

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
