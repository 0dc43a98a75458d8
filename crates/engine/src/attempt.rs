//! Runs one claim from admission to settle: admit, look up an earlier call, render, mark attempted, call, settle.
//!
//! Hundreds of attempts wait at once, and each future is as large as its largest step. The provider call and rarely
//! used steps are boxed so that the futures do not evict each other from the CPU caches.

use std::borrow::Cow;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use belfry_core::message::OutgoingMessage;
use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::routing::{PROVIDER_TEST_GROUP, RouteSubject, capable_substitute};
use belfry_core::policy::{ConfiguredProvider, DeviceScope, Policy, Route};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, MarkAttemptedRequest, Owner, WriteResult};
use belfry_core::ports::provider::CallContext;
use belfry_core::stored::newer_retry_delay;
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::caps::Cap;
use belfry_domain::delivery::{DeferReason, ParkReason};
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{
    ChannelKind, Class, Delivery, DeliveryEvent, Lane, Outcome, Priority, Reason, ReasonCode, SendOrder, UnixMs,
};
use futures::FutureExt;

use crate::calls::{CallSlot, SlotLimit};
use crate::caps::CapReservations;
use crate::consent::{BatchConsent, ConsentLookup};
use crate::devices::ResolvedDevice;
use crate::endpoints::ResolvedEndpoint;
use crate::health::CallAllowance;
use crate::leases::{HeldLease, LeaseGuard};
use crate::permits::ClaimPermit;
use crate::rate_limiter::RatePermit;
use crate::refusals::ResendTrial;
use crate::services::ServiceSlotGuard;
use crate::settle::{ClaimedDelivery, DeliverySnapshot, SettleResult, SharedState};
use crate::{EngineState, IsolatedAttemptGuard, suppressions};

/// How long to defer a delivery whose class or provider is not, or no longer, configured.
const UNCONFIGURED_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(30);
pub(super) const OPEN_CIRCUIT_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(1);
/// Retry delay when suppressions and preferences cannot be read.
const CONSENT_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(1);

/// Starts an attempt in a task of its own.
pub(super) fn spawn(
    engine: &SharedState,
    claim: (Box<Claim>, ConsentLookup),
    lease_guard: LeaseGuard,
    permits: (ClaimPermit, Option<RatePermit>),
    isolated_guard: Option<IsolatedAttemptGuard>,
) {
    let telemetry = engine.deps.telemetry.clone();
    // Not an async block, which would reserve space for the attempt's future twice.
    let task = AssertUnwindSafe(run(engine.clone(), claim, lease_guard, permits)).catch_unwind().map(move |result| {
        // After a panic outside the provider call, the lease expires and the sweeper records that, so a sent message
        // does not go unrecorded. A message that panics every time is parked as a poison message.
        if result.is_err() {
            telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
        }
        drop(isolated_guard);
    });
    engine.deps.tasks.spawn("attempt", Box::pin(task));
}

