//! Formats amounts of money. The data is our own extract from CLDR, because ICU4X's currency formatter is still
//! experimental, and a message must render the same after an upgrade.

use std::collections::HashMap;
use std::sync::LazyLock;

use fixed_decimal::{Decimal, Sign};

use super::decimals::{format_number, round};
use crate::locales::maximize;

const DEFAULT_PLACES: i16 = 2;
/// An amount with this many significant digits may be the result of floating-point arithmetic.
const FLOAT_DIGITS: i16 = 15;
/// Floating-point error is smaller than this decimal place.
const FLOAT_ERROR_PLACES: i16 = 8;

/// Values by the name of their line and their key.
static DATA: LazyLock<HashMap<(&str, &str), &str>> = LazyLock::new(|| {
    let lines = include_str!("currencies.txt").lines().filter_map(|line| line.split_once('|'));
    let entries = lines.flat_map(|(name, fields)| {
        fields.split('|').filter_map(|field| field.split_once('=')).map(move |(key, value)| ((name, key), value))
    });
    entries.collect()
});

/// Returns the decimal places of the currency's minor unit in ISO 4217. Prices in some currencies, such as COP and HUF,
/// are usually written with fewer.
pub fn iso_places(code: &str) -> i16 {
    match code {
        "BIF" | "CLP" | "DJF" | "GNF" | "ISK" | "JPY" | "KMF" | "KRW" | "PYG" | "RWF" | "UGX" | "UYI" | "VND"
        | "VUV" | "XAF" | "XOF" | "XPF" => 0,
        "BHD" | "IQD" | "JOD" | "KWD" | "LYD" | "OMR" | "TND" => 3,
        "CLF" | "UYW" => 4,
        _ => DEFAULT_PLACES,
    }
}

fn usual_places(code: &str) -> i16 {
    DATA.get(&("places", code)).and_then(|places| places.parse().ok()).unwrap_or(DEFAULT_PLACES)
}

/// Returns the decimal places that show the whole amount: the usual ones, the minor unit's, or as many as it has.
/// Floating-point error, as in 0.30000000000000004, is not part of the amount.
pub fn exact_places(amount: &Decimal, code: &str) -> i16 {
    let mut amount = amount.clone();
    if amount.absolute.nonzero_magnitude_start() - amount.absolute.nonzero_magnitude_end() + 1 >= FLOAT_DIGITS {
        let mut rounded = amount.clone();
        round(&mut rounded, FLOAT_ERROR_PLACES);
        // Rounding removes only error if it leaves a run of zeros.
        if -rounded.absolute.nonzero_magnitude_end() <= FLOAT_ERROR_PLACES / 2 {
            amount = rounded;
        }
    }
    let needed = -amount.absolute.nonzero_magnitude_end();
    [usual_places(code), iso_places(code)].into_iter().find(|places| *places >= needed).unwrap_or(needed)
}

/// Formats an amount in the currency `code` (ISO 4217, in upper case), by default with that currency's decimal places.
///
/// # Errors
/// If the code is not three letters.
pub fn format(mut amount: Decimal, code: &str, places: Option<i16>, locale: &str) -> Result<String, &'static str> {
    if code.len() != 3 || !code.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return Err("the currency must be a three-letter code such as EUR");
    }
    let line_names = line_names(locale);
    let look_up = |key: &str| line_names.iter().find_map(|name| DATA.get(&(name.as_str(), key)).copied());
    let places = places.unwrap_or_else(|| usual_places(code));
    round(&mut amount, places);
    let is_negative = amount.sign == Sign::Negative && !amount.absolute.is_zero();
    let patterns = look_up("pattern").unwrap_or_default();
    let mut pattern = match (patterns.split_once(';'), is_negative) {
        (Some((_, pattern)), true) | (Some((pattern, _)), false) => pattern.to_owned(),
        (None, true) => format!("-{patterns}"),
        (None, false) => patterns.to_owned(),
    };
    let symbol = look_up(code).unwrap_or(code);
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
