//! Raises the format of a Redis store, on which nodes of an older release may be running.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::heartbeat::find_older_nodes;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{TelemetryEvent, TelemetrySink as _, UpgradeEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::store_format::{StoreFormat, UNFINISHED};
use belfry_store_redis::RedisStore;

use super::Stores;
use super::frontend::StartupMonitor;

/// The first release whose nodes can be stopped from outside without doubling a message.
const OLDEST_HANDED_OVER: StoreFormat = StoreFormat::V0_8;
/// How often the pause of claims is renewed, and the calls in flight are looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Claims are listed by the end of their lease, so this many expired ones could hide a call in flight.
const MAX_LISTED_CLAIMS: u32 = 1_024;

pub(super) struct HandOver<'a> {
    pub stores: &'a Stores,
    pub redis: &'a Arc<RedisStore>,
    pub vault: &'a Vault,
    pub monitor: &'a StartupMonitor,
    /// How long running nodes get to finish their calls. With `None`, this node waits until they have been stopped.
    pub grace_period: Option<Duration>,
}

impl HandOver<'_> {
    /// Returns once no older node can accept or send. Safe to repeat, to kill at any point, and to run on several nodes.
    pub async fn stop_older_nodes(&self) -> Result<(), StoreError> {
        while !self.has_marker().await? {
            if let Some(reason) = self.find_obstacle().await? {
                self.wait(reason).await;
            } else if !self.has_marker().await? {
                self.stores.installation.set_marker(StoreFormat::MARKER, Some(UNFINISHED.into())).await?;
                self.report(UpgradeEvent::MarkerSet);
            }
        }
        if StoreFormat::is_raised(&self.stores.installation.get_markers().await?) {
            return Ok(());
        }
        self.redis.fence_older_nodes().await
    }

    async fn has_marker(&self) -> Result<bool, StoreError> {
        Ok(self.stores.installation.get_markers().await?.contains_key(&StoreFormat::MARKER))
    }

    /// Returns why the marker must not be set. Otherwise, any running nodes have had their time to finish their calls.
    async fn find_obstacle(&self) -> Result<Option<String>, StoreError> {
        // The raise needs every shard, so pause nobody while it could not finish.
        self.redis.ensure_every_shard_is_writable().await?;
        let nodes = find_older_nodes(self.vault, StoreFormat::CURRENT, self.stores.clock.now()).await?;
        let Some(oldest) = nodes.first() else {
            let reason =
                "a node is running whose heartbeat this one cannot read; stop it, or check encryption.keys_file";
            return Ok(self.redis.has_nodes().await?.then(|| reason.to_owned()));
        };
        let remedy = match self.grace_period {
            _ if oldest.format < OLDEST_HANDED_OVER => "stop every such node",
            None => "stop every such node, or start this one with --hand-over",
            Some(grace_period) => {
                self.report(UpgradeEvent::HandOverStarted { node_count: nodes.len() });
                return self.wait_for_calls(grace_period).await.map(|()| None);
            }
        };
        Ok(Some(format!("{} runs an older release; {remedy} (see docs/upgrades.md)", oldest.description)))
    }

    /// The older nodes go on accepting meanwhile, and send again within seconds if this node dies.
    async fn wait_for_calls(&self, grace_period: Duration) -> Result<(), StoreError> {
        self.monitor.record_wait("the older nodes are finishing their calls");
        let clock = &self.stores.clock;
        let deadline = clock.monotonic() + grace_period;
        // Once another node has set the marker, the calls in flight are its own.
        while !self.has_marker().await? {
            self.redis.pause_claims().await?;
            let claims = self.redis.list_active_claims(MAX_LISTED_CLAIMS).await?;
            if claims.len() < MAX_LISTED_CLAIMS as usize && claims.iter().all(|claim| claim.is_expired) {
                break;
            }
            if clock.monotonic() >= deadline {
                self.report(UpgradeEvent::HandOverTimedOut);
                break;
            }
            clock.sleep_until(clock.monotonic() + POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn wait(&self, reason: String) {
        if self.monitor.record_wait(&reason) {
            self.report(UpgradeEvent::Waiting { reason });
        }
        self.stores.sleep_before_retry().await;
    }

    fn report(&self, event: UpgradeEvent) {
        self.monitor.record(&TelemetryEvent::Upgrade(event));
    }
}
