//! The items that a table reader yields: headers, rows, notes and errors.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::columns::Header;

/// Describes a row for which [`Row::has_joined_rows`] is true.
pub const JOINED_ROWS_MESSAGE: &str =
    "has a quoted cell whose further lines look like rows of their own; remove the stray quotes that join them";

/// One part of a table, in file order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// The columns of the rows that follow.
    Header(Header),
    Row(Row),
    /// One record of a JSON file, on a single line. Its syntax has not been checked.
    Json {
        line: u64,
        text: String,
    },
    /// A row that cannot be read. Other rows are not affected.
    BadRow(LineProblem),
    /// A warning about how the file was interpreted.
    Note(LineProblem),
}

/// A problem at one line of a file, or a warning about that line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineProblem {
    pub line: u64,
    /// Completes a sentence that begins with "line N", such as "is longer than 256 bytes".
    pub message: String,
    /// Whether the quoting is damaged, in which case other rows may be wrong too.
    pub is_corruption: bool,
    /// For a row with too many cells: its cells in their own columns, and counted from the end. Each is in its place in
    /// one of the two. Only an opt-out is read from them, because that must not be lost.
    pub alignments: Option<Box<[Row; 2]>>,
}

impl LineProblem {
    pub(crate) fn new(line: u64, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_corruption: false, alignments: None }
    }

    pub fn corruption(line: u64, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_corruption: true, alignments: None }
    }
}

/// Why a whole file cannot be read.
#[derive(Clone, Debug, Error, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableError {
    /// Completes a sentence that begins with "the header".
    #[error("the header {0}")]
    Header(String),
    /// Like [`Self::Header`], for a file in which no row names a known column.
    #[error("the header {0}")]
    HeaderNotFound(String),
    /// Completes a sentence that begins with "the file".
    #[error("the file {0}")]
    File(String),
    #[error(
        "line {line} is not {encoding}; save the file from Excel as \"CSV UTF-8\", or name the encoding that it was \
         saved with in the encoding option (see docs/file-formats.md)"
    )]
    Encoding { line: u64, encoding: String },
}

/// A row that has at least one cell with content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The 1-based line at which the row starts; in a workbook, its row number.
    pub line: u64,
    /// Whether two stray quotes seem to have joined the following rows into one of this row's cells.
    pub has_joined_rows: bool,
    /// Whether a workbook hides the row, with a filter or by hand.
    pub is_hidden: bool,
    /// The text of all cells, concatenated.
    pub(crate) text: String,
    /// The offset in `text` at which each cell ends.
    pub(crate) cell_ends: Vec<usize>,
    /// The cells that a workbook shows differently from their value, by ascending index.
    pub(crate) shown_texts: Vec<(usize, String)>,
}

impl Row {
    #[must_use]
    pub fn new<'a>(line: u64, cells: impl IntoIterator<Item = &'a str>) -> Self {
        let mut row = Self { line, ..Self::default() };
        cells.into_iter().for_each(|cell| row.push_cell(cell));
        row
    }

    pub(crate) fn push_cell(&mut self, cell: &str) {
        self.text.push_str(cell);
        self.cell_ends.push(self.text.len());
    }

    /// Returns a cell without the white space around it. A cell beyond the end of the row is empty.
    #[must_use]
    pub fn cell(&self, index: usize) -> &str {
        let Some(&end) = self.cell_ends.get(index) else { return "" };
        let start = if index == 0 { 0 } else { self.cell_ends[index - 1] };
        self.text[start..end].trim()
    }

    /// Returns how a workbook shows a number, if that differs from [`Self::cell`].
    #[must_use]
    pub fn shown_text(&self, index: usize) -> Option<&str> {
        let position = self.shown_texts.binary_search_by_key(&index, |(column, _)| *column).ok()?;
        Some(&self.shown_texts[position].1)
    }

    pub fn cells(&self) -> impl Iterator<Item = &str> {
        (0..self.cell_ends.len()).map(|index| self.cell(index))
    }

    /// Returns the index of the last cell with content.
    pub(crate) fn last_non_empty_index(&self) -> Option<usize> {
        (0..self.cell_ends.len()).rfind(|index| !self.cell(*index).is_empty())
    }
}
