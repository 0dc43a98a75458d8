use belfry_core::ports::deliveries::{AcceptResult, DueUrgency};
use belfry_domain::delivery::StateName;
use belfry_domain::message_id::MessageIdVersion;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Lane, NotificationId, Priority, State};

use crate::fixture::{
    acme, claim_request, due_in, ended, in_collapse_group, in_lane, intent, intent_for, notification_id,
};
use crate::harness::Harness;
use crate::suites::on_every_record_store;

on_every_record_store!(
    an_accepted_intent_round_trips,
    the_message_key_is_the_same_at_accept_read_and_claim,
    a_duplicate_gets_the_first_record_and_changes_only_its_count,
    a_repeated_id_within_a_batch_is_a_duplicate,
    accept_results_are_in_batch_order,
    a_full_batch_is_stored_completely,
    the_same_key_creates_a_separate_intent_for_each_owner,
    deliveries_keep_the_order_of_the_request,
    an_intent_can_be_accepted_as_scheduled_or_already_ended,
    newest_collapse_version_only_increases,
    a_newly_due_delivery_wakes_a_waiter,
);

fn expect_duplicate(result: AcceptResult) -> NotificationRecord {
    match result {
        AcceptResult::Duplicate(record) => *record,
        other => panic!("expected a duplicate: {other:?}"),
    }
}

async fn an_accepted_intent_round_trips(h: Harness) {
    let mut intent = intent_for(&h, "k", "acme", 3);
    intent.notification.brand = Some("shop".into());
    h.create(intent.clone()).await;
    let record = h.load_record("k").await.unwrap();
    assert_eq!(record.notification, intent.notification);
    assert_eq!(record.deliveries, intent.deliveries);
    assert_eq!(record.duplicate_count, 0);
    assert_eq!(h.records().get_inputs(intent.notification.id).await.unwrap(), Some(intent.inputs));
}

async fn the_message_key_is_the_same_at_accept_read_and_claim(h: Harness) {
    for (nonce, key, version) in [
        (1, "old", MessageIdVersion::V1),
        (2, "new", MessageIdVersion::V2),
        (3, "code", MessageIdVersion::V2LoginCode),
        (4, "replacement", MessageIdVersion::V2PreviousBucket),
    ] {
        let mut original = intent(&h, key);
        original.notification.message_id_version = version;
        let expected = original.notification.message_key(1);
        h.create(original).await;
        h.clock.step(5_000);
        let mut retry = intent(&h, key);
        retry.notification.message_id_version = MessageIdVersion::V2;
        assert_eq!(expect_duplicate(h.accept(retry).await).notification.message_id_version, version);
        assert_eq!(h.load_record(key).await.unwrap().notification.message_key(1), expected);
        assert_eq!(h.claim_one(nonce).await.notification.message_key(1), expected);
    }
}

async fn a_duplicate_gets_the_first_record_and_changes_only_its_count(h: Harness) {
    let original = intent(&h, "k");
    h.create(original.clone()).await;
    h.clock.step(5_000);
    let mut conflicting = intent_for(&h, "k", "acme", 2);
    conflicting.notification.class = "marketing".into();
    conflicting.inputs = "other".into();
    for duplicate_count in 1..=3 {
        let record = expect_duplicate(h.accept(conflicting.clone()).await);
        assert_eq!(record.duplicate_count, duplicate_count);
        assert_eq!((&record.notification, &record.deliveries), (&original.notification, &original.deliveries));
        assert_eq!(h.load_record("k").await.unwrap(), record);
    }
    assert_eq!(h.records().get_inputs(notification_id("k")).await.unwrap(), Some(original.inputs.clone()));
    // A duplicate gets the record in its current state.
    let settled_delivery = h.claim_and_finish(1, State::Accepted).await;
    assert_eq!(expect_duplicate(h.accept(original).await).deliveries, [settled_delivery]);
}

async fn a_repeated_id_within_a_batch_is_a_duplicate(h: Harness) {
    let results = h.accept_batch(vec![intent(&h, "k"), intent(&h, "k"), intent(&h, "k")]).await;
    let [AcceptResult::Created, AcceptResult::Duplicate(second), AcceptResult::Duplicate(third)] = &results[..] else {
        panic!("{results:?}")
    };
    assert_eq!((second.duplicate_count, third.duplicate_count), (1, 2));
    assert_eq!(h.claim_batch(claim_request(1, 10)).await.claims.len(), 1);
}

