//! Runs random operations on all stores and compares them with a model.

use std::collections::BTreeMap;

use belfry_core::ports::schedules::{Schedule, SchedulePause, WriteScheduleResult};
use belfry_domain::UnixMs;
use belfry_test_support::rng::SplitMix64;

use super::schedule;
use crate::fixture::acme;
use crate::harness::{START, in_a_cluster, in_a_file, in_memory, in_redis};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// Each stored schedule by name, with the time at which it is next polled.
#[derive(Default)]
struct Model(BTreeMap<&'static str, (Schedule, Option<i64>)>);

impl Model {
    /// Replaces the schedule if the stored one is the expected one, or already equals the replacement.
    fn write(
        &mut self,
        name: &'static str,
        expected: Option<&Schedule>,
        replacement: Option<&Schedule>,
    ) -> WriteScheduleResult {
        let current = self.0.get(name).map(|(stored, _)| stored);
        if current != replacement && current != expected {
            return WriteScheduleResult::Conflict;
        }
        match replacement {
            Some(replacement) => {
                drop(self.0.insert(name, (replacement.clone(), replacement.next_due().map(|at| at.0))))
            }
            None => drop(self.0.remove(name)),
        }
        WriteScheduleResult::Done
    }

    fn take_due(&mut self, now: i64, retry_at: i64) -> Vec<&'static str> {
        let mut due: Vec<_> =
            self.0.iter_mut().filter(|(_, (_, poll_at))| poll_at.is_some_and(|poll_at| poll_at <= now)).collect();
        due.iter_mut().for_each(|(_, (_, poll_at))| *poll_at = Some(retry_at));
        due.into_iter().map(|(name, _)| *name).collect()
    }
}

fn random_schedule(rng: &mut SplitMix64, name: &str) -> Option<Schedule> {
    let paused = rng.chance(20).then(|| SchedulePause { since: START, paused_by: "key_1".into() });
    let next_slot = rng.chance(80).then(|| UnixMs(START.0 + rng.below(20).cast_signed()));
    rng.chance(80).then(|| Schedule { paused, next_slot, ..schedule(name, 0) })
}

#[tokio::test]
async fn slow_all_stores_match_the_model() {
    for seed in 0..4 {
        let stores = [in_memory(), in_a_file(), in_redis(), in_a_cluster()];
        let (mut rng, mut model) = (SplitMix64(seed), Model::default());
        for step in 0..200 {
            let context = format!("seed {seed}, step {step}");
            let name = NAMES[usize::try_from(rng.below(4)).unwrap()];
            if rng.chance(30) {
                let now = START.0 + rng.below(20).cast_signed();
                let retry_at = now + 1 + rng.below(5).cast_signed();
                let expected_names = model.take_due(now, retry_at);
                for h in &stores {
                    let due_schedules = h.store.take_due_schedules(UnixMs(now), UnixMs(retry_at), 9).await.unwrap();
                    let mut names: Vec<_> =
                        due_schedules.schedules.into_iter().map(|due_schedule| due_schedule.schedule.name).collect();
                    names.sort();
                    assert_eq!(names, expected_names, "{context}");
                    let next_poll = model.0.values().filter_map(|(_, poll_at)| *poll_at).min();
                    assert_eq!(due_schedules.next_due.map(|next_poll| next_poll.0), next_poll, "{context}");
                }
                continue;
            }
            let current = model.0.get(name).map(|(stored, _)| stored.clone());
            let previous = if rng.chance(70) { current } else { random_schedule(&mut rng, name) };
            let replacement = random_schedule(&mut rng, name);
            let expected = model.write(name, previous.as_ref(), replacement.as_ref());
            let previous_json = previous.as_ref().map(|previous| serde_json::to_string(previous).unwrap());
            for h in &stores {
                let result =
                    h.store.write_schedule(&acme(), name, previous_json.as_deref(), replacement.as_ref()).await;
                assert_eq!(result, Ok(expected), "{context}");
                let stored = h.load_schedule(&acme(), name).await.map(|stored| stored.schedule);
                assert_eq!(stored.as_ref(), model.0.get(name).map(|(stored, _)| stored), "{context}");
            }
        }
    }
}
