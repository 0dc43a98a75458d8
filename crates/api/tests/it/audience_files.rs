//! Audience uploads in each format, their options, and what the response reports about the file.

use std::sync::Arc;

use belfry_core::ports::api_keys::KeyPermission;
use belfry_test_support::workbook::{sheet_rows, workbook, workbook_with_styles};
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::*;
use crate::test_app::*;

async fn upload_bytes(app: &TestApp, url: &str, content_type: &str, file: impl Into<Vec<u8>>) -> TestResponse {
    let mut request = app.request(Method::PUT, url).header("content-type", content_type);
    request.builder = request.builder.body(file.into());
    request.send().await
}

/// Runs the broadcast to its end, and returns its row counts as `[accepted, repeats, differing]`.
async fn run_and_count_rows(app: &TestApp, path: &str) -> Value {
    let tasks = Arc::default();
    let fan_out = start_fan_out(app, &tasks);
    broadcast_action(app, path, "start").await;
    let finished_broadcast = wait_for_state(app, path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    json!([
        finished_broadcast["progress"]["accepted"],
        finished_broadcast["progress"]["repeats"],
        finished_broadcast["progress"]["differing"]
    ])
}

#[tokio::test]
async fn slow_rows_without_ids_are_deduplicated_across_file_formats() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let url = format!("{path}/audience");
    let sheet = sheet_rows(&[&["Members"], &["Email Address"], &["mia@example.org"], &["ole@example.org"]]);
    let files: [(&str, Vec<u8>); 4] = [
        ("application/octet-stream", workbook(&[("People", &sheet)])),
        ("text/plain", "mia@example.org\r\nole@example.org".into()),
        ("application/json", "\u{feff} [{\"email\": \"mia@example.org\"},\n\"ole@example.org\"]".into()),
        (CSV, "Name;E-Mail\nMia;'mia@example.org\nOle;mailto:ole@example.org\n".into()),
    ];
    for (index, (content_type, file)) in files.into_iter().enumerate() {
        let response = upload_bytes(&app, &url, content_type, file).await;
        assert_eq!(response.json()["broadcast"]["rows"], 2, "{content_type}: {}", response.text);
        assert_eq!(run_and_count_rows(&app, &path).await, if index == 0 { json!([2, 0, 0]) } else { json!([0, 2, 0]) });
    }
    assert!(!app.get("/v1/notifications").await.text.contains("mia@"), "the reference does not reveal the address");
}

