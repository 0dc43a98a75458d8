//! Postgres fails over to a standby that lags behind.

use std::fs;
use std::process::Command;

use belfry_test_support::postgres::{PgBouncer, PostgresServer};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{Installation, TIMEOUT, email_to, id_of};
use crate::maintenance::{expect_array, run_cli_json};

const CHANNELS: &str = "[channels.inbox]\nproviders = ['inbox']\n[providers.inbox]\nkind = 'inbox'\n";
const READ_MARK: &str = "SELECT at FROM belfry_mark";

impl Installation {
    fn start_invoices(&mut self, url: &str) {
        self.server.restart(&format!("[history]\nurl = '{url}'\nrecords = true\nmove_after = '1h'\n{CHANNELS}"));
        self.publish_template("thanks", "Thanks");
        self.publish_template("overdue", "Overdue");
        let send = |name: &str| json!({"name": name, "send": {"channels": ["email"], "template": name}});
        let steps = json!([
            {"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}},
            {"name": "result", "branch": [{"if": "steps.pay.matched", "steps": [send("thanks")]}, {"steps": [send("overdue")]}]},
        ]);
        self.server.put("/v1/workflows/invoice", &json!({"class": "receipt", "steps": steps}));
    }

    /// Returns the trigger's path.
    fn invoice(&self, name: &str) -> String {
        let person = json!({"id": name, "email": format!("{name}@example.com")});
        let body = json!({"to": {"recipients": [person]}, "cancel_key": name, "data": {"note": "private"}});
        format!("/v1/triggers/{}", id_of(&self.server.post("/v1/workflows/invoice/trigger", name, &body)))
    }

    fn pay(&self, name: &str) {
        self.server.post("/v1/workflows/invoice/events", name, &json!({"event": "paid", "recipient": name}));
    }

    fn wait_for_run(&self, name: &str, state: &str) {
        wait_until(&format!("the run of {name} is {state}"), TIMEOUT, || {
            let (_, runs) = self.server.call("GET", &format!("/v1/recipients/{name}/runs"), None, None);
            (runs["data"][0]["state"] == state).then_some(())
        });
    }

    fn has_inbox_message(&self, name: &str) -> bool {
        self.server.get(&format!("/v1/inbox/{name}")).to_string().contains("Hello")
    }

    /// Waits for two marks, so that the live store has the first.
    fn wait_for_marks(&self) {
        for _ in 0..2 {
            let mark = self.postgres.sql(READ_MARK);
            wait_until("the mark advances", TIMEOUT, || (self.postgres.sql(READ_MARK) != mark).then_some(()));
        }
    }

    fn promote(&mut self, standby: PostgresServer) {
        self.postgres = standby;
        self.postgres.sql("SELECT pg_promote()");
    }

    /// Returns what `status` says of the loss.
    fn wait_for_loss(&self) -> String {
        wait_until("the loss is reported", TIMEOUT, || {
            let status = self.server.get("/readyz?verbose");
            let check = expect_array(&status["checks"]).iter().find(|check| check["name"] == "history_writes")?;
            check["detail"].as_str().map(str::to_owned)
        })
    }

    fn assert_loss_is_reported(&self, mark: &str) {
        let since = belfry_domain::UnixMs(mark.parse().unwrap()).to_rfc3339();
        let detail = self.wait_for_loss();
        assert!(detail.contains(&format!("lost its writes from {since}")), "{detail}");
        let mut doctor = Command::new(env!("CARGO_BIN_EXE_belfry"));
        doctor.current_dir(self.server.dir.path()).env_clear();
        let report = doctor.args(["doctor", "--config", "belfry.toml", "--output", "json"]).output().unwrap();
        assert!(!report.status.success() && String::from_utf8_lossy(&report.stdout).contains(&since), "{report:?}");
        assert!(self.server.metrics().contains("belfry_history_went_back_total 1\n"));
    }
}

fn inbox_message(name: &str) -> Value {
    json!({"class": "receipt", "to": {"recipient": name}, "channels": ["inbox"], "content": {"push": {"title": "Hello"}}})
}

#[test]
fn events_cancellations_withdrawals_and_erasures_outlast_a_failover_behind_pgbouncer() {
    let mut app = Installation::start();
    let pooler = PgBouncer::start(&app.postgres);
    app.start_invoices(&pooler.url_of("postgres"));
    let mut standby = app.postgres.start_standby();
    assert_eq!(app.erase("returned").0, 200);
    let [erased_trigger, ..] = ["erased", "paid", "cancelled", "returned"].map(|name| {
        let path = app.invoice(name);
        app.wait_for_run(name, "waiting");
        app.send(&format!("hello-{name}"), &inbox_message(name));
        assert!(app.has_inbox_message(name));
        path
    });
    standby.cut_replication(&app.postgres);
    let mark = standby.sql(READ_MARK);

    let lost_triggers = ["lost-paid", "lost-cancelled"].map(|name| app.invoice(name));
    for name in ["paid", "lost-paid"] {
        app.pay(name);
        app.wait_for_run(name, "completed");
    }
    for name in ["cancelled", "lost-cancelled"] {
        app.server.post("/v1/workflows/invoice/cancel", name, &json!({"cancel_key": name}));
    }
    app.server.put("/v1/recipients/lost-paid", &json!({"email": "new@example.com"}));
    let profile = app.server.get("/v1/recipients/lost-paid");
    app.server.post("/v1/withdrawals", "withdraw", &json!({"idempotency_key": "hello-paid"}));
    assert_eq!(app.erase("erased").0, 200);
    app.wait_for_marks();
    app.postgres.stop();
    standby.restart_on(app.postgres.port());
    app.promote(standby);

    // The very first answer of the new server must already have the facts.
    let data = wait_until("Postgres answers", TIMEOUT, || {
        let (status, data) = app.server.call("GET", &format!("{erased_trigger}/data"), None, None);
        (status != 503).then_some(data)
    });
    assert!(!data.to_string().contains("private"), "{data}");
    assert_eq!(app.server.get("/v1/recipients/erased/runs")["data"], json!([]));
    assert_eq!(["erased", "paid", "returned"].map(|name| app.has_inbox_message(name)), [false, false, true]);
    app.assert_loss_is_reported(&mark);
    assert_eq!(app.status("GET", &lost_triggers[0], None), 404);
    assert_eq!(["lost-paid", "lost-cancelled"].map(|name| app.invoice(name)), lost_triggers);
    assert_eq!(app.server.get("/v1/recipients/lost-paid"), profile);
    assert_eq!(app.server.get(&lost_triggers[1])["state"], "cancelled");
    for (name, state) in
        [("paid", "completed"), ("lost-paid", "completed"), ("cancelled", "cancelled"), ("returned", "waiting")]
    {
        app.wait_for_run(name, state);
    }
    assert_eq!(app.outbox().len(), 2);
}

#[test]
fn a_former_primary_that_still_accepts_writes_is_not_used() {
    let mut app = Installation::start();
    let standby = app.postgres.start_standby();
    let url = format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres", app.postgres.port(), standby.port());
    app.start_invoices(&url);
    standby.cut_replication(&app.postgres);
    standby.sql("SELECT pg_promote()");
    let read_size = "SELECT count(*) FROM belfry_items";
    let old_size = app.postgres.sql(read_size);

    app.server.restart(&format!("[history]\nurl = '{url}'\nrecords = true\nmove_after = '1h'\n{CHANNELS}"));
    let trigger_path = app.invoice("ann");
    app.wait_for_run("ann", "waiting");
    assert_eq!(app.postgres.sql(read_size), old_size);
    assert_ne!(standby.sql(read_size), old_size);

    drop(standby);
    let config_with = |url: &str| format!("[history]\nurl = '{url}'\nrecords = true\nmove_after = '1h'\n{CHANNELS}");
    for _ in ["while running", "after a restart"] {
        wait_until("the node refuses the former primary", TIMEOUT, || {
            app.server.get("/readyz?verbose").to_string().contains("former primary").then_some(())
        });
        assert_eq!(app.status("GET", &trigger_path, None), 503);
        app.server.restart(&config_with(&url));
    }

    // The operator returns to it on purpose.
    for url in [app.postgres.url(), url] {
        app.server.restart(&config_with(&url));
        wait_until("the node uses it", TIMEOUT, || (app.status("GET", &trigger_path, None) == 404).then_some(()));
    }
}

#[test]
fn without_records_erased_rows_are_deleted_again_even_after_a_key_rotation() {
    let mut app = Installation::start();
    let standby = app.postgres.start_standby();
    let url = format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres", app.postgres.port(), standby.port());
    let restart_with_keys = |app: &mut Installation, keys: &[&str]| {
        let lines = Vec::from_iter(keys.iter().map(|key| key.repeat(16)));
        fs::write(app.server.dir.path().join("keys"), lines.join("\n")).unwrap();
        app.server.restart(&format!(
            "[history]\nurl = '{url}'\nmove_after = '0s'\n[encryption]\nkeys_file = '{{dir}}/keys'\n"
        ));
    };
    restart_with_keys(&mut app, &["old"]);
    for name in ["ann", "bob"] {
        app.send(name, &email_to(name, ""));
    }
    app.wait_until_all_moved();
    standby.cut_replication(&app.postgres);
    let mark = standby.sql(READ_MARK);
    assert_eq!(app.erase("ann").0, 200);
    restart_with_keys(&mut app, &["new", "old"]);
    assert_eq!(run_cli_json(&app.server, &["store", "reencrypt"]).0, 0);
    restart_with_keys(&mut app, &["new"]);

    let count_rows = "SELECT count(*) FROM belfry_records";
    assert_eq!(standby.sql(count_rows), "2");
    app.promote(standby);
    app.assert_loss_is_reported(&mark);
    wait_until("the row is deleted", TIMEOUT, || (app.postgres.sql(count_rows) == "1").then_some(()));
}

#[test]
fn a_restart_is_no_loss_but_one_older_than_the_facts_holds_the_earlier_runs() {
    let mut app = Installation::start();
    app.start_invoices(&app.postgres.url());
    for name in ["held", "released"] {
        app.invoice(name);
        app.wait_for_run(name, "waiting");
    }
    app.postgres.restart();
    app.wait_for_run("held", "waiting");
    assert!(app.server.metrics().contains("belfry_history_went_back_total 0\n"));

    app.postgres.sql("UPDATE belfry_mark SET at = at - 7200000");
    assert!(app.wait_for_loss().contains("on hold"));
    app.wait_for_run("held", "waiting");
    app.invoice("new");
    for (name, state) in [("held", "failed"), ("new", "completed")] {
        app.pay(name);
        app.wait_for_run(name, state);
    }
    let redrive = ["workflows", "redrive", "--workflow", "invoice", "--error", "restored"];
    let (code, output, error) = crate::maintenance::run_cli(&app.server, &redrive);
    assert_eq!(code, 0, "{output}{error}");
    app.wait_for_run("held", "completed");
    assert_eq!(run_cli_json(&app.server, &["restored", "release", "--yes"]).0, 0);
    app.pay("released");
    app.wait_for_run("released", "completed");
}
