//! Contract tests for [`belfry_core::ports::holds::HoldStore`], including that every claim respects a hold. A hold is
//! placed after a backup is restored, and blocks the deliveries that were due by then.

use belfry_core::ports::deliveries::{ClaimRequest, PlannedNotification, ReclaimRequest, WriteResult};
use belfry_domain::class::Class;
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{Delivery, DeliveryEvent, Lane, Priority, State, StepContext, UnixMs, step};

use super::on_every_store;
use crate::fixture::{
    LEASE, LEASE_MS, PARKED, claim_request, due_in, ended, in_lane, intent, intent_for, main_lane, requeued,
};
use crate::harness::{Harness, START};

on_every_store!(
    deliveries_due_before_a_hold_are_not_claimed_until_its_release,
    a_hold_keeps_its_timestamp_and_is_released_only_by_that_timestamp,
    deliveries_due_after_a_hold_are_still_claimed,
    an_in_flight_delivery_stays_held_when_its_claim_is_reclaimed,
    a_delivery_requeued_by_an_operator_is_not_held,
    paging_returns_each_held_delivery_once,
    held_deliveries_are_counted_separately,
    many_tenants_with_held_deliveries_do_not_block_new_ones,
    paging_misses_no_held_delivery_while_some_are_cancelled,
);

/// Reads all held deliveries in pages of `limit`.
pub(super) async fn list_all_on_hold(h: &Harness, limit: u16) -> Vec<Delivery> {
    let (mut deliveries, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = h.store.list_on_hold(cursor.as_deref(), limit).await.unwrap();
        assert!(page.deliveries.len() <= usize::from(limit));
        deliveries.extend(page.deliveries);
        cursor = page.next_cursor;
        if cursor.is_none() {
            return deliveries;
        }
    }
}

async fn claim_all(h: &Harness, nonce: u64) -> Vec<Delivery> {
    h.claim_batch(claim_request(nonce, 100)).await.claims.into_iter().map(|claim| claim.delivery).collect()
}

async fn deliveries_due_before_a_hold_are_not_claimed_until_its_release(h: Harness) {
    for key in ["a", "b"] {
        h.create(intent(&h, key)).await;
    }
    assert_eq!(h.store.active_hold().await.unwrap(), None);
    h.clock.step(1);
    let hold_time = h.store.place_hold(h.now()).await.unwrap();
    assert_eq!((hold_time, h.store.active_hold().await.unwrap()), (h.now(), Some(h.now())));
    let claims = h.claim_batch(claim_request(1, 100)).await;
    assert!(claims.claims.is_empty());
    assert_eq!(claims.next_due, None, "held deliveries must have no next due time");
    h.clock.step(86_400_000);
    assert!(claim_all(&h, 2).await.is_empty(), "a hold must not expire with time");
    assert_eq!(h.store.last_lifted_hold().await.unwrap(), None);
    h.store.lift_hold(hold_time).await.unwrap();
    assert_eq!(h.store.active_hold().await.unwrap(), None);
    assert_eq!(h.store.last_lifted_hold().await.unwrap(), Some(hold_time));
    assert_eq!(claim_all(&h, 3).await.len(), 2);
}

async fn a_hold_keeps_its_timestamp_and_is_released_only_by_that_timestamp(h: Harness) {
    h.create(intent(&h, "a")).await;
    let first_hold = h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(5_000);
    h.create(intent(&h, "b")).await;
    // Placing the hold again, as a restart does, keeps its time, so deliveries accepted since are sent.
    assert_eq!(h.store.place_hold(h.now()).await.unwrap(), first_hold);
    assert_eq!(claim_all(&h, 1).await.len(), 1);
    h.store.lift_hold(h.now()).await.unwrap();
    assert_eq!(h.store.active_hold().await.unwrap(), Some(first_hold));
    h.store.lift_hold(first_hold).await.unwrap();
    // A late retry of a release does not lift a newer hold.
    let second_hold = h.store.place_hold(h.now()).await.unwrap();
    assert_eq!(second_hold, h.now());
    h.store.lift_hold(first_hold).await.unwrap();
    assert!(claim_all(&h, 2).await.is_empty());
}

