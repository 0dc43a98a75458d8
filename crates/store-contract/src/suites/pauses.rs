//! Contract tests for [`belfry_core::ports::pauses::PauseStore`].

use belfry_core::ports::pauses::{MAX_PAUSES, PauseRecord, PutPauseResult};
use belfry_domain::delivery::{DeferReason, State};
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::{ChannelKind, DeliveryId, UnixMs};

use super::on_every_store;
use crate::fixture::{claim_request, due_in, intent, intent_for, next_revision};
use crate::harness::{Harness, START};
use crate::samples::global_pause;

on_every_store!(
    a_pause_round_trips_until_it_is_lifted,
    storing_the_same_pause_again_changes_nothing,
    a_later_pause_replaces_an_active_one_and_keeps_its_start_time,
    pauses_of_different_targets_and_tenants_coexist,
    expired_pauses_are_dropped_once,
    the_number_of_pauses_is_limited,
    paging_returns_each_waiting_delivery_once,
    waiting_deliveries_include_their_notification_on_request,
);

fn after_start(offset_ms: i64) -> UnixMs {
    UnixMs(START.0 + offset_ms)
}

fn class_pause(name: &str) -> PauseRecord {
    global_pause(PauseTarget::Class(name.into()))
}

fn ending_at(record: PauseRecord, offset_ms: i64) -> PauseRecord {
    PauseRecord { pause: Pause { until: Some(after_start(offset_ms)), ..record.pause }, ..record }
}

impl Harness {
    async fn list_pauses(&self) -> Vec<PauseRecord> {
        self.store.list_pauses().await.unwrap()
    }
}

async fn a_pause_round_trips_until_it_is_lifted(h: Harness) {
    let pause = Pause {
        target: PauseTarget::Group("\"ä\" \u{1f514}\0".into()),
        tenant: Some("acme".into()),
        since: START,
        until: Some(after_start(100)),
        forced: true,
    };
    let record = PauseRecord { pause, set_by: "key_1".into(), reason: Some("they write\nin anger".into()) };
    assert_eq!(h.list_pauses().await, []);
    assert_eq!(h.save_pause(&record).await, (record.clone(), true));
    assert_eq!(h.list_pauses().await, std::slice::from_ref(&record));
    // The store still returns expired pauses. The caller decides whether a pause has expired.
    h.clock.step(1_000_000);
    assert_eq!(h.list_pauses().await, std::slice::from_ref(&record));
    assert_eq!(h.store.remove_pause(record.id()).await.unwrap(), Some(record.clone()));
    assert_eq!(h.store.remove_pause(record.id()).await.unwrap(), None);
    assert_eq!(h.list_pauses().await, []);
}

async fn storing_the_same_pause_again_changes_nothing(h: Harness) {
    let record = class_pause("marketing");
    assert_eq!(h.save_pause(&record).await, (record.clone(), true));
    for _ in 0..2 {
        assert_eq!(h.save_pause(&record).await, (record.clone(), false));
    }
    assert_eq!(h.list_pauses().await, [record]);
}

async fn a_later_pause_replaces_an_active_one_and_keeps_its_start_time(h: Harness) {
    h.save_pause(&ending_at(class_pause("marketing"), 100)).await;
    let pause_starting_at = |ms: i64| {
        let base = class_pause("marketing");
        let pause = Pause { since: after_start(ms), until: Some(after_start(ms + 50)), forced: true, ..base.pause };
        PauseRecord { pause, set_by: "key_2".into(), reason: Some("again".into()) }
    };
    let mut expected = pause_starting_at(99);
    expected.pause.since = START;
    assert_eq!(h.save_pause(&pause_starting_at(99)).await, (expected.clone(), false));
    assert_eq!(h.list_pauses().await, [expected]);
    // The previous pause has expired, so this one is new.
    assert_eq!(h.save_pause(&pause_starting_at(149)).await, (pause_starting_at(149), true));
    assert_eq!(h.list_pauses().await, [pause_starting_at(149)]);
    // A pause without an end never expires.
    let open_ended =
        PauseRecord { pause: Pause { until: None, ..pause_starting_at(150).pause }, ..pause_starting_at(150) };
    let mut expected = open_ended.clone();
    expected.pause.since = after_start(149);
    assert_eq!(h.save_pause(&open_ended).await, (expected.clone(), false));
    let mut expected_with_end = pause_starting_at(900_000_000_000);
    expected_with_end.pause.since = after_start(149);
    assert_eq!(h.save_pause(&pause_starting_at(900_000_000_000)).await, (expected_with_end, false));
}

