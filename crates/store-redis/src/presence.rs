//! Tracks which nodes are alive and which node is each shard's preferred claimer, because two nodes polling the same
//! shard at once each find little work. Any node claims work that has stayed unclaimed for a while.

use std::sync::Weak;
use std::time::Duration;

use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DueUrgency;
use belfry_core::worker::WorkerContext;
use belfry_domain::clock_skew::{MAX_SKEW_MS, skew_from_majority};
use belfry_domain::{UnixMs, sha256};
use parking_lot::MutexGuard;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::replies;
use crate::store::{RedisStore, new_supervisor, signed_arg};

/// Interval between a node's heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A node that has sent no heartbeat for this long is considered dead.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(4);
/// A reply that takes longer than this is too stale for comparing clocks.
const MAX_CLOCK_SAMPLE_LATENCY: Duration = Duration::from_secs(2);

/// How long a delivery must have been due before nodes other than the shard's preferred node claim it.
pub(super) const WORK_STEALING_DELAY: Duration = Duration::from_secs(2);

/// What a node reports to the presence script. The discriminant is the script argument.
#[derive(Clone, Copy)]
enum PresenceAction {
    Leave = 0,
    Heartbeat = 1,
    ListOnly = 2,
    ClockOnly = 3,
}

/// Whether this node's clock can be trusted, based on a comparison with the other nodes' clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum NodeClockStatus {
    /// The node does not compare its clock with others.
    #[default]
    Standalone,
    /// No comparison has completed yet.
    NotCompared,
    InSync,
    /// The clock is this many milliseconds ahead of most other clocks (negative if behind).
    Skewed(i64),
}

/// The result of comparing this node's clock with the others.
#[derive(Debug, Default)]
pub(super) struct ClockComparison {
    status: NodeClockStatus,
    /// Milliseconds by which this node's clock was ahead of the store's at the last measurement.
    offset_ms: Option<i64>,
}

impl RedisStore {
    /// Joins the cluster under the name `node` until [`Self::leave`] is called. The node compares its clock with the
    /// other nodes' and, if `is_worker`, shares the shards with them. It accepts and claims nothing until its first
    /// heartbeat is answered.
    pub async fn join(&self, node: &str, is_worker: bool) {
        self.markers_at_join.get_or_init(|| self.known_markers.lock().clone());
        self.lock_clock_comparison().status = NodeClockStatus::NotCompared;
        let action = if is_worker { PresenceAction::Heartbeat } else { PresenceAction::ClockOnly };
        // A failed heartbeat is retried within a second.
        self.report_presence(node, action).await.ok();
        let heartbeat_supervisor = new_supervisor(&self.clock, &*self.health_listener);
        let node = node.to_owned();
        heartbeat_supervisor.spawn("redis heartbeat", self.weak_self.clone(), move |store, context| {
            heartbeat_loop(store, node.clone(), action, context)
        });
        *self.heartbeat_supervisor.lock() = Some(heartbeat_supervisor);
        // Unlike the heartbeat, this task keeps running while the node drains. After a server loses data, the other
        // nodes wait only a limited time for this node to detect the loss and restore its claims.
        self.supervisor.spawn("redis shard check", self.weak_self.clone(), monitor_claimed_shards);
    }

    /// Leaves the cluster, handing this node's preferred shards to the other nodes.
    ///
    /// # Errors
    /// [`belfry_core::ports::StoreError`]; the other nodes then notice the missing heartbeats.
    pub async fn leave(&self, node: &str) -> Result<()> {
        // Stop the heartbeat first. Otherwise the node would rejoin within a second, and the others would leave its
        // shards to it while it drains.
        *self.heartbeat_supervisor.lock() = None;
        self.report_presence(node, PresenceAction::Leave).await.map(drop)
    }

    /// Checks that a shard has lost no write that this node has seen, and recovers the shard if it has. Any shard
    /// script triggers this check. Returns whether the call succeeded.
    pub(super) async fn verify_shard(&self, shard: u16) -> bool {
        self.read_holds([shard]).await.iter().all(Result::is_ok)
    }

