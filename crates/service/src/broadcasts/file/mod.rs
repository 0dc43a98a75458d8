//! Turns an audience file into rows. [`belfry_tables`] reads the file; this module gives each row its id, its
//! destination and its template data. An invalid row is reported by line number and does not affect other rows.

mod column_profile;
mod destination;
mod json_rows;
mod opt_outs;
mod repeats;
mod row_ids;
mod table_rows;
mod warnings;

use std::collections::VecDeque;

use belfry_domain::broadcast::{AudienceLayout, RowProblem};
use belfry_request::fields::{FieldProblem, ProblemKind};
use belfry_tables::{
    ConsentValue, EMAIL_SYNONYMS, Field, Fingerprint, Item, JOINED_ROWS_MESSAGE, LOCALE_SYNONYMS, LineProblem, Options,
    PHONE_SYNONYMS, Row, RowChoice, RowQuestion, Schema, TIME_ZONE_SYNONYMS, TableError, TableReader, Workbook,
};
use destination::RowBuilder;
use json_rows::JsonRows;
pub use opt_outs::OptOutFilter;
pub(super) use repeats::{MessageInputs, RepeatFinder, RowVerdict};
pub use row_ids::RowIdDeriver;
use table_rows::TableRows;
pub use warnings::AudienceWarning;
use warnings::Warnings;

use super::row::AudienceRow;

/// Maximum length of a row, in bytes.
pub const MAX_ROW_BYTES: usize = 32 * 1024;

/// The columns that identify a row and its recipient. The synonyms of `id` are limited to names that identify a single
/// row. A customer number is excluded: several contacts may share it, and would be treated as duplicates.
pub static SCHEMA: Schema = Schema {
    fields: &[
        Field { name: "id", synonyms: &["recordid", "contactid", "subscriberid", "rowid"], marks_header: true },
        Field { name: "recipient", synonyms: &[], marks_header: true },
        Field { name: "email", synonyms: EMAIL_SYNONYMS, marks_header: true },
        Field { name: "phone", synonyms: PHONE_SYNONYMS, marks_header: true },
        Field { name: "locale", synonyms: LOCALE_SYNONYMS, marks_header: false },
        Field { name: "time_zone", synonyms: TIME_ZONE_SYNONYMS, marks_header: false },
        Field { name: "webhook", synonyms: &[], marks_header: true },
        Field { name: "chat", synonyms: &[], marks_header: true },
    ],
    bare_list_field: Some("email"),
    keeps_other_columns: true,
    json_envelopes: &[],
    max_row_bytes: MAX_ROW_BYTES,
};

/// The result of parsing one row.
pub type RowResult = Result<AudienceRow, RowProblem>;
/// As [`RowResult`], with `None` for a row that has opted out.
type FilteredRow = Result<Option<AudienceRow>, RowProblem>;

/// The detected layout and the warnings of a whole file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AudienceReport {
    pub layout: AudienceLayout,
    /// The names of the columns that are template data.
    pub data_columns: Vec<String>,
    pub warnings: Vec<AudienceWarning>,
    /// The first sign of damaged quoting.
    pub damage: Option<RowProblem>,
    pub consent: Vec<ConsentValue>,
}

/// Parses an audience file that arrives in chunks. Rows are built one at a time, because a row with its column names
/// can be thousands of times as large as its line.
pub struct AudienceReader {
    reader: TableReader,
    options: Options,
    pending_items: VecDeque<Item>,
    builder: RowBuilder,
    /// Set once the header has been read.
    table_rows: Option<TableRows>,
    json_rows: JsonRows,
    /// Separate from the other warnings, whose limit must not drop a question.
    hidden_row_warnings: Warnings,
    pub(super) fingerprint: Fingerprint,
    damage: Option<RowProblem>,
}

impl AudienceReader {
    #[must_use]
    pub fn new(options: Options, row_ids: RowIdDeriver) -> Self {
        Self {
            reader: TableReader::new(&SCHEMA, options.clone()),
            builder: RowBuilder::new(row_ids, options.country),
            options,
            pending_items: VecDeque::new(),
            table_rows: None,
            json_rows: JsonRows::default(),
            hidden_row_warnings: Warnings::default(),
            fingerprint: Fingerprint::default(),
            damage: None,
        }
    }

    /// Replaces the default filter, which skips every row that has opted out.
    #[must_use]
    pub fn with_opt_outs(mut self, filter: OptOutFilter) -> Self {
        self.builder.opt_outs = filter;
        self
    }

    pub(super) const fn opt_outs(&mut self) -> &mut OptOutFilter {
        &mut self.builder.opt_outs
    }

