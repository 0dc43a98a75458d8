//! Localised number formatting. Every digit is preserved, because numbers are never converted to floats.

use fixed_decimal::{Decimal, Sign, SignedRoundingMode, UnsignedRoundingMode};
use icu_decimal::{DecimalFormatter, DecimalFormatterPreferences};
use minijinja::value::{Value, ValueKind};

use crate::value::ExactNumber;

/// Maximum digits before and after the decimal point combined. A short input like `1e30000` would otherwise expand to a
/// huge string.
const MAX_DIGITS: i16 = 400;
/// Maximum digits after the decimal point.
pub const MAX_DECIMAL_PLACES: i16 = 20;
/// Percentage patterns by language, for exceptions to the default `{}%` and regions that differ from their language.
/// They are derived from CLDR 48, because ICU4X has no stable API for the position of the percent sign.
const PERCENT_PATTERNS: &[(&str, &[&str])] = &[
    ("{}%", &["de-CH", "de-LI", "es-AR", "es-CO", "es-MX", "es-US", "fr-CH"]),
    ("{}\u{200e}%\u{200e}", &["ar"]),
    ("{}\u{66a}\u{61c}", &["ar-EG", "sd"]),
    ("%\u{a0}{}", &["eu"]),
    ("%{}", &["ku", "tr"]),
    ("{}\u{66a}", &["fa", "ks", "ps"]),
    (
        "{}\u{a0}%",
        &[
            "be", "br", "ca", "cs", "da", "de", "dsb", "es", "fi", "fo", "fr", "gl", "hr", "hsb", "kl", "lb", "lt",
            "mk", "nb", "nn", "no", "oc", "qu", "rm", "rn", "ro", "ru", "se", "sk", "sl", "smn", "sv", "tk", "tt",
        ],
    ),
];

const NOT_A_NUMBER_MESSAGE: &str = "not a number; expected a number, or a string containing a JSON number";
const TOO_MANY_DIGITS_MESSAGE: &str = "the number has too many digits";

/// Parses a number, or a string containing a JSON number, as an exact decimal.
///
/// # Errors
/// If the value is not a number or has too many digits.
pub fn parse(value: &Value) -> Result<Decimal, &'static str> {
    let is_number = value.kind() == ValueKind::Number || value.downcast_object_ref::<ExactNumber>().is_some();
    let text = value.to_string();
    if !(is_number || value.kind() == ValueKind::String) || !is_json_number(&text) {
        return Err(NOT_A_NUMBER_MESSAGE);
    }
    // The parser does not accept a plus sign in the exponent, which JavaScript and Excel write.
    let number: Decimal = text.replace('+', "").parse().map_err(|_| TOO_MANY_DIGITS_MESSAGE)?;
    let magnitude_range = number.absolute.magnitude_range();
    if magnitude_range.end() - magnitude_range.start() >= MAX_DIGITS {
        Err(TOO_MANY_DIGITS_MESSAGE)
    } else {
        Ok(number)
    }
}

/// Whether `text` is a valid JSON number.
fn is_json_number(text: &str) -> bool {
    let all_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (integer_part, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    all_digits(integer_part)
        && (integer_part == "0" || !integer_part.starts_with('0'))
        && all_digits(fraction)
        && all_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))
}

/// Formats the number for `language`, with `places` digits after the decimal point, or with all its digits if `None`.
/// Halves are rounded away from zero.
///
/// # Errors
/// If there is no number format for the language.
pub fn format_number(mut number: Decimal, places: Option<i16>, language: &str) -> Result<String, &'static str> {
    if let Some(places) = places {
        round(&mut number, places);
    }
    if number.absolute.is_zero() {
        number.sign = Sign::None;
    }
    let language = super::parse_locale(language);
    let formatter = DecimalFormatter::try_new(DecimalFormatterPreferences::from(&language), Default::default());
    Ok(formatter.map_err(|_| "the number cannot be formatted for this locale")?.format(&number).to_string())
}

pub fn round(number: &mut Decimal, places: i16) {
    number.round_with_mode(-places, SignedRoundingMode::Unsigned(UnsignedRoundingMode::HalfExpand));
    number.absolute.pad_end(-places);
}

