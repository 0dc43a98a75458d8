//! Translations of the recipient pages, and language selection.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use belfry_core::message::locale::is_language_tag;

/// Page texts by language, then by key.
type TranslationTable = BTreeMap<String, BTreeMap<String, String>>;

#[expect(clippy::expect_used, reason = "the file is embedded and a test validates it")]
pub static TRANSLATIONS: LazyLock<TranslationTable> =
    LazyLock::new(|| toml::from_str(include_str!("words.toml")).expect("words.toml is valid"));

/// The language used if no other matches.
const DEFAULT_LANGUAGE: &str = "en";

/// Maximum number of `Accept-Language` entries considered. No real user lists more.
pub const MAX_ACCEPTED_LANGUAGES: usize = 32;

/// The page texts of one language.
#[derive(Clone, Copy)]
pub struct Translations {
    pub language: &'static str,
    pub texts: &'static BTreeMap<String, String>,
}

impl Translations {
    /// Selects the language closest to `locale`, or else the best match for the browser's `Accept-Language` header.
    ///
    /// # Panics
    /// Never: a test validates the translations file.
    #[must_use]
    #[expect(clippy::expect_used, reason = "a test checks that the default language exists")]
    pub fn select(locale: Option<&str>, accept_language: &str) -> Self {
        let from_locale = locale.map(primary_subtag).filter(|language| TRANSLATIONS.contains_key(language));
        let language = from_locale
            .or_else(|| negotiate_language(accept_language).map(str::to_owned))
            .unwrap_or_else(|| DEFAULT_LANGUAGE.to_owned());
        let (language, texts) = TRANSLATIONS.get_key_value(&language).expect("the selected language has translations");
        Self { language, texts }
    }

    /// Returns the plain text for `key`.
    #[must_use]
    pub fn text(&self, key: &str) -> &'static str {
        self.texts.get(key).map_or("", String::as_str)
    }
}

/// Returns the primary language subtag, such as `de` for `de-AT`.
fn primary_subtag(tag: &str) -> String {
    tag.trim().split(['-', '_']).next().unwrap_or_default().to_ascii_lowercase()
}

/// Returns the available language that the browser prefers most (RFC 9110, section 12.5.4). On a tie, the one listed
/// first wins. `*` matches any language that is not listed, with English first.
fn negotiate_language(accept_language: &str) -> Option<&'static str> {
    let ranges: Vec<(String, u16)> =
        accept_language.split(',').take(MAX_ACCEPTED_LANGUAGES).filter_map(parse_language_range).collect();
    let find_range = |language: &str| {
        let exact_match = ranges.iter().enumerate().filter(|(_, (name, _))| name == language);
        let exact_match = exact_match.max_by_key(|(index, (_, quality))| (*quality, Reverse(*index)));
        exact_match.or_else(|| ranges.iter().enumerate().find(|(_, (name, _))| name == "*"))
    };
    let candidates = TRANSLATIONS.keys().filter_map(|language| {
        let (index, (_, quality)) = find_range(language)?;
        (*quality > 0).then_some((*quality, Reverse(index), language == DEFAULT_LANGUAGE, language.as_str()))
    });
    candidates.max().map(|(.., language)| language)
}

/// Parses a language range such as `sv-SE;q=0.8` into its language and its quality in thousandths. Returns `None` if
/// the quality is malformed.
fn parse_language_range(entry: &str) -> Option<(String, u16)> {
    let (range, parameters) = entry.split_once(';').unwrap_or((entry, ""));
    let weight = parameters.split(';').filter_map(|parameter| parameter.split_once('='));
    let weight =
        weight.map(|(name, value)| (name.trim(), value.trim())).find(|(name, _)| name.eq_ignore_ascii_case("q"));
    Some((primary_subtag(range), weight.map_or(Some(1000), |(_, value)| parse_quality(value))?))
}

/// Parses a quality such as `0.8` into thousandths. It may have at most three decimals and must not exceed 1.
fn parse_quality(text: &str) -> Option<u16> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_valid = fraction.len() <= 3 && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let thousandths: u16 = format!("{fraction:0<3}").parse().ok().filter(|_| is_valid)?;
    match whole {
        "0" => Some(thousandths),
        "1" if thousandths == 0 => Some(1000),
        _ => None,
    }
}

/// Returns a class's display title in the language closest to `locale`. Falls back to the page's language, English, any
/// other title, and finally the class's name.
#[must_use]
pub fn localized_title(
    titles: &BTreeMap<String, String>,
    class_name: &str,
    locale: Option<&str>,
    translations: Translations,
) -> String {
    let mut language_tag = locale.unwrap_or(translations.language).replace('_', "-").to_ascii_lowercase();
    while !language_tag.is_empty() {
        if let Some(title) = titles.get(&language_tag) {
            return title.clone();
        }
        language_tag = language_tag.rsplit_once('-').map_or(String::new(), |(parent_tag, _)| parent_tag.to_owned());
    }
    let fallback =
        titles.get(translations.language).or_else(|| titles.get(DEFAULT_LANGUAGE)).or_else(|| titles.values().next());
    fallback.cloned().unwrap_or_else(|| class_name.replace(['_', '-'], " "))
}

/// Returns a class's display title for an `Accept-Language` header. The header's first language is tried first, even if
/// the pages themselves are not translated into it.
#[must_use]
pub fn negotiated_title(titles: &BTreeMap<String, String>, class_name: &str, accept_language: &str) -> String {
    let first_tag = accept_language.split([',', ';']).next().map(str::trim).filter(|tag| is_language_tag(tag));
    localized_title(titles, class_name, first_tag, Translations::select(None, accept_language))
}
