//! Tests with audience files in the forms that people and export tools produce.

use belfry_core::crypto::secret::Secret;
use belfry_domain::BroadcastId;
use belfry_templates::cells::CellValue;

use super::*;
use crate::broadcasts::cells::interpret_cells;
use crate::broadcasts::row::BroadcastContent;

const MIA_TO_JSON: &str = r#"{"email":"mia@example.org"}"#;

fn row_id_deriver(secret_byte: u8, broadcast_key: &str, channels: &[String]) -> RowIdDeriver {
    RowIdDeriver::new(
        &Secret::new(&[secret_byte; 32]),
        BroadcastId::from_idempotency_key("acme", "live", "", broadcast_key),
        channels,
    )
}

fn read_file_with(
    options: Options,
    ids: RowIdDeriver,
    file: &str,
) -> Result<(Vec<RowResult>, AudienceReport), Vec<FieldProblem>> {
    let (mut reader, mut rows) = (AudienceReader::new(options, ids), Vec::new());
    reader.push(file.as_bytes())?;
    reader.finish()?;
    while let Some(row) = reader.next_row()? {
        rows.push(row);
    }
    Ok((rows, reader.build_report(true)))
}

fn read_file(file: &str) -> (Vec<RowResult>, AudienceReport) {
    read_file_with(Options::default(), row_id_deriver(1, "sale", &[]), file).unwrap()
}

fn valid_row(line: u64, id: &str, to: &str, template_data: &str) -> RowResult {
    Ok(AudienceRow { line, id: id.into(), to: to.into(), template_data: template_data.into(), cell_values: None })
}

fn bad_row(line: u64, field: &str, message: &str) -> RowResult {
    Err(RowProblem { line, field: field.into(), problem: message.into() })
}

/// Formats each warning as `LINE+ROW_COUNT COLUMN DETAIL`.
fn format_warnings(report: &AudienceReport) -> Vec<String> {
    let describe = |warning: &AudienceWarning| {
        format!("{}+{} {} {}", warning.line, warning.row_count, warning.column, warning.detail)
    };
    report.warnings.iter().map(describe).collect()
}

