//! What is sent to Slack, what is refused, and what one customer can cost the others.

use std::time::Duration;

use belfry_test_support::http_stub::PendingRequest;
use belfry_test_support::programs::{node, stdout_of};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::connecting::{callback_url, grant, open};
use super::{CONNECTION, Fixture, POST, SCOPES, error, history_with, message, posted};
use crate::server::LiveServer;
use crate::sms::expect_final_state;

const SDK_SCRIPT: &str = r"
const { WebClient } = require('@slack/web-api');
const [url, belfry, oldest, ...metadata] = process.argv.slice(1);
const options = { slackApiUrl: `${url}/api/`, retryConfig: { retries: 0 } };
const web = new WebClient('xoxb-acme', options);
const text = '&lt;!channel&gt; &amp; ö';
(async () => {
  await new WebClient(undefined, options).oauth.v2.access({
    client_id: '1.2', client_secret: 's3cret', code: 'c', redirect_uri: `${belfry}/v1/slack/callback` });
  await web.conversations.list({ types: 'public_channel,private_channel', exclude_archived: true, limit: 200, cursor: 'a=' });
  await web.users.lookupByEmail({ email: 'ann+a@example.com' });
  await web.chat.postMessage({ channel: 'U1', text, mrkdwn: false, unfurl_links: false, unfurl_media: false,
    blocks: [{ type: 'section', text: { type: 'mrkdwn', text: `*${text}*`, verbatim: true } }],
    metadata: JSON.parse(metadata[0]) });
  await web.conversations.open({ users: 'U1' });
  await web.conversations.history({ channel: 'D1', oldest, include_all_metadata: true, limit: 500 });
  await web.chat.update({ channel: 'D1', ts: '2.2', text, blocks: [], parse: 'none', metadata: JSON.parse(metadata[1]) });
})();
";

