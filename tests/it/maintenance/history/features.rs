//! Tests that event sinks, digests and erasures still reach finished records that have moved to Postgres.

use std::fs;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::ports::closed_address;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{Installation, TIMEOUT, email_to, id_of, path_of};

#[test]
fn a_sink_gets_the_events_of_a_record_that_moved_before_they_were_published() {
    let mut app = Installation::start();
    fs::write(app.server.dir.path().join("key"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    let [failing_stub, working_stub] = [(); 2].map(|()| HttpStub::start(&app.server.runtime));
    let sink_config = |url: &str| {
        format!(
            "[transports.t]\nurl = '{url}'\ncredentials_file = '{{dir}}/key'\n[sinks.o]\ntransport = 't'\n\
             states = ['failed']\n"
        )
    };
    app.server.restart(&sink_config(&failing_stub.url));
    let failed_record = app.send("failed", &email_to("ann", "+sim-permanent"));
    let event = failing_stub.next_request().json();
    assert_eq!(event["subject"], failed_record["id"]);
    // Drop the stub, so that later attempts fail at once and do not delay a restart.
    drop(failing_stub);
    app.enable_history(&sink_config(&format!("http://{}", closed_address())));
    app.wait_until_all_moved();

    app.server.restart(&sink_config(&working_stub.url));
    wait_until("a node without history reports the sink's problem", TIMEOUT, || {
        app.server
            .metrics()
            .lines()
            .any(|line| line.starts_with("belfry_sink_healthy") && line.ends_with(" 0"))
            .then_some(())
    });
    app.enable_history(&sink_config(&working_stub.url));
    let request = working_stub.next_request();
    assert_eq!(request.json(), event);
    request.respond(200, &json!({}));
}

#[test]
fn smoke_a_digest_is_sent_although_an_item_has_moved_and_stays_linked_to_its_items() {
    let mut app = Installation::start();
    app.enable_history("[classes.activity]\nguarantee = 'at_least_once'\ndigest_window = '1h'\ndigest_max_items = 3\n");
    let server = &app.server;
    app.publish_template("activity", "{% for item in items %}{{ item.data.who }};{% endfor %}");
    let item_request = |name: &str| -> Value {
        json!({"class": "activity", "to": {"email": "ann@example.com"}, "template": "activity", "data": {"who": name}})
    };
    let cancelled_item = server.post("/v1/notifications", "a", &item_request("a"));
    server.post(&format!("{}/cancel", path_of(&cancelled_item)), "cancel", &json!({"why": "a mistake"}));
    app.wait_until_all_moved();
    // A duplicate does not count as a digest item, so two more items fill the digest.
    assert_eq!(app.full_response("a", &item_request("a")), cancelled_item);
    let responses = ["b", "c"].map(|name| server.post("/v1/notifications", name, &item_request(name)));

    let message = wait_until("the digest is sent", TIMEOUT, || app.outbox().pop());
    assert_eq!(message["message"]["text"], "b;c;\n");
    app.wait_until_all_moved();
    let digest = server.get(&format!("/v1/notifications/{}", message["notification"].as_str().unwrap()));
    assert_eq!(digest["gathered"], json!(responses.each_ref().map(id_of)));
    assert_eq!(server.get(&path_of(&responses[0]))["in_digests"], json!([digest["id"]]));
    assert_eq!(app.full_response("b", &item_request("b")), responses[0]);
}

#[test]
fn smoke_an_erased_actor_is_gone_from_postgres_and_from_other_peoples_exports() {
    let mut app = Installation::start();
    app.enable_history("");
    let server = &app.server;
    server.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    let steps = json!([{"name": "gather", "batch": {"window": "1h", "max_items": 2}},
        {"name": "mail", "send": {"channels": ["email"], "template": "digest"}}]);
    let definition = json!({"class": "transactional", "steps": steps});
    server.put("/v1/workflows/comment/draft", &json!({"definition": definition}));
    let revision = server.get("/v1/workflows/comment/draft")["revision"].take();
    server.post("/v1/workflows/comment/publish", "publish", &json!({"revision": revision}));
    for action in ["create", "unchanged"] {
        let promotion = server.post("/v1/promotions", action, &json!({"from": "live", "to": "test"}));
        assert_eq!(promotion["changes"][0]["action"], action, "{promotion}");
    }
    for (index, actor) in ["bertil", "cecilia"].into_iter().enumerate() {
        let trigger = json!({"to": {"recipients": ["ann"]}, "actor": actor, "data": {"title": "Plan"}});
        for item in 0..2 {
            server.post("/v1/workflows/comment/trigger", &format!("{actor}{item}"), &trigger);
        }
        wait_until("the batch is sent", TIMEOUT, || (app.outbox().len() > index).then_some(()));
    }
    let assert_stored = |app: &Installation, actors: [bool; 2], content_count: &str| {
        assert_eq!(app.postgres.sql("SELECT count(*) FROM belfry_contents").trim(), content_count);
        let export = app.server.post("/v1/exports", "export", &json!({"recipient": "ann"}));
        assert_eq!(export["notifications"].as_array().unwrap().len(), 2);
        assert_eq!(["bertil", "cecilia"].map(|actor| export.to_string().contains(actor)), actors);
    };
    app.wait_until_all_moved();
    assert_stored(&app, [true, true], "2");

    assert_eq!(app.erase("bertil").1["left"], json!([]));
    assert_stored(&app, [false, true], "1");
    app.wait_until_all_moved();
    assert_stored(&app, [false, true], "1");

    // Without a move, the erasure itself removes it, even if it was interrupted between the two stores.
    app.server.restart(&format!("[history]\nurl = '{}'\nmove_after = '1h'\n", app.postgres.url()));
    app.postgres.sql("ALTER TABLE belfry_records ADD CONSTRAINT interrupt CHECK (false) NOT VALID");
    let erase_step = || app.server.call("POST", "/v1/erasures", None, Some(&json!({"recipient": "cecilia"}))).0;
    wait_until("the erasure fails", TIMEOUT, || (erase_step() != 200).then_some(()));
    app.postgres.sql("ALTER TABLE belfry_records DROP CONSTRAINT interrupt");
    assert_eq!(app.erase("cecilia").1["left"], json!([]));
    assert_stored(&app, [false, false], "0");
}

#[test]
fn smoke_moved_records_are_deflated() {
    let mut app = Installation::start();
    let request = email_to("ann", "");
    let record = app.send("sent", &request);
    app.enable_history("");
    app.wait_until_all_moved();
    assert_eq!(app.server.get(&path_of(&record)), record);
    let stored_format = || app.postgres.sql("SELECT get_byte(body, 0) FROM belfry_records");
    assert_eq!(stored_format(), "2");
    // A duplicate rewrites the record.
    app.full_response("sent", &request);
    assert_eq!(stored_format(), "2");
}
