//! In-app inboxes, tested through the API of a full server and in a browser.

pub mod operations;
mod push;
mod workspaces;

use std::time::Duration;

use belfry_test_support::programs::{node, stdout_of};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::escalation::final_states;
use crate::server::{LiveServer, on_both_stores, on_two_nodes};

const CONFIG: &str = "[channels.sms]\nproviders = ['outbox']\n[channels.inbox]\nproviders = ['p']\n[providers.p]\nkind = 'inbox'\norigins = ['https://app.example.com']\n\
    [classes.security.escalation]\nfirst = 'inbox'\nthen = [{ after = '1h', unless = 'seen', channel = 'sms' }]\n";
const INBOX_PATH: &str = "/v1/inbox/ann";
const TIMEOUT: Duration = Duration::from_secs(60);

fn redis_store(url: &str) -> String {
    format!("store.kind = 'redis'\nstore.redis.url = '{url}'\nstore.redis.allow_snapshots = true\n")
}

fn inbox_request(title: &str) -> Value {
    json!({"class": "marketing", "to": {"recipient": "ann"}, "channels": ["inbox"], "content": {"push": {"title": title}}})
}

fn send_to_inbox(server: &LiveServer, title: &str) -> String {
    server.send(title, &inbox_request(title))
}

fn concatenated_titles(page: &Value) -> String {
    page["data"].as_array().unwrap().iter().map(|message| message["content"]["title"].as_str().unwrap()).collect()
}

fn set_state(server: &LiveServer, message: &Value, state: &str) {
    server.put(&format!("{INBOX_PATH}/state"), &json!({"ids": [message["id"]], "state": state}));
}

fn open_stream(server: &LiveServer, last_event_id: &str) -> reqwest::Response {
    let request = server
        .request("GET", &format!("{INBOX_PATH}/stream"))
        .header("last-event-id", last_event_id)
        .header("accept", "text/event-stream");
    server.runtime.block_on(async { request.timeout(TIMEOUT).send().await.unwrap() })
}

/// Reads the stream up to the next unread count. Returns (summary, last event id). The summary lists each message's
/// title and state, or why it was removed, and then the count, such as `a unread, 1`.
fn read_until_unread_count(server: &LiveServer, stream: &mut reqwest::Response) -> (String, String) {
    let mut stream_text = String::new();
    while !(stream_text.contains("event: unread") && stream_text.ends_with("\n\n")) {
        stream_text.push_str(std::str::from_utf8(&server.runtime.block_on(stream.chunk()).unwrap().unwrap()).unwrap());
    }
    let field_values = |name| stream_text.lines().filter_map(move |line| line.strip_prefix(name));
    let summary =
        field_values("data: ").map(|payload| serde_json::from_str::<Value>(payload).unwrap()).map(|payload| {
            match payload["state"].as_str() {
                Some(state) => format!("{} {state}, ", payload["content"]["title"].as_str().unwrap()),
                None if payload["unread"].is_number() => payload["unread"].to_string(),
                None => format!("{}, ", payload["reason"].as_str().unwrap_or("reset")),
            }
        });
    (summary.collect(), field_values("id: ").next_back().unwrap().to_owned())
}

#[test]
fn setting_states_updates_the_unread_count() {
    on_both_stores(CONFIG, |server| {
        for title in ["a", "b", "c", "a"] {
            server.wait_until_terminal(&send_to_inbox(server, title));
        }
        let first_page = server.get(&format!("{INBOX_PATH}?limit=2"));
        let second_page = server.get(&format!("{INBOX_PATH}?cursor={}", first_page["next_cursor"].as_str().unwrap()));
        assert_eq!([concatenated_titles(&first_page), concatenated_titles(&second_page)], ["cb", "a"]);
        for (state, expected_titles, expected_unread_count) in
            [("read", "cba", 2), ("read", "cba", 2), ("archived", "ba", 2), ("unread", "cba", 3)]
        {
            set_state(server, &first_page["data"][0], state);
            let inbox = server.get(INBOX_PATH);
            assert_eq!(
                (concatenated_titles(&inbox).as_str(), &inbox["unread"]),
                (expected_titles, &json!(expected_unread_count))
            );
        }
        assert_eq!(server.call("DELETE", INBOX_PATH, None, None).0, 204);
        assert_eq!(server.get(INBOX_PATH)["data"], json!([]));
    });
}

#[test]
fn a_stream_resumes_on_another_node_where_it_stopped() {
    on_two_nodes(CONFIG, |node_a, node_b| {
        let mut stream = open_stream(&node_a, "0");
        assert_eq!(read_until_unread_count(&node_a, &mut stream).0, "0");
        send_to_inbox(&node_b, "a");
        assert_eq!(read_until_unread_count(&node_a, &mut stream).0, "a unread, 1");
        send_to_inbox(&node_b, "b");
        let (_, last_event_id) = read_until_unread_count(&node_a, &mut stream);
        drop(node_a);
        node_b.wait_until_terminal(&send_to_inbox(&node_b, "c"));
        set_state(&node_b, &node_b.get(INBOX_PATH)["data"][2], "read");
        assert_eq!(
            read_until_unread_count(&node_b, &mut open_stream(&node_b, &last_event_id)).0,
            "c unread, a read, 2"
        );
    });
}

