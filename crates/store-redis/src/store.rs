//! The Redis store type and the logic that all its operations share.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use belfry_core::loss_gate::LossGate;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::announcements::{Announcement, AnnouncementListener};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::DueUrgency;
use belfry_core::ports::markers::Markers;
use belfry_core::ports::preferences::PreferenceRecord;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_core::store_rules::due::DueSignal;
use belfry_core::system::SystemTasks;
use belfry_core::worker::Supervisor;
use belfry_domain::{DeliveryId, Lane, UnixMs};
use futures::future::try_join_all;
use parking_lot::Mutex;
use redis::Value;
use thiserror::Error;
use tokio::task::JoinSet;

use crate::accept::{self, AcceptSenders};
use crate::client::{RedisClient, RedisErrorKind, ScriptCall, WaitFor, Wake, wakes};
use crate::codec::{Result, corrupt};
use crate::keys::KeyNames;
use crate::lookup_batcher::LookupBatcher;
use crate::presence::{ClockComparison, is_skewed};
use crate::recipients::lookups::RecipientLookup;
use crate::script::Script;
use crate::scripts::Scripts;
use crate::shard::Shard;
use crate::{recovery, replies};

/// Version of the data layout that the scripts write.
pub(super) const LAYOUT_VERSION: u64 = 2;
/// The same layout, once a [marker](belfry_core::ports::markers) has been set.
pub(super) const LAYOUT_WITH_MARKERS: u64 = 3;
pub(super) const SUPPORTED_LAYOUTS: [u64; 2] = [LAYOUT_VERSION, LAYOUT_WITH_MARKERS];

/// A position is a time in milliseconds, multiplied by this.
pub(super) const POSITIONS_PER_MS: u64 = 1 << 11;

/// Maximum number of unreadable deliveries that this node reports. Further reports would add nothing for an operator.
const MAX_UNREADABLE_REPORTS: usize = 256;

/// Number of recent claim requests remembered. A retry of a remembered request gets the deliveries it already claimed.
const MAX_RECENT_CLAIM_REQUESTS: usize = 256;

/// The clock used for leases. Due times use the nodes' clocks, since the nodes set them.
#[derive(Clone)]
pub enum StoreClock {
    /// The Redis server's clock, shared by all nodes.
    Server,
    /// A clock that a test controls, which can be paused or advanced.
    Custom(Arc<dyn Clock>),
}

/// The node's own clock and the clock that the store uses for leases.
pub struct Clocks {
    pub node: Arc<dyn Clock>,
    pub store: StoreClock,
}

