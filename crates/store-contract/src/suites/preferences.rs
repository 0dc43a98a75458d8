//! Contract tests for [`belfry_core::ports::preferences::PreferenceStore`].

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_domain::UnixMs;
use belfry_domain::preferences::{ChannelToggles, Preferences, Settings};
use belfry_test_support::rng::SplitMix64;

use super::on_every_store;
use super::recipients::other_owner;
use crate::fixture::acme;
use crate::harness::{Harness, START, in_a_cluster, in_a_file, in_memory, in_redis};

on_every_store!(
    stored_preferences_round_trip,
    a_preferences_write_is_a_compare_and_swap,
    a_retried_preferences_write_succeeds_again,
    one_lookup_covers_many_recipients_of_many_owners,
);

fn recipient_ref(name: &str) -> RecipientRef {
    RecipientRef { owner: acme(), recipient: name.into() }
}

/// Builds stored preferences that differ only in the `all_enabled` switch and the change time.
fn preference_record(all_enabled: bool, offset_ms: i64) -> PreferenceRecord {
    let every = ChannelToggles { all: Some(all_enabled), ..ChannelToggles::default() };
    PreferenceRecord {
        preferences: Preferences { general: Settings { every, ..Settings::default() }, ..Preferences::default() },
        changed_at: UnixMs(START.0 + offset_ms),
        set_by: "key_1".into(),
        block: None,
    }
}

impl Harness {
    async fn load_preferences(&self, recipient: &RecipientRef) -> Option<PreferenceRecord> {
        self.store.get_preferences(vec![recipient.clone()]).await.pop().unwrap().unwrap()
    }
}

async fn stored_preferences_round_trip(h: Harness) {
    let json = r#"{"every":{"all":false,"email":true},"categories":{"\"ä\"":{"web_push":false},"news":{"all":true}}}"#;
    let preferences: Preferences = serde_json::from_str(json).unwrap();
    assert_eq!(serde_json::to_string(&preferences).unwrap(), json);
    let record = PreferenceRecord { preferences, set_by: "page".into(), ..preference_record(true, 5) };
    let ann = recipient_ref("ann@example.com:~._-");
    assert_eq!(h.load_preferences(&ann).await, None);
    assert!(h.store.swap_preferences(&ann, None, Some(&record)).await.unwrap());
    assert_eq!(h.load_preferences(&ann).await, Some(record.clone()));
    let other_environment = Owner { environment: "test".into(), ..acme() };
    for owner in [other_owner(), other_environment] {
        assert_eq!(h.load_preferences(&RecipientRef { owner, ..ann.clone() }).await, None);
    }
    assert!(h.store.swap_preferences(&ann, Some(&record), None).await.unwrap());
    assert_eq!(h.load_preferences(&ann).await, None);
}

async fn a_preferences_write_is_a_compare_and_swap(h: Harness) {
    let (ann, first, second) = (recipient_ref("ann"), preference_record(true, 1), preference_record(false, 2));
    assert!(!h.store.swap_preferences(&ann, Some(&first), Some(&second)).await.unwrap(), "no record exists yet");
    assert!(h.store.swap_preferences(&ann, None, Some(&first)).await.unwrap());
    assert!(!h.store.swap_preferences(&ann, None, Some(&second)).await.unwrap(), "another write came first");
    assert!(!h.store.swap_preferences(&ann, Some(&second), None).await.unwrap());
    assert_eq!(h.load_preferences(&ann).await, Some(first.clone()));
    assert!(h.store.swap_preferences(&ann, Some(&first), Some(&second)).await.unwrap());
    assert_eq!(h.load_preferences(&ann).await, Some(second));
    assert_eq!(h.load_preferences(&recipient_ref("bob")).await, None);
}

async fn a_retried_preferences_write_succeeds_again(h: Harness) {
    let (ann, first, second) = (recipient_ref("ann"), preference_record(true, 1), preference_record(true, 2));
    for (expected_record, new_record) in [(None, Some(&first)), (Some(&first), Some(&second)), (Some(&second), None)] {
        for _ in 0..3 {
            assert!(h.store.swap_preferences(&ann, expected_record, new_record).await.unwrap());
            assert_eq!(h.load_preferences(&ann).await.as_ref(), new_record);
        }
    }
}

async fn one_lookup_covers_many_recipients_of_many_owners(h: Harness) {
    assert_eq!(h.store.get_preferences(Vec::new()).await, []);
    let mut recipients = Vec::new();
    for index in 0..300 {
        let owner = if index % 2 == 0 { acme() } else { other_owner() };
        let recipient = RecipientRef { owner, recipient: format!("ann {index}") };
        if index % 3 == 0 {
            assert!(h.store.swap_preferences(&recipient, None, Some(&preference_record(true, index))).await.unwrap());
        }
        recipients.push(recipient);
    }
    // Results are in request order, including a recipient requested twice.
    recipients.push(recipients[0].clone());
    let results = h.store.get_preferences(recipients).await;
    assert_eq!(results.len(), 301);
    for (index, result) in (0..300).chain([0]).zip(results) {
        assert_eq!(result, Ok((index % 3 == 0).then(|| preference_record(true, index))), "{index}");
    }
}

#[tokio::test]
async fn slow_all_stores_match_the_model() {
    for seed in 0..4 {
        let stores = [in_memory(), in_a_file(), in_redis(), in_a_cluster()];
        let mut rng = SplitMix64(seed);
        let mut model = [None::<PreferenceRecord>, None];
        let random_preferences = |rng: &mut SplitMix64| {
            rng.chance(75).then(|| preference_record(rng.chance(50), rng.below(2).cast_signed()))
        };
        for step in 0..200 {
            let index = usize::try_from(rng.below(2)).unwrap();
            let recipient = recipient_ref(["ann", "bob"][index]);
            let expected_record = if rng.chance(50) { model[index].clone() } else { random_preferences(&mut rng) };
            let new_record = random_preferences(&mut rng);
            let should_write = model[index] == expected_record || model[index] == new_record;
            if should_write {
                model[index].clone_from(&new_record);
            }
            for h in &stores {
                let context = format!("seed {seed}, step {step}");
                assert_eq!(
                    h.store.swap_preferences(&recipient, expected_record.as_ref(), new_record.as_ref()).await,
                    Ok(should_write),
                    "{context}"
                );
                assert_eq!(h.load_preferences(&recipient).await, model[index], "{context}");
            }
        }
    }
}
