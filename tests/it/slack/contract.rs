//! The provider contract: what each reply, or the lack of one, means for a message.

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::{Value, json};

use super::{Fixture, POST, config, error, history_with, message, posted};
use crate::sms::expect_final_state;

/// Sends a message through a provider at `url`, and returns its first attempt's outcome and reason.
fn first_attempt(app: &Fixture, url: &str, settings: &str) -> String {
    app.server.reload(&format!(
        "{}\nchannel_per_minute = 0\nworkspace_per_minute = 0\n{settings}",
        config(url, &app.receiver.url)
    ));
    let id = app.send(url, "acme", "C1");
    let attempt = |delivery: &Value| {
        delivery["timeline"].as_array().unwrap().iter().find(|entry| entry["outcome"].is_string()).cloned()
    };
    let notification = app.server.wait_for_deliveries(&id, "an attempt", |delivery| attempt(delivery).is_some());
    app.server.post(&format!("/v1/notifications/{id}/cancel"), url, &json!({}));
    assert!(!app.server.wait_until_terminal(&id).to_string().contains("xoxb"));
    let attempt = attempt(&notification["deliveries"][0]).unwrap();
    ["outcome", "why"].map(|name| attempt[name].as_str().unwrap()).join(" ")
}

#[test]
fn slow_only_ok_true_with_a_message_is_a_success() {
    let app = Fixture::start();
    let refusal = |name| ApiReply::json(200, &error(name));
    for (reply, expected) in [
        (refusal("channel_not_found"), "recipient_gone no_such_recipient"),
        (refusal("not_in_channel"), "refused recipient_refused"),
        (refusal("invalid_blocks"), "refused content_refused"),
        (refusal("restricted_action_read_only_channel"), "refused policy_refused"),
        (refusal("service_unavailable"), "not_accepted try_later"),
        (refusal("quotes xoxb-acme"), "not_accepted unrecognised"),
        (refusal("internal_error"), "unknown provider_failed"),
        (refusal("fatal_error"), "unknown provider_failed"),
        (ApiReply::json(200, &json!({"ok": true})), "unknown unrecognised"),
        (ApiReply::text(200, "<html>"), "unknown unrecognised"),
        (ApiReply::text(500, ""), "unknown provider_failed"),
        (ApiReply::Disconnect, "unknown cut_after"),
        (ApiReply::Stall, "unknown timed_out_after"),
        (refusal("ratelimited"), "throttled rate_limited"),
    ] {
        let settings = if matches!(reply, ApiReply::Stall) { "timeouts.response = '500ms'" } else { "" };
        assert_eq!(first_attempt(&app, &ApiStub::start([reply]).url, settings), expected);
    }
}

#[test]
fn a_failure_before_the_request_is_not_accepted() {
    let app = Fixture::start();
    assert_eq!(first_attempt(&app, &app.slack.url.replace("http:", "https:"), ""), "not_accepted tls_failed");
}

#[test]
fn a_lost_reply_is_settled_from_the_messages_own_metadata() {
    let app = Fixture::start();
    let id = app.send("1", "acme", "C1");
    let history = history_with(&app.expect(POST));
    let first_page = json!({"ok": true, "messages": [], "response_metadata": {"next_cursor": "2"}});
    app.expect("conversations.history").respond(200, &first_page);
    app.expect("conversations.history").respond(200, &history);
    let delivery = expect_final_state(&app.server, &id, "accepted");
    assert_eq!(delivery["provider_ref"], "C1:2.2");
    assert_eq!(history["messages"][1]["metadata"]["event_payload"]["delivery"], delivery["id"]);

    let same_text = app.send("2", "acme", "C1");
    drop(app.expect(POST));
    app.expect("conversations.history").respond(200, &history);
    app.wait_until_deferred(&same_text);
    app.slack.assert_no_requests();
}

#[test]
fn without_history_the_same_message_is_resent_and_flagged() {
    let app = Fixture::start();
    app.connect("narrow", "chat:write");
    for brand in ["narrow", "acme"] {
        let id = app.send(brand, brand, "C1");
        let lost = app.expect(POST).form();
        if brand == "acme" {
            app.expect("conversations.history").respond(200, &error("not_in_channel"));
        }
        let resend = app.expect(POST);
        assert_eq!(resend.form(), lost);
        resend.respond(200, &posted());
        assert!(expect_final_state(&app.server, &id, "accepted")["reason"].as_str().unwrap().contains("two copies"));
    }
}

#[test]
fn a_lost_user_lookup_is_retried_even_at_most_once() {
    let app = Fixture::start();
    let mut request = message("acme", "ann@example.com");
    request["class"] = "transactional".into();
    let id = app.server.send("1", &request);
    drop(app.expect("users.lookupByEmail"));
    app.expect("users.lookupByEmail").respond(200, &error("users_not_found"));
    assert!(expect_final_state(&app.server, &id, "bounced")["reason"].as_str().unwrap().contains("users_not_found"));
    let id = app.server.send("2", &request);
    app.expect("users.lookupByEmail").respond(200, &json!({"ok": true, "user": {"id": "U1"}}));
    app.accept_post(&id);
}

#[test]
fn lost_replies_share_a_page_of_history() {
    let app = Fixture::start();
    let ids = ["1", "2", "3"].map(|key| app.send(key, "acme", "C1"));
    let posts = ids.each_ref().map(|_| app.expect(POST));
    let messages = posts.map(|post| history_with(&post)["messages"][1].take());
    app.expect("conversations.history").respond(200, &json!({"ok": true, "messages": messages}));
    for id in &ids {
        expect_final_state(&app.server, id, "accepted");
    }
    app.slack.assert_no_requests();
}
