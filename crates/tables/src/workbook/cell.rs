//! Writes a workbook's typed cells as text that the rest of the reader understands.

use std::borrow::Cow;

use calamine::{DataRef, ExcelDateTime};
use ssfmt::{FormatOptions, Locale};

use crate::values::number::DecimalMark;

/// Excel keeps 15 significant digits, so a whole number of this size or more has been rounded.
const MIN_ROUNDED_NUMBER: f64 = 1e15;
/// Excel's date serial number for 1 January 10000, the first day that it cannot represent.
const DATE_SERIAL_LIMIT: f64 = 2_958_466.0;
/// In a larger number, the smallest change of its bits can show in the decimals.
const MAX_NUDGED_NUMBER: f64 = 1e11;
/// Excel accepts no longer number format.
const MAX_FORMAT_BYTES: usize = 255;
/// A number format longer than this is not treated as a plain zero-padding format.
const MAX_PLAIN_FORMAT_BYTES: usize = 32;

/// Converts a cell to text. Numbers are written with `decimal_mark`, so that they are later parsed correctly.
pub(super) fn to_text<'v>(value: &'v DataRef<'_>, number_format: &str, decimal_mark: DecimalMark) -> Cow<'v, str> {
    let with_decimal_mark =
        |number: String| if decimal_mark == DecimalMark::Comma { number.replace('.', ",") } else { number };
    match value {
        DataRef::Empty => Cow::Borrowed(""),
        DataRef::SharedString(text) => Cow::Borrowed(*text),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => Cow::Borrowed(text.as_str()),
        DataRef::Bool(value) => Cow::Borrowed(if *value { "TRUE" } else { "FALSE" }),
        DataRef::Int(number) => Cow::Owned(with_decimal_mark(pad_with_zeros(number.to_string(), number_format))),
        DataRef::Float(number) => Cow::Owned(with_decimal_mark(format_number(*number, number_format))),
        DataRef::DateTime(date_time) => Cow::Owned(format_date_time(date_time)),
        DataRef::Error(error) => Cow::Owned(error.to_string()),
    }
}

/// Returns a number or a time of day as the sheet shows it, such as `15%` for 0.15. A date has no such text, because its format and its
/// month names depend on the language of the program that opens the sheet.
pub(super) fn shown_text(value: &DataRef<'_>, number_format: &str, decimal_mark: DecimalMark) -> Option<String> {
    let number = match value {
        DataRef::Int(number) => *number as f64,
        DataRef::Float(number) => *number,
        DataRef::DateTime(time) if time.is_duration() || time.as_f64() < 1.0 => time.as_f64(),
        _ => return None,
    };
    let is_unformatted = matches!(number_format, "" | "@") || number_format.eq_ignore_ascii_case("general");
    if is_unformatted || number_format.len() > MAX_FORMAT_BYTES || !(..MIN_ROUNDED_NUMBER).contains(&number.abs()) {
        return None;
    }
    // The usual way to hide a value, which the library takes for no format.
    if number_format.bytes().all(|byte| byte == b';') {
        return Some(String::new());
    }
    let mut options = FormatOptions::default();
    if decimal_mark == DecimalMark::Comma {
        options.locale = Locale { decimal_separator: ',', thousands_separator: '.', ..options.locale };
    }
    // Excel rounds the decimal number, but the library rounds the binary one: 10.075 is stored as 10.07499….
    let number = if number.abs() < MAX_NUDGED_NUMBER { number * (1.0 + 4.0 * f64::EPSILON) } else { number };
    let text = ssfmt::format(number, number_format, &options).ok()?;
    let is_zero = !text.contains(|character| matches!(character, '1'..='9')) && text.contains('0');
    let text = text.strip_prefix('-').filter(|_| is_zero).unwrap_or(&text);
    // Accounting formats pad with spaces, to line the column up.
    Some(text.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn format_number(number: f64, format: &str) -> String {
    // Round to 15 significant digits, as Excel does: 0.1 + 0.2 is stored as 0.30000000000000004.
    let number: f64 = format!("{number:.14e}").parse().unwrap_or(number);
    if number.abs() >= MIN_ROUNDED_NUMBER {
        format!("{number:E}").replace('E', "E+")
    } else {
        pad_with_zeros(number.to_string(), format)
    }
}

/// Adds the zeros of a plain format such as `00000` (a postcode) or `#,##0.00` (a price). Never removes a digit.
fn pad_with_zeros(number: String, format: &str) -> String {
    if format.len() > MAX_PLAIN_FORMAT_BYTES || !format.bytes().all(|byte| b"0#,.".contains(&byte)) {
        return number;
    }
    let (whole_format, fraction_format) = format.split_once('.').unwrap_or((format, ""));
    let (width, decimal_places) = (whole_format.matches('0').count(), fraction_format.matches('0').count());
    let (sign, digits) = number.strip_prefix('-').map_or(("", number.as_str()), |digits| ("-", digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let point = if decimal_places == 0 && fraction.is_empty() { "" } else { "." };
    format!("{sign}{whole:0>width$}{point}{fraction:0<decimal_places$}")
}

/// Formats a date or time in ISO 8601 order, whatever its format in the sheet.
fn format_date_time(date_time: &ExcelDateTime) -> String {
    let serial = date_time.as_f64();
    if date_time.is_duration() || !(0.0..DATE_SERIAL_LIMIT).contains(&serial) {
        return format_number(serial, "");
    }
    let (year, month, day, hour, minute, second, _) = date_time.to_ymd_hms_milli();
    let (date, time) = (format!("{year:04}-{month:02}-{day:02}"), format!("{hour:02}:{minute:02}:{second:02}"));
    match (serial < 1.0, (hour, minute, second)) {
        (true, _) => time,
        (false, (0, 0, 0)) => date,
        (false, _) => format!("{date} {time}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_rounded_as_excel_does() {
        for (number, format, expected) in [
            (10.075, "$#,##0.00", "$10.08"),
            (-1.005, "0.00", "-1.01"),
            (10.074, "0.00", "10.07"),
            (0.145, "0%", "15%"),
            (1_999_999.0, "#,##0,,\"M\"", "2M"),
            (-1.4e-14, "$#,##0.00", "$0.00"),
            (99_999_999_999.0, "#,##0.00", "99,999,999,999.00"),
            (4_155_550_123.0, "(000) 000-0000", "(415) 555-0123"),
            (1_234.0, "00000", "01234"),
            (3.0, "# ?/?", "3"),
            (1.5, "# ?/?", "1 1/2"),
            (1.5, "[h]:mm", "36:00"),
            (7.0, ";;;", ""),
        ] {
            assert_eq!(shown_text(&DataRef::Float(number), format, DecimalMark::Point).unwrap(), expected, "{format}");
        }
        assert_eq!(shown_text(&DataRef::Float(1_234.5), "#,##0.00", DecimalMark::Comma).unwrap(), "1.234,50");
        assert_eq!(shown_text(&DataRef::Float(0.5), "General", DecimalMark::Point), None);
    }
}
