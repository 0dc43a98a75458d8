//! JSON lines and arrays.

use belfry_tables::{Items, Options};

use super::{SCHEMA, describe_items, read_and_describe, read_error_message};

#[test]
fn records_are_found_in_every_layout() {
    assert_eq!(read_and_describe("\u{feff}{\"a\":1}\r\n\r\n{\"a\":\n"), ["1: {\"a\":1}", "3: {\"a\":"]);
    let expected = ["2: { \"a\": \"]}\\\"  \" }", "5: \"mia@example.org\""];
    assert_eq!(read_and_describe("[\n  {\n    \"a\": \"]}\\\"  \"\n  },\n  \"mia@example.org\",\n]\n"), expected);
    assert_eq!(read_and_describe("{\n \"a\": [1]\n}\n{\n \"a\": 2\n}\n"), ["1: { \"a\": [1] }", "4: { \"a\": 2 }"]);
    assert_eq!(read_and_describe(r#"{"items": [{"a":1}], "paging": {}}"#), ["1: {\"a\":1}"]);
    let paged_file = "{\"items\": [{\"a\":1}], \"next\": [\"}\"]}\n{\"items\": [{\"a\":2}]}\n";
    assert_eq!(read_and_describe(paged_file), ["1: {\"a\":1}", "2: {\"a\":2}"]);
    assert_eq!(read_and_describe(r#"{"items":3,"tags":[]}"#), [r#"1: {"items":3,"tags":[]}"#]);
    assert_eq!(read_and_describe("[Draft]\nid\n1"), ["id", "1"]);
}

#[test]
fn malformed_json_array_rejects_the_whole_file() {
    for (file, expected_message) in [
        ("[{\"a\":1},\n{\"a\":2}", "line 2 is the last, but a bracket is still open"),
        ("[{\"a\":\"x},\n{\"a\":2}]", "line 1 has a string that is not closed"),
        ("[{\"a\":1}] x", "has text after the end of the array"),
        ("[{\"a\":1}, 2]", "has a record that is not an object"),
    ] {
        assert!(read_error_message(file).contains(expected_message), "{}", read_error_message(file));
    }
}

#[test]
fn records_can_be_read_as_rows() {
    let file = r#"[{"email":"mia@example.org","n":1},{"email":"ole@example.org","n":null},{"id":3},[]]"#;
    let items: Result<Vec<_>, _> = Items::new(file.as_bytes(), &SCHEMA, &Options::default()).collect();
    let not_an_object_message = "line 1: is not a JSON object with members";
    assert_eq!(
        describe_items(&items.unwrap()),
        ["email|n", "mia@example.org|1", "ole@example.org|", "id", "3", not_an_object_message]
    );
}
