//! Splits one record into cells and removes their quoting (RFC 4180).

use csv_core::{Reader, ReaderBuilder, Terminator};

use crate::item::Row;

/// A record terminator that never matches, because UTF-8 never contains this byte. Records are passed in one at a time,
/// already split.
const NO_TERMINATOR: Terminator = Terminator::Any(0xff);

pub(super) struct CellSplitter {
    pub separator: u8,
    reader: Reader,
    cell_ends: Vec<usize>,
}

impl CellSplitter {
    /// `separator` must be ASCII.
    pub fn new(separator: u8) -> Self {
        let reader = ReaderBuilder::new().delimiter(separator).terminator(NO_TERMINATOR).build();
        Self { separator, reader, cell_ends: Vec::new() }
    }

    pub fn split(&mut self, line: u64, record: &str) -> Row {
        // The cells' total length cannot exceed the record's, and there is at most one cell per byte, plus one.
        let capacity = record.len() + 1;
        let mut text = vec![0; capacity];
        if self.cell_ends.len() < capacity {
            self.cell_ends.resize(capacity, 0);
        }
        self.reader.reset();
        let (_, _, text_length, cell_count) =
            self.reader.read_record(record.as_bytes(), &mut text, &mut self.cell_ends);
        // Empty input signals end of file, which makes the reader emit the last cell.
        let (_, _, _, final_cell_count) =
            self.reader.read_record(&[], &mut text[text_length..], &mut self.cell_ends[cell_count..]);
        text.truncate(text_length);
        let text = String::from_utf8(text).expect("only ASCII separators and quotes were removed from valid UTF-8");
        Row {
            line,
            has_joined_rows: false,
            is_hidden: false,
            text,
            cell_ends: self.cell_ends[..cell_count + final_cell_count].to_vec(),
            shown_texts: Vec::new(),
        }
    }
}
