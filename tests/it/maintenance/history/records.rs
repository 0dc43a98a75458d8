//! Workflow runs in Postgres: changing the setting, outages, and a live store that loses writes.

use std::fs;
use std::process::Command;

use belfry::app::{StartOptions, start_with_callback};
use belfry::config::{Config, ConfigSources};
use belfry_domain::workflow::RunId;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use super::failures::{back_up, start_pausable_proxy};
use super::{Installation, TIMEOUT, email_to, id_of, record_exists};
use crate::maintenance::run_cli_json;
use crate::server::LiveServer;

const TRIGGER_PATH: &str = "/v1/workflows/order/trigger";

fn config(url: &str) -> String {
    format!("[history]\nurl = '{url}'\nrecords = true\nmove_after = '1h'\n")
}

fn trigger_body(recipient: &str) -> Value {
    json!({"to": {"recipients": [recipient]}})
}

impl Installation {
    fn with_records() -> Self {
        Self::start().enable_records()
    }

    fn enable_records(mut self) -> Self {
        self.server.restart(&config(&self.postgres.url()));
        self.publish_template("note", "Thanks");
        self.add_recipient("ann");
        self
    }

    pub(super) fn add_recipient(&self, name: &str) {
        self.server.put(&format!("/v1/recipients/{name}"), &json!({"email": format!("{name}@example.com")}));
    }

    /// Runs a workflow, and returns the ids of its at-least-once and its at-most-once notification.
    fn run_workflow(&self, key: &str, recipient: &str) -> [String; 2] {
        let classes = ["receipt", "marketing"];
        let steps = classes
            .map(|class| json!({"name": class, "send": {"class": class, "channels": ["email"], "template": "note"}}));
        self.server.put("/v1/workflows/order", &json!({"class": "receipt", "steps": steps}));
        let trigger = self.server.post(TRIGGER_PATH, key, &trigger_body(recipient));
        wait_until("the run has ended", TIMEOUT, || {
            (self.server.get(&format!("/v1/triggers/{}", id_of(&trigger)))["state"] == "done").then_some(())
        });
        let run = RunId::new(id_of(&trigger).parse().unwrap(), recipient);
        let ids = classes.map(|step| run.notification_id(step).to_string());
        assert_eq!(self.final_states(&ids), ["accepted", "accepted"]);
        ids
    }

    fn final_states(&self, ids: &[String; 2]) -> [Value; 2] {
        ids.each_ref().map(|id| self.server.wait_until_terminal(id)["deliveries"][0]["state"].clone())
    }

    /// Checks that a node and a command both refuse the current configuration with this value of `history.records`.
    fn assert_setting_is_refused(&self, value: &str) {
        for args in [["serve", "--port", "0"], ["store", "reencrypt", "--dry-run"]] {
            let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
            command.current_dir(self.server.dir.path()).env_clear().env("BELFRY__HISTORY__RECORDS", value);
            let output = command.args(args).args(["--config", "belfry.toml"]).output().unwrap();
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success() && error.contains(&format!("history.records is {value}")), "{error}");
            assert!(error.contains("belfry store copy --from OLD.toml --to NEW.toml"), "{error}");
        }
    }
}

#[test]
fn smoke_a_trigger_for_one_person_takes_two_commits_on_an_idle_node() {
    let postgres = PostgresServer::start_with("shared_preload_libraries = 'pg_stat_statements'", &[]);
    postgres.sql("CREATE EXTENSION pg_stat_statements");
    let app = Installation::start_with(postgres).enable_records();
    let count =
        "SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE query LIKE 'SELECT * FROM belfry_commit%'";
    let commit_count = || app.postgres.sql(count).parse::<u32>().unwrap();
    let mut trigger_count = 0;
    // The first trigger also stores the workflow's version, and any may find the worker in a poll.
    wait_until("a trigger takes two commits", TIMEOUT, || {
        let count_before = commit_count();
        trigger_count += 1;
        app.run_workflow(&format!("order-{trigger_count}"), "ann");
        (commit_count() - count_before == 2).then_some(())
    });
}

