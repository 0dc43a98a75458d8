//! Moves a node's counts to the store. Whatever fails is kept for the next flush.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::observe::counters::Counter;
use belfry_core::observe::funnels::Funnels;
use belfry_core::observe::outcome_counter::{MAX_UNATTRIBUTED, MinuteCounts, OutcomeTally, Progress, Unattributed};
use belfry_core::observe::outcomes::Outcomes;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use futures::future::join_all;

use super::buckets::{FlushId, Increments};
use super::{DAYS, HOURS, MINUTES};
use crate::{Admin, Result, STORE_TIMEOUT};

const FLUSH_INTERVAL: Duration = Duration::from_secs(3);
/// How long counts wait at most when many buckets have changed.
const MAX_DELAY: Duration = Duration::from_secs(30);
/// No further lookup starts in a flush after this long.
const LOOKUP_BUDGET: Duration = Duration::from_secs(2);
/// Notifications that cannot be read for this long are not counted.
const LOOKUP_EXPIRY: Duration = Duration::from_secs(24 * 3_600);
/// The largest page of a search.
const LOOKUP_SIZE: usize = 100;
/// The time from a miss to the check of the rates, in which the other nodes store their counts.
const RATE_CHECK_DELAY: Duration = Duration::from_secs(9);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(4);

/// Deliveries of one tenant whose notifications are read together.
struct Lookup {
    deliveries: Vec<(Unattributed, Progress)>,
    expires_at: UnixMs,
}

/// The counts that one process has yet to store.
pub struct OutcomeWriter {
    last_flush: FlushId,
    lookups: VecDeque<Lookup>,
    overview: Increments<Outcomes>,
    funnels: Increments<Funnels>,
    /// When to check the rates of misses. Set only after a miss, so that an idle node reads nothing.
    rate_check_at: Option<UnixMs>,
}

impl OutcomeWriter {
    /// `id` must be random, so that no other process has used it.
    #[must_use]
    pub fn new(id: u64) -> Self {
        Self {
            last_flush: FlushId { writer: id, number: 0 },
            lookups: VecDeque::new(),
            overview: Increments::default(),
            funnels: Increments::default(),
            rate_check_at: None,
        }
    }

    /// Adds the counts of messages that were sent at `at`.
    pub fn add(&mut self, owner: &Owner, at: UnixMs, counts: &MinuteCounts, now: UnixMs) {
        if !counts.outcomes.misses.address_misses.is_empty() {
            self.rate_check_at.get_or_insert(now.plus(RATE_CHECK_DELAY));
        }
        // Only the last hour's rates need the routes, so the buckets that are kept for longer do not store them.
        let mut without_routes = counts.outcomes.clone();
        without_routes.misses.tried.retain(|counter| matches!(counter, Counter::Plain(_)));
        for (range, outcomes) in [(MINUTES, &counts.outcomes), (HOURS, &without_routes), (DAYS, &without_routes)] {
            let index = at.0 / range.step_ms;
            let expires_at = range.expiry(index);
            if !outcomes.channels.0.is_empty() || !outcomes.misses.is_empty() {
                self.overview.add(range.overview_key(&owner.environment, index), outcomes, expires_at, now);
            }
            if range.has_funnels() && counts.funnels.by_source().next().is_some() {
                self.funnels.add(range.funnel_key(owner, None, index), &counts.funnels, expires_at, now);
                for (group, funnels) in &counts.broadcasts {
                    self.funnels.add(range.funnel_key(owner, Some(group), index), funnels, expires_at, now);
                }
            }
        }
    }

    fn add_tally(&mut self, tally: OutcomeTally, now: UnixMs) {
        for (tenant, environments) in tally.counts {
            for (environment, minutes) in environments {
                let owner = Owner { tenant: tenant.clone(), environment };
                minutes.iter().for_each(|(at, counts)| self.add(&owner, *at, counts, now));
            }
        }
        let unattributed = Vec::from_iter(tally.unattributed);
        for of_tenant in unattributed.chunk_by(|(left, _), (right, _)| left.tenant == right.tenant) {
            for page in of_tenant.chunks(LOOKUP_SIZE) {
                self.lookups.push_back(Lookup { deliveries: page.to_vec(), expires_at: now.plus(LOOKUP_EXPIRY) });
            }
        }
    }

