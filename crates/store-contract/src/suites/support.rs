//! Contract tests for [`belfry_core::ports::support::SupportStore`] and for searching by the ids of other systems.

use std::time::Duration;

use belfry_core::ports::caps::{CapLimit, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::{Owner, PurgeRequest, WriteResult};
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::support::{CapUsage, DuplicateRequest, MAX_STORED_DUPLICATES};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Delivery, KeyKind, Lane, NotificationId, Priority, State, UnixMs, derive_key};

use super::on_every_record_store;
use crate::fixture::{DEDUP_WINDOW_MS, acme, ended, in_lane, intent, next_revision, notification_id, query_all};
use crate::harness::{Harness, START};

on_every_record_store!(
    the_latest_duplicates_are_stored_and_purged_with_their_record,
    notifications_are_found_by_event_id_and_trace_id,
    a_provider_ref_finds_its_deliveries_in_any_assignment_order,
    lifting_a_full_cap_allows_exactly_one_more_reservation,
    waiting_deliveries_are_listed_by_provider,
);

async fn search_ids(h: &Harness, query: SearchQuery) -> Vec<NotificationId> {
    h.finish_and_move(&query).await;
    h.records().search(query).await.unwrap().records.iter().map(|record| record.notification.id).collect()
}

async fn the_latest_duplicates_are_stored_and_purged_with_their_record(h: Harness) {
    h.create(intent(&h, "k")).await;
    let mut expected = Vec::new();
    for index in 0..MAX_STORED_DUPLICATES + 3 {
        h.clock.step(1);
        let mut duplicate = intent(&h, "k");
        duplicate.entry_point = [EntryPoint::Batch, EntryPoint::Unique][index % 2];
        duplicate.notification.requested_by = (index % 3 > 0).then(|| format!("key {index}"));
        expected.push(DuplicateRequest {
            at: h.now(),
            entry_point: duplicate.entry_point,
            requested_by: duplicate.notification.requested_by.clone(),
        });
        h.accept(duplicate).await;
    }
    let mut conflicting_intent = intent(&h, "k");
    conflicting_intent.notification.fingerprint.request_hash = "1e".repeat(32);
    h.accept(conflicting_intent).await;
    assert_eq!(h.records().list_duplicates(notification_id("k")).await.unwrap(), expected[3..]);

    h.claim_and_finish(1, State::Delivered).await;
    assert_eq!(h.records().list_duplicates(notification_id("k")).await.unwrap(), expected[3..]);
    h.clock.step(2 * DEDUP_WINDOW_MS);
    let purge_counts = h.purge_all(PurgeRequest { now: h.now(), record_retention: Duration::ZERO, limit: 10 }).await;
    assert_eq!(purge_counts.records, 1);
    h.create(intent(&h, "k")).await;
    assert_eq!(h.records().list_duplicates(notification_id("k")).await.unwrap(), []);
}

async fn notifications_are_found_by_event_id_and_trace_id(h: Harness) {
    let trace_id = "4bf92f3577b34da6a3ce929d0e0e4736";
    for (key, event_id, is_traced) in [("a", "e1", true), ("b", "e2", true), ("c", "e1", false)] {
        let mut new_intent = intent(&h, key);
        new_intent.notification.event_id = Some(event_id.into());
        new_intent.notification.requested_by = Some(format!("source-{key}"));
        new_intent.notification.traceparent = is_traced.then(|| format!("00-{trace_id}-00f067aa0ba902b7-01"));
        h.create(new_intent).await;
        h.clock.step(1);
    }
    let by_event = SearchQuery { event_id: Some("e1".into()), ..query_all(acme()) };
    assert_eq!(search_ids(&h, by_event.clone()).await, ["c", "a"].map(notification_id));
    assert_eq!(
        search_ids(&h, SearchQuery { trace_id: Some(trace_id.into()), ..query_all(acme()) }).await,
        ["b", "a"].map(notification_id)
    );
    assert_eq!(
        search_ids(&h, SearchQuery { trace_id: Some(trace_id.into()), ..by_event.clone() }).await,
        [notification_id("a")]
    );
    assert_eq!(
        search_ids(&h, SearchQuery { requested_by: Some("source-b".into()), ..query_all(acme()) }).await,
        [notification_id("b")]
    );
    assert_eq!(
        search_ids(&h, SearchQuery { owner: Owner { environment: "test".into(), ..acme() }, ..by_event }).await,
        []
    );
}