#[test]
fn a_setting_that_disagrees_with_the_store_is_refused_unless_the_database_is_abandoned() {
    let mut app = Installation::with_records();
    app.run_workflow("first", "ann");
    app.assert_setting_is_refused("false");

    app.server.restart(&config(&app.postgres.url_of(&app.postgres.create_database())));
    let (status, problem) =
        app.server.call_with_retries("POST", TRIGGER_PATH, Some("first"), Some(&trigger_body("ann")));
    assert!(status == 503 && problem["detail"].as_str().unwrap().contains("wrong one"), "{problem}");

    app.server.restart("[history]\nabandoned = true\n");
    app.run_workflow("first", "ann");
    assert_eq!(app.outbox().len(), 2, "the steps of the lost trigger are duplicates");
    app.enable_history("");
    app.assert_setting_is_refused("true");
}

#[test]
fn a_store_without_records_takes_the_setting_once_its_other_nodes_have_stopped() {
    let mut app = Installation::start();
    app.enable_history("");
    let env = [("BELFRY__HISTORY__RECORDS".to_owned(), "true".to_owned())].into();
    let config = Config::load(&ConfigSources { file: Some(app.server.dir.path().join("belfry.toml")), env }).unwrap();
    let runtime = app.server.runtime.handle().clone();
    let (address_sender, address) = oneshot::channel();
    let second_node = std::thread::spawn(move || {
        let options = StartOptions {
            port: Some(0),
            sandbox_program: Some(env!("CARGO_BIN_EXE_belfry")),
            ..StartOptions::default()
        };
        let start = start_with_callback(config, options, |address| address_sender.send(address).unwrap());
        runtime.block_on(async { start.await.unwrap().stop().await });
    });
    let url = format!("http://{}/readyz?verbose", address.blocking_recv().unwrap());
    wait_until("the second node waits", TIMEOUT, || {
        reqwest::blocking::get(&url).ok()?.text().ok()?.contains("only while every node is stopped").then_some(())
    });
    app.server.stop();
    second_node.join().unwrap();
    app.assert_setting_is_refused("false");
}

#[test]
fn key_rotation_export_and_erasure_reach_the_records_of_a_sqlite_store() {
    let mut app = Installation::start();
    app.server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    let mut app = app.enable_records();
    let restart_with_keys = |app: &mut Installation, keys: &[&str]| {
        let lines: Vec<String> = keys.iter().map(|key| key.repeat(16)).collect();
        fs::write(app.server.dir.path().join("keys"), lines.join("\n")).unwrap();
        app.server.restart(&format!("{}[encryption]\nkeys_file = '{{dir}}/keys'\n", config(&app.postgres.url())));
    };
    restart_with_keys(&mut app, &["old"]);
    app.run_workflow("first", "ann");
    restart_with_keys(&mut app, &["new", "old"]);
    assert_eq!(run_cli_json(&app.server, &["store", "reencrypt"]).0, 0);
    restart_with_keys(&mut app, &["new"]);

    let export = || app.server.post("/v1/exports", "key", &json!({"recipient": "ann"}));
    assert_eq!(export()["runs"].as_array().map(Vec::len), Some(1), "{}", export());
    assert_eq!(app.erase("ann").0, 200);
    assert_eq!(export().get("runs"), None);
}

#[test]
fn login_codes_and_notifications_flow_while_postgres_hangs_or_is_down() {
    let mut app = Installation::with_records();
    app.run_workflow("before", "ann");
    let assert_only_triggers_fail = |app: &Installation, name: &str| {
        let (status, problem) = app.server.call("POST", TRIGGER_PATH, Some("during"), Some(&trigger_body("ann")));
        assert_eq!((status, problem["code"].as_str()), (503, Some("store_unavailable")));
        let address = format!("{name}@example.com");
        let request = json!({"recipient": name, "purpose": "login", "to": {"email": address}, "channels": ["email"]});
        app.server.post("/v1/codes", name, &request);
        wait_until("the code arrives", TIMEOUT, || {
            app.outbox().into_iter().find(|sent| sent.to_string().contains(&address))
        });
        assert_eq!(app.send(&format!("plain-{name}"), &email_to(name, ""))["deliveries"][0]["state"], "accepted");
        assert_eq!(app.status("GET", "/readyz", None), 200);
    };
    let (port, is_hung) = start_pausable_proxy(&app.server.runtime, app.postgres.port());
    is_hung.send_replace(true);
    app.server.restart(&config(&format!("postgres://postgres@127.0.0.1:{port}/postgres")));
    assert_only_triggers_fail(&app, "bob");

    app.postgres.stop();
    is_hung.send_replace(false);
    app.server.restart(&config(&app.postgres.url()));
    assert_only_triggers_fail(&app, "cat");

    app.postgres.restart();
    wait_until("the outage has ended", TIMEOUT, || {
        (app.status("GET", "/v1/recipients/ann/runs", None) == 200).then_some(())
    });
    app.run_workflow("during", "ann");
}

