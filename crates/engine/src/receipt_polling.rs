//! Polls for the receipts of providers that send no callbacks.
//!
//! The time of the next request is the delivery's `receipt_until`, so it is stored with the call's outcome and survives
//! a restart. The sweeper starts this task when it finds such a delivery due; it is a separate task so that a slow
//! provider does not delay the recovery of leases. Two nodes may poll for the same receipt, which is applied once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use belfry_core::message::Address;
use belfry_core::message::push_token::token_sha256;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::provider::ReceiptPoller;
use belfry_core::ports::recipients::DeadToken;
use belfry_core::ports::renderer::MessageRenderError;
use belfry_core::worker::WorkerContext;
use belfry_domain::device::TokenRejection;
use belfry_domain::report::{DeliveryReport, PollResult};
use belfry_domain::{Delivery, DeliveryEvent, ReasonCode};
use futures::{StreamExt as _, stream};

use crate::EngineState;
use crate::settle::{ApplyEventError, SharedState};
use crate::sweeper::max_batch_size;

/// Maximum number of receipts that are being stored at once.
const MAX_CONCURRENCY: usize = 32;

/// Returns the poller of the delivery's provider, if it has one and there is a message id to poll for.
pub(super) fn poller_for<'a>(policy: &'a Policy, delivery: &Delivery) -> Option<&'a dyn ReceiptPoller> {
    let poller = policy.providers.get(&delivery.lane.provider)?.adapter.receipt_poller();
    poller.filter(|_| delivery.provider_ref.is_some())
}

/// Starts the polling task unless it is already running. The task ends when no receipt is due.
pub(super) fn ensure_running(engine: &SharedState) {
    if engine.is_polling_receipts.swap(true, Ordering::SeqCst) {
        return;
    }
    let guard = Arc::new(RunningGuard(engine.clone()));
    engine.supervisor.spawn("receipt polling", guard, |guard, context| async move {
        let engine = &guard.0;
        if let Err(error) = poll_due_receipts(engine, &context).await {
            engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "apply", error });
        }
    });
}

/// Clears the running flag on drop, so that the sweeper can restart the task however it ended.
struct RunningGuard(SharedState);

impl Drop for RunningGuard {
    fn drop(&mut self) {
        self.0.is_polling_receipts.store(false, Ordering::SeqCst);
    }
}

async fn poll_due_receipts(engine: &EngineState, context: &WorkerContext) -> Result<(), StoreError> {
    loop {
        let policy = engine.policy();
        let due_deliveries =
            engine.deps.deliveries.list_receipt_overdue(engine.deps.clock.now(), max_batch_size()).await?;
        let mut by_provider: BTreeMap<&str, (&dyn ReceiptPoller, Vec<&Delivery>)> = BTreeMap::new();
        for delivery in &due_deliveries {
            if let Some(poller) = poller_for(&policy, delivery) {
                by_provider.entry(&delivery.lane.provider).or_insert((poller, Vec::new())).1.push(delivery);
            }
        }
        let is_last_page = by_provider.is_empty() || due_deliveries.len() < usize::from(max_batch_size());
        for (poller, deliveries) in by_provider.values() {
            poll_provider(engine, *poller, deliveries).await?;
        }
        context.report_progress();
        if is_last_page {
            return Ok(());
        }
    }
}

/// Polls one provider for the receipts of `deliveries`. A store error leaves only the affected deliveries due.
async fn poll_provider(
    engine: &EngineState,
    poller: &dyn ReceiptPoller,
    deliveries: &[&Delivery],
) -> Result<(), StoreError> {
    let provider_refs: Vec<&str> = deliveries.iter().filter_map(|delivery| delivery.provider_ref.as_deref()).collect();
    let reports = poller.fetch_receipts(&provider_refs).await.unwrap_or_else(|reason| {
        if let Some(delivery) = deliveries.first() {
            engine.emit_receipt_event(delivery, ProviderEvent::ReceiptPollFailed { reason });
        }
        Vec::new()
    });
    let mut update_futures = Vec::new();
    for delivery in deliveries {
        let report = reports.iter().find(|report| delivery.provider_ref.as_ref() == Some(&report.provider_ref));
        update_futures.push(engine.apply_poll_result(poller, delivery, report));
    }
    let results: Vec<Result<(), StoreError>> =
        stream::iter(update_futures).buffer_unordered(MAX_CONCURRENCY).collect().await;
    results.into_iter().collect()
}

impl EngineState {
    async fn apply_poll_result(
        &self,
        poller: &dyn ReceiptPoller,
        delivery: &Delivery,
        report: Option<&DeliveryReport>,
    ) -> Result<(), StoreError> {
        let event = match report {
            None => self.poll_again_or_give_up(poller, delivery),
            Some(report) if report.is_failure() => {
                // Invalidate the token or report the misconfiguration before storing the report. Until it is stored,
                // the receipt stays due, so the poll is repeated after a crash and neither step is lost.
                match report.reason.code {
                    ReasonCode::NoSuchRecipient => self.invalidate_reported_token(delivery).await?,
                    reason if reason.is_account_or_sender_error() => {
                        self.emit_receipt_event(delivery, ProviderEvent::Misconfigured { reason });
                    }
                    _ => {}
                }
                DeliveryEvent::Reported { send: delivery.send, report: report.clone() }
            }
            Some(DeliveryReport { provider_ref, reason, .. }) => DeliveryEvent::ReceiptPolled {
                provider_ref: provider_ref.clone(),
                result: PollResult::PassedOn(reason.clone()),
            },
        };
        self.apply_poll_event(delivery, event).await?;
        if report.is_some_and(DeliveryReport::is_failure) {
            // A failure report leaves the state unchanged if another copy may have arrived. Close the receipt window,
            // so that the delivery is not polled forever.
            self.apply_poll_event(delivery, DeliveryEvent::ReceiptWindowClosed).await?;
        }
        Ok(())
    }

