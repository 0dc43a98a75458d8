//! Language tags.

/// Error message for an invalid language tag.
pub const INVALID_TAG_MESSAGE: &str = "must be a language tag such as en or pt-BR";

/// Whether `text` is a language tag as browsers and phones supply them: a language of two or three letters, then
/// subtags after `-` or `_`. Does not check that the language exists.
#[must_use]
pub fn is_language_tag(text: &str) -> bool {
    let mut subtags = text.split(['-', '_']);
    let language = subtags.next().unwrap_or_default();
    (2..=3).contains(&language.len())
        && language.bytes().all(|byte| byte.is_ascii_alphabetic())
        && text.len() <= 35
        && subtags
            .all(|subtag| (1..=8).contains(&subtag.len()) && subtag.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

/// Whether `text` is a language tag in the stricter form used for the locales of templates and page titles: letters,
/// then subtags after `-`.
#[must_use]
pub fn is_locale(text: &str) -> bool {
    let mut subtags = text.split('-');
    let language = subtags.next().unwrap_or_default();
    (2..=3).contains(&language.len())
        && language.chars().all(|c| c.is_ascii_alphabetic())
        && text.len() <= 35
        && subtags.all(|subtag| (2..=8).contains(&subtag.len()) && subtag.chars().all(|c| c.is_ascii_alphanumeric()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_is_a_language_with_optional_subtags() {
        for tag in ["en", "gsw", "pt-BR", "pt_BR", "zh-Hant-TW", "xx", "de-x-mine", "en-u-ca-gregory", "es-419"] {
            assert!(is_language_tag(tag), "{tag}");
        }
        for invalid_tag in
            ["", "e", "german", "Deutsch", "12", "e1", "xx-bad!", "en-", "en--US", "en US", "-en", "en-abcdefghi"]
        {
            assert!(!is_language_tag(invalid_tag), "{invalid_tag}");
        }
        assert!(!is_language_tag(&"en-abcdefgh".repeat(4)));
    }
}
