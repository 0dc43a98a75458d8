//! Counts of sent, delivered, bounced and failed messages by channel, provider and template, for the dashboard's
//! charts.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::funnel::Stage;
use serde::{Deserialize, Serialize};

use super::misses::MissCounts;

/// The name under which messages without a template are counted.
pub const NO_TEMPLATE: &str = "(none)";
/// The name of the group that the smallest groups are merged into.
pub const OTHER_GROUPS: &str = "(other)";
/// Maximum number of named groups in one dimension.
pub const MAX_GROUPS: usize = 100;
/// Upper bounds of the latency histogram's buckets, in milliseconds. The last bucket also counts everything slower.
const LATENCY_BOUNDS_MS: [u64; 18] = [
    2, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 1_800_000, 7_200_000,
    86_400_000,
];

/// The stages that the overview shows.
pub const OUTCOMES: [Stage; 5] = [Stage::Sent, Stage::Delivered, Stage::Bounced, Stage::Complained, Stage::Failed];

/// The counts of one channel, provider or template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeCounts {
    counts: BTreeMap<Stage, u64>,
    /// The number of sent messages by the upper bound of their latency, in milliseconds.
    latencies: BTreeMap<u64, u64>,
}

impl OutcomeCounts {
    #[must_use]
    pub fn count(&self, outcome: Stage) -> u64 {
        self.counts.get(&outcome).copied().unwrap_or(0)
    }

    /// Returns the sum of all counts.
    #[must_use]
    pub fn volume(&self) -> u64 {
        self.counts.values().sum()
    }

    /// Limits the delivered messages to those sent, in case a crash has lost a count, and subtracts late bounces.
    pub fn correct_delivered(&mut self) {
        let sent = self.count(Stage::Sent);
        let bounced = self.counts.remove(&Stage::BouncedLate).unwrap_or(0);
        self.counts.entry(Stage::Delivered).and_modify(|count| *count = sent.min(*count).saturating_sub(bounced));
    }

    pub fn add(&mut self, outcome: Stage, amount: u64) {
        *self.counts.entry(outcome).or_default() += amount;
    }

    pub(super) fn add_latency(&mut self, latency: Duration) {
        let index = LATENCY_BOUNDS_MS.partition_point(|bound| u128::from(*bound) < latency.as_millis());
        *self.latencies.entry(LATENCY_BOUNDS_MS[index.min(LATENCY_BOUNDS_MS.len() - 1)]).or_default() += 1;
    }

    pub fn add_all(&mut self, other: &Self) {
        other.counts.iter().for_each(|(outcome, amount)| self.add(*outcome, *amount));
        other.latencies.iter().for_each(|(bound, amount)| *self.latencies.entry(*bound).or_default() += amount);
    }

    /// Estimates a percentile of the latency in milliseconds, by interpolating within its bucket.
    #[must_use]
    pub fn latency_percentile(&self, percent: u64) -> Option<u64> {
        let mut rank = (self.latencies.values().sum::<u64>() * percent).div_ceil(100);
        for (upper_bound, count) in &self.latencies {
            if rank <= *count {
                let lower_bound = LATENCY_BOUNDS_MS.iter().copied().rfind(|bound| bound < upper_bound).unwrap_or(0);
                // Assume that the bucket's latencies are evenly spread: each is at the midpoint of an equal interval.
                return Some(
                    lower_bound
                        + ((upper_bound - lower_bound) * (2 * rank).saturating_sub(1)).checked_div(2 * count)?,
                );
            }
            rank -= count;
        }
        None
    }
}

/// The counts of one dimension (channels, providers or templates), by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeGroups(pub BTreeMap<String, OutcomeCounts>);

impl OutcomeGroups {
    /// Changes a group's counts, or those of [`OTHER_GROUPS`] if there is no room for a new group.
    pub fn update(&mut self, name: &str, modify: impl FnOnce(&mut OutcomeCounts)) {
        if let Some(counts) = self.0.get_mut(name) {
            return modify(counts);
        }
        let name = if self.0.len() < MAX_GROUPS { name } else { OTHER_GROUPS };
        modify(self.0.entry(name.to_owned()).or_default());
    }

    /// Adds all of `other`'s groups, without limiting the number of groups.
    pub fn add_all(&mut self, other: &Self) {
        other.0.iter().for_each(|(name, counts)| self.0.entry(name.clone()).or_default().add_all(counts));
    }

    /// Merges all but the `limit` largest groups into [`OTHER_GROUPS`].
    pub fn keep_largest(&mut self, limit: usize) {
        let mut names = Vec::from_iter(self.0.keys().filter(|name| *name != OTHER_GROUPS).cloned());
        names.sort_by_key(|name| std::cmp::Reverse(self.0[name].volume()));
        for name in names.into_iter().skip(limit) {
            let counts = self.0.remove(&name).unwrap_or_default();
            self.0.entry(OTHER_GROUPS.to_owned()).or_default().add_all(&counts);
        }
    }
}

/// Message outcomes, counted three times: by channel, by provider and by template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    pub channels: OutcomeGroups,
    pub providers: OutcomeGroups,
    pub templates: OutcomeGroups,
    #[serde(default, skip_serializing_if = "MissCounts::is_empty")]
    pub misses: MissCounts,
}

impl Outcomes {
    /// Adds `other`, keeping the [`MAX_GROUPS`] largest groups of each dimension.
    pub fn add_all(&mut self, other: &Self) {
        for (groups, added_groups) in [
            (&mut self.channels, &other.channels),
            (&mut self.providers, &other.providers),
            (&mut self.templates, &other.templates),
        ] {
            groups.add_all(added_groups);
            groups.keep_largest(MAX_GROUPS);
        }
        self.misses.add_all(&other.misses);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_fall_within_their_bucket() {
        let mut counts = OutcomeCounts::default();
        assert_eq!(counts.latency_percentile(50), None);
        (0..90).for_each(|_| counts.add_latency(Duration::from_millis(30)));
        (0..9).for_each(|_| counts.add_latency(Duration::from_millis(700)));
        counts.add_latency(Duration::from_secs(10 * 86_400));
        let percentiles = [50, 95, 100].map(|percent| counts.latency_percentile(percent));
        assert_eq!(percentiles, [Some(38), Some(750), Some(46_800_000)]);
    }

    #[test]
    fn groups_are_bounded_and_no_count_is_lost() {
        let mut outcomes = Outcomes::default();
        for number in 0..300 {
            outcomes.templates.update(&format!("t{number}"), |counts| counts.add(Stage::Sent, 1));
        }
        let mut later_outcomes = Outcomes::default();
        later_outcomes.templates.update("busy", |counts| counts.add(Stage::Sent, 50));
        outcomes.add_all(&later_outcomes);
        let templates = &outcomes.templates.0;
        assert_eq!((templates.len(), templates["busy"].volume()), (MAX_GROUPS + 1, 50));
        assert_eq!(templates.values().map(OutcomeCounts::volume).sum::<u64>(), 350);
    }
}
