//! Decides, once a second, how many replicas a write waits for.
//!
//! Any replica that was in sync can be promoted, so a write waits for all of them. One that stops confirming writes is
//! given up only if a majority of the observers, which are the sentinels or the Cluster's primaries, cannot reach it.
//! Asking whether they reach the primary would not do: a replica that is cut off from the primary alone is promoted
//! when that primary crashes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::errors::RedisErrorKind;
use super::node::RedisNode;
use super::replicas::Requirement;
use super::settings::{Address, Topology};
use super::topology::ServerMap;
use super::{cluster, sentinel};

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_millis(1_200);
/// A replica reports its offset every second. `INFO` gives the age of that report in whole seconds.
const MAX_LAG_SECONDS: u64 = 2;
/// An observer that has had no answer from a replica for this long cannot reach it.
pub(super) const MAX_SILENCE_MS: i64 = 2_500;

/// What one observer says about one replica of the primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sighting {
    pub address: Address,
    pub is_reachable: bool,
    /// Whether it has been in sync, and its settings let it take over.
    pub can_be_promoted: bool,
}

/// The answers of the observers that still regard the server as a primary.
#[derive(Debug, Default)]
pub(super) struct Reports {
    /// Includes the observers that did not answer.
    pub observer_count: usize,
    pub answer_count: usize,
    pub sightings: Vec<Sighting>,
}

impl Reports {
    pub(super) const fn is_majority(&self, count: usize) -> bool {
        count > self.observer_count / 2
    }

    /// Returns how many confirmations prove that every replica that could be promoted has a write.
    fn required_count(&self, view: &PrimaryView) -> usize {
        let listed: BTreeSet<&Address> = self.sightings.iter().map(|sighting| &sighting.address).collect();
        let is_candidate = |address: &Address| {
            let sightings = || self.sightings.iter().filter(|sighting| sighting.address == *address);
            sightings().any(|sighting| sighting.can_be_promoted)
                && !self.is_majority(sightings().filter(|sighting| !sighting.is_reachable).count())
        };
        let candidate_count = listed.iter().filter(|address| is_candidate(address)).count();
        // Behind address translation, the primary knows its replicas under addresses that no observer lists.
        let is_exempt = |address: &&Address| is_candidate(address) || !listed.contains(address);
        let syncing_count = view.syncing.iter().filter(is_exempt).count();
        // `WAIT` only counts, so a replica that is no candidate would confirm a write in place of one that is.
        let stand_in_count = view.confirming.iter().filter(|address| !is_exempt(address)).count();
        (candidate_count.saturating_sub(syncing_count) + stand_in_count).max(view.confirming.len())
    }
}

/// The primary's reply to `INFO replication`.
#[derive(Debug, Default, PartialEq, Eq)]
struct PrimaryView {
    offset: u64,
    confirming: Vec<Address>,
    /// How many of `confirming` have everything from before the previous survey.
    caught_up_count: usize,
    /// The replicas that are receiving or loading a snapshot.
    syncing: Vec<Address>,
}

impl PrimaryView {
    fn parse(info: &str, previous_offset: u64) -> Self {
        let mut view = Self::default();
        for (name, value) in info.lines().filter_map(|line| line.split_once(':')) {
            if name == "master_repl_offset" {
                view.offset = value.parse().unwrap_or(0);
            } else if name.starts_with("slave") {
                view.add_replica(value, previous_offset);
            }
        }
        view
    }

    /// Reads a value such as `ip=10.0.0.2,port=6379,state=online,offset=98,lag=0`, and ignores any other.
    fn add_replica(&mut self, value: &str, previous_offset: u64) -> Option<()> {
        let field = |name: &str| value.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        let address = Address { host: field("ip")?.to_owned(), port: field("port")?.parse().ok()? };
        let offset: u64 = field("offset")?.parse().ok()?;
        let lag: u64 = field("lag")?.parse().ok()?;
        // A replica is already online while it loads the snapshot, but has no offset until then.
        if field("state")? != "online" || (offset == 0 && previous_offset > 0) {
            self.syncing.push(address);
        } else if lag <= MAX_LAG_SECONDS {
            self.confirming.push(address);
            self.caught_up_count += usize::from(offset >= previous_offset);
        }
        Some(())
    }
}

impl ServerMap {
    /// Surveys every primary, for as long as the client exists.
    pub(super) async fn watch_replicas(self: Arc<Self>) {
        let mut round_start = Instant::now();
        loop {
            sleep_until(round_start + INTERVAL).await;
            round_start = Instant::now();
            let nodes = self.snapshot().nodes;
            let surveys = nodes.iter().map(async |node| {
                let _guard = node.server.replicas.survey_lock.lock().await;
                // A primary that does not answer keeps its requirement.
                self.survey(node, Instant::now() + TIMEOUT).await.ok()
            });
            join_all(surveys).await;
        }
    }

    /// Surveys a primary that this node has not used before. A durable call must not start earlier.
    ///
    /// # Errors
    /// The primary is unavailable, or no observer regards it as one.
    pub(super) async fn ensure_surveyed(&self, node: &RedisNode, deadline: Instant) -> Result<(), RedisErrorKind> {
        let replicas = &node.server.replicas;
        if !self.settings.follows_replicas() || replicas.requirement().is_some() {
            return Ok(());
        }
        let _guard = timeout_at(deadline, replicas.survey_lock.lock()).await.map_err(|_| RedisErrorKind::Timeout)?;
        if replicas.requirement().is_some() { Ok(()) } else { Box::pin(self.survey(node, deadline)).await }
    }

