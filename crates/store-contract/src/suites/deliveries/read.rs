use belfry_core::ports::deliveries::{Owner, WriteResult};
use belfry_domain::{Delivery, DeliveryId, State, UnixMs};

use crate::fixture::{acme, claim_request, ended, intent_for, next_revision, notification_id};
use crate::harness::Harness;
use crate::suites::on_every_record_store;

on_every_record_store!(
    only_the_owner_reads_a_record,
    a_record_is_found_by_each_of_its_deliveries,
    load_omits_missing_deliveries,
    absent_inputs_are_none,
    receipts_are_overdue_when_their_window_has_closed,
    a_probe_is_written_and_read,
);

async fn only_the_owner_reads_a_record(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 1)).await;
    let delivery = h.load_record("k").await.unwrap().deliveries.remove(0);
    for (tenant, environment) in [("acme", "test"), ("other", "live"), ("", "")] {
        let foreign_owner = Owner { tenant: tenant.into(), environment: environment.into() };
        assert_eq!(h.records().read(&foreign_owner, notification_id("k")).await.unwrap(), None);
        assert_eq!(h.records().read_by_delivery(&foreign_owner, delivery.id).await.unwrap(), None);
    }
    assert_eq!(h.records().read(&acme(), notification_id("absent")).await.unwrap(), None);
}

async fn a_record_is_found_by_each_of_its_deliveries(h: Harness) {
    h.create(intent_for(&h, "j", "acme", 3)).await;
    h.create(intent_for(&h, "k", "acme", 3)).await;
    let record = h.load_record("k").await.unwrap();
    assert_eq!(record.deliveries.len(), 3);
    for delivery in &record.deliveries {
        assert_eq!(h.records().read_by_delivery(&acme(), delivery.id).await.unwrap().as_ref(), Some(&record));
    }
}

async fn load_omits_missing_deliveries(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let mut stored = h.load_record("k").await.unwrap().deliveries;
    let absent_id = DeliveryId::new(notification_id("k"), "email", "nobody");
    let mut loaded = h.records().load(vec![stored[1].id, absent_id, stored[0].id]).await.unwrap();
    loaded.sort_by_key(|delivery| delivery.id);
    stored.sort_by_key(|delivery| delivery.id);
    assert_eq!(loaded, stored);
    assert_eq!(h.records().load(Vec::new()).await.unwrap(), []);
}

async fn absent_inputs_are_none(h: Harness) {
    assert_eq!(h.records().get_inputs(notification_id("absent")).await.unwrap(), None);
}

async fn receipts_are_overdue_when_their_window_has_closed(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 4)).await;
    let claims = h.claim_batch(claim_request(1, 4)).await.claims;
    let mut awaiting_receipt = Vec::new();
    for (claim, ms) in claims.iter().zip([300, 100, 200]) {
        let receipt_until = Some(UnixMs(h.now().0 + ms));
        let accepted_delivery = Delivery { receipt_until, ..next_revision(&claim.delivery, State::Accepted) };
        assert_eq!(h.settle(claim, &accepted_delivery).await, WriteResult::Done);
        awaiting_receipt.push(accepted_delivery);
    }
    let overdue_deadlines = |ms, limit| {
        let (store, now) = (h.records(), UnixMs(h.now().0 + ms));
        async move {
            let deliveries = store.list_receipt_overdue(now, limit).await.unwrap();
            deliveries.into_iter().map(|delivery| delivery.receipt_until.unwrap().0 - now.0 + ms).collect::<Vec<_>>()
        }
    };
    assert_eq!(overdue_deadlines(99, 10).await, [0; 0]);
    assert_eq!(overdue_deadlines(200, 10).await, [100, 200]);
    assert_eq!(overdue_deadlines(1_000, 2).await, [100, 200]);
    assert_eq!(h.apply(&ended(&h, &awaiting_receipt[1], State::Accepted)).await, WriteResult::Done);
    assert_eq!(h.apply(&ended(&h, &awaiting_receipt[2], State::Delivered)).await, WriteResult::Done);
    assert_eq!(overdue_deadlines(1_000, 10).await, [300]);
}

async fn a_probe_is_written_and_read(h: Harness) {
    for _ in 0..3 {
        h.records().probe().await.unwrap();
        h.clock.step(-1);
    }
}