#[test]
fn after_a_restore_lost_steps_are_held_or_unknown() {
    let mut app = Installation::with_records();
    app.add_recipient("erased");
    app.wait_until_mirrored();
    app.server.stop();
    let restore = back_up(&app.redis);
    app.server.restart(&config(&app.postgres.url()));
    // The backup lacks the workflow's definition too, and this recipient.
    app.add_recipient("new");
    let [ids, ..] = ["ann", "erased", "new"].map(|name| app.run_workflow(name, name));
    assert_eq!(app.erase("erased").0, 200);
    app.add_recipient("erased");
    app.run_workflow("later", "erased");
    app.server.stop();
    restore(&app.redis);

    app.server.restart_after_restore(&config(&app.postgres.url()));
    assert_eq!(app.redis_record_count(), 6);
    let metrics = app.server.metrics();
    for (outcome, count) in [("accepted_again", 3), ("unknown", 3)] {
        assert!(metrics.contains(&format!("workflow_lost_sends_total{{outcome=\"{outcome}\"}} {count}")), "{outcome}");
    }
    let export = app.server.post("/v1/exports", "key", &json!({"recipient": "erased"}));
    assert_eq!(export["runs"].as_array().map(Vec::len), Some(1), "the replayed erasure keeps the later run");
    let hold = app.server.get("/v1/restore");
    assert!(hold["held"] == 3 && app.outbox().is_empty(), "{hold}");
    assert_eq!(run_cli_json(&app.server, &["restored", "release", "--yes"]).0, 0);
    assert_eq!(app.final_states(&ids), ["accepted", "unknown"]);
    wait_until("the person who came back and the new one are mailed too", TIMEOUT, || {
        (app.outbox().len() == 3).then_some(())
    });
}

#[test]
fn after_redis_loses_writes_only_steps_that_are_in_neither_store_are_replaced() {
    let mut app = Installation::with_records();
    app.wait_until_mirrored();
    app.redis.query::<()>(&["SAVE"]);
    app.server.restart(&config(&app.postgres.url()).replace("1h", "0s"));
    app.run_workflow("moved", "ann");
    app.wait_until_all_moved();
    app.server.restart(&config(&app.postgres.url()));
    let ids = app.run_workflow("lost", "ann");

    // No node survives that remembers the lost writes.
    app.server.stop();
    app.redis.kill();
    app.redis.restart();
    app.server.restart(&config(&app.postgres.url()));
    wait_until("the steps are replaced", TIMEOUT, || record_exists(&app.server, &ids[1]).then_some(()));
    assert_eq!(app.final_states(&ids), ["accepted", "unknown"]);
    assert_eq!((app.outbox().len(), app.redis_record_count()), (1, 2));
}

#[test]
fn a_database_whose_records_need_the_lost_secret_is_not_adopted() {
    let mut app = Installation::with_records();
    app.run_workflow("first", "ann");
    app.server.stop();
    app.redis.query::<()>(&["FLUSHALL"]);
    // Postgres has a copy of the secret, which only the lost key could open.
    fs::write(app.server.dir.path().join("history-key"), "5f".repeat(32)).unwrap();
    let start_error = |code: Option<&str>| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
        command.current_dir(app.server.dir.path()).env_clear().envs(code.map(|code| ("BELFRY__HISTORY__ADOPT", code)));
        command.args(["serve", "--after-restore", "--port", "0", "--config", "belfry.toml"]);
        String::from_utf8(command.output().unwrap().stderr).unwrap()
    };
    let error = start_error(None);
    let code = error.rsplit("history.adopt = ").next().unwrap().split('"').nth(1).expect(&error).trim_end_matches('\\');
    let error = start_error(Some(code));
    app.postgres.sql(error.split('`').find(|part| part.starts_with("TRUNCATE")).expect(&error));
    app.server.restart_after_restore(&format!("{}adopt = '{code}'\n", config(&app.postgres.url())));
    assert_eq!(app.erase("ann").0, 200);
}

