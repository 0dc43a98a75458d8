//! Phone numbers. A number has one normal form, under which it is sent, capped, suppressed and found.
//!
//! People often keep the trunk prefix of the national form after the country code (`+4407…`), and providers deliver
//! to such numbers. The prefixes are listed here rather than looked up in the numbering plans, because hashes of the
//! result are stored and must not change with a library update, and because the other spellings of a number must be
//! enumerable: earlier releases stored them as they were written.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use belfry_core::crypto::secret::Secret;
use belfry_domain::{ChannelKind, Delivery};
use serde::Deserialize;

use super::address;

const E164_DIGIT_COUNT: RangeInclusive<usize> = 7..=15;

/// The two-digit country codes. `1` and `7` are the only one-digit codes, and all others have three digits.
const TWO_DIGIT_COUNTRY_CODES: [u16; 44] = [
    20, 27, 30, 31, 32, 33, 34, 36, 39, 40, 41, 43, 44, 45, 46, 47, 48, 49, 51, 52, 53, 54, 55, 56, 57, 58, 60, 61, 62,
    63, 64, 65, 66, 81, 82, 84, 86, 90, 91, 92, 93, 94, 95, 98,
];

/// The country codes whose only trunk prefix is `0`, sorted. In some other countries, such as Italy, a leading zero is
/// part of the number.
const TRUNK_ZERO_CODES: &[u16] = &[
    20, 27, 31, 32, 33, 40, 41, 43, 44, 46, 49, 51, 53, 54, 58, 60, 62, 63, 64, 66, 81, 84, 86, 90, 91, 92, 93, 94, 95,
    98, 211, 212, 213, 218, 231, 232, 233, 234, 243, 249, 251, 252, 254, 255, 256, 260, 261, 262, 263, 264, 265, 291,
    353, 355, 358, 359, 373, 374, 377, 380, 381, 382, 383, 385, 386, 387, 389, 421, 508, 590, 593, 594, 595, 596, 598,
    686, 850, 855, 856, 880, 886, 961, 962, 963, 964, 966, 967, 970, 971, 972, 976, 977, 994, 995, 996,
];

/// The digits that are dialled before a national number in one country, and the lengths of the numbers that may follow.
/// Carrier codes are listed only if a mobile number with one still fits E.164.
struct TrunkRule {
    prefixes: &'static [&'static str],
    lengths: RangeInclusive<usize>,
}

impl TrunkRule {
    fn for_country(code: u16) -> Option<Self> {
        let rule = |prefixes: &'static [&'static str], lengths| Some(Self { prefixes, lengths });
        match code {
            1 => rule(&["1"], 10..=10),
            7 => rule(&["8"], 10..=10),
            36 => rule(&["06"], 8..=9),
            // Mexico abolished these in 2019. `1` marked a mobile number.
            52 => rule(&["1", "01", "044", "045"], 10..=10),
            55 => rule(&["0", "90"], 10..=11),
            57 => rule(&["0", "03", "05", "07", "09"], 10..=10),
            61 => rule(&["0", "1831", "1832"], 9..=9),
            82 => rule(&["081", "082", "083", "084", "086", "087", "088", "0"], 8..=10),
            // In Gabon, a zero before seven digits is part of the number.
            241 => rule(&["0"], 8..=8),
            // Rwanda also has numbers of eight digits that start with a zero.
            250 => rule(&["0"], 9..=9),
            298 => rule(&["1001", "1010", "1020", "1088"], 6..=6),
            370 => rule(&["0", "8"], 8..=8),
            375 => rule(&["80", "8", "0"], 9..=9),
            423 => rule(&["0", "1001"], 7..=9),
            506 => rule(
                &["1900", "1901", "1902", "1904", "1906", "1908", "1910", "1919", "1920", "1966", "1977", "1999"],
                8..=8,
            ),
            591 => rule(&["0", "010", "011", "012", "013", "014", "015", "016", "017", "018", "019"], 8..=8),
            692 => rule(&["1"], 7..=7),
            993 => rule(&["8"], 8..=8),
            _ if TRUNK_ZERO_CODES.binary_search(&code).is_ok() => rule(&["0"], 5..=13),
            _ => None,
        }
    }

    /// Whether `digits` can follow a trunk prefix. A leading zero is rejected, because toll-free numbers start with two
    /// zeros in several countries.
    fn is_national_number(&self, digits: &str) -> bool {
        self.lengths.contains(&digits.len()) && !digits.starts_with('0')
    }
}

