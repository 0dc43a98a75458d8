//! A change of preferences at every point of a recipient's deletion, which then crashes or continues.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::preferences::{PreferenceLookup, PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_domain::Key;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::clock::ShiftedClock;
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::addresses_alone::is_sent;
use crate::former_holders::{email_of_category, erase};
use crate::test_app::{TestApp, TestAppOptions};
use crate::test_tracker::Tracker;

#[derive(Default)]
struct Plan {
    calls_until_pause: Option<usize>,
    writes_until_crash: Option<usize>,
}

struct InterruptedStore {
    inner: Arc<SqliteStore>,
    plan: Mutex<Plan>,
    paused: Notify,
    resumed: Notify,
}

impl InterruptedStore {
    async fn enter(&self, is_write: bool) -> Result<(), StoreError> {
        let pauses = {
            let calls = &mut self.plan.lock().unwrap().calls_until_pause;
            let pauses = *calls == Some(0);
            *calls = calls.and_then(|calls| calls.checked_sub(1));
            pauses
        };
        if pauses {
            self.paused.notify_one();
            self.resumed.notified().await;
        }
        match &mut self.plan.lock().unwrap().writes_until_crash {
            Some(0) => return Err(StoreError::Unavailable("crashed".into())),
            Some(writes) => *writes -= usize::from(is_write),
            None => {}
        }
        Ok(())
    }
}

#[async_trait]
impl PreferenceStore for InterruptedStore {
    async fn swap_preferences(
        &self,
        recipient: &RecipientRef,
        expected: Option<&PreferenceRecord>,
        updated: Option<&PreferenceRecord>,
    ) -> Result<bool, StoreError> {
        self.enter(true).await?;
        self.inner.swap_preferences(recipient, expected, updated).await
    }

    async fn remove_preferences(&self, recipient: &RecipientRef) -> Result<(), StoreError> {
        self.enter(true).await?;
        self.inner.remove_preferences(recipient).await
    }

    async fn get_preferences_by_key(&self, keys: Vec<Key>) -> Vec<PreferenceLookup> {
        match self.enter(false).await {
            Ok(()) => self.inner.get_preferences_by_key(keys).await,
            Err(error) => vec![Err(error); keys.len()],
        }
    }
}

/// Asserts which of `mentions` and `comments` reach the recipient's address, if `change` comes during their deletion.
async fn assert_every_order(before: Option<Value>, (method, change): (&str, Value), expected: [bool; 2]) {
    let inner = SqliteStore::in_memory(Arc::new(ShiftedClock::default()));
    let store =
        Arc::new(InterruptedStore { inner, plan: Mutex::default(), paused: Notify::new(), resumed: Notify::new() });
    let options = TestAppOptions { preferences: Some(store.clone()), ..TestAppOptions::default() };
    let tracker = Tracker::set_up(TestApp::with_options(options).await).await;
    for call_count in 0..=usize::MAX {
        for writes_until_crash in [Some(1), Some(2), None] {
            let id = format!("r{call_count}-{}", writes_until_crash.unwrap_or(0));
            let (address, deletion) = (format!("{id}@example.com"), format!("DELETE /v1/recipients/{id}"));
            tracker.ok(&format!("PUT /v1/recipients/{id}"), json!({"email": address})).await;
            if let Some(before) = &before {
                tracker.ok(&format!("PUT /v1/preferences/{id}"), before.clone()).await;
            }
            store.plan.lock().unwrap().calls_until_pause = Some(call_count);
            let mut first_try = std::pin::pin!(tracker.call_as(&tracker.app.api_key, &deletion, Value::Null));
            tokio::select! {
                () = store.paused.notified() => {}
                _ = &mut first_try => return assert!(call_count > 0),
            }
            tracker.ok(&format!("{method} /v1/preferences/{id}"), change.clone()).await;
            store.plan.lock().unwrap().writes_until_crash = writes_until_crash;
            store.resumed.notify_one();
            first_try.await;
            *store.plan.lock().unwrap() = Plan::default();
            for moment in ["before the repeat", "after the repeat"] {
                for (category, expected) in ["mentions", "comments"].into_iter().zip(expected) {
                    let is_sent = is_sent(&tracker, email_of_category(category, &address)).await;
                    assert_eq!(is_sent, expected, "{category} for {id} {moment}");
                }
                let mut by_id = email_of_category("comments", &address);
                by_id["to"]["recipient"] = id.clone().into();
                assert_eq!(is_sent(&tracker, by_id).await, expected[1], "{id} by id {moment}");
                tracker.ok(&deletion, Value::Null).await;
            }
        }
    }
}

fn only_mentions() -> Value {
    json!({"every": {"all": false}, "categories": {"mentions": {"email": true}}})
}

#[tokio::test]
async fn a_removed_opt_in_does_not_come_back() {
    assert_every_order(Some(only_mentions()), ("PUT", json!({"every": {"all": false}})), [false, false]).await;
}

#[tokio::test]
async fn removed_opt_outs_do_not_come_back() {
    assert_every_order(Some(only_mentions()), ("DELETE", Value::Null), [true, true]).await;
}

#[tokio::test]
async fn a_first_opt_out_is_kept() {
    assert_every_order(None, ("PUT", json!({"every": {"all": false}})), [false, false]).await;
}

#[tokio::test]
async fn a_first_opt_out_keeps_its_exception() {
    assert_every_order(None, ("PUT", only_mentions()), [true, false]).await;
}

#[tokio::test]
async fn an_opt_out_between_the_steps_of_an_erasure_stays_at_the_address() {
    for step_count in 1..=usize::MAX {
        let tracker = Tracker::new().await;
        for _ in 0..step_count {
            if tracker.ok("POST /v1/erasures", json!({"recipient": "ann"})).await.json()["done"] == true {
                return assert!(step_count > 1);
            }
        }
        tracker.ok("PUT /v1/preferences/ann", only_mentions()).await;
        erase(&tracker, "ann").await;
        for (category, expected) in [("mentions", true), ("comments", false)] {
            let is_sent = is_sent(&tracker, email_of_category(category, "ann@example.com")).await;
            assert_eq!(is_sent, expected, "{category} after {step_count} steps");
        }
    }
}
