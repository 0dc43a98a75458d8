//! The installation overview. It is read from the store at most once a second, regardless of the number of viewers, and
//! the cached copy is served while the store is unavailable.

use std::time::Duration;

use belfry_core::observe::counters::Counters;
use belfry_core::policy::overrides::ProviderOverrides;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{LaneDepth, QueueDepths};
use belfry_core::timeout::with_store_timeout;
use belfry_domain::UnixMs;
use serde::Serialize;

use crate::heartbeat::Heartbeat;
use crate::rollout::compare_nodes;
use crate::{Admin, Result, STORE_TIMEOUT, lock};

#[derive(Clone, Default, Serialize)]
pub struct Overview {
    #[serde(skip)]
    cached_until: MonotonicTime,
    /// When the overview was last read successfully from the store.
    read_at: Option<UnixMs>,
    #[serde(rename = "away")]
    store_error: Option<String>,
    /// Why the store rejects some or all writes.
    #[serde(rename = "unfit")]
    write_problems: Vec<String>,
    #[serde(rename = "findings")]
    store_findings: Vec<String>,
    lanes: Vec<LaneOverview>,
    #[serde(rename = "unknown")]
    unknown_count: u64,
    #[serde(rename = "parked")]
    parked_count: u64,
    restored_at: Option<UnixMs>,
    #[serde(rename = "held_back")]
    on_hold_count: u64,
    /// The counters of the last 15 minutes.
    #[serde(rename = "recent")]
    recent_counters: Counters,
    nodes: Vec<Heartbeat>,
    /// The sections of the configuration that are not the same on every running node.
    differing_sections: Vec<String>,
    #[serde(rename = "orders")]
    overrides: ProviderOverrides,
}

#[derive(Clone, Serialize)]
struct LaneOverview {
    provider: String,
    priority: &'static str,
    #[serde(rename = "due")]
    due_count: u64,
    #[serde(rename = "waiting")]
    waiting_count: u64,
    #[serde(rename = "sending")]
    sending_count: u64,
    #[serde(rename = "oldest_due")]
    oldest_due_at: Option<UnixMs>,
}

impl Admin {
    pub async fn overview(&self) -> Overview {
        let mut cached_overview = self.overview.lock().await;
        if self.deps.clock.monotonic() >= cached_overview.cached_until {
            match with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.read_overview()).await {
                Ok(fresh_overview) => *cached_overview = fresh_overview,
                Err(error) => cached_overview.store_error = Some(error.to_string()),
            }
            cached_overview.cached_until = self.deps.clock.monotonic() + Duration::from_secs(1);
        }
        cached_overview.nodes.retain(|heartbeat| heartbeat.node != self.deps.node);
        cached_overview.nodes.extend(lock(&self.heartbeat_state).heartbeat.clone());
        cached_overview.differing_sections =
            compare_nodes(&cached_overview.nodes, self.deps.clock.now()).differing_sections;
        cached_overview.clone()
    }

    async fn read_overview(&self) -> Result<Overview> {
        let QueueDepths { lanes, unknown_count, parked_count, restored_at, on_hold_count, .. } =
            self.deps.deliveries.queue_depths().await?;
        let to_lane_overview = |LaneDepth { lane, due, waiting, sending, oldest_due_at }| LaneOverview {
            provider: lane.provider,
            priority: lane.priority.name(),
            due_count: due,
            waiting_count: waiting,
            sending_count: sending,
            oldest_due_at,
        };
        let mut recent_counters = Counters::default();
        self.history(15).await?.buckets.iter().for_each(|bucket| recent_counters.add_all(bucket));
        Ok(Overview {
            cached_until: MonotonicTime::ZERO,
            read_at: Some(self.deps.clock.now()),
            store_error: None,
            write_problems: self.deps.deliveries.probe().await.unwrap_or_else(|error| vec![error.to_string()]),
            store_findings: self.deps.node_services.store_findings().await?,
            lanes: lanes.into_iter().map(to_lane_overview).collect(),
            unknown_count,
            parked_count,
            restored_at,
            on_hold_count,
            recent_counters,
            nodes: self.load_heartbeats().await?,
            differing_sections: Vec::new(),
            overrides: ProviderOverrides::load(&self.deps.vault).await?,
        })
    }
}