/// Runs one attempt to completion. The permit is released when the call ends, and the lease guard once the outcome is
/// recorded.
async fn run(
    engine: SharedState,
    (claim, consent): (Box<Claim>, ConsentLookup),
    lease_guard: LeaseGuard,
    (permit, rate_permit): (ClaimPermit, Option<RatePermit>),
) {
    let trace = engine.deps.telemetry.tracer().map(|tracer| (tracer, engine.deps.clock.now()));
    let policy = engine.policy();
    let provider = policy.providers.get(&claim.delivery.lane.provider);
    let configured_class = policy.classes.get(&claim.delivery.class);
    let class = configured_class.map_or_else(|| Cow::Owned(engine.class_of(&claim.delivery)), Cow::Borrowed);
    let class = class_for_provider(class, provider);
    let subject = RouteSubject::from_notification(&claim.notification);
    let is_provider_test = claim.notification.group.as_deref() == Some(PROVIDER_TEST_GROUP);
    let is_held = is_held(&policy, &claim);
    let is_off_route = !is_provider_test && policy.is_off_route(&claim.delivery, subject);
    let must_reroute = !is_held && (provider.is_none() || is_off_route);
    let claimed = ClaimedDelivery {
        delivery: DeliverySnapshot::Claimed(&claim.delivery),
        notification: Some(&claim.notification),
        token: claim.token,
        class: &class,
        provider,
    };
    let capable_peers;
    let pending_settle = match (engine.check_escalation(&claim).await, provider) {
        (Some(event), _) => Some((claimed, event)),
        (None, Some(provider)) if configured_class.is_some() && !is_held && !must_reroute => {
            let peers = policy.peers(claim.delivery.channel, &claim.delivery.lane.provider, subject);
            let peers = if is_provider_test { &[] } else { peers };
            capable_peers = engine.capable_peers(&policy, &claim, peers).await;
            let caps = policy.caps.get(&claim.delivery.class).map(Vec::as_slice);
            let attempt = Attempt {
                engine: &engine,
                claim: &claim,
                consent,
                class: &class,
                caps,
                provider,
                route: peers,
                peers: capable_peers.as_deref().unwrap_or(peers),
                lane_has_peers: policy.peers_in_any_route(&claim.delivery.lane.provider).next().is_some(),
                lease: &lease_guard.lease,
            };
            attempt.run(claimed, rate_permit).await
        }
        _ => Some((claimed, reroute_or_defer(&engine, &policy, &claim, must_reroute))),
    };
    // Release the permit so that the provider can take the next call while this outcome is written.
    let settle_guard = engine.permits.begin_settle();
    drop(permit);
    let settled_delivery = match pending_settle {
        Some((claimed, event)) => record_outcome(&engine, &claim, claimed, event).await,
        None => None,
    };
    trace.inspect(|(tracer, started_at)| tracer.record_claim(&claim, *started_at, settled_delivery.as_deref()));
    drop((lease_guard, settle_guard));
}

/// Overrides the class's settings for a provider that has its own retry schedule, is polled for receipts, or cannot
/// make a second copy.
pub(super) fn class_for_provider<'a>(class: Cow<'a, Class>, provider: Option<&ConfiguredProvider>) -> Cow<'a, Class> {
    let Some(ConfiguredProvider { adapter, .. }) = provider else { return class };
    match (adapter.endpoint_rules(), adapter.receipt_poller()) {
        (Some(rules), _) => Cow::Owned(rules.webhook_class(class.into_owned())),
        // The first poll for the receipt happens when the receipt window closes.
        (None, Some(poller)) => {
            let receipt_window = class.receipt_window.min(poller.delay());
            Cow::Owned(Class { receipt_window, ..class.into_owned() })
        }
        (None, None) if class.is_at_most_once() && adapter.deduplicates_atomically() => {
            Cow::Owned(Class { send_order: SendOrder::SendThenRecord, ..class.into_owned() })
        }
        (None, None) => class,
    }
}

fn is_held(policy: &Policy, Claim { delivery, notification, .. }: &Claim) -> bool {
    policy.held.providers.contains(&delivery.lane.provider)
        || policy.held.includes(&delivery.class, &notification.environment, [delivery.channel].into_iter())
}

/// Returns the event for a delivery that is held, whose class is not configured, or that must move to another provider.
fn reroute_or_defer(engine: &EngineState, policy: &Policy, claim: &Claim, must_reroute: bool) -> DeliveryEvent {
    let (delivery, renderer) = (&claim.delivery, &engine.deps.renderer);
    let app_and_environment =
        claim.inputs.as_deref().and_then(|inputs| renderer.device_app_and_environment(inputs, &delivery.slot));
    let (app, environment) = app_and_environment.unwrap_or_default();
    let device = DeviceScope { app: app.as_deref(), environment: environment.as_deref() }
        .with_address(delivery.channel, &delivery.address_mask);
    let subject = RouteSubject::from_notification(&claim.notification);
    let new_provider = policy.provider_in_route(delivery.channel, device, subject, delivery.notification);
    match (expiry_and_stop_verdict(claim, engine.deps.clock.now()), new_provider) {
        (AdmissionVerdict::Call, Some(new_provider)) if must_reroute => {
            DeliveryEvent::Rerouted(Lane::new(new_provider, delivery.lane.priority))
        }
        (AdmissionVerdict::Call, _) => engine.defer_for(UNCONFIGURED_RETRY_DELAY, DeferReason::Unconfigured),
        (verdict, _) => DeliveryEvent::Admitted(verdict),
    }
}

