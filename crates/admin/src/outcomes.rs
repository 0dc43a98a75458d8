//! The overview's time series: message outcomes and latency by channel, provider and template, summed over all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::outcomes::{
    MessageOutcome, NO_TEMPLATE, OTHER_GROUPS, OutcomeCounts, OutcomeGroups, OutcomeTally, Outcomes,
};
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{Key, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

use crate::{Admin, Result, document_key, with_timeout};

/// Maximum number of named series per dimension in a report.
const MAX_SERIES: usize = 20;
/// No further template lookup starts after this long.
const LOOKUP_BUDGET: Duration = Duration::from_secs(1);

/// A number of consecutive buckets of one width.
#[derive(Clone, Copy)]
pub struct TimeRange {
    step_ms: i64,
    steps: i64,
}

const MINUTES: TimeRange = TimeRange { step_ms: 60_000, steps: 60 };
const HOURS: TimeRange = TimeRange { step_ms: 3_600_000, steps: 7 * 24 };
const DAYS: TimeRange = TimeRange { step_ms: 86_400_000, steps: 90 };
/// The stored resolutions, each with the number of buckets that is retained.
const RESOLUTIONS: [TimeRange; 3] = [MINUTES, HOURS, DAYS];

impl FromStr for TimeRange {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        match text {
            "1h" => Ok(MINUTES),
            "24h" => Ok(Self { steps: 24, ..HOURS }),
            "7d" => Ok(HOURS),
            "30d" => Ok(Self { steps: 30, ..DAYS }),
            "90d" => Ok(DAYS),
            _ => Err("must be one of 1h, 24h, 7d, 30d, 90d"),
        }
    }
}

impl TimeRange {
    fn bucket_key(self, index: i64) -> Key {
        document_key("outcomes", &format!("{}/{index}", self.step_ms))
    }
}

#[derive(Serialize, Deserialize)]
struct OutcomeBucket {
    outcomes: Outcomes,
    expires_at: UnixMs,
}

impl Document for OutcomeBucket {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

#[derive(Serialize)]
pub struct OutcomeReport {
    from: UnixMs,
    step_ms: i64,
    all: Series,
    channels: Vec<Series>,
    providers: Vec<Series>,
    templates: Vec<Series>,
}

/// One value per bucket, and the totals of the whole range.
#[derive(Serialize)]
struct Series {
    name: String,
    totals: Totals,
    #[serde(flatten)]
    counts: BTreeMap<MessageOutcome, Vec<u64>>,
    p50_ms: Vec<Option<u64>>,
    p95_ms: Vec<Option<u64>>,
}

#[derive(Serialize)]
struct Totals {
    #[serde(flatten)]
    counts: BTreeMap<MessageOutcome, u64>,
    p50_ms: Option<u64>,
    p95_ms: Option<u64>,
    p99_ms: Option<u64>,
}

impl Series {
    /// Sums the groups for whose name `includes_group` returns true.
    fn new(name: &str, buckets: &[&OutcomeGroups], includes_group: impl Fn(&str) -> bool) -> Self {
        let mut total = OutcomeCounts::default();
        let mut points = vec![OutcomeCounts::default(); buckets.len()];
        for (point, groups) in points.iter_mut().zip(buckets) {
            groups.0.iter().filter(|(name, _)| includes_group(name)).for_each(|(_, counts)| point.add_all(counts));
            total.add_all(point);
        }
        let counts_of = |outcome| Vec::from_iter(points.iter().map(|point| point.count(outcome)));
        let percentiles = |percent| Vec::from_iter(points.iter().map(|point| point.latency_percentile(percent)));
        Self {
            name: name.to_owned(),
            totals: Totals {
                counts: MessageOutcome::ALL.map(|outcome| (outcome, total.count(outcome))).into(),
                p50_ms: total.latency_percentile(50),
                p95_ms: total.latency_percentile(95),
                p99_ms: total.latency_percentile(99),
            },
            counts: MessageOutcome::ALL.map(|outcome| (outcome, counts_of(outcome))).into(),
            p50_ms: percentiles(50),
            p95_ms: percentiles(95),
        }
    }

