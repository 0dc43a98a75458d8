//! A server that has lost acknowledged writes: it has its last snapshot, and everything written later is gone.

use std::sync::{Arc, Mutex};

use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::deliveries::{AcceptResult, Claim, Owner, WriteResult};
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_domain::State;
use belfry_domain::delivery::StateName;
use belfry_store_contract::fixture::{LEASE_MS, claim_request, ended, intent, notification_id, requeued};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_contract::live_records::restore_request;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::copy::RedisCopy;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;

#[derive(Default)]
struct EventRecorder(Mutex<Vec<StoreHealthEvent>>);

impl StoreHealthListener for EventRecorder {
    fn report(&self, event: StoreHealthEvent) {
        self.0.lock().unwrap().push(event);
    }
}

struct RollbackFixture {
    server: RedisServer,
    clock: Arc<ManualClock>,
}

impl RollbackFixture {
    fn new() -> Self {
        Self { server: RedisServer::start_default(), clock: ManualClock::new() }
    }

    /// Creates a fixture with a node that has accepted one intent, then saves a snapshot.
    async fn with_saved_intent(key: &str) -> (Self, Harness, Arc<EventRecorder>) {
        let fixture = Self::new();
        let (node, listener) = fixture.start_node();
        node.create(intent(&node, key)).await;
        fixture.save_snapshot();
        (fixture, node, listener)
    }

    /// Creates a fixture with a node that has marked a claim as attempted, a write that the server has since lost.
    async fn with_lost_attempt_mark() -> (Self, Harness, Claim) {
        let (mut fixture, node, _) = Self::with_saved_intent("k").await;
        let claim = node.claim_one(1).await;
        assert_eq!(node.mark_attempted(&claim, claim.delivery.rev).await, WriteResult::Done);
        fixture.roll_back();
        (fixture, node, claim)
    }

    /// Creates another node on the same server.
    fn start_node(&self) -> (Harness, Arc<EventRecorder>) {
        let listener = Arc::new(EventRecorder::default());
        (Harness::with_store(self.open_store(listener.clone()), &self.clock), listener)
    }

    fn open_store(&self, listener: Arc<EventRecorder>) -> Arc<RedisStore> {
        let client = RedisClient::from_url(&self.server.url()).unwrap();
        let clocks = Clocks { node: self.clock.clone(), store: StoreClock::Custom(self.clock.clone()) };
        let instance_id = belfry_test_support::redis::unique_instance_id();
        RedisStore::new(client, KeyNames::new("belfry".into(), 1), clocks, listener, instance_id)
    }

    fn save_snapshot(&self) {
        let reply: String = self.server.query(&["SAVE"]);
        assert_eq!(reply, "OK");
    }

    /// Restarts the server from its snapshot, losing all later writes.
    fn roll_back(&mut self) {
        self.server.kill();
        self.server.restart();
    }
}

#[tokio::test]
async fn a_lost_claim_is_restored_under_its_token() {
    let mut fixture = RollbackFixture::new();
    let (node, _) = fixture.start_node();
    let (other_node, _) = fixture.start_node();
    node.create(intent(&node, "k")).await;
    fixture.save_snapshot();
    let claim = node.claim_one(1).await;
    fixture.roll_back();
    assert!(node.renew(&claim).await);
    assert!(other_node.claim_batch(claim_request(2, 10)).await.claims.is_empty());
    let accepted_delivery = ended(&node, &claim.delivery, State::Accepted);
    assert_eq!(node.settle(&claim, &accepted_delivery).await, WriteResult::Done);
    assert_eq!(other_node.load_delivery(&accepted_delivery).await, accepted_delivery);
}

