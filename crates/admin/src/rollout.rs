//! Compares the nodes' configurations, by the fingerprints in their heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use belfry_core::store_format::StoreFormat;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use crate::heartbeat::Heartbeat;
use crate::{Admin, Result, STORE_TIMEOUT, lock};

/// A node with no heartbeat for this long is not compared.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(15);
/// Nodes that still differ this long after the last change are taken to differ on purpose.
const MAX_ROLLOUT_DURATION: Duration = Duration::from_secs(3_600);
/// How long work that began under the previous configuration may still be in progress.
const SETTLE_TIME: Duration = Duration::from_secs(5);
/// An older node that has stopped may only be restarting. Nodes look for one every minute.
pub(crate) const OLDER_NODE_GRACE_PERIOD: Duration = Duration::from_secs(300);

/// A short hash of each section of a configuration.
pub type ConfigFingerprint = BTreeMap<String, String>;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeConfiguration {
    pub sections: ConfigFingerprint,
    pub loaded_at: UnixMs,
}

/// Which older releases may be running.
#[derive(Default)]
pub(crate) struct OlderNodes {
    assumed_until: BTreeMap<StoreFormat, UnixMs>,
    /// The first and the last of this node's heartbeats since it was last silent.
    contact: Option<(UnixMs, UnixMs)>,
}

impl OlderNodes {
    fn in_contact_since(&self, now: UnixMs) -> UnixMs {
        self.contact.filter(|(_, last)| now.since(*last) <= SILENT_AFTER).map_or(now, |(first, _)| first)
    }

    pub fn record_own_heartbeat(&mut self, now: UnixMs) {
        self.contact = Some((self.in_contact_since(now), now));
    }

    /// Notes a node's stored heartbeat. After a store outage, a running node's heartbeat can have any age, so
    /// the node first gets time to store another.
    pub fn record_heartbeat(&mut self, format: StoreFormat, at: UnixMs, now: UnixMs) {
        let until = at.plus(OLDER_NODE_GRACE_PERIOD).max(self.in_contact_since(now).plus(SILENT_AFTER));
        let assumed_until = self.assumed_until.entry(format).or_insert(until);
        *assumed_until = until.max(*assumed_until);
    }

    pub fn oldest_format(&self, now: UnixMs) -> StoreFormat {
        self.assumed_until.iter().find(|(_, until)| now < **until).map_or(StoreFormat::CURRENT, |(format, _)| *format)
    }
}

/// Returns the running nodes' configurations. Releases before 0.3 report none.
fn running_configurations(heartbeats: &[Heartbeat], now: UnixMs) -> Vec<Option<&NodeConfiguration>> {
    let running = heartbeats.iter().filter(|heartbeat| now.since(heartbeat.at) <= SILENT_AFTER);
    running.map(|heartbeat| heartbeat.configuration.as_ref()).collect()
}

pub(crate) fn compare_nodes(heartbeats: &[Heartbeat], now: UnixMs) -> RolloutStatus {
    compare(&running_configurations(heartbeats, now), now)
}

fn compare(running: &[Option<&NodeConfiguration>], now: UnixMs) -> RolloutStatus {
    let nodes: Vec<_> = running.iter().flatten().collect();
    let Some(first) = nodes.first().filter(|_| running.len() > 1) else { return RolloutStatus::default() };
    let differing = first
        .sections
        .iter()
        .filter(|(name, hash)| nodes.iter().any(|node| node.sections.get(*name).is_some_and(|other| other != *hash)));
    let differing_sections: Vec<String> = differing.map(|(name, _)| name.clone()).collect();
    let all_agree = differing_sections.is_empty() && nodes.len() == running.len();
    let period = if all_agree { SETTLE_TIME } else { MAX_ROLLOUT_DURATION };
    RolloutStatus { differing_sections, is_in_progress: nodes.iter().any(|node| now.since(node.loaded_at) < period) }
}

#[async_trait]
impl RolloutMonitor for Admin {
    async fn rollout_status(&self) -> Result<RolloutStatus> {
        if !self.deps.store.is_shared {
            return Ok(RolloutStatus::default());
        }
        Ok(compare_nodes(
            &with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.load_heartbeats()).await?,
            self.deps.clock.now(),
        ))
    }

    fn oldest_node_format(&self) -> StoreFormat {
        lock(&self.heartbeat_state).older_nodes.oldest_format(self.deps.clock.now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_node_is_gone_only_after_it_has_had_time_to_reconnect() {
        let mut nodes = OlderNodes::default();
        // The store is down before 60 s, and between 80 s and 900 s.
        for (seconds, is_running) in [(60, true), (70, true), (80, true), (900, true), (910, true), (915, false)] {
            let now = UnixMs(seconds * 1_000);
            nodes.record_heartbeat(StoreFormat::V0_2, UnixMs(0), now);
            nodes.record_heartbeat(StoreFormat::V0_3, now, now);
            let expected = if is_running { StoreFormat::V0_2 } else { StoreFormat::V0_3 };
            assert_eq!(nodes.oldest_format(now), expected, "after {seconds} s");
            nodes.record_own_heartbeat(now);
        }
    }

    #[test]
    fn a_rollout_lasts_until_the_nodes_agree_or_an_hour_has_passed() {
        let [old, new] = ["old", "new"].map(|hash| NodeConfiguration {
            sections: [("classes".to_owned(), hash.to_owned())].into(),
            loaded_at: UnixMs(0),
        });
        for (other, seconds, expected) in [(&old, 3_599, true), (&old, 3_600, false), (&new, 4, true), (&new, 5, false)]
        {
            assert_eq!(
                compare(&[Some(&new), Some(other)], UnixMs(seconds * 1_000)).is_in_progress,
                expected,
                "after {seconds} s"
            );
        }
        assert!(compare(&[Some(&new), None], UnixMs(60_000)).is_in_progress);
        assert_eq!(compare(&[Some(&new)], UnixMs(0)), RolloutStatus::default());
    }
}