/// Why this node cannot use an installation.
#[derive(Debug, Error)]
pub enum PrepareError {
    #[error(
        "store.redis.shards: set to {configured}, but this installation has had {existing} since it was first started"
    )]
    ShardCountMismatch { existing: u16, configured: u16 },
    #[error(
        "this Redis was written by another version of Belfry (layout {found}; this version supports layout \
         {supported})"
    )]
    LayoutMismatch { found: u64, supported: u64 },
    /// A replica or the disk is unavailable. This is transient.
    #[error("writes cannot currently be made as durable as store.redis.durability requires: {0}")]
    NotDurable(StoreError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// One node's handle to a Belfry installation on Redis.
pub struct RedisStore {
    pub(super) client: RedisClient,
    pub(super) key_names: KeyNames,
    pub(super) scripts: Scripts,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) store_clock: StoreClock,
    pub(super) shards: Vec<Shard>,
    /// What a script publishes to wake the other nodes, for each shard.
    pub(super) wake_messages: Vec<Vec<u8>>,
    pub(super) due_signal: DueSignal,
    /// The keys that existed at the last probe.
    pub(super) probed_keys: Mutex<HashSet<Vec<u8>>>,
    /// The sinks that this node has registered, which a recovery registers again.
    pub(super) sinks: Mutex<Vec<String>>,
    /// The shard at which the next claim starts polling.
    pub(super) next_claim_shard: AtomicUsize,
    /// The newest search index position that this node has allocated or seen.
    newest_position: AtomicU64,
    recent_claim_requests: Mutex<VecDeque<(String, u64)>>,
    pub(super) accept_senders: AcceptSenders,
    pub(super) suppression_lookups: LookupBatcher<Vec<SuppressionEntry>>,
    pub(super) preference_lookups: LookupBatcher<Option<PreferenceRecord>>,
    pub(super) recipient_lookups: LookupBatcher<Value, RecipientLookup>,
    pub(super) document_lookups: LookupBatcher<Vec<u8>>,
    /// Template versions that this node has stored and may therefore use.
    pub(super) stored_template_versions: Mutex<BTreeSet<String>>,
    /// Background tasks, aborted when the store is dropped.
    pub(super) tasks: Mutex<JoinSet<()>>,
    pub(super) supervisor: Supervisor,
    pub(super) weak_self: Weak<Self>,
    pub(super) health_listener: Arc<dyn StoreHealthListener>,
    /// Random id that each node generates at startup.
    pub(super) instance_id: u64,
    /// Whether the node's and the store's clocks are too far apart and this has been reported.
    skew_reported: AtomicBool,
    pub(super) clock_comparison: Mutex<ClockComparison>,
    /// Runs the worker that sends this node's heartbeats until the node leaves.
    pub(super) heartbeat_supervisor: Mutex<Option<Supervisor>>,
    /// Unreadable deliveries that have already been reported.
    reported_unreadable: Mutex<BTreeSet<DeliveryId>>,
    /// The installation's secret, cached on first use.
    pub(super) secret: OnceLock<[u8; 32]>,
    /// The markers as last read, to restore them if Redis loses its data.
    pub(super) known_markers: Mutex<Markers>,
    /// Whether this node has seen the installation initialized.
    pub(super) initialized: AtomicBool,
    /// Whether another installation has been initialized in place of this node's.
    pub(super) installation_replaced: AtomicBool,
    pub(super) is_monitor_stopped: AtomicBool,
    /// Whether the monitor's last write failed, or no replica confirmed it.
    pub(super) is_cut_off: AtomicBool,
    /// Whether a history store is in use, so that changes are logged.
    pub(super) has_history: AtomicBool,
    pub(super) reports_unwitnessed_restarts: AtomicBool,
    pub loss_gate: Arc<LossGate>,
    /// Why this node must not use the store until it is restarted.
    pub(super) stop_reason: OnceLock<&'static str>,
    /// The markers when this node joined the others. Commands never join.
    pub(super) markers_at_join: OnceLock<Markers>,
    pub(super) announcement_listener: OnceLock<AnnouncementListener>,
}

/// The sequence number and era that this node has seen for a shard. Scripts compare them to detect a rollback.
pub(super) struct ShardWatermark {
    pub sequence: u64,
    pub era: Arc<str>,
}

impl ShardWatermark {
    pub(super) fn from_shard(shard: &Shard) -> Self {
        Self { sequence: shard.sequence(), era: shard.era().unwrap_or_else(|| "?".into()) }
    }

    /// A watermark that accepts any era and any sequence number.
    pub(super) fn any() -> Self {
        Self { sequence: 0, era: "?".into() }
    }
}

/// A script call on one shard, without the common keys and arguments.
pub(super) struct ShardCall<'a> {
    pub shard: u16,
    pub script: &'a Script,
    pub keys: Vec<Vec<u8>>,
    pub args: Vec<Vec<u8>>,
    pub wait_for: WaitFor,
}

/// Returns a supervisor whose workers are aborted when it is dropped.
pub(super) fn new_supervisor(clock: &Arc<dyn Clock>, health_listener: &dyn StoreHealthListener) -> Supervisor {
    Supervisor::new(Arc::new(SystemTasks::default()), clock.clone(), health_listener.telemetry())
}

