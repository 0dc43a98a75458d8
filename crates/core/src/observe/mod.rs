//! Telemetry events: one enum, in which each variant is one log line and one metric. All logging and counting goes
//! through it. Labels come from enums and configured names, never from a recipient, an id or a provider's response
//! text.

pub mod certificate;
pub mod circuits;
pub mod counters;
mod events;
pub mod flows;
pub mod funnels;
mod history;
pub mod incidents;
pub mod log_throttle;
mod maintenance;
pub mod misses;
pub mod outcome_counter;
pub mod outcomes;
mod smtp_in;
pub mod store_health;
mod tracer;
mod upgrade;
mod workflows;

use std::time::Duration;

use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::ending::MissCause;
use belfry_domain::endpoint::DisabledReason;
use belfry_domain::login_code::CodeVerdict;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::warm_up::WarmUpDay;
use belfry_domain::{BroadcastId, ChannelKind, Delivery, DeliveryId, NotificationId, Pace, ReasonCode, UnixMs};

pub use self::events::*;
pub use self::history::HistoryEvent;
pub use self::maintenance::MaintenanceEvent;
pub use self::smtp_in::SmtpEvent;
pub use self::tracer::{AcceptTrace, MonitoringEvent, Tracer};
pub use self::upgrade::UpgradeEvent;
pub use self::workflows::WorkflowEvent;
use crate::observe::flows::{FlowEvent, FlowSide};
use crate::observe::outcome_counter::OutcomeCounter;
use crate::observe::store_health::StoreHealthEvent;
use crate::ports::StoreError;
use crate::ports::deliveries::QueueDepths;
use crate::ports::provider::UpstreamService;
use crate::worker::WorkerRegistry;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TelemetryEvent {
    /// A new intent was stored durably.
    IntentAccepted {
        notification: NotificationId,
        class: String,
        delivery_count: usize,
        /// Whether it is in the `test` environment.
        is_test: bool,
    },
    /// This node's worker claimed new deliveries as they were stored, so they skipped the queue.
    ClaimedAtAccept {
        count: usize,
    },
    /// A templated message was requested (`state` is `None`), or the accept path or a worker moved one of its
    /// deliveries to `state`.
    TemplateUsed {
        template: String,
        state: Option<belfry_domain::delivery::StateName>,
    },
    /// A digest was stored durably. `part` is its zero-based index within its slot.
    DigestCreated {
        notification: NotificationId,
        class: String,
        item_count: usize,
        part: u32,
    },
    /// A duplicate was detected. `age` is the time since the first copy, and `window` is how long duplicates are
    /// recognised.
    DuplicateDetected {
        notification: NotificationId,
        hop: EntryPoint,
        age: Duration,
        window: Duration,
    },
    /// An idempotency key was reused with a different body.
    FingerprintMismatch {
        notification: NotificationId,
        hop: EntryPoint,
    },
    /// An event produced by a state transition, emitted after the transition was written.
    Transitioned {
        notification: NotificationId,
        delivery: DeliveryId,
        class: String,
        channel: ChannelKind,
        provider: String,
        telemetry: StepTelemetry,
    },
    /// Messages in a required class did not reach their people.
    RequiredMissed(Box<misses::Miss>),
    /// Of the last hour's required messages on all nodes, too many were missed because of people's addresses.
    HighMissRate {
        cause: MissCause,
        /// Set if the counts are those of one event route.
        route: Option<String>,
        missed_count: u64,
        total_count: u64,
    },
    /// The store rejected a settle because its fence was stale.
    SettleRefused {
        notification: NotificationId,
        delivery: DeliveryId,
        outcome: OutcomeKind,
    },
    /// A size limit of a queue or list, or a time limit, was reached. `effect` says what was dropped or postponed.
    LimitReached {
        effect: &'static str,
    },
    /// An email was not tracked, or an engagement was not recorded. `cause` also says what to do.
    TrackingSkipped {
        cause: &'static str,
    },
    Upgrade(UpgradeEvent),
    /// A job for a sandbox process was killed or could not run.
    SandboxJobFailed {
        tenant: String,
        job: &'static str,
        reason: &'static str,
        detail: String,
    },
    /// A task panicked. Any claim it held is recovered when the lease expires.
    TaskPanicked {
        task: &'static str,
    },
    /// A circuit opened. `service` is the affected service, if the provider has several. `cause` is the code of the
    /// outcome that opened it.
    CircuitOpened {
        provider: String,
        service: Option<UpstreamService>,
        reason: CircuitOpenReason,
        cause: ReasonCode,
    },
    CircuitClosed {
        provider: String,
        service: Option<UpstreamService>,
    },
    /// A provider event that does not concern one particular message.
    Provider {
        provider: String,
        event: ProviderEvent,
    },
    /// A provider's send rate limit, across all nodes, was set or changed. `warm_up_day` is the warm-up day that lowers
    /// it, if any.
    RateLimitSet {
        provider: String,
        pace: Pace,
        warm_up_day: Option<WarmUpDay>,
    },
    /// This node's share of a provider's rate limit is now `parts` out of `total_parts`.
    RateShareChanged {
        provider: String,
        parts: u32,
        total_parts: u32,
    },
    /// A frequency cap blocked a provider call. The delivery is deferred, or ended as suppressed.
    Capped {
        cap: String,
        suppressed: bool,
    },
    /// A recipient unsubscribed from a class, or resubscribed.
    Unsubscribed {
        class: String,
        resubscribed: bool,
    },
    /// An endpoint was disabled because of its responses. `name` is chosen by the API caller.
    EndpointDisabled {
        tenant: String,
        name: String,
        reason: DisabledReason,
    },
    /// Slack rejected a brand's token.
    ConnectionRevoked {
        tenant: String,
        brand: String,
    },
    /// An OAuth flow ended without connecting the brand to Slack.
    ConnectionFailed {
        tenant: String,
        brand: String,
        cause: String,
    },
    SmtpIn(SmtpEvent),
    /// A submitted login code was checked.
    CodeChecked {
        reason: CodeVerdict,
    },
    /// A login code lockout was cleared. `actor` is the public id of the API key.
    CodesUnlocked {
        actor: String,
    },
    /// An event of the source or sink with the given name.
    Flow(FlowSide, String, FlowEvent),
    /// A redrive of dead letters changed to `state`. `actor` is the API key that requested the change, if any.
    Redrive {
        id: String,
        state: &'static str,
        actor: Option<String>,
    },
    /// A store call failed. `operation` names the store method.
    StoreUnavailable {
        operation: &'static str,
        error: StoreError,
    },
    StoreRecovered,
    /// A health event reported by the store.
    Store(StoreHealthEvent),
    /// Startup found or placed a post-restore hold at time `at`: deliveries due by then are held.
    HeldAfterRestore {
        at: UnixMs,
        /// Whether a hold was requested at this startup although one already existed. The earlier hold applies.
        already_held: bool,
    },
    /// An operator released the hold placed at `at`. `actor` is the public id of the API key.
    HoldReleased {
        actor: String,
        at: UnixMs,
    },
    /// A bulk cancellation processed one page of matching notifications. The counts are of deliveries.
    BulkCancelled {
        actor: String,
        cancelled_count: u32,
        in_flight_count: u32,
    },
    /// An operator cancelled some of the deliveries under the hold placed at `at`.
    HeldCancelled {
        actor: String,
        at: UnixMs,
        cancelled_count: u64,
    },
    /// A pause was set, was lifted or expired.
    Pause {
        pause: PauseSummary,
        event: PauseEvent,
    },
    /// A schedule was changed or has run.
    Schedule {
        schedule: ScheduleLabel,
        event: ScheduleEvent,
    },
    /// Schedules were due but could not be read.
    SchedulesUnreadable {
        count: u32,
    },
    /// A broadcast was created, started, stopped or completed.
    Broadcast {
        id: BroadcastId,
        event: BroadcastEvent,
    },
    /// The API keys of the installation that expire within two weeks.
    ExpiringKeys {
        count: usize,
    },
    /// The inbox streams that are open on this node, and how many it allows.
    InboxStreams {
        open_count: usize,
        limit: usize,
    },
    /// Number of active pauses, as last read by this node.
    ActivePauses {
        count: usize,
    },
    /// Current queue depths of the lanes.
    DepthsMeasured {
        depths: QueueDepths,
        at: UnixMs,
    },
    /// Expired data was deleted. The fields are counts.
    Purged {
        contents: u32,
        records: u32,
        tombstones: u32,
    },
    Maintenance(MaintenanceEvent),
    Workflow(WorkflowEvent),
    /// The server has started and is serving requests.
    Started(Box<StartupInfo>),
    /// The server received a shutdown signal.
    ShutdownRequested {
        /// `SIGTERM` or `SIGINT`.
        signal: &'static str,
    },
    /// The server accepts no more requests and makes no more claims. `in_flight_count` provider calls are still
    /// running.
    Draining {
        in_flight_count: usize,
        grace_period: Duration,
    },
    /// All outcomes are recorded and the store is closed. `aborted_count` is the number of calls still in flight when
    /// the grace period ran out.
    Stopped {
        duration: Duration,
        aborted_count: usize,
    },
    Monitoring(MonitoringEvent),
    /// The configuration was reloaded.
    Reloaded,
    /// The configuration is valid but contains something probably unintended.
    ConfigWarning {
        key: String,
        message: String,
    },
    ReloadRejected {
        problem: String,
    },
    HttpResponded {
        route: &'static str,
        method: &'static str,
        status: u16,
        duration: Duration,
    },
}

