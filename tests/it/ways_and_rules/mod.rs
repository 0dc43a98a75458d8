//! Every way of sending against every rule about a person. Each cell has a recipient of its own. All cells are sent
//! under a pause, so that a rule can change something between accepting and sending.

mod fields;
mod rules;
mod ways;

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use self::rules::Rule;
use self::ways::Way;
use crate::events::source_config;
use crate::integrations::SMTP_CONFIG;
use crate::server::LiveServer;

/// A schedule runs at the start of a minute.
const TIMEOUT: Duration = Duration::from_secs(150);
const CONFIG: &str = "
[templates]
path = '{dir}/templates'
[http]
public_url = 'https://notify.example.com'
[channels.inbox]
providers = ['bell']
[providers.bell]
kind = 'inbox'
[caps.two]
per = 'recipient'
limit = 2
window = '1d'
on_limit = 'suppress'
[classes.news]
guarantee = 'at_least_once'
unsubscribe = true
caps = ['two']
[classes.news_digest]
guarantee = 'at_least_once'
unsubscribe = true
caps = ['two']
digest_window = '1s'
";

#[derive(Clone, Copy, Debug)]
struct Cell {
    way: Way,
    rule: Rule,
}

impl Cell {
    fn why_inapplicable(self) -> Option<&'static str> {
        match (self.way, self.rule) {
            (
                Way::Smtp,
                Rule::CapAcrossDevices
                | Rule::ChangedDevice
                | Rule::MissingChannel
                | Rule::OneApp
                | Rule::LiveActivity
                | Rule::UnreadBadge
                | Rule::BadgeOnly
                | Rule::SilentPush,
            ) => Some("SMTP carries only email"),
            (Way::Smtp, Rule::Locale) => Some("SMTP uses no template"),
            (Way::Smtp, Rule::Workspace) => Some("an email has no header that names a brand"),
            (Way::Reminder, Rule::QuietHours) => Some("quiet hours do not hold a message past its `expires_at`"),
            (Way::Topic, rule) if rule.is_by_address() => Some("subscribers have ids"),
            _ => None,
        }
    }

    /// Names the cell's recipient, and whatever else belongs to the cell.
    fn id(self) -> String {
        format!("{:?}_{:?}", self.way, self.rule).to_lowercase()
    }

    fn class(self) -> &'static str {
        if self.way == Way::Digest { "news_digest" } else { "news" }
    }

    /// Returns the email address or device token with this label.
    fn address(self, label: &str) -> String {
        format!("{}-{label}{}", self.id(), if label.ends_with("email") { "@example.com" } else { "" })
    }

    fn outbox(self, server: &LiveServer, label: &str) -> Vec<Value> {
        server.get(&format!("/v1/outbox?to={}", self.address(label)))["messages"].as_array().unwrap().clone()
    }

    /// Waits for the cell's own notification. Those that prepare a rule have a group of their own.
    fn wait_until_accepted(self, server: &LiveServer, known: &mut Vec<Value>) -> String {
        wait_until(&format!("{self:?} is accepted"), TIMEOUT, || {
            let is_own = |notification: &Value| {
                notification["recipient"] == self.id() && notification["group"] != rules::EARLIER_GROUP
            };
            if self.way == Way::Schedule {
                server.get(&format!("/v1/schedules/{}", self.id())).get("last_run")?.as_object()?;
            }
            if self.rule.is_by_address() {
                let page = server.post("/v1/notifications/search", "-", &json!({"address": self.address("email")}));
                return Some(page["data"].as_array()?.last()?["id"].as_str()?.to_owned());
            }
            if !known.iter().any(is_own) {
                *known = list_notifications(server);
            }
            Some(known.iter().rfind(|notification| is_own(notification))?["id"].as_str()?.to_owned())
        })
    }
}

fn list_notifications(server: &LiveServer) -> Vec<Value> {
    let mut notifications = Vec::new();
    let mut query = String::new();
    loop {
        let page = server.get(&format!("/v1/notifications?limit=100{query}"));
        notifications.extend_from_slice(page["data"].as_array().unwrap());
        let Some(cursor) = page["next_cursor"].as_str() else { return notifications };
        query = format!("&cursor={cursor}");
    }
}

/// Waits until the notification and its digests have ended, are held by quiet hours, or are erased.
fn wait_until_decided(server: &LiveServer, id: &str) {
    let is_decided = |delivery: &Value| match delivery["state"].as_str().unwrap() {
        "scheduled" | "queued" | "sending" => false,
        "deferred" => delivery["reason"].as_str().unwrap().contains("quiet hours"),
        _ => true,
    };
    let notification = wait_until(&format!("{id} is decided"), TIMEOUT, || {
        let (status, body) = server.call_with_retries("GET", &format!("/v1/notifications/{id}"), None, None);
        (matches!(status, 404 | 410) || body["deliveries"].as_array().unwrap().iter().all(is_decided)).then_some(body)
    });
    for digest in notification["in_digests"].as_array().into_iter().flatten() {
        wait_until_decided(server, digest.as_str().unwrap());
    }
}