impl RedisStore {
    /// Creates the store. Must be called within a Tokio runtime, on which the batching tasks are spawned. `instance_id`
    /// is a random id by which the node recognizes its own wake-ups.
    #[must_use]
    pub fn new(
        client: RedisClient,
        key_names: KeyNames,
        clocks: Clocks,
        health_listener: Arc<dyn StoreHealthListener>,
        instance_id: u64,
    ) -> Arc<Self> {
        let (accept_senders, accept_receivers) = AcceptSenders::new(&client, key_names.shard_count());
        let Clocks { node: clock, store: store_clock } = clocks;
        let (mut tasks, queue_count) = (JoinSet::new(), if client.is_cluster() { key_names.shard_count() } else { 1 });
        let store = Arc::new_cyclic(|weak_self| Self {
            supervisor: new_supervisor(&clock, &*health_listener),
            loss_gate: Arc::new(LossGate::new(client.shared_generation())),
            client,
            shards: (0..key_names.shard_count()).map(|_| Shard::default()).collect(),
            wake_messages: (0..key_names.shard_count()).map(|shard| wakes::encode_wake(shard, instance_id)).collect(),
            key_names,
            scripts: Scripts::new(),
            clock,
            store_clock,
            due_signal: DueSignal::default(),
            probed_keys: Mutex::default(),
            sinks: Mutex::default(),
            next_claim_shard: AtomicUsize::new(0),
            newest_position: AtomicU64::new(0),
            recent_claim_requests: Mutex::default(),
            accept_senders,
            suppression_lookups: LookupBatcher::start(
                weak_self,
                queue_count,
                &mut tasks,
                Self::fetch_suppressions_batch,
            ),
            preference_lookups: LookupBatcher::start(weak_self, queue_count, &mut tasks, Self::fetch_preferences_batch),
            recipient_lookups: LookupBatcher::start(weak_self, queue_count, &mut tasks, Self::fetch_recipients_batch),
            document_lookups: LookupBatcher::start(weak_self, queue_count, &mut tasks, Self::fetch_documents_batch),
            stored_template_versions: Mutex::default(),
            tasks: Mutex::new(tasks),
            weak_self: weak_self.clone(),
            health_listener,
            instance_id,
            skew_reported: AtomicBool::new(false),
            clock_comparison: Mutex::default(),
            heartbeat_supervisor: Mutex::default(),
            reported_unreadable: Mutex::default(),
            secret: OnceLock::new(),
            known_markers: Mutex::default(),
            initialized: AtomicBool::new(false),
            installation_replaced: AtomicBool::new(false),
            is_monitor_stopped: AtomicBool::new(false),
            is_cut_off: AtomicBool::new(false),
            has_history: AtomicBool::new(false),
            reports_unwitnessed_restarts: AtomicBool::new(false),
            stop_reason: OnceLock::new(),
            markers_at_join: OnceLock::new(),
            announcement_listener: OnceLock::new(),
        });
        for receiver in accept_receivers {
            let receiver = Arc::new(tokio::sync::Mutex::new(receiver));
            store.supervisor.spawn("redis accepts", Arc::downgrade(&store), move |store, context| {
                accept::run_batches(store, receiver.clone(), context)
            });
        }
        store.subscribe_wakes();
        store
    }

    fn subscribe_wakes(&self) {
        let weak_store = self.weak_self.clone();
        self.client.subscribe_wakes(Arc::new(move |wake| {
            let Some(store) = weak_store.upgrade() else { return };
            match wake {
                // This node already knows about its own writes; polling again would find nothing.
                Wake::Shard { origin, .. } | Wake::Inbox { origin, .. } if origin == store.instance_id => {}
                Wake::Shard { shard, urgency, .. } => store.wake_shard_with_urgency(shard, urgency),
                Wake::Inbox { inbox, .. } => store.receive_announcement(Announcement::Changed(inbox)),
                Wake::Missed => {
                    (0..store.key_names.shard_count()).for_each(|shard| store.wake_shard(shard));
                    store.receive_announcement(Announcement::Missed);
                }
            }
        }));
    }

