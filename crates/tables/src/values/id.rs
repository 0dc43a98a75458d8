//! Ids as spreadsheets and database exports write them.

use super::{unwrap_cell, words};

/// Labels of the row in which a spreadsheet sums its columns. Lower-case words are taken to be ids.
const TOTAL_LABELS: &[&str] =
    &["Total", "TOTAL", "Totals", "Subtotal", "Grand Total", "Sum", "SUM", "Summe", "Gesamt", "Summa", "Totaal"];

/// Returns the id without the markers that keep a cell as text, or `None` if the cell has no value.
#[must_use]
pub fn read(cell: &str) -> Option<&str> {
    let id = unwrap_cell(cell);
    let is_missing = words::is_missing(cell) || matches!(cell, "None" | "undefined");
    // A spreadsheet fills a cell that is too narrow for its number with hashes.
    (!id.trim_matches('#').is_empty() && !is_missing && !words::is_formula_error(cell)).then_some(id)
}

/// Returns `1007` for `1007.0`, which is how pandas writes a column of integers that has gaps.
#[must_use]
pub fn strip_zero_fraction(cell: &str) -> Option<&str> {
    let integer = cell.strip_suffix(".0").or_else(|| cell.strip_suffix(".00"))?;
    (!integer.is_empty() && integer.bytes().all(|byte| byte.is_ascii_digit())).then_some(integer)
}

/// Whether the cell labels a row of totals.
#[must_use]
pub fn is_total_label(cell: &str) -> bool {
    TOTAL_LABELS.contains(&cell.trim_end_matches(':'))
}

/// Whether the cell is unlikely to be an id exactly as it is written.
#[must_use]
pub fn is_export_artifact(cell: &str) -> bool {
    read(cell) != Some(cell) || strip_zero_fraction(cell).is_some() || is_total_label(cell)
}
