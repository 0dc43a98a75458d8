//! Reads the rows of one sheet.

use calamine::XlsxCellReader;

use super::{ArchiveCursor, cell, damaged_workbook_error, limits};
use crate::columns::MAX_COLUMNS;
use crate::item::{Item, LineProblem, Row, TableError};
use crate::values::number::DecimalMark;

/// A cell with content.
struct SheetCell {
    line: u64,
    column: usize,
    /// `None` if the text alone exceeds the row size limit.
    text: Option<String>,
    shown_text: Option<String>,
}

/// Groups a sheet's cells into rows.
pub(super) struct SheetRows<'w, 'f> {
    cells: XlsxCellReader<'w, ArchiveCursor<'f>>,
    /// The first cell of the next row, if it has been read.
    next_cell: Option<SheetCell>,
    is_done: bool,
    text_bytes: u64,
    max_row_bytes: usize,
    decimal_mark: DecimalMark,
}

impl<'w, 'f> SheetRows<'w, 'f> {
    pub fn new(
        cells: XlsxCellReader<'w, ArchiveCursor<'f>>,
        max_row_bytes: usize,
        decimal_mark: Option<DecimalMark>,
    ) -> Self {
        Self {
            cells,
            next_cell: None,
            is_done: false,
            text_bytes: 0,
            max_row_bytes,
            decimal_mark: decimal_mark.unwrap_or(DecimalMark::Point),
        }
    }

    /// Returns the sheet's next cell that has content.
    fn read_cell(&mut self) -> Result<Option<SheetCell>, TableError> {
        while !self.is_done {
            let Some((raw_cell, style)) = self.cells.next_cell_with_style_id().map_err(|_| damaged_workbook_error())?
            else {
                self.is_done = true;
                break;
            };
            let number_format = self.cells.styles().get(style).and_then(|style| style.number_format.as_ref());
            let number_format = number_format.map_or("", |number_format| number_format.format_code.as_str());
            let text = cell::to_text(raw_cell.get_value(), number_format, self.decimal_mark);
            let shown_text =
                cell::shown_text(raw_cell.get_value(), number_format, self.decimal_mark).filter(|shown| *shown != text);
            self.text_bytes += (text.len() + shown_text.as_ref().map_or(0, String::len)) as u64;
            limits::check_text_bytes(self.text_bytes)?;
            let (row, column) = raw_cell.get_position();
            // Clamp to one column past the limit, which is enough to detect a header that is too wide.
            let column = usize::try_from(column).unwrap_or(usize::MAX).min(MAX_COLUMNS);
            if text.len() > self.max_row_bytes || !text.trim().is_empty() {
                let text = (text.len() <= self.max_row_bytes).then(|| text.replace("\r\n", "\n"));
                return Ok(Some(SheetCell { line: u64::from(row) + 1, column, text, shown_text }));
            }
        }
        Ok(None)
    }

    /// Returns the next row that has content.
    pub fn next_item(&mut self) -> Result<Option<Item>, TableError> {
        let first_cell = match self.next_cell.take() {
            Some(cell) => Some(cell),
            None => self.read_cell()?,
        };
        let Some(line) = first_cell.as_ref().map(|cell| cell.line) else { return Ok(None) };
        let (mut row, mut is_too_long) = (Row { line, ..Row::default() }, false);
        self.next_cell = first_cell;
        while let Some(cell) = self.next_cell.take_if(|cell| cell.line == line) {
            if cell.column < row.cell_ends.len() && cell.column < MAX_COLUMNS {
                return Err(damaged_workbook_error());
            }
            match cell.text.filter(|text| row.text.len() + text.len() <= self.max_row_bytes) {
                Some(_) if cell.column < row.cell_ends.len() => {}
                Some(text) => {
                    row.cell_ends.resize(cell.column, row.text.len());
                    row.push_cell(&text);
                    row.shown_texts.extend(cell.shown_text.map(|shown| (cell.column, shown)));
                }
                None => is_too_long = true,
            }
            self.next_cell = self.read_cell()?;
        }
        Ok(Some(if is_too_long {
            Item::BadRow(LineProblem::new(line, format!("is longer than {} bytes", self.max_row_bytes)))
        } else {
            Item::Row(row)
        }))
    }
}
