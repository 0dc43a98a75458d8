//! Limits a workbook's decompressed size before the workbook parser loads it. The sizes that an archive declares are
//! not trusted.

use std::io::{self, BufReader, Cursor, Read};

use quick_xml::events::Event;
use zip::ZipArchive;

use super::damaged_workbook_error;
use crate::item::TableError;

const MIB: u64 = 1024 * 1024;
/// Maximum size of a workbook file.
pub const MAX_WORKBOOK_BYTES: usize = 16 * 1024 * 1024;
/// Maximum decompressed size of all parts (the files in the ZIP archive) together.
const MAX_DECOMPRESSED_BYTES: u64 = 128 * MIB;
/// Maximum decompressed size of the non-sheet parts (mainly shared strings), which may be loaded into memory whole.
const MAX_IN_MEMORY_BYTES: u64 = 24 * MIB;
/// Maximum size of one cell's XML, and of any other tag or text in a sheet. The parser loads each of them whole.
const MAX_CELL_BYTES: u64 = MIB;
const MAX_SHEET_XML_DEPTH: usize = 32;
const MAX_PARTS: usize = 2_000;
/// Limits on the count and size of XML elements in `styles.xml`: the parser copies a font and number format into every
/// cell style.
const MAX_STYLE_ELEMENTS: usize = 60_000;
const MAX_STYLE_ELEMENT_BYTES: u64 = 2_048;

fn too_large_error(description: &str) -> TableError {
    TableError::File(format!("is a workbook with {description}; save the table as CSV"))
}

/// Checks the text that a sheet's cells have yielded so far. Any number of cells can share one long string.
pub(super) fn check_text_bytes(text_bytes: u64) -> Result<(), TableError> {
    if text_bytes > MAX_DECOMPRESSED_BYTES {
        return Err(too_large_error(&format!("more than {} MiB of text in its cells", MAX_DECOMPRESSED_BYTES / MIB)));
    }
    Ok(())
}

pub(super) fn check_size_limits(file: &[u8]) -> Result<(), TableError> {
    check_custom_size_limits(file, MAX_DECOMPRESSED_BYTES, MAX_IN_MEMORY_BYTES)
}

fn check_custom_size_limits(
    file: &[u8],
    max_decompressed_bytes: u64,
    max_in_memory_bytes: u64,
) -> Result<(), TableError> {
    let mut archive = ZipArchive::new(Cursor::new(file)).map_err(|_| damaged_workbook_error())?;
    if archive.len() > MAX_PARTS {
        return Err(too_large_error(&format!("more than {MAX_PARTS} parts")));
    }
    let (mut decompressed_bytes, mut in_memory_bytes, mut has_sheet) = (0_u64, 0_u64, false);
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(|_| damaged_workbook_error())?;
        let name = part.name().map_err(|_| damaged_workbook_error())?.to_ascii_lowercase().replace('\\', "/");
        let is_styles = name.ends_with("styles.xml");
        let is_sheet = name.contains("worksheets/") && name.ends_with(".xml");
        let is_streamed = is_sheet
            && !["styles.xml", "sharedstrings.xml", "workbook.xml"].iter().any(|suffix| name.ends_with(suffix));
        has_sheet |= is_sheet;
        let remaining_bytes = (max_decompressed_bytes - decompressed_bytes).min(if is_streamed {
            u64::MAX
        } else {
            max_in_memory_bytes - in_memory_bytes
        });
        let (mut part, mut styles_xml) = (part.take(remaining_bytes + 1), Vec::new());
        let check_result = if is_streamed {
            check_sheet(&mut part)
        } else {
            let copy_result =
                if is_styles { io::copy(&mut part, &mut styles_xml) } else { io::copy(&mut part, &mut io::sink()) };
            copy_result.map(drop).map_err(|_| damaged_workbook_error())
        };
        let part_bytes = remaining_bytes + 1 - part.limit();
        if part_bytes > remaining_bytes {
            let (max_total_mib, max_loaded_mib) = (max_decompressed_bytes / MIB, max_in_memory_bytes / MIB);
            return Err(too_large_error(&format!(
                "more than {max_total_mib} MiB of content or {max_loaded_mib} MiB of text and images"
            )));
        }
        check_result?;
        check_styles(&styles_xml)?;
        decompressed_bytes += part_bytes;
        in_memory_bytes += if is_streamed { 0 } else { part_bytes };
    }
    if has_sheet {
        return Ok(());
    }
    Err(TableError::File("is a ZIP archive but not an .xlsx workbook; unpack it, or save the table as CSV".into()))
}

