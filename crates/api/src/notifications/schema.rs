//! Request types for the OpenAPI document. Parsing is done by the accept path, which reports every invalid field at
//! once; a test checks that these types and the parser have the same fields.

use std::collections::BTreeMap;

use serde::Serialize;
use utoipa::{IntoParams, ToSchema};

use super::push_schema::Push;
use crate::openapi::closed_sets::{ChannelAsked, ResolvedTo};

/// A request to send one notification to one recipient. Give either `template` or `content`, not both.
#[derive(ToSchema)]
pub struct NewNotification {
    /// A configured class: `code`, `security`, `receipt`, `transactional`, `digest`, `marketing`, or one of your own.
    #[schema(min_length = 1, max_length = 64, examples("receipt"))]
    pub class: String,
    pub to: Recipient,
    /// The name of a template.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template: Option<String>,
    /// The data that the template is rendered with. Numbers keep their full precision.
    #[schema(value_type = Object, required = false)]
    pub data: Option<()>,
    /// The message content. Together with `template`, only these email fields are allowed: from, reply_to, cc, bcc,
    /// headers, attachments, alternatives, raw_headers.
    #[schema(nullable = false, required = false)]
    pub content: Option<Content>,
    /// The channels to send on. Defaults to the first of the class's channels for which the recipient has an address.
    #[schema(min_items = 1, max_items = 9, nullable = false, required = false)]
    pub channels: Option<Vec<ChannelAsked>>,
    /// What the notification is about, such as `order:42`. Used by caps.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub scope: Option<String>,
    /// Your own identifier for the notification, for searching.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub reference: Option<String>,
    /// The id of the brand to send with. Defaults to the brand named `default`, if there is one.
    #[schema(pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$", nullable = false, required = false)]
    pub brand: Option<String>,
    /// The group that the notification belongs to, for searching and cancelling.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub group: Option<String>,
    /// A business key. Requests with the same value in the same class are duplicates, whatever their `Idempotency-Key`.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub unique: Option<String>,
    /// A collapse key: a later notification with the same key replaces an earlier one on the device. It supersedes
    /// unsent notifications only together with `version`.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub collapse: Option<String>,
    /// With `collapse`: an unsent notification to the same address with a lower version ends as superseded.
    #[schema(nullable = false, required = false)]
    pub version: Option<i64>,
    /// In a class that batches into digests: notifications with the same value go into the same digest.
    #[schema(
        min_length = 1,
        max_length = 255,
        pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$",
        nullable = false,
        required = false
    )]
    pub digest: Option<String>,
    // This field's description is on the `SendAt` type. A doc comment here would be emitted as the description of an
    // object schema, but a timestamp is not an object.
    #[schema(inline, nullable = false, required = false)]
    pub send_at: Option<SendAt>,
    /// The notification is not sent after this time, or after the class's expiry if that is earlier.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub expires_at: Option<String>,
    /// When your system decided to send the notification. The request is rejected if this is older than the
    /// deduplication window.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub intent_at: Option<String>,
    /// Your own metadata; at most 4 KiB of JSON.
    #[schema(value_type = Object, required = false)]
    pub metadata: Option<()>,
}

/// The earliest time to send: a timestamp, or a local time in the recipient's time zone. At most 90 days ahead; a time
/// in the past means now.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub enum SendAt {
    #[schema(format = DateTime)]
    Moment(String),
    Local(LocalSendAt),
}

/// A local time in the recipient's time zone: `to.time_zone`, or the stored recipient's.
#[derive(Serialize, ToSchema)]
pub struct LocalSendAt {
    /// A date and time without an offset. A time skipped by a clock change means the moment of the change; one that
    /// occurs twice means its first occurrence.
    #[schema(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}$", examples("2026-12-24T09:00:00"))]
    pub local: String,
    /// The IANA time zone for recipients whose time zone is unknown. Without it, such recipients are rejected.
    #[schema(max_length = 64, examples("Europe/Stockholm"), nullable = false, required = false)]
    pub fallback_zone: Option<String>,
}

