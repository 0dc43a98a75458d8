//! Notifications in every state that can be reached without a real provider.

use serde_json::{Value, json};

use super::{SEND_AT, Scenario, notification_path};
use crate::api::expect_str;
use crate::mock_provider::{REFUSED_NUMBER, SERVER_ERROR_NUMBER};
use crate::wait::wait_for;

/// A plain email to `<name>@example.com`, with the members of `extra` added.
pub fn email_request(class: &str, name: &str, extra: Value) -> Value {
    let mut request = json!({
        "class": class,
        "to": {"email": format!("{name}@example.com")},
        "content": {"subject": format!("For {name}"), "text": "Hello."},
    });
    request.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    request
}

fn sms_request(class: &str, number: &str) -> Value {
    json!({"class": class, "to": {"phone": number}, "channels": ["sms"], "content": {"sms": "Hello."}})
}

pub fn full_email_request(name: &str) -> Value {
    json!({
        "class": "receipt", "unique": name, "scope": "order:1", "reference": name, "group": "orders",
        "metadata": {"order": 1}, "expires_at": "2026-01-17T00:00:00Z",
        "to": {"email": format!("{name}@example.com"), "locale": "sv", "time_zone": "Europe/Stockholm"},
        "content": {
            "subject": "Your order", "text": "Thanks.", "html": "<p>Thanks.</p><img src=\"cid:logo\">",
            "from": "Shop <shop@example.com>", "reply_to": ["help@example.com"], "headers": {"X-Order": "1"},
            "cc": [format!("{name}-cc@example.com")], "bcc": [format!("{name}-bcc@example.com")],
            "attachments": [
                {"filename": "receipt.txt", "content_type": "text/plain", "base64": "UGFpZC4K".repeat(200)},
                {"filename": "logo.png", "content_type": "image/png", "base64": "bG9nbw==", "cid": "logo"},
            ],
        },
    })
}

pub(super) fn push_request(recipient: &str) -> Value {
    json!({
        "class": "transactional", "to": {"recipient": recipient}, "channels": ["push"], "collapse": "score",
        "content": {"push": {"title": "Goal", "body": "1:0", "badge": 1, "urgency": "low", "data": {"match": "7"}}},
    })
}

fn comment_request(name: &str, author: &str) -> Value {
    json!({"class": "activity", "to": {"email": format!("{name}@example.com")}, "template": "activity",
        "digest": "comments", "data": {"who": author}})
}

fn escalating_request(name: &str) -> Value {
    json!({"class": "escalating", "to": {"recipient": name, "email": format!("{name}@example.com")},
        "content": {"subject": "Alert", "text": "Look.", "push": {"title": "Alert"}}})
}

fn with_send_at(mut request: Value) -> Value {
    request["send_at"] = SEND_AT.into();
    request
}

impl Scenario {
    /// Creates deliveries in the first server run that expire, become tombstones or become due by the second.
    pub(super) fn create_old_deliveries(&mut self) {
        self.submit("tombstone", "accepted", email_request("brief", "tombstone", json!({})));
        let times = json!({"send_at": "2026-01-13T13:00:00Z", "expires_at": "2026-01-15T11:00:00Z"});
        self.submit("expired", "scheduled", email_request("receipt", "expired", times));
        let mut digest_item = comment_request("folded", "Ann");
        digest_item["send_at"] = "2026-01-15T10:00:00Z".into();
        self.submit("folded", "deferred", digest_item);
        self.submit("escalated", "deferred", escalating_request("escalated"));
    }

    pub(super) fn wait_for_old_deliveries(&mut self) {
        self.api.wait_for_status(&notification_path(&self.manifest, "tombstone"), 404);
        self.wait_for_state("expired", "expired");
        self.wait_for_state("escalated", "accepted");
    }

    /// Waits for the digest that was due at startup. Sending it may take ten seconds, so this step comes late.
    pub(super) fn wait_for_old_digest(&mut self) {
        self.wait_for_state("folded", "cancelled");
        self.api.wait_for_messages("folded@example.com", 1);
    }