/// Receives telemetry events. Implemented once for production (logs and metrics) and once for the simulation.
pub trait TelemetrySink: Send + Sync + 'static {
    fn record(&self, event: &TelemetryEvent);

    /// Returns the counter behind the dashboard's charts, or `None` if there is no dashboard.
    fn outcome_counter(&self) -> Option<&OutcomeCounter> {
        None
    }

    /// Returns the registry behind the workers' metric and alert, or `None` if there are no metrics.
    fn workers(&self) -> Option<&WorkerRegistry> {
        None
    }

    /// Returns the tracer, or `None` if tracing is disabled.
    fn tracer(&self) -> Option<&dyn Tracer> {
        None
    }
}

/// A sink that discards all events.
pub struct NoopTelemetry;

impl TelemetrySink for NoopTelemetry {
    fn record(&self, _event: &TelemetryEvent) {}
}

impl TelemetryEvent {
    /// Returns the event for one transition of a delivery.
    #[must_use]
    pub fn transition(delivery: &Delivery, telemetry: StepTelemetry) -> Self {
        Self::Transitioned {
            notification: delivery.notification,
            delivery: delivery.id,
            class: delivery.class.clone(),
            channel: delivery.channel,
            provider: delivery.lane.provider.clone(),
            telemetry,
        }
    }
}