fn write_template(dir: &TempDir) {
    let files = json!({
        "meta.toml": "description = 'News'\nchannels = ['email', 'fcm', 'web_push']\nlocale = 'en'\n",
        "subject.txt": "News in {{ belfry.recipient.locale | default('en') }}",
        "text.txt": "{% if belfry.unsubscribe_url %}{{ belfry.unsubscribe_url }}{% endif %}",
        "sample.json": "{}",
    });
    for (template, push) in [
        ("news", r#"{"title": "News"}"#),
        ("badge", r#"{"title": "News", "badge_from": "unread"}"#),
        ("count", r#"{"badge": 3}"#),
        ("silent", r#"{"silent": true, "data": {"sync": "1"}}"#),
    ] {
        let folder = dir.path().join("templates").join(template);
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("push.json"), push).unwrap();
        for (name, text) in files.as_object().unwrap() {
            std::fs::write(folder.join(name), text.as_str().unwrap()).unwrap();
        }
    }
}

fn create_brands(server: &LiveServer) {
    server.put("/v1/brands/shop", &json!({"name": "Shop"}));
    server.put("/v1/brands/acme", &json!({"name": "Acme", "workspace": true}));
}

fn check_every_cell(store_config: Option<&str>) {
    let cells = Way::all().into_iter().flat_map(|way| Rule::ALL.map(|rule| Cell { way, rule }));
    let cells = Vec::from_iter(cells.filter(|cell| cell.why_inapplicable().is_none()));
    let broker = RedisServer::start_default();
    let routes: String = cells.iter().filter_map(|cell| cell.event_route()).collect();
    let config = source_config(&broker.url(), "") + SMTP_CONFIG + CONFIG + &routes;
    let server = &LiveServer::start_with(Runtime::new().unwrap(), store_config, &config, write_template);
    create_brands(server);

    cells.iter().for_each(|cell| cell.prepare(server));
    let earlier_counts = Vec::from_iter(cells.iter().map(|cell| cell.outbox(server, "email").len()));
    let pause = server.post("/v1/pauses", "-", &json!({"what": "all"}));
    cells.iter().for_each(|cell| cell.send(server, &broker.url()));
    let mut known = Vec::new();
    let ids = Vec::from_iter(cells.iter().map(|cell| cell.wait_until_accepted(server, &mut known)));
    cells.iter().for_each(|cell| cell.change_while_waiting(server));
    let (status, _) =
        server.call_with_retries("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    assert!(status < 300);
    ids.iter().for_each(|id| wait_until_decided(server, id));

    cells.iter().zip(&ids).for_each(|(cell, id)| cell.check_content(server, id));
    let mut failures = Vec::new();
    for (cell, earlier_count) in cells.iter().zip(earlier_counts) {
        let labels = ["email", "new-email", "phone", "tablet", "new-phone", "watch"];
        let reached = labels.into_iter().flat_map(|label| vec![label; cell.outbox(server, label).len()]);
        let reached = Vec::from_iter(reached.skip(earlier_count));
        if reached != cell.rule.expected_addresses() {
            failures.push(format!("{cell:?} reached {reached:?}"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn every_rule_holds_by_every_way_of_sending() {
    let redis = RedisServer::start_default();
    let redis_config = redis.store_config();
    // Side by side, so that they wait for the same minute.
    std::thread::scope(|scope| {
        scope.spawn(|| check_every_cell(None));
        check_every_cell(Some(&redis_config));
    });
}

/// These ways create their notifications later, in a worker. So do schedules, which would take a minute.
#[test]
fn accepted_work_waits_for_a_stored_channel_that_cannot_be_applied() {
    let cells =
        [Way::Topic, Way::Broadcast, Way::Workflow, Way::Event].map(|way| Cell { way, rule: Rule::OtherWorkspace });
    let redis = RedisServer::start_default();
    let store_config = redis.store_config();
    let routes: String = cells.iter().filter_map(|cell| cell.event_route()).collect();
    let config = source_config(&redis.url(), "") + CONFIG + &routes;
    let with_provider = format!("{config}[providers.pretend]\nkind = 'outbox'\n");
    let mut server =
        LiveServer::start_with(Runtime::new().unwrap(), Some(&store_config), &with_provider, write_template);
    server.restart_with_roles(&with_provider, "api");
    create_brands(&server);
    server.put("/v1/settings/channels/email", &json!({"providers": ["pretend"]}));
    cells.iter().for_each(|cell| cell.prepare(&server));
    cells.iter().for_each(|cell| cell.send(&server, &redis.url()));

    server.restart(&config);
    wait_elapsed(Duration::from_secs(2));
    assert_eq!(list_notifications(&server).len(), 0);
    server.reload(&with_provider);
    for cell in cells {
        let notification = server.wait_until_terminal(&cell.wait_until_accepted(&server, &mut Vec::new()));
        assert_eq!(notification["deliveries"][0]["provider"], "pretend", "{cell:?}");
    }
}
