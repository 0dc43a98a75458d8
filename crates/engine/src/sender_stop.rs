//! Handles a recipient's opt-out (STOP), which applies to one sender. It is checked after rendering, because the
//! provider needs the rendered message to determine the sender. Also records what a reply needs to find its message.

use belfry_core::message::OutgoingMessage;
use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::consent::Consent;
use belfry_core::policy::phone_aliases::PhoneAliases;
use belfry_core::policy::recent_sends::{RecentSend, RecentSends};
use belfry_core::policy::{ConfiguredProvider, Route};
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::provider::CallContext;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::find_blocking;
use belfry_domain::{DeliveryEvent, Outcome, Reason, ReasonCode};

use crate::EngineState;

/// # Errors
/// The suppression event to settle if the recipient has sent STOP to the message's sender.
pub(super) fn check(
    engine: &EngineState,
    provider: &ConfiguredProvider,
    route: &[Route],
    subject: CallSubject<'_>,
    outgoing: &OutgoingMessage,
    consent: &Consent,
) -> Result<(), DeliveryEvent> {
    if consent.suppressions.is_empty() {
        return Ok(());
    }
    // Where only Belfry enforces a STOP, load balancing must not get around it.
    let ignores_stop = |peer: &&ConfiguredProvider| {
        outgoing.channel.spec().providers_ignore_stop
            || peer.adapter.sender(outgoing).is_some_and(|sender| peer.adapter.may_ignore_stop(sender))
    };
    let policy = engine.policy();
    let peers = route.iter().filter_map(|peer| policy.providers.get(&peer.provider));
    let mut providers = peers.filter(ignores_stop).chain([provider]);
    let stop = providers.find_map(|provider| {
        let subject = CallSubject { sender: provider.adapter.sender(outgoing), ..subject };
        find_blocking(&consent.suppressions, &subject, engine.deps.clock.now())
            .filter(|suppression| suppression.sender.is_some())
    });
    match stop {
        Some(stop_suppression) => Err(DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::with_detail(
            ReasonCode::SenderStopped,
            stop_suppression.describe(subject.class),
        )))),
        None => Ok(()),
    }
}

/// Stores the message's sender before the call, if any tenant receives replies. Tenants that do not are recorded
/// too, so that an answer to them reaches nobody else.
pub(super) async fn record_recent_send(
    engine: &EngineState,
    claim: &Claim,
    provider: &ConfiguredProvider,
    outgoing: &OutgoingMessage,
) -> Result<(), DeliveryEvent> {
    let deps = &engine.deps;
    let Some((sender, vault)) = provider.adapter.sender(outgoing).zip(deps.vault.as_ref()) else {
        return Ok(());
    };
    if engine.policy().reply_sinks.is_empty() {
        return Ok(());
    }
    let send = RecentSend {
        owner: Owner::from_notification(&claim.notification),
        sender: sender.to_owned(),
        notification: claim.notification.id,
        delivery: claim.delivery.id,
        at: deps.clock.now(),
    };
    let recorded = Box::pin(RecentSends::record(vault, &claim.delivery.address_hash, send)).await;
    recorded.map_err(|error| engine.defer_for_unreadable("replies", error))
}

/// Stores the ids under which the recipient's STOP may arrive. Not retried, because receipts have them too.
pub(super) async fn record_recipient_ids(engine: &EngineState, claim: &Claim, call: &CallContext) {
    let deps = &engine.deps;
    let Some((ids, vault)) = call.recipient_ids.get().zip(deps.vault.as_ref()) else { return };
    let aliases = PhoneAliases { vault, secret: &deps.secret };
    if let Err(error) = Box::pin(aliases.record(ids, &claim.delivery.address_hash, deps.clock.now())).await {
        deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "opt_outs", error });
    }
}

/// Stores a STOP reported by a refusal, but only if the provider would also report a START; otherwise the
/// suppression would block login codes forever. Not retried: if the store is unavailable, the next message is
/// refused too.
pub(super) async fn record_reported_stop(
    engine: &EngineState,
    claim: &Claim,
    provider: &ConfiguredProvider,
    outgoing: &OutgoingMessage,
    outcome: &Outcome,
) {
    let (adapter, deps) = (&provider.adapter, &engine.deps);
    if outcome.reason().code == ReasonCode::SenderStopped
        && adapter.sends_receipts()
        && let Some(sender) = adapter.sender(outgoing)
    {
        let entry = SuppressionEntry::from_stop((&claim.delivery).into(), sender, deps.clock.now());
        if let Err(error) =
            deps.suppressions.put_suppression(&Owner::from_notification(&claim.notification), &entry).await
        {
            deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "suppress", error });
        }
    }
}
