//! Digests, tested through the API of a complete server on both stores.

use std::fs;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use crate::server::LiveServer;

/// Returns a configuration with a class that batches digests for `window`.
fn digest_config(window: &str) -> String {
    format!(
        "[classes.activity]\nguarantee = \"at_least_once\"\ndigest_window = \"{window}\"\ndigest_max_items = 3\n\
         [channels.email]\nproviders = [\"pretend\"]\n[providers.pretend]\nkind = \"outbox\"\n\
         [templates]\npath = \"{{dir}}/templates\"\n"
    )
}

const TEMPLATE_TEXT: &str =
    "{% for item in items %}- {{ item.data.who }} on {{ item.data.on }}\n{% endfor %}{{ count }} in all\n";

const TEMPLATE_META: &str = "description = \"What others did.\"\nchannels = [\"email\"]\nlocale = \"en\"\n";

fn write_template(dir: &TempDir, text: &str) {
    let folder = dir.path().join("templates/activity");
    fs::create_dir_all(&folder).unwrap();
    let sample = r#"{"items":[{"at":"2027-01-15T08:00:00Z","data":{"who":"Bob","on":"Budget"}}],"count":1}"#;
    let files =
        [("meta.toml", TEMPLATE_META), ("subject.txt", "What is new"), ("text.txt", text), ("sample.json", sample)];
    for (name, text) in files {
        fs::write(folder.join(name), text).unwrap();
    }
}

fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

fn on_sqlite(test: impl Fn(LiveServer)) {
    test(LiveServer::start_with(runtime(), None, &digest_config("2s"), |dir| write_template(dir, TEMPLATE_TEXT)));
}

fn on_redis(test: impl Fn(LiveServer)) {
    let server = RedisServer::start(RedisOptions::default());
    let store = server.store_config();
    test(LiveServer::start_with(runtime(), Some(&store), &digest_config("2s"), |dir| {
        write_template(dir, TEMPLATE_TEXT)
    }));
}