    pub(super) fn create_accepted_deliveries(&mut self) {
        self.submit("full", "accepted", full_email_request("full"));
        // Submit a duplicate, so that the stored record has a duplicate count.
        self.submit("full", "accepted", full_email_request("full"));
        self.submit("push", "accepted", push_request("ann"));
        self.submit("sms", "accepted", sms_request("receipt", "+46701740605"));
        self.submit("marketing", "accepted", email_request("marketing", "marketing", json!({})));
        self.submit("cap-first", "accepted", email_request("capped", "capped", json!({"scope": "order:7"})));
        self.submit("throttled-first", "accepted", email_request("throttled", "throttled", json!({})));
    }

    pub(super) fn create_unsent_deliveries(&mut self) {
        self.submit("failed", "failed", sms_request("receipt", REFUSED_NUMBER));
        self.submit("unknown", "unknown", sms_request("once", SERVER_ERROR_NUMBER));
        self.submit("suppressed", "suppressed", email_request("receipt", "blocked", json!({})));
        let opted_out_recipient = json!({"to": {"recipient": "ann"}});
        self.submit("opted-out", "suppressed", email_request("digest", "ann", opted_out_recipient));
        self.submit("cap-full", "suppressed", email_request("capped", "capped", json!({"scope": "order:7"})));
        let versioned_request =
            |version: u32| email_request("receipt", "collapse", json!({"collapse": "eta", "version": version}));
        self.submit("collapse", "scheduled", with_send_at(versioned_request(3)));
        self.submit("outdated", "scheduled", with_send_at(versioned_request(2)));
        self.submit("superseded", "superseded", versioned_request(1));
    }

    pub(super) fn perform_operator_actions(&mut self) {
        self.submit("cancelled", "scheduled", with_send_at(email_request("receipt", "cancelled", json!({}))));
        let path = notification_path(&self.manifest, "cancelled");
        self.api.call(&format!("POST {path}/cancel"), json!({"why": "wrong price"}));
        let after_first_send = json!({"after_send": 1});
        let resolution = json!({"to": "delivered", "why": "confirmed by phone"});
        for (action, request, state_before, body, state_after) in [
            ("resolve", sms_request("once", SERVER_ERROR_NUMBER), "unknown", resolution, "delivered"),
            ("redrive", sms_request("receipt", REFUSED_NUMBER), "failed", after_first_send.clone(), "failed"),
            ("send-again", email_request("receipt", "again", json!({})), "accepted", after_first_send, "accepted"),
        ] {
            let notification = self.submit(action, state_before, request);
            let route = format!("POST /v1/deliveries/{}/{action}", expect_str(&notification["deliveries"][0]["id"]));
            self.api.with_idempotency_key(action).call(&route, body.clone());
            self.wait_for_state(action, state_after);
            self.manifest["actions"][action] = json!({"route": route, "body": body});
        }
    }

    pub(super) fn create_waiting_deliveries(&mut self) {
        self.submit("scheduled-full", "scheduled", with_send_at(full_email_request("scheduled")));
        self.submit("scheduled-push", "scheduled", with_send_at(push_request("ann")));
        self.submit("scheduled-sms", "scheduled", with_send_at(sms_request("receipt", "+46701740605")));
        let template_request = json!({"class": "receipt", "to": {"recipient": "ann"}, "template": "greeting",
            "data": {"name": "Ann"}, "send_at": {"local": "2026-01-15T15:00:00"}});
        self.submit("scheduled-template", "scheduled", template_request);
        let chat_request = json!({"class": "receipt", "to": {"chat": "telegram:12345"}, "channels": ["chat"],
            "content": {"text": "Hello."}});
        self.submit("scheduled-chat", "scheduled", with_send_at(chat_request));
        self.submit("digest-1", "deferred", comment_request("digest", "Bob"));
        self.submit("digest-2", "deferred", comment_request("digest", "Cy"));
        self.submit("cap-deferred", "deferred", email_request("throttled", "throttled", json!({})));
        self.submit("escalating", "deferred", escalating_request("escalating"));
        self.api.wait_for_value(&notification_path(&self.manifest, "escalating"), "/deliveries/0/state", "accepted");
        wait_for("the outbox to have nothing in flight", || {
            let in_flight_notifications = self.api.get("/v1/notifications?state=sending")["data"].take();
            if in_flight_notifications == json!([]) { Ok(()) } else { Err(String::new()) }
        });
        self.api.call("PUT /v1/outbox/misbehaviour", json!({"fail_next": 1}));
        self.submit("retry", "deferred", email_request("slow_retry", "retry", json!({})));
    }
}