pub(super) fn is_e164(text: &str) -> bool {
    let digits = text.strip_prefix('+').unwrap_or_default().as_bytes();
    E164_DIGIT_COUNT.contains(&digits.len()) && digits[0] != b'0' && digits.iter().all(u8::is_ascii_digit)
}

/// Splits a number after its country code. `None` if it is not E.164 or its country has no trunk prefix.
fn split_country_code(number: &str) -> Option<(&str, &str, TrunkRule)> {
    if !is_e164(number) {
        return None;
    }
    let is_country_code = |code: u16| matches!(code, 1 | 7 | 100..) || TWO_DIGIT_COUNTRY_CODES.contains(&code);
    let (code_end, code) = (2..=4).find_map(|code_end| {
        let code: u16 = number[1..code_end].parse().ok()?;
        is_country_code(code).then_some((code_end, code))
    })?;
    Some((&number[..code_end], &number[code_end..], TrunkRule::for_country(code)?))
}

/// Returns the normal form of a number. Any other text is returned unchanged.
#[must_use]
pub fn normalize(number: &str) -> Cow<'_, str> {
    let number = strip_trunk_prefix(number);
    standard_mobile_form(&number).map_or(number, Cow::Owned)
}

/// Adds the `9` that Brazil put before its eight-digit mobile numbers, and removes a `0` after Argentina's mobile `9`.
fn standard_mobile_form(number: &str) -> Option<String> {
    match number.as_bytes() {
        _ if !is_e164(number) => None,
        [b'+', b'5', b'5', b'1'..=b'9', b'1'..=b'9', b'6'..=b'9', rest @ ..] if rest.len() == 7 => {
            Some([&number[..5], "9", &number[5..]].concat())
        }
        [b'+', b'5', b'4', b'9', b'0', b'1'..=b'3', rest @ ..] if rest.len() == 9 => {
            Some(["+549", &number[5..]].concat())
        }
        _ => None,
    }
}

/// The inverse of [`standard_mobile_form`].
fn alternative_mobile_form(number: &str) -> Option<String> {
    let candidate = match number.strip_prefix("+549") {
        Some(national) => ["+5490", national].concat(),
        None => [number.get(..5)?, number.get(6..)?].concat(),
    };
    (standard_mobile_form(&candidate)? == number).then_some(candidate)
}

/// Returns a number without the digits that are only dialled within its country. Any other text is returned unchanged.
/// The ids of audience rows are derived from the result, so it must never change.
#[must_use]
pub fn strip_trunk_prefix(number: &str) -> Cow<'_, str> {
    let Some((country_code, rest, rule)) = split_country_code(number) else { return number.into() };
    if let Some(international) = argentine_international_form(number) {
        return international.into();
    }
    let mut candidates = rule.prefixes.iter().filter_map(|prefix| rest.strip_prefix(*prefix));
    match candidates.find(|national| rule.is_national_number(national)) {
        Some(national) => [country_code, national].concat().into(),
        None => number.into(),
    }
}

/// Returns the normal form of a number, followed by every other spelling that has this normal form. For any other text,
/// returns just that text.
#[must_use]
pub fn spellings(number: &str) -> Vec<String> {
    let normalized = normalize(number);
    let mut all_spellings = Vec::new();
    for form in std::iter::once(normalized.to_string()).chain(alternative_mobile_form(&normalized)) {
        all_spellings.push(form.clone());
        let Some((country_code, national, rule)) = split_country_code(&form) else { continue };
        let prefixed_forms = rule.prefixes.iter().map(|prefix| [country_code, *prefix, national].concat());
        let candidates = prefixed_forms.chain(argentine_national_forms(&form));
        all_spellings.extend(candidates.filter(|spelling| normalize(spelling) == normalized));
    }
    all_spellings
}

/// Within Argentina, a mobile number has `15` after its area code. From abroad it has `9` before it instead.
fn argentine_international_form(number: &str) -> Option<String> {
    let rest = number.strip_prefix("+54")?;
    let national_digits = rest.strip_prefix(['0', '9']).unwrap_or(rest);
    let mut splits = argentine_area_code_splits(national_digits).filter(|_| national_digits.len() == 12);
    splits.find_map(|(area_code, rest)| Some(["+549", area_code, rest.strip_prefix("15")?].concat()))
}

/// The inverse of [`argentine_international_form`].
fn argentine_national_forms(number: &str) -> impl Iterator<Item = String> {
    argentine_area_code_splits(number.strip_prefix("+549").unwrap_or_default())
        .flat_map(|(area_code, rest)| ["+54", "+540", "+549"].map(|prefix| [prefix, area_code, "15", rest].concat()))
}

