//! Undoes the effects of token refusals once it is clear that the tokens were not at fault: restores the quarantined
//! devices and requeues the failed deliveries.

use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::DeviceScope;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DeadToken, MAX_DEAD_TOKEN_PAGE_SIZE};
use belfry_core::worker::WorkerContext;
use belfry_domain::delivery::State;
use belfry_domain::rejection_spike::RejectionSpikeDetector;
use belfry_domain::{Delivery, DeliveryEvent};

use crate::EngineState;
use crate::settle::{ApplyEventError, SharedState};
use crate::tokens::MAX_REMEMBERED_TOKENS;

/// Minimum time between scans of one owner's stored dead tokens.
pub(super) const SCAN_INTERVAL: Duration = Duration::from_secs(60);
/// Retry delay after a token could not be restored.
const RETRY_DELAY: Duration = Duration::from_millis(250);

impl EngineState {
    /// Restores the tokens that were quarantined before the rejection spike was detected. Tokens that this process
    /// quarantined are in memory; those from other nodes, or from before a restart, are read from the store.
    pub(super) async fn restore_quarantined_tokens(&self, owner: &Owner, delivery: &Delivery) {
        let provider = &delivery.lane.provider;
        let now = self.deps.clock.monotonic();
        let mut dead_tokens = self.tokens.take_quarantined(provider, now);
        if dead_tokens.len() == MAX_REMEMBERED_TOKENS {
            let effect = "after a wave of refusals, older tokens are restored only for tenants that are still sending";
            self.deps.telemetry.record(&TelemetryEvent::LimitReached { effect });
        }
        if self.tokens.begin_scan(provider, owner, now) {
            match self.load_recent_refusals(owner, delivery).await {
                Ok(stored_tokens) => {
                    let is_new = |dead_token: &DeadToken| {
                        dead_tokens.iter().all(|(_, known_token)| known_token.delivery != dead_token.delivery)
                    };
                    let stored_tokens: Vec<DeadToken> = stored_tokens.into_iter().filter(is_new).collect();
                    dead_tokens.extend(stored_tokens.into_iter().map(|dead_token| (owner.clone(), dead_token)));
                }
                Err(error) => {
                    // The next refusal retries the scan.
                    self.tokens.forget_scan(provider, owner);
                    self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "dead", error });
                }
            }
        }
        self.restore_tokens(provider, dead_tokens).await;
    }

    /// Loads the owner's token refusals on this channel that fall within the spike detection window, may be due to
    /// Belfry's configuration, and concern devices that this provider serves.
    async fn load_recent_refusals(&self, owner: &Owner, delivery: &Delivery) -> Result<Vec<DeadToken>, StoreError> {
        let (deps, policy) = (&self.deps, self.policy());
        let since = deps.clock.now().minus(RejectionSpikeDetector::WINDOW);
        let mut dead_tokens = Vec::new();
        let mut cursor: Option<String> = None;
        loop {
            let page =
                deps.recipients.list_dead_tokens(owner, since, cursor.as_deref(), MAX_DEAD_TOKEN_PAGE_SIZE).await?;
            dead_tokens.extend(page.tokens.into_iter().filter(|dead_token| {
                let device =
                    DeviceScope { app: dead_token.app.as_deref(), environment: dead_token.environment.as_deref() };
                dead_token.kind == delivery.channel
                    && dead_token.rejection.may_be_misconfiguration()
                    && policy.reroute(dead_token.kind, device) == Some(delivery.lane.provider.as_str())
            }));
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        Ok(dead_tokens)
    }

    /// Restores the tokens in three steps. First all devices are reactivated, because a delivery claimed while its
    /// device is quarantined ends as suppressed, and the quarantine may stem from another delivery's refusal. Then each
    /// delivery is requeued, and its dead-token record is removed last, so that the next node can finish after a crash.
    /// Anything that fails is retried later.
    async fn restore_tokens(&self, provider: &str, dead_tokens: Vec<(Owner, DeadToken)>) {
        let mut reactivation_result = Ok(());
        for (owner, dead_token) in &dead_tokens {
            if reactivation_result.is_ok() {
                reactivation_result = self.deps.recipients.reactivate_device(owner, dead_token).await;
            }
        }
        let mut restored_count = 0;
        for (owner, dead_token) in dead_tokens {
            let requeue_result = if let Err(error) = &reactivation_result {
                Err(error.clone())
            } else {
                self.requeue_refused_delivery(&owner, &dead_token).await
            };
            let report_error =
                |error| self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "exhume", error });
            if requeue_result.map_err(report_error) == Ok(true) {
                restored_count += 1;
            } else if self.tokens.restore_later(provider, owner, dead_token) {
                let effect = "a device token stays quarantined, because too many are waiting to be restored";
                self.deps.telemetry.record(&TelemetryEvent::LimitReached { effect });
            }
        }
        if restored_count > 0 {
            self.emit_provider_event(provider, ProviderEvent::TokensRestored { token_count: restored_count });
        }
    }

    /// Requeues the delivery whose call produced the refusal. Returns false if that refusal has not been settled yet.
    async fn requeue_refused_delivery(&self, owner: &Owner, dead_token: &DeadToken) -> Result<bool, StoreError> {
        let deliveries = self.deps.deliveries.load(vec![dead_token.delivery]).await?;
        if deliveries.iter().any(|delivery| matches!(delivery.state, State::Sending { .. })) {
            return Ok(false);
        }
        // Restore the device again: the delivery's own call may have quarantined it since.
        self.deps.recipients.reactivate_device(owner, dead_token).await?;
        match self
            .apply_with_retry(
                dead_token.delivery,
                DeliveryEvent::TokenRejectionReverted,
                |delivery| self.class_of(delivery),
                None,
            )
            .await
        {
            Ok(()) => self.deps.recipients.restore_token(owner, dead_token).await.map(|()| true),
            Err(ApplyEventError::TooEarly) => Ok(false),
            Err(ApplyEventError::StoreUnavailable(error)) => Err(error),
        }
    }
}

/// Retries restores that could not be completed immediately. Runs as its own task, because the provider may never be
/// called again.
pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    loop {
        context.idle(engine.tokens.wait_for_pending_restores()).await;
        engine.sleep(RETRY_DELAY).await;
        for (provider, dead_tokens) in engine.tokens.take_pending_restores() {
            engine.restore_tokens(&provider, dead_tokens).await;
        }
    }
}
