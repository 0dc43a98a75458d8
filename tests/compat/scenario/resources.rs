//! Everything stored besides notifications.

use serde_json::{Value, json};

use super::deliveries::{email_request, push_request};
use super::{SEND_AT, Scenario};
use crate::api::{PASSWORD, expect_str};

impl Scenario {
    pub(super) fn create_schedules(&mut self) {
        self.api.call("PUT /v1/recipients/removed", json!({"email": "removed@example.com"}));
        for (name, to) in [
            ("daily", json!({"email": "daily@example.com"})),
            ("paused", json!({"email": "never@example.com"})),
            ("refused", json!({"recipient": "removed"})),
        ] {
            let missed_run_policy =
                if name == "paused" { json!({"policy": "skip"}) } else { json!({"policy": "catch_up", "most": 1}) };
            let schedule = json!({
                "cron": "0 0 * * *", "time_zone": "Europe/Stockholm", "until": "2027-01-01T00:00:00Z",
                "missed": missed_run_policy,
                "notification": email_request("receipt", name, json!({"to": to})),
            });
            self.api.call(&format!("PUT /v1/schedules/{name}"), schedule);
        }
        self.api.call("POST /v1/schedules/paused/pause", Value::Null);
        // Without an address, the schedule's run is refused. Deleting the recipient would delete the schedule too.
        self.api.call("PUT /v1/recipients/removed", json!({}));
        self.api.call("PUT /v1/recipients/deleted", json!({"email": "deleted@example.com"}));
        self.api.call("DELETE /v1/recipients/deleted", Value::Null);
    }

    pub(super) fn wait_for_schedules(&mut self) {
        self.api.wait_for_value("/v1/schedules/daily", "/last_run/outcome", "accepted");
        self.api.wait_for_value("/v1/schedules/refused", "/last_run/outcome", "refused");
        self.api.wait_for_messages("daily@example.com", 1);
    }

    pub(super) fn create_recipients(&mut self) {
        let profile = json!({"email": "Ann <ann@example.com>", "phone": "+46701740608", "locale": "sv",
            "time_zone": "Europe/Stockholm", "attributes": {"plan": "pro"}});
        self.api.call("PUT /v1/recipients/ann", profile);
        // The second token replaces the first, which stays on record.
        for token in ["aa", "bb"] {
            let device =
                json!({"kind": "apns", "token": token.repeat(32), "app": "com.example.app", "environment": "sandbox"});
            self.api.call("PUT /v1/recipients/ann/devices/phone", device);
        }
        self.api
            .call("PUT /v1/recipients/ann/devices/tablet", json!({"kind": "fcm", "token": "fake-fcm-token".repeat(4)}));
    }

    /// The push service reports one subscription as gone, so the next push skips that device.
    pub(super) fn create_dead_device(&mut self, service_url: &str) {
        // The example keys of RFC 8291.
        let keys = json!({"auth": "BTBZMqHH6r4Tts7J_aSIgg",
            "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"});
        let subscription = json!({"endpoint": format!("{service_url}/gone"), "keys": keys});
        let browser = json!({"kind": "web_push", "subscription": subscription, "app": "shop.example"});
        self.api.call("PUT /v1/recipients/cy/devices/browser", browser);
        self.submit("dead-token", "bounced", push_request("cy"));
        self.api.wait_for_value("/v1/recipients/cy/devices/browser", "/standing", "dead");
        self.api.call("PUT /v1/recipients/cy/devices/phone", json!({"kind": "apns", "token": "cc".repeat(32)}));
        self.submit("left-out", "accepted", push_request("cy"));
    }

    pub(super) fn create_preferences_and_suppressions(&mut self) {
        let preferences = json!({"every": {"sms": false},
            "categories": {"digest": {"all": false}, "marketing": {"all": false, "email": true}}});
        self.api.call("PUT /v1/preferences/ann", preferences);
        self.manifest["link"] = self.api.call("POST /v1/preferences/ann/link", json!({"locale": "de"}))["url"].take();
        for mut suppression in [
            json!({"address": "blocked@example.com", "kind": "manual", "note": "asked by phone"}),
            json!({"address": "bounced@example.com", "kind": "hard_bounce", "until": "2026-06-01T00:00:00Z"}),
            json!({"address": "complained@example.com", "kind": "complaint"}),
            json!({"address": "unsubscribed@example.com", "kind": "unsubscribe", "category": "marketing"}),
        ] {
            suppression["channel"] = "email".into();
            self.api.call("POST /v1/suppressions", suppression);
        }
    }