async fn a_provider_ref_finds_its_deliveries_in_any_assignment_order(h: Harness) {
    let keys: Vec<String> = (0..40).map(|index| format!("k{index}")).collect();
    let mut deliveries = Vec::new();
    for key in &keys {
        let new_intent = intent(&h, key);
        deliveries.push(new_intent.deliveries[0].clone());
        h.create(new_intent).await;
        h.clock.step(1);
    }
    // A relay may reuse its queue ids.
    for delivery in deliveries.iter().rev() {
        let accepted_delivery = Delivery { provider_ref: Some("4W1".into()), ..ended(&h, delivery, State::Accepted) };
        assert_eq!(h.apply(&accepted_delivery).await, WriteResult::Done);
        assert_eq!(h.apply(&next_revision(&accepted_delivery, State::Delivered)).await, WriteResult::Done);
    }
    let query = SearchQuery { provider_ref: Some("4W1".into()), limit: 100, ..query_all(acme()) };
    assert_eq!(search_ids(&h, query.clone()).await, Vec::from_iter(keys.iter().rev().map(|key| notification_id(key))));
    assert_eq!(search_ids(&h, SearchQuery { provider_ref: Some("4W2".into()), ..query.clone() }).await, []);
    assert_eq!(
        search_ids(&h, SearchQuery { owner: Owner { environment: "test".into(), ..acme() }, ..query }).await,
        []
    );
}

async fn lifting_a_full_cap_allows_exactly_one_more_reservation(h: Harness) {
    let cap = CapLimit {
        ledger_key: derive_key(KeyKind::Cap, &[b"cap"]),
        limit: 2,
        window: Duration::from_secs(60),
        group: None,
    };
    let try_reserve = async |reservation_index: u8| {
        h.clock.step(1_000);
        let reservation = derive_key(KeyKind::CapReservation, &[&[reservation_index]]);
        h.store
            .reserve_caps(vec![ReserveRequest {
                limits: vec![cap],
                reservation_key: reservation,
                max_duration: Duration::ZERO,
            }])
            .await
            .unwrap()
            == [ReserveResult::Reserved]
    };
    let full_until =
        |seconds: i64| CapUsage { reservation_count: 2, available_at: Some(UnixMs(START.0 + seconds * 1_000)) };
    assert!(try_reserve(1).await);
    h.records().lift_cap_once(cap).await.unwrap();
    assert_eq!(
        h.records().cap_usage(cap).await.unwrap(),
        CapUsage { reservation_count: 1, available_at: None },
        "lifting a cap that is not full must change nothing"
    );
    assert!(try_reserve(2).await);
    assert_eq!(h.records().cap_usage(cap).await.unwrap(), full_until(61));
    h.records().lift_cap_once(cap).await.unwrap();
    h.records().lift_cap_once(cap).await.unwrap();
    assert_eq!((try_reserve(3).await, try_reserve(4).await), (true, false));
    assert_eq!(h.records().cap_usage(cap).await.unwrap(), full_until(62));
    h.clock.step(60_000);
    assert_eq!(h.records().cap_usage(cap).await.unwrap(), CapUsage { reservation_count: 0, available_at: None });
}

async fn waiting_deliveries_are_listed_by_provider(h: Harness) {
    let lanes = [("main", Priority::High), ("main", Priority::Low), ("main-2", Priority::Low)];
    for (provider, priority) in lanes {
        let intents = (0..100).map(|index| intent(&h, &format!("{provider} {priority} {index}")));
        h.accept_batch(intents.map(|new_intent| in_lane(new_intent, &Lane::new(provider, priority))).collect()).await;
    }
    for (provider, expected_count) in [("main", 200), ("main-2", 100), ("mai", 0)] {
        let (mut ids, mut cursor) = (std::collections::BTreeSet::new(), None);
        loop {
            let page = h.records().list_waiting_for_provider(provider, cursor.as_deref()).await.unwrap();
            assert!(
                page.deliveries.iter().all(|delivery| delivery.lane.provider == provider && ids.insert(delivery.id))
            );
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        assert_eq!(ids.len(), expected_count);
    }
}
