//! Splits JSON files into records without parsing them, so that an array of any length is read in constant memory.

use super::envelope::{MemberEvent, MemberScanner};
use super::scanner::{RecordScanner, check_fatal_length, row_too_long_problem};
use crate::columns::Schema;
use crate::item::{Item, LineProblem, TableError};

/// How the records of a JSON file are arranged.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonLayout {
    /// One record on each line.
    Lines,
    Array,
    /// An array that is a member of an object. More such objects (API pages) may follow.
    Envelope,
    /// Indented objects, one after another, as `jq` prints them.
    Sequence,
}

impl JsonLayout {
    /// Recognises JSON by the start of a file. An envelope looks like a record at first; see [`super::envelope`].
    pub fn detect(head: &str) -> Option<Self> {
        let head = head.trim_start();
        if let Some(rest) = head.strip_prefix('[') {
            return rest.trim_start().starts_with(['{', '"', ']']).then_some(Self::Array);
        }
        let rest = head.strip_prefix('{').filter(|rest| rest.trim_start().starts_with('"'))?;
        Some(if rest.trim_start_matches(' ').starts_with(['\r', '\n']) { Self::Sequence } else { Self::Lines })
    }
}

/// Appends a record to `items` as JSON text or as a bad row. Blank records are skipped.
fn add_record(record: Result<&[u8], LineProblem>, line: u64, items: &mut Vec<Item>) {
    match record.map(super::record_text) {
        Ok(text) if text.trim().is_empty() => {}
        Ok(text) => items.push(Item::Json { line, text: text.to_owned() }),
        Err(problem) => items.push(Item::BadRow(problem)),
    }
}

/// Reads [`JsonLayout::Lines`]. A damaged line does not affect the others.
pub(super) struct JsonLinesParser(RecordScanner);

impl JsonLinesParser {
    pub fn new(max_bytes: usize) -> Self {
        Self(RecordScanner::new(&[], max_bytes))
    }

    pub fn push(&mut self, mut bytes: &[u8], items: &mut Vec<Item>) -> Result<(), TableError> {
        while self.0.scan(&mut bytes)? {
            self.end_line(items);
        }
        Ok(())
    }

