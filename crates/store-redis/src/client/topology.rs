//! Discovers which server serves which keys, and keeps that up to date.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::observe::log_throttle::LogThrottle;
use parking_lot::RwLock;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::dial::Dialer;
use super::errors::{RecoveryAction, RedisErrorKind};
use super::node::{RedisNode, ServerContext};
use super::replicas::ReplicaStatus;
use super::settings::{Address, RedisClientSettings, Topology};
use super::slot::{SLOT_COUNT, key_slot};

/// Interval between topology refreshes when no error triggers one.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum interval between refreshes, however many errors trigger them.
const MIN_REFRESH_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for one refresh, including all servers queried.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(1_200);

/// A snapshot of the known primaries.
#[derive(Clone, Default)]
pub struct Primaries {
    pub nodes: Vec<Arc<RedisNode>>,
    /// For a Cluster, each slot's index in `nodes`, or [`UNASSIGNED_SLOT`] if no server serves it.
    pub slots: Option<Arc<[u16]>>,
}

pub const UNASSIGNED_SLOT: u16 = u16::MAX;

impl Primaries {
    /// Returns the node that serves `key`.
    #[must_use]
    pub fn node_for_key(&self, key: &[u8]) -> Option<Arc<RedisNode>> {
        let index = match &self.slots {
            None => 0,
            Some(slots) => *slots.get(usize::from(key_slot(key)))?,
        };
        self.nodes.get(usize::from(index)).cloned()
    }

    /// Returns a hash tag that maps to the node at `index`. Outside a Cluster any tag does.
    #[must_use]
    pub fn hash_tag_for_node(&self, index: usize) -> Option<Vec<u8>> {
        let Some(slots) = &self.slots else { return Some(b"0".to_vec()) };
        let maps_to_node = |hash_tag: &String| usize::from(slots[usize::from(key_slot(hash_tag.as_bytes()))]) == index;
        // A node without slots has no tag. The search range suffices for a thousand nodes with few slots each.
        (0..1_000_000_u32)
            .map(|number| number.to_string())
            .take(usize::from(SLOT_COUNT) * 16)
            .find(maps_to_node)
            .map(String::into_bytes)
    }
}

pub struct ServerMap {
    pub settings: RedisClientSettings,
    dialer: Arc<Dialer>,
    current: RwLock<Primaries>,
    refresh_lock: Mutex<()>,
    refresh_needed: Notify,
    /// Incremented whenever any key is served by a different server than before.
    pub generation: Arc<AtomicU64>,
}

impl ServerMap {
    /// # Errors
    /// The CA file cannot be used; the error says why.
    pub fn new(settings: RedisClientSettings) -> Result<Self, String> {
        let dialer = Arc::new(Dialer::new(&settings.target, &settings.trust)?);
        let map = Self {
            settings,
            dialer,
            current: RwLock::default(),
            refresh_lock: Mutex::default(),
            refresh_needed: Notify::new(),
            generation: Arc::default(),
        };
        if let Topology::Single(address) = &map.settings.target.topology {
            map.set_primaries(Primaries { nodes: vec![map.new_node(address.clone())], slots: None });
        }
        Ok(map)
    }

    pub fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    pub fn new_node(&self, address: Address) -> Arc<RedisNode> {
        Arc::new(RedisNode::new(ServerContext {
            address,
            dialer: self.dialer.clone(),
            durability: self.settings.durability,
            topology: self.settings.target.topology.clone(),
            prefix: self.settings.prefix.clone(),
            generation: self.generation.clone(),
            server_id: parking_lot::Mutex::default(),
            uses_marker: false.into(),
            replicas: ReplicaStatus::default(),
        }))
    }

    #[must_use]
    pub fn snapshot(&self) -> Primaries {
        self.current.read().clone()
    }

    pub fn set_primaries(&self, primaries: Primaries) {
        let mut current = self.current.write();
        let is_known = |address: &Address| current.nodes.iter().any(|node| node.server.address == *address);
        if !current.nodes.is_empty() && !primaries.nodes.iter().all(|node| is_known(&node.server.address)) {
            // Increment before any call can reach the new server, whose data may be older.
            self.generation.fetch_add(1, Ordering::SeqCst);
        }
        *current = primaries;
    }