/// Reads a sheet to its end, and fails if any cell is too large.
fn check_sheet(xml: impl Read) -> Result<(), TableError> {
    let mut reader = quick_xml::Reader::from_reader(BufReader::new(xml).take(MAX_CELL_BYTES));
    let (mut buffer, mut depth, mut cell_depth) = (Vec::new(), 0_usize, None);
    loop {
        buffer.clear();
        let event = reader.read_event_into(&mut buffer);
        if reader.get_ref().limit() == 0 {
            return Err(too_large_error("a cell that is too large"));
        }
        match event.map_err(|_| damaged_workbook_error())? {
            Event::Start(_) if depth == MAX_SHEET_XML_DEPTH => return Err(damaged_workbook_error()),
            Event::Start(tag) => {
                if cell_depth.is_none() && tag.local_name().into_inner() == "c" {
                    cell_depth = Some(depth);
                }
                depth += 1;
            }
            Event::End(_) => {
                depth = depth.saturating_sub(1);
                cell_depth = cell_depth.filter(|cell_start_depth| *cell_start_depth < depth);
            }
            Event::Eof => return Ok(()),
            _ => {}
        }
        if cell_depth.is_none() {
            reader.get_mut().set_limit(MAX_CELL_BYTES);
        }
    }
}

fn check_styles(xml: &[u8]) -> Result<(), TableError> {
    let (mut reader, mut buffer) = (quick_xml::Reader::from_reader(xml), Vec::new());
    for _ in 0..MAX_STYLE_ELEMENTS {
        let start = reader.buffer_position();
        buffer.clear();
        if matches!(reader.read_event_into(&mut buffer).map_err(|_| damaged_workbook_error())?, Event::Eof) {
            return Ok(());
        }
        if reader.buffer_position().saturating_sub(start) > MAX_STYLE_ELEMENT_BYTES {
            break;
        }
    }
    Err(too_large_error("too many or too large cell styles"))
}

#[cfg(test)]
mod tests {
    use belfry_test_support::workbook::zip_archive;

    use super::*;

    #[test]
    fn shared_strings_have_a_lower_limit_than_sheets() {
        let fits = |sheet_bytes: usize, string_bytes: usize| {
            let sheet = ("xl/worksheets/sheet1.xml".to_owned(), " ".repeat(sheet_bytes));
            let strings = ("xl/sharedStrings.xml".to_owned(), " ".repeat(string_bytes));
            check_custom_size_limits(&zip_archive(&[sheet, strings]), 1_000, 100).is_ok()
        };
        assert_eq!([fits(900, 100), fits(901, 100), fits(1_001, 0), fits(0, 101)], [true, false, false, false]);
    }

    #[test]
    fn the_cell_size_limit_covers_all_text_elements_of_a_cell() {
        let text_element = format!("<t>{}</t>", "x".repeat(300_000));
        assert_eq!(
            check_sheet(format!("<row>{}</row>", format!("<c>{text_element}</c>").repeat(4)).as_bytes()),
            Ok(())
        );
        let one_cell = format!("<row><c>{}</c></row>", text_element.repeat(4));
        assert_eq!(check_sheet(one_cell.as_bytes()), Err(too_large_error("a cell that is too large")));
    }
}
