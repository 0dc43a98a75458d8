//! What no recorded store holds yet, across a key rotation, a store copy, a restore, an erasure and its expiry.

use std::collections::BTreeSet;
use std::fs;

use belfry_core::crypto::links::SealingKey;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::{DeliveryId, Key, KeyKind, derive_key};
use redis::Commands as _;
use serde_json::{Value, json};

use super::copy::{COPY, prepare_at};
use super::restore::restore;
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::{Api, PASSWORD, expect_str};
use crate::installation::{Installation, Store};
use crate::program::copy_directory;
use crate::raw_store::edit_records;
use crate::wait::wait_for;

/// Each stores its kind of data in round 0, and in later rounds asserts a behaviour that depends on it.
const KINDS: [fn(&Api, usize); 17] = [
    receipt,
    token_index,
    collapse_record,
    app_message,
    skipped_channels,
    invalid_profiles,
    send_times,
    event_index,
    address_index,
    invitations,
    sequence,
    deletion_note,
    audience_brand,
    deleted_workflow,
    rendering_rules,
    provider_test,
    inviter,
];
/// Text that only a receipt, a trigger's invalid profiles, a broadcast's send times, a badge, a sequence and the note of a
/// deletion contain.
const EXPIRING: [&str; 6] =
    [r#"[{"request":"#, "/to/recipients/1/email", r#"[{"start":"#, BADGE, r#""highest":"#, r#"{"deleted_at":"#];
const BADGE: &str = r#"{"count":2,"rev":"#;
const SHARED_PHONE: &str = "+46709999999";
pub(super) const LATER: &str = "2026-01-15T12:10:00Z";

/// Returns the path of the resource, which is the same for the same key.
fn create(api: &Api, path: &str, key: &str, body: Value) -> String {
    format!("{path}/{}", expect_str(&api.with_idempotency_key(key).call(&format!("POST {path}"), body)["id"]))
}

fn receipt(api: &Api, round: usize) {
    let device = json!({"kind": "fcm", "token": "zelda-tablet"});
    let response = api.with_idempotency_key("login").exchange("PUT /v1/recipients/zelda/devices/tablet", &device);
    assert_eq!(response["replayed"], round > 0, "{response}");
}

/// Each round spells the token differently.
fn token_index(api: &Api, round: usize) {
    let token = "A".repeat(round) + &"a".repeat(64 - round);
    api.call(&format!("PUT /v1/recipients/zelda/devices/zelda-{round}"), json!({"kind": "apns", "token": token}));
    let recipient = api.get("/v1/recipients/zelda");
    assert_eq!(recipient["devices"].as_array().unwrap().iter().filter(|device| device["kind"] == "apns").count(), 1);
}

fn collapse_record(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda"}, "channels": ["inbox"],
        "collapse": "zelda-order", "version": round + 1, "content": {"push": {"title": format!("Round {round}")}}});
    create(api, "/v1/notifications", &format!("collapse-{round}"), request);
    let inbox = api.wait_for_value("/v1/inbox/zelda?app=shop", "/data/0/content/title", format!("Round {round}"));
    assert_eq!(inbox["data"].as_array().unwrap().len(), 1);
}

/// Adds a message beside that of [`collapse_record`], which the other app must not see.
fn app_message(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda", "app": "courier"}, "channels": ["inbox"],
        "content": {"push": {"title": "Job"}}});
    create(api, "/v1/notifications", "job", request);
    api.wait_for_value("/v1/inbox/zelda?app=courier", "/unread", 2);
    assert_eq!(api.get("/v1/inbox/zelda?app=shop")["unread"], 1, "round {round}");
}

/// Sends a badge to the tablet of [`receipt`], and returns the key of its stored count.
fn send_badge(api: &Api) -> Key {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda"}, "channels": ["fcm"],
        "content": {"push": {"badge_from": "unread"}}});
    let sent = api.wait_for_value(&create(api, "/v1/notifications", "badge", request), "/state", "accepted");
    let delivery: DeliveryId = expect_str(&sent["deliveries"][0]["id"]).parse().unwrap();
    derive_key(KeyKind::Document, &[b"badge", delivery.send_key(1).as_bytes()])
}

fn skipped_channels(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda", "email": "zelda@example.com"},
        "channels": ["sms", "email"], "partial": true, "content": {"subject": "Hi", "text": "Hi"}});
    let path = create(api, "/v1/notifications", "partial", request);
    let notification = api.wait_for_value(&path, "/state", "accepted");
    assert_eq!(notification["skipped_channels"], json!({"sms": "no_address"}), "round {round}");
}

