//! Properties that hold for any table.

use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::{email, locale, phone, time, zone};
use belfry_tables::{Item, Options, TableReader};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::{SCHEMA, read_in_chunks, read_with_options, to_utf16_bytes};

fn write_row(cells: &[String], separator: char, quote_all_cells: bool) -> String {
    let write_cell = |cell: &String| {
        let needs_quotes = quote_all_cells || cell.contains([separator, '"', '\n']);
        if needs_quotes { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell.clone() }
    };
    cells.iter().map(write_cell).collect::<Vec<_>>().join(&separator.to_string())
}

proptest! {
    #[test]
    fn cells_round_trip_with_any_separator_quoting_and_encoding(
        table in vec(vec("[a-c ,;|\t\"\nåж🔔]{0,6}", 2), 0..5),
        separator in select(vec![',', ';', '\t', '|']),
        line_end in select(vec!["\n", "\r\n", "\r"]),
        title in select(vec!["", "Members", "# a, b; c"]),
        quote_all_cells: bool,
        encoding in 0..4,
    ) {
        let rows: Vec<Vec<String>> = table.into_iter().map(|cells| [vec!["1".to_owned()], cells].concat()).collect();
        let mut lines =
            vec![title.to_owned(), write_row(&["ID", "a", "b"].map(String::from), separator, quote_all_cells)];
        lines.extend(rows.iter().map(|cells| write_row(cells, separator, quote_all_cells)));
        let text = lines.join(line_end);
        let text_with_bom = format!("\u{feff}{text}");
        let file = match encoding {
            0 => text.into_bytes(),
            1 => text_with_bom.into_bytes(),
            2 => to_utf16_bytes(&text_with_bom, u16::to_le_bytes),
            _ => to_utf16_bytes(&text_with_bom, u16::to_be_bytes),
        };
        let items = read_with_options(&file, &Options::default()).unwrap();
        prop_assert_eq!(items.len(), rows.len() + 1);
        for (item, cells) in items[1..].iter().zip(&rows) {
            let is_same = matches!(item, Item::Row(row) if row.cells().eq(cells.iter().map(|cell| cell.trim())));
            prop_assert!(is_same, "{:?} is not {:?}", item, cells);
        }
    }

    #[test]
    fn chunk_boundaries_do_not_affect_the_result(
        start in select(vec!["", "id,a\n", "[{\"a\":", "{\"a\":", "mia@example.org\n"]),
        rest in "[a,;\" \r\n\\[\\]{}\\\\å\0]{0,700}",
        end in select(vec![&b""[..], b"\xc3", b"\xa5\n"]),
        chunk_size in 1_usize..600,
    ) {
        let (file, options) = ([start.as_bytes(), rest.as_bytes(), end].concat(), Options::default());
        prop_assert_eq!(read_in_chunks(&file, &options, chunk_size), read_in_chunks(&file, &options, usize::MAX));
    }

    #[test]
    fn a_number_with_thousands_separators_is_parsed_with_its_decimal_mark(
        groups in vec("[1-9][0-9]{2}", 1..5),
        fraction in "[0-9]{1,4}",
    ) {
        for (mark, group, decimal) in [(DecimalMark::Point, ",", "."), (DecimalMark::Comma, ".", ","), (DecimalMark::Comma, " ", ",")] {
            let parsed = number::read(&format!("{}{decimal}{fraction}", groups.join(group)));
            prop_assert_eq!(
                parsed.and_then(|parsed| parsed.resolve(Some(mark))),
                Some(format!("{}.{fraction}", groups.concat()))
            );
        }
    }

    #[test]
    fn cell_parsers_return_a_valid_value_or_none_for_any_text(text in "[-+0-9:./, tTzeE'()@<>åa]{0,24}") {
        if let Some(digits) = number::read(&text).and_then(|parsed| parsed.resolve(Some(DecimalMark::Point))) {
            prop_assert!(digits.parse::<f64>().is_ok());
        }
        if let Some(cell_time) = time::read(&text).and_then(|parsed| parsed.resolve(None)) {
            prop_assert_eq!(
                time::read(&cell_time.to_string()).and_then(|parsed| parsed.resolve(None)),
                Some(cell_time)
            );
        }
        if let Some(name) = zone::parse(&text) {
            prop_assert_eq!(zone::parse(&name), Some(name.clone()));
        }
        if let Some(tag) = locale::parse(&text) {
            prop_assert_eq!(locale::parse(&tag), Some(tag.clone()));
        }
        prop_assert!(!phone::is_international(&text) || phone::parse(&text, None).is_ok());
        prop_assert!(email::clean(&text).len() <= text.len());
    }
}

/// Memory use stays constant because every row is yielded as soon as its line ends.
#[test]
fn each_row_is_yielded_as_soon_as_it_ends() {
    for (file_start, row) in [("id,email\n", "1,mia@example.org\n"), ("[", "{\"id\":1},"), ("", "{\"id\":1}\n")] {
        let (mut reader, mut items) = (TableReader::new(&SCHEMA, Options::default()), Vec::new());
        reader.push(format!("{file_start}{}", row.repeat(100)).as_bytes(), &mut items).unwrap();
        for _ in 0..1_000 {
            items.clear();
            reader.push(row.as_bytes(), &mut items).unwrap();
            assert_eq!(items.len(), 1);
        }
    }
}
