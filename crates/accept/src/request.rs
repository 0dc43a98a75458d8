//! The fields of a notification request. Batches, broadcasts, schedules and topic notifications derive theirs from it.

use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::json::RawJson;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::recipient::RecipientRequest;
use belfry_request::rules::{self, Reader, Rule};

use super::channel_names::named_channels;
use super::inline::{Content, ParsedContent};
use super::send_at::{SendAt, send_at};

/// Maximum size of the metadata, as canonical JSON.
pub const MAX_METADATA_BYTES: usize = 4096;
/// Maximum length of `scope`, `reference`, `group`, `unique` and `collapse`, in characters.
pub const MAX_NAME_CHARS: usize = 255;

request! {
    /// A request to send one notification to one recipient. Give either `template` or `content`, not both.
    pub struct NewNotification<'a> {
        /// A configured class: `code`, `security`, `receipt`, `transactional`, `digest`, `marketing`, or one of your own.
        /// Required unless `category` is set.
        pub class: Field<String> = text(64).example("receipt"),
        /// The category that the recipient can opt out of, such as `mentions`. It implies its class.
        pub category: Field<String> = text(64),
        pub to: Option<RecipientRequest> = nested::<RecipientRequest>().required(),
        /// The name of a template.
        pub template: Field<String> = text(128),
        /// The data that the template is rendered with. Numbers keep their full precision.
        pub data: Field<RawJson<'a>> = raw_object(),
        /// The message content. Together with `template`, only these email fields are allowed: from, reply_to, cc, bcc,
        /// headers, attachments, alternatives, raw_headers.
        pub content: Field<ParsedContent> = nested().then(Content::validate),
        /// The id of the brand to send with. Defaults to the brand named `default`, if there is one.
        pub brand: Field<String> = brand_id(),
        /// The channels to send on. Defaults to the first of the class's channels for which the recipient has an address.
        pub channels: Field<Vec<Option<&'static [ChannelKind]>>> = named_channels(),
        /// Skips those of `channels` on which the recipient has no address, instead of refusing the request. The response
        /// lists them in `skipped_channels`. At least one channel must remain.
        pub partial: Option<bool> = boolean(),
        /// What the notification is about, such as `order:42`. Used by caps.
        pub scope: Field<String> = label(),
        /// Your own identifier for the notification, for searching.
        pub reference: Field<String> = label(),
        /// The group that the notification belongs to, for searching and cancelling.
        pub group: Field<String> = label(),
        /// A business key. Requests with the same value in the same class are duplicates, whatever their `Idempotency-Key`.
        pub unique: Field<String> = label(),
        /// A collapse key: a later notification with the same key replaces an earlier one on the device. It supersedes
        /// unsent notifications only together with `version`.
        pub collapse: Field<String> = label(),
        /// With `collapse`: an unsent notification to the same address with a lower version ends as superseded.
        pub version: Field<i64> = integer(),
        /// In a class that batches into digests: notifications with the same value go into the same digest.
        pub digest: Field<String> = label(),
        /// The earliest time to send: a timestamp, or a local time in the recipient's time zone. At most 90 days ahead; a time
        /// in the past means now.
        pub send_at: Field<SendAt> = send_at(),
        /// The notification is not sent after this time, or after the class's expiry if that is earlier.
        pub expires_at: Field<UnixMs> = timestamp(),
        /// When your system decided to send the notification. The request is rejected if this is older than the
        /// deduplication window.
        pub intent_at: Field<UnixMs> = timestamp(),
        /// Your own metadata; at most 4 KiB of JSON.
        pub metadata: Field<String> = canonical_object(MAX_METADATA_BYTES),
    }
}

impl NewNotification<'_> {
    /// Returns the field names of a variant of the request that lacks the fields `excluded`.
    #[must_use]
    pub fn field_names_except(excluded: &[&str]) -> Vec<&'static str> {
        Self::field_names().iter().copied().filter(|name| !excluded.contains(name)).collect()
    }
}

/// A name that the caller chooses.
pub fn label<'a>() -> Rule<impl Reader<'a, String>> {
    rules::text(MAX_NAME_CHARS).doc_pattern(r"^[^\x00-\x1f\x7f]+$")
}

request! {
    /// Takes the place of `to.app` in a notification for many people, which has no `to`.
    pub struct AppSelection {
        /// Sends pushes only to the devices that are registered with this `app`. With `to`, use `to.app`.
        pub app: Option<String> = text(255),
    }
}
