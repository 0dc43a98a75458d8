//! Finds where the records of a text file end, and checks their quoting. `csv-core` accepts any input, so it cannot
//! tell a malformed record from a valid one.

use crate::item::{LineProblem, TableError};

/// A record that exceeds the size limit by this factor indicates a malformed file rather than one long row, so reading
/// stops.
const FATAL_LENGTH_FACTOR: usize = 32;

/// Fails once a record is far past the size limit.
pub(super) fn check_fatal_length(length: usize, max_bytes: usize, line: u64) -> Result<(), TableError> {
    if length <= max_bytes * FATAL_LENGTH_FACTOR {
        return Ok(());
    }
    Err(TableError::File(format!("has a row on line {line} that is far longer than the limit of {max_bytes} bytes")))
}

pub(super) fn row_too_long_problem(line: u64, max_bytes: usize) -> LineProblem {
    LineProblem::new(line, format!("is longer than {max_bytes} bytes"))
}

pub(super) fn unclosed_quote_error(line: u64) -> TableError {
    TableError::File(format!(
        "has damaged quoting: line {line} opens a quote that does not end where a cell ends; close the quote"
    ))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CellState {
    /// The cell is empty or has only spaces so far.
    Start,
    Unquoted,
    Quoted,
    /// After a quote that closes the cell, unless another quote follows.
    AfterQuote,
    /// After the closing quote and a space.
    Closed,
}

/// Collects one record at a time. A record ends at any line break outside a quoted cell.
pub(super) struct RecordScanner {
    /// The 1-based line at which the current record starts.
    pub line: u64,
    /// Number of line breaks inside the current record's quoted cells.
    pub quoted_line_break_count: u64,
    /// Whether a cell of the current record continues after its closing quote.
    pub has_stray_quote: bool,
    /// The current record's first `max_bytes` bytes, with line breaks as LF and without the spaces before opening
    /// quotes.
    record_bytes: Vec<u8>,
    record_length: usize,
    max_bytes: usize,
    cell_state: CellState,
    is_after_carriage_return: bool,
    /// The bytes that separate cells. Without any, quotes have no special meaning.
    separators: Vec<u8>,
}

impl RecordScanner {
    pub fn new(separators: &[u8], max_bytes: usize) -> Self {
        Self {
            line: 1,
            quoted_line_break_count: 0,
            has_stray_quote: false,
            record_bytes: Vec::new(),
            record_length: 0,
            max_bytes,
            cell_state: CellState::Start,
            is_after_carriage_return: false,
            separators: separators.to_vec(),
        }
    }

    pub fn set_separators(&mut self, separators: &[u8]) {
        self.separators = separators.to_vec();
    }

    /// Consumes `input` up to the end of the current record, and returns whether that end was reached.
    pub fn scan(&mut self, input: &mut &[u8]) -> Result<bool, TableError> {
        let is_plain = |byte: &u8| !matches!(byte, b'"' | b'\r' | b'\n');
        loop {
            let remaining = *input;
            let (plain_bytes, rest) = remaining.split_at(remaining.iter().take_while(|byte| is_plain(byte)).count());
            self.add_plain_bytes(plain_bytes)?;
            let Some((&byte, rest)) = rest.split_first() else {
                *input = &[];
                return Ok(false);
            };
            *input = rest;
            let is_rest_of_crlf = std::mem::replace(&mut self.is_after_carriage_return, byte == b'\r') && byte == b'\n';
            match byte {
                b'"' => self.add_quote()?,
                _ if is_rest_of_crlf => {}
                _ if self.cell_state != CellState::Quoted => return Ok(true),
                // Detect an unclosed quote here rather than after millions of further rows.
                _ if self.record_length > self.max_bytes => return Err(unclosed_quote_error(self.line)),
                _ => {
                    self.quoted_line_break_count += 1;
                    self.append(b"\n")?;
                }
            }
        }
    }

    /// Adds bytes that are neither quotes nor line breaks.
    fn add_plain_bytes(&mut self, plain_bytes: &[u8]) -> Result<(), TableError> {
        if plain_bytes.is_empty() {
            return Ok(());
        }
        self.is_after_carriage_return = false;
        let is_content = |byte: &&u8| **byte != b' ' || self.separators.contains(&b' ');
        let (first_content_byte, last_content_byte) =
            (plain_bytes.iter().find(is_content), plain_bytes.iter().rfind(is_content));
        let is_after_closing_quote = matches!(self.cell_state, CellState::AfterQuote | CellState::Closed);
        self.has_stray_quote |=
            is_after_closing_quote && first_content_byte.is_some_and(|byte| !self.separators.contains(byte));
        self.cell_state = match last_content_byte {
            _ if self.cell_state == CellState::Quoted => CellState::Quoted,
            Some(byte) if self.separators.contains(byte) => CellState::Start,
            Some(_) => CellState::Unquoted,
            None if is_after_closing_quote => CellState::Closed,
            None => self.cell_state,
        };
        self.append(plain_bytes)
    }

    fn add_quote(&mut self) -> Result<(), TableError> {
        self.cell_state = match self.cell_state {
            _ if self.separators.is_empty() => CellState::Unquoted,
            CellState::Start => {
                while !self.separators.contains(&b' ') && self.record_bytes.last() == Some(&b' ') {
                    self.record_bytes.pop();
                }
                CellState::Quoted
            }
            CellState::AfterQuote => CellState::Quoted,
            CellState::Quoted => CellState::AfterQuote,
            CellState::Unquoted => CellState::Unquoted,
            CellState::Closed => {
                self.has_stray_quote = true;
                CellState::Unquoted
            }
        };
        self.append(b"\"")
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), TableError> {
        self.record_length += bytes.len();
        if self.record_length <= self.max_bytes {
            self.record_bytes.extend_from_slice(bytes);
        }
        check_fatal_length(self.record_length, self.max_bytes, self.line)
    }

    /// Returns the current record, unless it is too long.
    pub fn record(&self) -> Result<&[u8], LineProblem> {
        if self.record_length <= self.max_bytes {
            Ok(&self.record_bytes)
        } else {
            Err(row_too_long_problem(self.line, self.max_bytes))
        }
    }

    pub fn is_inside_quotes(&self) -> bool {
        self.cell_state == CellState::Quoted
    }

    pub fn start_next_record(&mut self) {
        self.line += 1 + self.quoted_line_break_count;
        (self.quoted_line_break_count, self.record_length, self.has_stray_quote, self.cell_state) =
            (0, 0, false, CellState::Start);
        self.record_bytes.clear();
    }
}
