//! Runs random operation sequences on all stores side by side and compares them with the model.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{PutSuppressionResult, SuppressionEntry, SuppressionId};
use belfry_domain::UnixMs;
use belfry_domain::suppression::SuppressionKind;
use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::sized;

use super::{list_all_suppressions, manual_suppression};
use crate::fixture::acme;
use crate::harness::{Harness, in_a_cluster, in_a_file, in_memory, in_redis};
use crate::suites::recipients::other_owner;

const ADDRESSES: [&str; 3] = ["ann", "bob", "eve"];
/// Number of category choices, counting "no category". Large enough to exceed the per-address limit.
const CATEGORY_COUNT: u64 = 12;

fn pick<T: Copy>(rng: &mut SplitMix64, choices: &[T]) -> T {
    choices[usize::try_from(rng.below(choices.len() as u64)).unwrap()]
}

/// The suppressions of one owner.
type Model = BTreeMap<SuppressionId, SuppressionEntry>;

fn random_entry(rng: &mut SplitMix64, now: UnixMs) -> SuppressionEntry {
    let random_time_near_now = |rng: &mut SplitMix64| UnixMs(now.0 + i64::try_from(rng.below(40)).unwrap() - 20);
    let since = random_time_near_now(rng);
    let until = rng.chance(50).then(|| random_time_near_now(rng));
    let kind = pick(rng, SuppressionKind::ALL);
    let category = rng.below(CATEGORY_COUNT).checked_sub(1).map(|index| index.to_string());
    let note = rng.chance(30).then(|| format!("note {}", rng.below(3)));
    // Mostly use the same address.
    let address = if rng.chance(70) { ADDRESSES[0] } else { pick(rng, &ADDRESSES) };
    SuppressionEntry { kind, category, until, note, ..manual_suppression(address, since) }
}

fn put_in_model(model: &mut Model, owner: &Owner, entry: &SuppressionEntry) -> PutSuppressionResult {
    let id = entry.id(owner);
    let is_expired = |existing: &SuppressionEntry| existing.until.is_some_and(|until| until <= entry.since);
    let same_address = |other_id: &SuppressionId| other_id.address_key == id.address_key;
    if !model.contains_key(&id) {
        let capacity = if entry.category.is_some() { 32 } else { 40 };
        if model.keys().filter(|other_id| same_address(other_id)).count() >= capacity {
            model.retain(|existing_id, existing| !(same_address(existing_id) && is_expired(existing)));
        }
        if model.keys().filter(|other_id| same_address(other_id)).count() >= capacity {
            return PutSuppressionResult::TooMany;
        }
    }
    let previous = model.get(&id).filter(|previous| !is_expired(previous));
    let stored_entry =
        SuppressionEntry { since: previous.map_or(entry.since, |previous| previous.since), ..entry.clone() };
    model.insert(id, stored_entry.clone());
    PutSuppressionResult::Stored(Box::new(stored_entry))
}

#[tokio::test]
async fn slow_all_stores_match_the_model() {
    let (mut refused_count, mut max_entries) = (0, 0);
    for seed in 0..sized(2, 4) {
        let stores = [in_memory(), in_a_file(), in_redis(), in_a_cluster()];
        let mut owners = [acme(), other_owner()].map(|owner| (owner, Model::default()));
        let mut rng = SplitMix64(seed);
        for step in 0..180 {
            let owner_index = usize::try_from(rng.below(2)).unwrap();
            let (owner, model) = &mut owners[owner_index];
            let now = stores[0].now();
            if rng.chance(5) {
                let id = random_entry(&mut rng, now).id(pick(&mut rng, &[&acme(), &other_owner()]));
                for h in &stores {
                    h.store.remove_suppression(owner, id).await.unwrap();
                }
                model.remove(&id);
            } else {
                let entry = random_entry(&mut rng, now);
                let expected = put_in_model(model, owner, &entry);
                for h in &stores {
                    assert_eq!(
                        h.store.put_suppression(owner, &entry).await,
                        Ok(expected.clone()),
                        "seed {seed}, step {step}"
                    );
                }
                refused_count += usize::from(expected == PutSuppressionResult::TooMany);
                max_entries = max_entries.max(model.len());
            }
            assert_matches_model(&stores, &owners, &format!("seed {seed}, step {step}")).await;
        }
    }
    // Check that the run actually reached the limits.
    assert!(refused_count > 0 && max_entries > 32, "{refused_count} {max_entries}");
}

async fn assert_matches_model(stores: &[Harness], owners: &[(Owner, Model)], context: &str) {
    for (owner, model) in owners {
        let mut entries: Vec<_> = model.values().cloned().collect();
        entries.sort_by_key(|entry| std::cmp::Reverse((entry.since, entry.id(owner))));
        for h in stores {
            assert_eq!(list_all_suppressions(h, owner, 7).await, entries, "{context}");
            for address in ADDRESSES {
                let addressee = manual_suppression(address, UnixMs(0)).addressee(owner);
                let expected: Vec<_> =
                    model.values().filter(|entry| entry.addressee(owner) == addressee).cloned().collect();
                assert_eq!(h.find_suppressions(&addressee).await, expected, "{context}");
            }
        }
    }
}