async fn deliveries_due_after_a_hold_are_still_claimed(h: Harness) {
    h.create(intent(&h, "held")).await;
    h.create(due_in(intent(&h, "scheduled"), 10_000)).await;
    h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(1);
    h.create(intent(&h, "new")).await;
    let claims = h.claim_batch(claim_request(1, 100)).await;
    assert_eq!(claims.claims.len(), 1);
    assert_eq!(claims.claims[0].notification.id, crate::fixture::notification_id("new"));
    // The accept's wake-up may arrive only now. In that case the next due time is unknown until a later claim.
    let mut next_due = claims.next_due;
    for nonce in 100..400 {
        if next_due.is_some() {
            break;
        }
        let later_batch = h.claim_batch(claim_request(nonce, 100)).await;
        assert!(later_batch.claims.is_empty());
        next_due = later_batch.next_due;
    }
    assert_eq!(next_due, Some(UnixMs(START.0 + 10_000)));
    h.clock.step(10_000);
    assert_eq!(h.claim_one(2).await.notification.id, crate::fixture::notification_id("scheduled"));
}

/// Returns the delivery as the sweeper writes it after its lease has expired.
fn after_lease_expiry(h: &Harness, delivery: &Delivery) -> Delivery {
    let State::Sending { fence } = delivery.state else { panic!("{:?}", delivery.state) };
    let event = DeliveryEvent::LeaseExpired { claim: ClaimRef { worker: "w1".into(), fence }, was_alone: false };
    let context = StepContext {
        now: h.now(),
        jitter: 0,
        outbox: OutboxUse::Chosen,
        expects_receipts: false,
        duplicate_protection: DuplicateProtection::None,
    };
    step(delivery, &Class::unconfigured("receipt", LEASE), event, context).unwrap().next
}

async fn an_in_flight_delivery_stays_held_when_its_claim_is_reclaimed(h: Harness) {
    h.create(intent(&h, "k")).await;
    h.clock.step(1_000);
    let claim = h.claim_one(1).await;
    h.clock.step(1_000);
    let hold_time = h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(LEASE_MS);
    let observed = h.store.list_active_claims(10).await.unwrap().remove(0);
    assert!(observed.is_expired);
    let reclaimed = after_lease_expiry(&h, &claim.delivery);
    assert_eq!(h.reclaim(ReclaimRequest { next: reclaimed.clone(), observed }).await, WriteResult::Done);
    assert_eq!(
        (reclaimed.state, reclaimed.due_at),
        (State::Queued, START),
        "the delivery must keep its position in the queue"
    );
    assert!(claim_all(&h, 2).await.is_empty());
    assert_eq!(list_all_on_hold(&h, 10).await.iter().map(|delivery| delivery.id).collect::<Vec<_>>(), [reclaimed.id]);
    h.store.lift_hold(hold_time).await.unwrap();
    assert_eq!(claim_all(&h, 3).await.len(), 1);
}

async fn a_delivery_requeued_by_an_operator_is_not_held(h: Harness) {
    h.create(intent(&h, "k")).await;
    let parked = h.claim_and_finish(1, PARKED).await;
    h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(1);
    assert_eq!(h.apply(&requeued(&h, &parked)).await, WriteResult::Done);
    assert_eq!(claim_all(&h, 2).await.len(), 1);
}

fn lanes() -> [Lane; 3] {
    [main_lane(), Lane::new("other", Priority::High), Lane::new("other", Priority::Low)]
}

/// Creates deliveries across several lanes, tenants and due times, including some isolated deliveries.
async fn create_varied_deliveries(h: &Harness) -> Vec<Delivery> {
    let mut deliveries = Vec::new();
    for index in 0..24 {
        let tenant = ["acme", "other", "third"][index % 3];
        let base_intent = intent_for(h, &format!("k{index}"), tenant, 1 + index % 2);
        let mut intent: PlannedNotification = in_lane(base_intent, &lanes()[index / 2 % 3]);
        intent.deliveries.iter_mut().filter(|_| index % 5 == 0).for_each(|delivery| delivery.expired_leases = 2);
        deliveries.extend(intent.deliveries.clone());
        h.create(intent).await;
        h.clock.step(i64::try_from(index % 4).unwrap());
    }
    deliveries.sort_by_key(|delivery| delivery.id);
    deliveries
}

