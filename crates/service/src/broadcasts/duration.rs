//! Estimates how long rows take to send, from the limits of the providers that a sample of them uses.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::StoreError;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::{ChannelKind, Delivery, State, UnixMs};

use super::BroadcastService;

/// A provider's limit is reported only if the remaining rows need longer than this, or than a quarter of the expiry.
const MIN_REPORTED_DURATION: Duration = Duration::from_secs(60);

/// A provider's speed is not known in advance, so [`ConnectionLimit`] assumes this. The API's description states it.
const ASSUMED_CALL_DURATION: Duration = Duration::from_millis(100);

/// The provider whose `connections` limit a broadcast most.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionLimit {
    pub provider: String,
    /// The calls that one node makes at a time for the broadcast's class.
    pub concurrent_calls: u16,
    /// How long one node needs for the sample's calls.
    pub duration: Duration,
}

/// How long rows take at least, because of a rate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendingTime {
    pub duration: Duration,
    /// The provider whose rate limit decides the duration; `None` if the broadcast's own rate does.
    pub provider: Option<String>,
    /// Whether that limit will rise, so that the speed so far says little about the rest.
    pub is_warming_up: bool,
}

/// The number of calls that a sample of rows needs from each provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ProviderCalls(BTreeMap<String, u64>);

impl ProviderCalls {
    pub fn add(&mut self, deliveries: &[Delivery]) {
        for delivery in deliveries.iter().filter(|delivery| delivery.state != State::Suppressed) {
            *self.0.entry(delivery.lane.provider.clone()).or_default() += 1;
        }
    }

    /// Returns `None` if the sample goes only to the outbox or the inbox, which have no connections.
    pub fn connection_limit(&self, policy: &Policy, class: &str) -> Option<ConnectionLimit> {
        let priority = policy.classes.get(class)?.priority;
        let inbox_routes = policy.routes.get(&ChannelKind::Inbox).map_or(&[][..], Vec::as_slice);
        let is_local = |name: &str| {
            name == OUTBOX_PROVIDER
                || policy.outbox_names.contains(name)
                || inbox_routes.iter().any(|route| route.provider == name)
        };
        let limits = self.0.iter().filter(|(name, _)| !is_local(name)).filter_map(|(name, calls)| {
            let concurrency = policy.providers.get(name)?.concurrency;
            let concurrent_calls = priority.share_of(concurrency).min(concurrency);
            let duration = scale(ASSUMED_CALL_DURATION, *calls, concurrent_calls.into());
            Some(ConnectionLimit { provider: name.clone(), concurrent_calls, duration })
        });
        limits.max_by_key(|limit| limit.duration)
    }

    /// Returns the time for `row_count` rows like the `sample_size` rows of the sample, or `None` if no rate applies.
    pub fn sending_time(
        &self,
        policy: &Policy,
        broadcast: &Broadcast,
        sample_size: u64,
        row_count: u64,
        now: UnixMs,
    ) -> Option<SendingTime> {
        let start = broadcast.plan.starts_at.map_or(now, |at| at.max(now));
        let by_provider = self.0.iter().filter_map(|(name, calls)| {
            let plan = policy.providers.get(name)?.pace.as_ref()?;
            Some(SendingTime {
                duration: plan.duration_of((calls * row_count).checked_div(sample_size)?, start),
                provider: Some(name.clone()),
                is_warming_up: plan.pace_at(start).warm_up_day.is_some(),
            })
        });
        let by_own_rate = broadcast.plan.rate.map(|rate| SendingTime {
            duration: scale(rate.per(), row_count, rate.rows().into()),
            provider: None,
            is_warming_up: false,
        });
        by_provider.chain(by_own_rate).max_by_key(|time| time.duration)
    }
}

pub(super) fn scale(duration: Duration, numerator: u64, denominator: u64) -> Duration {
    let millis = duration.as_millis() * u128::from(numerator) / u128::from(denominator.max(1));
    Duration::from_millis(millis.try_into().unwrap_or(u64::MAX))
}

impl BroadcastService {
    /// Returns the time for the remaining rows of a running broadcast, if a provider's rate limit makes it long.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn time_at_rate_limit(&self, broadcast: &Broadcast) -> Result<Option<SendingTime>, StoreError> {
        let policy = (self.platform.policy)();
        let now = self.now();
        if !broadcast.is_due(now) || policy.providers.values().all(|provider| provider.pace.is_none()) {
            return Ok(None);
        }
        let query = self.notifications_query(broadcast).await?;
        let latest = self.deliveries.without_history().search(query).await?.records;
        let mut calls = ProviderCalls::default();
        latest.iter().for_each(|record| calls.add(&record.deliveries));
        let expiry = policy.classes.get(&broadcast.class).map_or(Duration::MAX, |class| class.expiry);
        let time = calls.sending_time(&policy, broadcast, latest.len() as u64, broadcast.remaining_rows(), now);
        Ok(time.filter(|time| time.provider.is_some() && time.duration > MIN_REPORTED_DURATION.min(expiry / 4)))
    }
}
