//! The scenarios of [`super::endings`]. Each returns once its message has ended.

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage};
use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{ANN, Installation, REAL_EMAIL, TIMEOUT, receipt, send_step, with};
use crate::events::{publish, source_config};

const HOUR: Duration = Duration::from_secs(3_600);

fn in_hours(hours: i64) -> String {
    (Timestamp::now() + SignedDuration::from_hours(hours)).to_string()
}

fn push_to(marker: &str) -> Value {
    let token = format!("{marker}-{}", "a".repeat(140));
    json!({"channels": ["fcm"], "to": {"devices": [{"kind": "fcm", "token": token}]}})
}

fn broadcast_request(fields: Value) -> Value {
    with(json!({"name": "invoices", "notification": {"class": "receipt", "template": "welcome"}}), fields)
}

/// Starts a broadcast, and returns its path.
pub(super) fn start_broadcast(site: &Installation, fields: Value, rows: &Value) -> String {
    let broadcast = site.server.post("/v1/broadcasts", "invoices", &broadcast_request(fields));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    site.server.put(&format!("{path}/audience"), rows);
    site.post(&format!("{path}/start"), &json!({}));
    path
}

/// Publishes an event, waits until it is counted with `outcome`, and removes the broker.
fn consume_event(fields: Value, outcome: &str) -> Installation {
    consume_event_after(|_| {}, fields, outcome)
}

fn block_ann_without_address(site: &Installation) {
    site.server.put("/v1/recipients/ann/block", &json!({"reason": "The customer has died."}));
    site.server.put("/v1/recipients/ann", &json!({"name": "Ann"}));
}

fn consume_event_after(prepare: fn(&Installation), fields: Value, outcome: &str) -> Installation {
    let broker = RedisServer::start_default();
    let route = "[routes.paid]\ntype = 'paid'\nclass = 'receipt'\ntemplate = 'welcome'\nto.recipient = 'ann'\n";
    let site = Installation::new(&(source_config(&broker.url(), "") + route));
    prepare(&site);
    publish(&broker.url(), [with(json!({"specversion": "1.0", "source": "/shop", "id": "1", "data": {}}), fields)]);
    let series = format!("fate=\"{outcome}\"}} 1");
    wait_until("the event is processed", TIMEOUT, || site.server.metrics().contains(&series).then_some(()));
    site
}

pub(super) fn invalid_request() -> Installation {
    let site = Installation::new("");
    let request = receipt(json!({"channels": ["sms"]}));
    assert_eq!(site.server.call("POST", "/v1/notifications", Some("k"), Some(&request)).0, 422);
    site
}

pub(super) fn repeated_key() -> Installation {
    let site = Installation::new("");
    let send = || site.server.post("/v1/notifications", "k", &receipt(json!({})));
    let first_response = send();
    assert_eq!(send(), first_response);
    site
}

pub(super) fn blocked_address() -> Installation {
    let site = Installation::new("");
    site.block(ANN);
    let request = receipt(json!({}));
    assert!(site.server.warning_codes("POST", "/v1/notifications", &request).contains("suppressed"));
    // Neither a repeat nor an optional message counts.
    site.server.warning_codes("POST", "/v1/notifications", &request);
    site.wait_for(&site.send(json!({"class": "transactional"})), "/state", "suppressed");
    site
}

pub(super) fn full_cap() -> Installation {
    let site = Installation::new(
        "[caps.one]\nper = 'recipient'\nlimit = 1\nwindow = '1h'\non_limit = 'suppress'\n[classes.receipt]\ncaps = ['one']",
    );
    site.wait_for(&site.send(json!({})), "/state", "accepted");
    site.wait_for(&site.send(json!({})), "/state", "suppressed");
    site
}

pub(super) fn dead_device() -> Installation {
    let site = Installation::new("");
    site.wait_for(&site.send(push_to("sim-gone")), "/state", "bounced");
    site
}

pub(super) fn bounce() -> Installation {
    let site = Installation::new("");
    site.wait_for(&site.send(json!({"to": {"email": "ann+sim-bounced@example.com"}})), "/state", "bounced");
    site
}

