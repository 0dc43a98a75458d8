//! Infers a column's number, date and boolean formats from all its cells, in constant memory.

use belfry_core::text::column_name;
use belfry_domain::broadcast::CellFormats;
use belfry_tables::Options;
use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::time::{self, DateOrder};
use belfry_tables::values::{ConventionEvidence, words};

use super::warnings::AudienceWarning;

const ASSUMED_DECIMAL_COMMA_WARNING: &str = "has a number that can be read two ways; 1.200 is read as 1200 and 1,200 as 1.2. Set the \
                               decimal option to comma or point";
const ASSUMED_DECIMAL_POINT_WARNING: &str = "has a number that can be read two ways; 1,200 is read as 1200 and 1.200 as 1.2. Set the \
                               decimal option to point or comma";
const AMBIGUOUS_DATE_WARNING: &str =
    "has a date whose day and month could be swapped; to use it as a date, set the date_order option to dmy or mdy";
const FORMULA_ERROR_WARNING: &str =
    "holds the error of a spreadsheet formula, which is printed unless the template has a default";
const ROUNDED_NUMBER_WARNING: &str = "has a number in scientific notation, which would be printed as it is; if Excel has rounded an \
                       id or a phone number, format the column as text and export it again";
const GARBLED_TEXT_WARNING: &str = "has garbled letters; the file was once opened with the wrong encoding";
/// Words in the names of columns where `NO`, `F` or `Y` is a code or an initial, not a boolean.
const NON_BOOLEAN_COLUMN_WORDS: &[&str] =
    &["country", "cc", "land", "language", "lang", "locale", "gender", "sex", "name", "initial", "size", "grade"];

/// `(first line number, line count)` of the cells that have a given problem.
type Occurrences = Option<(u64, u64)>;

pub(super) struct ColumnProfile {
    name: String,
    decimal_mark: ConventionEvidence<DecimalMark>,
    date_order: ConventionEvidence<DateOrder>,
    /// Whether every cell so far is empty or a boolean word.
    is_yes_no: bool,
    formula_errors: Occurrences,
    garbled_cells: Occurrences,
    rounded_numbers: Occurrences,
    /// The cells of rows that are not sent. They may be malformed, so they decide a format only if the others do not.
    skipped: Option<Box<Self>>,
}

impl ColumnProfile {
    pub fn new(name: &str) -> Self {
        let holds_codes =
            column_name::to_snake_case(name).split('_').any(|word| NON_BOOLEAN_COLUMN_WORDS.contains(&word));
        Self {
            name: name.to_owned(),
            decimal_mark: ConventionEvidence::default(),
            date_order: ConventionEvidence::default(),
            is_yes_no: !holds_codes,
            formula_errors: None,
            garbled_cells: None,
            rounded_numbers: None,
            skipped: None,
        }
    }

    /// Takes a cell of a row that is not sent. It causes no warning.
    pub fn observe_skipped(&mut self, line: u64, cell: &str) {
        self.skipped.get_or_insert_with(|| Box::new(Self::new(&self.name))).observe(line, cell);
    }

    /// Updates the profile with one cell of the column.
    pub fn observe(&mut self, line: u64, cell: &str) {
        if cell.is_empty() {
            return;
        }
        if self.may_reveal_decimal_mark(cell)
            && let Some(parsed_cell) = number::read(cell)
        {
            self.decimal_mark.observe(line, &parsed_cell);
        }
        if time::may_be_ambiguous(cell)
            && let Some(parsed_cell) = time::read(cell)
        {
            self.date_order.observe(line, &parsed_cell);
        }
        self.is_yes_no = self.is_yes_no
            && (words::parse_yes_or_no(cell).or_else(|| words::parse_boolean(cell)).is_some()
                || matches!(cell, "0" | "1")
                || words::is_missing(cell));
        if words::is_formula_error(cell) {
            self.formula_errors.get_or_insert((line, 0)).1 += 1;
        }
        if number::is_scientific(cell) {
            self.rounded_numbers.get_or_insert((line, 0)).1 += 1;
        }
        if words::is_garbled(cell) {
            self.garbled_cells.get_or_insert((line, 0)).1 += 1;
        }
    }

    /// Whether the cell could add evidence about the decimal mark. Avoids parsing the most common numbers, which only
    /// confirm the known mark.
    fn may_reveal_decimal_mark(&self, cell: &str) -> bool {
        let Some(position) = cell.bytes().rposition(|byte| byte == b'.' || byte == b',') else { return false };
        let mark = if cell.as_bytes()[position] == b'.' { DecimalMark::Point } else { DecimalMark::Comma };
        cell.len() - position > ".00".len() || self.decimal_mark.convention() != Some(mark)
    }

    /// Records the column's inferred formats in `formats`, and returns its warnings.
    pub fn infer_formats(
        &self,
        column_index: usize,
        (options, separator): (&Options, Option<u8>),
        formats: &mut CellFormats,
    ) -> Vec<AudienceWarning> {
        let mut possible_warnings = vec![
            (self.formula_errors, FORMULA_ERROR_WARNING),
            (self.garbled_cells, GARBLED_TEXT_WARNING),
            (self.rounded_numbers, ROUNDED_NUMBER_WARNING),
        ];
        let skipped = self.skipped.as_deref();
        let implied_mark = self.decimal_mark.convention_or(skipped.map(|skipped| &skipped.decimal_mark));
        let implied_order = self.date_order.convention_or(skipped.map(|skipped| &skipped.date_order));
        // A workbook's numeric cells always use a decimal point, so a decimal comma is inferred only for delimited
        // text.
        let inferred_mark = implied_mark.filter(|mark| separator.is_some() || *mark == DecimalMark::Point);
        let decimal_mark = options.decimal_mark.or(inferred_mark).unwrap_or_else(|| {
            // Spreadsheets separate cells with semicolons in the countries that write a decimal comma.
            let (mark, warning) = match separator {
                Some(b';') => (DecimalMark::Comma, ASSUMED_DECIMAL_COMMA_WARNING),
                _ => (DecimalMark::Point, ASSUMED_DECIMAL_POINT_WARNING),
            };
            possible_warnings.push((self.decimal_mark.ambiguous_line_and_count, warning));
            mark
        });
        if decimal_mark == DecimalMark::Comma && self.decimal_mark.ambiguous_line_and_count.is_some() {
            formats.decimal_comma.push(column_index);
        }
        match options.date_order.or(implied_order) {
            _ if self.date_order.ambiguous_line_and_count.is_none() && options.date_order.is_none() => {}
            Some(DateOrder::DayFirst) => formats.day_first.push(column_index),
            Some(DateOrder::MonthFirst) => formats.month_first.push(column_index),
            None => possible_warnings.push((self.date_order.ambiguous_line_and_count, AMBIGUOUS_DATE_WARNING)),
        }
        if self.is_yes_no {
            formats.yes_no.push(column_index);
        }
        let to_warning = |(occurrences, detail): (Occurrences, &str)| {
            occurrences.map(|(line, row_count)| AudienceWarning {
                column: self.name.clone(),
                line,
                row_count,
                detail: detail.into(),
            })
        };
        possible_warnings.into_iter().filter_map(to_warning).collect()
    }
}