#[tokio::test]
async fn a_lost_attempted_mark_is_restored_so_that_lease_expiry_means_unknown_and_not_a_resend() {
    let (fixture, node, claim) = RollbackFixture::with_lost_attempt_mark().await;
    let stored = node.load_delivery(&claim.delivery).await;
    assert!(stored.marked_attempted);
    assert_eq!((stored.rev, stored.state), (claim.delivery.rev + 1, claim.delivery.state));
    node.clock.step(LEASE_MS);
    let (other_node, _) = fixture.start_node();
    assert_eq!(other_node.store.list_active_claims(10).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_lost_attempted_mark_is_restored_for_a_claim_made_at_accept() {
    let mut fixture = RollbackFixture::new();
    let (node, _) = fixture.start_node();
    let claim = node.accept_and_claim(1, intent(&node, "k")).await.remove(0);
    fixture.save_snapshot();
    assert_eq!(node.mark_attempted(&claim, claim.delivery.rev).await, WriteResult::Done);
    fixture.roll_back();
    assert!(node.load_delivery(&claim.delivery).await.marked_attempted);
}

#[tokio::test]
async fn nothing_is_claimed_at_accept_during_the_recovery_grace_period() {
    let (fixture, node, lost_claim) = RollbackFixture::with_lost_attempt_mark().await;
    assert!(node.accept_and_claim(2, intent(&node, "during")).await.is_empty());
    fixture.clock.step(5_000);
    node.claim_one(3).await;
    let claim = node.accept_and_claim(4, intent(&node, "after")).await.remove(0);
    assert!(claim.token.fence > lost_claim.token.fence);
}

#[tokio::test]
async fn a_lost_settle_is_restored() {
    let (mut fixture, node, listener) = RollbackFixture::with_saved_intent("k").await;
    let settled_delivery = node.claim_and_finish(1, State::Accepted).await;
    fixture.roll_back();
    assert_eq!(node.load_delivery(&settled_delivery).await, settled_delivery);
    assert_eq!(node.load_record("k").await.unwrap().state(), StateName::Accepted);
    assert!(node.claim_batch(claim_request(2, 10)).await.claims.is_empty());
    // Nothing was lost permanently, and the rollback was reported once.
    let events = listener.0.lock().unwrap().clone();
    assert!(
        matches!(&events[..], [StoreHealthEvent::WritesLost { lost_notifications: lost, .. }] if lost.is_empty()),
        "{events:?}"
    );
}

#[tokio::test]
async fn a_lost_accept_is_reported_by_id() {
    let (mut fixture, node, listener) = RollbackFixture::with_saved_intent("kept").await;
    node.create(intent(&node, "lost")).await;
    fixture.roll_back();
    assert!(node.load_record("kept").await.is_some());
    let events = listener.0.lock().unwrap().clone();
    let [StoreHealthEvent::WritesLost { lost_notifications: lost_ids, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(lost_ids[..], [notification_id("lost")]);
    // The loss is not reported again after a second rollback.
    fixture.roll_back();
    assert!(node.load_record("kept").await.is_some());
    let later_events = listener.0.lock().unwrap().clone();
    assert!(
        matches!(&later_events[..], [_, StoreHealthEvent::WritesLost { lost_notifications: lost, .. }]
            if lost.is_empty()),
        "{later_events:?}"
    );
    // Resubmitting the intent recreates it.
    assert!(matches!(node.accept(intent(&node, "lost")).await, AcceptResult::Created));
}

#[tokio::test]
async fn fences_after_a_rollback_exceed_all_earlier_ones() {
    let mut fixture = RollbackFixture::new();
    let (node, _) = fixture.start_node();
    node.create(intent(&node, "k")).await;
    node.create(intent(&node, "l")).await;
    fixture.save_snapshot();
    let mut highest_fence = 0;
    for nonce in 0..4 {
        for claim in node.claim_batch(claim_request(nonce, 10)).await.claims {
            highest_fence = highest_fence.max(claim.token.fence);
            assert_eq!(node.settle(&claim, &requeued(&node, &claim.delivery)).await, WriteResult::Done);
        }
    }
    fixture.roll_back();
    assert!(node.load_record("k").await.is_some());
    node.clock.step(RECOVERY_GRACE_MS);
    let (other_node, _) = fixture.start_node();
    let claims = other_node.claim_batch(claim_request(9, 10)).await.claims;
    assert_eq!(claims.len(), 2);
    assert!(claims.iter().all(|claim| claim.token.fence > highest_fence), "{claims:?}");
}

#[tokio::test]
async fn a_node_that_saw_later_writes_runs_recovery_again() {
    let mut fixture = RollbackFixture::new();
    let (first_node, _) = fixture.start_node();
    let (second_node, listener) = fixture.start_node();
    first_node.create(intent(&first_node, "k")).await;
    fixture.save_snapshot();
    first_node.create(intent(&first_node, "a")).await;
    for key in ["b", "c", "d"] {
        second_node.create(intent(&second_node, key)).await;
    }
    fixture.roll_back();
    assert!(first_node.load_record("a").await.is_none());
    assert!(second_node.load_record("b").await.is_none());
    let events = listener.0.lock().unwrap().clone();
    let [StoreHealthEvent::WritesLost { lost_notifications: lost_ids, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(lost_ids[..], ["b", "c", "d"].map(notification_id));
}

/// How long no claims are granted after a server restart: long enough for every node to detect the restart.
const RECOVERY_GRACE_MS: i64 = 3_000;

/// A node that starts together with the server does not know which deliveries the other nodes are working on.
#[tokio::test]
async fn a_new_node_claims_nothing_until_the_others_have_had_time_to_restore_their_claims() {
    let (fixture, node, claim) = RollbackFixture::with_lost_attempt_mark().await;
    let (new_node, _) = fixture.start_node();
    let response = new_node.claim_batch(claim_request(2, 10)).await;
    assert!(response.claims.is_empty());
    assert_eq!(response.next_due, Some(belfry_domain::UnixMs(new_node.now().0 + RECOVERY_GRACE_MS)));
    assert!(node.renew(&claim).await);
    node.clock.step(RECOVERY_GRACE_MS);
    assert!(
        new_node.claim_batch(claim_request(3, 10)).await.claims.is_empty(),
        "the restored claim must block a new one"
    );
    assert!(node.load_delivery(&claim.delivery).await.marked_attempted);
}

#[tokio::test]
async fn unclaimed_deliveries_resume_after_the_grace_period() {
    let (mut fixture, _, _) = RollbackFixture::with_saved_intent("k").await;
    fixture.roll_back();
    let (new_node, listener) = fixture.start_node();
    assert!(new_node.claim_batch(claim_request(1, 10)).await.claims.is_empty());
    new_node.clock.step(RECOVERY_GRACE_MS);
    assert_eq!(new_node.claim_batch(claim_request(2, 10)).await.claims.len(), 1);
    assert_eq!(listener.0.lock().unwrap()[..], [], "a restart without data loss must not be reported");
}

/// A node unaware of the loss has kept writing, so the sequence number alone does not reveal the rollback.
#[tokio::test]
async fn data_loss_is_detected_despite_later_writes() {
    let (mut fixture, node, listener) = RollbackFixture::with_saved_intent("kept").await;
    node.create(intent(&node, "lost")).await;
    fixture.roll_back();
    let (new_node, _) = fixture.start_node();
    for index in 0..20 {
        new_node.create(intent(&new_node, &format!("new-{index}"))).await;
    }
    assert!(node.load_record("lost").await.is_none());
    let events = listener.0.lock().unwrap().clone();
    let [StoreHealthEvent::WritesLost { lost_notifications: lost_ids, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(lost_ids[..], [notification_id("lost")]);
}

/// The first node restores its claim too late, but its provider call may have happened, so no second call may be made.
#[tokio::test]
async fn an_attempted_claim_wins_over_one_granted_after_the_rollback() {
    let (fixture, node, claim) = RollbackFixture::with_lost_attempt_mark().await;
    let (new_node, _) = fixture.start_node();
    assert!(new_node.claim_batch(claim_request(2, 10)).await.claims.is_empty());
    new_node.clock.step(RECOVERY_GRACE_MS);
    let second_claim = new_node.claim_one(3).await;
    assert!(node.renew(&claim).await);
    assert_eq!(new_node.mark_attempted(&second_claim, second_claim.delivery.rev).await, WriteResult::Stale);
    let accepted_delivery = ended(&node, &node.load_delivery(&claim.delivery).await, State::Accepted);
    assert_eq!(node.settle(&claim, &accepted_delivery).await, WriteResult::Done);
    let depths = node.store.queue_depths().await.unwrap();
    assert!(depths.lanes.iter().all(|lane| (lane.due, lane.sending) == (0, 0)), "{depths:?}");
}

/// The server's clock is set back during the grace period. Waiting deliveries must not be delayed by the amount that
/// the clock was set back.
#[tokio::test]
async fn clock_stepping_back_does_not_extend_the_grace_period() {
    let (mut fixture, _, _) = RollbackFixture::with_saved_intent("k").await;
    fixture.roll_back();
    let server_clock = ManualClock::new();
    let clocks = Clocks { node: fixture.clock.clone(), store: StoreClock::Custom(server_clock.clone()) };
    let client = RedisClient::from_url(&fixture.server.url()).unwrap();
    let names = KeyNames::new("belfry".into(), 1);
    let new_node = Harness::with_store(
        RedisStore::new(
            client,
            names,
            clocks,
            Arc::new(EventRecorder::default()),
            belfry_test_support::redis::unique_instance_id(),
        ),
        &fixture.clock,
    );
    assert!(new_node.claim_batch(claim_request(1, 10)).await.claims.is_empty());
    server_clock.step(-3_600_000);
    fixture.clock.step(RECOVERY_GRACE_MS);
    assert_eq!(new_node.claim_batch(claim_request(2, 10)).await.claims.len(), 1);
}

/// The sequence number cannot reveal this restart: the new node has not seen one before, and its writes then raise it
/// above the number that the first node saw.
#[tokio::test]
async fn a_restart_is_detected_when_the_info_command_is_disabled() {
    let server = RedisServer::start(RedisOptions::default().with_config_line("rename-command INFO \"\""));
    let mut fixture = RollbackFixture { server, clock: ManualClock::new() };
    let (node, listener) = fixture.start_node();
    node.create(intent(&node, "kept")).await;
    fixture.save_snapshot();
    // A node that starts while the server stays up does not suspend claims.
    let (second_node, _) = fixture.start_node();
    second_node.claim_one(1).await;
    node.create(intent(&node, "lost")).await;
    fixture.roll_back();
    let (new_node, _) = fixture.start_node();
    let response = new_node.claim_batch(claim_request(2, 10)).await;
    assert!(response.claims.is_empty());
    assert_eq!(response.next_due, Some(belfry_domain::UnixMs(new_node.now().0 + RECOVERY_GRACE_MS)));
    for index in 0..20 {
        new_node.create(intent(&new_node, &format!("new-{index}"))).await;
    }
    assert!(node.load_record("lost").await.is_none());
    let events = listener.0.lock().unwrap().clone();
    let [StoreHealthEvent::WritesLost { lost_notifications: lost_ids, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(lost_ids[..], [notification_id("lost")]);
}

#[tokio::test]
async fn a_record_whose_settle_and_move_were_lost_is_not_sent_again_and_moves_again() {
    let (mut fixture, node, _) = RollbackFixture::with_saved_intent("k").await;
    node.claim_and_finish(1, State::Delivered).await;
    let moved_records = node.move_all_finished().await;
    fixture.roll_back();
    assert_eq!(node.load_record("k").await.as_ref(), Some(&moved_records[0].record));
    assert_eq!(node.move_all_finished().await, moved_records);
}

#[tokio::test]
async fn replayed_writes_do_not_bring_back_a_moved_record_or_overwrite_a_restored_one() {
    let (mut fixture, node, listener) = RollbackFixture::with_saved_intent("k").await;
    let failed_delivery = node.claim_and_finish(1, State::Failed).await;
    let moved_record = node.move_all_finished().await.remove(0);
    fixture.save_snapshot();
    // This restore is lost, so the record is in the history store again.
    assert!(node.try_restore(restore_request(&moved_record)).await);
    fixture.roll_back();
    assert_eq!(node.load_record("k").await, None);
    let events = listener.0.lock().unwrap().clone();
    assert!(
        matches!(&events[..], [StoreHealthEvent::WritesLost { lost_notifications: lost, .. }] if lost.is_empty()),
        "{events:?}"
    );

    assert!(node.try_restore(restore_request(&moved_record)).await);
    let resolved_delivery = ended(&node, &failed_delivery, State::Delivered);
    assert_eq!(node.apply(&resolved_delivery).await, WriteResult::Done);
    fixture.save_snapshot();
    fixture.roll_back();
    assert_eq!(node.load_delivery(&resolved_delivery).await, resolved_delivery);
}

/// On the old primary, the record's revision has overtaken that of the finished record.
#[tokio::test]
async fn a_replayed_release_does_not_reopen_what_another_node_has_sent() {
    let (mut fixture, node, _) = RollbackFixture::with_saved_intent("k").await;
    for nonce in 1..5 {
        let claim = node.claim_one(nonce).await;
        assert_eq!(node.settle(&claim, &requeued(&node, &claim.delivery)).await, WriteResult::Done);
    }
    fixture.roll_back();
    let (other_node, _) = fixture.start_node();
    assert!(other_node.claim_batch(claim_request(5, 10)).await.claims.is_empty());
    fixture.clock.step(RECOVERY_GRACE_MS);
    let accepted_delivery = other_node.claim_and_finish(6, State::Accepted).await;
    assert_eq!(node.load_delivery(&accepted_delivery).await, accepted_delivery);
}

/// The other node's writes hide the loss from a comparison of sequence numbers.
#[tokio::test]
async fn a_lost_opt_out_is_reported_and_dated_from_the_last_write_that_survived() {
    let (mut fixture, node, listener) = RollbackFixture::with_saved_intent("kept").await;
    let saved_at = node.now();
    fixture.clock.step(120_000);
    let person =
        RecipientRef { owner: Owner { tenant: "acme".into(), environment: "live".into() }, recipient: "ann".into() };
    let record =
        PreferenceRecord { preferences: <_>::default(), changed_at: node.now(), set_by: "ann".into(), block: None };
    node.store.swap_preferences(&person, None, Some(&record)).await.unwrap();
    fixture.roll_back();
    let (other_node, _) = fixture.start_node();
    for index in 0..5 {
        other_node.create(intent(&other_node, &format!("new-{index}"))).await;
    }
    assert!(node.load_record("kept").await.is_some());
    let events = listener.0.lock().unwrap().clone();
    assert!(matches!(events[..], [StoreHealthEvent::WritesLost { since, .. }] if since == saved_at), "{events:?}");
}

#[tokio::test]
async fn a_lost_period_is_still_known_after_the_next_failover_and_in_a_copy() {
    let (mut fixture, node, _) = RollbackFixture::with_saved_intent("first").await;
    node.store.enable_change_log();
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let mut expected_starts = Vec::new();
    for key in ["second", "third"] {
        expected_starts.push(node.now());
        fixture.clock.step(3_600_000);
        fixture.roll_back();
        node.create(intent(&node, key)).await;
        fixture.save_snapshot();
    }
    let losses = node.store.confirm_profiles(&owner, &["ann"]).await.remove(0).unwrap();
    assert_eq!(Vec::from_iter(losses.iter().map(|loss| loss.since)), expected_starts);

    let periods = RedisCopy::new(fixture.open_store(Arc::default()), &[]).lost_periods().await.unwrap();
    let target_fixture = RollbackFixture::new();
    let (target, _) = target_fixture.start_node();
    target.store.enable_change_log();
    RedisCopy::new(target_fixture.open_store(Arc::default()), &[]).add_lost_periods(&periods).await.unwrap();
    let copied = target.store.confirm_profiles(&owner, &["ann"]).await.remove(0).unwrap();
    assert_eq!([copied[0].since, copied.last().unwrap().until], [losses[0].since, losses[1].until]);
}
