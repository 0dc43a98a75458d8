//! The search cases of the history store contract.

use belfry_core::ports::history::{HistoryEntry, HistoryStore};
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::{TemplateRef, WorkflowOrigin};
use belfry_domain::{ChannelKind, RunId, State};

use crate::fixture::{DAY, HOUR, at, delivery, entry, entry_with, id, owner, positions, put, record_with};

const TRACE_ID: &str = "0af7651916cd43dd8448eb211c80319c";

/// Returns the positions on all pages of a search.
pub async fn find(store: &dyn HistoryStore, set_filters: impl FnOnce(&mut SearchQuery)) -> Vec<u64> {
    let mut query = SearchQuery::for_owner(owner("acme"));
    set_filters(&mut query);
    let mut all_positions = Vec::new();
    loop {
        let page = store.search(&query, at(2 * DAY)).await.unwrap();
        assert!(page.rows.len() <= usize::from(query.limit));
        all_positions.extend(positions(&page.rows));
        query.after = page.next_cursor;
        if query.after.is_none() {
            return all_positions;
        }
    }
}

/// Builds an entry that differs from [`entry`] in everything that can be searched for.
fn distinctive_entry(number: u64, tenant: &str) -> HistoryEntry {
    record_with(number, |record| {
        let notification = &mut record.notification;
        (notification.tenant, notification.class, notification.created_at) = (tenant.into(), "alert".into(), at(HOUR));
        (notification.reference, notification.group) = (Some("order\0 7".into()), Some("launch".into()));
        (notification.recipient, notification.requested_by) = (Some("ann".into()), Some("key_1".into()));
        notification.brand = Some("north".into());
        notification.category = Some("mentions".into());
        notification.event_id = Some("event 1".into());
        notification.traceparent = Some(format!("00-{TRACE_ID}-b7ad6b7169203331-01"));
        notification.template = Some(TemplateRef { name: "shipped".into(), version: "v1".into(), locale: "en".into() });
        let origin = WorkflowOrigin {
            name: "comment".into(),
            run: RunId(id(0).0),
            step: "mail".into(),
            skipped_channels: [].into(),
            sources: None,
        };
        notification.workflow = Some(Box::new(origin));
        let mut push = delivery(notification, ChannelKind::Apns, "new token");
        (push.original_address_hash, push.provider_ref) = (Some("old token".into()), Some("message 1".into()));
        push.state = State::Failed;
        record.deliveries.push(push);
    })
}

pub async fn every_filter_finds_its_record(store: &dyn HistoryStore) {
    let mut expired = distinctive_entry(5, "acme");
    (expired.row.expires_at, expired.content) = (at(2 * DAY), None);
    put(store, &[entry(1), distinctive_entry(2, "acme"), entry(3), distinctive_entry(4, "other"), expired]).await;
    let filters: [fn(&mut SearchQuery); 18] = [
        |query| query.brand = Some("north".into()),
        |query| query.category = Some("mentions".into()),
        |query| query.reference = Some("order\0 7".into()),
        |query| query.state = Some(StateName::Failed),
        |query| query.class = Some("alert".into()),
        |query| query.excluded_classes = vec!["digest".into(), "receipt".into()],
        |query| query.channel = Some(ChannelKind::Apns),
        |query| query.group = Some("launch".into()),
        |query| query.workflow = Some("comment".into()),
        |query| query.address_hash = Some("old token".into()),
        |query| query.recipient = Some(NamedRecipient { name: "ann".into(), hash: "0a".into() }),
        |query| query.requested_by = Some("key_1".into()),
        |query| query.event_id = Some("event 1".into()),
        |query| query.trace_id = Some(TRACE_ID.into()),
        |query| query.provider_ref = Some("message 1".into()),
        |query| query.template = Some("shipped".into()),
        |query| query.template_version = Some("v1".into()),
        |query| query.accepted_from = Some(at(HOUR)),
    ];
    for (index, filter) in filters.into_iter().enumerate() {
        assert_eq!(find(store, filter).await, [2], "filter {index}");
    }
    assert_eq!(find(store, |query| filters.iter().for_each(|filter| filter(query))).await, [2]);
    assert_eq!(find(store, |_| ()).await, [3, 2, 1]);
    assert_eq!(find(store, |query| query.owner = owner("other")).await, [4]);
    assert_eq!(find(store, |query| query.state = Some(StateName::Delivered)).await, [3, 1]);
    assert_eq!(find(store, |query| query.accepted_until = Some(at(HOUR))).await, [3, 1]);
    assert_eq!(find(store, |query| query.after = Some(u64::MAX)).await, [3, 2, 1]);
    assert!(
        find(store, |query| query.only_missed = Some(Default::default())).await.is_empty(),
        "only one of two channels has failed"
    );
    let non_matching_filters: [fn(&mut SearchQuery); 5] = [
        |query| query.address_hash = Some("new token".into()),
        |query| (query.group, query.class) = (Some("launch".into()), Some("receipt".into())),
        |query| query.owner.environment = "test".into(),
        |query| query.accepted_until = Some(at(-DAY)),
        |query| query.after = Some(0),
    ];
    for (index, filter) in non_matching_filters.into_iter().enumerate() {
        assert!(find(store, filter).await.is_empty(), "filter {index}");
    }
}

