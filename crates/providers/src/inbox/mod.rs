//! The in-app inbox provider. A message is stored under its idempotency key (the send key), so a duplicate finds the
//! existing message.

mod kind;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::inbox::InboxMessageContent;
use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::origin::{INVALID_ORIGINS_MESSAGE, is_origin_or_wildcard};
use belfry_domain::inbox::Inbox;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::setting::{ConfigError, config_error};
use serde::{Deserialize, Serialize};

/// Maximum number of messages written concurrently.
pub const CONCURRENCY: u16 = 64;
const SECS_PER_DAY: u64 = 24 * 3_600;

/// `[providers.<name>]` with `kind = "inbox"`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct InboxConfig {
    /// How long a message is retained.
    pub retention: ConfigDuration,
    /// Origins of the web pages that may read inboxes (CORS); `*` allows any.
    pub origins: Vec<String>,
}

impl Default for InboxConfig {
    fn default() -> Self {
        Self { retention: ConfigDuration::from_secs(90 * SECS_PER_DAY), origins: Vec::new() }
    }
}

impl InboxConfig {
    #[must_use]
    pub fn config_errors(&self) -> Vec<ConfigError> {
        let mut errors = Vec::new();
        if !self.origins.iter().all(|origin| is_origin_or_wildcard(origin)) {
            errors.push(config_error("origins", INVALID_ORIGINS_MESSAGE));
        }
        if !(ConfigDuration::from_secs(1)..=ConfigDuration::from_secs(3_650 * SECS_PER_DAY)).contains(&self.retention) {
            errors.push(config_error("retention", "must be from 1s to 3650d"));
        }
        errors
    }
}

pub struct InboxProvider {
    pub vault: Arc<Vault>,
    pub retention: Duration,
    pub clock: Arc<dyn Clock>,
}

#[async_trait]
impl Provider for InboxProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::IdempotencyKey(self.retention)
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let RenderedContent::Inbox { payload } = &outgoing.message else {
            return Outcome::Refused {
                reason: Reason::with_detail(ReasonCode::RenderFailed, "the message is not an inbox message"),
            };
        };
        let not_accepted = |code| Outcome::NotAccepted { retry_after: None, reason: Reason::new(code) };
        let (message_id, now) = (outgoing.send_key, self.clock.now());
        let message = InboxMessageContent {
            notification: outgoing.notification,
            class: outgoing.class.clone(),
            payload: payload.clone(),
            created_at: now,
            expires_at: now.plus(self.retention),
        };
        let note_newer_record = |error: &StoreError| {
            if matches!(error, StoreError::Newer(_)) {
                call.newer_record.get_or_init(|| error.clone());
            }
        };
        // Store the content first. The recipient cannot see it until their inbox references it.
        let Ok(expires_at) = self
            .vault
            .update(message_id.into(), |stored| stored.get_or_insert_with(|| message.clone()).expires_at)
            .await
            .inspect_err(note_newer_record)
        else {
            return not_accepted(ReasonCode::Unreachable);
        };
        if call.commit().is_err() {
            return not_accepted(ReasonCode::LeaseLost);
        }
        let owner = Owner { tenant: outgoing.tenant.clone(), environment: outgoing.environment.clone() };
        let recipient = RecipientRef { owner, recipient: outgoing.address.0.clone() };
        let add_to_inbox = |inbox: &mut Option<Inbox>| {
            inbox.get_or_insert_default().add(message_id, outgoing.delivery, expires_at, now)
        };
        let Ok(evicted) =
            self.vault.update(recipient.inbox_key().into(), add_to_inbox).await.inspect_err(note_newer_record)
        else {
            return Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
        };
        if let Some(evicted_id) = evicted {
            // A failure is ignored, because the evicted message is also deleted when it expires.
            self.vault.remove(evicted_id.into()).await.ok();
        }
        Outcome::Accepted { provider_ref: Some(message_id.to_string()), reason: Reason::new(ReasonCode::Ok) }
    }
}