/// Returns each possible split of `digits` into (area code, rest).
fn argentine_area_code_splits(digits: &str) -> impl Iterator<Item = (&str, &str)> {
    let lengths: &[usize] = match digits.as_bytes() {
        [b'1', b'1', ..] => &[2],
        [b'2' | b'3', ..] => &[3, 4],
        _ => &[],
    };
    lengths.iter().filter_map(move |length| digits.split_at_checked(*length))
}

/// Returns the hash of every spelling of a delivery's phone number. `inputs` are its notification's.
#[must_use]
pub fn delivery_hashes(secret: &Secret, delivery: &Delivery, inputs: &str) -> Vec<String> {
    #[derive(Deserialize)]
    struct Inputs {
        to: Destinations,
    }
    #[derive(Deserialize)]
    struct Destinations {
        phone: String,
    }
    if let Some(number) = delivery.followed_address() {
        return address::all_hashes(secret, ChannelKind::Sms, number);
    }
    serde_json::from_str::<Inputs>(inputs)
        .map(|inputs| address::all_hashes(secret, ChannelKind::Sms, &inputs.to.phone))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use phonenumber::metadata::DATABASE;

    use super::*;

    #[test]
    fn national_dialling_prefixes_are_removed() {
        for (written, normalized) in [
            ("+4407400123999", "+447400123999"),
            ("+460701234567", "+46701234567"),
            ("+5215512345678", "+525512345678"),
            ("+520445512345678", "+525512345678"),
            ("+114155552671", "+14155552671"),
            ("+789161234567", "+79161234567"),
            ("+3606201234567", "+36201234567"),
            ("+37580291234567", "+375291234567"),
            ("+54111523456789", "+5491123456789"),
            ("+540111523456789", "+5491123456789"),
            ("+549351152345678", "+5493512345678"),
            ("+54290115234567", "+5492901234567"),
            ("+54901123456789", "+5491123456789"),
            ("+551161234567", "+5511961234567"),
            ("+5501161234567", "+5511961234567"),
            ("+57033211234567", "+573211234567"),
            ("+820821020000000", "+821020000000"),
            ("+59101071234567", "+59171234567"),
            ("+241066031234", "+24166031234"),
        ] {
            assert_eq!(address::parse_phone(written).unwrap().0, normalized);
            assert_eq!(spellings(written), spellings(normalized));
            assert_eq!(spellings(normalized)[0], normalized);
            assert!(spellings(normalized).iter().any(|spelling| spelling == written), "{written}");
        }
    }

    #[test]
    fn digits_that_belong_to_the_number_are_kept() {
        // Italy, Ivory Coast, Benin, a Russian and a Japanese toll-free number, Rwanda, a subscriber number
        // in Argentina that starts with 15, and no country at all.
        for number in [
            "+390212345678",
            "+2250123456789",
            "+2290195123456",
            "+78001234567",
            "+8100777123",
            "+25006123456",
            "+5491115234567",
            "+9991234567",
        ] {
            assert_eq!(normalize(number), number);
        }
        // With a zero in front, this Italian mobile number would be somebody's landline.
        assert_eq!(spellings("+393123456789"), ["+393123456789"]);
        assert_eq!(spellings("ann@example.com"), ["ann@example.com"]);
    }

    #[test]
    fn country_code_and_trunk_prefix_tables_match_the_numbering_plans() {
        assert!(TRUNK_ZERO_CODES.is_sorted());
        let mut checked_count = 0;
        for plan in DATABASE.iter() {
            let (code, types) = (plan.country_code(), plan.descriptors());
            assert_eq!((10..100).contains(&code), TWO_DIGIT_COUNTRY_CODES.contains(&code), "{code}");
            if plan.is_main_country_for_code() || DATABASE.region(&code).is_some_and(|regions| regions.len() == 1) {
                assert_eq!(
                    TrunkRule::for_country(code).is_some(),
                    plan.national_prefix().is_some() || [52, 241, 298, 506].contains(&code),
                    "{code}"
                );
            }
            for example in [types.mobile(), types.fixed_line()].into_iter().flatten().filter_map(|kind| kind.example())
            {
                let number = format!("+{code}{example}");
                assert_eq!(normalize(&number), number);
                if let Some(prefix) = plan.national_prefix() {
                    assert_eq!(normalize(&format!("+{code}{prefix}{example}")), number);
                    checked_count += 1;
                }
            }
        }
        assert!(checked_count > 200, "{checked_count}");
    }
}