    /// Returns the names of the currently active worker nodes.
    ///
    /// # Errors
    /// [`belfry_core::ports::StoreError`]
    pub async fn list_nodes(&self) -> Result<Vec<String>> {
        self.report_presence("", PresenceAction::ListOnly).await
    }

    /// Whether a node with any role has sent a heartbeat in the last few seconds.
    ///
    /// # Errors
    /// [`belfry_core::ports::StoreError`]
    pub async fn has_nodes(&self) -> Result<bool> {
        // Listing the workers also deletes the clock reports of nodes that have stopped.
        let workers = self.list_nodes().await?;
        let script = &self.scripts.key_exists;
        let keys = vec![self.key_names.installation("clocks")];
        let call = ScriptCall { script, keys, args: Vec::new(), wait_for: WaitFor::Executed, generation: None };
        Ok(!workers.is_empty() || replies::parse_i64(&self.client.run(call).await?)? == 1)
    }

    /// Returns the worker nodes.
    async fn report_presence(&self, node: &str, action: PresenceAction) -> Result<Vec<String>> {
        let args = vec![
            self.time_arg(),
            node.as_bytes().to_vec(),
            signed_arg(HEARTBEAT_TIMEOUT.as_millis().try_into().unwrap_or(i64::MAX)),
            signed_arg(action as i64),
            self.lock_clock_comparison().offset_ms.map(signed_arg).unwrap_or_default(),
        ];
        let keys = vec![self.key_names.installation("nodes"), self.key_names.installation("clocks")];
        let sent_at = self.clock.monotonic();
        let reply = self
            .client
            .run(ScriptCall {
                script: self.scripts.presence.allowing_oom(!matches!(action, PresenceAction::ListOnly)),
                keys,
                args,
                wait_for: WaitFor::Executed,
                generation: None,
            })
            .await?;
        let [store_now, nodes, peer_offsets] = replies::into_array(reply)?;
        let store_now = UnixMs(replies::parse_i64(&store_now)?);
        self.observe_store_time(store_now);
        if matches!(action, PresenceAction::Heartbeat | PresenceAction::ClockOnly) {
            // A slow reply carries the time at which it was produced, not the current time.
            let is_fresh = self.clock.monotonic() <= sent_at + MAX_CLOCK_SAMPLE_LATENCY;
            let peer_offsets: Vec<i64> =
                replies::into_list(peer_offsets)?.iter().map(replies::parse_i64).collect::<Result<_>>()?;
            self.compare_clocks(is_fresh.then(|| self.clock.now().0.saturating_sub(store_now.0)), &peer_offsets);
        }
        replies::into_list(nodes)?.into_iter().map(replies::into_string).collect()
    }

