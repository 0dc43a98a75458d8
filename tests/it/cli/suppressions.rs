//! Tests the `suppressions` command against a running server.

use std::fmt::Write as _;
use std::path::Path;

use serde_json::{Value, json};

use super::server_process::ServerProcess;
use super::{CommandOutput, run};

fn run_suppressions(dir: &Path, args: &[&str]) -> CommandOutput {
    run(dir, &[&["suppressions"], args].concat(), &[])
}

fn run_suppressions_json(dir: &Path, args: &[&str], expected_exit_code: i32) -> Value {
    let output = run_suppressions(dir, &[args, &["--output", "json"]].concat());
    assert_eq!(output.code, expected_exit_code, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

fn fetch_suppressions(dir: &Path, args: &[&str]) -> Vec<Value> {
    run_suppressions_json(dir, args, 0)["data"].as_array().unwrap().clone()
}

#[test]
fn a_suppression_is_added_listed_and_removed_without_printing_the_address() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_eq!(run_suppressions(dir, &["list"]).stdout, "no suppressions found\n");
    let args = ["add", "ann@example.com", "--kind", "unsubscribe", "--category", "marketing", "--note", "by letter"];
    let add_output = run_suppressions(dir, &args);
    assert!(
        add_output.code == 0 && add_output.stdout.contains("a…@example.com") && add_output.stdout.contains("by letter"),
        "{add_output:?}"
    );
    let duplicate_add_output = run_suppressions(dir, &args);
    assert!(duplicate_add_output.stdout.ends_with("This suppression already exists.\n"), "{duplicate_add_output:?}");
    let ann_suppressions = fetch_suppressions(dir, &["check", "Ann@Example.com"]);
    assert_eq!(
        (ann_suppressions.len(), &ann_suppressions[0]["category"], &ann_suppressions[0]["kind"]),
        (1, &json!("marketing"), &json!("unsubscribe"))
    );
    let bob_suppression = run_suppressions_json(dir, &["add", "bob@example.com"], 0);
    assert_eq!(fetch_suppressions(dir, &["list"]).len(), 2);
    let first_page = run_suppressions(dir, &["list", "--limit", "1"]);
    let cursor = first_page.stdout.split("--cursor ").nth(1).unwrap().trim();
    assert_eq!(
        fetch_suppressions(dir, &["list", "--limit", "1", "--cursor", cursor])[0]["id"],
        ann_suppressions[0]["id"]
    );
    // Check the effect on a message to a suppressed address.
    let send_args =
        ["send", "--class", "receipt", "--subject", "Hello", "--text", "It works.", "--to", "bob@example.com"];
    let send_output = run(dir, &send_args, &[]);
    assert!(send_output.stdout.contains("suppressed"), "{send_output:?}");

    let bob_suppression_id = bob_suppression["id"].as_str().unwrap();
    assert_eq!(
        run_suppressions(dir, &["remove", bob_suppression_id]).stdout,
        format!("{bob_suppression_id} removed\n")
    );
    let ann_suppression_id = ann_suppressions[0]["id"].as_str().unwrap();
    assert_eq!(run_suppressions(dir, &["remove", "ann@example.com"]).stdout, format!("{ann_suppression_id} removed\n"));
    assert_eq!(run_suppressions(dir, &["remove", "ann@example.com"]).stdout, "the address is not suppressed\n");
    // A phone number needs no `--channel`, in any of its spellings.
    let phone_suppression = run_suppressions_json(dir, &["add", "+4407400123999"], 0);
    assert_eq!(phone_suppression["channel"], "sms");
    assert_eq!(fetch_suppressions(dir, &["check", "+447400123999"])[0]["id"], phone_suppression["id"]);
    assert_eq!(run_suppressions_json(dir, &["remove", "+447400123999"], 0)["lifted"], json!([phone_suppression["id"]]));
    for (args, exit_code, message) in [
        (&["add", "not-an-address"][..], 2, "the address: must be"),
        (&["add", "+447400123999", "--channel", "email"], 2, "must be an email address"),
        (&["add", "ann@example.com", "--category", "adverts"], 2, "--category: is not a configured class"),
        (&["add", "ann@example.com", "--channel", "apns"], 2, "--channel: must be"),
        (&["remove", "sup_12"], 2, "48 hex digits"),
        (&["remove", "ann@example.com", "--idempotency-key", "k"], 2, "needs a suppression's id"),
        (&["list", "--cursor", "a b"], 2, "--cursor"),
    ] {
        let error_output = run_suppressions(dir, args);
        assert!(error_output.code == exit_code && error_output.stderr.contains(message), "{args:?}: {error_output:?}");
        assert!(!error_output.stderr.contains("not-an-address"), "{error_output:?}");
    }
    assert_eq!(fetch_suppressions(dir, &["list"]), Vec::<Value>::new());
}

#[test]
fn an_import_reports_errors_by_line_and_is_idempotent() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let mut csv = "address,kind,channel,note\r\n\"one@example.com\",hard_bounce,,\"a, b\"\r\n".to_owned();
    csv.push_str("secret-at-example.com,,,\n+46701234567,,sms,\nthree@example.com,dislike,,\nfour@example.com\n\n");
    for index in 0..60 {
        writeln!(csv, "many-{index}@example.com,,,").unwrap();
    }
    std::fs::write(dir.join("list.csv"), csv).unwrap();
    let output = run_suppressions(dir, &["import", "list.csv"]);
    assert_eq!(
        (output.code, output.stdout.as_str()),
        (3, "65 rows: 64 suppressed, 0 already suppressed, 1 invalid\n"),
        "{output:?}"
    );
    let mut stderr_lines: Vec<&str> = output.stderr.lines().collect();
    assert!(stderr_lines.remove(0).ends_with("(suppression_blocks_required)"), "{output:?}");
    assert_eq!(stderr_lines.len(), 2, "{output:?}");
    assert_eq!(stderr_lines[0], "warning: line 5: kind is not a known kind, so the default was used");
    assert!(stderr_lines[1].starts_with("line 3: address must be an email address such as"), "{output:?}");
    assert!(!output.stderr.contains("secret") && !output.stderr.contains("three"), "{output:?}");
    let suppressions_before = fetch_suppressions(dir, &["list", "--limit", "500"]);
    assert_eq!(suppressions_before.len(), 64);
    let reimport_report = run_suppressions_json(dir, &["import", "list.csv"], 3);
    assert_eq!(
        (&reimport_report["rows"], &reimport_report["suppressed"], &reimport_report["before"]),
        (&json!(65), &json!(0), &json!(64))
    );
    assert_eq!((&reimport_report["wrong"][0]["line"], &reimport_report["warnings"][0]["line"]), (&json!(3), &json!(5)));
    assert_eq!(fetch_suppressions(dir, &["list", "--limit", "500"]), suppressions_before);

    // The export lists every suppression, with masked addresses.
    let export = run_suppressions(dir, &["export"]);
    assert_eq!((export.code, export.stdout.lines().count()), (0, 65), "{export:?}");
    assert!(
        export
            .stdout
            .starts_with("id,channel,address,kind,category,sender,since,until,origin,note,brand,restore_token\nsup_")
    );
    assert!(
        export.stdout.contains(",email,o…@example.com,hard_bounce,,,20") && export.stdout.contains(",\"a, b\",,spx_")
    );
    assert!(
        export.stdout.contains(",sms,'+46…67,manual,")
            && !export.stdout.contains("one@")
            && !export.stdout.contains("many-")
    );
    std::fs::write(dir.join("export.csv"), "address\na…@example.com\n").unwrap();
    assert_eq!(run_suppressions(dir, &["import", "export.csv"]).code, 3);
    for (invalid_csv, message) in
        [("", "the file is empty"), ("Ann,ann@example.com\n", "column 2 of line 1 holds an address")]
    {
        std::fs::write(dir.join("bad.csv"), invalid_csv).unwrap();
        let error_output = run_suppressions(dir, &["import", "bad.csv"]);
        assert!(
            error_output.code == 2 && error_output.stderr.contains(message) && !error_output.stderr.contains("ann@"),
            "{error_output:?}"
        );
    }
    assert_eq!(run_suppressions(dir, &["import", "absent.csv"]).code, 2);
}