    async fn apply_poll_event(&self, delivery: &Delivery, event: DeliveryEvent) -> Result<(), StoreError> {
        match self.apply_with_retry(delivery.id, event, |stored| self.class_of(stored), None).await {
            Err(ApplyEventError::StoreUnavailable(error)) => Err(error),
            Ok(()) | Err(ApplyEventError::TooEarly) => Ok(()),
        }
    }

    /// Returns the event that schedules the next poll, doubling the wait, or that closes the receipt window once the
    /// provider has discarded the receipt or the class's receipt window has passed.
    fn poll_again_or_give_up(&self, poller: &dyn ReceiptPoller, delivery: &Delivery) -> DeliveryEvent {
        let (now, called_at) = (self.deps.clock.now(), delivery.last_call_at());
        let deadline = called_at.plus(poller.retention().min(self.class_of(delivery).receipt_window));
        match delivery.provider_ref.clone().filter(|_| now < deadline) {
            Some(provider_ref) => {
                let next_poll_at = now.plus(now.since(called_at).max(poller.delay())).min(deadline);
                DeliveryEvent::ReceiptPolled { provider_ref, result: PollResult::NotReady { next_poll_at } }
            }
            None => DeliveryEvent::ReceiptWindowClosed,
        }
    }

    /// Marks the delivery's token as dead from the time of the call, so that a device that has registered again since
    /// then stays live.
    async fn invalidate_reported_token(&self, delivery: &Delivery) -> Result<(), StoreError> {
        let Some((owner, recipient)) = self.find_owner_and_recipient(delivery).await? else { return Ok(()) };
        let recipient = recipient.filter(|_| delivery.stored_device_id().is_some());
        let Some((token, device)) = self.find_token(&owner, recipient.as_deref(), delivery).await? else {
            return Ok(());
        };
        let (rejection, app) = (TokenRejection::Unregistered, delivery.device.as_ref());
        let dead_token = DeadToken {
            kind: delivery.channel,
            app: app.and_then(|app| app.app.clone()),
            environment: app.and_then(|app| app.environment.clone()),
            recipient,
            device,
            hash: delivery.address_hash.clone(),
            token_sha256: token_sha256(delivery.channel, &token),
            rejection,
            since: Some(delivery.last_call_at()),
            reported_at: self.deps.clock.now(),
            notification: delivery.notification,
            delivery: delivery.id,
        };
        let is_stored_device = self.deps.recipients.invalidate_token(&owner, &dead_token).await?;
        self.emit_receipt_event(delivery, ProviderEvent::TokenRefused { rejection, is_stored_device });
        Ok(())
    }

    /// Returns the owner and the recipient's id. A delivery does not name its environment, so each one is tried.
    async fn find_owner_and_recipient(
        &self,
        delivery: &Delivery,
    ) -> Result<Option<(Owner, Option<String>)>, StoreError> {
        let mut environments = vec!["live".to_owned()];
        environments.extend(self.policy().environments.keys().cloned());
        for environment in environments {
            let owner = Owner { tenant: delivery.tenant.clone(), environment };
            if let Some(record) = self.deps.deliveries.read(&owner, delivery.notification).await? {
                return Ok(Some((owner, record.notification.recipient)));
            }
        }
        Ok(None)
    }

    /// Returns the call's token and the id of its stored device, unless that or the request's content has been deleted.
    async fn find_token(
        &self,
        owner: &Owner,
        recipient: Option<&str>,
        delivery: &Delivery,
    ) -> Result<Option<(Address, Option<String>)>, StoreError> {
        if let Some(recipient) = recipient {
            let mut devices = self.deps.recipients.get_recipient(owner, recipient).await?.unwrap_or_default().devices;
            // A readdressed delivery went to another device than its slot names.
            devices.sort_by_key(|device| delivery.stored_device_id() != Some(&device.id));
            return Ok(devices.into_iter().find_map(|device| {
                let mut tokens = std::iter::once(device.token).chain(device.previous_tokens);
                Some((tokens.find(|token| token.hash == delivery.address_hash)?.token, Some(device.id)))
            }));
        }
        let Some(inputs) = self.deps.deliveries.get_inputs(delivery.notification).await? else { return Ok(None) };
        match self.deps.renderer.render(delivery, &inputs).await {
            Ok(rendered) => Ok(Some((rendered.address, None))),
            Err(MessageRenderError::Permanent(_)) => Ok(None),
            Err(MessageRenderError::Store(error)) => Err(error),
            Err(MessageRenderError::Busy { .. }) => Err(StoreError::Unavailable("the renderer is busy".into())),
        }
    }

    fn emit_receipt_event(&self, delivery: &Delivery, event: ProviderEvent) {
        self.deps.telemetry.record(&TelemetryEvent::Provider { provider: delivery.lane.provider.clone(), event });
    }
}
