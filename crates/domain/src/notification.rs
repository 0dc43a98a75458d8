//! A notification: one intent to notify one recipient. Its state is a pure function of its deliveries.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::channel::ChannelKind;
use crate::delivery::{Delivery, StateName};
use crate::device::SkippedDevice;
use crate::inbox::MessageSources;
use crate::key::{NotificationId, RunId};
use crate::lane::named_enum;
use crate::message_id::MessageIdVersion;
use crate::time::UnixMs;
use crate::timeline::EntryPoint;

/// Starts the id of someone whom a trigger names by email address alone.
pub const GUEST_ID_PREFIX: &str = "belfry:guest:";

#[must_use]
pub fn is_guest(recipient: &str) -> bool {
    recipient.starts_with(GUEST_ID_PREFIX)
}

/// The record of an intent, without its content and without its deliveries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    pub id: NotificationId,
    pub tenant: String,
    pub environment: String,
    pub class: String,
    pub created_at: UnixMs,
    /// Duplicate requests are recognised until this time (accept time plus the class's window).
    #[serde(rename = "remembered_until")]
    pub dedup_until: UnixMs,
    #[serde(rename = "via")]
    pub entry_point: EntryPoint,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<TemplateRef>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collapse: Option<Collapse>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send_at: Option<UnixMs>,
    pub expires_at: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<String>,
    /// The caller's own metadata: canonical JSON text, at most 4 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<String>,
    pub fingerprint: Fingerprint,
    /// The class's content retention, copied here so that it survives configuration changes.
    pub keep_content_ms: u64,
    /// The caller's id for the recipient, if the request had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<String>,
    /// The recipient's stored devices that could not receive messages at accept. Bounded by the device limit per
    /// recipient.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "left_out")]
    pub skipped_devices: Vec<SkippedDevice>,
    /// The caller's key for grouping items into digests, in a class that uses them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "digest")]
    pub digest_key: Option<String>,
    /// For a digest: the notifications merged into it, oldest first, up to the class's limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "gathered")]
    pub digest_items: Vec<NotificationId>,
    /// Public id of the API key that made the request or created its schedule or broadcast. For an event, the source's
    /// name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "asked_by")]
    pub requested_by: Option<String>,
    /// Id of the originating event, if it has at most [`Self::MAX_EVENT_ID_BYTES`] bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_id: Option<String>,
    /// The workflow step that sent the notification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workflow: Option<Box<WorkflowOrigin>>,
    /// How the Message-IDs of its emails are derived.
    #[serde(default, skip_serializing_if = "MessageIdVersion::is_default")]
    pub message_id_version: MessageIdVersion,
    /// Id of the brand it was accepted with. The brand's values are frozen with the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    /// Absent if the category is the class itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// The caller's expiry, if the class's took its place. It only limits how long a recipient's quiet hours hold the
    /// message, and a redrive after its expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_expires_at: Option<UnixMs>,
    /// The channels that a `partial` request named and that got no delivery.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub skipped_channels: SkippedChannels,
    /// Whether this is the test of a provider. Set only with [`Self::PROVIDER_TEST_GROUP`], and since release 0.5, so read
    /// it through [`Self::is_provider_test`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider_test: Option<bool>,
    /// Whether its emails carry a sealed origin for late receipts. Fixed at accept, so that a retry has the same
    /// headers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marks_origin: bool,
}

impl Notification {
    pub const MAX_EVENT_ID_BYTES: usize = 255;
    /// The `group` of a provider's test, which is all that marks one that release 0.4 stored. A caller can use the same group.
    pub const PROVIDER_TEST_GROUP: &str = "belfry:provider-test";
    /// Short, so that a failed test neither arrives unexpectedly nor keeps its provider from being deleted.
    pub const PROVIDER_TEST_EXPIRY: Duration = Duration::from_secs(120);