/// The recipient and their addresses. At least one address must be usable by a channel.
#[derive(ToSchema)]
pub struct Recipient {
    /// Your own id for the recipient; also the address for the inbox channel.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub recipient: Option<String>,
    /// `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
    #[schema(max_length = 512, examples("ann@example.com"), nullable = false, required = false)]
    pub email: Option<String>,
    /// A phone number in E.164 format.
    #[schema(pattern = "^\\+[1-9][0-9]{6,14}$", nullable = false, required = false)]
    pub phone: Option<String>,
    #[schema(max_items = 50, nullable = false, required = false)]
    pub devices: Option<Vec<Device>>,
    /// A URL, or `endpoint:` followed by the name of a registered endpoint.
    #[schema(pattern = "^(https?://|endpoint:)", max_length = 2048, nullable = false, required = false)]
    pub webhook: Option<String>,
    #[schema(min_length = 1, max_length = 2048, nullable = false, required = false)]
    pub chat: Option<String>,
    /// A language tag.
    #[schema(
        pattern = "^[A-Za-z0-9]{1,8}([-_][A-Za-z0-9]{1,8})*$",
        max_length = 35,
        nullable = false,
        required = false
    )]
    pub locale: Option<String>,
    /// An IANA time zone.
    #[schema(max_length = 64, examples("Europe/Stockholm"), nullable = false, required = false)]
    pub time_zone: Option<String>,
}

/// A push device: a `token` or, for `web_push`, the `subscription` object from the browser.
#[derive(ToSchema)]
pub struct Device {
    pub kind: DeviceKind,
    #[schema(min_length = 1, max_length = 4096, nullable = false, required = false)]
    pub token: Option<String>,
    #[schema(value_type = Object, required = false)]
    pub subscription: Option<()>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub app: Option<String>,
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub environment: Option<String>,
}

#[derive(ToSchema)]
#[schema(rename_all = "snake_case")]
pub enum DeviceKind {
    Apns,
    Fcm,
    WebPush,
    Expo,
}

/// Message content given directly in the request. Each channel needs its own fields: email needs `subject` and `text`
/// or `html`, SMS needs `sms`, devices need `push`, and webhooks need `webhook`.
#[derive(ToSchema)]
pub struct Content {
    /// The sender. Defaults to the provider's configured sender.
    #[schema(max_length = 512, nullable = false, required = false)]
    pub from: Option<String>,
    #[schema(max_items = 10, nullable = false, required = false)]
    pub reply_to: Option<Vec<String>>,
    /// Each copy is a separate delivery.
    #[schema(max_items = 50, nullable = false, required = false)]
    pub cc: Option<Vec<String>>,
    #[schema(max_items = 50, nullable = false, required = false)]
    pub bcc: Option<Vec<String>>,
    #[schema(min_length = 1, max_length = 998, nullable = false, required = false)]
    pub subject: Option<String>,
    #[schema(min_length = 1, max_length = 1048576, nullable = false, required = false)]
    pub text: Option<String>,
    #[schema(min_length = 1, max_length = 1048576, nullable = false, required = false)]
    pub html: Option<String>,
    /// At most 50 headers, by name. Headers that Belfry sets itself (From, To, Subject, Date, Message-ID, Content-* and
    /// the like) are not allowed.
    #[schema(nullable = false, required = false)]
    pub headers: Option<BTreeMap<String, String>>,
    /// At most 10 MiB in total after decoding.
    #[schema(max_items = 50, nullable = false, required = false)]
    pub attachments: Option<Vec<Attachment>>,
    /// Further forms of the email's body beside `text` and `html`, such as a calendar invitation or AMP.
    #[schema(max_items = 5, nullable = false, required = false)]
    pub alternatives: Option<Vec<Alternative>>,
    /// Email headers that are written after `headers`, in this order. A name may repeat, and an ASCII value is written
    /// as given, so it may contain RFC 2047 encoded words.
    #[schema(max_items = 100, nullable = false, required = false)]
    pub raw_headers: Option<Vec<RawHeader>>,
    #[schema(min_length = 1, max_length = 1600, nullable = false, required = false)]
    pub sms: Option<String>,
    #[schema(nullable = false, required = false)]
    pub push: Option<Push>,
    /// Any JSON; sent byte for byte as written here.
    #[schema(value_type = Value, required = false)]
    pub webhook: Option<()>,
}

#[derive(ToSchema)]
pub struct Alternative {
    /// A `text/*` type other than `text/plain` and `text/html`. The text is sent in UTF-8.
    #[schema(min_length = 3, max_length = 255, examples("text/calendar; method=REQUEST"))]
    pub content_type: String,
    #[schema(min_length = 1, max_length = 1048576)]
    pub text: String,
}