/// Settles the claim, updates statistics and suppresses a bounced address. Returns the updated delivery if it was
/// written.
async fn record_outcome(
    engine: &EngineState,
    claim: &Claim,
    claimed: ClaimedDelivery<'_>,
    event: DeliveryEvent,
) -> Option<Arc<Delivery>> {
    // Suppress first: once the delivery has ended, nothing would make up for a crash.
    let mut pending_bounce = suppressions::detect_bounce(engine, &claimed.delivery, &event);
    if let Some(bounce) = pending_bounce {
        pending_bounce = Box::pin(engine.suppress_bounce(&Owner::from_notification(&claim.notification), bounce)).await;
    }
    let SettleResult::Done(settled_delivery) = engine.settle(claimed, event).await else { return None };
    if let Some(template) = claim.notification.template.as_ref().filter(|_| !settled_delivery.state.is_waiting()) {
        engine.deps.telemetry.record(&TelemetryEvent::TemplateUsed {
            template: template.name.clone(),
            state: Some(settled_delivery.state.name()),
        });
    }
    if let Some(bounce) = pending_bounce {
        // The settle has waited for the store to recover.
        Box::pin(engine.suppress_bounce(&Owner::from_notification(&claim.notification), bounce)).await;
    }
    Some(settled_delivery)
}

fn expiry_and_stop_verdict(claim: &Claim, now: UnixMs) -> AdmissionVerdict {
    let (version, newest_version) = claim.collapse_versions();
    check_expiry_and_stop_requests(&claim.delivery, version, newest_version, now)
}

impl EngineState {
    /// Reports a [`StoreError::Newer`], and defers the delivery so that an upgraded node can take it.
    pub(super) fn defer_for_newer_version(&self, claim: &Claim, error: StoreError) -> DeliveryEvent {
        self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "read", error });
        self.defer_for(self.yield_claim(claim), DeferReason::Retry)
    }

    /// If `error` is [`StoreError::Newer`], gives upgraded nodes their turn and returns how long the delivery waits.
    pub(super) fn yield_if_newer(&self, claim: &Claim, error: &StoreError) -> Option<std::time::Duration> {
        matches!(error, StoreError::Newer(_)).then(|| self.yield_claim(claim))
    }

    fn yield_claim(&self, claim: &Claim) -> std::time::Duration {
        self.deps.telemetry.record(&TelemetryEvent::AwaitingUpgrade { delivery: claim.delivery.id });
        self.deps.deliveries.yield_to_upgraded_nodes();
        newer_retry_delay(claim.token.fence)
    }

    pub(super) fn defer_for(&self, delay: std::time::Duration, reason: DeferReason) -> DeliveryEvent {
        DeliveryEvent::Deferred { until: self.deps.clock.now().plus(delay), reason }
    }
}

/// The context of one attempt to send a claimed delivery.
pub(super) struct Attempt<'a> {
    pub(super) engine: &'a EngineState,
    pub(super) claim: &'a Claim,
    pub(super) consent: ConsentLookup,
    pub(super) class: &'a Class,
    /// The caps of the class, if it has any.
    pub(super) caps: Option<&'a [Cap]>,
    pub(super) provider: &'a ConfiguredProvider,
    /// The providers of the delivery's route, including this one. Empty if there is no other.
    pub(super) route: &'a [Route],
    /// Those of them that can send the message, between which it fails over.
    pub(super) peers: &'a [Route],
    /// Whether the provider has peers in any route. Its lanes are then claimed even while its circuit is open.
    pub(super) lane_has_peers: bool,
    pub(super) lease: &'a Arc<HeldLease>,
}

