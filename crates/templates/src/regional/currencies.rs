//! Formats amounts of money. The data is our own extract from CLDR, because ICU4X's currency formatter is still
//! experimental, and a message must render the same after an upgrade.

use std::collections::HashMap;
use std::sync::LazyLock;

use fixed_decimal::{Decimal, Sign};

use super::decimals::{format_number, round};
use crate::locales::maximize;

const DEFAULT_PLACES: i16 = 2;

/// Values by the name of their line and their key.
static DATA: LazyLock<HashMap<(&str, &str), &str>> = LazyLock::new(|| {
    let lines = include_str!("currencies.txt").lines().filter_map(|line| line.split_once('|'));
    let entries = lines.flat_map(|(name, fields)| {
        fields.split('|').filter_map(|field| field.split_once('=')).map(move |(key, value)| ((name, key), value))
    });
    entries.collect()
});

/// Formats an amount in the currency `code` (ISO 4217), by default with that currency's decimal places.
///
/// # Errors
/// If the code is not three letters.
pub fn format(mut amount: Decimal, code: &str, places: Option<i16>, locale: &str) -> Result<String, &'static str> {
    if code.len() != 3 || !code.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return Err("the currency must be a three-letter code such as EUR");
    }
    let code = code.to_ascii_uppercase();
    let line_names = line_names(locale);
    let look_up = |key: &str| line_names.iter().find_map(|name| DATA.get(&(name.as_str(), key)).copied());
    let places = places.or_else(|| DATA.get(&("places", code.as_str()))?.parse().ok()).unwrap_or(DEFAULT_PLACES);
    round(&mut amount, places);
    let is_negative = amount.sign == Sign::Negative && !amount.absolute.is_zero();
    let patterns = look_up("pattern").unwrap_or_default();
    let mut pattern = match (patterns.split_once(';'), is_negative) {
        (Some((_, pattern)), true) | (Some((pattern, _)), false) => pattern.to_owned(),
        (None, true) => format!("-{patterns}"),
        (None, false) => patterns.to_owned(),
    };
    let symbol = look_up(&code).unwrap_or(&code);
    // A letter does not touch a digit: `$5`, but `CHF 5`.
    if symbol.ends_with(char::is_alphabetic) {
        pattern = pattern.replace("¤#", "¤\u{a0}#");
    }
    if symbol.starts_with(char::is_alphabetic) {
        pattern = pattern.replace("#¤", "#\u{a0}¤");
    }
    let digits = format_number(amount.with_sign(Sign::None), None, locale)?;
    Ok(pattern.replace('#', &digits).replace('¤', symbol))
}

/// Returns the lines that apply to a locale, most specific first.
fn line_names(locale: &str) -> Vec<String> {
    let mut names = Vec::new();
    if let Some((language, script, region)) =
        maximize(locale).and_then(|id| Some((id.language, id.script?, id.region?)))
    {
        names.push(format!("{language}-{script}-{region}"));
        names.extend([format!("{language}-{script}"), format!("{language}-{region}"), language.to_string()]);
    }
    names.push("root".to_owned());
    names
}