pub(super) fn refused_message() -> Installation {
    let site = Installation::new("");
    site.wait_for(&site.send(json!({"to": {"email": "ann+sim-permanent@example.com"}})), "/state", "failed");
    site
}

pub(super) fn refused_account() -> Installation {
    let site = Installation::new(
        "[channels.email]\nproviders = ['main']\n\
         [providers.main]\nkind = 'smtp'\nurl = '{relay}'\nfrom = 'billing@example.com'",
    );
    let refusal = SmtpAction::Reply("530 5.7.0 Authentication required".into());
    site.relay.set_script(SmtpScript::default().when_contains(SmtpStage::Mail, "billing", refusal));
    site.wait_for(&site.send(json!({})), "/state", "deferred");
    site
}

pub(super) fn refused_after_a_timeout() -> Installation {
    let site = Installation::new(&format!("{REAL_EMAIL}[classes.receipt]\nretry.base = '10ms'"));
    let refusal = SmtpAction::Reply("554 5.6.0 Message content rejected".into());
    site.relay
        .set_script(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect).once(SmtpStage::Dot, refusal));
    site.wait_for(&site.send(json!({})), "/state", "failed");
    site
}

pub(super) fn attempts_used_up() -> Installation {
    let site = Installation::new("[classes.receipt]\nretry.max_attempts = 1");
    site.wait_for(&site.send(json!({"to": {"email": "ann+sim-temporary@example.com"}})), "/state", "parked");
    site
}

pub(super) fn expiry_in_a_paused_lane() -> Installation {
    let site = Installation::with_clock(REAL_EMAIL);
    site.post("/v1/pauses", &json!({"what": "channel", "name": "email", "forced": true}));
    let later = site.send(json!({"expires_at": in_hours(3)}));
    let path = site.send(json!({"expires_at": in_hours(1)}));
    site.clock.advance(2 * HOUR);
    site.wait_for(&path, "/state", "expired");
    assert_eq!(site.server.get(&later)["state"], "queued");
    let notification = site.server.get(&path).to_string();
    assert!(notification.contains("it was waiting for the end of a pause"), "{notification}");
    site
}

pub(super) fn replaced_while_held() -> Installation {
    let site = Installation::with_clock(REAL_EMAIL);
    site.post("/v1/pauses", &json!({"what": "channel", "name": "email", "forced": true}));
    let path = site.send(json!({"collapse": "order", "version": 1, "expires_at": in_hours(1)}));
    site.send(json!({"collapse": "order", "version": 2}));
    site.clock.advance(2 * HOUR);
    site.wait_for(&path, "/state", "superseded");
    site
}

pub(super) fn unneeded_held_fallback() -> Installation {
    let escalation = "[classes.receipt]\nescalation = { first = 'email', then = [{ after = '1m', unless = 'accepted', channel = 'sms' }] }";
    let site = Installation::with_clock(escalation);
    site.post("/v1/pauses", &json!({"what": "channel", "name": "sms", "forced": true}));
    let to = json!({"email": ANN, "phone": "+46701234567"});
    let path = site.send(json!({"to": to, "expires_at": in_hours(1)}));
    site.wait_for(&path, "/deliveries/0/state", "accepted");
    site.clock.advance(2 * HOUR);
    site.wait_for(&path, "/deliveries/1/state", "cancelled");
    site
}

pub(super) fn expiry_behind_a_pause() -> Installation {
    let site = Installation::with_clock(REAL_EMAIL);
    site.post("/v1/pauses", &json!({"what": "class", "name": "receipt"}));
    let path = site.send(json!({"expires_at": in_hours(1)}));
    site.wait_for(&path, "/state", "deferred");
    site.clock.advance(2 * HOUR);
    site.wait_for(&path, "/state", "expired");
    site
}

pub(super) fn higher_version() -> Installation {
    let site = Installation::new("");
    site.wait_for(&site.send(json!({"collapse": "order", "version": 2})), "/state", "accepted");
    site.wait_for(&site.send(json!({"collapse": "order", "version": 1})), "/state", "superseded");
    site
}

pub(super) fn cancellation() -> Installation {
    let site = Installation::new("");
    let path = site.send(json!({"send_at": in_hours(1)}));
    site.post(&format!("{path}/cancel"), &json!({}));
    site.wait_for(&path, "/state", "cancelled");
    site
}

