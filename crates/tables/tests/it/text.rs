//! Separators, quoting, encodings and sizes of delimited text.

use belfry_tables::{Item, Options, TableReader};

use super::{
    MAX_ROW_BYTES, SCHEMA, describe_items, options, read_and_describe, read_error_message, read_with_options,
    to_utf16_bytes,
};

#[test]
fn common_csv_dialects_parse_to_the_same_cells() {
    for file in [
        "id,email,price\n7,mia@example.org,\"1,5\"\n",
        "id;email;price\r\n7;mia@example.org;1,5\r\n;;\r\n",
        "\u{feff}\"id\";\"email\";\"price\"\n7;mia@example.org;1,5",
        "sep=:\nid:email:price\n7:mia@example.org:1,5",
        "id\temail\tprice\r7\tmia@example.org\t1,5\r",
        "id|email|price\n   \n7|mia@example.org|1,5\n\u{1a}",
        "id, email, price\n7, \"mia@example.org\" , \"1,5\"\n",
    ] {
        assert_eq!(read_and_describe(file), ["id|email|price", "7|mia@example.org|1,5"], "{file:?}");
    }
}

#[test]
fn a_bad_row_is_reported_by_line_and_does_not_affect_the_others() {
    let oversized_cell = "x".repeat(MAX_ROW_BYTES);
    let file = format!("id,a,\n1,\"two\r\nlines\"\n2\n3,a,,\n4,a,b\n5,\"a\"b\n6,{oversized_cell}\n7,5\" disk\n8,\"cut");
    let expected = [
        "id|a|",
        "1|two\nlines",
        "2",
        "line 5: has 4 cells, but the header has 3",
        "line 6: has data after the last named column",
        "damage 7: has unexpected characters after a closing quote",
        "line 8: is longer than 256 bytes",
        "7|5\" disk",
        "damage 10: has a quote that is not closed; the file may be cut off",
    ];
    assert_eq!(read_and_describe(file), expected);
}

#[test]
fn an_unclosed_quote_rejects_the_file_and_names_its_line() {
    for following_rows in ["3,c\n", "3,\"c\"\n", &"3,c\n".repeat(MAX_ROW_BYTES)] {
        let message = read_error_message(format!("id,a\n1,a\n2,\"b\n{following_rows}"));
        assert!(message.contains("line 3 opens a quote"), "{message}");
    }
}

#[test]
fn rows_joined_by_two_stray_quotes_are_detected() {
    let is_joined = |rows: &str| {
        let items = read_with_options(format!("id,email,note\n{rows}").as_bytes(), &Options::default()).unwrap();
        matches!(&items[1], Item::Row(row) if row.has_joined_rows)
    };
    assert!(is_joined("1,mia@example.org,\"24 inch\n2,ole@example.org,x\n3,uma@example.org,inch 24\"\n"));
    assert!(is_joined("1,mia@example.org,\"24 inch\n2,ole@example.org,inch 24\"\n"));
    assert!(!is_joined("1,mia@example.org,\"1 Main St\nSpringfield, IL, USA\"\n"));
    assert!(!is_joined("1,mia@example.org,\"see\n2,ole@example.org,x\nthe end\"\n"));
}

#[test]
fn a_line_far_past_the_limit_rejects_the_file_immediately() {
    for file_start in ["id,email\n1,", "", "{\"id\":\"", "[{\"id\":\""] {
        let (mut reader, mut items) = (TableReader::new(&SCHEMA, Options::default()), Vec::new());
        reader.push(file_start.as_bytes(), &mut items).unwrap();
        let length_error = (0..33).find_map(|_| reader.push(&[b'x'; MAX_ROW_BYTES], &mut items).err());
        assert!(length_error.unwrap().to_string().contains("far longer than the limit of 256 bytes"), "{file_start}");
    }
}

#[test]
fn utf16_is_read_with_and_without_a_byte_order_mark() {
    let text = "id\tname\r\n1\tÅsa 🔔\r\n";
    for text in [text.to_owned(), format!("\u{feff}{text}")] {
        for file in [to_utf16_bytes(&text, u16::to_le_bytes), to_utf16_bytes(&text, u16::to_be_bytes)] {
            assert_eq!(read_and_describe(file), ["id|name", "1|Åsa 🔔"]);
        }
    }
    let truncated_file = [to_utf16_bytes("\u{feff}id,name\n1,x", u16::to_le_bytes), vec![b'y']].concat();
    assert_eq!(read_and_describe(truncated_file)[1], "damage 2: is not valid UTF-16LE; save the file as UTF-8");
}

#[test]
fn windows_1252_is_decoded_and_reported_in_a_note() {
    let item_lines =
        read_and_describe(b"id;street\r\n1;x\r\n2;\"Gro\xdfe Stra\xdfe 1\nM\xfcnchen\"\r\n3;\x805 \x96 O\x92Neil\r\n");
    assert!(item_lines[2].starts_with("line 3: is not UTF-8, so the file was read as Windows-1252"), "{item_lines:?}");
    assert_eq!([&item_lines[1], &item_lines[3], &item_lines[4]], ["1|x", "2|Große Straße 1\nMünchen", "3|€5 – O’Neil"]);
}

#[test]
fn other_and_mixed_encodings_are_corruption_unless_the_encoding_is_specified() {
    let cyrillic_file = b"id,name\n1,\xc8\xf0\xe8\xed\xe0\n";
    assert!(read_and_describe(cyrillic_file)[1].starts_with("damage 2: is neither UTF-8 nor Windows-1252"));
    assert!(read_and_describe(b"id,name\n1,J\x9frgen\n")[1].starts_with("damage 2: is neither"), "Mac OS Roman");
    assert_eq!(
        describe_items(&read_with_options(cyrillic_file, &options(&[("encoding", "cp1251")])).unwrap())[1],
        "1|Ирина"
    );
    assert!(
        read_and_describe(b"id,name\n1,\xc3\x85sa\n2,\xc5sa\n")[2]
            .starts_with("damage 3: is not UTF-8, unlike the rest")
    );
    let mixed_encoding_lines = read_and_describe(b"id,name\n1,\xc5sa\n2,\xc3\x85sa\n");
    assert!(
        mixed_encoding_lines[3].starts_with("damage 2: is not UTF-8, though later lines are")
            && mixed_encoding_lines[4] == "2|Åsa",
        "{mixed_encoding_lines:?}"
    );
}

#[test]
fn the_error_for_an_unsupported_format_names_the_format() {
    for (file, expected_message) in [
        (&b"\xd0\xcf\x11\xe0\xa1\xb1"[..], "an .xls workbook"),
        (b"\x1f\x8b\x08", "gzip"),
        (b"%PDF-1.7", "PDF"),
        (b"\xff\xfe\0\0i\0\0\0", "UTF-32"),
        (b"", "the file is empty"),
    ] {
        assert!(read_error_message(file).contains(expected_message), "{}", read_error_message(file));
    }
}
