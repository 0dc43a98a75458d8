//! Runs random operation sequences on all stores side by side and compares them with the model.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DeadToken, DeviceRef, NewDevice, RecipientStore, RegisterDeviceResult};
use belfry_domain::device::TokenRejection;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_test_support::rng::SplitMix64;

use super::model::Model;
use super::{all_dead_tokens, device, device_ref, other_owner, profile, token_report};
use crate::fixture::acme;
use crate::harness::{Harness, in_a_cluster, in_a_file, in_memory, in_redis};

const RECIPIENTS: [&str; 3] = ["ann", "bob", "eve"];
const DEVICES: [&str; 3] = ["pad", "phone", "watch"];
const TOKENS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The stores under test, and a model for each of two owners.
struct ModelTest {
    rng: SplitMix64,
    stores: Vec<Harness>,
    owners: [(Owner, Model); 2],
}

fn pick<T: Copy>(rng: &mut SplitMix64, choices: &[T]) -> T {
    choices[usize::try_from(rng.below(choices.len() as u64)).unwrap()]
}

impl ModelTest {
    fn new(seed: u64, stores: Vec<Harness>) -> Self {
        Self { rng: SplitMix64(seed), stores, owners: [acme(), other_owner()].map(|owner| (owner, Model::default())) }
    }

    fn now(&self) -> UnixMs {
        self.stores[0].now()
    }

    fn random_device(&mut self) -> DeviceRef {
        device_ref(pick(&mut self.rng, &RECIPIENTS), pick(&mut self.rng, &DEVICES))
    }

    fn random_registration(&mut self) -> (String, NewDevice) {
        let DeviceRef { recipient, device: id } = self.random_device();
        let mut new_device = device(&id, pick(&mut self.rng, &TOKENS));
        if self.rng.chance(10) {
            new_device.kind = ChannelKind::Fcm;
        }
        if self.rng.chance(10) {
            new_device.app = None;
        }
        (recipient, new_device)
    }

    fn random_report(&mut self) -> DeadToken {
        let reason =
            pick(&mut self.rng, &[TokenRejection::Unregistered, TokenRejection::BadToken, TokenRejection::WrongApp]);
        let time_near = |rng: &mut SplitMix64, now: UnixMs| UnixMs(now.0 + i64::try_from(rng.below(40)).unwrap() - 20);
        let now = self.now();
        let reported_at = time_near(&mut self.rng, now);
        let mut report = token_report(&self.random_device(), pick(&mut self.rng, &TOKENS), reason, reported_at);
        if self.rng.chance(40) {
            report.since = Some(time_near(&mut self.rng, now));
        }
        if self.rng.chance(10) {
            (report.recipient, report.device) = (None, None);
        }
        report
    }

    /// Runs one random operation on every store, sometimes twice as after a lost reply, and asserts that each result
    /// equals the model's.
    async fn step(&mut self) {
        let owner_index = usize::from(self.rng.chance(20));
        let is_retried = self.rng.chance(20);
        match self.rng.below(20) {
            0 => {
                let step_ms = i64::try_from(self.rng.below(60)).unwrap() - 20;
                self.stores.iter().for_each(|h| h.clock.step(step_ms));
            }
            1..4 => {
                let recipient = pick(&mut self.rng, &RECIPIENTS);
                let profile = profile(pick(&mut self.rng, &TOKENS));
                self.owners[owner_index].1.profiles.insert(recipient.into(), profile.clone());
                for h in &self.stores {
                    h.store.put_profile(&self.owners[owner_index].0, recipient, &profile).await.unwrap();
                }
            }
            4..11 => self.register(owner_index, is_retried).await,
            11..14 => self.remove(owner_index).await,
            14..18 => self.invalidate_token(owner_index, is_retried).await,
            _ => {
                let (owner, model) = &self.owners[owner_index];
                let reports = model.dead_tokens_since(UnixMs(0));
                if reports.is_empty() {
                    return;
                }
                let (owner, report) = (owner.clone(), pick(&mut self.rng, &reports.iter().collect::<Vec<_>>()).clone());
                self.owners[owner_index].1.restore_token(&report);
                for h in &self.stores {
                    h.store.restore_token(&owner, &report).await.unwrap();
                }
            }
        }
    }

