//! Filters, actions, withdrawal and settings.

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::{RedisServer, shared_cluster, unique_prefix};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{
    CONFIG, INBOX_PATH, TIMEOUT, concatenated_titles, inbox_request, open_stream, read_until_unread_count, redis_store,
    send_to_inbox,
};
use crate::regions::region_config;
use crate::server::LiveServer;

fn postgres_store(redis: &RedisServer, postgres: &PostgresServer) -> String {
    format!("{}history.url = '{}'\nhistory.records = true\n", redis_store(&redis.url()), postgres.url())
}

pub fn on_every_store(config: &str, test: impl Fn(&LiveServer)) {
    let redis = RedisServer::start_default();
    let postgres = PostgresServer::start();
    let cluster = format!("{}store.redis.prefix = '{}'\n", redis_store(&shared_cluster()), unique_prefix());
    for store in [None, Some(cluster), Some(postgres_store(&redis, &postgres))] {
        test(&LiveServer::start_with(Runtime::new().unwrap(), store.as_deref(), config, |_| ()));
    }
}

fn wait_for_titles(server: &LiveServer, inbox: &str, titles: &str) -> Value {
    wait_until(&format!("{inbox} shows {titles:?}"), TIMEOUT, || {
        Some(server.get(&format!("/v1/inbox/{inbox}"))).filter(|page| concatenated_titles(page) == titles)
    })
}

fn act(server: &LiveServer, action: &str, body: &Value) -> Value {
    server.call("POST", &format!("{INBOX_PATH}/{action}"), None, Some(body)).1
}

fn withdraw(server: &LiveServer, body: &Value) {
    assert_eq!(server.post("/v1/withdrawals", "", body)["done"], true);
}