    /// Publishes a template and stores a brand, and leaves a notification waiting with both.
    pub(super) fn create_template_and_brand(&mut self) {
        self.api.publish_template("note", "From {{ belfry.brand.name }}");
        let brand = json!({"name": "Acme", "reply_to": "help@example.com", "logo_url": "https://example.com/a.png",
            "color": "#0f766e", "footer": "Acme Ltd", "data": {"phone": "555"}});
        self.api.call("PUT /v1/brands/acme", brand);
        let request = json!({"class": "receipt", "to": {"email": "branded@example.com"}, "template": "note",
            "brand": "acme", "send_at": SEND_AT});
        self.submit("scheduled-branded", "scheduled", request);
    }

    pub(super) fn create_keys_and_users(&mut self) {
        let key_request =
            json!({"name": "shop", "environment": "test", "namespace": "shop", "can": ["send", "read", "admin"]});
        self.manifest["api_key"] = self.api.call("POST /v1/keys", key_request)["key"].take();
        let revoked_key =
            self.api.call("POST /v1/keys", json!({"name": "old", "environment": "test", "can": ["read"]}));
        self.api.call(&format!("DELETE /v1/keys/{}", expect_str(&revoked_key["id"])), Value::Null);
        self.manifest["revoked_key"] = revoked_key["key"].clone();

        let cookie = self.api.sign_in(&json!({"name": "admin", "password": PASSWORD, "first": "by-key"}));
        let admin = self.api.with_session(&cookie);
        let session = admin.get("/admin/api/session");
        let admin =
            admin.with_header("belfry-csrf", expect_str(&session["user"]["csrf"])).with_header("belfry-why", "setup");
        admin.call("POST /admin/api/users", json!({"name": "helpdesk", "role": "support", "password": PASSWORD}));
        admin.call("POST /admin/api/providers/gateway", json!({"what": "drain", "rate": 500}));
        self.manifest["session"] = cookie.into();
    }

    pub(super) fn create_webhooks(&mut self, receiver_url: &str) {
        for (name, signing, class, state) in [
            ("working", "hmac", "receipt", "accepted"),
            ("gone", "ed25519", "receipt", "failed"),
            ("failing", "hmac", "once", "unknown"),
            ("disabled", "hmac", "receipt", "parked"),
        ] {
            let endpoint =
                json!({"url": format!("{receiver_url}/{name}"), "owner_email": "ops@example.com", "signing": signing});
            self.api.call(&format!("PUT /v1/endpoints/{name}"), endpoint);
            if name == "disabled" {
                self.api.call("POST /v1/endpoints/disabled/disable", Value::Null);
            }
            let request = json!({"class": class, "to": {"webhook": format!("endpoint:{name}")},
                "channels": ["webhook"], "content": {"webhook": {"type": "order.paid"}}});
            self.submit(&format!("webhook-{name}"), state, request);
        }
        self.api.with_idempotency_key("rotate").call("POST /v1/endpoints/working/rotate", json!({"overlap": "24h"}));
        self.api.wait_for_messages("ops@example.com", 1);
    }

    pub(super) fn fill_inbox(&mut self) {
        for state in ["archived", "read", "unread"] {
            let request = json!({"class": "transactional", "to": {"recipient": "ann"}, "channels": ["inbox"],
                "content": {"push": {"title": state, "link": "https://app.example.com/orders"}}});
            self.submit(&format!("inbox-{state}"), "accepted", request);
            let newest_id = self.api.get("/v1/inbox/ann")["data"][0]["id"].take();
            self.api.call("PUT /v1/inbox/ann/state", json!({"ids": [newest_id], "state": state}));
        }
        self.manifest["inbox_token"] =
            self.api.call("POST /v1/recipients/ann/token", json!({"can": ["inbox"], "lasts": "1h"}))["token"].take();
    }

