//! Compares the nodes' configurations, by the fingerprints in their heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use belfry_core::timeout::with_store_timeout;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use crate::heartbeat::Heartbeat;
use crate::{Admin, Result, STORE_TIMEOUT};

/// A node with no heartbeat for this long is not compared.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(15);
/// Nodes that still differ this long after the last change are taken to differ on purpose.
const MAX_ROLLOUT_DURATION: Duration = Duration::from_secs(3_600);
/// How long work that began under the previous configuration may still be in progress.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// A short hash of each section of a configuration.
pub type ConfigFingerprint = BTreeMap<String, String>;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeConfiguration {
    pub sections: ConfigFingerprint,
    pub loaded_at: UnixMs,
}

/// Returns the running nodes' configurations. A node that is starting may not have reported one yet.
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
}

#[cfg(test)]
mod tests {
    use super::*;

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