    /// Whether this is the test of a provider, which never moves to another provider. A test that was stored before
    /// format 0.5 has the group, and an expiry that its request did not ask for.
    #[must_use]
    pub fn is_provider_test(&self) -> bool {
        self.provider_test.unwrap_or_else(|| {
            self.group.as_deref() == Some(Self::PROVIDER_TEST_GROUP)
                && self.class == "transactional"
                && self.expires_at == self.created_at.plus(Self::PROVIDER_TEST_EXPIRY)
                && !self.fingerprint.field_hashes.contains_key("/expires_at")
        })
    }

    #[must_use]
    pub fn category(&self) -> &str {
        self.category.as_deref().unwrap_or(&self.class)
    }

    /// Returns the 32-digit hex trace id from `traceparent` (W3C Trace Context, 3.2.2).
    #[must_use]
    pub fn trace_id(&self) -> Option<&str> {
        self.traceparent.as_deref()?.split('-').nth(1)
    }
}

/// A `send` step of a workflow run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkflowOrigin {
    /// The workflow's name.
    pub name: String,
    pub run: RunId,
    pub step: String,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub skipped_channels: SkippedChannels,
    /// Set if the notification goes to an inbox.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources: Option<MessageSources>,
}

/// The channels that got no delivery, by their names in the request or `send` step.
pub type SkippedChannels = BTreeMap<String, ChannelSkipReason>;

named_enum!(
    /// Why a channel got no delivery.
    ChannelSkipReason {
        NoAddress = "no_address",
        NoProvider = "no_provider",
        TooLarge = "too_large",
        RenderFailed = "render_failed",
        Unsupported = "unsupported",
    }
);

impl ChannelSkipReason {
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::NoAddress => "the recipient has no address for it",
            Self::NoProvider => "it has no provider",
            Self::TooLarge => "the message is too large for it",
            Self::RenderFailed => "the template could not be rendered for it",
            Self::Unsupported => "its provider does not support the content",
        }
    }
}

/// A template as frozen at accept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TemplateRef {
    pub name: String,
    /// Content-addressed: the same files give the same version.
    pub version: String,
    pub locale: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Collapse {
    /// The caller's collapse key, after the namespace if its API key is restricted.
    pub key: String,
    /// If set, an unsent delivery with the same key and address and a lower version ends as superseded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i64>,
}

impl Collapse {
    /// No request can contain it, so no caller can name a key of another namespace.
    const NAMESPACE_SEPARATOR: char = '\u{1f}';

    /// Makes the key distinct from those outside the namespace.
    #[must_use]
    pub fn within(mut self, namespace: Option<&str>) -> Self {
        if let Some(namespace) = namespace {
            self.key = format!("{namespace}{}{}", Self::NAMESPACE_SEPARATOR, self.key);
        }
        self
    }

    /// Returns a stored key as the caller wrote it.
    #[must_use]
    pub fn requested_key(key: &str) -> &str {
        key.split_once(Self::NAMESPACE_SEPARATOR).map_or(key, |(_, requested)| requested)
    }
}

/// Keyed hashes of the canonical request, whole and per JSON pointer. They show which fields differ when a key is
/// reused with another body, even after the content is purged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// Hex HMAC-SHA256 of the canonical JSON.
    #[serde(rename = "whole")]
    pub request_hash: String,
    /// The first 8 hex digits of each field's HMAC, by JSON pointer; at most 64 fields.
    #[serde(rename = "parts")]
    pub field_hashes: FieldHashes,
}

/// Hashes by JSON pointer. Clones share them, because a fingerprint is cloned several times per request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "BTreeMap<String, String>")]
pub struct FieldHashes(Arc<BTreeMap<String, String>>);

impl From<BTreeMap<String, String>> for FieldHashes {
    fn from(hashes: BTreeMap<String, String>) -> Self {
        Self(Arc::new(hashes))
    }
}

impl FromIterator<(String, String)> for FieldHashes {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(hashes: I) -> Self {
        BTreeMap::from_iter(hashes).into()
    }
}

