//! The overview's time series: message outcomes and latency by channel, provider and template, summed over all nodes.

use std::collections::BTreeMap;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::outcomes::{OTHER_GROUPS, OUTCOMES, OutcomeCounts, OutcomeGroups, Outcomes};
use belfry_domain::UnixMs;
use belfry_domain::funnel::Stage;
use serde::{Deserialize, Serialize};

use super::TimeRange;
use super::buckets::{self, Bucket};
use crate::{Admin, Result, document_key};

/// Maximum number of named series per dimension in a report.
const MAX_SERIES: usize = 20;

/// The counts of all environments together, as version 0.2 stores them. They are shown as live traffic.
#[derive(Serialize, Deserialize)]
struct LegacyBucket {
    outcomes: Outcomes,
    expires_at: UnixMs,
}

impl Document for LegacyBucket {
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
    counts: BTreeMap<Stage, Vec<u64>>,
    p50_ms: Vec<Option<u64>>,
    p95_ms: Vec<Option<u64>>,
}

#[derive(Serialize)]
struct Totals {
    #[serde(flatten)]
    counts: BTreeMap<Stage, u64>,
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
                counts: OUTCOMES.map(|outcome| (outcome, total.count(outcome))).into(),
                p50_ms: total.latency_percentile(50),
                p95_ms: total.latency_percentile(95),
                p99_ms: total.latency_percentile(99),
            },
            counts: OUTCOMES.map(|outcome| (outcome, counts_of(outcome))).into(),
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
    /// Returns an environment's series for the range that ends now. Reads no records.
    pub async fn outcome_report(&self, environment: &str, range: TimeRange) -> Result<OutcomeReport> {
        let vault = &self.deps.vault;
        let indexes = range.indexes(self.deps.clock.now());
        let keys = indexes.clone().map(|index| range.overview_key(environment, index)).collect();
        let mut buckets = buckets::read(vault, keys, |bucket: Bucket<Outcomes>| bucket.counts).await?;
        for Outcomes { channels, providers, templates, .. } in &mut buckets {
            let groups = [channels, providers, templates].into_iter().flat_map(|groups| groups.0.values_mut());
            groups.for_each(OutcomeCounts::correct_delivered);
        }
        if environment == "live" {
            let keys = indexes.clone().map(|index| document_key("outcomes", &range.bucket_name(index))).collect();
            let legacy = buckets::read(vault, keys, |bucket: LegacyBucket| bucket.outcomes).await?;
            for (bucket, legacy) in buckets.iter_mut().zip(legacy).filter(|(_, legacy)| !legacy.channels.0.is_empty()) {
                bucket.add_all(&legacy);
            }
        }
        let channels = Vec::from_iter(buckets.iter().map(|bucket| &bucket.channels));
        Ok(OutcomeReport {
            from: UnixMs(indexes.start * range.step_ms),
            step_ms: range.step_ms,
            all: Series::new("all", &channels, |_| true),
            channels: Series::by_group(&channels),
            providers: Series::by_group(&Vec::from_iter(buckets.iter().map(|bucket| &bucket.providers))),
            templates: Series::by_group(&Vec::from_iter(buckets.iter().map(|bucket| &bucket.templates))),
        })
    }
}
