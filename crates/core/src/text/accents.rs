//! Compares words that people write with or without their accents.

use icu_normalizer::DecomposingNormalizerBorrowed;

/// Returns `Asa` for `Åsa`. Ligatures and full-width letters become plain ones too.
#[must_use]
pub fn without_accents(text: &str) -> String {
    let is_accent = |character: char| ('\u{300}'..='\u{36f}').contains(&character);
    DecomposingNormalizerBorrowed::new_nfkd().normalize(text).replace(is_accent, "")
}
