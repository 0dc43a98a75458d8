//! What an import did with the rows.

use std::collections::BTreeMap;

use serde::Serialize;

/// Maximum number of invalid rows and of warnings that the report lists. All invalid rows are counted.
pub const MAX_LISTED_PROBLEMS: usize = 100;

#[derive(Serialize)]
pub struct LineMessage {
    pub line: u64,
    pub detail: String,
}

#[derive(Default, Serialize)]
pub struct Report {
    pub rows: usize,
    #[serde(flatten)]
    pub counts: BTreeMap<&'static str, usize>,
    pub skipped: usize,
    pub invalid: usize,
    /// The number of rows whose opt-outs were stored.
    pub opted_out: usize,
    /// The numbers of devices, by what happened to them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub devices: BTreeMap<String, u64>,
    pub errors: Vec<LineMessage>,
    pub warnings: Vec<LineMessage>,
    pub unlisted_warnings: usize,
    /// Whether the file's quoting is damaged, so that rows may have been missed.
    pub damaged: bool,
}

impl Report {
    pub(crate) fn add_invalid_row(&mut self, line: u64, detail: String) {
        self.invalid += 1;
        if self.errors.len() < MAX_LISTED_PROBLEMS {
            self.errors.push(LineMessage { line, detail });
        }
    }

    pub(crate) fn warn(&mut self, line: u64, detail: String, is_file_damaged: bool) {
        self.damaged |= is_file_damaged;
        // The first warning of each kind has extra room, so that a frequent kind does not hide the others.
        let is_repeat = self.warnings.iter().any(|warning| warning.detail == detail);
        let limit = if is_repeat { MAX_LISTED_PROBLEMS } else { 2 * MAX_LISTED_PROBLEMS };
        if self.warnings.len() < limit {
            self.warnings.push(LineMessage { line, detail });
        } else {
            self.unlisted_warnings += 1;
        }
    }
}
