//! The places where a message can wait, and how a cell's message gets there and out again.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{CLASSES, Cell, TIMEOUT};
use crate::admission::while_paused;
use crate::server::LiveServer;

/// How long a message waits in the places that end by themselves.
const WAIT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    QuietHours,
    SendAt,
    Cap,
    Digest,
    Batch,
    Delay,
    BroadcastRow,
    Pause,
    Retry,
    Redrive,
    SendAgain,
}

impl Place {
    /// Those that end by themselves come first, so that they wait while the others are played.
    pub const ALL: [Self; 11] = [
        Self::QuietHours,
        Self::SendAt,
        Self::Cap,
        Self::Digest,
        Self::Batch,
        Self::Delay,
        Self::BroadcastRow,
        Self::Pause,
        Self::Retry,
        Self::Redrive,
        Self::SendAgain,
    ];

    /// Whether the notification is created, and the profile read, only after the wait.
    pub fn precedes_accept(self) -> bool {
        matches!(self, Self::Batch | Self::Delay | Self::BroadcastRow)
    }

    /// Returns how many emails it takes to get into the place.
    pub fn earlier_emails(self) -> usize {
        usize::from(matches!(self, Self::Cap | Self::SendAgain))
    }

    /// Returns the manual's name for the place.
    pub fn label(self) -> &'static str {
        match self {
            Self::QuietHours => "Quiet hours",
            Self::SendAt => "`send_at`",
            Self::Cap => "a cap",
            Self::Digest => "a digest",
            Self::Batch => "batch",
            Self::Delay => "delay",
            Self::BroadcastRow => "broadcast",
            Self::Pause => "A pause",
            Self::Retry => "a retry",
            Self::Redrive => "a redrive",
            Self::SendAgain => "sending again",
        }
    }
}

/// Adds a copy of each class for each place that needs a setting.
pub fn config(relay: &SmtpStub) -> String {
    let time = |seconds| (Timestamp::now() + SignedDuration::from_secs(seconds)).strftime("%H:%M").to_string();
    let wait = WAIT.as_secs();
    let mut config = format!(
        "[http]\npublic_url = 'https://notify.example.com'\n[templates]\npath = '{{dir}}/templates'\n\
         [channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'bank@example.com'\n\
         [caps.one]\nper = 'recipient'\nlimit = 1\nwindow = '{wait}s'\non_limit = 'defer'\n",
        relay.url()
    );
    let settings = [
        (Place::QuietHours, format!("quiet_hours = {{ from = '{}', to = '{}', zone = 'UTC' }}", time(-600), time(100))),
        (Place::Cap, "caps = ['one']".into()),
        (Place::Digest, format!("digest_window = '{wait}s'")),
        (Place::Retry, "retry = { base = '100ms', cap = '200ms', max_attempts = 1000 }\nbudget_exempt = true".into()),
    ];
    for (place, setting) in settings {
        for class in CLASSES {
            let kind = match class {
                "receipt" => "guarantee = 'at_least_once'\nrequired = true\non_address_change = 'follow'",
                "marketing" => "guarantee = 'at_most_once'\nunsubscribe = true",
                _ => "guarantee = 'at_least_once'",
            };
            writeln!(config, "[classes.{}]\n{kind}\n{setting}", class_name(place, class)).unwrap();
        }
    }
    config
}

fn class_name(place: Place, class: &str) -> String {
    match place {
        Place::QuietHours | Place::Cap | Place::Digest | Place::Retry => format!("{class}_{place:?}").to_lowercase(),
        _ => class.to_owned(),
    }
}

pub fn write_template(dir: &TempDir) {
    let folder = dir.path().join("templates/statement");
    std::fs::create_dir_all(&folder).unwrap();
    for (name, text) in [
        ("meta.toml", "description = 'A statement'\nchannels = ['email']\nlocale = 'en'\n"),
        ("subject.txt", "Your statement"),
        ("text.txt", "Balance: 4,711.42 {% if belfry.unsubscribe_url %}{{ belfry.unsubscribe_url }}{% endif %}"),
        ("sample.json", "{}"),
    ] {
        std::fs::write(folder.join(name), text).unwrap();
    }
}

/// The path of the trigger or broadcast that creates a cell's notification.
pub struct Source(String);

fn delivery(server: &LiveServer, id: &str) -> Value {
    server.get(&format!("/v1/notifications/{id}"))["deliveries"][0].take()
}

fn is_waiting(state: &Value) -> bool {
    ["scheduled", "queued", "deferred", "sending"].iter().any(|waiting| state == waiting)
}

impl Cell {
    fn content(self) -> Value {
        json!({"class": class_name(self.place, self.class), "template": "statement", "channels": ["email"]})
    }

    fn send(self, server: &LiveServer, key: &str) -> String {
        let mut request = self.content();
        request["to"] = json!({"recipient": self.id()});
        if self.place == Place::SendAt {
            request["send_at"] = after_wait().into();
        }
        server.send(&format!("{}/{key}", self.id()), &request)
    }

