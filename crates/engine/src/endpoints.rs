//! Webhooks to registered endpoints. The URL, signing keys and credentials are looked up before each call, so that a
//! change observed or made on any node applies on all of them.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::message::{Address, OutgoingMessage, webhook_headers};
use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::ConfiguredProvider;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::endpoints::EndpointCallResult;
use belfry_core::ports::provider::{CallContext, UpstreamService};
use belfry_domain::endpoint::Endpoint;
use belfry_domain::{Delivery, DeliveryEvent, Outcome};

use crate::EngineState;

/// An endpoint read longer ago than this is read again before the call, e.g. after a wait for a slot or the store.
const MAX_ENDPOINT_AGE: Duration = Duration::from_millis(2);

/// An endpoint and the time it was read.
pub(super) struct ResolvedEndpoint {
    endpoint: Arc<Endpoint>,
    read_at: MonotonicTime,
}

impl ResolvedEndpoint {
    /// Returns a service keyed by this endpoint rather than its host. Endpoints that share a host can fail
    /// independently.
    pub(super) fn to_service(&self, host_service: UpstreamService) -> UpstreamService {
        UpstreamService {
            key: format!("{:x} {}", self.endpoint.generation, self.endpoint.health.reset_at.0),
            ..host_service
        }
    }

    pub(super) fn add_credentials(&self, call: &mut CallContext) {
        call.endpoint_headers = webhook_headers::request_headers(&self.endpoint.credentials);
    }
}

/// Reads and updates the registered endpoint of one delivery.
pub(super) struct EndpointLookup<'a> {
    pub engine: &'a EngineState,
    pub claim: &'a Claim,
    pub provider: &'a ConfiguredProvider,
    pub delivery: &'a Delivery,
}

impl EndpointLookup<'_> {
    /// Returns the delivery's registered endpoint, if it has one, or the event to settle if that may not be called.
    pub(super) async fn read(&self) -> Result<Option<Arc<Endpoint>>, DeliveryEvent> {
        let deps = &self.engine.deps;
        let (Some(name), Some(endpoints)) = (self.delivery.endpoint_name(), &deps.endpoints) else { return Ok(None) };
        let owner = Owner::from_notification(&self.claim.notification);
        let defer = |error| self.engine.defer_for_unreadable("endpoint", error);
        let mut stored_endpoint = endpoints.get_cached_endpoint(&owner, name).await.map_err(defer)?;
        if let Some(cached) = &stored_endpoint
            && cached.blocking_event(self.delivery, deps.clock.now()).is_some()
        {
            // Another node may have bound the delivery to a newer URL than the cached one.
            stored_endpoint = endpoints.get_endpoint(&owner, name).await.map_err(defer)?.map(Arc::new);
        }
        let endpoint = stored_endpoint.ok_or(Endpoint::removed_event())?;
        let now = deps.clock.now();
        match endpoint.blocking_event(self.delivery, now) {
            // Add backoff. Otherwise a receiver that always requests a one-second delay would have its whole backlog
            // rewritten every second.
            Some(DeliveryEvent::Deferred { until, reason }) => {
                Err(self.engine.defer_with_backoff(self.delivery, until.since(now), reason))
            }
            Some(event) => Err(event),
            None => Ok(Some(endpoint)),
        }
    }

    /// Sets the address and signing keys of `outgoing` from the delivery's registered endpoint, if it has one.
    pub(super) async fn resolve(
        &self,
        outgoing: &mut OutgoingMessage,
    ) -> Result<Option<ResolvedEndpoint>, DeliveryEvent> {
        let Some(endpoint) = self.read().await? else { return Ok(None) };
        let clock = &self.engine.deps.clock;
        // The URL is a secret, so it is withheld from the outbox, which shows addresses to anyone with read access.
        if self.provider.adapter.endpoint_rules().is_some() {
            outgoing.address = Address(endpoint.url.clone());
            outgoing.signing_keys = endpoint.signing_keys(clock.now()).filter_map(|key| key.parse().ok()).collect();
        }
        Ok(Some(ResolvedEndpoint { endpoint, read_at: clock.monotonic() }))
    }

    /// Checks right before the call that the endpoint still exists and still accepts calls.
    pub(super) async fn refresh(
        &self,
        outgoing: &mut OutgoingMessage,
        endpoint: &mut Option<ResolvedEndpoint>,
    ) -> Result<(), DeliveryEvent> {
        let now = self.engine.deps.clock.monotonic();
        if endpoint.as_ref().is_some_and(|resolved| now.saturating_sub(resolved.read_at) > MAX_ENDPOINT_AGE) {
            // Release the claim, which also clears the at-most-once mark. The next claim records the reason.
            *endpoint = self.resolve(outgoing).await.map_err(|_| DeliveryEvent::Released)?;
        }
        Ok(())
    }

    /// Records the outcome in the endpoint's health and returns it with the delay from the retry schedule. Not retried:
    /// if the store is unavailable, the next call gets the same response.
    pub(super) async fn record_outcome(
        &self,
        outcome: Outcome,
        resolved_endpoint: Option<&ResolvedEndpoint>,
        call: &CallContext,
    ) -> Outcome {
        let Some(rules) = self.provider.adapter.endpoint_rules() else { return outcome };
        let deps = &self.engine.deps;
        let response = call.response_body.get().map(String::as_str);
        let call_result =
            EndpointCallResult { outcome: &outcome, response_body: response, disable_after: rules.disable_after };
        let owner = || Owner::from_notification(&self.claim.notification);
        if let (Some(resolved_endpoint), Some(endpoints)) = (resolved_endpoint, &deps.endpoints)
            && !call.failed_at_proxy.load(Ordering::Relaxed)
            && let Err(error) = endpoints.record_call(&owner(), &resolved_endpoint.endpoint, call_result).await
        {
            deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "endpoint", error });
        }
        let time_left = self.delivery.expires_at.since(deps.clock.now());
        rules.with_retry_delay(outcome, self.delivery.attempts, time_left, deps.rng.jitter())
    }
}
