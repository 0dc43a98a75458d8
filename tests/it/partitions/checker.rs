//! Judges what the mail server received against what the callers were promised.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::{Value, json};

use super::callers::{Intent, Kind, address};
use super::site::{Site, TIMEOUT};
use crate::kill::reconcile::count_uncertain_attempts;

const BROADCAST_SUBJECT: &str = "newsletter";
const BROADCAST_ROW_COUNT: usize = 3_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// An acknowledged request is sent, or its record says why not. With `ack`, it may instead be reported as lost.
    NothingIsLostInSilence,
    AtMostOnce,
    /// Every copy is in the timeline, and every extra one follows an unknown outcome.
    CopiesAreExplained,
    CancelledIsNotSent,
    /// Unless the durability is `ack`, nothing is reported as lost, no code is void and no broadcast is paused.
    NoFalseAlarm,
}

/// A login code and a slow broadcast, which begin before the first fault.
pub struct LongWork {
    code: String,
    broadcast_path: String,
}

impl LongWork {
    pub fn start(site: &Site) -> Self {
        let request = json!({"recipient": "ann", "purpose": "login", "to": {"email": address("ann")}});
        site.post(0, "/v1/codes", "code", &request);
        let subject = wait_until("the code arrives", TIMEOUT, || site.sink.arrival_order().pop());
        let code = subject.chars().filter(char::is_ascii_digit).collect();

        let notification = json!({"class": "marketing", "channels": ["email"],
            "content": {"subject": BROADCAST_SUBJECT, "text": "Hello"}});
        let request = json!({"name": "news", "notification": notification, "rate": {"rows": 2, "per": "1s"}});
        let id = site.post(0, "/v1/broadcasts", "news", &request)["id"].clone();
        let broadcast_path = format!("/v1/broadcasts/{}", id.as_str().unwrap());
        let rows = Vec::from_iter((0..BROADCAST_ROW_COUNT).map(|row| address(&format!("reader-{row}"))));
        let audience = format!("email\n{}\n", rows.join("\n"));
        let upload = site
            .request(0, |client| client.put(&format!("{broadcast_path}/audience"), "text/csv", audience.as_bytes()));
        assert_eq!(upload.status, 200, "{upload:?}");
        site.post(0, &format!("{broadcast_path}/start"), "start", &json!({}));
        Self { code, broadcast_path }
    }
}

pub struct Checker<'a> {
    site: &'a Site,
    /// With `ack`, the emails that a primary's replica may not know of, by their place in the order of arrival.
    unreplicated_emails: &'a [Range<usize>],
    violations: BTreeMap<Rule, Vec<String>>,
    lost_count: usize,
    doubled_count: usize,
}

impl<'a> Checker<'a> {
    pub fn new(site: &'a Site, unreplicated_emails: &'a [Range<usize>]) -> Self {
        let unreplicated_emails = if site.durability.loses_nothing() { &[] } else { unreplicated_emails };
        Self { site, unreplicated_emails, violations: BTreeMap::new(), lost_count: 0, doubled_count: 0 }
    }

    /// Waits until every intent has ended, and panics if any rule was broken. Returns how many were lost and reported.
    pub fn check(mut self, intents: &[Intent], long_work: &LongWork) -> usize {
        // The last messages to end give a wrong replay the time to send an earlier one again.
        let results = Vec::from_iter(intents.iter().map(|intent| self.wait_for_result(intent)));
        for (intent, result) in intents.iter().zip(results) {
            self.check_intent(intent, result);
        }
        if self.site.durability.loses_nothing() {
            self.check_no_alarm(long_work);
        }
        let Self { lost_count, doubled_count, violations, .. } = self;
        println!("{} intents: {lost_count} lost and reported, {doubled_count} doubled by two primaries", intents.len());
        assert!(intents.len() > 50, "the callers made only {} requests", intents.len());
        assert!(intents.iter().any(|intent| intent.response["cancelled"].get(0).is_some()), "nothing was cancelled");
        let summary = |(rule, cases): (&Rule, &Vec<String>)| format!("{rule:?}, {} times: {}\n", cases.len(), cases[0]);
        assert!(violations.is_empty(), "{}", violations.iter().map(summary).collect::<String>());
        lost_count
    }

    fn require(&mut self, holds: bool, rule: Rule, describe: impl FnOnce() -> String) {
        if !holds {
            self.violations.entry(rule).or_default().push(describe());
        }
    }

    fn wait_for<T>(&self, name: &str, mut find: impl FnMut() -> Result<T, Value>) -> T {
        wait_with_progress(&format!("{name} ends"), TIMEOUT, || find().map_err(|last| last["state"].clone()))
    }

