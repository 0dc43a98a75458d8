//! Which destinations a message reaches.

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{ANN, TIMEOUT, column, config, delete, start, to_ann, url};
use crate::server::{LiveServer, on_both_stores};
use crate::sms::expect_final_state;

fn add_chat(server: &LiveServer, stub: &HttpStub, id: &str, name: &str) {
    server.put(&format!("{ANN}/{id}"), &json!({"chat": url(stub, name)}));
}

/// Sends a notification that waits until `change` is made.
fn send_before(server: &LiveServer, key: &str, request: &Value, change: impl FnOnce()) -> String {
    let pause = server.post("/v1/pauses", key, &json!({"what": "class", "name": "marketing"}));
    let id = server.send(key, request);
    change();
    delete(server, &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()));
    id
}

/// Accepts one call for each of the URLs with these sorted names, and returns their bodies.
#[track_caller]
fn expect_calls(stub: &HttpStub, names: &[&str]) -> String {
    let mut called = Vec::new();
    let mut bodies = String::new();
    for _ in names {
        let request = stub.next_request();
        called.push(request.request_line.replace("POST /s3cret/", ""));
        bodies += &request.body;
        request.respond_with(200, &[], "ok");
    }
    called.sort();
    assert_eq!(called, names);
    bodies
}

#[test]
fn each_destination_of_the_brand_is_called_once_and_no_url_is_stored_in_plain_text() {
    let (mut server, stub) = start("");
    for name in ["crm", "gone"] {
        server.put(&format!("/v1/endpoints/{name}"), &json!({"url": url(&stub, name)}));
        server.put(&format!("{ANN}/{name}"), &json!({"endpoint": name}));
    }
    delete(&server, "/v1/endpoints/gone");
    server.put(&format!("{ANN}/hook"), &json!({"webhook": url(&stub, "hook")}));
    add_chat(&server, &stub, "all", "all");
    add_chat(&server, &stub, "copy", "all");
    for brand in ["north", "south"] {
        server.put(&format!("{ANN}/{brand}"), &json!({"brand": brand, "chat": url(&stub, brand)}));
    }
    let mut request = to_ann(&["chat", "webhook"]);
    request["brand"] = "north".into();
    let id = server.send("1", &request);
    expect_calls(&stub, &["all", "crm", "hook", "north"]);
    let deliveries = server.wait_until_terminal(&id)["deliveries"].take();
    assert_eq!(
        column(&deliveries, "slot"),
        ["chat#all", "chat#north", "endpoint:crm#crm", "endpoint:gone#gone", "webhook#hook"]
    );
    assert_eq!(column(&deliveries, "state"), ["accepted", "accepted", "accepted", "suppressed", "accepted"]);

    let export = server.post("/v1/exports", "-", &json!({"recipient": "ann"}));
    assert_eq!(column(&export["destinations"], "id").len(), 7);
    assert!(!format!("{export}{}", server.get(ANN)).contains("s3cret"));
    delete(&server, "/v1/recipients/ann");
    assert_eq!(server.get(ANN)["data"], json!([]));
    assert_eq!(server.post("/v1/notifications", "1", &request)["id"], id);
    assert_eq!(server.call("POST", "/v1/notifications", Some("2"), Some(&request)).0, 422);
    server.stop();
    stub.assert_no_requests();
    let bytes =
        ["belfry.db", "belfry.db-wal"].map(|name| std::fs::read(server.dir.path().join(name)).unwrap_or_default());
    let stored = String::from_utf8_lossy(&bytes.concat()).into_owned();
    assert!(stored.contains("destination:ann/north") && !stored.contains("s3cret"));
}

