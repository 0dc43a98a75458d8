//! Converts POSIX locales and language names to language tags.

use std::borrow::Cow;

use belfry_core::message::locale::is_language_tag;

/// Each language's tag, then its English and native names.
const LANGUAGES: &[(&str, &[&str])] = &[
    ("ar", &["arabic", "العربية"]),
    ("bg", &["bulgarian", "български"]),
    ("ca", &["catalan", "català"]),
    ("cs", &["czech", "čeština"]),
    ("da", &["danish", "dansk"]),
    ("de", &["german", "deutsch"]),
    ("el", &["greek", "ελληνικά"]),
    ("en", &["english"]),
    ("es", &["spanish", "español"]),
    ("et", &["estonian", "eesti"]),
    ("fi", &["finnish", "suomi"]),
    ("fr", &["french", "français"]),
    ("he", &["hebrew", "עברית"]),
    ("hi", &["hindi", "हिन्दी"]),
    ("hr", &["croatian", "hrvatski"]),
    ("hu", &["hungarian", "magyar"]),
    ("id", &["indonesian", "bahasa indonesia"]),
    ("is", &["icelandic", "íslenska"]),
    ("it", &["italian", "italiano"]),
    ("ja", &["japanese", "日本語"]),
    ("ko", &["korean", "한국어"]),
    ("lt", &["lithuanian", "lietuvių"]),
    ("lv", &["latvian", "latviešu"]),
    ("nl", &["dutch", "nederlands"]),
    ("no", &["norwegian", "norsk"]),
    ("pl", &["polish", "polski"]),
    ("pt", &["portuguese", "português"]),
    ("ro", &["romanian", "română"]),
    ("ru", &["russian", "русский"]),
    ("sk", &["slovak", "slovenčina"]),
    ("sl", &["slovenian", "slovenščina"]),
    ("sv", &["swedish", "svenska"]),
    ("th", &["thai", "ไทย"]),
    ("tr", &["turkish", "türkçe"]),
    ("uk", &["ukrainian", "українська"]),
    ("vi", &["vietnamese", "tiếng việt"]),
    ("zh", &["chinese", "中文"]),
];

/// Returns the language tag for a tag, a POSIX locale (`de_DE.UTF-8`) or a language's name. A tag is not changed.
#[must_use]
pub fn parse(text: &str) -> Option<Cow<'_, str>> {
    if is_language_tag(text) {
        return Some(Cow::Borrowed(text));
    }
    // Also drops the region of `German (Austria)`, and all but the first entry of an Accept-Language list.
    let language = text.split(['.', '@', '(', ',', ';']).next().unwrap_or_default().trim();
    if is_language_tag(language) && (language.contains(['_', '-']) || !text.contains('@')) {
        return Some(Cow::Owned(language.replace('_', "-")));
    }
    // The region can also follow a dash, as in `English - United States`.
    let name = language.split_once(" - ").map_or(language, |(name, _)| name).to_lowercase();
    LANGUAGES.iter().find(|(_, names)| names.contains(&name.as_str())).map(|(tag, _)| Cow::Borrowed(*tag))
}
