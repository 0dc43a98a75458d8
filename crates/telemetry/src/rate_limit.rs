//! Gauges for the providers' send rate limits and this node's share of each.

use std::sync::atomic::AtomicU64;

use belfry_domain::Pace;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::labels::Label;

type ProviderGauge = Family<[(&'static str, Label); 1], Gauge<f64, AtomicU64>>;

#[derive(Default)]
pub(super) struct RateLimitGauges {
    calls_per_second: ProviderGauge,
    share: ProviderGauge,
}

impl RateLimitGauges {
    pub fn register(&self, registry: &mut Registry) {
        let help = "A provider's send rate limit in calls per second, shared by all nodes";
        registry.register("pace_calls_per_second", help, self.calls_per_second.clone());
        registry.register(
            "rate_limit_share",
            "This node's share of a provider's rate limit, from 0 to 1",
            self.share.clone(),
        );
    }

    pub fn set(&self, provider: Label, pace: &Pace) {
        let per_second = f64::from(pace.rate()) / pace.per().as_secs_f64();
        self.calls_per_second.get_or_create(&[("provider", provider)]).set(per_second);
    }

    pub fn remove(&self, provider: Label) {
        let labels = [("provider", provider)];
        self.calls_per_second.remove(&labels);
        self.share.remove(&labels);
    }

    /// Sets this node's share of the provider's rate limit to `parts / total_parts`.
    pub fn set_share(&self, provider: Label, parts: u32, total_parts: u32) {
        self.share.get_or_create(&[("provider", provider)]).set(f64::from(parts) / f64::from(total_parts.max(1)));
    }
}
