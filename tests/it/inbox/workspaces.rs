//! A token with a brand, on every route that accepts tokens.

use std::cell::RefCell;
use std::collections::BTreeSet;

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{CONFIG, INBOX_PATH, TIMEOUT, concatenated_titles, inbox_request, read_until_unread_count, set_state};
use crate::server::LiveServer;

/// Ann's browser in the workspace `acme`. She also belongs to `rival`.
struct Browser {
    server: LiveServer,
    token: String,
    operations: RefCell<BTreeSet<String>>,
}

impl Browser {
    fn start() -> Self {
        let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
        server.put("/v1/categories/mentions", &json!({"class": "marketing", "titles": {"en": "Mentions"}}));
        server.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
        for brand in ["rival", "acme"] {
            server.put(&format!("/v1/brands/{brand}"), &json!({"name": brand, "workspace": true}));
            server.put(&format!("/v1/preferences/ann?brand={brand}"), &json!({"every": {"sms": false}}));
            server.post(
                "/v1/suppressions",
                "-",
                &json!({"channel": "email", "address": "ann@example.com", "kind": "unsubscribe", "brand": brand}),
            );
            for topic in [1, 2].map(|number| format!("/v1/topics/{number}-{brand}")) {
                server.put(&topic, &json!({"title": format!("Plan of {brand}"), "brand": brand}));
                server.post(&format!("{topic}/subscribers"), "-", &json!({"add": ["ann"]}));
            }
            let mut request = inbox_request(brand);
            request["brand"] = json!(brand);
            request["category"] = json!("mentions");
            request["content"]["push"]["actions"] = json!([{"id": "ok", "title": "OK"}]);
            server.wait_until_terminal(&server.send(brand, &request));
        }
        server.wait_until_terminal(&server.send("plain", &inbox_request("plain ")));
        server.call("PUT", "/v1/recipients/ann/topics/2-rival/mute", None, None);
        let request = json!({"can": ["inbox", "preferences", "topics"], "brand": "acme"});
        let token = server.post("/v1/recipients/ann/token", "-", &request)["token"].as_str().unwrap().to_owned();
        Self { server, token, operations: RefCell::default() }
    }

    /// Checks the status, and that the response shows nothing of the other workspace.
    #[track_caller]
    fn call(&self, operation: &str, body: Option<Value>, expected_status: u16) -> Value {
        let (method, path) = operation.split_once(' ').unwrap();
        let (status, response) = self.server.call_with_api_key(&self.token, method, path, (None, body.as_ref()));
        assert!(
            status == expected_status && !response.to_string().contains("rival"),
            "{operation}: {status} {response}"
        );
        self.operations.borrow_mut().insert(operation.split('?').next().unwrap().to_owned());
        response
    }

    fn try_inbox(&self, id: &Value) {
        let page = self.call("GET /v1/inbox/ann", None, 200);
        assert_eq!((concatenated_titles(&page).as_str(), &page["unread"]), ("plain acme", &json!(2)));
        assert_eq!(self.call("GET /v1/inbox/ann/counts?category=mentions,other", None, 200)["unread"], 1);
        for route in ["", "/counts", "/stream"] {
            self.call(&format!("GET /v1/inbox/ann{route}?brand=acme,rival"), None, 403);
        }
        for (operation, body) in [
            ("PUT /v1/inbox/ann/state", json!({"ids": [id], "state": "read"})),
            ("POST /v1/inbox/ann/snooze", json!({"ids": [id], "until": "2099-01-01T00:00:00Z"})),
            ("POST /v1/inbox/ann/delete", json!({"ids": [id]})),
        ] {
            assert_eq!(self.call(operation, Some(body), 200), json!({"unread": 2}), "{operation}");
        }
        self.call("POST /v1/inbox/ann/complete", Some(json!({"id": id, "action": "ok"})), 422);
        let mark_all = |body, status| self.call("POST /v1/inbox/ann/mark-all", Some(body), status);
        mark_all(json!({"state": "read", "brand": "rival"}), 403);
        mark_all(json!({"state": "read", "up_to": id}), 422);
        assert_eq!(mark_all(json!({"state": "read"}), 200)["unread"], 0);
    }

    fn try_topics(&self) {
        let first = self.call("GET /v1/recipients/ann/topics?limit=1", None, 200);
        let cursor = first["next_cursor"].as_str().unwrap();
        let second = self.call(&format!("GET /v1/recipients/ann/topics?limit=1&cursor={cursor}"), None, 200);
        assert_eq!([&first["data"][0]["title"], &second["data"][0]["topic"]], ["Plan of acme", "2-acme"]);
        assert_eq!(second["has_more"], false);
        for topic in ["1-rival", "2-rival"].map(|topic| format!("/v1/recipients/ann/topics/{topic}")) {
            self.call(&format!("PUT {topic}/mute"), None, 404);
            self.call(&format!("DELETE {topic}/mute"), None, 204);
            self.call(&format!("DELETE {topic}"), None, 204);
        }
        self.call("PUT /v1/recipients/ann/topics/1-acme/mute", None, 204);
    }

