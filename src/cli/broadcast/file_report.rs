//! How the server parsed an audience file: its columns and its warnings.

use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
pub struct AudienceColumn {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    variable: Option<String>,
}

#[derive(Deserialize)]
pub struct AudienceWarning {
    line: u64,
    rows: u64,
    column: Option<String>,
    detail: String,
}

impl AudienceWarning {
    pub fn to_text(&self) -> String {
        let more_rows_suffix = if self.rows > 1 { format!(" and {} more", self.rows - 1) } else { String::new() };
        let column_prefix = self.column.as_ref().map(|column| format!("{column} ")).unwrap_or_default();
        format!("warning: line {}{more_rows_suffix}: {column_prefix}{}\n", self.line, self.detail)
    }
}

pub fn format_columns(columns: &[AudienceColumn]) -> String {
    let describe_column = |column: &AudienceColumn, used_as: &str| {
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
