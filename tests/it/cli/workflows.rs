//! Tests the `workflows` command and the workflows folder.

use std::path::Path;
use std::time::Duration;

use belfry::app::probe::open_store;
use belfry::config::{Config, ConfigSources};
use belfry_domain::workflow::Workflow;
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;

use super::server_process::ServerProcess;
use super::{CommandOutput, run};

const TIMEOUT: Duration = Duration::from_secs(60);
const SHIPPING_WORKFLOW: &str = r#"
class = "receipt"
zone = "UTC"

[[steps]]
name = "wait"
delay = { duration = "1d", local_time = "09:00" }

[[steps]]
name = "due"
branch = [{ if = "data.due", steps = [{ name = "pay", wait_for = { event = "paid", timeout = "1d" } }] }, { steps = [] }]

[[steps]]
name = "mail"
send = { template = "order_shipped" }
"#;

fn run_workflows(dir: &Path, args: &[&str]) -> CommandOutput {
    run(dir, &[&["workflows"], args].concat(), &[])
}

fn write_workflow_file(dir: &Path, file: &str, text: &str) {
    let path = dir.join("workflows").join(file);
    std::fs::create_dir_all(path.parent().expect("the file is in a folder")).expect("the folder is created");
    std::fs::write(path, text).expect("the file is written");
}

#[test]
fn a_workflow_is_pushed_shown_and_deleted_and_the_folder_is_reloaded() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    std::fs::write(dir.join("shipping.toml"), SHIPPING_WORKFLOW).unwrap();
    let push_output = run_workflows(dir, &["push", "shipping.toml"]);
    assert!(push_output.code == 0 && push_output.stdout.ends_with("is stored\n"), "{push_output:?}");

    // What `show` prints can be pushed again, and is the same version.
    std::fs::write(dir.join("shipping.toml"), run_workflows(dir, &["show", "shipping"]).stdout).unwrap();
    assert_eq!(run_workflows(dir, &["push", "shipping.toml"]).stdout, push_output.stdout);
    run_workflows(dir, &["trigger", "shipping", "--recipient", "ann", "--data", r#"{"order": 42}"#]);
    for result in ["accepted", "duplicate"] {
        let output = run_workflows(dir, &["event", "shipping", "paid", "--recipient", "ann", "--key", "k"]);
        assert_eq!(output.stdout, format!("{result}; the event counts for 1 trigger\n"));
    }
    let output = run_workflows(dir, &["cancel", "shipping", "order-7", "--sequence", "-1"]);
    assert!(output.stdout.contains("with a sequence up to -1 sends nothing"), "{output:?}");
    let stale = r#"trigger shipping --recipient ann --data {"order":7} --cancel-key order-7 --replace --sequence -2
        --reference r --group g --scope s --metadata {} --cc books@example.com --bcc log@example.com"#;
    let output = run_workflows(dir, &Vec::from_iter(stale.split_whitespace()));
    assert!(output.stdout.contains("  superseded;"), "{output:?}");
    let explanation = run(dir, &["explain", output.stdout.split_whitespace().next().unwrap()], &[]);
    assert!(explanation.stdout.contains("Sequence: -2.\nSuperseded:"), "{explanation:?}");
    let output = run_workflows(dir, &["cancel", "shiping", "order-7", "--sequence", "1"]);
    assert!(output.code != 0 && output.stderr.contains("No workflow has this name"), "{output:?}");
    let output = run_workflows(dir, &["triggers", "shipping", "--cancel-key", "order-7"]);
    assert!(output.stdout.starts_with("No triggers"), "{output:?}");
    assert!(run_workflows(dir, &["delete", "shipping"]).stdout.starts_with("shipping deleted"));
    assert!(run_workflows(dir, &["list"]).stdout.starts_with("no workflows"));

    write_workflow_file(dir, "shipping.toml", SHIPPING_WORKFLOW);
    server.signal(Signal::HUP);
    wait_until("the reload", TIMEOUT, || run_workflows(dir, &["list"]).stdout.contains("folder").then_some(()));
    let delete_output = run_workflows(dir, &["delete", "shipping"]);
    assert!(delete_output.code != 0 && delete_output.stderr.contains("Remove its file"), "{delete_output:?}");
}

#[test]
fn check_config_names_the_file_and_the_step_of_a_mistake() {
    let dir = tempfile::tempdir().unwrap();
    write_workflow_file(dir.path(), "shipping.toml", &SHIPPING_WORKFLOW.replace("09:00", "9 o'clock"));
    let output = run(dir.path(), &["check-config"], &[]);
    assert!(
        output.code == 78 && output.stderr.contains("shipping.toml: step `wait`: `delay.local_time`"),
        "{output:?}"
    );
}

#[test]
fn another_programs_workflows_folder_is_ignored_unless_it_is_configured() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write_workflow_file(dir, "deploy.toml", "class = \"large\"\n[[steps]]\nrun = \"make\"\n");
    write_workflow_file(dir, "notes.toml", "not TOML");
    let default_path_output = run(dir, &["check-config"], &[]);
    assert!(
        default_path_output.code == 0 && format!("{default_path_output:?}").contains("./workflows is ignored"),
        "{default_path_output:?}"
    );
    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert!(run_workflows(dir, &["list"]).stdout.starts_with("no workflows"));
    drop(server);

    let explicit_path_output = run(dir, &["check-config"], &[("BELFRY__WORKFLOWS__PATH", "workflows")]);
    assert!(
        explicit_path_output.code == 78 && explicit_path_output.stderr.contains("deploy.toml"),
        "{explicit_path_output:?}"
    );
}

