//! Chat channel tests, through the API of a running server.

use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::refusal_streak::StreakCheck;
use crate::server::LiveServer;
use crate::sms::expect_final_state;

const TEXT_WITH_MENTIONS: &str = "<!channel> & @everyone";

/// Starts a server with mock Slack, Discord, Teams and Telegram endpoints, returned in that order.
fn start_with_mock_platforms() -> (LiveServer, [HttpStub; 4]) {
    let runtime = Runtime::new().unwrap();
    let stubs = [(); 4].map(|()| HttpStub::start(&runtime));
    let [slack, discord, teams, telegram] = stubs.each_ref().map(|stub| &stub.url);
    let config = format!(
        "[channels.chat]\nproviders = ['p']\n[providers.p]\nkind = 'chat'\ntelegram_token_file = '{{dir}}/bot'\n\
         telegram_url = '{telegram}'\norigins = {{ slack = ['{slack}'], discord = ['{discord}'], teams = ['{teams}'] }}\n"
    );
    (LiveServer::start(runtime, &config, &[("bot", "1:s3cret\n")]), stubs)
}

fn chat_notification(address: &str) -> Value {
    json!({"class": "receipt", "to": {"chat": address}, "channels": ["chat"], "content": {"text": TEXT_WITH_MENTIONS}})
}

#[test]
fn each_platform_gets_its_own_payload_format_without_mentions() {
    let (server, [slack, discord, teams, telegram]) = start_with_mock_platforms();
    let send_and_capture = |stub: &HttpStub, address: &str, request_line: &str| {
        let id = server.send(address, &chat_notification(address));
        let request = stub.next_request();
        assert_eq!(request.request_line, request_line);
        let body = request.json();
        request.respond(200, &json!({"ok": true}));
        assert!(!expect_final_state(&server, &id, "accepted").to_string().contains("s3cret"));
        body
    };
    let body = send_and_capture(&slack, &format!("{}/s3cret", slack.url), "POST /s3cret");
    assert_eq!(
        body,
        json!({"text": "&lt;!channel&gt; &amp; @everyone", "mrkdwn": false, "unfurl_links": false, "unfurl_media": false})
    );
    let body = send_and_capture(
        &discord,
        &format!("{}/x?wait=false&thread_id=2", discord.url),
        "POST /x?thread_id=2&wait=true",
    );
    assert_eq!(body, json!({"content": TEXT_WITH_MENTIONS, "allowed_mentions": {"parse": []}, "flags": 4}));
    let body = send_and_capture(&teams, &format!("{}/x?sig=s3cret", teams.url), "POST /x?sig=s3cret");
    assert_eq!(body["attachments"][0]["content"]["body"][0]["inlines"][0]["text"], TEXT_WITH_MENTIONS);
    let body = send_and_capture(&telegram, "telegram:-100", "POST /bot1:s3cret/sendMessage");
    assert_eq!(
        body,
        json!({"chat_id": "-100", "text": TEXT_WITH_MENTIONS, "link_preview_options": {"is_disabled": true}})
    );
}

#[test]
fn links_keep_their_previews_outside_required_classes() {
    let (server, [.., telegram]) = start_with_mock_platforms();
    let mut request = chat_notification("telegram:1");
    request["class"] = json!("transactional");
    server.send("k", &request);
    assert_eq!(telegram.next_request().json(), json!({"chat_id": "1", "text": TEXT_WITH_MENTIONS}));
}

#[test]
fn a_group_that_became_a_supergroup_gets_the_message_and_the_timeline_has_its_new_address() {
    let (server, [.., telegram]) = start_with_mock_platforms();
    let id = server.send("k", &chat_notification("telegram:-5"));
    telegram.next_request().respond(400, &json!({"ok": false, "parameters": {"migrate_to_chat_id": -1_001_234}}));
    let second_call = telegram.next_request();
    assert_eq!(second_call.json()["chat_id"], "-1001234");
    second_call.respond(200, &json!({"ok": true}));
    let timeline = expect_final_state(&server, &id, "accepted")["timeline"].to_string();
    assert!(timeline.contains("change its address to telegram:-1001234"), "{timeline}");
}

