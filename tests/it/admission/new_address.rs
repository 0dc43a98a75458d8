//! What a message takes with it when it follows its recipient to a new address, and when it must not follow.
//! `facts_and_places` covers the places where it can wait.

use std::time::Duration;

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::removals::send_later;
use super::while_paused;
use crate::server::{LiveServer, on_both_stores};

const CONFIG: &str = "[http]\npublic_url = 'https://notify.example.com'\n\
    [classes.offers]\nguarantee = 'at_least_once'\nunsubscribe = true\non_address_change = 'follow'\n\
    [classes.capped]\nguarantee = 'at_least_once'\non_address_change = 'follow'\ncaps = ['one']\n\
    [classes.brief]\nguarantee = 'at_least_once'\non_address_change = 'follow'\nexpiry = '1s'\n\
    [caps.one]\nper = 'address'\nlimit = 1\nwindow = '1d'\non_limit = 'suppress'\n";
const OLD: &str = "ann@old.example.com";
const NEW: &str = "ann@new.example.com";

fn set_email(server: &LiveServer, email: &str) {
    server.put("/v1/recipients/ann", &json!({"email": email, "name": "Ann Lee"}));
}

fn statement(class: &str) -> Value {
    json!({"class": class, "to": {"recipient": "ann"}, "channels": ["email"], "content": {"subject": "a", "text": "b"}})
}

/// Changes Ann's address while the request waits, and returns its first delivery once that has ended.
fn send_while_moving(server: &LiveServer, key: &str, request: &Value) -> Value {
    set_email(server, OLD);
    let id = while_paused(server, || {
        let id = server.send(key, request);
        set_email(server, NEW);
        id
    });
    server.wait_until_terminal(&id)["deliveries"][0].take()
}

fn outbox(server: &LiveServer, address: &str) -> Vec<Value> {
    server.get(&format!("/v1/outbox?to={}", address.replace('+', "%2B")))["messages"].as_array().unwrap().clone()
}

fn found_at(server: &LiveServer, address: &str) -> usize {
    server.post("/v1/notifications/search", "-", &json!({"address": address}))["data"].as_array().unwrap().len()
}

fn suppress(server: &LiveServer, address: &str) {
    server.post("/v1/suppressions", "-", &json!({"channel": "email", "address": address, "kind": "hard_bounce"}));
}

#[test]
fn the_timeline_the_search_and_the_unsubscribe_link_have_the_new_address() {
    on_both_stores(CONFIG, |server| {
        let delivery = send_while_moving(server, "1", &statement("offers"));
        let timeline = Vec::from_iter(delivery["timeline"].as_array().unwrap().iter().map(|entry| &entry["what"]));
        assert_eq!(timeline[timeline.len() - 3..], ["readdressed", "attempt", "ended"], "{delivery}");
        assert_eq!(delivery["address"], "a…@new.example.com");
        assert_eq!([OLD, NEW].map(|address| found_at(server, address)), [0, 1]);
        assert_eq!(outbox(server, OLD).len(), 0);
        let email = outbox(server, NEW).remove(0).to_string();
        assert!(email.contains("Ann Lee") && !email.contains(OLD), "{email}");

        let link = &email[email.find("/u/").unwrap()..];
        let path = link.split(['>', '"', '\\']).next().unwrap();
        assert_eq!(server.post_callback(path, ("accept", "*/*"), "List-Unsubscribe=One-Click".into()), 200);
        assert_eq!(server.get("/v1/suppressions")["data"][0]["address"], "a…@new.example.com");
    });
}

