//! Reads the stored counts of missed required messages, for a tenant's report and for the alert on their rate.

use std::collections::BTreeMap;

use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::counters::{Counter, Counters};
use belfry_core::observe::misses::{MissCounts, MissGroup};
use belfry_core::observe::outcomes::Outcomes;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;
use belfry_domain::ending::is_high_miss_rate;

use super::buckets::{self, Bucket};
use super::{MINUTES, TimeRange};
use crate::{Admin, Result};

/// The required messages of one tenant and environment that were missed since `from`.
pub struct MissReport {
    pub from: UnixMs,
    /// Largest first.
    pub groups: Vec<MissGroup>,
}

impl MissReport {
    pub async fn load(vault: &Vault, owner: &Owner, range: TimeRange, now: UnixMs) -> Result<Self> {
        let mut total = MissCounts::default();
        for group in read_counts(vault, &owner.environment, range, now).await?.iter().flat_map(|counts| &counts.groups)
        {
            if group.key.tenant == owner.tenant && group.key.environment == owner.environment {
                total.add_group(group);
            }
        }
        total.groups.sort_by_key(|group| std::cmp::Reverse(group.count));
        Ok(Self { from: UnixMs(range.indexes(now).start * range.step_ms), groups: total.groups })
    }
}

async fn read_counts(vault: &Vault, environment: &str, range: TimeRange, now: UnixMs) -> Result<Vec<MissCounts>> {
    let keys = range.indexes(now).map(|index| range.overview_key(environment, index)).collect();
    buckets::read(vault, keys, |bucket: Bucket<Outcomes>| bucket.counts.misses).await
}

impl Admin {
    /// Reports each cause in people's addresses whose rate is high, among all required messages or in one event route.
    /// The counts are those of all nodes, because a node that only takes receipts sees nothing but bounces.
    pub async fn check_miss_rates(&self) -> Result<()> {
        let minutes = read_counts(&self.deps.vault, "live", MINUTES, self.deps.clock.now()).await?;
        self.check_overall_rates(&minutes).await?;
        // Last, because the latest report gives an incident its text, and a route's name says where to look.
        self.check_route_rates(&minutes);
        Ok(())
    }

    fn check_route_rates(&self, minutes: &[MissCounts]) {
        let mut totals = BTreeMap::<Counter<'_>, u64>::new();
        for (counter, count) in minutes.iter().flat_map(|counts| counts.tried.iter()) {
            *totals.entry(counter).or_default() += count;
        }
        for (&counter, &missed_count) in &totals {
            if let Counter::RouteMisses { route, cause } = counter
                && let Some(&total_count) = totals.get(&Counter::RouteEvents { route })
                && is_high_miss_rate(missed_count, total_count)
            {
                let route = Some(route.to_owned());
                self.deps.telemetry.record(&TelemetryEvent::HighMissRate { cause, route, missed_count, total_count });
            }
        }
    }

    async fn check_overall_rates(&self, minutes: &[MissCounts]) -> Result<()> {
        let mut misses = Counters::default();
        let mut tried_count = 0;
        for counts in minutes {
            misses.add_all(&counts.address_misses);
            tried_count += self.sum_required_classes(&counts.tried, |class| Counter::Plain(class));
        }
        if !misses.iter().any(|(_, missed_count)| is_high_miss_rate(missed_count, tried_count)) {
            return Ok(());
        }
        // A suppression shows at accept, while the other messages may wait for hours, so those count too.
        let live_accepts = |counters: &Counters| {
            let in_test = self.sum_required_classes(counters, |class| Counter::AcceptedInTest { class });
            self.sum_required_classes(counters, |class| Counter::Accepted { class }).saturating_sub(in_test)
        };
        let total_count = tried_count.max(self.history(MINUTES.steps).await?.buckets.iter().map(live_accepts).sum());
        for (counter, missed_count) in misses.iter() {
            if let Counter::Plain(cause) = counter
                && let Ok(cause) = cause.parse()
                && is_high_miss_rate(missed_count, total_count)
            {
                let event = TelemetryEvent::HighMissRate { cause, route: None, missed_count, total_count };
                self.deps.telemetry.record(&event);
            }
        }
        Ok(())
    }

    /// Adds up the counters that `counter_of` gives for the required classes.
    fn sum_required_classes(&self, counters: &Counters, counter_of: fn(&str) -> Counter<'_>) -> u64 {
        let is_wanted = |(counter, _): &(Counter<'_>, u64)| match *counter {
            Counter::Plain(class) | Counter::Accepted { class } | Counter::AcceptedInTest { class } => {
                *counter == counter_of(class) && self.deps.node_services.is_required_class(class)
            }
            _ => false,
        };
        counters.iter().filter(is_wanted).map(|(_, count)| count).sum()
    }
}
