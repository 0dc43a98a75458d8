//! Locale matching: which locales to use when the requested one is missing, by a template's settings and CLDR's data.

use std::collections::{BTreeMap, BTreeSet};

use icu_locale::fallback::{LocaleFallbackConfig, LocaleFallbacker};
use icu_locale::subtags::language;
use icu_locale::{LanguageIdentifier, Locale, LocaleCanonicalizer, LocaleDirectionality, LocaleExpander};

/// Maximum number of locales in a chain. The server follows tenants' chains itself, so their cost must be bounded.
const MAX_CHAIN_LENGTH: usize = 64;

/// Each locale's explicit fallbacks in order of preference, in addition to its parent locale.
pub type LocaleFallbacks = BTreeMap<String, Vec<String>>;

/// Returns `requested` and its fallbacks in lower case, closest first: the locale itself, its explicit fallbacks, then
/// the same for its parent (`de-AT`, then `de`).
#[must_use]
pub fn fallback_chain(requested: &str, fallback: &LocaleFallbacks) -> Vec<String> {
    let mut chain = Vec::new();
    extend_chain(&requested.replace('_', "-").to_ascii_lowercase(), fallback, &mut chain);
    chain
}

fn extend_chain(locale: &str, fallback: &LocaleFallbacks, chain: &mut Vec<String>) {
    if locale.is_empty() || chain.len() >= MAX_CHAIN_LENGTH || chain.iter().any(|listed_locale| listed_locale == locale)
    {
        return;
    }
    chain.push(locale.to_owned());
    let explicit_fallbacks =
        fallback.iter().filter(|(name, _)| name.eq_ignore_ascii_case(locale)).flat_map(|(_, targets)| targets);
    explicit_fallbacks
        .take(MAX_CHAIN_LENGTH)
        .for_each(|target| extend_chain(&target.to_ascii_lowercase(), fallback, chain));
    extend_chain(locale.rsplit_once('-').map_or("", |(parent, _)| parent), fallback, chain);
}

/// Parses a tag, and replaces outdated codes such as `iw`. Norwegian is read as Bokmål.
fn parse(tag: &str) -> Option<LanguageIdentifier> {
    let mut locale: Locale = tag.replace('_', "-").parse().ok()?;
    LocaleCanonicalizer::new_common().canonicalize(&mut locale);
    if locale.id.language == language!("no") {
        locale.id.language = language!("nb");
    }
    Some(locale.id)
}

fn with_likely_subtags(mut id: LanguageIdentifier) -> LanguageIdentifier {
    LocaleExpander::new_common().maximize(&mut id);
    id
}

/// Parses a tag and adds its likely script and region: `zh-TW` is `zh-Hant-TW`.
pub fn maximize(tag: &str) -> Option<LanguageIdentifier> {
    parse(tag).map(with_likely_subtags)
}

fn is_same_written_language(left: &LanguageIdentifier, right: &LanguageIdentifier) -> bool {
    left.language == right.language
        && with_likely_subtags(left.clone()).script == with_likely_subtags(right.clone()).script
}

/// Returns the available locale that has the language and script of `requested`, and the closest region: its own, a
/// parent's (`es-419` for `es-MX`), none, the language's main one, or any.
pub fn closest_variant<'a>(requested: &str, available: &[&'a str]) -> Option<&'a str> {
    let requested = parse(requested)?;
    let mut parents =
        LocaleFallbacker::new().for_config(LocaleFallbackConfig::default()).fallback_for((&requested).into());
    let mut regions = Vec::new();
    while let Some(region) = parents.get().region {
        regions.push(Some(region));
        parents.step();
    }
    let without_region = LanguageIdentifier { region: None, ..with_likely_subtags(requested.clone()) };
    regions.extend([None, with_likely_subtags(without_region).region]);
    let rank = |tag: &&'a str| {
        let id = parse(tag).filter(|id| is_same_written_language(id, &requested))?;
        Some((regions.iter().position(|region| *region == id.region).unwrap_or(usize::MAX), *tag))
    };
    available.iter().filter_map(rank).min_by_key(|(rank, _)| *rank).map(|(_, tag)| tag)
}

/// Returns the reader's locale if it is a regional variant of the file's language.
pub fn regional_variant(file_locale: &str, reader_locale: &str) -> Option<String> {
    let reader = parse(reader_locale).filter(|reader| reader.region.is_some())?;
    is_same_written_language(&parse(file_locale)?, &reader).then(|| reader.to_string())
}

pub fn is_right_to_left(tag: &str) -> bool {
    parse(tag).is_some_and(|id| LocaleDirectionality::new_common().is_right_to_left(&id))
}

/// Returns a locale that falls back to itself, directly or through others.
#[must_use]
pub fn find_cycle(fallback: &LocaleFallbacks) -> Option<&str> {
    fallback.keys().map(String::as_str).find(|start_locale| {
        let mut seen = BTreeSet::new();
        let mut pending = vec![start_locale.to_ascii_lowercase()];
        while let Some(locale) = pending.pop() {
            let explicit_fallbacks =
                fallback.iter().filter(|(name, _)| name.eq_ignore_ascii_case(&locale)).flat_map(|(_, targets)| targets);
            for target in explicit_fallbacks.map(|target| target.to_ascii_lowercase()) {
                if target.eq_ignore_ascii_case(start_locale) {
                    return true;
                }
                if seen.insert(target.clone()) {
                    pending.push(target);
                }
            }
        }
        false
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fallbacks_from(entries: &[(&str, &[&str])]) -> LocaleFallbacks {
        entries
            .iter()
            .map(|(name, targets)| ((*name).to_owned(), targets.iter().map(|target| (*target).to_owned()).collect()))
            .collect()
    }

    #[test]
    fn the_closest_locale_comes_first() {
        let fallbacks = fallbacks_from(&[("gsw", &["de-CH", "fr"]), ("pt-BR", &["pt-PT"]), ("fr", &["en-GB"])]);
        assert_eq!(fallback_chain("gsw_CH", &fallbacks), ["gsw-ch", "gsw", "de-ch", "de", "fr", "en-gb", "en"]);
        assert_eq!(fallback_chain("PT-br", &fallbacks), ["pt-br", "pt-pt", "pt"]);
        assert_eq!(fallback_chain("sv", &fallbacks), ["sv"]);
        assert_eq!(fallback_chain("", &fallbacks), Vec::<String>::new());
    }

    #[test]
    fn cycles_are_detected() {
        assert_eq!(find_cycle(&fallbacks_from(&[("a", &["b"]), ("b", &["c"]), ("c", &["d"])])), None);
        assert_eq!(find_cycle(&fallbacks_from(&[("x", &["A"]), ("a", &["b"]), ("B", &["c", "a"])])), Some("B"));
        assert_eq!(find_cycle(&fallbacks_from(&[("de", &["de"])])), Some("de"));
        // A locale may fall back to its regional variant, although the variant also falls back to it.
        let regional = fallbacks_from(&[("de", &["de-AT"])]);
        assert_eq!(find_cycle(&regional), None);
        assert_eq!(fallback_chain("de-CH", &regional), ["de-ch", "de", "de-at"]);
    }
}
