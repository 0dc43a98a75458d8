//! Tests of the table reader on files like those that spreadsheets and exports produce.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod headers;
mod json;
mod properties;
mod text;
mod values;
mod workbooks;

use belfry_tables::{EMAIL_SYNONYMS, Field, Header, Item, Options, PHONE_SYNONYMS, Schema, TableError, TableReader};

const MAX_ROW_BYTES: usize = 256;

static SCHEMA: Schema = Schema {
    fields: &[
        Field { name: "id", synonyms: &[], marks_header: true },
        Field { name: "email", synonyms: EMAIL_SYNONYMS, marks_header: true },
        Field { name: "phone", synonyms: PHONE_SYNONYMS, marks_header: true },
        Field { name: "time_zone", synonyms: &[], marks_header: false },
    ],
    bare_list_field: Some("email"),
    keeps_other_columns: true,
    json_envelopes: &["items"],
    max_row_bytes: MAX_ROW_BYTES,
};

fn options(pairs: &[(&str, &str)]) -> Options {
    let mut options = Options::default();
    pairs.iter().for_each(|(name, value)| options.set(name, value).unwrap());
    options
}

fn read_in_chunks(file: &[u8], options: &Options, chunk_size: usize) -> Result<Vec<Item>, TableError> {
    let (mut reader, mut items) = (TableReader::new(&SCHEMA, options.clone()), Vec::new());
    file.chunks(chunk_size).try_for_each(|chunk| reader.push(chunk, &mut items))?;
    if let Some(workbook) = reader.finish(&mut items)? {
        workbook.read(&mut |item| {
            items.push(item);
            true
        })?;
    }
    Ok(items)
}

/// Reads a file, checking that the result is the same however the file is split into chunks.
fn read_with_options(file: &[u8], options: &Options) -> Result<Vec<Item>, TableError> {
    let unchunked_result = read_in_chunks(file, options, usize::MAX);
    for chunk_size in [1, 7] {
        assert_eq!(read_in_chunks(file, options, chunk_size), unchunked_result, "chunks of {chunk_size}");
    }
    unchunked_result
}

/// Describes each item on one line, with the cells separated by `|`.
fn describe_items(items: &[Item]) -> Vec<String> {
    let describe_item = |item: &Item| match item {
        Item::Header(Header { columns, .. }) => {
            columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join("|")
        }
        Item::Row(row) => row.cells().collect::<Vec<_>>().join("|"),
        Item::Json { line, text } => format!("{line}: {text}"),
        Item::BadRow(problem) | Item::Note(problem) => {
            let label = if problem.is_corruption { "damage" } else { "line" };
            format!("{label} {}: {}", problem.line, problem.message)
        }
    };
    items.iter().map(describe_item).collect()
}

fn read_and_describe(file: impl AsRef<[u8]>) -> Vec<String> {
    describe_items(&read_with_options(file.as_ref(), &Options::default()).unwrap())
}

fn read_error_message(file: impl AsRef<[u8]>) -> String {
    read_with_options(file.as_ref(), &Options::default()).unwrap_err().to_string()
}

fn to_utf16_bytes(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}