    async fn survey(&self, node: &RedisNode, deadline: Instant) -> Result<(), RedisErrorKind> {
        let requirement = match self.find_requirement(node, deadline).await {
            Err(error) if error.is_refusal() => Requirement { refusal: Some(error), ..Requirement::default() },
            result => result?,
        };
        node.server.replicas.set_requirement(requirement);
        Ok(())
    }

    async fn find_requirement(&self, node: &RedisNode, deadline: Instant) -> Result<Requirement, RedisErrorKind> {
        let previous = node.server.replicas.requirement();
        let info = node.query(redis::cmd("INFO").arg("replication").to_owned(), deadline).await?;
        let info: String = redis::from_redis_value(info).unwrap_or_default();
        let view = PrimaryView::parse(&info, previous.as_ref().map_or(0, |previous| previous.offset));
        // After a refusal, nothing is known about the replicas that have left.
        let previous_count =
            previous.filter(|previous| previous.refusal.is_none()).map(|previous| usize::from(previous.count));
        let count = match previous_count {
            Some(count) if count <= view.confirming.len() => count.max(view.caught_up_count),
            _ => match self.ask_observers(node, deadline).await? {
                None => view.confirming.len(),
                Some(reports) if reports.answer_count == 0 => return Err(RedisErrorKind::NotPrimary),
                Some(reports) if reports.is_majority(reports.answer_count) => reports.required_count(&view),
                Some(reports) => reports.required_count(&view).max(previous_count.unwrap_or(0)),
            },
        };
        if count > 0 && (previous_count.unwrap_or(0) == 0 || node.server.replicas.is_failing()) {
            // Finds out whether the command is allowed.
            node.query(redis::cmd("WAIT").arg(0).arg(1).to_owned(), deadline).await?;
        }
        Ok(Requirement { count: count.try_into().unwrap_or(u8::MAX), offset: view.offset, refusal: None })
    }

    /// Returns `None` for a single address, which has no observers.
    async fn ask_observers(&self, node: &RedisNode, deadline: Instant) -> Result<Option<Reports>, RedisErrorKind> {
        Ok(match &self.settings.target.topology {
            Topology::Single(_) => None,
            Topology::Sentinel { sentinels, primary_name } => {
                Some(sentinel::report_replicas(&node.server, sentinels, primary_name, deadline).await?)
            }
            Topology::Cluster(_) => Some(cluster::report_replicas(self, node, deadline).await?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(port: u16) -> Address {
        Address { host: "10.0.0.2".into(), port }
    }

    /// Replicas 1 and 2 can be promoted. `unreachable` says how many of three observers cannot reach each.
    fn required_count(answer_count: usize, unreachable: [usize; 2], confirming: &[u16], syncing: &[u16]) -> usize {
        let sightings = (0..answer_count).flat_map(|observer| {
            (1..).zip(unreachable).map(move |(port, count)| Sighting {
                address: address(port),
                is_reachable: observer >= count,
                can_be_promoted: true,
            })
        });
        let addresses = |ports: &[u16]| ports.iter().copied().map(address).collect();
        let view =
            PrimaryView { confirming: addresses(confirming), syncing: addresses(syncing), ..PrimaryView::default() };
        Reports { observer_count: 3, answer_count, sightings: sightings.collect() }.required_count(&view)
    }

    #[test]
    fn only_a_majority_can_give_up_a_replica() {
        assert_eq!(required_count(2, [0, 2], &[1], &[]), 1, "it is dead");
        assert_eq!(required_count(1, [0, 1], &[1], &[]), 2, "this node is on the small side of a split");
        assert_eq!(required_count(3, [0, 0], &[1], &[]), 2, "it is cut off from the primary alone");
        assert_eq!(required_count(3, [2, 1], &[1], &[]), 2, "the other replica is on the small side");
        assert_eq!(required_count(3, [3, 3], &[], &[]), 0, "both are dead");
    }

    #[test]
    fn no_write_waits_for_a_snapshot_to_load() {
        assert_eq!(required_count(3, [0, 0], &[1], &[2]), 1);
        assert_eq!(required_count(3, [0, 0], &[11], &[12]), 1, "the addresses are translated");
        assert_eq!(required_count(3, [0, 0], &[11, 12], &[]), 2, "the addresses are translated");
    }

    #[test]
    fn a_primarys_replicas_are_sorted_by_their_progress() {
        let info = "role:master\r\nconnected_slaves:5\r\n\
            slave0:ip=10.0.0.2,port=1,state=online,offset=900,lag=0\r\n\
            slave1:ip=10.0.0.2,port=2,state=online,offset=100,lag=1\r\n\
            slave2:ip=10.0.0.2,port=3,state=online,offset=800,lag=3\r\n\
            slave3:ip=10.0.0.2,port=4,state=online,offset=0,lag=0\r\n\
            slave4:ip=10.0.0.2,port=5,state=wait_bgsave,offset=0,lag=0\r\n\
            master_repl_offset:950\r\n";
        let confirming = [1, 2].map(address).into();
        let syncing = [4, 5].map(address).into();
        assert_eq!(PrimaryView::parse(info, 800), PrimaryView { offset: 950, confirming, caught_up_count: 1, syncing });
    }
}
