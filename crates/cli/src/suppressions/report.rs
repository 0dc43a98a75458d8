//! Counts and prints the results of an import.

use std::collections::BinaryHeap;

use belfry_api::broadcasts::view::ConsentValueView;
use belfry_domain::plural;
use belfry_tables::Header;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::super::client::ApiResponse;
use super::super::exit::{CommandError, Exit};
use super::super::terminal::{Format, print, print_json};

/// Maximum number of entries in each of the report's lists: invalid rows, columns and warnings.
const MAX_REPORTED_ENTRIES: usize = 100;

/// A warning, with the line on which it first occurred and the number of rows that it applies to.
struct Warning {
    first_line: u64,
    row_count: u64,
    detail: String,
}

/// Results of the rows processed so far. Messages say what is expected and never quote a row.
pub struct ImportReport {
    format: Format,
    created_count: usize,
    existing_count: usize,
    /// Number of rows skipped because another row in the same batch sets the same suppression.
    pub duplicate_count: usize,
    /// Number of valid rows skipped because the contact has not opted out or the failure was temporary.
    pub skipped_count: usize,
    invalid_count: usize,
    /// Line number and error message of the invalid rows that will be printed. A heap, because requests complete out of
    /// order and the lowest line numbers are the ones to keep.
    errors: BinaryHeap<(u64, String)>,
    warnings: Vec<Warning>,
    /// The name of each column, with the field that it maps to, or `None` if it is ignored.
    columns: Vec<(String, Option<&'static str>)>,
    /// Whether the file's quoting is damaged, so that addresses may have been missed.
    pub is_damaged: bool,
    /// Whether a row was skipped because its consent value is not understood.
    pub may_lack_opt_outs: bool,
    pub consent: Vec<ConsentValueView>,
}

impl ImportReport {
    pub fn new(format: Format) -> Self {
        Self {
            format,
            created_count: 0,
            existing_count: 0,
            duplicate_count: 0,
            skipped_count: 0,
            invalid_count: 0,
            errors: BinaryHeap::new(),
            warnings: Vec::new(),
            columns: Vec::new(),
            is_damaged: false,
            may_lack_opt_outs: false,
            consent: Vec::new(),
        }
    }

    pub const fn row_count(&self) -> usize {
        self.created_count + self.existing_count + self.duplicate_count + self.skipped_count + self.invalid_count
    }

    pub fn add_error(&mut self, line: u64, detail: String) {
        self.invalid_count += 1;
        self.errors.push((line, detail));
        if self.format == Format::Table && self.errors.len() > MAX_REPORTED_ENTRIES {
            self.errors.pop();
        }
    }

    pub fn add_columns(&mut self, header: &Header) {
        for column in header.columns.iter().filter(|column| !column.name.is_empty()) {
            if self.columns.iter().any(|(name, _)| *name == column.name) {
                continue;
            }
            if self.columns.len() < MAX_REPORTED_ENTRIES || column.field.is_some() {
                self.columns.push((column.name.clone(), column.field));
            } else {
                self.warn(header.line, "has further ignored columns, too many to list");
            }
        }
    }

    pub fn warn(&mut self, line: u64, detail: &str) {
        if let Some(existing_warning) =
            self.warnings.iter_mut().find(|existing_warning| existing_warning.detail == detail)
        {
            existing_warning.row_count += 1;
        } else if self.warnings.len() < MAX_REPORTED_ENTRIES {
            self.warnings.push(Warning { first_line: line, row_count: 1, detail: detail.to_owned() });
        } else if let Some(overflow_warning) = self.warnings.get_mut(MAX_REPORTED_ENTRIES) {
            overflow_warning.row_count += 1;
        } else {
            self.warnings.push(Warning {
                first_line: line,
                row_count: 1,
                detail: "further kinds of warning, too many to list".into(),
            });
        }
    }

    /// Records the response to one row's request.
    ///
    /// # Errors
    /// The request failed for a reason unrelated to the row.
    pub fn record_response(&mut self, line: u64, response: ApiResponse) -> Result<(), CommandError> {
        match response.status {
            StatusCode::CREATED => self.created_count += 1,
            StatusCode::OK => self.existing_count += 1,
            StatusCode::PAYLOAD_TOO_LARGE => self.add_error(line, "is too long".into()),
            StatusCode::UNPROCESSABLE_ENTITY => self.add_error(line, format_field_errors(&response.body)),
            StatusCode::CONFLICT => {
                let detail = response.body["detail"].as_str().unwrap_or("this address has too many suppressions");
                self.add_error(line, detail.to_owned());
            }
            _ => drop(response.error_for_status()?),
        }
        Ok(())
    }