    /// Returns a series for each of the largest groups (channels, providers or templates), largest first, and one
    /// series for the rest.
    fn by_group(buckets: &[&OutcomeGroups]) -> Vec<Self> {
        let mut totals = OutcomeGroups::default();
        buckets.iter().for_each(|groups| totals.add_all(groups));
        totals.keep_largest(MAX_SERIES);
        let has_others = totals.0.remove(OTHER_GROUPS).is_some();
        let mut names = Vec::from_iter(totals.0.keys());
        names.sort_by_key(|name| std::cmp::Reverse(totals.0[*name].volume()));
        let named_series = names.into_iter().map(|name| Self::new(name, buckets, |group| group == name));
        let remainder_series =
            has_others.then(|| Self::new(OTHER_GROUPS, buckets, |group| !totals.0.contains_key(group)));
        named_series.chain(remainder_series).collect()
    }
}

impl Admin {
    /// Adds a node's counts to the current bucket of every resolution.
    pub async fn add_outcomes(&self, tally: OutcomeTally) -> Result<()> {
        if tally.outcomes.channels.0.is_empty() {
            return Ok(());
        }
        let (now, increments) = (self.deps.clock.now(), self.count_by_template(tally).await);
        for resolution in RESOLUTIONS {
            let index = now.0 / resolution.step_ms;
            let expires_at = UnixMs((index + 1 + resolution.steps) * resolution.step_ms);
            let add_increments = |bucket: &mut Option<OutcomeBucket>| {
                let empty_bucket = OutcomeBucket { outcomes: Outcomes::default(), expires_at };
                bucket.get_or_insert(empty_bucket).outcomes.add_all(&increments);
            };
            with_timeout(self.deps.vault.update(resolution.bucket_key(index).into(), add_increments)).await?;
        }
        Ok(())
    }

    /// Fills in the per-template counts by reading the sampled notifications. A message whose notification cannot be
    /// read is counted under `OTHER_GROUPS`.
    async fn count_by_template(&self, OutcomeTally { mut outcomes, pending_templates }: OutcomeTally) -> Outcomes {
        let mut ids_by_tenant: BTreeMap<&str, BTreeSet<NotificationId>> = BTreeMap::new();
        for (tenant, id) in pending_templates.values().flat_map(|pending| &pending.sample) {
            ids_by_tenant.entry(tenant).or_default().insert(*id);
        }
        let templates = self.find_templates(ids_by_tenant).await;
        for (outcome, pending) in &pending_templates {
            // Only a sample was read, so split the total count evenly among the sampled messages.
            let mut remaining_count = pending.count;
            for (index, (_, id)) in pending.sample.iter().enumerate() {
                let share = remaining_count / (pending.sample.len() - index) as u64;
                remaining_count -= share;
                let template = templates.get(id).map_or(OTHER_GROUPS, String::as_str);
                outcomes.templates.update(template, |counts| counts.add(*outcome, share));
            }
        }
        outcomes
    }

    /// Returns the template name of each notification that can be read within [`LOOKUP_BUDGET`].
    async fn find_templates(
        &self,
        ids_by_tenant: BTreeMap<&str, BTreeSet<NotificationId>>,
    ) -> BTreeMap<NotificationId, String> {
        let (mut templates, deadline) = (BTreeMap::new(), self.deps.clock.monotonic() + LOOKUP_BUDGET);
        for (tenant, ids) in ids_by_tenant {
            // A delivery does not record its environment, so try each.
            for environment in self.deps.node_services.environments() {
                let owner = Owner { tenant: tenant.to_owned(), environment };
                let Ok(owner) = crate::with_timeout(owner.current(&self.deps.vault)).await else { continue };
                let query = SearchQuery::for_owner(owner);
                let unresolved_ids = Vec::from_iter(ids.iter().copied().filter(|id| !templates.contains_key(id)));
                for page_ids in unresolved_ids.chunks(query.limit.into()) {
                    if self.deps.clock.monotonic() >= deadline {
                        return templates;
                    }
                    let search =
                        self.deps.deliveries.search(SearchQuery { ids: Some(page_ids.to_vec()), ..query.clone() });
                    for record in with_timeout(search).await.unwrap_or_default().records {
                        let template = record.notification.template.map(|template| template.name);
                        templates.insert(record.notification.id, template.unwrap_or_else(|| NO_TEMPLATE.to_owned()));
                    }
                }
            }
        }
        templates
    }

    /// Returns the series of the range that ends now. Reads one document per bucket and no records.
    pub async fn outcome_report(&self, range: TimeRange) -> Result<OutcomeReport> {
        let first_index = self.deps.clock.now().0 / range.step_ms + 1 - range.steps;
        let keys = Vec::from_iter((first_index..first_index + range.steps).map(|index| range.bucket_key(index)));
        let mut buckets: Vec<Outcomes> = Vec::new();
        for page_keys in keys.chunks(MAX_BATCH_ITEMS) {
            let page = self.deps.vault.get_all::<OutcomeBucket>(page_keys.to_vec()).await?;
            buckets.extend(page.into_iter().map(|stored| stored.map(|bucket| bucket.outcomes).unwrap_or_default()));
        }
        let channels = Vec::from_iter(buckets.iter().map(|bucket| &bucket.channels));
        Ok(OutcomeReport {
            from: UnixMs(first_index * range.step_ms),
            step_ms: range.step_ms,
            all: Series::new("all", &channels, |_| true),
            channels: Series::by_group(&channels),
            providers: Series::by_group(&Vec::from_iter(buckets.iter().map(|bucket| &bucket.providers))),
            templates: Series::by_group(&Vec::from_iter(buckets.iter().map(|bucket| &bucket.templates))),
        })
    }
}
