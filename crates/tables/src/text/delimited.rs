//! Delimited text with a header, and bare lists of addresses.

use super::joined_rows::has_joined_rows;
use super::scanner::{RecordScanner, unclosed_quote_error};
use super::splitter::CellSplitter;
use crate::columns::{Header, Schema};
use crate::header_lookahead::HeaderLookahead;
use crate::header_search::HeaderSearch;
use crate::item::{Item, LineProblem, Row, TableError};
use crate::options::Options;

/// The separators that are tried on the header. If several fit equally well, the last one wins.
const SEPARATORS: [u8; 4] = *b"|\t;,";
const STRAY_QUOTE_MESSAGE: &str = "has unexpected characters after a closing quote";

pub(super) struct DelimitedParser {
    scanner: RecordScanner,
    state: ParserState,
    title_section: TitleSection,
    lookahead: HeaderLookahead,
}

enum ParserState {
    BeforeHeader,
    AfterHeader(Box<DataSection>),
    BareList,
}

/// Parser state for the part of the file above the header.
struct TitleSection {
    header_search: HeaderSearch,
    candidate_separators: Vec<u8>,
    /// The first line with damaged quoting. It may have been meant as the header.
    first_damaged_line: Option<u64>,
}

/// Parser state for the part of the file below the header.
struct DataSection {
    splitter: CellSplitter,
    column_count: usize,
    last_named_column_index: usize,
}

impl DelimitedParser {
    pub fn new(schema: &'static Schema, options: &Options) -> Self {
        let header_search = HeaderSearch::new(schema, options);
        let title_section =
            TitleSection { header_search, candidate_separators: SEPARATORS.to_vec(), first_damaged_line: None };
        Self {
            scanner: RecordScanner::new(&SEPARATORS, schema.max_row_bytes),
            state: ParserState::BeforeHeader,
            title_section,
            lookahead: HeaderLookahead::default(),
        }
    }

    pub fn push(&mut self, mut bytes: &[u8], items: &mut Vec<Item>) -> Result<(), TableError> {
        while self.scanner.scan(&mut bytes)? {
            self.end_record(items)?;
        }
        Ok(())
    }

    pub fn finish(&mut self, items: &mut Vec<Item>) -> Result<(), TableError> {
        if self.scanner.is_inside_quotes() {
            let line = self.scanner.line;
            if self.scanner.quoted_line_break_count > 0 || !matches!(self.state, ParserState::AfterHeader(_)) {
                return Err(unclosed_quote_error(line));
            }
            self.lookahead.flush(items);
            items.push(Item::BadRow(LineProblem::corruption(
                line,
                "has a quote that is not closed; the file may be cut off",
            )));
            return Ok(());
        }
        self.end_record(items)?;
        self.lookahead.flush(items);
        match &self.state {
            ParserState::BeforeHeader => Err(match self.title_section.first_damaged_line {
                Some(line) => TableError::Header(format!("cannot be read: line {line} {STRAY_QUOTE_MESSAGE}")),
                None => self.title_section.header_search.missing_header_error(),
            }),
            ParserState::AfterHeader(_) | ParserState::BareList => Ok(()),
        }
    }

    /// Handles the record that the scanner has just completed: as a title, the header or a row.
    fn end_record(&mut self, items: &mut Vec<Item>) -> Result<(), TableError> {
        let (scanner, line) = (&self.scanner, self.scanner.line);
        let text = scanner.record().map(super::record_text);
        if self.lookahead.is_undecided()
            && let Ok(text) = text
            && let Ok(Some(header)) = self.title_section.try_read_header(scanner, text)
            && let Some(separator) = header.separator
            && self.lookahead.try_replace(&header, items)
        {
            self.state = ParserState::AfterHeader(DataSection::new(&header, separator));
            self.scanner.set_separators(&[separator]);
            self.scanner.start_next_record();
            return Ok(());
        }
        let mut new_separators = None;
        match (&mut self.state, text) {
            (_, Ok(text)) if text.trim().is_empty() => {}
            (ParserState::BeforeHeader, Err(problem)) => {
                return Err(TableError::Header(format!("cannot be read: line {line} {}", problem.message)));
            }
            (ParserState::BeforeHeader, Ok(text)) => match self.title_section.try_read_header(scanner, text)? {
                None => new_separators = Some(self.title_section.candidate_separators.clone()),
                Some(header) => {
                    new_separators = Some(Vec::from_iter(header.separator));
                    let note = self.title_section.header_search.skipped_address_note().filter(|_| header.is_bare_list);
                    self.state = header.separator.map_or(ParserState::BareList, |separator| {
                        ParserState::AfterHeader(DataSection::new(&header, separator))
                    });
                    let first_address = header.is_bare_list.then(|| parse_bare_list_line(line, text)).flatten();
                    self.lookahead.push(Item::Header(header), items);
                    items.extend(note.into_iter().chain(first_address));
                }
            },
            (ParserState::AfterHeader(data_section), Ok(text)) => {
                if let Some(item) = data_section.read_record(scanner, text)? {
                    self.lookahead.push(item, items);
                }
            }
            (ParserState::BareList, Ok(text)) => items.extend(parse_bare_list_line(line, text)),
            // An overlong multi-line record may contain other rows, because of an unclosed quote, so fail rather than
            // lose them silently.
            (_, Err(_)) if scanner.quoted_line_break_count > 0 => {
                return Err(unclosed_quote_error(line));
            }
            (_, Err(problem)) => self.lookahead.push(Item::BadRow(problem), items),
        }
        if let Some(separators) = new_separators {
            self.scanner.set_separators(&separators);
        }
        self.scanner.start_next_record();
        Ok(())
    }
}