/// Formats a fraction as a percentage, using the language's percent sign and spacing.
///
/// # Errors
/// Same as [`format_number`].
pub fn format_percent(mut number: Decimal, places: Option<i16>, language: &str) -> Result<String, &'static str> {
    number.multiply_pow10(2);
    number.absolute.trim_start();
    let mut tag = language;
    let pattern = loop {
        let pattern_entry = PERCENT_PATTERNS
            .iter()
            .find(|(_, languages)| languages.iter().any(|candidate| candidate.eq_ignore_ascii_case(tag)));
        match (pattern_entry, tag.rsplit_once('-')) {
            (Some((pattern, _)), _) => break *pattern,
            (None, Some((parent_tag, _))) => tag = parent_tag,
            (None, None) => break "{}%",
        }
    };
    Ok(pattern.replace("{}", &format_number(number, places, language)?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::json::Json;
    use crate::value::{NumberMode, from_json};

    fn value_from_json(json: &str) -> Value {
        from_json(&Json::parse(json).unwrap(), NumberMode::Exact).0
    }

    #[test]
    fn every_digit_is_preserved() {
        for (json, places, language, expected) in [
            ("19.90", None, "de", "19,90"),
            ("1234567.5", Some(2), "de", "1.234.567,50"),
            ("1234567.5", Some(2), "de-AT", "1\u{a0}234\u{a0}567,50"),
            ("1234567.5", Some(2), "en-IN", "12,34,567.50"),
            (
                "1234567.5",
                None,
                "ar-EG",
                "\u{661}\u{66c}\u{662}\u{663}\u{664}\u{66c}\u{665}\u{666}\u{667}\u{66b}\u{665}",
            ),
            ("9007199254740993.10", None, "en", "9,007,199,254,740,993.10"),
            ("0.1234567890123456789012345678901234567890", None, "en", "0.1234567890123456789012345678901234567890"),
            ("2.675", Some(2), "en", "2.68"),
            ("-2.675", Some(2), "en", "-2.68"),
            ("2.665", Some(2), "en", "2.67"),
            ("-0.004", Some(2), "en", "0.00"),
            ("0.5", Some(0), "en", "1"),
            ("1e3", Some(1), "en", "1,000.0"),
            ("1.23450E+03", Some(2), "en", "1,234.50"),
            ("-7.75e+00", None, "en", "-7.75"),
            ("1.5e-07", None, "en", "0.00000015"),
            ("0.5e+2", None, "en", "50"),
            ("\"19.90\"", None, "sv", "19,90"),
        ] {
            let formatted = parse(&value_from_json(json)).and_then(|number| format_number(number, places, language));
            assert_eq!(formatted.as_deref(), Ok(expected), "{json} {language}");
        }
    }

    #[test]
    fn percentages_use_the_locale_pattern() {
        for (json, places, language, expected) in [
            ("0.125", Some(1), "en", "12.5%"),
            ("0.125", None, "de", "12,5\u{a0}%"),
            ("0.125", None, "de-CH", "12.5%"),
            ("0.125", Some(0), "tr", "%13"),
            ("-0.5", None, "eu", "%\u{a0}\u{2212}50"),
            ("1", Some(0), "es-MX", "100%"),
        ] {
            let formatted = parse(&value_from_json(json)).and_then(|number| format_percent(number, places, language));
            assert_eq!(formatted.as_deref(), Ok(expected), "{json} {language}");
        }
    }

    #[test]
    fn non_numbers_are_rejected() {
        for json in
            ["\"\"", "\"1,5\"", "\"+1\"", "\"01\"", "\"1.\"", "\" 1\"", "\"1e\"", "null", "true", "[1]", "\"NaN\""]
        {
            assert_eq!(parse(&value_from_json(json)).unwrap_err(), NOT_A_NUMBER_MESSAGE, "{json}");
        }
        assert_eq!(parse(&Value::from(f64::INFINITY)).unwrap_err(), NOT_A_NUMBER_MESSAGE);
        for json in ["1e400", "1e-400", "1e99999999", "1e30000"] {
            assert_eq!(parse(&value_from_json(json)).unwrap_err(), TOO_MANY_DIGITS_MESSAGE, "{json}");
        }
    }

    proptest! {
        #[test]
        fn formatting_preserves_digits(text in "-?(0|[1-9][0-9]{0,40})(\\.[0-9]{1,40})?") {
            let formatted = format_number(parse(&value_from_json(&text)).unwrap(), None, "en").unwrap().replace(',', "");
            let is_zero = text.bytes().all(|byte| !(b'1'..=b'9').contains(&byte));
            prop_assert_eq!(formatted, if is_zero { text.trim_start_matches('-').to_owned() } else { text.clone() });
        }
    }
}