#[test]
fn an_address_in_the_request_and_a_security_alert_never_follow() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let mut explicit = statement("receipt");
    explicit["to"]["email"] = OLD.into();
    let mut with_copy = statement("receipt");
    with_copy["content"]["cc"] = json!(["accounts@example.com"]);
    set_email(&server, OLD);
    let ids = while_paused(&server, || {
        let later = [statement("security"), statement("code"), explicit].map(|request| send_later(&server, request));
        let ids = [&later[..], &[server.send("copy", &with_copy)]].concat();
        set_email(&server, NEW);
        ids
    });
    ids.iter().for_each(|id| drop(server.wait_until_terminal(id)));
    assert_eq!([OLD, NEW, "accounts@example.com"].map(|address| outbox(&server, address).len()), [3, 1, 1]);

    let error = server.try_reload("[classes.security]\non_address_change = 'follow'\n");
    assert!(format!("{:#}", error.unwrap_err()).contains("classes.security.on_address_change: must be"));
}

#[test]
fn the_suppressions_and_caps_of_the_new_address_apply_and_not_those_of_the_old() {
    on_both_stores(CONFIG, |server| {
        set_email(server, OLD);
        let id = while_paused(server, || {
            let id = server.send("bounced", &statement("capped"));
            suppress(server, OLD);
            set_email(server, NEW);
            id
        });
        assert_eq!(server.wait_until_terminal(&id)["state"], "accepted");

        let mut ids = Vec::new();
        for (key, class) in [("capped", "capped"), ("suppressed", "receipt")] {
            set_email(server, "ann@third.example.com");
            ids.push(while_paused(server, || {
                let id = server.send(key, &statement(class));
                set_email(server, NEW);
                if key == "suppressed" {
                    suppress(server, NEW);
                }
                id
            }));
            server.wait_until_terminal(ids.last().unwrap());
        }
        for (id, reason) in ids.iter().zip(["cap", "bounced"]) {
            let delivery = server.wait_until_terminal(id)["deliveries"][0].take();
            assert!(delivery["reason"].as_str().unwrap().contains(reason), "{delivery}");
        }
        assert_eq!(outbox(server, NEW).len(), 1);
    });
}

#[test]
fn a_message_that_expires_is_not_judged_by_the_address_that_it_would_have_left() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    set_email(&server, OLD);
    let id = while_paused(&server, || {
        let id = server.send("1", &statement("brief"));
        suppress(&server, OLD);
        set_email(&server, NEW);
        wait_elapsed(Duration::from_secs(1));
        id
    });
    assert_eq!(server.wait_until_terminal(&id)["state"], "expired");
}

#[test]
fn a_receipt_without_an_address_is_missed_and_can_be_sent_again_to_the_next_one() {
    on_both_stores(CONFIG, |server| {
        set_email(server, OLD);
        let id = while_paused(server, || {
            let id = server.send("1", &statement("receipt"));
            server.put("/v1/recipients/ann", &json!({"name": "Ann Lee"}));
            id
        });
        let delivery = server.wait_until_terminal(&id)["deliveries"][0].take();
        assert!(delivery["reason"].as_str().unwrap().contains("the address was removed"), "{delivery}");
        let is_miss = |line: &str| line.starts_with("belfry_required_missed_total") && line.contains("no_address");
        wait_until("the miss is counted", Duration::from_secs(40), || {
            server.metrics().lines().any(|line| is_miss(line) && line.ends_with(" 1")).then_some(())
        });

        set_email(server, NEW);
        let path = format!("/v1/deliveries/{}/send-again", delivery["id"].as_str().unwrap());
        // The second time, the ended delivery no longer holds the address that it had followed to.
        for send in [1, 2] {
            server.post(&path, &format!("again{send}"), &json!({"after_send": send}));
            assert_eq!(server.wait_until_terminal(&id)["state"], "accepted");
        }
        assert_eq!([OLD, NEW].map(|address| outbox(server, address).len()), [0, 2]);
    });
}

