//! Infers from a whole file how it writes phone numbers, amounts and dates, which one cell does not always show.

use std::collections::{HashMap, HashSet};

use belfry_tables::Options;
use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::phone::{self, Country};
use belfry_tables::values::time::{self, CellTime, DateOrder};
use belfry_tables::values::{ConventionEvidence, Interpretation};

const LOOKS_INTERNATIONAL_MESSAGE: &str =
    "is valid in two countries, and the column looks international; use --country international";

#[derive(Default)]
pub struct Conventions {
    pub subscribers: super::onesignal::Subscribers,
    /// The `--attribute` paths for which some row has a value.
    pub matched_paths: HashSet<String>,
    phones: ConventionEvidence<Country>,
    attributes: HashMap<String, AttributeColumn>,
}

#[derive(Default)]
struct AttributeColumn {
    /// Whether some cell is not a number.
    has_text: bool,
    /// Only from cells with both marks, such as `1,234.50`: `1,2` may be a list, and `1.10` a version.
    decimal_mark: ConventionEvidence<DecimalMark>,
    /// Whether some cell has digits and is not a date, as in a column of versions or codes.
    has_other_digits: bool,
    date_order: ConventionEvidence<DateOrder>,
}

/// Reads a date, but not a number that could be a Unix time.
fn read_date(text: &str) -> Option<Interpretation<CellTime, DateOrder>> {
    time::read(text).filter(|_| text.parse::<f64>().is_err())
}

/// Whether the text starts with a year, and is either in ISO form already or may be a version such as `2026.1.5`.
fn is_kept_as_written(text: &str) -> bool {
    text.split_once(['-', '.'])
        .is_some_and(|(year, _)| year.len() == 4 && year.bytes().all(|byte| byte.is_ascii_digit()))
}

impl Conventions {
    pub fn observe_phone(&mut self, line: u64, text: &str, options: &Options) {
        let country = options.country.filter(|country| *country != Country::INTERNATIONAL);
        if let Some(interpretation) = country.and_then(|country| phone::interpret(text, country)) {
            self.phones.observe(line, &interpretation);
        }
    }

    pub fn observe_attribute(&mut self, line: u64, name: &str, text: &str) {
        let column = self.attributes.entry(name.to_owned()).or_default();
        match number::read(text) {
            Some(amount) if text.contains('.') && text.contains(',') => column.decimal_mark.observe(line, &amount),
            Some(_) => {}
            None => column.has_text = true,
        }
        match read_date(text) {
            Some(date) => column.date_order.observe(line, &date),
            None => column.has_other_digits |= text.contains(char::is_numeric),
        }
    }

    /// Returns a date in ISO form, which conditions can compare: `2027-03-04` for `04.03.2027`. Returns `None` if the
    /// text is stored as it is.
    pub fn to_iso_date(
        &self,
        name: &str,
        text: &str,
        options: &Options,
        mut warn: impl FnMut(String),
    ) -> Option<String> {
        let column = self.attributes.get(name)?;
        let date = read_date(text).filter(|_| !is_kept_as_written(text))?;
        let has_full_year = text.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() == 4);
        // `10.11.12` and `1.2.2026` may be versions, and `10-11-12` a code.
        let is_certain = text.contains('/') || text.contains(char::is_alphabetic) || !column.has_other_digits;
        let order = options.date_order.or(column.date_order.convention());
        let resolved = date.resolve(order).filter(|_| is_certain && (has_full_year || options.date_order.is_some()));
        if resolved.is_none() && is_certain {
            warn(format!("{name} is stored as text that conditions cannot compare; if it is a date, use --date-order"));
        }
        resolved.map(|date| date.to_string())
    }

    /// Checks that a number without a plus sign can be read as one of the default country.
    ///
    /// # Errors
    /// The number is also valid as an international one, which is how the column's other numbers are written.
    pub fn check_phone(&self, text: &str, options: &Options, mut warn: impl FnMut(String)) -> Result<(), &'static str> {
        let convention = self.phones.convention();
        if convention != options.country && phone::is_ambiguous(text, options.country) {
            if convention.is_some() {
                return Err(LOOKS_INTERNATIONAL_MESSAGE);
            }
            warn(format!("phone {}", phone::AMBIGUOUS_WARNING));
        }
        Ok(())
    }

    /// Returns a formatted amount as a plain number, which conditions can compare: `1234.50` for `1,234.50`. Returns
    /// `None` if the text is stored as it is.
    pub fn to_plain_number(
        &self,
        name: &str,
        text: &str,
        options: &Options,
        mut warn: impl FnMut(String),
    ) -> Option<String> {
        let column = self.attributes.get(name)?;
        let inferred_mark = column.decimal_mark.convention();
        // Codes such as 00123 and phone numbers keep their form.
        let is_code = text.starts_with('+') || text.bytes().all(|byte| byte.is_ascii_digit());
        let amount = number::read(text).filter(|_| !is_code && (inferred_mark.is_some() || !column.has_text))?;
        let has_currency = text.contains(number::CURRENCY_SIGNS);
        let mark = options.decimal_mark.or(inferred_mark.filter(|_| !has_currency));
        if mark.is_none() && text.parse::<f64>().is_err() {
            warn(format!("{name} is stored as text that conditions cannot compare; if it is a number, use --decimal"));
        }
        amount.resolve(Some(mark?))
    }
}