    pub fn end_line(&mut self, items: &mut Vec<Item>) {
        add_record(self.0.record(), self.0.line, items);
        self.0.start_next_record();
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanState {
    BeforeArray,
    BetweenRecords,
    InRecord,
    InString,
    AfterBackslash,
    AfterArray,
}

/// Reads every layout except [`JsonLayout::Lines`], by matching brackets.
pub(super) struct JsonValuesParser {
    layout: JsonLayout,
    schema: &'static Schema,
    /// Finds the array in the current envelope.
    envelope_members: MemberScanner,
    state: ScanState,
    line: u64,
    /// The current record without its line breaks and indentation.
    record: Vec<u8>,
    /// The line at which the current record starts.
    record_line: u64,
    record_length: usize,
    bracket_depth: usize,
    /// Whether the current record is the rest of an envelope, such as its paging links, rather than a row.
    is_envelope_trailer: bool,
    max_record_bytes: usize,
}

impl JsonValuesParser {
    pub fn new(layout: JsonLayout, schema: &'static Schema) -> Self {
        let state = if layout == JsonLayout::Sequence { ScanState::BetweenRecords } else { ScanState::BeforeArray };
        Self {
            layout,
            schema,
            envelope_members: MemberScanner::default(),
            state,
            line: 1,
            record: Vec::new(),
            record_line: 1,
            record_length: 0,
            bracket_depth: 0,
            is_envelope_trailer: false,
            max_record_bytes: schema.max_row_bytes,
        }
    }

    pub fn push(&mut self, bytes: &[u8], items: &mut Vec<Item>) -> Result<(), TableError> {
        for &byte in bytes {
            if self.advance(byte)? {
                let (line, max_bytes) = (self.record_line, self.max_record_bytes);
                let record = if self.record_length > max_bytes {
                    Err(row_too_long_problem(line, max_bytes))
                } else {
                    Ok(&self.record[..])
                };
                if std::mem::take(&mut self.is_envelope_trailer) {
                    self.state = ScanState::AfterArray;
                } else {
                    add_record(record, line, items);
                    self.state = ScanState::BetweenRecords;
                }
                self.record.clear();
                self.record_length = 0;
            }
            self.line += u64::from(byte == b'\n');
        }
        Ok(())
    }

    /// Consumes one byte and returns whether it ends a record.
    fn advance(&mut self, byte: u8) -> Result<bool, TableError> {
        let is_space = byte.is_ascii_whitespace();
        match (self.state, byte) {
            (ScanState::BeforeArray, _) if self.layout == JsonLayout::Envelope => self.advance_in_envelope(byte)?,
            (ScanState::BeforeArray, b'[') => self.state = ScanState::BetweenRecords,
            (ScanState::BeforeArray, _) | (ScanState::BetweenRecords, b',') => {}
            (ScanState::BetweenRecords | ScanState::AfterArray, _) if is_space => {}
            (ScanState::AfterArray, b'{') if self.layout == JsonLayout::Envelope => {
                self.state = ScanState::BeforeArray;
                self.envelope_members = MemberScanner::default();
                self.advance_in_envelope(byte)?;
            }
            (ScanState::AfterArray, _) => return Err(self.syntax_error("has text after the end of the array")),
            (ScanState::BetweenRecords, b']') if self.layout == JsonLayout::Envelope => {
                (self.state, self.bracket_depth, self.is_envelope_trailer) = (ScanState::InRecord, 1, true);
            }
            (ScanState::BetweenRecords, b']') => self.state = ScanState::AfterArray,
            (ScanState::BetweenRecords, b'{' | b'[' | b'"') => {
                (self.state, self.record_line) = (ScanState::InRecord, self.line);
                return self.advance_in_record(byte);
            }
            (ScanState::BetweenRecords, _) => return Err(self.syntax_error("has a record that is not an object")),
            (ScanState::InRecord, _) if is_space && self.record.last() == Some(&b' ') => {}
            (ScanState::InRecord, _) if is_space => return self.advance_in_record(b' '),
            (ScanState::InString | ScanState::AfterBackslash, b'\r' | b'\n') => {
                return Err(self.syntax_error("has a string that is not closed"));
            }
            (ScanState::InRecord | ScanState::InString | ScanState::AfterBackslash, _) => {
                return self.advance_in_record(byte);
            }
        }
        Ok(false)
    }

    /// Consumes one byte of an envelope, before its array.
    fn advance_in_envelope(&mut self, byte: u8) -> Result<(), TableError> {
        match self.envelope_members.advance(byte) {
            Some(MemberEvent::ValueStart) if byte == b'[' && self.envelope_members.has_envelope_name(self.schema) => {
                self.state = ScanState::BetweenRecords;
            }
            Some(MemberEvent::ObjectEnd) => {
                return Err(TableError::File(format!("has a page without a list of rows, up to line {}", self.line)));
            }
            _ => {}
        }
        Ok(())
    }

    fn advance_in_record(&mut self, byte: u8) -> Result<bool, TableError> {
        self.record_length += 1;
        check_fatal_length(self.record_length, self.max_record_bytes, self.record_line)?;
        if self.record_length <= self.max_record_bytes {
            self.record.push(byte);
        }
        match (self.state, byte) {
            (ScanState::AfterBackslash, _) | (ScanState::InRecord, b'"') => self.state = ScanState::InString,
            (ScanState::InString, b'\\') => self.state = ScanState::AfterBackslash,
            (ScanState::InString, b'"') => self.state = ScanState::InRecord,
            (ScanState::InRecord, b'{' | b'[') => self.bracket_depth += 1,
            (ScanState::InRecord, b'}' | b']') => self.bracket_depth = self.bracket_depth.saturating_sub(1),
            _ => {}
        }
        Ok(self.state == ScanState::InRecord && self.bracket_depth == 0)
    }

    pub fn finish(&self) -> Result<(), TableError> {
        match (self.layout, self.state) {
            (JsonLayout::Sequence, ScanState::BetweenRecords) | (_, ScanState::AfterArray) => Ok(()),
            _ => Err(self.syntax_error("is the last, but a bracket is still open; the file may be cut off")),
        }
    }

    fn syntax_error(&self, reason: &str) -> TableError {
        TableError::File(format!("is not valid JSON: line {} {reason}", self.line))
    }
}
