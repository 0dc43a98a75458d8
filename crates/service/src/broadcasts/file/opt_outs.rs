//! Counts the rows that a column of the file marks as opted out. Such rows are still sent; they only cause a warning.

use belfry_tables::{Header, OptOutColumn, Row};

use super::warnings::Warnings;

const OPTED_OUT_WARNING: &str = "says that the recipient has opted out, but the column does not stop the row; remove \
                                 such rows, or import the file as suppressions first";

/// Adds a warning for each of `columns` that marks the row as opted out, under the column's name in the template data.
pub(super) fn warn_of_opt_outs(header: &Header, columns: &[OptOutColumn], row: &Row, warnings: &mut Warnings) {
    for opt_out_column in columns.iter().filter(|column| column.has_opted_out(row) == Some(true)) {
        let column = &header.columns[opt_out_column.index];
        warnings.add(column.data_name.as_deref().unwrap_or(&column.name), row.line, OPTED_OUT_WARNING);
    }
}