/// Runs each test once on a fresh SQLite store and once on a fresh Redis store.
macro_rules! test_on_both_stores {
    ($($name:ident),+ $(,)?) => {
        mod in_a_file {
            $(#[test] fn $name() { super::on_sqlite(super::$name); })+
        }

        mod in_redis {
            $(#[test] fn $name() { super::on_redis(super::$name); })+
        }
    };
}

test_on_both_stores!(
    items_are_sent_as_one_digest_and_are_linked_both_ways,
    a_full_digest_is_sent_immediately_and_later_items_wait_for_the_next,
    addresses_keys_and_templates_get_separate_digests,
    groups_recipients_and_scheduled_items_get_separate_digests,
    a_cancellation_counts_an_item_whose_digest_was_sent,
    an_item_cancelled_in_time_is_left_out_of_the_digest,
    a_resent_item_is_delivered_outside_the_digest,
    pending_digest_items_survive_a_restart_that_disables_digests,
    an_invalid_digest_item_is_rejected_with_the_offending_field,
);

fn digest_item(author: &str) -> Value {
    json!({"class": "activity", "to": {"email": "ann@example.com"}, "template": "activity",
        "data": {"who": author, "on": "Budget"}})
}

fn outbox_texts(app: &LiveServer, to: &str) -> Vec<String> {
    let outbox = app.get(&format!("/v1/outbox?to={to}"));
    let mut texts: Vec<String> = outbox["messages"]
        .as_array()
        .unwrap()
        .iter()
        .map(|message| message["message"]["text"].as_str().unwrap().to_owned())
        .collect();
    texts.sort();
    texts
}

fn get_notification(app: &LiveServer, id: &str) -> Value {
    app.get(&format!("/v1/notifications/{id}"))
}

/// Returns the id of the digest that an item was merged into.
fn merged_digest_id(app: &LiveServer, item: &Value) -> String {
    item["deliveries"][0]["folded_into"].as_str().unwrap_or_else(|| panic!("{} {item}", app.metrics())).to_owned()
}

fn items_are_sent_as_one_digest_and_are_linked_both_ways(app: LiveServer) {
    let first_item = digest_item("Bob");
    let (status, response) = app.call("POST", "/v1/notifications", Some("1"), Some(&first_item));
    assert_eq!((status, &response["state"]), (202, &json!("deferred")));
    let reason = "Waiting to be batched with similar notifications into one digest.";
    assert_eq!(response["deliveries"][0]["reason"], reason);
    let id = response["id"].as_str().unwrap().to_owned();
    let second_id = app.send("2", &digest_item("Eve"));
    // A duplicate is recognised both while the item waits and after it is merged.
    assert_eq!(app.call("POST", "/v1/notifications", Some("1"), Some(&first_item)), (202, response.clone()));
    let merged_item = app.wait_until_terminal(&id);
    assert_eq!(app.call("POST", "/v1/notifications", Some("1"), Some(&first_item)), (202, response));
    assert_eq!((&merged_item["state"], &merged_item["repeats"]), (&json!("cancelled"), &json!(1)));
    let digest_id = merged_digest_id(&app, &merged_item);
    assert_eq!((&merged_item["display_state"], &merged_item["in_digests"]), (&json!("in_digest"), &json!([digest_id])));
    assert_eq!(merged_item["deliveries"][0]["display_state"], "in_digest");
    let reason = format!("Merged into the digest {digest_id} instead of being sent individually.");
    assert_eq!(merged_item["deliveries"][0]["reason"], reason);
    let timeline = merged_item["deliveries"][0]["timeline"].as_array().unwrap();
    assert!(
        timeline.iter().any(|entry| entry["what"] == "folded" && entry["into"] == json!(digest_id)),
        "{timeline:?}"
    );
    let response = app.wait_until_terminal(&digest_id);
    assert_eq!((&response["state"], &response["class"]), (&json!("accepted"), &json!("activity")));
    assert_eq!(response["gathered"], json!([id, second_id]));
    assert_eq!(outbox_texts(&app, "ann@example.com"), ["- Bob on Budget\n- Eve on Budget\n2 in all\n"]);
    let metrics = app.metrics();
    assert!(metrics.contains("belfry_digest_items_total{class=\"activity\"} 2"), "{metrics}");
}

fn a_full_digest_is_sent_immediately_and_later_items_wait_for_the_next(app: LiveServer) {
    let ids: Vec<String> = ["a", "b", "c", "d"].map(|author| app.send(author, &digest_item(author))).into();
    let digest_ids: Vec<String> = ids.iter().map(|id| merged_digest_id(&app, &app.wait_until_terminal(id))).collect();
    assert!(
        digest_ids[..3].iter().all(|digest| *digest == digest_ids[0]) && digest_ids[3] != digest_ids[0],
        "{digest_ids:?}"
    );
    digest_ids.iter().for_each(|id| drop(app.wait_until_terminal(id)));
    let full_digest_text = "- a on Budget\n- b on Budget\n- c on Budget\n3 in all\n";
    assert_eq!(outbox_texts(&app, "ann@example.com"), [full_digest_text, "- d on Budget\n1 in all\n"]);
}

fn addresses_keys_and_templates_get_separate_digests(app: LiveServer) {
    let send_with = |key: &str, overrides: Value| {
        let mut body = digest_item(key);
        body.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
        app.send(key, &body)
    };
    let ids = [
        send_with("1", json!({})),
        send_with("2", json!({"to": {"email": "Ann <ANN@example.com>"}})),
        send_with("3", json!({"to": {"email": "eve@example.com"}})),
        send_with("4", json!({"digest": "comments"})),
        send_with("5", json!({"digest": "comments"})),
        send_with("6", json!({"digest": "likes"})),
    ];
    let digest_ids: Vec<String> = ids.iter().map(|id| merged_digest_id(&app, &app.wait_until_terminal(id))).collect();
    let share_digest = |first: usize, second: usize| digest_ids[first] == digest_ids[second];
    // Different spellings of one address share a digest.
    assert!(
        share_digest(0, 1) && !share_digest(0, 2) && !share_digest(0, 3) && share_digest(3, 4) && !share_digest(4, 5),
        "{digest_ids:?}"
    );
    assert_eq!(get_notification(&app, &digest_ids[3])["digest"], "comments");
}

fn an_item_cancelled_in_time_is_left_out_of_the_digest(app: LiveServer) {
    let (kept_id, cancelled_id) = (app.send("stays", &digest_item("Bob")), app.send("goes", &digest_item("Eve")));
    let path = format!("/v1/notifications/{cancelled_id}/cancel");
    let (status, response) = app.call("POST", &path, None, Some(&json!({"why": "she took it back"})));
    assert_eq!((status, &response["notification"]["state"]), (200, &json!("cancelled")), "{response}");
    let digest_id = merged_digest_id(&app, &app.wait_until_terminal(&kept_id));
    app.wait_until_terminal(&digest_id);
    assert_eq!(get_notification(&app, &digest_id)["gathered"], json!([kept_id]));
    assert_eq!(get_notification(&app, &cancelled_id)["deliveries"][0]["reason"], "Cancelled: she took it back.");
    assert_eq!(outbox_texts(&app, "ann@example.com"), ["- Bob on Budget\n1 in all\n"]);
}

fn a_resent_item_is_delivered_outside_the_digest(app: LiveServer) {
    let id = app.send("1", &digest_item("Bob"));
    app.send("2", &digest_item("Eve"));
    let merged_item = app.wait_until_terminal(&id);
    let delivery_id = merged_item["deliveries"][0]["id"].as_str().unwrap();
    let path = format!("/v1/deliveries/{delivery_id}/send-again");
    let (status, response) = app.call("POST", &path, Some("again"), Some(&json!({"after_send": 1})));
    assert_eq!(status, 200, "{response}");
    assert_eq!(app.wait_until_terminal(&id)["state"], "accepted");
    app.wait_until_terminal(&digest_id_from_timeline(&merged_item));
    let expected = ["- Bob on Budget\n- Eve on Budget\n2 in all\n", "- Bob on Budget\n1 in all\n"];
    assert_eq!(outbox_texts(&app, "ann@example.com"), expected);
}

fn digest_id_from_timeline(item: &Value) -> String {
    let entries = item["deliveries"][0]["timeline"].as_array().unwrap();
    entries.iter().find_map(|entry| entry["into"].as_str()).unwrap().to_owned()
}

fn pending_digest_items_survive_a_restart_that_disables_digests(mut app: LiveServer) {
    let ids = [app.send("1", &digest_item("Bob")), app.send("2", &digest_item("Eve"))];
    app.restart(&digest_config("2s").replace("digest_window = \"2s\"\ndigest_max_items = 3\n", ""));
    for id in &ids {
        app.wait_until_terminal(id);
    }
    let digest_ids = ids.map(|id| merged_digest_id(&app, &get_notification(&app, &id)));
    assert_eq!(digest_ids[0], digest_ids[1]);
    app.wait_until_terminal(&digest_ids[0]);
    // With digests disabled, a new notification is sent individually and its template gets the data unchanged.
    let standalone_request = json!({"class": "activity", "to": {"email": "ann@example.com"}, "template": "activity",
        "data": {"items": [], "count": 0}});
    assert_eq!(app.wait_until_terminal(&app.send("3", &standalone_request))["state"], "accepted");
    let expected = ["- Bob on Budget\n- Eve on Budget\n2 in all\n", "0 in all\n"];
    assert_eq!(outbox_texts(&app, "ann@example.com"), expected);
}

fn an_invalid_digest_item_is_rejected_with_the_offending_field(app: LiveServer) {
    let error_pointers = |overrides: Value| {
        let mut body = digest_item("Bob");
        body.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
        let (status, response) = app.call("POST", "/v1/notifications", Some("refused"), Some(&body));
        assert_eq!(status, 422, "{response}");
        let pointers =
            response["errors"].as_array().unwrap().iter().map(|error| error["pointer"].as_str().unwrap().to_owned());
        pointers.collect::<Vec<_>>()
    };
    assert_eq!(error_pointers(json!({"data": {"who": "Bob"}})), ["/data"]);
    assert_eq!(error_pointers(json!({"collapse": "x"})), ["/collapse"]);
    assert_eq!(error_pointers(json!({"content": {"from": "a@example.com"}})), ["/content"]);
    assert_eq!(error_pointers(json!({"data": {"who": "x".repeat(70_000), "on": "y"}})), ["/data"]);
    assert_eq!(error_pointers(json!({"digest": ""})), ["/digest"]);
    let non_digest_request = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "digest": "x",
        "content": {"subject": "S", "text": "T"}});
    let (status, response) = app.call("POST", "/v1/notifications", Some("elsewhere"), Some(&non_digest_request));
    assert_eq!((status, &response["errors"][0]["pointer"]), (422, &json!("/digest")), "{response}");
    let detail = response["errors"][0]["detail"].as_str().unwrap();
    assert_eq!(detail, "is allowed only in a digest class; receipt is not one");
}

