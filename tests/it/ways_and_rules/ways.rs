//! The ways of sending one cell's message.

use belfry_domain::timeline::EntryPoint;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::Cell;
use crate::events::publish;
use crate::integrations::smtp::SmtpClient;
use crate::server::{KEY, LiveServer};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    Notification,
    Batch,
    SendAt,
    Schedule,
    Topic,
    Broadcast,
    Workflow,
    /// A trigger with `replace`, of a workflow that takes its times from the data.
    Reminder,
    Digest,
    Event,
    Smtp,
}

impl Way {
    /// A new entry point does not compile until it is listed here.
    pub fn all() -> Vec<Self> {
        let ways = EntryPoint::ALL.iter().flat_map(|entry_point| match entry_point {
            EntryPoint::Http => vec![Self::Notification, Self::SendAt],
            EntryPoint::Batch => vec![Self::Batch],
            EntryPoint::Broadcast => vec![Self::Broadcast],
            EntryPoint::Digest => vec![Self::Digest],
            EntryPoint::Schedule => vec![Self::Schedule],
            EntryPoint::Queue => vec![Self::Event],
            EntryPoint::Smtp => vec![Self::Smtp],
            EntryPoint::Workflow => vec![Self::Topic, Self::Workflow, Self::Reminder],
            // These only say where a duplicate was recognised.
            EntryPoint::Unique | EntryPoint::Action | EntryPoint::Fence | EntryPoint::Receipt => Vec::new(),
        });
        ways.collect()
    }
}

fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
    object[name] = value.into();
    object
}

fn in_seconds(seconds: i64) -> Timestamp {
    Timestamp::now() + SignedDuration::from_secs(seconds)
}

impl Cell {
    pub fn event_route(self) -> Option<String> {
        let id = self.id();
        let fields = format!("channels = {:?}\nbrand = '{}'\npartial = true", self.rule.channels(), self.rule.brand());
        let app = self.rule.app().map(|app| format!("to.app = '{app}'\n")).unwrap_or_default();
        let template = self.rule.template();
        let to = if self.rule.is_by_address() {
            format!("to.email = '{}'", self.address("email"))
        } else {
            format!("to.recipient = '{id}'")
        };
        let route = format!("type = '{id}'\nclass = 'news'\ntemplate = '{template}'\n{to}\n{app}{fields}");
        (self.way == Way::Event).then(|| format!("[routes.{id}]\n{route}\n"))
    }

    /// Returns `by_id`, unless the rule names the person by address alone.
    fn person(self, by_id: Value) -> Value {
        if self.rule.is_by_address() { json!({"email": self.address("email")}) } else { by_id }
    }

    fn send_over_smtp(self, server: &LiveServer) {
        let id = self.id();
        let recipient = if self.rule.is_by_address() { String::new() } else { format!("X-Belfry-Recipient: {id}\r\n") };
        let headers = format!("X-Belfry-Key: {id}\r\nX-Belfry-Class: news\r\n{recipient}");
        let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
        let address = self.address(self.rule.current_email());
        client.send_email(&[&address], &format!("{headers}Subject: News\r\n\r\nNews\r\n"), "250 ");
    }

    /// Books for next week, and then moves the booking to today, late enough to wait for quiet hours.
    fn send_reminder(self, server: &LiveServer, content: Value) {
        let id = self.id();
        let time = "{{ data.starts_at }}";
        let steps = json!([
            {"name": "day", "delay": {"until": time, "before": "1d", "if_past": "skip"}},
            {"name": "tomorrow", "send": content},
            {"name": "soon", "send": with(content.clone(), "expires_at", time)},
            {"name": "arrival", "wait_for": {"event": "arrived", "until": time}},
        ]);
        server.put(&format!("/v1/workflows/{id}"), &json!({"class": "news", "exit_on": ["left"], "steps": steps}));
        for seconds in [7 * 86_400, 3 * 3_600] {
            let trigger = json!({
                "to": {"recipients": [self.person(json!(id))]}, "brand": self.rule.brand(),
                "cancel_key": "booking", "replace": true,
                "data": {"starts_at": in_seconds(seconds).to_string()},
            });
            server.post(&format!("/v1/workflows/{id}/trigger"), &format!("{id}-{seconds}"), &trigger);
        }
    }

    pub fn send(self, server: &LiveServer, broker_url: &str) {
        let id = self.id();
        let content =
            json!({"class": self.class(), "template": self.rule.template(), "channels": self.rule.channels()});
        let unaddressed = with(with(content.clone(), "brand", self.rule.brand()), "partial", true);
        let with_app = |object| self.rule.app().into_iter().fold(object, |object, app| with(object, "app", app));
        let to = with_app(self.person(json!({"recipient": id})));
        let notification = with(unaddressed.clone(), "to", to);
        let post = |path: &str, body: Value| drop(server.post(path, &id, &body));
        match self.way {
            Way::Notification | Way::Digest => post("/v1/notifications", notification),
            Way::SendAt => post("/v1/notifications", with(notification, "send_at", in_seconds(2).to_string())),
            Way::Batch => post("/v1/notifications/batch", json!({"items": [with(notification, "key", &*id)]})),
            Way::Schedule => {
                let cron = in_seconds(65).strftime("%-M * * * *").to_string();
                server.put(
                    &format!("/v1/schedules/{id}"),
                    &json!({"cron": cron, "time_zone": "UTC", "notification": notification}),
                );
            }
            Way::Topic => {
                post(&format!("/v1/topics/{id}/subscribers"), json!({"add": [id]}));
                post(&format!("/v1/topics/{id}/notifications"), with_app(unaddressed));
            }
            Way::Broadcast => {
                let request = json!({"name": id, "notification": with_app(unaddressed)});
                let broadcast = server.post("/v1/broadcasts", &id, &request);
                let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
                let selection = json!({"recipients": {"attributes": {"cell": id}}});
                let file = json!([{"email": self.address("email")}]);
                server.put(&format!("{path}/audience"), if self.rule.is_by_address() { &file } else { &selection });
                post(&format!("{path}/start"), json!({}));
            }
            Way::Workflow => {
                server.put(
                    &format!("/v1/workflows/{id}"),
                    &json!({"class": "news", "steps": [{"name": "news", "send": with_app(content)}]}),
                );
                post(
                    &format!("/v1/workflows/{id}/trigger"),
                    json!({"to": {"recipients": [self.person(json!(id))]}, "brand": self.rule.brand()}),
                );
            }
            Way::Reminder => self.send_reminder(server, with_app(content)),
            Way::Event => publish(
                broker_url,
                [json!({"specversion": "1.0", "source": "/shop", "id": id, "type": id, "data": {}})],
            ),
            Way::Smtp => self.send_over_smtp(server),
        }
    }
}
