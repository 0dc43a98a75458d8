//! A record that a newer version wrote does not affect the records around it.

use std::time::Duration;

use belfry_core::ports::deliveries::{PlannedNotification, SmsSummary, WriteResult};
use belfry_core::ports::pauses::{PauseId, PauseRecord};
use belfry_domain::pause::PauseTarget;
use belfry_domain::{ChannelKind, Delivery, KeyKind, State, derive_key};
use belfry_store_redis::keys::KeyNames;
use redis::Commands;

use crate::fixture::{acme, as_sms, claim_request, ended, intent, intent_for, next_revision};
use crate::harness::{BackendAccess, Harness, in_a_file, in_one_shard};
use crate::samples::global_pause;

fn stores() -> [Harness; 2] {
    [in_a_file(), in_one_shard()]
}

fn replace(value: &[u8], known: &str, unknown: &str) -> Vec<u8> {
    let offset = value.windows(known.len()).position(|window| window == known.as_bytes()).unwrap();
    [&value[..offset], unknown.as_bytes(), &value[offset + known.len()..]].concat()
}

/// Gives a stored delivery and its notification an entry point that this version does not know.
fn make_newer(h: &Harness, delivery: &Delivery) {
    match &h.backend {
        BackendAccess::File(path) => {
            let conn = rusqlite::Connection::open(path).unwrap();
            for (table, id) in [("deliveries", delivery.id.0), ("notifications", delivery.notification.0)] {
                let update = format!("UPDATE {table} SET body = replace(body, 'http', 'quic') WHERE id = ?1");
                conn.execute(&update, [id.as_bytes()]).unwrap();
            }
        }
        BackendAccess::Redis { url, prefix } => {
            let mut client = redis::Client::open(url.as_str()).unwrap();
            let names = KeyNames::new(prefix.clone(), 1);
            for key in [names.delivery(delivery.id), names.notification(delivery.notification)] {
                let value: Vec<u8> = redis::cmd("GET").arg(&key).query(&mut client).unwrap();
                redis::cmd("SET").arg(key).arg(replace(&value, "http", "quic")).exec(&mut client).unwrap();
            }
        }
        BackendAccess::Unavailable | BackendAccess::WithHistory(_) => panic!("the store cannot be edited"),
    }
}

/// Replaces text in the body of a stored pause.
fn edit_pause(h: &Harness, id: PauseId, known: &str, unknown: &str) {
    match &h.backend {
        BackendAccess::File(path) => {
            let conn = rusqlite::Connection::open(path).unwrap();
            conn.execute("UPDATE pauses SET body = replace(body, ?1, ?2)", [known, unknown]).unwrap();
        }
        BackendAccess::Redis { url, prefix } => {
            let mut client = redis::Client::open(url.as_str()).unwrap();
            let key = format!("{prefix}:{{i}}:pauses");
            let value: Vec<u8> = client.hget(&key, id.0.to_string()).unwrap();
            let _: usize = client.hset(&key, id.0.to_string(), replace(&value, known, unknown)).unwrap();
        }
        BackendAccess::Unavailable | BackendAccess::WithHistory(_) => panic!("the store cannot be edited"),
    }
}

async fn create_newer(h: &Harness, intent: PlannedNotification) -> Delivery {
    let delivery = intent.deliveries[0].clone();
    h.create(intent).await;
    make_newer(h, &delivery);
    delivery
}

#[tokio::test]
async fn held_deliveries_are_listed_past_a_newer_one() {
    for h in stores() {
        create_newer(&h, intent_for(&h, "k", "acme", 6)).await;
        h.store.place_hold(h.now()).await.unwrap();
        let mut pages = vec![h.store.list_on_hold(None, 2).await.unwrap()];
        while let Some(cursor) = pages.last().unwrap().next_cursor.clone() {
            pages.push(h.store.list_on_hold(Some(&cursor), 2).await.unwrap());
        }
        assert_eq!(pages.iter().flat_map(|page| &page.deliveries).count(), 5);
        assert_eq!(pages.iter().map(|page| page.newer_count).sum::<usize>(), 1);
        assert_eq!(h.store.list_waiting(None, 10, true).await.unwrap().deliveries.len(), 5);
    }
}

