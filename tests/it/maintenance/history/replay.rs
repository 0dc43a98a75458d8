//! A restore does not undo opt-outs, erasures or revocations.

use std::fs;
use std::process::Command;

use belfry_admin::users::{Role, UserChange};
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::failures::back_up;
use super::{Installation, TIMEOUT, email_to, id_of, record_exists, with_field};
use crate::maintenance::{in_an_hour, run_cli};
use crate::server::LiveServer;
use crate::whole_person::stored::{LINKS, assert_choices_hold, store_choices};

impl Installation {
    pub(super) fn history_config(&self) -> String {
        format!("[history]\nurl = '{}'\nmove_after = '0s'\n", self.postgres.url())
    }

    pub(super) fn change(&self, method: &str, path: &str, body: &Value) -> Value {
        let body = Some(body).filter(|body| !body.is_null());
        let (status, response) = self.server.call_with_retries(method, path, Some("key"), body);
        assert!(status < 300, "{method} {path}: {response}");
        response
    }

    pub(super) fn delete(&self, path: &str) {
        self.change("DELETE", path, &Value::Null);
    }

    /// Returns the suppression's path.
    pub(super) fn suppress(&self, name: &str) -> String {
        let body = json!({"channel": "email", "address": format!("{name}@example.com")});
        // With a key, suppressing an address again would be a repeat of the first request.
        let (status, suppression) = self.server.call_with_retries("POST", "/v1/suppressions", None, Some(&body));
        assert!(status < 300, "{suppression}");
        format!("/v1/suppressions/{}", id_of(&suppression))
    }

    fn set_role(&self, name: &str, role: Option<Role>) {
        let password = role.map(|_| "a long password".into());
        let change = UserChange { name: name.into(), role, password, only_if_no_admin: false };
        assert_eq!(self.server.runtime.block_on(self.server.app().admin.change_user(change)), Ok(None));
    }

    fn doctor_reports_lost_changes(&self) -> bool {
        let mut doctor = Command::new(env!("CARGO_BIN_EXE_belfry"));
        doctor.current_dir(self.server.dir.path()).args(["doctor", "--config", "belfry.toml"]);
        String::from_utf8(doctor.output().unwrap().stdout).unwrap().contains("lost changes")
    }

    pub(super) fn consent_and_access(&self) -> Vec<Value> {
        let paths = "suppressions keys endpoints endpoints/rotated/secret topics topics/news/subscribers preferences/ann \
        preferences/bob preferences/eve recipients/ann recipients/cy recipients/eve recipients/eve/topics \
        brands/default/connections/slack \
        recipients/ann/destinations recipients/bob/destinations recipients/cy/destinations recipients/eve/destinations";
        let read = |path| self.server.call_with_retries("GET", &format!("/v1/{path}"), None, None);
        let users = self.server.runtime.block_on(self.server.app().admin.list_users()).unwrap();
        let responses = paths.split(' ').map(read).map(|(status, body)| if status == 404 { Value::Null } else { body });
        responses.chain([json!(users)]).collect()
    }

    fn start_with_slack_connection(&mut self) {
        let reply = ApiReply::json(200, &json!({"ok": true, "team": "A", "team_id": "T1"}));
        let url = ApiStub::start([reply.with_header("x-oauth-scopes", "chat:write")]).url;
        self.enable_history(&format!(
            "[channels.chat]\nproviders = ['s']\n[providers.s]\nkind = 'slack_app'\nurl = '{url}'"
        ));
        self.server.put("/v1/brands/default/connections/slack", &json!({"token": "xoxb-1"}));
    }

    pub(super) fn store_people_and_endpoints(&self) {
        for name in ["ann", "bob", "cy", "eve"] {
            self.server.put(&format!("/v1/recipients/{name}"), &json!({"email": format!("{name}@example.com")}));
            self.server.put(&format!("/v1/preferences/{name}"), &json!({"every": {"sms": false}}));
            self.server.put(&format!("/v1/recipients/{name}/destinations/team"), &json!({"chat": "slack:C0000000001"}));
            for topic in ["news", "old"] {
                self.change("POST", &format!("/v1/topics/{topic}/subscribers"), &json!({"add": [name]}));
            }
        }
        self.change("PUT", "/v1/recipients/eve/topics/news/mute", &Value::Null);
        self.change("PUT", "/v1/recipients/ann/devices/phone", &json!({"kind": "apns", "token": "cc".repeat(32)}));
        for name in ["deleted", "rotated"] {
            self.change("PUT", &format!("/v1/endpoints/{name}"), &json!({"url": "https://example.com/hook"}));
        }
    }
}

