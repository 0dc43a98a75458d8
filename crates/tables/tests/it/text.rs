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
fn utf16_needs_a_byte_order_mark_or_the_option() {
    let text = "id\tname\r\n1\tÅsa 🔔\r\n";
    for (label, to_bytes) in [("utf-16le", u16::to_le_bytes as fn(u16) -> [u8; 2]), ("utf-16be", u16::to_be_bytes)] {
        let marked_file = to_utf16_bytes(&format!("\u{feff}{text}"), to_bytes);
        assert_eq!(read_and_describe(&marked_file), ["id|name", "1|Åsa 🔔"]);
        assert_eq!(read_as(&marked_file, "windows-1252"), ["id|name", "1|Åsa 🔔"], "the mark wins");
        assert_eq!(read_as(&to_utf16_bytes(text, to_bytes), label), ["id|name", "1|Åsa 🔔"]);
        assert!(read_error_message(to_utf16_bytes("id\n1", to_bytes)).starts_with("line 1 is not UTF-8;"));
    }
    let truncated_file = [to_utf16_bytes("\u{feff}id,name\n1,x", u16::to_le_bytes), vec![b'y']].concat();
    assert!(read_error_message(truncated_file).starts_with("line 2 is not UTF-16LE;"));
}

fn read_as(file: &[u8], encoding: &str) -> Vec<String> {
    describe_items(&read_with_options(file, &options(&[("encoding", encoding)])).unwrap())
}

#[test]
fn another_encoding_is_rejected_unless_the_option_names_it() {
    for (encoding, bytes, name) in [
        ("windows-1250", &b"Dvo\xf8\xe1k"[..], "Dvořák"),
        ("windows-1254", b"Ay\xfee", "Ayşe"),
        ("windows-1252", b"\x805 \x96 O\x92Neil", "€5 – O’Neil"),
        ("cp1251", b"\xc8\xf0\xe8\xed\xe0", "Ирина"),
        ("macintosh", b"J\x9frgen", "Jürgen"),
        // The second byte of 表 is a backslash, and that of ポ is a pipe.
        ("shift_jis", b"\x95\x5c\x83\x7c", "表ポ"),
    ] {
        let file = [b"id|name\n1|", bytes, b"\n"].concat();
        assert_eq!(
            read_error_message(&file),
            "line 2 is not UTF-8; save the file from Excel as \"CSV UTF-8\", or name the encoding that it was \
             saved with in the encoding option (see docs/file-formats.md)"
        );
        assert_eq!(read_as(&file, encoding), ["id|name".to_owned(), format!("1|{name}")]);
    }
}

#[test]
fn an_invalid_byte_anywhere_rejects_the_file_with_its_line() {
    for (file, line) in [
        (b"n\xe4me,id\n".to_vec(), 1),
        (b"id,name\r\n1,\"\xc3\x85sa\r\n\xc5sa\"\r\n".to_vec(), 3),
        (b"id,name\r1,a\r\r2,\xc3".to_vec(), 4),
        (b"{\"id\":1}\n{\"id\":\"\xc5\"}\n".to_vec(), 2),
        (b"[\n{\"id\":\"\xc5\"}]".to_vec(), 2),
        ([b"id,name\n", "1,Åsa\n".repeat(2_000).as_bytes(), b"2,\xc5sa"].concat(), 2_002),
    ] {
        let message = read_error_message(&file);
        assert!(message.starts_with(&format!("line {line} is not UTF-8;")), "{}: {message}", file.escape_ascii());
    }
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