impl TitleSection {
    /// Returns the header if this record is the header, or if it starts a bare list.
    fn try_read_header(&mut self, scanner: &RecordScanner, text: &str) -> Result<Option<Header>, TableError> {
        let line = scanner.line;
        if let Some(separator) = parse_separator_declaration(text) {
            self.candidate_separators = [&SEPARATORS[..], &[separator]].concat();
            return Ok(None);
        }
        if unwrap_lone_cell(text).is_empty() {
            return Ok(None);
        }
        if scanner.quoted_line_break_count == 0
            && let Some(header) = self.header_search.try_start_bare_list(line, unwrap_lone_cell(text))
        {
            return Ok(Some(header));
        }
        if scanner.has_stray_quote && scanner.quoted_line_break_count > 0 {
            return Err(unclosed_quote_error(line));
        }
        let candidate_rows = self
            .candidate_separators
            .iter()
            .map(|separator| (*separator, CellSplitter::new(*separator).split(line, text)));
        let best_candidate =
            candidate_rows.max_by_key(|(_, row)| (self.header_search.count_matched_fields(row), row.cell_ends.len()));
        let Some((separator, row)) = best_candidate else { return Ok(None) };
        if scanner.has_stray_quote {
            self.first_damaged_line.get_or_insert(line);
            return self.header_search.skip_title().map(|()| None);
        }
        Ok(self.header_search.try_as_header(&row)?.map(|header| Header { separator: Some(separator), ..header }))
    }
}

impl DataSection {
    fn new(header: &Header, separator: u8) -> Box<Self> {
        let last_named_column_index = header.columns.iter().rposition(|column| !column.name.is_empty()).unwrap_or(0);
        Box::new(Self {
            splitter: CellSplitter::new(separator),
            column_count: header.columns.len(),
            last_named_column_index,
        })
    }

    /// Reads one record. Returns `None` if all its cells are empty, as in the trailing rows that spreadsheets write.
    fn read_record(&mut self, scanner: &RecordScanner, text: &str) -> Result<Option<Item>, TableError> {
        let line = scanner.line;
        let mut row = self.splitter.split(line, text);
        let problem = match row.last_non_empty_index() {
            _ if scanner.has_stray_quote => LineProblem::corruption(line, STRAY_QUOTE_MESSAGE),
            None => return Ok(None),
            // An extra cell, even an empty one, may come from a separator inside a cell, which shifts all later cells.
            Some(_) if row.cell_ends.len() > self.column_count => {
                let message = format!("has {} cells, but the header has {}", row.cell_ends.len(), self.column_count);
                let aligned = |skipped| Row::new(line, row.cells().skip(skipped).take(self.column_count));
                let alignments = Some(Box::new([0, row.cell_ends.len() - self.column_count].map(aligned)));
                LineProblem { alignments, ..LineProblem::new(line, message) }
            }
            Some(last_filled_column) if last_filled_column > self.last_named_column_index => {
                let alignments = Some(Box::new([row.clone(), Row::new(line, row.cells().skip(1))]));
                LineProblem { alignments, ..LineProblem::new(line, "has data after the last named column") }
            }
            Some(_) => {
                row.has_joined_rows = scanner.quoted_line_break_count > 0
                    && has_joined_rows(text, self.splitter.separator, self.column_count);
                return Ok(Some(Item::Row(row)));
            }
        };
        // A bad record that spans several lines rejects the whole file: its later lines may be rows that would be lost
        // silently, or cell text that must not be mistaken for rows.
        if scanner.quoted_line_break_count > 0 {
            Err(unclosed_quote_error(line))
        } else {
            Ok(Some(Item::BadRow(problem)))
        }
    }
}

/// Parses Excel's `sep=;` line.
fn parse_separator_declaration(text: &str) -> Option<u8> {
    let text = text.trim_matches('"');
    match text.get(..4).filter(|prefix| prefix.eq_ignore_ascii_case("sep=")).map(|_| &text.as_bytes()[4..]) {
        Some([separator]) if *separator != b'"' && *separator != b'\n' => Some(*separator),
        _ => None,
    }
}

/// Removes the separators and quotes that a spreadsheet puts around a lone cell.
fn unwrap_lone_cell(text: &str) -> &str {
    let text = text.trim_matches(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '|'));
    let inner = text.strip_prefix('"').and_then(|inner| inner.strip_suffix('"'));
    inner.filter(|inner| !inner.contains('"')).unwrap_or(text)
}

/// Reads one line of a bare list. Returns `None` for a comment or a line of separators.
fn parse_bare_list_line(line: u64, text: &str) -> Option<Item> {
    let address = unwrap_lone_cell(text);
    if address.is_empty() || (address.starts_with('#') && (address.starts_with("# ") || !address.contains('@'))) {
        return None;
    }
    Some(if address.matches('@').count() > 1 {
        Item::BadRow(LineProblem::new(line, "has more than one address; put each on a line of its own"))
    } else {
        Item::Row(Row::new(line, [address]))
    })
}
