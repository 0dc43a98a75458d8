//! Makes a message's request, by each way of sending.

use belfry_domain::timeline::EntryPoint;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::life::{Channel, Class, Way};
use super::oracle::Message;
use super::world::{TIMEOUT, WAIT, World, workflow_name};
use crate::events::publish;
use crate::integrations::smtp::SmtpClient;
use crate::server::KEY;

/// What tells that a request has created its notifications.
pub enum Creation {
    Done,
    Trigger(String),
    Broadcast(String),
    Schedule(String),
    /// Holds the group of the notification.
    Event(String),
}

/// A new entry point does not compile until lives use it.
const _: fn(EntryPoint) -> Option<Way> = |entry_point| match entry_point {
    EntryPoint::Http | EntryPoint::Digest => Some(Way::Notification),
    EntryPoint::Batch => Some(Way::Batch),
    EntryPoint::Broadcast => Some(Way::Broadcast),
    EntryPoint::Schedule => Some(Way::Schedule),
    EntryPoint::Queue => Some(Way::Event),
    EntryPoint::Smtp => Some(Way::Smtp),
    EntryPoint::Workflow => Some(Way::Workflow),
    // These only say where a duplicate was recognised.
    EntryPoint::Unique | EntryPoint::Action | EntryPoint::Fence | EntryPoint::Receipt => None,
};

fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
    object[name] = value.into();
    object
}

impl World {
    pub fn trigger(&self, workflow: &str, tag: &str, recipient: &Value) -> Creation {
        let request = json!({"to": {"recipients": [recipient]}, "data": {"tag": tag}, "group": tag});
        let trigger = self.server.post(&format!("/v1/workflows/{workflow}/trigger"), tag, &request);
        Creation::Trigger(trigger["id"].as_str().unwrap().to_owned())
    }

    /// `email` is the recipient's address, which only the SMTP port needs.
    pub fn send(&self, message: &Message, id: &str, email: &str) -> Creation {
        let Message { tag, class, channel, way, .. } = message;
        let template = if *class == Class::Digest { "notes" } else { "note" };
        let content = json!({"class": class.name(), "channels": [channel.name()], "template": template,
            "data": {"tag": tag}, "group": tag});
        let notification = with(content.clone(), "to", json!({"recipient": id}));
        let post = |path: &str, body: Value| self.server.post(path, tag, &body)["id"].as_str().map(str::to_owned);
        let due_at = self.now() + WAIT;
        match way {
            Way::Notification if *class == Class::Code => {
                let channel = if *channel == Channel::Push { "push" } else { channel.name() };
                let request = json!({"recipient": id, "purpose": tag, "channels": [channel], "template": "pin",
                    "data": {"tag": tag}});
                post("/v1/codes", request);
            }
            Way::Notification => drop(post("/v1/notifications", notification)),
            Way::SendAt => drop(post("/v1/notifications", with(notification, "send_at", due_at.to_string()))),
            Way::Batch => drop(post("/v1/notifications/batch", json!({"items": [with(notification, "key", &**tag)]}))),
            Way::Schedule => {
                let cron = due_at.strftime("%-M %-H %-d %-m *").to_string();
                // After a slow phase, the clock jumps further past the slot than `skip` allows.
                let missed = json!({"policy": "catch_up", "most": 1});
                let schedule =
                    json!({"cron": cron, "time_zone": "UTC", "missed": missed, "notification": notification});
                self.server.put(&format!("/v1/schedules/{tag}"), &schedule);
                return Creation::Schedule(tag.clone());
            }
            Way::Topic => {
                post(&format!("/v1/topics/{tag}/subscribers"), json!({"add": [id]}));
                return Creation::Trigger(post(&format!("/v1/topics/{tag}/notifications"), content).unwrap());
            }
            Way::Broadcast => {
                let broadcast = post("/v1/broadcasts", json!({"name": tag, "notification": content})).unwrap();
                self.server.put(&format!("/v1/broadcasts/{broadcast}/audience"), &json!([{"to": {"recipient": id}}]));
                post(&format!("/v1/broadcasts/{broadcast}/start"), json!({}));
                return Creation::Broadcast(broadcast);
            }
            Way::Workflow | Way::DelayedWorkflow => {
                return self.trigger(&workflow_name(*class, *channel, *way == Way::DelayedWorkflow), tag, &json!(id));
            }
            Way::Event => {
                let event = json!({"specversion": "1.0", "source": "/shop", "id": tag,
                    "type": workflow_name(*class, *channel, false), "data": {"who": id, "tag": tag}});
                publish(&self.broker.url(), [event]);
                return Creation::Event(tag.clone());
            }
            Way::Smtp => {
                let headers =
                    format!("X-Belfry-Key: {tag}\r\nX-Belfry-Class: {}\r\nX-Belfry-Recipient: {id}", class.name());
                let mut client = SmtpClient::connect_and_log_in(self.server.smtp_address(), KEY);
                client.send_email(&[email], &format!("{headers}\r\nSubject: Hello\r\n\r\n{tag}\r\n"), "250 ");
            }
        }
        Creation::Done
    }

    /// A delay counts from when the run reaches it, so the clock must not move before that.
    pub fn wait_until_started(&self, creation: &Creation) {
        let Creation::Trigger(id) = creation else { return };
        wait_until(&format!("the runs of {id} start"), TIMEOUT, || {
            let (status, trigger) = self.server.call_with_retries("GET", &format!("/v1/triggers/{id}"), None, None);
            let is_running = trigger["runs"]["running"].as_u64().is_some_and(|count| count > 0);
            (status == 404 || (trigger["state"] != "fanning_out" && !is_running)).then_some(())
        });
    }

    pub fn wait_for(&self, creation: &Creation) {
        let has_ended = |path: String, has_ended: &dyn Fn(&Value) -> bool| {
            wait_until(&format!("{path} ends"), TIMEOUT, || {
                // An erasure deletes a schedule.
                let (status, resource) = self.server.call_with_retries("GET", &path, None, None);
                (status == 404 || has_ended(&resource)).then_some(())
            });
        };
        match creation {
            Creation::Done => {}
            Creation::Trigger(id) => has_ended(format!("/v1/triggers/{id}"), &|trigger| {
                matches!(trigger["state"].as_str(), Some("done" | "cancelled"))
            }),
            Creation::Broadcast(id) => {
                has_ended(format!("/v1/broadcasts/{id}"), &|broadcast| broadcast["state"] == "done");
            }
            Creation::Schedule(name) => {
                has_ended(format!("/v1/schedules/{name}"), &|schedule| schedule["last_run"].is_object());
            }
            Creation::Event(group) => {
                wait_until(&format!("the event {group} is accepted"), TIMEOUT, || {
                    assert_eq!(self.server.get("/v1/dead-letters?kind=event")["data"], json!([]));
                    self.search(&format!("group={group}")).pop()
                });
            }
        }
    }
}
