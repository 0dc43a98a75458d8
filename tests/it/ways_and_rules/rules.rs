//! The rules: what each sets up, what it changes while the message waits, and where the message must then arrive.

use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::{Cell, TIMEOUT, wait_until_decided};
use crate::server::LiveServer;

pub const EARLIER_GROUP: &str = "earlier";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    OptOut,
    LateOptOut,
    Suppression,
    Cap,
    CapAcrossDevices,
    QuietHours,
    Erasure,
    OptOutThenErasure,
    ChangedAddress,
    UnsubscribeThenChangedAddress,
    ChangedDevice,
    OneApp,
    LiveActivity,
    UnreadBadge,
    /// Browsers are left out of this push and the next, because they would display nothing.
    BadgeOnly,
    SilentPush,
    MissingChannel,
    /// The template reads the profile's locale, for which it has no translation.
    Locale,
    Workspace,
    OtherWorkspace,
    /// This and the following rules name the person by address alone.
    AddressOptOut,
    AddressLateOptOut,
    /// The person is stored, and opts out, only while the message waits.
    AddressOfLateRecipient,
    /// One of the two recipients with the address has opted out.
    SharedAddress,
}

impl Rule {
    pub const ALL: [Self; 24] = [
        Self::OptOut,
        Self::LateOptOut,
        Self::Suppression,
        Self::Cap,
        Self::CapAcrossDevices,
        Self::QuietHours,
        Self::Erasure,
        Self::OptOutThenErasure,
        Self::ChangedAddress,
        Self::UnsubscribeThenChangedAddress,
        Self::ChangedDevice,
        Self::OneApp,
        Self::LiveActivity,
        Self::UnreadBadge,
        Self::BadgeOnly,
        Self::SilentPush,
        Self::MissingChannel,
        Self::Locale,
        Self::Workspace,
        Self::OtherWorkspace,
        Self::AddressOptOut,
        Self::AddressLateOptOut,
        Self::AddressOfLateRecipient,
        Self::SharedAddress,
    ];

    pub fn is_by_address(self) -> bool {
        matches!(
            self,
            Self::AddressOptOut | Self::AddressLateOptOut | Self::AddressOfLateRecipient | Self::SharedAddress
        )
    }

    pub fn channels(self) -> &'static [&'static str] {
        match self {
            Self::CapAcrossDevices
            | Self::ChangedDevice
            | Self::OneApp
            | Self::LiveActivity
            | Self::UnreadBadge
            | Self::BadgeOnly
            | Self::SilentPush => &["push"],
            Self::MissingChannel => &["push", "email"],
            _ => &["email"],
        }
    }

    pub fn template(self) -> &'static str {
        match self {
            Self::UnreadBadge => "badge",
            Self::BadgeOnly => "count",
            Self::SilentPush => "silent",
            _ => "news",
        }
    }

    pub fn app(self) -> Option<&'static str> {
        (self == Self::OneApp).then_some("courier")
    }

    pub fn brand(self) -> &'static str {
        if self == Self::Workspace { "acme" } else { "shop" }
    }

    pub fn current_email(self) -> &'static str {
        if matches!(self, Self::ChangedAddress | Self::UnsubscribeThenChangedAddress) { "new-email" } else { "email" }
    }

    pub fn expected_addresses(self) -> &'static [&'static str] {
        match self {
            Self::MissingChannel | Self::Locale | Self::OtherWorkspace | Self::SharedAddress => &["email"],
            Self::ChangedAddress => &["new-email"],
            Self::CapAcrossDevices => &["phone", "tablet"],
            Self::ChangedDevice | Self::OneApp => &["new-phone"],
            Self::LiveActivity | Self::UnreadBadge | Self::BadgeOnly | Self::SilentPush => &["phone"],
            Self::OptOut
            | Self::LateOptOut
            | Self::Suppression
            | Self::Cap
            | Self::QuietHours
            | Self::Erasure
            | Self::OptOutThenErasure
            | Self::UnsubscribeThenChangedAddress
            | Self::AddressOptOut
            | Self::AddressLateOptOut
            | Self::AddressOfLateRecipient
            | Self::Workspace => &[],
        }
    }
}

impl Cell {
    pub fn prepare(self, server: &LiveServer) {
        if self.rule != Rule::AddressOfLateRecipient {
            self.set_email(server, "email");
            self.prepare_rule(server);
            self.set_email(server, self.rule.current_email());
        }
    }

