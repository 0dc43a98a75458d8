//! Tests `broadcast` end to end: uploading the audience, completing the send and exporting the recipients.

use belfry_test_support::wait::wait_until;

use super::run;
use super::server_process::ServerProcess;

#[test]
fn a_broadcast_pauses_after_its_canary_and_its_export_references_the_rows() {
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
        second_run.stdout == first_run.stdout && second_run.stderr.contains("the audience was not uploaded again"),
        "{second_run:?}"
    );

    let id = first_run.stdout.split(' ').next().unwrap();
    assert_eq!(run_belfry(&format!("broadcast resume {id}")).code, 0);
    assert!(
        run_belfry(&format!("broadcast watch {id}"))
            .stdout
            .ends_with("done\n2 rows processed, 0 remaining: 2 accepted\n")
    );
    let dry_run_command = format!("cancel --group {id} --dry-run");
    wait_until("both emails are sent", std::time::Duration::from_secs(30), || {
        run_belfry(&dry_run_command).stdout.contains("2 in total").then_some(())
    });
    assert_eq!(run_belfry(&format!("{dry_run_command} --export who.csv")).code, 0);
    let export = std::fs::read_to_string(dir.join("who.csv")).unwrap();
    assert_eq!(export.lines().map(|row| row.split(',').nth(5).unwrap()).collect::<Vec<_>>(), ["reference", "c2", "c1"]);
}