#[test]
fn workflows_test_exits_with_findings_if_a_message_does_not_render() {
    let dir = tempfile::tempdir().unwrap();
    write_workflow_file(dir.path(), "shipping.toml", SHIPPING_WORKFLOW);
    write_workflow_file(
        dir.path(),
        "scenarios/shipping.toml",
        r#"events = [{ trigger = { to = { recipients = ["ann"] } } }]"#,
    );
    let output = run_workflows(dir.path(), &["test", "shipping"]);
    assert!(output.stdout.contains("wait waited until 2026-01-06 09:00"), "{output:?}");
    assert!(output.code == 3 && output.stdout.contains("step `mail` does not render"), "{output:?}");
}

#[test]
fn doctor_reports_a_stored_condition_that_does_not_parse_to_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let database = dir.join("store.db");
    let env = [("BELFRY__STORE__SQLITE__PATH", database.to_str().unwrap())];
    drop(ServerProcess::start(dir, &["--port", "0"], &env));
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let env = env.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let config = Config::load(&ConfigSources { file: None, env }).unwrap();
        let stores = open_store(&config).await.unwrap();
        let definition = toml::from_str(&format!("{SHIPPING_WORKFLOW}if = 'data.paid && data.consent'")).unwrap();
        let workflow = Workflow::new("shipping", definition).unwrap();
        let owner = stores.api_keys.list_owners().await.unwrap().remove(0);
        stores.stored_workflows(&config).await.unwrap().save(&owner, workflow, "key_1").await.unwrap();
        stores.close().await;
    });
    for is_serving in [false, true] {
        let _server = is_serving.then(|| ServerProcess::start(dir, &["--port", "0"], &env));
        let output = run(dir, &["doctor", "--output", "json"], &env);
        let problem = "step `mail`: `if`: syntax error: unexpected `&`; write `and` instead of `&&`";
        assert!(output.code == 3 && output.stdout.contains(problem), "{output:?}");
    }
}

#[test]
fn a_draft_is_published_rolled_back_and_promoted() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let expect = |command: &str, code, text: &str| {
        let output = run(dir, &Vec::from_iter(command.split(' ')), &[]);
        assert!(
            output.code == code && [&output.stdout, &output.stderr].iter().any(|printed| printed.contains(text)),
            "{command}: {output:?}"
        );
        output.stdout
    };
    for (file, delay) in [("w.toml", "1d"), ("new.toml", "2d"), ("bad.toml", "soon")] {
        std::fs::write(dir.join(file), SHIPPING_WORKFLOW.replace("1d", delay)).unwrap();
    }
    expect("workflows push bad.toml --name w --draft", 3, "problem: step `wait`");
    expect("workflows push new.toml --name w --draft", 0, "saved as a draft");
    let first = expect("workflows push w.toml", 0, "is stored")["w, version ".len()..][..24].to_owned();
    assert!(expect("workflows list", 0, "CLASS").ends_with("drafts: w\n"));
    expect("workflows show w --draft", 0, "2d");
    expect("workflows publish w", 1, "--force");
    expect("workflows publish w --force", 0, "is live");
    expect("workflows delete w --draft", 3, "has no draft");
    expect("workflows versions w", 0, &first);
    expect(&format!("workflows publish w --version {first}"), 0, &first);
    expect("promote --from live --to test --dry-run", 0, "\"duration\": \"1d\"");
    expect("promote --from live --to test", 2, "--yes");
    expect("promote --from live --to test --workflow nope --yes", 3, "is not published in live");
    expect("promote --from live --to test --yes", 0, "promoted 1 change to test");
    expect("promote --from live --to test", 0, "test is up to date");
}
