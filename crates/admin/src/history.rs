//! Counters summed over all nodes: per minute for 48 hours and per hour for 90 days. When a node dies, its last few
//! seconds of counts are lost.

use std::collections::BTreeMap;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::observe::counters::{Counter, Counters};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::{Admin, Result, document_key};

/// For each resolution: the bucket size and the retention period, both in minutes.
const RESOLUTIONS: [(i64, i64); 2] = [(1, 48 * 60), (60, 90 * 24 * 60)];
const MINUTE_MS: i64 = 60_000;

#[derive(Serialize, Deserialize)]
struct CounterBucket {
    counters: Counters,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

impl Document for CounterBucket {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

#[derive(Serialize)]
pub struct History {
    from: UnixMs,
    step_ms: i64,
    /// The counters per time bucket. The last bucket is still filling.
    #[serde(rename = "steps")]
    pub buckets: Vec<Counters>,
}

/// Averages per second.
#[derive(Default)]
pub struct AcceptRates {
    /// Notifications, by class.
    pub notifications: BTreeMap<String, f64>,
    /// Messages that providers accepted, by provider.
    pub sends: BTreeMap<String, f64>,
    pub workflow_triggers: f64,
    pub workflow_runs: f64,
}

fn bucket_key(bucket_minutes: i64, index: i64) -> Key {
    document_key("counters", &format!("{bucket_minutes}/{index}"))
}

impl Admin {
    pub(super) async fn add_counters(&self, increments: &Counters) -> Result<()> {
        for (bucket_minutes, retention_minutes) in RESOLUTIONS.into_iter().filter(|_| !increments.is_empty()) {
            let index = self.deps.clock.now().0 / MINUTE_MS / bucket_minutes;
            let expires_at = UnixMs(((index + 1) * bucket_minutes + retention_minutes) * MINUTE_MS);
            let add_increments = |bucket: &mut Option<CounterBucket>| {
                bucket
                    .get_or_insert(CounterBucket { counters: Counters::default(), expires_at })
                    .counters
                    .add_all(increments)
            };
            self.deps.vault.update(bucket_key(bucket_minutes, index).into(), add_increments).await?;
        }
        Ok(())
    }

    /// Returns the counters of the last `minutes` minutes, at the finest resolution that is retained for that long.
    pub async fn history(&self, minutes: i64) -> Result<History> {
        History::load(&self.deps.vault, self.deps.clock.now(), minutes).await
    }
}

impl History {
    /// Like [`Admin::history`], for use outside a running node.
    pub async fn load(vault: &Vault, now: UnixMs, minutes: i64) -> Result<Self> {
        let (bucket_minutes, retention_minutes) = RESOLUTIONS[usize::from(minutes > RESOLUTIONS[0].1)];
        let last_index = now.0 / MINUTE_MS / bucket_minutes;
        let first_index = last_index + 1 - minutes.clamp(1, retention_minutes) / bucket_minutes;
        let mut buckets = Vec::new();
        for keys in Vec::from_iter((first_index..=last_index).map(|index| bucket_key(bucket_minutes, index)))
            .chunks(MAX_BATCH_ITEMS)
        {
            buckets.extend(
                vault
                    .get_all(keys.to_vec())
                    .await?
                    .into_iter()
                    .map(|stored| stored.map(|bucket: CounterBucket| bucket.counters).unwrap_or_default()),
            );
        }
        Ok(Self {
            from: UnixMs(first_index * bucket_minutes * MINUTE_MS),
            step_ms: bucket_minutes * MINUTE_MS,
            buckets,
        })
    }

    /// Returns the average rates of new work. The average starts at the first bucket with any counts, since the
    /// installation may be new, but covers at least an hour, to even out bursts.
    #[must_use]
    pub fn accept_rates(&self) -> AcceptRates {
        let bucket_count = self.buckets.iter().skip_while(|bucket| bucket.is_empty()).count() as i64;
        let seconds = (bucket_count * self.step_ms).max(60 * MINUTE_MS) as f64 / 1_000.0;
        let mut rates = AcceptRates::default();
        for (counter, count) in self.buckets.iter().flat_map(Counters::iter) {
            let rate = match counter {
                Counter::Accepted { class } => rates.notifications.entry(class.to_owned()).or_default(),
                Counter::Calls { provider, outcome: OutcomeKind::Accepted } => {
                    rates.sends.entry(provider.to_owned()).or_default()
                }
                Counter::WorkflowTriggers => &mut rates.workflow_triggers,
                Counter::WorkflowRuns => &mut rates.workflow_runs,
                _ => continue,
            };
            *rate += count as f64 / seconds;
        }
        rates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the accept rate for a day that is idle except for its last `busy_minutes`, which each have one `receipt`
    /// notification a second.
    fn accept_rate_with_busy_minutes(busy_minutes: usize) -> f64 {
        let mut buckets = vec![Counters::default(); 24 * 60];
        for bucket in buckets.iter_mut().rev().take(busy_minutes) {
            bucket.add(Counter::Accepted { class: "receipt" }, 60);
            bucket.add(Counter::Chart("end", "accepted"), 60);
        }
        let rates = History { from: UnixMs(0), step_ms: MINUTE_MS, buckets }.accept_rates().notifications;
        assert_eq!(rates.len(), 1);
        rates["receipt"]
    }

    #[test]
    fn triggers_runs_and_sends_have_their_own_rates() {
        let mut bucket = Counters::default();
        bucket.add(Counter::WorkflowTriggers, 3_600);
        bucket.add(Counter::WorkflowRuns, 7_200);
        bucket.add(Counter::Calls { provider: "bell", outcome: OutcomeKind::Accepted }, 10_800);
        bucket.add(Counter::Calls { provider: "bell", outcome: OutcomeKind::Unknown }, 1);
        let rates = History { from: UnixMs(0), step_ms: MINUTE_MS, buckets: vec![bucket] }.accept_rates();
        assert_eq!(format!("{:.1} {:.1}", rates.workflow_triggers, rates.workflow_runs), "1.0 2.0");
        assert_eq!(rates.sends, [("bell".to_owned(), 3.0)].into());
    }

    #[test]
    fn a_rate_is_averaged_from_the_first_count_and_over_at_least_an_hour() {
        assert_eq!(
            [6, 120, 24 * 60].map(|minutes| format!("{:.2}", accept_rate_with_busy_minutes(minutes))),
            ["0.10", "1.00", "1.00"]
        );
    }
}
