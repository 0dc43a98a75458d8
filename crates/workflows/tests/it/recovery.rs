//! Replacing the notifications that the live store has lost.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::restored_work::hold_restored_work;
use belfry_core::system::SystemTasks;
use belfry_core::worker::Supervisor;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::digest::DigestRules;
use belfry_domain::ending::OutboxUse;
use belfry_domain::escalation::{Escalation, EscalationDecision, EscalationStep, SkipCondition};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, NotificationId, State, StepContext, step};
use belfry_request::instant::rfc3339;
use belfry_templates::inputs::RenderInputs;
use belfry_test_support::policy::DAY;
use belfry_workflows::recovery::{LiveStore, LossDetector};
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use belfry_workflows::worker;
use serde_json::{Value, json};
use tokio::time::advance;

use crate::attachments::{LARGE_BYTES, with_file};
use crate::batches::comment;
use crate::erasure::erase;
use crate::harness::{Harness, MINUTE, owner, run_workers_for, send, to};

/// Calls every notification lost. One that exists is then a duplicate.
#[derive(Default)]
struct Detector(Mutex<DetectorState>);

#[derive(Default)]
struct DetectorState {
    added_shards: usize,
    check_count: usize,
    failing_check: Option<usize>,
    /// The check during which the era changes.
    failover_check: Option<usize>,
}

#[async_trait]
impl LossDetector for Detector {
    async fn eras(&self) -> Result<Vec<String>, StoreError> {
        let state = self.0.lock().unwrap();
        let has_failed_over = state.failover_check.is_some_and(|check| state.check_count >= check);
        Ok(vec![has_failed_over.to_string(); 1 + state.added_shards])
    }

    async fn is_lost(&self, _: NotificationId) -> Result<bool, StoreError> {
        let mut state = self.0.lock().unwrap();
        state.check_count += 1;
        if state.failing_check == Some(state.check_count) {
            Err(StoreError::Unavailable("down".into()))
        } else {
            Ok(true)
        }
    }
}

fn steps() -> [Value; 1] {
    [send("mail", "email", "welcome")]
}

impl Harness {
    pub async fn recoverable() -> Self {
        let mut harness = Self::new(&steps()).await;
        harness.detect_losses(DetectorState::default());
        harness
    }

    fn detect_losses(&mut self, state: DetectorState) -> Arc<Detector> {
        let detector = Arc::new(Detector(Mutex::new(state)));
        let live_store = LiveStore { detector: detector.clone(), retention: self.store.clone() };
        self.rebuild_service(|deps| deps.separate_live_store = Some(live_store));
        detector
    }

    fn edit_policy(&self, edit: impl FnOnce(&mut Policy)) {
        self.policy.send_modify(|policy| edit(Arc::make_mut(policy)));
    }

    pub fn start_workers(&self) -> Supervisor {
        let tasks = Arc::new(SystemTasks::default());
        let supervisor = Supervisor::new(tasks, self.clock.clone(), self.telemetry_spy.clone());
        worker::start(self.service.worker.clone(), &supervisor);
        supervisor
    }

    async fn notify_topic(&self, mut body: Value) {
        self.subscribe("news", ["ann"]).await;
        body["template"] = json!("welcome");
        let outcome = self.submit("k", TriggerTarget::Topic("news"), &body).await;
        assert!(matches!(outcome, TriggerOutcome::Created(_)), "{outcome:?}");
        self.advance_time(Duration::ZERO).await;
    }

    pub async fn lose_store_after(&self, age: Duration) -> Self {
        advance(age).await;
        let mut harness = self.with_new_live_store(&steps()).await;
        harness.detect_losses(DetectorState::default());
        harness
    }

    pub async fn recover(&self) -> Vec<NotificationRecord> {
        self.service.recovery.as_ref().unwrap().recover_after_restore().await.unwrap();
        let mut records = Vec::new();
        for id in self.accepted_ids() {
            records.extend(self.store.read(&owner(), id).await.unwrap());
        }
        records
    }
}

#[tokio::test(start_paused = true)]
async fn a_replacement_has_the_original_message_id_and_is_looked_up_from_the_original_time() {
    let harness = Harness::recoverable().await;
    // One of the three weeks crosses a time bucket.
    for key in ["a", "b", "c"] {
        harness.start(key, &to(&["ann"])).await;
        let original = harness.recover().await.pop().unwrap().notification;
        let replacement = harness.lose_store_after(7 * DAY).await.recover().await.remove(0);
        assert_eq!(replacement.notification.message_key(1), original.message_key(1));
        assert_eq!(replacement.deliveries[0].earliest_unknown_call(None), original.created_at.minus(2 * MINUTE));
    }
}

