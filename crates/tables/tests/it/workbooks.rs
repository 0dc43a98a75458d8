//! Excel workbooks.

use belfry_tables::{MAX_WORKBOOK_BYTES, Options, TableReader};
use belfry_test_support::workbook::{sheet_rows, workbook, workbook_with_styles, zip_archive};

use super::{MAX_ROW_BYTES, SCHEMA, describe_items, options, read_and_describe, read_error_message, read_with_options};

#[test]
fn typed_cells_are_read_as_the_sheet_shows_them() {
    let cells = [
        ("<c><v>7</v></c>", "7"),
        ("<c><v>0.30000000000000004</v></c>", "0.3"),
        ("<c><v>1234567890123450000</v></c>", "1.23456789012345E+18"),
        ("<c s=\"1\"><v>46450</v></c>", "2027-03-04"),
        ("<c s=\"1\"><v>46450.75</v></c>", "2027-03-04 18:00:00"),
        ("<c s=\"2\"><v>1234</v></c>", "01234"),
        ("<c s=\"3\"><v>-19.9</v></c>", "-19.90"),
        ("<c t=\"b\"><v>0</v></c>", "FALSE"),
        ("<c t=\"e\"><v>#DIV/0!</v></c>", "#DIV/0!"),
    ];
    let rows = sheet_rows(&[&["id"], &cells.map(|(xml, _)| xml)]);
    assert_eq!(read_and_describe(workbook(&[("People", &rows)]))[1], cells.map(|(_, text)| text).join("|"));
}

#[test]
fn a_number_is_written_with_the_chosen_decimal_mark() {
    let file = workbook(&[("People", &sheet_rows(&[&["id"], &["<c><v>1.234</v></c>", "1.234"]]))]);
    assert_eq!(describe_items(&read_with_options(&file, &options(&[("decimal", "comma")])).unwrap())[1], "1,234|1.234");
}

#[test]
fn the_table_is_found_below_titles_and_after_other_sheets() {
    let notes_sheet = sheet_rows(&[&["Exported on Monday"]]);
    let oversized_cell = "x".repeat(MAX_ROW_BYTES);
    let people_sheet = sheet_rows(&[
        &["Members"],
        &[],
        &["", "id", "Email"],
        &["", "1", "mia@example.org"],
        &["", "2", &oversized_cell],
    ]);
    let guests_sheet = sheet_rows(&[&["ole@example.org"], &["uma@example.org"]]);
    let file = workbook(&[("Notes", &notes_sheet), ("People", &people_sheet), ("Guests", &guests_sheet)]);
    let note = "line 3: of sheet `People` starts the table; choose another sheet with the sheet option";
    assert_eq!(read_and_describe(&file), ["|id|Email", note, "|1|mia@example.org", "line 5: is longer than 256 bytes"]);
    let guests_items = read_with_options(&file, &options(&[("sheet", "guests")])).unwrap();
    assert_eq!(describe_items(&guests_items), ["", "ole@example.org", "uma@example.org"]);
    let unknown_sheet_error = read_with_options(&file, &options(&[("sheet", "Staff")])).unwrap_err();
    assert_eq!(unknown_sheet_error.to_string(), "the file has no sheet `Staff`; its sheets are Notes, People, Guests");
}

#[test]
fn other_archives_and_oversized_workbooks_get_specific_errors() {
    let rows = sheet_rows(&[&["id"], &["1"]]);
    let sheets = [("People", rows.as_str())];
    assert!(
        read_error_message(zip_archive(&[("people.csv".into(), "id\n1\n".into())]))
            .contains("a ZIP archive but not an .xlsx")
    );
    assert!(read_error_message(&workbook(&sheets)[..200]).contains("damaged or incomplete workbook"));
    let styles = format!("<styleSheet><numFmts><numFmt formatCode=\"{}\"/></numFmts></styleSheet>", "0".repeat(3_000));
    assert!(read_error_message(workbook_with_styles(&sheets, &styles)).contains("too large cell styles"));
    let (mut reader, mut items) = (TableReader::new(&SCHEMA, Options::default()), Vec::new());
    reader.push(&workbook(&sheets), &mut items).unwrap();
    assert!(
        reader.push(&vec![0; MAX_WORKBOOK_BYTES], &mut items).unwrap_err().to_string().contains("more than 16 MiB")
    );
}
