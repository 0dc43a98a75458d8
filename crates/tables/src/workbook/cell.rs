//! Writes a workbook's typed cells as text that the rest of the reader understands.

use std::borrow::Cow;

use calamine::{DataRef, ExcelDateTime};

use crate::values::number::DecimalMark;

/// Excel keeps 15 significant digits, so a whole number of this size or more has been rounded.
const MIN_ROUNDED_NUMBER: f64 = 1e15;
/// Excel's date serial number for 1 January 10000, the first day that it cannot represent.
const DATE_SERIAL_LIMIT: f64 = 2_958_466.0;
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