/// Makes new records and new tables fail as they do on a full disk.
const FILL_DISK: &str = "
    CREATE FUNCTION no_rows() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
    CREATE FUNCTION no_tables() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
    CREATE TRIGGER no_rows BEFORE INSERT ON belfry_items FOR EACH ROW EXECUTE FUNCTION no_rows();
    CREATE EVENT TRIGGER no_tables ON ddl_command_start WHEN TAG IN ('CREATE TABLE AS') EXECUTE FUNCTION no_tables()";

#[test]
fn a_full_database_is_reported_everywhere_and_still_answers_reads() {
    let mut app = Installation::with_records();
    let pager = HttpStub::start(&app.server.runtime);
    fs::write(app.server.dir.path().join("key"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    app.server.restart(&format!(
        "{}[http]\nlisten = '{}'\n\
         [alerts]\ninterval = '100ms'\nafter = '0s'\nmute = ['store_away']\n\
         to.pager = {{ provider = 'hooks', address = '{}' }}\n\
         [providers.hooks]\nkind = 'webhook'\nallow_http = true\nallow_networks = ['127.0.0.1/32']\n\
         keys_file = '{{dir}}/key'\n",
        config(&app.postgres.url()),
        belfry_test_support::ports::closed_address(),
        pager.url
    ));
    app.run_workflow("first", "ann");
    app.postgres.sql(FILL_DISK);
    assert_eq!(app.server.call("POST", TRIGGER_PATH, Some("second"), Some(&trigger_body("ann"))).0, 503);

    let alert = pager.next_request();
    assert!(alert.body.contains("history_down") && alert.body.contains("disk is full"), "{}", alert.body);
    alert.respond(200, &json!({}));
    assert!(run_cli_json(&app.server, &["status"]).1.to_string().contains("disk is full"));
    assert!(app.server.metrics().contains("belfry_history_down 1\n"));
    assert_eq!(app.status("GET", "/v1/notifications", None), 200);
    let mut doctor = Command::new(env!("CARGO_BIN_EXE_belfry"));
    doctor.current_dir(app.server.dir.path()).env_clear().args([
        "doctor",
        "--config",
        "belfry.toml",
        "--output",
        "json",
    ]);
    let report = String::from_utf8(doctor.output().unwrap().stdout).unwrap();
    assert!(report.contains("disk is full") && report.contains("Recipients (1)"), "{report}");

    app.postgres.sql("DROP FUNCTION no_rows, no_tables CASCADE");
    app.run_workflow("second", "ann");
    wait_until("the fault has ended", TIMEOUT, || app.server.metrics().contains("belfry_history_down 0").then_some(()));
}

#[test]
fn a_run_that_became_due_while_no_node_ran_is_not_held() {
    let mut app = Installation::with_records();
    app.run_workflow("before", "ann");
    app.server.restart_with_roles(&config(&app.postgres.url()), "api");
    let trigger = app.server.post(TRIGGER_PATH, "due", &trigger_body("ann"));
    app.server.stop();
    // Stands for an outage of a minute.
    app.postgres.sql("UPDATE belfry_mark SET at = at - 60000");
    let mark_key = belfry_core::history_mark::HistoryMark::key();
    for key in app.redis.query::<Vec<Vec<u8>>>(&["KEYS", "*"]).iter().filter(|key| key.ends_with(mark_key.as_bytes())) {
        app.redis.query_bytes::<()>(&[b"DEL", key]);
    }

    app.server.restart_after_restore(&config(&app.postgres.url()));
    let run = wait_until("the run has ended", TIMEOUT, || {
        let run = app.server.get(&format!("/v1/triggers/{}/runs", id_of(&trigger)))["data"][0].clone();
        run["ended_at"].is_string().then_some(run)
    });
    assert_eq!(run["state"], "completed");
}
