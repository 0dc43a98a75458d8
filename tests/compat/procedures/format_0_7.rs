//! A block, the origin of an address, and a message that has followed a profile, across the procedures.

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use redis::Commands as _;
use serde_json::{Value, json};

use super::format_0_4::{reshard_and_restore, rotate_and_copy_to_redis};
use super::restore::restore;
use super::{NEXT_DAY, TODAY, open, wait_for_history};
use crate::api::{Api, expect_str};
use crate::installation::Store;
use crate::program::copy_directory;
use crate::replay::READ;
use crate::wait::wait_for;

const SEND_AT: &str = "2026-01-16T00:30:00Z";
const BLOCK: &str = "/v1/recipients/gone/block";

fn set_email(api: &Api, id: &str, age: &str) {
    api.call(&format!("PUT /v1/recipients/{id}"), json!({"email": format!("{id}@{age}.example.com")}));
}

/// Returns the notification's path.
fn send_statement(api: &Api, id: &str, class: &str, send_at: Option<&str>) -> String {
    let request = json!({"class": class, "to": {"recipient": id}, "channels": ["email"], "send_at": send_at,
        "content": {"subject": "a", "text": "b"}});
    let receipt = api.with_idempotency_key(&format!("statement/{id}")).call("POST /v1/notifications", request);
    format!("/v1/notifications/{}", expect_str(&receipt["id"]))
}

fn block(api: &Api) -> Value {
    api.exchange(&format!("PUT {BLOCK}"), &json!({"reason": "The customer has died."}))
}

#[test]
fn a_block_and_a_waiting_message_survive_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    assert_eq!(block(&api)["status"], 200);
    let stored_block = api.get(BLOCK);
    ["moved", "sent", "gone"].iter().for_each(|id| set_email(&api, id, "old"));
    send_statement(&api, "moved", "receipt", Some(SEND_AT));
    let pause = api.call("POST /v1/pauses", json!({"what": "class", "name": "receipt"}));
    let sent = send_statement(&api, "sent", "receipt", None);
    ["moved", "sent"].iter().for_each(|id| set_email(&api, id, "new"));
    api.call(&format!("DELETE /v1/pauses/{}", expect_str(&pause["id"])), Value::Null);
    api.wait_for_value(&sent, "/state", "accepted");

    let assert_kept = |api: &Api| {
        assert_eq!(api.get(BLOCK), stored_block);
        let found = api.call("POST /v1/notifications/search", json!({"address": "sent@new.example.com"}));
        assert_eq!(format!("/v1/notifications/{}", expect_str(&found["data"][0]["id"])), sent);
    };
    assert_kept(&rotate_and_copy_to_redis(&mut installation, TODAY));
    assert_kept(&reshard_and_restore(&mut installation, TODAY));
    installation.stop();
    let api = installation.start(NEXT_DAY);
    api.wait_for_messages("moved@new.example.com", 1);
    api.wait_for_value(&send_statement(&api, "gone", "receipt", None), "/state", "suppressed");
}

#[test]
fn a_block_outlives_a_backup_that_lacks_it_and_never_expires() {
    let mut installation = open(Store::History);
    installation.start(TODAY);
    wait_for_history(&installation);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));
    assert_eq!(block(&installation.start(READ.start_times[1]))["status"], 200);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap().get_connection().unwrap();
    wait_for("the changes to be copied", || {
        redis.keys::<_, Vec<String>>("*}:changes").unwrap().is_empty().then_some(()).ok_or_else(String::new)
    });
    assert_eq!(restore(&mut installation, "2026-01-15T20:00:00Z").get(BLOCK)["blocked"], true);
    installation.stop();
    assert_eq!(installation.start("2027-06-01T12:00:00Z").get(BLOCK)["blocked"], true);
}

#[test]
fn after_a_crash_during_the_call_the_same_email_is_resent_and_the_address_is_not_kept() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Stall)));
    let mut installation = open(Store::Sqlite);
    installation.append_config(&format!(
        "[providers.relay]\nkind = 'smtp'\nurl = '{}'\nfrom = 'bank@example.com'\n\
         [[channels.email.routes]]\nclasses = ['statement']\nproviders = ['relay']\n\
         [classes.statement]\nguarantee = 'at_least_once'\nlease = '1s'\nunsubscribe = true\non_address_change = 'follow'",
        relay.url()
    ));
    let api = installation.start(TODAY);
    set_email(&api, "moved", "old");
    let path = send_statement(&api, "moved", "statement", Some(SEND_AT));
    set_email(&api, "moved", "new");
    installation.stop();
    installation.start(SEND_AT);
    runtime.block_on(relay.wait_for_messages(1));
    installation.kill_server();

    installation.start("2026-01-16T00:31:00Z").wait_for_value(&path, "/state", "accepted");
    let emails = relay.messages();
    assert_eq!(Vec::from_iter(emails.iter().flat_map(|email| &email.to)), ["moved@new.example.com"; 2]);
    assert_eq!(emails[0].text(), emails[1].text());
    installation.stop();
    let database = rusqlite::Connection::open(installation.store_file()).unwrap();
    let query = "SELECT body FROM deliveries WHERE body LIKE '%new_address%'";
    let body: String = database.query_row(query, [], |row| row.get(0)).unwrap();
    assert!(!body.contains("moved@"), "{body}");
}
