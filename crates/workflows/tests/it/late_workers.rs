//! What runs send after the workers were down.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::UnixMs;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_request::instant::rfc3339;
use belfry_test_support::policy::DAY;
use serde_json::{Value, json};

use crate::batches::comment;
use crate::harness::{Harness, MINUTE, delay, owner, run_workers_for, send, to};
use crate::reminders::{before, booking, reminder};
use crate::waits::{paid, stored};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

/// Both `marketing`, which is at most once, and `receipt` expire after a day.
fn mail_in(class: &str) -> Value {
    json!({"name": "mail", "if": "recipient.id == 'ann'", "send": {"class": class, "template": "welcome"}})
}

impl Harness {
    /// Returns when each accepted message expires.
    async fn expiries(&self) -> Vec<UnixMs> {
        let mut expiries = Vec::new();
        for id in self.accepted_ids() {
            expiries.push(self.store.read(&owner(), id).await.unwrap().unwrap().deliveries[0].expires_at);
        }
        expiries
    }
}

#[tokio::test(start_paused = true)]
async fn an_at_most_once_message_expires_counting_from_the_end_of_its_delay() {
    for (class, lateness, lifetime) in
        [("marketing", 20 * HOUR, Some(4 * HOUR)), ("marketing", 71 * HOUR, None), ("receipt", 71 * HOUR, Some(DAY))]
    {
        let harness = Harness::new(&[delay("1h"), mail_in(class)]).await;
        let id = harness.start("k", &to(&["ann"])).await;
        harness.advance_time(HOUR + lateness).await;
        let expected = Vec::from_iter(lifetime.map(|lifetime| harness.clock.now().plus(lifetime)));
        assert_eq!(harness.expiries().await, expected, "{class} {lateness:?}");
        if lifetime.is_none() {
            let sentence = "mail not sent: the run was late by more than its class's expiry";
            assert_eq!(harness.sentence(id, 1).await, sentence);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn expiry_counts_from_reaching_a_delay_whose_time_had_passed() {
    let until = json!({"name": "wait", "delay": {"until": "{{ data.starts_at }}"}});
    let harness = Harness::new(&[until, mail_in("marketing")]).await;
    harness.start("k", &booking(harness.clock.now().minus(10 * DAY))).await;
    assert_eq!(harness.expiries().await, [harness.clock.now().plus(DAY)]);
}

#[tokio::test(start_paused = true)]
async fn a_redrive_restarts_the_expiry_but_not_that_of_later_delays() {
    let mut mail = mail_in("marketing");
    mail["if"] = "recipient.attributes.orders | int > 0".into();
    let later_mail = json!({"name": "again", "send": {"class": "marketing", "template": "welcome"}});
    let harness = Harness::new(&[delay("1h"), mail, json!({"name": "pause", "delay": "1h"}), later_mail]).await;
    harness.put_profile("ann", &[("orders", "many")]).await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.advance_time(HOUR).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "failed");

    harness.advance_time(3 * DAY).await;
    harness.put_profile("ann", &[("orders", "1")]).await;
    harness.service.runs.redrive_run(&owner(), RunId::new(id, "ann")).await.unwrap();
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.expiries().await, [harness.clock.now().plus(DAY)]);
    harness.advance_time(3 * DAY).await;
    assert_eq!(harness.outcomes(id).await, ["delayed", "accepted", "delayed", "skipped"]);
}

#[tokio::test(start_paused = true)]
async fn only_the_latest_due_reminder_is_sent() {
    let steps = [
        before("week", "7d"),
        reminder("next_week"),
        before("day", "1d"),
        reminder("tomorrow"),
        before("hour", "1h"),
        reminder("today"),
    ];
    for (time_left, expected) in [
        (2 * DAY, ["accepted", "pending", "pending"]),
        (2 * HOUR, ["skipped", "accepted", "pending"]),
        (30 * MINUTE, ["skipped", "skipped", "accepted"]),
    ] {
        let harness = Harness::new(&steps).await;
        let starts_at = harness.clock.now().plus(10 * DAY);
        let id = harness.start("k", &booking(starts_at)).await;
        harness.advance_time(starts_at.minus(time_left).since(harness.clock.now())).await;
        let outcomes = harness.outcomes(id).await;
        assert_eq!([outcomes[1], outcomes[3], outcomes[5]], expected, "{time_left:?}");
        if expected[0] == "skipped" {
            assert_eq!(harness.sentence(id, 1).await, "next_week skipped: the next reminder was already due");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_reminder_is_not_skipped_for_one_that_will_not_be_sent() {
    let mut today = reminder("today");
    today["if"] = "data.is_urgent".into();
    let harness = Harness::new(&[before("day", "1d"), reminder("tomorrow"), before("hour", "1h"), today]).await;
    let id = harness.start("k", &booking(harness.clock.now().plus(2 * DAY))).await;
    harness.advance_time(47 * HOUR + 30 * MINUTE).await;
    assert_eq!(harness.outcomes(id).await, ["delayed", "accepted", "delayed", "skipped"]);
}

fn payment_waits() -> [Value; 2] {
    [json!({"event": "paid", "timeout": "1h"}), json!({"event": "paid", "until": "{{ data.starts_at }}"})]
}

/// Starts a run whose wait ends in an hour. No worker loop is running.
async fn start_payment_wait(wait: Value) -> (Harness, TriggerId) {
    let harness = Harness::new(&[json!({"name": "pay", "wait_for": wait}), send("mail", "email", "welcome")]).await;
    let id = harness.start("k", &booking(harness.clock.now().plus(HOUR))).await;
    (harness, id)
}

#[tokio::test(start_paused = true)]
async fn an_event_that_is_retried_after_downtime_ends_its_wait() {
    for wait in payment_waits() {
        let (harness, id) = start_payment_wait(wait).await;
        tokio::time::advance(3 * DAY).await;
        let _workers = harness.start_workers();
        run_workers_for(SECOND).await;
        assert_eq!(harness.event("1", &paid(1)).await, stored(1, false));
        run_workers_for(2 * SECOND).await;
        assert_eq!(harness.outcomes(id).await[0], "matched");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_gets_one_extension_for_downtime_and_none_without() {
    for wait in payment_waits() {
        let (harness, id) = start_payment_wait(wait.clone()).await;
        let _workers = harness.start_workers();
        run_workers_for(SECOND).await;
        // The running workers cannot poll meanwhile, as if the store were unavailable.
        tokio::time::advance(2 * HOUR).await;
        run_workers_for(2 * SECOND).await;
        assert_eq!(harness.outcomes(id).await[0], "waiting");
        tokio::time::advance(HOUR).await;
        run_workers_for(2 * SECOND).await;
        assert_eq!(harness.outcomes(id).await[0], "timed_out");

        let (harness, id) = start_payment_wait(wait).await;
        tokio::time::advance(59 * MINUTE + 55 * SECOND).await;
        let _workers = harness.start_workers();
        run_workers_for(7 * SECOND).await;
        assert_eq!(harness.outcomes(id).await[0], "timed_out");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_extends_a_short_wait_by_no_more_than_its_own_length() {
    for wait in [json!({"event": "paid", "timeout": "30s"}), json!({"event": "paid", "until": "{{ data.starts_at }}"})]
    {
        let harness = Harness::new(&[json!({"name": "pay", "wait_for": wait}), send("mail", "email", "welcome")]).await;
        let id = harness.start("k", &booking(harness.clock.now().plus(30 * SECOND))).await;
        tokio::time::advance(34 * SECOND).await;
        let _workers = harness.start_workers();
        run_workers_for(28 * SECOND).await;
        assert_eq!(harness.outcomes(id).await, ["waiting", "pending"]);
        run_workers_for(4 * SECOND).await;
        assert_eq!(harness.outcomes(id).await, ["timed_out", "accepted"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_wait_adds_only_its_own_extension_to_the_expiry() {
    for (downtime, expected) in [(4 * MINUTE, "accepted"), (6 * MINUTE, "skipped")] {
        let wait = json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "30s"}});
        let harness = Harness::new(&[wait, mail_in("marketing")]).await;
        harness
            .policy
            .send_modify(|policy| Arc::make_mut(policy).classes.get_mut("marketing").unwrap().expiry = 5 * MINUTE);
        let id = harness.start("k", &to(&["ann"])).await;
        tokio::time::advance(30 * SECOND + downtime).await;
        let _workers = harness.start_workers();
        run_workers_for(32 * SECOND).await;
        assert_eq!(harness.outcomes(id).await, ["timed_out", expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_extended_wait_neither_uses_up_the_expiry_nor_hides_a_long_outage() {
    for (downtime, is_paid, expected) in [(MINUTE, false, "accepted"), (DAY, false, "skipped"), (DAY, true, "accepted")]
    {
        let wait = json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "1h"}});
        let harness = Harness::new(&[wait, mail_in("marketing")]).await;
        harness
            .policy
            .send_modify(|policy| Arc::make_mut(policy).classes.get_mut("marketing").unwrap().expiry = 5 * MINUTE);
        let id = harness.start("k", &to(&["ann"])).await;
        tokio::time::advance(HOUR + downtime).await;
        let _workers = harness.start_workers();
        run_workers_for(SECOND).await;
        if is_paid {
            assert_eq!(harness.event("1", &paid(1)).await, stored(1, false));
            run_workers_for(2 * SECOND).await;
        }
        tokio::time::advance(10 * MINUTE).await;
        run_workers_for(2 * SECOND).await;
        assert_eq!(harness.outcomes(id).await[1], expected, "{downtime:?} {is_paid}");
    }
}

#[tokio::test(start_paused = true)]
async fn runs_that_missed_a_daily_batch_by_minutes_share_one_today() {
    let batch = json!({"name": "daily", "batch": {"window": "21:00"}});
    let harness = Harness::new(&[batch, send("mail", "email", "digest")]).await;
    assert!(rfc3339(harness.clock.now()).contains("T20:26"));
    for title in ["a", "b"] {
        harness.trigger(title, &comment(title, "7")).await;
    }
    harness.advance_time(50 * MINUTE).await;
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["a", "b"]]);
}

#[tokio::test(start_paused = true)]
async fn a_message_that_was_accepted_before_a_long_outage_is_not_recorded_as_expired() {
    let mail = json!({"name": "mail", "send": {"class": "marketing", "template": "welcome"}});
    let harness = Harness::new(&[delay("1h"), mail]).await;
    harness.policy.send_modify(|policy| Arc::make_mut(policy).classes.get_mut("marketing").unwrap().expiry = HOUR);
    let id = harness.start("k", &to(&["ann"])).await;
    harness.fail_commit(1, false);
    harness.advance_time(HOUR).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "waiting");
    harness.advance_time(DAY).await;
    assert_eq!(harness.outcomes(id).await, ["delayed", "accepted"]);
    assert_eq!(harness.accepted_ids().len(), 1);
}