pub(super) fn refused_digest() -> Installation {
    let site = Installation::new("[classes.receipt]\ndigest_window = '1s'");
    let path = site.send(json!({"to": {"email": "ann+sim-permanent@example.com"}}));
    site.wait_for(&path, "/state", "cancelled");
    site
}

pub(super) fn partial_request() -> Installation {
    let site = Installation::new("");
    let response = site.post("/v1/notifications", &receipt(json!({"channels": ["email", "sms"], "partial": true})));
    assert_eq!(response["skipped_channels"], json!({"sms": "no_address"}));
    site
}

pub(super) fn higher_sequence() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["email"])]);
    let trigger = |sequence: u8| site.trigger(json!({"cancel_key": "order", "replace": true, "sequence": sequence}));
    trigger(2);
    site.wait_for(&trigger(1), "/superseded", true);
    site
}

pub(super) fn failed_run() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[with(send_step(&["email"]), json!({"if": "recipient.attributes.orders + 1 > 2"}))]);
    let trigger = site.trigger(json!({}));
    site.wait_for(&format!("{trigger}/runs"), "/data/0/steps/0/outcome", "failed");
    site.wait_for(&trigger, "/state", "failed");
    site
}

pub(super) fn throttled_run() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[json!({"name": "once", "throttle": {"window": "1h"}}), send_step(&["email"])]);
    site.wait_for(&(site.trigger(json!({})) + "/runs"), "/data/0/steps/0/outcome", "passed");
    site.wait_for(&(site.trigger(json!({})) + "/runs"), "/data/0/steps/0/outcome", "throttled");
    site
}

pub(super) fn rejected_rows() -> Installation {
    let site = Installation::new("");
    let rows = json!([
        {"id": "1", "recipient": "ann", "name": "Amy"},
        {"id": "1", "recipient": "ann", "name": "Ben"},
        {"id": "2", "recipient": "nobody", "name": "Cy"},
    ]);
    site.wait_for(&start_broadcast(&site, json!({}), &rows), "/progress/refused", 1);
    site
}

pub(super) fn repeated_broadcast() -> Installation {
    let site = Installation::new("");
    site.wait_for(&start_broadcast(&site, json!({}), &json!([{"email": ANN}])), "/state", "done");
    assert_eq!(site.server.post("/v1/broadcasts", "invoices", &broadcast_request(json!({})))["state"], "done");
    site
}

pub(super) fn expired_event() -> Installation {
    consume_event(json!({"type": "paid", "time": in_hours(-100)}), "dead_letter")
}

pub(super) fn event_for_blocked() -> Installation {
    consume_event_after(block_ann_without_address, json!({"type": "paid"}), "dead_letter")
}

pub(super) fn outbox_fallback() -> Installation {
    let site = Installation::new(&format!("{REAL_EMAIL}[channels.fcm]\nproviders = ['outbox']"));
    site.wait_for(&site.send(json!({"channels": ["sms"], "to": {"phone": "+12025550199"}})), "/state", "accepted");
    // A route to the outbox is deliberate.
    site.wait_for(&site.send(push_to("working")), "/state", "accepted");
    site
}

pub(super) fn step_without_address() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["sms"])]);
    site.wait_for(&(site.trigger(json!({})) + "/runs"), "/data/0/steps/0/outcome", "no_address");
    site
}

pub(super) fn blocked_without_address() -> Installation {
    let site = Installation::with_clock("");
    let cron = (Timestamp::now() + HOUR).strftime("%-M %-H * * *").to_string();
    site.server.put("/v1/schedules/s", &json!({"cron": cron, "time_zone": "UTC", "notification": receipt(json!({}))}));
    block_ann_without_address(&site);
    site.define("receipt", &[send_step(&["email"])]);
    site.wait_for(&(site.trigger(json!({})) + "/runs"), "/data/0/steps/0/outcome", "skipped");
    site.clock.advance(HOUR);
    site.wait_for("/v1/schedules/s", "/last_run/outcome", "refused");
    // Only the second row counts.
    let rows = json!([{"id": "1", "recipient": "ann"}, {"id": "2", "recipient": "nobody"}]);
    site.wait_for(&start_broadcast(&site, json!({}), &rows), "/progress/refused", 2);
    site
}