async fn accept_results_are_in_batch_order(h: Harness) {
    h.create(intent(&h, "b")).await;
    let results = h.accept_batch(vec![intent(&h, "a"), intent(&h, "b"), intent(&h, "c")]).await;
    let [AcceptResult::Created, AcceptResult::Duplicate(duplicate), AcceptResult::Created] = &results[..] else {
        panic!("{results:?}")
    };
    assert_eq!(duplicate.notification.id, notification_id("b"));
}

async fn a_full_batch_is_stored_completely(h: Harness) {
    let batch: Vec<_> = (0..128).map(|n| intent(&h, &format!("k{n}"))).collect();
    assert!(h.accept_batch(batch).await.iter().all(|result| matches!(result, AcceptResult::Created)));
    for n in 0..128 {
        assert_eq!(h.load_record(&format!("k{n}")).await.unwrap().notification.id, notification_id(&format!("k{n}")));
    }
}

async fn the_same_key_creates_a_separate_intent_for_each_owner(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 1)).await;
    h.create(intent_for(&h, "k", "other", 1)).await;
    let other_id = NotificationId::from_idempotency_key("other", "live", "keys", "k");
    assert_ne!(other_id, notification_id("k"));
    assert_eq!(h.records().read(&acme(), other_id).await.unwrap(), None);
    assert_eq!(h.load_record("k").await.unwrap().duplicate_count, 0);
}

async fn deliveries_keep_the_order_of_the_request(h: Harness) {
    let mut intent = intent_for(&h, "k", "acme", 50);
    intent.deliveries.reverse();
    h.create(intent.clone()).await;
    assert_eq!(h.load_record("k").await.unwrap().deliveries, intent.deliveries);
}

async fn an_intent_can_be_accepted_as_scheduled_or_already_ended(h: Harness) {
    h.create(due_in(intent(&h, "later"), 60_000)).await;
    let mut suppressed = intent(&h, "over");
    suppressed.deliveries[0] = ended(&h, &suppressed.deliveries[0], State::Suppressed);
    h.create(suppressed.clone()).await;
    assert_eq!(h.load_record("over").await.unwrap().deliveries, suppressed.deliveries);
    assert_eq!(h.load_record("over").await.unwrap().state(), StateName::Suppressed);
    assert_eq!(h.load_record("later").await.unwrap().state(), StateName::Scheduled);
    assert!(h.claim_batch(claim_request(1, 10)).await.claims.is_empty());
}

async fn newest_collapse_version_only_increases(h: Harness) {
    for (key, version) in [("three", 3), ("five", 5), ("four", 4)] {
        h.create(in_collapse_group(intent(&h, key), "g", version)).await;
    }
    h.create(in_collapse_group(intent(&h, "else"), "other group", -7)).await;
    h.create(intent(&h, "none")).await;
    let claims = h.claim_batch(claim_request(1, 10)).await.claims;
    let newest_version_of = |key: &str| {
        let matching = claims.iter().find(|claim| claim.notification.id == notification_id(key));
        matching.map(|claim| claim.newest_version)
    };
    assert_eq!(["three", "five", "four"].map(newest_version_of), [Some(Some(5)); 3]);
    assert_eq!(["else", "none"].map(newest_version_of), [Some(Some(-7)), Some(None)]);
    for (groups, expected) in [(["other group", "g"], Some(5)), (["other group", "new"], Some(-7)), (["new"; 2], None)]
    {
        assert_eq!(h.records().newest_version(groups.map(String::from).into()).await, Ok(expected));
    }
    // A duplicate of an accepted intent does not raise the version either.
    h.accept(in_collapse_group(intent(&h, "three"), "g", 9)).await;
    h.clock.step(1);
    h.create(in_collapse_group(intent(&h, "six"), "g", 1)).await;
    assert_eq!(h.claim_one(2).await.newest_version, Some(5));
}

async fn a_newly_due_delivery_wakes_a_waiter(h: Harness) {
    // The wake-up arrives whether the waiter starts waiting before or after the accept.
    let wait_for_due = h.records().wait_for_due();
    let accept = h.records().accept(vec![intent(&h, "k")]);
    let (_, results) = tokio::join!(wait_for_due, accept);
    assert_eq!(results.unwrap().len(), 1);
    h.create(intent(&h, "l")).await;
    assert_eq!(h.records().wait_for_due().await, DueUrgency::Ordinary);
    h.create(in_lane(intent(&h, "code"), &Lane::new("main", Priority::High))).await;
    assert_eq!(h.records().wait_for_due().await, DueUrgency::Urgent);
}
