//! Unpublished WhatsApp replies, across a key rotation, a restore, a store copy and time.

use std::fs;

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::whatsapp::{NUMBER, PROVIDER, assert_send_ends, post_message};
use super::{NEW_KEY, OLD_KEY, has_logged, open, set_keys};
use crate::api::Api;
use crate::installation::{Installation, Store};
use crate::wait::wait_for;

fn start_with_failing_sink(store: Store, meta: &ApiStub, sink: &ApiStub) -> (Installation, Api) {
    let mut installation = open(store);
    installation.append_config(&format!("{PROVIDER}\nurl = '{}'", meta.url));
    installation.append_config("[sinks.answers]\ntransport = 'sink'\nevents = ['reply']");
    installation.append_config(&format!("[transports.sink]\nurl = '{}'\ncredentials_file = 'sink'", sink.url));
    fs::write(installation.path("meta"), "secret").unwrap();
    fs::write(installation.path("sink"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    let api = installation.start("2026-01-15T20:00:00Z");
    assert_send_ends(&api, "question", "accepted");
    (installation, api)
}

fn press(api: &Api, title: &str) {
    let button = json!({"button_reply": {"id": "answer-1", "title": title}});
    post_message(api, &json!({"id": format!("wamid.{title}"), "from": NUMBER, "interactive": button}));
}

/// Counts the unpublished replies on all pages of an export.
fn stored_count(api: &Api) -> usize {
    let (mut count, mut request) = (0, json!({"addresses": [NUMBER]}));
    loop {
        let page = api.call("POST /v1/exports", request.clone());
        count += page["replies"].as_array().map_or(0, Vec::len);
        let Some(cursor) = page.get("next_cursor") else { return count };
        request["cursor"] = cursor.clone();
    }
}

#[test]
fn a_reply_outlives_every_procedure_and_then_expires() {
    let meta = ApiStub::start([ApiReply::json(200, &json!({"messages": [{"id": "wamid.1"}]}))]);
    let [failing_sink, sink] = [503, 200].map(|status| ApiStub::start([ApiReply::text(status, "")]));
    let (mut installation, api) = start_with_failing_sink(Store::Redis, &meta, &failing_sink);
    press(&api, "Expires");
    assert!(has_logged(&installation, "store_format_raised"));
    installation.stop();

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    let api = installation.start_with("2026-01-18T19:00:00Z", "--after-restore");
    installation.run("restored release --yes", &[0]);
    press(&api, "Confirm");
    installation.run("store reencrypt", &[0]);
    installation.stop();

    set_keys(&installation, &[NEW_KEY]);
    let api = installation.start("2026-01-18T21:00:00Z");
    assert_eq!(stored_count(&api), 2);
    press(&api, "Confirm");
    assert!(!has_logged(&installation, "reply_discarded"));
    press(&api, "Late");
    installation.stop();

    let config = fs::read_to_string(installation.path("belfry.toml")).unwrap();
    fs::write(installation.path("belfry.toml"), config.replace(&failing_sink.url, &sink.url)).unwrap();
    let api = installation.start("2026-01-23T19:00:00Z");
    wait_for("the replies to be deleted", || (stored_count(&api) == 0).then_some(()).ok_or_else(String::new));
    let mut events = Vec::from_iter(sink.requests().iter().map(|request| request.json()));
    events.sort_by_key(|event| event["data"]["text"].to_string());
    assert_eq!(Vec::from_iter(events.iter().map(|event| event["subject"].is_string())), [true, false]);
    let data = &events[0]["data"];
    assert_eq!(json!([data["channel"], data["text"], data["button"]]), json!(["whatsapp", "Confirm", "answer-1"]));
    installation.stop();

    let api = installation.start("2026-01-29T21:00:00Z");
    press(&api, "Too late");
    assert!(has_logged(&installation, "reply_discarded"));
    assert!(!Value::from(installation.log()).to_string().contains("Too late"));
}

#[test]
fn smoke_a_store_copy_keeps_a_reply_its_id_and_the_send_that_a_later_one_answers() {
    let meta = ApiStub::start([ApiReply::json(200, &json!({"messages": [{"id": "wamid.1"}]}))]);
    let [failing_sink, sink] = [503, 200].map(|status| ApiStub::start([ApiReply::text(status, "")]));
    let (mut installation, api) = start_with_failing_sink(Store::Sqlite, &meta, &failing_sink);
    press(&api, "Before");
    installation.stop();
    let config = fs::read_to_string(installation.path("belfry.toml")).unwrap();
    fs::write(installation.path("belfry.toml"), config.replace(&failing_sink.url, &sink.url)).unwrap();
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.stop();

    let api = installation.start("2026-01-16T20:00:00Z");
    let published_texts = || {
        wait_for("the replies to be published", || (stored_count(&api) == 0).then_some(()).ok_or_else(String::new));
        Vec::from_iter(sink.requests().iter().map(|request| request.json()["data"]["text"].take()))
    };
    assert_eq!(published_texts(), ["Before"]);
    press(&api, "Before");
    press(&api, "After");
    assert_eq!(published_texts(), ["Before", "After"]);
}
