//! Locale fallback: which locales to use when the requested one is missing.

use std::collections::{BTreeMap, BTreeSet};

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