impl Deref for FieldHashes {
    type Target = BTreeMap<String, String>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Serialize for FieldHashes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        BTreeMap::serialize(self, serializer)
    }
}

impl Fingerprint {
    /// Returns the first 32 hex digits (128 bits of a keyed hash), which a tombstone stores.
    #[must_use]
    pub fn short_hash(&self) -> &str {
        self.request_hash.get(..32).unwrap_or(&self.request_hash)
    }

    /// Returns the JSON pointers of the fields that were changed, added or removed.
    #[must_use]
    pub fn differing_fields(&self, other: &Self) -> Vec<String> {
        let mut pointers: Vec<String> = self
            .field_hashes
            .iter()
            .filter(|(pointer, hash)| other.field_hashes.get(*pointer) != Some(hash))
            .map(|(pointer, _)| pointer.clone())
            .chain(other.field_hashes.keys().filter(|pointer| !self.field_hashes.contains_key(*pointer)).cloned())
            .collect();
        pointers.sort();
        pointers
    }
}

/// What remains after a record is deleted, so that duplicate requests are still recognised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    pub id: NotificationId,
    /// The result of [`Fingerprint::short_hash`].
    pub fingerprint: String,
    pub state: StateName,
    #[serde(rename = "remembered_until")]
    pub dedup_until: UnixMs,
}

/// A notification with its deliveries, in the order of the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationRecord {
    pub notification: Notification,
    pub deliveries: Vec<Delivery>,
    /// Number of duplicate requests recognised so far.
    #[serde(rename = "repeats")]
    pub duplicate_count: u32,
}

impl NotificationRecord {
    /// Returns the state of the least finished delivery. Skipped escalation stages are ignored, so they do not make the
    /// notification cancelled.
    #[must_use]
    pub fn state(&self) -> StateName {
        least_finished_state(
            self.deliveries.iter().filter(|delivery| !delivery.is_unneeded()).map(|delivery| delivery.state.name()),
        )
    }

    /// If [`Self::state`] is due only to suppressions and dead devices, and another delivery was sent to the recipient,
    /// returns the state of the most successful one.
    #[must_use]
    pub fn partial_success(&self) -> Option<StateName> {
        let deliveries = self.deliveries.iter().filter(|delivery| !delivery.is_cc_or_bcc());
        let best = deliveries.map(|delivery| delivery.state.name()).max_by_key(|state| progress_rank(*state))?;
        let is_harmless = |delivery: &Delivery| match delivery.state.name() {
            StateName::Bounced => delivery.channel.is_push(),
            state => progress_rank(state) >= progress_rank(StateName::Suppressed),
        };
        let is_misleading = matches!(self.state(), StateName::Suppressed | StateName::Bounced)
            && self.deliveries.iter().all(is_harmless);
        (is_misleading && matches!(best, StateName::Accepted | StateName::Delivered)).then_some(best)
    }

    #[must_use]
    pub fn channels(&self) -> Vec<ChannelKind> {
        let mut channels: Vec<_> = self.deliveries.iter().map(|delivery| delivery.channel).collect();
        channels.dedup();
        channels
    }
}

/// The least finished of `states`; a notification has at least one delivery.
#[must_use]
pub fn least_finished_state(states: impl Iterator<Item = StateName>) -> StateName {
    states.min_by_key(|state| progress_rank(*state)).unwrap_or(StateName::Failed)
}

/// Ranks a state by progress: lower is less finished. Among final states, those that need an operator's attention come
/// first.
const fn progress_rank(state: StateName) -> u8 {
    match state {
        StateName::Scheduled => 0,
        StateName::Deferred => 1,
        StateName::Queued => 2,
        StateName::Sending => 3,
        StateName::Parked => 4,
        StateName::Unknown => 5,
        StateName::Failed => 6,
        StateName::Bounced => 7,
        StateName::Expired => 8,
        StateName::Suppressed => 9,
        StateName::Cancelled => 10,
        StateName::Superseded => 11,
        StateName::Accepted => 12,
        StateName::Delivered => 13,
    }
}