#[derive(ToSchema)]
pub struct RawHeader {
    /// Headers that Belfry sets itself are not allowed.
    #[schema(min_length = 1, max_length = 76, pattern = "^[A-Za-z0-9_-]+$", examples("X-Mailgun-Tag"))]
    pub name: String,
    #[schema(min_length = 1, max_length = 2000)]
    pub value: String,
}

#[derive(ToSchema)]
pub struct Attachment {
    #[schema(min_length = 1, max_length = 255)]
    pub filename: String,
    #[schema(min_length = 3, max_length = 255, examples("application/pdf"))]
    pub content_type: String,
    /// Standard base64 with padding.
    #[schema(min_length = 1, content_encoding = "base64")]
    pub base64: String,
    /// Content-ID of an inline image: visible ASCII characters, without angle brackets, quotes or backslashes.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub cid: Option<String>,
}

/// Up to 1,000 items, each a notification with its own `key`.
#[derive(ToSchema)]
pub struct NewBatch {
    #[schema(min_items = 1, max_items = 1000)]
    pub items: Vec<crate::openapi::BatchItem>,
}

#[derive(ToSchema)]
pub struct NewCancellation {
    pub filter: super::filters::Filter,
    /// Only count what would be cancelled.
    #[schema(nullable = false, required = false)]
    pub dry_run: Option<bool>,
    /// The reason, recorded in the timelines. Required unless `dry_run` is set.
    #[schema(min_length = 1, max_length = 200, nullable = false, required = false)]
    pub why: Option<String>,
    /// The `next_cursor` of a previous response for the same filter.
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub cursor: Option<String>,
}

#[derive(ToSchema)]
pub struct Cancel {
    /// The reason, recorded in the timeline.
    #[schema(min_length = 1, max_length = 200, nullable = false, required = false)]
    pub why: Option<String>,
}

#[derive(ToSchema)]
pub struct ReleaseHeld {
    /// The `restored_at` of the hold that you reviewed. The response is 409 if a different hold is in effect.
    #[schema(format = DateTime)]
    pub restored_at: String,
}

#[derive(ToSchema)]
pub struct CancelHeld {
    /// The `restored_at` of the hold that you reviewed. The response is 409 if a different hold is in effect.
    #[schema(format = DateTime)]
    pub restored_at: String,
    /// The classes to cancel. Defaults to all.
    #[schema(min_items = 1, max_items = 100, nullable = false, required = false)]
    pub classes: Option<Vec<String>>,
    /// The reason, recorded in the timelines.
    #[schema(min_length = 1, max_length = 200, nullable = false, required = false)]
    pub why: Option<String>,
    /// The `next_cursor` of the previous response.
    #[schema(min_length = 1, max_length = 512, nullable = false, required = false)]
    pub cursor: Option<String>,
}

#[derive(ToSchema)]
pub struct AfterSend {
    /// The delivery's `send` number as you last read it. The response is 409 if it has changed.
    #[schema(minimum = 1, maximum = 4294967295_i64)]
    pub after_send: i64,
}

#[derive(ToSchema)]
pub struct Seen {
    /// The token from the message payload.
    #[schema(min_length = 1, max_length = 64)]
    pub token: String,
}

#[derive(ToSchema)]
pub struct Resolve {
    pub to: ResolvedTo,
    /// The reason, recorded in the timeline.
    #[schema(min_length = 1, max_length = 200, nullable = false, required = false)]
    pub why: Option<String>,
}

/// Fault injection: how many of the outbox's next calls fail in each way. 0 turns a fault off.
#[derive(ToSchema)]
pub struct Misbehave {
    #[schema(minimum = 0, maximum = 1000, nullable = false, required = false)]
    pub fail_next: Option<i64>,
    #[schema(minimum = 0, maximum = 1000, nullable = false, required = false)]
    pub time_out_after_accept: Option<i64>,
    #[schema(minimum = 0, maximum = 1000, nullable = false, required = false)]
    pub crash_mid_send: Option<i64>,
}

/// The header by which duplicate requests are recognised.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
pub struct KeyHeader {
    /// Use the same value for every retry of one notification or operation. 1 to 255 visible ASCII characters, bare or
    /// as a quoted string (RFC 8941).
    #[param(
        rename = "Idempotency-Key",
        min_length = 1,
        max_length = 512,
        pattern = r#"^([!#-~][!-~]{0,254}|"([!#-\[\]-~]|\\["\\]){1,255}")$"#
    )]
    pub idempotency_key: String,
}
