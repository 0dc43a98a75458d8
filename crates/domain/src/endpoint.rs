//! A registered webhook endpoint (Standard Webhooks 1.0): its URL, signing keys, credentials and health.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::admission::AdmissionVerdict;
use crate::channel::ChannelKind;
use crate::class::Class;
use crate::delivery::{DeferReason, Delivery, ParkReason, State};
use crate::hex::hex;
use crate::key::{Key, KeyKind, derive_key};
use crate::lane::named_enum;
use crate::notification::Notification;
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::retry::MAX_RETRY_AFTER;
use crate::step::DeliveryEvent;
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

/// Prefix of an endpoint's name when it is used as an address or address slot.
pub const ENDPOINT_PREFIX: &str = "endpoint:";
/// Separates the tenant from the rest of a [`Delivery::queue`] name. Tenant names cannot contain it.
pub const QUEUE_SEPARATOR: char = '\u{1f}';
/// Maximum number of signing keys active at once.
pub const MAX_SIGNING_KEYS: usize = 4;
const MAX_ROTATIONS: usize = 16;
/// Minimum interval between recorded failures, so that a dead receiver does not cost a write per call.
const FAILURE_WRITE_INTERVAL: Duration = Duration::from_secs(10);
/// Leaves the last retry time to wait for a worker before the expiry.
const LAST_RETRY_MARGIN: Duration = Duration::from_secs(300);

/// A webhook provider's retry, disabling and concurrency settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointRules {
    /// Delays after the first failure, the second, and so on. Retries stop after the last.
    pub retry_schedule: Vec<Duration>,
    /// An endpoint is disabled after failing continuously for this long.
    pub disable_after: Duration,
    /// Maximum concurrent calls to each receiver.
    pub max_concurrent_calls: u16,
}

impl EndpointRules {
    /// Returns the class adjusted for webhooks. The retry schedule limits the attempts, and also the resends after an
    /// unknown outcome, which receivers deduplicate by id. The lane's retry budget is bypassed, because one dead
    /// receiver could exhaust it for all the others.
    #[must_use]
    pub fn webhook_class(&self, mut class: Class) -> Class {
        let retry_count = u32::try_from(self.retry_schedule.len()).unwrap_or(u32::MAX);
        class.retry.max_attempts = class.retry.max_attempts.min(retry_count.saturating_add(1));
        // The schedule sets the delays, and the class only adds jitter.
        class.retry.max_delay = class.retry.base_delay;
        Class { resend_limit: if class.is_at_most_once() { 0 } else { retry_count }, budget_exempt: true, ..class }
    }

    /// Sets the outcome's retry delay from the schedule, adding up to 10% of random jitter, unless the receiver asked
    /// for a longer delay. A retry that would come after the delivery's expiry, in `time_left`, comes just before it.
    #[must_use]
    pub fn with_retry_delay(
        &self,
        mut outcome: Outcome,
        attempts_before: u32,
        time_left: Duration,
        jitter: u64,
    ) -> Outcome {
        if let Outcome::NotAccepted { retry_after, .. } | Outcome::Unknown { retry_after, .. } = &mut outcome {
            let max_delay = time_left.checked_sub(LAST_RETRY_MARGIN).unwrap_or(Duration::MAX);
            let add_jitter =
                |delay: &Duration| (*delay + crate::retry::scale_by_jitter(*delay / 10, jitter)).min(max_delay);
            *retry_after = self.retry_schedule.get(attempts_before as usize).map(add_jitter).max(*retry_after);
        }
        outcome
    }
}

named_enum!(
    /// Why an endpoint is disabled.
    DisabledReason {
        /// The endpoint responded with 410.
        Gone = "gone",
        Failing = "failing",
        ByHand = "by_hand",
    }
);

/// A registered webhook endpoint. Not `Debug`, because its URL, keys and credentials are secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub name: String,
    pub url: String,
    /// The upper 32 bits are generated at creation and the lower 32 bits change with each `url`. A delivery accepted
    /// under another generation was meant for a different endpoint or URL.
    pub generation: u64,
    /// `whsec_…` or `whsk_…`.
    #[serde(rename = "key")]
    pub signing_key: String,
    /// Previous keys, newest first, each with the time until which it still signs.
    #[serde(rename = "earlier_keys")]
    pub previous_keys: Vec<(String, UnixMs)>,
    /// The most recent rotations: their idempotency keys and request fingerprints.
    pub rotations: Vec<(Key, String)>,
    /// Address to notify when the endpoint is disabled.
    pub owner_email: Option<String>,
    #[serde(default, skip_serializing_if = "EndpointCredentials::is_empty")]
    pub credentials: EndpointCredentials,
    pub health: EndpointHealth,
}

/// What a receiver requires in each request besides the signature. Not `Debug`, because the values are secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EndpointCredentials {
    pub auth: EndpointAuth,
    /// Custom headers, by lower-case name.
    pub headers: BTreeMap<String, String>,
}