/// The claimed delivery and the event to settle it with, or `None` if nothing is left to settle.
type PendingSettle<'a> = Option<(ClaimedDelivery<'a>, DeliveryEvent)>;

/// A rendered message, with what must be held during its call.
struct PreparedCall<'a> {
    outgoing: OutgoingMessage,
    endpoint: Option<ResolvedEndpoint>,
    service_guard: Option<ServiceSlotGuard<'a>>,
    resend_trial: Option<ResendTrial<'a>>,
}

impl<'a> Attempt<'a> {
    async fn run(&self, claimed: ClaimedDelivery<'a>, rate_permit: Option<RatePermit>) -> PendingSettle<'a> {
        if let Err(event) = self.require_provider_in(self.peers) {
            return Some((claimed, event));
        }
        // Wait for the claim to be durable before taking a call slot, so that the provider is not idle while the claim
        // replicates.
        if self.claim.awaits_durability
            && !self.class.is_at_most_once()
            && !Box::pin(self.wait_until_claim_durable()).await
        {
            return Some((claimed, DeliveryEvent::Released));
        }
        // The consent lookup also completes before a call slot is taken.
        let consents = self.consent.clone().await;
        let _trial_slot = match self.check_failover(&claimed.delivery, &consents) {
            Ok(trial_slot) => trial_slot,
            Err(event) => return Some((claimed, event)),
        };
        let slot = self.acquire_slot().await;
        let (claimed, event) = Box::pin(self.admit_and_call(claimed, &consents, (slot, rate_permit))).await?;
        if matches!(event, DeliveryEvent::TokenChanged { .. }) {
            // The delivery has a new URL or device. The next claim checks that address's suppressions.
            return Some((Box::pin(self.record_address_change(claimed, event)).await?, DeliveryEvent::Released));
        }
        let event = self.failover_after_call(event, &claimed.delivery, &consents);
        Some((claimed, event))
    }

    /// Runs the steps from admission to the provider call.
    async fn admit_and_call(
        &self,
        mut claimed: ClaimedDelivery<'a>,
        consents: &BatchConsent,
        (mut slot, mut rate_permit): (CallSlot, Option<RatePermit>),
    ) -> PendingSettle<'a> {
        if *self.engine.abort_calls.borrow() {
            // Shutdown aborted all calls before this attempt got a slot.
            return Some((claimed, DeliveryEvent::Released));
        }
        let admitted_at = self.engine.deps.clock.monotonic();
        if let Some(event) = self.check_admission_and_digest(&claimed.delivery, consents).await {
            return Some((claimed, event));
        }
        if self.should_look_up(&claimed.delivery) {
            claimed = Box::pin(self.look_up_earlier_call(claimed)).await?;
        }
        let device = match self.resolve_device(&claimed.delivery).await {
            Ok(device) => device,
            Err(event) => return Some((claimed, event)),
        };
        if let Some(device) = &device {
            claimed = Box::pin(self.record_token_change(claimed, device)).await?;
        }
        let PreparedCall { mut outgoing, mut endpoint, service_guard, resend_trial } =
            match self.prepare_call(&mut claimed, consents, device.as_ref()).await {
                Ok(prepared) => prepared,
                Err(event) => return Some((claimed, event)),
            };
        let mut reservations = match self.reserve_caps(&claimed.delivery, &outgoing.address).await {
            Ok(reservations) => reservations,
            Err(event) => return event.map(|event| (claimed, event)),
        };
        if let Some(event) = self.charge_retry_budget(&claimed.delivery) {
            return Some((claimed, event));
        }
        if self.class.is_at_most_once() {
            claimed = self.mark_attempted(claimed).await?;
        }
        if self.writes_before_call() {
            slot = self
                .engine
                .call_slots
                .acquire(&claimed.delivery.lane, SlotLimit::Shared(self.provider.concurrency))
                .await;
        }
        if self.is_destination_outdated(&claimed.delivery, admitted_at).await {
            return Some((claimed, DeliveryEvent::Released));
        }
        if let Err(event) = self.refresh_endpoint(&claimed.delivery, &mut outgoing, &mut endpoint).await {
            return Some((claimed, event));
        }
        if let Err(event) =
            self.pre_send_check(&claimed.delivery, (consents, admitted_at), &reservations, rate_permit.as_mut()).await
        {
            return Some((claimed, event));
        }
        let service = service_guard.as_ref();
        reservations.iter_mut().for_each(CapReservations::mark_call_started);
        let event = self
            .call_provider(&outgoing, &claimed, (device.as_ref(), service), endpoint.as_ref(), reservations.as_ref())
            .await;
        reservations.iter_mut().for_each(|reservations| reservations.mark_call_ended(&event));
        drop((slot, service_guard, resend_trial));
        Some((claimed, event))
    }

