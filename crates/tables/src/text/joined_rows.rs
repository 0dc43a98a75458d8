//! Recognises rows that two stray quotes have joined into one cell. Such a file is valid CSV, but the people in the
//! joined rows would be missed, and their data would be sent to someone else.

use crate::values::{email, phone};

/// Whether every line after the first of a multi-line record looks like a row of a table with `column_count` columns.
pub(super) fn has_joined_rows(record: &str, separator: u8, column_count: usize) -> bool {
    let mut lines = record.lines().filter(|line| !line.trim().is_empty());
    // Returns, for each cell of a line, whether the cell is an address.
    let address_flags_of = |line: &str| -> Vec<bool> {
        let cells = line.split(char::from(separator)).map(|cell| cell.trim().trim_matches('"'));
        cells.map(|cell| email::is_one_address(cell) || phone::is_international(cell)).collect()
    };
    let Some(first_line_flags) = lines.next().map(address_flags_of) else { return false };
    let later_line_flags: Vec<Vec<bool>> = lines.map(address_flags_of).collect();
    if later_line_flags.is_empty() || later_line_flags.iter().any(|address_flags| address_flags.len() != column_count) {
        return false;
    }
    let repeats_an_address_column = |address_flags: &Vec<bool>| {
        address_flags
            .iter()
            .zip(&first_line_flags)
            .any(|(is_address, is_address_in_first_line)| *is_address && *is_address_in_first_line)
    };
    // When no address column repeats, a single extra line with the right number of separators may be a coincidence.
    later_line_flags.iter().any(repeats_an_address_column) || (later_line_flags.len() > 1 && column_count > 2)
}