fn groups_recipients_and_scheduled_items_get_separate_digests(app: LiveServer) {
    let send_with = |field: &str, value: Value| {
        let mut body = digest_item(field);
        body[field] = value;
        app.send(field, &body)
    };
    let scheduled_id =
        send_with("send_at", json!((jiff::Timestamp::now() + jiff::SignedDuration::from_hours(48)).to_string()));
    let named_recipient_id = send_with("to", json!({"email": "ann@example.com", "recipient": "ann"}));
    for id in [app.send("plain", &digest_item("Bob")), send_with("group", json!("launch")), named_recipient_id] {
        assert_eq!(
            get_notification(&app, &merged_digest_id(&app, &app.wait_until_terminal(&id)))["gathered"],
            json!([id])
        );
    }
    assert_eq!(get_notification(&app, &scheduled_id)["deliveries"][0].get("folded_into"), None);
}

fn a_cancellation_counts_an_item_whose_digest_was_sent(app: LiveServer) {
    let mut item = digest_item("Bob");
    item["reference"] = json!("comment-1");
    app.wait_until_terminal(&merged_digest_id(&app, &app.wait_until_terminal(&app.send("1", &item))));
    let request = json!({"filter": {"reference": "comment-1"}, "dry_run": true});
    let (_, response) = app.call("POST", "/v1/cancellations", None, Some(&request));
    assert_eq!((&response["notifications"], &response["out"]), (&json!(1), &json!(1)), "{response}");
}