    /// These need the scope `slack`. The tests of Slack and destinations use a token that has it.
    fn try_slack(&self) {
        for (methods, path) in [
            ("GET", "destinations"),
            ("GET PUT DELETE", "destinations/{destination}"),
            ("GET DELETE", "slack"),
            ("POST", "slack/authorize"),
            ("GET", "slack/channels"),
        ] {
            for method in methods.split(' ') {
                self.call(&format!("{method} /v1/recipients/ann/{path}"), None, 403);
            }
        }
    }

    fn try_preferences(&self) {
        for (operation, body) in [
            ("GET /v1/preferences/ann", None),
            ("PUT /v1/preferences/ann", Some(json!({"every": {"email": false}}))),
            ("PATCH /v1/preferences/ann", Some(json!({"categories": {"mentions": {"inbox": false}}}))),
            ("POST /v1/preferences/ann/resubscribe", Some(json!({"category": "mentions", "channel": "email"}))),
        ] {
            self.call(&format!("{operation}?brand=rival"), body.clone(), 403);
            assert_eq!(self.call(operation, body, 200)["brand"], "acme");
        }
    }
}

#[test]
fn a_workspace_token_reaches_nothing_of_another_workspace() {
    let browser = Browser::start();
    let read_other_data = || {
        [
            ("/v1/inbox/ann?brand=rival", "data"),
            ("/v1/topics/1-rival/subscribers", "data"),
            ("/v1/topics/2-rival/subscribers", "data"),
            ("/v1/preferences/ann?brand=rival", "effective"),
            ("/v1/preferences/ann", "effective"),
        ]
        .map(|(path, field)| browser.server.get(path)[field].as_array().unwrap().clone())
    };
    let before = read_other_data();
    browser.try_inbox(&before[0][0]["id"]);
    browser.try_topics();
    browser.try_preferences();
    browser.try_slack();
    // The token has no scope `devices`.
    browser.call("PUT /v1/recipients/ann/devices/phone", Some(json!({"kind": "fcm", "token": "t"})), 403);
    browser.call("DELETE /v1/recipients/ann/devices/phone", None, 403);
    assert_eq!(read_other_data(), before);

    // Every other operation refuses the token.
    let mut refused_count = 0;
    for (route, methods) in browser.server.get("/openapi.json")["paths"].as_object().unwrap() {
        let path = route.replace("{topic}", "1-rival").replace("{id}", "ann").replace("{recipient}", "ann");
        let path = path.replace("{device}", "phone");
        for (method, description) in methods.as_object().unwrap() {
            let method = method.to_uppercase();
            if description["security"][0]["key"].is_array()
                && !browser.operations.borrow().contains(&format!("{method} {path}"))
            {
                assert_eq!(
                    browser.server.call_with_api_key(&browser.token, &method, &path, (None, None)).0,
                    401,
                    "{method} {route}"
                );
                refused_count += 1;
            }
        }
    }
    assert!(refused_count > 0, "found no other operation that needs a key");
}

#[test]
fn a_stream_has_only_the_events_of_its_brands() {
    let Browser { server, .. } = Browser::start();
    let page = server.get(INBOX_PATH);
    let [plain, own, other] = [0, 1, 2].map(|index| &page["data"][index]);
    let token = server.post("/v1/recipients/ann/token", "-", &json!({"can": ["inbox"], "brand": "acme"}));
    let url = format!("{}{INBOX_PATH}/stream", server.url());
    let requests = [
        reqwest::Client::new().get(url).bearer_auth(token["token"].as_str().unwrap()),
        server.request("GET", "/v1/inbox/ann/stream?brand=acme,default"),
    ];
    let mut streams = requests.map(|request| {
        server.runtime.block_on(async { request.header("last-event-id", "0").timeout(TIMEOUT).send().await.unwrap() })
    });
    let mut expect = |events: &str| {
        for stream in &mut streams {
            assert_eq!(read_until_unread_count(&server, stream).0, events);
        }
    };
    expect("acme unread, plain  unread, 2");
    set_state(&server, other, "read");
    set_state(&server, plain, "read");
    expect("plain  read, 1");
    server.post("/v1/inbox/ann/delete", "-", &json!({"ids": [other["id"], own["id"]]}));
    expect("deleted, 0");
}

#[test]
fn a_token_or_topic_needs_a_usable_brand() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    server.put("/v1/brands/shop", &json!({"name": "Shop"}));
    for (method, path, body) in [
        ("POST", "/v1/recipients/ann/token", json!({"can": ["preferences"], "brand": "shop"})),
        ("POST", "/v1/recipients/ann/token", json!({"can": ["inbox"], "brand": "typo"})),
        ("PUT", "/v1/topics/doc", json!({"brand": "typo"})),
    ] {
        assert_eq!(server.call(method, path, None, Some(&body)).1["errors"][0]["pointer"], "/brand", "{path}");
    }
    server.put("/v1/topics/doc", &json!({"title": "Plan"}));
    assert_eq!(server.get("/v1/topics/doc"), json!({"name": "doc", "title": "Plan", "subscribers": 0}));
    assert_eq!(["DELETE", "GET"].map(|method| server.call(method, "/v1/topics/doc", None, None).0), [204, 404]);
}