    pub fn summary(&self) -> String {
        let invalid_note =
            if self.invalid_count == 0 { String::new() } else { format!(", {} invalid", self.invalid_count) };
        let duplicates_note = match self.duplicate_count {
            0 => String::new(),
            count => format!(", {}", plural(count, "duplicate row", "duplicate rows")),
        };
        let skipped_note =
            if self.skipped_count == 0 { String::new() } else { format!(", {} skipped", self.skipped_count) };
        let rows_text = plural(self.row_count(), "row", "rows");
        format!(
            "{rows_text}: {} suppressed, {} already suppressed{duplicates_note}{skipped_note}{invalid_note}\n",
            self.created_count, self.existing_count
        )
    }

    pub fn print(mut self) -> anyhow::Result<Exit> {
        let errors = std::mem::take(&mut self.errors).into_sorted_vec();
        match self.format {
            Format::Json => print_json(&self.to_json(&errors))?,
            Format::Table => {
                eprint!("{}", self.format_details(&errors));
                print(&self.summary())?;
            }
        }
        let is_complete = self.invalid_count == 0 && !self.is_damaged && !self.may_lack_opt_outs;
        Ok(if is_complete { Exit::Ok } else { Exit::Findings })
    }

    fn to_json(&self, errors: &[(u64, String)]) -> Value {
        let errors = errors.iter().map(|(line, detail)| json!({ "line": line, "detail": detail }));
        let warnings = self
            .warnings
            .iter()
            .map(|Warning { first_line: line, row_count: rows, detail }| json!({ "line": line, "rows": rows, "detail": detail }));
        let columns = self.columns.iter().map(|(name, field)| json!({ "name": name, "field": field }));
        let mut report = json!({
            "rows": self.row_count(), "suppressed": self.created_count, "before": self.existing_count, "repeats": self.duplicate_count,
            "wrong": errors.collect::<Value>(), "warnings": warnings.collect::<Value>(),
            "skipped": self.skipped_count, "columns": columns.collect::<Value>(),
        });
        if !self.consent.is_empty() {
            report["consent"] = json!(self.consent);
        }
        report
    }

    fn format_details(&self, errors: &[(u64, String)]) -> String {
        let renamed_columns = self.columns.iter().filter_map(|(name, field)| {
            field.filter(|field| !field.eq_ignore_ascii_case(name)).map(|field| format!("{name} as {field}"))
        });
        let ignored_columns = self.columns.iter().filter(|(_, field)| field.is_none()).map(|(name, _)| name.clone());
        let column_lists: [(&str, Vec<String>); 2] =
            [("Columns read", renamed_columns.collect()), ("Ignored columns", ignored_columns.collect())];
        let column_lists = column_lists.into_iter().filter(|(_, names)| !names.is_empty());
        let mut lines: Vec<String> =
            column_lists.map(|(label, names)| format!("{label}: {}", names.join(", "))).collect();
        lines.extend(self.warnings.iter().map(|Warning { first_line: line, row_count: rows, detail }| {
            let more_rows_text = if *rows > 1 { format!(" and {} more", rows - 1) } else { String::new() };
            format!("warning: line {line}{more_rows_text}: {detail}")
        }));
        lines.extend(errors.iter().map(|(line, detail)| format!("line {line}: {detail}")));
        if let Some(omitted_count @ 1..) = self.invalid_count.checked_sub(errors.len()) {
            lines.push(format!("and {omitted_count} more; use --output json to see all"));
        }
        lines.into_iter().map(|line| line + "\n").collect()
    }
}

/// Formats the field errors of a problem response, each prefixed with its column name.
fn format_field_errors(problem: &Value) -> String {
    let errors = problem["errors"].as_array().into_iter().flatten();
    let string_field =
        |error: &Value, name: &str| error[name].as_str().unwrap_or_default().trim_start_matches('/').to_owned();
    let messages: Vec<_> = errors
        .map(|field_error| format!("{} {}", string_field(field_error, "pointer"), string_field(field_error, "detail")))
        .collect();
    messages.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_output_keeps_only_the_first_errors_and_json_keeps_all() {
        for (format, expected_kept_count) in [(Format::Table, 100), (Format::Json, 250)] {
            let mut report = ImportReport::new(format);
            (1..=250).rev().for_each(|line| report.add_error(line, "is wrong".into()));
            assert_eq!(report.summary(), "250 rows: 0 suppressed, 0 already suppressed, 250 invalid\n");
            assert!(report.errors.into_sorted_vec().iter().map(|(line, _)| *line).eq(1..=expected_kept_count));
        }
    }
}
