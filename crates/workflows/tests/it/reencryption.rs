//! Workers and erasures go on when records are re-encrypted, or deleted as unreadable.

use belfry_core::crypto::vault::Vault;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::raw::{Collection, ScanCursor};
use belfry_core::ports::records::RecordStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::Key;

use crate::harness::{Harness, MINUTE, counts, delay, owner, send, to};

/// Re-encrypts all records with the first of `keys`, and returns how many had another key.
pub async fn reencrypt(harness: &Harness, keys: &str) -> usize {
    let store = &harness.store;
    let vault = Vault::new(store.clone(), harness.clock.clone(), keys, &[7; 32]);
    let page = store.scan(Collection::Records, ScanCursor::default(), 100).await.unwrap();
    let mut reencrypted_count = 0;
    for entry in page.entries.into_iter().filter(|entry| vault.is_from_other_key(&entry.stamp)) {
        let key = Key::from_bytes(entry.id.clone().try_into().unwrap());
        let body = vault.reencrypt(&store.get_records(vec![key]).await.remove(0).unwrap()).unwrap();
        assert_eq!(store.rewrite(Collection::Records, entry, body.into()).await, Ok(true));
        reencrypted_count += 1;
    }
    reencrypted_count
}

#[tokio::test(start_paused = true)]
async fn leased_work_finishes_without_waiting_for_its_lease() {
    for call_number in 1..100 {
        let harness = Harness::new(&[delay("1m"), send("mail", "email", "welcome")]).await;
        // One poll leases the first trigger's run and the second trigger, which are then committed one after the other.
        let waking = harness.start("waking", &to(&["ann"])).await;
        tokio::time::advance(MINUTE).await;
        let starting = harness.trigger("starting", &to(&["ann"])).await;
        assert!(reencrypt(&harness, "old\nnew").await > 0);
        let work = harness.advance_time(std::time::Duration::ZERO);
        if harness.records.stall.interrupt(work, call_number, reencrypt(&harness, "new\nold")).await.is_none() {
            return assert!(call_number > 2);
        }
        assert_eq!(harness.status(waking).await.runs, counts(&[("completed", 1)]), "call {call_number}");
        assert_eq!(harness.status(starting).await.runs, counts(&[("waiting", 1)]), "call {call_number}");
        assert_eq!(harness.accepted_ids().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_erasure_gets_past_more_than_a_page_of_deleted_records() {
    let harness = Harness::new(&[delay("1m"), send("mail", "email", "welcome")]).await;
    for number in 0..130 {
        harness.trigger(&number.to_string(), &to(&["ann"])).await;
    }
    harness.advance_time(std::time::Duration::ZERO).await;
    let store = &harness.store;
    for entry in store.scan(Collection::Records, ScanCursor::default(), 1_000).await.unwrap().entries {
        store.rewrite(Collection::Records, entry, Vec::new().into()).await.unwrap();
    }
    for is_complete in [false, false, true] {
        assert_eq!(harness.service.erasure.erase_runs(&owner(), "ann", &**store).await, Ok(is_complete));
    }
}
