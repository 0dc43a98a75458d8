//! Sample entries, and stores on test servers.

use std::time::Duration;

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::history::{
    ErasureMarker, ExpireRequest, HistoryEntry, HistoryRow, HistoryStore, RecordContent, UpsertResult,
};
use belfry_domain::delivery::NewDelivery;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{ChannelKind, Delivery, Lane, Notification, NotificationId, Priority, State, UnixMs};
use belfry_store_postgres::{PostgresHistory, PostgresOptions};
use serde_json::json;

pub const HOUR: i64 = 3_600_000;
pub const DAY: i64 = 24 * HOUR;
/// Noon on day 20,000.
const START: i64 = 20_000 * DAY + 12 * HOUR;

pub const fn at(ms_after_start: i64) -> UnixMs {
    UnixMs(START + ms_after_start)
}

pub fn owner(tenant: &str) -> Owner {
    Owner { tenant: tenant.into(), environment: "live".into() }
}

/// Returns options with a timeout that a slow machine does not reach.
pub fn options(url: &str) -> PostgresOptions {
    PostgresOptions { timeout: Duration::from_secs(240), ..PostgresOptions::new(url) }
}

pub fn open(url: &str) -> PostgresHistory {
    PostgresHistory::new(&options(url)).unwrap()
}

pub fn id(number: u64) -> NotificationId {
    NotificationId::from_idempotency_key("acme", "live", "keys", &number.to_string())
}

/// Builds a delivered email whose position is `number`. Its content expires after 3 days, and the rest after 15.
pub fn entry(number: u64) -> HistoryEntry {
    let notification: Notification = serde_json::from_value(json!({
        "id": id(number), "tenant": "acme", "environment": "live", "class": "receipt", "via": "http",
        "created_at": at(0), "remembered_until": at(DAY), "expires_at": at(DAY), "keep_content_ms": 3 * DAY,
        "fingerprint": { "whole": "0f".repeat(32), "parts": {} },
    }))
    .unwrap();
    let deliveries = vec![delivery(&notification, ChannelKind::Email, &format!("address {number}"))];
    let record = NotificationRecord { notification, deliveries, duplicate_count: 0 };
    HistoryEntry {
        row: HistoryRow { position: number, revision: 2, record, expires_at: at(15 * DAY) },
        content: Some(RecordContent { inputs: format!("inputs\0{number}"), attachments: Vec::new() }),
        content_expires_at: at(3 * DAY),
        duplicates: Vec::new(),
    }
}

pub fn entry_with(number: u64, change: impl FnOnce(&mut HistoryEntry)) -> HistoryEntry {
    let mut entry = entry(number);
    change(&mut entry);
    entry
}

/// Builds an [`entry`] and applies `change` to its notification record.
pub fn record_with(number: u64, change: impl FnOnce(&mut NotificationRecord)) -> HistoryEntry {
    entry_with(number, |entry| change(&mut entry.row.record))
}

pub fn delivery(notification: &Notification, channel: ChannelKind, address_hash: &str) -> Delivery {
    let mut delivery = Delivery::new(NewDelivery {
        notification: notification.id,
        channel,
        slot: "to".into(),
        class: notification.class.clone(),
        lane: Lane::new("main", Priority::Normal),
        tenant: notification.tenant.clone(),
        created_at: notification.created_at,
        send_at: None,
        expires_at: notification.expires_at,
        lease: Duration::from_secs(30),
        content_hash: "c0".repeat(32),
        address_mask: "a…@example.com".into(),
        address_hash: address_hash.into(),
        device: None,
        via: notification.entry_point,
    });
    (delivery.state, delivery.rev, delivery.ended_at) = (State::Delivered, 2, Some(at(1)));
    delivery
}

pub fn with_attachments(mut entry: HistoryEntry, contents: &[&str]) -> HistoryEntry {
    let to_blob = |content: &&str| AttachmentBlob::new(&owner("acme"), content.as_bytes().to_vec());
    entry.content.as_mut().unwrap().attachments = contents.iter().map(to_blob).collect();
    entry
}

/// Builds the erasure marker for an entry.
pub fn marker(entry: &HistoryEntry) -> ErasureMarker {
    let notification = &entry.row.record.notification;
    ErasureMarker {
        tombstone: Tombstone { dedup_until: notification.dedup_until, ..entry.row.moved_tombstone().tombstone },
        created_at: notification.created_at,
        expires_at: entry.row.expires_at,
    }
}

/// Upserts the entries and asserts that all were stored.
pub async fn put(store: &dyn HistoryStore, entries: &[HistoryEntry]) {
    assert_eq!(store.upsert(entries).await.unwrap(), vec![UpsertResult::Stored; entries.len()]);
}

pub async fn load(store: &dyn HistoryStore, number: u64) -> Option<HistoryEntry> {
    store.get_entries(&[id(number)]).await.unwrap().remove(0)
}

pub async fn expire(store: &dyn HistoryStore, ms_after_start: i64, keep_rows: bool) {
    store.expire(ExpireRequest { now: at(ms_after_start), keep_rows }).await.unwrap();
}

pub fn positions(rows: &[HistoryRow]) -> Vec<u64> {
    rows.iter().map(|row| row.position).collect()
}