    fn prepare_rule(self, server: &LiveServer) {
        match self.rule {
            Rule::OptOut | Rule::AddressOptOut => self.opt_out(server, ""),
            Rule::SharedAddress => {
                self.opt_out(server, "");
                server.put(&format!("/v1/recipients/{}_other", self.id()), &json!({"email": self.address("email")}));
            }
            Rule::Workspace | Rule::OtherWorkspace => self.opt_out(server, "?brand=acme"),
            Rule::Suppression => {
                let suppression = json!({"channel": "email", "address": self.address("email"), "kind": "unsubscribe"});
                server.post("/v1/suppressions", "-", &suppression);
            }
            Rule::Cap => self.send_earlier_emails(server, 2),
            Rule::CapAcrossDevices => {
                self.send_earlier_emails(server, 1);
                self.register(server, "phone");
                self.register(server, "tablet");
            }
            Rule::QuietHours => {
                let time = |hours| (Timestamp::now() + SignedDuration::from_hours(hours)).strftime("%H:%M").to_string();
                let preferences = json!({"quiet_hours": {"start": time(-1), "end": time(1)}});
                server.put(&format!("/v1/preferences/{}", self.id()), &preferences);
            }
            Rule::OptOutThenErasure => {
                self.opt_out(server, "");
                self.erase(server);
            }
            Rule::UnsubscribeThenChangedAddress => {
                self.send_earlier_emails(server, 1);
                let email = self.outbox(server, "email").remove(0);
                let link = email["message"]["text"].as_str().unwrap().trim();
                let path = &link[link.find("/u/").unwrap()..];
                assert_eq!(server.post_callback(path, ("accept", "*/*"), "List-Unsubscribe=One-Click".into()), 200);
            }
            Rule::ChangedDevice => self.register(server, "phone"),
            Rule::UnreadBadge => {
                self.register(server, "phone");
                self.add_unread_message(server);
            }
            Rule::BadgeOnly | Rule::SilentPush => {
                self.register(server, "phone");
                self.register_browser(server);
            }
            Rule::OneApp => {
                self.register_as(server, "phone", json!({"kind": "fcm", "app": "courier"}));
                self.register_as(server, "tablet", json!({"kind": "fcm", "app": "shop"}));
            }
            Rule::LiveActivity => {
                self.register(server, "phone");
                let token = belfry_domain::hex(self.address("activity").as_bytes());
                let device = json!({"kind": "apns", "token": token, "activity": "order"});
                server.put(&format!("/v1/recipients/{}/devices/activity", self.id()), &device);
            }
            _ => {}
        }
    }

    pub fn change_while_waiting(self, server: &LiveServer) {
        match self.rule {
            Rule::LateOptOut | Rule::AddressLateOptOut => self.opt_out(server, ""),
            Rule::AddressOfLateRecipient => {
                self.set_email(server, "email");
                self.opt_out(server, "");
            }
            Rule::Erasure => self.erase(server),
            Rule::ChangedDevice => {
                self.register(server, "new-phone");
                server.call_with_retries("DELETE", &format!("/v1/recipients/{}/devices/phone", self.id()), None, None);
            }
            Rule::OneApp => {
                self.register_as(server, "new-phone", json!({"kind": "fcm", "app": "courier"}));
                self.register(server, "watch");
                server.call_with_retries("DELETE", &format!("/v1/recipients/{}/devices/phone", self.id()), None, None);
            }
            _ => {}
        }
    }

    /// Checks what the addresses that were reached do not show.
    pub fn check_content(self, server: &LiveServer, id: &str) {
        match self.rule {
            Rule::LiveActivity => {
                let notification = server.get(&format!("/v1/notifications/{id}"));
                assert_eq!(notification["deliveries"].as_array().unwrap().len(), 1, "{self:?}");
            }
            Rule::BadgeOnly | Rule::SilentPush => {
                let notification = server.get(&format!("/v1/notifications/{id}"));
                assert_eq!(notification["deliveries"].as_array().unwrap().len(), 1, "{self:?}");
                assert_eq!(notification["skipped_channels"]["web_push"], "unsupported", "{self:?}");
            }
            Rule::Locale => assert_eq!(self.outbox(server, "email")[0]["message"]["subject"], "News in vi", "{self:?}"),
            Rule::UnreadBadge => {
                let message = self.outbox(server, "phone")[0]["message"].to_string().replace('\\', "");
                assert!(message.contains(r#""notification_count":1"#), "{self:?}: {message}");
            }
            _ => {}
        }
    }

    fn add_unread_message(self, server: &LiveServer) {
        let body = json!({"class": "receipt", "to": {"recipient": self.id()}, "channels": ["inbox"],
            "content": {"push": {"title": "Hello"}}, "group": EARLIER_GROUP});
        wait_until_decided(server, &server.send(&format!("{}/inbox", self.id()), &body));
    }

    fn set_email(self, server: &LiveServer, label: &str) {
        server.put(
            &format!("/v1/recipients/{}", self.id()),
            &json!({"email": self.address(label), "locale": "vi", "attributes": {"cell": self.id()}}),
        );
    }

    fn register(self, server: &LiveServer, label: &str) {
        self.register_as(server, label, json!({"kind": "fcm"}));
    }

    fn register_browser(self, server: &LiveServer) {
        // The example keys of RFC 8291.
        let keys = json!({"auth": "BTBZMqHH6r4Tts7J_aSIgg",
            "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"});
        let subscription = json!({"endpoint": format!("https://push.example/{}", self.id()), "keys": keys});
        let device = json!({"kind": "web_push", "subscription": subscription});
        server.put(&format!("/v1/recipients/{}/devices/browser", self.id()), &device);
    }

    fn register_as(self, server: &LiveServer, label: &str, mut device: serde_json::Value) {
        device["token"] = self.address(label).into();
        server.put(&format!("/v1/recipients/{}/devices/{label}", self.id()), &device);
    }

    fn opt_out(self, server: &LiveServer, query: &str) {
        server.put(
            &format!("/v1/preferences/{}{query}", self.id()),
            &json!({"categories": {self.class(): {"email": false}}}),
        );
    }

    fn erase(self, server: &LiveServer) {
        wait_until("the erasure ends", TIMEOUT, || {
            (server.post("/v1/erasures", "-", &json!({"recipient": self.id()}))["done"] == true).then_some(())
        });
    }

    fn send_earlier_emails(self, server: &LiveServer, count: usize) {
        let body =
            json!({"class": self.class(), "to": {"recipient": self.id()}, "template": "news", "group": EARLIER_GROUP});
        for index in 0..count {
            wait_until_decided(server, &server.send(&format!("{}/{index}", self.id()), &body));
        }
        assert_eq!(self.outbox(server, "email").len(), count, "{self:?}");
    }
}