#[test]
fn duplicate_rows_keep_the_longer_suppression() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    // The note exceeds the maximum request size.
    let note = "n".repeat(1_200_000);
    let csv = format!("Email,Name,Until,Note\nmia@example.org,Mia,,{note}\nMIA@example.org,Mia,2098-01-01,\n");
    std::fs::write(dir.join("list.csv"), csv).unwrap();
    let output = run_suppressions(dir, &["import", "list.csv", "--kind", "unsubscribe"]);
    let summary = "2 rows: 1 suppressed, 0 already suppressed, 1 duplicate row\n";
    assert_eq!((output.code, output.stdout.as_str(), output.stderr.as_str()), (0, summary, "Ignored columns: Name\n"));
    // A row in a later batch or file does not shorten the suppression either.
    std::fs::write(dir.join("later.csv"), "address,kind,until\nmia@example.org,unsubscribe,2098-01-01\n").unwrap();
    let output = run_suppressions(dir, &["import", "later.csv"]);
    assert_eq!(output.stdout, "1 row: 0 suppressed, 1 already suppressed\n", "{output:?}");
    let suppressions = fetch_suppressions(dir, &["check", "mia@example.org"]);
    assert_eq!(
        (suppressions.len(), &suppressions[0]["kind"], &suppressions[0]["until"]),
        (1, &json!("unsubscribe"), &Value::Null)
    );
}