    /// Checks that this node can use the installation: the layout version and shard count, fixed by the first node ever
    /// started, must match.
    ///
    /// # Errors
    /// They do not match, or the store is unavailable.
    pub async fn prepare(&self) -> std::result::Result<(), PrepareError> {
        if let Err(error) = self.client.wait_durable().await {
            // The second wait also establishes which primaries lack replicas.
            let can_serve_a_shard = self.client.wait_durable_anywhere().await.is_ok();
            if !can_serve_a_shard || !self.is_initialized().await? {
                return Err(PrepareError::NotDurable(error));
            }
        }
        self.check_layout_compatible(self.init_layout(LAYOUT_VERSION, self.key_names.shard_count()).await?)?;
        self.initialized.store(true, Ordering::SeqCst);
        // Best effort: if one shard is unavailable, the others still get the restore hold. Only the node that places a
        // hold must reach all shards.
        self.propagate_hold().await.ok();
        Ok(())
    }

    /// Like [`Self::prepare`], for read-only callers: never initializes an installation. Returns whether one exists.
    ///
    /// # Errors
    /// As [`Self::prepare`].
    pub async fn is_initialized(&self) -> std::result::Result<bool, PrepareError> {
        let Some(stored_layout) = self.stored_layout().await? else { return Ok(false) };
        self.check_layout_compatible(stored_layout)?;
        Ok(true)
    }

    fn check_layout_compatible(
        &self,
        (layout_version, shard_count): (u64, u16),
    ) -> std::result::Result<(), PrepareError> {
        if !SUPPORTED_LAYOUTS.contains(&layout_version) {
            return Err(PrepareError::LayoutMismatch { found: layout_version, supported: LAYOUT_WITH_MARKERS });
        }
        if shard_count != self.key_names.shard_count() {
            return Err(PrepareError::ShardCountMismatch {
                existing: shard_count,
                configured: self.key_names.shard_count(),
            });
        }
        Ok(())
    }

    /// Runs a script on a shard and records the sequence number that starts the reply. Returns the rest of the reply.
    pub(super) async fn run_on_shard(&self, request: ShardCall<'_>) -> Result<Vec<Value>> {
        let shard = &self.shards[usize::from(request.shard)];
        let generation = self.client.generation();
        self.prepare_shard(request.shard, generation).await?;
        let (keys, args) =
            self.with_common_args(request.shard, &ShardWatermark::from_shard(shard), request.keys, request.args);
        let mut call =
            ScriptCall { script: request.script, keys, args, wait_for: request.wait_for, generation: Some(generation) };
        let mut reply = self.client.try_run(&call.borrowed()).await;
        if reply.as_ref().is_err_and(recovery::is_rollback_error) {
            call.generation = Some(Box::pin(self.recover_after_rollback(request.shard)).await?);
            let watermark = ShardWatermark::from_shard(shard);
            call.args[0] = decimal_arg(watermark.sequence);
            call.args[1] = watermark.era.as_bytes().to_vec();
            reply = self.client.try_run(&call.borrowed()).await;
        }
        self.read_shard_reply(request.shard, request.wait_for, reply)
    }

    pub(super) async fn wait_until_shards_durable(&self, shards: BTreeSet<u16>) -> Result<()> {
        let keys = Vec::from_iter(shards.into_iter().map(|shard| self.key_names.sequence(shard)));
        try_join_all(keys.iter().map(|key| self.client.wait_durable_at(key))).await.map(drop)
    }

    /// Makes the shard's watermark ready for a call on the servers of `generation`.
    pub(super) async fn prepare_shard(&self, shard: u16, generation: u64) -> Result<()> {
        self.ensure_same_installation()?;
        let shard_state = &self.shards[usize::from(shard)];
        if !shard_state.has_era() {
            Box::pin(self.load_shard_era(shard)).await?;
        }
        shard_state.observe_generation(generation);
        Ok(())
    }

