//! The in-app inbox provider. A message is stored under its idempotency key (the send key), so a duplicate finds the
//! existing message.

mod kind;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_core::records::contention_error;
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::origin::{INVALID_ORIGINS_MESSAGE, is_origin_or_wildcard};
use belfry_core::timeout::with_timeout;
use belfry_domain::delivery::StopRequest;
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Notification, Outcome, Reason, ReasonCode};
use belfry_inbox::{AddResult, Collapse, Group, Inboxes, MAX_CAPACITY, Message, NewMessage};
use belfry_provider_kit::setting::{ConfigError, config_error};
use serde::{Deserialize, Serialize};

/// Maximum number of messages written concurrently.
pub const CONCURRENCY: u16 = 64;
/// Longer than the stores' own deadlines, whose errors name the cause.
const TIMEOUT: Duration = Duration::from_secs(15);
const TIMED_OUT: &str = "an inbox was not written in time";
const SECS_PER_DAY: u64 = 24 * 3_600;

/// `[providers.<name>]` with `kind = "inbox"`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct InboxConfig {
    /// How long a message is retained.
    pub retention: ConfigDuration,
    /// How many messages one inbox holds.
    pub max_messages: u32,
    /// Origins of the web pages that may read inboxes (CORS); `*` allows any.
    pub origins: Vec<String>,
}

impl Default for InboxConfig {
    fn default() -> Self {
        Self { retention: ConfigDuration::from_secs(90 * SECS_PER_DAY), max_messages: 200, origins: Vec::new() }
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
        if !(1..=MAX_CAPACITY).contains(&self.max_messages) {
            errors.push(config_error("max_messages", "must be from 1 to 10000"));
        }
        errors
    }
}

pub struct InboxProvider {
    pub inboxes: Arc<Inboxes>,
    pub max_messages: u32,
    pub retention: Duration,
    pub clock: Arc<dyn Clock>,
}

impl InboxProvider {
    fn new_message(&self, outgoing: &OutgoingMessage, notification: &Notification, payload: &str) -> NewMessage {
        let now = self.clock.now();
        let brand = notification.brand.as_deref().unwrap_or(DEFAULT_BRAND).to_owned();
        let message = Message {
            id: outgoing.send_key,
            notification: notification.id,
            delivery: outgoing.delivery,
            group: Group {
                brand: Some(brand),
                class: outgoing.class.clone(),
                category: notification.category.clone(),
                app: None,
            },
            payload: payload.to_owned(),
            actor: None,
            created_at: now,
            expires_at: now.plus(self.retention),
            state: MessageState::Unread,
            snoozed_until: None,
            completed_actions: [].into(),
            version: 0,
        };
        let trigger_sources = notification.workflow.as_ref().and_then(|origin| origin.sources.clone());
        let sources = trigger_sources.unwrap_or_else(|| MessageSources {
            keys: vec![notification.id.0],
            at: notification.created_at,
            sequence: None,
        });
        // A redrive can repeat the delivery after its expiry.
        let retry_until = outgoing.expires_at.plus(notification.dedup_until.since(notification.created_at));
        let first_due_at = notification.send_at.into_iter().fold(notification.created_at, Ord::max);
        let collapse = notification.collapse.as_ref().map(|collapse| Collapse {
            key: outgoing.collapse_id(),
            version: collapse.version,
            due_at: if outgoing.send == 1 { first_due_at } else { now },
        });
        NewMessage { message, sources, retry_until, collapse }
    }
}

#[async_trait]
impl Provider for InboxProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::IdempotencyKey(self.retention)
    }

    fn deduplicates_atomically(&self) -> bool {
        true
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let (RenderedContent::Inbox { payload, actors, app }, Some(notification)) =
            (&outgoing.message, &call.notification)
        else {
            return Outcome::Refused {
                reason: Reason::with_detail(ReasonCode::RenderFailed, "the message is not an inbox message"),
            };
        };
        let owner = Owner { tenant: outgoing.tenant.clone(), environment: outgoing.environment.clone() };
        let recipient = RecipientRef { owner, recipient: outgoing.address.0.clone() };
        let mut new_message = self.new_message(outgoing, notification, payload);
        new_message.message.group.app.clone_from(app);
        if let Some(actors) = actors {
            new_message.message.actor.clone_from(&actors.latest);
            new_message.sources.keys.extend(&actors.keys);
        }
        let may_commit = || call.commit().is_ok();
        let add = self.inboxes.add(&recipient, &new_message, self.max_messages, &may_commit);
        let result = with_timeout(&*self.clock, TIMEOUT, add)
            .await
            .unwrap_or_else(|| Err(StoreError::Unavailable(TIMED_OUT.into())));
        let not_accepted = |code| Outcome::NotAccepted { retry_after: None, reason: Reason::new(code) };
        match result.map_err(|error| call.store_error.get_or_init(|| error)) {
            Ok(AddResult::Added) => Outcome::Accepted {
                provider_ref: Some(outgoing.send_key.to_string()),
                reason: Reason::new(ReasonCode::Ok),
            },
            Ok(AddResult::Withdrawn) => {
                call.stop_request
                    .get_or_init(|| StopRequest::Cancel { cancelled_by: "sender".into(), reason: "withdrawn".into() });
                not_accepted(ReasonCode::Ok)
            }
            Ok(AddResult::Superseded { by_version }) => {
                call.stop_request.get_or_init(|| StopRequest::Supersede { by_version });
                not_accepted(ReasonCode::Ok)
            }
            Ok(AddResult::NotAllowed) => not_accepted(ReasonCode::LeaseLost),
            Err(error) if !call.is_committed() || *error == contention_error() => not_accepted(ReasonCode::Unreachable),
            Err(_) => Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) },
        }
    }
}
