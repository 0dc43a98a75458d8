//! Connecting and disconnecting workspaces.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_admin::logs::LogKind;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{CONNECTION, Fixture, SCOPES, error, message};
use crate::server::LiveServer;

/// Returns the URL to which Slack would send the browser, without the code.
pub(super) fn callback_url(authorization: &Value) -> String {
    let url = reqwest::Url::parse(authorization["url"].as_str().unwrap()).unwrap();
    let query: BTreeMap<_, _> = url.query_pairs().collect();
    assert_eq!((url.path(), &*query["client_id"]), ("/oauth/v2/authorize", "1.2"));
    format!("{}?state={}", query["redirect_uri"], query["state"])
}

/// Returns the status and the redirect's target.
pub(super) fn open(server: &LiveServer, url: &str) -> (u16, Option<String>) {
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let response =
        server.runtime.block_on(async { client.get(url).header("accept", "text/html").send().await }).unwrap();
    (response.status().as_u16(), response.headers().get("location").map(|value| value.to_str().unwrap().to_owned()))
}

pub(super) fn grant() -> Value {
    json!({"ok": true, "access_token": "xoxb-acme", "scope": SCOPES, "team": {"id": "T2", "name": "New"}})
}

fn is_audited(server: &LiveServer, author: &str, method: &str) -> bool {
    let (lines, _) = server.runtime.block_on(server.app().admin.read_log(LogKind::Audit, None)).unwrap();
    lines
        .iter()
        .map(|line| json!(line).to_string())
        .any(|line| line.contains(author) && line.contains(&format!("{method} {CONNECTION}")))
}

#[test]
fn a_state_works_once() {
    let app = Fixture::start();
    let body = json!({"return_url": "https://app.example/?a=1#b"});
    let authorize = || callback_url(&app.server.post(&format!("{CONNECTION}/authorize"), "k", &body));
    let redirect = |result: &str| (303, Some(format!("https://app.example/?a=1&slack={result}#b")));
    assert_eq!(open(&app.server, &(authorize() + "&error=access_denied")), redirect("denied"));
    assert_eq!(open(&app.server, &(authorize() + "A&code=c")).0, 400);
    for (reply, result, team) in [(error("invalid_code"), "failed", "Tacme"), (grant(), "connected", "T2")] {
        let url = authorize() + "&code=c";
        let answer = || {
            let exchange = app.expect("oauth.v2.access");
            assert_eq!(open(&app.server, &url).0, 400);
            exchange.respond(200, &reply);
        };
        assert_eq!(app.during(|server| open(server, &url), answer), redirect(result));
        assert_eq!(app.server.get(CONNECTION)["team_id"], team);
    }
    assert!(!app.server.get(CONNECTION).to_string().contains("xoxb"));
    assert!(is_audited(&app.server, "Slack OAuth", "PUT"));
}

#[test]
fn an_unusable_token_replaces_nothing_and_a_deleted_brand_leaves_none() {
    let app = Fixture::start();
    let put = |server: &LiveServer, token: &str| server.call("PUT", CONNECTION, None, Some(&json!({"token": token})));
    for (status, problem) in [
        put(&app.server, "xoxp-user"),
        app.during(|server| put(server, "xoxb-1"), || app.expect("auth.test").respond(200, &error("invalid_auth"))),
        app.during(|server| put(server, "xoxb-1"), || app.accept_token("other", "channels:read")),
    ] {
        assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/token")), "{problem}");
    }
    assert_eq!(app.server.get(CONNECTION)["team_id"], "Tacme");
    assert_eq!(app.server.call("DELETE", "/v1/brands/acme", None, None).0, 204);
    assert_eq!(put(&app.server, "xoxb-1").0, 404);
    app.server.put("/v1/brands/acme", &json!({"name": "Another"}));
    assert_eq!(app.server.call("GET", CONNECTION, None, None).0, 404);
}