#[test]
fn a_rate_limited_chat_is_deferred_without_blocking_other_chats() {
    let (server, [.., telegram]) = start_with_mock_platforms();
    let wait_until_deferred = |id: &str| {
        drop(server.wait_for_deliveries(id, "the delivery is deferred", |delivery| delivery["state"] == "deferred"))
    };
    let rate_limited_id = server.send("1", &chat_notification("telegram:1"));
    telegram.next_request().respond(429, &json!({"parameters": {"retry_after": 600}}));
    wait_until_deferred(&rate_limited_id);
    wait_until_deferred(&server.send("2", &chat_notification("telegram:1")));
    let other_chat_id = server.send("3", &chat_notification("telegram:2"));
    telegram.next_request().respond(200, &json!({"ok": true, "result": {"message_id": 5}}));
    assert_eq!(expect_final_state(&server, &other_chat_id, "accepted")["provider_ref"], "5");
    telegram.assert_no_requests();
}

#[test]
fn slow_an_older_version_is_not_resent_after_a_newer_one() {
    let (server, [slack, ..]) = start_with_mock_platforms();
    let send = |text: &str, version: u8| {
        let request = json!({"class": "security", "to": {"chat": format!("{}/ops", slack.url)}, "channels": ["chat"],
            "content": {"text": text}, "collapse": "incident", "version": version});
        server.send(text, &request)
    };
    let down = send("DOWN", 1);
    let first_call = slack.next_request();
    let up = send("UP", 2);
    first_call.respond_with(503, &[], "");
    let second_call = slack.next_request();
    assert_eq!(second_call.json()["text"], "UP");
    second_call.respond_with(200, &[], "ok");
    expect_final_state(&server, &up, "accepted");
    assert_eq!(expect_final_state(&server, &down, "superseded")["may_have_arrived"], true);
    slack.assert_no_requests();
}

#[test]
fn slow_the_same_refusal_for_many_chats_becomes_an_account_error() {
    // Anyone can host a Teams workflow, so refusals from Teams do not raise an alert.
    for (platform_index, status, raises_alert) in [(0, 400, true), (2, 403, false)] {
        let (server, stubs) = start_with_mock_platforms();
        let stub = &stubs[platform_index];
        let send_refused = |number: u8, _calls: usize| {
            let id = server.send(&number.to_string(), &chat_notification(&format!("{}/{number}", stub.url)));
            stub.next_request().respond_with(status, &[], "no");
            id
        };
        StreakCheck { server: &server, provider: "p", normal_outcome: ("failed", 1), expects_alert: raises_alert }
            .run(send_refused, || stub.next_request().respond_with(200, &[], "ok"));
    }
}

#[test]
fn an_address_outside_the_allowed_platforms_is_never_called() {
    let (server, [slack, .., unlisted_stub]) = start_with_mock_platforms();
    let userinfo_url = format!("{}@{}/x", slack.url, unlisted_stub.url.trim_start_matches("http://"));
    let https_url = unlisted_stub.url.replace("http://", "https://");
    for address in [&format!("{}/x", unlisted_stub.url), &userinfo_url, &https_url, "general"] {
        assert_eq!(
            expect_final_state(&server, &server.send(address, &chat_notification(address)), "failed")["timeline"][1]["why"],
            "not_allowed"
        );
    }
    unlisted_stub.assert_no_requests();
}

#[test]
fn a_deleted_discord_webhook_is_not_called_again_until_its_url_is_replaced() {
    let (server, [_, discord, ..]) = start_with_mock_platforms();
    let path = "/v1/recipients/team/destinations/alerts";
    let store = |name: &str| server.put(path, &json!({"chat": format!("{}/{name}", discord.url)}));
    let mut request = chat_notification("");
    request["to"] = json!({"recipient": "team"});
    store("old");
    for (key, code, is_gone) in [("channel", 10_003, Value::Null), ("webhook", 10_015, json!(true))] {
        let id = server.send(key, &request);
        discord.next_request().respond(404, &json!({"code": code}));
        server.wait_until_terminal(&id);
        assert_eq!(server.get(path)["gone"], is_gone, "{key}");
    }
    expect_final_state(&server, &server.send("later", &request), "suppressed");
    discord.assert_no_requests();

    store("new");
    assert_eq!(server.get(path)["gone"], Value::Null);
    server.send("replaced", &request);
    assert_eq!(discord.next_request().request_line, "POST /new?wait=true");
}
