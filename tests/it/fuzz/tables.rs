//! Fuzzes imported tables, as broadcast audiences.

use belfry_core::crypto::secret::Secret;
use belfry_domain::BroadcastId;
use belfry_request::fields::Problems;
use belfry_request::json;
use belfry_request::recipient::read_to;
use belfry_service::broadcasts::file::{AudienceReader, RowIdDeriver, RowResult};
use belfry_tables::Options;
use belfry_test_support::workbook::workbook;

use super::{fuzz, fuzz_text};

/// Parses `file` in chunks of `chunk_size` bytes and returns its rows, or `None` if the whole file is rejected.
fn read_audience(file: &[u8], chunk_size: usize) -> Option<Vec<RowResult>> {
    let row_id_deriver =
        RowIdDeriver::new(&Secret::new(&[7; 32]), BroadcastId::from_idempotency_key("acme", "live", "", "k"), &[]);
    let mut reader = AudienceReader::new(Options::default(), row_id_deriver);
    file.chunks(chunk_size).try_for_each(|chunk| reader.push(chunk)).ok()?;
    if let Some(workbook) = reader.finish().ok()? {
        let mut emit = |item| {
            reader.add_items(vec![item]);
            true
        };
        workbook.read(&mut emit).ok()?;
    }
    std::iter::from_fn(|| reader.next_row().transpose()).collect::<Result<_, _>>().ok()
}

/// Asserts that every row can be stored on one line and has a `to` that the API accepts. Returns whether there is at
/// least one row.
fn check_rows_are_valid(rows: Option<Vec<RowResult>>) -> bool {
    let rows: Vec<_> = rows.into_iter().flatten().flatten().collect();
    for row in &rows {
        assert!(json::parse(row.template_data.as_bytes()).is_ok() && !row.encode().contains('\n'), "{row:?}");
        let mut problems = Problems::default();
        read_to(Some(&json::parse(row.to.as_bytes()).unwrap()), &mut problems);
        assert!(problems.is_empty(), "{row:?}: {problems:?}");
    }
    !rows.is_empty()
}

#[test]
fn an_audience_parses_the_same_however_its_file_is_chunked() {
    for corpus in ["csv", "json_lines"] {
        fuzz(corpus, 500, |file| {
            let unchunked_rows = read_audience(file, usize::MAX);
            assert_eq!(unchunked_rows, read_audience(file, 3));
            check_rows_are_valid(unchunked_rows)
        });
    }
}

/// The sheet is mutated rather than the archive, whose checksums would reject every mutation.
#[test]
fn a_workbook_gives_valid_rows_or_is_refused() {
    fuzz_text("sheet", 300, |sheet_xml| {
        check_rows_are_valid(read_audience(&workbook(&[("People", sheet_xml)]), usize::MAX))
    });
}