/// How Belfry authenticates to a receiver.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum EndpointAuth {
    #[default]
    None,
    Basic {
        username: String,
        password: String,
    },
    Bearer {
        token: String,
    },
}

/// A change to an endpoint's credentials. A field that is `None` stays unchanged, because callers cannot read the
/// stored value to send it again.
#[derive(Clone, Default)]
pub struct CredentialsUpdate {
    pub auth: Option<EndpointAuth>,
    pub headers: Option<BTreeMap<String, String>>,
}

/// Why an endpoint's credentials cannot be updated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CredentialsError {
    /// The URL changes while `auth` is kept. Anyone who can change the URL could then capture the secret on their own
    /// server.
    UrlChangedWithoutAuth,
    /// The URL changes while the custom headers are kept, which could leak them in the same way.
    UrlChangedWithoutHeaders,
    /// Both `auth` and a custom header would set `Authorization`.
    ConflictingAuthorization,
}

impl EndpointCredentials {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.auth == EndpointAuth::None && self.headers.is_empty()
    }

    /// Returns the credentials after `update`.
    ///
    /// # Errors
    /// [`CredentialsError`].
    pub fn with_update(&self, update: &CredentialsUpdate, url_changes: bool) -> Result<Self, CredentialsError> {
        if url_changes && update.auth.is_none() && self.auth != EndpointAuth::None {
            return Err(CredentialsError::UrlChangedWithoutAuth);
        }
        if url_changes && update.headers.is_none() && !self.headers.is_empty() {
            return Err(CredentialsError::UrlChangedWithoutHeaders);
        }
        let auth = update.auth.as_ref().unwrap_or(&self.auth).clone();
        let headers = update.headers.as_ref().unwrap_or(&self.headers).clone();
        if auth != EndpointAuth::None && headers.contains_key("authorization") {
            return Err(CredentialsError::ConflictingAuthorization);
        }
        Ok(Self { auth, headers })
    }
}

/// An endpoint's health, derived from its responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointHealth {
    /// When the endpoint was created, enabled or given a new URL. Results of calls made before then are outdated.
    #[serde(rename = "since")]
    pub reset_at: UnixMs,
    pub disabled: Option<(DisabledReason, UnixMs)>,
    /// Times of the first failure since the last success and of the latest recorded failure.
    #[serde(rename = "failing")]
    pub failure_span: Option<(UnixMs, UnixMs)>,
    /// The endpoint asked not to be called before this time.
    pub not_before: Option<UnixMs>,
}

impl EndpointHealth {
    #[must_use]
    pub const fn new(reset_at: UnixMs) -> Self {
        Self { reset_at, disabled: None, failure_span: None, not_before: None }
    }

    /// Returns the health with all failures cleared, including any delay the endpoint asked for.
    #[must_use]
    pub fn enabled(self, now: UnixMs) -> Self {
        if self == Self::new(self.reset_at) { self } else { Self::new(now) }
    }

    #[must_use]
    pub fn disabled_manually(self, now: UnixMs) -> Self {
        Self { disabled: self.disabled.or(Some((DisabledReason::ByHand, now))), ..self }
    }

    /// Returns the health after a call's outcome. An endpoint that keeps failing for `disable_after` is disabled.
    #[must_use]
    pub fn with_outcome(mut self, outcome: &Outcome, disable_after: Duration, now: UnixMs) -> Self {
        match outcome.reason().code {
            _ if self.disabled.is_some() => {}
            // These failures are Belfry's own, so they do not count against the endpoint.
            ReasonCode::LeaseLost | ReasonCode::ShutDown | ReasonCode::Panicked | ReasonCode::RenderFailed => {}
            ReasonCode::Ok => self.failure_span = None,
            ReasonCode::EndpointGone => self.disabled = Some((DisabledReason::Gone, now)),
            _ => {
                // A time without calls is no evidence that the endpoint kept failing.
                let span = self
                    .failure_span
                    .filter(|(_, last)| now.since(*last) <= disable_after.max(2 * FAILURE_WRITE_INTERVAL));
                let (first_failure, last_recorded) = span.unwrap_or((now, now));
                self.failure_span = Some((
                    first_failure,
                    if now.since(last_recorded) < FAILURE_WRITE_INTERVAL { last_recorded } else { now },
                ));
                self.disabled = (now.since(first_failure) >= disable_after).then_some((DisabledReason::Failing, now));
                let retry_at = outcome.retry_after().map(|wait| now.plus(wait.min(MAX_RETRY_AFTER)));
                self.not_before = self.not_before.max(retry_at);
            }
        }
        self
    }
}