#[test]
fn a_recipient_token_with_the_scope_manages_only_its_brand() {
    let app = Fixture::start();
    app.connect("other", SCOPES);
    let issue = |body: Value| app.server.call("POST", "/v1/recipients/ann/token", None, Some(&body));
    assert_eq!(issue(json!({"can": ["slack"]})).0, 422);
    let [slack, inbox] = ["slack", "inbox"].map(|scope| issue(json!({"can": [scope], "brand": "acme"})).1);
    let server = &app.server;
    let call = |token: &Value, method: &str, path: &str| {
        server.call_with_api_key(
            token["token"].as_str().unwrap(),
            method,
            &format!("/v1/recipients/ann/slack{path}"),
            (None, None),
        )
    };
    for (method, path) in [("GET", ""), ("DELETE", ""), ("POST", "/authorize"), ("GET", "/channels")] {
        assert_eq!(call(&inbox, method, path).0, 403);
    }
    let channels = json!([{"id": "C1", "name": "general", "is_private": false}]);
    let reply = json!({"ok": true, "channels": channels, "response_metadata": {"next_cursor": "b="}});
    let page =
        app.during(|_| call(&slack, "GET", "/channels"), || app.expect("conversations.list").respond(200, &reply));
    assert_eq!(page.1, json!({"data": channels, "has_more": true, "next_cursor": "b="}));
    assert_eq!(call(&slack, "GET", "").1, server.get(CONNECTION));
    assert_eq!(call(&slack, "POST", "/authorize").0, 200);
    assert_eq!([call(&slack, "DELETE", "").0, call(&slack, "GET", "").0], [204, 404]);
    assert!(is_audited(server, "recipient token", "DELETE"));
    assert_eq!(server.get("/v1/brands/other/connections/slack")["status"], "connected");
}

#[test]
fn a_test_connection_sends_nothing_survives_a_reset_and_is_never_promoted() {
    let app = Fixture::start();
    let key = app.test_key();
    let server = &app.server;
    let call = |method: &str, path: &str, body: Option<Value>| {
        let (status, response) = server.call_with_api_key(&key, method, path, (Some("k"), body.as_ref()));
        assert!(status < 300, "{path}: {response}");
        response
    };
    for brand in ["acme", "fresh"] {
        call("PUT", &format!("/v1/brands/{brand}"), Some(json!({"name": "Tested"})));
        let path = CONNECTION.replace("acme", brand);
        app.during(|_| call("PUT", &path, Some(json!({"token": "xoxb-test"}))), || app.accept_token("test", SCOPES));
    }
    call("POST", "/v1/test/reset", None);
    assert_eq!(call("GET", CONNECTION, None)["team_id"], "Ttest");
    call("POST", "/v1/notifications", Some(message("acme", "C1+sim-bounced")));
    let sent = wait_until("the outbox has it", Duration::from_secs(60), || {
        call("GET", "/v1/outbox", None)["messages"].get(0).cloned()
    });
    assert_eq!(sent["to"], "slack:C1+sim-bounced");
    server.post("/v1/promotions", "p", &json!({"from": "test", "to": "live", "brands": ["acme", "fresh"]}));
    assert_eq!(server.get("/v1/brands/fresh")["name"], "Tested");
    assert_eq!(server.get(CONNECTION)["team_id"], "Tacme");
    assert_eq!(server.call("GET", "/v1/brands/fresh/connections/slack", None, None).0, 404);
    app.slack.assert_no_requests();
}

#[test]
fn a_late_repeat_does_not_bring_an_old_token_back() {
    let fixture = Fixture::start();
    let put_old_token =
        |server: &LiveServer| server.call("PUT", CONNECTION, Some("k"), Some(&json!({"token": "xoxb-old"})));
    assert_eq!(fixture.during(put_old_token, || fixture.accept_token("old", SCOPES)).0, 200);
    fixture.connect("acme", SCOPES);
    assert_eq!(put_old_token(&fixture.server), (200, fixture.server.get(CONNECTION)));
    assert!(fixture.server.get(CONNECTION).to_string().contains("Tacme"));
}