    async fn register(&mut self, owner_index: usize, is_retried: bool) {
        let (recipient, new_device) = self.random_registration();
        let now = self.now();
        let (owner, model) = &mut self.owners[owner_index];
        for _ in 0..if is_retried { 2 } else { 1 } {
            let expected = model.register(&recipient, &new_device, now).unwrap();
            for h in &self.stores {
                let result =
                    RecipientStore::register_device(&*h.store, owner, &recipient, &new_device, now).await.unwrap();
                assert_eq!(result, RegisterDeviceResult::Stored(Box::new(expected.clone())));
            }
        }
    }

    async fn remove(&mut self, owner_index: usize) {
        let target = self.random_device();
        let whole_recipient = self.rng.chance(40);
        let (owner, model) = &mut self.owners[owner_index];
        let expected =
            if whole_recipient { model.remove_recipient(&target.recipient) } else { model.remove_device(&target) };
        for h in &self.stores {
            let removed = if whole_recipient {
                h.store.remove_recipient(owner, &target.recipient).await
            } else {
                h.store.remove_device(owner, &target).await
            };
            assert_eq!(removed.unwrap(), expected);
        }
    }

    async fn invalidate_token(&mut self, owner_index: usize, is_retried: bool) {
        let report = self.random_report();
        let (owner, model) = &mut self.owners[owner_index];
        for _ in 0..if is_retried { 2 } else { 1 } {
            let expected = model.invalidate_token(&report);
            for h in &self.stores {
                let applied = RecipientStore::invalidate_token(&*h.store, owner, &report).await.unwrap();
                assert_eq!(applied, expected, "{report:?}");
            }
        }
    }

    /// Compares everything readable from the stores with the model.
    async fn assert_matches_model(&self) {
        for (owner, model) in &self.owners {
            for h in &self.stores {
                let recipients = RecipientStore::get_recipients(&*h.store, owner, &RECIPIENTS.map(str::to_owned)).await;
                assert_eq!(recipients.unwrap(), RECIPIENTS.map(|recipient| model.recipient(recipient)));
                for recipient in RECIPIENTS {
                    let actual = RecipientStore::get_recipient(&*h.store, owner, recipient).await.unwrap();
                    assert_eq!(actual, model.recipient(recipient));
                    for id in DEVICES {
                        let actual =
                            RecipientStore::get_device(&*h.store, owner, &device_ref(recipient, id)).await.unwrap();
                        assert_eq!(actual.as_ref(), model.devices.get(&(recipient.to_owned(), id.to_owned())));
                    }
                }
                let reports = all_dead_tokens(h, owner, UnixMs(0), 3).await;
                // The order of reports with equal timestamps is up to the stores, but must be the same in all of them.
                assert_eq!(reports, all_dead_tokens(&self.stores[0], owner, UnixMs(0), 100).await);
                let (mut reports, mut expected) = (reports, model.dead_tokens_since(UnixMs(0)));
                assert!(reports.windows(2).all(|pair| pair[0].reported_at <= pair[1].reported_at));
                let sort_key = |report: &DeadToken| (report.reported_at, report.hash.clone(), report.rejection);
                reports.sort_by_key(sort_key);
                expected.sort_by_key(sort_key);
                assert_eq!(reports, expected);
            }
        }
    }
}

async fn run_sequence(seed: u64, step_count: usize, stores: Vec<Harness>) {
    let mut test = ModelTest::new(seed, stores);
    for _ in 0..step_count {
        test.step().await;
    }
    test.assert_matches_model().await;
}

#[tokio::test]
async fn in_memory_store_matches_the_model() {
    for seed in 0..60 {
        run_sequence(seed, 120, vec![in_memory()]).await;
    }
}

#[tokio::test]
async fn slow_all_stores_match_the_model() {
    for seed in 100..110 {
        run_sequence(seed, 100, vec![in_memory(), in_a_file(), in_redis(), in_a_cluster()]).await;
    }
}