    /// Recovers a shard that refused a call, and returns the generation on which to repeat the call.
    pub(super) async fn recover_after_rollback(&self, shard: u16) -> Result<u64> {
        if self.has_history.load(Ordering::SeqCst) && self.verify_installation().await.is_ok() {
            self.ensure_same_installation()?;
        }
        let generation = self.client.generation();
        self.shards[usize::from(shard)].observe_generation(generation);
        self.recover_shard(shard).await?;
        Ok(generation)
    }

    /// Records the sequence number that starts a shard's reply, and returns the rest.
    pub(super) fn read_shard_reply(
        &self,
        shard: u16,
        wait_for: WaitFor,
        reply: std::result::Result<Value, RedisErrorKind>,
    ) -> Result<Vec<Value>> {
        let reply = reply.map_err(|error| self.client.to_store_error(&self.key_names.sequence(shard), &error))?;
        let mut reply = replies::into_list(reply)?;
        if reply.is_empty() {
            return Err(corrupt("a script reply"));
        }
        let sequence = u64::try_from(replies::parse_i64(&reply.remove(0))?).unwrap_or(0);
        self.observe_sequence(shard, sequence, wait_for);
        Ok(reply)
    }

    /// Records a shard's sequence number. While calls wait for replicas, no caller relies on a write that has not, and
    /// this node replays its own. Otherwise any write that it sees may have been acknowledged, also by another node.
    pub(super) fn observe_sequence(&self, shard: u16, sequence: u64, wait_for: WaitFor) {
        let shard = &self.shards[usize::from(shard)];
        shard.observe_sequence(sequence);
        if wait_for == WaitFor::Durable || !self.client.waits_for_replicas() {
            shard.observe_durable_sequence(sequence);
        }
    }

    /// Prepends the keys and arguments that `one_shard.lua` expects.
    pub(super) fn with_common_args(
        &self,
        shard: u16,
        watermark: &ShardWatermark,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
    ) -> (Vec<Vec<u8>>, Vec<Vec<u8>>) {
        let mut all_keys = Vec::with_capacity(keys.len() + 1);
        all_keys.push(self.key_names.sequence(shard));
        all_keys.extend(keys);
        let mut all_args = Vec::with_capacity(args.len() + 5);
        all_args.extend([decimal_arg(watermark.sequence), watermark.era.as_bytes().to_vec(), self.time_arg()]);
        all_args.extend([self.key_names.wake_channel().into(), self.wake_messages[usize::from(shard)].clone()]);
        all_args.extend(args);
        (all_keys, all_args)
    }

    /// Returns the current time as a script argument; `-1` selects the server's clock.
    pub(super) fn time_arg(&self) -> Vec<u8> {
        match &self.store_clock {
            StoreClock::Server => b"-1".to_vec(),
            StoreClock::Custom(clock) => signed_arg(clock.now().0),
        }
    }

    /// Returns the decoded value, or `None` if decoding failed, so that an unreadable record does not block the rest of
    /// its batch. The record is left unchanged and reported once.
    pub(super) fn skip_unreadable<T>(&self, id: DeliveryId, decoded: Result<T>) -> Option<T> {
        let error = match decoded {
            Ok(decoded) => return Some(decoded),
            Err(error) => error,
        };
        let mut reported_ids = self.reported_unreadable.lock();
        if reported_ids.len() < MAX_UNREADABLE_REPORTS && reported_ids.insert(id) {
            self.health_listener.report(StoreHealthEvent::Unreadable { delivery: id, error: error.to_string() });
            if reported_ids.len() == MAX_UNREADABLE_REPORTS {
                let effect = "further unreadable deliveries are not reported until this node restarts";
                tracing::warn!(fact = "limit_reached", effect, "an internal limit was reached");
            }
        }
        None
    }

