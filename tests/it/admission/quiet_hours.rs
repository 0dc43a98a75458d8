//! Quiet hours in the recipient's time zone.

use std::sync::Arc;
use std::time::Duration;

use belfry_test_support::clock::ShiftedClock;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::runtime::Builder;

use crate::server::LiveServer;

/// A server with quiet hours from an hour ago until an hour from now in UTC, the fallback for recipients without a time
/// zone.
struct QuietHoursApp {
    app: LiveServer,
    clock: Arc<ShiftedClock>,
    ends_at: Timestamp,
}

fn time_of_day(at: Timestamp) -> String {
    at.strftime("%H:%M").to_string()
}

impl QuietHoursApp {
    fn new() -> Self {
        let now = Timestamp::now();
        let hour = jiff::SignedDuration::from_hours(1);
        let (from, to) = (time_of_day(now - hour), time_of_day(now + hour));
        let config = format!(
            "[classes.transactional]\nquiet_hours = {{ from = \"{from}\", to = \"{to}\", zone = \"UTC\" }}\n\
             [classes.transactional.retry]\nbase = \"50ms\"\n"
        );
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let clock = Arc::new(ShiftedClock::default());
        let app = LiveServer::start_with_clock(runtime, &config, clock.clone());
        let end_seconds = (now + hour).as_second().div_euclid(60) * 60;
        Self { app, clock, ends_at: Timestamp::from_second(end_seconds).unwrap() }
    }

    fn send(&self, class: &str, to: &Value) -> String {
        let content = json!({"subject": "Shipped", "text": "Order 42"});
        self.app.send(&format!("{class}/{to}"), &json!({"class": class, "to": to, "content": content}))
    }

    fn assert_sent(&self, class: &str, to: &Value) {
        assert_eq!(self.app.wait_until_terminal(&self.send(class, to))["state"], "accepted", "{to}");
    }

    fn assert_deferred(&self, to: &Value) {
        let id = self.send("transactional", to);
        let notification =
            self.app.wait_for_deliveries(&id, "the delivery is deferred", |delivery| delivery["state"] == "deferred");
        let delivery = &notification["deliveries"][0];
        assert_eq!(delivery["reason"], "Waiting for the end of the recipient's quiet hours.");
        let due_at: Timestamp = delivery["due_at"].as_str().unwrap().parse().unwrap();
        assert_eq!(due_at, self.ends_at, "{to}");
        assert_eq!(delivery["attempts"], 0);
    }
}

#[test]
fn quiet_hours_use_the_recipients_time_zone() {
    let fixture = QuietHoursApp::new();
    let email = "ann@example.com";
    fixture.assert_deferred(&json!({"email": email, "time_zone": "Africa/Abidjan"}));
    fixture.assert_deferred(&json!({"email": email}));
    for zone in ["Asia/Kolkata", "America/Los_Angeles", "Pacific/Apia"] {
        fixture.assert_sent("transactional", &json!({"email": email, "time_zone": zone}));
    }
    // A code is sent immediately at any hour.
    fixture.assert_sent("code", &json!({"email": email, "time_zone": "Africa/Abidjan"}));
}

#[test]
fn a_stored_time_zone_applies_unless_the_request_names_one() {
    let fixture = QuietHoursApp::new();
    for (recipient, zone) in [("ann", "Africa/Abidjan"), ("bob", "Asia/Kolkata")] {
        fixture.app.put(&format!("/v1/recipients/{recipient}"), &json!({"email": "x@example.com", "time_zone": zone}));
    }
    fixture.assert_deferred(&json!({"recipient": "ann"}));
    fixture.assert_sent("transactional", &json!({"recipient": "bob"}));
    // A time zone in the request overrides the stored one.
    fixture.assert_sent("transactional", &json!({"recipient": "ann", "time_zone": "Asia/Kolkata"}));
}

#[test]
fn a_waiting_message_follows_its_recipient_to_another_time_zone() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let fixture = QuietHoursApp::new();
    let move_to = |zone| fixture.app.put("/v1/recipients/ann", &json!({"email": "x@example.com", "time_zone": zone}));
    move_to("Africa/Abidjan");
    let to = json!({"recipient": "ann"});
    fixture.assert_deferred(&to);
    let id = fixture.send("transactional", &to);
    fixture.clock.advance(Duration::from_secs(1));
    move_to("Atlantic/Cape_Verde");
    fixture.clock.advance(HOUR);
    fixture.app.wait_for_deliveries(&id, "it waits for the morning there", |delivery| {
        delivery["due_at"].as_str().and_then(|at| at.parse().ok()) == Some(fixture.ends_at + HOUR)
    });
    fixture.clock.advance(HOUR);
    assert_eq!(fixture.app.wait_until_terminal(&id)["state"], "accepted");
}

#[test]
fn a_message_that_would_expire_in_quiet_hours_is_refused() {
    let in_minutes = |minutes| jiff::Timestamp::now() + jiff::SignedDuration::from_mins(minutes);
    let [from, to] = [-60, 60].map(|minutes| in_minutes(minutes).strftime("%H:%M").to_string());
    let server = crate::server::LiveServer::start(
        tokio::runtime::Runtime::new().unwrap(),
        &format!("[classes.transactional]\nquiet_hours = {{ from = '{from}', to = '{to}', zone = 'UTC' }}"),
        &[],
    );
    for (minutes, zone, expected) in [(30, "UTC", 422), (90, "UTC", 202), (30, "Asia/Tokyo", 202)] {
        let body = json!({"class": "transactional", "template": "welcome", "expires_at": in_minutes(minutes),
            "to": {"email": "ann@example.com", "time_zone": zone}});
        let (status, response) =
            server.call("POST", "/v1/notifications", Some(&format!("{minutes}{zone}")), Some(&body));
        assert_eq!((status, response.to_string().contains("quiet hours")), (expected, expected == 422), "{response}");
    }
}