#[test]
fn a_later_row_disambiguates_the_date_format() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let file = "email,until\nmia@example.org,03/04/2098\nole@example.org,25/04/2098\n";
    std::fs::write(dir.join("list.csv"), file).unwrap();
    let output = run_suppressions(dir, &["import", "list.csv", "--kind", "manual"]);
    assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{output:?}");
    assert_eq!(fetch_suppressions(dir, &["check", "mia@example.org"])[0]["until"], "2098-04-03T23:59:59.000Z");
}

#[test]
fn skipped_rows_are_counted_and_not_suppressed() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    std::fs::write(dir.join("list.csv"), "email,Unsubscribed\nmia@example.org,true\nole@example.org,false\n").unwrap();
    let output = run_suppressions(dir, &["import", "list.csv"]);
    assert_eq!((output.code, output.stdout.as_str()), (0, "2 rows: 1 suppressed, 0 already suppressed, 1 skipped\n"));
    assert!(output.stderr.contains("line 3: Unsubscribed says that the contact has not opted out"), "{output:?}");
    assert_eq!(fetch_suppressions(dir, &["check", "ole@example.org"]), Vec::<Value>::new());
}

/// An API rate limit only slows the import down.
#[test]
fn slow_a_rate_limited_import_waits_and_retries() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config = "[http.rate_limit]\nrate = 5\nper = \"1s\"\nburst = 5\n";
    std::fs::write(dir.join("belfry.toml"), config).unwrap();
    let _server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let rows: String = (0..18).map(|index| format!("imp{index}@example.com\n")).collect();
    std::fs::write(dir.join("list.csv"), format!("address\n{rows}")).unwrap();
    let output = run_suppressions(dir, &["import", "list.csv"]);
    assert!(output.code == 0 && output.stdout == "18 rows: 18 suppressed, 0 already suppressed\n", "{output:?}");
    assert_eq!(output.stderr.matches("retrying every 1 s: the server returned 429").count(), 1, "{output:?}");
    // An address counts once, however often it appears in the file.
    std::fs::write(dir.join("twice.csv"), "address\ndup@example.com\nDUP@example.com\nimp0@example.com\n").unwrap();
    let output = run_suppressions(dir, &["import", "twice.csv"]);
    assert!(output.stdout == "3 rows: 1 suppressed, 1 already suppressed, 1 duplicate row\n", "{output:?}");
}

/// When the required wait is too long, the import stops and reports its progress. Rows already imported stay.
#[test]
fn an_aborted_import_reports_its_progress() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config = "[http.rate_limit]\nrate = 1\nper = \"1h\"\nburst = 5\n";
    std::fs::write(dir.join("belfry.toml"), config).unwrap();
    let _server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let rows: String = (0..18).map(|index| format!("imp{index}@example.com\n")).collect();
    std::fs::write(dir.join("list.csv"), format!("address\n{rows}")).unwrap();
    let output = run_suppressions(dir, &["import", "list.csv"]);
    assert!(output.code == 75 && output.stderr.contains("Progress so far: 5 rows: 5 suppressed"), "{output:?}");
}

#[test]
fn an_export_is_imported_by_its_own_installation_and_refused_by_another() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [own, other] = dirs.each_ref().map(tempfile::TempDir::path);
    let _servers = [own, other].map(|dir| ServerProcess::start(dir, &["--port", "0"], &[]));
    run_suppressions_json(own, &["add", "ann@example.com", "--kind", "unsubscribe", "--category", "marketing"], 0);
    run_suppressions_json(own, &["add", "+46701234567", "--note", "by letter, twice"], 0);
    let listed = fetch_suppressions(own, &["list"]);
    let file = own.join("export.csv");
    std::fs::write(&file, run_suppressions(own, &["export"]).stdout).unwrap();
    for suppression in &listed {
        run_suppressions_json(own, &["remove", suppression["id"].as_str().unwrap()], 0);
    }

    let import = ["import", file.to_str().unwrap()];
    assert_eq!(run_suppressions_json(own, &import, 0)["suppressed"], 2);
    assert_eq!(run_suppressions_json(own, &import, 0)["before"], 2);
    assert_eq!(fetch_suppressions(own, &["list"]), listed);
    let report = run_suppressions_json(other, &import, 3);
    assert!(report["suppressed"] == 0 && report.to_string().contains("another tenant, installation"), "{report}");
}
