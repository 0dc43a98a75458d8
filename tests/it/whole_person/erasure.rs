//! An erasure or an export covers one whole person, and nobody else.

use belfry_core::observe::incidents::IncidentKind;
use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{define, email, erase, expect_notes, found_at, go, patch, send, send_to_both_addresses, trigger};
use crate::server::{LiveServer, on_both_stores};

/// Returns the member of every page of an export, as one list.
fn exported(server: &LiveServer, subject: &Value, member: &str) -> Vec<Value> {
    let (mut request, mut items) = (subject.clone(), Vec::new());
    loop {
        let page = server.post("/v1/exports", "-", &request);
        items.extend(page[member].as_array().into_iter().flatten().cloned());
        let Some(cursor) = page["next_cursor"].as_str() else { return items };
        request["cursor"] = cursor.into();
    }
}

#[test]
fn the_guest_that_a_person_was_is_exported_and_erased_with_them() {
    on_both_stores("", |server| {
        define(server, "receipt", &["email"]);
        let gus = json!({"email": "gus@example.com", "name": "Gus Guest"});
        let path = trigger(server, "invited", &[gus, json!({"id": "ann", "email": "ann@example.com"})]);
        go(server, "belfry:guest:gus@example.com");
        go(server, "ann");
        expect_notes(server, &[path], &["ann@example.com invited -", "gus@example.com invited Gus Guest"]);
        patch(server, "gus", &json!({"email": "gus@example.com"}));

        let subject = json!({"recipient": "gus"});
        assert_eq!(exported(server, &subject, "guests")[0]["name"], "Gus Guest");
        assert_eq!(exported(server, &subject, "notifications").len(), 1);
        let report = erase(server, &subject);
        assert_eq!(json!([report["notifications"], report["profiles"], report["left"]]), json!([1, 2, []]));
        let stored = server.get("/v1/recipients");
        assert_eq!(Vec::from_iter(stored["data"].as_array().unwrap().iter().map(|one| &one["id"])), ["ann"]);
        assert_eq!(["gus@example.com", "ann@example.com"].map(|address| found_at(server, address)), [0, 1]);
    });
}

#[test]
fn a_message_is_exported_and_erased_by_each_address_that_it_went_to() {
    on_both_stores("", |server| {
        send_to_both_addresses(server, "ann", ["old@example.com", "new@example.com"]);
        send(server, "other", &email("receipt", &json!({"email": "new@example.com"})));
        assert_eq!(
            exported(server, &json!({"recipient": "ann"}), "notifications")[0]["to"]["email"]["email"],
            "new@example.com"
        );
        let subject = json!({"addresses": ["old@example.com"]});
        assert_eq!(exported(server, &subject, "notifications").len(), 1);
        assert_eq!(erase(server, &subject)["notifications"], 1);
        // The message's later address does not widen the erasure.
        assert_eq!(["old@example.com", "new@example.com"].map(|address| found_at(server, address)), [0, 1]);
    });
}

#[test]
fn the_next_holder_of_an_address_is_left_and_listed() {
    on_both_stores("", |server| {
        patch(server, "cat", &json!({"email": "cat@example.com"}));
        patch(server, "dan", &json!({"email": "desk@example.com"}));
        for (key, to) in [("dan", json!({"recipient": "dan"})), ("nobody", json!({"email": "desk@example.com"}))] {
            send(server, key, &email("receipt", &to));
        }
        let subject = json!({"recipient": "cat", "addresses": ["desk@example.com"]});
        assert_eq!(exported(server, &subject, "notifications").len(), 1);
        let report = erase(server, &subject);
        assert_eq!(json!([report["notifications"], report["left"]]), json!([1, ["recipient dan"]]));
        assert_eq!(server.get("/v1/recipients/dan")["email"], "d…@example.com");
        assert_eq!(found_at(server, "desk@example.com"), 1);
    });
}

#[test]
fn the_events_of_an_erased_message_are_not_reported_as_lost() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config =
        format!("[transports.t]\nurl = '{}'\ncredentials_file = '{{dir}}/key'\n[sinks.o]\ntransport = 't'", stub.url);
    let server = LiveServer::start(runtime, &config, &[("key", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")]);
    let to = |id: &str| email("receipt", &json!({"recipient": id, "email": format!("{id}@example.com")}));
    // The publisher waits for this answer, so it reads the erased message's events only afterwards.
    send(&server, "first", &to("bob"));
    let held = stub.next_request();
    let mut waiting = to("ann");
    waiting["send_at"] = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1)).to_string().into();
    server.send("waiting", &waiting);
    assert_eq!(erase(&server, &json!({"recipient": "ann"}))["cancelled"], 1);
    held.respond(200, &json!({}));
    // The last event shows that the batch of the one before it has ended.
    for key in ["second", "third"] {
        let id = server.send(key, &to("bob"));
        for request in std::iter::repeat_with(|| stub.next_request()) {
            let is_last = request.json()["subject"] == id;
            request.respond(200, &json!({}));
            if is_last {
                break;
            }
        }
    }
    assert!(server.app().recorder.local_incidents().iter().all(|incident| incident.kind != IncidentKind::EventsLost));
}