/// Defines the workflow `note`, whose last step sends `title` to the inbox.
fn define_workflow(server: &LiveServer, mut steps: Vec<Value>, title: &str) {
    let files = json!({"meta.toml": "description = 'A note'\nchannels = ['inbox']\nlocale = 'en'\n",
        "push.json": json!({"title": title}).to_string()});
    let (_, draft) = server.call("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    assert!(!draft["version"].is_null(), "{draft}");
    server.post("/v1/templates/note/publish", "publish", &json!({"version": draft["version"]}));
    steps.push(json!({"name": "bell", "send": {"template": "note", "channels": ["inbox"]}}));
    server.put("/v1/workflows/note", &json!({"class": "receipt", "steps": steps}));
}

#[test]
fn messages_are_filtered_marked_snoozed_completed_deleted_and_evicted() {
    on_every_store(&CONFIG.replace("origins", "max_messages = 4\norigins"), |server| {
        server.put("/v1/brands/acme", &json!({"name": "Acme"}));
        let mut branded = inbox_request("a");
        branded["brand"] = "acme".into();
        branded["class"] = "receipt".into();
        branded["content"]["push"]["actions"] = json!([{"id": "approve", "title": "Approve"}]);
        server.wait_until_terminal(&server.send("a", &branded));
        for title in ["b", "c", "d"] {
            server.wait_until_terminal(&send_to_inbox(server, title));
        }
        for (filter, titles) in [
            ("brand=acme", "a"),
            ("brand=default", "dcb"),
            ("category=receipt", "a"),
            ("brand=acme&class=marketing", ""),
        ] {
            assert_eq!(wait_for_titles(server, &format!("ann?{filter}"), titles)["unread"], titles.len());
        }
        let page = server.get(INBOX_PATH);
        let [d, c, b, a] = [0, 1, 2, 3].map(|index| &page["data"][index]["id"]);
        let mut stream = open_stream(server, page["last_event_id"].as_str().unwrap());
        let mut next_events = || read_until_unread_count(server, &mut stream).0;
        assert_eq!(next_events(), "4");
        let tomorrow =
            page["data"][0]["created_at"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap() + 1_440 * TIMEOUT;
        for (action, body, events) in [
            ("mark-all", json!({"state": "read", "class": "marketing", "up_to": c}), "c read, b read, 2"),
            ("complete", json!({"id": a, "action": "approve"}), "a read, 1"),
            ("snooze", json!({"ids": [b, d], "until": tomorrow}), "snoozed, snoozed, 0"),
            ("snooze", json!({"ids": [b], "until": "2020-01-01T00:00:00Z"}), "b unread, 1"),
            ("delete", json!({"ids": [c]}), "deleted, 1"),
        ] {
            assert!(events.ends_with(&act(server, action, &body)["unread"].to_string()), "{action}");
            assert_eq!(next_events(), events);
        }
        for (action, body, pointer) in [
            ("complete", json!({"id": a, "action": "reject"}), "/action"),
            ("snooze", json!({"ids": [a], "until": tomorrow + 200_000 * TIMEOUT}), "/until"),
            ("mark-all", json!({"state": "read", "up_to": "0".repeat(24)}), "/up_to"),
        ] {
            assert_eq!(act(server, action, &body)["errors"][0]["pointer"], pointer);
        }
        assert_eq!(wait_for_titles(server, "ann", "ba")["data"][1]["completed_actions"], json!(["approve"]));
        wait_for_titles(server, "ann?snoozed=true", "d");
        let group = json!({"brand": "default", "class": "marketing", "category": "marketing",
            "unread": 1, "read": 0, "archived": 0, "snoozed": 1});
        assert_eq!(server.get("/v1/inbox/ann/counts?brand=default"), json!({"unread": 1, "groups": [group]}));
        for (title, events) in [("e", "e unread, 2"), ("f", "evicted, f unread, 3")] {
            send_to_inbox(server, title);
            assert_eq!(next_events(), events);
        }
    });
}

#[test]
fn slow_a_sender_withdraws_by_any_id_or_key_that_it_has() {
    on_every_store(CONFIG, |server| {
        define_workflow(server, Vec::new(), "n");
        let trigger = json!({"to": {"recipients": ["ann", "bob"]}, "actor": "cy", "cancel_key": "comment-7"});
        // Each trigger also shows that a withdrawn cancel key can be used again.
        for selector in ["cancel_key", "trigger", "idempotency_key", "notification"] {
            let id = server.post("/v1/workflows/note/trigger", selector, &trigger)["id"].take();
            let [page, _] = ["ann", "bob"].map(|inbox| wait_for_titles(server, inbox, "n"));
            let (body, left_for_bob) = match selector {
                "cancel_key" => (json!({"workflow": "note", "cancel_key": "comment-7"}), ""),
                "trigger" => (json!({"trigger": id}), ""),
                "idempotency_key" => (json!({"idempotency_key": selector}), ""),
                _ => (json!({"notification": page["data"][0]["notification"]}), "n"),
            };
            withdraw(server, &body);
            wait_for_titles(server, "ann", "");
            wait_for_titles(server, "bob", left_for_bob);
        }
        withdraw(server, &json!({"idempotency_key": "a"}));
        let blocked = server.wait_until_terminal(&send_to_inbox(server, "a"));
        assert!(blocked.to_string().contains("Cancelled: withdrawn."), "{blocked}");
        for title in ["b", "c"] {
            server.wait_until_terminal(&send_to_inbox(server, title));
        }
        withdraw(server, &json!({"idempotency_key": "b"}));
        assert_eq!(concatenated_titles(&server.get(INBOX_PATH)), "c");
        assert_eq!(server.call("POST", "/v1/withdrawals", None, Some(&json!({"cancel_key": "k"}))).0, 422);
    });
}

#[test]
fn slow_erasure_and_export_cover_a_recipients_and_an_actors_messages() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    server.wait_until_terminal(&send_to_inbox(&server, "a"));
    define_workflow(&server, vec![json!({"name": "collect", "batch": {"window": "1s"}})], "cy");
    server.post("/v1/workflows/note/trigger", "t", &json!({"to": {"recipients": ["ann"]}, "actor": "cy"}));
    wait_for_titles(&server, "ann", "cya");
    for (person, remaining) in [("cy", 1), ("ann", 0)] {
        wait_until("the erasure is done", TIMEOUT, || {
            (server.post("/v1/erasures", person, &json!({"recipient": person}))["done"] == true).then_some(())
        });
        let export = server.post("/v1/exports", "export", &json!({"recipient": "ann"}));
        assert_eq!(export["inbox"].as_array().unwrap().len(), remaining);
        assert_eq!(server.get(INBOX_PATH)["unread"], remaining);
    }
}

#[test]
fn the_starter_configuration_has_real_inboxes_in_test_and_staging() {
    let smtp = "[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'outbox'\n[environments.preview]\noutbox = true";
    let config = include_str!("../../../config/starter.toml.in").replace("{provider}", smtp);
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let request = json!({"class": "receipt", "to": {"recipient": "ann", "email": "ann@example.com"},
        "channels": ["email", "inbox"], "content": {"subject": "S", "text": "T", "push": {"title": "a"}}});
    for (environment, in_inbox) in [("test", 1), ("staging", 1), ("preview", 0)] {
        let key = server.post(
            "/v1/keys",
            environment,
            &json!({"name": environment, "environment": environment, "can": ["send", "read"]}),
        );
        let call = |method, path: &str, body| {
            server.call_with_api_key(key["key"].as_str().unwrap(), method, path, (Some("k"), body)).1
        };
        let path =
            format!("/v1/notifications/{}", call("POST", "/v1/notifications", Some(&request))["id"].as_str().unwrap());
        let deliveries = call("GET", &path, None)["deliveries"].take();
        let in_outbox = deliveries.as_array().unwrap().iter().filter(|delivery| delivery["provider"] == "outbox");
        assert_eq!(in_outbox.count(), 2 - in_inbox);
        wait_until("the message arrives", TIMEOUT, || {
            (call("GET", INBOX_PATH, None)["unread"] == in_inbox).then_some(())
        });
    }
    assert_eq!(server.get(INBOX_PATH)["unread"], 0);
}

#[test]
fn the_starter_configuration_keeps_escalation_steps_that_have_no_provider() {
    let escalation =
        "[classes.security.escalation]\nfirst = 'inbox'\nthen = [{ after = '1h', unless = 'seen', channel = 'email' }]";
    let starter = include_str!("../../../config/starter.toml.in").replace("{provider}", "") + escalation;
    let request = json!({"class": "security", "to": {"recipient": "ann", "email": "ann@example.com"},
        "content": {"subject": "S", "text": "T", "push": {"title": "a"}}});
    for (config, steps) in [(starter.replace("beside_inbox = true", ""), 1), (starter, 2)] {
        let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
        let notification = server.get(&format!("/v1/notifications/{}", server.send("k", &request)));
        assert_eq!(notification["deliveries"].as_array().unwrap().len(), steps);
    }
}

#[test]
fn a_tenant_that_has_moved_withdraws_here_and_is_sent_on_to_its_region() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    server.wait_until_terminal(&send_to_inbox(&server, "a"));
    let token = server.post("/v1/recipients/ann/token", "k", &json!({"can": ["inbox"]}))["token"].take();
    let regions = region_config("eu", "https://us.example.com", "tenants = { default = 'us' }");
    server.reload(&format!("{CONFIG}{regions}"));
    assert_eq!(server.call("POST", "/v1/withdrawals", None, Some(&json!({"idempotency_key": "a"}))).0, 421);
    assert_eq!(server.call_with_api_key(token.as_str().unwrap(), "GET", INBOX_PATH, (None, None)).1["unread"], 0);
}

