//! Finds the recipient id in each row of a file.

use belfry_core::text::column_name::comparison_key;
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_tables::values::{id, number, words};
use belfry_tables::{ConsentColumn, Field, Header, Options, Row};

pub const RECIPIENT: Field = Field {
    name: "recipient",
    synonyms: &[
        "recipientid",
        "subscriberid",
        "userid",
        "customerid",
        "externalid",
        "externaluserid",
        "id",
        "contactid",
        "recordid",
        "subscriber",
        "localid",
        "uid",
    ],
    marks_header: true,
};

/// The names under which other services' exports hold the application's id for a person.
const EXTERNAL_ID_NAMES: &[&str] = &["externalid", "externaluserid"];
/// The names under which a JSON export may hold its list of people.
pub const JSON_ENVELOPES: &[&str] =
    &["recipients", "users", "subscribers", "members", "contacts", "entries", "items", "results", "data"];

pub const CHOOSE_COLUMN_HINT: &str = "choose the column with --map COLUMN=recipient";
const ROUNDED_ID_MESSAGE: &str = "is in scientific notation, so Excel has rounded it; export the column as text";

/// Parses the rows below one header.
pub struct IdParser {
    pub header: Header,
    id_column: usize,
    /// The other columns whose names suggest recipient ids.
    alternative_columns: Vec<usize>,
    /// The exporting service's own `id`, for the people to whom the application has given no external id.
    fallback_column: Option<usize>,
    pub consent_columns: Vec<ConsentColumn>,
}

impl IdParser {
    /// Returns `None` if no column holds recipient ids.
    pub fn new(header: Header, options: &Options) -> Option<Self> {
        let id_column = header.column_index(RECIPIENT.name)?;
        let alternative_columns = header.alternative_columns(&RECIPIENT, options);
        let key = |index: usize| comparison_key(&header.columns[index].name);
        let is_external = EXTERNAL_ID_NAMES.contains(&key(id_column).as_str());
        let fallback_column = alternative_columns.iter().copied().find(|index| is_external && key(*index) == "id");
        Some(Self {
            id_column,
            alternative_columns,
            fallback_column,
            consent_columns: ConsentColumn::find_all(&header, options),
            header,
        })
    }

    fn column_name(&self, index: usize) -> &str {
        &self.header.columns[index].name
    }

    /// Names the column that is used, if there was a choice.
    pub fn column_warning(&self) -> Option<String> {
        let used = self.column_name(self.id_column);
        if let Some(fallback) = self.fallback_column.map(|index| self.column_name(index)) {
            return Some(format!(
                "the ids are read from `{used}`, or from `{fallback}` where that is empty; {CHOOSE_COLUMN_HINT}"
            ));
        }
        let unused = self.column_name(*self.alternative_columns.first()?);
        Some(format!("the ids are read from `{used}`, not `{unused}`; {CHOOSE_COLUMN_HINT}"))
    }

    /// # Errors
    /// The row has different ids in two columns, and their names do not say which is the recipient's.
    pub fn check_unambiguous(&self, row: &Row) -> Result<(), String> {
        let used = self.column_name(self.id_column);
        let is_other_id = |id: &str| is_valid_id(id) && Some(id) != id::read(row.cell(self.id_column));
        for &index in &self.alternative_columns {
            let unused = self.column_name(index);
            let is_status = comparison_key(unused) == "subscriber" && is_flag(row.cell(index));
            if !is_status && are_equally_likely(used, unused) && id::read(row.cell(index)).is_some_and(is_other_id) {
                return Err(format!("both `{used}` and `{unused}` may hold the recipient ids; {CHOOSE_COLUMN_HINT}"));
            }
        }
        Ok(())
    }

    /// Returns the row's recipient, or `None` if the row is skipped.
    ///
    /// # Errors
    /// The row has no valid id.
    pub fn parse<'r>(&self, row: &'r Row, mut warn: impl FnMut(String)) -> Result<Option<&'r str>, String> {
        let cell = self.id_cell(row)?;
        let mut recipient = id::read(cell).ok_or("has no recipient")?;
        if id::is_total_label(cell) || recipient == self.column_name(self.id_column) {
            warn("looks like a row of totals or a repeated header, so it was skipped".into());
            return Ok(None);
        }
        if number::is_scientific(recipient) && (recipient.contains('+') || !is_valid_id(recipient)) {
            return Err(format!("recipient {ROUNDED_ID_MESSAGE}"));
        }
        if words::is_garbled(recipient) {
            return Err("recipient was saved with the wrong text encoding".into());
        }
        if !is_valid_id(recipient) {
            return Err(format!("recipient {INVALID_ID_MESSAGE}"));
        }
        if let Some(integer) = id::strip_zero_fraction(cell) {
            warn("recipient was read as a whole number; to keep its .0, put an apostrophe before it".into());
            recipient = integer;
        }
        if RECIPIENT.synonyms.contains(&comparison_key(recipient).as_str()) {
            warn("looks like a header; if it is one, remove the lines above it".into());
        }
        Ok(Some(recipient))
    }

    fn id_cell<'r>(&self, row: &'r Row) -> Result<&'r str, String> {
        let cell = row.cell(self.id_column);
        let Some(fallback_column) = self.fallback_column.filter(|_| id::read(cell).is_none()) else { return Ok(cell) };
        let fallback = row.cell(fallback_column);
        if id::read(fallback).is_some_and(|id| id.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')) {
            let used = self.column_name(self.id_column);
            let unused = self.column_name(fallback_column);
            return Err(format!(
                "has no recipient in `{used}`, and the number in `{unused}` may be another person's; \
                 {CHOOSE_COLUMN_HINT}"
            ));
        }
        Ok(fallback)
    }

    /// Returns the columns that say that the row's recipient has opted out.
    pub fn opt_outs(&self, row: &Row) -> impl Iterator<Item = &ConsentColumn> {
        self.consent_columns.iter().filter(move |column| column.opts_out(row))
    }
}

/// `Recipient` and `Subscriber` may hold names, and a customer may be either the person or their company.
fn are_equally_likely(used_column: &str, unused_column: &str) -> bool {
    matches!(
        (comparison_key(used_column).as_str(), comparison_key(unused_column).as_str()),
        ("recipient", "recipientid" | "subscriberid" | "userid")
            | ("customerid", "id" | "contactid")
            | (
                "userid" | "customerid" | "externalid" | "externaluserid" | "id" | "contactid" | "recordid",
                "subscriber"
            )
    )
}

fn is_flag(cell: &str) -> bool {
    matches!(cell, "0" | "1") || words::parse_boolean(cell).or_else(|| words::parse_yes_or_no(cell)).is_some()
}
