//! Postgres has a copy of everything permanent in Redis, whichever of the two goes back.

use std::collections::BTreeMap;
use std::fs;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::failures::back_up;
use super::{Installation, TIMEOUT};

const BACK_UP_MIRROR: &str =
    "CREATE TABLE header AS TABLE belfry_mirror; CREATE TABLE entries AS TABLE belfry_mirror_entries";
const RESTORE_MIRROR: &str = "TRUNCATE belfry_mirror, belfry_mirror_entries; INSERT INTO belfry_mirror TABLE header;
    INSERT INTO belfry_mirror_entries TABLE entries; DROP TABLE header, entries";
const NAMES: [&str; 4] = ["ann", "bob", "cy", "eve"];

impl Installation {
    pub(super) fn wait_until_mirrored(&self) {
        let (seconds, micros): (i64, i64) = self.redis.query(&["TIME"]);
        let is_complete =
            format!("SELECT min(at) > {seconds}{micros:06} FROM belfry_mirror, unnest(complete_until) at");
        for query in ["SELECT to_regclass('belfry_mirror') IS NOT NULL", &is_complete] {
            wait_until("the mirror is complete", TIMEOUT, || (self.postgres.sql(query) == "t").then_some(()));
        }
    }

    pub(super) fn encrypted_config(&self) -> String {
        fs::write(self.server.dir.path().join("keys"), crate::server::HISTORY_KEY).unwrap();
        format!("{}[encryption]\nkeys_file = '{{dir}}/keys'\n", self.history_config())
    }

    pub(super) fn lose_redis_and_restore(&mut self) {
        self.server.stop();
        self.redis.query::<()>(&["FLUSHALL"]);
        self.postgres.sql("UPDATE belfry_mirror SET updated_at = 0; TRUNCATE belfry_changes");
        self.server.restart_after_restore(&self.encrypted_config());
    }

    /// Returns the API's view, and the raw keys that it does not show whole.
    fn permanent_data(&self) -> (Vec<Value>, BTreeMap<String, Vec<String>>) {
        let mut views = self.consent_and_access();
        views.extend(NAMES.map(|name| self.server.get(&format!("/v1/recipients/{name}/topics"))));
        views.push(self.server.get("/v1/templates"));
        let mut keys = BTreeMap::new();
        for family in "rcp* tok* sup* tp:m* x:0 texts due of* keys keyhashes keyages pauses".split(' ') {
            for key in self.redis.query::<Vec<Vec<u8>>>(&["KEYS", &format!("belfry:{{*}}:{family}")]) {
                let parts: Vec<Vec<u8>> = match self.redis.query_bytes::<String>(&[b"TYPE", &key]).as_str() {
                    "hash" => self.redis.query_bytes(&[b"HGETALL", &key]),
                    _ => self.redis.query_bytes(&[b"ZRANGE", &key, b"0", b"-1", b"WITHSCORES"]),
                };
                let mut entries: Vec<_> =
                    parts.chunks(2).map(|entry| entry.concat().escape_ascii().to_string()).collect();
                entries.sort();
                keys.insert(key.escape_ascii().to_string(), entries);
            }
        }
        assert!(!keys.is_empty());
        (views, keys)
    }

    /// Makes every kind of change twice, to people that the seed chooses.
    fn make_changes(&self, seed: u8) {
        for (step, choice) in belfry_domain::sha256([seed]).into_iter().enumerate().take(30) {
            let name = NAMES[usize::from(choice % 4)];
            let person = format!("/v1/recipients/{name}");
            let email = format!("{name}{choice}@example.com");
            let token = format!("c{}", choice % 3).repeat(32);
            let notification = super::email_to(name, "");
            let (method, path, body) = match step % 15 {
                0 => ("POST", "/v1/erasures".into(), json!({"recipient": name})),
                1 => ("DELETE", person, Value::Null),
                2 => ("DELETE", "/v1/topics/old".into(), Value::Null),
                3 | 4 => ("PUT", person, json!({"email": email})),
                5 | 6 => ("PUT", format!("{person}/devices/phone"), json!({"kind": "apns", "token": token})),
                7 => ("PUT", format!("/v1/preferences/{name}"), json!({"every": {"sms": choice > 127}})),
                8 => ("POST", "/v1/topics/old/subscribers".into(), json!({"add": [name]})),
                9 => ("POST", "/v1/topics/news/subscribers".into(), json!({"add": [email], "remove": [name]})),
                10 => ("PUT", format!("{person}/topics/news/mute"), Value::Null),
                11 => ("POST", "/v1/suppressions".into(), json!({"channel": "email", "address": email})),
                12 => ("POST", "/v1/keys".into(), json!({"name": name})),
                13 => ("POST", "/v1/pauses".into(), json!({"what": "group", "name": name})),
                _ => (
                    "PUT",
                    format!("/v1/schedules/{name}"),
                    json!({"cron": "0 9 1 1 *", "time_zone": "UTC", "notification": notification}),
                ),
            };
            let body = Some(&body).filter(|body| !body.is_null());
            wait_until("the change is done", TIMEOUT, || {
                let (status, response) =
                    self.server.call_with_retries(method, &path, Some(&format!("{seed}-{step}")), body);
                assert!(status < 300 || status == 404 && method == "DELETE", "seed {seed}, {path}: {response}");
                (response["done"] != false).then_some(())
            });
        }
        self.publish_template(&format!("note{seed}"), "Hello");
        self.wait_until_mirrored();
    }
}