    /// Stores at least the counts that have waited for `max_delay`. Safe to cancel.
    pub async fn flush(&mut self, vault: &Vault, now: UnixMs, max_delay: Duration) {
        self.last_flush.number += 1;
        tokio::join!(
            self.overview.flush(vault, self.last_flush, now, max_delay),
            self.funnels.flush(vault, self.last_flush, now, max_delay),
        );
    }
}

impl Admin {
    pub async fn run_outcome_writer(self: Arc<Self>, context: WorkerContext) {
        loop {
            context.sleep(FLUSH_INTERVAL).await;
            self.flush_outcomes(MAX_DELAY).await;
            self.check_miss_rates_if_due().await;
        }
    }

    /// A check that fails stays due.
    async fn check_miss_rates_if_due(&self) {
        let is_due = self.outcome_writer.lock().await.rate_check_at.is_some_and(|at| at <= self.deps.clock.now());
        if is_due && with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.check_miss_rates()).await.is_ok() {
            self.outcome_writer.lock().await.rate_check_at = None;
        }
    }

    /// Stores all counts. Call after the last delivery has changed.
    pub async fn flush_all_outcomes(&self) {
        tokio::time::timeout(SHUTDOWN_TIMEOUT, self.flush_outcomes(Duration::ZERO)).await.ok();
    }

    async fn flush_outcomes(&self, max_delay: Duration) {
        let clock = &self.deps.clock;
        let mut writer = self.outcome_writer.lock().await;
        writer.lookups.retain(|lookup| lookup.expires_at > clock.now());
        let waiting_count: usize = writer.lookups.iter().map(|lookup| lookup.deliveries.len()).sum();
        let tally = self.deps.node_services.take_outcomes(MAX_UNATTRIBUTED.saturating_sub(waiting_count));
        writer.add_tally(tally, clock.now());
        let deadline = clock.monotonic() + LOOKUP_BUDGET;
        for _ in 0..writer.lookups.len() {
            // The lookup stays in the queue meanwhile, because shutdown cancels this task.
            match with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.attribute(&writer.lookups[0])).await {
                Ok(tally) => {
                    writer.lookups.pop_front();
                    writer.add_tally(tally, clock.now());
                }
                Err(_) => writer.lookups.rotate_left(1),
            }
            if clock.monotonic() >= deadline {
                break;
            }
        }
        // The lookups may have reported misses.
        writer.add_tally(self.deps.node_services.take_outcomes(0), clock.now());
        writer.flush(&self.deps.vault, clock.now(), max_delay).await;
    }

    /// Reads the deliveries' notifications, counts their stages and reports their misses, except for records that were
    /// deleted meanwhile.
    async fn attribute(&self, Lookup { deliveries, .. }: &Lookup) -> Result<OutcomeTally> {
        let mut tally = OutcomeTally::default();
        let mut failed_records = Vec::new();
        let mut missing_ids = BTreeSet::from_iter(deliveries.iter().map(|(pending, _)| pending.notification));
        // A delivery does not record its environment, so try each.
        for environment in self.deps.node_services.environments() {
            let Some((first, _)) = deliveries.first().filter(|_| !missing_ids.is_empty()) else { break };
            let owner = Owner { tenant: first.tenant.clone(), environment }.current(&self.deps.vault).await?;
            let ids = Some(missing_ids.iter().copied().collect());
            for record in
                self.deps.deliveries.search(SearchQuery { ids, ..SearchQuery::for_owner(owner) }).await?.records
            {
                missing_ids.remove(&record.notification.id);
                let mut failures = Vec::new();
                for delivery in &record.deliveries {
                    if let Some((_, progress)) = deliveries.iter().find(|(pending, _)| pending.delivery == delivery.id)
                    {
                        tally.add(delivery, progress.reached, &record.notification);
                        failures.extend(progress.miss.map(|cause| (delivery.id, cause)));
                    }
                }
                failed_records.extend((!failures.is_empty()).then_some((record, failures)));
            }
        }
        let services = &self.deps.node_services;
        let checks =
            Vec::from_iter(failed_records.iter().map(|(record, failures)| services.find_misses(record, failures)));
        self.deps.telemetry.report_misses(join_all(checks).await.concat());
        Ok(tally)
    }
}