#[test]
fn slow_a_burst_to_one_recipient_through_two_nodes_loses_no_messages() {
    on_two_nodes(&CONFIG.replace("origins", "max_messages = 300\norigins"), |node_a, node_b| {
        // A node usually sends the deliveries that it accepts, so both nodes must accept some for their inbox writes to
        // conflict.
        let ids = std::thread::scope(|scope| {
            let senders = [(&node_a, 0..105), (&node_b, 105..210)].map(|(node, indexes)| {
                scope.spawn(move || Vec::from_iter(indexes.map(|index| send_to_inbox(node, &index.to_string()))))
            });
            senders.map(|sender| sender.join().unwrap()).concat()
        });
        ids.iter().for_each(|id| assert_eq!(final_states(&node_b, id), ["inbox accepted"]));
        assert_eq!(node_b.get(INBOX_PATH)["unread"], 210);
        let export =
            |cursor: &Value| node_b.post("/v1/exports", "export", &json!({"recipient": "ann", "cursor": cursor}));
        let first_page = export(&Value::Null);
        assert_eq!(
            [export(&first_page["next_cursor"]), first_page].map(|page| page["inbox"].as_array().unwrap().len()),
            [10, 200]
        );
    });
}

#[test]
fn slow_a_read_message_does_not_escalate() {
    on_both_stores(CONFIG, |server| {
        let to = json!({"recipient": "ann", "phone": "+46701234567"});
        let id =
            server.send("k", &json!({"class": "security", "to": to, "content": {"push": {"title": "T"}, "sms": "T"}}));
        set_state(
            server,
            &wait_until("the message arrives", Duration::from_secs(30), || {
                server.get(INBOX_PATH)["data"].get(0).cloned()
            }),
            "read",
        );
        assert_eq!(final_states(server, &id), ["inbox accepted", "sms cancelled"]);
    });
}

#[test]
fn a_token_grants_temporary_access_to_one_inbox_from_configured_origins() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let issue_token = |lifetime| {
        server.post("/v1/recipients/ann/token", "k", &json!({"can": ["inbox"], "lasts": lifetime}))["token"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let (short_lived_token, long_lived_token) = (issue_token("1s"), issue_token("1h"));
    let requests = [
        ("GET", INBOX_PATH),
        ("GET", "/v1/inbox/bob"),
        ("DELETE", INBOX_PATH),
        ("POST", "/v1/recipients/ann/token"),
        ("GET", "/v1/notifications"),
    ];
    assert_eq!(
        requests.map(|(method, path)| server.call_with_api_key(&long_lived_token, method, path, (None, None)).0),
        [200, 401, 401, 401, 401]
    );
    // Returns only once the stream has ended, which happens when the token expires.
    server.call_with_api_key(&short_lived_token, "GET", &format!("{INBOX_PATH}/stream"), (None, None));
    assert_eq!(server.call_with_api_key(&short_lived_token, "GET", INBOX_PATH, (None, None)).0, 401);

    let is_origin_allowed = |(path, origin): (&str, &str)| {
        let response =
            server.runtime.block_on(async { server.request("OPTIONS", path).header("origin", origin).send().await });
        response.unwrap().headers().contains_key("access-control-allow-origin")
    };
    let allowed_origin = "https://app.example.com";
    assert_eq!(
        [
            (INBOX_PATH, allowed_origin),
            (INBOX_PATH, "https://evil.example"),
            ("/v1/recipients/ann/token", allowed_origin)
        ]
        .map(is_origin_allowed),
        [true, false, false]
    );
    let streams = [(); 17].map(|()| open_stream(&server, "0"));
    assert_eq!([streams[15].status(), streams[16].status()], [200, 503]);
}

#[test]
fn streams_have_their_own_budget_which_no_tenant_can_use_up() {
    let config = format!("{CONFIG}[http]\nmax_connections = 2\nmax_streams = 10\n");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let other_key = server.post("/v1/keys", "key", &json!({"name": "beta", "tenant": "beta", "can": ["read"]}));
    let client = reqwest::Client::new();
    let open = |key: &str, user: usize| {
        let request = client.get(format!("{}/v1/inbox/user{user}/stream", server.url())).bearer_auth(key);
        server.runtime.block_on(async { request.send().await.unwrap() })
    };
    let mut streams = Vec::new();
    for (key, allowed_count) in [(crate::server::KEY, 9), (other_key["key"].as_str().unwrap(), 1)] {
        streams.extend((0..allowed_count).map(|user| open(key, user).error_for_status().unwrap()));
        let refusal = open(key, allowed_count);
        assert_eq!(refusal.status(), 503);
        assert_eq!(refusal.headers()["connection"], "close");
    }
    send_to_inbox(&server, "a");
    let has_metric = |line: &str| server.metrics().lines().any(|metric| metric == line);
    assert!(has_metric("belfry_inbox_streams 10") && has_metric("belfry_inbox_streams_limit 10"));

    drop(streams);
    wait_until("no stream is counted", Duration::from_secs(60), || has_metric("belfry_inbox_streams 0").then_some(()));
    assert_eq!(open(crate::server::KEY, 0).status(), 200);
}

#[test]
fn slow_the_inbox_bell_widget_works_in_chromium() {
    let server = LiveServer::start(Runtime::new().unwrap(), &CONFIG.replace("https://app.example.com", "*"), &[]);
    stdout_of(node(include_str!("bell.cjs")).args([&server.url(), crate::server::KEY]));
}

#[test]
fn a_message_replaces_the_one_with_its_collapse_key() {
    on_both_stores(CONFIG, |server| {
        for (title, collapse) in [("a", "order"), ("b", "build"), ("c", "order")] {
            let mut request = inbox_request(title);
            request["collapse"] = json!(collapse);
            server.wait_until_terminal(&server.send(title, &request));
        }
        assert_eq!(concatenated_titles(&server.get(INBOX_PATH)), "cb");
    });
}
