//! Estimates the size of the record store: workflow triggers, runs and inbox messages. `docs/sizing.md` has the sizes.

use std::any::Any;
use std::time::Duration;

use belfry_admin::history::AcceptRates;
use belfry_providers::inbox::InboxConfig;

use super::host::format_size;
use crate::config::Config;

/// Size of a trigger, excluding its runs.
const BYTES_PER_TRIGGER: f64 = 1_800.0;
const BYTES_PER_RUN: f64 = 450.0;
const BYTES_PER_INBOX_MESSAGE: f64 = 1_000.0;

/// The steady flow of one kind of record.
struct Flow {
    name: &'static str,
    per_second: f64,
    bytes: f64,
    lifetime: Duration,
}

#[derive(Default)]
pub struct RecordLoad {
    flows: Vec<Flow>,
    is_in_postgres: bool,
}

impl RecordLoad {
    pub fn new(config: &Config, rates: &AcceptRates, lifetime: Duration) -> Self {
        let mut flows = vec![
            Flow { name: "workflow triggers", per_second: rates.workflow_triggers, bytes: BYTES_PER_TRIGGER, lifetime },
            Flow { name: "runs", per_second: rates.workflow_runs, bytes: BYTES_PER_RUN, lifetime },
        ];
        flows.extend(rates.sends.iter().filter_map(|(provider, &per_second)| {
            let settings: &dyn Any = &*config.providers.get(provider)?.settings;
            let lifetime = settings.downcast_ref::<InboxConfig>()?.retention.0;
            Some(Flow { name: "inbox messages", per_second, bytes: BYTES_PER_INBOX_MESSAGE, lifetime })
        }));
        flows.retain(|flow| flow.per_second > 0.0);
        Self { flows, is_in_postgres: config.history.records }
    }

    pub(super) const fn is_idle(&self) -> bool {
        self.flows.is_empty()
    }

    fn flows_in_redis(&self) -> impl Iterator<Item = &Flow> {
        self.flows.iter().filter(|_| !self.is_in_postgres)
    }

    pub(super) fn redis_bytes_per_second(&self) -> f64 {
        self.flows_in_redis().map(|flow| flow.per_second * flow.bytes).sum()
    }

    /// An upper bound, because the number of inboxes, and so how soon they are full, is not known.
    pub(super) fn steady_state_redis_bytes(&self) -> f64 {
        self.flows_in_redis().map(|flow| flow.per_second * flow.bytes * flow.lifetime.as_secs_f64()).sum()
    }

    /// Returns a sentence that follows the one with Redis's total.
    pub(super) fn describe(&self) -> String {
        let rates: Vec<_> =
            self.flows.iter().map(|flow| format!("{:.0} {}", flow.per_second * 86_400.0, flow.name)).collect();
        let rates = rates.join(", ");
        if self.is_in_postgres {
            return format!("Workflows and inboxes ({rates} a day) are in Postgres.");
        }
        let size = format_size(self.steady_state_redis_bytes() as u64);
        format!(
            "Workflows and inboxes ({rates} a day) take up to {size} of that; history.records moves them to Postgres."
        )
    }
}