    /// Signals that work may be due in a shard.
    pub(super) fn wake_shard(&self, shard: u16) {
        self.wake_shard_with_urgency(shard, DueUrgency::Ordinary);
    }

    fn wake_shard_with_urgency(&self, shard: u16, urgency: DueUrgency) {
        if let Some(shard) = self.shards.get(usize::from(shard)) {
            shard.wake(self.clock.now());
        }
        self.due_signal.raise(urgency);
    }

    /// Records deliveries that are, or may be, waiting in a shard, and wakes workers if needed. Each delivery is given
    /// as its lane, whether it is isolated, and its due time.
    pub(super) fn notify_enqueued<'a>(
        &self,
        shard: u16,
        waiting_deliveries: impl Iterator<Item = (&'a Lane, bool, UnixMs)>,
    ) {
        let Some(shard_state) = self.shards.get(usize::from(shard)) else { return };
        let now = self.clock.now();
        let deliveries_needing_poll = waiting_deliveries
            .filter(|(lane, is_isolated, due_at)| shard_state.record_enqueued((lane, *is_isolated), *due_at, now));
        if let Some(urgency) = deliveries_needing_poll.map(|(lane, ..)| DueUrgency::from_lane(lane)).max() {
            self.due_signal.raise(urgency);
        }
    }

    /// Allocates `count` positions newer than any this node knows, and returns the first. Positions derive from the
    /// clock so that nodes agree on the order, but never decrease when the clock steps back.
    pub(super) fn allocate_positions(&self, count: u64) -> u64 {
        let clock_position = u64::try_from(self.clock.now().0).unwrap_or(0) * POSITIONS_PER_MS;
        let advance = |newest: u64| Some(newest.max(clock_position) + count);
        let previous_newest =
            self.newest_position.try_update(Ordering::SeqCst, Ordering::SeqCst, advance).unwrap_or_default();
        previous_newest.max(clock_position) + 1
    }

    pub(super) fn observe_position(&self, position: u64) {
        self.newest_position.fetch_max(position, Ordering::SeqCst);
    }

    /// Compares the store's time from a reply with the node's clock, and reports when skew starts or ends.
    pub(super) fn observe_store_time(&self, now: UnixMs) {
        let skew_ms = now.0 - self.clock.now().0;
        if self.skew_reported.swap(is_skewed(skew_ms), Ordering::Relaxed) != is_skewed(skew_ms) {
            self.health_listener.report(StoreHealthEvent::ClockSkew { skew_ms });
        }
    }

    /// Records a claim request, and returns whether this worker has already used this nonce.
    pub(super) fn check_duplicate_claim(&self, worker: &str, nonce: u64) -> bool {
        let mut recent_requests = self.recent_claim_requests.lock();
        if recent_requests.iter().any(|(seen_worker, seen_nonce)| seen_worker == worker && *seen_nonce == nonce) {
            return true;
        }
        if recent_requests.len() == MAX_RECENT_CLAIM_REQUESTS {
            recent_requests.pop_front();
        }
        recent_requests.push_back((worker.to_owned(), nonce));
        false
    }
}

/// Returns the results of the shards that replied, so that an unavailable shard does not block the others.
///
/// # Errors
/// Every shard failed.
pub(super) fn successful_replies<T>(results: Vec<Result<T>>) -> Result<Vec<T>> {
    let mut last_error = None;
    let mut replies = Vec::with_capacity(results.len());
    for result in results {
        match result {
            Ok(reply) => replies.push(reply),
            Err(shard_error) => last_error = Some(shard_error),
        }
    }
    match last_error {
        Some(last_error) if replies.is_empty() => Err(last_error),
        _ => Ok(replies),
    }
}

pub(super) fn decimal_arg(number: impl Into<u64>) -> Vec<u8> {
    number.into().to_string().into_bytes()
}

pub(super) fn signed_arg(number: i64) -> Vec<u8> {
    number.to_string().into_bytes()
}
