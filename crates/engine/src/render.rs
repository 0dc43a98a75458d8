//! Renders the message for a call from the inputs frozen at accept time.

use belfry_core::crypto::mail_origin::MailOrigin;
use belfry_core::message::{OutgoingMessage, RenderedContent, hash_with_settings};
use belfry_core::policy::{ConfiguredProvider, Policy};
use belfry_core::ports::deliveries::Claim;
use belfry_core::ports::renderer::MessageRenderError;
use belfry_domain::delivery::DeferReason;
use belfry_domain::key::{Key, KeyKind, derive_key};
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Reason, ReasonCode};

use crate::EngineState;
use crate::deferrals::STORE_RETRY_DELAY;
use crate::settle::DeliverySnapshot;

/// Returns the key by which a provider deduplicates calls. An email gets a new one when it is redriven after the
/// provider reported dropping it, because the provider would answer the old key with the dropped email's id and send
/// nothing. The key changes only at a redrive or with the address, so a call that may have arrived and its resends share one.
fn send_key(delivery: &Delivery) -> Key {
    let mut key = delivery.id.send_key(delivery.send);
    if delivery.new_address.is_some() {
        // A provider refuses a key that it has seen with another address.
        key = derive_key(KeyKind::Send, &[key.as_bytes(), delivery.address_hash.as_bytes()]);
    }
    if delivery.channel != ChannelKind::Email {
        return key;
    }
    let events = delivery.timeline.entries_for_send(delivery.send).iter().rev().map(|entry| &entry.event);
    let mut events_before_redrive = events.skip_while(|event| !matches!(event, TimelineEvent::Redriven { .. }));
    let dropped_ref = events_before_redrive.find_map(|event| match event {
        TimelineEvent::Reported(report) if report.reason.code.is_account_or_sender_error() => {
            Some(&report.provider_ref)
        }
        _ => None,
    });
    dropped_ref.map_or(key, |dropped_ref| derive_key(KeyKind::Send, &[key.as_bytes(), dropped_ref.as_bytes()]))
}

/// Renders the message. If an earlier call may have arrived, the content must be identical to that call's.
pub(super) async fn render_message(
    engine: &EngineState,
    claim: &Claim,
    provider: &ConfiguredProvider,
    delivery: &mut DeliverySnapshot<'_>,
) -> Result<OutgoingMessage, DeliveryEvent> {
    let notification = &claim.notification;
    let Some(inputs) = &claim.inputs else {
        return Err(DeliveryEvent::BuildFailed(Reason::with_detail(
            ReasonCode::RenderFailed,
            "the content has been purged",
        )));
    };
    let renderer = &engine.deps.renderer;
    let mut rendered = renderer.render(delivery, inputs).await.map_err(|error| render_failure(engine, error))?;
    if let RenderedContent::Push { payload, settings } = &mut rendered.message
        && settings.has_unread_badge
    {
        let filled = renderer.fill_badge(notification, delivery, payload).await;
        *payload = filled.map_err(|error| render_failure(engine, error))?;
    }
    let policy = engine.policy();
    apply_provider_settings(&policy, provider, delivery, &rendered.hash, &mut rendered.message)?;
    Ok(OutgoingMessage {
        channel: delivery.channel,
        class: delivery.class.clone(),
        is_required: policy.classes.get(&delivery.class).is_none_or(|class| class.required),
        tenant: notification.tenant.clone(),
        environment: notification.environment.clone(),
        notification: notification.id,
        delivery: delivery.id,
        send: delivery.send,
        send_key: send_key(delivery),
        sealed_origin: (notification.marks_origin && delivery.channel == ChannelKind::Email).then(|| {
            let secret = &engine.deps.secret;
            MailOrigin::new(secret, notification, delivery, delivery.send).seal(secret, delivery.id, delivery.send)
        }),
        signing_keys: Vec::new(),
        message_key: notification.message_key(delivery.send),
        date: delivery.email_date.unwrap_or(notification.created_at),
        // An email from before store format 0.8 keeps the headers that it may have been sent with.
        omits_utf8_addresses: delivery.email_date.is_some(),
        expires_at: delivery.expires_at,
        address: rendered.address,
        seen_token: matches!(rendered.message, RenderedContent::Push { .. })
            .then(|| (engine.deps.create_seen_token)(delivery.id)),
        message: rendered.message,
        collapse_key: notification.collapse.as_ref().map(|collapse| collapse.key.clone()),
    })
}

/// Adds the provider's headers to an email, and records the hash of what is sent. `hash` is that of `message`.
fn apply_provider_settings(
    policy: &Policy,
    provider: &ConfiguredProvider,
    delivery: &mut DeliverySnapshot<'_>,
    hash: &str,
    message: &mut RenderedContent,
) -> Result<(), DeliveryEvent> {
    let name = &delivery.lane.provider;
    let is_resend = delivery.this_send_may_have_arrived();
    if let (Some(headers), RenderedContent::Email(email)) = (policy.email_headers.get(name), message) {
        // The headers were configured after a call that may have arrived, whose copy must not have them either.
        if is_resend && hash_with_settings(hash, provider.adapter.settings_fingerprint()) == delivery.content_hash {
            return Ok(());
        }
        for (name, value) in headers {
            if email.headers.iter().chain(&email.raw_headers).all(|(own, _)| !own.eq_ignore_ascii_case(name)) {
                email.headers.push((name.clone(), value.clone()));
            }
        }
    }
    let content_hash = hash_with_settings(hash, policy.settings_fingerprint(name));
    if content_hash != delivery.content_hash {
        if is_resend && !matches_earlier_hash(policy, hash, delivery) {
            return Err(DeliveryEvent::ContentChanged);
        }
        delivery.update(|updated| updated.content_hash = content_hash);
    }
    Ok(())
}

pub(super) fn render_failure(engine: &EngineState, error: MessageRenderError) -> DeliveryEvent {
    match error {
        MessageRenderError::Permanent(location) => {
            DeliveryEvent::BuildFailed(Reason::with_detail(ReasonCode::RenderFailed, location))
        }
        MessageRenderError::Busy { retry_after } => engine.defer_for(retry_after, DeferReason::Retry),
        MessageRenderError::Store(_) => engine.defer_for(STORE_RETRY_DELAY, DeferReason::Retry),
    }
}

/// Whether the stored content hash matches `hash`, either combined with an earlier provider's settings fingerprint
/// (after a failover) or alone (stored before fingerprints were introduced).
fn matches_earlier_hash(policy: &Policy, hash: &str, delivery: &Delivery) -> bool {
    let mut previous_providers = policy.providers.keys().filter(|name| delivery.has_failed_over_from(name));
    hash == delivery.content_hash
        || previous_providers
            .any(|name| hash_with_settings(hash, policy.settings_fingerprint(name)) == delivery.content_hash)
}