    /// Sends the message, applies the fact while it waits, and releases it unless time does.
    pub fn play(self, server: &LiveServer, relay: &SmtpStub) -> Option<Source> {
        let profile = json!({"email": self.address("old"), "attributes": {"cell": self.id()}});
        server.put(&format!("/v1/recipients/{}", self.id()), &profile);
        match self.place {
            Place::Pause => while_paused(server, || {
                self.send(server, "message");
                self.apply_fact(server);
            }),
            Place::Retry => self.play_retry(server, relay),
            Place::Redrive | Place::SendAgain => self.play_action(server, relay),
            _ => {
                let started_at = Instant::now();
                let source = self.start_waiting(server);
                self.apply_fact(server);
                assert!(started_at.elapsed() < WAIT, "{self:?}: the wait ended before the fact was stored");
                return source;
            }
        }
        None
    }

    fn start_waiting(self, server: &LiveServer) -> Option<Source> {
        let wait = format!("{}s", WAIT.as_secs());
        match self.place {
            Place::Batch => return Some(self.trigger(server, &json!({"name": "wait", "batch": {"window": wait}}))),
            Place::Delay => return Some(self.trigger(server, &json!({"name": "wait", "delay": wait}))),
            Place::BroadcastRow => return Some(self.broadcast(server)),
            Place::Cap => drop(server.wait_until_terminal(&self.send(server, "earlier"))),
            _ => {}
        }
        let reason = match self.place {
            Place::QuietHours => "quiet hours",
            Place::Cap => "cap",
            Place::Digest => "digest",
            _ => "scheduled time",
        };
        let is_in_place = |delivery: &Value| delivery["reason"].as_str().unwrap().contains(reason);
        server.wait_for_deliveries(&self.send(server, "message"), reason, is_in_place);
        None
    }

    fn trigger(self, server: &LiveServer, wait: &Value) -> Source {
        let id = self.id();
        let workflow = json!({"class": self.class, "steps": [wait, {"name": "mail", "send": self.content()}]});
        server.put(&format!("/v1/workflows/{id}"), &workflow);
        let trigger = server.post(&format!("/v1/workflows/{id}/trigger"), &id, &json!({"to": {"recipients": [id]}}));
        let path = format!("/v1/triggers/{}", trigger["id"].as_str().unwrap());
        wait_until("the run waits", TIMEOUT, || {
            let runs = server.get(&format!("/v1/recipients/{id}/runs"));
            ["waiting", "batched"].iter().any(|state| runs["data"][0]["state"] == *state).then_some(())
        });
        Source(path)
    }

    fn broadcast(self, server: &LiveServer) -> Source {
        let id = self.id();
        let request = json!({"name": id, "notification": self.content(), "starts_at": after_wait()});
        let path = format!("/v1/broadcasts/{}", server.post("/v1/broadcasts", &id, &request)["id"].as_str().unwrap());
        server.put(&format!("{path}/audience"), &json!({"recipients": {"attributes": {"cell": id}}}));
        server.post(&format!("{path}/start"), &id, &json!({}));
        Source(path)
    }

    fn refuse_old_address(self, relay: &SmtpStub, reply: &str) {
        let action = SmtpAction::Reply(reply.into());
        relay.set_script(SmtpScript::default().when_contains(SmtpStage::Rcpt, &self.address("old"), action));
    }

    fn play_retry(self, server: &LiveServer, relay: &SmtpStub) {
        self.refuse_old_address(relay, "451 4.2.0 Try later");
        let id = self.send(server, "message");
        let attempts = |delivery: &Value| delivery["attempts"].as_u64().unwrap();
        server.wait_for_deliveries(&id, "an attempt fails", |delivery| attempts(delivery) > 0);
        self.apply_fact(server);
        // The call in flight may have been claimed before the fact.
        let earlier_attempts = attempts(&delivery(server, &id)) + 1;
        let has_seen_fact = |delivery: &Value| !is_waiting(&delivery["state"]) || attempts(delivery) > earlier_attempts;
        server.wait_for_deliveries(&id, "a retry follows the fact", has_seen_fact);
        relay.set_script(SmtpScript::default());
        server.wait_until_terminal(&id);
    }

    fn play_action(self, server: &LiveServer, relay: &SmtpStub) {
        let (action, state) =
            if self.place == Place::Redrive { ("redrive", "failed") } else { ("send-again", "accepted") };
        if self.place == Place::Redrive {
            self.refuse_old_address(relay, "550 5.2.1 Mailbox disabled");
        }
        let id = self.send(server, "message");
        let delivery = server.wait_until_terminal(&id)["deliveries"][0].take();
        assert_eq!(delivery["state"], state, "{self:?}");
        relay.set_script(SmtpScript::default());
        self.apply_fact(server);
        let path = format!("/v1/deliveries/{}/{action}", delivery["id"].as_str().unwrap());
        server.post(&path, &self.id(), &json!({"after_send": 1}));
        server.wait_until_terminal(&id);
    }

    pub fn wait_until_decided(self, server: &LiveServer, source: Option<Source>) {
        if let Some(Source(path)) = source {
            wait_until(&format!("{self:?} is done"), TIMEOUT, || (server.get(&path)["state"] == "done").then_some(()));
        }
        // An item ends only after its digest is stored, so the second search finds that.
        for _ in 0..2 {
            wait_until(&format!("{self:?} has ended"), TIMEOUT, || {
                let page = server.post("/v1/notifications/search", "-", &json!({"recipient": self.id()}));
                page["data"].as_array().unwrap().iter().all(|found| !is_waiting(&found["state"])).then_some(())
            });
        }
    }
}

fn after_wait() -> String {
    (Timestamp::now() + SignedDuration::try_from(WAIT).unwrap()).to_string()
}