    /// Returns the delivery or the opt-out, or the run if it has no message. `None` if the store does not have it.
    fn wait_for_result(&self, intent: &Intent) -> Option<Value> {
        let mut id = intent.response["id"].as_str().unwrap().to_owned();
        if intent.kind == Kind::OptOut {
            let request = json!({"channel": "email", "address": address(&intent.name)});
            return self.site.post(0, "/v1/suppressions/check", "check", &request)["data"].get(0).cloned();
        }
        if intent.kind == Kind::Trigger {
            let run = self.wait_for(&intent.name, || {
                let Some(runs) = self.site.get(&format!("/v1/triggers/{id}/runs")) else { return Ok(None) };
                let run = runs["data"][0].clone();
                if run["ended_at"].is_string() { Ok(Some(run)) } else { Err(run) }
            })?;
            let Some(notification) = run["steps"][1]["notification"].as_str() else { return Some(run) };
            id = notification.to_owned();
        }
        self.wait_for(&intent.name, || {
            let Some(notification) = self.site.get(&format!("/v1/notifications/{id}")) else {
                // A run's lost notification is replaced a few seconds after the loss is found.
                let must_return = intent.kind == Kind::Trigger
                    && !self.is_reported_as_lost(intent)
                    && !self.was_sent_without_replica(&intent.name);
                return if must_return { Err(Value::Null) } else { Ok(None) };
            };
            let delivery = notification["deliveries"][0].clone();
            let is_waiting =
                matches!(delivery["state"].as_str(), Some("scheduled" | "queued" | "deferred" | "sending"));
            if is_waiting { Err(delivery) } else { Ok(Some(delivery)) }
        })
    }

    /// Whether a node has reported a loss whose period includes the intent's acknowledgement.
    fn is_reported_as_lost(&self, intent: &Intent) -> bool {
        let acknowledged_at = intent.acknowledged_at.as_millisecond();
        let includes_it = |loss: &Value| {
            // The caller reads its clock a little after the write.
            (loss["since"].as_i64().unwrap()..loss["until"].as_i64().unwrap() + 1_000).contains(&acknowledged_at)
        };
        !self.site.durability.loses_nothing() && self.site.log_events("store_went_back").iter().any(includes_it)
    }

    fn was_sent_without_replica(&self, name: &str) -> bool {
        let first_copy = self.site.sink.arrival_order().iter().position(|subject| subject == name);
        first_copy.is_some_and(|place| self.unreplicated_emails.iter().any(|range| range.contains(&place)))
    }

    fn check_intent(&mut self, intent: &Intent, result: Option<Value>) {
        let copies = self.site.sink.received_emails(&intent.name);
        let Intent { name, kind, response, acknowledged_at } = intent;
        let describe = || {
            format!(
                "{name} ({kind:?}) got {response} at {acknowledged_at}, and arrived {} times: {result:?}",
                copies.len()
            )
        };
        let record = result.clone().unwrap_or_default();
        let was_cancelled = intent.response["cancelled"].get(0).is_some();
        let is_kept = match (intent.kind, record["state"].as_str()) {
            (Kind::OptOut, _) => result.is_some(),
            (Kind::Cancelled, _) if was_cancelled => record["state"] == "cancelled" && copies.is_empty(),
            (Kind::Cancelled, _) => intent.response["cancelled"].is_array() && result.is_some(),
            (_, Some("accepted")) => !copies.is_empty(),
            (Kind::Marketing | Kind::Trigger, Some("unknown")) => true,
            (Kind::Trigger, Some("failed")) => {
                record["error"]["code"] == "restored" && !self.site.durability.loses_nothing()
            }
            _ => false,
        };
        if !is_kept {
            // A run outlives the loss, so its own record must say what happened.
            let is_reported = (intent.kind != Kind::Trigger || result.is_none()) && self.is_reported_as_lost(intent);
            self.lost_count += usize::from(is_reported);
            let rule = if was_cancelled { Rule::CancelledIsNotSent } else { Rule::NothingIsLostInSilence };
            self.require(
                is_reported || result.is_none() && self.was_sent_without_replica(&intent.name),
                rule,
                describe,
            );
        }
        if copies.len() < 2 {
            return;
        }
        if self.was_sent_without_replica(&intent.name) {
            self.doubled_count += 1;
            return;
        }
        self.require(!matches!(intent.kind, Kind::Marketing | Kind::Trigger), Rule::AtMostOnce, describe);
        let is_explained = result.is_some() && copies.len() - 1 <= count_uncertain_attempts(&record);
        let is_identical = copies.iter().all(|copy| *copy == copies[0]);
        self.require(is_explained && is_identical, Rule::CopiesAreExplained, describe);
    }

    fn check_no_alarm(&mut self, long_work: &LongWork) {
        for fact in ["store_went_back", "store_behind", "notification_lost", "changes_lost", "workflow_send_lost"] {
            let lines = self.site.log_events(fact);
            self.require(lines.is_empty(), Rule::NoFalseAlarm, || format!("{} × {}", lines.len(), lines[0]));
        }
        self.require(self.site.loss_alerts().is_empty(), Rule::NoFalseAlarm, || "an alert was sent".into());
        let broadcast = self.site.get(&long_work.broadcast_path).unwrap();
        self.require(broadcast["state"] == "running", Rule::NoFalseAlarm, || broadcast.to_string());
        let request = json!({"recipient": "ann", "purpose": "login", "code": long_work.code});
        let check = self.site.post(0, "/v1/codes/check", "check", &request);
        self.require(check["valid"] == true || check["reason"] == "expired", Rule::NoFalseAlarm, || check.to_string());
        let newsletters = self.site.sink.received_emails(BROADCAST_SUBJECT);
        let reader_count = BTreeSet::from_iter(newsletters.iter().map(|email| &email.message_id)).len();
        self.require(reader_count == newsletters.len(), Rule::AtMostOnce, || "a broadcast's row went twice".into());
    }
}