impl Endpoint {
    /// Returns the event to apply to `delivery` instead of calling the endpoint, if any.
    #[must_use]
    pub fn blocking_event(&self, delivery: &Delivery, now: UnixMs) -> Option<DeliveryEvent> {
        if !self.is_target_of(delivery) {
            return Some(Self::removed_event());
        }
        if delivery.endpoint_generation.is_some_and(|generation| generation != self.generation) {
            return Some(DeliveryEvent::Parked(ParkReason::EndpointChanged));
        }
        if self.health.disabled.is_some() {
            return Some(DeliveryEvent::Parked(ParkReason::EndpointDisabled));
        }
        let until = self.health.not_before.filter(|until| now < *until)?;
        Some(DeliveryEvent::Deferred { until, reason: DeferReason::Pace })
    }

    /// Returns the event for a delivery whose endpoint was removed.
    #[must_use]
    pub const fn removed_event() -> DeliveryEvent {
        DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(ReasonCode::EndpointRemoved)))
    }

    /// Whether `delivery` targets this endpoint, and not an earlier one with the same name.
    #[must_use]
    pub fn is_target_of(&self, delivery: &Delivery) -> bool {
        delivery.endpoint_name() == Some(&self.name)
            && delivery.endpoint_generation.is_none_or(|generation| generation >> 32 == self.generation >> 32)
    }

    /// Changes the URL to that of `replacement` and resets the health. A manual disable stays in effect.
    pub fn change_url(&mut self, replacement: &Self) {
        let disabled = self.health.disabled.filter(|(reason, _)| *reason == DisabledReason::ByHand);
        (self.url, self.health) = (replacement.url.clone(), EndpointHealth { disabled, ..replacement.health });
        self.generation ^= replacement.generation >> 32 | 1;
    }

    /// Returns the active signing keys, newest first.
    pub fn signing_keys(&self, now: UnixMs) -> impl Iterator<Item = &str> {
        let previous_keys = self.previous_keys.iter().filter(move |(_, until)| now < *until);
        std::iter::once(&self.signing_key).chain(previous_keys.map(|(key, _)| key)).map(String::as_str)
    }

    /// Makes `new_key` the signing key and expires all earlier keys by `old_keys_expire_at`, because a rotation after
    /// a leak must retire all of them.
    pub fn rotate(&mut self, rotation: (Key, String), new_key: String, old_keys_expire_at: UnixMs) {
        self.rotations.insert(0, rotation);
        self.rotations.truncate(MAX_ROTATIONS);
        self.previous_keys.insert(0, (std::mem::replace(&mut self.signing_key, new_key), old_keys_expire_at));
        self.previous_keys.truncate(MAX_SIGNING_KEYS - 1);
        self.previous_keys.iter_mut().for_each(|(_, expires_at)| *expires_at = old_keys_expire_at.min(*expires_at));
    }
}

impl Delivery {
    /// Returns the name of the registered endpoint that the delivery targets.
    #[must_use]
    pub fn endpoint_name(&self) -> Option<&str> {
        self.slot.strip_prefix(ENDPOINT_PREFIX)?.split(crate::destination::SLOT_SEPARATOR).next()
    }

    /// Returns the delivery's sub-queue: its tenant and, for webhooks, its endpoint or host. A lane serves its
    /// sub-queues round-robin.
    #[must_use]
    pub fn queue(&self) -> Cow<'_, str> {
        if self.channel != ChannelKind::Webhook {
            return Cow::from(&self.tenant);
        }
        let receiver_hash = derive_key(KeyKind::Queue, &[self.address_mask.as_bytes()]);
        let mut name = String::with_capacity(self.tenant.len() + 9);
        name.push_str(&self.tenant);
        name.push(QUEUE_SEPARATOR);
        name.push_str(&hex(&receiver_hash.as_bytes()[..4]));
        Cow::from(name)
    }

    /// Whether expiry parks the delivery so that an operator can replay it. It is then not lost if its endpoint is down
    /// for several days.
    #[must_use]
    pub fn parks_on_expiry(&self, notification: &Notification, class: &Class) -> bool {
        let waits_for_endpoint = |event: &TimelineEvent| {
            matches!(
                event,
                TimelineEvent::Deferred {
                    reason: DeferReason::Retry | DeferReason::Breaker | DeferReason::Sender | DeferReason::Pace,
                    ..
                }
            )
        };
        self.endpoint_name().is_some()
            && !class.is_at_most_once()
            && !notification.has_custom_expiry(class)
            && self.timeline.entries.last().is_some_and(|last_entry| waits_for_endpoint(&last_entry.event))
    }

    /// Whether the delivery ended because its endpoint failed or was changed, and not on request.
    #[must_use]
    pub fn is_replayable(&self) -> bool {
        let ended_by_endpoint = match self.state {
            State::Parked { reason } => !matches!(reason, ParkReason::Poison | ParkReason::Drift),
            State::Failed => self.manual_resolution.is_none() && self.attempts > 0,
            _ => false,
        };
        ended_by_endpoint && self.stop_request.is_none()
    }
}

impl Notification {
    /// Whether the caller set an expiry earlier than the class's.
    #[must_use]
    pub fn has_custom_expiry(&self, class: &Class) -> bool {
        self.expires_at < self.send_at.unwrap_or(self.created_at).max(self.created_at).plus(class.expiry)
    }
}
