//! How the server parsed an audience file: its columns, its warnings and the questions that they leave.

use belfry_api::broadcasts::view::{AudienceUploadView, ColumnView, WarningView};
use belfry_tables::{ConsentColumn, RowQuestion};

use crate::exit::CommandError;
use crate::table_file::TableArgs;
use crate::{consent, row_questions};

/// Asks the next open questions, adds the answers to `table`, and returns whether there were any. The file must then be
/// uploaded again, because each answer changes the rows that the later questions are about.
pub fn ask_next(upload: &AudienceUploadView, table: &mut TableArgs) -> Result<bool, CommandError> {
    if ask_about_rows(RowQuestion::Hidden, upload, table)? {
        return Ok(true);
    }
    if let Some(answers) = consent::ask(&upload.consent)?.filter(|answers| !table.consent.contains(answers)) {
        table.consent.push(answers);
        return Ok(true);
    }
    let has_conflicts = ask_about_rows(RowQuestion::Conflicting, upload, table)?;
    Ok(ask_about_rows(RowQuestion::Duplicate, upload, table)? || has_conflicts)
}

fn ask_about_rows(
    question: RowQuestion,
    upload: &AudienceUploadView,
    table: &mut TableArgs,
) -> Result<bool, CommandError> {
    let warnings = upload.warnings.iter().filter(|warning| warning.option.as_deref() == Some(question.option()));
    let row_count = warnings.clone().map(|warning| warning.rows).sum();
    if row_count == 0 || !consent::can_ask() {
        return Ok(false);
    }
    eprint!("{}", String::from_iter(warnings.map(format_warning)));
    table.row_choices.push((question, row_questions::ask(question, row_count)?.to_owned()));
    Ok(true)
}

pub fn format_warning(warning: &WarningView) -> String {
    if warning.line == 0 {
        return format!("warning: {}\n", warning.detail);
    }
    let more_rows_suffix = if warning.rows > 1 { format!(" and {} more", warning.rows - 1) } else { String::new() };
    let column_prefix = warning.column.as_ref().map(|column| format!("{column} ")).unwrap_or_default();
    format!(
        "warning: line {}{more_rows_suffix}: {column_prefix}{}\n",
        warning.line,
        row_questions::with_flag(&warning.detail).replace(ConsentColumn::ANSWER_HINT, belfry_imports::ANSWER_HINT)
    )
}

pub fn format_columns(columns: &[ColumnView]) -> String {
    let describe_column = |column: &ColumnView, used_as: &str| {
        if column.name == used_as { used_as.to_owned() } else { format!("{} as {used_as}", column.name) }
    };
    let (id_columns, field_columns): (Vec<_>, Vec<_>) =
        columns.iter().partition(|column| column.field.as_deref() == Some("id"));
    let field_columns =
        field_columns.into_iter().filter_map(|column| Some(describe_column(column, column.field.as_deref()?)));
    let variable_columns =
        columns.iter().filter_map(|column| Some(describe_column(column, column.variable.as_deref()?)));
    let unused_columns = columns.iter().filter(|column| column.field.is_none() && column.variable.is_none());
    let labelled_lists: [(&str, Vec<String>); 4] = [
        ("Columns that identify the recipient", field_columns.collect()),
        ("Column that only tells the rows apart", id_columns.iter().map(|column| column.name.clone()).collect()),
        ("Columns used as template data", variable_columns.collect()),
        ("Unused columns", unused_columns.map(|column| column.name.clone()).collect()),
    ];
    let labelled_lists = labelled_lists.into_iter().filter(|(_, names)| !names.is_empty());
    labelled_lists.map(|(label, names)| format!("{label}: {}\n", names.join(", "))).collect()
}