pub(super) fn step_leaves_out_channels() -> Installation {
    let site = Installation::new(&format!("{REAL_EMAIL}[outbox]\nfallback = false"));
    site.server.put("/v1/recipients/ann", &json!({"email": ANN, "phone": "+12025550199"}));
    // SMS has no provider, and Ann has no device.
    site.define("receipt", &[send_step(&["email", "sms", "push"])]);
    site.wait_for(&(site.trigger(json!({})) + "/runs"), "/data/0/steps/0/outcome", "accepted");
    site
}

pub(super) fn expired_step() -> Installation {
    let site = Installation::new("");
    let mut step = send_step(&["email"]);
    step["send"]["expires_at"] = json!("{{ data.due }}");
    site.define("receipt", &[step]);
    site.wait_for(
        &(site.trigger(json!({"data": {"due": in_hours(-1)}})) + "/runs"),
        "/data/0/steps/0/outcome",
        "skipped",
    );
    site
}

pub(super) fn false_condition() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[with(send_step(&["email"]), json!({"if": "data.unpaid"}))]);
    site.wait_for(&(site.trigger(json!({"data": {"unpaid": false}})) + "/runs"), "/data/0/steps/0/outcome", "skipped");
    site
}

pub(super) fn only_the_actor() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["email"])]);
    let request = json!({"to": {"recipients": ["ann"]}, "actor": "ann"});
    assert_eq!(site.server.warning_codes("POST", "/v1/workflows/w/trigger", &request), "no_recipients_left");
    site
}

pub(super) fn muted_topic() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["email"])]);
    site.post("/v1/topics/school/subscribers", &json!({"add": ["ann"]}));
    assert!(site.server.call("PUT", "/v1/recipients/ann/topics/school/mute", None, None).0 < 300);
    site.wait_for(
        &(site.trigger(json!({"to": {"topics": ["school"]}})) + "/runs"),
        "/data/0/steps/0/outcome",
        "accepted",
    );
    site
}

pub(super) fn empty_topic() -> Installation {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["email"])]);
    site.wait_for(&site.trigger(json!({"to": {"topics": ["Doc"]}})), "/skipped/empty_topics/0", "Doc");
    site
}

pub(super) fn unusable_recipients() -> Installation {
    let site = Installation::new(
        "[region]\nname = 'eu'\nrecipients.us = ['us-']\nurls = { eu = 'https://eu.example', us = 'https://us.example' }",
    );
    site.define("receipt", &[send_step(&["email"])]);
    site.wait_for(&site.trigger(json!({"to": {"recipients": [42, "ann", "us-bob"]}})), "/state", "done");
    site
}

pub(super) fn skipped_slots() -> Installation {
    let site = Installation::with_clock("");
    site.server.put("/v1/categories/invoices", &json!({"class": "receipt"}));
    site.server.put("/v1/workflows/w", &json!({"category": "invoices", "steps": [send_step(&["email"])]}));
    let cron = (Timestamp::now() + HOUR).strftime("%-M %-H * * *").to_string();
    let timing = json!({"cron": cron, "time_zone": "UTC", "missed": {"policy": "skip"}});
    let trigger = json!({"workflow": "w", "trigger": {"to": {"recipients": ["ann"]}}});
    site.server.put("/v1/schedules/direct", &with(timing.clone(), json!({"notification": receipt(json!({}))})));
    site.server.put("/v1/schedules/workflow", &with(timing, trigger));
    site.clock.advance(2 * HOUR);
    site.wait_for("/v1/schedules/direct", "/missed_runs", 1);
    site
}

pub(super) fn late_broadcast() -> Installation {
    let site = Installation::with_clock("");
    let rows = json!([{"email": ANN}, {"email": "bob@example.com"}]);
    let path = start_broadcast(&site, json!({"starts_at": in_hours(1)}), &rows);
    site.clock.advance(100 * HOUR);
    site.wait_for(&path, "/state", "paused");
    site
}

pub(super) fn unrouted_event() -> Installation {
    consume_event(json!({"type": "viewed"}), "unrouted")
}