/// Publishes a template with blocks, and returns a request that uses it.
fn templated(app: &Fixture, address: &str) -> Value {
    let files = json!({
        "meta.toml": "description = 'A note'\nchannels = ['chat']\nlocale = 'en'",
        "sample.json": r#"{"x": "a"}"#,
        "text.txt": "{{ x }}",
        "slack.json": r#"{"blocks": [{"type": "section", "text": {"type": "mrkdwn", "text": "*{{ x }}*"} }]}"#,
    });
    let (status, saved) = app.server.call("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    assert!(status < 300, "{saved}");
    app.server.post("/v1/templates/note/publish", "t", &json!({"version": saved["version"]}));
    json!({"class": "receipt", "brand": "acme", "to": {"chat": address}, "channels": ["chat"], "collapse": "k",
        "template": "note", "data": {"x": "<!channel> & ö"}})
}

fn summary(request: &PendingRequest) -> Value {
    let headers =
        ["authorization", "content-type"].map(|name| request.headers.get(name).map(|value| value.to_str().unwrap()));
    json!({"line": request.request_line, "headers": headers, "form": request.form()})
}

#[test]
fn requests_match_those_of_the_official_sdk() {
    let app = Fixture::start();
    let mut requests = Vec::new();
    let mut record = |method: &str| {
        let request = app.expect(method);
        requests.push(summary(&request));
        request
    };
    let url = callback_url(&app.server.post(&format!("{CONNECTION}/authorize"), "k", &json!({}))) + "&code=c";
    app.during(|server| open(server, &url), || record("oauth.v2.access").respond(200, &grant()));
    app.during(
        |server| server.get(&format!("{CONNECTION}/channels?cursor=a%3D")),
        || record("conversations.list").respond(200, &json!({"ok": true, "channels": []})),
    );
    // The first message's reply is lost, so the second has to find it in order to update it.
    let mut first = templated(&app, "slack:ann+a@example.com");
    first["class"] = "transactional".into();
    let id = app.server.send("1", &first);
    record("users.lookupByEmail").respond(200, &json!({"ok": true, "user": {"id": "U1"}}));
    let history = history_with(&record(POST));
    expect_final_state(&app.server, &id, "unknown");
    let mut second = message("acme", "ann+a@example.com");
    second["collapse"] = "k".into();
    let id = app.server.send("2", &second);
    record("conversations.open").respond(200, &json!({"ok": true, "channel": {"id": "D1"}}));
    record("conversations.history").respond(200, &history);
    record("chat.update").respond(200, &posted());
    assert!(!expect_final_state(&app.server, &id, "accepted").to_string().contains("ann+a"));

    let generated = [(5, "oldest"), (3, "metadata"), (6, "metadata")]
        .map(|(index, name)| requests[index]["form"][name].as_str().unwrap());
    let age = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().abs_diff(generated[0].parse().unwrap());
    assert!((300..3_600).contains(&age), "`oldest` is {age} seconds from now");
    let mut sdk = node(SDK_SCRIPT);
    sdk.arg(&app.slack.url).arg(app.server.url()).args(generated);
    let sdk = std::thread::spawn(move || stdout_of(&mut sdk));
    for ours in requests {
        let theirs = app.slack.next_request();
        assert_eq!(ours, summary(&theirs));
        theirs.respond(200, &posted());
    }
    sdk.join().unwrap();
}

#[test]
fn previews_and_incoming_webhooks_have_the_blocks() {
    let app = Fixture::start();
    app.server.send("1", &templated(&app, &format!("{}/hook", app.receiver.url)));
    let request = app.receiver.next_request();
    assert_eq!(request.json()["blocks"][0]["text"]["text"], "*&lt;!channel&gt; &amp; ö*");
    request.respond(200, &json!({}));
    assert!(app.server.post("/v1/templates/note/preview", "p", &json!({})).to_string().contains(r#"\"text\":\"*a*\""#));
}

#[test]
fn what_slack_could_never_take_is_refused_at_accept() {
    let app = Fixture::start();
    app.connect("default", "chat:write");
    app.server.put("/v1/brands/unconnected", &json!({"name": "None"}));
    let mut long_text = message("acme", "C1");
    long_text["content"]["text"] = "a".repeat(40_001).into();
    let mut long_block = templated(&app, "slack:C1");
    long_block["data"]["x"] = "a".repeat(3_000).into();
    for (request, pointer, detail) in [
        (message("acme", "#general"), "/to/chat", "a channel ID"),
        (message("unconnected", "C1"), "/to/chat", "/v1/brands/unconnected/connections/slack"),
        (message("default", "ann@example.com"), "/to/chat", "users:read.email"),
        (long_text, "/content", "40000"),
        (long_block, "/template", "3000"),
    ] {
        let (status, problem) = app.server.call("POST", "/v1/notifications", Some("k"), Some(&request));
        assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!(pointer)), "{problem}");
        assert!(problem["errors"][0]["detail"].as_str().unwrap().contains(detail), "{problem}");
    }
}

#[test]
fn after_disconnecting_a_duplicate_is_recognised_and_a_destination_fails_alone() {
    let app = Fixture::start();
    app.server.put("/v1/recipients/ann/destinations/team", &json!({"brand": "acme", "slack": {"channel": "C1"}}));
    let mut stored = message("acme", "C1");
    stored["to"] = json!({"recipient": "ann"});
    app.accept_post(&app.server.send("stored", &stored));
    let id = app.send("1", "acme", "C1");
    app.accept_post(&id);
    app.server.call("DELETE", CONNECTION, None, None);
    assert_eq!(app.server.post("/v1/notifications", "1", &message("acme", "C1"))["id"], id);
    expect_final_state(&app.server, &app.server.send("2", &stored), "failed");
    app.slack.assert_no_requests();
}

#[test]
fn a_429_holds_its_channel_then_its_workspace_and_never_another() {
    let app = Fixture::start();
    app.connect("other", SCOPES);
    for (limited, held) in [("C1", "C1"), ("C2", "C3")] {
        let id = app.send(limited, "acme", limited);
        let request = app.expect(POST);
        assert_eq!(request.form()["channel"], limited);
        request.respond_with(429, &[("retry-after", "600")], "");
        app.wait_until_deferred(&id);
        app.wait_until_deferred(&app.send(&format!("held-{held}"), "acme", held));
    }
    app.accept_post(&app.send("other", "other", "C1"));
    app.slack.assert_no_requests();
}

#[test]
fn a_channel_is_paced_before_slack_objects() {
    let app = Fixture::with_settings("channel_per_minute = 1");
    app.accept_post(&app.send("1", "acme", "C1"));
    app.wait_until_deferred(&app.send("2", "acme", "C1"));
    let mut urgent = message("acme", "C1");
    urgent["class"] = "security".into();
    app.accept_post(&app.server.send("urgent", &urgent));
    app.accept_post(&app.send("3", "acme", "C2"));
}

#[test]
fn held_messages_are_sent_after_the_wait() {
    let app = Fixture::start();
    let first = app.send("1", "acme", "C1");
    app.expect(POST).respond_with(429, &[("retry-after", "1")], "");
    let second = app.send("2", "acme", "C1");
    app.expect(POST).respond(200, &posted());
    app.accept_post(&first);
    expect_final_state(&app.server, &second, "accepted");
}

#[test]
fn timeouts_hold_only_their_workspace() {
    let app = Fixture::with_settings("timeouts.response = '2s'\nconnections = 16");
    app.connect("other", SCOPES);
    let ids = ["C1", "C2", "C3", "C4", "C5", "C6"].map(|channel| {
        let mut request = message("acme", channel);
        request["class"] = "transactional".into();
        app.server.send(channel, &request)
    });
    let _unanswered = ids.each_ref().map(|_| app.expect(POST));
    for id in &ids {
        expect_final_state(&app.server, id, "unknown");
    }
    app.wait_until_deferred(&app.send("held", "acme", "C7"));
    app.accept_post(&app.send("other", "other", "C1"));
    assert!(!app.server.metrics().contains("unresponsive"));
}

#[test]
fn a_revoked_token_raises_an_event_and_holds_only_its_brand_until_it_reconnects() {
    let app = Fixture::start();
    app.connect("other", SCOPES);
    let first = app.send("1", "acme", "C1");
    app.expect(POST).respond(200, &error("token_revoked"));
    app.wait_until_deferred(&first);
    let second = app.send("2", "acme", "C1");
    assert!(app.wait_until_deferred(&second)["reason"].as_str().unwrap().contains("connects Slack again"));
    assert_eq!(app.server.get(CONNECTION)["status"], "revoked");
    app.accept_post(&app.send("3", "other", "C1"));
    let event = app.receiver.next_request();
    assert_eq!(event.json()["type"], "belfry.connection.revoked");
    assert_eq!(event.json()["data"], json!({"connection": "slack", "brand": "acme", "team_id": "Tacme"}));
    crate::events::schema::assert_documented("connection_event", &event.json());
    event.respond(200, &json!({}));
    app.connect("acme", SCOPES);
    app.expect(POST).respond(200, &posted());
    app.accept_post(&first);
    expect_final_state(&app.server, &second, "accepted");
    app.receiver.assert_no_requests();
}

#[test]
fn a_late_refusal_of_the_old_token_does_not_revoke_the_new_one() {
    let app = Fixture::start();
    let id = app.send("1", "acme", "C1");
    let old_call = app.expect(POST);
    app.connect("acme", "chat:write");
    old_call.respond(200, &error("token_revoked"));
    app.accept_post(&id);
    app.receiver.assert_no_requests();
}

#[test]
fn erasing_an_email_address_erases_its_direct_messages() {
    let app = Fixture::start();
    let id = app.send("1", "acme", "Ann@example.com");
    app.expect("users.lookupByEmail").respond(200, &json!({"ok": true, "user": {"id": "U1"}}));
    app.accept_post(&id);
    let ann = json!({"addresses": ["ann@example.com"]});
    wait_until("Ann is erased", Duration::from_secs(60), || {
        (app.server.post("/v1/erasures", "-", &ann)["done"] == true).then_some(())
    });
    assert_eq!(app.server.get("/v1/notifications")["data"], json!([]));
    app.accept_post(&app.send("2", "acme", "C1"));
}

#[test]
fn a_chat_or_webhook_provider_hides_email_from_preferences_but_the_slack_app_does_not() {
    let server = LiveServer::start(tokio::runtime::Runtime::new().unwrap(), "", &[]);
    for (channel, kinds, lists_email) in [
        ("chat", &["chat"][..], false),
        ("chat", &["slack_app"], true),
        ("chat", &["slack_app", "chat"], false),
        ("webhook", &["webhook"], false),
    ] {
        let providers = Vec::from_iter(kinds.iter().map(|kind| format!("[providers.{kind}]\nkind = '{kind}'\n")));
        server.reload(&format!("[channels.{channel}]\nproviders = {kinds:?}\n{}", providers.concat()));
        let preferences = server.get("/v1/preferences/ann").to_string();
        assert_eq!(preferences.contains(r#""channels_in_use":["email""#), lists_email, "{kinds:?}");
    }
}

#[test]
fn email_lookups_leave_room_for_high_priority() {
    let app = Fixture::with_settings("lookups_per_minute = 1");
    let user = json!({"ok": true, "user": {"id": "U1"}});
    let first = app.send("1", "acme", "ann@example.com");
    app.expect("users.lookupByEmail").respond(200, &user);
    app.accept_post(&first);
    app.wait_until_deferred(&app.send("2", "acme", "bo@example.com"));
    let mut urgent = message("acme", "cy@example.com");
    urgent["class"] = "security".into();
    let urgent = app.server.send("urgent", &urgent);
    app.expect("users.lookupByEmail").respond(200, &user);
    app.accept_post(&urgent);
}