async fn pauses_of_different_targets_and_tenants_coexist(h: Harness) {
    let for_tenant =
        |record: PauseRecord| PauseRecord { pause: Pause { tenant: Some("acme".into()), ..record.pause }, ..record };
    let mut pauses = vec![
        global_pause(PauseTarget::All),
        for_tenant(global_pause(PauseTarget::All)),
        global_pause(PauseTarget::Channel(ChannelKind::Email)),
        global_pause(PauseTarget::Provider("email".into())),
        class_pause("email"),
        for_tenant(class_pause("email")),
        global_pause(PauseTarget::Template("email".into())),
        global_pause(PauseTarget::Group("email".into())),
    ];
    for stored_pause in &pauses {
        assert!(h.save_pause(stored_pause).await.1);
    }
    pauses.sort_by_key(PauseRecord::id);
    assert_eq!(h.list_pauses().await, pauses);
    let lifted_pause = pauses.remove(3);
    assert_eq!(h.store.remove_pause(lifted_pause.id()).await.unwrap(), Some(lifted_pause));
    assert_eq!(h.list_pauses().await, pauses);
}

async fn expired_pauses_are_dropped_once(h: Harness) {
    let mut expired_pauses = vec![ending_at(class_pause("a"), 100), ending_at(class_pause("b"), 50)];
    for stored_pause in expired_pauses.iter().chain(&[ending_at(class_pause("c"), 101), class_pause("d")]) {
        h.save_pause(stored_pause).await;
    }
    assert_eq!(h.store.remove_expired_pauses(after_start(49)).await.unwrap(), []);
    expired_pauses.sort_by_key(PauseRecord::id);
    assert_eq!(h.store.remove_expired_pauses(after_start(100)).await.unwrap(), expired_pauses);
    assert_eq!(h.store.remove_expired_pauses(after_start(100)).await.unwrap(), []);
    let mut remaining_pauses = vec![ending_at(class_pause("c"), 101), class_pause("d")];
    remaining_pauses.sort_by_key(PauseRecord::id);
    assert_eq!(h.list_pauses().await, remaining_pauses);
}

async fn the_number_of_pauses_is_limited(h: Harness) {
    for index in 0..MAX_PAUSES {
        h.save_pause(&class_pause(&format!("class-{index}"))).await;
    }
    assert_eq!(h.store.save_pause(&class_pause("one-more")).await.unwrap(), PutPauseResult::TooMany);
    // At the limit, an existing pause can still be changed, or lifted to make space for another.
    assert!(!h.save_pause(&ending_at(class_pause("class-7"), 100)).await.1);
    h.store.remove_pause(class_pause("class-7").id()).await.unwrap();
    assert!(h.save_pause(&class_pause("one-more")).await.1);
    assert_eq!(h.list_pauses().await.len(), MAX_PAUSES);
}

/// Reads the ids of all waiting deliveries in pages of `limit`.
async fn all_waiting_ids(h: &Harness, limit: u16) -> Vec<DeliveryId> {
    let (mut ids, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = h.store.list_waiting(cursor.as_deref(), limit, false).await.unwrap();
        assert!(page.deliveries.len() <= usize::from(limit));
        assert!(page.deliveries.iter().all(|(_, notification)| notification.is_none()));
        ids.extend(page.deliveries.iter().map(|(delivery, _)| delivery.id));
        cursor = page.next_cursor;
        if cursor.is_none() {
            ids.sort_unstable();
            return ids;
        }
    }
}

async fn paging_returns_each_waiting_delivery_once(h: Harness) {
    assert_eq!(all_waiting_ids(&h, 10).await, []);
    let mut expected = Vec::new();
    for index in 0..9 {
        let tenant = if index % 2 == 0 { "acme" } else { "other" };
        let new_intent = due_in(intent_for(&h, &format!("k{index}"), tenant, 2), index * 100_000);
        expected.extend(new_intent.deliveries.iter().map(|delivery| delivery.id));
        h.create(new_intent).await;
    }
    expected.sort_unstable();
    for limit in [1, 2, 7, 100] {
        assert_eq!(all_waiting_ids(&h, limit).await, expected, "{limit}");
    }
    // A delivery being sent does not count as waiting, but a deferred one does.
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    expected.retain(|id| *id != claim.delivery.id);
    assert_eq!(all_waiting_ids(&h, 3).await, expected);
    let until = after_start(200_000_000_000);
    let mut deferred_delivery = next_revision(&claim.delivery, State::Deferred { until, reason: DeferReason::Paused });
    deferred_delivery.due_at = until;
    h.settle(&claim, &deferred_delivery).await;
    expected.push(deferred_delivery.id);
    expected.sort_unstable();
    assert_eq!(all_waiting_ids(&h, 3).await, expected);
    assert_eq!(h.store.list_waiting(Some("no place"), 100, false).await.unwrap().deliveries.len(), expected.len());
}

async fn waiting_deliveries_include_their_notification_on_request(h: Harness) {
    for index in 0..5 {
        let mut new_intent = intent(&h, &format!("k{index}"));
        new_intent.notification.group = Some(format!("group {index}"));
        h.create(new_intent).await;
    }
    let page = h.store.list_waiting(None, 100, true).await.unwrap();
    let mut groups: Vec<_> = page
        .deliveries
        .iter()
        .map(|(delivery, notification)| {
            let notification = notification.as_ref().unwrap();
            assert_eq!(notification.id, delivery.notification);
            notification.group.clone().unwrap()
        })
        .collect();
    groups.sort_unstable();
    assert_eq!(groups, [0, 1, 2, 3, 4].map(|index| format!("group {index}")));
}