/// `take_backup` returns the function that restores it.
fn check_replay<R: Fn(&Installation)>(mut app: Installation, take_backup: fn(&Installation) -> R) {
    app.start_with_slack_connection();
    app.store_people_and_endpoints();
    app.set_role("root", Some(Role::Admin));
    app.set_role("leaver", Some(Role::Operator));
    let lifted = app.suppress("lifted");
    let key = app.change("POST", "/v1/keys", &json!({"name": "leaked"}));
    let waiting = app.server.send("waiting", &with_field(email_to("eve", ""), "send_at", in_an_hour()));
    app.server.stop();
    let restore = take_backup(&app);

    app.enable_history("");
    assert_eq!(app.erase("eve").1["cancelled"], 1);
    let after_erasure = app.send("after", &email_to("eve", ""));
    wait_until("it has moved", TIMEOUT, || {
        (app.postgres.sql("SELECT count(*) FROM belfry_records") == "1").then_some(())
    });
    app.postgres.stop();
    app.suppress("dan");
    app.server.put("/v1/preferences/ann", &json!({"every": {"email": false}}));
    app.change("POST", "/v1/topics/news/subscribers", &json!({"add": ["dan"], "remove": ["bob"]}));
    app.change("PUT", "/v1/recipients/ann/topics/news/mute", &Value::Null);
    app.change("POST", "/v1/endpoints/rotated/rotate", &json!({}));
    app.change("POST", &format!("/v1/keys/{}/roll", id_of(&key)), &json!({}));
    app.change("POST", "/v1/keys", &json!({"name": "restricted", "only": {"classes": ["receipt"]}}));
    app.delete(&format!("/v1/keys/{}", id_of(&key)));
    app.server.put("/v1/recipients/ann/destinations/team", &json!({"chat": "slack:C0000000002"}));
    app.delete("/v1/recipients/bob/destinations/team");
    app.delete("/v1/brands/default/connections/slack");
    app.delete(&lifted);
    for path in ["preferences/bob", "topics/old", "recipients/cy", "recipients/ann/devices/phone", "endpoints/deleted"]
    {
        app.delete(&format!("/v1/{path}"));
    }
    app.set_role("leaver", None);
    let expected = app.consent_and_access();
    app.postgres.restart();
    app.enable_history("");
    wait_until_copied(&app);

    // The same backup can be restored twice.
    for _ in 0..2 {
        app.server.stop();
        restore(&app);
        app.server.restart_after_restore(&app.history_config());
        assert_eq!(app.consent_and_access(), expected);
        assert!(!record_exists(&app.server, &waiting) && record_exists(&app.server, id_of(&after_erasure)));
    }
    assert_eq!(app.server.call_with_api_key(key["key"].as_str().unwrap(), "GET", "/v1/topics", (None, None)).0, 401);
    assert_eq!(app.send("refused", &email_to("dan", ""))["state"], "suppressed");
    assert_eq!(app.postgres.sql("SELECT count(*) FROM belfry_changes WHERE body LIKE '%recipient%'"), "0");
}

/// Waits until Redis has no pending entries. With SQLite, they are copied when the server stops.
fn wait_until_copied(app: &Installation) {
    wait_until("the changes are copied", TIMEOUT, || {
        app.redis.query::<Vec<String>>(&["KEYS", "*}:changes"]).is_empty().then_some(())
    });
}

#[test]
fn changes_since_a_redis_backup_are_replayed() {
    check_replay(Installation::start(), |app| {
        let restore = back_up(&app.redis);
        move |app: &Installation| restore(&app.redis)
    });
}

#[test]
fn changes_since_a_sqlite_backup_are_replayed() {
    let server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    check_replay(
        Installation { server, redis: RedisServer::start_default(), postgres: PostgresServer::start() },
        |app| {
            let path = app.server.dir.path().join("belfry.db");
            let backup = fs::read(&path).unwrap();
            move |_: &Installation| fs::write(&path, &backup).unwrap()
        },
    );
}

