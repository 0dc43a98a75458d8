//! Time zones written as Windows names, offsets or abbreviations.

use std::borrow::Cow;

use belfry_domain::zone::Zone;
use icu_time::zone::WindowsParser;
use icu_time::zone::iana::IanaParserExtended;

/// Time zone abbreviations that are unambiguous in common use. `CST`, `IST` and `BST` are left out because each names
/// several zones.
const ABBREVIATIONS: &[(&str, &str)] = &[
    ("PST", "America/Los_Angeles"),
    ("PDT", "America/Los_Angeles"),
    ("MDT", "America/Denver"),
    ("EDT", "America/New_York"),
    ("CEST", "Europe/Berlin"),
    ("EEST", "Europe/Helsinki"),
    ("JST", "Asia/Tokyo"),
];

/// Returns the IANA name of a time zone. An IANA name is not changed.
#[must_use]
pub fn parse(text: &str) -> Option<Cow<'_, str>> {
    let is_zone = |name: &str| name.parse::<Zone>().is_ok();
    if is_zone(text) {
        return Some(Cow::Borrowed(text));
    }
    let abbreviation_entry = ABBREVIATIONS.iter().find(|(abbreviation, _)| abbreviation.eq_ignore_ascii_case(text));
    let name = abbreviation_entry
        .map(|(_, name)| (*name).to_owned())
        .or_else(|| from_offset(text))
        .or_else(|| from_windows_name(text));
    Some(name.unwrap_or_else(|| text.replace(' ', "_"))).filter(|name| is_zone(name)).map(Cow::Owned)
}

/// Looks up a Windows name in the Unicode CLDR.
fn from_windows_name(name: &str) -> Option<String> {
    let zone = WindowsParser::new().parse(name, None)?;
    IanaParserExtended::new().iter().find(|entry| entry.time_zone == zone).map(|entry| entry.canonical.to_owned())
}

/// Converts `UTC+01:00` to a zone with that fixed offset. The database has such zones only for whole hours.
fn from_offset(text: &str) -> Option<String> {
    let offset = text.strip_prefix("UTC").or_else(|| text.strip_prefix("GMT")).unwrap_or(text).trim_start();
    let hours = offset.strip_suffix(":00").or_else(|| offset.strip_suffix("00").filter(|hours| hours.len() == 3));
    let hours: i8 = hours.unwrap_or(offset).parse().ok().filter(|_| offset.starts_with(['+', '-']))?;
    // `Etc/GMT` names invert the sign, as in POSIX: UTC+1 is `Etc/GMT-1`.
    Some(format!("Etc/GMT{:+}", -i16::from(hours)))
}