pub async fn the_latest_sms_is_found_for_each_owner(store: &dyn HistoryStore) {
    let message_entry = |number: u64, tenant: &str, channel: ChannelKind, expiry_days: i64| {
        entry_with(number, |entry| {
            (entry.row.expires_at, entry.content) = (at(expiry_days * DAY), None);
            let record = &mut entry.row.record;
            record.notification.tenant = tenant.into();
            record.deliveries = vec![delivery(&record.notification, channel, "phone")];
        })
    };
    let entries = [
        message_entry(1, "acme", ChannelKind::Sms, 15),
        message_entry(2, "other", ChannelKind::Sms, 15),
        message_entry(3, "acme", ChannelKind::Sms, 15),
        message_entry(4, "acme", ChannelKind::Sms, 1),
        message_entry(5, "acme", ChannelKind::Email, 15),
    ];
    put(store, &entries).await;
    let mut sms_positions = positions(&store.latest_sms_to("phone", at(DAY)).await.unwrap());
    sms_positions.sort_unstable();
    assert_eq!(sms_positions, [2, 3]);
    assert!(store.latest_sms_to("another phone", at(DAY)).await.unwrap().is_empty());
}

/// Builds one of a series of entries that are accepted a second apart and expire on alternating days. Numbers 1 and
/// 2,100 have the class `alert`.
pub fn numbered_entry(number: u64) -> HistoryEntry {
    entry_with(number, |entry| {
        (entry.row.expires_at, entry.content) = (at(14 * DAY + number as i64 % 2 * DAY), None);
        let notification = &mut entry.row.record.notification;
        (notification.created_at, notification.group) = (at(number as i64 * 1_000), Some("launch".into()));
        if number == 1 || number == 2_100 {
            notification.class = "alert".into();
        }
    })
}

/// Expects `store` to hold more numbered entries than one call scans.
pub async fn pages_continue_without_gaps(store: &dyn HistoryStore) {
    for group in [None, Some("launch".to_owned())] {
        let alert_positions =
            find(store, |query| (query.group, query.class) = (group.clone(), Some("alert".into()))).await;
        assert_eq!(alert_positions, [2_100, 1]);
        let oldest = find(store, |query| (query.group, query.after, query.limit) = (group.clone(), Some(22), 7)).await;
        assert_eq!(oldest, Vec::from_iter((1..22).rev()));
    }
    assert_eq!(find(store, |query| query.category = Some("alert".into())).await, [2_100, 1]);
    let unbranded = SearchQuery {
        brand: Some("default".into()),
        after: Some(22),
        limit: 7,
        ..SearchQuery::for_owner(owner("acme"))
    };
    assert_eq!(find(store, |query| *query = unbranded).await, Vec::from_iter((1..22).rev()));
    let range = (Some(at(298_000)), Some(at(302_000)));
    assert_eq!(find(store, |query| (query.accepted_from, query.accepted_until) = range).await, [301, 300, 299, 298]);

    let last_page = SearchQuery { after: Some(8), limit: 7, ..SearchQuery::for_owner(owner("acme")) };
    let page = store.search(&last_page, at(0)).await.unwrap();
    assert_eq!((page.rows.len(), page.next_cursor), (7, None));
}