/// Returns the interpreted value of each row's only data cell, and the warnings.
fn interpret_data_cells(options: Options, file: &str) -> (Vec<Option<CellValue>>, Vec<String>) {
    let (rows, report) = read_file_with(options, row_id_deriver(1, "sale", &[]), file).unwrap();
    let content = BroadcastContent::from_stored(r#"{"notification":{"template":"t"}}"#, "group").unwrap();
    let formats = report.layout.cells.as_ref().unwrap();
    let interpret_row = |row: RowResult| interpret_cells(&row.unwrap(), formats, &content).values.into_values().next();
    (rows.into_iter().map(interpret_row).collect(), format_warnings(&report))
}

fn csv_with_column(name: &str, separator: char, cells: &[&str]) -> String {
    let rows: String = cells.iter().map(|cell| format!("mia@example.org{separator}\"{cell}\"\n")).collect();
    format!("email{separator}{name}\n{rows}")
}

/// These rows are byte for byte what earlier releases stored, so their fingerprints match.
#[test]
fn exactly_named_columns_keep_their_values() {
    let file = "\u{feff}ID,Email,first name,data.email,time_zone,locale\r\n\
                '7, Mia <Mia@example.org> ,\"Mia \"\"M\"\",\r\nBerg\",01,,pt_BR\n\
                \n\
                8,ole@example.org,,,europe/stockholm";
    let (rows, report) = read_file(file);
    let mia = r#"{"email":"Mia <Mia@example.org>","locale":"pt_BR"}"#;
    let ole = r#"{"email":"ole@example.org","time_zone":"europe/stockholm"}"#;
    let expected = [
        valid_row(2, "'7", mia, r#"{"first name":"Mia \"M\",\nBerg","email":"01"}"#),
        valid_row(5, "8", ole, r#"{"first name":"","email":""}"#),
    ];
    assert_eq!(rows, expected);
    assert_eq!((report.data_columns, report.warnings), (vec!["first name".to_owned(), "email".to_owned()], vec![]));
}

#[test]
fn a_column_named_by_a_synonym_fills_its_field_and_stays_in_the_template_data() {
    let file = "Record ID,E-mail Address,Phone Number,Language,TIMEZONE\n\
                12,mailto:mia@example.org,+1 (415) 555-0123,sv_SE.UTF-8,Tokyo Standard Time\n";
    let (rows, _) = read_file(file);
    let row = rows[0].as_ref().unwrap();
    let to = r#"{"email":"mia@example.org","phone":"+14155550123","locale":"sv-SE","time_zone":"Asia/Tokyo"}"#;
    assert_eq!((row.id.as_str(), row.to.as_str()), ("12", to));
    assert_eq!(row.data_names(), ["Record ID", "E-mail Address", "Phone Number", "Language", "TIMEZONE"]);
}

#[test]
fn a_row_without_an_id_is_identified_by_its_address() {
    let id_with =
        |ids: RowIdDeriver, file: &str| read_file_with(Options::default(), ids, file).unwrap().0.remove(0).unwrap().id;
    let id = id_with(row_id_deriver(1, "sale", &[]), "email,phone\nmia@example.org,+46701234567\n");
    // If this value changed, re-uploading a file would send its rows a second time.
    let broadcast = BroadcastId::from_idempotency_key("acme", "live", "", "sale").to_string();
    let parts = ["audience row", broadcast.as_str(), "email", "mia@example.org"].map(str::as_bytes);
    assert_eq!(id, belfry_domain::hex(&Secret::new(&[1; 32]).hash(&parts)[..16]));
    for file in ["MIA@example.org\n", "CONTACT_ID,Email\n,Mia <mia@EXAMPLE.org>\n", r#"[{"Email":"'mia@example.org"}]"#]
    {
        assert_eq!(id_with(row_id_deriver(1, "sale", &[]), file), id, "{file}");
    }
    assert_ne!(id_with(row_id_deriver(2, "sale", &[]), "mia@example.org"), id);
    assert_ne!(id_with(row_id_deriver(1, "other", &[]), "mia@example.org"), id);
    let by_sms = || row_id_deriver(1, "sale", &["sms".to_owned()]);
    assert_eq!(id_with(by_sms(), "email,phone\nmia@example.org,+46701234567\n"), id_with(by_sms(), "+46 70 123 45 67"));
}

#[test]
fn an_invalid_optional_cell_is_a_warning() {
    let (rows, report) = read_file(
        "id,email,Mobile,locale,time_zone\n1,mia@example.org,070-1234567,Elvish,Mars\n2,mia@example.org,0701\t234567\n",
    );
    assert_eq!(rows.into_iter().map(|row| row.unwrap().to).collect::<Vec<_>>(), [MIA_TO_JSON, MIA_TO_JSON]);
    let expected =
        ["2+2 Mobile has no country code", "2+1 locale is not a known language", "2+1 time_zone is not a known time"];
    let warnings = format_warnings(&report);
    assert!(
        warnings.len() == 3 && warnings.iter().zip(expected).all(|(warning, prefix)| warning.starts_with(prefix)),
        "{warnings:?}"
    );
}

#[test]
fn a_number_that_may_only_lack_its_plus_gets_a_warning() {
    let read_as = |country: &str| {
        let mut options = Options::default();
        options.country = belfry_tables::values::phone::Country::parse(country);
        let file = "id,phone\n1,46701740605\n2,+4915123456789\n";
        let (rows, report) = read_file_with(options, row_id_deriver(1, "sale", &[]), file).unwrap();
        (rows[0].clone().unwrap().to, format_warnings(&report))
    };
    let (_, warnings) = read_as("DE");
    assert!(warnings.len() == 1 && warnings[0].starts_with("2+1 phone was read as a national number"), "{warnings:?}");
    assert_eq!(read_as("international"), (r#"{"phone":"+46701740605"}"#.into(), Vec::new()));
}

#[test]
fn a_row_with_an_invalid_required_cell_is_refused() {
    let (rows, _) =
        read_file("id,email,phone\n1,nobody,\n,mia@example.org,\n3,NULL,\n4,,4.67012E+10\n5,mia@example.org");
    assert_eq!(rows[0], bad_row(2, "email", "must be an email address such as ann@example.com"));
    assert_eq!(rows[1], bad_row(3, "id", "must have 1 to 255 visible ASCII characters"));
    assert_eq!(rows[2], bad_row(4, "", "has no recipient and no address"));
    assert!(rows[3].as_ref().unwrap_err().problem.contains("Excel has lost digits"));
    assert_eq!(rows[4], valid_row(6, "5", MIA_TO_JSON, "{}"));
    let (rows, _) = read_file("email,phone\nnobody,+46701234567\n");
    assert_eq!(rows[0].as_ref().unwrap_err().field, "email", "its id would change when the address is corrected");
    let header_errors = read_file_with(Options::default(), row_id_deriver(1, "sale", &[]), "id,emial\n").unwrap_err();
    assert!(
        header_errors[0].pointer == "/header" && header_errors[0].detail.ends_with("is `emial` meant to be email?")
    );
}

#[test]
fn a_rounded_id_is_a_warning() {
    let warnings = format_warnings(&read_file("id,email\n9.87654E+17,mia@example.org").1);
    assert!(warnings[0].starts_with("2+1 id is in scientific notation, so Excel has rounded it"), "{warnings:?}");
}

#[test]
fn the_first_of_two_addresses_is_used_and_a_code_loses_its_apostrophe() {
    let (rows, report) = read_file("id,email,zip,city\n1,mia@example.org ::: m@example.com,'01234,'s-Hertogenbosch");
    assert_eq!(rows, [valid_row(2, "1", MIA_TO_JSON, r#"{"zip":"01234","city":"'s-Hertogenbosch"}"#)]);
    assert_eq!(format_warnings(&report), ["2+1 email has several addresses, of which only the first is used"]);
}

#[test]
fn repeats_are_found_at_any_distance_without_tracking_the_other_rows() {
    let mut finder = RepeatFinder::new(Options::default(), MessageInputs::default());
    let row = |line: u64| {
        valid_row(line, &(if line > 60_000 { line - 30_000 } else { line }).to_string(), MIA_TO_JSON, "{}").unwrap()
    };
    let destination = |line: u64| line.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (1..=60_001).for_each(|line| finder.observe(&row(line), destination(line)));
    assert!((1..=60_001).all(|line| finder.check(&row(line), destination(line), false) == RowVerdict::Keep));
    assert_eq!(Vec::from_iter(finder.warnings().iter().map(|warning| warning.line)), [60_001]);
    assert_eq!(finder.check(&row(60_001), destination(30_001), false), RowVerdict::Remove);
    assert!(finder.memory_bytes() < 4_096);
}

#[test]
fn scientific_notation_in_recipient_or_data_columns_is_a_warning() {
    let warnings = format_warnings(&read_file("recipient,Order No\n9.87654E+17,\"1,23457E+15\"\n").1);
    let expected = ["2+1 recipient is in scientific notation", "2+1 Order No has a number in scientific notation"];
    assert!(
        warnings.len() == 2 && warnings.iter().zip(expected).all(|(warning, prefix)| warning.starts_with(prefix)),
        "{warnings:?}"
    );
}

#[test]
fn an_empty_device_list_is_preserved_but_is_not_an_address() {
    let to = r#"{"email":"mia@example.org","devices":[]}"#;
    let (rows, _) = read_file(&format!("{{\"id\":1,\"to\":{to}}}\n{{\"id\":2,\"to\":{{\"devices\":[]}}}}"));
    assert_eq!(rows, [valid_row(1, "1", to, "{}"), bad_row(2, "", "has no recipient and no address")]);
}

#[test]
fn rows_merged_by_a_stray_quote_are_refused_and_reported_as_damage() {
    let (rows, report) =
        read_file("id,email,tv\n1,mia@example.org,\"40 inch\n2,ole@example.org,inch 40\"\n3,mia@example.org,x");
    assert_eq!(rows, [bad_row(2, "", JOINED_ROWS_MESSAGE), valid_row(4, "3", MIA_TO_JSON, r#"{"tv":"x"}"#)]);
    assert_eq!(report.damage.map(|damage| damage.line), Some(2));
}

#[test]
fn decimal_mark_is_inferred_per_column_or_warns() {
    let mut decimal_point_options = Options::default();
    decimal_point_options.set("decimal", "point").unwrap();
    for (options, separator, cells, expected_number, expects_warning) in [
        (Options::default(), ';', &["2.400"][..], "2400", true),
        (Options::default(), ',', &["2,400"], "2400", true),
        (Options::default(), ',', &["2.400", "7,25"], "2400", false),
        (Options::default(), ';', &["2.400", "7.25"], "2.400", false),
        (Options::default(), ';', &["7,25"], "7.25", false),
        (decimal_point_options, ';', &["2.400"], "2.400", false),
    ] {
        let (values, warnings) = interpret_data_cells(options, &csv_with_column("total", separator, cells));
        assert_eq!(values[0], Some(CellValue::Number(expected_number.into())), "{cells:?}");
        assert_eq!(
            warnings.iter().any(|text| text.contains("total has a number that can be read two ways")),
            expects_warning
        );
    }
}

#[test]
fn date_order_is_inferred_per_column_or_warns() {
    let interpret_first_cell = |cells: &[&str]| {
        let (mut values, warnings) = interpret_data_cells(Options::default(), &csv_with_column("due", ',', cells));
        (values.remove(0).unwrap(), warnings.len())
    };
    assert_eq!(interpret_first_cell(&["05/06/2027", "25/06/2027"]), (CellValue::Time("2027-06-05".into()), 0));
    assert_eq!(interpret_first_cell(&["05/06/2027", "6/25/2027"]), (CellValue::Time("2027-05-06".into()), 0));
    assert_eq!(interpret_first_cell(&["05/06/2027"]), (CellValue::AmbiguousDate, 1));
    assert_eq!(interpret_first_cell(&["2027-05-06 10:00:00+02"]), (CellValue::Time("2027-05-06T08:00:00Z".into()), 0));
}

#[test]
fn the_word_no_means_false_only_in_a_boolean_column() {
    let interpret_first_cell = |name: &str, cells: &[&str]| {
        interpret_data_cells(Options::default(), &csv_with_column(name, ',', cells)).0.remove(0)
    };
    assert_eq!(interpret_first_cell("member", &["NO", "yes", ""]), Some(CellValue::Boolean(false)));
    assert_eq!(interpret_first_cell("market", &["NO", "SE"]), None);
    assert_eq!(interpret_first_cell("Country Code", &["NO"]), None);
    assert_eq!(interpret_first_cell("anything", &["False", "SE"]), Some(CellValue::Boolean(false)));
}

#[test]
fn json_records_are_parsed_independently() {
    let file = r#"{"id":"1","to":{"recipient":"mia"},"data":{"n":9007199254740993}}
{"id":2,"to":{"email":"mia@example.org","phone":null,"locale":null},"data":null}
{"id":"3","to":{"devices":[{"kind":"fcm","token":"t"}]}}
{"id":"4","Email":"mia@example.org","First Name":"Mia","tags":[1]}
[]
{"id":"6","to":{"email":"mia@example.org"},"day":1}
{"id":"7","to":{"email":"mia@example.org"},"data":[]}
{"id":"8","id":"9","to":{}}
{"id":"9"
{"id":"10"}
"#;
    let (rows, report) = read_file(file);
    let expected = [
        valid_row(1, "1", r#"{"recipient":"mia"}"#, r#"{"n":9007199254740993}"#),
        valid_row(2, "2", MIA_TO_JSON, "{}"),
        valid_row(3, "3", r#"{"devices":[{"kind":"fcm","token":"t"}]}"#, "{}"),
        valid_row(4, "4", MIA_TO_JSON, r#"{"First Name":"Mia","tags":[1],"first_name":"Mia"}"#),
        bad_row(5, "", "must be an object"),
        bad_row(6, "/day", "unknown field; expected one of id, to, data"),
        bad_row(7, "/data", "must be an object"),
        bad_row(8, "", "has a duplicate key in an object"),
        bad_row(9, "", "is not a valid JSON object"),
        bad_row(10, "", "has no recipient and no address"),
    ];
    assert_eq!(rows, expected);
    assert_eq!(report.layout.cells, None, "JSON data keeps its own types");
    assert_eq!(
        read_file("[\n {\"id\": 1, \"to\": {\"email\": \"mia@example.org\"},\n  \"data\": {\n}}]").0,
        [valid_row(2, "1", MIA_TO_JSON, "{ }")]
    );
}

#[test]
fn opted_out_rows_are_counted_and_skipped() {
    let csv = "email,Unsubscribed from all email\nmia@example.org,false\nole@example.org,true\numa@example.org,TRUE\n";
    let json = r#"{"email":"mia@example.org","Unsubscribed from all email":false}
{"email":"ole@example.org","Unsubscribed from all email":true}
{"email":"uma@example.org","Unsubscribed from all email":"yes"}
"#;
    for (file, first_line) in [(csv, 3), (json, 2)] {
        let mut reader = AudienceReader::new(Options::default(), row_id_deriver(1, "sale", &[]));
        reader.push(file.as_bytes()).unwrap();
        reader.finish().unwrap();
        assert_eq!(std::iter::from_fn(|| reader.next_row().unwrap()).filter(Result::is_ok).count(), 1);
        let warnings = reader.build_report(false).warnings;
        let counts: Vec<_> =
            warnings.iter().map(|warning| (warning.column.as_str(), warning.line, warning.row_count)).collect();
        assert_eq!(counts, [("Unsubscribed from all email", first_line, 2)]);
    }
}

#[test]
fn a_reformatted_recipient_id_is_a_warning_and_a_masked_address_is_refused() {
    let warnings = format_warnings(&read_file("recipient\nann\nNULL\n1007.0\n'007\nTotal").1);
    assert!(warnings[0].starts_with("3+4 recipient is used as written"), "{warnings:?}");
    assert_eq!(read_file("email\na…@example.com").0, [bad_row(2, "email", belfry_request::address::MASKED_MESSAGE)]);
}

#[test]
fn a_row_with_an_old_mobile_number_keeps_the_id_that_earlier_releases_derived() {
    let row = read_file("+551161234567").0.remove(0).unwrap();
    assert_eq!(row.id, row_id_deriver(1, "sale", &[]).derive("phone", "+551161234567"));
}

#[test]
fn a_row_of_totals_raises_no_question_about_consent() {
    let (_, report) = read_file("email,Consent\nmia@example.org,yes\nTotal,");
    assert_eq!(Vec::from_iter(report.consent.iter().map(|value| value.undecided)), [false]);
}
