//! Ground truth outside the nodes: the messages that reached recipients, the acknowledgements that callers received,
//! and how far a delivery had got when a node crashed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::claim_at_accept::LocalWorker;
use belfry_core::ports::clock::{BoxFuture, Clock, MonotonicTime, Rng, TaskSpawner};
use belfry_core::ports::deliveries::ClaimToken;
use belfry_core::worker::Supervisor;
use belfry_domain::pause::Pause;
use belfry_domain::{DeliveryId, NotificationId, Outcome, UnixMs};

use super::bugs::Bug;
use super::executor::{NodeId, Sim};
use super::history::{OutageKind, SimRedis};
use super::misses::faulty_reports;
use super::misses::ledger::Ledger;
use super::split::OldPrimary;

/// A message that reached a recipient.
#[derive(Clone, Debug)]
pub struct ReceivedMessage {
    pub at: UnixMs,
    pub delivery: DeliveryId,
    pub send_number: u32,
    /// The idempotency key given to the provider.
    pub idempotency_key: String,
    /// Hash of the message before signing.
    pub content_hash: String,
    /// Number of unknown outcomes recorded for this send at that moment.
    pub recorded_unknown_count: usize,
}

/// Progress of the single delivery in a crash sweep. Each phase is a row in the table of guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    BeforeCommit,
    Committed,
    Claimed,
    MarkedAttempted,
    InCall,
    ReceivedByProvider,
    ResponseReceived,
    Settled,
}

impl Phase {
    pub const ALL: [Self; 8] = [
        Self::BeforeCommit,
        Self::Committed,
        Self::Claimed,
        Self::MarkedAttempted,
        Self::InCall,
        Self::ReceivedByProvider,
        Self::ResponseReceived,
        Self::Settled,
    ];

    pub fn describe(self) -> &'static str {
        match self {
            Self::BeforeCommit => "before the request is durably stored",
            Self::Committed => "accepted, not yet claimed",
            Self::Claimed => "claimed, before the call",
            Self::MarkedAttempted => "recorded as spent, before the call",
            Self::InCall => "call in flight, not yet received by the provider",
            Self::ReceivedByProvider => "received by the provider, response in flight",
            Self::ResponseReceived => "response received, before the outcome is recorded",
            Self::Settled => "outcome recorded",
        }
    }
}

#[derive(Default)]
pub struct Observations {
    pub received_messages: Vec<ReceivedMessage>,
    /// Notification ids of acknowledged intents, by intent key.
    pub acknowledged_ids: BTreeMap<String, NotificationId>,
    /// The current phase of the delivery. Meaningful only in a run with a single delivery.
    pub phase: Option<Phase>,
    /// The phase when the first node crashed.
    pub phase_at_crash: Option<Phase>,
    pub faults_enabled: bool,
    /// If set, providers respond to every call with this while faults are enabled.
    pub account_error: Option<Outcome>,
    /// If set, the next provider call ends with this, whether or not faults are enabled.
    pub next_call_failure: Option<Outcome>,
    /// If set, this happens once a broadcast's last chunk has been read ahead of its cursor.
    pub after_read_ahead: Option<super::fan_out::Interruption>,
    pub events: Vec<TelemetryEvent>,
    /// Guarantee violations detected during the run.
    pub violations: Vec<String>,
    pub call_count: u64,
    /// Start time of each provider call.
    pub call_times: Vec<MonotonicTime>,
    pub crash_count: u64,
    /// The pauses that each node has most recently loaded since it started.
    pub loaded_pauses: BTreeMap<NodeId, Vec<Pause>>,
    /// Classes that only a forced pause stops.
    pub pause_exempt_classes: Vec<String>,
    pub failover: Failover,
    pub server_generation: Arc<AtomicU64>,
    /// Each node's engine, which claims deliveries at accept.
    pub workers: BTreeMap<NodeId, Weak<dyn LocalWorker>>,
    /// If set, nodes queue every delivery, as those without the worker role do.
    pub always_queues: bool,
    /// The fault to inject into the next accept that also tries to claim its delivery.
    pub next_accept_fault: Option<AcceptFault>,
    pub history_outage: Option<OutageKind>,
    /// Set if the live store behaves as a Redis that can go back.
    pub redis: Weak<SimRedis>,
    /// Set if the live store is about to be replaced by its replica, or has been cut off from it.
    pub old_primary: Option<OldPrimary>,
    /// The deliveries that a provider has refused because their text contains `REFUSED_ONCE_MARKER`.
    pub refused_deliveries: BTreeSet<DeliveryId>,
    /// Added to the time that providers take to respond.
    pub extra_latency: Duration,
    /// Until this time, providers open no connection, so calls wait before they commit.
    pub no_connections_until: MonotonicTime,
    /// Until this time, providers do not respond to the messages that they have received.
    pub no_responses_until: MonotonicTime,
    pub ledger: Ledger,
    /// The injected bug, for those that change telemetry or timers.
    pub bug: Option<Bug>,
}

