//! The streaming reader: detects a file's format from its first bytes and passes the file to that format's parser.

use crate::columns::Schema;
use crate::item::{Item, TableError};
use crate::options::Options;
use crate::text::TextReader;
use crate::workbook::{MAX_WORKBOOK_BYTES, Workbook};

/// Number of leading bytes that decide the format.
const FORMAT_DETECTION_BYTES: usize = 512;
const ZIP_SIGNATURE: &[u8] = b"PK\x03\x04";
/// Signatures of formats that cannot be read, each with its explanation.
const UNSUPPORTED_FORMATS: &[(&[u8], &str)] = &[
    (b"\xd0\xcf\x11\xe0", "is an .xls workbook or is protected by a password; save it as .xlsx or CSV without one"),
    (b"\x1f\x8b", "is compressed with gzip; decompress it, or send it with `Content-Encoding: gzip`"),
    (b"%PDF-", "is a PDF document; export the table as CSV"),
    (b"\xff\xfe\0\0", "is UTF-32; save it as UTF-8"),
    (b"\0\0\xfe\xff", "is UTF-32; save it as UTF-8"),
];

/// Reads a table that arrives in chunks. The result does not depend on where the chunks end. Text is read in constant
/// memory; a workbook is buffered whole first, because a ZIP archive has its index at the end.
pub struct TableReader {
    schema: &'static Schema,
    options: Options,
    state: ReaderState,
}

enum ReaderState {
    /// The first bytes, buffered until there are enough to detect the format.
    DetectingFormat(Vec<u8>),
    Text(Box<TextReader>),
    Workbook(Vec<u8>),
}

impl TableReader {
    #[must_use]
    pub fn new(schema: &'static Schema, options: Options) -> Self {
        Self { schema, options, state: ReaderState::DetectingFormat(Vec::new()) }
    }

    /// Consumes the next chunk and appends every item that the chunk completes.
    ///
    /// # Errors
    /// The whole file is unreadable. Items that were already appended must not be used.
    pub fn push(&mut self, bytes: &[u8], items: &mut Vec<Item>) -> Result<(), TableError> {
        match &mut self.state {
            ReaderState::DetectingFormat(head) => {
                head.extend_from_slice(bytes);
                if head.len() >= FORMAT_DETECTION_BYTES { self.detect_format(items) } else { Ok(()) }
            }
            ReaderState::Text(reader) => reader.push(bytes, false, items),
            ReaderState::Workbook(buffered_file) if buffered_file.len() + bytes.len() > MAX_WORKBOOK_BYTES => {
                Err(TableError::File(format!(
                    "is a workbook or ZIP archive of more than {} MiB; save the table as CSV",
                    MAX_WORKBOOK_BYTES >> 20
                )))
            }
            ReaderState::Workbook(buffered_file) => {
                buffered_file.extend_from_slice(bytes);
                Ok(())
            }
        }
    }

    /// Ends the file and appends the last items. If the file is a workbook, returns it to be read.
    ///
    /// # Errors
    /// As [`Self::push`].
    pub fn finish(&mut self, items: &mut Vec<Item>) -> Result<Option<Workbook>, TableError> {
        self.detect_format(items)?;
        match &mut self.state {
            ReaderState::DetectingFormat(_) => Ok(None),
            ReaderState::Text(reader) => reader.push(&[], true, items).map(|()| None),
            ReaderState::Workbook(buffered_file) => {
                Ok(Some(Workbook::new(std::mem::take(buffered_file), self.schema, self.options.clone())))
            }
        }
    }

    /// Whether the file is known to be a workbook, and so is held in memory.
    #[must_use]
    pub const fn is_workbook(&self) -> bool {
        matches!(self.state, ReaderState::Workbook(_))
    }

    /// Chooses the parser and passes it the buffered bytes. Does nothing if a parser has already been chosen.
    fn detect_format(&mut self, items: &mut Vec<Item>) -> Result<(), TableError> {
        let ReaderState::DetectingFormat(bytes) = &mut self.state else { return Ok(()) };
        let bytes = std::mem::take(bytes);
        self.schema.check_mappings(&self.options)?;
        if let Some((_, message)) = UNSUPPORTED_FORMATS.iter().find(|(signature, _)| bytes.starts_with(signature)) {
            return Err(TableError::File((*message).to_owned()));
        }
        if bytes.starts_with(ZIP_SIGNATURE) {
            self.state = ReaderState::Workbook(Vec::new());
            return self.push(&bytes, items);
        }
        let head = &bytes[..bytes.len().min(FORMAT_DETECTION_BYTES)];
        self.state = ReaderState::Text(Box::new(TextReader::new(head, self.schema, &self.options)?));
        self.push(&bytes, items)
    }
}