    /// Creates three OTP codes: a valid code with one wrong guess, a used code and a locked code.
    pub(super) fn create_codes(&mut self) {
        for (purpose, wrong_guess_count) in [("valid", 1), ("used", 0), ("locked", 5)] {
            let address = format!("code-{purpose}@example.com");
            let request = json!({"recipient": "bob", "purpose": purpose, "to": {"email": address}});
            let response = self.api.with_idempotency_key(purpose).call("POST /v1/codes", request);
            let path = format!("/v1/notifications/{}", expect_str(&response["notification"]["id"]));
            self.api.wait_for_value(&path, "/state", "accepted");
            let message = self.api.wait_for_messages(&address, 1).remove(0);
            let mut numbers = expect_str(&message["message"]["text"]).split(|ch: char| !ch.is_ascii_digit());
            let code = numbers.find(|number| number.len() == 6).unwrap();
            let wrong_code = if code == "000000" { "111111" } else { "000000" };
            let guesses = std::iter::repeat_n(wrong_code, wrong_guess_count).chain((purpose == "used").then_some(code));
            for (index, guess) in guesses.enumerate() {
                let check_request = json!({"recipient": "bob", "purpose": purpose, "code": guess});
                self.api
                    .with_idempotency_key(&format!("{purpose}-{index}"))
                    .call("POST /v1/codes/check", check_request);
            }
            self.manifest["codes"][purpose] = code.into();
        }
    }

    /// Creates three broadcasts: one paused after its canary, one aborted and one draft.
    pub(super) fn create_broadcasts(&mut self) {
        for name in ["paused", "aborted", "draft"] {
            let broadcast = json!({
                "name": name, "canary": 2, "rate": {"rows": 1000, "per": "1s"}, "starts_at": "2026-01-15T11:00:00Z",
                "local_time": {"at": "2026-01-15T09:00:00", "zone": "Europe/Stockholm"},
                "notification": {"class": "once", "template": "greeting", "data": {"name": "customer"}},
            });
            let response = self.api.with_idempotency_key(name).call("POST /v1/broadcasts", broadcast);
            self.manifest["broadcasts"][name] = format!("/v1/broadcasts/{}", expect_str(&response["id"])).into();
        }
        let audience = "id,email,name,locale,time_zone,recipient\n0,,Nobody,,,\n1,row1@example.com,One,,,\n\
            2,row2@example.com,Two,,,\n3,row3@example.com,Three,de,Europe/Berlin,\n\
            4,not-an-address,Four,,,\n5,,Five,,,ann\n";
        let (paused_path, aborted_path) =
            (&self.manifest["broadcasts"]["paused"], &self.manifest["broadcasts"]["aborted"]);
        let upload =
            self.api.request(&format!("PUT {}/audience", expect_str(paused_path))).header("content-type", "text/csv");
        upload.body(audience).send().unwrap().error_for_status().unwrap();
        self.api.call(&format!("POST {}/start", expect_str(paused_path)), Value::Null);
        self.api.wait_for_value(expect_str(paused_path), "/state", "paused");
        self.api.wait_for_messages("row2@example.com", 1);
        self.api.call(&format!("POST {}/abort", expect_str(aborted_path)), Value::Null);
    }

    pub(super) fn create_redrive(&mut self) {
        let request = json!({"channel": "sms", "canary": 1, "rate": 50, "include": ["may_repeat"]});
        let redrive = self.api.with_idempotency_key("bulk").call("POST /v1/redrives", request);
        self.api.wait_for_value(&format!("/v1/redrives/{}", expect_str(&redrive["id"])), "/state", "ready");
    }

    pub(super) fn create_pauses(&mut self) {
        for pause in [
            json!({"what": "all", "tenant": "other"}),
            json!({"what": "channel", "name": "chat", "tenant": "other"}),
            json!({"what": "provider", "name": "bell", "tenant": "other"}),
            json!({"what": "template", "name": "greeting", "tenant": "other"}),
            json!({"what": "class", "name": "security", "forced": true, "until": "2026-02-01T00:00:00Z"}),
        ] {
            self.api.call("POST /v1/pauses", pause);
        }
        // A code's content is deleted once it is sent, so pause the template to keep one code's content in the store.
        self.api.call("POST /v1/pauses", json!({"what": "template", "name": "login_code", "forced": true}));
        let request = json!({"recipient": "bob", "purpose": "held", "to": {"email": "never@example.com"}});
        self.api.with_idempotency_key("held").call("POST /v1/codes", request);
        let pause = self.api.call("POST /v1/pauses", json!({"what": "group", "name": "held", "why": "check the text"}));
        self.manifest["pause"] = pause["id"].clone();
        self.api.call("POST /v1/pauses", json!({"what": "group", "name": "delayed", "until": SEND_AT}));
        self.submit("delayed", "deferred", email_request("receipt", "delayed", json!({"group": "delayed"})));
        self.submit("paused", "deferred", email_request("receipt", "paused", json!({"group": "held"})));
    }
}