    pub fn primary_count(&self) -> usize {
        self.snapshot().nodes.len()
    }

    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::SeqCst)
    }

    /// Returns the node that serves `key`, refreshing the topology if none is known.
    ///
    /// # Errors
    /// [`RedisErrorKind::NoServer`] if the key's slot is unassigned or discovery finds no primary.
    pub async fn node_for_key(&self, key: &[u8], deadline: Instant) -> Result<Arc<RedisNode>, RedisErrorKind> {
        if let Some(node) = self.cached_node_for_key(key) {
            return Ok(node);
        }
        let _guard = timeout_at(deadline, self.refresh_lock.lock()).await.map_err(|_| RedisErrorKind::Timeout)?;
        if let Some(node) = self.cached_node_for_key(key) {
            return Ok(node);
        }
        self.refresh(deadline.min(Instant::now() + REFRESH_TIMEOUT)).await?;
        self.cached_node_for_key(key).ok_or(RedisErrorKind::NoServer)
    }

    fn cached_node_for_key(&self, key: &[u8]) -> Option<Arc<RedisNode>> {
        self.current.read().node_for_key(key)
    }

    /// Returns all primaries, refreshing the topology if none is known.
    ///
    /// # Errors
    /// [`RedisErrorKind::NoServer`] if none is found.
    pub async fn primaries(&self, deadline: Instant) -> Result<Primaries, RedisErrorKind> {
        if self.snapshot().nodes.is_empty() {
            let _guard = timeout_at(deadline, self.refresh_lock.lock()).await.map_err(|_| RedisErrorKind::Timeout)?;
            self.refresh(deadline.min(Instant::now() + REFRESH_TIMEOUT)).await?;
        }
        let primaries = self.snapshot();
        if primaries.nodes.is_empty() { Err(RedisErrorKind::NoServer) } else { Ok(primaries) }
    }

    async fn refresh(&self, deadline: Instant) -> Result<(), RedisErrorKind> {
        match &self.settings.target.topology {
            Topology::Single(_) => Ok(()),
            Topology::Sentinel { sentinels, primary_name: primary } => {
                super::sentinel::discover(self, sentinels, primary, deadline).await
            }
            Topology::Cluster(seeds) => super::cluster::discover(self, seeds, deadline).await,
        }
    }

    /// Applies a `MOVED` redirect, in which a server names the new owner of `slot`.
    pub fn apply_redirect(&self, slot: u16, target_address: &str, redirecting_node: &RedisNode) {
        self.refresh_needed.notify_one();
        let target = match target_address.strip_prefix(':') {
            // Without a host, the target is the queried server at another port.
            Some(port) => port.parse().ok().map(|port| Address { port, ..redirecting_node.server.address.clone() }),
            None => Address::parse(target_address, 6_379),
        };
        let (Some(address), mut primaries) = (target, self.snapshot()) else { return };
        let Some(slots) = &primaries.slots else { return };
        let mut slots = slots.to_vec();
        let index = primaries.nodes.iter().position(|node| node.server.address == address).unwrap_or_else(|| {
            primaries.nodes.push(self.new_node(address));
            primaries.nodes.len() - 1
        });
        if let (Some(entry), Ok(index)) = (slots.get_mut(usize::from(slot)), u16::try_from(index)) {
            *entry = index;
        }
        primaries.slots = Some(slots.into());
        self.set_primaries(primaries);
    }

    /// Prepares for later calls after `error`: drops connections or triggers a refresh as needed.
    pub fn handle_error(&self, error: &RedisErrorKind, node: &RedisNode) {
        match error {
            // The server says that it is not the primary, so its connections are useless even if healthy.
            RedisErrorKind::ReadOnly
            | RedisErrorKind::PrimaryDown
            | RedisErrorKind::Unblocked
            | RedisErrorKind::NotPrimary => node.disconnect(),
            _ => {}
        }
        if matches!(error.recovery_action(), RecoveryAction::FindPrimary | RecoveryAction::RefreshSlots) {
            self.refresh_needed.notify_one();
        }
    }

    /// Refreshes the topology periodically, and immediately when a call fails in a way that suggests a change.
    pub async fn watch(self: Arc<Self>) {
        let (started_at, mut log_throttle) = (Instant::now(), LogThrottle::default());
        loop {
            let round_start = Instant::now();
            {
                let _guard = self.refresh_lock.lock().await;
                if let Err(error) = self.refresh(Instant::now() + REFRESH_TIMEOUT).await
                    && log_throttle.should_log(error.to_string(), round_start.duration_since(started_at))
                {
                    tracing::warn!(code = error.code(), "cannot discover the Redis primaries: {error}");
                }
            }
            sleep_until(round_start + MIN_REFRESH_INTERVAL).await;
            tokio::select! {
                biased;
                () = self.refresh_needed.notified() => {}
                () = sleep_until(round_start + REFRESH_INTERVAL) => {}
            }
        }
    }
}