fn invalid_profiles(api: &Api, round: usize) {
    let request = json!({"to": {"recipients": ["nobody", {"id": "zelda", "email": "zelda"}]}, "partial": true});
    let response = api.with_idempotency_key("profiles").exchange("POST /v1/workflows/note/trigger", &request);
    assert_eq!(response["replayed"], round > 0);
    assert!(response["body"]["invalid_profiles"]["/to/recipients/1/email"].is_string(), "{response}");
}

/// Each round adds a row, which is due a tenth of a second after the previous one.
fn send_times(api: &Api, round: usize) {
    let request = json!({"name": "morning", "rate": {"rows": 10}, "local_time": {"at": "2026-01-17T09:00:00", "zone": "UTC"},
        "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let path = create(api, "/v1/broadcasts", "morning", request);
    let row = format!("row{round}");
    api.call(&format!("PUT {path}/audience"), json!([{"id": row, "email": format!("{row}@example.com")}]));
    api.call(&format!("POST {path}/start"), Value::Null);
    api.wait_for_value(&path, "/state", "done");
    let found = api.get(&format!("/v1/notifications?reference={row}"));
    assert_eq!(found["data"][0]["send_at"], format!("2026-01-17T09:00:00.{round}00Z"));
}

/// Round 0 starts a run for each round.
fn event_index(api: &Api, round: usize) {
    for key in ["order-0", "order-1", "order-2"] {
        let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": key});
        let trigger = api.with_idempotency_key(key).call("POST /v1/workflows/order/trigger", request);
        if round == 0 {
            api.wait_for_value(&format!("/v1/triggers/{}", expect_str(&trigger["id"])), "/runs/waiting", 1);
        }
    }
    let key = format!("order-{round}");
    let event = json!({"event": "paid", "recipient": "zelda", "cancel_key": key});
    assert_eq!(api.with_idempotency_key(&key).call("POST /v1/workflows/order/events", event)["triggers"], 1);
}

/// Round 0 cancels, which supersedes each round's trigger. The earlier triggers are read again, with their labels.
fn sequence(api: &Api, round: usize) {
    if round == 0 {
        api.call("POST /v1/workflows/order/cancel", json!({"cancel_key": "paid", "sequence": 9}));
    }
    for number in 0..=round {
        let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": "paid", "replace": true, "sequence": number,
            "reference": "zelda-invoice", "metadata": {"name": "zelda"}, "cc": ["zelda.books@example.com"]});
        let api = api.with_idempotency_key(&format!("sequence-{number}"));
        assert_eq!(api.call("POST /v1/workflows/order/trigger", request)["superseded"], true, "round {round}");
    }
}