    /// Renders the message, resolves its destination and acquires a call slot for the destination's service.
    async fn prepare_call(
        &self,
        claimed: &mut ClaimedDelivery<'a>,
        consents: &BatchConsent,
        device: Option<&ResolvedDevice>,
    ) -> Result<PreparedCall<'_>, DeliveryEvent> {
        let mut outgoing = self.check_sender_stop(self.render_message(claimed).await?, consents)?;
        if self.peers.is_empty() && !self.route.is_empty() {
            // The first render failed, so the capable providers were unknown.
            let capable = self.engine.policy().capable_routes(self.route, &outgoing.message, &outgoing.address);
            self.require_provider_in(&capable)?;
        }
        if let Some(device) = device {
            outgoing.address = device.address().clone();
        }
        self.resolve_destination(&claimed.delivery, &mut outgoing).await?;
        let endpoint = self.resolve_endpoint(&claimed.delivery, &mut outgoing).await?;
        let resend_trial = self.check_resend(&claimed.delivery, &outgoing, consents)?;
        self.check_refusals(&claimed.delivery, &outgoing, consents)?;
        self.record_recent_send(&outgoing).await?;
        let service_guard = match (self.provider.adapter.service(&outgoing.address), &endpoint) {
            (Some(service), Some(endpoint)) => {
                Some(self.acquire_service_slot(&claimed.delivery, endpoint.to_service(service)).await?)
            }
            (Some(service), None) => Some(self.acquire_service_slot(&claimed.delivery, service).await?),
            (None, _) => None,
        };
        Ok(PreparedCall { outgoing, endpoint, service_guard, resend_trial })
    }

    /// Reroutes the delivery if only other providers can send it.
    fn require_provider_in(&self, capable: &[Route]) -> Result<(), DeliveryEvent> {
        let lane = &self.claim.delivery.lane;
        let substitute = capable_substitute(capable, &lane.provider, self.claim.notification.id);
        substitute.map_or(Ok(()), |provider| Err(DeliveryEvent::Rerouted(Lane::new(provider, lane.priority))))
    }

    /// Whether a store write precedes the call: the at-most-once mark or cap reservations.
    fn writes_before_call(&self) -> bool {
        self.class.is_at_most_once() || self.caps.is_some()
    }

    /// Acquires a call slot or, for at-most-once and capped deliveries, a pre-call slot, so that the provider is not
    /// idle during the store write. There are as many pre-call slots as call slots, which bounds how many deliveries a
    /// crash can leave marked as attempted without a call.
    async fn acquire_slot(&self) -> CallSlot {
        let slots = if self.writes_before_call() { &self.engine.pre_call_slots } else { &self.engine.call_slots };
        slots.acquire(&self.claim.delivery.lane, SlotLimit::Shared(self.provider.concurrency)).await
    }

    /// Returns the event to settle if no call should be made now: admission failed, or the delivery is a digest item
    /// and its digest is sent instead.
    async fn check_admission_and_digest(&self, delivery: &Delivery, consents: &BatchConsent) -> Option<DeliveryEvent> {
        let blocking_event =
            if delivery.merging_into().is_none() { self.check_admission(delivery, consents) } else { None };
        if blocking_event.is_some() {
            return blocking_event;
        }
        if let Some(membership) = delivery.pending_digest() {
            return Some(Box::pin(self.rejoin_digest_slot(delivery, membership.slot)).await);
        }
        if self.has_version()
            && let Err(event) = Box::pin(self.check_newer_versions(delivery)).await
        {
            return Some(event);
        }
        if self.may_have_lost_recipient(delivery) { Box::pin(self.check_removals(delivery)).await.err() } else { None }
    }

    /// Returns the event to settle if the data read with the claim forbids a call now.
    fn check_admission(&self, delivery: &Delivery, consents: &BatchConsent) -> Option<DeliveryEvent> {
        let Some(consent) = consents.get(delivery.id) else {
            let delay = consents.error(delivery.id).and_then(|error| self.engine.yield_if_newer(self.claim, error));
            return Some(self.engine.defer_for(delay.unwrap_or(CONSENT_RETRY_DELAY), DeferReason::Retry));
        };
        match self.admission_verdict(delivery, consent) {
            AdmissionVerdict::Call if self.is_idempotency_window_over(delivery) => {
                return Some(DeliveryEvent::Parked(ParkReason::MayHaveArrived));
            }
            AdmissionVerdict::Call => {}
            AdmissionVerdict::Expire if delivery.parks_on_expiry(&self.claim.notification, self.class) => {
                return Some(DeliveryEvent::Parked(ParkReason::EndpointFailing));
            }
            verdict => return Some(DeliveryEvent::Admitted(verdict)),
        }
        if self.claim.may_be_outdated {
            return Some(self.defer_with_backoff(delivery, std::time::Duration::ZERO, DeferReason::Retry));
        }
        let (health, now) = (&self.engine.health, self.engine.deps.clock.monotonic());
        if let CallAllowance::Blocked { .. } = health.allowance(&delivery.lane.provider, now) {
            // Claimed before the circuit opened. Defer only briefly: nothing is claimed while the circuit is open
            // anyway, and it closes early if the provider is reconfigured.
            return Some(self.engine.defer_for(OPEN_CIRCUIT_RETRY_DELAY, DeferReason::Breaker));
        }
        self.retry_after_deferral(delivery)
    }

    /// Returns a deferral if a retry-after delay is still in effect for this address.
    pub(super) fn retry_after_deferral(&self, delivery: &Delivery) -> Option<DeliveryEvent> {
        let now = self.engine.deps.clock.monotonic();
        let remaining_delay = self.engine.tokens.remaining_delay(&delivery.lane.provider, &delivery.address_hash, now);
        remaining_delay.map(|delay| self.engine.defer_for(delay, DeferReason::Pace))
    }

    /// Counts the upcoming call in the retry budget, or returns a deferral if the budget is exhausted. Must run right
    /// before the call: a delivery deferred for another reason must neither count as traffic nor consume the budget.
    fn charge_retry_budget(&self, delivery: &Delivery) -> Option<DeliveryEvent> {
        let (health, now) = (&self.engine.health, self.engine.deps.clock.monotonic());
        if delivery.is_new_to_provider() {
            health.record_first_attempt(&delivery.lane, now);
        } else if !self.class.budget_exempt && !health.try_acquire_retry(&delivery.lane, now) {
            let wait = belfry_domain::retry::backoff(&self.class.retry, 1, None, self.engine.deps.rng.jitter());
            return Some(self.engine.defer_for(wait.max(std::time::Duration::from_millis(100)), DeferReason::Budget));
        }
        None
    }

    /// Durably marks an at-most-once delivery as attempted, as late as possible before the call.
    async fn mark_attempted(&self, mut claimed: ClaimedDelivery<'a>) -> Option<ClaimedDelivery<'a>> {
        let request = MarkAttemptedRequest { id: claimed.delivery.id, token: claimed.token, rev: claimed.delivery.rev };
        match self.engine.settler.mark_attempted(request).await? {
            WriteResult::Done => {
                claimed
                    .delivery
                    .update(|delivery| (delivery.marked_attempted, delivery.rev) = (true, delivery.rev + 1));
                Some(claimed)
            }
            WriteResult::Conflict(stored_delivery) => {
                // The delivery was asked to stop (e.g. cancelled) since the claim. The mark was not written, so no call
                // is made.
                claimed.delivery = DeliverySnapshot::Changed(stored_delivery.into());
                Box::pin(self.engine.settle(claimed, DeliveryEvent::Released)).await;
                None
            }
            WriteResult::Stale | WriteResult::NotFound | WriteResult::Unavailable => None,
        }
    }

    async fn call_provider(
        &self,
        outgoing: &OutgoingMessage,
        claimed: &ClaimedDelivery<'_>,
        (device, service): (Option<&ResolvedDevice>, Option<&ServiceSlotGuard<'_>>),
        endpoint: Option<&ResolvedEndpoint>,
        reservations: Option<&CapReservations<'_>>,
    ) -> DeliveryEvent {
        let clock = &self.engine.deps.clock;
        let started_at = clock.monotonic();
        let (mut call, tracer) =
            (CallContext::new(self.send_gate(&claimed.delivery)), self.engine.deps.telemetry.tracer());
        if outgoing.channel == ChannelKind::Webhook {
            let caller_traceparent = || self.claim.notification.traceparent.clone();
            call.traceparent =
                tracer.and_then(|tracer| tracer.call_traceparent(self.claim)).or_else(caller_traceparent);
            endpoint.iter().for_each(|endpoint| endpoint.add_credentials(&mut call));
        }
        call.is_high_priority = claimed.delivery.lane.priority == Priority::High;
        let needs_notification = outgoing.channel == ChannelKind::Inbox || self.provider.adapter.uses_brand_accounts();
        call.notification = needs_notification.then(|| self.claim.notification.clone().into());
        let mut abort_calls = self.engine.abort_calls.subscribe();
        let send_future = AssertUnwindSafe(self.send_with_deadline(outgoing, &call, reservations)).catch_unwind();
        let outcome = tokio::select! {
            biased;
            send_result = send_future => send_result.unwrap_or_else(|_| {
                self.engine.deps.telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
                Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::Panicked) }
            }),
            _ = abort_calls.wait_for(|aborted| *aborted) => {
                if !call.is_committed() {
                    return DeliveryEvent::Released;
                }
                Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::ShutDown) }
            }
        };
        if let Some(stop_request) = call.stop_request.get() {
            return DeliveryEvent::Admitted(AdmissionVerdict::Stop(stop_request.clone()));
        }
        if let Some(event) = self.defer_for_store_error(&call, &outcome, &claimed.delivery) {
            return event;
        }
        let duration = clock.monotonic().saturating_sub(started_at);
        self.record_unknown_streak(&outcome, outgoing);
        self.record_for_resends(&outcome, &claimed.delivery, outgoing);
        if let Some(event) = self.brand_account_event(&call, &outcome, claimed, duration) {
            return event;
        }
        tracer.inspect(|tracer| tracer.record_call(self.claim, duration, &outcome));
        self.engine.call_slots.record_duration(&claimed.delivery.lane.provider, duration);
        service.iter().for_each(|service| self.record_receiver_latency(service, duration));
        let outcome = self.record_refusals(outcome, &claimed.delivery, outgoing);
        let outcome = self.interpret_outcome(outcome, &claimed.delivery, (&outgoing.address, device)).await;
        self.record_health(&claimed.delivery.lane.provider, service, &outcome);
        self.record_sender_stop(outgoing, &outcome).await;
        self.record_recipient_ids(&call).await;
        let mut outcome = self.record_endpoint_outcome(outcome, &claimed.delivery, endpoint, &call).await;
        self.delay_retry_for_receipt(&mut outcome, &claimed.delivery);
        if self.claim.inputs.as_deref().is_some_and(|inputs| self.engine.deps.renderer.contains_login_code(inputs)) {
            outcome.redact_long_numbers();
        }
        if matches!(&outcome, Outcome::NotAccepted { reason, .. } if reason.code == ReasonCode::LeaseLost) {
            return DeliveryEvent::Released;
        }
        let claim = ClaimRef { worker: self.engine.settings.worker_name.clone(), fence: claimed.token.fence };
        DeliveryEvent::Called { claim, outcome, duration }
    }

    /// Returns the event if a brand's account is throttled, revoked or slow. That concerns one customer, so it bypasses
    /// the circuits and delays that tenants share.
    fn brand_account_event(
        &self,
        call: &CallContext,
        outcome: &Outcome,
        claimed: &ClaimedDelivery<'_>,
        duration: std::time::Duration,
    ) -> Option<DeliveryEvent> {
        if !self.provider.adapter.uses_brand_accounts() {
            return None;
        }
        match outcome {
            Outcome::Throttled { retry_after, scope, .. } if !call.is_committed() => Some(match scope {
                ThrottleScope::Sender => self.defer_with_backoff(&claimed.delivery, *retry_after, DeferReason::Sender),
                _ => self.engine.defer_for(*retry_after, DeferReason::Pace),
            }),
            Outcome::Throttled { .. }
            | Outcome::Unknown { reason: Reason { code: ReasonCode::TimedOutAfter, .. }, .. } => {
                let claim = ClaimRef { worker: self.engine.settings.worker_name.clone(), fence: claimed.token.fence };
                Some(DeliveryEvent::Called { claim, outcome: outcome.clone(), duration })
            }
            _ => None,
        }
    }

    /// Makes the delivery wait if its provider could not use Belfry's own store.
    fn defer_for_store_error(
        &self,
        call: &CallContext,
        outcome: &Outcome,
        delivery: &Delivery,
    ) -> Option<DeliveryEvent> {
        let error = call.store_error.get()?.clone();
        if matches!(error, StoreError::Newer(_)) {
            return Some(self.engine.defer_for_newer_version(self.claim, error));
        }
        self.engine
            .deps
            .telemetry
            .record(&TelemetryEvent::StoreUnavailable { operation: delivery.channel.name(), error });
        let is_first_unknown = matches!(outcome, Outcome::Unknown { .. }) && !delivery.this_send_may_have_arrived();
        (!is_first_unknown)
            .then(|| self.engine.defer_for(newer_retry_delay(self.claim.token.fence), DeferReason::Retry))
    }

    /// Whether this attempt's provider instance is still the configured one. The result of a call that began before a
    /// reload says nothing about the new instance.
    pub(super) fn is_current_provider(&self, provider: &str) -> bool {
        let configured_adapter = self.engine.policy().providers.get(provider).map(|instance| instance.adapter.clone());
        configured_adapter.is_some_and(|instance| Arc::ptr_eq(&instance, &self.provider.adapter))
    }

    /// Records the outcome in the circuit breaker of the provider, or of the upstream service that was called.
    fn record_health(&self, provider: &str, service: Option<&ServiceSlotGuard<'_>>, outcome: &Outcome) {
        let (engine, now) = (self.engine, self.engine.deps.clock.monotonic());
        if let Some(service) = service {
            engine.services.record_outcome(provider, service, outcome, now);
        }
        if !self.is_current_provider(provider) || service.is_some_and(|guard| guard.is_repeated_timeout(outcome)) {
            return;
        }
        let cause = outcome.reason().code;
        if self.peers.len() > 1 && matches!(cause, ReasonCode::ProviderFailed | ReasonCode::CutAfter) {
            return engine.on_circuit_change(provider, None, (engine.health.record_failure(provider, now), cause));
        }
        let service = service.map(|guard| &guard.service);
        let update = engine.health.record(provider, service, outcome, now);
        for evicted_service in update.evicted_services {
            engine.emit_circuit_closed(provider, Some(evicted_service));
        }
        engine.on_circuit_change(provider, service, (update.change, cause));
    }
}