#[test]
fn a_message_that_may_have_arrived_is_parked_instead_of_following() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect)));
    let config = format!(
        "[classes.receipt]\nresend_limit = 0\n[channels.email]\nproviders = ['main']\n\
         [providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'bank@example.com'\n",
        relay.url()
    );
    let server = LiveServer::start(runtime, &config, &[]);
    set_email(&server, OLD);
    let id = server.send("1", &statement("receipt"));
    let delivery = server.wait_until_terminal(&id)["deliveries"][0].take();
    set_email(&server, NEW);
    let path = format!("/v1/deliveries/{}", delivery["id"].as_str().unwrap());
    for (action, state, reason) in [("redrive", "parked", "send it again"), ("send-again", "accepted", "accepted")] {
        server.post(&format!("{path}/{action}"), action, &json!({"after_send": 1}));
        let delivery = server.wait_until_terminal(&id)["deliveries"][0].take();
        assert!(delivery["state"] == state && delivery["reason"].as_str().unwrap().contains(reason), "{delivery}");
    }
    assert_eq!(Vec::from_iter(relay.messages().into_iter().flat_map(|email| email.to)), [OLD, NEW]);
}

#[test]
fn a_bulk_redrive_does_not_skip_a_message_for_a_suppression_of_its_old_address() {
    const REFUSED: &str = "ann+sim-permanent@old.example.com";
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    set_email(&server, REFUSED);
    let id = server.send("1", &statement("receipt"));
    assert_eq!(server.wait_until_terminal(&id)["state"], "failed");
    suppress(&server, REFUSED);
    set_email(&server, NEW);
    let path = format!("/v1/redrives/{}", server.post("/v1/redrives", "redrive", &json!({}))["id"].as_str().unwrap());
    let preview = wait_until("the preview is ready", Duration::from_secs(60), || {
        Some(server.get(&path)).filter(|redrive| redrive["state"] == "ready")
    });
    assert_eq!(preview["preview"]["suppressed"], 0, "{preview}");
    server.post(&format!("{path}/start"), "start", &json!({}));
    server.wait_for_deliveries(&id, "it is sent", |delivery| delivery["state"] == "accepted");
    assert_eq!(outbox(&server, NEW).len(), 1);
}

#[test]
fn a_newer_version_at_the_new_address_supersedes_a_message_that_follows() {
    on_both_stores(CONFIG, |server| {
        let status = |version: u8| {
            let mut request = statement("receipt");
            request["collapse"] = "order".into();
            request["version"] = version.into();
            server.send(&version.to_string(), &request)
        };
        set_email(server, OLD);
        let ids = while_paused(server, || {
            let older = status(1);
            set_email(server, NEW);
            [older, status(2)]
        });
        assert_eq!(ids.map(|id| server.wait_until_terminal(&id)["state"].take()), ["superseded", "accepted"]);
    });
}

#[test]
fn an_sms_follows_but_a_waiting_code_is_stopped() {
    const NUMBERS: [&str; 2] = ["+46701234567", "+46707654321"];
    on_both_stores(CONFIG, |server| {
        server.put("/v1/recipients/ann", &json!({"phone": NUMBERS[0]}));
        let ids = while_paused(server, || {
            let sms =
                json!({"class": "receipt", "to": {"recipient": "ann"}, "channels": ["sms"], "content": {"sms": "a"}});
            let code = server.post("/v1/codes", "code", &json!({"recipient": "ann", "purpose": "login"}));
            let ids = [server.send("sms", &sms), code["notification"]["id"].as_str().unwrap().to_owned()];
            server.put("/v1/recipients/ann", &json!({"phone": NUMBERS[1]}));
            ids
        });
        assert_eq!(ids.map(|id| server.wait_until_terminal(&id)["state"].take()), ["accepted", "suppressed"]);
        assert_eq!(NUMBERS.map(|number| outbox(server, number).len()), [0, 1]);
    });
}

#[test]
fn an_address_that_the_environment_may_not_reach_goes_to_the_outbox() {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let config = format!(
        "[environments.live]\nallow = ['*@old.example.com']\n[channels.email]\nproviders = ['main']\n\
         [providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'bank@example.com'\n",
        relay.url()
    );
    let server = LiveServer::start(runtime, &config, &[]);
    assert_eq!(send_while_moving(&server, "1", &statement("receipt"))["provider"], "outbox");
    assert_eq!((outbox(&server, NEW).len(), relay.messages().len()), (1, 0));
}
