//! A message whose recipient is deleted, or whose address leaves the profile, between the accept and the call.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::while_paused;
use crate::server::{LiveServer, on_both_stores};

const CONFIG: &str = "[http]\npublic_url = 'https://notify.example.com'\n\
    [channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'\n\
    [classes.news]\nguarantee = 'at_most_once'\nunsubscribe = true\n";
const SENT: &str = "accepted";
const RECIPIENT_GONE: &str = "the recipient was deleted";
const ADDRESS_GONE: &str = "the address was removed";
/// Stands for a deletion among a recipient's later email addresses.
const DELETED: &str = "";

fn set_email(server: &LiveServer, recipient: &str, name: &str) {
    let path = format!("/v1/recipients/{recipient}");
    if name == DELETED {
        assert_eq!(server.call_with_retries("DELETE", &path, None, None).0, 204);
    } else {
        server.put(&path, &json!({"email": format!("{name}@example.com")}));
    }
}

fn request(recipient: &str, class: &str, channel: &str) -> Value {
    let content = if channel == "inbox" {
        json!({"push": {"title": "News"}})
    } else {
        json!({"subject": "News", "text": "News"})
    };
    json!({"class": class, "to": {"recipient": recipient}, "channels": [channel], "content": content})
}

/// Sends with a `send_at` that is still ahead when the request arrives, however busy the machine is.
pub fn send_later(server: &LiveServer, mut request: Value) -> String {
    wait_until("the message is scheduled", Duration::from_secs(60), || {
        let send_at = (Timestamp::now() + SignedDuration::from_secs(1)).to_string();
        request["send_at"] = send_at.clone().into();
        let receipt = server.post("/v1/notifications", &send_at, &request);
        (receipt["state"] == "scheduled").then(|| receipt["id"].as_str().unwrap().to_owned())
    })
}

#[track_caller]
fn assert_ends(server: &LiveServer, id: &str, expected: &str) {
    let notification = server.wait_until_terminal(id);
    let delivery = &notification["deliveries"][0];
    let is_suppressed = delivery["state"] == "suppressed";
    let outcome = delivery[if is_suppressed { "reason" } else { "state" }].as_str().unwrap();
    assert!(outcome.contains(expected), "expected {expected:?}: {notification}");
}

#[test]
fn slow_a_message_that_waited_does_not_reach_whoever_has_the_address_or_the_id_next() {
    let cases: [(&str, &str, &[&str], &str); 10] = [
        ("news", "email", &[DELETED], RECIPIENT_GONE),
        ("news", "email", &[DELETED, "old"], RECIPIENT_GONE),
        ("news", "email", &["new"], ADDRESS_GONE),
        ("news", "email", &["new", "old"], SENT),
        ("news", "email", &["old"], SENT),
        ("receipt", "email", &[DELETED], SENT),
        ("receipt", "email", &["new", DELETED], ADDRESS_GONE),
        ("receipt", "email", &["new", DELETED, "next-owner"], ADDRESS_GONE),
        ("security", "email", &["new", DELETED], SENT),
        ("receipt", "inbox", &[DELETED], RECIPIENT_GONE),
    ];
    on_both_stores(CONFIG, |server| {
        let mut expectations = Vec::new();
        while_paused(server, || {
            for (index, (class, channel, later_emails, expected)) in cases.into_iter().enumerate() {
                let recipient = &format!("case{index}");
                set_email(server, recipient, "old");
                expectations.push((send_later(server, request(recipient, class, channel)), expected));
                later_emails.iter().for_each(|name| set_email(server, recipient, name));
            }
            // What was due at once still goes, and so does what was accepted after the change.
            set_email(server, "ann", "old");
            expectations.push((server.send("at-once", &request("ann", "news", "email")), SENT));
            set_email(server, "ann", DELETED);
            set_email(server, "ann", "old");
            expectations.push((send_later(server, request("ann", "news", "email")), SENT));
        });
        for (id, expected) in expectations {
            assert_ends(server, &id, expected);
        }
    });
}