#[test]
fn whose_an_opt_out_is_and_what_outlasts_a_profile_are_replayed_and_mirrored() {
    for has_backup in [true, false] {
        let mut app = Installation::start();
        app.server.restart(&(app.encrypted_config() + LINKS));
        let restore = back_up(&app.redis);
        store_choices(&app.server);
        wait_until_copied(&app);
        app.wait_until_mirrored();
        app.server.stop();
        if has_backup {
            restore(&app.redis);
        } else {
            app.redis.query::<()>(&["FLUSHALL"]);
        }
        app.server.restart_after_restore(&(app.encrypted_config() + LINKS));
        assert_choices_hold(&app.server);
    }
}

#[test]
fn a_replay_keeps_newer_state() {
    let mut app = Installation::start();
    app.enable_history("");
    app.store_people_and_endpoints();
    app.delete(&app.suppress("unlogged"));
    // A node without history logs nothing, like one of version 0.2.
    app.server.restart("");
    app.suppress("unlogged");
    let restore = back_up(&app.redis);

    app.enable_history("");
    app.wait_until_mirrored();
    app.delete(&app.suppress("again"));
    app.suppress("lost");
    app.erase("eve");
    app.delete("/v1/topics/old");
    wait_until_copied(&app);
    app.server.stop();
    // As if the node had stopped between starting the mirror and its first copy.
    app.postgres.sql("TRUNCATE belfry_mirror_entries; UPDATE belfry_mirror SET versions = array_fill(0, ARRAY[cardinality(versions)])");
    restore(&app.redis);

    // The operator forgets --after-restore at first.
    app.enable_history("");
    wait_until("the loss is reported", TIMEOUT, || {
        let incidents = app.server.app().recorder.local_incidents();
        incidents.iter().any(|incident| incident.summary.contains("--after-restore")).then_some(())
    });
    assert!(app.doctor_reports_lost_changes());
    app.suppress("again");
    app.server.put("/v1/preferences/eve", &json!({"every": {"email": false}}));
    let preferences = app.server.get("/v1/preferences/eve");
    app.change("POST", "/v1/topics/old/subscribers", &json!({"add": ["dan"]}));
    app.wait_until_mirrored();
    app.server.restart_after_restore(&app.history_config());
    assert_eq!(app.server.get("/v1/suppressions")["data"].as_array().unwrap().len(), 3);
    assert_eq!(app.server.get("/v1/preferences/eve"), preferences);
    let subscribers = app.server.get("/v1/topics/old/subscribers").to_string();
    assert!(subscribers.contains("dan") && !subscribers.contains("ann"), "{subscribers}");
    assert_eq!(app.status("GET", "/v1/recipients/eve", None), 404);

    assert!(!app.doctor_reports_lost_changes());

    // A flag that is left in place replays nothing twice.
    app.server.put("/v1/recipients/eve", &json!({"email": "eve@example.com"}));
    app.server.restart_after_restore(&app.history_config());
    assert_eq!(app.status("GET", "/v1/recipients/eve", None), 200);
}

#[test]
fn a_message_that_was_in_flight_during_the_backup_is_erased_again() {
    let mut app = Installation::start();
    let stub = HttpStub::start(&app.server.runtime);
    fs::write(app.server.dir.path().join("key"), format!("whsec_{}", "A".repeat(32))).unwrap();
    let config = format!(
        "{}[channels.webhook]\nproviders = ['hooks']\n[providers.hooks]\nkind = 'webhook'\nallow_http = true\n\
         allow_networks = ['127.0.0.1/32']\nkeys_file = '{{dir}}/key'\n[classes.receipt]\nlease = '1s'\n",
        app.history_config()
    );
    app.server.restart(&config);
    let request = json!({"class": "receipt", "to": {"recipient": "eve", "webhook": stub.url}, "channels": ["webhook"],
        "content": {"webhook": {"type": "order.paid"}}});
    let id = app.server.send("hook", &request);
    let call = stub.next_request();
    let restore = back_up(&app.redis);
    call.respond(200, &json!({}));
    app.erase("eve");
    wait_until_copied(&app);
    app.server.stop();
    restore(&app.redis);

    app.server.restart_after_restore(&config);
    wait_until("the record is erased", TIMEOUT, || {
        (app.status("GET", &format!("/v1/notifications/{id}"), None) == 404).then_some(())
    });
    stub.assert_no_requests();
}

#[test]
fn smoke_without_history_the_restore_output_says_what_was_undone() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    server.restart_after_restore("");
    let (_, output, _) = run_cli(&server, &["restored"]);
    assert!(output.contains("the restore undid all suppressions"), "{output}");
}