#[derive(Clone, Copy)]
pub enum AcceptFault {
    ReplyLost,
    ReplyDelayed(Duration),
    /// The call fails at once, and the store runs it after this delay.
    AppliedLate(Duration),
}

/// A store failover in which the primary dies before its replica has received the latest claims.
#[derive(Default)]
pub enum Failover {
    #[default]
    Never,
    /// Happens at the first wait for durability. Without an `outage`, it was over before the node left the old primary.
    Pending { outage: Duration },
    /// The new primary never received `lost_claims`, and is unavailable until `available_at`.
    Done { lost_claims: Vec<(DeliveryId, ClaimToken)>, available_at: MonotonicTime },
}

#[derive(Clone)]
pub struct World {
    pub sim: Sim,
    observations: Arc<Mutex<Observations>>,
    wall_clock_offset_ms: Arc<Mutex<i64>>,
    pub started_at: UnixMs,
}

impl World {
    pub fn new(sim: Sim) -> Self {
        let observations = Observations { faults_enabled: true, ..Observations::default() };
        let monotonic_ms = i64::try_from(sim.now().as_millis()).unwrap();
        let started_at = UnixMs(1_800_000_000_000 + monotonic_ms);
        let wall_clock_offset_ms = Arc::new(Mutex::new(1_800_000_000_000));
        Self { sim, observations: Arc::new(Mutex::new(observations)), wall_clock_offset_ms, started_at }
    }

    /// Returns the simulated wall-clock time.
    pub fn now(&self) -> UnixMs {
        let monotonic_ms = i64::try_from(self.sim.now().as_millis()).unwrap();
        UnixMs(monotonic_ms + *self.wall_clock_offset_ms.lock().unwrap())
    }

    pub fn observations(&self) -> std::sync::MutexGuard<'_, Observations> {
        self.observations.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn faults_enabled(&self) -> bool {
        self.observations().faults_enabled
    }

    pub fn set_phase(&self, phase: Phase) {
        self.observations().phase = Some(phase);
    }

    pub fn step_wall_clock(&self, step_ms: i64) {
        *self.wall_clock_offset_ms.lock().unwrap() += step_ms;
    }

    pub fn supervisor(&self, node: NodeId) -> Supervisor {
        let runtime = self.node_runtime(node);
        Supervisor::new(runtime.clone(), runtime.clone(), runtime)
    }

    pub fn node_runtime(&self, node: NodeId) -> Arc<NodeRuntime> {
        Arc::new(NodeRuntime { world: self.clone(), node })
    }
}

/// One node's clock, random number generator, task spawner and telemetry sink.
pub struct NodeRuntime {
    pub world: World,
    pub node: NodeId,
}

#[async_trait::async_trait]
impl Clock for NodeRuntime {
    fn now(&self) -> UnixMs {
        self.world.now()
    }

    fn monotonic(&self) -> MonotonicTime {
        self.world.sim.now() - self.world.sim.clock_lag(self.node)
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        while self.monotonic() < until {
            self.world.sim.sleep_until(until.saturating_add(self.world.sim.clock_lag(self.node))).await;
        }
    }
}

impl Rng for NodeRuntime {
    fn next_u64(&self) -> u64 {
        self.world.sim.next_random()
    }
}

impl TaskSpawner for NodeRuntime {
    fn spawn(&self, _name: &'static str, task: BoxFuture) {
        self.world.sim.spawn(self.node, task);
    }
}

impl TelemetrySink for NodeRuntime {
    fn record(&self, event: &TelemetryEvent) {
        // A restart must not hide a panic in a worker.
        assert!(!matches!(event, TelemetryEvent::TaskPanicked { task } if *task != "attempt"), "{event:?}");
        // Queue depths are measured at every sweep and are irrelevant to the guarantees.
        if !matches!(event, TelemetryEvent::DepthsMeasured { .. }) {
            let observed = &mut *self.world.observations();
            observed.events.extend(faulty_reports::with_bug(event, observed.bug));
        }
    }
}

/// Lease duration of every class in a simulation.
pub const LEASE_DURATION: Duration = Duration::from_secs(3);