#[test]
fn slow_deliveries_wait_for_the_history_database_without_using_attempts() {
    let redis = RedisServer::start_default();
    let mut postgres = PostgresServer::start();
    let server = LiveServer::start_with_store(Runtime::new().unwrap(), &postgres_store(&redis, &postgres), CONFIG);
    postgres.stop();
    let id = send_to_inbox(&server, "a");
    server.wait_for_deliveries(&id, "the delivery waits", |delivery| delivery["state"] == "deferred");
    assert_eq!(server.call("GET", INBOX_PATH, None, None).0, 503);
    server.wait_until_terminal(
        &server.send("sms", &json!({"class": "code", "to": {"phone": "+46701234567"}, "content": {"sms": "1"}})),
    );
    postgres.restart();
    assert_eq!(server.wait_until_terminal(&id)["deliveries"][0]["attempts"], 1);
    wait_for_titles(&server, "ann", "a");
}

#[test]
fn marking_all_as_read_wakes_a_waiting_run() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let send = json!({"name": "hello", "send": {"template": "welcome", "channels": ["inbox"]}});
    let wait = json!({"name": "read", "wait_for": {"condition": "steps.hello.seen", "timeout": "1d"}});
    let definition = json!({"class": "marketing", "steps": [send, wait]});
    let (status, stored) = server.call("PUT", "/v1/workflows/w", None, Some(&definition));
    assert_eq!(status, 201, "{stored}");
    let trigger = json!({"to": {"recipients": ["ann"]}});
    assert_eq!(server.call("POST", "/v1/workflows/w/trigger", Some("k"), Some(&trigger)).0, 202);
    let has_outcome =
        |outcome: &str| server.get("/v1/recipients/ann/runs")["data"][0]["steps"][1]["outcome"] == outcome;
    wait_until("the run waits for its message to be read", TIMEOUT, || {
        (has_outcome("waiting") && server.get(INBOX_PATH)["data"][0].is_object()).then_some(())
    });
    act(&server, "mark-all", &json!({"state": "read"}));
    wait_until("the wait ends", TIMEOUT, || has_outcome("matched").then_some(()));
}