    /// Consumes the next chunk. [`Self::next_row`] then returns the rows that end in it.
    ///
    /// # Errors
    /// The whole file is unreadable.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), Vec<FieldProblem>> {
        let mut items = Vec::new();
        self.reader.push(bytes, &mut items).map_err(to_field_problems)?;
        self.add_items(items);
        Ok(())
    }

    /// Ends the file. If it is a workbook, the caller reads that and passes its items to [`Self::add_items`].
    ///
    /// # Errors
    /// As [`Self::push`].
    pub fn finish(&mut self) -> Result<Option<Workbook>, Vec<FieldProblem>> {
        let mut items = Vec::new();
        let workbook = self.reader.finish(&mut items).map_err(to_field_problems)?;
        self.add_items(items);
        Ok(workbook)
    }

    pub fn add_items(&mut self, items: Vec<Item>) {
        items.iter().for_each(|item| self.fingerprint.add(item));
        self.pending_items.extend(items);
    }

    /// Whether the file is a workbook, and so is held in memory.
    #[must_use]
    pub const fn is_workbook(&self) -> bool {
        self.reader.is_workbook()
    }

    /// Returns the next row from the input consumed so far.
    pub fn next_row(&mut self) -> Result<Option<RowResult>, Vec<FieldProblem>> {
        while let Some(item) = self.pending_items.pop_front() {
            let row = match item {
                Item::Header(header) => {
                    self.table_rows = Some(TableRows::new(header, &self.options).map_err(to_field_problems)?);
                    None
                }
                Item::Row(row) if row.has_joined_rows => {
                    Some(Err(self.record_problem(LineProblem::corruption(row.line, JOINED_ROWS_MESSAGE))))
                }
                Item::Row(row) => self.parse_table_row(&row),
                Item::Json { line, text } => {
                    self.json_rows.parse((line, &text), &self.options, &mut self.builder).transpose()
                }
                Item::BadRow(problem) => Some(Err(self.record_problem(problem))),
                Item::Note(note) => {
                    let note = self.record_problem(note);
                    self.builder.warnings.add("", note.line, &note.problem);
                    None
                }
            };
            self.builder.opt_outs.check_limit().map_err(to_field_problems)?;
            if row.is_some() {
                return Ok(row);
            }
        }
        Ok(None)
    }

    fn parse_table_row(&mut self, row: &Row) -> Option<RowResult> {
        let table = self.table_rows.as_mut()?;
        let choice = self.options.row_choice(RowQuestion::Hidden);
        let is_skipped = row.is_hidden && choice == Some(RowChoice::Skip);
        // A hidden opt-out still counts, because the person may also have a visible row.
        let must_parse = !is_skipped || table.has_opt_out(row);
        let parsed = if must_parse { table.parse(row, &mut self.builder).transpose() } else { None };
        if row.is_hidden
            && let Some(warning) = RowQuestion::Hidden.warning(None, choice)
        {
            self.hidden_row_warnings.add("", row.line, &warning);
        }
        parsed.filter(|_| !is_skipped)
    }

    /// Converts a line's problem into a row problem, and records it in `damage` if it is the first sign of corruption.
    fn record_problem(&mut self, LineProblem { line, message, is_corruption, .. }: LineProblem) -> RowProblem {
        let problem = RowProblem { line, field: String::new(), problem: message };
        if is_corruption {
            self.damage.get_or_insert_with(|| problem.clone());
        }
        problem
    }

    /// Summarises the rows returned so far. `uses_data` says whether a template reads their data.
    #[must_use]
    pub fn build_report(&self, uses_data: bool) -> AudienceReport {
        let mut warnings = self.builder.warnings.to_vec();
        let (layout, data_columns) = match &self.table_rows {
            Some(table) => {
                let (layout, cell_warnings) = table.layout(&self.options);
                warnings.extend(cell_warnings.into_iter().filter(|_| uses_data));
                (layout, table.data_columns())
            }
            None => self.json_rows.layout(),
        };
        warnings.extend(self.hidden_row_warnings.to_vec());
        warnings.extend(self.builder.opt_outs.warnings(&self.options));
        let consent = self.builder.opt_outs.consent_values();
        AudienceReport { layout, data_columns, warnings, damage: self.damage.clone(), consent }
    }
}

#[must_use]
pub fn to_field_problems(error: TableError) -> Vec<FieldProblem> {
    vec![match error {
        TableError::Header(detail) => FieldProblem::new("/header", detail),
        TableError::HeaderNotFound(detail) => {
            FieldProblem::new("/header", detail).with_kind(ProblemKind::HeaderNotFound)
        }
        TableError::File(detail) => FieldProblem::new("/rows", detail),
        TableError::Encoding { .. } => {
            FieldProblem::new("/query/encoding", error.to_string()).with_kind(ProblemKind::InvalidEncoding)
        }
    }]
}

#[cfg(test)]
mod tests;