fn filled_installation() -> Installation {
    let mut app = Installation::start();
    app.store_people_and_endpoints();
    let subscribers: Vec<String> = (0..700).map(|number| format!("person{number}")).collect();
    app.change("POST", "/v1/topics/large/subscribers", &json!({"add": subscribers}));
    app.suppress("early");
    app.server.restart(&app.encrypted_config());
    app.make_changes(0);
    app
}

#[test]
fn an_old_or_empty_redis_gets_the_latest_data() {
    let mut app = filled_installation();
    // The backup has pending entries, which must not win over newer ones.
    app.server.restart_with_roles(&app.encrypted_config(), "api");
    app.store_people_and_endpoints();
    let restore = back_up(&app.redis);
    app.server.restart(&app.encrypted_config());
    app.make_changes(1);
    let expected = app.permanent_data();

    app.server.stop();
    restore(&app.redis);
    app.server.restart_after_restore(&app.encrypted_config());
    assert_eq!(app.permanent_data(), expected);

    // A node with a wrong keys file must not lock the copy.
    let config = app.encrypted_config();
    fs::write(app.server.dir.path().join("keys"), "wrong".repeat(16)).unwrap();
    app.server.restart(&config);
    app.wait_until_mirrored();
    app.lose_redis_and_restore();
    assert_eq!(app.permanent_data(), expected);
    assert_eq!(app.postgres.sql("SELECT count(*) FROM belfry_mirror_entries WHERE body LIKE '%example%'"), "0");
}

#[test]
fn running_nodes_repair_whichever_store_goes_back() {
    let mut app = filled_installation();
    app.server.stop();
    let restore = back_up(&app.redis);
    app.server.restart(&app.encrypted_config());
    app.make_changes(2);
    app.server.put("/v1/recipients/late", &json!({}));
    let newer = json!({"every": {"email": false}});
    let expected = app.permanent_data();
    app.server.put("/v1/preferences/late", &json!({"every": {"sms": false}}));

    // A write between the failover and the repair is kept.
    app.server.stop();
    restore(&app.redis);
    app.server.restart_with_roles(&app.encrypted_config(), "api");
    app.server.put("/v1/preferences/late", &newer);
    let preferences = app.server.get("/v1/preferences/late");
    app.server.restart(&app.encrypted_config());
    app.wait_until_mirrored();
    assert_eq!(app.permanent_data(), expected);

    assert_eq!(app.server.get("/v1/preferences/late"), preferences);

    app.postgres.sql(&format!("LOCK belfry_mirror; {BACK_UP_MIRROR}"));
    app.erase("late");
    app.make_changes(3);
    app.postgres.sql(RESTORE_MIRROR);
    app.wait_until_mirrored();
    let expected = app.permanent_data();
    app.lose_redis_and_restore();
    assert_eq!(app.permanent_data(), expected);
    assert_eq!(app.status("GET", "/v1/recipients/late", None), 404);
}

#[test]
fn only_changes_are_copied_and_only_tombstones_expire() {
    let mut app = Installation::start();
    app.enable_history("purge_interval = '100ms'");
    let profile = json!({"email": "ann@example.com", "attributes": {"a": "x".repeat(200)}});
    let has_pending_person = |app: &Installation| {
        let keys: Vec<String> = app.redis.query(&["KEYS", "*:unmirrored"]);
        keys.iter()
            .flat_map(|key| app.redis.query::<Vec<Vec<u8>>>(&["ZRANGE", key, "0", "-1"]))
            .any(|name| name.ends_with(b"ann") || name.ends_with(b"news"))
    };
    let subscribe = |app: &Installation| {
        assert_eq!(
            app.server.call_with_retries("POST", "/v1/topics/news/subscribers", None, Some(&json!({"add": ["ann"]}))).0,
            200
        )
    };
    subscribe(&app);
    app.server.put("/v1/recipients/ann", &profile);
    app.wait_until_mirrored();
    app.server.restart_with_roles(&app.history_config(), "api");
    subscribe(&app);
    assert!(!has_pending_person(&app));
    app.erase("ann");
    assert!(has_pending_person(&app));

    app.enable_history("purge_interval = '100ms'");
    app.wait_until_mirrored();
    let expire = "WITH t AS (UPDATE belfry_mirror_entries SET expires_at = 1 WHERE expires_at > 0 RETURNING body)
        SELECT max(length(body)) < 200 FROM t";
    assert_eq!(app.postgres.sql(expire), "t");
    wait_until("the tombstones are deleted", TIMEOUT, || {
        (app.postgres.sql("SELECT bool_and(expires_at IS DISTINCT FROM 1) FROM belfry_mirror_entries") == "t")
            .then_some(())
    });

    app.server.restart("");
    wait_until("writes are no longer tracked without history", TIMEOUT, || {
        let keys: Vec<String> = app.redis.query(&["KEYS", "*:mirror"]);
        keys.iter().all(|key| !app.redis.query::<bool>(&["HEXISTS", key, "clock"])).then_some(())
    });
    app.server.put("/v1/recipients/ann", &profile);
    assert!(!has_pending_person(&app));
}
