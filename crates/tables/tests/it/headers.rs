//! Header detection, and matching of columns to fields.

use belfry_tables::{Column, Item, Options};
use belfry_test_support::workbook::{sheet_rows, workbook};

use super::{options, read_and_describe, read_error_message, read_with_options};

/// Returns each column as `field/data name`.
fn describe_columns(header: &str, options: &Options) -> Vec<String> {
    let items = read_with_options(header.as_bytes(), options).unwrap();
    let Item::Header(header) = &items[0] else { panic!("{items:?}") };
    let describe = |column: &Column| {
        format!("{}/{}", column.field.unwrap_or_default(), column.data_name.as_deref().unwrap_or_default())
    };
    header.columns.iter().map(describe).collect()
}

#[test]
fn rows_above_the_header_are_skipped() {
    for titles in [
        "Members, spring 2027;\r\n;\r\n",
        ";\n\n",
        "# Exported: 2027-01-05\n# Source: Umeå\n",
        "Email;admin@example.org\n",
        "\"Best\" customers\n",
        "```csv\n",
    ] {
        assert_eq!(
            read_and_describe(format!("{titles}id;email\n1;mia@example.org")),
            ["id|email", "1|mia@example.org"],
            "{titles}"
        );
    }
}

#[test]
fn exact_name_takes_precedence_over_synonym_and_other_columns_are_data() {
    let default_options = Options::default();
    assert_eq!(
        describe_columns("ID ,Email Address,Time Zone,City", &default_options),
        ["id/", "email/Email Address", "time_zone/Time Zone", "/City"]
    );
    assert_eq!(describe_columns("Telefon,Handy", &default_options), ["/Telefon", "phone/Handy"]);
    assert_eq!(
        describe_columns("E-mail Address,EMAIL,data.email", &default_options),
        ["/E-mail Address", "email/", "/email"]
    );
    assert_eq!(
        describe_columns("Phone Number,Mobile,,\"Member\r\nsince\"", &default_options),
        ["/Phone Number", "phone/Mobile", "/", "/Member since"]
    );
}

#[test]
fn explicit_mapping_overrides_automatic_column_matching() {
    let mapping_options = options(&[("map", "work mail=email,Vorname=first_name,Mobile=ignore")]);
    assert_eq!(
        describe_columns("email,Work-Mail,Vorname,Mobile", &mapping_options),
        ["/email", "email/Work-Mail", "/first_name", "/"]
    );
    let mapping_error = read_with_options(b"id,email\n", &options(&[("map", "email=id,Kontakt=email")])).unwrap_err();
    assert!(mapping_error.to_string().contains("has no column `Kontakt`"), "{mapping_error}");
    assert!(Options::default().set("map", "Kontakt").is_err());
}

#[test]
fn a_bare_list_needs_no_header() {
    let file =
        "Guests\nmia@example.org;\n\n# moved away\n\"Berg, Ole\" <ole@example.org>\n+46701234567\na@x.org, b@x.org";
    let too_many_addresses_message = "line 7: has more than one address; put each on a line of its own";
    assert_eq!(
        read_and_describe(file),
        ["", "mia@example.org", "\"Berg, Ole\" <ole@example.org>", "+46701234567", too_many_addresses_message]
    );
}

#[test]
fn a_bad_first_address_of_a_bare_list_is_not_skipped_silently() {
    for first_line in ["ole@example", "070-123 45 67"] {
        let item_lines = read_and_describe(format!("{first_line}\nmia@example.org\n"));
        assert!(
            item_lines[1].starts_with("line 1: is neither an email address") && item_lines[2] == "mia@example.org",
            "{item_lines:?}"
        );
    }
}

#[test]
fn an_unusable_header_is_explained_without_quoting_an_address() {
    for (file, expected_message) in [
        ("1,mia@example.org\n", "column 2 of line 1 holds an address"),
        ("\"1\",\"mia@example.org\"\n", "column 2 of line 1 holds an address"),
        ("Kontakt,Name\nmia@example.org,\n", "column 1 of line 2 holds an address"),
        ("070-123 45 67\n070-123 45 68\n", "need a country code or the country option"),
        ("id email\n1 x\n", "separate the cells by commas"),
        ("title\nid,email,Email\n", "on line 2 has a duplicate column `Email`: columns 2 and 3"),
        ("id,name,name\n", "duplicate column `name`"),
        ("\"id,email\n", "line 1 opens a quote"),
        ("\"id\"x,email\n", "line 1 has unexpected characters after a closing quote"),
    ] {
        let message = read_error_message(file);
        assert!(message.contains(expected_message) && !message.contains('@'), "{file:?}: {message}");
    }
}

#[test]
fn a_label_with_a_value_is_a_title_only_if_a_header_follows() {
    let note = "line 3: was taken as the header, and the lines above it were skipped as titles";
    for title in [["Phone", "020 7946 0000"], ["ID", "C-4711"], ["ID:", "spring"]] {
        let rows: [&[&str]; 4] = [&title, &["Exported", "2027-03-04"], &["id", "a", "b"], &["1", "2", "3"]];
        let text = rows.map(|cells| cells.join(",")).join("\n");
        assert_eq!(read_and_describe(&text), ["id|a|b", note, "1|2|3"]);
        assert_eq!(read_and_describe(workbook(&[("People", &sheet_rows(&rows))])), ["id|a|b", note, "1|2|3"]);
        assert_eq!(describe_columns(&text, &options(&[("map", "a=email")])), ["id/", "email/a", "/b"]);
    }
    let long_file = format!("id|2027\n{}id|a", "1|5\n".repeat(30));
    for file in ["id|2027\nann|5", "id|2026\nann|5\nid|2027", "email|2027\nmia@example.org|5\nemail|a", &long_file] {
        assert_eq!(read_and_describe(file).join("\n"), file);
    }
}