/// Round 0 fills an inbox from the sequences 0 to 3, and each round withdraws one more of them. It is not in [`KINDS`],
/// because its last trigger keeps the highest sequence for longer than the test of expiry waits.
fn message_sequence(api: &Api, round: usize) {
    if round == 0 {
        let meta = "description = 'A bell'\nchannels = ['inbox']\nlocale = 'en'\n";
        let files = json!({"meta.toml": meta, "push.json": r#"{"title": "Hello"}"#});
        let saved = api.call("PUT /v1/templates/bell", json!({"files": files}));
        api.call("POST /v1/templates/bell/publish", json!({"version": saved["version"]}));
        let steps = json!([{"name": "bell", "send": {"template": "bell", "channels": ["inbox"]}}]);
        api.call("PUT /v1/workflows/bell", json!({"class": "receipt", "steps": steps}));
        for number in 0..4 {
            let request =
                json!({"to": {"recipients": ["yuri"]}, "cancel_key": "k", "replace": true, "sequence": number});
            api.with_idempotency_key(&format!("bell-{number}")).call("POST /v1/workflows/bell/trigger", request);
            api.wait_for_value("/v1/inbox/yuri", "/unread", number + 1);
        }
    }
    let withdrawal = json!({"workflow": "bell", "cancel_key": "k", "sequence": round});
    api.with_idempotency_key(&format!("withdrawal-{round}")).call("POST /v1/withdrawals", withdrawal);
    assert_eq!(api.get("/v1/inbox/yuri")["unread"], 3 - round, "round {round}");
}

/// Round 0 prepares a broadcast for each round, and then gives its recipient's id to someone else.
fn deletion_note(api: &Api, round: usize) {
    let request =
        json!({"name": "news", "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let paths = ["news-0", "news-1", "news-2"].map(|key| create(api, "/v1/broadcasts", key, request.clone()));
    if round == 0 {
        api.call("PUT /v1/recipients/reused", json!({"email": "first@example.com"}));
        for path in &paths {
            api.call(&format!("PUT {path}/audience"), json!([{"id": "reused", "recipient": "reused"}]));
        }
        api.call("DELETE /v1/recipients/reused", Value::Null);
        api.call("PUT /v1/recipients/reused", json!({"email": "second@example.com"}));
    }
    api.call(&format!("POST {}/start", paths[round]), Value::Null);
    let broadcast = api.wait_for_value(&paths[round], "/state", "done");
    assert_eq!(broadcast["progress"]["refused"], 1, "round {round}: {broadcast}");
}

/// Round 0 prepares a broadcast for each round, which takes its brand from its topic.
fn audience_brand(api: &Api, round: usize) {
    let request =
        json!({"name": "studio", "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let paths = ["studio-0", "studio-1", "studio-2"].map(|key| create(api, "/v1/broadcasts", key, request.clone()));
    if round == 0 {
        api.call("PUT /v1/brands/studio", json!({"name": "Studio", "workspace": true}));
        api.call("PUT /v1/topics/studio-news", json!({"brand": "studio"}));
        api.call("PUT /v1/recipients/reader", json!({"email": "reader@example.com"}));
        api.call("POST /v1/topics/studio-news/subscribers", json!({"add": ["reader"]}));
        for path in &paths {
            api.call(&format!("PUT {path}/audience"), json!({"recipients": {"topic": "studio-news"}}));
        }
    }
    assert_eq!(api.get(&paths[round])["audience"]["recipients"], json!({"topic": "studio-news"}), "round {round}");
    api.call(&format!("POST {}/start", paths[round]), Value::Null);
    let broadcast = api.wait_for_value(&paths[round], "/state", "done");
    let found = api.get(&format!("/v1/notifications?brand=studio&group={}", expect_str(&broadcast["id"])));
    assert_eq!(found["data"].as_array().unwrap().len(), 1, "round {round}: {broadcast}");
}

/// Round 0 deletes a workflow that has a run, which a label alone must still find.
fn deleted_workflow(api: &Api, round: usize) {
    if round == 0 {
        let steps = json!([{"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
        api.call("PUT /v1/workflows/retired", json!({"class": "receipt", "steps": steps}));
        let request = json!({"to": {"recipients": ["reader"]}, "group": "retired"});
        api.with_idempotency_key("retired").call("POST /v1/workflows/retired/trigger", request);
        api.call("DELETE /v1/workflows/retired", Value::Null);
    }
    let request = json!({"filter": {"group": "retired"}, "runs": true, "dry_run": true, "why": "Retired"});
    let api = api.with_idempotency_key(&format!("retired-{round}"));
    assert_eq!(api.call("POST /v1/cancellations", request)["runs_cancelled"], 1, "round {round}");
}

/// Erases an address that [`start_with_workflow`] stored, and one that the previous round did.
fn address_index(api: &Api, round: usize) {
    let email = format!("member{round}@example.com");
    let report = erase(api, &json!({"addresses": [email]}));
    assert_eq!(report["left"], json!([format!("recipient member{round}"), "recipient zelda"]));
    add_destination(api, round + 1);
}

/// Round 0 invites a manager.
fn invitations(api: &Api, round: usize) {
    let admin = sign_in(api, "admin");
    if round == 0 {
        admin.call("POST /admin/api/invitations", json!({"name": "pam", "role": "manager"}));
    }
    let invited = admin.get("/admin/api/users")["pam"].take();
    assert!(invited["role"] == "manager" && invited["invited_until"].is_i64(), "{invited}");
}

/// Round 0 has an admin for each round invite someone. Each round removes one of those admins.
fn inviter(api: &Api, round: usize) {
    let admin = sign_in(api, "admin");
    if round == 0 {
        for number in 0..3 {
            let name = format!("host{number}");
            admin.call("POST /admin/api/users", json!({"name": name, "role": "admin", "password": PASSWORD}));
            let invitee = json!({"name": format!("guest{number}"), "role": "viewer"});
            sign_in(api, &name).call("POST /admin/api/invitations", invitee);
        }
    }
    let is_invited = || admin.get("/admin/api/users")[format!("guest{round}")].is_object();
    assert!(is_invited(), "round {round}");
    admin.call("POST /admin/api/users", json!({"name": format!("host{round}"), "role": "none"}));
    assert!(!is_invited(), "round {round}");
}

/// Returns a dashboard session that can make changes.
fn sign_in(api: &Api, name: &str) -> Api {
    let user = api.with_session(&api.sign_in(&json!({"name": name, "password": PASSWORD})));
    let session = user.get("/admin/api/session");
    user.with_header("belfry-csrf", expect_str(&session["user"]["csrf"])).with_header("belfry-why", "setup")
}

/// Sends a notification's first delivery again, and returns that delivery once it has been accepted.
fn send_again(api: &Api, path: &str, after_send: usize) -> Value {
    let id = api.wait_for_value(path, "/state", "accepted")["deliveries"][0]["id"].take();
    let route = format!("POST /v1/deliveries/{}/send-again", expect_str(&id));
    api.with_idempotency_key(&format!("{path}/{after_send}")).call(&route, json!({"after_send": after_send}));
    api.wait_for_value(path, "/deliveries/0/state", "accepted")["deliveries"][0].take()
}

/// Each round renders the stored message again. Earlier rules would round its amount.
fn rendering_rules(api: &Api, round: usize) {
    if round == 0 {
        api.publish_template("amount", "{{ 1234.5|currency('JPY') }}");
    }
    let request = json!({"class": "receipt", "to": {"email": "payer@example.com"}, "template": "amount"});
    send_again(api, &create(api, "/v1/notifications", "amount", request), round + 1);
    for message in api.wait_for_messages("payer@example.com", 1) {
        assert!(message.to_string().contains("1,234.5"), "round {round}: {message}");
    }
}

/// Round 0 stores a provider's test and, for each round, a caller's message with the same group, class and expiry. It
/// then changes their route, which only the caller's messages follow.
fn provider_test(api: &Api, round: usize) {
    let to = json!({"email": "tester@example.com"});
    let test = api.with_idempotency_key("test").call("POST /v1/settings/providers/mail/test", json!({"to": to}));
    let request = json!({"class": "transactional", "to": to, "group": "belfry:provider-test",
        "content": {"subject": "Hi", "text": "Hi"}});
    let paths = ["group-0", "group-1", "group-2"].map(|key| create(api, "/v1/notifications", key, request.clone()));
    if round == 0 {
        for path in &paths {
            assert_eq!(api.wait_for_value(path, "/state", "accepted")["deliveries"][0]["provider"], "mail");
        }
        let routes = json!([{"classes": ["transactional"], "providers": ["spare"]}]);
        api.call("PUT /v1/settings/channels/email", json!({"routes": routes}));
    }
    let test_path = format!("/v1/notifications/{}", expect_str(&test["id"]));
    assert_eq!(send_again(api, &test_path, round + 1)["provider"], "mail", "round {round}");
    assert_eq!(send_again(api, &paths[round], 1)["provider"], "spare", "round {round}");
}

fn add_destination(api: &Api, number: usize) {
    api.call(
        "PUT /v1/recipients/zelda/destinations/direct",
        json!({"chat": format!("slack:member{number}@example.com")}),
    );
}

fn erase(api: &Api, subject: &Value) -> Value {
    wait_for("the erasure", || {
        let report = api.call("POST /v1/erasures", subject.clone());
        if report["done"] == true { Ok(report) } else { Err(report.to_string()) }
    })
}

/// Returns a document's encrypted bytes.
fn read_document(installation: &Installation, key: Key) -> Option<Vec<u8>> {
    if installation.store == Store::Sqlite {
        let database = rusqlite::Connection::open(installation.store_file()).unwrap();
        return database.query_row("SELECT body FROM documents WHERE id = ?1", [key.as_bytes()], |row| row.get(0)).ok();
    }
    let pattern = if installation.other_shard_count.is_some() { "resharded:*:vault*" } else { "*:vault*" };
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    let names: Vec<Vec<u8>> = redis.keys(pattern).unwrap();
    redis.get(names.iter().find(|name| name.ends_with(key.as_bytes()))?).unwrap()
}

fn has_document(installation: &Installation, key: Key) -> bool {
    read_document(installation, key).is_some()
}

fn archive_marker() -> Key {
    derive_key(KeyKind::Document, &[b"archive usage"])
}

/// Stores more than a page of recipients, without the index entries that an older release does not write.
fn add_unindexed_members(installation: &Installation, api: &Api) {
    let member = |number| json!({"id": format!("member{number}"), "email": format!("Member{number}@example.com"), "phone": SHARED_PHONE});
    api.call("POST /v1/recipients", json!({"recipients": Vec::from_iter((0..130).map(member))}));
    add_destination(api, 0);
    if installation.store == Store::Redis {
        let mut redis = redis::Client::open(installation.redis_url()).unwrap();
        let index_keys: Vec<String> = redis.keys("*}:x:0").unwrap();
        redis.del::<_, ()>(index_keys).unwrap();
    }
    assert_eq!(erase(api, &json!({"addresses": ["member9@example.com"]}))["profiles"], 1);
}

fn check_every_kind(api: &Api, round: usize) {
    KINDS.iter().for_each(|check| check(api, round));
}

/// Stops the server, and returns the decrypted records as text.
fn read_store(installation: &mut Installation, time: &str) -> String {
    installation.stop();
    let mut text = String::new();
    edit_records(installation, time, |record| {
        text += &format!("{}\n", String::from_utf8_lossy(record));
        None
    });
    text
}

fn start_with_workflow(installation: &mut Installation) -> Api {
    // For `provider_test`.
    installation.append_config("[settings]\neditable = true\n[providers.spare]\nkind = 'outbox'");
    installation.append_config("[classes.transactional]\nexpiry = '120s'");
    let config = fs::read(installation.path("belfry.toml")).unwrap();
    installation.append_config("[archive]\npath = 'archive'");
    let api = installation.start(TODAY);
    add_unindexed_members(installation, &api);
    api.call("POST /v1/store/upgrade", Value::Null);
    fs::write(installation.path("belfry.toml"), config).unwrap();
    let api = installation.restart();
    let mark = Owner { tenant: "default".into(), environment: "live".into() }.document_key("addresses indexed", &[]);
    wait_for("the address index", || has_document(installation, mark).then_some(()).ok_or_else(String::new));
    assert_eq!(erase(&api, &json!({"addresses": [SHARED_PHONE]}))["profiles"], 130);
    api.publish_template("plain", "Hello");
    api.call(
        "PUT /v1/workflows/note",
        json!({"class": "receipt", "steps": [{"name": "mail", "send": {"template": "plain"}}]}),
    );
    let steps = json!([{"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}},
        {"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
    api.call("PUT /v1/workflows/order", json!({"class": "receipt", "steps": steps}));
    api
}

/// Replaces the encryption key, moves from SQLite to Redis, and starts the server at `time`.
pub(super) fn rotate_and_copy_to_redis(installation: &mut Installation, time: &str) -> Api {
    installation.stop();
    set_keys(installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    set_keys(installation, &[NEW_KEY]);
    prepare_at(installation, time, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.start_server("")
}

/// Copies Redis to another number of shards at `time`, and restores a backup of the result at [`LATER`].
pub(super) fn reshard_and_restore(installation: &mut Installation, time: &str) -> Api {
    installation.stop();
    prepare_at(installation, time, |installation| installation.other_shard_count = Some(2));
    installation.run(COPY, &[0]);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));
    let api = restore(installation, LATER);
    installation.run("restored release --yes", &[0]);
    api
}

#[test]
fn every_kind_survives_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = start_with_workflow(&mut installation);
    check_every_kind(&api, 0);
    message_sequence(&api, 0);
    let badge = send_badge(&api);
    let api = rotate_and_copy_to_redis(&mut installation, TODAY);
    check_every_kind(&api, 1);
    message_sequence(&api, 1);
    let api = reshard_and_restore(&mut installation, TODAY);
    check_every_kind(&api, 2);
    message_sequence(&api, 2);
    let new_key = SealingKey::new(format!("vault{NEW_KEY}").as_bytes());
    let count = new_key.open_bytes(&read_document(&installation, badge).unwrap()).unwrap();
    assert!(String::from_utf8_lossy(&count).contains(BADGE));
    assert!(has_document(&installation, archive_marker()));
}

#[test]
fn no_kind_names_an_erased_person_or_stays_for_good() {
    let mut installation = open(Store::Redis);
    let api = start_with_workflow(&mut installation);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    let mut index_keys = || redis.keys::<_, BTreeSet<Vec<u8>>>("*}:tok*").unwrap();
    let keys_before = index_keys();
    check_every_kind(&api, 0);
    token_index(&api, 1);
    send_badge(&api);
    assert_ne!(index_keys(), keys_before);

    erase(&api, &json!({"recipient": "zelda"}));
    receipt(&api, 1);
    assert_eq!(index_keys(), keys_before);
    api.wait_for_value("/v1/recipients/nobody/runs", "/data/0/state", "completed");
    let stored = read_store(&mut installation, LATER);
    assert_eq!(stored.lines().find(|record| record.contains("zelda")), None);
    assert_eq!(EXPIRING.map(|text| stored.contains(text)), [true; 6]);

    let next_year = "2027-01-15T12:00:00Z";
    installation.start(next_year).wait_for_value("/v1/workflows/note/triggers", "/data", json!([]));
    assert!(has_document(&installation, archive_marker()), "it names nobody, and must stay");
    let stored = read_store(&mut installation, next_year);
    assert_eq!(EXPIRING.map(|text| stored.contains(text)), [false; 6]);
}
