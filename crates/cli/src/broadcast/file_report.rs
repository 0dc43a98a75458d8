//! How the server parsed an audience file: its columns and its warnings.

use belfry_api::broadcasts::view::{ColumnView, WarningView};

pub fn format_warning(warning: &WarningView) -> String {
    if warning.line == 0 {
        return format!("warning: {}\n", warning.detail);
    }
    let more_rows_suffix = if warning.rows > 1 { format!(" and {} more", warning.rows - 1) } else { String::new() };
    let column_prefix = warning.column.as_ref().map(|column| format!("{column} ")).unwrap_or_default();
    format!("warning: line {}{more_rows_suffix}: {column_prefix}{}\n", warning.line, warning.detail)
}

pub fn format_columns(columns: &[ColumnView]) -> String {
    let describe_column = |column: &ColumnView, used_as: &str| {
        if column.name == used_as { used_as.to_owned() } else { format!("{} as {used_as}", column.name) }
    };
    let field_columns = columns.iter().filter_map(|column| Some(describe_column(column, column.field.as_deref()?)));
    let variable_columns =
        columns.iter().filter_map(|column| Some(describe_column(column, column.variable.as_deref()?)));
    let unused_columns = columns.iter().filter(|column| column.field.is_none() && column.variable.is_none());
    let labelled_lists: [(&str, Vec<String>); 3] = [
        ("Columns that identify the recipient", field_columns.collect()),
        ("Columns used as template data", variable_columns.collect()),
        ("Unused columns", unused_columns.map(|column| column.name.clone()).collect()),
    ];
    let labelled_lists = labelled_lists.into_iter().filter(|(_, names)| !names.is_empty());
    labelled_lists.map(|(label, names)| format!("{label}: {}\n", names.join(", "))).collect()
}