#[tokio::test]
async fn a_stop_finds_the_owner_of_a_newer_sms() {
    for h in stores() {
        let sms = create_newer(&h, as_sms(intent(&h, "k"), "ann")).await;
        h.create(as_sms(intent_for(&h, "k", "other", 1), "ann")).await;
        let latest_sms = h.store.latest_sms_to("ann").await.unwrap();
        assert_eq!(latest_sms.len(), 2);
        assert!(latest_sms.contains(&(acme(), SmsSummary::from(&sms))));
    }
}

#[tokio::test]
async fn a_settle_that_conflicts_with_a_newer_write_is_stale_and_requeues_nothing() {
    for h in stores() {
        h.create(intent(&h, "k")).await;
        let claim = h.claim_one(1).await;
        h.apply(&next_revision(&claim.delivery, claim.delivery.state)).await;
        make_newer(&h, &claim.delivery);
        assert_eq!(h.settle(&claim, &ended(&h, &claim.delivery, State::Accepted)).await, WriteResult::Stale);
        assert_eq!(h.store.list_active_claims(10).await.unwrap()[0].token, claim.token);
    }
}

#[tokio::test]
async fn a_pause_with_an_unknown_target_covers_its_tenant_and_can_be_lifted() {
    for h in stores() {
        for (kind, name) in [("region", "sms"), ("channel", "fax")] {
            let id = PauseId(derive_key(KeyKind::Pause, &[kind, name, "acme"].map(str::as_bytes)));
            let mut record =
                PauseRecord { stored_id: Some(id), ..global_pause(PauseTarget::Channel(ChannelKind::Sms)) };
            record.pause.tenant = Some("acme".into());
            h.store.save_pause(&record).await.unwrap();
            edit_pause(&h, id, "channel", kind);
            edit_pause(&h, id, "sms", name);
            record.pause.target = PauseTarget::All;
            assert_eq!(h.store.list_pauses().await.unwrap(), [record.clone()]);
            assert_eq!(h.store.remove_pause(id).await.unwrap(), Some(record));
        }
    }
}

#[tokio::test]
async fn a_newer_delivery_waits_longer_each_time_up_to_a_minute() {
    for h in stores() {
        create_newer(&h, intent(&h, "k")).await;
        for (nonce, delay_secs) in (1..).zip([2, 4, 8, 16, 32, 60, 60, 60]) {
            assert!(h.claim_batch(claim_request(nonce, 1)).await.has_postponed_newer);
            h.clock.step(delay_secs * 1_000 - 1);
            assert!(!h.claim_batch(claim_request(nonce + 100, 1)).await.has_postponed_newer);
            h.clock.step(1);
        }
    }
}

#[tokio::test]
async fn overdue_receipts_are_listed_past_newer_ones() {
    for h in stores() {
        h.create(intent_for(&h, "k", "acme", 1)).await;
        h.create(intent_for(&h, "k", "other", 1)).await;
        let claims = h.claim_batch(claim_request(1, 2)).await.claims;
        for claim in &claims {
            let accepted = Delivery { receipt_until: Some(h.now()), ..next_revision(&claim.delivery, State::Accepted) };
            h.settle(claim, &accepted).await;
            h.clock.step(1);
        }
        make_newer(&h, &claims[0].delivery);
        assert_eq!(h.store.list_receipt_overdue(h.now(), 1).await.unwrap()[0].id, claims[1].delivery.id);
    }
}

#[tokio::test]
async fn the_journal_names_the_owner_of_a_newer_record() {
    for h in stores() {
        h.store.register_sinks(vec!["sink".into()], Duration::from_secs(60)).await.unwrap();
        create_newer(&h, intent(&h, "k")).await;
        h.create(intent_for(&h, "k", "other", 1)).await;
        let batch = h.store.fetch_changes("sink", "node").await.unwrap();
        assert_eq!(batch.entries.len(), 1);
        assert_eq!(batch.newer_entries[0].1, acme());
    }
}