#[tokio::test(start_paused = true)]
async fn a_replacement_keeps_its_escalation_order_and_the_times_that_follow_from_send_at() {
    for (age, was_due) in [(DAY, false), (2 * DAY + MINUTE, true)] {
        let harness = Harness::recoverable().await;
        let email = EscalationStep { delay: MINUTE, skip_if: SkipCondition::Seen, channels: vec![ChannelKind::Email] };
        let escalation = Escalation { initial_channels: vec![ChannelKind::Inbox], later_steps: vec![email] };
        harness.edit_policy(|policy| policy.rules.entry("receipt".into()).or_default().escalation = Some(escalation));
        harness.notify_topic(json!({"class": "receipt", "send_at": rfc3339(harness.clock.now().plus(2 * DAY))})).await;
        let originals = harness.recover().await.remove(0).deliveries;
        let replacements = harness.lose_store_after(age).await.recover().await.remove(0).deliveries;
        assert_eq!(replacements.len(), 2);
        for (new, old) in replacements.iter().zip(originals) {
            assert_eq!((new.due_at, new.expires_at), (old.due_at, old.expires_at));
            assert_eq!(new.awaits_escalation(), new.channel == ChannelKind::Email);
            assert_eq!(new.maybe_sent, was_due && new.channel == ChannelKind::Inbox);
            if new.awaits_escalation() {
                let claimed = Delivery { state: State::Sending { fence: 1 }, ..new.clone() };
                let context = StepContext {
                    now: new.due_at,
                    jitter: 0,
                    outbox: OutboxUse::Chosen,
                    expects_receipts: false,
                    duplicate_protection: DuplicateProtection::None,
                };
                let event = DeliveryEvent::Escalation(EscalationDecision::Escalate);
                let started = step(&claimed, &harness.policy.borrow().classes["receipt"], event, context).unwrap();
                assert_eq!(started.next.maybe_sent, was_due);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_in_a_store_that_was_empty_a_scheduled_notification_is_replaced_after_the_release() {
    let harness = Harness::recoverable().await;
    harness.notify_topic(json!({"class": "receipt", "send_at": rfc3339(harness.clock.now().plus(DAY))})).await;
    let restored = harness.lose_store_after(MINUTE).await;
    let hold = restored.store.place_hold(restored.clock.now()).await.unwrap();
    hold_restored_work(&restored.services.platform.vault, hold).await.unwrap();
    assert_eq!(restored.recover().await, []);
    let _workers = restored.start_workers();
    run_workers_for(65 * MINUTE).await;
    assert_eq!(restored.accepted_ids(), []);
    restored.store.lift_hold(hold).await.unwrap();
    run_workers_for(MINUTE).await;
    assert_eq!(restored.accepted_ids(), harness.accepted_ids());
}

#[tokio::test(start_paused = true)]
async fn a_local_time_that_has_come_in_any_zone_may_have_been_sent() {
    for (hours, is_unknown) in [(9, false), (11, true)] {
        let harness = Harness::recoverable().await;
        let send_at = json!({"local": rfc3339(harness.clock.now().plus(DAY))[..19], "fallback_zone": "UTC"});
        harness.notify_topic(json!({"class": "marketing", "channels": ["email"], "send_at": send_at})).await;
        let records = harness.lose_store_after(hours * 60 * MINUTE).await.recover().await;
        assert_eq!(records[0].deliveries[0].state == State::Unknown, is_unknown);
    }
}

#[tokio::test(start_paused = true)]
async fn lost_digest_items_share_a_slot_and_stay_within_a_hold() {
    let harness = Harness::recoverable().await;
    let digest = Some(DigestRules { window: 60 * MINUTE, max_items: 10 });
    let rules = AdmissionRules { digest, ..AdmissionRules::default() };
    harness.edit_policy(|policy| policy.rules.extend([("transactional".into(), rules)]));
    for key in ["a", "b"] {
        harness.start(key, &to(&["ann"])).await;
    }
    for is_held in [false, true] {
        let restored = harness.lose_store_after(MINUTE).await;
        let now = restored.clock.now();
        if is_held {
            restored.store.place_hold(now).await.unwrap();
        }
        let records = restored.recover().await;
        let [first, second] = [0, 1].map(|index| &records[index].deliveries[0]);
        assert_eq!(first.pending_digest().unwrap(), second.pending_digest().unwrap());
        assert_eq!(first.is_on_hold(Some(now)), is_held);
    }
}

#[tokio::test(start_paused = true)]
async fn raising_a_window_does_not_make_an_expired_notification_look_lost() {
    let harness = Harness::recoverable().await;
    let mut receipt = send("receipt", "email", "welcome");
    receipt["send"]["class"] = json!("receipt");
    harness.define(&[receipt, send("mail", "email", "welcome")]).await;
    let set_window =
        |window| harness.edit_policy(|policy| policy.classes.get_mut("receipt").unwrap().dedup_window = window);
    set_window(DAY);
    harness.start("k", &to(&["ann"])).await;
    set_window(15 * DAY);
    let restored = harness.lose_store_after(2 * DAY).await;
    restored.recover().await;
    assert_eq!(restored.accepted_ids(), [harness.accepted_ids()[1]]);
}

#[tokio::test(start_paused = true)]
async fn a_replacement_waits_an_hour_for_its_class() {
    for (minutes, count) in [(63, 0), (3, 1)] {
        let harness = Harness::recoverable().await;
        harness.start("k", &to(&["ann"])).await;
        let restored = harness.lose_store_after(10 * MINUTE).await;
        restored.edit_policy(|policy| drop(policy.classes.remove("transactional")));
        restored.recover().await;
        let _workers = restored.start_workers();
        run_workers_for(2 * MINUTE).await;
        advance(minutes * MINUTE).await;
        run_workers_for(MINUTE).await;
        restored.policy.send_replace(harness.policy.borrow().clone());
        run_workers_for(2 * MINUTE).await;
        assert_eq!(restored.accepted_ids().len(), count);
        assert_eq!(restored.store.get_tombstone(harness.accepted_ids()[0]).await.unwrap().is_some(), count == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_scan_skips_old_steps_retries_its_page_and_is_not_repeated_after_resharding() {
    let mut harness = Harness::new(&steps()).await;
    let detector = harness.detect_losses(DetectorState { failing_check: Some(1), ..DetectorState::default() });
    for key in ["old", "recent"] {
        harness.start(key, &to(&["ann"])).await;
        advance(4 * DAY).await;
    }
    for added_shards in [0, 2, 1] {
        detector.0.lock().unwrap().added_shards = added_shards;
        harness.recover().await;
        assert_eq!(detector.0.lock().unwrap().check_count, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_loss_during_the_last_pass_repeats_both_passes() {
    let mut harness = Harness::new(&steps()).await;
    let detector = harness.detect_losses(DetectorState { failover_check: Some(2), ..DetectorState::default() });
    harness.start("k", &to(&["ann"])).await;
    advance(10 * MINUTE).await;
    let _workers = harness.start_workers();
    run_workers_for(4 * MINUTE).await;
    assert_eq!(detector.0.lock().unwrap().check_count, 4);
}

#[tokio::test(start_paused = true)]
async fn the_first_step_of_a_store_is_replaced_if_it_is_recorded_after_the_loss() {
    let stalled = Harness::recoverable().await;
    let restored = stalled.lose_store_after(Duration::ZERO).await;
    let _workers = restored.start_workers();
    run_workers_for(Duration::from_secs(10)).await;
    // This notification goes to the lost store, as that of a worker which stalled before it recorded its step.
    stalled.start("k", &to(&["ann"])).await;
    assert_eq!((stalled.accepted_ids().len(), restored.accepted_ids().len()), (1, 0));
    run_workers_for(2 * MINUTE).await;
    assert_eq!(restored.accepted_ids(), stalled.accepted_ids());
}

#[tokio::test(start_paused = true)]
async fn a_replacement_after_a_second_batch_has_its_items_and_attachments() {
    let batch = |name: &str| json!({"name": name, "batch": {"window": "1m"}});
    let harness = Harness::recoverable().await;
    let steps = [batch("first"), batch("second"), send("mail", "email", "digest")];
    harness.define(&steps).await;
    for title in ["a", "b"] {
        harness.start(title, &with_file(comment(title, "7"), &"Q".repeat(LARGE_BYTES))).await;
    }
    harness.advance_time(MINUTE).await;
    harness.advance_time(MINUTE).await;
    let mut restored = harness.with_new_live_store(&steps).await;
    restored.detect_losses(DetectorState::default());
    restored.recover().await;
    assert_eq!(restored.accepted_ids(), harness.accepted_ids());
    assert_eq!(restored.batch_titles().await, [["a", "b"]]);
    let inputs = restored.store.get_inputs(restored.accepted_ids()[0]).await.unwrap().unwrap();
    assert_eq!(serde_json::from_str::<RenderInputs>(&inputs).unwrap().detached_content_ids().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_replacement_is_never_sent_without_its_collapse_key() {
    let harness = Harness::recoverable().await;
    let step =
        json!({"channels": ["email"], "template": "welcome", "collapse": "by-{{ actor }}", "version": "{{ actor }}"});
    harness.define(&[json!({"name": "mail", "send": step})]).await;
    for actor in ["7", "8"] {
        harness.start(actor, &json!({"to": {"recipients": ["ann"]}, "actor": actor})).await;
    }
    // The stand-in for an erased actor is not an integer.
    erase(&harness, "7").await;
    let records = harness.lose_store_after(MINUTE).await.recover().await;
    let keys = records.into_iter().map(|record| record.notification.collapse.map(|collapse| collapse.key));
    assert_eq!(Vec::from_iter(keys), [Some("by-8".to_owned())]);
}
