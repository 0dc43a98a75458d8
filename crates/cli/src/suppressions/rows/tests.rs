//! Tests parsing of suppression lists in realistic spreadsheet and provider export formats.

use belfry_tables::{Item, Items};

use super::*;

/// Returns each row's request body with its warnings, or its error.
fn parse_with(options: &Options, file: &[u8]) -> Vec<Value> {
    let (mut parser, mut results) = (None, Vec::new());
    for item in Items::new(file, &SCHEMA, options) {
        match item.unwrap() {
            Item::Header(header) => parser = Some(RowParser::new(header, options, None)),
            Item::Row(row) => {
                assert!(!row.has_joined_rows);
                results.push(parser.as_ref().unwrap().parse(&row).map_or_else(Value::from, |request| {
                    let mut body = request.to_body();
                    if request.has_default_kind {
                        body["kind"] = "manual".into();
                    }
                    if !request.warnings.is_empty() {
                        body["warnings"] = json!(request.warnings);
                    }
                    body
                }));
            }
            Item::BadRow(problem) => results.push(problem.message.into()),
            Item::Note(_) | Item::Json { .. } => {}
        }
    }
    results
}

fn parse(file: &str) -> Vec<Value> {
    parse_with(&Options::default(), file.as_bytes())
}

/// Returns the request body for `mia@example.org`, extended with `extra_fields`.
fn mia_request(extra_fields: &Value) -> Value {
    let mut body = json!({"channel": "email", "address": "mia@example.org", "kind": "manual"});
    body.as_object_mut().unwrap().extend(extra_fields.as_object().unwrap().clone());
    body
}

#[test]
fn addresses_are_parsed_from_varied_formats() {
    for file in [
        "address\nmia@example.org\n",
        "E-Mail\r\nmia@example.org\r\n",
        "mia@example.org",
        "\r\naddress,note,\r\nmia@example.org,,\r\n",
        "address;name;kind\nmia@example.org;Mia\n",
        "address\n'mia@example.org\n",
        "address\nMia Berg <mia@example.org>\n",
        "address\nmailto:mia@example.org\n",
        "Address,Email Address,Phone Number\n1 Main St,mia@example.org,+46701234567\n",
        r#"["mia@example.org"]"#,
    ] {
        assert_eq!(parse(file), [mia_request(&json!({}))], "{file:?}");
    }
}

#[test]
fn kind_is_read_from_provider_exports() {
    for (file, extra_fields) in [
        (
            "Email Address,UNSUB_TIME,UNSUB_REASON\nmia@example.org,2027-01-05 09:00:00,\n",
            json!({"kind": "unsubscribe"}),
        ),
        ("Email Address,CLEAN_TIME\nmia@example.org,2027-01-05 09:00:00\n", json!({"kind": "hard_bounce"})),
        (
            "status,reason,email,created\n5.1.1,550 mailbox unavailable,mia@example.org,1799139600\n",
            json!({"kind": "hard_bounce", "note": "550 mailbox unavailable"}),
        ),
        (
            "EmailAddress,SuppressionReason,Origin\nmia@example.org,SpamComplaint,Recipient\n",
            json!({"kind": "complaint"}),
        ),
        ("EmailAddress,Reason\nmia@example.org,BOUNCE\n", json!({"kind": "hard_bounce", "note": "BOUNCE"})),
        (
            r#"{"SuppressedDestinationSummaries": [{"EmailAddress": "mia@example.org", "Reason": "COMPLAINT"}]}"#,
            json!({"kind": "complaint", "note": "COMPLAINT"}),
        ),
        ("address,kind\nmia@example.org,Unsubscribe\n", json!({"kind": "unsubscribe"})),
    ] {
        assert_eq!(parse(file), [mia_request(&extra_fields)], "{file:?}");
    }
}

#[test]
fn phone_numbers_are_suppressed_on_sms() {
    let expected = [json!({"channel": "sms", "address": "+46701234567", "kind": "manual"})];
    for file in ["channel,address\nSMS,+46 70 123 45 67\n", "Mobile\n'+46701234567\n", "+46-70-123 45 67\n"] {
        assert_eq!(parse(file), expected, "{file:?}");
    }
    assert!(parse("phone\n070-123 45 67\n")[0].as_str().unwrap().contains("no country code"));
}

#[test]
fn note_is_flattened_and_truncated_and_never_parsed_as_rows() {
    let file = "address,note\nmia@example.org,\"passed on by\nchef@example.org, who wants\nno more mail\"\n";
    assert_eq!(parse(file), [mia_request(&json!({"note": "passed on by chef@example.org, who wants no more mail"}))]);
    let long_note_results = parse(&format!("address,note\nmia@example.org,{}\n", "ö".repeat(300)));
    assert_eq!(long_note_results, [mia_request(&json!({"note": "ö".repeat(254) + "…"}))]);
}

#[test]
fn expiry_is_parsed_from_common_date_formats() {
    for (text, until) in [
        ("2031-05-06T07:08:09Z", "2031-05-06T07:08:09Z"),
        ("2031-05-06 09:08:09+02:00", "2031-05-06T07:08:09Z"),
        ("2031-05-06 07:08", "2031-05-06T07:08:00Z"),
        ("2031-05-06", "2031-05-06T23:59:59Z"),
        ("6.5.2031", "2031-05-06T23:59:59Z"),
    ] {
        let expected = json!({"until": until, "keep_longer": true});
        assert_eq!(parse(&format!("address,until\nmia@example.org,{text}\n")), [mia_request(&expected)]);
    }
}

#[test]
fn an_invalid_optional_cell_is_a_warning() {
    let warnings = [format!("Kind {UNKNOWN_KIND_WARNING}"), format!("until {AMBIGUOUS_UNTIL_WARNING}")];
    assert_eq!(
        parse("address,Kind,until\nmia@example.org,dislike,05/06/2031\n"),
        [mia_request(&json!({"warnings": warnings}))]
    );
    let errors = parse("address,channel\nmia,\nmia@example.org,owl\n,email\n");
    let expected = [
        "address must be an email address such as ann@example.com",
        "channel must be email, sms, webhook, chat or whatsapp",
        "address is required",
    ];
    assert_eq!(errors, expected);
}

#[test]
fn german_columns_are_read() {
    let expected = json!({"kind": "complaint", "until": "2031-05-06T23:59:59Z", "keep_longer": true, "note": "Brief"});
    let file = "E-Mail;Grund;Gültig bis;Bemerkung\nmia@example.org;Spam;6.5.2031;Brief\n";
    assert_eq!(parse(file), [mia_request(&expected)]);
}

#[test]
fn a_files_own_brand_column_does_not_narrow_a_suppression() {
    assert_eq!(parse("address,Brand\nmia@example.org,north\n"), [mia_request(&json!({}))]);
    assert_eq!(parse("address,only_brand\nmia@example.org,north\n"), [mia_request(&json!({"brand": "north"}))]);
}