    fn lock_clock_comparison(&self) -> MutexGuard<'_, ClockComparison> {
        self.clock_comparison.lock()
    }

    /// Updates the clock status by comparing this node's clock with its peers' and the store's. `offset_ms` is how far
    /// this node is ahead of the store's clock, or `None` if the sample was stale.
    fn compare_clocks(&self, offset_ms: Option<i64>, peer_offsets: &[i64]) {
        let mut comparison = self.lock_clock_comparison();
        let status = match offset_ms.map(|offset_ms| skew_from_majority(offset_ms, &[peer_offsets, &[0]].concat())) {
            Some(Some(skew_ms)) => NodeClockStatus::Skewed(skew_ms),
            Some(None) => NodeClockStatus::InSync,
            None if comparison.status == NodeClockStatus::NotCompared => NodeClockStatus::InSync,
            None => comparison.status,
        };
        if matches!(status, NodeClockStatus::Skewed(_)) {
            // Most clocks disagree with the time that this node has kept, so a step may have been a correction.
            self.clock.accept_step();
        }
        let previous_status = std::mem::replace(&mut comparison.status, status);
        comparison.offset_ms = offset_ms.or(comparison.offset_ms);
        drop(comparison);
        let skew_ms = |status| if let NodeClockStatus::Skewed(skew_ms) = status { Some(skew_ms) } else { None };
        if skew_ms(previous_status).is_some() != skew_ms(status).is_some() {
            self.health_listener.report(StoreHealthEvent::NodeClockSkewed { skew_ms: skew_ms(status) });
        }
        if previous_status == NodeClockStatus::NotCompared {
            self.due_signal.raise(DueUrgency::Ordinary);
        }
    }

    /// Checks that this node may rely on its own clock. A clock that is hours ahead would expire codes, send scheduled
    /// messages early and end pauses.
    ///
    /// # Errors
    /// The clock is skewed or has not been compared yet. Other nodes do the work meanwhile.
    pub fn ensure_clock_in_sync(&self) -> Result<()> {
        let reason = match self.lock_clock_comparison().status {
            NodeClockStatus::Standalone | NodeClockStatus::InSync => return Ok(()),
            NodeClockStatus::NotCompared => {
                "this node has not yet compared its clock with the other nodes' clocks".to_owned()
            }
            NodeClockStatus::Skewed(skew_ms) => {
                let (seconds, direction) =
                    (skew_ms.unsigned_abs() / 1000, if skew_ms > 0 { "ahead of" } else { "behind" });
                format!(
                    "this node's clock is {seconds} s {direction} most other clocks; the node does no work until \
                     its clock is corrected"
                )
            }
        };
        Err(StoreError::Unavailable(reason.into()))
    }
}

async fn heartbeat_loop(weak_store: Weak<RedisStore>, node: String, action: PresenceAction, context: WorkerContext) {
    loop {
        let Some(store) = weak_store.upgrade() else { return };
        // While the store is unavailable, every node keeps its current shards.
        let nodes = store.report_presence(&node, action).await;
        if let (Ok(nodes), PresenceAction::Heartbeat) = (nodes, action) {
            for (shard, shard_state) in (0..).zip(&store.shards) {
                if shard_state.set_preferred(preferred_node(shard, &nodes).is_none_or(|preferred| preferred == node)) {
                    store.wake_shard(shard);
                }
            }
        }
        drop(store);
        context.sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Polls every shard in which this node holds claims, so that data loss there is detected quickly.
async fn monitor_claimed_shards(weak_store: Weak<RedisStore>, context: WorkerContext) {
    loop {
        let Some(store) = weak_store.upgrade() else { return };
        let claimed_shards = (0..).zip(&store.shards).filter(|(_, shard_state)| shard_state.recent_writes.has_claims());
        // An unreachable shard is retried in the next round.
        futures::future::join_all(claimed_shards.map(|(shard, _)| store.verify_shard(shard))).await;
        drop(store);
        context.sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Picks a shard's preferred node by rendezvous hashing: all nodes agree, and only the shards of a joining or leaving
/// node move.
fn preferred_node(shard: u16, nodes: &[String]) -> Option<&str> {
    let weight = |node: &&str| sha256([shard.to_be_bytes().as_slice(), node.as_bytes()].concat());
    nodes.iter().map(String::as_str).max_by_key(weight)
}

/// Whether a clock difference of `skew_ms` milliseconds warrants an alert.
pub(super) const fn is_skewed(skew_ms: i64) -> bool {
    skew_ms.saturating_abs() > MAX_SKEW_MS
}

#[cfg(test)]
mod tests {
    use super::preferred_node;

    #[test]
    fn removing_a_node_reassigns_only_its_own_shards() {
        let nodes: Vec<String> = ["a", "b", "c"].map(str::to_owned).into();
        let before_removal: Vec<_> = (0..16).map(|shard| preferred_node(shard, &nodes).unwrap()).collect();
        let after_removal: Vec<_> = (0..16).map(|shard| preferred_node(shard, &nodes[..2]).unwrap()).collect();
        assert!(["a", "b", "c"].iter().all(|node| before_removal.contains(node)), "{before_removal:?}");
        for (before, after) in before_removal.iter().zip(&after_removal) {
            assert!(before == after || *before == "c", "{before} to {after}");
        }
        assert_eq!(preferred_node(0, &[]), None);
    }
}