#[tokio::test]
async fn slow_a_row_that_is_read_differently_in_a_second_upload_is_a_conflict() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let file = "id,email,Language,Time Zone\n1,mia@example.org,sv,Europe/Stockholm\n";
    // With this mapping, the row has no locale or time zone.
    upload_bytes(&app, &format!("{path}/audience?map=Language=Language,TimeZone=Time+Zone"), CSV, file).await;
    assert_eq!(run_and_count_rows(&app, &path).await, json!([1, 0, 0]));
    upload(&app, &path, CSV, file).await;
    assert_eq!(run_and_count_rows(&app, &path).await, json!([0, 0, 1]));
    assert_eq!(app.get("/v1/notifications").await.json()["data"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn a_skipped_row_shows_how_its_columns_are_read() {
    let app = TestApp::new().await;
    let request = json!({"name": "n", "notification": {"class": "marketing", "template": "order_shipped"}});
    let path = create_broadcast(&app, "k", &request).await;
    let ann = "email,order,amount,due,subscribed\nann@example.com,7,1.200,04/03/2027,yes\n";
    for (bob, expected_columns) in [
        ("", vec!["amount", "due"]),
        ("bob@example.com,8,\"12,50\",25/04/2027,no", vec![]),
        ("bob,8,\"12,50\",25/04/2027,yes", vec![]),
        ("bob,8,12.50,04/25/2027,yes\ncy@example.com,9,\"12,50\",25/04/2027,yes", vec![]),
    ] {
        let response = upload(&app, &path, CSV, &format!("{ann}{bob}")).await.json();
        let warnings = response["warnings"].as_array().into_iter().flatten();
        let columns = warnings.filter_map(|warning| warning["column"].as_str());
        let ambiguous_columns = Vec::from_iter(columns.filter(|column| ["amount", "due"].contains(column)));
        assert_eq!(ambiguous_columns, expected_columns, "{response}");
    }
}

#[tokio::test]
async fn the_upload_and_the_preview_report_how_the_file_was_parsed() {
    let app = TestApp::new().await;
    let request = json!({"name": "n", "notification": {"class": "marketing", "template": "order_shipped"}});
    let path = create_broadcast(&app, "k", &request).await;
    let file = "Kontakt;Order;Total Due\nmia@example.org;7;2.400\nole@example.org;\"8\"x;1\n";
    let upload_result = upload_bytes(&app, &format!("{path}/audience?map=Kontakt=email"), CSV, file).await.json();
    let columns = json!([
        {"name": "Kontakt", "field": "email", "variable": "kontakt"},
        {"name": "Order", "variable": "order"},
        {"name": "Total Due", "variable": "total_due"},
    ]);
    assert_eq!(upload_result["columns"], columns, "{upload_result}");
    assert_eq!(
        (&upload_result["warnings"][0]["column"], &upload_result["warnings"][0]["line"]),
        (&json!("Total Due"), &json!(2))
    );
    assert_eq!(
        upload_result["damage"],
        json!({"line": 3, "detail": "has unexpected characters after a closing quote"})
    );
    let preview = broadcast_action(&app, &path, "preview").await.json();
    assert_eq!((&preview["columns"], &preview["sendable"]), (&columns, &json!(1)), "{preview}");
    let invalid_response = upload_bytes(&app, &format!("{path}/audience?decimal=dot&encoding=morse"), CSV, file).await;
    assert_eq!(
        (invalid_response.problem().0, invalid_response.error_pointers()),
        (400, vec!["/query/encoding".into(), "/query/decimal".into()])
    );
}

#[tokio::test]
async fn slow_a_workbooks_number_prints_as_the_sheet_shows_it_and_compares_as_its_value() {
    let app = TestApp::new().await;
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app };
    // A row can be sent only if it renders as expected.
    let text = r#"{% set line %}{{ rate }} {{ total }} {{ total|number * 2 }} {{ debt }} {{ plain }}{% endset %}
        {% if line != "15% € 1,234.50 2469.008 (1,200) 2.5" or not 0.1 < rate < 0.2 or debt > 0 %}{{ wrong }}{% endif %}Hi"#;
    let files = json!({"meta.toml": "description = 'Rates'\nchannels = ['email']\nlocale = 'en'", "subject.txt": "Rates", "text.txt": text,
        "sample.json": r#"{"rate": 0.1, "total": 1, "debt": 1, "plain": 1}"#});
    let saved = app.request(Method::PUT, "/v1/templates/rates").json(&json!({"files": files})).send().await.json();
    app.request(Method::POST, "/v1/templates/rates/publish").json(&json!({"version": saved["version"]})).send().await;
    let request = json!({"name": "n", "notification": {"class": "marketing", "template": "rates"}});
    let path = create_broadcast(&app, "k", &request).await;
    let styles = r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="[$€-2]\ #,##0.00"/>
        <numFmt numFmtId="165" formatCode="_(* #,##0_);_(* \(#,##0\);_(* &quot;-&quot;_)"/></numFmts><cellXfs>
        <xf numFmtId="0"/><xf numFmtId="9"/><xf numFmtId="164"/><xf numFmtId="165"/></cellXfs></styleSheet>"#;
    let cells = [(1, "0.15"), (2, "1234.504"), (3, "-1200"), (0, "2.5")]
        .map(|(style, value)| format!(r#"<c s="{style}"><v>{value}</v></c>"#));
    let row = Vec::from_iter(["mia@example.org"].into_iter().chain(cells.iter().map(String::as_str)));
    let sheet = sheet_rows(&[&["email", "rate", "total", "debt", "plain"], &row]);
    let without_percent = styles.replace(r#"<xf numFmtId="9"/>"#, r#"<xf numFmtId="0"/>"#);
    for (styles, sendable_count) in [(styles, 1), (&without_percent, 0)] {
        let file = workbook_with_styles(&[("People", &sheet)], styles);
        upload_bytes(&app, &format!("{path}/audience"), "application/octet-stream", file).await;
        let preview = broadcast_action(&app, &path, "preview").await.json();
        assert_eq!(preview["sendable"], sendable_count, "{preview}");
    }
}