#[test]
fn slow_a_waiting_delivery_follows_a_rotated_url_and_ends_with_a_deleted_one() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    on_both_stores(&config(&stub), |server| {
        add_chat(server, &stub, "deleted", "deleted");
        add_chat(server, &stub, "rotated", "old");
        let id = send_before(server, "1", &to_ann(&["chat"]), || {
            delete(server, &format!("{ANN}/deleted"));
            add_chat(server, &stub, "rotated", "new");
        });
        expect_calls(&stub, &["new"]);
        assert!(expect_final_state(server, &id, "suppressed").to_string().contains("destination was deleted"));

        // A call that may have arrived is not repeated at another URL.
        let mut request = to_ann(&["chat"]);
        request["class"] = "security".into();
        let id = server.send("2", &request);
        let call = stub.next_request();
        add_chat(server, &stub, "rotated", "newest");
        call.respond_with(500, &[], "");
        expect_final_state(server, &id, "suppressed");
        stub.assert_no_requests();
    });
}

#[test]
fn workflows_topics_broadcasts_and_digests_reach_a_chat() {
    let (server, stub) = start(
        "[classes.activity]\nguarantee = 'at_least_once'\nchannels = ['email', 'chat']\n\
        digest_window = '1h'\ndigest_max_items = 2\n",
    );
    add_chat(&server, &stub, "team", "team");
    server.put("/v1/recipients/bob", &json!({"name": "Bob"}));
    let steps = json!([{"name": "post", "send": {"template": "welcome", "channels": ["chat"]}}]);
    server.put("/v1/workflows/greet", &json!({"class": "receipt", "steps": steps}));
    let trigger = json!({"to": {"recipients": ["ann", "bob"]}, "data": {"sender": "Acme", "name": "Zoe"}});
    let play = server.post("/v1/workflows/greet/play", "-", &json!({"scenario": {"events": [{"trigger": trigger}]}}));
    assert_eq!(column(&play["messages"][0]["previews"], "channel"), ["chat"]);
    server.post("/v1/workflows/greet/trigger", "1", &trigger);
    assert!(expect_calls(&stub, &["team"]).contains("Zoe"));
    wait_until("the run says why it sent nothing", TIMEOUT, || {
        let runs = server.get("/v1/recipients/bob/runs");
        let run = server.get(&format!("/v1/runs/{}", runs["data"][0]["id"].as_str()?));
        run.to_string().contains("the recipient has no chat destination").then_some(())
    });

    server.post("/v1/topics/news/subscribers", "-", &json!({"add": ["ann"]}));
    // The content has no webhook body, which must not cost her the chat message.
    server.put(&format!("{ANN}/hook"), &json!({"webhook": url(&stub, "hook")}));
    let content = json!({"subject": "News", "text": "Topic"});
    let request = json!({"class": "marketing", "channels": ["email", "chat", "webhook"], "content": content});
    server.post("/v1/topics/news/notifications", "2", &request);
    assert!(expect_calls(&stub, &["team"]).contains("Topic"));

    let notification = json!({"class": "marketing", "channels": ["chat"], "content": {"text": "Sale"}});
    let broadcast = server.post("/v1/broadcasts", "3", &json!({"name": "sale", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    server.put(&format!("{path}/audience"), &json!({"recipients": {}}));
    server.post(&format!("{path}/start"), "-", &json!({}));
    assert!(expect_calls(&stub, &["team"]).contains("Sale"));

    // A digest outlives a rotation, but the id's next holder starts a new one.
    for title in ["Deleted", "First", "Second"] {
        add_chat(&server, &stub, "team", title);
        let data = json!({"title": title});
        server
            .send(title, &json!({"class": "activity", "to": {"recipient": "ann"}, "template": "digest", "data": data}));
        if title == "Deleted" {
            delete(&server, &format!("{ANN}/team"));
        }
    }
    let digest = expect_calls(&stub, &["Second"]);
    assert!(digest.contains("First") && digest.contains("Second"), "{digest}");
}

#[test]
fn preferences_and_caps_apply_and_an_address_in_the_request_wins() {
    let (server, stub) = start(
        "[caps.one]\nper = 'address'\nlimit = 1\nwindow = '1d'\non_limit = 'suppress'\n\
        [classes.marketing]\ncaps = ['one']\n",
    );
    add_chat(&server, &stub, "team", "team");
    let mut request = to_ann(&["chat"]);
    server.put("/v1/preferences/ann", &json!({"every": {"chat": false}}));
    expect_final_state(&server, &server.send("off", &request), "suppressed");
    delete(&server, "/v1/preferences/ann");
    let id = server.send("on", &request);
    expect_calls(&stub, &["team"]);
    expect_final_state(&server, &id, "accepted");
    expect_final_state(&server, &server.send("capped", &request), "suppressed");

    request["to"]["chat"] = url(&stub, "other").into();
    let id = server.send("direct", &request);
    expect_calls(&stub, &["other"]);
    assert_eq!(column(&server.wait_until_terminal(&id)["deliveries"], "slot"), ["chat"]);
}

#[test]
fn a_rotation_neither_doubles_a_message_nor_defeats_collapse() {
    let (server, stub) = start("");
    let mut request = to_ann(&["chat"]);
    let check = |key: &str, request: &Value, change: &dyn Fn(), called: &str, states: [&str; 2]| {
        ["x", "y"].into_iter().for_each(|id| add_chat(&server, &stub, id, id));
        let id = send_before(&server, key, request, change);
        expect_calls(&stub, &[called]);
        assert_eq!(column(&server.wait_until_terminal(&id)["deliveries"], "state"), states);
    };
    let take_over = || {
        delete(&server, &format!("{ANN}/y"));
        add_chat(&server, &stub, "x", "y");
    };
    check("1", &request, &take_over, "y", ["suppressed", "accepted"]);
    let merge = || ["x", "y"].into_iter().for_each(|id| add_chat(&server, &stub, id, "z"));
    check("2", &request, &merge, "z", ["accepted", "suppressed"]);

    request["collapse"] = "order".into();
    let mut newer = request.clone();
    request["version"] = 1.into();
    newer["version"] = 2.into();
    let supersede = || {
        delete(&server, &format!("{ANN}/y"));
        add_chat(&server, &stub, "x", "z");
        server.send("4", &newer);
    };
    check("3", &request, &supersede, "z", ["superseded", "suppressed"]);
}

#[test]
fn nothing_reaches_another_host_or_the_next_holder_of_a_deleted_id() {
    let (server, stub) = start("");
    let other_host = HttpStub::start(&server.runtime);
    let register = || server.put("/v1/endpoints/crm", &json!({"url": url(&stub, "crm")}));
    register();
    server.put(&format!("{ANN}/crm"), &json!({"endpoint": "crm"}));
    delete(&server, "/v1/endpoints/crm");
    server.put(&format!("{ANN}/hook"), &json!({"webhook": url(&stub, "hook")}));
    let branded = json!({"brand": "south", "chat": url(&stub, "south")});
    server.put(&format!("{ANN}/south"), &branded);
    add_chat(&server, &stub, "team", "old");
    let mut request = to_ann(&["chat", "webhook"]);
    request["brand"] = "south".into();
    let id = send_before(&server, "1", &request, || {
        register();
        server.put(&format!("{ANN}/hook"), &json!({"webhook": url(&other_host, "hook")}));
        delete(&server, &format!("{ANN}/team"));
        add_chat(&server, &stub, "team", "new");
        delete(&server, "/v1/brands/south");
        server.put("/v1/brands/south", &json!({"name": "Another customer"}));
    });
    assert_eq!(column(&server.wait_until_terminal(&id)["deliveries"], "state"), ["suppressed"; 4]);

    request["channels"] = json!(["chat"]);
    let id = server.send("2", &request);
    expect_calls(&stub, &["new"]);
    assert_eq!(column(&server.wait_until_terminal(&id)["deliveries"], "slot"), ["chat#team"]);
    server.put(&format!("{ANN}/south"), &branded);
    server.send("3", &request);
    expect_calls(&stub, &["new", "south"]);
}