#[test]
fn slow_a_digest_that_needs_several_passes_to_split_still_completes() {
    const ITEM_COUNT: usize = 70;
    let config = digest_config("1h").replace("digest_max_items = 3", &format!("digest_max_items = {ITEM_COUNT}"));
    // The template fails to render for two or more items, so the digest is split into one message per item.
    let app = LiveServer::start_with(runtime(), None, &config, |dir| write_template(dir, "{{ ['', 'one'][count] }}"));
    let ids: Vec<String> = (0..ITEM_COUNT).map(|number| app.send(&number.to_string(), &digest_item("Bob"))).collect();
    for id in ids {
        assert_eq!(
            get_notification(&app, &merged_digest_id(&app, &app.wait_until_terminal(&id)))["gathered"],
            json!([id])
        );
    }
}

#[test]
fn a_digest_has_one_category_and_obeys_its_opt_outs() {
    let app = LiveServer::start_with(runtime(), None, &digest_config("1h"), |dir| write_template(dir, TEMPLATE_TEXT));
    let pause = app.post("/v1/pauses", "pause", &json!({"what": "class", "name": "activity"}));
    let mut ids = Vec::new();
    for (index, category) in ["mentions", "comments"].repeat(3).into_iter().enumerate() {
        app.put(&format!("/v1/categories/{category}"), &json!({"class": "activity"}));
        let mut item = digest_item(category);
        item["category"] = json!(category);
        ids.push(app.send(&index.to_string(), &item));
    }
    let digests = [0, 1].map(|index| merged_digest_id(&app, &app.wait_until_terminal(&ids[index])));
    app.put("/v1/categories/comments", &json!({"class": "activity", "defaults": {"email": false}}));
    app.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    assert_eq!(digests.map(|id| app.wait_until_terminal(&id)["state"].clone()), ["accepted", "suppressed"]);
    assert_eq!(outbox_texts(&app, "ann@example.com"), ["- mentions on Budget\n".repeat(3) + "3 in all\n"]);
}