async fn paging_returns_each_held_delivery_once(h: Harness) {
    let deliveries = create_varied_deliveries(&h).await;
    assert!(list_all_on_hold(&h, 5).await.is_empty(), "nothing is held");
    h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(1);
    h.create(intent(&h, "new")).await;
    for limit in [1, 5, 36, 100] {
        let mut held_deliveries = list_all_on_hold(&h, limit).await;
        held_deliveries.sort_by_key(|delivery| delivery.id);
        assert_eq!(held_deliveries, deliveries, "page size {limit}");
    }
    // An invalid cursor starts from the beginning.
    assert!(!h.store.list_on_hold(Some("nonsense"), 5).await.unwrap().deliveries.is_empty());
}

async fn held_deliveries_are_counted_separately(h: Harness) {
    let deliveries = create_varied_deliveries(&h).await;
    let hold_time = h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(1);
    h.create(intent(&h, "new")).await;
    let depths = h.store.queue_depths().await.unwrap();
    assert_eq!((depths.restored_at, depths.on_hold_count), (Some(hold_time), deliveries.len() as u64));
    assert_eq!(depths.lanes.iter().map(|lane| lane.due).sum::<u64>(), 1);
    assert_eq!(depths.lanes.iter().map(|lane| lane.waiting).sum::<u64>(), deliveries.len() as u64 + 1);
    assert_eq!(depths.lanes.iter().filter_map(|lane| lane.oldest_due_at).min(), Some(h.now()));
    h.store.lift_hold(hold_time).await.unwrap();
    let depths = h.store.queue_depths().await.unwrap();
    assert_eq!((depths.restored_at, depths.on_hold_count), (None, 0));
    assert_eq!(depths.lanes.iter().map(|lane| lane.due).sum::<u64>(), deliveries.len() as u64 + 1);
}

async fn many_tenants_with_held_deliveries_do_not_block_new_ones(h: Harness) {
    // More tenants than a single claim scans.
    const TENANTS: usize = 600;
    let tenant_names: Vec<String> = (0..TENANTS).map(|index| format!("tenant{index:03}")).collect();
    let held_intents: Vec<PlannedNotification> =
        tenant_names.iter().map(|tenant| intent_for(&h, "k", tenant, 1)).collect();
    for batch in held_intents.chunks(100) {
        h.store.accept(batch.to_vec()).await.unwrap();
    }
    h.store.place_hold(h.now()).await.unwrap();
    h.clock.step(1);
    // One new delivery for a tenant with held deliveries, and one for a tenant without.
    h.create(intent_for(&h, "new", &tenant_names[TENANTS - 1], 1)).await;
    h.create(intent_for(&h, "new", "zealous", 1)).await;
    let mut served_tenants = Vec::new();
    for nonce in 0..10 {
        served_tenants.extend(
            h.claim_batch(claim_request(nonce, 100)).await.claims.into_iter().map(|claim| claim.delivery.tenant),
        );
        // A node caches a lane's due times, so accept another intent to make it poll again.
        h.create(intent_for(&h, &format!("more{nonce}"), "zealous", 1)).await;
    }
    assert!(served_tenants.contains(&tenant_names[TENANTS - 1]), "{served_tenants:?}");
    assert!(served_tenants.iter().all(|tenant| *tenant == tenant_names[TENANTS - 1] || tenant == "zealous"));
}

async fn paging_misses_no_held_delivery_while_some_are_cancelled(h: Harness) {
    let deliveries = create_varied_deliveries(&h).await;
    h.store.place_hold(h.now()).await.unwrap();
    // While paging, cancel deliveries of some tenants and none of another.
    let should_cancel = |delivery: &Delivery| delivery.tenant != "other" && delivery.slot == "to";
    let mut cursor = None::<String>;
    for _ in 0..1_000 {
        let page = h.store.list_on_hold(cursor.as_deref(), 2).await.unwrap();
        for delivery in page.deliveries.iter().filter(|delivery| should_cancel(delivery)) {
            assert_eq!(h.apply(&ended(&h, delivery, State::Cancelled)).await, WriteResult::Done);
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(cursor, None, "paging must terminate");
    let mut remaining = list_all_on_hold(&h, 100).await;
    remaining.sort_by_key(|delivery| delivery.id);
    assert_eq!(remaining, deliveries.into_iter().filter(|delivery| !should_cancel(delivery)).collect::<Vec<_>>());
    let all_lanes_request = ClaimRequest { lanes: lanes().map(|lane| (lane, 100)).to_vec(), ..claim_request(9, 0) };
    assert!(h.claim_batch(all_lanes_request).await.claims.is_empty());
}
