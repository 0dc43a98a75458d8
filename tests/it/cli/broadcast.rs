//! Tests `broadcast` end to end: uploading the audience, completing the send and exporting the recipients.

use belfry_test_support::wait::wait_until;

use super::run;
use super::server_process::ServerProcess;

#[test]
fn slow_a_broadcast_pauses_after_its_canary_and_its_export_references_the_rows() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let run_belfry = |line: &str| run(dir, &line.split(' ').collect::<Vec<_>>(), &[]);
    let send = |csv: &str| {
        std::fs::write(dir.join("rows.csv"), csv).unwrap();
        run_belfry("broadcast send rows.csv --name sale --template order_shipped --canary 1 --yes")
    };
    let empty_audience_output = send("id,email\n");
    assert!(
        empty_audience_output.code == 2 && empty_audience_output.stderr.contains("the audience is empty"),
        "{empty_audience_output:?}"
    );
    let missing_data_output = send("id,email\nc1,ann@example.com\n");
    assert!(
        missing_data_output.code == 1 && missing_data_output.stderr.contains("no rows would be sent"),
        "{missing_data_output:?}"
    );

    let csv = "id;email;order\nc1;ann@example.com;1\nc2;bob@example.com;2\nc3;nobody;3\n";
    let first_run = send(csv);
    assert!(
        first_run.stderr.contains("line 4: email must be") && first_run.stderr.contains("2 rows: 2 would be sent"),
        "{first_run:?}"
    );
    assert!(first_run.code == 0 && first_run.stdout.contains("1 row processed, 1 remaining"), "{first_run:?}");
    let second_run = send(csv);
    assert!(
        second_run.stdout.lines().take(2).eq(first_run.stdout.lines().take(2))
            && second_run.stderr.contains("the audience was not uploaded again"),
        "{second_run:?}"
    );

    let id = first_run.stdout.split(' ').next().unwrap();
    assert_eq!(run_belfry(&format!("broadcast resume {id}")).code, 0);
    assert!(
        run_belfry(&format!("broadcast watch {id}"))
            .stdout
            .contains("done\n2 rows processed, 0 remaining: 2 accepted\nMessages: ")
    );
    let dry_run_command = format!("cancel --group {id} --dry-run");
    wait_until("both emails are sent", std::time::Duration::from_secs(30), || {
        run_belfry(&dry_run_command).stdout.contains("2 in total").then_some(())
    });
    assert_eq!(run_belfry(&format!("{dry_run_command} --export who.csv")).code, 0);
    let export = std::fs::read_to_string(dir.join("who.csv")).unwrap();
    assert_eq!(export.lines().map(|row| row.split(',').nth(5).unwrap()).collect::<Vec<_>>(), ["reference", "c2", "c1"]);
}

/// The provider's first call would come after a day, so nothing connects to it.
const SLOW_PROVIDER: &str = r#"
http.public_url = "http://localhost:8090"
classes.marketing.expiry = "10m"
[providers.main]
kind = "smtp"
from = "no-reply@shop.example"
url = "smtp://127.0.0.1:9"
rate_limit = { rate = 1, per = "1d" }
"#;

#[test]
fn a_script_is_told_of_gaps_and_of_a_slow_provider_and_does_not_wait_for_it() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    std::fs::write(dir.join("belfry.toml"), SLOW_PROVIDER).unwrap();
    std::fs::write(dir.join("rows.csv"), "email,order\nann@example.com,1\nbob@example.com,\ncat@example.com,3\n")
        .unwrap();
    let _server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let run_belfry = |line: &str| run(dir, &line.split(' ').collect::<Vec<_>>(), &[]);
    let sent = run_belfry("broadcast send rows.csv --name sale --template order_shipped --yes");
    for expected in [
        "3 rows: 3 would be sent",
        "warning: 1 row would show a gap",
        "the column `order` has no value in this row",
        "Sending takes about 3d 0h, at the rate limit of provider `main`",
        "longer than the class's expiry of 10m 0s",
        "recipients cannot open the unsubscribe link",
    ] {
        assert!(sent.stderr.contains(expected), "{expected}: {sent:?}");
    }
    assert!(sent.code == 0 && sent.stdout.contains("wait for the rate limit of provider `main`"), "{sent:?}");
    let id = sent.stdout.split(' ').next().unwrap();
    assert_eq!(run_belfry(&format!("broadcast pause {id}")).code, 0);
    let shown = run_belfry(&format!("broadcast show {id}"));
    assert!(shown.stdout.ends_with("Messages: 0 sent, 1 waiting, 0 missed\n"), "{shown:?}");
    let changed = run_belfry("broadcast send rows.csv --name sale --subject Hi --text Hi --yes");
    assert!(changed.code != 0 && changed.stderr.contains("Choose a new --name"), "{changed:?}");
}

#[test]
fn the_preview_says_how_connections_set_the_length() {
    // Well above the 10 seconds from which it is reported, because each page of a preview rounds its share down.
    let rows: String = (0..660).map(|number| format!("row{number}@example.com\n")).collect();
    for (keys, class, expected) in [
        (
            "",
            "marketing",
            Some(
                "4 calls at a time to provider `main` for this class. If a call takes 100 ms, one node needs about 16.5 s",
            ),
        ),
        (
            "",
            "receipt",
            Some(
                "6 calls at a time to provider `main` for this class. If a call takes 100 ms, one node needs about 11.0 s",
            ),
        ),
        ("connections = 32", "marketing", None),
        ("rate_limit = { rate = 1, per = '1s' }", "marketing", None),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let provider = SLOW_PROVIDER.split_once("rate_limit").unwrap().0;
        std::fs::write(dir.join("belfry.toml"), format!("{provider}{keys}")).unwrap();
        std::fs::write(dir.join("rows.csv"), format!("email\n{rows}")).unwrap();
        let _server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
        let line =
            format!("broadcast send rows.csv --name sale --class {class} --subject Hi --text Hi --yes --no-wait");
        let preview = run(dir, &Vec::from_iter(line.split(' ')), &[]);
        let output = preview.stderr + &preview.stdout;
        assert!(output.contains("660 would be sent") && output.contains(expected.unwrap_or_default()), "{output}");
        assert_eq!(output.contains("raise providers.main.connections"), expected.is_some(), "{keys}: {output}");
    }
}
